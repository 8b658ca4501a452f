#include "group/share/queue_orders.h"

#include <algorithm>

namespace taffrail::group {

QueueOrders::QueueOrders(const ShareStates& table, QueueLinks& links, QueueLinks::Source source,
                         Confirm confirm)
    : table_(table), links_(links), source_(std::move(source)), confirm_(std::move(confirm)) {
  for (const auto& [group, state] : table_) follow_table(group);
}

QueueOrders::~QueueOrders() {
  for (const auto& [group, orders] : sent_)
    for (const auto& [key, sent] : orders) links_.cancel_order(sent.ticket);
  refuse_until(Instant::never(), protocol::ErrorCode::kNotCoordinator);
}

void QueueOrders::follow_table(const std::string& group) {
  std::map<PartitionKey, QueueOrder> wanted;
  if (const auto stored = table_.find(group); stored != table_.end())
    wanted = ShareQueues(stored->second.queues).orders();
  std::map<PartitionKey, Sent>& sent = sent_[group];
  std::erase_if(sent, [&](const auto& one) {
    const auto it = wanted.find(one.first);
    if (it != wanted.end() && it->second == one.second.order) return false;
    links_.cancel_order(one.second.ticket);
    return true;
  });
  for (const auto& [key, order] : wanted) {
    if (sent.contains(key)) continue;
    auto done = [this, group, at = key, serial = order.serial] { confirm_(group, at, serial); };
    sent[key] = {order, links_.send_order(group, key, order, source_, std::move(done))};
  }
  if (sent.empty()) sent_.erase(group);
}

void QueueOrders::appended(const Effects& effects, LogIndex index) {
  for (const Record& record : effects.records)
    if (std::holds_alternative<ShareQueuesRecord>(record)) changing_[effects.group] = index;
}

// A group is looked at after every entry until its last change is applied, because an order that
// the table has replaced must not go out with the newer index.
void QueueOrders::applied(LogIndex index) {
  if (changing_.empty()) return;
  for (const auto& [group, until] : changing_) follow_table(group);
  std::erase_if(changing_, [&](const auto& group) { return group.second <= index; });
  std::vector<Held> due;
  for (auto it = held_.begin(); it != held_.end();) {
    const auto at = it++;
    if (!must_wait(at->second)) due.push_back(std::move(held_.extract(at).mapped()));
  }
  for (Held& held : due) held.reply(std::move(held.answer));
}

bool QueueOrders::must_wait(const Held& held) const {
  const auto sent = sent_.find(held.group);
  return sent != sent_.end() && std::ranges::any_of(sent->second, [&](const auto& one) {
           return held.awaited(one.first, one.second.order);
         });
}

void QueueOrders::hold(const std::string& group, Filter awaited, Instant deadline, Answer answer,
                       Callback reply) {
  Held held{group, std::move(awaited), std::move(answer), std::move(reply)};
  if (must_wait(held))
    held_.emplace(deadline, std::move(held));
  else
    held.reply(std::move(held.answer));
}

Instant QueueOrders::next_deadline() const {
  return held_.empty() ? Instant::never() : held_.begin()->first;
}

void QueueOrders::on_time(Instant now) {
  refuse_until(now, protocol::ErrorCode::kCoordinatorNotAvailable);
}

void QueueOrders::refuse_until(Instant deadline, protocol::ErrorCode error) {
  while (!held_.empty() && held_.begin()->first <= deadline) {
    Held held = std::move(held_.extract(held_.begin()).mapped());
    refuse(held.answer, error);
    held.reply(std::move(held.answer));
  }
}

}  // namespace taffrail::group
