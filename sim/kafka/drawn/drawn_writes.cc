// Producers that build their own requests. Two of them often share a transactional id.
#include "partition/partition.h"
#include "record/builder.h"
#include "sim/kafka/audit/items.h"
#include "sim/kafka/checkers/txn_replicas.h"
#include "sim/kafka/drawn/drawn_activity.h"
#include "sim/kafka/streams.h"
#include "storage/compaction/compacted_file.h"
#include "txn/records.h"

namespace taffrail::sim {
namespace {

using protocol::CoordinatorType;
using protocol::ErrorCode;

constexpr const char* kDrawnOffsets = "drawn-offsets";
constexpr int32_t kDrawnPartitions = 2;

class DrawnWrites final : public DrawnActivity {
 public:
  DrawnWrites(SimCluster& cluster, Audit& audit, const DrawnOptions& options)
      : DrawnActivity(cluster, audit, options, kFirstDrawnWriteStream) {}

  void start() override;
  std::optional<Violation> finish() override;

 private:
  /// What a producer believes.
  struct Writer {
    std::optional<std::string> id;  ///< None: it is only idempotent.
    bool bumps_epochs = true;       ///< It speaks version 2 of transactions.
    Duration timeout;
    Instant began;  ///< The last step before its transaction was open.
    txn::Identity identity = {};
    txn::Identity former = {};
    bool is_ready = false;
    bool is_open = false;
    bool has_staged = false;
    std::set<int32_t> added = {};
    std::map<int32_t, Sequence> next = {};
  };

  void step(Client& c, Writer& writer);
  static txn::Identity claimed(Client& c, const Writer& writer);
  static void adopt(Writer& writer, txn::Identity identity);
  uint32_t coordinator(Client& c, const Writer& writer);
  void init(Client& c, Writer& writer);
  void add_partitions(Client& c, Writer& writer, const std::vector<int32_t>& partitions);
  Slice draw_batch(Client& c, BatchOptions header);
  void produce(Client& c, Writer& writer);
  void commit_offsets(Client& c, Writer& writer);
  void end(Client& c, Writer& writer);
  Result<> end_late(Client& c, std::vector<Connection>& dialled);
  void delete_records(Client& c);
  std::optional<Violation> find_overdue(bool tombstones_too);

