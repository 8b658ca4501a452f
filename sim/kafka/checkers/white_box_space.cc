// Whether brokers give back the space of data files (I-S16), and that of a full disk (I-S11).

#include "node/shard/shard.h"
#include "partition/partition.h"
#include "sim/kafka/checkers/facts.h"
#include "sim/kafka/checkers/white_box.h"
#include "storage/checkpointer.h"
#include "storage/log/parts.h"
#include "storage/store.h"

namespace taffrail::sim {
namespace {

// By the disk's own list, so that a file which the store has forgotten counts too.
std::set<std::string> unnamed_data_files(SimCluster& cluster, uint32_t broker) {
  std::set<std::string> unnamed;
  if (!cluster.serving(broker)) return unnamed;
  for (BrokerShard* shard : cluster.node(broker)->shards()) {
    Store* store = shard->store();
    // With the default times, a run ends long before.
    if (store == nullptr || store->failed() || store->options().holes_after > 5_s) continue;
    const std::string directory = store->options().directory + "/data";
    DiskImage& image =
        cluster.world().disk(cluster.broker(broker), shard->runtime().directory()).image();
    for (const std::string& name : image.list(directory).value_or(std::vector<std::string>{})) {
      std::vector<DataPlace> places;
      for (const Log* log : store->logs())
        log->store().parts_of(*log).tail.add_places_in(parse_data_file_name(name).value_or(0),
                                                       places);
      if (places.empty()) unnamed.insert(directory + "/" + name);
    }
  }
  return unnamed;
}

// Whether the store has reserved far more than its next start needs.
bool has_ample_reserve(const DiskImage& image, Store& store) {
  ByteCount ample = 8 * store.options().wal_first_segment_bytes;
  for (const Log* log : store.logs()) ample += 2 * store.parts_of(*log).tail.rewrite_bytes();
  const std::string path = store.options().directory + "/wal/reserve";
  return std::ranges::any_of(image.files(), [&](const auto& file) {
    return file.first == path && file.second->size() >= ample;
  });
}

}  // namespace

// A compacted file is left out, because its copy needs more than a little space.
std::optional<Violation> WhiteBox::check_start_follows(uint32_t broker,
                                                       const Partition& partition) {
  if (!only_fills_a_disk) return std::nullopt;
  const Log& log = partition.log();
  const std::pair key(broker, log.key());
  Offset furthest;
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
    if (const RaftGroup* other = cluster_.replica(i, log.key());
        other != nullptr && !other->log().compacted())
      furthest = std::max(furthest, other->log().prefix_offset());
  if (furthest <= log.start_offset() || log.compacted() ||
      partition.group()->leader() == kNoBroker) {
    late_starts_.erase(key);
    return std::nullopt;
  }
  World& world = cluster_.world();
  const std::pair now(log.start_offset(), world.now());
  auto& late = late_starts_.try_emplace(key, now).first->second;
  if (late.first != now.first) late = now;
  const Delay& latency = world.knobs().net.latency;
  const Duration allowed = partition.group()->raft().options().election_timeout_max * 8 +
                           (latency.base + latency.jitter) * 40 + 3_s;
  if (world.now() <= late.second + allowed || !log.disk_full() ||
      !has_ample_reserve(disk_of(broker, log.key()).image(), log.store()))
    return std::nullopt;
  return violated("I-S11 a bad disk",
                  "broker {} keeps {} from offset {} on a full disk, {} ms after another replica "
                  "has deleted that record",
                  broker + 1, log.key().text(), late.first.value, (world.now() - late.second).ms());
}

// I-S11: a full disk does not keep the files below a durable start. The checkpointer waits only
// with the lock, or between two attempts. The looks span three such pauses.
std::optional<Violation> WhiteBox::check_freeing(uint32_t broker, const Log& log) {
  const std::pair key(broker, log.key());
  Store& store = log.store();
  const SegmentSet* files = log.disk_full() ? &store.parts_of(log).segments : nullptr;
  if (files == nullptr || files->all().empty() ||
      files->all().front()->next() > log.first_index() || is_stalled(broker) ||
      store.wal().failed() || !store.checkpointer().is_running() ||
      !store.checkpointer().wants_unlink() || store.checkpointer().files_are_locked()) {
    unfreed_.erase(key);
    return std::nullopt;
  }
  const Segment& oldest = *files->all().front();
  const Instant now = cluster_.world().now();
  Unfreed& unfreed = unfreed_[key];
  if (unfreed.segment != oldest.first()) unfreed = {oldest.first(), now};
  if (now < unfreed.seen + store.options().full_disk_retry / 10 ||
      store.wal().durable() < store.wal().last())
    return std::nullopt;
  unfreed.seen = now;
  if (++unfreed.looks <= 30) return std::nullopt;
  return as_late(violated("I-S11 a bad disk",
                          "broker {} keeps {} on a full disk, although the log starts after it",
                          broker + 1, oldest.path()));
}

std::optional<Violation> WhiteBox::check_reclaimed(const std::vector<bool>& damaged) {
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    if (damaged[i]) continue;
    std::set<std::string> left = unnamed_data_files(cluster_, i);
    for (int tries = 0; tries < 60 && !left.empty(); ++tries) {
      cluster_.world().run_for(1_s);
      const std::set<std::string> now = unnamed_data_files(cluster_, i);
      std::erase_if(left, [&](const std::string& path) { return !now.contains(path); });
    }
    if (!left.empty() && !cluster_.world().failure())
      return violated("I-S16 space", "broker {} keeps {}, which nothing has named for a minute",
                      i + 1, *left.begin());
  }
  return std::nullopt;
}

}  // namespace taffrail::sim
