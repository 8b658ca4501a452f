// Goal: a log line says who speaks, and holds nothing that could pass for another line. Method:
// write to a file in each format, read it back.
#include "posix/logger.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <unistd.h>

#include <fstream>
#include <regex>
#include <sstream>

#include "posix/fd.h"
#include "support/temporary_directory.h"
#include "support/tree_paths.h"

namespace taffrail::posix {
namespace {

std::string logged(LogOptions options, std::string_view line) {
  TemporaryDirectory directory(tests::binary_dir() + "/tmp");
  options.file = directory.path() + "/log";
  {
    LogSink sink(options);
    ShardLogger logger(sink, "3");
    logger.debug("wal", "not shown at this level");
    logger.warn("wal", "{}", line);
  }
  std::ostringstream text;
  text << std::ifstream(options.file).rdbuf();
  return text.str();
}

// The time is not the test's to know.
std::string without_time(const std::string& text) {
  return std::regex_replace(text, std::regex("[0-9T-]*[0-9]{2}:[0-9]{2}:[0-9]{2}[.][0-9]{3}Z?"),
                            "T");
}

constexpr std::string_view kForged = "a \"b\" \\\n\x1b[31mlevel=error";

TEST(Logger, LogfmtIsOneLineWhateverIsSaid) {
  EXPECT_EQ(without_time(logged({.format = LogFormat::kLogfmt, .node = "7", .file = {}}, kForged)),
            "ts=T level=warn node=7 shard=3 component=wal msg=\"a \\\"b\\\" "
            "\\\\\\\\x0a\\\\x1b[31mlevel=error\"\n");
}

TEST(Logger, JsonIsOneObjectALine) {
  EXPECT_EQ(without_time(logged({.format = LogFormat::kJson, .node = "7", .file = {}}, kForged)),
            R"({"ts":"T","level":"warn","node":"7","shard":"3","component":"wal",)"
            R"("msg":"a \"b\" \\\\x0a\\x1b[31mlevel=error"})"
            "\n");
}

TEST(Logger, PrettyKeepsQuotesAndNoControlCharacters) {
  EXPECT_EQ(without_time(logged({.format = LogFormat::kPretty, .node = {}, .file = {}}, kForged)),
            "T warn  3 wal: a \"b\" \\\\x0a\\x1b[31mlevel=error\n");
}

// Standard error is something else while it lives.
class Redirected {
 public:
  explicit Redirected(int to) : before_(dup(STDERR_FILENO)) { dup2(to, STDERR_FILENO); }
  ~Redirected() { dup2(before_.get(), STDERR_FILENO); }
  Redirected(const Redirected&) = delete;
  Redirected& operator=(const Redirected&) = delete;

 private:
  Fd before_;
};

// A stuck log driver, a terminal after Ctrl-S: without this the first line that finds the pipe full
// waits for ever, and a broker's loop with it.
TEST(Logger, DoesNotBlockOnStandardError) {
  int ends[2];
  ASSERT_EQ(pipe2(ends, O_CLOEXEC), 0);
  const Fd read_end(ends[0]);
  const Fd write_end(ends[1]);
  const int size = fcntl(write_end.get(), F_SETPIPE_SZ, 4096);
  std::string text(static_cast<size_t>(size), '?');
  {
    const Redirected redirected(write_end.get());
    LogSink sink({.format = LogFormat::kLogfmt, .node = {}, .file = {}});
    ShardLogger logger(sink, "");
    for (int i = 0; i < 2 * size / 50; ++i) logger.info("wal", "line {}", i);
    const ssize_t got = read(read_end.get(), text.data(), text.size());
    ASSERT_GT(got, 0);
    logger.info("wal", "the next one");
  }
  text.resize(static_cast<size_t>(read(read_end.get(), text.data(), text.size())));
  EXPECT_NE(text.find("lines dropped here: "), std::string::npos) << text;
  EXPECT_NE(text.find("the next one"), std::string::npos) << text;
}

TEST(Logger, TellsTheJournalHowBadItIs) {
  TemporaryDirectory directory(tests::binary_dir() + "/tmp");
  const std::string path = directory.path() + "/journal";
  const Fd file(open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  struct stat info{};
  ASSERT_EQ(fstat(file.get(), &info), 0);
  setenv("JOURNAL_STREAM", fmt::format("{}:{}", info.st_dev, info.st_ino).c_str(), 1);
  {
    const Redirected redirected(file.get());
    LogSink sink({.level = LogLevel::kDebug, .format = LogFormat::kLogfmt, .node = {}, .file = {}});
    ShardLogger logger(sink, "");
    logger.error("wal", "e");
    logger.warn("wal", "w");
    logger.info("wal", "i");
    logger.debug("wal", "d");
  }
  unsetenv("JOURNAL_STREAM");
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  EXPECT_EQ(without_time(text.str()),
            "<3>ts=T level=error component=wal msg=\"e\"\n"
            "<4>ts=T level=warn component=wal msg=\"w\"\n"
            "<6>ts=T level=info component=wal msg=\"i\"\n"
            "<7>ts=T level=debug component=wal msg=\"d\"\n");
}

TEST(Logger, AFullDiskIsNoReasonToStop) {
  LogSink sink({.node = {}, .file = "/dev/full"});
  ShardLogger(sink, "").info("node", "hello");
}

TEST(Logger, AFileThatCannotBeOpenedIsNoReasonToStop) {
  testing::internal::CaptureStderr();
  LogSink sink({.node = {}, .file = "/dev/null/log"});
  ShardLogger(sink, "").info("node", "hello");
  const std::string text = testing::internal::GetCapturedStderr();
  EXPECT_NE(text.find("logging to standard error"), std::string::npos) << text;
  EXPECT_NE(text.find("msg=\"hello\""), std::string::npos) << text;
}

}  // namespace
}  // namespace taffrail::posix
