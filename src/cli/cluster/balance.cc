// taffrail cluster balance: shows the balancer's plan and progress, and starts and stops it. With
// --wait, the exit status is kUnhealthy if balancing is stopped or blocked before its end.
#include <fmt/core.h>

#include <algorithm>

#include "base/text/quantity.h"
#include "base/text/strings.h"
#include "cli/access/refusals.h"
#include "cli/commands.h"
#include "cli/completion.h"
#include "client/admin/balance_admin.h"
#include "json/json.h"

namespace taffrail::cli {
namespace {

using protocol::BalancingStatus;

struct ClusterBalance {
  bool wait = false;
  bool start = false;
  bool stop = false;
  std::vector<std::string> include;
  std::vector<std::string> exclude;
  bool include_old = false;
  bool include_all = false;
};

constexpr size_t kMovesPrinted = 20;
constexpr size_t kTopicsPrinted = 10;

std::string balance_summary(const BalancingStatus& status) {
  std::string text = printable(status.state);
  if (!status.reason.empty()) text += ", because " + printable(status.reason);
  if (status.running_moves + status.waiting_moves == 0) return text;
  return fmt::format("{}: {} running, {} waiting, {} to copy", text,
                     count_of(static_cast<uint64_t>(status.running_moves), "move"),
                     status.waiting_moves, size_text(status.remaining_bytes));
}

Table balance_brokers(const BalancingStatus& status) {
  Table table{{"BROKER", "REPLICAS", "PLANNED REPLICAS", "PREFERRED LEADERS", "PLANNED LEADERS"},
              {}};
  for (const BalancingStatus::Broker& b : status.brokers)
    table.rows.push_back({int64_t{b.broker_id.value}, int64_t{b.replicas},
                          int64_t{b.planned_replicas}, int64_t{b.preferred_leaders},
                          int64_t{b.planned_preferred_leaders}});
  return table;
}

Table balance_moves(const BalancingStatus& status, Format format) {
  const bool is_json = format == Format::kJson;
  const auto size = [&](int64_t bytes) {
    return bytes < 0 ? Value() : is_json ? Value(bytes) : Value(size_text(bytes));
  };
  Table table{{"TOPIC", "PARTITION", "FROM", "TO", "GOAL", "STATE", "BYTES", "COPIED"}, {}};
  for (const BalancingStatus::Move& move : status.moves) {
    if (!is_json && table.rows.size() == kMovesPrinted) break;
    table.rows.push_back({move.topic, int64_t{move.partition_index}, ids_of(move.from),
                          ids_of(move.to), move.goal,
                          std::string(move.is_running ? "running" : "waiting"),
                          size(move.total_bytes), size(move.copied_bytes)});
  }
  return table;
}

Result<> print_balance_json(Task& task, Out& out, const BalancingStatus& status) {
  const auto rows = [](const Table& table) {
    return json::parse(render(table, Format::kJson), {.values_max = SIZE_MAX})
        .value_or(json::Array());
  };
  const auto names = [](const auto& topics) { return json::Array(topics.begin(), topics.end()); };
  const json::Value all =
      json::Object{{"state", status.state},
                   {"reason", status.reason.empty() ? json::Value() : status.reason},
                   {"running_moves", status.running_moves},
                   {"waiting_moves", status.waiting_moves},
                   {"remaining_bytes", status.remaining_bytes},
                   {"brokers", rows(balance_brokers(status))},
                   {"moves", rows(balance_moves(status, Format::kJson))},
                   {"manual_topics", names(status.manual_topics)},
                   {"old_topics", names(status.unrecorded_topics)}};
  return out.raw(task, escape_json_for_terminal(all.text()) + "\n");
}

Result<> print_excluded(Task& task, Out& out, const std::vector<std::string>& topics,
                        std::string_view why, std::string_view remedy) {
  if (topics.empty()) return {};
  std::string names = printable(joined_up_to(kTopicsPrinted, topics));
  return out.say(task, fmt::format("\nleft alone, because {}: {}\n  {}", why, names, remedy));
}

Result<> print_balance(Task& task, Out& out, const BalancingStatus& status) {
  if (out.json()) return print_balance_json(task, out, status);
  TRY(out.say(task, balance_summary(status)));
  if (status.state == "stopped" && status.running_moves > 0)
    TRY(out.say(task, "  the running moves are being cancelled; `--stop --wait` waits for that"));
  if (status.state == "stopped")
    TRY(out.say(task, "  `taffrail cluster balance --start` starts it"));
  if (status.state == "balancing")
    TRY(out.say(task, "  `taffrail cluster balance --stop` stops it"));
  for (const Table& table : {balance_brokers(status), balance_moves(status, Format::kTable)}) {
    if (table.rows.empty()) continue;
    TRY(out.say(task, ""));
    TRY(out.table(task, table));
  }
  if (const int64_t more = int64_t{status.running_moves} + status.waiting_moves -
                           static_cast<int64_t>(kMovesPrinted);
      more > 0)
    TRY(out.say(task, fmt::format("and {} more", more)));
  TRY(print_excluded(task, out, status.manual_topics, "they were placed manually or excluded",
                     "`taffrail cluster balance --include TOPIC` lets the balancer move a topic"));
  return print_excluded(task, out, status.unrecorded_topics,
                        "they are older than version 0.3, and may have been placed manually",
                        "`taffrail cluster balance --include-old` lets the balancer move them");
}

Result<> change_balancing(Task& task, Session& session, client::BalanceAdmin& admin,
                          const ClusterBalance& options, Instant deadline) {
  // What holds the balancer back comes first, so that no unwanted move starts in between.
  if (options.stop) TRY(admin.set_enabled(task, false, deadline));
  TRY(admin.set_included(task, options.exclude, false, deadline));
  std::vector<std::string> included = options.include;
  if (options.include_old || options.include_all) {
    const BalancingStatus status = TRY(admin.describe(task, deadline));
    if (status.brokers.empty())
      return fail(Errc::kUnsupported, "no topic was included, because " + printable(status.reason));
    included.insert(included.end(), status.unrecorded_topics.begin(),
                    status.unrecorded_topics.end());
    if (options.include_all)
      included.insert(included.end(), status.manual_topics.begin(), status.manual_topics.end());
    std::erase_if(included,
                  [&](const auto& name) { return std::ranges::count(options.exclude, name) > 0; });
    TRY(admin.set_included(task, included, true, deadline));
    TRY(session.out.note(task, fmt::format("topics included in balancing: {}", included.size())));
  } else {
    TRY(admin.set_included(task, included, true, deadline));
  }
  return options.start ? admin.set_enabled(task, true, deadline) : Result<>();
}

// --timeout limits each question, and not the wait.
Result<BalancingStatus> await_balance(Task& task, Session& session, client::BalanceAdmin& admin) {
  std::string said;
  std::string state;
  for (Instant next_report;;) {
    const Instant now = session.runtime.now();
    BalancingStatus status = TRY(admin.describe(task, now + session.timeout()));
    if (status.state != "balancing" && status.state != "paused" && status.running_moves == 0)
      return status;
    const std::string summary = balance_summary(status);
    if (summary != said && (status.state != state || now >= next_report)) {
      TRY(session.out.note(task, summary));
      said = summary;
      state = status.state;
      next_report = now + 5_s;
    }
    TRY(session.runtime.sleep_for(task, 500_ms));
  }
}

Result<ExitCode> cluster_balance(Task& task, Session& session, const ClusterBalance& options) {
  using security::Operation;
  Needs needs = needs_on_cluster(Operation::kDescribe) +
                needs_on_topics(Operation::kAlterConfigs, options.include) +
                needs_on_topics(Operation::kAlterConfigs, options.exclude);
  if (options.start || options.stop) needs = needs + needs_on_cluster(Operation::kAlterConfigs);
  if (options.include_old || options.include_all)
    needs = needs + needs_on_topics(Operation::kAlterConfigs, {"*"});
  return with_cluster(
      task, session, needs, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        client::BalanceAdmin admin(cluster);
        TRY(change_balancing(task, session, admin, options, deadline));
        const BalancingStatus status = TRY(options.wait ? await_balance(task, session, admin)
                                                        : admin.describe(task, deadline));
        TRY(print_balance(task, session.out, status));
        const bool is_short = options.wait && !options.stop && status.state != "balanced";
        return is_short ? ExitCode::kUnhealthy : ExitCode::kOk;
      });
}

}  // namespace

void add_cluster_balance(Subcommand cluster) {
  const Subcommand c = cluster.add(
      "balance", "Show how replicas and leaders are being spread over the brokers, or stop that");
  ClusterBalance& o = c.runs(&cluster_balance);
  c.flag("--wait", o.wait, "Wait until balancing has ended, however long that takes");
  c.flag("--stop", o.stop, "Stop balancing, and cancel the moves that are still copying");
  c.flag("--start", o.start, "Start balancing again").excludes("--stop");
  c.option("--exclude", o.exclude, "Leave this topic where it is").completes(kTopicNames);
  c.option("--include", o.include, "Balance this topic, although it was placed manually")
      .completes(kTopicNames);
  c.flag("--include-old", o.include_old, "Balance the topics that are older than version 0.3");
  c.flag("--include-all", o.include_all, "Balance all topics, including those placed manually");
  c.after_parsing([&o](Parsed&) -> Result<> {
    const auto both = std::ranges::find_first_of(o.include, o.exclude);
    if (both == o.include.end()) return {};
    return fail(Errc::kInvalid,
                fmt::format("{} is given to both --include and --exclude", printable(*both)));
  });
}

}  // namespace taffrail::cli
