#include "protocol/incremental_alter_configs.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "api/altered_configs.h"
#include "controller/config_layers.h"

namespace taffrail::handlers {
namespace {

constexpr std::string_view kBrokerPolicy = "log.cleanup.policy";

/// Whether a change appends to the cleanup policy of a topic or of brokers, or subtracts from it.
bool edits_policy(const AlterConfigsCommand::Change& change) {
  using Op = AlterConfigsCommand::Op;
  return (change.op == Op::kAppend || change.op == Op::kSubtract) && change.value &&
         (change.name == "cleanup.policy" || change.name == kBrokerPolicy);
}

/// Whether the resource has no cleanup policy of its own and inherits this broker's static one.
bool inherits_static_policy(BrokerContext& broker, const AlterConfigsCommand::Resource& resource) {
  using Type = protocol::ConfigResourceType;
  const ClusterImage& image = broker.controller().image();
  const auto type = static_cast<Type>(resource.type);
  BrokerId of = broker.id();
  if (type == Type::kTopic) {
    const TopicRecord* topic = image.find_topic(std::string_view(resource.name));
    if (topic == nullptr || topic->configs.contains("cleanup.policy")) return false;
  } else if (type != Type::kBroker) {
    return false;
  } else if (resource.name.empty()) {
    return !image.cluster_configs().contains(kBrokerPolicy);
  } else {
    of = BrokerId(static_cast<int32_t>(config_number(resource.name)));
  }
  return config_layers(image, of, broker.config().static_configs, kBrokerPolicy).front().source ==
         ConfigLayer::kStatic;
}

/// Submits `command`. The controller does not know static configs and would edit the default
/// policy, which is "delete". So an edit of an inherited static policy is sent as the resulting
/// list.
Result<ControllerReply> submit_changes(Task& task, BrokerContext& broker,
                                       AlterConfigsCommand command) {
  const Instant deadline = broker.runtime().now() + 30_s;
  const auto policy = broker.config().static_configs.find(kBrokerPolicy);
  if (policy == broker.config().static_configs.end())
    return broker.controller().submit(task, command, deadline);
  // The image must show a policy that was set through another broker just before.
  TRY(broker.controller().submit(task, DescribeQuorumCommand{}, deadline));
  for (auto& resource : command.resources)
    for (auto& change : resource.changes) {
      if (!edits_policy(change) || !inherits_static_policy(broker, resource)) continue;
      std::vector<std::string_view> list = config_list(policy->second);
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
