// taffrail topic move, topic elect, cluster drain and cluster decommission: replica placement and
// leadership. Exit status kUnhealthy: the change started but did not finish in time.
#include <fmt/core.h>

#include "admin/placement.h"
#include "admin/retiring.h"
#include "admin/survey.h"
#include "admin/unclean_report.h"
#include "base/text/strings.h"
#include "cli/access/refusals.h"
#include "cli/cluster/loss_question.h"
#include "cli/cluster/running_jobs.h"
#include "cli/commands.h"
#include "cli/completion.h"
#include "cli/with_cluster.h"

namespace taffrail::cli {
namespace {

struct TopicMove {
  std::string name;
  int32_t partition = 0;
  std::vector<int32_t> brokers;  ///< The preferred leader first.
  bool back = false;             ///< Cancel the move in progress.
  bool yes = false;  ///< Neither ask nor warn if `brokers` are fewer than the present replicas.
};

struct TopicElect {
  std::string name;
  int32_t partition = 0;
  bool unclean = false;  ///< Accept possible data loss.
  bool all = false;      ///< Every partition that needs it, in place of the one named.
};

struct Retire {
  int32_t broker = 0;
  bool undo = false;  ///< Cancel: the broker stays.
};

using admin::Placed;

Result<ExitCode> settled(Task& task, Session& session, int64_t left, const std::string& done) {
  if (left == 0) {
    TRY(session.out.note(task, done));
    return ExitCode::kOk;
  }
  TRY(session.out.note(
      task,
      fmt::format(
          "{} partition(s) are not finished yet; the cluster continues in the background, and "
          "`taffrail cluster health` reports any obstacle",
          left)));
  return ExitCode::kUnhealthy;
}

Result<> elect_after_jobs(Task& task, Session& session, client::Cluster& cluster,
                          const client::TopicPartition& at) {
  Result<> done;
  const auto is_elected = [&](const Placed& p) { return p.at == at; };
  outlast_running_jobs(task, session, cluster, is_elected, [&](Instant deadline) {
    done = client::Admin(cluster).elect_preferred(task, at, deadline);
    return done.has_value();
  });
  return done;
}

Result<> elect_and_report_loss(Task& task, Session& session, client::Admin& elections,
                               const client::TopicPartition& at, Instant deadline) {
  std::string lost;
  TRY(elections.elect_unclean(task, at, deadline, &lost));
  if (lost.empty()) return {};
  return session.out.note(task, fmt::format("{}: {}", at.text(), printable(lost)));
}

Result<> print_unclean_report(Task& task, Session& session, admin::UncleanReport& report) {
  const Instant deadline = session.deadline();
  for (const std::string& line : report.finish(task, deadline)) TRY(session.out.note(task, line));
  return {};
}

/// A node with an empty disk is listed before it serves. Until then it is named as the leader of
/// its old partitions, and its old disk does not count as lost.
void await_starting_brokers(Task& task, client::Cluster& cluster, Instant deadline) {
  Runtime& runtime = cluster.runtime();
  const Instant end = runtime.now() + std::min(10_s, (deadline - runtime.now()) / 2);
  if (!cluster.refresh(task, {}, end)) return;
  for (const auto& [id, broker] : std::map(cluster.brokers()))
    while (!cluster.connect(task, id, end))
      if (runtime.now() >= end || !runtime.sleep_for(task, 100_ms)) return;
}

/// Each election has the whole timeout, and one that fails does not keep the others from being
/// tried.
Result<ExitCode> elect_all(Task& task, Session& session, client::Cluster& cluster, bool unclean,
                           Instant deadline) {
  client::Admin elections(cluster);
  admin::UncleanReport report(cluster);
  int64_t elected = 0;
  ExitCode status = ExitCode::kOk;
  if (unclean) await_starting_brokers(task, cluster, deadline);
  for (const Placed& p : TRY(admin::all_partitions(task, cluster, deadline))) {
    if (unclean ? p.is_leader_live : p.replicas.empty() || p.leader == p.replicas.front()) continue;
    const Instant until = session.deadline();
    const Result<> done = unclean ? elect_and_report_loss(task, session, elections, p.at, until)
                                  : elect_after_jobs(task, session, cluster, p.at);
    if (task.cancelled()) return fail(Errc::kCancelled);
    if (done) {
      ++elected;
      if (unclean) report.add(task, p.at);
      continue;
    }
    status = ExitCode::kUnhealthy;
    TRY(session.out.note(task, done.error().message));
  }
  TRY(session.out.note(task, fmt::format("partitions with a new leader: {}", elected)));
  TRY(print_unclean_report(task, session, report));
  return status;
}

/// A list of brokers that is shorter than the present one deletes copies.
Result<admin::PreviewedLoss> preview_move(Task& task, client::Cluster& cluster,
                                          const TopicMove& options, Instant deadline) {
  TRY(admin::choose_current_broker(task, cluster, deadline));
  TRY(cluster.refresh(task, {options.name}, deadline));
  const Result<client::TopicView> topic = cluster.topic(task, options.name, deadline);
  if (!topic && topic.error().code == Errc::kNotFound) return {};
  if (!topic) return std::unexpected(topic.error());
  const client::PartitionView* now = topic->find(options.partition);
  if (now == nullptr || options.brokers.size() >= now->replicas.size())
    return admin::PreviewedLoss{"", {topic->id}};
  const std::string what = fmt::format(
      "{}-{} has {} replicas and will have {}: the other copies are deleted",
      printable(options.name), options.partition, now->replicas.size(), options.brokers.size());
  return admin::PreviewedLoss{what, {topic->id}};
}

Result<ExitCode> topic_move(Task& task, Session& session, const TopicMove& options) {
  return with_cluster(
      task, session,
      needs_on_cluster(security::Operation::kAlter) +
          needs_on_topics(security::Operation::kDescribe, {options.name}),
      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        const client::TopicPartition at{options.name, options.partition};
        std::optional<std::vector<BrokerId>> to;
        if (!options.back) {
          to.emplace();
          for (const int32_t id : options.brokers) to->push_back(BrokerId(id));
        }
        if (!options.back && !options.yes) {
          const auto loss = [&] {
            return preview_move(task, cluster, options, session.deadline());
          };
          if (!TRY(accepts_loss(task, session.host, loss, options.yes)))
            return fail(Errc::kRefused, "nothing was moved; --yes skips the question");
          // The time that a person took to answer does not count.
          deadline = session.deadline();
        }
        TRY(client::Admin(cluster).move_partition(task, at, to, deadline));
        if (options.back) {
          TRY(session.out.note(
              task, fmt::format("the move of {} is cancelled; it returns to its previous replicas",
                                at.text())));
          return ExitCode::kOk;
        }
        const auto is_moving = [&](const Placed& p) { return p.at == at && p.replicas != *to; };
        Result<int64_t> left;
        outlast_running_jobs(task, session, cluster, is_moving, [&](Instant until) {
          left = admin::wait_for_partitions(task, cluster, until, is_moving);
          return left.value_or(-1) == 0;
        });
        return settled(task, session, TRY(std::move(left)), fmt::format("{} has moved", at.text()));
      });
}

// The election itself reports a missing topic or cluster.
bool lacks_leader(Task& task, client::Cluster& cluster, const client::TopicPartition& at) {
  const auto topic = cluster.topic(task, at.topic, cluster.runtime().now() + 1_s);
  const client::PartitionView* partition = topic ? topic->find(at.partition) : nullptr;
  return partition == nullptr || partition->leader == kNoBroker;
}

Result<ExitCode> topic_elect(Task& task, Session& session, const TopicElect& options) {
  return with_cluster(
      task, session, needs_on_cluster(security::Operation::kAlter),
      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        if (options.all) return elect_all(task, session, cluster, options.unclean, deadline);
        const client::TopicPartition at{options.name, options.partition};
        client::Admin elections(cluster);
        const bool may_lose_end = options.unclean && lacks_leader(task, cluster, at);
        TRY(options.unclean ? elect_and_report_loss(task, session, elections, at, deadline)
                            : elect_after_jobs(task, session, cluster, at));
        // The broker that is asked may hear of the new leader a moment later.
        const Instant soon = session.runtime.now() + 2_s;
        std::optional<BrokerId> leader;
        TRY(admin::wait_for_partitions(task, cluster, session.deadline(), [&](const Placed& p) {
          if (p.at != at) return false;
          leader = p.leader;
          return p.leader == kNoBroker ||
                 (!options.unclean && !p.replicas.empty() && p.leader != p.replicas.front() &&
                  session.runtime.now() < soon);
        }));
        // The metadata is not listed as a topic.
        if (!leader) return settled(task, session, 0, fmt::format("{} has a leader", at.text()));
        TRY(session.out.note(
            task, *leader == kNoBroker
                      ? fmt::format("{} has no leader yet", at.text())
                      : fmt::format("{} is led by broker {}", at.text(), leader->value)));
        if (*leader == kNoBroker) return ExitCode::kUnhealthy;
        admin::UncleanReport report(cluster);
        if (may_lose_end) report.add(task, at);
        TRY(print_unclean_report(task, session, report));
        return ExitCode::kOk;
      });
}

