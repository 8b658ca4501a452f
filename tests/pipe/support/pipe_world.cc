#include "pipe/support/pipe_world.h"

#include "client/admin/group_admin.h"
#include "pipe/pipe.h"
#include "sim/kafka/cluster.h"

namespace taffrail::test {

Result<pipe::Outcome> by_prefix(Task&, int32_t, client::ConsumedRecord& record) {
  const std::string value = record.value.value_or("");
  if (value.starts_with("drop")) return pipe::Outcome();
  if (value.starts_with("fail")) return pipe::Outcome{pipe::Outcome::kFailed, {}, "it says so"};
  return pipe::Outcome{pipe::Outcome::kOutput,
                       {record.key, record.value, record.headers, record.timestamp_ms}};
}

PipeWorld::PipeWorld(uint32_t brokers, uint64_t seed)
    : world(seed, {}, std::make_shared<StackPool>(schema::kStackBytes)) {
  sim::ClusterOptions cluster;
  cluster.brokers = brokers;
  group::Options& groups = cluster.config.groups;
  groups.offsets_partitions = 1;
  groups.initial_rebalance_delay = groups.session_timeout_min = 200_ms;
  cluster.config.transactions.partitions = 3;
  groups.offsets_retention = cluster.config.transactions.id_expiration = kExpiry;
  groups.retention_check = cluster.config.transactions.expiration_check = kExpiry / 10;
  cluster_ = std::make_unique<sim::SimCluster>(world, std::move(cluster));
  EXPECT_TRUE(cluster_->await_serving(60_s));
  world.run_for(10_s);  // The cluster raises its format level.
  for (uint32_t i = 0; i < kPipeMachines; ++i)
    machines_.push_back(world.add_node({.name = "pipe" + std::to_string(i)}));
}

PipeWorld::~PipeWorld() {
  EXPECT_FALSE(world.failure().has_value());
  for (const sim::NodeId machine : machines_)
    if (world.up(machine)) world.kill(machine);
}

pipe::Options PipeWorld::options() {
  return {.input = "in",
          .output = "out",
          .group = "g",
          .session_timeout = 1500_ms,
          .request_timeout = 2_s};
}

std::shared_ptr<PipeRun> PipeWorld::start(uint32_t machine, pipe::Options options,
                                          pipe::Transform transform) {
  if (world.up(machines_[machine])) world.kill(machines_[machine]);
  world.start(machines_[machine]);
  const auto run = std::make_shared<PipeRun>();
  options.report = [run](Task&, const std::string& text) { run->reports += text + "\n"; };
  world.spawn(machines_[machine], "pipe",
              [run, options, transform, brokers = bootstrap()](Task& task, Runtime& runtime) {
                client::Cluster kafka(runtime, brokers);
                pipe::Pipe running(kafka, options, transform);
                const Result<> outcome = running.run(task, run->stop);
                running.close(task);
                kafka.close(task);
                run->read = running.counts().read;
                run->outcome = outcome;
              });
  return run;
}

Result<> PipeWorld::await(const std::shared_ptr<PipeRun>& run, Duration limit) {
  if (!world.run_until([&] { return run->outcome.has_value(); }, limit))
    return fail(Errc::kBusy, "the pipe is still running");
  return *run->outcome;
}

Result<> PipeWorld::drain(pipe::Options options, pipe::Transform transform) {
  options.until_end = true;
  return await(start(kPipeMachines - 1, std::move(options), std::move(transform)));
}

void PipeWorld::stop(uint32_t machine, const std::shared_ptr<PipeRun>& run) {
  world.spawn(machines_[machine], "signal", [run](Task&, Runtime&) { run->stop.set(); });
}

void PipeWorld::with_kafka(const std::function<void(Task&, client::Cluster&)>& body) {
  const auto with_client = [&](Task& task, Runtime& runtime) {
    client::Cluster kafka(runtime, bootstrap());
    body(task, kafka);
    kafka.close(task);
  };
  EXPECT_TRUE(world.run_fiber(client_machine(), with_client, 120_s));
}

void PipeWorld::create(const std::string& topic, int32_t partitions,
                       std::map<std::string, std::string> configs) {
  with_kafka([&](Task& task, client::Cluster& kafka) {
    EXPECT_TRUE(client::Admin(kafka).create_topic(task, {topic, partitions, -1, configs},
                                                  kafka.runtime().now() + 30_s));
  });
  world.run_for(200_ms);
}

void PipeWorld::remove(const std::string& topic) {
  with_kafka([&](Task& task, client::Cluster& kafka) {
    EXPECT_TRUE(client::Admin(kafka).delete_topic(task, topic, kafka.runtime().now() + 30_s));
  });
}

void PipeWorld::grow(const std::string& topic, int32_t partitions) {
  with_kafka([&](Task& task, client::Cluster& kafka) {
    EXPECT_TRUE(
        client::Admin(kafka).grow_topic(task, topic, partitions, kafka.runtime().now() + 30_s));
  });
  world.run_for(200_ms);
}

void PipeWorld::write(int32_t partition, const std::vector<client::Record>& records) {
  with_kafka([&](Task& task, client::Cluster& kafka) {
    client::Producer producer(kafka, {.create_topics = false});
    for (const client::Record& record : records)
      EXPECT_TRUE(producer.send(task, "in", partition, record));
    EXPECT_TRUE(producer.flush(task));
    EXPECT_EQ(producer.counts().acked, records.size());
    producer.close(task);
  });
}

void PipeWorld::write_values(int32_t partition, const std::vector<std::string>& values) {
  std::vector<client::Record> records;
  for (const std::string& value : values) records.push_back({std::nullopt, value});
  write(partition, records);
}

std::vector<std::vector<client::ConsumedRecord>> PipeWorld::read(const std::string& topic) {
  std::vector<std::vector<client::ConsumedRecord>> all;
  with_kafka([&](Task& task, client::Cluster& kafka) {
    Runtime& runtime = kafka.runtime();
    all.resize(kafka.partition_count(task, topic, runtime.now() + 30_s).value_or(0));
    client::Consumer consumer(
        kafka, {.isolation = protocol::IsolationLevel::kReadCommitted, .wait_max = 10_ms});
    for (int32_t p = 0; p < std::ssize(all); ++p) {
      const auto range = client::Admin(kafka).offsets(task, {topic, p}, runtime.now() + 30_s);
      EXPECT_TRUE(range);
      consumer.assign({topic, p}, client::StartAt::start());
      while (range && consumer.position({topic, p}) < range->end)
        for (const client::Polled& part :
             consumer.poll(task, runtime.now() + 20_ms).value_or(std::vector<client::Polled>()))
          all[p].insert(all[p].end(), part.records.begin(), part.records.end());
      consumer.unassign({topic, p});
    }
    consumer.close(task);
  });
  return all;
}

std::vector<std::string> PipeWorld::values(const std::string& topic) {
  std::vector<std::string> all;
  for (const auto& partition : read(topic))
    for (const client::ConsumedRecord& record : partition)
      all.push_back(record.value.value_or("null"));
  return all;
}

int64_t PipeWorld::committed(int32_t partition) {
  int64_t offset = -1;
  world.run_for(100_ms);  // The markers of the last commit follow its response.
  with_kafka([&](Task& task, client::Cluster& kafka) {
    const auto all = client::GroupAdmin(kafka).committed(task, "g", kafka.runtime().now() + 30_s);
    if (all && all->contains({"in", partition})) offset = all->at({"in", partition}).offset.value;
  });
  return offset;
}

uint64_t PipeWorld::noted(std::string_view name) const {
  const NoteKind* kind = NoteKind::find(name);
  EXPECT_NE(kind, nullptr) << "no note is named " << name;
  return kind == nullptr ? 0 : world.noted(*kind);
}

client::ClusterOptions PipeWorld::bootstrap() const { return cluster_->bootstrap(); }
sim::NodeId PipeWorld::broker(uint32_t i) const { return cluster_->broker(i); }
sim::NodeId PipeWorld::client_machine() const { return cluster_->client(0); }

}  // namespace taffrail::test
