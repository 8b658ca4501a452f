#include <fmt/core.h>
#include <sqlite3.h>

#include <algorithm>

#include "base/base64.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "base/text/utf8.h"
#include "query/functions.h"
#include "query/labelled_text.h"
#include "query/missing_fields.h"
#include "schema/json_schema/decimal.h"

namespace taffrail::query {
namespace {

/// SQLite recurses for each step of a path.
constexpr size_t kPathSizeMax = 1000;
/// json_patch() compares each member of the patch with each member of the target.
constexpr uint64_t kPatchPairsMax = 4'000'000;
/// SQLite searches the document once for each path of a call, and cannot be interrupted meanwhile.
constexpr size_t kSearchedBytesMax = 16_MiB;

constexpr std::string_view kBlobOpening = R"({"base64":")";

// The text of an argument if it is JSON; empty otherwise.
std::string_view document_in(Engine& engine, sqlite3_value* value) {
  const int type = sqlite3_value_type(value);
  if (type == SQLITE_NULL) return {};
  const unsigned subtype = sqlite3_value_subtype(value);
  if (subtype == kNotJsonSubtype) {
    if (engine.on_not_json) engine.on_not_json();
    return {};
  }
  if (type == SQLITE_BLOB) return {};
  const std::string_view text = text_of(value);
  engine.guard().work(text.size());
  return subtype == kJsonSubtype || !json_mistake(text) ? text : std::string_view();
}

// The same for a function that needs JSON. A record that is not JSON is counted instead.
std::string_view needed_document(Engine& engine, sqlite3_value* value) {
  const std::string_view json = document_in(engine, value);
  if (const Datum given = datum_of(value);
      json.empty() && given.type == Datum::kText && given.subtype != kNotJsonSubtype)
    engine.reject("a function of JSON has given NULL for text that is not JSON", given);
  return json;
}

std::string_view follow_path(Engine& engine, std::string_view json, const JsonPath& path) {
  for (size_t i = 0; i < path.size(); ++i) {
    const PathStep& step = path[i];
    if (json.empty() || !engine.guard().work(json.size())) return {};
    if (json[0] == '[' && engine.reads_labels) json = take_labels(json).value;
    const std::string_view child = json_child(json, step);
    if (step.kind == PathStep::kWholeName) {
      if (child.empty()) continue;
      // Records without that member go on to the first step, which must not count as missing.
      if (engine.missing_fields != nullptr)
        engine.missing_fields->add(json, path[i + 1].name, true);
      i += step.index;
    }
    if (engine.missing_fields != nullptr && step.kind == PathStep::kMember)
      engine.missing_fields->add(json, step.name, !child.empty());
    json = child;
  }
  return path.empty() ? trimmed(json) : json;
}

// The text at the path of the second argument, or the whole first argument; empty if there is none.
std::string_view find_argument(Engine& engine, sqlite3_context* context, Engine::Arguments given,
                               bool may_be_short) {
  const std::string_view json = document_in(engine, given[0]);
  if (given.size() == 1) return trimmed(json);
  if (const void* known = sqlite3_get_auxdata(context, 1))
    return follow_path(engine, json, *static_cast<const JsonPath*>(known));
  if (sqlite3_value_type(given[1]) == SQLITE_NULL) return {};
  const std::string_view text = text_of(given[1]);
  std::optional<JsonPath> path;
  if (text.size() <= kPathSizeMax) path = parse_json_path(text, may_be_short);
  if (!path) {
    refuse_call(engine, context,
                fmt::format("'{}' is not a JSON path; write it like '$.items[0].price'",
                            text.substr(0, 100)));
    return {};
  }
  const std::string_view found = follow_path(engine, json, *path);
  sqlite3_set_auxdata(context, 1, new JsonPath(*std::move(path)),
                      [](void* kept) { delete static_cast<JsonPath*>(kept); });
  return found;
}

Datum as_json(Engine& engine, std::string_view json) {
  if (json.empty()) return {};
  engine.scratch.clear();
  append_with_plain_names(engine.scratch, json);
  return Datum::text(engine.scratch, kJsonSubtype);
}

bool is_whole_number(std::string_view json) {
  return std::ranges::none_of(json, [](char c) { return c == '.' || c == 'e' || c == 'E'; });
}

Datum as_sql(Engine& engine, std::string_view json, uint8_t subtype);

Datum labelled_as_sql(Engine& engine, const LabelledText& found) {
  std::optional<std::string> common = found.common_form();
  if (!common)
    return found.value.starts_with('[') ? Datum::text(found.value) : as_sql(engine, found.value, 0);
  const std::string& text = engine.scratch = *std::move(common);
  if (found.notation.meaning() == schema::Meaning::kBytes) return Datum::blob(text);
  Datum number = number_datum(engine, text);
  if (found.is_converted_time()) {
    engine.has_converted_times = true;
    number.subtype = kConvertedTimeSubtype;
  }
  if (found.notation.is_time() || number.type != Datum::kReal || text.size() <= kRealDigits)
    return number;
  if (is_whole_number(text)) return Datum::text(text, kJsonSubtype);
  if (schema::json_schema::Decimal::parse(text).digits.size() > kRealDigits)
    engine.warn(
        "->> has rounded a decimal of more than 15 digits; -> keeps them, as in "
        "decimal_sum(value->'price')",
        Datum::text(text));
  return number;
}

std::optional<std::string> bytes_in_object(std::string_view json) {
  if (!json.starts_with(kBlobOpening) || !json.ends_with("\"}")) return std::nullopt;
  return from_base64(json.substr(kBlobOpening.size(), json.size() - kBlobOpening.size() - 2));
}

size_t count_blob_openings(std::string_view json) {
  size_t count = 0;
  for (size_t at = 0; (at = json.find(kBlobOpening, at)) != std::string_view::npos; ++at) ++count;
  return count;
}

// Labels stay only in what is marked as JSON.
Datum container_as_sql(Engine& engine, std::string_view json, uint8_t subtype) {
  if (const LabelledText found = take_labels(json);
      engine.reads_labels && found.value.size() < json.size())
    return labelled_as_sql(engine, found);
  if (engine.has_bytes_in_json)
    if (auto bytes = bytes_in_object(json)) return Datum::blob(engine.scratch = *std::move(bytes));
  std::string plain;
  if (subtype == 0 && engine.reads_labels && has_labels(json)) {
    append_for_sql(engine, plain, json);
    json = plain;
  }
  return Datum::text(as_json(engine, json).bytes, subtype);
}

// Objects and arrays get `subtype`.
Datum as_sql(Engine& engine, std::string_view json, uint8_t subtype) {
  if (json.empty() || json[0] == 'n') return {};
  if (json[0] == '"') return Datum::text(unquote_json(json, engine.scratch));
  if (json[0] == 't' || json[0] == 'f') return Datum::of(json[0] == 't' ? 1 : 0);
  if (json[0] == '{' || json[0] == '[') return container_as_sql(engine, json, subtype);
  if (is_whole_number(json)) {
    if (const std::optional<int64_t> number = parse_number(json)) return Datum::of(*number);
    // An integer beyond 64 bits stays text, because a real would round it.
    return Datum::text(json, kJsonSubtype);
  }
  return {.type = Datum::kReal, .real = engine.real_of(json)};
}

// As ->> '$', for a field that is only copied (carrying.h). It keeps labels and digits.
template <bool kIsWhole>
void copy_field(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  if (sqlite3_value_subtype(given[0]) != kJsonSubtype)
    return sqlite3_result_value(context, given[0]);
  const std::string_view json = text_of(given[0]);
  if (engine.reads_labels && json.starts_with(schema::kLabelOpening))
    return give(context, Datum::text(json, kIsWhole ? 0 : kJsonSubtype));
  if (is_json_container(json) ? kIsWhole : json.size() > kRealDigits && is_json_number(json))
    return sqlite3_result_value(context, given[0]);
  if (!is_json_container(json)) return give(context, as_sql(engine, json, 0));
  if (!engine.reads_labels) return give(context, Datum::text(json));
  engine.scratch.clear();
  append_without_labels(engine.scratch, json, Form::kWritten);
  give(context, Datum::text(engine.scratch));
}

// The same for json_extract() with one path.
template <bool kIsWhole>
void copy_extracted(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  const std::string_view json = find_argument(engine, context, given, false);
  if (engine.reads_labels && json.starts_with(schema::kLabelOpening))
    return give(context, Datum::text(json, kIsWhole ? 0 : kJsonSubtype));
  give(context, as_sql(engine, json, kJsonSubtype));
}

std::string_view json_type_name(std::string_view json) {
  constexpr std::string_view kNames[] = {"object", "array", "text", "true", "false", "null"};
  const size_t kind = std::string_view("{[\"tfn").find(json[0]);
  if (kind != std::string_view::npos) return kNames[kind];
  return is_whole_number(json) ? "integer" : "real";
}

// Paths stand at every `stride`th argument from the second on.
void forward_json(Engine& engine, sqlite3_context* context, Engine::Arguments given,
                  std::string_view name, size_t stride) {
  const std::string_view document = given.empty() ? "" : needed_document(engine, given[0]);
  if (document.empty()) return;
  for (size_t i = 1; i < given.size(); i += stride)
    if (static_cast<size_t>(sqlite3_value_bytes(given[i])) > kPathSizeMax)
      return refuse_call(engine, context,
                         fmt::format("a JSON path is longer than {} bytes", kPathSizeMax));
  const size_t path_count = (given.size() - 1) / stride;
  if (engine.guard().limits().shares_loop && path_count * document.size() > kSearchedBytesMax)
    return refuse_call(
        engine, context,
        fmt::format("{}() has too many paths for a value of {} bytes; split the call", name,
                    document.size()));
  const Datum first = as_json(engine, document);
  give(context, as_json(engine, engine.call_stock(name, given, first).bytes));
}

void patch_json(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  const std::string_view target = needed_document(engine, given[0]);
  const std::string_view patch = needed_document(engine, given[1]);
  if (target.empty() || patch.empty()) return;
  const auto members = [](std::string_view json) {
    return static_cast<uint64_t>(std::ranges::count(json, ':'));
  };
  if ((members(target) + members(patch)) * members(patch) > kPatchPairsMax)
    return refuse_call(engine, context, "the objects of json_patch() have too many members");
  const std::string plain_patch(as_json(engine, patch).bytes);
  const Datum both[] = {as_json(engine, target), Datum::text(plain_patch)};
  give(context, as_json(engine, engine.stock("json_patch(?, ?)", both).bytes));
}

// Writes the arguments with commas between them. In an object, names and values alternate.
void build_json(Engine& engine, sqlite3_context* context, Engine::Arguments given,
                std::string_view open, std::string_view close) {
  const bool is_object = open == "{";
  if (is_object && given.size() % 2 != 0)
    return refuse_call(engine, context, "json_object() needs an even number of arguments");
  std::string& out = engine.scratch = open;
  for (size_t i = 0; i < given.size(); ++i) {
    const bool is_name = is_object && i % 2 == 0;
    if (i > 0) out += is_object && !is_name ? ':' : ',';
    if (is_name && sqlite3_value_type(given[i]) != SQLITE_TEXT)
      return refuse_call(engine, context, "the names of json_object() must be text");
    const Datum datum = without_infinity(datum_of(given[i]));
    if (datum.type == Datum::kText && datum.subtype != kJsonSubtype && !is_utf8(datum.bytes))
      return refuse_call(engine, context, "JSON cannot hold text that is not UTF-8");
    engine.has_bytes_in_json |= datum.type == Datum::kBlob;
    if (datum.type == Datum::kNull)
      out += "null";
    else if (datum.type == Datum::kBlob)
      append_bytes_as_json(out, datum.bytes);
    else if (const std::optional<std::string> time = engine.digits_of_time(datum))
      out += *time;
    else if (datum.type != Datum::kText)
      out += text_of(given[i]);
    else if (datum.subtype == kJsonSubtype && !is_name)
      out += datum.bytes;
    else
      json::write_string(out, datum.bytes);
    if (out.size() > engine.value_size_max()) return sqlite3_result_error_toobig(context);
    if (!engine.guard().work(datum.bytes.size())) return;
  }
  give(context, Datum::text(out += close, kJsonSubtype));
}

void find_header(Engine& engine, sqlite3_context* context, Engine::Arguments given) {
  if (sqlite3_value_type(given[1]) == SQLITE_NULL) return;
  const std::string_view found = last_json_member(document_in(engine, given[0]), text_of(given[1]));
  const std::optional<std::string> bytes = bytes_in_object(found);
  give(context, bytes ? Datum::blob(*bytes) : as_sql(engine, found, 0));
}

}  // namespace

