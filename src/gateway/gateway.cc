#include "gateway/gateway.h"

#include "client/memory_account.h"
#include "client/metadata.h"
#include "gateway/callers.h"
#include "gateway/console/console.h"
#include "gateway/console/sign_on.h"
#include "gateway/consumers.h"
#include "gateway/dispatch.h"
#include "gateway/jobs/desk.h"
#include "net/http/server.h"
#include "registry/registry.h"

namespace taffrail::gateway {
namespace {

http::ServerOptions gateway_limits() {
  return {.connections_max = 1024,
          .streams_max = 512,
          .head_size_max = security::kTokenBytesMax + 16_KiB,
          .body_size_max = 8_MiB,
          .bodies_size_max = 64_MiB,
          .head_time = 10_s,
          .body_time = 30_s,
          .write_time = 30_s,
          .idle_time = 60_s,
          .headers = {{"X-Content-Type-Options", "nosniff"}},
          .refusal = [](int status, std::string_view message) {
            return error_response({status, std::string(message)}, "application/json");
          }};
}

}  // namespace

struct Gateway::State {
  State(Runtime& runtime, GatewayOptions options)
      : bind(std::move(options.bind)),
        memory(std::make_shared<client::MemoryAccount>(options.memory_bytes / 4 * 3,
                                                       "gateway.memory_bytes (--memory)")),
        schemas(runtime, std::move(options.own), options.schemas_topic),
        callers(runtime, with_memory(std::move(options.callers)), options.mechanisms,
                [this] { return schemas.leader(); }),
        consumers(runtime),
        jobs(runtime),
        console{options.console,        options.console_read_only,  callers.takes_passwords(),
                callers.takes_tokens(), std::move(options.version), console::Sessions(runtime),
                options.schemas_topic},
        services{runtime, schemas, consumers, jobs, console},
        dispatcher(services, callers, routes(), std::move(options.hosts)),
        server(
            runtime, [this](Task& task, http::Request& request) { return answer(task, request); },
            gateway_limits()) {
    if (options.tls) server.use_tls(std::move(options.tls));
    if (!options.sso.config.issuer.empty())
      console.sign_on = std::make_shared<console::SignOn>(runtime, callers, console.sessions,
                                                          std::move(options.sso));
  }

  using Connect = std::function<client::ClusterOptions()>;
  Connect with_memory(Connect connect) const {
    return [plain = std::move(connect), account = memory] {
      client::ClusterOptions options = plain();
      options.connection.memory = account;
      return options;
    };
  }

  http::Response answer(Task& task, http::Request& request) {
    // HTTP/1.0 need not name the host, and no browser leaves it out.
    if (!request.header("host")) request.headers.push_back({"host", server.local().text()});
    return dispatcher.answer(task, request);
  }

  const Endpoint bind;
  const std::shared_ptr<client::MemoryAccount> memory;
  registry::Registry schemas;
  Callers callers;
  Consumers consumers;
  JobDesk jobs;
  console::Console console;
  Services services;
  Dispatcher dispatcher;
  http::HttpServer server;
};

Gateway::Gateway(Runtime& runtime, GatewayOptions options)
    : state_(std::make_unique<State>(runtime, std::move(options))) {}
Gateway::~Gateway() = default;

Result<> Gateway::start(Task& task) {
  TRY(state_->server.start(task, state_->bind));
  state_->schemas.start();
  state_->callers.start();
  return {};
}

Endpoint Gateway::local() const { return state_->server.local(); }

void Gateway::stop(Task& task) {
  state_->jobs.drain(task);
  state_->server.stop(task);
  state_->jobs.stop(task);
  state_->consumers.stop(task);
  state_->callers.stop(task);
  state_->schemas.stop(task);
}

}  // namespace taffrail::gateway
