// Goal: with ProcessOptions::with_descendants, signals reach a whole tree of processes, and no
// process of it survives. Method: shell scripts print the ids of their processes, and /proc shows
// their states.
#include <gtest/gtest.h>
#include <signal.h>
#include <sys/wait.h>

#include <fstream>

#include "base/text/numbers.h"
#include "posix/support/world.h"

namespace taffrail::posix {
namespace {

/// Starts three descendants, which print their ids: an ordinary one, one in its own session, and a
/// daemon whose parent has ended. It exits with 7 after a line of input.
constexpr const char* kThreeDescendants = R"(
  idle='echo $$; exec tail -f /dev/null'
  sh -c "$idle" &
  setsid sh -c "$idle" &
  (setsid sh -c "$idle" &)
  read line; exit 7)";

/// The application flushes on SIGTERM, which takes until it gets a line of input.
constexpr const char* kWrappedApplication = R"(
  sh -c 'trap "echo flushing; read line; echo flushed; exit" TERM
         (echo ready; exec tail -f /dev/null) & wait' 2>/dev/null; true)";

/// The fields of a process after its name, beginning with its state; "X" if it is gone.
std::string stat_of_process(int64_t pid) {
  std::string line;
  std::getline(std::ifstream("/proc/" + std::to_string(pid) + "/stat"), line);
  return line.empty() ? "X" : line.substr(line.rfind(')') + 2);
}

struct ScriptTree {
  Task& task;
  Shard& shard;
  std::unique_ptr<Process> process;
  std::vector<int64_t> pids;
  Instant deadline = shard.runtime.now() + 60_s;

