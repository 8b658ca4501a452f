#include "api/access/login.h"

#include <fmt/core.h>

#include "api/access/audit.h"
#include "api/access/connections.h"
#include "api/access/logins.h"
#include "api/access/strictness.h"
#include "api/request_meter.h"
#include "base/printable.h"
#include "controller/configs/strictness.h"
#include "protocol/frame.h"
#include "protocol/messages/sasl_authenticate.h"
#include "protocol/messages/sasl_handshake.h"
#include "security/credentials.h"
#include "security/gateway_login.h"
#include "security/login.h"
#include "security/sasl_messages.h"

namespace taffrail {
namespace {

const NoteKind kNoteLogin("login.accept");
const NoteKind kNoteLoginFailed("login.refuse");
const NoteKind kNoteSessionEnded("login.session_ended");

/// The server enforces this limit before the first login, but not during a re-authentication.
constexpr size_t kLoginFrameBytesMax = 64_KiB;
constexpr Duration kTokenKeysWaitMax = 5_s;

security::Directory directory_of(BrokerContext& broker, const std::string& listener) {
  return {*broker.credentials(),
          broker.controller().image().accounts(),
          broker.logins().token_keys(broker.credentials()),
          broker.config().security.oauth,
          broker.cluster(),
          listener,
          broker.runtime().wall_now(),
          is_strict(broker.controller().image())};
}

// Clients do not repeat a failed login. So a token with an unknown key gets its verdict only from
// keys that were fetched after it arrived. The first fetch to end may have begun before that.
Result<> await_key_for(Task& task, BrokerContext& broker, std::string_view token) {
  if (broker.config().security.oauth.keys_url.empty()) return {};
  Logins& logins = broker.logins();
  const Instant deadline = broker.runtime().now() + kTokenKeysWaitMax;
  for (int fetches = 0; fetches < 2 && logins.fetched.lacks_key_for(token); ++fetches) {
    broker.post(ShardId(0), [](BrokerContext& first) {
      first.logins().fetch_wanted = true;
      first.logins().fetcher.notify_all();
    });
    if (logins.next_fetch_allowed >= deadline || !logins.fetch_ended.wait(task, deadline) ||
        !logins.fetch_trouble.empty())
      return fail(Errc::kUnavailable,
                  "its token cannot be verified, because the issuer's keys could not be fetched");
  }
  return {};
}

struct Attempt {
  std::string_view host;
  std::string_view listener;
  std::string_view method;
};

void report_login(BrokerContext& broker, const Attempt& attempt, const security::Identity& who) {
  const std::string method =
      who.token_id.empty() ? who.method
                           : fmt::format("{} with delegation token {}", who.method, who.token_id);
  broker.audit().login({who.principal, attempt.host}, attempt.listener, method);
  // A strict cluster has refused such a login already.
  if (security::takes_reserved_name(*broker.credentials(), who))
    (void)refuses_if_strict(broker, {who.principal, attempt.host}, who.method,
                            "a name that is not in security.users_file");
  broker.runtime().note(kNoteLogin, [&](Note& note) {
    note.says("accepts the login of {} from {} with {}", printable(who.principal), attempt.host,
              method);
  });
}

void report_failed_login(BrokerContext& broker, const Attempt& attempt, std::string_view claimed,
                         std::string_view why) {
  const std::string principal =
      claimed.empty() ? "" : fmt::format("{}{}", security::kUserPrefix, claimed.substr(0, 256));
  broker.audit().failed_login({principal, attempt.host}, attempt.listener, attempt.method, why);
  broker.runtime().note(kNoteLoginFailed, [&](Note& note) {
    note.says("refuses a login from {} with {}: {}", attempt.host, attempt.method, why);
  });
}

/// Runs before the first request of a connection.
Result<> identify_peer(Task& task, BrokerContext& broker, ConnectionInfo& connection) {
  const security::ListenerSecurity& listener =
      broker.config().listeners.at(connection.listener).security;
  const bool sasl = security::has_sasl(listener.protocol);
  if (!sasl && !connection.certificate) {
    connection.identity = broker.logins().anonymous;
    return {};
  }
  security::Identity peer;
  if (connection.certificate) peer.expires = connection.certificate->expires;
  if (!sasl) {
    peer.method = "certificate";
    const Attempt attempt{connection.peer.host, connection.listener, peer.method};
    const Result<std::string> name =
        broker.logins().name_of_subject(listener.principal_rules, connection.certificate->subject);
    if (!name) {
      report_failed_login(broker, attempt, "", name.error().message);
      return std::unexpected(name.error());
    }
    peer.principal = std::string(security::kUserPrefix) + *name;
    report_login(broker, attempt, peer);
  }
  connection.login = std::make_shared<security::Login>(
      listener, peer, broker.controller().image().accounts().logout_of(peer.principal));
  connection.identity = connection.login->identity();
  return sasl ? Result<>() : broker.connections().admit_user(task, connection);
}

/// For a connection that needs no login. A node without keys leaves the handshake to its handler.
bool begins_gateway_login(BrokerContext& broker, const Slice& frame) {
  if (static_cast<protocol::ApiKey>(ByteReader(frame).i16()) != protocol::ApiKey::kSaslHandshake ||
      frame.size() > kLoginFrameBytesMax || broker.credentials()->gateway_keys.empty())
    return false;
  const Result<protocol::RequestFrame> request = protocol::decode_request_header(frame);
  if (!request || request->header.request_api_version != 1) return false;
  const auto message = protocol::decode<protocol::SaslHandshakeRequest>(request->body, 1);
  return message && message->mechanism == security::kGatewayMechanism;
}

/// One frame of a connection that has a security::Login.
class LoginStep {
 public:
  using Stage = security::Login::Stage;
  using Turn = security::Login::Turn;
  using ApiKey = protocol::ApiKey;
  using ErrorCode = protocol::ErrorCode;

