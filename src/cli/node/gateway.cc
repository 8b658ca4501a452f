// taffrail gateway: the schema registry and records over HTTP, by itself or as the child of a node
// (gateway_child.h).
#include "gateway/gateway.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text/quantity.h"
#include "base/text/strings.h"
#include "cli/client_options.h"
#include "cli/commands.h"
#include "cli/completion.h"
#include "cli/kafka/java_properties.h"
#include "cli/node/gateway_child.h"
#include "cli/node/serve.h"
#include "cli/node/sso_flags.h"
#include "cli/security/gateway_plan.h"
#include "cli/security/loader.h"
#include "cli/security/oauth_plan.h"
#include "cli/version.h"
#include "client/gateway_options.h"
#include "client/security.h"
#include "posix/process_use.h"
#include "schema/schema.h"
#include "security/exposure.h"

namespace taffrail::cli {
namespace {

struct GatewayFlags {
  std::string bind = "127.0.0.1:8081";
  std::vector<std::string> hosts;
  std::vector<std::string> mechanisms;
  std::string schemas_topic = gateway::GatewayOptions().schemas_topic;
  std::string certificate;
  std::string key;
  std::string password_file;
  bool no_tls = false;
  bool no_console = false;
  bool console_read_only = false;
  std::string memory;
  security::SsoConfig sso;
  std::string log = "info";
  std::optional<int32_t> node;
  std::string handover;
};

constexpr Duration kGatewayBindInterval = 500_ms;

class GatewayProcess {
 public:
  GatewayProcess(Session& session, const GatewayFlags& flags)
      : session_(session), runtime_(session.runtime), flags_(flags) {}

  Result<> run(Task& task) {
    Result<> done = configure(task);
    if (done) done = serve(task);
    watchers_.cancel();
    watchers_.join(task);
    return done;
  }

 private:
  Result<> configure(Task& task) {
    const Result<Endpoint> bind = Endpoint::parse(flags_.bind);
    if (!bind) return fail(bind.error(), "--bind");
    options_.bind = *bind;
    options_.hosts = flags_.hosts;
    options_.schemas_topic = flags_.schemas_topic;
    options_.console = !flags_.no_console;
    options_.console_read_only = flags_.console_read_only;
    options_.memory_bytes = TRY(memory_budget());
    options_.version = program_version();
    options_.own = [this] { return own_; };
    options_.callers = [this] {
      client::ClusterOptions options = callers_;
      options.connection.relayed = true;
      return options;
    };
    TRY(flags_.node ? follow_node(task) : read_client_config(task));
    if (!flags_.node) TRY(follow_files(task));
    options_.sso = {flags_.sso, [this] { return sso_; }};
    if (!flags_.sso.issuer.empty() && std::ranges::count(options_.mechanisms, "OAUTHBEARER") == 0)
      return fail(Errc::kInvalid, "--sso-issuer needs --mechanism OAUTHBEARER");
    if (https_) options_.tls = [this] { return https_; };
    return {};
  }

  Result<ByteCount> memory_budget() const {
    if (!flags_.memory.empty()) {
      const Result<int64_t> given = parse_quantity(flags_.memory, BaseUnit::kBytes);
      if (!given) return fail(given.error(), "--memory");
      if (std::cmp_less(*given, 64_MiB))
        return fail(Errc::kInvalid, "--memory must be at least 64MiB");
      return static_cast<ByteCount>(*given);
    }
    const Host& host = session_.host;
    const bool is_alone = !flags_.node || host.environment(kHandoverVariable);
    if (const auto limit = host.memory_limit()) return *limit / 4 * (is_alone ? 3 : 1);
    return host.physical_memory() > 0 ? host.physical_memory() / 4 : options_.memory_bytes;
  }

  Result<> use_keys(const std::optional<crypto::TlsOptions>& tls, const security::SsoFiles& sso) {
    if (tls) https_ = TRY(crypto::make_server_context(runtime_.entropy(), *tls));
    sso_.client_secret = sso.client_secret;
    if (sso.trusted_pem.empty()) return {};
    sso_.tls =
        TRY(crypto::make_client_context(runtime_.entropy(), {.trusted_pem = sso.trusted_pem}));
    return {};
  }

  /// Only keys and certificates can be replaced while the gateway runs.
  bool needs_restart_for(const GatewayKeys& keys) const {
    const security::GatewayAccess& next = keys.access;
    return next.broker != access_.broker || next.mechanisms != access_.mechanisms ||
           next.trusted_pem.empty() != access_.trusted_pem.empty() ||
           next.key.empty() != access_.key.empty() || keys.https.has_value() != (https_ != nullptr);
  }

