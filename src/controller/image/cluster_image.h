// The cluster's metadata as group 0 has it: brokers, topics, assignments, configs. A pure value:
// the same records in the same order give the same image, on every broker and after every restart.
#pragma once

#include <cstdint>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/entry.h"
#include "base/result.h"
#include "controller/image/cluster_settings.h"
#include "controller/image/removals.h"
#include "controller/mirror/records.h"
#include "partition/topic_config.h"
#include "runtime/net.h"
#include "security/rules.h"
#include "security/users.h"

namespace taffrail {

/// A broker as it registered; with another disk than before, it takes the old one's place in every
/// partition. Whether it is alive is not in the log: that is each broker's own view.
struct BrokerRecord {
  ReplicaId replica;  ///< With the disk of its first data directory.
  uint64_t incarnation = 0;
  Endpoint internal;                          ///< Where other brokers find it.
  std::map<std::string, Endpoint> listeners;  ///< Advertised address by listener name.
  std::optional<std::string> rack;
  std::vector<DiskId> more_disks = {};  ///< Its second data directory, and so on.
  /// Its role (controller/roles.h), or its settings that decide deletion (deletion_settings.h).
  /// Empty for a release before 0.5. Names and values contain neither ";" nor "=".
  ConfigMap settings = {};
  bool operator==(const BrokerRecord&) const = default;

  uint32_t directories() const { return static_cast<uint32_t>(1 + more_disks.size()); }
  ReplicaId replica_in(uint32_t directory) const {
    return directory == 0 ? replica : ReplicaId{replica.node, more_disks[directory - 1]};
  }
  /// The broker's replica id for that partition. The key determines the disk.
  ReplicaId replica_of(const PartitionKey& key) const {
    return replica_in(directory_of(key, directories()));
  }
};

struct PartitionRecord {
  /// The preferred leader first. While it moves: where it moves to.
  std::vector<ReplicaId> replicas;
  int64_t revision = 0;  ///< See ClusterImage::revision_at(); older ones are refused.

  // Only set where the replicas were ever changed.

  /// The partition's initial replicas; empty while they equal `replicas`.
  std::vector<ReplicaId> founders = {};
  /// While it moves: the replicas before the first move that is not done, in their order; else
  /// empty.
  std::vector<ReplicaId> original = {};
  /// While it moves: those that are not among `replicas`, and may yet be members of its Raft group.
  /// They keep their logs. Sorted.
  std::vector<ReplicaId> leaving = {};
  /// For each non-founder in `replicas` and `leaving`, the revision that added it.
  std::map<ReplicaId, int64_t> joined = {};
  /// The last change of the replicas, which may still be in progress, was made by the balancer.
  bool by_balancer = false;
  /// Its replicas begin in this term (SetFirstTerm). Other records do not hold it.
  Term first_term = {};

  bool moving() const { return !original.empty(); }
  /// Whether a log whose last entry has this term belongs to a lost partition of the same number.
  bool is_newer_than(Term last) const { return last > Term{} && last < first_term; }
  /// The membership before the log's first entry.
  const std::vector<ReplicaId>& first_members() const {
    return founders.empty() ? replicas : founders;
  }
  /// `replicas`, then `leaving`: every replica that has or will have its log.
  std::vector<ReplicaId> everywhere() const;
  int64_t joined_at(const ReplicaId& replica) const;
  bool operator==(const PartitionRecord&) const = default;
};

/// How the brokers of the replicas were chosen. The balancer moves only kAutomatic topics.
enum class TopicPlacement : uint8_t {
  kAutomatic,
  kManual,      ///< An operator or a tool has assigned or reassigned one of its partitions.
  kUnrecorded,  ///< The topic is older than format level 3, so it may have been placed manually.
};

struct TopicRecord {
  TopicId id;
  std::string name;
  std::vector<PartitionRecord> partitions;
  ConfigMap configs;
  TopicPlacement placement =
      TopicPlacement::kAutomatic;  ///< A CreateTopic record does not hold it.
  /// What `topic alter --replicas` has asked for, or 0. A CreateTopic record does not hold it.
  int16_t replication_factor = 0;
  TopicMirror mirror = {};  ///< A CreateTopic record does not hold it.
  bool operator==(const TopicRecord&) const = default;
};

/// The topics by id. It reads like a constant std::map, but a copy of the table shares each topic
/// with the original until one of the two changes it. A shared topic is never written, so the copy
/// may move to another thread. A pointer to a topic is valid until the table next changes.
class TopicTable {
 public:
  using value_type = std::pair<const TopicId, TopicRecord>;

