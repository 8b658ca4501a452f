// How a handler asks the coordinator of a group, once api/routing/on_groups.h has brought it to the
// group's shard.
#pragma once

#include <algorithm>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "api/routing/coordinators.h"
#include "api/routing/on_groups.h"
#include "api/routing/pace.h"
#include "group/service.h"

namespace taffrail::handlers {

/// The replica of the group's coordinator on this shard; null if there is none.
inline group::Service* find_groups(BrokerContext& broker, std::string_view group) {
  const auto key = coordinator_of(broker, group);
  return key ? broker.coordinators().find<group::Service>(*key) : nullptr;
}

/// when_answered() for an answer that is already the response.
template <class Response>
Outcome<Response> when_answered(Asked<group::Answer> asked) {
  return when_answered<Response>(std::move(asked), [](group::Answer& answer) {
    return std::move(std::get<Response>(answer));
  });
}

template <class Response>
Response not_coordinator() {
  Response response;
  response.error_code = protocol::ErrorCode::kNotCoordinator;
  return response;
}

/// One group that is asked about, or refused at once.
template <class GroupPiece>
struct AskedGroup {
  Asked<group::Answer> asked;
  GroupPiece refused;
};

/// A request method of group::Service that takes only a version and a group id.
using GroupMethod = void (group::Service::*)(int16_t, const std::string&, group::Callback);

/// Calls `method` for each of the groups, all of which belong to this shard. The answers are put
/// into groups_of(Response) in the same order, and `finish(GroupPiece&)` is called for each. A long
/// list is asked in rounds.
template <class Response, class Finish>
Outcome<Response> ask_each(const Request& request, std::vector<std::string> groups,
                           GroupMethod method, Finish finish) {
  using GroupPiece = std::remove_cvref_t<decltype(groups_of(std::declval<Response&>())[0])>;
  using Round = std::vector<AskedGroup<GroupPiece>>;
  const auto ask_from = [&broker = request.broker, version = request.version, method](
                            std::span<const std::string> names, size_t first) {
    constexpr size_t kGroupsPerRound = 500;
    Round round;
    for (const std::string& name :
         names.subspan(first, std::min(kGroupsPerRound, names.size() - first))) {
      AskedGroup<GroupPiece>& one = round.emplace_back();
      if (group::Service* service = find_groups(broker, name)) {
        one.asked = ask_coordinator(*service, method, version, name);
      } else {
        one.refused.group_id = name;
        one.refused.error_code = protocol::ErrorCode::kNotCoordinator;
      }
    }
    return round;
  };
  const auto gather = [finish](Round& round, Response& response) {
    for (AskedGroup<GroupPiece>& piece : round)
      finish(groups_of(response).emplace_back(
          piece.asked == nullptr ? std::move(piece.refused)
                                 : std::move(std::get<GroupPiece>(piece.asked->answer))));
  };
  Round round = ask_from(groups, 0);
  const bool done = std::all_of(round.begin(), round.end(), [](const auto& piece) {
    return piece.asked == nullptr || piece.asked->done.is_set();
  });
  if (done && round.size() == groups.size()) {
    Response response;
    gather(round, response);
    return response;
  }
  return Outcome<Response>::later([round = std::move(round), groups = std::move(groups), ask_from,
                                   gather](Task& task) mutable -> std::optional<Response> {
    Response response;
    groups_of(response).reserve(groups.size());
    for (;;) {
      for (auto& piece : round)
        if (piece.asked != nullptr && !piece.asked->done.wait(task)) return std::nullopt;
      gather(round, response);
      if (groups_of(response).size() == groups.size()) return response;
      give_way(task);
      if (task.cancelled()) return std::nullopt;
      round = ask_from(groups, groups_of(response).size());
    }
  });
}

}  // namespace taffrail::handlers
