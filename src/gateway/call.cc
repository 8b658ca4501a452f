#include "gateway/call.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "base/check.h"
#include "base/nearest_name.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "base/text/utf8.h"
#include "gateway/media_types.h"

namespace taffrail::gateway {
namespace {

std::optional<bool> boolean_in_query(std::string_view text) {
  if (equal_ignoring_case(text, "true")) return true;
  if (equal_ignoring_case(text, "false")) return false;
  return std::nullopt;
}

const std::string* first_named(const Call::Texts& texts, std::string_view name) {
  for (const auto& [its_name, value] : texts)
    if (its_name == name) return &value;
  return nullptr;
}

const Field* field_named(std::span<const Field> fields, std::string_view name) {
  const auto found = std::ranges::find(fields, name, &Field::name);
  return found == fields.end() ? nullptr : &*found;
}

// The end of a sentence about an unknown name.
std::string hint_at_fields(std::string_view name, std::span<const Field> fields) {
  std::vector<std::string> known;
  for (const Field& field : fields)
    if (field.presence != Field::kNoEffect) known.emplace_back(field.name);
  if (known.empty()) return "none is expected.";
  if (const std::string near = nearest_name(name.substr(0, 64), known); !near.empty())
    return fmt::format("did you mean \"{}\"?", near);
  return fmt::format("the names are {}.", fmt::join(known, ", "));
}

std::string hint_at_required(const json::Value& object, std::span<const Field> fields) {
  for (const Field& field : fields)
    if (field.presence == Field::kRequired && object.find(field.name) == nullptr)
      return fmt::format(" The member \"{}\" is required, and is missing.", field.name);
  return {};
}

// Null if `value` is of that kind; otherwise the name of the kind.
const char* kind_missed_by(const json::Value& value, Field::Kind kind) {
  switch (kind) {
    case Field::kString:
      return value.string() ? nullptr : "a string";
    case Field::kInteger:
      return value.integer() ? nullptr : "an integer of at most 64 bits";
    case Field::kBoolean:
      return value.boolean() ? nullptr : "true or false";
    case Field::kObject:
      return value.object() ? nullptr : "an object";
    case Field::kArray:
      return value.array() ? nullptr : "an array";
    case Field::kAny:
      break;
  }
  return nullptr;
}

// The path of a wrong member is put together on the way up, so a valid body costs no text.
struct WrongMember {
  std::string path;
  std::string problem;
};

std::optional<WrongMember> wrong_member_of(json::Value& value, std::span<const Field> fields);

std::optional<WrongMember> wrong_value_of(json::Value& value, const Field& field) {
  if (field.presence == Field::kNoEffect) return std::nullopt;
  if (const char* kind = kind_missed_by(value, field.kind))
    return WrongMember{"", fmt::format("must be {}, but is {}.", kind, value.kind_name())};
  if (field.members.empty()) return std::nullopt;
  if (value.object()) return wrong_member_of(value, field.members);
  if (json::Array* items = value.array())
    for (size_t i = 0; i < items->size(); ++i)
      if (auto wrong = wrong_member_of((*items)[i], field.members))
        return WrongMember{fmt::format("[{}]{}", i, wrong->path), std::move(wrong->problem)};
  return std::nullopt;
}

std::optional<WrongMember> wrong_member_of(json::Value& value, std::span<const Field> fields) {
  json::Object* members = value.object();
  if (members == nullptr)
    return WrongMember{"", fmt::format("must be an object, but is {}.", value.kind_name())};
  // The first name that is unknown or repeated ends the loop, so it runs once for each field.
  bool has_nulls = false;
  for (auto member = members->begin(); member != members->end(); ++member) {
    const Field* field = field_named(fields, member->first);
    std::optional<WrongMember> wrong;
    if (field == nullptr)
      wrong = {"", "is not known; " + hint_at_fields(member->first, fields) +
                       hint_at_required(value, fields)};
    else if (std::ranges::find(*members, member->first, &json::Member::first) != member)
      wrong = {"", "occurs twice."};
    else if (member->second.is_null())
      has_nulls = has_nulls || field->kind != Field::kAny;
    else
      wrong = wrong_value_of(member->second, *field);
    if (wrong) return WrongMember{"." + escaped(member->first) + wrong->path, wrong->problem};
  }
  if (has_nulls)
    std::erase_if(*members, [fields](const json::Member& member) {
      return member.second.is_null() && field_named(fields, member.first)->kind != Field::kAny;
    });
  for (const Field& field : fields)
    if (field.presence == Field::kRequired && value.find(field.name) == nullptr)
      return WrongMember{"." + std::string(field.name), "is required."};
  return std::nullopt;
}

// franz-go adds the options of a call to every request that the call makes, and Confluent's
// registry ignores them on the routes to which they do not apply.
bool is_option_of_other_routes(std::string_view name, std::span<const Field> fields) {
  constexpr std::string_view kOptions[] = {"defaultToGlobal", "deleted",   "fetchMaxId", "force",
                                           "format",          "normalize", "verbose"};
  return std::ranges::find(kOptions, name) != std::end(kOptions) &&
         field_named(fields, name) == nullptr;
}

Outcome<> check_parameter(const Call::Texts& earlier, std::string_view name, std::string_view value,
                          std::span<const Field> fields, Dialect dialect) {
  const Field* field = field_named(fields, name);
  const auto wrong = [name](std::string_view problem) {
    return refuse(400, fmt::format("The query parameter \"{}\" {}", escaped(name), problem));
  };
  if (field == nullptr) return wrong("is not known; " + hint_at_fields(name, fields));
  if (field->presence == Field::kNoEffect) return {};
  if (field->kind == Field::kInteger && !parse_number(value))
    return wrong(fmt::format("must be an integer, but is \"{}\".", escaped(value)));
  if (field->kind == Field::kBoolean && !boolean_in_query(value))
    return wrong(fmt::format("must be true or false, but is \"{}\".", escaped(value)));
  // In Confluent's APIs a repeated text is either a list, or its first value counts.
  if (field->kind == Field::kString && dialect != Dialect::kOwn) return {};
  if (const std::string* first = first_named(earlier, name); first && *first != value)
    return wrong("has two different values.");
  return {};
}

}  // namespace

const std::string& Call::part(std::string_view name) const {
  const std::string* value = first_named(path, name);
  CHECK(value != nullptr, "a handler asks only for the names in the path of its route");
  return *value;
}

std::optional<std::string> Call::text(std::string_view name) const {
  const std::string* value = first_named(query, name);
  return value == nullptr ? std::nullopt : std::optional(*value);
}

std::optional<int64_t> Call::integer(std::string_view name) const {
  const std::string* value = first_named(query, name);
  return value == nullptr ? std::nullopt : parse_number(*value);
}

std::optional<bool> Call::boolean(std::string_view name) const {
  const std::string* value = first_named(query, name);
  return value == nullptr ? std::nullopt : boolean_in_query(*value);
}

std::string Call::base_uri() const {
  // A proxy that ends TLS says so. A client that lies about it misleads only itself.
  const bool is_https = request.is_tls || request.header("x-forwarded-proto") == "https";
  return (is_https ? "https://" : "http://") + std::string(request.header("host").value_or(""));
}

http::Response Call::reply(const json::Value& value) const { return reply_text(value.text()); }

http::Response Call::reply_text(std::string json_text) const {
  return {200, std::move(json_text), std::string(reply_type(request, route.dialect))};
}

Outcome<> check_fields(json::Value& value, std::span<const Field> fields, Dialect dialect) {
  const std::optional<WrongMember> wrong = wrong_member_of(value, fields);
  if (!wrong) return {};
  const int code = dialect == Dialect::kRegistry || dialect == Dialect::kProxyV2 ? 422 : 400;
  if (wrong->path.empty()) return refuse(code, "The body " + wrong->problem);
  return refuse(code, fmt::format("The member \"{}\" {}", wrong->path.substr(1), wrong->problem));
}

Outcome<Call::Texts> parse_query(std::string_view query, std::span<const Field> fields,
                                 Dialect dialect) {
  constexpr size_t kParametersMax = 1000;
  Call::Texts texts;
  while (!query.empty()) {
    std::string pair(query.substr(0, query.find('&')));
    query.remove_prefix(std::min(pair.size() + 1, query.size()));
    if (pair.empty()) continue;
    std::ranges::replace(pair, '+', ' ');
    const size_t equals = std::min(pair.find('='), pair.size());
    std::optional<std::string> name = percent_decoded(pair.substr(0, equals));
    std::optional<std::string> value = percent_decoded(pair.erase(0, equals + 1));
    if (!name || !value) return refuse(400, "The query is not percent-encoded UTF-8.");
    if (texts.size() == kParametersMax)
      return refuse(400, fmt::format("The query has more than {} parameters.", kParametersMax));
    if (dialect == Dialect::kRegistry && is_option_of_other_routes(*name, fields)) continue;
    TRY(check_parameter(texts, *name, *value, fields, dialect));
    texts.emplace_back(*std::move(name), *std::move(value));
  }
  for (const Field& field : fields)
    if (field.presence == Field::kRequired && first_named(texts, field.name) == nullptr)
      return refuse(400, fmt::format("The query parameter \"{}\" is required.", field.name));
  return texts;
}

std::optional<std::string> percent_decoded(std::string_view text) {
  std::string out;
  for (size_t at = text.find('%'); at != text.npos; at = text.find('%')) {
    uint8_t byte = 0;
    if (text.size() < at + 3 || !read_number_into(text.substr(at + 1, 2), byte, 16))
      return std::nullopt;
    out.append(text.substr(0, at)).push_back(static_cast<char>(byte));
    text.remove_prefix(at + 3);
  }
  if (!is_utf8(out.append(text))) return std::nullopt;
  return out;
}

http::Response error_response(const Refusal& refusal, std::string_view media_type) {
  const json::Value body = json::Object{{"error_code", refusal.code}, {"message", refusal.message}};
  return {refusal.status(), body.text(), std::string(media_type)};
}

}  // namespace taffrail::gateway
