#include "cli/cluster/retention_question.h"

#include <fmt/core.h>

#include "base/printable.h"
#include "base/text/strings.h"
#include "cli/records/input.h"

namespace taffrail::cli {

Result<Instant> confirm_retention(Task& task, Session& session, const Result<std::string>& preview,
                                  bool yes) {
  if (task.cancelled()) return fail(Errc::kCancelled);
  std::string loss = preview.value_or("");
  // The change itself reports a missing topic. It needs fewer rights than the count.
  if (!preview && preview.error().code != Errc::kNotFound)
    loss = fmt::format("this change may delete records, which could not be counted ({})",
                       printable(preview.error().text()));
  Host& host = session.host;
  const bool asks = !yes && host.is_terminal(Stream::kInput) && host.is_terminal(Stream::kError);
  if (!loss.empty() && asks) {
    TRY(host.write(task, Stream::kError, fmt::format("{}. Continue? [y/N] ", loss)));
    const std::string answer = lower_case(TRY(PieceReader(host).next(task, "\n")).value_or(""));
    if (answer != "y" && answer != "yes")
      return fail(Errc::kRefused, "nothing was changed; --yes skips the question");
  } else if (!loss.empty()) {
    TRY(host.write(task, Stream::kError, fmt::format("warning: {}\n", loss)));
  }
  return session.deadline();
}

}  // namespace taffrail::cli
