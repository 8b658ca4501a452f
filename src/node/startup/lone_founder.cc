#include "node/startup/lone_founder.h"

#include <fmt/core.h>

#include "consensus/raft/configuration.h"
#include "node/exchange/peer_options.h"

namespace taffrail {

Result<> check_lone_founder(Task& task, Runtime& runtime, const NodeConfig& config,
                            const NodeIdentity& identity, const Log& metadata,
                            const ForeignBrokers& callers) {
  if (!metadata.promise().hard_state_doubtful() || config.unclean) return {};
  Configuration members;
  members.voters = identity.founders();
  if (!metadata.configs().empty())
    members = TRY(decode_configuration(metadata.configs().back().payload));
  // Other voters are polled, and name the later ones.
  if (members.all_voters() != std::vector{identity.replica}) return {};

  const auto refuse = [](std::string_view why) {
    return fail(
        Errc::kCorrupt, Cause::kUnusableDirectory,
        fmt::format("{}. If the cluster has other nodes, empty this node's data "
                    "directories and start it with one of those nodes in cluster.seeds; it "
                    "then copies its data from them. If it is the only node, start it with "
                    "--unclean; the logs of topics that the metadata lacks then become strays",
                    why));
  };
  if (metadata.last_index() == LogIndex{})
    return refuse("this node's copy of the cluster's metadata is lost");
  TRY(runtime.sleep_for(task, time_between_dials(config)));
  const std::vector<ReplicaId> known = members.members();
  for (const ForeignBrokers::Broker& caller : callers.recent({}))
    if (caller.cluster == identity.cluster &&
        std::ranges::count(known, caller.node, &ReplicaId::node) == 0)
      return refuse(
          fmt::format("this node's copy of the cluster's metadata is damaged, and lacks node {}",
                      caller.node.value));
  return {};
}

}  // namespace taffrail
