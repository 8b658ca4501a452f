#include "sim/kafka/watches/held_watch.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "controller/controller.h"
#include "sim/kafka/checkers/facts.h"
#include "sim/kafka/checkers/loss_judge.h"
#include "sim/kafka/checkers/on_medium.h"
#include "storage/store.h"

namespace taffrail::sim {
namespace {

constexpr std::string_view kHeldStays = "I-R18 held stays";
constexpr std::string_view kCachedReads = "I-D14 cached reads";
constexpr std::string_view kCountedSafely = "I-R19 counted from memory";

uint32_t broker_number(const ReplicaId& replica) {
  return static_cast<uint32_t>(replica.node.value) - 1;
}

const Raft& raft_of(const Partition& partition) { return partition.group()->raft(); }

}  // namespace

HeldWatch::HeldWatch(SimCluster& cluster, const LossJudge& losses)
    : cluster_(cluster), losses_(losses), earlier_(cluster.on_step) {
  cluster_.on_step = [this](const PartitionKey& key, const RaftSent* sent) {
    if (earlier_) earlier_(key, sent);
    look(key, sent);
  };
}

HeldWatch::~HeldWatch() {
  cluster_.on_step = std::move(earlier_);
  *self_ = nullptr;
}

void HeldWatch::count(std::map<std::string, uint64_t>& reached) const {
  reached["acknowledged from memory"] = acknowledged_;
  reached["read from memory"] = read_held_;
  reached["batches lost from memory"] = lost_;
  reached["doubts after caching"] = doubtful_starts_;
}

uint64_t HeldWatch::incarnation_of(const ReplicaId& replica) const {
  return cluster_.world().incarnation(cluster_.broker(broker_number(replica)));
}

void HeldWatch::blame(Violation violation, const Partition& partition) {
  if (found_) return;
  found_ = in_partition(std::move(violation), partition.key().text());
  found_->place = partition.key().text();
  found_->at = cluster_.world().now();
}

void HeldWatch::look(const PartitionKey& key, const RaftSent* sent) {
  if (key == kMetadataPartition) return;
  if (sent != nullptr && std::holds_alternative<AppendRequest>(sent->message)) return;
  Group& group = groups_[key];
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    if (sent != nullptr && broker_number(sent->from) != i) continue;
    taffrail::Node* node = cluster_.node(i);
    Partition* partition = node == nullptr ? nullptr : node->find_partition(key);
    if (partition == nullptr || partition->group() == nullptr) continue;
    if (!partition->on_append) attach(*partition);
    Replica& replica = group.replicas[raft_of(*partition).self()];
    check_start(replica, *partition);
    follow_log(replica, *partition);
    group.committed = std::max(group.committed, partition->view().high_watermark);
    if (sent != nullptr) return check_sent(replica, *partition, sent->message);
    if (raft_of(*partition).role() == Role::kLeader) check_leader(replica, *partition);
    resolve(group, *partition);
  }
}

void HeldWatch::resolve_postponed() {
  for (auto& [key, group] : groups_)
    for (uint32_t i = 0; i < cluster_.broker_count() && !group.cached.empty(); ++i) {
      const Partition* partition =
          cluster_.serving(i) ? cluster_.node(i)->find_partition(key) : nullptr;
      if (partition != nullptr && partition->group() != nullptr) resolve(group, *partition);
    }
}

void HeldWatch::attach(Partition& partition) {
  partition.on_append = [self = self_, key = partition.key()](const Entry& entry) {
    if (*self != nullptr)
      (*self)->groups_[key].batches[entry.meta.id()] = Slice(entry.payload.view());
  };
  partition.on_deliver = [self = self_, &partition] {
    if (*self != nullptr) (*self)->check_delivery((*self)->groups_[partition.key()], partition);
  };
  partition.on_acknowledge = [self = self_, &partition](const Appended& appended, Acks acks,
                                                        bool from_memory) {
    if (*self != nullptr) (*self)->on_acknowledge(partition, appended, acks, from_memory);
  };
}

