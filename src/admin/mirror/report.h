// The state of mirrors as the command line, the console and `cluster health` show it. Pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "admin/health/findings.h"
#include "controller/mirror/messages.h"

namespace taffrail::admin {

struct MirroredTopic : MirrorTopic {
  std::vector<MirrorPartition> reports = {};  ///< One for each partition, by index.

  bool follows() const { return mirror.role == MirrorRole::kFollowing; }
  bool is_sealed() const { return mirror.role == MirrorRole::kSealed; }
  /// "orders-1".
  std::string name_of(const MirrorPartition& partition) const;
};
using MirroredTopics = std::vector<MirroredTopic>;

/// The reply's topics in the order of their names. With `mirror`, only those of that mirror.
MirroredTopics mirrored_topics(const MirrorReply& reply, const std::string& mirror = {});

/// How far one or more partitions are.
struct MirrorProgress {
  /// Several partitions have the last of their states.
  enum class State : uint8_t {
    kEmpty,
    kPromoted,
    kSealed,
    kFollowing,
    kIncomplete,
    kFirstCopy,
    kPromoting,
    kRetrying,
    kPaused,
    kUnknown,
    kStopped,
  };
  State state = State::kEmpty;
  int64_t partitions = 0;
  /// The sum of the offsets to copy, and the longest delay. Nothing if any is unknown.
  std::optional<int64_t> lag = 0;
  std::optional<int64_t> lag_ms = 0;
  std::string reason = {};  ///< For a stop or a retry.

  void add(const MirrorProgress& other);
  /// "following", "first_copy" and so on.
  std::string word() const;
};
MirrorProgress mirror_progress(const MirroredTopic& topic, const MirrorPartition& partition);
MirrorProgress mirror_progress(const MirroredTopic& topic);
MirrorProgress mirror_progress(const MirrorStatus& status, const MirroredTopics& its_topics);

/// Nothing for a negative number, which stands for an unknown offset or age.
inline std::optional<int64_t> if_known(int64_t number) {
  return number < 0 ? std::nullopt : std::optional(number);
}

/// `described` is the answer of describe_mirrors() for all mirrors.
void judge_mirrors(const MirrorReply& described, Findings& findings);

}  // namespace taffrail::admin
