#include "cli/kafka/formatted_users.h"

#include <fmt/core.h>

#include "base/base64.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "cli/kafka/properties.h"
#include "security/scram.h"

namespace taffrail::cli {
namespace {

using ScramFields = std::map<std::string, std::string>;

Result<security::ScramHash> hash_of_mechanism(std::string_view name) {
  if (const auto hash = security::parse_mechanism(name).and_then(security::scram_hash_of))
    return *hash;
  return fail(Errc::kInvalid, "the mechanism must be SCRAM-SHA-256 or SCRAM-SHA-512");
}

Result<int32_t> parse_iterations(std::string_view text) {
  const auto count = parse_java_number<int32_t>(text);
  if (count >= security::kIterationsMin && count <= security::kIterationsMax) return *count;
  return fail(Errc::kInvalid, fmt::format("iterations must be from {} to {}",
                                          security::kIterationsMin, security::kIterationsMax));
}

Result<std::string> bytes_of_field(std::string_view name, std::string_view text) {
  if (const auto bytes = from_loose_base64(text); bytes && !bytes->empty()) return *bytes;
  return fail(Errc::kInvalid, fmt::format("{} must be given in Base64", name));
}

/// As in Kafka, quotes around a value are dropped, and do not protect a comma.
Result<ScramFields> parse_scram_fields(std::string_view list) {
  ScramFields fields{{"name", ""},
                     {"password", ""},
                     {"salt", ""},
                     {"saltedpassword", ""},
                     {"iterations", std::to_string(security::kIterationsMin)}};
  for (const std::string& item : kafka_list(list)) {
    const size_t equals = item.find('=');
    const auto field = fields.find(item.substr(0, equals));
    if (equals == std::string::npos || field == fields.end())
      return fail(Errc::kInvalid,
                  "the fields are name, password, iterations, salt and saltedpassword");
    const std::string value = item.substr(equals + 1);
    const bool is_quoted = value.size() > 1 && value.starts_with('"') && value.ends_with('"');
    field->second = is_quoted ? value.substr(1, value.size() - 2) : value;
  }
  return fields;
}

}  // namespace

Result<> add_scram_argument(Entropy& entropy, std::string_view argument, security::Users& users) {
  argument = trimmed(argument);
  const size_t open = argument.find("=[");
  if (open == std::string_view::npos || !argument.ends_with(']'))
    return fail(Errc::kInvalid, "write it as SCRAM-SHA-512=[name=NAME,password=TEXT]");
  const security::ScramHash hash = TRY(hash_of_mechanism(argument.substr(0, open)));
  ScramFields fields =
      TRY(parse_scram_fields(argument.substr(open + 2, argument.size() - open - 3)));
  const bool is_salted = fields["password"].empty();
  if (fields["name"].empty() || is_salted == fields["saltedpassword"].empty())
    return fail(Errc::kInvalid, "it needs a name, and either password or saltedpassword");
  const int32_t iterations = TRY(parse_iterations(fields["iterations"]));
  const std::string salt = is_salted || !fields["salt"].empty()
                               ? TRY(bytes_of_field("salt", fields["salt"]))
                               : security::new_salt(entropy);
  const std::string salted =
      is_salted ? TRY(bytes_of_field("saltedpassword", fields["saltedpassword"]))
                : security::salted_password(hash, fields["password"], salt, iterations);
  users[fields["name"]][hash] = security::keys_of_salted_password(hash, salted, salt, iterations);
  return {};
}

std::string encode_formatted_users(const security::Users& users) {
  std::string text;
  for (const auto& [name, passwords] : users)
    for (const auto& [hash, keys] : passwords)
      append_item(text,
                  fmt::format("{}:{}:{}:{}:{}:{}", to_base64(name), name_of(mechanism_of(hash)),
                              to_base64(keys.salt), to_base64(keys.stored_key),
                              to_base64(keys.server_key), keys.iterations),
                  ",");
  return text;
}

Result<security::Users> decode_formatted_users(std::string_view text) {
  security::Users users;
  for (const std::string& item : kafka_list(text)) {
    const std::vector<std::string_view> fields = split_at(item, ":");
    if (fields.size() != 6) return fail(Errc::kInvalid, "a user must have six fields");
    const std::string name = TRY(bytes_of_field("a name", fields[0]));
    security::ScramKeys& keys = users[name][TRY(hash_of_mechanism(fields[1]))];
    keys.salt = TRY(bytes_of_field("a salt", fields[2]));
    keys.stored_key = TRY(bytes_of_field("a key", fields[3]));
    keys.server_key = TRY(bytes_of_field("a key", fields[4]));
    keys.iterations = TRY(parse_iterations(fields[5]));
  }
  return users;
}

}  // namespace taffrail::cli
