// Goal: nodes find each other at new addresses, a restored backup and its original never meet, and
// seeds of different clusters are reported. Method: nodes that are started by hand, each time on a
// simulated machine and with seeds of the test's choice.
#include <gmock/gmock.h>

#include "broker/support/broker_world.h"
#include "controller/controller.h"

namespace taffrail::test {
namespace {

using testing::HasSubstr;
using testing::IsEmpty;

struct Addresses : testing::Test {
  using Hosts = std::vector<std::string>;

  struct Process {
    Process(Runtime& runtime, NodeConfig config) : node(runtime, std::move(config)) {}
    Node node;
    bool serving = false;
    Scope scope;
  };

  Addresses() {
    world.trace().keep_time_line(true);
    world.start(machine("client"));
  }

  sim::NodeId machine(const std::string& name) {
    if (!machines.contains(name)) machines[name] = world.add_node({.name = name});
    return machines.at(name);
  }

  /// Node `id` on the machine `name`. It advertises `host` if that is given.
  void start(int32_t id, const std::string& name, const Hosts& seeds, std::string host = {}) {
    if (host.empty()) host = name;
    NodeConfig config = small_config();
    config.id = BrokerId(id);
    config.listeners["PLAINTEXT"].bind = {host, 9092};
    config.internal.bind = {host, 9093};
    for (const std::string& seed : seeds) config.seeds.push_back({seed, 9093});
    world.start(machine(name), [this, name, config](Runtime& runtime) {
      auto process = std::make_shared<Process>(runtime, config);
      processes[name] = process;
      runtime.spawn(process->scope, "main", [p = process.get(), &runtime](Task& task) {
        const Result<> started = p->node.start(task);
        p->serving = started.has_value();
        if (!started && !task.cancelled()) runtime.stop_node(started.error().text());
      });
      return process;
    });
  }
  /// Nodes 1, 2 and so on.
  void start_all(const Hosts& names, const Hosts& seeds) {
    for (size_t i = 0; i < names.size(); ++i) start(static_cast<int32_t>(i) + 1, names[i], seeds);
  }
  void kill(const std::string& name) { world.kill(machine(name)); }
  /// Stops the node on `from`, and leaves both machines down.
  void copy(const std::string& from, const std::string& to) {
    kill(from);
    world.start(machine(from));
    copy_disk(world, machine(from), machine(to));
    kill(from);
  }

  bool serves(const std::string& name) {
    const auto process = processes[name].lock();
    return process && process->serving;
  }
  Node& node(const std::string& name) { return processes.at(name).lock()->node; }

  void talk(const std::string& name, const std::function<void(Wire&)>& body) {
    EXPECT_TRUE(world.run_fiber(machine("client"), [&](Task& task, Runtime& runtime) {
      auto socket = runtime.net().connect(task, {name, 9092}, runtime.now() + 10_s);
      ASSERT_TRUE(socket.has_value()) << socket.error().text();
      Wire wire(task, runtime, *std::move(socket));
      body(wire);
    }));
  }
  /// The brokers that the node on `name` lists for clients.
  Hosts listed_by(const std::string& name) {
    Hosts hosts;
    talk(name, [&](Wire& wire) {
      for (const auto& broker : wire.ask(protocol::MetadataRequest{}, 9).brokers)
        hosts.push_back(broker.host);
    });
    return hosts;
  }
  std::string troubles_of(const std::string& name) { return node(name).controller()->trouble(); }
  size_t count_lines(std::string_view text) {
    return static_cast<size_t>(std::ranges::count_if(
        world.trace().time_line(), [&](const auto& line) { return line.text.contains(text); }));
  }

  /// Whether all of `names` serve, hear each other, and list just each other, within half a minute.
  bool become_cluster(const Hosts& names) {
    const auto is_whole = [&](const std::string& name) {
      return serves(name) && listed_by(name) == names &&
             node(name).find_group(kMetadataPartition)->configuration().voters.size() >= 3 &&
             node(name).context().alive_brokers().size() == names.size();
    };
    for (const Instant end = world.now() + 30_s; world.now() < end; world.run_for(200_ms))
      if (std::ranges::all_of(names, is_whole)) return true;
    return false;
  }

