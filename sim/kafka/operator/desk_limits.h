// The limits that the operator puts on its own topics, and a model of them that shares no code
// with the controller.
#pragma once

#include "sim/kafka/operator/order.h"

namespace taffrail::sim {

inline constexpr const char* kDeskLimitsConfig = "taffrail.topic.limits.desk";

/// A value for that config.
std::string draw_desk_limits(Stream& draws);
/// Whether the change from `before` to `after` breaks the limits that `before` holds.
bool breaks_desk_limits(const MetadataFacts& before, const MetadataFacts& after);

}  // namespace taffrail::sim
