#include "schema/json_schema/text.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "base/printable.h"
#include "base/text/strings.h"
#include "base/text/utf8.h"
#include "schema/json_schema/decimal.h"

namespace taffrail::schema::json_schema {
namespace {

/// Maps each name to the position of its last occurrence.
std::map<std::string_view, size_t> last_positions(const json::Object& members) {
  std::map<std::string_view, size_t> positions;
  for (size_t i = 0; i < members.size(); ++i) positions[members[i].first] = i;
  return positions;
}

/// Moves the values out of `members`.
json::Object without_repeated_names(json::Object& members) {
  json::Object kept;
  auto last = last_positions(members);
  for (const json::Member& member : members)
    if (const auto found = last.extract(member.first))
      kept.emplace_back(member.first, std::move(members[found.mapped()].second));
  return kept;
}

bool make_canonical(json::Value& value) {
  if (const json::Number* number = value.number()) {
    value = json::Number{spell_as_java(number->text)};
    return !value.number()->text.empty();
  }
  if (json::Array* items = value.array()) return std::ranges::all_of(*items, make_canonical);
  if (json::Object* members = value.object()) {
    *members = without_repeated_names(*members);
    for (json::Member& member : *members)
      if (!make_canonical(member.second)) return false;
  }
  return true;
}

void write_key(std::string& out, const json::Value& value) {
  if (const json::Number* number = value.number()) {
    out += Decimal::parse(number->text).text();
  } else if (const json::Array* items = value.array()) {
    out += '[';
    for (const json::Value& item : *items) {
      if (out.back() != '[') out += ',';
      write_key(out, item);
    }
    out += ']';
  } else if (const json::Object* members = value.object()) {
    out += '{';
    for (const auto& [name, position] : last_positions(*members)) {
      if (out.back() != '{') out += ',';
      json::write_string(out, name);
      out += ':';
      write_key(out, (*members)[position].second);
    }
    out += '}';
  } else {
    value.write(out);
  }
}

}  // namespace

Result<json::Value> parse_canonical(std::string_view text) {
  json::Value value = TRY(json::parse(text));
  if (!make_canonical(value))
    return fail(Errc::kTooLarge,
                fmt::format("the exponent of a number exceeds {}", Decimal::kExponentMax));
  return value;
}

void sort_members(json::Value& value) {
  if (json::Array* items = value.array())
    for (json::Value& item : *items) sort_members(item);
  if (json::Object* members = value.object()) {
    json::Object sorted;
    for (const auto& [name, position] : last_positions(*members)) {
      sorted.emplace_back(name, std::move((*members)[position].second));
      sort_members(sorted.back().second);
    }
    *members = std::move(sorted);
  }
}

std::string key_of(const json::Value& value) {
  std::string key;
  write_key(key, value);
  return key;
}

std::string excerpt(std::string_view text, size_t size_max) {
  return printable(shortened(text, size_max));
}

std::string path_text(std::string_view root, const std::vector<Step>& steps) {
  constexpr size_t kStepsMax = 24;
  const size_t first = steps.size() - std::min(steps.size(), kStepsMax);
  std::string text = first > 0 ? "(...)" : excerpt(root);
  for (size_t i = first; i < steps.size(); ++i) {
    if (steps[i].kind == Step::kProperty)
      append_item(text, excerpt(steps[i].name), ".");
    else
      text += steps[i].kind == Step::kItem ? fmt::format("[{}]", steps[i].index) : "[]";
  }
  return text;
}

}  // namespace taffrail::schema::json_schema
