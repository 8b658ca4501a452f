// taffrail schema adopt | import: the two ways to take over the schemas of another registry.
#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "base/text/strings.h"
#include "cli/access/refusals.h"
#include "cli/commands.h"
#include "cli/completion.h"
#include "cli/schema/import_plan.h"
#include "cli/schema/registry_client.h"
#include "cli/waiting.h"
#include "registry/adopt.h"
#include "registry/guid.h"

namespace taffrail::cli {
namespace {

constexpr ByteCount kImportedBytesMax = 1024 * 1_MiB;
constexpr size_t kConflictsShown = 20;
/// Holds the source's highest id for a moment, if no copied version has that id.
constexpr const char* kHighestIdSubject = "_taffrail-import-highest-id";

struct SchemaAdopt {
  std::string topic = "_schemas";
  bool dry_run = false;
  bool yes = false;
};

Result<ExitCode> schema_adopt(Task& task, Session& session, const SchemaAdopt& options) {
  using enum security::Operation;
  Needs needs;
  for (const security::Operation operation : {kRead, kWrite, kDescribeConfigs, kAlterConfigs})
    needs = needs + needs_on_topics(operation, {options.topic});
  return with_cluster(
      task, session, needs, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        TRY(cluster.connect_any(task, deadline));
        const registry::Adoption found =
            TRY(registry::adopt(task, cluster, options.topic, deadline, options.dry_run));
        TRY(session.out.fields(task, {{"topic", options.topic},
                                      {"adopted", found.was_adopted || !options.dry_run},
                                      {"subjects", static_cast<int64_t>(found.subjects)},
                                      {"versions", static_cast<int64_t>(found.versions)},
                                      {"ids", static_cast<int64_t>(found.ids)},
                                      {"highest id", int64_t{found.highest_id}}}));
        for (const std::string& warning : found.warnings)
          TRY(session.out.note(task, "warning: " + printable(warning)));
        if (found.was_adopted) TRY(session.out.note(task, "note: the topic was already adopted"));
        return ExitCode::kOk;
      });
}

struct SchemaImport {
  std::string source;
  std::string source_config;
  std::vector<std::string> excluded;
  bool dry_run = false;
  std::string registry;

