// Limits the log lines about peers that anybody can make a listener write.
#pragma once

#include <cstdint>
#include <set>
#include <string>

#include "runtime/runtime.h"

namespace taffrail {

/// Within ten seconds it logs each reason once, and at most five reasons. The next line states how
/// many were left out.
class RefusalLog {
 public:
  /// `listener` begins each line.
  RefusalLog(Runtime& runtime, std::string listener)
      : runtime_(runtime), listener_(std::move(listener)) {}

  void closed(const Endpoint& peer, const std::string& why);

 private:
  Runtime& runtime_;
  std::string listener_;
  Instant period_ends_{};
  std::set<std::string> reasons_;  ///< Logged in this period.
  uint64_t left_out_ = 0;
};

}  // namespace taffrail
