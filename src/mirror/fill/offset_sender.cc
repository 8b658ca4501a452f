#include "mirror/fill/offset_sender.h"

#include <algorithm>
#include <map>

#include "api/common.h"
#include "api/internal_topics.h"
#include "api/routing/groups.h"
#include "base/check.h"
#include "client/retry.h"
#include "group/mirror_mark.h"
#include "mirror/rounds/reader.h"
#include "runtime/limit.h"

namespace taffrail::mirror {
namespace {

/// The attempts of one call.
class OffsetDelivery {
 public:
  OffsetDelivery(const OffsetSender& sender, MirrorRequest::Action action)
      : sender_(sender), broker_(sender.service.broker()), action_(action) {
    CHECK(sender.mirror.empty() == group::is_round_of_restore(sender.round),
          "only a restore has no mirror");
  }

  SentOffsets run(Task& task, std::vector<MirrorOffset> offsets) {
    left_ = std::move(offsets);
    const auto attempt = [&]() -> Result<> {
      if (left_.empty() || !sender_.is_current()) return {};
      ensure_internal_topic(task, broker_, kOffsetsTopic, sender_.retries_until);
      TRY(send_all(task));
      if (left_.empty()) return {};
      return fail(Errc::kUnavailable);
    };
    (void)client::retry_if(task, broker_.runtime(), {10_ms, 200_ms}, sender_.retries_until, attempt,
                           [](const Error& error) { return client::is_temporary(error); });
    for (const MirrorOffset& one : left_) sent_.unanswered.insert(one.group);
    return std::move(sent_);
  }

 private:
  static constexpr Duration kRequestTime = 5_s;

  /// After an error, `left_` is as it was.
  Result<> send_all(Task& task) {
    const ClusterImage& image = broker_.controller().image();
    std::map<BrokerId, std::vector<MirrorOffset>> by_node;
    for (const MirrorOffset& one : left_) {
      const TopicRecord* topic = image.find_topic(one.key.topic);
      if (!one.key.topic.is_zero() && (topic == nullptr || !topic->mirror.follows_since(one.since)))
        continue;
      const std::optional<PartitionKey> home = handlers::coordinator_of(broker_, one.group);
      if (!home) return fail(Errc::kUnavailable);
      // A node that is only a controller may not hear of leaders.
      const BrokerId leader = handlers::leader_of(broker_, *home).first;
      const std::vector<ReplicaId>& replicas = image.find_partition(*home)->replicas;
      by_node[leader != kNoBroker ? leader : replicas[attempts_ % replicas.size()].node].push_back(
          one);
    }
    ++attempts_;
    const size_t most = drawn_limit(broker_.runtime(), "mirror.pieces", size_t{1000}, 2);
    std::vector<MirrorOffset> again;
    TRY(rounds::for_each_broker(task, broker_.runtime(), rounds::keys_of(by_node),
                                [&](Task& child, BrokerId node) {
                                  bool has_failed = false;
                                  for (auto& piece : rounds::in_pieces(by_node.at(node), most)) {
                                    if (has_failed)
                                      std::ranges::move(piece, std::back_inserter(again));
                                    else
                                      has_failed = !send(child, node, std::move(piece), again);
                                  }
                                }));
    left_ = std::move(again);
    return {};
  }

  /// Returns false if the request has failed as a whole.
  bool send(Task& task, BrokerId node, std::vector<MirrorOffset> piece,
            std::vector<MirrorOffset>& again) {
    const Instant now = broker_.runtime().now();
    MirrorRequest request{.action = action_,
                          .mirror = sender_.mirror,
                          .timeout_ms = static_cast<int32_t>(
                              (std::min(sender_.deadline, now + kRequestTime) - now).ms()),
                          .round = sender_.round,
                          .offsets = std::move(piece),
                          .is_final_round = sender_.is_final_round};
    const MirrorReply reply = sender_.service.ask(task, node, request);
    const std::set<std::string> to_repeat(reply.groups.begin(), reply.groups.end());
    std::set<std::string> refused;
    for (const MirrorRemark& remark : reply.remarks) {
      refused.insert(remark.subject);
      if (remarked_.emplace(remark.subject, remark.kind).second) sent_.refusals.push_back(remark);
    }
    for (MirrorOffset& one : request.offsets) {
      if (reply.error != protocol::ErrorCode::kNone || to_repeat.contains(one.group))
        again.push_back(std::move(one));
      else if (!refused.contains(one.group))
        sent_.stored.push_back(std::move(one));
    }
    return reply.error == protocol::ErrorCode::kNone;
  }

  const OffsetSender& sender_;
  BrokerContext& broker_;
  const MirrorRequest::Action action_;
  size_t attempts_ = 0;
  std::vector<MirrorOffset> left_;
  std::set<std::pair<std::string, MirrorRemark::Kind>> remarked_;
  SentOffsets sent_;
};

}  // namespace

SentOffsets OffsetSender::commit(Task& task, std::vector<MirrorOffset> offsets) const {
  return OffsetDelivery(*this, MirrorRequest::Action::kCommit).run(task, std::move(offsets));
}

SentOffsets OffsetSender::find_local_queues(Task& task,
                                            const std::vector<SetGroupConfigs>& groups) const {
  std::vector<MirrorOffset> questions;
  questions.reserve(groups.size());
  for (const SetGroupConfigs& one : groups) questions.push_back({one.group});
  return OffsetDelivery(*this, MirrorRequest::Action::kCheckQueues).run(task, std::move(questions));
}

}  // namespace taffrail::mirror
