// The tagged field that tiered storage adds to Kafka's messages.
#pragma once

#include <cstdint>

namespace taffrail::protocol {

/// In a partition of a Fetch response from v12 on, without data, if the request's min_bytes is 0:
/// the partition has records, which the broker is still loading from the bucket.
inline constexpr uint32_t kLoadingTag = 10'041;

}  // namespace taffrail::protocol
