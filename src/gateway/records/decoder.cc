#include "gateway/records/decoder.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/base64.h"
#include "base/text/utf8.h"
#include "gateway/records/brokers.h"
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
  return std::ranges::none_of(bytes, is_odd) && is_utf8(bytes);
}

Outcome<> append_compact_json(std::string_view bytes, std::string& out) {
  if (bytes.contains('\0')) return refuse(rest::kBrokerError, "it is not JSON: it has a zero byte");
  const auto value = json::parse(bytes);
  if (!value) return refuse(rest::kBrokerError, "it is not JSON: " + value.error().message);
  value->write(out);
  return {};
}

size_t base64_size(std::string_view bytes) { return bytes.size() / 3 * 4 + 4; }

// An upper bound for the text as a JSON string. Only a long text is worth a look.
size_t quoted_size(std::string_view text) {
  const auto is_escaped = [](char c) { return is_control_byte(c) || c == '"' || c == '\\'; };
  if (text.size() <= 16_KiB) return 6 * text.size();
  return text.size() + 5 * static_cast<size_t>(std::ranges::count_if(text, is_escaped));
}

}  // namespace

// The text counts twice, because it is copied when it grows.
bool Decoder::make_space(std::string& out, size_t more) {
  constexpr size_t kFieldsBytes = 512;
  const size_t size = out.size() + more + kFieldsBytes;
  text_needs_bytes_ = 2 * size;
  if (text_needs_bytes_ > text_charge_.size_bytes() && !text_charge_.resize(text_needs_bytes_))
    return false;
  if (size > out.capacity()) out.reserve(std::max(size, 2 * out.capacity()));
  return true;
}

// The size of a decoded value is known only afterwards. If make_space() refuses it, `write` drops
// the value and returns false, so that nothing is held uncharged during the wait.
template <class Write>
Outcome<> Decoder::write_charged(Task& task, const client::ConsumedRecord& record, std::string& out,
                                 Write write) {
  const size_t before = out.size();
  for (size_t least = 0; !write(); least = text_charge_.size_bytes() / 4 * 5) {
    out.resize(before);
    const size_t needed = std::max(text_needs_bytes_, least);
    TRY(check_fits_share(*caller_, needed + record.memory.size_bytes()));
    TRY(waits_for_memory_ ? reserve_memory(task, runtime_, text_charge_, needed)
                          : as_outcome(text_charge_.resize(needed), refusal_of_shortage));
  }
  return {};
}

Outcome<Decoder::Found> Decoder::fetch(Task& task, const query::SchemaName& name) {
  const registry::Access access = access_of(caller_, runtime_.now() + kSchemaLookupTime);
  const int32_t id = name.guid ? TRY(registry_.ids_of(task, access, *name.guid)).front() : name.id;
  return Found{id, TRY(registry_.parsed(task, access, id))};
}

Outcome<Decoder::Found> Decoder::schema_with(Task& task, const query::SchemaName& name) {
  if (runtime_.now() >= forget_at_) {
    schemas_.clear();
    failed_lookups_ = 0;
  }
  if (const auto known = schemas_.find(name); known != schemas_.end()) return known->second;
  if (failed_lookups_ >= kFailedLookupsMax)
    return refuse(rest::kRetriable,
                  fmt::format("the id {} was not looked up, because the last {} ids were unknown",
                              name.text(), kFailedLookupsMax));
  auto found = fetch(task, name);
  if (!found) ++failed_lookups_;
  if (schemas_.size() >= kCachedSchemasMax) schemas_.clear();
  if (schemas_.empty()) forget_at_ = runtime_.now() + kSchemaCacheTime;
  schemas_.emplace(name, found);
  return found;
}

Outcome<> Decoder::decode(const schema::Schema& schema, const query::Framed& framed,
                          schema::Spelling spelling, std::string& out) {
  const size_t before = out.size();
  std::string scratch;
  const Result<> decoded = schema.decode(framed.payload(scratch), spelling, out);
  // A few bytes can decode to megabytes, and a failure may have cost as much.
  decoded_since_yield_ += decoded ? out.size() - before : kDecodedPerTurn;
  if (decoded) return {};
  return refuse(rest::kBrokerError, fmt::format("it does not match schema {}: {}",
                                                framed.schema.text(), decoded.error().message));
}

