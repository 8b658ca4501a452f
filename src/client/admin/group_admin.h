// What an operator asks about consumer groups, and does to their offsets.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "client/consumer/group_assignment.h"
#include "client/metadata.h"

namespace taffrail::client {

struct GroupListing {
  std::string group;
  std::string protocol_type;  ///< "consumer"; empty: nobody ever joined, there are only offsets.
  std::string state;          ///< Empty from brokers that do not tell.
  std::string type;           ///< "classic", "consumer", "share", "streams"; empty if not reported.
  BrokerId coordinator = kNoBroker;
};

struct GroupDescription {
  struct Member {
    std::string id;
    std::optional<std::string> instance;
    std::string client;
    std::string host;
    std::vector<TopicPartition> partitions;   ///< Where they can be understood.
    int32_t epoch = -1;                       ///< -1 in a classic group.
    std::vector<TopicPartition> target = {};  ///< What it is to have; empty in a classic group.
    bool upgraded = false;                    ///< It speaks the newer protocol.
    std::vector<std::string> topics = {};     ///< Its subscription, in a share group.
  };
  std::string type;  ///< "classic", "consumer", "share" or "streams".
  std::string state;
  std::string protocol_type;
  std::string protocol;  ///< The assignor of a consumer group.
  BrokerId coordinator = kNoBroker;
  std::vector<Member> members;
  int32_t epoch = -1;             ///< -1: a classic group.
  int32_t assignment_epoch = -1;  ///< -1: a classic group.
};

struct CommittedOffset {
  Offset offset;
  std::string metadata;
  int32_t leader_epoch = -1;           ///< -1: the member did not tell.
  std::optional<int64_t> age_ms = {};  ///< Since the commit. Older brokers do not report it.
};
using GroupOffsetMap = std::map<TopicPartition, CommittedOffset>;

class GroupAdmin {
 public:
  /// `cluster` outlives it.
  explicit GroupAdmin(Cluster& cluster) : cluster_(cluster) {}

  /// All groups of all brokers, by name. Errors: kUnavailable if one of them does not answer;
  /// kCancelled.
  Result<std::vector<GroupListing>> list(Task& task, Instant deadline);
  /// Errors: kNotFound; kUnavailable, kTimedOut, kCancelled.
  Result<GroupDescription> describe(Task& task, const std::string& group, Instant deadline);
  /// Everything that the group has committed; of one that does not exist nothing. Errors: as above.
  Result<std::map<TopicPartition, CommittedOffset>> committed(Task& task, const std::string& group,
                                                              Instant deadline);
  /// Sets offsets of a group without members. If `topic_ids` is not empty, it holds the id of every
  /// topic, and a newer topic of the same name is not affected. Errors: kBusy if the group has
  /// members; kNotFound for a topic; as above.
  Result<> set_offsets(Task& task, const std::string& group,
                       const std::map<TopicPartition, Offset>& offsets, Instant deadline,
                       const std::map<std::string, TopicId>& topic_ids = {});
  /// Forgets how far these were read; says of each why not, or nothing. Errors: kNotFound for the
  /// group; as above.
  Result<std::map<TopicPartition, std::optional<Error>>> forget_offsets(
      Task& task, const std::string& group, const std::vector<TopicPartition>& of,
      Instant deadline);
  /// The group and its offsets. Errors: kBusy if it has members; as above.
  Result<> remove(Task& task, const std::string& group, Instant deadline);

  // These ask one broker once, and return a result for each of `groups`, in order.

  Result<std::vector<GroupListing>> list_at(Task& task, BrokerId broker, Instant deadline);
  /// `broker` may be any broker.
  Result<std::vector<Result<BrokerId>>> find_at(Task& task, BrokerId broker,
                                                const std::vector<std::string>& groups,
                                                Instant deadline);
  /// Takes a further request for each type of group, until all groups are found.
  Result<std::vector<Result<GroupDescription>>> describe_at(Task& task, BrokerId broker,
                                                            const std::vector<std::string>& groups,
                                                            Instant deadline);
  Result<std::vector<Result<GroupOffsetMap>>> committed_at(Task& task, BrokerId broker,
                                                           const std::vector<std::string>& groups,
                                                           Instant deadline);

 private:
  Cluster& cluster_;
};

}  // namespace taffrail::client
