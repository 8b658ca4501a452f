#include "node/exchange/peer_options.h"

#include <algorithm>

#include "controller/configs/features.h"

namespace taffrail {
namespace {

constexpr uint32_t kLinkScaleMax = 256;

// Whether only this machine can reach the node.
bool is_on_loopback(const NodeConfig& config) {
  const std::string& host = config.internal.bind.host;
  return host.starts_with("127.") || host == "::1" || host == "localhost";
}

}  // namespace

PeerOptions peer_options(const NodeConfig& config) {
  PeerOptions options;
  // Dialling is cheap there, and an empty seed listens for as long as a pause between dials lasts.
  if (is_on_loopback(config)) options.redial_max = 200_ms;
  const uint32_t scale = std::min(config.storage.scale_down, kLinkScaleMax);
  options.queue_max /= scale;
  options.piece_bytes = config.format_limit < 3 ? 0 : options.piece_bytes / scale;
  options.offers_lanes = config.format_limit >= 3;
  options.sums = config.format_limit >= kOperationsFormatLevel;
  return options;
}

Duration time_between_dials(const NodeConfig& config) {
  if (config.internal.bind.port == 0) return {};
  const PeerOptions options = peer_options(config);
  // A dial to a machine that was off hears nothing, and runs into its timeout.
  return options.redial_max + 100_ms + (is_on_loopback(config) ? Duration{} : options.dial_timeout);
}

}  // namespace taffrail