  void create_topic(const std::string& name, int16_t replicas) {
    talk(name, [&](Wire& wire) {
      protocol::CreateTopicsRequest request;
      auto& topic = request.topics.emplace_back();
      topic.name = "t";
      topic.num_partitions = 1;
      topic.replication_factor = replicas;
      EXPECT_EQ(wire.ask(request, 7).topics.at(0).error_code, protocol::ErrorCode::kNone);
    });
  }
  /// Writes one record at whichever of `names` leads, and returns its offset; -1 if none takes it.
  int64_t write(const Hosts& names) {
    world.run_for(5_s);
    int64_t offset = -1;
    for (const std::string& name : names)
      talk(name, [&](Wire& wire) {
        const auto answer = wire.produce("t", batch_of({"v"}));
        if (answer.error_code == protocol::ErrorCode::kNone) offset = answer.base_offset.value;
      });
    return offset;
  }
  /// A cluster with one record.
  void found(const Hosts& names, const Hosts& seeds) {
    start_all(names, seeds);
    ASSERT_TRUE(become_cluster(names));
    create_topic(names[0], static_cast<int16_t>(names.size()));
    ASSERT_EQ(write(names), 0);
  }
  void TearDown() override {
    for (const sim::Stop& stop : world.stops())
      if (expected_stop.empty() || !stop.why.contains(expected_stop)) ADD_FAILURE() << stop.why;
    EXPECT_FALSE(world.failure().has_value());
  }

