#include "sim/kafka/aimed/ruin.h"

#include "sim/kafka/checkers/loss_judge.h"
#include "sim/kafka/checkers/on_medium.h"
#include "sim/kafka/checkers/stored_logs.h"
#include "sim/kafka/kafka_faults.h"

namespace taffrail::sim {
namespace {

// Returns all copies of the entry that lies `per_cent` of the way through that part of the log.
std::vector<StoredLog::Place> places_to_ruin(const StoredLog& log, RuinIn in, uint64_t per_cent) {
  if (!log.state) return {};
  if (in == RuinIn::kSnapshot && log.snapshot) return {*log.snapshot};
  StoredLog::Entries entries;
  if (in == RuinIn::kSegment) {
    entries = log.in_compacted;
    for (const auto& one : log.in_segments)
      if (one.first > log.state->prefix.index && !log.ends_without(one.first)) entries.insert(one);
  }
  if (entries.empty())
    for (const auto& one : log.in_wal)
      if (log.ends_without(one.first)) entries.insert(one);
  if (entries.empty()) return {};
  const LogIndex chosen =
      std::next(entries.begin(), static_cast<int64_t>(entries.size() * per_cent / 100))->first;
  std::vector<StoredLog::Place> places;
  for (const auto& [index, entry] : entries)
    if (index == chosen) places.push_back(entry.place);
  return places;
}

}  // namespace

void ruin(SimCluster& cluster, Nemesis& nemesis, LossJudge& losses, const Fault& fault,
          const PartitionKey& key) {
  World& world = cluster.world();
  Stream& draws = world.stream(StreamKind::kFault, fault.id);
  const RuinIn in{fault.words[0]};
  uint64_t per_cent = draws.draw(100, "which entry");
  const uint32_t reach = draws.hits(1, 2, "beyond the header") ? 160 : 16;
  for (const uint32_t broker : fault.nodes) {
    losses.note_damage(broker, /*careful=*/false);
    nemesis.begin({fault.id,
                   in == RuinIn::kDisk ? FaultKind::kWipe : FaultKind::kPowerCut,
                   world.now(),
                   fault.duration,
                   {broker}});
    if (in == RuinIn::kDisk) nemesis.took(fault.kind);
    SimDisk& disk = disk_of_log(cluster, broker, key);
    for (const auto& place : places_to_ruin(read_stored_logs(disk.image())[key], in, per_cent))
      if (disk.rot_at(place.path, place.position, reach, 1, draws)) nemesis.took(fault.kind);
    if (draws.hits(1, 3, "another entry on the next broker"))
      per_cent = draws.draw(100, "which entry");
  }
  losses.survey();
}

}  // namespace taffrail::sim
