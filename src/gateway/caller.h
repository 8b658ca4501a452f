// The client of a request. The gateway logs in to the brokers with the caller's own password or
// token, so it can do nothing for a caller that the caller could not do by the Kafka protocol.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "gateway/route.h"

namespace taffrail::client {
class Cluster;
class Producer;
}  // namespace taffrail::client

namespace taffrail::gateway {

/// Shared by the requests that have the same credentials. Its connections stay open for as long as
/// a pointer to it is held.
class Caller {
 public:
  virtual ~Caller() = default;
  /// The user's name, for messages; empty without a login or for a token.
  virtual const std::string& name() const = 0;
  /// Whether the brokers have refused the credentials since. Old connections may still work, so
  /// an object that keeps a caller between requests should then let it go.
  virtual bool has_ended() const = 0;
  /// Connections in the caller's name.
  virtual client::Cluster& cluster() = 0;
  /// Other connections, for writing records. A broker answers a connection's requests in order, so
  /// a slow write would delay the reads, and a read that timed out would break off the write.
  virtual client::Cluster& producer_cluster() = 0;
  /// An idempotent producer with acks=all on producer_cluster().
  virtual client::Producer& producer() = 0;
  /// Whether the brokers allow `operation` on the topic of `subject`, which need not exist. The
  /// subjects "orders-key" and "orders-value" count as the topic "orders". Errors: 401 if the login
  /// has ended; 50003 if no broker responds.
  virtual Outcome<bool> may(Task& task, security::Operation operation,
                            std::string_view subject) = 0;
  /// The same for many subjects, in few requests: those of `subjects` that are allowed.
  virtual Outcome<std::vector<std::string>> allowed(Task& task, security::Operation operation,
                                                    std::vector<std::string> subjects) = 0;
  /// As may(), but a missing right is a refusal with code 40301 that names the right.
  virtual Outcome<> require(Task& task, security::Operation operation,
                            std::string_view subject) = 0;
  virtual Outcome<> require_on_cluster(Task& task, security::Operation operation) = 0;
};
/// Two requests have the same credentials if and only if their pointers are equal.
using CallerPtr = std::shared_ptr<Caller>;

}  // namespace taffrail::gateway
