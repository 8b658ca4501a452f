#include "group/service.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "runtime/limit.h"

namespace taffrail::group {

using protocol::ErrorCode;

Service::Service(Runtime& runtime, Partition& partition, const Options& options,
                 const Topics& topics, QueueLinks& links)
    : Replica(runtime, partition,
              {.area = "group",
               .kept = "groups",
               .owner = "group",
               .commit_timeout = options.commit_timeout,
               .expiry_interval = options.retention_check,
               .check_record = check_new_record}),
      options_(options),
      topics_(topics),
      links_(links) {}

void Service::ask(int16_t version, Cause cause, Waiting request,
                  const std::function<Effects(Call)>& decide) {
  if (coordinator_ != nullptr && !evict_after_restore()) {
    refuse(request.blank, ErrorCode::kCoordinatorNotAvailable);
    return request.reply(std::move(request.blank));
  }
  if (coordinator_ == nullptr) {
    const bool opening = is_opening() && understands_log();
    // A heartbeat succeeds while the coordinator is loading, so that its member does not rejoin.
    if (!opening || !std::holds_alternative<protocol::HeartbeatResponse>(request.blank))
      refuse(request.blank,
             opening ? ErrorCode::kCoordinatorLoadInProgress : ErrorCode::kNotCoordinator);
    return request.reply(std::move(request.blank));
  }
  cause.token = add_waiting(std::move(request));
  carry_out(decide({cause.token, version, runtime().now(), stamp()}), cause);
  wake_clock();
}

// A member of the restored state may have read records that are lost, and would commit its position
// among the new ones. The record that names the restore comes last, so a later leader repeats an
// eviction that was interrupted, and evicts no member that has joined since.
bool Service::evict_after_restore() {
  const ClusterId generation = topics_.last_restore();
  if (generation.is_zero() || generation == evicted_for_) return true;
  const uint64_t in = reign();
  if (!carry_out_all(coordinator_->evict_all(runtime().now(), stamp()), {})) return false;
  if (!append({}, {Table::encode_eviction(generation)}) || in != reign()) return false;
  evicted_for_ = generation;
  return true;
}

Token Service::add_waiting(Waiting request) {
  CHECK(coordinator_ != nullptr, "requests wait only during a leadership, whose end answers them");
  waiting_.emplace(next_token_, std::move(request));
  return next_token_++;
}

void Service::answer(Token token, Answer answer) {
  const auto request = waiting_.extract(token);
  if (request.empty()) return;
  CHECK(answer.index() == request.mapped().blank.index(), "an answer has the type of its request");
  request.mapped().reply(std::move(answer));
}

void Service::join(int16_t version, const protocol::JoinGroupRequest& request,
                   const std::string& client_id, const std::string& client_host, Callback reply) {
  protocol::JoinGroupResponse blank;
  blank.member_id = request.member_id;
  ask(version, {"JoinGroup", request.member_id}, {std::move(blank), std::move(reply)},
      [&](Call call) { return coordinator_->join(call, request, client_id, client_host); });
}

void Service::sync(int16_t version, const protocol::SyncGroupRequest& request, Callback reply) {
  ask(version, {"SyncGroup", request.member_id, request.generation_id},
      {protocol::SyncGroupResponse{}, std::move(reply)},
      [&](Call call) { return coordinator_->sync(call, request); });
}

void Service::heartbeat(int16_t version, const protocol::HeartbeatRequest& request,
                        Callback reply) {
  ask(version, {"Heartbeat", request.member_id, request.generation_id},
      {protocol::HeartbeatResponse{}, std::move(reply)},
      [&](Call call) { return coordinator_->heartbeat(call, request); });
}

void Service::leave(int16_t version, const protocol::LeaveGroupRequest& request, Callback reply) {
  ask(version, {"LeaveGroup", request.member_id},
      {protocol::LeaveGroupResponse{}, std::move(reply)},
      [&](Call call) { return coordinator_->leave(call, request); });
}

// The member is checked after the partition has joined the transaction: the group may rebalance
// while the transaction's coordinator is asked.
void Service::stage(int16_t version, const CommitRequest& request, Callback reply) {
  CHECK(request.transaction.has_value(), "only a transaction stages offsets");
  const Token token = add_waiting({OffsetsReply{}, std::move(reply)});
  auto then = [this, in = reign(), to = token, version,
               request](const std::optional<Fault>& fault) {
    if (in != reign()) return;  // The end of the leadership has answered.
    if (fault) {
      const bool abortable = fault->what == PartitionFault::kNoTransaction && version >= 4;
      const ErrorCode error =
          abortable ? ErrorCode::kTransactionAbortable : coordinator::error_of(fault->what);
      return answer(to, OffsetsReply{error, {}});
    }
    carry_out(coordinator_->commit({to, version, runtime().now(), stamp()}, request),
              {"TxnOffsetCommit", request.member, request.generation, to});
    wake_clock();
  };
  own_partition().join(*request.transaction, std::move(then));
}

// An earlier coordinator may have stored an offset for a topic that is newer than this broker's
// metadata. An offset for the name's former topic would replace it, and then be swept.
bool Service::may_replace_newer(const CommitRequest& request) const {
  const StoredGroup* stored = table_.find(request.group);
  if (stored == nullptr) return false;
  const auto is_unknown = [&](const TopicId& id) {
    return !id.is_zero() && !deleted_.contains(id) && !topics_.find(id);
  };
  return std::ranges::any_of(request.items, [&](const CommitRequest::Item& item) {
    const auto old = stored->offsets.find(item.at);
    return item.error == ErrorCode::kNone && old != stored->offsets.end() &&
           old->second.topic_id != item.value.topic_id && is_unknown(old->second.topic_id);
  });
}

void Service::commit(int16_t version, const CommitRequest& request, Callback reply) {
  if (coordinator_ != nullptr && may_replace_newer(request)) {
    want_sweep();
    return reply(OffsetsReply{ErrorCode::kCoordinatorLoadInProgress, {}});
  }
  if (coordinator_ != nullptr && !evict_after_restore())
    return reply(OffsetsReply{ErrorCode::kCoordinatorNotAvailable, {}});
  if (request.transaction && coordinator_ != nullptr)
    return stage(version, request, std::move(reply));
  ask(version, {"OffsetCommit", request.member, request.generation},
      {OffsetsReply{}, std::move(reply)},
      [&](Call call) { return coordinator_->commit(call, request); });
}

void Service::fetch(int16_t version, const FetchRequest& request, Callback reply) {
  const std::string_view member = request.member ? *request.member : std::string_view();
  ask(version, {"OffsetFetch", member, request.epoch}, {FetchReply{}, std::move(reply)},
      [&](Call call) { return coordinator_->fetch(call, request); });
}

void Service::consumer_heartbeat(int16_t version,
                                 const protocol::ConsumerGroupHeartbeatRequest& request,
                                 const std::string& client_id, const std::string& client_host,
                                 const TopicFilter& may_describe, Callback reply) {
  protocol::ConsumerGroupHeartbeatResponse blank;
  blank.member_id = request.member_id;
  ask(version, {"ConsumerGroupHeartbeat", request.member_id, request.member_epoch},
      {std::move(blank), std::move(reply)}, [&](Call call) {
        return coordinator_->consumer_heartbeat(call, request, client_id, client_host,
                                                may_describe);
      });
}

void Service::consumer_describe(int16_t version, const std::string& group, Callback reply) {
  protocol::ConsumerGroupDescribeResponse::DescribedGroup blank;
  blank.group_id = group;
  ask(version, {"ConsumerGroupDescribe"}, {std::move(blank), std::move(reply)},
      [&](Call call) { return coordinator_->consumer_describe(call, group); });
}

void Service::streams_heartbeat(int16_t version,
                                const protocol::StreamsGroupHeartbeatRequest& request,
                                const std::string& client_id, const std::string& client_host,
                                Callback reply) {
  ask(version, {"StreamsGroupHeartbeat", request.member_id, request.member_epoch},
      {StreamsBeatReply(), std::move(reply)}, [&](Call call) {
        return coordinator_->streams_heartbeat(call, request, client_id, client_host);
      });
}

void Service::streams_describe(int16_t version, const std::string& group, Callback reply) {
  protocol::StreamsGroupDescribeResponse::DescribedGroup blank;
  blank.group_id = group;
  ask(version, {"StreamsGroupDescribe"}, {std::move(blank), std::move(reply)},
      [&](Call call) { return coordinator_->streams_describe(call, group); });
}

void Service::describe(int16_t version, const std::string& group, Callback reply) {
  protocol::DescribeGroupsResponse::Group blank;
  blank.group_id = group;
  ask(version, {"DescribeGroups"}, {std::move(blank), std::move(reply)},
      [&](Call call) { return coordinator_->describe(call, group); });
}

void Service::remove(int16_t version, const std::string& group, Callback reply) {
  protocol::DeleteGroupsResponse::Deleted blank;
  blank.group_id = group;
  // If a member joins meanwhile, an opening replaces the drop, and the old queue lasts until then.
  const auto drops = [](const PartitionKey&, const QueueOrder& order) { return !order.adopts; };
  ask(version, {.request = "DeleteGroups", .is_administrative = true},
      {std::move(blank), after_orders(group, drops, std::move(reply))},
      [&](Call call) { return coordinator_->remove(call, group); });
}

void Service::forget(int16_t version, const ForgetRequest& request, Callback reply) {
  ask(version, {.request = "OffsetDelete", .is_administrative = true},
      {OffsetsReply{}, std::move(reply)},
      [&](Call call) { return coordinator_->forget(call, request); });
}

std::optional<std::vector<protocol::ListGroupsResponse::Group>> Service::list() const {
  if (coordinator_ == nullptr) return std::nullopt;
  return coordinator_->list();
}

void Service::check_expiry() {
  expiry_wanted_ = true;
  want_sweep();
}

bool Service::lacks_queues() const {
  return coordinator_ != nullptr && coordinator_->shares().has_added_partitions();
}

void Service::on_topics_changed(bool any_is_deleted) {
  if (any_is_deleted || lacks_queues()) want_sweep();
}

void Service::want_sweep() {
  if (coordinator_ == nullptr) return;
  sweep_wanted_ = true;
  if (std::exchange(sweeps_, true)) return;
  run("group/sweep", [this](Task& task) {
    constexpr Duration kPauseMax = 1_min;
    Duration pause = 1_s;
    while (std::exchange(sweep_wanted_, false) && coordinator_ != nullptr) {
      if (!sweep(task))
        sweep_wanted_ = true;
      else if (!lacks_queues())
        continue;
      // The record that opens a queue may be refused for good, because it is too large. So that
      // attempt is repeated ever more seldom, while a sweep that is wanted waits only a second.
      const Instant due = runtime().now() + pause;
      pause = std::min(pause * 2, kPauseMax);
      bool has_slept = true;
      do has_slept = runtime().sleep_for(task, 1_s).has_value();
      while (has_slept && !sweep_wanted_ && runtime().now() < due);
      sweep_wanted_ = true;
      if (!has_slept) break;
    }
    sweeps_ = false;
  });
}

bool Service::forget_topics(Task& task, const std::set<TopicId>& unknown) {
  const uint64_t in = reign();
  size_t work = 0;
  for (const std::string& group : coordinator_->groups_with(unknown)) {
    std::string after;
    for (bool more = true; more;) {
      Effects effects = coordinator_->forget_topics(group, unknown, after);
      more = effects.records.size() >= Coordinator::kRecordsPerTurn;
      work += 1 + effects.records.size();
      carry_out(std::move(effects), {.topic_deleted = true});
      if (work >= drawn_limit(runtime(), "turns", Coordinator::kRecordsPerTurn, 1)) {
        work = 0;
        if (!runtime().sleep_for(task, 1_ms)) return false;
      }
      if (in != reign()) return false;
    }
  }
  return true;
}

bool Service::sweep(Task& task) {
  const uint64_t in = reign();
  carry_out_all(coordinator_->shares().open_added_partitions(), {});
  if (in != reign()) return false;
  std::set<TopicId> unknown = coordinator_->unknown_topics();
  unknown.merge(coordinator_->shares().unknown_topics());
  const bool expires = expiry_wanted_ && coordinator_->has_expired(runtime().wall_now());
  expiry_wanted_ = expires;
  if (unknown.empty() && !expires) return true;
  const Result<Clearance> cleared = partition().clearances().obtain(task);
  if (!cleared || in != reign()) return false;
  // Requests wait for these two steps, which delete no position. So a pause does not stop them.
  deleted_ = unknown;
  std::erase_if(deleted_, [this](const TopicId& id) { return topics_.find(id).has_value(); });
  carry_out_all(coordinator_->shares().forget_topics(unknown), {.topic_deleted = true});
  if (cleared->is_paused || in != reign()) return false;
  expiry_wanted_ = false;
  if (!forget_topics(task, unknown)) return false;
  const WallTime time = cleared->time;
  if (expires && in == reign())
    carry_out_all(coordinator_->expire(time, stamp()), {.expired_at = time});
  return true;
}

Instant Service::next_deadline() const {
  return std::min(coordinator_->next_deadline(), orders_->next_deadline());
}

void Service::on_time(Instant now) {
  orders_->on_time(now);
  carry_out_all(coordinator_->on_time(now, stamp()), {});
}

bool Service::carry_out_all(std::vector<Effects> all, const Cause& cause) {
  const uint64_t in = reign();
  bool is_whole = true;
  for (Effects& effects : all) {
    is_whole = carry_out(std::move(effects), cause) && is_whole;
    if (in != reign()) return false;
  }
  return is_whole;
}

bool Service::carry_out(Effects effects, const Cause& cause) {
  CHECK(coordinator_ != nullptr, "decisions are carried out by the leadership that made them");
  notes_.decided(effects, cause, *coordinator_);
  if (!effects.records.empty()) {
    std::vector<coordinator::KeyValue> records;
    for (const Record& record : effects.records) records.push_back(encode(record));
    const uint64_t in = reign();
    const auto place = append(effects.group, records, effects.transaction);
    // The end of the leadership has answered all requests.
    if (in != reign()) return false;
    if (place) {
      notes_.appended(effects, cause, *place);
      coordinator_->appended(effects, *place);
      orders_->appended(effects, *place);
    } else {
      for (Reply& reply : effects.replies) {
        refuse(reply.answer, place.error());
        answer(reply.to, std::move(reply.answer));
      }
      effects.replies.clear();
      Effects after = coordinator_->refused(effects, runtime().now(), stamp());
      notes_.decided(after, {}, *coordinator_);
      // Records that follow from a refusal are not appended, because they could be refused without
      // end. The members rejoin instead.
      for (Reply& reply : after.replies) answer(reply.to, std::move(reply.answer));
      return false;
    }
  }
  const LogIndex gate = coordinator_->depends_on(effects.group);
  // A group id can be long, so the replies share one copy.
  std::shared_ptr<const std::string> group;
  for (Reply& reply : effects.replies) {
    if (group == nullptr && Notes::is_worth_a_note(reply.answer))
      group = std::make_shared<const std::string>(effects.group);
    auto then = [this, gate, group, made = std::move(reply)](ErrorCode why) mutable {
      if (why != ErrorCode::kNone) refuse(made.answer, why);
      if (Notes::is_worth_a_note(made.answer)) notes_.replied(*group, made.answer, gate);
      answer(made.to, std::move(made.answer));
    };
    if (cause.is_administrative && effects.records.empty())
      once_confirmed(gate, std::move(then));
    else
      once_committed(gate, std::move(then));
  }
  return true;
}

void Service::describe_table(Note& note) const {
  size_t offsets = 0;
  size_t staged = 0;
  for (const auto& [id, stored] : table_.groups()) {
    note.about(subject::group(id));
    offsets += stored.offsets.size();
    staged += stored.staged.size();
  }
  for (const auto& [id, share] : table_.shares()) note.about(subject::group(id));
  note.says("{} groups with {} offsets and {} staged offsets",
            table_.groups().size() + table_.shares().size(), offsets, staged);
}

Result<> Service::apply_records(const BatchView& batch, EntryId) { return table_.apply(batch); }

Result<> Service::load_table(ByteView bytes) {
  table_ = TRY(Table::load(bytes));
  return {};
}

void Service::begin() {
  CHECK(coordinator_ == nullptr, "a leadership ends before the next begins");
  coordinator_ =
      std::make_unique<Coordinator>(table_, options_, topics_, runtime().random(), runtime().now());
  coordinator_->applied(applied());
  evicted_for_ = table_.evicted_for();
  begin_orders();
  // Topics may have been deleted while there was no coordinator.
  if (!table_.groups().empty() || !table_.shares().empty()) want_sweep();
}

void Service::advance() {
  coordinator_->applied(applied());
  orders_->applied(applied());
}

void Service::end() {
  coordinator_.reset();
  orders_.reset();
  for (auto& [token, request] : std::exchange(waiting_, {})) {
    refuse(request.blank, ErrorCode::kNotCoordinator);
    request.reply(std::move(request.blank));
  }
}

}  // namespace taffrail::group
