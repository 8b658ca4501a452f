// The sections "registry" and "schemas".
//
// The registry cannot compare a schema with versions that are only planned, so the plan parses and
// compares them here. The registry still decides when they are registered.
#include <fmt/core.h>

#include <ranges>

#include "base/text/strings.h"
#include "cli/apply/plan.h"
#include "cli/schema/arguments.h"
#include "cli/schema/registry_client.h"
#include "registry/records.h"
#include "registry/references.h"
#include "security/identity.h"

namespace taffrail::cli::declared {
namespace {

using registry::Level;
using SubjectName = std::optional<std::string>;  ///< Nothing stands for the whole registry.
using SharedRegistry = std::shared_ptr<RegistryClient>;

Result<SharedRegistry> open_registry(Task& task, Target& at) {
  return std::make_shared<RegistryClient>(
      TRY(RegistryClient::open(task, at.session, at.registry, &at.cluster)));
}

/// A cluster that has never had a schema need not have a gateway.
Result<bool> has_registry(Task& task, Target& at) {
  if (!TRY(locate_registry(task, at.session, at.registry, &at.cluster, at.session.deadline()))
           .is_guess)
    return true;
  const auto topic =
      at.cluster.topic(task, std::string(security::kSchemasTopic), at.session.deadline());
  return topic || topic.error().code != Errc::kNotFound;
}

Result<registry::Config> stored_settings(Task& task, RegistryClient& from,
                                         const SubjectName& subject) {
  const json::Value reply = TRY(from.find(task, setting_path("config", subject)));
  registry::Config config;
  if (const json::Value* level = reply.find("compatibilityLevel"); level && level->string())
    config.level = registry::parse_level(*level->string());
  if (const json::Value* flag = reply.find("normalize"); flag && flag->boolean())
    config.normalize = *flag->boolean();
  return config;
}

Result<registry::Config> with_declared_settings(registry::Config config, const YamlNode& entry) {
  if (entry["normalize"]) config.normalize = TRY(entry["normalize"].flag());
  if (const YamlNode& level = entry["compatibility"]; level.kind == YamlNode::kNull) {
    config.level.reset();
  } else if (level) {
    config.level = registry::parse_level(TRY(level.text()));
    if (!config.level)
      return level.mistake(
          "compatibility must be NONE, or BACKWARD, FORWARD or FULL with or without _TRANSITIVE");
  }
  return config;
}

/// The file and the registry's requests have the same members.
json::Object settings_json(const registry::Config& config) {
  json::Object members;
  if (config.level) members.emplace_back("compatibility", name_of(*config.level));
  if (config.normalize) members.emplace_back("normalize", *config.normalize);
  return members;
}

Result<> store_settings(Task& task, RegistryClient& to, const SubjectName& subject,
                        const registry::Config& config, bool resets_level = false) {
  if (resets_level) TRY(to.call(task, "DELETE", setting_path("config", subject)));
  if (config != registry::Config())
    TRY(to.call(task, "PUT", setting_path("config", subject), settings_json(config)));
  return {};
}

Result<> check_writable(Task& task, RegistryClient& at, const SubjectName& subject) {
  const json::Value reply =
      TRY(at.find(task, setting_path("mode", subject) + (subject ? "?defaultToGlobal=true" : "")));
  const json::Value* mode = reply.find("mode");
  if (mode == nullptr || *mode == json::Value("READWRITE")) return {};
  return fail(Errc::kInvalid,
              fmt::format("the mode is {}; `taffrail schema config` changes it", mode->text()));
}

/// Returns the settings that the step leaves.
Result<registry::Config> plan_settings(Task& task, Plan& plan, const SharedRegistry& to,
                                       const YamlNode& entry, const SubjectName& subject) {
  const registry::Config present = TRY(entry.blame(stored_settings(task, *to, subject)));
  registry::Config wanted = TRY(with_declared_settings(present, entry));
  if (!subject && present.level && !wanted.level) wanted.level = Level::kBackward;
  if (wanted == present) return wanted;
  TRY(entry.blame(check_writable(task, *to, subject)));
  std::string details = joined(settings_json(wanted), ", ", [](const json::Member& member) {
    return member.first + "=" +
           (member.second.string() ? *member.second.string() : member.second.text());
  });
  const bool resets_level = present.level && !wanted.level;
  if (resets_level) append_item(details, "compatibility=(default)");
  plan.steps.push_back(
      {&entry, "change", subject ? "subject" : "registry", subject.value_or(""), details,
       [=](Task& t) { return store_settings(t, *to, subject, wanted, resets_level); }});
  return wanted;
}

/// `earlier` begins with the oldest version. Errors: kInvalid with the first reason; kTooLarge.
Result<> check_compatible(const schema::Schema& added,
                          const std::vector<schema::SchemaPtr>& earlier, Level level) {
  if (level == Level::kNone) return {};
  const std::string_view rule = name_of(level);
  const auto refuse = [&](std::string_view why) {
    return fail(Errc::kInvalid, fmt::format("the schema breaks {} compatibility: {}", rule, why));
  };
  for (const schema::SchemaPtr& old : earlier | std::views::reverse) {
    if (old->type() != added.type()) return refuse("an earlier version has another type");
    std::vector<schema::Incompatibility> reasons;
    if (checks_backward(level)) reasons = TRY(added.can_read(*old, schema::Newer::kReader));
    if (checks_forward(level) && reasons.empty())
      reasons = TRY(old->can_read(added, schema::Newer::kWriter));
    if (!reasons.empty()) return refuse(reasons.front().message);
    if (!is_transitive(level)) break;
  }
  return {};
}

Result<registry::Definition> read_version(Task& task, Plan& plan, const YamlNode& entry) {
  TRY(entry.check_keys(
      {"file", "text", "type", "references", "version", "unchecked", "metadata", "rule-set"}));
  const std::optional<schema::Type> type = schema::parse_type(upper_case(entry["type"].scalar));
  if (entry["type"] && !type) return entry["type"].mistake("type must be avro, protobuf or json");
  registry::Definition definition;
  if (const YamlNode& file = entry["file"]; file && !entry["text"]) {
    const std::string path = plan.path_of(TRY(file.text()));
    auto read = read_schema_file(task, plan.session, path, {entry["type"].scalar});
    if (!read) return file.mistake(read.error().message);
    definition = *std::move(read);
  } else if (!file && entry["text"] && type) {
    definition.type = *type;
    definition.text = TRY(entry["text"].text());
    if (trimmed(definition.text).empty()) return entry["text"].mistake("the schema is empty");
  } else {
    return entry.mistake("a version needs either file, or text and type");
  }
  for (const YamlNode& each : TRY(entry["references"].items())) {
    TRY(each.check_keys({}, {"name", "subject", "version"}));
    registry::Reference& reference = definition.references.emplace_back();
    reference.name = TRY(each["name"].text());
    reference.subject = TRY(each["subject"].text());
    reference.version = TRY(each["version"].count());
  }
  for (const auto& [key, into] :
       {std::pair{"metadata", &definition.metadata}, {"rule-set", &definition.rule_set}})
    if (const YamlNode& node = entry[key])
      *into = TRY(node.blame(json::parse(TRY(node.text())))).text();
  return definition;
}

/// Plans each subject's versions in their order, and each version after those that it refers to.
class SchemaPlanner : public std::enable_shared_from_this<SchemaPlanner> {
 public:
  SchemaPlanner(Plan& plan, SharedRegistry to) : plan_(plan), to_(std::move(to)) {}

