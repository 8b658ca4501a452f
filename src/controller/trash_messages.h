// What an operator's client asks a broker about its closed logs: the trash and the strays. The
// messages travel in tagged fields of DescribeLogDirs (docs/internals/formats.md, "The trash").
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "controller/image/fate.h"

namespace taffrail {

struct TrashRequest {
  enum class Action : int8_t { kList, kRead, kPurge };
  Action action = Action::kList;
  /// kList takes a zero topic id for all topics. Only kRead uses the partition.
  PartitionKey key = {};
  Offset from = {};
  /// kRead fails unless the log still has this entry, which is its ClosedLog::last.
  EntryId last = {};
};

struct ClosedLog {
  PartitionKey key;
  ReplicaId replica;
  Fate fate = Fate::kStray;
  std::string name = {};  ///< The topic's name; empty if the metadata does not know it.
  int64_t size_bytes = 0;
  std::optional<WallTime> since = {};
  std::optional<WallTime> until = {};
  EntryId last = {};
  Offset start = {};
  Offset committed = {};
  Offset end = {};
  Offset clean_point = {};      ///< The end of its compacted file.
  Offset forgotten_below = {};  ///< Compaction has removed tombstones or markers below it.
  bool is_founder = false;
  /// It has every entry that its replica has ever acknowledged.
  bool can_vote = false;
  /// Its newest membership. Both are empty if it has none, and then the founders vote.
  std::vector<ReplicaId> voters = {};
  std::vector<ReplicaId> old_voters = {};
};

struct TrashReply {
  std::string error = {};                 ///< Why the request failed; empty if it did not.
  std::vector<ClosedLog> logs = {};       ///< The logs that were listed or purged.
  std::vector<DeletedTopic> topics = {};  ///< The one topic that kList named, if it was deleted.
  std::string batches = {};               ///< Empty at the end of the log.
  /// Set if the batches at the offset are damaged: the next offset that may be readable.
  std::optional<int64_t> damaged_until = {};
};

Slice encode_trash_request(const TrashRequest& request);
Slice encode_trash_reply(const TrashReply& reply);
/// Errors of both: kCorrupt, kUnsupported.
Result<TrashRequest> decode_trash_request(ByteView bytes);
Result<TrashReply> decode_trash_reply(ByteView bytes);

}  // namespace taffrail
