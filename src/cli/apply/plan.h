// The sections of a declared file, and the plan that they make.
//
// A section's planner compares its part of the file with the cluster, has the brokers validate
// each difference, and adds a step for it. It changes nothing. The steps run once all sections are
// planned. No state is kept between runs, so a run that was cut short is completed by the next.
// A section's exporter is the inverse: the planner finds no difference in what it returns.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "cli/apply/yaml.h"
#include "cli/base/session.h"
#include "client/metadata.h"

namespace taffrail::cli::declared {

/// The cluster that a file is applied to, or exported from.
struct Target {
  Session& session;
  client::Cluster& cluster;
  std::string registry;  ///< As --registry.
};

struct Step {
  const YamlNode* node;
  std::string action;  ///< "create" or "change".
  std::string kind;
  std::string name;
  std::string details;  ///< It never holds a secret.
  /// It may refer to the plan and to the file's nodes.
  std::function<Result<>(Task&)> run;
};

struct Plan : Target {
  const YamlNode& file;
  std::string directory;  ///< The file's. It is empty, or ends with a slash.
  std::vector<Step> steps = {};
  std::set<std::string> new_topics = {};
  /// The brokers cannot validate the configs of groups against bounds that are only planned.
  bool moves_group_bounds = false;

  std::string path_of(const std::string& named) const {
    return named.starts_with('/') ? named : directory + named;
  }
};

// Each pair is in the file of its name. Those of the cluster and of groups are in configs.cc, and
// that of the registry is in schemas.cc. An error of a planner is kInvalid if the file must change.

Result<> plan_cluster(Task& task, Plan& plan, const YamlNode& section);
Result<json::Value> export_cluster(Task& task, Target& from);
/// The cluster's limits for topics follow the topics, which were validated against the old limits.
Result<> plan_topic_limits(Task& task, Plan& plan, const YamlNode& section);
Result<> plan_topics(Task& task, Plan& plan, const YamlNode& section);
Result<json::Value> export_topics(Task& task, Target& from);
Result<> plan_groups(Task& task, Plan& plan, const YamlNode& section);
Result<json::Value> export_groups(Task& task, Target& from);
Result<> plan_queues(Task& task, Plan& plan, const YamlNode& section);
Result<json::Value> export_queues(Task& task, Target& from);
Result<> plan_registry(Task& task, Plan& plan, const YamlNode& section);
Result<json::Value> export_registry(Task& task, Target& from);
Result<> plan_schemas(Task& task, Plan& plan, const YamlNode& section);
Result<json::Value> export_schemas(Task& task, Target& from);
Result<> plan_quotas(Task& task, Plan& plan, const YamlNode& section);
Result<json::Value> export_quotas(Task& task, Target& from);
Result<> plan_rules(Task& task, Plan& plan, const YamlNode& section);
Result<json::Value> export_rules(Task& task, Target& from);
Result<> plan_users(Task& task, Plan& plan, const YamlNode& section);
Result<json::Value> export_users(Task& task, Target& from);

}  // namespace taffrail::cli::declared