  /// Errors: kClosed once the node has ended, or has come back with other settings.
  Result<> take_keys(Task& task) {
    const std::optional<std::string> line = TRY(input_.next(task));
    if (!line) return fail(Errc::kClosed, "the node has closed the gateway's input");
    const GatewayKeys keys = TRY(GatewayKeys::decode(*line));
    if (!access_.broker.host.empty() && needs_restart_for(keys))
      return fail(Errc::kClosed, "the node has restarted with other settings");
    access_ = keys.access;
    own_ = TRY(client::options_for_schemas(runtime_.entropy(), [this] { return access_; }));
    callers_ = TRY(client::options_without_login(runtime_.entropy(), access_));
    return use_keys(keys.https, keys.sso);
  }

  Result<> follow_node(Task& task) {
    posix::be_killed_first_without_memory();
    TRY(take_keys(task));
    options_.mechanisms = access_.mechanisms;
    runtime_.spawn(watchers_, "gateway/keys", [this](Task& t) {
      Result<> taken;
      while ((taken = take_keys(t)))
        runtime_.log().info("gateway", "the node's new keys and certificates are in use");
      if (t.cancelled()) return;
      runtime_.log().error("gateway", "{}", taken.error().text());
      session_.stop.set();
    });
    return {};
  }

  // Brokers would take a certificate for the identity of every caller.
  Result<> check_that_no_certificate_is_lent(Task& task, const std::string& file) const {
    Properties properties = TRY(read_client_file(task, session_.host, file));
    for (const char* name : {"ssl.keystore.location", "ssl.keystore.certificate.chain",
                             "ssl.certificate.location", "ssl.certificate.pem"})
      if (!trimmed(properties[name]).empty())
        return fail(Errc::kInvalid,
                    fmt::format("{}: {} is set, but the gateway neither lends its certificate to "
                                "callers nor can present theirs. Use a listener with SASL that "
                                "requires no certificate",
                                file, name));
    return {};
  }

  Result<> read_client_config(Task& task) {
    const std::string& file = session_.global.command_config;
    own_ = TRY(cluster_options_of_file(task, session_, file));
    own_.on_unreachable = nullptr;
    const client::ClientSecurity login =
        own_.connection.security ? *own_.connection.security : client::ClientSecurity();
    if (login.tls) TRY(check_that_no_certificate_is_lent(task, file));
    callers_ = own_;
    callers_.connection.security =
        std::make_shared<const client::ClientSecurity>(client::ClientSecurity{.tls = login.tls});
    options_.mechanisms = flags_.mechanisms;
    if (!login.mechanism) {
      if (flags_.mechanisms.empty()) return {};
      return fail(Errc::kInvalid, "--mechanism needs a --command-config that logs in with SASL");
    }
    if (flags_.mechanisms.empty()) options_.mechanisms.emplace_back(name_of(*login.mechanism));
    if (!flags_.certificate.empty() || flags_.no_tls || security::is_loopback(options_.bind.host))
      return {};
    return fail(Errc::kInvalid,
                fmt::format("callers would send their passwords to {} in plain text: give "
                            "--tls-certificate, or --no-tls if the network is protected in another "
                            "way",
                            options_.bind.text()));
  }

  Result<> follow_files(Task& task) {
    if (!flags_.certificate.empty())
      sources_.gateway = {.certificate = {"--tls-certificate", flags_.certificate},
                          .key = {"--tls-key", flags_.key},
                          .store_password = {"--tls-password-file", flags_.password_file}};
    TRY(plan_sso(task, session_.host, flags_.sso, "", /*is_of_flags=*/true, sources_));
    if (sources_.is_empty()) return {};
    for (const std::string& warning : loader_.find_exposed_files(task))
      runtime_.log().warn("config", "{}", printable(warning));
    const security::CredentialsPtr first = TRY(loader_.load(task));
    TRY(use_keys(first->gateway_tls, first->sso));
    runtime_.spawn(watchers_, "gateway/files", [this](Task& t) {
      loader_.watch(t, [this](const security::CredentialsPtr& next) {
        if (const Result<> used = use_keys(next->gateway_tls, next->sso); !used)
          runtime_.log().error("config", "{}", used.error().text());
      });
    });
    return {};
  }

  // The child of a node waits for its address, so that the node need not restart it again and
  // again.
  Result<> serve(Task& task) {
    for (std::string reported;;) {
      gateway::Gateway gateway(runtime_, options_);
      const Result<> started = gateway.start(task);
      if (started) {
        const std::string url = gateway_url(gateway.local(), https_ != nullptr);
        runtime_.log().info("gateway", "schemas and records at {}", url);
        if (options_.console) runtime_.log().info("gateway", "the console at {}/console/", url);
        if (!flags_.node) (void)session_.host.tell_service_manager("READY=1");
        (void)session_.stop.wait(task);
      }
      gateway.stop(task);
      if (started) return {};
      const std::string why = fmt::format("the gateway cannot listen at {}: {}",
                                          options_.bind.text(), started.error().message);
      if (!flags_.node) return fail(Errc::kIo, why + "; choose another address with --bind");
      if (std::exchange(reported, why) != why)
        runtime_.log().error("gateway",
                             "{}. It keeps trying; free the address, or change gateway.bind", why);
      if (session_.stop.wait(task, runtime_.now() + kGatewayBindInterval) || task.cancelled())
        return {};
    }
  }