bool Decoder::yield_if_due(Task& task) {
  if (decoded_since_yield_ < kDecodedPerTurn) return false;
  decoded_since_yield_ = 0;
  give_way(task);
  return true;
}

Result<schema::SchemaPtr> Decoder::look_up(Task& task, const query::SchemaName& name) {
  const Outcome<Found> found = schema_with(task, name);
  if (found) return found->schema;
  const Refusal& why = found.error();
  const bool is_unknown = why.status() < 500 || !schemas_.contains(name);
  return fail(is_unknown && why.status() != 401 ? Errc::kNotFound : Errc::kUnavailable,
              why.message);
}

Outcome<> Decoder::append_by_schema(Task& task, const query::Framed& framed, std::string& out) {
  const Found found = TRY(schema_with(task, framed.schema));
  // A field that is shown must have the same name in a condition.
  return decode(*found.schema, framed, schema::Spelling::kForQueries, out);
}

// Unknown fields of Protobuf, and the branches of some unions of Avro, are not in the JSON.
bool Decoder::is_reversible(Task& task, const query::Framed& framed, std::string_view decoded) {
  const Outcome<Found> found = schema_with(task, framed.schema);
  const Result<json::Value> value = json::parse(decoded);
  std::string encoded, scratch;
  decoded_since_yield_ += kDecodedPerTurn / 16;
  return found && value && found->schema->encode(*value, "", encoded) &&
         encoded == framed.payload(scratch);
}

struct Decoder::Shown {
  std::string_view format;
  std::string_view data;
  int32_t schema_id = 0;
  std::string reason = {};
};

// The data of the result is `bytes` or `decoded`.
Decoder::Shown Decoder::show(Task& task, std::string_view bytes,
                             const std::optional<query::Framed>& framed, View view,
                             std::string& decoded) {
  if (view == View::kAuto && framed) {
    const Outcome<Found> found = schema_with(task, framed->schema);
    const Outcome<> done =
        found ? append_by_schema(task, *framed, decoded) : std::unexpected(found.error());
    if (done) return {name_of(format_of(found->schema->type())), decoded, found->id};
    return {"base64", bytes, 0, done.error().message};
  }
  if (view == View::kAuto && is_json_line(bytes)) return {"json", bytes};
  if (view == View::kAuto) return {looks_like_text(bytes) ? "text" : "base64", bytes};
  if (view == View::kJson) {
    const Outcome<> compacted = append_compact_json(bytes, decoded);
    if (compacted) return {"json", decoded};
    return {"base64", bytes, 0, compacted.error().message};
  }
  if (view == View::kBase64) return {"base64", bytes};
  if (is_utf8(bytes)) return {"text", bytes};
  return {"base64", bytes, 0, "it is not UTF-8"};
}

bool Decoder::describe(Task& task, const std::optional<std::string>& bytes,
                       const std::optional<query::Framed>& framed, const Showing& showing,
                       std::string& out) {
  if (!bytes) {
    out += "null";
    return true;
  }
  std::string decoded;
  const Shown shown = show(task, *bytes, framed, showing.view, decoded);
  const bool is_binary = shown.format == "base64";
  out.append(R"({"format":")").append(shown.format).append("\",");
  if (shown.schema_id > 0) out += fmt::format(R"("schema_id":{},)", shown.schema_id);
  size_t size = std::min(shown.data.size(), showing.preview_bytes.value_or(SIZE_MAX));
  while (!is_binary && size < shown.data.size() && !begins_character(shown.data[size])) ++size;
  const std::string_view data = shown.data.substr(0, size);
  const bool is_quoted = showing.preview_bytes || shown.format == "text";
  if (!make_space(out, is_binary ? base64_size(data) : is_quoted ? quoted_size(data) : size))
    return false;
  if (showing.preview_bytes && shown.schema_id > 0 && size == shown.data.size())
    out += fmt::format(R"("reversible":{},)", is_reversible(task, *framed, decoded));
  if (showing.preview_bytes)
    out += fmt::format(R"("size":{},"cut":{},"text":)", bytes->size(), size < shown.data.size());
  else
    out += R"("data":)";
  if (is_binary)
    out.append("\"").append(to_base64(data)).append("\"");
  else if (is_quoted)
    json::write_string(out, data);
  else
    out += shown.data;
  if (!shown.reason.empty()) json::write_string(out.append(R"(,"reason":)"), shown.reason);
  out += '}';
  return true;
}

