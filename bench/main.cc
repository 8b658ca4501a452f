// taffrail-bench: runs workloads against brokers of this tree and against the ceiling in turn, and
// prints both. What `taffrail bench` starts; bench/README.md tells what the figures
// mean.
#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <filesystem>

#include "probes.h"
#include "stores.h"
#include "wire.h"
#include "workloads.h"

namespace taffrail::bench {
namespace {

struct Options {
  std::vector<std::string> workloads;
  int pairs = 5;
  std::string data;
  std::string broker;
  std::string baseline;
  std::string beside;
  std::string beside_control;
  std::string kafka_libs;
  int64_t records = Setup().records;
  int64_t rate = 0;
  /// A workload begins no further pair that would probably end later than this; 0: no limit.
  int seconds = 0;
  bool json = false;
};

int usage() {
  fmt::print(stderr,
             "usage: taffrail bench WORKLOAD... [--pairs=5] [--data=DIR] [--beside=HOST:PORT] "
             "[--beside-control=PROGRAM] [--baseline=PROGRAM] [--kafka-libs=DIR] [--records=N] "
             "[--rate=N] [-o json]\n\n"
             "workloads: all");
  for (const Workload& w : all_workloads()) fmt::print(stderr, ", {}", w.name);
  fmt::print(stderr, "\n");
  return 2;
}

uint16_t local_port(const std::string& address) {
  const size_t colon = address.find(':');
  const std::string host = address.substr(0, colon);
  const int port = colon == std::string::npos ? 9092 : std::atoi(address.c_str() + colon + 1);
  if ((host != "localhost" && host != "127.0.0.1") || port < 1 || port > 65535)
    die("--beside is localhost:PORT or 127.0.0.1:PORT, because both sides need the same machine");
  return static_cast<uint16_t>(port);
}

/// The workload with `setup.baseline` in the place of its ceilings.
Workload against_baseline(Workload w, int pairs) {
  w.against = "baseline";
  w.runs_max = pairs;
  w.second.reset();
  std::erase_if(w.targets, [](const Target& t) { return t.ratio; });
  w.ceiling = [run = w.ours](Setup setup, double& others) {
    setup.broker = setup.baseline;
    return run(setup, others);
  };
  return w;
}

Measured measure(const Workload& w, const Setup& setup, int pairs, int seconds) {
  const double deadline = now() + seconds;
  Measured m{w.name, w.what, w.targets, {}, 0};
  m.against = w.against;
  const auto& other = setup.beside != 0 ? w.beside : w.ceiling;
  if (setup.beside != 0) {
    m.against = "beside";
    m.targets = w.beside_targets;
    double uncounted = 0;
    (w.warm_up ? w.warm_up : other)(setup, uncounted);  // A JVM compiles during its first run.
  }
  const bool shown = ::isatty(2) != 0;
  const double begin = now();
  for (int i = 0; i < std::min(pairs, w.runs_max); ++i) {
    if (seconds > 0 && i > 0 && now() + (now() - begin) / i > deadline) break;
    if (shown)
      fmt::print(stderr, "\r\033[K{} {} of {}", w.name, i + 1, std::min(pairs, w.runs_max));
    // The order is reversed in every other pair, so that no side profits from its place.
    Values ours, ceiling, second;
    const bool has_second = w.second && setup.beside == 0;
    if (i % 2 == 0 && has_second) second = w.second->run(setup, m.others);
    if (i % 2 == 1 && other) ceiling = other(setup, m.others);
    ours = w.ours(setup, m.others);
    if (i % 2 == 0 && other) ceiling = other(setup, m.others);
    if (i % 2 == 1 && has_second) second = w.second->run(setup, m.others);
    if (has_second) {
      add_variant(ours, w.second->name, ours, w.second->figures);
      add_variant(ceiling, w.second->name, second, w.second->figures);
    }
    m.add(ours, ceiling);
  }
  if (shown) fmt::print(stderr, "\r\033[K");
  return m;
}

bool has_mirror_maker(const std::string& libs) {
  std::error_code ignored;
  for (const auto& jar : std::filesystem::directory_iterator(libs, ignored))
    if (jar.path().filename().string().starts_with("connect-mirror-")) return true;
  return false;
}

/// Empty if a name is unknown.
std::vector<Workload> choose(const Options& options) {
  const std::vector<Workload> known = all_workloads();
  std::vector<Workload> chosen;
  // Asked only for these workloads, because --beside can also name a registry or a TLS listener.
  const auto has_other_size = [&](const Workload& w) {
    return !options.beside.empty() && w.beside_brokers != 0 &&
           std::ssize(ask_brokers(local_port(options.beside))) != w.beside_brokers;
  };
  const auto lacks_control = [&](const Workload& w) {
    return !options.beside.empty() && w.kills_brokers && options.beside_control.empty();
  };
  for (const std::string& name : options.workloads) {
    if (name == "all") {
      chosen = known;
      // One listener speaks either TLS or plain text, and a broker is not a schema registry.
      if (!options.beside.empty())
        std::erase_if(chosen, [&](const auto& w) {
          return !w.beside || has_other_size(w) || w.name.ends_with("-tls") ||
                 w.name.starts_with("registry-") || lacks_control(w);
        });
      if (options.kafka_libs.empty() &&
          std::erase_if(chosen, [](const auto& w) { return w.needs_kafka_tools; }) > 0)
        fmt::print(stderr, "the workloads of Kafka's tools are left out: they need --kafka-libs\n");
      if (!has_mirror_maker(options.kafka_libs) &&
          std::erase_if(chosen, [](const auto& w) { return w.name.ends_with("-mm2"); }) > 0)
        fmt::print(stderr, "MirrorMaker is left out: --kafka-libs lacks connect-mirror\n");
      if (!has_weed() && std::erase_if(chosen, [](const auto& w) { return w.needs_weed; }) > 0)
        fmt::print(stderr, "the workloads of SeaweedFS are left out: `weed` is not on the PATH\n");
      continue;
    }
    const auto at =
        std::find_if(known.begin(), known.end(), [&](const Workload& w) { return w.name == name; });
    if (at == known.end()) {
      fmt::print(stderr, "there is no workload {}\n", name);
      return {};
    }
    if (!options.beside.empty() && !at->beside) die(name + " does not run with --beside");
    if (has_other_size(*at))
      die(fmt::format("{} needs a cluster of exactly {} at --beside", name, at->beside_brokers));
    if (lacks_control(*at))
      die(name + " kills a broker: name a program for that with --beside-control");
    if (at->needs_kafka_tools && options.kafka_libs.empty())
      die(name + " runs Kafka's tools: name the directory of their jars with --kafka-libs");
    if (at->needs_weed && !has_weed()) die(name + " starts SeaweedFS: put `weed` on the PATH");
    chosen.push_back(*at);
  }
  if (!options.baseline.empty())
    for (Workload& w : chosen) w = against_baseline(w, options.pairs);
  return chosen;
}

int run(const Options& options) {
  if (options.beside.empty() && !options.beside_control.empty())
    die("--beside-control needs --beside");
  if (!options.baseline.empty() && !options.beside.empty())
    die("--baseline and --beside cannot be combined");
  if (!options.baseline.empty() && (::access(options.baseline.c_str(), X_OK) != 0 ||
                                    std::filesystem::is_directory(options.baseline)))
    die("--baseline " + options.baseline + " is not an executable file");
  const std::vector<Workload> chosen = choose(options);
  if (chosen.empty()) return usage();

  const std::filesystem::path here = std::filesystem::read_symlink("/proc/self/exe").parent_path();
  Setup setup;
  if (!options.beside.empty()) setup.beside = local_port(options.beside);
  setup.beside_control = options.beside_control;
  setup.kafka_libs = options.kafka_libs;
  if (!options.baseline.empty()) setup.baseline = std::filesystem::absolute(options.baseline);
  setup.rate = options.rate;
  setup.records = options.records;
  setup.broker = options.broker.empty() ? (here / "taffrail").string() : options.broker;
  setup.ceiling = (here / "taffrail-ceiling").string();
  for (const std::string& program : {setup.broker, setup.ceiling})
    if (::access(program.c_str(), X_OK) != 0) die(program + " is not there: build everything");
  setup.scratch = make_scratch(options.data);

  Report report;
  report.machine = machine_in_words(setup.scratch);
  report.probes = probe_machine(setup);
  pin_self();
  const auto has_ceiling = [](const Workload& w) { return w.ceiling && w.against == "ceiling"; };
  // The ceiling fills its file at its first start, which no run should include.
  if (setup.beside == 0 && std::ranges::any_of(chosen, has_ceiling))
    create_topic(Cluster::ceiling(setup).ports(), "first", 16, 1);
  if (!options.json) fmt::print("{}", heading(report));
  for (const Workload& w : chosen) {
    report.workloads.push_back(measure(w, setup, options.pairs, options.seconds));
    if (!options.json) fmt::print("{}", as_table(report.workloads.back()));
    std::fflush(stdout);
  }
  if (options.json) fmt::print("{}", as_json(report));
  return 0;
}

}  // namespace
}  // namespace taffrail::bench

