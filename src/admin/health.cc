#include "admin/health.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <set>

#include "admin/presence.h"
#include "admin/queues.h"
#include "admin/readiness.h"
#include "admin/retiring.h"
#include "admin/words.h"
#include "base/internal_topics.h"
#include "base/printable.h"
#include "client/balance_admin.h"
#include "client/txn_admin.h"
#include "controller/config_layers.h"

namespace taffrail::admin {
namespace {

using client::BrokerHealth;
using client::MetadataQuorum;
using client::PartitionView;

std::string bytes_text(int64_t bytes) {
  if (bytes >= 10 << 20) return fmt::format("{} MiB", bytes >> 20);
  return fmt::format("{} KiB", (bytes + 1023) >> 10);
}

// Names the largest topics: deleting their records frees space.
void report_full_directory(const client::FullDirectory& directory, const std::string& broker,
                           Findings& findings) {
  constexpr size_t kNamed = 3;
  std::string held;
  for (size_t i = 0; i < std::min(kNamed, directory.topics.size()); ++i)
    held += fmt::format("{}{} {}", held.empty() ? "" : ", ", printable(directory.topics[i].first),
                        bytes_text(directory.topics[i].second));
  if (directory.topics.size() > kNamed) held += ", ...";
  findings.bad(
      "disk full", fmt::format("{} {}", broker, printable(directory.name)),
      fmt::format("the directory accepts no more records; its largest topics: {}. Free space with "
                  "`taffrail topic trim`, a shorter retention, or a larger disk",
                  held.empty() ? "none" : held));
}

// The broken links of a broker that is cut off are reported with that broker.
void check_links(const Presence& presence, Findings& findings) {
  constexpr std::string_view kRemedy =
      "check the network between them, and their internal addresses";
  for (const BrokerId id : presence.cut_off) {
    std::vector<BrokerId> others;
    for (const BrokerHealth& health : presence.brokers)
      if (health.broker.id == presence.witness || presence.is_broken(id, health.broker.id))
        others.push_back(health.broker.id);
    findings.bad("broker cut off", broker_name(id),
                 fmt::format("it is running, but it and broker {} cannot reach each other: {}",
                             list_of(others), kRemedy));
  }
  for (const auto& [a, b] : presence.broken_links)
    if (!presence.cut_off.contains(a) && !presence.cut_off.contains(b))
      findings.bad("link broken", fmt::format("brokers {} and {}", a.value, b.value),
                   fmt::format("both are running, but they cannot reach each other: {}", kRemedy));
}

// A replica reports its problem as a sentence.
bool is_due_to_caching(const client::ReplicaTrouble& trouble) {
  return trouble.what.contains(kWriteCachingConfig);
}

int64_t count_replicas(const std::vector<client::TopicView>& topics, BrokerId id,
                       bool only_without_leader = false) {
  int64_t count = 0;
  for (const client::TopicView& topic : topics)
    count += std::ranges::count_if(topic.partitions, [&](const PartitionView& p) {
      return lists(p.replicas, id) && !(only_without_leader && has_live_leader(p));
    });
  return count;
}

// A decommission needs a leader of the metadata, and a leader for each partition that it moves.
std::string remedy_for_absence(const Presence& presence,
                               const std::vector<client::TopicView>& topics, BrokerId id) {
  if (!presence.missing_voters().empty()) return "start it";
  const int64_t leaderless = count_replicas(topics, id, /*only_without_leader=*/true);
  if (leaderless == 0) return "start it, or decommission it";
  return fmt::format(
      "start it. A decommission cannot finish while {} of its partitions {} no leader", leaderless,
      leaderless == 1 ? "has" : "have");
}

// Absent brokers come first, because they often cause the other findings.
void check_brokers(const Presence& presence, const std::vector<client::TopicView>& topics,
                   Findings& findings) {
  for (const BrokerHealth& health : presence.brokers)
    if (const BrokerId id = health.broker.id; !health.alive && !presence.cut_off.contains(id))
      findings.bad("broker away", broker_name(id),
                   "it has not responded recently: " + remedy_for_absence(presence, topics, id));
  for (const BrokerHealth& health : presence.brokers) {
    const std::string name = broker_name(health.broker.id);
    for (const client::ReplicaTrouble& trouble : health.troubles)
      findings.bad(trouble.what.starts_with("there is a second cluster") ? "second cluster"
                   : is_due_to_caching(trouble)                          ? "replica in doubt"
                                                                         : "replica damaged",
                   fmt::format("{} on {}", trouble.of.text(), name), trouble.what,
                   is_due_to_caching(trouble) ? trouble.of.topic : std::string());
    for (const std::string& directory : health.failed_directories)
      findings.bad("directory failed", fmt::format("{} {}", name, printable(directory)),
                   "its replicas have stopped: repair or replace the disk, and restart the broker");
    for (const client::FullDirectory& directory : health.full_directories)
      report_full_directory(directory, name, findings);
    for (const client::SecurityNotice& notice : health.notices)
      findings.all.push_back({notice.what, name, notice.why, notice.is_problem});
    if (health.retire == "leaders")
      findings.note(
          "draining", name,
          "it gets no new leaderships or replicas; `cluster drain --undo` cancels the drain");
    if (health.retire == "replicas")
      findings.note("leaving", name,
                    fmt::format("it still has {} replica(s), and leaves the cluster when they have "
                                "moved; `cluster decommission {} --undo` cancels this",
                                count_replicas(topics, health.broker.id), health.broker.id.value));
  }
}

void check_decommissions(Task& task, client::Cluster& cluster,
                         const std::vector<BrokerHealth>& brokers,
                         const std::vector<client::TopicView>& topics, Instant deadline,
                         Findings& findings) {
  for (const BrokerHealth& health : brokers) {
    if (health.retire != "replicas") continue;
    const BrokerId id = health.broker.id;
    const auto stuck = find_stuck_partitions(task, cluster, brokers, topics, id, deadline);
    if (!stuck) {
      findings.note("not checked", "decommission of " + broker_name(id),
                    printable(stuck.error().text()));
      continue;
    }
    for (const std::string& reason : stuck->reasons)
      findings.bad("cannot leave", broker_name(id), reason);
  }
}

// A voter holds all that is committed, and lacks only an entry that is on its way.
bool awaits_entry(const MetadataQuorum::Member& member, const std::set<BrokerId>& alive) {
  return member.voter && !member.caught_up && member.lag == 0 && alive.contains(member.broker);
}

// Entries on their way are ordinary work, so they get a second to arrive. The balancer writes
// several in a row, and the slowest voter may then lack committed entries for a moment.
Result<MetadataQuorum> settled_quorum(Task& task, client::Cluster& cluster,
                                      const std::set<BrokerId>& alive, Instant deadline) {
  MetadataQuorum quorum = TRY(client::ClusterAdmin(cluster).quorum(task, deadline));
  const Instant end = std::min(deadline, cluster.runtime().now() + 1_s);
  const auto awaits = [&](const auto& member) {
    return member.voter && !member.caught_up && alive.contains(member.broker);
  };
  while (std::ranges::any_of(quorum.members, awaits) && cluster.runtime().now() < end) {
    TRY(cluster.runtime().sleep_for(task, 50_ms));
    quorum = client::ClusterAdmin(cluster).quorum(task, deadline).value_or(quorum);
  }
  return quorum;
}

void check_quorum(const MetadataQuorum& quorum, const std::set<BrokerId>& alive,
                  Findings& findings) {
  size_t voters = 0;
  size_t well = 0;
  std::vector<BrokerId> awaiting;
  for (const auto& member : quorum.members) {
    if (!member.voter) continue;
    ++voters;
    if (is_well(member, alive))
      ++well;
    else if (awaits_entry(member, alive))
      awaiting.push_back(member.broker);
    else if (alive.contains(member.broker))
      findings.bad("metadata voter behind", broker_name(member.broker),
                   fmt::format("it lacks at least {} committed entries", member.lag));
  }
  if (!awaiting.empty())
    findings.bad("metadata at risk", "group 0",
                 fmt::format("{} is being elected leader of the metadata, or is writing a change: "
                             "the newest entry is not yet on the disk of broker {}",
                             broker_name(quorum.leader), list_of(awaiting)));
  else if (well <= voters / 2 + 1 && well < voters)
    findings.bad("metadata at risk", "group 0",
                 fmt::format("{} of {} voters are up to date, and a majority is {}", well, voters,
                             voters / 2 + 1));
}

void report_missing_controller(const Presence& presence, bool damaged, Findings& findings) {
  const std::string missing = presence.missing_voters();
  std::string why =
      "a leader of the metadata is being elected. If this persists, the brokers' logs show what "
      "they are waiting for; if most disks are lost, start a surviving broker with `taffrail serve "
      "--unclean`";
  if (!missing.empty()) {
    findings.bad("no majority", "group 0", missing);
    why = "topics, configs and brokers cannot change until the metadata has a majority";
  } else if (damaged) {
    why = fmt::format(
        "a replica is damaged, and the broker with a more complete log is down: start that broker. "
        "If it is permanently gone, `topic elect {} 0 --unclean` elects a surviving replica and "
        "discards the missing entries",
        kMetadataTopic);
  } else if (presence.voters.empty()) {
    why = "a majority of the brokers that vote on the cluster's metadata may be down";
  }
  findings.bad("no controller", "group 0", std::move(why));
}

std::string why_caching_waits(const std::string& topic, const PartitionView& p,
                              const Presence& presence, const Readiness& readiness) {
  std::vector<BrokerId> down;
  std::vector<BrokerId> cut_off;
  std::vector<BrokerId> closed;
  for (const BrokerId id : p.replicas) {
    const auto* unready = readiness.find({topic, p.index}, id);
    if (!presence.alive.contains(id))
      (presence.cut_off.contains(id) ? cut_off : down).push_back(id);
    else if (unready != nullptr && !unready->open)
      closed.push_back(id);
  }
  constexpr std::string_view kCause = "a replica stopped uncleanly with write.caching enabled";
  if (down.empty() && cut_off.empty() && closed.empty())
    return fmt::format(
        "{}: the replicas are comparing their logs, and then elect a leader. If this lasts, the "
        "finding `replica in doubt` names the broker that does not answer, and its disk may be "
        "full",
        kCause);
  const char* remedy = "start it. Otherwise";
  if (down.empty())
    remedy = !cut_off.empty()
                 ? "reconnect it. Otherwise"
                 : "it is running, but its replica is not open. If its directory has failed, "
                   "repair the disk and restart the broker. Otherwise stop the broker, and then";
  const std::vector<BrokerId>& awaited = !down.empty() ? down : !cut_off.empty() ? cut_off : closed;
  return fmt::format(
      "{}, so the partition waits for broker {}, which may have the only copy of acknowledged "
      "records: {} `topic elect {} {} --unclean` elects a running replica. Unless a disk was lost "
      "too, this discards only records that were acknowledged from memory, which no consumer has "
      "read. `topic elect --all --unclean` covers every partition without a leader",
      kCause, list_of(awaited), remedy, printable(topic), p.index);
}

// Nothing is wrong with such topics, but a broker that is added gets none of their replicas.
void check_balancing(Task& task, client::Cluster& cluster, Instant deadline, Findings& findings) {
  const auto status = client::BalanceAdmin(cluster).excluded_topics(task, deadline);
  if (!status || status->unrecorded_topics.empty()) return;
  const std::vector<std::string>& topics = status->unrecorded_topics;
  findings.note("not balanced",
                printable(topics.front()) +
                    (topics.size() > 1 ? fmt::format(" and {} more", topics.size() - 1) : ""),
                "topics from before version 0.3 may have been placed manually, so they are not "
                "spread to new brokers; `taffrail cluster balance --include-old` allows that");
}

// The damage itself is reported as a problem, so this is a note.
void check_held_moves(Task& task, client::Cluster& cluster,
                      const std::vector<BrokerHealth>& brokers,
                      const std::vector<client::TopicView>& topics, Instant deadline,
                      Findings& findings) {
  const auto moves = client::BalanceAdmin(cluster).leaving_replicas(task, deadline);
  if (!moves) return;
  for (const BrokerHealth& health : brokers)
    for (const client::ReplicaTrouble& trouble : health.troubles) {
      const auto move = moves->find(trouble.of);
      if (move == moves->end() || move->second.empty()) continue;
      const auto topic = std::ranges::find(topics, trouble.of.topic, &client::TopicView::name);
      const PartitionView* p = topic == topics.end() ? nullptr : topic->find(trouble.of.partition);
      if (p == nullptr || p->leader != health.broker.id) continue;
      findings.note(
          "move waits", partition_name(topic->name, *p),
          move->second == std::vector{p->leader}
              ? "the leader's replica is damaged, and cannot be copied until it is repaired"
              : fmt::format(
                    "the leader's replica is damaged, so the replica on broker {} is kept while it "
                    "may hold the only intact copy. Start that broker, with an empty data "
                    "directory only if its disk is lost. If it is running, undo any decommission "
                    "of it; `topic move {} {} --back` then makes it a source of the repair",
                    list_of(move->second), printable(topic->name), p->index));
    }
}

// The question makes the balancer plan at once, so it is asked only if the brokers are uneven.
void check_blocked_balancing(Task& task, client::Cluster& cluster, const Presence& presence,
                             const std::vector<client::TopicView>& topics, Instant deadline,
                             Findings& findings) {
  if (presence.alive.size() < presence.brokers.size()) return;
  std::map<BrokerId, int64_t> replicas;
  for (const client::TopicView& topic : topics)
    for (const PartitionView& p : topic.partitions)
      for (const BrokerId id : p.replicas) ++replicas[id];
  std::set<int64_t> counts;
  for (const BrokerId id : presence.alive) counts.insert(replicas[id]);
  if (counts.empty() || *counts.rbegin() - *counts.begin() <= 1) return;
  const auto status = client::BalanceAdmin(cluster).describe(task, deadline);
  if (status && status->state == "blocked")
    findings.note("balancing blocked", "cluster", printable(status->reason));
}

void check_racks(const std::vector<BrokerHealth>& brokers, Findings& findings) {
  std::vector<BrokerId> without;
  for (const BrokerHealth& health : brokers)
    if (!health.broker.rack) without.push_back(health.broker.id);
  if (!without.empty() && without.size() < brokers.size())
    findings.note("no rack", "broker " + list_of(without),
                  "other brokers have a rack, but the balancer spreads replicas over the racks "
                  "only if every broker has one: set node.rack");
}

// The balancer's moves are ordinary work, so a replica that it is filling is no problem. Neither is
// a replica that has just been replaced.
using BalancedReplicas = std::set<std::pair<client::TopicPartition, BrokerId>>;
BalancedReplicas find_balanced_replicas(Task& task, client::Cluster& cluster,
                                        const std::vector<client::TopicView>& topics,
                                        Instant deadline, Findings& findings) {
  std::map<client::TopicPartition, const PartitionView*> lacking;
  for (const client::TopicView& topic : topics)
    for (const PartitionView& p : topic.partitions)
      if (p.in_sync.size() < p.replicas.size()) lacking[{topic.name, p.index}] = &p;
  BalancedReplicas replicas;
  if (lacking.empty()) return replicas;
  const auto status = client::BalanceAdmin(cluster).describe(task, deadline);
  if (!status) return replicas;
  const auto are_in_sync = [](const std::vector<BrokerId>& brokers, const PartitionView& p) {
    return std::ranges::all_of(brokers, [&](BrokerId id) { return lists(p.in_sync, id); });
  };
  for (const auto& move : status->moves) {
    const auto seen = lacking.find({move.topic, move.partition_index});
    if (!move.is_running || seen == lacking.end()) continue;
    for (const BrokerId id : seen->second->replicas)
      if (!lists(move.from, id) || (!lists(move.to, id) && are_in_sync(move.to, *seen->second)))
        replicas.insert({seen->first, id});
  }
  // The moves of small partitions may have ended since `topics` was read.
  if (const auto later = cluster.list_topics(task, deadline))
    for (const client::TopicView& topic : *later)
      for (const PartitionView& p : topic.partitions)
        if (const auto seen = lacking.find({topic.name, p.index});
            seen != lacking.end() && p.replicas.size() < seen->second->replicas.size() &&
            are_in_sync(p.replicas, p))
          for (const BrokerId id : seen->second->replicas) replicas.insert({seen->first, id});
  if (status->running_moves > 0)
    findings.note("balancing", "cluster",
                  fmt::format("{} partition(s) are moving; `taffrail cluster balance` shows the "
                              "progress",
                              status->running_moves));
  return replicas;
}

void check_partition(const std::string& topic, const PartitionView& p, const Presence& presence,
                     const Readiness& readiness, bool damaged, bool caching,
                     const BalancedReplicas& filled, Findings& findings) {
  const std::set<BrokerId>& alive = presence.alive;
  const auto bad = [&](const char* what, std::string why) {
    findings.bad(what, partition_name(topic, p), std::move(why), topic);
  };
  const bool has_leader = has_live_leader(p);
  std::vector<BrokerId> running;
  for (const BrokerId id : p.replicas)
    if (const auto* unready = readiness.find({topic, p.index}, id);
        alive.contains(id) && !readiness.silent.contains(id) &&
        (unready == nullptr || unready->open))
      running.push_back(id);
  if (std::string why = presence.missing_majority(p.replicas, "its replicas"); !why.empty()) {
    bad("no majority", std::move(why));
  } else if (!has_leader && !damaged && running.size() * 2 <= p.replicas.size()) {
    bad("no leader", fmt::format("too few of its replicas ({}) are known to be open: {}. A "
                                 "broker is still starting, or its disk has failed",
                                 list_of(p.replicas), list_of(running)));
  } else if (!has_leader && !damaged && caching) {
    bad("no leader", why_caching_waits(topic, p, presence, readiness));
  } else if (!has_leader) {
    bad("no leader",
        damaged
            ? fmt::format(
                  "a replica is damaged or on an empty disk: start the broker, or mount the disk, "
                  "that has the more complete log. If it is permanently gone, `topic elect {} {} "
                  "--unclean` elects a surviving replica and discards the missing records",
                  printable(topic), p.index)
            : "a majority of its replicas is alive: an election is under way");
  } else {
    std::vector<BrokerId> behind;
    for (const BrokerId id : p.replicas)
      if (const auto* unready = readiness.find({topic, p.index}, id);
          !lists(p.in_sync, id) || !alive.contains(id) ||
          (unready != nullptr && unready->kind == Readiness::Unready::kBehind))
        behind.push_back(id);
    std::erase_if(behind, [&](BrokerId id) {
      return alive.contains(id) && filled.contains({{topic, p.index}, id});
    });
    if (!behind.empty())
      bad("not all in sync",
          fmt::format("the {} {} {} lagging, down or still being added",
                      behind.size() == 1 ? "replica on broker" : "replicas on brokers",
                      list_of(behind), behind.size() == 1 ? "is" : "are"));
  }
}

// Replicas of partitions that are only behind are reported with their partition.
void report_unready(const Readiness& readiness, const std::vector<BrokerHealth>& brokers,
                    const Result<MetadataQuorum>& quorum, Findings& findings) {
  for (const BrokerHealth& health : brokers)
    if (readiness.silent.contains(health.broker.id))
      findings.bad(
          "broker unreachable", broker_name(health.broker.id),
          fmt::format("the cluster counts it as alive, but it does not respond at its advertised "
                      "address {}: {}",
                      printable(health.broker.at.text()),
                      quorum ? "unless it has just started, check the address that it advertises"
                             : "it may be starting, and waiting for a leader of the metadata"));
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

// A broker with such errors serves as it did before its upgrade. They are notes, because a rolling
// upgrade waits for health.
void report_config_errors(BrokerId id, const client::ConfigEntry& config, Findings& findings) {
  if (config.name != "taffrail.config.errors" || !config.value) return;
  for (std::string_view rest = *config.value; !rest.empty();) {
    const size_t end = std::min(rest.find('\n'), rest.size());
    findings.note("config error", broker_name(id), printable(rest.substr(0, end)));
    rest.remove_prefix(std::min(end + 1, rest.size()));
  }
}

// As in Kafka, the leader's config deletes on all replicas. The brokers differ during every rolling
// change of their files, so this is a note.
void check_configs(Task& task, client::Cluster& cluster, const std::set<BrokerId>& alive,
                   const Readiness& readiness, Instant deadline, Findings& findings) {
  std::map<std::string, std::map<std::string, std::vector<BrokerId>>> values;
  for (const BrokerId id : alive) {
    if (readiness.silent.contains(id)) continue;
    const auto configs = client::ClusterAdmin(cluster).configs(task, id, deadline);
    if (!configs) continue;
    for (const client::ConfigEntry& config : *configs) {
      report_config_errors(id, config, findings);
      if (decides_deletion(config.name) || config.name == "offsets.retention.minutes")
        values[config.name][config.value.value_or("")].push_back(id);
    }
  }
  for (const auto& [name, brokers_by_value] : values) {
    if (brokers_by_value.size() < 2) continue;
    std::string text;
    for (const auto& [value, brokers] : brokers_by_value)
      text += fmt::format("{} on broker {}; ", printable(value), list_of(brokers));
    findings.note("configs differ", name,
                  text + "each partition's leader applies its own value to all replicas");
  }
}

Result<> check_transactions(Task& task, client::Cluster& cluster, Instant deadline,
                            Findings& findings) {
  // Younger transactions are ordinary work. The margin also covers clocks that differ.
  constexpr Duration kLong = 10_s;
  client::TxnAdmin admin(cluster);
  for (const client::TxnDescription& t : TRY(admin.list(task, true, deadline))) {
    if (*t.open_for < kLong) continue;
    const bool overdue = *t.open_for > t.timeout + kLong;
    const std::string next =
        t.state == "Ongoing"
            ? fmt::format("its timeout is {} s, and `taffrail txn abort` aborts it now",
                          t.timeout.ms() / 1000)
            : "its outcome is decided, and it completes when each of its partitions has a majority";
    findings.all.push_back(
        {overdue ? "transaction overdue" : "transaction open", partitions_text(t.partitions),
         fmt::format("{} (producer {}) has blocked read_committed consumers for {} s: {}",
                     printable(t.id), t.producer.value, t.open_for->ms() / 1000, next),
         overdue});
  }
  for (const client::OpenTxn& t : TRY(admin.hanging(task, deadline)))
    findings.bad(
        "transaction hangs", t.in.text(),
        fmt::format("producer {0} blocks read_committed consumers at offset {1}, and no "
                    "coordinator will end its transaction: run `taffrail txn abort --producer {0}`",
                    t.producer.value, t.first.value));
  return {};
}

}  // namespace

Result<Health> check_health(Task& task, client::Cluster& cluster, Instant deadline) {
  Findings findings;
  Presence presence = TRY(find_presence(task, cluster, deadline));
  const Instant now = cluster.runtime().now();
  TRY(client::ClusterAdmin(cluster).add_details(task, presence.brokers,
                                                now + (deadline - now) / 3));
  const std::vector<BrokerHealth>& brokers = presence.brokers;
  const std::set<BrokerId>& alive = presence.alive;
  std::set<client::TopicPartition> damaged;
  std::set<client::TopicPartition> caching;
  for (const BrokerHealth& health : brokers)
    for (const client::ReplicaTrouble& trouble : health.troubles)
      (is_due_to_caching(trouble) ? caching : damaged).insert(trouble.of);
  // Half of the time: without a leader of the metadata the other checks must still run.
  const Instant give_up = cluster.runtime().now() + (deadline - cluster.runtime().now()) / 2;
  const Result<MetadataQuorum> quorum = presence.missing_voters().empty()
                                            ? settled_quorum(task, cluster, alive, give_up)
                                            : fail(Errc::kUnavailable);
  if (task.cancelled()) return fail(Errc::kCancelled);
  const std::vector<client::TopicView> topics = TRY(cluster.list_topics(task, deadline));
  check_links(presence, findings);
  check_brokers(presence, topics, findings);
  if (quorum)
    check_quorum(*quorum, alive, findings);
  else
    report_missing_controller(presence, damaged.contains({kMetadataTopic, 0}), findings);
  size_t partitions = 0;
  const Readiness readiness = TRY(check_readiness(task, cluster, brokers, topics, deadline));
  report_unready(readiness, brokers, quorum, findings);
  check_configs(task, cluster, alive, readiness, std::min(deadline, cluster.runtime().now() + 2_s),
                findings);
  check_decommissions(task, cluster, brokers, topics,
                      std::min(deadline, cluster.runtime().now() + 2_s), findings);
  const BalancedReplicas filled =
      quorum ? find_balanced_replicas(task, cluster, topics,
                                      std::min(deadline, cluster.runtime().now() + 1_s), findings)
             : BalancedReplicas();
  for (const client::TopicView& topic : topics)
    for (const PartitionView& p : topic.partitions) {
      ++partitions;
      check_partition(topic.name, p, presence, readiness, damaged.contains({topic.name, p.index}),
                      caching.contains({topic.name, p.index}), filled, findings);
    }
  if (!damaged.empty())
    check_held_moves(task, cluster, brokers, topics,
                     std::min(deadline, cluster.runtime().now() + 1_s), findings);
  check_racks(brokers, findings);
  if (quorum && brokers.size() > 1) {
    check_balancing(task, cluster, std::min(deadline, cluster.runtime().now() + 1_s), findings);
    check_blocked_balancing(task, cluster, presence, topics,
                            std::min(deadline, cluster.runtime().now() + 1_s), findings);
  }
  const Instant soon = std::min(deadline, cluster.runtime().now() + 3_s);
  if (std::ranges::count(topics, kTransactionsTopic, &client::TopicView::name) > 0)
    if (const Result<> seen = check_transactions(task, cluster, soon, findings); !seen)
      findings.note("not checked", "transactions", printable(seen.error().text()));
  if (std::ranges::any_of(brokers, &BrokerHealth::has_share_groups))
    if (const Result<> seen = check_queues(
            task, cluster, std::min(deadline, cluster.runtime().now() + 3_s), findings);
        !seen)
      findings.note("not checked", "queues", printable(seen.error().text()));
  if (task.cancelled()) return fail(Errc::kCancelled);
  return Health{std::move(findings), brokers.size(), partitions};
}

}  // namespace taffrail::admin
