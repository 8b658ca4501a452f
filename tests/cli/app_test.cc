// Goal: the command line is an interface. Its help, its exit codes and what it completes change
// only on purpose. Method: parse without running; help is compared with a file, and
// TAFFRAIL_REWRITE_GOLDEN=1 writes that file anew.
#include "cli/app.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <set>
#include <sstream>

#include "support/tree_paths.h"

namespace taffrail::cli {
namespace {

using testing::HasSubstr;

Answer answer_to(const std::vector<std::string>& arguments) {
  const auto parsed = parse_command_line(arguments);
  const auto* answer = std::get_if<Answer>(&parsed);
  EXPECT_NE(answer, nullptr) << "wants to run";
  return answer == nullptr ? Answer() : *answer;
}

std::optional<Invocation> invocation_of(const std::vector<std::string>& arguments) {
  auto parsed = parse_command_line(arguments);
  if (auto* invocation = std::get_if<Invocation>(&parsed)) return std::move(*invocation);
  ADD_FAILURE() << std::get<Answer>(parsed).error;
  return {};
}

TEST(CommandLine, HelpIsAsItWasAgreed) {
  const std::string path = tests::source_dir() + "/tests/cli/golden/help.txt";
  const std::string help = help_of_everything();
  if (std::getenv("TAFFRAIL_REWRITE_GOLDEN") != nullptr) std::ofstream(path) << help;
  std::ifstream file(path);
  std::stringstream golden;
  golden << file.rdbuf();
  EXPECT_EQ(help, golden.str()) << "if this is meant: TAFFRAIL_REWRITE_GOLDEN=1 cli_tests";
}

TEST(CommandLine, MistakesAreUsageErrorsThatSayWhatToDo) {
  const std::vector<std::vector<std::string>> mistakes{
      {},
      {"nonsense"},
      {"topic"},
      {"topic", "create"},
      {"topic", "create", "t", "--partitions", "0"},
      {"topic", "create", "t", "--partitions", "many"},
      {"topic", "rm", "t"},                       // Without --yes.
      {"topic", "trim", "t", "--before", "end"},  // Likewise.
      {"topic", "grow", "t"},
      {"backup"},
      {"backup", "ls", "file"},
      {"backup", "create", "--config", "node.toml"},
      {"backup", "rm", "id"},
      {"backup", "restore"},
      {"backup", "restore", "--prefix", "old.", "--yes"},
      {"backup", "restore", "--topics", "", "--yes"},
      {"tier", "claim"},
      {"tier", "purge", "1"},
      {"cluster", "safe-to-restart"},
      {"produce", "t", "--no-such-flag"},
      {"produce", "t", "-o", "xml", "-v", "x"},
      {"completion", "tcsh"},
      {"up", "--ephemeral", "--data", "d"},
      {"cluster", "show", "--timeout", "0"},
      {"version", "more"},
  };
  for (const auto& arguments : mistakes) {
    const Answer answer = answer_to(arguments);
    EXPECT_EQ(answer.code, ExitCode::kUsage) << testing::PrintToString(arguments);
    EXPECT_THAT(answer.error, HasSubstr("next: taffrail --help"));
    EXPECT_TRUE(answer.out.empty());
  }
}

TEST(CommandLine, AMistypedWordIsAnsweredWithTheRightOne) {
  const std::vector<std::pair<std::vector<std::string>, std::string>> mistakes{
      {{"consum", "hello"}, "there is no `taffrail consum`; did you mean `taffrail consume`?"},
      {{"topics"}, "there is no `taffrail topics`; did you mean `taffrail topic`?"},
      {{"topic", "crate", "x"},
       "there is no `taffrail topic crate`; did you mean `taffrail topic create`?"},
      {{"topic", "frobnicate"}, "there is no `taffrail topic frobnicate`\n"},
      {{"topic", "create", "x", "--partitons", "3"},
       "there is no option --partitons; did you mean --partitions?"},
      {{"topic", "ls", "--bootstap=x"}, "there is no option --bootstap; did you mean --bootstrap?"},
      {{"-b", "h:1", "topic", "-q"}, "there is no option -q\n"},
      {{"group"}, "`taffrail group` needs one of these subcommands: ls, show, lag, seek, rm"},
  };
  for (const auto& [arguments, said] : mistakes) {
    const Answer answer = answer_to(arguments);
    EXPECT_EQ(answer.code, ExitCode::kUsage);
    EXPECT_THAT(answer.error, HasSubstr(said));
  }
}

TEST(CommandLine, HelpIsFoundWhereItIsLookedFor) {
  EXPECT_EQ(answer_to({"help"}).out, answer_to({"--help"}).out);
  EXPECT_EQ(answer_to({"help", "topic", "create"}).out, answer_to({"topic", "create", "-h"}).out);
  EXPECT_EQ(answer_to({"topic", "help"}).out, answer_to({"topic", "--help"}).out);
  EXPECT_EQ(answer_to({"help", "topic", "list"}).out, answer_to({"topic", "ls", "--help"}).out);
  EXPECT_TRUE(invocation_of({"produce", "help", "-v", "x"})) << "a topic may be called so";
}

TEST(CommandLine, KafkasToolsAreCalledByTheirNames) {
  using Words = std::vector<std::string>;
  EXPECT_EQ(words_of_program({"/usr/bin/taffrail", "up"}), (Words{"up"}));
  EXPECT_EQ(words_of_program({"./bin/kafka-topics.sh", "--list"}),
            (Words{"kafka-topics.sh", "--list"}));
  EXPECT_TRUE(invocation_of({"kafka-topics.sh", "--list", "--bootstrap-server", "h:1"}));
  const Answer other = answer_to({"kafka-topic"});
  EXPECT_EQ(other.code, ExitCode::kUsage);
  EXPECT_THAT(other.error, HasSubstr("did you mean kafka-topics?"));
}

TEST(CommandLine, KafkasOtherScriptsAreAnsweredWithWhatDoesTheSame) {
  EXPECT_THAT(answer_to({"kafka-transactions.sh", "list"}).error, HasSubstr("`taffrail txn`"));
}

TEST(CommandLine, ExitStatusesStandBelowTheHelpOfTheProgramAlone) {
  EXPECT_THAT(answer_to({"--help"}).out, HasSubstr("Exit status: 0 done"));
  for (const char* command : {"up", "topic", "cluster", "sim", "version"})
    EXPECT_THAT(answer_to({command, "--help"}).out, testing::Not(HasSubstr("Exit status")));
}

TEST(CommandLine, HelpAndVersionSucceed) {
  for (const auto& arguments : std::vector<std::vector<std::string>>{
           {"--help"}, {"-h"}, {"topic", "--help"}, {"topic", "create", "-h"}, {"up", "--help"}}) {
    const Answer answer = answer_to(arguments);
    EXPECT_EQ(answer.code, ExitCode::kOk);
    EXPECT_THAT(answer.out, HasSubstr("Usage: taffrail "));
    EXPECT_THAT(answer.out, testing::Not(HasSubstr("taffrail taffrail")));
    EXPECT_TRUE(answer.error.empty());
  }
  EXPECT_THAT(answer_to({"version"}).out, testing::StartsWith("taffrail "));
  EXPECT_EQ(answer_to({"--version"}).out, answer_to({"version"}).out);
  EXPECT_EQ(answer_to({"-V"}).out, answer_to({"version"}).out);
  const std::string version = answer_to({"version", "-o", "json"}).out;
  EXPECT_THAT(version, testing::StartsWith("{\"version\":"));
  EXPECT_THAT(version, HasSubstr("\"commit\":\""));
}

TEST(CommandLine, TheManPageHasEveryCommandAndNoLineThatTroffWouldObey) {
  const std::string page = answer_to({"manual"}).out;
  EXPECT_THAT(page, testing::StartsWith(".TH TAFFRAIL 1"));
  for (const char* command : {"taffrail up", "taffrail topic create", "taffrail sim replay"})
    EXPECT_THAT(page, HasSubstr(std::string("\n.SS ") + command + "\n"));
  const std::set<std::string> requests{".TH", ".SH", ".SS", ".B", ".I", ".TP", ".nf", ".fi"};
  std::istringstream lines(page);
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with('.') || line.starts_with('\'')) {
      EXPECT_TRUE(requests.contains(line.substr(0, line.find(' ')))) << line;
    }
  }
}

