// kafka-metadata-quorum describe --status, which health checks of containers call:
// org.apache.kafka.tools.MetadataQuorumCommand of Kafka 4.4.
#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "base/text/strings.h"
#include "cli/kafka/tool.h"
#include "client/admin/cluster_admin.h"
#include "protocol/messages/describe_quorum.h"

namespace taffrail::cli {
namespace {

using QuorumReplica = protocol::DescribeQuorumResponse::Replica;

constexpr std::string_view kShowsReplication = "Use `taffrail topic raft __cluster_metadata`.";
constexpr std::string_view kChoosesVoters =
    "The cluster chooses its voters itself. `taffrail cluster decommission` removes a node.";

constexpr auto kQuorumOptions = std::to_array<KafkaOption>({
    kControllerOption,
    kBootstrapOption,
    kCommandConfigOption,
    {"controller-directory-id", KafkaOption::kValue, kChoosesVoters, Treatment::kRefused, 'd'},
    {"controller-id", KafkaOption::kInt, kChoosesVoters, Treatment::kRefused, 'i'},
    {"dry-run", KafkaOption::kNothing, kChoosesVoters, Treatment::kRefused},
    kHelpOption,
    {"human-readable", KafkaOption::kNothing, kShowsReplication, Treatment::kRefused},
    {"replication", KafkaOption::kNothing, kShowsReplication, Treatment::kRefused},
    {"status", KafkaOption::kNothing, "With describe: print a summary of the quorum."},
    {"unregister", KafkaOption::kNothing, kChoosesVoters, Treatment::kRefused},
});

Result<bool> check_quorum_tool(KafkaArguments& given) {
  if (given.other_words() != std::vector<std::string>{"describe"})
    return fail(Errc::kInvalid, fmt::format("The only command is describe. {}", kChoosesVoters));
  TRY(given.require("status"));
  return false;
}

std::string quorum_replicas_text(const protocol::DescribeQuorumResponse& answer,
                                 const std::vector<QuorumReplica>& replicas) {
  std::string all;
  for (const QuorumReplica& replica : replicas) {
    std::string endpoints;
    for (const auto& node : answer.nodes)
      if (node.node_id == replica.replica_id)
        for (const auto& at : node.listeners)
          append_item(endpoints,
                      fmt::format(R"("{}://{}")", at.name, Endpoint{at.host, at.port}.text()));
    append_item(all, fmt::format(R"({{"id": {}, "directoryId": "{}"{}}})", replica.replica_id.value,
                                 replica.replica_directory_id.text(),
                                 endpoints.empty() ? "" : R"(, "endpoints": [)" + endpoints + "]"));
  }
  return "[" + printable(all) + "]";
}

Result<> print_quorum_status(Task& task, const ToolRun& run) {
  const auto view = TRY(client::Admin(run.cluster).describe_cluster(task, run.deadline()));
  const auto answer = TRY(client::ClusterAdmin(run.cluster).describe_quorum(task, run.deadline()));
  const auto& quorum = answer.topics[0].partitions[0];
  const std::vector<QuorumReplica>& voters = quorum.current_voters;
  const auto leader = std::ranges::find(voters, quorum.leader_id, &QuorumReplica::replica_id);
  if (leader == voters.end()) return fail(Errc::kNotLeader, "No voter leads the quorum.");
  const auto last = std::ranges::min_element(voters, {}, &QuorumReplica::log_end_offset);
  const int64_t from = last->last_caught_up_timestamp;
  const int64_t to = leader->last_caught_up_timestamp;
  std::string text;
  const auto add = [&](std::string_view name, const auto& value) {
    text += fmt::format("{:<24}{}\n", name, value);
  };
  add("ClusterId:", printable(view.id));
  add("LeaderId:", quorum.leader_id.value);
  add("LeaderEpoch:", quorum.leader_epoch);
  add("HighWatermark:", quorum.high_watermark);
  add("MaxFollowerLag:", leader->log_end_offset - last->log_end_offset);
  add("MaxFollowerLagTimeMs:", last == leader ? 0 : from < 0 || to < 0 ? -1 : to - from);
  add("CurrentVoters:", quorum_replicas_text(answer, voters));
  add("CurrentObservers:", quorum_replicas_text(answer, quorum.observers));
  return run.print(task, text);
}

}  // namespace

const KafkaTool& kafka_metadata_quorum_tool() {
  static const KafkaTool tool{
      .name = "kafka-metadata-quorum",
      .what = "This tool describes the replicas of the metadata. Its command is describe.",
      .options = kQuorumOptions,
      .check = &check_quorum_tool,
      .run =
          [](Task& task, const ToolRun& run) {
            return reported_on_error(task, run, "", print_quorum_status(task, run));
          },
      .has_commands = true};
  return tool;
}

}  // namespace taffrail::cli
