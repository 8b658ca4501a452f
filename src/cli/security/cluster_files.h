// The files of a protected cluster, as `taffrail secure` and `taffrail up --secure` write them:
//
//   DIR/ca.pem, ca.key        the certificate authority
//   DIR/client.properties     the login of the user "admin", for this program and Java clients
//   DIR/kcat.conf             the same for librdkafka
//   DIR/NODE/node.toml        the settings of a node, which name the files below
//   DIR/NODE/node.pem         its key, its certificate and the authority's, which change together
//   DIR/NODE/secret, users    the same on every node, as is the key for delegation tokens if the
//                             config names a file for it
#pragma once

#include <string>
#include <vector>

#include "cli/base/session.h"
#include "settings/node_config.h"

namespace taffrail::cli {

inline constexpr const char* kSecureListener = "SASL_SSL";
inline constexpr const char* kClientFile = "/client.properties";
inline constexpr uint16_t kGatewayPort = 8081;
inline constexpr int64_t kCertificateDays = 730;

struct NodeFiles {
  std::string directory;
  NodeConfig config;
};

/// Adds the security settings to the config of each node, which has the listener kSecureListener,
/// and writes all files. Errors: kExists if one of the files exists, and nothing is written then;
/// those of writing.
Result<> write_secure_cluster(Task& task, Session& session, const std::string& directory,
                              std::vector<NodeFiles>& nodes, int64_t days);

/// The contents of a node.pem for the addresses of `config`, from the authority in `directory`.
Result<std::string> issue_node_certificate(Task& task, Session& session,
                                           const std::string& directory, const NodeConfig& config);

struct RenewedCertificate {
  std::string file;
  std::vector<std::string> hosts;
  WallTime expires;
};
/// Replaces the key and certificate of every node in `directory`. They are valid for the addresses
/// that its node.toml now has. Errors: kInvalid; those of reading and writing.
Result<std::vector<RenewedCertificate>> renew_certificates(Task& task, Session& session,
                                                           const std::string& directory,
                                                           int64_t days);

}  // namespace taffrail::cli
