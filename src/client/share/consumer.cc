#include "client/share/consumer.h"

#include <fmt/core.h>

#include <algorithm>
#include <deque>

#include "client/share/acquired.h"
#include "client/share/member.h"
#include "protocol/messages/unseen_release.h"

namespace taffrail::client {

using protocol::ErrorCode;
using protocol::ShareAcknowledgeRequest;
using protocol::ShareFetchRequest;
using protocol::ShareFetchResponse;

namespace {

/// A leader that is silent for this long after its wait may have been replaced.
constexpr Duration kShareOverdue = 500_ms;
/// How long an idle leader keeps its part of a total limit from the other leaders.
constexpr Duration kShareTurn = 100_ms;
/// The pause after a response that did not fit into the memory.
constexpr Duration kShareShortagePause = 1_s;
/// From this level of taffrail.version on, every broker reads the delay of a release.
constexpr int16_t kReleaseDelayLevel = 5;

Error share_error(ErrorCode code, const std::string& about,
                  const std::optional<std::string>& said) {
  Error error = kafka_error(code, about, said.value_or(""));
  if (code == ErrorCode::kInvalidRecordState || code == ErrorCode::kShareSessionNotFound ||
      code == ErrorCode::kInvalidShareSessionEpoch)
    error.code = Errc::kFenced;
  if (code == ErrorCode::kShareSessionLimitReached || code == ErrorCode::kUnknownServerError)
    error.code = Errc::kUnavailable;
  return error;
}

// Whether poll() reports the error of a fetch, instead of waiting it out.
bool concerns_the_application(const Error& error) {
  return error.code == Errc::kRefused || error.code == Errc::kUnsupported ||
         error.code == Errc::kInvalid || error.code == Errc::kCorrupt ||
         error.code == Errc::kTooLarge;
}

// Whether the memory can never suffice, unlike memory that is only in use.
bool exceeds_memory(const Error& error) {
  return error.cause == Cause::kMemoryLimit && error.code != Errc::kBusy;
}

bool ends_locks(ErrorCode code) {
  return code == ErrorCode::kNotLeaderOrFollower || code == ErrorCode::kFencedLeaderEpoch ||
         code == ErrorCode::kUnknownTopicOrPartition || code == ErrorCode::kUnknownTopicId;
}

std::unexpected<Error> not_held(const SharedRecords& of, Offset offset) {
  return fail(Errc::kFenced, fmt::format("this member does not hold offset {} of partition {}",
                                         offset.value, of.from.text()));
}

// Removes the first `count` records of `all`, and returns them.
SharedRecords split_front(SharedRecords& all, size_t count) {
  SharedRecords front{all.from, all.topic_id, all.leader, {}, {}};
  const auto move = [count](auto& from, auto& to) {
    const auto end = from.begin() + static_cast<std::ptrdiff_t>(count);
    to.assign(std::make_move_iterator(from.begin()), std::make_move_iterator(end));
    from.erase(from.begin(), end);
  };
  move(all.records, front.records);
  move(all.delivery_counts, front.delivery_counts);
  return front;
}

}  // namespace

class ShareConsumer::State {
 public:
  State(Cluster& cluster, ShareConsumerOptions options)
      : cluster_(cluster),
        runtime_(cluster.runtime()),
        options_(std::move(options)),
        member_(cluster, options_.group, options_.topics, changed_) {}

  Result<std::vector<SharedRecords>> poll(Task& task, int32_t records_max, Instant deadline);
  Result<std::vector<SharedRecords>> take_in_turn(Task& task, int32_t records_max,
                                                  Instant deadline);
  Result<> check_delay(Task& task, Duration delay, Instant deadline);
  /// Returns how many offsets of the range were held.
  int64_t acknowledge(const SharedRecords& of, Offset first, Offset end, AcknowledgeType type,
                      int64_t delay_ms = -1);
  Result<std::map<TopicPartition, Result<>>> commit(Task& task, Instant deadline);
  Result<> leave(Task& task, Instant deadline);
  void close(Task& task);

