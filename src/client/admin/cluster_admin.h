// Admin calls about brokers: their identity, progress and configs. Calls behave as those of Admin
// do (client/admin/admin.h), and have its errors.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/admin/admin.h"

namespace taffrail::protocol {
struct DescribeClusterResponse;
struct DescribeQuorumResponse;
}  // namespace taffrail::protocol

namespace taffrail::client {

/// A replica with which something is wrong.
struct ReplicaTrouble {
  TopicPartition of;
  std::string what;  ///< The broker's description of the problem and the remedy.

  enum Kind : uint8_t { kDamage, kUnsyncedRecords, kTwoHistories, kSecondCluster };
  Kind kind() const;
};

/// A data directory whose disk has no space left for records.
struct FullDirectory {
  std::string name;
  std::vector<std::pair<std::string, int64_t>> topics;  ///< With their bytes there, largest first.
};

/// A broker's own finding about its certificates, links or access rules.
struct SecurityNotice {
  std::string what;
  std::string why;
  bool is_problem = false;
};

struct BrokerHealth {
  BrokerView broker;
  bool alive = false;
  /// What is to leave it: none, leaders, replicas; only of one that answers.
  std::string retire = "none";
  /// Data directories that it runs without. Known only if it answers.
  std::vector<std::string> failed_directories = {};
  std::vector<ReplicaTrouble> troubles = {};         ///< Known only if it answers.
  std::vector<FullDirectory> full_directories = {};  ///< Known only if it answers.
  std::vector<SecurityNotice> notices = {};          ///< Known only if it answers.
  bool has_share_groups = false;                     ///< It answers, and coordinates one.
};

/// Group 0, as its leader says.
struct MetadataQuorum {
  struct Member {
    BrokerId broker = kNoBroker;
    Uuid disk;
    bool voter = false;
    int64_t end = 0;
    int64_t lag = 0;         ///< Entries that it has not got of those that are committed.
    bool caught_up = false;  ///< Heard of, and without any lag.
  };
  BrokerId leader = kNoBroker;
  int32_t epoch = -1;
  std::vector<Member> members;
};

class ClusterAdmin {
 public:
  /// `cluster` outlives it.
  explicit ClusterAdmin(Cluster& cluster) : cluster_(cluster) {}

  /// All that are registered, by id.
  Result<std::vector<BrokerHealth>> brokers(Task& task, Instant deadline);
  /// Fills in what only the brokers themselves know, for those that are alive and answer.
  Result<> add_details(Task& task, std::vector<BrokerHealth>& brokers, Instant deadline);
  /// The registered brokers, and those that `broker` hears. A named broker is asked only once.
  Result<protocol::DescribeClusterResponse> contacts(Task& task, std::optional<BrokerId> broker,
                                                     Instant deadline);
  Result<MetadataQuorum> quorum(Task& task, Instant deadline);
  /// The response behind quorum(). It has one topic with one partition, and no error.
  Result<protocol::DescribeQuorumResponse> describe_quorum(Task& task, Instant deadline);
  /// Configs of one broker, which has to answer itself, or of all.
  Result<std::vector<ConfigEntry>> configs(Task& task, std::optional<BrokerId> broker,
                                           Instant deadline);
  /// Sets what has a value and deletes what has none. Errors: kNotFound: there is no such broker.
  Result<> alter_configs(Task& task, std::optional<BrokerId> broker,
                         const std::map<std::string, std::optional<std::string>>& changes,
                         Instant deadline);
  /// Errors: kNotFound; kInvalid with the reason.
  Result<> unregister(Task& task, BrokerId broker, Instant deadline);
  /// Removes the records before `before`, -1: all of them. Where the partition begins then. Errors:
  /// kInvalid: it does not reach that far.
  Result<Offset> trim(Task& task, const TopicPartition& of, Offset before, Instant deadline);

 private:
  /// Fills in what is wrong with its disks and replicas.
  Result<> add_disk_details(Task& task, BrokerHealth& health, Instant deadline);

  Cluster& cluster_;
};

}  // namespace taffrail::client