TEST(CommandLine, GlobalFlagsMayStandAnywhere) {
  for (const auto& arguments : std::vector<std::vector<std::string>>{
           {"-b", "h:1", "-o", "json", "--timeout", "3", "topic", "ls"},
           {"topic", "ls", "-b", "h:1", "-o", "json", "--timeout", "3"}}) {
    const auto invocation = invocation_of(arguments);
    ASSERT_TRUE(invocation);
    EXPECT_EQ(invocation->global.bootstrap, "h:1");
    EXPECT_EQ(invocation->global.format, Format::kJson);
    EXPECT_EQ(invocation->global.timeout_s, 3);
    EXPECT_TRUE(invocation->body);
  }
}

TEST(CommandLine, AFlagTakesOneValueAndLeavesTheNameAlone) {
  for (const auto& arguments :
       std::vector<std::vector<std::string>>{{"topic", "create", "-C", "a=b", "-C", "c=d", "t"},
                                             {"topic", "alter", "--default", "k", "t"},
                                             {"produce", "-H", "a=b", "-v", "x", "t"}})
    EXPECT_TRUE(invocation_of(arguments)) << testing::PrintToString(arguments);
}

TEST(CommandLine, OnlyWhatKeepsSomethingRunningWindsDown) {
  EXPECT_TRUE(invocation_of({"up"})->winds_down);
  const auto serve = invocation_of({"serve", "--config", "f", "--stop-with-input"});
  EXPECT_TRUE(serve->winds_down);
  EXPECT_TRUE(serve->stop_with_input);
  EXPECT_TRUE(serve->configure_node);
  EXPECT_EQ(serve->log_level, LogLevel::kInfo);
  EXPECT_EQ(invocation_of({"serve", "--config", "f", "--log", "debug"})->log_level,
            LogLevel::kDebug);
  EXPECT_FALSE(invocation_of({"consume", "t"})->winds_down);
}

