// One shard's audit log, and the warnings of all shards.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "security/audit_log.h"

namespace taffrail {

class BrokerContext;

class Audit : public security::AuditLog {
 public:
  /// The warnings of all shards of this broker since its start. The count may be kInterval old.
  struct Warnings {
    uint64_t count = 0;
    std::optional<WallTime> last = {};
    std::string example = {};  ///< A recent line of the log, escaped.
  };

  explicit Audit(BrokerContext& broker);

  const Warnings& warnings() const { return warnings_; }

 private:
  void share_warnings(const std::string& example);

  BrokerContext& broker_;
  Warnings warnings_;
  uint64_t warnings_shared_ = 0;
};

}  // namespace taffrail
