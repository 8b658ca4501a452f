#include "query/missing_fields.h"

#include <fmt/core.h>

#include <utility>

#include "base/text/strings.h"
#include "query/json_text.h"

namespace taffrail::query {
namespace {

// A path can come from the records, so the names are limited.
constexpr size_t kWatchedNamesMax = 32;
constexpr size_t kWatchedNameSizeMax = 100;

// Protobuf's JSON mapping shows the field `user_name` as `userName`.
std::string in_snake_case(std::string_view name) {
  std::string snake;
  for (const char c : name) {
    const bool is_upper = c >= 'A' && c <= 'Z';
    if (is_upper && !snake.empty()) snake += '_';
    snake += lower_case(c);
  }
  return snake;
}

}  // namespace

void MissingFields::add(std::string_view json, std::string_view name, bool is_found) {
  for (Name& known : names_) {
    if (known.text != name) continue;
    if (is_found) known.is_missing = false;
    return;
  }
  if (names_.size() == kWatchedNamesMax || name.size() > kWatchedNameSizeMax) return;
  names_.push_back({std::string(name), !is_found});
  if (is_found) return;
  std::string snake = in_snake_case(name);
  if (!last_json_member(json, snake).empty()) names_.back().suggestion = std::move(snake);
}

std::string MissingFields::take_note() {
  std::string list;
  for (Name& name : names_) {
    if (!std::exchange(name.is_missing, false)) continue;
    append_item(list, fmt::format("\"{}\"", name.text), " or ");
    if (!name.suggestion.empty()) list += fmt::format(" (did you mean \"{}\"?)", name.suggestion);
  }
  return list.empty() ? list : "no record that was examined had the field " + list;
}

}  // namespace taffrail::query