  void renew_all() {
    for (auto& [id, leader] : leaders_) leader.session.renew_all();
  }
  ShareMember& member() { return member_; }
  Duration lock_duration() const { return lock_duration_; }

 private:
  struct Leader {
    BrokerId id;
    Backoff pause;
    Instant resume_at = {};
    ShareSession session = {};
    std::shared_ptr<KafkaConnection> connection = nullptr;
    std::vector<ShareKey> wanted = {};  ///< The partitions to fetch now.
    uint64_t turn = 0;                  ///< The number of its last fetch among all leaders.
    bool had_records = true;            ///< Its last fetch was not empty.
    // The request in flight.
    bool is_busy = false;
    int32_t records_max = 0;
    size_t bytes_left = 0;
    Acknowledgements sent = {};
    Instant overdue_at = {};
    bool is_overdue = false;
  };

  Instant route();
  std::vector<Leader*> leaders_in_turn();
  Result<> await_requests(Task& task);
  void start_fetches(int32_t records_max, Instant deadline);
  void start_fetch(Leader& leader, int32_t records_max, Duration wait);
  void start_acknowledgement(Leader& leader, bool closes);
  void flush();
  Instant watch_requests();
  Result<> wait(Task& task, Instant deadline);
  std::vector<SharedRecords> hand_out(size_t records_max);

  template <class Request>
  void start(Leader& leader, Request request, Duration wait);
  template <class Request>
  Result<> exchange(Task& task, Leader& leader, const Request& request, Instant deadline);
  Result<> connect(Task& task, Leader& leader);
  void take(Leader& leader, const ShareKey& key, const ShareFetchResponse::Partition& part);
  void take(Leader& leader, const ShareKey& key,
            const protocol::ShareAcknowledgeResponse::Partition& part);
  Result<> take_records(Leader& leader, const ShareKey& key,
                        const ShareFetchResponse::Partition& part);
  void settle(Leader& leader, const ShareKey& key, ErrorCode code,
              const std::optional<std::string>& said);
  void report(Acknowledgements acknowledgements, const Result<>& result);
  void lose_partition(Leader& leader, const ShareKey& key, const protocol::ShareLeader& hint);
  void lose_session(Leader& leader, const Error& why);
  void lose_response(Leader& leader, const Error& why);

