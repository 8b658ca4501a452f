// Takes over the topic of another registry, so that gateways write it and other producers cannot.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "runtime/runtime.h"

namespace taffrail::client {
class Cluster;
}

namespace taffrail::registry {

struct Adoption {
  bool was_adopted = false;  ///< The topic had the config before.
  size_t subjects = 0;       ///< Softly deleted subjects and versions count.
  size_t versions = 0;
  size_t ids = 0;
  int32_t highest_id = 0;
  /// Sentences about what the topic holds that needs the operator's attention.
  std::vector<std::string> warnings = {};
};

/// Reads the topic, sets `taffrail.check.offsets`, and stores the highest id. It may be repeated.
/// With `dry_run` it changes nothing. Errors: kNotFound; kInvalid, without a change, if the topic
/// uses contexts, has several partitions or is subject to retention; those of the admin client.
Result<Adoption> adopt(Task& task, client::Cluster& cluster, const std::string& topic,
                       Instant deadline, bool dry_run = false);

}  // namespace taffrail::registry
