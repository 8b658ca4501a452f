// How messages list brokers.
#pragma once

#include <string>
#include <vector>

#include "base/ids.h"

namespace taffrail {

/// "1, 3", or "none".
inline std::string list_of(const std::vector<BrokerId>& brokers) {
  std::string out;
  for (const BrokerId id : brokers) out += (out.empty() ? "" : ", ") + std::to_string(id.value);
  return out.empty() ? "none" : out;
}

}  // namespace taffrail
