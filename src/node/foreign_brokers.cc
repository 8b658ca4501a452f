#include "node/foreign_brokers.h"

#include <fmt/core.h>

#include <algorithm>

#include "node/startup/founding.h"
#include "node/startup/lineage.h"
#include "runtime/log.h"

namespace taffrail {
namespace {

// A link that is refused is dialled again within three seconds.
constexpr Duration kForeignForgotten = 10_s;
constexpr size_t kForeignMax = 64;

}  // namespace

void ForeignBrokers::note(const PeerIdentity& who, const Endpoint& at) {
  const Instant now = runtime_.now();
  std::erase_if(met_, [&](const auto& one) { return now - one.second.met > kForeignForgotten; });
  const BrokerId node = who.replica.node;
  if (met_.size() < kForeignMax || met_.contains(node)) met_[node] = {who.cluster, node, at, now};
}

std::vector<ForeignBrokers::Broker> ForeignBrokers::recent(const ClusterId& own) const {
  std::vector<Broker> out;
  for (const auto& [node, one] : met_)
    if (one.cluster != own && runtime_.now() - one.met <= kForeignForgotten) out.push_back(one);
  return out;
}

std::vector<ForeignBrokers::Broker> find_foreign_seeds(
    Task& task, Runtime& runtime, const ClusterId& own, const std::vector<Endpoint>& seeds,
    const Endpoint& internal, std::shared_ptr<const crypto::TlsContext> secret, bool allow_plain) {
  // It is in no cluster, so every seed answers it.
  Peers peers(runtime, {});
  peers.set_secret(std::move(secret), allow_plain);
  std::vector<ForeignBrokers::Broker> found;
  for (const Endpoint& seed : seeds) {
    if (seed == internal) continue;
    const auto answer = discover(task, peers, seed, runtime.now() + 1_s);
    if (!answer || answer->identity.cluster.is_zero() || answer->identity.cluster == own) continue;
    found.push_back({answer->identity.cluster, answer->identity.replica.node, seed, runtime.now()});
  }
  return found;
}

std::string different_clusters_text(const ClusterId& own,
                                    const std::vector<ForeignBrokers::Broker>& others) {
  std::string text =
      fmt::format("the seeds belong to different clusters: this node is in {}", own.text());
  for (const ForeignBrokers::Broker& one : others)
    text += fmt::format(", node {} at {} in {}", one.node.value, escaped(one.at.text()),
                        one.cluster.text());
  return text +
         ". Clusters cannot be merged. Choose the one to keep, and save the records of the others. "
         "Stop all their nodes, empty their data directories, and start them again. If the "
         "clusters are meant to be separate, correct cluster.seeds instead";
}

std::string ForeignBrokers::trouble(const ClusterId& own,
                                    const std::vector<Endpoint>& seeds) const {
  std::vector<Broker> all = recent(own);
  // Other generations of this cluster have a finding of their own.
  std::erase_if(all, [&](const Broker& one) { return are_related(one.cluster, own); });
  if (all.empty()) return {};
  const auto is_seed = [&](const Broker& one) { return std::ranges::count(seeds, one.at) > 0; };
  if (seeds.size() > 1 && std::ranges::any_of(all, is_seed))
    return fmt::format("{}: {}", wire_phrase::kSecondCluster, different_clusters_text(own, all));
  const Broker& one = all.front();
  return fmt::format(
      "{}: node {}{} belongs to cluster {}, and this node to {}. Records "
      "that clients write to one are missing from the other. Stop the node that founded a cluster "
      "by mistake, save its records, empty its data directories, and start it with a running "
      "broker in cluster.seeds",
      wire_phrase::kSecondCluster, one.node.value,
      one.at.host.empty() ? "" : " at " + escaped(one.at.text()), one.cluster.text(), own.text());
}

}  // namespace taffrail
