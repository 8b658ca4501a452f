#include "client/producer/producer.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "client/producer/produce_batch.h"
#include "protocol/messages/init_producer_id.h"
#include "protocol/messages/produce.h"

namespace taffrail::client {

using protocol::ErrorCode;

struct Producer::Partition {
  explicit Partition(TopicPartition t, Backoff b) : to(std::move(t)), pause(b) {}

  TopicPartition to;
  /// Unsettled batches in send() order: sent ones, waiting ones, then the open one.
  std::deque<std::shared_ptr<Batch>> queue;
  uint32_t in_flight = 0;
  /// An attempt failed: nothing is sent until nothing is in flight, and `resume_at` has come.
  bool recovering = false;
  Instant resume_at;
  Backoff pause;
  /// A batch with a sequence number failed, so later batches need a new epoch.
  bool hole = false;
  std::optional<std::pair<ProducerId, ProducerEpoch>> identity;
  Sequence next{0};
  /// The leader has accepted a batch of this identity. Until then only one batch is in flight,
  /// because a broker accepts any sequence from an unknown producer. If the first of two batches
  /// were refused, the second would be written before it.
  bool established = false;
  int64_t acked = 0;  ///< The number of records that were acknowledged.

  /// Kept while batches are in flight, so that later batches cannot overtake them on another
  /// connection.
  std::shared_ptr<KafkaConnection> connection;
  LeaderView leader;
  WaitQueue changed;
};

namespace {

// Whether the batch may have been written despite this error. That holds for every error except
// those that brokers return before the append.
bool may_have_written(ErrorCode code) {
  switch (code) {
    case ErrorCode::kCorruptMessage:
    case ErrorCode::kUnknownTopicOrPartition:
    case ErrorCode::kUnknownTopicId:
    case ErrorCode::kInconsistentTopicId:
    case ErrorCode::kLeaderNotAvailable:
    case ErrorCode::kMessageTooLarge:
    case ErrorCode::kInvalidTopicException:
    case ErrorCode::kRecordListTooLarge:
    case ErrorCode::kNotEnoughReplicas:
    case ErrorCode::kInvalidRequiredAcks:
    case ErrorCode::kTopicAuthorizationFailed:
    case ErrorCode::kClusterAuthorizationFailed:
    case ErrorCode::kInvalidTimestamp:
    case ErrorCode::kUnsupportedVersion:
    case ErrorCode::kInvalidRequest:
    case ErrorCode::kUnsupportedForMessageFormat:
    case ErrorCode::kPolicyViolation:
    case ErrorCode::kOutOfOrderSequenceNumber:
    case ErrorCode::kInvalidProducerEpoch:
    case ErrorCode::kProducerFenced:
    case ErrorCode::kInvalidTxnState:
    case ErrorCode::kInvalidProducerIdMapping:
    case ErrorCode::kConcurrentTransactions:
    case ErrorCode::kTransactionAbortable:
    case ErrorCode::kTransactionalIdAuthorizationFailed:
    case ErrorCode::kUnknownProducerId:
    case ErrorCode::kUnsupportedCompressionType:
    case ErrorCode::kInvalidRecord:
      return false;
    default:
      return true;
  }
}

}  // namespace

Producer::Producer(Cluster& cluster, ProducerOptions options, ClientObserver* observer)
    : cluster_(cluster), runtime_(cluster.runtime()), options_(options), observer_(observer) {
  CHECK(!options_.idempotent || options_.acks == -1, "idempotence requires acks=all");
  CHECK(options_.in_flight_max > 0);
  CHECK(!options_.idle_max || !is_transactional());
  // Brokers remember five batches per producer: with six in flight, a duplicate could go unnoticed.
  if (options_.idempotent) options_.in_flight_max = std::min(options_.in_flight_max, 5u);
}

Producer::~Producer() = default;

Producer::Partition& Producer::partition_of(const TopicPartition& to) {
  auto& place = partitions_[to];
  if (!place) {
    place = std::make_unique<Partition>(to, cluster_.backoff());
    runtime_.spawn(scope_, "client/produce " + to.text(),
                   [this, p = place.get()](Task& task) { run_partition(task, *p); });
  }
  return *place;
}

int32_t Producer::choose_partition(const std::string& topic, const Record& record, int32_t count) {
  if (record.key) return partition_of_key(*record.key, count);
  const auto [place, fresh] = sticky_.try_emplace(topic, 0);
  if (fresh || place->second >= count)
    place->second = static_cast<int32_t>(runtime_.random().below(static_cast<uint64_t>(count)));
  return place->second;
}

std::shared_ptr<Producer::Batch> Producer::batch_for(Partition& p, size_t record_bytes) {
  if (!p.queue.empty() && p.queue.back()->state == Batch::kOpen) {
    Batch& open = *p.queue.back();
    if (open.builder.size_bytes() + record_bytes <= options_.batch_bytes) return p.queue.back();
    open.state = Batch::kWaiting;
    sticky_.erase(p.to.topic);
  }
  const Instant now = runtime_.now();
  auto batch = std::make_shared<Batch>(p.to, options_.codec, &scratch_, is_transactional());
  batch->send_at = now + options_.linger;
  batch->expires = now + options_.delivery_timeout;
  p.queue.push_back(batch);
  p.changed.notify_all();
  return batch;
}

Result<Delivery> Producer::send(Task& task, const std::string& topic,
                                std::optional<int32_t> partition, Record record, uint64_t id,
                                Instant deadline) {
  if (closed_) return fail(Errc::kClosed, "the producer was closed");
  const Instant known_by = std::min(deadline, runtime_.now() + options_.delivery_timeout);
  const int32_t count =
      TRY(cluster_.partition_count(task, topic, known_by, options_.create_topics));
  if (count == 0) return fail(Errc::kUnavailable, fmt::format("topic {} has no partitions", topic));
  if (partition && (*partition < 0 || *partition >= count))
    return fail(Errc::kInvalid,
                fmt::format("topic {} has {} partitions, so partition {} does not exist", topic,
                            count, *partition));

  const size_t bytes = Batch::record_bytes(record);
  while (!closed_ && buffered_ > 0 && buffered_ + bytes > options_.buffer_bytes)
    TRY(space_.wait(task, deadline));
  if (closed_) return fail(Errc::kClosed, "the producer was closed");

  const TopicPartition to{topic, partition ? *partition : choose_partition(topic, record, count)};
  return add(partition_of(to), record, id);
}

Delivery Producer::add(Partition& p, const Record& record, uint64_t id) {
  const size_t bytes = Batch::record_bytes(record);
  const auto batch = batch_for(p, bytes);
  buffered_ += bytes;
  ++counts_.sent;
  if (observer_ != nullptr) observer_->on_send(id, p.to, record);
  batch->add(record, record.timestamp_ms.value_or(runtime_.wall_now().ms), id, bytes);
  if (batch->builder.size_bytes() >= options_.batch_bytes) {
    batch->state = Batch::kWaiting;
    sticky_.erase(p.to.topic);
    p.changed.notify_all();
  }
  Delivery delivery;
  delivery.batch_ = batch;
  delivery.index_ = batch->builder.record_count() - 1;
  return delivery;
}

bool Producer::has_space(const std::string& topic, size_t bytes) const {
  const ByteCount share = options_.buffer_bytes / 4;
  if (buffered_ == 0 || buffered_ + bytes <= share) return true;
  if (buffered_ + bytes > options_.buffer_bytes) return false;
  ByteCount held = 0;
  for (auto p = partitions_.lower_bound({topic, 0});
       p != partitions_.end() && p->first.topic == topic; ++p)
    for (const auto& batch : p->second->queue) held += batch->buffered;
  return held == 0 || held + bytes <= share;
}

Result<std::vector<Delivery>> Producer::send_together(Task& task, const std::string& topic,
                                                      std::span<const PlacedRecord> records,
                                                      Instant deadline) {
  size_t bytes = 0;
  for (const PlacedRecord& each : records) bytes += Batch::record_bytes(each.record);
  while (!closed_ && !has_space(topic, bytes)) TRY(space_.wait(task, deadline));
  if (closed_) return fail(Errc::kClosed, "the producer was closed");

  const auto close_batch = [](Partition& p) {
    if (p.queue.empty() || p.queue.back()->state != Batch::kOpen) return;
    p.queue.back()->state = Batch::kWaiting;
    p.changed.notify_all();
  };
  std::map<int32_t, Partition*> used;
  std::vector<Delivery> deliveries;
  deliveries.reserve(records.size());
  for (const PlacedRecord& each : records) {
    Partition*& p = used[each.partition];
    if (p == nullptr) {
      p = &partition_of({topic, each.partition});
      close_batch(*p);
    }
    deliveries.push_back(add(*p, each.record, 0));
    deliveries.back().batch_->expires = deadline;
  }
  for (const auto& [index, p] : used) close_batch(*p);
  return deliveries;
}

// If the partition is used again, it begins at sequence 0. Under a producer id that it has used
// before, the leader would take its batches for duplicates, so it must get a new id.
void Producer::forget(const Partition& p) {
  identity_.reset();
  sticky_.erase(p.to.topic);
  partitions_.erase(partitions_.find(p.to));
}

void Producer::run_partition(Task& task, Partition& p) {
  while (!task.cancelled()) {
    give_up_expired(p);
    const Result<> sent = send_ready(task, p);
    if (!sent && sent.error().code == Errc::kCancelled) return;
    if (!sent) {
      // No leader is reachable. Queued batches report this error if they expire.
      for (const auto& batch : p.queue) batch->last_error = sent.error();
      const Errc code = sent.error().code;
      const bool hopeless =
          code == Errc::kNotFound || code == Errc::kInvalid || code == Errc::kRefused;
      while (hopeless && p.in_flight == 0 && !p.queue.empty())
        give_up(p, p.queue.front(), sent.error());
      p.recovering = true;
      p.resume_at = runtime_.now() + p.pause.next();
    }
    if (next_event(p) <= runtime_.now()) continue;
    const bool idle = options_.idle_max && p.queue.empty();
    const Result<> woken =
        p.changed.wait(task, idle ? runtime_.now() + *options_.idle_max : next_event(p));
    if (!woken && woken.error().code == Errc::kCancelled) return;
    if (!woken && idle && p.queue.empty()) return forget(p);
  }
}

uint32_t Producer::window(const Partition& p) const {
  return options_.idempotent && !p.established ? 1 : options_.in_flight_max;
}

Instant Producer::next_event(const Partition& p) const {
  const auto waiting = std::find_if(p.queue.begin(), p.queue.end(),
                                    [](const auto& b) { return b->state != Batch::kInFlight; });
  if (waiting == p.queue.end()) return Instant::never();
  const Instant expires = (*waiting)->expires;
  if (p.recovering) return p.in_flight > 0 ? expires : std::min(expires, p.resume_at);
  if (p.in_flight >= window(p)) return expires;
  // As in send_ready(), the requests that fail put the partition into recovery.
  if (p.in_flight > 0 && !p.connection->is_open()) return expires;
  return (*waiting)->state == Batch::kOpen ? std::min(expires, (*waiting)->send_at)
                                           : runtime_.now();
}

Result<> Producer::send_ready(Task& task, Partition& p) {
  for (;;) {
    if (p.recovering) {
      if (p.in_flight > 0 || runtime_.now() < p.resume_at) return {};
      close_hole(p);
      p.recovering = false;
      p.connection.reset();
    }
    const auto at = std::find_if(p.queue.begin(), p.queue.end(),
                                 [](const auto& b) { return b->state != Batch::kInFlight; });
    if (at == p.queue.end() || p.in_flight >= window(p)) return {};
    const std::shared_ptr<Batch> batch = *at;
    if (batch->state == Batch::kOpen && runtime_.now() < batch->send_at) return {};

    // Both wait, and responses may arrive meanwhile, so the loop starts again afterwards.
    if (options_.idempotent && !p.identity) {
      TRY(identify(task, p, batch->expires));
      continue;
    }
    if (!p.connection || !p.connection->is_open()) {
      if (p.in_flight > 0) return {};  // Their responses fail too, and start the recovery.
      TRY(find_leader(task, p, batch->expires));
      continue;
    }
    transmit(p, batch);
  }
}

Result<> Producer::find_leader(Task& task, Partition& p, Instant deadline) {
  p.leader = TRY(cluster_.leader(task, p.to, deadline, options_.create_topics));
  auto connection = cluster_.connect(task, p.leader.broker, deadline);
  if (!connection) {
    // A leader that cannot be reached may have been replaced.
    cluster_.forget_leader(p.to, p.leader.epoch);
    const Error& why = connection.error();
    const bool final = why.code == Errc::kCancelled || why.code == Errc::kRefused;
    return fail(final ? why.code : Errc::kUnavailable, why);
  }
  p.connection = *std::move(connection);
  return {};
}

Result<> Producer::identify(Task& task, Partition& p, Instant deadline) {
  const auto lock = TRY(identifying_.lock(task, deadline));
  if (!identity_ && is_transactional())
    return fail(
        Errc::kInvalid,
        "the producer's transaction has ended, or another producer took over its transactional id");
  if (!identity_) {
    protocol::InitProducerIdRequest request;
    request.transaction_timeout_ms = 60'000;
    const auto answer = TRY(cluster_.call_any(task, request, deadline));
    TRY(check_code(answer.error_code, "InitProducerId"));
    identity_ = {answer.producer_id, answer.producer_epoch};
  }
  p.identity = identity_;
  // Sequences restart at 0 in a new epoch of a known producer.
  p.next = identity_->second == ProducerEpoch(0) && !is_transactional() ? options_.first_sequence
                                                                        : Sequence(0);
  p.established = false;
  return {};
}

void Producer::transmit(Partition& p, const std::shared_ptr<Batch>& batch) {
  if (options_.idempotent && batch->sequence == kNoSequence) {
    batch->sequence = p.next;
    Offset expected(0);
    if (options_.conditional) {
      expected = Offset(p.acked);
      for (auto earlier = p.queue.begin(); *earlier != batch; ++earlier)
        expected = expected + (*earlier)->count();
    }
    batch->finish(p.identity->first, p.identity->second, p.next, expected);
    p.next = increment(p.next, batch->count());
  } else if (!options_.idempotent) {
    batch->finish(kNoProducer, ProducerEpoch(-1), kNoSequence);
  }

  protocol::ProduceRequest request;
  if (is_transactional()) request.transactional_id = options_.transactional_id;
  request.acks = options_.acks;
  request.timeout_ms =
      static_cast<int32_t>(std::min<int64_t>(options_.request_timeout.ms(), INT32_MAX));
  auto& topic = request.topic_data.emplace_back();
  topic.name = p.to.topic;
  topic.topic_id = p.leader.topic_id;
  auto& part = topic.partition_data.emplace_back();
  part.index = p.to.partition;
  part.records = protocol::Records(batch->bytes);

  // Version 13 names topics by id only.
  const int16_t version_max =
      std::min<int16_t>(options_.produce_version_max, p.leader.topic_id.is_zero() ? 12 : INT16_MAX);
  const auto version = p.connection->version_of(protocol::ApiKey::kProduce, version_max);
  if (!version) return give_up(p, batch, version.error());
  auto pending = p.connection->submit(request, *version, options_.acks != 0);
  if (!pending) return retry(p, batch, pending.error());

  batch->state = Batch::kInFlight;
  if (batch->attempts++ > 0) ++counts_.retries;
  ++counts_.requests;
  ++p.in_flight;
  const Instant deadline = runtime_.now() + options_.request_timeout;
  // The fiber holds the connection: the pool may replace it before the answer is given up.
  runtime_.spawn(
      scope_, "client/answer " + p.to.text(),
      [this, &p, batch, pending = *pending, connection = p.connection, deadline](Task& t) {
        Result<protocol::ProduceResponse> answer = protocol::ProduceResponse();
        if (options_.acks == 0) {
          const Result<> sent = pending->done.wait(t, deadline);
          if (!sent)
            answer = std::unexpected(sent.error());
          else if (!pending->frame)
            answer = std::unexpected(pending->frame.error());
        } else {
          answer = connection->receive<protocol::ProduceResponse>(t, *pending, deadline);
        }
        --p.in_flight;
        batch->state = Batch::kWaiting;
        on_answer(p, batch, answer);
        p.changed.notify_all();
      });
}

void Producer::on_answer(Partition& p, const std::shared_ptr<Batch>& batch,
                         const Result<protocol::ProduceResponse>& answer) {
  if (options_.acks == 0) {
    batch->may_be_in_log = true;
    if (answer)
      return give_up(
          p, batch,
          {Errc::kUnavailable, "the batch was sent with acks=0, so its outcome is unknown"});
    p.recovering = true;
    p.resume_at = runtime_.now() + p.pause.next();
    cluster_.forget_leader(p.to, p.leader.epoch);
    return give_up(p, batch, answer.error());
  }
  if (!answer) {
    batch->may_be_in_log = true;
    return retry(p, batch, answer.error());
  }
  for (const auto& node : answer->node_endpoints)
    cluster_.learn_broker(node.node_id, {node.host, static_cast<uint16_t>(node.port)}, node.rack);
  for (const auto& topic : answer->responses) {
    for (const auto& part : topic.partition_responses) {
      if (part.index != p.to.partition) continue;
      if (part.error_code == ErrorCode::kNone) return acknowledge(p, batch, part.base_offset);
      cluster_.learn_leader(p.to, part.current_leader.leader_id, part.current_leader.leader_epoch);
      batch->faulty.clear();
      for (const auto& record : part.record_errors) batch->faulty.push_back(record.batch_index);
      // A broker that checks only the latest timestamp of a batch names no record.
      if (part.error_code == ErrorCode::kInvalidTimestamp && batch->faulty.empty())
        batch->faulty = {batch->newest.second};
      return on_refused(p, batch, part.error_code, part.error_message.value_or(""));
    }
  }
  batch->may_be_in_log = true;
  retry(p, batch, {Errc::kCorrupt, "the partition is missing from the Produce response"});
}

void Producer::on_refused(Partition& p, const std::shared_ptr<Batch>& batch, ErrorCode code,
                          std::string_view message) {
  Error why = kafka_error(code, {}, message);
  // The batch is already in the log, at an offset that the broker has forgotten.
  if (code == ErrorCode::kDuplicateSequenceNumber) return acknowledge(p, batch, kNoOffset);
  if (may_have_written(code)) batch->may_be_in_log = true;
  // An earlier batch is pending or failed, so this sequence error is expected. Retry.
  if (code == ErrorCode::kOutOfOrderSequenceNumber && (p.hole || p.queue.front() != batch))
    return retry(p, batch, std::move(why));
  if (code == ErrorCode::kInvalidProducerEpoch || code == ErrorCode::kProducerFenced ||
      code == ErrorCode::kUnknownProducerId) {
    // The broker has a different state for this producer id, so a new id is needed.
    if (p.identity && identity_ == p.identity) identity_.reset();
    p.identity.reset();
    return give_up(p, batch, why);
  }
  if (protocol::is_retriable(code)) return retry(p, batch, std::move(why));
  give_up(p, batch, why);
}

void Producer::retry(Partition& p, const std::shared_ptr<Batch>& batch, Error why) {
  batch->last_error = why;
  cluster_.forget_leader(p.to, p.leader.epoch);
  if (std::cmp_greater(batch->attempts, options_.retries_max)) give_up(p, batch, why);
  if (p.recovering) return;
  p.recovering = true;
  p.resume_at = runtime_.now() + p.pause.next();
}

void Producer::give_up_expired(Partition& p) {
  for (;;) {
    const auto expired = std::find_if(p.queue.begin(), p.queue.end(), [&](const auto& b) {
      return b->state != Batch::kInFlight && b->expires <= runtime_.now();
    });
    if (expired == p.queue.end()) return;
    const std::shared_ptr<Batch> batch = *expired;
    const std::string reason =
        batch->last_error ? batch->last_error->text() : "the batch was never sent";
    give_up(p, batch,
            {Errc::kTimedOut, fmt::format("not delivered to {} in {} s: {}", p.to.text(),
                                          options_.delivery_timeout.ms() / 1000, reason)});
  }
}

// Nothing is in flight. A batch that may be in the log under the old epoch fails, because sending
// it under the new epoch could duplicate it. The other batches get new sequence numbers.
void Producer::close_hole(Partition& p) {
  if (!p.hole) return;
  const auto batches = p.queue;
  // The transaction has failed, so sending more is useless.
  if (is_transactional()) {
    for (const auto& batch : batches)
      give_up(p, batch,
              batch->last_error.value_or(Error{Errc::kInvalid, "an earlier batch failed"}));
    p.hole = false;
    return;
  }
  for (const auto& batch : batches) {
    if (batch->sequence == kNoSequence) continue;
    if (batch->may_be_in_log)
      give_up(p, batch,
              batch->last_error.value_or(Error{Errc::kUnavailable, "an earlier batch failed"}));
    else
      batch->sequence = kNoSequence;
  }
  p.hole = false;
  p.next = Sequence(0);
  p.established = false;
  ++counts_.epochs;
  if (!p.identity) return;
  if (p.identity->second.value < INT16_MAX) {
    ++p.identity->second.value;
    return;
  }
  if (identity_ && identity_->first == p.identity->first) identity_.reset();
  p.identity.reset();
}

void Producer::settle(Partition& p, const std::shared_ptr<Batch>& batch) {
  std::erase(p.queue, batch);
  buffered_ -= batch->buffered;
  batch->bytes = {};
  batch->state = Batch::kSettled;
  batch->done.set();
  space_.notify_all();
  p.changed.notify_all();
}

void Producer::acknowledge(Partition& p, const std::shared_ptr<Batch>& batch, Offset base) {
  p.pause.reset();
  p.established = true;
  p.acked += batch->count();
  batch->base = base;
  counts_.acked += batch->ids.size();
  if (observer_ != nullptr) {
    int64_t index = 0;
    for (const uint64_t id : batch->ids) {
      observer_->on_ack(id, p.to, base == kNoOffset ? kNoOffset : base + index);
      ++index;
    }
  }
  settle(p, batch);
}

// Takes `batch` by value: callers often pass the queue's own pointer, which is erased here.
void Producer::give_up(Partition& p, std::shared_ptr<Batch> batch, const Error& why) {
  if (batch->sequence != kNoSequence) {
    p.hole = true;
    if (!p.recovering) {
      p.recovering = true;
      p.resume_at = runtime_.now();
    }
  }
  // With acks=0, a batch that was sent counts as delivered.
  if (options_.acks == 0 && batch->may_be_in_log && why.code == Errc::kUnavailable)
    batch->base = kNoOffset;
  else
    batch->base = std::unexpected(why);
  (batch->may_be_in_log ? counts_.unknown : counts_.failed) += batch->ids.size();
  if (observer_ != nullptr) {
    for (const uint64_t id : batch->ids) {
      if (batch->may_be_in_log)
        observer_->on_unknown(id, p.to, why);
      else
        observer_->on_fail(id, p.to, why);
    }
  }
  settle(p, batch);
}

void Producer::set_identity(ProducerId id, ProducerEpoch epoch) {
  identity_ = {id, epoch};
  for (const auto& [to, p] : partitions_) {
    CHECK(p->queue.empty(), "a producer's identity changes only while it has no pending batches");
    p->identity.reset();
    p->hole = false;
  }
}

Result<> Producer::flush(Task& task, Instant deadline) {
  std::vector<std::shared_ptr<Batch>> unsettled;
  for (const auto& [to, p] : partitions_) {
    for (const auto& batch : p->queue) {
      if (batch->state == Batch::kOpen) batch->state = Batch::kWaiting;
      unsettled.push_back(batch);
    }
    p->changed.notify_all();
  }
  for (const auto& batch : unsettled) TRY(batch->done.wait(task, deadline));
  return {};
}

void Producer::close(Task& task) {
  closed_ = true;
  scope_.cancel();
  scope_.join(task);
  for (const auto& [to, p] : partitions_) {
    p->connection.reset();
    while (!p->queue.empty())
      give_up(*p, p->queue.front(), {Errc::kCancelled, "the producer was closed"});
  }
  space_.notify_all();
}

}  // namespace taffrail::client
