#include "sim/kafka/access/prober.h"

#include <fmt/core.h>

#include <algorithm>

namespace taffrail::sim {

Prober::Prober(Zone& shared, Task& task, Runtime& runtime, Stream& stream, Proof proof)
    : zone(shared), draws(stream), task_(task), runtime_(runtime), proof_(std::move(proof)) {}

void Prober::close() {
  for (auto& [number, session] : sessions_)
    if (session.connection) session.connection->close(task_);
  sessions_.clear();
}

void Prober::aim_at(std::string_view topic) {
  if (one_in(4)) return;
  broker = zone.cluster.leader_of({zone.log.topic_id(std::string(topic)), 0}).value_or(broker);
}

AccessCall Prober::new_call(std::string request) const {
  return {
      {principal(), host(), proof_.user == kRootUser, zone.keyring.options().allow_without_rules},
      std::move(request),
      zone.log.open(broker)};
}

client::KafkaConnection* Prober::begin(protocol::ApiKey key, int16_t version,
                                       const std::vector<AccessItem>& items) {
  Session* open = session();
  if (open == nullptr) return nullptr;
  call = new_call(fmt::format("{} v{}", protocol::api_of(key).name, version));
  call.asker.groups = open->teams;
  call.asker.is_delegated = proof_.kind == Proof::Kind::kToken;
  zone.judge.sent(call, items);
  return open->connection.get();
}

void Prober::end(std::optional<Errc> failure) {
  zone.log.close(call.window);
  const std::string ended = why_ended(sessions_.at(broker));
  if (ended.empty()) return;
  if (!failure) zone.judge.wrongly_served(call, "gets a response", ended);
  if (failure == Errc::kClosed) ++zone.reached["sessions ended"];
}

bool Prober::is_revoked_by(LogIndex last) const {
  return is_revoked_between(sessions_.at(broker).since_entry, last);
}

bool Prober::may_be_revoked() const {
  return is_revoked_between(sessions_.at(broker).from_entry, zone.log.newest_index());
}

bool Prober::is_revoked_between(LogIndex first, LogIndex last) const {
  const auto states = zone.log.states(first, last);
  return std::ranges::any_of(states.subspan(1), [&](const AccessState& state) {
    return state.logout_of(principal()) != states.front().logout_of(principal()) ||
           (proof_.kind == Proof::Kind::kStored && !state.users.contains(proof_.user));
  });
}

// Empty unless the session was certainly over when the last request was sent.
std::string Prober::why_ended(const Session& session) const {
  const Duration limit = zone.keyring.options().session_max;
  // Clocks drift by up to 5 %.
  if (limit > Duration{} && proof_.kind != Proof::Kind::kCertificate &&
      call.window.sent - session.since > limit * 11 / 10)
    return "its session is older than the listener's limit";
  if (is_revoked_by(call.window.first)) return "its user was deleted or logged out";
  if (proof_.kind == Proof::Kind::kStored) return {};
  const auto holds = [&](const AccessState& state) {
    return is_valid(proof_, state, call.window.earliest);
  };
  if (std::ranges::any_of(zone.log.states(call.window), holds)) return {};
  return "its token or certificate has expired";
}

}  // namespace taffrail::sim
