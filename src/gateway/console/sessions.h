// The sessions of the console's users. A session's id stands for the credentials of its login, so
// that a browser need not keep a password. It grants nothing by itself: the brokers check those
// credentials as they do for every request. Sessions live in the memory of one gateway.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "gateway/route.h"
#include "runtime/runtime.h"

namespace taffrail::gateway::console {

struct SignedOn;

/// Whether the header Authorization has the form "Session ID".
bool names_session(std::string_view authorization);

class Sessions {
 public:
  static constexpr Duration kLifeTime = 720_min;
  static constexpr Duration kIdleTime = 60_min;
  static constexpr size_t kSessionsMax = 2048;
  static constexpr size_t kSessionsOfUserMax = 32;

  struct Session {
    std::string user;           ///< Empty for a token.
    std::string authorization;  ///< The header of the login. It is empty once the session is over.
    Instant started_at;
    Instant used_at;
    std::shared_ptr<SignedOn> signed_on;  ///< Null without single sign-on, or once it is over.
  };
  using SessionPtr = std::shared_ptr<Session>;

  explicit Sessions(Runtime& runtime) : runtime_(runtime) {}

  /// Returns the id of a new session. The brokers have accepted `authorization`. If the user has
  /// too many sessions, the session that was used longest ago ends. Errors: 503.
  Outcome<std::string> start(const std::string& user, const std::string& authorization,
                             std::shared_ptr<SignedOn> signed_on = nullptr);
  /// The session that the header Authorization names, which counts as used. Errors: 401.
  Outcome<SessionPtr> find(std::string_view authorization);
  /// Counts the session as used. Errors: 401 if it is over.
  Outcome<> use(Session& session);
  /// `why` completes "because", for the note.
  void end(Session& session, std::string_view why);

 private:
  bool is_over(const Session& session) const;

  Runtime& runtime_;
  /// The start of every id, which tells apart the sessions of other gateways.
  std::string prefix_;
  /// By a hash of the id, so that the time of a lookup reveals nothing.
  std::map<std::string, SessionPtr> sessions_;
};

}  // namespace taffrail::gateway::console
