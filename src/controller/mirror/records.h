// What the cluster's metadata says about mirrors, and the records that change it. They need format
// level 5, and MirrorFindings level 6.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "partition/mirror/role.h"

namespace taffrail {

/// Where the copies of a mirror's first topics begin. Later topics are copied from their starts.
enum class MirrorFrom : int8_t { kStart, kEnd, kFork };

/// What the operator chooses. A pattern matches whole names at the source; an empty one, none.
struct MirrorSpec {
  std::string name = {};
  std::string source = {};  ///< The file SOURCE.properties in mirror.sources_dir.
  std::string topics = {};
  std::string exclude = {};
  std::string groups = {};
  std::string prefix = {};  ///< It precedes the names of the copied topics.
  MirrorFrom from = MirrorFrom::kStart;
  bool has_own_retention = false;
  bool copies_access = false;
  int64_t rate_bytes = 0;  ///< For each broker and second; 0: unlimited.
  bool operator==(const MirrorSpec&) const = default;
};

struct SourceIdentity {
  std::string cluster = {};  ///< As clients know it.
  bool is_taffrail = false;
  ClusterId generation = {};  ///< Rewound::generation of a Taffrail source.
  bool operator==(const SourceIdentity&) const = default;
};

/// As a record, it creates or replaces the mirror.
struct MirrorRecord {
  MirrorSpec spec = {};
  SourceIdentity source = {};
  int64_t serial = 0;         ///< It rises with every change of this struct.
  bool has_begun = false;     ///< Its first topics exist.
  bool is_paused = false;     ///< It was paused as a whole, so it copies nothing.
  bool was_promoted = false;  ///< A promotion has ended the copying of users and rules.
  bool is_finished = false;   ///< Its last topic was promoted, so it creates no more.
  bool operator==(const MirrorRecord&) const = default;
};

struct RemoveMirror {
  std::string name;
  bool operator==(const RemoveMirror&) const = default;
};

/// The topics of which only the old source has records. As a record, it replaces the mirror's last.
struct MirrorFindings {
  std::string mirror = {};
  std::map<std::string, std::string, std::less<>> stranded = {};  ///< A sentence for each topic.
  bool operator==(const MirrorFindings&) const = default;
};

/// Replaces TopicRecord::mirror with one of a higher serial.
struct SetTopicMirror {
  TopicId topic;
  TopicMirror mirror;
  bool operator==(const SetTopicMirror&) const = default;
};

/// Lower ids are not given out any more, because a source may have used them. As a record, it
/// replaces the last one.
struct MirrorFloors {
  int64_t producer_id = 0;
  int32_t schema_id = 0;
  bool operator==(const MirrorFloors&) const = default;
};

}  // namespace taffrail
