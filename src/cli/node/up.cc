// taffrail up: a cluster on this machine. Each node is a child process with a directory of its own:
//
//   DIR/node-1/node.toml      its configuration, which `taffrail serve --config` also takes
//   DIR/node-1/data/          its data
//   DIR/node-1/taffrail.log   its log
//   DIR/up.control            where `taffrail local` reaches this process (up_control.h)
//
// With --secure, the files of security/cluster_files.h lie beside them.
//
// The files are written once and then read, so that a cluster comes up again under its old
// addresses. A node that exits is restarted only on request, so that users can try out failures.
//
// The first node runs the gateway. Its address is chosen at each start and passed in a variable, so
// that earlier versions can still read node.toml. Only a protected cluster stores it, because its
// client.properties names it.
#include <fmt/core.h>

#include <algorithm>

#include "base/text/strings.h"
#include "cli/apply/apply.h"
#include "cli/client_options.h"
#include "cli/commands.h"
#include "cli/completion.h"
#include "cli/kafka/node.h"
#include "cli/node/node_file.h"
#include "cli/node/until_stopped.h"
#include "cli/node/up_control.h"
#include "cli/node/up_files.h"
#include "cli/node/up_nodes.h"
#include "cli/node/up_settings.h"
#include "cli/security/cluster_files.h"
#include "client/metadata.h"
#include "posix/process.h"
#include "schema/schema.h"

namespace taffrail::cli {
namespace {

struct Up {
  std::optional<int32_t> nodes;  ///< Absent: as many as the directory has, or 3.
  std::string data = kUpDirectory;
  bool ephemeral = false;
  std::optional<uint16_t> port;  ///< The first node's; 9092 if absent, 0: free ones.
  std::string ready_file;
  std::string ready_format = "addresses";
  std::vector<std::string> set;  ///< After parsing, as read_up_settings() returns them.
  std::vector<std::string> topic_texts;
  std::vector<FirstTopic> topics;
  bool stop_with_input = false;
  std::string declared_file;
  uint32_t shards = 1;
  bool secure = false;
  std::optional<uint16_t> gateway_port;  ///< 0: a free port.
  bool no_gateway = false;
  bool no_console = false;
  bool console_read_only = false;
};

constexpr uint16_t kFirstPort = 9092;
/// A node's internal port is this much higher than its client port.
constexpr uint16_t kInternalAbove = 10'000;
constexpr const char* kConsoleVariable = "TAFFRAIL_GATEWAY_CONSOLE";
constexpr Duration kGatewayStartMax = 10_s;

class LocalCluster {
 public:
  LocalCluster(Session& session, const Up& options, UpFiles& files, std::string directory)
      : session_(session), options_(options), files_(files), directory_(std::move(directory)) {}

  Result<ExitCode> run(Task& task);

 private:
  Result<> plan(Task& task);
  Result<> plan_new(Task& task, int32_t count);
  Result<> write_files(Task& task);
  Result<> check_port(Task& task, uint16_t wanted);
  Result<Endpoint> find_gateway_address(Task& task, const Endpoint& wanted);
  Result<> plan_gateway_address(Task& task);
  Result<> wait_for_gateway(Task& task);
  void plan_command(UpNode& child) const;
  Result<> wait_until_ready(Task& task);
  Result<ExitCode> create_contents(Task& task);
  std::string ready_text() const;
  Result<> announce_gateway(Task& task);
  Result<> announce(Task& task, Instant started);
  Result<ExitCode> start_and_watch(Task& task, UpControl& control, Instant started);

