// What may be asked of the controller, and how it decides: pure, state and request in, records and
// replies out. Kafka's admin requests arrive here already decoded; answers carry Kafka's error
// codes.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/random.h"
#include "controller/image/cluster_image.h"
#include "protocol/errors.h"

namespace taffrail {

struct NewTopic {
  std::string name;
  int32_t partition_count = -1;     ///< -1: num.partitions.
  int16_t replication_factor = -1;  ///< -1: replicas_by_default().
  /// By hand; then both above are -1.
  std::vector<std::pair<int32_t, std::vector<BrokerId>>> assignments = {};
  ConfigMap configs = {};
};
struct CreateTopicsCommand {
  std::vector<NewTopic> topics;
  bool validate_only = false;
};
struct DeleteTopicsCommand {
  struct Which {
    std::optional<std::string> name;
    TopicId id;
  };
  std::vector<Which> topics;
  bool purge = false;  ///< From format level 5 on: their logs bypass the trash.
};
struct CreatePartitionsCommand {
  struct Topic {
    std::string name;
    int32_t count = 0;  ///< The new total.
    std::optional<std::vector<std::vector<BrokerId>>> assignments;
  };
  std::vector<Topic> topics;
  bool validate_only = false;
};
struct AlterConfigsCommand {
  /// kDeleteAll: of the resource; its change names no config, and comes first.
  enum class Op : int8_t { kSet = 0, kDelete = 1, kAppend = 2, kSubtract = 3, kDeleteAll = 4 };
  struct Change {
    std::string name;
    Op op;
    std::optional<std::string> value;
  };
  struct Resource {
    int8_t type = 0;
    std::string name;
    std::vector<Change> changes;
  };
  std::vector<Resource> resources;
  bool validate_only = false;
};
struct RegisterBrokerCommand {
  BrokerRecord broker;
  /// The highest format level that it supports. A leader from before format levels understands the
  /// command only with 0 here.
  int16_t format_level = 0;
};
struct AllocateProducerIdsCommand {
  BrokerId broker;
};
/// A broker reports that the metadata has gone back. It needs format level 5.
struct RewindCommand {
  BrokerId broker;
  ClusterId generation;  ///< The one that a restore has begun; zero after a recovery.
};
/// A coordinator of transactions may have forgotten epochs that it has given out. Each
/// transactional id gets a new producer id at its next InitProducerId. It needs format level 6.
struct RenewProducersCommand {};
/// AlterPartitionReassignments.
struct MovePartitionsCommand {
  struct Partition {
    std::string topic;
    int32_t partition = 0;
    std::optional<std::vector<BrokerId>> replicas;  ///< None: back to where it was before the move.
  };
  std::vector<Partition> partitions;
  bool may_change_count = true;  ///< Whether the number of replicas may change.
  /// Versions 0.3 and 0.4 empty a broker with it, so that the topics do not become manual.
  bool for_retirement = false;
};
/// From a partition's leader: the members of its group are those of this revision.
struct FinishMoveCommand {
  TopicId topic;
  int32_t partition = 0;
  int64_t revision = 0;
};
/// Changes nothing: what the leader of group 0 knows of its members, true when it is answered.
struct DescribeQuorumCommand {};
struct UnregisterBrokerCommand {
  BrokerId broker;
  /// From the leader of group 0: it was to leave, and nothing is left on it. It may be alive.
  bool retired = false;
};
/// All or nothing: after an error the reply has one item, which says it.
struct UpdateFeaturesCommand {
  enum class Type : int8_t { kUpgrade = 1, kSafeDowngrade = 2, kUnsafeDowngrade = 3 };
  struct Update {
    std::string name;
    int16_t level = 0;
    Type type = Type::kUpgrade;
  };
  std::vector<Update> updates;
  bool validate_only = false;
};
/// AddRaftVoter, RemoveRaftVoter. The voter set changes asynchronously.
struct ChangeVoterCommand {
  ReplicaId replica;
  bool vote = false;
};
struct AlterQuotasCommand {
  struct Change {
    std::string key;
    double value = 0;
    bool remove = false;
  };
  /// In Kafka's order, with doubles, before it is known to be an entity.
  struct Entry {
    std::vector<std::pair<std::string, std::optional<std::string>>> entity;
    std::vector<Change> changes;
  };
  std::vector<Entry> entries;
  bool validate_only = false;
};

// The remaining commands are refused with UNSUPPORTED_VERSION below level 3 of taffrail.version.

/// A rule that exists is no error.
struct CreateRulesCommand {
  std::vector<security::Rule> rules;
};
/// The reply has an item for each filter, with the rules that it selected.
struct DeleteRulesCommand {
  std::vector<security::RuleFilter> filters;
};
/// The reply has an item for each user, with its name, in the order of first mention.
struct AlterCredentialsCommand {
  std::vector<SetCredential> changes;  ///< Deletions come first, for Kafka's errors.
  /// At least 16 bytes from Runtime::entropy(). They become Accounts::salt_key if that is empty.
  std::string salt_key;
  /// The changes are a cluster's first users, each with any number of passwords. Nothing is stored
  /// if a user was ever stored before, and the reply has an item only for a refusal.
  bool is_first = false;
};
/// The asking broker chooses the id and the times. Tokens that expired before `token.issued` are
/// removed. The replies to this command and the next two have one item.
struct CreateTokenCommand {
  /// What the requester's session rests on. Its broker may not know yet that it has ended.
  struct Session {
    std::optional<int64_t> incarnation;  ///< Only a stored user has one.
    std::optional<WallTime> logout;
  };
  security::DelegationToken token;
  std::optional<Session> session = {};  ///< Set from format level 5 on.
};
/// Renews or expires a token for `principal`, who must be its owner or a renewer.
struct ChangeTokenCommand {
  std::string id;
  std::string principal;
  WallTime now;
  /// The token gets this time or its `expires_at_latest`, whichever is earlier. If it is absent,
  /// the token is removed.
  std::optional<WallTime> expires;
};
/// Removes up to 1,000 tokens that expired before `now`.
struct RemoveExpiredTokensCommand {
  WallTime now;
};
/// Ends all sessions and tokens of a principal. It needs format level 5. The reply has one item.
struct LogOutCommand {
  std::string principal;
  WallTime now;
};
inline constexpr std::string_view kLogoutTooEarly =
    "A user can be logged out once every broker runs version 0.5 or later.";
/// Starts or cancels moves of the balancer (controller/balance/balancing.h). The reply has an item
/// for each.
struct BalanceCommand {
  struct Move {
    TopicId topic;
    int32_t partition = 0;
    std::optional<std::vector<BrokerId>> replicas;  ///< None: cancel the balancer's move.
  };
  /// The last entry that the balancer knew. The moves are refused if another began after it.
  int64_t planned_at = 0;
  std::vector<Move> moves;
};

/// It needs format level 5. See make_mirror_command() in controller/mirror/messages.h.
struct MirrorCommand {
  std::string change;       ///< An encoded MirrorChange.
  bool has_access = false;  ///< It may change rules or users.
};
/// Changes all of these items of controller/tier/archive.h, or none. It needs format level 5.
struct ArchiveCommand {
  struct Change {
    std::string key;
    std::string before;  ///< It must be the present value. Empty stands for no item.
    std::string after;
  };
  int64_t term = 0;  ///< Unless it is 0, only the leader of this term of group 0 accepts it.
  std::vector<Change> changes = {};
};
using ControllerCommand = std::variant<
    CreateTopicsCommand, DeleteTopicsCommand, CreatePartitionsCommand, AlterConfigsCommand,
    RegisterBrokerCommand, AllocateProducerIdsCommand, MovePartitionsCommand, FinishMoveCommand,
    DescribeQuorumCommand, UnregisterBrokerCommand, UpdateFeaturesCommand, ChangeVoterCommand,
    AlterQuotasCommand, CreateRulesCommand, DeleteRulesCommand, AlterCredentialsCommand,
    CreateTokenCommand, ChangeTokenCommand, RemoveExpiredTokensCommand, BalanceCommand,
    RewindCommand, LogOutCommand, MirrorCommand, ArchiveCommand, RenewProducersCommand>;
/// Whether the command changes rules, users or tokens.
bool changes_access(const ControllerCommand& command);

/// Group 0 as its leader sees it.
struct QuorumView {
  struct Member {
    ReplicaId replica;
    bool voter = false;
    int64_t end = 0;            ///< Behind the last entry that is durable there.
    int64_t contact_ms = -1;    ///< Wall time at which it was last heard of; -1: never.
    int64_t caught_up_ms = -1;  ///< Wall time of that contact if it was caught up; otherwise -1.
    bool operator==(const Member&) const = default;
  };
  BrokerId leader = kNoBroker;
  int64_t epoch = -1;
  int64_t committed_end = 0;
  std::vector<Member> members;  ///< Sorted.
  bool is_voter(BrokerId id) const;
  bool operator==(const QuorumView&) const = default;
};

/// One line of an answer, in the order of the request.
struct ItemReply {
  protocol::ErrorCode error = protocol::ErrorCode::kNone;
  std::string message;
  std::string name;
  TopicId topic;
  int32_t partition_count = -1;
  int16_t replication_factor = -1;
  std::vector<security::Rule> rules = {};
  bool operator==(const ItemReply&) const = default;
};
struct ControllerReply {
  std::vector<ItemReply> items;
  int64_t first_producer_id = -1;
  int64_t producer_id_count = 0;
  std::optional<QuorumView> quorum = {};
  bool operator==(const ControllerReply&) const = default;
};

struct Decision {
  /// Empty: nothing to append; the reply is still valid.
  std::vector<MetadataRecord> records;
  ControllerReply reply;
};

/// The highest format level that one run of a broker supports.
struct FormatSupport {
  int16_t level = 0;
  uint64_t incarnation = 0;
};

/// What a decision may know besides the image.
struct DecisionContext {
  std::vector<BrokerId> alive;  ///< Sorted; new replicas go to these first.
  LogIndex next_index;          ///< The index that the records will get: their revision.
  int32_t default_partitions = 1;
  Random* random = nullptr;  ///< Topic ids; placement starts at a random broker.
  TopicConfigLimits limits = {};
  /// Registered, and heard of lately with that very disk.
  std::vector<ReplicaId> alive_disks = {};
  QuorumView quorum = {};
  int16_t default_replicas = 3;                    ///< default.replication.factor.
  std::map<BrokerId, FormatSupport> formats = {};  ///< As far as the brokers have answered.
  /// The brokers' numbers of shards, as far as they are known. Placement spreads leaders over them.
  std::map<BrokerId, uint32_t> shards = {};
  ConfigMap static_configs = {};     ///< ControllerOptions::static_configs of the deciding broker.
  WallTime now = {};                 ///< The clock of the deciding broker.
  bool is_first_id_block = false;    ///< This leader has allocated no producer ids in its term.
  std::vector<BrokerId> unfit = {};  ///< Controller::unfit.
  WallTime agreed_time = {};         ///< Controller::agreed_time.
  bool owes_rewind = false;          ///< Controller::owes_rewind.
  bool pack_small_topics = false;    ///< topics.pack_small.
};

/// How many replicas a topic gets that does not say: `wanted`, and not more than there are brokers
/// that stay. Founders that are still starting count; of those only `quorum` tells.
int16_t replicas_by_default(const ClusterImage& image, const QuorumView& quorum, int16_t wanted);

/// What one request may create, over all its topics: past it, POLICY_VIOLATION as in Kafka.
inline constexpr int64_t kNewPartitionsMax = 10'000;
// With these limits (docs/internals/bounds.md), a snapshot fits into a message between brokers.
inline constexpr size_t kRulesMax = 250'000;
inline constexpr ByteCount kRulesTextMax = 32_MiB;
inline constexpr size_t kRulesDeletedMax = 50'000;  ///< By one request.
inline constexpr size_t kUsersMax = 50'000;
inline constexpr ByteCount kUserTextMax = 320;  ///< The name and the salt.
inline constexpr size_t kTokensMax = 50'000;
inline constexpr ByteCount kTokensTextMax = 8_MiB;
inline constexpr size_t kTokensOfRequesterMax = 5'000;
inline constexpr ByteCount kTokenTextMax = 1_KiB;
inline constexpr size_t kLogoutsMax = 10'000;
inline constexpr ByteCount kLogoutNameMax = 1_KiB;
/// How many producer ids a broker is given at a time.
inline constexpr int64_t kProducerIdBlock = 1000;

/// One reply item per item of the request; each succeeds or fails alone. All records of a decision
/// go into one entry, and applying them in their order to `image` succeeds (ClusterImage::apply).
Decision decide(const ClusterImage& image, const ControllerCommand& command,
                const DecisionContext& context);

/// The message for a node whose id is in use by the node at `other`.
std::string second_node_text(BrokerId id, const Endpoint& other);

/// Between brokers: a command on its way to the leader of group 0, and the reply.
Slice encode_command(const ControllerCommand& command);
Result<ControllerCommand> decode_command(ByteView bytes);
Slice encode_reply(const ControllerReply& reply);
Result<ControllerReply> decode_reply(ByteView bytes);

/// [a-zA-Z0-9._-]{1,249}, not "." or ".."; the reason if it is not.
std::optional<std::string> bad_topic_name(std::string_view name);

}  // namespace taffrail
