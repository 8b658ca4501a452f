// The parts of the Avro format. schema/schema.h has the contract of the methods that they serve.
#pragma once

#include "schema/avro/types.h"
#include "schema/schema.h"

namespace taffrail::schema::avro {

/// Accepts what Avro's Java library accepts, including comments.
Result<Types> parse_types(std::string_view text, std::span<const Dependency> dependencies);

/// The text that Java's Schema.toString() gives. With `normalize`, properties and aliases are in
/// the order that Confluent's registry gives them.
std::string write_schema(const Types& types, bool normalize);

Result<std::vector<Incompatibility>> compare(const Node& reader, const Node& writer, Newer newer);

// In both of these, a schema that is only "bytes" has no length before its bytes, because
// Confluent's serializers write none. A logical type has the form of its underlying type, but a
// decimal is a number in the plain spelling.
Result<> decode_value(const Node& root, std::string_view payload, Spelling spelling,
                      std::string& out);
Result<> encode_value(const Node& root, const json::Value& value, const Provenance& from,
                      std::string& out);
/// The branch that `payload` holds if `root` is a union, and otherwise `root`.
const Node& type_in(const Node& root, std::string_view payload);

/// Fails for the first field whose default Avro's Java library would refuse.
Result<> check_field_defaults(const Types& types);

}  // namespace taffrail::schema::avro