// I-S19: a replica that has lost an entry for which it was counted starts in doubt.
void HeldWatch::check_start(Replica& replica, const Partition& partition) {
  const Raft& raft = raft_of(partition);
  // A replica that was removed and added again has a new log.
  if (replica.joined != raft.options().joined) replica = Replica();
  replica.joined = raft.options().joined;
  const uint64_t incarnation = incarnation_of(raft.self());
  if (std::exchange(replica.incarnation, incarnation) == incarnation) return;
  const EntryId counted = std::exchange(replica.counted, {});
  replica.unsynced.clear();
  const SimDisk& disk = disk_of_log(cluster_, broker_number(raft.self()), partition.key());
  // The entries that damage has left are found again by follow_log().
  if (!unharmed(disk)) replica.synced.clear();
  if (partition.log().promise().doubts_only_unsynced()) ++doubtful_starts_;
  const std::vector<LogRecovery>& logs = partition.log().store().recovery().logs;
  const auto found = std::ranges::find(logs, partition.key(), &LogRecovery::key);
  if (found == logs.end() || found->possibly_longer || reaches(found->last, counted)) return;
  // A sole voter ends its doubt at once, and may have done so in a start that was not seen.
  if (raft.configuration().all_voters().size() == 1) return;
  replica.lost_flag = !never_lied(disk);
  if (replica.lost_flag) return;
  blame(violated("I-S19 caching flag",
                 "broker {} was counted for entry {} of term {}, and starts without that entry "
                 "and without doubt",
                 raft.self().node.value, counted.index.value, counted.term.value)
            .about(entry_at(counted.index.value)),
        partition);
}

void HeldWatch::follow_log(Replica& replica, const Partition& partition) {
  const LogView& log = raft_of(partition).log();
  const LogIndex durable = std::min(partition.log().durable_index(), log.last().index);
  const std::span<const LogView::Run> runs = log.runs();
  for (size_t i = 0; i < runs.size() && runs[i].first <= durable; ++i) {
    LogIndex& synced = replica.synced[runs[i].term];
    synced =
        std::max(synced, i + 1 < runs.size() ? std::min(durable, runs[i + 1].first - 1) : durable);
  }
  auto& unsynced = replica.unsynced;
  while (!unsynced.empty() && !log.contains(unsynced.back().first)) unsynced.pop_back();
  while (!unsynced.empty() && unsynced.front().first.index <= durable) unsynced.pop_front();
  if (log.last().index > durable && (unsynced.empty() || unsynced.back().first != log.last()))
    unsynced.emplace_back(log.last(), partition.log().store().runtime().now());
}

void HeldWatch::check_sent(Replica& replica, const Partition& partition, const Message& message) {
  LogIndex index;
  if (const auto* reply = std::get_if<AppendReply>(&message); reply != nullptr && reply->ok) {
    index = reply->match;
  } else if (const auto* installed = std::get_if<SnapshotReply>(&message)) {
    index = installed->match;
  } else if (const auto* held = std::get_if<HeldReply>(&message)) {
    index = held->held;
    check_counted(replica, partition, index);
  }
  if (index == LogIndex{}) return;
  Report& report = replica.reported[term_of(message)];
  if (index > report.index) report = {index, replica.incarnation};
}

void HeldWatch::check_leader(Replica& replica, const Partition& partition) {
  const Raft& raft = raft_of(partition);
  const LogIndex own = raft.held_by(raft.self());
  if (Report& report = replica.reported[raft.term()]; own > report.index) {
    report = {own, replica.incarnation};
    if (own > raft.durable()) check_counted(replica, partition, own);
  }
  const LogIndex held = raft.held().value_or(LogIndex{});
  if (held <= raft.commit() || raft.log().term_at(held) == raft.term()) return;
  blame(violated(kHeldStays,
                 "broker {} leads in term {}, and counts entry {} of an older term as held",
                 raft.self().node.value, raft.term().value, held.value)
            .about(entry_at(held.value)),
        partition);
}

