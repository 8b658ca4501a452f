#include "monitoring/operations.h"

#include <algorithm>

#include "api/access/access.h"
#include "api/access/login.h"
#include "base/base64.h"
#include "base/text/strings.h"
#include "monitoring/broker_facts.h"
#include "security/credentials.h"
#include "security/exposure.h"

namespace taffrail::http {
namespace {

// Wrong passwords must leave most of the server's connections to the health checks.
constexpr size_t kHttpLoginsMax = 8;

Result<security::Identity> log_in(Task& task, BrokerContext& broker, const Request& request) {
  // Such a cluster cannot identify anyone, so the rights of User:ANONYMOUS decide. A controller has
  // no listeners, so there a secret between the nodes shows a secured cluster.
  const bool controller_identifies =
      broker.config().controller_only &&
      (!request.authorization.empty() || broker.credentials()->internal != nullptr);
  if (!controller_identifies &&
      std::ranges::all_of(broker.config().listeners, [](const auto& listener) {
        return listener.second.security.protocol == security::Protocol::kPlaintext;
      }))
    return security::Identity();
  std::string_view value = request.authorization;
  const std::string_view scheme = value.substr(0, value.find(' '));
  value.remove_prefix(std::min(value.find_first_not_of(' ', scheme.size()), value.size()));
  if (equal_ignoring_case(scheme, "bearer"))
    return check_bearer(task, broker, request.peer.host, value);
  const std::string both =
      equal_ignoring_case(scheme, "basic") ? from_base64(value).value_or("") : "";
  const size_t colon = both.find(':');
  if (colon == both.npos) return fail(Errc::kRefused);
  return check_password(task, broker, request.peer.host, both.substr(0, colon),
                        both.substr(colon + 1));
}

}  // namespace

void Operations::protect(HttpServer& site, BrokerContext& broker) {
  const NodeConfig& config = broker.config();
  if (config.security.http_tls)
    site.use_tls([&broker] { return broker.credentials()->http; },
                 {"/health/live", "/health/ready", "/health/caught-up"});
  needs_login_ = config.security.acls == security::AclMode::kEnforce &&
                 !security::is_loopback(config.http.host);
}

std::optional<Response> Operations::refusal(Task& task, const Request& request) {
  if (!needs_login_) return std::nullopt;
  const Response unavailable{503, "logins cannot be checked while the node starts or stops\n"};
  if (broker_ == nullptr) return unavailable;
  if (logins_under_way_ >= kHttpLoginsMax) return Response{503, "too many logins are under way\n"};
  ++logins_under_way_;
  const Result<security::Identity> identity = log_in(task, *broker_, request);
  --logins_under_way_;
  if (broker_ == nullptr) return unavailable;
  if (!identity && identity.error().code == Errc::kUnavailable)
    return Response{503, "the keys of the token's issuer could not be fetched\n"};
  if (!identity)
    return Response{
        .status = 401,
        .body = "a valid password or token is required\n",
        .headers = {{"WWW-Authenticate", R"(Basic realm="taffrail", charset="UTF-8")"}}};
  const Access access(*broker_, *identity, request.peer.host, "GET /metrics");
  constexpr security::Right kNeeded = security::on_cluster(security::Operation::kDescribe);
  if (!access.permits(kNeeded)) return Response{403, access.refusal_text(kNeeded) + "\n"};
  return std::nullopt;
}

Response Operations::answer(Task& task, const Request& request) {
  if (request.method != "GET" && request.method != "HEAD")
    return {.status = 405,
            .body = "only GET and HEAD are supported\n",
            .headers = {{"Allow", "GET, HEAD"}}};
  if (request.path == "/metrics") {
    const std::optional<Response> refused = refusal(task, request);
    return refused ? *refused : print_metrics(task);
  }
  if (request.path == "/health/live") return {200, "alive\n"};
  if (request.path == "/health/ready") return readiness();
  if (request.path == "/health/caught-up") return caught_up(task);
  return {404,
          "not found; the paths are /metrics, /health/live, /health/ready and /health/caught-up\n"};
}

Response Operations::readiness() const {
  if (state_ == State::kServing) return {200, "ready\n"};
  return {503, state_ == State::kStarting ? "starting\n" : "stopping\n"};
}

Response Operations::caught_up(Task& task) {
  if (state_ != State::kServing) return readiness();
  const Result<std::string> waiting = catch_up_.check(task, *broker_);
  if (state_ != State::kServing) return readiness();
  if (!waiting) return {503, "a shard is too busy to report on its replicas\n"};
  if (!waiting->empty()) return {503, "catching up: " + *waiting + "\n"};
  return {200, "caught up\n"};
}

Response Operations::print_metrics(Task& task) const {
  Exposition out;
  print_program(program_, state_ == State::kServing, out);
  if (broker_ != nullptr) {
    const Result<BrokerFacts> facts = facts_of(task, *broker_, program_);
    if (!facts) return {503, facts.error().text() + "\n"};
    print_broker(task, *facts, out);
  }
  return {200, out.take(), "text/plain; version=0.0.4; charset=utf-8"};
}

}  // namespace taffrail::http
