#include "client/consumer/group_member.h"

#include <fmt/core.h>

#include <algorithm>

#include "client/admin/group_admin.h"
#include "client/consumer/group_offsets.h"
#include "client/retry.h"
#include "protocol/messages/heartbeat.h"
#include "protocol/messages/join_group.h"
#include "protocol/messages/leave_group.h"
#include "protocol/messages/sync_group.h"

namespace taffrail::client {

using protocol::ErrorCode;

namespace {

constexpr std::string_view kProtocol = "range";
/// What a join may take past the time that the group gives its members.
constexpr Duration kJoinGrace = 10_s;
/// The coordinator stores the subscriptions and assignments of all members in one record.
constexpr size_t kSharedBeginningsBytesMax = 64 << 10;

}  // namespace

GroupMember::GroupMember(Cluster& cluster, GroupMemberOptions options, GroupObserver* observer,
                         ClientObserver* reads)
    : cluster_(cluster),
      runtime_(cluster.runtime()),
      options_(std::move(options)),
      observer_(observer == nullptr ? none_ : *observer),
      link_(cluster, options_.group),
      consumer_(cluster, options_.consumer, reads),
      assigned_(cluster),
      beginnings_(cluster) {
  place_.instance = options_.instance;
}

GroupMember::~GroupMember() = default;

void GroupMember::close(Task& task) {
  scope_.cancel();
  beat_.notify_all();
  scope_.join(task);
  link_.close(task);
  consumer_.close(task);
}

Result<std::vector<Polled>> GroupMember::poll(Task& task, Instant deadline) {
  TRY(stay_joined(task));
  return consumer_.poll(task, deadline);
}

void GroupMember::subscribe(std::vector<std::string> topics) {
  if (topics == options_.topics) return;
  options_.topics = std::move(topics);
  rejoin_ = true;
}

Result<> GroupMember::stay_joined(Task& task) {
  if (fenced_)
    return fail(Errc::kFenced, fmt::format("another process uses the instance id {} in group {}",
                                           *options_.instance, options_.group));
  if (!rejoin_ && !assigned_.poll(task).empty()) rejoin_ = true;
  if (rejoin_) TRY(join(task));
  if (!beating_) {
    beating_ = true;
    runtime_.spawn(scope_, "client/heartbeats", [this](Task& t) { run_heartbeats(t); });
  }
  return {};
}

void GroupMember::give_back(Task& task) {
  if (!owned_.empty() && before_giving_back) before_giving_back(task);
  for (const TopicPartition& at : owned_) {
    if (resets_to_end()) beginnings_.remember(at, consumer_.first_found(at));
    consumer_.unassign(at);
  }
  owned_.clear();
}

Result<> GroupMember::join(Task& task) {
  give_back(task);
  joining_ = true;
  struct Done {
    bool& joining;
    ~Done() { joining = false; }
  } done{joining_};
  Backoff pause = cluster_.backoff();
  for (;;) {
    const Result<bool> joined = join_once(task);
    if (joined && *joined) break;
    if (!joined) trouble_ = joined.error();
    if (!joined && joined.error().code == Errc::kFenced) fenced_ = true;
    if (!joined && !is_temporary(joined.error(), Repeat::kInSession))
      return std::unexpected(joined.error());
    TRY(runtime_.sleep_for(task, pause.next()));
  }
  trouble_.reset();
  return {};
}

// True once it owns what it was given; false if it has to ask again.
Result<bool> GroupMember::join_once(Task& task) {
  assigned_.watch({});
  if (resets_to_end())
    TRY(beginnings_.subscribe(task, options_.topics, runtime_.now() + CoordinatorLink::kLookup));
  protocol::JoinGroupRequest request;
  request.group_id = options_.group;
  request.session_timeout_ms = static_cast<int32_t>(options_.session_timeout.ms());
  request.rebalance_timeout_ms = static_cast<int32_t>(options_.rebalance_timeout.ms());
  request.member_id = place_.member;
  request.group_instance_id = options_.instance;
  request.protocol_type = "consumer";
  const std::string begun = beginnings_.encode(beginnings_.remembered());
  request.protocols.push_back(
      {std::string(kProtocol), encode_subscription(options_.topics, begun), {}});
  const int64_t asked = observer_.mark();
  const auto answer =
      TRY(link_.ask(task, request, runtime_.now() + options_.rebalance_timeout + kJoinGrace));
  switch (answer.error_code) {
    case ErrorCode::kNone:
      break;
    case ErrorCode::kMemberIdRequired:
      place_.member = answer.member_id;
      return join_once(task);
    case ErrorCode::kUnknownMemberId:
      place_.member.clear();
      return false;
    case ErrorCode::kRebalanceInProgress:
      return false;
    case ErrorCode::kFencedInstanceId:
      return fail(Errc::kFenced, kafka_error(answer.error_code, options_.group));
    default:
      trouble_ = kafka_error(answer.error_code, options_.group);
      if (link_.moved(answer.error_code)) return false;
      return fail(is_denial(answer.error_code) ? Errc::kRefused : Errc::kInvalid, *trouble_);
  }
  place_.member = answer.member_id;
  place_.generation = answer.generation_id;
  observer_.on_joined(asked, place_, answer.leader);
  std::map<std::string, Slice> given;
  if (answer.leader == place_.member) {
    std::vector<GroupMemberView> members;
    Beginnings of_all = beginnings_;
    for (const auto& m : answer.members) {
      ByteView user_data;
      members.push_back(
          {m.member_id, m.group_instance_id, TRY(decode_subscription(m.metadata, &user_data))});
      of_all.merge(user_data);
    }
    given = TRY(assign_all(task, members, answer.skip_assignment ? Beginnings(cluster_) : of_all));
    // A static leader that restarts is told to keep the old assignment (KIP-814), which lacks the
    // partitions that were added while it was down. Another join begins a rebalance.
    if (answer.skip_assignment && !is_in_force(task, std::exchange(given, {}))) return false;
  }
  return take_assignment(task, given);
}

bool GroupMember::is_in_force(Task& task, const std::map<std::string, Slice>& given) {
  const auto group = GroupAdmin(cluster_).describe(task, options_.group,
                                                   runtime_.now() + options_.request_timeout);
  if (!group) return false;
  std::map<std::string, Slice> current;
  for (const auto& member : group->members)
    current[member.id] = encode_assignment(member.partitions);
  return current == given;
}

Result<std::map<std::string, Slice>> GroupMember::assign_all(
    Task& task, const std::vector<GroupMemberView>& members, const Beginnings& beginnings) {
  std::map<std::string, int32_t> counts;
  for (const GroupMemberView& member : members)
    for (const std::string& topic : member.topics) counts[topic];
  std::vector<std::string> topics;
  for (const auto& [topic, count] : counts) topics.push_back(topic);
  TRY(cluster_.refresh(task, topics, runtime_.now() + CoordinatorLink::kLookup));
  for (auto& [topic, count] : counts) {
    const auto view = cluster_.topic(task, topic, runtime_.now() + CoordinatorLink::kLookup);
    // A member that wants a topic that does not exist gets nothing of it.
    if (!view && view.error().code != Errc::kNotFound) return std::unexpected(view.error());
    if (view) count = static_cast<int32_t>(view->partitions.size());
  }
  assigned_.watch(topics);
  std::map<std::string, Slice> given;
  const auto assignments = assign_range(members, counts);
  std::vector<TopicPartition> all;
  for (const auto& [member, partitions] : assignments)
    all.insert(all.end(), partitions.begin(), partitions.end());
  // A member that knows the beginnings of the others can also succeed one that dies.
  const std::string of_all = beginnings.encode(all);
  const bool tells_all = of_all.size() * members.size() <= kSharedBeginningsBytesMax;
  for (const auto& [member, partitions] : assignments)
    given[member] =
        encode_assignment(partitions, tells_all ? of_all : beginnings.encode(partitions));
  return given;
}

Result<bool> GroupMember::take_assignment(Task& task, const std::map<std::string, Slice>& given) {
  protocol::SyncGroupRequest request;
  request.group_id = options_.group;
  request.generation_id = place_.generation;
  request.member_id = place_.member;
  request.group_instance_id = options_.instance;
  request.protocol_type = "consumer";
  request.protocol_name = std::string(kProtocol);
  for (const auto& [member, assignment] : given)
    request.assignments.push_back({member, assignment, {}});
  const auto answer =
      TRY(link_.ask(task, request, runtime_.now() + options_.rebalance_timeout + kJoinGrace));
  if (answer.error_code == ErrorCode::kUnknownMemberId) place_.member.clear();
  if (answer.error_code == ErrorCode::kFencedInstanceId)
    return fail(Errc::kFenced, kafka_error(answer.error_code, options_.group));
  if (answer.error_code != ErrorCode::kNone) {
    (void)link_.moved(answer.error_code);
    return false;
  }
  ByteView user_data;
  const std::vector<TopicPartition> partitions =
      TRY(decode_assignment(answer.assignment, &user_data));
  beginnings_.merge(user_data);
  observer_.on_assigned(place_, partitions);
  // Clear the flag first: from here on a heartbeat may already demand the next rejoin.
  rejoin_ = false;
  const Result<> reading = begin_reading(task, partitions);
  if (!reading) {
    rejoin_ = true;
    return std::unexpected(reading.error());
  }
  return true;
}

Result<> GroupMember::begin_reading(Task& task, const std::vector<TopicPartition>& partitions) {
  Backoff pause = cluster_.backoff();
  std::map<TopicPartition, Committed> committed;
  std::set<TopicPartition> wanted(partitions.begin(), partitions.end());
  for (const TopicPartition& at : beginnings_.remembered()) wanted.insert(at);
  const Instant until = runtime_.now() + options_.session_timeout / 2;
  while (!wanted.empty()) {
    const protocol::OffsetFetchRequest request = committed_question(options_.group, wanted);
    const int64_t asked = observer_.mark();
    const auto answer = link_.ask(task, request, runtime_.now() + options_.request_timeout, 9);
    if (!answer && !is_temporary(answer.error(), Repeat::kInSession))
      return std::unexpected(answer.error());
    if (!answer) trouble_ = answer.error();
    if (answer) TRY(take_committed(*answer, link_, asked, observer_, committed));
    if (committed.size() == wanted.size()) break;
    // It sends no heartbeats yet, so it joins again before its session ends.
    if (runtime_.now() >= until) return fail(Errc::kTimedOut, "the group's offsets are not ready");
    TRY(runtime_.sleep_for(task, pause.next()));
  }
  TRY(learn_partitions(task, cluster_, partitions));
  for (const auto& [at, from] : committed)
    if (from.offset != kNoOffset) beginnings_.forget(at);
  for (const TopicPartition& at : partitions) {
    if (committed.at(at).offset == kNoOffset && resets_to_end())
      consumer_.assign(at, beginnings_.start_of(at));
    else
      assign_from(consumer_, options_.consumer, at, committed.at(at));
    owned_.insert(at);
  }
  return {};
}

Result<> GroupMember::commit(Task& task, const std::map<TopicPartition, Offset>& offsets,
                             Instant deadline) {
  if (offsets.empty()) return {};
  const GroupPlace place = place_;
  const ErrorCode worst = TRY(
      store_offsets(task, link_, options_.group, place, offsets, consumer_, observer_, deadline));
  if (worst == ErrorCode::kNone) return {};
  if (link_.moved(worst)) return fail(Errc::kUnavailable, kafka_error(worst, options_.group));
  rejoin_ = true;
  const bool out = worst == ErrorCode::kUnknownMemberId || worst == ErrorCode::kIllegalGeneration ||
                   worst == ErrorCode::kFencedInstanceId ||
                   worst == ErrorCode::kRebalanceInProgress;
  if (worst == ErrorCode::kUnknownMemberId && place_.member == place.member) place_.member.clear();
  return fail(out ? Errc::kFenced : kafka_error(worst, {}).code,
              kafka_error(worst, options_.group));
}

Result<> GroupMember::leave(Task& task, Instant deadline) {
  if (place_.member.empty()) return {};
  give_back(task);
  protocol::LeaveGroupRequest request;
  request.group_id = options_.group;
  request.members.push_back({place_.member, options_.instance, {}, {}});
  rejoin_ = true;
  const auto answer = TRY(link_.ask(task, request, deadline));
  place_.member.clear();
  place_.generation = -1;
  TRY(check_code(answer.error_code, options_.group));
  return {};
}

void GroupMember::run_heartbeats(Task& task) {
  while (!task.cancelled()) {
    const Result<> woken = beat_.wait(task, runtime_.now() + options_.heartbeat_interval);
    if (!woken && woken.error().code == Errc::kCancelled) return;
    if (joining_ || rejoin_ || silent || place_.member.empty()) continue;
    const GroupPlace place = place_;
    const auto answer =
        link_.ask(task,
                  protocol::HeartbeatRequest{
                      options_.group, place.generation, place.member, place.instance, {}},
                  runtime_.now() + options_.session_timeout);
    if (!answer) {
      if (answer.error().code == Errc::kCancelled) return;
      // The next poll joins again, and reports the refusal.
      if (answer.error().code == Errc::kRefused) rejoin_ = true;
      continue;
    }
    // Ignore a response meant for an earlier generation.
    if (answer->error_code == ErrorCode::kNone || link_.moved(answer->error_code) ||
        place.generation != place_.generation)
      continue;
    rejoin_ = true;
    if (answer->error_code == ErrorCode::kUnknownMemberId) place_.member.clear();
    if (answer->error_code == ErrorCode::kFencedInstanceId) fenced_ = true;
  }
}

}  // namespace taffrail::client
