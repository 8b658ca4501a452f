// One client reads the partitions, offsets and transactions of all other clients. Another sends
// their requests again, late, and not always to the same broker.
#include "api/routing/on_groups.h"
#include "base/internal_topics.h"
#include "controller/controller.h"
#include "controller/coordinator_partitions.h"
#include "record/builder.h"
#include "sim/kafka/audit/items.h"
#include "sim/kafka/drawn/drawn_activity.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/workloads/pipeline.h"

namespace taffrail::sim {
namespace {

using protocol::CoordinatorType;
using protocol::ErrorCode;

bool all_succeeded(const auto& topics) {
  return std::ranges::all_of(items_of(topics), [](const auto& item) {
    return item.fields->error_code == ErrorCode::kNone;
  });
}

// True if the protocol promises that a late copy of the request harms no other client's records.
template <class Request>
bool may_be_repeated(const Call<Request>& call) {
  const Request& request = call.request;
  if constexpr (std::same_as<Request, protocol::FetchRequest>) return false;  // It may wait long.
  if (call.drawn || !call.response) return call.drawn;
  if constexpr (std::same_as<Request, protocol::ProduceRequest>)
    return request.acks == -1 && all_succeeded(call.response->responses) &&
           std::ranges::all_of(items_of(request.topic_data), [](const auto& item) {
             const Slice bytes = item.fields->records.flat();
             const Result<BatchView> batch = BatchView::parse(bytes);
             return batch && batch->has_producer();
           });
  if constexpr (std::same_as<Request, protocol::EndTxnRequest>)
    return call.version >= 5 && call.response->error_code == ErrorCode::kNone;
  if constexpr (std::same_as<Request, protocol::TxnOffsetCommitRequest>)
    return call.version >= 5 && all_succeeded(call.response->topics);
  if constexpr (std::same_as<Request, protocol::ConsumerGroupHeartbeatRequest>)
    return request.group_id == kPipelineGroup && request.member_epoch > 0;
  if constexpr (std::same_as<Request, protocol::HeartbeatRequest> ||
                std::same_as<Request, protocol::SyncGroupRequest> ||
                std::same_as<Request, protocol::LeaveGroupRequest>)
    return request.group_id == kPipelineGroup;
  return false;
}

class DrawnReads final : public DrawnActivity {
 public:
  DrawnReads(SimCluster& cluster, Audit& audit, const DrawnOptions& options)
      : DrawnActivity(cluster, audit, options, kFirstDrawnReadStream) {}

  void start() override {
    add_client("drawn/reader", options_.operations, [this](Client& c) { read(c); });
    add_client("drawn/repeater", options_.operations / 2, [this](Client& c) { repeat(c); });
    spawn("drawn/racer", [this, discards = discards_](Client& c) {
      while (rest(c, 1_us))
        if (discards->wait(c.task, c.in(500_ms))) sweep(c, discarding_, 1);
    });
    // Each step that discards records meets a reader who is just reading them.
    world_.on_note = [this, other = world_.on_note](const NoteKind& kind, NodeId node,
                                                    Task* fiber) {
      if (other) other(kind, node, fiber);
      if (kind.name() == "raft.open_term") world_.after(10_ms, [this] { find_deposed(); });
      const bool discards = kind.name() == "partition.delete_records" ||
                            kind.name() == "partition.retention" ||
                            kind.name() == "compaction.pass";
      if (discards && node.value < cluster_.broker_count() &&
          world_.now() < Instant{} + options_.length)
        world_.after({}, [this, node] {
          discarding_ = node.value;
          world_.spawn(cluster_.client(0), "drawn/alarm",
                       [this](Task&, Runtime&) { discards_->notify_all(); });
        });
    };
  }

  std::optional<Violation> finish() override {
    for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
      spawn("drawn/sweeper", [this, i](Client& c) { sweep(c, i, 30); });
    return DrawnActivity::finish();
  }

