#include "gateway/records/encoder.h"

#include <fmt/core.h>

#include "base/base64.h"
#include "base/schema_id.h"
#include "gateway/registry_routes.h"
#include "schema/rules.h"

namespace taffrail::gateway {

namespace {

Outcome<bool> check_rules_of(Task& task, registry::Registry& registry,
                             const registry::Access& access, int32_t id) {
  const registry::DefinitionPtr definition = TRY(registry.definition(task, access, id));
  const Result<bool> checked = schema::check_write_rules(id, definition->rule_set);
  if (!checked) return refuse(rest::kUnusableSchema, checked.error().message);
  return *checked;
}

}  // namespace

Outcome<Encoder> Encoder::with_inline_schema(Task& task, registry::Registry& registry,
                                             const registry::Access& access, Format format,
                                             const std::string& text) {
  Result<schema::SchemaPtr> parsed;
  TRY(registry.workers().run(task, access.user, access.deadline, text.size(),
                             [&] { parsed = schema::parse(*schema_type_of(format), text); }));
  if (!parsed)
    return refuse(rest::kUnusableSchema, "the schema is invalid: " + parsed.error().message);
  return Encoder{.format = format, .schema = *std::move(parsed), .unregistered_text = text};
}

Outcome<Encoder> Encoder::with_schema_id(Task& task, registry::Registry& registry,
                                         const registry::Access& access, int64_t id) {
  if (!std::in_range<int32_t>(id))
    return refuse(rest::kSchemaNotFound, fmt::format("no schema has the id {}", id));
  Encoder made;
  made.version.id = static_cast<int32_t>(id);
  made.schema = TRY(registry.parsed(task, access, made.version.id));
  made.skips_rules = TRY(check_rules_of(task, registry, access, made.version.id));
  made.format = format_of(made.schema->type());
  return made;
}

Result<std::optional<std::string>> Encoder::encode(Task& task, const json::Value* data) {
  if (data == nullptr || data->is_null()) return std::nullopt;
  std::string bytes;
  if (format == Format::kJson) {
    data->write(bytes);
    return bytes;
  }
  if (schema) {
    // With defaults and branches, even the record {} can take milliseconds.
    constexpr size_t kRecordsPerTurn = 16;
    if (++encoded_count % kRecordsPerTurn == 0) give_way(task);
    append_schema_id(bytes, version.id);
    TRY(schema->encode(*data, "", bytes));
    return bytes;
  }
  const std::string* text = data->string();
  if (text == nullptr)
    return fail(Errc::kInvalid, fmt::format("the format {} needs a string, but this is {}",
                                            name_of(format), data->kind_name()));
  if (format == Format::kString) return *text;
  auto decoded = from_loose_base64(*text);
  if (!decoded)
    return fail(Errc::kInvalid, "the format binary needs base64, and this is not base64");
  return decoded;
}

Outcome<> Encoder::register_schema(Task& task, registry::Registry& registry,
                                   const CallerPtr& caller, Instant deadline) {
  if (!unregistered_text) return {};
  const registry::Access access = access_of(caller, deadline);
  const registry::Registration wanted{{schema->type(), *unregistered_text}};
  const std::string subject = version.subject;
  const Outcome<> may_write = caller->require(task, security::Operation::kWrite, subject);
  if (may_write) {
    version = TRY(registry.add(task, access, subject, wanted));
  } else {
    auto known = registry.look_up(task, access, subject, wanted);
    if (!known) return may_write;
    version = *std::move(known);
  }
  // A new version inherits the rules of its subject.
  skips_rules = TRY(check_rules_of(task, registry, access, version.id));
  unregistered_text.reset();
  return {};
}

std::string Encoder::warning_member() const {
  if (!skips_rules) return {};
  return fmt::format(R"(,"warning":"schema {} has rules, which are not run here")", version.id);
}

void Encoder::stamp(std::optional<std::string>& bytes) const {
  if (!schema || !bytes) return;
  std::string prefix;
  append_schema_id(prefix, version.id);
  bytes->replace(0, prefix.size(), prefix);
}

}  // namespace taffrail::gateway
