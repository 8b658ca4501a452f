// The lists of the console, which the gateway filters, sorts and cuts into pages.
//
//   constexpr Field kQuery[] = {kSearchField, sort_field("..."), kOffsetField, kLimitField};
//   const Paging paging = TRY(paging_of(call, {"name", "size"}));
//   std::erase_if(rows, [&](const Row& row) { return !paging.matches(row.name); });
//   std::vector<SortKey> keys;
//   for (const Row& row : rows)
//     keys.push_back(paging.column == "size" ? SortKey(row.size_bytes) : SortKey(row.name));
//   for (const size_t index : paging.visible(keys)) items.push_back(describe(rows[index]));
//   return call.reply(page_of(std::move(items), rows.size()));
#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "gateway/route.h"
#include "json/json.h"

namespace taffrail::gateway::console {

inline constexpr Field kSearchField{
    "search", Field::kString,
    "Lists only the items whose name contains this text. The case of ASCII letters is ignored."};
inline constexpr Field kOffsetField{"offset", Field::kInteger,
                                    "The number of items to skip. The default is 0."};
inline constexpr Field kLimitField{"limit", Field::kInteger,
                                   "The most items to return, from 0 to 1000. The default is 50."};
/// `help` names the columns, and says that a leading "-" reverses the order.
constexpr Field sort_field(std::string_view help) { return {"sort", Field::kString, help}; }

/// The value of a row in the column that the list is sorted by.
struct SortKey {
  SortKey() = default;  ///< Unknown. Such rows come last in both directions.
  explicit SortKey(std::optional<int64_t> its_number)
      : is_known(its_number.has_value()), number(its_number.value_or(0)) {}
  /// The text is not copied.
  explicit SortKey(std::string_view its_text) : is_known(true), text(its_text) {}

  bool is_known = false;
  int64_t number = 0;
  std::string_view text;
};

struct Paging {
  std::string search;  ///< In lower case.
  std::string column;  ///< One of the columns that were passed to paging_of().
  bool descending = false;
  size_t offset = 0;
  size_t limit = 0;

  /// Whether `name` contains the text of `search`.
  bool matches(std::string_view name) const;
  /// Takes a key for each row that matches, and returns the indexes of the rows of this page, in
  /// order. Rows with equal keys keep their order, so pass the rows in a stable order, such as by
  /// name. An offset after the last row gives an empty page.
  std::vector<size_t> visible(std::span<const SortKey> keys) const;
};

/// Reads `search`, `sort`, `offset` and `limit`. The first of `columns` is the default order; write
/// it as "-age" to make the default descending. Errors: 400.
Outcome<Paging> paging_of(const Call& call, std::initializer_list<std::string_view> columns);

/// {"items": [...], "total": N}, to which a route may add members.
json::Object page_of(json::Array items, size_t total);

/// A figure that may be unknown, which is null.
inline json::Value number_or_null(std::optional<int64_t> number) {
  return number ? json::Value(*number) : json::Value();
}

}  // namespace taffrail::gateway::console
