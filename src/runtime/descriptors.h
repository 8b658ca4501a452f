// Whether a process can spare a file descriptor for a connection that it could do without. Such
// connections may use only half of the limit of open files, so that files, clients and the links
// between brokers still get theirs.
#pragma once

#include "runtime/net.h"

namespace taffrail {

/// A connection that counts towards its process's limit of open files.
class CountedConnection : public Connection {
 public:
  /// Whether half of the limit was in use when the connection was made.
  virtual bool has_scarce_descriptor() const = 0;
};

/// `socket` is a connection as Net returns it, without TLS around it.
inline bool has_scarce_descriptor(const Connection& socket) {
  const auto* counted = dynamic_cast<const CountedConnection*>(&socket);
  return counted != nullptr && counted->has_scarce_descriptor();
}

}  // namespace taffrail
