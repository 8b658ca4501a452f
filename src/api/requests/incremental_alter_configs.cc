#include "protocol/messages/incremental_alter_configs.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "api/altered_configs.h"
#include "api/quorum.h"
#include "controller/configs/config_layers.h"
#include "controller/configs/deletion_settings.h"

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

Outcome<protocol::IncrementalAlterConfigsResponse> incremental_alter_configs(
    const Request& request, protocol::IncrementalAlterConfigsRequest message) {
  AlterConfigsCommand command;
  command.validate_only = message.validate_only;
  // A number that is no operation cannot be told to another broker; its resource is refused here.
  std::vector<bool> sent;
  for (const auto& resource : message.resources) {
    using Op = protocol::AlterConfigOp;
    const bool known =
        std::all_of(resource.configs.begin(), resource.configs.end(), [](const auto& config) {
          return config.config_operation >= Op::kSet && config.config_operation <= Op::kSubtract;
        });
    sent.push_back(known);
    if (!known) continue;
    auto& out = command.resources.emplace_back();
    out.type = static_cast<int8_t>(resource.resource_type);
    out.name = resource.resource_name;
    for (const auto& config : resource.configs)
      out.changes.push_back({config.name,
                             static_cast<AlterConfigsCommand::Op>(config.config_operation),
                             config.value});
  }
  return Outcome<protocol::IncrementalAlterConfigsResponse>::later(
      [&broker = request.broker, command = std::move(command), message = std::move(message),
       sent = std::move(sent)](Task& task) {
        protocol::IncrementalAlterConfigsResponse response;
        std::vector<ItemReply> items;
        if (!command.resources.empty())
          items = items_of(submit_changes(task, broker, command), command.resources.size());
        const ItemReply unknown{.error = protocol::ErrorCode::kInvalidRequest,
                                .message = "Unknown operation type.",
                                .name = {},
                                .topic = {}};
        size_t next = 0;
        for (size_t i = 0; i < message.resources.size(); ++i)
          report_altered(message.resources[i], sent[i] ? items[next++] : unknown, response);
        return response;
      });
}

}  // namespace taffrail::handlers
