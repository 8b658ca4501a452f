// Goal: a share fetch sends records without a copy, and Taffrail's tagged fields have the bytes
// that docs/internals/formats.md gives them. Method: small messages, compared with bytes written by
// hand.
#include <gtest/gtest.h>

#include <algorithm>

#include "protocol/codec.h"
#include "protocol/frame.h"
#include "protocol/messages/describe_share_group_offsets.h"
#include "protocol/messages/share_acknowledge.h"
#include "protocol/messages/share_fetch.h"
#include "protocol/records/share_group_records.h"

namespace taffrail::protocol {
namespace {

template <class M>
void expect_layout(const M& message, int16_t version, std::string hex) {
  std::erase(hex, ' ');
  const Slice bytes = encode(message, version).value().flat();
  EXPECT_EQ(to_hex(bytes), hex);
  EXPECT_TRUE(decode<M>(bytes, version).value() == message);
}

TEST(ShareFetch, SendsLargeRecordsWithoutACopy) {
  const Slice batch(std::string(5000, 'a'));
  ShareFetchResponse response;
  response.responses.push_back({.partitions = {{.records = batch}}});
  const Chain chain = encode_response(1, response, 2).value();
  EXPECT_EQ(std::ranges::count(chain.pieces, batch.data(), &Slice::data), 1);
}

TEST(ShareFetch, AnUntouchedPartitionNamesNoLeaderAndHasEmptyRecords) {
  ShareFetchResponse response;
  response.responses.push_back({.partitions = {{}}});
  const std::string topic_id(32, '0');
  expect_layout(response, 1,
                "00000000 0000 00 00000000 02" + topic_id +
                    "02 00000000 0000 00 0000 00 ffffffff ffffffff 00 01 01 00 00 01 00");
  response.responses[0].partitions[0].records = Records();
  EXPECT_FALSE(encode(response, 1).has_value());
}

TEST(ShareAcknowledge, SendsTheDelayOfAReleaseOnlyIfItHasOne) {
  ShareAcknowledgeRequest request;
  auto& batch = request.topics.emplace_back()
                    .partitions.emplace_back()
                    .acknowledgement_batches.emplace_back();
  batch.acknowledge_types = {AcknowledgeType::kRelease};
  const std::string zeros(32, '0');
  const std::string head = "00 00 00000000 02" + zeros + "02 00000000 02" + zeros + "02 02";
  expect_layout(request, 1, head + "00  00 00 00");
  batch.release_delay_ms = 0;
  expect_layout(request, 1, head + "01 9a4e 08 0000000000000000  00 00 00");
  batch.release_delay_ms = 1000;
  expect_layout(request, 1, head + "01 9a4e 08 00000000000003e8  00 00 00");
}

TEST(ShareGroupQueuesRecord, HoldsItsOrdersInTaggedFields) {
  using Value = ShareGroupStatePartitionMetadataValue;
  Value value;
  value.initializing_topics.push_back({{1, 2}, "a", {3}});
  value.deleting_topics.push_back({{1, 2}, "b"});
  const std::string topic = "02 0000000000000001 0000000000000002 02";
  expect_layout(value, 0, topic + "61 02 00000003 00  01" + topic + "62 00  00");

  value.initializing_topics[0].openings.push_back({3, 7, Value::Start::kAtOffset, Offset(9)});
  value.deleting_topics[0].partitions = {5};
  value.last_serial = 7;
  value.initializing_topics[0].first_partition_count = 4;
  value.deleting_topics[0].serial = 6;
  expect_layout(
      value, 0,
      topic + "61 02 00000003" + "02 904e 17 02 00000003 0000000000000007 02 0000000000000009 00" +
          "914e 04 00000004  01" + topic + "62 02 904e 05 02 00000005 914e 08 0000000000000006" +
          "01 904e 08 0000000000000007");
}

TEST(DescribeShareGroupOffsets, HoldsTheStateOfAQueueInATaggedField) {
  expect_layout(DescribeShareGroupOffsetsRequest{.include_queues = true}, 0, "01 01 9a4e 01 01");

  DescribeShareGroupOffsetsResponse::Partition partition;
  partition.queue = {1, 2, 3, 4, 5, "x"};
  DescribeShareGroupOffsetsResponse response;
  response.groups.push_back({.topics = {{.partitions = {partition}}}});
  expect_layout(response, 0,
                "00000000 02 01 02 01" + std::string(32, '0') +
                    "02 00000000 ffffffffffffffff 00000000 0000 00"
                    "01 9a4e 2c 01 0000000000000001 0000000000000002 0000000000000003"
                    "0000000000000004 0000000000000005 0278 00"
                    "00 0000 00 00 00");
}

}  // namespace
}  // namespace taffrail::protocol
