// The security of a scenario: what it states, and how a seed draws it. The draws come from streams
// of their own and follow all others, so a scenario without security is not affected by them.
#pragma once

#include <cstdint>
#include <string>

#include "sim/kafka/scenario.h"

namespace taffrail::sim {

/// How the ordinary clients of a run log in: the setting `security.login`.
enum class ClientLogin : uint8_t { kNone, kPlain, kScram256, kScram512, kOauth, kCertificate };
/// The setting `security.tls`.
enum class TlsVersion : uint8_t { kOff, k13, k12 };

struct SecurityOptions {
  bool tls = false;  ///< On the listeners.
  bool only_tls_1_2 = false;
  bool secret = false;  ///< On the links between brokers.
  ClientLogin login = ClientLogin::kNone;
  Duration session_max = {};  ///< Zero: no limit.
  bool allow_without_rules = false;

  bool has_logins() const { return login != ClientLogin::kNone; }
};

/// Security makes a run more expensive (docs/operate/performance.md), so only one small scenario in
/// so many has logins and rules, and fewer also have TLS and a secret.
inline constexpr uint32_t kSeedsPerLogins = 20;
inline constexpr uint32_t kSeedsPerTls = 100;
/// The greatest `amount` of the fault `stall_logins`.
inline constexpr int64_t kStalledMax = 1'000;

bool has_tls(const Scenario& scenario);
bool has_secret(const Scenario& scenario);
bool has_logins(const Scenario& scenario);
/// Whether the setting `clients.access` has an effect.
bool may_have_access_clients(const Scenario& scenario);
bool has_access_clients(const Scenario& scenario);
/// The setting that a fault needs and the scenario lacks, as a sentence; empty if there is none.
std::string why_no_effect(FaultKind kind, const Scenario& scenario);

/// Gives security to the shares of seeds above.
void add_security_to_some(Scenario& scenario);
/// Adds whatever the scenario lacks of TLS, a secret, logins and rules.
void add_all_security(Scenario& scenario);

}  // namespace taffrail::sim
