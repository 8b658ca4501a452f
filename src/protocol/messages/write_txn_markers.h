// WriteTxnMarkers: a transaction is ended in the partitions that are named (KIP-98, KIP-664).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/ids.h"
#include "protocol/errors.h"
#include "protocol/fields.h"
#include "protocol/messages/common_types.h"

namespace taffrail::protocol {

struct WriteTxnMarkersResponse;

/// A `transaction_result` of true is a commit. v2 names the transaction's version (KIP-1228).
struct WriteTxnMarkersRequest {
  static constexpr Api kApi{.key = ApiKey::kWriteTxnMarkers,
                            .name = "WriteTxnMarkersRequest",
                            .versions = {1, 2},
                            .flexible_from = 1};
  using Response = WriteTxnMarkersResponse;

  using Topic = PartitionIndexesByName;

  struct Marker {
    ProducerId producer_id{0};
    ProducerEpoch producer_epoch{0};
    bool transaction_result = false;
    std::vector<Topic> topics = {};
    int32_t coordinator_epoch = 0;
    int8_t transaction_version = 0;
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("producer_id", self.producer_id);
      walk("producer_epoch", self.producer_epoch);
      walk("transaction_result", self.transaction_result);
      walk("topics", self.topics);
      walk("coordinator_epoch", self.coordinator_epoch);
      walk("transaction_version", self.transaction_version, since(2).ignorable());
    }
    bool operator==(const Marker&) const = default;
  };

  std::vector<Marker> markers = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) { walk("markers", self.markers); }
  bool operator==(const WriteTxnMarkersRequest&) const = default;
};

struct WriteTxnMarkersResponse {
  static constexpr Api kApi = WriteTxnMarkersRequest::kApi.response("WriteTxnMarkersResponse");

  using Partition = PartitionError;

  struct Topic {
    std::string name = {};
    std::vector<Partition> partitions = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("name", self.name);
      walk("partitions", self.partitions);
    }
    bool operator==(const Topic&) const = default;
  };

  struct Marker {
    ProducerId producer_id{0};
    std::vector<Topic> topics = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("producer_id", self.producer_id);
      walk("topics", self.topics);
    }
    bool operator==(const Marker&) const = default;
  };

  std::vector<Marker> markers = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) { walk("markers", self.markers); }
  bool operator==(const WriteTxnMarkersResponse&) const = default;
};

}  // namespace taffrail::protocol
