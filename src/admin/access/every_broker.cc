#include "admin/access/every_broker.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "client/admin/cluster_admin.h"
#include "client/retry.h"
#include "protocol/messages/describe_cluster.h"

namespace taffrail::admin {
namespace {

constexpr Duration kFencedBrokerTimeout = 2_s;

/// Returns the broker's last answer, or the error if it never answered.
Result<bool> await_broker(Task& task, Runtime& runtime, const RegisteredBroker& broker,
                          const AwaitedChange& change, Instant deadline) {
  if (broker.fenced) deadline = std::min(deadline, runtime.now() + kFencedBrokerTimeout);
  bool has_answered = false;
  const auto ask = [&]() -> Result<> {
    const bool is_applied = TRY(change.is_applied(task, broker.view, deadline));
    has_answered = true;
    if (is_applied) return {};
    return fail(Errc::kUnavailable);
  };
  const Result<> applied =
      client::retry_if(task, runtime, {20_ms, 500_ms}, deadline, ask,
                       [](const Error& error) { return error.code != Errc::kRefused; });
  if (applied || (has_answered && applied.error().code != Errc::kCancelled))
    return applied.has_value();
  return std::unexpected(applied.error());
}

}  // namespace

Result<std::vector<RegisteredBroker>> registered_brokers(Task& task, client::Cluster& cluster,
                                                         Instant deadline) {
  auto listed = client::ClusterAdmin(cluster).contacts(task, std::nullopt, deadline);
  std::vector<RegisteredBroker> all;
  // Kafka 3 lists only the brokers that are up.
  if (!listed && listed.error().code == Errc::kUnsupported) {
    TRY(cluster.refresh(task, {}, deadline));
    for (const auto& [id, broker] : cluster.brokers()) all.push_back({broker, false});
    return all;
  }
  const auto answer = TRY(std::move(listed));
  for (const auto& b : answer.brokers) {
    all.push_back({{b.broker_id, {b.host, static_cast<uint16_t>(b.port)}, b.rack}, b.is_fenced});
    cluster.learn_broker(b.broker_id, all.back().view.at, b.rack);
  }
  return all;
}

Result<std::vector<UnconfirmedBroker>> await_every_broker(
    Task& task, Runtime& runtime, const std::vector<RegisteredBroker>& brokers,
    const AwaitedChange& change, Instant deadline) {
  std::map<BrokerId, Result<bool>> answers;
  Scope asking;
  for (const RegisteredBroker& broker : brokers)
    runtime.spawn(asking, "admin/await broker", [&, each = &broker](Task& t) {
      const Result<bool> applied = await_broker(t, runtime, *each, change, deadline);
      answers[each->view.id] = applied;
    });
  asking.join(task);
  if (task.cancelled()) return fail(Errc::kCancelled);
  std::vector<UnconfirmedBroker> unconfirmed;
  for (const RegisteredBroker& broker : brokers) {
    const Result<bool>& applied = answers[broker.view.id];
    if (applied && *applied) continue;
    const std::string state =
        applied ? std::string(change.otherwise)
                : fmt::format(
                      "could not be asked ({}). A broker that is down gets the change "
                      "before it serves again",
                      applied.error().message);
    unconfirmed.push_back(
        {broker.view.id,
         fmt::format("broker {} at {} {}", broker.view.id.value, broker.view.at.text(), state),
         applied || !broker.fenced || change.restricts});
  }
  return unconfirmed;
}

}  // namespace taffrail::admin
