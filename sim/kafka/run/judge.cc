// The verdict of a run: which violations count, and what the run reached.
#include <fmt/core.h>

#include <algorithm>

#include "base/internal_topics.h"
#include "consensus/driver/counts.h"
#include "controller/controller.h"
#include "node/shard/shard.h"
#include "sim/kafka/checkers/facts.h"
#include "sim/kafka/checkers/group_replicas.h"
#include "sim/kafka/checkers/txn_replicas.h"
#include "sim/kafka/queues/queue_options.h"
#include "sim/kafka/run/run.h"
#include "sim/kafka/themes/clients.h"
#include "sim/kafka/topic_names.h"
#include "sim/kafka/wait.h"
#include "sim/kafka/waits.h"
#include "storage/store.h"

namespace taffrail::sim {
namespace {

// No fault excuses these: other bytes than were written, records that nobody sent or that are not
// committed, damage reported where there is none, and secrets that are revealed or not demanded.
bool is_inexcusable(const Violation& violation) {
  constexpr std::string_view kNames[] = {
      "I-S1", "I-S8", "I-D5", "phantom", "early-read", "int-nonmonotonic-poll", "I-A3", "I-A4"};
  return std::ranges::count(kNames, violation.invariant) > 0;
}

bool has_gaps_in(std::string_view name, const SimCluster& cluster, const LossJudge& losses) {
  const Controller* newest = cluster.newest_controller();
  const TopicRecord* topic = newest == nullptr ? nullptr : newest->image().find_topic(name);
  for (int32_t p = 0; topic != nullptr && p < std::ssize(topic->partitions); ++p)
    if (losses.has_gaps({topic->id, p})) return true;
  return false;
}

void add_to(std::vector<Violation>& all, const std::vector<Violation>& more) {
  all.insert(all.end(), more.begin(), more.end());
}

void add_to(std::vector<Violation>& all, const std::optional<Violation>& one) {
  if (one) all.push_back(*one);
}

}  // namespace

bool Run::check() {
  if (drawn_.offsets_retention > Duration{}) sample_clocks();
  if (!failed()) blame(look());
  blame(world_.failure());
  return !failed();
}

std::optional<Violation> Run::look() {
  strikes_.look();
  if (auto found = inside_.check_now()) return found;
  if (auto found = watch_.check_now()) return found;
  if (retirements_)
    if (auto found = retirements_->check_now()) return found;
  for (const auto& activity : activities_)
    if (auto found = activity->look(); found && !is_excused(*found, *activity)) return found;
  return std::nullopt;
}

std::optional<Violation> Run::check_trims() {
  for (int32_t p = 0; p < scenario_.partitions; ++p) {
    const std::optional<PartitionKey> key = strikes_.key_of(p);
    const std::optional<uint32_t> leader = key ? cluster_.leader_of(*key) : std::nullopt;
    if (!leader) continue;
    const Log& log = cluster_.replica(*leader, *key)->log();
    if (auto wrong = workload_.trims().check(p, log.start_offset(), log.size_bytes()))
      return in_partition(*wrong, key->text());
  }
  return std::nullopt;
}

void Run::blame(std::optional<Violation> violation) {
  if (failed() || !violation) return;
  if (!violation->at) violation->at = world_.now();
  if (violation->invariant == "liveness" || violation->invariant == "livelock" ||
      violation->invariant == "slow-start")
    report_.waits = what_machines_wait_for(cluster_, workload_);
  // A client that is stuck seldom knows why.
  if (violation->invariant == "liveness" && violation->subjects.empty())
    if (const std::optional<Violation> open = find_unfinished_transaction(cluster_)) {
      report_.waits.push_back(open->text);
      violation->subjects = open->subjects;
    }
  report_.violation = completed(*std::move(violation));
}

bool Run::await(Wait wait, const std::function<std::optional<Missing>()>& goal) {
  const std::optional<Violation> stuck =
      wait.until([&] { return check() ? goal() : std::nullopt; });
  blame(stuck);
  return !failed();
}

bool Run::is_excused(const Violation& violation, std::string_view topic) {
  const bool has_lost = topic.empty() ? losses().count() > 0 : losses().has_lost(topic);
  if (!has_lost || is_inexcusable(violation)) return false;
  ++excused_;
  return true;
}

bool Run::is_excused(const Violation& violation, const Activity& by) {
  // Lost metadata leaves strays, which have to stay.
  if (violation.invariant == "I-M20" && violation.title == "no strays")
    return losses().has_lost(kMetadataPartition);
  return std::ranges::count(judged_in_full_, &by) == 0 && is_excused(violation);
}

void Run::conclude(std::vector<Violation> found) {
  if (!found.empty()) blame(found.front());
  report_.all_violations = std::move(found);
  check();
}

void Run::judge() {
  if (failed()) return;
  losses().survey();
  std::vector<Violation> found = inside_.check_settled(
      losses().damaged(), [&](uint32_t i) { return repairer_.refuses_start(i); });
  repairer_.leave();
  add_to(found, losses().check_settled(settings_.get("upgrade.from_level") < 0));
  const auto add_unless = [&](const std::vector<Violation>& more, const auto& about) {
    for (const Violation& wrong : more)
      if (!is_excused(wrong, about)) found.push_back(wrong);
  };
  std::vector<Violation> of_topic = workload_.history().check(/*complete=*/!unavailable_);
  if (!unavailable_) add_to(of_topic, check_trims());
  add_unless(of_topic, workload_.options().topic);
  std::vector<Violation> of_others;
  add_to(of_others, workload_.lost_setting());
  group_.expect_expiry(clock_spread());
  for (Violation& wrong : group_.history().check())
    of_others.push_back(std::move(wrong).about(subject::group(GroupWorkloadOptions().group)));
  add_to(of_others, group_.false_count());
  add_unless(of_others, std::string_view());
  for (const auto& activity : activities_) add_unless(activity->judge(), *activity);
  if (settings_.on("clients.books") || scenario_.members > 0 || scenario_.transactions > 0 ||
      has_drawn_groups(scenario_)) {
    const GroupReplicas replicas =
        check_group_replicas(cluster_, inside_.applied(), drawn_.offsets_retention);
    if (!has_gaps_in(kOffsetsTopic, cluster_, losses())) add_to(found, replicas.violations);
    report_.expired = replicas.expired;
  }
  // A connection stays for a while if its close was lost, or if its group was not asked to finish.
  const bool closes_arrive = std::ranges::none_of(scenario_.faults, [](const Fault& f) {
    return f.kind == FaultKind::kHalfOpen || f.kind == FaultKind::kConnReset ||
           (f.kind == FaultKind::kHealCore && f.amount != 0);
  });
  if (closes_arrive && !no_topic_ && !unavailable_ && (group_finished_ || scenario_.members == 0)) {
    // Brokers that validate records are clients of each other, and stay connected.
    if (!settings_.on("registry.validation")) add_to(found, inside_.check_left_behind());
    add_to(found, inside_.check_reclaimed(losses().damaged()));
  }
  conclude(std::move(found));
}

// Only a later write reveals a lost one. Without one the loss is undetectable.
void Run::excuse_verdict() {
  if (!failed() || world_.failure() || is_inexcusable(*report_.violation)) return;
  if (inside_.follows_from_lie(*report_.violation))
    ++report_.lies;
  else if (!losses().is_cluster_lost())
    return;
  report_.all_violations.clear();
  report_.violation.reset();
}

// The whole run counts, because one broker may read a time that another wrote earlier.
void Run::sample_clocks() {
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    if (!cluster_.serving(i)) continue;
    const int64_t ahead =
        cluster_.node(i)->context().runtime().wall_now().ms - world_.now().ns / 1'000'000;
    if (!clock_offsets_) clock_offsets_ = {ahead, ahead};
    clock_offsets_ = {std::min(clock_offsets_->first, ahead),
                      std::max(clock_offsets_->second, ahead)};
  }
}

