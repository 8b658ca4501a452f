#include "controller/balance/balance_plan.h"

#include <algorithm>
#include <array>
#include <map>
#include <numeric>
#include <span>
#include <tuple>

#include "controller/balance/required_moves.h"
#include "controller/configs/setting_keys.h"
#include "controller/roles.h"

namespace taffrail {
namespace {

// Totals may differ by this fraction of the mean, so that a large cluster does not move data
// whenever a topic is created or deleted.
constexpr int32_t kTotalToleranceDivisor = 50;
// The replicas of a smaller topic are counted when needed, which saves a table for each.
constexpr uint32_t kTabulatedPartitionsMin = 8;
constexpr size_t kPlanStepsPerTurn = 50'000;
constexpr uint32_t kNowhere = UINT32_MAX;

// Brokers, topics and partitions are indexes of the layout throughout.
class BalancePlanner {
 public:
  BalancePlanner(const ClusterLayout& layout, const Usage& usage, const PlanOptions& options);
  BalancePlan plan();
  BalancePlan plan_required();
  std::vector<BrokerId> plan_only_partition();

 private:
  enum Counted : uint8_t { kReplica, kLeader };
  using Counts = std::vector<int32_t>;  ///< By broker.
  struct Space {
    DiskUsage disk;
    ByteCount arriving = 0;
    ByteCount departing = 0;
  };
  /// One attempt to even out a topic, or the totals.
  struct Leveling {
    Counted what;
    uint32_t topic;  ///< kNowhere: the totals.
    const Counts& counts;
    int32_t gap;  ///< The least difference between two brokers that is worth a move.
  };

  void work(size_t steps);
  std::span<uint32_t> replicas(uint32_t p) {
    return {placed_.data() + in_.partitions[p].first, placed_.data() + ends_[p]};
  }
  std::span<const uint32_t> replicas_before(uint32_t p) const {
    return {in_.replicas.data() + in_.partitions[p].first,
            in_.replicas.data() + in_.partitions[p].end};
  }
  std::span<uint32_t> counted(Counted what, uint32_t p) {
    return what == kLeader && !replicas(p).empty() ? replicas(p).first(1) : replicas(p);
  }
  static bool has(std::span<const uint32_t> brokers, uint32_t broker) {
    return std::ranges::find(brokers, broker) != brokers.end();
  }
  int32_t in_topic(Counted what, uint32_t topic, uint32_t broker);
  int32_t in_rack(uint32_t p, uint32_t rack);
  void count(uint32_t p, int32_t sign);

  Space* space_of(uint32_t p, uint32_t broker);
  bool fits(uint32_t p, uint32_t to, uint32_t percent);
  bool fits(uint32_t p, uint32_t to) { return fits(p, to, options_.disk_percent); }
  bool is_live(uint32_t p, uint32_t broker);
  bool has_racks() const {
    return std::ranges::all_of(in_.brokers,
                               [](const auto& broker) { return broker.rack.has_value(); });
  }
  bool keeps_racks(uint32_t p, uint32_t from, uint32_t to);
  void move_replica(uint32_t p, uint32_t from, uint32_t to, BalanceGoal goal);
  void move_leader(uint32_t p, uint32_t to);
  void remove_replica(uint32_t p, uint32_t from, BalanceGoal goal);
  PlannedMove move_of(uint32_t p);

  bool has_leaving(uint32_t p);
  bool is_urgent(uint32_t p);
  std::vector<uint32_t> targets(uint32_t p);
  uint32_t best_target(uint32_t p, const std::vector<uint32_t>& among);
  bool replace_leaving(uint32_t p);
  bool resize(uint32_t p);
  bool spread_over_racks(uint32_t p);
  bool relieve_disks(uint32_t from);
  bool level_all(Counted what);
  bool level(const Leveling& job, uint32_t first, uint32_t end);
  bool may_shift(const Leveling& job, uint32_t p, uint32_t from, uint32_t to);
  bool shift_one(const Leveling& job, uint32_t from, uint32_t to);
  bool shift_along_chain(const Leveling& job, uint32_t from, std::vector<bool>& done);