  Result<> plan_all(Task& task, const YamlNode& section) {
    const registry::Config stored = TRY(section.blame(stored_settings(task, *to_, {})));
    level_ = TRY(with_declared_settings(stored, plan_.file["registry"])).level.value_or(level_);
    for (const YamlNode& entry : TRY(section.members())) {
      TRY(entry.check_keys({"versions", "compatibility", "normalize"}));
      subjects_[entry.key].waiting = TRY(entry["versions"].items());
      subjects_[entry.key].settings = TRY(plan_settings(task, plan_, to_, entry, entry.key));
    }
    for (const YamlNode& entry : section.children)
      TRY(plan_until(task, {entry.key, registry::kLatest}, 0));
    return {};
  }

 private:
  struct DeclaredSubject {
    std::span<const YamlNode> waiting;
    bool is_busy = false;  ///< One of its versions is being planned.
    registry::Config settings;
    // These are read for the first version that the registry lacks.
    std::optional<int32_t> highest;
    std::vector<schema::SchemaPtr> history;
    std::set<registry::Definition> planned;  ///< With their canonical texts.
  };
  struct DeclaredVersion {
    registry::DefinitionPtr definition;
    std::optional<int32_t> number;  ///< The registry's, once the version is there.
  };

  Result<> plan_until(Task& task, const registry::SubjectVersion& last, size_t depth) {
    const auto found = subjects_.find(last.subject);
    if (found == subjects_.end() || found->second.is_busy) return {};
    DeclaredSubject& subject = found->second;
    subject.is_busy = true;
    for (; !subject.waiting.empty() && !versions_.contains(last);
         subject.waiting = subject.waiting.subspan(1)) {
      const YamlNode& entry = subject.waiting.front();
      if (depth > registry::kReferenceDepthMax)
        return entry.mistake(
            fmt::format("the references exceed {} levels", registry::kReferenceDepthMax));
      const registry::Definition definition = TRY(read_version(task, plan_, entry));
      for (const registry::Reference& each : definition.references)
        TRY(plan_until(task, {each.subject, each.version}, depth + 1));
      TRY(plan_version(task, last.subject, entry, definition));
    }
    subject.is_busy = false;
    return {};
  }

