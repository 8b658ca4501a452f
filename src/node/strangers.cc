#include "node/strangers.h"

#include <fmt/core.h>

#include "runtime/log.h"

namespace taffrail {
namespace {

// A link that is refused is dialled again within three seconds.
constexpr Duration kStrangerForgotten = 10_s;
constexpr size_t kStrangersMax = 64;

}  // namespace

void Strangers::note(const PeerIdentity& who, const Endpoint& at) {
  const Instant now = runtime_.now();
  std::erase_if(met_, [&](const auto& one) { return now - one.second.met > kStrangerForgotten; });
  const BrokerId node = who.replica.node;
  if (met_.size() < kStrangersMax || met_.contains(node)) met_[node] = {who.cluster, node, at, now};
}

std::vector<Strangers::Stranger> Strangers::recent(const ClusterId& own) const {
  std::vector<Stranger> out;
  for (const auto& [node, one] : met_)
    if (one.cluster != own && runtime_.now() - one.met <= kStrangerForgotten) out.push_back(one);
  return out;
}

std::string Strangers::trouble(const ClusterId& own) const {
  const std::vector<Stranger> all = recent(own);
  if (all.empty()) return {};
  const Stranger& one = all.front();
  return fmt::format(
      "there is a second cluster: node {}{} belongs to cluster {}, and this node to {}. Records "
      "that clients write to one are missing from the other. Stop the node that founded a cluster "
      "by mistake, save its records, empty its data directories, and start it with a running "
      "broker in cluster.seeds",
      one.node.value, one.at.host.empty() ? "" : " at " + escaped(one.at.text()),
      one.cluster.text(), own.text());
}

}  // namespace taffrail
