// The queue of the group "g" on three replicas, with a host that the test controls.
#pragma once

#include <deque>

#include "partition/queues/queues.h"
#include "partition/support/partition_world.h"

namespace taffrail::test {

struct QueueSettings {
  struct Host final : QueueHost {
    explicit Host(QueueSettings& s) : settings(s) {}
    queue::Config config_of(std::string_view) override { return settings.group_config; }
    Result<ByteCount> dead_letter_bytes_max(std::string_view) override { return 1_MiB; }
    Result<> write_dead_letters(Task&, DeadLetters sent) override {
      if (settings.refuses_letters) return fail(Errc::kUnavailable, "the topic has no leader");
      settings.letters.push_back(std::move(sent.batch));
      return {};
    }
    Result<> report_use(Task&, PartitionKey, std::string, int64_t) override { return {}; }
    Result<> take_census(Task&, PartitionKey, std::vector<uint64_t>) override { return {}; }
    QueueSettings& settings;
  };

  queue::Config group_config;
  bool refuses_letters = false;
  std::vector<Slice> letters;
  std::deque<Host> hosts;
};

// The settings are the first base, so that the hosts outlive the brokers.
class QueueWorld : public QueueSettings, public PartitionWorld {
 public:
  using Type = queue::AcknowledgeType;

  explicit QueueWorld(uint64_t seed, const ConfigMap& configs = {},
                      uint64_t snapshot_entries = 10'000)
      : PartitionWorld(seed, configs, snapshot_entries) {
    attach();
    EXPECT_TRUE(order({.start = QueueOrder::Start::kEarliest}));
  }

  /// Gives each running replica a new host. Call after a restart.
  void attach() {
    for (uint32_t i = 0; i < 3; ++i)
      if (replica(i) != nullptr)
        on(i, [&](Task&, Runtime&) { replica(i)->queues().set_host(hosts.emplace_back(*this)); });
  }
  void reconfigure() {
    with_leader([](Task&, Runtime&, Queues& queues) { queues.on_config_change(); });
  }
  void cut_power() {
    world.power_cut_all();
    for (uint32_t i = 0; i < 3; ++i) world.restart(cluster.broker(i));
    ASSERT_TRUE(cluster.await_serving(60_s));
    settle();
    attach();
  }
  /// Runs `body` on the leader, once that is ready.
  void with_leader(const std::function<void(Task&, Runtime&, Queues&)>& body) {
    ASSERT_TRUE(world.run_until(
        [&] { return leader() && replica(*leader())->log_start_is_current(); }, 60_s));
    const uint32_t broker = *leader();
    on(broker,
       [&](Task& task, Runtime& runtime) { body(task, runtime, replica(broker)->queues()); });
  }

  /// One batch, with a record for each letter as its key.
  void produce(std::string_view keys, size_t value_bytes = 1) {
    BatchBuilder builder;
    const int64_t now = wall_ms(*leader());
    for (const char key : keys)
      builder.add(now, std::string(1, key), std::string(value_bytes, 'v'));
    ASSERT_FALSE(write(*leader(), builder.finish()));
    world.run_for(1_ms);
  }

  /// The group, the serial and the coordinator's entry are new ones unless they are given.
  Queued<Offset> order(QueueOrder given) {
    ++orders;
    if (given.group.empty()) given.group = "g";
    if (given.serial == 0) given.serial = orders;
    if (given.coordinator.applied == EntryId{})
      given.coordinator.applied = {LogIndex(orders), Term(1)};
    Queued<Offset> start;
    with_leader([&](Task& task, Runtime& runtime, Queues& queues) {
      start = [&]() -> Queued<Offset> {
        const QueueOrdered ordered = TRY(queues.order(task, given));
        TRY(queues.wait(task, ordered.ticket, runtime.now() + 5_s));
        return ordered.start;
      }();
    });
    return start;
  }

  static queue::FetchLimits up_to(int64_t records) { return {records, true, 1_MiB}; }
  static std::vector<queue::Acknowledgement> of(int64_t first, int64_t last, Type type) {
    return {{Offset(first), Offset(last), {static_cast<int8_t>(type)}}};
  }
  /// "0..4 5x2", where the delivery count follows an x unless it is 1; or "fault".
  static std::string fetch(Task& task, Runtime& runtime, Queues& queues, std::string_view member,
                           int64_t records) {
    const Queued<QueueDelivery> got = queues.acquire(task, "g", member, up_to(records));
    if (!got || !queues.wait(task, got->ticket, runtime.now() + 5_s)) return "fault";
    std::string out;
    for (const auto& [span, deliveries] : got->acquired) {
      out += (out.empty() ? "" : " ") + std::to_string(span.first.value);
      if (span.size() > 1) out += ".." + std::to_string(span.end.value - 1);
      if (deliveries != 1) out += "x" + std::to_string(deliveries);
    }
    return out;
  }
  std::string take(std::string_view member, int64_t records = 500) {
    std::string out;
    with_leader([&](Task& task, Runtime& runtime, Queues& queues) {
      out = fetch(task, runtime, queues, member, records);
    });
    return out;
  }
  Queued<> acknowledge(std::string_view member, int64_t first, int64_t last, Type type) {
    Queued<> done;
    with_leader([&](Task& task, Runtime& runtime, Queues& queues) {
      const Queued<QueueTicket> ticket =
          queues.acknowledge("g", member, of(first, last, type), true);
      done = ticket ? queues.wait(task, *ticket, runtime.now() + 5_s)
                    : Queued<>(std::unexpected(ticket.error()));
    });
    return done;
  }
  QueueDescription describe() {
    QueueDescription out;
    with_leader([&](Task&, Runtime&, Queues& queues) {
      const Queued<QueueDescription> described = queues.describe("g");
      ASSERT_TRUE(described) << described.error().message;
      out = *described;
    });
    return out;
  }
  void expect_equal_tables() {
    settle();
    world.run_for(1_s);
    for (uint32_t i = 1; i < 3; ++i)
      EXPECT_TRUE(replica(i)->queues().table() == replica(0)->queues().table()) << i;
  }

  int64_t orders = 0;
};

template <class T>
std::optional<QueueFault> fault_in(const Queued<T>& result) {
  return result ? std::nullopt : std::optional(result.error().what);
}

}  // namespace taffrail::test