  bool excludes(std::string_view subject) const {
    return std::ranges::any_of(excluded, [subject](std::string_view word) {
      return word.ends_with('*') ? subject.starts_with(word.substr(0, word.size() - 1))
                                 : subject == word;
    });
  }
};

Result<> read_registry_settings(Task& task, RegistryClient& from, const SettingsOwner& owner,
                                RegistryContents& into) {
  RegistrySettings& settings = into.settings[owner];
  if (!owner) settings = {"BACKWARD", false, "READWRITE"};
  const json::Value config = TRY(from.find(task, setting_path("config", owner)));
  for (const auto& [name, value] : config.object() ? *config.object() : json::Object()) {
    if ((name == "compatibilityLevel" || name == "compatibility") && value.string())
      settings.compatibility = upper_case(*value.string());
    else if (name == "normalize")
      settings.normalize = value == json::Value(true);
    else if (!value.is_null() && value != json::Value(false) && value != json::Value(""))
      into.omissions.push_back(fmt::format("the config {:.100} of {} is not copied", name,
                                           owner ? "subject " + *owner : "the registry"));
  }
  const json::Value reply = TRY(from.find(task, setting_path("mode", owner)));
  if (const json::Value* mode = reply.find("mode"); mode != nullptr && mode->string())
    settings.mode = upper_case(*mode->string());
  return {};
}

// Ids matter here, not schemas, so the versions may be of a type that Taffrail does not know.
Result<int32_t> highest_id_in(Task& task, RegistryClient& from, const std::string& subject) {
  int64_t highest = 0;
  for (const int32_t number : TRY(from.versions(task, subject, /*deleted=*/true))) {
    const json::Value reply =
        TRY(from.call(task, "GET", version_path(subject, number) + "?deleted=true"));
    const json::Value* id = reply.find("id");
    if (id == nullptr || !std::in_range<int32_t>(id->integer().value_or(INT64_MAX)))
      return from.unexpected_response("the id is missing or invalid");
    highest = std::max(highest, *id->integer());
  }
  return static_cast<int32_t>(highest);
}

// Not every registry reports its highest id. The subjects that were left out may then have it.
Result<> read_highest_id(Task& task, RegistryClient& from, const std::vector<std::string>& left_out,
                         RegistryContents& into) {
  json::Value reply;
  if (!into.versions.empty())
    reply = TRY(from.find(task, fmt::format("/schemas/ids/{}?fetchMaxId=true", into.highest_id)));
  if (const json::Value* highest = reply.find("maxId"); highest != nullptr && highest->integer()) {
    into.highest_id =
        static_cast<int32_t>(std::clamp<int64_t>(*highest->integer(), into.highest_id, INT32_MAX));
    return {};
  }
  for (const std::string& subject : left_out) {
    const Result<int32_t> highest = highest_id_in(task, from, subject);
    if (!highest && highest.error().code == Errc::kCancelled)
      return std::unexpected(highest.error());
    into.highest_id = std::max(into.highest_id, highest.value_or(0));
    if (!highest)
      into.omissions.push_back(
          fmt::format("the ids of subject {} cannot be read, so new schemas may get them: {}",
                      subject, highest.error().message));
  }
  return {};
}

Result<RegistryContents> read_registry(Task& task, RegistryClient& from,
                                       const std::function<bool(const std::string&)>& wants) {
  RegistryContents contents;
  std::vector<std::string> left_out;
  size_t bytes = 0;
  TRY(read_registry_settings(task, from, std::nullopt, contents));
  for (const std::string& subject : TRY(from.subjects(task, /*deleted=*/true))) {
    if (!wants(subject)) {
      left_out.push_back(subject);
      continue;
    }
    // A version that is registered between these two lists must not be taken for a deleted one.
    const std::vector<int32_t> all = TRY(from.versions(task, subject, /*deleted=*/true));
    Result<std::vector<int32_t>> live = from.versions(task, subject, /*deleted=*/false);
    if (!live && live.error().code == Errc::kNotFound) live = std::vector<int32_t>();
    if (!live) return std::unexpected(live.error());
    for (const int32_t number : all) {
      registry::Version version = TRY(from.version(task, subject, number, /*deleted=*/true));
      version.deleted = !std::ranges::binary_search(*live, number);
      contents.highest_id = std::max(contents.highest_id, version.id);
      const registry::Definition& definition = *version.definition;
      bytes += definition.text.size() + definition.metadata.size() + definition.rule_set.size();
      if (bytes > kImportedBytesMax)
        return fail(Errc::kTooLarge, fmt::format("the schemas at {} exceed {} bytes", from.name(),
                                                 kImportedBytesMax));
      contents.versions[{subject, number}] = std::move(version);
    }
    TRY(read_registry_settings(task, from, subject, contents));
  }
  TRY(read_highest_id(task, from, left_out, contents));
  return contents;
}

/// Writes a plan to the target. The whole target is in the mode IMPORT meanwhile, so that no client
/// is given an id that is still to be copied. A subject with its own mode READWRITE still accepts
/// schemas, so the source's highest id is written first.
class Importer {
 public:
  Importer(Session& session, RegistryClient& target, const RegistryContents& source)
      : session_(session), target_(target), source_(source) {}

  Result<> run(Task& task, const ImportPlan& plan, const RegistryContents& before) {
    may_be_importing_ = true;
    if (const Result<> entered = set_mode(task, std::nullopt, "IMPORT"); !entered) {
      const Errc why = entered.error().code;
      if (why == Errc::kRefused || why == Errc::kInvalid)
        may_be_importing_ = before.settings.at(std::nullopt).mode == "IMPORT";
      return entered;
    }
    TRY(session_.out.note(task, fmt::format("note: {} is in the mode IMPORT, and accepts no other "
                                            "schemas, until this import has finished",
                                            target_.name())));
    TRY(reserve_highest_id(task, before));
    TRY(copy_versions(task, plan, before));
    // Deleting a subject's last version drops its settings, so those are planned afresh.
    TRY(copy_settings(task, plan_import(source_, TRY(read_copy(task)))));
    TRY(verify(task));
    const std::string& mode = source_.settings.at(std::nullopt).mode;
    TRY(set_mode(task, std::nullopt, mode));
    RegistryContents after;
    TRY(read_registry_settings(task, target_, std::nullopt, after));
    if (after.settings[std::nullopt].mode != mode)
      return fail(Errc::kInvalid, fmt::format("the target has not taken the mode {}", mode));
    may_be_importing_ = false;
    return {};
  }

  bool may_be_importing() const { return may_be_importing_; }

 private:
  Result<> set_mode(Task& task, const SettingsOwner& owner, const std::string& mode) {
    const std::string path = setting_path("mode", owner);
    // Without `force`, a registry that has subjects refuses IMPORT.
    TRY(mode.empty() ? target_.call(task, "DELETE", path)
                     : target_.call(task, "PUT", path + (mode == "IMPORT" ? "?force=true" : ""),
                                    json::Object{{"mode", mode}}));
    return {};
  }

