// Goal: blame finds the time at which a race was decided, and finds none if timing does not matter.
// Method: a small model whose node writes a file without a sync, and then loses power.
#include "sim/explore/blame.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "sim/faults/nemesis.h"

namespace taffrail::sim {
namespace {

// It fails if the power cut takes all three of its files, which is rare. With `always` it fails in
// any case.
class UnsyncedFiles final : public Trial {
 public:
  UnsyncedFiles(uint64_t seed, bool always, std::vector<Fault> faults)
      : seed_(seed), always_(always), faults_(std::move(faults)) {}
  uint64_t seed() const override { return seed_; }
  std::string print() const override { return print_faults(faults_); }
  std::string replay_command() const override { return {}; }
  const std::vector<Fault>& faults() const override { return faults_; }
  TrialPtr with_faults(std::vector<Fault> faults) const override {
    return std::make_shared<UnsyncedFiles>(seed_, always_, std::move(faults));
  }
  TrialPtr simpler(size_t) const override { return nullptr; }

  RunResult run(const RunOptions&) const override {
    World world(seed_);
    const NodeId node = world.add_node();
    world.start(node);
    Nemesis nemesis(world, {node}, faults_, {});
    nemesis.release();
    world.spawn(node, "writer", [](Task& task, Runtime& runtime) {
      const ByteView bytes = as_bytes("x");
      for (const char* name : {"a", "b", "c"})
        (void)runtime.disk()
            .open(task, name, OpenMode::kCreate)
            .value()
            ->write_at(task, 0, {&bytes, 1});
    });
    world.run_for(10_s);
    RunResult result;
    if (always_ || world.disk(node).image().list("").value().empty())
      result.violation = Violation("lost", "all files");
    return result;
  }

 private:
  uint64_t seed_;
  bool always_;
  std::vector<Fault> faults_;
};

constexpr Instant kCutAt = Instant{} + 6'543_ms + 1_us;

Result<bool> loses_files(const Trial& trial) { return trial.run({}).violation.has_value(); }

UnsyncedFiles failing_run(bool always) {
  for (uint64_t seed = 0;; ++seed)
    if (UnsyncedFiles trial(seed, always,
                            {{.id = 1, .kind = FaultKind::kPowerCut, .at = kCutAt, .nodes = {0}}});
        *loses_files(trial))
      return trial;
}

TEST(Blame, TheWindowOfARaceHoldsItsFault) {
  const Blame found = blame(failing_run(false), Instant{} + 10_s, loses_files).value();
  ASSERT_TRUE(found.window) << print_blame(found);
  EXPECT_LE(found.window->first, kCutAt);
  EXPECT_GE(found.window->second, kCutAt);
  EXPECT_LE(found.window->second - found.window->first, 10_ms);
  EXPECT_THAT(print_blame(found), testing::HasSubstr("became likely between 6.54"));
}

TEST(Blame, ABugThatIsNoRaceHasAFlatCurve) {
  const Blame found = blame(failing_run(true), Instant{} + 10_s, loses_files).value();
  EXPECT_FALSE(found.window);
  EXPECT_THAT(print_blame(found), testing::HasSubstr("does not depend on timing"));
}

}  // namespace
}  // namespace taffrail::sim
