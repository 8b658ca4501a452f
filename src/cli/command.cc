#include "cli/command.h"

#include <fmt/core.h>

namespace taffrail::cli {

namespace {

/// What to do about an error; empty if there is no advice.
std::string next_step(const Error& error) {
  const bool about_topic = error.message.find("topic") != std::string::npos;
  const bool about_group = error.message.find("group") != std::string::npos;
  switch (error.code) {
    case Errc::kUnavailable:
    case Errc::kClosed:
      return "is a broker running there? Start a local cluster with `taffrail up`, or give another "
             "address with -b HOST:PORT";
    case Errc::kNotFound:
      return about_topic ? "`taffrail topic ls` lists the topics, and `taffrail topic create NAME` "
                           "creates a topic"
             : about_group ? "`taffrail group ls` lists the groups"
                           : "";
    case Errc::kExists:
      return about_topic ? "`taffrail topic show NAME` shows the existing topic" : "";
    case Errc::kTimedOut:
      return "run `taffrail cluster health` to find the cause, or wait longer with --timeout "
             "SECONDS";
    case Errc::kTooLarge:
      if (error.message.find("MESSAGE_TOO_LARGE") == std::string::npos) return "";
      return "raise the limit with `taffrail topic alter TOPIC -C max.message.bytes=BYTES`, or "
             "compress the records with --codec zstd";
    case Errc::kNoSpace:
      return "free some space on the disk of the data directory, then start again";
    case Errc::kBusy:
      if (about_group) return "`taffrail group show NAME` lists the members";
      return "another process is using this directory or port: stop that process, or choose "
             "another directory or port";
    case Errc::kCorrupt:
      return "`taffrail inspect` examines a node's files without changing them";
    default:
      return "";
  }
}

}  // namespace

std::string error_text(const Error& error, const std::string& suggestion) {
  const std::string step = suggestion.empty() ? next_step(error) : suggestion;
  std::string text = fmt::format("taffrail: {}\n", printable(error.text()));
  if (!step.empty()) text += fmt::format("  next: {}\n", step);
  return text;
}

}  // namespace taffrail::cli
