#include "protocol/messages/describe_share_group_offsets.h"

#include <deque>

#include "api/routing/groups.h"
#include "queue/requests.h"

namespace taffrail::handlers {

using protocol::DescribeShareGroupOffsetsRequest;
using protocol::DescribeShareGroupOffsetsResponse;
using protocol::ErrorCode;

namespace {

/// The question about one group, and its part of the response.
class ShareOffsetsQuestion {
 public:
  using Out = DescribeShareGroupOffsetsResponse::Group;

  ShareOffsetsQuestion(BrokerContext& broker, int16_t version, bool with_queues,
                       DescribeShareGroupOffsetsRequest::Group asked)
      : lists_all_(!asked.topics), with_queues_(with_queues) {
    out_.group_id = std::move(asked.group_id);
    std::optional<std::set<PartitionKey>> wanted;
    if (asked.topics) wanted = look_up(broker, *asked.topics);
    if (group::Service* groups = find_groups(broker, out_.group_id))
      answer_ = ask_coordinator(*groups, &group::Service::describe_queues, version, out_.group_id,
                                wanted, with_queues);
  }

  bool wait(Task& task) { return answer_ == nullptr || answer_->done.wait(task); }

  /// Call it once, after wait().
  Out take(BrokerContext& broker) {
    const ErrorCode error =
        answer_ == nullptr ? ErrorCode::kNotCoordinator : group::error_in(answer_->answer);
    if (error != ErrorCode::kNone)
      return {.group_id = std::move(out_.group_id), .error_code = error};
    auto& items = std::get<group::QueuesReply>(answer_->answer).items;
    std::erase_if(items, is_as_good_as_dropped);
    for (Item& item : items) {
      if (!item.is_open && with_queues_) explain_order(item);
      item.report.partition_index = item.key.partition;
      if (lists_all_ && (item.is_open || with_queues_)) add(broker, item);
    }
    if (!lists_all_) fill(items);
    return std::move(out_);
  }

 private:
  using Item = group::QueuesReply::Item;

  static bool owes_letters(const Item& item) {
    return item.report.queue && item.report.queue->dying_records > 0;
  }

  /// A queue that is being dropped is shown only while something may hold the drop up.
  static bool is_as_good_as_dropped(const Item& item) {
    return item.is_dropping && item.report.error_code == ErrorCode::kNone && !owes_letters(item);
  }

  /// The leader may report the queue from before the order. So only its refusal counts, or the dead
  /// letters that the order waits for.
  static void explain_order(Item& item) {
    group::QueueReport& report = item.report;
    const std::string stall = owes_letters(item) ? report.queue->stall_reason : "";
    if (stall == queue::stall_name(queue::Stall::kDeadLetters) ||
        stall == queue::stall_name(queue::Stall::kUnreadable))
      report.queue->stall_reason = item.is_dropping ? "deleting" : "resetting";
    else if (!item.is_dropping && report.error_code == ErrorCode::kNone)
      report = {.error_code = ErrorCode::kOffsetNotAvailable,
                .error_message = "the queue is being opened"};
  }

  /// Lists the partitions in the response, with unknown offsets, and returns those that exist.
  std::set<PartitionKey> look_up(BrokerContext& broker,
                                 std::vector<DescribeShareGroupOffsetsRequest::Topic>& topics) {
    std::set<PartitionKey> keys;
    out_.topics.reserve(topics.size());
    for (auto& topic : topics) {
      const TopicRecord* record = resolve_topic(broker, topic.topic_name, {}, false);
      auto& out = out_.topics.emplace_back();
      out.topic_name = std::move(topic.topic_name);
      if (record != nullptr) out.topic_id = record->id;
      out.partitions.reserve(topic.partitions.size());
      for (const int32_t index : topic.partitions) {
        out.partitions.push_back({.partition_index = index});
        if (has_partition(record, index))
          keys.insert({record->id, index});
        else if (record != nullptr)
          out.partitions.back().error_code = ErrorCode::kUnknownTopicOrPartition;
      }
    }
    return keys;
  }

  void fill(const std::vector<Item>& items) {
    for (auto& topic : out_.topics)
      for (group::QueueReport& partition : topic.partitions) {
        const PartitionKey key{topic.topic_id, partition.partition_index};
        const auto item = std::ranges::lower_bound(items, key, {}, &Item::key);
        if (item != items.end() && item->key == key) partition = item->report;
      }
  }

  void add(BrokerContext& broker, Item& item) {
    if (out_.topics.empty() || out_.topics.back().topic_id != item.key.topic) {
      const TopicRecord* record = resolve_topic(broker, "", item.key.topic, true);
      if (record == nullptr) return;
      out_.topics.push_back({.topic_name = record->name, .topic_id = record->id});
    }
    out_.topics.back().partitions.push_back(std::move(item.report));
  }

  const bool lists_all_;
  const bool with_queues_;
  Out out_;
  Asked<group::Answer> answer_;  ///< Null if this shard has no replica of the coordinator.
};

}  // namespace

Outcome<DescribeShareGroupOffsetsResponse> describe_share_group_offsets(
    const Request& request, DescribeShareGroupOffsetsRequest message) {
  using Response = DescribeShareGroupOffsetsResponse;
  if (!serves_share_groups(request.broker))
    return refuse_each<Response>(message, ErrorCode::kUnsupportedVersion);
  keep_first(message.groups, [](const auto& group) { return ItemKey{.name = group.group_id}; });
  return Outcome<Response>::later(
      [&broker = request.broker, version = request.version,
       message = std::move(message)](Task& task) mutable -> std::optional<Response> {
        // Each group may ask many partitions, so only some groups are asked at a time.
        constexpr size_t kGroupsAtOnce = 64;
        Response response;
        Pace pace(task);
        std::deque<ShareOffsetsQuestion> open;
        for (size_t next = 0; next < message.groups.size() || !open.empty(); open.pop_front()) {
          while (next < message.groups.size() && open.size() < kGroupsAtOnce)
            open.emplace_back(broker, version, message.include_queues,
                              std::move(message.groups[next++]));
          if (!open.front().wait(task)) return std::nullopt;
          response.groups.push_back(open.front().take(broker));
          pace.step();
        }
        return response;
      });
}

}  // namespace taffrail::handlers
