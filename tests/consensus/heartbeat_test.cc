// Goal: one heartbeat between two nodes stands for all groups that they share, costs next to
// nothing while nothing changes, and never leaves a follower believing in a leader that is gone.
// Method: a sender and a receiver, connected by hand.
#include "consensus/raft/heartbeat.h"

#include <gtest/gtest.h>

#include <map>

#include "base/units.h"

namespace taffrail {
namespace {

PartitionKey group(int n) { return {Uuid{1, 2}, n}; }
Listing listing(int n, int64_t term) {
  return {group(n), Term(term), ReplicaId{BrokerId(1), DiskId{5, 5}}};
}

struct Pair {
  HeartbeatSender sender;
  HeartbeatReceiver receiver;
  Instant now{1};
  bool differences = false;

  HeartbeatReceiver::Heard beat() {
    now = now + 1_ms;
    HeartbeatReceiver::Heard heard = receiver.on_heartbeat(sender.next(now, differences), now);
    sender.on_answer(heard.answer);
    return heard;
  }
};

TEST(Heartbeat, TheListIsSentUntilItIsConfirmedAndAgainWhenItChanges) {
  Pair p;
  p.sender.lead(listing(1, 3));
  p.sender.lead(listing(2, 4));
  EXPECT_TRUE(p.sender.next(p.now).list.has_value()) << "nobody has confirmed anything";
  const auto first = p.beat();
  EXPECT_EQ(first.fresh, (std::vector{listing(1, 3), listing(2, 4)}));
  EXPECT_FALSE(p.sender.next(p.now).list.has_value()) << "the receiver has it";

  const auto second = p.beat();
  EXPECT_TRUE(second.fresh.empty());
  EXPECT_EQ(p.receiver.heard(group(1), Term(3)), p.now);

  p.sender.lead(listing(1, 5));
  EXPECT_EQ(p.beat().fresh, std::vector{listing(1, 5)});
  EXPECT_EQ(p.receiver.heard(group(1), Term(3)), std::nullopt) << "that term is over";
}

TEST(Heartbeat, AGroupThatIsNoLongerLedIsAbsent) {
  Pair p;
  p.sender.lead(listing(1, 3));
  p.sender.lead(listing(2, 3));
  p.beat();
  p.sender.drop(group(1));
  p.beat();
  EXPECT_EQ(p.receiver.heard(group(1), Term(3)), std::nullopt);
  EXPECT_TRUE(p.receiver.heard(group(2), Term(3)).has_value());
  p.sender.drop(group(2));
  p.beat();
  EXPECT_EQ(p.receiver.heard(group(2), Term(3)), std::nullopt) << "an empty list is a list";
}

TEST(Heartbeat, AReceiverThatForgotAsksForTheList) {
  Pair p;
  p.sender.lead(listing(1, 3));
  p.beat();
  p.receiver = HeartbeatReceiver();
  const auto heard = p.beat();
  EXPECT_TRUE(heard.answer.need_list);
  EXPECT_TRUE(heard.fresh.empty());
  EXPECT_EQ(p.receiver.heard(group(1), Term(3)), std::nullopt)
      << "it does not know of whom it heard";
  EXPECT_EQ(p.beat().fresh, std::vector{listing(1, 3)});
}

TEST(Heartbeat, ALostAnswerOnlyMeansThatTheListComesAgain) {
  Pair p;
  p.sender.lead(listing(1, 3));
  p.receiver.on_heartbeat(p.sender.next(p.now), p.now);
  const auto again = p.beat();
  EXPECT_TRUE(again.fresh.empty()) << "known already";
  EXPECT_FALSE(again.answer.need_list);
}

TEST(Heartbeat, AnOvertakenHeartbeatChangesNothing) {
  Pair p;
  p.sender.lead(listing(1, 3));
  const Heartbeat old = p.sender.next(p.now);
  p.sender.drop(group(1));
  p.sender.lead(listing(2, 3));
  p.beat();
  const auto late = p.receiver.on_heartbeat(old, p.now);
  EXPECT_TRUE(late.fresh.empty());
  EXPECT_EQ(p.receiver.find(group(1)), nullptr);
  EXPECT_NE(p.receiver.find(group(2)), nullptr);
}

TEST(Heartbeat, AListThatIsNotWhatItsDigestSaysIsNotTaken) {
  Pair p;
  p.sender.lead(listing(1, 3));
  Heartbeat wrong = p.sender.next(p.now);
  wrong.list->front().term = Term(9);
  const auto heard = p.receiver.on_heartbeat(wrong, p.now);
  EXPECT_TRUE(heard.fresh.empty());
  EXPECT_TRUE(heard.answer.need_list);
}

TEST(Heartbeat, ARefusalRepeatsUntilTheGroupIsListedAgain) {
  Pair p;
  p.sender.lead(listing(1, 3));
  p.beat();
  p.receiver.refuse(group(1));
  p.receiver.refuse(group(7));  // Never listed: nobody asked.
  EXPECT_EQ(p.beat().answer.refused, std::vector{group(1)});
  p.sender.lead(listing(1, 4));
  EXPECT_TRUE(p.beat().answer.refused.empty());
  p.receiver.refuse(group(1));
  p.receiver.follow(group(1));
  EXPECT_TRUE(p.beat().answer.refused.empty());
}

TEST(Heartbeat, AnAnswerSpeaksForTheTimeAtWhichItsQuestionWasSent) {
  Pair p;
  const Heartbeat first = p.sender.next(Instant{10});
  const Heartbeat second = p.sender.next(Instant{20});
  const auto answer_1 = p.receiver.on_heartbeat(first, Instant{30}).answer;
  const auto answer_2 = p.receiver.on_heartbeat(second, Instant{30}).answer;
  EXPECT_EQ(p.sender.on_answer(answer_2), Instant{20});
  EXPECT_EQ(p.sender.on_answer(answer_1), std::nullopt) << "a later one was answered before";
}

Pair pair_with_ten_groups() {
  Pair p{.sender = {}, .receiver = {}, .differences = true};
  for (int n = 0; n < 10; ++n) p.sender.lead(listing(n, 3));
  p.beat();
  return p;
}

TEST(Heartbeat, AChangeIsSentAsADifferenceUntilItIsConfirmed) {
  Pair p = pair_with_ten_groups();
  EXPECT_FALSE(p.sender.lead(listing(1, 3))) << "the list has it already";
  EXPECT_TRUE(p.sender.lead(listing(1, 4)));
  const Heartbeat lost = p.sender.next(p.now, true);
  EXPECT_FALSE(lost.list.has_value());
  EXPECT_EQ(lost.difference, (ListDifference{{listing(1, 4)}, {}}));
  p.sender.drop(group(2));
  EXPECT_EQ(p.sender.next(p.now, true).difference, (ListDifference{{listing(1, 4)}, {group(2)}}));
  EXPECT_EQ(p.sender.next(p.now, false).list->size(), 9u) << "an older peer gets the whole list";
  EXPECT_EQ(p.beat().fresh, std::vector{listing(1, 4)});
  EXPECT_EQ(p.receiver.find(group(2)), nullptr);
  const Heartbeat quiet = p.sender.next(p.now, true);
  EXPECT_FALSE(quiet.list || quiet.difference);
}

TEST(Heartbeat, ADifferenceToAnotherListIsRefusedAndTheWholeListFollows) {
  Pair p = pair_with_ten_groups();
  p.receiver = HeartbeatReceiver();
  p.sender.lead(listing(1, 4));
  const auto refused = p.beat();
  EXPECT_TRUE(refused.answer.need_list);
  EXPECT_TRUE(refused.fresh.empty());
  EXPECT_EQ(p.beat().fresh.size(), 10u);
}

TEST(Heartbeat, ADifferenceThatNamesAGroupTwiceIsNotDecoded) {
  const auto decodes = [](ListDifference difference) {
    const Heartbeat sent{.digest = {}, .list = {}, .difference = std::move(difference)};
    return decode_heartbeat(as_bytes(encode_heartbeat(sent))).has_value();
  };
  EXPECT_TRUE(decodes({{listing(1, 3), listing(3, 3)}, {group(2), group(4)}}));
  EXPECT_FALSE(decodes({{listing(1, 3)}, {group(1)}}));
  EXPECT_FALSE(decodes({{}, {group(2), group(2)}}));
  EXPECT_FALSE(decodes({{listing(1, 3), listing(1, 4)}, {}}));
}

// A channel that loses, repeats and reorders both directions, between ends that forget.
class WildChannel {
 public:
  explicit WildChannel(uint64_t seed) : random_(seed) {}

