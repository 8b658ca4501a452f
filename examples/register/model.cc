// Puts the register into the simulator: its scenarios, its clients and its oracle.
#include <algorithm>
#include <sstream>

#include "cli/sim/sim_main.h"
#include "register.h"
#include "sim/explore/story.h"
#include "sim/faults/nemesis.h"

namespace example {
namespace {

using namespace taffrail::sim;

// The machines are the replicas, a writer and a reader.
const std::vector<std::string> kReplicas = {"n1", "n2", "n3"};
constexpr uint32_t kMachines = 5;
constexpr Duration kFaultsEnd = 2_s;
constexpr int64_t kOperations = 40;

/// The oracle: a read returns at least the number of every operation that ended before it began.
class Clients {
 public:
  Clients(World& world, RunResult& result) : world_(world), result_(result) {}

  Result<> run(Task& task, Runtime& runtime, const std::string& name, int64_t operations) {
    for (int64_t count = 1; count <= operations; ++count) {
      const Completed before = highest_;
      ++result_.sent;
      int64_t value = count;
      if (name == "writer")
        TRY(write(task, runtime, kReplicas, value));
      else
        value = TRY(read(task, runtime, kReplicas));
      ++result_.acked;
      const std::string fact =
          fmt::format("{} {}", name == "writer" ? "has written" : "reads", value);
      if (value > highest_.value) highest_ = {value, name, fact, world_.now()};
      if (name == "reader" && value < before.value)
        world_.fail_run(violated("stale-read", "a read returned {} after {}", value, before.value)
                            .about(number(before.value))
                            .seen(before.client, before.fact, before.at)
                            .seen(name, fact));
      TRY(runtime.sleep_for(task, name == "writer" ? 50_ms : 30_ms));
    }
    return {};
  }

 private:
  struct Completed {
    int64_t value = 0;
    std::string client;
    std::string fact;
    Instant at;
  };
  World& world_;
  RunResult& result_;
  Completed highest_;
};

class RegisterTrial final : public Trial {
 public:
  RegisterTrial(uint64_t seed, int64_t writes, std::vector<Fault> faults)
      : seed_(seed), writes_(writes), faults_(std::move(faults)) {}

  uint64_t seed() const override { return seed_; }
  std::string print() const override {
    return fmt::format("seed {} writes {}\n{}", seed_, writes_, print_faults(faults_));
  }
  std::string replay_command() const override { return fmt::format("register replay {}", seed_); }
  const std::vector<Fault>& faults() const override { return faults_; }
  TrialPtr with_faults(std::vector<Fault> faults) const override {
    return std::make_shared<RegisterTrial>(seed_, writes_, std::move(faults));
  }
  TrialPtr simpler(size_t step) const override {
    if (step > 1) return nullptr;
    const int64_t fewer = step == 0 ? writes_ / 2 : writes_ - 1;
    return std::make_shared<RegisterTrial>(seed_, std::max<int64_t>(fewer, 1), faults_);
  }

  RunResult run(const RunOptions& options) const override {
    RunResult result;
    const std::unique_ptr<World> world = World::drawn(seed_, options.stacks);
    observe(*world, options);
    world->set_replay_token(replay_command());
    std::vector<NodeId> machines;
    for (const std::string& name : kReplicas) {
      machines.push_back(world->add_node({.name = name}));
      world->start(machines.back(), start_replica);
    }
    Clients clients(*world, result);
    int running = 0;
    for (const std::string name : {"writer", "reader"}) {
      machines.push_back(world->add_node({.name = name}));
      world->start(machines.back());
      ++running;
      world->spawn(machines.back(), name, [&, name](Task& task, Runtime& runtime) {
        if (clients.run(task, runtime, name, name == "writer" ? writes_ : 2 * kOperations))
          --running;
      });
    }
    Nemesis nemesis(*world, machines, faults_, {.servers = 3});
    nemesis.on_trigger = [&](const Fault& fault) { result.struck.push_back(fault.id); };
    nemesis.release();

    if (!world->run_until([&] { return running == 0; }, kFaultsEnd + 120_s))
      world->fail_run(violated("liveness", "the clients have not finished"));
    result.violation = world->failure();
    if (result.violation) result.violation->at = world->now();
    result.reached["power cuts"] =
        nemesis.took_effect(FaultKind::kPowerCut) + nemesis.took_effect(FaultKind::kPowerCutAll);
    if (options.time_line)
      result.time_line = time_line_of(world->trace(), result.violation, options.shown);
    read_world(*world, result);
    return result;
  }

 private:
  const uint64_t seed_;
  const int64_t writes_;
  const std::vector<Fault> faults_;
};

class RegisterModel final : public Model {
 public:
  std::string command() const override { return "register"; }
  std::vector<DeclaredCounter> counters(const Choices&) const override {
    return {{.name = "power cuts", .one_in = 10}};
  }

  TrialPtr draw(uint64_t seed, const Choices&) const override {
    Trace trace;
    Tape tape(seed, trace);
    // The register does not promise to survive damaged disks.
    const Profile profile = {
        .servers = 3, .clients = 2, .heal_at = Instant{} + kFaultsEnd, .damage = false};
    return std::make_shared<RegisterTrial>(seed, kOperations, expand(profile, tape));
  }

  Result<TrialPtr> parse(std::string_view text, std::vector<std::string>&) const override {
    const std::string head(text.substr(0, text.find('\n')));
    std::istringstream words(head);
    std::string first, third;
    uint64_t seed = 0;
    uint32_t writes = 0;
    words >> first >> seed >> third >> writes;
    if (head != fmt::format("seed {} writes {}", seed, writes))
      return fail(Errc::kInvalid, "line 1: expected \"seed NUMBER writes NUMBER\"");
    std::vector<Fault> faults = TRY(parse_faults(text.substr(head.size())));
    for (const Fault& fault : faults)
      if (std::ranges::any_of(fault.nodes, [](uint32_t node) { return node >= kMachines; }))
        return fail(Errc::kInvalid, fmt::format("fault {}: there are only 5 machines", fault.id));
    return std::make_shared<RegisterTrial>(seed, writes, std::move(faults));
  }
};

}  // namespace
}  // namespace example

int main(int argc, char** argv) {
  return taffrail::cli::sim_main(argc, argv, example::RegisterModel());
}