 private:
  // A leader that does not know of its successor's commits must not say what there is to delete.
  void find_deposed() {
    for (const auto& [key, log] : audit_.evidence().logs)
      for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
        const RaftGroup* group = cluster_.serving(i) ? cluster_.replica(i, key) : nullptr;
        if (group == nullptr || group->role() != Role::kLeader || log.entries.empty() ||
            log.entries.back().term <= group->term() || deposed_.size() >= 4 ||
            world_.now() >= Instant{} + options_.length || !deposed_.insert(key).second)
          continue;
        if (log.topic == kDrawnTopic)
          spawn("drawn/returner", [this, i, &log](Client& c) { return_to_deposed(c, i, log); });
        spawn("drawn/doubter", [this, i, &log, term = group->term()](Client& c) {
          if (!finds_nothing_to_delete(c, i, log)) return;
          const RaftGroup* now = cluster_.replica(i, log.key);
          if (now != nullptr && now->term() == term)
            blame(violated("false-ack", "n{} judges a deletion in {}, although term {} is over",
                           i + 1, log.name(), term.value)
                      .about(subject::log(log.key.text())));
        });
      }
  }

  // A client that has written to the successor comes back to the old leader. It reads there, and
  // writes a batch whose predecessors the successor might have.
  void return_to_deposed(Client& c, uint32_t broker, const Ledger& log) {
    constexpr int64_t kUnusedProducer = int64_t{1} << 50;
    const auto write = [&](uint32_t to, const BatchOptions& header, int records, int32_t wait_ms) {
      BatchBuilder batch(header);
      for (int i = 0; i < records; ++i) batch.add(c.runtime.wall_now().ms, "key", "value");
      protocol::ProduceRequest request =
          produce_request({log.topic, log.key.partition}, batch.finish());
      request.timeout_ms = wait_ms;
      (void)ask(c, to, request, 9, 1_s);
    };
    const std::optional<uint32_t> successor = cluster_.leader_of(log.key);
    if (!successor || successor == broker) return;
    const ProducerId producer(kUnusedProducer + log.entries.back().term.value * 16 + broker);
    write(*successor, {}, 20, 500);
    protocol::FetchRequest request;
    request.topics.emplace_back().topic = log.topic;
    auto& partition = request.topics[0].partitions.emplace_back();
    partition.partition = log.key.partition;
    partition.fetch_offset = log.end_at(Ledger::kEnd);
    ++reached_["returns to a deposed leader"];
    if (c.draws.hits(1, 2, "it reads"))
      return (void)ask(c, broker, request, version_from<decltype(request)>(c, 0, 12), 1_s);
    for (const int32_t sequence : {0, 5})
      write(broker,
            {.producer_id = producer,
             .producer_epoch = ProducerEpoch(0),
             .base_sequence = Sequence(sequence)},
            1, 1);
  }

  bool finds_nothing_to_delete(Client& c, uint32_t broker, const Ledger& log) {
    if (log.topic == kOffsetsTopic) {
      const Controller* controller = cluster_.newest_controller();
      const TopicRecord* topic =
          controller ? controller->image().find_topic(log.key.topic) : nullptr;
      if (topic == nullptr || log.key.partition >= coordinator_partitions(*topic)) return false;
      std::string group = "absent";
      for (int n = 0;
           handlers::group_partition(group, coordinator_partitions(*topic)) != log.key.partition;
           ++n)
        group = fmt::format("absent-{}", n);
      const auto told = ask(c, broker, protocol::DeleteGroupsRequest{{group}, {}}, 2);
      return told && told->results.at(0).error_code == ErrorCode::kGroupIdNotFound;
    }
    protocol::DeleteRecordsRequest request;
    request.topics.push_back({log.topic, {{log.key.partition, Offset(INT64_MAX), {}}}, {}});
    const auto told = ask(c, broker, request, 2);
    return told && id_of_topic(log.topic) == log.key.topic &&
           told->topics.at(0).partitions.at(0).error_code == ErrorCode::kOffsetOutOfRange;
  }

  std::set<PartitionKey> deposed_;  ///< The logs whose deposed leader was asked.

