#include "keyed_topic.h"

#include "base/random.h"
#include "crowd.h"
#include "protocol/messages/incremental_alter_configs.h"
#include "protocol/messages/produce.h"
#include "record/builder.h"

namespace taffrail::bench {

void set_config(uint16_t port, protocol::ConfigResourceType type, const std::string& of,
                const std::string& name, const std::string& value) {
  protocol::IncrementalAlterConfigsRequest request;
  request.resources.push_back({type, of, {{.name = name, .value = value}}});
  const auto answer = Wire(port).ask(request, 1);
  if (!answer || answer->responses.at(0).error_code != protocol::ErrorCode::kNone)
    die(name + " was not set");
}

KeyedReplica keyed_replica(uint16_t port, const std::string& topic) {
  protocol::DescribeLogDirsRequest request;
  request.topics.emplace().push_back({topic, {0}});
  const auto answer = Wire(port).ask(request, 4);
  if (!answer) die("the broker does not tell its sizes");
  for (const auto& result : answer->results)
    for (const auto& found : result.topics)
      if (!found.partitions.empty()) return {found.partitions[0], result.log_dir};
  die("the broker has no replica of " + topic);
}

void write_keyed(uint16_t port, const std::string& topic, uint64_t records, size_t value_bytes) {
  constexpr size_t kBatchBytes = 64 << 10;
  Crowd crowd(port, 64);
  CounterRandom random(1);
  const std::string value(value_bytes, 'v');
  uint64_t written = 0;
  size_t unanswered = 0;
  const auto send = [&](size_t client) {
    if (written == records) return;
    BatchBuilder builder;
    for (; written < records && builder.size_bytes() < kBatchBytes; ++written)
      builder.add(-1, std::to_string(random.below(records / 10)), value);
    protocol::ProduceRequest request;
    request.acks = -1;
    request.timeout_ms = 60'000;
    request.topic_data.push_back({.name = topic});
    request.topic_data[0].partition_data.push_back({.index = 0, .records = builder.finish()});
    crowd.ask(client, request, 7);
    ++unanswered;
  };
  for (size_t i = 0; i < crowd.size(); ++i) send(i);
  for (const double until = now() + 900; unanswered > 0;) {
    if (now() > until) die("the records were not written in time");
    for (const auto& answer : crowd.wait(now() + 1)) {
      const auto response = answer.as<protocol::ProduceResponse>(7);
      if (response.responses.at(0).partition_responses.at(0).error_code !=
          protocol::ErrorCode::kNone)
        die("a produce was refused");
      --unanswered;
      send(answer.client);
    }
  }
}

}  // namespace taffrail::bench
