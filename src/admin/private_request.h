// The requests about mirrors and the bucket, which travel in a tagged field of DescribeCluster.
#pragma once

#include <algorithm>
#include <optional>
#include <string>

#include "client/metadata.h"
#include "protocol/messages/describe_cluster.h"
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
    protocol::DescribeClusterRequest message;
    message.unknown_tags.add(tag, encode(request));
    const auto response = TRY(connection->call(task, message, deadline));
    const std::string* data = protocol::find_tag_data(response.unknown_tags, tag);
    if (data == nullptr) {
      TRY(client::check_code(response.error_code, subject, response.error_message.value_or("")));
      return fail(Errc::kUnsupported, unsupported);
    }
    Reply reply = TRY(decode(as_bytes(*data)));
    if (reply.error == protocol::ErrorCode::kNone) return reply;
    Error error = client::kafka_error(reply.error, "");
    if (!reply.message.empty()) error.message = reply.message;
    if (reply.error == protocol::ErrorCode::kInvalidUpdateVersion) error.code = Errc::kFenced;
    if (reply.error == protocol::ErrorCode::kBrokerNotAvailable) error.code = Errc::kUnavailable;
    return std::unexpected(std::move(error));
  }
};

}  // namespace taffrail::admin
