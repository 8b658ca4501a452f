// taffrail cluster health | safe-to-restart | config. Exit status kUnhealthy: something is wrong,
// or would be.
#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <map>
#include <set>

#include "base/internal_topics.h"
#include "cli/commands.h"
#include "cli/idle_configs.h"
#include "cli/readiness.h"
#include "cli/retiring.h"
#include "cli/words.h"
#include "client/cluster_admin.h"
#include "client/txn_admin.h"
#include "controller/config_layers.h"
#include "controller/setting_keys.h"

namespace taffrail::cli {
namespace {

using client::BrokerHealth;
using client::MetadataQuorum;
using client::PartitionView;

/// Something that was found, with its reason.
struct Finding {
  std::string what;
  std::string where;
  std::string why;
  bool wrong = true;    ///< Something is missing, or soon may be; else it goes on.
  std::string of = {};  ///< The topic, where it is about a partition.
};

struct Findings {
  std::vector<Finding> all;

  void bad(std::string what, std::string where, std::string why, std::string of = {}) {
    all.push_back({std::move(what), std::move(where), std::move(why), true, std::move(of)});
  }
  void note(std::string what, std::string where, std::string why) {
    all.push_back({std::move(what), std::move(where), std::move(why), false});
  }
};

/// Merges identical findings about a topic's partitions into one line.
std::vector<Finding> by_topic(const std::vector<Finding>& all) {
  std::vector<Finding> lines;
  std::map<std::pair<std::string, std::string>, std::pair<size_t, size_t>> seen;
  for (const Finding& one : all) {
    const auto [place, fresh] = seen.try_emplace({one.what, one.of}, lines.size(), 0);
    if (fresh || one.of.empty()) {
      lines.push_back(one);
      continue;
    }
    ++place->second.second;
  }
  for (const auto& [key, place] : seen)
    if (const auto& [line, more] = place; more > 0)
      lines[line].where += fmt::format(" and {} more", more);
  return lines;
}

/// Prints what was found; how much of it is wrong.
Result<size_t> tell_findings(Task& task, Session& session, const Findings& findings) {
  const std::vector<Finding> lines = session.out.json() ? findings.all : by_topic(findings.all);
  Table table{{"WHAT", "WHERE", "WHY"}, {}};
  for (const Finding& line : lines) table.rows.push_back({line.what, line.where, line.why});
  if (!lines.empty() || session.out.json()) TRY(session.out.table(task, table));
  return static_cast<size_t>(std::ranges::count(lines, true, &Finding::wrong));
}

std::string broker_name(BrokerId id) { return fmt::format("broker {}", id.value); }

std::string partition_name(const std::string& topic, const PartitionView& p) {
  return fmt::format("{}-{}", printable(topic), p.index);
}

std::string list_of(const std::vector<BrokerId>& brokers) {
  std::string out;
  for (const BrokerId id : brokers) out += fmt::format("{}{}", out.empty() ? "" : ", ", id.value);
  return out.empty() ? "none" : out;
}

std::string bytes_text(int64_t bytes) {
  if (bytes >= 10 << 20) return fmt::format("{} MiB", bytes >> 20);
  return fmt::format("{} KiB", (bytes + 1023) >> 10);
}

// Names the largest topics: deleting their records frees space.
void look_at_full(const client::FullDirectory& directory, const std::string& broker,
                  Findings& findings) {
  constexpr size_t kNamed = 3;
  std::string held;
  for (size_t i = 0; i < std::min(kNamed, directory.topics.size()); ++i)
    held += fmt::format("{}{} {}", held.empty() ? "" : ", ", printable(directory.topics[i].first),
                        bytes_text(directory.topics[i].second));
  if (directory.topics.size() > kNamed) held += ", ...";
  findings.bad(
      "disk full", fmt::format("{} {}", broker, printable(directory.name)),
      fmt::format("it takes no more records; topics there: {}. Make space: `taffrail topic "
                  "trim`, a shorter retention, or a larger disk",
                  held.empty() ? "none" : held));
}

void look_at_brokers(const std::vector<BrokerHealth>& brokers, Findings& findings) {
  for (const BrokerHealth& health : brokers) {
    const std::string name = broker_name(health.broker.id);
    if (!health.alive)
      findings.bad("broker away", name,
                   "nothing was heard of it lately: start it, or decommission it");
    for (const client::ReplicaTrouble& trouble : health.troubles)
      findings.bad(trouble.what.starts_with("there is a second cluster") ? "second cluster"
                                                                         : "replica damaged",
                   fmt::format("{} on {}", trouble.of.text(), name), trouble.what);
    for (const std::string& directory : health.failed_directories)
      findings.bad(
          "directory failed", fmt::format("{} {}", name, printable(directory)),
          "its replicas have stopped: repair or replace the disk, and start the broker again");
    for (const client::FullDirectory& directory : health.full_directories)
      look_at_full(directory, name, findings);
    if (health.retire == "leaders")
      findings.note("draining", name, "it is given nothing new; `cluster drain --undo` ends that");
    if (health.retire == "replicas")
      findings.note("leaving", name,
                    "its replicas move to other brokers, then it leaves the cluster; `cluster "
                    "decommission --undo` ends that");
  }
}

// A broker that has gone silent had everything when it was last heard of, perhaps.
bool is_well(const MetadataQuorum::Member& member, const std::set<BrokerId>& alive) {
  return member.caught_up && alive.contains(member.broker);
}

void look_at_quorum(const MetadataQuorum& quorum, const std::set<BrokerId>& alive,
                    Findings& findings) {
  size_t voters = 0;
  size_t well = 0;
  for (const auto& member : quorum.members) {
    if (!member.voter) continue;
    ++voters;
    if (is_well(member, alive))
      ++well;
    else if (alive.contains(member.broker))
      findings.bad("metadata voter behind", broker_name(member.broker),
                   fmt::format("it lacks {} committed entries or more", member.lag));
  }
  if (well <= voters / 2 + 1 && well < voters)
    findings.bad("metadata at risk", "group 0",
                 fmt::format("{} of {} voters are up to date, and {} have to be", well, voters,
                             voters / 2 + 1));
}

void look_at_partition(const std::string& topic, const PartitionView& p,
                       const std::set<BrokerId>& alive, const Readiness& readiness, bool damaged,
                       Findings& findings) {
  const auto bad = [&](const char* what, std::string why) {
    findings.bad(what, partition_name(topic, p), std::move(why), topic);
  };
  const size_t majority = p.replicas.size() / 2 + 1;
  const auto living = static_cast<size_t>(std::count_if(
      p.replicas.begin(), p.replicas.end(), [&](BrokerId id) { return alive.contains(id); }));
  if (living < majority) {
    bad("no majority", fmt::format("{} of its replicas ({}) are alive, and {} have to be", living,
                                   list_of(p.replicas), majority));
  } else if (p.leader == kNoBroker) {
    bad("no leader",
        damaged ? fmt::format("a replica is damaged, and whoever held more is not there: start "
                              "that broker; if it is gone for good, `topic elect {} {} --unclean` "
                              "goes on without its records",
                              printable(topic), p.index)
                : "a majority of its replicas is alive: an election is under way");
  } else {
    std::vector<BrokerId> behind;
    for (const BrokerId id : p.replicas)
      if (const auto* unready = readiness.find({topic, p.index}, id);
          !lists(p.in_sync, id) || !alive.contains(id) ||
          (unready != nullptr && unready->kind == Readiness::Unready::kBehind))
        behind.push_back(id);
    if (!behind.empty())
      bad("not all in sync", fmt::format("behind, away or still coming: {}", list_of(behind)));
  }
}

// Replicas of partitions that are only behind are reported with their partition.
void look_at_readiness(const Readiness& readiness, const Result<MetadataQuorum>& quorum,
                       Findings& findings) {
  for (const BrokerId id : readiness.silent)
    findings.note("not checked", broker_name(id), "it does not answer about its replicas");
  for (const auto& [replica, unready] : readiness.unready)
    if (unready.kind == Readiness::Unready::kCoordinator)
      findings.bad("coordinator broken",
                   fmt::format("{} on {}", replica.first.text(), broker_name(replica.second)),
                   printable(unready.why));
  if (!quorum) return;
  for (const auto& member : quorum->members)
    if (const auto* unready = readiness.find({kMetadataTopic, 0}, member.broker);
        member.voter && member.caught_up && unready != nullptr &&
        unready->kind == Readiness::Unready::kBehind)
      findings.bad("metadata voter behind", broker_name(member.broker), unready->why);
}

// As in Kafka, the leader's config deletes on all replicas. The brokers differ during every rolling
// change of their files, so this is a note.
void look_at_retention(Task& task, client::Cluster& cluster, const std::set<BrokerId>& alive,
                       const Readiness& readiness, Instant deadline, Findings& findings) {
  std::map<std::string, std::map<std::string, std::vector<BrokerId>>> values;
  for (const BrokerId id : alive) {
    if (readiness.silent.contains(id)) continue;
    const auto configs = client::ClusterAdmin(cluster).configs(task, id, deadline);
    if (!configs) continue;
    for (const client::ConfigEntry& config : *configs)
      if (decides_deletion(config.name) || config.name == "offsets.retention.minutes")
        values[config.name][config.value.value_or("")].push_back(id);
  }
  for (const auto& [name, brokers_by_value] : values) {
    if (brokers_by_value.size() < 2) continue;
    std::string text;
    for (const auto& [value, brokers] : brokers_by_value)
      text += fmt::format("{} on broker {}; ", printable(value), list_of(brokers));
    findings.note("configs differ", name,
                  text + "the broker that leads a partition deletes on all its replicas");
  }
}

Result<> look_at_transactions(Task& task, client::Cluster& cluster, Instant deadline,
                              Findings& findings) {
  // Younger transactions are ordinary work. The margin also covers clocks that differ.
  constexpr Duration kLong = 10_s;
  client::TxnAdmin admin(cluster);
  for (const client::TxnDescription& t : TRY(admin.list(task, true, deadline))) {
    if (*t.open_for < kLong) continue;
    const bool overdue = *t.open_for > t.timeout + kLong;
    const std::string next =
        t.state == "Ongoing"
            ? fmt::format("its timeout is {} s, and `taffrail txn abort` ends it now",
                          t.timeout.ms() / 1000)
            : "it is decided, and ends when each partition has a majority";
    findings.all.push_back(
        {overdue ? "transaction overdue" : "transaction open", partitions_text(t.partitions),
         fmt::format("{} (producer {}) has held read_committed readers back for {} s: {}",
                     printable(t.id), t.producer.value, t.open_for->ms() / 1000, next),
         overdue});
  }
  for (const client::OpenTxn& t : TRY(admin.hanging(task, deadline)))
    findings.bad("transaction hangs", t.in.text(),
                 fmt::format("producer {0} holds read_committed readers at offset {1}, and no "
                             "coordinator will end that: `taffrail txn abort --producer {0}`",
                             t.producer.value, t.first.value));
  return {};
}

std::set<BrokerId> alive_of(const std::vector<BrokerHealth>& brokers) {
  std::set<BrokerId> alive;
  for (const BrokerHealth& health : brokers)
    if (health.alive) alive.insert(health.broker.id);
  return alive;
}

}  // namespace

std::vector<std::string> without_heir(const std::vector<BrokerHealth>& brokers,
                                      const std::vector<client::TopicView>& topics,
                                      BrokerId leaving) {
  std::vector<std::string> stuck;
  for (const client::TopicView& topic : topics)
    for (const PartitionView& p : topic.partitions)
      if (lists(p.replicas, leaving) &&
          std::ranges::none_of(brokers, [&](const BrokerHealth& other) {
            return other.alive && other.retire == "none" && !lists(p.replicas, other.broker.id);
          }))
        stuck.push_back(partition_name(topic.name, p));
  return stuck;
}

std::string nowhere_text(const std::vector<std::string>& stuck, BrokerId leaving) {
  return fmt::format(
      "{} partition(s), {} among them, have no place to go: no other broker is alive, stays and "
      "has none of their replicas. Start or add one, or let this one stay: `taffrail cluster "
      "decommission {} --undo`",
      stuck.size(), stuck.front(), leaving.value);
}

Result<ExitCode> cluster_health(Task& task, Session& session) {
  return with_cluster(
      task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        client::ClusterAdmin admin(cluster);
        Findings findings;
        const std::vector<BrokerHealth> brokers = TRY(admin.brokers(task, deadline));
        look_at_brokers(brokers, findings);
        const std::set<BrokerId> alive = alive_of(brokers);
        std::set<client::TopicPartition> damaged;
        for (const BrokerHealth& health : brokers)
          for (const client::ReplicaTrouble& trouble : health.troubles) damaged.insert(trouble.of);
        // Half of the time: without a leader of the metadata there is more to tell.
        const Instant give_up = cluster.runtime().now() + (deadline - cluster.runtime().now()) / 2;
        const Result<MetadataQuorum> quorum = admin.quorum(task, give_up);
        if (task.cancelled()) return fail(Errc::kCancelled);
        if (quorum)
          look_at_quorum(*quorum, alive, findings);
        else if (damaged.contains({kMetadataTopic, 0}))
          findings.bad("no controller", "group 0",
                       fmt::format("a replica is damaged, and whoever held more is not there: "
                                   "start that broker; if it is gone for good, "
                                   "`topic elect {} 0 --unclean` goes on without what it held",
                                   kMetadataTopic));
        else
          findings.bad("no controller", "group 0",
                       "most of the brokers that vote on the cluster's metadata are away");
        size_t partitions = 0;
        const std::vector<client::TopicView> topics = TRY(cluster.list_topics(task, deadline));
        const Readiness readiness = TRY(check_readiness(task, cluster, brokers, topics, deadline));
        look_at_readiness(readiness, quorum, findings);
        look_at_retention(task, cluster, alive, readiness,
                          std::min(deadline, cluster.runtime().now() + 2_s), findings);
        for (const BrokerHealth& health : brokers)
          if (health.retire == "replicas")
            if (const auto stuck = without_heir(brokers, topics, health.broker.id); !stuck.empty())
              findings.bad("cannot leave", broker_name(health.broker.id),
                           nowhere_text(stuck, health.broker.id));
        for (const client::TopicView& topic : topics)
          for (const PartitionView& p : topic.partitions) {
            ++partitions;
            look_at_partition(topic.name, p, alive, readiness,
                              damaged.contains({topic.name, p.index}), findings);
          }
        const Instant soon = std::min(deadline, cluster.runtime().now() + 3_s);
        if (std::ranges::count(topics, kTransactionsTopic, &client::TopicView::name) > 0)
          if (const Result<> seen = look_at_transactions(task, cluster, soon, findings); !seen)
            findings.note("not checked", "transactions", printable(seen.error().text()));
        if (task.cancelled()) return fail(Errc::kCancelled);
        const size_t wrong = TRY(tell_findings(task, session, findings));
        if (wrong > 0) {
          TRY(session.out.note(
              task, wrong == 1 ? "1 thing is wrong" : fmt::format("{} things are wrong", wrong)));
          return ExitCode::kUnhealthy;
        }
        TRY(session.out.say(task, fmt::format("healthy: {}, {}", count_of(brokers.size(), "broker"),
                                              count_of(partitions, "partition"))));
        return ExitCode::kOk;
      });
}

