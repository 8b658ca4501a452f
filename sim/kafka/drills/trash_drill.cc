#include "sim/kafka/drills/trash_drill.h"

#include <array>

#include "admin/epoch_end.h"
#include "admin/trash.h"
#include "admin/undelete.h"
#include "client/consumer/consumer.h"
#include "client/producer/transactional_producer.h"
#include "controller/controller.h"
#include "node/shard/shard.h"
#include "record/builder.h"
#include "sim/kafka/workloads/client_activity.h"

namespace taffrail::sim {
namespace {

class TrashDrill final : public ClientActivity {
 public:
  static constexpr uint32_t kBrokers = 4;

  explicit TrashDrill(SimCluster& cluster)
      : ClientActivity(cluster, 1, 86'400_s), draws_(world_.stream(StreamKind::kWorkload)) {}
  void start() override;

 private:
  static constexpr int32_t kPartitions = 2;
  enum class Ending : uint8_t { kPlain, kCommitted, kAborted, kOpen };

  uint32_t any_broker() { return static_cast<uint32_t>(draws_.draw(kBrokers, "broker")); }
  void as_client(const std::function<Result<>(Client&)>& body);
  void settle();
  Result<> send(Client& c, auto& producer, bool counts);
  Result<> transact(Client& c, client::TransactionalProducer& producer, Ending ending);
  void write(Ending ending);
  void move();
  void cut_power();
  bool damage_segment(uint32_t broker);
  uint32_t harm(uint32_t most);
  uint32_t mislead_leader();
  Result<> judge_copy(Client& c, int32_t partition, bool is_complete);
  Result<> undelete(Client& c, bool must_be_complete);
  void crowd_disks_during_copy();
  size_t logs_left() const;
  bool has_files() const;
  void empty_trash();

  Stream& draws_;
  const std::string topic_ = "gone";
  TopicId id_;
  std::array<std::map<Offset, client::Record>, kPartitions> committed_;
  std::array<Offset, kPartitions> ends_ = {};  ///< After the last acknowledged record of any kind.
  std::array<int32_t, kPartitions> epochs_ = {};  ///< The leader epochs at the deletion.
  int64_t serial_ = 0;
  uint64_t value_bytes_max_ = 1'500;
};

void TrashDrill::as_client(const std::function<Result<>(Client&)>& body) {
  if (look()) return;
  spawn("trash/client", [this, body](Client& c) {
    if (const Result<> done = body(c); !done)
      blame(violated("liveness", "a client of the trash drill fails: {}", done.error().text()));
  });
  blame(await_clients());
}

void TrashDrill::settle() {
  if (look()) return;
  if (const auto why = cluster_.await_settled(60_s))
    blame(violated("liveness", "the cluster of the trash drill does not settle: {}", *why));
}

Result<> TrashDrill::send(Client& c, auto& producer, bool counts) {
  std::vector<std::pair<client::Delivery, client::Record>> sent;
  for (int64_t left = draws_.draw_between(2, 8, "records"); left > 0; --left) {
    const auto partition = static_cast<int32_t>(++serial_ % kPartitions);
    const std::string key = std::to_string(serial_);
    client::Record record{
        key, std::string(draws_.draw(value_bytes_max_, "bytes"), 'v'), {{"of", key}}, serial_};
    if (draws_.hits(1, 8, "a tombstone")) record.value.reset();
    client::Delivery delivery =
        TRY(producer.send(c.task, topic_, partition, record, 0, c.in(30_s)));
    sent.emplace_back(std::move(delivery), std::move(record));
  }
  for (const auto& [delivery, record] : sent) {
    const Offset offset = TRY(delivery.wait(c.task, c.in(30_s)));
    const auto partition = static_cast<size_t>(delivery.to().partition);
    ends_.at(partition) = offset + 1;
    if (counts) committed_.at(partition).emplace(offset, record);
  }
  return {};
}

Result<> TrashDrill::transact(Client& c, client::TransactionalProducer& producer, Ending ending) {
  TRY(producer.init(c.task, c.in(30_s)));
  TRY(producer.begin());
  TRY(send(c, producer, ending == Ending::kCommitted));
  if (ending == Ending::kOpen) return {};
  TRY(ending == Ending::kCommitted ? producer.commit(c.task, c.in(30_s))
                                   : producer.abort(c.task, c.in(30_s)));
  // This waits for the markers.
  return producer.init(c.task, c.in(30_s));
}

void TrashDrill::write(Ending ending) {
  as_client([this, ending](Client& c) {
    client::Producer plain(c.view, {});
    client::TransactionalProducer producer(c.view, {.id = "drill"});
    Result<> done = ending == Ending::kPlain ? send(c, plain, true) : transact(c, producer, ending);
    plain.close(c.task);
    producer.close(c.task);
    return done;
  });
}

void TrashDrill::move() {
  std::vector<BrokerId> to{BrokerId(1), BrokerId(2), BrokerId(3), BrokerId(4)};
  to.erase(to.begin() + any_broker());
  as_client([this, to](Client& c) {
    return client::Admin(c.view).move_partition(c.task, {topic_, 0}, to, c.in(30_s));
  });
  settle();
}

// Gives the leader of the first partition the longest log, which nobody else will have. Returns it.
uint32_t TrashDrill::mislead_leader() {
  const uint32_t leader = cluster_.leader_of({id_, 0}).value_or(0);
  const NodeId node = cluster_.broker(leader);
  for (uint32_t i = 0; i < kBrokers; ++i)
    if (i != leader) world_.net().block(node.value, cluster_.broker(i).value);
  as_client([this, leader](Client& c) -> Result<> {
    const Connection connection = TRY(connect(c, leader));
    for (int i = 0; i < 20; ++i) {
      BatchBuilder batch;
      batch.add(0, "lost", "lost");
      protocol::ProduceRequest request = produce_request({topic_, 0}, batch.finish());
      request.acks = 1;
      TRY(connection->call(c.task, request, c.in(30_s), 12));
    }
    return {};
  });
  world_.power_cut(node);
  for (uint32_t i = 0; i < kBrokers; ++i) {
    if (i == leader) continue;
    world_.net().reset_connections(node.value, cluster_.broker(i).value, draws_);
    world_.net().unblock(node.value, cluster_.broker(i).value);
  }
  return leader;
}

void TrashDrill::cut_power() {
  for (uint32_t i = 0; i < kBrokers; ++i) world_.power_cut(cluster_.broker(i));
  for (uint32_t i = 0; i < kBrokers; ++i) {
    if (draws_.hits(1, 4, "other shards")) cluster_.set_shards(i, 3 - cluster_.shards_of(i));
    world_.restart(cluster_.broker(i));
  }
  settle();
}

bool TrashDrill::damage_segment(uint32_t broker) {
  SimDisk& disk = world_.disk(cluster_.broker(broker));
  for (const auto& [path, file] : disk.image().files())
    if (path.contains(id_.text()) && path.ends_with(".log") && file->size() > 0)
      return disk.rot_at(path, draws_.draw(file->size(), "position"), 1, 1, draws_);
  return false;
}

// Returns the number of harms. The trash survives one, as a partition does.
uint32_t TrashDrill::harm(uint32_t most) {
  const auto harms = static_cast<uint32_t>(draws_.draw(most + 1, "harms"));
  for (uint32_t i = 0; i < harms; ++i) {
    const uint32_t broker = any_broker();
    if (draws_.hits(1, 2, "damage") && damage_segment(broker)) continue;
    as_client([this, broker](Client& c) -> Result<> {
      TRY(connect(c, broker));
      TRY(admin::ask_trash(c.task, c.view, id_of_broker(broker),
                           {TrashRequest::Action::kPurge, {id_, 0}}, c.in(30_s)));
      return {};
    });
  }
  return harms;
}

Result<> TrashDrill::judge_copy(Client& c, int32_t partition, bool is_complete) {
  const client::TopicPartition from{topic_, partition};
  const Offset end = TRY(client::Admin(c.view).offsets(c.task, from, c.in(30_s))).end;
  std::map<Offset, client::Record> missing = committed_.at(static_cast<size_t>(partition));
  client::Consumer consumer(c.view, {});
  consumer.assign(from, client::StartAt::offset(Offset(0)));
  while (consumer.position(from) < end && !look() && rest(c, 1_ms))
    for (const auto& some :
         consumer.poll(c.task, c.in(1_s)).value_or(std::vector<client::Polled>()))
      for (const client::ConsumedRecord& r : some.records) {
        const auto old = missing.extract(r.offset);
        if (!old || old.mapped() != client::Record{r.key, r.value, r.headers, r.timestamp_ms})
          blame(violated("I-M21 undelete",
                         "offset {} of the copy of {} is altered, was at another offset or was "
                         "never committed",
                         r.offset.value, from.text()));
      }
  consumer.close(c.task);
  if (is_complete && (!missing.empty() || end < ends_.at(static_cast<size_t>(partition))))
    blame(violated("I-M21 undelete",
                   "the complete copy of {} ends at offset {}, and lacks {} committed records",
                   from.text(), end.value, missing.size()));
  const int32_t epoch = epochs_.at(static_cast<size_t>(partition));
  const Offset kept = TRY(admin::end_of_epoch(c.task, c.view, from, epoch, c.in(30_s)));
  if (kept < end)
    blame(
        violated("I-M21 undelete",
                 "a consumer of {} loses its position: its epoch {} ends at {}, and the copy at {}",
                 from.text(), epoch, kept.value, end.value));
  return {};
}

Result<> TrashDrill::undelete(Client& c, bool must_be_complete) {
  auto copied = admin::undelete(c.task, c.view, {.name = topic_});
  if (!copied && !must_be_complete) {
    if (logs_left() == 0) return {};
    ++reached_["partial undeletes"];
    copied = admin::undelete(c.task, c.view, {.name = topic_, .partial = true});
  }
  if (!copied) {
    blame(violated("I-M21 undelete", "the undelete fails: {}", copied.error().text()));
    return {};
  }
  ++reached_["undeletes"];
  for (int32_t p = 0; p < kPartitions; ++p)
    TRY(judge_copy(c, p, copied->at(static_cast<size_t>(p)).incomplete.empty()));
  return {};
}

// Once all brokers know the new topic, the command pauses, and other files fill the disks.
void TrashDrill::crowd_disks_during_copy() {
  for (uint32_t i = 0; i < kBrokers; ++i) {
    if (!cluster_.serving(i)) return;
    if (cluster_.node(i)->controller()->image().find_topic(topic_) == nullptr)
      return world_.after(200_us, [this] {
        if (!stopped()) crowd_disks_during_copy();
      });
  }
  const auto each_broker = [this](const std::function<void(SimDisk&, uint32_t)>& act) {
    for (uint32_t i = 0; i < kBrokers; ++i)
      act(world_.disk(cluster_.broker(i)), cluster_.broker(i).value);
  };
  const uint32_t command = cluster_.client(0).value;
  each_broker([&](SimDisk& disk, uint32_t broker) {
    world_.net().block(command, broker);
    disk.limit_space(disk.image().used_bytes() / 10);
  });
  ++reached_["undeletes on full disks"];
  world_.after(700_ms, [=, this, before = logs_left()] {
    if (logs_left() < before)
      blame(violated("I-M21 undelete", "the brokers delete the source of a running undelete"));
    each_broker([&](SimDisk& disk, uint32_t broker) {
      disk.unlimit_space();
      world_.net().unblock(command, broker, /*at_once=*/true);
    });
  });
}

size_t TrashDrill::logs_left() const {
  size_t left = 0;
  for (uint32_t i = 0; i < kBrokers && cluster_.serving(i); ++i)
    for (BrokerShard* shard : cluster_.node(i)->shards())
      for (const Log* log : shard->store()->logs()) left += log->key().topic == id_ ? 1 : 0;
  return left;
}

bool TrashDrill::has_files() const {
  for (uint32_t i = 0; i < kBrokers; ++i)
    for (const auto& [path, file] : world_.disk(cluster_.broker(i)).image().files())
      if (path.contains(id_.text())) return true;
  return false;
}

void TrashDrill::empty_trash() {
  constexpr Duration kOverADay = 90'000_s;
  if (look()) return;
  const size_t before = logs_left();
  const uint32_t fast = any_broker();
  world_.jump_clock(cluster_.broker(fast), kOverADay);
  world_.run_for(1'500_ms);
  if (logs_left() != before)
    blame(violated("early-delete", "broker {} empties its trash by its own clock", fast + 1));
  const bool by_time = draws_.hits(1, 2, "by time");
  for (uint32_t i = 0; i < kBrokers; ++i) {
    if (!by_time) world_.disk(cluster_.broker(i)).limit_space(64_MiB);
    if (by_time && i != fast) world_.jump_clock(cluster_.broker(i), kOverADay);
  }
  if (draws_.hits(1, 2, "a power cut") &&
      world_.run_until([&] { return logs_left() < before; }, 2_s))
    cut_power();
  for (int tries = 0; tries < 40 && (logs_left() > 0 || has_files()); ++tries)
    world_.run_for(250_ms);
  if (logs_left() > 0 || has_files())
    blame(violated("I-M20 named deletion", "the trash keeps {} logs or their files, although {}",
                   logs_left(), by_time ? "their time is over" : "the disks are almost full"));
}

void TrashDrill::start() {
  client::NewTopic topic{topic_, kPartitions, 3, {{"retention.ms", "-1"}}};
  if (draws_.hits(1, 3, "compacted"))
    topic.configs.insert(
        {{"cleanup.policy", "compact"}, {"min.cleanable.dirty.ratio", "0"}, {"segment.ms", "1"}});
  settle();
  as_client([this, topic](Client& c) {
    return create(c, topic) ? Result<>() : fail(Errc::kUnavailable);
  });
  settle();
  id_ = id_of_topic(topic_);
  for (int64_t steps = draws_.draw_between(2, 7, "steps"); steps > 0; --steps) {
    write(static_cast<Ending>(draws_.draw(3, "ending")));
    if (draws_.hits(1, 3, "a move")) move();
  }
  if (draws_.hits(1, 2, "an open transaction")) write(Ending::kOpen);
  settle();
  // One broker misses the last records and the deletion.
  const bool diverges = !look() && draws_.hits(1, 3, "its log diverges");
  const NodeId away = cluster_.broker(diverges ? mislead_leader() : any_broker());
  if (!diverges) world_.kill(away);
  // A restart finds more entries than the trash keeps in the write-ahead log.
  const bool has_long_tail = draws_.hits(1, 3, "a long tail");
  if (has_long_tail) value_bytes_max_ = 150'000;
  write(Ending::kPlain);
  value_bytes_max_ = 1'500;
  if (draws_.hits(1, 4, "an open transaction at the end")) write(Ending::kOpen);
  as_client([this](Client& c) -> Result<> {
    for (int32_t p = 0; p < kPartitions; ++p)
      epochs_.at(static_cast<size_t>(p)) =
          TRY(c.view.leader(c.task, {topic_, p}, c.in(30_s))).epoch;
    return client::Admin(c.view).delete_topic(c.task, topic_, c.in(30_s));
  });
  world_.restart(away);
  if (has_long_tail) cut_power();
  settle();
  world_.run_for(1'500_ms);
  // A partial copy may take the divergent records.
  const uint32_t harms = harm(diverges ? 1 : 3);
  if (draws_.hits(1, 2, "a power cut")) cut_power();
  world_.run_for(200_ms);
  if (draws_.hits(1, 3, "full disks")) crowd_disks_during_copy();
  as_client([this, harms](Client& c) { return undelete(c, harms <= 1); });
  empty_trash();
}

}  // namespace

std::optional<Violation> run_trash_drill(World& world, std::map<std::string, uint64_t>& reached) {
  Stream& draws = world.stream(StreamKind::kKnobs, 1);
  ClusterOptions options;
  options.brokers = TrashDrill::kBrokers;
  options.shards = {1, 2, 1, 1};
  options.config.storage.wal_segment_bytes = 512_KiB;
  options.config.storage.flush_bytes = 2_KiB;
  options.config.storage.scale_down = draws.hits(1, 2, "data files") ? 256 : 1;
  if (draws.hits(1, 2, "snapshots")) options.config.metadata_snapshot_entries = 3;
  options.config.transactions.partitions = 1;
  options.config.housekeeping_interval = 500_ms;
  SimCluster cluster(world, options);
  TrashDrill drill(cluster);
  drill.start();
  drill.count(reached);
  return world.failure() ? world.failure() : drill.look();
}

}  // namespace taffrail::sim
