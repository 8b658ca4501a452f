// taffrail cluster health | safe-to-restart: prints the findings of src/admin. The exit status is
// kUnhealthy if there is a problem, or if the restart would cause one.
#include "admin/health/health.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "admin/bootstrap.h"
#include "admin/health/restart.h"
#include "base/text/strings.h"
#include "cli/access/refusals.h"
#include "cli/client_options.h"
#include "cli/commands.h"
#include "cli/with_cluster.h"
#include "json/json.h"

namespace taffrail::cli {
namespace {

struct WatchHealth {
  bool watch = false;
  bool until_healthy = false;
};

using admin::Finding;
using admin::Findings;

std::vector<Finding> one_line_per_cause(const Findings& findings) {
  std::vector<Finding> lines;
  for (const admin::MergedFinding& merged : admin::merge_by_cause(findings))
    lines.emplace_back(merged.first).where = merged.places;
  return lines;
}

/// Prints the findings, and returns the number of problems among the printed lines.
Result<size_t> print_findings(Task& task, Session& session, const Findings& findings) {
  const std::vector<Finding> lines =
      session.out.json() ? findings.all : one_line_per_cause(findings);
  Table table{{"WHAT", "WHERE", "WHY"}, {}};
  if (session.out.json()) table.columns.emplace_back("SEVERITY");
  for (const Finding& line : lines) {
    // JSON keeps the name that scripts match.
    const bool is_renamed = line.where == "group 0" && !session.out.json();
    table.rows.push_back({line.what, is_renamed ? "metadata log" : line.where, line.why});
    if (session.out.json())
      table.rows.back().emplace_back(std::string(line.wrong ? "problem" : "note"));
  }
  TRY(session.out.rows(task, table));
  return static_cast<size_t>(std::ranges::count(lines, true, &Finding::wrong));
}

Result<ExitCode> cluster_health(Task& task, Session& session) {
  return with_cluster(
      task, session, needs_to_see_all(),
      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        admin::Health health = TRY(admin::check_health(task, cluster, deadline));
        TRY(refuse_partial_view(task, cluster));
        admin::check_bootstrap(task, cluster, health.findings);
        const size_t wrong = TRY(print_findings(task, session, health.findings));
        if (wrong > 0) {
          TRY(session.out.note(task, count_of(wrong, "problem") + " found"));
          return ExitCode::kUnhealthy;
        }
        TRY(session.out.say(task, fmt::format("healthy: {}, {}", count_of(health.brokers, "broker"),
                                              count_of(health.partitions, "partition"))));
        return ExitCode::kOk;
      });
}

Result<ExitCode> cluster_safe_to_restart(Task& task, Session& session, const int32_t& broker) {
  return with_cluster(
      task, session,
      needs_to_see_all() + needs_on_topics(security::Operation::kDescribeConfigs, {"*"}),
      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        const Findings findings =
            TRY(admin::check_restart(task, cluster, BrokerId(broker), deadline));
        TRY(refuse_partial_view(task, cluster));
        if (TRY(print_findings(task, session, findings)) > 0) {
          TRY(session.out.note(task,
                               fmt::format("broker {} cannot be restarted safely now", broker)));
          return ExitCode::kUnhealthy;
        }
        TRY(session.out.say(
            task,
            fmt::format("broker {} can be restarted: enough other brokers hold all of its data",
                        broker)));
        return ExitCode::kOk;
      });
}

/// Repeats cluster_health(), and prints its report whenever it changes: a table with the time, or a
/// line of JSON.
class HealthWatch {
 public:
  explicit HealthWatch(Session& session) : session_(session) {}

  /// Returns whether the cluster is healthy. A cluster that cannot be reached is also a state to
  /// report. Errors: kCancelled, a missing right, and those of the output.
  Result<bool> check(Task& task) {
    std::string report;
    Out out = session_.out.collecting(report);
    Session collecting{session_.runtime, session_.host, session_.stop, out, session_.global};
    // The client keeps trying until --timeout, and the last report must not stand for that long.
    // If the output fails here, it fails again below.
    collecting.on_unreachable = [this](Task& t, const Error& why) {
      if (std::exchange(has_failed_, true)) return;
      (void)print_failure(t, {Errc::kUnavailable, "no broker can be reached: " + why.text()}, {});
    };
    const Result<ExitCode> code = cluster_health(task, collecting);
    has_failed_ = !code;
    if (code) {
      TRY(print(task, report));
      return *code == ExitCode::kOk;
    }
    if (code.error().code == Errc::kCancelled) return std::unexpected(code.error());
    if (refused_resource(code.error())) {
      session_.out.suggest(out.suggestion());
      return std::unexpected(code.error());
    }
    TRY(print_failure(task, code.error(), out.suggestion()));
    return false;
  }

 private:
  Result<> print_failure(Task& task, const Error& error, const std::string& suggestion) {
    if (!session_.out.json()) return print(task, error_text(error, suggestion));
    // Without a finding, a program would go on believing the previous report.
    Findings findings;
    findings.bad("check failed", "cluster", error.text());
    std::string report;
    Out out = session_.out.collecting(report);
    Session collecting{session_.runtime, session_.host, session_.stop, out, session_.global};
    TRY(print_findings(task, collecting, findings));
    return print(task, report);
  }

  Result<> print(Task& task, const std::string& report) {
    if (report == printed_) return {};
    const WallTime now = session_.runtime.wall_now();
    TRY(session_.out.say(task, session_.host.format_time(now, Zone::kLocal).substr(0, 19)));
    TRY(session_.out.raw(task, session_.out.json() ? with_time(report, now) : report));
    printed_ = report;
    return {};
  }

  static std::string with_time(const std::string& report, WallTime now) {
    auto findings = json::parse(report, {.values_max = SIZE_MAX});
    if (!findings || findings->array() == nullptr) return report;
    for (json::Value& finding : *findings->array())
      finding.object()->emplace_back("timestamp", now.ms);
    return escape_json_for_terminal(findings->text()) + "\n";
  }

  Session& session_;
  std::string printed_;
  bool has_failed_ = false;  ///< The latest report is that of a failed check.
};

Result<ExitCode> watch_health(Task& task, Session& session, const WatchHealth& options) {
  if (!options.watch && !options.until_healthy) return cluster_health(task, session);
  // Waiting does not correct a mistake in the addresses or in the client's properties.
  TRY(cluster_options_of_file(task, session, session.global.command_config));
  HealthWatch watch(session);
  for (;;) {
    const bool is_healthy = TRY(watch.check(task));
    if (options.until_healthy && is_healthy) return ExitCode::kOk;
    TRY(session.runtime.sleep_for(task, 1_s));
  }
}

}  // namespace

void add_cluster_health(Subcommand cluster) {
  const Subcommand health = cluster.add("health", "Report the cluster's problems and their causes");
  WatchHealth& o = health.runs(&watch_health);
  health.flag("-w,--watch", o.watch, "Keep checking, and print the report whenever it changes");
  health.flag("--exit-when-healthy", o.until_healthy, "Keep checking until the cluster is healthy");
  const Subcommand safe = cluster.add(
      "safe-to-restart", "Check whether a broker can be stopped without blocking writes");
  safe.option("BROKER", safe.runs(&cluster_safe_to_restart), "Broker id").required();
}

}  // namespace taffrail::cli
