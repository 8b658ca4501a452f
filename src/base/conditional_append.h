// The names that brokers and clients share for conditional appends. On a topic with this config, a
// batch is appended only if its base offset is the offset at which the log ends.
#pragma once

#include <string_view>

namespace taffrail {

inline constexpr std::string_view kCheckOffsetsConfig = "taffrail.check.offsets";
/// The beginning of the message that comes with INVALID_RECORD if the log ends elsewhere.
inline constexpr std::string_view kExpectedOffsetPrefix = "expected offset";

}  // namespace taffrail
