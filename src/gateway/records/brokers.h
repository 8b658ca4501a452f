// What the routes for records ask of the brokers, with errors as Confluent's REST Proxy numbers
// them.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "client/metadata.h"
#include "gateway/records/cursor.h"
#include "gateway/route.h"

namespace taffrail::gateway {

/// 40101 for a refused login, 40301 for a missing right, 40401 for a missing topic, 50003 if a
/// retry may help, and otherwise 50002.
Refusal refusal_of(const Error& error);

/// `explain` turns an Error into a Refusal.
template <class T>
Outcome<T> as_outcome(Result<T> result, const auto& explain) {
  if (!result) return std::unexpected(explain(result.error()));
  if constexpr (std::is_void_v<T>)
    return {};
  else
    return *std::move(result);
}

template <class T>
Outcome<T> from_brokers(Result<T> result) {
  return as_outcome(std::move(result), [](const Error& error) { return refusal_of(error); });
}

/// Errors: 40002 if no topic can have this name.
Outcome<> check_topic_name(std::string_view name);
/// Asks a broker, so that neither the topic nor the right to describe it comes from a cache.
/// Errors: 40401, and as refusal_of().
Outcome<client::TopicView> current_topic(Task& task, client::Cluster& cluster,
                                         const std::string& name, Instant deadline);
/// Errors: 40402 unless `index` is below `count`, and not negative.
Outcome<int32_t> partition_in(std::string_view topic, size_t count, int64_t index);
/// The same for a part of a path.
Outcome<int32_t> partition_in(std::string_view topic, size_t count, std::string_view index);

struct OffsetQuestion {
  std::string topic;
  std::vector<int32_t> partitions;
  int64_t timestamp = 0;  ///< A time, or one of protocol::ListOffsetsTimestamp.
  bool committed_only = false;
};
/// With one request to each leader. A time after the last record gives the end.
Outcome<std::map<int32_t, Offset>> find_offsets(Task& task, client::Cluster& cluster,
                                                OffsetQuestion question, Instant deadline);

struct Extent {
  Offset start{0};
  Offset end = kUnknownEnd;
  std::string trouble = {};  ///< If it is not empty, it says why the offsets are not known.
};
using Extents = std::map<int32_t, Extent>;
/// Where each partition of `question` begins and ends. The leaders are asked at the same time, and
/// those that fail until `deadline` leave a trouble. Errors: 40101, 40301.
Outcome<Extents> find_extents(Task& task, client::Cluster& cluster, const client::TopicView& topic,
                              const OffsetQuestion& question, Instant deadline);

inline constexpr int64_t kEarliestOffset = -2;
inline constexpr int64_t kLatestOffset = -1;

}  // namespace taffrail::gateway
