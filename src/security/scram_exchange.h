// The four messages of SCRAM (RFC 5802), from both sides. An object serves one exchange, and its
// methods are called once each, in order. Errors: kRefused, with a reason that holds no secret.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"
#include "security/directory.h"

namespace taffrail::security {

class ScramServer {
 public:
  /// `nonce` is secret, new, printable and without a comma.
  ScramServer(ScramHash hash, std::string nonce) : hash_(hash), nonce_(std::move(nonce)) {}

  /// The server's first message. It does not reveal whether the user exists.
  Result<std::string> answer_first(const Directory& directory, std::string_view message);
  /// The check refers to this object, and sets final_message() if it succeeds.
  Result<Check> check_final(const Directory& directory, std::string_view message);
  const std::string& final_message() const { return final_; }
  /// The user or token that the client named; not proven.
  const std::string& name() const { return name_; }

 private:
  ScramHash hash_;
  std::string nonce_;
  std::string client_nonce_;
  std::string header_;  ///< The GS2 header, which the final message must repeat.
  std::string name_;
  std::string acts_for_;
  bool is_token_ = false;
  std::string salt_;
  std::string first_messages_;
  std::string final_;
};

class ScramClient {
 public:
  /// `nonce` is as for the server. With `is_token`, `user` is the id of a delegation token.
  ScramClient(ScramHash hash, std::string_view user, std::string nonce, bool is_token = false);

  std::string first_message() const { return "n,," + first_; }
  struct Challenge {
    std::string salt;
    int32_t iterations = 0;  ///< From kIterationsMin to kIterationsMax.
    bool operator==(const Challenge&) const = default;
  };
  Result<Challenge> read_challenge(std::string_view message);
  /// `salted` is salted_password() for the challenge.
  std::string final_message(std::string_view salted);
  /// Succeeds only if the server has proven that it has the user's keys.
  Result<> verify_server(std::string_view message) const;

 private:
  ScramHash hash_;
  std::string nonce_;
  std::string first_;
  std::string challenge_;
  std::string server_signature_;
};

}  // namespace taffrail::security
