// The figures of brokers and partitions, for a display that must appear although brokers are down.
// Each broker gets one request, however many partitions there are. The figures of a broker that
// does not respond stay unknown, and Inquiry::missing says why.
#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "admin/inquiry.h"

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

struct SurveyedDirectory {
  std::string path;
  bool has_failed = false;
  bool is_full = false;
  std::optional<int64_t> total_bytes = {};  ///< Without the blocks that the file system reserves.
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

// Any broker answers these. Errors: those of client::Admin, after eight seconds at most.

Result<BrokerList> survey_brokers(Task& task, Inquiry& inquiry);
/// The topics that the client may describe, by name.
Result<std::vector<client::TopicView>> survey_topics(Task& task, Inquiry& inquiry);
/// Never from the cache. Errors: kNotFound, kRefused.
Result<client::TopicView> survey_topic(Task& task, Inquiry& inquiry, const std::string& name);
/// By name. Errors: kNotFound, kRefused.
Result<std::vector<SurveyedConfig>> survey_topic_configs(Task& task, Inquiry& inquiry,
                                                         const std::string& name);
/// Makes the client send its next requests to a broker that has just responded. A change is then
/// not lost at a silent broker, and is visible to the requests that follow it.
Result<> choose_broker(Task& task, Inquiry& inquiry);
/// The same, with a broker whose metadata has every change that was acknowledged before the call. A
/// command that reads before it writes needs this, because a broker that is cut off still responds.
/// The cluster prefers the returned connection while that is open.
/// Errors: kUnavailable if the metadata has no leader until `deadline`.
Result<std::shared_ptr<client::KafkaConnection>> choose_current_broker(Task& task,
                                                                       client::Cluster& cluster,
                                                                       Instant deadline);

// These need one of the first three to have run. The partitions of a topic must be adjacent.

/// Asks the leaders for a time, or for one of protocol::ListOffsetsTimestamp. The result has an
/// element for each partition.
std::vector<std::optional<FoundOffset>> survey_offsets(
    Task& task, Inquiry& inquiry, std::span<const SurveyedPartition> partitions, int64_t timestamp);
/// Fills in `begin` and `end`.
void add_offsets(Task& task, Inquiry& inquiry, std::span<SurveyedPartition> partitions);
/// Fills in `size_bytes` from all replicas, or from those on one broker.
void add_sizes(Task& task, Inquiry& inquiry, std::span<SurveyedPartition> partitions,
               std::optional<BrokerId> only = {});
/// With the sizes of all replicas, or of `only` if it is not empty.
std::map<BrokerId, std::vector<SurveyedDirectory>> survey_directories(
    Task& task, Inquiry& inquiry, const std::vector<BrokerId>& brokers,
    std::span<const SurveyedPartition> only = {});
/// By name. Errors: kRefused, and those of a connection.
Result<std::vector<SurveyedConfig>> survey_broker_configs(Task& task, Inquiry& inquiry,
                                                          BrokerId broker);
/// The version of each broker that reports one.
std::map<BrokerId, std::string> survey_versions(Task& task, Inquiry& inquiry,
                                                const std::vector<BrokerId>& brokers);
/// The config taffrail.retire of each broker that reports it: "none", "leaders" or "replicas".
std::map<BrokerId, std::string> survey_retirements(Task& task, Inquiry& inquiry,
                                                   const std::vector<BrokerId>& brokers);

}  // namespace taffrail::admin
