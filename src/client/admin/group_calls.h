// What the calls of group_admin.cc and queue_admin.cc share. Only those include this.
#pragma once

#include <fmt/core.h>

#include <map>
#include <string>
#include <vector>

#include "client/admin/admin_calls.h"
#include "client/admin/group_admin.h"
#include "client/coordinator_link.h"
#include "protocol/messages/share_group_describe.h"

namespace taffrail::client::calls {

/// What to do about an answer: nothing, ask the next coordinator, or give up.
inline Result<> group_verdict(protocol::ErrorCode code, const std::string& group) {
  using protocol::ErrorCode;
  switch (code) {
    case ErrorCode::kNone:
      return {};
    case ErrorCode::kCoordinatorLoadInProgress:
    case ErrorCode::kCoordinatorNotAvailable:
    case ErrorCode::kNotCoordinator:
      return fail(Errc::kUnavailable, kafka_error(code, "group " + group));
    case ErrorCode::kGroupIdNotFound:
      return fail(Errc::kNotFound, Cause::kUnknownGroup,
                  fmt::format("there is no group {}", group));
    case ErrorCode::kNonEmptyGroup:
    case ErrorCode::kUnknownMemberId:
      return fail(Errc::kBusy, Cause::kGroupHasMembers,
                  fmt::format("group {} has members; stop them first", group));
    default:
      return std::unexpected(kafka_error(code, "group " + group));
  }
}

// A result for each name of a request. A broker may answer in another order.
template <class T>
class ByName {
 public:
  ByName(const std::vector<std::string>& names, std::string_view api)
      : results(names.size(), Result<T>(mismatched_response(api))) {
    for (size_t i = 0; i < names.size(); ++i) places_.emplace(names[i], i);
  }
  void set(const std::string& name, Result<T> result) {
    if (const auto place = places_.find(name); place != places_.end())
      results[place->second] = std::move(result);
  }
  std::vector<Result<T>> results;

 private:
  std::map<std::string_view, size_t> places_;
};

// Repeats `attempt(KafkaConnection&, BrokerId)` while the coordinator moves or loads its groups.
template <class Attempt>
auto at_coordinator(Task& task, Cluster& cluster, const std::string& group, Instant deadline,
                    Attempt attempt) {
  using Outcome = decltype(attempt(std::declval<KafkaConnection&>(), BrokerId{}));
  const auto once = [&]() -> Outcome {
    const FoundCoordinator found = TRY(find_coordinator(task, cluster, group, deadline));
    TRY(group_verdict(found.error, group));
    cluster.learn_broker(found.node, found.at, std::nullopt);
    const auto connection = TRY(cluster.connect(task, found.node, deadline));
    return attempt(*connection, found.node);
  };
  return retry(task, cluster, Repeat::kAtLeastOnce, deadline, once);
}

Result<GroupDescription> share_description(
    const protocol::ShareGroupDescribeResponse::DescribedGroup& found, BrokerId coordinator);

}  // namespace taffrail::client::calls
