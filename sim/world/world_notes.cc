#include "sim/world/world_notes.h"

#include <algorithm>
#include <map>
#include <string>

#include "base/text/strings.h"

namespace taffrail::sim {
namespace {

const NoteKind kNoteStart("world.start");
const NoteKind kNoteKill("world.kill");
const NoteKind kNoteStop("world.stop");
const NoteKind kNotePowerCut("world.power_cut");
const NoteKind kNoteLoss("world.loss");
const NoteKind kNotePause("world.pause");
const NoteKind kNoteResume("world.resume");
const NoteKind kNoteWipe("world.wipe");
const NoteKind kNoteDiskFault("world.disk_fault");
const NoteKind kNoteWarning("world.warning");

using FileContents = std::map<std::string, std::string>;

// The files as a process would read them. An unreadable page counts as zeros.
FileContents contents_of(const DiskImage& image) {
  FileContents contents;
  for (const auto& [path, file] : image.files()) {
    std::string& bytes = contents[path];
    bytes.resize(file->size());
    for (size_t at = 0; at < bytes.size(); at += kPageBytes)
      (void)file->read(at, {reinterpret_cast<uint8_t*>(&bytes[at]),
                            std::min<size_t>(kPageBytes, bytes.size() - at)});
  }
  return contents;
}

void describe_loss(Note& note, const std::string& path, const std::string& had,
                   const std::string& has) {
  const auto first = std::ranges::mismatch(had, has).in1 - had.begin();
  auto end = std::ssize(had);
  if (had.size() == has.size())
    while (had[static_cast<size_t>(end - 1)] == has[static_cast<size_t>(end - 1)]) --end;
  if (first == end) {
    note.says("gets back the end of {}, whose truncation was not synced", path)
        .about(subject::file(path));
    return;
  }
  note.says("loses unsynced data within bytes {}..{} of {}", first, end - 1, path)
      .about(subject::file(path, first, end - 1));
  if (has.size() < had.size()) note.text += fmt::format(", which now has {} bytes", has.size());
}

void note_losses(World& world, NodeId node, const FileContents& before, const FileContents& after) {
  for (const auto& file : before) {
    const std::string& path = file.first;
    const auto now = after.find(path);
    if (now != after.end() && now->second == file.second) continue;
    world.note(kNoteLoss, node, [&](Note& note) {
      if (now != after.end()) return describe_loss(note, path, file.second, now->second);
      note.says("loses all of {}, whose name or content was not synced", path)
          .about(subject::file(path));
    });
  }
  for (const auto& file : after)
    if (!before.contains(file.first))
      world.note(kNoteLoss, node, [&](Note& note) {
        note.says("gets back {}, whose removal or renaming was not synced", file.first)
            .about(subject::file(file.first));
      });
}

}  // namespace

bool is_made_only_in_recordings(const NoteKind& kind) {
  return &kind == &kNoteLoss || &kind == &kNoteWarning;
}

void note_started(World& world, NodeId node, uint32_t shards) {
  world.note(kNoteStart, node, [&](Note& note) {
    note.says("starts with {}", count_of(shards, "shard")).value("shards", shards);
  });
}

void note_ended(World& world, NodeId node, std::string_view reason) {
  if (reason.empty())
    return world.note(kNoteKill, node, [](Note& note) { note.says("is killed"); });
  world.note(kNoteStop, node, [&](Note& note) { note.says("stops by itself: {}", reason); });
}

void note_paused(World& world, NodeId node, bool paused) {
  world.note(paused ? kNotePause : kNoteResume, node,
             [&](Note& note) { note.text = paused ? "is paused" : "resumes"; });
}

void note_wiped(World& world, NodeId node, uint32_t disk) {
  world.note(kNoteWipe, node,
             [&](Note& note) { note.says("gets an empty disk as data directory {}", disk + 1); });
}

void note_disk_fault(World& world, NodeId node, const SimDisk::Hit& hit) {
  world.note(kNoteDiskFault, node, [&](Note& note) {
    const auto first = static_cast<int64_t>(hit.position);
    const int64_t last = first + static_cast<int64_t>(hit.size) - 1;
    if (hit.size == 0)
      note.says("{} {}", hit.what, hit.path).about(subject::file(hit.path));
    else
      note.says("{} bytes {}..{} of {}", hit.what, first, last, hit.path)
          .about(subject::file(hit.path, first, last));
  });
}

void note_warning(World& world, NodeId node, std::string_view component, std::string_view line) {
  world.note(kNoteWarning, node, [&](Note& note) { note.says("warns ({}): {}", component, line); });
}

void cut_power_of_disks(World& world, NodeId node) {
  world.note(kNotePowerCut, node, [](Note& note) { note.says("loses power"); });
  for (uint32_t i = 0; i < world.disk_count(node); ++i) {
    SimDisk& disk = world.disk(node, i);
    const FileContents before = world.is_recording() ? contents_of(disk.image()) : FileContents();
    disk.power_cut();
    if (world.is_recording()) note_losses(world, node, before, contents_of(disk.image()));
  }
}

}  // namespace taffrail::sim
