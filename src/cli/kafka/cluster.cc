// kafka-cluster and kafka-broker-api-versions: org.apache.kafka.tools.ClusterTool and
// BrokerApiVersionsCommand of Kafka 4.4. Health checks of containers call both.
#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "base/text/strings.h"
#include "cli/kafka/text.h"
#include "cli/kafka/tool.h"
#include "client/admin/cluster_admin.h"
#include "protocol/messages/api_versions.h"
#include "protocol/messages/describe_cluster.h"
#include "protocol/messages/unregister_controller.h"

namespace taffrail::cli {
namespace {

constexpr KafkaOption with_letter(KafkaOption option, char letter) {
  option.letter = letter;
  return option;
}

constexpr auto kClusterOptions = std::to_array<KafkaOption>({
    with_letter(kControllerOption, 'C'),
    with_letter(kBootstrapOption, 'b'),
    with_letter(kCommandConfigOption, 'c'),
    {"config", KafkaOption::kValue, "Deprecated: use --command-config."},
    with_letter(kHelpOption, 'h'),
    with_letter(
        {"id", KafkaOption::kInt, "With unregister or unregister-controller: the id of the node."},
        'i'),
    {"include-fenced-brokers", KafkaOption::kNothing,
     "With list-endpoints: also list the brokers that are down."},
});

Result<bool> check_cluster_tool(KafkaArguments& given) {
  const std::vector<std::string>& words = given.other_words();
  constexpr std::array<std::string_view, 5> kActions{"api-versions", "cluster-id", "list-endpoints",
                                                     "unregister", "unregister-controller"};
  if (words.size() != 1 || std::ranges::count(kActions, words[0]) == 0)
    return fail(Errc::kInvalid,
                "Command must include exactly one action: cluster-id, unregister, "
                "unregister-controller, list-endpoints, api-versions");
  const bool unregisters = words[0].starts_with("unregister");
  if (given.has("config") && given.has("command-config"))
    return fail(Errc::kInvalid, "--config and --command-config cannot be specified together.");
  if (unregisters) TRY(given.require("id"));
  if (!unregisters && given.has("id"))
    return fail(Errc::kInvalid, "--id can only be used with unregister or unregister-controller");
  if (words[0] != "list-endpoints" && given.has("include-fenced-brokers"))
    return fail(Errc::kInvalid, "--include-fenced-brokers can only be used with list-endpoints");
  return unregisters;
}

Result<> list_endpoints(Task& task, const ToolRun& run) {
  protocol::DescribeClusterRequest request;
  request.include_fenced_brokers = run.given.has("include-fenced-brokers");
  const auto connection = TRY(run.cluster.connect_any(task, run.deadline()));
  auto answer = TRY(connection->call(task, request, run.deadline()));
  TRY(client::check_code(answer.error_code, ""));
  std::ranges::sort(answer.brokers, {}, [](const auto& each) { return each.broker_id; });
  size_t host_width = 0;
  std::optional<size_t> rack_width;
  for (const auto& each : answer.brokers) {
    host_width = std::max(host_width, each.host.size());
    if (each.rack) rack_width = std::max(rack_width.value_or(0), each.rack->size());
  }
  const auto line = [&](auto id, std::string_view host, auto port, std::string_view rack,
                        std::string_view state, std::string_view type) {
    return fmt::format("{:<10} {:<{}} {:<10} {:<{}} {:<10} {:<15}\n", id, printable(host),
                       host_width, port, printable(rack), rack_width.value_or(10), state, type);
  };
  std::string text = line("ID", "HOST", "PORT", "RACK", "STATE", "ENDPOINT_TYPE");
  for (const auto& each : answer.brokers)
    text += line(each.broker_id.value, each.host, each.port, each.rack.value_or("null"),
                 each.is_fenced ? "fenced" : "unfenced", "broker");
  return run.print(task, text);
}

constexpr std::array kApiVersionsOptions{kBootstrapOption, kCommandConfigOption, kHelpOption,
                                         kVersionOption};

/// Whether Kafka 4.4's brokers offer a request to clients. The others pass between controllers and
/// brokers, or are withdrawn.
bool is_offered_to_clients(int16_t key) {
  constexpr std::array<int16_t, 16> kOthers{4,  5,  6,  7,  52, 53, 54, 56,
                                            58, 59, 62, 63, 67, 70, 73, 82};
  constexpr int16_t kLastKey = 94;
  return key <= kLastKey && std::ranges::count(kOthers, key) == 0;
}

Result<std::string> versions_of_broker(Task& task, const ToolRun& run, BrokerId broker) {
  const auto connection = TRY(run.cluster.connect(task, broker, run.deadline()));
  // Version 0 needs no description of the client.
  const auto answer =
      TRY(connection->call(task, protocol::ApiVersionsRequest(), run.deadline(), 0));
  std::map<int16_t, std::string> versions;
  for (const protocol::ApiInfo& api : protocol::all_apis())
    if (const auto key = static_cast<int16_t>(api.key); is_offered_to_clients(key))
      versions[key] = "UNSUPPORTED";
  for (const auto& api : answer.api_keys) {
    std::string& text = versions[static_cast<int16_t>(api.api_key)];
    text = api.min_version == api.max_version
               ? std::to_string(api.min_version)
               : fmt::format("{} to {}", api.min_version, api.max_version);
    const auto usable = connection->version_of(static_cast<protocol::ApiKey>(api.api_key));
    text += usable ? fmt::format(" [usable: {}]", *usable) : " [unusable]";
  }
  std::vector<std::string> lines;
  for (const auto& [key, text] : versions)
    lines.push_back(fmt::format("\t{}({}): {}", protocol::api_name(key), key, text));
  return fmt::format("(\n{}\n)", joined(lines, ",\n"));
}

Result<> print_api_versions(Task& task, const ToolRun& run) {
  TRY(run.cluster.refresh(task, {}, run.deadline()));
  const auto brokers = run.cluster.brokers();
  for (const auto& [id, broker] : brokers) {
    const auto versions = versions_of_broker(task, run, id);
    if (!versions && versions.error().code == Errc::kCancelled)
      return std::unexpected(versions.error());
    TRY(run.print(
        task,
        fmt::format("{} (id: {} rack: {} isFenced: false) -> {}\n", printable(broker.at.text()),
                    id.value, printable(broker.rack.value_or("null")),
                    versions ? *versions : "ERROR: " + printable(versions.error().message))));
  }
  return {};
}

Result<> act_on_cluster(Task& task, const ToolRun& run) {
  const std::string& command = run.given.other_words().front();
  if (command == "list-endpoints") return list_endpoints(task, run);
  if (command == "api-versions") return print_api_versions(task, run);
  if (command == "cluster-id") {
    const auto view = TRY(client::Admin(run.cluster).describe_cluster(task, run.deadline()));
    return run.print(task, fmt::format("Cluster ID: {}\n", printable(view.id)));
  }
  const BrokerId broker(static_cast<int32_t>(run.given.number("id", -1)));
  if (command == "unregister-controller") {
    const auto answer = TRY(run.cluster.call_any(
        task, protocol::UnregisterControllerRequest{broker, {}}, run.deadline()));
    TRY(client::check_code(answer.error_code, answer.error_message.value_or("")));
    return run.print(task, fmt::format("Controller {} is no longer registered.\n", broker.value));
  }
  TRY(client::ClusterAdmin(run.cluster).unregister(task, broker, run.deadline()));
  return run.print(task, fmt::format("Broker {} is no longer registered.\n", broker.value));
}

}  // namespace

const KafkaTool& kafka_cluster_tool() {
  static const KafkaTool tool{.name = "kafka-cluster",
                              .what =
                                  "The cluster tool. Its commands are api-versions, cluster-id, "
                                  "list-endpoints, unregister and unregister-controller.",
                              .options = kClusterOptions,
                              .check = &check_cluster_tool,
                              .run =
                                  [](Task& task, const ToolRun& run) {
                                    return reported_on_error(task, run, "",
                                                             act_on_cluster(task, run));
                                  },
                              .has_commands = true};
  return tool;
}

const KafkaTool& kafka_broker_api_versions_tool() {
  static const KafkaTool tool{
      "kafka-broker-api-versions", "This tool helps to retrieve broker version information.",
      kApiVersionsOptions, [](KafkaArguments&) -> Result<bool> { return false; },
      [](Task& task, const ToolRun& run) {
        return reported_on_error(task, run, "", print_api_versions(task, run));
      }};
  return tool;
}

}  // namespace taffrail::cli
