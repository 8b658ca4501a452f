// taffrail schema ls | show | add | check | diff | rm | config.
#include <fmt/core.h>

#include <algorithm>

#include "base/text/strings.h"
#include "cli/commands.h"
#include "cli/completion.h"
#include "cli/kafka/text.h"
#include "cli/schema/arguments.h"
#include "cli/schema/registry_client.h"
#include "cli/words.h"
#include "registry/records.h"
#include "registry/refusal.h"
#include "registry/schema_text.h"

namespace taffrail::cli {
namespace {

/// The options of all these commands; each declares those that it takes.
struct SchemaCommand {
  std::string registry;
  std::optional<std::string> word;  ///< The first argument.
  SchemaName name;                  ///< `word`, parsed. Without one, the subject is empty.
  std::string path;                 ///< The second argument.
  SchemaFileOptions file;
  std::optional<int32_t> id;
  bool deleted = false;
  bool only_names = false;
  bool only_text = false;
  bool normalize = false;
  bool allow_new = false;
  bool permanent = false;
  std::optional<std::string> compatibility;
  std::optional<std::string> mode;
  bool reset = false;
  bool force = false;
};

Result<> print_schema_json(Task& task, Session& session, json::Object members) {
  return session.out.raw(task,
                         escape_json_for_terminal(json::Value(std::move(members)).text()) + "\n");
}

/// The numbers of the versions that are not deleted; empty if there is no such subject.
Result<std::vector<int32_t>> live_versions(Task& task, RegistryClient& from,
                                           const std::string& subject) {
  Result<std::vector<int32_t>> numbers = from.versions(task, subject, /*deleted=*/false);
  if (!numbers && numbers.error().code == Errc::kNotFound) return std::vector<int32_t>();
  return numbers;
}

/// A softly deleted version is found by its number.
Result<registry::Version> named_version(Task& task, RegistryClient& from, const SchemaName& name) {
  const int32_t number = name.version.value_or(registry::kLatest);
  auto found = from.version(task, name.subject, number, /*deleted=*/number != registry::kLatest);
  if (!found && from.last_code() == rest::kSubjectNotFound)
    found.error().message +=
        did_you_mean(name.subject, from.subjects(task, false).value_or(std::vector<std::string>()));
  return found;
}

Result<> add_version_rows(Task& task, RegistryClient& from, const std::string& subject,
                          bool only_highest, bool deleted, Table& table) {
  std::vector<int32_t> numbers{registry::kLatest};
  if (deleted || !only_highest) numbers = TRY(from.versions(task, subject, deleted));
  const std::vector<int32_t> live = deleted ? TRY(live_versions(task, from, subject)) : numbers;
  if (only_highest && !numbers.empty()) numbers = {live.empty() ? numbers.back() : live.back()};
  for (const int32_t number : numbers) {
    const registry::Version version = TRY(from.version(task, subject, number, deleted));
    table.rows.push_back({subject, int64_t{version.version}, int64_t{version.id},
                          std::string(name_of(version.definition->type))});
    if (deleted) table.rows.back().emplace_back(!std::ranges::binary_search(live, number));
  }
  return {};
}

Result<ExitCode> schema_ls(Task& task, Session& session, const SchemaCommand& options) {
  RegistryClient from = TRY(RegistryClient::open(task, session, options.registry));
  const std::vector<std::string> subjects =
      options.word ? std::vector{options.name.subject} : TRY(from.subjects(task, options.deleted));
  if (options.only_names) {
    std::string text;
    for (const std::string& subject : subjects) text += printable(subject) + "\n";
    TRY(session.out.raw(task, text));
    return ExitCode::kOk;
  }
  Table table{{"SUBJECT", "VERSION", "ID", "TYPE"}, {}};
  if (options.deleted) table.columns.emplace_back("DELETED");
  for (const std::string& subject : subjects) {
    const Result<> added =
        add_version_rows(task, from, subject, !options.word, options.deleted, table);
    // A subject of the list may have been deleted since.
    if (!added && (options.word || added.error().code != Errc::kNotFound))
      return std::unexpected(added.error());
  }
  TRY(session.out.rows(task, table,
                       "no schemas yet; `taffrail schema add SUBJECT FILE` registers one"));
  return ExitCode::kOk;
}

/// What a definition has besides its text.
Fields definition_fields(const registry::Definition& definition) {
  Fields fields;
  for (const auto& [name, value] : registry::definition_facts(definition))
    fields.emplace_back(name, value);
  return fields;
}

std::vector<std::string> lines_for_terminal(std::vector<std::string> lines) {
  for (std::string& line : lines) line = escape_json_for_terminal(std::move(line));
  return lines;
}

Result<ExitCode> schema_show(Task& task, Session& session, const SchemaCommand& options) {
  RegistryClient from = TRY(RegistryClient::open(task, session, options.registry));
  registry::Version version{.subject = {}, .id = options.id.value_or(0)};
  if (options.id)
    version.definition = TRY(from.definition(task, *options.id));
  else
    version = TRY(named_version(task, from, options.name));
  const registry::Definition& definition = *version.definition;
  const std::string lines =
      joined(lines_for_terminal(registry::schema_lines(definition.type, definition.text)), "\n") +
      "\n";
  if (options.only_text) {
    // A file gets a text that means exactly the same, which escaped Protobuf would not.
    const bool is_exact =
        definition.type == schema::Type::kProtobuf && !session.host.is_terminal(Stream::kOutput);
    TRY(session.out.raw(task, is_exact ? definition.text : lines));
  } else if (session.out.json()) {
    json::Object members{{"id", version.id}, {"type", name_of(definition.type)}};
    if (!options.id)
      members.insert(members.begin(), {{"subject", version.subject},
                                       {"version", version.version},
                                       {"deleted", version.deleted}});
    for (auto& [name, value] : schema_body(definition))
      if (name != "schemaType")
        members.emplace_back(name == "ruleSet" ? "rule_set" : name, std::move(value));
    TRY(print_schema_json(task, session, std::move(members)));
  } else {
    Fields fields;
    if (!options.id) fields = {{"subject", version.subject}, {"version", int64_t{version.version}}};
    if (version.deleted) fields.emplace_back("deleted", true);
    fields.emplace_back("id", int64_t{version.id});
    for (auto& field : definition_fields(definition)) fields.push_back(std::move(field));
    TRY(session.out.raw(task, render(fields, Format::kTable) + "\n" + lines));
  }
  return ExitCode::kOk;
}

/// Why the registry would refuse the schema; empty if it would not.
Result<std::vector<std::string>> incompatibilities(Task& task, RegistryClient& from,
                                                   const SchemaCommand& options,
                                                   const registry::Definition& definition) {
  const SchemaName& name = options.name;
  const std::string path = name.version ? version_path(name.subject, *name.version)
                                        : subject_path(name.subject) + "/versions";
  const Result<json::Value> reply =
      from.call(task, "POST",
                fmt::format("/compatibility{}?verbose=true{}", path,
                            options.normalize ? "&normalize=true" : ""),
                schema_body(definition));
  if (!reply && from.last_code() == rest::kInvalidSchema) return std::vector{reply.error().message};
  if (!reply) return std::unexpected(reply.error());
  const json::Value* verdict = reply->find("is_compatible");
  if (verdict == nullptr || verdict->boolean() == nullptr)
    return from.unexpected_response("the verdict is missing");
  std::vector<std::string> reasons;
  if (*verdict->boolean()) return reasons;
  if (const json::Value* messages = reply->find("messages"); messages && messages->array())
    for (const json::Value& message : *messages->array())
      reasons.push_back(message.string() ? *message.string() : message.text());
  if (reasons.empty()) reasons.emplace_back("the registry gives no reason");
  return reasons;
}

Result<ExitCode> schema_add(Task& task, Session& session, const SchemaCommand& options) {
  const std::string& subject = options.name.subject;
  const registry::Definition definition =
      TRY(read_schema_file(task, session, options.path, options.file));
  RegistryClient to = TRY(RegistryClient::open(task, session, options.registry));
  const Result<registry::Version> added = to.add(task, subject, definition, options.normalize);
  if (!added && (to.last_code() == 409 || to.last_code() == rest::kIncompatibleSchema)) {
    // The refusal has all reasons in one line, and a check lists them.
    const auto reasons =
        incompatibilities(task, to, options, definition).value_or(std::vector<std::string>());
    for (const std::string& reason : reasons) TRY(session.out.note(task, printable(reason)));
    session.out.suggest(
        "change the schema; `taffrail schema config SUBJECT` shows the rule in force");
    if (!reasons.empty())
      return fail(Errc::kRefused,
                  "the schema is incompatible with an earlier version of subject " + subject);
  }
  if (!added) return std::unexpected(added.error());
  TRY(session.out.fields(
      task,
      {{"subject", subject}, {"version", int64_t{added->version}}, {"id", int64_t{added->id}}}));
  return ExitCode::kOk;
}

Result<ExitCode> schema_check(Task& task, Session& session, const SchemaCommand& options) {
  const std::string& subject = options.name.subject;
  const registry::Definition definition =
      TRY(read_schema_file(task, session, options.path, options.file));
  RegistryClient from = TRY(RegistryClient::open(task, session, options.registry));
  const std::vector<std::string> reasons = TRY(incompatibilities(task, from, options, definition));
  // A mistyped subject would pass every check.
  if (reasons.empty() && !options.allow_new && TRY(live_versions(task, from, subject)).empty()) {
    session.out.suggest("--allow-new accepts a subject that has no version yet");
    return fail(Errc::kNotFound,
                fmt::format("subject {} has no version to compare with{}", subject,
                            did_you_mean(subject, TRY(from.subjects(task, false)))));
  }
  if (session.out.json())
    TRY(print_schema_json(task, session,
                          {{"subject", subject},
                           {"compatible", reasons.empty()},
                           {"reasons", json::Array(reasons.begin(), reasons.end())}}));
  TRY(session.out.say(task, fmt::format("{}compatible with {}", reasons.empty() ? "" : "not ",
                                        printable(*options.word))));
  for (const std::string& reason : reasons) TRY(session.out.say(task, "  " + printable(reason)));
  return reasons.empty() ? ExitCode::kOk : ExitCode::kUnhealthy;
}

struct ComparedSchema {
  std::string label;
  registry::Definition definition;
  bool is_file = false;
};

Result<ComparedSchema> compared_version(Task& task, RegistryClient& from, const SchemaName& name) {
  const registry::Version version = TRY(named_version(task, from, name));
  return ComparedSchema{fmt::format("{}:{} (id {})", version.subject, version.version, version.id),
                        *version.definition};
}

/// The two arguments, or else the version that the only one names, after the version before it.
Result<std::vector<ComparedSchema>> compared_schemas(Task& task, Session& session,
                                                     RegistryClient& from,
                                                     const SchemaCommand& options) {
  std::vector<ComparedSchema> both;
  if (options.path.empty()) {
    const SchemaName name = TRY(parse_schema_name(*options.word));
    const int32_t number = TRY(named_version(task, from, name)).version;
    const std::vector<int32_t> live = TRY(live_versions(task, from, name.subject));
    const auto next = std::ranges::lower_bound(live, number);
    if (next == live.begin()) {
      session.out.suggest("name a second version, or a file, to compare with");
      return fail(Errc::kNotFound,
                  fmt::format("subject {} has no version before {}", name.subject, number));
    }
    for (const int32_t each : {*(next - 1), number})
      both.push_back(TRY(compared_version(task, from, {name.subject, each})));
    return both;
  }
  for (const std::string& word : {*options.word, options.path}) {
    if (names_schema_file(word))
      both.push_back({word, TRY(read_schema_file(task, session, word, options.file)), true});
    else
      both.push_back(TRY(compared_version(task, from, TRY(parse_schema_name(word)))));
  }
  // A file is taken as a successor of the version, which would inherit these.
  for (const size_t i : {0, 1}) {
    registry::Definition& own = both[i].definition;
    const registry::Definition& other = both[1 - i].definition;
    if (!both[i].is_file || own.type != other.type) continue;
    if (own.references.empty()) own.references = other.references;
    own.metadata = other.metadata;
    own.rule_set = other.rule_set;
  }
  return both;
}

Result<ExitCode> schema_diff(Task& task, Session& session, const SchemaCommand& options) {
  RegistryClient from = TRY(RegistryClient::open(task, session, options.registry));
  const std::vector<ComparedSchema> both = TRY(compared_schemas(task, session, from, options));
  std::vector<std::vector<std::string>> lines;
  for (const auto& [label, definition, is_file] : both) {
    const Result<schema::SchemaPtr> parsed = from.parse(task, definition);
    if (!parsed) return fail(parsed.error(), label);
    lines.push_back(
        lines_for_terminal(registry::compared_lines(definition, (*parsed)->canonical())));
  }
  const std::string hunks = registry::unified_diff(lines[0], lines[1]);
  if (session.out.json())
    TRY(print_schema_json(task, session,
                          {{"old", both[0].label},
                           {"new", both[1].label},
                           {"same", hunks.empty()},
                           {"diff", hunks}}));
  else if (hunks.empty())
    TRY(session.out.note(task, "the schemas are the same"));
  else
    TRY(session.out.raw(task, fmt::format("--- {}\n+++ {}\n{}", printable(both[0].label),
                                          printable(both[1].label), hunks)));
  return ExitCode::kOk;
}

Result<ExitCode> schema_rm(Task& task, Session& session, const SchemaCommand& options) {
  RegistryClient from = TRY(RegistryClient::open(task, session, options.registry));
  const std::string& subject = options.name.subject;
  std::vector<int32_t> numbers = TRY(from.versions(task, subject, /*deleted=*/true));
  std::string path = subject_path(subject);
  if (options.name.version) {
    // "latest" would name another version after the soft deletion.
    numbers = {TRY(named_version(task, from, options.name)).version};
    path = version_path(subject, numbers.front());
  }
  Result<json::Value> reply = from.call(task, "DELETE", path);
  const bool was_deleted = from.last_code() == rest::kSubjectSoftDeleted ||
                           from.last_code() == rest::kVersionSoftDeleted;
  if (was_deleted && !options.permanent) {
    session.out.suggest("--permanent removes it for good");
    return fail(Errc::kNotFound, *options.word + " is already deleted softly");
  }
  if (options.permanent && (reply || was_deleted)) {
    reply = from.call(task, "DELETE", path + "?permanent=true");
    if (!reply && !was_deleted)
      return fail(reply.error(), *options.word + " was deleted softly, but not permanently");
  }
  if (!reply) return std::unexpected(reply.error());
  std::vector<int64_t> deleted(numbers.begin(), numbers.end());
  if (const json::Array* listed = reply->array()) {
    deleted.clear();
    for (const json::Value& number : *listed) deleted.push_back(number.integer().value_or(0));
  }
  TRY(session.out.fields(
      task, {{"subject", subject}, {"deleted", deleted}, {"permanent", options.permanent}}));
  return ExitCode::kOk;
}

Result<> change_registry_settings(Task& task, RegistryClient& to, const SchemaCommand& options,
                                  const std::optional<std::string>& subject) {
  if (options.reset)
    for (const char* kind : {"mode", "config"}) {
      const Result<json::Value> done = to.call(task, "DELETE", setting_path(kind, subject));
      if (!done && done.error().code != Errc::kNotFound) return std::unexpected(done.error());
    }
  const auto set_mode = [&] {
    return to.call(task, "PUT",
                   setting_path("mode", subject) + (options.force ? "?force=true" : ""),
                   json::Object{{"mode", *options.mode}});
  };
  // A read-only registry refuses a change of its config.
  const bool mode_is_last = options.mode && options.mode->starts_with("READONLY");
  if (options.mode && !mode_is_last) TRY(set_mode());
  if (options.compatibility)
    TRY(to.call(task, "PUT", setting_path("config", subject),
                json::Object{{"compatibility", *options.compatibility}}));
  if (mode_is_last) TRY(set_mode());
  return {};
}

Result<ExitCode> schema_config(Task& task, Session& session, const SchemaCommand& options) {
  RegistryClient at = TRY(RegistryClient::open(task, session, options.registry));
  const auto subject = options.word ? std::optional(options.name.subject) : std::nullopt;
  TRY(change_registry_settings(task, at, options, subject));
  Fields fields;
  if (subject) fields.emplace_back("subject", *subject);
  for (const auto& [kind, member, label] :
       {std::tuple{"config", "compatibilityLevel", "compatibility"},
        std::tuple{"mode", "mode", "mode"}}) {
    const std::string path = setting_path(kind, subject);
    const json::Value in_force =
        TRY(at.call(task, "GET", path + (subject ? "?defaultToGlobal=true" : "")));
    const json::Value* value = in_force.find(member);
    fields.emplace_back(label, value && value->string() ? Value(*value->string()) : Value());
    if (subject)
      fields.emplace_back(fmt::format("own {}", kind), !TRY(at.find(task, path)).is_null());
  }
  TRY(session.out.fields(task, fields));
  if (subject && TRY(live_versions(task, at, *subject)).empty())
    TRY(session.out.note(task,
                         fmt::format("note: subject {} has no versions", printable(*subject))));
  return ExitCode::kOk;
}

enum class FirstWord : uint8_t { kSubject, kSubjectOrVersion };

Flag add_subject_argument(Subcommand c, SchemaCommand& o, FirstWord takes, std::string help) {
  c.after_parsing([&o, takes](Parsed&) -> Result<> {
    if (!o.word) return {};
    o.name = takes == FirstWord::kSubject ? SchemaName{TRY(parse_subject(*o.word))}
                                          : TRY(parse_schema_name(*o.word));
    return {};
  });
  return c.option("SUBJECT", o.word, std::move(help)).completes(kSubjectNames);
}

void add_schema_readers(Subcommand group) {
  const Subcommand ls = group.add("ls", "List the subjects, or the versions of one", {"list"});
  SchemaCommand& l = ls.runs(&schema_ls);
  add_subject_argument(ls, l, FirstWord::kSubject, "List the versions of this subject");
  ls.flag("--deleted", l.deleted, "Include what is softly deleted");
  ls.flag("--names", l.only_names, "Print only the subjects' names, one on each line")
      .excludes("SUBJECT");
  add_registry_flag(ls, l.registry);

  const Subcommand show = group.add("show", "Print a schema", {"describe"});
  SchemaCommand& s = show.runs(&schema_show);
  add_subject_argument(show, s, FirstWord::kSubjectOrVersion,
                       "SUBJECT:VERSION, or a subject for its latest version");
  show.option("--id", s.id, "Print the schema with this id").excludes("SUBJECT");
  show.flag("--text", s.only_text, "Print only the schema's text, as for a file");
  add_registry_flag(show, s.registry);
  show.after_parsing([&s](Parsed&) -> Result<> {
    if (s.word || s.id) return {};
    return fail(Errc::kInvalid, "SUBJECT or --id is required");
  });

  const Subcommand diff = group.add("diff", "Compare two versions, or a version and a file");
  SchemaCommand& d = diff.runs(&schema_diff);
  diff.option("OLD", d.word,
              "SUBJECT[:VERSION] or a file. Without NEW, this version is compared with the one "
              "before it")
      .required()
      .completes(kSubjectNames);
  diff.option("NEW", d.path, "SUBJECT[:VERSION] or a file; - is standard input")
      .not_empty("must name a subject or a file");
  d.file.may_be_subject = true;
  add_schema_file_flags(diff, d.file);
  add_registry_flag(diff, d.registry);
  diff.after_parsing([&d](Parsed&) -> Result<> {
    if (!d.path.empty() || !names_schema_file(*d.word)) return {};
    return fail(Errc::kInvalid, "name a version to compare the file with");
  });
}

void add_schema_candidate_flags(Subcommand c, SchemaCommand& o) {
  o.path = "-";
  c.option("FILE", o.path, "The schema (default: standard input)").not_empty("must name a file");
  add_schema_file_flags(c, o.file);
  c.flag("--normalize", o.normalize, "Ignore differences of order that have no meaning");
  add_registry_flag(c, o.registry);
}

void add_schema_config(Subcommand group) {
  const Subcommand c = group.add("config", "Show or change the compatibility level and the mode");
  SchemaCommand& o = c.runs(&schema_config);
  add_subject_argument(c, o, FirstWord::kSubject, "The subject (default: the whole registry)");
  c.option("--compatibility", o.compatibility,
           "NONE, BACKWARD, FORWARD or FULL; the last three also with _TRANSITIVE")
      .completes(
          "NONE BACKWARD BACKWARD_TRANSITIVE FORWARD FORWARD_TRANSITIVE FULL FULL_TRANSITIVE");
  c.option("--mode", o.mode, "READWRITE, READONLY, READONLY_OVERRIDE or IMPORT")
      .completes("READWRITE READONLY READONLY_OVERRIDE IMPORT");
  c.flag("--force", o.force, "Enter the mode IMPORT although versions exist").needs("--mode");
  c.flag("--reset", o.reset, "Remove the config and the mode, so that the defaults apply")
      .excludes("--compatibility")
      .excludes("--mode");
  add_registry_flag(c, o.registry);
  c.after_parsing([&o](Parsed&) -> Result<> {
    if (o.compatibility) o.compatibility = upper_case(*o.compatibility);
    if (o.mode) o.mode = upper_case(*o.mode);
    if (o.compatibility && !registry::parse_level(*o.compatibility))
      return fail(Errc::kInvalid,
                  "--compatibility must be NONE, BACKWARD, FORWARD or FULL, the last three also "
                  "with _TRANSITIVE");
    if (o.mode && !registry::parse_mode(*o.mode))
      return fail(Errc::kInvalid,
                  "--mode must be READWRITE, READONLY, READONLY_OVERRIDE or IMPORT");
    return {};
  });
}

}  // namespace

void add_schema(Subcommand root) {
  const Subcommand group = root.add_group("schema", "Register, inspect and migrate schemas");
  group.after_parsing([](Parsed& parsed) -> Result<> {
    parsed.invocation.stack_bytes = schema::kStackBytes;
    return {};
  });
  add_schema_readers(group);

  const Subcommand add =
      group.add("add", "Register a schema, unless the subject has it", {"create"});
  SchemaCommand& a = add.runs(&schema_add);
  add_subject_argument(add, a, FirstWord::kSubject, "The subject, such as TOPIC-value").required();
  add_schema_candidate_flags(add, a);

  const Subcommand check = group.add(
      "check", "Check whether a schema is compatible; the exit status is 10 if it is not");
  SchemaCommand& c = check.runs(&schema_check);
  add_subject_argument(check, c, FirstWord::kSubjectOrVersion,
                       "The subject, or SUBJECT:VERSION to compare with only that version")
      .required();
  add_schema_candidate_flags(check, c);
  check.flag("--allow-new", c.allow_new, "Succeed if the subject has no version to compare with");

  const Subcommand rm = group.add("rm", "Delete a subject or one of its versions", {"delete"});
  SchemaCommand& r = rm.runs(&schema_rm);
  add_subject_argument(rm, r, FirstWord::kSubjectOrVersion,
                       "SUBJECT:VERSION, or a subject for all its versions")
      .required();
  rm.flag("--permanent", r.permanent,
          "Also remove the schemas, so that their ids no longer resolve");
  add_registry_flag(rm, r.registry);
  rm.confirms("Confirm the deletion", [&r] {
    return r.permanent ? "records that were written with a removed schema can no longer be decoded"
                       : "producers can no longer look up a deleted version, although its records "
                         "remain readable";
  });
  add_schema_config(group);
  add_schema_migration(group);
}

}  // namespace taffrail::cli
