#include "txn/notes.h"

#include <fmt/core.h>

#include "base/text/strings.h"

namespace taffrail::txn {
namespace {

const NoteKind kNoteInit("txn.init");
const NoteKind kNoteOngoing("txn.ongoing");
const NoteKind kNotePrepare("txn.prepare");
const NoteKind kNoteComplete("txn.complete");

const NoteKind& kind_of(const Transaction& next) {
  if (next.status == Status::kEmpty) return kNoteInit;
  if (next.status == Status::kOngoing) return kNoteOngoing;
  return next.is_being_ended() ? kNotePrepare : kNoteComplete;
}

}  // namespace

std::string text_of(const Identity& producer) {
  return fmt::format("producer {}, epoch {}", producer.producer.value, producer.epoch.value);
}

std::string text_of(const Partitions& partitions) {
  std::string text;
  for (const auto& [key, topic] : partitions)
    append_item(text, fmt::format("{}-{}", topic, key.partition));
  return text.empty() ? "no partition" : text;
}

Note& about_transaction(Note& note, const std::string& id, const Identity& producer) {
  note.about(subject::transactional_id(id));
  if (producer.producer == kNoProducer) return note;
  return note.about(
      subject::producer(producer.producer.value, producer.epoch.value, producer.epoch.value));
}

void note_transition(Runtime& runtime, const PartitionKey& log, LogIndex entry,
                     const std::string& id, const Transaction* known, const Transaction& next) {
  runtime.note(kind_of(next), [&](Note& note) {
    const auto index = static_cast<int64_t>(entry.value);
    std::string before = known == nullptr ? "unknown" : std::string(status_name(known->status));
    if (known != nullptr && known->producer != next.producer) {
      before += fmt::format(" ({})", text_of(known->producer));
      const int16_t epoch = known->producer.epoch.value;
      note.about(subject::producer(known->producer.producer.value, epoch, epoch));
    }
    about_transaction(note, id, next.producer)
        .about(subject::entries(log.text(), index, index))
        .says("moves transactional id {} from {} to {} ({}){} in entry {}", id, before,
              status_name(next.status), text_of(next.producer),
              next.partitions.empty() ? "" : " with " + text_of(next.partitions), index);
  });
}

}  // namespace taffrail::txn