  Session& session_;
  const Up& options_;
  UpFiles& files_;
  std::string directory_;
  std::vector<UpNode> children_;
  client::ClusterOptions client_;  ///< Without addresses.
  Endpoint gateway_;               ///< Without a host: there is none.
  bool is_new_ = false;            ///< This run has made the files of all nodes.
  std::optional<UpNodes> nodes_;   ///< Set once the plan is complete.
};

/// Checks that a port of an existing cluster is free.
Result<> LocalCluster::check_port(Task& task, uint16_t wanted) {
  const Endpoint at{"127.0.0.1", wanted};
  const auto listener = session_.runtime.net().listen(task, at);
  if (listener) return {};
  return fail(listener.error().code,
              fmt::format("{}: {}; another program uses this port, or this cluster is already "
                          "running. Change the ports and seeds in every {}/node-*/node.toml, or "
                          "start another cluster with --data DIR --port P",
                          at.text(), listener.error().message, directory_));
}

/// Only one node could listen at the address of --set http.bind.
Result<> check_http_bind(const Up& options, int32_t count) {
  for (const std::string& pair : options.set)
    if (count > 1 && pair.starts_with("http.bind="))
      return fail(Errc::kInvalid,
                  "--set http.bind needs --nodes 1; for several nodes, set it in each node.toml");
  return {};
}

Result<> LocalCluster::plan(Task& task) {
  int32_t found = 0;
  for (;; ++found) {
    UpNode child;
    child.directory = fmt::format("{}/node-{}", directory_, found + 1);
    if (!TRY(session_.host.path_exists(task, child.file()))) break;
    const std::string text = TRY(session_.host.read_whole_file(task, child.file(), 1_MiB));
    child.config = TRY(parse_node_file(text, child.file(), options_.set));
    if (child.is_secure() && !child.config.listeners.contains(kSecureListener))
      return fail(Errc::kInvalid, fmt::format("{}: there is no listener {} or {}", child.file(),
                                              kUpListener, kSecureListener));
    if (options_.secure && !child.is_secure())
      return fail(Errc::kInvalid,
                  fmt::format("{} holds a cluster that is not protected; leave --secure out, or "
                              "choose another directory with --data",
                              directory_));
    if (TRY(child.has_left(task, session_.host)))
      TRY(session_.out.note(task, fmt::format("node {} has left the cluster, and is not started",
                                              child.config.id.value)));
    else
      children_.push_back(std::move(child));
  }
  if (found > 0 && children_.empty())
    return fail(Errc::kInvalid, fmt::format("all nodes in {} have left their cluster", directory_));
  TRY(check_http_bind(options_, found > 0 ? found : options_.nodes.value_or(3)));
  if (found == 0) return plan_new(task, options_.nodes.value_or(3));
  if (options_.nodes && *options_.nodes != found)
    return fail(Errc::kInvalid,
                fmt::format("{} holds a cluster of {}; leave --nodes out, or choose "
                            "another directory with --data",
                            directory_, count_of(static_cast<uint64_t>(found), "node")));
  if (options_.port && *options_.port != children_.front().address().port)
    return fail(Errc::kInvalid,
                fmt::format("the cluster in {0} already uses the ports from {1} up: leave --port "
                            "out, or change the ports and seeds in every {0}/node-*/node.toml",
                            directory_, children_.front().address().port));
  for (const UpNode& child : children_) TRY(check_port(task, child.address().port));
  return plan_gateway_address(task);
}

/// `wanted` if it is free and no node is going to use it. Port 0 stands for any such port.
Result<Endpoint> LocalCluster::find_gateway_address(Task& task, const Endpoint& wanted) {
  for (std::vector<std::unique_ptr<Listener>> held;;) {
    held.push_back(TRY(session_.runtime.net().listen(task, wanted)));
    const uint16_t port = held.back()->local().port;
    if (std::ranges::none_of(children_, [&](const UpNode& child) {
          return child.address().port == port || child.config.internal.bind.port == port;
        }))
      return Endpoint{wanted.host, port};
    if (wanted.port != 0) return fail(Errc::kExists, "a node uses this port");
  }
}

// Only a port that was asked for can fail the start. A cluster with other ports than the usual ones
// is likely to run beside another, and leaves 8081 to it.
Result<> LocalCluster::plan_gateway_address(Task& task) {
  if (options_.no_gateway) return {};
  const UpNode& first = children_.front();
  Endpoint wanted = first.config.gateway.bind;
  if (wanted.host.empty())
    wanted = {"127.0.0.1", first.address().port == kFirstPort ? kGatewayPort : uint16_t{0}};
  wanted.port = options_.gateway_port.value_or(wanted.port);
  const Result<Endpoint> found = find_gateway_address(task, wanted);
  if (!found && options_.gateway_port)
    return fail(found.error().code, fmt::format("{}: {}; choose another --gateway-port, or 0 for "
                                                "any free port",
                                                wanted.text(), found.error().message));
  gateway_ = found ? *found : TRY(find_gateway_address(task, {wanted.host, 0}));
  if (found) return {};
  return session_.out.note(
      task, fmt::format("{} is in use, so the gateway listens at {}; --gateway-port chooses its "
                        "port, and --no-gateway leaves it out",
                        wanted.text(), gateway_.text()));
}

Result<> LocalCluster::plan_new(Task& task, int32_t count) {
  const uint16_t first = options_.port.value_or(kFirstPort);
  if (first != 0 && first + kInternalAbove + count > 65'535)
    return fail(
        Errc::kInvalid,
        fmt::format(
            "--port must be at most {}, because each node also uses the port that is {} higher",
            65'535 - kInternalAbove - count, kInternalAbove));
  // Held until all are chosen, so that no two nodes are given the same one.
  std::vector<std::unique_ptr<Listener>> held;
  const auto choose = [&](uint16_t wanted) -> Result<Endpoint> {
    auto listener = session_.runtime.net().listen(task, {"127.0.0.1", wanted});
    if (!listener)
      return fail(
          listener.error().code,
          fmt::format(
              "127.0.0.1:{}: {}; choose other ports with --port P, or any free ports with --port 0",
              wanted, listener.error().message));
    const Endpoint at{"127.0.0.1", (*listener)->local().port};
    held.push_back(*std::move(listener));
    return at;
  };
  for (int32_t i = 0; i < count; ++i) {
    UpNode& child = children_.emplace_back();
    child.directory = fmt::format("{}/node-{}", directory_, i + 1);
    NodeConfig& config = child.config;
    config.id = BrokerId(i + 1);
    config.data_dirs = {"data"};
    config.shards = options_.shards;
    if (options_.ephemeral) config.queues.stop_max = {};  // Its jobs are deleted at the stop.
    const auto port = static_cast<uint16_t>(first == 0 ? 0 : first + i);
    config.listeners[options_.secure ? kSecureListener : kUpListener].bind = TRY(choose(port));
    config.internal.bind =
        TRY(choose(first == 0 ? uint16_t{0} : static_cast<uint16_t>(port + kInternalAbove)));
  }
  std::vector<Endpoint> seeds;
  for (const UpNode& child : children_) seeds.push_back(child.config.internal.bind);
  for (UpNode& child : children_) child.config.seeds = seeds;
  TRY(plan_gateway_address(task));
  if (options_.secure) children_.front().config.gateway.bind = gateway_;
  is_new_ = true;
  if (options_.set.empty()) return write_files(task);
  // The settings are checked before any file is written, but they are not stored.
  std::vector<UpNode> with_settings = children_;
  for (UpNode& child : with_settings)
    child.config = TRY(parse_node_file(write_node_file(child.config), "--set", options_.set));
  TRY(write_files(task));
  children_ = std::move(with_settings);
  return {};
}

Result<> LocalCluster::write_files(Task& task) {
  if (options_.secure) {
    std::vector<NodeFiles> nodes;
    for (const UpNode& child : children_) nodes.push_back({child.directory, child.config});
    return write_secure_cluster(task, session_, directory_, nodes, kCertificateDays);
  }
  for (const UpNode& child : children_) {
    TRY(session_.host.make_directories(task, child.directory));
    TRY(session_.host.write_file_atomically(task, child.file(), write_node_file(child.config)));
  }
  return {};
}

void LocalCluster::plan_command(UpNode& child) const {
  const Host& host = session_.host;
  ProcessOptions& process = child.command;
  process.arguments = {host.executable(),   "serve",
                       "--config",          child.file(),
                       "--stop-with-input", fmt::format("--nodes-on-machine={}", children_.size())};
  for (const std::string& pair : options_.set) process.arguments.push_back("--set=" + pair);
  // An empty variable leaves the setting of node.toml in force.
  const bool is_first = &child == &children_.front();
  process.environment = {{"TAFFRAIL_GATEWAY_BIND", options_.no_gateway ? "off"
                                                   : is_first          ? gateway_.text()
                                                                       : ""}};
  if (options_.no_console) process.environment.emplace_back(kConsoleVariable, "false");
  if (options_.console_read_only)
    process.environment.emplace_back("TAFFRAIL_GATEWAY_CONSOLE_READ_ONLY", "true");
  process.output_file = child.log();
  // If this process is killed, a node whose data is kept stops in order.
  process.input_ends_with_us = true;
  process.environment.emplace_back(posix::kResumeVariable, "1");
  process.ends_with_us = options_.ephemeral;

  const Endpoint& gateway = is_first ? gateway_ : child.config.gateway.bind;
  if (!options_.no_gateway && gateway.port != 0) child.gateway = gateway;
  const std::string console = host.environment(kConsoleVariable).value_or("");
  child.has_console =
      !options_.no_console && (console.empty() ? child.config.gateway.console : console == "true");
  // Among several nodes it is not known which one gets this address.
  if (const auto at = host.environment("TAFFRAIL_HTTP");
      at && children_.size() == 1 && child.config.http.host.empty())
    child.config.http = Endpoint::parse(*at).value_or(Endpoint());
}

Result<> LocalCluster::wait_until_ready(Task& task) {
  client::ClusterOptions options = client_;
  for (const UpNode& child : children_) options.bootstrap.push_back(child.address());
  client::Cluster cluster(session_.runtime, options);
  Runtime& runtime = session_.runtime;
  Instant next_note = runtime.now() + 10_s;
  Result<> ready = {};
  for (;;) {
    const Result<> asked = cluster.refresh(task, {}, runtime.now() + 1_s);
    if (asked && cluster.brokers().size() >= children_.size() && cluster.controller() != kNoBroker)
      break;
    if (session_.stop.is_set() || task.cancelled()) {
      ready = fail(Errc::kCancelled, "stopped before the cluster was ready");
      break;
    }
    const auto ended = nodes_->notice_ends(task);
    if (!ended || *ended) {
      ready = !ended ? Result<>(std::unexpected(ended.error()))
                     : fail(Errc::kIo,
                            "a node exited before the cluster was ready; the end of its log is "
                            "shown above");
      break;
    }
    if (runtime.now() >= next_note) {
      next_note = runtime.now() + 10_s;
      const std::string seen =
          asked ? fmt::format("{} of {} brokers, {}", cluster.brokers().size(), children_.size(),
                              cluster.controller() == kNoBroker ? "no controller" : "a controller")
                : asked.error().text();
      const Result<> noted = session_.out.note(
          task, fmt::format("still waiting for the cluster ({}); logs: {}/node-*/taffrail.log",
                            seen, directory_));
      if (!noted) {
        ready = noted;
        break;
      }
    }
    const Result<> stopped = session_.stop.wait(task, runtime.now() + 50_ms);
    if (!stopped && stopped.error().code == Errc::kCancelled) {
      ready = stopped;
      break;
    }
  }
  cluster.close(task);
  return ready;
}

// The brokers are of use without their gateway, so its failure is only reported.
Result<> LocalCluster::wait_for_gateway(Task& task) {
  Runtime& runtime = session_.runtime;
  const Instant deadline = runtime.now() + kGatewayStartMax;
  while (!gateway_.host.empty() && !runtime.net().connect(task, gateway_, deadline)) {
    if (session_.stop.wait(task, runtime.now() + 5_ms) || task.cancelled())
      return fail(Errc::kCancelled, "stopped before the cluster was ready");
    if (runtime.now() < deadline) continue;
    gateway_ = children_.front().gateway = {};
    return session_.out.note(task, "the gateway has not started; see " + children_.front().log());
  }
  return {};
}

// The user's flags and variables may name another cluster, so none of their addresses is used.
Result<ExitCode> LocalCluster::create_contents(Task& task) {
  const UpNode& first = children_.front();
  GlobalOptions global = session_.global;
  global.bootstrap = first.address().text();
  global.bootstrap_is_default = false;
  global.command_config = first.is_secure() ? directory_ + kClientFile : "";
  Session local{session_.runtime, session_.host, session_.stop, session_.out, global};
  if (!options_.topics.empty()) TRY(create_up_topics(task, local, options_.topics));
  if (options_.declared_file.empty()) return ExitCode::kOk;
  ApplyOptions apply{options_.declared_file};
  if (!gateway_.host.empty()) apply.registry = first.registry_url();
  return apply_file(task, local, apply);
}

Result<> LocalCluster::announce_gateway(Task& task) {
  const UpNode& first = children_.front();
  TRY(session_.out.say(
      task, fmt::format("http   {}  schema registry and records", first.registry_url())));
  if (!first.has_console) return {};
  TRY(session_.out.say(task, fmt::format("open   {}  the console", first.console_url())));
  if (!first.is_secure()) return {};
  TRY(session_.out.say(task, fmt::format("       log in as admin, with the password in {}{}",
                                         directory_, kClientFile)));
  if (!first.gateway_has_tls()) return {};
  return session_.out.say(
      task, fmt::format("       the browser warns unless it trusts {}/ca.pem", directory_));
}

std::string LocalCluster::ready_text() const {
  const auto address = [](const UpNode& child) { return child.address().text(); };
  if (options_.ready_format != "json") return joined(children_, "\n", address) + "\n";
  const UpNode& first = children_.front();
  const std::string directory = directory_.starts_with('/')
                                    ? directory_
                                    : session_.host.current_directory() + "/" +
                                          directory_.substr(directory_.starts_with("./") ? 2 : 0);
  const std::string fields = render(
      Fields{{"bootstrap servers", joined(children_, ",", address)},
             {"schema registry", text_or_null(first.registry_url())},
             {"console", text_or_null(first.console_url())},
             {"command config", text_or_null(first.is_secure() ? directory + kClientFile : "")},
             {"directory", directory},
             {"pid", session_.host.pid()}},
      Format::kJson);
  // A field cannot hold a table, so the nodes are inserted before the closing brace.
  return fmt::format("{},\"nodes\":{}}}\n", fields.substr(0, fields.rfind('}')),
                     trimmed(render(nodes_->addresses(), Format::kJson)));
}

Result<> LocalCluster::announce(Task& task, Instant started) {
  TRY(files_.write_ready_file(task, ready_text()));
  const std::string first = children_.front().address().text();
  const bool is_secure = children_.front().is_secure();
  const std::string flag = is_secure || first == fmt::format("127.0.0.1:{}", kFirstPort)
                               ? ""
                               : fmt::format(" -b {}", first);
  TRY(session_.out.say(
      task, fmt::format("ready in {} ms  data in {}{}", (session_.runtime.now() - started).ms(),
                        directory_, options_.ephemeral ? ", deleted on exit" : "")));
  if (!gateway_.host.empty()) TRY(announce_gateway(task));
  if (is_secure)
    TRY(session_.out.say(task, fmt::format("login  export {}={}{}", kCommandConfigVariable,
                                           directory_, kClientFile)));
  TRY(session_.out.say(task, fmt::format("try    taffrail produce hello -v ahoy{}", flag)));
  TRY(session_.out.say(task, fmt::format("then   taffrail consume hello{}", flag)));
  if (is_secure)
    TRY(session_.out.say(task, fmt::format("or     kcat -F {}/kcat.conf -L", directory_)));
  return session_.out.say(task, "Ctrl-C stops all nodes");
}

Result<ExitCode> LocalCluster::start_and_watch(Task& task, UpControl& control, Instant started) {
  TRY(nodes_->start_all(task, is_new_));
  Table table = nodes_->states(session_.out.format());
  if (!session_.out.json()) {
    // The last column would say "running" for every node.
    table.columns.pop_back();
    for (std::vector<Value>& row : table.rows) row.pop_back();
  }
  TRY(session_.out.table(task, table));
  TRY(wait_until_ready(task));
  TRY(wait_for_gateway(task));
  if (const ExitCode code = TRY(create_contents(task)); code != ExitCode::kOk) return code;
  // The brokers also start on a full disk.
  if (const Result<> listens = control.start(task); !listens)
    TRY(session_.out.note(task,
                          "`taffrail local` will not work: " + printable(listens.error().text())));
  TRY(announce(task, started));
  while (!nodes_->all_exited() && !session_.stop.wait(task, session_.runtime.now() + 200_ms) &&
         !task.cancelled()) {
    if (!TRY(nodes_->notice_ends(task))) continue;
    const std::string hint = fmt::format(
        "; `taffrail local start NODE --data {}` starts a node again", printable(directory_));
    TRY(session_.out.note(task, fmt::format("{} of {} nodes are still running{}", nodes_->alive(),
                                            children_.size(), nodes_->all_exited() ? "" : hint)));
  }
  return ExitCode::kOk;
}

Result<ExitCode> LocalCluster::run(Task& task) {
  const Instant started = session_.runtime.now();
  TRY(files_.start_cleaner(task));
  TRY(plan(task));
  // Only now is it certain that the ready file is not that of a running `up` of this cluster.
  TRY(files_.prepare_ready_file(task));
  if (children_.front().is_secure())
    client_.connection =
        TRY(cluster_options_of_file(task, session_, directory_ + kClientFile)).connection;
  for (UpNode& child : children_) plan_command(child);
  UpControl control(session_, nodes_.emplace(session_, children_, client_), directory_);
  const Result<ExitCode> code = start_and_watch(task, control, started);
  // A successor writes the same addresses, and only the JSON has a pid that tells the files apart.
  if (options_.ready_format == "json" || !control.has_successor(task))
    files_.remove_ready_file(task);
  control.stop(task);
  nodes_->stop_all(task);
  const bool is_ok = code ? *code == ExitCode::kOk
                          : session_.stop.is_set() && code.error().code == Errc::kCancelled;
  if (!is_ok) return code;
  return nodes_->has_failed() ? ExitCode::kUnhealthy : ExitCode::kOk;
}

/// Returns kUnhealthy if a node exited by itself.
Result<ExitCode> up(Task& task, Session& session, const Up& options) {
  if (UpFiles::is_cleaner(session.host)) return UpFiles::run_cleaner(task, session);
  if (options.nodes && (*options.nodes < 1 || *options.nodes > 100))
    return fail(Errc::kInvalid, "--nodes must be from 1 to 100");
  if (!note_on_unread_variables(session.host).empty())
    TRY(session.out.note(
        task, "`up` ignores the variables KAFKA_... that configure a broker; use --set"));
  std::string directory = options.data;
  if (options.ephemeral) directory = TRY(session.host.make_temporary_directory(task, "taffrail-"));
  UpFiles files(session, options.ready_file, options.ephemeral ? directory : "");
  Scope input;
  if (options.stop_with_input)
    session.runtime.spawn(input, "up/input", [&](Task& t) { stop_at_end_of_input(t, session); });
  const Result<ExitCode> code = LocalCluster(session, options, files, directory).run(task);
  input.cancel();
  input.join(task);
  files.finish(task);
  return code;
}

}  // namespace

void add_up(Subcommand root) {
  const Subcommand c = root.add("up", "Run a cluster on this machine");
  Up& o = c.runs(&up);
  c.option("--nodes", o.nodes, "Number of nodes (default: as many as the directory has, or 3)");
  c.option("--data", o.data, "Directory for the cluster's data")
      .shows_default()
      .completes(kFileNames);
  c.flag("--ephemeral", o.ephemeral, "Use a temporary directory, and delete it on exit")
      .excludes("--data");
  c.option(
      "--port", o.port,
      "Port of the first node; the others count up from it (default: 9092). 0 picks free ports");
  c.option("--gateway-port", o.gateway_port,
           "Port of the console, the schema registry and records over HTTP (default: 8081 if it is "
           "free and the first node has port 9092). 0 picks a free port");
  c.flag("--no-gateway", o.no_gateway, "Run only the brokers").excludes("--gateway-port");
  c.flag("--no-console", o.no_console, "Do not serve the console");
  c.flag("--console-read-only", o.console_read_only, "Refuse every change from the console");
  c.option(
       "--ready-file", o.ready_file,
       "Write the brokers' addresses to this file once the cluster is ready, and delete it on exit")
      .completes(kFileNames);
  c.option("--ready-format", o.ready_format,
           "Content of the ready file: a broker on each line, or JSON with every address")
      .one_of({"addresses", "json"})
      .shows_default()
      .needs("--ready-file");
  c.flag("--stop-with-input", o.stop_with_input, "Stop when standard input is closed");
  c.option("--set", o.set,
           "Override a setting of every node for this run: KEY=VALUE, such as "
           "topics.auto_create=false. May be repeated");
  c.option("--topic", o.topic_texts,
           "Create this topic unless it exists: NAME[:PARTITIONS[:REPLICAS[:CLEANUP_POLICY]]]. May "
           "be repeated");
  c.option("--apply", o.declared_file,
           "Apply this file, as `taffrail apply` does, before the cluster counts as ready")
      .not_empty("must name a file")
      .completes(kFileNames);
  c.flag("--secure", o.secure,
         "Use TLS, logins and access rules, and write a client.properties for the user admin");
  c.option("--shards", o.shards, "Number of threads of each node").range(1, 1024).shows_default();
  c.after_parsing([&o](Parsed& parsed) -> Result<> {
    if (o.stop_with_input && o.declared_file == "-")
      return fail(Errc::kInvalid, "--stop-with-input and --apply - both read standard input");
    o.set = TRY(read_up_settings(o.set, !o.no_gateway));
    o.topics = TRY(read_up_topics(o.topic_texts));
    parsed.invocation.winds_down = true;
    parsed.invocation.stack_bytes = schema::kStackBytes;
    return {};
  });
}

}  // namespace taffrail::cli