int main(int argc, char** argv) {
  using namespace taffrail::bench;
  Options o;
  for (int i = 1; i < argc; ++i) {
    const std::string word = argv[i];
    const auto value_of = [&](const std::string& key) {
      return word.starts_with(key) ? word.substr(key.size()) : "";
    };
    if (const std::string pairs = value_of("--pairs="); !pairs.empty())
      o.pairs = std::max(1, std::atoi(pairs.c_str()));
    else if (const std::string data = value_of("--data="); !data.empty())
      o.data = data;
    else if (const std::string broker = value_of("--broker="); !broker.empty())
      o.broker = broker;
    else if (const std::string beside = value_of("--beside="); !beside.empty())
      o.beside = beside;
    else if (const std::string control = value_of("--beside-control="); !control.empty())
      o.beside_control = control;
    else if (const std::string libs = value_of("--kafka-libs="); !libs.empty())
      o.kafka_libs = libs;
    else if (const std::string records = value_of("--records="); !records.empty())
      o.records = std::atoll(records.c_str());
    else if (const std::string baseline = value_of("--baseline="); !baseline.empty())
      o.baseline = baseline;
    else if (const std::string rate = value_of("--rate="); !rate.empty())
      o.rate = std::atoll(rate.c_str());
    else if (const std::string seconds = value_of("--seconds="); !seconds.empty())
      o.seconds = std::atoi(seconds.c_str());
    else if (word == "--output=json")
      o.json = true;
    else if (word.starts_with("-"))
      return usage();
    else
      o.workloads.push_back(word);
  }
  return o.records < 1000 ? usage() : run(o);
}
