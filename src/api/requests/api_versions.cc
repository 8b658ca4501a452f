// ApiVersions: what this broker serves, and the features that the cluster runs.
#include "api/api_versions.h"

#include <string>

#include "api/common.h"
#include "api/table.h"
#include "base/text/strings.h"
#include "controller/configs/config_layers.h"
#include "controller/configs/features.h"
#include "controller/configs/setting_keys.h"
#include "protocol/api.h"
#include "protocol/frame.h"
#include "protocol/messages/api_versions.h"

namespace taffrail::handlers {

using protocol::ErrorCode;

namespace {

// KIP-511: letters and digits, with '-' and '.' between them.
bool valid_software(const std::string& text) {
  const auto alnum = [](char c) { return is_alphanumeric(c); };
  if (text.empty() || !alnum(text.front()) || !alnum(text.back())) return false;
  for (const char c : text)
    if (!alnum(c) && c != '-' && c != '.') return false;
  return true;
}

// As in Kafka, telemetry is not offered by default. Clients would use it, and log that they do.
bool offers_telemetry(BrokerContext& broker) {
  const std::vector<ConfigLayer> layers = config_layers(
      broker.controller().image(), broker.id(), broker.config().static_configs, kTelemetryConfig);
  return !layers.empty() && equal_ignoring_case(without_blanks(layers.front().value), "true");
}

void list_served_apis(protocol::ApiVersionsResponse& response, bool with_telemetry) {
  for (const ServedApi& api : served_apis()) {
    if (!with_telemetry && (api.key == protocol::ApiKey::kGetTelemetrySubscriptions ||
                            api.key == protocol::ApiKey::kPushTelemetry))
      continue;
    const protocol::VersionRange versions = protocol::api_of(api.key).advertised;
    response.api_keys.push_back({static_cast<int16_t>(api.key), versions.min, versions.max, {}});
  }
}

}  // namespace

Result<Chain> answer_unknown_api_versions(int32_t correlation_id) {
  protocol::ApiVersionsResponse response;
  response.error_code = ErrorCode::kUnsupportedVersion;
  list_served_apis(response, /*with_telemetry=*/false);
  return TRY(protocol::encode_response(correlation_id, response, 0)).pieces;
}

Outcome<protocol::ApiVersionsResponse> api_versions(const Request& request,
                                                    protocol::ApiVersionsRequest message) {
  protocol::ApiVersionsResponse response;
  if (request.version >= 3 && (!valid_software(message.client_software_name) ||
                               !valid_software(message.client_software_version))) {
    response.error_code = ErrorCode::kInvalidRequest;
    return response;
  }
  if (message.cluster_id.has_value() != (message.node_id != -1))
    return protocol::ApiVersionsResponse{.error_code = ErrorCode::kInvalidRequest};
  // KIP-1242: the client believes to be somewhere else; it starts over from its bootstrap
  // addresses.
  const bool elsewhere =
      message.cluster_id && (*message.cluster_id != request.broker.cluster_for_clients() ||
                             BrokerId(message.node_id) != request.broker.id());
  if (request.version >= 5 && elsewhere) {
    response.error_code = ErrorCode::kRebootstrapRequired;
    return response;
  }
  request.connection.rights = {};  // They depend on the software's name.
  request.connection.software_name = message.client_software_name;
  request.connection.software_version = message.client_software_version;
  list_served_apis(response, offers_telemetry(request.broker));
  const ClusterImage& image = request.broker.controller().image();
  for (const Feature& feature : known_features()) {
    // Java clients from 3.3 to 3.7 ask in v3, and stop at a feature that may be at level 0.
    if (feature.min == 0 && request.version < 4) continue;
    response.supported_features.push_back(
        {std::string(feature.name), feature.min, feature.max, {}});
  }
  response.finalized_features_epoch = image.settings().features_revision;
  for (const Feature& feature : known_features())
    if (const int16_t level = feature_level(image, feature.name); level > 0)
      response.finalized_features.push_back({std::string(feature.name), level, level, {}});
  return response;
}

}  // namespace taffrail::handlers
