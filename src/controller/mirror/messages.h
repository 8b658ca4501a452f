// The private request about mirrors. Clients send it in a tagged field of DescribeCluster
// (protocol/messages/mirror_tags.h), and brokers send it to each other.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "controller/commands.h"
#include "partition/mirror/state.h"

namespace taffrail {

/// A topic of the cluster that is asked.
struct MirrorTopic {
  std::string name = {};
  TopicId id = {};  ///< Zero if it does not exist yet.
  int32_t partitions = 0;
  /// In a change, its serial is the one that the sender has seen.
  TopicMirror mirror = {};
  ConfigMap configs = {};  ///< A change leaves other configs alone. A list has only the pause.
  int16_t replicas = -1;   ///< Only for a new topic; -1: the default.
};

/// One state of a cluster's users, rules and quotas.
struct MirrorAccess {
  bool is_known = false;  ///< The rules and quotas are complete. Otherwise nothing counts.
  bool has_keys = false;  ///< The users are complete too.
  std::vector<security::Rule> rules = {};
  std::vector<SetQuotas> quotas = {};
  std::vector<SetCredential> users = {};
  std::vector<std::string> kept_users = {};  ///< The target's super users, without "User:".
  /// Fresh entropy. It becomes Accounts::salt_key if these are the target's first users.
  std::string salt_key = {};
  std::vector<LogOutCommand> logouts = {};
};

/// The logouts of `access` that are later than those of `image`. An issuer's token is valid in
/// every cluster, so a logout is only ever added.
std::vector<LogOutCommand> missing_logouts(const ClusterImage& image, const MirrorAccess& access);

/// As the value of a topic's pause of retention in kPromote, it makes the promotion store a pause.
inline constexpr const char* kPauseOfSource = "source";

/// A change of the metadata. Each kind is all or nothing, except kSync.
struct MirrorChange {
  enum class Kind : int8_t {
    kAdd,
    kRemove,
    kPause,
    kResume,
    kBeginPromotion,
    kCancelPromotion,
    kPromote,
    kSeal,
    kUnseal,
    kFollow,  ///< Sealed topics begin to follow.
    kCreate,  ///< Creates topics whose batches a client supplies.
    kSync,    ///< What a round has read. Clients cannot send it.
  };
  Kind kind = Kind::kAdd;
  /// Most kinds use only its name. A forced kAdd with the present serial sets `copies_access`.
  MirrorRecord mirror = {};
  std::vector<MirrorTopic> topics = {};
  bool is_forced = false;
  bool accepts_gap = false;
  int32_t first_schema_id = 0;  ///< Raises MirrorFloors::schema_id.
  // The rest belongs to kSync.
  int64_t round = 0;        ///< Its upper 32 bits are the term of group 0 in which it was read.
  bool ends_start = false;  ///< Sets MirrorRecord::has_begun.
  std::vector<SetGroupConfigs> groups = {};
  MirrorAccess access = {};
  std::optional<ConfigMap> stranded = {};  ///< Replaces MirrorFindings::stranded.

  /// A kCreate that also raises the next producer id above `used`, that of the cluster which wrote
  /// `archive`. The released layout has no field for it, so it borrows two of the unused `mirror`.
  static MirrorChange creation_above_producers(const std::string& archive, int64_t used);
  /// The `used` of such a change. Nothing for any other.
  std::optional<int64_t> used_producer_ids() const;
  /// Makes a forced kPromote keep its copies, and change nothing about the mirror. It borrows a
  /// field that version 0.5 ignores there.
  void set_only_keeps() { ends_start = true; }
  bool only_keeps() const { return kind == Kind::kPromote && is_forced && ends_start; }
};

/// A partition as its leader sees it.
struct MirrorPartition {
  PartitionKey key = {};
  BrokerId leader = kNoBroker;  ///< kNoBroker: no leader has answered, so the rest is unknown.
  Term term = {};
  MirrorState state = {};  ///< As applied.
  Offset start = {};
  Offset last_stable = {};
  Offset end = {};  ///< The high watermark.
  /// The producer id and first offset of each open transaction.
  std::vector<std::pair<int64_t, int64_t>> open = {};
  bool is_verified = false;  ///< The divergence check has passed since the last reconnection.
  Offset source_start = kNoOffset;
  Offset source_end = kNoOffset;  ///< The last high watermark that the source reported.
  int64_t lag_ms = -1;            ///< Since it last had all that the source had; -1: unknown.
  std::string trouble = {};       ///< Why the last fetch failed, if it did.
  WallTime time = {};  ///< The leader's agreed time; in kComplete, when the round began by it.
};

/// Something that an operator should know. Programs decide by its kind.
struct MirrorRemark {
  enum class Kind : int8_t {
    kSourceFailed,
    kMissingRight,
    kNameTaken,
    kNotCopied,    ///< This cluster has refused a topic, a config, an offset or the rules.
    kMissingUser,  ///< The source does not give out its keys.
    kBehind,       ///< The partition holds a round up.
    kOutsideRounds,
    kOpenTransaction,
    kActiveGroup,  ///< It has members at the source.
    kMovedGroup,   ///< It has members or commits here, so its offsets are not copied.
    kSourceWritten,
    kDiverged,  ///< A difference that would refuse a planned promotion.
  };
  Kind kind = Kind::kSourceFailed;
  std::string subject = {};  ///< The name of a topic, group or user, or empty.
  int32_t partition = -1;
  std::string text = {};  ///< A whole sentence.
};

/// The beginning of the remark of kCheck that lists what only this cluster has.
inline constexpr std::string_view kRemovalOfAccess = "Copying access would remove ";

/// One way in which a client would find this cluster different from the source.
struct MirrorDifference {
  /// What it means for a planned promotion, unless the operator accepts it.
  enum class Effect : int8_t { kWarns, kWaits, kRefuses };
  Effect effect = Effect::kWarns;
  /// One of kDifferenceKinds, perhaps with a colon and a topic or group. Without a name, it cannot
  /// be accepted.
  std::string name = {};
  std::string text = {};  ///< Whole sentences.