  LoginStep(BrokerContext& broker, ConnectionInfo& connection)
      : broker_(broker),
        connection_(connection),
        login_(*connection.login),
        began_(broker.runtime().now()) {}

  std::optional<Begun> screen(Task& task, const Slice& frame) {
    const auto key = static_cast<ApiKey>(ByteReader(frame).i16());
    const bool shakes_hands = key == ApiKey::kSaslHandshake && login_.accepts_handshake();
    if (login_.stage() == Stage::kSession && !shakes_hands) return check_session();
    if (frame.size() > kLoginFrameBytesMax) return close("a request of the login is too long");
    if (login_.expects_bare_message()) return take_bare(task, frame);
    if (key == ApiKey::kSaslHandshake) return take<protocol::SaslHandshakeRequest>(task, frame);
    if (login_.stage() == Stage::kExchange && key == ApiKey::kSaslAuthenticate)
      return take<protocol::SaslAuthenticateRequest>(task, frame);
    if (login_.stage() == Stage::kHandshake && key == ApiKey::kApiVersions) return std::nullopt;
    return close(fmt::format("the client sent {} before it had logged in",
                             protocol::api_name(static_cast<int16_t>(key))));
  }

 private:
  security::Directory directory() const { return directory_of(broker_, connection_.listener); }
  Attempt attempt() const {
    const std::optional<security::Mechanism> mechanism = login_.mechanism();
    return {connection_.peer.host, connection_.listener,
            mechanism             ? security::name_of(*mechanism)
            : login_.is_gateway() ? security::kGatewayMechanism
                                  : "SASL"};
  }

  Begun close(std::string why) {
    login_.abort();
    return Begun::close(std::move(why));
  }

  std::optional<Begun> check_session() {
    const std::string_view why = login_.why_ended(directory(), began_);
    if (why.empty()) return std::nullopt;
    const std::string text = fmt::format("the session of {} has ended: {}",
                                         printable(login_.identity()->principal), why);
    broker_.runtime().note(kNoteSessionEnded,
                           [&](Note& note) { note.says("finds that {}", text); });
    return close(text);
  }

  template <class Request>
  Begun take(Task& task, const Slice& frame) {
    constexpr ApiKey kKey = Request::kApi.key;
    const Result<protocol::RequestFrame> request = protocol::decode_request_header(frame);
    if (!request) return close("invalid request header: " + request.error().text());
    const int16_t version = request->header.request_api_version;
    connection_.client_id = request->header.client_id.value_or("");
    if (version < Request::kApi.versions.min || version > Request::kApi.versions.max)
      return close(fmt::format("{} v{} is not supported", request->api->name, version));
    const Result<Request> message = protocol::decode<Request>(request->body, version);
    if (!message)
      return close(fmt::format("{} v{} could not be decoded: {}", request->api->name, version,
                               message.error().text()));
    broker_.requests().add_request(kKey, frame.size());

    const Result<typename Request::Response> response = answer(task, *message, version);
    if (!response) return close(response.error().message);
    auto encoded = protocol::encode_response(request->header.correlation_id, *response, version);
    if (!encoded) return close("the response could not be encoded: " + encoded.error().text());
    AnswerBytes bytes(std::move(encoded->pieces));
    broker_.requests().add_answer(kKey, bytes.size(), broker_.runtime().now() - began_);
    if (response->error_code == ErrorCode::kNone) return Begun::now(std::move(bytes));
    ++broker_.requests().errors(kKey)[response->error_code];
    return Begun::last(std::move(bytes));
  }

  Result<protocol::SaslHandshakeResponse> answer(Task& task,
                                                 const protocol::SaslHandshakeRequest& request,
                                                 int16_t version) {
    protocol::SaslHandshakeResponse response;
    if (!login_.accepts_handshake()) {
      login_.abort();
      response.error_code = ErrorCode::kIllegalSaslState;
      return response;
    }
    for (const security::Mechanism offered : login_.listener().mechanisms)
      response.mechanisms.emplace_back(security::name_of(offered));
    if (const Result<> chosen = login_.choose(request.mechanism, version == 0); !chosen) {
      response.error_code = ErrorCode::kUnsupportedSaslMechanism;
      refuse(task, chosen.error().message);
    }
    return response;
  }

