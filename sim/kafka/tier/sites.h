// The two clusters of a run with backups, and what their operator does to east and to its bucket.
#pragma once

#include "sim/kafka/sites/two_sites.h"
#include "sim/kafka/tier/judge.h"

namespace taffrail::sim::tiers {

using Client = SiteClient;

class Sites final : public TwoSites {
 public:
  /// All three outlive it.
  Sites(World& in, const Scenario& written, const RunSettings& set);

  // Call these outside fibers.
  /// Any partition of east may have lost its end.
  void expect_loss();
  /// Removals of the objects that the copy names land only after `delay`.
  void copy_east(Duration delay);
  /// East starts from the copied disks.
  void rewind();
  /// Restarts east, whose address then leads to an empty bucket, or again to its own.
  void swap_bucket();
  void destroy_east();

  Judge judge;
  bool has_other_url = false;  ///< From east's next start on.

 private:
  void configure(Site site, ClusterOptions& shape);
  void watch(Site site);

  LogIndex copied_metadata_;
  std::map<std::string, ObjectStore::Object> aside_;
};

}  // namespace taffrail::sim::tiers
