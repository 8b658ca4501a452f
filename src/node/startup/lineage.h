// What a node remembers of restores and of lost metadata: one small file in its first data
// directory, which most nodes never have. docs/internals/formats.md, "node.lineage".
//
// NodeIdentity::cluster is the *generation* of a cluster. A restore replaces it, so that links
// refuse every node that still has the former history. Clients go on seeing the same id.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "node/startup/identity.h"

namespace taffrail {

struct Lineage {
  enum class Stage : uint8_t {
    kSettled,
    kRestoring,  ///< The directories are incomplete, and the node must not start.
    kRestored,   ///< The node has not taken part in its new generation yet.
    kEntered,    ///< It may have, and has yet to report the restore.
  };
  Stage stage = Stage::kSettled;
  /// A recovery may have given up metadata, and the node has yet to report that.
  bool may_have_lost = false;
  /// The metadata's log was in doubt here, and it is not known yet whether a majority's was.
  bool was_harmed = false;
  /// The generations that this directory, or its backup, has left.
  std::vector<ClusterId> former;
  /// Rewound::first_restored_id of the present generation, or 0 until the node has applied it. A
  /// name that is used again gives the same generation, so links compare this number too.
  int64_t restore_id = 0;
  /// The metadata has lost its record of the restore, and a second record has another number.
  static constexpr int64_t kAmbiguousRestore = -1;

  /// The node permits no deletion until it has committed a Rewound record.
  bool owes_report() const { return stage != Stage::kSettled || may_have_lost; }
  /// The node may have taken part in the generation that its identity names.
  bool has_run() const { return stage == Stage::kSettled || stage == Stage::kEntered; }
  bool has_left(const ClusterId& generation) const;
  void leave(const ClusterId& generation);

  Slice encode() const;
  /// Errors: kCorrupt, kUnsupported.
  static Result<Lineage> decode(ByteView bytes);
  bool operator==(const Lineage&) const = default;
};

inline constexpr std::string_view kLineageFile = "node.lineage";

/// The generation that the restore `name` makes of `generation`. Each node computes the same.
ClusterId generation_after(const ClusterId& generation, std::string_view name);
/// Whether both are generations of one cluster.
inline bool are_related(const ClusterId& a, const ClusterId& b) { return a.high == b.high; }

/// A data directory, for code that runs outside a node.
struct DataDirectory {
  Disk& disk;
  std::string prefix = {};  ///< Empty, or a path that ends with '/'.

  std::string path(std::string_view name) const { return prefix + std::string(name); }
  /// Falls back to the copy, and writes nothing. Errors: kNotFound, kCorrupt, kUnsupported, kIo.
  Result<NodeIdentity> identity(Task& task) const;
  /// An unreadable file counts as a loss that has to be reported. Errors: kUnsupported.
  Result<Lineage> lineage(Task& task) const;
  Result<> save(Task& task, const Lineage& lineage) const;
};

/// Moves a stopped node's directories, which hold a backup, into the generation of the restore
/// `name`, and returns it. It can be repeated after a crash, until the node has started. Errors:
/// kExists if the node has run under that name; kInvalid if the directories do not belong
/// together; those of the disks.
Result<ClusterId> begin_generation(Task& task, const std::vector<DataDirectory>& directories,
                                   std::string_view name);
/// The error for a name that would lead back into the history of an earlier restore.
Error restore_name_is_used(std::string_view name);

}  // namespace taffrail
