// Goal: pipes lose, double and reorder nothing, whatever happens to them and to the brokers.
// Method: three pipes of one group follow a transactional producer on three brokers, under faults
// that a seed draws, some of them aimed at commits. An oracle then compares the logs. Other seeds
// run with --gtest_random_seed=N.
#include <fmt/core.h>

#include <set>

#include "client/producer/transactional_producer.h"
#include "pipe/support/pipe_world.h"

namespace taffrail::test {
namespace {

constexpr uint32_t kTroubledPipes = 3;
constexpr uint32_t kTroubledBrokers = 3;
constexpr int32_t kOutputPartitions = 3;
constexpr size_t kOutputBytesMax = 3000;

class TroubledRun {
 public:
  explicit TroubledRun(uint64_t seed)
      : w(kTroubledBrokers, seed),
        world_(w.world),
        draws_(world_.stream(sim::StreamKind::kFault, 1000)) {}

  void play() {
    w.create("in", 4);
    w.create("out", kOutputPartitions, {{"max.message.bytes", std::to_string(kOutputBytesMax)}});
    w.create("errors", 2);
    is_static_ = draws_.hits(1, 3, "static members");
    for (uint32_t i = 0; i < kTroubledPipes; ++i) restart(i);
    world_.spawn(w.client_machine(), "feeder", [this](Task& t, Runtime& r) { feed(t, r); });
    world_.on_note = [this](const NoteKind& kind, sim::NodeId node, Task*) { aim(kind, node); };
    for (int step = 0; step < 30; ++step) {
      world_.run_for(millis(1500));
      for (uint32_t i = 0; i < kTroubledPipes; ++i) supervise(i);
      if (draws_.hits(1, 4, "at a broker"))
        disturb_broker();
      else if (draws_.hits(1, 3, "at a pipe"))
        disturb_pipe(static_cast<uint32_t>(draws_.draw(kTroubledPipes, "pipe")));
    }
    world_.on_note = nullptr;
    is_over_ = true;
    world_.run_for(15_s);  // Every fault ends by itself, and so does every transaction.
    ASSERT_TRUE(is_fed_);
    const Result<> drained = w.drain(options(kTroubledPipes));
    ASSERT_TRUE(drained) << drained.error().text();
    for (uint32_t i = 0; i < kTroubledPipes; ++i) supervise(i);
    judge();
  }

  PipeWorld w;

 private:
  Duration millis(uint64_t max) { return Duration::from_ms(draws_.draw_between(1, max, "time")); }

  pipe::Options options(uint32_t i) const {
    pipe::Options options = PipeWorld::options();
    options.errors = "errors";
    if (is_static_) options.instance = fmt::format("pipe{}", i);
    return options;
  }
  void restart(uint32_t i) { runs_[i] = w.start(i, options(i)); }

  // A pipe may fail only while it looks up its topics at the start, or when a delayed join takes
  // its instance id.
  void supervise(uint32_t i) {
    if (!runs_[i]->outcome || world_.paused(w.machine(i))) return;
    if (const Result<>& outcome = *runs_[i]->outcome; !outcome) {
      const Errc code = outcome.error().code;
      const bool at_start =
          runs_[i]->reports.empty() &&
          (code == Errc::kUnavailable || code == Errc::kTimedOut || code == Errc::kClosed);
      EXPECT_TRUE(at_start || (is_static_ && code == Errc::kFenced)) << outcome.error().text();
    }
    restart(i);
  }

  client::Record draw_record(int64_t number, WallTime now) {
    const uint64_t kind = draws_.draw(100, "kind");
    client::Record record{std::nullopt,
                          fmt::format("{} {}",
                                      kind < 30   ? "drop"
                                      : kind < 35 ? "fail"
                                                  : "pass",
                                      number),
                          {{"number", std::to_string(number)}},
                          now.ms - number};
    if (kind == 99) record.value->append(kOutputBytesMax, '.');
    if (kind == 98) record.value.reset();
    if (draws_.hits(2, 3, "has a key")) record.key = std::to_string(draws_.draw(20, "key"));
    return record;
  }

  void feed(Task& task, Runtime& runtime) {
    client::Cluster kafka(runtime, w.bootstrap());
    client::TransactionalProducer producer(
        kafka, {.id = "feeder", .timeout = 3_s, .producer = {.delivery_timeout = 2_s}});
    const int64_t grows_at = draws_.draw_between(0, 2000, "grows at");
    int64_t number = 0;
    int32_t partitions = 4;
    for (bool is_ready = false; !is_over_ && runtime.sleep_for(task, millis(150));) {
      const Instant deadline = runtime.now() + 4_s;
      if (number >= grows_at && partitions == 4) {
        (void)client::Admin(kafka).grow_topic(task, "in", 6, deadline);
        (void)kafka.refresh(task, {"in"}, deadline);
        partitions = kafka.partition_count(task, "in", deadline).value_or(4);
      }
      is_ready = (is_ready || producer.init(task, deadline)) && producer.begin();
      if (!is_ready) continue;
      for (int64_t left = draws_.draw_between(1, 12, "records"); left > 0; --left) {
        const auto partition = static_cast<int32_t>(draws_.draw(partitions, "partition"));
        (void)producer.send(task, "in", partition, draw_record(number++, runtime.wall_now()), 0,
                            deadline);
      }
      is_ready = (draws_.hits(5, 6, "commits") && producer.commit(task, deadline)) ||
                 producer.abort(task, deadline);
    }
    producer.close(task);
    kafka.close(task);
    is_fed_ = true;
  }

