#include "node/foreign_brokers.h"

#include <fmt/core.h>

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

std::string ForeignBrokers::trouble(const ClusterId& own) const {
  const std::vector<Broker> all = recent(own);
  if (all.empty()) return {};
  const Broker& one = all.front();
  return fmt::format(
      "there is a second cluster: node {}{} belongs to cluster {}, and this node to {}. Records "
      "that clients write to one are missing from the other. Stop the node that founded a cluster "
      "by mistake, save its records, empty its data directories, and start it with a running "
      "broker in cluster.seeds",
      one.node.value, one.at.host.empty() ? "" : " at " + escaped(one.at.text()),
      one.cluster.text(), own.text());
}

}  // namespace taffrail
