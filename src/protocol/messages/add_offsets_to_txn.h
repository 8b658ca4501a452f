// AddOffsetsToTxn: a producer is about to commit a group's offsets in its transaction (KIP-98).
#pragma once

#include <cstdint>
#include <string>

#include "base/ids.h"
#include "protocol/errors.h"
#include "protocol/fields.h"

namespace taffrail::protocol {

struct AddOffsetsToTxnResponse;

struct AddOffsetsToTxnRequest {
  static constexpr Api kApi{.key = ApiKey::kAddOffsetsToTxn,
                            .name = "AddOffsetsToTxnRequest",
                            .versions = {0, 4},
                            .flexible_from = 3};
  using Response = AddOffsetsToTxnResponse;

  std::string transactional_id = {};
  ProducerId producer_id{0};
  ProducerEpoch producer_epoch{0};
  std::string group_id = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("transactional_id", self.transactional_id);
    walk("producer_id", self.producer_id);
    walk("producer_epoch", self.producer_epoch);
    walk("group_id", self.group_id);
  }
  bool operator==(const AddOffsetsToTxnRequest&) const = default;
};

struct AddOffsetsToTxnResponse {
  static constexpr Api kApi = AddOffsetsToTxnRequest::kApi.response("AddOffsetsToTxnResponse");

  int32_t throttle_time_ms = 0;  ///< How long the client shall stay quiet; 0: not at all.
  ErrorCode error_code = ErrorCode::kNone;
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("throttle_time_ms", self.throttle_time_ms);
    walk("error_code", self.error_code);
  }
  bool operator==(const AddOffsetsToTxnResponse&) const = default;
};

}  // namespace taffrail::protocol
