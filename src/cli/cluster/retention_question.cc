#include "cli/cluster/retention_question.h"

#include <fmt/core.h>

#include "base/printable.h"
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
  if (!loss.empty() && !TRY(accepts_loss(task, session.host, loss, yes)))
    return fail(Errc::kRefused, "nothing was changed; --yes skips the question");
  return session.deadline();
}

}  // namespace taffrail::cli
