// Collects figures about brokers and partitions for a display that must appear although brokers are
// down. Brokers are asked in parallel, with one request each however many partitions there are. A
// broker that does not respond within two seconds is not asked again; its figures stay unknown, and
// missing() says why.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "client/metadata.h"
#include "protocol/enums.h"

namespace taffrail::admin {

struct SurveyedBroker {
  client::BrokerView view;
  bool alive = false;  ///< As the cluster counts it.
};

struct BrokerList {
  std::string cluster_id;
  std::vector<SurveyedBroker> brokers;  ///< All that are registered, by id.
  std::vector<BrokerId> alive() const;
};

/// It points into a TopicView, which must outlive it.
struct SurveyedPartition {
  const client::TopicView* topic = nullptr;
  const client::PartitionView* view = nullptr;
  std::optional<int64_t> begin = {};
  std::optional<int64_t> end = {};
  std::optional<int64_t> size_bytes = {};  ///< The size of its largest replica that was reported.
};
void append_partitions(const client::TopicView& topic, std::vector<SurveyedPartition>& to);

struct FoundOffset {
  int64_t offset = -1;  ///< -1 if no record is as late as the time that was asked for.
  int64_t timestamp = -1;
};

struct SurveyedDirectory {
  std::string path;
  bool has_failed = false;
  bool is_full = false;
  std::optional<int64_t> total_bytes = {};  ///< The size of its file system.
  std::optional<int64_t> free_bytes = {};
  /// The sizes of its replicas, by topic, as pairs of partition and bytes.
  std::map<std::string, std::vector<std::pair<int32_t, int64_t>>> replicas = {};
};

struct SurveyedConfig {
  std::string name;
  std::optional<std::string> value;      ///< Nothing if it is not set, or sensitive.
  std::optional<std::string> inherited;  ///< The value that applies if this one is removed.
  protocol::ConfigSource source = protocol::ConfigSource::kUnknown;
  protocol::ConfigType type = protocol::ConfigType::kUnknown;
  bool read_only = false;
  bool sensitive = false;
  std::string help;
};

class Survey {
 public:
  /// `cluster` outlives it.
  explicit Survey(client::Cluster& cluster) : cluster_(cluster) {}
  client::Cluster& cluster() { return cluster_; }

  // Any broker answers these. Errors: those of client::Admin, after eight seconds at most.

  Result<BrokerList> brokers(Task& task);
  /// The topics that the client may describe, by name.
  Result<std::vector<client::TopicView>> topics(Task& task);
  /// Never from the cache. Errors: kNotFound, kRefused.
  Result<client::TopicView> topic(Task& task, const std::string& name);
  /// By name. Errors: kNotFound, kRefused.
  Result<std::vector<SurveyedConfig>> topic_configs(Task& task, const std::string& name);
  /// Makes the client send its next requests to a broker that has just responded. A change is then
  /// not lost at a silent broker, and is visible to the requests that follow it.
  Result<> choose_broker(Task& task);

  // These need brokers(), topics() or topic() first. The partitions of a topic must be adjacent.

  /// Asks the leaders for a time, or for one of protocol::ListOffsetsTimestamp. The result has an
  /// element for each partition.
  std::vector<std::optional<FoundOffset>> offsets_at(Task& task,
                                                     std::span<const SurveyedPartition> partitions,
                                                     int64_t timestamp);
  /// Fills in `begin` and `end`.
  void add_offsets(Task& task, std::span<SurveyedPartition> partitions);
  /// Fills in `size_bytes` from all replicas, or from those on one broker.
  void add_sizes(Task& task, std::span<SurveyedPartition> partitions,
                 std::optional<BrokerId> only = {});
  /// With the sizes of all replicas, or of `only` if it is not empty.
  std::map<BrokerId, std::vector<SurveyedDirectory>> directories(
      Task& task, const std::vector<BrokerId>& brokers,
      std::span<const SurveyedPartition> only = {});
  /// By name. Errors: kRefused, and those of a connection.
  Result<std::vector<SurveyedConfig>> configs_of(Task& task, BrokerId broker);
  /// The config taffrail.retire of each broker that reports it: "none", "leaders" or "replicas".
  std::map<BrokerId, std::string> retirements(Task& task, const std::vector<BrokerId>& brokers);

  using Question = std::function<Result<>(Task&, BrokerId, client::KafkaConnection&, Instant)>;
  /// Runs `question` for all `brokers` at once, and returns the errors.
  std::map<BrokerId, Error> ask_each(Task& task, const std::vector<BrokerId>& brokers,
                                     const Question& question, Duration time = 2_s);

  bool is_silent(BrokerId broker) const { return silent_.contains(broker); }
  /// Whole sentences that say which figures are unknown, and why.
  const std::set<std::string>& missing() const { return missing_; }
  void add_missing(std::string sentence) { missing_.insert(std::move(sentence)); }

 private:
  Result<> ask_any(Task& task, const std::function<Result<>(Instant)>& attempt);
  void report(const std::map<BrokerId, Error>& errors, std::string_view what,
              std::string_view right);

  client::Cluster& cluster_;
  std::map<BrokerId, Error> silent_;
  std::set<std::string> missing_;
};

}  // namespace taffrail::admin
