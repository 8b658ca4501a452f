#include "sim/explore/explain_kinds.h"

#include <algorithm>
#include <utility>

#include "sim/explore/explain_rank.h"

namespace taffrail::sim {
namespace {

constexpr std::pair<StepEffect, std::string_view> kStepEffects[] = {
    {StepEffect::kNone, "world.start world.resume world.fault_end world.check"},
    {StepEffect::kRelays,
     "api.cross_shards api.dispatch controller.open coordinator.append journal.write "
     "log.create log.caching_flag partition.serve "
     "node.enter_cluster node.open_replica partition.compact partition.high_watermark "
     "partition.open queue.wake raft.append_reply raft.learn_commit raft.poll_answer "
     "raft.pre_vote raft.propose raft.replicate raft.request_vote raft.vote_reply segment.roll "
     "segment.sync segment.write txn.send_join txn.send_marker txn.marker_confirmed wal.grow "
     "wal.roll wal.write wal.sync data.write"},
    {StepEffect::kReports,
     "api.error api.fetch api.list_offsets group.reply offset.fetch offset.refuse "
     "partition.refuse raft.ack raft.refuse_vote raft.reject raft.report_held raft.send_vote "
     "partition.in_sync raft.confirm txn.refuse txn.reply"},
    // Compaction passes over every record, but changes only those that it drops.
    {StepEffect::kReports,
     "compaction.pass compaction.swap partition.forget_tombstones partition.plan_compaction"},
    {StepEffect::kChanges, "client.late_request"},
    {StepEffect::kRebuilds,
     "coordinator.load group.delete log.delete node.remove_replica offset.delete offset.expire "
     "partition.expire_producer partition.load_producers partition.log_start raft.end_doubt "
     "raft.install_snapshot raft.repair raft.truncate raft.unclean recovery.log registry.reload "
     "reshard.copy txn.abort_orphan txn.expire txn.timeout"},
    {StepEffect::kAlarms,
     "compaction.damage coordinator.broken log.hole node.directory_failed partition.give_up "
     "partition.lost_marker raft.dispute raft.doubt raft.quarantine recovery.damage "
     "wal.disk_full wal.fail world.warning"},
};

constexpr std::string_view kDeterminedByLog =
    "controller.apply partition.apply_marker partition.expire_producer partition.save_producers";

constexpr auto kOnAnyMachine = StepInput::From::kAnyMachine;
constexpr auto kOnAnySubject = StepInput::From::kAnySubject;
constexpr StepInput kStepInputs[] = {
    // Storage.
    {"recovery.log", "wal.sync"},
    {"recovery.log raft.doubt", "recovery.damage"},
    {"recovery.damage", "wal.release", kOnAnySubject},
    {"segment.delete", "log.start"},
    {"log.hole", "data.punch data.reclaim", kOnAnySubject},
    {"log.start", "log.snapshot"},
    {"compaction.drop compaction.swap", "compaction.pass"},
    {"compaction.pass", "partition.plan_compaction"},
    {"compaction.pass", "partition.forget_tombstones", kOnAnyMachine},
    // Consensus.
    {"raft.ack", "wal.sync data.write"},
    {"raft.commit", "raft.append_reply"},
    {"raft.send_vote", "journal.write"},
    {"raft.vote raft.term", "raft.term recovery.log"},
    {"raft.truncate", "raft.open_term", kOnAnyMachine},
    {"raft.end_doubt", "raft.doubt"},
    {"raft.doubt", "recovery.log"},
    // Partitions.
    {"partition.load_producers", "partition.save_producers raft.install_snapshot"},
    {"partition.acknowledge", "partition.append partition.duplicate"},
    {"partition.append partition.duplicate partition.refuse", "partition.append partition.marker",
     kOnAnyMachine},
    {"partition.append", "partition.joined"},
    {"partition.log_start", "partition.retention partition.delete_records", kOnAnyMachine},
    {"partition.expire_producer", "partition.propose_expiry", kOnAnyMachine},
    {"partition.retention partition.propose_expiry partition.forget_tombstones offset.expire "
     "txn.expire",
     "node.clearance", kOnAnySubject},
    // Transactions, groups and queues.
    {"partition.apply_marker", "partition.marker", kOnAnyMachine},
    {"partition.marker partition.repeated_marker txn.complete", "txn.prepare txn.abort_orphan",
     kOnAnyMachine},
    {"partition.joined txn.prepare", "txn.ongoing", kOnAnyMachine},
    {"offset.fetch offset.expire", "offset.commit offset.stage", kOnAnyMachine},
    {"offset.commit offset.stage offset.refuse group.fence group.assign", "group.generation",
     kOnAnyMachine},
    {"group.generation group.rebalance offset.expire", "group.join group.leave group.evict",
     kOnAnyMachine},
    {"queue.append", "queue.acknowledge queue.acquire queue.end_session queue.order"},
    {"queue.acquire", "queue.lead queue.order"},
    // The cluster.
    {"controller.apply", "controller.decide", kOnAnyMachine},
    {"balance.start", "balance.plan", kOnAnySubject},
};

}  // namespace

StepEffect effect_of_kind(std::string_view kind) {
  for (const auto& [effect, kinds] : kStepEffects)
    if (contains_word(kinds, kind)) return effect;
  if (kind.starts_with("world.")) return StepEffect::kFault;
  return kind.starts_with("client.") ? StepEffect::kReports : StepEffect::kChanges;
}

bool is_determined_by_log(std::string_view kind) { return contains_word(kDeterminedByLog, kind); }

std::span<const StepInput> step_inputs() { return kStepInputs; }

std::vector<std::string_view> explained_kinds() {
  std::vector<std::string_view> all = split_into_words(kDeterminedByLog);
  const auto add = [&](std::string_view kinds) {
    for (const std::string_view kind : split_into_words(kinds)) all.push_back(kind);
  };
  for (const auto& [effect, kinds] : kStepEffects) add(kinds);
  for (const StepInput& input : kStepInputs) {
    add(input.kinds);
    add(input.inputs);
  }
  return all;
}

std::vector<std::string_view> split_into_words(std::string_view text) {
  std::vector<std::string_view> words;
  for (size_t at = 0; at < text.size();) {
    const size_t end = std::min(text.find_first_of(" ,:;()\"\n", at), text.size());
    if (end > at) words.push_back(text.substr(at, end - at));
    at = end + 1;
  }
  return words;
}

}  // namespace taffrail::sim