  TopicId topic_;
  std::deque<Writer> writers_;
  int64_t counter_ = 0;
};

void DrawnWrites::start() {
  Stream& draws = world_.stream(StreamKind::kWorkload, kFirstDrawnWriteStream - 1);
  spawn("drawn/topic", [this, topic = draw_topic(draws, options_.replicas)](Client& c) {
    if (create(c, topic)) topic_ = id_of_topic(kDrawnTopic);
  });
  for (uint32_t i = 0; i < 3; ++i) {
    Writer& writer = writers_.emplace_back();
    const bool is_rival = i == 1 && draws.hits(1, 4, "a rival");
    if (i < 2) writer.id = fmt::format("drawn-{}", is_rival ? 0 : i);
    writer.bumps_epochs = draws.hits(1, 2, "version 2");
    writer.timeout = Duration::from_ms(draws.draw_between(300, 1'500, "timeout")) + timeout_ / 2;
    if (draws.hits(1, 2, "it has time")) writer.timeout = 2_s + timeout_;
    add_client("drawn/writer", options_.operations / (i < 2 ? 2 : 4),
               [this, &writer](Client& c) { step(c, writer); });
  }
  if (!draws.hits(1, 3, "a late EndTxn")) return;
  spawn("drawn/late", [this](Client& c) {
    while (rest(c, options_.length / 6)) {
      std::vector<Connection> dialled;
      if (!topic_.is_zero()) (void)end_late(c, dialled);
      for (const Connection& connection : dialled) connection->close(c.task);
    }
  });
}

void DrawnWrites::step(Client& c, Writer& writer) {
  if (topic_.is_zero()) return;
  if (!writer.is_ready) init(c, writer);
  if (!writer.is_ready) return;
  const uint64_t drawn = c.draws.draw(100, "step");
  if (!writer.id) return drawn < 80 ? produce(c, writer) : delete_records(c);
  if (!writer.is_open) writer.began = c.runtime.now();
  if (drawn < 2) return init(c, writer);
  if (drawn < 4) return end(c, writer);
  if (drawn < 22) return commit_offsets(c, writer);
  if (drawn < 70 || !writer.is_open) return produce(c, writer);
  if (drawn >= 85 && drawn < 95 && writer.timeout <= 2_s && !cluster_.client_timers.empty())
    (void)c.runtime.sleep_for(c.task,
                              writer.began + near_timer(c, writer.timeout) - c.runtime.now());
  if (drawn < 95 || writer.timeout > 2_s) return end(c, writer);
  // It keeps its transaction busy for about as long as the timeout allows.
  for (int64_t left = c.draws.draw_between(2, 3, "halves of a timeout"); left > 0; --left) {
    if (!c.runtime.sleep_for(c.task, writer.timeout * 48 / 100)) return;
    left % 2 == 0 ? commit_offsets(c, writer) : produce(c, writer);
  }
  end(c, writer);
}

// One request in seven has an identity that must be refused.
txn::Identity DrawnWrites::claimed(Client& c, const Writer& writer) {
  txn::Identity identity = writer.identity;
  const uint64_t drawn = c.draws.draw(28, "identity");
  const auto shift = [&](int by) {
    identity.epoch.value =
        static_cast<int16_t>(std::clamp(identity.epoch.value + by, 0, INT16_MAX));
  };
  if (drawn == 24) shift(-1);
  if (drawn == 25) shift(writer.id ? 1 : -2);
  if (drawn == 26 && writer.former != txn::Identity{}) identity = writer.former;
  // Other clients' producer ids stay below this one.
  if (drawn == 27 && writer.id) identity.producer.value += 1'000'000;
  return identity;
}

void DrawnWrites::adopt(Writer& writer, txn::Identity identity) {
  writer.former = std::exchange(writer.identity, identity);
  writer.next.clear();
}

uint32_t DrawnWrites::coordinator(Client& c, const Writer& writer) {
  if (!writer.id) return broker_for(c, {topic_, 0});
  return coordinator_for(c, *writer.id, CoordinatorType::kTransaction);
}

void DrawnWrites::init(Client& c, Writer& writer) {
  // An idempotent producer raises its epoch by itself.
  if (!writer.id && writer.identity != txn::Identity{}) {
    const auto epoch = static_cast<int16_t>(writer.identity.epoch.value + 1);
    adopt(writer, {writer.identity.producer, ProducerEpoch(epoch)});
    writer.is_ready = true;
    return;
  }
  protocol::InitProducerIdRequest request;
  request.transactional_id = writer.id;
  request.transaction_timeout_ms =
      static_cast<int32_t>(writer.timeout.ms() + c.draws.draw_between(0, 9, "timeout"));
  if (c.draws.hits(1, 15, "too long a timeout")) request.transaction_timeout_ms = INT32_MAX;
  const int16_t version = version_from<decltype(request)>(c, 0);
  if (version >= 3 && writer.identity != txn::Identity{} &&
      c.draws.hits(1, writer.is_ready ? 2 : 4, "it goes on")) {
    const txn::Identity has = claimed(c, writer);
    request.producer_id = has.producer;
    request.producer_epoch = has.epoch;
  }
  const uint32_t broker = coordinator(c, writer);
  const auto response = ask(c, broker, request, version);
  if (!response || response->error_code != ErrorCode::kNone) return;
  adopt(writer, {response->producer_id, response->producer_epoch});
  writer.is_ready = true;
  writer.is_open = false;
  writer.added.clear();
}

void DrawnWrites::add_partitions(Client& c, Writer& writer,
                                 const std::vector<int32_t>& partitions) {
  protocol::AddPartitionsToTxnRequest request;
  const int16_t version = version_from<decltype(request)>(c, 0);
  const txn::Identity identity = claimed(c, writer);
  const std::vector<protocol::AddPartitionsToTxnRequest::Topic> topics{
      {kDrawnTopic, partitions, {}}};
  if (version >= 4) {
    const bool verifies = c.draws.hits(1, 5, "it only verifies");
    request.transactions.push_back(
        {*writer.id, identity.producer, identity.epoch, verifies, topics, {}});
  } else {
    request.v3_and_below_transactional_id = *writer.id;
    request.v3_and_below_producer_id = identity.producer;
    request.v3_and_below_producer_epoch = identity.epoch;
    request.v3_and_below_topics = topics;
  }
  const uint32_t broker = coordinator(c, writer);
  const bool all_exist = std::ranges::max(partitions) < kDrawnPartitions;
  if (ask(c, broker, request, version) && all_exist)
    writer.added.insert(partitions.begin(), partitions.end());
}

// Times lie up to two seconds back, in any order. A few records break a limit of the topic.
Slice DrawnWrites::draw_batch(Client& c, BatchOptions header) {
  header.codec = one_of(c, {Codec::kNone, Codec::kNone, Codec::kLz4, Codec::kSnappy}, "codec");
  BatchBuilder batch(header);
  for (int64_t left = c.draws.draw_between(1, 4, "records"); left > 0; --left) {
    const uint64_t flaw = c.draws.draw(150, "flaw");
    int64_t time_ms = c.runtime.wall_now().ms;
    if (c.draws.hits(1, 3, "an old record")) time_ms -= c.draws.draw_between(0, 2'000, "age");
    if (flaw == 148) time_ms -= 7'200'000;
    if (flaw == 149) time_ms += 7'200'000;
    ByteWriter key;  // Keys 0 and 1 have the bytes of the markers' keys.
    key.u32(static_cast<uint32_t>(c.draws.draw(9, "key")));
    const std::string value =
        flaw < 15 ? ""
                  : fmt::format("{} {}", ++counter_, std::string(c.draws.draw(300, "size"), 'x'));
    const bool deletes = c.draws.hits(1, 4, "a tombstone");
    batch.add(time_ms, flaw == 147 ? std::nullopt : std::optional(key.view()),
              deletes ? std::nullopt : std::optional(as_bytes(value)));
  }
  return batch.finish();
}

void DrawnWrites::produce(Client& c, Writer& writer) {
  const int32_t first = one_of(c, {0, 0, 0, 1}, "partition");  // Transactions overlap more there.
  std::vector<int32_t> partitions{first};
  while (c.draws.hits(1, 3, "another partition"))  // The last index does not exist.
    partitions.push_back(static_cast<int32_t>(c.draws.draw(kDrawnPartitions + 1, "partition")));
  if (writer.id && !writer.bumps_epochs && !writer.added.contains(first) &&
      !c.draws.hits(1, 8, "it forgets to add"))
    add_partitions(c, writer, partitions);
  protocol::ProduceRequest request;
  request.transactional_id = writer.id;
  request.acks = c.draws.hits(1, 8, "acks=1") ? int16_t{1} : int16_t{-1};
  request.timeout_ms = static_cast<int32_t>(c.draws.hits(1, 12, "no time") ? 0 : timeout_.ms());
  request.topic_data.push_back({kDrawnTopic, topic_, {}, {}});
  const txn::Identity identity = claimed(c, writer);
  std::map<int32_t, Sequence> next = writer.next;
  std::vector<Sequence> after;
  bool is_honest = identity == writer.identity;
  for (const int32_t partition : partitions) {
    const auto shift = c.draws.hits(1, 10, "a wrong sequence") ? one_of(c, {-2, -1, 1}, "by") : 0;
    const bool leaves_transaction = c.draws.hits(1, 25, "not transactional");
    const Sequence sequence(std::max(next[partition].value + shift, 0));
    is_honest = is_honest && shift == 0;
    BatchOptions header{.producer_id = identity.producer,
                        .producer_epoch = identity.epoch,
                        .base_sequence = sequence,
                        .transactional = writer.id && !(leaves_transaction && is_honest)};
    const Slice batch = draw_batch(c, header);
    after.push_back(next[partition] = increment(BatchView::parse(batch)->last_sequence(), 1));
    request.topic_data[0].partition_data.push_back({partition, batch, {}});
  }
  const int16_t version = version_from<decltype(request)>(
      c, writer.id && writer.bumps_epochs ? 12 : 3, writer.id && !writer.bumps_epochs ? 11 : 13);
  auto response = ask(c, broker_for(c, {topic_, first}), request, version);
  if (!response || c.draws.hits(1, 8, "a retry"))
    response = ask(c, broker_for(c, {topic_, first}), request, version);
  if (!response) return;
  const auto answers = items_of(response->responses);
  for (size_t i = 0; i < std::min(answers.size(), partitions.size()); ++i) {
    const ErrorCode code = answers[i].fields->error_code;
    Sequence& expected = writer.next[partitions[i]];
    if (code == ErrorCode::kNone && identity == writer.identity)
      expected = std::max(expected, after[i]);
    writer.is_open = writer.is_open || code == ErrorCode::kNone;
    if (code == ErrorCode::kTransactionAbortable || code == ErrorCode::kInvalidTxnState)
      writer.added.clear();
    if (is_honest && i == 0 &&
        (code == ErrorCode::kProducerFenced || code == ErrorCode::kOutOfOrderSequenceNumber ||
         code == ErrorCode::kInvalidProducerEpoch || code == ErrorCode::kInvalidProducerIdMapping))
      writer.is_ready = false;
  }
}

// Both transactional ids, and a client without a transaction, commit for the same partitions.
void DrawnWrites::commit_offsets(Client& c, Writer& writer) {
  const auto partition = static_cast<int32_t>(c.draws.draw(kDrawnPartitions, "partition"));
  const txn::Identity identity = claimed(c, writer);
  if (!writer.bumps_epochs && !c.draws.hits(1, 8, "it forgets to add")) {
    const protocol::AddOffsetsToTxnRequest add{*writer.id, identity.producer, identity.epoch,
                                               kDrawnOffsets};
    const uint32_t broker = coordinator(c, writer);
    (void)ask(c, broker, add, version_from<protocol::AddOffsetsToTxnRequest>(c, 0));
  }
  protocol::TxnOffsetCommitRequest request{*writer.id, kDrawnOffsets, identity.producer,
                                           identity.epoch};
  const auto epoch = static_cast<int32_t>(c.draws.draw_between(-1, 3, "leader epoch"));
  request.topics.push_back(
      {kDrawnTopic, topic_, {{partition, Offset(++counter_), epoch, "staged"}}});
  const uint32_t broker = coordinator_for(c, kDrawnOffsets, CoordinatorType::kGroup);
  (void)ask(
      c, broker, request,
      version_from<decltype(request)>(c, writer.bumps_epochs ? 5 : 0, writer.bumps_epochs ? 6 : 4));
  writer.is_open = writer.has_staged = true;
  if (!c.draws.hits(1, 3, "a plain commit")) return;
  protocol::OffsetCommitRequest plain{kDrawnOffsets};
  plain.topics.push_back({kDrawnTopic, topic_, {{partition, Offset(++counter_)}}});
  (void)ask(c, broker, plain, version_from<decltype(plain)>(c, 0));
}

void DrawnWrites::end(Client& c, Writer& writer) {
  const txn::Identity identity = claimed(c, writer);
  protocol::EndTxnRequest request{*writer.id, identity.producer, identity.epoch,
                                  c.draws.hits(3, 5, "it commits")};
  const int16_t version =
      version_from<decltype(request)>(c, writer.bumps_epochs ? 5 : 0, writer.bumps_epochs ? 5 : 4);
  const auto response = ask(c, coordinator(c, writer), request, version);
  if (c.draws.hits(1, 4, "a retry")) {
    request.committed = c.draws.hits(1, 2, "it commits");
    (void)ask(c, coordinator(c, writer), request, version);
  }
  if (identity != writer.identity || !response) return;
  if (response->error_code != ErrorCode::kNone) {
    writer.is_ready = protocol::is_retriable(response->error_code) ||
                      (!writer.is_open && response->error_code == ErrorCode::kInvalidTxnState);
    return;
  }
  writer.is_open = false;
  writer.added.clear();
  if (writer.bumps_epochs) adopt(writer, {response->producer_id, response->producer_epoch});
  if (!std::exchange(writer.has_staged, false)) return;
  // The next commit would hide the outcome. The pause gives the marker time to arrive.
  (void)c.runtime.sleep_for(c.task, (timeout_ - 400_ms) / 2);
  protocol::OffsetFetchRequest outcome;
  outcome.group_id = kDrawnOffsets;
  outcome.topics.reset();
  (void)ask(c, coordinator_for(c, kDrawnOffsets, CoordinatorType::kGroup), outcome, 7);
}

// A producer of version 1 gives a connection up, repeats its EndTxn on a new one, and begins its
// next transaction. Then the first EndTxn arrives. The client's id keeps others from repeating it.
Result<> DrawnWrites::end_late(Client& c, std::vector<Connection>& dialled) {
  const std::string id = "drawn-late";
  const uint32_t broker = coordinator_for(c, id, CoordinatorType::kTransaction);
  const client::ClusterOptions access = cluster_.bootstrap();
  const auto dial = [&]() -> Result<> {
    dialled.push_back(TRY(client::KafkaConnection::dial(c.task, c.runtime, access.bootstrap[broker],
                                                        access.connection, c.in(timeout_))));
    return {};
  };
  TRY(dial());
  protocol::InitProducerIdRequest init;
  init.transactional_id = id;
  init.transaction_timeout_ms = static_cast<int32_t>((2_s + timeout_).ms());
  const auto own = TRY(dialled[0]->call(c.task, init, c.in(timeout_), 4));
  TRY(client::check_code(own.error_code, id));
  protocol::AddPartitionsToTxnRequest add;
  add.v3_and_below_transactional_id = id;
  add.v3_and_below_producer_id = own.producer_id;
  add.v3_and_below_producer_epoch = own.producer_epoch;
  add.v3_and_below_topics = {{kDrawnTopic, {0}, {}}};
  const auto begin = [&]() -> Result<> {
    const auto added = TRY(dialled.back()->call(c.task, add, c.in(timeout_), 3));
    const auto told = items_of(added.results_by_topic_v3_and_below);
    return client::check_code(told.at(0).fields->partition_error_code, id);
  };
  TRY(begin());
  TRY(dial());
  const protocol::EndTxnRequest end{id, own.producer_id, own.producer_epoch,
                                    c.draws.hits(1, 2, "it commits")};
  TRY(client::check_code(TRY(dialled[1]->call(c.task, end, c.in(timeout_), 4)).error_code, id));
  TRY(c.runtime.sleep_for(c.task, (timeout_ - 400_ms) / 2 + 1_ms));
  TRY(begin());
  ++reached_["late ends of transactions"];
  if (TRY(dialled[0]->call(c.task, end, c.in(timeout_), 4)).error_code == ErrorCode::kNone)
    blame(violated("I-T13 abandoned connections",
                   "n{} lets a delayed EndTxn of {} end the next transaction", broker + 1, id)
              .about(subject::producer(own.producer_id.value)));
  return {};
}

void DrawnWrites::delete_records(Client& c) {
  const auto partition = static_cast<int32_t>(c.draws.draw(kDrawnPartitions, "partition"));
  const Ledger* log = audit_.evidence().find({}, topic_, partition);
  if (log == nullptr) return;
  const int64_t end = log->end_at(Ledger::kEnd).value;
  protocol::DeleteRecordsRequest request;
  request.timeout_ms = static_cast<int32_t>(timeout_.ms());
  Offset before(c.draws.draw_between(0, end + end / 8 + 1, "new start"));
  if (c.draws.hits(1, 5, "all records")) before = one_of(c, {Offset(end), kNoOffset}, "the end");
  request.topics.push_back({kDrawnTopic, {{partition, before, {}}}, {}});
  const uint32_t broker = broker_for(c, log->key);
  (void)ask(c, broker, request, version_from<decltype(request)>(c, 0));
}

// Finds a leader that has not compacted its whole log, or still keeps a tombstone.
std::optional<Violation> DrawnWrites::find_overdue(bool tombstones_too) {
  for (int32_t p = 0; p < kDrawnPartitions; ++p) {
    const Ledger* log = audit_.evidence().find({}, topic_, p);
    const std::optional<uint32_t> leader = cluster_.leader_of({topic_, p});
    if (log == nullptr || !leader) continue;
    for (const Partition* replica : cluster_.node(*leader)->partitions()) {
      const TopicConfig& config = replica->config();
      if (replica->key() != log->key || !config.compacts() ||
          config.max_compaction_lag_ms == INT64_MAX)
        continue;
      const auto& file = replica->log().compacted();
      const CompactionState state = file ? file->state() : CompactionState{};
      for (const LedgerRecord& record :
           log->between(replica->view().log_start, Offset(INT64_MAX))) {
        const bool is_dirty = record.offset >= state.next_offset;
        const bool is_kept = tombstones_too && record.key && !record.value &&
                             record.offset >= state.forgotten_below &&
                             record.replaced_at == Offset(INT64_MAX) &&
                             log->is_committed(log->batches[record.batch]);
        if (is_dirty || is_kept)
          return refuted(Rule::kTooLate, *log, log->batches[record.batch],
                         fmt::format("has a record at {}", record.offset.value),
                         fmt::format("n{} has not {} long after its time", *leader + 1,
                                     is_dirty ? "compacted it" : "removed that tombstone"))
              .about(offsets_in(*log, record.offset, record.offset));
      }
    }
  }
  return std::nullopt;
}

// The clients fall silent. Timers alone have to end their transactions and compact the log.
std::optional<Violation> DrawnWrites::finish() {
  if (auto stuck = DrawnActivity::finish()) return stuck;
  const auto await = [this](Duration usual, const std::function<std::optional<Violation>()>& find) {
    return Wait(world_, "timers", usual).until([&]() -> std::optional<Missing> { return find(); });
  };
  // A partition aborts a transaction that its coordinator has lost within about two minutes.
  if (auto open = await(audit_.has_damage() ? 150_s : 30_s,
                        [this] { return find_unfinished_transaction(cluster_); }))
    return open;
  // Ages count by wall clocks, and damage has to be repaired first.
  if (audit_.has_damage() || audit_.evidence().clock_spread(world_.now()) > 1_s)
    return std::nullopt;
  const bool tombstones_too = world_.stream(StreamKind::kWorkload, kFirstDrawnWriteStream - 1)
                                  .hits(1, 2, "tombstones go in the end");
  return await(30_s, [&] { return find_overdue(tombstones_too); });
}

}  // namespace

client::NewTopic draw_topic(Stream& draws, int16_t replicas) {
  client::NewTopic topic{kDrawnTopic, kDrawnPartitions, replicas};
  const auto set = [&](const char* name, int64_t least, int64_t most) {
    topic.configs[name] = std::to_string(draws.draw_between(least, most, name));
  };
  constexpr const char* kPolicies[] = {"delete", "compact", "compact", "compact,delete"};
  topic.configs["cleanup.policy"] = kPolicies[draws.draw(4, "cleanup policy")];
  topic.configs["min.cleanable.dirty.ratio"] = fmt::format("0.{}", draws.draw(10, "dirty ratio"));
  set("segment.ms", 1, 1'000);
  set("delete.retention.ms", 0, 1'500);
  if (draws.hits(1, 3, "a least lag")) set("min.compaction.lag.ms", 300, 800);
  if (draws.hits(3, 4, "a longest lag")) set("max.compaction.lag.ms", 800, 1'200);
  if (draws.hits(1, 2, "a retention")) set("retention.ms", 500, 3'000);
  if (draws.hits(1, 4, "small batches")) set("max.message.bytes", 500, 1'000);
  if (draws.hits(1, 4, "append time")) topic.configs["message.timestamp.type"] = "LogAppendTime";
  if (draws.hits(1, 4, "a codec of its own")) topic.configs["compression.type"] = "lz4";
  if (draws.hits(1, 2, "no old records"))
    set("message.timestamp.before.max.ms", 900'000, 1'000'000);
  set("message.timestamp.after.max.ms", 900'000, 1'000'000);
  return topic;
}

std::unique_ptr<Activity> make_drawn_writes(SimCluster& cluster, Audit& audit,
                                            const DrawnOptions& options) {
  return std::make_unique<DrawnWrites>(cluster, audit, options);
}

}  // namespace taffrail::sim