Outcome<> Decoder::describe_record(Task& task, int32_t partition,
                                   const client::ConsumedRecord& record, const Showing& showing,
                                   std::string& out) {
  yield_if_due(task);
  const Outcome<> written = write_charged(task, record, out, [&] {
    return try_describe_record(task, partition, record, showing, out);
  });
  if (written) return {};
  return refuse(written.error().code,
                fmt::format("the record at offset {} of partition {} cannot be shown: {}",
                            record.offset.value, partition, written.error().message));
}

bool Decoder::try_describe_record(Task& task, int32_t partition,
                                  const client::ConsumedRecord& record, const Showing& showing,
                                  std::string& out) {
  out += fmt::format(R"({{"partition":{},"offset":{},"timestamp":{},"key":)", partition,
                     record.offset.value, record.timestamp_ms);
  if (!describe(task, record.key, query::find_schema(record, query::Side::kKey), showing, out) ||
      !describe(task, record.value, query::find_schema(record, query::Side::kValue), showing,
                out.append(R"(,"value":)")))
    return false;
  if (showing.preview_bytes) out += fmt::format(R"(,"header_count":{})", record.headers.size());
  out += R"(,"headers":[)";
  const size_t first = out.size();
  const Showing of_headers{showing.view == View::kBase64 ? View::kBase64 : View::kText,
                           showing.preview_bytes};
  for (const client::Header& header : record.headers) {
    if (out.size() - first + header.key.size() > showing.preview_bytes.value_or(SIZE_MAX)) break;
    if (!make_space(out, std::max(quoted_size(header.key), base64_size(header.key)))) return false;
    if (out.size() > first) out += ',';
    if (is_utf8(header.key))
      json::write_string(out.append(R"({"name":)"), header.key);
    else
      json::write_string(out.append(R"({"name_base64":)"), to_base64(header.key));
    if (!describe(task, header.value, std::nullopt, of_headers, out.append(R"(,"value":)")))
      return false;
    out += '}';
  }
  out += "]}";
  return true;
}

Outcome<> Decoder::append(Task& task, const client::ConsumedRecord& record, query::Side side,
                          Format format, std::string& out) {
  const std::optional<std::string>& bytes = side == query::Side::kKey ? record.key : record.value;
  if (!bytes) {
    out += "null";
    return {};
  }
  if (format != Format::kJson && !schema_type_of(format)) {
    TRY(write_charged(task, record, out, [&] { return make_space(out, base64_size(*bytes)); }));
    out.append("\"").append(to_base64(*bytes)).append("\"");
    return {};
  }
  Outcome<> done;
  TRY(write_charged(task, record, out, [&] {
    std::string decoded;
    done = format == Format::kJson ? append_compact_json(*bytes, decoded)
                                   : append_standard(task, record, side, format, decoded);
    if (done && !make_space(out, decoded.size())) return false;
    if (done) out += decoded;
    return true;
  }));
  return done;
}

Outcome<> Decoder::append_standard(Task& task, const client::ConsumedRecord& record,
                                   query::Side side, Format format, std::string& out) {
  const std::optional<query::Framed> framed = query::find_schema(record, side);
  if (!framed) return refuse(rest::kBrokerError, "it does not begin with a schema id");
  const auto [id, found] = TRY(schema_with(task, framed->schema));
  if (format_of(found->type()) != format)
    return refuse(rest::kBrokerError, fmt::format("its schema {} has the format {}", id,
                                                  name_of(format_of(found->type()))));
  return decode(*found, *framed, schema::Spelling::kStandard, out);
}

}  // namespace taffrail::gateway
