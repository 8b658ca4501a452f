#include "cli/command.h"

#include <fmt/core.h>

#include "client/connection.h"

namespace taffrail::cli {

namespace {

/// What to do about an error; empty if there is no advice.
std::string next_step(const Error& error) {
  if (error.cause == Cause::kUnknownTopic && error.code == Errc::kNotFound)
    return "`taffrail topic ls` lists the topics, and `taffrail topic create NAME` creates a topic";
  if (error.cause == Cause::kUnknownPartition)
    return "`taffrail topic show NAME` lists the partitions";
  if (error.cause == Cause::kUnknownGroup) return "`taffrail group ls` lists the groups";
  if (error.cause == Cause::kGroupHasMembers) return "`taffrail group show NAME` lists the members";
  if (client::kafka_code(error) == protocol::ErrorCode::kTopicAlreadyExists)
    return "`taffrail topic show NAME` shows the existing topic";
  if (client::kafka_code(error) == protocol::ErrorCode::kMessageTooLarge)
    return "raise the limit with `taffrail topic alter TOPIC -C max.message.bytes=BYTES`, or "
           "compress the records with --codec zstd";
  switch (error.code) {
    case Errc::kUnavailable:
    case Errc::kClosed:
      return "is a broker running there? Start a local cluster with `taffrail up`, or give another "
             "address with -b HOST:PORT";
    case Errc::kTimedOut:
      return "run `taffrail cluster health` to find the cause, or wait longer with --timeout "
             "SECONDS";
    case Errc::kNoSpace:
      return "free some space on the disk of the data directory, then start again";
    case Errc::kBusy:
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