auto led_by(BrokerId id) {
  return [id](const Placed& p) { return p.leader == id; };
}

Needs needs_to_retire() {
  return needs_on_cluster(security::Operation::kAlter) +
         needs_on_cluster(security::Operation::kAlterConfigs) +
         needs_on_topics(security::Operation::kDescribe, {"*"});
}

Result<ExitCode> undo_retirement(Task& task, Session& session, client::Cluster& cluster,
                                 BrokerId id, Instant deadline) {
  TRY(admin::cancel_retirement(task, cluster, id, deadline));
  TRY(session.out.note(
      task, fmt::format("broker {} stays in the cluster, and takes leaderships and replicas again",
                        id.value)));
  return ExitCode::kOk;
}

Result<ExitCode> cluster_drain(Task& task, Session& session, const Retire& options) {
  const BrokerId id(options.broker);
  return with_cluster(
      task, session, needs_to_retire(),
      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        if (options.undo) return undo_retirement(task, session, cluster, id, deadline);
        TRY(refuse_partial_view(task, cluster));
        TRY(admin::begin_drain(task, cluster, id, deadline));
        Result<int64_t> left;
        outlast_running_jobs(task, session, cluster, led_by(id), [&](Instant until) {
          left = admin::await_drain(task, cluster, id, until);
          return left.value_or(-1) == 0;
        });
        return settled(
            task, session, TRY(std::move(left)),
            fmt::format("broker {} is drained: it leads no partition that has another replica",
                        id.value));
      });
}

