#include "sim/kafka/aimed/stage.h"

#include "base/internal_topics.h"
#include "controller/controller.h"
#include "security/identity.h"
#include "sim/faults/fault_notes.h"
#include "sim/kafka/queues/queue_options.h"
#include "sim/kafka/themes/registry.h"
#include "sim/kafka/workloads/bookkeeper.h"

namespace taffrail::sim {
namespace {

Stage::Mend only_once(std::function<void()> what) {
  return [pending = std::make_shared<std::function<void()>>(std::move(what))] {
    if (*pending) std::exchange(*pending, nullptr)();
  };
}

}  // namespace

std::optional<PartitionKey> Stage::key_of(int64_t partition) const {
  if (partition == kOfMetadata) return kMetadataPartition;
  const Controller* controller = cluster.newest_controller();
  if (controller == nullptr) return std::nullopt;
  if (partition == kOfAnyClient) {
    std::vector<PartitionKey> keys;
    for (const auto& [id, topic] : controller->image().topics())
      for (int32_t p = 0; topic.name != topic_ && !is_internal_topic(topic.name) &&
                          p < std::ssize(topic.partitions);
           ++p)
        keys.push_back({id, p});
    return keys.empty() ? key_of(0) : keys[mix64(world.seed(), world.now().ns) % keys.size()];
  }
  const std::string_view name = partition == kOfCoordinator    ? kOffsetsTopic
                                : partition == kOfTransactions ? kTransactionsTopic
                                : partition == kOfSchemas      ? security::kSchemasTopic
                                : partition == kOfJobs         ? kJobsTopic
                                : partition == kOfBooks        ? kBooksTopic
                                                               : std::string_view(topic_);
  const TopicRecord* topic = controller->image().find_topic(name);
  if (partition == kOfCoordinator || partition == kOfTransactions || partition == kOfSchemas ||
      partition == kOfJobs || partition == kOfBooks)
    partition = 0;
  if (topic == nullptr || partition < 0 || partition >= std::ssize(topic->partitions))
    return std::nullopt;
  return PartitionKey{topic->id, static_cast<int32_t>(partition)};
}

void Stage::after(Duration delay, std::function<void()> what) {
  world.after(delay, [this, what = std::move(what)] {
    if (!nemesis.healed()) what();
  });
}

void Stage::when(std::function<bool()> holds, Duration limit, std::function<void()> then) {
  constexpr Duration kLook = 5_ms;
  if (limit <= Duration{} || holds()) return then();
  after(kLook, [=, this] { when(holds, limit - kLook, then); });
}

void Stage::inflict(const Fault& of, FaultKind kind, uint32_t broker, Duration duration) {
  nemesis.begin({of.id, kind, world.now(), duration, {broker}});
}

void Stage::tell(std::string line) {
  if (world.trace().is_logging()) world.trace().log(-1, std::move(line));
}

Stage::Mend Stage::hold(uint32_t from, uint32_t to) {
  const uint32_t a = cluster.broker(from).value;
  const uint32_t b = cluster.broker(to).value;
  world.net().block(a, b);
  tell(fmt::format("what broker {} sends to broker {} is held", from + 1, to + 1));
  note_link(world, NodeId(a), NodeId(b), "has its messages held back on their way to");
  return only_once([=, this] {
    tell(fmt::format("what broker {} sent to broker {} is let go", from + 1, to + 1));
    note_link_mended(world, NodeId(a), NodeId(b));
    world.net().unblock(a, b, /*at_once=*/true);
  });
}

Stage::Mend Stage::reject(uint32_t from, uint32_t to, Stream& draws) {
  const uint32_t a = cluster.broker(from).value;
  const uint32_t b = cluster.broker(to).value;
  world.net().reject(a, b);
  world.net().reset_connections(a, b, draws);
  tell(fmt::format("broker {} cannot dial broker {}", from + 1, to + 1));
  note_link(world, NodeId(a), NodeId(b), "cannot connect to");
  return only_once([=, this] {
    tell(fmt::format("broker {} can dial broker {} again", from + 1, to + 1));
    note_link_mended(world, NodeId(a), NodeId(b));
    world.net().admit(a, b);
  });
}

Stage::Mend Stage::sever(uint32_t a, uint32_t b, Stream& draws) {
  const Mend there = reject(a, b, draws);
  const Mend back = reject(b, a, draws);
  return [there, back] { there(), back(); };
}

Duration drawn_within(Stream& draws, Duration most) {
  constexpr int64_t kFractions[] = {100, 10, 1};
  const int64_t fraction = kFractions[draws.draw(3, "how long, roughly")];
  return Duration{draws.draw_between(1, most.ns / fraction, "how long")};
}

}  // namespace taffrail::sim
