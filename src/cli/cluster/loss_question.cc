#include "cli/cluster/loss_question.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/printable.h"
#include "base/text/strings.h"
#include "cli/records/input.h"

namespace taffrail::cli {

Result<bool> accepts_loss(Task& task, Host& host, const LossPreview& preview, bool yes) {
  const admin::PreviewedLoss loss = TRY(preview());
  if (loss.text.empty()) return true;
  if (yes || !host.is_terminal(Stream::kInput) || !host.is_terminal(Stream::kError)) {
    TRY(host.write(task, Stream::kError, fmt::format("warning: {}\n", loss.text)));
    return true;
  }
  TRY(host.write(task, Stream::kError, fmt::format("{}. Continue? [y/N] ", loss.text)));
  const std::string answer = lower_case(TRY(PieceReader(host).next(task, "\n")).value_or(""));
  if (answer != "y" && answer != "yes") return false;
  const admin::PreviewedLoss now = TRY(preview());
  if (std::ranges::includes(loss.topics, now.topics)) return true;
  return fail(Errc::kRefused,
              "nothing was changed, because the command may now affect a topic that the question "
              "did not cover; run it again");
}

Result<Instant> confirm_retention(Task& task, Session& session, const LossPreview& preview,
                                  bool yes) {
  const auto counted_or_not = [&]() -> Result<admin::PreviewedLoss> {
    const auto loss = preview();
    if (task.cancelled()) return fail(Errc::kCancelled);
    // The change itself reports a missing topic. It needs fewer rights than the count.
    if (loss || loss.error().code == Errc::kNotFound) return loss.value_or(admin::PreviewedLoss());
    const TopicId unknown{};
    return admin::PreviewedLoss{
        fmt::format("this change may delete records, which could not be counted ({}), "
                    "even in a topic that is created or replaced meanwhile",
                    printable(loss.error().text())),
        {unknown}};
  };
  if (!TRY(accepts_loss(task, session.host, counted_or_not, yes)))
    return fail(Errc::kRefused, "nothing was changed; --yes skips the question");
  return session.deadline();
}

}  // namespace taffrail::cli
