// Judges a node's own certificates as its clients would.
//
// A node does not know what its clients verify, and some verify no host names. So a flaw counts
// only with evidence: the seeds' certificates do not have it, or `taffrail secure`, whose files for
// clients verify everything, made the certificate for another node.
#pragma once

#include <string>
#include <vector>

#include "runtime/runtime.h"
#include "security/credentials.h"
#include "settings/node_config.h"

namespace taffrail::cli {

/// The common name of each authority that `taffrail secure init` makes begins with this.
inline constexpr const char* kOwnAuthorityName = "Taffrail CA ";

bool is_made_by_secure(const crypto::CertificateInfo& certificate);
/// A certificate without alternative names counts as valid, because clients then try its subject.
bool is_valid_for(const crypto::CertificateInfo& certificate, const std::string& host);

/// Why clients of the cluster would refuse this node, with the remedy. Empty if nothing shows that,
/// or tls.self_check is off. With `ask_seeds`, it makes TLS handshakes with the seeds on other
/// hosts, at the port of each of its own listeners, and waits a second at most for each.
std::string find_certificate_flaw(Task& task, Runtime& runtime, const NodeConfig& config,
                                  const security::Credentials& credentials, bool ask_seeds);

}  // namespace taffrail::cli
