// What the white box forgets about a Raft group after losses and changes of its members.
#include <algorithm>

#include "sim/kafka/checkers/white_box.h"

namespace taffrail::sim {

void WhiteBox::Group::restart_checks(std::optional<LogIndex> cut) {
  // A second loss may follow before any replica shows the remaining entries as committed again.
  checker = cut ? checker.before(*cut) : checker.anew();
  if (!cut) return;
  std::erase_if(payloads, [&](const auto& known) { return known.first.index >= *cut; });
}

void WhiteBox::Group::forget(const ReplicaId& replica) {
  checker.forget(replica);
  claimed.erase(replica);
  on_medium.erase(replica);
  promised.erase(replica);
  last.erase(replica.node);
}

void WhiteBox::Group::note_departed(const Assignment& assignment) {
  if (assignment.finished.empty()) return;
  for (const auto& [id, stay] : joined)
    if (!holds(assignment.finished, id) && !holds(assignment.moving, id)) departed.insert(id);
}

void WhiteBox::Group::omit_departed(std::vector<ReplicaView>& views) {
  if (departed.empty()) return;
  for (const ReplicaView& view : views)
    if (view.raft->leader()) departed.erase(view.id);
  std::erase_if(views, [&](const ReplicaView& view) { return departed.contains(view.id); });
}

}  // namespace taffrail::sim