Datum extract_value(Engine& engine, std::string_view json, const JsonPath& path, bool is_labelled) {
  const bool read_labels = std::exchange(engine.reads_labels, is_labelled);
  const bool had_bytes = std::exchange(engine.has_bytes_in_json, false);
  const Datum found = as_sql(engine, follow_path(engine, json, path), 0);
  engine.reads_labels = read_labels;
  engine.has_bytes_in_json |= had_bytes;
  return found;
}

void append_for_sql(Engine& engine, std::string& out, std::string_view json) {
  engine.has_converted_times |= append_without_labels(out, json, Form::kSql);
  const size_t lookalikes = count_blob_openings(json);
  if (!engine.has_bytes_in_json) engine.has_bytes_in_json = count_blob_openings(out) > lookalikes;
  if (engine.has_bytes_in_json && lookalikes > 0)
    engine.warn(R"(a record has its own object {"base64": ...}, which may be taken for bytes)");
}

void define_json_functions(Engine& engine) {
  using Given = Engine::Arguments;
  const auto minify = [](Engine& e, sqlite3_context* c, Given given) {
    give(c, as_json(e, find_argument(e, c, given, true)));
  };
  engine.define("->", 2, minify);
  engine.define("json", 1, [](Engine& e, sqlite3_context* c, Given given) {
    give(c, as_json(e, trimmed(needed_document(e, given[0]))));
  });
  engine.define("->>", 2, [](Engine& e, sqlite3_context* c, Given given) {
    give(c, as_sql(e, find_argument(e, c, given, true), 0));
  });
  engine.define("json_extract", -1, [](Engine& e, sqlite3_context* c, Given given) {
    if (given.size() != 2) return forward_json(e, c, given, "json_extract", 1);
    give(c, as_sql(e, find_argument(e, c, given, false), kJsonSubtype));
  });
  for (const int count : {1, 2}) {
    engine.define("json_type", count, [](Engine& e, sqlite3_context* c, Given given) {
      const std::string_view found = find_argument(e, c, given, false);
      if (!found.empty()) give(c, Datum::text(json_type_name(found)));
    });
    engine.define("json_array_length", count, [](Engine& e, sqlite3_context* c, Given given) {
      const std::string_view found = find_argument(e, c, given, false);
      if (!found.empty()) give(c, Datum::of(static_cast<int64_t>(json_array_size(found))));
    });
  }
  engine.define("json_valid", 1, [](Engine& e, sqlite3_context* c, Given given) {
    const bool is_other_text = sqlite3_value_subtype(given[0]) == kNotJsonSubtype;
    give(c, Datum::of(is_other_text || document_in(e, given[0]).empty() ? 0 : 1));
  });
  engine.define("json_set", -1, [](Engine& e, sqlite3_context* c, Given given) {
    forward_json(e, c, given, "json_set", 2);
  });
  engine.define("json_insert", -1, [](Engine& e, sqlite3_context* c, Given given) {
    forward_json(e, c, given, "json_insert", 2);
  });
  engine.define("json_replace", -1, [](Engine& e, sqlite3_context* c, Given given) {
    forward_json(e, c, given, "json_replace", 2);
  });
  engine.define("json_remove", -1, [](Engine& e, sqlite3_context* c, Given given) {
    forward_json(e, c, given, "json_remove", 1);
  });
  engine.define("json_object", -1,
                [](Engine& e, sqlite3_context* c, Given g) { build_json(e, c, g, "{", "}"); });
  engine.define("json_array", -1,
                [](Engine& e, sqlite3_context* c, Given g) { build_json(e, c, g, "[", "]"); });
  engine.define("json_quote", 1,
                [](Engine& e, sqlite3_context* c, Given g) { build_json(e, c, g, "", ""); });
  engine.define("json_patch", 2, patch_json);
  engine.define("^whole", 1, copy_field<true>);
  engine.define("^part", 1, copy_field<false>);
  engine.define("^extract_whole", 2, copy_extracted<true>);
  engine.define("^extract_part", 2, copy_extracted<false>);
  engine.define("header", 2, find_header);
}

}  // namespace taffrail::query