// I-R19: the replica is counted for the entries up to `index` at this moment, before their sync.
void HeldWatch::check_counted(Replica& replica, const Partition& partition, LogIndex index) {
  const Raft& raft = raft_of(partition);
  const Log& log = partition.log();
  const auto wrong = [&](const std::string& why) {
    blame(violated(kCountedSafely, "broker {} is counted for entry {} before its sync, although {}",
                   raft.self().node.value, index.value, why)
              .about(entry_at(index.value)),
          partition);
  };
  if (const auto term = raft.log().term_at(index); term && reaches({index, *term}, replica.counted))
    replica.counted = {index, *term};
  SimDisk& disk = disk_of_log(cluster_, broker_number(raft.self()), partition.key());
  if (!partition.config().write_caching) return wrong("its topic does not have write.caching");
  if (!has_durable_caching_flag(disk, log)) return wrong("its caching flag is not durable");
  if (!has_durable_hard_state(disk, log, {raft.term(), raft.vote()}))
    return wrong("its term is not durable");
  if (raft.log().configuration_index() > std::max(log.durable_index(), log.prefix().index))
    return wrong("its membership is not durable");
  if (replica.unsynced.empty()) return;
  const Duration age = log.store().runtime().now() - replica.unsynced.front().second;
  if (const int64_t limit_ms = std::min<int64_t>(partition.config().flush_ms, 100);
      age.ms() >= limit_ms)
    wrong(fmt::format("its oldest unsynced entry is {} ms old, and the limit is {} ms", age.ms(),
                      limit_ms));
}

void HeldWatch::on_acknowledge(const Partition& partition, const Appended& appended, Acks acks,
                               bool from_memory) {
  Group& group = groups_[partition.key()];
  if (const auto batch = group.batches.find(appended.entry);
      group.has_lost && batch != group.batches.end())
    on_later_acknowledgement(partition, batch->second);
  if (from_memory) check_acknowledged(group, partition, appended, acks);
}

// The counted replicas are those that the leader names, and whose reports have really been sent.
void HeldWatch::check_acknowledged(Group& group, const Partition& partition,
                                   const Appended& appended, Acks acks, std::string_view verb) {
  const Raft& raft = raft_of(partition);
  const EntryId entry = appended.entry;
  const auto wrong = [&](std::string_view invariant, const std::string& why) {
    blame(violated(invariant, "broker {} {} entry {} from memory, although {}",
                   raft.self().node.value, verb, entry.index.value, why)
              .about(entry_at(entry.index.value))
              .about(record_at(appended.base_offset.value)),
          partition);
  };
  Cached cached{appended.base_offset, cluster_.world().now(), raft.self().node, {}};
  const std::vector<ReplicaId>& voters = raft.configuration().voters;
  for (const ReplicaId& voter : voters) {
    const Report& report = group.replicas[voter].reported[raft.term()];
    if (raft.held_by(voter) >= entry.index && report.index >= entry.index)
      cached.counted.emplace(voter, report.incarnation);
  }
  const auto in_sync = static_cast<size_t>(partition.config().min_insync_replicas);
  const size_t needed =
      acks == Acks::kAll ? std::max(voters.size() / 2 + 1, std::min(in_sync, voters.size())) : 1;
  if (cached.counted.size() < needed)
    return wrong(kHeldStays, fmt::format("{} replicas hold it, and {} are required",
                                         cached.counted.size(), needed));
  if (entry.index <= raft.commit()) return;
  ++acknowledged_;
  if (appended.transactional) return wrong("I-D11 cached writes", "it is part of a transaction");
  if (entry.term != raft.term()) return wrong(kHeldStays, "it is of an older term");
  if (raft.configuration().joint() || raft.log().configuration_index() > raft.commit())
    return wrong(kHeldStays, "the members are changing");
  if (partition.view().high_watermark > appended.base_offset)
    return wrong("I-D11 cached writes", "consumers can read it before it is committed");
  // With acks=1 a change of the leader may lose the batch, as it may without caching.
  if (acks != Acks::kAll && voters.size() > 1) return;
  // The acknowledgement of a retry may count further replicas, and the promise holds for each.
  Cached& known = group.cached.try_emplace(entry, cached).first->second;
  for (const auto& [id, incarnation] : cached.counted) known.counted[id] = incarnation;
}

