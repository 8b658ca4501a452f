// The transactions of a pipe: records for the output and for the topic for errors, and offsets.
//
// A refused record fails its whole transaction. The refusal is remembered by the record's place in
// the input, so that the pipe treats the record as failed when it reads it again.
#pragma once

#include <deque>
#include <memory>
#include <optional>

#include "client/producer/transactional_producer.h"
#include "pipe/offsets.h"

namespace taffrail::pipe {

/// Why the brokers refused what was written for one input record.
struct Refusal {
  std::string by_output;  ///< Empty if it was not refused there.
  std::string by_errors;
};

/// For one fiber at a time. After an error call abandon(), and then open() again. Call close()
/// before it is destroyed.
class Output {
 public:
  /// The arguments outlive the object.
  Output(client::Cluster& cluster, const Options& options) : cluster_(cluster), options_(options) {}
  /// Tries to abort what is open, so that readers need not wait for the transaction's timeout.
  void close(Task& task);

  /// Takes over the transactional id. When it returns, the id's last transaction has ended in all
  /// its partitions. Errors: as TransactionalProducer::init().
  Result<> open(Task& task, const std::string& id);
  bool is_open() const { return producer_ != nullptr; }

  /// Both begin a transaction if none is open. `partition` and `offset` are those of the input.
  Result<> send(Task& task, int32_t partition, Offset offset, client::Record record);
  Result<> send_error(Task& task, int32_t partition, client::ConsumedRecord original,
                      std::string_view reason);
  /// Returns the error of a record that could not be delivered, without waiting.
  Result<> check(Task& task);
  /// Whether the transaction is large enough to be committed early.
  bool is_full() const { return sent_bytes_ >= 64_MiB; }
  /// Commits the records with `offsets`. After an error the outcome is unknown.
  Result<> commit(Task& task, const client::GroupPlace& place, TopicId topic,
                  const Positions& offsets);

  struct Abandoned {
    bool has_learned = false;         ///< The next attempt avoids a refusal.
    std::optional<Error> error = {};  ///< Another reason for which a record was not delivered.
  };
  /// Stops sending, and leaves the transaction to the next open() of its id.
  Abandoned abandon(Task& task);
  /// Null if nothing was refused for this input record.
  const Refusal* refusal_of(int32_t partition, Offset offset) const;
  void forget_refusals() { refusals_.clear(); }

 private:
  struct Sent {
    client::Delivery delivery;
    int32_t partition = 0;
    Offset offset;
    bool has_own_batch = false;
  };

  Instant deadline() const { return cluster_.runtime().now() + options_.request_timeout; }
  Result<> send_to(Task& task, const std::string& topic, int32_t partition, Offset offset,
                   client::Record record);

  client::Cluster& cluster_;
  const Options& options_;
  std::unique_ptr<client::TransactionalProducer> producer_;
  std::string id_;
  bool is_unfinished_ = false;  ///< A transaction of `id_` may be open.
  ByteCount batch_bytes_ = 256_KiB;
  ByteCount sent_bytes_ = 0;
  std::deque<Sent> sent_;  ///< From the oldest record that is not known to be delivered.
  std::map<std::pair<int32_t, Offset>, Refusal> refusals_;
};

}  // namespace taffrail::pipe
