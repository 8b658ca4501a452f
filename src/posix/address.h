// Socket addresses: from names, and back to text.
#pragma once

#include <sys/socket.h>

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <tuple>
#include <vector>

#include "base/result.h"
#include "posix/loop.h"
#include "runtime/net.h"

namespace taffrail::posix {

struct Address {
  sockaddr_storage storage{};
  socklen_t size = sizeof(sockaddr_storage);

  sockaddr* raw() { return reinterpret_cast<sockaddr*>(&storage); }
  const sockaddr* raw() const { return reinterpret_cast<const sockaddr*>(&storage); }
  int family() const { return storage.ss_family; }
  /// Numeric, as getsockname and accept give it; empty host if the family is not an IP one.
  Endpoint endpoint() const;
  void set_port(uint16_t port);
};

/// What a resolved address is for.
enum class AddressUse : uint8_t {
  kConnect,
  kListen,  ///< An empty host means every address of this machine.
};

/// Resolves each name on its own thread, so that a silent server blocks neither the disk nor other
/// names. Concurrent lookups of a name share the result. A result that arrives after all callers
/// gave up is kept for the next, so even a very slow name resolves.
class Resolver {
 public:
  explicit Resolver(Loop& loop);
  /// Lookups that are still under way are left behind; nobody waits for them.
  ~Resolver();
  Resolver(const Resolver&) = delete;
  Resolver& operator=(const Resolver&) = delete;

  /// At least one address, in the order to try them. Numeric hosts do not wait.
  /// Errors: kNotFound, kTimedOut, kCancelled.
  Result<std::vector<Address>> resolve(Task& task, const Endpoint& endpoint, AddressUse use,
                                       Instant deadline);

 private:
  struct Lookup;
  struct Shared;
  using Key = std::tuple<std::string, uint16_t, AddressUse>;
  void begin(const std::shared_ptr<Lookup>& lookup);
  void finish(Lookup& lookup);

  Loop& loop_;
  const std::shared_ptr<Shared> shared_;  // With the threads, which may outlive this.
  std::map<Key, std::shared_ptr<Lookup>> lookups_;
  std::deque<std::shared_ptr<Lookup>> queue_;  // Lookups that have not started.
  size_t under_way_ = 0;
};

}  // namespace taffrail::posix
