// A bench for share groups: its coordinator's orders are kept, and the test delivers them.
#pragma once

#include "group/share/queue_orders.h"
#include "group/support/consumer.h"

namespace taffrail::group::test {

class TestLinks final : public QueueLinks {
 public:
  struct Sent {
    std::string group;
    PartitionKey key;
    QueueOrder order;
    Source source;
    std::function<void()> done;
  };

  uint64_t send_order(const std::string& group, const PartitionKey& key, const QueueOrder& order,
                      Source source, std::function<void()> done) override {
    sent[++last_] = {group, key, order, std::move(source), std::move(done)};
    return last_;
  }
  void cancel_order(uint64_t ticket) override { sent.erase(ticket); }
  void describe_queue(const std::string&, const PartitionKey&, bool,
                      std::function<void(QueueReport)>) override {
    CHECK(false, "only the service asks for reports");
  }
  void confirm(uint64_t ticket) {
    if (const auto one = sent.extract(ticket); !one.empty()) one.mapped().done();
  }

  std::map<uint64_t, Sent> sent;  ///< By ticket.

 private:
  uint64_t last_ = 0;
};

inline Options share_options() {
  Options options = consumer_options();
  options.share.assignment_interval = {};
  options.share.size_max = 4;
  return options;
}

class ShareBench : public Bench {
 public:
  explicit ShareBench(Options o = share_options()) : Bench(1, o) {
    on_appended = [this](const Effects& effects, LogIndex at) { orders->appended(effects, at); };
    on_applied = [this](LogIndex index) { orders->applied(applied_.index = index); };
    begin();
    topics.set("t", 2);
  }

  void change_leader() {
    orders.reset();
    fail_over();
    begin();
  }
  ShareGroups& shares() { return coordinator->shares(); }
  /// The partitions commit all orders, and the coordinator records that.
  void confirm_all() {
    while (!links.sent.empty()) links.confirm(links.sent.begin()->first);
    pass(10_ms);
  }
  /// "open t0, open t1 at 5, drop u0": the orders on their way.
  std::string orders_text() const {
    std::map<PartitionKey, std::string> words;
    for (const auto& [ticket, one] : links.sent) {
      const auto topic = topics.find(one.key.topic);
      std::string& word = words[one.key] = (one.order.drops ? "drop " : "open ") +
                                           (topic ? topic->name : "?") +
                                           std::to_string(one.key.partition);
      if (one.order.start == QueueStart::kEarliest) word += " earliest";
      if (one.order.start == QueueStart::kAtOffset)
        word += " at " + std::to_string(one.order.offset.value);
    }
    std::string text;
    for (const auto& [key, word] : words) text += (text.empty() ? "" : ", ") + word;
    return text;
  }

  Token share_beat(const ShareGroupHeartbeatRequest& request) {
    const std::string client = "c";
    return carry([&](const Call& c) { return shares().heartbeat({c, request, client, client}); },
                 1);
  }
  ErrorCode reset(int32_t partition, int64_t offset) {
    const std::vector<QueueReset> resets{{*topics.find("t"), partition, Offset(offset)}};
    return get<OffsetsReply>(
               carry([&](const Call& call) { return shares().reset(call, "g", resets); }, 0))
        .error;
  }
  OffsetsReply drop(const std::string& topic) {
    return get<OffsetsReply>(
        carry([&](const Call& call) { return shares().drop(call, "g", {topics.id(topic)}); }, 0));
  }
  ErrorCode delete_group() { return get<DeleteGroupsResponse::Deleted>(remove("g")).error_code; }

  TestLinks links;
  std::unique_ptr<QueueOrders> orders;

 private:
  void begin() {
    ++applied_.term;
    orders = std::make_unique<QueueOrders>(
        table.shares(), links, [this] { return std::pair(PartitionKey{}, applied_); },
        [this](const std::string& group, const PartitionKey& key, int64_t serial) {
          shares().confirm(group, key, serial, now);
        });
  }

  EntryId applied_;
};

/// A member of the share group "g" that does what clients do.
struct Worker {
  std::string id;
  std::vector<std::string> topics = {"t"};
  int32_t epoch = 0;
  PartitionSet assigned = {};

  ShareGroupHeartbeatRequest request() const {
    ShareGroupHeartbeatRequest r{"g", id, epoch};
    if (epoch == 0) r.subscribed_topic_names = topics;
    return r;
  }
  ErrorCode beat(ShareBench& bench) {
    const auto answer = bench.get<ShareGroupHeartbeatResponse>(bench.share_beat(request()));
    epoch = answer.member_epoch;
    if (answer.assignment) assigned = set_of(answer.assignment->topic_partitions);
    return answer.error_code;
  }
  ErrorCode leave(ShareBench& bench) {
    epoch = 0;
    return bench.get<ShareGroupHeartbeatResponse>(bench.share_beat({"g", id, -1})).error_code;
  }
  /// "t0 t1".
  std::string text(const Bench& bench) const {
    return Consumer{.id = id, .owned = assigned}.text(bench);
  }
};

}  // namespace taffrail::group::test
