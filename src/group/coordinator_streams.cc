// The coordinator's requests about streams groups, and their conversion from and to classic groups.
#include "group/coordinator.h"

namespace taffrail::group {

using protocol::ErrorCode;

Effects Coordinator::streams_heartbeat(const Call& call, const StreamsGroup::Request& request,
                                       const std::string& client_id,
                                       const std::string& client_host) {
  const std::string& group = request.group_id;
  Effects out = effects_of(group);
  std::optional<StreamsRefusal> refusal = StreamsGroup::check(request);
  const Live* known = refusal ? nullptr : find(group);
  const bool is_new = known == nullptr || known->streams() == nullptr;
  const bool joins = request.member_epoch == StreamsGroup::Request::kJoin;
  if (!refusal && is_new &&
      (!joins || shares_.find(group) ||
       (known != nullptr && !(known->is_classic() && known->is_idle()))))
    refusal =
        StreamsRefusal{ErrorCode::kGroupIdNotFound,
                       "Group " + group +
                           (known == nullptr && !shares_.find(group) ? " not found."
                                                                     : " is not a streams group.")};
  if (refusal) {
    out.replies.push_back({call.token, refusal->reply()});
    settle(group, out);
    return out;
  }
  Live& live = find_or_make(group);
  if (is_new) {
    // An empty classic group is converted, and keeps its offsets. Epochs continue from its
    // generation, so that an old generation never passes for an epoch.
    live.streams_group =
        std::make_unique<StreamsGroup>(group, options_, topics_, StreamsState(), call.now);
    if (live.stored) out.records.push_back(StateRecord{group, {}});
    if (live.classic->generation() > 1)
      live.streams_group->continue_from(live.classic->generation(), out);
  }
  live.streams_group->heartbeat({call, request, client_id, client_host}, out);
  if (!out.records.empty() || live.is_idle()) settle(group, out);
  return out;
}

Effects Coordinator::streams_describe(const Call& call, const std::string& group) {
  Effects out = effects_of(group);
  protocol::StreamsGroupDescribeResponse::DescribedGroup described;
  described.group_id = group;
  if (group.empty()) {
    described.error_code = ErrorCode::kInvalidGroupId;
  } else if (const Live* live = find(group); live != nullptr && live->streams() != nullptr) {
    described = live->streams()->describe();
  } else {
    described.error_code = ErrorCode::kGroupIdNotFound;
    described.error_message =
        "Group " + group +
        (live == nullptr && !shares_.find(group) ? " not found." : " is not a streams group.");
  }
  out.replies.push_back({call.token, std::move(described)});
  settle(group, out);
  return out;
}

}  // namespace taffrail::group
