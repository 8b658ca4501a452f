// Produce: in order, each partition's batch is checked and appended; then, in another fiber,
// the request waits for its acknowledgements while the connection's next one is appended.
#include "protocol/messages/produce.h"

#include "api/common.h"
#include "api/routing/in_parts.h"
#include "api/serve.h"
#include "api/topic_checks.h"
#include "base/check.h"
#include "base/internal_topics.h"
#include "protocol/limits.h"
#include "security/identity.h"

namespace taffrail::handlers {

using protocol::ErrorCode;
using protocol::ProduceRequest;
using protocol::ProduceResponse;

namespace {

constexpr const char* kNotAppended = "a produce request with acks=0 could not be appended";
// A producer with so many requests in flight probably has more that wait for a response.
constexpr size_t kBlockedDepth = 3;

void refuse(ProduceResponse::Partition& out, const Fault& fault) {
  out.error_code = error_of(fault);
  if (!fault.message.empty()) out.error_message = fault.message;
  for (const BatchRefusal::OfRecord& record : fault.batch.records)
    out.record_errors.push_back({record.index, record.message, {}});
}

void report_offsets(ProduceResponse::Partition& out, const Appended& appended) {
  out.base_offset = appended.base_offset;
  out.log_append_time_ms = appended.append_time_ms;
  out.log_start_offset = appended.log_start;
}

// A batch that waits for its coordinator keeps a copy of the transactional id. Once a very long id
// has been copied often enough, further batches are offered without it. The partition then refuses
// them, and this function turns the refusal into one that the client retries.
Fault retriable_without_id(Fault fault, bool without_id) {
  if (!without_id || fault.what != PartitionFault::kNoTransactions) return fault;
  return {PartitionFault::kOverloaded,
          "too many batches with this long transactional id are waiting; retry later",
          {}};
}

/// The partitions of one request that are on this shard, from their appends to the response.
class Produce {
 public:
  Produce(const Request& request, const ProduceRequest& message)
      : broker_(request.broker),
        connection_(request.connection),
        version_(request.version),
        acks_(static_cast<Acks>(message.acks)),
        valid_acks_(message.acks >= -1 && message.acks <= 1) {}

  /// Checks and appends the batch of each partition, in the order of the request.
  void append_all(ProduceRequest& message);
  /// Returns the response, or the function that waits for the acknowledgements.
  static Outcome<ProduceResponse> finish(std::unique_ptr<Produce> self, int32_t timeout_ms);

 private:
  /// A batch that is appended or queued and not acknowledged yet, or whose refusal is unconfirmed.
  struct Waiting {
    /// Its place in the response, whose lists are reserved before they are filled.
    ProduceResponse::Partition* out = nullptr;
    PartitionKey key = {};
    Appended appended = {};
    /// Set while the append is queued; `appended` is then invalid.
    std::shared_ptr<PendingAppend> pending = {};
    bool without_id = false;  ///< See retriable_without_id().
    bool is_out_of_order = false;
    Term begun_in = {};  ///< Set unless the batch was appended at once.
  };

  [[gnu::flatten]] std::optional<ProduceResponse> take_response() { return std::move(response_); }
  bool by_id() const { return version_ >= 13; }
  // The next three steps set the partition's error when they fail.
  bool exists(const TopicRecord* topic, ProduceResponse::Partition& out) const;
  bool accepts_records(const TopicRecord& topic, ProduceResponse::Partition& out);
  bool append(const PartitionKey& key, ProduceResponse::Partition& out,
              const protocol::Records& records, const TransactionRef* transaction);
  void redirect(const PartitionKey& key, ProduceResponse::Partition& out);
  std::optional<Fault> wait_appended(Task& task, Waiting& batch, Instant deadline);
  void wait_acknowledged(Task& task, Waiting& batch, Instant deadline);
  void confirm_refusal(Task& task, const Waiting& batch);
  Outcome<ProduceResponse> finish_without_response();

