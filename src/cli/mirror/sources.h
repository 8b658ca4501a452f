// The files of mirror.sources_dir, through which a node reaches the sources of its mirrors.
#pragma once

#include <functional>
#include <string>

#include "cli/base/session.h"
#include "client/metadata.h"

namespace taffrail::cli {

/// For Node::set_mirror_sources(). The result uses `session`, and reads NAME.properties anew at
/// each call. Its errors (kNotFound, kInvalid, kCancelled) go to clients, and quote no secret.
std::function<Result<client::ClusterOptions>(Task&, const std::string&)> mirror_source_reader(
    Session& session, std::string directory);

}  // namespace taffrail::cli
