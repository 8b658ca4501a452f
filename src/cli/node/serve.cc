// taffrail serve --config FILE: runs one node of a cluster until it is stopped.
#include "cli/node/serve.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "admin/words.h"
#include "api/access/gateway_access.h"
#include "base/text/strings.h"
#include "cli/commands.h"
#include "cli/completion.h"
#include "cli/kafka/directories.h"
#include "cli/kafka/node.h"
#include "cli/mirror/sources.h"
#include "cli/node/gateway_child.h"
#include "cli/node/node_draft.h"
#include "cli/node/node_file.h"
#include "cli/node/safeguards.h"
#include "cli/node/until_stopped.h"
#include "cli/security/gateway_plan.h"
#include "cli/security/loader.h"
#include "cli/security/missing_secret.h"
#include "cli/security/own_certificate.h"
#include "cli/tier/files.h"
#include "cli/version.h"
#include "controller/configs/config_layers.h"
#include "controller/roles.h"
#include "monitoring/operations.h"
#include "net/http/server.h"
#include "node/foreign_brokers.h"
#include "node/node.h"
#include "node/shard/secondary_shard.h"
#include "node/startup/identity.h"
#include "node/startup/node_checks.h"
#include "posix/posix_runtime.h"
#include "posix/process_use.h"
#include "registry/known_ids.h"
#include "settings/node_settings.h"
#include "settings/shard_defaults.h"

