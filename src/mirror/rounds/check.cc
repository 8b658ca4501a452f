// What a mirror would copy, and what stands in its way.
#include <fmt/core.h>

#include <algorithm>

#include "base/internal_topics.h"
#include "base/text/strings.h"
#include "consensus/driver/driver.h"
#include "mirror/rounds/access.h"
#include "mirror/rounds/configs.h"
#include "mirror/rounds/rounds.h"

namespace taffrail::mirror {
namespace rounds {
namespace {

class MirrorCheck {
 public:
  MirrorCheck(Service& service, const MirrorRequest& request)
      : service_(service), broker_(service.broker()), request_(request), reader_(service) {}

  MirrorReply run(Task& task) {
    const Instant limit = broker_.runtime().now() + Duration::from_ms(request_.timeout_ms) * 9 / 10;
    reach(task);
    if (reply_.remarks.empty()) check_identity();
    if (!reply_.remarks.empty()) return std::move(reply_);
    if (const Result<> done = read(task, limit); !done)
      reply_.remarks.push_back(unread("", "The topics and groups", done.error()));
    reader_.close(task);
    return std::move(reply_);
  }

 private:
  using Kind = MirrorRemark::Kind;

  const MirrorSpec& spec() const { return request_.change.mirror.spec; }
  const ClusterImage& image() const { return broker_.controller().image(); }
  void add(Kind kind, const std::string& subject, std::string text) {
    reply_.remarks.push_back({kind, subject, -1, std::move(text)});
  }
  void lacks(const security::Right& right) {
    add(Kind::kMissingRight, std::string(right.name),
        fmt::format("The source's login needs {}.", right.text()));
  }

