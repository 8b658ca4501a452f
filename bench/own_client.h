// Taffrail's own producer (src/client) as a load generator.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

namespace taffrail::bench {

/// Produces `values` as one batch again and again for `seconds`, and returns the number of batches.
using ProduceFor = std::function<double(double seconds)>;

/// Calls `use` with a producer of which each of `senders` has one batch in flight, with acks=all.
void with_own_client(uint16_t port, const std::string& topic, int32_t partitions, size_t senders,
                     const std::vector<std::string>& values,
                     const std::function<void(const ProduceFor&)>& use);

}  // namespace taffrail::bench
