// The kMirror commands that a replica has applied, as far as a cut (partition/saved_state.h) needs
// them. A mirror writes one every minute, so only the last of each role is kept.
#pragma once

#include <vector>

#include "base/bytes.h"
#include "partition/mirror/state.h"

namespace taffrail {

/// The layout of kMirrorStateFields. Reading fails `in` if a field is out of its range.
void write_mirror_state(ByteWriter& out, const MirrorState& state);
MirrorState read_mirror_state(ByteReader& in);

class MirrorHistory {
 public:
  /// A run of commands with the same role.
  struct Period {
    LogIndex first = {};
    LogIndex last = {};
    MirrorState state = {};  ///< As of `last`.
    bool is_unsure = false;  ///< The log's last command may say something else.
  };

  bool empty() const { return periods_.empty(); }
  Period newest() const { return empty() ? Period{} : periods_.back(); }

  void add(LogIndex index, const MirrorState& state, bool is_unsure);
  /// Forgets the commands after `last`. Within a period, the state becomes unsure.
  void cut(LogIndex last);

  void encode(ByteWriter& out) const;
  /// Fails `in` if the bytes are invalid.
  static MirrorHistory decode(ByteReader& in);

 private:
  std::vector<Period> periods_;
};

}  // namespace taffrail
