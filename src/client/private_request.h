// Taffrail's own requests travel in a tagged field of DescribeCluster, which Kafka ignores.
#pragma once

#include <optional>
#include <string>

#include "client/connection.h"

namespace taffrail::client {

/// Sends `data` under `tag`, and returns the data of the same tag in the response. Returns nothing
/// if the broker does not know the tag. Errors: as KafkaConnection::call(); as kafka_error() about
/// `subject`, if the broker refuses DescribeCluster itself.
Result<std::optional<std::string>> call_private(Task& task, KafkaConnection& connection,
                                                uint32_t tag, std::string data,
                                                std::string_view subject, Instant deadline);

}  // namespace taffrail::client
