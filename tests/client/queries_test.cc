// Goal: every client draws the same conclusions from a response. Method: responses as Kafka and
// Taffrail shape them, read by the pure halves of the queries.
#include <gtest/gtest.h>

#include "client/config_query.h"
#include "client/fetch_query.h"
#include "client/offset_query.h"
#include "client/retry.h"
#include "protocol/messages/tier_tags.h"

namespace taffrail::client {
namespace {

using protocol::ErrorCode;
using FetchedPart = protocol::FetchResponse::Partition;

Result<Page> page_from_five(const std::optional<FetchedPart>& part, int32_t throttle_ms = 0) {
  FetchQuery query({});
  query.add({.at = {"t", 0}, .offset = Offset(5)});
  protocol::FetchResponse response{.throttle_time_ms = throttle_ms};
  if (part) response.responses.push_back({.topic = "t", .partitions = {*part}});
  return query.pages(response).at(0);
}

TEST(FetchQuery, TellsWithheldRecordsFromTheEndOfTheLog) {
  using enum Page::State;
  const FetchedPart behind{.high_watermark = Offset(9)};
  EXPECT_EQ(page_from_five(behind)->state, kEmpty);
  EXPECT_EQ(page_from_five(behind, 100)->state, kThrottled);
  EXPECT_EQ(page_from_five(std::nullopt, 100)->state, kThrottled);
  EXPECT_EQ(page_from_five(FetchedPart{.high_watermark = Offset(5)}, 100)->state, kEmpty);
  EXPECT_EQ(page_from_five(std::nullopt).error().code, Errc::kCorrupt);
  FetchedPart part = behind;
  part.unknown_tags.add(protocol::kLoadingTag, "");
  EXPECT_EQ(page_from_five(part)->state, kLoading);
  part.preferred_read_replica = BrokerId(2);
  EXPECT_EQ(page_from_five(part)->state, kRedirected);
  part.records = Slice(as_bytes("batch"));
  EXPECT_EQ(page_from_five(part, 100)->state, kRecords);
}

TEST(FetchQuery, APageOutOfRangeKeepsTheLogStart) {
  const Result<Page> page = page_from_five(
      FetchedPart{.error_code = ErrorCode::kOffsetOutOfRange, .log_start_offset = Offset(7)});
  EXPECT_EQ(page->start, Offset(7));
  EXPECT_EQ(in_range(page, {"t", 0}).error().code, Errc::kOutOfRange);
}

TEST(FetchQuery, MatchesPartitionsByIdAndRepeatedOnesInOrder) {
  FetchQuery query({});
  for (const uint64_t id : {1, 2, 1}) query.add({.at = {"t", 0}, .topic_id = {0, id}});
  protocol::FetchResponse response;
  for (const auto& [id, end] : {std::pair{2U, 20}, {1U, 10}, {1U, 11}})
    response.responses.push_back(
        {.topic_id = {0, id}, .partitions = {{.high_watermark = Offset(end)}}});
  std::vector<int64_t> ends;
  for (const Result<Page>& page : query.pages(response)) ends.push_back(page.value().end.value);
  EXPECT_EQ(ends, (std::vector<int64_t>{10, 20, 11}));
  // Kafka responds once, for one of the two offsets.
  response.responses.pop_back();
  const auto merged = query.pages(response);
  EXPECT_EQ(merged.at(0).error().code, Errc::kUnsupported);
  EXPECT_EQ(merged.at(1).value().end, Offset(20));
  EXPECT_EQ(merged.at(2).error().code, Errc::kUnsupported);
}

TEST(OffsetQuery, OnlyASearchByTimeMayFindNothing) {
  const protocol::ListOffsetsResponse response{
      .topics = {{"t", {{1, ErrorCode::kNotLeaderOrFollower}, {0}}}}};
  for (const int64_t time : {int64_t{1000}, int64_t{protocol::ListOffsetsTimestamp::kLatest}}) {
    OffsetQuery query(time);
    for (const int32_t partition : {0, 1, 2}) query.add({"t", partition});
    const auto found = query.offsets(response);
    EXPECT_EQ(found.at(0).has_value(), time >= 0);
    EXPECT_EQ(found.at(1).error().code, Errc::kNotLeader);
    EXPECT_EQ(found.at(2).error().code, Errc::kCorrupt);
  }
}

TEST(ConfigQuery, AResourceThatIsRefusedOrOmittedHasNoConfigs) {
  ConfigQuery query(protocol::ConfigResourceType::kTopic);
  query.add("a").add("b").add("c");
  const auto all = query.configs(
      {.results = {{.error_code = ErrorCode::kTopicAuthorizationFailed, .resource_name = "b"},
                   {.resource_name = "a", .configs = {{"z", "1"}, {"y", "2"}}}}});
  EXPECT_EQ(all.at(0).value().front().name, "y");
  EXPECT_EQ(value_in(*all.at(0), "z"), "1");
  EXPECT_EQ(all.at(1).error().code, Errc::kRefused);
  EXPECT_EQ(all.at(2).error().code, Errc::kCorrupt);
}

TEST(Retries, AChangeIsNotRepeatedAfterALostResponseAndARefusalNever) {
  for (const Repeat repeat :
       {Repeat::kAtMostOnce, Repeat::kAtLeastOnce, Repeat::kInSession, Repeat::kWithNewMetadata}) {
    for (const Errc lost : {Errc::kTimedOut, Errc::kClosed})
      EXPECT_EQ(is_temporary({lost, ""}, repeat), repeat != Repeat::kAtMostOnce);
    for (const Errc final : {Errc::kRefused, Errc::kCancelled, Errc::kInvalid})
      EXPECT_FALSE(is_temporary({final, ""}, repeat));
    EXPECT_TRUE(is_temporary(kafka_error(ErrorCode::kNotController, ""), repeat));
  }
}

}  // namespace
}  // namespace taffrail::client
