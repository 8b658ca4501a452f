#include "cli/node/gateway_child.h"

#include <fmt/core.h>

#include <algorithm>

#include "api/access/gateway_access.h"
#include "api/context.h"
#include "base/base64.h"
#include "cli/node/sso_flags.h"
#include "gateway/jobs/desk.h"

namespace taffrail::cli {
namespace {

/// A child that ends sooner after its start has failed at once, and the next start waits longer.
constexpr Duration kGatewaySettles = 1_s;
constexpr Duration kGatewayPauseMin = 50_ms;
constexpr Duration kGatewayPauseMax = 5_s;
constexpr Duration kGatewayKeysInterval = 1_s;
constexpr Duration kHandoverInterval = 100_ms;
constexpr Duration kGatewayStopMax = gateway::JobDesk::kDrainTime + 2_s;

void write_texts(ByteWriter& out, const std::vector<std::string>& texts) {
  out.u32(static_cast<uint32_t>(texts.size()));
  for (const std::string& text : texts) out.sized(std::string_view(text));
}

std::vector<std::string> read_texts(ByteReader& in) {
  std::vector<std::string> texts;
  for (uint32_t left = in.u32(); left > 0 && in.ok(); --left) texts.push_back(in.sized_text());
  return texts;
}

}  // namespace

std::string GatewayKeys::encode() const {
  ByteWriter out;
  out.u16(access.broker.port);
  for (const std::string* text : {&access.broker.host, &access.trusted_pem, &access.key,
                                  &sso.client_secret, &sso.trusted_pem})
    out.sized(std::string_view(*text));
  write_texts(out, access.mechanisms);
  out.u8(https ? 1 : 0);
  if (https) {
    out.sized(std::string_view(https->own->chain_pem));
    out.sized(std::string_view(https->own->key_pem));
    out.u8(https->tls_1_2 ? 1 : 0);
    out.u8(https->tls_1_3 ? 1 : 0);
    write_texts(out, https->cipher_suites);
  }
  return to_base64(out.take()) + "\n";
}

Result<GatewayKeys> GatewayKeys::decode(std::string_view line) {
  const std::string bytes = from_base64(line).value_or("");
  ByteReader in(as_bytes(bytes));
  GatewayKeys keys;
  security::GatewayAccess& to = keys.access;
  to.broker.port = in.u16();
  for (std::string* text :
       {&to.broker.host, &to.trusted_pem, &to.key, &keys.sso.client_secret, &keys.sso.trusted_pem})
    *text = in.sized_text();
  to.mechanisms = read_texts(in);
  if (in.u8() != 0) {
    crypto::TlsOptions& tls = keys.https.emplace();
    tls.own = crypto::KeyPair{in.sized_text(), in.sized_text()};
    tls.tls_1_2 = in.u8() != 0;
    tls.tls_1_3 = in.u8() != 0;
    tls.cipher_suites = read_texts(in);
  }
  if (!in.done()) return fail(Errc::kInvalid, "--of-node: standard input is not that of a node");
  return keys;
}

GatewayChild::Orders GatewayChild::orders_of_node() const {
  const NodeConfig& config = broker_->config();
  const Logger& log = session_.runtime.log();
  const char* level = log.enabled(LogLevel::kDebug)  ? "debug"
                      : log.enabled(LogLevel::kInfo) ? "info"
                      : log.enabled(LogLevel::kWarn) ? "warn"
                                                     : "error";
  std::vector<std::string> arguments{"--of-node", std::to_string(config.id.value),
                                     "--bind",    config.gateway.bind.text(),
                                     "--log",     level};
  for (const std::string& host : config.gateway.hosts) arguments.push_back("--host=" + host);
  if (config.gateway.memory > 0)
    arguments.push_back(fmt::format("--memory={}B", config.gateway.memory));
  if (!config.gateway.console) arguments.emplace_back("--no-console");
  if (config.gateway.console_read_only) arguments.emplace_back("--console-read-only");
  append_sso_flags(config.gateway.sso, arguments);
  const GatewayKeys keys{gateway_access(*broker_), broker_->credentials()->gateway_tls,
                         broker_->credentials()->sso};
  return {std::move(arguments), keys.encode()};
}

void GatewayChild::hand_over(Task& task) const {
  Runtime& runtime = session_.runtime;
  runtime.log().info("gateway", "the gateway is left to `taffrail gateway --handover {}`", file_);
  std::string written;
  std::string reported;
  do {
    const Orders orders = orders_of_node();
    ByteWriter out;
    write_texts(out, orders.arguments);
    out.sized(std::string_view(orders.keys));
    std::string bytes = out.take();
    if (bytes == written) continue;
    const Result<> done = session_.host.write_private_file(task, file_, bytes, IfExists::kReplace);
    if (done) written = std::move(bytes);
    const std::string why = done || task.cancelled() ? "" : done.error().text();
    if (std::exchange(reported, why) != why && !why.empty())
      runtime.log().error("gateway", "{}: {}", kHandoverVariable, why);
  } while (runtime.sleep_for(task, kGatewayKeysInterval));
}

Result<GatewayChild::Orders> GatewayChild::await_orders(Task& task) const {
  if (broker_ != nullptr) return orders_of_node();
  for (std::string reported;;) {
    const Result<std::string> bytes = session_.host.read_whole_file(task, file_, 64_MiB);
    if (bytes) {
      ByteReader in(as_bytes(*bytes));
      Orders orders{read_texts(in), in.sized_text()};
      if (in.done()) return orders;
    }
    TRY(session_.runtime.sleep_for(task, kHandoverInterval));
    const std::string why = bytes ? file_ + " was not written by a node" : bytes.error().text();
    if (std::exchange(reported, why) != why)
      session_.runtime.log().info("gateway", "waiting for the node: {}", why);
  }
}

ProcessOptions GatewayChild::process_options(const Orders& orders) const {
  ProcessOptions options{.arguments = {"taffrail", "gateway"},
                         .input_ends_with_us = true,
                         .ends_with_us = true,
                         .is_this_program = true,
                         .inherits_environment = false};
  options.arguments.insert(options.arguments.end(), orders.arguments.begin(),
                           orders.arguments.end());
  // This tells the child that it does not share the memory of its container with the node.
  if (broker_ == nullptr) options.environment.emplace_back(kHandoverVariable, file_);
  // The node's variables may hold its secrets. The child gets those of its libraries and its log.
  for (const char* prefix : {"LD_", "OPENSSL_", "TZ", "TERM", "COLORTERM", "JOURNAL_STREAM",
                             "ASAN_", "LSAN_", "TSAN_", "UBSAN_"})
    for (auto& variable : session_.host.variables(prefix))
      options.environment.push_back(std::move(variable));
  return options;
}

Result<ProcessExit> GatewayChild::run_once(Task& task) {
  const Orders first = TRY(await_orders(task));
  process_ = TRY(session_.host.start(task, process_options(first)));
  session_.runtime.log().info("gateway", "started the gateway as process {}", process_->pid());
  for (std::string sent;;) {
    auto [arguments, line] = TRY(await_orders(task));
    // The node in the other container was restarted with other settings.
    if (arguments != first.arguments && process_->send(Signal::kTerminate))
      return process_->wait(task);
    // If the write fails, the child has ended or this task is cancelled. The wait reports either.
    if (line != sent && process_->write_input(task, line)) sent = std::move(line);
    const Result<ProcessExit> ended =
        process_->wait(task, session_.runtime.now() + kGatewayKeysInterval);
    if (ended || ended.error().code != Errc::kTimedOut) return ended;
  }
}

void GatewayChild::supervise(Task& task) {
  Runtime& runtime = session_.runtime;
  for (Duration pause = kGatewayPauseMin;; pause = std::min(pause + pause, kGatewayPauseMax)) {
    const Instant started = runtime.now();
    const Result<ProcessExit> ended = run_once(task);
    if (task.cancelled()) return;
    if (runtime.now() - started >= kGatewaySettles) pause = kGatewayPauseMin;
    const std::string how = !ended ? "cannot be started: " + ended.error().text()
                            : ended->signal != 0
                                ? fmt::format("was killed by signal {}", ended->signal)
                                : fmt::format("exited with status {}", ended->code);
    runtime.log().error("gateway", "the gateway {}; starting it again in {} ms", how, pause.ms());
    if (!runtime.sleep_for(task, pause)) return;
  }
}

void GatewayChild::start() {
  if (broker_ != nullptr && broker_->config().gateway.bind.host.empty()) return;
  session_.runtime.spawn(scope_, "serve/gateway", [this](Task& t) {
    if (broker_ != nullptr && !file_.empty())
      hand_over(t);
    else
      supervise(t);
  });
}

void GatewayChild::stop(Task& task) {
  scope_.cancel();
  scope_.join(task);
  if (!process_ || !process_->send(Signal::kTerminate)) return;
  if (process_->wait(task, session_.runtime.now() + kGatewayStopMax)) return;
  if (process_->send(Signal::kKill)) (void)process_->wait(task);
}

}  // namespace taffrail::cli
