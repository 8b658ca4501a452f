// Findings about partitions that have no leader, or whose replicas are behind.
#include <fmt/core.h>

#include <algorithm>

#include "admin/health/checks.h"
#include "admin/placement.h"
#include "admin/words.h"
#include "base/printable.h"

namespace taffrail::admin {
namespace {

using client::PartitionView;

std::string why_caching_waits(const std::string& topic, const PartitionView& p,
                              const Presence& presence, const Readiness& readiness) {
  std::vector<BrokerId> down;
  std::vector<BrokerId> cut_off;
  std::vector<BrokerId> closed;
  for (const BrokerId id : p.replicas) {
    const auto* unready = readiness.find({topic, p.index}, id);
    if (!presence.alive.contains(id))
      (presence.cut_off.contains(id) ? cut_off : down).push_back(id);
    else if (unready != nullptr && !unready->open)
      closed.push_back(id);
  }
  constexpr std::string_view kCause = "a replica stopped uncleanly with write.caching enabled";
  if (down.empty() && cut_off.empty() && closed.empty())
    return fmt::format(
        "{}: the replicas are comparing their logs, and then elect a leader. If this lasts, the "
        "finding `replica in doubt` names the broker that does not answer, and its disk may be "
        "full",
        kCause);
  const char* remedy = "start it. Otherwise";
  if (down.empty())
    remedy = !cut_off.empty()
                 ? "reconnect it. Otherwise"
                 : "it is running, but its replica is not open. If its directory has failed, "
                   "repair the disk and restart the broker. Otherwise stop the broker, and then";
  const std::vector<BrokerId>& awaited = !down.empty() ? down : !cut_off.empty() ? cut_off : closed;
  return fmt::format(
      "{}, so the partition waits for broker {}, which may have the only copy of acknowledged "
      "records: {} `topic elect {} {} --unclean` elects a running replica. Unless a disk was lost "
      "too, this discards only records that were acknowledged from memory, which no consumer has "
      "read. `topic elect --all --unclean` covers every partition without a leader",
      kCause, list_of(awaited), remedy, printable(topic), p.index);
}

// A move needs a majority of the old replicas at first, then of both sets, and at last of the new
// replicas. A majority of their union says nothing. Clients do not see the stage, but a partition
// that has a leader has the majorities that its stage needs.
std::string missing_majority_of_move(const client::ReplicaMove& move, bool has_leader,
                                     const Presence& presence) {
  const std::string of_old =
      presence.missing_majority(move.from, "the replicas that it moves from");
  const std::string of_new = presence.missing_majority(move.to, "the replicas that it moves to");
  if (has_leader && (of_old.empty() || of_new.empty())) return {};
  return of_old.empty() ? of_new : of_old;
}

std::string absent_brokers_of(std::vector<BrokerId> replicas, const Presence& presence) {
  std::erase_if(replicas, [&](BrokerId id) { return presence.alive.contains(id); });
  std::ranges::sort(replicas);
  return list_of(replicas);
}

}  // namespace

void check_partition(const std::string& topic, const PartitionView& p, const Presence& presence,
                     const Readiness& readiness, bool damaged, bool caching,
                     const BalancedReplicas& filled, const client::ReplicaMoves& moves,
                     Findings& findings) {
  const std::set<BrokerId>& alive = presence.alive;
  // Partitions have the same cause if they wait for the same brokers in the same way.
  const auto bad = [&](const char* what, std::string why, std::string way = {}) {
    if (!way.empty()) way += absent_brokers_of(p.replicas, presence);
    findings.bad(what, partition_name(topic, p), std::move(why), topic, std::move(way));
  };
  const bool has_leader = has_live_leader(p);
  std::vector<BrokerId> running;
  for (const BrokerId id : p.replicas)
    if (const auto* unready = readiness.find({topic, p.index}, id);
        alive.contains(id) && !readiness.silent.contains(id) &&
        (unready == nullptr || unready->open))
      running.push_back(id);
  const auto move = moves.find({topic, p.index});
  const bool is_moving = move != moves.end();
  const auto lacks_open_majority = [&](const std::vector<BrokerId>& members) {
    const auto is_open = [&](BrokerId id) { return lists(running, id); };
    return std::ranges::count_if(members, is_open) * 2 <= std::ssize(members);
  };
  const bool too_few_open =
      is_moving ? lacks_open_majority(move->second.from) || lacks_open_majority(move->second.to)
                : lacks_open_majority(p.replicas);
  if (std::string why = is_moving ? missing_majority_of_move(move->second, has_leader, presence)
                                  : presence.missing_majority(p.replicas, "its replicas");
      !why.empty()) {
    bad("no majority", std::move(why), "absent");
  } else if (!has_leader && !damaged && too_few_open) {
    bad("no leader",
        fmt::format("too few of its replicas ({}) are known to be open: {}. A "
                    "broker is still starting, or its disk has failed",
                    list_of(p.replicas), list_of(running)),
        "closed");
  } else if (!has_leader && !damaged && caching) {
    bad("no leader", why_caching_waits(topic, p, presence, readiness), "caching");
  } else if (!has_leader && damaged && p.replicas.size() == 1) {
    bad("no leader",
        fmt::format("the only replica is damaged or on an empty disk: mount the disk or restore a "
                    "backup. Otherwise `topic elect {} {} --unclean` gives up the missing records",
                    printable(topic), p.index),
        "only");
  } else if (!has_leader) {
    bad("no leader",
        damaged
            ? fmt::format(
                  "a replica is damaged or on an empty disk: start the broker, or mount the disk, "
                  "that has the more complete log. If it is permanently gone, `topic elect {} {} "
                  "--unclean` elects a surviving replica and discards the missing records. "
                  "`topic elect --all --unclean` covers every partition without a leader",
                  printable(topic), p.index)
            : "a majority of its replicas is alive: an election is under way",
        damaged ? "damaged" : "");
  } else {
    std::vector<BrokerId> behind;
    for (const BrokerId id : p.replicas)
      if (const auto* unready = readiness.find({topic, p.index}, id);
          !lists(p.in_sync, id) || !alive.contains(id) ||
          (unready != nullptr && unready->kind == Readiness::Unready::kBehind))
        behind.push_back(id);
    std::erase_if(behind, [&](BrokerId id) {
      return alive.contains(id) && filled.contains({{topic, p.index}, id});
    });
    std::ranges::sort(behind);
    if (!behind.empty())
      bad("not all in sync",
          fmt::format("the {} {} {} lagging, down or still being added",
                      behind.size() == 1 ? "replica on broker" : "replicas on brokers",
                      list_of(behind), behind.size() == 1 ? "is" : "are"));
  }
}

}  // namespace taffrail::admin
