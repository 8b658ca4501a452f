#include "sim/kafka/checkers/loss_judge.h"

#include <algorithm>
#include <utility>

#include "api/trash.h"
#include "base/text/numbers.h"
#include "controller/controller.h"
#include "controller/image/rewinds.h"
#include "node/shard/shard.h"
#include "sim/kafka/checkers/facts.h"
#include "sim/kafka/checkers/on_medium.h"
#include "sim/kafka/checkers/stored_logs.h"

namespace taffrail::sim {
namespace {

InodeRef root_of_disk(SimCluster& cluster, uint32_t broker, const PartitionKey& key) {
  return disk_of_log(cluster, broker, key).image().parent_of("file").value().first;
}

bool calls_stray(SimCluster& cluster, uint32_t broker, const PartitionKey& key) {
  return std::ranges::any_of(cluster.node(broker)->shards(), [&](BrokerShard* shard) {
    return std::ranges::count(shard->trash().strays(), key) > 0;
  });
}

Hole hole_in(const Note& note) {
  Hole hole{static_cast<GivenUp>(note.values.at(0).second)};
  for (const Subject& subject : note.subjects) {
    if (subject.kind == "entries")
      std::tie(hole.first, hole.end) =
          std::pair(LogIndex(subject.first), LogIndex(subject.last + 1));
    if (subject.kind == "offsets")
      std::tie(hole.base, hole.next) = std::pair(Offset(subject.first), Offset(subject.last + 1));
    if (subject.kind == "producer")
      hole.producer = ProducerId(parse_number<int64_t>(subject.name).value());
  }
  return hole;
}

}  // namespace

LossJudge::LossJudge(SimCluster& cluster, AppliedLogs& applied)
    : cluster_(cluster), applied_(applied), damaged_(cluster.broker_count()) {}

void LossJudge::begin() {
  // A broker's recovery removes the evidence.
  cluster_.on_start = [self = self_, other = cluster_.on_start](uint32_t broker) {
    if (other) other(broker);
    if (*self != nullptr && (*self)->damaged_[broker]) (*self)->survey();
  };
  cluster_.on_metadata = [self = self_, other = cluster_.on_metadata](uint32_t broker,
                                                                      const Entry* entry) {
    if (other) other(broker, entry);
    if (*self != nullptr) (*self)->note_topics(broker, entry == nullptr);
  };
  World& world = cluster_.world();
  world.read_notes(*NoteKind::find("partition.give_up"), [self = self_](NodeId, const Note& note) {
    if (*self != nullptr) (*self)->see_announcement(note);
  });
  for (const char* kind : {"raft.doubt", "raft.unclean"})
    world.read_notes(*NoteKind::find(kind), [self = self_](NodeId, const Note& note) {
      if (*self != nullptr) (*self)->warned_.insert(note.subjects.at(0).name);
    });
}

void LossJudge::note_damage(uint32_t broker, bool careful) {
  damaged_[broker] = true;
  is_open_ |= !careful;
}

void LossJudge::write_off(std::set<uint32_t> brokers) {
  written_off_ = std::move(brokers);
  is_open_ |= !written_off_.empty();
  is_ordered_ = true;
}

void LossJudge::blame(Violation violation, const PartitionKey& key) {
  if (wrong_) return;
  wrong_ = in_partition(std::move(violation), key.text());
  wrong_->at = cluster_.world().now();
}

// The leader has not changed its log yet. In a compacted file, and where unconfirmed records are
// taken, only the missed batches count as lost. The audit judges the absence of the others.
void LossJudge::see_announcement(const Note& note) {
  const std::map<PartitionKey, Committed> groups = committed();
  const auto group = std::ranges::find(groups, note.subjects.at(0).name,
                                       [](const auto& one) { return one.first.text(); });
  if (group == groups.end()) return;  // It is a log of another cluster.
  const PartitionKey key = group->first;
  const Hole hole = hole_in(note);
  survey();
  if (!is_beyond_promise(key))
    return blame(
        violated("needless-loss", "a broker {}, although most replicas are undamaged", note.text),
        key);
  if (hole.part == GivenUp::kUnconfirmed ||
      (hole.part == GivenUp::kRecords && hole.first == hole.end)) {
    for (const auto& [index, entry] : applied_[key])
      if (hole.holds(entry.meta.base_offset) && has_missed(key, index))
        accept(key, {.base = entry.meta.base_offset, .next = entry.meta.next_offset()});
    if (hole.part == GivenUp::kRecords) return;
  }
  if (hole.part == GivenUp::kState && !groups_.at(key).front_lost)
    return blame(violated("needless-loss",
                          "an unclean election gives up the state before entry {}, although a disk "
                          "holds it",
                          hole.end.value),
                 key);
  if (hole.part != GivenUp::kRecords) return accept(key, hole);
  if (const std::optional<LogIndex> held = first_needless(key, hole))
    return blame(
        violated("needless-loss", "an unclean election gives up entry {}, although a disk holds it",
                 held->value)
            .about(entry_at(held->value)),
        key);
  for (LogIndex index = hole.first; index < hole.end; ++index) {
    groups_[key].missed.insert(index);
    groups_[key].holes.insert(index);
  }
  accept(key, hole);
}

void LossJudge::accept(const PartitionKey& key, const Hole& hole) {
  groups_[key].has_lost = true;
  ++count_;
  applied_.try_emplace(key);
  if (listener != nullptr) listener->see_hole(key, hole);
}

bool LossJudge::give_up(const PartitionKey& key, LogIndex from) {
  if (!has_missed(key, from)) return false;
  if (key != kMetadataPartition) cuts_.emplace_back(key, from);
  put_back(key, from);
  return true;
}

void LossJudge::put_back(const PartitionKey& key, LogIndex from) {
  Group& group = groups_[key];
  group.missed.erase(group.missed.lower_bound(from), group.missed.end());
  group.holes.erase(group.holes.lower_bound(from), group.holes.end());
  group.prefix = std::min(group.prefix, from - 1);
  group.has_lost = true;
  ++count_;
  if (key == kMetadataPartition) return drop_topics(from);
  if (listener != nullptr) listener->see_cut(key, from, group.prefix);
  if (const auto log = applied_.find(key); log != applied_.end()) {
    for (auto lost = log->second.lower_bound(from); lost != log->second.end(); ++lost)
      group.cut_off.push_back(lost->second);
    log->second.erase(log->second.lower_bound(from), log->second.end());
  }
}

void LossJudge::note_topics(uint32_t broker, bool is_snapshot) {
  const Controller& controller = *cluster_.node(broker)->controller();
  const LogIndex entry = controller.applied();
  const ClusterImage& image = controller.image();
  // The metadata gives up a hole by a snapshot that lacks all entries from there on.
  if (is_snapshot && entry > topics_noted_ && has_gaps(kMetadataPartition)) {
    LogIndex kept;
    for (const auto& [id, topic] : topics_)
      if (image.find_topic(id) != nullptr) kept = std::max(kept, topic.created);
    for (const auto& [id, topic] : topics_) {
      if (image.find_topic(id) != nullptr || topic.is_deleted || topic.is_dropped) continue;
      const std::set<LogIndex>& missed = groups_.at(kMetadataPartition).missed;
      if (const auto from = missed.upper_bound(kept); from != missed.end())
        give_up(kMetadataPartition, *from);
      if (!topic.is_dropped)
        blame(violated("needless-loss",
                       "the metadata loses the topic {}, although the disks hold all entries up to "
                       "its creation",
                       topic.name)
                  .about(subject::topic(topic.name)),
              kMetadataPartition);
    }
  }
  if (is_retention_paused(image)) owes_pause_ = false;
  if (entry <= topics_noted_) return;
  topics_noted_ = entry;
  for (const auto& [id, topic] : image.topics())
    if (!topics_.contains(id)) topics_[id] = {topic.name, entry};
  for (auto& [id, topic] : topics_)
    if (!topic.is_dropped) {
      topic.is_deleted = image.find_topic(id) == nullptr;
      if (topic.is_deleted) topic.deleted = std::min(topic.deleted, entry);
    }
}

void LossJudge::drop_topics(LogIndex from) {
  owes_pause_ = true;
  if (on_metadata_cut) on_metadata_cut(from - 1);
  topics_noted_ = std::min(topics_noted_, from - 1);
  for (auto& [id, topic] : topics_) {
    if (topic.is_deleted && topic.deleted >= from && !std::exchange(topic.is_revived, true) &&
        listener != nullptr)
      listener->see_revived(id);
    if (topic.created >= from && !std::exchange(topic.is_dropped, true) && listener != nullptr)
      listener->see_dropped(id);
  }
  for (uint32_t broker = 0; broker < cluster_.broker_count(); ++broker)
    for (const auto& [key, log] : read_stored_logs(cluster_.world(), cluster_.broker(broker)))
      if (const auto topic = topics_.find(key.topic); topic != topics_.end() &&
                                                      topic->second.is_dropped &&
                                                      !topic->second.is_deleted && log.state)
        strays_[{key, broker}] = root_of_disk(cluster_, broker, key);
}

std::optional<Violation> LossJudge::look() {
  for (const auto& [key, from] : std::exchange(cuts_, {}))
    if (!warned_.contains(key.text()))
      blame(violated("silent-loss",
                     "a leader lacks the committed entries from {} on, and no broker has reported "
                     "that the end of the log may be lost",
                     from.value)
                .about(entry_at(from.value)),
            key);
  return wrong_;
}

std::optional<Violation> LossJudge::check_settled(bool can_pause) const {
  // A lost entry may have lengthened a retention.
  if (owes_pause_ && can_pause)
    return violated("unpaused", "the metadata has lost entries, and {} was not set",
                    kRetentionPausedConfig)
        .about(subject::log(kMetadataPartition.text()));
  std::map<uint32_t, StoredLogs> disks;
  for (const auto& [stray, root] : strays_) {
    const auto& [key, broker] = stray;
    if (root != root_of_disk(cluster_, broker, key)) continue;
    if (!disks.contains(broker))
      disks[broker] = read_stored_logs(cluster_.world(), cluster_.broker(broker));
    if (!disks[broker][key].state ||
        (cluster_.serving(broker) && !calls_stray(cluster_, broker, key)))
      return violated("lost-log",
                      "broker {} has deleted or trashed its log of {}-{}, and no record says so",
                      broker + 1, topics_.at(key.topic).name, key.partition)
          .about(subject::log(key.text()));
  }
  return std::nullopt;
}

bool LossJudge::has_missed(const PartitionKey& key, LogIndex index) const {
  return groups_.contains(key) && groups_.at(key).missed.contains(index);
}

bool LossJudge::has_gaps(const PartitionKey& key) const {
  return groups_.contains(key) && (groups_.at(key).front_lost || !groups_.at(key).holes.empty());
}

std::span<const Entry> LossJudge::cut_off(const PartitionKey& key) const {
  if (!groups_.contains(key)) return {};
  return groups_.at(key).cut_off;
}

bool LossJudge::has_lost(const PartitionKey& key) const {
  return groups_.contains(key) && groups_.at(key).has_lost;
}

bool LossJudge::has_lost(std::string_view topic) const {
  return is_dropped(topic) || std::ranges::any_of(groups_, [&](const auto& group) {
           const auto of = topics_.find(group.first.topic);
           return group.second.has_lost && of != topics_.end() && of->second.name == topic;
         });
}

bool LossJudge::is_dropped(std::string_view topic) const {
  return std::ranges::any_of(
      topics_, [&](const auto& one) { return one.second.name == topic && one.second.is_dropped; });
}

}  // namespace taffrail::sim
