#include "api/fetch_sessions.h"

#include <algorithm>
#include <utility>

#include "api/items.h"
#include "base/check.h"
#include "protocol/messages/mirror_tags.h"

namespace taffrail {

using protocol::ErrorCode;
using protocol::FetchRequest;
using protocol::FetchResponse;

namespace {

// A request of a session may go through all its partitions without a pause. A fetch without a
// session is answered in turns.
constexpr size_t kSessionPartitionsMax = 20'000;
// Most clients that exit or crash leave their sessions behind.
constexpr Duration kAbandonedAfter = 10_min;

bool fits_session(const FetchRequest& request) {
  return partitions_in(request) <= kSessionPartitionsMax &&
         std::ranges::all_of(request.topics, [](const FetchRequest::Topic& topic) {
           return handlers::bounded_topic(topic.topic).size() == topic.topic.size();
         });
}

void name_member(const FetchSessions::Member& member, FetchRequest& request) {
  const auto& [name, topic_id, partition] = member.key;
  if (request.topics.empty() || request.topics.back().topic != name ||
      request.topics.back().topic_id != topic_id)
    request.topics.push_back({std::string(name), topic_id, {}, {}});
  request.topics.back().partitions.push_back(member.asked);
}

bool has_news(const FetchSessions::Member& member, const FetchResponse::Partition& partition) {
  return partition.records.size_bytes() > 0 || partition.error_code != ErrorCode::kNone ||
         member.sent_high != partition.high_watermark ||
         member.sent_start != partition.log_start_offset ||
         partition.preferred_read_replica != kNoBroker;
}

}  // namespace

ReadLimit limit_of(const FetchRequest& request) {
  if (request.isolation_level == protocol::IsolationLevel::kReadCommitted)
    return ReadLimit::kStable;
  return request.unknown_tags.contains(protocol::kSyncedOnlyTag) ? ReadLimit::kCommitted
                                                                 : ReadLimit::kHeld;
}

bool is_unknown_to_fetch(ErrorCode code) {
  return code == ErrorCode::kUnknownTopicOrPartition || code == ErrorCode::kUnknownTopicId;
}

size_t partitions_in(const FetchRequest& request) {
  size_t count = 0;
  for (const auto& topic : request.topics) count += topic.partitions.size();
  return count;
}

FetchSessions::Key FetchSessions::key_of(const auto& topic, int32_t partition, bool by_id) {
  return by_id ? Key{{}, topic.topic_id, partition} : Key{topic.topic, {}, partition};
}

FetchSessions::Turn FetchSessions::begin(FetchRequest& request, int16_t version, Instant now,
                                         std::string_view principal) {
  if (version < 7) return {};
  const int32_t id = std::exchange(request.session_id, 0);
  const int32_t epoch = std::exchange(request.session_epoch, -1);
  const bool by_id = version >= 13;
  const auto it = sessions_.find(id);
  const bool known = it != sessions_.end() && it->second.principal == principal;
  if (epoch <= 0) {
    if (known) end(id);
    const int32_t opened = epoch == 0 ? open(request, by_id, now) : 0;
    if (opened != 0) sessions_.at(opened).principal = principal;
    return {ErrorCode::kNone, opened, false};
  }
  if (!known) return {ErrorCode::kFetchSessionIdNotFound, 0, false};
  Session& session = it->second;
  if (epoch != session.epoch) return {ErrorCode::kInvalidFetchSessionEpoch, 0, false};
  if (session.by_id != by_id) return {ErrorCode::kFetchSessionTopicIdError, 0, false};
  session.epoch = epoch == INT32_MAX ? 1 : epoch + 1;
  session.used = now;
  for (const auto& topic : request.forgotten_topics_data)
    for (const int32_t partition : topic.partitions)
      forget(session, key_of(topic, partition, by_id));
  request.forgotten_topics_data.clear();
  const bool fits = fits_session(request);
  if (fits) ask_for(session, request);
  // The client asks for everything again, and is then served without a session.
  if (!fits || session.places.size() > kSessionPartitionsMax || !make_space(now, 0, 0)) {
    end(id);
    return {ErrorCode::kFetchSessionIdNotFound, 0, false};
  }
  // A session without partitions ends, which the response's id shows.
  if (session.members.empty()) {
    end(id);
    return {};
  }
  // The watches of former members go when they could outnumber the others.
  constexpr size_t kStaleWatches = 16;
  const ReadLimit limit = limit_of(request);
  if (std::exchange(session.limit, limit) != limit ||
      session.forgotten > session.places.size() + kStaleWatches)
    unwatch(id, session);
  request.topics.clear();
  session.changes->notify_all();  // An earlier request that still waits is over.
  return {ErrorCode::kNone, id, true, session.epoch};
}

FetchSessions::Session* FetchSessions::find_current(const Turn& turn) {
  const auto it = sessions_.find(turn.session);
  return it != sessions_.end() && it->second.epoch == turn.next_epoch ? &it->second : nullptr;
}

void FetchSessions::name_all(const Turn& turn, FetchRequest& request) {
  const auto it = sessions_.find(turn.session);
  if (!turn.incremental || it == sessions_.end()) return;
  for (const Member& member : it->second.members) name_member(member, request);
  named_ += it->second.members.size();
}

FetchSessions::Stamp FetchSessions::name_ready(const Turn& turn, FetchRequest& request,
                                               int64_t rules) {
  Session* current = find_current(turn);
  if (current == nullptr) return 0;
  Session& session = *current;
  if (std::exchange(session.rules, rules) != rules)
    for (Member& member : session.members) make_ready(session, member);
  for (const auto& [rank, member] : session.ready) name_member(*member, request);
  named_ += session.ready.size();
  session.is_watched = true;
  return session.clock;
}

FetchSessions::Verdict FetchSessions::settle(const Turn& turn, Stamp named,
                                             const FetchResponse& answer) {
  Session* current = find_current(turn);
  if (current == nullptr) return Verdict::kAnswer;
  Session& session = *current;
  bool answers = answer.throttle_time_ms > 0;
  bool is_idle = true;
  size_t unknown = 0;
  for (const auto& topic : answer.responses)
    for (const auto& partition : topic.partitions) {
      const auto place =
          session.places.find(key_of(topic, partition.partition_index, session.by_id));
      if (place == session.places.end()) continue;
      const Member& member = *place->second;
      // A follower may get the offset while the fetch waits.
      const bool may_come = partition.error_code == ErrorCode::kOffsetNotAvailable;
      if (is_unknown_to_fetch(partition.error_code) && member.sent_high == Offset(-1))
        answers |= ++unknown == session.members.size();
      else if (partition.records.size_bytes() > 0 ||
               (!may_come && (partition.error_code != ErrorCode::kNone ||
                              partition.preferred_read_replica != kNoBroker)))
        answers = true;
      else if (may_come ||
               !is_at_end(member.asked.fetch_offset, partition.high_watermark,
                          partition.last_stable_offset, session.limit == ReadLimit::kStable))
        is_idle = false;
      else if (member.changed <= named && !has_news(member, partition))
        session.ready.erase(member.rank);
    }
  return answers ? Verdict::kAnswer : is_idle ? Verdict::kIdle : Verdict::kUnclear;
}

Result<> FetchSessions::await_change(Task& task, const Turn& turn, Stamp named, Instant deadline) {
  const Session* session = find_current(turn);
  if (session == nullptr || session->clock > named) return {};
  const std::shared_ptr<WaitQueue> changes = session->changes;
  return changes->wait(task, deadline);
}

void FetchSessions::on_change(int32_t session, const Key& key) {
  const auto it = sessions_.find(session);
  if (it == sessions_.end()) return;
  const auto place = it->second.places.find(key);
  if (place == it->second.places.end()) return;
  make_ready(it->second, *place->second);
  it->second.changes->notify_all();
}

void FetchSessions::for_each_idle(
    const std::function<void(const Member&, ReadLimit)>& visit) const {
  for (const auto& [id, session] : sessions_)
    for (const Member& member : session.members)
      if (!session.ready.contains(member.rank)) visit(member, session.limit);
}

void FetchSessions::make_ready(Session& session, Member& member) {
  member.changed = ++session.clock;
  session.ready.try_emplace(member.rank, &member);
}

void FetchSessions::unwatch(int32_t id, Session& session) {
  session.forgotten = 0;
  if (!std::exchange(session.is_watched, false)) return;
  unwatched_.push_back(id);
  for (Member& member : session.members) make_ready(session, member);
}

void FetchSessions::forget(Session& session, const Key& key) {
  const auto place = session.places.find(key);
  if (place == session.places.end()) return;
  session.ready.erase(place->second->rank);
  ++session.forgotten;
  session.members.erase(place->second);
  session.places.erase(place);
  --partition_count_;
  const auto name = session.names.find(std::get<0>(key));
  if (--name->second == 0) session.names.erase(name);
}

void FetchSessions::ask_for(Session& session, const FetchRequest& request) {
  for (const auto& topic : request.topics)
    for (const auto& partition : topic.partitions) {
      Key key = key_of(topic, partition.partition, session.by_id);
      auto place = session.places.lower_bound(key);
      if (place == session.places.end() || place->first != key) {
        const auto name = session.names.try_emplace(std::string(std::get<0>(key))).first;
        ++name->second;
        std::get<0>(key) = name->first;
        place = session.places.emplace_hint(
            place, key,
            session.members.insert(session.members.end(),
                                   {key, {}, Offset(-1), Offset(-1), ++session.clock}));
        ++partition_count_;
      }
      place->second->asked = partition;
      make_ready(session, *place->second);
    }
}

int32_t FetchSessions::open(const FetchRequest& request, bool by_id, Instant now) {
  const size_t partitions = partitions_in(request);
  if (partitions == 0 || !fits_session(request) || !make_space(now, 1, partitions)) return 0;
  int32_t id = 0;
  while (id == 0 || sessions_.contains(id))
    id = static_cast<int32_t>(random_.below(INT32_MAX / shards_) * shards_ + shard_.value);
  Session& session = sessions_[id];
  session.epoch = 1;
  session.by_id = by_id;
  session.used = now;
  ask_for(session, request);
  return id;
}

bool FetchSessions::make_space(Instant now, size_t sessions, size_t partitions) {
  for (auto next = sessions_.begin(); sessions > 0 && next != sessions_.end();)
    if (const auto& [id, session] = *next++; now - session.used >= kAbandonedAfter) end(auto(id));
  while (sessions_.size() + sessions > limits_.sessions ||
         partition_count_ + partitions > limits_.partitions) {
    const auto oldest =
        std::ranges::min_element(sessions_, {}, [](const auto& one) { return one.second.used; });
    if (oldest == sessions_.end() || now - oldest->second.used < limits_.idle) return false;
    end(oldest->first);
  }
  return true;
}

void FetchSessions::end(int32_t id) {
  const auto it = sessions_.find(id);
  if (it == sessions_.end()) return;
  CHECK(partition_count_ >= it->second.places.size(), "every session's partitions are counted");
  partition_count_ -= it->second.places.size();
  if (it->second.is_watched) unwatched_.push_back(id);
  it->second.changes->notify_all();
  sessions_.erase(it);
}

void FetchSessions::finish(const Turn& turn, FetchResponse& answer) {
  const auto it = sessions_.find(turn.session);
  if (it == sessions_.end())
    return;  // The session is gone. Without an id the client opens another.
  Session& session = it->second;
  answer.session_id = turn.session;
  for (auto& topic : answer.responses)
    std::erase_if(topic.partitions, [&](const FetchResponse::Partition& partition) {
      const auto place =
          session.places.find(key_of(topic, partition.partition_index, session.by_id));
      if (place == session.places.end()) return false;
      Member& member = *place->second;
      const bool failed = partition.error_code != ErrorCode::kNone;
      const bool news = has_news(member, partition);
      // After an error the next response must include the partition again.
      member.sent_high = failed ? Offset(-1) : partition.high_watermark;
      member.sent_start = partition.log_start_offset;
      // A partition that was served goes last, so that it cannot starve the others.
      if (partition.records.size_bytes() > 0) {
        session.members.splice(session.members.end(), session.members, place->second);
        session.ready.erase(std::exchange(member.rank, ++session.clock));
      }
      if (news) make_ready(session, member);
      return turn.incremental && !news;
    });
  if (turn.incremental)
    std::erase_if(answer.responses, [](const auto& topic) { return topic.partitions.empty(); });
}

}  // namespace taffrail
