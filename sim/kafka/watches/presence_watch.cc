#include "sim/kafka/watches/presence_watch.h"

#include <algorithm>

#include "controller/controller.h"

namespace taffrail::sim {
namespace {

bool has_finding(const admin::Findings& findings, std::string_view what, std::string_view where) {
  return std::ranges::any_of(findings.all, [&](const admin::Finding& found) {
    return found.what == what && found.where == where;
  });
}

bool hides_fragile_partition(const admin::Findings& findings, const std::string& name,
                             size_t replicas) {
  const auto may_be_stale = [](const admin::Finding& found) {
    return found.what == "no controller" || found.what == "link broken" ||
           found.what == "metadata voter behind";
  };
  return name != "group 0" && replicas < 3 && std::ranges::none_of(findings.all, may_be_stale) &&
         !has_finding(findings, "few replicas", name.substr(0, name.rfind('-')));
}

uint32_t index_of(BrokerId id) { return static_cast<uint32_t>(id.value) - 1; }

}  // namespace

void PresenceWatch::look() {
  World& world = cluster_.world();
  const auto passes = [&](NodeId a, NodeId b) {
    return !world.net().blocked(a.value, b.value) && !world.net().blocked(b.value, a.value);
  };
  std::vector<Machine> machines;
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    const NodeId node = cluster_.broker(i);
    Machine& machine = machines.emplace_back();
    machine.incarnation = world.incarnation(node);
    machine.up = world.up(node);
    machine.serving = cluster_.serving(i);
    machine.reachable = passes(cluster_.client(0), node);
    for (uint32_t other = 0; other < cluster_.broker_count(); ++other)
      machine.linked.push_back(other == i || passes(node, cluster_.broker(other)));
  }
  const Controller* controller = cluster_.newest_controller();
  const LogIndex applied = controller == nullptr ? LogIndex{} : controller->applied();
  if (applied > applied_) applied_at_ = world.now();
  if (machines != machines_) changed_ = world.now();
  applied_ = std::max(applied_, applied);
  machines_ = std::move(machines);
}

bool PresenceWatch::answers(uint32_t broker) const {
  return machines_[broker].serving && machines_[broker].reachable;
}

size_t PresenceWatch::contacts_among(uint32_t broker, const std::vector<ReplicaId>& members) const {
  return static_cast<size_t>(std::ranges::count_if(members, [&](const ReplicaId& member) {
    const auto other = index_of(member.node);
    return machines_[other].up && machines_[broker].linked[other];
  }));
}

std::optional<Violation> PresenceWatch::judge_broker(const admin::Findings& findings,
                                                     uint32_t broker) const {
  const std::string name = fmt::format("broker {}", broker + 1);
  const bool away = has_finding(findings, "broker away", name);
  const bool cut_off = has_finding(findings, "broker cut off", name);
  if (!machines_[broker].up && !away)
    return violated("false-health", "{} is down, and health does not call it away", name);
  if (!answers(broker)) return std::nullopt;
  if (away) return violated("false-health", "{} serves, and health calls it away", name);
  size_t linked = 0;
  size_t all_links = 0;
  bool others_are_linked = false;
  for (uint32_t a = 0; a < machines_.size(); ++a)
    for (uint32_t b = 0; b < a; ++b) {
      if (!machines_[a].up || !machines_[b].up) continue;
      const bool own = a == broker || b == broker;
      all_links += own ? 1 : 0;
      linked += own && machines_[a].linked[b] ? 1 : 0;
      others_are_linked |= !own && machines_[a].linked[b] && answers(a) && answers(b);
    }
  if (cut_off && linked == all_links)
    return violated("false-health", "{} has all its links, and health calls it cut off", name);
  if (!cut_off && linked == 0 && others_are_linked)
    return violated("false-health", "{} is isolated, and health does not call it cut off", name);
  return std::nullopt;
}

std::optional<Violation> PresenceWatch::judge_group(const admin::Findings& findings,
                                                    const std::string& name,
                                                    const std::vector<ReplicaId>& members) const {
  bool possible = false;
  bool certain = false;
  std::vector<ReplicaId> everybody;
  for (uint32_t i = 0; i < machines_.size(); ++i) everybody.push_back({id_of_broker(i), {}});
  for (uint32_t i = 0; i < machines_.size(); ++i) {
    if (!machines_[i].up || contacts_among(i, members) * 2 <= members.size()) continue;
    possible = true;
    // Health judges by the largest part of a split cluster, which a smaller group may lie outside.
    certain |= answers(i) && contacts_among(i, everybody) * 2 > everybody.size() &&
               members.size() == everybody.size();
  }
  const bool reported = has_finding(findings, "no majority", name);
  if (!possible && !reported)
    return violated("false-health", "{} has no majority, and health does not report that", name);
  if (certain && reported)
    return violated("false-health", "{} has a majority, and health reports none", name);
  return std::nullopt;
}

