// Finds out whether topics that this shard knows have been deleted. A request that names a topic
// means the one that has the name at present, and a broker's metadata may be old.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <utility>

#include "api/context.h"
#include "runtime/sync.h"

namespace taffrail {

/// One for each shard. It asks one question at a time, for all requests that came during the last.
class TopicChecks {
 public:
  /// Does what ClusterSurvey::find_deleted does.
  using Ask = std::function<Result<std::set<TopicId>>(Task&, const std::set<TopicId>&)>;
  TopicChecks(BrokerContext& broker, Ask ask) : broker_(broker), ask_(std::move(ask)) {}

  struct Round {
    Event done;  ///< Set within a few seconds, unless the broker stops.
    std::set<TopicId> asked;
    Result<std::set<TopicId>> deleted;
    /// Once `done` is set: whether the topic still existed when the round began.
    bool confirms(const TopicId& topic) const { return deleted && !deleted->contains(topic); }
  };
  /// Adds a topic of this shard's image to a round that begins after this call. Does not wait.
  std::shared_ptr<Round> check(const TopicId& topic);

  /// Takes what ClusterSurvey::watch_deletions has found.
  void note_deleted(const std::set<TopicId>& topics);
  /// Whether a voter has reported the deletion of a topic that is still in this shard's image.
  bool is_reported_deleted(const TopicId& topic) const { return reported_.contains(topic); }

 private:
  void run(Task& task);

  BrokerContext& broker_;
  const Ask ask_;
  std::shared_ptr<Round> next_;
  bool running_ = false;
  std::set<TopicId> reported_;
};

}  // namespace taffrail
