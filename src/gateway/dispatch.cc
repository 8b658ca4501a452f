#include "gateway/dispatch.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text/numbers.h"
#include "gateway/browser_guards.h"
#include "gateway/callers.h"
#include "gateway/console/console.h"
#include "gateway/console/pages.h"
#include "gateway/media_types.h"
#include "gateway/memory.h"
#include "registry/registry.h"

namespace taffrail::gateway {
namespace {

constexpr Duration kCallTime = 30_s;
constexpr Duration kConsoleTurnWait = 10_s;
// A user whose memory is used up must still be able to commit and to seek.
constexpr size_t kUnchargedBodyBytes = 4_KiB;
constexpr size_t kSmallRequestBytes = 64_KiB;
constexpr size_t kLargestRequestBytes = 8_MiB;
constexpr size_t kBodyBytesOfUserMax = 3 * kLargestRequestBytes;

// The login of a request, and the console's session if the credentials came from a session.
struct Identity {
  Callers::LoginPtr login;
  console::Sessions* sessions = nullptr;
  console::Sessions::SessionPtr session;

  Outcome<> confirm(Task& task, bool is_reading) const {
    TRY(login->confirm(task, is_reading));
    return use_session();
  }
  // A password or a refresh token is still valid after a logout, but its session must end.
  Outcome<> use_session() const {
    if (session == nullptr) return {};
    if (login->is_logged_out_since(session->started_at))
      sessions->end(*session, "an administrator has logged its user out");
    return sessions->use(*session);
  }
};

Outcome<Identity> identify_caller(Task& task, Callers& callers, console::Console& console,
                                  const http::Request& request, bool is_reading) {
  console::Sessions::SessionPtr session;
  if (console.is_enabled && console.has_logins() && console::names_session(request.authorization))
    session = TRY(console.resume(task, request.authorization));
  const std::string authorization = session ? session->authorization : request.authorization;
  Outcome<Callers::LoginPtr> login =
      callers.identify(task, request.peer, authorization, is_reading);
  if (login) {
    Identity identity{*std::move(login), &console.sessions, std::move(session)};
    TRY(identity.use_session());
    return identity;
  }
  if (session != nullptr && login.error().code == 401)
    console.sessions.end(*session, "the brokers refuse its credentials");
  return std::unexpected(login.error());
}

Result<> confirm_for_stream(Task& task, const Identity& identity) {
  const Outcome<> confirmed = identity.confirm(task, false);
  return confirmed ? Result<>() : fail(Errc::kClosed, confirmed.error().message);
}

// A stream may last for days, so its bytes pass only while its login is valid.
class ConfirmingWriter final : public http::BodyWriter {
 public:
  ConfirmingWriter(http::BodyWriter& inner, const Identity& identity)
      : inner_(inner), identity_(identity) {}
  Result<> write(Task& task, std::string_view bytes) override {
    TRY(confirm_for_stream(task, identity_));
    return inner_.write(task, bytes);
  }

 private:
  http::BodyWriter& inner_;
  const Identity identity_;
};

class ConfirmingReader final : public http::BodyReader {
 public:
  ConfirmingReader(http::BodyReader& inner, const Identity& identity)
      : inner_(inner), identity_(identity) {}
  Result<std::string> read(Task& task, Instant deadline) override {
    return confirmed(task, inner_.read(task, deadline));
  }
  Result<std::string> read_all(Task& task) override {
    return confirmed(task, inner_.read_all(task));
  }

 private:
  Result<std::string> confirmed(Task& task, Result<std::string> bytes) {
    if (bytes) TRY(confirm_for_stream(task, identity_));
    return bytes;
  }