  /// A partition that a request names. `log` is null if it does not exist.
  struct Named {
    std::string topic;
    TopicId id;
    int32_t index = 0;
    int32_t epoch = -1;
    const Ledger* log = nullptr;
  };

  void read(Client& c);
  void sweep(Client& c, uint32_t broker, int fetches);
  std::vector<Named> draw_partitions(Client& c);
  void fetch(Client& c, uint32_t broker, const std::vector<Named>& partitions);
  void list_offsets(Client& c, uint32_t broker, const std::vector<Named>& partitions);
  void fetch_offsets(Client& c, const std::vector<Named>& partitions);
  void describe_transactions(Client& c);
  void repeat(Client& c);
  template <class Request>
  void repeat_one(Client& c, const std::deque<Call<Request>>& calls);

  /// One of the calls, more often a recent one; null if there is none.
  template <class Request>
  static const Call<Request>* draw_call(Client& c, const std::deque<Call<Request>>& calls) {
    const size_t among = std::min(calls.size(), one_of<size_t>(c, {2, 8, 1'000}, "how recent"));
    return calls.empty() ? nullptr : &calls[calls.size() - 1 - c.draws.draw(among, "which call")];
  }

  // The waiting fiber may outlive this activity.
  std::shared_ptr<WaitQueue> discards_ = std::make_shared<WaitQueue>();
  uint32_t discarding_ = 0;  ///< The broker that has last woken it.
};

// Partitions with transactions or compaction are drawn more often.
std::vector<DrawnReads::Named> DrawnReads::draw_partitions(Client& c) {
  std::vector<const Ledger*> logs;
  for (const auto& [key, log] : audit_.evidence().logs) {
    if (log.batches.empty() || log.topic.empty() || is_internal_topic(log.topic)) continue;
    const bool is_rich =
        log.config.compacted || std::ranges::any_of(log.batches, &LedgerBatch::transactional);
    logs.insert(logs.end(), is_rich ? 4 : 1, &log);
  }
  std::vector<Named> named;
  for (int left = one_of(c, {1, 1, 2, 4, 8}, "partitions"); left > 0 && !logs.empty(); --left) {
    const Ledger* log = logs[c.draws.draw(logs.size(), "partition")];
    const auto term = static_cast<int32_t>(log->entries.back().term.value);
    Named one{log->topic, log->key.topic, log->key.partition, -1, log};
    if (c.draws.hits(1, 2, "a leader epoch"))
      one.epoch = term + one_of(c, {0, 0, 0, 0, -1, 1}, "which epoch");
    const uint64_t flaw = named.empty() ? 0 : c.draws.draw(16, "flaw");
    if (flaw == 14) one = {log->topic, log->key.topic, 99};
    if (flaw == 15) one = {"no-such-topic", TopicId{1, 1}, 0};
    if (std::ranges::count(named, log, &Named::log) == 0 || c.draws.hits(1, 8, "twice"))
      named.push_back(one);
  }
  return named;
}

// A topic may appear more than once in a request.
auto& topic_for(auto& topics, const auto& named) {
  if constexpr (requires { topics[0].topic; }) {
    if (topics.empty() || topics.back().topic != named.topic) topics.emplace_back();
    topics.back().topic = named.topic;
  } else {
    if (topics.empty() || topics.back().name != named.topic) topics.emplace_back();
    topics.back().name = named.topic;
  }
  if constexpr (requires { topics[0].topic_id; }) topics.back().topic_id = named.id;
  return topics.back();
}

// Reads the aborted batches that `broker` leads: one by one, or with a single fetch all at once.
void DrawnReads::sweep(Client& c, uint32_t broker, int fetches) {
  for (const auto& [key, log] : audit_.evidence().logs) {
    if (cluster_.leader_of(key) != broker || log.topic.empty() || is_internal_topic(log.topic))
      continue;
    for (size_t i = 0, sent = 0; i < log.batches.size() && std::cmp_less(sent, fetches); ++i) {
      const LedgerBatch& batch = log.batches[i];
      const Partition* replica =
          cluster_.serving(broker) ? cluster_.node(broker)->find_partition(key) : nullptr;
      if (replica == nullptr || !batch.ended_by || log.is_committed(batch) ||
          batch.base < std::max(log.start_at(Ledger::kEnd).most, replica->log().prefix_offset()))
        continue;
      protocol::FetchRequest request;
      request.isolation_level = protocol::IsolationLevel::kReadCommitted;
      auto& partition =
          topic_for(request.topics, Named{log.topic, key.topic}).partitions.emplace_back();
      partition.partition = key.partition;
      partition.fetch_offset = batch.base;
      partition.partition_max_bytes = fetches == 1 ? 1 << 20 : 1;
      ++sent;
      (void)ask(c, broker, request, 12);
    }
  }
}

void DrawnReads::read(Client& c) {
  const std::vector<Named> partitions = draw_partitions(c);
  if (partitions.empty()) return;
  const uint32_t broker = broker_for(c, partitions.front().log->key);
  const uint64_t drawn = c.draws.draw(20, "request");
  if (drawn < 9) return fetch(c, broker, partitions);
  if (drawn < 14) return list_offsets(c, broker, partitions);
  if (drawn < 17) return fetch_offsets(c, partitions);
  if (drawn < 18) return describe_transactions(c);
  protocol::DescribeProducersRequest request;
  for (const Named& named : partitions)
    topic_for(request.topics, named).partition_indexes.push_back(named.index);
  (void)ask(c, broker, request, 0);
}

void DrawnReads::fetch(Client& c, uint32_t broker, const std::vector<Named>& partitions) {
  protocol::FetchRequest request;
  const bool committed = c.draws.hits(2, 3, "read committed");
  const bool waits = c.draws.hits(1, 8, "a long poll");
  if (committed) request.isolation_level = protocol::IsolationLevel::kReadCommitted;
  request.max_wait_ms = waits ? 500 : one_of(c, {0, 10}, "wait");
  request.min_bytes = waits ? 1 : one_of(c, {0, 1, 500}, "least bytes");
  request.max_bytes = one_of(c, {1, 700, 3'000, INT32_MAX, INT32_MAX}, "most bytes");
  for (const Named& named : partitions) {
    auto& partition = topic_for(request.topics, named).partitions.emplace_back();
    partition.partition = named.index;
    partition.current_leader_epoch = named.epoch;
    partition.partition_max_bytes = one_of(c, {1, 400, 1'500, 1 << 20}, "bytes of a partition");
    if (named.log == nullptr) continue;
    const Offset start = named.log->start_at(Ledger::kEnd).most;
    const Offset end = named.log->end_at(Ledger::kEnd);
    const Offset any(c.draws.draw_between(start.value, end.value, "offset"));
    partition.fetch_offset =
        waits ? (committed ? named.log->stable_at(Ledger::kEnd).most : end)
              : one_of(c, {any, any, any, any, start, start, start - 1, end, end + 1}, "from");
  }
  (void)ask(c, broker, request, version_from<decltype(request)>(c, 0), 500_ms);
}

void DrawnReads::list_offsets(Client& c, uint32_t broker, const std::vector<Named>& partitions) {
  protocol::ListOffsetsRequest request;
  const int16_t version = version_from<decltype(request)>(c, one_of<int16_t>(c, {1, 7}, "oldest"));
  if (version >= 2 && c.draws.hits(1, 2, "read committed"))
    request.isolation_level = protocol::IsolationLevel::kReadCommitted;
  for (const Named& named : partitions) {
    int64_t time = one_of<int64_t>(c, {-1, -1, -2, -2, -3, -4, -5, 0, 0, 0, 0}, "what");
    if (time == 0 && named.log != nullptr && !named.log->records.empty()) {
      const auto& records = named.log->records;
      const int64_t near = records[c.draws.draw(records.size(), "record")].timestamp;
      time = std::max<int64_t>(near + c.draws.draw_between(-1, 1, "beside"), 0);
    }
    topic_for(request.topics, named).partitions.push_back({named.index, named.epoch, time, {}});
  }
  (void)ask(c, broker, request, version);
}

void DrawnReads::fetch_offsets(Client& c, const std::vector<Named>& partitions) {
  std::vector<std::string> groups;
  std::vector<Named> wanted;
  const auto add = [&](const auto* commit) {
    if (commit == nullptr) return;
    groups.push_back(commit->request.group_id);
    for (const auto& item : items_of(commit->request.topics))
      if (const Ledger* log = item.log(audit_.evidence()))
        wanted.push_back({log->topic, log->key.topic, item.index});
  };
  add(draw_call(c, audit_.evidence().calls<protocol::TxnOffsetCommitRequest>()));
  add(draw_call(c, audit_.evidence().calls<protocol::OffsetCommitRequest>()));
  if (groups.empty()) return;
  if (c.draws.hits(1, 2, "the other group first")) std::ranges::reverse(groups);
  if (wanted.empty() || wanted.back().topic != partitions[0].topic) wanted.push_back(partitions[0]);
  protocol::OffsetFetchRequest request;
  const int16_t version = version_from<decltype(request)>(c, one_of<int16_t>(c, {1, 7}, "oldest"));
  const bool wants_all = version >= 2 && c.draws.hits(1, 4, "all partitions");
  request.require_stable = version >= 7 && c.draws.hits(2, 3, "stable offsets");
  const auto name = [&](auto& into, const std::string& group) {
    into.group_id = group;
    if (wants_all) return into.topics.reset();
    for (const Named& named : wanted)
      topic_for(*into.topics, named).partition_indexes.push_back(named.index);
  };
  if (version < 8) name(request, groups[0]);
  for (const std::string& group : groups)
    if (version >= 8) name(request.groups.emplace_back(), group);
  (void)ask(c, coordinator_for(c, groups[0], CoordinatorType::kGroup), request, version);
}

void DrawnReads::describe_transactions(Client& c) {
  protocol::DescribeTransactionsRequest request;
  for (int i = 0; i < 3; ++i)
    if (const auto* init = draw_call(c, audit_.evidence().calls<protocol::InitProducerIdRequest>()))
      if (init->request.transactional_id)
        request.transactional_ids.push_back(*init->request.transactional_id);
  if (request.transactional_ids.empty()) return;
  (void)ask(c, coordinator_for(c, request.transactional_ids[0], CoordinatorType::kTransaction),
            request, 0);
}

template <class Request>
void DrawnReads::repeat_one(Client& c, const std::deque<Call<Request>>& calls) {
  const Call<Request>* call = draw_call(c, calls);
  if (call == nullptr || !may_be_repeated(*call)) return;
  // The request goes to where it went before, or to where a partition of that broker has moved.
  std::vector<uint32_t> brokers{call->broker};
  for (const Standing& replica : call->before)
    if (const auto leader = replica.leads ? cluster_.leader_of(replica.key) : std::nullopt)
      brokers.push_back(*leader);
  const uint32_t broker = brokers[c.draws.draw(brokers.size(), "broker")];
  if (!cluster_.serving(broker)) return;
  ++reached_["requests repeated"];
  (void)ask(c, broker, call->request, call->version);
}

// Every kind of request is repeated equally often, except that there are more batches.
void DrawnReads::repeat(Client& c) {
  const Evidence& evidence = audit_.evidence();
  std::vector<std::function<void()>> kinds;
  const auto add = [&](const auto& calls) {
    if (!calls.empty() && may_be_repeated(calls[calls.size() / 2]))
      kinds.push_back([&] { repeat_one(c, calls); });
  };
  std::apply([&](const auto&... calls) { (add(calls), ...); }, evidence.all_calls);
  kinds.insert(kinds.end(), 1 + kinds.size() / 3,
               [&] { repeat_one(c, evidence.calls<protocol::ProduceRequest>()); });
  kinds[c.draws.draw(kinds.size(), "kind of request")]();
}

}  // namespace

std::unique_ptr<Activity> make_drawn_reads(SimCluster& cluster, Audit& audit,
                                           const DrawnOptions& options) {
  return std::make_unique<DrawnReads>(cluster, audit, options);
}

}  // namespace taffrail::sim
