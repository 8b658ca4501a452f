// Confluent's routes for subjects, versions, ids and compatibility.
#include "gateway/registry_routes.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "gateway/call.h"
#include "registry/decisions.h"
#include "registry/guid.h"
#include "registry/rights.h"

namespace taffrail::gateway {

registry::Access access_of(const CallerPtr& caller, Instant deadline) {
  static constexpr auto kDescribe = security::Operation::kDescribe;
  return {.deadline = deadline,
          .user = caller->user(),
          .author = caller->name().empty() ? "" : caller->principal(),
          .readable =
              [caller](Task& task, std::vector<std::string> subjects, registry::Asking asking) {
                return caller->allowed(task, kDescribe, std::move(subjects), asking);
              },
          .audit_refusal =
              [caller](const std::string& subject) { caller->audit_refusal(kDescribe, subject); },
          .audit_change = [caller](const std::string& what) { caller->audit_change(what); }};
}

namespace schema_routes {
namespace {

using registry::Batch;
using registry::Table;
using registry::Version;
using Reply = Outcome<http::Response>;

registry::Access access(const Call& call) { return access_of(call.caller, call.deadline); }

Outcome<int32_t> version_in_path(const Call& call) {
  const std::string& text = call.part("version");
  if (equal_ignoring_case(text, "latest")) return registry::kLatest;
  const int64_t number = parse_number(text).value_or(0);
  if ((number > 0 && number <= INT32_MAX) || number == registry::kLatest)
    return static_cast<int32_t>(number);
  return refuse(rest::kInvalidVersion,
                fmt::format("The specified version '{}' is not a valid version id. Allowed "
                            "values are between [1, 2^31-1] and the string \"latest\"",
                            escaped(text)));
}

Outcome<int32_t> id_in_path(const Call& call) {
  const std::optional<int64_t> id = parse_number(call.part("id"));
  if (id && std::in_range<int32_t>(*id)) return static_cast<int32_t>(*id);
  return refuse(rest::kSchemaNotFound,
                fmt::format("Schema {} not found", escaped(call.part("id"))));
}

// Clients send a number below `min` for "none".
Outcome<std::optional<int32_t>> number_in_body(const Call& call, std::string_view name, int32_t min,
                                               int code) {
  const json::Value* member = call.body.find(name);
  if (member == nullptr || *member->integer() < min) return std::nullopt;
  if (*member->integer() <= INT32_MAX) return static_cast<int32_t>(*member->integer());
  return refuse(code, fmt::format("The {} exceeds {}", name, INT32_MAX));
}

Outcome<registry::Registration> schema_in_body(const Call& call) {
  for (const char* name : {"propagateSchemaTags", "schemaTagsToAdd", "schemaTagsToRemove"})
    if (const json::Value* tags = call.body.find(name);
        tags != nullptr && *tags != json::Value(false) && *tags != json::Value(json::Array()))
      return refuse(422, fmt::format("The member \"{}\" is not supported: the registry does not "
                                     "change tags. Write them in the schema",
                                     name));
  registry::Registration wanted;
  wanted.normalize = call.flag("normalize");
  registry::Definition& definition = wanted.definition;
  if (const json::Value* name = call.body.find("schemaType"); name && !name->string()->empty()) {
    const std::optional<schema::Type> type = schema::parse_type(*name->string());
    if (!type)
      return refuse(rest::kInvalidSchema,
                    fmt::format("Invalid schema type {}: the types are AVRO, PROTOBUF and JSON",
                                escaped(*name->string())));
    definition.type = *type;
  }
  if (const json::Value* text = call.body.find("schema")) definition.text = *text->string();
  if (const json::Value* list = call.body.find("references")) {
    Result<std::vector<registry::Reference>> references = registry::read_references(*list);
    if (!references)
      return refuse(rest::kInvalidSchema, "Invalid reference: " + references.error().message);
    definition.references = *std::move(references);
  }
  if (const json::Value* metadata = call.body.find("metadata"))
    definition.metadata = metadata->text();
  if (const json::Value* rules = call.body.find("ruleSet")) definition.rule_set = rules->text();
  return wanted;
}

Outcome<bool> wants_serialized(const Call& call) {
  const std::string format = call.text("format").value_or("");
  if (format.empty() || format == "default" || format == "serialized")
    return format == "serialized";
  return refuse(422,
                fmt::format("The format \"{}\" is not supported; the only one is \"serialized\"",
                            escaped(format)));
}

// Nothing stands for the stored text, which then need not be copied.
Outcome<std::optional<std::string>> formatted_text(Task& task, Call& call, const Version& version) {
  if (!TRY(wants_serialized(call)) || version.definition->type != schema::Type::kProtobuf)
    return std::nullopt;
  return TRY(call.services.registry.parsed(task, access(call), version))->serialized();
}

std::string guid_text_of(const Version& version) {
  return guid_text(registry::guid_of(*version.definition));
}

void write_version(std::string& out, const Version& version, std::string_view text) {
  out += "{\"subject\":";
  json::write_string(out, version.subject);
  out += fmt::format(R"(,"version":{},"id":{},"guid":"{}",{})", version.version, version.id,
                     guid_text_of(version), version.deleted ? "\"deleted\":true," : "");
  registry::write_definition(out, *version.definition, text);
  out += '}';
}

Reply reply_version(Task& task, Call& call, const Version& version) {
  const std::optional<std::string> text = TRY(formatted_text(task, call, version));
  std::string out;
  write_version(out, version, text ? *text : version.definition->text);
  return call.reply_text(std::move(out));
}

Reply reply_schema_only(Task& task, Call& call, const Version& version) {
  return call.reply_text(
      TRY(formatted_text(task, call, version)).value_or(version.definition->text));
}

// Applies the parameters offset and limit.
template <class Item>
Outcome<> cut_page(const Call& call, std::vector<Item>& items) {
  const int64_t offset = call.integer("offset").value_or(0);
  if (offset < 0) return refuse(400, "The query parameter \"offset\" must not be negative.");
  items.erase(items.begin(), items.begin() + std::min<int64_t>(offset, std::ssize(items)));
  // Confluent's registry takes 0 and negative numbers for no limit.
  if (const int64_t limit = call.integer("limit").value_or(0);
      limit > 0 && limit < std::ssize(items))
    items.resize(static_cast<size_t>(limit));
  return {};
}

Reply reply_page(const Call& call, json::Array items) {
  TRY(cut_page(call, items));
  return call.reply(std::move(items));
}

struct Deletedness {
  explicit Deletedness(const Call& call)
      : live(!call.flag("deletedOnly") && !call.flag("deleted_only")),
        deleted(!live || call.flag("deleted")) {}
  bool admits(bool is_deleted) const { return is_deleted ? deleted : live; }
  bool live;
  bool deleted;
};

// The readable subjects that begin with the parameter subjectPrefix. `take` sees each subject
// with that prefix, readable or not, and returns whether it counts.
Outcome<std::set<std::string>> select_subjects(
    Task& task, Call& call, const std::function<bool(const Table&, const std::string&)>& take) {
  std::string prefix = call.text("subjectPrefix").value_or("");
  // These name all contexts, and the default context.
  if (prefix.starts_with(":*:") || prefix.starts_with(":.:")) prefix.erase(0, 3);
  const Table& table = *TRY(call.services.registry.table(task, call.deadline));
  std::vector<std::string> names;
  for (auto each = table.subjects().lower_bound(prefix);
       each != table.subjects().end() && each->first.starts_with(prefix); ++each)
    if (take(table, each->first)) names.push_back(each->first);
  return registry::readable_among(task, access(call), std::move(names));
}

Reply list_subjects(Task& task, Call& call) {
  const Deletedness filter(call);
  const auto names = TRY(select_subjects(task, call, [&](const Table& table, const auto& name) {
    return filter.admits(table.find(name, registry::kLatest) == nullptr);
  }));
  return reply_page(call, json::Array(names.begin(), names.end()));
}

Reply list_schemas(Task& task, Call& call) {
  const Deletedness filter(call);
  const bool latest_only = call.flag("latestOnly");
  std::vector<Version> versions;
  const auto names = TRY(select_subjects(task, call, [&](const Table& table, const auto& name) {
    const size_t before = versions.size();
    for (const auto& [number, version] : table.versions(name)) {
      if (!filter.admits(version.deleted)) continue;
      if (latest_only) versions.resize(before);
      versions.push_back(version);
    }
    return versions.size() > before;
  }));
  std::erase_if(versions, [&](const Version& each) { return !names.contains(each.subject); });
  TRY(cut_page(call, versions));
  // Many versions may share one large text, so the response is never held as a whole.
  http::Response response = call.reply_text("");
  response.stream = [all = std::make_shared<const std::vector<Version>>(std::move(versions))](
                        Task& sender, http::BodyWriter& body) -> Result<> {
    std::string out = "[";
    for (const Version& version : *all) {
      if (&version != all->data()) out += ',';
      write_version(out, version, version.definition->text);
      if (out.size() < 64_KiB) continue;
      TRY(body.write(sender, out));
      out.clear();
      give_way(sender);
    }
    return body.write(sender, out + "]");
  };
  return response;
}

Reply list_versions(Task& task, Call& call) {
  const Deletedness filter(call);
  const Table& table = *TRY(call.services.registry.table(task, call.deadline));
  TRY(registry::require_subject(table, call.part("subject"), filter.deleted));
  json::Array numbers;
  for (const auto& [number, version] : table.versions(call.part("subject")))
    if (filter.admits(version.deleted)) numbers.emplace_back(number);
  return reply_page(call, std::move(numbers));
}

Outcome<Version> requested_version(Task& task, Call& call) {
  return call.services.registry.version(task, access(call), call.part("subject"),
                                        TRY(version_in_path(call)), call.flag("deleted"));
}

Reply get_version(Task& task, Call& call) {
  return reply_version(task, call, TRY(requested_version(task, call)));
}

Reply get_version_text(Task& task, Call& call) {
  return reply_schema_only(task, call, TRY(requested_version(task, call)));
}

Reply get_referrers(Task& task, Call& call) {
  const std::vector<int32_t> ids = TRY(call.services.registry.referenced_by(
      task, access(call), call.part("subject"), TRY(version_in_path(call)), call.flag("deleted")));
  return reply_page(call, json::Array(ids.begin(), ids.end()));
}

bool has_properties(const Version& version, const std::map<std::string, std::string>& wanted) {
  const Result<json::Value> metadata = json::parse(version.definition->metadata);
  const json::Value* properties = metadata ? metadata->find("properties") : nullptr;
  return properties != nullptr && std::ranges::all_of(wanted, [&](const auto& each) {
           const json::Value* value = properties->find(each.first);
           return value != nullptr && value->string() != nullptr && *value->string() == each.second;
         });
}

Reply get_latest_with_metadata(Task& task, Call& call) {
  std::vector<std::string> keys;
  std::vector<std::string> values;
  for (const auto& [name, value] : call.query)
    if (name == "key" || name == "value") (name == "key" ? keys : values).push_back(value);
  if (keys.size() != values.size())
    return refuse(400, "The query needs one parameter \"value\" for each \"key\".");
  std::map<std::string, std::string> wanted;
  for (size_t i = 0; i < keys.size(); ++i) wanted[keys[i]] = values[i];
  const bool deleted = call.flag("deleted");
  const Table& table = *TRY(call.services.registry.table(task, call.deadline));
  TRY(registry::require_subject(table, call.part("subject"), deleted));
  std::vector<Version> candidates;
  for (const auto& [number, version] : table.versions(call.part("subject")))
    if ((deleted || !version.deleted) && !version.definition->metadata.empty())
      candidates.push_back(version);
  for (; !candidates.empty(); candidates.pop_back(), give_way(task))
    if (has_properties(candidates.back(), wanted))
      return reply_version(task, call, candidates.back());
  return refuse(rest::kSchemaNotFound, "Schema not found");
}

Reply register_schema(Task& task, Call& call) {
  registry::Registration wanted = TRY(schema_in_body(call));
  wanted.id = TRY(number_in_body(call, "id", 0, rest::kInvalidSchema));
  wanted.version = TRY(number_in_body(call, "version", 1, rest::kInvalidVersion));
  if (const json::Value* version = call.body.find("version");
      version && !wanted.id && version->integer() == registry::kLatest)
    wanted.version = registry::kLatest;
  if (const json::Value* guid = call.body.find("guid"); guid && guid->string() && wanted.id)
    wanted.verbatim = parse_guid(*guid->string()) == registry::guid_of(wanted.definition);
  TRY(wants_serialized(call));
  if (call.flag("force")) return refuse(rest::kNotPermitted, "A registration cannot be forced");
  // Ids belong to all subjects. A chosen one could use them up, or revive a deleted one.
  if (wanted.id) TRY(call.caller->require_on_cluster(task, security::Operation::kAlterConfigs));
  const Version added =
      TRY(call.services.registry.add(task, access(call), call.part("subject"), wanted));
  // Clients take a schema in the response in place of their own. They need it only if it has
  // inherited something.
  const registry::Definition& stored = *added.definition;
  if (wanted.definition.text.empty() || !stored.metadata.empty() || !stored.rule_set.empty())
    return reply_version(task, call, added);
  return call.reply(
      json::Object{{"id", added.id}, {"version", added.version}, {"guid", guid_text_of(added)}});
}

Reply look_up_schema(Task& task, Call& call) {
  const Version found = TRY(call.services.registry.look_up(
      task, access(call), call.part("subject"), TRY(schema_in_body(call)), call.flag("deleted")));
  return reply_version(task, call, found);
}

Reply delete_version(Task& task, Call& call) {
  const int32_t number = TRY(version_in_path(call));
  int32_t deleted = 0;
  TRY(call.services.registry.change(task, access(call), [&](const Table& table) {
    return registry::decide_delete_version(table, call.part("subject"), number,
                                           call.flag("permanent"), deleted);
  }));
  return call.reply(deleted);
}

Reply delete_subject(Task& task, Call& call) {
  const std::set<int32_t> numbers = TRY(call.services.registry.delete_subject(
      task, access(call), call.part("subject"), call.flag("permanent")));
  return call.reply(json::Array(numbers.begin(), numbers.end()));
}

Reply check_schema(Task& task, Call& call, std::optional<int32_t> number) {
  const auto reasons = call.services.registry.check(task, access(call), call.part("subject"),
                                                    TRY(schema_in_body(call)), number);
  const bool verbose = call.flag("verbose");
  // Confluent's registry reports an invalid schema as a message, if messages are asked for.
  if (!reasons && !(verbose && reasons.error().code == rest::kInvalidSchema))
    return std::unexpected(reasons.error());
  const json::Array messages = reasons ? json::Array(reasons->begin(), reasons->end())
                                       : json::Array{reasons.error().message};
  json::Object verdict{{"is_compatible", messages.empty()}};
  if (verbose) verdict.emplace_back("messages", messages);
  return call.reply(std::move(verdict));
}

Reply check_against_subject(Task& task, Call& call) {
  return check_schema(task, call, std::nullopt);
}

Reply check_against_version(Task& task, Call& call) {
  return check_schema(task, call, TRY(version_in_path(call)));
}

Outcome<Version> version_with_id(Task& task, Call& call, int32_t id) {
  return Version{.subject = {},
                 .id = id,
                 .definition = TRY(call.services.registry.definition(task, access(call), id))};
}

Reply reply_id(Task& task, Call& call, int32_t id, bool with_max_id) {
  const Version found = TRY(version_with_id(task, call, id));
  const std::optional<std::string> text = TRY(formatted_text(task, call, found));
  std::string out = fmt::format(R"({{"guid":"{}",)", guid_text_of(found));
  out.reserve(found.definition->text.size() * 5 / 4 + 128);
  registry::write_definition(out, *found.definition, text ? *text : found.definition->text);
  if (with_max_id)
    out += fmt::format(",\"maxId\":{}",
                       TRY(call.services.registry.table(task, call.deadline))->highest_id());
  out += '}';
  return call.reply_text(std::move(out));
}

Reply get_id(Task& task, Call& call) {
  return reply_id(task, call, TRY(id_in_path(call)), call.flag("fetchMaxId"));
}

Reply get_id_text(Task& task, Call& call) {
  const int32_t id = TRY(id_in_path(call));
  return reply_schema_only(task, call, TRY(version_with_id(task, call, id)));
}

Outcome<std::vector<int32_t>> ids_of_guid(Task& task, Call& call) {
  if (const std::optional<SchemaGuid> guid = parse_guid(call.part("guid")))
    return call.services.registry.ids_of(task, access(call), *guid);
  return refuse(rest::kSchemaNotFound,
                fmt::format("Schema {} not found", escaped(call.part("guid"))));
}

Reply get_guid(Task& task, Call& call) {
  return reply_id(task, call, TRY(ids_of_guid(task, call)).front(), /*with_max_id=*/false);
}

Reply get_guid_ids(Task& task, Call& call) {
  // A list has to be current, whereas a known GUID is served from memory.
  TRY(call.services.registry.table(task, call.deadline));
  const Outcome<std::vector<int32_t>> ids = ids_of_guid(task, call);
  if (!ids && ids.error().code != rest::kSchemaNotFound) return std::unexpected(ids.error());
  json::Array list;
  for (const int32_t id : ids.value_or(std::vector<int32_t>()))
    list.emplace_back(json::Object{{"context", "."}, {"id", id}});
  return call.reply(std::move(list));
}

Outcome<std::vector<registry::SubjectVersion>> uses_of_id(Task& task, Call& call) {
  return call.services.registry.versions_with(task, access(call), TRY(id_in_path(call)),
                                              call.flag("deleted"));
}

Reply get_id_subjects(Task& task, Call& call) {
  const std::vector<registry::SubjectVersion> uses = TRY(uses_of_id(task, call));
  json::Array subjects;
  for (const auto& use : uses)
    if (subjects.empty() || *subjects.back().string() != use.subject)
      subjects.emplace_back(use.subject);
  return reply_page(call, std::move(subjects));
}

Reply get_id_versions(Task& task, Call& call) {
  const std::vector<registry::SubjectVersion> uses = TRY(uses_of_id(task, call));
  json::Array versions;
  for (const auto& use : uses)
    versions.emplace_back(json::Object{{"subject", use.subject}, {"version", use.version}});
  return reply_page(call, std::move(versions));
}

Reply list_types(Task&, Call& call) { return call.reply(json::Array{"JSON", "PROTOBUF", "AVRO"}); }

Reply list_contexts(Task&, Call& call) { return reply_page(call, json::Array{"."}); }

constexpr Field kOffset{"offset", Field::kInteger, "How many results to skip."};
constexpr Field kLimit{"limit", Field::kInteger, "The most results to return; -1: all."};
constexpr Field kDeleted{"deleted", Field::kBoolean, "Include what is softly deleted."};
constexpr Field kDeletedOnly{"deletedOnly", Field::kBoolean, "Return only what is softly deleted."};
constexpr Field kDeletedOnlyPython{"deleted_only", Field::kBoolean, "The same as deletedOnly."};
constexpr Field kPrefix{"subjectPrefix", Field::kString,
                        "Only subjects that begin with this text."};
constexpr Field kFormat{"format", Field::kString,
                        "\"serialized\": Protobuf's descriptor in base64."};
constexpr Field kNormalize{"normalize", Field::kBoolean, "Ignore order that has no meaning."};
constexpr Field kContextHint{"subject", Field::kString, "Selects a context.", Field::kNoEffect};
constexpr Field kReferenceFormat{"referenceFormat", Field::kString,
                                 "Qualifies references by their context.", Field::kNoEffect};
constexpr Field kReferenceFormatPython{"reference_format", Field::kString,
                                       "The same as referenceFormat.", Field::kNoEffect};

constexpr Field kPageQuery[] = {kOffset, kLimit};
constexpr Field kSubjectsQuery[] = {kPrefix, kDeleted, kDeletedOnly, kDeletedOnlyPython,
                                    kOffset, kLimit};
constexpr Field kVersionsQuery[] = {kDeleted, kDeletedOnly, kDeletedOnlyPython, kOffset, kLimit};
constexpr Field kVersionQuery[] = {
    kDeleted,
    kFormat,
    kReferenceFormat,
    {"name", Field::kString, "kafkajs sends the name of a reference.", Field::kNoEffect}};
constexpr Field kRegisterQuery[] = {
    kNormalize, kFormat, {"force", Field::kBoolean, "Not supported, and refused if it is true."}};
constexpr Field kLookupQuery[] = {kNormalize, kDeleted, kFormat};
constexpr Field kReferrersQuery[] = {kDeleted, kOffset, kLimit};
constexpr Field kUsesQuery[] = {kDeleted, kOffset, kLimit, kContextHint};
constexpr Field kGuidQuery[] = {kFormat};
constexpr Field kIdTextQuery[] = {kFormat, kContextHint};
constexpr Field kIdQuery[] = {
    kFormat,
    {"fetchMaxId", Field::kBoolean, "Also return the highest id, as maxId."},
    kContextHint,
    kReferenceFormat,
    kReferenceFormatPython};
constexpr Field kSchemasQuery[] = {
    kPrefix,
    kDeleted,
    {"aliases", Field::kBoolean, "Subjects have no aliases here.", Field::kNoEffect},
    {"latestOnly", Field::kBoolean, "Only the highest version of each subject."},
    kOffset,
    kLimit};
constexpr Field kMetadataQuery[] = {
    {"key", Field::kString, "The name of a property; it may be repeated."},
    {"value", Field::kString, "The value of that property."},
    kDeleted,
    kFormat};
constexpr Field kDeleteQuery[] = {
    {"permanent", Field::kBoolean, "Remove for good what is softly deleted."}};
constexpr Field kCheckQuery[] = {kNormalize, {"verbose", Field::kBoolean, "Return the reasons."}};

constexpr Field kReferenceFields[] = {
    {"name", Field::kString, "The type name, import path or $ref.", Field::kRequired},
    {"subject", Field::kString, "The subject that has the schema.", Field::kRequired},
    {"version", Field::kInteger, "Its version; -1: the latest.", Field::kRequired}};
constexpr Field kMetadataFields[] = {
    {"tags", Field::kObject, "Lists of tags by the path of a field."},
    {"properties", Field::kObject, "Texts by name."},
    {"sensitive", Field::kArray, "Names of properties. They are stored like the others."}};
constexpr Field kSchemaBody[] = {
    {"schema", Field::kString, "The schema's text; by default that of the latest version."},
    {"schemaType", Field::kString, "AVRO, which is the default, PROTOBUF or JSON."},
    {"references", Field::kArray, "The schemas that it needs.", Field::kOptional, kReferenceFields},
    {"metadata", Field::kObject, "Stored for clients.", Field::kOptional, kMetadataFields},
    {"ruleSet", Field::kObject, "Stored for clients; the registry runs no rule."},
    {"id", Field::kInteger, "The id to register, in the mode IMPORT."},
    {"version", Field::kInteger,
     "The version to add, even if another has the schema. It must be the next, except in IMPORT; "
     "-1: the next, unless the latest has the schema."},
    {"subject", Field::kString, "The path names the subject.", Field::kNoEffect},
    {"guid", Field::kAny, "With an id: if this is the schema's GUID, the text is stored as it is."},
    {"propagateSchemaTags", Field::kBoolean, "Not supported, and refused if it is true."},
    {"schemaTagsToAdd", Field::kArray, "Not supported, and refused unless it is empty."},
    {"schemaTagsToRemove", Field::kArray, "Not supported, and refused unless it is empty."},
    {"schemaTags", Field::kArray, "The tags that another registry found in it.", Field::kNoEffect},
    {"deleted", Field::kBoolean, "Whether another registry has deleted it.", Field::kNoEffect},
    {"ts", Field::kInteger, "The time at which another registry stored it.", Field::kNoEffect}};

}  // namespace
}  // namespace schema_routes

std::vector<Route> registry_routes() {
  using namespace schema_routes;  // NOLINT(google-build-using-namespace): its names are ours.
  using enum security::Operation;
  const Dialect d = Dialect::kRegistry;
  const Need filtered(Need::kHandler, kDescribe);
  const Need describes(Need::kSubject, kDescribe);
  const Need deletes(Need::kSubject, kDelete);
  std::vector<Route> table{
      {"GET", "/subjects", d, filtered, list_subjects, "Lists the subjects.", kSubjectsQuery},
      changing_nothing({"POST", "/subjects/{subject}", d, filtered, look_up_schema,
                        "Returns the version of the subject that has this schema.", kLookupQuery,
                        kSchemaBody}),
      {"DELETE", "/subjects/{subject}", d, deletes, delete_subject,
       "Deletes all versions of the subject, and returns their numbers.", kDeleteQuery},
      {"GET", "/subjects/{subject}/metadata", d, describes, get_latest_with_metadata,
       "Returns the highest version whose metadata has these properties.", kMetadataQuery},
      {"GET", "/subjects/{subject}/versions", d, describes, list_versions,
       "Lists the numbers of the subject's versions.", kVersionsQuery},
      {"POST", "/subjects/{subject}/versions", d, Need(Need::kSubject, kWrite), register_schema,
       "Registers a schema unless the subject has it, and returns its id.", kRegisterQuery,
       kSchemaBody},
      {"GET", "/subjects/{subject}/versions/{version}", d, filtered, get_version,
       "Returns a version, which may be \"latest\".", kVersionQuery},
      {"DELETE", "/subjects/{subject}/versions/{version}", d, deletes, delete_version,
       "Deletes a version, and returns its number.", kDeleteQuery},
      {"GET", "/subjects/{subject}/versions/{version}/schema", d, filtered, get_version_text,
       "Returns only the schema's text.", kVersionQuery},
      {"GET", "/subjects/{subject}/versions/{version}/referencedby", d, filtered, get_referrers,
       "Lists the ids of the schemas that refer to a version.", kReferrersQuery},
      {"GET", "/schemas", d, filtered, list_schemas, "Lists versions with their schemas.",
       kSchemasQuery},
      {"GET", "/schemas/types", d, filtered, list_types, "Lists the formats of schemas."},
      {"GET", "/schemas/ids/{id}", d, filtered, get_id, "Returns the schema of an id.", kIdQuery},
      {"GET", "/schemas/ids/{id}/schema", d, filtered, get_id_text,
       "Returns only the schema's text.", kIdTextQuery},
      {"GET", "/schemas/ids/{id}/subjects", d, filtered, get_id_subjects,
       "Lists the subjects that have an id.", kUsesQuery},
      {"GET", "/schemas/ids/{id}/versions", d, filtered, get_id_versions,
       "Lists the versions that have an id.", kUsesQuery},
      {"GET", "/schemas/guids/{guid}", d, filtered, get_guid, "Returns the schema of a GUID.",
       kGuidQuery},
      {"GET", "/schemas/guids/{guid}/ids", d, filtered, get_guid_ids,
       "Lists the ids that have a GUID."},
      changing_nothing({"POST", "/compatibility/subjects/{subject}/versions", d, describes,
                        check_against_subject, "Checks a schema as a registration would.",
                        kCheckQuery, kSchemaBody}),
      changing_nothing({"POST", "/compatibility/subjects/{subject}/versions/{version}", d,
                        describes, check_against_version, "Checks a schema against one version.",
                        kCheckQuery, kSchemaBody}),
      {"GET", "/contexts", d, filtered, list_contexts, "Lists the default context, the only one.",
       kPageQuery},
  };
  for (const Route& route : registry_settings_routes()) table.push_back(route);
  return table;
}

}  // namespace taffrail::gateway
