#include "sim/world/world.h"

#include <fmt/core.h>

#include <cstdio>
#include <utility>

#include "base/check.h"
#include "runtime/entropy.h"
#include "sim/world/unfinished.h"
#include "sim/world/world_notes.h"

namespace taffrail::sim {
namespace {

// Which world a failing CHECK happened in. Set while one runs; a thread runs one at a time.
thread_local World* running_world = nullptr;
CheckHook hook_before = nullptr;

const NoteKind kNoteCheck("world.check");

void print_with_seed(std::string_view message) {
  std::string text(message);
  World* world = running_world;
  // Print the time line, if it was requested, before it is lost with the process.
  if (world != nullptr && world->trace().is_logging()) {
    const std::string story = world->trace().story();
    std::fwrite(story.data(), 1, story.size(), stdout);
    std::fflush(stdout);
  }
  if (world != nullptr)
    text += fmt::format("  in a simulated world, {} ns after its start, event {}\n  replay: {}\n",
                        world->now().ns, world->events(), world->replay_token());
  if (hook_before != nullptr)
    hook_before(text);
  else
    std::fwrite(text.data(), 1, text.size(), stderr);
}

}  // namespace

/// While it lives, a failing CHECK tells which world it happened in.
class World::Running {
 public:
  explicit Running(World& world) : outer_(std::exchange(running_world, &world)) {
    if (outer_ != nullptr) return;
    hook_before = set_check_hook(on_failed_check);
  }
  ~Running() {
    running_world = outer_;
    if (outer_ == nullptr) set_check_hook(hook_before);
  }

 private:
  static void on_failed_check(std::string_view message) {
    if (running_world != nullptr && running_world->is_recording()) {
      note_check(*running_world, message);
      if (running_world->recording_->flush) running_world->recording_->flush();
    }
    print_with_seed(message);
  }
  // The note names the machine and the fiber whose CHECK failed.
  static void note_check(World& world, std::string_view message) {
    for (const auto& node : world.nodes_)
      for (uint32_t shard = 0;
           world.in_slice_ && node->state != NodeState::kDown && shard < node->shard_count; ++shard)
        if (Task* fiber = node->runtime(shard).scheduler().running()) {
          world.add_note(kNoteCheck, NodeId(node->number), shard, fiber).text = message;
          return;
        }
    world.add_note(kNoteCheck, std::nullopt, 0, nullptr).text = message;
  }

  World* outer_;
};

/// Functions to call at a time, for the few events that are not worth a kind of their own.
class World::Calls final : public EventSink {
 public:
  explicit Calls(Engine& engine) : EventSink(0x1), engine_(engine) {}
  void add(Instant at, std::function<void()> call) {
    const uint64_t id = next_++;
    waiting_.emplace(id, std::move(call));
    engine_.push(at, *this, id, 0);
  }
  void on_event(uint64_t id, uint64_t) override {
    auto node = waiting_.extract(id);
    node.mapped()();
  }

 private:
  Engine& engine_;
  uint64_t next_ = 1;
  std::map<uint64_t, std::function<void()>> waiting_;
};

/// A reseed is no call, because it would shift the ids of all later calls, and these are hashed.
class World::Reseeds final : public EventSink {
 public:
  explicit Reseeds(Engine& engine) : EventSink(0x2), engine_(engine) {}
  void on_event(uint64_t salt, uint64_t) override {
    engine_.tape.reseed(salt);
    if (engine_.trace.is_logging())
      engine_.trace.log(-1, fmt::format("all streams get new keys, with salt {}", salt));
  }

