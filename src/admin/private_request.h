// The requests about mirrors and the bucket, which travel in a tagged field of DescribeCluster.
#pragma once

#include <algorithm>
#include <optional>
#include <string>

#include "client/private_request.h"
#include "client/retry.h"
#include "protocol/messages/mirror_tags.h"

namespace taffrail::admin {

template <class Request, class Reply>
struct PrivateRequest {
  uint32_t tag;
  std::string (*encode)(const Request&);
  Result<Reply> (*decode)(ByteView);
  const char* subject;
  const char* unsupported;  ///< The error's text if the cluster ignores the tag.

  /// Makes one attempt, at `broker` or at any. Errors: the reply's own; kUnsupported.
  Result<Reply> ask(Task& task, client::Cluster& cluster, Request request, Instant deadline,
                    std::optional<BrokerId> broker) const {
    Runtime& runtime = cluster.runtime();
    const auto connection =
        TRY(broker ? cluster.connect(task, *broker, std::min(deadline, runtime.now() + 5_s))
                   : cluster.connect_any(task, deadline));
    // The broker gives up first, so that its reason arrives.
    deadline = std::min(deadline, runtime.now() + Duration::from_ms(request.timeout_ms) + 1_s);
    const Duration left = deadline - runtime.now();
    request.timeout_ms = static_cast<int32_t>(std::max({left - 1_s, left * 3 / 4, 1_ms}).ms());
    const auto data =
        TRY(client::call_private(task, *connection, tag, encode(request), subject, deadline));
    if (!data) return fail(Errc::kUnsupported, unsupported);
    Reply reply = TRY(decode(as_bytes(*data)));
    if (reply.error == protocol::ErrorCode::kNone) return reply;
    Error error = client::kafka_error(reply.error, "");
    if (!reply.message.empty()) error.message = reply.message;
    if (reply.error == protocol::ErrorCode::kInvalidUpdateVersion) error.code = Errc::kFenced;
    if (reply.error == protocol::ErrorCode::kBrokerNotAvailable) error.code = Errc::kUnavailable;
    return std::unexpected(std::move(error));
  }

  /// Asks the brokers in turn while the error is temporary, so the request must be idempotent. The
  /// cluster then prefers the broker that has replied.
  Result<Reply> ask_any(Task& task, client::Cluster& cluster, const Request& request,
                        Instant deadline) const {
    Runtime& runtime = cluster.runtime();
    std::optional<BrokerId> broker;
    std::optional<Error> last;
    return client::retry(
        task, cluster, client::Repeat::kAtLeastOnce, deadline, [&]() -> Result<Reply> {
          if (last)
            broker =
                client::next_broker(task, cluster, broker, std::min(deadline, runtime.now() + 2_s));
          const bool has_time = runtime.now() + 2_s < deadline;
          Result<Reply> reply = ask(task, cluster, request, deadline, broker);
          if (reply && broker && cluster.brokers().contains(*broker))
            cluster.prefer(cluster.brokers().at(*broker).at);
          if (reply || !client::is_temporary(reply.error())) return reply;
          // An attempt that the deadline cuts short says less than the one before it.
          if (has_time || !last) last = reply.error();
          return std::unexpected(*last);
        });
  }
};

}  // namespace taffrail::admin
