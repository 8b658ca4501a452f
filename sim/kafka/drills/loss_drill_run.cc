#include "sim/kafka/drills/loss_drill_run.h"

#include <algorithm>

#include "client/admin/cluster_admin.h"
#include "node/shard/shard.h"
#include "sim/kafka/checkers/inspect.h"
#include "sim/kafka/checkers/stored_logs.h"
#include "storage/segment/segment.h"

namespace taffrail::sim {

bool LossDrillRun::expect(bool holds, std::string_view oracle, std::string_view otherwise) {
  blame(world_.failure());
  if (!holds)
    blame(violated(oracle, "in loss drill {}, {}", std::to_underlying(drill_), otherwise));
  return !look();
}

// A broker serves before it has opened all its replicas, and before it has reported a loss.
bool LossDrillRun::await_start() {
  const bool all_serve = cluster_.await_serving(60_s);
  world_.run_for(1'500_ms);
  return expect(all_serve, "liveness", "the brokers do not start");
}

bool LossDrillRun::settle(std::optional<uint32_t> without) {
  std::vector<NodeId> running;
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
    if (i != without) running.push_back(cluster_.broker(i));
  const auto why = cluster_.await_settled(60_s, running);
  return expect(!why, "liveness", why.value_or(""));
}

bool LossDrillRun::as_client(const std::function<Result<>(Client&)>& body) {
  if (look()) return false;
  spawn("drill/client", [this, body](Client& c) {
    if (const Result<> done = body(c); !done)
      expect(false, "liveness", "a client fails: " + done.error().text());
  });
  blame(await_clients());
  return !look();
}

bool LossDrillRun::transact(uint8_t version, const Transactions& body, const std::string& id) {
  return as_client([&](Client& c) {
    client::TransactionalProducer producer(c.view, {.id = id, .version = version});
    Result<> done = producer.init(c.task, c.in(30_s));
    if (done) done = body(c, producer);
    producer.close(c.task);
    return done;
  });
}

bool LossDrillRun::create_topic(std::optional<uint32_t> only, const std::string& retention_ms,
                                std::map<std::string, std::string> configs) {
  configs["retention.ms"] = retention_ms;
  client::NewTopic topic{.name = kName, .configs = std::move(configs)};
  std::vector<BrokerId>& replicas = topic.replicas.emplace_back();
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
    if (i == only.value_or(i)) replicas.push_back(id_of_broker(i));
  // An undelete prefers the first broker, which is to be a follower there.
  if (drill_ == LossDrill::kLostCommit) std::ranges::reverse(replicas);
  if (!as_client(
          [&](Client& c) { return create(c, topic) ? Result<>() : fail(Errc::kUnavailable); }))
    return false;
  key_ = {id_of_topic(kName), 0};
  return settle();
}

bool LossDrillRun::create_compacted_topic() {
  return create_topic({}, "-1",
                      {{"cleanup.policy", "compact"},
                       {"delete.retention.ms", "4000"},
                       {"min.compaction.lag.ms", "2000"},
                       {"max.compaction.lag.ms", "2000"}});
}

bool LossDrillRun::await_compaction(std::array<uint32_t, 2> brokers,
                                    Offset CompactionState::* point, Offset end) {
  const auto has_passed = [&](uint32_t i) { return compaction(i).*point >= end; };
  return expect(world_.run_until([&] { return std::ranges::all_of(brokers, has_passed); }, 60_s),
                "liveness", "compaction does not reach the end of the log");
}

// Writes a few records, each as an entry of its own, and waits until all replicas have synced them.
bool LossDrillRun::write(size_t value_bytes) {
  return as_client([&](Client& c) {
    client::Producer producer(c.view, {});
    Result<> done;
    for (int64_t left = draws_.draw_between(2, 5, "records"); left > 0 && done; --left)
      done = send(c, producer, fmt::format("{:{}}", written_.size(), value_bytes + 1));
    producer.close(c.task);
    return done ? c.runtime.sleep_for(c.task, 200_ms) : done;
  });
}

bool LossDrillRun::put(const std::string& key, const std::optional<std::string>& value) {
  table_[key] = value;
  return as_client([&](Client& c) -> Result<> {
    client::Producer producer(c.view, {});
    const auto sent = producer.send(c.task, at_.topic, at_.partition, {key, value}, 0, c.in(30_s));
    const bool is_written = sent && sent->wait(c.task, c.in(30_s));
    producer.close(c.task);
    return is_written ? Result<>() : fail(Errc::kUnavailable);
  });
}

bool LossDrillRun::move_to(uint32_t broker) {
  return as_client([&](Client& c) {
    return client::Admin(c.view).move_partition(c.task, at_, std::vector{id_of_broker(broker)},
                                                c.in(30_s));
  });
}

LogIndex LossDrillRun::last_entry(const PartitionKey& key) const {
  LogIndex last;
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
    if (const RaftGroup* replica = cluster_.replica(i, key))
      last = std::max(last, replica->log().last_index());
  return last;
}

void LossDrillRun::restart_all() {
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) world_.restart(cluster_.broker(i));
}

void LossDrillRun::checkpoint(std::optional<uint32_t> only) {
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
    if (cluster_.serving(i) && only.value_or(i) == i)
      inspect_on(world_, cluster_.broker(i), [&](Task& task, Runtime&) {
        (void)cluster_.node(i)->context().store()->checkpoint(task);
      });
}

// The header is that of the entry's frame in the write-ahead log, or of its chunk in a segment.
void LossDrillRun::damage(uint32_t broker, const PartitionKey& key, LogIndex entry, Harm harm) {
  DiskImage& disk = world_.disk(cluster_.broker(broker)).image();
  const StoredLog log = read_stored_logs(disk)[key];
  const bool in_wal = log.ends_without(entry);
  const uint64_t header_bytes = in_wal ? kWalFrameHeaderSize : kChunkHeaderSize;
  for (const auto& [index, copy] : in_wal ? log.in_wal : log.in_segments) {
    if (index != entry) continue;
    const InodeRef file = disk.find(copy.place.path).value();
    uint64_t from = copy.place.position;
    if (!in_wal && harm != Harm::kPayload) from = file->read_durable(0, from + 4).rfind("TFCK");
    uint64_t skip = in_wal ? header_bytes : 0;
    if (harm != Harm::kPayload) skip = draws_.draw(header_bytes, "byte");
    const uint64_t at = in_wal ? wal_advance(from, skip) : from + skip;
    DiskImage::rot(*file, at / kPageBytes, 1, draws_, at % kPageBytes, 1,
                   /*in_pairs=*/harm != Harm::kOneBitOfHeader);
  }
}

void LossDrillRun::damage_everywhere(const PartitionKey& key, LogIndex entry, Harm harm) {
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    world_.kill(cluster_.broker(i));
    damage(i, key, entry, harm);
  }
  restart_all();
}

