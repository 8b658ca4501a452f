// The headers of records that queues obey or write.
#pragma once

#include <string_view>

namespace taffrail::queue {

/// Milliseconds since 1970, in decimal digits. A record is not delivered before that time.
inline constexpr std::string_view kDeliverAtHeader = "taffrail-deliver-at";
/// The id of the only share group that gets the record.
inline constexpr std::string_view kGroupHeader = "taffrail-group";
/// The producer id of the redrive that wrote the record, in decimal digits. In a batch of any other
/// producer, kGroupHeader was only passed on with the headers, and is not obeyed.
inline constexpr std::string_view kRedriveHeader = "taffrail-redrive";

/// Kafka's headers of a dead letter (KIP-1191). Numbers are in decimal digits.
inline constexpr std::string_view kDeadLetterPrefix = "__dlq.errors.";
inline constexpr std::string_view kDeadTopicHeader = "__dlq.errors.topic";
inline constexpr std::string_view kDeadPartitionHeader = "__dlq.errors.partition";
inline constexpr std::string_view kDeadOffsetHeader = "__dlq.errors.offset";
inline constexpr std::string_view kDeadGroupHeader = "__dlq.errors.group";
inline constexpr std::string_view kDeadDeliveriesHeader = "__dlq.errors.delivery.count";
inline constexpr std::string_view kDeadMessageHeader = "__dlq.errors.message";

/// A dead letter has this header if it should hold a copy of its record, and lacks some of it.
inline constexpr std::string_view kOmittedHeader = "taffrail-omitted";
inline constexpr std::string_view kOmittedDeleted = "record deleted";
inline constexpr std::string_view kOmittedUnreadable = "record unreadable";

}  // namespace taffrail::queue