  Result<> add(Task& task, const registry::Version& version) {
    json::Object body = schema_body(*version.definition);
    body.emplace_back("id", version.id);
    body.emplace_back("guid", guid_text(registry::guid_of(*version.definition)));
    body.emplace_back("version", version.version);
    const Result<json::Value> added =
        target_.call(task, "POST", subject_path(version.subject) + "/versions", std::move(body));
    if (added) return {};
    return fail(added.error(),
                fmt::format("version {} of subject {}", version.version, version.subject));
  }

  Result<> copy_versions(Task& task, const ImportPlan& plan, const RegistryContents& before) {
    // A subject's own mode overrides that of the registry.
    std::set<SettingsOwner> changed(plan.configs.begin(), plan.configs.end());
    for (const auto* versions : {&plan.additions, &plan.deletions})
      for (const registry::Version* version : *versions) changed.insert(version->subject);
    for (const auto& [owner, settings] : before.settings)
      if (owner && !settings.mode.empty() && changed.contains(owner))
        TRY(set_mode(task, owner, "IMPORT"));
    for (const registry::Version* version : plan.additions) TRY(add(task, *version));
    for (const registry::Version* version : plan.deletions)
      TRY(target_.call(task, "DELETE", version_path(version->subject, version->version)));
    return {};
  }

  // Records may still carry the id of a schema that was deleted or excluded. If the target gave
  // that id to a new schema, those records would be read wrongly (I-H1).
  Result<> reserve_highest_id(Task& task, const RegistryContents& before) {
    const bool is_copied = std::ranges::any_of(
        source_.versions, [&](const auto& each) { return each.second.id == source_.highest_id; });
    const auto remove = [&]() -> Result<> {
      for (const char* query : {"", "?permanent=true"}) {
        const auto done = target_.call(task, "DELETE", subject_path(kHighestIdSubject) + query);
        if (!done && done.error().code != Errc::kNotFound) return std::unexpected(done.error());
      }
      return {};
    };
    if (before.settings.contains(kHighestIdSubject)) TRY(remove());
    if (is_copied || before.highest_id >= source_.highest_id) return {};
    const registry::Definition unused{
        .text =
            fmt::format(R"({{"type":"fixed","name":"Unused{}","size":1}})", source_.highest_id)};
    TRY(add(task, {kHighestIdSubject, 1, source_.highest_id, false,
                   std::make_shared<const registry::Definition>(unused)}));
    return remove();
  }

  Result<> copy_settings(Task& task, const ImportPlan& plan) {
    for (const SettingsOwner& owner : plan.configs) {
      const RegistrySettings& wanted = source_.settings.at(owner);
      json::Object body;
      if (!wanted.compatibility.empty()) body.emplace_back("compatibility", wanted.compatibility);
      if (wanted.normalize) body.emplace_back("normalize", true);
      TRY(target_.call(task, "PUT", setting_path("config", owner), std::move(body)));
    }
    for (const SettingsOwner& owner : plan.modes)
      if (owner) TRY(set_mode(task, owner, source_.settings.at(owner).mode));
    return {};
  }

  Result<RegistryContents> read_copy(Task& task) {
    return read_registry(task, target_, [&](const std::string& subject) {
      return source_.settings.contains(subject);
    });
  }

  Result<> verify(Task& task) {
    ImportPlan rest = plan_import(source_, TRY(read_copy(task)));
    std::erase(rest.modes, SettingsOwner());
    if (!rest.conflicts.empty())
      return fail(Errc::kInvalid, "the copy differs from the source: " + rest.conflicts.front());
    if (!rest.has_steps()) return {};
    return fail(Errc::kInvalid,
                fmt::format("the copy differs from the source: it lacks {}, {} and {}",
                            count_of(rest.additions.size(), "version"),
                            count_of(rest.deletions.size(), "deletion"),
                            count_of(rest.configs.size() + rest.modes.size(), "setting")));
  }

