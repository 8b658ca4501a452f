// The topics that brokers keep for themselves.
#pragma once

#include <string_view>

namespace taffrail {

/// Groups, their members and their offsets.
inline constexpr std::string_view kOffsetsTopic = "__consumer_offsets";
/// Transactional ids and their transactions.
inline constexpr std::string_view kTransactionsTopic = "__transaction_state";

/// Clients may read it, and not write into it.
constexpr bool is_internal_topic(std::string_view name) {
  return name == kOffsetsTopic || name == kTransactionsTopic;
}

}  // namespace taffrail
