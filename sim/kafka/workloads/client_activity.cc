#include "sim/kafka/workloads/client_activity.h"

#include "controller/controller.h"
#include "sim/kafka/wait.h"

namespace taffrail::sim {

std::vector<Violation> ClientActivity::judge() {
  if (auto wrong = look()) return {*std::move(wrong)};
  return {};
}

void ClientActivity::count(std::map<std::string, uint64_t>& reached) const {
  reached.insert(reached_.begin(), reached_.end());
}

void ClientActivity::spawn(std::string name, std::function<void(Client&)> body) {
  Stream& draws = world_.stream(StreamKind::kWorkload, next_stream_++);
  const auto entry = running_.insert(name);
  world_.spawn(next_machine(), std::move(name),
               [this, body = std::move(body), &draws, entry](Task& task, Runtime& runtime) {
                 client::ClusterOptions options = access_ ? *access_ : cluster_.bootstrap();
                 options.connection.client_id = client_id_;
                 client::Cluster view(runtime, std::move(options));
                 Client c{task, runtime, view, draws};
                 body(c);
                 view.close(task);
                 running_.erase(entry);
               });
}

std::optional<Violation> ClientActivity::await_clients(Duration usual) {
  const auto missing = [this] {
    return Missing("the client " + *running_.begin() + " does not end", running_.size());
  };
  return Wait(world_, "clients", usual).until([this] { return stopped(); }, missing);
}

void ClientActivity::repeat(Client& c, Wait wait, Duration pause,
                            const std::function<Result<>()>& attempt,
                            const std::string& otherwise) {
  blame(wait.repeat(
      c.task, c.runtime, pause, [&] { return wrong_ ? Result<>() : attempt(); }, otherwise));
}

// Some timers act at once, and others at the next round of a periodic check.
Duration ClientActivity::near_timer(Client& c, Duration timer) const {
  const Knobs& knobs = world_.knobs();
  const Duration exchange = (knobs.net.latency.base + knobs.net.latency.jitter) * 2 +
                            knobs.disk.sync.base + knobs.disk.sync.jitter;
  const Duration late = c.draws.hits(1, 2, "a periodic check") ? timer / 2 : exchange / 2;
  return std::max(1_us, timer + Duration{c.draws.draw_between(-2 * exchange.ns, late.ns, "pause")});
}

bool ClientActivity::rest(Client& c, Duration mean) const {
  Duration pause{c.draws.draw_between(1, 2 * mean.ns, "pause")};
  if (const std::vector<Duration>& timers = cluster_.client_timers; !timers.empty()) {
    const Duration timer = timers[c.draws.draw(timers.size(), "which timer")];
    // Such pauses take about a third of a client's time.
    if (c.draws.draw_between(0, 2 * (timer.ns + mean.ns), "a pause near the timer") < mean.ns)
      pause = near_timer(c, timer);
  }
  return c.runtime.sleep_for(c.task, pause) && !stopping_ && world_.now() < Instant{} + length_;
}

bool ClientActivity::create(Client& c, const client::NewTopic& topic) const {
  while (rest(c, 50_ms)) {
    const auto created = client::Admin(c.view).create_topic(c.task, topic, c.in(2_s));
    if (created || created.error().code == Errc::kExists) return true;
  }
  return false;
}

Result<ClientActivity::Connection> ClientActivity::connect(Client& c, uint32_t broker) const {
  const BrokerId id = id_of_broker(broker);
  c.view.learn_broker(id, cluster_.bootstrap().bootstrap[broker], std::nullopt);
  return c.view.connect(c.task, id, c.in(1_s));
}

Result<ClientActivity::Connection> ClientActivity::connect(Client& c,
                                                           const client::TopicPartition& to) const {
  const client::LeaderView leader = TRY(c.view.leader(c.task, to, c.in(1_s)));
  c.view.forget_leader(to, leader.epoch);
  return c.view.connect(c.task, leader.broker, c.in(1_s));
}

TopicId ClientActivity::id_of_topic(std::string_view name) const {
  const Controller* controller = cluster_.newest_controller();
  const TopicRecord* topic = controller ? controller->image().find_topic(name) : nullptr;
  return topic == nullptr ? TopicId{} : topic->id;
}

void ClientActivity::blame(std::optional<Violation> wrong) {
  if (wrong_ || !wrong) return;
  wrong_ = std::move(wrong);
  if (!wrong_->at) wrong_->at = world_.now();
}

protocol::ProduceRequest produce_request(const client::TopicPartition& to, Slice batch) {
  protocol::ProduceRequest request;
  request.acks = -1;
  request.timeout_ms = 1'000;
  request.topic_data.emplace_back().name = to.topic;
  request.topic_data[0].partition_data.push_back(
      {to.partition, protocol::Records(std::move(batch))});
  return request;
}

}  // namespace taffrail::sim
