#include "api/access/connections.h"

#include <fmt/core.h>

#include <algorithm>

#include "api/access/quotas.h"
#include "api/access/strictness.h"
#include "api/context.h"
#include "base/printable.h"
#include "runtime/remote.h"
#include "security/identity.h"

namespace taffrail {
namespace {

constexpr ShardId kCountingShard(0);
constexpr const char* kLimitsNotice = "connection limits";

// Other loopback addresses do not count, because a service mesh forwards all clients from one.
bool comes_from_own_machine(const BrokerContext& broker, const ConnectionInfo& connection) {
  const std::optional<IpAddress> peer = parse_ip(connection.peer.host);
  const auto& listeners = broker.config().listeners;
  const auto listener = listeners.find(connection.listener);
  return peer && (peer == parse_ip("127.0.0.1") || peer == parse_ip("::1") ||
                  (listener != listeners.end() && peer == parse_ip(listener->second.bind.host)));
}

}  // namespace

void Connections::configure(const ConfigMap& configs) {
  const Result<ConnectionLimits> read = read_connection_limits(configs);
  limits_ = read.value_or(ConnectionLimits());
  broker_.notices().erase(kLimitsNotice);
  if (!read && broker_.runtime().shard() == kCountingShard)
    broker_.notices()[kLimitsNotice] = {
        printable(read.error().message) +
            ". No limit of connections applies until that is corrected",
        /*is_problem=*/false};
}

Duration Connections::admit(Task& task, ConnectionInfo& connection) {
  const std::string& host = connection.peer.host;
  // Other clients can use up the shared limits, and an operator must get in to raise them.
  const bool is_exempt = comes_from_own_machine(broker_, connection);
  const ConnectionLimit in_all = is_exempt ? ConnectionLimit{} : limits_.in_all;
  for (const auto& [count, limit] :
       {std::pair(kOfAddress, limits_.of_address(host)), std::pair(kOfBroker, in_all)}) {
    if (take(task, connection, count, limit)) continue;
    if (refuses(connection, limit)) return {};
    take(task, connection, count, {});
  }
  // An address that exceeds its own rate does not use up the broker's.
  if (const auto own = find_connection_quota(broker_.controller().image().settings(), host))
    if (const Duration wait = take_quota(task, broker_, *own, {1}).throttle; wait > Duration{})
      return wait;
  const ConnectionLimit rate = limits_.per_second;
  if (!rate.is_set() || is_exempt) return {};
  const QuotaLimit shared{QuotaKind::kConnection, "", int64_t{rate.most} * 1000};
  const Duration wait = take_quota(task, broker_, shared, {1}).throttle;
  return wait > Duration{} && refuses(connection, rate) ? wait : Duration{};
}

Result<> Connections::admit_user(Task& task, ConnectionInfo& connection) {
  const security::Identity& who = *connection.identity;
  // A re-authentication keeps its principal, and so its place.
  if (who.is_gateway() || (connection.counted_in & kOfUser) != 0 ||
      std::ranges::count(broker_.config().security.super_users, who.principal) > 0)
    return {};
  const ConnectionLimit limit = limits_.of_user(who.name());
  if (take(task, connection, kOfUser, limit)) return {};
  connection.exceeds_limit = true;
  connection.close_because = fmt::format("it would exceed {} ({}) for {}", limit.config, limit.most,
                                         printable(who.principal));
  return fail(Errc::kRefused, connection.close_because);
}

void Connections::release(const ConnectionInfo& connection) {
  std::vector<std::string> holders;
  for (const Count count : {kOfAddress, kOfBroker, kOfUser})
    if ((connection.counted_in & count) != 0) holders.push_back(holder_of(connection, count));
  auto give_back = [holders](BrokerContext& home) {
    for (const std::string& holder : holders) home.connections().add(holder, -1);
  };
  if (broker_.runtime().shard() == kCountingShard) return give_back(broker_);
  broker_.post(kCountingShard, std::move(give_back));
}

int64_t Connections::total() const { return counts_.contains("") ? counts_.at("") : 0; }

std::string Connections::holder_of(const ConnectionInfo& connection, Count count) {
  if (count == kOfBroker) return "";
  return count == kOfUser ? connection.identity->principal : "Host:" + connection.peer.host;
}

// Counts the connection, unless that would exceed the limit.
bool Connections::take(Task& task, ConnectionInfo& connection, Count count, ConnectionLimit limit) {
  const std::string holder = holder_of(connection, count);
  if (broker_.runtime().shard() == kCountingShard) {
    if (!add(holder, 1, limit.most)) return false;
  } else if (!limit.is_set()) {
    broker_.post(kCountingShard,
                 [holder](BrokerContext& home) { home.connections().add(holder, 1); });
  } else {
    Question<bool> question(broker_.runtime());
    broker_.post(kCountingShard, [holder, limit, answer = question.answer()](BrokerContext& home) {
      answer.give(home.runtime(), home.connections().add(holder, 1, limit.most));
    });
    // Only the broker's stop cancels the wait, and that ends the connection too.
    if (!question.wait(task).value_or(true)) return false;
  }
  connection.counted_in |= count;
  return true;
}

// Releases before 0.5 accepted Kafka's limits and ignored them.
bool Connections::refuses(ConnectionInfo& connection, const ConnectionLimit& limit) {
  const std::string named = fmt::format("{} ({})", limit.config, limit.most);
  if (!refuses_if_strict(broker_, {security::kAnonymous, connection.peer.host}, "Connect",
                         "a higher " + named))
    return false;
  connection.exceeds_limit = true;
  connection.close_because = "it would exceed " + named;
  return true;
}

bool Connections::add(const std::string& holder, int64_t amount, int64_t most) {
  const auto count = counts_.try_emplace(holder, 0).first;
  const bool fits = count->second + amount <= most;
  if (fits) count->second += amount;
  if (count->second == 0) counts_.erase(count);
  return fits;
}

}  // namespace taffrail
