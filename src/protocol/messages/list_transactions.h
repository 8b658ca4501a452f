// ListTransactions: those that a broker coordinates (KIP-664).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "protocol/errors.h"
#include "protocol/fields.h"

namespace taffrail::protocol {

struct ListTransactionsResponse;

/// v1 asks for those that take longer (KIP-994), v2 for ids by a pattern (KIP-1152).
struct ListTransactionsRequest {
  static constexpr Api kApi{.key = ApiKey::kListTransactions,
                            .name = "ListTransactionsRequest",
                            .versions = {0, 2},
                            .flexible_from = 0};
  using Response = ListTransactionsResponse;

  std::vector<std::string> state_filters = {};  ///< Empty: in any state.
  std::vector<int64_t> producer_id_filters = {};
  int64_t duration_filter = -1;  ///< In ms; -1: any.
  std::optional<std::string> transactional_id_pattern = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("state_filters", self.state_filters);
    walk("producer_id_filters", self.producer_id_filters);
    walk("duration_filter", self.duration_filter, since(1));
    walk("transactional_id_pattern", self.transactional_id_pattern, since(2).null_since(2));
  }
  bool operator==(const ListTransactionsRequest&) const = default;
};

struct ListTransactionsResponse {
  static constexpr Api kApi = ListTransactionsRequest::kApi.response("ListTransactionsResponse");

  struct State {
    std::string transactional_id = {};
    ProducerId producer_id{0};
    std::string transaction_state = {};  ///< "Ongoing".
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("transactional_id", self.transactional_id);
      walk("producer_id", self.producer_id);
      walk("transaction_state", self.transaction_state);
    }
    bool operator==(const State&) const = default;
  };

  int32_t throttle_time_ms = 0;  ///< How long the client shall stay quiet; 0: not at all.
  ErrorCode error_code = ErrorCode::kNone;
  std::vector<std::string> unknown_state_filters = {};  ///< Filters that name no state.
  std::vector<State> transaction_states = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("throttle_time_ms", self.throttle_time_ms);
    walk("error_code", self.error_code);
    walk("unknown_state_filters", self.unknown_state_filters);
    walk("transaction_states", self.transaction_states);
  }
  bool operator==(const ListTransactionsResponse&) const = default;
};

}  // namespace taffrail::protocol