  Cluster& cluster_;
  Runtime& runtime_;
  ShareConsumerOptions options_;
  WaitQueue changed_;
  ShareMember member_;
  std::map<BrokerId, Leader> leaders_;  ///< Entries are never removed.
  std::deque<SharedRecords> arrived_;
  std::map<ShareKey, Result<>> results_;  ///< For commit().
  std::optional<Error> postponed_;        ///< For poll().
  std::optional<Error> silence_;          ///< Why no leader has responded to the present take().
  /// Why records were given back while the memory was in use. It holds until they are fetched
  /// again.
  std::optional<Error> shortage_;
  Instant shortage_until_;
  bool may_delay_ = false;
  Duration lock_duration_ = {};
  uint64_t turns_ = 0;
  std::optional<CodecScratch> scratch_;
  Scope scope_;
};

Result<std::vector<SharedRecords>> ShareConsumer::State::poll(Task& task, int32_t records_max,
                                                              Instant deadline) {
  if (records_max < 1) return fail(Errc::kInvalid, "the record limit of a poll must be positive");
  member_.join();
  for (bool is_first = true;; is_first = false) {
    if (postponed_) return std::unexpected(*std::exchange(postponed_, std::nullopt));
    const bool is_late = runtime_.now() >= deadline;
    const Instant resume_at = route();
    if (is_first || (!is_late && arrived_.empty())) start_fetches(records_max, deadline);
    flush();
    if (arrived_.empty() && member_.refusal()) return std::unexpected(*member_.refusal());
    if (!arrived_.empty() || is_late) {
      watch_requests();
      results_.clear();
      return hand_out(static_cast<size_t>(records_max));
    }
    TRY(wait(task, std::min(deadline, resume_at)));
  }
}

Result<std::vector<SharedRecords>> ShareConsumer::State::take_in_turn(Task& task,
                                                                      int32_t records_max,
                                                                      Instant deadline) {
  if (records_max < 1) return fail(Errc::kInvalid, "the record limit of a take must be positive");
  const uint64_t turns_before = turns_;
  const Instant give_up = std::max(deadline, runtime_.now() + options_.request_timeout);
  silence_ = Error{Errc::kUnavailable, "no partition of the queue has a leader"};
  if (runtime_.now() >= shortage_until_) shortage_.reset();
  for (;;) {
    TRY(await_requests(task));
    scratch_.reset();  // A codec's window may be large, and a process may have many such consumers.
    if (postponed_ && exceeds_memory(*postponed_)) {
      const Error why = *std::exchange(postponed_, std::nullopt);
      if (arrived_.empty()) return std::unexpected(why);
    }
    flush();
    TRY(await_requests(task));
    results_.clear();
    if (!arrived_.empty()) return hand_out(SIZE_MAX);
    if (postponed_) return std::unexpected(*std::exchange(postponed_, std::nullopt));
    const Instant resume_at = route();
    const std::vector<Leader*> ready = leaders_in_turn();
    const Instant until = silence_ ? give_up : deadline;
    if (!ready.empty() && ready.front()->turn <= turns_before) {
      start_fetch(*ready.front(), records_max, Duration());
    } else if (shortage_ && !silence_ && runtime_.now() >= until) {
      return std::unexpected(*shortage_);
    } else if (runtime_.now() >= until) {
      if (silence_) return fail(Errc::kUnavailable, *silence_);
      return std::vector<SharedRecords>();
    } else if (ready.empty()) {
      TRY(wait(task, std::min(until, resume_at)));
    } else {
      const Duration turn = ready.size() > 1 ? kShareTurn : options_.wait_max;
      start_fetch(*ready.front(), records_max,
                  std::clamp(deadline - runtime_.now(), Duration(), turn));
    }
  }
}

// The leader that was asked longest ago comes first. Chance decides among those that were never
// asked, or else consumers that take only once would starve all leaders but one.
std::vector<ShareConsumer::State::Leader*> ShareConsumer::State::leaders_in_turn() {
  std::vector<Leader*> ready;
  for (auto& [id, leader] : leaders_)
    if (!leader.wanted.empty()) ready.push_back(&leader);
  if (ready.size() < 2) return ready;
  std::swap(ready.front(), ready[runtime_.random().next() % ready.size()]);
  std::ranges::stable_sort(ready, {}, &Leader::turn);
  return ready;
}

Result<> ShareConsumer::State::await_requests(Task& task) {
  const auto is_busy = [](const auto& each) { return each.second.is_busy; };
  while (std::ranges::any_of(leaders_, is_busy)) TRY(wait(task, Instant::never()));
  return {};
}

// A broker skips a tagged field that it does not know. The level never falls.
Result<> ShareConsumer::State::check_delay(Task& task, Duration delay, Instant deadline) {
  if (delay == 1_ms * protocol::kUnseenRelease) return {};
  if (delay < Duration() || delay > kReleaseDelayMax)
    return fail(Errc::kInvalid, "the delay of a release must be from 0 to 7 days");
  if (may_delay_) return {};
  const auto connection = TRY(cluster_.connect_any(task, deadline));
  may_delay_ =
      TRY(connection->feature_level(task, "taffrail.version", deadline)) >= kReleaseDelayLevel;
  if (may_delay_) return {};
  return fail(Errc::kUnsupported,
              fmt::format("this cluster cannot delay a release, which needs taffrail.version {}",
                          kReleaseDelayLevel));
}

// A response is split only if it exceeds the limit by itself. Otherwise its leader would need one
// request for the acknowledgements of the first part, and another for the next fetch.
std::vector<SharedRecords> ShareConsumer::State::hand_out(size_t records_max) {
  std::vector<SharedRecords> out;
  const bool may_exceed = options_.limit == ShareLimit::kWholeBatches;
  for (size_t left = records_max; !arrived_.empty();) {
    SharedRecords& next = arrived_.front();
    const bool continues = out.empty() || out.back().leader == next.leader;
    if (!continues) {
      size_t count = 0;
      for (const SharedRecords& part : arrived_)
        if (part.leader == next.leader) count += part.records.size();
      if (count > left) break;
    }
    if (next.records.size() > left && !may_exceed) {
      if (left > 0) out.push_back(split_front(next, left));
      break;
    }
    left -= std::min(left, next.records.size());
    out.push_back(std::move(next));
    arrived_.pop_front();
  }
  return out;
}

// Sets Leader::wanted, and returns when the first pause ends.
Instant ShareConsumer::State::route() {
  const Instant now = runtime_.now();
  Instant next = Instant::never();
  for (auto& [id, leader] : leaders_) leader.wanted.clear();
  for (const auto& [key, partition] : member_.routes()) {
    const BrokerId id = partition.leader;
    if (id == kNoBroker) continue;
    auto leader = leaders_.find(id);
    if (leader == leaders_.end())
      leader = leaders_.emplace(id, Leader{id, member_.backoff()}).first;
    const Instant resume_at = std::max(partition.resume_at, leader->second.resume_at);
    if (resume_at > now)
      next = std::min(next, resume_at);
    else
      leader->second.wanted.push_back(key);
  }
  return next;
}

void ShareConsumer::State::start_fetches(int32_t records_max, Instant deadline) {
  std::vector<Leader*> ready;
  int64_t free = records_max;
  size_t leader_count = 0;
  bool has_backlog = false;
  for (const SharedRecords& part : arrived_) free -= std::ssize(part.records);
  for (auto& [id, leader] : leaders_) {
    free -= leader.records_max;
    if (leader.wanted.empty()) continue;
    ++leader_count;
    has_backlog = has_backlog || leader.had_records;
    if (!leader.is_busy && !leader.session.renews_next() &&
        std::ranges::count(arrived_, id, &SharedRecords::leader) == 0)
      ready.push_back(&leader);
  }
  if (options_.limit != ShareLimit::kTotal) {
    for (Leader* leader : ready) start_fetch(*leader, records_max, options_.wait_max);
    return;
  }
  // A fetch must not outlast the poll, because it would lock records that nobody waits for.
  Duration wait = std::clamp(deadline - runtime_.now(), Duration(), options_.wait_max);
  if (leader_count > 1) wait = has_backlog ? Duration() : std::min(wait, kShareTurn);
  std::ranges::sort(ready, {}, [](const Leader* l) { return std::pair(l->turn, l->id); });
  for (int64_t left = std::ssize(ready); Leader * leader : ready) {
    if (free <= 0) return;
    const int64_t share = (free + left - 1) / left;
    start_fetch(*leader, static_cast<int32_t>(share), wait);
    free -= share;
    --left;
  }
}

void ShareConsumer::State::start_fetch(Leader& leader, int32_t records_max, Duration wait) {
  ShareFetchRequest request;
  request.max_wait_ms = static_cast<int32_t>((wait + 1_ms - Duration{1}).ms());
  request.min_bytes = 1;
  request.max_bytes = options_.max_bytes;
  request.max_records = request.batch_size = records_max;
  if (options_.limit != ShareLimit::kWholeBatches)
    request.share_acquire_mode = protocol::ShareAcquireMode::kRecordLimit;
  leader.sent = leader.session.fill(request, leader.wanted);
  leader.records_max = records_max;
  leader.bytes_left = options_.held_bytes_max;
  leader.turn = ++turns_;
  leader.had_records = false;
  start(leader, std::move(request), wait);
}

void ShareConsumer::State::start_acknowledgement(Leader& leader, bool closes) {
  ShareAcknowledgeRequest request;
  leader.sent = leader.session.fill(request, closes);
  start(leader, std::move(request), Duration());
}

// Sends the acknowledgements that no fetch has taken.
void ShareConsumer::State::flush() {
  for (auto& [id, leader] : leaders_)
    if (!leader.is_busy && leader.session.has_acknowledgements())
      start_acknowledgement(leader, /*closes=*/false);
}

// A leader whose machine has died closes no connection. Its request is given up once the metadata
// names other leaders for all partitions. Returns when to look again.
Instant ShareConsumer::State::watch_requests() {
  const Instant now = runtime_.now();
  Instant next = Instant::never();
  for (auto& [id, leader] : leaders_) {
    if (!leader.is_busy) continue;
    if (now >= leader.overdue_at) {
      leader.is_overdue = true;
      leader.overdue_at = now + kShareOverdue / 2;
      member_.doubt_leaders();
    }
    next = std::min(next, leader.overdue_at);
    if (!leader.is_overdue || !leader.connection) continue;
    // Locks and acknowledgements stay valid in a partition that is no longer assigned.
    const auto& routes = member_.routes();
    const auto may_lead = [own = id](const auto& route) {
      return route.second.leader == own || route.second.leader == kNoBroker;
    };
    const auto is_assigned = [&](const auto& sent) { return routes.contains(sent.first); };
    const auto leads = [&, own = id](const ShareKey& key) { return member_.leader_of(key) == own; };
    if (std::ranges::none_of(routes, may_lead) && std::ranges::all_of(leader.sent, is_assigned) &&
        std::ranges::none_of(leader.session.held_partitions(), leads))
      leader.connection->shut({Errc::kClosed, "the leader is silent, and has been replaced"});
  }
  return next;
}

Result<> ShareConsumer::State::wait(Task& task, Instant deadline) {
  const Result<> woken = changed_.wait(task, std::min(deadline, watch_requests()));
  return woken || woken.error().code != Errc::kCancelled ? Result<>() : woken;
}

template <class Request>
void ShareConsumer::State::start(Leader& leader, Request request, Duration wait) {
  request.group_id = options_.group;
  request.member_id = member_.id();
  leader.is_busy = true;
  leader.is_overdue = false;
  leader.overdue_at = runtime_.now() + wait + kShareOverdue;
  const Instant deadline = runtime_.now() + wait + options_.request_timeout;
  runtime_.spawn(scope_, "client/share-request",
                 [this, &leader, request = std::move(request), deadline](Task& task) {
                   if (const Result<> done = exchange(task, leader, request, deadline); !done)
                     lose_response(leader, done.error());
                   leader.is_busy = false;
                   leader.records_max = 0;
                   changed_.notify_all();
                 });
}

// A session ends with the connection that opened it, so only a new session dials.
Result<> ShareConsumer::State::connect(Task& task, Leader& leader) {
  if (leader.connection && leader.connection->is_open()) return {};
  if (const auto old = std::exchange(leader.connection, nullptr)) old->close(task);
  const auto broker = cluster_.brokers().find(leader.id);
  if (broker == cluster_.brokers().end())
    return fail(Errc::kUnavailable, fmt::format("broker {} is not known", leader.id.value));
  const Endpoint at = broker->second.at;
  leader.connection = TRY(KafkaConnection::dial(
      task, runtime_, at, options_.connection.value_or(cluster_.options().connection),
      runtime_.now() + member_.attempt_time()));
  return {};
}

template <class Request>
Result<> ShareConsumer::State::exchange(Task& task, Leader& leader, const Request& request,
                                        Instant deadline) {
  if (request.share_session_epoch == protocol::kOpenShareSession) TRY(connect(task, leader));
  const auto response = TRY(leader.connection->call(task, request, deadline));
  if (response.error_code != ErrorCode::kNone)
    return std::unexpected(
        share_error(response.error_code, "group " + options_.group, response.error_message));
  leader.pause.reset();
  silence_.reset();
  if (response.acquisition_lock_timeout_ms > 0)
    lock_duration_ = Duration::from_ms(response.acquisition_lock_timeout_ms);
  for (const protocol::ShareNode& node : response.node_endpoints)
    cluster_.learn_broker(node.node_id, {node.host, static_cast<uint16_t>(node.port)}, node.rack);
  for (const auto& topic : response.responses)
    for (const auto& part : topic.partitions)
      take(leader, {topic.topic_id, part.partition_index}, part);
  if (!leader.sent.empty())
    report(std::exchange(leader.sent, {}),
           fail(Errc::kTimedOut, "the response omits the result of the acknowledgements"));
  return {};
}

void ShareConsumer::State::take(Leader& leader, const ShareKey& key,
                                const protocol::ShareAcknowledgeResponse::Partition& part) {
  settle(leader, key, part.error_code, part.error_message);
  if (ends_locks(part.error_code)) lose_partition(leader, key, part.current_leader);
}

void ShareConsumer::State::take(Leader& leader, const ShareKey& key,
                                const ShareFetchResponse::Partition& part) {
  settle(leader, key, part.acknowledge_error_code, part.acknowledge_error_message);
  if (ends_locks(part.error_code)) return lose_partition(leader, key, part.current_leader);
  Result<> taken;
  if (part.error_code != ErrorCode::kNone)
    taken = std::unexpected(
        share_error(part.error_code, member_.name_of(key).text(), part.error_message));
  else if (!part.acquired_records.empty())
    taken = take_records(leader, key, part);
  if (!taken && exceeds_memory(taken.error())) {
    if (!postponed_) postponed_ = taken.error();
    return;
  }
  const bool lacks_memory = !taken && taken.error().cause == Cause::kMemoryLimit;
  if (!taken && !lacks_memory && !postponed_ && concerns_the_application(taken.error()))
    postponed_ = taken.error();
  const auto route = member_.routes().find(key);
  if (route == member_.routes().end()) return;
  if (taken)
    route->second.pause.reset();
  else
    route->second.resume_at = runtime_.now() + route->second.pause.next();
  if (!lacks_memory) return;
  shortage_ = taken.error();
  shortage_until_ = route->second.resume_at;
}

Result<> ShareConsumer::State::take_records(Leader& leader, const ShareKey& key,
                                            const ShareFetchResponse::Partition& part) {
  SharedRecords out{member_.name_of(key), key.first, leader.id, {}, {}};
  if (!scratch_) scratch_.emplace();
  const Result<> read =
      read_acquired(part, leader.session, *scratch_, leader.bytes_left, out, cluster_.memory());
  leader.had_records = true;
  if (!out.records.empty()) arrived_.push_back(std::move(out));
  if (!read) return fail(read.error(), member_.name_of(key).text());
  return {};
}

void ShareConsumer::State::settle(Leader& leader, const ShareKey& key, ErrorCode code,
                                  const std::optional<std::string>& said) {
  auto sent = leader.sent.extract(key);
  if (!sent) return;
  Acknowledgements one;
  one.insert(std::move(sent));
  Result<> result;
  if (code != ErrorCode::kNone)
    result = std::unexpected(share_error(code, member_.name_of(key).text(), said));
  report(std::move(one), result);
}

void ShareConsumer::State::report(Acknowledgements acknowledgements, const Result<>& result) {
  for (auto& [key, batches] : acknowledgements) {
    if (Result<>& first = results_[key]) first = result;
    if (options_.on_acknowledged)
      options_.on_acknowledged({member_.name_of(key), std::move(batches), result});
  }
}

void ShareConsumer::State::lose_partition(Leader& leader, const ShareKey& key,
                                          const protocol::ShareLeader& hint) {
  std::erase_if(arrived_, [&](const SharedRecords& part) {
    return part.leader == leader.id && ShareKey(part.topic_id, part.from.partition) == key;
  });
  report(leader.session.drop(key),
         fail(Errc::kFenced, fmt::format("broker {} no longer leads partition {}", leader.id.value,
                                         member_.name_of(key).text())));
  member_.redirect(key, hint);
}

// The end of the session would cost an attempt for each record of a response that was dropped for
// lack of memory. Their offsets are unknown, but a release of unseen records may name any range.
void ShareConsumer::State::lose_response(Leader& leader, const Error& why) {
  if (why.cause != Cause::kMemoryLimit || !leader.sent.empty() ||
      !leader.session.held_partitions().empty())
    return lose_session(leader, why);
  constexpr Offset kBeyondAnyLog(int64_t{1} << 60);
  for (const ShareKey& key : leader.wanted) {
    leader.session.hold(key, Offset(0), kBeyondAnyLog);
    leader.session.acknowledge(key, Offset(0), kBeyondAnyLog, AcknowledgeType::kRelease,
                               protocol::kUnseenRelease);
  }
  silence_.reset();
  if (exceeds_memory(why)) {
    if (!postponed_) postponed_ = why;
    return;
  }
  shortage_ = why;
  shortage_until_ = leader.resume_at = runtime_.now() + kShareShortagePause;
}

// Closing the connection makes the broker release what the session may still hold.
void ShareConsumer::State::lose_session(Leader& leader, const Error& why) {
  if (leader.connection) leader.connection->shut({Errc::kClosed, why.message});
  std::erase_if(arrived_, [&](const SharedRecords& part) { return part.leader == leader.id; });
  report(std::exchange(leader.sent, {}), std::unexpected(why));
  report(leader.session.reset(),
         fail(Errc::kFenced, fmt::format("the session with broker {} has ended: {}",
                                         leader.id.value, why.message)));
  leader.resume_at = runtime_.now() + leader.pause.next();
  member_.doubt_leaders();
  if (silence_) silence_ = why;
  if (!postponed_ && concerns_the_application(why)) postponed_ = why;
}

int64_t ShareConsumer::State::acknowledge(const SharedRecords& of, Offset first, Offset end,
                                          AcknowledgeType type, int64_t delay_ms) {
  const auto leader = leaders_.find(of.leader);
  if (leader == leaders_.end()) return 0;
  return leader->second.session.acknowledge({of.topic_id, of.from.partition}, first, end, type,
                                            delay_ms);
}

Result<std::map<TopicPartition, Result<>>> ShareConsumer::State::commit(Task& task,
                                                                        Instant deadline) {
  const auto is_open = [](const auto& each) {
    return !each.second.sent.empty() || each.second.session.has_acknowledgements();
  };
  for (flush(); std::ranges::any_of(leaders_, is_open) && runtime_.now() < deadline; flush())
    TRY(wait(task, deadline));
  std::map<TopicPartition, Result<>> results;
  for (auto& [key, result] : std::exchange(results_, {}))
    if (Result<>& first = results[member_.name_of(key)]) first = std::move(result);
  for (const auto& [id, leader] : leaders_) {
    if (leader.sent.empty() && !leader.session.has_acknowledgements()) continue;
    Acknowledgements open = ShareSession(leader.session).reset();
    open.insert(leader.sent.begin(), leader.sent.end());
    for (const auto& [key, batches] : open)
      if (Result<>& first = results[member_.name_of(key)])
        first = fail(Errc::kTimedOut,
                     fmt::format("broker {} has not confirmed the acknowledgements", id.value));
  }
  return results;
}

Result<> ShareConsumer::State::leave(Task& task, Instant deadline) {
  // A silent leader must leave time for the coordinator.
  const Instant sessions_by = deadline - (deadline - runtime_.now()) / 4;
  for (;;) {
    bool is_over = true;
    for (auto& [id, leader] : leaders_) {
      if (!leader.is_busy && leader.session.is_open())
        start_acknowledgement(leader, /*closes=*/true);
      is_over = is_over && !leader.is_busy;
    }
    if (is_over || runtime_.now() >= sessions_by) break;
    TRY(wait(task, sessions_by));
  }
  arrived_.clear();
  const auto results = TRY(commit(task, runtime_.now()));
  const Result<> left = member_.leave(task, deadline);
  for (const auto& [at, result] : results) TRY(result);
  return left;
}

void ShareConsumer::State::close(Task& task) {
  scope_.cancel();
  scope_.join(task);
  member_.close(task);
  for (auto& [id, leader] : leaders_)
    if (const auto connection = std::exchange(leader.connection, nullptr)) connection->close(task);
}

ShareConsumer::ShareConsumer(Cluster& cluster, ShareConsumerOptions options)
    : state_(std::make_unique<State>(cluster, std::move(options))) {}

ShareConsumer::~ShareConsumer() = default;

Result<std::vector<SharedRecords>> ShareConsumer::poll(Task& task, int32_t records_max,
                                                       Instant deadline) {
  return state_->poll(task, records_max, deadline);
}

Result<std::vector<SharedRecords>> ShareConsumer::take(
    Task& task, const std::vector<TopicPartition>& partitions, int32_t records_max,
    Instant deadline) {
  state_->member().stand_alone(partitions);
  return state_->take_in_turn(task, records_max, deadline);
}

Result<> ShareConsumer::acknowledge(const SharedRecords& of, Offset offset, AcknowledgeType type) {
  if (state_->acknowledge(of, offset, offset + 1, type) == 1) return {};
  return not_held(of, offset);
}

Result<> ShareConsumer::acknowledge(const SharedRecords& of, AcknowledgeType type) {
  const std::vector<ConsumedRecord>& records = of.records;
  int64_t missing = std::ssize(records);
  for (size_t first = 0, end = 1; first < records.size(); first = end++) {
    while (end < records.size() && records[end].offset == records[end - 1].offset + 1) ++end;
    missing -= state_->acknowledge(of, records[first].offset, records[end - 1].offset + 1, type);
  }
  if (missing == 0) return {};
  return fail(Errc::kFenced, fmt::format("this member does not hold {} of the records of {}",
                                         missing, of.from.text()));
}

Result<> ShareConsumer::check_delay(Task& task, Duration delay, Instant deadline) {
  return state_->check_delay(task, delay, deadline);
}

Result<> ShareConsumer::release(Task& task, const SharedRecords& of, Offset offset, Duration delay,
                                Instant deadline) {
  TRY(check_delay(task, delay, deadline));
  if (state_->acknowledge(of, offset, offset + 1, AcknowledgeType::kRelease, delay.ms()) == 1)
    return {};
  return not_held(of, offset);
}

void ShareConsumer::renew_all() { state_->renew_all(); }

Result<std::map<TopicPartition, Result<>>> ShareConsumer::commit(Task& task, Instant deadline) {
  return state_->commit(task, deadline);
}

Result<> ShareConsumer::leave(Task& task, Instant deadline) {
  return state_->leave(task, deadline);
}

void ShareConsumer::close(Task& task) { state_->close(task); }

const std::string& ShareConsumer::member_id() const { return state_->member().id(); }

std::vector<TopicPartition> ShareConsumer::assignment() const {
  std::vector<TopicPartition> partitions;
  for (const auto& [key, route] : state_->member().routes())
    partitions.push_back(state_->member().name_of(key));
  return partitions;
}

Duration ShareConsumer::lock_duration() const { return state_->lock_duration(); }

}  // namespace taffrail::client
