// Refuses a declared change of configs by which topics, queues or the trash would keep less.
//
// The check compares configs and does not count records, because a record may arrive or expire
// just after the count. Each config is judged alone against the present state. That suffices for
// any order of the steps: no cleanup policy can be added, so a limit that is idle now stays idle.
// losses.h has the rule of each config.
#pragma once

#include "cli/apply/plan.h"
#include "cli/cluster/given_configs.h"

namespace taffrail::cli::declared {

/// Whether the brokers or the registry make this topic, and choose its configs.
bool is_system_topic(const std::string& name);

// `changes` are valid, and are members of `configs`. Errors: kInvalid; those of the brokers.

Result<> check_topic_keeps_data(Task& task, Target& at, const std::string& topic,
                                const YamlNode& configs, const ConfigChanges& changes);
/// `group` need not be a queue, nor exist.
Result<> check_queue_keeps_data(Task& task, Target& at, const std::string& group,
                                const YamlNode& configs, const ConfigChanges& changes);
Result<> check_cluster_keeps_data(Task& task, Target& at, const YamlNode& configs,
                                  const ConfigChanges& changes);

}  // namespace taffrail::cli::declared
