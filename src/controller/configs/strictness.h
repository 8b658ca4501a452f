// Whether the cluster applies the restrictions that releases before 0.5 did not have.
//
// A new cluster does. In an upgraded cluster they could lock out clients that work, so its brokers
// only warn. The record that ends the upgrade sets kStrictConfig to false, and the operator opts in
// by removing that value.
#pragma once

#include <string_view>

#include "controller/newcomers.h"

namespace taffrail {

inline constexpr std::string_view kStrictConfig = "taffrail.strict";

inline bool is_strict(const ClusterImage& image) {
  const ConfigMap& configs = image.cluster_configs();
  return configs.contains(kStrictConfig) ? is_config_true(configs, kStrictConfig)
                                         : !is_upgrading(image);
}

}  // namespace taffrail
