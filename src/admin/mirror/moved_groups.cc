#include "admin/mirror/moved_groups.h"

#include <fmt/core.h>

#include <algorithm>

#include "admin/mirror/site.h"
#include "base/text/strings.h"
#include "client/admin/group_admin.h"

namespace taffrail::admin {

std::map<std::string, std::vector<std::string>> offsets_in_copies(
    Task& task, client::Cluster& cluster, const std::vector<std::string>& topics,
    Instant deadline) {
  constexpr size_t kGroupsMax = 100;
  std::map<std::string, std::vector<std::string>> sentences;
  const auto listed = MirrorSite(cluster, deadline).list(task);
  if (!listed) return sentences;
  for (const MirrorTopic& topic : listed->topics)
    if (topic.mirror.follows(CopyOrigin::kMirror) && std::ranges::count(topics, topic.name) > 0)
      sentences[topic.name];
  if (sentences.empty()) return sentences;
  client::GroupAdmin admin(cluster);
  const auto groups = admin.list(task, deadline);
  for (size_t i = 0; groups && i < groups->size() && cluster.runtime().now() < deadline; ++i) {
    const std::string& group = (*groups)[i].group;
    std::map<std::string, std::string> offsets;
    for (const auto& [at, committed] :
         admin.committed(task, group, deadline).value_or(client::GroupOffsetMap()))
      if (sentences.contains(at.topic) && sentences[at.topic].size() < kGroupsMax)
        append_item(offsets[at.topic], fmt::format("{}:{}", at.partition, committed.offset.value));
    for (const auto& [topic, text] : offsets)
      sentences[topic].push_back(
          fmt::format("group {} had the offsets {} in the copy {}; if it has moved here, set them "
                      "again in the new copy",
                      group, text, topic));
  }
  return sentences;
}

}  // namespace taffrail::admin
