// A connection to the cluster that a source's file names.
#pragma once

#include <memory>

#include "client/metadata.h"
#include "controller/mirror/messages.h"
#include "mirror/service.h"

namespace taffrail::mirror {

struct Source {
  /// The owner closes it. After a failed connection or login it opens the source anew, so that a
  /// changed file counts.
  std::unique_ptr<client::Cluster> cluster;
  SourceIdentity identity;  ///< The caller compares it with the mirror's.
};

bool is_same_source(const SourceIdentity& a, const SourceIdentity& b);
/// Errors: kFenced, with the difference.
Result<> check_same_source(const SourceIdentity& pinned, const SourceIdentity& found);

/// Reads the file, connects, and asks who answers. Errors: as Service::read_source() and
/// Cluster::refresh().
Result<Source> open_source(Task& task, Service& service, const std::string& name, Instant deadline);

/// Asks the broker at the other end. Errors: as KafkaConnection::call().
Result<SourceIdentity> identify(Task& task, client::KafkaConnection& connection, Instant deadline);

/// Sends the private request to any broker, once. Errors: kUnsupported if that does not know the
/// request; the reply's own error; those of Cluster::call().
Result<MirrorReply> ask_source(Task& task, client::Cluster& source, const MirrorRequest& request,
                               Instant deadline);

}  // namespace taffrail::mirror
