// CreateDelegationToken: creates a short-lived login that a client can hand on, and that acts as
// its owner (KIP-48).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "protocol/errors.h"
#include "protocol/fields.h"
#include "protocol/messages/common_types.h"

namespace taffrail::protocol {

struct CreateDelegationTokenResponse;

/// v2 is flexible; v3 may name another owner than the client itself.
struct CreateDelegationTokenRequest {
  static constexpr Api kApi{.key = ApiKey::kCreateDelegationToken,
                            .name = "CreateDelegationTokenRequest",
                            .versions = {1, 3},
                            .flexible_from = 2};
  using Response = CreateDelegationTokenResponse;

  using Renewer = TokenPrincipal;

  std::optional<std::string> owner_principal_type = std::string();
  std::optional<std::string> owner_principal_name = std::string();
  std::vector<Renewer> renewers = {};
  int64_t max_lifetime_ms = 0;
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("owner_principal_type", self.owner_principal_type, since(3).null_since(3));
    walk("owner_principal_name", self.owner_principal_name, since(3).null_since(3));
    walk("renewers", self.renewers);
    walk("max_lifetime_ms", self.max_lifetime_ms);
  }
  bool operator==(const CreateDelegationTokenRequest&) const = default;
};

struct CreateDelegationTokenResponse {
  static constexpr Api kApi =
      CreateDelegationTokenRequest::kApi.response("CreateDelegationTokenResponse");

  ErrorCode error_code = ErrorCode::kNone;
  std::string principal_type = {};  ///< Type of the owner.
  std::string principal_name = {};
  std::string token_requester_principal_type = {};
  std::string token_requester_principal_name = {};
  int64_t issue_timestamp_ms = 0;
  int64_t expiry_timestamp_ms = 0;
  int64_t max_timestamp_ms = 0;
  std::string token_id = {};
  Slice hmac = {};
  int32_t throttle_time_ms = 0;  ///< How long the client shall stay quiet; 0: not at all.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("error_code", self.error_code);
    walk("principal_type", self.principal_type);
    walk("principal_name", self.principal_name);
    walk("token_requester_principal_type", self.token_requester_principal_type, since(3));
    walk("token_requester_principal_name", self.token_requester_principal_name, since(3));
    walk("issue_timestamp_ms", self.issue_timestamp_ms);
    walk("expiry_timestamp_ms", self.expiry_timestamp_ms);
    walk("max_timestamp_ms", self.max_timestamp_ms);
    walk("token_id", self.token_id);
    walk("hmac", self.hmac);
    walk("throttle_time_ms", self.throttle_time_ms);
  }
  bool operator==(const CreateDelegationTokenResponse&) const = default;
};

}  // namespace taffrail::protocol
