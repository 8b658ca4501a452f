#include "posix/logger.h"

#include <poll.h>
#include <spdlog/details/log_msg.h>
#include <spdlog/details/os.h>
#include <spdlog/pattern_formatter.h>
#include <spdlog/sinks/base_sink.h>
#include <spdlog/sinks/basic_file_sink.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <cstdlib>
#include <mutex>

namespace taffrail::posix {

namespace {

spdlog::level::level_enum spdlog_level(LogLevel level) {
  switch (level) {
    case LogLevel::kDebug:
      return spdlog::level::debug;
    case LogLevel::kInfo:
      return spdlog::level::info;
    case LogLevel::kWarn:
      return spdlog::level::warn;
    case LogLevel::kError:
      return spdlog::level::err;
  }
  return spdlog::level::err;
}

const char* level_name(LogLevel level) {
  switch (level) {
    case LogLevel::kDebug:
      return "debug";
    case LogLevel::kInfo:
      return "info";
    case LogLevel::kWarn:
      return "warn";
    case LogLevel::kError:
      return "error";
  }
  return "error";
}

// Whether standard error is the system's journal (systemd.exec(5), "$JOURNAL_STREAM").
bool goes_to_journal() {
  const char* told = std::getenv("JOURNAL_STREAM");
  struct stat info{};
  return told != nullptr && fstat(STDERR_FILENO, &info) == 0 &&
         told == fmt::format("{}:{}", info.st_dev, info.st_ino);
}

// What the journal takes before a line (sd-daemon(3)).
int journal_priority(spdlog::level::level_enum level) {
  switch (level) {
    case spdlog::level::debug:
      return 7;
    case spdlog::level::info:
      return 6;
    case spdlog::level::warn:
      return 4;
    default:
      return 3;
  }
}

// Standard error. Its reader may stall (a stuck log driver, Ctrl-S), and the event loops must not.
// Lines that would block are dropped, and their count is reported later.
class StandardError final : public spdlog::sinks::base_sink<std::mutex> {
 public:
  explicit StandardError(bool terminal)
      : coloured_(terminal && spdlog::details::os::is_color_terminal()),
        journal_(goes_to_journal()) {}

 private:
  void sink_it_(const spdlog::details::log_msg& line) override {
    spdlog::memory_buf_t formatted;
    formatter_->format(line, formatted);
    std::string text(formatted.data(), formatted.size());
    if (coloured_ && line.color_range_end > line.color_range_start) {
      text.insert(line.color_range_end, "\x1b[m");
      text.insert(line.color_range_start, colour(line.level));
    }
    if (journal_) text.insert(0, fmt::format("<{}>", journal_priority(line.level)));
    // With the line, in one write: a pipe may take one more, and then nothing for long.
    if (left_out_ > 0)
      text.insert(0, fmt::format("{}the log was not read fast enough; lines dropped here: {}\n",
                                 torn_ ? "\n" : "", left_out_));
    if (!write(text)) {
      ++left_out_;
      return;
    }
    left_out_ = 0;
    torn_ = false;
  }
  void flush_() override {}

  static const char* colour(spdlog::level::level_enum level) {
    switch (level) {
      case spdlog::level::debug:
        return "\x1b[36m";
      case spdlog::level::info:
        return "\x1b[32m";
      case spdlog::level::warn:
        return "\x1b[33m\x1b[1m";
      default:
        return "\x1b[31m\x1b[1m";
    }
  }

  // False if it would have had to wait. A pipe that is ready takes as much as PIPE_BUF (pipe(7)).
  bool write(std::string_view text) {
    for (size_t done = 0; done < text.size();) {
      pollfd one{.fd = STDERR_FILENO, .events = POLLOUT, .revents = 0};
      const int ready = ::poll(&one, 1, 0);
      if (ready < 0 && errno == EINTR) continue;
      const std::string_view piece = text.substr(done, PIPE_BUF);
      const ssize_t wrote =
          ready > 0 ? ::write(STDERR_FILENO, piece.data(), piece.size()) : ssize_t{-1};
      if (ready > 0 && wrote < 0 && errno == EINTR) continue;
      if (wrote <= 0) {
        torn_ = torn_ || done > 0;
        return false;
      }
      done += static_cast<size_t>(wrote);
    }
    return true;
  }