// I-D14: a delivery makes the promise of an acknowledgement with acks=all.
void HeldWatch::check_delivery(Group& group, const Partition& partition) {
  const ReadView view = partition.view(ReadLimit::kHeld);
  const Offset from =
      std::max(view.held_from, std::exchange(group.delivered[view.epoch], view.high_watermark));
  if (!partition.config().delivers_cached)
    return blame(
        violated(kCachedReads, "consumers can read uncommitted records without the config"),
        partition);
  for (const auto& [entry, bytes] : std::views::reverse(group.batches)) {
    const Offset base = BatchView::parse(bytes).value().base_offset();
    if (entry.term < view.epoch || (entry.term == view.epoch && base < from)) break;
    if (entry.term == view.epoch && base < view.high_watermark)
      check_acknowledged(group, partition, {.entry = entry, .base_offset = base, .log_start = {}},
                         Acks::kAll, "delivers");
  }
}

std::optional<Violation> HeldWatch::check_read(const PartitionKey& key, const BatchView& batch,
                                               bool may_be_held) {
  Group& group = groups_[key];
  const Offset end = batch.next_offset();
  if (end <= group.committed) return std::nullopt;
  ++read_held_;
  if (may_be_held && end <= group.delivered[Term(batch.leader_epoch())]) return std::nullopt;
  return violated(kCachedReads, "a consumer {} gets offset {} of {}, which is {}",
                  may_be_held ? "with read_uncommitted" : "that needs synced records",
                  end.value - 1, key.text(),
                  may_be_held ? "not held by enough replicas" : "not committed")
      .about(subject::offsets(key.text(), end.value - 1, end.value - 1));
}

std::optional<std::string> HeldWatch::why_not_lost(Group& group, const PartitionKey& key,
                                                   EntryId entry, const ReplicaId& id,
                                                   uint64_t incarnation) const {
  const BrokerRecord* record = cluster_.newest_controller()->image().find_broker(id.node);
  if (record == nullptr || record->replica_in(directory_of(key, record->directories())) != id)
    return std::nullopt;
  if (losses_.is_written_off(broker_number(id))) return std::nullopt;
  if (group.replicas[id].synced[entry.term] >= entry.index) return "had synced it";
  const bool runs =
      incarnation_of(id) == incarnation && cluster_.replica(broker_number(id), key) != nullptr;
  if (runs) return "has not stopped since";
  return std::nullopt;
}

// An entry is lost for good once a log without it has committed its index, or a later term.
void HeldWatch::resolve(Group& group, const Partition& partition) {
  const Raft& raft = raft_of(partition);
  const Term committed_in = raft.log().term_at(raft.commit()).value_or(Term{});
  for (auto it = group.cached.begin(); it != group.cached.end();) {
    const auto& [entry, cached] = *it;
    const bool is_decided = entry.index <= raft.commit() || entry.term < committed_in;
    if (is_decided && raft.log().contains(entry)) {
      it = group.cached.erase(it);
      continue;
    }
    if (!is_decided || entry.index < raft.log().known_from() ||
        cluster_.newest_controller() == nullptr) {
      ++it;
      continue;
    }
    const bool was_lied_to = std::ranges::any_of(
        cached.counted, [&](const auto& one) { return group.replicas[one.first].lost_flag; });
    for (const auto& [id, incarnation] : cached.counted) {
      const auto why = why_not_lost(group, partition.key(), entry, id, incarnation);
      if (!why || was_lied_to) continue;
      return blame(
          violated(kHeldStays,
                   "entry {} of term {} was acknowledged from memory and is lost, although broker "
                   "{} was counted for it and {}",
                   entry.index.value, entry.term.value, id.node.value, *why)
              .about(entry_at(entry.index.value))
              .about(record_at(cached.base.value))
              .seen(fmt::format("n{}", cached.by.value), "acknowledges the entry", cached.at)
              .seen(fmt::format("n{}", raft.self().node.value),
                    fmt::format("has committed entry {} of term {} without it", raft.commit().value,
                                committed_in.value)),
          partition);
    }
    ++lost_;
    group.has_lost = true;
    if (const auto batch = group.batches.find(entry); batch != group.batches.end())
      on_excused_loss(partition, batch->second, cached.base < group.delivered[entry.term]);
    it = group.cached.erase(it);
  }
}

}  // namespace taffrail::sim
