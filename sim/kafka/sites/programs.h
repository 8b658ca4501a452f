// The applications of a run with two sites: a writer, a pipeline that commits an offset after its
// outputs, a reader of both sites, a user of the schema registry, and the worker of a queue. They
// report to the history, and live through promotions and unclean elections.
#pragma once

#include <optional>
#include <string>

#include "client/producer/transactional_producer.h"
#include "sim/kafka/sites/two_sites.h"

namespace taffrail::sim::sites {

class Programs final : private client::ClientObserver {
 public:
  explicit Programs(TwoSites& sites) : sites_(sites), history_(sites.history) {}

  // programs.cc. All but the first four make one attempt.
  /// Starts the programs with the address of `site`. Those that run end after their present work.
  void start(Site site);
  void stop() { ++life_; }
  /// Stops them, and waits until they have ended.
  Result<> drain(Client& c);
  uint64_t sent() const { return next_value_; }
  /// Writes one batch without a producer id. Each value has at least `least_bytes`.
  Result<> write(Client& c, const PartitionKey& key, int64_t records = 1, size_t least_bytes = 0);
  /// Writes the first batch of a producer whose id both clusters have given out, as two clusters of
  /// Kafka do. Each attempt at one site repeats `record`.
  Result<> write_as_twin(Client& c, const PartitionKey& key, const client::Record& record);
  /// Writes a value or a tombstone.
  Result<Offset> write_key(Client& c, const PartitionKey& key, const std::string& name,
                           bool is_deleted);
  /// Writes a value to partition 0, in a transaction. All calls share one producer id.
  Result<> transact_key(Client& c, Site site, const std::string& topic, const std::string& key,
                        bool commits);
  Result<> commit(Client& c, Site site, std::vector<std::string> outputs);
  /// Returns the id of the schema of that name. Without a name it registers a new one.
  Result<int32_t> register_schema(Client& c, Site site, std::string name = {});
  client::Record draw_record(Client& c, Site site, const std::string& topic);

  // readers.cc
  /// Reads a partition from its start to its end, and makes a lookup.
  Result<> read_all(Client& c, const PartitionKey& key, bool committed);
  /// Accepts the jobs of kJobs in the topic while `goes_on` holds.
  void work(Client& c, Site site, const std::string& topic, int32_t at_once,
            const std::function<bool()>& goes_on);

 private:
  /// One start of a program.
  struct Life {
    Site site;
    uint64_t number;
  };

  // programs.cc
  void on_send(uint64_t id, const client::TopicPartition&, const client::Record& record) override;
  void on_ack(uint64_t id, const client::TopicPartition&, Offset offset) override;
  void on_fail(uint64_t id, const client::TopicPartition&, const Error&) override;
  /// Waits for about `pauses` of the writer's pauses. False if the program has to end.
  bool rest(Client& c, Life life, int64_t pauses);
  client::TopicPartition name_for(const PartitionKey& key) const {
    return {history_.topics[key.topic].name, key.partition};
  }
  Result<PartitionKey> draw_partition(Client& c, Site site, bool is_any);
  /// Connects to the broker that leads the partition now, as no client could know it.
  Result<std::shared_ptr<client::KafkaConnection>> reach_leader(Client& c, const PartitionKey& key);
  Result<Offset> produce(Client& c, const PartitionKey& key, Slice batch,
                         const client::Record& last, int64_t records);
  void run_writer(Client& c, Life life);
  void run_pipeline(Client& c, Life life);
  void run_registrar(Client& c, Life life);
  void run_relayer(Client& c, Life life);
  template <class Producer>
  Result<std::vector<std::string>> write_outputs(Client& c, Site site, Producer& producer);
  Result<> transact(Client& c, Site site, client::TransactionalProducer& producer);
  Result<size_t> plan_commit(Site site, std::vector<std::string> outputs);

  // readers.cc
  /// Returns the offset after what it has read.
  Result<Offset> read(Client& c, const PartitionKey& key, Offset from, bool committed);
  Result<> look_up(Client& c, const PartitionKey& key);
  void run_reader(Client& c, Life life);
  void run_worker(Client& c, Life life);

  // quota_client.cc
  template <class Request>
  Result<typename Request::Response> ask_as_limited(Client& c, uint32_t broker,
                                                    const Request& request);
  Result<> exceed_quota(Client& c);
  Result<> use_raised_quota(Client& c);
  void run_limited(Client& c, Life life);

  TwoSites& sites_;
  History& history_;
  uint64_t life_ = 0;
  uint32_t running_ = 0;
  uint64_t next_value_ = 0;
  std::map<uint64_t, std::string> values_;
};

}  // namespace taffrail::sim::sites
