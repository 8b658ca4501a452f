#include "mirror/service.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "controller/image/rewinds.h"
#include "controller/mirror/decide.h"
#include "mirror/copy/copier.h"
#include "mirror/copy/source.h"
#include "mirror/replicas.h"
#include "mirror/rounds/rounds.h"
#include "net/peer_channel.h"
#include "regex/regex.h"
#include "runtime/entropy.h"
#include "runtime/remote.h"

namespace taffrail::mirror {
namespace {

using protocol::ErrorCode;
using ServedAction = MirrorRequest::Action;

/// An answer that is made at the request's deadline has this long to arrive.
constexpr Duration kAnswerGrace = 500_ms;
constexpr Duration kSurveyTimeMax = 2_s;

Instant deadline_of_request(Runtime& runtime, const MirrorRequest& request) {
  return runtime.now() + Duration::from_ms(std::clamp(request.timeout_ms, 1, 30'000));
}

MirrorReply reply_or_error(Result<MirrorReply> result) {
  if (result) return *std::move(result);
  const Error& error = result.error();
  ErrorCode code = ErrorCode::kBrokerNotAvailable;
  if (error.code == Errc::kTimedOut) code = ErrorCode::kRequestTimedOut;
  if (error.code == Errc::kNotFound) code = ErrorCode::kResourceNotFound;
  if (error.code == Errc::kUnsupported) code = ErrorCode::kUnsupportedVersion;
  if (error.code == Errc::kInvalid || error.code == Errc::kRefused)
    code = ErrorCode::kInvalidRequest;
  return {code, error.message.empty() ? error.text() : error.message};
}

/// Runs `body(task, service)` in a fiber of a shard. A shard that stops does not answer.
template <class R>
Question<R> start_on_shard(BrokerContext& from, ShardId to,
                           std::function<R(Task&, Service&)> body) {
  Question<R> question(from.runtime());
  from.post(to, [body = std::move(body), answer = question.answer()](BrokerContext& shard) {
    shard.run("mirror/request", [body, answer, &shard](Task& task) {
      R made = body(task, Service::of(shard));
      answer.give(shard.runtime(), std::move(made));
    });
  });
  return question;
}

bool needs_metadata_leader(const MirrorRequest& request) {
  return request.action == ServedAction::kDescribe || request.action == ServedAction::kFinalRound;
}

SourceIdentity identity_of_cluster(BrokerContext& broker) {
  return {broker.cluster_for_clients(), true, broker.controller().image().rewound().generation};
}

// An empty change is answered once a majority has confirmed the leader, and this shard has applied
// that leader's log. DescribeQuorumCommand would also be answered by a deposed leader.
Result<> catch_up_with_metadata(Task& task, BrokerContext& broker, Instant deadline) {
  TRY(broker.controller().submit(task, AlterConfigsCommand{}, deadline));
  return {};
}

MirrorReply list_from_image(BrokerContext& broker, const MirrorRequest& request) {
  const ClusterImage& image = broker.controller().image();
  MirrorReply reply{.identity = identity_of_cluster(broker)};
  for (const auto& [name, record] : image.mirrors())
    if (request.mirror.empty() || name == request.mirror) reply.mirrors.push_back({record});
  const bool pauses_all = withholds_deletion(image);
  for (const TopicRecord* topic : selected_topics(image, request)) {
    reply.topics.push_back(
        {topic->name, topic->id, static_cast<int32_t>(topic->partitions.size()), topic->mirror});
    if (pauses_all || is_config_true(topic->configs, kRetentionPausedConfig))
      reply.topics.back().configs.emplace(kRetentionPausedConfig, "true");
  }
  std::ranges::sort(reply.topics, {}, &MirrorTopic::name);
  return reply;
}

size_t count_partitions(const std::vector<const TopicRecord*>& topics) {
  size_t count = 0;
  for (const TopicRecord* topic : topics) count += topic->partitions.size();
  return count;
}

Result<> check_given_patterns(const MirrorSpec& spec) {
  for (const std::string* pattern : {&spec.topics, &spec.exclude, &spec.groups})
    if (!pattern->empty() && !Regex::compile(*pattern))
      return fail(Errc::kInvalid,
                  fmt::format("the regular expression \"{}\" is invalid or too large",
                              escaped(pattern->substr(0, 200))));
  return {};
}

Result<MirrorReply> commit_mirror_change(Task& task, BrokerContext& broker,
                                         const MirrorChange& change, Instant deadline) {
  if (change.kind == MirrorChange::Kind::kAdd) {
    TRY(check_given_patterns(change.mirror.spec));
    if (change.mirror.source == identity_of_cluster(broker))
      return fail(Errc::kInvalid, "the source is this cluster itself");
  }
  const ControllerReply decided =
      TRY(broker.controller().submit(task, make_mirror_command(change), deadline));
  for (const ItemReply& item : decided.items)
    if (item.error != ErrorCode::kNone) return MirrorReply{item.error, item.message};
  MirrorRequest changed{.mirror = change.mirror.spec.name};
  for (const MirrorTopic& topic : change.topics) {
    const TopicRecord* named = broker.controller().image().find_topic(topic.name);
    changed.topics.push_back(topic.id.is_zero() && named != nullptr ? named->id : topic.id);
  }
  return list_from_image(broker, changed);
}

// The handler removes the keys unless its client may have them.
Result<MirrorReply> read_own_access(Task& task, BrokerContext& broker, Instant deadline) {
  TRY(catch_up_with_metadata(task, broker, deadline));
  const ClusterImage& image = broker.controller().image();
  if (has_unconfirmed_loss(image))
    return MirrorReply{ErrorCode::kPolicyViolation,
                       "The metadata may have lost rules, and no operator has confirmed the rest."};
  MirrorAccess access{.is_known = true, .has_keys = true, .rules = image.rules().matching({})};
  for (const auto& [entity, values] : image.settings().quotas)
    access.quotas.push_back({entity, values});
  for (const auto& [user, all_keys] : image.accounts().users)
    for (const auto& [hash, keys] : all_keys) access.users.push_back({user, hash, keys});
  for (const auto& [principal, time] : image.accounts().logouts)
    access.logouts.push_back({principal, time});
  access.salt_key = broker.runtime().entropy().bytes(32);
  return MirrorReply{.identity = identity_of_cluster(broker), .access = std::move(access)};
}

Result<MirrorReply> visit_source(Task& task, Service& service, const MirrorRequest& request,
                                 Instant deadline) {
  const Source source =
      TRY(open_source(task, service, request.change.mirror.spec.source, deadline));
  Result<MirrorReply> reply = MirrorReply{.identity = source.identity};
  if (request.action == ServedAction::kForks)
    reply = ask_source(task, *source.cluster,
                       {ServedAction::kDescribe, {}, request.topics, request.timeout_ms}, deadline);
  source.cluster->close(task);
  return reply;
}

}  // namespace

Service::Service(BrokerContext& broker) : broker_(broker) {}
Service::~Service() = default;

void Service::set_sources(ReadSource read) { read_source_ = std::move(read); }

Result<client::ClusterOptions> Service::read_source(Task& task, const std::string& name) {
  // The name becomes part of a path.
  if (bad_topic_name(name))
    return fail(
        Errc::kInvalid,
        "the name of a source may have only letters, digits, dots, underscores and hyphens");
  if (broker_.runtime().shard() != ShardId(0)) {
    auto question = start_on_shard<Result<client::ClusterOptions>>(
        broker_, ShardId(0),
        [name](Task& t, Service& first) { return first.read_source(t, name); });
    return TRY(question.wait(task));
  }
  if (read_source_) return read_source_(task, name);
  return fail(Errc::kNotFound,
              fmt::format("node {} has no setting mirror.sources_dir", broker_.id().value));
}

void Service::on_applied() {
  if (!is_registered_ || is_stopped_) return;
  if (!copier_) {
    if (broker_.controller().image().mirrors().empty()) return;
    copier_ = make_copier(*this);
    if (broker_.runtime().shard() == ShardId(0)) rounds_ = make_rounds(*this);
  }
  copier_->on_applied();
  if (rounds_) rounds_->on_applied();
}

void Service::on_leadership(Partition& partition) {
  if (copier_ && !is_stopped_) copier_->on_partition(partition.key());
}

void Service::stop(Task& task) {
  is_stopped_ = true;
  if (rounds_) rounds_->stop(task);
  if (copier_) copier_->stop(task);
}

std::map<std::string, MirrorFigures> Service::figures() const {
  if (!copier_ || is_stopped_) return {};
  std::map<std::string, MirrorFigures> all = copier_->figures();
  if (!rounds_ || broker_.controller().leader() != broker_.id()) return all;
  for (const auto& [name, record] : broker_.controller().image().mirrors()) {
    MirrorStatus status{record};
    rounds_->describe(status);
    all[name].round_age_ms = status.round_age_ms;
  }
  return all;
}

MirrorReply Service::serve(Task& task, const MirrorRequest& request) {
  if (request.action == ServedAction::kIdentify) return {.identity = identity_of_cluster(broker_)};
  // An earlier release could not decode what this broker would send.
  if (const auto early = refuse_early_mirror(broker_.controller().image());
      early && request.action != ServedAction::kAccess)
    return {early->error, early->message};
  const BrokerId leader = broker_.controller().leader();
  if (needs_metadata_leader(request) && leader != broker_.id() && leader != kNoBroker)
    return ask(task, leader, request);
  return serve_on_shards(task, request);
}

Result<Slice> Service::serve_peer(Task& task, ByteView body) {
  if (!is_registered_ || is_stopped_)
    return fail(Errc::kUnavailable, "this node is starting or stopping");
  const MirrorRequest request = TRY(decode_mirror_request(body));
  const std::string reply = encode_mirror_reply(serve_on_shards(task, request));
  return Slice(as_bytes(reply));
}

// All work is done by fibers of the shards, which end before the copier and the rounds do.
MirrorReply Service::serve_on_shards(Task& task, const MirrorRequest& request) {
  Runtime& runtime = broker_.runtime();
  std::vector<ShardId> shards{ShardId(0)};
  if (request.action == ServedAction::kAppend) {
    if (request.partitions.size() != 1 || request.partitions.front().key.partition < 0)
      return {ErrorCode::kInvalidRequest, "An append must name one partition."};
    shards = {shard_of(request.partitions.front().key, runtime.shape())};
  } else if (request.action == ServedAction::kReport || request.action == ServedAction::kComplete) {
    for (uint32_t i = 1; i < runtime.shard_count(); ++i) shards.push_back(ShardId(i));
  }
  const Instant deadline = deadline_of_request(runtime, request);
  const auto shared = std::make_shared<const MirrorRequest>(request);
  std::vector<Question<MirrorReply>> questions;
  for (const ShardId shard : shards)
    questions.push_back(
        start_on_shard<MirrorReply>(broker_, shard, [shared, deadline](Task& t, Service& there) {
          return reply_or_error(there.serve_here(t, *shared, deadline));
        }));
  MirrorReply all;
  for (Question<MirrorReply>& question : questions) {
    MirrorReply one = reply_or_error(question.wait(task, deadline + kAnswerGrace));
    if (one.error != ErrorCode::kNone || questions.size() == 1) return one;
    std::ranges::move(one.partitions, std::back_inserter(all.partitions));
  }
  return all;
}

Result<MirrorReply> Service::serve_here(Task& task, const MirrorRequest& request,
                                        Instant deadline) {
  switch (request.action) {
    case ServedAction::kIdentify:
      break;
    case ServedAction::kList:
    case ServedAction::kDescribe:
    case ServedAction::kFinalRound:
      return describe(task, request, deadline);
    case ServedAction::kCheck:
      TRY(check_given_patterns(request.change.mirror.spec));
      TRY(catch_up_with_metadata(task, broker_, deadline));
      return check_mirror(task, *this, request);
    case ServedAction::kChange:
      return commit_mirror_change(task, broker_, request.change, deadline);
    case ServedAction::kForks:
    case ServedAction::kReach:
      return visit_source(task, *this, request, deadline);
    case ServedAction::kAccess:
      return read_own_access(task, broker_, deadline);
    case ServedAction::kAppend:
      return append_to_replica(task, broker_, request, deadline);
    case ServedAction::kReport:
      return report_replicas(broker_, copier_.get(), request);
    case ServedAction::kComplete:
      return complete_replicas(broker_, copier_.get(), request);
    case ServedAction::kOlderOffsets:
      return list_older_offsets(task, broker_, request, deadline);
    case ServedAction::kCheckQueues:
    case ServedAction::kCommit:
      return commit_offsets(task, broker_, request);
  }
  return MirrorReply{.identity = identity_of_cluster(broker_)};
}

Result<MirrorReply> Service::describe(Task& task, const MirrorRequest& request, Instant deadline) {
  if (needs_metadata_leader(request) && broker_.controller().leader() != broker_.id())
    return MirrorReply{ErrorCode::kNotController, "The leader of the metadata is not known."};
  TRY(catch_up_with_metadata(task, broker_, deadline));
  const bool is_final = request.action == ServedAction::kFinalRound;
  if ((is_final || !request.mirror.empty()) &&
      broker_.controller().image().find_mirror(request.mirror) == nullptr)
    return MirrorReply{
        ErrorCode::kResourceNotFound,
        fmt::format("Mirror {} does not exist.", escaped(request.mirror.substr(0, 249)))};
  if (is_final) {
    if (!rounds_) return fail(Errc::kUnavailable, "this node is starting");
    MirrorRequest rest = request;
    rest.timeout_ms = static_cast<int32_t>((deadline - broker_.runtime().now()).ms());
    return rounds_->run_final(task, rest);
  }
  MirrorReply reply = list_from_image(broker_, request);
  if (request.action == ServedAction::kList) return reply;
  std::vector<TopicId> topics;
  for (const MirrorTopic& topic : reply.topics) topics.push_back(topic.id);
  reply.partitions = survey(task, topics, deadline).partitions;
  if (rounds_)
    for (MirrorStatus& status : reply.mirrors) rounds_->describe(status);
  return reply;
}

MirrorReply Service::ask(Task& task, BrokerId node, const MirrorRequest& request) {
  if (node == broker_.id()) return serve(task, request);
  const Chain body{Slice(as_bytes(encode_mirror_request(request)))};
  const Instant deadline = deadline_of_request(broker_.runtime(), request) + kAnswerGrace;
  const Result<Slice> answer = broker_.channel().call(task, node, kPeerService, body, deadline);
  if (answer) return reply_or_error(decode_mirror_reply(*answer));
  return {ErrorCode::kBrokerNotAvailable,
          fmt::format("Node {} does not answer: {}.", node.value, answer.error().text())};
}

MirrorReply Service::survey(Task& task, const std::vector<TopicId>& topics, Instant deadline) {
  if (topics.empty()) return {};
  Runtime& runtime = broker_.runtime();
  const MirrorRequest request{ServedAction::kReport, {}, topics};
  std::vector<MirrorPartition> found;
  std::set<BrokerId> brokers;
  const auto selected = selected_topics(broker_.controller().image(), request);
  found.reserve(count_partitions(selected));
  for (const TopicRecord* topic : selected)
    for (size_t p = 0; p < topic->partitions.size(); ++p) {
      found.push_back({.key = {topic->id, static_cast<int32_t>(p)}});
      for (const ReplicaId& replica : topic->partitions[p].everywhere())
        brokers.insert(replica.node);
    }
  std::vector<bool> is_settled(found.size());
  size_t unanswered = brokers.size();
  Event done;
  Scope asking;
  for (const BrokerId node : brokers)
    runtime.spawn(asking, "mirror/survey", [&, node](Task& t) {
      MirrorReply answer = ask(t, node, request);
      for (MirrorPartition& report : answer.partitions) {
        const auto known = std::ranges::lower_bound(found, report.key, {}, &MirrorPartition::key);
        if (known == found.end() || known->key != report.key || report.term < known->term) continue;
        // A deposed leader may answer before its successor.
        const Leadership* newest = broker_.leaders().find(report.key);
        if (newest == nullptr || report.term >= newest->epoch)
          is_settled[known - found.begin()] = true;
        *known = std::move(report);
      }
      if (--unanswered == 0 || std::ranges::count(is_settled, false) == 0) done.set();
    });
  if (!brokers.empty()) (void)done.wait(task, std::min(deadline, runtime.now() + kSurveyTimeMax));
  asking.cancel();
  asking.join(task);
  return {.partitions = std::move(found)};
}

}  // namespace taffrail::mirror
