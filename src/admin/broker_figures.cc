#include "admin/broker_figures.h"

#include <fmt/core.h>

#include <algorithm>

#include "admin/survey.h"
#include "client/admin/access_admin.h"

namespace taffrail::admin {
namespace {

// A count of only those topics that the client may see would be wrong.
Result<> count_leaders(Task& task, client::Cluster& cluster, ClusterFigures& figures) {
  const Instant deadline = cluster.runtime().now() + 2_s;
  TRY(client::AccessAdmin(cluster).check_that_all_is_visible(task, deadline));
  const std::vector<client::TopicView> topics = TRY(cluster.list_topics(task, deadline));
  for (auto& [id, broker] : figures.brokers) broker.leaders = 0;
  for (const client::TopicView& topic : topics)
    for (const client::PartitionView& partition : topic.partitions)
      if (const auto leader = figures.brokers.find(partition.leader);
          leader != figures.brokers.end())
        ++*leader->second.leaders;
  return {};
}

// Returns false, and adds nothing, if a directory has failed.
bool add_disk_use(const std::vector<SurveyedDirectory>& directories, BrokerFigures& to) {
  if (std::ranges::any_of(directories, &SurveyedDirectory::has_failed)) return false;
  uint64_t size = 0;
  for (const SurveyedDirectory& directory : directories) {
    for (const auto& [topic, replicas] : directory.replicas)
      for (const auto& [partition, bytes] : replicas)
        size = std::min<uint64_t>(size + static_cast<uint64_t>(std::max<int64_t>(bytes, 0)),
                                  INT64_MAX);
    const BrokerFigures::Disk disk{directory.total_bytes.value_or(0),
                                   directory.free_bytes.value_or(INT64_MAX)};
    if (disk.total_bytes == 0 || disk.free_bytes > disk.total_bytes) continue;
    if (!to.fullest_disk || disk.used_percent() > to.fullest_disk->used_percent())
      to.fullest_disk = disk;
  }
  to.size_bytes = static_cast<int64_t>(size);
  return true;
}

}  // namespace

int64_t BrokerFigures::Disk::used_percent() const {
  const int64_t scale = total_bytes > INT64_MAX / 100 ? 100 : 1;
  return (total_bytes - free_bytes) / scale * 100 / (total_bytes / scale);
}

Result<ClusterFigures> collect_figures(Task& task, client::Cluster& cluster,
                                       const Presence& presence) {
  ClusterFigures figures;
  Inquiry inquiry(cluster);
  std::vector<BrokerId> answering;
  for (const BrokerId id : presence.alive_brokers()) {
    BrokerFigures& broker = figures.brokers[id];
    const auto version = presence.versions.find(id);
    if (version == presence.versions.end()) {
      inquiry.missing.insert(
          fmt::format("Broker {} does not respond, so its figures are unknown.", id.value));
      continue;
    }
    answering.push_back(id);
    if (!version->second.empty()) broker.version = version->second;
  }
  for (const client::BrokerHealth& health : presence.brokers)
    if (!health.alive)
      inquiry.missing.insert(fmt::format("Broker {} is not listed, because it is away or cut off.",
                                         health.broker.id.value));
  if (const Result<> counted = count_leaders(task, cluster, figures); !counted)
    inquiry.missing.insert(
        counted.error().code == Errc::kRefused
            ? "To count leaders, you need Describe on the cluster and on the topic *."
            : fmt::format("The leaders are unknown: {}.", counted.error().text()));
  for (const auto& [id, directories] : survey_directories(task, inquiry, answering))
    if (!add_disk_use(directories, figures.brokers.at(id)))
      inquiry.missing.insert(fmt::format(
          "A data directory of broker {} has failed, so its disk use is unknown.", id.value));
  if (task.cancelled()) return fail(Errc::kCancelled);
  figures.missing = inquiry.missing;
  return figures;
}

}  // namespace taffrail::admin
