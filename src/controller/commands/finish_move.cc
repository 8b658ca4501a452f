#include "controller/command_table.h"
#include "controller/configs/features.h"

namespace taffrail {

using protocol::ErrorCode;

namespace {

Decision decide_finish_move(const ClusterImage& image, const FinishMoveCommand& command,
                            const DecisionContext& context) {
  Decision out;
  ItemReply& reply = out.reply.items.emplace_back();
  const PartitionRecord* partition = image.find_partition({command.topic, command.partition});
  // A duplicate or a superseded move. The leader will act on the current assignment.
  if (partition == nullptr || !partition->moving() || partition->revision != command.revision) {
    refuse(reply, ErrorCode::kNoReassignmentInProgress, "No such reassignment is in progress.");
  } else {
    FinishMove record{command.topic, command.partition, command.revision};
    if (feature_level(image, kFormatVersion) >= kOperationsFormatLevel)
      record.time = context.agreed_time;
    out.records.emplace_back(record);
  }
  return out;
}

}  // namespace

bool ClusterImage::apply_one(const FinishMove& record, LogIndex) {
  PartitionRecord* partition = partition_at({record.topic, record.partition});
  if (partition == nullptr || !partition->moving() || partition->revision != record.revision)
    return false;
  Removals& list = record.time ? removals_ : unsaved_removals_;
  for (const ReplicaId& gone : partition->leaving) {
    list.add(Departure{{record.topic, record.partition},
                       gone.node,
                       partition->joined_at(gone),
                       record.revision,
                       record.time.value_or(WallTime{}),
                       partition->joined_at(gone)},
             rewound_.revision_base);
    partition->joined.erase(gone);
  }
  partition->original.clear();
  partition->leaving.clear();
  return true;
}

bool ClusterImage::apply_one(const Departure& record, LogIndex) {
  if (find_partition(record.key) == nullptr) return false;
  removals_.add(record);
  return true;
}

void add_finish_move(CommandTable& table) {
  const auto fields = [](auto& self, auto& walk) {
    walk("topic", self.topic);
    walk("partition", self.partition);
    walk("revision", self.revision);
  };
  table.command<FinishMoveCommand>(8, decide_finish_move, fields);
  table.record<Departure>(27, 7, [](auto& self, auto& walk) {
    walk("topic", self.key.topic);
    walk("partition", self.key.partition);
    walk("broker", self.broker);
    walk("joined", self.joined);
    walk("revision", self.revision);
    walk("time", self.time);
    walk("first_joined", self.first_joined);
  });
  // The first row that holds a record writes it.
  table.record<FinishMove>(
      25, 7,
      [fields](auto& self, auto& walk) {
        fields(self, walk);
        walk.present("time", self.time);
      },
      [](const auto& self) { return self.time.has_value(); });
  table.record<FinishMove>(8, 2, fields);
}

}  // namespace taffrail
