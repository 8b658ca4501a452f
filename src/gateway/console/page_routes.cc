// What the frame of the console's pages asks for: the settings, and sessions.
#include "gateway/call.h"
#include "gateway/console/console.h"
#include "gateway/console/routes.h"

namespace taffrail::gateway::console {
namespace {

Outcome<http::Response> describe_console(Task&, Call& call) {
  const Console& console = call.services.console;
  json::Object result{{"version", console.version}, {"read_only", console.is_read_only}};
  result.emplace_back("login", json::Object{{"password", console.takes_passwords},
                                            {"token", console.takes_tokens}});
  return call.reply(std::move(result));
}

Outcome<http::Response> start_session(Task&, Call& call) {
  Console& console = call.services.console;
  if (!console.has_logins()) return refuse(400, "This gateway needs no login.");
  // Otherwise a session could be renewed for ever.
  if (names_session(call.request.authorization))
    return refuse(400, "A session is started with a password or a token, not with a session.");
  const std::string& user = call.caller->name();
  const std::string id = TRY(console.sessions.start(user, call.request.authorization));
  http::Response response = call.reply(json::Object{{"session", id}, {"user", user}});
  response.headers.push_back({"Cache-Control", "no-store"});
  return response;
}

// It asks no broker, so that a user can log out while the cluster is down.
Outcome<http::Response> end_session(Task&, Call& call) {
  Sessions& sessions = call.services.console.sessions;
  const Sessions::SessionPtr session = TRY(sessions.find(call.request.authorization));
  sessions.end(*session, "the user logs out");
  return http::Response{.status = 204};
}

}  // namespace

std::vector<Route> page_routes() {
  return {
      {"GET", "/api/v1/console", Dialect::kOwn, Need::kNothing, describe_console,
       "Returns the gateway's version, the kinds of login that it takes, and whether the console "
       "is read-only."},
      changing_nothing({"POST", "/api/v1/session", Dialect::kOwn, Need::kBrokers, start_session,
                        "Starts a session with the request's password or token. This gateway then "
                        "takes \"Authorization: Session ID\" in their place."}),
      changing_nothing({"DELETE", "/api/v1/session", Dialect::kOwn, Need::kNothing, end_session,
                        "Ends the session that the header Authorization names."}),
  };
}

}  // namespace taffrail::gateway::console
