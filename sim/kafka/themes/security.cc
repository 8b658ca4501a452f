#include "sim/kafka/themes/security.h"

#include <algorithm>
#include <utility>

#include "sim/kafka/themes/steps.h"

namespace taffrail::sim {
namespace {

constexpr uint32_t kFirstLoginFault = 7000;  // Above the ids of add_upgrades().
constexpr uint32_t kFirstTlsFault = 7100;

int64_t stated_value(const Scenario& s, std::string_view name) {
  const auto stated = s.stated.find(name);
  return stated == s.stated.end() ? 0 : stated->second;
}

// A theme fixes the order of its faults, and gets no others.
void add_security_fault(Scenario& s, Stream& draws, uint32_t id, FaultKind kind, uint64_t one_in,
                        int64_t amount = 0) {
  if (!draws.hits(1, one_in, "is this kind in the run") || s.within_promise) return;
  Fault fault{.id = id, .kind = kind, .amount = amount};
  fault.duration = Duration::from_ms(draws.draw_between(200, 1'500, "how long"));
  const int64_t latest = (s.length - fault.duration).ms() - 100;
  fault.at = Instant{} + Duration::from_ms(draws.draw_between(1'700, latest, "when"));
  if (nodes_needed(kind) > 0)
    fault.nodes = {static_cast<uint32_t>(draws.draw(s.brokers, "which broker"))};
  s.faults.push_back(std::move(fault));
  std::ranges::stable_sort(s.faults, {}, &Fault::at);
}

// The access clients take the place of the audited ones.
void add_access_clients(Scenario& s) {
  Scenario changed = s;
  std::erase_if(changed.stated, [](const auto& setting) {
    return setting.first == "audit" || setting.first.starts_with("clients.");
  });
  if (s.within_promise || s.run == RunKind::kAny || !may_have_access_clients(changed)) return;
  s = std::move(changed);
  s.stated["clients.access"] = 1;
  s.stated["txn.partitions"] = 1;
  if (s.members == 0) s.stated["group.offsets_partitions"] = 1;
}

void add_logins(Scenario& s, Tape& tape) {
  Stream& draws = tape.stream({.kind = StreamKind::kKnobs, .name = "logins"});
  s.stated["security.login"] = draws.draw_between(std::to_underlying(ClientLogin::kPlain),
                                                  std::to_underlying(ClientLogin::kOauth), "login");
  if (draws.hits(1, 3, "sessions have a limit"))
    s.stated["security.session_max"] = (1_ms * draws.draw_between(1'000, 4'000, "limit")).ns;
  if (draws.hits(1, 8, "resources without rules are open"))
    s.stated["security.allow_without_rules"] = 1;
  if (draws.hits(3, 4, "access clients")) add_access_clients(s);
  // A shard has 256 places for such connections.
  const int64_t stalled = draws.hits(1, 2, "more than fit") ? 300 : 20;
  add_security_fault(s, draws, kFirstLoginFault, KafkaFault::kStallLogins, 6, stalled);
  if (!s.within_promise) add_step_faults(s, StepsOf::kSecurity);
}

void add_tls(Scenario& s, Tape& tape) {
  Stream& draws = tape.stream({.kind = StreamKind::kKnobs, .name = "tls"});
  s.stated["security.tls"] =
      std::to_underlying(draws.hits(1, 4, "the older TLS") ? TlsVersion::k12 : TlsVersion::k13);
  s.stated["security.secret"] = 1;
  if (draws.hits(1, 5, "clients have certificates"))
    s.stated["security.login"] = std::to_underlying(ClientLogin::kCertificate);
  add_security_fault(s, draws, kFirstTlsFault, KafkaFault::kExpireCertificate, 3);
  add_security_fault(s, draws, kFirstTlsFault + 1, KafkaFault::kRotateSecret, 2);
  add_security_fault(s, draws, kFirstTlsFault + 2, KafkaFault::kIntrude, 2);
  add_security_fault(s, draws, kFirstTlsFault + 3, KafkaFault::kImpostor, 3);
}

}  // namespace

bool has_tls(const Scenario& s) {
  return stated_value(s, "security.tls") != 0 ||
         stated_value(s, "security.login") == std::to_underlying(ClientLogin::kCertificate);
}
bool has_secret(const Scenario& s) { return stated_value(s, "security.secret") != 0; }
bool has_logins(const Scenario& s) { return stated_value(s, "security.login") != 0; }

// These oracles take every group or transactional id of the cluster for one that they know.
bool may_have_access_clients(const Scenario& s) {
  return has_logins(s) && stated_value(s, "audit") == 0 && s.retention == Duration{} &&
         s.transactions == 0 && !s.idle_ids && !s.has(KafkaFault::kOrphan);
}

bool has_access_clients(const Scenario& s) {
  return stated_value(s, "clients.access") != 0 && may_have_access_clients(s);
}

std::string why_no_effect(FaultKind kind, const Scenario& s) {
  if (kind == KafkaFault::kExpireCertificate && !has_tls(s))
    return "brokers have no certificate without the setting security.tls";
  if (kind == KafkaFault::kStallLogins && !has_tls(s) && !has_logins(s))
    return "there is no login without the setting security.login or security.tls";
  const bool needs_secret = kind == KafkaFault::kRotateSecret || kind == KafkaFault::kIntrude ||
                            kind == KafkaFault::kImpostor;
  if (needs_secret && !has_secret(s))
    return "brokers have no secret without the setting security.secret";
  return {};
}

void add_security_to_some(Scenario& s) {
  Trace unused;
  Tape tape(s.seed, unused);
  const uint64_t lot =
      tape.stream({.kind = StreamKind::kKnobs, .name = "security"}).draw(kSeedsPerTls, "lot");
  if (lot < kSeedsPerTls / kSeedsPerLogins) add_logins(s, tape);
  if (lot == 0) add_tls(s, tape);
}

void add_all_security(Scenario& s) {
  Trace unused;
  Tape tape(s.seed, unused);
  if (!has_logins(s)) add_logins(s, tape);
  if (!has_secret(s)) add_tls(s, tape);
}

}  // namespace taffrail::sim
