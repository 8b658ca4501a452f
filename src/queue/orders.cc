#include "queue/orders.h"

#include "base/plant.h"

namespace taffrail::queue {

OrderBook::OrderBook(const Table& table) : fences_(table.fences()) {
  for (const auto& [group, queue] : table.queues()) serials_[group] = queue.serial;
}

OrderBook::Verdict OrderBook::judge(const Change& order, size_t queues_max) const {
  const auto fence = fences_.find(order.coordinator.partition);
  const bool bug_o07 = PLANT("O07 an order from an older state of its coordinator is obeyed");
  if (fence != fences_.end() && order.coordinator.is_behind(fence->second) && !bug_o07)
    return Verdict::kStale;
  const auto open = serials_.find(order.group);
  if (order.kind == Change::Kind::kDrop) {
    const bool bug_o06 = PLANT("O06 a drop is skipped if there is nothing to drop");
    return bug_o06 && open == serials_.end() ? Verdict::kRepeated : Verdict::kAppend;
  }
  if (open == serials_.end())
    return serials_.size() < queues_max ? Verdict::kAppend : Verdict::kTooMany;
  if (PLANT("O08 a repeated order opens its queue again")) return Verdict::kAppend;
  return open->second == order.serial ? Verdict::kRepeated : Verdict::kAppend;
}

void OrderBook::record(const Change& order) {
  fences_[order.coordinator.partition] = order.coordinator.applied;
  if (order.kind == Change::Kind::kOpen)
    serials_[order.group] = order.serial;
  else
    serials_.erase(order.group);
}

}  // namespace taffrail::queue