  Session& session_;
  RegistryClient& target_;
  const RegistryContents& source_;
  bool may_be_importing_ = false;
};

Result<> refuse_conflicts(Task& task, Session& session, const std::vector<std::string>& conflicts) {
  if (conflicts.empty()) return {};
  for (size_t i = 0; i < std::min(conflicts.size(), kConflictsShown); ++i)
    TRY(session.out.note(task, "conflict: " + printable(conflicts[i])));
  session.out.suggest(
      "leave a subject out with --exclude SUBJECT, or change a setting with `taffrail schema "
      "config`. Records carry ids, so two registries that use the same ids cannot be merged");
  return fail(Errc::kRefused, fmt::format("nothing was imported, because of {}",
                                          count_of(conflicts.size(), "conflict")));
}

Result<> report_import(Task& task, Session& session, const RegistryContents& source,
                       const ImportPlan& plan, bool dry_run) {
  const RegistrySettings& global = source.settings.at(std::nullopt);
  TRY(session.out.fields(task, {{"subjects", std::ssize(source.settings) - 1},
                                {"versions", std::ssize(source.versions)},
                                {dry_run ? "to copy" : "copied", std::ssize(plan.additions)},
                                {"highest id", int64_t{source.highest_id}},
                                {"compatibility", global.compatibility},
                                {"mode", global.mode}}));
  if (dry_run) return {};
  for (const auto& [owner, settings] : source.settings)
    if (owner && settings.mode == "IMPORT")
      TRY(session.out.note(task,
                           fmt::format("note: subject {} is in the mode IMPORT, as in the source",
                                       printable(*owner))));
  return session.out.note(
      task, global.mode == "READWRITE"
                ? "note: the source still accepts schemas, and would give them ids that the target "
                  "gives too. Make it read-only and import again before clients move"
                : fmt::format("note: the target has the source's mode, {}; `taffrail schema config "
                              "--mode READWRITE` lets it accept schemas",
                              printable(global.mode)));
}

Result<ExitCode> schema_import(Task& task, Session& session, const SchemaImport& options) {
  RegistryClient from(
      session, TRY(locate_import_source(task, session, options.source, options.source_config)),
      session.timeout(), /*retries=*/true);
  RegistryClient to = TRY(RegistryClient::open(task, session, options.registry));
  RegistryContents before = TRY(read_registry(task, to, [](const auto&) { return true; }));
  if (before.settings.at(std::nullopt).mode == "IMPORT")
    TRY(session.out.note(task, fmt::format("note: {} is in the mode IMPORT", to.name())));
  const RegistryContents source = TRY(read_registry(task, from, [&](const std::string& subject) {
    return subject != kHighestIdSubject && !options.excludes(subject);
  }));
  // A subject may have settings before it has a version, and is then in no list.
  for (const auto& [owner, settings] : source.settings)
    if (!before.settings.contains(owner)) TRY(read_registry_settings(task, to, owner, before));
  session.out.suggest("");
  for (const std::string& omission : source.omissions)
    TRY(session.out.note(task, "warning: " + printable(omission)));
  const ImportPlan plan = plan_import(source, before);
  TRY(refuse_conflicts(task, session, plan.conflicts));
  if (!options.dry_run && (plan.has_steps() || before.highest_id < source.highest_id)) {
    Importer importer(session, to, source);
    Result<> done = importer.run(task, plan, before);
    if (importer.may_be_importing())
      to_the_end(task, session.runtime, [&](Task& t) {
        (void)session.out.note(
            t,
            fmt::format("warning: the import is incomplete. {0} stays in the mode IMPORT, so that "
                        "it gives out no id that is still to be copied. Repeat the command, or "
                        "give up with `taffrail schema config --mode READWRITE --registry {0}`",
                        to.name()));
      });
    TRY(done);
  }
  TRY(report_import(task, session, source, plan, options.dry_run));
  return ExitCode::kOk;
}

}  // namespace

void add_schema_migration(Subcommand group) {
  const Subcommand adopt =
      group.add("adopt", "Take over the topic in which another registry stores its schemas");
  SchemaAdopt& a = adopt.runs(&schema_adopt);
  adopt.option("--topic", a.topic, "The topic").shows_default().completes(kTopicNames);
  adopt.flag("--dry-run", a.dry_run, "Only check the topic, and count its schemas");
  adopt.flag("--yes", a.yes, "Confirm that the other registry can no longer write the topic");
  adopt.after_parsing([&a](Parsed&) -> Result<> {
    if (a.yes || a.dry_run) return {};
    return fail(Errc::kInvalid,
                "the other registry, and any mirror, can then no longer write the topic; add --yes "
                "to confirm");
  });

  const Subcommand c =
      group.add("import", "Copy the schemas of another registry, with their ids and settings");
  SchemaImport& o = c.runs(&schema_import);
  c.option("URL", o.source, "The registry to copy from").required();
  c.option("--source-config", o.source_config,
           "A client.properties with the login and the trusted authorities for that registry")
      .not_empty("must name a file")
      .completes(kFileNames);
  c.option("--exclude", o.excluded,
           "Leave out this subject, or with PREFIX* all that begin so. May be repeated");
  c.flag("--dry-run", o.dry_run, "Only look for conflicts, and count what would be copied");
  add_registry_flag(c, o.registry);
}

}  // namespace taffrail::cli
