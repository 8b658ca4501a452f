// How kafka-console-consumer prints a record: Kafka's formatters and deserializers. Pure.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "cli/kafka/arguments.h"
#include "client/record.h"

namespace taffrail::cli {

/// The text for one record of a partition. Errors: kInvalid or kCorrupt if it cannot be decoded.
using MessageFormatter =
    std::function<Result<std::string>(int32_t partition, const client::ConsumedRecord& record)>;

/// The formatter of that Java class, which takes its properties from `properties`. Errors:
/// kUnsupported for a formatter or a deserializer that is not served.
Result<MessageFormatter> message_formatter(std::string_view name, PropertyReader& properties);

}  // namespace taffrail::cli
