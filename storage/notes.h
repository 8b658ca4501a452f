// Phrases and subjects that the notes of storage and consensus share (runtime/note.h).
#pragma once

#include <span>
#include <string>

#include "base/entry.h"
#include "runtime/note.h"

namespace taffrail {

class Segment;
struct WalFrame;

/// "entry 12 of term 3".
std::string entry_text(EntryId entry);
/// "entries 10..12", or "entry 12". Both ends are included.
std::string entries_text(LogIndex first, LogIndex last);
/// "entries 10..12 (offsets 40..42)". The offsets are left out if the entries have none.
std::string entries_text(const EntryMeta& first, const EntryMeta& last);

/// Adds the offsets from `first` up to, not including, `end` as a subject, if there are any.
void about_offsets(Note& note, const PartitionKey& key, Offset first, Offset end);
/// Adds the entries and their offsets as subjects.
void about_entries(Note& note, const PartitionKey& key, const EntryMeta& first,
                   const EntryMeta& last);
/// Adds the segment's file, entries and offsets as subjects.
void about_segment(Note& note, const PartitionKey& key, const Segment& segment);
/// Adds the subjects of the frames, and appends a list of their contents to the note's text.
void add_frames(Note& note, std::span<const WalFrame> frames);

}  // namespace taffrail
