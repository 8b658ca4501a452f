#include "txn/records.h"

#include <fmt/core.h>

#include "protocol/codec.h"
#include "protocol/records/prefixed.h"
#include "protocol/records/transaction_records.h"

namespace taffrail::txn {

using protocol::TransactionLogKey;
using protocol::TransactionLogValue;
using protocol::with_prefix;

namespace {

constexpr int16_t kKeyType = 0;
constexpr int16_t kValueVersion = 1;

TransactionLogValue value_of(const Transaction& transaction) {
  TransactionLogValue value;
  value.producer_id = transaction.producer.producer;
  value.producer_epoch = transaction.producer.epoch;
  value.last_producer_epoch = transaction.last.epoch;
  if (transaction.last.producer != transaction.producer.producer)
    value.previous_producer_id = transaction.last.producer;
  value.next_producer_id = transaction.next_producer;
  if (transaction.next_producer != kNoProducer) value.next_producer_epoch = ProducerEpoch(0);
  value.transaction_timeout_ms = transaction.timeout_ms;
  value.transaction_status = static_cast<int8_t>(transaction.status);
  value.client_transaction_version = transaction.version;
  value.transaction_last_update_timestamp_ms = transaction.updated_ms;
  value.transaction_start_timestamp_ms = transaction.start_ms;
  // Kafka has no list here for a producer that has written nothing, and a list for all others.
  if (transaction.status == Status::kEmpty) value.transaction_partitions.reset();
  for (const auto& [key, topic] : transaction.partitions) {
    auto& topics = *value.transaction_partitions;
    if (topics.empty() || topics.back().topic_id != key.topic)
      topics.push_back({topic, {}, key.topic, {}});
    topics.back().partition_ids.push_back(key.partition);
  }
  return value;
}

Result<Transaction> transaction_of(const TransactionLogValue& value) {
  Transaction out;
  if (value.transaction_status < static_cast<int8_t>(Status::kEmpty) ||
      value.transaction_status > static_cast<int8_t>(Status::kCompleteAbort))
    return fail(Errc::kUnsupported, fmt::format("the transaction has the unknown state {}",
                                                static_cast<int>(value.transaction_status)));
  out.status = static_cast<Status>(value.transaction_status);
  out.producer = {value.producer_id, value.producer_epoch};
  if (value.last_producer_epoch != ProducerEpoch(-1))
    out.last = {
        value.previous_producer_id == kNoProducer ? value.producer_id : value.previous_producer_id,
        value.last_producer_epoch};
  out.next_producer = value.next_producer_id;
  out.timeout_ms = value.transaction_timeout_ms;
  out.version = value.client_transaction_version >= 2 ? 2 : 1;
  out.updated_ms = value.transaction_last_update_timestamp_ms;
  out.start_ms = value.transaction_start_timestamp_ms;
  if (value.transaction_partitions)
    for (const auto& topic : *value.transaction_partitions)
      for (const int32_t partition : topic.partition_ids)
        out.partitions[{topic.topic_id, partition}] = topic.topic;
  return out;
}

}  // namespace

std::string_view status_name(Status status) {
  switch (status) {
    case Status::kEmpty:
      return "Empty";
    case Status::kOngoing:
      return "Ongoing";
    case Status::kPrepareCommit:
      return "PrepareCommit";
    case Status::kPrepareAbort:
      return "PrepareAbort";
    case Status::kCompleteCommit:
      return "CompleteCommit";
    case Status::kCompleteAbort:
      break;
  }
  return "CompleteAbort";
}

std::pair<Slice, std::optional<Slice>> encode(const std::string& id,
                                              const std::optional<Transaction>& transaction) {
  std::pair<Slice, std::optional<Slice>> out{with_prefix(kKeyType, TransactionLogKey{id, {}}, 0),
                                             {}};
  if (transaction) out.second = with_prefix(kValueVersion, value_of(*transaction), kValueVersion);
  return out;
}

Result<std::optional<Record>> decode(ByteView key, const std::optional<ByteView>& value,
                                     protocol::Origin origin) {
  ByteReader in(key);
  const int16_t type = in.i16();
  if (!in.ok())
    return fail(Errc::kCorrupt, fmt::format("the record's key is too short: {} bytes", key.size()));
  if (type != kKeyType) return std::nullopt;
  Record record;
  record.id = TRY(protocol::decode<TransactionLogKey>(Slice(key.subspan(2)), 0)).transactional_id;
  if (!value) return record;
  record.transaction =
      TRY(transaction_of(TRY(protocol::decode_versioned<TransactionLogValue>(*value, origin))));
  return record;
}

Result<> check_new_record(ByteView key, ByteView value) {
  TRY(decode(key, value, protocol::Origin::kNew));
  return {};
}

}  // namespace taffrail::txn
