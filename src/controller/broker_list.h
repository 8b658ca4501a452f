// How messages list brokers.
#pragma once

#include <string>
#include <vector>

#include "base/ids.h"
#include "base/text/strings.h"

namespace taffrail {

/// "1, 3", or "none".
inline std::string list_of(const std::vector<BrokerId>& brokers) {
  const std::string out = joined(brokers, ", ", &BrokerId::value);
  return out.empty() ? "none" : out;
}

}  // namespace taffrail
