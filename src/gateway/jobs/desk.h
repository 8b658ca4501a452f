// Hands the jobs of queues to workers over HTTP, and holds their locks between requests.
//
// Each take has a holder to itself: a share consumer that has no locks, and that does not fetch
// again until all jobs of that take have ended. So the brokers see each worker as one session,
// however many workers share a login. No acknowledgement waits behind a long poll, and a last
// attempt, which needs a session without locks, can go to any take.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/record.h"
#include "gateway/jobs/receipts.h"
#include "gateway/shares.h"

namespace taffrail::protocol {
enum class AcknowledgeType : int8_t;
}

namespace taffrail::gateway {

struct Job {
  std::string receipt;
  client::TopicPartition from;
  client::ConsumedRecord record;
  int16_t delivery_count = 0;
  Duration lock;
  /// If it is set, the receipt stands for jobs that exceed the memory, and there is no record. They
  /// stay locked until give_back(), which is the only use of the receipt.
  std::optional<Refusal> too_large = {};
};

class JobDesk {
 public:
  // These count the takes that wait or have unfinished jobs. They are half of the limits on
  // requests, so that long polls cannot keep acknowledgements out.
  static constexpr size_t kTakesMax = 512;
  static constexpr size_t kTakesOfUserMax = 256;
  /// A take ends with the job that reaches this size. If further jobs came, they are released.
  static constexpr size_t kTakeBytesMax = 16_MiB;
  static constexpr Duration kDrainTime = 20_s;

  struct Take {
    CallerPtr caller;
    Shares::User user;
    std::string queue;
    int32_t limit = 1;
    Instant until;
  };
  struct Acknowledgement {
    CallerPtr caller;
    std::string queue;
    std::string receipt;
    protocol::AcknowledgeType type;
    std::optional<Duration> delay = {};  ///< Only for a release.
  };

  /// `runtime` outlives it.
  explicit JobDesk(Runtime& runtime) : runtime_(runtime), receipts_(runtime) {}

  /// Returns as soon as it has a job, and without any at `until`. If `task` is cancelled, its fetch
  /// is broken off. Errors: 429 beyond a limit; 503 after drain(); 401; as
  /// KnownQueue::partitions() and refusal_of_shortage().
  Outcome<std::vector<Job>> take(Task& task, const Take& asked);
  /// Returns when the partition has committed it. Errors: as Receipts::find(); 400 for another
  /// queue; 422 if the cluster cannot delay; 410 if the broker has ended the lock; as refusal_of().
  Outcome<> acknowledge(Task& task, const Acknowledgement& asked);
  /// Releases jobs that no worker has seen, which costs them no attempt.
  void give_back(Task& task, const Take& asked, const std::vector<std::string>& receipts);
  /// The same without waiting.
  void give_back_later(Take asked, std::vector<std::string> receipts);
  /// Hands out no more jobs, and waits up to kDrainTime until those that are running have ended.
  void drain(Task& task);
  /// Drops all locks. Call it after the last request has ended, and before callers are closed.
  void stop(Task& task);

 private:
  using HolderPtr = std::shared_ptr<JobHolder>;

  Outcome<HolderPtr> free_holder(const Take& asked);
  Outcome<> check_format_level(Task& task, JobHolder& holder);
  Outcome<std::vector<Job>> fetch(Task& task, const HolderPtr& holder, const Take& asked);
  void end_job(JobHolder& holder, const std::string& receipt, JobEnd how);
  void expire_jobs(JobHolder& holder);
  void tend(Task& task, const HolderPtr& holder);

  Runtime& runtime_;
  Receipts receipts_;
  std::vector<HolderPtr> holders_;
  bool has_format_level_ = false;
  bool is_draining_ = false;
  Scope scope_;
};

}  // namespace taffrail::gateway
