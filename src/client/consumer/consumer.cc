#include "client/consumer/consumer.h"

#include <fmt/core.h>

#include <algorithm>

#include "client/consumer/fetched.h"
#include "client/fetch_query.h"
#include "client/offset_query.h"
#include "client/retry.h"
#include "protocol/messages/offset_for_leader_epoch.h"
#include "record/record_stream.h"

namespace taffrail::client {

using protocol::ErrorCode;

struct Consumer::Partition {
  Partition(TopicPartition t, Backoff b) : from(std::move(t)), pause(b) {}

  TopicPartition from;
  uint64_t generation = 0;  ///< New with each assign(): answers to older questions are dropped.
  StartAt start;            ///< Where to begin, while `position` is kNoOffset.
  Offset position = kNoOffset;
  Offset first_found = kNoOffset;
  Offset high_watermark = kNoOffset;
  int32_t read_epoch = -1;    ///< Epoch of the batch before `position`; -1: none was read.
  Offset read_epoch_from;     ///< The records from here to `position` all have that epoch.
  int32_t leader_epoch = -1;  ///< The leadership under which `position` was last known to be good.
  Offset oversized_at = kNoOffset;  ///< The record that the last fetch found too large.
  bool fetching = false;
  /// Ready, but its broker has another fetch on its way: an arrival wakes us.
  bool queued = false;
  Instant resume_at;
  Backoff pause;
  /// The place that was lost, and why, until the new one is known.
  std::optional<std::pair<Offset, Error>> lost;
  TopicId topic_id;  ///< The topic that `position` is in; zero while that is not known.
  /// The place in the topic that had the name before. A broker that lags may bring its id back.
  struct {
    TopicId topic_id;
    Offset position = kNoOffset;
    int32_t read_epoch = -1;
  } other;
};

struct Consumer::Fetch {
  struct Asked {
    TopicPartition from;
    TopicId topic_id;
    uint64_t generation = 0;
    Offset position;
    int32_t leader_epoch = -1;
  };
  BrokerId broker = kNoBroker;
  /// All that is to be read there, whether or not this request had to name it.
  std::vector<Asked> asked;
  bool whole = true;  ///< A full fetch, not an incremental one.
  Result<protocol::FetchResponse> answer = protocol::FetchResponse();
  MemoryCharge memory;  ///< For `answer`.
};

namespace {

/// One partition's leader that does not answer must not hold back the others for long. TLS and a
/// login add up to five round trips to a new connection.
Duration attempt_time(const Cluster& cluster) {
  return cluster.options().connection.security ? 3_s : 500_ms;
}

/// A broker that cannot be reached says nothing about the topic, and is tried again.
std::unexpected<Error> without_connection(const Error& why) {
  const bool final = why.code == Errc::kCancelled || why.code == Errc::kRefused;
  return fail(final ? why.code : Errc::kUnavailable, why);
}

bool differ(const TopicId& a, const TopicId& b) { return !a.is_zero() && !b.is_zero() && a != b; }

// Whether the error concerns only the fetch session, so the fetch must be resent.
bool is_about_the_session(ErrorCode code) {
  return code == ErrorCode::kFetchSessionIdNotFound ||
         code == ErrorCode::kInvalidFetchSessionEpoch ||
         code == ErrorCode::kFetchSessionTopicIdError;
}

// The number of partitions that have records, and at least 1.
size_t sharers(const protocol::FetchResponse& response) {
  size_t count = 0;
  for (const auto& topic : response.responses)
    for (const auto& part : topic.partitions) count += part.records.size_bytes() > 0 ? 1 : 0;
  return std::max<size_t>(count, 1);
}

}  // namespace

Consumer::Consumer(Cluster& cluster, ConsumerOptions options, ClientObserver* observer)
    : cluster_(cluster), runtime_(cluster.runtime()), options_(options), observer_(observer) {}

Consumer::~Consumer() = default;

void Consumer::close(Task& task) {
  scope_.cancel();
  scope_.join(task);
}

Consumer::Partition* Consumer::find(const TopicPartition& of) const {
  const auto place = partitions_.find(of);
  return place == partitions_.end() ? nullptr : place->second.get();
}

void Consumer::assign(const TopicPartition& from, StartAt at) {
  auto made = std::make_unique<Partition>(from, cluster_.backoff());
  made->generation = ++generation_;
  made->start = at;
  made->first_found = first_found(from);
  if (at.kind == StartAt::kOffset) made->position = Offset(at.value);
  made->read_epoch = at.epoch;
  made->read_epoch_from = made->position - 1;
  partitions_[from] = std::move(made);
  scratch_.unfinished().clear();  // A stream at the old position would keep its memory for ever.
}

void Consumer::unassign(const TopicPartition& from) {
  partitions_.erase(from);
  scratch_.unfinished().clear();
}

Offset Consumer::position(const TopicPartition& of) const {
  const Partition* p = find(of);
  if (p == nullptr) return kNoOffset;
  const TopicView* topic = cluster_.find_topic(of.topic);
  return topic != nullptr && differ(topic->id, p->topic_id) ? kNoOffset : p->position;
}

int32_t Consumer::epoch_before(const TopicPartition& of, Offset offset) const {
  const Partition* p = find(of);
  return p != nullptr && p->read_epoch_from < offset && offset <= position(of) ? p->read_epoch : -1;
}

Offset Consumer::first_found(const TopicPartition& of) const {
  const Partition* p = find(of);
  return p == nullptr ? kNoOffset : p->first_found;
}

Offset Consumer::high_watermark(const TopicPartition& of) const {
  const Partition* p = find(of);
  return p == nullptr ? kNoOffset : p->high_watermark;
}

std::optional<TopicPartition> Consumer::oversized() const {
  for (const auto& [from, p] : partitions_)
    if (p->position != kNoOffset && p->oversized_at == p->position) return from;
  return std::nullopt;
}

Result<std::vector<Polled>> Consumer::poll(Task& task, Instant deadline) {
  for (;;) {
    std::vector<Polled> out;
    while (!arrived_.empty() && !postponed_) {
      const auto fetch = std::move(arrived_.front());
      arrived_.erase(arrived_.begin());
      const UnfinishedStreams::Pausing pausing(scratch_.unfinished(), [&task] { give_way(task); });
      const Result<> taken = take(*fetch, out);
      if (!taken) postponed_ = taken.error();
    }
    if (!out.empty()) return out;
    if (postponed_) {
      Error error = *std::move(postponed_);
      postponed_.reset();
      return std::unexpected(std::move(error));
    }
    TRY(prepare(task));
    if (!arrived_.empty()) continue;
    if (runtime_.now() >= deadline) return out;
    Instant next = deadline;
    for (const auto& [from, p] : partitions_)
      if (!p->fetching && !p->queued)
        next = std::min(next, std::max(p->resume_at, runtime_.now() + 1_ms));
    const Result<> woken = arrival_.wait(task, next);
    if (!woken && woken.error().code == Errc::kCancelled) return std::unexpected(woken.error());
  }
}

// Brings every partition as far as it can go without its next records: a place to read from that
// its leader agrees with, and a fetch on its way. A partition that fails does not keep the
// others from being fetched, so the first error is returned last.
Result<> Consumer::prepare(Task& task) {
  std::map<BrokerId, std::vector<Partition*>> ready;
  Result<> result;
  const Partition* missing = nullptr;
  for (const auto& [from, place] : partitions_) {
    Partition& p = *place;
    p.queued = false;
    if (p.fetching || p.resume_at > runtime_.now()) continue;
    if (missing != nullptr && missing->from.topic == from.topic) {
      p.resume_at = missing->resume_at;  // The later partitions of its topic are missing too.
      continue;
    }
    const Instant deadline = runtime_.now() + attempt_time(cluster_);
    const auto leader = cluster_.leader(task, from, deadline);
    Result<> prepared =
        leader ? follow_topic(p, leader->topic_id) : std::unexpected(leader.error());
    if (prepared && p.position == kNoOffset)
      prepared = find_start(task, p, *leader, deadline);
    else if (prepared && leader->epoch > p.leader_epoch)
      prepared = validate(task, p, *leader, deadline);
    if (!prepared) {
      p.resume_at = runtime_.now() + p.pause.next();
      const Errc why = prepared.error().code;
      if (why == Errc::kCancelled) return prepared;
      if (why == Errc::kNotFound && !leader) missing = &p;
      const bool final = why == Errc::kNotFound || why == Errc::kInvalid ||
                         why == Errc::kOutOfRange || why == Errc::kRefused;
      if (final && result) result = prepared;
      if (!final) cluster_.forget_leader(from, leader ? leader->epoch : p.leader_epoch);
      continue;
    }
    p.queued = on_their_way_.contains(leader->broker);
    if (p.position != kNoOffset && !p.queued) ready[leader->broker].push_back(&p);
  }
  for (const auto& [broker, partitions] : ready) {
    auto connection = cluster_.connect(task, broker, runtime_.now() + attempt_time(cluster_));
    if (connection) {
      start_fetch(*connection, broker, partitions);
      continue;
    }
    if (connection.error().code == Errc::kCancelled) return std::unexpected(connection.error());
    for (Partition* p : partitions) doubt(*p, p->leader_epoch);
    if (connection.error().code == Errc::kRefused) result = std::unexpected(connection.error());
  }
  return result;
}

Result<> Consumer::follow_topic(Partition& p, const TopicId& id) {
  if (differ(id, p.topic_id)) {
    const auto left = decltype(p.other){p.topic_id, p.position, p.read_epoch};
    TRY(lose_place(
        p, StartAt::start(),
        {Errc::kOutOfRange, fmt::format("topic {} was deleted and created again", p.from.topic)}));
    if (p.other.topic_id == id && p.other.position != kNoOffset) {
      p.position = p.other.position;
      p.read_epoch = p.other.read_epoch;
      p.read_epoch_from = p.position - 1;
      p.lost.reset();
    }
    p.other = left;
    p.leader_epoch = -1;
    p.high_watermark = kNoOffset;
  }
  if (!id.is_zero()) p.topic_id = id;
  return {};
}

Result<> Consumer::find_start(Task& task, Partition& p, const LeaderView& leader,
                              Instant deadline) {
  const int64_t time = p.start.kind == StartAt::kTime    ? p.start.value
                       : p.start.kind == StartAt::kStart ? protocol::ListOffsetsTimestamp::kEarliest
                                                         : protocol::ListOffsetsTimestamp::kLatest;
  const auto connection = cluster_.connect(task, leader.broker, deadline);
  if (!connection) return without_connection(connection.error());
  const Result<Offset> found =
      list_offset(task, **connection, p.from, leader.epoch, time,
                  options_.isolation == protocol::IsolationLevel::kReadCommitted, deadline);
  if (!found) return as_retriable(found.error());
  if (*found == kNoOffset && p.start.kind == StartAt::kTime) {
    // No record is that recent, so start at the end.
    p.start = StartAt::end();
    return find_start(task, p, leader, deadline);
  }
  p.position = *found;
  if (p.first_found == kNoOffset) p.first_found = *found;
  p.leader_epoch = leader.epoch;
  p.pause.reset();
  if (p.lost && observer_ != nullptr)
    observer_->on_reset(p.from, p.lost->first, p.position, p.lost->second);
  p.lost.reset();
  return {};
}

// A new leader may lack what an old one gave away, if the log was allowed to lose it (KIP-320):
// then reading on at the same number would skip other records in silence.
Result<> Consumer::validate(Task& task, Partition& p, const LeaderView& leader, Instant deadline) {
  // An epoch that was committed for a restored or mirrored topic may be one that it never had.
  if (p.leader_epoch < 0 && p.read_epoch > leader.epoch && p.start.epoch >= 0) p.read_epoch = -1;
  if (p.read_epoch < 0 || p.read_epoch == leader.epoch) {
    p.leader_epoch = leader.epoch;
    return {};
  }
  protocol::OffsetForLeaderEpochRequest request;
  request.replica_id = kNoBroker;
  auto& topic = request.topics.emplace_back();
  topic.topic = p.from.topic;
  auto& part = topic.partitions.emplace_back();
  part.partition = p.from.partition;
  part.current_leader_epoch = leader.epoch;
  part.leader_epoch = p.read_epoch;
  const auto connection = cluster_.connect(task, leader.broker, deadline);
  if (!connection) return without_connection(connection.error());
  const auto answer = TRY((*connection)->call(task, request, deadline));
  if (answer.topics.size() != 1 || answer.topics[0].partitions.size() != 1)
    return mismatched_response("OffsetForLeaderEpoch");
  const auto& end = answer.topics[0].partitions[0];
  if (end.error_code != ErrorCode::kNone)
    return fail(is_denial(end.error_code) ? Errc::kRefused : Errc::kUnavailable,
                kafka_error(end.error_code, p.from.text()));
  p.pause.reset();
  p.leader_epoch = leader.epoch;
  if (end.end_offset >= p.position) return {};
  const Error why{Errc::kOutOfRange,
                  fmt::format("{}: the log was truncated: epoch {} now ends at offset {}, and the "
                              "consumer had read up to {}",
                              p.from.text(), p.read_epoch, end.end_offset.value, p.position.value),
                  Cause::kLogTruncated};
  if (end.end_offset == kNoOffset) return lose_place(p, options_.reset_start(), why);
  if (options_.reset == ResetTo::kFail) return std::unexpected(why);
  if (observer_ != nullptr) observer_->on_reset(p.from, p.position, end.end_offset, why);
  p.position = end.end_offset;
  p.read_epoch = end.leader_epoch;
  p.read_epoch_from = p.position - 1;
  return {};
}

Result<> Consumer::lose_place(Partition& p, StartAt then, const Error& why) {
  if (options_.reset == ResetTo::kFail) return std::unexpected(why);
  p.lost = {p.position, why};
  p.position = kNoOffset;
  p.read_epoch = -1;
  p.oversized_at = kNoOffset;
  p.start = then;
  return {};
}

void Consumer::doubt(Partition& p, int32_t epoch) {
  cluster_.forget_leader(p.from, epoch);
  p.resume_at = runtime_.now() + p.pause.next();
}

void Consumer::start_fetch(const std::shared_ptr<KafkaConnection>& connection, BrokerId broker,
                           const std::vector<Partition*>& partitions) {
  auto fetch = std::make_shared<Fetch>();
  fetch->broker = broker;
  FetchQuery query(
      {.max = static_cast<ByteCount>(options_.max_bytes),
       .wait = options_.wait_max,
       .min_bytes = options_.min_bytes,
       .committed_only = options_.isolation == protocol::IsolationLevel::kReadCommitted});
  protocol::FetchRequest& request = query.request();
  bool all_have_ids = true;
  for (Partition* p : partitions) {
    const TopicId id = p->topic_id;
    all_have_ids = all_have_ids && !id.is_zero();
    query.add({p->from, id, p->leader_epoch, p->position,
               static_cast<ByteCount>(options_.partition_max_bytes)});
    fetch->asked.push_back({p->from, id, p->generation, p->position, p->leader_epoch});
  }
  const auto version =
      connection->version_of(protocol::ApiKey::kFetch, all_have_ids ? INT16_MAX : kLastFetchByName);
  Result<std::shared_ptr<PendingAnswer>> pending = std::shared_ptr<PendingAnswer>();
  if (version) {
    sessions_[broker].shorten(request, *version);
    fetch->whole = request.session_epoch <= 0;
    pending = connection->submit(request, *version);
  } else {
    pending = std::unexpected(version.error());
  }
  if (!pending) {
    for (Partition* p : partitions) doubt(*p, p->leader_epoch);
    return;
  }
  for (Partition* p : partitions) p->fetching = true;
  on_their_way_[broker] = fetch;
  const Instant deadline = runtime_.now() + options_.wait_max + options_.request_timeout;
  runtime_.spawn(
      scope_, "client/fetch", [this, fetch, connection, pending = *pending, deadline](Task& t) {
        fetch->answer = connection->receive<protocol::FetchResponse>(t, *pending, deadline);
        fetch->memory = std::move(pending->memory);
        arrived_.push_back(fetch);
        arrival_.notify_all();
      });
}

Result<> Consumer::take(const Fetch& fetch, std::vector<Polled>& out) {
  on_their_way_.erase(fetch.broker);
  FetchSession& session = sessions_[fetch.broker];
  if (fetch.answer) session.hear(*fetch.answer);
  const bool answered = fetch.answer && fetch.answer->error_code == ErrorCode::kNone;
  const bool asked_in_vain =
      fetch.answer && !fetch.whole && is_about_the_session(fetch.answer->error_code);
  for (const auto& asked : fetch.asked) {
    Partition* p = find(asked.from);
    if (p != nullptr && p->generation == asked.generation) p->fetching = false;
  }
  std::optional<Error> first_error;
  if (!fetch.answer && fetch.answer.error().cause == Cause::kMemoryLimit)
    first_error = fetch.answer.error();
  const size_t share =
      std::min(options_.held_bytes_max, kFetchedBytesMax) / (answered ? sharers(*fetch.answer) : 1);
  if (fetch.answer)
    for (const auto& node : fetch.answer->node_endpoints)
      cluster_.learn_broker(node.node_id, {node.host, static_cast<uint16_t>(node.port)}, node.rack);
  for (const auto& asked : fetch.asked) {
    Partition* p = find(asked.from);
    if (p == nullptr || p->generation != asked.generation) continue;
    const protocol::FetchResponse::Partition* part = nullptr;
    if (answered) {
      for (const auto& topic : fetch.answer->responses) {
        if (topic.topic_id.is_zero() ? topic.topic != asked.from.topic
                                     : topic.topic_id != asked.topic_id)
          continue;
        for (const auto& candidate : topic.partitions)
          if (candidate.partition_index == asked.from.partition) part = &candidate;
      }
    }
    if (part != nullptr) {
      const Result<> taken =
          take_partition(*p, asked.position, asked.leader_epoch, *fetch.answer, *part, share, out);
      if (!taken && !first_error) first_error = taken.error();
      continue;
    }
    if (asked_in_vain) continue;
    // A full response lists every partition, so nothing is known of one that it omits.
    const Offset told =
        session.high_watermark(asked.from.topic, asked.topic_id, asked.from.partition);
    if (!answered || told == kNoOffset) {
      doubt(*p, asked.leader_epoch);
      continue;
    }
    // An omitted partition counts as a response without records. A newly assigned partition still
    // needs its high watermark.
    p->pause.reset();
    p->high_watermark = told;
  }
  if (first_error) return std::unexpected(*std::move(first_error));
  return {};
}

Result<> Consumer::take_partition(Partition& p, Offset asked, int32_t asked_epoch,
                                  const protocol::FetchResponse& response,
                                  const protocol::FetchResponse::Partition& part,
                                  size_t held_bytes_max, std::vector<Polled>& out) {
  const ErrorCode code = part.error_code;
  if (code == ErrorCode::kOffsetOutOfRange) {
    const Error why = kafka_error(
        code,
        fmt::format("{} at offset {}: the log begins at {} and can be read up to {}", p.from.text(),
                    asked.value, part.log_start_offset.value, part.high_watermark.value));
    const Result<> moved = lose_place(p, options_.reset_start(), why);
    if (!moved) p.resume_at = runtime_.now() + p.pause.next();
    return moved;
  }
  const Result<Page> page = page_of(response, part, p.from.topic, asked,
                                    options_.isolation == protocol::IsolationLevel::kReadCommitted);
  if (!page) {
    cluster_.learn_leader(p.from, part.current_leader.leader_id, part.current_leader.leader_epoch);
    doubt(p, asked_epoch);
    if (protocol::is_retriable(code)) return {};
    return std::unexpected(page.error());
  }

  auto fetched = read_fetched(page->batches, asked, page->aborted, &scratch_, held_bytes_max,
                              kNoEnd, cluster_.memory());
  p.oversized_at = !fetched && fetched.error().code == Errc::kTooLarge ? asked : kNoOffset;
  if (!fetched) {
    p.resume_at = runtime_.now() + p.pause.next();
    return fail(fetched.error(), p.from.text());
  }
  p.pause.reset();
  p.position = fetched->next;
  p.high_watermark = part.high_watermark;
  if (fetched->leader_epoch >= 0 && fetched->leader_epoch != p.read_epoch) {
    p.read_epoch = fetched->leader_epoch;
    const auto first =
        std::ranges::find(fetched->records, p.read_epoch, &ConsumedRecord::leader_epoch);
    p.read_epoch_from = first == fetched->records.end() ? p.position - 1 : first->offset;
  }
  if (observer_ != nullptr)
    observer_->on_poll(p.from, asked, fetched->next, fetched->records, part.high_watermark,
                       part.log_start_offset);
  if (!fetched->records.empty())
    out.push_back({p.from, std::move(fetched->records), part.high_watermark, p.position});
  return {};
}

}  // namespace taffrail::client
