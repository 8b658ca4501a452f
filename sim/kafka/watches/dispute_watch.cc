#include "sim/kafka/watches/dispute_watch.h"

#include <set>
#include <tuple>

#include "consensus/driver/histories.h"
#include "partition/partition.h"

namespace taffrail::sim {
namespace {

class DisputeWatch final : public Activity {
 public:
  explicit DisputeWatch(SimCluster& cluster) : cluster_(cluster) {}

  void count(std::map<std::string, uint64_t>& reached) const override {
    reached["two histories"] += reports();
  }

  std::optional<Violation> look() override {
    if (std::exchange(seen_, reports()) == reports()) return std::nullopt;
    for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
      if (cluster_.node(i) == nullptr) continue;
      if (auto found = check(i, kMetadataPartition)) return found;
      for (const Partition* partition : cluster_.node(i)->partitions())
        if (auto found = check(i, partition->key())) return found;
    }
    return std::nullopt;
  }

 private:
  uint64_t reports() const { return cluster_.world().noted(note_); }

  // After an accepted loss, a later term may commit an index again. No term is ever led twice.
  std::optional<Violation> check(uint32_t broker, const PartitionKey& key) {
    const RaftGroup* own = cluster_.replica(broker, key);
    const std::optional<LogIndex> index = own == nullptr ? std::nullopt : own->disputed_entry();
    if (!index || !judged_.emplace(broker, key, *index).second) return std::nullopt;
    for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
      const RaftGroup* other = cluster_.replica(i, key);
      if (other == nullptr || std::min(own->commit(), other->commit()) < *index) continue;
      const std::optional<Term> term = other->log().term_at(*index);
      if (term && term != own->log().term_at(*index)) return std::nullopt;
    }
    return violated(kOneHistory,
                    "broker {} reports two histories of {} at entry {}, but no replica has "
                    "committed that entry in another term",
                    broker + 1, key.text(), index->value)
        .about(subject::entries(key.text(), index->value, index->value));
  }

  SimCluster& cluster_;
  const NoteKind& note_ = *NoteKind::find("raft.dispute");
  uint64_t seen_ = 0;
  std::set<std::tuple<uint32_t, PartitionKey, LogIndex>> judged_;
};

}  // namespace

std::unique_ptr<Activity> make_dispute_watch(SimCluster& cluster) {
  return std::make_unique<DisputeWatch>(cluster);
}

}  // namespace taffrail::sim
