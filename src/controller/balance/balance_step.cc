#include "controller/balance/balance_step.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "controller/configs/setting_keys.h"

namespace taffrail {
namespace {

constexpr uint32_t kLargeMoveWeight = 16;
constexpr uint32_t kMoveWeightsOfBroker = 2 * kLargeMoveWeight;
// These bound the work of one step, and the size of its command.
constexpr size_t kPlanEntriesSearched = 4'000;
constexpr size_t kCandidatesMax = 256;

// What each broker is sending and receiving.
class MoveCapacity {
 public:
  MoveCapacity(const std::vector<RunningMove>& running, const Usage& usage) : usage_(usage) {
    for (const RunningMove& move : running) {
      const PartitionUsage* known = usage.find(move.key);
      add(load_of(move, known != nullptr && known->size ? *known->size : kLargePartition));
    }
  }

  bool take(const PlannedMove& move, ByteCount size) {
    const Load load = load_of(move, size);
    const auto is_free = [&](uint32_t used) { return used + load.weight <= kMoveWeightsOfBroker; };
    if (!is_free(sending_[load.sender]) ||
        !std::ranges::all_of(load.receivers, [&](BrokerId id) { return is_free(receiving_[id]); }))
      return false;
    add(load);
    return true;
  }

 private:
  struct Load {
    BrokerId sender;
    std::vector<BrokerId> receivers;
    uint32_t weight;
  };
  Load load_of(const auto& move, ByteCount size) const {
    const PartitionUsage* known = usage_.find(move.key);
    Load load{known != nullptr && known->leader != kNoBroker ? known->leader : move.from.front(),
              added_brokers(move.from, move.to), 1};
    if (!load.receivers.empty() && size >= kLargePartition) load.weight = kLargeMoveWeight;
    return load;
  }
  void add(const Load& load) {
    sending_[load.sender] += load.weight;
    for (const BrokerId id : load.receivers) receiving_[id] += load.weight;
  }

  const Usage& usage_;
  std::map<BrokerId, uint32_t> sending_;
  std::map<BrokerId, uint32_t> receiving_;
};

// The space that running moves still need.
struct ArrivingBytes {
  /// Data directories may share a file system, so a new move has to fit beside all of a broker's.
  std::map<BrokerId, ByteCount> bytes;
  std::map<std::pair<BrokerId, uint32_t>, ByteCount> by_directory;
  std::set<BrokerId> unknown;  ///< A partition of unknown size moves to these.