void LossDrillRun::hide_chunk(uint32_t broker, LogIndex entry) {
  world_.kill(cluster_.broker(broker));
  damage(broker, key_, entry, Harm::kHeader);
  DiskImage& disk = world_.disk(cluster_.broker(broker)).image();
  for (const auto& [path, file] : disk.files())
    if (path.ends_with(".idx")) (void)disk.remove(path, /*directory=*/false);
}

CompactionState LossDrillRun::compaction(uint32_t broker) const {
  const RaftGroup* replica = cluster_.replica(broker, key_);
  const auto file = replica == nullptr ? nullptr : replica->log().compacted();
  return file ? file->state() : CompactionState{};
}

void LossDrillRun::damage_compacted(uint32_t broker, bool removes, std::string_view needle) {
  world_.kill(cluster_.broker(broker));
  DiskImage& disk = world_.disk(cluster_.broker(broker)).image();
  for (const auto& [path, file] : disk.files()) {
    if (!path.ends_with(".compacted")) continue;
    const size_t at = file->read_durable(0, file->size()).find(needle);
    if (at == std::string::npos) continue;
    if (removes)
      (void)disk.remove(path, /*directory=*/false);
    else
      DiskImage::rot(*file, at / kPageBytes, 1, draws_, at % kPageBytes, 1);
  }
}

bool LossDrillRun::scrub_finds_damage() {
  bool found = false;
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
    if (cluster_.replica(i, key_) != nullptr)
      inspect_on(world_, cluster_.broker(i), [&](Task& task, Runtime&) {
        Log& log = cluster_.node(i)->find_partition(key_)->log();
        (void)log.scrub(task, log.first_stored(), 1_GiB);
        found = found || !log.holes().empty() || (log.compacted() && log.compacted()->damaged());
      });
  return found;
}

bool LossDrillRun::elect_while(const client::TopicPartition& at,
                               const std::function<bool()>& is_needed) {
  for (int orders = 0; is_needed(); ++orders) {
    if (orders == 30) return false;
    as_client([&](Client& c) {
      (void)client::Admin(c.view).elect_unclean(c.task, at, c.in(15_s));
      return c.runtime.sleep_for(c.task, 1_s);
    });
  }
  return true;
}

bool LossDrillRun::give_up_damage() {
  return await_start() &&
         expect(elect_while(at_, [this] { return scrub_finds_damage(); }), "unrepaired",
                "unclean elections leave a hole") &&
         settle();
}

std::vector<client::ConsumedRecord> LossDrillRun::read_records() {
  std::vector<client::ConsumedRecord> read;
  as_client([&](Client& c) -> Result<> {
    const client::OffsetRange range = TRY(client::Admin(c.view).offsets(c.task, at_, c.in(30_s)));
    client::Consumer consumer(c.view, {.isolation = protocol::IsolationLevel::kReadCommitted});
    consumer.assign(at_, client::StartAt::offset(range.begin));
    for (int polls = 0; polls < 30 && consumer.position(at_) < range.end; ++polls)
      for (const auto& part :
           consumer.poll(c.task, c.in(1_s)).value_or(std::vector<client::Polled>{}))
        read.insert(read.end(), part.records.begin(), part.records.end());
    consumer.close(c.task);
    return {};
  });
  return read;
}

void LossDrillRun::judge_table(bool may_be_lost) {
  decltype(table_) read;
  for (const client::ConsumedRecord& record : read_records())
    read[record.key.value_or("")] = record.value;
  for (const auto& [key, value] : table_)
    expect(read[key] == value || (may_be_lost && key == kRotting),
           value ? "lost-write" : "I-S17 no return",
           fmt::format("key {} reads as {}, not as {}", key, read[key].value_or("deleted"),
                       value.value_or("deleted")));
}

void LossDrillRun::judge_records() {
  std::multiset<std::string> read;
  for (const client::ConsumedRecord& record : read_records())
    read.insert(record.value.value_or(""));
  expect(!read.contains(kUncommitted), "G1a", "a record is delivered that was never committed");
  for (const auto& [value, entry, may_be_lost] : written_) {
    const std::string record = fmt::format("the record of entry {}", entry.value);
    expect(may_be_lost || read.contains(value), "lost-write",
           record + " was intact, and is not delivered");
    expect(read.count(value) < 2, "duplicate", record + " is delivered twice");
  }
}

}  // namespace taffrail::sim
