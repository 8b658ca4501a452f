// ShareGroupDescribe: share groups, their members and their assignments (KIP-932). Kafka
// protocol guide, "ShareGroupDescribe".
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "protocol/enums.h"
#include "protocol/errors.h"
#include "protocol/fields.h"
#include "protocol/messages/consumer_group_describe.h"

namespace taffrail::protocol {

struct ShareGroupDescribeResponse;

struct ShareGroupDescribeRequest {
  static constexpr Api kApi{.key = ApiKey::kShareGroupDescribe,
                            .name = "ShareGroupDescribeRequest",
                            .versions = {1, 1},
                            .flexible_from = 0};
  using Response = ShareGroupDescribeResponse;

  std::vector<std::string> group_ids = {};
  bool include_authorized_operations = false;
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("group_ids", self.group_ids);
    walk("include_authorized_operations", self.include_authorized_operations);
  }
  bool operator==(const ShareGroupDescribeRequest&) const = default;
};

struct ShareGroupDescribeResponse {
  static constexpr Api kApi =
      ShareGroupDescribeRequest::kApi.response("ShareGroupDescribeResponse");

  using TopicPartitions = ConsumerGroupDescribeResponse::TopicPartitions;
  using Assignment = ConsumerGroupDescribeResponse::Assignment;

  struct Member {
    std::string member_id = {};
    std::optional<std::string> rack_id = {};
    int32_t member_epoch = 0;
    std::string client_id = {};
    std::string client_host = {};
    std::vector<std::string> subscribed_topic_names = {};
    Assignment assignment = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("member_id", self.member_id);
      walk("rack_id", self.rack_id);
      walk("member_epoch", self.member_epoch);
      walk("client_id", self.client_id);
      walk("client_host", self.client_host);
      walk("subscribed_topic_names", self.subscribed_topic_names);
      walk("assignment", self.assignment);
    }
    bool operator==(const Member&) const = default;
  };

  struct DescribedGroup {
    ErrorCode error_code = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    std::string group_id = {};
    std::string group_state = {};  ///< "Stable"; empty with an error.
    int32_t group_epoch = 0;
    int32_t assignment_epoch = 0;
    std::string assignor_name = {};
    std::vector<Member> members = {};
    int32_t authorized_operations = kNoAuthorizedOperations;
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("error_code", self.error_code);
      walk("error_message", self.error_message);
      walk("group_id", self.group_id);
      walk("group_state", self.group_state);
      walk("group_epoch", self.group_epoch);
      walk("assignment_epoch", self.assignment_epoch);
      walk("assignor_name", self.assignor_name);
      walk("members", self.members);
      walk("authorized_operations", self.authorized_operations);
    }
    bool operator==(const DescribedGroup&) const = default;
  };

  int32_t throttle_time_ms = 0;  ///< How long the client shall stay quiet; 0: not at all.
  std::vector<DescribedGroup> groups = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("throttle_time_ms", self.throttle_time_ms);
    walk("groups", self.groups);
  }
  bool operator==(const ShareGroupDescribeResponse&) const = default;
};

}  // namespace taffrail::protocol
