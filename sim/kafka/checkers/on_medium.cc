#include "sim/kafka/checkers/on_medium.h"

#include <fmt/core.h>

#include "base/crc32c.h"
#include "storage/recovery/reshard.h"
#include "storage/store.h"
#include "storage/wal/format.h"

namespace taffrail::sim {

SimDisk& disk_of_log(SimCluster& cluster, uint32_t broker, const PartitionKey& key) {
  World& world = cluster.world();
  const NodeId node = cluster.broker(broker);
  return world.disk(node, directory_of(key, world.disk_count(node)));
}

OnMedium durable_frame(SimDisk& disk, const Log::Place& place, const WalOwner& owner) {
  OnMedium found;
  if (place.segment == 0) return found;
  const Result<InodeRef> file = disk.image().find(place.file);
  if (!file) return found;
  const auto content = [&](uint64_t at, uint64_t size) {
    return unstamp_wal(as_bytes((*file)->read_durable(at, wal_span(at, size))), at);
  };
  const auto header = parse_wal_frame_header(owner, place.segment,
                                             content(place.offset, kWalFrameHeaderSize).view());
  found.harmed = (*file)->harmed(
      place.offset,
      wal_span(place.offset, kWalFrameHeaderSize + (header ? header->payload_size : 0)));
  if (!header) return found;
  found.payload =
      as_text(content(wal_advance(place.offset, kWalFrameHeaderSize), header->payload_size).view());
  if (found.payload.size() == header->payload_size &&
      crc32c(as_bytes(found.payload)) == header->frame.payload_crc)
    found.frame = header->frame;
  if (!found.frame || found.frame->kind != FrameKind::kPlacedEntry) return found;
  // I-S14: the entry is durable only if the bytes at its place are.
  const PlacedBatch batch = *PlacedBatch::decode(as_bytes(found.payload));
  const Result<InodeRef> data = disk.image().find(
      fmt::format("{}/data/{}", shard_directory(owner.shard), data_file_name(batch.place.file)));
  found.frame->kind = FrameKind::kEntry;
  found.frame->payload_crc = batch.crc;
  found.harmed = found.harmed || (data && (*data)->harmed(batch.place.position, batch.place.size));
  if (!data ||
      crc32c(as_bytes((*data)->read_durable(batch.place.position, batch.place.size))) != batch.crc)
    found.frame.reset();
  return found;
}

bool has_durable_hard_state(SimDisk& disk, const Log& log, const HardState& wanted) {
  const WalOwner& owner = log.store().options().owner;
  const auto [own, whole] = log.places_of_hard_state();
  const OnMedium one = durable_frame(disk, own, owner);
  if (one.frame)
    if (const auto state = decode_hard_state(as_bytes(one.payload)); state && *state == wanted)
      return true;
  const OnMedium all = durable_frame(disk, whole, owner);
  if (all.frame)
    if (const auto state = decode_log_state(as_bytes(all.payload)); state && state->hard == wanted)
      return true;
  return one.harmed || all.harmed;
}

bool has_durable_caching_flag(SimDisk& disk, const Log& log) {
  const OnMedium found =
      durable_frame(disk, log.places_of_hard_state().second, log.store().options().owner);
  // A misdirected write may have put another intact frame in its place.
  if (!found.frame || found.harmed) return found.harmed;
  const Result<LogState> state = decode_log_state(as_bytes(found.payload));
  return state && state->caching;
}

bool never_lied(const SimDisk& disk) {
  return disk.faults().lost_writes + disk.faults().misdirected_writes == 0;
}

bool unharmed(const SimDisk& disk) {
  const DiskFaultStats& faults = disk.faults();
  return never_lied(disk) &&
         faults.rotten_pages + faults.spoiled_pages + faults.failed_reads + faults.taken_files == 0;
}

}  // namespace taffrail::sim
