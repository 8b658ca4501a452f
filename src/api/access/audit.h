// One shard's audit log: logins, refusals and administrative changes, as lines of the component
// "audit". Callers pass names as they came from clients, and never a secret. Nothing here waits.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/units.h"

namespace taffrail {

class BrokerContext;

class Audit {
 public:
  /// The first login or refusal of its kind is written at once. Its repetitions are counted, and
  /// written as one line after this time.
  static constexpr Duration kInterval = 10_s;
  /// The different logins, and the different refusals, that a shard writes in one interval.
  static constexpr size_t kLinesMax = 200;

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
    uint64_t lost_lines = 0;  ///< Events beyond kLinesMax.
  };
  /// The warnings of all shards of this broker since its start. The count may be kInterval old.
  struct Warnings {
    uint64_t count = 0;
    std::optional<WallTime> last = {};
    std::string example = {};  ///< A recent line of the log, escaped.
  };

  explicit Audit(BrokerContext& broker) : broker_(broker) {}

  /// `method`: as in security::Identity.
  void login(const Client& client, std::string_view listener, std::string_view method);
  /// `why` is for the operator only.
  void failed_login(const Client& client, std::string_view listener, std::string_view method,
                    std::string_view why);
  /// `right` and `reason` are escaped already. api/access/access.h calls it.
  void refusal(const Client& client, std::string_view request, std::string_view right,
               std::string_view reason, bool enforced);
  /// Each change has a line. `what` is a phrase whose names are escaped already, such as
  /// "set the SCRAM-SHA-256 password of billing".
  void change(const Client& client, std::string_view request, std::string_view what);

  const Counts& counts() const { return counts_; }
  const Warnings& warnings() const { return warnings_; }

 private:
  enum class Kind : uint8_t { kLogin, kFailedLogin, kRefusal, kWarning };
  void write_once(Kind kind, std::string line);
  void write(Kind kind, std::string_view line);
  void end_interval();
  void share_warnings(const std::string& example);

  BrokerContext& broker_;
  Counts counts_;
  Warnings warnings_;
  uint64_t warnings_shared_ = 0;
  /// The lines of this interval, with the number of their repetitions. One kind cannot displace
  /// another.
  std::map<Kind, std::map<std::string, uint64_t>> recent_;
  uint64_t lost_in_interval_ = 0;
};

}  // namespace taffrail
