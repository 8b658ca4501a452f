// One life of a transactional program in a scenario: it takes its transactional id over, asks where
// its group stands, and turns inputs into records until something goes wrong
// (sim/kafka/checkers/txn_history.h).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "client/producer/transactional_producer.h"
#include "sim/kafka/checkers/txn_history.h"
#include "sim/world/tape.h"
#include "txn/records.h"

namespace taffrail::sim {

inline constexpr const char* kTxnOutputTopic = "results";

/// What all lives of one program share.
struct TxnProgram {
  /// A transaction of version 2 whose end was acknowledged.
  struct Ended {
    txn::Identity producer;
    bool commit = false;
    uint64_t number = 0;
    int64_t offset = 0;
  };
  uint32_t number = 0;
  std::string name;  ///< Both its transactional id and its group.
  uint8_t version = 2;
  Duration timeout;
  int32_t partitions = 1;
  std::vector<Ended> ended = {};
};

/// Key and value of an output record, and back. Keys are unique, so compaction keeps every record
/// that counts.
std::string print_output(const TxnHistory::Output& output);
TxnHistory::Output parse_output(std::string_view text);

class TxnSession {
 public:
  enum class Plan : uint8_t {
    kCommit,
    kAbort,
    kCommitLate,  ///< It pauses for about its timeout first.
    kDie,         ///< It leaves the transaction open.
  };

  /// All references outlive it.
  TxnSession(client::Cluster& view, TxnProgram& program, TxnHistory& history, Stream& draws);
  Result<> open(Task& task);
  /// Errors: any; the session cannot go on then.
  Result<> transact(Task& task, Plan plan);
  /// The group's offset, once no transaction has staged another; 0 if it has none.
  Result<int64_t> fetch_offset(Task& task);
  void close(Task& task);

 private:
  Result<> write(Task& task, uint64_t transaction, int64_t end);
  Instant deadline() const { return view_.runtime().now() + 5_s; }

  client::Cluster& view_;
  TxnProgram& program_;
  TxnHistory& history_;
  Stream& draws_;
  client::TransactionalProducer producer_;
  client::CoordinatorLink group_;
  int64_t next_input_ = 0;
};

/// Sends a Produce, TxnOffsetCommit or EndTxn of an ended transaction, as a network that had
/// delayed it would. It must change nothing. Errors: no broker answered.
Result<> send_late_request(Task& task, client::Cluster& view, const TxnProgram& program,
                           Stream& draws);

}  // namespace taffrail::sim