  Result<> plan_version(Task& task, const std::string& name, const YamlNode& entry,
                        const registry::Definition& definition) {
    DeclaredSubject& subject = subjects_.at(name);
    const bool is_unchecked = TRY(entry["unchecked"].flag());
    // A run may be killed while the check is off, and the next must know what to restore.
    if (is_unchecked && !plan_.file["schemas"][name]["compatibility"])
      return entry.mistake(
          "an unchecked version needs the subject's key compatibility; null stands for the "
          "registry's");
    const std::optional<int32_t> number = TRY(entry.blame(look_up(task, name, definition)));
    if (!number) {
      const schema::SchemaPtr parsed = TRY(entry.blame(parse(task, definition)));
      if (!subject.highest) TRY(entry.blame(read_history(task, name, subject)));
      if (!is_unchecked)
        TRY(entry.blame(
            check_compatible(*parsed, subject.history, subject.settings.level.value_or(level_))));
      registry::Definition canonical = definition;
      canonical.text = parsed->canonical();
      if (!subject.planned.insert(canonical).second && !entry["version"])
        return entry.mistake("this schema is declared twice");
      subject.history.push_back(parsed);
      ++*subject.highest;
    }
    registry::SubjectVersion label{name, TRY(entry["version"].count())};
    if (!entry["version"]) label.version = number ? *number : *subject.highest;
    if (!versions_
             .emplace(label,
                      DeclaredVersion{std::make_shared<registry::Definition>(definition), number})
             .second)
      return entry.mistake(fmt::format("version {} is declared twice", label.version));
    if (!number)
      plan_.steps.push_back(
          {&entry, "create", "schema", name,
           fmt::format("version {}{}", *subject.highest, is_unchecked ? ", unchecked" : ""),
           [self = shared_from_this(), label, is_unchecked](Task& t) {
             return self->add(t, label, is_unchecked);
           }});
    return {};
  }

  /// Gives the references the registry's numbers. Nothing if one of them is not registered yet.
  std::optional<registry::Definition> renumbered(registry::Definition definition) const {
    for (registry::Reference& reference : definition.references) {
      const auto found = versions_.find({reference.subject, reference.version});
      if (found == versions_.end()) continue;
      if (!found->second.number) return std::nullopt;
      reference.version = *found->second.number;
    }
    return definition;
  }

  Result<std::optional<int32_t>> look_up(Task& task, const std::string& name,
                                         const registry::Definition& definition) {
    const std::optional<registry::Definition> sent = renumbered(definition);
    if (!sent) return std::nullopt;
    const auto reply = to_->call(task, "POST", subject_path(name), schema_body(*sent));
    if (!reply && reply.error().code == Errc::kNotFound) return std::nullopt;
    if (!reply) return std::unexpected(reply.error());
    const json::Value* number = reply->find("version");
    if (number == nullptr || !number->integer())
      return to_->unexpected_response("the version is missing");
    return static_cast<int32_t>(*number->integer());
  }

  Result<schema::SchemaPtr> parse(Task& task, const registry::Definition& definition) {
    return parse_definition(
        definition, [&](const registry::Reference& to) -> Result<registry::DefinitionPtr> {
          const auto found = versions_.find({to.subject, to.version});
          if (found != versions_.end()) return found->second.definition;
          const auto stored = to_->version(task, to.subject, to.version, /*deleted=*/false);
          if (!stored && stored.error().code == Errc::kNotFound)
            return fail(Errc::kInvalid, stored.error());
          return TRY(stored).definition;
        });
  }

