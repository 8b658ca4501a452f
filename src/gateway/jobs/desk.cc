#include "gateway/jobs/desk.h"

#include <fmt/core.h>

#include <algorithm>

#include "client/share/consumer.h"
#include "gateway/jobs/known_queue.h"
#include "gateway/memory.h"
#include "gateway/records/brokers.h"
#include "protocol/messages/unseen_release.h"

namespace taffrail::gateway {

struct JobHolder {
  struct Held {
    client::SharedRecords partition;  ///< It has no records.
    Offset offset;                    ///< It is kNoOffset for Job::too_large.
    /// It counts from the broker's response, so the lock has surely ended by then.
    Instant expires_at;
  };

  static constexpr Duration kBrokerTime = 10_s;
  static constexpr Duration kIdleTime = 30_s;
  static constexpr Duration kCheckInterval = 1_s;

  JobHolder(std::shared_ptr<KnownQueue> its_queue, Caller taker)
      : queue(std::move(its_queue)),
        caller(std::move(taker)),
        consumer(queue->cluster(), {.group = queue->name(),
                                    .topics = {},
                                    .max_bytes = 1 << 20,
                                    .held_bytes_max = JobDesk::kTakeBytesMax,
                                    .request_timeout = kBrokerTime,
                                    .connection = caller.lasting_options().connection}) {
    queue->enter();
  }

  bool is_free() const { return jobs.empty() && !in_use.is_held() && waiting == 0; }
  void retire() {
    is_retired = true;
    changed.notify_all();
  }

