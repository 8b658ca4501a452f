// What may become of a topic that is deleted and created again under one name, and of the offsets
// that groups commit for it. It goes by the requests and their answers.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/units.h"
#include "base/violation.h"

namespace taffrail::sim {

class RecreationRules {
 public:
  /// A DeleteTopics is about to be sent. Returns its number.
  size_t deletion_asked();
  /// It was answered in a way that says it is over. One that is not may act at any later time.
  void deletion_ended(size_t request);
  /// It was answered NOT_CONTROLLER. Clients send such a request again, so it must never act.
  std::optional<Violation> deletion_refused(size_t request);
  /// The name stands for this topic now; zero: for none. Each topic that goes takes a request of
  /// its own that was under way while the topic was there.
  std::optional<Violation> now_named(const TopicId& topic);
  const TopicId& topic() const { return topic_; }

  /// A commit of an offset that no other has. It may be stored at any later time, for whichever
  /// topic has the name then.
  void commit_asked(const std::string& group, Offset offset);
  /// It was acknowledged, and topic() was the same since before it was sent.
  void committed(const std::string& group, Offset offset);
  /// The answer to an OffsetFetch, during which topic() was the same and no commit was awaited.
  std::optional<Violation> check_fetched(const std::string& group, Offset told) const;

 private:
  struct Deletion {
    bool ended = false;
    bool spent = false;  ///< It has deleted a topic, or ended before the present one was there.
    bool acted = false;  ///< No other request can have deleted that topic.
  };
  struct Offsets {
    Offset acknowledged = kNoOffset;  ///< The last for the present topic.
    std::set<Offset> unanswered;
    std::set<Offset> of_deleted_topics;
  };

  TopicId topic_;
  std::vector<Deletion> deletions_;
  std::map<std::string, Offsets> groups_;
};

}  // namespace taffrail::sim
