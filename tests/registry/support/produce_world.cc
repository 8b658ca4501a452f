#include "registry/support/produce_world.h"

#include <gtest/gtest.h>

#include "client/consumer/consumer.h"
#include "protocol/messages/list_offsets.h"

namespace taffrail::test {

Slice batch_of(const std::vector<client::Record>& records, BatchOptions options) {
  const auto bytes = [](const std::optional<std::string>& text) {
    return text ? std::optional(as_bytes(*text)) : std::nullopt;
  };
  BatchBuilder builder(options);
  for (const client::Record& record : records) {
    std::vector<RecordHeader> headers;
    for (const client::Header& header : record.headers)
      headers.push_back({as_bytes(header.key), bytes(header.value)});
    builder.add(-1, bytes(record.key), bytes(record.value), headers);
  }
  return builder.finish();
}

ProduceWorld::ProduceWorld(uint64_t seed) : world(seed) {
  options.shards = {1, 2, 3};
  options.config.pack_small_topics = false;
  world.on_warning = [this](sim::NodeId, std::string_view line) { warnings += line; };
}

void ProduceWorld::start() {
  cluster.emplace(world, options);
  ASSERT_TRUE(cluster->await_serving(30_s));
  world.run_for(5_s);  // The cluster raises taffrail.version.
}

void ProduceWorld::run(const std::function<void(Task&)>& body) {
  EXPECT_TRUE(
      world.run_fiber(cluster->client(0), [&](Task& task, Runtime&) { body(task); }, 300_s));
  EXPECT_FALSE(world.failure().has_value());
}

void ProduceWorld::with_client(const std::function<void(Task&, client::Cluster&)>& body) {
  run([&](Task& task) {
    client::Cluster client(runtime(), cluster->bootstrap());
    body(task, client);
    client.close(task);
  });
  world.run_for(500_ms);
}

std::string ProduceWorld::create(const client::NewTopic& topic) {
  std::string error;
  with_client([&](Task& task, client::Cluster& client) {
    const auto done = client::Admin(client).create_topic(task, topic, runtime().now() + 30_s);
    if (!done) error = done.error().text();
  });
  return error;
}

std::string ProduceWorld::set(const std::string& topic, const std::string& key,
                              const std::optional<std::string>& value) {
  std::string error;
  with_client([&](Task& task, client::Cluster& client) {
    const Result<> done =
        client::Admin(client).alter_topic(task, topic, {{key, value}}, runtime().now() + 30_s);
    if (!done) error = done.error().text();
  });
  return error;
}

uint32_t ProduceWorld::leader_of(const client::TopicPartition& partition) {
  std::optional<uint32_t> leader;
  const auto has_leader = [&] {
    for (uint32_t i = 0; i < cluster->broker_count(); ++i)
      if (cluster->serving(i))
        for (const Partition* replica : cluster->node(i)->partitions())
          if (replica->topic_name() == partition.topic &&
              replica->key().partition == partition.partition && replica->leads_with_all_applied())
            leader = i;
    return leader.has_value();
  };
  EXPECT_TRUE(has_leader() || world.run_until(has_leader, 30_s)) << partition.text();
  return leader.value_or(0);
}

void ProduceWorld::cut_off(uint32_t broker) {
  for (uint32_t other = 0; other < cluster->broker_count(); ++other) {
    if (other == broker) continue;
    world.block(cluster->broker(broker), cluster->broker(other));
    world.block(cluster->broker(other), cluster->broker(broker));
  }
}

Result<std::shared_ptr<client::KafkaConnection>> ProduceWorld::dial(Task& task, uint32_t broker) {
  const client::ClusterOptions to = cluster->bootstrap();
  return client::KafkaConnection::dial(task, runtime(), to.bootstrap[broker], to.connection,
                                       runtime().now() + 1_s);
}

ProduceWorld::Responses ProduceWorld::send(Task& task, uint32_t broker,
                                           const client::TopicPartition& to,
                                           const std::vector<Slice>& batches, Duration timeout) {
  Responses responses(batches.size(), {.error_code = protocol::ErrorCode::kNetworkException});
  const auto connection = dial(task, broker);
  if (!connection) return responses;
  std::vector<std::shared_ptr<client::PendingAnswer>> sent;
  for (const Slice& batch : batches) {
    protocol::ProduceRequest request{.acks = -1, .timeout_ms = static_cast<int32_t>(timeout.ms())};
    request.topic_data.emplace_back().name = to.topic;
    // The broker fills in the offset, so it gets a copy.
    request.topic_data[0].partition_data.push_back(
        {.index = to.partition, .records = protocol::Records(Slice(ByteView(batch)))});
    if (auto pending = (*connection)->submit(request, 11)) sent.push_back(*pending);
  }
  for (size_t i = 0; i < sent.size(); ++i)
    if (const auto response = (*connection)
                                  ->receive<protocol::ProduceResponse>(
                                      task, *sent[i], runtime().now() + timeout + 1_s))
      responses[i] = response->responses.at(0).partition_responses.at(0);
  (*connection)->close(task);
  return responses;
}

ProduceWorld::Responses ProduceWorld::produce_all(const client::TopicPartition& to,
                                                  const std::vector<Slice>& batches,
                                                  Duration timeout) {
  const uint32_t leader = leader_of(to);
  Responses responses;
  run([&](Task& task) { responses = send(task, leader, to, batches, timeout); });
  return responses;
}

std::optional<Offset> ProduceWorld::end_at(Task& task, uint32_t broker,
                                           const client::TopicPartition& of) {
  const auto connection = dial(task, broker);
  if (!connection) return std::nullopt;
  protocol::ListOffsetsRequest request;
  request.topics.emplace_back().name = of.topic;
  auto& asked = request.topics[0].partitions.emplace_back();
  asked.partition_index = of.partition;
  asked.timestamp = protocol::ListOffsetsTimestamp::kLatest;
  const auto response = (*connection)->call(task, request, runtime().now() + 5_s);
  (*connection)->close(task);
  if (!response) return std::nullopt;
  const auto& found = response->topics.at(0).partitions.at(0);
  if (found.error_code != protocol::ErrorCode::kNone) return std::nullopt;
  return found.offset;
}

std::map<int64_t, std::string> ProduceWorld::values(const client::TopicPartition& of) {
  std::map<int64_t, std::string> all;
  with_client([&](Task& task, client::Cluster& client) {
    client::Consumer consumer(client, {});
    consumer.assign(of, client::StartAt::start());
    for (;;) {
      const auto polled = consumer.poll(task, runtime().now() + 3_s);
      EXPECT_TRUE(polled.has_value());
      if (!polled || polled->empty()) break;
      for (const client::ConsumedRecord& record : polled->front().records)
        all[record.offset.value] = record.value.value_or("(null)");
    }
    consumer.close(task);
  });
  return all;
}

uint64_t ProduceWorld::noted(std::string_view name) const {
  for (const NoteKind* kind : NoteKind::all())
    if (kind->name() == name) return world.noted(*kind);
  ADD_FAILURE() << "no note is named " << name;
  return 0;
}

}  // namespace taffrail::test
