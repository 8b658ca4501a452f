// Single sign-on: the sessions whose credentials are a provider's tokens. The browser never gets a
// token that the brokers accept, and the gateway uses each only for the requests of its session.
#pragma once

#include <string>
#include <string_view>

#include "gateway/console/provider.h"
#include "gateway/console/sessions.h"
#include "runtime/fair_turns.h"

namespace taffrail::gateway {
class Callers;
}

namespace taffrail::gateway::console {

/// The part of a session that only single sign-on has.
struct SignedOn {
  Tokens tokens;
  Mutex renewing = {};  ///< A provider may accept a refresh token only once.
};

class SignOn {
 public:
  /// The first three arguments outlive it.
  SignOn(Runtime& runtime, Callers& callers, Sessions& sessions, SsoOptions options)
      : runtime_(runtime),
        callers_(callers),
        sessions_(sessions),
        provider_(runtime, std::move(options)) {}

  /// Returns the provider's page as "url", and the "verifier". Errors: 429, 503.
  Outcome<json::Object> begin(Task& task, const Call& call);
  /// Returns the id of the new "session", and the "user". Errors: as Provider, Callers::identify()
  /// and Sessions::start(); 429.
  Outcome<json::Object> finish(Task& task, const Call& call);
  /// Renews the token of a session that has SignedOn, if that is due. Errors: 401, and the session
  /// has then ended; 503 if the token has expired while the provider cannot be used.
  Outcome<> keep_fresh(Task& task, Sessions::Session& session);
  /// As Provider::log_out().
  std::string log_out(Task& task, const Call& call, SignedOn& signed_on);

 private:
  Outcome<FairTurns::Held> take_turn(Task& task, const Call& call);

  Runtime& runtime_;
  Callers& callers_;
  Sessions& sessions_;
  Provider provider_;
  FairTurns steps_{16, 4};  ///< By address.
};

}  // namespace taffrail::gateway::console
