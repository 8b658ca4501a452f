// The steps with which `queue create`, `queue alter` and `apply` set a queue up. Their errors are
// those of the brokers.
#pragma once

#include "cli/cluster/given_configs.h"
#include "cli/records/place.h"

namespace taffrail::cli {

/// What `create` finds under the queue's name. Configs outlive their group and a failed `create`.
struct EarlierQueue {
  bool exists = false;
  ConfigChanges configs =
      {};  ///< Those that are set. A wider config has the name that it replaces.

  /// `create` always sets this config, and a worker that creates its group sets none.
  bool is_configured() const { return exists && configs.contains("share.isolation.level"); }
};

/// Errors: kInvalid, with the name that may be meant.
Result<> check_queue_config_name(const std::string& name);
/// Kafka's config that `name` replaces with wider bounds, or else `name` itself.
std::string narrow_config(const std::string& name);
/// The dead-letter topic that `changes` sets; empty if it sets none.
std::string dead_letters_of(const ConfigChanges& changes);
/// Adds what a new queue gets. `has_operations` is that of client::QueueAdmin.
ConfigChanges with_queue_defaults(ConfigChanges changes, const std::string& name,
                                  const EarlierQueue& earlier, bool has_operations);

/// Reads EarlierQueue::configs.
Result<ConfigChanges> own_queue_configs(Task& task, Session& session, client::Cluster& cluster,
                                        const std::string& name);
/// Stores configs of the queue, which reads `topics`.
Result<> apply_queue_changes(Task& task, Session& session, client::Cluster& cluster,
                             const std::string& name, const ConfigChanges& changes,
                             const std::vector<std::string>& topics, bool validate_only = false);
/// Creates a topic that keeps unfinished records. With -1 the cluster chooses the partitions.
Result<> create_queue_topic(Task& task, Session& session, client::Cluster& cluster,
                            const std::string& name, int32_t partitions,
                            bool validate_only = false);
/// The topic that prepare_dead_letter_topic() would create.
client::NewTopic dead_letter_topic_for(Task& task, Session& session, client::Cluster& cluster,
                                       const std::string& name,
                                       const std::vector<std::string>& topics);
/// Creates the topic for the letters of `topics`, or lets it accept letters. `name` may be empty.
Result<> prepare_dead_letter_topic(Task& task, Session& session, client::Cluster& cluster,
                                   const std::string& name, const std::vector<std::string>& topics);
/// Opens the queue wherever it is not open yet, and returns the number of partitions.
Result<int64_t> open_queue(Task& task, Session& session, client::Cluster& cluster,
                           const std::string& name, const std::vector<std::string>& topics,
                           const Place& from);

}  // namespace taffrail::cli
