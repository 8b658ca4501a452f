#include "admin/presence.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>

#include "admin/words.h"
#include "base/plant.h"
#include "protocol/describe_cluster.h"

namespace taffrail::admin {
namespace {

using BrokerAnswer = protocol::DescribeClusterResponse;
using BrokerAnswers = std::map<BrokerId, BrokerAnswer>;

constexpr Duration kPresenceTimeout = 2_s;

// A broker of an earlier release does not say whom it hears, only whom it counts as alive.
std::set<BrokerId> heard_in(const BrokerAnswer& answer) {
  const bool bug_v40 = PLANT("V40 health believes an isolated broker that all are alive");
  if (answer.broker_id != kNoBroker && !bug_v40) return {answer.heard.begin(), answer.heard.end()};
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

// Another broker, even one of another cluster, may answer at a registered address.
BrokerAnswers ask_each_broker(Task& task, client::Cluster& cluster, const BrokerAnswer& first,
                              Instant deadline) {
  BrokerAnswers answers;
  if (first.broker_id != kNoBroker) answers[first.broker_id] = first;
  if (PLANT("V41 health asks only one broker whom it hears")) return answers;
  Scope asking;
  for (const BrokerAnswer::Broker& broker : first.brokers) {
    const BrokerId id = broker.broker_id;
    cluster.learn_broker(id, address_in(broker), broker.rack);
    if (id == first.broker_id) continue;
    cluster.runtime().spawn(asking, "admin/presence", [&, id](Task& t) {
      auto answer = client::ClusterAdmin(cluster).contacts(t, id, deadline);
      if (answer && answer->cluster_id == first.cluster_id &&
          (answer->broker_id == id || answer->broker_id == kNoBroker))
        answers[id] = *std::move(answer);
    });
  }
  asking.join(task);
  return answers;
}

}  // namespace

std::string Presence::missing_majority(const std::vector<BrokerId>& members,
                                       std::string_view what) const {
  std::vector<BrokerId> away;
  std::vector<BrokerId> apart;
  for (const BrokerId id : members)
    if (!alive.contains(id)) (cut_off.contains(id) ? apart : away).push_back(id);
  const size_t living = members.size() - away.size() - apart.size();
  const size_t majority = members.size() / 2 + 1;
  if (members.empty() || living >= majority) return {};
  std::string remedy = away.empty() ? "" : "start broker " + list_of(away);
  if (!apart.empty())
    remedy += fmt::format("{}reconnect broker {}", away.empty() ? "" : "; ", list_of(apart));
  return fmt::format("{} of {} ({}) {} alive, and {} to be: {}", living, what, list_of(members),
                     living == 1 ? "is" : "are",
                     majority == 1 ? "1 has" : fmt::format("{} have", majority), remedy);
}

std::string Presence::missing_voters() const {
  return missing_majority(voters, "the brokers that vote on the cluster's metadata");
}

Result<Presence> find_presence(Task& task, client::Cluster& cluster, Instant deadline) {
  const BrokerAnswer first = TRY(client::ClusterAdmin(cluster).contacts(task, {}, deadline));
  const Instant now = cluster.runtime().now();
  BrokerAnswers answers =
      ask_each_broker(task, cluster, first, now + std::min(kPresenceTimeout, (deadline - now) / 4));
  if (task.cancelled()) return fail(Errc::kCancelled);
  // A broker of an earlier release may answer only at an address that it does not advertise.
  if (answers.empty()) answers[kNoBroker] = first;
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
  const BrokerId leader = seen.broker_id == kNoBroker ? seen.controller_id : seen.metadata_leader;
  if (presence.alive.contains(leader)) presence.controller = leader;
  for (const BrokerAnswer::Broker& broker : seen.brokers) {
    const BrokerId id = broker.broker_id;
    presence.brokers.push_back(
        {{id, address_in(broker), broker.rack}, presence.alive.contains(id)});
    if (answers.contains(id) && !presence.alive.contains(id)) presence.cut_off.insert(id);
    if (id == witness) cluster.prefer(address_in(broker));
  }
  std::ranges::sort(presence.brokers, {}, [](const auto& health) { return health.broker.id; });
  return presence;
}

}  // namespace taffrail::admin
