#include "schema/avro/document.h"

#include <algorithm>
#include <map>

#include "schema/avro/reals.h"

namespace taffrail::schema::avro {
namespace {

/// Replaces comments with spaces, so that an error has the line and column of the original.
std::string without_comments(std::string_view original) {
  std::string text(original);
  bool in_string = false;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '"') in_string = !in_string;
    if (in_string && text[i] == '\\') ++i;
    if (in_string || text[i] != '/') continue;
    size_t end = 0;
    if (text[i + 1] == '/') {
      end = std::min(text.find_first_of("\r\n", i), text.size());
    } else if (text[i + 1] == '*' && (end = text.find("*/", i + 2)) != std::string::npos) {
      end += 2;
    } else {
      break;  // The JSON parser reports the slash.
    }
    for (size_t j = i; j < end; ++j)
      if (text[j] != '\n') text[j] = ' ';
  }
  return text;
}

void merge_repeated_names(json::Object& members) {
  std::map<std::string, size_t> places;
  size_t kept = 0;
  for (size_t i = 0; i < members.size(); ++i) {
    const auto [place, is_new] = places.try_emplace(members[i].first, kept);
    if (place->second != i) members[place->second] = std::move(members[i]);
    if (is_new) ++kept;
  }
  members.resize(kept);
}

void respell(json::Value& value) {
  if (json::Object* members = value.object()) {
    merge_repeated_names(*members);
    for (json::Member& member : *members) respell(member.second);
  } else if (json::Array* items = value.array()) {
    for (json::Value& item : *items) respell(item);
  } else if (const json::Number* number = value.number()) {
    if (number->text == "-0") {
      value = 0;
    } else if (number->text.find_first_of(".eE") != std::string::npos) {
      // The JSON parser refuses numbers that are too large, so only tiny numbers have no result.
      const json::Number zero{number->text.starts_with('-') ? "-0.0" : "0.0"};
      value = as_javas_real(number->text).value_or(zero);
    }
  }
}

}  // namespace

Result<json::Value> read_document(std::string_view text) {
  json::Value document = TRY(json::parse(without_comments(text), {.depth_max = kDocumentDepthMax}));
  respell(document);
  return document;
}

void sort_members(json::Value& value) {
  if (json::Array* items = value.array())
    for (json::Value& item : *items) sort_members(item);
  json::Object* members = value.object();
  if (members == nullptr) return;
  std::map<std::string, json::Value> sorted;
  for (json::Member& member : *members) {
    sort_members(member.second);
    sorted.insert(std::move(member));
  }
  members->clear();
  for (auto& [name, member] : sorted) members->emplace_back(name, std::move(member));
}

std::optional<json::Value> as_javas_real(std::string_view text) {
  const std::optional<uint64_t> bits = parse_real(text, Kind::kDouble);
  if (!bits) return std::nullopt;
  std::string spelled;
  write_real(spelled, Kind::kDouble, *bits);
  if (spelled.starts_with('"')) return json::Value(spelled.substr(1, spelled.size() - 2));
  return json::Value(json::Number{std::move(spelled)});
}

}  // namespace taffrail::schema::avro