  http::BodyReader& inner_;
  const Identity identity_;
};

bool announces_body(const http::Request& request) {
  return request.header("transfer-encoding") ||
         request.header("content-length").value_or("0").find_first_not_of('0') != std::string::npos;
}

std::unexpected<Refusal> unread_body(const Error& error) {
  const int code = error.code == Errc::kTooLarge   ? 413
                   : error.code == Errc::kTimedOut ? 408
                   : error.code == Errc::kBusy     ? 503
                                                   : 400;
  return refuse(code, fmt::format("The request cannot be read: {}.", error.message));
}

Outcome<Shares::Held> take_share(Shares& shares, const Shares::User& user, std::string_view what) {
  if (Shares::Held held = shares.take(user)) return held;
  return refuse(429, fmt::format("This caller has too many {} under way. Try again later.", what));
}

Outcome<> check_need(Task& task, const Call& call) {
  const Need& need = call.route.need;
  if (need.kind == Need::kSubject)
    return call.caller->require(task, need.operation, call.part("subject"));
  if (need.kind == Need::kCluster) return call.caller->require_on_cluster(task, need.operation);
  return {};
}

Outcome<json::Value> parsed_body(std::string_view text, const Route& route) {
  Result<json::Value> body = text.empty() ? json::Value(json::Object()) : json::parse(text);
  if (!body)
    return refuse(body.error().code == Errc::kTooLarge ? 413 : 400,
                  fmt::format("The body cannot be read as JSON: {}.", body.error().message));
  // Some clients send "null" or "{}" where they have nothing to send.
  if (body->is_null()) *body = json::Object();
  TRY(check_fields(*body, route.body, route.dialect));
  return route.body.empty() ? json::Value() : *std::move(body);
}

}  // namespace

Dispatcher::Dispatcher(Services& services, Callers& callers, std::span<const Route> table,
                       std::vector<std::string> hosts)
    : services_(services),
      callers_(callers),
      router_(table),
      hosts_(std::move(hosts)),
      body_bytes_(SIZE_MAX, kBodyBytesOfUserMax) {}

http::Response Dispatcher::answer(Task& task, http::Request& request) {
  const std::string_view plain_type = body_types(Dialect::kOwn).front();
  const bool is_page =
      console::asks_for_page(request) && (services_.console.is_enabled || request.path != "/");
  if (const Outcome<> own = check_site(request, hosts_, is_page); !own)
    return error_response(own.error(), plain_type);
  if (is_page) {
    const Outcome<> enabled = services_.console.check_enabled();
    return enabled ? console::serve_page(request) : error_response(enabled.error(), plain_type);
  }
  const bool is_from_console = console::is_from_console(request);
  Outcome<Router::Match> match = router_.find(
      request.method, request.path, is_from_console || request.path.starts_with("/api/v1/"));
  if (!match) return error_response(match.error(), plain_type);
  if (match->route == nullptr) {
    http::Response response = error_response(
        {405, fmt::format("The methods of this path are {}.", match->allow)}, plain_type);
    response.headers.push_back({"Allow", std::move(match->allow)});
    return response;
  }
  const Route& route = *match->route;
  Outcome<http::Response> served = serve(task, request, route, std::move(match->path));
  if (served) return *std::move(served);
  http::Response response = error_response(served.error(), reply_type(request, route.dialect));
  // The challenge Basic would make a browser show its own prompt.
  if (response.status == 401 && is_from_console)
    response.headers = {{"WWW-Authenticate", R"(Session realm="taffrail")"}};
  else if (response.status == 401)
    response.headers = callers_.challenges();
  return response;
}

Outcome<http::Response> Dispatcher::serve(Task& task, http::Request& request, const Route& route,
                                          Call::Texts path) {
  const bool is_reading = route.need.kind != Need::kBrokers && only_reads(route.need.operation);
  TRY(services_.console.admit(request, route));
  Identity identity;
  const Callers::LoginPtr& login = identity.login;
  CallerPtr caller;
  Shares::Held share;
  if (route.need.kind != Need::kNothing) {
    identity = TRY(identify_caller(task, callers_, services_.console, request, is_reading));
    caller = std::make_shared<Caller>(login, callers_.audit(), request.peer.host, route);
    share = TRY(take_share(requests_, caller->user(), "requests"));
  }
  TRY(check_accept(request, route.dialect));
  const bool has_body = announces_body(request);
  // Only a caller with a login may use memory for a body.
  if (has_body && login == nullptr) return refuse(400, "This path takes no body.");
  // Confluent's servers ignore the body of a GET.
  const bool uses_body = has_body && (route.method != "GET" || route.dialect == Dialect::kOwn);
  if (uses_body || route.streams_body) TRY(check_content_type(request, route.dialect));
  Call::Texts query = TRY(parse_query(request.query, route.query, route.dialect));
  Call call{services_,
            route,
            request,
            caller,
            services_.runtime.now() + kCallTime,
            std::move(path),
            std::move(query),
            {}};
  if (share != nullptr) call.user = *share;
  TRY(check_need(task, call));

  std::shared_ptr<ConfirmingReader> reader;
  FairTurns::Held body_share;
  if (route.streams_body && login != nullptr) {
    reader = std::make_shared<ConfirmingReader>(*request.more, identity);
    request.more = reader.get();
  } else if (!route.streams_body) {
    body_share = TRY(read_body(task, request, call));
    // The client may have taken its time.
    if (has_body) TRY(identity.confirm(task, is_reading));
    if (has_body) TRY(check_need(task, call));
    call.deadline = services_.runtime.now() + kCallTime;
  }
  Turns::Held turn;
  if (route.of_console && login != nullptr)
    turn = TRY(
        services_.turns.console.take(task, call.user, services_.runtime.now() + kConsoleTurnWait));
  const bool has_json = !route.streams_body && (uses_body || !route.body.empty());
  http::Response response =
      TRY(has_json ? serve_with_body(task, request.body, call) : route.handler(task, call));
  if (!response.stream || login == nullptr) return response;
  Shares::Held stream_share = TRY(take_share(streams_, *share, "streamed responses"));
  response.stream = [stream = std::move(response.stream), identity, reader,
                     shares = std::pair(std::move(share), std::move(stream_share))](
                        Task& inner, http::BodyWriter& plain) {
    ConfirmingWriter writer(plain, identity);
    return stream(inner, writer);
  };
  return response;
}

// A body of unknown length counts as the largest until it has arrived. Anonymous callers have no
// shares here, since the stalled uploads of one would stop all others behind the same proxy.
Outcome<FairTurns::Held> Dispatcher::read_body(Task& task, http::Request& request,
                                               const Call& call) {
  const size_t announced =
      request.header("transfer-encoding")
          ? kLargestRequestBytes
          : parse_number<size_t>(request.header("content-length").value_or("0")).value_or(0);
  Result<FairTurns::Held> share;
  if (announced > kSmallRequestBytes && call.user == call.caller->principal())
    share =
        body_bytes_.take(task, call.user, call.deadline, std::min(announced, kLargestRequestBytes));
  if (!share)
    return refuse(429, "This caller has too many large bodies under way. Try again later.");
  Result<std::string> body = std::exchange(request.more, nullptr)->read_all(task);
  if (!body) return unread_body(body.error());
  request.body = *std::move(body);
  if (*share) FairTurns::shrink(*share, request.body.size());
  return *std::move(share);
}

Outcome<http::Response> Dispatcher::serve_with_body(Task& task, const std::string& text,
                                                    Call& call) {
  client::MemoryCharge charge(text.size() > kUnchargedBodyBytes ? memory_of(*call.caller)
                                                                : nullptr);
  TRY(reserve_memory(task, services_.runtime, charge, text.size() + parsed_bytes(text)));
  Outcome<json::Value> body;
  const auto parse = [&] { body = parsed_body(text, call.route); };
  if (text.size() <= kSmallRequestBytes)
    parse();
  else if (!services_.registry.workers().run(task, call.user, call.deadline, /*schema_bytes=*/0,
                                             parse))
    return refuse(503, "Too many bodies wait to be parsed. Try again later.");
  call.body = TRY(std::move(body));
  return call.route.handler(task, call);
}

}  // namespace taffrail::gateway
