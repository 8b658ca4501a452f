#include "gateway/console/sign_on.h"

#include "base/base64.h"
#include "base/text/strings.h"
#include "gateway/call.h"
#include "gateway/callers.h"
#include "runtime/entropy.h"

namespace taffrail::gateway::console {
namespace {

constexpr std::string_view kVerifierScheme = "Verifier ";
constexpr size_t kVerifierBytes = 32;
constexpr Duration kSignOnQueueTime = 5_s;
constexpr Duration kRenewalPause = 5_s;

// The header has passed check_site(), and has the right scheme even if a proxy ends TLS.
std::string origin_of_console(const Call& call) {
  const std::optional<std::string_view> origin = call.request.header("origin");
  return origin ? std::string(*origin) : call.base_uri();
}

}  // namespace

Outcome<FairTurns::Held> SignOn::take_turn(Task& task, const Call& call) {
  auto turn = steps_.take(task, call.request.peer.host, runtime_.now() + kSignOnQueueTime);
  if (!turn) return refuse(429, "Too many logins are under way. Try again later.");
  return *std::move(turn);
}

Outcome<json::Object> SignOn::begin(Task& task, const Call& call) {
  const FairTurns::Held turn = TRY(take_turn(task, call));
  const std::string verifier = to_base64(runtime_.entropy().bytes(kVerifierBytes), Base64::kUrl);
  const std::string url = TRY(provider_.login_url(task, origin_of_console(call), verifier));
  return json::Object{{"url", url}, {"verifier", verifier}};
}

Outcome<json::Object> SignOn::finish(Task& task, const Call& call) {
  const auto audited = [&](Refusal why) {
    if (why.code == 401)
      callers_.audit().failed_login({"", call.request.peer.host}, "gateway", "SSO", why.message);
    return std::unexpected(std::move(why));
  };
  const std::string& header = call.request.authorization;
  const std::string verifier =
      header.starts_with(kVerifierScheme) ? header.substr(kVerifierScheme.size()) : "";
  if (from_base64(verifier, Base64::kUrl).value_or("").size() != kVerifierBytes)
    return audited({401, "The header Authorization must have the form \"Verifier VERIFIER\"."});
  Provider::Callback callback{call.text("state").value_or(""), call.text("code").value_or(""),
                              call.text("iss"), call.text("error").value_or("")};
  if (const auto detail = call.text("error_description"))
    append_item(callback.error, *detail, ": ");

  const FairTurns::Held turn = TRY(take_turn(task, call));
  Outcome<Tokens> redeemed = provider_.redeem(task, origin_of_console(call), verifier, callback);
  if (!redeemed) return audited(redeemed.error());
  const auto signed_on = std::make_shared<SignedOn>();
  Tokens& tokens = signed_on->tokens;
  tokens = *std::move(redeemed);
  const std::string authorization = "Bearer " + tokens.bearer;
  const auto login = callers_.identify(task, call.request.peer, authorization, false);
  if (!login && login.error().code == 401)
    return refuse(401, "The brokers refuse the provider's token. Their audit log has the reason.");
  if (!login) return std::unexpected(login.error());
  const std::string& user = (*login)->name().empty() ? tokens.user.subject : (*login)->name();
  const std::string id = TRY(sessions_.start(user, authorization, signed_on));
  return json::Object{{"session", id}, {"user", tokens.user.name}};
}

Outcome<> SignOn::keep_fresh(Task& task, Sessions::Session& session) {
  const std::shared_ptr<SignedOn> signed_on = session.signed_on;
  Tokens& tokens = signed_on->tokens;
  const auto is_valid = [&] { return runtime_.now() < tokens.expires_at; };
  // Without a refresh token, the session lasts until the brokers refuse its token.
  if (tokens.refresh.empty() || (signed_on->renewing.is_held() && is_valid())) return {};
  const Result<Mutex::Lock> lock = signed_on->renewing.lock(task);
  if (lock && sessions_.use(session) && runtime_.now() >= tokens.renew_at) {
    const Outcome<> renewed = provider_.renew(task, tokens);
    if (!renewed) tokens.renew_at = runtime_.now() + kRenewalPause;
    if (!renewed && renewed.error().code == 401) {
      sessions_.end(session, "its token cannot be renewed");
      return renewed;
    }
  }
  TRY(sessions_.use(session));  // The user may have logged out meanwhile.
  session.authorization = "Bearer " + tokens.bearer;
  if (is_valid()) return {};
  return refuse(503,
                "The login cannot be renewed, because the identity provider cannot be used. "
                "Nothing was changed.");
}

std::string SignOn::log_out(Task& task, const Call& call, SignedOn& signed_on) {
  // A renewal that is under way brings the token that has to be revoked.
  const Result<Mutex::Lock> lock = signed_on.renewing.lock(task);
  return provider_.log_out(task, origin_of_console(call), signed_on.tokens);
}

}  // namespace taffrail::gateway::console
