// Logins, refusals and administrative changes, as lines of the component "audit". Brokers and
// gateways each write the decisions that they make. Callers pass names as they came from clients,
// and never a secret. Nothing here waits.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "base/units.h"

namespace taffrail {
class Runtime;
class Task;
}  // namespace taffrail

namespace taffrail::security {

class AuditLog {
 public:
  /// The first login or refusal of its kind is written at once. Its repetitions are counted, and
  /// written as one line after this time.
  static constexpr Duration kInterval = 10_s;
  /// The lines of each kind for one principal in one interval. Failed logins count by address,
  /// since their names are only claimed.
  static constexpr size_t kLinesMax = 200;
  /// Beyond that, each kind of request still gets so many lines, so that a flood of one kind hides
  /// no other.
  static constexpr size_t kLinesOfRequest = 10;

  struct Client {
    std::string_view principal;  ///< For a failed login: the claimed name, which may be empty.
    std::string_view host;
  };
  struct Counts {
    uint64_t logins = 0;
    uint64_t failed_logins = 0;
    uint64_t refusals = 0;
    uint64_t warnings = 0;  ///< Refusals that `security.acls = "warn"` has only logged.
    uint64_t changes = 0;
    uint64_t lost_lines = 0;  ///< Events beyond the limits.
  };
  /// Starts a fiber, which ends before the log is destroyed.
  using Spawn = std::function<void(std::function<void(Task&)>)>;
  /// It gets each new warning, and one of them again at the end of the interval.
  using OnWarning = std::function<void(const std::string& line)>;

  AuditLog(Runtime& runtime, Spawn spawn, OnWarning on_warning = nullptr)
      : runtime_(runtime), spawn_(std::move(spawn)), on_warning_(std::move(on_warning)) {}

  /// `method`: as in Identity.
  void login(const Client& client, std::string_view listener, std::string_view method);
  /// `why` is for the operator only.
  void failed_login(const Client& client, std::string_view listener, std::string_view method,
                    std::string_view why);
  /// `request` is one of a fixed set of names. `right` and `reason` are escaped already.
  void refusal(const Client& client, std::string_view request, std::string_view right,
               std::string_view reason, bool enforced);
  /// Equal changes are not merged, because their order matters. `what` is a phrase whose names are
  /// escaped already, such as "set the SCRAM-SHA-256 password of billing".
  void change(const Client& client, std::string_view request, std::string_view what);

  const Counts& counts() const { return counts_; }

 private:
  enum class Kind : uint8_t { kLogin, kFailedLogin, kRefusal, kWarning, kChange };
  /// A principal or an address.
  struct Source {
    size_t lines = 0;
    std::map<std::string, size_t> lines_by_request;
    uint64_t lost = 0;
  };
  struct Recent {
    uint64_t lines = 0;
    std::map<std::string, uint64_t> repeats;  ///< By line.
    std::map<std::string, Source> sources;

    /// Counts a new line as written or as lost.
    bool admits(std::string_view source_name, std::string_view request);
  };
  /// Begins an interval if none is running.
  Recent& recent_of(Kind kind);
  void write_once(Kind kind, std::string_view source, std::string_view request, std::string line);
  void write(Kind kind, std::string_view line);
  void end_interval();

  Runtime& runtime_;
  const Spawn spawn_;
  const OnWarning on_warning_;
  Counts counts_;
  std::map<Kind, Recent> recent_;  ///< One kind cannot displace another.
};

}  // namespace taffrail::security
