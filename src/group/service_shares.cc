// The requests about share groups, and what they wait for beyond the coordinator's own log.
#include "base/check.h"
#include "group/service.h"

namespace taffrail::group {

using protocol::ErrorCode;

namespace {

/// Asks the leaders about the queues of `listed`, and then replies.
void add_reports(QueueLinks& links, const std::string& group, bool in_detail, QueuesReply listed,
                 Callback reply) {
  struct Gathering {
    QueuesReply listed;
    Callback reply;
    size_t missing = 0;
  };
  const auto all = std::make_shared<Gathering>(std::move(listed), std::move(reply));
  for (size_t i = 0; i < all->listed.items.size(); ++i) {
    if (!all->listed.items[i].is_open && !in_detail) continue;
    ++all->missing;
    links.describe_queue(group, all->listed.items[i].key, in_detail, [all, i](QueueReport report) {
      all->listed.items[i].report = std::move(report);
      if (--all->missing == 0) all->reply(std::move(all->listed));
    });
  }
  if (all->missing == 0) all->reply(std::move(all->listed));
}

}  // namespace

void Service::begin_orders() {
  coordinator_->shares().set_serial_skip(static_cast<int64_t>(runtime().random().below(1 << 28)));
  orders_ = std::make_unique<QueueOrders>(
      table_.shares(), links_,
      [this] { return std::pair(partition().key(), EntryId{applied(), term()}); },
      [this](const std::string& group, const PartitionKey& key, int64_t serial) {
        coordinator_->shares().confirm(group, key, serial, runtime().now());
        wake_clock();
      });
}

Callback Service::after_orders(const std::string& group, QueueOrders::Filter awaited,
                               Callback reply) {
  return [this, group, awaited = std::move(awaited), reply = std::move(reply),
          deadline = runtime().now() + options_.share.order_timeout](Answer made) mutable {
    if (error_in(made) != ErrorCode::kNone) return reply(std::move(made));
    CHECK(orders_ != nullptr, "only a leader answers with success");
    orders_->hold(group, std::move(awaited), deadline, std::move(made), std::move(reply));
    wake_clock();
  };
}

void Service::share_heartbeat(int16_t version, const protocol::ShareGroupHeartbeatRequest& request,
                              const std::string& client_id, const std::string& client_host,
                              Callback reply) {
  ask(version, {"ShareGroupHeartbeat", request.member_id, request.member_epoch},
      {protocol::ShareGroupHeartbeatResponse{}, std::move(reply)}, [&](Call call) {
        return coordinator_->shares().heartbeat({call, request, client_id, client_host});
      });
}

void Service::share_describe(int16_t version, const std::string& group, Callback reply) {
  ask(version, {"ShareGroupDescribe"},
      {protocol::ShareGroupDescribeResponse::DescribedGroup{.group_id = group}, std::move(reply)},
      [&](Call call) { return coordinator_->shares().describe(call, group); });
}

void Service::describe_queues(int16_t version, const std::string& group,
                              const std::optional<std::set<PartitionKey>>& wanted, bool in_detail,
                              Callback reply) {
  auto then = [&links = links_, group, in_detail, reply = std::move(reply)](Answer listed) mutable {
    add_reports(links, group, in_detail, std::get<QueuesReply>(std::move(listed)),
                std::move(reply));
  };
  ask(version, {"DescribeShareGroupOffsets"}, {QueuesReply{}, std::move(then)},
      [&](Call call) { return coordinator_->shares().list_queues(call, group, wanted); });
}

void Service::reset_queues(int16_t version, const std::string& group,
                           const std::vector<QueueReset>& resets, Callback reply) {
  std::set<PartitionKey> keys;
  for (const QueueReset& reset : resets) keys.insert({reset.topic.id, reset.partition});
  auto awaited = [keys = std::move(keys)](const PartitionKey& key, const QueueOrder&) {
    return keys.contains(key);
  };
  ask(version, {.request = "AlterShareGroupOffsets", .is_administrative = true},
      {OffsetsReply{}, after_orders(group, std::move(awaited), std::move(reply))},
      [&](Call call) { return coordinator_->shares().reset(call, group, resets); });
}

void Service::drop_queues(int16_t version, const std::string& group,
                          const std::vector<TopicId>& topics, Callback reply) {
  auto awaited = [ids = std::set(topics.begin(), topics.end())](const PartitionKey& key,
                                                                const QueueOrder&) {
    return ids.contains(key.topic);
  };
  ask(version, {.request = "DeleteShareGroupOffsets", .is_administrative = true},
      {OffsetsReply{}, after_orders(group, std::move(awaited), std::move(reply))},
      [&](Call call) { return coordinator_->shares().drop(call, group, topics); });
}

}  // namespace taffrail::group
