// AlterUserScramCredentials: sets and deletes the salted passwords of users (KIP-554).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "protocol/errors.h"
#include "protocol/fields.h"

namespace taffrail::protocol {

struct AlterUserScramCredentialsResponse;

struct AlterUserScramCredentialsRequest {
  static constexpr Api kApi{.key = ApiKey::kAlterUserScramCredentials,
                            .name = "AlterUserScramCredentialsRequest",
                            .versions = {0, 0},
                            .flexible_from = 0};
  using Response = AlterUserScramCredentialsResponse;
  static constexpr int16_t kLogoutTag = 10'000;

  struct Deletion {
    std::string name = {};
    int8_t mechanism = 0;
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("name", self.name);
      walk("mechanism", self.mechanism);
    }
    bool operator==(const Deletion&) const = default;
  };

  struct Upsertion {
    std::string name = {};
    int8_t mechanism = 0;
    int32_t iterations = 0;
    Slice salt = {};
    Slice salted_password = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("name", self.name);
      walk("mechanism", self.mechanism);
      walk("iterations", self.iterations);
      walk("salt", self.salt);
      walk("salted_password", self.salted_password);
    }
    bool operator==(const Upsertion&) const = default;
  };

  std::vector<Deletion> deletions = {};
  std::vector<Upsertion> upsertions = {};
  /// Taffrail's own: the name of a user whose logins are to end. It gets the last result.
  std::string logout = {};
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("deletions", self.deletions);
    walk("upsertions", self.upsertions);
    walk("logout", self.logout, always().tag(kLogoutTag));
  }
  bool operator==(const AlterUserScramCredentialsRequest&) const = default;
};

struct AlterUserScramCredentialsResponse {
  static constexpr Api kApi =
      AlterUserScramCredentialsRequest::kApi.response("AlterUserScramCredentialsResponse");
  static constexpr int16_t kLogoutTimeTag = 10'000;

  struct Result {
    std::string user = {};
    ErrorCode error_code = ErrorCode::kNone;
    std::optional<std::string> error_message = {};
    UnknownTags unknown_tags = {};

    static void fields(auto& self, auto& walk) {
      walk("user", self.user);
      walk("error_code", self.error_code);
      walk("error_message", self.error_message);
    }
    bool operator==(const Result&) const = default;
  };

  int32_t throttle_time_ms = 0;      ///< How long the client shall stay quiet; 0: not at all.
  std::vector<Result> results = {};  ///< One for each user.
  int64_t logout_ms = 0;             ///< Taffrail's own: the time of the logout that was asked for.
  UnknownTags unknown_tags = {};

  static void fields(auto& self, auto& walk) {
    walk("throttle_time_ms", self.throttle_time_ms);
    walk("results", self.results);
    walk("logout_ms", self.logout_ms, always().tag(kLogoutTimeTag));
  }
  bool operator==(const AlterUserScramCredentialsResponse&) const = default;
};

}  // namespace taffrail::protocol
