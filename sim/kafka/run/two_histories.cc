// I-R20: after the verdict, a follower commits an entry that has the leader's index and term but
// other contents, among many equal entries. It has to report that, also after a restart.
#include <algorithm>

#include "consensus/driver/histories.h"
#include "consensus/raft/wire.h"
#include "node/shard/shard.h"
#include "sim/kafka/checkers/on_medium.h"
#include "sim/kafka/checkers/stored_logs.h"
#include "sim/kafka/run/run.h"

namespace taffrail::sim {
namespace {

// It means "no time", as -1 does, and marks the entry.
constexpr int64_t kMarkedTime = -2;
constexpr size_t kEqualEntries = 20;

// Changes the time of the marked entry, behind the checksum of the link.
void alter_marked_entry(Slice body, std::optional<LogIndex>& altered) {
  ByteReader in(body);
  Result<RaftEnvelope> envelope = decode_envelope(in.sized());
  auto* append = envelope ? std::get_if<AppendRequest>(&envelope->message) : nullptr;
  if (append == nullptr) return;
  for (EntryMeta& meta : append->entries) {
    if (meta.kind != EntryKind::kNoop || meta.max_timestamp != kMarkedTime) continue;
    meta.max_timestamp = -1;
    altered = meta.index;
    std::ranges::copy(encode_envelope(*envelope), body.mutable_view().begin() + 4);
  }
}

void propose_marked_entry(BrokerShard& shard, const PartitionKey& key) {
  RaftGroup* group = shard.driver() == nullptr ? nullptr : shard.driver()->find(key);
  if (group == nullptr) return;
  std::vector<Entry> entries(2 * kEqualEntries + 1);
  for (Entry& entry : entries) entry.meta.base_offset = group->log().next_offset();
  entries[kEqualEntries].meta.max_timestamp = kMarkedTime;
  (void)group->propose(entries);
}

struct SplitLog {
  SimCluster& cluster;
  PartitionKey key;
  std::vector<uint32_t> others;  ///< The voters that hold the leader's entry.
  uint32_t victim = 0;

  // Earlier damage may end the victim's log at its next start, and it then copies the true entry.
  bool loses_entry(LogIndex index) const {
    const StoredLog log = read_stored_logs(disk_of_log(cluster, victim, key).image())[key];
    for (; index > LogIndex{} && log.ends_without(index); index = index - 1)
      if (!log.has(index, std::nullopt)) return true;
    return false;
  }

  std::optional<Violation> await_report(LogIndex index) const {
    const auto has_deleted = [&](uint32_t i) {
      const RaftGroup* group = cluster.replica(i, key);
      return group != nullptr && group->log().first_index() > index;
    };
    const auto has_reported = [&] {
      const RaftGroup* group = cluster.replica(victim, key);
      return group != nullptr && group->disputed_entry() == index &&
             group->quarantine().empty() == (others.size() < 2);
    };
    World& world = cluster.world();
    for (const Instant limit = world.now() + 60_s; !has_reported(); world.run_for(100_ms)) {
      if (world.failure() || has_deleted(victim) || std::ranges::any_of(others, has_deleted))
        return world.failure();
      if (world.now() > limit)
        return violated(
            kOneHistory,
            "broker {} has another entry {} of {} than {} other voters, and does not act on that",
            victim + 1, index.value, key.text(), others.size());
    }
    for (const uint32_t i : others)
      if (const RaftGroup* group = cluster.replica(i, key);
          group != nullptr && !group->quarantine().empty())
        return violated(kOneHistory,
                        "broker {} stops its replica of {}, although no majority differs from it",
                        i + 1, key.text());
    return std::nullopt;
  }

  // A replica that has stopped must not take part for a moment after the restart.
  std::optional<Violation> restart_victim() const {
    World& world = cluster.world();
    const auto group = [&] { return cluster.replica(victim, key); };
    const bool has_stopped = group() != nullptr && group()->quarantine() == kOneHistory;
    const auto is_stored = [&] { return group() == nullptr || group()->log().quarantined_at(); };
    if (has_stopped && !world.run_until(is_stored, 60_s))
      return violated(kOneHistory, "broker {} does not store the quarantine of {}", victim + 1,
                      key.text());
    world.kill(cluster.broker(victim));
    world.restart(cluster.broker(victim));
    if (has_stopped && world.run_until([&] { return group() != nullptr; }, 60_s) &&
        group()->quarantine().empty())
      return violated(kOneHistory, "broker {} has forgotten the quarantine of {} at its start",
                      victim + 1, key.text());
    return std::nullopt;
  }
};

}  // namespace

void Run::split_history() {
  const auto which = settings_.get<int>("end.two_histories");
  if (which == 0 || failed() || scenario_.run != RunKind::kSurvivable) return;
  const std::optional<PartitionKey> key = which == 1 ? strikes_.key_of(0) : kMetadataPartition;
  const std::optional<uint32_t> leader = key ? cluster_.leader_of(*key) : std::nullopt;
  if (!leader) return;
  const RaftGroup& led = *cluster_.replica(*leader, *key);
  SplitLog split{cluster_, *key, {*leader}};
  for (const ReplicaId& voter : led.configuration().voters) {
    const auto broker = static_cast<uint32_t>(voter.node.value) - 1;
    const RaftGroup* group = cluster_.serving(broker) ? cluster_.replica(broker, *key) : nullptr;
    if (group == nullptr || group->raft().self() != voter || !group->trouble().empty()) return;
    if (broker != *leader) split.others.push_back(broker);
  }
  if (split.others.size() < 2 || (which == 1 && led.log().next_offset() == Offset(0))) return;
  split.victim = split.others.back();
  split.others.pop_back();

  // The other oracles would object.
  cluster_.on_step = nullptr;
  cluster_.on_sent = nullptr;
  cluster_.on_metadata = nullptr;
  const auto altered = std::make_shared<std::optional<LogIndex>>();
  for (BrokerShard* shard : cluster_.node(split.victim)->shards())
    shard->on_raft_arrival = [altered](const Slice& body) { alter_marked_entry(body, *altered); };
  for (BrokerShard* shard : cluster_.node(*leader)->shards())
    shard->run("sim/split", [shard, key](Task&) { propose_marked_entry(*shard, *key); });
  const auto is_committed = [&] {
    const RaftGroup* group = cluster_.replica(split.victim, *key);
    return *altered && group != nullptr &&
           std::min(group->commit(), group->raft().durable()) >= **altered;
  };
  if (!world_.run_until(is_committed, 2_s)) return blame(world_.failure());
  blame(split.await_report(**altered));
  if (failed()) return;
  if (split.others.size() < 2 && split.loses_entry(**altered)) return;
  std::optional<Violation> wrong = split.restart_victim();
  if (!wrong) wrong = split.await_report(**altered);
  // Earlier damage to both copies of the identity shows only at this start.
  const bool needs_disk = losses().damaged()[split.victim] && !cluster_.serving(split.victim) &&
                          repairer_.refuses_start(split.victim);
  blame(needs_disk ? world_.failure() : wrong);
}

}  // namespace taffrail::sim
