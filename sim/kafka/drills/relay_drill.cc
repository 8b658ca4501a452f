#include "sim/kafka/drills/relay_drill.h"

#include <algorithm>

#include "admin/tier/tiers.h"
#include "client/consumer/fetched.h"
#include "client/producer/transactional_producer.h"
#include "consensus/driver/driver.h"
#include "protocol/messages/fetch.h"
#include "sim/kafka/checkers/white_box.h"
#include "sim/kafka/tier/object_store.h"
#include "sim/kafka/workloads/client_activity.h"

namespace taffrail::sim {
namespace {

constexpr const char* kRelayedTopic = "relayed";
constexpr int32_t kRelayedPartitions = 2;
/// The values consist of this byte, by which a wire tap knows them.
constexpr char kFiller = '~';
constexpr Duration kSweepInterval = 8_s;

class RelayRun final : public ClientActivity {
 public:
  RelayRun(SimCluster& cluster, ObjectStore& store)
      : ClientActivity(cluster, 1, 86'400_s), store_(store), inside_(cluster) {}
  void start() override;
  void fail_bucket();
  void kill_leader();
  void back_up();
  void change();
  void conclude();

 private:
  void run(const char* name, const std::function<Result<>(Client&)>& body);
  void pass(Duration time);
  Result<> write(Client& c, int32_t partition);
  Result<> transact(Client& c);
  Result<> read_back(Client& c, int32_t partition);
  void judge_cost();
  void judge_pause(Duration most, std::string_view after);
  PartitionKey key_of(int32_t partition) const { return {id_of_topic(kRelayedTopic), partition}; }

  ObjectStore& store_;
  WhiteBox inside_;
  Stream& draws_ = world_.stream(StreamKind::kWorkload);
  bool writes_ = true;
  std::array<std::map<Offset, std::string>, kRelayedPartitions> acknowledged_;  ///< The keys.
  Instant last_acknowledged_[kRelayedPartitions];
  Duration longest_pause_;
};

void RelayRun::run(const char* name, const std::function<Result<>(Client&)>& body) {
  spawn(name, [this, name, body](Client& c) {
    if (const Result<> done = body(c); !done)
      blame(violated("liveness", "the client {} fails: {}", name, done.error().text()));
  });
}

void RelayRun::pass(Duration time) {
  for (const Instant end = world_.now() + time;
       world_.now() < end && !look() && !world_.failure();) {
    world_.run_for(50_ms);
    blame(inside_.check_now());
  }
}

// One partition gets acks=1, which has to be as safe as acks=all here.
Result<> RelayRun::write(Client& c, int32_t partition) {
  const bool is_weak = partition == 0;
  client::Producer producer(c.view, {.acks = static_cast<int16_t>(is_weak ? 1 : -1),
                                     .idempotent = !is_weak,
                                     .batch_bytes = 256_KiB,
                                     .request_timeout = 8_s});
  std::deque<std::pair<client::Delivery, std::string>> flying;
  const auto settle = [&]() -> Result<> {
    const Offset offset = TRY(flying.front().first.wait(c.task));
    if (!acknowledged_[partition].emplace(offset, flying.front().second).second)
      blame(violated("I-D15 relayed acks", "offset {} of partition {} is acknowledged twice",
                     offset.value, partition));
    longest_pause_ = std::max(
        longest_pause_, world_.now() - std::exchange(last_acknowledged_[partition], world_.now()));
    flying.pop_front();
    return {};
  };
  const Result<> done = [&]() -> Result<> {
    for (int number = 0; writes_ && rest(c, 60_ms); ++number) {
      const std::string key = std::to_string(number);
      client::Delivery sent =
          TRY(producer.send(c.task, kRelayedTopic, partition, {key, std::string(1'000, kFiller)}));
      flying.emplace_back(std::move(sent), key);
      while (!flying.empty() && flying.front().first.settled()) TRY(settle());
    }
    while (!flying.empty()) TRY(settle());
    return {};
  }();
  producer.close(c.task);
  return done;
}

Result<> RelayRun::transact(Client& c) {
  client::TransactionalProducer producer(c.view, {.id = "relayed"});
  const Result<> done = [&]() -> Result<> {
    TRY(producer.init(c.task, c.in(30_s)));
    while (writes_ && rest(c, 10_ms)) {
      TRY(producer.begin());
      TRY(TRY(producer.send(c.task, kRelayedTopic, 1, {"t", "t"})).wait(c.task));
      TRY(producer.commit(c.task, c.in(30_s)));
    }
    return {};
  }();
  producer.close(c.task);
  return done;
}

Result<> RelayRun::read_back(Client& c, int32_t partition) {
  std::map<Offset, std::string> owed = acknowledged_[partition];
  protocol::FetchRequest request;
  request.topics.emplace_back().topic = kRelayedTopic;
  auto& asked = request.topics[0].partitions.emplace_back();
  asked.partition = partition;
  asked.fetch_offset = Offset(0);
  asked.partition_max_bytes = INT32_MAX;
  const Connection leader = TRY(connect(c, {kRelayedTopic, partition}));
  for (;;) {
    const auto answer = TRY(leader->call(c.task, request, c.in(10_s), 12));
    const auto& part = answer.responses.at(0).partitions.at(0);
    TRY(client::check_code(part.error_code, kRelayedTopic));
    const client::Fetched read =
        TRY(client::read_fetched(part.records.flat(), asked.fetch_offset, {}));
    for (const client::ConsumedRecord& record : read.records)
      if (const auto own = owed.find(record.offset); own != owed.end() && own->second == record.key)
        owed.erase(own);
    if (std::exchange(asked.fetch_offset, read.next) == read.next) break;
  }
  if (!owed.empty())
    blame(violated("I-D15 relayed acks",
                   "{} acknowledged records of partition {} are lost, from offset {} on",
                   owed.size(), partition, owed.begin()->first.value));
  return {};
}

void RelayRun::start() {
  blame(cluster_.settle("relay"));
  run("relay/operator", [this](Client& c) -> Result<> {
    if (!create(c, {kRelayedTopic, kRelayedPartitions, 3, {{std::string(kRelayConfig), "true"}}}))
      return fail(Errc::kUnavailable);
    return {};
  });
  blame(await_clients());
  for (int32_t partition = 0; partition < kRelayedPartitions; ++partition)
    run("relay/writer", [this, partition](Client& c) { return write(c, partition); });
  // The bucket is tested first, by some requests in a row.
  pass(3_s + store_.latency * 8);
  judge_cost();
}

void RelayRun::judge_cost() {
  const auto rack_of = [this](uint32_t machine) {
    return cluster_.node(machine)->context().config().rack;
  };
  uint64_t crossed = 0;
  world_.net().on_segment = [&](uint32_t from, uint32_t to, ByteView bytes) {
    if (from < cluster_.broker_count() && to < cluster_.broker_count() &&
        rack_of(from) != rack_of(to))
      crossed += static_cast<uint64_t>(std::ranges::count(bytes, kFiller));
  };
  const uint64_t before = store_.received_bytes;
  pass(4_s);
  world_.net().on_segment = nullptr;
  const uint64_t relayed = store_.received_bytes - before;
  if (crossed * 50 > relayed || relayed == 0)
    blame(violated("I-Z1 relay saves",
                   "{} bytes of records cross the racks directly, and {} go through the bucket",
                   crossed, relayed));
  longest_pause_ = {};
}

void RelayRun::judge_pause(Duration most, std::string_view after) {
  for (const Instant last : last_acknowledged_)
    longest_pause_ = std::max(longest_pause_, world_.now() - last);
  if (longest_pause_ > most)
    blame(violated("I-Z2 relay is bypassed", "writes pause for {} ms after {}", longest_pause_.ms(),
                   after));
}

void RelayRun::fail_bucket() {
  using enum ObjectStore::Trouble;
  constexpr ObjectStore::Trouble kTroubles[] = {kAway, kSlow, kErrors, kGarble, kMeddle, kMeddle};
  pass(1_ms * draws_.draw_between(0, 250, "when"));
  store_.suffer(kTroubles[draws_.draw(std::size(kTroubles), "which trouble")], 1'000_s);
  pass(8_s);
  judge_pause(4_s, "the bucket has failed");
  store_.heal();
}

// Followers notice the end of a process at once, and need not wait for their election timeout.
void RelayRun::kill_leader() {
  world_.run_for(1_ms * draws_.draw_between(0, 250, "when"));
  // The store answers a request just after the kill, so that a section may arrive in the election.
  const uint64_t requests = store_.requests;
  (void)world_.run_until([&] { return store_.requests > requests; }, 1_s);
  world_.run_for(store_.latency - 1_ms * draws_.draw_between(1, 4, "before the response"));
  const PartitionKey key = key_of(0);
  const std::optional<uint32_t> victim = cluster_.leader_of(key);
  if (!victim) return;
  world_.kill(cluster_.broker(*victim));
  const Duration timeout = cluster_.node((*victim + 1) % 3)->context().config().raft.election_min;
  if (!world_.run_until([&] { return cluster_.leader_of(key).has_value(); }, timeout))
    blame(violated("I-Z3 relayed failover", "{}-0 has no leader {} ms after the kill of broker {}",
                   kRelayedTopic, timeout.ms(), *victim + 1));
  pass(2_s);
  world_.restart(cluster_.broker(*victim));
  pass(2_s);
}

void RelayRun::back_up() {
  run("relay/transactions", [this](Client& c) { return transact(c); });
  run("relay/backups", [this](Client& c) -> Result<> {
    for (const char* name : {"first", "second"}) {
      TRY(c.runtime.sleep_for(c.task, 1_ms * c.draws.draw_between(3'000, 4'000, "pause")));
      const TierReply made = TRY(admin::ask_tiers(
          c.task, c.view, {TierRequest::Action::kCreate, 60'000, name}, c.in(60_s)));
      if (!made.backups.at(0).is_whole || made.hold_ms > 100)
        blame(violated("I-Z4 relayed backups", "a backup holds commits up for {} ms, and lacks: {}",
                       made.hold_ms,
                       made.backups[0].is_whole ? "nothing" : made.backups[0].trouble));
    }
    writes_ = false;
    return {};
  });
  blame(await_clients());
}

void RelayRun::change() {
  run("relay/operator", [this](Client& c) -> Result<> {
    for (const char* value : {"false", "true"}) {
      TRY(client::Admin(c.view).alter_topic(c.task, kRelayedTopic,
                                            {{std::string(kRelayConfig), value}}, c.in(10_s)));
      rest(c, 500_ms);
    }
    return {};
  });
  pass(5_s);
  const auto stopped = static_cast<uint32_t>(draws_.draw(3, "which broker"));
  cluster_.stop(stopped, [this, stopped] { world_.restart(cluster_.broker(stopped)); });
  pass(3_s);
  judge_pause(2_s + store_.latency * 2, "a planned change");
}

void RelayRun::conclude() {
  writes_ = false;
  if (!look()) blame(await_clients());
  if (!look()) blame(cluster_.settle("relay"));
  for (int32_t partition = 0; partition < kRelayedPartitions && !look(); ++partition)
    spawn("relay/reader", [this, partition](Client& c) {
      repeat(
          c, Wait(world_, "relay", 30_s), 100_ms, [&] { return read_back(c, partition); },
          "a partition cannot be read");
    });
  if (!look()) blame(await_clients());
  const auto is_left = [](const auto& object) { return object.first.contains("/relay/"); };
  for (const Instant end = world_.now() + kSweepInterval * 3;
       std::ranges::any_of(store_.objects, is_left) && !look() && !world_.failure(); pass(1_s))
    if (world_.now() > end)
      blame(violated("I-Z5 relay leaves nothing", "the object {} stays in the bucket",
                     std::ranges::find_if(store_.objects, is_left)->first));
}

}  // namespace

std::optional<Violation> run_relay_drill(RelayDrill drill, World& world,
                                         std::map<std::string, uint64_t>& reached) {
  Stream& draws = world.stream(StreamKind::kKnobs, 1);
  ClusterOptions options;
  options.starts.assign(options.brokers, Duration{});
  for (uint32_t i = 0; i < options.brokers; ++i)
    options.shards.push_back(static_cast<uint32_t>(draws.draw_between(1, 2, "shards")));
  // Where two brokers share a rack, the relayed follower may lag behind the commits.
  const uint32_t racks = draws.hits(1, 3, "two racks") ? 2 : 3;
  NodeConfig& config = options.config;
  config.storage.wal_segment_bytes = 256_KiB;
  config.transactions.partitions = config.groups.offsets_partitions = 1;
  config.tier.relay = {.section_bytes_min = 64,
                       .object_bytes = draws.hits(1, 2, "small objects") ? 6_KiB : 8_MiB,
                       .object_life = 1_s,
                       .sweep_interval = kSweepInterval};
  std::optional<ClusterOptions> equipped;
  options.prepare = [&equipped](uint32_t i, Node& node) { equipped->prepare(i, node); };
  options.adjust = [&equipped, racks](uint32_t i, NodeConfig& own) {
    own.rack = std::to_string(i % racks);
    own.tier = equipped->config.tier;
  };
  // The store's machine comes last, so that the brokers' machines have the first numbers.
  SimCluster cluster(world, options);
  ObjectStore store(world);
  store.equip(equipped.emplace(ClusterOptions{.config = config}), "east");
  store.latency =
      1_ms * (draws.hits(1, 4, "a far bucket") ? 550 : draws.draw_between(30, 200, "latency"));
  RelayRun run(cluster, store);
  run.start();
  if (drill == RelayDrill::kBadBucket) run.fail_bucket();
  if (drill == RelayDrill::kDeadLeader) run.kill_leader();
  if (drill == RelayDrill::kBackup) run.back_up();
  if (drill == RelayDrill::kChanges) run.change();
  run.conclude();
  reached["relay drills"] = 1;
  return world.failure() ? world.failure() : run.look();
}

}  // namespace taffrail::sim
