// Which topics of its source a mirror copies.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "controller/mirror/records.h"
#include "partition/topic_config.h"
#include "regex/regex.h"

namespace taffrail {

class ClusterImage;
struct TopicRecord;

/// `name` is the topic's name at the source.
bool passes_filters(const MirrorSpec& spec, std::string_view name);
/// Whether the source's schema registry becomes this cluster's, as soon as the source has one.
bool copies_schemas(const MirrorSpec& spec);

/// The configs of a copy of `_schemas` once it is promoted, or while it follows.
ConfigMap configs_of_schemas(const TopicRecord& topic, bool is_writable);

/// The names that mirrors reserve for their copies until their first promotion, and `_schemas`
/// until their last. Another topic of such a name would keep the source's records out (I-F3), and
/// another registry would give the source's ids to other schemas (I-F6).
class ReservedNames {
 public:
  /// `image` outlives it.
  explicit ReservedNames(const ClusterImage& image);
  /// Why a client cannot create a topic of that name; nothing if it can.
  std::optional<std::string> refusal(std::string_view name) const;

 private:
  struct Owner {
    const MirrorSpec* spec;
    std::optional<Regex> topics;
    std::optional<Regex> exclude;
  };
  std::vector<Owner> owners_;
};

/// Forgets the mirrors in an image that is not stored, so that it reserves no name.
void release_reserved_names(ClusterImage& scratch);

}  // namespace taffrail
