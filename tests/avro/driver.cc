// Goal: tests/conformance/avro can question our Avro code without a broker. Method: each line of
// input is an object with two schemas, "reader" and "writer", and a value of its "author" as
// "payload" (in hex) and as "json". Each line of output holds our results, or an "error".
#include <fmt/core.h>

#include <iostream>

#include "schema/schema.h"

namespace taffrail::schema {
namespace {

std::string from_hex(const std::string& hex) {
  std::string bytes;
  for (size_t i = 0; i < hex.size(); i += 2)
    bytes += static_cast<char>(std::stoi(hex.substr(i, 2), nullptr, 16));
  return bytes;
}

Result<std::string> encode_to_hex(const Schema& schema, const std::string& text) {
  std::string bytes, hex;
  TRY(schema.encode(TRY(json::parse(text)), "", bytes));
  for (const char byte : bytes) hex += fmt::format("{:02x}", static_cast<uint8_t>(byte));
  return hex;
}

Result<json::Object> answer(const std::string& line) {
  const json::Value question = TRY(json::parse(line));
  const auto text = [&](std::string_view name) { return *question.find(name)->string(); };
  const SchemaPtr reader = TRY(parse(Type::kAvro, text("reader")));
  const SchemaPtr writer = TRY(parse(Type::kAvro, text("writer")));
  json::Array rules;
  for (const Incompatibility& reason : TRY(reader->can_read(*writer, Newer::kReader)))
    rules.emplace_back(reason.rule);
  const SchemaPtr author = text("author") == "reader" ? reader : writer;
  TRY(author->check_defaults());
  std::string standard, plain;
  TRY(author->decode(from_hex(text("payload")), Spelling::kStandard, standard));
  TRY(author->decode(from_hex(text("payload")), Spelling::kPlain, plain));
  json::Object results = {{"rules", rules},
                          {"reader", reader->canonical()},
                          {"writer", writer->canonical()},
                          {"json", standard}};
  results.emplace_back("from_theirs", TRY(encode_to_hex(*author, text("json"))));
  results.emplace_back("from_standard", TRY(encode_to_hex(*author, standard)));
  // The plain spelling names records but not maps, and an empty map can fit two records.
  Result<std::string> from_plain = encode_to_hex(*author, plain);
  const bool is_ambiguous = !from_plain && standard.contains(R"({"map":{})") &&
                            from_plain.error().message.contains("fits both");
  if (!is_ambiguous) results.emplace_back("from_plain", TRY(std::move(from_plain)));
  return results;
}

}  // namespace
}  // namespace taffrail::schema

int main() {
  using namespace taffrail;
  std::ios::sync_with_stdio(false);
  for (std::string line; std::getline(std::cin, line);) {
    const Result<json::Object> results = schema::answer(line);
    std::cout
        << json::Value(results ? *results : json::Object{{"error", results.error().text()}}).text()
        << '\n';
  }
}
