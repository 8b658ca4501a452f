// Finds the route of a request.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "gateway/call.h"

namespace taffrail::gateway {

/// The parts of a path between its slashes. A slash at the end is ignored.
std::vector<std::string_view> segments_of(std::string_view path);

class Router {
 public:
  /// `table` outlives it.
  explicit Router(std::span<const Route> table);

  struct Match {
    const Route* route = nullptr;  ///< Null if the path has no route of that method.
    Call::Texts path = {};
    std::string allow = {};  ///< Without a route: the methods of the path, as in the header Allow.
  };
  /// The path is split before it is decoded, since a subject may contain a slash. Of two routes
  /// that match, the route that has a fixed segment earlier wins. A browser cannot send the names
  /// "", "." and "..", so with `takes_dollars` "$", "$." and "$.." stand for them. Errors: 400,
  /// 404.
  Outcome<Match> find(std::string_view method, std::string_view path,
                      bool takes_dollars = false) const;

 private:
  struct Row {
    const Route* route;
    std::vector<std::string_view> segments;
  };
  std::vector<Row> rows_;
};

}  // namespace taffrail::gateway
