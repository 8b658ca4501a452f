#include "sim/kafka/drills/caching.h"

#include "controller/controller.h"
#include "protocol/messages/fetch.h"
#include "protocol/messages/list_offsets.h"
#include "protocol/messages/mirror_tags.h"
#include "record/builder.h"
#include "sim/kafka/audit/audit.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/watches/held_watch.h"
#include "sim/kafka/workloads/client_activity.h"
#include "sim/kafka/workloads/workload.h"

namespace taffrail::sim {
namespace {

class CachingClients final : public ClientActivity {
 public:
  CachingClients(SimCluster& cluster, const LossJudge& losses, History& history, Audit* audit,
                 CachingOptions options);

  void start() override;
  std::optional<Violation> look() override {
    watch_.resolve_postponed();
    return watch_.found() ? watch_.found() : ClientActivity::look();
  }
  void count(std::map<std::string, uint64_t>& reached) const override;

 private:
  static constexpr int16_t kNamingVersion = 12;  // The last that names topics.

  void configure(Client& c, const std::string& topic);
  void write(Client& c);
  Result<> write_and_ask(Client& c);
  void read(Client& c);
  Result<> read_and_ask(Client& c, Offset& next);
  /// I-D12. The leader epoch makes sure that the leader which is asked knows offset `last` - 1.
  Result<> ask_for_end(Client& c, const client::LeaderView& leader, Offset last,
                       std::string_view verb);
  /// The ids and offsets of the batch's records, if they are in the history.
  std::vector<History::Seen> in_history(const Partition& partition, const Slice& batch) const;

