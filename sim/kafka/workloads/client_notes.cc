#include "sim/kafka/workloads/client_notes.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace taffrail::sim {
namespace {

const NoteKind kNoteClientAck("client.acknowledged");
const NoteKind kNoteClientRefused("client.refused");
const NoteKind kNoteClientRead("client.read");
const NoteKind kNoteClientJoined("client.joined");
const NoteKind kNoteClientAssigned("client.assigned");
const NoteKind kNoteClientOffset("client.offset_stored");
const NoteKind kNoteClientBegin("client.begin");
const NoteKind kNoteClientCommitted("client.committed");
const NoteKind kNoteClientAborted("client.aborted");
const NoteKind kNoteClientLate("client.late_request");

void about_transaction(Note& note, const TxnNotes& of) {
  note.about(client_subject(of.program))
      .about(transaction_subject(of.number))
      .about(subject::transactional_id(of.program))
      .about(subject::producer(of.producer, of.epoch, of.epoch));
}

}  // namespace

void note_acknowledged(World& world, uint32_t writer, uint64_t id, const client::TopicPartition& to,
                       Offset offset) {
  world.note(kNoteClientAck, std::nullopt, [&](Note& note) {
    note.says("is told that record {} is at offset {} of {}", id, offset.value, to.text())
        .about(client_subject(writer_name(writer)))
        .about(record_subject(id))
        .about(subject::offsets(to.text(), offset.value, offset.value));
  });
}

void note_refused(World& world, uint32_t writer, uint64_t id, const client::TopicPartition& to,
                  const Error& why) {
  world.note(kNoteClientRefused, std::nullopt, [&](Note& note) {
    note.says("is told that record {} was not written to {}: {}", id, to.text(), why.text())
        .about(client_subject(writer_name(writer)))
        .about(record_subject(id))
        .about(subject::log(to.text()));
  });
}

void note_polled(World& world, const History::Poll& poll) {
  if (poll.records.empty()) return;
  world.note(kNoteClientRead, std::nullopt, [&](Note& note) {
    const std::string partition = fmt::format("{}-{}", poll.at.first, poll.at.second);
    const int64_t first = poll.records.front().offset.value;
    const int64_t last = poll.records.back().offset.value;
    note.says("reads offsets {}..{} of {}", first, last, partition)
        .about(client_subject(reader_name(poll.reader)))
        .about(subject::offsets(partition, first, last));
  });
}

void note_joined(World& world, const std::string& group, const GroupHistory::Who& who) {
  world.note(kNoteClientJoined, std::nullopt, [&](Note& note) {
    note.says("has joined generation {}{}", who.generation,
              who.instance ? " as instance " + *who.instance : "")
        .about(client_subject(who.member))
        .about(subject::group(group));
  });
}

void note_assigned(World& world, const std::string& group, const GroupHistory::Who& who,
                   const std::vector<int32_t>& partitions) {
  world.note(kNoteClientAssigned, std::nullopt, [&](Note& note) {
    note.says("is assigned partitions [{}] in generation {}", fmt::join(partitions, ", "),
              who.generation)
        .about(client_subject(who.member))
        .about(subject::group(group));
  });
}

void note_offset_stored(World& world, const std::string& group, const GroupHistory::Who& who,
                        const client::TopicPartition& at, Offset offset) {
  world.note(kNoteClientOffset, std::nullopt, [&](Note& note) {
    note.says("is told that its commit of offset {} for partition {} in generation {} is stored",
              offset.value, at.partition, who.generation)
        .about(client_subject(who.member))
        .about(subject::group(group));
  });
}

void note_output_read(Runtime& runtime, const client::TopicPartition& at, Offset offset,
                      const TxnHistory::Output& output) {
  runtime.note(kNoteClientRead, [&](Note& note) {
    note.says("reads input {} of transaction {} at offset {} of {}", output.input,
              output.transaction, offset.value, at.text())
        .about(client_subject("reader"))
        .about(transaction_subject(output.transaction))
        .about(subject::offsets(at.text(), offset.value, offset.value));
  });
}

void TxnNotes::begun(int64_t begin, int64_t end) const {
  runtime.note(kNoteClientBegin, [&](Note& note) {
    note.says("begins transaction {} for inputs {}..{}, as producer {} in epoch {}", number, begin,
              end - 1, producer, epoch);
    about_transaction(note, *this);
  });
}

void TxnNotes::ended(bool committed) const {
  runtime.note(committed ? kNoteClientCommitted : kNoteClientAborted, [&](Note& note) {
    note.says("is told that transaction {} is {}", number, committed ? "committed" : "aborted");
    about_transaction(note, *this);
  });
}

void TxnNotes::late(std::string_view request) const {
  runtime.note(kNoteClientLate, [&](Note& note) {
    note.says("sends a late {} of the ended transaction {}, as producer {} in epoch {}", request,
              number, producer, epoch);
    about_transaction(note, *this);
  });
}

}  // namespace taffrail::sim
