// AddPartitionsToTxn: a producer is about to write to these partitions in its transaction (KIP-98).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/ids.h"
#include "protocol/errors.h"
#include "protocol/fields.h"
#include "protocol/messages/common_types.h"

namespace taffrail::protocol {

struct AddPartitionsToTxnResponse;

/// Up to v3 a client names one transaction; from v4 on brokers name several (KIP-890).
struct AddPartitionsToTxnRequest {
  static constexpr Api kApi{.key = ApiKey::kAddPartitionsToTxn,
                            .name = "AddPartitionsToTxnRequest",
                            .versions = {0, 5},
                            .flexible_from = 3};
  using Response = AddPartitionsToTxnResponse;

  using Topic = PartitionsByName;

  struct Transaction {
    std::string transactional_id = {};
    ProducerId producer_id{0};
    ProducerEpoch producer_epoch{0};
    bool verify_only = false;  ///< Whether the partitions are in it already.
    std::vector<Topic> topics = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("transactional_id", self.transactional_id);
      walk("producer_id", self.producer_id);
      walk("producer_epoch", self.producer_epoch);
      walk("verify_only", self.verify_only);
      walk("topics", self.topics);
    }
    bool operator==(const Transaction&) const = default;
  };

  std::vector<Transaction> transactions = {};
  std::string v3_and_below_transactional_id = {};
  ProducerId v3_and_below_producer_id{0};
  ProducerEpoch v3_and_below_producer_epoch{0};
  std::vector<Topic> v3_and_below_topics = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("transactions", self.transactions, since(4));
    walk("v3_and_below_transactional_id", self.v3_and_below_transactional_id, until(3));
    walk("v3_and_below_producer_id", self.v3_and_below_producer_id, until(3));
    walk("v3_and_below_producer_epoch", self.v3_and_below_producer_epoch, until(3));
    walk("v3_and_below_topics", self.v3_and_below_topics, until(3));
  }
  bool operator==(const AddPartitionsToTxnRequest&) const = default;
};

struct AddPartitionsToTxnResponse {
  static constexpr Api kApi =
      AddPartitionsToTxnRequest::kApi.response("AddPartitionsToTxnResponse");

  struct Partition {
    int32_t partition_index = 0;
    ErrorCode partition_error_code = ErrorCode::kNone;
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("partition_index", self.partition_index);
      walk("partition_error_code", self.partition_error_code);
    }
    bool operator==(const Partition&) const = default;
  };

  struct Topic {
    std::string name = {};
    std::vector<Partition> results_by_partition = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("name", self.name);
      walk("results_by_partition", self.results_by_partition);
    }
    bool operator==(const Topic&) const = default;
  };

  struct Transaction {
    std::string transactional_id = {};
    std::vector<Topic> topic_results = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("transactional_id", self.transactional_id);
      walk("topic_results", self.topic_results);
    }
    bool operator==(const Transaction&) const = default;
  };

  int32_t throttle_time_ms = 0;  ///< How long the client shall stay quiet; 0: not at all.
  ErrorCode error_code = ErrorCode::kNone;  ///< For the whole request.
  std::vector<Transaction> results_by_transaction = {};
  std::vector<Topic> results_by_topic_v3_and_below = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("throttle_time_ms", self.throttle_time_ms);
    walk("error_code", self.error_code, since(4).ignorable());
    walk("results_by_transaction", self.results_by_transaction, since(4));
    walk("results_by_topic_v3_and_below", self.results_by_topic_v3_and_below, until(3));
  }
  bool operator==(const AddPartitionsToTxnResponse&) const = default;
};

}  // namespace taffrail::protocol
