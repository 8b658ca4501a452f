#include "node/startup/shard_count.h"

#include <fmt/core.h>

#include <algorithm>

#include "consensus/raft/configuration.h"
#include "storage/recovery/reshard.h"

namespace taffrail {

StoreOptions store_options(const NodeConfig& config, const NodeIdentity& identity, ShardId shard) {
  StoreOptions options;
  options.directory = shard_directory(shard.value);
  options.owner = {identity.replica.disk, shard.value};
  // The cluster id is saved only after all the directory's stores have been opened.
  options.used_before = !identity.cluster.is_zero();
  options.is_sole_voter = [self = identity.replica](ByteView payload) {
    const Result<Configuration> members = decode_configuration(payload);
    return members && members->all_voters() == std::vector{self};
  };
  options.wal_segment_bytes = config.storage.wal_segment_bytes;
  options.wal_segments_kept = config.storage.wal_segments_kept;
  const uint32_t scale = config.storage.scale_down;
  options.wal_first_segment_bytes = std::min(
      std::max(options.wal_first_segment_bytes / scale, 16_KiB), options.wal_segment_bytes);
  // Only simulated nodes have files below 1 MiB. Unless they are scaled down, they keep as many as
  // they are configured to.
  options.wal_small_segment_bytes = std::clamp(options.wal_small_segment_bytes / scale, 16_KiB,
                                               std::max(options.wal_segment_bytes, 1_MiB));
  options.arena_bytes = config.storage.memory;
  options.chunk_bytes = config.storage.flush_bytes;
  options.segment_bytes = config.storage.segment_bytes;
  options.slow_disk_after = config.slow_disk_after;
  // A start verifies the last few data files of each shard, so more shards have smaller ones.
  options.data_file_bytes = std::max(options.data_file_bytes / config.shards, 16_MiB) / scale;
  options.run_bytes_min = std::max<ByteCount>(options.run_bytes_min / scale, 1);
  options.runs_bytes_min /= scale;
  options.send_bytes_min /= scale;
  options.wal_frames_kept = std::max<uint64_t>(options.wal_frames_kept / scale, 64);
  options.holes_after = options.holes_after / scale;
  options.spare_kept = std::min(options.spare_kept, options.holes_after * 2);
  if (!config.storage.write_once) options.data_file_bytes = 0;
  if (!config.storage.sendfile) options.send_bytes_min = 0;
  return options;
}

namespace {

const NoteKind kNoteReshard("node.reshard");
const NoteKind kNoteFinishReshard("node.finish_reshard");

// Behind the point of no return: now, or where an earlier start was cut short.
Result<> finish(Task& task, Runtime& runtime, NodeIdentity& identity) {
  runtime.note(kNoteFinishReshard, [&](Note& note) {
    note.says("replaces the logs of {} shards by those of {}", identity.moving, identity.shards)
        .about(subject::file(std::string(kIdentityFile)));
  });
  const Result<> finished = finish_reshard(task, runtime, identity.moving, identity.shards);
  if (!finished)
    return fail(finished.error(),
                fmt::format("the move of the logs from {} shard(s) to {} is unfinished. No data is "
                            "lost, and the next start continues the move, whatever node.shards is",
                            identity.moving, identity.shards));
  identity.moving = 0;
  return save_identity(task, runtime, identity);
}

}  // namespace

Result<> match_shards(Task& task, Runtime& runtime, NodeIdentity& identity,
                      const StoreOptions& options) {
  Disk& disk = runtime.disk();
  if (identity.moving != 0) {
    TRY(finish(task, runtime, identity));
  } else if (TRY(reshard_left_behind(task, disk))) {
    TRY(discard_reshard(task, disk));
  }
  const uint32_t wanted = runtime.shard_count();
  if (identity.shards == wanted) return {};

  runtime.note(kNoteReshard, [&](Note& note) {
    note.says("begins to move its logs from {} shards to {}", identity.shards, wanted)
        .about(subject::file(std::string(kIdentityFile)));
  });
  NodeIdentity next = identity;
  next.shards = wanted;
  next.moving = identity.shards;
  if (const Result<> prepared = prepare_reshard(task, runtime, options, identity.shards, wanted);
      !prepared) {
    // Free the space, in case the disk was full. What cannot be removed now goes at the next start.
    if (!task.cancelled()) (void)discard_reshard(task, disk);
    return fail(prepared.error(),
                fmt::format("the logs of {0} shard(s) could not be moved to {1}, and are "
                            "unchanged. Fix the following error, or set node.shards to {0} again",
                            identity.shards, wanted));
  }
  TRY(save_identity(task, runtime, next));
  identity = next;
  return finish(task, runtime, identity);
}

}  // namespace taffrail
