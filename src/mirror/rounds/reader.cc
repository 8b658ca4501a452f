#include "mirror/rounds/reader.h"

#include <fmt/core.h>

#include <algorithm>

#include "api/routing/on_groups.h"
#include "base/internal_topics.h"
#include "base/text/strings.h"
#include "client/admin/queue_admin.h"
#include "client/config_query.h"
#include "client/offset_query.h"
#include "mirror/rounds/configs.h"
#include "protocol/messages/describe_cluster.h"
#include "protocol/messages/metadata.h"
#include "protocol/messages/mirror_tags.h"
#include "protocol/messages/offset_fetch.h"
#include "regex/regex.h"
#include "runtime/at_once.h"
#include "runtime/limit.h"
#include "security/identity.h"

namespace taffrail::mirror::rounds {

using protocol::ErrorCode;

namespace {

constexpr Duration kReadTimeout = 10_s;
constexpr int32_t kCatchUpTimeoutMs = 3000;

size_t names_per_request(Runtime& runtime) {
  return drawn_limit(runtime, "mirror.pieces", size_t{200}, 1);
}

/// An empty pattern matches nothing.
class NameFilter {
 public:
  explicit NameFilter(const std::string& pattern)
      : regex_(pattern.empty() ? std::nullopt : Regex::compile(pattern)) {}

  bool matches(Task& task, std::string_view name) {
    if (!regex_) return false;
    work_ += regex_->work_to_match(name);
    if (work_ > Regex::kWorkPerTurn) {
      work_ = 0;
      give_way(task);
    }
    return regex_->matches(name);
  }

