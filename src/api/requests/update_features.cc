#include "protocol/messages/update_features.h"

#include "api/common.h"

namespace taffrail::handlers {

using protocol::ErrorCode;

Outcome<protocol::UpdateFeaturesResponse> update_features(const Request& request,
                                                          protocol::UpdateFeaturesRequest message) {
  using Type = protocol::FeatureUpgradeType;
  UpdateFeaturesCommand command;
  command.validate_only = message.validate_only;
  for (const auto& update : message.feature_updates) {
    Type type = update.upgrade_type;
    if (request.version == 0) type = update.allow_downgrade ? Type::kSafeDowngrade : Type::kUpgrade;
    if (type < Type::kUpgrade || type > Type::kUnsafeDowngrade) {
      protocol::UpdateFeaturesResponse response;
      response.error_code = ErrorCode::kInvalidUpdateVersion;
      response.error_message = "The controller does not support the given upgrade type.";
      return response;
    }
    command.updates.push_back(
        {update.feature, update.max_version_level, static_cast<UpdateFeaturesCommand::Type>(type)});
  }
  return Outcome<protocol::UpdateFeaturesResponse>::later(
      [&broker = request.broker, version = request.version, timeout_ms = message.timeout_ms,
       command = std::move(command)](Task& task) {
        protocol::UpdateFeaturesResponse response;
        const Result<ControllerReply> reply =
            broker.controller().submit(task, command, deadline_in(broker.runtime(), timeout_ms));
        if (!reply) {
          response.error_code = error_of_submit(reply.error());
          response.error_message = reply.error().message;
          return response;
        }
        for (const ItemReply& item : reply->items) {
          if (item.error != ErrorCode::kNone) {
            response.error_code = item.error;
            response.error_message = message_of(item);
            response.results.clear();
            return response;
          }
          if (version <= 1) response.results.push_back({item.name, ErrorCode::kNone, {}, {}});
        }
        return response;
      });
}

}  // namespace taffrail::handlers
