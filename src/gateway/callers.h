// Finds the caller of a request. The gateway checks no password itself: it logs in to the brokers
// with the credentials of the request, and keeps the logins that succeed.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "gateway/caller_login.h"
#include "security/audit_log.h"
#include "security/config.h"

namespace taffrail::gateway {

class Callers {
 public:
  using LoginPtr = std::shared_ptr<CallerLogin>;

  /// `connect` and `mechanisms` are GatewayOptions::callers and ::mechanisms. `in_contact` is that
  /// of KnownBrokers.
  Callers(Runtime& runtime, std::function<client::ClusterOptions()> connect,
          const std::vector<std::string>& mechanisms,
          std::function<std::optional<Endpoint>()> in_contact = nullptr);
  void start();
  /// After every request has ended and nothing holds a caller. Before it is destroyed.
  void stop(Task& task);

  /// If the brokers' listener has no logins, every request has the same anonymous caller.
  /// `authorization` is the value of that header. `is_reading` is as for CallerLogin::confirm().
  /// Errors: 401; 503 if there are too many callers or logins; 50003.
  Outcome<LoginPtr> identify(Task& task, const Endpoint& peer, std::string_view authorization,
                             bool is_reading);
  security::AuditLog& audit() { return audit_; }
  /// The headers WWW-Authenticate of a response with status 401.
  std::vector<http::Header> challenges() const;
  bool takes_passwords() const;
  bool takes_tokens() const { return offers(security::Mechanism::kOauthBearer); }

 private:
  struct Credentials {
    bool is_token = false;
    std::string user = {};
    std::string secret = {};
  };
  struct Kept {
    LoginPtr login;
    Instant used_at;
  };
  /// The requests of one address whose credentials are not yet known to be valid.
  struct Crowd {
    size_t waiting = 0;
    size_t logging_in = 0;
  };

  bool offers(security::Mechanism mechanism) const;
  Outcome<Credentials> credentials_of(std::string_view authorization) const;
  LoginPtr make_login(const Credentials* credentials);
  LoginPtr anonymous();
  Outcome<LoginPtr> log_in(Task& task, const std::string& key, const Credentials& credentials,
                           Crowd& crowd);
  void audit_login(const Endpoint& peer, const Credentials& credentials,
                   const Outcome<LoginPtr>& login);
  bool make_space();
  void sweep(Task& task);

  Runtime& runtime_;
  const std::function<client::ClusterOptions()> connect_;
  std::vector<security::Mechanism> mechanisms_;
  const bool needs_login_;
  const std::string hash_key_;
  KnownBrokers brokers_;
  security::AuditLog audit_;
  /// By a keyed hash of the credentials, so that the time of a lookup reveals nothing. Only logins
  /// that have succeeded are here, so wrong passwords displace nobody.
  std::map<std::string, Kept> kept_;
  std::map<std::string, LoginPtr> logging_in_;
  std::map<std::string, Crowd> crowds_;
  size_t waiting_ = 0;
  WaitQueue login_ended_;
  std::vector<LoginPtr> retired_;  ///< They are closed once nothing else holds them.
  Scope scope_;
};

}  // namespace taffrail::gateway
