// taffrail topic move, topic elect, cluster drain and cluster decommission: replica placement and
// leadership. Exit status kUnhealthy: the change started but did not finish in time.
#include <fmt/core.h>

#include <algorithm>

#include "admin/retiring.h"
#include "cli/commands.h"
#include "cli/input.h"
#include "cli/words.h"
#include "client/cluster_admin.h"

namespace taffrail::cli {
namespace {

constexpr Duration kLook = 100_ms;

struct Placed {
  client::TopicPartition at;
  std::vector<BrokerId> replicas;
  BrokerId leader = kNoBroker;
};

Result<std::vector<Placed>> all_partitions(Task& task, client::Cluster& cluster, Instant deadline) {
  std::vector<Placed> all;
  for (const client::TopicView& topic : TRY(cluster.list_topics(task, deadline)))
    for (const auto& p : topic.partitions)
      all.push_back({{topic.name, p.index}, p.replicas, p.leader});
  return all;
}

/// Looks again and again until no partition is `left` any more. How many are, at the deadline.
template <class Left>
Result<int64_t> wait_for_all(Task& task, client::Cluster& cluster, Instant deadline, Left left) {
  for (;;) {
    const std::vector<Placed> all = TRY(all_partitions(task, cluster, deadline));
    const auto count = std::count_if(all.begin(), all.end(), left);
    if (count == 0 || cluster.runtime().now() + kLook >= deadline)
      return static_cast<int64_t>(count);
    TRY(cluster.runtime().sleep_for(task, kLook));
  }
}

Result<ExitCode> settled(Task& task, Session& session, int64_t left, const std::string& done) {
  if (left == 0) {
    TRY(session.out.note(task, done));
    return ExitCode::kOk;
  }
  TRY(session.out.note(
      task,
      fmt::format("{} partition(s) are not finished yet; the cluster continues in the background",
                  left)));
  return ExitCode::kUnhealthy;
}

/// Each election has the whole timeout, and one that fails does not keep the others from being
/// tried.
Result<ExitCode> elect_all(Task& task, Session& session, client::Cluster& cluster, bool unclean,
                           Instant deadline) {
  client::Admin admin(cluster);
  int64_t elected = 0;
  ExitCode status = ExitCode::kOk;
  for (const Placed& p : TRY(all_partitions(task, cluster, deadline))) {
    if (unclean ? p.leader != kNoBroker : p.replicas.empty() || p.leader == p.replicas.front())
      continue;
    const Instant until = session.runtime.now() + 1_s * session.global.timeout_s;
    const Result<> done =
        unclean ? admin.elect_unclean(task, p.at, until) : admin.elect_preferred(task, p.at, until);
    if (task.cancelled()) return fail(Errc::kCancelled);
    elected += done ? 1 : 0;
    if (done) continue;
    status = ExitCode::kUnhealthy;
    TRY(session.out.note(task, done.error().message));
  }
  TRY(session.out.note(task, fmt::format("partitions with a new leader: {}", elected)));
  return status;
}

/// A list of brokers that is shorter than the present one deletes copies. A person at a terminal is
/// asked first, and a script gets a warning. Errors: kRefused unless the answer is yes.
Result<> confirm_fewer_replicas(Task& task, Session& session, client::Cluster& cluster,
                                const TopicMove& options, Instant deadline) {
  const Result<client::TopicView> topic = cluster.topic(task, options.name, deadline);
  if (!topic && topic.error().code == Errc::kNotFound) return {};
  if (!topic) return std::unexpected(topic.error());
  const client::PartitionView* now = topic->find(options.partition);
  if (now == nullptr || options.brokers.size() >= now->replicas.size()) return {};
  const std::string what = fmt::format(
      "{}-{} has {} replicas and will have {}: the other copies are deleted",
      printable(options.name), options.partition, now->replicas.size(), options.brokers.size());
  if (!session.host.is_terminal(Stream::kInput) || !session.host.is_terminal(Stream::kError))
    return session.host.write(task, Stream::kError, fmt::format("warning: {}\n", what));
  TRY(session.host.write(task, Stream::kError, fmt::format("{}. Continue? [y/N] ", what)));
  const std::string answer =
      lower_case(TRY(PieceReader(session.host).next(task, "\n")).value_or(""));
  if (answer == "y" || answer == "yes") return {};
  return fail(Errc::kRefused, "nothing was moved; --yes skips the question");
}

}  // namespace

Result<ExitCode> topic_move(Task& task, Session& session, const TopicMove& options) {
  return with_cluster(
      task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        const client::TopicPartition at{options.name, options.partition};
        std::optional<std::vector<BrokerId>> to;
        if (!options.back) {
          to.emplace();
          for (const int32_t id : options.brokers) to->push_back(BrokerId(id));
        }
        if (!options.back && !options.yes) {
          TRY(confirm_fewer_replicas(task, session, cluster, options, deadline));
          // The time that a person took to answer does not count.
          deadline = session.runtime.now() + 1_s * session.global.timeout_s;
        }
        TRY(client::Admin(cluster).move_partition(task, at, to, deadline));
        if (options.back) {
          TRY(session.out.note(
              task, fmt::format("the move of {} is cancelled; it returns to its previous replicas",
                                at.text())));
          return ExitCode::kOk;
        }
        const int64_t left = TRY(wait_for_all(task, cluster, deadline, [&](const Placed& p) {
          return p.at.topic == at.topic && p.at.partition == at.partition && p.replicas != *to;
        }));
        return settled(task, session, left, fmt::format("{} has moved", at.text()));
      });
}

