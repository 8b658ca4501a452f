// A client that waits: one request, one answer. For what happens around a measurement; what is
// measured is sent by generator.h.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/result.h"
#include "link.h"
#include "machine.h"
#include "protocol/codec.h"
#include "protocol/enums.h"
#include "protocol/frame.h"
#include "protocol/messages/metadata.h"

namespace taffrail::bench {

class Wire {
 public:
  explicit Wire(uint16_t port, double timeout_s = 10) : link_(port, timeout_s) {}
  bool connected() const { return link_.connected(); }

  /// Nothing if the broker went, or did not answer in time.
  template <class Request>
  std::optional<typename Request::Response> ask(const Request& request, int16_t version) {
    const auto frame = protocol::encode_request(1, "bench", request, version);
    if (!frame) die("encode: " + frame.error().text());
    const auto answer = exchange(frame->flat());
    if (!answer) return std::nullopt;
    auto header = protocol::decode_response_header(*answer, Request::kApi.key, version);
    if (!header) return std::nullopt;
    auto body = protocol::decode<typename Request::Response>(header->body, version);
    if (!body) return std::nullopt;
    return *std::move(body);
  }
  /// A frame, and the answer to it less its length.
  std::optional<Slice> exchange(ByteView frame);

 private:
  Link link_;
};

/// The names of topics on brokers that --beside names begin with this.
inline constexpr std::string_view kBesideTopic = "taffrail-bench-";

/// The leader of each partition.
struct Leaders {
  std::vector<uint16_t> port;                       ///< By partition; 0: nobody.
  std::vector<uint16_t> brokers;                    ///< Ports of those alive.
  size_t in_sync_min = 0;                           ///< The smallest in-sync set of all partitions.
  std::vector<std::vector<int32_t>> replicas = {};  ///< The brokers' ids, by partition.
  bool complete() const;
};
std::optional<Leaders> ask_leaders(uint16_t port, const std::string& topic);

/// The error code in an answer to a frame of build_produces().
int16_t produce_error(ByteView answer);

using Configs = std::map<std::string, std::string>;
/// Creates a topic and waits until each of its partitions has a leader and all its replicas in
/// sync.
Leaders create_topic(const std::vector<uint16_t>& ports, const std::string& topic,
                     int32_t partitions, int16_t replicas, const Configs& configs = {});
/// The same, with one replica of each partition, all on the broker at `port`.
Leaders create_topic_at(uint16_t port, const std::string& topic, int32_t partitions,
                        const Configs& configs = {});

void delete_topic(uint16_t port, const std::string& topic);

/// The ports of all brokers that the one at `port` knows.
std::vector<uint16_t> ask_brokers(uint16_t port);
/// Their ids by port; empty if the broker does not answer.
std::map<uint16_t, BrokerId> ask_broker_ids(uint16_t port);
/// The port of the coordinator of a group or a transactional id, once there is one.
uint16_t find_coordinator(uint16_t port, const std::string& key, protocol::CoordinatorType type);

}  // namespace taffrail::bench
