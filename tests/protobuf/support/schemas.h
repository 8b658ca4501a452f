// Short ways to parse Protobuf schemas, and to write descriptors and records by hand.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <stdexcept>
#include <string>
#include <vector>

#include "schema/protobuf/wire.h"
#include "schema/schema.h"

namespace taffrail::schema::protobuf {

using ::testing::HasSubstr;
using Dependencies = std::vector<Dependency>;

inline std::string proto2(const std::string& body) { return "syntax = \"proto2\";\n" + body; }
inline std::string proto3(const std::string& body) { return "syntax = \"proto3\";\n" + body; }

inline SchemaPtr parsed(const std::string& text, const Dependencies& dependencies = {}) {
  auto schema = parse(Type::kProtobuf, text, dependencies);
  if (!schema) throw std::runtime_error(schema.error().text());
  return *schema;
}

inline std::string refusal(const std::string& text, const Dependencies& dependencies = {}) {
  const auto schema = parse(Type::kProtobuf, text, dependencies);
  return schema ? "accepted" : schema.error().text();
}

inline std::string sized(uint32_t number, const std::string& bytes) {
  std::string out;
  append_sized(out, number, bytes);
  return out;
}

inline std::string varint(uint32_t number, uint64_t value) {
  std::string out;
  append_tag(out, number, Wire::kVarint);
  append_number(out, Wire::kVarint, value);
  return out;
}

/// `count` copies of `pattern`, in which # is the copy's number from 1, and @ is the next number.
inline std::string numbered(int count, std::string_view pattern) {
  std::string out;
  for (int i = 1; i <= count; ++i)
    for (const char c : pattern)
      out += c == '#' ? std::to_string(i) : c == '@' ? std::to_string(i + 1) : std::string(1, c);
  return out;
}

/// The JSON of a payload, or the error.
inline std::string decoded(const SchemaPtr& schema, const std::string& payload,
                           Spelling spelling = Spelling::kPlain) {
  std::string out;
  const auto done = schema->decode(payload, spelling, out);
  return done ? out : done.error().text();
}

/// The payload of a JSON text, or the error.
inline std::string encoded(const SchemaPtr& schema, const std::string& text,
                           std::string_view message = "") {
  std::string out;
  const auto done = schema->encode(json::parse(text, {.depth_max = 500}).value(), message, out);
  return done ? out : done.error().text();
}

/// The message indexes of the first message.
inline const std::string kFirst(1, '\0');

}  // namespace taffrail::schema::protobuf
