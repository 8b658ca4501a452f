#include "proxy/support/proxy_world.h"

#include "client/admin/admin.h"
#include "client/consumer/consumer.h"
#include "client/producer/producer.h"
#include "gateway/records/committed_offsets.h"
#include "protocol/messages/delete_records.h"

namespace taffrail::test {
namespace {

const json::Value* value_at(const json::Value& root, std::string_view path) {
  const json::Value* value = &root;
  while (value != nullptr && !path.empty()) {
    const std::string part(path.substr(0, path.find('/')));
    path.remove_prefix(std::min(path.size(), part.size() + 1));
    const json::Array* items = value->array();
    if (items == nullptr)
      value = value->find(part);
    else
      value = std::stoul(part) < items->size() ? &(*items)[std::stoul(part)] : nullptr;
  }
  return value;
}

Texts lines_of(std::string_view text) {
  Texts lines;
  for (size_t end = 0; (end = text.find('\n')) != text.npos; text.remove_prefix(end + 1))
    lines.emplace_back(text.substr(0, end));
  return lines;
}

Instant soon(client::Cluster& kafka) { return kafka.runtime().now() + 30_s; }

}  // namespace

std::string at(const json::Value& value, std::string_view path) {
  const json::Value* found = value_at(value, path);
  if (found == nullptr) return "missing";
  return found->string() != nullptr ? *found->string() : found->text();
}

Texts each(const Reply& reply, std::string_view array_path, std::string_view path) {
  const json::Value body = reply.json();
  const json::Value* array = value_at(body, array_path);
  if (array == nullptr || array->array() == nullptr) return {"no array in " + reply.body};
  Texts all;
  for (const json::Value& item : *array->array()) all.push_back(at(item, path));
  return all;
}

std::vector<json::Value> reports_in(std::string_view body) {
  std::vector<json::Value> all;
  for (const std::string& line : lines_of(body)) all.push_back(json::parse(line).value_or(line));
  return all;
}

Texts numbered(std::string_view prefix, int count, int first) {
  Texts all;
  for (int i = first; i < first + count; ++i)
    all.push_back(std::string(prefix) + std::to_string(i));
  return all;
}

http::Request ProxyWorld::v2(std::string path, std::string body, std::string_view format,
                             std::string authorization) {
  const std::string middle = format.empty() ? "" : std::string(format) + ".";
  return {.method = "POST",
          .path = std::move(path),
          .authorization = std::move(authorization),
          .headers = {{"content-type", "application/vnd.kafka." + middle + "v2+json"}},
          .body = std::move(body)};
}

std::string ProxyWorld::v3_path(const std::string& topic, std::string authorization) {
  const std::string id = at(get("/v3/clusters", std::move(authorization)), "data/0/cluster_id");
  return "/v3/clusters/" + id + "/topics/" + topic + "/records";
}

std::string ProxyWorld::consumer(const std::string& group, const std::string& name,
                                 const std::string& more_settings, std::string authorization) {
  const std::string format = more_settings.contains("\"format\"") ? "" : R"(,"format":"json")";
  const Reply made = post("/consumers/" + group,
                          R"({"auto.offset.reset":"earliest","name":")" + name + "\"" + format +
                              (more_settings.empty() ? "" : "," + more_settings) + "}",
                          {}, std::move(authorization));
  EXPECT_EQ(made.status, 200) << made.body;
  return "/consumers/" + group + "/instances/" + name;
}

Texts ProxyWorld::consume(const std::string& consumer, size_t count, std::string authorization) {
  Texts all;
  while (all.size() < count) {
    const Reply reply = get(consumer + "/records?timeout=20000", authorization);
    const Texts more = each(reply, "", "value");
    all.insert(all.end(), more.begin(), more.end());
    if (more.empty() || reply.status != 200) break;
  }
  return all;
}

void ProxyWorld::write(const std::string& topic, int32_t partition, const Texts& values) {
  std::vector<client::Record> all;
  for (const std::string& value : values) all.push_back({std::nullopt, value});
  write_records(topic, partition, all);
}

void ProxyWorld::write_records(const std::string& topic, int32_t partition,
                               const std::vector<client::Record>& records, bool compressed) {
  with_kafka([&](Task& task, client::Cluster& kafka) {
    client::ProducerOptions options;
    if (compressed) options = {.codec = Codec::kZstd, .batch_bytes = 16_MiB};
    client::Producer producer(kafka, options);
    for (const client::Record& record : records)
      EXPECT_TRUE(producer.send(task, topic, partition, record));
    EXPECT_TRUE(producer.flush(task));
    EXPECT_EQ(producer.counts().acked, records.size());
    producer.close(task);
  });
}

