#include "admin/trash.h"

#include <algorithm>

#include "admin/access/every_broker.h"
#include "protocol/messages/describe_log_dirs.h"

namespace taffrail::admin {

Result<TrashReply> ask_trash(Task& task, client::Cluster& cluster, BrokerId broker,
                             const TrashRequest& request, Instant deadline) {
  protocol::DescribeLogDirsRequest message;
  message.topics.emplace();
  message.trash = encode_trash_request(request);
  const auto response = TRY(cluster.call(task, broker, message, deadline));
  if (response.error_code == protocol::ErrorCode::kClusterAuthorizationFailed)
    return fail(Errc::kRefused, "only a super user has access to the trash");
  if (response.trash.empty())
    return fail(Errc::kUnsupported, "the broker has no trash; it needs Taffrail 0.5 or later");
  Result<TrashReply> reply = decode_trash_reply(response.trash);
  if (reply && !reply->error.empty()) return fail(Errc::kInvalid, reply->error);
  return reply;
}

Result<TrashListing> ask_every_trash(Task& task, client::Cluster& cluster,
                                     const TrashRequest& request, Instant deadline) {
  const std::vector<RegisteredBroker> brokers = TRY(registered_brokers(task, cluster, deadline));
  Runtime& runtime = cluster.runtime();
  TrashListing all;
  Scope asking;
  for (const RegisteredBroker& broker : brokers)
    runtime.spawn(asking, "admin/trash", [&, each = &broker](Task& t) {
      const Instant until = each->fenced ? std::min(deadline, runtime.now() + 2_s) : deadline;
      const Result<TrashReply> reply = ask_trash(t, cluster, each->view.id, request, until);
      if (!reply) return void(all.failed.emplace(each->view.id, reply.error()));
      all.logs.insert(all.logs.end(), reply->logs.begin(), reply->logs.end());
      if (!reply->topics.empty()) all.topic = reply->topics.front();
    });
  asking.join(task);
  if (task.cancelled()) return fail(Errc::kCancelled);
  if (!brokers.empty() && all.failed.size() == brokers.size())
    return std::unexpected(all.failed.begin()->second);
  std::ranges::sort(all.logs, {}, [](const ClosedLog& l) { return std::tie(l.key, l.replica); });
  return all;
}

}  // namespace taffrail::admin
