// Goal: campaigns add up in any order, stay small, and judge rates without false alarms; the
// shrinker finds small scenarios. Method: a model whose runs are arithmetic on the seed.
#include "sim/explore/campaign.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <set>

#include "sim/explore/campaign_file.h"
#include "sim/explore/shrink.h"

namespace taffrail::sim {
namespace {

using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;

const NoteKind kNoteOften("toy.often");
const NoteKind kNoteRarely("toy.rarely");
const NoteKind kNoteNever("toy.never");

struct Toy final : Trial {
  uint64_t number = 0;
  uint64_t size = 100;
  std::vector<Fault> list;

  uint64_t seed() const override { return number; }
  std::string print() const override {
    return fmt::format("seed {} size {}\n{}", number, size, print_faults(list));
  }
  std::string replay_command() const override { return fmt::format("toy replay {}", number); }
  const std::vector<Fault>& faults() const override { return list; }
  TrialPtr with_faults(std::vector<Fault> faults) const override {
    auto changed = std::make_shared<Toy>(*this);
    changed->list = std::move(faults);
    return changed;
  }
  TrialPtr simpler(size_t step) const override {
    auto changed = std::make_shared<Toy>(*this);
    changed->size /= 2;
    return step == 0 ? changed : nullptr;
  }
  // Every third seed fails, for one of 150 causes.
  RunResult run(const RunOptions&) const override {
    RunResult result;
    result.events = number * 7919 % 1000;
    result.sent = 10;
    result.acked = 5 + number % 6;
    result.reached["even"] = 1 - number % 2;
    result.noted.resize(NoteKind::all().size());
    result.noted[kNoteOften.slot()] = 1;
    if (number % 3 != 0) return result;
    result.violation = violated("liveness", "<seed> \x1b\xff {}", number);
    result.violation->cause = std::to_string(number / 3 % 150);
    return result;
  }
};

struct ToyModel final : Model {
  std::string command() const override { return "toy"; }
  TrialPtr draw(uint64_t seed, const Choices&) const override {
    auto toy = std::make_shared<Toy>();
    toy->number = seed;
    return toy;
  }
  Result<TrialPtr> parse(std::string_view, std::vector<std::string>&) const override {
    return fail(Errc::kUnsupported);
  }
};

Campaign campaign_of(SeedShard shard) {
  const ToyModel model;
  Campaign campaign;
  for (; !shard.complete(); ++shard.done) {
    const TrialPtr trial = model.draw(shard.seed_at(shard.done), {});
    campaign.add(RunSummary::parse(RunSummary::of(*trial, trial->run({})).print()).value(), model);
  }
  campaign.shards = {shard};
  return campaign;
}

TEST(Campaign, ShardsWithFailuresAddUpToOneRunInAnyOrder) {
  const std::string whole = print_campaign(campaign_of({5, 4000}));
  std::vector<std::string> files;
  for (uint64_t index = 0; index < 4; ++index)
    files.push_back(print_campaign(campaign_of({5, 3000, 4, index})));
  files.push_back(print_campaign(campaign_of({3000, 4000})));
  for (size_t turn = 0; turn < files.size(); ++turn) {
    std::ranges::rotate(files, files.begin() + 1);
    Campaign sum;
    for (const std::string& file : files) {
      const Campaign part = parse_campaign(file).value();
      sum.add(part);
      sum.shards.push_back(part.shards.front());
    }
    sum.shards = combined(sum.shards);
    EXPECT_EQ(print_campaign(sum), whole);
  }
}

TEST(Campaign, KeepsTheFiveCheapestFailuresOfAHundredSignatures) {
  const Campaign campaign = campaign_of({0, 4500});
  EXPECT_EQ(campaign.failed, 1500u);
  EXPECT_EQ(campaign.signatures.size(), 100u);
  const FailureGroup& group = campaign.signatures.at("liveness (0)");  // Seeds 0, 450, 900, ...
  EXPECT_EQ(group.count, 10u);
  std::vector<uint64_t> events;
  for (const KeptFailure& kept : group.cheapest) events.push_back(kept.events);
  EXPECT_THAT(events, ElementsAre(0, 100, 200, 300, 400));
  EXPECT_EQ(group.cheapest[1].scenario, "seed 900 size 100\n");
}

TEST(Campaign, ToleratesOneSlowRunInTenThousandSeeds) {
  using enum FailureClass;
  EXPECT_THAT(failing_classes({{kSlow, 1}}, 1, {}), IsEmpty());
  EXPECT_THAT(failing_classes({{kSlow, 1}, {kHarness, 1}}, 10'000, {}),
              ElementsAre(kSlow, kHarness));
  EXPECT_THAT(failing_classes({{kSlow, 2}, {kLiveness, 1}}, 10'001, {}), ElementsAre(kLiveness));
  EXPECT_THAT(failing_classes({{kSlow, 1}, {kSafety, 9}}, 10'000, {kSlow}), ElementsAre(kSlow));
}

TEST(Campaign, CountsFailuresWhoseSignatureWasDroppedAsFailuresOfSafety) {
  EXPECT_THAT(campaign_of({0, 4500}).failures_by_class(ToyModel()),
              ElementsAre(testing::Pair(FailureClass::kSafety, 500u),
                          testing::Pair(FailureClass::kLiveness, 1000u)));
}

TEST(Campaign, NamesStepsNeverTakenAndCountersNeverDeclared) {
  const Campaign campaign = campaign_of({0, 4});
  EXPECT_THAT(campaign.never_noted(), Contains("toy.never"));
  EXPECT_THAT(campaign.never_noted(), Not(Contains("toy.often")));
  EXPECT_THAT(campaign.undeclared({{"odd", 2}}), ElementsAre("even"));
  EXPECT_THAT(campaign.undeclared({{"even", 2}}), IsEmpty());
}

TEST(Campaign, NamesFaultsThatNeverStruckAtAStep) {
  Toy toy;
  toy.list = {{.id = 1, .kind = FaultKind::kKill, .when = Trigger{"toy.often"}},
              {.id = 2, .kind = FaultKind::kPause, .when = Trigger{"toy.rarely"}}};
  RunResult result;
  result.struck = {1};
  Campaign campaign;
  campaign.add(RunSummary::parse(RunSummary::of(toy, result).print()).value(), ToyModel());
  EXPECT_THAT(campaign.never_met(),
              ElementsAre("kill at toy.rarely", "pause at toy.often", "pause at toy.rarely"));
}

TEST(Rates, ACounterAtExactlyItsRateRaisesNoAlarmAtAnyLength) {
  std::mt19937_64 random(1);
  for (const uint64_t one_in : {2, 10, 1000})
    for (int campaign = 0; campaign < 50; ++campaign)
      for (uint64_t seeds = 1, seen = 0; seeds <= 50'000; ++seeds) {
        seen += random() % one_in == 0 ? 1 : 0;
        ASSERT_FALSE(is_clearly_below(seen, seeds / one_in)) << seen << " of " << seeds;
      }
}

TEST(Rates, ACounterThatMissesItsRateIsNamed) {
  const Campaign campaign = campaign_of({0, 1000});
  EXPECT_THAT(campaign.missed_rates({{"even", 2}, {"absent", 0}, {"too rare to judge", 100}}),
              IsEmpty());
  EXPECT_THAT(campaign.missed_rates({{"even", 1}, {"absent", 50}}),
              ElementsAre(HasSubstr("500 of 1000 runs reached \"even\""),
                          HasSubstr("0 of 1000 runs reached \"absent\"")));
  EXPECT_TRUE(is_clearly_below(9'000, 10'000)) << "a long campaign notices a tenth less";
  Campaign unserved;
  unserved.acked = {{100, 95}, {1000, 5}};
  EXPECT_THAT(unserved.missed_rates({}), ElementsAre(HasSubstr("only 5 of 100 runs")));
}

TEST(SeedShards, OverlapExactlyIfTheyShareASeed) {
  std::mt19937_64 random(1);
  const auto draw = [&] {
    SeedShard shard{.first = random() % 30, .count = 1 + random() % 7};
    shard.end = shard.first + 1 + random() % 40;
    shard.index = random() % shard.count;
    shard.done = random() % (shard.size() + 1);
    return shard;
  };
  const auto seeds_of = [](const SeedShard& shard) {
    std::set<uint64_t> seeds;
    for (uint64_t seed = shard.first; seed < shard.end && seeds.size() < shard.done; ++seed)
      if (seed % shard.count == shard.index) seeds.insert(seed);
    return seeds;
  };
  for (int round = 0; round < 5000; ++round) {
    const SeedShard a = draw(), b = draw();
    std::optional<uint64_t> common;
    for (const uint64_t seed : seeds_of(a))
      if (!common && seeds_of(b).contains(seed)) common = seed;
    ASSERT_EQ(first_common_seed(a, b), common) << a.text() << ", " << b.text();
  }
}

TEST(ResultFile, NoCutOrChangedByteGivesOtherResults) {
  const std::string file = print_campaign(campaign_of({0, 2}));
  for (size_t at = 0; at + 1 < file.size(); ++at) {
    EXPECT_FALSE(parse_campaign(file.substr(0, at)).has_value()) << at;
    for (const int bit : {1, 4, 32}) {
      std::string changed = file;
      changed[at] = static_cast<char>(changed[at] ^ bit);
      const Result<Campaign> read = parse_campaign(changed);
      EXPECT_TRUE(!read || print_campaign(*read) == file) << at;
    }
  }
}

TEST(ResultFile, TextOfAFailureStaysTextInJUnit) {
  const std::string xml = print_junit(campaign_of({0, 2}), {});
  EXPECT_THAT(xml, HasSubstr("&#60;seed&#62; \\x1b"));
  EXPECT_THAT(xml, HasSubstr("seed 0 size 100\n"));
  EXPECT_THAT(xml, HasSubstr("tests=\"4\" failures=\"2\""));
}

TrialPtr toy_with_faults() {
  auto toy = std::make_shared<Toy>();
  for (uint32_t id = 1; id <= 6; ++id)
    toy->list.push_back({.id = id, .at = Instant{} + 1_s, .duration = 8_s, .nodes = {0}});
  return toy;
}

const Fault* find_fault(const Trial& trial, uint32_t id) {
  for (const Fault& fault : trial.faults())
    if (fault.id == id && fault.kind == FaultKind::kKill) return &fault;
  return nullptr;
}

TEST(Shrinker, RepeatsSimplificationsAndHalvesDurations) {
  TrialPtr trial = toy_with_faults();
  std::set<std::string> seen;
  const auto fails = [&](const Trial& t) -> Result<bool> {
    EXPECT_TRUE(seen.insert(t.print()).second) << "run twice: " << t.print();
    const Fault* needed = find_fault(t, 4);
    return needed != nullptr && needed->duration > 300_ms && dynamic_cast<const Toy&>(t).size >= 5;
  };
  ASSERT_TRUE(shrink(trial, fails, {.schedules = 3}).has_value());
  EXPECT_EQ(trial->print(), "seed 0 size 6\nfault 4 kill nodes=1 at=1s for=500ms\n");
}

TEST(Shrinker, TriesOtherSchedulesForARace) {
  // With fewer faults, only one other schedule meets the race.
  const auto fails = [](const Trial& t) -> Result<bool> {
    if (find_fault(t, 4) == nullptr) return false;
    const Fault& first = t.faults().front();
    return first.kind == FaultKind::kReseed ? first.amount == 2 : t.faults().size() == 6;
  };
  for (const uint32_t schedules : {0, 3}) {
    TrialPtr trial = toy_with_faults();
    ASSERT_TRUE(shrink(trial, fails, {.schedules = schedules}).has_value());
    EXPECT_EQ(trial->faults().size(), schedules == 0 ? 6u : 2u) << trial->print();
  }
}

TEST(Shrinker, StopsAtItsBudget) {
  TrialPtr trial = toy_with_faults();
  size_t runs = 0;
  const auto fails = [&](const Trial&) -> Result<bool> { return ++runs > 0; };
  ASSERT_TRUE(shrink(trial, fails, {.out_of_budget = [&] { return runs == 1; }}).has_value());
  EXPECT_EQ(runs, 1u);
  EXPECT_EQ(trial->faults().size(), 3u);
}

}  // namespace
}  // namespace taffrail::sim
