#include "net/refusal_log.h"

#include <fmt/core.h>

namespace taffrail {

void RefusalLog::closed(const Endpoint& peer, const std::string& why) {
  constexpr Duration kPeriod = 10_s;
  constexpr size_t kReasonsMax = 5;
  if (runtime_.now() >= period_ends_) {
    period_ends_ = runtime_.now() + kPeriod;
    reasons_.clear();
  }
  if (reasons_.size() >= kReasonsMax || !reasons_.insert(why).second) {
    ++left_out_;
    return;
  }
  const uint64_t others = std::exchange(left_out_, 0);
  runtime_.log().warn(
      "net", "{}: closed the connection of {}: {}{}", listener_, peer.text(), why,
      others == 0 ? "" : fmt::format(" ({} earlier refusals were not logged)", others));
}

}  // namespace taffrail