  History& history_;
  const CachingOptions options_;
  HeldWatch watch_;
  std::map<uint64_t, Offset> excused_at_;  ///< By the id of the record.
  const client::TopicPartition own_{"cached", 0};
  uint64_t next_value_ = 0;
};

CachingClients::CachingClients(SimCluster& cluster, const LossJudge& losses, History& history,
                               Audit* audit, CachingOptions options)
    : ClientActivity(cluster, kFirstCachingStream, options.length),
      history_(history),
      options_(std::move(options)),
      watch_(cluster, losses) {
  watch_.on_excused_loss = [this, audit](const Partition& partition, const Slice& batch,
                                         bool was_delivered) {
    if (audit != nullptr) audit->excuse_loss(partition.key(), batch, was_delivered);
    for (const History::Seen& record : in_history(partition, batch)) {
      history_.excuse_loss(record.id, record.offset);
      excused_at_[record.id] = record.offset;
    }
  };
  // An excuse covers one offset. Another client may replay the lost request, and store the record
  // at a later offset; its writer was still told the first.
  watch_.on_later_acknowledgement = [this](const Partition& partition, const Slice& batch) {
    for (const History::Seen& record : in_history(partition, batch))
      if (const auto at = excused_at_.find(record.id);
          at != excused_at_.end() && at->second == record.offset)
        history_.withdraw_excuse(record.id);
  };
}

std::vector<History::Seen> CachingClients::in_history(const Partition& partition,
                                                      const Slice& batch) const {
  std::vector<History::Seen> records;
  if (partition.topic_name() != options_.topic) return records;
  for (const LedgerRecord& stored : records_of(BatchView::parse(batch).value())) {
    client::ConsumedRecord record;
    record.value = stored.value;
    records.push_back({stored.offset, id_of(record)});
  }
  return records;
}

void CachingClients::start() {
  spawn("caching/writer", [this](Client& c) { write(c); });
  spawn("caching/reader", [this](Client& c) { read(c); });
  spawn("caching/admin", [this](Client& c) { configure(c, options_.topic); });
  for (const std::string& topic : options_.others)
    spawn("caching/admin", [this, &topic](Client& c) { configure(c, topic); });
}

void CachingClients::count(std::map<std::string, uint64_t>& reached) const {
  ClientActivity::count(reached);
  watch_.count(reached);
  reached["acknowledged records excused"] = history_.excused_losses();
}

// The request fails until the topic exists, and until all brokers are upgraded.
void CachingClients::configure(Client& c, const std::string& topic) {
  for (bool on = true; rest(c, 60_ms);) {
    std::map<std::string, std::optional<std::string>> changes{
        {std::string(kWriteCachingConfig), on ? "true" : "false"}, {"flush.ms", std::nullopt}};
    if (c.draws.hits(1, 4, "a limit of its own"))
      changes["flush.ms"] = std::to_string(c.draws.draw(30, "flush.ms"));
    if (!client::Admin(c.view).alter_topic(c.task, topic, changes, c.in(1_s))) continue;
    if (!on) ++reached_["caching switched off"];
    if (!options_.switches || !rest(c, on ? 400_ms : 50_ms)) return;
    on = !on;
  }
}

void CachingClients::write(Client& c) {
  client::NewTopic topic{own_.topic, 1, options_.replicas};
  topic.configs = {{std::string(kWriteCachingConfig), "true"},
                   {"min.insync.replicas", std::to_string(c.draws.draw_between(1, 3, "in sync"))},
                   {"message.timestamp.after.max.ms", std::to_string(INT64_MAX)},
                   {"retention.ms", "-1"},
                   {"cleanup.policy", "delete"}};
  if (!create(c, topic)) return;
  while (rest(c, 200_ms)) (void)write_and_ask(c);
}

Result<> CachingClients::write_and_ask(Client& c) {
  const client::LeaderView leader = TRY(c.view.leader(c.task, own_, c.in(1_s)));
  c.view.forget_leader(own_, leader.epoch);
  const Connection connection = TRY(c.view.connect(c.task, leader.broker, c.in(1_s)));
  Offset last;
  for (int64_t left = c.draws.draw_between(1, 3, "requests"); left > 0; --left) {
    BatchBuilder builder;
    builder.add(c.runtime.wall_now().ms, "key", std::to_string(next_value_++));
    protocol::ProduceRequest request = produce_request(own_, builder.finish());
    if (c.draws.hits(1, 4, "acks=1")) request.acks = 1;
    const auto answer = TRY(connection->call(c.task, request, c.in(2_s), kNamingVersion));
    const auto& told = answer.responses.at(0).partition_responses.at(0);
    if (told.error_code != protocol::ErrorCode::kNone) return {};
    // An acknowledgement with acks=1 after the leader's sync does not hold ListOffsets back.
    if (request.acks == -1) last = told.base_offset + 1;
  }
  return ask_for_end(c, leader, last, "acknowledged");
}

// The config is refused until the topic exists, and until all brokers are upgraded.
void CachingClients::read(Client& c) {
  if (c.draws.hits(1, 4, "no delivery from memory")) return;
  Offset next;
  for (bool is_on = false; rest(c, 20_ms);) {
    if (!is_on || c.draws.hits(1, 40, "delivery is switched")) {
      const std::map<std::string, std::optional<std::string>> changes{
          {std::string(kDeliverCachedConfig), is_on ? "false" : "true"}};
      if (client::Admin(c.view).alter_topic(c.task, own_.topic, changes, c.in(1_s))) is_on = !is_on;
    }
    (void)read_and_ask(c, next);
  }
}

Result<> CachingClients::read_and_ask(Client& c, Offset& next) {
  const client::LeaderView leader = TRY(c.view.leader(c.task, own_, c.in(1_s)));
  c.view.forget_leader(own_, leader.epoch);
  const Connection connection = TRY(c.view.connect(c.task, leader.broker, c.in(1_s)));
  protocol::FetchRequest request{.max_wait_ms = 300, .min_bytes = 1, .max_bytes = 100'000};
  const uint64_t kind = c.draws.draw(4, "which reader");
  if (kind == 2) request.isolation_level = protocol::IsolationLevel::kReadCommitted;
  if (kind == 3) request.unknown_tags.add(protocol::kSyncedOnlyTag, "");
  request.topics.push_back({.topic = own_.topic});
  request.topics[0].partitions.push_back(
      {.current_leader_epoch = leader.epoch, .fetch_offset = next, .partition_max_bytes = 100'000});
  const auto answer = TRY(connection->call(c.task, request, c.in(2_s), kNamingVersion));
  if (answer.responses.empty()) return {};
  const auto& told = answer.responses[0].partitions.at(0);
  if (told.error_code == protocol::ErrorCode::kOffsetOutOfRange) next = Offset(0);
  const Controller* controller = cluster_.newest_controller();
  const TopicRecord* topic =
      controller ? controller->image().find_topic(std::string_view(own_.topic)) : nullptr;
  if (topic == nullptr || told.records.size_bytes() == 0) return {};
  for (Slice rest = told.records.flat(); !rest.empty();) {
    const BatchView batch = TRY(BatchView::parse(rest));
    if (auto wrong = watch_.check_read({topic->id, 0}, batch, kind < 2)) blame(*std::move(wrong));
    next = batch.next_offset();
    rest = rest.sub(batch.size_bytes(), rest.size() - batch.size_bytes());
  }
  return ask_for_end(c, leader, next, "delivered");
}

Result<> CachingClients::ask_for_end(Client& c, const client::LeaderView& leader, Offset last,
                                     std::string_view verb) {
  const Connection connection = TRY(c.view.connect(c.task, leader.broker, c.in(1_s)));
  protocol::ListOffsetsRequest request;
  request.topics.emplace_back().name = own_.topic;
  auto& asked = request.topics[0].partitions.emplace_back();
  asked.timestamp = protocol::ListOffsetsTimestamp::kLatest;
  asked.current_leader_epoch = leader.epoch;
  const auto answer = TRY(connection->call(c.task, request, c.in(3_s)));
  const auto& told = answer.topics.at(0).partitions.at(0);
  if (told.error_code == protocol::ErrorCode::kNone && told.offset < last)
    blame(violated("I-D12 cached offsets",
                   "broker {} has {} offset {} of {}, and then reports the end {}",
                   leader.broker.value, verb, last.value - 1, own_.text(), told.offset.value)
              .about(subject::offsets(own_.text(), told.offset.value, last.value - 1)));
  return {};
}

}  // namespace

std::unique_ptr<Activity> make_caching(SimCluster& cluster, const LossJudge& losses,
                                       History& history, Audit* audit, CachingOptions options) {
  return std::make_unique<CachingClients>(cluster, losses, history, audit, std::move(options));
}

}  // namespace taffrail::sim
