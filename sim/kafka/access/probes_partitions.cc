// Requests that read or write partitions.
#include <algorithm>

#include "protocol/messages/delete_records.h"
#include "protocol/messages/describe_producers.h"
#include "protocol/messages/fetch.h"
#include "protocol/messages/list_offsets.h"
#include "protocol/messages/offset_for_leader_epoch.h"
#include "protocol/messages/produce.h"
#include "record/builder.h"
#include "sim/kafka/access/probes.h"

namespace taffrail::sim {
namespace needs {
namespace {

using protocol::FetchRequest;
using protocol::FetchResponse;

// A broker's id, the id of Kafka's debugging consumer, or none.
BrokerId drawn_replica_id(Prober& p) {
  return BrokerId(p.one_in(2) ? -1 : p.one_of<int32_t, 3>({1, 2, -2}));
}

FetchRequest drawn_fetch(Prober& p, int16_t version, const std::vector<std::string>& topics) {
  FetchRequest request;
  (version >= 15 ? request.replica_state.replica_id : request.replica_id) = drawn_replica_id(p);
  request.max_bytes = 1 << 20;
  request.min_bytes = 1;
  for (const std::string& name : topics)
    request.topics.push_back(
        {name, p.zone.log.topic_id(name), {{.partition = 0, .partition_max_bytes = 1 << 20}}});
  return request;
}

void probe_fetch(Prober& p) {
  const std::vector<std::string> topics = p.some_of(kZoneTopics);
  const int16_t version = p.version<FetchRequest>();
  p.aim_at(topics[0]);
  std::vector<AccessItem> items;
  for (const std::string& name : topics) items.push_back({name, {topic(kRead, name)}});
  p.ask(drawn_fetch(p, version, topics), version, items);
}

// A response lists only the partitions that have news. A record that was written after a revocation
// must not end a poll that began before it.
void judge_poll(Prober& p, const FetchResponse& response, FetchRequest& next) {
  std::vector<AccessItem> items;
  for (const auto& answered : response.responses) {
    const std::string name =
        answered.topic.empty() ? p.zone.log.topic_name(answered.topic_id) : answered.topic;
    if (name.empty() || answered.partitions.empty()) continue;
    items.push_back({name, {topic(kRead, name)}});
    const auto& partition = answered.partitions[0];
    const Right read = topic_right(kRead, name);
    if (partition.error_code == ErrorCode::kTopicAuthorizationFailed &&
        has_right(p.zone.log.states(p.call.window).front().rules, p.call.asker, read))
      ++p.zone.reached["rights revoked during a poll"];
    if (partition.records.size_bytes() == 0) continue;
    AccessCall late = p.call;
    late.window.first = std::max(late.window.first,
                                 p.zone.judge.floor_at_marks(partition.records.flat(), p.broker));
    p.zone.judge.shown(late, {read}, "a record of " + name);
    next.topics.push_back({name,
                           p.zone.log.topic_id(name),
                           {{.partition = 0,
                             .fetch_offset = partition.high_watermark,
                             .partition_max_bytes = 1 << 20}}});
  }
  p.judge(response, items);
}

void probe_fetch_session(Prober& p) {
  const int16_t version = p.version<FetchRequest>(7);
  p.aim_at(kZoneTopics[0]);
  std::vector<std::string> topics{kZoneTopics[0]};
  if (p.one_in(3)) topics.push_back(kZoneTopics[1]);
  FetchRequest request = drawn_fetch(p, version, topics);
  request.session_epoch = 0;
  request.max_wait_ms = 150;
  for (int polls = 0; polls < 4; ++polls) {
    const auto response = p.send(request, version, {});
    if (!response || response->error_code != ErrorCode::kNone) return;
    request.topics.clear();
    judge_poll(p, *response, request);
    if (response->session_id == 0) return;
    request.session_id = response->session_id;
    ++request.session_epoch;
    p.zone.fetch_session = {p.principal(), p.broker, version, request.session_id,
                            request.session_epoch};
  }
}

void probe_foreign_session(Prober& p) {
  const std::optional<Zone::FetchSession> known = p.zone.fetch_session;
  if (!known || known->principal == p.principal()) return;
  FetchRequest request;
  request.session_id = known->id;
  request.session_epoch = known->epoch;
  p.broker = known->broker;
  const auto response = p.send(request, known->version, {});
  if (response && response->error_code == ErrorCode::kNone)
    p.zone.judge.wrongly_served(p.call, "continues a fetch session",
                                "that session belongs to " + known->principal);
}

void probe_list_offsets(Prober& p) {
  protocol::ListOffsetsRequest request;
  request.replica_id = drawn_replica_id(p);
  std::vector<AccessItem> items;
  for (const std::string& name : p.some_of(kZoneTopics)) {
    request.topics.push_back({name, {{.partition_index = 0, .timestamp = -1}}});
    items.push_back({name, {topic(kDescribe, name)}});
  }
  p.ask(request, p.version<protocol::ListOffsetsRequest>(), items);
}

void probe_leader_epoch(Prober& p) {
  protocol::OffsetForLeaderEpochRequest request;
  request.replica_id = drawn_replica_id(p);
  std::vector<AccessItem> items;
  for (const std::string& name : p.some_of(kZoneTopics)) {
    request.topics.push_back({name, {{.partition = 0}}});
    items.push_back({name, {topic_or_cluster(kDescribe, name, kClusterAction)}});
  }
  p.ask(request, p.version<protocol::OffsetForLeaderEpochRequest>(), items);
}

void probe_describe_producers(Prober& p) {
  protocol::DescribeProducersRequest request;
  std::vector<AccessItem> items;
  for (const std::string& name : p.some_of(kZoneTopics)) {
    request.topics.push_back({name, {0}});
    items.push_back({name, {topic(kRead, name)}});
  }
  p.ask(request, 0, items);
}

void probe_delete_records(Prober& p) {
  protocol::DeleteRecordsRequest request;
  request.timeout_ms = 500;
  std::vector<AccessItem> items;
  for (const std::string& name : p.some_of(kZoneTopics)) {
    request.topics.push_back({name, {{0, Offset(0)}}});
    items.push_back({name, {topic(kDelete, name)}});
  }
  p.ask(request, p.version<protocol::DeleteRecordsRequest>(), items);
}

}  // namespace
}  // namespace needs

Slice marked_batch(Prober& p, const std::string& mark, const Zone::Producer* producer,
                   const std::string& topic, bool transactional, bool control) {
  BatchOptions options{.transactional = transactional, .control = control};
  if (producer != nullptr) {
    const auto sequence = producer->sequences.find(topic);
    options.producer_id = producer->id;
    options.producer_epoch = producer->epoch;
    options.base_sequence = Sequence(sequence == producer->sequences.end() ? 0 : sequence->second);
  }
  BatchBuilder builder(options);
  builder.add(p.wall_now().ms, "key", mark);
  return builder.finish();
}

// The id that a crafted request names may differ from the id that owns the producer of its batch.
void probe_produce(Prober& p, bool crafted) {
  using namespace needs;
  protocol::ProduceRequest request{.acks = -1, .timeout_ms = 500};
  const bool transactional = crafted && p.one_in(2);
  const bool control = crafted && p.one_in(8);
  const std::string owner = p.one_of(kZoneTransactions);
  const Zone::Producer* producer = transactional ? &p.zone.producers[owner] : nullptr;
  if (crafted && p.one_in(2)) request.transactional_id = p.one_of(kZoneTransactions);
  if (crafted) request.acks = p.one_of<int16_t, 4>({-1, -1, 1, 0});
  std::vector<Need> common;
  if (request.transactional_id)
    common.push_back(transactional_id(kWrite, *request.transactional_id,
                                      transactional ? For::kAnyAnswer : For::kNothing));
  // Another id can succeed: a partition that is already in the transaction asks no coordinator.
  if (transactional && !request.transactional_id)
    common.push_back(impossible(ErrorCode::kTransactionalIdAuthorizationFailed, For::kSuccess));
  if (control) common.push_back(impossible(ErrorCode::kNone, For::kSuccess));
  std::vector<AccessItem> items;
  for (const std::string& name :
       crafted ? p.some_of(kZoneTopics) : std::vector<std::string>{kZoneTopics[0]}) {
    AccessItem& item = items.emplace_back(name, common, p.zone.judge.new_mark());
    item.needs.push_back(topic(kWrite, name));
    const Slice batch = marked_batch(p, item.mark, producer, name, transactional, control);
    request.topic_data.push_back({name, p.zone.log.topic_id(name), {{0, batch}}});
  }
  p.aim_at(items[0].name);
  const int16_t version = p.version<protocol::ProduceRequest>();
  if (const auto response = p.send(request, version, items, request.acks != 0))
    p.judge(*response, items);
}

std::vector<AccessProbe> partition_probes() {
  using namespace needs;
  return {{{ApiKey::kProduce}, [](Prober& p) { probe_produce(p, true); }, 10},
          {{ApiKey::kFetch}, probe_fetch, 5},
          {{ApiKey::kFetch}, probe_fetch_session, 3},
          {{ApiKey::kFetch}, probe_foreign_session, 2},
          {{ApiKey::kListOffsets}, probe_list_offsets},
          {{ApiKey::kOffsetForLeaderEpoch}, probe_leader_epoch},
          {{ApiKey::kDescribeProducers}, probe_describe_producers},
          {{ApiKey::kDeleteRecords}, probe_delete_records}};
}

}  // namespace taffrail::sim
