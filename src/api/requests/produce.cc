// Produce: in order, each partition's batch is checked and appended; then, in another fiber,
// the request waits for its acknowledgements while the connection's next one is appended.
#include "protocol/produce.h"

#include "api/common.h"
#include "api/in_parts.h"
#include "api/topic_checks.h"
#include "base/internal_topics.h"
#include "protocol/limits.h"

namespace taffrail::handlers {

using protocol::ErrorCode;
using protocol::ProduceRequest;
using protocol::ProduceResponse;

namespace {

struct Waiting {
  size_t topic = 0;
  size_t partition = 0;
  PartitionKey key;
  Appended appended;
  /// Set while the append is queued; `appended` is then invalid.
  std::shared_ptr<PendingAppend> pending;
  bool without_id = false;  ///< See as_told().
};

void refuse(ProduceResponse::Partition& out, const Fault& fault) {
  out.error_code = error_of(fault);
  if (!fault.message.empty()) out.error_message = fault.message;
  for (const BatchRefusal::OfRecord& record : fault.batch.records)
    out.record_errors.push_back({record.index, record.message, {}});
}

void tell(ProduceResponse::Partition& out, const Appended& appended) {
  out.base_offset = appended.base_offset;
  out.log_append_time_ms = appended.append_time_ms;
  out.log_start_offset = appended.log_start;
}

// KIP-951: name the current leader, which saves the client a Metadata request.
void name_leader(BrokerContext& broker, const std::string& listener, int16_t version,
                 const PartitionKey& key, ProduceResponse::Partition& out,
                 ProduceResponse& response) {
  if (version < 10) return;
  if (out.error_code != ErrorCode::kNotLeaderOrFollower &&
      out.error_code != ErrorCode::kFencedLeaderEpoch)
    return;
  const auto [leader, epoch] = leader_of(broker, key);
  if (leader == kNoBroker || leader == broker.id()) return;
  const auto address = address_of(broker, leader, listener);
  if (!address) return;
  out.current_leader = {leader, epoch, {}};
  for (const auto& node : response.node_endpoints)
    if (node.node_id == leader) return;
  const BrokerRecord* record = broker.controller().image().find_broker(leader);
  response.node_endpoints.push_back({leader, address->host, address->port, record->rack, {}});
}

// A batch that waits for its coordinator keeps a copy of the transactional id. Once a very long id
// has been copied often enough, further batches are offered without it. The partition then notes
// and refuses them, and this makes the refusal one that the client retries.
Fault as_told(Fault fault, bool without_id) {
  if (!without_id || fault.what != PartitionFault::kNoTransactions) return fault;
  return {
      PartitionFault::kOverloaded, "too many batches wait under this long transactional id", {}};
}

// Sets the error, and gives true, if the topic takes no records from clients.
bool refuse_topic(BrokerContext& broker, const TopicRecord& topic,
                  ProduceResponse::Partition& out) {
  if (is_internal_topic(topic.name)) {
    out.error_code = ErrorCode::kInvalidTopicException;
    out.error_message = "brokers alone write into this topic";
    return true;
  }
  if (!broker.topic_checks().is_reported_deleted(topic.id)) return false;
  out.error_code = ErrorCode::kNotLeaderOrFollower;
  out.error_message = "the topic that this broker knows by this name has been deleted";
  return true;
}

Outcome<ProduceResponse> produce_here(const Request& request, ProduceRequest message) {
  BrokerContext& broker = request.broker;
  const bool by_id = request.version >= 13;
  const bool known_acks = message.acks == 0 || message.acks == 1 || message.acks == -1;
  const auto acks = static_cast<Acks>(message.acks);
  const TransactionRef transaction{.id = message.transactional_id.value_or(""),
                                   .version = request.version >= 12 ? uint8_t{2} : uint8_t{1}};
  ProduceResponse response;
  std::vector<Waiting> waiting;
  bool failed = false;
  size_t pending_count = 0;
  for (ProduceRequest::Topic& topic : message.topic_data) {
    ProduceResponse::Topic& topic_out = response.responses.emplace_back();
    topic_out.name = topic.name;
    topic_out.topic_id = topic.topic_id;
    topic_out.partition_responses.reserve(topic.partition_data.size());
    for (ProduceRequest::Partition& partition : topic.partition_data) {
      ProduceResponse::Partition& out = topic_out.partition_responses.emplace_back();
      out.index = partition.index;
      if (!known_acks) {
        out.error_code = ErrorCode::kInvalidRequiredAcks;
        continue;
      }
      const TopicRecord* record = resolve_topic(broker, topic.name, topic.topic_id, by_id);
      const bool exists = record != nullptr && partition.index >= 0 &&
                          static_cast<size_t>(partition.index) < record->partitions.size();
      if (!exists) {
        out.error_code =
            record == nullptr ? unknown_topic(by_id) : ErrorCode::kUnknownTopicOrPartition;
        failed = true;
        continue;
      }
      if (refuse_topic(broker, *record, out)) {
        failed = true;
        continue;
      }
      const PartitionKey key{record->id, partition.index};
      Partition* replica = broker.find_partition(key);
      if (replica == nullptr) {
        out.error_code = ErrorCode::kNotLeaderOrFollower;
        name_leader(broker, request.connection.listener, request.version, key, out, response);
        failed = true;
        continue;
      }
      const bool without_id = !protocol::may_be_copied(transaction.id, pending_count + 1);
      auto begun =
          replica->begin_append(partition.records.flat(), acks, request.version >= 7,
                                message.transactional_id && !without_id ? &transaction : nullptr);
      Waiting one{response.responses.size() - 1,
                  topic_out.partition_responses.size() - 1,
                  key,
                  {},
                  {},
                  without_id};
      if (auto* pending = std::get_if<std::shared_ptr<PendingAppend>>(&begun)) {
        one.pending = std::move(*pending);
        ++pending_count;
      } else if (auto& appended = std::get<Faulty<Appended>>(begun); appended) {
        one.appended = *appended;
        tell(out, *appended);
      } else {
        refuse(out, as_told(appended.error(), without_id));
        name_leader(broker, request.connection.listener, request.version, key, out, response);
        failed = true;
        continue;
      }
      waiting.push_back(std::move(one));
    }
  }
  constexpr const char* kNotAppended = "a produce request with acks=0 could not be appended";
  if (known_acks && acks == Acks::kNone) {
    // With acks=0 there is no response, so closing the connection reports the failure.
    if (failed) return Outcome<ProduceResponse>::close(kNotAppended);
    if (pending_count == 0) return Outcome<ProduceResponse>::none();
    return Outcome<ProduceResponse>::later(
        [waiting = std::move(waiting), &connection = request.connection](Task& task) {
          for (const Waiting& w : waiting)
            if (w.pending && w.pending->done.wait(task) && !*w.pending->result)
              connection.close_because = kNotAppended;
          return std::optional<ProduceResponse>();
        });
  }
  if (waiting.empty()) return response;
  const Instant deadline = deadline_in(broker.runtime(), message.timeout_ms);
  return Outcome<ProduceResponse>::later(
      [&broker, acks, deadline, listener = request.connection.listener, version = request.version,
       waiting = std::move(waiting), response = std::move(response)](Task& task) mutable {
        for (Waiting& w : waiting) {
          ProduceResponse::Partition& out =
              response.responses[w.topic].partition_responses[w.partition];
          std::optional<Fault> fault;
          if (w.pending && !w.pending->done.wait(task, deadline))
            fault = Fault{PartitionFault::kTimedOut, {}, {}};
          else if (w.pending && !*w.pending->result)
            fault = as_told(w.pending->result->error(), w.without_id);
          if (w.pending && !fault) {
            w.appended = **w.pending->result;
            tell(out, w.appended);
          }
          // The replica may have been closed during an earlier wait.
          Partition* replica = broker.find_partition(w.key);
          if (!fault && replica == nullptr) fault = Fault{PartitionFault::kNotLeader, {}, {}};
          if (!fault) fault = replica->wait_acknowledged(task, w.appended, acks, deadline);
          if (!fault) continue;
          refuse(out, *fault);
          // The coordinator did not know the partition. Newer producers abort and go on (KIP-890).
          if (fault->what == PartitionFault::kNoTransaction && version >= 11)
            out.error_code = ErrorCode::kTransactionAbortable;
          out.base_offset = kNoOffset;
          out.log_append_time_ms = -1;
          name_leader(broker, listener, version, w.key, out, response);
        }
        return std::move(response);
      });
}

Outcome<ProduceResponse> produce_on_shards(const Request& request, ProduceRequest message) {
  const std::optional<ShardId> shard = only_shard_of(request.broker, message);
  if (!shard) return on_partitions(request, std::move(message), &produce_here);
  if (shard != request.broker.runtime().shard()) request.connection.works_on = shard;
  return on_shard(request, *shard, std::move(message), &produce_here);
}

}  // namespace

Outcome<ProduceResponse> produce(const Request& request, ProduceRequest message) {
  return in_parts(request, std::move(message),
                  [&](ProduceRequest part) { return produce_on_shards(request, std::move(part)); });
}

}  // namespace taffrail::handlers
