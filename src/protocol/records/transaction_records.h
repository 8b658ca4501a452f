// What stands in __transaction_state: key and value of the records, in Kafka's own formats. A
// stored key begins with its type, a stored value with its version, two bytes each;
// src/txn/records.h puts them there.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "protocol/fields.h"

namespace taffrail::protocol {

/// Type 0.
struct TransactionLogKey {
  static constexpr Api kApi = Api::record_key("TransactionLogKey");

  std::string transactional_id = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) { walk("transactional_id", self.transactional_id); }
  bool operator==(const TransactionLogKey&) const = default;
};

/// v1 is flexible, and has what transactions of version 2 need (KIP-890). Tags from 10,000 on are
/// this broker's own: Kafka's readers pass over them.
struct TransactionLogValue {
  static constexpr Api kApi{
      .key = ApiKey::kNone, .name = "TransactionLogValue", .versions = {0, 1}, .flexible_from = 1};

  struct Partitions {
    std::string topic = {};
    std::vector<int32_t> partition_ids = {};
    TopicId topic_id = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("topic", self.topic);
      walk("partition_ids", self.partition_ids);
      walk("topic_id", self.topic_id, since(1).tag(10'000).ignorable());
    }
    bool operator==(const Partitions&) const = default;
  };

  ProducerId producer_id{0};
  ProducerId previous_producer_id = kNoProducer;  ///< Where `last_producer_epoch` had another id.
  /// The producer goes on with it, epochs have run out.
  ProducerId next_producer_id = kNoProducer;
  ProducerEpoch producer_epoch{0};
  ProducerEpoch next_producer_epoch{-1};
  int32_t transaction_timeout_ms = 0;
  int8_t transaction_status = 0;
  std::optional<std::vector<Partitions>> transaction_partitions = std::vector<Partitions>();
  int64_t transaction_last_update_timestamp_ms = 0;
  int64_t transaction_start_timestamp_ms = 0;
  int16_t client_transaction_version = 0;
  ProducerEpoch last_producer_epoch{-1};  ///< The producer's previous epoch; -1 after a takeover.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("producer_id", self.producer_id);
    walk("previous_producer_id", self.previous_producer_id, since(1).tag(0).ignorable());
    walk("next_producer_id", self.next_producer_id, since(1).tag(1).ignorable());
    walk("producer_epoch", self.producer_epoch);
    walk("next_producer_epoch", self.next_producer_epoch, since(1).tag(3).ignorable());
    walk("transaction_timeout_ms", self.transaction_timeout_ms);
    walk("transaction_status", self.transaction_status);
    walk("transaction_partitions", self.transaction_partitions, always().null_since(0));
    walk("transaction_last_update_timestamp_ms", self.transaction_last_update_timestamp_ms);
    walk("transaction_start_timestamp_ms", self.transaction_start_timestamp_ms);
    walk("client_transaction_version", self.client_transaction_version,
         since(1).tag(2).ignorable());
    walk("last_producer_epoch", self.last_producer_epoch, since(1).tag(10'000).ignorable());
  }
  bool operator==(const TransactionLogValue&) const = default;
};

}  // namespace taffrail::protocol