TEST(CommandLine, EveryErrorHasItsExitCode) {
  EXPECT_EQ(exit_code_of({Errc::kUnavailable, ""}), ExitCode::kCannotConnect);
  EXPECT_EQ(exit_code_of({Errc::kRefused, ""}), ExitCode::kNotAllowed);
  EXPECT_EQ(exit_code_of({Errc::kNotFound, ""}), ExitCode::kNotFound);
  EXPECT_EQ(exit_code_of({Errc::kExists, ""}), ExitCode::kExists);
  EXPECT_EQ(exit_code_of({Errc::kTimedOut, ""}), ExitCode::kTimedOut);
  EXPECT_EQ(exit_code_of({Errc::kInvalid, ""}), ExitCode::kFailed);
  EXPECT_EQ(exit_code_of({Errc::kCancelled, ""}), ExitCode::kInterrupted);
  EXPECT_THAT(error_text({Errc::kUnavailable, "no broker can be reached"}),
              HasSubstr("taffrail up"));
  EXPECT_THAT(error_text({Errc::kNotFound, "t", Cause::kUnknownTopic}),
              HasSubstr("taffrail topic ls"));
  EXPECT_THAT(error_text({Errc::kNotFound, "topic-readers", Cause::kUnknownGroup}),
              HasSubstr("taffrail group ls"));
}

