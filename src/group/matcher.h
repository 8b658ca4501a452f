// Finds the topics that regular expressions match, in turns of bounded work.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "group/topics.h"
#include "regex/regex.h"

namespace taffrail::group {

class Matcher {
 public:
  struct Match {
    std::string expression;
    std::vector<std::string> topics;  ///< Sorted.
    int64_t version = 0;              ///< The version of the topics that were tried.
  };

  /// Queues an expression, unless it is waiting already. One that does not compile gives no Match.
  /// The Match has only topics that pass the filter.
  void want(const std::string& expression, TopicFilter filter = {});
  void drop(const std::string& expression);
  bool is_busy() const { return compiled_ || !waiting_.empty(); }
  /// Does Regex::kWorkPerTurn, and one name more at most. Returns the matches that it completed.
  std::vector<Match> take_turn(const Topics& topics);

 private:
  std::deque<std::pair<std::string, TopicFilter>> waiting_;
  std::optional<Regex> compiled_;  ///< The expression in `match_`, while it is being tried.
  Match match_;
  TopicFilter filter_;
  std::vector<std::string> names_;  ///< All topics, as of `names_version_`.
  int64_t names_version_ = -1;
  size_t next_name_ = 0;
};

}  // namespace taffrail::group
