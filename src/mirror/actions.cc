#include "mirror/actions.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "api/quorum.h"
#include "controller/image/rewinds.h"
#include "controller/mirror/decide.h"
#include "mirror/copy/source.h"
#include "mirror/replicas.h"
#include "mirror/rounds/access.h"
#include "mirror/rounds/rounds.h"
#include "regex/regex.h"
#include "runtime/entropy.h"
#include "runtime/log.h"

namespace taffrail::mirror {
namespace {

using protocol::ErrorCode;
using MirrorAction = MirrorRequest::Action;

SourceIdentity identity_of_cluster(BrokerContext& broker) {
  return {broker.cluster_for_clients(), true, broker.controller().image().rewound().generation};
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

Result<> check_mirror_exists(BrokerContext& broker, const std::string& name) {
  if (broker.controller().image().find_mirror(name) != nullptr) return {};
  return fail(Errc::kNotFound,
              fmt::format("Mirror {} does not exist.", escaped(name.substr(0, 249))));
}

Result<MirrorReply> identify_cluster(Task& /*task*/, BrokerContext& broker,
                                     const MirrorRequest& /*request*/, Instant /*deadline*/) {
  return MirrorReply{.identity = identity_of_cluster(broker)};
}

Result<MirrorReply> list_mirrors(Task& task, BrokerContext& broker, const MirrorRequest& request,
                                 Instant deadline) {
  TRY(handlers::await_current_image(task, broker, deadline));
  if (!request.mirror.empty()) TRY(check_mirror_exists(broker, request.mirror));
  return list_from_image(broker, request);
}

Result<MirrorReply> describe_mirrors(Task& task, BrokerContext& broker,
                                     const MirrorRequest& request, Instant deadline) {
  if (!request.mirror.empty()) TRY(check_mirror_exists(broker, request.mirror));
  Service& service = Service::of(broker);
  MirrorReply reply = list_from_image(broker, request);
  std::vector<TopicId> topics;
  topics.reserve(reply.topics.size());
  for (const MirrorTopic& topic : reply.topics) topics.push_back(topic.id);
  reply.partitions = service.survey(task, topics, deadline).partitions;
  if (service.rounds() != nullptr)
    for (MirrorStatus& status : reply.mirrors) service.rounds()->describe(status);
  return reply;
}

Result<MirrorReply> run_final_round(Task& task, BrokerContext& broker, const MirrorRequest& request,
                                    Instant deadline) {
  TRY(check_mirror_exists(broker, request.mirror));
  Rounds* rounds = Service::of(broker).rounds();
  if (rounds == nullptr) return fail(Errc::kUnavailable, "this node is starting");
  MirrorRequest rest = request;
  rest.timeout_ms = static_cast<int32_t>((deadline - broker.runtime().now()).ms());
  return rounds->run_final(task, rest);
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
                                         const MirrorRequest& request, Instant deadline) {
  const MirrorChange& change = request.change;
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
Result<MirrorReply> read_own_access(Task& task, BrokerContext& broker,
                                    const MirrorRequest& /*request*/, Instant deadline) {
  TRY(handlers::await_current_image(task, broker, deadline));
  const ClusterImage& image = broker.controller().image();
  if (has_unconfirmed_loss(image))
    return MirrorReply{ErrorCode::kPolicyViolation,
                       "The metadata may have lost rules, and no operator has confirmed the rest."};
  MirrorAccess access = rounds::describe_access(image);
  access.salt_key = broker.runtime().entropy().bytes(32);
  return MirrorReply{.identity = identity_of_cluster(broker), .access = std::move(access)};
}

Result<MirrorReply> visit_source(Task& task, BrokerContext& broker, const MirrorRequest& request,
                                 Instant deadline) {
  const Source source =
      TRY(open_source(task, Service::of(broker), request.change.mirror.spec.source, deadline));
  Result<MirrorReply> reply = MirrorReply{.identity = source.identity};
  if (request.action == MirrorAction::kForks)
    reply = ask_source(task, *source.cluster,
                       {MirrorAction::kDescribe, {}, request.topics, request.timeout_ms}, deadline);
  source.cluster->close(task);
  return reply;
}

Result<MirrorReply> check_new_mirror(Task& task, BrokerContext& broker,
                                     const MirrorRequest& request, Instant deadline) {
  TRY(check_given_patterns(request.change.mirror.spec));
  TRY(handlers::await_current_image(task, broker, deadline));
  return check_mirror(task, Service::of(broker), request);
}

std::string describe_mirror_change(const ClusterImage& image, const MirrorRequest& request) {
  const MirrorChange& change = request.change;
  constexpr std::array kVerbs{"add",
                              "remove",
                              "pause",
                              "resume",
                              "begin to promote",
                              "cancel the promotion of",
                              "promote",
                              "seal",
                              "unseal",
                              "begin to follow",
                              "undelete"};
  constexpr size_t kNamesMax = 20;
  const MirrorSpec& spec = change.mirror.spec;
  std::string text = kVerbs.at(static_cast<size_t>(change.kind));
  if (!spec.name.empty()) text += " mirror " + escaped(spec.name);
  if (change.kind == MirrorChange::Kind::kAdd)
    text += fmt::format(" of source {} for topics {}{}", escaped(spec.source), escaped(spec.topics),
                        spec.copies_access ? " with users and rules" : "");
  if (change.is_forced) text += " by force";
  if (change.accepts_gap) text += " despite gaps";
  for (size_t i = 0; i < std::min(change.topics.size(), kNamesMax); ++i) {
    const TopicRecord* topic = image.find_topic(change.topics[i].id);
    text += i == 0 ? ": " : ", ";
    text += escaped(topic == nullptr ? change.topics[i].name : topic->name);
  }
  if (change.topics.size() > kNamesMax)
    text += fmt::format(" and {} more topics", change.topics.size() - kNamesMax);
  return text;
}

void join_mirror_replies(MirrorReply& all, MirrorReply one) {
  std::ranges::move(one.partitions, std::back_inserter(all.partitions));
}

// api/mirror/request.cc has the changes that need more than their action does.
constexpr MirrorRequests::Action kMirrorActions[] = {
    {MirrorAction::kIdentify, "identify", Sender::kAnyone, RunsOn::kAskedNode, nullptr,
     identify_cluster},
    {MirrorAction::kList, "list", Sender::kDescribe, RunsOn::kAskedNode, nullptr, list_mirrors},
    {MirrorAction::kDescribe, "describe", Sender::kDescribe, RunsOn::kMetadataLeader, nullptr,
     describe_mirrors},
    {MirrorAction::kCheck, "check", Sender::kAlter, RunsOn::kAskedNode, nullptr, check_new_mirror},
    {MirrorAction::kChange, "change", Sender::kAlter, RunsOn::kAskedNode, describe_mirror_change,
     commit_mirror_change},
    {MirrorAction::kFinalRound, "final round", Sender::kAlter, RunsOn::kMetadataLeader, nullptr,
     run_final_round},
    {MirrorAction::kForks, "forks", Sender::kAlter, RunsOn::kAskedNode, nullptr, visit_source},
    {MirrorAction::kAccess, "access", Sender::kDescribeAndConfigs, RunsOn::kAskedNode, nullptr,
     read_own_access},
    // These batches bypass the checks of Produce.
    {MirrorAction::kAppend, "append", Sender::kSuperUser, RunsOn::kAskedReplica, nullptr,
     append_to_replica},
    {MirrorAction::kReach, "reach", Sender::kBroker, RunsOn::kAskedNode, nullptr, visit_source},
    {MirrorAction::kReport, "report", Sender::kBroker, RunsOn::kEveryShard, nullptr,
     report_replicas},
    {MirrorAction::kComplete, "complete", Sender::kBroker, RunsOn::kEveryShard, nullptr,
     complete_replicas},
    {MirrorAction::kOlderOffsets, "older offsets", Sender::kBroker, RunsOn::kAskedNode, nullptr,
     list_held_offsets},
    {MirrorAction::kCheckQueues, "check queues", Sender::kBroker, RunsOn::kAskedNode, nullptr,
     commit_offsets},
    {MirrorAction::kCommit, "commit", Sender::kBroker, RunsOn::kAskedNode, nullptr, commit_offsets},
    {MirrorAction::kCompare, "compare", Sender::kAlter, RunsOn::kMetadataLeader, nullptr,
     run_final_round},
    {MirrorAction::kHeldOffsets, "held offsets", Sender::kBroker, RunsOn::kAskedNode, nullptr,
     list_held_offsets},
};

}  // namespace

constinit const MirrorRequests kRequests{
    kPeerService,          "mirror/request",    kMirrorActions,      encode_mirror_request,
    decode_mirror_request, encode_mirror_reply, decode_mirror_reply, join_mirror_replies};

}  // namespace taffrail::mirror
