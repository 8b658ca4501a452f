// Goal: a share session sends only what a broker accepts: ascending ranges of records that it
// holds, and consecutive epochs. Method: examples without a network.
#include <fmt/core.h>
#include <gtest/gtest.h>

#include "client/share/acquired.h"
#include "client/share/session.h"
#include "record/builder.h"

namespace taffrail::client {
namespace {

using protocol::AcknowledgeType;

const ShareKey kFirstQueue{TopicId(), 0};
const ShareKey kSecondQueue{TopicId(), 1};

/// "0:" for a partition, followed by its ranges with their types, as in " 3-5=1".
std::string named_in(const std::vector<protocol::ShareTopic>& topics) {
  std::string text;
  for (const protocol::ShareTopic& topic : topics)
    for (const protocol::SharePartition& p : topic.partitions) {
      text += fmt::format("{}{}:", text.empty() ? "" : " ", p.partition_index);
      for (const auto& batch : p.acknowledgement_batches)
        text += fmt::format(" {}-{}={}", batch.first_offset.value, batch.last_offset.value,
                            static_cast<int>(batch.acknowledge_types.at(0)));
    }
  return text;
}

protocol::ShareFetchRequest next_share_fetch(ShareSession& session, std::vector<ShareKey> wanted) {
  protocol::ShareFetchRequest request;
  session.fill(request, std::move(wanted));
  return request;
}

protocol::ShareAcknowledgeRequest next_share_acknowledge(ShareSession& session,
                                                         bool closes = false) {
  protocol::ShareAcknowledgeRequest request;
  session.fill(request, closes);
  return request;
}

ShareSession session_holding(int64_t first, int64_t end) {
  ShareSession session;
  next_share_fetch(session, {kFirstQueue});
  session.hold(kFirstQueue, Offset(first), Offset(end));
  return session;
}

int64_t mark(ShareSession& session, int64_t first, int64_t end, AcknowledgeType type) {
  return session.acknowledge(kFirstQueue, Offset(first), Offset(end), type);
}

TEST(ShareSession, JoinsOnlyReleasesWithTheSameDelay) {
  ShareSession session = session_holding(0, 4);
  mark(session, 3, 4, AcknowledgeType::kRelease);
  for (const int64_t at : {0, 1, 2})
    session.acknowledge(kFirstQueue, Offset(at), Offset(at + 1), AcknowledgeType::kRelease,
                        at < 2 ? 9 : 0);
  const auto topics = next_share_acknowledge(session).topics;
  ASSERT_EQ(named_in(topics), "0: 0-1=2 2-2=2 3-3=2");
  const AcknowledgementBatches& batches = topics[0].partitions[0].acknowledgement_batches;
  EXPECT_EQ(batches[0].release_delay_ms, 9);
  EXPECT_EQ(batches[1].release_delay_ms, 0);
  EXPECT_EQ(batches[2].release_delay_ms, -1);
}

TEST(ShareSession, ReleasesTheAcquiredRecordsThatExceedTheMemoryOrAreMissing) {
  BatchBuilder builder({.base_offset = Offset(1)});
  for (int i = 0; i < 8; ++i) builder.add(0, "k", std::string(10'000, 'v'));
  const protocol::ShareFetchResponse::Partition part{
      .records = builder.finish(),
      .acquired_records = {{Offset(0), Offset(1), 3}, {Offset(6), Offset(9), 1}}};
  const auto read_within = [&](size_t bytes) {
    ShareSession session;
    CodecScratch scratch;
    SharedRecords out;
    EXPECT_TRUE(read_acquired(part, session, scratch, bytes, out));
    std::string text;
    for (size_t i = 0; i < out.records.size(); ++i)
      text += fmt::format("{}x{} ", out.records[i].offset.value, out.delivery_counts.at(i));
    return text + named_in(next_share_acknowledge(session).topics);
  };
  EXPECT_EQ(read_within(1'000'000), "1x3 6x1 7x1 8x1 0: 0-0=0 9-9=2");
  EXPECT_EQ(read_within(15'000), "1x3 6x1 0: 0-0=0 7-9=2");
}

TEST(ShareSession, NamesOnlyThePartitionsThatChange) {
  ShareSession session;
  EXPECT_EQ(named_in(next_share_fetch(session, {kFirstQueue}).topics), "0:");
  EXPECT_EQ(named_in(next_share_fetch(session, {kFirstQueue}).topics), "");
  const auto moved = next_share_fetch(session, {kSecondQueue});
  EXPECT_EQ(moved.share_session_epoch, 2);
  EXPECT_EQ(named_in(moved.topics), "1:");
  EXPECT_EQ(moved.forgotten_topics_data.at(0).partitions, std::vector{0});
}

TEST(ShareSession, SortsAndMergesAcknowledgements) {
  ShareSession session = session_holding(0, 6);
  for (const int64_t offset : {4, 1, 0, 5})
    mark(session, offset, offset + 1, AcknowledgeType::kAccept);
  mark(session, 2, 3, AcknowledgeType::kReject);
  EXPECT_EQ(named_in(next_share_fetch(session, {kFirstQueue}).topics), "0: 0-1=1 2-2=3 4-5=1");
  EXPECT_EQ(mark(session, 0, 9, AcknowledgeType::kRelease), 1);
  EXPECT_EQ(named_in(next_share_acknowledge(session).topics), "0: 3-3=2");
}

TEST(ShareSession, SendsARecordThatWasDeliveredAgainOnce) {
  ShareSession session = session_holding(0, 3);
  mark(session, 0, 2, AcknowledgeType::kAccept);
  session.hold(kFirstQueue, Offset(1), Offset(4));
  EXPECT_EQ(mark(session, 0, 4, AcknowledgeType::kAccept), 3);
  EXPECT_EQ(named_in(next_share_acknowledge(session).topics), "0: 0-3=1");
}

TEST(ShareSession, AcknowledgesInAPartitionWithoutFetchingIt) {
  ShareSession session = session_holding(0, 1);
  next_share_fetch(session, {kSecondQueue});
  mark(session, 0, 1, AcknowledgeType::kAccept);
  const auto request = next_share_fetch(session, {kSecondQueue});
  EXPECT_EQ(named_in(request.topics), "0: 0-0=1");
  EXPECT_EQ(request.forgotten_topics_data.at(0).partitions, std::vector{0});
}

TEST(ShareSession, RenewalsTakeTurnsWithOtherAcknowledgements) {
  ShareSession session = session_holding(0, 2);
  mark(session, 0, 1, AcknowledgeType::kAccept);
  mark(session, 1, 2, AcknowledgeType::kRenew);
  const auto renewal = next_share_acknowledge(session);
  EXPECT_TRUE(renewal.is_renew_ack);
  EXPECT_EQ(named_in(renewal.topics), "0: 1-1=4");
  EXPECT_EQ(mark(session, 1, 2, AcknowledgeType::kRenew), 1);
  const auto acceptance = next_share_acknowledge(session);
  EXPECT_FALSE(acceptance.is_renew_ack);
  EXPECT_EQ(named_in(acceptance.topics), "0: 0-0=1");
  EXPECT_TRUE(session.renews_next());
}

TEST(ShareSession, RenewsNoRecordThatItHasFinished) {
  ShareSession session = session_holding(0, 3);
  session.renew_all();
  EXPECT_EQ(named_in(next_share_acknowledge(session).topics), "0: 0-2=4");
  session.renew_all();
  mark(session, 1, 2, AcknowledgeType::kAccept);
  EXPECT_EQ(named_in(next_share_acknowledge(session).topics), "0: 1-1=1");
  EXPECT_EQ(named_in(next_share_acknowledge(session).topics), "0: 0-0=4 2-2=4");
  session.renew_all();
  mark(session, 0, 3, AcknowledgeType::kAccept);
  EXPECT_EQ(named_in(next_share_acknowledge(session).topics), "0: 0-0=1 2-2=1");
  EXPECT_FALSE(session.has_acknowledgements());
}

TEST(ShareSession, ANewSessionCarriesNothingOfTheOldOne) {
  ShareSession session = session_holding(0, 2);
  mark(session, 0, 1, AcknowledgeType::kAccept);
  EXPECT_EQ(session.reset().at(kFirstQueue).size(), 1u);
  EXPECT_EQ(mark(session, 1, 2, AcknowledgeType::kAccept), 0);
  const auto request = next_share_fetch(session, {kFirstQueue});
  EXPECT_EQ(request.share_session_epoch, 0);
  EXPECT_EQ(named_in(request.topics), "0:");
  EXPECT_EQ(next_share_acknowledge(session, /*closes=*/true).share_session_epoch, -1);
  EXPECT_FALSE(session.is_open());
}

}  // namespace
}  // namespace taffrail::client
