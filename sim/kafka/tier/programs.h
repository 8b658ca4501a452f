// The applications of a run with an object store: a writer, a pipeline that commits an offset after
// its outputs, a reader, and the worker of a queue. They report to the judge.
#pragma once

#include "client/producer/transactional_producer.h"
#include "sim/kafka/tier/sites.h"

namespace taffrail::sim::tiers {

class Programs {
 public:
  explicit Programs(Sites& sites) : sites_(sites), judge_(sites.judge) {}

  void start();
  /// Stops the programs, and waits until they have ended.
  Result<> drain(Client& c);
  uint64_t sent() const { return next_value_; }
  uint64_t acknowledged() const { return acknowledged_; }

  // Each of these makes one attempt.
  Result<> write(Client& c, const PartitionKey& key, int64_t records);
  /// Reads a partition from its start to its end, and makes a lookup.
  Result<> read_all(Client& c, const PartitionKey& key);
  /// Accepts the jobs of kJobs in the topic while `goes_on` holds.
  void work(Client& c, Site site, const std::string& topic, const std::function<bool()>& goes_on);
  /// Returns the id of the schema of that name.
  Result<int32_t> register_schema(Client& c, Site site, const std::string& name);

 private:
  /// Waits for about `pauses` of the writer's pauses. False if the program has to end.
  bool rest(Client& c, int64_t pauses);
  client::Record draw_record(Client& c);
  Result<PartitionKey> draw_partition(Client& c, Site site, bool is_for_writing);
  client::TopicPartition name_for(const PartitionKey& key) const;
  template <class Request>
  Result<typename Request::Response> ask_leader(Client& c, const PartitionKey& key,
                                                const Request& request, int16_t version);
  template <class Request>
  Result<typename Request::Response> ask_as_limited(Client& c, uint32_t broker,
                                                    const Request& request);
  /// Brokers serve an entry once it is committed, which may be before any of them has applied it.
  Result<> await_history(Client& c, const PartitionKey& key, Offset end);
  template <class Producer>
  Result<Commit*> write_outputs(Client& c, Producer& producer);
  Result<> commit(Client& c, client::Producer& producer);
  Result<> transact(Client& c, client::TransactionalProducer& producer);
  /// Returns the offset after what it has read.
  Result<Offset> read(Client& c, const PartitionKey& key, Offset from, bool committed);
  Result<> exceed_quota(Client& c);
  Result<> look_up(Client& c, const PartitionKey& key);
  void run_writer(Client& c);
  void run_pipeline(Client& c);
  void run_reader(Client& c);
  void run_worker(Client& c);
  void run_limited(Client& c);

  Sites& sites_;
  Judge& judge_;
  bool is_stopped_ = false;
  uint32_t running_ = 0;
  uint64_t next_value_ = 0;
  uint64_t acknowledged_ = 0;
};

}  // namespace taffrail::sim::tiers
