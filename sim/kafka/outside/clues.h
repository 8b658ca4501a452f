// Finds the events of a story that can explain a loss or a repetition. The wire does not show what
// an application meant, so none of them is a failure by itself.
#pragma once

#include "sim/kafka/outside/promises.h"

namespace taffrail::sim::outside {

/// One piece of a request of the story. It is false if nothing was found.
struct Clue {
  const Request* request = nullptr;
  const Piece* piece = nullptr;

  explicit operator bool() const { return request != nullptr; }
  const Request* operator->() const { return request; }
  /// A write with acks=0 counts once it is delivered.
  bool was_accepted() const {
    return request->answered != Instant::never() && piece->error == protocol::ErrorCode::kNone;
  }
};

/// Two events that belong together, in the order of time.
struct CluePair {
  Clue first = {};
  Clue second = {};
  explicit operator bool() const { return static_cast<bool>(first); }
};

class Clues {
 public:
  explicit Clues(Stage& stage);

  /// The writes of one of `ids`: of the id that the application has sent first.
  std::vector<Clue> writes_of(const Expectation& expectation, const IdCounts& ids) const;
  /// The last fetch that a process was sent before that time.
  Clue fetch_before(uint64_t process, Instant time) const;
  /// The fetch of the last record that a commit covers.
  Clue fetch_of(const Clue& commit) const;
  /// The first stored commit of the same process that passes the start of a fetch.
  Clue commit_of(const Clue& fetch, Instant since) const;
  Clue last_commit(uint64_t process) const;
  /// The first abort that the application has asked for since then; may be null.
  const Request* abort_since(Instant time) const;
  const Seek* seek_since(const TopicPartition& at, Instant time) const;
  const Strike* strike_of(Effect effect) const;

  /// A write with acks=0 or acks=1 that was accepted, and that its log lacks.
  Clue vanished_write() const;
  /// A refused write that was not sent again.
  Clue dropped_write() const;
  /// A stored batch without a producer id whose response was lost, and its stored retry.
  CluePair repeated_write() const;
  /// A write that was never delivered, and a commit that was stored while it waited.
  CluePair overtaken_write() const;
  /// Two fetches of the same input.
  CluePair redelivery() const;
  /// A consumer of a group begins beyond all that it has committed; may be null.
  const Seek* skip() const;
  /// A fetch at read_uncommitted that has returned aborted records.
  Clue aborted_read() const;

 private:
  const Ledger* log_of(const TopicPartition& at) const;
  Clue retry_of(const Clue& write) const;

  Stage& stage_;
  std::vector<Clue> writes_;
  std::vector<Clue> fetches_;  ///< Those whose responses have reached the application.
  std::vector<Clue> commits_;
};

}  // namespace taffrail::sim::outside
