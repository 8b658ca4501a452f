// Whether a broker can be decommissioned. Pure.
#pragma once

#include <optional>
#include <string>

#include "controller/image/cluster_image.h"

namespace taffrail {

/// Explains, with advice, why `broker` cannot be drained as its new `configs` ask: its replicas, or
/// another leaving broker's, would have nowhere to go even with all brokers up. Nothing if it can
/// be drained or is not asked to.
std::optional<std::string> why_it_cannot_retire(const ClusterImage& image, BrokerId broker,
                                                const ConfigMap& configs);

}  // namespace taffrail