  const Hosts a{"a1", "a2", "a3"};
  const Hosts b{"b1", "b2", "b3"};
  const Hosts a_five{"a1", "a2", "a3", "a4", "a5"};
  const Hosts b_five{"b1", "b2", "b3", "b4", "b5"};
  std::string expected_stop;
  std::map<std::string, sim::NodeId> machines;
  std::map<std::string, std::weak_ptr<Process>> processes;
  sim::World world{1};
};

// The last two nodes keep their first seeds, of which none is left in the end.
TEST_F(Addresses, EverySeedIsReplacedInTurn) {
  found(a_five, a);
  Hosts now = a_five;
  for (size_t i = 0; i < 3; ++i) {
    world.power_cut(machine(a[i]));
    now[i] = b[i];
    start(static_cast<int32_t>(i) + 1, b[i], Hosts(now.begin(), now.begin() + 3));
    ASSERT_TRUE(become_cluster(now)) << b[i];
    EXPECT_EQ(write(now), static_cast<int64_t>(i) + 1);
  }
  // Node 4 shares no seed with node 3, but each has stored the address of the other.
  for (const char* name : {"a4", "a5", "b1", "b2"}) kill(name);
  world.restart(machine("b3"));
  for (const char* name : {"a4", "a5"}) world.restart(machine(name));
  EXPECT_TRUE(become_cluster({"b3", "a4", "a5"}));
}

TEST_F(Addresses, AllNodesMoveAtOnce) {
  found(a_five, a);
  for (const std::string& name : a_five) kill(name);
  for (size_t i = 0; i < 5; ++i) copy(a_five[i], b_five[i]);
  start_all(b_five, b);
  ASSERT_TRUE(become_cluster(b_five));
  EXPECT_EQ(write(b_five), 1);
}

TEST_F(Addresses, NodesTradeTheirAddresses) {
  found(a, a);
  for (const std::string& name : a) kill(name);
  for (const char* other : {"a2", "a3"})
    std::swap(world.disk(machine("a1")).image(), world.disk(machine(other)).image());
  const Hosts traded{"a2", "a3", "a1"};
  start_all(traded, a);
  ASSERT_TRUE(become_cluster(traded));
  EXPECT_EQ(write(traded), 1);
}

TEST_F(Addresses, NodesMoveOneAtATime) {
  found(a, a);
  Hosts now = a;
  for (size_t i = 0; i < 3; ++i) {
    copy(a[i], b[i]);
    now[i] = b[i];
    start(static_cast<int32_t>(i) + 1, b[i], now);
    ASSERT_TRUE(become_cluster(now)) << b[i];
    EXPECT_EQ(write(now), static_cast<int64_t>(i) + 1);
  }
}

// The first cannot be told from a restored backup, so it waits for the second.
TEST_F(Addresses, NodesMoveOneAtATimeWithTheirFinalSeeds) {
  found(a, a);
  copy("a1", "b1");
  start(1, "b1", b);
  EXPECT_EQ(write({"a2", "a3"}), 1);
  EXPECT_FALSE(serves("b1"));
  EXPECT_EQ(count_lines("name a running broker in its cluster.seeds"), 2u);
  copy("a2", "b2");
  start(2, "b2", b);
  ASSERT_TRUE(become_cluster({"b1", "b2"}));
  EXPECT_EQ(write({"b1", "b2"}), 2);
  copy("a3", "b3");
  start(3, "b3", b);
  ASSERT_TRUE(become_cluster(b));
  EXPECT_EQ(write(b), 3);
}

TEST_F(Addresses, ANodeThatBeganOnLoopbackIsJoined) {
  start(1, "a1", {"127.0.0.1"}, "127.0.0.1");
  ASSERT_TRUE(world.run_until([&] { return serves("a1"); }, 10_s));
  create_topic("a1", 1);
  kill("a1");
  start_all(a, a);
  ASSERT_TRUE(become_cluster(a));
  EXPECT_EQ(write(a), 0);
}

// The metadata of the backup names the machines of the original for every broker that has not
// started yet. The first node of the original is down, so nothing there contradicts the backup's.
TEST_F(Addresses, ABackupRunsBesideItsOriginal) {
  found(a_five, a);
  for (const std::string& name : a_five) kill(name);
  for (size_t i = 0; i < 5; ++i) copy(a_five[i], b_five[i]);
  start_all(a_five, a);
  ASSERT_TRUE(become_cluster(a_five));
  EXPECT_EQ(write(a_five), 1);
  kill("a1");
  const Hosts original(a_five.begin() + 1, a_five.end());
  EXPECT_EQ(write(original), 2);
  const size_t links = count_lines("at a2:9093 is up") + count_lines("at a5:9093 is up");

  start(1, "b1", b);
  world.run_for(20_s);
  EXPECT_FALSE(serves("b1"));
  for (const int32_t id : {2, 3}) start(id, b[static_cast<size_t>(id) - 1], b);
  ASSERT_TRUE(world.run_until([&] { return serves("b1"); }, 20_s));
  EXPECT_THAT(listed_by("b1"), testing::IsSubsetOf(b));
  ASSERT_TRUE(become_cluster(b));
  EXPECT_EQ(write(b), 1);
  // Neither a node that has registered its new address nor a new node dials the original.
  world.restart(machine("b1"));
  start(6, "b6", b);
  ASSERT_TRUE(become_cluster({"b1", "b2", "b3", "b6"}));
  for (const int32_t id : {4, 5}) start(id, b_five[static_cast<size_t>(id) - 1], b);
  ASSERT_TRUE(become_cluster({"b1", "b2", "b3", "b4", "b5", "b6"}));
  EXPECT_EQ(write(b_five), 2);

  EXPECT_EQ(count_lines("at a2:9093 is up") + count_lines("at a5:9093 is up"), links);
  world.restart(machine("a1"));
  ASSERT_TRUE(become_cluster(a_five));
  EXPECT_EQ(write(a_five), 3);
}

// Node 2 starts again, cannot reach the moved node, and dials the seed at which the old copy
// starts.
TEST_F(Addresses, AnOldCopyIsRefusedAlthoughASeedDialsIt) {
  found(a, a);
  copy("a3", "b3");
  start(3, "b3", a);
  ASSERT_TRUE(become_cluster({"a1", "a2", "b3"}));
  kill("a2");
  EXPECT_EQ(write({"a1", "b3"}), 1);
  kill("a1");
  world.block(machine("a2"), machine("b3"));
  start(2, "a2", a);
  world.run_for(2_s);
  expected_stop = "node 3 runs already at b3:9093";
  start(3, "a3", a);
  world.run_for(10_s);
  EXPECT_EQ(world.stops().size(), 1u);
  world.heal();
  start(1, "a1", a);
  ASSERT_TRUE(become_cluster({"a1", "a2", "b3"}));
  EXPECT_EQ(write({"a1", "a2", "b3"}), 2);
}

TEST_F(Addresses, AnOldCopyWaitsWhileOthersReachTheMovedNode) {
  found(a, a);
  copy("a3", "b3");
  start(3, "b3", a);
  ASSERT_TRUE(become_cluster({"a1", "a2", "b3"}));
  world.block(machine("a3"), machine("b3"));
  expected_stop = "node 3 runs already at b3:9093";
  start(3, "a3", a);
  world.run_for(30_s);
  EXPECT_FALSE(serves("a3"));
  EXPECT_TRUE(become_cluster({"a1", "a2", "b3"}));
  world.heal();
  world.run_for(10_s);
  EXPECT_EQ(world.stops().size(), 1u);
}

TEST_F(Addresses, AnOldCopyIsRefusedAlthoughItsFirstSeedMissedTheMove) {
  found(a, a);
  copy("a3", "b3");
  for (const char* other : {"a2", "b3"}) {
    world.block(machine("a1"), machine(other));
    world.block(machine(other), machine("a1"));
  }
  start(3, "b3", a);
  ASSERT_TRUE(world.run_until([&] { return serves("b3"); }, 30_s));
  expected_stop = "node 3 runs already at b3:9093";
  start(3, "a3", a);
  world.run_for(10_s);
  EXPECT_EQ(world.stops().size(), 1u);
  EXPECT_EQ(count_lines("broker 3 serves"), 2u) << "the first run, and the moved one";
}

// The backup stores the address of the node that was not restored.
TEST_F(Addresses, ABackupDoesNotGreetAnEmptyNodeOfItsOriginal) {
  found(a, a);
  for (const std::string& name : a) kill(name);
  for (size_t i = 0; i < 2; ++i) copy(a[i], b[i]);
  world.wipe(machine("a3"));
  machine("b3");
  start_all({"b1", "b2"}, b);
  start(3, "a3", a);
  world.run_for(10_s);
  start_all({"a1", "a2"}, a);
  ASSERT_TRUE(become_cluster(a));
  EXPECT_EQ(count_lines("at a3:9093 is up"), 4u) << "from nodes 1 and 2, in each of their runs";
  EXPECT_EQ(write(a), 1);
}

TEST_F(Addresses, ABackupMayRunOnTheMachineOfADecommissionedBroker) {
  const Hosts four{"a1", "a2", "a3", "a4"};
  const Hosts restored{"b1", "b2", "b3", "a4"};
  start_all(four, a);
  ASSERT_TRUE(become_cluster(four));
  for (const std::string& name : four) kill(name);
  for (size_t i = 0; i < 4; ++i) copy(four[i], b_five[i]);
  start_all(four, a);
  ASSERT_TRUE(become_cluster(four));
  kill("a4");
  world.run_for(10_s);
  talk("a1", [](Wire& wire) {
    EXPECT_EQ(wire.ask(protocol::UnregisterBrokerRequest{BrokerId(4), {}}, 0).error_code,
              protocol::ErrorCode::kNone);
  });
  world.run_for(30_s);
  const size_t links = count_lines("at a4:9093 is up");

  std::swap(world.disk(machine("a4")).image(), world.disk(machine("b4")).image());
  start_all(restored, b);
  ASSERT_TRUE(become_cluster(restored));
  world.run_for(10_s);
  EXPECT_EQ(count_lines("at a4:9093 is up"), links + 3) << "one link from each restored node";
}

// The backup's metadata has the present addresses, and the new node's has the former ones.
TEST_F(Addresses, ANewDiskDoesNotDialABackupOnTheFormerMachines) {
  found(a, a);
  for (size_t i = 0; i < 3; ++i) copy(a[i], b[i]);
  start_all(b, b);
  ASSERT_TRUE(become_cluster(b));
  for (const std::string& name : a) world.wipe(machine(name));
  for (const std::string& name : b) kill(name);
  for (size_t i = 0; i < 2; ++i) copy(b[i], a[i]);
  world.wipe(machine("b3"));
  for (const Hosts& names : {a, b}) start_all({names[0], names[1]}, names);
  world.run_for(10_s);
  const size_t links = count_lines("at a1:9093 is up") + count_lines("at a2:9093 is up");
  start(3, "b3", b);
  ASSERT_TRUE(become_cluster(b));
  EXPECT_EQ(count_lines("at a1:9093 is up") + count_lines("at a2:9093 is up"), links);
}

TEST_F(Addresses, AnOldCopyIsRefusedAlthoughItsNetworkComesUpLate) {
  found(a, a);
  copy("a3", "b3");
  start(3, "b3", a);
  ASSERT_TRUE(become_cluster({"a1", "a2", "b3"}));
  world.isolate(machine("a3"));
  expected_stop = "node 3 runs already at b3:9093";
  start(3, "a3", a);
  world.run_for(20_s);
  world.heal();
  world.run_for(20_s);
  EXPECT_EQ(count_lines("broker 3 serves"), 2u) << "the first run, and the moved one";
  EXPECT_TRUE(become_cluster({"a1", "a2", "b3"}));
}

// The moved node is paused, so the copy's check cannot end, and only the copy can speak as node 3.
TEST_F(Addresses, AnOldCopyIsNotHeardWhileItsCheckLasts) {
  found(a, a);
  copy("a3", "b3");
  start(3, "b3", a);
  ASSERT_TRUE(become_cluster({"a1", "a2", "b3"}));
  world.isolate(machine("a3"));
  expected_stop = "node 3 runs already at b3:9093";
  start(3, "a3", a);
  world.run_for(20_s);
  const size_t links = count_lines("at a1:9093 is up");
  world.heal();
  world.pause(machine("b3"));
  world.run_for(20_ms);
  const auto last_heard = [&] { return node("a1").context().driver()->last_heard(BrokerId(3)); };
  const std::optional<Instant> heard = last_heard();
  ASSERT_TRUE(heard.has_value());
  world.run_for(2200_ms);
  ASSERT_GT(count_lines("at a1:9093 is up"), links) << "the copy has dialled node 1";
  EXPECT_TRUE(last_heard() <= heard);
  world.resume(machine("b3"));
  world.run_for(20_s);
  EXPECT_EQ(world.stops().size(), 1u);
  EXPECT_TRUE(become_cluster({"a1", "a2", "b3"}));
}

TEST_F(Addresses, ABareMajorityRestartsInAnyOrder) {
  found(a, a);
  for (const Hosts& two : {Hosts{"a1", "a2"}, Hosts{"a3", "a1"}, Hosts{"a2", "a3"}}) {
    for (const std::string& name : a) kill(name);
    world.restart(machine(two[0]));
    world.run_for(5_s);
    world.restart(machine(two[1]));
    EXPECT_TRUE(world.run_until([&] { return serves(two[0]) && serves(two[1]); }, 10_s)) << two[0];
  }
}

// The new disks cannot answer the survivor's check.
TEST_F(Addresses, ALoneSurvivorNamesTheRemedyWhileItsCheckLasts) {
  found(a, a);
  for (const std::string& name : a) kill(name);
  for (const char* name : {"a2", "a3"}) world.wipe(machine(name));
  start_all(a, a);
  world.run_for(30_s);
  EXPECT_EQ(count_lines("start this broker with --unclean"), 1u);
}

// Node 2 has not registered yet, and needs the vote of node 1 to do so.
TEST_F(Addresses, AFounderRestartsBeforeTheFirstElection) {
  start_all(a, a);
  ASSERT_TRUE(world.run_until([&] { return count_lines(": founded") > 0; }, 10_s));
  kill("a3");
  ASSERT_TRUE(world.run_until([&] { return count_lines("founded with others") > 0; }, 10_s));
  kill("a1");
  world.restart(machine("a1"));
  EXPECT_TRUE(world.run_until([&] { return serves("a1") && serves("a2"); }, 20_s));
}

TEST_F(Addresses, ASeedThatPassesToAnotherClusterIsReported) {
  found(a, a);
  copy("a3", "b3");
  start(3, "b3", a);
  ASSERT_TRUE(become_cluster({"a1", "a2", "b3"}));
  world.wipe(machine("a3"));
  start(7, "a3", {"a3"});
  world.run_for(30_s);
  EXPECT_THAT(troubles_of("a1"), HasSubstr("the seeds belong to different clusters"));
}

TEST_F(Addresses, SeedsOfDifferentClustersAreReportedAndNotJoined) {
  for (size_t i = 0; i < 3; ++i) start(static_cast<int32_t>(i) + 1, a[i], {a[i]});
  world.run_for(10_s);
  for (const std::string& name : a) kill(name);
  start_all(a, a);
  start(4, "a4", a);
  world.run_for(30_s);
  for (const std::string& name : a) {
    EXPECT_THAT(troubles_of(name), HasSubstr("the seeds belong to different clusters"));
    EXPECT_THAT(troubles_of(name), HasSubstr("empty their data directories"));
  }
  EXPECT_FALSE(serves("a4"));
  EXPECT_GE(count_lines("a1:9093 and a2:9093 belong to different clusters"), 1u);

  for (const char* name : {"a2", "a3"}) world.wipe(machine(name));
  for (const char* name : {"a2", "a3"}) world.restart(machine(name));
  ASSERT_TRUE(become_cluster({"a1", "a2", "a3", "a4"}));
  world.run_for(15_s);
  EXPECT_THAT(troubles_of("a1"), IsEmpty());
}

}  // namespace
}  // namespace taffrail::test
