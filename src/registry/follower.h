// Reads the topic of the schemas into a table, and reads it again from the start whenever the table
// may hold something that the log does not: after the topic was replaced, after an unclean election
// cut the log, and after compaction removed records before they were read.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "registry/reading.h"
#include "registry/table.h"

namespace taffrail::registry {

class Follower {
 public:
  Follower(Runtime& runtime, std::string topic);

  /// Empty until the topic has been read once. While the topic is read again, this is the previous
  /// table. The reference is valid until the next wait.
  const Table& table() const { return shown_->table; }
  /// Whether table() is exactly the result of the log before position(), so that a decision may be
  /// appended there.
  bool is_settled() const { return shown_ == load_ && !load_->reading.is_in_doubt(); }
  Offset position() const { return load_->reading.position(); }
  /// Nothing if the topic does not exist.
  std::optional<TopicId> topic_id() const { return load_->topic_id; }

  /// Reads every record that was acknowledged before the call. One fiber at a time may call this or
  /// read_on(). After an error the progress is kept.
  Result<> catch_up(Task& task, client::Cluster& cluster, Instant deadline);
  /// Reads what the leader has, which may be stale, and waits at most `wait` for the first record.
  Result<> read_on(Task& task, client::Cluster& cluster, Duration wait, Instant deadline);

  enum class Fate : uint8_t {
    kOpen,  ///< The log has no committed record at that offset yet.
    kCommitted,
    kOvertaken,  ///< Another batch is at that offset, so this one can never be appended.
    kUnknown,    ///< The record at that offset was removed before it was read.
  };
  /// Begins to watch for a batch that carries `token`, and that is appended at position().
  void watch(std::string token);
  Fate fate() const { return watch_.fate; }
  /// The value of topic_id() when the watch began.
  std::optional<TopicId> watched_topic() const { return watch_.topic_id; }

 private:
  struct Load {
    Table table;
    std::optional<TopicId> topic_id;
    Reading reading;
  };
  struct Watch {
    std::optional<TopicId> topic_id;
    Offset offset;
    std::string token;
    Fate fate = Fate::kUnknown;
  };

  Result<> follow(Task& task, client::Cluster& cluster, bool confirm, Duration wait,
                  Instant deadline);
  Result<> check_continuity(Task& task, const TopicLeader& leader, Offset end, Instant deadline);
  Result<> read_until(Task& task, const TopicLeader& leader, std::optional<Offset> end,
                      Duration wait, Instant deadline);
  void apply(const client::ConsumedRecord& record);
  void start_over(std::optional<TopicId> topic_id, std::string_view why, bool is_loss);

  Runtime& runtime_;
  std::string topic_;
  std::shared_ptr<Load> load_;
  std::shared_ptr<Load> shown_;  ///< It differs from load_ until that has been read to the end.
  Watch watch_;
};

}  // namespace taffrail::registry
