// The gateway: a schema registry, records over HTTP and the console. It is an ordinary client of
// the brokers, and keeps nothing on disk. Its fibers need stacks of schema::kStackBytes.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "gateway/console/sso_options.h"
#include "runtime/runtime.h"

namespace taffrail::client {
struct ClusterOptions;
}
namespace taffrail::crypto {
class TlsContext;
}

namespace taffrail::gateway {

struct GatewayOptions {
  Endpoint bind;
  /// Names that the header Host may have, besides addresses and names without a dot. The entry "*"
  /// allows every name.
  std::vector<std::string> hosts = {};
  /// If set, the gateway speaks HTTPS. It is called for each new connection.
  std::function<std::shared_ptr<const crypto::TlsContext>()> tls = nullptr;
  /// How to reach the brokers with the gateway's own login, which is used for the topic of the
  /// schemas and for nothing else. It is called again after a refusal, since credentials change.
  std::function<client::ClusterOptions()> own;
  /// How to reach the brokers for a caller: addresses and TLS, without a login or a certificate.
  std::function<client::ClusterOptions()> callers;
  /// The SASL mechanisms of that listener, by Kafka's names. If there is none, requests need no
  /// login, and every caller is anonymous.
  std::vector<std::string> mechanisms = {};
  std::string schemas_topic = "_schemas";
  bool console = true;  ///< It serves the console's pages and routes.
  /// It refuses every change through the console's routes, and every change from a browser.
  bool console_read_only = false;
  std::string version = {};  ///< The program's version, which the console shows.
  /// Callers' records, bodies and queries get three quarters of it, and one user gets half of
  /// those. The rest is for connections, schemas, and memory that is freed before another request
  /// runs.
  ByteCount memory_bytes = 2_GiB;
  SsoOptions sso = {};
};

class Gateway {
 public:
  /// `runtime` outlives it.
  Gateway(Runtime& runtime, GatewayOptions options);
  ~Gateway();
  Gateway(const Gateway&) = delete;
  Gateway& operator=(const Gateway&) = delete;

  /// Listens, and does not wait for brokers. Errors: as Net::listen.
  Result<> start(Task& task);
  /// With the port that was really bound.
  Endpoint local() const;
  /// Waits up to 20 seconds for the jobs of HTTP workers, and ends every request and connection.
  /// Call it before it is destroyed, if start() was called.
  void stop(Task& task);

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace taffrail::gateway