  // A node that is only a controller copies no record, but may run the rounds.
  void reach(Task& task) {
    std::map<BrokerId, MirrorReply> answers{{broker_.id(), MirrorReply{}}};
    for (const auto& [id, node] : image().brokers()) {
      const std::optional<Instant> heard = broker_.driver()->last_heard(id);
      if (heard && broker_.runtime().now() - *heard < broker_.config().raft.election_max)
        answers[id];
    }
    MirrorRequest question = request_;
    question.action = MirrorRequest::Action::kReach;
    question.timeout_ms = std::min(request_.timeout_ms / 2, 10'000);
    const Result<> ended =
        for_each_broker(task, broker_.runtime(), keys_of(answers), [&](Task& child, BrokerId node) {
          answers.at(node) = service_.ask(child, node, question);
        });
    if (!ended) return add(Kind::kSourceFailed, "", "The check was cancelled.");
    reply_.identity = answers.at(broker_.id()).identity;
    for (const auto& [node, answer] : answers)
      if (answer.error != protocol::ErrorCode::kNone)
        add(Kind::kSourceFailed, "",
            fmt::format("Node {} cannot reach the source {}: {}.", node.value, spec().source,
                        answer.message));
    if (!reply_.remarks.empty()) return;
    for (const auto& [node, answer] : answers)
      if (!is_same_source(answer.identity, reply_.identity))
        add(Kind::kSourceFailed, "",
            fmt::format("The source {} is the cluster {} for node {}, but {} for node {}.",
                        spec().source, answer.identity.cluster, node.value, reply_.identity.cluster,
                        broker_.id().value));
  }

  void check_identity() {
    if (reply_.identity.cluster == broker_.cluster_for_clients())
      add(Kind::kSourceFailed, "",
          fmt::format("The source {} is this cluster, or has the same cluster id.", spec().source));
    const MirrorRecord* known = image().find_mirror(spec().name);
    if (known == nullptr || is_same_source(known->source, reply_.identity)) return;
    for (const auto& [id, topic] : image().topics())
      if (topic.mirror.role == MirrorRole::kFollowing && topic.mirror.mirror == spec().name)
        return add(
            Kind::kSourceFailed, "",
            fmt::format("The mirror follows the cluster {}. The source {} is another cluster, "
                        "or was restored from a backup.",
                        known->source.cluster, spec().source));
  }

  Result<> read(Task& task, Instant limit) {
    TRY(reader_.begin(task, {spec(), reply_.identity}, limit));
    TRY(reader_.catch_up(task));
    const Listing listing = TRY(reader_.list_topics(task, /*with_rights=*/true));
    TRY(check_topics(task, listing));
    if (!spec().groups.empty()) TRY(check_groups(task, listing));
    if (spec().copies_access) check_access(task);
    return {};
  }

  Result<> check_topics(Task& task, const Listing& listing) {
    using security::Operation;
    constexpr auto kTopic = security::ResourceType::kTopic;
    for (const auto& [name, source] : listing.topics)
      if (source.is_selected) topics_.insert(name);
    const auto all = TRY(reader_.read_configs(task, protocol::ConfigResourceType::kTopic, topics_));
    for (const auto& [name, configs] : all) {
      const SourceTopic& source = listing.topics.at(name);
      MirrorTopic topic{spec().prefix + name,
                        {},
                        static_cast<int32_t>(source.leaders.size()),
                        {.source_cluster = reply_.identity.cluster,
                         .source_topic = name,
                         .source_id = source.id}};
      if (source.rights >= 0 && (source.rights & security::bit_of(Operation::kRead)) == 0)
        lacks({Operation::kRead, kTopic, name});
      if (!configs && client::lacks_right(configs.error()))
        lacks({Operation::kDescribeConfigs, kTopic, name});
      else if (source.error || !configs)
        reply_.remarks.push_back(
            unread(name, "Topic " + name, configs ? *source.error : configs.error()));
      else
        check_copy(topic.name, name, *configs);
      if (const TopicRecord* local = image().find_topic(std::string_view(topic.name))) {
        topic.id = local->id;
        check_namesake(*local, source);
      }
      reply_.topics.push_back(std::move(topic));
    }
    bool has_match = false;
    for (const auto& [name, source] : listing.topics) {
      has_match = has_match || source.matches;
      if (name.starts_with("__") && !is_internal_topic(name) && name != "__share_group_state")
        add(Kind::kOutsideRounds, name,
            fmt::format("Topic {} is never copied, because its name begins with __.", name));
      // A reversed mirror will follow the topics that are still copies of ours.
      if (source.matches && !source.is_selected && source.rights >= 0)
        for (const Operation needed : {Operation::kRead, Operation::kDescribeConfigs})
          if ((source.rights & security::bit_of(needed)) == 0) lacks({needed, kTopic, name});
    }
    if (has_match || spec().topics.empty()) return {};
    // A list omits what the login may not describe. A broker checks the right before the name, so
    // the pattern itself shows whether that is why nothing matches.
    TRY(reader_.cluster().refresh(task, {spec().topics}, reader_.deadline()));
    const client::TopicView* probe = reader_.cluster().find_topic(spec().topics);
    if (probe != nullptr && client::is_denial(probe->error))
      lacks({Operation::kDescribe, kTopic, spec().topics});
    return {};
  }

  void check_namesake(const TopicRecord& local, const SourceTopic& source) {
    const bool is_own = local.mirror.mirror == spec().name;
    if (is_own && local.mirror.role == MirrorRole::kFollowing) return;
    // A second rescue into the same topic would seem to succeed, and save nothing.
    const MirrorRecord* known = image().find_mirror(spec().name);
    const bool starts_anew = !spec().prefix.empty() && (known == nullptr || known->is_finished);
    if (is_own && local.mirror.source_id == source.id && !starts_anew)
      return add(Kind::kOutsideRounds, local.name,
                 fmt::format("Topic {} was promoted, and is not copied again.", local.name));
    add(Kind::kNameTaken, local.name,
        fmt::format("Topic {} exists in this cluster already; use --exclude, or another --prefix.",
                    local.name));
  }

  void check_copy(const std::string& local, const std::string& name, const ConfigMap& configs) {
    if (const auto text = remark_on_segments(local, configs))
      add(Kind::kOutsideRounds, local, *text);
    for (const char* config : kBucketConfigs)
      if (is_config_true(configs, config) && image().find_topic(std::string_view(local)) == nullptr)
        add(Kind::kOutsideRounds, local,
            fmt::format("Topic {} does not get the source's {}=true; set it here if you need it.",
                        local, config));
    const Result<> valid =
        check_topic_configs(configs_to_set(reader_.mirror(), name, configs, nullptr));
    if (const auto why = valid ? bad_topic_name(local) : valid.error().message)
      add(Kind::kNotCopied, local, fmt::format("Topic {} cannot be created: {}.", local, *why));
  }

  Result<> check_groups(Task& task, const Listing& listing) {
    using security::Operation;
    constexpr auto kGroup = security::ResourceType::kGroup;
    if (const Result<> sees = reader_.check_sees_all_groups(task, listing); !sees)
      reply_.remarks.push_back(unread("", "The list of groups", sees.error()));
    SourceGroups groups;
    TRY(reader_.list_groups(task, listing, groups));
    if (groups.empty()) {
      groups[spec().groups].coordinator = listing.brokers.front();
      reader_.describe_groups(task, groups);
    } else {
      reader_.read_commits(task, groups, false);
    }
    Names configured;
    const auto is_copied = [&](const std::string& topic) { return topics_.contains(topic); };
    for (const auto& [name, source] : groups) {
      if (source.errors.contains("") && client::lacks_right(source.errors.at("")))
        lacks({Operation::kDescribe, kGroup, name});
      else if (source.errors.contains("") && name != spec().groups)
        reply_.remarks.push_back(
            unread(name, "The offsets of group " + name, source.errors.at("")));
      if (!std::ranges::any_of(source.topics, is_copied)) continue;
      reply_.groups.push_back(name);
      if (source.has_configs && spec().prefix.empty()) configured.insert(name);
    }
    const auto all =
        TRY(reader_.read_configs(task, protocol::ConfigResourceType::kGroup, configured));
    for (const auto& [name, configs] : all)
      if (!configs && client::lacks_right(configs.error()))
        lacks({Operation::kDescribeConfigs, kGroup, name});
    return {};
  }

  void check_access(Task& task) {
    if (broker_.config().security.acls == security::AclMode::kOff)
      add(Kind::kNotCopied, "", "Access rules cannot be copied while security.acls is off here.");
    const Result<MirrorAccess> access = read_access(task, broker_, reader_, reply_.remarks);
    if (!access && client::lacks_right(access.error()))
      return add(Kind::kMissingRight, "",
                 "The source's login needs Describe and DescribeConfigs on the cluster.");
    if (!access) return reply_.remarks.push_back(unread("", "The users and rules", access.error()));
    // While topics follow the mirror, the comparison says what resuming would change.
    const MirrorRecord* known = image().find_mirror(spec().name);
    bool is_followed = false;
    for (const auto& [id, topic] : image().topics())
      if (topic.mirror.role == MirrorRole::kFollowing && topic.mirror.mirror == spec().name)
        is_followed = true;
    if (known != nullptr && known->spec.copies_access && (is_followed || !known->was_promoted) &&
        is_same_source(known->source, reply_.identity))
      return;
    if (const auto surplus = compare_access(image(), *access).surplus; !surplus.empty())
      add(Kind::kNotCopied, "",
          fmt::format("{}{} from this cluster.", kRemovalOfAccess, joined_up_to(100, surplus)));
  }

  Service& service_;
  BrokerContext& broker_;
  const MirrorRequest& request_;
  Reader reader_;
  Names topics_;
  MirrorReply reply_;
};

}  // namespace
}  // namespace rounds

MirrorReply check_mirror(Task& task, Service& service, const MirrorRequest& request) {
  return rounds::MirrorCheck(service, request).run(task);
}

}  // namespace taffrail::mirror
