// Durations as Kafka's configs and tools write them.
#pragma once

#include <optional>
#include <string_view>

#include "base/units.h"

namespace taffrail {

/// An ISO 8601 duration in days, hours, minutes and seconds, such as "P1DT2H30M5.5S", in whole
/// milliseconds. Nothing for another text, for a sign, and for more than a Duration holds.
std::optional<Duration> iso_duration(std::string_view text);

}  // namespace taffrail
