// DescribeCluster: brokers and controller, without topics (KIP-700).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "protocol/enums.h"
#include "protocol/errors.h"
#include "protocol/fields.h"
#include "protocol/messages/common_types.h"

namespace taffrail::protocol {

struct DescribeClusterResponse;

/// v1 can ask for controllers instead of brokers (KIP-919), v2 for fenced brokers, too.
struct DescribeClusterRequest {
  static constexpr Api kApi{.key = ApiKey::kDescribeCluster,
                            .name = "DescribeClusterRequest",
                            .versions = {0, 2},
                            .flexible_from = 0};
  using Response = DescribeClusterResponse;
  static constexpr int16_t kIncludeContactsTag = 10'010;

  bool include_cluster_authorized_operations = false;
  EndpointType endpoint_type = EndpointType::kBroker;
  bool include_fenced_brokers = false;
  bool include_contacts = false;  ///< Taffrail's own: asks for the response's tagged fields.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("include_cluster_authorized_operations", self.include_cluster_authorized_operations);
    walk("endpoint_type", self.endpoint_type, since(1));
    walk("include_fenced_brokers", self.include_fenced_brokers, since(2));
    walk("include_contacts", self.include_contacts, since(2).tag(kIncludeContactsTag).ignorable());
  }
  bool operator==(const DescribeClusterRequest&) const = default;
};

/// Brokers under the addresses of the listener that was asked.
struct DescribeClusterResponse {
  static constexpr int16_t kBrokerIdTag = 10'010;
  static constexpr int16_t kHeardTag = 10'011;
  static constexpr int16_t kVotersTag = 10'012;
  static constexpr int16_t kMetadataLeaderTag = 10'013;
  static constexpr int16_t kProgramVersionTag = 10'014;
  static constexpr int16_t kControllersTag = 10'020;
  static constexpr int16_t kPrincipalTag = 10'030;
  static constexpr int16_t kWarnedOperationsTag = 10'031;
  static constexpr int16_t kLogoutAgeTag = 10'032;

  static constexpr Api kApi = DescribeClusterRequest::kApi.response("DescribeClusterResponse");

  struct Broker {
    BrokerId broker_id = kNoBroker;
    std::string host = {};
    int32_t port = 0;
    std::optional<std::string> rack = {};
    bool is_fenced = false;
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("broker_id", self.broker_id);
      walk("host", self.host);
      walk("port", self.port);
      walk("rack", self.rack);
      walk("is_fenced", self.is_fenced, since(2));
    }
    bool operator==(const Broker&) const = default;
  };

  /// Taffrail's own: a finding that a controller makes about itself.
  using Notice = HealthNotice;

  /// Taffrail's own: a node that is a controller only, which clients cannot ask.
  struct Controller {
    BrokerId node_id = kNoBroker;
    std::optional<std::string> rack = {};
    bool is_leaving = false;
    // The other fields are empty unless the controller has answered the broker.
    std::vector<BrokerId> heard = {};
    std::string trouble = {};  ///< What is wrong with its replica of the metadata.
    std::vector<Notice> notices = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("node_id", self.node_id);
      walk("rack", self.rack);
      walk("is_leaving", self.is_leaving);
      walk("heard", self.heard);
      walk("trouble", self.trouble);
      walk("notices", self.notices);
    }
    bool operator==(const Controller&) const = default;
  };

  int32_t throttle_time_ms = 0;  ///< How long the client shall stay quiet; 0: not at all.
  ErrorCode error_code = ErrorCode::kNone;
  std::optional<std::string> error_message = {};
  EndpointType endpoint_type = EndpointType::kBroker;
  std::string cluster_id = {};
  BrokerId controller_id = kNoBroker;
  std::vector<Broker> brokers = {};
  /// Bit set; kNoAuthorizedOperations unless asked.
  int32_t cluster_authorized_operations = kNoAuthorizedOperations;
  // Taffrail's own: what the broker that answers has seen itself.
  BrokerId broker_id = kNoBroker;
  std::vector<BrokerId> heard = {};   ///< The registered brokers that it hears, itself included.
  std::vector<BrokerId> voters = {};  ///< The brokers that vote on the metadata.
  BrokerId metadata_leader = kNoBroker;
  std::string program_version = {};  ///< Such as "0.3.0"; empty if the broker does not report it.
  std::vector<Controller> controllers = {};
  // Taffrail's own, for a connection of the gateway.
  std::string principal = {};
  int32_t warned_operations = 0;  ///< Those that only `security.acls = "warn"` authorizes.
  int64_t logout_age_ms = 0;      ///< The time since the principal's last logout; 0 without one.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("throttle_time_ms", self.throttle_time_ms);
    walk("error_code", self.error_code);
    walk("error_message", self.error_message);
    walk("endpoint_type", self.endpoint_type, since(1));
    walk("cluster_id", self.cluster_id);
    walk("controller_id", self.controller_id);
    walk("brokers", self.brokers);
    walk("cluster_authorized_operations", self.cluster_authorized_operations);
    walk("broker_id", self.broker_id, since(2).tag(kBrokerIdTag).ignorable());
    walk("heard", self.heard, since(2).tag(kHeardTag).ignorable());
    walk("voters", self.voters, since(2).tag(kVotersTag).ignorable());
    walk("metadata_leader", self.metadata_leader, since(2).tag(kMetadataLeaderTag).ignorable());
    walk("program_version", self.program_version, since(2).tag(kProgramVersionTag).ignorable());
    walk("controllers", self.controllers, since(2).tag(kControllersTag).ignorable());
    walk("principal", self.principal, since(2).tag(kPrincipalTag).ignorable());
    walk("warned_operations", self.warned_operations,
         since(2).tag(kWarnedOperationsTag).ignorable());
    walk("logout_age_ms", self.logout_age_ms, since(2).tag(kLogoutAgeTag).ignorable());
  }
  bool operator==(const DescribeClusterResponse&) const = default;
};

}  // namespace taffrail::protocol
