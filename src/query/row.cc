#include "query/row.h"

#include <fmt/core.h>

#include "base/schema_id.h"
#include "base/text/utf8.h"
#include "query/functions.h"
#include "query/labelled_text.h"

namespace taffrail::query {
namespace {

/// Rights change, and missing ids appear.
constexpr Duration kSchemaMemoryTime = 10_s;
constexpr size_t kKeptSchemasMax = 256;
/// Binary data can look like any id, and each lookup is a request.
constexpr size_t kSchemaMissesMax = 64;

bool is_plain_text(std::string_view bytes) { return !bytes.contains('\0') && is_utf8(bytes); }

// The keys 42 and 007 are both text, although the first is also JSON.
Datum json_datum(std::string_view json) {
  return Datum::text(json, is_json_container(json) ? kJsonSubtype : 0);
}

std::string_view format_name(schema::Type type) {
  if (type == schema::Type::kJson) return "json";
  return type == schema::Type::kAvro ? "avro" : "protobuf";
}

constexpr const char* kLabelClash =
    "it has both declared types and a string that begins with the noncharacter U+FDD0";

bool may_hold_label_mark(std::string_view bytes) {
  return has_labels(bytes) || bytes.contains("\\uf") || bytes.contains("\\uF");
}

bool resembles_labels(std::string_view json) {
  return json.contains(schema::kLabelOpening) ||
         json.contains(fmt::format("\"{}\":", schema::kLabelMark));
}

}  // namespace

Decoding::Decoding(Engine& its_engine, SchemaLookup lookup)
    : engine(its_engine), lookup_(std::move(lookup)) {
  engine.on_not_json = [this] {
    if (text_row_ != nullptr) text_row_->count_undecoded(text_row_->text_is_value_);
  };
}

Result<const schema::Schema*> Decoding::schema_with(const SchemaName& name) {
  Guard& guard = engine.guard();
  if (guard.runtime().now() >= forget_at_ || schemas_.size() >= kKeptSchemasMax) {
    schemas_.clear();
    misses_ = 0;
    forget_at_ = guard.runtime().now() + kSchemaMemoryTime;
  }
  auto known = schemas_.find(name);
  if (known == schemas_.end()) {
    if (!lookup_) return fail(Errc::kNotFound, "there is no schema registry");
    if (misses_ >= kSchemaMissesMax)
      return fail(Errc::kNotFound,
                  fmt::format("it was not looked up, because {} other ids were unknown", misses_));
    auto found = guard.waiting([&](Task& task) { return lookup_(task, name); });
    if (!found && found.error().code != Errc::kNotFound && found.error().code != Errc::kRefused) {
      guard.stop(
          fail(found.error(), fmt::format("schema {} cannot be looked up", name.text())).error());
      return std::unexpected(found.error());
    }
    if (!found) ++misses_;
    known = schemas_.emplace(name, std::move(found)).first;
  }
  if (!known->second) return fail(Errc::kNotFound, known->second.error());
  return known->second->get();
}

Row::Row(Decoding& decoding, std::string_view topic)
    : decoding_(decoding), topic_(topic), charge_(decoding.engine.guard()) {}

Row::~Row() {
  forget_text();
  if (decoding_.current_row == this) decoding_.current_row = nullptr;
}

void Row::forget_text() {
  if (decoding_.text_row_ == this) decoding_.text_row_ = nullptr;
}

void Row::reset(int32_t partition, const client::ConsumedRecord& record) {
  partition_ = partition;
  record_ = &record;
  parts_[0].is_known = parts_[1].is_known = false;
  decoding_.current_row = this;
  decoding_.engine.reads_labels = false;
  is_counted_ = false;
  forget_text();
}

const std::optional<std::string>& Row::bytes_of(bool is_value) const {
  return is_value ? record_->value : record_->key;
}

void Row::count_decoding(Part& part) {
  size_t held = headers_.capacity();
  for (const Part& each : parts_) held += each.decoded.capacity() + each.for_sql.capacity();
  if (charge_.set(held)) decoding_.engine.guard().work(part.decoded.size() * 8);
}

bool Row::decode_connect(Part& part, std::string_view bytes) {
  const Result<bool> labelled = decoding_.connect_.label(bytes, part.decoded);
  if (!labelled) {
    part.error = "it cannot be read by its Connect schema: " + labelled.error().message;
  } else if (*labelled && may_hold_label_mark(bytes) &&
             resembles_labels(json::parse(bytes).value_or(json::Value()).text())) {
    part.error = kLabelClash;
  } else if (*labelled) {
    count_decoding(part);
    part.has_labels = true;
    part.format = "json";
    part.datum = json_datum(part.decoded);
  }
  return labelled.value_or(true);
}

void Row::decode(Part& part, const Framed& framed) {
  const SchemaName& name = framed.schema;
  const Result<const schema::Schema*> schema = decoding_.schema_with(name);
  if (!schema) {
    part.error =
        fmt::format("its schema {} is not available: {}", name.text(), schema.error().message);
    return;
  }
  part.decoded.clear();
  const std::string_view payload = framed.payload(part.unquoted);
  const Result<> decoded = (*schema)->decode(payload, schema::Spelling::kLabelled, part.decoded);
  count_decoding(part);
  if (!decoded) {
    part.error =
        fmt::format("it does not match schema {}: {}", name.text(), decoded.error().message);
    return;
  }
  part.has_labels = !part.decoded.starts_with('"') && has_labels(part.decoded);
  if (std::string plain; part.has_labels && may_hold_label_mark(payload) &&
                         (*schema)->decode(payload, schema::Spelling::kForQueries, plain) &&
                         resembles_labels(plain)) {
    part.has_labels = false;
    if (plain != part.decoded) {
      part.error = kLabelClash;
      return;
    }
  }
  part.format = format_name((*schema)->type());
  part.schema_id = name.id;
  part.type = (*schema)->type_of(payload);
  part.has_schema = true;
  part.datum = json_datum(part.decoded);
  // A string with a schema equals the same string without a schema, so that keys can be joined.
  if (!part.decoded.starts_with('"')) return;
  const std::string_view text = unquote_json(part.decoded, part.unquoted);
  part.datum = json_mistake(text) ? Datum::text(text, kNotJsonSubtype) : json_datum(text);
}

Row::Part& Row::part(bool is_value) {
  Part& part = parts_[is_value ? 1 : 0];
  if (std::exchange(part.is_known, true)) return part;
  part.schema_id = 0;
  part.error.clear();
  part.has_schema = part.has_labels = false;
  part.for_sql.clear();
  if (!bytes_of(is_value)) {
    part.datum = {};
    part.format = {};
    return part;
  }
  const std::string_view bytes = *bytes_of(is_value);
  decoding_.engine.guard().work(bytes.size());
  part.datum = Datum::blob(bytes);
  part.format = "bytes";
  if (!record_->headers.empty() || schema_id_of(bytes)) {
    if (const auto framed = find_schema(*record_, is_value ? Side::kValue : Side::kKey)) {
      decode(part, *framed);
      return part;
    }
  }
  if (may_be_envelope(bytes) && decode_connect(part, bytes)) return part;
  const std::optional<size_t> wrong_at = json_mistake(bytes);
  if (!wrong_at) {
    part.datum = json_datum(bytes);
    part.format = "json";
  } else if (is_plain_text(bytes)) {
    part.datum = Datum::text(bytes, kNotJsonSubtype);
    part.format = "text";
    if (bytes.starts_with('{') || bytes.starts_with('['))
      part.error = fmt::format("it is not valid JSON at byte {}", *wrong_at);
  } else {
    part.error = "it is not UTF-8 text, and does not begin with a schema id";
    // Binary keys are common, so such a key counts as undecoded only if it is used as JSON.
    if (!is_value) part.datum.subtype = kNotJsonSubtype;
  }
  return part;
}

void Row::count_undecoded(bool is_value) {
  if (std::exchange(is_counted_, true)) return;
  const std::string& error = part(is_value).error;
  const std::string_view why = error.empty() ? std::string_view("it is text, and not JSON") : error;
  const std::string_view what = is_value ? "value" : "key";
  decoding_.undecoded = fmt::format("the {} does not decode: {}", what, why);
  if (decoding_.progress.undecoded++ == 0)
    decoding_.progress.first_undecoded = fmt::format("the {} at offset {} of {}-{}: {}", what,
                                                     offset().value, topic_, partition_, why);
}

Datum Row::labelled_content(bool is_value) {
  const Datum& datum = part(is_value).datum;
  if (datum.subtype == kNotJsonSubtype) {
    decoding_.text_row_ = this;
    text_is_value_ = is_value;
  } else if (datum.type == Datum::kBlob) {
    count_undecoded(is_value);
  }
  return datum;
}

std::string_view Row::json_for_sql(Part& part) {
  if (!part.has_labels) return part.decoded;
  if (part.for_sql.empty()) {
    append_for_sql(decoding_.engine, part.for_sql, part.decoded);
    count_decoding(part);
  }
  return part.for_sql;
}

Datum Row::content(bool is_value) {
  Part& found = part(is_value);
  if (found.has_schema && (found.has_labels ? found.decoded.starts_with(schema::kLabelOpening)
                                            : is_json_number(found.decoded))) {
    const Datum single = extract_value(decoding_.engine, found.decoded, {}, found.has_labels);
    if (!decoding_.has_text_keys || !single.is_number()) return single;
    if (is_value) {
      decoding_.engine.warn(
          "a value that is a number by its schema may not match the same number without a "
          "schema, except in a join with ON a.value = b.value");
      return single;
    }
    if (decoding_.sorts_keys)
      decoding_.engine.warn(
          "this query matches keys as text; to sort them as numbers, write key + 0");
  }
  return found.has_labels ? json_datum(json_for_sql(found)) : labelled_content(is_value);
}

std::optional<std::string_view> Row::binary_type(Side side) const {
  const Part& found = parts_[static_cast<size_t>(side)];
  if (!found.is_known || !found.has_schema || found.format == "json") return std::nullopt;
  return found.type;
}

Datum Row::headers() {
  headers_ = "{";
  for (const client::Header& header : record_->headers) {
    // A byte takes up to six in JSON.
    const size_t most = 6 * (header.key.size() + (header.value ? header.value->size() : 0)) + 32;
    if (headers_.size() + most > headers_.capacity()) {
      const size_t more = std::max(most, headers_.capacity());
      if (!charge_.add(more)) return {};
      headers_.reserve(headers_.capacity() + more);
    }
    decoding_.engine.guard().work(most);
    if (headers_.size() > 1) headers_ += ',';
    json::write_string(headers_, header.key);
    headers_ += ':';
    if (!header.value)
      headers_ += "null";
    else if (is_plain_text(*header.value))
      json::write_string(headers_, *header.value);
    else
      append_bytes_as_json(headers_, *header.value);
  }
  return Datum::text(headers_ += '}', kJsonSubtype);
}

Datum Row::column(int index) {
  if (index == kPartitionColumn) return Datum::of(partition_);
  if (index == kOffsetColumn) return Datum::of(offset().value);
  if (index == kTimestampColumn)
    return record_->timestamp_ms == -1 ? Datum() : Datum::of(record_->timestamp_ms);
  if (index == kKeyColumn || index == kValueColumn) return content(index == kValueColumn);
  if (index == kHeadersColumn) return headers();
  const bool is_value = (index - kRawKeyColumn) % 2 == 1;
  if (!bytes_of(is_value)) return {};
  if (index < kKeyFormatColumn) return Datum::blob(*bytes_of(is_value));
  Part& found = part(is_value);
  if (index < kKeyErrorColumn) return Datum::text(found.format);
  if (index < kKeyJsonColumn) return found.error.empty() ? Datum() : Datum::text(found.error);
  if (index < kKeySchemaIdColumn)
    return found.has_schema ? Datum::text(json_for_sql(found), kJsonSubtype) : content(is_value);
  if (index < kKeyTypeColumn) return found.schema_id == 0 ? Datum() : Datum::of(found.schema_id);
  if (index < kLabelledKeyColumn) return found.has_schema ? Datum::text(found.type) : Datum();
  decoding_.engine.reads_labels |= found.has_labels;
  if (const std::string_view text = found.datum.bytes;
      decoding_.engine.adds_labels && !found.has_labels && may_hold_label_mark(text) &&
      resembles_labels(json::parse(text).value_or(json::Value()).text())) {
    found.error = kLabelClash;
    count_undecoded(is_value);
  }
  if (found.has_schema && (index >= kLabelledKeyJsonColumn || is_json_number(found.decoded)))
    return Datum::text(found.decoded, kJsonSubtype);
  return labelled_content(is_value);
}

Datum Row::field(const Field& field) {
  const Datum source =
      field.source == kHeadersColumn ? headers() : labelled_content(field.source == kValueColumn);
  if (source.subtype == kNotJsonSubtype) count_undecoded(field.source == kValueColumn);
  if (source.type != Datum::kText || source.subtype == kNotJsonSubtype) return {};
  return extract_value(
      decoding_.engine, source.bytes, field.path,
      field.source != kHeadersColumn && part(field.source == kValueColumn).has_labels);
}

}  // namespace taffrail::query
