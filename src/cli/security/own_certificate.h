// Judges a node's own certificates as its clients would.
//
// A node does not know what its clients verify, and some verify no host names. So a flaw counts
// only with evidence: the seeds' certificates do not have it, or `taffrail secure`, whose files for
// clients verify everything, made the certificate for another node.
#pragma once

#include <string>

#include "runtime/runtime.h"
#include "security/credentials.h"
#include "settings/node_config.h"

namespace taffrail::cli {

/// The common name of each authority that `taffrail secure init` makes begins with this.
inline constexpr const char* kOwnAuthorityName = "Taffrail CA ";

bool is_made_by_secure(const crypto::CertificateInfo& certificate);
/// A certificate without alternative names counts as valid, because clients then try its subject.
bool is_valid_for(const crypto::CertificateInfo& certificate, const std::string& host);

struct CertificateVerdict {
  /// Why clients of the cluster would refuse this node, with the remedy. Empty if nothing shows
  /// that, or tls.self_check is off.
  std::string flaw;
  bool lacks_seeds = false;  ///< Too few seeds have responded, so a later call may find a flaw.
};

/// Makes TLS handshakes with the seeds on other hosts, at the port of each of its own listeners,
/// and waits a second at most for each.
CertificateVerdict judge_certificates(Task& task, Runtime& runtime, const NodeConfig& config,
                                      const security::Credentials& credentials);

/// A new node has this file in its first data directory until it has been compared with the seeds.
/// For its certificates it counts as new so long, although it may have joined.
inline constexpr const char* kUncheckedCertificateMark = "certificate_unchecked";

}  // namespace taffrail::cli
