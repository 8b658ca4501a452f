// What the workers and the administrator of one share group asked and were told, beside the records
// that its topic has committed. queue_rules.h judges it. All instants are the world's.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/units.h"
#include "protocol/messages/share_session.h"
#include "queue/config.h"

namespace taffrail::sim {

struct QueuePlace {
  int32_t partition = 0;
  Offset offset;
  auto operator<=>(const QueuePlace&) const = default;
};

/// A committed offset of the topic. Its instants are lower bounds.
struct QueueRecord {
  enum class Kind : uint8_t { kCommitted, kAborted, kOpen, kMarker };

  Kind kind = Kind::kCommitted;
  std::optional<std::string> key = {};
  std::string value = {};
  Instant written = {};
  Instant decided = {};  ///< When its transaction ended.
  Instant deleted = Instant::never();
  bool may_be_compacted = false;
  std::set<std::string> failed_filters = {};  ///< Those that a run may set, and that exclude it.
  bool names_other_group = false;             ///< In its header taffrail-group.
  int64_t timestamp_ms = 0;                   ///< The least of its batch.
  int64_t deliver_at_ms = 0;                  ///< From the header taffrail-deliver-at.
};

/// One of the values that some configs have had.
template <class Value>
struct QueueSetting {
  Value value;
  Instant since;
  /// By partition: no leader decides by it after this. In other partitions it may act for good.
  std::map<int32_t, Instant> until;
};

struct QueueHistory {
  /// A ShareFetch or a ShareAcknowledge. A cancellation counts as an acceptance by its operator.
  struct Call {
    std::string worker;
    uint32_t broker = 0;  ///< Numbered from 0.
    /// The number of the session among those of this worker on this broker, from 0.
    uint32_t session = 0;
    int32_t epoch = 0;
    Instant sent = {};
    Instant answered = Instant::never();
    bool succeeded = false;  ///< There was a response, and it had no error of the whole request.
    /// The partitions in which it may have acquired records that the worker never saw.
    std::set<int32_t> unseen = {};
    int32_t max_records = 0;
    bool is_exact = false;       ///< It has the mode record_limit.
    int64_t latest_wall_ms = 0;  ///< No broker's clock had shown more when it was answered.
  };

  struct Delivery {
    size_t call = 0;  ///< Its position in `calls`.
    int32_t count = 1;
    /// Nothing if the response acquired the offset and had no record there.
    std::optional<std::string> value = {};
    /// The term of the broker's replica when the call was sent and answered; -1: it had none.
    int64_t term_before = -1;
    int64_t term_after = -1;
  };

  enum class Outcome : uint8_t { kUnknown, kConfirmed, kRefused };

  struct Ack {
    size_t call = 0;
    protocol::AcknowledgeType type = protocol::AcknowledgeType::kAccept;
    Outcome outcome = Outcome::kUnknown;
    /// The term of the broker's replica, if that was the same when the call was sent and answered;
    /// otherwise -1.
    int64_t term = -1;
    int64_t committed_term = -1;  ///< That of the partition's last entry when the call was sent.
    int64_t release_delay_ms = -1;
  };

  struct DeadLetter {
    std::optional<std::string> value = {};
    Instant written = {};
    Instant written_by = {};  ///< An upper bound.
  };

  struct Story {
    std::vector<Delivery> deliveries = {};
    std::vector<Ack> acks = {};
    std::vector<DeadLetter> dead_letters = {};
  };

  /// A request that alters or deletes the group's offsets, or deletes the group. One is sent after
  /// the other.
  struct Reset {
    Instant sent = {};
    Instant answered = Instant::never();
    Outcome outcome = Outcome::kUnknown;
    /// By partition. A queue that is not named begins as the group's config says.
    std::map<int32_t, Offset> starts = {};
  };

  std::string group = {};
  std::string topic = {};
  queue::Config config = {};  ///< As at the beginning.
  /// All configs that the group has had. If it is empty, `config` holds at all times.
  std::vector<QueueSetting<queue::Config>> configs = {};
  /// All values of the topic's taffrail.share.headers.
  std::vector<QueueSetting<bool>> obeys_headers = {{false, {}, {}}};
  bool keeps_unfinished = false;  ///< Only retention by time deletes, and the topic has `retain`.
  int32_t batch_records_max = 1;
  bool clocks_jump = false;  ///< Then `latest_wall_ms` of the calls may be wrong.

  std::map<QueuePlace, QueueRecord> records = {};
  std::vector<Call> calls = {};
  std::map<QueuePlace, Story> stories = {};
  std::vector<Reset> resets = {};
  /// The partitions that were added after the group had read the topic.
  std::set<int32_t> added = {};
  /// By partition: at the end the group reported that all records below this offset are finished.
  std::map<int32_t, Offset> drained = {};
  Instant drained_at = {};
  /// A redrive that began at this time has passed all letters. Zero if none has.
  Instant last_redrive = {};
};

}  // namespace taffrail::sim
