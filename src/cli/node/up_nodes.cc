#include "cli/node/up_nodes.h"

#include <fmt/core.h>

#include <algorithm>
#include <deque>

#include "base/text/strings.h"
#include "cli/security/gateway_plan.h"
#include "node/startup/identity.h"

namespace taffrail::cli {
namespace {

constexpr size_t kLastLines = 10;

// SIGINT and SIGTERM end a node that has not installed its handlers yet.
bool is_crash(const ProcessExit& exit) {
  constexpr int kInterrupt = 2, kKill = 9, kTerminate = 15;
  return exit.signal != 0 && exit.signal != kInterrupt && exit.signal != kKill &&
         exit.signal != kTerminate;
}

std::string what_ended(const ProcessExit& exit) {
  if (exit.signal != 0) return fmt::format("was killed by signal {}", exit.signal);
  return fmt::format("exited with status {}", exit.code);
}

}  // namespace

std::string UpNode::registry_url() const {
  return gateway.host.empty() ? "" : gateway_url(gateway, gateway_has_tls());
}

std::string UpNode::console_url() const {
  return gateway.host.empty() || !has_console ? "" : registry_url() + "/console/";
}

std::string UpNode::metrics_url() const {
  return config.http.port == 0 ? ""
                               : gateway_url(config.http, config.security.http_tls) + "/metrics";
}

Result<bool> UpNode::has_left(Task& task, Host& host) const {
  const std::string& data = config.data_dirs.front();
  const std::string path =
      fmt::format("{}{}/{}", data.starts_with('/') ? "" : directory + "/", data, kIdentityFile);
  if (!TRY(host.path_exists(task, path))) return false;
  const auto identity = NodeIdentity::decode(TRY(host.read_whole_file(task, path, 64_KiB)));
  return identity && identity->left;
}

UpNodes::UpNodes(Session& session, const std::vector<UpNode>& nodes, client::ClusterOptions login)
    : session_(session), login_(std::move(login)) {
  for (const UpNode& node : nodes) children_.push_back({&node});
}

Result<> UpNodes::start_all(Task& task, bool is_new_cluster) {
  for (Child& child : children_) {
    ProcessOptions command = child.node->command;
    if (is_new_cluster) command.arguments.emplace_back("--new-cluster");
    child.process = TRY(session_.host.start(task, command));
    child.state = State::kRunning;
  }
  return {};
}

void UpNodes::Child::tell_to_end(Signal signal) {
  // A second SIGTERM would cut an orderly stop short.
  const bool was_told = std::exchange(state, State::kToldToEnd) == State::kToldToEnd;
  if (!was_told || signal == Signal::kKill) (void)process->send(signal);
  (void)process->send(Signal::kResume);
}

void UpNodes::stop_all(Task& task) {
  for (Child& child : children_)
    if (child.is_alive()) child.tell_to_end(Signal::kTerminate);
  // A node's gateway waits for running jobs, and then the node does.
  const Instant deadline = session_.runtime.now() + 30_s;
  for (Child& child : children_) {
    if (child.state == State::kExited) continue;
    if (const auto ended =
            child.process->wait(task, deadline + child.node->config.queues.stop_max)) {
      if (is_crash(*ended)) (void)note_end(task, *child.node, *ended);
      continue;
    }
    (void)session_.out.note(task, fmt::format("node {} has not stopped in time, and is killed",
                                              child.node->config.id.value));
    child.tell_to_end(Signal::kKill);
    (void)child.process->wait(task);
  }
}

Result<std::vector<UpNodes::Child*>> UpNodes::choose(UpAction action,
                                                     const std::vector<int32_t>& ids) {
  std::vector<Child*> chosen;
  for (const int32_t id : ids) {
    const auto child = std::ranges::find(children_, id, &Child::id);
    if (child == children_.end())
      return fail(Errc::kNotFound, fmt::format("there is no node {}; the cluster has {}", id,
                                               joined(children_, ", ", &Child::id)));
    const bool is_paused = child->state == State::kPaused && child->is_alive();
    if ((action == UpAction::kPause || action == UpAction::kResume) && !is_paused && !child->runs())
      return fail(Errc::kInvalid,
                  fmt::format("node {0} is not running; use `taffrail local start {0}`", id));
    if (action == UpAction::kStart && is_paused)
      return fail(Errc::kInvalid,
                  fmt::format("node {0} is paused; use `taffrail local resume {0}`", id));
    chosen.push_back(&*child);
  }
  return chosen;
}

Result<> UpNodes::act(Task& task, UpAction action, const std::vector<int32_t>& ids,
                      Instant deadline) {
  if (action == UpAction::kShow) return {};
  const Result<Mutex::Lock> lock = acting_.lock(task, deadline);
  if (!lock) return fail(lock.error().code, "an earlier `taffrail local` has not finished");
  TRY(notice_ends(task));
  const std::vector<Child*> chosen = TRY(choose(action, ids));
  for (Child* child : chosen) {
    if (action == UpAction::kPause || action == UpAction::kResume) {
      TRY(child->process->send(action == UpAction::kPause ? Signal::kPause : Signal::kResume));
      child->state = action == UpAction::kPause ? State::kPaused : State::kRunning;
    } else if (action != UpAction::kStart && child->state != State::kExited) {
      child->tell_to_end(action == UpAction::kKill ? Signal::kKill : Signal::kTerminate);
    }
  }
  for (Child* child : chosen) {
    if (child->state != State::kToldToEnd) continue;
    const auto ended = child->process->wait(task, deadline);
    if (!ended)
      return fail(ended.error().code, fmt::format("node {} is still stopping", child->id()));
    if (!is_crash(*ended)) continue;
    child->state = State::kExited;
    TRY(note_end(task, *child->node, *ended));
    return fail(Errc::kIo, fmt::format("node {} {}; see {}", child->id(), what_ended(*ended),
                                       child->node->log()));
  }
  if (action != UpAction::kStart && action != UpAction::kRestart) return {};
  return start_again(task, chosen, deadline);
}

bool UpNodes::serves(Task& task, const UpNode& node, Instant deadline) {
  // A new client knows no other broker that it could ask instead.
  client::ClusterOptions options = login_;
  options.bootstrap = {node.address()};
  client::Cluster cluster(session_.runtime, options);
  const bool has_joined = cluster.refresh(task, {}, deadline) &&
                          cluster.controller() != kNoBroker &&
                          std::ranges::all_of(children_, [&](const Child& each) {
                            return !each.runs() || cluster.brokers().contains(each.node->config.id);
                          });
  cluster.close(task);
  return has_joined && (node.gateway.host.empty() ||
                        session_.runtime.net().connect(task, node.gateway, deadline));
}

Result<> UpNodes::start_again(Task& task, const std::vector<Child*>& chosen, Instant deadline) {
  Runtime& runtime = session_.runtime;
  for (Child* child : chosen) {
    if (child->is_alive()) continue;
    child->process = TRY(session_.host.start(task, child->node->command));
    child->state = State::kRunning;
  }
  // A node that was started without a majority begins to serve now too.
  for (const Child& child : children_) {
    while (child.runs() && has_majority() &&
           !serves(task, *child.node, std::min(deadline, runtime.now() + 2_s))) {
      TRY(runtime.sleep_for(task, 20_ms));
      if (runtime.now() >= deadline)
        return fail(Errc::kTimedOut, fmt::format("the started nodes are not ready yet; see {}",
                                                 chosen.front()->node->log()));
    }
  }
  for (const Child* child : chosen)
    if (const std::optional<ProcessExit> exit = child->process->poll())
      return fail(Errc::kIo, fmt::format("node {} {}; see {}", child->id(), what_ended(*exit),
                                         child->node->log()));
  return {};
}

Result<> UpNodes::note_end(Task& task, const UpNode& node, ProcessExit exit) {
  if (exit == ProcessExit{} && TRY(node.has_left(task, session_.host)))
    return session_.out.note(
        task, fmt::format("node {} has left the cluster and exited", node.config.id.value));
  has_failed_ = true;
  TRY(session_.out.note(task, fmt::format("node {} {}. The last lines of {}:", node.config.id.value,
                                          what_ended(exit), node.log())));
  const std::string log = session_.host.read_whole_file(task, node.log(), 64_MiB).value_or("");
  std::deque<std::string_view> last;
  for (std::string_view rest = log; !rest.empty();) {
    const size_t end = std::min(rest.find('\n'), rest.size());
    last.push_back(rest.substr(0, end));
    if (last.size() > kLastLines) last.pop_front();
    rest.remove_prefix(std::min(end + 1, rest.size()));
  }
  for (const std::string_view line : last) TRY(session_.out.note(task, "  | " + printable(line)));
  return {};
}

Result<bool> UpNodes::notice_ends(Task& task) {
  bool any = false;
  for (Child& child : children_) {
    if (child.state == State::kExited || child.state == State::kToldToEnd || child.is_alive())
      continue;
    child.state = State::kExited;
    any = true;
    TRY(note_end(task, *child.node, *child.process->poll()));
  }
  return any;
}

size_t UpNodes::alive() const {
  return static_cast<size_t>(std::ranges::count_if(children_, &Child::is_alive));
}

bool UpNodes::has_majority() const {
  return 2 * std::ranges::count_if(children_, &Child::runs) > std::ssize(children_);
}

bool UpNodes::all_exited() const {
  return !acting_.is_held() &&
         std::ranges::count(children_, State::kExited, &Child::state) == std::ssize(children_);
}

Table UpNodes::addresses() const {
  Table table{{"NODE", "ADDRESS", "INTERNAL", "SCHEMA REGISTRY", "CONSOLE", "METRICS"}, {}};
  for (const Child& child : children_) {
    const UpNode& node = *child.node;
    table.rows.push_back({int64_t{child.id()}, node.address().text(),
                          node.config.internal.bind.text(), text_or_null(node.registry_url()),
                          text_or_null(node.console_url()), text_or_null(node.metrics_url())});
  }
  return table;
}

Table UpNodes::states(Format format) const {
  Table table{{"NODE", "PID", "ADDRESS", "DIRECTORY", "STATE"}, {}};
  for (const Child& child : children_) {
    const bool is_alive = child.is_alive();
    const std::string state = !is_alive                          ? "stopped"
                              : child.state == State::kPaused    ? "paused"
                              : child.state == State::kToldToEnd ? "stopping"
                                                                 : "running";
    table.rows.push_back({int64_t{child.id()}, is_alive ? Value(child.process->pid()) : Value(),
                          child.node->address().text(), child.node->directory, state});
  }
  if (format != Format::kJson) return table;
  const Table more = addresses();
  for (size_t column = 2; column < more.columns.size(); ++column) {
    table.columns.push_back(more.columns[column]);
    for (size_t i = 0; i < more.rows.size(); ++i) table.rows[i].push_back(more.rows[i][column]);
  }
  return table;
}

}  // namespace taffrail::cli