 private:
  Engine& engine_;
};

World::World(uint64_t seed, const Knobs& knobs, std::shared_ptr<StackPool> stacks)
    : stacks_(stacks ? std::move(stacks)
                     : std::make_shared<StackPool>(StackPool::default_stack_size())),
      engine_(seed),
      entropy_(std::make_unique<SeededEntropy>(Tape::key_of(seed, {StreamKind::kEntropy}))),
      knobs_(knobs),
      net_(engine_, knobs_.net),
      calls_(std::make_unique<Calls>(engine_)),
      reseeds_(std::make_unique<Reseeds>(engine_)),
      replay_token_(fmt::format("seed {}", seed)) {}

std::unique_ptr<World> World::drawn(uint64_t seed, std::shared_ptr<StackPool> stacks) {
  // The knobs are drawn on a tape of their own with the same seed: streams do not touch each other.
  Engine first(seed);
  return std::make_unique<World>(seed, Knobs::drawn(first.tape), std::move(stacks));
}

World::~World() {
  const Running here(*this);
  // The end of the world is not part of its run.
  recording_ = nullptr;
  on_note = nullptr;
  for (size_t i = nodes_.size(); i-- > 0;) nodes_[i]->die(Machine::Death::kProcess);
}

std::string World::state() const {
  std::string text;
  for (const auto& describer : describers_)
    if (const auto describe = describer.lock()) text += (*describe)();
  return text;
}

void World::look_before(Instant next) {
  while (!looks_.empty() && looks_.begin()->first < next)
    looks_.extract(looks_.begin()).mapped()(*this);
}

bool World::step() {
  if (failure_) return false;
  if (!looks_.empty()) look_before(engine_.next_time());
  if (!engine_.run_one()) return false;
  if (!unread_.empty()) deliver_notes();
  settle();
  if (engine_.events_at_this_instant() > knobs_.events_per_instant_max)
    fail_run(violated("livelock", "{} events at {} ns and time does not move",
                      engine_.events_at_this_instant(), now().ns));
  if (engine_.events() > knobs_.events_max)
    fail_run(violated("livelock", "{} events and no end", engine_.events()));
  return true;
}

// Performs the stops that were deferred while a slice ran.
void World::settle() {
  if (!stop_pending_) return;
  stop_pending_ = false;
  for (const auto& node : nodes_) {
    if (!node->stop_requested || node->state == NodeState::kDown) continue;
    stops_.push_back(
        {NodeId{node->number}, now(), node->stop_reason, node->stop_cause, node->stopping_shard});
    if (engine_.trace.is_logging())
      engine_.trace.log(static_cast<int32_t>(node->number),
                        fmt::format("stops: {}", node->stop_reason));
    node->die(Machine::Death::kProcess);
    if (on_stop_) on_stop_(NodeId{node->number});
  }
}

void World::run_to(Instant at) {
  const Running here(*this);
  settle();
  while (engine_.next_time() <= at)
    if (!step()) return;
  look_before(at);
  engine_.advance_to(at);
}

void World::run_due(Instant at) {
  const Running here(*this);
  settle();
  while (engine_.next_time() <= at)
    if (!step()) return;
}

bool World::run_until(const std::function<bool()>& done, Duration limit) {
  const Running here(*this);
  settle();
  const Instant end = now() + limit;
  for (;;) {
    if (done()) return true;
    if (engine_.next_time() > end || !step()) break;
  }
  if (!failure_ && engine_.next_time() > end) engine_.advance_to(end);
  return done();
}

void World::spawn(NodeId node, std::string fiber, std::function<void(Task&, Runtime&)> body) {
  nodes_[node.value]->spawn(0, std::move(fiber), std::move(body));
}

bool World::try_fiber(NodeId node, std::function<void(Task&, Runtime&)> body, Duration limit) {
  // On the heap: the fiber may outlive this call.
  const auto ended = std::make_shared<bool>(false);
  spawn(node, "run_fiber", [ended, run = std::move(body)](Task& task, Runtime& runtime) {
    run(task, runtime);
    *ended = true;
  });
  const uint64_t life = incarnation(node);
  const auto is_over = [&] { return *ended || !up(node) || incarnation(node) != life; };
  return run_until(is_over, limit) && *ended;
}

bool World::run_fiber(NodeId node, std::function<void(Task&, Runtime&)> body, Duration limit,
                      std::source_location call) {
  const uint64_t life = incarnation(node);
  if (try_fiber(node, std::move(body), limit)) return true;
  if (on_unfinished_body == nullptr) return false;
  std::string why = fmt::format("it still waits after {} ms", limit.ms());
  if (!up(node) || incarnation(node) != life) why = fmt::format("node {} stopped", name(node));
  if (failure_) why = line_of(failure_);
  on_unfinished_body(call, fmt::format("{} ({})", why, replay_token_));
  return false;
}

void World::at(Instant when, std::function<void()> what) { calls_->add(when, std::move(what)); }

void World::reseed_at(Instant when, uint64_t salt) { engine_.push(when, *reseeds_, salt, 0); }

bool World::defer(std::function<void()> call) {
  if (!in_slice_) return false;
  at(now(), std::move(call));
  return true;
}

NodeId World::add_node(NodeOptions options) {
  const auto number = node_count();
  if (options.name.empty()) options.name = fmt::format("n{}", number + 1);
  nodes_.push_back(std::make_unique<Machine>(*this, number, options.name, options.shards,
                                             options.disks, options.disk.value_or(knobs_.disk)));
  nodes_.back()->errors_fail = options.errors_fail;
  const uint32_t known = net_.add_node(options.name, nodes_.back()->clock);
  CHECK(known == number, "the network and the world number nodes alike");
  return NodeId{number};
}

void World::start(NodeId node, NodeMain main) {
  if (in_slice_) {
    at(now(), [this, node, m = std::move(main)] { start(node, m); });
    return;
  }
  const Running here(*this);
  nodes_[node.value]->main = std::move(main);
  nodes_[node.value]->start();
}

void World::restart(NodeId node) {
  if (defer([this, node] { restart(node); })) return;
  const Running here(*this);
  nodes_[node.value]->die(Machine::Death::kProcess);
  nodes_[node.value]->start();
}

void World::kill(NodeId node) {
  if (defer([this, node] { kill(node); })) return;
  const Running here(*this);
  nodes_[node.value]->die(Machine::Death::kProcess);
}

void World::power_cut(NodeId node) {
  if (defer([this, node] { power_cut(node); })) return;
  const Running here(*this);
  Machine& n = *nodes_[node.value];
  if (n.state != NodeState::kDown) {
    n.die(Machine::Death::kPower);
    return;
  }
  // The process is dead already; its page cache was still there.
  net_.power_cut(node.value);
  cut_power_of_disks(*this, node);
  engine_.trace.add(TraceKind::kNode, n.number, 3, n.incarnation);
}

void World::power_cut_all() {
  for (uint32_t i = 0; i < node_count(); ++i) power_cut(NodeId{i});
}

void World::wipe(NodeId node, std::optional<uint32_t> which) {
  if (defer([this, node, which] { wipe(node, which); })) return;
  power_cut(node);
  for (uint32_t i = 0; i < disk_count(node); ++i) {
    if (which && *which != i) continue;
    disk(node, i).wipe();
    note_wiped(*this, node, i);
    engine_.trace.add(TraceKind::kNode, node.value, 6, i);
  }
  if (engine_.trace.is_logging())
    engine_.trace.log(static_cast<int32_t>(node.value),
                      which ? fmt::format("disk {} wiped", *which) : std::string("disk wiped"));
}

void World::pause(NodeId node) { nodes_[node.value]->pause(); }
void World::resume(NodeId node) { nodes_[node.value]->resume(); }
void World::slow(NodeId node, uint32_t factor) {
  nodes_[node.value]->slow_factor = factor == 0 ? 1 : factor;
}

void World::hold(NodeId node, Task& fiber, Duration duration) {
  fiber.scheduler().hold(fiber, nodes_[node.value]->clock.mono(now() + duration));
  engine_.slowed_until = std::max(engine_.slowed_until, now() + duration);
}

void World::jump_clock(NodeId node, Duration by) {
  nodes_[node.value]->clock.jump_wall(by);
  engine_.trace.add(TraceKind::kClock, node.value, 1, static_cast<uint64_t>(by.ns));
}

void World::set_clock_drift(NodeId node, int32_t ppm) {
  nodes_[node.value]->set_drift(ppm);
  engine_.trace.add(TraceKind::kClock, node.value, 2,
                    static_cast<uint64_t>(static_cast<int64_t>(ppm)));
}

void World::block(NodeId from, NodeId to) { net_.block(from.value, to.value); }
void World::unblock(NodeId from, NodeId to) { net_.unblock(from.value, to.value); }

void World::isolate(NodeId node) {
  for (uint32_t i = 0; i < node_count(); ++i) {
    if (i == node.value) continue;
    net_.block(node.value, i);
    net_.block(i, node.value);
  }
}

void World::heal() {
  if (defer([this] { heal(); })) return;
  net_.heal();
  for (const auto& node : nodes_) {
    for (const auto& disk : node->disks) disk->heal();
    node->slow_factor = 1;
    node->set_drift(0);
    node->resume();
  }
}

void World::fail_run(Violation why) {
  if (!failure_) failure_ = std::move(why);
}

bool World::fault_point(std::string_view point) {
  if (!knobs_.fault_points) return false;
  auto at = points_.find(point);
  if (at == points_.end()) {
    Stream& draws =
        engine_.tape.stream({.kind = StreamKind::kFaultPoint, .name = std::string(point)});
    const bool enabled = draws.hits(1, 4, "fault point is on");
    at = points_.emplace(std::string(point), FaultPoint{&draws, enabled}).first;
  }
  return at->second.enabled && at->second.draws->hits(1, 4, "fault point fires");
}

void World::record(Recording* recording) { recording_ = recording; }

void World::read_notes(const NoteKind& kind, std::function<void(NodeId, const Note&)> read) {
  readers_[kind.slot()].push_back(std::move(read));
}

void World::copy_recorded_note() {
  if (recorded_ != nullptr) unread_.back().note = *std::exchange(recorded_, nullptr);
}

void World::deliver_notes() {
  copy_recorded_note();
  for (const UnreadNote& unread : std::exchange(unread_, {}))
    for (const auto& read : readers_[unread.slot]) read(unread.node, unread.note);
}

Note* World::take_note(const NoteKind& kind, std::optional<NodeId> node, uint32_t shard,
                       Task* fiber) {
  // Neither a count nor a waiting fault may depend on whether the run is recorded.
  if (recording_ != nullptr && is_made_only_in_recordings(kind))
    return &add_note(kind, node, shard, fiber);
  ++noted_[kind.slot()];
  if (on_note && node) on_note(kind, *node, fiber);
  Note* recorded = recording_ != nullptr ? &add_note(kind, node, shard, fiber) : nullptr;
  if (node && !readers_[kind.slot()].empty()) {
    unread_.push_back({kind.slot(), *node});
    recorded_ = recorded;
    if (recorded == nullptr) return &unread_.back().note;
  }
  if (recorded != nullptr) return recorded;
  return rehearsed_ && noted_[kind.slot()] == 1 ? &rehearsed_.emplace() : nullptr;
}

Note& World::add_note(const NoteKind& kind, std::optional<NodeId> node, uint32_t shard,
                      Task* fiber) {
  copy_recorded_note();
  if (recording_->flush) recording_->flush();
  for (size_t i = recording_->machines.size(); i < nodes_.size(); ++i)
    recording_->machines.push_back(nodes_[i]->name);
  recording_->notes.push_back({.at = now(),
                               .node = node ? static_cast<int32_t>(node->value) : -1,
                               .shard = shard,
                               .kind = std::string(kind.name()),
                               .fiber = fiber != nullptr ? fiber->name() : "",
                               .note = {}});
  return recording_->notes.back().note;
}

}  // namespace taffrail::sim