  const ClusterLayout& in_;
  const Usage& usage_;
  const PlanOptions& options_;
  const uint32_t brokers_;
  std::vector<uint32_t> placed_;
  std::vector<uint32_t> ends_;                     ///< By partition, in `placed_`.
  std::vector<std::optional<BalanceGoal>> goals_;  ///< By partition.
  std::vector<ByteCount> sizes_;                   ///< By partition.
  std::vector<uint32_t> rack_of_;                  ///< A broker without a rack has one to itself.
  std::vector<std::vector<uint32_t>> racks_;
  std::vector<std::vector<Space>> spaces_;  ///< By broker and directory.
  std::array<Counts, 2> totals_;
  std::vector<std::array<Counts, 2>> by_topic_;  ///< Empty for small topics.
  /// For a Leveling: each broker's partitions, and where the last search among them ended.
  std::vector<std::vector<uint32_t>> held_;
  std::vector<size_t> cursors_;
  std::set<BrokerId> without_space_;
  size_t steps_ = 0;
};

BalancePlanner::BalancePlanner(const ClusterLayout& layout, const Usage& usage,
                               const PlanOptions& options)
    : in_(layout),
      usage_(usage),
      options_(options),
      brokers_(static_cast<uint32_t>(layout.brokers.size())),
      placed_(layout.replicas),
      goals_(layout.partitions.size()),
      sizes_(layout.partitions.size()),
      spaces_(brokers_),
      totals_{Counts(brokers_), Counts(brokers_)},
      by_topic_(layout.topics.size()),
      held_(brokers_) {
  std::map<std::string, uint32_t> named;
  for (uint32_t b = 0; b < brokers_; ++b) {
    const ClusterLayout::Broker& broker = layout.brokers[b];
    auto rack = static_cast<uint32_t>(racks_.size());
    if (broker.rack) rack = named.emplace(*broker.rack, rack).first->second;
    if (rack == racks_.size()) racks_.emplace_back();
    racks_[rack].push_back(b);
    rack_of_.push_back(rack);
    if (const auto disks = usage.disks.find(broker.id); disks != usage.disks.end())
      for (const DiskUsage& disk : disks->second) spaces_[b].push_back({disk});
  }
  for (uint32_t t = 0; t < layout.topics.size(); ++t) {
    const ClusterLayout::Topic& topic = layout.topics[t];
    if (topic.end - topic.first >= kTabulatedPartitionsMin)
      by_topic_[t] = {Counts(brokers_), Counts(brokers_)};
    for (uint32_t p = topic.first; p < topic.end; ++p) {
      ends_.push_back(layout.partitions[p].end);
      count(p, 1);
      if (const PartitionUsage* known = usage.find(layout.key_of(p)))
        sizes_[p] = known->size.value_or(0);
      work(10);
    }
  }
}

void BalancePlanner::work(size_t steps) {
  steps_ += steps;
  if (steps_ < kPlanStepsPerTurn) return;
  steps_ = 0;
  if (options_.pause) options_.pause();
}

int32_t BalancePlanner::in_topic(Counted what, uint32_t topic, uint32_t broker) {
  if (const Counts& table = by_topic_[topic][what]; !table.empty()) return table[broker];
  int32_t found = 0;
  for (uint32_t p = in_.topics[topic].first; p < in_.topics[topic].end; ++p)
    found += has(counted(what, p), broker) ? 1 : 0;
  return found;
}

int32_t BalancePlanner::in_rack(uint32_t p, uint32_t rack) {
  return static_cast<int32_t>(
      std::ranges::count_if(replicas(p), [&](uint32_t b) { return rack_of_[b] == rack; }));
}

void BalancePlanner::count(uint32_t p, int32_t sign) {
  for (const Counted what : {kReplica, kLeader}) {
    Counts& table = by_topic_[in_.partitions[p].topic][what];
    for (const uint32_t broker : counted(what, p)) {
      totals_[what][broker] += sign;
      if (!table.empty()) table[broker] += sign;
    }
  }
}

BalancePlanner::Space* BalancePlanner::space_of(uint32_t p, uint32_t broker) {
  if (broker == kNowhere) return nullptr;
  std::vector<Space>& all = spaces_[broker];
  if (all.empty()) return nullptr;
  return &all[directory_of(in_.key_of(p), static_cast<uint32_t>(all.size()))];
}

bool BalancePlanner::is_live(uint32_t p, uint32_t broker) {
  const Space* space = space_of(p, broker);
  return in_.brokers[broker].is_alive && (space == nullptr || !space->disk.has_failed);
}

bool BalancePlanner::fits(uint32_t p, uint32_t to, uint32_t percent) {
  if (!in_.brokers[to].accepts || usage_.strays.contains({in_.brokers[to].id, in_.key_of(p)}))
    return false;
  const Space* space = space_of(p, to);
  const ByteCount more = has(replicas_before(p), to) ? 0 : space_for_copy(sizes_[p]);
  return space == nullptr || space->disk.stays_within(percent, space->arriving + more);
}

bool BalancePlanner::keeps_racks(uint32_t p, uint32_t from, uint32_t to) {
  return rack_of_[from] == rack_of_[to] || in_rack(p, rack_of_[to]) < in_rack(p, rack_of_[from]);
}

// With `from` as kNowhere, the partition gains a replica.
void BalancePlanner::move_replica(uint32_t p, uint32_t from, uint32_t to, BalanceGoal goal) {
  count(p, -1);
  if (from == kNowhere) placed_[ends_[p]++] = kNowhere;
  *std::ranges::find(replicas(p), from) = to;
  count(p, 1);
  goals_[p] = std::min(goals_[p].value_or(goal), goal);
  // The plan may take back an earlier step of its own.
  if (Space* space = space_of(p, from); space != nullptr && has(replicas_before(p), from))
    space->departing += sizes_[p];
  else if (space != nullptr)
    space->arriving -= space_for_copy(sizes_[p]);
  if (Space* space = space_of(p, to); space != nullptr && has(replicas_before(p), to))
    space->departing -= sizes_[p];
  else if (space != nullptr)
    space->arriving += space_for_copy(sizes_[p]);
}

void BalancePlanner::move_leader(uint32_t p, uint32_t to) {
  count(p, -1);
  std::swap(replicas(p).front(), *std::ranges::find(replicas(p), to));
  count(p, 1);
  if (!goals_[p]) goals_[p] = BalanceGoal::kLeaders;
  held_[to].push_back(p);
}

void BalancePlanner::remove_replica(uint32_t p, uint32_t from, BalanceGoal goal) {
  count(p, -1);
  ends_[p] -= static_cast<uint32_t>(std::ranges::remove(replicas(p), from).size());
  count(p, 1);
  goals_[p] = goal;
}

PlannedMove BalancePlanner::move_of(uint32_t p) {
  PlannedMove move{in_.key_of(p), {}, {}, goals_[p].value_or(BalanceGoal::kLeaders), sizes_[p]};
  for (const uint32_t b : replicas_before(p)) move.from.push_back(in_.brokers[b].id);
  for (const uint32_t b : replicas(p)) move.to.push_back(in_.brokers[b].id);
  return move;
}

bool BalancePlanner::has_leaving(uint32_t p) {
  return std::ranges::any_of(replicas_before(p),
                             [&](uint32_t b) { return in_.brokers[b].is_leaving; });
}

bool BalancePlanner::is_urgent(uint32_t p) {
  return has_leaving(p) || in_.topics[in_.partitions[p].topic].is_urgent;
}

// The brokers that could serve a further replica of the partition.
std::vector<uint32_t> BalancePlanner::targets(uint32_t p) {
  work(size_t{brokers_} * 8);
  const uint32_t percent = is_urgent(p) ? kFullDiskPercent : options_.disk_percent;
  std::vector<uint32_t> found;
  for (uint32_t to = 0; to < brokers_; ++to) {
    if (has(replicas(p), to) || !in_.brokers[to].accepts) continue;
    if (fits(p, to, percent))
      found.push_back(to);
    else
      without_space_.insert(in_.brokers[to].id);
  }
  return found;
}

// Ranks by the later goals, in their order, so that the replica need not move again.
uint32_t BalancePlanner::best_target(uint32_t p, const std::vector<uint32_t>& among) {
  return std::ranges::min(among, {}, [&](uint32_t to) {
    const auto crowd = std::ranges::count_if(replicas(p), [&](uint32_t b) {
      return rack_of_[b] == rack_of_[to] && !in_.brokers[b].is_leaving;
    });
    return std::tuple(crowd, !fits(p, to), in_topic(kReplica, in_.partitions[p].topic, to),
                      totals_[kReplica][to], to);
  });
}

// Returns false if a replica has nowhere to go.
bool BalancePlanner::replace_leaving(uint32_t p) {
  for (const uint32_t from : replicas_before(p)) {
    if (!in_.brokers[from].is_leaving) continue;
    if (replicas(p).size() > in_.partitions[p].wanted) {
      remove_replica(p, from, BalanceGoal::kDecommission);
      continue;
    }
    const std::vector<uint32_t> among = targets(p);
    if (among.empty()) return false;
    move_replica(p, from, best_target(p, among), BalanceGoal::kDecommission);
  }
  return true;
}

// A partition grows all the way or not at all, because two replicas are less available than one.
bool BalancePlanner::resize(uint32_t p) {
  const size_t wanted = in_.partitions[p].wanted;
  const auto dispensable = [&](uint32_t b) {
    return std::tuple(!in_.brokers[b].is_pinned, !is_live(p, b), in_rack(p, rack_of_[b]),
                      in_topic(kReplica, in_.partitions[p].topic, b), totals_[kReplica][b]);
  };
  while (replicas(p).size() > wanted)
    remove_replica(p, std::ranges::max(replicas(p), {}, dispensable), BalanceGoal::kFactor);
  while (replicas(p).size() < wanted) {
    const std::vector<uint32_t> among = targets(p);
    if (replicas(p).size() + among.size() < wanted) return false;
    move_replica(p, kNowhere, best_target(p, among), BalanceGoal::kFactor);
  }
  return true;
}

BalancePlan BalancePlanner::plan_required() {
  std::vector<std::pair<std::ptrdiff_t, uint32_t>> by_danger;
  for (uint32_t p = 0; p < in_.partitions.size(); ++p, work(4))
    if (has_leaving(p) ||
        (!in_.partitions[p].is_moving && replicas(p).size() != in_.partitions[p].wanted))
      by_danger.emplace_back(
          std::ranges::count_if(replicas(p), [&](uint32_t b) { return is_live(p, b); }), p);
  std::ranges::sort(by_danger);
  BalancePlan plan;
  for (const auto& [live, p] : by_danger) {
    without_space_.clear();
    if (!(has_leaving(p) ? replace_leaving(p) : resize(p))) {
      plan.stuck[has_leaving(p) ? BalanceGoal::kDecommission : BalanceGoal::kFactor].push_back(
          in_.key_of(p));
      plan.without_space.merge(without_space_);
    }
    if (goals_[p]) plan.moves.emplace_back(move_of(p)).is_urgent = is_urgent(p);
  }
  return plan;
}

std::vector<BrokerId> BalancePlanner::plan_only_partition() {
  if (replicas(0).size() != in_.partitions[0].wanted)
    resize(0);
  else if (has_racks())
    spread_over_racks(0);
  return move_of(0).to;
}

// Moves one replica to a rack that has at least two fewer.
bool BalancePlanner::spread_over_racks(uint32_t p) {
  const uint32_t topic = in_.partitions[p].topic;
  std::optional<std::tuple<int32_t, int32_t, int32_t, uint32_t, uint32_t>> best;
  for (const uint32_t from : replicas(p)) {
    if (in_.brokers[from].is_pinned) continue;
    const int32_t crowd = in_rack(p, rack_of_[from]);
    work(4);
    for (uint32_t rack = 0; crowd > 1 && rack < racks_.size(); ++rack) {
      const int32_t gain = crowd - in_rack(p, rack);
      if (gain < 2) continue;
      work(racks_[rack].size() * 8);
      for (const uint32_t to : racks_[rack]) {
        if (has(replicas(p), to)) continue;
        if (!fits(p, to)) {
          without_space_.insert(in_.brokers[to].id);
          continue;
        }
        const std::tuple rank(-gain,
                              in_topic(kReplica, topic, to) - in_topic(kReplica, topic, from),
                              totals_[kReplica][to] - totals_[kReplica][from], from, to);
        if (!best || rank < *best) best = rank;
      }
    }
  }
  if (best) move_replica(p, std::get<3>(*best), std::get<4>(*best), BalanceGoal::kRacks);
  return best.has_value();
}

// Moves the largest replicas off each overfull disk of a broker.
bool BalancePlanner::relieve_disks(uint32_t from) {
  const auto is_overfull = [&](const Space& space) {
    const DiskUsage after{space.disk.total, space.disk.free + space.departing};
    return !space.disk.has_failed &&
           !after.stays_within(options_.disk_percent + kOverfullPoints, 0);
  };
  if (std::ranges::none_of(spaces_[from], is_overfull)) return false;
  std::vector<uint32_t> largest;
  for (uint32_t p = 0; p < in_.partitions.size(); ++p, work(1))
    if (sizes_[p] > 0 && !in_.partitions[p].is_moving && has(replicas(p), from))
      largest.push_back(p);
  std::ranges::stable_sort(largest, std::greater(), [&](uint32_t p) { return sizes_[p]; });
  bool changed = false;
  for (const uint32_t p : largest) {
    if (!is_overfull(*space_of(p, from))) continue;
    work(brokers_ * 8);
    std::optional<std::tuple<int32_t, int32_t, uint32_t>> best;
    for (uint32_t to = 0; to < brokers_; ++to) {
      if (has(replicas(p), to) || !fits(p, to) || !keeps_racks(p, from, to)) continue;
      const std::tuple rank(in_topic(kReplica, in_.partitions[p].topic, to), totals_[kReplica][to],
                            to);
      if (!best || rank < *best) best = rank;
    }
    if (!best) continue;
    move_replica(p, from, std::get<2>(*best), BalanceGoal::kDisks);
    changed = true;
  }
  return changed;
}

bool BalancePlanner::level_all(Counted what) {
  bool changed = false;
  for (uint32_t t = 0; t < in_.topics.size(); ++t) {
    const ClusterLayout::Topic& topic = in_.topics[t];
    if (topic.end - topic.first < 2) continue;
    // A small topic has a table only while it is leveled.
    Counts& table = by_topic_[t][what];
    const bool is_small = table.empty();
    if (is_small) {
      table.resize(brokers_);
      for (uint32_t p = topic.first; p < topic.end; ++p)
        for (const uint32_t broker : counted(what, p)) ++table[broker];
    }
    changed |= level({what, t, table, 2}, topic.first, topic.end);
    if (is_small) table = Counts();
  }
  const Counts& totals = totals_[what];
  const int32_t mean = std::reduce(totals.begin(), totals.end()) / static_cast<int32_t>(brokers_);
  changed |= level({what, kNowhere, totals, 2 + mean / kTotalToleranceDivisor}, 0,
                   static_cast<uint32_t>(in_.partitions.size()));
  return changed;
}

// Shifts from the broker with the most to the one with the fewest, which takes the fewest moves.
bool BalancePlanner::level(const Leveling& job, uint32_t first, uint32_t end) {
  work(brokers_);
  if (std::ranges::max(job.counts) - std::ranges::min(job.counts) < job.gap) return false;
  for (std::vector<uint32_t>& list : held_) list.clear();
  // The search begins at the end of a list. A replica that the plan has placed costs nothing to
  // redirect, and moving a follower costs no change of leader.
  const auto preference = [&](uint32_t p, uint32_t broker) {
    if (job.what == kLeader) return goals_[p] ? 2 : 1;
    return !has(replicas_before(p), broker) ? 2 : replicas(p).front() != broker ? 1 : 0;
  };
  for (int wanted = 0; wanted <= 2; ++wanted)
    for (uint32_t p = first; p < end; ++p, work(4))
      for (const uint32_t broker : counted(job.what, p))
        if (!in_.partitions[p].is_moving && preference(p, broker) == wanted)
          held_[broker].push_back(p);
  cursors_.assign(brokers_, 0);

  const auto rank = [&](uint32_t b) { return std::pair(job.counts[b], totals_[job.what][b]); };
  std::vector<bool> done(brokers_);
  std::vector<bool> failed(size_t{brokers_} * brokers_);
  for (bool changed = false;; work(brokers_)) {
    uint32_t from = kNowhere;
    for (uint32_t b = 0; b < brokers_; ++b)
      if (!done[b] && (from == kNowhere || rank(b) > rank(from))) from = b;
    if (from == kNowhere || job.counts[from] - std::ranges::min(job.counts) < job.gap)
      return changed;
    uint32_t to = kNowhere;
    for (uint32_t b = 0; b < brokers_; ++b)
      if (job.counts[from] - job.counts[b] >= job.gap && !failed[size_t{from} * brokers_ + b] &&
          (to == kNowhere || rank(b) < rank(to)))
        to = b;
    if (to != kNowhere ? shift_one(job, from, to)
                       : job.what == kLeader && shift_along_chain(job, from, done))
      changed = true;
    else if (to != kNowhere)
      failed[size_t{from} * brokers_ + to] = true;
    else
      done[from] = true;
  }
}

bool BalancePlanner::may_shift(const Leveling& job, uint32_t p, uint32_t from, uint32_t to) {
  work(job.topic == kNowhere ? 8 : 2);
  if (!has(counted(job.what, p), from) || has(replicas(p), to) != (job.what == kLeader))
    return false;
  if (job.what == kReplica && !keeps_racks(p, from, to)) return false;
  const uint32_t topic = in_.partitions[p].topic;
  if (job.topic == kNowhere && in_topic(job.what, topic, from) <= in_topic(job.what, topic, to))
    return false;
  if (job.what == kLeader || fits(p, to)) return true;
  without_space_.insert(in_.brokers[to].id);
  return false;
}

bool BalancePlanner::shift_one(const Leveling& job, uint32_t from, uint32_t to) {
  const std::vector<uint32_t>& list = held_[from];
  size_t& cursor = cursors_[from];
  for (size_t left = list.size(); left > 0; --left) {
    cursor = (cursor == 0 ? list.size() : cursor) - 1;
    const uint32_t p = list[cursor];
    if (!may_shift(job, p, from, to)) continue;
    if (job.what == kLeader)
      move_leader(p, to);
    else
      move_replica(p, from, to, BalanceGoal::kReplicas);
    return true;
  }
  return false;
}

// A broker may share no partition with one that leads too few. The leadership then passes through
// other brokers, each of which gains one and loses one. If there is no such chain, there is none
// for the brokers that were reached either.
bool BalancePlanner::shift_along_chain(const Leveling& job, uint32_t from,
                                       std::vector<bool>& done) {
  std::vector<uint32_t> reached_by(brokers_, kNowhere);  // A partition.
  std::vector<uint32_t> reached = {from};
  for (size_t i = 0; i < reached.size(); ++i)
    for (const uint32_t p : held_[reached[i]])
      for (const uint32_t next : replicas(p)) {
        work(1);
        if (next == from || reached_by[next] != kNowhere || !may_shift(job, p, reached[i], next))
          continue;
        reached_by[next] = p;
        reached.push_back(next);
        if (job.counts[from] - job.counts[next] < job.gap) continue;
        for (uint32_t to = next; to != from;) {
          const uint32_t leader = replicas(reached_by[to]).front();
          move_leader(reached_by[to], to);
          to = leader;
        }
        return true;
      }
  for (const uint32_t broker : reached) done[broker] = true;
  return false;
}

BalancePlan BalancePlanner::plan() {
  if (brokers_ < 2) return {};
  const bool spreads = has_racks();
  for (bool changed = true; changed;) {
    changed = false;
    without_space_.clear();
    for (uint32_t p = 0; spreads && p < in_.partitions.size(); ++p)
      while (!in_.partitions[p].is_moving && spread_over_racks(p)) changed = true;
    for (uint32_t b = 0; options_.relieves_disks && b < brokers_; ++b) changed |= relieve_disks(b);
    changed |= level_all(kReplica);
  }
  while (level_all(kLeader)) continue;

  BalancePlan plan;
  plan.without_space = std::move(without_space_);
  std::array<std::list<PlannedMove>, static_cast<size_t>(BalanceGoal::kLeaders) + 1> by_goal;
  for (uint32_t p = 0; p < in_.partitions.size(); ++p, work(1)) {
    if (std::ranges::equal(replicas(p), replicas_before(p))) continue;
    PlannedMove move = move_of(p);
    if (std::ranges::is_permutation(move.from, move.to)) move.goal = BalanceGoal::kLeaders;
    by_goal[static_cast<size_t>(move.goal)].push_back(std::move(move));
    work(20);
  }
  for (std::list<PlannedMove>& moves : by_goal) plan.moves.splice(plan.moves.end(), moves);
  return plan;
}

ClusterLayout copy_layout(const ClusterImage& image, bool (*is_left_out)(const TopicRecord&)) {
  ClusterLayout layout;
  std::vector<BrokerId> ids;
  for (const auto& [id, broker] : image.brokers()) {
    if (is_controller_only(image, id) && !image.has_replicas_on(id)) continue;
    layout.brokers.push_back({id, broker.rack});
    ids.push_back(id);
  }
  const Requirements required(image);
  const auto size_of = [](const auto& list) { return static_cast<uint32_t>(list.size()); };
  for (const auto& [id, topic] : image.topics()) {
    if (is_left_out(topic)) continue;
    const uint32_t first = size_of(layout.partitions);
    for (const PartitionRecord& partition : topic.partitions) {
      const uint32_t first_replica = size_of(layout.replicas);
      // A broker stays registered while it has replicas.
      for (const ReplicaId& replica : partition.replicas)
        layout.replicas.push_back(
            static_cast<uint32_t>(std::ranges::lower_bound(ids, replica.node) - ids.begin()));
      const auto wanted = static_cast<uint32_t>(required.wanted_replicas(topic, partition));
      layout.partitions.push_back({size_of(layout.topics), first_replica, size_of(layout.replicas),
                                   partition.moving(), wanted});
      layout.replicas.resize(std::max(size_of(layout.replicas), first_replica + wanted));
    }
    layout.topics.push_back(
        {id, first, size_of(layout.partitions), keeps_cluster_state(topic.name)});
  }
  return layout;
}

}  // namespace

std::string_view name_of(BalanceGoal goal) {
  constexpr std::string_view kNames[] = {"decommission", "factor",   "racks",
                                         "disks",        "replicas", "leaders"};
  return kNames[static_cast<size_t>(goal)];
}

ClusterLayout ClusterLayout::of(const ClusterImage& image) {
  return copy_layout(image, [](const TopicRecord& topic) {
    return topic.placement != TopicPlacement::kAutomatic;
  });
}

ClusterLayout ClusterLayout::with_requirements(const ClusterImage& image,
                                               const std::vector<BrokerId>& alive) {
  ClusterLayout layout = copy_layout(image, [](const TopicRecord&) { return false; });
  for (Broker& broker : layout.brokers) {
    broker.is_alive = std::ranges::binary_search(alive, broker.id);
    broker.accepts = broker.is_alive && takes_replicas(image, broker.id);
    broker.is_leaving = retirement_of(image, broker.id) == Retirement::kReplicas;
  }
  return layout;
}

PartitionKey ClusterLayout::key_of(uint32_t partition) const {
  const Topic& topic = topics[partitions[partition].topic];
  return {topic.id, static_cast<int32_t>(partition - topic.first)};
}

BalancePlan plan_required_moves(const ClusterLayout& layout, const Usage& usage,
                                const PlanOptions& options) {
  return BalancePlanner(layout, usage, options).plan_required();
}

std::vector<BrokerId> plan_voters(std::vector<ClusterLayout::Broker> nodes, size_t present,
                                  size_t wanted) {
  ClusterLayout layout;
  layout.brokers = std::move(nodes);
  layout.topics.push_back({kMetadataPartition.topic, 0, 1});
  layout.partitions.push_back(
      {.end = static_cast<uint32_t>(present), .wanted = static_cast<uint32_t>(wanted)});
  layout.replicas.resize(std::max(present, wanted));
  std::iota(layout.replicas.begin(), layout.replicas.end(), 0);
  return BalancePlanner(layout, {}, {}).plan_only_partition();
}

BalancePlan plan_balance(const ClusterLayout& layout, const Usage& usage,
                         const PlanOptions& options) {
  return BalancePlanner(layout, usage, options).plan();
}

}  // namespace taffrail