std::vector<client::ConsumedRecord> ProxyWorld::records(const std::string& topic,
                                                        int32_t partition) {
  std::vector<client::ConsumedRecord> all;
  with_kafka([&](Task& task, client::Cluster& kafka) {
    const client::TopicPartition from{topic, partition};
    const auto range = client::Admin(kafka).offsets(task, from, soon(kafka));
    ASSERT_TRUE(range) << range.error().text();
    client::Consumer consumer(kafka, {});
    consumer.assign(from, client::StartAt::offset(range->begin));
    while (consumer.position(from) < range->end) {
      const auto polled = consumer.poll(task, soon(kafka));
      if (!polled || polled->empty()) break;
      for (const auto& piece : *polled)
        all.insert(all.end(), piece.records.begin(), piece.records.end());
    }
    consumer.close(task);
  });
  return all;
}

Texts ProxyWorld::values(const std::string& topic, int32_t partition) {
  Texts all;
  for (const auto& record : records(topic, partition))
    all.push_back(record.value.value_or("(null)"));
  return all;
}

void ProxyWorld::delete_topic(const std::string& topic) {
  with_kafka([&](Task& task, client::Cluster& kafka) {
    EXPECT_TRUE(client::Admin(kafka).delete_topic(task, topic, soon(kafka)));
  });
  world.run_for(1_s);
}

void ProxyWorld::grow_topic(const std::string& topic, int32_t count) {
  with_kafka([&](Task& task, client::Cluster& kafka) {
    EXPECT_TRUE(client::Admin(kafka).grow_topic(task, topic, count, soon(kafka)));
  });
  world.run_for(1_s);
}

void ProxyWorld::configure(const std::string& topic, const std::string& name,
                           const std::string& value) {
  with_kafka([&](Task& task, client::Cluster& kafka) {
    EXPECT_TRUE(client::Admin(kafka).alter_topic(task, topic, {{name, value}}, soon(kafka)));
  });
  world.run_for(1_s);
}

void ProxyWorld::delete_records(const std::string& topic, int32_t partition, int64_t before) {
  with_kafka([&](Task& task, client::Cluster& kafka) {
    protocol::DeleteRecordsRequest request;
    request.timeout_ms = 10'000;
    request.topics.push_back({topic, {{partition, Offset(before), {}}}, {}});
    const BrokerId leader = kafka.leader(task, {topic, partition}, soon(kafka)).value().broker;
    const auto response =
        kafka.connect(task, leader, soon(kafka)).value()->call(task, request, soon(kafka));
    EXPECT_EQ(response.value().topics.at(0).partitions.at(0).error_code,
              protocol::ErrorCode::kNone);
  });
}

int64_t ProxyWorld::committed(const std::string& group, const std::string& topic,
                              int32_t partition) {
  int64_t offset = -1;
  with_kafka([&](Task& task, client::Cluster& kafka) {
    gateway::CommittedOffsets offsets(kafka, group);
    const auto found = offsets.fetch(task, {{topic, partition}}, soon(kafka));
    EXPECT_TRUE(found) << found.error().message;
    if (found && !found->empty()) offset = found->begin()->second.offset.value;
    offsets.close(task);
  });
  return offset;
}

uint32_t ProxyWorld::leader_of(const std::string& topic, int32_t partition) {
  std::string host;
  with_kafka([&](Task& task, client::Cluster& kafka) {
    const BrokerId leader = kafka.leader(task, {topic, partition}, soon(kafka)).value().broker;
    host = kafka.brokers().at(leader).at.host;
  });
  uint32_t index = 0;
  while (world.name(broker(index)) != host) ++index;
  return index;
}

Background::Background(ProxyWorld& w, http::Request request, uint32_t gateway) {
  const sim::NodeId machine =
      w.world.add_node({.name = "client-" + std::to_string(w.world.now().ns)});
  w.world.start(machine);
  w.world.spawn(machine, "request",
                [to = state, request, url = w.url(gateway)](Task& task, Runtime& runtime) {
                  http::Client client(runtime, url);
                  const Result<> sent = client.begin(task, request, Instant::never());
                  const auto head =
                      sent ? client.receive(task, Instant::never()) : std::unexpected(sent.error());
                  if (head) to->reply = {*head};
                  while (head) {
                    const auto bytes = client.read(task, Instant::never());
                    if (!bytes || bytes->empty()) break;
                    to->reply.body += *bytes;
                  }
                  to->ended = true;
                });
  w.world.run_for(1_ns);
}

Background Background::follow(ProxyWorld& w, const std::string& topic, std::string query,
                              std::vector<http::Header> headers, std::string authorization,
                              uint32_t gateway) {
  headers.push_back({"Accept", "text/event-stream"});
  Background made(w,
                  {.method = "GET",
                   .path = "/api/v1/topics/" + topic + "/records",
                   .authorization = std::move(authorization),
                   .query = std::move(query),
                   .headers = std::move(headers)},
                  gateway);
  w.world.run_for(1_s);
  return made;
}

Texts Background::lines(std::string_view prefix) const {
  Texts all;
  for (const std::string& line : lines_of(state->reply.body))
    if (line.starts_with(prefix)) all.push_back(line.substr(prefix.size()));
  return all;
}

Texts Background::values() const {
  Texts all;
  for (const std::string& data : lines("data: "))
    if (const json::Value event = json::parse(data).value(); event.find("offset") != nullptr)
      all.push_back(at(event, "value/data"));
  return all;
}

}  // namespace taffrail::test
