// Short ways to write Avro schemas, and to see results and errors as text.
#pragma once

#include <gmock/gmock.h>

#include <string>

#include "schema/schema.h"

namespace taffrail::schema {

/// Tests write JSON with apostrophes, which this turns into quotation marks.
inline std::string dq(std::string text) {
  std::ranges::replace(text, '\'', '"');
  return text;
}

inline std::string record(const std::string& name, const std::string& fields) {
  return "{'type':'record','name':'" + name + "','fields':[" + fields + "]}";
}

inline std::string field(const std::string& name, const std::string& type,
                         const std::string& more = "") {
  return "{'name':'" + name + "','type':" + type + (more.empty() ? "" : ",") + more + "}";
}

/// What `item` gives for "0", "1" and so on, with commas between.
inline std::string list_of(int count, const std::function<std::string(int, std::string)>& item) {
  std::string list;
  for (int i = 0; i < count; ++i) list += (i == 0 ? "" : ",") + item(i, std::to_string(i));
  return list;
}

inline SchemaPtr avro_of(const std::string& text, const std::vector<Dependency>& needs = {}) {
  Result<SchemaPtr> parsed = parse(Type::kAvro, dq(text), needs);
  if (!parsed) throw std::runtime_error(parsed.error().text());
  return *parsed;
}

inline std::string refusal_of(const std::string& text, const std::vector<Dependency>& needs = {}) {
  const Result<SchemaPtr> parsed = parse(Type::kAvro, dq(text), needs);
  return parsed ? "accepted" : parsed.error().text();
}

/// The JSON, or the error.
inline std::string decoded(const std::string& schema, std::string_view payload,
                           Spelling spelling = Spelling::kStandard) {
  std::string out;
  const Result<> done = avro_of(schema)->decode(payload, spelling, out);
  return done ? out : done.error().text();
}

/// The payload, or the error.
inline std::string encoded(const std::string& schema, const std::string& value) {
  std::string out;
  const Result<> done = avro_of(schema)->encode(json::parse(dq(value)).value(), "", out);
  return done ? out : done.error().text();
}

}  // namespace taffrail::schema
