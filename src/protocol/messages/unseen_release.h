// An extension of a share group's acknowledgements, for records that a client has fetched and could
// not pass on to its worker.
#pragma once

#include <cstdint>

namespace taffrail::protocol {

/// A release with this AcknowledgementBatch::release_delay_ms costs no attempt. A broker without
/// the extension takes it for an ordinary release.
inline constexpr int64_t kUnseenRelease = -2;

}  // namespace taffrail::protocol