 private:
  struct Slot {
    explicit Slot(std::shared_ptr<value_type> own) : topic(std::move(own)) {}
    Slot(const Slot& other);
    Slot& operator=(const Slot& other);
    bool operator==(const Slot& other) const;
    std::shared_ptr<value_type> topic;
    /// Set by the first copy, and then only read. The reference count cannot replace it, because
    /// reading the count does not wait for another thread's reads of the topic.
    mutable bool shared = false;
  };
  using Slots = std::map<TopicId, Slot>;

 public:
  class Iterator {
   public:
    using iterator_category = std::bidirectional_iterator_tag;
    using value_type = TopicTable::value_type;
    using difference_type = std::ptrdiff_t;
    using pointer = const value_type*;
    using reference = const value_type&;

    Iterator() = default;
    explicit Iterator(Slots::const_iterator at) : at_(at) {}
    reference operator*() const { return *at_->second.topic; }
    pointer operator->() const { return at_->second.topic.get(); }
    Iterator& operator++() { return *this = Iterator(std::next(at_)); }
    Iterator& operator--() { return *this = Iterator(std::prev(at_)); }
    Iterator operator++(int) { return Iterator(at_++); }
    Iterator operator--(int) { return Iterator(at_--); }
    bool operator==(const Iterator&) const = default;

   private:
    Slots::const_iterator at_;
  };

  Iterator begin() const { return Iterator(slots_.begin()); }
  Iterator end() const { return Iterator(slots_.end()); }
  Iterator find(const TopicId& id) const { return Iterator(slots_.find(id)); }
  Iterator upper_bound(const TopicId& id) const { return Iterator(slots_.upper_bound(id)); }
  bool contains(const TopicId& id) const { return slots_.contains(id); }
  size_t size() const { return slots_.size(); }
  bool empty() const { return slots_.empty(); }
  bool operator==(const TopicTable&) const = default;

  /// The table has no topic with that id.
  void add(TopicRecord topic);
  void erase(const TopicId& id) { slots_.erase(id); }
  /// The topic for writing, copied first if it is shared. Null if there is none.
  TopicRecord* edit(const TopicId& id);
  /// A table that shares those of the topics `ids` that exist.
  TopicTable select(const std::vector<TopicId>& ids) const;
  /// Frees each topic that `other` has with equal contents, and shares that of `other` instead.
  void share(const TopicTable& other);

