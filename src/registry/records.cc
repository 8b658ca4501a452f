#include "registry/records.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "base/check.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"

namespace taffrail::registry {
namespace {

constexpr json::Limits kRecordLimits{.depth_max = 32, .values_max = 65'536};
constexpr std::array<std::string_view, 7> kLevelNames = {
    "NONE", "BACKWARD",       "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE",
    "FULL", "FULL_TRANSITIVE"};
constexpr std::array<std::string_view, 4> kModeNames = {"READWRITE", "READONLY",
                                                        "READONLY_OVERRIDE", "IMPORT"};

std::optional<uint8_t> index_of_name(std::span<const std::string_view> names,
                                     std::string_view name) {
  for (uint8_t i = 0; i < names.size(); ++i)
    if (equal_ignoring_case(names[i], name)) return i;
  return std::nullopt;
}

const json::Value* present(const json::Value& object, std::string_view name) {
  const json::Value* member = object.find(name);
  return member == nullptr || member->is_null() ? nullptr : member;
}

Result<std::string> string_member(const json::Value& object, std::string_view name) {
  const json::Value* member = object.find(name);
  if (member == nullptr || member->string() == nullptr)
    return fail(Errc::kInvalid, fmt::format("\"{}\" is not a string", name));
  return *member->string();
}

Result<int32_t> integer_member(const json::Value& object, std::string_view name, int32_t min) {
  const json::Value* member = object.find(name);
  const std::optional<int64_t> number = member != nullptr ? member->integer() : std::nullopt;
  if (!number || *number < min || *number > INT32_MAX)
    return fail(Errc::kInvalid,
                fmt::format("\"{}\" is not an integer from {} to {}", name, min, INT32_MAX));
  return static_cast<int32_t>(*number);
}

Result<std::string> object_member(const json::Value& object, std::string_view name) {
  const json::Value* member = present(object, name);
  if (member == nullptr) return std::string();
  if (member->object() == nullptr)
    return fail(Errc::kInvalid, fmt::format("\"{}\" is not an object", name));
  return member->text();
}

// Finds the id in a value that is not valid JSON. Quotes within a schema's text are escaped, so the
// text cannot match.
int32_t salvage_id(std::string_view value) {
  constexpr std::string_view kName = "\"id\"";
  const size_t name = value.find(kName);
  if (name == std::string_view::npos) return 0;
  const size_t digits = value.find_first_not_of(": \t\r\n\"", name + kName.size());
  if (digits == std::string_view::npos) return 0;
  return std::max(leading_number<int32_t>(value.substr(digits)).value_or(0), 0);
}

Result<> read_key(std::string_view text, StoredRecord& record) {
  const json::Value key = TRY(json::parse(text, kRecordLimits));
  const std::string type = TRY(string_member(key, "keytype"));
  if (present(key, "subject") != nullptr) record.subject = TRY(string_member(key, "subject"));
  if (type == "NOOP") {
    record.kind = StoredRecord::kNoop;
  } else if (type == "CONTEXT" || (record.subject && has_context(*record.subject))) {
    record.kind = StoredRecord::kContext;
  } else if (type == "SCHEMA" || type == "DELETE_SUBJECT") {
    if (!record.subject) return fail(Errc::kInvalid, "it has no subject");
    if (type == "SCHEMA") record.version = TRY(integer_member(key, "version", 1));
    record.kind = type == "SCHEMA" ? StoredRecord::kSchema : StoredRecord::kDeleteSubject;
  } else if (type == "CONFIG") {
    record.kind = StoredRecord::kConfig;
  } else if (type == "MODE") {
    record.kind = StoredRecord::kMode;
  } else if (type == "CLEAR_SUBJECT") {
    record.kind = StoredRecord::kClearSubject;
  } else {
    return fail(Errc::kUnsupported, fmt::format("the key type {:.40} is unknown", type));
  }
  return {};
}

Result<> read_schema(const json::Value& value, StoredRecord& record) {
  record.id = TRY(integer_member(value, "id", 0));
  Definition& definition = record.definition;
  if (present(value, "schemaType") != nullptr) {
    const std::string name = TRY(string_member(value, "schemaType"));
    const auto type = schema::parse_type(name);
    if (!type)
      return fail(Errc::kUnsupported, fmt::format("the schema type {:.40} is unknown", name));
    definition.type = *type;
  }
  definition.text = TRY(string_member(value, "schema"));
  if (const json::Value* references = present(value, "references"))
    definition.references = TRY(read_references(*references));
  definition.metadata = TRY(object_member(value, "metadata"));
  definition.rule_set = TRY(object_member(value, "ruleSet"));
  if (const json::Value* deleted = present(value, "deleted")) {
    if (deleted->boolean() == nullptr) return fail(Errc::kInvalid, "\"deleted\" is not a boolean");
    record.deleted = *deleted->boolean();
  }
  return {};
}

Result<> read_config(const json::Value& value, Config& config) {
  if (present(value, "compatibilityLevel") != nullptr) {
    config.level = parse_level(TRY(string_member(value, "compatibilityLevel")));
    if (!config.level) return fail(Errc::kUnsupported, "the compatibility level is unknown");
  }
  if (const json::Value* normalize = present(value, "normalize"); normalize && normalize->boolean())
    config.normalize = *normalize->boolean();
  for (const std::string_view name :
       {"alias", "compatibilityGroup", "compatibilityPolicy", "validateFields", "defaultMetadata",
        "overrideMetadata", "defaultRuleSet", "overrideRuleSet"}) {
    const json::Value* field = present(value, name);
    if (field != nullptr && *field != json::Value(false) && *field != json::Value(""))
      config.unsupported.emplace_back(name);
  }
  return {};
}

Result<> read_value(std::string_view text, StoredRecord& record) {
  const json::Value value = TRY(json::parse(text, kRecordLimits));
  if (value.object() == nullptr) return fail(Errc::kInvalid, "it is not an object");
  if (record.kind == StoredRecord::kSchema) return read_schema(value, record);
  if (record.kind == StoredRecord::kConfig) return read_config(value, record.config);
  if (record.kind == StoredRecord::kDeleteSubject)
    record.version = TRY(integer_member(value, "version", 0));
  if (record.kind == StoredRecord::kMode) {
    const auto mode = parse_mode(TRY(string_member(value, "mode")));
    if (!mode) return fail(Errc::kUnsupported, "the mode is unknown");
    record.mode = *mode;
  }
  return {};
}

}  // namespace

std::string_view name_of(Level level) { return kLevelNames[static_cast<size_t>(level)]; }
std::string_view name_of(Mode mode) { return kModeNames[static_cast<size_t>(mode)]; }

std::optional<Level> parse_level(std::string_view name) {
  const auto index = index_of_name(kLevelNames, name);
  return index ? std::optional(static_cast<Level>(*index)) : std::nullopt;
}

std::optional<Mode> parse_mode(std::string_view name) {
  const auto index = index_of_name(kModeNames, name);
  return index ? std::optional(static_cast<Mode>(*index)) : std::nullopt;
}

bool has_context(std::string_view subject) {
  return subject.starts_with(":.") || subject.starts_with(":*:");
}

StoredRecord read_record(const std::optional<std::string>& key,
                         const std::optional<std::string>& value) {
  StoredRecord record;
  record.tombstone = !value;
  if (const Result<> read = read_key(key.value_or(""), record); !read)
    return {.id = value ? salvage_id(*value) : 0, .problem = "its key: " + read.error().message};
  if (!value || record.kind == StoredRecord::kContext) return record;
  if (record.kind == StoredRecord::kNoop) {
    record.id = salvage_id(*value);
    return record;
  }
  const Result<> read = read_value(*value, record);
  if (read) return record;
  StoredRecord unreadable{.problem = "its value: " + read.error().message};
  if (record.kind == StoredRecord::kSchema) {
    unreadable.subject = std::move(record.subject);
    unreadable.version = record.version;
    unreadable.id = record.id != 0 ? record.id : salvage_id(*value);
  }
  return unreadable;
}

std::string write_key(const StoredRecord& record) {
  const std::string subject = record.subject ? json::Value(*record.subject).text() : "null";
  const auto of_subject = [&](std::string_view type) {
    return fmt::format(R"({{"keytype":"{}","subject":{},"magic":0}})", type, subject);
  };
  if (record.kind == StoredRecord::kSchema)
    return fmt::format(R"({{"keytype":"SCHEMA","subject":{},"version":{},"magic":1}})", subject,
                       record.version);
  if (record.kind == StoredRecord::kConfig) return of_subject("CONFIG");
  if (record.kind == StoredRecord::kMode) return of_subject("MODE");
  if (record.kind == StoredRecord::kDeleteSubject) return of_subject("DELETE_SUBJECT");
  CHECK(record.kind == StoredRecord::kNoop, "other records are only read");
  // The value has a spelling of its own, so that no registry's tombstone of this key erases it.
  return record.tombstone ? R"({"keytype":"NOOP","magic":0})" : R"({"magic":0,"keytype":"NOOP"})";
}

std::optional<std::string> write_value(const StoredRecord& record) {
  if (record.tombstone) return std::nullopt;
  json::Object value;
  if (record.subject) value.emplace_back("subject", *record.subject);
  if (record.version != 0) value.emplace_back("version", record.version);
  if (record.kind == StoredRecord::kSchema || record.kind == StoredRecord::kNoop)
    value.emplace_back("id", record.id);
  if (record.kind == StoredRecord::kMode) value.emplace_back("mode", name_of(record.mode));
  if (record.config.normalize) value.emplace_back("normalize", *record.config.normalize);
  if (record.config.level) value.emplace_back("compatibilityLevel", name_of(*record.config.level));
  std::string text = json::Value(std::move(value)).text();
  if (record.kind != StoredRecord::kSchema) return text;
  text.back() = ',';
  write_definition(text, record.definition, record.definition.text);
  return text + (record.deleted ? R"(,"deleted":true})" : R"(,"deleted":false})");
}

Result<std::vector<Reference>> read_references(const json::Value& references) {
  if (references.array() == nullptr) return fail(Errc::kInvalid, "\"references\" is not an array");
  std::vector<Reference> all;
  for (const json::Value& item : *references.array()) {
    Reference& reference = all.emplace_back();
    reference.name = TRY(string_member(item, "name"));
    reference.subject = TRY(string_member(item, "subject"));
    reference.version = TRY(integer_member(item, "version", kLatest));
  }
  return all;
}

void write_definition(std::string& out, const Definition& definition, std::string_view text) {
  if (definition.type != schema::Type::kAvro)
    out.append("\"schemaType\":\"").append(schema::name_of(definition.type)).append("\",");
  if (!definition.references.empty()) {
    json::Array references;
    for (const Reference& each : definition.references)
      references.emplace_back(
          json::Object{{"name", each.name}, {"subject", each.subject}, {"version", each.version}});
    out.append("\"references\":").append(json::Value(std::move(references)).text()).append(",");
  }
  if (!definition.metadata.empty())
    out.append("\"metadata\":").append(definition.metadata).append(",");
  if (!definition.rule_set.empty())
    out.append("\"ruleSet\":").append(definition.rule_set).append(",");
  out += "\"schema\":";
  json::write_string(out, text);
}

}  // namespace taffrail::registry
