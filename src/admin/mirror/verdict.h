// What an operation concludes from the comparison of a cluster with its source. Pure.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "admin/mirror/report.h"
#include "base/result.h"

namespace taffrail::admin {

/// Names of differences. A kind without a subject stands for all of that kind.
using Accepted = std::vector<std::string>;

/// Errors: kInvalid for a name that no difference can have.
Result<> check_accepted(const Accepted& accepted);
bool is_accepted(const Accepted& accepted, const MirrorDifference& difference);
/// Fails with kRefused if a difference refuses and is not accepted. The message begins with `what`.
Result<> refuse_losses(const std::vector<MirrorDifference>& differences, const Accepted& accepted,
                       std::string_view what);
/// The first differences that are to be waited for; empty if there is none.
std::string text_of_waits(const std::vector<MirrorDifference>& differences,
                          const Accepted& accepted);

/// Notices which ends and offsets of a source move between its comparisons.
class Standstill {
 public:
  /// The ends of a sealed source are final, and an offset counts only once it was seen to move.
  /// Of any other source, all that has not been watched may have just moved.
  Standstill(Duration time, bool is_sealed, Accepted accepted)
      : time_(time), is_sealed_(is_sealed), accepted_(std::move(accepted)) {}

  /// The source was read between the two times. Returns what has yet to stand still, if anything.
  std::string see(const MirrorReply& comparison, const MirroredTopics& topics, Instant began,
                  Instant ended);
  /// Whether a group without members had records left, and so may be reading them.
  bool has_unfinished_group() const { return has_unfinished_group_; }

 private:
  struct Watched {
    std::map<PartitionKey, Offset> offsets = {};
    std::optional<Instant> moved = {};
    bool was_seen_moving = false;
  };

  const Duration time_;
  const bool is_sealed_;
  const Accepted accepted_;
  std::map<std::string, Watched> watched_;  ///< By "topic T" or "group G".
  std::set<std::string> with_members_;
  bool has_seen_ = false;
  bool has_unfinished_group_ = false;
};

}  // namespace taffrail::admin
