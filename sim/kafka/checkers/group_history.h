// The history of one consumer group's coordinator responses, and its invariants
// (docs/internals/invariants.md, "Groups"). Each request takes effect between its send and its
// response.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/text/strings.h"
#include "base/units.h"
#include "base/violation.h"

namespace taffrail {

class GroupHistory {
 public:
  struct Span {
    Instant asked;
    Instant heard;
  };
  struct Who {
    std::string member;
    std::optional<std::string> instance;
    int32_t generation = -1;
    /// The process that really asked: two of them may claim one instance, or one id.
    uint64_t process = 0;
    /// A static member keeps its place under another id.
    const std::string& place() const { return instance ? *instance : member; }
  };
  enum class Outcome : uint8_t { kStored, kRefused, kUnknown };

  void joined(Span when, Who who, bool leads) { joins_.push_back({when, std::move(who), leads}); }
  /// The partitions that the coordinator gave.
  void assigned(Who who, std::vector<int32_t> partitions, Instant heard = {}) {
    assignments_.push_back({heard, std::move(who), std::move(partitions)});
  }
  /// Some of them speak the newer protocol (KIP-848): generations are their epochs, and members of
  /// one group may be in different ones.
  void tell_of_epochs() { epochs_ = true; }
  /// Offsets expire no sooner than `least` after the last member of a classic group left, or after
  /// the commit for an empty group with epochs. A group without members and offsets is deleted, and
  /// the next join restarts its generations. Without this call nothing expires.
  void offsets_expire(Duration least) { kept_ = least; }
  /// What came of a heartbeat of the newer protocol. kUnknown: its answer was not heard.
  enum class Heard : uint8_t { kWell, kFenced, kRefused, kUnknown };
  struct Beat {
    Span when;
    Who who;  ///< Its generation: the epoch that it spoke of; 0 or less: it joined or left.
    int32_t told = -1;  ///< The epoch that it was told, where it was well.
    Heard heard = Heard::kUnknown;
    bool owns = false;   ///< The heartbeat listed the owned partitions.
    bool again = false;  ///< A copy of an earlier one, sent by somebody else.
    uint64_t link = 0;   ///< Over which of its connections.
  };
  /// Heartbeats of one member, in the order in which they were asked.
  void beat(Beat beat) { beats_.push_back(std::move(beat)); }
  void commit(Span when, Who who, int32_t partition, Offset offset, Outcome outcome);
  /// What a question found committed; kNoOffset: nothing.
  void found(Span when, int32_t partition, Offset offset) {
    reads_.push_back({when, partition, offset});
  }

  size_t generations() const;
  size_t commits(Outcome outcome) const;
  /// Every violation.
  std::vector<Violation> check() const;

 private:
  struct Join {
    Span when;
    Who who;
    bool leads = false;
  };
  struct Assignment {
    Instant heard;
    Who who;
    std::vector<int32_t> partitions;
  };
  struct Commit {
    Span when;
    Who who;
    int32_t partition = 0;
    Offset offset;
    Outcome outcome = Outcome::kUnknown;
  };
  struct Read {
    Span when;
    int32_t partition = 0;
    Offset offset;
  };
  void check_owners(std::vector<Violation>& out) const;
  void check_offsets(std::vector<Violation>& out) const;
  void look_up_times() const;
  std::vector<Span>::const_iterator asked_before(Instant at) const;
  bool had_its_time(Instant last, Instant until) const;
  bool may_have_expired(const Read& read) const;
  bool may_have_ended(Instant from, Instant to) const;
  void check_fencing(std::vector<Violation>& out) const;
  void check_beats(std::vector<Violation>& out) const;
  bool came_before_a_find(const Commit& commit, const Read& read) const;
  bool was_found(const Read& read) const;
  void check_epoch(const Commit& commit, std::vector<Violation>& out) const;
  void check_generations(std::vector<Violation>& out) const;

  bool epochs_ = false;
  std::optional<Duration> kept_;
  std::vector<Join> joins_;
  std::vector<Assignment> assignments_;
  std::vector<Commit> commits_;
  std::vector<Read> reads_;
  std::vector<Beat> beats_;
  // What check() asks again and again, made when it begins.
  /// Confirmed memberships, latest request first.
  mutable std::vector<Span> memberships_;
  /// For each read: the send time of the earliest commit it may have seen.
  mutable std::vector<Instant> may_be_from_;
  mutable std::vector<Instant> stored_;  ///< When commits were asked that were stored; ascending.
};

}  // namespace taffrail
