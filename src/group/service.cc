#include "group/service.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/plant.h"

namespace taffrail::group {

using protocol::ErrorCode;

Service::Service(Runtime& runtime, Partition& partition, const Options& options,
                 const Topics& topics)
    : Replica(runtime, partition,
              {.area = "group",
               .kept = "groups",
               .commit_timeout = options.commit_timeout,
               .look_interval = options.retention_check,
               .check_record = check_new_record}),
      options_(options),
      topics_(topics) {}

std::shared_ptr<Asked> Service::ask(int16_t version, Answer kind,
                                    const std::function<Effects(Call)>& decide) {
  if (coordinator_ == nullptr) {
    auto asked = std::make_shared<Asked>();
    asked->answer = std::move(kind);
    const bool opening = is_opening() && is_whole();
    // A member that is heard while its coordinator begins has done nothing wrong.
    if (!opening || !std::holds_alternative<protocol::HeartbeatResponse>(asked->answer))
      refuse(asked->answer,
             opening ? ErrorCode::kCoordinatorLoadInProgress : ErrorCode::kNotCoordinator);
    asked->done.set();
    return asked;
  }
  auto [token, asked] = askers_.add(std::move(kind));
  carry_out(decide({token, version, runtime().now(), stamp()}));
  wake_clock();
  return asked;
}

std::shared_ptr<Asked> Service::join(int16_t version, const protocol::JoinGroupRequest& request,
                                     const std::string& client_id, const std::string& client_host) {
  protocol::JoinGroupResponse kind;
  kind.member_id = request.member_id;
  return ask(version, std::move(kind),
             [&](Call call) { return coordinator_->join(call, request, client_id, client_host); });
}

std::shared_ptr<Asked> Service::sync(int16_t version, const protocol::SyncGroupRequest& request) {
  return ask(version, protocol::SyncGroupResponse{},
             [&](Call call) { return coordinator_->sync(call, request); });
}

std::shared_ptr<Asked> Service::heartbeat(int16_t version,
                                          const protocol::HeartbeatRequest& request) {
  return ask(version, protocol::HeartbeatResponse{},
             [&](Call call) { return coordinator_->heartbeat(call, request); });
}

std::shared_ptr<Asked> Service::leave(int16_t version, const protocol::LeaveGroupRequest& request) {
  return ask(version, protocol::LeaveGroupResponse{},
             [&](Call call) { return coordinator_->leave(call, request); });
}

// The member is checked after the partition has joined the transaction: the group may rebalance
// while the transaction's coordinator is asked.
std::shared_ptr<Asked> Service::stage(int16_t version, const CommitRequest& request) {
  CHECK(request.transaction.has_value(), "only a transaction stages offsets");
  auto [token, asked] = askers_.add(OffsetsReply{});
  auto then = [this, in = reign(), to = token, version,
               request](const std::optional<Fault>& fault) {
    if (in != reign()) return;  // The end of the leadership has answered.
    if (fault) {
      const bool abortable = fault->what == PartitionFault::kNoTransaction && version >= 4;
      const ErrorCode error =
          abortable ? ErrorCode::kTransactionAbortable : coordinator::error_of(fault->what);
      return askers_.answer(to, OffsetsReply{error, {}});
    }
    carry_out(coordinator_->commit({to, version, runtime().now(), stamp()}, request));
    wake_clock();
  };
  own_partition().join(*request.transaction, std::move(then));
  return asked;
}

// An earlier coordinator may have stored an offset for a topic that is newer than this broker's
// metadata. An offset for the name's former topic would replace it, and then be swept.
bool Service::may_replace_newer(const CommitRequest& request) const {
  const StoredGroup* stored = table_.find(request.group);
  if (stored == nullptr) return false;
  if (PLANT("E22 an offset for a deleted topic replaces one for its successor")) return false;
  const auto is_unknown = [&](const TopicId& id) {
    return !id.is_zero() && !deleted_.contains(id) && !topics_.find(id);
  };
  return std::ranges::any_of(request.items, [&](const CommitRequest::Item& item) {
    const auto old = stored->offsets.find(item.at);
    return item.error == ErrorCode::kNone && old != stored->offsets.end() &&
           old->second.topic_id != item.value.topic_id && is_unknown(old->second.topic_id);
  });
}

std::shared_ptr<Asked> Service::commit(int16_t version, const CommitRequest& request) {
  if (coordinator_ != nullptr && may_replace_newer(request)) {
    want_sweep();
    auto [token, asked] = askers_.add(OffsetsReply{});
    askers_.answer(token, OffsetsReply{ErrorCode::kCoordinatorLoadInProgress, {}});
    return asked;
  }
  if (request.transaction && coordinator_ != nullptr) return stage(version, request);
  return ask(version, OffsetsReply{},
             [&](Call call) { return coordinator_->commit(call, request); });
}

std::shared_ptr<Asked> Service::fetch(int16_t version, const FetchRequest& request) {
  return ask(version, FetchReply{}, [&](Call call) { return coordinator_->fetch(call, request); });
}

std::shared_ptr<Asked> Service::consumer_heartbeat(
    int16_t version, const protocol::ConsumerGroupHeartbeatRequest& request,
    const std::string& client_id, const std::string& client_host) {
  protocol::ConsumerGroupHeartbeatResponse kind;
  kind.member_id = request.member_id;
  return ask(version, std::move(kind), [&](Call call) {
    return coordinator_->consumer_heartbeat(call, request, client_id, client_host);
  });
}

std::shared_ptr<Asked> Service::consumer_describe(int16_t version, const std::string& group) {
  protocol::ConsumerGroupDescribeResponse::DescribedGroup kind;
  kind.group_id = group;
  return ask(version, std::move(kind),
             [&](Call call) { return coordinator_->consumer_describe(call, group); });
}

std::shared_ptr<Asked> Service::describe(int16_t version, const std::string& group) {
  protocol::DescribeGroupsResponse::Group kind;
  kind.group_id = group;
  return ask(version, std::move(kind),
             [&](Call call) { return coordinator_->describe(call, group); });
}

std::shared_ptr<Asked> Service::remove(int16_t version, const std::string& group) {
  protocol::DeleteGroupsResponse::Deleted kind;
  kind.group_id = group;
  return ask(version, std::move(kind),
             [&](Call call) { return coordinator_->remove(call, group); });
}

std::shared_ptr<Asked> Service::forget(int16_t version, const ForgetRequest& request) {
  return ask(version, OffsetsReply{},
             [&](Call call) { return coordinator_->forget(call, request); });
}

std::optional<std::vector<protocol::ListGroupsResponse::Group>> Service::list() const {
  if (coordinator_ == nullptr) return std::nullopt;
  return coordinator_->list();
}

void Service::look_around() {
  expiry_wanted_ = true;
  want_sweep();
}

void Service::want_sweep() {
  if (coordinator_ == nullptr) return;
  sweep_wanted_ = true;
  if (std::exchange(sweeps_, true)) return;
  run("group/sweep", [this](Task& task) {
    while (std::exchange(sweep_wanted_, false) && coordinator_ != nullptr) {
      if (sweep(task)) continue;
      sweep_wanted_ = true;
      if (!runtime().sleep_for(task, 1_s)) break;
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
      carry_out(std::move(effects));
      if (work >= Coordinator::kRecordsPerTurn) {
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
  std::set<TopicId> unknown = coordinator_->unknown_topics();
  if (PLANT("E08 the offsets of a deleted topic stay")) unknown.clear();
  const bool expires = expiry_wanted_ && coordinator_->has_expired(runtime().wall_now());
  expiry_wanted_ = expires;
  if (unknown.empty() && !expires) return true;
  const Result<Clearance> cleared = partition().clearances().obtain(task);
  if (!cleared || in != reign()) return false;
  expiry_wanted_ = false;
  deleted_ = unknown;
  std::erase_if(deleted_, [this](const TopicId& id) { return topics_.find(id).has_value(); });
  if (!forget_topics(task, unknown)) return false;
  const bool bug_e15 = PLANT("E15 offsets expire by the coordinator's own clock");
  if (expires && in == reign())
    carry_out_all(coordinator_->expire(bug_e15 ? runtime().wall_now() : cleared->time));
  return true;
}

void Service::on_time(Instant now) { carry_out_all(coordinator_->on_time(now, stamp())); }

void Service::carry_out_all(std::vector<Effects> all) {
  const uint64_t in = reign();
  for (Effects& effects : all) {
    carry_out(std::move(effects));
    if (in != reign()) return;
  }
}

void Service::carry_out(Effects effects) {
  CHECK(coordinator_ != nullptr, "decisions are carried out by the leadership that made them");
  if (!effects.records.empty()) {
    std::vector<coordinator::KeyValue> records;
    for (const Record& record : effects.records) records.push_back(encode(record));
    const uint64_t in = reign();
    const auto place = append(records, effects.transaction);
    // The end of the leadership has answered everybody.
    if (in != reign()) return;
    if (place) {
      coordinator_->appended(effects, *place);
    } else {
      for (Reply& reply : effects.replies) {
        refuse(reply.answer, place.error());
        askers_.answer(reply.to, std::move(reply.answer));
      }
      effects.replies.clear();
      Effects after = coordinator_->refused(effects, runtime().now(), stamp());
      // What follows from a refusal appends nothing that could be refused again without end:
      // members have to join.
      for (Reply& reply : after.replies) askers_.answer(reply.to, std::move(reply.answer));
      return;
    }
  }
  const LogIndex gate = coordinator_->depends_on(effects.group);
  for (Reply& reply : effects.replies)
    once_committed(gate,
                   [this, to = reply.to, answer = std::move(reply.answer)](ErrorCode why) mutable {
                     if (why != ErrorCode::kNone) refuse(answer, why);
                     askers_.answer(to, std::move(answer));
                   });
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
  // Topics may have been deleted while nobody coordinated.
  if (!table_.groups().empty()) want_sweep();
}

void Service::end() {
  coordinator_.reset();
  askers_.refuse_all([](Answer& answer) { refuse(answer, ErrorCode::kNotCoordinator); });
}

}  // namespace taffrail::group