  std::string_view kind() const { return std::string_view(name).substr(0, name.find(':')); }
  std::string subject() const { return name.substr(std::min(name.size(), kind().size() + 1)); }
  bool operator==(const MirrorDifference&) const = default;
};
inline constexpr std::string_view kDifferenceKinds[] = {"records", "deletions", "stranded",
                                                        "offsets", "schemas",   "rights"};

struct MirrorStatus {
  MirrorRecord record = {};
  int64_t round_age_ms = -1;  ///< Since the last completed round began; -1: unknown.
  std::vector<MirrorRemark> remarks = {};
};

/// A group's committed offset, or a queue's start.
struct MirrorOffset {
  std::string group = {};
  bool is_queue = false;
  PartitionKey key = {};
  int64_t since = 0;  ///< TopicMirror::since.
  Offset offset = {};
  std::string metadata = {};
};

/// An offset or a queue of this cluster, with its group::MirrorMark. A queue that is not in use
/// here has kNoOffset.
struct HeldOffset : MirrorOffset {
  int64_t round = 0;
  std::optional<int64_t> replaced = {};
};

struct MirrorRequest {
  /// mirror/actions.cc says who may send each, and where it runs. The numbers are released.
  enum class Action : int8_t {
    kIdentify,    ///< Only MirrorReply::identity.
    kList,        ///< The current mirrors and topics, from the metadata alone.
    kDescribe,    ///< Also their partitions and rounds.
    kCheck,       ///< What adding `change.mirror` would do.
    kChange,      ///< Commits `change`, and then answers as kList.
    kFinalRound,  ///< Runs a new round. Its remarks are what keeps `topics` from promotion.
    kForks,       ///< The source's answer to kDescribe, by the file `change.mirror.spec.source`.
    kAccess,      ///< This cluster's users, rules and quotas.
    kAppend,      ///< Gives `batches` to the one of `partitions`, at its leader.
    kReach,       ///< The identity of the source `change.mirror.spec.source`, as seen from there.
    kReport,      ///< The partitions that the broker leads.
    kComplete,    ///< A round has completed for `partitions`.
    /// The part of kHeldOffsets that is not in use here and predates `round`. It serves version
    /// 0.5.
    kOlderOffsets,
    kCheckQueues,  ///< Refuses, as kCommit would, the groups of `offsets` that are queues in use.
    kCommit,       ///< Stores `offsets` at their coordinators. kNoOffset deletes one.
    /// Compares the clusters, with `is_final_round` at the end of one. The reply's `offsets` are
    /// the source's, and its `groups` have members there. Without a round, its `topics` are those
    /// that lack the source's pause of retention, and it has an identity if the source could be
    /// read.
    kCompare,
    /// The offsets and queues in the mirror's topics. The reply's `partitions` are the coordinators
    /// that have answered.
    kHeldOffsets,
  };
  Action action = Action::kIdentify;
  std::string mirror = {};           ///< Empty: all.
  std::vector<TopicId> topics = {};  ///< Empty: all of the mirror. Otherwise these, of any role.
  int32_t timeout_ms = 10'000;
  MirrorChange change = {};
  int64_t round = 0;
  std::vector<MirrorPartition> partitions = {};
  std::vector<MirrorOffset> offsets = {};
  std::string batches = {};
  bool is_final_round = false;  ///< For kCommit and kCompare.
};

struct MirrorReply {
  protocol::ErrorCode error = protocol::ErrorCode::kNone;  ///< With one, no list counts.
  std::string message = {};
  SourceIdentity identity = {};  ///< The source's for kCheck, kForks and kReach; else our own.
  std::vector<MirrorStatus> mirrors = {};
  std::vector<MirrorTopic> topics = {};
  std::vector<MirrorPartition> partitions = {};
  std::vector<std::string> groups = {};  ///< Those that kCheck has found.
  std::vector<MirrorRemark> remarks = {};
  MirrorAccess access = {};
  std::vector<MirrorOffset> offsets = {};
  // Version 0.5 cannot decode a reply that has one of these.
  std::vector<MirrorDifference> differences = {};
  std::vector<HeldOffset> held = {};
};

MirrorCommand make_mirror_command(const MirrorChange& change);
std::string encode_mirror_request(const MirrorRequest& request);
std::string encode_mirror_reply(const MirrorReply& reply);
/// The action of an encoded request, which may be unknown, or kIdentify if it ends before that.
MirrorRequest::Action peek_mirror_action(ByteView bytes);
/// Errors of all three: kCorrupt, kUnsupported.
Result<MirrorChange> decode_mirror_change(const MirrorCommand& command);
Result<MirrorRequest> decode_mirror_request(ByteView bytes);
Result<MirrorReply> decode_mirror_reply(ByteView bytes);

}  // namespace taffrail