  Result<> read_history(Task& task, const std::string& name, DeclaredSubject& into) {
    TRY(check_writable(task, *to_, name));
    into.highest = 0;
    auto numbers = to_->versions(task, name, /*deleted=*/true);
    if (!numbers && numbers.error().code == Errc::kNotFound) return {};
    for (const int32_t number : TRY(std::move(numbers))) {
      if (number == INT32_MAX) return fail(Errc::kInvalid, "the subject has its last version");
      into.highest = number;
      const auto version = to_->version(task, name, number, /*deleted=*/false);
      if (!version && version.error().code == Errc::kNotFound) continue;
      into.history.push_back(TRY(to_->parse(task, *TRY(version).definition)));
    }
    return {};
  }

  Result<> add(Task& task, const registry::SubjectVersion& label, bool is_unchecked) {
    DeclaredVersion& version = versions_.at(label);
    const std::string& name = label.subject;
    if (is_unchecked) TRY(store_settings(task, *to_, name, {.level = Level::kNone}));
    const auto added =
        to_->add(task, name, renumbered(*version.definition).value_or(*version.definition),
                 /*normalize=*/false);
    if (is_unchecked) {
      const registry::Config& settings = subjects_.at(name).settings;
      TRY(store_settings(task, *to_, name, settings, /*resets_level=*/!settings.level));
    }
    version.number = TRY(added).version;
    return {};
  }

  Plan& plan_;
  SharedRegistry to_;
  Level level_ = Level::kBackward;  ///< For subjects without their own.
  std::map<std::string, DeclaredSubject> subjects_;
  /// By the numbers that the file's references use. An export keeps the gaps that deleted versions
  /// have left, and a new registry has none.
  std::map<registry::SubjectVersion, DeclaredVersion> versions_;
};

Result<json::Array> export_versions(Task& task, RegistryClient& from, const std::string& subject,
                                    Level level) {
  json::Array entries;
  std::vector<schema::SchemaPtr> history;
  for (const int32_t number : TRY(from.versions(task, subject, /*deleted=*/false))) {
    const registry::Definition definition =
        *TRY(from.version(task, subject, number, /*deleted=*/false)).definition;
    json::Object entry{{"version", number}, {"type", lower_case(name_of(definition.type))}};
    // The version may have been registered under another rule, or after one that is now deleted.
    const schema::SchemaPtr parsed = TRY(from.parse(task, definition));
    if (!check_compatible(*parsed, history, level)) entry.emplace_back("unchecked", true);
    history.push_back(parsed);
    if (const json::Value body = schema_body(definition); body.find("references"))
      entry.emplace_back("references", *body.find("references"));
    if (!definition.metadata.empty()) entry.emplace_back("metadata", definition.metadata);
    if (!definition.rule_set.empty()) entry.emplace_back("rule-set", definition.rule_set);
    entry.emplace_back("text", definition.text);
    entries.emplace_back(std::move(entry));
  }
  return entries;
}

}  // namespace

Result<> plan_registry(Task& task, Plan& plan, const YamlNode& section) {
  TRY(section.check_keys({"compatibility", "normalize"}));
  TRY(plan_settings(task, plan, TRY(open_registry(task, plan)), section, {}));
  return {};
}

Result<json::Value> export_registry(Task& task, Target& from) {
  if (!TRY(has_registry(task, from))) return json::Object();
  registry::Config config = TRY(stored_settings(task, *TRY(open_registry(task, from)), {}));
  if (config.level == Level::kBackward) config.level.reset();
  return settings_json(config);
}

Result<> plan_schemas(Task& task, Plan& plan, const YamlNode& section) {
  TRY(std::make_shared<SchemaPlanner>(plan, TRY(open_registry(task, plan)))
          ->plan_all(task, section));
  plan.session.out.suggest("");  // A missing subject has left its advice.
  return {};
}

Result<json::Value> export_schemas(Task& task, Target& from) {
  json::Object subjects;
  if (!TRY(has_registry(task, from))) return subjects;
  const SharedRegistry source = TRY(open_registry(task, from));
  const Level level = TRY(stored_settings(task, *source, {})).level.value_or(Level::kBackward);
  for (const std::string& subject : TRY(source->subjects(task, /*deleted=*/false))) {
    const registry::Config own = TRY(stored_settings(task, *source, subject));
    json::Object entry = settings_json(own);
    json::Array versions = TRY(export_versions(task, *source, subject, own.level.value_or(level)));
    const auto is_unchecked = [](const json::Value& one) {
      return one.find("unchecked") != nullptr;
    };
    if (!own.level && std::ranges::any_of(versions, is_unchecked))
      entry.emplace_back("compatibility", json::Value());
    entry.emplace_back("versions", std::move(versions));
    subjects.emplace_back(subject, std::move(entry));
  }
  return subjects;
}

}  // namespace taffrail::cli::declared