namespace {

/// min.insync.replicas of a topic; 1 if the brokers do not tell.
Result<size_t> least_in_sync(Task& task, client::Cluster& cluster, const std::string& topic,
                             Instant deadline) {
  size_t least = 1;
  for (const auto& config : TRY(client::Admin(cluster).describe_topic(task, topic, deadline)))
    if (config.name == "min.insync.replicas" && config.value)
      std::from_chars(config.value->data(), config.value->data() + config.value->size(), least);
  return least;
}

/// Why replicas of a partition other than the one on `away` do not count: "; broker 2: ...".
std::string unready_text(const Readiness& readiness, const client::TopicPartition& of,
                         const std::vector<BrokerId>& replicas, BrokerId away) {
  std::string text;
  for (const BrokerId id : replicas) {
    if (id == away) continue;
    if (readiness.silent.contains(id))
      text += fmt::format("; {} does not answer", broker_name(id));
    else if (const auto* unready = readiness.find(of, id))
      text += fmt::format("; {}: {}", broker_name(id), printable(unready->why));
  }
  return text;
}

void look_without(const MetadataQuorum& quorum, BrokerId away, const std::set<BrokerId>& alive,
                  const Readiness& readiness, Findings& findings) {
  const client::TopicPartition metadata{kMetadataTopic, 0};
  std::vector<BrokerId> brokers;
  size_t voters = 0;
  size_t left = 0;
  for (const auto& member : quorum.members) {
    if (!member.voter) continue;
    ++voters;
    brokers.push_back(member.broker);
    if (is_well(member, alive) && member.broker != away &&
        readiness.find(metadata, member.broker) == nullptr)
      ++left;
  }
  if (left < voters / 2 + 1)
    findings.bad(
        "metadata", "group 0",
        fmt::format("{} of {} voters would be left that are up to date, and {} have to be{}", left,
                    voters, voters / 2 + 1, unready_text(readiness, metadata, brokers, away)));
}

}  // namespace