std::optional<Violation> PresenceWatch::judge_link(const admin::Findings& findings, uint32_t a,
                                                   uint32_t b) const {
  const std::string name = fmt::format("brokers {} and {}", a + 1, b + 1);
  const bool reported = has_finding(findings, "link broken", name);
  const bool broken = machines_[a].up && machines_[b].up && !machines_[a].linked[b];
  if (reported && !broken)
    return violated("false-health", "health invents a broken link between {}", name);
  const auto is_cut_off = [&](uint32_t broker) {
    return has_finding(findings, "broker cut off", fmt::format("broker {}", broker + 1));
  };
  if (broken && answers(a) && answers(b) && !reported && !is_cut_off(a) && !is_cut_off(b))
    return violated("false-health", "health omits the broken link between {}", name);
  return std::nullopt;
}

// It tries every subset, and so shares no reasoning with the check that it judges.
bool PresenceWatch::has_linked_majority(const std::vector<ReplicaId>& members,
                                        uint32_t without) const {
  for (uint32_t subset = 0; subset < 1u << members.size(); ++subset) {
    std::vector<ReplicaId> chosen;
    for (size_t i = 0; i < members.size(); ++i)
      if ((subset >> i & 1) != 0 && index_of(members[i].node) != without)
        chosen.push_back(members[i]);
    const auto reaches_all = [&](const ReplicaId& member) {
      return contacts_among(index_of(member.node), chosen) == chosen.size();
    };
    if (chosen.size() * 2 > members.size() && std::ranges::all_of(chosen, reaches_all)) return true;
  }
  return false;
}

PresenceWatch::Groups PresenceWatch::steady_groups(Instant asked) {
  look();
  const Controller* controller = cluster_.newest_controller();
  if (!prompt_ || controller == nullptr) return {};
  std::optional<uint32_t> serving;
  for (uint32_t i = 0; i < machines_.size(); ++i) {
    if (machines_[i].up != machines_[i].serving) return {};
    if (machines_[i].serving) serving = i;
  }
  if (!serving) return {};
  // Brokers notice silence after an election timeout, and dial again within three seconds.
  const Duration notice = cluster_.node(*serving)->context().config().raft.election_max + 3_s;
  if (changed_ + notice > asked || applied_at_ + 1_s > asked) return {};
  Groups groups;
  groups["group 0"] = cluster_.replica(*serving, kMetadataPartition)->configuration().voters;
  for (const auto& [id, topic] : controller->image().topics())
    for (size_t p = 0; p < topic.partitions.size(); ++p)
      if (!topic.partitions[p].moving())
        groups[fmt::format("{}-{}", topic.name, p)] = topic.partitions[p].replicas;
  return groups;
}

std::optional<Violation> PresenceWatch::judge(const admin::Findings& findings, Instant asked) {
  const Groups groups = steady_groups(asked);
  if (groups.empty()) return std::nullopt;
  const auto& brokers = cluster_.newest_controller()->image().brokers();
  for (const auto& [id, record] : brokers)
    if (auto wrong = judge_broker(findings, index_of(id))) return wrong;
  for (const auto& [name, members] : groups)
    if (auto wrong = judge_group(findings, name, members)) return wrong;
  for (const auto& [name, members] : groups)
    if (brokers.size() > 1 && hides_fragile_partition(findings, name, members.size()))
      return violated("false-health", "one failure stops {}, and health does not say so", name);
  for (const auto& [a, first] : brokers)
    for (const auto& [b, second] : brokers) {
      if (a >= b) continue;
      if (auto wrong = judge_link(findings, index_of(a), index_of(b))) return wrong;
    }
  return std::nullopt;
}

std::optional<Violation> PresenceWatch::judge_restart(uint32_t broker, Instant asked) {
  const auto is_restarted = [&](const ReplicaId& member) {
    return index_of(member.node) == broker;
  };
  for (const auto& [name, members] : steady_groups(asked))
    if (std::ranges::any_of(members, is_restarted) && !has_linked_majority(members, broker))
      return violated("false-health",
                      "broker {} is called safe to restart, and without it no majority of {} is in "
                      "mutual contact",
                      broker + 1, name);
  return std::nullopt;
}

}  // namespace taffrail::sim