  void aim(const NoteKind& kind, sim::NodeId node) {
    const bool hits = kind.name() == "pipe.commit"  ? draws_.hits(1, 20, "at a commit")
                      : kind.name() == "pipe.begin" ? draws_.hits(1, 2, "at the first commit")
                                                    : false;
    if (hits)
      world_.after(millis(12), [this, i = node.value - w.machine(0).value] { disturb_pipe(i); });
  }

  void pause_for_a_while(sim::NodeId node) {
    world_.pause(node);
    world_.after(millis(4000), [this, node] {
      if (world_.paused(node)) world_.resume(node);
    });
  }
  void block_for_a_while(sim::NodeId from, sim::NodeId to, Duration time) {
    world_.block(from, to);
    world_.after(time, [this, from, to] { world_.unblock(from, to); });
  }

  void disturb_pipe(uint32_t i) {
    const sim::NodeId node = w.machine(i);
    if (world_.paused(node)) return;
    const uint64_t fault = draws_.draw(8, "fault");
    const Duration time = millis(4000);
    if (fault == 0) return restart(i);
    if (fault == 1) return w.stop(i, runs_[i]);
    if (fault == 2 || fault == 3) return pause_for_a_while(node);
    for (uint32_t b = 0; b < kTroubledBrokers; ++b) {
      if (draws_.hits(1, 4, "spares this broker")) continue;
      if (fault == 4) block_for_a_while(w.broker(b), node, time);  // Only responses are held.
      if (fault == 5) block_for_a_while(node, w.broker(b), time);
      if (fault == 6) world_.net().reset_connections(node.value, w.broker(b).value, draws_);
      if (fault == 7) world_.net().black_hole(node.value, w.broker(b).value);
    }
  }

  void disturb_broker() {
    const auto b = static_cast<uint32_t>(draws_.draw(kTroubledBrokers, "broker"));
    const sim::NodeId node = w.broker(b);
    if (!world_.up(node) || world_.paused(node)) return;
    const uint64_t fault = draws_.draw(4, "fault");
    const Duration time = millis(3000);
    if (fault == 0) return pause_for_a_while(node);
    if (fault == 1) {
      for (uint32_t other = 1; other < kTroubledBrokers; ++other) {
        block_for_a_while(node, w.broker((b + other) % kTroubledBrokers), time);
        block_for_a_while(w.broker((b + other) % kTroubledBrokers), node, time);
      }
      return;
    }
    if (fault == 2) world_.kill(node);
    if (fault == 3) world_.power_cut(node);
    world_.after(time, [this, node] { world_.restart(node); });
  }

  /// A committed input record that must have a result.
  struct Due {
    int32_t partition = 0;
    client::ConsumedRecord record;
    std::string topic;
  };

  void judge() {
    std::map<std::string, Due> due;  // By the header "number".
    int32_t partition = 0;
    for (const auto& records : w.read("in")) {
      for (const client::ConsumedRecord& record : records) {
        const std::string value = record.value.value_or("");
        const bool fails = value.starts_with("fail") || value.size() > kOutputBytesMax;
        if (!value.starts_with("drop"))
          due[*record.headers[0].value] = {partition, record, fails ? "errors" : "out"};
      }
      ++partition;
    }
    ASSERT_GT(due.size(), 20u);
    ASSERT_NO_FATAL_FAILURE(take_results("out", due));
    ASSERT_NO_FATAL_FAILURE(take_results("errors", due));
    ASSERT_EQ(due.size(), 0u) << "record " << due.begin()->first << " has no result";
  }

  void take_results(const std::string& topic, std::map<std::string, Due>& due) {
    const auto partitions = w.read(topic);
    const auto count = static_cast<int32_t>(partitions.size());
    for (int32_t p = 0; p < count; ++p) {
      std::map<int32_t, int64_t> next;  // By input partition.
      for (const client::ConsumedRecord& result : partitions[p]) {
        const std::string& number = *result.headers[0].value;
        const auto found = due.extract(number);
        ASSERT_TRUE(found) << "record " << number << " is doubled, or should have no result";
        const auto& [from, input, due_in] = found.mapped();
        ASSERT_EQ(due_in, topic) << number;
        ASSERT_TRUE(result.key == input.key && result.value == input.value) << number;
        ASSERT_TRUE(topic == "errors" || result.timestamp_ms == input.timestamp_ms) << number;
        ASSERT_EQ(p, input.key ? client::partition_of_key(*input.key, count) : from % count);
        ASSERT_GE(input.offset.value, std::exchange(next[from], input.offset.value + 1))
            << "record " << number << " is out of order";
      }
    }
  }

  sim::World& world_;
  sim::Stream& draws_;
  std::shared_ptr<PipeRun> runs_[kTroubledPipes];
  bool is_static_ = false;
  bool is_over_ = false;
  bool is_fed_ = false;
};

TEST(ExactlyOnce, HoldsUnderFaults) {
  constexpr uint64_t kSeeds = 12;
  const uint64_t first = kSeeds * GTEST_FLAG_GET(random_seed);
  std::map<std::string, uint64_t> reached = {{"pipe.retry", 0}, {"pipe.abort", 0}};
  for (uint64_t seed = first; seed < first + kSeeds; ++seed) {
    SCOPED_TRACE(fmt::format("seed {}", seed));
    TroubledRun run(seed);
    run.play();
    if (HasFailure()) return;
    for (auto& [note, count] : reached) count += run.w.noted(note);
  }
  for (const auto& [note, count] : reached) EXPECT_GT(count, kSeeds / 3) << note;
}

}  // namespace
}  // namespace taffrail::test
