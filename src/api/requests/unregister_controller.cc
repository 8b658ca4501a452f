// UnregisterController. A node has one registration here, whatever its roles, so only a node that
// is a controller only can lose it by this request.
#include "protocol/messages/unregister_controller.h"

#include <fmt/core.h>

#include "api/quorum.h"
#include "controller/roles.h"

namespace taffrail::handlers {
namespace {

protocol::UnregisterControllerResponse forget_controller(Task& task, BrokerContext& broker,
                                                         BrokerId id) {
  const Instant deadline = broker.runtime().now() + kQuorumTimeout;
  if (const Result<> current = await_current_image(task, broker, deadline); !current)
    return {.error_code = error_of_submit(current.error()),
            .error_message = current.error().message};
  const ClusterImage& image = broker.controller().image();
  if (is_controller_only(image, id)) {
    const UnregisterBrokerCommand command{id, false};
    const ItemReply item = items_of(broker.controller().submit(task, command, deadline), 1).front();
    return {.error_code = item.error, .error_message = message_of(item)};
  }
  // `kafka-metadata-quorum remove-controller --unregister` has just removed this broker's vote.
  const auto& votes = image.settings().votes;
  if (const auto vote = votes.find(id); vote != votes.end() && !vote->second) return {};
  return {.error_code = protocol::ErrorCode::kControllerIdNotRegistered,
          .error_message =
              fmt::format("Node {} is not registered as a controller.{}", id.value,
                          image.find_broker(id) == nullptr
                              ? ""
                              : " It is a broker, which `taffrail cluster decommission` removes.")};
}

}  // namespace

Outcome<protocol::UnregisterControllerResponse> unregister_controller(
    const Request& request, protocol::UnregisterControllerRequest message) {
  return Outcome<protocol::UnregisterControllerResponse>::later(
      [&broker = request.broker, id = message.controller_id](Task& task) {
        return forget_controller(task, broker, id);
      });
}

}  // namespace taffrail::handlers
