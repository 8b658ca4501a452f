// The requests that a registry sends about its topic. Each function makes one attempt.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "client/fetch_query.h"
#include "client/metadata.h"
#include "registry/usage.h"

namespace taffrail::registry {

/// The header of the first record of a batch. By its value a writer recognises its own batch.
inline constexpr std::string_view kWriteHeader = "taffrail.write";
/// The header that holds RawRecord::author.
inline constexpr std::string_view kAuthorHeader = "taffrail.author";

/// The leader of the topic's first partition, as the metadata names it.
class TopicLeader {
 public:
  /// Errors: as Cluster::leader() and Cluster::connect().
  static Result<TopicLeader> find(Task& task, client::Cluster& cluster, const std::string& topic,
                                  Instant deadline);
  TopicId topic_id() const { return view_.topic_id; }
  int32_t epoch() const { return view_.epoch; }

  /// The high watermark. If the topic checks offsets, a majority has confirmed the leadership since
  /// the call began, so every write that was acknowledged before lies below it.
  Result<Offset> confirmed_end(Task& task, Instant deadline) const;
  /// Whether the log still has the records of `epoch` up to `end`.
  Result<bool> has_epoch_until(Task& task, int32_t epoch, Offset end, Instant deadline) const;

  /// Reads committed records, and waits at most `wait` for the first. If the log starts after
  /// `from`, the page has no batches. Errors: also kOutOfRange if `from` lies after the log's end;
  /// kBusy if the broker withholds the records.
  Result<client::Page> fetch(Task& task, Offset from, Duration wait, Instant deadline) const;

  struct Settings {
    bool checks_offsets = false;
    /// Why no registry can keep its schemas in this topic; empty if it can.
    std::string defect;
    int32_t least_id = 0;          ///< Lower ids may have been given out before a restore.
    std::optional<Limits> limits;  ///< Nothing below format level 5, where no author is stored.
  };
  Result<Settings> settings(Task& task, Instant deadline) const;

  /// Appends `batch` if the log ends at `end`, and returns when a majority has it. Errors: kFenced
  /// if the log ends elsewhere. After kFenced, kInvalid, kRefused and kTooLarge nothing was
  /// appended; after any other error the batch may have been appended, or may still be.
  Result<> append(Task& task, Offset end, const Batch& batch, std::string_view token,
                  Instant deadline) const;

 private:
  TopicLeader() = default;
  Instant limit(Instant deadline) const;

  Runtime* runtime_ = nullptr;
  std::shared_ptr<client::KafkaConnection> connection_;
  std::string topic_;
  client::LeaderView view_;
  size_t partitions_ = 0;
};

/// Asks the controller, since a broker's metadata may lack a new topic.
Result<bool> topic_exists(Task& task, client::Cluster& cluster, const std::string& topic,
                          Instant deadline);
/// Creates the topic with at least three replicas, or with one on each broker of a smaller cluster.
/// Brokers that are down count. It is no error if the topic exists.
Result<> create_topic(Task& task, client::Cluster& cluster, const std::string& topic,
                      Instant deadline);

}  // namespace taffrail::registry
