// Creating, changing and deleting topics.
#include <fmt/core.h>

#include <map>

#include "admin/deletion.h"
#include "base/nearest_name.h"
#include "client/admin/admin.h"
#include "gateway/console/cluster_handlers.h"
#include "gateway/records/brokers.h"
#include "partition/topic_config.h"

namespace taffrail::gateway::console::cluster_api {
namespace {

using security::Operation;
using ConfigChanges = std::map<std::string, std::optional<std::string>>;

constexpr Duration kChangeTime = 15_s;

Instant change_deadline(const Call& call) { return call.services.runtime.now() + kChangeTime; }

std::unexpected<Refusal> refuse_change(const Error& error, Operation operation,
                                       std::string_view topic) {
  Refusal refusal = refusal_needing(error, right_on_topic(operation, topic));
  if (refusal.code == rest::kRetriable) refusal.message += "; the change may still take effect";
  return std::unexpected(std::move(refusal));
}

/// A member of the body that counts partitions or replicas; -1 if it is absent.
Outcome<int32_t> count_in_body(const Call& call, std::string_view name, int64_t max) {
  const json::Value* member = call.body.find(name);
  if (member == nullptr) return -1;
  const int64_t count = member->integer().value_or(0);
  if (count >= 1 && count <= max) return static_cast<int32_t>(count);
  return refuse(
      400, fmt::format("The member \"{}\" must be from 1 to {}, but is {}.", name, max, count));
}

// Brokers ignore the removal of an unknown config, so the names are checked here.
Outcome<ConfigChanges> configs_in_body(const Call& call, bool may_remove) {
  ConfigChanges changes;
  const json::Value* configs = call.body.find("configs");
  if (configs == nullptr) return changes;
  for (const auto& [name, value] : *configs->object()) {
    if (find_topic_config_key(name) == nullptr && !is_retired_topic_config(name)) {
      std::vector<std::string> known;
      for (const TopicConfigKey& key : topic_config_keys()) known.emplace_back(key.name);
      const std::string near = nearest_name(name.substr(0, 64), known);
      return refuse(422, fmt::format("Topics have no config \"{}\"{}", escaped(name),
                                     near.empty() ? "." : "; did you mean \"" + near + "\"?"));
    }
    if (value.string() == nullptr && !(may_remove && value.is_null()))
      return refuse(
          400, fmt::format("The config {} must be a string, but is {}.", name, value.kind_name()));
    if (!changes.emplace(name, value.string() ? std::optional(*value.string()) : std::nullopt)
             .second)
      return refuse(400, fmt::format("The config {} occurs twice.", name));
  }
  return changes;
}

/// The topic of the path, which must have the id `topic_id` if the request has one.
Outcome<client::TopicView> topic_to_change(Task& task, const Call& call, admin::Inquiry& inquiry) {
  TRY(from_brokers(admin::choose_broker(task, inquiry)));
  client::TopicView topic = TRY(topic_in_path(task, call, inquiry));
  std::optional<std::string> id = call.text("topic_id");
  if (const json::Value* member = call.body.find("topic_id")) id = *member->string();
  if (!id || *id == topic.id.text()) return topic;
  return refuse(409, fmt::format("The topic {} has the id {}, and not \"{}\". It may have been "
                                 "deleted and created again. Nothing was changed.",
                                 topic.name, topic.id.text(), escaped(*id)));
}

/// Deletion is irreversible, so one wrong partition or offset refuses the whole request.
Outcome<std::map<int32_t, int64_t>> cuts_in_body(Task& task, const Call& call,
                                                 admin::Inquiry& inquiry,
                                                 const client::TopicView& topic) {
  std::map<int32_t, int64_t> cuts;
  std::vector<admin::SurveyedPartition> partitions;
  for (const json::Value& cut : *call.body.find("partitions")->array()) {
    const int64_t index = *cut.find("partition")->integer();
    const int64_t before = *cut.find("before")->integer();
    const client::PartitionView* view =
        topic.find(TRY(partition_in(topic.name, topic.partitions.size(), index)));
    if (view == nullptr)
      return refuse(rest::kPartitionNotFound, fmt::format("Partition {} does not exist.", index));
    if (before < 0) return refuse(400, fmt::format("The offset {} is negative.", before));
    if (!cuts.emplace(view->index, before).second)
      return refuse(400, fmt::format("Partition {} occurs twice.", index));
    partitions.push_back({&topic, view});
  }
  if (cuts.empty()) return refuse(400, "The member \"partitions\" is empty.");
  const auto ends = admin::survey_offsets(task, inquiry, partitions, kLatestOffset);
  for (size_t i = 0; i < partitions.size(); ++i) {
    const int32_t index = partitions[i].view->index;
    if (!ends[i])
      return refuse(rest::kRetriable,
                    fmt::format("The end of partition {} is unknown, because its leader is "
                                "not available. Nothing was deleted.",
                                index));
    if (cuts[index] > ends[i]->offset)
      return refuse(422, fmt::format("Partition {} ends at offset {}, so offset {} does not exist. "
                                     "Nothing was deleted.",
                                     index, ends[i]->offset, cuts[index]));
  }
  return cuts;
}

http::Response reply_changed(const Call& call, const std::string& name, const TopicId& id) {
  json::Object out;
  put(out, "name", name);
  put(out, "id", id.text());
  return call.reply(std::move(out));
}

}  // namespace

Outcome<http::Response> create_topic(Task& task, Call& call) {
  client::NewTopic topic{.name = *call.body.find("name")->string()};
  TRY(check_topic_name(topic.name));
  topic.partitions = TRY(count_in_body(call, "partitions", INT32_MAX));
  topic.replication_factor =
      static_cast<int16_t>(TRY(count_in_body(call, "replication_factor", INT16_MAX)));
  for (const auto& [name, value] : TRY(configs_in_body(call, false))) topic.configs[name] = *value;
  client::Cluster& cluster = call.caller->cluster();
  admin::Inquiry inquiry(cluster);
  TRY(from_brokers(admin::choose_broker(task, inquiry)));
  const auto created = client::Admin(cluster).create_topic(task, topic, change_deadline(call));
  if (!created) return refuse_change(created.error(), Operation::kCreate, topic.name);
  return reply_changed(call, topic.name, created->id);
}

Outcome<http::Response> delete_topic(Task& task, Call& call) {
  admin::Inquiry inquiry(call.caller->cluster());
  const client::TopicView topic = TRY(topic_to_change(task, call, inquiry));
  const Result<> deleted =
      admin::delete_topic_by_id(task, inquiry.cluster(), topic.id, change_deadline(call));
  if (!deleted) return refuse_change(deleted.error(), Operation::kDelete, topic.name);
  return reply_changed(call, topic.name, topic.id);
}

Outcome<http::Response> add_partitions(Task& task, Call& call) {
  const int32_t total = TRY(count_in_body(call, "total", INT32_MAX));
  admin::Inquiry inquiry(call.caller->cluster());
  const client::TopicView topic = TRY(topic_to_change(task, call, inquiry));
  const Result<> grown =
      client::Admin(inquiry.cluster()).grow_topic(task, topic.name, total, change_deadline(call));
  if (!grown) return refuse_change(grown.error(), Operation::kAlter, topic.name);
  return reply_changed(call, topic.name, topic.id);
}

Outcome<http::Response> change_topic_configs(Task& task, Call& call) {
  const ConfigChanges changes = TRY(configs_in_body(call, true));
  if (changes.empty()) return refuse(400, "The member \"configs\" is empty.");
  admin::Inquiry inquiry(call.caller->cluster());
  const client::TopicView topic = TRY(topic_to_change(task, call, inquiry));
  const Result<> changed = client::Admin(inquiry.cluster())
                               .alter_topic(task, topic.name, changes, change_deadline(call));
  if (!changed) return refuse_change(changed.error(), Operation::kAlterConfigs, topic.name);
  return reply_changed(call, topic.name, topic.id);
}

Outcome<http::Response> trim_topic(Task& task, Call& call) {
  admin::Inquiry inquiry(call.caller->cluster());
  const client::TopicView topic = TRY(topic_to_change(task, call, inquiry));
  const auto cuts = TRY(cuts_in_body(task, call, inquiry, topic));
  const auto results = admin::delete_records(task, inquiry, topic, cuts);
  json::Array items;
  bool may_have_deleted = false;
  for (const auto& [index, result] : results) {
    constexpr const char* kOutcomes[] = {"deleted", "not_deleted", "unknown"};
    const bool deleted = result.outcome == admin::Trimmed::kDeleted;
    may_have_deleted = may_have_deleted || result.outcome != admin::Trimmed::kNotDeleted;
    json::Object item;
    put(item, "partition", index);
    put(item, "outcome", kOutcomes[result.outcome]);
    put(item, "begin_offset", deleted ? json::Value(result.begin) : json::Value());
    put(item, "reason", deleted ? json::Value() : json::Value(result.error.text()));
    items.emplace_back(std::move(item));
  }
  if (!may_have_deleted)
    return std::unexpected(refusal_needing(results.begin()->second.error,
                                           right_on_topic(Operation::kDelete, topic.name)));
  json::Object out;
  put(out, "partitions", std::move(items));
  return call.reply(std::move(out));
}

}  // namespace taffrail::gateway::console::cluster_api
