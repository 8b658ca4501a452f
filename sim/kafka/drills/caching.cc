#include "sim/kafka/drills/caching.h"

#include "protocol/messages/list_offsets.h"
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
  static constexpr int16_t kProduceVersion = 12;  // The last that names topics.

  void configure(Client& c, const std::string& topic);
  void write(Client& c);
  Result<> write_and_ask(Client& c);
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
  watch_.on_excused_loss = [this, audit](const Partition& partition, const Slice& batch) {
    if (audit != nullptr) audit->excuse_loss(partition.key(), batch);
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

// I-D12. The leader epoch makes sure that the leader which is asked has acknowledged the record.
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
    const auto answer = TRY(connection->call(c.task, request, c.in(2_s), kProduceVersion));
    const auto& told = answer.responses.at(0).partition_responses.at(0);
    if (told.error_code != protocol::ErrorCode::kNone) return {};
    // An acknowledgement with acks=1 after the leader's sync does not hold ListOffsets back.
    if (request.acks == -1) last = told.base_offset + 1;
  }
  protocol::ListOffsetsRequest request;
  request.topics.emplace_back().name = own_.topic;
  auto& asked = request.topics[0].partitions.emplace_back();
  asked.timestamp = protocol::ListOffsetsTimestamp::kLatest;
  asked.current_leader_epoch = leader.epoch;
  const auto answer = TRY(connection->call(c.task, request, c.in(3_s)));
  const auto& told = answer.topics.at(0).partitions.at(0);
  if (told.error_code == protocol::ErrorCode::kNone && told.offset < last)
    blame(violated("I-D12 cached offsets",
                   "broker {} has acknowledged offset {} of {}, and then reports the end {}",
                   leader.broker.value, last.value - 1, own_.text(), told.offset.value)
              .about(subject::offsets(own_.text(), told.offset.value, last.value - 1)));
  return {};
}

}  // namespace

std::unique_ptr<Activity> make_caching(SimCluster& cluster, const LossJudge& losses,
                                       History& history, Audit* audit, CachingOptions options) {
  return std::make_unique<CachingClients>(cluster, losses, history, audit, std::move(options));
}

}  // namespace taffrail::sim
