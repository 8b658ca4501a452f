// Sends records and commits offsets that count all together or not at all (KIP-98).
//
//     init -> begin -> send, send_offsets -> commit -> begin ...
//                   \-> after an error ---> abort  ---^      or init, after an error of these two
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "client/consumer/group_member.h"
#include "client/coordinator_link.h"
#include "client/metadata.h"
#include "client/producer/producer.h"

namespace taffrail::client {

struct TransactionalOptions {
  std::string id;           ///< transactional.id.
  Duration timeout = 60_s;  ///< Past it the coordinator aborts a transaction.
  /// 2: partitions join by being written to, and each transaction has an epoch of its own
  /// (KIP-890). 1: as clients of before Kafka 4.
  uint8_t version = 2;
  ProducerOptions producer = {};
};

/// For one fiber at a time.
class TransactionalProducer {
 public:
  /// `cluster` and `observer` outlive it.
  TransactionalProducer(Cluster& cluster, TransactionalOptions options,
                        ClientObserver* observer = nullptr);
  /// close() first.
  ~TransactionalProducer();

  /// Takes the transactional id over: what an earlier producer left open is aborted, and it can
  /// write no more. Errors: kTimedOut, kCancelled; as kafka_error.
  Result<> init(Task& task, Instant deadline);
  /// Sends no request. Errors: kInvalid if a transaction is open, or init() has to come first.
  Result<> begin();
  /// Like Producer::send. commit() reports whether the record was accepted.
  Result<Delivery> send(Task& task, const std::string& topic, std::optional<int32_t> partition,
                        Record record, uint64_t id = 0, Instant deadline = Instant::never());
  /// Lets a group go on from `offsets` if the transaction is committed. `place`: of the member that
  /// has read so far; an empty one is not checked. `metadata` is stored with each offset.
  Result<> send_offsets(Task& task, const std::string& group, const GroupPlace& place,
                        const std::map<TopicPartition, Offset>& offsets, Instant deadline,
                        const std::string& metadata = {});
  /// Errors: kInvalid: something of it failed, and only abort() is left; kRefused: another producer
  /// has the id by now, and it is aborted, or this client lacks a right or cannot log in; else
  /// nobody knows what became of it before init().
  Result<> commit(Task& task, Instant deadline);
  /// Errors: as commit(), but kInvalid.
  Result<> abort(Task& task, Instant deadline);
  void close(Task& task);

  bool in_transaction() const { return open_; }
  /// Whether the last request to a coordinator had an attempt whose effect is unknown.
  bool was_repeated() const { return unanswered_; }
  ProducerId producer_id() const { return id_; }
  ProducerEpoch epoch() const { return epoch_; }

 private:
  template <class Request>
  Result<typename Request::Response> ask(Task& task, CoordinatorLink& link, const Request& request,
                                         Instant deadline, int16_t version_max);
  Result<> join(Task& task, const TopicPartition& to, Instant deadline);
  Result<> end(Task& task, bool commit, Instant deadline);

  Cluster& cluster_;
  TransactionalOptions options_;
  CoordinatorLink coordinator_;
  Producer producer_;
  std::map<std::string, std::unique_ptr<CoordinatorLink>> groups_;
  ProducerId id_ = kNoProducer;
  ProducerEpoch epoch_{-1};
  bool ready_ = false;
  bool open_ = false;
  bool used_ = false;  ///< Its coordinator may know of the open transaction.
  std::optional<Error> failed_;
  bool unanswered_ = false;  ///< An attempt of the last request got no response.
  uint64_t lost_before_ = 0;
  std::set<TopicPartition> joined_;  ///< Version 1.
};

}  // namespace taffrail::client
