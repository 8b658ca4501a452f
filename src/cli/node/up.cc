// taffrail up: a cluster on this machine. Each node is a child process with a directory of its own:
//
//   DIR/node-1/node.toml      its configuration, which `taffrail serve --config` also takes
//   DIR/node-1/data/          its data
//   DIR/node-1/taffrail.log   its log
//
// With --secure, the files of security/cluster_files.h lie beside them.
//
// The files are written once and then read, so that a cluster comes up again under its old
// addresses. A node that exits is reported and not restarted, so that users can try out failures.
//
// The first node runs the gateway. Its address is chosen at each start and passed in a variable, so
// that earlier versions can still read node.toml. Only a protected cluster stores it, because its
// client.properties names it.
#include <fmt/core.h>

#include <algorithm>
#include <deque>

#include "base/text/strings.h"
#include "cli/apply/apply.h"
#include "cli/client_options.h"
#include "cli/commands.h"
#include "cli/completion.h"
#include "cli/node/node_file.h"
#include "cli/security/cluster_files.h"
#include "cli/security/gateway_plan.h"
#include "client/metadata.h"
#include "node/startup/identity.h"
#include "schema/schema.h"

namespace taffrail::cli {
namespace {

struct Up {
  std::optional<int32_t> nodes;  ///< Absent: as many as the directory has, or 3.
  std::string data = "./taffrail-data";
  bool ephemeral = false;
  std::optional<uint16_t> port;  ///< The first node's; 9092 if absent, 0: free ones.
  std::string ready_file;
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
constexpr const char* kListener = "PLAINTEXT";
constexpr const char* kConsoleVariable = "TAFFRAIL_GATEWAY_CONSOLE";
constexpr size_t kLastLines = 10;
constexpr Duration kGatewayStartMax = 10_s;

struct Child {
  NodeConfig config;
  std::string directory;
  std::unique_ptr<Process> process;
  std::optional<ProcessExit> ended;
  bool is_secure() const { return !config.listeners.contains(kListener); }
  bool gateway_has_tls() const { return config.gateway.tls.value_or(is_secure()); }
  Endpoint address() const {
    return config.listeners.at(is_secure() ? kSecureListener : kListener).bind;
  }
  std::string log() const { return directory + "/taffrail.log"; }
  std::string file() const { return directory + "/node.toml"; }
};

class LocalCluster {
 public:
  LocalCluster(Session& session, const Up& options, std::string directory)
      : session_(session), options_(options), directory_(std::move(directory)) {}

  Result<ExitCode> run(Task& task);

 private:
  Result<> plan(Task& task);
  Result<bool> has_left(Task& task, const Child& child);
  Result<> plan_new(Task& task, int32_t count);
  Result<> write_files(Task& task);
  Result<> check_port(Task& task, uint16_t wanted);
  Result<Endpoint> find_gateway_address(Task& task, const Endpoint& wanted);
  Result<> plan_gateway_address(Task& task);
  Result<> wait_for_gateway(Task& task);
  Result<> start_all(Task& task);
  Result<> wait_until_ready(Task& task);
  Result<ExitCode> apply_declared_file(Task& task);
  Result<> announce_gateway(Task& task);
  Result<> announce(Task& task, Instant started);
  Result<bool> notice_ends(Task& task);
  void stop_all(Task& task);
  size_t alive() const;

