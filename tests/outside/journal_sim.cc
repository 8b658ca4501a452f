// Goal: a journal replays its run exactly, however the run was paced, and any other file is
// refused. Method: journals of whole runs are replayed as they are, cut, damaged and edited.
#include <gmock/gmock.h>

#include "json/json.h"
#include "outside/support/programs.h"
#include "sim/kafka/outside/journal.h"
#include "sim/kafka/outside/replay.h"

namespace taffrail::sim::outside {
namespace {

Replay replayed(std::string_view bytes, const RunOptions& options = {}, size_t warned = 0) {
  std::vector<std::string> warnings;
  const auto trial = open_journal(bytes, FakeHost::kBuild, "run.journal", warnings).value();
  EXPECT_EQ(warnings.size(), warned);
  return trial->replay(options);
}

std::string journal_of_upload() {
  FakeHost host({}, uploader({}));
  host.pump_to_end();
  return host.journal;
}

TEST(Journals, ReplayToTheSameOutcomeWithOrWithoutNotes) {
  const Main hasty = billing({.commits_first = true});
  RunSpec spec = calibrated(billing_test(), hasty);
  spec.faults = {"crash on=produce#4"};
  for (uint64_t seed = 0; seed < 4; ++seed) {
    spec.seed = seed;
    FakeHost host(spec, hasty, seed);
    host.pump_for(100_ms);
    ASSERT_TRUE(host.run().arm("lose_leader on=produce#8"));
    host.stall(70_s);
    host.pump_for(5_s);
    host.run().heal();
    const Outcome live = host.pump_to_end();
    ASSERT_EQ(live.status, Status::kBroken) << live.summary << print_explanation(live);
    EXPECT_EQ(encode(replayed(host.journal).outcome), encode(decode_outcome(encode(live)).value()));
    Recording recording;
    const Replay noted = replayed(host.journal, {.time_line = true, .recording = &recording});
    EXPECT_EQ(noted.result.hash.text(), live.hash);
    ASSERT_EQ(noted.explanation.size(), live.steps.size() + 1);
    for (const ExplanationLine& line : std::span(noted.explanation).subspan(1))
      EXPECT_TRUE(line.note) << line.text;
  }
}

TEST(Journals, ShowHowFarTheApplicationHadReadWrittenAndCommitted) {
  const Main hasty = billing({.commits_first = true});
  RunSpec spec = calibrated(billing_test(), hasty);
  spec.faults = {"crash on=produce#4"};
  FakeHost host(spec, hasty);
  const Outcome live = host.pump_to_end();
  Recording recording;
  const json::Value course =
      json::parse(replayed(host.journal, {.recording = &recording}).application).value();
  std::map<std::string, int64_t> ends;
  for (const json::Value& curve : *course.find("curves")->array())
    ends[*curve.find("deed")->string() + " " + *curve.find("name")->string()] =
        *curve.find("points")->array()->back().find("level")->integer();
  ASSERT_FALSE(live.damage.empty());
  EXPECT_EQ(course.find("damage")->array()->size(), live.damage.size());
  EXPECT_EQ(ends, (std::map<std::string, int64_t>{
                      {"read orders", kOrders},
                      {"committed orders by billing", kOrders},
                      {"acknowledged invoices", kOrders - std::ssize(live.damage)}}));
}

TEST(Journals, ThatAreCutShortReplayToTheirEnd) {
  const std::string whole = journal_of_upload();
  uint64_t requests = 0;
  for (const size_t size : {whole.size() / 3, whole.size() / 2, whole.size() - 1}) {
    const Replay replay = replayed(whole.substr(0, size), {}, 1);
    EXPECT_FALSE(replay.result.violation);
    EXPECT_GT(replay.outcome.requests, std::exchange(requests, replay.outcome.requests));
  }
}

TEST(Journals, AreRefusedWithAnyByteChanged) {
  std::string bytes = journal_of_upload();
  for (size_t i = 0; i < bytes.size(); ++i) {
    bytes[i] ^= 0x40;
    EXPECT_TRUE(is_journal(bytes));
    const Result<Journal> read = read_journal(bytes, FakeHost::kBuild);
    ASSERT_TRUE(!read && read.error().code == Errc::kCorrupt) << "byte " << i;
    bytes[i] ^= 0x40;
  }
  EXPECT_FALSE(read_journal(bytes + "x", FakeHost::kBuild));
  EXPECT_FALSE(read_journal(bytes.substr(0, 50), FakeHost::kBuild));
  const Result<Journal> foreign = read_journal(bytes, "another build");
  EXPECT_TRUE(!foreign && foreign.error().code == Errc::kUnsupported);
}

TEST(Journals, ThatAreEditedDivergeOrAreRefused) {
  const std::string whole = journal_of_upload();
  const Journal journal = read_journal(whole, FakeHost::kBuild).value();
  const std::string head = journal_head(journal.spec);
  CounterRandom random(1);
  for (int round = 0; round < 10; ++round) {
    std::string edited = head;
    for (JournalEntry entry : journal.entries) {
      std::string bytes(entry.bytes);
      if (entry.kind == JournalEntry::Kind::kReceived && random.chance(1, 4))
        bytes[random.below(bytes.size())] ^= 0x11;
      entry.bytes = bytes;
      edited += journal_frame(entry);
    }
    EXPECT_TRUE(replayed(edited).diverged);
  }
  EXPECT_FALSE(read_journal(head + journal_frame({.at = 60_min}), FakeHost::kBuild));
  EXPECT_FALSE(
      read_journal(head + journal_frame({JournalEntry::Kind::kOpened, 1, 9}), FakeHost::kBuild));
}

}  // namespace
}  // namespace taffrail::sim::outside
