// DescribeTransactions: how far transactions are, by their ids (KIP-664).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/ids.h"
#include "protocol/errors.h"
#include "protocol/fields.h"
#include "protocol/messages/common_types.h"

namespace taffrail::protocol {

struct DescribeTransactionsResponse;

struct DescribeTransactionsRequest {
  static constexpr Api kApi{.key = ApiKey::kDescribeTransactions,
                            .name = "DescribeTransactionsRequest",
                            .versions = {0, 0},
                            .flexible_from = 0};
  using Response = DescribeTransactionsResponse;

  std::vector<std::string> transactional_ids = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) { walk("transactional_ids", self.transactional_ids); }
  bool operator==(const DescribeTransactionsRequest&) const = default;
};

struct DescribeTransactionsResponse {
  static constexpr Api kApi =
      DescribeTransactionsRequest::kApi.response("DescribeTransactionsResponse");

  using Topic = PartitionsOfTopic;

  struct State {
    ErrorCode error_code = ErrorCode::kNone;
    std::string transactional_id = {};
    std::string transaction_state = {};  ///< "Ongoing".
    int32_t transaction_timeout_ms = 0;
    int64_t transaction_start_time_ms = 0;
    ProducerId producer_id{0};
    ProducerEpoch producer_epoch{0};
    std::vector<Topic> topics = {};  ///< What the transaction has written to.
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("error_code", self.error_code);
      walk("transactional_id", self.transactional_id);
      walk("transaction_state", self.transaction_state);
      walk("transaction_timeout_ms", self.transaction_timeout_ms);
      walk("transaction_start_time_ms", self.transaction_start_time_ms);
      walk("producer_id", self.producer_id);
      walk("producer_epoch", self.producer_epoch);
      walk("topics", self.topics);
    }
    bool operator==(const State&) const = default;
  };

  int32_t throttle_time_ms = 0;  ///< How long the client shall stay quiet; 0: not at all.
  std::vector<State> transaction_states = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("throttle_time_ms", self.throttle_time_ms);
    walk("transaction_states", self.transaction_states);
  }
  bool operator==(const DescribeTransactionsResponse&) const = default;
};

}  // namespace taffrail::protocol
