// What clients do in a scenario: writers that send numbered records, and readers that follow.
// Everything that they are told goes into a History.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "client/observer.h"
#include "client/record.h"
#include "sim/kafka/checkers/history.h"
#include "sim/kafka/checkers/trim_rules.h"
#include "sim/kafka/cluster.h"

namespace taffrail::sim {

/// The record's id in the history. A record without one gets an id that was never sent.
uint64_t id_of(const client::ConsumedRecord& record);

/// Values of compression.type; the last leaves it to the producers.
inline constexpr std::array<const char*, 6> kTopicCodecs = {"uncompressed", "gzip", "snappy",
                                                            "lz4",          "zstd", "producer"};

/// With kTrusted all writers use acks=1, and may lose nothing.
enum class WriterAcks : uint8_t { kDrawn, kAll, kLeader, kNone, kTrusted };

struct WorkloadOptions {
  std::string topic = "orders";
  int32_t partitions = 3;
  int16_t replication_factor = 3;
  /// Leaves the factor to the brokers, whose default is the same.
  bool default_replication = false;
  int32_t min_insync_replicas = 1;
  std::map<std::string, std::string> topic_configs;
  uint32_t operations = 200;  ///< Records to send, over all writers.
  Duration spread = 9_s;      ///< Over which they are sent.
  /// From then on, the writers send their remaining records with short pauses.
  Instant quick_from = Instant::never();
  uint32_t readers = 1;
  Duration delivery_timeout = 8_s;
  bool changes_settings = false;  ///< An administrator sets one quota after another.
  bool other_topics = false;      ///< An administrator creates and deletes topics.
  bool deletes_records = false;   ///< An administrator deletes the topic's first records.
  /// An administrator alters the topic's codec, timestamp type and retention.
  bool alters_topic = false;
  bool bursts = false;        ///< Half of the writers send several batches at a time.
  bool is_idempotent = true;  ///< Most writers are idempotent.
  WriterAcks acks = WriterAcks::kDrawn;
};

/// One per scenario; lives on the cluster's client machines.
class Workload {
 public:
  Workload(SimCluster& cluster, WorkloadOptions options);
  ~Workload();

  /// Creates the topic and starts the clients. They end by themselves; the world has to run.
  void start();
  bool topic_created() const;
  /// Every writer has settled all it sent, and nobody administers any more.
  bool writers_done() const;
  /// Readers stop at their next poll.
  void stop_readers();
  bool readers_done() const;
  /// Reads every partition from its start to its end.
  std::optional<Violation> read_finally();
  /// Set if read_finally() missed an acknowledged admin change.
  const std::optional<Violation>& lost_setting() const { return lost_setting_; }

  /// Asks the cluster, from a client's machine, for new replicas of a partition, brokers from 1 on,
  /// or for its preferred leader (nowhere to go). `done` is told if that was taken on.
  void change(int32_t partition, const std::vector<uint32_t>& brokers, std::function<void()> done);

  /// Tells a broker (numbered from 1) to stay (0), give up its leaderships (1) or leave (2).
  void retire(uint32_t broker, int64_t how, std::function<void()> done);

  /// The numbers of acknowledged quota changes and record deletions.
  uint64_t quotas_set() const { return settings_->size(); }
  uint64_t deletions() const { return deletions_; }

  /// What the topic's configs and the requests so far may have deleted, acknowledged or not.
  const TrimRules& trims() const { return trims_; }

  History& history() { return history_; }
  const WorkloadOptions& options() const { return options_; }

 private:
  struct Progress;
  void administrate();
  Result<> check_settings(Task& task, client::Cluster& view, Instant deadline);
  std::optional<Violation> read_partition(Task& task, client::Cluster& view, int32_t partition);

  SimCluster& cluster_;
  WorkloadOptions options_;
  History history_;
  TrimRules trims_;
  std::shared_ptr<Progress> progress_;
  /// Acknowledged.
  std::shared_ptr<std::set<std::string>> settings_ = std::make_shared<std::set<std::string>>();
  std::optional<Violation> lost_setting_;
  uint64_t deletions_ = 0;
};

}  // namespace taffrail::sim
