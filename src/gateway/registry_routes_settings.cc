// Confluent's routes for configs and modes, and the routes that describe the registry as a whole.
#include <fmt/core.h>

#include "gateway/call.h"
#include "gateway/registry_routes.h"
#include "registry/decisions.h"

namespace taffrail::gateway {
namespace settings_routes {
namespace {

using registry::Config;
using registry::Mode;
using registry::Table;
using Reply = Outcome<http::Response>;

registry::Target target_of(const Call& call) {
  return call.path.empty() ? registry::Target() : call.part("subject");
}

Outcome<> commit(Task& task, Call& call,
                 const std::function<Outcome<registry::Batch>(const Table&)>& decide) {
  return call.services.registry.change(task, access_of(call.caller, call.deadline), decide);
}

Reply reply_config(const Call& call, const Config& config, std::string_view level_name) {
  json::Object fields;
  if (config.normalize) fields.emplace_back("normalize", *config.normalize);
  if (config.level) fields.emplace_back(level_name, name_of(*config.level));
  return call.reply(std::move(fields));
}

Reply get_config(Task& task, Call& call) {
  const registry::Target target = target_of(call);
  const Table& table = *TRY(call.services.registry.table(task, call.deadline));
  if (target && table.own_config(target) == nullptr && !call.flag("defaultToGlobal"))
    return refuse(rest::kNoSubjectConfig,
                  fmt::format("Subject '{}' does not have subject-level compatibility "
                              "configured",
                              *target));
  return reply_config(call, table.config_for(target), "compatibilityLevel");
}

Outcome<Config> config_in_body(const Call& call) {
  Config change;
  for (const auto& [name, value] : *call.body.object()) {
    if (name == "normalize") {
      change.normalize = *value.boolean();
    } else if (name == "compatibility" || name == "compatibilityLevel") {
      const std::optional<registry::Level> level = registry::parse_level(*value.string());
      if (!level)
        return refuse(
            rest::kInvalidLevel,
            "Invalid compatibility level. Valid values are none, backward, forward, full, "
            "backward_transitive, forward_transitive, and full_transitive");
      if (change.level && change.level != level)
        return refuse(rest::kInvalidLevel, "The body has two different compatibility levels");
      change.level = level;
    } else if (!value.is_null() && value != json::Value(false) && value != json::Value("")) {
      return refuse(rest::kNotPermitted,
                    fmt::format("The config field {} is not supported. The supported fields "
                                "are compatibility and normalize",
                                name));
    }
  }
  if (change == Config())
    return refuse(rest::kInvalidLevel, "The body sets neither compatibility nor normalize");
  return change;
}

Reply put_config(Task& task, Call& call) {
  const Config change = TRY(config_in_body(call));
  TRY(commit(task, call, [&](const Table& table) {
    return registry::decide_set_config(table, target_of(call), change);
  }));
  return reply_config(call, change, "compatibility");
}

Reply delete_config(Task& task, Call& call) {
  Config before;
  TRY(commit(task, call, [&](const Table& table) {
    return registry::decide_delete_config(table, target_of(call), before);
  }));
  return reply_config(call, before, "compatibilityLevel");
}

Reply reply_mode(const Call& call, Mode mode) {
  return call.reply(json::Object{{"mode", name_of(mode)}});
}

Reply get_mode(Task& task, Call& call) {
  const registry::Target target = target_of(call);
  const Table& table = *TRY(call.services.registry.table(task, call.deadline));
  if (!target || call.flag("defaultToGlobal")) return reply_mode(call, table.mode_for(target));
  if (const std::optional<Mode> mode = table.own_mode(target)) return reply_mode(call, *mode);
  return refuse(rest::kNoSubjectMode,
                fmt::format("Subject '{}' does not have subject-level mode configured", *target));
}

Reply put_mode(Task& task, Call& call) {
  const std::optional<Mode> mode = registry::parse_mode(*call.body.find("mode")->string());
  if (!mode)
    return refuse(rest::kInvalidMode,
                  "Invalid mode. Valid values are READWRITE, READONLY, READONLY_OVERRIDE and "
                  "IMPORT");
  TRY(commit(task, call, [&](const Table& table) {
    return registry::decide_set_mode(table, target_of(call), *mode, call.flag("force"));
  }));
  return reply_mode(call, *mode);
}

Reply delete_mode(Task& task, Call& call) {
  Mode before = Mode::kReadWrite;
  TRY(commit(task, call, [&](const Table& table) {
    return registry::decide_delete_mode(table, target_of(call), before);
  }));
  return reply_mode(call, before);
}

Reply get_cluster_id(Task& task, Call& call) {
  const json::Object clusters{
      {"kafka-cluster", TRY(call.services.registry.cluster_id(task, call.deadline))},
      {"schema-registry-cluster", "schema-registry"}};
  return call.reply(json::Object{
      {"scope", json::Object{{"path", json::Array()}, {"clusters", clusters}}}, {"id", ""}});
}

Reply get_status(Task& task, Call& call) {
  const registry::Status status = TRY(call.services.registry.status(task, call.deadline));
  const Table& table = *TRY(call.services.registry.table(task, call.deadline));
  const Table::Anomalies& anomalies = table.anomalies();
  return call.reply(json::Object{
      {"topic", status.topic},
      {"topic_exists", status.exists},
      {"end_offset", status.end_offset},
      {"read_only_because", status.obstacle.empty() ? json::Value() : json::Value(status.obstacle)},
      {"subjects", table.subjects().size()},
      {"ids", table.id_count()},
      {"stored_bytes", table.usage().total_bytes()},
      {"highest_id", table.highest_id()},
      {"unreadable_records", anomalies.unreadable_records},
      {"context_records", anomalies.context_keys.size()},
      {"conflicting_ids",
       json::Array(anomalies.conflicting_ids.begin(), anomalies.conflicting_ids.end())}});
}

constexpr Field kScopeQuery[] = {
    {"defaultToGlobal", Field::kBoolean, "Return what is in force if the subject has no setting."}};
constexpr Field kForceQuery[] = {
    {"force", Field::kBoolean, "Enter IMPORT although versions exist."}};
constexpr Field kRecursiveQuery[] = {
    {"recursive", Field::kBoolean, "Applies to contexts.", Field::kNoEffect}};
constexpr Field kModeBody[] = {{"mode", Field::kString,
                                "READWRITE, READONLY, READONLY_OVERRIDE or IMPORT.",
                                Field::kRequired}};
constexpr std::string_view kRefused = "Not supported, and refused if it is set.";
constexpr Field kConfigBody[] = {
    {"compatibility", Field::kString,
     "NONE, BACKWARD, FORWARD or FULL; the last three also with _TRANSITIVE."},
    {"compatibilityLevel", Field::kString, "The same as compatibility."},
    {"normalize", Field::kBoolean, "Normalize every schema that is registered or looked up."},
    {"alias", Field::kAny, kRefused},
    {"compatibilityGroup", Field::kAny, kRefused},
    {"compatibilityPolicy", Field::kAny, kRefused},
    {"validateFields", Field::kAny, kRefused},
    {"validateRules", Field::kAny, kRefused},
    {"defaultMetadata", Field::kAny, kRefused},
    {"overrideMetadata", Field::kAny, kRefused},
    {"defaultRuleSet", Field::kAny, kRefused},
    {"overrideRuleSet", Field::kAny, kRefused}};

}  // namespace
}  // namespace settings_routes

std::vector<Route> registry_settings_routes() {
  using namespace settings_routes;  // NOLINT(google-build-using-namespace): its names are ours.
  using enum security::Operation;
  const Dialect d = Dialect::kRegistry;
  const Need reads_global(Need::kCluster, kDescribeConfigs);
  const Need alters_global(Need::kCluster, kAlterConfigs);
  // Clients read a subject's level before they register, so the right to read the subject is
  // enough.
  const Need reads(Need::kSubject, kDescribe);
  const Need alters(Need::kSubject, kAlterConfigs);
  return {
      {"GET", "/config", d, reads_global, get_config, "Returns the global config.", kScopeQuery},
      {"PUT",
       "/config",
       d,
       alters_global,
       put_config,
       "Changes the global config.",
       {},
       kConfigBody},
      {"DELETE", "/config", d, alters_global, delete_config,
       "Restores the default config, and returns the previous one."},
      {"GET", "/config/{subject}", d, reads, get_config, "Returns a subject's config.",
       kScopeQuery},
      {"PUT",
       "/config/{subject}",
       d,
       alters,
       put_config,
       "Changes a subject's config.",
       {},
       kConfigBody},
      {"DELETE", "/config/{subject}", d, alters, delete_config,
       "Deletes a subject's config, and returns it."},
      {"GET", "/mode", d, reads_global, get_mode, "Returns the global mode.", kScopeQuery},
      {"PUT", "/mode", d, alters_global, put_mode, "Sets the global mode.", kForceQuery, kModeBody},
      {"DELETE", "/mode", d, alters_global, delete_mode,
       "Restores the mode READWRITE, and returns the previous one."},
      {"GET", "/mode/{subject}", d, reads, get_mode, "Returns a subject's mode.", kScopeQuery},
      {"PUT", "/mode/{subject}", d, alters, put_mode, "Sets a subject's mode.", kForceQuery,
       kModeBody},
      {"DELETE", "/mode/{subject}", d, alters, delete_mode,
       "Deletes a subject's mode, and returns it.", kRecursiveQuery},
      {"GET", "/v1/metadata/id", d, Need(Need::kHandler, kDescribe), get_cluster_id,
       "Returns the id of the cluster."},
      {"GET", "/api/v1/registry", Dialect::kOwn, Need(Need::kCluster, kDescribe), get_status,
       "Describes the registry's topic, and counts its schemas and unreadable records."},
  };
}

}  // namespace taffrail::gateway
