// Finds the parked records of a partition's queues, by due time or by key. Every replica builds it
// from its applied records while a queue parks in that way, so a new leader has it at once. It is a
// cache: it is never sent, and is built again after a restart, a snapshot or any error.
#pragma once

#include <memory>

#include "partition/queues/place_files.h"
#include "partition/queues/queue_host.h"
#include "partition/queues/queue_reader.h"

namespace taffrail {

class QueueIndex {
 public:
  /// The references outlive run().
  QueueIndex(PartitionState& partition, QueueHost& host, queue::ParkedBy by);

  /// Follows the log until close().
  void run(Task& task);
  /// The applied queues have no parked record outside `offsets`. Call it before run(), and whenever
  /// entries were applied.
  void need(queue::Span offsets);
  void close();

  /// Waits a moment until the index covers all offsets of the search. Errors: kUnavailable with the
  /// reason if it does not; as PlaceFiles::find().
  Result<queue::FoundPlaces> find(Task& task, const queue::Search& search,
                                  const queue::Places& range);

 private:
  Offset first_needed() const;
  Result<> extend(Task& task, Offset end);
  void count_buffer();

  PartitionState& p_;
  QueueHost& host_;
  const std::shared_ptr<const queue::Rules> rules_;
  QueueReader reader_;
  std::shared_ptr<PlaceFiles> files_;  ///< Null after an error.
  queue::Span covered_;  ///< `files_` has every record of these offsets that can be parked.
  queue::Span needed_;
  Offset awaited_;  ///< A search has asked for the offsets up to this one.
  ByteCount counted_bytes_ = 0;
  std::string error_;  ///< Empty unless the last step has failed.
  bool is_closed_ = false;
  WaitQueue wake_;
  WaitQueue extended_;
};

}  // namespace taffrail