  ArrivingBytes(const std::vector<RunningMove>& running, const Usage& usage) {
    for (const RunningMove& move : running)
      for (const BrokerId to : added_brokers(move.from, move.to)) {
        const PartitionUsage* known = usage.find(move.key);
        if (known == nullptr || !known->size) {
          unknown.insert(to);
          continue;
        }
        const ByteCount needed = space_for_copy(*known->size);
        const ByteCount left = needed - std::min(needed, known->size_on(to));
        bytes[to] += left;
        on_disk(usage, to, move.key) += left;
      }
  }
  ByteCount& on_disk(const Usage& usage, BrokerId to, const PartitionKey& key) {
    const auto disks = usage.disks.find(to);
    const size_t count = disks == usage.disks.end() ? 0 : disks->second.size();
    return by_directory[{to, count == 0 ? 0 : directory_of(key, static_cast<uint32_t>(count))}];
  }
};

std::optional<std::string> why_move_is_cancelled(const StepInput& in, const RunningMove& move,
                                                 ArrivingBytes& arriving) {
  const std::vector<BrokerId> targets = added_brokers(move.from, move.to);
  const TopicRecord* topic = in.image.find_topic(move.key.topic);
  if (targets.empty() || topic == nullptr) return std::nullopt;
  if (!in.is_enabled) return "balancing was stopped";
  if (topic->placement != TopicPlacement::kAutomatic) return "its topic is now placed manually";
  if (in.long_damaged.contains(move.key)) return "its leader's replica stays damaged";
  const uint32_t overfull = balance_disk_percent(in.image) + kOverfullPoints;
  for (const BrokerId to : targets) {
    if (in.long_absent.contains(to)) return fmt::format("broker {} is away", to.value);
    if (!takes_replicas(in.image, to)) return fmt::format("broker {} is drained", to.value);
    const DiskUsage* disk = in.usage.disk_of(to, move.key);
    if (disk != nullptr && disk->has_failed)
      return fmt::format("a data directory of broker {} has failed", to.value);
    if (disk != nullptr && !disk->stays_within(overfull, arriving.on_disk(in.usage, to, move.key)))
      return fmt::format("a disk of broker {} would be more than {}% full", to.value, overfull);
  }
  return std::nullopt;
}

std::optional<std::string> why_move_is_postponed(const Usage& usage, const PlannedMove& move) {
  for (const std::vector<BrokerId>* brokers : {&move.from, &move.to})
    for (const BrokerId id : *brokers) {
      const DiskUsage* disk = usage.disk_of(id, move.key);
      if (disk == nullptr) return fmt::format("broker {} does not report its disks", id.value);
      if (disk->has_failed)
        return fmt::format("a data directory of broker {} has failed", id.value);
    }
  const PartitionUsage* known = usage.find(move.key);
  if (known == nullptr || !known->size) return "it has no leader";
  if (known->is_damaged) return "one of its replicas is damaged";
  if (!known->is_in_sync) return "not all of its replicas are in sync";
  return std::nullopt;
}

bool is_copying(const ClusterImage& image, const Usage& usage, const RunningMove& move) {
  const PartitionUsage* known = usage.find(move.key);
  if (known == nullptr || !known->size || known->is_leader_damaged) return false;
  // A move to a broker that leaves must not keep its own redirection waiting.
  if (std::ranges::any_of(
          move.to, [&](BrokerId id) { return retirement_of(image, id) == Retirement::kReplicas; }))
    return false;
  const auto has_space = [&](BrokerId id) {
    return usage.serves(id, move.key) && usage.disk_of(id, move.key)->free > 0;
  };
  const std::vector<BrokerId> targets = added_brokers(move.from, move.to);
  return !targets.empty() && std::ranges::all_of(targets, has_space) &&
         std::ranges::count_if(move.to, has_space) > std::ssize(move.to) / 2;
}

std::optional<std::string> why_required_move_waits(const Usage& usage, const PlannedMove& move) {
  const PartitionUsage* known = usage.find(move.key);
  if (known == nullptr || !known->size) return "it has no leader";
  // A partition gives replicas up only if those that stay are sound.
  const bool shrinks = move.to.size() < move.from.size();
  const auto serves = [&](BrokerId id) { return usage.serves(id, move.key); };
  for (const BrokerId id : shrinks ? move.to : added_brokers(move.from, move.to))
    if (!serves(id))
      return fmt::format("broker {} is away, or its data directory has failed", id.value);
  if (!shrinks) return std::nullopt;
  if (known->is_damaged) return "one of its replicas is damaged";
  if (!known->is_in_sync && std::ranges::all_of(move.from, serves))
    return "not all of its replicas are in sync";
  return std::nullopt;
}

// `usage` has the size of the partition, and the disks of its targets.
void start_if_it_fits(const ClusterImage& image, const Usage& usage, PlannedMove move,
                      ArrivingBytes& arriving, MoveCapacity& capacity, BalanceStep& step) {
  const uint32_t percent = move.is_urgent ? kFullDiskPercent : balance_disk_percent(image);
  move.size = *usage.find(move.key)->size;
  const ByteCount needed = space_for_copy(move.size);
  const std::vector<BrokerId> targets = added_brokers(move.from, move.to);
  const auto lacks_space = [&](BrokerId to, ByteCount beside) {
    return !usage.disk_of(to, move.key)->stays_within(percent, needed + beside);
  };
  const auto full = std::ranges::find_if(targets, [&](BrokerId to) {
    return lacks_space(to, 0) || usage.strays.contains({to, move.key});
  });
  const auto busy = std::ranges::find_if(targets, [&](BrokerId to) {
    return arriving.unknown.contains(to) || lacks_space(to, arriving.bytes[to]);
  });
  if (full != targets.end()) {
    step.drop.push_back({move.key, fmt::format("broker {} has no space for it", full->value)});
  } else if (busy != targets.end()) {
    step.postpone.push_back(
        {move.key, fmt::format("other moves may need the space on broker {}", busy->value)});
  } else if (capacity.take(move, move.size)) {
    for (const BrokerId to : targets) arriving.bytes[to] += needed;
    step.start.push_back(std::move(move));
  }
}

}  // namespace

bool is_still_planned(const ClusterImage& image, const PlannedMove& move) {
  const PartitionRecord* partition = image.find_partition(move.key);
  if (partition == nullptr || partition->moving() || brokers_of(partition->replicas) != move.from)
    return false;
  if (move.goal <= BalanceGoal::kFactor) return true;
  return image.find_topic(move.key.topic)->placement == TopicPlacement::kAutomatic;
}

std::vector<PlannedMove> next_candidates(const BalancePlan& plan,
                                         const std::vector<RunningMove>& running,
                                         const Usage& usage) {
  MoveCapacity capacity(running, usage);
  std::vector<PlannedMove> candidates;
  size_t searched = 0;
  for (const PlannedMove& move : plan.moves) {
    if (++searched > kPlanEntriesSearched || candidates.size() == kCandidatesMax) break;
    if (capacity.take(move, move.size)) candidates.push_back(move);
  }
  return candidates;
}

void reserve_space(Usage& usage, const std::vector<RunningMove>& running) {
  const ArrivingBytes arriving(running, usage);
  for (const auto& [where, bytes] : arriving.by_directory) {
    const auto disks = usage.disks.find(where.first);
    if (disks == usage.disks.end() || disks->second.empty()) continue;
    DiskUsage& disk = disks->second[where.second];
    disk.free -= std::min(disk.free, bytes);
  }
}

BalanceStep next_balancing_step(const StepInput& in) {
  BalanceStep step;
  ArrivingBytes arriving(in.running, in.usage);
  for (const RunningMove& move : in.running)
    if (auto why = why_move_is_cancelled(in, move, arriving))
      step.cancel.push_back({move.key, *std::move(why)});

  MoveCapacity capacity(in.running, in.usage);
  for (const PlannedMove& move : in.candidates) {
    if (auto why = why_move_is_postponed(in.usage, move))
      step.postpone.push_back({move.key, *std::move(why)});
    else
      start_if_it_fits(in.image, in.usage, move, arriving, capacity, step);
  }
  return step;
}

BalanceStep next_required_step(const ClusterImage& image, const BalancePlan& plan,
                               const MovesInProgress& running, const Usage& usage) {
  std::vector<RunningMove> copying = running.required;
  std::erase_if(copying, [&](const RunningMove& move) { return !is_copying(image, usage, move); });
  MoveCapacity capacity(copying, usage);
  ArrivingBytes arriving(all_moves(running), usage);
  arriving.unknown.clear();  // Those partitions have no leader, so nothing arrives.
  BalanceStep step;
  for (const PlannedMove& move : plan.moves) {
    if (step.start.size() == kCandidatesMax) break;
    if (auto why = why_required_move_waits(usage, move))
      step.postpone.push_back({move.key, *std::move(why)});
    else
      start_if_it_fits(image, usage, move, arriving, capacity, step);
  }
  return step;
}

}  // namespace taffrail