Duration Run::clock_spread() const {
  return Duration::from_ms(clock_offsets_ ? clock_offsets_->second - clock_offsets_->first + 1 : 0);
}

void Run::sum_up(const RunOptions& options) {
  blame(world_.lateness);
  excuse_verdict();
  report_.sent = workload_.history().sends().size();
  report_.acked = workload_.history().count(History::Outcome::kAcked);
  report_.generations = group_.history().generations();
  report_.commits = group_.history().commits(GroupHistory::Outcome::kStored);
  report_.elections = inside_.elections();
  report_.truncations = inside_.truncations();
  report_.repairs = inside_.repairs();
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
    report_.recoveries += world_.incarnation(cluster_.broker(i)) - 1;
  for (const FaultSyntax& row : fault_kinds())
    if (const uint64_t n = nemesis_.took_effect(row.kind))
      report_.faults[std::string(row.name)] = n;
  repairer_.sum_up(report_);
  report_.asides = {{"quotas set", workload_.quotas_set()},
                    {"operator's word", report_.waiting},
                    {"entries lost", losses().count()},
                    {"excused: the cluster is lost", losses().is_cluster_lost() ? 1 : 0},
                    {"excused: a disk lied", report_.lies},
                    {"excused: other clients after a loss", excused_},
                    {"excused: too few brokers", no_topic_ ? 1 : 0},
                    {"runs under rules", rights_granted_ ? 1 : 0},
                    {"records deleted", workload_.deletions()},
                    {"counts told", group_.counts_told()}};
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    const DiskStats& disk = world_.disk(cluster_.broker(i)).stats();
    report_.asides["bytes sent from files"] += disk.sent_bytes;
    report_.asides["holes punched"] += disk.holes;
    if (!cluster_.serving(i)) continue;
    for (BrokerShard* shard : cluster_.node(i)->shards())
      if (Store* store = shard->store())
        report_.asides["write-ahead files grown"] += store->wal().stats().growths;
    for (BrokerShard* shard : cluster_.node(i)->shards())
      if (const RaftDriver* driver = shard->driver())
        report_.asides["heartbeat differences"] += driver->counts().differences;
  }
  report_.asides["campaigns retried early"] = world_.noted(*NoteKind::find("raft.early_retry"));
  for (const auto& activity : activities_) activity->count(report_.asides);
  for (const Stop& stop : world_.stops())
    report_.stops.push_back(fmt::format("{}: {}", world_.name(stop.node), stop.why));
  if (options.time_line)
    report_.time_line = print_time_line(cluster_, report_.violation, options.shown);
  // An explanation takes its names from the notes, which also know deleted topics.
  const bool is_explained = options.recording != nullptr && !options.time_line;
  if (!failed() || is_explained) return;
  const TopicNames names(cluster_);
  names.replace_ids(*report_.violation);
  for (Violation& violation : report_.all_violations) names.replace_ids(violation);
  for (std::string& wait : report_.waits) wait = names.replace_ids(wait);
}

}  // namespace taffrail::sim
