#include "cli/outside/control.h"

#include <fmt/core.h>

#include "base/text/numbers.h"
#include "cli/base/out.h"
#include "cli/base/quantity.h"
#include "gateway/browser_guards.h"

namespace taffrail::cli::outside {
namespace {

using registry::refuse;
using sim::outside::FaultStatus;

constexpr std::string_view kOneFault = "/faults/";
constexpr const char* kRunHasEnded = "the run has ended";

http::Response json_response(int status, const json::Value& value) {
  return {status, escape_json_for_terminal(value.text()) + "\n", "application/json"};
}

http::Response error_response(int status, std::string_view message) {
  return json_response(status, json::Object{{"error_code", status}, {"message", message}});
}

json::Value fault_as_json(const FaultStatus& fault) {
  json::Object object{
      {"id", fault.number}, {"fault", fault.line}, {"state", state_name(fault.state)}};
  if (!fault.detail.empty()) object.emplace_back("detail", fault.detail);
  return object;
}

}  // namespace

Result<Duration> parse_wait(std::string_view text) {
  const auto ms =
      parse_quantity(fmt::format("{}{}", text, has_unit(text) ? "" : "s"), BaseUnit::kMilliseconds);
  if (!ms || Duration::from_ms(*ms) > 60_min)
    return fail(Errc::kInvalid, "give a time to wait of up to an hour, such as 10s or 500ms");
  return Duration::from_ms(*ms);
}

Control::Control(Runtime& runtime, RunAccess& access, const json::Value& addresses)
    : runtime_(runtime),
      access_(access),
      addresses_(addresses),
      server_(runtime, [this](Task& task, http::Request& request) { return handle(task, request); },
              {.connections_max = 128,
               .body_size_max = 4_KiB,
               .bodies_size_max = 1_MiB,
               .headers = {{"X-Content-Type-Options", "nosniff"}, {"Cache-Control", "no-store"}},
               .refusal = error_response}) {}

Result<uint16_t> Control::start(Task& task, const Endpoint& at) {
  TRY(server_.start(task, at));
  return server_.local().port;
}

http::Response Control::handle(Task& task, http::Request& request) {
  const Reply reply = route(task, request);
  if (reply) return json_response(request.method == "POST" ? 201 : 200, *reply);
  http::Response response = error_response(reply.error().status(), reply.error().message);
  if (response.status == 405)
    response.headers.push_back({"Allow", request.path == "/faults" ? "GET, POST, DELETE" : "GET"});
  return response;
}

Control::Reply Control::route(Task& task, http::Request& request) {
  if (const auto site = gateway::check_site(request, {}, false); !site)
    return refuse(site.error().code,
                  "the header Host must name this machine, and pages of other sites may not call "
                  "the control API");
  const bool is_list = request.path == "/faults";
  std::optional<uint32_t> number;
  if (request.path.starts_with(kOneFault))
    number = parse_number<uint32_t>(request.path.substr(kOneFault.size()));
  if (!is_list && !number && request.path != "/")
    return refuse(404, "the paths are /, /faults and /faults/ID");
  const bool reads = request.method == "GET" || request.method == "HEAD";
  if (!reads && !(is_list && (request.method == "POST" || request.method == "DELETE")))
    return refuse(405, "use GET, or POST or DELETE with the path /faults");
  Result<Duration> wait = Duration{};
  if (!request.query.empty()) {
    if (!reads || request.path == "/" || !request.query.starts_with("wait="))
      return refuse(400, "the only parameter is wait, for GET /faults and GET /faults/ID");
    wait = parse_wait(request.query.substr(request.query.find('=') + 1));
    if (!wait) return refuse(400, wait.error().message);
  }
  if (request.method == "POST") return arm(task, request);
  const bool lasts = access_.with_run(task, [&](LiveRun& run) {
    if (request.method == "DELETE") run.heal();
  });
  if (!lasts) return refuse(503, kRunHasEnded);
  if (request.path == "/") return addresses_;
  Reply reply;
  request.watch->while_connected(task, [&](Task& own) { reply = describe(own, number, *wait); });
  return reply;
}

Control::Reply Control::arm(Task& task, http::Request& request) {
  const Result<std::string> body = request.more->read_all(task);
  if (!body) return refuse(body.error().code == Errc::kTooLarge ? 413 : 400, body.error().message);
  const Result<json::Value> value = json::parse(*body);
  const json::Value* line = value ? value->find("fault") : nullptr;
  if (line == nullptr || line->string() == nullptr || value->object()->size() != 1)
    return refuse(400, R"(the body must be JSON such as {"fault":"lose_response on=produce#1"})");
  Result<uint32_t> number;
  if (!access_.with_run(task, [&](LiveRun& run) { number = run.arm(*line->string()); }))
    return refuse(503, kRunHasEnded);
  if (!number)
    return refuse(number.error().code == Errc::kTooLarge ? 429 : 400, number.error().message);
  return describe(task, *number, {});
}

Control::Reply Control::describe(Task& task, std::optional<uint32_t> number, Duration wait) {
  const Instant deadline = runtime_.now() + wait;
  std::optional<json::Array> list;
  const auto look = [&](LiveRun& run) {
    json::Array faults;
    for (const FaultStatus& fault : run.faults()) {
      if (number && fault.number != *number) continue;
      if (fault.state == FaultStatus::State::kArmed && runtime_.now() < deadline) return;
      faults.push_back(fault_as_json(fault));
    }
    list = std::move(faults);
  };
  while (access_.with_run(task, look) && !list) (void)runtime_.sleep_for(task, 10_ms);
  if (!list) return refuse(503, kRunHasEnded);
  if (!number) return json::Value(*std::move(list));
  if (list->empty()) return refuse(404, fmt::format("there is no fault {}", *number));
  return list->front();
}

}  // namespace taffrail::cli::outside
