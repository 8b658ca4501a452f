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
};

struct Findings {
  std::vector<Finding> all;

  void bad(std::string what, std::string where, std::string why, std::string of = {}) {
    all.push_back({std::move(what), std::move(where), std::move(why), true, std::move(of)});
  }
  void note(std::string what, std::string where, std::string why) {
    all.push_back({std::move(what), std::move(where), std::move(why), false});
  }
};

}  // namespace taffrail::admin
