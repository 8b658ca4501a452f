#include "api/altered_configs.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "api/fixed_properties.h"
#include "api/quorum.h"
#include "api/routing/pace.h"
#include "controller/configs/config_layers.h"
#include "controller/configs/deletion_settings.h"
#include "protocol/messages/incremental_alter_configs.h"

namespace taffrail::handlers {
namespace {

constexpr std::string_view kBrokerPolicy = "log.cleanup.policy";

/// Whether a change appends to the cleanup policy of a topic or of brokers, or subtracts from it.
bool edits_policy(const AlterConfigsCommand::Change& change) {
  using Op = AlterConfigsCommand::Op;
  return (change.op == Op::kAppend || change.op == Op::kSubtract) && change.value &&
         (change.name == "cleanup.policy" || change.name == kBrokerPolicy);
}

/// The cleanup policy that the resource inherits from single brokers, if it does.
std::optional<std::string> inherited_policy(BrokerContext& broker,
                                            const AlterConfigsCommand::Resource& resource) {
  using Type = protocol::ConfigResourceType;
  const ClusterImage& image = broker.controller().image();
  const auto type = static_cast<Type>(resource.type);
  BrokerId of = broker.id();
  if (type == Type::kTopic) {
    const TopicRecord* topic = image.find_topic(std::string_view(resource.name));
    if (topic == nullptr || topic->configs.contains("cleanup.policy")) return std::nullopt;
  } else if (type != Type::kBroker) {
    return std::nullopt;
  } else if (resource.name.empty()) {
    if (image.cluster_configs().contains(kBrokerPolicy)) return std::nullopt;
  } else {
    of = BrokerId(static_cast<int32_t>(config_number(resource.name)));
    if (image.settings().configs_of(of).contains(kBrokerPolicy)) return std::nullopt;
  }
  const ConfigMap& statics = broker.config().static_configs;
  if (auto kept = kept_by_others(image, of, statics, kBrokerPolicy)) return kept;
  const std::vector<ConfigLayer> layers = config_layers(image, of, statics, kBrokerPolicy);
  if (layers.empty() || layers.front().source == ConfigLayer::kAllBrokers) return std::nullopt;
  return layers.front().value;
}

/// Submits `command`. The controller would edit the policy for all brokers or the default, which is
/// "delete". So an edit of another inherited policy is sent as the resulting list.
Result<ControllerReply> submit_changes(Task& task, BrokerContext& broker,
                                       AlterConfigsCommand command) {
  const Instant deadline = broker.runtime().now() + 30_s;
  // The image must show a policy that was set through another broker just before.
  if (std::ranges::any_of(command.resources, [](const auto& resource) {
        return std::ranges::any_of(resource.changes, edits_policy);
      }))
    TRY(await_current_image(task, broker, deadline));
  for (auto& resource : command.resources)
    for (auto& change : resource.changes) {
      const auto policy = edits_policy(change) ? inherited_policy(broker, resource) : std::nullopt;
      if (!policy) continue;
      std::vector<std::string_view> list = config_list(*policy);
      for (const std::string_view element : config_list(*change.value))
        if (change.op == AlterConfigsCommand::Op::kSubtract)
          std::erase(list, element);
        else if (std::ranges::count(list, element) == 0)
          list.push_back(element);
      change.value = fmt::format("{}", fmt::join(list, ","));
      change.op = AlterConfigsCommand::Op::kSet;
    }
  return broker.controller().submit(task, command, deadline);
}

}  // namespace

std::vector<ItemReply> alter_resources(Task& task, BrokerContext& broker,
                                       AlterConfigsCommand command) {
  std::map<size_t, std::string> refusals;
  std::optional<Result<>> renewal;
  Pace pace(task);
  const size_t count = command.resources.size();
  for (size_t i = 0; i < count; ++i) {
    AlterConfigsCommand::Resource& resource = command.resources[i];
    if (resource.type != std::to_underlying(protocol::ConfigResourceType::kBroker)) continue;
    pace.step(resource.changes.size());
    const Result<bool> renews = take_fixed_properties(broker, resource);
    if (renews && !*renews) continue;
    if (renews && !renewal) renewal = await_renewal(task, broker);
    if (renews && *renewal) continue;
    refusals[i] = (renews ? renewal->error() : renews.error()).message;
    // The resource stays in the command, so that the controller finds it if it is named twice.
    resource.changes.clear();
  }
  std::vector<ItemReply> items(count);
  if (refusals.size() < count)
    items = items_of(submit_changes(task, broker, std::move(command)), count);
  for (auto& [i, why] : refusals) {
    items[i].error = protocol::ErrorCode::kInvalidRequest;
    items[i].message = std::move(why);
  }
  return items;
}

}  // namespace taffrail::handlers
