// Brokers with a topic "t" in which the share group "g" has its queues, and workers whose requests
// a test sends one by one. The test runs in one fiber, inside QueueCluster::play().
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/support/broker_world.h"

namespace taffrail::test {

/// small_config() with two shards, one partition of __consumer_offsets, and leaders that stay.
NodeConfig queue_node_config();

struct QueueSetup {
  using Configs = std::map<std::string, std::string>;
  uint32_t brokers = 3;  ///< Each has a replica of every partition.
  int32_t partitions = 1;
  Configs group = {};
  Configs topic = {};
  NodeConfig config = queue_node_config();
  sim::Knobs knobs = {};
};

class QueueCluster : public BrokerWorld {
 public:
  /// The queues are open and empty, and the group has no members.
  explicit QueueCluster(const QueueSetup& setup = {});
  /// The calls below, and workers, may be used only in `body`.
  void play(const std::function<void()>& body, Duration limit = 900_s);

  Wire wire_to(uint32_t broker) { return connect(*wire_, broker); }
  /// Lets simulated time pass.
  void pause(Duration duration);
  int64_t wall_ms() { return wire_->runtime().wall_now().ms; }
  /// Waits until a broker leads the partition and has applied its log.
  uint32_t leader(int32_t partition = 0, const std::string& topic = "t");
  /// Kills the leader of t-0, waits for the next one, and starts the killed broker again.
  void fail_over();
  void await_serving(uint32_t broker);

  void configure(const QueueSetup::Configs& group);
  /// A member joins, stays until it is assigned so many partitions, and leaves.
  void open_queues(size_t partitions);
  void produce(Slice batch, int32_t partition = 0);
  /// One batch of so many records.
  void produce(size_t records, int32_t partition = 0);
  int64_t lag(int32_t partition = 0);

  TopicId id;

 private:
  Wire* wire_ = nullptr;
};

struct Delivery {
  int32_t partition = 0;
  int64_t offset = 0;
  int16_t count = 0;
  auto operator<=>(const Delivery&) const = default;
};
/// Sorted. It is a failure if the response has an error, or lacks the batch of a delivery.
std::vector<Delivery> deliveries_in(const protocol::ShareFetchResponse& response);
/// Runs of offsets with their delivery counts, such as "0-4:1 7:2". A partition other than the
/// first stands before its runs, as in "1/0-4:1".
std::string text_of(const std::vector<Delivery>& deliveries);

/// A member of "g" with a connection and a session at one broker.
class QueueWorker {
 public:
  using Batches = std::vector<protocol::AcknowledgementBatch>;

  /// It connects to the leader of t-0, and its session will have the first `partitions` of "t".
  QueueWorker(QueueCluster& cluster, std::string member, int32_t partitions = 1);

  /// The session's next fetch, with an exact record limit. It acknowledges in t-0.
  protocol::ShareFetchRequest next_fetch(int32_t records, Duration wait = {},
                                         Batches batches = {}) const;
  protocol::ShareAcknowledgeRequest next_acknowledge(Batches batches, int32_t partition = 0) const;
  /// Sends a request without waiting for its response.
  void begin(const auto& request, int16_t version = 2) {
    wire.send(wire.frame_of(request, version));
    sent_epoch_ = request.share_session_epoch;
  }
  /// Waits for that response. The epoch advances unless the whole request was refused.
  template <class Response = protocol::ShareFetchResponse>
  Response finish(int16_t version = 2) {
    const std::optional<Slice> frame = wire.receive(120_s);
    EXPECT_TRUE(frame.has_value()) << member << " got no response";
    if (!frame) return {};
    Response response = wire.read<Response>(*frame, version).value_or(Response{});
    if (response.error_code == protocol::ErrorCode::kNone) epoch = sent_epoch_ + 1;
    return response;
  }
  template <class Request>
  typename Request::Response ask(const Request& request, int16_t version = 2) {
    begin(request, version);
    return finish<typename Request::Response>(version);
  }

  /// text_of() the deliveries of one fetch.
  std::string take(int32_t records = 500, Duration wait = {});
  /// The error of the whole request, or else that of the partition.
  protocol::ErrorCode acknowledge(Batches batches, int32_t partition = 0);
  /// A ShareAcknowledge with epoch -1.
  protocol::ErrorCode close(Batches batches = {});

  std::string member;
  int32_t epoch = 0;
  Wire wire;

 private:
  TopicId topic_;
  int32_t partitions_;
  int32_t sent_epoch_ = 0;
};

/// Both offsets are included.
protocol::AcknowledgementBatch acknowledged(protocol::AcknowledgeType type, int64_t first,
                                            int64_t last);
inline protocol::AcknowledgementBatch accepts(int64_t first, int64_t last) {
  return acknowledged(protocol::AcknowledgeType::kAccept, first, last);
}
inline protocol::AcknowledgementBatch releases(int64_t first, int64_t last) {
  return acknowledged(protocol::AcknowledgeType::kRelease, first, last);
}
inline protocol::AcknowledgementBatch rejects(int64_t first, int64_t last) {
  return acknowledged(protocol::AcknowledgeType::kReject, first, last);
}
inline protocol::AcknowledgementBatch renews(int64_t first, int64_t last) {
  return acknowledged(protocol::AcknowledgeType::kRenew, first, last);
}

}  // namespace taffrail::test