Result<ExitCode> cluster_safe_to_restart(Task& task, Session& session, const int32_t& broker) {
  const BrokerId id(broker);
  return with_cluster(
      task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        client::ClusterAdmin admin(cluster);
        const std::vector<BrokerHealth> brokers = TRY(admin.brokers(task, deadline));
        if (std::none_of(brokers.begin(), brokers.end(),
                         [&](const auto& health) { return health.broker.id == id; }))
          return fail(Errc::kNotFound, fmt::format("broker {} is not registered", broker));
        Findings findings;
        // A broker that is silent holds nothing that can be counted on, though its leaders may
        // still hope for it.
        std::set<BrokerId> alive = alive_of(brokers);
        const MetadataQuorum quorum = TRY(admin.quorum(task, deadline));
        const std::vector<client::TopicView> topics = TRY(cluster.list_topics(task, deadline));
        const Readiness readiness = TRY(check_readiness(task, cluster, brokers, topics, deadline));
        for (const BrokerId silent : readiness.silent) alive.erase(silent);
        look_without(quorum, id, alive, readiness, findings);
        for (const client::TopicView& topic : topics) {
          std::optional<size_t> least;
          for (const PartitionView& p : topic.partitions) {
            if (!lists(p.replicas, id)) continue;
            const std::string name = partition_name(topic.name, p);
            if (p.replicas.size() == 1) {
              findings.bad("only replica", name,
                           "nobody else has it: it could be neither read nor written", topic.name);
              continue;
            }
            if (!least) least = TRY(least_in_sync(task, cluster, topic.name, deadline));
            // More than there are replicas cannot be asked for.
            const size_t needed =
                std::max(p.replicas.size() / 2 + 1, std::min(*least, p.replicas.size()));
            const auto left =
                static_cast<size_t>(std::ranges::count_if(p.in_sync, [&](BrokerId other) {
                  return other != id && alive.contains(other) &&
                         readiness.find({topic.name, p.index}, other) == nullptr;
                }));
            if (left < needed)
              findings.bad(
                  "no writes", name,
                  fmt::format("{} of {} replicas would be in sync, and acks=all needs {}{}", left,
                              p.replicas.size(), needed,
                              unready_text(readiness, {topic.name, p.index}, p.replicas, id)),
                  topic.name);
          }
        }
        if (TRY(tell_findings(task, session, findings)) > 0) {
          TRY(session.out.note(task, fmt::format("not now: broker {} is needed", broker)));
          return ExitCode::kUnhealthy;
        }
        TRY(session.out.say(task, fmt::format("broker {} can be restarted: the others hold "
                                              "everything that it holds, and are enough",
                                              broker)));
        return ExitCode::kOk;
      });
}

