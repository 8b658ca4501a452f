#include "cli/command.h"

#include <fmt/core.h>

#include "client/connection.h"

namespace taffrail::cli {
namespace {

// client::kafka_error() begins its message with the code: "NOT_COORDINATOR (16): ...".
bool is_from_a_broker(const Error& error) {
  const size_t end = error.message.find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ_");
  return end > 0 && end != std::string::npos && error.message.compare(end, 2, " (") == 0;
}

}  // namespace

std::string next_step(const Error& error) {
  const bool about_topic = error.message.find("topic") != std::string::npos;
  const bool about_group = error.message.find("group") != std::string::npos;
  switch (error.code) {
    case Errc::kUnavailable:
    case Errc::kClosed:
      if (error.message.contains(client::kDoesNotAnswer))
        return "a broker that starts answers only once the cluster's metadata has a leader; its "
               "log says what it waits for. Start a majority of the brokers. If their disks are "
               "lost, start one that has kept its disk with `taffrail serve --unclean`";
      if (is_from_a_broker(error)) return "`taffrail cluster health` says what is wrong";
      return "is a broker running there? start some with `taffrail up`, or name others with -b "
             "HOST:PORT";
    case Errc::kNotFound:
      return about_topic
                 ? "`taffrail topic ls` shows what there is, `taffrail topic create NAME` makes one"
             : about_group ? "`taffrail group ls` shows what there is"
                           : "";
    case Errc::kExists:
      return about_topic ? "`taffrail topic show NAME` shows it" : "";
    case Errc::kTimedOut:
      return "`taffrail cluster health` says what is wrong; --timeout SECONDS waits longer";
    case Errc::kTooLarge:
      if (error.message.find("MESSAGE_TOO_LARGE") == std::string::npos) return "";
      return "`taffrail topic alter TOPIC -C max.message.bytes=BYTES` allows more; --codec zstd "
             "makes records smaller";
    case Errc::kNoSpace:
      return "make space on the disk of the data directory, then start again";
    case Errc::kBusy:
      if (about_group) return "`taffrail group show NAME` tells who they are";
      return "another process has it: stop that one, or choose another directory or port";
    case Errc::kCorrupt:
      return "`taffrail inspect` looks at files of a store without changing them";
    default:
      return "";
  }
}

std::string error_text(const Error& error) {
  const std::string step = next_step(error);
  std::string text = fmt::format("taffrail: {}\n", printable(error.text()));
  if (!step.empty()) text += fmt::format("  next: {}\n", step);
  return text;
}

}  // namespace taffrail::cli
