#include "node/shard/image_topics.h"

#include "controller/configs/config_layers.h"
#include "controller/configs/deletion_settings.h"
#include "controller/configs/features.h"

namespace taffrail {
namespace {

/// Overrides the times in `options` by the group's own, and by the broker config `interval_config`.
void override_group_times(const ClusterImage& image, const NodeConfig& node,
                          std::string_view interval_config, const GroupSettings& own,
                          auto& options) {
  const auto layers = config_layers(image, node.id, node.static_configs, interval_config);
  if (!layers.empty())
    options.assignment_interval = Duration::from_ms(config_number(layers.front().value));
  options.assignment_interval = own.assignment_interval.value_or(options.assignment_interval);
  options.session_timeout = own.session_timeout.value_or(options.session_timeout);
  options.heartbeat_interval = own.heartbeat_interval.value_or(options.heartbeat_interval);
}

}  // namespace

Duration ImageTopics::longest_offsets_retention() const {
  return cluster_ == nullptr ? Duration{} : longest_expiries(cluster_->image()).offsets;
}

bool ImageTopics::has_operations_format() const {
  return cluster_ != nullptr &&
         feature_level(cluster_->image(), kFormatVersion) >= kOperationsFormatLevel;
}

group::ShareOptions ImageTopics::share_options(std::string_view group,
                                               const group::ShareOptions& options) const {
  group::ShareOptions out = options;
  if (cluster_ == nullptr) return out;
  const ClusterImage& image = cluster_->image();
  override_group_times(image, *node_, "group.share.assignment.interval.ms",
                       group_settings(image, group, "share"), out);
  out.queue = queue_config(image, group, options.queue);
  return out;
}

group::StreamsOptions ImageTopics::streams_options(std::string_view group,
                                                   const group::StreamsOptions& options) const {
  group::StreamsOptions out = options;
  if (cluster_ == nullptr) return out;
  const ClusterImage& image = cluster_->image();
  const GroupSettings own = group_settings(image, group, "streams");
  override_group_times(image, *node_, "group.streams.assignment.interval.ms", own, out);
  out.initial_rebalance_delay = own.initial_rebalance_delay.value_or(out.initial_rebalance_delay);
  out.standby_replicas = own.standby_replicas.value_or(out.standby_replicas);
  return out;
}

}  // namespace taffrail
