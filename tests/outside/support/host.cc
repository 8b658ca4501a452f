#include "outside/support/host.h"

namespace taffrail::sim::outside {
namespace {

uint16_t port_of(Entrance entrance, uint32_t broker) {
  return static_cast<uint16_t>((entrance == Entrance::kBroker ? 1000 : 2000) + broker);
}

}  // namespace

// The run's world is nested in the fibers of the pump, so these need large stacks.
FakeHost::FakeHost(RunSpec spec, Main application, uint64_t seed)
    : world_(seed, {}, std::make_shared<StackPool>(1_MiB)),
      pump_(world_.add_node({.name = "pump"})),
      pace_(seed) {
  spec.build = kBuild;
  spec.host = "pump";
  spec.wall_start = world_.knobs().clock.wall_start;
  if (application) spec.command = "application";
  programs[Program::kApplication] = std::move(application);
  world_.start(pump_);
  for (uint32_t i = 0; i < kBrokers; ++i) {
    spec.ports[i] = port_of(Entrance::kBroker, i);
    spec.spared_ports[i] = port_of(Entrance::kSparedBroker, i);
    for (const Entrance entrance : {Entrance::kBroker, Entrance::kSparedBroker})
      world_.spawn(pump_, "listen",
                   [=, this](Task& task, Runtime& runtime) { listen(task, runtime, entrance, i); });
  }
  run_ = LiveRun::start(spec, [this](std::string_view bytes) { journal += bytes; }).value();
}

FakeHost::~FakeHost() {
  for (uint32_t i = 0; i < world_.node_count(); ++i) world_.kill(NodeId(i));
}

void FakeHost::listen(Task& task, Runtime& runtime, Entrance entrance, uint32_t broker) {
  const auto listener = runtime.net().listen(task, {"pump", port_of(entrance, broker)}).value();
  while (auto accepted = listener->accept(task)) {
    const uint64_t id = sockets_.size() + 1;
    sockets_[id].connection = *std::move(accepted);
    run_->opened(id, entrance, broker);
    serve(id, sockets_[id]);
  }
}

void FakeHost::serve(uint64_t id, Socket& stream) {
  world_.spawn(pump_, "read", [this, id, &stream](Task& task, Runtime&) {
    std::vector<uint8_t> bytes(16_KiB);
    while (const size_t count = stream.connection->read(task, bytes).value_or(0))
      run_->received(id, as_text(ByteView(bytes).first(count)));
    run_->closed(id);
  });
  world_.spawn(pump_, "write", [&stream](Task& task, Runtime&) {
    while (!stream.closes || !stream.queued.empty()) {
      if (stream.queued.empty())
        (void)stream.changed.wait(task);
      else
        (void)stream.connection->write(task, Slice(std::exchange(stream.queued, {})));
    }
    stream.connection->close();
  });
}

void FakeHost::start(uint64_t id, Program program) {
  const NodeId machine = started_[id].machine = world_.add_node();
  world_.start(machine);
  world_.spawn(machine, "main", [=, this](Task& task, Runtime& runtime) {
    const auto entrance =
        program == Program::kApplication ? Entrance::kBroker : Entrance::kSparedBroker;
    client::ClusterOptions options;
    for (uint32_t i = 0; i < kBrokers; ++i)
      options.bootstrap.push_back({"pump", port_of(entrance, i)});
    client::Cluster cluster(runtime, options);
    if (program == Program::kSink) {
      for (const std::string& row : sink_rows()) run_->printed(id, row + "\n");
      cluster.close(task);
      return end(id, 0);
    }
    const Result<> result = programs.at(program)({task, cluster, started_[id].is_terminated});
    cluster.close(task);
    if (!result) run_->printed(id, result.error().message + "\n");
    end(id, result ? 0 : 1);
  });
}

void FakeHost::end(uint64_t id, int32_t status) {
  if (std::exchange(started_[id].has_exited, true)) return;
  if (kills_processes) world_.kill(started_[id].machine);
  run_->exited(id, status);
}

void FakeHost::carry_out(const Order& order) {
  using enum Order::Kind;
  if ((order.kind == kSend || order.kind == kClose) && sockets_.contains(order.id)) {
    sockets_[order.id].queued += order.bytes;
    sockets_[order.id].closes |= order.kind == kClose;
    sockets_[order.id].changed.notify_all();
  }
  if (order.kind == kStart) start(order.id, order.program);
  if (order.kind == kKill) end(order.id, 137);
  if (order.kind == kTerminate) started_[order.id].is_terminated = true;
  if (order.kind == kPause) world_.pause(started_[order.id].machine);
  if (order.kind == kResume) world_.resume(started_[order.id].machine);
  if (order.kind == kSay) said.push_back(order.bytes);
}

void FakeHost::pump_for(Duration time) {
  for (const Instant until = world_.now() + time; world_.now() < until && !run_->is_over();) {
    world_.run_for(1_us * pace_.between(100, 4000));
    run_->advance(world_.now() + stalled_);
    for (const Order& order : run_->take_orders()) carry_out(order);
  }
}

Outcome FakeHost::pump_to_end() {
  pump_for(10_min);
  CHECK(run_->is_over(), "the run ends by itself");
  return run_->finish();
}

}  // namespace taffrail::sim::outside
