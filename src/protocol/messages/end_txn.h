// EndTxn: a transaction is committed or aborted (KIP-98).
#pragma once

#include <cstdint>
#include <string>

#include "base/ids.h"
#include "protocol/errors.h"
#include "protocol/fields.h"

namespace taffrail::protocol {

struct EndTxnResponse;

struct EndTxnRequest {
  static constexpr Api kApi{
      .key = ApiKey::kEndTxn, .name = "EndTxnRequest", .versions = {0, 5}, .flexible_from = 3};
  using Response = EndTxnResponse;

  std::string transactional_id = {};
  ProducerId producer_id{0};
  ProducerEpoch producer_epoch{0};
  bool committed = false;  ///< False: aborted.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("transactional_id", self.transactional_id);
    walk("producer_id", self.producer_id);
    walk("producer_epoch", self.producer_epoch);
    walk("committed", self.committed);
  }
  bool operator==(const EndTxnRequest&) const = default;
};

/// v5 says with which id and epoch the producer goes on (KIP-890).
struct EndTxnResponse {
  static constexpr Api kApi = EndTxnRequest::kApi.response("EndTxnResponse");

  int32_t throttle_time_ms = 0;  ///< How long the client shall stay quiet; 0: not at all.
  ErrorCode error_code = ErrorCode::kNone;
  ProducerId producer_id = kNoProducer;
  ProducerEpoch producer_epoch{-1};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("throttle_time_ms", self.throttle_time_ms);
    walk("error_code", self.error_code);
    walk("producer_id", self.producer_id, since(5).ignorable());
    walk("producer_epoch", self.producer_epoch, since(5).ignorable());
  }
  bool operator==(const EndTxnResponse&) const = default;
};

}  // namespace taffrail::protocol
