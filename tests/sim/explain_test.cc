// Goal: an explanation is short, true, and holds the notes that matter. Method: hand-made
// recordings, in which the deciding note hides among many others; and real runs with and without a
// recording.
#include "sim/explore/explain.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <nlohmann/json.hpp>

#include "base/check.h"
#include "sim/explore/explain_causes.h"
#include "sim/explore/recording_text.h"
#include "sim/kafka/checkers/facts.h"
#include "sim/kafka/model.h"
#include "sim/world/world.h"

namespace taffrail::sim {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

struct HandMade {
  Recording recording{{"n1", "n2", "n3"}, {}};

  Note& add(int64_t ms, int32_t node, std::string kind, std::string text,
            std::vector<Subject> subjects = {}, std::string fiber = {}) {
    recording.notes.push_back({Instant{} + Duration::from_ms(ms),
                               node,
                               0,
                               std::move(kind),
                               std::move(fiber),
                               {std::move(text), std::move(subjects), {}, {}}});
    return recording.notes.back().note;
  }
  // Entry N holds offset 10 * N, in two logs.
  void append(int64_t ms, int64_t index) {
    for (const std::string log : {"orders-0", "orders-1"})
      add(ms, 0, "log.append", fmt::format("appends entry {} to {}", index, log),
          {subject::entries(log, index, index), subject::offsets(log, index * 10, index * 10)});
  }
  std::string explained(const Violation& violation, const ExplainOptions& options = {}) const {
    return print_explanation(explain(recording, violation, options));
  }
};

// Offset 500 is lost, because n2 and n3 truncate its entry after a power cut. That note has no
// offset.
HandMade with_truncation() {
  HandMade run;
  for (int64_t index = 1; index <= 300; ++index) {
    run.append(index * 10, index);
    if (index == 51) run.add(511, 1, "world.power_cut", "loses power");
    if (index == 55) run.add(551, 1, "world.start", "starts");
    for (const int32_t node : {1, 2})
      if (index == 60)
        run.add(600 + node, node, "log.truncate", "truncates entry 50",
                {subject::entries("orders-0", 50, 50)});
    if (index == 61)
      run.add(611, 1, "log.truncate", "truncates another log",
              {subject::entries("orders-1", 50, 50)});
  }
  return run;
}

Violation lost_offset() {
  Violation lost = Violation("lost-write", "offset 500 is gone")
                       .about(subject::offsets("orders-0", 500, 500))
                       .seen("writer 0", "is told offset 500", Instant{} + 505_ms)
                       .seen("reader 0", "finds nothing", Instant{} + 2_s);
  lost.at = Instant{} + 3_s;
  return lost;
}

TEST(Explain, AStepThatNoPassingRunTakesIsShownAndMarked) {
  HandMade run;
  const std::vector<Subject> log{subject::log("orders-0")};
  for (int64_t i = 1; i <= 40; ++i) {
    const std::string kind(static_cast<size_t>(i), 'x');
    run.add(i, 0, "log." + kind, fmt::format("takes step {}", i), log);
  }
  Violation violation("wrong-log", "the log is wrong");
  violation.subjects = log;
  ASSERT_THAT(run.explained(violation), Not(HasSubstr("takes step 3\n")));

  ExplainOptions options;
  for (RecordedNote note : run.recording.notes) {
    if (note.note.text == "takes step 3") continue;
    note.note.text = "takes step 99";
    options.usual.insert(shape_of(note));
  }
  const std::string text = run.explained(violation, options);
  EXPECT_THAT(text, HasSubstr("?  0.003s  n1  takes step 3\n"));
  EXPECT_EQ(std::ranges::count(text, '?'), 1);
}

TEST(Explain, FollowsARecordToItsEntryAndPlacesFactsAndFaultsInTime) {
  const HandMade run = with_truncation();
  EXPECT_EQ(run.explained(lost_offset(), {.lines = 6}),
            "At 3.000s: lost-write: offset 500 is gone\n"
            "   0.500s  n1        appends entry 50 to orders-0\n"
            "!  0.505s  writer 0  is told offset 500\n"
            "*  0.511s  n2        loses power; at 0.551s it starts\n"
            "   0.602s  n2 n3     each truncates entry 50 (n2 at 0.601s)\n"
            "!  2.000s  reader 0  finds nothing\n");
}

TEST(Explain, HasAtMostFifteenLinesThatEachQuoteTheirNote) {
  const HandMade run = with_truncation();
  const std::vector<ExplanationLine> lines =
      explain(run.recording, lost_offset(), {.waits = {"a", "b", "c", "d", "e"}});
  EXPECT_LE(lines.size(), 15u);
  EXPECT_EQ(lines.back().role, ExplanationLine::Role::kWait);
  for (const ExplanationLine& line : lines) {
    if (!line.note) continue;
    const RecordedNote& note = run.recording.notes.at(*line.note);
    EXPECT_EQ(line.at, note.at);
    EXPECT_THAT(line.text, HasSubstr(note.note.text));
    EXPECT_LE(note.at, Instant{} + 2_s) << "a note after the last fact cannot be its cause";
    EXPECT_THAT(line.text, Not(HasSubstr("another log")));
  }
}

TEST(Explain, CountsARepeatedStepOnOneLine) {
  HandMade run;
  for (int64_t ms = 100; ms <= 900; ms += 100)
    run.add(ms, 1, "log.retry", "asks n1 again", {subject::log("orders-0")});
  EXPECT_EQ(run.explained(Violation("liveness", "orders-0 has no leader")),
            "At 0.900s: liveness: orders-0 has no leader\n"
            "   0.900s  n2  asks n1 again (9 times from 0.100s to 0.900s)\n");
}

TEST(Explain, FollowsTheSubjectsThatWereAskedFor) {
  const HandMade run = with_truncation();
  const std::optional<Subject> other = find_subject(run.recording, "entries orders-1 49..50");
  ASSERT_EQ(other, subject::entries("orders-1", 49, 50));
  EXPECT_THAT(run.explained(lost_offset(), {.about = {*other}}),
              HasSubstr("truncates another log"));
  EXPECT_TRUE(find_subject(run.recording, "orders-1"));
  for (const char* unknown :
       {"orders-2", "entries orders-1 x", "entries orders-1 7..4", "group orders-1", ""})
    EXPECT_FALSE(find_subject(run.recording, unknown)) << unknown;
}

TEST(Explain, ReplacesIdsByTheirNames) {
  HandMade run;
  run.add(1, 0, "log.vote", "votes in AAA-0", {subject::log("AAA-0")});
  run.add(2, 0, "log.open", "opens AAA-0").names("AAA-0", "orders-0");
  Violation wrong = Violation("I-R1", "AAA-0 has two leaders").about(subject::log("AAA-0"));
  resolve_aliases(run.recording, &wrong);
  EXPECT_THAT(run.explained(wrong),
              testing::AllOf(HasSubstr("votes in orders-0"), Not(HasSubstr("AAA"))));
}

TEST(Explain, TakesTheSubjectsOfADeadRunFromTheFiberThatFailed) {
  HandMade run;
  run.add(1, 1, "log.trim", "trims", {subject::entries("orders-0", 1, 4)}, "trimmer");
  run.add(2, 1, "log.vote", "votes", {subject::log("orders-1")}, "driver");
  run.add(3, 1, "world.check", "CHECK failed", {}, "trimmer");
  const Violation dead = violation_of_dead_run(run.recording, "CHECK", "I-S6");
  EXPECT_THAT(dead.subjects, testing::ElementsAre(subject::entries("orders-0", 1, 4)));
  EXPECT_THAT(run.explained(dead),
              HasSubstr("!  0.003s  n2  fails the CHECK in the fiber trimmer\n"));
}

TEST(Explain, NamesFromAScenarioStayText) {
  HandMade run;
  const std::string name = "</script>\x1b[2J\n\"\\\xff";
  run.add(1, 0, "group.join", "adds " + name, {subject::group(name)}).value("term", 3);
  const Violation wrong = Violation("I-G1", name).about(subject::group(name));
  const std::string text = run.explained(wrong);
  EXPECT_EQ(std::ranges::count(text, '\n'), 2);
  EXPECT_THAT(text, Not(HasSubstr("\x1b")));
  const std::string json = recording_as_json(run.recording, explain(run.recording, wrong));
  EXPECT_THAT(json, Not(HasSubstr("<")));
  const auto parsed = nlohmann::json::parse(json);
  EXPECT_EQ(parsed["explanation"][1]["note"], 0);
  EXPECT_EQ(parsed["notes"][0]["values"]["term"], 3);
}

// The sentences that the walk reaches, in its order. No ranked note fills a gap here.
std::vector<std::string> walked(const HandMade& run, const Violation& violation, size_t count = 14,
                                bool is_stuck = false) {
  std::vector<std::string> texts;
  walk_causes(NoteLinks(run.recording, run.recording.notes.size()), violation, is_stuck,
              [&](size_t index) {
                texts.push_back(run.recording.notes[index].note.text);
                return texts.size() < count;
              });
  return texts;
}

std::vector<std::string> causes_of_last(const HandMade& run) {
  const NoteLinks links(run.recording, run.recording.notes.size());
  std::vector<std::string> texts;
  for (const LinkedNote* cause : links.causes(links.notes().back()))
    if (cause != nullptr) texts.push_back(cause->text());
  return texts;
}

Subject orders_entry(int64_t index) { return subject::entries("orders-0", index, index); }
Subject orders_log() { return subject::log("orders-0"); }

TEST(ExplainCauses, BeginsWithTheLastChangeAtEachFactHoweverOld) {
  HandMade run;
  const Subject group = subject::group("g");
  run.add(1, 0, "offset.commit", "stores 1", {group});
  run.add(2, 0, "offset.commit", "stores 2", {group});
  run.add(4, 1, "offset.commit", "stores 3", {group});
  run.add(5, 0, "offset.commit", "stores 4", {group});
  for (int64_t ms = 90'000; ms < 90'100; ++ms) run.add(ms, 1, "offset.fetch", "reads", {group});
  const Violation wrong =
      Violation("x", "").about(group).seen("n1", "", Instant{} + 3_ms).seen("n2", "");
  EXPECT_THAT(walked(run, wrong, 3), ElementsAre("stores 3", "reads", "stores 2"));
}

TEST(ExplainCauses, ReplicationDoesNotHideTheDecisionOfAGroup) {
  HandMade run;
  run.add(1, 0, "offset.commit", "stores", {orders_entry(4), subject::group("g")});
  run.add(2, 0, "raft.commit", "commits", {orders_entry(4)});
  EXPECT_THAT(walked(run, Violation("x", "").about(orders_entry(4)).about(subject::group("g"))),
              ElementsAre("stores"));
}

TEST(ExplainCauses, TranslatesASubjectThatOnlyClientsKnow) {
  HandMade run;
  const Subject transaction{"transaction", "21"};
  run.add(1, 2, "client.begin", "begins", {transaction, subject::producer(7)});
  run.add(2, 0, "txn.prepare", "prepares", {subject::producer(7)});
  EXPECT_THAT(walked(run, Violation("x", "").about(transaction)), ElementsAre("prepares"));
}

TEST(ExplainCauses, FollowsAChainOfCausesToOtherSubjects) {
  HandMade run;
  run.add(1, 0, "node.clearance", "allows");
  run.add(2, 0, "partition.retention", "proposes", {orders_log()});
  run.add(3, 1, "partition.log_start", "deletes", {orders_entry(4)});
  EXPECT_THAT(walked(run, Violation("x", "").about(orders_entry(4))),
              ElementsAre("deletes", "proposes", "allows"));
}

TEST(ExplainCauses, ShowsTheOrdinaryStepThatSetsOffAChecker) {
  HandMade run;
  run.add(1, 0, "wal.sync", "syncs", {orders_entry(4)});
  Violation wrong = Violation("x", "n1 errs").about(orders_entry(4));
  wrong.at = Instant{} + 1_ms;
  EXPECT_THAT(walked(run, wrong), ElementsAre("syncs"));
}

TEST(ExplainLinks, AFailedWriteLeadsToTheFaultOfItsLeader) {
  HandMade run;
  run.add(1, 0, "world.fault", "is cut off");
  run.add(2, 0, "partition.unacknowledged", "gives up", {orders_entry(4)});
  EXPECT_THAT(causes_of_last(run), ElementsAre("is cut off"));
}

TEST(ExplainCauses, ShowsTheOriginOfAnEntry) {
  HandMade run;
  for (const std::string step : {"makes", "copies", "drops"})
    run.add(1, 0, "a." + step, step, {orders_entry(4)});
  EXPECT_THAT(walked(run, Violation("x", "").about(orders_entry(4)), 2),
              ElementsAre("drops", "makes"));
}

TEST(ExplainCauses, ShowsTheFirstEntryThatReplicasApplyDifferently) {
  HandMade run;
  for (const int64_t index : {1, 2, 3})
    for (const int32_t node : {0, 1})
      run.add(index, node, "partition.apply_marker",
              fmt::format("{} gives {}", index, index > 1 ? node : 0), {orders_entry(index)});
  EXPECT_THAT(walked(run, Violation("x", "").about(orders_log())),
              ElementsAre("2 gives 0", "2 gives 1"));
}

TEST(ExplainCauses, ShowsWhereTwoLogsDiverged) {
  HandMade run;
  for (const int64_t index : {4, 5, 6})
    run.add(1, 0, "raft.propose", fmt::format("proposes {}", index), {orders_entry(index)});
  run.add(2, 1, "raft.open_term", "opens with 5", {orders_entry(5)});
  run.add(3, 1, "raft.propose", "proposes another 6", {orders_entry(6)});
  EXPECT_THAT(walked(run, Violation("x", "").about(orders_entry(6))),
              ElementsAre("opens with 5", "proposes 5"));
}

TEST(ExplainCauses, ShowsWhereAWaitBeganAndTheLastAttemptToEndIt) {
  HandMade run;
  for (const int term : {1, 2, 3})
    run.add(term, 1, "raft.doubt", fmt::format("doubts in {}", term), {orders_log()});
  run.add(4, 0, "raft.replicate", "sends", {orders_entry(9)}).value("to", 2);
  EXPECT_THAT(walked(run, Violation("liveness", "n2 lacks orders-0"), 2, /*is_stuck=*/true),
              ElementsAre("doubts in 1", "sends"));
}

TEST(ExplainCauses, NamesTheUnmetConditionOfAStartAndFoldsEqualWaits) {
  HandMade run;
  run.add(1, 1, "controller.open", "opens");
  const Violation slow = completed(Violation("slow-start", "broker 2 does not serve"));
  EXPECT_THAT(run.explained(slow), HasSubstr("waiting: n2: has not registered"));
  run.add(2, 1, "node.serve", "serves");
  EXPECT_THAT(run.explained(slow), Not(HasSubstr("waiting")));
  EXPECT_THAT(run.explained(slow, {.waits = {"n1: is down", "n3: is down"}}),
              HasSubstr("waiting: n1 n3: is down\n"));
}

TEST(ExplainCauses, FollowsTheNamesInAViolation) {
  HandMade run;
  run.add(1, 0, "balance.plan", "plans");
  run.add(2, 0, "api.dispatch", "receives DeleteTopics");
  run.add(3, 0, "a.b", "goes on");
  EXPECT_THAT(walked(run, Violation("balance-wrong", "DeleteTopics fails")),
              ElementsAre("goes on", "receives DeleteTopics", "plans"));
}

TEST(ExplainCauses, FollowsAnElectionToTheFaultOfTheFormerLeader) {
  HandMade run;
  run.add(1, 0, "raft.open_term", "opens term 1", {orders_entry(1)});
  run.add(2, 0, "world.pause", "is paused");
  run.add(3, 2, "world.kill", "is killed");
  run.add(4, 1, "raft.open_term", "opens term 2", {orders_entry(2)});
  EXPECT_THAT(walked(run, Violation("x", "n2 misreads orders-0")),
              testing::Contains("opens term 2"));
  EXPECT_THAT(causes_of_last(run), ElementsAre("is paused"));
}

TEST(ExplainCauses, AWindowGetsItsLinesFirst) {
  EXPECT_THAT(
      with_truncation().explained(
          lost_offset(), {.window = std::pair(Instant{} + 1_s, Instant{} + 1_s), .lines = 6}),
      HasSubstr("entry 100 to orders-0"));
}

TEST(ExplainLinks, AStepFollowsTheEarlierStepOfItsFiber) {
  HandMade run;
  run.add(1, 0, "a.plan", "plans", {orders_log()}, "worker");
  run.add(2, 0, "a.plan", "plans another log", {subject::log("orders-1")}, "worker");
  run.add(3, 0, "a.plan", "plans elsewhere", {orders_log()}, "other");
  run.add(4, 0, "a.act", "acts", {orders_log()}, "worker");
  EXPECT_THAT(causes_of_last(run), ElementsAre("plans"));
}

TEST(ExplainLinks, AReceivedMessageLeadsToItsSender) {
  HandMade run;
  for (const int message : {1, 2})
    run.add(1, 0, "a.send", fmt::format("sends {}", message), {orders_log()})
        .value("to", 2)
        .value("message", message);
  run.add(2, 1, "a.take", "takes", {orders_log()}).value("from", 1).value("message", 1);
  EXPECT_THAT(causes_of_last(run), ElementsAre("sends 1"));
}

TEST(ExplainLinks, ALoadLeadsToTheRestartAndToTheSave) {
  HandMade run;
  run.add(1, 0, "partition.save_producers", "saves", {orders_entry(4)});
  run.add(2, 0, "world.kill", "is killed");
  run.add(3, 0, "partition.load_producers", "loads", {orders_entry(4)});
  EXPECT_THAT(causes_of_last(run), ElementsAre("is killed", "saves"));
}

TEST(ExplainLinks, AnAlarmLeadsToTheDamageAndThatToTheWrite) {
  HandMade run;
  run.add(1, 0, "a.write", "writes", {subject::file("state")});
  run.add(2, 0, "world.loss", "loses", {subject::file("state")});
  EXPECT_THAT(causes_of_last(run), ElementsAre("writes"));
  run.add(3, 0, "world.loss", "loses another", {subject::file("other")});
  run.add(4, 0, "world.warning", "cannot read state");
  EXPECT_THAT(causes_of_last(run), ElementsAre("loses"));
}

TEST(ExplainLinks, TheTablesNameOnlyKindsThatExist) {
  for (const std::string_view kind : explained_kinds())
    EXPECT_NE(NoteKind::find(kind), nullptr) << kind;
}

TEST(Facts, AFailureOfLivenessGetsACauseAndSubjectsFromItsText) {
  const Violation stuck =
      completed(Violation("liveness", "broker 2 is behind on orders-1: 3 of 5"));
  EXPECT_EQ(stuck.cause, "broker N is behind on PARTITION");
  EXPECT_THAT(stuck.subjects,
              testing::ElementsAre(machine_subject("n2"), subject::log("orders-1")));
}

TEST(Notes, RecordingChangesNothingAndSurvivesItsTextForm) {
  for (const uint64_t seed : {1, 2, 3, 4}) {
    const TrialPtr trial = trial_of(Scenario::from_seed(seed));
    Recording recording;
    const Hash128 hash = trial->run({}).hash;
    EXPECT_EQ(trial->run({.recording = &recording}).hash, hash) << seed;
    EXPECT_GT(recording.notes.size(), 100u);
    RecordedRun read;
    run_and_write_notes(*trial, [&](std::string_view line) {
      EXPECT_FALSE(RecordedRun().read_line(line.substr(0, line.size() - 2))) << "cut short";
      EXPECT_TRUE(read.read_line(line.substr(0, line.size() - 1))) << line;
    });
    EXPECT_TRUE(recording_as_json(read.recording) == recording_as_json(recording)) << seed;
  }
}

TEST(Notes, APowerCutNamesTheFilesThatItChanged) {
  int losses = 0;
  for (uint64_t seed = 0; seed < 20; ++seed) {
    Recording recording;
    World world(seed);
    world.record(&recording);
    const NodeId node = world.add_node();
    world.start(node);
    world.run_fiber(node, [](Task& task, Runtime& runtime) {
      for (const std::string name : {"synced", "unsynced"}) {
        const auto file = runtime.disk().open(task, name, OpenMode::kCreate).value();
        const ByteView bytes = as_bytes("hello");
        ASSERT_TRUE(file->write_at(task, 0, {&bytes, 1}));
        ASSERT_TRUE(name != "synced" ||
                    (file->sync(task) && runtime.disk().sync_directory(task, "")));
      }
    });
    world.power_cut(node);
    const auto left = world.disk(node).image().find("unsynced");
    const bool lost = !left || (*left)->read_durable(0, 5) != "hello";
    ASSERT_EQ(recording.notes.size(), lost ? 2u : 1u) << seed;
    if (lost) {
      EXPECT_EQ(recording.notes.back().note.subjects.at(0).name, "unsynced");
    }
    losses += lost ? 1 : 0;
  }
  EXPECT_GT(losses, 0);
}

TEST(NotesDeathTest, AFailedCheckFlushesTheRecordingWithItsFiber) {
  Recording recording;
  recording.flush = [&] {
    if (!recording.notes.empty())
      fmt::print(stderr, "{} in {}\n", recording.notes.back().kind, recording.notes.back().fiber);
  };
  World world(1);
  world.record(&recording);
  const NodeId node = world.add_node();
  world.start(node);
  world.spawn(node, "doomed", [](Task&, Runtime&) { CHECK(false, "planted"); });
  EXPECT_DEATH(world.run_for(1_s), "world.check in doomed");
}

}  // namespace
}  // namespace taffrail::sim
