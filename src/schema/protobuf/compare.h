// Compatibility of Protobuf schemas, with the rules and rule names of Confluent's registry.
#pragma once

#include <vector>

#include "schema/protobuf/types.h"
#include "schema/schema.h"

namespace taffrail::schema::protobuf {

/// A step is a pair of messages, or one of their fields or nested messages.
inline constexpr size_t kComparisonStepsMax = 1'000'000;

/// See Schema::can_read().
Result<std::vector<Incompatibility>> compare(const Types& reader, const Types& writer, Newer newer);

}  // namespace taffrail::schema::protobuf
