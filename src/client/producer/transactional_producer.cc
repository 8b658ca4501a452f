#include "client/producer/transactional_producer.h"

#include <algorithm>
#include <utility>

#include "client/consumer/group_offsets.h"
#include "client/retry.h"
#include "protocol/messages/add_offsets_to_txn.h"
#include "protocol/messages/add_partitions_to_txn.h"
#include "protocol/messages/end_txn.h"
#include "protocol/messages/init_producer_id.h"
#include "protocol/messages/txn_offset_commit.h"

namespace taffrail::client {

using protocol::ErrorCode;

namespace {

/// The outcome of a whole response is its first error.
ErrorCode code_of(const auto& answer) {
  if constexpr (requires { answer.results_by_topic_v3_and_below; }) {
    for (const auto& topic : answer.results_by_topic_v3_and_below)
      for (const auto& partition : topic.results_by_partition)
        if (partition.partition_error_code != ErrorCode::kNone)
          return partition.partition_error_code;
    return answer.error_code;
  } else if constexpr (requires { answer.topics; }) {
    for (const auto& topic : answer.topics)
      for (const auto& partition : topic.partitions)
        if (partition.error_code != ErrorCode::kNone) return partition.error_code;
    return ErrorCode::kNone;
  } else {
    return answer.error_code;
  }
}

ProducerOptions producing(const TransactionalOptions& options) {
  ProducerOptions producer = options.producer;
  producer.transactional_id = options.id;
  producer.idempotent = true;
  producer.acks = -1;
  if (options.version < 2) producer.produce_version_max = 11;
  return producer;
}

bool is_fenced(ErrorCode code) {
  return code == ErrorCode::kInvalidProducerEpoch || code == ErrorCode::kProducerFenced ||
         code == ErrorCode::kInvalidProducerIdMapping;
}

}  // namespace

TransactionalProducer::TransactionalProducer(Cluster& cluster, TransactionalOptions options,
                                             ClientObserver* observer)
    : cluster_(cluster),
      options_(std::move(options)),
      coordinator_(cluster, options_.id, protocol::CoordinatorType::kTransaction),
      producer_(cluster, producing(options_), observer) {}

TransactionalProducer::~TransactionalProducer() = default;

void TransactionalProducer::close(Task& task) {
  producer_.close(task);
  coordinator_.close(task);
  for (const auto& [group, link] : groups_) link->close(task);
}

// Retries while the coordinator is moving or the previous transaction is still ending.
template <class Request>
Result<typename Request::Response> TransactionalProducer::ask(Task& task, CoordinatorLink& link,
                                                              const Request& request,
                                                              Instant deadline,
                                                              int16_t version_max) {
  Backoff pause = cluster_.backoff();
  unanswered_ = false;
  for (;;) {
    const Instant by =
        std::min(deadline, cluster_.runtime().now() + options_.producer.request_timeout);
    auto answer = link.ask(task, request, by, version_max);
    Error why;
    if (!answer) {
      why = answer.error();
      if (!is_temporary(why, Repeat::kInSession)) return std::unexpected(std::move(why));
      unanswered_ = true;
    } else {
      const ErrorCode code = code_of(*answer);
      if (code == ErrorCode::kNone) return answer;
      why = kafka_error(code, options_.id);
      if (is_fenced(code) || is_denial(code)) return fail(Errc::kRefused, why);
      if (!link.moved(code) && !protocol::is_retriable(code)) return fail(Errc::kInvalid, why);
      // A coordinator that loses its leadership reports that even if its record is committed later.
      unanswered_ = unanswered_ || code == ErrorCode::kNotCoordinator ||
                    code == ErrorCode::kCoordinatorNotAvailable;
    }
    const Instant next = cluster_.runtime().now() + pause.next();
    if (next >= deadline) return std::unexpected(why.retold(Errc::kTimedOut, why.text()));
    TRY(cluster_.runtime().sleep_until(task, next));
  }
}

Result<> TransactionalProducer::init(Task& task, Instant deadline) {
  // Flush first: records in flight belong to the transaction that this call ends.
  TRY(producer_.flush(task, deadline));
  protocol::InitProducerIdRequest request;
  request.transactional_id = options_.id;
  request.transaction_timeout_ms = static_cast<int32_t>(options_.timeout.ms());
  const auto answer = TRY(ask(task, coordinator_, request, deadline, 4));
  id_ = answer.producer_id;
  epoch_ = answer.producer_epoch;
  producer_.set_identity(id_, epoch_);
  ready_ = true;
  open_ = used_ = false;
  return {};
}

Result<> TransactionalProducer::begin() {
  if (!ready_) return fail(Errc::kInvalid, "init() must be called first");
  if (open_) return fail(Errc::kInvalid, "a transaction is already open");
  open_ = true;
  used_ = false;
  failed_.reset();
  joined_.clear();
  lost_before_ = producer_.counts().failed + producer_.counts().unknown;
  return {};
}

// In version 1 the client adds each partition to its transaction.
Result<> TransactionalProducer::join(Task& task, const TopicPartition& to, Instant deadline) {
  if (options_.version >= 2 || joined_.contains(to)) return {};
  protocol::AddPartitionsToTxnRequest request;
  request.v3_and_below_transactional_id = options_.id;
  request.v3_and_below_producer_id = id_;
  request.v3_and_below_producer_epoch = epoch_;
  request.v3_and_below_topics.push_back({to.topic, {to.partition}, {}});
  used_ = true;
  TRY(ask(task, coordinator_, request, deadline, 3));
  joined_.insert(to);
  return {};
}

Result<Delivery> TransactionalProducer::send(Task& task, const std::string& topic,
                                             std::optional<int32_t> partition, Record record,
                                             uint64_t id, Instant deadline) {
  if (!open_) return fail(Errc::kInvalid, "no transaction is open");
  if (options_.version < 2) {
    // The partition is chosen here, because it must be added before the record is sent.
    if (!partition) {
      const int32_t count = TRY(cluster_.partition_count(task, topic, deadline));
      partition = record.key && count > 0 ? partition_of_key(*record.key, count) : 0;
    }
    if (const Result<> joined = join(task, {topic, *partition}, deadline); !joined) {
      failed_ = joined.error();
      return std::unexpected(joined.error());
    }
  }
  used_ = true;
  auto sent = producer_.send(task, topic, partition, std::move(record), id, deadline);
  if (!sent) failed_ = sent.error();
  return sent;
}

Result<> TransactionalProducer::send_offsets(Task& task, const std::string& group,
                                             const GroupPlace& place,
                                             const std::map<TopicPartition, Offset>& offsets,
                                             Instant deadline, const std::string& metadata) {
  if (!open_) return fail(Errc::kInvalid, "no transaction is open");
  used_ = true;
  const auto done = [&]() -> Result<> {
    if (options_.version < 2) {
      protocol::AddOffsetsToTxnRequest request;
      request.transactional_id = options_.id;
      request.producer_id = id_;
      request.producer_epoch = epoch_;
      request.group_id = group;
      TRY(ask(task, coordinator_, request, deadline, 3));
    }
    protocol::TxnOffsetCommitRequest request;
    request.transactional_id = options_.id;
    request.group_id = group;
    request.producer_id = id_;
    request.producer_epoch = epoch_;
    request.generation_id = place.generation;
    request.member_id = place.member;
    request.group_instance_id = place.instance;
    for (const auto& [at, offset] : offsets) {
      if (request.topics.empty() || request.topics.back().name != at.topic)
        request.topics.emplace_back().name = at.topic;
      auto& partition = request.topics.back().partitions.emplace_back();
      partition.partition_index = at.partition;
      partition.committed_offset = offset;
      partition.committed_metadata = metadata;
    }
    auto& link = groups_[group];
    if (!link) link = std::make_unique<CoordinatorLink>(cluster_, group);
    TRY(ask(task, *link, request, deadline, options_.version < 2 ? 4 : 5));
    return {};
  }();
  if (!done) failed_ = done.error();
  return done;
}

Result<> TransactionalProducer::commit(Task& task, Instant deadline) {
  if (!open_) return fail(Errc::kInvalid, "no transaction is open");
  TRY(producer_.flush(task, deadline));
  if (!failed_ && producer_.counts().failed + producer_.counts().unknown != lost_before_)
    failed_ = Error{Errc::kInvalid, "a record of the transaction was not delivered"};
  if (failed_) return std::unexpected(failed_->retold(Errc::kInvalid, failed_->text()));
  return end(task, true, deadline);
}

Result<> TransactionalProducer::abort(Task& task, Instant deadline) {
  if (!open_) return fail(Errc::kInvalid, "no transaction is open");
  TRY(producer_.flush(task, deadline));
  // Version 1 keeps its sequence numbers, unless failed batches have left a gap.
  const bool torn = producer_.counts().failed + producer_.counts().unknown != lost_before_;
  TRY(end(task, false, deadline));
  if (options_.version < 2 && torn) return init(task, deadline);
  return {};
}

Result<> TransactionalProducer::end(Task& task, bool commit, Instant deadline) {
  open_ = false;
  // No broker knows of this transaction.
  if (!used_) return {};
  ready_ = false;
  protocol::EndTxnRequest request;
  request.transactional_id = options_.id;
  request.producer_id = id_;
  request.producer_epoch = epoch_;
  request.committed = commit;
  const auto answer = ask(task, coordinator_, request, deadline, options_.version < 2 ? 4 : 5);
  if (!answer) {
    const Errc code = answer.error().code;
    const bool refused = code == Errc::kRefused || code == Errc::kInvalid;
    // A refused retry does not prove that the first attempt failed.
    if (refused && unanswered_) return fail(Errc::kUnavailable, answer.error());
    if (code == Errc::kInvalid) open_ = ready_ = true;
    return std::unexpected(answer.error());
  }
  ready_ = true;
  if (answer->producer_id == kNoProducer) return {};
  id_ = answer->producer_id;
  epoch_ = answer->producer_epoch;
  producer_.set_identity(id_, epoch_);
  return {};
}

}  // namespace taffrail::client
