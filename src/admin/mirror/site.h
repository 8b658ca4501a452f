// The requests and waits from which the operations of mirrors.h are made.
#pragma once

#include <map>

#include "admin/mirror/mirrors.h"
#include "admin/mirror/report.h"

namespace taffrail::admin {

/// One cluster, for the duration of one operation.
class MirrorSite {
 public:
  using Progress = std::function<void(Task&, const std::string&)>;
  /// Each returns what is still missing, or an empty string.
  using Probe = std::function<Result<std::string>()>;
  using Condition =
      std::function<Result<std::string>(const MirroredTopic&, const MirrorPartition&)>;

  MirrorSite(client::Cluster& cluster, Instant deadline, Progress progress = nullptr)
      : cluster_(cluster), deadline_(deadline), progress_(std::move(progress)) {}

  client::Cluster& cluster() const { return cluster_; }
  Instant deadline() const { return deadline_; }
  Instant now() const { return cluster_.runtime().now(); }
  void say(Task& task, const std::string& sentence) const;

  Result<MirrorReply> ask(Task& task, MirrorRequest request) const;
  /// An empty `mirror` stands for all. Otherwise the reply has exactly that mirror.
  Result<MirrorReply> list(Task& task, const std::string& mirror = {}) const;
  /// The mirrors and topics of the cluster that the file `spec.source` names.
  Result<MirrorReply> describe_source(Task& task, const MirrorSpec& spec) const;
  /// Sends kCompare about `topics`, or about all if there are none. Errors: also kUnsupported.
  Result<MirrorReply> compare(Task& task, const std::string& mirror, const MirroredTopics& topics,
                              Duration time, bool is_final_round = false) const;
  /// All topics, from a broker that has just caught up with the metadata.
  Result<std::vector<client::TopicView>> list_topics(Task& task) const;
  Result<MirrorReply> change(Task& task, MirrorChange wanted) const;
  /// Adds `mirror` and `topics` to `wanted`. Without topics it sends nothing.
  Result<MirroredTopics> change(Task& task, MirrorChange wanted, const std::string& mirror,
                                const MirroredTopics& topics) const;
  /// Lets sealed topics follow. It also succeeds if an earlier attempt has done so.
  Result<> follow(Task& task, const std::string& mirror, const MirroredTopics& topics) const;

  /// Repeats `probe` until nothing is missing. kTimedOut names what was missing last.
  Result<> await(Task& task, const Probe& probe) const;
  /// Waits until each partition has applied its topic's present role, and meets `condition`.
  /// Errors: also kNotFound if one of the topics is deleted.
  Result<MirrorReply> await_roles(Task& task, const MirroredTopics& topics,
                                  const Condition& condition = nullptr) const;
  /// Waits until the ends of sealed topics are final. Errors: also kFenced if one is not sealed.
  Result<MirroredTopics> await_seals(Task& task, const MirroredTopics& topics) const;

 private:
  client::Cluster& cluster_;
  Instant deadline_;
  Progress progress_;
};

/// A pattern that is a topic's name selects only that topic, even if it has a dot.
/// Errors: kInvalid for a bad pattern; kNotFound if a pattern matches nothing.
Result<MirroredTopics> select_topics(const MirrorReply& reply, const MirrorSelection& which);
MirroredTopics topics_where(MirroredTopics topics,
                            const std::function<bool(const MirroredTopic&)>& is_kept);
std::map<TopicId, MirroredTopic> topics_by_id(const MirroredTopics& topics);
std::vector<std::string> names_of_topics(const MirroredTopics& topics);
std::vector<TopicId> ids_of_topics(const MirroredTopics& topics);
/// `sealed` as MirrorSite::follow() takes it, to follow `copy` from its forks.
MirroredTopic following_from_forks(MirroredTopic sealed, const MirroredTopic& copy);
/// Whether a pause of retention keeps records of `sealed` that it could lose by following `copy`.
bool needs_own_pause(const MirroredTopic& sealed, const MirroredTopic& copy);
/// Returns whether there were any.
bool erase_remarks(MirrorReply& reply, MirrorRemark::Kind kind);
/// Refuses if `source` copies the users and rules of `own`, because each would undo the other's.
Result<> refuse_mutual_access(const MirrorReply& source, const SourceIdentity& own);
/// Takes the list of what only the checked cluster has out of `check`. Empty if there is none.
std::string take_removal_of_access(MirrorReply& check);
/// Joins the first `most` texts, without a final stop.
std::string text_of_remarks(const std::vector<MirrorRemark>& remarks, size_t most);

}  // namespace taffrail::admin
