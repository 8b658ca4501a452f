// The parts of a shard's service, and what they share.
#pragma once

#include <memory>
#include <string>

#include "controller/tier/messages.h"
#include "net/s3/client.h"
#include "partition/tier/tiering.h"
#include "runtime/sync.h"
#include "tier/service.h"

namespace taffrail::tier {

/// A shard's uploader lists at most so many findings of each kind.
inline constexpr size_t kFindingsOfShardMax = 20;

/// A store accepts a signed request for 15 minutes, so a PUT or a DELETE may land that late.
inline constexpr Duration kLateRequestMax = 20_min;

/// What a partition reports while its owner keeps it out of the bucket.
inline constexpr const char* kFrozenText = "remote.log.copy.disable has stopped its uploads";

class Part {
 public:
  virtual ~Part() = default;
  /// The metadata, or a partition's leadership or role, has changed. Neither waits.
  virtual void on_applied() {}
  virtual void on_partition(Partition& /*partition*/) {}
  /// Serves the actions that tier/actions.cc gives to this part.
  virtual Result<TierReply> serve(Task& /*task*/, const TierRequest& /*request*/,
                                  Instant /*deadline*/) {
    return fail(Errc::kInvalid, "the action is unknown");
  }
  /// Adds what it knows to an answer to kReport.
  virtual void report(TierReply& /*reply*/) const {}
  virtual void count(TierFigures& /*figures*/) const {}
  virtual void stop(Task& task) = 0;
};

class Buckets : public Part {
 public:
  /// A source's bucket, or without a name this node's. Nothing proves which bucket that is.
  virtual Result<std::shared_ptr<s3::Bucket>> open(Task& task, const std::string& source) = 0;
  /// This node's bucket, if its settings are the pinned ones and the marker was read at or after
  /// `since`. Concurrent callers share one read.
  virtual Result<std::shared_ptr<s3::Bucket>> own(Task& task, Instant since, Instant deadline) = 0;
  /// A client of this node's bucket that shares no connection with the others.
  virtual Result<std::shared_ptr<s3::Client>> another_client() = 0;
  /// Pins the archive and writes its marker, unless that is done. For group 0's leader in `term`.
  virtual Result<ArchiveRecord> establish(Task& task, Term term, Instant deadline) = 0;
};

class Cold : public Part, public ColdReads {};

/// It outlives its parts.
class Shard {
 public:
  virtual ~Shard() = default;
  static Shard& of(BrokerContext& broker);
  /// Starts the parts if they do not run yet. Errors: kUnavailable while the node starts or stops.
  virtual Result<> start() = 0;
  virtual BrokerContext& broker() = 0;
  virtual Buckets& buckets() = 0;
  virtual Cold& cold() = 0;
  virtual Part& uploader() = 0;
  virtual Part& backups() = 0;
  virtual Part& restorer() = 0;
  /// Calls Part::report() of all parts.
  virtual void report(TierReply& reply) const = 0;
  /// It is held while a restore begins, and while a line is purged.
  virtual Mutex& restore_gate() = 0;
  /// These work on this shard, by way of shard 0.
  virtual const Files& files() = 0;
  /// Takes bytes of the uploads' half of the memory while the result lives. More than that half is
  /// granted when nothing else is. Errors: kCancelled.
  virtual Result<std::shared_ptr<void>> reserve(Task& task, ByteCount bytes) = 0;
  /// Sends a brokers' action to the live nodes at once, and joins the lists of all their shards. A
  /// partition appears once, by its highest term. A failed node leaves only a finding.
  virtual TierReply ask_all(Task& task, const TierRequest& request) = 0;
};

std::unique_ptr<Buckets> make_buckets(Shard& shard);
std::unique_ptr<Part> make_uploader(Shard& shard);
std::unique_ptr<Cold> make_cold(Shard& shard);
std::unique_ptr<Part> make_backups(Shard& shard);
std::unique_ptr<Part> make_restorer(Shard& shard);
std::unique_ptr<Part> make_self_check(Shard& shard);
std::unique_ptr<Part> make_relay(Shard& shard);

/// Whether the topic belongs in the bucket, by its effective configs.
bool is_uploaded(const ClusterImage& image, const TopicRecord& topic);
/// The offsets and the applied table of a partition that is led here.
TierPartition describe_partition(const Partition& partition);

}  // namespace taffrail::tier
