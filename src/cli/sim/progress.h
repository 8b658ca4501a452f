// How far a campaign is. A terminal shows one line that is rewritten; a log gets a line now and
// then.
#pragma once

#include <string>

#include "cli/base/session.h"
#include "sim/explore/campaign.h"

namespace taffrail::cli {

class CampaignProgress {
 public:
  /// `campaign` has one shard, and outlives this. `until` is when its time ends.
  CampaignProgress(Session& session, const sim::Campaign& campaign, Instant until);

  /// Prints the progress if it is time for that.
  Result<> show(Task& task);
  /// Removes the line from the terminal, before anything else is printed.
  Result<> clear(Task& task);

 private:
  std::string text(Instant now) const;

  Session& session_;
  const sim::Campaign& campaign_;
  const Instant until_;
  const bool terminal_;
  const Instant began_;
  const uint64_t resumed_;  ///< The seeds that were done at the start.
  uint64_t seen_;           ///< The seeds that were done at `moved_`.
  Instant moved_;
  Instant printed_;
  bool shown_ = false;
};

}  // namespace taffrail::cli
