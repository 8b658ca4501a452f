// What transactional programs did and were told, and what readers of committed records saw.
//
// A program's input is the numbers 0, 1, 2 and so on. A transaction writes one record for each of
// some inputs, and commits the next input as its group's offset.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "base/violation.h"

namespace taffrail::sim {

/// The subject for the transaction of that number.
Subject transaction_subject(uint64_t number);

class TxnHistory {
 public:
  /// If set, it dates the facts of violations.
  std::function<Instant()> clock;

  enum class Outcome : uint8_t {
    kOpen,     ///< No commit was asked for.
    kUnknown,  ///< A commit was asked for, and not answered clearly.
    kCommitted,
    kAborted,  ///< An abort was acknowledged.
  };
  /// One record of the output.
  struct Output {
    uint64_t transaction = 0;
    int64_t input = 0;
    auto operator<=>(const Output&) const = default;
  };
  /// By partition, in the order of the log.
  using Outputs = std::map<int32_t, std::vector<Output>>;

  /// A transaction for the inputs [begin, end). Returns its number.
  uint64_t begin(uint32_t program, int64_t begin, int64_t end);
  void settle(uint64_t transaction, Outcome outcome);
  /// The reader that follows the output was given its next record.
  void read(int32_t partition, const Output& output);
  /// The whole output and each program's committed offset, once nothing is open any more.
  void conclude(Outputs outputs, std::map<uint32_t, int64_t> offsets);

  /// Without conclude() it judges only what the reader saw.
  std::vector<Violation> check() const;
  uint64_t count(Outcome outcome) const;

 private:
  struct Transaction {
    uint32_t program = 0;
    int64_t begin = 0;
    int64_t end = 0;
    Outcome outcome = Outcome::kOpen;
    std::optional<Instant> since;  ///< When it got its outcome.
  };
  std::optional<Instant> now() const { return clock ? std::optional(clock()) : std::nullopt; }
  /// Adds the transaction as a subject, and what its program knows of it as a fact.
  Violation with_outcome(Violation violation, uint64_t number) const;
  std::optional<Violation> check_visible(const Output& output) const;
  std::optional<Violation> check_all_visible(const Outputs& outputs) const;
  std::optional<Violation> check_atomic() const;
  std::optional<Violation> check_inputs() const;
  std::optional<Violation> check_reader() const;

  std::vector<Transaction> all_;
  Outputs read_;
  std::optional<Violation> read_early_;
  std::optional<Outputs> final_;
  std::map<uint32_t, int64_t> offsets_;
};

}  // namespace taffrail::sim
