#include "gateway/console/paging.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <numeric>

#include "base/text/strings.h"
#include "gateway/call.h"

namespace taffrail::gateway::console {
namespace {

constexpr int64_t kPageItemsDefault = 50;
constexpr int64_t kPageItemsMax = 1000;
constexpr size_t kSearchTextSizeMax = 256;

std::string_view column_of_order(std::string_view order) {
  return order.starts_with('-') ? order.substr(1) : order;
}

}  // namespace

bool Paging::matches(std::string_view name) const {
  if (search.empty()) return true;
  return lower_case(name).contains(search);
}

std::vector<size_t> Paging::visible(std::span<const SortKey> keys) const {
  if (offset >= keys.size()) return {};
  std::vector<size_t> order(keys.size());
  std::iota(order.begin(), order.end(), 0);
  const SortKey* const key = keys.data();
  std::ranges::stable_sort(order, [key, this](size_t a, size_t b) {
    if (key[a].is_known != key[b].is_known) return key[a].is_known;
    if (descending) std::swap(a, b);
    if (key[a].number != key[b].number) return key[a].number < key[b].number;
    return key[a].text < key[b].text;
  });
  order.erase(order.begin(), order.begin() + static_cast<ptrdiff_t>(offset));
  order.resize(std::min(order.size(), limit));
  return order;
}

Outcome<Paging> paging_of(const Call& call, std::initializer_list<std::string_view> columns) {
  Paging paging;
  paging.search = call.text("search").value_or("");
  if (paging.search.size() > kSearchTextSizeMax)
    return refuse(400, fmt::format("The query parameter \"search\" is longer than {} bytes.",
                                   kSearchTextSizeMax));
  for (char& c : paging.search) c = lower_case(c);

  std::vector<std::string_view> names;
  for (const std::string_view column : columns) names.push_back(column_of_order(column));
  const std::string order = call.text("sort").value_or(std::string(*columns.begin()));
  paging.descending = order.starts_with('-');
  paging.column = column_of_order(order);
  if (std::ranges::find(names, paging.column) == names.end())
    return refuse(400, fmt::format("The query parameter \"sort\" must be one of {}, with a leading "
                                   "\"-\" for descending order, but is \"{}\".",
                                   fmt::join(names, ", "), escaped(order)));

  const int64_t offset = call.integer("offset").value_or(0);
  if (offset < 0) return refuse(400, "The query parameter \"offset\" must not be negative.");
  const int64_t limit = call.integer("limit").value_or(kPageItemsDefault);
  if (limit < 0 || limit > kPageItemsMax)
    return refuse(400, fmt::format("The query parameter \"limit\" must be from 0 to {}, but is {}.",
                                   kPageItemsMax, limit));
  paging.offset = static_cast<size_t>(offset);
  paging.limit = static_cast<size_t>(limit);
  return paging;
}

json::Object page_of(json::Array items, size_t total) {
  json::Object page;
  page.emplace_back("items", std::move(items));
  page.emplace_back("total", total);
  return page;
}

}  // namespace taffrail::gateway::console
