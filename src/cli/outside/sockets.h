// The real listeners and connections of a run. Their bytes pass to and from the run unchanged.
#pragma once

#include <map>
#include <memory>

#include "cli/outside/run_access.h"
#include "runtime/runtime.h"

namespace taffrail::cli::outside {

using sim::outside::Entrance;

class Sockets {
 public:
  Sockets(Runtime& runtime, RunAccess& access) : runtime_(runtime), access_(access) {}

  /// Accepts connections from now on, and returns the port. Errors: as Net::listen().
  Result<uint16_t> listen(Task& task, const Endpoint& at, Entrance entrance, uint32_t broker);
  /// Queues the bytes, so a slow reader never delays the run. If the queues grow too long, the
  /// connection with the longest is closed.
  void send(uint64_t id, std::string_view bytes);
  /// Closes the connection once its queue is sent.
  void close(uint64_t id);
  /// Closes everything. It has to be called before the destructor.
  void stop(Task& task);

 private:
  struct Link;
  void accept_all(Task& task, Listener& listener, Entrance entrance, uint32_t broker);
  void read_all(Task& task, uint64_t id, Link& link);
  void write_all(Task& task, Link& link);
  void forget(uint64_t id);

  Runtime& runtime_;
  RunAccess& access_;
  std::map<uint64_t, std::shared_ptr<Link>> links_;  ///< Those that can still be written to.
  ByteCount unsent_bytes_ = 0;                       ///< The sum over `links_`.
  uint64_t last_id_ = 0;
  Scope scope_;
};

}  // namespace taffrail::cli::outside
