// DeleteAcls: deletes by filter (KIP-140).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "protocol/errors.h"
#include "protocol/fields.h"

namespace taffrail::protocol {

struct DeleteAclsResponse;

/// v2 is flexible; v3 has users as resources.
struct DeleteAclsRequest {
  static constexpr Api kApi{.key = ApiKey::kDeleteAcls,
                            .name = "DeleteAclsRequest",
                            .versions = {1, 3},
                            .flexible_from = 2};
  using Response = DeleteAclsResponse;

  struct Filter {
    int8_t resource_type_filter = 0;
    std::optional<std::string> resource_name_filter = {};  ///< Null: any.
    int8_t pattern_type_filter = 3;
    std::optional<std::string> principal_filter = {};
    std::optional<std::string> host_filter = {};
    int8_t operation = 0;
    int8_t permission_type = 0;
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("resource_type_filter", self.resource_type_filter);
      walk("resource_name_filter", self.resource_name_filter);
      walk("pattern_type_filter", self.pattern_type_filter);
      walk("principal_filter", self.principal_filter);
      walk("host_filter", self.host_filter);
      walk("operation", self.operation);
      walk("permission_type", self.permission_type);
    }
    bool operator==(const Filter&) const = default;
  };

  std::vector<Filter> filters = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) { walk("filters", self.filters); }
  bool operator==(const DeleteAclsRequest&) const = default;
};

struct DeleteAclsResponse {
  static constexpr Api kApi = DeleteAclsRequest::kApi.response("DeleteAclsResponse");

  struct MatchingAcl {
    ErrorCode error_code = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    int8_t resource_type = 0;
    std::string resource_name = {};
    int8_t pattern_type = 3;
    std::string principal = {};
    std::string host = {};
    int8_t operation = 0;
    int8_t permission_type = 0;
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("error_code", self.error_code);
      walk("error_message", self.error_message);
      walk("resource_type", self.resource_type);
      walk("resource_name", self.resource_name);
      walk("pattern_type", self.pattern_type);
      walk("principal", self.principal);
      walk("host", self.host);
      walk("operation", self.operation);
      walk("permission_type", self.permission_type);
    }
    bool operator==(const MatchingAcl&) const = default;
  };

  struct FilterResult {
    ErrorCode error_code = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    std::vector<MatchingAcl> matching_acls = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("error_code", self.error_code);
      walk("error_message", self.error_message);
      walk("matching_acls", self.matching_acls);
    }
    bool operator==(const FilterResult&) const = default;
  };

  int32_t throttle_time_ms = 0;  ///< How long the client shall stay quiet; 0: not at all.
  std::vector<FilterResult> filter_results = {};  ///< One for each filter, in its order.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("throttle_time_ms", self.throttle_time_ms);
    walk("filter_results", self.filter_results);
  }
  bool operator==(const DeleteAclsResponse&) const = default;
};

}  // namespace taffrail::protocol