 private:
  Slots slots_;
};

/// The records in a kCommand entry of group 0; layouts in docs/internals/formats.md, "Metadata
/// records".
struct RegisterBroker {
  BrokerRecord broker;
  bool operator==(const RegisterBroker&) const = default;
};
struct CreateTopic {
  TopicRecord topic;
  bool operator==(const CreateTopic&) const = default;
};
struct DeleteTopic {
  TopicId topic;
  std::optional<WallTime> time = {};  ///< Set from format level 5 on.
  bool purge = false;                 ///< DeletedTopic::is_purged. It needs a time.
  bool operator==(const DeleteTopic&) const = default;
};
struct AddPartitions {
  TopicId topic;
  std::vector<PartitionRecord> partitions;
  bool operator==(const AddPartitions&) const = default;
};
/// Sets PartitionRecord::first_term from partition `from` on. Partitions that are added after a
/// rewind may have had predecessors, whose logs are recognised by their lower terms.
struct SetFirstTerm {
  TopicId topic;
  int32_t from = 0;
  Term term = {};
  bool operator==(const SetFirstTerm&) const = default;
};
/// Replaces the whole set of a resource. `topic` names a topic by id; zero: cluster-wide broker
/// configs.
struct SetConfigs {
  TopicId topic;
  ConfigMap configs;
  bool operator==(const SetConfigs&) const = default;
};
/// Producer ids [next, next + count) now belong to one broker; no id is ever handed out twice
/// (I-T8).
struct AllocateProducerIds {
  BrokerId broker;
  int64_t count = 0;
  bool operator==(const AllocateProducerIds&) const = default;
};
/// The metadata has gone back in time (controller/image/rewinds.h). Replaces the last such record.
struct Rewound {
  int64_t revision_base = 0;      ///< An assignment's revision is this plus its entry's index.
  int64_t first_producer_id = 0;  ///< Lower ones may have had epochs that are forgotten.
  int32_t first_schema_id = 0;    ///< Lower ones may have been given out.
  ClusterId generation = {};      ///< That of the last restore, if any.
  std::vector<BrokerId> restored = {};  ///< The brokers that have entered it from a backup.
  int64_t first_restored_id = 0;        ///< Lower producer ids were given out before that restore.
  bool operator==(const Rewound&) const = default;
  /// False if only `first_producer_id` was raised, by RenewProducersCommand.
  bool has_happened() const { return revision_base != 0; }
};
/// Changes or reorders a partition's replicas. The old ones stay until the move is done.
struct MovePartition {
  TopicId topic;
  int32_t partition = 0;
  std::vector<ReplicaId> replicas;
  bool by_balancer = false;
  bool operator==(const MovePartition&) const = default;
};
struct SetPlacement {
  TopicId topic;
  TopicPlacement placement = TopicPlacement::kAutomatic;
  bool operator==(const SetPlacement&) const = default;
};
/// Sets TopicRecord::replication_factor.
struct SetReplicationFactor {
  TopicId topic;
  int16_t factor = 0;
  bool operator==(const SetReplicationFactor&) const = default;
};
/// The Raft group has the members that the record of `revision` asked for. The logs of the removed
/// replicas go to the trash.
struct FinishMove {
  TopicId topic;
  int32_t partition = 0;
  int64_t revision = 0;
  std::optional<WallTime> time = {};  ///< Set from format level 5 on.
  bool operator==(const FinishMove&) const = default;
};
/// Removes a broker that has no current or planned replicas, and its own configs.
struct UnregisterBroker {
  BrokerId broker;
  bool operator==(const UnregisterBroker&) const = default;
};
/// ClusterSettings::votes; nothing: the cluster chooses.
struct SetMetadataVote {
  BrokerId broker;
  std::optional<bool> vote;
  bool operator==(const SetMetadataVote&) const = default;
};
struct SetFeature {
  std::string name;
  int16_t level = 0;
  bool operator==(const SetFeature&) const = default;
};
/// Replaces the whole set of one broker; empty: takes it away.
struct SetBrokerConfigs {
  BrokerId broker;
  ConfigMap configs;
  bool operator==(const SetBrokerConfigs&) const = default;
};
/// Replaces all configs of one group, which need not exist.
struct SetGroupConfigs {
  std::string group;
  ConfigMap configs;
  bool operator==(const SetGroupConfigs&) const = default;
};
/// Replaces all quotas of one entity.
struct SetQuotas {
  QuotaEntity entity;
  QuotaValues values;
  bool operator==(const SetQuotas&) const = default;
};
/// The rule does not exist yet.
struct AddRule {
  security::Rule rule;
  bool operator==(const AddRule&) const = default;
};
struct RemoveRule {
  security::Rule rule;
  bool operator==(const RemoveRule&) const = default;
};
/// Sets a user's keys for one hash, or removes them if `keys` is absent.
struct SetCredential {
  std::string user;
  security::ScramHash hash = security::ScramHash::kSha256;  ///< In a command: any number.
  std::optional<security::ScramKeys> keys = {};
  bool operator==(const SetCredential&) const = default;
};
/// Sets Accounts::salt_key, once.
struct SetSaltKey {
  std::string key;
  bool operator==(const SetSaltKey&) const = default;
};
/// Creates or replaces a delegation token.
struct SetToken {
  security::DelegationToken token;
  bool operator==(const SetToken&) const = default;
};
struct RemoveToken {
  std::string id;
  bool operator==(const RemoveToken&) const = default;
};
/// Sets an entry of Accounts::logouts, or removes it if `time` is absent.
struct SetLogout {
  std::string principal;
  std::optional<WallTime> time;
  bool operator==(const SetLogout&) const = default;
};
/// Sets an item of controller/tier/archive.h, or removes it if `value` is empty.
struct SetArchiveItem {
  std::string key;
  std::string value;
  bool operator==(const SetArchiveItem&) const = default;
};
using MetadataRecord =
    std::variant<RegisterBroker, CreateTopic, DeleteTopic, AddPartitions, SetConfigs,
                 AllocateProducerIds, MovePartition, FinishMove, UnregisterBroker, SetMetadataVote,
                 SetFeature, SetBrokerConfigs, SetGroupConfigs, SetQuotas, AddRule, RemoveRule,
                 SetCredential, SetSaltKey, SetToken, RemoveToken, SetPlacement, Rewound,
                 SetReplicationFactor, DeletedTopic, Departure, SetFirstTerm, SetLogout,
                 MirrorRecord, RemoveMirror, SetTopicMirror, MirrorFloors, SetArchiveItem,
                 MirrorFindings>;

/// One entry's payload: a list of records that take effect together.
Slice encode_records(const std::vector<MetadataRecord>& records);
/// Errors: kCorrupt with what and where; kUnsupported for a newer format version.
Result<std::vector<MetadataRecord>> decode_records(ByteView bytes);

class ClusterImage {
 public:
  /// Applies one record at `index`. A record that contradicts the image (a topic that exists, a
  /// broker that does not) changes nothing and returns false: the caller puts group 0 in
  /// quarantine.
  [[nodiscard]] bool apply(const MetadataRecord& record, LogIndex index);

