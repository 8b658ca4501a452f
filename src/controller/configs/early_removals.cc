#include "controller/configs/early_removals.h"

#include <fmt/core.h>

#include "controller/configs/config_layers.h"
#include "controller/configs/features.h"
#include "protocol/enums.h"

namespace taffrail {
namespace {

bool removes_config(const AlterConfigsCommand::Resource& resource, std::string_view name) {
  bool removed = false;
  for (const AlterConfigsCommand::Change& change : resource.changes)
    if (change.op == AlterConfigsCommand::Op::kDeleteAll || change.name == name)
      removed = change.op == AlterConfigsCommand::Op::kDeleteAll ||
                change.op == AlterConfigsCommand::Op::kDelete;
  return removed;
}

std::optional<std::string> why_removal_waits(const ClusterImage& image, const ConfigMap& statics,
                                             const AlterConfigsCommand::Resource& resource) {
  if (resource.type != static_cast<int8_t>(protocol::ConfigResourceType::kBroker) ||
      !resource.name.empty())
    return std::nullopt;
  for (const auto& [name, value] : statics) {
    if (!decides_deletion(name) || !image.cluster_configs().contains(name) ||
        !removes_config(resource, name))
      continue;
    const std::string_view fallback = find_topic_config_by_synonym(name)->default_value;
    if (value != fallback)
      return fmt::format(
          "{0} can be removed once all brokers are upgraded. A broker of an earlier version would "
          "then delete records by the default value {1}, not by the value {2} from the Kafka "
          "properties file. Until then, "
          "set {0} to the value that you want.",
          name, fallback, value);
  }
  return std::nullopt;
}

}  // namespace

EarlyRemovals::EarlyRemovals(const ClusterImage& image, const ConfigMap& statics,
                             const ControllerCommand& command)
    : command_(command) {
  const auto* alter = std::get_if<AlterConfigsCommand>(&command);
  if (alter == nullptr || feature_level(image, kFormatVersion) >= 3) return;
  for (size_t i = 0; i < alter->resources.size(); ++i) {
    std::optional<std::string> why = why_removal_waits(image, statics, alter->resources[i]);
    if (!why) continue;
    refusals_[i] = *std::move(why);
    if (!rest_) rest_ = command;
    std::get<AlterConfigsCommand>(*rest_).resources[i].changes.clear();
  }
}

void EarlyRemovals::refuse_in(ControllerReply& reply) const {
  for (const auto& [i, why] : refusals_) {
    if (i >= reply.items.size() || reply.items[i].error != protocol::ErrorCode::kNone) continue;
    reply.items[i].error = protocol::ErrorCode::kInvalidRequest;
    reply.items[i].message = why;
  }
}

}  // namespace taffrail
