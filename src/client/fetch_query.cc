#include "client/fetch_query.h"

#include <algorithm>
#include <map>
#include <tuple>

#include "client/connection.h"
#include "protocol/messages/tier_tags.h"

namespace taffrail::client {
namespace {

// No response is as large as the field's limit.
int32_t size_field(ByteCount bytes) {
  return static_cast<int32_t>(std::min<ByteCount>(bytes, INT32_MAX));
}

Page::State state_of(const protocol::FetchResponse& response,
                     const protocol::FetchResponse::Partition& part, Offset from) {
  using enum Page::State;
  if (part.error_code == protocol::ErrorCode::kOffsetOutOfRange) return kOutOfRange;
  if (part.records.size_bytes() > 0) return kRecords;
  if (part.preferred_read_replica != kNoBroker) return kRedirected;
  if (response.throttle_time_ms > 0 && from < part.high_watermark) return kThrottled;
  return part.unknown_tags.contains(protocol::kLoadingTag) ? kLoading : kEmpty;
}

}  // namespace

FetchQuery::FetchQuery(const FetchOptions& options)
    : request_{.max_wait_ms = static_cast<int32_t>(options.wait.ms()),
               .min_bytes = options.min_bytes,
               .max_bytes = size_field(options.max),
               .isolation_level = options.committed_only
                                      ? protocol::IsolationLevel::kReadCommitted
                                      : protocol::IsolationLevel::kReadUncommitted} {}

void FetchQuery::add(const FetchPosition& position) {
  auto& topics = request_.topics;
  if (topics.empty() || topics.back().topic != position.at.topic ||
      topics.back().topic_id != position.topic_id)
    topics.push_back({.topic = position.at.topic, .topic_id = position.topic_id});
  topics.back().partitions.push_back({.partition = position.at.partition,
                                      .current_leader_epoch = position.leader_epoch,
                                      .fetch_offset = position.offset,
                                      .partition_max_bytes = size_field(position.max)});
}

std::vector<Result<Page>> FetchQuery::pages(const protocol::FetchResponse& response) const {
  struct Answers {
    size_t asked = 0;
    size_t taken = 0;
    std::vector<const protocol::FetchResponse::Partition*> parts;
  };
  // A response has either the ids or the names of its topics.
  std::map<std::tuple<TopicId, std::string_view, int32_t>, Answers> by_partition;
  const bool has_ids =
      !response.responses.empty() && !response.responses.front().topic_id.is_zero();
  const auto answers_of = [&](const auto& topic, int32_t partition) -> Answers& {
    if (has_ids) return by_partition[{topic.topic_id, std::string_view(), partition}];
    return by_partition[{TopicId(), topic.topic, partition}];
  };
  for (const auto& topic : response.responses)
    for (const auto& part : topic.partitions)
      answers_of(topic, part.partition_index).parts.push_back(&part);
  for (const auto& topic : request_.topics)
    for (const auto& asked : topic.partitions) ++answers_of(topic, asked.partition).asked;
  const bool committed_only = request_.isolation_level == protocol::IsolationLevel::kReadCommitted;
  const auto read = [&](const auto& topic, const auto& asked) -> Result<Page> {
    TRY(check_code(response.error_code, "Fetch"));
    Answers& answers = answers_of(topic, asked.partition);
    if (answers.parts.empty() && response.throttle_time_ms > 0)
      return Page{.state = Page::State::kThrottled};
    if (answers.parts.empty()) return mismatched_response("Fetch");
    if (answers.parts.size() < answers.asked)
      return fail(Errc::kUnsupported, "the broker reads a partition only once in a fetch");
    return page_of(response, *answers.parts[answers.taken++], topic.topic, asked.fetch_offset,
                   committed_only);
  };
  std::vector<Result<Page>> all;
  for (const auto& topic : request_.topics)
    for (const auto& asked : topic.partitions) all.push_back(read(topic, asked));
  return all;
}

Result<Page> page_of(const protocol::FetchResponse& response,
                     const protocol::FetchResponse::Partition& part, const std::string& topic,
                     Offset from, bool committed_only) {
  if (part.error_code != protocol::ErrorCode::kNone &&
      part.error_code != protocol::ErrorCode::kOffsetOutOfRange)
    return std::unexpected(
        kafka_error(part.error_code, TopicPartition{topic, part.partition_index}.text()));
  Page page{.state = state_of(response, part, from),
            .batches = part.records.flat(),
            .start = part.log_start_offset,
            .stable = part.last_stable_offset,
            .end = part.high_watermark};
  if (committed_only && part.aborted_transactions)
    for (const auto& one : *part.aborted_transactions)
      page.aborted.push_back({one.producer_id, one.first_offset});
  return page;
}

Result<Page> in_range(Result<Page> page, const TopicPartition& at) {
  if (!page || page->state != Page::State::kOutOfRange) return page;
  return std::unexpected(kafka_error(protocol::ErrorCode::kOffsetOutOfRange, at.text()));
}

std::unexpected<Error> throttled_error() {
  return fail(Errc::kBusy, "the client has exceeded its quota");
}

}  // namespace taffrail::client
