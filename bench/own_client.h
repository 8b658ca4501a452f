// Taffrail's own client (src/client) as a load generator.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "client/metadata.h"
#include "machine.h"

namespace taffrail::bench {

template <class T>
T or_die(Result<T> result) {
  if (!result) die("the client failed: " + result.error().text());
  if constexpr (!std::is_void_v<T>) return *std::move(result);
}

/// Calls `use` in a fiber, with a client of the brokers at `ports`.
void with_cluster(const std::vector<uint16_t>& ports, client::ClusterOptions options,
                  const std::function<void(Task&, client::Cluster&)>& use);

/// Produces `values` as one batch again and again for `seconds`, and returns the number of batches.
using ProduceFor = std::function<double(double seconds)>;

/// Calls `use` with a producer of which each of `senders` has one batch in flight, with acks=all.
void with_own_client(uint16_t port, const std::string& topic, int32_t partitions, size_t senders,
                     const std::vector<std::string>& values,
                     const std::function<void(const ProduceFor&)>& use);

}  // namespace taffrail::bench
