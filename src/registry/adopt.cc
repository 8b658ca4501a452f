#include "registry/adopt.h"

#include <fmt/core.h>

#include "base/conditional_append.h"
#include "client/admin/admin.h"
#include "client/retry.h"
#include "registry/decisions.h"
#include "registry/follower.h"

namespace taffrail::registry {
namespace {

Result<> until_done(Task& task, client::Cluster& cluster, const std::string& topic,
                    Instant deadline, const std::function<Result<>()>& attempt) {
  return client::retry_if(task, cluster, deadline, attempt, [&](const Error& error) {
    cluster.forget_leader({topic, 0}, INT32_MAX);
    return error.code != Errc::kRefused;
  });
}

Adoption survey(const Table& table) {
  Adoption found{.subjects = table.subjects().size(),
                 .ids = table.id_count(),
                 .highest_id = table.highest_id()};
  for (const auto& [subject, versions] : table.subjects()) found.versions += versions.size();
  const Table::Anomalies& anomalies = table.anomalies();
  if (anomalies.unreadable_records > 0)
    found.warnings.push_back(
        fmt::format("Records that cannot be read are skipped: {}.", anomalies.unreadable_records));
  for (const int32_t id : anomalies.conflicting_ids)
    found.warnings.push_back(
        fmt::format("Id {} was given to more than one schema, and only one is served.", id));
  for (const auto& [target, config] : table.configs())
    for (const std::string& field : config.unsupported)
      found.warnings.push_back(fmt::format(
          "{} has the unsupported field {}. New versions are refused until the config is deleted.",
          target ? fmt::format("The config of subject '{}'", *target) : "The global config",
          field));
  return found;
}

}  // namespace

Result<Adoption> adopt(Task& task, client::Cluster& cluster, const std::string& topic,
                       Instant deadline, bool dry_run) {
  Follower follower(cluster.runtime(), topic);
  TopicLeader::Settings settings;
  TRY(until_done(task, cluster, topic, deadline, [&]() -> Result<> {
    TRY(follower.catch_up(task, cluster, deadline));
    if (!follower.topic_id()) return {};
    settings = TRY(TRY(TopicLeader::find(task, cluster, topic, deadline)).settings(task, deadline));
    return {};
  }));
  if (!follower.topic_id())
    return fail(Errc::kNotFound, Cause::kUnknownTopic,
                fmt::format("topic {} does not exist; the first registration creates it", topic));
  if (!settings.defect.empty()) return fail(Errc::kInvalid, settings.defect);
  if (const auto& contexts = follower.table().anomalies().context_keys; !contexts.empty())
    return fail(Errc::kInvalid,
                fmt::format("topic {} uses contexts, which are not supported, in {} "
                            "records such as {:.200}",
                            topic, contexts.size(), *contexts.begin()));
  if (!dry_run) {
    if (!settings.checks_offsets)
      TRY(client::Admin(cluster).alter_topic(
          task, topic, {{std::string(kCheckOffsetsConfig), "true"}}, deadline));
    // The other registry may have deleted the schema with the highest id, and compaction would then
    // free that id. The append also shows that the leader has the config.
    TRY(until_done(task, cluster, topic, deadline, [&]() -> Result<> {
      TRY(follower.catch_up(task, cluster, deadline));
      const TopicLeader leader = TRY(TopicLeader::find(task, cluster, topic, deadline));
      if (leader.topic_id() != follower.topic_id())
        return fail(Errc::kUnavailable, fmt::format("topic {} was replaced", topic));
      if (follower.position() == Offset(0)) return {};
      return leader.append(task, follower.position(), {highest_id_record(follower.table())},
                           "adopt", deadline);
    }));
  }
  Adoption found = survey(follower.table());
  found.was_adopted = settings.checks_offsets;
  return found;
}

}  // namespace taffrail::registry
