#include "admin/health/presence.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "admin/words.h"
#include "controller/tier/messages.h"
#include "protocol/messages/describe_cluster.h"
#include "protocol/messages/mirror_tags.h"

namespace taffrail::admin {
namespace {

using BrokerAnswer = protocol::DescribeClusterResponse;
using BrokerAnswers = std::map<BrokerId, BrokerAnswer>;

constexpr Duration kPresenceTimeout = 2_s;
// Brokers dial a broker that has just started within a second.
constexpr Duration kContactTime = 2_s;
constexpr Duration kContactPause = 200_ms;

// A broker of an earlier release does not say whom it hears, only whom it counts as alive.
std::set<BrokerId> heard_in(const BrokerAnswer& answer) {
  if (answer.broker_id != kNoBroker) return {answer.heard.begin(), answer.heard.end()};
  std::set<BrokerId> heard;
  for (const auto& broker : answer.brokers)
    if (!broker.is_fenced) heard.insert(broker.broker_id);
  return heard;
}

std::set<BrokerId> contacts_of(BrokerId id, const BrokerAnswers& answers) {
  std::set<BrokerId> contacts = heard_in(answers.at(id));
  std::erase_if(contacts, [&](BrokerId other) {
    return other != id && answers.contains(other) && !heard_in(answers.at(other)).contains(id);
  });
  return contacts;
}

Endpoint address_in(const BrokerAnswer::Broker& broker) {
  return {broker.host, static_cast<uint16_t>(broker.port)};
}

// A broker that has not yet learned of the other's registration says nothing about it.
bool does_not_hear(BrokerId id, BrokerId other, const BrokerAnswers& answers) {
  const auto answer = answers.find(id);
  return answer != answers.end() &&
         (std::ranges::count(answer->second.brokers, other, &BrokerAnswer::Broker::broker_id) > 0 ||
          std::ranges::count(answer->second.controllers, other,
                             &BrokerAnswer::Controller::node_id) > 0) &&
         !heard_in(answer->second).contains(other);
}

// An isolated broker of an earlier release counts all as alive, which does not show that they run.
bool is_running(BrokerId id, const BrokerAnswers& answers) {
  return answers.contains(id) || std::ranges::any_of(answers, [&](const auto& one) {
           return std::ranges::count(one.second.heard, id) > 0;
         });
}

std::set<std::pair<BrokerId, BrokerId>> broken_links_in(const Presence& presence,
                                                        const BrokerAnswers& answers) {
  std::vector<BrokerId> running(presence.cut_off.begin(), presence.cut_off.end());
  for (const BrokerId id : presence.alive)
    if (is_running(id, answers)) running.push_back(id);
  std::set<std::pair<BrokerId, BrokerId>> broken;
  for (const BrokerId a : running)
    for (const BrokerId b : running)
      if (a != b && does_not_hear(a, b, answers)) broken.emplace(std::min(a, b), std::max(a, b));
  return broken;
}

// Another broker, even one of another cluster, may answer at a registered address.
BrokerAnswers ask_each_broker(Task& task, client::Cluster& cluster, const std::string& cluster_id,
                              const std::vector<BrokerId>& brokers, Instant deadline) {
  BrokerAnswers answers;
  const Instant now = cluster.runtime().now();
  const Instant give_up = now + std::min(kPresenceTimeout, (deadline - now) / 4);
  Scope asking;
  for (const BrokerId id : brokers)
    cluster.runtime().spawn(asking, "admin/presence", [&, id](Task& t) {
      auto answer = client::ClusterAdmin(cluster).contacts(t, id, give_up);
      if (answer && answer->cluster_id == cluster_id &&
          (answer->broker_id == id || answer->broker_id == kNoBroker))
        answers[id] = *std::move(answer);
    });
  asking.join(task);
  return answers;
}

void add_controller(const BrokerAnswer::Controller& node, Presence& presence) {
  const BrokerId id = node.node_id;
  client::BrokerHealth health{{id, {}, node.rack}, presence.alive.contains(id)};
  if (node.is_leaving) health.retire = "replicas";
  if (!node.trouble.empty()) health.troubles.push_back({{kMetadataTopic, 0}, node.trouble});
  for (const BrokerAnswer::Notice& notice : node.notices)
    health.notices.push_back({notice.what, notice.why, notice.is_problem});
  presence.controllers.push_back(std::move(health));
  if (node.heard.empty()) return;
  for (const BrokerId other : presence.alive)
    if (other != id && std::ranges::count(node.heard, other) == 0)
      presence.broken_links.emplace(std::min(id, other), std::max(id, other));
}

// `answers` is not empty.
Presence presence_in(const BrokerAnswers& answers) {
  const auto rank = [&](const BrokerAnswers::value_type& one) {
    const auto& [id, answer] = one;
    return std::tuple(contacts_of(id, answers).size(), answer.metadata_leader == id,
                      answer.metadata_leader != kNoBroker);
  };
  const auto& [witness, seen] = *std::ranges::max_element(answers, {}, rank);
  Presence presence;
  presence.cluster_id = seen.cluster_id;
  presence.alive = contacts_of(witness, answers);
  presence.witness = witness;
  presence.voters = seen.voters;
  presence.has_mirrors = seen.unknown_tags.contains(protocol::kMirrorTag);
  presence.has_tiers = seen.unknown_tags.contains(kTierTag);
  for (const auto& [id, answer] : answers) presence.versions[id] = answer.program_version;
  const BrokerId leader = seen.broker_id == kNoBroker ? seen.controller_id : seen.metadata_leader;
  if (presence.alive.contains(leader)) presence.controller = leader;
  for (const BrokerAnswer::Broker& broker : seen.brokers) {
    const BrokerId id = broker.broker_id;
    presence.brokers.push_back(
        {{id, address_in(broker), broker.rack}, presence.alive.contains(id)});
    if (answers.contains(id) && !presence.alive.contains(id)) presence.cut_off.insert(id);
  }
  std::ranges::sort(presence.brokers, {}, [](const auto& health) { return health.broker.id; });
  presence.broken_links = broken_links_in(presence, answers);
  for (const BrokerAnswer::Controller& node : seen.controllers) add_controller(node, presence);
  return presence;
}

}  // namespace

std::set<BrokerId> Presence::alive_brokers() const {
  std::set<BrokerId> ids = alive;
  for (const client::BrokerHealth& health : controllers) ids.erase(health.broker.id);
  return ids;
}

bool Presence::is_broken(BrokerId a, BrokerId b) const {
  return broken_links.contains({std::min(a, b), std::max(a, b)});
}

size_t Presence::most_in_contact(std::vector<BrokerId> members) const {
  if (members.empty()) return 0;
  const BrokerId last = members.back();
  members.pop_back();
  std::vector<BrokerId> contacts = members;
  std::erase_if(contacts, [&](BrokerId other) { return is_broken(last, other); });
  const size_t with_last = 1 + most_in_contact(contacts);
  return with_last >= members.size() ? with_last : std::max(with_last, most_in_contact(members));
}

std::string Presence::missing_majority(const std::vector<BrokerId>& members,
                                       std::string_view what) const {
  std::vector<BrokerId> away;
  std::vector<BrokerId> apart;
  for (const BrokerId id : members)
    if (!alive.contains(id)) (cut_off.contains(id) ? apart : away).push_back(id);
  const size_t living = members.size() - away.size() - apart.size();
  const size_t majority = members.size() / 2 + 1;
  if (members.empty() || living >= majority) return {};
  std::string remedy = away.empty() ? "" : "start " + some_of(away, majority - living);
  if (!apart.empty())
    remedy += fmt::format("{}reconnect {}",
                          away.empty()             ? ""
                          : majority - living == 1 ? ", or "
                                                   : "; ",
                          some_of(apart, majority - living));
  return fmt::format("{} of {} ({}) {} alive, but {} needed: {}", living, what, list_of(members),
                     living == 1 ? "is" : "are",
                     majority == 1 ? "1 is" : fmt::format("{} are", majority), remedy);
}

std::string Presence::missing_voters() const {
  return missing_majority(voters, "the brokers that vote on the cluster's metadata");
}

Result<Presence> find_presence(Task& task, client::Cluster& cluster, Instant deadline) {
  const BrokerAnswer first = TRY(client::ClusterAdmin(cluster).contacts(task, {}, deadline));
  std::vector<BrokerId> asked;
  for (const BrokerAnswer::Broker& broker : first.brokers) {
    cluster.learn_broker(broker.broker_id, address_in(broker), broker.rack);
    if (broker.broker_id != first.broker_id) asked.push_back(broker.broker_id);
  }
  BrokerAnswers answers = ask_each_broker(task, cluster, first.cluster_id, asked, deadline);
  // A broker of an earlier release may answer only at an address that it does not advertise.
  if (first.broker_id != kNoBroker || answers.empty()) answers[first.broker_id] = first;
  Presence presence = presence_in(answers);
  const Instant now = cluster.runtime().now();
  const Instant end = now + std::min(kContactTime, (deadline - now) / 4);
  while ((!presence.broken_links.empty() || !presence.cut_off.empty()) &&
         cluster.runtime().now() < end) {
    TRY(cluster.runtime().sleep_for(task, kContactPause));
    asked.clear();
    for (const auto& [id, answer] : answers) asked.push_back(id);
    answers = ask_each_broker(task, cluster, first.cluster_id, asked, deadline);
    // Without the answer of a broker, its broken links would seem to work.
    if (answers.size() < asked.size()) break;
    presence = presence_in(answers);
  }
  if (task.cancelled()) return fail(Errc::kCancelled);
  for (const client::BrokerHealth& health : presence.brokers)
    if (health.broker.id == presence.witness) cluster.prefer(health.broker.at);
  return presence;
}

Result<Presence> await_controller(Task& task, client::Cluster& cluster, Instant deadline) {
  const Instant give_up = cluster.runtime().now() + (deadline - cluster.runtime().now()) / 3;
  for (;;) {
    Presence presence = TRY(find_presence(task, cluster, deadline));
    if (presence.controller != kNoBroker || !presence.missing_voters().empty() ||
        cluster.runtime().now() >= give_up)
      return presence;
    TRY(cluster.runtime().sleep_for(task, 100_ms));
  }
}

}  // namespace taffrail::admin
