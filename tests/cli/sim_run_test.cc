// Goal: a campaign can be relied on: its report is the same whatever the number of processes, no
// seed holds it up, and it ends when it is told to. Method: the program that was built beside this
// test, as a shell starts it.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>

#include <cstdio>
#include <fstream>
#include <regex>
#include <string>

#include "cli/support/shell.h"
#include "support/tree_paths.h"

namespace taffrail {
namespace {

using testing::HasSubstr;
using testing::Not;
using tests::Ran;
using tests::run_shell;

std::string sim() { return tests::binary_dir() + "/taffrail sim "; }

Ran run_sim(const std::string& arguments) { return run_shell(sim() + arguments); }

// Nor the lines that say every ten seconds how far it is: a slow machine prints some.
std::string without_times(const std::string& text) {
  const std::string report = std::regex_replace(text, std::regex("\\d+ of \\d+ seeds[^\n]*\n"), "");
  return std::regex_replace(report, std::regex("(seconds.taken|ms.per.seed)\"?:? *\\d+"), "$1");
}

TEST(SimRun, TheReportIsTheSameWhateverTheNumberOfProcesses) {
  for (const char* how : {"--hashes", "--hashes --keep-going -o json", "--groups"}) {
    const std::string arguments = std::string("run --seeds 3..12 --verbose ") + how;
    const Ran one = run_sim(arguments + " --jobs 1");
    const Ran four = run_sim(arguments + " --jobs 4");
    EXPECT_EQ(one.status, 0) << one.text;
    EXPECT_EQ(without_times(one.text), without_times(four.text));
    EXPECT_THAT(one.text, HasSubstr("elections"));
  }
}

TEST(SimRun, EndsWithAShortSummary) {
  const std::string report = without_times(run_sim("run --seeds 3..5").text);
  EXPECT_LE(std::ranges::count(report, '\n'), 10) << report;
  EXPECT_THAT(report, testing::ContainsRegex("failed +0\n"));
}

TEST(SimRun, ASeedThatTakesTooLongHasFailed) {
  // Some thirty hours of simulated time each.
  const Ran ran =
      run_sim("run --seeds 5..7 --stretch 10000 --seed-limit 1 --keep-going --jobs 2 -o json");
  EXPECT_EQ(ran.status, 20) << ran.text;
  EXPECT_THAT(ran.text, HasSubstr("\"failures\":\"time 2\""));
  EXPECT_THAT(ran.text, HasSubstr("{\"seed\":6,\"violation\":\"time: it has not ended after 1 s\","
                                  "\"replay\":\"taffrail sim replay TF1-6ox10000\","
                                  "\"class\":\"liveness\"}"));
  const Ran first = run_sim("run --seeds 5..7 --stretch 10000 --seed-limit 1");
  EXPECT_EQ(first.status, 20) << first.text;
  EXPECT_THAT(first.text, HasSubstr("taffrail sim replay TF1-5x10000"));
  EXPECT_THAT(first.text, Not(HasSubstr("seed 6"))) << "it stops at the first failure";
}

TEST(SimRun, ACampaignThatIsCutShortSaysSo) {
  for (const int signal : {SIGTERM, SIGINT}) {
    pid_t campaign = 0;
    bool told = false;
    const Ran ran = run_shell(sim() + "run --seeds 0..1000000 --hashes & echo pid $!; wait $!",
                              [&](const std::string& line) {
                                if (line.starts_with("pid ")) campaign = std::stoi(line.substr(4));
                                if (line.find("trace hash") == std::string::npos || told) return;
                                told = true;
                                // A shell without job control has its background processes ignore
                                // Ctrl-C, until they ask for it.
                                EXPECT_EQ(kill(campaign, signal), 0);
                              });
    EXPECT_EQ(ran.status, 130) << ran.text;
    EXPECT_THAT(ran.text, HasSubstr("cut short after "));
  }
}

// The only child of that process.
pid_t child_of(pid_t parent) {
  std::ifstream file("/proc/" + std::to_string(parent) + "/task/" + std::to_string(parent) +
                     "/children");
  pid_t child = 0;
  file >> child;
  return child;
}

TEST(SimRun, ItsProcessesEndWithIt) {
  pid_t campaign = 0;
  pid_t worker = 0;
  // Until the last process that shares the output has ended, the shell's reader waits.
  (void)run_shell("sh -c 'echo pid $$; exec " + sim() + "run --seeds 0..1000000 --hashes --jobs 1'",
                  [&](const std::string& line) {
                    if (line.starts_with("pid ")) campaign = std::stoi(line.substr(4));
                    if (line.find("trace hash") == std::string::npos || worker != 0) return;
                    worker = child_of(campaign);
                    EXPECT_GT(worker, 0);
                    EXPECT_EQ(kill(campaign, SIGKILL), 0);
                  });
  ASSERT_GT(worker, 0);
  // The process that adopted it takes leave of it at once; until then its state says that it has
  // ended.
  std::string state;
  for (int i = 0; i < 100'000 && state != "gone" && state != "Z"; ++i) {
    std::ifstream file("/proc/" + std::to_string(worker) + "/stat");
    std::string number, name;
    if (!(file >> number >> name >> state)) state = "gone";
  }
  EXPECT_TRUE(state == "gone" || state == "Z") << state;
}

TEST(SimExplain, TakesAScenarioThatNoArgumentCouldHold) {
  const Ran ran = run_shell("{ " + sim() + "replay --print 3; " +
                            "seq -f 'fault %.0f heal at=1000ms' 10000 17000; } | " + sim() +
                            "explain /dev/stdin");
  EXPECT_THAT(ran.text, HasSubstr("does not fail"));
}

TEST(SimReplay, TakesAFileAsPeopleSaveIt) {
  const std::string plain = run_sim("replay 3 --print").text;
  const std::string path = testing::TempDir() + "taffrail-saved.scenario";
  const auto replayed = [&](const std::string& text) {
    std::ofstream(path, std::ios::binary) << text;
    return run_sim("replay --print " + path);
  };
  const std::string on_windows =
      "\xef\xbb\xbf" + std::regex_replace(plain, std::regex("\n"), " \r\n");
  EXPECT_EQ(replayed(on_windows).text, plain);
  EXPECT_NE(replayed("").status, 0);
  const std::string head = "taffrail scenario, format 1\nseed 3\n";
  EXPECT_THAT(replayed(head + "fault 9 kil nodes=1 at=3s\n").text,
              HasSubstr("line 3: there is no fault \"kil\""));
  EXPECT_THAT(replayed(head + "# why\nfault 9 kill nodes=1 at=3\n").text,
              HasSubstr("line 4: at=3 is not a time"));
  EXPECT_THAT(replayed(head + "run forever\n").text, HasSubstr("survivable, any or liveness"));
  std::remove(path.c_str());
  EXPECT_THAT(run_sim("replay " + path).text, HasSubstr("not_found"));
}

// Whether that process has worked for a tenth of a second.
bool computes(pid_t process) {
  std::ifstream file("/proc/" + std::to_string(process) + "/stat");
  std::string word;
  for (int i = 0; i < 14; ++i) file >> word;
  return !file || std::stoi(word) >= 10;
}

TEST(SimReplay, ASignalEndsItAtOnce) {
  const Ran ran = run_shell("sh -c 'echo pid $$; exec " + sim() + "replay 6x10000 --quiet'",
                            [&](const std::string& line) {
                              if (!line.starts_with("pid ")) return;
                              const pid_t replay = std::stoi(line.substr(4));
                              while (!computes(replay)) {
                              }
                              EXPECT_EQ(kill(replay, SIGTERM), 0);
                            });
  EXPECT_EQ(ran.status, 128 + SIGTERM) << ran.text;
}

// One broker goes for good when all else has healed: the other faults do not matter.
constexpr const char* kOneIsGone =
    "'taffrail scenario, format 1\nseed 3\ndrawn_world 0\nstrangers 1\n"
    "fault 1 clock_jump nodes=1 at=3s amount=5000\nfault 2 heal at=5s\n"
    "fault 3 pause nodes=3 at=6s for=10ms\nfault 4 power_cut nodes=2 at=6s\n'";

TEST(SimExplain, NamesTheFaultThatTheFailureNeeds) {
  const Ran ran = run_sim(std::string("explain ") + kOneIsGone);
  EXPECT_EQ(ran.status, 0) << ran.text;
  EXPECT_THAT(ran.text, HasSubstr("liveness: broker 2 does not serve\n"));
  EXPECT_THAT(ran.text, testing::ContainsRegex("n2 +loses power\n"));
  EXPECT_THAT(ran.text, HasSubstr("waiting: n2: is down"));
  EXPECT_THAT(ran.text, Not(HasSubstr("clock")));
  EXPECT_THAT(run_sim("explain 3").text, HasSubstr("does not fail: `replay --html`"));
  EXPECT_THAT(run_sim("explain 3 --about nothing").text, HasSubstr("no note has this subject"));
  EXPECT_THAT(run_sim("explain 3 --window 2s..1s").text, HasSubstr("give two times in order"));
}

TEST(SimShrink, LeavesWhatTheFailureNeeds) {
  const Ran ran = run_sim(std::string("shrink ") + kOneIsGone);
  EXPECT_EQ(ran.status, 0) << ran.text;
  EXPECT_THAT(ran.text,
              testing::ContainsRegex("\nfault 2 heal at=[0-9a-z]+\nfault 4 power_cut nodes=2 "));
  EXPECT_THAT(ran.text, Not(testing::ContainsRegex("\nfault [13] ")));
  EXPECT_THAT(ran.text, Not(HasSubstr("strangers")));
  EXPECT_THAT(ran.text, HasSubstr("it still fails: liveness: broker 2 does not serve"));
  const Ran well = run_sim("shrink 3");
  EXPECT_EQ(well.status, 1) << well.text;
  EXPECT_THAT(well.text, HasSubstr("3 does not fail"));
}

TEST(SimReplay, TheTimeLineCanBeFiltered) {
  const Ran ran = run_sim(
      "replay --node 2 --about orders- --from 0.5 "
      "'taffrail scenario, format 1\nseed 3\ndrawn_world 0\n'");
  EXPECT_EQ(ran.status, 0) << ran.text;
  EXPECT_THAT(ran.text, HasSubstr(" n2 "));
  EXPECT_THAT(ran.text, HasSubstr(" world "));
  EXPECT_THAT(ran.text, HasSubstr("raft: orders-")) << "by the topic's name, not by its id";
  EXPECT_THAT(ran.text, Not(HasSubstr(" n1     ")));
  EXPECT_THAT(ran.text, Not(HasSubstr("__cluster_metadata")));
  EXPECT_THAT(run_sim("replay 3 --from soon").text, HasSubstr("give seconds, as 8.5"));
  EXPECT_THAT(
      run_sim("replay --from 1h 'taffrail scenario, format 1\nseed 3\ndrawn_world 0\n'").text,
      testing::AllOf(HasSubstr("trace hash"), Not(HasSubstr(" n2 "))));
}

TEST(SimReplay, PrintsTheStateAtAMomentWithoutChangingTheRun) {
  const std::string scenario =
      "'taffrail scenario, format 2\nseed 1\nlength_ms 6000\nmembers 2\ntransactions 1\n"
      "fault 1 kill nodes=2 at=4s for=1s\n'";
  const Ran ran = run_sim("replay --state-at 4.5 --state-at 1h " + scenario);
  EXPECT_EQ(ran.status, 0) << ran.text;
  for (const char* part : {"At 4.500s: n1 serves, n2 is down, n3 serves\n", "\norders-0\n  n1  ",
                           "leader in term", "      producer ", "\ngroup ", "  committed ",
                           "\ntransaction ", "the run ends before 3600.000s"})
    EXPECT_THAT(ran.text, HasSubstr(part));
  const Ran plain = run_sim("replay --quiet " + scenario);
  EXPECT_THAT(ran.text, HasSubstr(plain.text.substr(plain.text.find("trace hash"))));
  EXPECT_THAT(run_sim("replay -o json --state-at 4.5 " + scenario).text,
              testing::ContainsRegex("\"state\": *\"At 4.500s: n1 serves"));
  EXPECT_THAT(run_sim("replay 3 --break-at 1").text, HasSubstr("gdb --args"));
}

TEST(SimReplay, TellsWhereItWentWrongAndWhatEachMachineWaitsFor) {
  const Ran ran = run_sim(std::string("replay ") + kOneIsGone);
  EXPECT_EQ(ran.status, 20) << ran.text;
  EXPECT_THAT(ran.text, HasSubstr(" world  VIOLATION liveness: broker 2 does not serve\n"));
  EXPECT_THAT(ran.text, HasSubstr("\nn2: is down; it said last, at 6.000 s: lost power\n"));
}

}  // namespace
}  // namespace taffrail
