#include "group/coordinator.h"

#include <algorithm>

#include "base/check.h"
#include "base/utf16.h"
#include "group/mirror_mark.h"
#include "regex/regex.h"

namespace taffrail::group {

using protocol::ErrorCode;

namespace {

// The record of each offset repeats the group's name: in this commit, in a snapshot, and when the
// group is deleted. `pending` offsets are appended and not yet in `stored`.
bool name_fits(const CommitRequest& request, const StoredGroup* stored, size_t pending) {
  if (request.group.size() <= protocol::kOrdinaryName) return true;
  size_t fresh = 0;
  for (const CommitRequest::Item& item : request.items)
    if (stored == nullptr || !stored->offsets.contains(item.at)) ++fresh;
  const size_t held = stored == nullptr ? 0 : stored->offsets.size() + stored->staged.size();
  return protocol::may_be_copied(request.group, request.items.size()) &&
         (fresh == 0 || protocol::may_be_copied(request.group, held + pending + fresh));
}

bool has_local_commit(const std::map<TopicPartition, protocol::OffsetCommitValue>& offsets,
                      const Topics& topics) {
  return std::ranges::any_of(offsets, [&](const auto& one) {
    const MirrorMark mark = MirrorMark::in(one.second.unknown_tags);
    return mark.round == 0 && mark.since == topics.following(one.second.topic_id).since;
  });
}

std::optional<int64_t> replaced_by_local_commit(const protocol::OffsetCommitValue* old,
                                                int64_t since) {
  if (old == nullptr) return kNoOffset.value;
  const MirrorMark mark = MirrorMark::in(old->unknown_tags);
  return mark.since == since && mark.round == 0 ? mark.replaced : old->offset.value;
}

template <class Response>
Effects answer_error(const Call& call, const std::string& group, ErrorCode why) {
  Effects out = effects_of(group);
  Response response;
  response.error_code = why;
  out.replies.push_back({call.token, std::move(response)});
  return out;
}

}  // namespace

Coordinator::Coordinator(const Table& table, const Options& options, const Topics& topics,
                         Random& random, Instant now)
    : table_(table),
      options_(options),
      topics_(topics),
      random_(random),
      shares_(table, options, topics, std::bind_front(&Coordinator::is_taken, this), now) {
  for (const auto& [id, stored] : table_.groups()) {
    const bool classic = stored.state && !stored.state->members.empty();
    if (classic || !stored.consumers.members.empty() || !stored.streams.members.empty())
      schedule(id, find_or_make(id, now));
  }
}

Coordinator::Live* Coordinator::find(const std::string& group) {
  const auto it = groups_.find(group);
  if (it != groups_.end()) return exists(group, it->second) ? &it->second : nullptr;
  return table_.find(group) == nullptr ? nullptr : &find_or_make(group);
}

bool Coordinator::is_taken(const std::string& group) {
  const bool taken = find(group) != nullptr;
  settle(group, {});
  return taken;
}

// Members that the table knows are taken over at the start: a group that is made later has none,
// and needs no clock.
Coordinator::Live& Coordinator::find_or_make(const std::string& group, Instant now) {
  const auto [it, fresh] = groups_.try_emplace(group);
  Live& live = it->second;
  if (!fresh) return live;
  const StoredGroup* stored = table_.find(group);
  live.stored = stored != nullptr && stored->state.has_value();
  live.classic =
      std::make_unique<ClassicGroup>(group, options_, live.stored ? &*stored->state : nullptr, now);
  if (stored != nullptr && !stored->consumers.empty())
    live.consumer =
        std::make_unique<ConsumerGroup>(group, options_, topics_, stored->consumers, now);
  if (stored != nullptr && !stored->streams.empty())
    live.streams_group =
        std::make_unique<StreamsGroup>(group, options_, topics_, stored->streams, now);
  return live;
}

bool Coordinator::exists(const std::string& group, const Live& live) const {
  if (live.stored || !live.is_classic() || !live.classic->is_idle()) return true;
  for (const auto& [at, pending] : live.offsets)
    if (pending.value) return true;
  const StoredGroup* stored = table_.find(group);
  if (!live.staged.empty()) return true;
  if (stored == nullptr) return false;
  if (!stored->staged.empty()) return true;
  return std::any_of(stored->offsets.begin(), stored->offsets.end(),
                     [&](const auto& offset) { return !live.offsets.contains(offset.first); });
}

std::map<TopicPartition, protocol::OffsetCommitValue> Coordinator::offsets(const std::string& group,
                                                                           const Live& live) const {
  std::map<TopicPartition, protocol::OffsetCommitValue> out;
  if (const StoredGroup* stored = table_.find(group)) out = stored->offsets;
  for (const auto& [at, pending] : live.offsets) {
    if (pending.value)
      out[at] = *pending.value;
    else
      out.erase(at);
  }
  return out;
}

const protocol::OffsetCommitValue* Coordinator::find_offset(const std::string& group,
                                                            const Live& live,
                                                            const TopicPartition& at) const {
  if (const auto it = live.offsets.find(at); it != live.offsets.end())
    return it->second.value ? &*it->second.value : nullptr;
  const StoredGroup* stored = table_.find(group);
  if (stored == nullptr) return nullptr;
  const auto it = stored->offsets.find(at);
  return it == stored->offsets.end() ? nullptr : &it->second;
}

void Coordinator::schedule(const std::string& group, Live& live) {
  if (live.is_matching() && !std::exchange(live.waits_to_match, true)) matching_.push_back(group);
  Instant next = live.classic->next_deadline();
  if (live.consumer != nullptr) next = std::min(next, live.consumer->next_deadline());
  if (live.streams() != nullptr) next = std::min(next, live.streams()->next_deadline());
  if (next == live.deadline) return;
  if (live.deadline != Instant::never()) deadlines_.erase({live.deadline, group});
  live.deadline = next;
  if (next != Instant::never()) deadlines_.insert({next, group});
  CHECK(deadlines_.size() <= groups_.size(), "a group has one deadline");
}

void Coordinator::settle(const std::string& group, const Effects& decided) {
  const auto it = groups_.find(group);
  if (it == groups_.end()) return;
  Live& live = it->second;
  schedule(group, live);
  // Keep the group while it has decisions that are not in the log yet.
  if (!decided.records.empty() || live.until > applied_) return;
  if (!live.is_idle() || !live.offsets.empty() || is_unwritten(group, live)) return;
  if (live.deadline != Instant::never()) deadlines_.erase({live.deadline, group});
  groups_.erase(it);
}

Instant Coordinator::next_deadline() const {
  return std::min({deadlines_.empty() ? Instant::never() : deadlines_.begin()->first,
                   matching_.empty() ? Instant::never() : next_match_, shares_.next_deadline()});
}

Effects Coordinator::join(const Call& call, const protocol::JoinGroupRequest& request,
                          const std::string& client_id, const std::string& client_host) {
  const auto error = [&](ErrorCode why) {
    Effects out = answer_error<protocol::JoinGroupResponse>(call, request.group_id, why);
    std::get<protocol::JoinGroupResponse>(out.replies[0].answer).member_id = request.member_id;
    return out;
  };
  if (request.group_id.empty()) return error(ErrorCode::kInvalidGroupId);
  const Duration session = Duration::from_ms(request.session_timeout_ms);
  if (session < options_.session_timeout_min || session > options_.session_timeout_max)
    return error(ErrorCode::kInvalidSessionTimeout);
  if (shares_.find(request.group_id)) return error(ErrorCode::kInconsistentGroupProtocol);
  if (!request.member_id.empty() && find(request.group_id) == nullptr)
    return error(ErrorCode::kUnknownMemberId);
  Live& live = find_or_make(request.group_id);
  if (live.streams() != nullptr && live.members() > 0)
    return error(ErrorCode::kInconsistentGroupProtocol);
  Effects out = effects_of(request.group_id);
  if (live.consumers() != nullptr && live.consumer->size() > 0) {
    live.consumer->join({call, request, client_id, client_host, random_}, out);
    downgrade_if_due(request.group_id, live, call.now, call.wall, out);
    settle(request.group_id, out);
    return out;
  }
  if (!live.is_classic()) {
    // Generations continue from the group epoch, so that an old epoch never passes for a
    // generation.
    protocol::GroupMetadataValue empty;
    empty.protocol_type = "consumer";
    empty.generation = generation_of(request.group_id);
    empty.current_state_timestamp = call.wall.ms;
    empty.protocol.reset();
    empty.leader.reset();
    if (live.consumers() != nullptr) live.consumer->remove(out);
    if (live.streams() != nullptr) live.streams()->remove(out);
    live.classic = std::make_unique<ClassicGroup>(request.group_id, options_, &empty, call.now);
    out.records.push_back(StateRecord{request.group_id, std::move(empty)});
  }
  live.classic->join({call, request, client_id, client_host, random_}, out);
  settle(request.group_id, out);
  return out;
}

Effects Coordinator::sync(const Call& call, const protocol::SyncGroupRequest& request) {
  if (request.group_id.empty())
    return answer_error<protocol::SyncGroupResponse>(call, request.group_id,
                                                     ErrorCode::kInvalidGroupId);
  if (shares_.find(request.group_id))
    return answer_error<protocol::SyncGroupResponse>(call, request.group_id,
                                                     ErrorCode::kInconsistentGroupProtocol);
  Live* live = find(request.group_id);
  if (live == nullptr)
    return answer_error<protocol::SyncGroupResponse>(call, request.group_id,
                                                     ErrorCode::kUnknownMemberId);
  Effects out = effects_of(request.group_id);
  if (live->consumers() != nullptr)
    live->consumer->sync(call, request, out);
  else if (live->streams() != nullptr && live->members() > 0)
    return answer_error<protocol::SyncGroupResponse>(call, request.group_id,
                                                     ErrorCode::kInconsistentGroupProtocol);
  else
    live->classic->sync(call, request, out);
  settle(request.group_id, out);
  return out;
}

Effects Coordinator::heartbeat(const Call& call, const protocol::HeartbeatRequest& request) {
  using Response = protocol::HeartbeatResponse;
  if (request.group_id.empty())
    return answer_error<Response>(call, request.group_id, ErrorCode::kInvalidGroupId);
  // Groups with members are always in groups_, so nothing is created, and no deadline moves
  // earlier.
  const auto it = groups_.find(request.group_id);
  if (it == groups_.end())
    return answer_error<Response>(call, request.group_id, ErrorCode::kUnknownMemberId);
  Effects out = effects_of(request.group_id);
  if (it->second.consumers() == nullptr) {
    it->second.classic->heartbeat(call, request, out);
  } else {
    it->second.consumer->heartbeat(call, request, out);
    schedule(request.group_id, it->second);
  }
  return out;
}

Effects Coordinator::leave(const Call& call, const protocol::LeaveGroupRequest& request) {
  using Response = protocol::LeaveGroupResponse;
  if (request.group_id.empty())
    return answer_error<Response>(call, request.group_id, ErrorCode::kInvalidGroupId);
  std::vector<protocol::LeaveGroupRequest::Member> going = request.members;
  if (call.version < 3) going = {{request.member_id, {}, {}, {}}};
  Effects out = effects_of(request.group_id);
  std::vector<ErrorCode> codes(going.size(), ErrorCode::kUnknownMemberId);
  if (Live* live = find(request.group_id)) {
    if (live->consumers() != nullptr) {
      codes = live->consumer->leave(call, going, out);
      downgrade_if_due(request.group_id, *live, call.now, call.wall, out);
    } else {
      codes = live->classic->leave(call, going, out);
    }
    settle(request.group_id, out);
  }
  CHECK(codes.size() == going.size(), "each member that leaves has an answer");
  Response response;
  if (call.version < 3) {
    response.error_code = codes[0];
  } else {
    for (size_t i = 0; i < going.size(); ++i)
      response.members.push_back({going[i].member_id, going[i].group_instance_id, codes[i], {}});
  }
  out.replies.push_back({call.token, std::move(response)});
  return out;
}

Effects Coordinator::commit(const Call& call, const CommitRequest& request) {
  Effects out = effects_of(request.group);
  OffsetsReply reply;
  out.transaction = request.transaction;
  reply.error = request.transaction ? check_transactional_committer(call, request)
                                    : check_committer(call.now, call.version, request);
  const bool restores = is_round_of_restore(request.mirror_round);
  if (restores) reply.error = ErrorCode::kNone;
  if (shares_.find(request.group)) reply.error = ErrorCode::kGroupIdNotFound;
  const Live* live = find(request.group);
  if (request.mirror_round > 0 && !restores && live != nullptr && live->members() > 0)
    reply.error = kGroupHasMoved;
  // A mirror deletes offsets in requests of their own. A group that has moved here still needs the
  // copies for its idle partitions when its namesake at the source is deleted.
  const bool deletes = request.mirror_round > 0 && !request.items.empty() &&
                       request.items.front().value.offset == kNoOffset;
  if (deletes && live != nullptr && has_local_commit(offsets(request.group, *live), topics_))
    reply.error = kGroupHasMoved;
  const size_t pending = live == nullptr ? 0 : live->offsets.size() + live->staged.size();
  if (reply.error == ErrorCode::kNone && !name_fits(request, table_.find(request.group), pending))
    reply.error = ErrorCode::kInvalidCommitOffsetSize;
  for (const CommitRequest::Item& item : request.items) {
    ErrorCode& code = reply.items.emplace_back(item.error);
    if (reply.error != ErrorCode::kNone) code = reply.error;
    if (code != ErrorCode::kNone) continue;
    const std::string& metadata = item.value.metadata;
    if (metadata.size() > INT16_MAX ||
        utf16_units(metadata) > static_cast<size_t>(options_.offset_metadata_max)) {
      code = ErrorCode::kOffsetMetadataTooLarge;
      continue;
    }
    if (const auto verdict =
            request.mirror_round > 0 ? judge_copy(request, item, live) : std::nullopt) {
      code = *verdict;
      continue;
    }
    if (deletes) {
      if (live != nullptr) out.records.push_back(OffsetRecord{request.group, item.at, {}});
      continue;
    }
    protocol::OffsetCommitValue value = item.value;
    const Following following = topics_.following(value.topic_id);
    MirrorMark mark{following.since, request.mirror_round};
    if (following.goes_on && mark.round == 0)
      mark.replaced = replaced_by_local_commit(
          live == nullptr ? nullptr : find_offset(request.group, *live, item.at), mark.since);
    mark.add_to(value.unknown_tags);
    value.commit_timestamp = call.wall.ms;
    if (request.retention_ms >= 0 && request.retention_ms <= INT64_MAX - call.wall.ms)
      value.expire_timestamp = call.wall.ms + request.retention_ms;
    out.records.push_back(OffsetRecord{request.group, item.at, std::move(value)});
  }
  out.replies.push_back({call.token, std::move(reply)});
  settle(request.group, out);
  return out;
}

Effects Coordinator::fetch(const Call& call, const FetchRequest& request) {
  const std::string& group = request.group;
  const auto& wanted = request.wanted;
  Effects out = effects_of(group);
  FetchReply reply;
  static const Live kNothing;
  if (request.epoch >= 0 || request.member) {
    const Live* known = find(group);
    if (known != nullptr && known->consumers() != nullptr)
      reply.error = known->consumer->check_fetch(request.member, request.epoch);
    if (known != nullptr && known->streams() != nullptr)
      reply.error = known->streams()->check_fetch(request.member, request.epoch);
    if (reply.error != ErrorCode::kNone) {
      out.replies.push_back({call.token, std::move(reply)});
      return out;
    }
  }
  const auto it = groups_.find(group);
  const Live& live = it == groups_.end() ? kNothing : it->second;
  if (wanted) {
    for (const TopicPartition& at : *wanted) {
      const protocol::OffsetCommitValue* value = find_offset(group, live, at);
      reply.items.push_back({at, value == nullptr ? std::nullopt : std::optional(*value)});
    }
  } else {
    for (auto& [at, value] : offsets(group, live)) reply.items.push_back({at, std::move(value)});
  }
  if (request.require_stable)
    for (FetchReply::Item& item : reply.items)
      if (is_staged(group, live, item.at)) item = {item.at, std::nullopt, true};
  out.replies.push_back({call.token, std::move(reply)});
  return out;
}

Effects Coordinator::describe(const Call& call, const std::string& group) {
  Effects out = effects_of(group);
  const Live* live = find(group);
  if (live != nullptr && live->is_classic()) {
    out.replies.push_back({call.token, live->classic->describe()});
    settle(group, out);
    return out;
  }
  protocol::DescribeGroupsResponse::Group dead;
  dead.group_id = group;
  dead.group_state = "Dead";
  if (call.version >= 6) {
    dead.error_code = ErrorCode::kGroupIdNotFound;
    dead.error_message =
        "Group " + group +
        (live == nullptr && !shares_.find(group) ? " not found." : " is not a classic group.");
  }
  out.replies.push_back({call.token, std::move(dead)});
  return out;
}

// Refuses an invalid request before it can change the group.
ErrorCode Coordinator::check(const Call& call,
                             const protocol::ConsumerGroupHeartbeatRequest& request) {
  using Request = protocol::ConsumerGroupHeartbeatRequest;
  const int32_t epoch = request.member_epoch;
  const bool joins = epoch == Request::kJoin;
  if (is_blank(request.group_id)) return ErrorCode::kInvalidRequest;
  if (request.instance_id && is_blank(*request.instance_id)) return ErrorCode::kInvalidRequest;
  if (request.rack_id && is_blank(*request.rack_id)) return ErrorCode::kInvalidRequest;
  if (request.member_id.empty() && (call.version >= 1 || !joins)) return ErrorCode::kInvalidRequest;
  if (epoch < Request::kLeaveForAWhile) return ErrorCode::kInvalidRequest;
  if (epoch == Request::kLeaveForAWhile && !request.instance_id) return ErrorCode::kInvalidRequest;
  const bool reads = request.subscribed_topic_names || request.subscribed_topic_regex;
  const bool owns_nothing = request.topic_partitions && request.topic_partitions->empty();
  if (joins && (request.rebalance_timeout_ms < 0 || !reads || !owns_nothing))
    return ErrorCode::kInvalidRequest;
  const std::string expression = request.subscribed_topic_regex.value_or("");
  if (!expression.empty() && !Regex::compile(expression))
    return ErrorCode::kInvalidRegularExpression;
  const bool known =
      !request.server_assignor || std::find(std::begin(kAssignors), std::end(kAssignors),
                                            *request.server_assignor) != std::end(kAssignors);
  return known ? ErrorCode::kNone : ErrorCode::kUnsupportedAssignor;
}

Effects Coordinator::consumer_heartbeat(const Call& call,
                                        protocol::ConsumerGroupHeartbeatRequest request,
                                        const std::string& client_id,
                                        const std::string& client_host, TopicFilter may_describe) {
  const std::string group = request.group_id;
  const auto error = [&](ErrorCode why) {
    Effects out = answer_error<protocol::ConsumerGroupHeartbeatResponse>(call, group, why);
    std::get<protocol::ConsumerGroupHeartbeatResponse>(out.replies[0].answer).member_id =
        request.member_id;
    return out;
  };
  if (const ErrorCode why = check(call, request); why != ErrorCode::kNone) return error(why);
  const bool joins = request.member_epoch == protocol::ConsumerGroupHeartbeatRequest::kJoin;
  const Live* known = find(group);
  if (shares_.find(group) || (known == nullptr && !joins))
    return error(ErrorCode::kGroupIdNotFound);
  const bool converts = known != nullptr && known->consumers() == nullptr;
  if (converts && (!joins || !known->is_classic())) return error(ErrorCode::kGroupIdNotFound);
  std::optional<ConsumerState> adopted;
  if (converts && !known->classic->is_idle()) {
    // Migrate the classic members, if upgrades are allowed and their metadata can be parsed.
    const bool allowed = allows_upgrade(options_.consumer_migration);
    if (allowed && known->classic->size() < static_cast<size_t>(options_.consumer_size_max))
      adopted = known->classic->as_consumers(topics_);
    if (!adopted) return error(ErrorCode::kGroupIdNotFound);
  } else if (converts && known->classic->generation() > 0) {
    adopted.emplace();
    adopted->epoch = protocol::ConsumerGroupMetadataValue{known->classic->generation(), 0, {}};
    adopted->target_epoch =
        protocol::ConsumerGroupTargetAssignmentMetadataValue{known->classic->generation(), 0, {}};
  }
  if (request.member_id.empty()) {
    const uint64_t high = random_.next();
    const uint64_t low = random_.next();
    request.member_id = Uuid{high, low}.text();
  }
  Live& live = find_or_make(group);
  if (live.consumers() == nullptr)
    live.consumer =
        std::make_unique<ConsumerGroup>(group, options_, topics_, ConsumerState(), call.now);
  Effects out = effects_of(group);
  if (adopted) {
    CHECK(live.consumers() == nullptr, "only a classic group is converted");
    live.classic->send_back(ErrorCode::kRebalanceInProgress, out);
    live.former = std::exchange(live.classic,
                                std::make_unique<ClassicGroup>(group, options_, nullptr, call.now));
    live.consumer->adopt(*adopted, call.now, out);
  }
  live.consumer->heartbeat(
      ConsumerGroup::Beat{call, request, client_id, client_host, std::move(may_describe)}, out);
  if (converts && live.stored && live.consumers() != nullptr)
    out.records.insert(out.records.begin(), StateRecord{group, {}});
  downgrade_if_due(group, live, call.now, call.wall, out);
  if (!out.records.empty() || live.consumers() == nullptr || live.is_matching()) settle(group, out);
  return out;
}

void Coordinator::downgrade_if_due(const std::string& group, Live& live, Instant now, WallTime wall,
                                   Effects& out) {
  if (live.consumers() == nullptr) return;
  const auto value = live.consumer->as_classic(wall);
  if (!value) return;
  live.consumer->remove(out);
  out.records.push_back(StateRecord{group, *value});
  live.classic = std::make_unique<ClassicGroup>(group, options_, &*value, now);
}

Effects Coordinator::consumer_describe(const Call& call, const std::string& group) {
  Effects out = effects_of(group);
  const Live* live = find(group);
  if (live != nullptr && live->consumers() != nullptr) {
    out.replies.push_back({call.token, live->consumer->describe()});
    settle(group, out);
    return out;
  }
  protocol::ConsumerGroupDescribeResponse::DescribedGroup dead;
  dead.group_id = group;
  dead.error_code = ErrorCode::kGroupIdNotFound;
  dead.error_message =
      "Group " + group +
      (live == nullptr && !shares_.find(group) ? " not found." : " is not a consumer group.");
  out.replies.push_back({call.token, std::move(dead)});
  return out;
}

std::vector<protocol::ListGroupsResponse::Group> Coordinator::list() const {
  std::vector<protocol::ListGroupsResponse::Group> out;
  const auto add_classic = [&](const std::string& id, std::string_view type,
                               std::string_view state) {
    out.push_back({id, std::string(type), std::string(state), "classic", {}});
  };
  const auto add_consumer = [&](const std::string& id, std::string_view state) {
    out.push_back({id, "consumer", std::string(state), "consumer", {}});
  };
  const auto add_streams = [&](const std::string& id, std::string_view state) {
    out.push_back({id, "streams", std::string(state), "streams", {}});
  };
  for (const auto& [id, live] : groups_) {
    if (live.consumers() != nullptr)
      add_consumer(id, live.consumer->state_name());
    else if (live.streams() != nullptr)
      add_streams(id, live.streams()->state_name());
    else if (exists(id, live))
      add_classic(id, live.classic->protocol_type(), live.classic->state_name());
  }
  for (const auto& [id, stored] : table_.groups()) {
    if (groups_.contains(id)) continue;
    if (!stored.consumers.empty())
      add_consumer(id, "Empty");
    else if (!stored.streams.empty())
      add_streams(id, "Empty");
    else
      add_classic(id, stored.state ? stored.state->protocol_type : "", "Empty");
  }
  shares_.list(out);
  return out;
}

Effects Coordinator::remove(const Call& call, const std::string& group) {
  if (shares_.find(group)) return shares_.remove(call, group);
  Effects out = effects_of(group);
  protocol::DeleteGroupsResponse::Deleted deleted;
  deleted.group_id = group;
  const Live* live = find(group);
  if (live == nullptr) {
    deleted.error_code = ErrorCode::kGroupIdNotFound;
  } else if (live->classic->state() != ClassicGroup::State::kEmpty || live->members() > 0) {
    deleted.error_code = ErrorCode::kNonEmptyGroup;
  } else {
    for (const auto& [at, value] : offsets_and_staged(group, *live))
      out.records.push_back(OffsetRecord{group, at, {}});
    if (live->consumers() != nullptr) live->consumer->remove(out);
    if (live->streams() != nullptr) live->streams()->remove(out);
    if (live->stored) out.records.push_back(StateRecord{group, {}});
  }
  out.replies.push_back({call.token, std::move(deleted)});
  settle(group, out);
  return out;
}

Effects Coordinator::forget(const Call& call, const ForgetRequest& request) {
  Effects out = effects_of(request.group);
  OffsetsReply reply;
  const Live* live = find(request.group);
  std::optional<std::set<std::string>> subscribed;
  if (live == nullptr) {
    reply.error = ErrorCode::kGroupIdNotFound;
  } else if (live->consumers() != nullptr) {
    subscribed = live->consumer->subscribed_topics();
  } else if (live->streams() != nullptr) {
    subscribed = live->streams()->subscribed_topics();
  } else if (live->classic->state() != ClassicGroup::State::kEmpty) {
    // Only offsets of unsubscribed topics may be deleted; none if the subscriptions cannot be
    // parsed.
    if (live->classic->protocol_type() != "consumer") reply.error = ErrorCode::kNonEmptyGroup;
    subscribed = live->classic->subscribed_topics();
    if (!subscribed && reply.error == ErrorCode::kNone) {
      subscribed.emplace();
      for (const auto& [at, error] : request.items) subscribed->insert(at.topic);
    }
  }
  for (const auto& [at, error] : request.items) {
    ErrorCode& code =
        reply.items.emplace_back(reply.error == ErrorCode::kNone ? error : reply.error);
    if (code != ErrorCode::kNone) continue;
    if (subscribed && subscribed->contains(at.topic))
      code = ErrorCode::kGroupSubscribedToTopic;
    else if (find_offset(request.group, *live, at) != nullptr ||
             is_staged(request.group, *live, at))
      out.records.push_back(OffsetRecord{request.group, at, {}});
  }
  out.replies.push_back({call.token, std::move(reply)});
  settle(request.group, out);
  return out;
}

std::vector<Effects> Coordinator::on_time(Instant now, WallTime wall) {
  std::vector<std::string> due;
  for (const auto& [at, group] : deadlines_) {
    if (at > now) break;
    due.push_back(group);
  }
  std::vector<Effects> all;
  bool any_acts = false;
  for (const std::string& group : due) {
    Effects out = effects_of(group);
    Live& live = groups_.at(group);
    CHECK(live.deadline <= now, "a group knows its own deadline");
    live.classic->on_time(now, wall, out);
    if (live.consumer != nullptr) live.consumer->on_time(now, wall, out);
    if (live.streams() != nullptr) live.streams()->on_time(now, wall, out);
    downgrade_if_due(group, live, now, wall, out);
    settle(group, out);
    const bool acts = !out.records.empty() || !out.replies.empty();
    any_acts = any_acts || acts;
    if (acts || !out.changes.empty()) all.push_back(std::move(out));
  }
  // The effects of a group are carried out before it decides again, since they may be refused.
  if (!any_acts && !matching_.empty() && next_match_ <= now) all.push_back(match_next(now, wall));
  shares_.on_time(now, all);
  return all;
}

// Groups take turns, so that one turn is all the matching that is done without a pause.
Effects Coordinator::match_next(Instant now, WallTime wall) {
  Effects out = effects_of(matching_.front());
  matching_.pop_front();
  next_match_ = now + 1_ms;
  const auto it = groups_.find(out.group);
  if (it == groups_.end()) return out;
  it->second.waits_to_match = false;
  if (it->second.is_matching()) it->second.consumer->match(wall, out);
  settle(out.group, out);
  return out;
}

void Coordinator::appended(const Effects& effects, LogIndex index) {
  if (effects.records.empty()) return;
  if (ShareGroups::has_decided(effects)) return shares_.appended(effects, index);
  Live& live = find_or_make(effects.group);
  live.former.reset();
  for (const Record& record : effects.records) {
    if (const auto* offset = std::get_if<OffsetRecord>(&record)) {
      (effects.transaction ? live.staged : live.offsets)[offset->at] = {offset->value, index};
      continue;
    }
    const auto* state = std::get_if<StateRecord>(&record);
    if (state == nullptr) continue;
    live.stored = state->value.has_value();
    if (live.stored) continue;
    // The group is deleted, so a later group of that name starts afresh.
    live.classic = std::make_unique<ClassicGroup>(effects.group, options_, nullptr, Instant{});
    schedule(effects.group, live);
  }
  live.until = index;
  written_.push_back({index, effects.group});
}

Effects Coordinator::refused(const Effects& effects, Instant now, WallTime wall) {
  Effects out = effects_of(effects.group);
  if (ShareGroups::has_decided(effects)) {
    shares_.refused(effects, now);
    return out;
  }
  const auto it = groups_.find(effects.group);
  if (it == groups_.end()) return out;
  Live& live = it->second;
  if (live.consumer != nullptr) live.consumer->undo(effects.undo, now);
  if (live.streams_group != nullptr) live.streams_group->undo(effects.undo, now);
  if (live.former != nullptr) {
    live.classic = std::move(live.former);
  } else if (!live.is_classic() && !live.classic->is_idle()) {
    // The downgrade to a classic group failed.
    live.classic->send_back(ErrorCode::kCoordinatorNotAvailable, out);
    live.classic = std::make_unique<ClassicGroup>(effects.group, options_, nullptr, now);
  }
  if (effects.step != Effects::Step::kNone)
    it->second.classic->step_failed(effects.step, now, wall, out);
  settle(effects.group, out);
  return out;
}

void Coordinator::applied(LogIndex index) {
  applied_ = index;
  shares_.applied(index);
  while (!written_.empty() && written_.front().first <= index) {
    const std::string group = std::move(written_.front().second);
    written_.pop_front();
    const auto it = groups_.find(group);
    if (it == groups_.end()) continue;
    const auto is_applied = [&](const auto& offset) { return offset.second.index <= index; };
    std::erase_if(it->second.offsets, is_applied);
    std::erase_if(it->second.staged, is_applied);
    settle(group, {});
  }
}

int32_t Coordinator::generation_of(const std::string& group) const {
  if (const ShareGroup* share = shares_.find(group)) return share->epoch();
  const auto it = groups_.find(group);
  if (it != groups_.end() && it->second.streams() != nullptr) return it->second.streams()->epoch();
  if (it != groups_.end())
    return it->second.consumers() != nullptr ? it->second.consumer->epoch()
                                             : it->second.classic->generation();
  const StoredGroup* stored = table_.find(group);
  if (stored != nullptr && stored->consumers.epoch) return stored->consumers.epoch->epoch;
  if (stored != nullptr && stored->streams.epoch) return stored->streams.epoch->epoch;
  return stored != nullptr && stored->state ? stored->state->generation : -1;
}

LogIndex Coordinator::depends_on(const std::string& group) const {
  const auto it = groups_.find(group);
  return std::max(it == groups_.end() ? LogIndex{} : it->second.until, shares_.depends_on(group));
}

}  // namespace taffrail::group
