// The routes for schemas that Confluent's API lacks: lists with their columns, formatted texts,
// differences, and deletions that apply only to the version that the caller has seen.
#include <fmt/format.h>

#include "base/text/numbers.h"
#include "gateway/console/access.h"
#include "gateway/console/paging.h"
#include "gateway/registry_routes.h"
#include "registry/decisions.h"
#include "registry/rights.h"
#include "registry/schema_text.h"

namespace taffrail::gateway::console::access {
namespace {

constexpr size_t kReferrersShownMax = 100;
constexpr int kSubjectHasChanged = 40911;

struct SubjectRow {
  registry::Version latest;  ///< The highest version that is not deleted, or else the highest.
  int64_t versions = 0;      ///< Not deleted.
  registry::Level level = registry::Level::kBackward;
  bool has_own_level = false;
};

/// The subject has a version.
SubjectRow subject_row(const registry::Table& table, const std::string& subject) {
  const registry::Table::Versions& all = table.versions(subject);
  const registry::Version* live = table.find(subject, registry::kLatest);
  const registry::Config* own = table.own_config(subject);
  return {live != nullptr ? *live : all.rbegin()->second,
          std::ranges::count_if(all, [](const auto& each) { return !each.second.deleted; }),
          *table.config_for(subject).level, own != nullptr && own->level};
}

json::Object subject_json(const SubjectRow& row) {
  return {{"name", row.latest.subject},
          {"type", name_of(row.latest.definition->type)},
          {"version", row.latest.version},
          {"id", row.latest.id},
          {"versions", row.versions},
          {"deleted", row.latest.deleted},
          {"compatibility", name_of(row.level)},
          {"own_compatibility", row.has_own_level}};
}

Outcome<http::Response> list_subject_rows(Task& task, Call& call) {
  const Paging paging = TRY(paging_of(call, {"name", "type", "versions", "id"}));
  const bool with_deleted = call.flag("deleted");
  std::vector<SubjectRow> rows;
  std::vector<std::string> names;
  const registry::Table& table = *TRY(call.services.registry.table(task, call.deadline));
  for (const auto& [name, versions] : table.subjects()) {
    if (versions.empty() || !paging.matches(name)) continue;
    SubjectRow row = subject_row(table, name);
    if (row.latest.deleted && !with_deleted) continue;
    rows.push_back(std::move(row));
    names.push_back(name);
  }
  const std::set<std::string> readable =
      TRY(registry::readable_among(task, access_of(call.caller, call.deadline), std::move(names)));
  std::erase_if(rows,
                [&](const SubjectRow& row) { return !readable.contains(row.latest.subject); });
  std::vector<SortKey> keys;
  for (const SubjectRow& row : rows)
    keys.push_back(paging.column == "type"       ? SortKey(name_of(row.latest.definition->type))
                   : paging.column == "versions" ? SortKey(row.versions)
                   : paging.column == "id"       ? SortKey(row.latest.id)
                                                 : SortKey(row.latest.subject));
  json::Array items;
  for (const size_t index : paging.visible(keys)) items.emplace_back(subject_json(rows[index]));
  return call.reply(page_of(std::move(items), rows.size()));
}

Outcome<http::Response> get_subject_row(Task& task, Call& call) {
  const std::string& subject = call.part("subject");
  const registry::Table& table = *TRY(call.services.registry.table(task, call.deadline));
  TRY(registry::require_subject(table, subject, /*deleted=*/true));
  json::Object members = subject_json(subject_row(table, subject));
  members.emplace_back("mode", name_of(table.mode_for(subject)));
  members.emplace_back("settings_unknown", json::Value());  // Earlier versions could hide them.
  return call.reply(std::move(members));
}

json::Object version_json(const registry::Version& version) {
  return {{"version", version.version},
          {"id", version.id},
          {"type", name_of(version.definition->type)},
          {"deleted", version.deleted}};
}

Outcome<http::Response> list_version_rows(Task& task, Call& call) {
  const Paging paging = TRY(paging_of(call, {"-version"}));
  const registry::Table& table = *TRY(call.services.registry.table(task, call.deadline));
  TRY(registry::require_subject(table, call.part("subject"), /*deleted=*/true));
  std::vector<const registry::Version*> rows;
  std::vector<SortKey> keys;
  for (const auto& [number, version] : table.versions(call.part("subject"))) {
    rows.push_back(&version);
    keys.emplace_back(number);
  }
  json::Array items;
  for (const size_t index : paging.visible(keys)) items.emplace_back(version_json(*rows[index]));
  return call.reply(page_of(std::move(items), rows.size()));
}

Outcome<int32_t> version_number(std::string_view text) {
  const std::optional<int64_t> number = parse_number(text);
  if (number && *number > 0 && *number <= INT32_MAX) return static_cast<int32_t>(*number);
  return refuse(400, fmt::format("\"{}\" is not the number of a version.", escaped(text)));
}

Outcome<registry::Version> numbered_version(Task& task, Call& call, std::string_view number) {
  return call.services.registry.version(task, access_of(call.caller, call.deadline),
                                        call.part("subject"), TRY(version_number(number)),
                                        /*deleted=*/true);
}

Outcome<http::Response> get_version_details(Task& task, Call& call) {
  const registry::Version version = TRY(numbered_version(task, call, call.part("version")));
  const registry::Definition& definition = *version.definition;
  const std::set<registry::SubjectVersion> referrers =
      TRY(call.services.registry.table(task, call.deadline))
          ->referrers({version.subject, version.version});
  std::vector<std::string> names;
  for (const registry::SubjectVersion& each : referrers) names.push_back(each.subject);
  const std::set<std::string> readable =
      TRY(registry::readable_among(task, access_of(call.caller, call.deadline), std::move(names)));
  json::Array referenced_by;
  size_t total = 0;
  for (const registry::SubjectVersion& each : referrers)
    if (readable.contains(each.subject) && ++total <= kReferrersShownMax)
      referenced_by.emplace_back(
          json::Object{{"subject", each.subject}, {"version", each.version}});
  json::Array references;
  for (const registry::Reference& each : definition.references)
    references.emplace_back(
        json::Object{{"name", each.name}, {"subject", each.subject}, {"version", each.version}});
  std::string formatted;
  TRY(call.services.registry.workers().run(
      task, call.user, call.deadline, definition.text.size(), [&] {
        for (const std::string& line : registry::schema_lines(definition.type, definition.text))
          formatted.append(line) += '\n';
      }));
  const auto or_null = [](const std::string& text) {
    return text.empty() ? json::Value() : json::Value(text);
  };
  json::Object members = version_json(version);
  members.emplace_back("schema", definition.text);
  members.emplace_back("formatted", std::move(formatted));
  members.emplace_back("metadata", or_null(definition.metadata));
  members.emplace_back("rule_set", or_null(definition.rule_set));
  members.emplace_back("references", std::move(references));
  members.emplace_back("referenced_by", page_of(std::move(referenced_by), total));
  return call.reply(std::move(members));
}

Outcome<http::Response> get_differences(Task& task, Call& call) {
  std::vector<std::pair<registry::DefinitionPtr, std::string>> both;
  for (const std::string_view end : {"from", "to"}) {
    const registry::Version version =
        TRY(numbered_version(task, call, std::to_string(*call.integer(end))));
    // A text that another registry has stored may not parse here, and is compared as it is.
    const auto parsed =
        call.services.registry.parsed(task, access_of(call.caller, call.deadline), version);
    if (!parsed && parsed.error().code != rest::kInvalidSchema)
      return std::unexpected(parsed.error());
    both.emplace_back(version.definition,
                      parsed ? (*parsed)->canonical() : version.definition->text);
  }
  std::string hunks;
  const size_t size_bytes = both[0].second.size() + both[1].second.size();
  TRY(call.services.registry.workers().run(task, call.user, call.deadline, size_bytes, [&] {
    hunks = registry::unified_diff(registry::compared_lines(*both[0].first, both[0].second),
                                   registry::compared_lines(*both[1].first, both[1].second));
  }));
  return call.reply(json::Object{{"same", hunks.empty()}, {"diff", hunks}});
}

std::unexpected<Refusal> refuse_changed_subject() {
  return refuse(kSubjectHasChanged,
                "The subject has changed since it was read. Look at its versions again.");
}

// A number can be given to another schema after a permanent deletion, but an id cannot.
Outcome<http::Response> delete_shown_version(Task& task, Call& call) {
  const std::string& subject = call.part("subject");
  const int32_t number = TRY(version_number(call.part("version")));
  const int64_t id = *call.integer("id");
  int32_t deleted = 0;
  TRY(call.services.registry.change(
      task, access_of(call.caller, call.deadline),
      [&](const registry::Table& table) -> Outcome<registry::Batch> {
        if (TRY(registry::find_version(table, subject, number, /*deleted=*/true)).id != id)
          return refuse_changed_subject();
        return registry::decide_delete_version(table, subject, number, call.flag("permanent"),
                                               deleted);
      }));
  return call.reply(json::Object{{"versions", json::Array{deleted}}});
}

Outcome<http::Response> delete_shown_subject(Task& task, Call& call) {
  const std::string& subject = call.part("subject");
  const int64_t highest = *call.integer("version");
  const int64_t id = *call.integer("id");
  const auto check_unchanged = [&](const registry::Table& table,
                                   const std::set<int32_t>& gone) -> Outcome<> {
    TRY(registry::require_subject(table, subject, /*deleted=*/true));
    const registry::Version& top = table.versions(subject).rbegin()->second;
    // A permanent deletion may take several batches, and begins with the highest versions.
    if (gone.empty() ? top.version != highest || top.id != id : top.version >= *gone.begin())
      return refuse_changed_subject();
    return {};
  };
  const std::set<int32_t> numbers =
      TRY(call.services.registry.delete_subject(task, access_of(call.caller, call.deadline),
                                                subject, call.flag("permanent"), check_unchanged));
  return call.reply(json::Object{{"versions", json::Array(numbers.begin(), numbers.end())}});
}

constexpr Field kSubjectRowsQuery[] = {
    {"deleted", Field::kBoolean, "Also lists the subjects that are softly deleted."},
    kSearchField,
    sort_field("name, type, versions or id. A leading \"-\" reverses the order."),
    kOffsetField,
    kLimitField};
constexpr Field kVersionRowsQuery[] = {sort_field("version, or -version, which is the default."),
                                       kOffsetField, kLimitField};
constexpr Field kDifferencesQuery[] = {
    {"from", Field::kInteger, "The version whose lines are marked with \"-\".", Field::kRequired},
    {"to", Field::kInteger, "The version whose lines are marked with \"+\".", Field::kRequired}};
constexpr Field kPermanentField{"permanent", Field::kBoolean,
                                "Permanently removes versions that are softly deleted."};
constexpr Field kDeleteVersionQuery[] = {
    {"id", Field::kInteger, "The version's id. If it has another, the error is 40911.",
     Field::kRequired},
    kPermanentField};
constexpr Field kDeleteSubjectQuery[] = {
    {"version", Field::kInteger,
     "The highest version, deleted or not. If another is the highest, the error is 40911.",
     Field::kRequired},
    {"id", Field::kInteger, "The id of the highest version.", Field::kRequired},
    kPermanentField};

}  // namespace

std::vector<Route> subject_routes() {
  const Dialect d = Dialect::kOwn;
  const Need filtered(Need::kHandler, security::Operation::kDescribe);
  const Need describes(Need::kSubject, security::Operation::kDescribe);
  const Need deletes(Need::kSubject, security::Operation::kDelete);
  return {
      {"GET", "/api/v1/subjects", d, filtered, list_subject_rows,
       "Lists the subjects, with their latest versions and compatibility levels.",
       kSubjectRowsQuery},
      {"GET", "/api/v1/subjects/{subject}", d, describes, get_subject_row,
       "Returns a subject's latest version, compatibility level and mode."},
      {"DELETE", "/api/v1/subjects/{subject}", d, deletes, delete_shown_subject,
       "Deletes a subject, unless it has got another version.", kDeleteSubjectQuery},
      {"GET", "/api/v1/subjects/{subject}/diff", d, describes, get_differences,
       "Returns the differences between two versions, as a unified diff.", kDifferencesQuery},
      {"GET", "/api/v1/subjects/{subject}/versions", d, describes, list_version_rows,
       "Lists a subject's versions, including those that are softly deleted.", kVersionRowsQuery},
      {"GET", "/api/v1/subjects/{subject}/versions/{version}", d, filtered, get_version_details,
       "Returns a version with its formatted text, and the first 100 versions that refer to it."},
      {"DELETE", "/api/v1/subjects/{subject}/versions/{version}", d, deletes, delete_shown_version,
       "Deletes a version if it has the expected id.", kDeleteVersionQuery},
  };
}

}  // namespace taffrail::gateway::console::access
