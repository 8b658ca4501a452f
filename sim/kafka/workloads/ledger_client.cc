#include "sim/kafka/workloads/ledger_client.h"

#include <algorithm>

#include "client/admin/txn_admin.h"
#include "client/consumer/consumer.h"
#include "sim/kafka/checkers/loss_judge.h"

namespace taffrail::sim {
namespace {

// A partition aborts a transaction that its coordinator has lost within about two minutes.
constexpr Duration kUsualRecovery = 150_s;

}  // namespace

Result<> LedgerClient::ensure_topic(Client& c, client::NewTopic topic) {
  // A broker whose clock has jumped back would refuse every record for good.
  topic.configs["message.timestamp.after.max.ms"] = std::to_string(INT64_MAX);
  const auto created = client::Admin(c.view).create_topic(c.task, topic, c.in(2_s));
  if (!created && created.error().code != Errc::kExists) return std::unexpected(created.error());
  return {};
}

Result<> LedgerClient::read_all(Client& c, const client::TopicPartition& at) {
  const client::OffsetRange range = TRY(client::Admin(c.view).offsets(c.task, at, c.in(2_s)));
  client::Consumer consumer(c.view, {.isolation = protocol::IsolationLevel::kReadCommitted});
  consumer.assign(at, client::StartAt::offset(range.begin));
  for (int polls = 0; polls < 40 && consumer.position(at) < range.end; ++polls)
    (void)consumer.poll(c.task, c.in(100_ms));
  const Offset reached = consumer.position(at);
  consumer.close(c.task);
  if (reached < range.end)
    return fail(Errc::kTimedOut, fmt::format("reading {} stops at offset {} of {}", at.text(),
                                             reached.value, range.end.value));
  const BrokerId leader = TRY(c.view.leader(c.task, at, c.in(1_s))).broker;
  TRY(client::TxnAdmin(c.view).open_at(c.task, leader, {at}, c.in(2_s)));
  return {};
}

std::optional<Violation> LedgerClient::insist(const Step& step) {
  spawn(name_ + "/closer", [this, step](Client& c) {
    repeat(
        c, {world_, "after a loss", kUsualRecovery}, 1_s, [&] { return step(c); },
        fmt::format("the {} cannot work", name_));
  });
  if (auto stuck = await_clients(kUsualRecovery * 2)) return stuck;
  return look();
}

std::optional<Violation> LedgerClient::finish_with(const Step& last_work, const Step& check) {
  if (auto stuck = await_clients()) return stuck;
  if (auto wrong = insist(last_work)) return wrong;
  if (auto wrong = insist(check)) return wrong;
  if (losses_.count() == 0) return std::nullopt;
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
    if (cluster_.serving(i)) world_.restart(cluster_.broker(i));
  if (auto wrong = insist(check)) return wrong;
  return cluster_.settle("restart after a loss");
}

}  // namespace taffrail::sim
