#include "cli/cluster/running_jobs.h"

#include <fmt/core.h>

#include <map>
#include <set>

#include "admin/queues.h"
#include "base/text/strings.h"

namespace taffrail::cli {
namespace {

constexpr Duration kJobsLookMax = 2_s;

/// For each partition whose leader waits for jobs, a queue that has some running.
using AwaitedQueues = std::map<client::TopicPartition, std::string>;

Result<AwaitedQueues> find_awaited_queues(
    Task& task, client::Cluster& cluster, Instant deadline,
    const std::function<bool(const admin::Placed&)>& concerns) {
  admin::Inquiry inquiry(cluster, deadline, admin::kQueueRequestTime);
  const std::vector<client::GroupListing> groups = TRY(admin::list_queues(task, inquiry));
  AwaitedQueues awaited;
  for (const admin::QueueReport& queue : admin::read_queues(task, inquiry, groups))
    for (const admin::QueuePartition& p : queue.partitions)
      if (admin::stall_name_in(p.state) == "hand_over" && admin::totals_of({&p, 1}).locked > 0)
        awaited[p.at] = queue.listing.group;
  if (awaited.empty()) return awaited;
  for (const admin::Placed& p : TRY(admin::all_partitions(task, cluster, deadline)))
    if (!concerns(p)) awaited.erase(p.at);
  return awaited;
}

}  // namespace

void outlast_running_jobs(Task& task, Session& session, const client::Cluster& cluster,
                          const std::function<bool(const admin::Placed&)>& concerns,
                          const std::function<bool(Instant deadline)>& attempt) {
  Runtime& runtime = session.runtime;
  const Duration pause = std::min(kJobsLookMax, (session.deadline() - runtime.now()) / 3);
  bool has_waited = false;
  // The watch needs connections of its own, because an election occupies the one that asks for it.
  client::Cluster own(runtime, cluster.options());
  Scope watching;
  runtime.spawn(watching, "cli/running-jobs", [&](Task& t) {
    for (std::set<client::TopicPartition> told; runtime.sleep_for(t, pause);) {
      const Result<AwaitedQueues> awaited =
          find_awaited_queues(t, own, session.deadline(), concerns);
      for (const auto& [at, queue] : awaited.value_or(AwaitedQueues())) {
        has_waited = true;
        if (!told.insert(at).second) continue;
        (void)session.out.note(
            t, fmt::format("{} waits for the running jobs of queue {}, for share.drain_ms at most",
                           at.text(), printable(queue)));
      }
    }
  });
  while (!attempt(session.deadline()) && has_waited && !task.cancelled()) has_waited = false;
  watching.cancel();
  watching.join(task);
  own.close(task);
}

}  // namespace taffrail::cli
