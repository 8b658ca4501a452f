#include "admin/undelete_space.h"

#include <fmt/core.h>

#include <algorithm>
#include <numeric>

#include "admin/access/every_broker.h"
#include "protocol/messages/describe_log_dirs.h"

namespace taffrail::admin {
namespace {

constexpr Duration kSpaceTimeout = 2_s;
constexpr Duration kSpaceInterval = 5_s;
// The space of logs that a broker has just deleted shows only after a while.
constexpr int kSpaceTries = 3;
constexpr int64_t kSpareBytesMax = 1_GiB;

}  // namespace

std::string CopySpace::shortage_of(Task& task, BrokerId broker) {
  protocol::DescribeLogDirsRequest request;
  auto& asked = request.topics.emplace().emplace_back();
  asked.topic = copy_;
  asked.partitions.resize(sizes_.size());
  std::iota(asked.partitions.begin(), asked.partitions.end(), 0);
  const auto response =
      cluster_.call(task, broker, request, cluster_.runtime().now() + kSpaceTimeout);
  if (!response) return {};
  for (const auto& directory : response->results) {
    if (directory.total_bytes <= 0) continue;
    int64_t needed = 0;
    for (const auto& topic : directory.topics)
      for (const auto& held : topic.partitions)
        if (const auto p = static_cast<size_t>(held.partition_index); p < sizes_.size())
          needed += std::max<int64_t>(sizes_[p] - held.partition_size, 0);
    const int64_t spare = std::min(directory.total_bytes / 20, kSpareBytesMax);
    unchecked_bytes_ = std::min(unchecked_bytes_, spare / 2);
    const int64_t missing = needed == 0 ? 0 : needed + spare - directory.usable_bytes;
    if (missing > 0)
      return fmt::format("broker {} needs {} MiB more free space in {} for the copy", broker.value,
                         (missing >> 20) + 1, escaped(directory.log_dir));
  }
  return {};
}

std::string CopySpace::find_shortage(Task& task) {
  unchecked_bytes_ = kSpareBytesMax;
  const auto brokers = registered_brokers(task, cluster_, cluster_.runtime().now() + kSpaceTimeout);
  for (const RegisteredBroker& broker : brokers.value_or(std::vector<RegisteredBroker>()))
    if (std::string why = broker.fenced ? "" : shortage_of(task, broker.view.id); !why.empty())
      return why;
  return {};
}

Result<> CopySpace::check(Task& task, ByteCount bytes) {
  unchecked_bytes_ -= static_cast<int64_t>(bytes);
  if (unchecked_bytes_ > 0 && cluster_.runtime().now() < due_) return {};
  for (int tries = 1;; ++tries) {
    std::string why = find_shortage(task);
    if (why.empty()) break;
    if (tries == kSpaceTries) return fail(Errc::kNoSpace, std::move(why));
    TRY(cluster_.runtime().sleep_for(task, 1_s));
  }
  due_ = cluster_.runtime().now() + kSpaceInterval;
  return {};
}

}  // namespace taffrail::admin
