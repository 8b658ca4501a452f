#include "gateway/consumers.h"

#include <fmt/core.h>

#include <algorithm>

#include "gateway/records/consumer_instance.h"

namespace taffrail::gateway {
namespace {

/// How long a stopping gateway lets its instances commit and leave their groups.
constexpr Duration kConsumersStopTime = 2_s;
constexpr Duration kOwnerCheckInterval = 5_s;

const NoteKind kNoteExpire("gateway.expire");

}  // namespace

struct Consumers::Slot {
  std::shared_ptr<ConsumerInstance> instance;
  Instant used_at;
  bool deleted = false;  ///< By its client.
  Event ending;
  Event ended;
  Outcome<> result;
};

Consumers::Consumers(Runtime& runtime) : runtime_(runtime) {}

Consumers::~Consumers() = default;

Outcome<std::shared_ptr<Consumers::Slot>> Consumers::slot_of(const CallerPtr& caller,
                                                             const std::string& group,
                                                             const std::string& name) const {
  for (const auto& slot : slots_) {
    const ConsumerSettings& settings = slot->instance->settings();
    if (slot->instance->owner()->principal() == caller->principal() && settings.group == group &&
        settings.name == name && !slot->ending.is_set())
      return slot;
  }
  return refuse(rest::kConsumerNotFound,
                fmt::format("this gateway has no consumer {} in group {} for this user; a "
                            "consumer expires after {} idle minutes",
                            name, group, kIdleTime.ms() / 60'000));
}

Outcome<> Consumers::create(registry::Registry& registry, CallerPtr caller,
                            const ConsumerSettings& settings) {
  if (slot_of(caller, settings.group, settings.name))
    return refuse(rest::kConsumerExists,
                  fmt::format("group {} already has a consumer {}", settings.group, settings.name));
  const auto owned = std::ranges::count_if(
      slots_, [&](const auto& s) { return s->instance->owner()->user() == caller->user(); });
  if (std::cmp_greater_equal(owned, kInstancesPerCallerMax) || slots_.size() >= kInstancesMax)
    return refuse(429, fmt::format("a gateway holds at most {} consumers, and {} for one caller; "
                                   "delete those that are not needed",
                                   kInstancesMax, kInstancesPerCallerMax));
  const auto slot = slots_.emplace_back(std::make_shared<Slot>());
  slot->instance =
      std::make_shared<ConsumerInstance>(runtime_, registry, std::move(caller), settings);
  slot->used_at = runtime_.now();
  runtime_.spawn(scope_, "gateway/instance", [this, slot](Task& task) { run_slot(task, slot); });
  return {};
}

void Consumers::run_slot(Task& task, const std::shared_ptr<Slot>& slot) {
  // Connections may outlive their password, and must not keep the partitions then.
  while (!slot->ending.is_set() && !task.cancelled() && !slot->instance->owner()->is_gone() &&
         runtime_.now() < slot->used_at + kIdleTime)
    (void)slot->ending.wait(
        task, std::min(slot->used_at + kIdleTime, runtime_.now() + kOwnerCheckInterval));
  if (!slot->ending.is_set()) {
    const ConsumerSettings& settings = slot->instance->settings();
    runtime_.note(kNoteExpire, [&](Note& note) {
      note.says("ends consumer {}, which is idle or has lost its login", settings.name)
          .about(subject::group(settings.group));
    });
    slot->ending.set();
  }
  slot->result = slot->instance->close(task, slot->deleted);
  std::erase(slots_, slot);
  slot->ended.set();
}

Outcome<std::shared_ptr<ConsumerInstance>> Consumers::find(const CallerPtr& caller,
                                                           const std::string& group,
                                                           const std::string& name) {
  const auto slot = TRY(slot_of(caller, group, name));
  slot->instance->owner()->continue_as(*caller);
  slot->used_at = runtime_.now();
  return slot->instance;
}

Outcome<> Consumers::remove(Task& task, const CallerPtr& caller, const std::string& group,
                            const std::string& name) {
  const auto slot = TRY(slot_of(caller, group, name));
  slot->instance->owner()->continue_as(*caller);
  slot->deleted = true;
  slot->ending.set();
  if (!slot->ended.wait(task)) return refuse(rest::kRetriable, "the gateway is stopping");
  if (slot->result) return {};
  return refuse(
      slot->result.error().code,
      "the consumer was deleted, but its last commit failed: " + slot->result.error().message);
}

void Consumers::stop(Task& task) {
  const Instant deadline = runtime_.now() + kConsumersStopTime;
  const auto slots = slots_;
  for (const auto& slot : slots) slot->ending.set();
  for (const auto& slot : slots) (void)slot->ended.wait(task, deadline);
  scope_.cancel();
  scope_.join(task);
}

}  // namespace taffrail::gateway
