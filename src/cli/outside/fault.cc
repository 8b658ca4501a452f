// sim fault: a client of the control API.
#include <fmt/core.h>

#include "base/text/strings.h"
#include "cli/outside/arguments.h"
#include "cli/outside/commands.h"
#include "cli/outside/control.h"
#include "net/http/client.h"

namespace taffrail::cli::outside {
namespace {

struct FaultArguments {
  std::vector<std::string> words;
  std::string url;
  std::optional<std::string> wait;
  bool heal = false;
};

std::string text_in(const json::Value& object, std::string_view name) {
  const json::Value* value = object.find(name);
  if (value == nullptr) return "";
  return value->string() != nullptr ? *value->string() : value->text();
}

/// Returns a fault or a list of faults. Errors: kInvalid if the request is refused as such.
Result<json::Value> ask_control(Task& task, Session& session, const http::Url& url,
                                const http::Request& request, Duration wait = {}) {
  http::Client client(session.runtime, url, {.body_size_max = 16_MiB});
  const Result<http::Response> response = client.send(task, request, session.deadline() + wait);
  if (task.cancelled()) return fail(Errc::kCancelled);
  if (response) {
    const json::Value body = json::parse(response->body).value_or(json::Value());
    if (response->status < 300 && (body.array() != nullptr || body.find("state") != nullptr))
      return body;
    if (response->status == 400 || response->status == 413 || response->status == 429)
      return fail(Errc::kInvalid, text_in(body, "message"));
  }
  session.out.suggest("`taffrail sim serve` has to be running; it prints its TAFFRAIL_SIM_URL");
  return fail(Errc::kUnavailable,
              fmt::format("no simulated cluster answers at {}: {}", url.at.text(),
                          response ? fmt::format("the HTTP status is {}", response->status)
                                   : response.error().text()));
}

Result<json::Value> order_or_list(Task& task, Session& session, const FaultArguments& arguments) {
  if (arguments.url.empty())
    return fail(Errc::kInvalid,
                "set TAFFRAIL_SIM_URL or --url to the address that `taffrail sim serve` prints");
  const Result<http::Url> url = http::Url::parse(arguments.url);
  if (!url) return fail(url.error(), "--url or TAFFRAIL_SIM_URL");
  const Duration wait = TRY(parse_wait(arguments.wait.value_or("0")));
  http::Request request{.method = arguments.heal ? "DELETE" : "GET", .path = "/faults"};
  if (!arguments.words.empty()) {
    const json::Value body = json::Object{{"fault", taffrail::joined(arguments.words, " ")}};
    const http::Request order{.method = "POST",
                              .path = "/faults",
                              .headers = {{"Content-Type", "application/json"}},
                              .body = body.text()};
    const json::Value fault = TRY(ask_control(task, session, *url, order));
    if (!arguments.wait) return fault;
    request.path += "/" + http::percent_encoded(text_in(fault, "id"));
  }
  if (arguments.wait) request.query = fmt::format("wait={}ms", wait.ms());
  return ask_control(task, session, *url, request, wait);
}

Result<ExitCode> control_faults(Task& task, Session& session, const FaultArguments& arguments) {
  const Result<json::Value> answer = order_or_list(task, session, arguments);
  if (!answer) return refuse_arguments(task, session, answer.error());
  const json::Array faults =
      answer->array() != nullptr ? *answer->array() : json::Array(1, *answer);
  Table table{{"ID", "STATE", "FAULT", "DETAIL"}, {}};
  bool missed = false;
  for (const json::Value& fault : faults) {
    const std::string state = text_in(fault, "state");
    missed |= state != "struck" && (state != "cancelled" || !arguments.words.empty());
    table.rows.push_back({text_in(fault, "id"), state, text_in(fault, "fault"),
                          text_or_null(text_in(fault, "detail"))});
  }
  if (session.out.json())
    TRY(session.out.raw(task, escape_json_for_terminal(answer->text()) + "\n"));
  else
    TRY(session.out.rows(task, table, "no fault has been ordered"));
  return arguments.wait && missed ? ExitCode::kGoalMissed : ExitCode::kOk;
}

}  // namespace

void add_sim_fault(Subcommand parent) {
  const Subcommand c = parent.add("fault", "Order, list or heal the faults of `sim serve`");
  FaultArguments& o = c.runs(&control_faults);
  c.option("FAULT", o.words,
           fmt::format("The fault to arm; without it, the faults are listed\n{}",
                       trimmed(sim::outside::fault_help())));
  c.option("--url", o.url, "The address of the control API").from_environment(kControlVariable);
  c.option("--wait", o.wait,
           "Wait up to this time, such as 10s, for the faults to strike; exit with 25 otherwise");
  c.flag("--heal", o.heal, "Cancel the armed faults, and end the effects of the others")
      .excludes("FAULT")
      .excludes("--wait");
}

}  // namespace taffrail::cli::outside