  BrokerContext& broker_;
  ConnectionInfo& connection_;
  int16_t version_;
  Acks acks_;
  bool valid_acks_;
  ProduceResponse response_;
  SmallVector<Waiting> waiting_;
  size_t queued_ = 0;  ///< How many of `waiting_` were queued instead of appended.
  bool failed_ = false;
  std::optional<Instant> doubted_at_;
};

void Produce::append_all(ProduceRequest& message) {
  TransactionRef transaction;
  if (message.transactional_id) transaction.id = std::move(*message.transactional_id);
  transaction.version = version_ >= 12 ? 2 : 1;
  size_t batches = 0;
  for (const ProduceRequest::Topic& topic : message.topic_data)
    batches += topic.partition_data.size();
  waiting_.reserve(batches);
  response_.responses.reserve(message.topic_data.size());
  for (ProduceRequest::Topic& topic : message.topic_data) {
    ProduceResponse::Topic& topic_out = response_.responses.emplace_back();
    const TopicRecord* record = resolve_topic(broker_, topic.name, topic.topic_id, by_id());
    topic_out.name = std::move(topic.name);
    topic_out.topic_id = topic.topic_id;
    topic_out.partition_responses.reserve(topic.partition_data.size());
    for (ProduceRequest::Partition& partition : topic.partition_data) {
      ProduceResponse::Partition& out = topic_out.partition_responses.emplace_back();
      out.index = partition.index;
      if (!valid_acks_) {
        out.error_code = ErrorCode::kInvalidRequiredAcks;
        continue;
      }
      const bool appended = exists(record, out) && accepts_records(*record, out) &&
                            append({record->id, partition.index}, out, partition.records,
                                   message.transactional_id ? &transaction : nullptr);
      failed_ = failed_ || !appended;
    }
  }
}

bool Produce::exists(const TopicRecord* topic, ProduceResponse::Partition& out) const {
  if (has_partition(topic, out.index)) return true;
  out.error_code = topic == nullptr ? unknown_topic(by_id()) : ErrorCode::kUnknownTopicOrPartition;
  return false;
}

bool Produce::accepts_records(const TopicRecord& topic, ProduceResponse::Partition& out) {
  if (is_internal_topic(topic.name)) {
    out.error_code = ErrorCode::kInvalidTopicException;
    out.error_message = "clients cannot write to an internal topic";
    return false;
  }
  if (!broker_.topic_checks().is_reported_deleted(topic.id)) return true;
  out.error_code = ErrorCode::kNotLeaderOrFollower;
  out.error_message = "the topic was deleted, and this broker's metadata is not up to date yet";
  return false;
}

bool Produce::append(const PartitionKey& key, ProduceResponse::Partition& out,
                     const protocol::Records& records, const TransactionRef* transaction) {
  Partition* replica = broker_.find_partition(key);
  if (replica == nullptr) {
    out.error_code = ErrorCode::kNotLeaderOrFollower;
    redirect(key, out);
    return false;
  }
  const bool without_id =
      transaction != nullptr && !protocol::may_be_copied(transaction->id, queued_ + 1);
  auto begun = replica->begin_append(
      records.flat(), acks_, /*allow_zstd=*/version_ >= 7, without_id ? nullptr : transaction,
      connection_.identity ? connection_.identity->principal : std::string_view());
  if (auto* pending = std::get_if<std::shared_ptr<PendingAppend>>(&begun)) {
    CHECK(*pending != nullptr, "a queued batch has a place for its result");
    waiting_.push_back({&out, key, {}, std::move(*pending), without_id, false, replica->epoch()});
    ++queued_;
  } else if (const auto& appended = std::get<Faulty<Appended>>(begun); appended) {
    waiting_.push_back({&out, key, *appended, nullptr, without_id});
    report_offsets(out, *appended);
    if (connection_.depth < kBlockedDepth) replica->expect_no_successor();
  } else {
    refuse(out, retriable_without_id(appended.error(), without_id));
    redirect(key, out);
    if (appended.error().what == PartitionFault::kOutOfOrderSequence)
      waiting_.push_back(
          {.out = &out, .key = key, .is_out_of_order = true, .begun_in = replica->epoch()});
    return false;
  }
  return true;
}

void Produce::redirect(const PartitionKey& key, ProduceResponse::Partition& out) {
  if (version_ >= 10)
    name_leader(broker_, connection_.listener, key, out, &response_.node_endpoints);
}

Outcome<ProduceResponse> Produce::finish(std::unique_ptr<Produce> self, int32_t timeout_ms) {
  if (self->valid_acks_ && self->acks_ == Acks::kNone) return self->finish_without_response();
  if (self->waiting_.empty()) return std::move(self->response_);
  const Instant deadline = deadline_in(self->broker_.runtime(), timeout_ms);
  return Outcome<ProduceResponse>::later([self = std::move(self), deadline](Task& task) {
    for (Waiting& batch : self->waiting_) self->wait_acknowledged(task, batch, deadline);
    return self->take_response();
  });
}

// With acks=0 there is no response, so closing the connection reports a failure.
Outcome<ProduceResponse> Produce::finish_without_response() {
  if (failed_) return Outcome<ProduceResponse>::close(kNotAppended);
  if (queued_ == 0) return Outcome<ProduceResponse>::none();
  return Outcome<ProduceResponse>::later(
      [waiting = std::move(waiting_), &connection = connection_](Task& task) {
        for (const Waiting& batch : waiting)
          if (batch.pending && batch.pending->done.wait(task) && !*batch.pending->result)
            connection.close_because = kNotAppended;
        return std::optional<ProduceResponse>();
      });
}

std::optional<Fault> Produce::wait_appended(Task& task, Waiting& batch, Instant deadline) {
  if (batch.pending == nullptr) return std::nullopt;
  if (!batch.pending->done.wait(task, deadline)) return Fault{PartitionFault::kTimedOut, {}, {}};
  CHECK(batch.pending->result.has_value(), "a queued batch is done when it has a result");
  const Faulty<Appended>& result = *batch.pending->result;
  if (!result) return retriable_without_id(result.error(), batch.without_id);
  batch.appended = *result;
  report_offsets(*batch.out, *result);
  return std::nullopt;
}

// A producer gives its sequence up after this error. A deposed leader would give it to a batch that
// follows those which its successor has acknowledged.
void Produce::confirm_refusal(Task& task, const Waiting& batch) {
  if (!doubted_at_) doubted_at_ = broker_.runtime().now();
  Partition* replica = broker_.find_partition(batch.key);
  if (replica != nullptr && replica->epoch() == batch.begun_in &&
      !replica->confirm_leads(task, *doubted_at_, *doubted_at_ + kConfirmWait))
    return;
  refuse(*batch.out, {PartitionFault::kNotLeader, "this broker may no longer be the leader", {}});
  redirect(batch.key, *batch.out);
}

void Produce::wait_acknowledged(Task& task, Waiting& batch, Instant deadline) {
  if (batch.is_out_of_order) return confirm_refusal(task, batch);
  std::optional<Fault> fault = wait_appended(task, batch, deadline);
  // The replica may have been closed during an earlier wait.
  Partition* replica = broker_.find_partition(batch.key);
  if (!fault && replica == nullptr) fault = Fault{PartitionFault::kNotLeader, {}, {}};
  if (!fault) fault = replica->wait_acknowledged(task, batch.appended, acks_, deadline);
  if (!fault) return;
  ProduceResponse::Partition& out = *batch.out;
  refuse(out, *fault);
  // The coordinator did not know the partition. Newer producers abort and continue (KIP-890).
  if (fault->what == PartitionFault::kNoTransaction && version_ >= 11)
    out.error_code = ErrorCode::kTransactionAbortable;
  out.base_offset = kNoOffset;
  out.log_append_time_ms = -1;
  redirect(batch.key, out);
  if (fault->what == PartitionFault::kOutOfOrderSequence) confirm_refusal(task, batch);
}

Outcome<ProduceResponse> produce_here(const Request& request, ProduceRequest& message) {
  auto produce = std::make_unique<Produce>(request, message);
  produce->append_all(message);
  return Produce::finish(std::move(produce), message.timeout_ms);
}

Outcome<ProduceResponse> produce_on_shards(const Request& request, ProduceRequest& message) {
  const std::optional<ShardId> shard = only_shard_of(request.broker, message);
  if (shard == request.broker.runtime().shard()) return produce_here(request, message);
  const Handler<ProduceRequest> handler = [](const Request& there, ProduceRequest piece) {
    return produce_here(there, piece);
  };
  if (!shard) return in_pieces(request, std::move(message), handler, {});
  request.connection.works_on = shard;
  return on_shard(request, *shard, std::move(message), handler);
}

}  // namespace

Ruling<ProduceResponse> writes_topics(Guard& guard, ProduceRequest& message);

Result<AnyAnswer> serve_produce(Task& task, const Request& request, const Slice& body,
                                protocol::ItemCount& items) {
  return serve<ProduceRequest>(
      task, request, body, items, writes_topics, [&](ProduceRequest& message) {
        return in_parts(task, std::move(message),
                        [&](ProduceRequest&& part) { return produce_on_shards(request, part); });
      });
}

}  // namespace taffrail::handlers