  const TopicRecord* find_topic(std::string_view name) const;
  const TopicRecord* find_topic(const TopicId& id) const;
  const PartitionRecord* find_partition(const PartitionKey& key) const;
  const TopicTable& topics() const { return topics_; }
  /// See TopicTable::share. The contents of the image do not change.
  void share_topics(const TopicTable& other) { topics_.share(other); }
  const std::map<std::string, TopicId, std::less<>>& names() const { return names_; }
  const std::map<BrokerId, BrokerRecord>& brokers() const { return brokers_; }
  const BrokerRecord* find_broker(BrokerId id) const;
  const Removals& removals() const { return removals_; }
  const Removals& unsaved_removals() const { return unsaved_removals_; }
  const ConfigMap& cluster_configs() const { return cluster_configs_; }
  const ClusterSettings& settings() const { return settings_; }
  const security::Rules& rules() const { return rules_; }
  /// The index of the last change of the rules, or 0 if there are none.
  int64_t rules_revision() const { return rules_revision_; }
  const security::Accounts& accounts() const { return accounts_; }
  const std::map<std::string, MirrorRecord, std::less<>>& mirrors() const { return mirrors_; }
  const MirrorRecord* find_mirror(std::string_view name) const;
  const MirrorFindings& mirror_findings(std::string_view name) const;
  const MirrorFloors& mirror_floors() const { return mirror_floors_; }
  const ConfigMap& archive_items() const { return archive_items_; }
  /// Whether a log of some partition is, may be or shall be on a broker, whatever its disk.
  bool has_replicas_on(BrokerId id) const;
  int64_t next_producer_id() const { return next_producer_id_; }
  /// All zero if the metadata has never gone back.
  const Rewound& rewound() const { return rewound_; }
  /// The revision that a record at `index` would give to an assignment.
  int64_t revision_at(int64_t index) const { return rewound_.revision_base + index; }

