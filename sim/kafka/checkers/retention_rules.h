// What retention and compaction may have taken from a topic whose config changes. It goes by the
// requests, their acknowledgements and the true time, and not by what the brokers decided.
//
// A config may be in force from when it is asked for. It is not any more once a request that was
// sent after its own acknowledgement is acknowledged. A deletion may be carried out long after it
// was decided, so each config permits for good what it permitted at its last moment.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "base/ids.h"
#include "base/units.h"
#include "base/violation.h"

namespace taffrail::sim {

class RetentionRules {
 public:
  /// How far the clocks of most brokers may be ahead, and a decision behind its evidence.
  static constexpr Duration kSlack = 300_ms;

  struct Config {
    std::optional<Duration> retention;  ///< Nothing: retention deletes no record.
    bool compacts = false;
  };
  /// Returns the number of the request.
  size_t asked(Config config, Instant now);
  void acknowledged(size_t request, Instant now);
  /// An acknowledged record, whose timestamp is the true time `sent`.
  void written(int32_t partition, Offset offset, Instant sent, bool tombstone);

  /// What a replica has given up.
  struct Gone {
    Offset start;      ///< Retention has deleted the records below it.
    Offset compacted;  ///< Compaction has passed over those below it.
    Offset forgotten;  ///< Tombstones below it are gone. No run is as long as they have to stay.
  };
  std::optional<Violation> check(int32_t partition, const Gone& gone, Instant now) const;

 private:
  struct Request {
    Config config;
    Instant asked;
    Instant acknowledged = Instant::never();
    Instant replaced = Instant::never();
  };
  struct Written {
    Instant sent;
    bool tombstone = false;
  };
  bool may_delete(Instant sent, Instant now) const;
  bool may_compact(Instant sent) const;

  std::vector<Request> requests_;
  std::map<int32_t, std::map<Offset, Written>> records_;
};

}  // namespace taffrail::sim
