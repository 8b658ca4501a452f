#include "sim/kafka/queues/queue_worker.h"

#include <algorithm>
#include <utility>

#include "client/consumer/fetched.h"
#include "client/coordinator_link.h"
#include "protocol/messages/share_group_heartbeat.h"
#include "sim/kafka/audit/evidence.h"
#include "sim/kafka/queues/queue_rules.h"
#include "sim/world/recording.h"

namespace taffrail::sim {
namespace {

using protocol::AcknowledgeType;
using protocol::ErrorCode;

const NoteKind kNoteClientAcquired("client.acquired");
const NoteKind kNoteClientSettled("client.settled");

void about_job(Note& note, const QueueHistory& history, const std::string& worker,
               int32_t partition, Offset first, Offset last) {
  note.about(client_subject(worker))
      .about(subject::group(history.group))
      .about(subject::offsets(fmt::format("{}-{}", history.topic, partition), first.value,
                              last.value));
}

}  // namespace

QueueWorker::QueueWorker(QueueCrew& crew, client::Cluster& view, Stream& draws, bool is_calm)
    : crew_(crew),
      history_(crew.history),
      view_(view),
      runtime_(view.runtime()),
      draws_(draws),
      is_calm_(is_calm),
      name_(fmt::format("{}-worker-{}", crew.history.group, ++crew.workers_named)),
      version_(draws.hits(1, 5, "the older version") ? 1 : 2) {
  if (crew.chooses_delays && one_in(2, "its own delay"))
    release_delay_ms_ = 200 * draws.draw_between(0, 4, "how long");
}

void QueueWorker::run(Task& task, const std::function<bool()>& goes_on) {
  Scope heartbeats;
  runtime_.spawn(heartbeats, "queues/heartbeats",
                 [&](Task& own) { send_heartbeats(own, goes_on); });
  while (goes_on() && !is_dead_ && !one_in(60, "the worker leaves") &&
         runtime_.sleep_for(task, 1_ms * draws_.draw_between(1, 30, "pause")))
    take_turn(task);
  has_ended_ = true;
  leave(task);
  heartbeats.join(task);
}

// A member that is fenced keeps its partitions until it has joined again.
void QueueWorker::send_heartbeats(Task& task, const std::function<bool()>& goes_on) {
  client::CoordinatorLink link(view_, history_.group);
  protocol::ShareGroupHeartbeatRequest request{.group_id = history_.group, .member_id = name_};
  if (version_ == 1) request.rack_id = "rack";
  do {
    if (has_ended_ || !goes_on()) break;
    request.subscribed_topic_names.reset();
    if (request.member_epoch == request.kJoin) request.subscribed_topic_names = {{history_.topic}};
    const auto answer = link.ask(task, request, deadline());
    if (!answer || answer->error_code != ErrorCode::kNone) {
      // A response that was lost may have had the assignment, and a join repeats it.
      if (!answer || !link.moved(answer->error_code)) request.member_epoch = request.kJoin;
      continue;
    }
    request.member_epoch = answer->member_epoch;
    if (!answer->assignment) continue;
    assigned_.clear();
    for (const protocol::AssignedTopic& topic : answer->assignment->topic_partitions)
      assigned_.insert(topic.partitions.begin(), topic.partitions.end());
    check_assignment();
  } while (runtime_.sleep_for(task, assigned_.empty() ? 50_ms : 200_ms));
  request.member_epoch = request.kLeave;
  request.subscribed_topic_names.reset();
  if (!is_dead_ && link.dialled() > 0) (void)link.ask(task, request, runtime_.now() + 1_s);
  link.close(task);
}

void QueueWorker::check_assignment() {
  for (const int32_t partition : assigned_)
    if (!crew_.wrong &&
        !crew_.watch.has_ever_opened(history_.group, {crew_.logs.topic(), partition}))
      crew_.wrong =
          violated("I-G10 open before assigned",
                   "group {} assigns {}-{}, which has not committed the opening of its queue",
                   history_.group, history_.topic, partition)
              .about(subject::group(history_.group))
              .seen(name_, fmt::format("is assigned partition {}", partition));
}

void QueueWorker::take_turn(Task& task) {
  std::set<uint32_t> brokers;
  for (const int32_t partition : assigned_) {
    if (!leaders_.contains(partition))
      if (const auto leader = crew_.cluster.leader_of({crew_.logs.topic(), partition}))
        leaders_[partition] = *leader;
    if (leaders_.contains(partition)) brokers.insert(leaders_[partition]);
  }
  for (const auto& [broker, session] : sessions_)
    if (session.epoch > 0) brokers.insert(broker);
  if (brokers.empty()) return;
  const uint32_t broker =
      *std::next(brokers.begin(), static_cast<int64_t>(draws_.draw(brokers.size(), "broker")));
  Session& session = sessions_[broker];
  const std::set<int32_t> wanted = partitions_at(broker);
  if (wanted.empty()) {
    decide(session);
    (void)acknowledge(task, broker, std::exchange(session.decided, {}),
                      protocol::kCloseShareSession);
    return end_session(task, broker, /*keeps_connection=*/false);
  }
  fetch(task, broker, wanted);
  if (session.held.empty()) return;
  const Duration lock = history_.config.lock_duration;
  if (one_in(25, "the worker dies")) {
    is_dead_ = true;
    ++crew_.reached["workers died"];
    return;
  }
  if (one_in(6, "the work takes long"))
    (void)runtime_.sleep_for(task, Duration{draws_.draw_between(1, lock.ns * 3 / 2, "how long")});
  if (version_ >= 2 && one_in(6, "the locks are renewed")) work_long(task, broker);
  if (one_in(20, "a bad request")) send_bad_request(task, broker);
  decide(session);
  if (!session.decided.empty() && (is_calm_ || one_in(2, "without a fetch")))
    (void)acknowledge(task, broker, std::exchange(session.decided, {}), session.epoch);
  if (one_in(40, "the session is replaced")) end_session(task, broker, /*keeps_connection=*/true);
}

std::set<int32_t> QueueWorker::partitions_at(uint32_t broker) const {
  std::set<int32_t> partitions;
  for (const auto& [partition, leader] : leaders_)
    if (leader == broker && assigned_.contains(partition)) partitions.insert(partition);
  return partitions;
}

bool QueueWorker::dial(Task& task, uint32_t broker, Link& link) {
  if (link && link->is_open()) return true;
  if (link) link->close(task);
  link = client::KafkaConnection::dial(task, runtime_, view_.options().bootstrap[broker],
                                       view_.options().connection, deadline())
             .value_or(nullptr);
  return link != nullptr;
}

protocol::ShareFetchRequest QueueWorker::draw_fetch(Session& session,
                                                    const std::set<int32_t>& wanted) {
  protocol::ShareFetchRequest request{history_.group, name_, session.epoch};
  request.max_wait_ms = static_cast<int32_t>(draws_.draw(is_calm_ ? 60 : 200, "longest wait"));
  request.min_bytes = static_cast<int32_t>(draws_.draw(2, "least bytes"));
  if (one_in(6, "few bytes"))
    request.max_bytes = static_cast<int32_t>(draws_.draw_between(1, 300, "most bytes"));
  request.max_records = static_cast<int32_t>(draws_.draw_between(1, is_calm_ ? 40 : 6, "records"));
  request.batch_size = static_cast<int32_t>(draws_.draw_between(1, 8, "batch size"));
  if (version_ >= 2 && draws_.hits(1, 2, "an exact limit"))
    request.share_acquire_mode = protocol::ShareAcquireMode::kRecordLimit;
  std::set<int32_t> added;
  for (const int32_t partition : wanted)
    if (!session.partitions.contains(partition)) added.insert(partition);
  // An acknowledgement adds its partition to the session.
  for (const auto& [at, type] : session.decided) session.partitions.insert(at.partition);
  protocol::AssignedTopic forgotten{crew_.logs.topic()};
  for (const int32_t partition : session.partitions)
    if (!wanted.contains(partition) || one_in(30, "a partition is forgotten"))
      forgotten.partitions.push_back(partition);
  session.partitions.merge(std::set(added));
  for (const int32_t partition : forgotten.partitions) session.partitions.erase(partition);
  if (!forgotten.partitions.empty()) request.forgotten_topics_data = {forgotten};
  request.topics = topics_with(session.decided, added);
  return request;
}

void QueueWorker::fetch(Task& task, uint32_t broker, const std::set<int32_t>& wanted) {
  Session& session = sessions_[broker];
  const auto give_up = [&] {
    for (const int32_t partition : wanted) leaders_.erase(partition);
    end_session(task, broker, /*keeps_connection=*/false);
  };
  if (session.epoch == protocol::kOpenShareSession ? !dial(task, broker, session.fetches)
                                                   : !session.fetches->is_open())
    return give_up();
  const protocol::ShareFetchRequest request = draw_fetch(session, wanted);
  const Acks acks = std::exchange(session.decided, {});
  const size_t call = begin_call(broker, session.epoch, acks);
  history_.calls[call].max_records = request.max_records;
  history_.calls[call].is_exact =
      request.share_acquire_mode == protocol::ShareAcquireMode::kRecordLimit;
  history_.calls[call].unseen = session.partitions;
  std::map<int32_t, int64_t> terms;
  for (const int32_t partition : session.partitions) terms[partition] = term_at(broker, partition);
  const auto answer = session.fetches->call(task, request, deadline(), version_);
  if (!answer) return give_up();
  end_call(call, answer->error_code);
  if (answer->error_code == ErrorCode::kShareSessionLimitReached) {
    history_.calls[call].unseen.clear();
    crew_.last_refused_session = crew_.cluster.world().now();
    ++crew_.reached["share sessions refused"];
  }
  if (answer->error_code != ErrorCode::kNone) return give_up();
  history_.calls[call].unseen.clear();
  ++session.epoch;
  const bool outlasts_lock = history_.calls[call].answered - history_.calls[call].sent >=
                             at_least(history_.config.lock_duration);
  for (const auto& topic : answer->responses)
    for (const auto& part : topic.partitions) {
      settle(call, acks, part.partition_index, part.acknowledge_error_code);
      if (part.error_code != ErrorCode::kNone) leaders_.erase(part.partition_index);
      // After an error, an acquisition may still commit. A new leader frees it without a failure,
      // unless its lock had run out while the response waited for another partition.
      const bool is_deposed = part.error_code == ErrorCode::kNotLeaderOrFollower;
      if (is_deposed && outlasts_lock) ++crew_.reached["slow share fetches refused"];
      if (part.error_code != ErrorCode::kNone && (!is_deposed || outlasts_lock))
        history_.calls[call].unseen.insert(part.partition_index);
      take(call, terms.try_emplace(part.partition_index, -1).first->second, part);
    }
}

void QueueWorker::take(size_t call, int64_t term_before,
                       const protocol::ShareFetchResponse::Partition& part) {
  if (part.acquired_records.empty()) return;
  World& world = crew_.cluster.world();
  const uint32_t broker = history_.calls[call].broker;
  const int32_t partition = part.partition_index;
  std::map<Offset, std::string> values;
  if (const auto read = client::read_fetched(part.records.flat(), Offset(0), {}))
    for (const client::ConsumedRecord& record : read->records)
      values[record.offset] = record.value.value_or("");
  crew_.last_delivery = world.now();
  for (const auto& range : part.acquired_records) {
    world.note(kNoteClientAcquired, std::nullopt, [&](Note& note) {
      note.says("gets offsets {}..{} of {}-{} from n{} with delivery count {}",
                range.first_offset.value, range.last_offset.value, history_.topic, partition,
                broker + 1, range.delivery_count);
      about_job(note, history_, name_, partition, range.first_offset, range.last_offset);
    });
    // The first offset beyond the log is enough for the oracle.
    const Offset last =
        std::min(range.last_offset, std::max(range.first_offset, crew_.logs.end_of(partition)));
    for (Offset offset = range.first_offset; offset <= last; offset = offset + 1) {
      std::optional<std::string> value;
      if (values.contains(offset)) value = values[offset];
      history_.stories[{partition, offset}].deliveries.push_back(
          {call, range.delivery_count, value, term_before, term_at(broker, partition)});
      sessions_[broker].held[{partition, offset}] = std::move(value);
      ++crew_.reached[range.delivery_count > 1 ? "records redelivered" : "records acquired"];
    }
  }
}

void QueueWorker::decide(Session& session) {
  for (const auto& [at, value] : std::exchange(session.held, {})) {
    if (one_in(20, "the lock runs out")) continue;
    if (one_in(10, "the record is kept for later"))
      session.held[at] = value;
    else if (!value)
      session.decided[at] = AcknowledgeType::kGap;
    else if (always_fails(*value) || one_in(6, "the record is released"))
      session.decided[at] = AcknowledgeType::kRelease;
    else if (one_in(15, "the record is rejected"))
      session.decided[at] = AcknowledgeType::kReject;
    else
      session.decided[at] = AcknowledgeType::kAccept;
  }
}

// The work goes on beyond the time at which the first lock would have ended. Frequent renewals
// also meet a leader that is being deposed.
void QueueWorker::work_long(Task& task, uint32_t broker) {
  const Duration lock = history_.config.lock_duration;
  const bool is_frequent = draws_.hits(1, 2, "frequent renewals");
  const Duration pause = is_frequent ? std::min(lock / 4, 80_ms) : lock * 2 / 3;
  for (int left = is_frequent ? 8 : 1; left > 0 && !sessions_[broker].held.empty(); --left)
    renew(task, broker, pause);
  if (!sessions_[broker].held.empty()) (void)runtime_.sleep_for(task, pause);
}

void QueueWorker::renew(Task& task, uint32_t broker, Duration pause) {
  Session& session = sessions_[broker];
  Acks acks;
  for (const auto& [at, value] : session.held) acks[at] = AcknowledgeType::kRenew;
  if (!runtime_.sleep_for(task, pause)) return;
  if (!draws_.hits(1, 3, "in a fetch")) return void(acknowledge(task, broker, acks, session.epoch));
  protocol::ShareFetchRequest request{history_.group, name_, session.epoch};
  request.max_bytes = 0;
  request.is_renew_ack = true;
  request.topics = topics_with(acks, {});
  for (const auto& [at, type] : acks) session.partitions.insert(at.partition);
  const size_t call = begin_call(broker, session.epoch, acks);
  const auto answer = session.fetches->call(task, request, deadline());
  if (answer) end_call(call, answer->error_code);
  if (!answer || answer->error_code != ErrorCode::kNone)
    return end_session(task, broker, /*keeps_connection=*/false);
  ++session.epoch;
  for (const auto& topic : answer->responses)
    for (const auto& told : topic.partitions) {
      settle(call, acks, told.partition_index, told.acknowledge_error_code);
      take(call, -1, told);
    }
}

bool QueueWorker::acknowledge(Task& task, uint32_t broker, const Acks& acks, int32_t epoch) {
  Session& session = sessions_[broker];
  if (session.epoch == protocol::kOpenShareSession) return false;
  if (dial(task, broker, session.acknowledgements)) {
    protocol::ShareAcknowledgeRequest request{history_.group, name_, epoch};
    request.is_renew_ack = !acks.empty() && acks.begin()->second == AcknowledgeType::kRenew;
    request.topics = topics_with(acks, {});
    const size_t call = begin_call(broker, epoch, acks);
    const auto answer = session.acknowledgements->call(task, request, deadline(), version_);
    if (answer) end_call(call, answer->error_code);
    if (answer && answer->error_code == ErrorCode::kNone) {
      ++session.epoch;
      for (const auto& topic : answer->responses)
        for (const auto& part : topic.partitions)
          settle(call, acks, part.partition_index, part.error_code);
      return true;
    }
  }
  end_session(task, broker, /*keeps_connection=*/false);
  return false;
}

// The request accepts a record with a wrong epoch, or in overlapping ranges. It is not in the
// history, so the record counts as lost if the request acts.
void QueueWorker::send_bad_request(Task& task, uint32_t broker) {
  Session& session = sessions_[broker];
  if (session.held.empty() || !dial(task, broker, session.acknowledgements)) return;
  const QueuePlace at = session.held.begin()->first;
  const bool overlaps = draws_.hits(1, 2, "overlapping ranges");
  protocol::ShareAcknowledgeRequest request{history_.group, name_,
                                            session.epoch + (overlaps ? 0 : 1'000)};
  request.topics = topics_with({{at, AcknowledgeType::kAccept}}, {});
  auto& batches = request.topics[0].partitions[0].acknowledgement_batches;
  if (overlaps)
    batches.insert(batches.begin(), {at.offset, at.offset + 1, {AcknowledgeType::kAccept}});
  const auto answer = session.acknowledgements->call(task, request, deadline(), version_);
  if (!answer || (overlaps && answer->error_code != ErrorCode::kNone))
    return end_session(task, broker, /*keeps_connection=*/false);
  if (overlaps) ++session.epoch;
  bool is_refused = answer->error_code != ErrorCode::kNone;
  for (const auto& topic : answer->responses)
    for (const auto& part : topic.partitions)
      is_refused = is_refused || (overlaps && part.error_code != ErrorCode::kNone);
  ++crew_.reached["bad acknowledgements sent"];
  if (!is_refused && !crew_.wrong)
    crew_.wrong = violated("not-refused", "broker {} accepts an acknowledgement of {} with {}",
                           broker + 1, name_, overlaps ? "overlapping ranges" : "a wrong epoch")
                      .about(subject::group(history_.group));
}

// A session that replaces another one keeps the worker's locks, and so its records.
void QueueWorker::end_session(Task& task, uint32_t broker, bool keeps_connection) {
  Session& session = sessions_[broker];
  ++session.number;
  session.epoch = protocol::kOpenShareSession;
  session.partitions.clear();
  session.decided.clear();
  if (keeps_connection) return;
  session.held.clear();
  for (Link* link : {&session.fetches, &session.acknowledgements})
    if (const Link closed = std::exchange(*link, nullptr)) closed->close(task);
}

void QueueWorker::leave(Task& task) {
  for (auto& [broker, session] : sessions_) {
    if (!is_dead_)
      (void)acknowledge(task, broker, std::exchange(session.decided, {}),
                        protocol::kCloseShareSession);
    end_session(task, broker, /*keeps_connection=*/false);
  }
}

size_t QueueWorker::begin_call(uint32_t broker, int32_t epoch, const Acks& acks) {
  const size_t call = history_.calls.size();
  history_.calls.push_back(
      {name_, broker, sessions_[broker].number, epoch, crew_.cluster.world().now()});
  for (const auto& [at, type] : acks) {
    const int64_t term = term_at(broker, at.partition);
    const int64_t committed = crew_.logs.term_of(at.partition).value;
    history_.stories[at].acks.push_back({.call = call,
                                         .type = type,
                                         .term = term,
                                         .committed_term = committed,
                                         .release_delay_ms = release_delay_ms_});
    if (type == AcknowledgeType::kRenew && term >= 0 && term < committed)
      ++crew_.reached["renewals at deposed leaders"];
  }
  return call;
}

void QueueWorker::end_call(size_t call, ErrorCode code) {
  crew_.logs.follow();
  QueueHistory::Call& ended = history_.calls[call];
  ended.answered = crew_.cluster.world().now();
  ended.succeeded = code == ErrorCode::kNone;
  ended.latest_wall_ms = crew_.logs.latest_wall_ms();
}

void QueueWorker::settle(size_t call, const Acks& acks, int32_t partition, ErrorCode code) {
  using Outcome = QueueHistory::Outcome;
  const bool is_refused =
      code == ErrorCode::kInvalidRecordState || code == ErrorCode::kInvalidRequest;
  for (const auto& [at, type] : acks) {
    if (at.partition != partition) continue;
    QueueHistory::Ack& ack =
        *std::ranges::find(history_.stories[at].acks, call, &QueueHistory::Ack::call);
    ack.outcome = code == ErrorCode::kNone ? Outcome::kConfirmed
                  : is_refused             ? Outcome::kRefused
                                           : Outcome::kUnknown;
    if (ack.term != term_at(history_.calls[call].broker, partition)) ack.term = -1;
    if (is_refused) ++crew_.reached["acknowledgements refused"];
    if (code == ErrorCode::kNone && type == AcknowledgeType::kAccept)
      ++crew_.reached["records accepted"];
    if (code == ErrorCode::kNone && type == AcknowledgeType::kRenew)
      ++crew_.reached["locks renewed"];
    crew_.cluster.world().note(kNoteClientSettled, std::nullopt, [&](Note& note) {
      note.says("{} offset {} of {}-{}, and gets {}", verb_of(type), at.offset.value,
                history_.topic, partition,
                code == ErrorCode::kNone ? "no error" : error_name(code));
      about_job(note, history_, name_, partition, at.offset, at.offset);
    });
  }
}

// Neighbouring offsets form one range, which has one type or a type for each offset.
std::vector<protocol::ShareTopic> QueueWorker::topics_with(const Acks& acks,
                                                           const std::set<int32_t>& more) {
  std::map<int32_t, std::vector<protocol::AcknowledgementBatch>> batches;
  for (const int32_t partition : more) batches[partition];
  for (const auto& [at, type] : acks) {
    auto& list = batches[at.partition];
    if (list.empty() || list.back().last_offset + 1 != at.offset) list.push_back({at.offset});
    list.back().last_offset = at.offset;
    list.back().release_delay_ms = release_delay_ms_;
    list.back().acknowledge_types.push_back(type);
  }
  if (batches.empty()) return {};
  protocol::ShareTopic topic{crew_.logs.topic()};
  for (auto& [partition, list] : batches) {
    for (auto& batch : list)
      if (auto& types = batch.acknowledge_types;
          std::ranges::count(types, types[0]) == std::ssize(types))
        types.resize(1);
    topic.partitions.push_back({partition, std::move(list)});
  }
  return {topic};
}

int64_t QueueWorker::term_at(uint32_t broker, int32_t partition) const {
  const RaftGroup* replica = crew_.cluster.replica(broker, {crew_.logs.topic(), partition});
  return replica == nullptr ? -1 : replica->term().value;
}

}  // namespace taffrail::sim
