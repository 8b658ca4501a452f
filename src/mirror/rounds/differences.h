// The one comparison of a cluster with the source of its mirror. `mirror diff`, promotions, health
// and `mirror rm` all go by it (I-F3). It is pure; describe.cc gathers the two descriptions.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/metadata.h"
#include "controller/mirror/messages.h"

namespace taffrail::mirror {

/// Why a part of a description is missing.
struct Unknown {
  std::string why = {};
  bool lasts = false;  ///< Asking again will not help, because the login lacks a right.
};

/// What clients can see of one cluster. Topics have the names that they have at the source.
struct SiteDescription {
  struct Partition {
    Offset start = kNoOffset;  ///< Each is kNoOffset if it is unknown.
    Offset end = kNoOffset;
    Offset fork = kNoOffset;
    Offset missed_end = {};
    std::string stop = {};  ///< Why its copying has stopped.
  };
  struct Topic {
    TopicId id = {};
    TopicMirror role = {};
    std::vector<Partition> partitions = {};
    std::optional<Unknown> unknown = {};
    bool is_selected = false;    ///< At the source: the mirror is meant to copy it.
    bool keeps_deleted = false;  ///< Here: an option or a config keeps what the source deletes.
  };
  struct Position {
    enum class Origin : uint8_t { kEarlier, kCopied, kLocal };
    Offset offset = kNoOffset;  ///< Unknown for a queue here that is not in use.
    Origin origin = Origin::kLocal;
    std::optional<int64_t> replaced = {};  ///< See group::MirrorMark.
  };
  struct Group {
    bool is_queue = false;
    bool is_selected = true;  ///< Here: the mirror's filter matches its name.
    bool has_members = false;
    std::set<std::string> topics = {};  ///< Those in which it has offsets or assignments.
    std::map<client::TopicPartition, Position> positions = {};
    std::map<std::string, Unknown> unknown = {};  ///< By topic; the empty name stands for all.
    std::string refusal = {};                     ///< Here: why its offsets cannot be stored.
  };

  std::string cluster = {};
  std::map<std::string, Topic> topics = {};
  std::map<std::string, std::string> refused_topics = {};  ///< Here: why each cannot be created.
  std::map<std::string, Group> groups = {};
  std::optional<Unknown> unknown_groups = {};
  int32_t first_schema_id = 0;
  MirrorAccess access = {};
  std::optional<Unknown> unknown_access = {};
  /// allow.everyone.if.no.acl.found. Kafka hides its value, and shows only that it is set.
  bool may_allow_without_rules = false;
  bool enforces_rules = true;  ///< Only for this cluster.
};

/// `only` limits the comparison to those topics of the source, and to their groups. The gravest
/// differences come first. Those beyond the first thousand of a kind are summed up in one.
std::vector<MirrorDifference> compare_sites(const MirrorRecord& mirror,
                                            const SiteDescription& source,
                                            const SiteDescription& here,
                                            const std::optional<std::set<std::string>>& only = {});

}  // namespace taffrail::mirror
