// What the frame of the console's pages asks for: the settings, and sessions.
#include "gateway/call.h"
#include "gateway/console/console.h"
#include "gateway/console/routes.h"
#include "gateway/console/sign_on.h"

namespace taffrail::gateway::console {
namespace {

Outcome<http::Response> describe_console(Task&, Call& call) {
  const Console& console = call.services.console;
  json::Object result{{"version", console.version}, {"read_only", console.is_read_only}};
  result.emplace_back("login", json::Object{{"password", console.takes_passwords},
                                            {"token", console.takes_tokens},
                                            {"sso", console.sign_on != nullptr}});
  return call.reply(std::move(result));
}

http::Response reply_with_secret(const Call& call, json::Object body) {
  http::Response response = call.reply(std::move(body));
  response.headers.push_back({"Cache-Control", "no-store"});
  return response;
}

Outcome<http::Response> start_session(Task&, Call& call) {
  Console& console = call.services.console;
  if (!console.has_logins()) return refuse(400, "This gateway needs no login.");
  // Otherwise a session could be renewed for ever.
  if (names_session(call.request.authorization))
    return refuse(400, "A session is started with a password or a token, not with a session.");
  const std::string& user = call.caller->name();
  const std::string id = TRY(console.sessions.start(user, call.request.authorization));
  return reply_with_secret(call, {{"session", id}, {"user", user}});
}

template <auto kStep>
Outcome<http::Response> step_of_sign_on(Task& task, Call& call) {
  SignOn* sign_on = call.services.console.sign_on.get();
  if (sign_on == nullptr) return refuse(400, "This gateway has no single sign-on.");
  return reply_with_secret(call, TRY((sign_on->*kStep)(task, call)));
}

// It asks no broker, so that a user can log out while the cluster is down.
Outcome<http::Response> end_session(Task& task, Call& call) {
  Sessions& sessions = call.services.console.sessions;
  const Sessions::SessionPtr session = TRY(sessions.find(call.request.authorization));
  const std::shared_ptr<SignedOn> signed_on = session->signed_on;
  sessions.end(*session, "the user logs out");
  const std::string url =
      signed_on ? call.services.console.sign_on->log_out(task, call, *signed_on) : "";
  if (url.empty()) return http::Response{.status = 204};
  return reply_with_secret(call, {{"logout_url", url}});
}

constexpr std::string_view kFromProvider = "As the provider has sent it to /console/signed-in.";
constexpr Field kCallbackQuery[] = {{"state", Field::kString, kFromProvider},
                                    {"code", Field::kString, kFromProvider},
                                    {"iss", Field::kString, kFromProvider},
                                    {"error", Field::kString, kFromProvider},
                                    {"error_description", Field::kString, kFromProvider}};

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
      changing_nothing(
          {"POST", "/api/v1/sso", Dialect::kOwn, Need::kNothing, step_of_sign_on<&SignOn::begin>,
           "Begins a single sign-on, and returns the provider's page and a verifier."}),
      changing_nothing({"POST", "/api/v1/sso/session", Dialect::kOwn, Need::kNothing,
                        step_of_sign_on<&SignOn::finish>,
                        "Finishes a single sign-on with \"Authorization: Verifier VERIFIER\", and "
                        "starts a session.",
                        kCallbackQuery}),
  };
}

}  // namespace taffrail::gateway::console
