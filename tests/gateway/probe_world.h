// A gateway whose routes only report what reaches them, so that its core is tested by itself.
#pragma once

#include "gateway/callers.h"
#include "gateway/console/console.h"
#include "gateway/consumers.h"
#include "gateway/dispatch.h"
#include "gateway/gateway.h"
#include "gateway/jobs/desk.h"
#include "gateway/support/gateway_world.h"
#include "net/http/server.h"
#include "registry/registry.h"

namespace taffrail::gateway {

inline Outcome<http::Response> report_call(Task&, Call& call) {
  std::string text(call.route.summary);
  for (const auto& [name, value] : call.path) text += " " + name + "=" + value;
  if (const auto value = call.text("text")) text += " text=" + *value;
  if (const auto value = call.integer("count")) text += " count=" + std::to_string(*value);
  if (const auto value = call.boolean("all")) text += *value ? " all" : " some";
  if (!call.body.is_null()) text += " " + call.body.text();
  return call.reply_text(text);
}

inline Outcome<http::Response> report_allowed(Task& task, Call& call) {
  std::vector<std::string> subjects;
  for (const auto& [name, value] : call.query) subjects.push_back(value);
  std::string text;
  for (const auto& each : TRY(call.caller->allowed(task, call.route.need.operation, subjects)))
    text += each + " ";
  return call.reply_text(text);
}

inline Outcome<http::Response> tick_each_second(Task&, Call& call) {
  return http::Response{
      .stream = [&runtime = call.services.runtime](Task& task, http::BodyWriter& out) -> Result<> {
        for (;;) {
          TRY(out.write(task, "."));
          TRY(runtime.sleep_for(task, 1_s));
        }
      }};
}

inline std::span<const Route> probe_routes() {
  using enum security::Operation;
  using enum Dialect;
  static constexpr Field kQuery[] = {{"text", Field::kString, ""},
                                     {"count", Field::kInteger, ""},
                                     {"all", Field::kBoolean, ""},
                                     {"old", Field::kInteger, "", Field::kNoEffect}};
  static constexpr Field kItem[] = {{"id", Field::kInteger, "", Field::kRequired},
                                    {"value", Field::kAny, ""}};
  static constexpr Field kBody[] = {{"name", Field::kString, ""},
                                    {"items", Field::kArray, "", Field::kOptional, kItem}};
  static const Route kRoutes[] = {
      {"GET", "/s/{subject}", kRegistry, {Need::kSubject, kDescribe}, report_call, "read", kQuery},
      {"GET", "/s/fixed", kRegistry, Need::kBrokers, report_call, "fixed"},
      {"PUT", "/s/{subject}", kRegistry, {Need::kSubject, kWrite}, report_call, "write", {}, kBody},
      {"DELETE", "/config", kRegistry, {Need::kCluster, kAlterConfigs}, report_call, "config"},
      {"GET", "/list", kRegistry, {Need::kHandler, kDescribe}, report_allowed, "list", kQuery},
      {"GET", "/consumers/{name}", kProxyV2, Need::kBrokers, report_call, "poll"},
      {"POST", "/v3", kProxyV3, Need::kBrokers, report_call, "v3", {}, kBody},
      {"GET", "/ticks", kOwn, Need::kBrokers, tick_each_second, "ticks"}};
  return kRoutes;
}

class ProbeWorld : public test::GatewayWorld {
 public:
  explicit ProbeWorld(test::GatewaySetup setup = {})
      : ProbeWorld(std::move(setup), std::make_shared<GatewayOptions>()) {}
  ~ProbeWorld() { world.kill(machine(0)); }

 private:
  static test::GatewaySetup copying(test::GatewaySetup setup, std::shared_ptr<GatewayOptions> to) {
    setup.adjust_gateway = [to](GatewayOptions& options) { *to = options; };
    return setup;
  }
  ProbeWorld(test::GatewaySetup setup, std::shared_ptr<GatewayOptions> options)
      : GatewayWorld(copying(std::move(setup), options)) {
    world.kill(machine(0));
    world.start(machine(0));
    world.spawn(machine(0), "probe", [options](Task& task, Runtime& runtime) {
      registry::Registry schemas(runtime, options->own, options->schemas_topic);
      Callers callers(runtime, options->callers, options->mechanisms);
      Consumers consumers(runtime);
      JobDesk jobs(runtime);
      console::Console console{false, false, false, false, "", console::Sessions(runtime)};
      Services services{runtime, schemas, consumers, jobs, console};
      Dispatcher dispatcher(services, callers, probe_routes(), {"Registry.example.org"});
      http::HttpServer server(
          runtime, [&](Task& t, http::Request& request) { return dispatcher.answer(t, request); },
          {.connections_max = 1024, .streams_max = 512, .body_size_max = 1_MiB, .idle_time = 60_s});
      callers.start();
      EXPECT_TRUE(server.start(task, options->bind));
      (void)runtime.sleep_until(task, Instant::never());
    });
    world.run_for(100_ms);
  }
};

}  // namespace taffrail::gateway
