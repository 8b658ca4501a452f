#include "sim/kafka/outside/stage.h"

#include "base/text/quantity.h"
#include "controller/controller.h"
#include "schema/schema.h"

namespace taffrail::sim::outside {
namespace {

// In the order of Entrance.
constexpr uint16_t kInnerPorts[] = {9094, 9095, 8081};

// In the order of Stage::Cost.
constexpr std::pair<uint64_t, const char*> kCostLimits[] = {
    {kSentBytesMax, "16 MiB of requests"}, {kRequestsMax, "20,000 requests"},
    {200'000, "200,000 records"},          {64_MiB, "64 MiB of decompressed records"},
    {128_MiB, "128 MiB of responses"},     {48_MiB, "48 MiB of events in its journal"}};

Knobs knobs_for(const RunSpec& spec) {
  Knobs knobs;
  knobs.clock.wall_start = {std::max<int64_t>(spec.wall_start.ms - kBootTime.ms(), 1000)};
  return knobs;
}

NodeConfig served_config() {
  NodeConfig config;
  config.groups.initial_rebalance_delay = config.groups.streams.initial_rebalance_delay = {};
  // The audit notes the state of every partition at every request, and disks are kept in memory.
  config.groups.offsets_partitions = config.transactions.partitions = 3;
  config.storage.wal_segment_bytes = 256_KiB;
  config.gateway.listener = "PLAINTEXT";
  return config;
}

ClusterOptions served_cluster(const RunSpec& spec) {
  ClusterOptions options{.brokers = kBrokers, .clients = 0, .config = served_config()};
  options.adjust = [&spec](uint32_t i, NodeConfig& config) {
    config.listeners["APPLICATION"] = {{node_name(i), kInnerPorts[0]}, {spec.host, spec.ports[i]}};
    if (spec.spared_ports[i] == 0) return;
    config.listeners["SPARED"] = {{node_name(i), kInnerPorts[1]},
                                  {spec.host, spec.spared_ports[i]}};
  };
  return options;
}

World& observed(World& world, const RunOptions& options) {
  observe(world, options);
  world.set_replay_token("taffrail sim replay, with the journal of this run");
  return world;
}

}  // namespace

// The gateway parses users' schemas, which need large stacks.
Stage::Stage(RunSpec given, const RunOptions& options)
    : spec(std::move(given)),
      world(spec.seed.value_or(0), knobs_for(spec),
            std::make_shared<StackPool>(schema::kStackBytes)),
      cluster(observed(world, options), served_cluster(spec)),
      machine(world.add_node({.name = kApp})),
      gateways(cluster, {world.add_node({.name = "registry"})}, nullptr),
      oracles(cluster, served_config()),
      recording_(options.recording) {
  world.start(machine);
  gateways.start();
}

void Stage::spawn(std::string name, std::function<void(Task&)> body) {
  world.spawn(machine, std::move(name),
              [run = std::move(body)](Task& task, Runtime&) { run(task); });
}

// These fibers are never cancelled. They end with their machine.
void Stage::sleep(Task& task, Duration time) { (void)runtime().sleep_for(task, time); }

bool Stage::await(Task& task, Duration limit, const std::function<bool()>& done) {
  const Instant deadline = now() + limit;
  while (!done()) {
    if (now() >= deadline) return false;
    sleep(task, std::clamp(deadline - now(), 100_us, 10_ms));
  }
  return true;
}

Endpoint Stage::endpoint_of(Entrance entrance, uint32_t broker) const {
  return {
      world.name(entrance == Entrance::kRegistry ? gateways.machine(0) : cluster.broker(broker)),
      kInnerPorts[static_cast<size_t>(entrance)]};
}

const TopicRecord* Stage::find_topic(const std::string& name, const TopicId& id) const {
  const Controller* controller = cluster.newest_controller();
  if (controller == nullptr) return nullptr;
  return id.is_zero() ? controller->image().find_topic(name) : controller->image().find_topic(id);
}

bool Stage::do_all_brokers_serve() const {
  for (uint32_t i = 0; i < kBrokers; ++i)
    if (!cluster.serving(i)) return false;
  return true;
}

// These notes have no NoteKind, because campaigns draw their faults from the list of all kinds.
void Stage::note(const Step& step) {
  int32_t node = -1;
  for (uint32_t i = 0; i < world.node_count(); ++i)
    if (world.name(NodeId(i)) == step.who) node = static_cast<int32_t>(i);
  if (world.trace().is_logging()) world.trace().log(node, step.text);
  if (recording_ == nullptr) return;
  if (recording_->flush) recording_->flush();
  RecordedNote& added = recording_->notes.emplace_back();
  added.at = step.at;
  added.node = node;
  added.kind = step.mark == '*' ? "world.fault" : "client.application";
  added.note.text = step.text;
}

void Stage::tell(char mark, std::string who, std::string text) {
  Step step{now(), mark, std::move(who), std::move(text)};
  note(step);
  if (oracles.is_checking()) story.incidents.push_back(std::move(step));
}

void Stage::limit_disks() {
  ByteCount stored = 0;
  for (uint32_t i = 0; i < kBrokers; ++i)
    stored += world.disk(cluster.broker(i)).image().used_bytes();
  if (stored <= spec.stored_bytes_max) return;
  end({Status::kNoVerdict,
       fmt::format("the brokers' disks, which are kept in memory, hold more than {}",
                   size_text(spec.stored_bytes_max)),
       "Use `taffrail up` for so much data."});
}

void Stage::spend(Cost cost, uint64_t amount) {
  if (cost == Cost::kSent) limit_disks();
  const auto [most, words] = kCostLimits[static_cast<size_t>(cost)];
  if ((spent_[static_cast<size_t>(cost)] += amount) <= most || has_exceeded_) return;
  has_exceeded_ = true;
  const std::string summary = fmt::format("the run has exceeded its limit of {}", words);
  if (spec.is_test)
    end({Status::kNoVerdict, summary,
         "Use less input, and check that the application neither writes nor polls without end."});
  else
    say(summary + "; the cluster goes on, but stops recording and checking");
  world.after({}, [this] { oracles.stop(); });
}

void Stage::end(Ending why) {
  if (!ending) ending = std::move(why);
}

}  // namespace taffrail::sim::outside
