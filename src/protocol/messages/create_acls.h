// CreateAcls (KIP-140).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "protocol/errors.h"
#include "protocol/fields.h"

namespace taffrail::protocol {

struct CreateAclsResponse;

/// v2 is flexible; v3 has users as resources.
struct CreateAclsRequest {
  static constexpr Api kApi{.key = ApiKey::kCreateAcls,
                            .name = "CreateAclsRequest",
                            .versions = {1, 3},
                            .flexible_from = 2};
  using Response = CreateAclsResponse;

  struct Creation {
    int8_t resource_type = 0;
    std::string resource_name = {};
    int8_t resource_pattern_type = 3;
    std::string principal = {};
    std::string host = {};
    int8_t operation = 0;
    int8_t permission_type = 0;
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("resource_type", self.resource_type);
      walk("resource_name", self.resource_name);
      walk("resource_pattern_type", self.resource_pattern_type);
      walk("principal", self.principal);
      walk("host", self.host);
      walk("operation", self.operation);
      walk("permission_type", self.permission_type);
    }
    bool operator==(const Creation&) const = default;
  };

  std::vector<Creation> creations = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) { walk("creations", self.creations); }
  bool operator==(const CreateAclsRequest&) const = default;
};

struct CreateAclsResponse {
  static constexpr Api kApi = CreateAclsRequest::kApi.response("CreateAclsResponse");

  struct Result {
    ErrorCode error_code = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("error_code", self.error_code);
      walk("error_message", self.error_message);
    }
    bool operator==(const Result&) const = default;
  };

  int32_t throttle_time_ms = 0;      ///< How long the client shall stay quiet; 0: not at all.
  std::vector<Result> results = {};  ///< One for each creation, in its order.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("throttle_time_ms", self.throttle_time_ms);
    walk("results", self.results);
  }
  bool operator==(const CreateAclsResponse&) const = default;
};

}  // namespace taffrail::protocol
