#include "client/private_request.h"

#include "protocol/messages/describe_cluster.h"
#include "protocol/messages/mirror_tags.h"

namespace taffrail::client {

Result<std::optional<std::string>> call_private(Task& task, KafkaConnection& connection,
                                                uint32_t tag, std::string data,
                                                std::string_view subject, Instant deadline) {
  if (!connection.version_of(protocol::ApiKey::kDescribeCluster)) return std::nullopt;
  protocol::DescribeClusterRequest carrier;
  carrier.unknown_tags.add(tag, std::move(data));
  const auto response = TRY(connection.call(task, carrier, deadline));
  if (const std::string* reply = protocol::find_tag_data(response.unknown_tags, tag)) return *reply;
  TRY(check_code(response.error_code, subject, response.error_message.value_or("")));
  return std::nullopt;
}

}  // namespace taffrail::client
