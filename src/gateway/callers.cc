#include "gateway/callers.h"

#include <algorithm>

#include "base/base64.h"
#include "base/text/strings.h"
#include "client/security.h"
#include "crypto/digest.h"
#include "security/identity.h"

namespace taffrail::gateway {
namespace {

constexpr size_t kCallersMax = 1024;
constexpr Duration kCallerIdleTime = kOutageTime;
constexpr Duration kCallerSweepTime = 3_s;
// New logins at a time, and the requests that may wait for them. No address gets more than a share.
constexpr size_t kNewLoginsMax = 16;
constexpr size_t kNewLoginsOfAddressMax = 4;
constexpr size_t kUnknownRequestsMax = 512;
constexpr size_t kUnknownRequestsOfAddressMax = 256;
constexpr Duration kLoginQueueTime = 10_s;

// The user may have a password for only some of them. PLAIN would show it to the broker.
constexpr security::Mechanism kPasswordMechanisms[] = {security::Mechanism::kScramSha256,
                                                       security::Mechanism::kScramSha512,
                                                       security::Mechanism::kPlain};

// Its id has 16 bytes and its HMAC 64, both in base64.
bool may_be_delegation_token(std::string_view user, std::string_view password) {
  return user.size() == 22 && password.size() == 88 && password.ends_with("==");
}

std::unexpected<Refusal> too_many_logins() {
  return refuse(503, "Too many logins are under way. Try again later.");
}

}  // namespace

Callers::Callers(Runtime& runtime, std::function<client::ClusterOptions()> connect,
                 const std::vector<std::string>& mechanisms,
                 std::function<std::optional<Endpoint>()> in_contact)
    : runtime_(runtime),
      connect_(std::move(connect)),
      needs_login_(!mechanisms.empty()),
      hash_key_(needs_login_ ? runtime.entropy().bytes(32) : ""),
      audit_(runtime, [this](std::function<void(Task&)> body) {
        runtime_.spawn(scope_, "gateway/audit", std::move(body));
      }) {
  brokers_.in_contact = std::move(in_contact);
  for (const std::string& name : mechanisms)
    if (const auto mechanism = security::parse_mechanism(name)) mechanisms_.push_back(*mechanism);
}

void Callers::start() {
  runtime_.spawn(scope_, "gateway/callers", [this](Task& task) {
    do sweep(task);
    while (runtime_.sleep_for(task, kCallerSweepTime));
  });
}

void Callers::stop(Task& task) {
  scope_.cancel();
  scope_.join(task);
  for (const auto& [key, kept] : std::exchange(kept_, {})) retired_.push_back(kept.login);
  for (const LoginPtr& login : retired_) login->close(task);
  retired_.clear();
}

bool Callers::offers(security::Mechanism mechanism) const {
  return std::ranges::count(mechanisms_, mechanism) > 0;
}

bool Callers::takes_passwords() const {
  return std::ranges::any_of(kPasswordMechanisms, [this](auto each) { return offers(each); });
}

std::vector<http::Header> Callers::challenges() const {
  std::vector<http::Header> headers;
  if (takes_passwords())
    headers.push_back({"WWW-Authenticate", R"(Basic realm="taffrail", charset="UTF-8")"});
  if (takes_tokens()) headers.push_back({"WWW-Authenticate", R"(Bearer realm="taffrail")"});
  return headers;
}

Outcome<Callers::Credentials> Callers::credentials_of(std::string_view authorization) const {
  const std::string_view scheme = authorization.substr(0, authorization.find(' '));
  const std::string_view value = authorization.substr(
      std::min(authorization.find_first_not_of(' ', scheme.size()), authorization.size()));
  if (takes_tokens() && equal_ignoring_case(scheme, "bearer") && !value.empty())
    return Credentials{.is_token = true, .secret = std::string(value)};
  if (takes_passwords() && equal_ignoring_case(scheme, "basic")) {
    const std::string both = from_base64(value).value_or("");
    const size_t colon = both.find(':');
    // PLAIN separates its fields by zeros.
    if (colon == 0 || colon == both.npos || both.contains('\0'))
      return refuse(401, "The header Authorization must have USER:PASSWORD in base64.");
    return Credentials{false, both.substr(0, colon), both.substr(colon + 1)};
  }
  return refuse(401, std::string("A login is required: ") +
                         (takes_passwords() ? "a user and a password (Basic)" : "") +
                         (takes_passwords() && takes_tokens() ? ", or " : "") +
                         (takes_tokens() ? "a token (Bearer)." : "."));
}

Callers::LoginPtr Callers::make_login(const Credentials* credentials) {
  client::ClusterOptions options = connect_();
  client::ClientSecurity transport;
  if (options.connection.security && options.connection.security->tls) {
    transport.tls = options.connection.security->tls;
    transport.latest_tls = [this] { return connect_().connection.security->tls; };
    options.connection.security = std::make_shared<const client::ClientSecurity>(transport);
  }
  std::string principal(security::kAnonymous);
  std::vector<CallerLogin::Security> forms;
  const auto add = [&](security::Mechanism mechanism) -> client::ClientSecurity& {
    const auto form = std::make_shared<client::ClientSecurity>(transport);
    form->mechanism = mechanism;
    forms.push_back(form);
    return *form;
  };
  if (credentials != nullptr && credentials->is_token) {
    const std::string hash = crypto::hmac(crypto::Hash::kSha256, hash_key_, credentials->secret);
    principal = "Token:" + to_hex(as_bytes(hash).first(16));
    add(security::Mechanism::kOauthBearer).bearer_token = [token = credentials->secret](Task&) {
      return Result<std::string>(token);
    };
  } else if (credentials != nullptr) {
    principal = std::string(security::kUserPrefix) + credentials->user;
    const auto add_password = [&](security::Mechanism mechanism, bool is_delegation_token) {
      client::ClientSecurity& form = add(mechanism);
      form.user = credentials->user;
      form.password = credentials->secret;
      form.is_delegation_token = is_delegation_token;
    };
    for (const security::Mechanism mechanism : kPasswordMechanisms) {
      if (!offers(mechanism)) continue;
      if (forms.empty() && mechanism != security::Mechanism::kPlain &&
          may_be_delegation_token(credentials->user, credentials->secret))
        add_password(mechanism, true);
      add_password(mechanism, false);
    }
  }
  return std::make_shared<CallerLogin>(runtime_, brokers_, std::move(options), std::move(forms),
                                       std::move(principal));
}

Callers::LoginPtr Callers::anonymous() {
  Kept& kept = kept_[""];
  if (kept.login != nullptr && kept.login->has_ended()) retired_.push_back(std::move(kept.login));
  if (kept.login == nullptr) kept.login = make_login(nullptr);
  kept.used_at = runtime_.now();
  return kept.login;
}

Outcome<Callers::LoginPtr> Callers::identify(Task& task, const Endpoint& peer,
                                             std::string_view authorization, bool is_reading) {
  if (!needs_login_) return anonymous();
  const Outcome<Credentials> given = credentials_of(authorization);
  // A request without the header only asks for the challenge.
  if (!given && !authorization.empty())
    audit_.failed_login({"", peer.host}, "gateway", "", given.error().message);
  const Credentials credentials = TRY(given);
  // A name is not empty and has no colon, so different credentials give different texts.
  const std::string key =
      crypto::hmac(crypto::Hash::kSha256, hash_key_, credentials.user + ":" + credentials.secret);
  if (const auto known = kept_.find(key); known != kept_.end()) {
    if (!known->second.login->has_ended()) {
      known->second.used_at = runtime_.now();
      const LoginPtr login = known->second.login;
      const Outcome<> confirmed = login->confirm(task, is_reading);
      if (confirmed) return login;
      audit_login(peer, credentials, std::unexpected(confirmed.error()));
      return std::unexpected(confirmed.error());
    }
    retired_.push_back(std::move(known->second.login));
    kept_.erase(known);
  }
  const auto crowd = crowds_.try_emplace(peer.host).first;
  Outcome<LoginPtr> login = too_many_logins();
  if (waiting_ < kUnknownRequestsMax && crowd->second.waiting < kUnknownRequestsOfAddressMax) {
    ++waiting_, ++crowd->second.waiting;
    login = log_in(task, key, credentials, crowd->second);
    --waiting_, --crowd->second.waiting;
  }
  if (crowd->second.waiting == 0) crowds_.erase(crowd);
  audit_login(peer, credentials, login);
  return login;
}

// The brokers audit the login too, but know only the gateway's address.
void Callers::audit_login(const Endpoint& peer, const Credentials& credentials,
                          const Outcome<LoginPtr>& login) {
  const std::string_view method = credentials.is_token ? "Bearer" : "Basic";
  if (login) return audit_.login({(*login)->principal(), peer.host}, "gateway", method);
  if (login.error().code != 401) return;
  const std::string claimed =
      credentials.is_token ? "" : std::string(security::kUserPrefix) + credentials.user;
  audit_.failed_login({claimed, peer.host}, "gateway", method, "the brokers have refused it");
}

// Requests with the same credentials share one attempt.
Outcome<Callers::LoginPtr> Callers::log_in(Task& task, const std::string& key,
                                           const Credentials& credentials, Crowd& crowd) {
  const Instant deadline = runtime_.now() + kLoginQueueTime;
  while (logging_in_.contains(key) || kept_.contains(key) || logging_in_.size() >= kNewLoginsMax ||
         crowd.logging_in >= kNewLoginsOfAddressMax) {
    if (const auto known = kept_.find(key); known != kept_.end()) {
      const LoginPtr login = known->second.login;
      TRY(login->confirm(task, false));
      return login;
    }
    const auto other = logging_in_.find(key);
    const LoginPtr shared = other == logging_in_.end() ? nullptr : other->second;
    if (shared != nullptr) TRY(shared->confirm(task, false));
    if (shared != nullptr && !logging_in_.contains(key)) continue;
    if (!login_ended_.wait(task, deadline)) return too_many_logins();
  }
  const LoginPtr login = make_login(&credentials);
  logging_in_.emplace(key, login);
  ++crowd.logging_in;
  Outcome<> done = login->confirm(task, false);
  --crowd.logging_in;
  logging_in_.erase(key);
  login_ended_.notify_all();
  if (done && !make_space())
    done = refuse(503, "The gateway serves as many different callers as it can. Try again later.");
  if (!done) {
    retired_.push_back(login);
    return std::unexpected(done.error());
  }
  kept_.emplace(key, Kept{login, runtime_.now()});
  return login;
}

// The principal with the most logins loses its oldest. The result is false if all are in use.
bool Callers::make_space() {
  if (kept_.size() < kCallersMax) return true;
  std::map<std::string_view, int> counts;
  for (const auto& [key, kept] : kept_) ++counts[kept.login->principal()];
  const auto rank = [&counts](const Kept& kept) {
    return std::pair(-counts[kept.login->principal()], kept.used_at);
  };
  auto oldest = kept_.end();
  for (auto each = kept_.begin(); each != kept_.end(); ++each)
    if (each->second.login.use_count() == 1 &&
        (oldest == kept_.end() || rank(each->second) < rank(oldest->second)))
      oldest = each;
  if (oldest == kept_.end()) return false;
  retired_.push_back(std::move(oldest->second.login));
  kept_.erase(oldest);
  return true;
}

void Callers::sweep(Task& task) {
  // What it learns now lets it serve known schemas when the brokers are gone.
  if (!needs_login_) anonymous()->confirm_soon(kCallerSweepTime * 2);
  for (auto each = kept_.begin(); each != kept_.end();) {
    Kept& kept = each->second;
    if (kept.login.use_count() > 1) {
      kept.used_at = runtime_.now();
      kept.login->confirm_soon(kCallerSweepTime);
    }
    if (!kept.login->has_ended() && runtime_.now() - kept.used_at < kCallerIdleTime) {
      ++each;
      continue;
    }
    retired_.push_back(std::move(kept.login));
    each = kept_.erase(each);
  }
  // Requests add to the list while a login closes.
  for (size_t i = 0; i < retired_.size();) {
    if (retired_[i].use_count() > 1) {
      ++i;
      continue;
    }
    const LoginPtr login = retired_[i];
    login->close(task);
    std::swap(retired_[i], retired_.back());
    retired_.pop_back();
  }
}

}  // namespace taffrail::gateway
