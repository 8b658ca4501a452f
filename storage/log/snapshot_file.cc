#include "storage/log/snapshot_file.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/key_bytes.h"
#include "runtime/limit.h"
#include "storage/checkpointer.h"
#include "storage/log/frames.h"
#include "storage/notes.h"
#include "storage/read_damaged.h"
#include "storage/wal/files.h"

namespace taffrail {
namespace {

const NoteKind kNoteSaveSnapshot("log.snapshot");

constexpr uint32_t kSnapshotMagic = 0x5446534e;  // "TFSN"
constexpr uint16_t kSnapshotVersion = 1;
constexpr ByteCount kSnapshotSizeMax = 4ull << 30;
constexpr ByteCount kSnapshotBytesPerTurn = 1_MiB;

// I-S11: no log start moves without a snapshot, so a full disk would otherwise stay full.
Result<> replace_snapshot_file(Task& task, LogHome& home, ByteView bytes) {
  constexpr ByteCount kDirectoryBytes = 8_KiB;
  Store& store = home.store();
  const auto replace = [&]() -> Result<> {
    TRY(home.make_directory(task));
    return replace_file(task, store.runtime().disk(), home.directory() + "/snapshot", bytes);
  };
  Result<> replaced = replace();
  if (replaced || replaced.error().code != Errc::kNoSpace) return replaced;
  TRY(store.wal().files().lend_reserve(task, bytes.size() + kDirectoryBytes, replaced.error()));
  return replace();
}

}  // namespace

Result<> SnapshotFile::write(Task& task, const Snapshot& snapshot, LogFrames& frames) {
  Store& store = home_.store();
  CHECK(store.checkpointer().files_are_locked(), "one fiber at a time changes files");
  ByteWriter out;
  out.u32(kSnapshotMagic);
  out.u16(kSnapshotVersion);
  out.u16(0);
  write_key(out, home_.key());
  out.i64(snapshot.last.index.value);
  out.i64(snapshot.last.term.value);
  out.i64(snapshot.next_offset.value);
  out.u32(static_cast<uint32_t>(snapshot.state.size()));
  uint32_t crc = crc32c(out.view());
  out.reserve(out.size() + snapshot.state.size() + sizeof crc);
  for (ByteView rest = snapshot.state.view(); !rest.empty();) {
    if (snapshot.state.size() > drawn_limit(store.runtime(), "turns", kSnapshotBytesPerTurn, 0)) {
      const LowPriority low_priority(task);
      task.scheduler().yield(task);
    }
    const ByteView piece = rest.first(std::min<size_t>(rest.size(), kSnapshotBytesPerTurn));
    out.bytes(piece);
    crc = crc32c(piece, crc);
    rest = rest.subspan(piece.size());
  }
  out.u32(crc);
  store.runtime().note(kNoteSaveSnapshot, [&](Note& note) {
    note.says("writes a snapshot of {} up to {}, before offset {}", home_.key().text(),
              entry_text(snapshot.last), snapshot.next_offset.value)
        .about(subject::entries(home_.key().text(), snapshot.last.index.value,
                                snapshot.last.index.value))
        .about(subject::file(home_.directory() + "/snapshot"));
  });
  // A start takes a file for damaged if it is older than the state frame says.
  if (id_ && snapshot.last.index < id_->index) {
    id_ = snapshot.last;
    TRY(store.wal().wait_durable(task, frames.queue_state()));
  }
  TRY(replace_snapshot_file(task, home_, out.view()));
  id_ = snapshot.last;
  damaged_ = false;
  return {};
}

Result<> SnapshotFile::check(Task& task) {
  const std::optional<EntryId> checked = id_;
  if (!checked) return {};
  const Result<Snapshot> found = read(task);
  if (found) return {};
  // Another may have taken its place meanwhile.
  if (found.error().code == Errc::kCorrupt && id_ == checked) damaged_ = true;
  return std::unexpected(found.error());
}

Result<Snapshot> SnapshotFile::read(Task& task) {
  if (!id_) return fail(Errc::kNotFound, fmt::format("{} has no snapshot", home_.key().text()));
  return read_snapshot_file(task, home_.store().runtime().disk(), home_.directory(), home_.key(),
                            *id_);
}

Result<Snapshot> read_snapshot_file(Task& task, Disk& disk, const std::string& directory,
                                    PartitionKey log, EntryId wanted) {
  const std::string path = directory + "/snapshot";
  auto opened = disk.open(task, path, OpenMode::kRead);
  // The log says that there is one.
  if (!opened && opened.error().code == Errc::kNotFound)
    return fail(Errc::kCorrupt, fmt::format("{} is missing", path));
  const auto file = TRY(std::move(opened));
  const Slice bytes =
      TRY(read_damaged(task, *file, 0, std::min(TRY(file->size(task)), kSnapshotSizeMax)));
  ByteReader in(bytes.view());
  Snapshot snapshot;
  const uint32_t magic = in.u32();
  const uint16_t version = in.u16();
  in.u16();
  const PartitionKey key = read_key(in);
  snapshot.last.index = LogIndex(in.i64());
  snapshot.last.term = Term(in.i64());
  snapshot.next_offset = Offset(in.i64());
  const ByteView state = in.sized();
  const uint32_t crc = in.u32();
  if (!in.done() || magic != kSnapshotMagic ||
      crc != crc32c(bytes.view().first(bytes.size() - 4))) {
    return fail(Errc::kCorrupt,
                fmt::format("the snapshot {} is damaged: its checksum does not match", path));
  }
  if (version != kSnapshotVersion)
    return fail(Errc::kUnsupported,
                fmt::format("{} has format {}, but this version reads only up to format {}: start "
                            "the version that wrote it, or a newer one",
                            path, version, kSnapshotVersion));
  // A newer one than the state frame names is fine: the crash came between the two.
  if (key != log || snapshot.last.index < wanted.index)
    return fail(Errc::kCorrupt,
                fmt::format("{} is a snapshot of {} at entry {}, but entry {} was expected", path,
                            key.text(), snapshot.last.index.value, wanted.index.value));
  snapshot.state = bytes.sub(static_cast<size_t>(state.data() - bytes.data()), state.size());
  return snapshot;
}

}  // namespace taffrail