  const bool coloured_;
  const bool journal_;
  uint64_t left_out_ = 0;
  bool torn_ = false;  // The last line ended in the middle.
};

}  // namespace

struct LogSink::Sink {
  std::shared_ptr<spdlog::sinks::sink> to;
};

LogSink::LogSink(const LogOptions& options)
    : level_(options.level),
      format_(options.format),
      node_(options.node),
      sink_(std::make_unique<Sink>()) {
  const bool terminal = options.file.empty() && isatty(STDERR_FILENO) == 1;
  if (format_ == LogFormat::kAuto) format_ = terminal ? LogFormat::kPretty : LogFormat::kLogfmt;
  if (!options.file.empty()) {
    // The library speaks in exceptions; they end here.
    try {
      sink_->to = std::make_shared<spdlog::sinks::basic_file_sink_mt>(options.file);
    } catch (const spdlog::spdlog_ex& e) {
      fmt::print(stderr, "taffrail: {}; logging to standard error\n", e.what());
    }
  }
  if (sink_->to == nullptr) sink_->to = std::make_shared<StandardError>(terminal);
  using spdlog::pattern_time_type;
  std::unique_ptr<spdlog::formatter> formatter;
  if (format_ == LogFormat::kPretty) {
    formatter =
        std::make_unique<spdlog::pattern_formatter>("%H:%M:%S.%e %^%v%$", pattern_time_type::local);
  } else if (format_ == LogFormat::kJson) {
    formatter = std::make_unique<spdlog::pattern_formatter>(R"({"ts":"%Y-%m-%dT%H:%M:%S.%eZ",%v})",
                                                            pattern_time_type::utc);
  } else {
    formatter = std::make_unique<spdlog::pattern_formatter>("ts=%Y-%m-%dT%H:%M:%S.%eZ %v",
                                                            pattern_time_type::utc);
  }
  sink_->to->set_formatter(std::move(formatter));
}

LogSink::~LogSink() = default;

void LogSink::write(LogLevel level, std::string_view shard, std::string_view component,
                    std::string_view line) {
  std::string text;
  const std::string said = log_escaped(line, format_ != LogFormat::kPretty);
  switch (format_) {
    case LogFormat::kAuto:
    case LogFormat::kPretty:
      text = fmt::format("{:<5} ", level_name(level));
      if (!node_.empty() || !shard.empty())
        text += fmt::format("{}{}{} ", node_, node_.empty() || shard.empty() ? "" : "/", shard);
      text += fmt::format("{}: {}", component, said);
      break;
    case LogFormat::kLogfmt:
      text = fmt::format("level={} ", level_name(level));
      if (!node_.empty()) text += fmt::format("node={} ", node_);
      if (!shard.empty()) text += fmt::format("shard={} ", shard);
      text += fmt::format("component={} msg=\"{}\"", component, said);
      break;
    case LogFormat::kJson:
      text = fmt::format(R"("level":"{}",)", level_name(level));
      if (!node_.empty()) text += fmt::format(R"("node":"{}",)", node_);
      if (!shard.empty()) text += fmt::format(R"("shard":"{}",)", shard);
      text += fmt::format(R"("component":"{}","msg":"{}")", component, said);
      break;
  }
  // A disk that is full takes no line, and that is no reason to end.
  try {
    sink_->to->log(spdlog::details::log_msg(spdlog::string_view_t(), spdlog_level(level), text));
    sink_->to->flush();
  } catch (const spdlog::spdlog_ex&) {
  }
}

std::string log_escaped(std::string_view text, bool quoted) {
  static constexpr char kDigits[] = "0123456789abcdef";
  std::string out;
  out.reserve(text.size());
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte < 0x20 || byte >= 0x7f) {
      // Within quotes the backslash itself is doubled: JSON knows no \x.
      out.append(quoted ? "\\\\x" : "\\x").push_back(kDigits[byte >> 4]);
      out.push_back(kDigits[byte & 15]);
    } else {
      if (quoted && (c == '"' || c == '\\')) out.push_back('\\');
      out.push_back(c);
    }
  }
  return out;
}

}  // namespace taffrail::posix
