// A share group's dead letters: listing them, and sending them back to their topics (a redrive).
//
// A redrive sends each letter back exactly once, by three rules:
//
// 1. The copies commit in one transaction with the offsets after their letters.
// 2. Those offsets are kept in a compacted topic, because a group's offsets expire, and the letters
//    would then be sent again. They belong to the id of the dead-letter topic, not to its name.
// 3. All redrives of a group share a transactional id. A redrive first takes the id over, which
//    ends every earlier transaction, and then reads the offsets up to a record of its own. So it
//    never needs to know whether an earlier commit succeeded.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "client/metadata.h"
#include "runtime/sync.h"

namespace taffrail::admin {

struct DeadLetter {
  client::TopicPartition at;  ///< In the dead-letter topic.
  Offset offset;
  int64_t timestamp_ms = -1;  ///< When the record was given up.
  client::TopicPartition source;
  Offset source_offset;
  std::optional<int64_t> deliveries = {};
  std::string reason = {};
  /// The key, the value and the record's own headers, as far as the letter has them.
  client::Record copy = {};
  bool is_complete = false;  ///< `copy` is the whole record.
  bool is_pending = true;    ///< No redrive has sent it back or skipped it.
};

/// Nothing if `record` is not a dead letter of `group`. Pure.
std::optional<DeadLetter> dead_letter_in(const client::TopicPartition& at,
                                         const client::ConsumedRecord& record,
                                         std::string_view group);

struct DeadLetters {
  std::string group;
  std::string topic;  ///< The dead-letter topic. Other groups may share it.
  Duration timeout;   ///< How long one step may wait for brokers.

  /// The compacted topic that records how far the letters have been sent back.
  std::string progress_topic() const { return topic + ".redriven"; }
  std::string transactional_id() const { return "taffrail-redrive-" + group; }
};

/// Visits the letters that exist now, until `visit` returns false. Those that a redrive has passed
/// are left out unless `includes_redriven`. Errors: those of `visit`; as scan().
Result<> list_dead_letters(Task& task, client::Cluster& cluster, const DeadLetters& letters,
                           bool includes_redriven,
                           const std::function<Result<bool>(Task&, const DeadLetter&)>& visit);

struct RedriveOptions {
  /// The topics of the group's queues. A letter that names another topic is refused, because
  /// whoever can write a letter could otherwise write to any topic with the operator's rights.
  std::vector<std::string> sources;
  uint64_t count_max = UINT64_MAX;
  bool skips_refused = false;   ///< Refused letters are passed over for good.
  const Event* stop = nullptr;  ///< Once it is set, the redrive commits and returns.
};

struct RedriveCounts {
  int64_t redriven = 0;  ///< Confirmed commits.
  int64_t skipped = 0;
  /// Why a letter was refused, for each partition that has stopped at such a letter.
  std::vector<std::string> refusals = {};
};

/// Sends back the letters that exist now, each to its own partition, with the header
/// taffrail-group. An incomplete letter is refused unless its record can still be read. `counts`
/// is also valid after an error. Errors: kFenced if another redrive has taken over; kRefused;
/// kTimedOut; kTooLarge; kCancelled.
Result<> redrive(Task& task, client::Cluster& cluster, const DeadLetters& letters,
                 const RedriveOptions& options, RedriveCounts& counts);

}  // namespace taffrail::admin
