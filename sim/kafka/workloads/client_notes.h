// The notes of what clients did and were told. Their kinds are named "client.*".
#pragma once

#include <string>
#include <vector>

#include "client/record.h"
#include "sim/kafka/checkers/group_history.h"
#include "sim/kafka/checkers/history.h"
#include "sim/kafka/checkers/txn_history.h"
#include "sim/world/world.h"

namespace taffrail::sim {

void note_acknowledged(World& world, uint32_t writer, uint64_t id, const client::TopicPartition& to,
                       Offset offset);
void note_refused(World& world, uint32_t writer, uint64_t id, const client::TopicPartition& to,
                  const Error& why);
/// A poll without records has no note.
void note_polled(World& world, const History::Poll& poll);

void note_joined(World& world, const std::string& group, const GroupHistory::Who& who);
void note_assigned(World& world, const std::string& group, const GroupHistory::Who& who,
                   const std::vector<int32_t>& partitions);
void note_offset_stored(World& world, const std::string& group, const GroupHistory::Who& who,
                        const client::TopicPartition& at, Offset offset);

void note_output_read(Runtime& runtime, const client::TopicPartition& at, Offset offset,
                      const TxnHistory::Output& output);

/// The notes of one transaction of a program, whose name is also its transactional id.
struct TxnNotes {
  Runtime& runtime;
  const std::string& program;
  uint64_t number = 0;
  int64_t producer = 0;
  int64_t epoch = 0;

  /// It transforms the inputs [begin, end).
  void begun(int64_t begin, int64_t end) const;
  void ended(bool committed) const;
  /// A copy of one of its requests is sent after its end.
  void late(std::string_view request) const;
};

}  // namespace taffrail::sim
