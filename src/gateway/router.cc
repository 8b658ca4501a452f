#include "gateway/router.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text/strings.h"

namespace taffrail::gateway {
namespace {

bool is_placeholder(std::string_view segment) { return segment.starts_with('{'); }

// A consumer's GET takes records, which a response without a body would lose.
bool serves_head(const Route& route) {
  return route.method == "GET" && !route.path.starts_with("/consumers/");
}

}  // namespace

std::vector<std::string_view> segments_of(std::string_view path) {
  std::vector<std::string_view> segments;
  segments.reserve(8);
  if (path.ends_with('/')) path.remove_suffix(1);
  while (!path.empty()) {
    path.remove_prefix(1);
    segments.push_back(path.substr(0, path.find('/')));
    path.remove_prefix(segments.back().size());
  }
  return segments;
}

Router::Router(std::span<const Route> table) {
  for (const Route& route : table) {
    Row row{&route, segments_of(route.path)};
    const auto later = std::ranges::find_if(rows_, [&row](const Row& other) {
      return std::ranges::lexicographical_compare(row.segments, other.segments, {}, is_placeholder,
                                                  is_placeholder);
    });
    rows_.insert(later, std::move(row));
  }
}

Outcome<Router::Match> Router::find(std::string_view method, std::string_view path,
                                    bool takes_dollars) const {
  const std::vector<std::string_view> segments = segments_of(path);
  const auto fits = [](std::string_view pattern, std::string_view segment) {
    return is_placeholder(pattern) ? !segment.empty() : pattern == segment;
  };
  Match match;
  for (const Row& row : rows_) {
    if (!std::ranges::equal(row.segments, segments, fits)) continue;
    const Route& route = *row.route;
    if (route.method != method && (method != "HEAD" || !serves_head(route))) {
      if (match.allow.contains(route.method)) continue;
      append_item(match.allow, route.method);
      if (serves_head(route)) match.allow += ", HEAD";
      continue;
    }
    for (size_t i = 0; i < segments.size(); ++i) {
      const std::string_view pattern = row.segments[i];
      if (!is_placeholder(pattern)) continue;
      const bool has_dollar = takes_dollars && std::string_view("$..").starts_with(segments[i]);
      std::optional<std::string> value = percent_decoded(segments[i].substr(has_dollar ? 1 : 0));
      if (!value) return refuse(400, "The path is not percent-encoded UTF-8.");
      match.path.emplace_back(pattern.substr(1, pattern.size() - 2), *std::move(value));
    }
    match.route = &route;
    return match;
  }
  if (!match.allow.empty()) return match;
  return refuse(404, fmt::format("The path {} does not exist. /openapi.json lists all paths.",
                                 escaped(path)));
}

}  // namespace taffrail::gateway
