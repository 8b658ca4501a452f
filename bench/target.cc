#include "target.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <utility>

#include "wire.h"

namespace taffrail::bench {

void wait_until_idle(const Setup& setup) {
  constexpr double kWindow = 0.3;
  if (setup.beside == 0) return ::sync();
  std::vector<pid_t> brokers;
  for (const uint16_t port : ask_brokers(setup.beside)) brokers.push_back(listener_at(port));
  const auto mean_cpu = [&] {
    double all = 0;
    for (const pid_t pid : brokers) all += cpu_of(pid);
    return all / static_cast<double>(brokers.size());
  };
  for (const double until = now() + 20; now() < until;) {
    const double before = mean_cpu();
    sleep_until(now() + kWindow);
    if (mean_cpu() - before < 0.1 * kWindow) break;
  }
  ::sync();  // By now Kafka has removed the last run's topic, which need not be written.
}

Cluster Cluster::taffrail(const Setup& setup, int nodes, const std::vector<std::string>& settings,
                          bool on_all_cores) {
  std::vector<std::string> all{"node.shards=1"};
  all.insert(all.end(), settings.begin(), settings.end());
  // One broker has a core of its own; three share all there are.
  return found(setup, nodes, all, nodes == 1 && !on_all_cores);
}

Cluster Cluster::with_defaults(const Setup& setup, int nodes, std::vector<std::string> settings) {
  wait_until_idle(setup);
  settings.emplace_back("groups.first_wait_ms=1");
  return found(setup, nodes, settings, /*pinned=*/false);
}

Cluster Cluster::found(const Setup& setup, int nodes, const std::vector<std::string>& settings,
                       bool pinned) {
  Cluster c;
  c.pinned_ = pinned;
  c.directory_ = setup.scratch + "/brokers";
  remove_tree(c.directory_);
  std::filesystem::create_directories(c.directory_);
  std::vector<uint16_t> internal;
  std::string seeds;
  for (int i = 0; i < nodes; ++i) {
    internal.push_back(free_port());
    seeds += fmt::format("{}127.0.0.1:{}", i == 0 ? "" : ",", internal.back());
  }
  c.shared_arguments_ = {setup.broker, "serve", "--set", "cluster.seeds=" + seeds};
  for (const std::string& s : settings)
    c.shared_arguments_.insert(c.shared_arguments_.end(), {"--set", s});
  c.started_ = now();
  for (const uint16_t port : internal) c.add_node(port);
  return c;
}

void Cluster::add_node() { add_node(free_port()); }

void Cluster::add_node(uint16_t internal_port) {
  const size_t id = nodes_.size() + 1;
  ports_.push_back(free_port());
  Node& node = nodes_.emplace_back();
  node.log = fmt::format("{}/{}.txt", directory_, id);
  node.arguments = shared_arguments_;
  for (const std::string& s :
       {fmt::format("node.id={}", id), fmt::format("node.data={}/{}", directory_, id),
        fmt::format("internal.bind=127.0.0.1:{}", internal_port),
        fmt::format("listen.PLAINTEXT.bind=127.0.0.1:{}", ports_.back())})
    node.arguments.insert(node.arguments.end(), {"--set", s});
  start(id - 1);
}

Cluster Cluster::ceiling(const Setup& setup, const std::vector<std::string>& options,
                         int followers) {
  Cluster c;
  c.ceiling_ = true;
  c.pinned_ = followers == 0;
  // A ring stays from run to run: written once, as a log that was in use for a while.
  c.directory_ = fmt::format("{}/ceiling-of-{}", setup.scratch, followers + 1);
  for (int i = 0; i <= followers; ++i) {
    const std::string directory = fmt::format("{}/{}", c.directory_, i);
    std::filesystem::create_directories(directory);
    const uint16_t port = free_port();
    Node& node = c.nodes_.emplace_back();
    node.log = directory + ".txt";
    node.arguments = {setup.ceiling, fmt::format("--port={}", port), "--dir=" + directory};
    node.arguments.insert(node.arguments.end(), options.begin(), options.end());
    if (i == 0) {
      c.ports_.push_back(port);
    } else {
      node.arguments.emplace_back("--follow");
      c.nodes_[0].arguments.push_back(fmt::format("--follower={}", port));
    }
  }
  c.started_ = now();
  for (size_t i = 0; i < c.nodes_.size(); ++i) c.start(i);
  return c;
}

Cluster Cluster::beside(const Setup& setup, bool tls) {
  Cluster c;
  c.control_ = setup.beside_control;
  use_tls_at(setup.beside, tls);
  c.ports_ = ask_brokers(setup.beside);
  for (const uint16_t port : c.ports_) use_tls_at(port, tls);
  for (const uint16_t port : c.ports_) c.beside_.push_back(listener_at(port));
  c.topic_ = fmt::format("{}{}-{:.0f}", kBesideTopic, ::getpid(), now() * 1e3);
  return c;
}

Cluster::~Cluster() {
  if (!beside_.empty()) delete_topic(ports_.front(), topic_);
  for (const uint16_t port : ports_) use_tls_at(port, false);
  nodes_.clear();
  if (directory_.empty()) return;
  if (ceiling_)
    for (const std::string& file : files_below(directory_, ".new")) remove_tree(file);
  else
    remove_tree(directory_);
}

void Cluster::start(size_t node) {
  Node& n = nodes_[node];
  n.process = std::make_unique<Child>(n.arguments, n.log, pinned_);
}

void Cluster::control(const std::string& verb, uint16_t port) const {
  Child child({control_, verb, std::to_string(port)}, "/dev/null", /*pinned=*/false);
  std::optional<int> status;
  for (const double until = now() + 10; !status && now() < until; sleep_until(now() + 0.001))
    status = child.poll();
  if (status != 0) die(fmt::format("`{} {} {}` did not succeed within 10 s", control_, verb, port));
}

void Cluster::kill(uint16_t port) {
  if (is_beside()) return control("kill", port);
  for (size_t i = 0; i < ports_.size(); ++i)
    if (ports_[i] == port) nodes_[i].process->kill();
}

void Cluster::start_again(uint16_t port) {
  if (is_beside()) return control("start", port);
  for (size_t i = 0; i < ports_.size(); ++i)
    if (ports_[i] == port) start(i);
}

double Cluster::sum(double (*of)(pid_t)) const {
  double all = 0;
  for (const Node& n : nodes_) all += of(n.process->pid());
  for (const pid_t pid : beside_) all += of(pid);
  return all;
}
double Cluster::cpu() const { return sum(cpu_of); }
double Cluster::rss() const { return sum(rss_of); }
double Cluster::rss_peak() const { return sum(rss_peak_of); }
double Cluster::written() const { return sum(written_by); }

void Cluster::wait_in_segments() const {
  if (ceiling_ || !beside_.empty()) return;
  std::vector<std::string> files;
  for (double size = -1;; sleep_until(now() + 0.1)) {
    files = files_below(directory_, ".log");
    const double before = std::exchange(size, size_of(files));
    if (size == before) break;
  }
  for (const std::string& f : files) {
    const int fd = ::open(f.c_str(), O_RDONLY | O_CLOEXEC);
    if (fd < 0) continue;
    ::fdatasync(fd);
    ::close(fd);
  }
}

Stretch::Stretch(const Cluster& cluster)
    : cluster_(cluster),
      before_(read_counters()),
      own_(own_cpu()),
      brokers_(cluster.cpu()),
      begin_(now()) {}

Stretch::Cost Stretch::end() const {
  Cost c;
  c.seconds = now() - begin_;
  c.brokers = cluster_.cpu() - brokers_;
  const double own = own_cpu() - own_;
  const Counters after = read_counters();
  const double kernel = after.kernel - before_.kernel;
  c.cpu = c.brokers + kernel;
  c.machine = after.busy - before_.busy - own;
  c.others = std::max(0.0, c.machine - c.cpu) / c.seconds;
  c.flushes = after.flushes - before_.flushes;
  return c;
}

}  // namespace taffrail::bench