namespace taffrail::cli {

namespace {

/// Used only by real nodes, because it reads the counters of the POSIX runtime.
http::Program program() {
  return {.version = std::string(program_version()),
          .commit = std::string(source_commit()),
          .memory_bytes = posix::resident_bytes,
          .processor_time = posix::processor_time,
          .syncs = [](Runtime& runtime) -> http::Program::Syncs {
            const posix::Counters& counters = static_cast<posix::PosixRuntime&>(runtime).counters();
            return {counters.disk_syncs, {counters.disk_sync_ns}};
          }};
}

/// Nothing for a new directory. The node itself reports an identity that does not read.
std::optional<NodeIdentity> stored_identity(Task& task, Host& host, const std::string& directory) {
  for (const std::string_view name : {kIdentityFile, kIdentityCopyFile})
    if (const auto text = host.read_whole_file(task, fmt::format("{}/{}", directory, name), 1_MiB))
      if (const Result<NodeIdentity> identity = NodeIdentity::decode(*text)) return *identity;
  return std::nullopt;
}

/// Empty if no seed that answers is in another cluster. A node without data asks none.
std::string find_other_clusters(Task& task, Session& session, const NodeConfig& config,
                                const security::CredentialsPtr& credentials) {
  const auto identity = stored_identity(task, session.host, config.data_dirs.front());
  if (!identity || identity->cluster.is_zero()) return {};
  const ListenerConfig& own = config.internal;
  const auto others = find_foreign_seeds(task, session.runtime, identity->cluster, config.seeds,
                                         own.advertised.host.empty() ? own.bind : own.advertised,
                                         credentials ? credentials->internal : nullptr,
                                         config.security.internal_plaintext);
  return others.empty() ? std::string() : different_clusters_text(identity->cluster, others);
}

/// Empty unless the first data directory is another node's, which load_identity() refuses.
std::string find_other_owner(Task& task, Host& host, const NodeConfig& config) {
  const auto identity = stored_identity(task, host, config.data_dirs.front());
  if (!identity || identity->cluster.is_zero() || identity->replica.node == config.id) return {};
  return fmt::format(
      "the data directory {} belongs to node {}, and this is node {}. Give the node its own "
      "directory, or its own id",
      config.data_dirs.front(), identity->replica.node.value, config.id.value);
}

/// A node whose HTTP endpoint cannot start still serves clients.
void start_site(Task& task, Runtime& runtime, http::HttpServer& site, const Endpoint& at) {
  if (at.host.empty()) return;
  if (const Result<> started = site.start(task, at); started)
    runtime.log().info("http", "health and metrics at http://{}", site.local().text());
  else
    runtime.log().error("http", "cannot serve health and metrics at {}: {}", at.text(),
                        started.error().text());
}

/// A node is a client of the schema registry, of buckets, and of the sources of its mirrors.
void set_up_clients(Session& session, const NodeConfig& config, Node& node) {
  node.set_mirror_sources(mirror_source_reader(session, config.mirror.sources_dir));
  set_tier_files(node.context(), session.host);
  node.set_schema_source([&] {
    return registry::open_known_ids(session.runtime,
                                    [&] { return gateway_access(node.context()); });
  });
}

/// Refuses a new node for its objections. An earlier version ran with them, so a node that has data
/// starts, and reports them.
Result<> settle_objections(Task& task, Host& host, std::vector<std::string> objections,
                           NodeConfig& config) {
  if (objections.empty()) return {};
  if (!has_run(task, host, config.data_dirs)) {
    for (std::string& objection : objections)
      if (objection.ends_with(kDeletesNothing))
        objection.resize(objection.size() - kDeletesNothing.size());
    return fail(Errc::kInvalid, fmt::format("{}", fmt::join(objections, "; and ")));
  }
  for (std::string& objection : objections) config.config_errors.push_back(printable(objection));
  return {};
}

/// `kafka` is null for a node.toml, whose relative paths begin in `directory`.
Result<> add_security(Task& task, Session& session, const std::string& directory,
                      const KafkaSecurity* kafka, NodePlan& plan) {
  NodeSecurity planned = TRY(
      plan_security(task, session.host, session.runtime.entropy(), plan.config, directory, kafka));
  TRY(plan_gateway(session.runtime.entropy(), directory, kafka, plan.config, planned));
  plan.lacks_link_secret = !planned.sources.link_secret.empty();
  planned.sources.first_users =
      TRY(read_formatted_users(task, session.host, plan.config.data_dirs));
  for (const std::string& warning : planned.warnings)
    session.runtime.log().warn("config", "{}", printable(warning));
  if (!planned.sources.is_empty())
    plan.credential_sources = std::make_shared<const CredentialSources>(std::move(planned.sources));
  return {};
}

/// The first credentials of a node; null if it has no loader. Refuses a start that is unprotected
/// by mistake.
Result<security::CredentialsPtr> load_credentials(Task& task, Session& session,
                                                  const NodePlan& plan,
                                                  std::optional<CredentialLoader>& loader) {
  TRY(check_safeguards(task, session.host, plan));
  if (!plan.credential_sources) return nullptr;
  loader.emplace(session.runtime, session.host, *plan.credential_sources);
  for (const std::string& warning : loader->find_exposed_files(task))
    session.runtime.log().warn("config", "{}", printable(warning));
  // Earlier releases created their files for every user to read, and the lock file is never
  // replaced.
  for (const std::string& directory : plan.config.data_dirs)
    if (session.host.is_world_readable(task, directory + "/lock"))
      session.runtime.log().warn(
          "config",
          "every user of this machine can read the data directory {0}: run `chmod o-rwx {0}`",
          printable(directory));
  return loader->load(task);
}

std::string certificate_mark_of(const NodeConfig& config) {
  return config.data_dirs.front() + "/" + kUncheckedCertificateMark;
}

/// Refuses a new node that clients would refuse, because it gets partitions within seconds. Returns
/// whether the check has to be repeated once the seeds are up.
Result<bool> check_new_certificates(Task& task, Session& session, const NodeConfig& config,
                                    const security::CredentialsPtr& credentials) {
  if (credentials == nullptr ||
      (has_run(task, session.host, config.data_dirs) &&
       !session.host.path_exists(task, certificate_mark_of(config)).value_or(false)))
    return false;
  CertificateVerdict verdict = judge_certificates(task, session.runtime, config, *credentials);
  if (!verdict.flaw.empty()) return fail(Errc::kInvalid, std::move(verdict.flaw));
  return verdict.lacks_seeds;
}

/// For a node that has begun to serve, so most seeds are about to. Those that never respond have
/// other ports. `credentials` are the current ones, and may change during a wait.
Result<> recheck_certificates(Task& task, Session& session, const NodeConfig& config,
                              const security::CredentialsPtr& credentials) {
  Runtime& runtime = session.runtime;
  for (Duration pause = 50_ms; pause < 1_min; pause = pause * 2) {
    const security::CredentialsPtr held = credentials;
    if (!TRY(check_new_certificates(task, session, config, held))) break;
    if (!runtime.sleep_for(task, pause)) return {};
  }
  if (!task.cancelled()) (void)session.host.remove_tree(task, certificate_mark_of(config));
  return {};
}

/// Every directory gets the marks, because any other may be replaced. A node that has data starts
/// on a full or failed disk too.
Result<> mark_directories(Task& task, Session& session, const NodePlan& plan) {
  // The start will be refused, and must not leave its marks to the directory's owner.
  if (!find_other_owner(task, session.host, plan.config).empty()) return {};
  for (const std::string& directory : plan.config.data_dirs) {
    Result<> marked = save_safeguards(task, session.host, plan, directory);
    for (const std::string& mark : plan.marks)
      if (marked) marked = write_mark(task, session.host, directory, mark);
    if (marked) continue;
    if (!has_run(task, session.host, plan.config.data_dirs)) return marked;
    session.runtime.log().warn("config", "{}", marked.error().text());
  }
  return {};
}

void log_start_of_node(Runtime& runtime, const NodePlan& plan) {
  runtime.log().info("node", "taffrail {}, commit {}, node {}, data in {}", program_version(),
                     source_commit(), plan.config.id.value, fmt::join(plan.config.data_dirs, ", "));
  runtime.log().info("node", "node.shards={}, storage.memory_bytes={} for each shard",
                     plan.config.shards, plan.config.storage.memory);
  for (const std::string& error : plan.config.config_errors)
    runtime.log().error("config", "{}", error);
}

/// Logs the start, and checks and marks the directories. Returns the credentials, as
/// load_credentials() does.
Result<security::CredentialsPtr> prepare_start(Task& task, Session& session, const NodePlan& plan,
                                               std::optional<CredentialLoader>& loader) {
  log_start_of_node(session.runtime, plan);
  security::CredentialsPtr credentials = TRY(load_credentials(task, session, plan, loader));
  const std::string mark = certificate_mark_of(plan.config);
  if (!TRY(check_new_certificates(task, session, plan.config, credentials)))
    (void)session.host.remove_tree(task, mark);
  else if (!has_run(task, session.host, plan.config.data_dirs))
    TRY(session.host.write_private_file(task, mark, "", IfExists::kReplace));
  TRY(mark_directories(task, session, plan));
  if (const Result<> taken = take_over_formats(task, session.host, plan.config.data_dirs); !taken)
    session.runtime.log().warn(
        "config", "cannot protect the data directories against being opened by Apache Kafka: {}",
        taken.error().text());
  return credentials;
}

}  // namespace

Result<NodePlan> serve_config(Task& task, Session& session, const Serve& options) {
  const std::unique_ptr<NodeDraft> drafted = TRY(draft_node(task, session.host, options));
  NodeDraft& draft = *drafted;
  KafkaSettings& theirs = draft.kafka.settings;
  if (draft.config.default_replication_factor == 2)
    theirs.notes.push_back("the default replication factor is 2; " + admin::few_replicas_text(2));
  if (draft.file != options.config_file)
    session.runtime.log().info("config", "the configuration is in {}", printable(draft.file));
  for (const std::string& note : theirs.notes)
    session.runtime.log().warn("config", "{}", printable(note));
  NodePlan plan{std::move(draft.config), draft.kafka.is_whole || !theirs.static_configs.empty()};
  plan.marks = std::move(draft.marks);
  plan.config.static_configs = std::move(theirs.static_configs);
  if (draft.given.contains("topics.replicas"))
    plan.config.static_configs.emplace(kStatedFactorConfig,
                                       std::to_string(plan.config.default_replication_factor));
  if (!theirs.topics.empty())
    plan.once_serving = [topics = theirs.topics](Task& t, BrokerContext& broker) {
      create_first_topics(t, broker, topics);
    };
  TRY(add_security(task, session, draft.directory,
                   draft.kafka.is_whole ? &theirs.security : nullptr, plan));
  plan.safeguards =
      safeguards_of(plan, draft.kafka.is_whole && !draft.file.empty(), draft.kafka.reads_variables);
  TRY(apply_formats(task, session.host, plan.config));
  TRY(settle_objections(task, session.host, std::move(theirs.objections), plan.config));
  const Machine machine{session.host.core_count(), session.host.memory_limit(),
                        session.host.physical_memory(), options.nodes_on_machine};
  const auto stored = stored_identity(task, session.host, plan.config.data_dirs.front());
  fit_to_machine(plan.config, draft.given, machine,
                 stored ? std::optional(stored->shards) : std::nullopt);
  if (const auto excess = find_memory_excess(plan.config, machine))
    session.runtime.log().warn("config", "{}", *excess);
  // Services and containers set this, because they do not control the configuration file.
  if (const auto at = session.host.environment("TAFFRAIL_HTTP");
      at && plan.config.http.host.empty())
    plan.config.http = TRY(Endpoint::parse(*at));
  plan.config.unclean = options.unclean;
  plan.config.is_new_cluster = options.is_new_cluster;
  plan.config.program_version = program_version();
  return plan;
}

// A new node with such a flaw has been refused already.
void log_certificate_flaw(Task& task, Session& session, const NodeConfig& config,
                          const security::Credentials& credentials) {
  if (!has_run(task, session.host, config.data_dirs)) return;
  const std::string flaw = judge_certificates(task, session.runtime, config, credentials).flaw;
  if (!flaw.empty()) session.runtime.log().error("config", "{}", printable(flaw));
}

void finish_start_of_node(Task& task, Host& host, BrokerContext& broker, const NodePlan& plan) {
  if (plan.from_kafka)
    for (const std::string& warning :
         find_overridden_configs(broker.controller().image(), plan.config))
      broker.runtime().log().warn("config", "{}", warning);
  // Testcontainers and many scripts wait for one of these phrases of Kafka's log.
  if (plan.from_kafka || Volumes(task, host).is_image())
    broker.runtime().log().info(
        "node",
        "ready; in Kafka's words: Transitioning from RECOVERY to RUNNING, Kafka Server started, "
        "[KafkaServer id={}] started (kafka.server.KafkaServer)",
        plan.config.id.value);
  if (plan.once_serving) plan.once_serving(task, broker);
}

Result<> serve_node(Task& task, Session& session, const NodePlan& plan,
                    std::shared_ptr<NodeShards> shards, bool stop_with_input) {
  Runtime& runtime = session.runtime;
  std::optional<CredentialLoader> loader;
  const Result<security::CredentialsPtr> loaded = prepare_start(task, session, plan, loader);
  if (!loaded) {
    // The other shards already run, and only a node's stop releases them.
    Node(runtime, plan.config, std::move(shards)).stop(task);
    return std::unexpected(loaded.error());
  }
  security::CredentialsPtr credentials = *loaded;
  http::Operations operations(program());
  http::HttpServer site(runtime, [&](Task& t, const http::Request& request) {
    return operations.answer(t, request);
  });
  Node node(runtime, plan.config, std::move(shards));
  set_up_clients(session, plan.config, node);
  operations.protect(site, node.context());
  GatewayChild gateway(session, node.context());
  Scope watchers;
  bool stopping = false;
  WaitQueue changed;

  if (stop_with_input)
    runtime.spawn(watchers, "serve/input", [&](Task& t) { stop_at_end_of_input(t, session); });
  if (loader) {
    node.set_credentials(credentials);
    runtime.spawn(watchers, "serve/credentials", [&](Task& t) {
      log_certificate_flaw(t, session, plan.config, **loaded);
      loader->watch(t, [&](security::CredentialsPtr next) {
        credentials = std::move(next);
        node.set_credentials(credentials);
      });
    });
  }
  node.on_left = [&] {
    stopping = true;
    changed.notify_all();
  };
  // The node starts in its own fiber, so that it can be stopped while it waits for its seeds.
  start_site(task, runtime, site, plan.config.http);
  Scope starting;
  Result<> started = fail(Errc::kCancelled, "stopped before the node was ready");
  runtime.spawn(starting, "serve/start", [&](Task& t) {
    started = start_unless_secret_is_missing(t, session, plan, *loaded, node);
    stopping = !started;
    if (started) operations.set(http::Operations::State::kServing, &node.context());
    if (started) (void)session.host.tell_service_manager("READY=1");
    changed.notify_all();
    if (!started) return;
    gateway.start();
    if (loader)
      runtime.spawn(watchers, "serve/certificates", [&](Task& checking) {
        started = recheck_certificates(checking, session, plan.config, credentials);
        if (!started) stopping = true;
        changed.notify_all();
      });
    finish_start_of_node(t, session.host, node.context(), plan);
  });
  runtime.spawn(watchers, "serve/stop", [&](Task& t) {
    if (!session.stop.wait(t)) return;
    stopping = true;
    changed.notify_all();
  });
  while (!stopping && changed.wait(task)) {
  }

  operations.set(http::Operations::State::kStopping);
  (void)session.host.tell_service_manager("STOPPING=1");
  starting.cancel();
  starting.join(task);
  watchers.cancel();
  watchers.join(task);
  gateway.stop(task);
  node.stop(task);
  site.stop(task);
  runtime.log().info("node", "stopped");
  if (!started && session.stop.is_set() && started.error().code == Errc::kCancelled) return {};
  return started;
}

namespace {

/// A node without security gets no such fields.
void add_security_fields(const NodePlan& plan, Fields& fields) {
  const security::SecurityConfig& settings = plan.config.security;
  const CredentialSources sources =
      plan.credential_sources ? *plan.credential_sources : CredentialSources();
  bool is_protected = !sources.is_empty() || settings.acls != security::AclMode::kOff;
  std::vector<std::string> protocols;
  for (const auto& [name, at] : plan.config.listeners) {
    is_protected |= at.security.protocol != security::Protocol::kPlaintext;
    std::string text = fmt::format("{}: {}", name, name_of(at.security.protocol));
    for (const security::Mechanism each : at.security.mechanisms)
      text += fmt::format(" {}", name_of(each));
    if (const auto tls = sources.listeners.find(name);
        tls != sources.listeners.end() && tls->second.client_auth != crypto::ClientAuth::kNone)
      text += tls->second.client_auth == crypto::ClientAuth::kRequired ? " certificate"
                                                                       : " (certificate)";
    protocols.push_back(std::move(text));
  }
  if (!is_protected) return;
  fields.emplace_back("protocols", fmt::format("{}", fmt::join(protocols, ", ")));
  const bool is_open = settings.internal_plaintext;
  fields.emplace_back(
      "links", std::string(sources.secret.is_set() ? (is_open ? "secret or plain text" : "secret")
                           : sources.link_secret.empty() ? "plain text"
                                                         : "password"));
  fields.emplace_back("access rules",
                      std::string(settings.acls == security::AclMode::kOff    ? "off"
                                  : settings.acls == security::AclMode::kWarn ? "warn"
                                                                              : "enforce"));
}

/// Returns a warning, which may be empty. Another cluster may respond at the seeds' addresses, so
/// only a flaw that the files prove is an error.
Result<std::string> check_certificate_files(Task& task, Session& session, const NodeConfig& config,
                                            const security::CredentialsPtr& credentials) {
  NodeConfig alone = config;
  alone.seeds.clear();
  TRY(check_new_certificates(task, session, alone, credentials));
  const Result<bool> compared = check_new_certificates(task, session, config, credentials);
  if (compared) return std::string();
  return "if the nodes that respond at cluster.seeds belong to this cluster, the start will fail, "
         "because " +
         compared.error().message;
}

/// Prints the effective configuration without serving. Returns kConfig if it is invalid.
Result<ExitCode> serve_check(Task& task, Session& session, const Serve& options) {
  const Result<NodePlan> plan = serve_config(task, session, options);
  std::optional<CredentialLoader> loader;
  const Result<security::CredentialsPtr> credentials =
      plan ? load_credentials(task, session, *plan, loader) : std::unexpected(plan.error());
  const Result<std::string> doubt =
      credentials ? check_certificate_files(task, session, plan->config, *credentials)
                  : std::unexpected(credentials.error());
  if (!doubt && doubt.error().code == Errc::kInvalid) {
    TRY(session.host.write(task, Stream::kError, error_text(doubt.error())));
    return ExitCode::kConfig;
  }
  if (!doubt) return std::unexpected(doubt.error());
  const NodeConfig& config = plan->config;
  const auto advertised = [](const ListenerConfig& at) {
    return (at.advertised.host.empty() ? at.bind : at.advertised).text();
  };
  std::string listeners;
  for (const auto& [name, at] : config.listeners)
    append_item(listeners, fmt::format("{} {}", name, advertised(at)));
  // A disk that is not mounted looks like a new one.
  std::vector<std::string> empty;
  for (const std::string& path : config.data_dirs)
    if (!TRY(session.host.path_exists(task, path + "/node.identity"))) empty.push_back(path);
  // A node that has run goes on with such an address; a new one does not start.
  const bool is_new = !empty.empty() && empty.front() == config.data_dirs.front();
  std::vector<std::string> refusals;
  std::vector<std::string> warnings;
  (is_new ? refusals : warnings) = find_listener_mistakes(config);
  warnings.insert(warnings.end(), config.config_errors.begin(), config.config_errors.end());
  if (!doubt->empty()) warnings.push_back(*doubt);
  const ClusterId generation = stored_identity(task, session.host, config.data_dirs.front())
                                   .value_or(NodeIdentity())
                                   .cluster;
  if (const Result<> same = check_generation(config, generation); !same)
    refusals.push_back(same.error().message);
  if (std::string owner = find_other_owner(task, session.host, config); !owner.empty())
    refusals.push_back(std::move(owner));
  if (std::string others = find_other_clusters(task, session, config, *credentials);
      !others.empty())
    warnings.push_back(std::move(others));
  for (const std::string& warning : warnings)
    TRY(session.host.write(task, Stream::kError,
                           fmt::format("taffrail: warning: {}\n", printable(warning))));
  for (const std::string& refusal : refusals)
    TRY(session.host.write(task, Stream::kError, error_text({Errc::kInvalid, refusal})));
  if (!refusals.empty()) return ExitCode::kConfig;
  const bool founds = std::ranges::any_of(config.seeds, [&](const Endpoint& seed) {
    return seed.text() == advertised(config.internal);
  });
  Fields fields{{"node", int64_t{config.id.value}},
                {"clients dial", listeners},
                {"other nodes dial", advertised(config.internal)},
                {"is a seed", founds},
                {"shards", int64_t{config.shards}},
                {"storage.memory_bytes", static_cast<int64_t>(config.storage.memory)},
                {"data", fmt::format("{}", fmt::join(config.data_dirs, ", "))},
                {"without data yet",
                 empty.empty() ? Value() : Value(fmt::format("{}", fmt::join(empty, ", ")))}};
  if (!generation.is_zero()) fields.emplace_back("generation", generation.text());
  add_security_fields(*plan, fields);
  if (const GatewayConfig& gateway = config.gateway; !gateway.bind.host.empty())
    fields.emplace_back(
        "gateway", fmt::format("{} through the listener {}",
                               gateway_url(gateway.bind, gateway.tls == true), gateway.listener));
  for (const auto& [key, value] : config.static_configs)
    if (decides_deletion(key)) fields.emplace_back(key, value);
  TRY(session.out.fields(task, fields));
  return ExitCode::kOk;
}

Table table_of_settings() {
  Table table{{"KEY", "KAFKA", "TYPE", "RANGE", "DEFAULT", "MEANING"}, {}};
  for (const NodeSetting& key : node_settings())
    table.rows.push_back({key.key, text_or_null(key.kafka), key.kind, text_or_null(key.range),
                          text_or_null(key.standard), key.help});
  return table;
}

struct ServeFlags {
  Serve serve;
  std::string log = "info";
  bool stop_with_input = false;
  bool keys = false;
  bool example = false;
  bool check = false;
};

void choose_serve_action(const ServeFlags& flags, Parsed& parsed) {
  Invocation& chosen = parsed.invocation;
  if (flags.keys) {
    parsed.answer = Answer{render(table_of_settings(), chosen.global.format), ""};
  } else if (flags.example) {
    parsed.answer = Answer{std::string(example_node_file()), ""};
  } else if (flags.check) {
    chosen.body = [options = flags.serve](Task& task, Session& session) {
      return serve_check(task, session, options);
    };
  } else {
    chosen.configure_node = [options = flags.serve](Task& task, Session& session) {
      return serve_config(task, session, options);
    };
    chosen.stop_with_input = flags.stop_with_input;
    chosen.log_level = log_level_of(flags.log);
    chosen.winds_down = true;
  }
}

}  // namespace

LogLevel log_level_of(std::string_view name) {
  return name == "debug"   ? LogLevel::kDebug
         : name == "warn"  ? LogLevel::kWarn
         : name == "error" ? LogLevel::kError
                           : LogLevel::kInfo;
}

void add_node_flags(Subcommand c, Serve& serve) {
  c.option("--config", serve.config_file,
           "A node.toml, or Kafka's server.properties (default: Kafka's environment variables, "
           "such as KAFKA_NODE_ID, or else /etc/taffrail/node.toml)")
      .completes(kFileNames);
  c.option("--set", serve.set,
           "Override a setting of the file: KEY=VALUE, such as node.id=2. May be repeated");
}

void add_serve(Subcommand root) {
  const Subcommand c = root.add("serve", "Run one node of a cluster");
  const auto o = std::make_shared<ServeFlags>();
  add_node_flags(c, o->serve);
  c.flag("--unclean", o->serve.unclean,
         "Elect a metadata leader although acknowledged data may be lost. Use only if the other "
         "replicas are permanently gone or damaged too");
  c.flag("--new-cluster", o->serve.is_new_cluster,
         "Create a cluster without first listening for an existing one. Use only for the first "
         "start of all nodes");
  c.flag("--stop-with-input", o->stop_with_input, "Stop when standard input is closed");
  c.option(
       "--nodes-on-machine", o->serve.nodes_on_machine,
       "Number of nodes that share this machine's memory. The default budgets are divided by it")
      .range(1, 1024)
      .shows_default();
  c.option("--log", o->log, "The lowest level that is logged")
      .one_of({"debug", "info", "warn", "error"})
      .shows_default();
  c.flag("--keys", o->keys, "List all settings and exit");
  c.flag("--example", o->example, "Print an example node.toml and exit");
  c.flag("--check", o->check,
         "Validate the configuration, print a summary and exit. It also connects to the seeds, and "
         "warns if they do not match");
  c.after_parsing([o](Parsed& parsed) -> Result<> {
    choose_serve_action(*o, parsed);
    return {};
  });
}

}  // namespace taffrail::cli
