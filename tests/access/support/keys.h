// Keys for a simulated cluster, drawn from its world: an authority, certificates and a secret.
//
//   sim::World world(seed);
//   test::Keys keys(world);
//   sim::SimCluster cluster(world, keys.cluster(security::Protocol::kSsl));
#pragma once

#include <memory>
#include <string>

#include "client/security.h"
#include "security/credentials.h"
#include "sim/kafka/cluster.h"

namespace taffrail::test {

class Keys {
 public:
  /// `world` outlives it, and it outlives a cluster that was made from cluster().
  explicit Keys(sim::World& world);

  /// A certificate of the authority for the subject "CN=`name`" and the host `name`. By default it
  /// is valid at any time of a simulated world.
  crypto::KeyPair certificate(const std::string& name, WallTime expires = kFarFuture) const;
  /// `common`, with a new certificate for the listener PLAINTEXT and for HTTP, and with `secret`.
  std::shared_ptr<security::Credentials> credentials(const std::string& host) const;
  /// A client that trusts the authority, and presents the certificate of `name` unless that is
  /// empty. It has no login yet.
  std::shared_ptr<client::ClientSecurity> client(const std::string& name = {}) const;
  /// Three brokers that get credentials() at each start. If `protocol` has TLS, the clients of
  /// SimCluster::bootstrap() are client(). If it has SASL, all mechanisms but OAUTHBEARER are on.
  sim::ClusterOptions cluster(security::Protocol protocol) const;

  static constexpr WallTime kFarFuture{7'000'000'000'000};

  crypto::KeyPair authority;
  std::string secret;  ///< Empty: links are not protected.
  crypto::ClientAuth client_auth = crypto::ClientAuth::kRequested;
  security::Credentials common;  ///< Users and token keys for every broker.

 private:
  Entropy& entropy_;
};

}  // namespace taffrail::test
