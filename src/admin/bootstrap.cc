#include "admin/bootstrap.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "base/printable.h"
#include "protocol/messages/describe_cluster.h"

namespace taffrail::admin {
namespace {

using ClusterAnswer = protocol::DescribeClusterResponse;

// Clusters may have been formatted with the same id, so a common broker is required too.
bool is_same_cluster(const ClusterAnswer& a, const ClusterAnswer& b) {
  constexpr auto kId = &ClusterAnswer::Broker::broker_id;
  return a.cluster_id == b.cluster_id &&
         std::ranges::find_first_of(a.brokers, b.brokers, {}, kId, kId) != a.brokers.end();
}

// A restored copy has the ids of its original, but other addresses.
bool share_an_address(const ClusterAnswer& a, const ClusterAnswer& b) {
  const auto address = [](const ClusterAnswer::Broker& one) {
    return std::pair(one.host, one.port);
  };
  return std::ranges::find_first_of(a.brokers, b.brokers, {}, address, address) != a.brokers.end();
}

}  // namespace

void check_bootstrap(Task& task, client::Cluster& cluster, Findings& findings) {
  const std::vector<Endpoint>& addresses = cluster.options().bootstrap;
  if (addresses.size() < 2) return;
  Runtime& runtime = cluster.runtime();
  const Instant deadline = runtime.now() + 1_s;
  std::vector<std::optional<ClusterAnswer>> answers(addresses.size());
  Scope asking;
  for (size_t i = 0; i < addresses.size(); ++i)
    runtime.spawn(asking, "health/bootstrap", [&, i](Task& t) {
      const auto connection = client::KafkaConnection::dial(t, runtime, addresses[i],
                                                            cluster.options().connection, deadline);
      if (!connection) return;
      protocol::DescribeClusterRequest request;
      request.include_fenced_brokers = true;
      auto answer = (*connection)->call(t, request, deadline);
      if (answer && !answer->brokers.empty()) answers[i] = *std::move(answer);
      (*connection)->close(t);
    });
  asking.join(task);
  std::vector<ClusterAnswer> clusters;
  std::vector<std::string> named;
  for (size_t i = 0; i < addresses.size(); ++i) {
    const auto is_same = [&](const auto& other) { return is_same_cluster(*answers[i], other); };
    if (!answers[i]) continue;
    if (const auto known = std::ranges::find_if(clusters, is_same); known != clusters.end()) {
      if (!share_an_address(*known, *answers[i]))
        findings.note("different clusters", printable(addresses[i].text()),
                      "it advertises other addresses for all brokers than an earlier bootstrap "
                      "address. Unless it is another listener, one of them is a restored copy");
      continue;
    }
    clusters.push_back(*answers[i]);
    named.push_back(printable(addresses[i].text()));
  }
  if (clusters.size() > 1)
    findings.note("different clusters", "bootstrap addresses",
                  fmt::format("{} belong to different clusters, and this report covers only one of "
                              "them. If they are meant to be one, check the seeds of their nodes",
                              fmt::join(named, " and ")));
}

}  // namespace taffrail::admin
