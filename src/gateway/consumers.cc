#include "gateway/consumers.h"

#include <fmt/core.h>

#include <algorithm>

#include "client/retry.h"
#include "gateway/records/brokers.h"
#include "gateway/records/consumer_instance.h"
#include "protocol/messages/heartbeat.h"

namespace taffrail::gateway {
namespace {

/// How long a stopping gateway lets its instances commit and leave their groups.
constexpr Duration kConsumersStopTime = 2_s;
constexpr Duration kOwnerCheckInterval = 5_s;
constexpr Duration kGroupCheckTime = 10_s;

const NoteKind kNoteExpire("gateway.expire");

// Every broker checks Read before it looks for the group, and a heartbeat without a member changes
// nothing.
Outcome<> check_group_reader(Task& task, Caller& caller, const std::string& group) {
  client::Cluster& cluster = caller.cluster();
  const Instant deadline = cluster.runtime().now() + kGroupCheckTime;
  const auto attempt = [&]() -> Result<> {
    const protocol::HeartbeatRequest request{.group_id = group, .generation_id = -1};
    const protocol::ErrorCode code = TRY(cluster.call_any(task, request, deadline)).error_code;
    if (client::is_denial(code))
      return std::unexpected(client::kafka_error(code, "group " + group));
    return {};
  };
  return from_brokers(client::retry(task, cluster, client::Repeat::kInSession, deadline, attempt));
}

}  // namespace

Outcome<> check_reader(Task& task, Caller& caller, const std::set<std::string>& topics) {
  if (caller.name().empty() || topics.empty()) return {};
  std::vector<std::string> subjects;
  for (const std::string& topic : topics) subjects.push_back(topic + "-value");
  TRY(caller.allowed(task, security::Operation::kRead, subjects));  // One request asks for all.
  for (const std::string& subject : subjects)
    TRY(caller.require(task, security::Operation::kRead, subject));
  return {};
}

struct Consumers::Slot {
  std::shared_ptr<ConsumerInstance> instance;
  Instant used_at;
  bool deleted = false;    ///< By its client.
  bool is_shared = false;  ///< More than one login has used it.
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

// Almost every request can lead to a commit, at once or by auto-commit, and the brokers judge that
// by the login of the connection.
Outcome<std::shared_ptr<Consumers::Slot>> Consumers::use_slot(Task& task, const CallerPtr& caller,
                                                              const std::string& group,
                                                              const std::string& name) {
  const auto slot = TRY(slot_of(caller, group, name));
  const ConsumerInstance& instance = *slot->instance;
  const bool is_new_login = !instance.owner()->has_credentials_of(*caller);
  if (is_new_login) TRY(check_group_reader(task, *caller, group));
  if (is_new_login || slot->is_shared) {
    std::set<std::string> topics(instance.topics().begin(), instance.topics().end());
    for (const client::TopicPartition& at : instance.assignment()) topics.insert(at.topic);
    TRY(check_reader(task, *caller, topics));
    if (slot->ending.is_set()) return use_slot(task, caller, group, name);
    slot->is_shared = true;
  }
  instance.owner()->continue_as(*caller);
  slot->used_at = runtime_.now();
  return slot;
}

Outcome<std::shared_ptr<ConsumerInstance>> Consumers::find(Task& task, const CallerPtr& caller,
                                                           const std::string& group,
                                                           const std::string& name) {
  return TRY(use_slot(task, caller, group, name))->instance;
}

Outcome<> Consumers::remove(Task& task, const CallerPtr& caller, const std::string& group,
                            const std::string& name) {
  const auto slot = TRY(use_slot(task, caller, group, name));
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
