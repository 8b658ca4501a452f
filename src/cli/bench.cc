// taffrail bench WORKLOAD...: starts `taffrail-bench` with this program as the broker to measure.
// It is a separate program, because its load generator uses sockets and clocks directly.
#include <fmt/core.h>

#include "cli/commands.h"
#include "cli/completion.h"
#include "cli/source_tree.h"

namespace taffrail::cli {
namespace {

struct Bench {
  std::vector<std::string> workloads;
  int pairs = 5;       ///< Runs of each side.
  std::string data;    ///< Empty: the system's directory for temporary files.
  std::string beside;  ///< A running broker to compare with; empty: the ceiling.
  std::string beside_control;
  std::string kafka_libs;
  int records = 1'000'000;
  std::string baseline;
  int rate = 0;  ///< 0: the workload chooses.
};

/// The path of taffrail-bench, which lies beside this program or where the packages install it. In
/// a source tree it is built first, and with it the whole program. Errors: kNotFound; as
/// build_missing().
Result<std::string> obtain_benchmarks(Task& task, Host& host) {
  const std::string self = host.executable();
  const std::string folder = self.substr(0, self.rfind('/') + 1);
  const std::string beside = folder + "taffrail-bench";
  constexpr const char* kInstalled = "libexec/taffrail/taffrail-bench";
  if (TRY(has_companion(task, host, folder, "taffrail-bench"))) return beside;
  if (TRY(has_companion(task, host, folder + "../", kInstalled)))
    return folder + "../" + kInstalled;
  const auto dev = TRY(dev_script(task, host));
  if (!dev)
    return fail(Errc::kNotFound,
                "taffrail-bench is neither beside this program nor in ../libexec/taffrail; the "
                "Debian package, the tarball and the wheel contain it, and ./dev build makes it");
  TRY(build_missing(task, host, *dev, "the benchmarks", {"taffrail-bench"}));
  return beside;
}

Result<ExitCode> bench(Task& task, Session& session, const Bench& options) {
  // A build replaces this program's file, after which the system no longer gives its path.
  const std::string self = session.host.executable();
  const std::string program = TRY(obtain_benchmarks(task, session.host));
  std::vector<std::string> words{program, "--broker=" + self,
                                 fmt::format("--pairs={}", options.pairs)};
  if (!options.data.empty()) words.push_back("--data=" + options.data);
  if (!options.beside.empty()) words.push_back("--beside=" + options.beside);
  if (!options.beside_control.empty())
    words.push_back("--beside-control=" + options.beside_control);
  if (!options.kafka_libs.empty()) words.push_back("--kafka-libs=" + options.kafka_libs);
  words.push_back(fmt::format("--records={}", options.records));
  if (!options.baseline.empty()) words.push_back("--baseline=" + options.baseline);
  if (options.rate > 0) words.push_back(fmt::format("--rate={}", options.rate));
  if (session.global.format == Format::kJson) words.emplace_back("--output=json");
  words.insert(words.end(), options.workloads.begin(), options.workloads.end());
  const ExitCode code = TRY(run_to_end(task, session.host, std::move(words)));
  return code == ExitCode::kOk || code == ExitCode::kUsage ? code : ExitCode::kFailed;
}

}  // namespace

void add_bench(Subcommand root) {
  const Subcommand c = root.add("bench", "Benchmark brokers beside a minimal server on one core");
  Bench& o = c.runs(&bench);
  c.option("WORKLOAD", o.workloads,
           "prod-64k, lat-10k, ... or all. An unknown name lists the workloads")
      .required();
  c.option("--pairs", o.pairs, "How often the broker and its baseline are each measured")
      .range(1, 100)
      .shows_default();
  c.option("--data", o.data, "Directory on the disk to measure (default: the temporary directory)")
      .completes(kFileNames);
  c.option("--beside", o.beside,
           "HOST:PORT of an Apache Kafka on this machine, to use as the baseline");
  c.option("--beside-control", o.beside_control,
           "Program that takes kill PORT or start PORT, for failovers of those brokers")
      .completes(kFileNames);
  c.option("--baseline", o.baseline, "Another taffrail program, to use as the baseline")
      .completes(kFileNames);
  c.option("--rate", o.rate,
           "Records a second in the tail workloads (default: half of Kafka's highest)")
      .range(100, 100'000'000);
  c.option("--kafka-libs", o.kafka_libs,
           "Directory of the jars of Apache Kafka 4.3, for the workloads that run its tools")
      .completes(kFileNames);
  c.option("--records", o.records,
           "Number of records for Kafka's tools; it also scales the prod, tail and queue workloads")
      .range(1000, 1'000'000'000)
      .shows_default();
}

}  // namespace taffrail::cli
