// What an operator does with mirrors. `cluster` is the one that has the mirror.
//
// All progress is in the metadata of the two clusters, so an operation that has failed or was
// interrupted can be repeated. Errors of all: kNotFound, kInvalid; kUnsupported for a cluster below
// format level 5; kFenced if another operator came between; kTimedOut, after which the change may
// have happened; those of the client.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "admin/mirror/verdict.h"
#include "client/metadata.h"
#include "controller/mirror/messages.h"

namespace taffrail::admin {

/// Sends the request to `broker` once, or else to any broker until one serves it. The reply's error
/// becomes the result's, and client::kafka_code() gives it back.
Result<MirrorReply> ask_about_mirrors(Task& task, client::Cluster& cluster, MirrorRequest request,
                                      Instant deadline, std::optional<BrokerId> broker = {});
/// An empty `name` stands for all mirrors, and all topics that have ever had a role.
Result<MirrorReply> describe_mirrors(Task& task, client::Cluster& cluster, const std::string& name,
                                     Instant deadline);

/// The topics and groups that the mirror would copy, and remarks on what stands in its way.
Result<MirrorReply> check_mirror(Task& task, client::Cluster& cluster, const MirrorSpec& spec,
                                 Instant deadline);
/// Fails with kRefused, which lists them, if remarks of that check forbid adding the mirror.
Result<> refuse_obstacles(const MirrorReply& check);
/// Checks, adds or changes the mirror, and waits for its first topics. Returns the check's reply.
/// Errors: also kRefused, which lists all obstacles; nothing is created then. Users and rules that
/// differ are an obstacle to resuming their copying, unless that is `accepted`.
Result<MirrorReply> add_mirror(Task& task, client::Cluster& cluster, const MirrorSpec& spec,
                               Instant deadline, const Accepted& accepted = {});
/// Returns warnings. Errors: also kRefused for records that only the old source has.
Result<std::vector<std::string>> remove_mirror(Task& task, client::Cluster& cluster,
                                               const std::string& name, Instant deadline,
                                               const Accepted& accepted = {});

struct MirrorSelection {
  std::string mirror = {};
  std::string topics = {};  ///< A pattern for the names in `cluster`; empty: the whole mirror.
};
/// Reads the source, and returns how `cluster` differs. Errors: also kUnsupported before 0.6.
Result<std::vector<MirrorDifference>> compare_mirror(Task& task, client::Cluster& cluster,
                                                     const MirrorSelection& which,
                                                     Instant deadline);
/// These two return the names of the topics.
Result<std::vector<std::string>> pause_mirror(Task& task, client::Cluster& cluster,
                                              const MirrorSelection& which, Instant deadline);
Result<std::vector<std::string>> resume_mirror(Task& task, client::Cluster& cluster,
                                               const MirrorSelection& which, bool accepts_gap,
                                               Instant deadline);

struct PromotionOptions {
  MirrorSelection which = {};
  /// A Taffrail source under the operator's own login. Without it nothing is sealed.
  client::Cluster* source = nullptr;
  std::string reverse = {};  ///< The mirror, and its file, that the source follows afterwards.
  bool is_forced = false;
  bool accepts_gap = false;
  bool is_dry_run = false;
  Accepted accepted = {};
  Duration standstill = 10_s;  ///< How long the source's ends and offsets must not move.
  /// Called with a sentence at each step, and when the reason for a wait changes.
  std::function<void(Task&, const std::string&)> on_progress = nullptr;
};
struct Promotion {
  MirrorReply before = {};  ///< The selected topics, with their lag and open transactions.
  MirrorReply after = {};   ///< The same with their forks; empty after a dry run.
  std::vector<std::string> warnings = {};
};
/// Returns once every partition is writable. kTimedOut names what is missing. Errors: also kRefused
/// for partitions that are incomplete or, unless it is forced, stopped or paused, and for
/// differences that are not accepted.
Result<Promotion> promote_mirror(Task& task, client::Cluster& cluster,
                                 const PromotionOptions& options, Instant deadline);
/// Cancels a planned promotion, and then unseals the topics of `source` unless that is null.
/// Returns the names of the topics. Errors: also kFenced if all are promoted already.
Result<std::vector<std::string>> cancel_promotion(Task& task, client::Cluster& cluster,
                                                  const MirrorSelection& which,
                                                  client::Cluster* source, Instant deadline);
/// Makes the sealed topics that match the pattern writable, whatever has become of their copies.
/// Returns their names.
Result<std::vector<std::string>> unseal_topics(Task& task, client::Cluster& cluster,
                                               const std::string& pattern, Instant deadline);

struct RejoinedTopic {
  std::string name = {};
  bool follows = false;  ///< It has nothing to rescue, even if its copying has stopped since.
  std::string why_not = {};
  MirrorFrom rescue_from = MirrorFrom::kFork;  ///< Where the records begin that only it has.
  std::string source_mirror = {};              ///< The name of the other cluster's mirror.
  std::string source_file = {};                ///< That mirror's MirrorSpec::source.
};
/// Each option that is not set is that of the mirror by which the other cluster took over.
struct RejoinOptions {
  std::string name = {};
  std::string source = {};
  std::optional<std::string> topics = {};
  std::optional<std::string> exclude = {};
  std::optional<std::string> groups = {};
  std::optional<bool> has_own_retention = {};
  std::optional<bool> copies_access = {};
  std::optional<int64_t> rate_bytes = {};
  bool is_dry_run = false;
};
struct Rejoin {
  MirrorSpec spec = {};
  std::vector<RejoinedTopic> topics = {};  ///< After a dry run, only the names of those to seal.
  std::vector<std::string> warnings = {};
};
/// `cluster` is an old primary. Seals its topics, adds the mirror, and lets those topics follow
/// that end at the source's forks. Errors: also kRefused, without a change, if the source has not
/// taken over from `cluster`.
Result<Rejoin> rejoin_mirror(Task& task, client::Cluster& cluster, const RejoinOptions& options,
                             Instant deadline);

}  // namespace taffrail::admin
