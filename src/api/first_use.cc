#include "api/first_use.h"

#include "api/internal_topics.h"
#include "api/jobs.h"
#include "runtime/log.h"

namespace taffrail::handlers {
namespace {

constexpr size_t kUnderwayMax = 10'000;

void create_all(Task& task, BrokerContext& broker, const std::vector<std::string>& names) {
  CreateTopicsCommand command;
  for (const std::string& name : names) {
    if (is_internal_topic(name)) {
      ensure_internal_topic(task, broker, name, broker.runtime().now() + 5_s);
      continue;
    }
    NewTopic topic;
    topic.name = name;
    command.topics.push_back(std::move(topic));
  }
  if (command.topics.empty()) return;
  const Result<ControllerReply> reply =
      broker.controller().submit(task, command, broker.runtime().now() + 5_s);
  if (!reply) return;
  bool refused = false;
  for (const ItemReply& item : reply->items) {
    if (item.error == protocol::ErrorCode::kNone ||
        item.error == protocol::ErrorCode::kTopicAlreadyExists)
      continue;
    refused = true;
    broker.runtime().log().warn("kafka", "could not create topic {} automatically: {}",
                                escaped(item.name), item.message);
  }
  // Clients ask many times a second. What was refused is not tried, and logged, each time.
  if (refused) (void)broker.runtime().sleep_for(task, 1_s);
}

}  // namespace

void create_on_first_use(BrokerContext& broker, const std::vector<std::string>& names) {
  std::set<std::string>& underway = broker.topics_underway();
  std::vector<std::string> fresh;
  for (const std::string& name : names)
    if (underway.size() < kUnderwayMax && underway.insert(name).second) fresh.push_back(name);
  if (fresh.empty()) return;
  const JobId job{broker.runtime().shard(), broker.next_job()};
  if (!broker.jobs().admit(job)) return;
  broker.jobs().run(job, "broker/first-use",
                    [&broker, &underway, fresh = std::move(fresh)](Task& task) {
                      create_all(task, broker, fresh);
                      for (const std::string& name : fresh) underway.erase(name);
                    });
}

}  // namespace taffrail::handlers
