// Findings about the voters and the leader of the metadata.
#include <fmt/core.h>

#include <algorithm>

#include "admin/health/checks.h"
#include "admin/words.h"

namespace taffrail::admin {
namespace {

using client::MetadataQuorum;

// A voter holds all that is committed, and lacks only an entry that is on its way.
bool awaits_entry(const MetadataQuorum::Member& member, const std::set<BrokerId>& alive) {
  return member.voter && !member.caught_up && member.lag == 0 && alive.contains(member.broker);
}

}  // namespace

// Entries on their way are ordinary work, so they get a second to arrive. The balancer writes
// several in a row, and the slowest voter may then lack committed entries for a moment.
Result<MetadataQuorum> settled_quorum(Task& task, client::Cluster& cluster,
                                      const std::set<BrokerId>& alive, Instant deadline) {
  MetadataQuorum quorum = TRY(client::ClusterAdmin(cluster).quorum(task, deadline));
  const Instant end = std::min(deadline, cluster.runtime().now() + 1_s);
  const auto awaits = [&](const auto& member) {
    return member.voter && !member.caught_up && alive.contains(member.broker);
  };
  while (std::ranges::any_of(quorum.members, awaits) && cluster.runtime().now() < end) {
    TRY(cluster.runtime().sleep_for(task, 50_ms));
    quorum = client::ClusterAdmin(cluster).quorum(task, deadline).value_or(quorum);
  }
  return quorum;
}

void check_quorum(const MetadataQuorum& quorum, const std::set<BrokerId>& alive,
                  Findings& findings) {
  size_t voters = 0;
  size_t well = 0;
  std::vector<BrokerId> awaiting;
  for (const auto& member : quorum.members) {
    if (!member.voter) continue;
    ++voters;
    if (is_well(member, alive))
      ++well;
    else if (awaits_entry(member, alive))
      awaiting.push_back(member.broker);
    else if (alive.contains(member.broker))
      findings.bad("metadata voter behind", broker_name(member.broker),
                   fmt::format("it lacks at least {} committed entries", member.lag));
  }
  if (!awaiting.empty())
    findings.bad("metadata at risk", "group 0",
                 fmt::format("{} is being elected leader of the metadata, or is writing a change: "
                             "the newest entry is not yet on the disk of broker {}",
                             broker_name(quorum.leader), list_of(awaiting)));
  else if (well <= voters / 2 + 1 && well < voters)
    findings.bad("metadata at risk", "group 0",
                 fmt::format("{} of {} voters are up to date, and a majority is {}", well, voters,
                             voters / 2 + 1));
}

void report_missing_controller(const Presence& presence, bool damaged, Findings& findings) {
  const std::string missing = presence.missing_voters();
  std::string why =
      "a leader of the metadata is being elected. If this persists, the brokers' logs show what "
      "they are waiting for; if most disks are lost, start a surviving broker with `taffrail serve "
      "--unclean`";
  if (!missing.empty()) {
    findings.bad("no majority", "group 0", missing);
    why = "topics, configs and brokers cannot change until the metadata has a majority";
  } else if (damaged) {
    why = fmt::format(
        "a replica is damaged or on an empty disk: start the broker, or mount the disk, that has "
        "the more complete log. If it is permanently gone, `topic elect {} 0 --unclean` elects a "
        "surviving replica and discards the missing entries",
        kMetadataTopic);
  } else if (presence.voters.empty()) {
    why = "a majority of the brokers that vote on the cluster's metadata may be down";
  }
  findings.bad("no controller", "group 0", std::move(why));
}

}  // namespace taffrail::admin
