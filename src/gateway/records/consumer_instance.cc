#include "gateway/records/consumer_instance.h"

#include <fmt/core.h>

#include <algorithm>

#include "gateway/records/brokers.h"

namespace taffrail::gateway {
namespace {

constexpr Duration kUpkeepInterval = 500_ms;
constexpr Duration kUpkeepRetryPause = 3_s;
constexpr Duration kAutoCommitInterval = 5_s;
constexpr Duration kTopicWatchInterval = 5_s;
constexpr Duration kCoordinatorTime = 5_s;
/// How long a rebalance waits for a client to confirm its last records. It is below the session
/// timeout, because a member that has to join sends no heartbeats.
constexpr Duration kConfirmationTime = 4_s;
/// A read gives up the mutex this often.
constexpr Duration kReadSlice = 250_ms;
constexpr size_t kOfferSize = 4_MiB;
constexpr Duration kOfferTime = 5_s;

const NoteKind kNoteCommit("gateway.commit");

client::GroupMemberOptions member_options(const ConsumerSettings& settings,
                                          std::vector<std::string> topics) {
  client::GroupMemberOptions options{settings.group, std::move(topics)};
  options.heartbeat_interval = 1_s;
  options.consumer.reset = settings.from_start ? client::ResetTo::kStart : client::ResetTo::kEnd;
  if (settings.committed_only)
    options.consumer.isolation = protocol::IsolationLevel::kReadCommitted;
  options.consumer.min_bytes = settings.fetch_min_bytes;
  options.consumer.max_bytes = 1_MiB;
  options.consumer.held_bytes_max = 2_MiB;
  return options;
}

// The next commit mends a passing error, and the next join mends a lost membership.
bool passes_by_itself(const Refusal& of_commit, bool is_subscribed) {
  return of_commit.code == rest::kRetriable ||
         (of_commit.code == rest::kIllegalState && is_subscribed);
}

}  // namespace

ConsumerInstance::ConsumerInstance(Runtime& runtime, registry::Registry& registry, CallerPtr owner,
                                   ConsumerSettings settings)
    : runtime_(runtime),
      owner_(std::move(owner)),
      settings_(std::move(settings)),
      cluster_(runtime, owner_->lasting_options()),
      offsets_(cluster_, settings_.group),
      decoder_(runtime, registry, owner_) {}

ConsumerInstance::~ConsumerInstance() = default;

Outcome<> ConsumerInstance::close(Task& task, bool confirms) {
  closing_ = true;
  not_busy_.notify_all();
  // Only a stopping gateway cancels this wait, and its requests have ended by then.
  const auto held = turn_.lock(task);
  const Outcome<> ended = end_session(task, confirms);
  offsets_.close(task);
  cluster_.close(task);
  return ended;
}

Outcome<Mutex::Lock> ConsumerInstance::lock(Task& task, Instant deadline) {
  auto held = turn_.lock(task, deadline);
  if (closing_)
    return refuse(rest::kConsumerNotFound,
                  fmt::format("consumer {} was deleted or has expired", settings_.name));
  if (!held) return refuse(rest::kRetriable, "the consumer is busy with another request");
  return *std::move(held);
}

Outcome<Mutex::Lock> ConsumerInstance::enter(Task& task, Instant deadline) {
  for (;;) {
    if (Mutex::Lock held = TRY(lock(task, deadline)); !busy_) return held;
    if (!not_busy_.wait(task, deadline))
      return refuse(rest::kRetriable,
                    fmt::format("the consumer is still joining group {}", settings_.group));
  }
}

ConsumerInstance::Partitions ConsumerInstance::assignment() const {
  if (!session_) return {};
  Partitions all = session_->subscribed ? session_->member.owned() : session_->by_hand;
  std::erase_if(all, [this](const client::TopicPartition& at) {
    const client::TopicView* topic = cluster_.find_topic(at.topic);
    return topic != nullptr && topic->error == protocol::ErrorCode::kUnknownTopicOrPartition;
  });
  return all;
}

TopicId ConsumerInstance::known_id(const std::string& topic) const {
  const client::TopicView* view = cluster_.find_topic(topic);
  return view == nullptr ? TopicId() : view->id;
}

void ConsumerInstance::begin_session(std::vector<std::string> topics, bool subscribed) {
  topics_ = topics;
  session_ = std::make_unique<Session>(cluster_, member_options(settings_, std::move(topics)));
  Session& session = *session_;
  session.subscribed = subscribed;
  session.member.before_giving_back = [this, &session](Task& task) { give_back(task, session); };
  runtime_.spawn(session.scope, "gateway/consumer",
                 [this, &session](Task& task) { run_upkeep(task, session); });
}

Outcome<> ConsumerInstance::end_session(Task& task, bool confirms) {
  if (!session_) return {};
  Session& session = *session_;
  session.scope.cancel();
  session.scope.join(task);
  if (confirms) confirm();
  const Outcome<> committed = auto_commit(task, session);
  session.member.before_giving_back = nullptr;
  // If this fails, the group notices at the session timeout.
  (void)session.member.leave(task, runtime_.now() + 2_s);
  session.member.close(task);
  session_.reset();
  topics_.clear();
  return committed;
}

Outcome<> ConsumerInstance::subscribe(Task& task, std::vector<std::string> topics,
                                      std::optional<Regex> pattern, Instant deadline) {
  const Mutex::Lock held = TRY(lock(task, deadline));
  if (session_ && !session_->subscribed)
    return refuse(rest::kIllegalState,
                  "the consumer has partitions that were assigned by hand; unsubscribe first");
  if (session_ && !pattern && !session_->pattern && topics == topics_) return {};
  // A member that may not describe its topics would make every rebalance of its group fail.
  TRY(from_brokers(cluster_.refresh(task, topics, deadline)));
  for (const std::string& topic : topics)
    if (const auto* view = cluster_.find_topic(topic); view && client::is_denial(view->error))
      return std::unexpected(refusal_of(client::kafka_error(view->error, "topic " + topic)));
  // A topic that is created after the response must count as new.
  if (pattern) topics = TRY(matching_topics(task, *pattern, deadline));
  // After a failed commit, records are delivered again.
  (void)end_session(task, true);
  begin_session(std::move(topics), true);
  session_->pattern = std::move(pattern);
  session_->match_at = runtime_.now() + kTopicWatchInterval;
  return {};
}

Outcome<> ConsumerInstance::unsubscribe(Task& task, Instant deadline) {
  const Mutex::Lock held = TRY(lock(task, deadline));
  return end_session(task, true);
}

Outcome<> ConsumerInstance::assign(Task& task, const Partitions& partitions, Instant deadline) {
  const auto check = [this]() -> Outcome<> {
    if (!session_ || !session_->subscribed) return {};
    return refuse(rest::kIllegalState, "the consumer has a subscription; unsubscribe first");
  };
  TRY(check());
  const Mutex::Lock held = TRY(enter(task, deadline));
  TRY(check());
  if (partitions.empty()) return end_session(task, true);
  client::TopicView topic;
  for (const client::TopicPartition& at : partitions) {
    if (at.topic != topic.name) topic = TRY(current_topic(task, cluster_, at.topic, deadline));
    TRY(partition_in(at.topic, topic.partitions.size(), at.partition));
  }
  const CommittedMap committed = TRY(offsets_.fetch(task, partitions, deadline));
  if (!session_) begin_session({}, false);
  Session& session = *session_;
  confirm();
  TRY(auto_commit(task, session));
  client::Consumer& consumer = session.member.consumer();
  for (const client::TopicPartition& at : session.by_hand) {
    if (partitions.contains(at)) continue;
    consumer.unassign(at);
    session.buffer.erase(at);
    session.confirmed.erase(at);
    session.stored.erase(at);
    session.topic_ids.erase(at);
  }
  for (const client::TopicPartition& at : partitions) {
    if (session.by_hand.contains(at)) continue;
    session.topic_ids[at] = known_id(at.topic);
    if (const auto found = committed.find(at); found != committed.end())
      consumer.assign(at, client::StartAt::offset(found->second.offset));
    else
      consumer.assign(at, settings_.from_start ? client::StartAt::start() : client::StartAt::end());
  }
  session.by_hand = partitions;
  return {};
}

Outcome<> ConsumerInstance::seek(Task& task, const std::map<client::TopicPartition, Offset>& to,
                                 Instant deadline) {
  const Mutex::Lock held = TRY(enter(task, deadline));
  const Partitions assigned = assignment();
  for (const auto& [at, offset] : to)
    if (!assigned.contains(at))
      return refuse(rest::kIllegalState,
                    fmt::format("partition {} is not assigned to this consumer", at.text()));
  for (const auto& [at, offset] : to) {
    session_->member.consumer().assign(at, client::StartAt::offset(offset));
    session_->buffer.erase(at);
    // As in Kafka's Java client, auto-commit carries the new position through a rebalance.
    if (settings_.auto_commit) session_->confirmed[at] = {offset, {}, session_->topic_ids[at]};
  }
  return {};
}

// For each partition, the first offset that has not been delivered.
CommittedMap ConsumerInstance::positions() const {
  CommittedMap all;
  for (const client::TopicPartition& at : assignment()) {
    const Offset fetched = session_->member.position(at);
    if (fetched == kNoOffset) continue;
    // Buffered records have not reached the caller, so they are not committed.
    const auto buffered = session_->buffer.find(at);
    all[at] = {buffered == session_->buffer.end() ? fetched : buffered->second.front().offset,
               {},
               session_->topic_ids[at]};
  }
  return all;
}

void ConsumerInstance::confirm() {
  if (settings_.auto_commit) session_->confirmed = positions();
  session_->unconfirmed_at.reset();
  session_->lost_unconfirmed = false;
}

Outcome<> ConsumerInstance::auto_commit(Task& task, Session& session) {
  session.commit_at = runtime_.now() + kAutoCommitInterval;
  if (session.confirmed == session.stored) return {};
  const CommittedMap offsets = session.confirmed;
  runtime_.note(kNoteCommit, [&](Note& note) {
    note.says("commits the confirmed positions of {} partitions for consumer {}", offsets.size(),
              settings_.name)
        .about(subject::group(settings_.group));
  });
  session.stored.clear();  // A commit that fails may still take effect.
  const Outcome<> stored =
      offsets_.store(task, session.member.place(), offsets, runtime_.now() + kCoordinatorTime);
  if (stored) session.stored = offsets;
  // The offsets of a deleted topic are of no use to anybody.
  return !stored && stored.error().code == rest::kNotFound ? Outcome<>() : stored;
}

void ConsumerInstance::give_back(Task& task, Session& session) {
  // After a failed commit, the next owner reads the records again.
  (void)auto_commit(task, session);
  session.lost_unconfirmed = session.lost_unconfirmed || session.unconfirmed_at.has_value();
  session.unconfirmed_at.reset();
  session.buffer.clear();
  session.topic_ids.clear();
  session.confirmed.clear();
  session.stored.clear();
}

Outcome<std::vector<std::string>> ConsumerInstance::matching_topics(Task& task,
                                                                    const Regex& pattern,
                                                                    Instant deadline) {
  const auto all = TRY(from_brokers(cluster_.list_topics(task, deadline)));
  std::vector<std::string> matching;
  int64_t work = 0;
  for (const client::TopicView& topic : all) {
    if (!topic.internal && pattern.matches(topic.name)) matching.push_back(topic.name);
    if ((work += pattern.work_to_match(topic.name)) < Regex::kWorkPerTurn) continue;
    work = 0;
    runtime_.scheduler().yield(task);
  }
  if (matching.size() > kSubscribedTopicsMax)
    return refuse(422,
                  fmt::format("the pattern matches more than {} topics", kSubscribedTopicsMax));
  return matching;
}

Outcome<> ConsumerInstance::keep_up(Task& task, Session& session) {
  if (session.pattern && runtime_.now() >= session.match_at) {
    topics_ = TRY(matching_topics(task, *session.pattern, runtime_.now() + kCoordinatorTime));
    session.match_at = runtime_.now() + kTopicWatchInterval;
    session.member.subscribe(topics_);
  }
  const bool awaits_client =
      session.unconfirmed_at && runtime_.now() < *session.unconfirmed_at + kConfirmationTime;
  if (session.subscribed && !awaits_client) {
    // A join fetches the committed offsets before it looks the topics up. If a topic is created
    // again in between, its earlier id makes fill_buffer() read it from the start.
    std::map<std::string, TopicId> earlier;
    for (const std::string& topic : topics_) earlier[topic] = known_id(topic);
    TRY(from_brokers(session.member.stay_joined(task)));
    for (const client::TopicPartition& at : session.member.owned())
      session.topic_ids.try_emplace(
          at, earlier[at.topic].is_zero() ? known_id(at.topic) : earlier[at.topic]);
    session.watch_at = runtime_.now() + kTopicWatchInterval;
  }
  if (runtime_.now() < session.commit_at && !session.failure) return {};
  const Outcome<> committed = auto_commit(task, session);
  return committed || passes_by_itself(committed.error(), session.subscribed) ? Outcome<>()
                                                                              : committed;
}

void ConsumerInstance::run_upkeep(Task& task, Session& session) {
  while (!task.cancelled()) {
    if (!turn_.lock(task)) return;
    // The mutex is free again, but no request has run since.
    busy_ = true;
    const Outcome<> kept = keep_up(task, session);
    session.failure = kept ? std::nullopt : std::optional(kept.error());
    busy_ = false;
    not_busy_.notify_all();
    if (kept)
      (void)upkeep_.wait(task, runtime_.now() + kUpkeepInterval);
    else
      (void)runtime_.sleep_for(task, kUpkeepRetryPause);
  }
}

Outcome<> ConsumerInstance::fill_buffer(Task& task, Instant until) {
  client::Consumer& consumer = session_->member.consumer();
  auto polled = consumer.poll(task, until);
  if (polled)
    for (client::Polled& each : *polled)
      for (client::ConsumedRecord& record : each.records)
        session_->buffer[each.from].push_back(std::move(record));
  // A topic that was created again is read from its start. The consumer notices that by itself only
  // if it has polled the partition since it was last moved.
  for (auto& [at, id] : session_->topic_ids) {
    const TopicId current = known_id(at.topic);
    if (current.is_zero() || current == id) continue;
    if (std::exchange(id, current).is_zero()) continue;
    consumer.assign(at, client::StartAt::start());
    session_->buffer.erase(at);
  }
  if (polled) return {};
  // A deleted topic is waited for, unless a consumer without a subscription has nothing else.
  if (polled.error().code == Errc::kNotFound && (session_->subscribed || !assignment().empty()))
    return {};
  return std::unexpected(refusal_of(polled.error()));
}

// If the gateway died before its first commit, the next owner would begin at the end again, after
// records that nobody has confirmed.
Outcome<bool> ConsumerInstance::commit_beginnings(Task& task) {
  Session& session = *session_;
  const auto lacks_commit = [&](const auto& buffered) {
    return session.confirmed.contains(buffered.first) && !session.stored.contains(buffered.first);
  };
  if (settings_.from_start || std::ranges::none_of(session.buffer, lacks_commit)) return true;
  const Outcome<> stored = auto_commit(task, session);
  if (stored || passes_by_itself(stored.error(), session.subscribed)) return stored.has_value();
  return std::unexpected(stored.error());
}

Outcome<> ConsumerInstance::write_offer(Task& task, size_t size_max, Offer& offer) {
  const Instant until = runtime_.now() + kOfferTime;
  std::string& out = offer.json;
  size_t size = 0;
  for (const auto& [at, records] : session_->buffer) {
    for (const client::ConsumedRecord& record : records) {
      size += (record.key ? record.key->size() : 0) + (record.value ? record.value->size() : 0);
      const bool is_first = offer.counts.empty();
      if (!is_first && (size > size_max || out.size() >= kOfferSize || runtime_.now() >= until))
        return {};
      decoder_.yield_if_due(task);
      const size_t before = out.size();
      out += fmt::format(R"({}{{"topic":"{}","key":)", is_first ? "" : ",", at.topic);
      Outcome<> decoded = decoder_.append(task, record, query::Side::kKey, settings_.format, out);
      const std::string_view side = decoded ? "value" : "key";
      if (decoded)
        decoded = decoder_.append(task, record, query::Side::kValue, settings_.format,
                                  out.append(R"(,"value":)"));
      if (!decoded) {
        // The records before it are delivered. It stays first in the buffer until a seek.
        out.resize(before);
        if (!is_first) return {};
        if (decoded.error().code == 503) return decoded;
        return refuse(
            decoded.error().code == rest::kRetriable ? rest::kRetriable : rest::kBrokerError,
            fmt::format("the {} at offset {} of {} cannot be read as {}: {}; to pass the "
                        "record, seek to offset {}",
                        side, record.offset.value, at.text(), name_of(settings_.format),
                        decoded.error().message, record.offset.value + 1));
      }
      out += fmt::format(R"(,"partition":{},"offset":{}}})", at.partition, record.offset.value);
      ++offer.counts[at];
    }
  }
  return {};
}

void ConsumerInstance::put_back(bool keeps_first) {
  for (auto& [at, records] : session_->buffer) {
    const bool keeps = std::exchange(keeps_first, false);
    const Offset next = records.front().offset + (keeps ? 1 : 0);
    session_->member.consumer().assign(at, client::StartAt::offset(next));
    records.resize(keeps ? 1 : 0);
  }
  std::erase_if(session_->buffer, [](const auto& each) { return each.second.empty(); });
}

// Only a delivery empties a buffer, and its text needs memory too. So a consumer that finds none
// gives up its own: first for its next record, and then for the user's other consumers.
Outcome<ConsumerInstance::Offer> ConsumerInstance::make_offer(Task& task, size_t size_max,
                                                              Mutex::Lock held) {
  Offer made{"[", {}, std::move(held)};
  for (bool is_first = true;; is_first = false) {
    decoder_.set_waits_for_memory(!is_first);
    const Outcome<> written = write_offer(task, size_max, made);
    made.memory = decoder_.take_charge();
    if (written) break;
    if (written.error().code != 503) return std::unexpected(written.error());
    made.memory.clear();
    put_back(/*keeps_first=*/is_first);
    if (!is_first) return refuse(rest::kRetriable, written.error().message);
  }
  made.json += ']';
  return made;
}

Outcome<ConsumerInstance::Offer> ConsumerInstance::offer(Task& task, size_t size_max,
                                                         Instant until) {
  const uint64_t earlier_deliveries = deliveries_;
  for (;;) {
    auto held = enter(task, until);
    if (!held && (closing_ || task.cancelled())) return std::unexpected(held.error());
    if (!held) return Offer{"[]", {}, {}};
    if (!session_)
      return refuse(rest::kIllegalState, "the consumer has no subscription and no assignment");
    // A read that its client has given up may still wait while a later read delivers records.
    if (deliveries_ == earlier_deliveries) confirm();
    // The login of this request is valid, so a refused login was one with an earlier token.
    if (session_->failure && session_->failure->code != rest::kLoginRefused)
      return std::unexpected(*session_->failure);
    // A client that always gets records leaves the fiber no other moment with nothing unconfirmed.
    const bool needs_upkeep = session_->subscribed && (session_->member.must_join() ||
                                                       runtime_.now() >= session_->watch_at);
    if (needs_upkeep) upkeep_.notify_all();
    if (!needs_upkeep && session_->buffer.empty()) {
      const Outcome<> filled = fill_buffer(task, std::min(until, runtime_.now() + kReadSlice));
      // The poll may have found where a partition begins. Unless that is committed, the next owner
      // begins at the end again, after records that nobody has confirmed.
      if (deliveries_ == earlier_deliveries) confirm();
      TRY(filled);
    }
    if (!needs_upkeep && !session_->buffer.empty()) {
      if (!TRY(commit_beginnings(task))) return Offer{"[]", {}, {}};
      return make_offer(task, size_max, *std::move(held));
    }
    if (runtime_.now() >= until) return Offer{"[]", {}, {}};
    *held = {};
    TRY(from_brokers(runtime_.sleep_for(task, 1_ms)));  // Lets other requests take the mutex.
  }
}

void ConsumerInstance::delivered(Offer offer) {
  for (const auto& [at, count] : offer.counts) {
    auto& records = session_->buffer.at(at);
    records.erase(records.begin(), records.begin() + static_cast<std::ptrdiff_t>(count));
    if (records.empty()) session_->buffer.erase(at);
    session_->delivered_from[at] = session_->topic_ids[at];
  }
  session_->unconfirmed_at = runtime_.now();
  ++deliveries_;
}

Outcome<> ConsumerInstance::commit(Task& task, std::optional<CommittedMap> offsets,
                                   Instant deadline) {
  const Mutex::Lock held = TRY(enter(task, deadline));
  if (!session_) return offsets_.store(task, {}, offsets.value_or(CommittedMap()), deadline);
  Session& session = *session_;
  if (!offsets && session.lost_unconfirmed)
    return refuse(
        rest::kIllegalState,
        "the group has rebalanced since the last read, whose records will be delivered again");
  if (offsets)
    for (auto& [at, committed] : *offsets)
      if (const auto from = session.delivered_from.find(at); from != session.delivered_from.end())
        committed.topic = from->second;
  if (!offsets) offsets = positions();
  session.stored.clear();
  TRY(offsets_.store(task, session.member.place(), *offsets, deadline));
  // An older position must not overwrite this commit. Other partitions still need theirs.
  for (const auto& [at, committed] : *offsets) session.confirmed.erase(at);
  session.unconfirmed_at.reset();
  return {};
}

Outcome<CommittedMap> ConsumerInstance::committed(Task& task, const Partitions& partitions,
                                                  Instant deadline) {
  const Mutex::Lock held = TRY(lock(task, deadline));
  return offsets_.fetch(task, partitions, deadline);
}

}  // namespace taffrail::gateway
