// The topics that some container images create at every start, by KAFKA_CREATE_TOPICS.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace taffrail {
class BrokerContext;
class Task;
}  // namespace taffrail

namespace taffrail::cli {

struct FirstTopic {
  std::string name;
  int32_t partitions = -1;  ///< -1: the default.
  int16_t replicas = -1;    ///< -1: the default.
  std::string cleanup_policy = {};
  bool operator==(const FirstTopic&) const = default;
};

/// "NAME:PARTITIONS:REPLICAS:POLICY" between any of the characters in `separators`. All but the
/// name may be left out. Errors: kInvalid.
Result<std::vector<FirstTopic>> parse_first_topics(std::string_view text,
                                                   std::string_view separators);

/// Creates those that do not exist. Waits for a controller, and for as many brokers as a topic has
/// replicas. Any other refusal is logged.
void create_first_topics(Task& task, BrokerContext& broker, std::vector<FirstTopic> topics);

}  // namespace taffrail::cli
