// Erases deleted records from objects that also hold records which are still needed. Such an object
// is replaced by its remainder, under the conditions on which a whole object would go (I-O1).
#pragma once

#include "tier/backup/removal_steps.h"
#include "tier/backup/rule.h"
#include "tier/backup/steward.h"

namespace taffrail::tier::backup {

/// It serves one pass over the archive. Its arguments outlive it.
class Eraser {
 public:
  Eraser(const Steward& steward, const RemovalRule& rule, RemovalFigures& figures,
         const std::function<void()>& pause)
      : steward_(steward), rule_(rule), figures_(figures), pause_(pause) {}

  /// Takes the objects in the order of the listing, and reads the footers of the first of each
  /// line.
  void see(Task& task, const s3::Listed& listed);
  /// Stores the remainders, and passes the keys of the objects that they replace to `remove`.
  Result<> erase(Task& task, Refusals& refusals,
                 const std::function<Result<>(const std::vector<std::string>&)>& remove);

 private:
  struct Found {
    s3::Listed listed;
    ObjectKey key;
    Offset remainder = {};  ///< The first offset of the one that is stored.
  };

  struct Line {
    std::pair<LineKey, int64_t> generation = {};
    int reads = 0;
    ByteCount live_bytes = 0;  ///< At least so many lie between the start and `live_end`.
    Offset live_end = {};
  };

  Result<> store_remainder(Task& task, Found& object, Offset start);
  std::vector<Offset> ask_starts(Task& task, std::span<const Found> objects) const;

  const Steward& steward_;
  const RemovalRule& rule_;
  RemovalFigures& figures_;
  const std::function<void()>& pause_;
  Line line_;  ///< That of the last object.
  ObjectOutlines outlines_;
  std::vector<Found> found_;
};

}  // namespace taffrail::tier::backup
