// Goal: ShareFetch and ShareAcknowledge keep their sessions as Kafka does, and a request that is
// wrong gets Kafka's code and changes nothing.
// Method: workers send single requests to simulated brokers of two shards. After a refusal, another
// worker shows which records are free, and the first shows that it still holds the others.
#include <deque>

#include "broker/support/queue_world.h"

namespace taffrail::test {
namespace queue_requests {

using namespace protocol;
using enum ErrorCode;

TEST(ShareSessions, RefuseWrongEpochsAndChangeNothing) {
  QueueCluster w({.brokers = 1});
  w.play([&] {
    w.produce(3);
    QueueWorker a(w, "a");
    for (const int32_t epoch : {1, -1}) {
      a.epoch = epoch;
      EXPECT_EQ(a.ask(a.next_fetch(1)).error_code, kShareSessionNotFound);
      EXPECT_EQ(a.acknowledge({accepts(0, 0)}), kShareSessionNotFound);
    }
    a.epoch = 0;
    EXPECT_EQ(a.take(1), "0:1");
    EXPECT_EQ(a.take(1), "1:1");
    for (const int32_t epoch : {1, 3, -2}) {
      a.epoch = epoch;
      const ShareFetchResponse refused = a.ask(a.next_fetch(1, {}, {accepts(0, 1)}));
      EXPECT_EQ(refused, ShareFetchResponse{.error_code = kInvalidShareSessionEpoch});
      EXPECT_EQ(a.acknowledge({accepts(0, 1)}), kInvalidShareSessionEpoch);
    }
    a.epoch = 0;
    EXPECT_EQ(a.ask(a.next_fetch(1, {}, {accepts(0, 1)})).error_code, kInvalidRequest);
    EXPECT_EQ(a.acknowledge({accepts(0, 1)}), kInvalidShareSessionEpoch);
    EXPECT_EQ(w.lag(), 3);
    a.epoch = 2;
    EXPECT_EQ(a.acknowledge({accepts(0, 1)}), kNone);
    EXPECT_EQ(a.take(), "2:1");
  });
}

TEST(ShareSessions, RefuseRequestsWithoutAGroupAMemberOrAKnownMode) {
  QueueCluster w({.brokers = 1});
  w.play([&] {
    w.produce(1);
    QueueWorker a(w, "a");
    const std::vector<std::function<void(ShareFetchRequest&)>> mistakes = {
        [](auto& r) { r.group_id.reset(); },
        [](auto& r) { r.member_id.reset(); },
        [](auto& r) { r.member_id = ""; },
        [](auto& r) { r.member_id = std::string(37, 'm'); },
        [](auto& r) { r.share_acquire_mode = ShareAcquireMode{2}; },
        [](auto& r) { r.is_renew_ack = true; }};
    for (const auto& mistake : mistakes) {
      ShareFetchRequest request = a.next_fetch(1);
      mistake(request);
      EXPECT_EQ(a.ask(request).error_code, kInvalidRequest);
    }
    EXPECT_EQ(a.take(), "0:1");
  });
}

TEST(ShareSessions, AreLimitedForTheWholeBroker) {
  QueueSetup setup{.brokers = 1};
  setup.config.shards = 3;
  setup.config.queues.sessions_max = 4;
  QueueCluster w(setup);
  w.play([&] {
    std::deque<QueueWorker> workers;
    for (int i = 0; i < 4; ++i) EXPECT_EQ(workers.emplace_back(w, std::to_string(i)).take(), "");
    w.produce(1);
    for (int i = 4; i < 10; ++i) {
      QueueWorker late(w, std::to_string(i));
      const Instant began = w.world.now();
      EXPECT_EQ(late.ask(late.next_fetch(1, 200_ms)).error_code, kShareSessionLimitReached);
      EXPECT_GE(w.world.now() - began, 190_ms) << "a client would ask again at once";
    }
    workers[0].epoch = 0;
    EXPECT_EQ(workers[0].take(), "0:1");
    EXPECT_EQ(workers[0].close(), kNone);
    workers[1].wire.socket().close();
    w.pause(100_ms);
    EXPECT_EQ(workers.emplace_back(w, "x").take(), "0:2");
    EXPECT_EQ(workers.emplace_back(w, "y").take(), "");
  });
}

TEST(ShareSessions, GoOnOverAnotherConnectionWhoseEndChangesNothing) {
  QueueCluster w({.brokers = 1});
  w.play([&] {
    w.produce(8);
    QueueWorker a(w, "a");
    EXPECT_EQ(a.take(), "0-7:1");
    for (int64_t offset = 0; offset < 6; ++offset) {
      QueueWorker same(w, "a");
      same.epoch = a.epoch++;
      EXPECT_EQ(same.acknowledge({accepts(offset, offset)}), kNone);
    }
    w.pause(100_ms);
    QueueWorker b(w, "b");
    EXPECT_EQ(b.take(), "");
    EXPECT_EQ(a.close({accepts(6, 6)}), kNone);
    EXPECT_EQ(b.take(), "7:2");
  });
}

TEST(ShareSessions, KeepTheLocksOfAForgottenPartitionUntilTheyEnd) {
  QueueCluster w({.brokers = 1});
  w.play([&] {
    w.produce(3);
    QueueWorker a(w, "a");
    QueueWorker b(w, "b");
    EXPECT_EQ(a.take(2), "0-1:1");
    ShareFetchRequest request = a.next_fetch(500, {}, {accepts(0, 0)});
    request.forgotten_topics_data = {{w.id, {0}}};
    const ShareFetchResponse answer = a.ask(request);
    EXPECT_EQ(answer.responses.size(), 1u);
    EXPECT_EQ(text_of(deliveries_in(answer)), "");
    EXPECT_EQ(b.take(), "2:1");
    a.wire.socket().close();
    EXPECT_EQ(b.take(500, 1_s), "1:2");
  });
}

TEST(ShareSessions, EndTheirWaitingFetch) {
  QueueCluster w({.brokers = 1});
  w.play([&] {
    QueueWorker a(w, "a");
    QueueWorker same(w, "a");
    a.begin(a.next_fetch(500, 20_s));
    w.pause(100_ms);
    EXPECT_EQ(same.close(), kNone);
    w.produce(1);
    EXPECT_EQ(text_of(deliveries_in(a.finish())), "");
    EXPECT_EQ(QueueWorker(w, "b").take(), "0:1");
  });
}

TEST(ShareAcknowledgements, CountAllOrNone) {
  QueueCluster w({.brokers = 1});
  w.play([&] {
    w.produce(10);
    QueueWorker a(w, "a");
    QueueWorker b(w, "b");
    EXPECT_EQ(a.take(5), "0-4:1");
    EXPECT_EQ(b.take(2), "5-6:1");
    EXPECT_EQ(a.acknowledge({accepts(3, 3)}), kNone);
    const auto typed = [](std::vector<AcknowledgeType> types) {
      return AcknowledgementBatch{Offset(0), Offset(2), std::move(types)};
    };
    const AcknowledgeType accept = AcknowledgeType::kAccept;
    const std::vector<std::pair<QueueWorker::Batches, ErrorCode>> cases = {
        {{accepts(0, 0), accepts(5, 5)}, kInvalidRecordState},
        {{accepts(0, 4)}, kInvalidRecordState},
        {{accepts(0, 1), accepts(1, 2)}, kInvalidRecordState},
        {{accepts(0, 2), accepts(1, 2)}, kInvalidRequest},
        {{accepts(2, 2), accepts(0, 0)}, kInvalidRequest},
        {{accepts(2, 1)}, kInvalidRequest},
        {{accepts(-2, 1)}, kInvalidRequest},
        {{accepts(0, 0), accepts(7, INT64_MAX)}, kInvalidRequest},
        {{typed({})}, kInvalidRequest},
        {{typed({accept, accept})}, kInvalidRequest},
        {{typed({AcknowledgeType{5}})}, kInvalidRequest},
        {{typed({accept, AcknowledgeType{-1}, accept})}, kInvalidRequest}};
    for (size_t i = 0; i < cases.size(); ++i) {
      SCOPED_TRACE(i);
      EXPECT_EQ(a.acknowledge(cases[i].first), cases[i].second);
      const auto answer = a.ask(a.next_fetch(0, {}, cases[i].first)).responses.at(0).partitions;
      EXPECT_EQ(answer.at(0).acknowledge_error_code, cases[i].second);
      EXPECT_EQ(answer.at(0).error_code, kNone);
      EXPECT_EQ(w.lag(), 9);
    }
    EXPECT_EQ(a.acknowledge({typed({accept, AcknowledgeType::kRelease, AcknowledgeType::kGap})}),
              kNone);
    EXPECT_EQ(b.take(), "1:2 7-9:1");
  });
}

TEST(ShareAcknowledgements, RenewALockOnlyIfTheRequestSaysSo) {
  QueueCluster w;
  w.play([&] {
    w.produce(2);
    QueueWorker a(w, "a");
    QueueWorker b(w, "b");
    EXPECT_EQ(a.take(), "0-1:1");
    w.pause(20_s);
    ShareAcknowledgeRequest unannounced = a.next_acknowledge({renews(1, 1)});
    unannounced.is_renew_ack = false;
    EXPECT_EQ(a.ask(unannounced).responses.at(0).partitions.at(0).error_code, kInvalidRequest);
    const ShareAcknowledgeResponse renewed = a.ask(a.next_acknowledge({renews(0, 0)}));
    EXPECT_EQ(renewed.responses.at(0).partitions.at(0).error_code, kNone);
    EXPECT_EQ(renewed.acquisition_lock_timeout_ms, 30'000);
    w.pause(20_s);
    ShareFetchRequest fetch = a.next_fetch(0, {}, {renews(0, 0)});
    fetch.is_renew_ack = true;
    fetch.min_bytes = fetch.max_bytes = 0;
    EXPECT_EQ(text_of(deliveries_in(a.ask(fetch))), "");
    w.pause(20_s);
    EXPECT_EQ(b.take(), "1:2");
    EXPECT_EQ(a.acknowledge({accepts(0, 0)}), kNone);
  });
}

TEST(ShareFetch, AnswersEachPartitionWithACodeThatClientsSurvive) {
  QueueCluster w;
  const TopicId unopened = w.create_topic("u", 1, 3);
  w.play([&] {
    const auto fetch_from = [&](uint32_t broker, const TopicId& topic, int32_t partition) {
      QueueWorker a(w, "a");
      ShareFetchRequest request = a.next_fetch(1, 10_s);
      request.topics = {{topic, {{partition}}}};
      return w.wire_to(broker).ask(request, 2);
    };
    const auto expect = [](const ShareFetchResponse& response, ErrorCode code, BrokerId leader) {
      const ShareFetchResponse::Partition& partition = response.responses.at(0).partitions.at(0);
      EXPECT_EQ(partition.error_code, code);
      EXPECT_EQ(partition.current_leader.leader_id, leader);
      ASSERT_EQ(response.node_endpoints.size(), leader == kNoBroker ? 0u : 1u);
      for (const ShareNode& node : response.node_endpoints) EXPECT_EQ(node.node_id, leader);
    };
    const uint32_t leader = w.leader();
    expect(fetch_from(leader, TopicId{1, 2}, 0), kUnknownTopicId, kNoBroker);
    expect(fetch_from(leader, w.id, 9), kUnknownTopicOrPartition, kNoBroker);
    expect(fetch_from(leader, w.id, -1), kUnknownTopicOrPartition, kNoBroker);
    expect(fetch_from(w.leader(0, "u"), unopened, 0), kOffsetNotAvailable, kNoBroker);
    expect(fetch_from((leader + 1) % 3, w.id, 0), kNotLeaderOrFollower,
           w.cluster.node(leader)->context().id());
  });
}

TEST(ShareFetch, GoesOnToTheEndOfABatchUnlessTheLimitIsExact) {
  QueueCluster w({.brokers = 1});
  w.play([&] {
    for (int i = 0; i < 4; ++i) w.produce(5);
    QueueWorker a(w, "a");
    EXPECT_EQ(a.take(0), "");
    EXPECT_EQ(a.take(2), "0-1:1");
    ShareFetchRequest request = a.next_fetch(2);
    request.share_acquire_mode = ShareAcquireMode::kBatchOptimized;
    EXPECT_EQ(text_of(deliveries_in(a.ask(request, 1))), "2-4:1");
    request = a.next_fetch(500);
    request.max_bytes = 1;
    EXPECT_EQ(text_of(deliveries_in(a.ask(request))), "5-9:1");
  });
}

// The commit that the answer waits for never comes. Java's consumer would throw at a timeout.
TEST(ShareFetch, ALeaderThatIsCutOffDeliversNothingAndConfirmsNothing) {
  QueueCluster w;
  w.play([&] {
    w.produce(2);
    QueueWorker a(w, "a");
    EXPECT_EQ(a.take(1), "0:1");
    const uint32_t old = w.leader();
    for (const uint32_t other : {(old + 1) % 3, (old + 2) % 3}) {
      w.world.block(w.cluster.broker(old), w.cluster.broker(other));
      w.world.block(w.cluster.broker(other), w.cluster.broker(old));
    }
    const auto answer =
        a.ask(a.next_fetch(1, {}, {accepts(0, 0)})).responses.at(0).partitions.at(0);
    EXPECT_EQ(answer.acknowledge_error_code, kNotLeaderOrFollower);
    EXPECT_EQ(answer.error_code, kNotLeaderOrFollower);
    EXPECT_TRUE(answer.acquired_records.empty());
    w.pause(5_s);
    EXPECT_EQ(QueueWorker(w, "b").take(), "0:2 1:1");
  });
}

}  // namespace queue_requests
}  // namespace taffrail::test
