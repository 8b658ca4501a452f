#include "pipe/preview.h"

#include <fmt/core.h>

#include "client/admin/group_admin.h"
#include "pipe/input.h"

namespace taffrail::pipe {
namespace {

Result<Positions> start_of_preview(Task& task, client::Cluster& cluster, const Options& options,
                                   Input& input) {
  Positions from;
  if (!options.group.empty()) {
    const Instant deadline = cluster.runtime().now() + options.request_timeout;
    for (const auto& [at, committed] :
         TRY(client::GroupAdmin(cluster).committed(task, options.group, deadline)))
      if (at.topic == options.input) from[at.partition] = committed.offset;
  }
  if (from.empty()) return input.first_positions(task);
  options.report(task, "reading from the offsets of group " + options.group);
  for (const auto& [partition, end] : input.ends()) from.try_emplace(partition, 0);
  return from;
}

Result<> show_results(Task& task, client::Cluster& cluster, const Options& options, Input& input,
                      const Transform& transform, const ShowResult& show) {
  TRY(input.open(task));
  TRY(input.assign(task, TRY(start_of_preview(task, cluster, options, input))));
  while (!input.is_at_end()) {
    TRY(input.fetch(task, cluster.runtime().now() + 200_ms));
    for (; input.has_record(); input.pop()) {
      const Offset offset = input.record().offset;
      Outcome outcome = input.is_oversized()
                            ? Outcome{.kind = Outcome::kFailed, .reason = kOversizedReason}
                            : TRY(transform(task, input.partition(), input.record()));
      client::Record& made = outcome.record;
      if (outcome.kind == Outcome::kOutput)
        TRY(show(task, input.partition(),
                 {offset, made.timestamp_ms.value_or(-1), std::move(made.key),
                  std::move(made.value), std::move(made.headers)}));
      if (outcome.kind != Outcome::kFailed) continue;
      const std::string failure = fmt::format(
          "{} failed: {}", place_of_record(options, input.partition(), offset), outcome.reason);
      if (options.errors.empty()) return fail(Errc::kInvalid, failure);
      options.report(task, failure);
    }
  }
  return {};
}

}  // namespace

Result<> preview(Task& task, client::Cluster& cluster, Options options, const Transform& transform,
                 const ShowResult& show) {
  options.until_end = true;
  Input input(cluster, options);
  const Result<> shown = show_results(task, cluster, options, input, transform, show);
  input.close(task);
  return shown;
}

}  // namespace taffrail::pipe