Result<ExitCode> cluster_decommission(Task& task, Session& session, const Retire& options) {
  const BrokerId id(options.broker);
  return with_cluster(
      task, session, needs_to_retire(),
      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        if (options.undo) return undo_retirement(task, session, cluster, id, deadline);
        TRY(refuse_partial_view(task, cluster));
        const auto on_progress = [&](int64_t left) {
          (void)session.out.note(task,
                                 fmt::format("broker {} still has {}", id.value,
                                             count_of(static_cast<uint64_t>(left), "replica")));
        };
        TRY(admin::begin_decommission(task, cluster, id, deadline));
        Result<admin::Decommission> outcome;
        outlast_running_jobs(task, session, cluster, led_by(id), [&](Instant until) {
          outcome = admin::await_decommission(task, cluster, id, until, on_progress);
          return outcome && outcome->has_left;
        });
        const admin::Decommission state = TRY(std::move(outcome));
        for (const std::string& reason : state.stuck.reasons) TRY(session.out.note(task, reason));
        if (state.moving > 0) return settled(task, session, state.moving, {});
        if (state.stuck.count > 0) return ExitCode::kUnhealthy;
        TRY(session.out.note(
            task,
            state.has_left
                ? fmt::format("broker {} has left the cluster, and holds no replicas", id.value)
                : fmt::format("broker {} holds no replicas, but has not left the cluster yet",
                              id.value)));
        return state.has_left ? ExitCode::kOk : ExitCode::kUnhealthy;
      });
}

}  // namespace

void add_topic_moves(Subcommand topic) {
  const Subcommand move =
      topic.add("move", "Move a partition to other brokers, and wait until that is done");
  TopicMove& m = move.runs(&topic_move);
  move.option("NAME", m.name, "The topic").required().completes(kTopicNames);
  move.option("PARTITION", m.partition, "The partition number").required();
  move.option("BROKER", m.brokers,
              "Ids of the brokers for the replicas; the first is the preferred leader");
  move.flag("--back", m.back, "Cancel the move in progress, and return to the previous replicas")
      .excludes("BROKER");
  move.flag("--yes", m.yes, "Do not ask before the number of replicas is reduced");
  move.after_parsing([&m](Parsed&) -> Result<> {
    if (m.back || !m.brokers.empty()) return {};
    return fail(Errc::kInvalid, "BROKER or --back is required");
  });

  const Subcommand elect =
      topic.add("elect", "Elect a partition's preferred leader, or force an unclean election");
  TopicElect& e = elect.runs(&topic_elect);
  const Flag name = elect.option("NAME", e.name, "The topic").completes(kTopicNames);
  name.needs(elect.option("PARTITION", e.partition, "The partition number"));
  elect
      .flag("--all", e.all,
            "Hold an election in every partition that needs it, including internal topics")
      .excludes("NAME");
  elect.flag("--unclean", e.unclean,
             "Elect a surviving replica of a partition without a leader. Records held only by lost "
             "disks are discarded, and so are damaged records that no replica can read");
  elect.after_parsing([&e](Parsed&) -> Result<> {
    if (e.all || !e.name.empty()) return {};
    return fail(Errc::kInvalid, "NAME and PARTITION, or --all, are required");
  });
}

void add_cluster_moves(Subcommand cluster) {
  const Subcommand drain =
      cluster.add("drain", "Move a broker's leaderships away, and prefer others for new replicas");
  Retire& d = drain.runs(&cluster_drain);
  drain.option("BROKER", d.broker, "Broker id").required();
  drain.flag("--undo", d.undo, "Let the broker take leaderships and replicas again");

  const Subcommand leave =
      cluster.add("decommission", "Move all replicas off a broker, and remove it from the cluster");
  Retire& r = leave.runs(&cluster_decommission);
  leave.option("BROKER", r.broker, "Broker id").required();
  leave.flag("--undo", r.undo, "Cancel the decommission, and keep the broker");
}

}  // namespace taffrail::cli