TEST(Completion, EveryShellKnowsEverySubcommandAndFlag) {
  for (const std::string shell : {"bash", "zsh", "fish"}) {
    const std::string script = completion_script(shell);
    for (const char* word : {"up", "serve", "produce", "consume", "create", "alter", "cluster",
                             "inspect", "bench", "segment", "completion", "sim", "replay",
                             "check-history", "until-end", "bootstrap", "ready-file"})
      EXPECT_THAT(script, HasSubstr(word)) << shell;
  }
  EXPECT_TRUE(completion_script("tcsh").empty());
}

// As a file of $fpath, which zsh reads at the first Tab.
TEST(Completion, ZshCompletesFromTheFirstTabOn) {
  EXPECT_THAT(completion_script("zsh"),
              HasSubstr("\nif [[ $funcstack[1] == _taffrail ]]; then _taffrail \"$@\"\nelse"));
}

TEST(Completion, BashTakesItsScriptAndCompletesWithIt) {
  const std::string path = tests::binary_dir() + "/completion_test.bash";
  std::ofstream(path) << completion_script("bash");
  const auto completes = [&](const std::string& words, int at) {
    const std::string out = path + ".out";
    const std::string command = "bash -c 'source " + path + "; COMP_WORDS=(" + words +
                                "); COMP_CWORD=" + std::to_string(at) +
                                "; _taffrail; echo \"${COMPREPLY[@]}\"' > " + out;
    EXPECT_EQ(std::system(command.c_str()), 0);
    std::ifstream file(out);
    std::string line;
    std::getline(file, line);
    return line;
  };
  EXPECT_EQ(completes("taffrail to", 1), "topic");
  EXPECT_EQ(completes("taffrail topic cr", 2), "create");
  EXPECT_EQ(completes("taffrail -o json topic create --part", 5), "--partitions");
  EXPECT_EQ(completes("taffrail consume --unt", 2), "--until-end");
  EXPECT_EQ(completes("taffrail topic list --nam", 3), "--names");
  EXPECT_EQ(completes("taffrail produce t --codec z", 4), "zstd");
  EXPECT_EQ(completes("taffrail consume t -o j", 4), "json");
  // Nothing: the shell offers files then.
  EXPECT_EQ(completes("taffrail serve --config \"\"", 3), "");
  EXPECT_EQ(completes("taffrail sim replay \"\"", 3), "");
}

TEST(Completion, BashAsksTheClusterForItsNames) {
  const std::string path = tests::binary_dir() + "/completion_names_test.bash";
  // A program that says what it was asked for, in place of ours.
  std::ofstream(path) << completion_script("bash")
                      << "taffrail() { printf '%s\\n' asked \"$@\" ${NAME:+\"$NAME\"}; }\n"
                         "complete_it() { COMP_LINE=\"$*\"; COMP_WORDS=(\"$@\"); "
                         "COMP_CWORD=$(($# - 1)); _taffrail; echo \"${COMPREPLY[*]}\"; }\n";
  const auto completes = [&](const std::string& words) {
    const std::string out = path + ".out";
    const std::string command = "bash -c 'source " + path + "; complete_it " + words + "' > " + out;
    EXPECT_EQ(std::system(command.c_str()), 0);
    std::ifstream file(out);
    std::string line;
    std::getline(file, line);
    return line;
  };
  EXPECT_EQ(completes("taffrail topic describe \"\""), "asked --timeout 1 topic ls --names");
  EXPECT_EQ(completes("taffrail -b h:1 consume \"\""), "asked -b h:1 --timeout 1 topic ls --names");
  EXPECT_EQ(completes("taffrail group lag \"\""), "asked --timeout 1 group ls --names");
  EXPECT_EQ(completes("taffrail consume t --group \"\""), "asked --timeout 1 group ls --names");
  std::ofstream(path, std::ios::app) << "NAME='x$(echo ran)'\n";
  EXPECT_EQ(completes("taffrail group lag x"), R"(x\$\(echo\ ran\))") << "a name is never run";
}

}  // namespace
}  // namespace taffrail::cli
