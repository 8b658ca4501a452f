#include "access/support/ruled_broker.h"

#include "record/builder.h"

namespace taffrail::test {
namespace {

sim::ClusterOptions ruled_options(security::AclMode mode) {
  sim::ClusterOptions options;
  options.brokers = 1;
  options.shards = {3};
  options.config.pack_small_topics = false;
  options.config.storage.wal_segment_bytes = 256_KiB;
  options.config.groups.offsets_partitions = 3;
  options.config.transactions.partitions = 3;
  options.config.security.acls = mode;
  options.config.static_configs["taffrail.client.telemetry"] = "true";
  return options;
}

}  // namespace

security::Rule allow(security::Operation operation, security::ResourceType type, std::string name) {
  return {
      .type = type, .name = std::move(name), .principal = "User:ANONYMOUS", .operation = operation};
}

security::Rule allow_on_cluster(security::Operation operation) {
  return allow(operation, security::ResourceType::kCluster, "kafka-cluster");
}

Slice one_record(ProducerId producer, ProducerEpoch epoch) {
  BatchOptions options;
  if (producer != kNoProducer) {
    options.producer_id = producer;
    options.producer_epoch = epoch;
    options.base_sequence = Sequence(0);
    options.transactional = true;
  }
  BatchBuilder builder(options);
  builder.add(-1, "key", "value");
  return builder.finish();
}

RuledBroker::RuledBroker(security::AclMode mode)
    : world(1), cluster((world.trace().keep_time_line(true), world), ruled_options(mode)) {
  EXPECT_TRUE(cluster.await_serving(60_s));
  submit(CreateTopicsCommand{
      {{.name = "t", .partition_count = 4}, {.name = "u", .partition_count = 4}}});
  EXPECT_EQ(cluster.await_settled(60_s), std::nullopt);
}

void RuledBroker::submit(const ControllerCommand& command) {
  EXPECT_TRUE(world.run_fiber(cluster.broker(0), [&](Task& task, Runtime& runtime) {
    const auto reply = broker().controller().submit(task, command, runtime.now() + 10_s);
    ASSERT_TRUE(reply.has_value()) << reply.error().text();
    for (const ItemReply& item : reply->items)
      EXPECT_EQ(item.error, protocol::ErrorCode::kNone) << item.message;
  }));
}

void RuledBroker::set_rules(std::vector<security::Rule> rules) {
  submit(DeleteRulesCommand{{{}}});
  submit(CreateRulesCommand{std::move(rules)});
  world.run_for(100_ms);
}

size_t RuledBroker::lines_with(std::string_view text) {
  size_t count = 0;
  for (const auto& moment : world.trace().time_line())
    if (moment.text.contains(text)) ++count;
  return count;
}

void RuledBroker::connected(const std::function<void(Task&, client::KafkaConnection&)>& body) {
  EXPECT_TRUE(world.run_fiber(cluster.client(0), [&](Task& task, Runtime& runtime) {
    const auto connection = client::KafkaConnection::dial(
        task, runtime, cluster.bootstrap().bootstrap[0], {}, runtime.now() + 10_s);
    ASSERT_TRUE(connection.has_value()) << connection.error().text();
    body(task, **connection);
    (*connection)->close(task);
  }));
  EXPECT_FALSE(world.failure().has_value());
}

}  // namespace taffrail::test