  /// The state as a snapshot, and back. Errors: kCorrupt, kUnsupported.
  Slice encode() const;
  static Result<ClusterImage> decode(ByteView bytes);
  bool operator==(const ClusterImage&) const = default;

 private:
  bool apply_one(const RegisterBroker& record, LogIndex index);
  bool apply_one(const CreateTopic& record, LogIndex index);
  bool apply_one(const DeleteTopic& record, LogIndex index);
  bool apply_one(const DeletedTopic& record, LogIndex index);
  bool apply_one(const Departure& record, LogIndex index);
  bool apply_one(const AddPartitions& record, LogIndex index);
  bool apply_one(const SetFirstTerm& record, LogIndex index);
  bool apply_one(const SetConfigs& record, LogIndex index);
  bool apply_one(const AllocateProducerIds& record, LogIndex index);
  bool apply_one(const Rewound& record, LogIndex index);
  bool apply_one(const MovePartition& record, LogIndex index);
  bool apply_one(const FinishMove& record, LogIndex index);
  bool apply_one(const SetReplicationFactor& record, LogIndex index);
  bool apply_one(const UnregisterBroker& record, LogIndex index);
  bool apply_one(const SetMetadataVote& record, LogIndex index);
  bool apply_one(const SetFeature& record, LogIndex index);
  bool apply_one(const SetBrokerConfigs& record, LogIndex index);
  bool apply_one(const SetGroupConfigs& record, LogIndex index);
  bool apply_one(const SetQuotas& record, LogIndex index);
  bool apply_one(const AddRule& record, LogIndex index);
  bool apply_one(const RemoveRule& record, LogIndex index);
  bool apply_one(const SetCredential& record, LogIndex index);
  bool apply_one(const SetSaltKey& record, LogIndex index);
  bool apply_one(const SetToken& record, LogIndex index);
  bool apply_one(const RemoveToken& record, LogIndex index);
  bool apply_one(const SetLogout& record, LogIndex index);
  bool apply_one(const SetPlacement& record, LogIndex index);
  bool apply_one(const MirrorRecord& record, LogIndex index);
  bool apply_one(const RemoveMirror& record, LogIndex index);
  bool apply_one(const SetTopicMirror& record, LogIndex index);
  bool apply_one(const MirrorFloors& record, LogIndex index);
  bool apply_one(const MirrorFindings& record, LogIndex index);
  bool apply_one(const SetArchiveItem& record, LogIndex index);
  Slice encode_core() const;
  static Result<ClusterImage> decode_core(ByteView bytes);
  std::vector<MetadataRecord> later_records() const;
  Result<> read_balancing(ByteReader& in);
  std::vector<MetadataRecord> access_records() const;
  Result<> read_access(ByteReader& in);
  PartitionRecord* partition_at(const PartitionKey& key);
  bool settings_fit() const;

  TopicTable topics_;
  std::map<std::string, TopicId, std::less<>> names_;
  Removals removals_;
  UnsavedRemovals unsaved_removals_;
  std::map<BrokerId, BrokerRecord> brokers_;
  ConfigMap cluster_configs_;
  ClusterSettings settings_;
  security::Rules rules_;
  int64_t rules_revision_ = 0;
  security::Accounts accounts_;
  Rewound rewound_;
  std::map<std::string, MirrorRecord, std::less<>> mirrors_;
  std::map<std::string, MirrorFindings, std::less<>> mirror_findings_;
  MirrorFloors mirror_floors_;
  ConfigMap archive_items_;
  int64_t next_producer_id_ = 0;
};

}  // namespace taffrail