  Session& session_;
  const Up& options_;
  std::string directory_;
  std::vector<Child> children_;
  client::ClusterOptions client_;  ///< Without addresses.
  Endpoint gateway_;               ///< Without a host: there is none.
  bool is_new_ = false;            ///< This run has made the files of all nodes.
  bool some_ended_ = false;
};

std::string what_ended(const ProcessExit& exit) {
  if (exit.signal != 0) return fmt::format("was killed by signal {}", exit.signal);
  return fmt::format("exited with status {}", exit.code);
}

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

// Whether it was decommissioned: such a node would refuse to start.
Result<bool> LocalCluster::has_left(Task& task, const Child& child) {
  const std::string& data = child.config.data_dirs.front();
  const std::string file = fmt::format(
      "{}{}/{}", data.starts_with('/') ? "" : child.directory + "/", data, kIdentityFile);
  if (!TRY(session_.host.path_exists(task, file))) return false;
  const auto identity =
      NodeIdentity::decode(TRY(session_.host.read_whole_file(task, file, 64_KiB)));
  return identity && identity->left;
}

Result<> LocalCluster::plan(Task& task) {
  int32_t found = 0;
  for (;; ++found) {
    Child child;
    child.directory = fmt::format("{}/node-{}", directory_, found + 1);
    if (!TRY(session_.host.path_exists(task, child.file()))) break;
    const std::string text = TRY(session_.host.read_whole_file(task, child.file(), 1_MiB));
    child.config = TRY(parse_node_file(text, child.file()));
    if (child.is_secure() && !child.config.listeners.contains(kSecureListener))
      return fail(Errc::kInvalid, fmt::format("{}: there is no listener {} or {}", child.file(),
                                              kListener, kSecureListener));
    if (options_.secure && !child.is_secure())
      return fail(Errc::kInvalid,
                  fmt::format("{} holds a cluster that is not protected; leave --secure out, or "
                              "choose another directory with --data",
                              directory_));
    if (TRY(has_left(task, child)))
      TRY(session_.out.note(task, fmt::format("node {} has left the cluster, and is not started",
                                              child.config.id.value)));
    else
      children_.push_back(std::move(child));
  }
  if (found > 0 && children_.empty())
    return fail(Errc::kInvalid, fmt::format("all nodes in {} have left their cluster", directory_));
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
  for (const Child& child : children_) TRY(check_port(task, child.address().port));
  return plan_gateway_address(task);
}

/// `wanted` if it is free and no node is going to use it. Port 0 stands for any such port.
Result<Endpoint> LocalCluster::find_gateway_address(Task& task, const Endpoint& wanted) {
  for (std::vector<std::unique_ptr<Listener>> held;;) {
    held.push_back(TRY(session_.runtime.net().listen(task, wanted)));
    const uint16_t port = held.back()->local().port;
    if (std::ranges::none_of(children_, [&](const Child& child) {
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
  const Child& first = children_.front();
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
    Child& child = children_.emplace_back();
    child.directory = fmt::format("{}/node-{}", directory_, i + 1);
    NodeConfig& config = child.config;
    config.id = BrokerId(i + 1);
    config.data_dirs = {"data"};
    config.shards = options_.shards;
    if (options_.ephemeral) config.queues.stop_max = {};  // Its jobs are deleted at the stop.
    const auto port = static_cast<uint16_t>(first == 0 ? 0 : first + i);
    config.listeners[options_.secure ? kSecureListener : kListener].bind = TRY(choose(port));
    config.internal.bind =
        TRY(choose(first == 0 ? uint16_t{0} : static_cast<uint16_t>(port + kInternalAbove)));
  }
  std::vector<Endpoint> seeds;
  for (const Child& child : children_) seeds.push_back(child.config.internal.bind);
  for (Child& child : children_) child.config.seeds = seeds;
  TRY(plan_gateway_address(task));
  if (options_.secure) children_.front().config.gateway.bind = gateway_;
  is_new_ = true;
  return write_files(task);
}

Result<> LocalCluster::write_files(Task& task) {
  if (options_.secure) {
    std::vector<NodeFiles> nodes;
    for (const Child& child : children_) nodes.push_back({child.directory, child.config});
    return write_secure_cluster(task, session_, directory_, nodes, kCertificateDays);
  }
  for (const Child& child : children_) {
    TRY(session_.host.make_directories(task, child.directory));
    TRY(session_.host.write_file_atomically(task, child.file(), write_node_file(child.config)));
  }
  return {};
}

Result<> LocalCluster::start_all(Task& task) {
  Table table{{"NODE", "PID", "ADDRESS", "DIRECTORY"}, {}};
  for (Child& child : children_) {
    ProcessOptions process;
    process.arguments = {session_.host.executable(),
                         "serve",
                         "--config",
                         child.file(),
                         "--stop-with-input",
                         fmt::format("--nodes-on-machine={}", children_.size())};
    if (is_new_) process.arguments.emplace_back("--new-cluster");
    // An empty variable leaves the setting of node.toml in force.
    const bool is_first = &child == &children_.front();
    process.environment = {{"TAFFRAIL_GATEWAY_BIND", options_.no_gateway ? "off"
                                                     : is_first          ? gateway_.text()
                                                                         : ""}};
    if (options_.no_console) process.environment.emplace_back(kConsoleVariable, "false");
    if (options_.console_read_only)
      process.environment.emplace_back("TAFFRAIL_GATEWAY_CONSOLE_READ_ONLY", "true");
    process.output_file = child.log();
    process.input_ends_with_us = true;
    child.process = TRY(session_.host.start(task, process));
    table.rows.push_back({int64_t{child.config.id.value}, child.process->pid(),
                          child.address().text(), child.directory});
  }
  return session_.out.table(task, table);
}

size_t LocalCluster::alive() const {
  size_t n = 0;
  for (const Child& child : children_)
    if (child.process && !child.ended) ++n;
  return n;
}

// Reports the children that exited since the last call, and returns whether there were any.
Result<bool> LocalCluster::notice_ends(Task& task) {
  bool any = false;
  for (Child& child : children_) {
    if (child.ended) continue;
    child.ended = child.process->poll();
    if (!child.ended) continue;
    any = true;
    if (*child.ended == ProcessExit{} && TRY(has_left(task, child))) {
      TRY(session_.out.note(
          task, fmt::format("node {} has left the cluster and exited", child.config.id.value)));
      continue;
    }
    some_ended_ = true;
    TRY(session_.out.note(task,
                          fmt::format("node {} {}. The last lines of {}:", child.config.id.value,
                                      what_ended(*child.ended), child.log())));
    const auto log = session_.host.read_whole_file(task, child.log(), 64_MiB);
    std::deque<std::string_view> last;
    for (std::string_view rest = log ? std::string_view(*log) : std::string_view();
         !rest.empty();) {
      const size_t end = std::min(rest.find('\n'), rest.size());
      last.push_back(rest.substr(0, end));
      if (last.size() > kLastLines) last.pop_front();
      rest.remove_prefix(std::min(end + 1, rest.size()));
    }
    for (const std::string_view line : last) TRY(session_.out.note(task, "  | " + printable(line)));
  }
  return any;
}

Result<> LocalCluster::wait_until_ready(Task& task) {
  client::ClusterOptions options = client_;
  for (const Child& child : children_) options.bootstrap.push_back(child.address());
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
    const auto ended = notice_ends(task);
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
    gateway_ = {};
    return session_.out.note(task, "the gateway has not started; see " + children_.front().log());
  }
  return {};
}

// The user's flags and variables may name another cluster, so none of their addresses is used.
Result<ExitCode> LocalCluster::apply_declared_file(Task& task) {
  const Child& first = children_.front();
  GlobalOptions global = session_.global;
  global.bootstrap = first.address().text();
  global.bootstrap_is_default = false;
  global.command_config = first.is_secure() ? directory_ + kClientFile : "";
  Session local{session_.runtime, session_.host, session_.stop, session_.out, global};
  ApplyOptions apply{options_.declared_file};
  if (!gateway_.host.empty()) apply.registry = gateway_url(gateway_, first.gateway_has_tls());
  return apply_file(task, local, apply);
}

Result<> LocalCluster::announce_gateway(Task& task) {
  const Child& first = children_.front();
  const bool has_tls = first.gateway_has_tls();
  const std::string url = gateway_url(gateway_, has_tls);
  TRY(session_.out.say(task, fmt::format("http   {}  schema registry and records", url)));
  const std::string variable = session_.host.environment(kConsoleVariable).value_or("");
  const bool has_console = variable.empty() ? first.config.gateway.console : variable == "true";
  if (options_.no_console || !has_console) return {};
  TRY(session_.out.say(task, fmt::format("open   {}/console/  the console", url)));
  if (!first.is_secure()) return {};
  TRY(session_.out.say(task, fmt::format("       log in as admin, with the password in {}{}",
                                         directory_, kClientFile)));
  if (!has_tls) return {};
  return session_.out.say(
      task, fmt::format("       the browser warns unless it trusts {}/ca.pem", directory_));
}

Result<> LocalCluster::announce(Task& task, Instant started) {
  std::string addresses;
  for (const Child& child : children_) addresses += child.address().text() + "\n";
  if (!options_.ready_file.empty())
    TRY(session_.host.write_file_atomically(task, options_.ready_file, addresses));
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

void LocalCluster::stop_all(Task& task) {
  for (const Child& child : children_)
    if (child.process && !child.ended) (void)child.process->send(Signal::kTerminate);
  // A node's gateway waits for running jobs, and then the node does.
  const Instant deadline = session_.runtime.now() + 30_s;
  for (Child& child : children_) {
    if (!child.process || child.ended) continue;
    auto ended = child.process->wait(task, deadline + child.config.queues.stop_max);
    if (!ended) {
      (void)child.process->send(Signal::kKill);
      ended = child.process->wait(task);
    }
    if (ended) child.ended = *ended;
  }
}

Result<ExitCode> LocalCluster::run(Task& task) {
  const Instant started = session_.runtime.now();
  TRY(plan(task));
  if (children_.front().is_secure())
    client_.connection =
        TRY(cluster_options_of_file(task, session_, directory_ + kClientFile)).connection;
  Result<> going = start_all(task);
  if (going) going = wait_until_ready(task);
  if (going) going = wait_for_gateway(task);
  if (going && !options_.declared_file.empty()) {
    const Result<ExitCode> applied = apply_declared_file(task);
    if (!applied || *applied != ExitCode::kOk) {
      stop_all(task);
      return applied;
    }
  }
  if (going) going = announce(task, started);
  while (going && alive() > 0 && !session_.stop.is_set()) {
    const Result<> stopped = session_.stop.wait(task, session_.runtime.now() + 200_ms);
    if (!stopped && stopped.error().code == Errc::kCancelled) break;
    if (stopped) break;
    const auto ended = notice_ends(task);
    if (!ended)
      going = std::unexpected(ended.error());
    else if (*ended)
      going = session_.out.note(
          task, fmt::format("{} of {} nodes are still running; nodes are not restarted", alive(),
                            children_.size()));
  }
  stop_all(task);
  if (!going && !(session_.stop.is_set() && going.error().code == Errc::kCancelled))
    return std::unexpected(going.error());
  return some_ended_ ? ExitCode::kUnhealthy : ExitCode::kOk;
}

/// Returns kUnhealthy if a node exited by itself.
Result<ExitCode> up(Task& task, Session& session, const Up& options) {
  if (options.nodes && (*options.nodes < 1 || *options.nodes > 100))
    return fail(Errc::kInvalid, "--nodes must be from 1 to 100");
  std::string directory = options.data;
  if (options.ephemeral) directory = TRY(session.host.make_temporary_directory(task, "taffrail-"));
  const Result<ExitCode> code = LocalCluster(session, options, directory).run(task);
  if (options.ephemeral) {
    const Result<> removed = session.host.remove_tree(task, directory);
    if (!removed)
      TRY(session.out.note(task, "could not delete " + directory + ": " + removed.error().text()));
  }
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
  c.option("--ready-file", o.ready_file,
           "Write the brokers' addresses to this file once the cluster is ready")
      .completes(kFileNames);
  c.option("--apply", o.declared_file,
           "Apply this file, as `taffrail apply` does, before the cluster counts as ready")
      .not_empty("must name a file")
      .completes(kFileNames);
  c.flag("--secure", o.secure,
         "Use TLS, logins and access rules, and write a client.properties for the user admin");
  c.option("--shards", o.shards, "Number of threads of each node").range(1, 1024).shows_default();
  c.after_parsing([](Parsed& parsed) -> Result<> {
    parsed.invocation.winds_down = true;
    parsed.invocation.stack_bytes = schema::kStackBytes;
    return {};
  });
}

}  // namespace taffrail::cli
