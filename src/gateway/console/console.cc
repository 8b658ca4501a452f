#include "gateway/console/console.h"

#include "gateway/console/sign_on.h"

namespace taffrail::gateway::console {
namespace {

// A browser adds Origin to every request that may change something, and no script can remove it.
bool is_from_browser(const http::Request& request) {
  return request.header("origin") || request.header("sec-fetch-site") || is_from_console(request);
}

}  // namespace

Outcome<> Console::check_enabled() const {
  if (is_enabled) return {};
  return refuse(404, "The console is turned off by gateway.console = false, or by --no-console.");
}

Outcome<> Console::admit(const http::Request& request, const Route& route) const {
  if (route.of_console) TRY(check_enabled());
  if (!is_read_only || route.method == "GET" || route.changes_nothing) return {};
  if (!route.of_console && !is_from_browser(request)) return {};
  return refuse(403,
                "The console is read-only, by gateway.console_read_only = true or by "
                "--console-read-only. Nothing was changed.");
}

Outcome<Sessions::SessionPtr> Console::resume(Task& task, std::string_view authorization) {
  const Sessions::SessionPtr session = TRY(sessions.find(authorization));
  if (session->signed_on) TRY(sign_on->keep_fresh(task, *session));
  return session;
}

bool is_from_console(const http::Request& request) {
  return request.header("taffrail-console") || names_session(request.authorization);
}

}  // namespace taffrail::gateway::console