namespace {

std::string_view source_name(protocol::ConfigSource source) {
  using protocol::ConfigSource;
  switch (source) {
    case ConfigSource::kDynamicBrokerConfig:
      return "set for this broker";
    case ConfigSource::kDynamicDefaultBrokerConfig:
      return "set for all brokers";
    case ConfigSource::kStaticBrokerConfig:
      return "its configuration";
    default:
      return "default";
  }
}

}  // namespace

Result<ExitCode> cluster_config(Task& task, Session& session, const ClusterConfig& options) {
  std::map<std::string, std::optional<std::string>> changes;
  for (const std::string& pair : options.set) {
    auto [key, value] = TRY(split_pair(pair));
    changes[std::move(key)] = std::move(value);
  }
  for (const std::string& key : options.remove) changes[key] = std::nullopt;
  std::optional<BrokerId> broker;
  if (options.broker) broker = BrokerId(*options.broker);
  return with_cluster(
      task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        client::ClusterAdmin admin(cluster);
        if (!changes.empty()) TRY(admin.alter_configs(task, broker, changes, deadline));
        TRY(note_idle_configs(task, session, options.set));
        Table table{{"CONFIG", "VALUE", "FROM"}, {}};
        for (const auto& config : TRY(admin.configs(task, broker, deadline))) {
          const bool set = config.source == protocol::ConfigSource::kDynamicBrokerConfig ||
                           config.source == protocol::ConfigSource::kDynamicDefaultBrokerConfig;
          if (!set && !options.all) continue;
          table.rows.push_back({config.name,
                                config.value ? Value(printable(*config.value)) : Value(),
                                std::string(source_name(config.source))});
        }
        if (table.rows.empty() && !session.out.json()) {
          TRY(session.out.note(task, options.broker
                                         ? "nothing is set; --all shows what acts"
                                         : "nothing is set of all brokers; --broker ID --all shows "
                                           "what acts on one"));
          return ExitCode::kOk;
        }
        TRY(session.out.table(task, table));
        return ExitCode::kOk;
      });
}

}  // namespace taffrail::cli
