// What the application sent and was sent, and what befell it. Explanations are chosen from this.
#pragma once

#include <memory>

#include "base/bytes.h"
#include "client/record.h"
#include "protocol/api_key.h"
#include "protocol/errors.h"
#include "sim/kafka/outside/fault_line.h"

namespace taffrail::sim::outside {

using client::TopicPartition;
using OffsetMap = std::map<TopicPartition, Offset>;

/// What a request writes to one partition, reads from it, or commits for it.
struct Piece {
  TopicPartition at;
  Offset first = kNoOffset;  ///< A write has it once it is acknowledged, and a commit never.
  Offset end = kNoOffset;    ///< One past the fetched records, or the offset of a commit.
  Slice batch = {};          ///< The valid batch of a write.
  protocol::ErrorCode error = protocol::ErrorCode::kNone;
};

/// A request with its response. A moment that has not come is never().
struct Request {
  uint64_t process = 0;  ///< The instance of the application.
  uint32_t broker = 0;
  protocol::ApiKey key = protocol::ApiKey::kNone;
  int16_t version = 0;
  int32_t correlation = 0;
  /// A fetch has an aim only once it has returned records, and a commit only if it advances.
  Aim aim = Aim::kNone;
  std::string group = {};
  std::optional<std::string> instance = {};  ///< group.instance.id.
  std::string transactional_id = {};
  int16_t acks = -1;
  bool aborts = false;
  bool reads_uncommitted = false;
  std::vector<Piece> pieces = {};

  Instant sent = {};
  Instant delivered = Instant::never();
  Instant answered = Instant::never();
  Instant told = Instant::never();  ///< The response has left for the application.
  protocol::ErrorCode error = protocol::ErrorCode::kNone;  ///< The first one in the response.

  bool succeeded() const { return answered != Instant::never() && error == decltype(error)::kNone; }
  /// The topics, the group or the transactional id by which a fault can name it.
  std::vector<std::string> names() const;
  /// "the write to invoices-0".
  std::string text() const;
};
using RequestPtr = std::shared_ptr<Request>;

/// A fetch that does not continue where its process's last fetch of the partition has ended.
struct Seek {
  Instant when;
  uint64_t process = 0;
  TopicPartition at;
  Offset to;
};

struct Strike {
  Instant when;
  FaultLine fault;
  RequestPtr request;  ///< Null without `on=`.
};

/// Each list is in the order of time.
struct Story {
  std::vector<RequestPtr> requests;  ///< Only those with an aim.
  std::vector<Seek> seeks;
  std::vector<Strike> strikes;
  std::vector<Step> incidents;  ///< The steps of faults, and the exits and restarts.
};

inline constexpr const char* kApp = "app";
/// "n1" for broker 0.
std::string node_name(uint32_t broker);
/// The start of a user's text, as one printable line.
std::string shown(std::string_view text, size_t bytes_max = 100);

/// `piece` is null for a request without pieces. A fetch has no step for its sending.
Step step_of_sending(const Request& request, const Piece* piece);
Step step_of_answer(const Request& request, const Piece* piece);
Step step_of_seek(const Seek& seek);

}  // namespace taffrail::sim::outside
