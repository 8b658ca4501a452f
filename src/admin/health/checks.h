// The parts of check_health(), grouped by their files. Each check adds to `findings`. A check that
// asks the cluster never fails, because the other checks must still run.
#pragma once

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "admin/health/findings.h"
#include "admin/health/presence.h"
#include "admin/health/readiness.h"
#include "client/admin/balance_admin.h"

namespace taffrail::admin {

// health/brokers.cc
const char* finding_of(const client::ReplicaTrouble& trouble);
void check_controllers(const Presence& presence, Findings& findings);
void check_links(const Presence& presence, Findings& findings);
bool is_due_to_caching(const client::ReplicaTrouble& trouble);
void check_brokers(const Presence& presence, const std::vector<client::TopicView>& topics,
                   Findings& findings);
void report_unready(const Readiness& readiness, const std::vector<client::BrokerHealth>& brokers,
                    const Result<client::MetadataQuorum>& quorum, Findings& findings);
void check_configs(Task& task, client::Cluster& cluster, const std::set<BrokerId>& alive,
                   const Readiness& readiness, Instant deadline, Findings& findings);

// health/metadata.cc
Result<client::MetadataQuorum> settled_quorum(Task& task, client::Cluster& cluster,
                                              const std::set<BrokerId>& alive, Instant deadline);
void check_quorum(const client::MetadataQuorum& quorum, const std::set<BrokerId>& alive,
                  Findings& findings);
void report_missing_controller(const Presence& presence, bool damaged, Findings& findings);

// health/moves.cc
void check_decommissions(Task& task, client::Cluster& cluster,
                         const std::vector<client::BrokerHealth>& brokers,
                         const std::vector<client::TopicView>& topics, Instant deadline,
                         Findings& findings);
void check_balancing(Task& task, client::Cluster& cluster, Instant deadline, Findings& findings);
void check_held_moves(const std::vector<client::BrokerHealth>& brokers,
                      const std::vector<client::TopicView>& topics,
                      const client::ReplicaMoves& moves, Findings& findings);
void check_blocked_balancing(Task& task, client::Cluster& cluster, const Presence& presence,
                             const std::vector<client::TopicView>& topics, Instant deadline,
                             Findings& findings);
void check_racks(const std::vector<client::BrokerHealth>& brokers, Findings& findings);
using BalancedReplicas = std::set<std::pair<client::TopicPartition, BrokerId>>;
BalancedReplicas find_balanced_replicas(Task& task, client::Cluster& cluster,
                                        const std::vector<client::TopicView>& topics,
                                        const Readiness& readiness, Instant deadline,
                                        Findings& findings);

// health/partitions.cc
void check_partition(const std::string& topic, const client::PartitionView& p,
                     const Presence& presence, const Readiness& readiness, bool damaged,
                     bool caching, const BalancedReplicas& filled,
                     const client::ReplicaMoves& moves, Findings& findings);

// health/risks.cc
void check_single_failures(const Presence& presence, const std::vector<client::TopicView>& topics,
                           const client::ReplicaMoves& moves, Findings& findings);
void check_required_replicas(Task& task, client::Cluster& cluster,
                             const std::vector<client::TopicView>& topics, Instant deadline,
                             Findings& findings);

// mirror/report.cc
void check_mirrors(Task& task, client::Cluster& cluster, Instant deadline, Findings& findings);

}  // namespace taffrail::admin
