// The result of checking a cluster. This library asks brokers as a client does, returns findings
// and prints nothing, so that the command line and the simulator judge by the same rules.
#pragma once

#include <string>
#include <utility>
#include <vector>

namespace taffrail::admin {

/// Something that was found, with its reason.
struct Finding {
  std::string what;
  std::string where;
  std::string why;
  bool wrong = true;    ///< A problem. If false, only a note.
  std::string of = {};  ///< The topic, where it is about a partition.
  /// Set if `why` does not identify the cause, for example because it names the partition.
  std::string cause = {};
};

struct Findings {
  std::vector<Finding> all;

  void bad(std::string what, std::string where, std::string why, std::string of = {},
           std::string cause = {}) {
    all.push_back(
        {std::move(what), std::move(where), std::move(why), true, std::move(of), std::move(cause)});
  }
  void note(std::string what, std::string where, std::string why) {
    all.push_back({std::move(what), std::move(where), std::move(why), false});
  }
};

/// The findings that have one cause.
struct MergedFinding {
  Finding first;
  size_t count = 1;
  std::string places;  ///< "broker 1, broker 2", or "orders-0 and 11 more in 2 topics".
};
/// Merges the findings of one kind, severity and cause, in the order of their first appearance.
std::vector<MergedFinding> merge_by_cause(const Findings& findings);

}  // namespace taffrail::admin
