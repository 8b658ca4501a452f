// Goal: every oracle of the audit fires on the mistake that it is for, and none on a sound run.
// Method: the evidence of real runs is falsified, as if a broker had answered or decided otherwise.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "audit/support/recorded.h"
#include "base/internal_topics.h"
#include "sim/kafka/audit/items.h"

namespace taffrail::sim {
namespace {

using namespace protocol;
using Verdicts = std::vector<std::string>;

Verdicts verdicts_after(const std::function<void(Evidence&)>& falsify) {
  Verdicts lines;
  for (Evidence evidence : recorded_runs()) {
    falsify(evidence);
    for (const Violation& found : audit(evidence)) {
      EXPECT_FALSE(found.subjects.empty()) << found.line();
      EXPECT_EQ(found.facts.size(), 2u) << found.line();
      lines.push_back(found.line());
    }
    if (const Verdict wrong = check_pipeline(evidence, true)) lines.push_back(wrong->line());
  }
  return lines;
}

template <class Request>
Verdicts with_calls(const std::function<void(Call<Request>&)>& falsify) {
  return verdicts_after([&](Evidence& evidence) {
    for (Call<Request>& call : evidence.calls<Request>())
      if (call.response) falsify(call);
  });
}

template <class Request>
Verdicts without_calls() {
  return verdicts_after([](Evidence& evidence) { evidence.calls<Request>().clear(); });
}

Verdicts with_logs(std::string_view topic, const std::function<void(Ledger&)>& falsify) {
  return verdicts_after([&](Evidence& evidence) {
    for (auto& [key, log] : evidence.logs)
      if (log.topic == topic) falsify(log);
  });
}

Verdicts with_fetched(const std::function<void(FetchResponse::Partition&)>& falsify) {
  return with_calls<FetchRequest>([&](auto& call) {
    for (auto& topic : call.response->responses) std::ranges::for_each(topic.partitions, falsify);
  });
}

template <class Request, class Falsify>
Verdicts with_partitions(Falsify falsify) {
  return with_calls<Request>([&](auto& call) {
    for (auto& topic : call.response->topics) std::ranges::for_each(topic.partitions, falsify);
  });
}

auto reports(const std::string& oracle, const std::string& words) {
  return testing::Contains(
      testing::AllOf(testing::StartsWith(oracle + ":"), testing::HasSubstr(words)));
}

TEST(Audit, SoundRunsPass) {
  EXPECT_THAT(verdicts_after([](Evidence&) {}), testing::IsEmpty());
}

TEST(Audit, FindsFalseFetches) {
  EXPECT_THAT(with_fetched([](auto& told) { told.aborted_transactions.reset(); }),
              reports("false-fetch", "does not commit its transaction"));
  EXPECT_THAT(with_fetched([](auto& told) { told.last_stable_offset = told.high_watermark; }),
              reports("false-fetch", "last stable offset"));
  EXPECT_THAT(with_fetched([](auto& told) { told.log_start_offset = Offset(0); }),
              reports("false-fetch", "log start"));
  EXPECT_THAT(with_fetched([](auto& told) { told.records = Slice(); }),
              reports("false-fetch", "returns nothing"));
  EXPECT_THAT(with_fetched([](auto& told) {
                const Slice bytes = told.records.flat();
                if (const auto first = BatchView::parse(bytes);
                    first && first->size_bytes() < bytes.size())
                  told.records = bytes.sub(first->size_bytes(), bytes.size() - first->size_bytes());
              }),
              reports("false-fetch", "skips"));
  EXPECT_THAT(with_calls<FetchRequest>([](auto& call) { call.request.max_bytes = 1; }),
              reports("false-fetch", "for a limit of 1"));
  EXPECT_THAT(with_calls<FetchRequest>([](auto& call) { call.response->responses.clear(); }),
              reports("misplaced-answer", "omits"));
  EXPECT_THAT(with_calls<FetchRequest>([](auto& call) { call.request.max_wait_ms = 0; }),
              reports("too-late", "answers a fetch"));
  EXPECT_THAT(with_fetched([](auto& told) {
                if (told.error_code == ErrorCode::kUnknownLeaderEpoch) told.error_code = {};
              }),
              reports("not-refused", "leader epoch"));
}

TEST(Audit, FindsFalseOffsets) {
  EXPECT_THAT(with_partitions<ListOffsetsRequest>([](auto& told) {
                if (told.timestamp < 0 && told.offset > Offset(0)) told.offset = told.offset - 1;
              }),
              reports("false-offset", "latest offset"));
  EXPECT_THAT(with_partitions<ListOffsetsRequest>([](auto& told) {
                if (told.timestamp >= 0) told.offset = kNoOffset;
              }),
              reports("false-offset", "has the time"));
  EXPECT_THAT(with_partitions<OffsetFetchRequest>([](auto& told) { told.metadata = "other"; }),
              reports("false-offset", "OffsetFetch"));
  EXPECT_THAT(
      with_calls<OffsetFetchRequest>([](auto& call) { call.request.require_stable = true; }),
      reports("false-offset", "a staged one"));
}

TEST(Audit, FindsFalseAcknowledgementsAndDescriptions) {
  EXPECT_THAT(with_calls<ProduceRequest>([](auto& call) {
                call.response->responses[0].partition_responses[0].base_offset = Offset(0);
              }),
              reports("false-ack", "has another batch there"));
  EXPECT_THAT(with_calls<ProduceRequest>([](auto& call) {
                call.response->responses[0].partition_responses[0].error_code =
                    ErrorCode::kOutOfOrderSequenceNumber;
              }),
              reports("wrongly-refused", "out of order"));
  EXPECT_THAT(
      with_partitions<DeleteRecordsRequest>([](auto& told) { told.low_watermark = Offset(0); }),
      reports("false-ack", "a deletion"));
  EXPECT_THAT(with_calls<EndTxnRequest>([](auto& call) {
                if (call.response->error_code == ErrorCode::kProducerFenced)
                  call.response.emplace();
              }),
              reports("false-ack", "with NONE"));
  EXPECT_THAT(with_partitions<OffsetCommitRequest>([](auto& told) { told.error_code = {}; }),
              reports("false-ack", "had not committed that offset"));
  EXPECT_THAT(
      with_partitions<DescribeProducersRequest>([](auto& told) { told.active_producers = {}; }),
      reports("false-description", "the producers"));
  EXPECT_THAT(with_calls<DescribeTransactionsRequest>([](auto& call) {
                call.response->transaction_states[0].transaction_state = "Ongoing";
              }),
              reports("false-description", "as Ongoing"));
}

TEST(Audit, FindsBatchesThatHadToBeRefused) {
  EXPECT_THAT(with_logs("drawn", [](Ledger& log) { log.batches.back().epoch = ProducerEpoch(-1); }),
              reports("not-refused", "its epoch is"));
  EXPECT_THAT(with_logs("drawn",
                        [](Ledger& log) {
                          for (LedgerBatch& batch : log.batches)
                            if (!batch.marker) batch.last = increment(batch.last, 1);
                        }),
              reports("not-refused", "its next sequence"));
  EXPECT_THAT(with_logs("drawn", [](Ledger& log) { log.config.max_message_bytes = 100; }),
              reports("not-refused", "max.message.bytes"));
}

TEST(Audit, FindsEarlyDeletions) {
  EXPECT_THAT(without_calls<DeleteRecordsRequest>(), reports("too-early", "nobody asked for that"));
  EXPECT_THAT(with_logs("drawn", [](Ledger& log) { log.config.delete_retention_ms += 1'000; }),
              reports("too-early", "delete.retention.ms"));
  EXPECT_THAT(with_logs("drawn", [](Ledger& log) { log.config.min_compaction_lag_ms += 2'000; }),
              reports("too-early", "min.compaction.lag.ms"));
}

TEST(Audit, FindsTransactionsThatGoWrong) {
  EXPECT_THAT(with_calls<EndTxnRequest>([](auto& call) { call.request.committed = false; }),
              reports("unasked-change", "had not asked for a commit"));
  EXPECT_THAT(with_calls<EndTxnRequest>([](auto& call) { call.request.committed = true; }),
              reports("too-early", "nobody asked for it"));
  EXPECT_THAT(with_logs("drawn",
                        [](Ledger& log) {
                          for (LedgerBatch& batch : log.batches)
                            if (batch.marker) batch.marker->commit = true;
                        }),
              reports("bad-marker", "decided the opposite"));
  // By clocks that are five seconds behind, every step was written that much later.
  EXPECT_THAT(verdicts_after([](Evidence& evidence) {
                for (Evidence::Clocks& clocks : evidence.clocks) {
                  clocks.least_ms -= 5'000;
                  clocks.most_ms -= 5'000;
                  clocks.agreed_ms -= 5'000;
                }
              }),
              reports("too-late", "its timeout is"));
}

TEST(Audit, FindsGroupsThatGoWrong) {
  EXPECT_THAT(with_calls<HeartbeatRequest>([](auto& call) { call.response.emplace(); }),
              reports("not-refused", "a heartbeat"));
  EXPECT_THAT(with_calls<ConsumerGroupHeartbeatRequest>(
                  [](auto& call) { call.response->error_code = ErrorCode::kFencedMemberEpoch; }),
              reports("wrongly-refused", "a heartbeat"));
  EXPECT_THAT(with_calls<OffsetCommitRequest>(
                  [](auto& call) { call.request.generation_id_or_member_epoch += 100; }),
              reports("not-refused", "may not commit"));
  EXPECT_THAT(without_calls<TxnOffsetCommitRequest>(), reports("unasked-change", "no such commit"));
  EXPECT_THAT(with_calls<SyncGroupRequest>([](auto& call) { call.request.assignments.clear(); }),
              reports("false-assignment", "has not sent this assignment"));
  EXPECT_THAT(with_calls<JoinGroupRequest>([](auto& call) { ++call.response->generation_id; }),
              reports("false-assignment", "JoinGroup"));
  EXPECT_THAT(with_calls<ConsumerGroupHeartbeatRequest>(
                  [](auto& call) { call.request.topic_partitions.reset(); }),
              reports("false-assignment", "has not reported as released"));
  EXPECT_THAT(
      verdicts_after([](Evidence& all) { all.config.groups.consumer_session_timeout = 3_s; }),
      reports("too-early", "removes member"));
  EXPECT_THAT(
      verdicts_after([](Evidence& all) { all.config.groups.consumer_session_timeout = 300_ms; }),
      reports("too-late", "its last request"));
}

TEST(Audit, FindsAPipelineThatIsNotExactlyOnce) {
  const auto with_markers = [](std::string_view topic, bool commit) {
    return with_logs(topic, [commit](Ledger& log) {
      for (LedgerBatch& batch : log.batches)
        if (batch.marker) batch.marker->commit = commit;
    });
  };
  EXPECT_THAT(with_markers(kPipelineOutput, true), reports("not-exactly-once", "a second result"));
  EXPECT_THAT(with_markers(kPipelineOutput, false), reports("not-exactly-once", "has no result"));
  EXPECT_THAT(with_markers(kPipelineInput, false),
              reports("not-exactly-once", "uncommitted input"));
}

}  // namespace
}  // namespace taffrail::sim