Result<ExitCode> topic_elect(Task& task, Session& session, const TopicElect& options) {
  return with_cluster(
      task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        if (options.all) return elect_all(task, session, cluster, options.unclean, deadline);
        const client::TopicPartition at{options.name, options.partition};
        client::Admin admin(cluster);
        TRY(options.unclean ? admin.elect_unclean(task, at, deadline)
                            : admin.elect_preferred(task, at, deadline));
        // The broker that is asked may hear of the new leader a moment later.
        const Instant soon = session.runtime.now() + 2_s;
        std::optional<BrokerId> leader;
        TRY(wait_for_all(task, cluster, deadline, [&](const Placed& p) {
          if (p.at != at) return false;
          leader = p.leader;
          return p.leader == kNoBroker ||
                 (!options.unclean && !p.replicas.empty() && p.leader != p.replicas.front() &&
                  session.runtime.now() < soon);
        }));
        if (!leader) return ExitCode::kOk;  // The metadata is not listed as a topic.
        TRY(session.out.note(
            task, *leader == kNoBroker
                      ? fmt::format("{} has no leader yet", at.text())
                      : fmt::format("{} is led by broker {}", at.text(), leader->value)));
        return *leader == kNoBroker ? ExitCode::kUnhealthy : ExitCode::kOk;
      });
}

namespace {

Result<> retire(Task& task, client::Cluster& cluster, const Retire& options,
                const std::string& what, Instant deadline) {
  std::optional<std::string> value;
  if (!options.undo) value = what;
  return client::ClusterAdmin(cluster).alter_configs(task, BrokerId(options.broker),
                                                     {{"taffrail.retire", value}}, deadline);
}

Result<ExitCode> stays(Task& task, Session& session, int32_t broker) {
  TRY(session.out.note(
      task, fmt::format("broker {} stays in the cluster, and takes leaderships and replicas again",
                        broker)));
  return ExitCode::kOk;
}

/// A broker's health; nothing once it is unregistered.
Result<std::optional<client::BrokerHealth>> health_of(Task& task, client::Cluster& cluster,
                                                      BrokerId id, Instant deadline) {
  for (const auto& health : TRY(client::ClusterAdmin(cluster).brokers(task, deadline)))
    if (health.broker.id == id) return std::optional(health);
  return std::optional<client::BrokerHealth>();
}

}  // namespace

// Requests the drain and watches it. The cluster continues it without this command
// (controller/setting_keys.h).
Result<ExitCode> cluster_drain(Task& task, Session& session, const Retire& options) {
  const BrokerId id(options.broker);
  return with_cluster(
      task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        TRY(retire(task, cluster, options, "leaders", deadline));
        if (options.undo) return stays(task, session, options.broker);
        const int64_t left = TRY(wait_for_all(task, cluster, deadline, [&](const Placed& p) {
          return p.leader == id && p.replicas.size() > 1;
        }));
        return settled(
            task, session, left,
            fmt::format("broker {} is drained: it leads no partition that has another replica",
                        options.broker));
      });
}

Result<ExitCode> cluster_decommission(Task& task, Session& session, const Retire& options) {
  const BrokerId id(options.broker);
  return with_cluster(
      task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        TRY(retire(task, cluster, options, "replicas", deadline));
        if (options.undo) return stays(task, session, options.broker);
        int64_t left = TRY(wait_for_all(task, cluster, deadline, [&](const Placed& p) {
          return admin::lists(p.replicas, id);
        }));
        if (left > 0) {
          // The time is up: one more look for the reason.
          const Instant soon = cluster.runtime().now() + 2_s;
          const auto brokers = client::ClusterAdmin(cluster).brokers(task, soon);
          const auto topics = cluster.list_topics(task, soon);
          if (brokers && topics)
            if (const auto stuck = admin::without_heir(*brokers, *topics, id); !stuck.empty()) {
              TRY(session.out.note(task, admin::nowhere_text(stuck, id)));
              left -= static_cast<int64_t>(stuck.size());
            }
          return left > 0 ? settled(task, session, left, {}) : ExitCode::kUnhealthy;
        }
        for (;;) {
          const auto health = TRY(health_of(task, cluster, id, deadline));
          if (!health) break;
          // A broker that is gone cannot see to its own end.
          if (!health->alive) (void)client::ClusterAdmin(cluster).unregister(task, id, deadline);
          if (task.cancelled()) return fail(Errc::kCancelled);
          if (cluster.runtime().now() + kLook >= deadline) {
            TRY(session.out.note(
                task, fmt::format("broker {} holds no replicas, but has not left the cluster yet",
                                  options.broker)));
            return ExitCode::kUnhealthy;
          }
          TRY(cluster.runtime().sleep_for(task, kLook));
        }
        TRY(session.out.note(
            task,
            fmt::format("broker {} has left the cluster, and holds no replicas", options.broker)));
        return ExitCode::kOk;
      });
}

}  // namespace taffrail::cli
