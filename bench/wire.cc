#include "wire.h"

#include <fmt/core.h>

#include <algorithm>

#include "protocol/messages/create_topics.h"
#include "protocol/messages/delete_topics.h"
#include "protocol/messages/fetch.h"
#include "protocol/messages/find_coordinator.h"

namespace taffrail::bench {

std::optional<Slice> Wire::exchange(ByteView frame) {
  if (!connected()) return std::nullopt;
  while (!frame.empty()) {
    const ssize_t n = link_.send(frame);
    if (n <= 0) return std::nullopt;
    frame = frame.subspan(static_cast<size_t>(n));
  }
  const auto read = [&](MutableBytes into) {
    while (!into.empty()) {
      const ssize_t n = link_.receive(into);
      if (n <= 0) return false;
      into = into.subspan(static_cast<size_t>(n));
    }
    return true;
  };
  uint8_t length[4];
  if (!read(length)) return std::nullopt;
  bool whole = false;
  Slice answer =
      Slice::make(ByteReader(length).u32(), [&](MutableBytes into) { whole = read(into); });
  if (!whole) return std::nullopt;
  return answer;
}

bool Leaders::complete() const {
  return !port.empty() && std::find(port.begin(), port.end(), uint16_t{0}) == port.end();
}

std::optional<Leaders> ask_leaders(uint16_t port, const std::string& topic) {
  Wire wire(port, 5);
  protocol::MetadataRequest request;
  request.topics.emplace();
  request.topics->push_back({.name = topic});
  request.allow_auto_topic_creation = false;
  const auto answer = wire.ask(request, 4);
  if (!answer || answer->topics.size() != 1 ||
      answer->topics[0].error_code != protocol::ErrorCode::kNone)
    return std::nullopt;
  Leaders leaders;
  for (const auto& b : answer->brokers) leaders.brokers.push_back(static_cast<uint16_t>(b.port));
  leaders.port.resize(answer->topics[0].partitions.size());
  leaders.replicas.resize(leaders.port.size());
  leaders.in_sync_min = SIZE_MAX;
  for (const auto& p : answer->topics[0].partitions) {
    for (const BrokerId id : p.replica_nodes)
      leaders.replicas.at(static_cast<size_t>(p.partition_index)).push_back(id.value);
    leaders.in_sync_min = std::min(leaders.in_sync_min, p.isr_nodes.size());
    for (const auto& b : answer->brokers)
      if (b.node_id == p.leader_id && p.error_code == protocol::ErrorCode::kNone)
        leaders.port.at(static_cast<size_t>(p.partition_index)) = static_cast<uint16_t>(b.port);
  }
  return leaders;
}

int16_t produce_error(ByteView answer) {
  ByteReader in(answer);
  in.bytes(4 + 4);
  in.bytes(static_cast<size_t>(in.i16()));
  in.bytes(4 + 4);
  return in.i16();
}

namespace {

// Kafka names a leader before that broker has made the log.
bool serves_fetches(const Leaders& leaders, const std::string& topic) {
  for (size_t p = 0; p < leaders.port.size(); ++p) {
    protocol::FetchRequest request;
    request.max_wait_ms = 0;
    request.topics.push_back({.topic = topic});
    request.topics[0].partitions.push_back(
        {.partition = static_cast<int32_t>(p), .fetch_offset = Offset(0)});
    const auto answer = Wire(leaders.port[p]).ask(request, 4);
    if (!answer ||
        answer->responses.at(0).partitions.at(0).error_code != protocol::ErrorCode::kNone)
      return false;
  }
  return true;
}

Leaders create_and_await(const std::vector<uint16_t>& ports, protocol::CreateTopicsRequest request,
                         int32_t partitions, int16_t replicas, const Configs& configs) {
  const std::string topic = request.topics[0].name;
  for (const auto& [name, value] : configs) request.topics[0].configs.push_back({name, value});
  std::string last = "no broker answered";
  std::vector<uint16_t> before;
  double unchanged = 0;
  // Polling loads the broker, so it takes at most a fifth of the time.
  double asked = 0;
  for (const double until = now() + 120; now() < until;
       sleep_until(now() + std::max(0.001, 4 * asked))) {
    const double begin = now();
    const auto leaders = ask_leaders(ports.front(), topic);
    asked = now() - begin;
    if (leaders && leaders->complete() && leaders->in_sync_min >= static_cast<size_t>(replicas)) {
      if (ports.size() == 1) {
        if (!topic.starts_with(kBesideTopic) || serves_fetches(*leaders, topic)) return *leaders;
        continue;
      }
      // Wait until leadership has settled on the preferred brokers.
      if (leaders->port != before) unchanged = now();
      if (now() - unchanged > 1.5) return *leaders;
      before = leaders->port;
      continue;
    }
    if (leaders) {
      last = fmt::format(
          "{} of {} partitions are led, the fewest in sync are {}",
          leaders->port.size() - static_cast<size_t>(std::count(leaders->port.begin(),
                                                                leaders->port.end(), uint16_t{0})),
          leaders->port.size(), leaders->in_sync_min);
      continue;
    }
    Wire wire(ports.front(), 60);
    const auto answer = wire.ask(request, 4);
    if (answer && !answer->topics.empty() && answer->topics[0].error_message)
      last = *answer->topics[0].error_message;
    if (answer && !answer->topics.empty() &&
        answer->topics[0].error_code == protocol::ErrorCode::kInvalidConfig)
      break;
  }
  die(fmt::format("topic {} with {} partitions did not come up: {}", topic, partitions, last));
}

}  // namespace

Leaders create_topic(const std::vector<uint16_t>& ports, const std::string& topic,
                     int32_t partitions, int16_t replicas, const Configs& configs) {
  protocol::CreateTopicsRequest request;
  request.topics.push_back(
      {.name = topic, .num_partitions = partitions, .replication_factor = replicas});
  return create_and_await(ports, std::move(request), partitions, replicas, configs);
}

Leaders create_topic_at(uint16_t port, const std::string& topic, int32_t partitions,
                        const Configs& configs) {
  std::map<uint16_t, BrokerId> ids;
  for (const double until = now() + 60; !ids.contains(port); sleep_until(now() + 0.005)) {
    if (now() > until) die(fmt::format("no broker answers at port {}", port));
    ids = ask_broker_ids(port);
  }
  protocol::CreateTopicsRequest request;
  request.topics.push_back({.name = topic, .num_partitions = -1, .replication_factor = -1});
  for (int32_t p = 0; p < partitions; ++p)
    request.topics[0].assignments.push_back({p, {ids.at(port)}});
  return create_and_await({port}, std::move(request), partitions, 1, configs);
}

void delete_topic(uint16_t port, const std::string& topic) {
  protocol::DeleteTopicsRequest request;
  request.topic_names = {topic};
  request.purge = true;
  request.timeout_ms = 30'000;
  if (!Wire(port, 60).ask(request, 4)) die("topic " + topic + " could not be deleted");
}

std::map<uint16_t, BrokerId> ask_broker_ids(uint16_t port) {
  protocol::MetadataRequest request;
  request.topics.emplace();
  std::map<uint16_t, BrokerId> ids;
  if (const auto answer = Wire(port).ask(request, 4))
    for (const auto& b : answer->brokers) ids.emplace(static_cast<uint16_t>(b.port), b.node_id);
  return ids;
}

std::vector<uint16_t> ask_brokers(uint16_t port) {
  std::vector<uint16_t> ports;
  for (const auto& [at, id] : ask_broker_ids(port)) ports.push_back(at);
  if (ports.empty()) die(fmt::format("no broker answers at port {}", port));
  return ports;
}

uint16_t find_coordinator(uint16_t port, const std::string& key, protocol::CoordinatorType type) {
  for (const double until = now() + 60; now() < until; sleep_until(now() + 0.1)) {
    Wire wire(port);
    protocol::FindCoordinatorRequest request;
    request.coordinator_keys = {key};
    request.key_type = type;
    const auto answer = wire.ask(request, 4);
    if (answer && answer->coordinators.size() == 1 &&
        answer->coordinators[0].error_code == protocol::ErrorCode::kNone)
      return static_cast<uint16_t>(answer->coordinators[0].port);
  }
  die("no coordinator within a minute");
}

}  // namespace taffrail::bench
