#include "node/balance/retiring.h"

#include <algorithm>

#include "controller/configs/deletion_settings.h"
#include "controller/configs/setting_keys.h"
#include "protocol/enums.h"

namespace taffrail {
namespace {

constexpr Duration kRetiringPoll = 500_ms;
constexpr Duration kAskAgain = 50_ms;

}  // namespace

// Polls while there is work; otherwise sleeps until the image changes.
Result<> Retiring::await_retirement(Task& task, const std::function<bool()>& wanted) {
  while (!wanted()) TRY(changed_.wait(task));
  return runtime_.sleep_for(task, kRetiringPoll);
}

void Retiring::run_leaving(Task& task) {
  const auto me = [this] {
    return retirement_of(controller_.image(), self_.node) == Retirement::kReplicas;
  };
  // The image may show the unregistration before the reply arrives, and then no longer marks this
  // broker as leaving.
  const auto gone = [this] {
    return controller_.image().settings().unregistered.contains(self_.node);
  };
  while (await_retirement(task, [&] { return me() || gone(); })) {
    if (gone()) return leave_(task);
    if (!me() || controller_.image().has_replicas_on(self_.node)) continue;
    if (why_it_must_stay(controller_.image(), self_.node)) continue;
    const RaftGroup* group = driver_.find(kMetadataPartition);
    if (group == nullptr || group->configuration().is_voter(self_)) continue;
    // Should this broker be killed before its disk remembers that it left, its next start asks the
    // cluster only if its image says that it was to (has_left).
    (void)controller_.save_image(task);
    const Result<ControllerReply> reply = controller_.submit_and_go(
        task, UnregisterBrokerCommand{self_.node, true}, runtime_.now() + 5_s);
    if (!reply || reply->items.size() != 1) continue;
    // An answer that got lost: it has happened before.
    const protocol::ErrorCode error = reply->items[0].error;
    if (error != protocol::ErrorCode::kNone && error != protocol::ErrorCode::kBrokerIdNotRegistered)
      continue;
    return leave_(task);
  }
}

// Asks the cluster, because the image at start is stale. It may show this broker as leaving when it
// has left, or as left when that was its previous disk.
Result<bool> Retiring::has_left(Task& task) {
  const ClusterImage& image = controller_.image();
  const BrokerRecord* known = image.find_broker(self_.node);
  const bool was_leaving = known != nullptr && known->replica == self_ &&
                           retirement_of(image, self_.node) == Retirement::kReplicas;
  if (!was_leaving && !image.settings().unregistered.contains(self_.node)) return false;
  // An empty config change tests whether the broker exists.
  AlterConfigsCommand question;
  question.validate_only = true;
  question.resources.push_back({static_cast<int8_t>(protocol::ConfigResourceType::kBroker),
                                std::to_string(self_.node.value),
                                {}});
  for (;;) {
    const Result<ControllerReply> reply =
        controller_.submit_and_go(task, question, runtime_.now() + 5_s);
    if (task.cancelled()) return fail(Errc::kCancelled);
    if (reply && reply->items.size() == 1)
      return reply->items[0].error == protocol::ErrorCode::kBrokerIdNotRegistered;
    TRY(runtime_.sleep_for(task, kAskAgain));
  }
}

bool Retiring::pass_on_group_zero() {
  RaftGroup* group = driver_.find(kMetadataPartition);
  if (group == nullptr || group->role() != Role::kLeader) return false;
  const auto stays = [this](BrokerId node) {
    return retirement_of(controller_.image(), node) == Retirement::kNone;
  };
  if (stays(self_.node)) return false;
  const std::vector<BrokerId> alive = alive_();
  const auto may_lead = [&](BrokerId node) {
    return stays(node) && std::ranges::binary_search(alive, node);
  };
  return group->hand_over(may_lead).has_value();
}

}  // namespace taffrail