  const std::shared_ptr<KnownQueue> queue;
  Caller caller;  ///< The login of its sessions, which only requests about its own jobs change.
  client::ShareConsumer consumer;
  Shares::User user;
  std::map<std::string, Held> jobs;  ///< By receipt.
  Instant used_at;
  /// It is closed once it is free, because its session may have a fetch or a lock of no worker.
  bool is_retired = false;
  Mutex in_use;        ///< It is held across each use of the consumer, and keeps `jobs` unchanged.
  size_t waiting = 0;  ///< The acknowledgements that wait for `in_use`. No take may overtake them.
  WaitQueue changed;
};

namespace {

Result<> acknowledge_at_broker(Task& task, client::ShareConsumer& consumer,
                               const JobHolder::Held& job, const JobDesk::Acknowledgement& asked) {
  // The consumer has already noted the release of jobs that are too large. Its request timeout
  // bounds the waits.
  if (job.offset != kNoOffset)
    TRY(asked.delay
            ? consumer.release(task, job.partition, job.offset, *asked.delay, Instant::never())
            : consumer.acknowledge(job.partition, job.offset, asked.type));
  const auto results = TRY(consumer.commit(task, Instant::never()));
  for (const auto& [at, result] : results) TRY(result);
  return {};
}

// A session ends with its connection, so no failure is worth a retry.
Refusal refusal_of_acknowledgement(const Error& error) {
  if (error.code == Errc::kRefused) return refusal_of(error);
  return {410,
          fmt::format(
              "The broker has not confirmed the request, so the job may be delivered again: {}.",
              error.message)};
}

JobEnd job_end_by(protocol::AcknowledgeType type) {
  if (type == protocol::AcknowledgeType::kAccept) return JobEnd::kAccepted;
  return type == protocol::AcknowledgeType::kRelease ? JobEnd::kReleased : JobEnd::kRejected;
}

}  // namespace

Outcome<JobDesk::HolderPtr> JobDesk::free_holder(const Take& asked) {
  size_t of_user = 0;
  std::shared_ptr<KnownQueue> queue;
  HolderPtr fitting;
  HolderPtr spare;
  for (const HolderPtr& holder : holders_) {
    const bool fits = holder->queue->caller()->has_credentials_of(*asked.caller) &&
                      !holder->queue->has_changed_login() && holder->queue->name() == asked.queue;
    if (fits) queue = holder->queue;
    if (!holder->is_free())
      of_user += holder->user == asked.user ? 1 : 0;
    else if (fits && !holder->is_retired)
      fitting = holder;
    else if (spare == nullptr)
      spare = holder;
  }
  const bool is_full = fitting == nullptr && holders_.size() >= kTakesMax;
  if (of_user >= kTakesOfUserMax || (is_full && spare == nullptr))
    return refuse(
        429,
        fmt::format("A gateway serves at most {} takes that wait or have unfinished jobs, and {} "
                    "for one caller. Finish jobs, take several at a time, or use more gateways.",
                    kTakesMax, kTakesOfUserMax));
  if (fitting != nullptr) return fitting;
  if (is_full) {
    spare->retire();
    std::erase(holders_, spare);
  }
  if (queue == nullptr) queue = std::make_shared<KnownQueue>(*asked.caller, asked.queue);
  HolderPtr holder =
      holders_.emplace_back(std::make_shared<JobHolder>(std::move(queue), *asked.caller));
  runtime_.spawn(scope_, "gateway/job-holder", [this, holder](Task& task) { tend(task, holder); });
  return holder;
}

Outcome<std::vector<Job>> JobDesk::take(Task& task, const Take& asked) {
  for (;;) {
    const HolderPtr holder = TRY(free_holder(asked));
    const Mutex::Lock use = TRY(from_brokers(holder->in_use.lock(task)));
    holder->user = asked.user;
    Outcome<std::vector<Job>> jobs = fetch(task, holder, asked);
    holder->used_at = runtime_.now();
    // After a shortage, the session knows which partitions to pause, and whose turn it is.
    if (!jobs && jobs.error().code != 503) holder->retire();
    // Another login may see other topics, so a take without jobs starts again with its own.
    if ((jobs && !jobs->empty()) || !holder->queue->has_changed_login()) return jobs;
  }
}

// An older broker would count a job that the gateway gives back unseen as a failed attempt. The
// level that brought such releases also brought delays, and it never falls.
Outcome<> JobDesk::check_format_level(Task& task, JobHolder& holder) {
  if (has_format_level_) return {};
  const Result<> checked =
      holder.consumer.check_delay(task, Duration(), runtime_.now() + JobHolder::kBrokerTime);
  if (!checked && checked.error().code == Errc::kUnsupported)
    return refuse(503, "Jobs over HTTP need taffrail.version 5. Finish upgrading the brokers.");
  TRY(from_brokers(checked));
  has_format_level_ = true;
  return {};
}

Outcome<std::vector<Job>> JobDesk::fetch(Task& task, const HolderPtr& holder, const Take& asked) {
  Result<std::vector<client::SharedRecords>> taken;
  do {
    if (is_draining_) return refuse(503, "The gateway is stopping. Try again later.");
    const auto partitions = TRY(holder->queue->partitions(task));
    TRY(check_format_level(task, *holder));
    if (asked.caller->has_ended()) return refuse(401, "The brokers no longer accept this login.");
    if (task.cancelled()) return refuse(rest::kRetriable, "The request was cancelled.");
    if (holder->queue->has_changed_login()) return std::vector<Job>();
    const Instant until = std::min(asked.until, runtime_.now() + JobHolder::kCheckInterval);
    taken = holder->consumer.take(task, partitions, asked.limit, until);
    if (!taken && taken.error().cause != Cause::kMemoryLimit)
      return std::unexpected(refusal_of(taken.error()));
  } while ((taken ? taken->empty() : taken.error().code == Errc::kBusy) &&
           runtime_.now() < asked.until && !holder->queue->has_changed_login());
  if (!taken && taken.error().code == Errc::kBusy)
    return std::unexpected(refusal_of_shortage(taken.error()));
  const Duration lock = holder->consumer.lock_duration();
  std::vector<Job> jobs;
  if (!taken) {
    // A response that was dropped has not reported the duration of its locks.
    Job& job = jobs.emplace_back();
    job.receipt = receipts_.issue(asked.caller, holder);
    job.too_large = refusal_of_shortage(taken.error());
    holder->jobs.emplace(
        job.receipt,
        JobHolder::Held{{}, kNoOffset, runtime_.now() + std::max(lock, JobHolder::kIdleTime)});
    return jobs;
  }
  for (client::SharedRecords& part : *taken) {
    std::vector<client::ConsumedRecord> records = std::exchange(part.records, {});
    const std::vector<int16_t> counts = std::exchange(part.delivery_counts, {});
    for (size_t i = 0; i < records.size(); ++i) {
      std::string receipt = receipts_.issue(asked.caller, holder);
      holder->jobs.emplace(receipt,
                           JobHolder::Held{part, records[i].offset, runtime_.now() + lock});
      jobs.push_back({std::move(receipt), part.from, std::move(records[i]), counts[i], lock});
    }
  }
  return jobs;
}

Outcome<> JobDesk::acknowledge(Task& task, const Acknowledgement& asked) {
  const HolderPtr holder = TRY(receipts_.find(asked.caller, asked.receipt));
  if (holder->queue->name() != asked.queue)
    return refuse(400, fmt::format("The receipt is from queue {}.", holder->queue->name()));
  ++holder->waiting;
  const Result<Mutex::Lock> use = holder->in_use.lock(task);
  --holder->waiting;
  if (!use) return std::unexpected(refusal_of(use.error()));
  expire_jobs(*holder);
  TRY(receipts_.find(asked.caller, asked.receipt));
  holder->caller.continue_as(*asked.caller);
  holder->queue->continue_as(*asked.caller);
  client::ShareConsumer& consumer = holder->consumer;
  if (asked.delay) {
    const Result<> possible =
        consumer.check_delay(task, *asked.delay, runtime_.now() + JobHolder::kBrokerTime);
    if (!possible && possible.error().code == Errc::kUnsupported)
      return refuse(422, fmt::format("The job was not released: {}.", possible.error().message));
    TRY(from_brokers(possible));
  }
  JobHolder::Held& job = holder->jobs.at(asked.receipt);
  const Result<> done = acknowledge_at_broker(task, consumer, job, asked);
  holder->used_at = runtime_.now();
  // A queue may forbid renewals, so a job whose renewal was refused can still be settled.
  if (asked.type != protocol::AcknowledgeType::kRenew)
    end_job(*holder, asked.receipt, done ? job_end_by(asked.type) : JobEnd::kLost);
  else if (done)
    job.expires_at = runtime_.now() + consumer.lock_duration();
  return as_outcome(done, refusal_of_acknowledgement);
}

void JobDesk::give_back(Task& task, const Take& asked, const std::vector<std::string>& receipts) {
  for (const std::string& receipt : receipts)
    (void)acknowledge(task, {asked.caller, asked.queue, receipt,
                             protocol::AcknowledgeType::kRelease, 1_ms * protocol::kUnseenRelease});
}

void JobDesk::give_back_later(Take asked, std::vector<std::string> receipts) {
  runtime_.spawn(scope_, "gateway/unsent-jobs",
                 [this, of = std::move(asked), unsent = std::move(receipts)](Task& task) {
                   give_back(task, of, unsent);
                 });
}

void JobDesk::end_job(JobHolder& holder, const std::string& receipt, JobEnd how) {
  receipts_.end(receipt, how);
  holder.jobs.erase(holder.jobs.find(receipt));
  if (how == JobEnd::kExpired || how == JobEnd::kLost) holder.retire();
}

void JobDesk::expire_jobs(JobHolder& holder) {
  for (auto next = holder.jobs.begin(); next != holder.jobs.end();) {
    const auto& [receipt, job] = *next++;
    if (job.expires_at <= runtime_.now()) end_job(holder, receipt, JobEnd::kExpired);
  }
}

// The holder disconnects instead of leaving. Its workers may still run, and a queue with order per
// key then keeps their locks until they expire.
void JobDesk::tend(Task& task, const HolderPtr& holder) {
  for (;; (void)holder->changed.wait(task, runtime_.now() + JobHolder::kCheckInterval)) {
    if (holder->in_use.is_held()) continue;
    expire_jobs(*holder);
    if (task.cancelled() || holder->caller.is_gone()) break;
    const bool is_idle = runtime_.now() >= holder->used_at + JobHolder::kIdleTime;
    const bool is_spent = holder->is_retired || holder->queue->has_changed_login();
    if (holder->jobs.empty() && (is_spent || is_idle)) break;
  }
  while (!holder->jobs.empty()) end_job(*holder, holder->jobs.begin()->first, JobEnd::kLost);
  std::erase(holders_, holder);
  holder->consumer.close(task);
  holder->queue->leave(task);
}

void JobDesk::drain(Task& task) {
  constexpr Duration kPause = 100_ms;
  is_draining_ = true;
  const Instant deadline = runtime_.now() + kDrainTime;
  const auto is_drained = [this] { return std::ranges::all_of(holders_, &JobHolder::is_free); };
  if (is_drained()) return;
  while (!is_drained() && runtime_.now() < deadline)
    if (!runtime_.sleep_for(task, kPause)) return;
  (void)runtime_.sleep_for(task, kPause);  // The last response has yet to be sent.
}

void JobDesk::stop(Task& task) {
  scope_.cancel();
  scope_.join(task);
}

}  // namespace taffrail::gateway