 private:
  std::optional<Regex> regex_;
  int64_t work_ = 0;
};

Result<std::vector<client::LeaderView>> leaders_in(const protocol::MetadataResponse::Topic& topic) {
  TRY(client::check_code(topic.error_code, ""));
  if (topic.topic_id.is_zero())
    return fail(Errc::kUnsupported, "the topic has no id; a mirror needs Kafka 2.8 or later");
  std::vector<client::LeaderView> leaders(topic.partitions.size());
  if (leaders.empty()) return client::mismatched_response("Metadata");
  for (const auto& partition : topic.partitions) {
    const auto index = static_cast<size_t>(partition.partition_index);
    if (index >= leaders.size()) return client::mismatched_response("Metadata");
    leaders[index] = {partition.leader_id, partition.leader_epoch, topic.topic_id};
  }
  return leaders;
}

void keep_commits(const auto& answer, SourceGroup& group) {
  // A group may be deleted after it was listed.
  if (answer.error_code != ErrorCode::kNone && answer.error_code != ErrorCode::kGroupIdNotFound)
    group.errors.emplace("", client::kafka_error(answer.error_code, ""));
  for (const auto& topic : answer.topics) {
    group.topics.insert(topic.name);
    for (const auto& partition : topic.partitions) {
      if (partition.error_code != ErrorCode::kNone)
        group.errors.emplace(topic.name, client::kafka_error(partition.error_code, topic.name));
      else if (partition.committed_offset >= Offset(0))
        group.offsets[{topic.name, partition.partition_index}] = {partition.committed_offset,
                                                                  partition.metadata.value_or("")};
    }
  }
}

}  // namespace

const SourceTopic* Listing::find(std::string_view name, const TopicId& id) const {
  const auto found = topics.find(name);
  return found != topics.end() && found->second.id == id ? &found->second : nullptr;
}

Result<> for_each_broker(Task& task, Runtime& runtime, const std::vector<BrokerId>& brokers,
                         const std::function<void(Task&, BrokerId)>& body) {
  const auto ask = [&](Task& child, BrokerId broker) {
    body(child, broker);
    return Result<>();
  };
  return for_each_at_once(task, runtime, "mirror/ask", std::span(brokers), brokers.size(), ask,
                          BegunWork::kIsCancelled);
}

MirrorRemark unread(const std::string& subject, std::string_view what, const Error& why) {
  using Kind = MirrorRemark::Kind;
  return {client::lacks_right(why) ? Kind::kMissingRight : Kind::kSourceFailed, subject, -1,
          fmt::format("{} cannot be read from the source: {}.", what, why.message)};
}

Instant Reader::deadline() const {
  return std::min(limit_, service_.broker().runtime().now() + kReadTimeout);
}

Result<> Reader::begin(Task& task, const MirrorRecord& mirror, Instant limit) {
  if (mirror.spec.source != mirror_.spec.source || !chosen_ || !chosen_->is_open()) close(task);
  mirror_ = mirror;
  limit_ = limit;
  silent_.clear();
  if (chosen_ != nullptr && is_same_source(source_.identity, mirror_.source)) return {};
  close(task);
  source_ = TRY(open_source(task, service_, mirror_.spec.source, deadline()));
  const auto connection = TRY(cluster().connect_any(task, deadline()));
  source_.identity = TRY(identify(task, *connection, deadline()));
  TRY(check_same_source(mirror_.source, source_.identity));
  chosen_ = connection;
  cluster().prefer(chosen_->peer());
  return {};
}

void Reader::close(Task& task) {
  if (source_.cluster != nullptr) source_.cluster->close(task);
  chosen_.reset();
  source_ = {};
}

// The request reaches another broker only if the chosen connection is broken, and then every
// request that relies on this one fails.
Result<> Reader::catch_up(Task& task) {
  if (!source_.identity.is_taffrail) return {};
  const MirrorRequest request{.action = MirrorRequest::Action::kList,
                              .timeout_ms = kCatchUpTimeoutMs};
  Result<MirrorReply> reply = ask_source(task, cluster(), request, deadline());
  if (!reply && (client::lacks_right(reply.error()) || reply.error().code == Errc::kUnsupported))
    return {};
  const MirrorReply listed = TRY(std::move(reply));
  TRY(check_same_source(mirror_.source, listed.identity));
  roles_.clear();
  for (const MirrorTopic& topic : listed.topics) roles_[topic.id] = topic.mirror;
  return {};
}

Result<Listing> Reader::list_topics(Task& task, bool with_rights) {
  const protocol::MetadataRequest request{.topics = std::nullopt,
                                          .allow_auto_topic_creation = false,
                                          .include_topic_authorized_operations = with_rights};
  const auto response = TRY(chosen_->call(task, request, deadline()));
  TRY(client::check_code(response.error_code, "Metadata"));
  if (response.brokers.empty()) return fail(Errc::kUnavailable, "its broker is still starting");
  Listing listing;
  for (const auto& broker : response.brokers) {
    cluster().learn_broker(broker.node_id, {broker.host, static_cast<uint16_t>(broker.port)}, {});
    listing.brokers.push_back(broker.node_id);
  }
  NameFilter included(mirror_.spec.topics);
  NameFilter excluded(mirror_.spec.exclude);
  const std::string own_cluster = service_.broker().cluster_for_clients();
  for (const auto& listed : response.topics) {
    const std::string name = listed.name.value_or("");
    SourceTopic& topic = listing.topics[name];
    topic = {.id = listed.topic_id, .rights = listed.topic_authorized_operations};
    if (auto leaders = leaders_in(listed))
      topic.leaders = *std::move(leaders);
    else
      topic.error = leaders.error();
    if (const auto role = roles_.find(topic.id); role != roles_.end()) topic.mirror = role->second;
    // Two clusters that mirror each other with prefixes would copy copies without end.
    const bool is_our_copy =
        topic.mirror.role == MirrorRole::kFollowing && topic.mirror.source_cluster == own_cluster;
    // A pattern for just this topic cannot do that, and rescues a rejoined topic that has diverged.
    const bool is_named = is_our_copy && joined(split_at(mirror_.spec.topics, "\\"), "") == name;
    topic.matches = !name.starts_with("__") &&
                    (name != security::kSchemasTopic || mirror_.spec.prefix.empty()) &&
                    included.matches(task, name) && !excluded.matches(task, name);
    topic.is_selected = topic.matches && (!is_our_copy || is_named);
  }
  return listing;
}

Result<> Reader::ask_broker(BrokerId broker, const std::function<Result<>()>& ask) {
  if (broker == kNoBroker) return fail(Errc::kUnavailable, "a partition has no leader");
  if (silent_.contains(broker)) return std::unexpected(silent_.at(broker));
  Result<> asked = ask();
  if (!asked && asked.error().code == Errc::kTimedOut) silent_.emplace(broker, asked.error());
  return asked;
}

TopicOffsets Reader::read_offsets(Task& task, const Listing& listing, const Names& topics,
                                  Bound bound) {
  TopicOffsets all;
  const int64_t time = bound == Bound::kStart ? protocol::ListOffsetsTimestamp::kEarliest
                                              : protocol::ListOffsetsTimestamp::kLatest;
  std::map<BrokerId, client::OffsetQuery> queries;
  for (const std::string& name : topics) {
    const SourceTopic& topic = listing.topics.at(name);
    all[name] = std::vector(topic.leaders.size(), kNoOffset);
    if (topic.error) all[name] = std::unexpected(*topic.error);
    for (int32_t index = 0; const client::LeaderView& leader : topic.leaders)
      queries.try_emplace(leader.broker, time, bound == Bound::kLastStable)
          .first->second.add({name, index++}, leader.epoch,
                             bound == Bound::kEnd && source_.identity.is_taffrail);
  }
  const Result<> ended = for_each_broker(
      task, cluster().runtime(), keys_of(queries), [&](Task& child, BrokerId broker) {
        const client::OffsetQuery& query = queries.at(broker);
        Result<protocol::ListOffsetsResponse> response;
        const Result<> asked = ask_broker(broker, [&]() -> Result<> {
          response = TRY(cluster().call(child, broker, query.request(), deadline()));
          return {};
        });
        if (!asked) response = std::unexpected(asked.error());
        const auto found = query.offsets(response);
        for (size_t i = 0; i < found.size(); ++i) {
          const client::TopicPartition& at = query.partitions()[i];
          auto& offsets = all.at(at.topic);
          if (offsets && found[i])
            (*offsets)[static_cast<size_t>(at.partition)] = Offset(found[i]->offset);
          else if (offsets)
            offsets = std::unexpected(found[i].error());
        }
      });
  if (!ended)
    for (auto& [name, offsets] : all) offsets = std::unexpected(ended.error());
  return all;
}

Result<SourceConfigs> Reader::read_configs(Task& task, protocol::ConfigResourceType type,
                                           const Names& names) {
  const bool of_topics = type == protocol::ConfigResourceType::kTopic;
  const auto keys = of_topics ? std::optional(configs_to_read()) : std::nullopt;
  SourceConfigs all;
  for (const auto& piece : in_pieces(names, names_per_request(cluster().runtime()))) {
    client::ConfigQuery query(type, keys);
    for (const std::string& name : piece) query.add(name);
    const auto response = TRY(chosen_->call(task, query.request(), deadline()));
    first_schema_id_ = response.first_schema_id;
    const auto described = query.configs(response);
    for (size_t i = 0; i < piece.size(); ++i) {
      Result<ConfigMap>& out = all[piece[i]];
      if (!described[i]) {
        out = std::unexpected(described[i].error());
        continue;
      }
      for (const auto& config : *described[i])
        if (config.value &&
            (of_topics || config.config_source == protocol::ConfigSource::kGroupConfig))
          (*out)[config.name] = *config.value;
      if (of_topics && !states_retention(*out))
        out = fail(Errc::kCorrupt, "the response lacks the topic's retention");
    }
  }
  return all;
}

bool Reader::may_allow_without_rules(Task& task, const Listing& listing) {
  const std::string key = "allow.everyone.if.no.acl.found";
  client::ConfigQuery query(protocol::ConfigResourceType::kBroker, std::vector{key});
  const BrokerId broker = listing.brokers.front();
  const auto response =
      cluster().call(task, broker, query.add(std::to_string(broker.value)).request(), deadline());
  const auto configs = response ? query.only(*response) : std::unexpected(response.error());
  return configs && std::ranges::any_of(*configs, [&](const auto& config) {
           return config.name == key && config.value.value_or("true") == "true";
         });
}

Result<> Reader::check_sees_all_groups(Task& task, const Listing& listing) {
  // Only the leaders of this topic show that a coordinator has moved. A managed service may hide
  // it, but cannot be sealed either, so many rounds in a row must find the same offsets.
  if (source_.identity.is_taffrail && !listing.topics.contains(kOffsetsTopic)) {
    protocol::MetadataRequest probe{.allow_auto_topic_creation = false};
    probe.topics.emplace().emplace_back().name = std::string(kOffsetsTopic);
    const auto probed = TRY(chosen_->call(task, probe, deadline()));
    if (probed.topics.empty()) return client::mismatched_response("Metadata");
    if (const ErrorCode code = probed.topics.front().error_code; client::is_denial(code)) {
      Error denial = client::kafka_error(code, "");
      denial.message = fmt::format("the login needs Describe on topic {}", kOffsetsTopic);
      return std::unexpected(std::move(denial));
    }
  }
  if (!chosen_->version_of(protocol::ApiKey::kDescribeCluster)) return {};
  const protocol::DescribeClusterRequest request{.include_cluster_authorized_operations = true};
  const auto response = TRY(chosen_->call(task, request, deadline()));
  TRY(client::check_code(response.error_code, "DescribeCluster"));
  const int32_t rights = response.cluster_authorized_operations;
  if (rights < 0 || (rights & security::bit_of(security::Operation::kDescribe)) != 0) return {};
  Error error = client::kafka_error(ErrorCode::kClusterAuthorizationFailed, "");
  error.message = "the login needs Describe on the cluster, or groups may be hidden from it";
  return std::unexpected(std::move(error));
}

Result<> Reader::list_groups(Task& task, const Listing& listing, SourceGroups& groups) {
  // The login may not see the offsets topic. Then any broker may be a coordinator.
  std::vector<BrokerId> coordinators;
  if (const auto found = listing.topics.find(kOffsetsTopic); found != listing.topics.end())
    for (const client::LeaderView& leader : found->second.leaders)
      coordinators.push_back(leader.broker);
  const std::vector<BrokerId>& candidates = coordinators.empty() ? listing.brokers : coordinators;
  const std::set<BrokerId> brokers(candidates.begin(), candidates.end());
  NameFilter selected(pattern_of_groups(mirror_.spec));
  Result<> whole;
  TRY(for_each_broker(
      task, cluster().runtime(), {brokers.begin(), brokers.end()},
      [&](Task& child, BrokerId broker) {
        const Result<> asked = ask_broker(broker, [&]() -> Result<> {
          const auto listed = TRY(client::GroupAdmin(cluster()).list_at(child, broker, deadline()));
          for (const client::GroupListing& one : listed) {
            if (!selected.matches(child, one.group)) continue;
            const std::string type = lower_case(one.type);
            SourceGroup& group = groups[one.group];
            group = {broker, type == "share", !type.empty() && type != "classic"};
            // A deposed coordinator may list the group too.
            if (const auto count = static_cast<int32_t>(coordinators.size()); count > 0)
              group.coordinator = coordinators[handlers::group_partition(one.group, count)];
          }
          return {};
        });
        if (!asked) whole = asked;
      }));
  return whole;
}

// Each call of `ask` gets either only queues or none.
void Reader::ask_coordinators(Task& task, SourceGroups& groups, const AskGroups& ask) {
  std::map<BrokerId, std::map<bool, Names>> names;
  for (const auto& [name, group] : groups) names[group.coordinator][group.is_queue].insert(name);
  const Result<> ended =
      for_each_broker(task, cluster().runtime(), keys_of(names), [&](Task& child, BrokerId broker) {
        for (const auto& alike : names.at(broker))
          for (const auto& piece :
               in_pieces(alike.second, names_per_request(cluster().runtime()))) {
            const Result<> asked = ask_broker(broker, [&] { return ask(child, broker, piece); });
            if (asked) continue;
            for (const std::string& name : piece) groups.at(name).errors.emplace("", asked.error());
          }
      });
  if (!ended)
    for (auto& [name, group] : groups) group.errors.emplace("", ended.error());
}

void Reader::describe_groups(Task& task, SourceGroups& groups) {
  using List = std::vector<std::string>;
  ask_coordinators(task, groups, [&](Task& child, BrokerId broker, const List& names) -> Result<> {
    const auto all =
        TRY(client::GroupAdmin(cluster()).describe_at(child, broker, names, deadline()));
    for (size_t i = 0; i < names.size(); ++i) {
      SourceGroup& group = groups.at(names[i]);
      // Kafka refuses to describe a group whose members read a topic that the login may not see.
      if (!all[i] && client::kafka_code(all[i].error()) == ErrorCode::kTopicAuthorizationFailed)
        group.has_members = true;
      else if (!all[i] && all[i].error().code != Errc::kNotFound)
        group.errors.emplace("", all[i].error());
      if (!all[i]) continue;
      for (const client::GroupDescription::Member& member : all[i]->members) {
        group.has_members = true;
        group.topics.insert(member.topics.begin(), member.topics.end());
        for (const client::TopicPartition& at : member.partitions) group.topics.insert(at.topic);
      }
    }
    return {};
  });
}

Result<> Reader::read_queues(Task& task, BrokerId broker, const std::vector<std::string>& names,
                             SourceGroups& groups) {
  const auto all = TRY(client::QueueAdmin(cluster()).states_at(task, broker, names, deadline()));
  for (size_t i = 0; i < names.size(); ++i) {
    SourceGroup& group = groups.at(names[i]);
    if (!all[i]) {
      if (all[i].error().cause != Cause::kUnknownGroup) group.errors.emplace("", all[i].error());
      continue;
    }
    for (const auto& [at, state] : *all[i]) {
      group.topics.insert(at.topic);
      if (!state)
        group.errors.emplace(at.topic, state.error());
      else if (state->start >= Offset(0))
        group.offsets[at] = {state->start, ""};
      else if (source_.identity.is_taffrail)  // Kafka chooses a start only at the first fetch.
        group.errors.emplace(
            at.topic, Error{Errc::kUnavailable, "the queue of " + at.text() + " is not open"});
    }
  }
  return {};
}

void Reader::read_commits(Task& task, SourceGroups& groups, bool require_stable) {
  using List = std::vector<std::string>;
  ask_coordinators(task, groups, [&](Task& child, BrokerId broker, const List& names) -> Result<> {
    if (groups.at(names.front()).is_queue) return read_queues(child, broker, names, groups);
    const auto connection = TRY(cluster().connect(child, broker, deadline()));
    const int16_t version = TRY(connection->version_of(protocol::ApiKey::kOffsetFetch, 9));
    protocol::OffsetFetchRequest request{.require_stable = require_stable};
    if (version < 8) {
      request.topics.reset();
      for (const std::string& name : names) {
        request.group_id = name;
        keep_commits(TRY(connection->call(child, request, deadline(), version)), groups.at(name));
      }
      return {};
    }
    for (const std::string& name : names) request.groups.push_back({name, {}, -1, std::nullopt});
    const auto response = TRY(connection->call(child, request, deadline(), version));
    Names missing(names.begin(), names.end());
    for (const auto& answer : response.groups)
      if (missing.erase(answer.group_id) > 0) keep_commits(answer, groups.at(answer.group_id));
    if (!missing.empty()) return client::mismatched_response("OffsetFetch");
    return {};
  });
}

Result<bool> Reader::find_coordinators(Task& task, const Listing& listing, SourceGroups& groups) {
  bool has_changed = false;
  const auto set = [&](SourceGroup& group, BrokerId coordinator) {
    if (std::exchange(group.coordinator, coordinator) != coordinator) has_changed = true;
  };
  if (const auto home = listing.topics.find(kOffsetsTopic); home != listing.topics.end()) {
    if (home->second.error) return std::unexpected(*home->second.error);
    const std::vector<client::LeaderView>& leaders = home->second.leaders;
    for (auto& [name, group] : groups)
      set(group,
          leaders[handlers::group_partition(name, static_cast<int32_t>(leaders.size()))].broker);
    return has_changed;
  }
  for (const auto& piece : in_pieces(keys_of(groups), names_per_request(cluster().runtime()))) {
    const auto found = TRY(
        client::GroupAdmin(cluster()).find_at(task, listing.brokers.front(), piece, deadline()));
    for (size_t i = 0; i < piece.size(); ++i)
      if (found[i])
        set(groups.at(piece[i]), *found[i]);
      else
        groups.at(piece[i]).errors.emplace("", found[i].error());
  }
  return has_changed;
}

// Asked by name, a coordinator reports that it is loading, or that the login lacks a right to the
// group. But it may be deposed, and it omits the topics that are deleted or hidden from the login.
Result<> Reader::read_by_name(Task& task, SourceGroups& groups,
                              const std::map<std::string, TopicId>& topics) {
  NameFilter selected(pattern_of_groups(mirror_.spec));
  std::erase_if(groups, [&](const auto& group) { return !selected.matches(task, group.first); });
  if (groups.empty()) return {};
  const std::string home(kOffsetsTopic);
  const Listing listing = TRY(list_topics(task));
  TRY(find_coordinators(task, listing, groups));
  read_commits(task, groups, /*require_stable=*/false);
  protocol::MetadataRequest request{.allow_auto_topic_creation = false};
  request.topics.emplace();
  for (const auto& [name, id] : topics) request.topics->emplace_back().name = name;
  ask_coordinators(task, groups, [&](Task& child, BrokerId broker, const auto&) -> Result<> {
    const auto response = TRY(cluster().call(child, broker, request, deadline()));
    std::map<std::string, TopicId> seen;
    for (const auto& topic : response.topics)
      if (topic.error_code == ErrorCode::kNone) seen[topic.name.value_or("")] = topic.topic_id;
    if (seen == topics) return {};
    return fail(Errc::kUnavailable, "its coordinator does not describe all its topics");
  });
  // A new coordinator may have applied the deletion of a topic's offsets before that of the topic.
  TRY(catch_up(task));
  const Listing last = TRY(list_topics(task));
  for (const auto& [name, id] : topics)
    if (last.find(name, id) == nullptr) return fail(Errc::kNotFound, "topic " + name + " is gone");
  if (!listing.topics.contains(home))
    return TRY(find_coordinators(task, listing, groups))
               ? fail(Errc::kUnavailable, "a coordinator has moved")
               : Result<>();
  const auto ends = read_offsets(task, listing, {home}, Bound::kEnd).at(home);
  if (!ends) return std::unexpected(ends.error());
  return {};
}

}  // namespace taffrail::mirror::rounds
