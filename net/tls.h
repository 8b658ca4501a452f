// TLS around a Connection. It works above the seam, so simulated runs use real TLS.
#pragma once

#include <memory>
#include <string_view>

#include "base/result.h"
#include "runtime/runtime.h"

namespace taffrail {

namespace crypto {
class TlsContext;
}

/// Completes the client's handshake, and verifies the server's chain at Runtime::wall_now(), and
/// that it is valid for `host`. The connection that it returns cannot send_file(). Errors: as
/// Connection::read; kRefused, with the reason, if either side rejects the other or the peer does
/// not speak TLS.
Result<std::unique_ptr<Connection>> connect_tls(Task& task, Runtime& runtime,
                                                std::unique_ptr<Connection> plain,
                                                std::shared_ptr<const crypto::TlsContext> context,
                                                std::string_view host, Instant deadline);

}  // namespace taffrail