  ScriptTree(Task& t, Shard& s, const char* script, bool own_group = true) : task(t), shard(s) {
    const ProcessOptions options{.arguments = {"sh", "-c", script},
                                 .input_ends_with_us = true,
                                 .own_group = own_group,
                                 .output_to_us = true,
                                 .with_descendants = true};
    process = shard.host.start(task, options).value();
    pids = {process->pid()};
  }
  std::string line() {
    std::string text;
    for (uint8_t c[1]; process->read_output(task, c, deadline).value_or(0) == 1 && c[0] != '\n';)
      text.push_back(static_cast<char>(c[0]));
    return text;
  }
  void read_pids(int count = 3) {
    while (count-- > 0) pids.push_back(parse_number(line()).value());
  }
  std::string states() const {
    std::string all;
    for (const int64_t pid : pids) all += stat_of_process(pid).front();
    return all;
  }
  bool all_become(std::string_view wanted) {
    while (states().find_first_not_of(wanted) != std::string::npos)
      if (shard.runtime.now() > deadline || !shard.runtime.sleep_for(task, 2_ms)) return false;
    return true;
  }
  ProcessExit end() { return process->wait(task, deadline).value_or(ProcessExit{.code = -2}); }
};

TEST(Descendants, ArePausedResumedAndEnded) {
  TestWorld().run([](Task& task, Shard& shard) {
    for (const bool own_group : {true, false}) {
      for (const Signal signal : {Signal::kKill, Signal::kTerminate}) {
        ScriptTree tree(task, shard, kThreeDescendants, own_group);
        tree.read_pids();
        ASSERT_TRUE(tree.process->send(Signal::kPause));
        ASSERT_TRUE(tree.all_become("T")) << tree.states();
        ASSERT_TRUE(tree.process->send(Signal::kResume));
        ASSERT_TRUE(tree.all_become("S")) << tree.states();
        ASSERT_TRUE(tree.process->send(signal));
        EXPECT_EQ(tree.end().signal, signal == Signal::kKill ? SIGKILL : SIGTERM);
        EXPECT_EQ(tree.states(), "XXXX");
        EXPECT_EQ(tree.process->send(signal).error().code, Errc::kClosed);
      }
    }
  });
}

TEST(Descendants, EndWithTheChildAndSpareAnotherTree) {
  TestWorld().run([](Task& task, Shard& shard) {
    ScriptTree tree(task, shard, kThreeDescendants);
    ScriptTree other(task, shard, kThreeDescendants);
    tree.read_pids();
    other.read_pids();
    ASSERT_TRUE(tree.process->write_input(task, "\n"));
    EXPECT_EQ(tree.end().code, 7);
    EXPECT_EQ(tree.states(), "XXXX");
    EXPECT_TRUE(other.all_become("S"));
  });
}

TEST(Descendants, EndWithTheirProcessObject) {
  TestWorld().run([](Task& task, Shard& shard) {
    ScriptTree tree(task, shard, kThreeDescendants);
    tree.read_pids();
    ASSERT_TRUE(tree.process->send(Signal::kPause));
    tree.process.reset();
    EXPECT_EQ(tree.states(), "XXXX");
  });
}

TEST(Descendants, MayFlushAfterSigtermHasEndedTheirShell) {
  TestWorld().run([](Task& task, Shard& shard) {
    for (const bool is_killed : {false, true}) {
      ScriptTree tree(task, shard, kWrappedApplication);
      ASSERT_EQ(tree.line(), "ready");
      ASSERT_TRUE(tree.process->send(Signal::kTerminate));
      ASSERT_EQ(tree.line(), "flushing");
      ASSERT_TRUE(tree.all_become("X"));
      EXPECT_FALSE(tree.process->wait(task, shard.runtime.now() + 50_ms));
      ASSERT_TRUE(is_killed ? tree.process->send(Signal::kKill)
                            : tree.process->write_input(task, "\n"));
      EXPECT_EQ(tree.line(), is_killed ? "" : "flushed");
      EXPECT_EQ(tree.end().signal, SIGTERM);
    }
  });
}

TEST(Descendants, EndWhenTheirOwnerAndItsGroupAreKilled) {
  const TemporaryDirectory directory(tests::binary_dir() + "/tmp");
  const std::string file = directory.path() + "/pids";
  TestWorld world;
  const auto own_and_die = [&](Task& task, Shard& shard) {
    ASSERT_EQ(setpgid(0, 0), 0);
    ScriptTree tree(task, shard, kThreeDescendants);
    tree.read_pids();
    for (const int64_t pid : tree.pids) std::ofstream(file, std::ios::app) << pid << "\n";
    ASSERT_TRUE(tree.process->send(Signal::kPause));
    ::kill(-getpid(), SIGKILL);
  };
  const pid_t owner = fork();
  if (owner == 0) {
    world.run(own_and_die);
    _exit(1);
  }
  int status = 0;
  ASSERT_EQ(waitpid(owner, &status, 0), owner);
  ASSERT_TRUE(WIFSIGNALED(status));
  world.run([&](Task& task, Shard& shard) {
    ScriptTree tree(task, shard, "true");
    std::ifstream ids(file);
    for (int64_t pid = 0; ids >> pid;) tree.pids.push_back(pid);
    EXPECT_EQ(tree.pids.size(), 5u);
    EXPECT_TRUE(tree.all_become("X")) << tree.states();
  });
}

TEST(Descendants, TheChildsGroupEndsIfTheKeeperIsKilled) {
  TestWorld().run([](Task& task, Shard& shard) {
    ScriptTree tree(task, shard, "echo $PPID; tail -f /dev/null & echo $!; wait");
    tree.read_pids(2);
    ASSERT_NE(tree.pids[1], getpid());
    ::kill(static_cast<pid_t>(tree.pids[1]), SIGKILL);
    EXPECT_EQ(tree.end().signal, SIGKILL);
    EXPECT_TRUE(tree.all_become("XZ")) << tree.states();
  });
}

TEST(Descendants, TheKeeperHoldsNoPortOfItsOwner) {
  TestWorld().run([](Task& task, Shard& shard) {
    auto listener = shard.runtime.net().listen(task, {"127.0.0.1", 0}).value();
    const Endpoint at = listener->local();
    ScriptTree tree(task, shard, "echo $$; read line");
    EXPECT_EQ(tree.line(), std::to_string(tree.process->pid()));
    listener.reset();
    EXPECT_FALSE(shard.runtime.net().connect(task, at, tree.deadline));
  });
}

TEST(Descendants, AMissingProgramIsReported) {
  TestWorld().run([](Task& task, Shard& shard) {
    const auto started =
        shard.host.start(task, {.arguments = {"no-such-program"}, .with_descendants = true});
    ASSERT_FALSE(started);
    EXPECT_EQ(started.error().code, Errc::kNotFound);
  });
}

}  // namespace
}  // namespace taffrail::posix
