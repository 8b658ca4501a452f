// Options, between their text and their encoding in a descriptor.
//
// libprotobuf does not interpret them, because it would build a dynamic message for each value: it
// recurses through chains of types to do so, and it does so before it has validated those types.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "schema/protobuf/types.h"

namespace taffrail::schema::protobuf {

/// The declaration that options belong to.
struct OptionOwner {
  const Types& types;
  std::string_view options_type;  ///< Such as "google.protobuf.FieldOptions".
  std::string_view full_name;     ///< Extensions are looked up in the scopes around this name.
};

/// An option as a source spells it.
struct OptionText {
  std::vector<std::string> name;  ///< The parts between dots. Extensions keep their parentheses.
  std::string value;              ///< In Protobuf's text format.
};

/// Appends the option as a field of the options message. Errors: kInvalid; kTooLarge.
Result<> encode_option(const OptionOwner& owner, const OptionText& option, std::string& out);

/// Returns a "name = value" for each value in an options message, in the order of their numbers.
/// Options that mean the same give the same text. Errors: kInvalid; kTooLarge.
Result<std::vector<std::string>> print_options(const OptionOwner& owner, std::string_view bytes);

/// A string literal that protoc and Java's parser read alike.
std::string literal(std::string_view bytes);

}  // namespace taffrail::schema::protobuf
