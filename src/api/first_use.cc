#include "api/first_use.h"

#include "api/internal_topics.h"
#include "api/mutations.h"
#include "api/routing/jobs.h"
#include "controller/roles.h"
#include "runtime/log.h"

namespace taffrail::handlers {
namespace {

constexpr size_t kUnderwayMax = 10'000;

// The leader of the metadata supplies the defaults. Separate controllers often lack the brokers'
// settings, so those apply where they were changed, as in Kafka.
NewTopic topic_on_first_use(BrokerContext& broker, const std::string& name) {
  NewTopic topic{name};
  const ClusterImage& image = broker.controller().image();
  if (controller_only_nodes(image).empty()) return topic;
  const NodeConfig& own = broker.config();
  const NodeConfig unset;
  if (own.default_partitions != unset.default_partitions)
    topic.partition_count = own.default_partitions;
  if (needs_full_factor(image, own.static_configs))
    topic.replication_factor = own.default_replication_factor;
  else if (own.default_replication_factor != unset.default_replication_factor)
    topic.replication_factor = replicas_by_default(image, {}, own.default_replication_factor);
  return topic;
}

void create_all(Task& task, BrokerContext& broker, Mutations mutations,
                const std::vector<std::string>& names) {
  CreateTopicsCommand command;
  for (const std::string& name : names) {
    if (is_internal_topic(name)) {
      ensure_internal_topic(task, broker, name, broker.runtime().now() + 5_s);
      continue;
    }
    command.topics.push_back(topic_on_first_use(broker, name));
  }
  if (command.topics.empty()) return;
  const std::vector<int64_t> partitions(command.topics.size(), broker.config().default_partitions);
  bool refused = false;
  for (const ItemReply& item :
       submit_within(task, broker, mutations, command, &CreateTopicsCommand::topics, partitions,
                     false, broker.runtime().now() + 5_s)) {
    // An item has no name if the controller has not answered.
    if (item.name.empty() || item.error == protocol::ErrorCode::kNone ||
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

void create_on_first_use(BrokerContext& broker, const ConnectionInfo& client,
                         const std::vector<std::string>& names) {
  std::set<std::string>& underway = broker.topics_underway();
  std::vector<std::string> fresh;
  for (const std::string& name : names)
    if (underway.size() < kUnderwayMax && underway.insert(name).second) fresh.push_back(name);
  if (fresh.empty()) return;
  const JobId job = broker.jobs().next_id();
  if (!broker.jobs().admit(job)) return;
  broker.jobs().run(job, "broker/first-use",
                    [&broker, &underway, mutations = Mutations(broker, client, true),
                     fresh = std::move(fresh)](Task& task) {
                      create_all(task, broker, mutations, fresh);
                      for (const std::string& name : fresh) underway.erase(name);
                    });
}

}  // namespace taffrail::handlers
