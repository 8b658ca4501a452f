// DescribeDelegationToken: which tokens there are (KIP-48).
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

struct DescribeDelegationTokenResponse;

struct DescribeDelegationTokenRequest {
  static constexpr Api kApi{.key = ApiKey::kDescribeDelegationToken,
                            .name = "DescribeDelegationTokenRequest",
                            .versions = {1, 3},
                            .flexible_from = 2};
  using Response = DescribeDelegationTokenResponse;

  using Owner = TokenPrincipal;

  std::optional<std::vector<Owner>> owners = std::vector<Owner>();  ///< Null: all.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) { walk("owners", self.owners); }
  bool operator==(const DescribeDelegationTokenRequest&) const = default;
};

/// v3 adds the token's requester.
struct DescribeDelegationTokenResponse {
  static constexpr Api kApi =
      DescribeDelegationTokenRequest::kApi.response("DescribeDelegationTokenResponse");

  using Renewer = TokenPrincipal;

  struct Token {
    std::string principal_type = {};
    std::string principal_name = {};
    std::string token_requester_principal_type = {};
    std::string token_requester_principal_name = {};
    int64_t issue_timestamp = 0;
    int64_t expiry_timestamp = 0;
    int64_t max_timestamp = 0;
    std::string token_id = {};
    Slice hmac = {};
    std::vector<Renewer> renewers = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("principal_type", self.principal_type);
      walk("principal_name", self.principal_name);
      walk("token_requester_principal_type", self.token_requester_principal_type, since(3));
      walk("token_requester_principal_name", self.token_requester_principal_name, since(3));
      walk("issue_timestamp", self.issue_timestamp);
      walk("expiry_timestamp", self.expiry_timestamp);
      walk("max_timestamp", self.max_timestamp);
      walk("token_id", self.token_id);
      walk("hmac", self.hmac);
      walk("renewers", self.renewers);
    }
    bool operator==(const Token&) const = default;
  };

  ErrorCode error_code = ErrorCode::kNone;
  std::vector<Token> tokens = {};
  int32_t throttle_time_ms = 0;  ///< How long the client shall stay quiet; 0: not at all.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("error_code", self.error_code);
    walk("tokens", self.tokens);
    walk("throttle_time_ms", self.throttle_time_ms);
  }
  bool operator==(const DescribeDelegationTokenResponse&) const = default;
};

}  // namespace taffrail::protocol
