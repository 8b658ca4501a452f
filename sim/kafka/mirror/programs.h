// The applications of a run with mirrors: a writer, a pipeline that commits an offset after its
// outputs, a user of the schema registry, and a reader of both sites. They report to the judge.
#pragma once

#include <optional>
#include <string>

#include "client/producer/transactional_producer.h"
#include "sim/kafka/mirror/sites.h"

namespace taffrail::sim::mirrors {

class Programs final : private client::ClientObserver {
 public:
  explicit Programs(Sites& sites) : sites_(sites), judge_(sites.judge) {}

  /// Starts the programs with the address of `site`. Those that run end after their present work.
  void start(Site site);
  void stop() { ++life_; }
  /// Stops them, and waits until they have ended.
  Result<> drain(Client& c);
  uint64_t sent() const { return next_value_; }

  // Each of these makes one attempt.
  /// Writes one batch without a producer id.
  Result<> write(Client& c, Site site, const client::TopicPartition& to, int64_t records = 1);
  /// Writes the first batch of a producer whose id both clusters have given out, as two clusters of
  /// Kafka do. Each attempt at one site repeats `record`.
  Result<> write_as_twin(Client& c, Site site, const client::Record& record);
  /// Writes a value or a tombstone to partition 0.
  Result<Offset> write_key(Client& c, Site site, const std::string& topic, const std::string& key,
                           bool is_deleted);
  /// Writes a value to partition 0, in a transaction. All calls share one producer id.
  Result<> transact_key(Client& c, Site site, const std::string& topic, const std::string& key,
                        bool commits);
  /// Begins a transaction in a copy and aborts it, so that the coordinator orders a marker there.
  Result<> transact_at_copy(Client& c, Site site);
  Result<> commit(Client& c, Site site, std::vector<std::string> outputs);
  Result<> register_schema(Client& c, Site site);
  /// Reads a partition from its start to its end.
  Result<> read_all(Client& c, const PartitionKey& key, bool committed);
  client::Record draw_record(Client& c, Site site, const std::string& topic);

 private:
  void on_send(uint64_t id, const client::TopicPartition&, const client::Record& record) override;
  void on_ack(uint64_t id, const client::TopicPartition&, Offset offset) override;
  void on_fail(uint64_t id, const client::TopicPartition&, const Error&) override;

  /// Waits for about `pauses` of the writer's pauses. False if the program has to end.
  bool rest(Client& c, uint64_t life, int64_t pauses);
  client::TopicPartition draw_partition(Client& c, Site site);
  void run_writer(Client& c, Site site, uint64_t life);
  void run_pipeline(Client& c, Site site, uint64_t life);
  void run_transactions(Client& c, Site site, uint64_t life);
  void run_registrar(Client& c, Site site, uint64_t life);
  void run_reader(Client& c, Site site, uint64_t life);
  template <class Producer>
  Result<std::vector<std::string>> write_outputs(Client& c, Site site, Producer& producer);
  Result<> transact(Client& c, Site site, client::TransactionalProducer& producer);
  Result<size_t> plan_commit(Site site, std::vector<std::string> outputs);
  /// Returns the offset after what it has read.
  Result<Offset> read(Client& c, const PartitionKey& key, Offset from, bool committed,
                      int32_t bytes);

  Sites& sites_;
  Judge& judge_;
  uint64_t life_ = 0;
  uint32_t running_ = 0;
  uint64_t next_value_ = 0;
  std::map<uint64_t, std::string> values_;
};

}  // namespace taffrail::sim::mirrors
