// DescribeLogDirs: what this broker holds in each of its data directories, and how large it is.
// Each shard is asked for its own.
#include "protocol/messages/describe_log_dirs.h"

#include <map>
#include <set>

#include "api/access/security_notices.h"
#include "api/common.h"
#include "api/items.h"
#include "api/replica_states.h"
#include "api/routing/groups.h"
#include "api/routing/pace.h"
#include "api/trash.h"
#include "runtime/remote.h"
#include "storage/store.h"

namespace taffrail::handlers {

using protocol::ErrorCode;

namespace {

struct Held {
  std::string topic;
  int32_t partition = 0;
  ByteCount size = 0;
  int64_t lag = 0;
  Partition::CompactionView compaction;
};

struct Directory {
  uint32_t number = 0;
  std::string failure;
  bool full = false;
  std::optional<DiskSpace> space;
  std::vector<Held> held;
  std::vector<protocol::DescribeLogDirsResponse::Trouble> troubles;
  std::vector<protocol::DescribeLogDirsResponse::Notice> notices;
  bool has_share_groups = false;
};

Directory directory_of(Task& task, BrokerContext& shard) {
  Directory out;
  out.number = shard.runtime().directory();
  if (shard.runtime().shard() == ShardId(0)) out.notices = security_notices(shard);
  for (const auto& [what, notice] : shard.notices())
    out.notices.push_back({what, notice.why, notice.is_problem});
  for (const group::Service* groups : shard.coordinators().all<group::Service>())
    out.has_share_groups |= groups->coordinator() != nullptr && !groups->table().shares().empty();
  out.failure = shard.directory_failure();
  if (!out.failure.empty()) return out;
  for (const Partition* partition : shard.partitions()) {
    const ReadView view = partition->view();
    out.held.push_back(
        {partition->topic_name(), partition->key().partition, partition->size_bytes(),
         std::max<int64_t>(view.high_watermark - view.log_end, 0), partition->compaction()});
    const std::string trouble =
        partition->group() == nullptr ? std::string() : partition->group()->trouble();
    if (!trouble.empty())
      out.troubles.push_back({partition->topic_name(), partition->key().partition, trouble, {}});
  }
  out.full = shard.store() != nullptr && shard.store()->wal().disk_full();
  const RaftGroup* metadata =
      shard.driver() == nullptr ? nullptr : shard.driver()->find(kMetadataPartition);
  if (const std::string trouble = metadata == nullptr ? std::string() : metadata->trouble();
      !trouble.empty())
    out.troubles.push_back({kMetadataTopic, 0, trouble, {}});
  if (const std::string others =
          metadata == nullptr ? std::string() : metadata->disputes_of_others();
      !others.empty())
    out.notices.push_back({"two histories", others, true});
  if (const std::string trouble = shard.controller().trouble(); !trouble.empty())
    out.troubles.push_back({kMetadataTopic, 0, trouble, {}});
  if (!shard.runtime().is_first_of_directory()) return out;
  if (const auto space = shard.runtime().disk().space(task)) out.space = *space;
  return out;
}

// This answer leaves the directories out, because a disk that hangs must not delay it.
protocol::DescribeLogDirsResponse response_of_replicas(Task& task, BrokerContext& broker) {
  auto states = replica_states(task, broker);
  if (!states) return {.error_code = ErrorCode::kRequestTimedOut};
  return {.replicas = *std::move(states)};
}

}  // namespace

Outcome<protocol::DescribeLogDirsResponse> describe_log_dirs(
    const Request& request, protocol::DescribeLogDirsRequest message) {
  return Outcome<protocol::DescribeLogDirsResponse>::later([&broker = request.broker,
                                                            message =
                                                                std::move(message)](Task& task) {
    if (!message.trash.empty())
      return protocol::DescribeLogDirsResponse{.trash = serve_trash(task, broker, message.trash)};
    if (message.include_replicas) return response_of_replicas(task, broker);
    protocol::DescribeLogDirsResponse response;
    std::vector<Question<Directory>> questions;
    for (uint32_t i = 0; i < broker.runtime().shard_count(); ++i) {
      const auto answer = questions.emplace_back(broker.runtime()).answer();
      broker.post(ShardId(i), [answer](BrokerContext& shard) {
        shard.run("broker/log-dirs", [&shard, answer](Task& t) {
          answer.give(shard.runtime(), directory_of(t, shard));
        });
      });
    }
    Pace pace(task);
    std::set<std::pair<std::string_view, int32_t>> wanted;
    if (message.topics)
      for (const auto& topic : *message.topics)
        for (const int32_t partition : topic.partitions) {
          wanted.emplace(bounded_topic(topic.topic), partition);
          pace.step();
        }

    const std::vector<std::string>& names = broker.config().data_dirs;
    response.results.resize(broker.runtime().directory_count());
    for (size_t i = 0; i < response.results.size(); ++i)
      response.results[i].log_dir = i < names.size() ? names[i] : std::string();
    std::vector<std::map<std::string, std::vector<protocol::DescribeLogDirsResponse::Partition>>>
        topics(response.results.size());
    for (auto& question : questions) {
      const auto one = question.wait(task, broker.runtime().now() + 10_s);
      if (!one) {
        response.error_code = ErrorCode::kRequestTimedOut;
        for (auto& directory : response.results) directory.error_code = ErrorCode::kRequestTimedOut;
        return response;
      }
      auto& directory = response.results[one->number];
      if (!one->failure.empty()) directory.error_code = ErrorCode::kKafkaStorageError;
      for (const Held& held : one->held) {
        pace.step();
        if (!message.topics || wanted.contains({held.topic, held.partition}))
          topics[one->number][held.topic].push_back({held.partition,
                                                     static_cast<int64_t>(held.size),
                                                     held.lag,
                                                     false,
                                                     held.compaction.cleanable_bytes,
                                                     held.compaction.compacted_at_ms,
                                                     {}});
      }
      directory.troubles.insert(directory.troubles.end(), one->troubles.begin(),
                                one->troubles.end());
      response.notices.insert(response.notices.end(), one->notices.begin(), one->notices.end());
      response.has_share_groups |= one->has_share_groups;
      directory.is_full = directory.is_full || one->full;
      if (one->space) {
        directory.total_bytes = static_cast<int64_t>(one->space->total);
        directory.usable_bytes = static_cast<int64_t>(one->space->free);
        directory.reserved_bytes = static_cast<int64_t>(one->space->reserved);
      }
    }
    for (; !wanted.empty(); pace.step()) wanted.erase(wanted.begin());
    for (size_t i = 0; i < topics.size(); ++i) {
      for (auto& [name, partitions] : topics[i]) {
        std::sort(partitions.begin(), partitions.end(), [](const auto& a, const auto& b) {
          return a.partition_index < b.partition_index;
        });
        response.results[i].topics.push_back({name, std::move(partitions), {}});
      }
    }
    return response;
  });
}

}  // namespace taffrail::handlers
