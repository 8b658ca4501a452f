// The settings and the state of a gateway's console.
#pragma once

#include <map>
#include <string>

#include "gateway/console/sessions.h"

namespace taffrail::gateway::console {

class SignOn;

struct Console {
  bool is_enabled;
  bool is_read_only;
  bool takes_passwords;
  bool takes_tokens;
  std::string version;
  Sessions sessions;
  std::string schemas_topic = {};
  std::map<std::string, Instant> member_sightings = {};  ///< See admin::MemberSightings.
  std::shared_ptr<SignOn> sign_on = nullptr;             ///< Null without single sign-on.

  bool has_logins() const { return takes_passwords || takes_tokens; }
  /// Errors: 404.
  Outcome<> check_enabled() const;
  /// Whether the settings allow this request. Errors: 403, 404.
  Outcome<> admit(const http::Request& request, const Route& route) const;
  /// As Sessions::find(), and renews the session's token if that is due. Errors: 401, 503.
  Outcome<Sessions::SessionPtr> resume(Task& task, std::string_view authorization);
};

/// Whether the console's script has sent the request.
bool is_from_console(const http::Request& request);

}  // namespace taffrail::gateway::console
