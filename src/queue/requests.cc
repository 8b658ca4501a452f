#include "queue/requests.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <algorithm>

namespace taffrail::queue {

// 0 stands for no member. A collision gives a client nothing, because it may name any member's id.
Member member_of(std::string_view id) {
  return Member(std::max<uint64_t>(XXH3_64bits(id.data(), id.size()), 1));
}

std::string_view stall_name(Stall stall) {
  constexpr std::array<std::string_view, 15> kNames{
      "none",        "locks",        "waiting",    "memory",    "transaction",
      "unknown_key", "filter",       "unreadable", "disk_full", "dead_letters",
      "configs",     "last_attempt", "parked",     "hand_over", "lost"};
  static_assert(kNames.size() == static_cast<size_t>(Stall::kLost) + 1);
  return kNames[static_cast<size_t>(stall)];
}

}  // namespace taffrail::queue