  void step() {
    const int n = static_cast<int>(random_.below(kGroups));
    const uint64_t what = random_.below(100);
    if (what < 20) {
      led_[n] = listing(n, random_.between(1, 3));
      p_.sender.lead(led_[n]);
    } else if (what < 27) {
      led_.erase(n);
      p_.sender.drop(group(n));
    } else if (what < 50) {
      send();
    } else if (what < 75 && !sent_.empty()) {
      deliver(recent(sent_.size()));
    } else if (what < 96 && !answers_.empty()) {
      p_.sender.on_answer(answers_[recent(answers_.size())]);
    } else if (what < 98) {
      p_.receiver = HeartbeatReceiver();
    } else {
      p_.sender.on_link_reset();
    }
  }
  void expect_agreement_after_two_rounds() {
    for (int round = 0; round < 2; ++round) {
      send();
      deliver(sent_.size() - 1);
      p_.sender.on_answer(answers_.back());
    }
    EXPECT_EQ(received(), led_);
  }
  uint64_t differences_taken = 0;

 private:
  static constexpr int kGroups = 12;
  using List = std::map<int, Listing>;

  size_t recent(size_t count) { return count - 1 - random_.below(std::min<size_t>(count, 3)); }
  List received() const {
    List list;
    for (int n = 0; n < kGroups; ++n)
      if (const Listing* found = p_.receiver.find(group(n))) list[n] = *found;
    return list;
  }
  void send() {
    const Heartbeat heartbeat = p_.sender.next(p_.now, true);
    ASSERT_EQ(decode_heartbeat(as_bytes(encode_heartbeat(heartbeat))).value(), heartbeat);
    sent_.emplace_back(heartbeat, led_);
  }
  // A heartbeat counts as contact, and is confirmed, only with the list that its sender had.
  void deliver(size_t index) {
    const auto& [heartbeat, list] = sent_[index];
    p_.now = p_.now + 1_ms;
    answers_.push_back(p_.receiver.on_heartbeat(heartbeat, p_.now).answer);
    if (answers_.back().need_list && p_.receiver.last() != p_.now) return;
    EXPECT_EQ(received(), list);
    differences_taken += heartbeat.difference ? 1 : 0;
  }

  CounterRandom random_;
  Pair p_;
  List led_;
  std::vector<std::pair<Heartbeat, List>> sent_;
  std::vector<HeartbeatAnswer> answers_;
};

TEST(Heartbeat, NoLossOrRepetitionOfDifferencesConfirmsAWrongList) {
  uint64_t differences = 0;
  for (uint64_t seed = 0; seed < 200 && !HasFailure(); ++seed) {
    WildChannel channel(seed);
    for (int i = 0; i < 300; ++i) channel.step();
    channel.expect_agreement_after_two_rounds();
    differences += channel.differences_taken;
  }
  EXPECT_GT(differences, 1000u);
}

}  // namespace
}  // namespace taffrail
