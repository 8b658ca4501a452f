// Goal: the table of share sessions keeps principals apart, and its memory is bounded.
// Method: examples against the table alone.
#include <gtest/gtest.h>

#include "api/share/sessions.h"

namespace taffrail::test {
namespace share_sessions {

using enum protocol::ErrorCode;

ShareSessions::Step step_of(std::string member, int32_t epoch, size_t partitions = 0) {
  ShareSessions::Step step{{std::move(member), "g", "User:ann"}, epoch};
  for (size_t p = 0; p < partitions; ++p) step.added.push_back({{1, 2}, static_cast<int32_t>(p)});
  return step;
}

TEST(ShareSessionTable, ASessionIsUnknownToOtherPrincipals) {
  ShareSessions sessions(ShardId(0), 1);
  const ShareSessions::Turn own = sessions.begin(step_of("m", 0));
  for (const int32_t epoch : {1, -1, 0}) {
    ShareSessions::Step foreign = step_of("m", epoch);
    foreign.key.principal = "User:bob";
    const ShareSessions::Turn turn = sessions.begin(foreign);
    EXPECT_EQ(turn.refused, epoch == 0 ? kNone : kShareSessionNotFound);
    EXPECT_NE(turn.owner, own.owner);
  }
  EXPECT_FALSE(own.life.expired());
  EXPECT_EQ(sessions.begin(step_of("m", 1)).refused, kNone);
}

TEST(ShareSessionTable, AReplacementKeepsTheOwnerAndANewSessionHasAnother) {
  ShareSessions sessions(ShardId(1), 2);
  const ShareSessions::Turn first = sessions.begin(step_of("m", 0, 3));
  EXPECT_EQ(sessions.begin(step_of("m", 0, 1)).owner, first.owner);
  EXPECT_TRUE(first.life.expired());
  EXPECT_EQ(sessions.begin(step_of("m", -1)).partitions->size(), 3u);
  EXPECT_NE(sessions.begin(step_of("m", 0)).owner, first.owner);
  EXPECT_NE(ShareSessions(ShardId(0), 2).begin(step_of("m", 0)).owner, first.owner);
}

TEST(ShareSessionTable, AConnectionEndsOnlyTheSessionsThatItOpenedLast) {
  ShareSessions sessions(ShardId(0), 1);
  const auto open_on = [&](uint64_t connection, std::string member) {
    ShareSessions::Step step = step_of(std::move(member), 0);
    step.connection = {ShardId(0), connection};
    EXPECT_EQ(sessions.begin(std::move(step)).refused, kNone);
  };
  const auto ended_by = [&](uint64_t connection) {
    std::string members;
    for (const auto& ended : sessions.end_opened_by({ShardId(0), connection}))
      members += ended.key.member;
    return members;
  };
  open_on(1, "a");
  for (const char* member : {"b", "c", "d", "e"}) open_on(2, member);
  open_on(3, "c");
  EXPECT_EQ(sessions.begin(step_of("d", -1)).refused, kNone);
  EXPECT_EQ(ended_by(2), "be");
  EXPECT_EQ(ended_by(2), "");
  EXPECT_EQ(ended_by(3), "c");
  EXPECT_EQ(sessions.size(), 1u);
}

TEST(ShareSessionTable, LargeSessionsLeaveEveryOtherItsOwnPartitions) {
  constexpr size_t kOwn = ShareSessions::kOwnPartitions;
  ShareSessions sessions(ShardId(0), 1);
  const auto refusal = [&](ShareSessions::Step step) {
    return sessions.begin(std::move(step)).refused;
  };
  EXPECT_EQ(refusal(step_of("m", 0, ShareSessions::kPartitionsMax + 1)), kShareSessionLimitReached);
  for (int i = 0; i < 10; ++i)
    EXPECT_EQ(refusal(step_of(std::to_string(i), 0, kOwn + ShareSessions::kSharedPartitions / 10)),
              kNone);
  EXPECT_EQ(refusal(step_of("m", 0, kOwn + 1)), kShareSessionLimitReached);
  EXPECT_EQ(sessions.size(), 10u);
  EXPECT_EQ(refusal(step_of("m", 0, kOwn)), kNone);
  EXPECT_EQ(refusal(step_of("m", 1, kOwn + 1)), kShareSessionLimitReached);
  EXPECT_EQ(refusal(step_of("0", -1)), kNone);
  EXPECT_EQ(refusal(step_of("m", 1, kOwn + 1)), kNone);
}

}  // namespace share_sessions
}  // namespace taffrail::test
