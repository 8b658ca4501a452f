// taffrail bench WORKLOAD...: starts `taffrail-bench`, which stands beside this program, with this
// program as the broker to measure. It is a separate program, because its load generator uses
// sockets and clocks directly.
#include <fmt/core.h>

#include "cli/commands.h"
#include "cli/completion.h"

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

/// Errors: kNotFound if taffrail-bench is not beside this program.
Result<ExitCode> bench(Task& task, Session& session, const Bench& options) {
  const std::string self = session.host.executable();
  const std::string program = self.substr(0, self.rfind('/') + 1) + "taffrail-bench";
  if (!TRY(session.host.path_exists(task, program)))
    return fail(
        Errc::kNotFound,
        program + " does not exist: it is part of a full build from source, and is not installed");
  ProcessOptions process;
  process.arguments = {program, "--broker=" + self, fmt::format("--pairs={}", options.pairs)};
  if (!options.data.empty()) process.arguments.push_back("--data=" + options.data);
  if (!options.beside.empty()) process.arguments.push_back("--beside=" + options.beside);
  if (!options.beside_control.empty())
    process.arguments.push_back("--beside-control=" + options.beside_control);
  if (!options.kafka_libs.empty())
    process.arguments.push_back("--kafka-libs=" + options.kafka_libs);
  process.arguments.push_back(fmt::format("--records={}", options.records));
  if (!options.baseline.empty()) process.arguments.push_back("--baseline=" + options.baseline);
  if (options.rate > 0) process.arguments.push_back(fmt::format("--rate={}", options.rate));
  if (session.global.format == Format::kJson) process.arguments.emplace_back("--output=json");
  process.arguments.insert(process.arguments.end(), options.workloads.begin(),
                           options.workloads.end());
  process.own_group = false;  // Ctrl-C must reach it too.
  const auto running = TRY(session.host.start(task, process));
  const auto ended = running->wait(task);
  if (!ended) {
    (void)running->send(Signal::kTerminate);
    return std::unexpected(ended.error());
  }
  if (ended->code == 2) return ExitCode::kUsage;
  return ended->code == 0 ? ExitCode::kOk : ExitCode::kFailed;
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
