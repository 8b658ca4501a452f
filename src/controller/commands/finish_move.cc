#include "controller/command_table.h"

namespace taffrail {

using protocol::ErrorCode;

namespace {

Decision decide_finish_move(const ClusterImage& image, const FinishMoveCommand& command,
                            const DecisionContext&) {
  Decision out;
  ItemReply& reply = out.reply.items.emplace_back();
  const PartitionRecord* partition = image.find_partition({command.topic, command.partition});
  // A duplicate or a superseded move. The leader will act on the current assignment.
  if (partition == nullptr || !partition->moving() || partition->revision != command.revision) {
    refuse(reply, ErrorCode::kNoReassignmentInProgress, "No such reassignment is in progress.");
  } else {
    out.records.push_back(FinishMove{command.topic, command.partition, command.revision});
  }
  return out;
}

}  // namespace

bool ClusterImage::apply_one(const FinishMove& record, LogIndex) {
  PartitionRecord* partition = partition_at({record.topic, record.partition});
  if (partition == nullptr || !partition->moving() || partition->revision != record.revision)
    return false;
  for (const ReplicaId& gone : partition->leaving) partition->joined.erase(gone);
  partition->original.clear();
  partition->leaving.clear();
  return true;
}

void add_finish_move(CommandTable& table) {
  const auto fields = [](auto& self, auto& walk) {
    walk("topic", self.topic);
    walk("partition", self.partition);
    walk("revision", self.revision);
  };
  table.command<FinishMoveCommand>(8, decide_finish_move, fields);
  table.record<FinishMove>(8, 2, fields);
}

}  // namespace taffrail
