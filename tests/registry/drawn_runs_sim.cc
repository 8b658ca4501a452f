// Goal: runs with a registry are reproducible, and their oracles can fail. Method: scenarios are
// drawn and run, and the oracles are given logs and answers that are false on purpose.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "record/builder.h"
#include "sim/kafka/model.h"
#include "sim/kafka/registry/registry_judge.h"
#include "sim/kafka/themes/registry.h"
#include "sim/kafka/themes/sizes.h"

namespace taffrail::sim::schemas {
namespace {

using enum Shape::Field;

const Shape kNarrowShape{.fields = {kNarrow}};
const Shape kWideShape{.fields = {kWide}};

/// A committed log with one record in each batch, and the requests of the subject "s".
struct Evidence {
  void write(int32_t version, std::optional<std::string> value) {
    const Offset offset(std::ssize(log));
    BatchBuilder batch({.base_offset = offset});
    const std::string key =
        fmt::format(R"({{"keytype":"SCHEMA","subject":"s","version":{}}})", version);
    batch.add(0, as_bytes(key), value ? std::optional(as_bytes(*value)) : std::nullopt);
    log[LogIndex(offset.value)] = {{.index = {},
                                    .term = {},
                                    .kind = EntryKind::kBatch,
                                    .base_offset = offset,
                                    .offset_count = 1},
                                   batch.finish()};
  }
  void write(int32_t version, int32_t id, const Shape& shape, bool deleted = false) {
    json::Object value = shape.members();
    value.emplace_back("id", id);
    value.emplace_back("deleted", deleted);
    write(version, json::Value(value).text());
  }
  /// The request begins after all earlier ones have ended, when the log ended at `from`.
  void told(Query query, int64_t from, std::optional<Answer> answer) {
    const Instant now = Instant{} + 2_s * std::ssize(attempts);
    Attempt attempt{std::move(query), "n6", {now, Offset(from)}};
    if (answer) attempt.ended = {now + 1_s, Offset(std::ssize(log))};
    attempt.answer = std::move(answer);
    attempts.push_back(std::move(attempt));
  }
  std::string verdict() const {
    const RegistryLog replayed(log, Offset(0));
    for (const auto& wrong : {replayed.violation(), check_answers(replayed, attempts, Offset(0)),
                              check_changes(replayed, attempts, Offset(0))})
      if (wrong) return wrong->invariant + (wrong->facts.size() == 2 ? "" : " without two facts");
    return "";
  }

  AppliedLog log;
  std::vector<Attempt> attempts;
};

Evidence with_first_version(std::optional<Answer> answer = Answer{200, 1}) {
  Evidence e;
  e.write(1, 1, kWideShape);
  e.told({Query::kRegister, "s", kWideShape}, 0, std::move(answer));
  return e;
}

TEST(RegistryOracles, AnIdIsNotFreedByAPermanentDeletionButAVersionIs) {
  for (const int32_t id : {1, 2}) {
    Evidence e = with_first_version();
    e.write(1, 1, kWideShape, /*deleted=*/true);
    e.told({Query::kDeleteVersion, "s"}, 1, Answer{200, 1});
    e.write(1, std::nullopt);
    e.told({Query::kDeleteVersion, "s", {}, 1, true}, 2, Answer{200, 1});
    e.write(1, id, kNarrowShape);
    e.told({Query::kRegister, "s", kNarrowShape}, 3, Answer{200, id});
    EXPECT_EQ(e.verdict(), id == 1 ? "I-H1" : "");
  }
}

TEST(RegistryOracles, AVersionIsNeitherOverwrittenNorIncompatible) {
  for (const int32_t version : {1, 2}) {
    Evidence e = with_first_version();
    e.write(version, 2, kNarrowShape);
    EXPECT_EQ(e.verdict(), version == 1 ? "I-H1" : "I-H3");
  }
}

TEST(RegistryOracles, AReadMayMissOnlyAChangeThatNobodyHasBeenToldOf) {
  for (const bool is_acknowledged : {false, true}) {
    Evidence e = is_acknowledged ? with_first_version() : with_first_version(std::nullopt);
    e.told({Query::kGetVersion, "s"}, 1, Answer{404});
    EXPECT_EQ(e.verdict(), is_acknowledged ? "I-H2" : "");
  }
}

TEST(RegistryOracles, AnAcknowledgedVersionIsInTheLog) {
  Evidence e;
  e.told({Query::kRegister, "s", kWideShape}, 0, Answer{200, 1});
  EXPECT_EQ(e.verdict(), "I-H2");
}

TEST(RegistryOracles, OneRequestDeletesOneVersion) {
  const Shape second{.fields = {kWide, kNarrow}};
  Evidence e = with_first_version();
  e.write(2, 2, second);
  e.told({Query::kRegister, "s", second}, 1, Answer{200, 2});
  e.write(2, 2, second, /*deleted=*/true);
  e.write(1, 1, kWideShape, /*deleted=*/true);
  e.told({Query::kDeleteVersion, "s"}, 2, std::nullopt);
  EXPECT_EQ(e.verdict(), "unasked-change");
  e.told({Query::kDeleteVersion, "s"}, 2, std::nullopt);
  EXPECT_EQ(e.verdict(), "");
}

TEST(RegistryRuns, TokensAndFilesGiveTheSameScenario) {
  const Choices all_choices[] = {{{"--registry", 1}},
                                 {{"--registry", 1}, {"--secure", 1}, {"--stretch", 3}},
                                 {{"--registry", 1}, {"--large", 1}, {"--transactions", 1}},
                                 {{"--registry", 1}, {"--groups", 1}}};
  for (uint64_t seed = 0; seed < 50; ++seed)
    for (const Choices& choices : all_choices) {
      const Scenario drawn = scenario_of(*KafkaModel().draw(seed, choices));
      EXPECT_EQ(Scenario::from_token(drawn.token()).value().print(), drawn.print())
          << drawn.token();
      std::vector<std::string> warnings;
      EXPECT_EQ(Scenario::parse(drawn.print(), &warnings).value().print(), drawn.print());
      EXPECT_THAT(warnings, testing::IsEmpty()) << drawn.token();
    }
}

TEST(RegistryRuns, OtherScenariosHaveNoGatewaysAndAwaitNoneOfTheirSteps) {
  for (uint64_t seed = 0; seed < 300; ++seed)
    EXPECT_THAT(ordinary_scenario(seed).print(),
                testing::Not(testing::ContainsRegex("registry|gateway|schemas")));
}

TEST(RegistryRuns, ARunAndItsFileHaveTheSameHash) {
  for (const char* token : {"TF1-1r", "TF1-3sr"}) {
    const Scenario drawn = Scenario::from_token(token).value();
    const RunReport first = run_scenario(drawn);
    EXPECT_EQ(line_of(first.violation), "");
    EXPECT_GT(first.reached.at("schemas registered"), 0u);
    EXPECT_EQ(run_scenario(Scenario::parse(drawn.print()).value()).hash, first.hash);
  }
}

}  // namespace
}  // namespace taffrail::sim::schemas