  Result<protocol::SaslAuthenticateResponse> answer(
      Task& task, const protocol::SaslAuthenticateRequest& request, int16_t) {
    const char* kind = login_.identity() ? "re-authentication" : "authentication";
    const Turn turn = TRY(run_turn(task, as_text(request.auth_bytes)));
    protocol::SaslAuthenticateResponse response;
    response.auth_bytes = Slice(turn.reply);
    response.session_lifetime_ms = turn.lifetime.ms();
    if (turn.kind != Turn::kFailed) return response;
    // Applications match these words of Kafka.
    response.error_code = ErrorCode::kSaslAuthenticationFailed;
    response.error_message = login_.mechanism() == security::Mechanism::kPlain
                                 ? "Authentication failed: Invalid username or password"
                                 : fmt::format(
                                       "Authentication failed during {} due to invalid credentials "
                                       "with SASL mechanism {}",
                                       kind, attempt().method);
    return response;
  }

  // Without headers there is no place for an error code.
  Begun take_bare(Task& task, const Slice& frame) {
    const Result<Turn> turn = run_turn(task, as_text(frame));
    if (!turn) return close(turn.error().message);
    if (turn->kind == Turn::kFailed) return close("the login failed");
    ByteWriter out;
    out.sized(turn->reply);
    return Begun::now(Chain{Slice(out.view())});
  }

  /// An error closes the connection without a verdict, so that the client tries again.
  Result<Turn> run_turn(Task& task, std::string_view message) {
    if (login_.mechanism() == security::Mechanism::kOauthBearer)
      if (const auto bearer = security::parse_bearer_message(message))
        TRY(await_key_for(task, broker_, bearer->token));
    Runtime& runtime = broker_.runtime();
    const std::function<void()> work = login_.begin_turn(directory(), runtime.entropy(), message);
    if (work) runtime.compute(task, work);
    Turn turn = login_.end_turn(directory(), runtime.now());
    if (!turn.reason.empty()) refuse(task, turn.reason);
    if (turn.kind == Turn::kAccepted) {
      connection_.identity = login_.identity();
      TRY(broker_.connections().admit_user(task, connection_));
      connection_.admitted = true;
      connection_.rights = {};
      report_login(broker_, attempt(), *connection_.identity);
    }
    return turn;
  }

  void refuse(Task& task, std::string_view why) {
    report_failed_login(broker_, attempt(), login_.claimed_name(), why);
    (void)broker_.runtime().sleep_until(task, began_ + kLoginFailureDelay);
  }

  BrokerContext& broker_;
  ConnectionInfo& connection_;
  security::Login& login_;
  const Instant began_;
};

Result<security::Identity> run_http_check(Task& task, BrokerContext& broker, const Attempt& attempt,
                                          std::string_view claimed, const security::Check& check) {
  const Instant began = broker.runtime().now();
  Result<security::Identity> identity = fail(Errc::kRefused);
  broker.runtime().compute(task, [&] { identity = check(); });
  const Result<> admitted = identity ? security::admit(directory_of(broker, ""), *identity)
                                     : std::unexpected(identity.error());
  if (admitted) {
    report_login(broker, attempt, *identity);
    return identity;
  }
  report_failed_login(broker, attempt, claimed, admitted.error().message);
  (void)broker.runtime().sleep_until(task, began + kLoginFailureDelay);
  return fail(Errc::kRefused, "the login failed");
}

}  // namespace

std::optional<Begun> screen_request(Task& task, BrokerContext& broker, ConnectionInfo& connection,
                                    const Slice& frame) {
  if (!connection.login && !connection.identity)
    if (const Result<> known = identify_peer(task, broker, connection); !known)
      return Begun::close(known.error().message);
  if (!connection.login) {
    if (!begins_gateway_login(broker, frame)) return std::nullopt;
    connection.login = std::make_shared<security::Login>(
        broker.config().listeners.at(connection.listener).security);
  }
  return LoginStep(broker, connection).screen(task, frame);
}

std::string why_login_lapsed(BrokerContext& broker, const ConnectionInfo& connection) {
  if (!connection.login || !connection.login->identity()) return {};
  // A client cannot re-authenticate while it waits, so that limit does not count here.
  return std::string(
      connection.login->why_ended(directory_of(broker, connection.listener), Instant{INT64_MIN}));
}

Result<security::Identity> check_password(Task& task, BrokerContext& broker, std::string_view host,
                                          std::string_view user, std::string_view password) {
  const security::Check check =
      security::check_any_password(directory_of(broker, ""), user, password);
  return run_http_check(task, broker, {host, "HTTP", "PLAIN"}, user, check);
}

Result<security::Identity> check_bearer(Task& task, BrokerContext& broker, std::string_view host,
                                        std::string_view token) {
  TRY(await_key_for(task, broker, token));
  const security::Check check = security::check_bearer(directory_of(broker, ""), token);
  return run_http_check(task, broker, {host, "HTTP", "OAUTHBEARER"}, "", check);
}

}  // namespace taffrail
