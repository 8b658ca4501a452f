#include "queue/orders.h"

namespace taffrail::queue {

OrderBook::OrderBook(const Table& table) : fences_(table.fences()) {
  for (const auto& [group, queue] : table.queues()) serials_[group] = queue.serial;
}

OrderBook::Verdict OrderBook::judge(const Change& order, size_t queues_max, bool adopts) const {
  const auto fence = fences_.find(order.coordinator.partition);
  if (fence != fences_.end() && order.coordinator.is_behind(fence->second)) return Verdict::kStale;
  if (order.kind == Change::Kind::kDrop) return Verdict::kAppend;
  const auto open = serials_.find(order.group);
  if (open == serials_.end())
    return serials_.size() < queues_max ? Verdict::kAppend : Verdict::kTooMany;
  return adopts || open->second == order.serial ? Verdict::kRepeated : Verdict::kAppend;
}

void OrderBook::record(const Change& order) {
  fences_[order.coordinator.partition] = order.coordinator;
  if (order.kind == Change::Kind::kOpen)
    serials_[order.group] = order.serial;
  else
    serials_.erase(order.group);
}

}  // namespace taffrail::queue
