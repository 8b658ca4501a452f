#include "controller/configs/features.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

namespace taffrail {
namespace {

// Tools read Kafka's release from its metadata.version, and what they may ask for with it. Here the
// level says which release is followed, in Kafka's numbers (25 is 4.0-IV3), and does nothing else:
// it cannot be changed, and is never in the log. Level 1 of kraft.version says that voters can be
// added and removed, which always holds here.
constexpr std::array<Feature, 7> kFeatures = {{
    {kGroupVersion, 0, 1, 1},
    {"kraft.version", 1, 1, 1},
    {"metadata.version", 25, 25, 25},
    {kShareVersion, 0, 1, 1},
    {kStreamsVersion, 0, 1, 1},
    {kFormatVersion, 0, kFormatLevelMax, 0},
    {kTransactionVersion, 0, 2, 2},
}};

}  // namespace

std::span<const Feature> known_features() { return kFeatures; }

const Feature* find_feature(std::string_view name) {
  const auto it = std::ranges::find(kFeatures, name, &Feature::name);
  return it == kFeatures.end() ? nullptr : &*it;
}

int16_t feature_level(const ClusterImage& image, std::string_view name) {
  if (name == kTransactionVersion && feature_level(image, kFormatVersion) < 1) return 0;
  if ((name == kShareVersion || name == kStreamsVersion) &&
      feature_level(image, kFormatVersion) < kQueueFormatLevel)
    return 0;
  const auto& set = image.settings().features;
  if (const auto it = set.find(name); it != set.end()) return it->second;
  const Feature* feature = find_feature(name);
  return feature == nullptr ? int16_t{0} : feature->at_first;
}

std::optional<std::string> why_queue_level_is_missing(const ClusterImage& image,
                                                      std::string_view name) {
  const int16_t level = feature_level(image, kFormatVersion);
  if (level >= kQueueFormatLevel) return std::nullopt;
  return fmt::format(
      "{} needs {} {}, and the cluster is at {}. The level rises by itself once every broker runs "
      "a version that has share groups.",
      name, kFormatVersion, kQueueFormatLevel, level);
}

std::optional<std::string> why_delivery_level_is_missing(const ClusterImage& image,
                                                         std::string_view name) {
  const int16_t level = feature_level(image, kFormatVersion);
  if (level >= kDeliveryFormatLevel) return std::nullopt;
  return fmt::format(
      "{} needs {} {}, and the cluster is at {}. The level rises by itself once every broker runs "
      "version 0.6 or later.",
      name, kFormatVersion, kDeliveryFormatLevel, level);
}

}  // namespace taffrail
