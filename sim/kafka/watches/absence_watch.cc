#include "sim/kafka/watches/absence_watch.h"

#include <algorithm>

#include "partition/partition.h"

namespace taffrail::sim {
namespace {

// The kernel of a killed broker closes its connections, and these faults delay nothing.
bool lets_closes_arrive(const Fault& fault) {
  return fault.kind == FaultKind::kKill || fault.kind == FaultKind::kClockJump ||
         fault.kind == FaultKind::kHeal || fault.kind == KafkaFault::kRetain ||
         fault.kind == KafkaFault::kCompact;
}

class AbsenceWatch final : public Activity {
 public:
  AbsenceWatch(SimCluster& cluster, bool closes_arrive)
      : cluster_(cluster), closes_arrive_(closes_arrive) {}

  std::optional<Violation> look() override;

 private:
  /// The time in which a close reaches the leader, even if it has to be sent again.
  static constexpr Duration kCloseArrives = 1_s;

  /// What was so when the broker was first seen to be down.
  struct Absence {
    uint64_t incarnation = 0;
    Instant since;
    std::map<std::pair<PartitionKey, Term>, LogIndex> log_ends;  ///< By leadership.
  };
  std::vector<const Partition*> all_leaders() const;
  std::optional<Violation> check(BrokerId away, const Absence& absence, const Partition& led) const;

  SimCluster& cluster_;
  const bool closes_arrive_;
  std::map<uint32_t, Absence> absences_;
};

// A leader counts from its election on, even before it or its broker serves.
std::vector<const Partition*> AbsenceWatch::all_leaders() const {
  std::vector<const Partition*> leaders;
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
    if (taffrail::Node* node = cluster_.node(i))
      for (const Partition* partition : node->partitions())
        if (partition->group() != nullptr && partition->group()->role() == Role::kLeader)
          leaders.push_back(partition);
  return leaders;
}

std::optional<Violation> AbsenceWatch::look() {
  World& world = cluster_.world();
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    if (world.up(cluster_.broker(i))) {
      absences_.erase(i);
      continue;
    }
    const std::vector<const Partition*> leaders = all_leaders();
    const uint64_t life = world.incarnation(cluster_.broker(i));
    const auto [known, is_new] = absences_.try_emplace(i);
    Absence& absence = known->second;
    if (is_new || absence.incarnation != life) {
      absence = {life, world.now(), {}};
      for (const Partition* led : leaders)
        absence.log_ends[{led->key(), led->group()->term()}] = led->log().last_index();
    }
    for (const Partition* led : leaders)
      if (auto wrong = check(id_of_broker(i), absence, *led)) return wrong;
  }
  return std::nullopt;
}

std::optional<Violation> AbsenceWatch::check(BrokerId away, const Absence& absence,
                                             const Partition& led) const {
  if (!led.is_leader() || std::ranges::count(led.in_sync(), away) == 0) return std::nullopt;
  const RaftGroup& group = *led.group();
  const auto before = absence.log_ends.find({led.key(), group.term()});
  if (before == absence.log_ends.end()) {
    // Every replica holds all of a log that was empty.
    if (group.opened_at() <= LogIndex(1)) return std::nullopt;
    return violated("false-in-sync",
                    "broker {} is called in sync for {} by a leader that was elected while it was "
                    "down",
                    away.value, led.key().text())
        .seen(fmt::format("n{}", away.value), "is down", absence.since)
        .seen(fmt::format("n{}", group.raft().self().node.value), "leads, and lists it as in sync");
  }
  if (!closes_arrive_ || cluster_.world().now() - absence.since < kCloseArrives ||
      group.commit() <= before->second)
    return std::nullopt;
  return violated("false-in-sync",
                  "broker {} is called in sync for {}, and was killed before entry {}, which is "
                  "committed",
                  away.value, led.key().text(), group.commit().value)
      .seen(fmt::format("n{}", away.value),
            fmt::format("is down, and the leader's log ends at entry {}", before->second.value),
            absence.since)
      .seen(fmt::format("n{}", group.raft().self().node.value), "leads, and lists it as in sync");
}

}  // namespace

std::unique_ptr<Activity> make_absence_watch(SimCluster& cluster,
                                             const std::vector<Fault>& faults) {
  return std::make_unique<AbsenceWatch>(cluster, std::ranges::all_of(faults, lets_closes_arrive));
}

}  // namespace taffrail::sim
