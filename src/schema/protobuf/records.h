// Records, between Confluent's payload and Protobuf's JSON mapping. A payload is the message
// indexes and then the message. Schema::decode() and Schema::encode() state the errors.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "base/result.h"
#include "json/json.h"
#include "schema/notation.h"
#include "schema/protobuf/types.h"
#include "schema/schema.h"

namespace taffrail::schema::protobuf {

/// Fields are written in the order of their numbers, and map entries in the order of their keys.
/// Fields that the schema does not declare are left out, as the mapping specifies. An Any whose
/// type is neither in the schema nor well known becomes {"@type": URL, "@value": base64}.
Result<> decode_record(const Types& types, std::string_view payload, Spelling spelling,
                       std::string& out);

/// `name` is a full name, or a name within the schema's package, or empty for the first message.
Result<> encode_record(const Types& types, const Provenance& from, const json::Value& value,
                       std::string_view name, std::string& out);

/// The message that `payload` holds, or null.
const Message* type_of_record(const Types& types, std::string_view payload);
Notation notation_of(const Message& type);

/// The message that the URL in an Any names, or null.
const Message* type_of_any(const Types& types, std::string_view url);

/// Prefixes the error with a path such as "Order.customer.email".
std::unexpected<Error> fail_at(const Error& error, const Message& root,
                               std::span<const Field* const> path);

}  // namespace taffrail::schema::protobuf
