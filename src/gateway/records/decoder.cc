#include "gateway/records/decoder.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/base64.h"
#include "base/schema_id.h"
#include "gateway/registry_routes.h"

namespace taffrail::gateway {
namespace {

constexpr Duration kSchemaCacheTime = 5_s;
constexpr Duration kSchemaLookupTime = 5_s;
constexpr size_t kCachedSchemasMax = 64;
/// Binary data can look like any id, and each missing id costs the registry a request to a broker.
constexpr size_t kFailedLookupsMax = 32;
constexpr size_t kDecodedPerTurn = 256_KiB;

bool is_control_byte(char c) { return static_cast<uint8_t>(c) < 0x20; }

// Whether the bytes can stand in a line of JSON as they are, and be cut out again unchanged.
bool is_json_line(std::string_view bytes) {
  const auto is_edge = [](char c) { return c > ' ' && static_cast<uint8_t>(c) < 0x80; };
  return !bytes.empty() && is_edge(bytes.front()) && is_edge(bytes.back()) &&
         std::ranges::none_of(bytes, is_control_byte) && json::parse(bytes).has_value();
}

bool looks_like_text(std::string_view bytes) {
  const auto is_odd = [](char c) {
    return is_control_byte(c) && c != '\t' && c != '\n' && c != '\r';
  };
  return std::ranges::none_of(bytes, is_odd) && json::is_utf8(bytes);
}

Outcome<> append_compact_json(std::string_view bytes, std::string& out) {
  if (bytes.contains('\0')) return refuse(50002, "it is not JSON: it has a zero byte");
  const auto value = json::parse(bytes);
  if (!value) return refuse(50002, "it is not JSON: " + value.error().message);
  value->write(out);
  return {};
}

}  // namespace

Outcome<schema::SchemaPtr> Decoder::schema_with(Task& task, int32_t id) {
  if (runtime_.now() >= forget_at_) {
    schemas_.clear();
    failed_lookups_ = 0;
  }
  if (const auto known = schemas_.find(id); known != schemas_.end()) return known->second;
  if (failed_lookups_ >= kFailedLookupsMax)
    return refuse(
        50003, fmt::format("the id {} was not looked up, because the last {} ids were unknown", id,
                           kFailedLookupsMax));
  auto found = registry_.parsed(task, access_of(caller_, runtime_.now() + kSchemaLookupTime), id);
  if (!found) ++failed_lookups_;
  if (schemas_.size() >= kCachedSchemasMax) schemas_.clear();
  if (schemas_.empty()) forget_at_ = runtime_.now() + kSchemaCacheTime;
  schemas_.emplace(id, found);
  return found;
}

Outcome<> Decoder::decode(const schema::Schema& schema, std::string_view bytes,
                          schema::Spelling spelling, std::string& out) {
  const size_t before = out.size();
  const Result<> decoded = schema.decode(bytes.substr(kSchemaIdPrefixBytes), spelling, out);
  // A few bytes can decode to megabytes, and a failure may have cost as much.
  decoded_since_yield_ += decoded ? out.size() - before : kDecodedPerTurn;
  if (decoded) return {};
  return refuse(50002, fmt::format("it does not match schema {}: {}", *schema_id_of(bytes),
                                   decoded.error().message));
}

void Decoder::yield_if_due(Task& task) {
  if (decoded_since_yield_ < kDecodedPerTurn) return;
  decoded_since_yield_ = 0;
  give_way(task);
}

Outcome<> Decoder::describe_with_schema(Task& task, std::string_view bytes, int32_t id,
                                        std::string& out) {
  const schema::SchemaPtr found = TRY(schema_with(task, id));
  out += fmt::format(R"({{"format":"{}","schema_id":{},"data":)", name_of(format_of(found->type())),
                     id);
  return decode(*found, bytes, schema::Spelling::kPlain, out);
}

void Decoder::describe(Task& task, const std::optional<std::string>& bytes, View view,
                       std::string& out) {
  if (!bytes) {
    out += "null";
    return;
  }
  const size_t before = out.size();
  const int32_t id = schema_id_of(*bytes).value_or(0);
  Outcome<> shown = refuse(50002, "");
  if (view == View::kAuto && id > 0) {
    shown = describe_with_schema(task, *bytes, id, out);
  } else if (view == View::kAuto && is_json_line(*bytes)) {
    out.append(R"({"format":"json","data":)").append(*bytes);
    shown = {};
  } else if (view == View::kJson) {
    shown = append_compact_json(*bytes, out.append(R"({"format":"json","data":)"));
  } else if (view == View::kAuto ? looks_like_text(*bytes)
                                 : view == View::kText && json::is_utf8(*bytes)) {
    json::write_string(out.append(R"({"format":"text","data":)"), *bytes);
    shown = {};
  } else if (view == View::kText) {
    shown = refuse(50002, "it is not UTF-8");
  }
  if (!shown) {
    out.resize(before);
    out.append(R"({"format":"base64","data":")").append(to_base64(*bytes)).append("\"");
    if (!shown.error().message.empty())
      json::write_string(out.append(R"(,"reason":)"), shown.error().message);
  }
  out += '}';
}

Outcome<> Decoder::append(Task& task, const std::optional<std::string>& bytes, Format format,
                          std::string& out) {
  if (!bytes) {
    out += "null";
    return {};
  }
  if (format == Format::kJson) return append_compact_json(*bytes, out);
  if (!schema_type_of(format)) {
    out.append("\"").append(to_base64(*bytes)).append("\"");
    return {};
  }
  const std::optional<int32_t> id = schema_id_of(*bytes);
  if (!id) return refuse(50002, "it does not begin with a schema id");
  const schema::SchemaPtr found = TRY(schema_with(task, *id));
  if (format_of(found->type()) != format)
    return refuse(50002, fmt::format("its schema {} has the format {}", *id,
                                     name_of(format_of(found->type()))));
  return decode(*found, *bytes, schema::Spelling::kStandard, out);
}

}  // namespace taffrail::gateway