  Session& session_;
  Runtime& runtime_;
  const GatewayFlags& flags_;
  gateway::GatewayOptions options_;
  client::ClusterOptions own_;
  client::ClusterOptions callers_;
  crypto::TlsContextPtr https_;
  gateway::SsoOptions::Keys sso_;
  // The child of a node.
  LineReader input_{session_.host, 64_MiB};
  security::GatewayAccess access_;
  // A gateway by itself.
  CredentialSources sources_;
  CredentialLoader loader_{runtime_, session_.host, sources_};
  Scope watchers_;
};

Result<> run_handed_over(Task& task, Session& session, const std::string& file) {
  const auto is_option = [](const std::string& word) { return word.starts_with('-'); };
  if (std::ranges::count_if(session.host.arguments(), is_option) > 1)
    return fail(Errc::kInvalid, "--handover takes no other option: the node's settings apply");
  GatewayChild child(session, file);
  child.start();
  (void)session.stop.wait(task);
  child.stop(task);
  return {};
}

Result<ExitCode> run_gateway(Task& task, Session& session, const GatewayFlags& flags) {
  const Result<> done = flags.handover.empty() ? GatewayProcess(session, flags).run(task)
                                               : run_handed_over(task, session, flags.handover);
  if (done) return ExitCode::kOk;
  if (done.error().code != Errc::kInvalid) return std::unexpected(done.error());
  TRY(session.host.write(task, Stream::kError, error_text(done.error())));
  return ExitCode::kConfig;
}

}  // namespace

void add_gateway(Subcommand root) {
  const Subcommand c =
      root.add("gateway", "Serve the console, the schema registry and records over HTTP");
  GatewayFlags& o = c.runs(&run_gateway);
  c.option("--bind", o.bind, "Address to listen on").shows_default();
  c.option("--host", o.hosts,
           "A host name with a dot by which clients reach the gateway. May be repeated");
  c.option("--mechanism", o.mechanisms,
           "A SASL mechanism with which callers log in to the brokers (default: that of "
           "--command-config). May be repeated")
      .one_of({"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"});
  c.option("--schemas-topic", o.schemas_topic, "The topic that holds the schemas")
      .not_empty("--schemas-topic needs a topic")
      .shows_default();
  c.option("--tls-certificate", o.certificate,
           "Speak HTTPS with the certificate and key in this file: PEM, PKCS#12 or JKS")
      .not_empty("--tls-certificate needs a file")
      .completes(kFileNames);
  c.option("--tls-key", o.key, "The PEM file with the key, if it is not in the certificate's file")
      .needs("--tls-certificate")
      .completes(kFileNames);
  c.option("--tls-password-file", o.password_file, "A file with the password of the key")
      .needs("--tls-certificate")
      .completes(kFileNames);
  c.flag("--no-tls", o.no_tls, "Accept passwords in plain text from other machines")
      .excludes("--tls-certificate");
  c.flag("--no-console", o.no_console, "Do not serve the console");
  c.flag("--console-read-only", o.console_read_only, "Refuse every change from the console");
  c.option("--memory", o.memory,
           "The memory for all callers, such as 2GiB (default: three quarters of the container, or "
           "a quarter of the machine)");
  add_sso_flags(c, o.sso);
  c.option("--log", o.log, "The lowest level that is logged")
      .one_of({"debug", "info", "warn", "error"})
      .shows_default();
  c.option("--handover", o.handover,
           "Run the gateway of the node whose TAFFRAIL_GATEWAY_HANDOVER names this file")
      .not_empty("--handover needs a file")
      .completes(kFileNames);
  c.option("--of-node", o.node,
           "Used by `taffrail serve`: run as the child of this node, which sends the keys")
      .excludes("--mechanism")
      .excludes("--schemas-topic")
      .excludes("--tls-certificate");
  c.after_parsing([&o](Parsed& parsed) -> Result<> {
    Invocation& chosen = parsed.invocation;
    chosen.winds_down = true;
    chosen.stack_bytes = schema::kStackBytes;
    chosen.log_level = log_level_of(o.log);
    chosen.logs_as_node = o.node ? std::to_string(*o.node) : "";
    return {};
  });
}

}  // namespace taffrail::cli
