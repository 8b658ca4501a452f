// What the upload of a partition does next, and when its local records may be dropped (I-O1).
// Everything here is pure: UploadJob gathers the facts, and gathers them again after each wait.
#pragma once

#include <cstdint>

namespace taffrail::tier {

/// What a leader knows at one moment about its partition and the table of its objects.
struct UploadFacts {
  bool belongs_in_bucket = false;  ///< The topic is tiered or backed up.
  bool may_upload = false;  ///< It belongs there, and no restore or config holds the uploads up.
  bool is_tiered = false;
  bool has_objects = false;
  bool has_cold_records = false;  ///< Some records exist only in the bucket.

  bool is_unsure = false;   ///< The table has come through a cut of the log.
  bool is_checked = false;  ///< This leader has looked for the objects in the present archive.
  bool may_check = false;   ///< There is a table, and the pause after the last check has ended.
  bool may_lose_objects = false;  ///< The removals of a lost history may still land.
  bool knows_reach = false;       ///< The backups from before this leadership have been read.
  bool is_passed = false;         ///< By those backups, a lost history has come further.
  bool is_renewed = false;        ///< The objects of all local records stem from this leadership.

  bool has_failed_check = false;     ///< The last check has found an object damaged or missing.
  bool has_failed_read = false;      ///< A reader has.
  bool has_recorded_damage = false;  ///< The metadata lists damage that is not mended.
  bool can_repair = false;  ///< That damage concerns only local records, and was not tried yet.

  bool has_expired_records = false;  ///< Local retention would drop uploaded records now.
  bool has_waiting_records = false;  ///< An object or a new generation is due.

  bool is_damaged() const { return has_failed_check || has_failed_read; }
  /// Damage keeps backups partial and records local by itself, and may make a renewal impossible.
  bool needs_renewal() const { return is_passed && !is_renewed && !has_failed_check && may_upload; }
  bool needs_upload() const { return may_upload && has_waiting_records; }
  /// Whether the bucket can be relied on for the local records that the table lists.
  bool trusts_objects() const {
    return is_checked && !is_unsure && !needs_renewal() && !is_damaged() && !has_recorded_damage;
  }
};

/// The steps of one turn, in their order. A turn takes each at most once.
enum class UploadStep : uint8_t {
  kNone,
  kTrim,        ///< Removes the rows that a cut has left unconfirmed.
  kRetire,      ///< Empties the table of a topic that has left the bucket.
  kLearnReach,  ///< Reads the backups from before this leadership.
  kRenew,       ///< Lets the local records get new objects.
  kCheck,       ///< Looks for the table's objects.
  kRepair,      ///< Lets damaged objects be uploaded again.
  kDrop,        ///< Deletes local records.
  kUpload,
};

/// The step that follows `last` in a turn, or the first for kNone. Returns kNone if the turn ends.
UploadStep next_step(const UploadFacts& facts, UploadStep last = UploadStep::kNone);

/// Whether a turn would do nothing but check the objects. Such turns are rationed.
bool only_checks(UploadFacts facts);

}  // namespace taffrail::tier
