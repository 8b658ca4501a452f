#include "pipe/membership.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "client/admin/txn_admin.h"
#include "client/producer/transactional_producer.h"
#include "pipe/errors.h"

namespace taffrail::pipe {
namespace {

const NoteKind kNotePipeAbort("pipe.abort");

}  // namespace

std::string transactional_id_prefix(const std::string& group) { return group + "/"; }

Membership::Membership(client::Cluster& cluster, const Options& options)
    : cluster_(cluster),
      runtime_(cluster.runtime()),
      options_(options),
      member_(cluster,
              {.group = options.group,
               .topics = {options.input},
               .instance = options.instance,
               .session_timeout = options.session_timeout,
               .rebalance_timeout = options.request_timeout * 3,
               .heartbeat_interval = std::min<Duration>(options.session_timeout / 5, 1_s),
               .request_timeout = options.request_timeout},
              this) {
  runtime_.spawn(scope_, "pipe/aborts", [this](Task& task) { run_aborts(task); });
}

void Membership::close(Task& task) {
  scope_.cancel();
  scope_.join(task);
  (void)member_.leave(task, runtime_.now() + 2_s);
  member_.close(task);
}

Result<bool> Membership::stay_joined(Task& task) {
  is_joining_ = true;
  Result<> joined = member_.stay_joined(task);
  // A static member inherits its predecessor's assignment, even if it subscribes to another topic.
  if (joined && std::exchange(has_other_topic_, false)) {
    rejoin();
    joined = member_.stay_joined(task);
  }
  is_joining_ = false;
  TRY(Result<>(joined));
  return std::exchange(is_assigned_anew_, false);
}

// A member joins again after any change of its subscription.
void Membership::rejoin() {
  member_.subscribe({});
  member_.subscribe({options_.input});
}

std::string Membership::trouble() const {
  if (!is_joining_) return {};
  if (member_.trouble()) return explain_wait(*member_.trouble(), "group " + options_.group);
  return fmt::format(
      "the members of group {} have not all joined, or a transaction of a former "
      "member has not ended",
      options_.group);
}

// The join goes on to wait for pending offsets, so another fiber has to abort their transaction.
void Membership::on_assigned(const client::GroupPlace& place,
                             const std::vector<client::TopicPartition>& partitions) {
  place_ = place;
  partitions_.clear();
  for (const client::TopicPartition& at : partitions)
    if (at.topic == options_.input && at.partition >= 0) partitions_.push_back(at.partition);
  std::ranges::sort(partitions_);
  has_other_topic_ = partitions_.size() < partitions.size();
  ++assignments_;
  is_assigned_anew_ = true;
  to_abort_.assign(partitions_.begin(), partitions_.end());
  changed_.notify_all();
}

// A topic's name has no slash, so the ids of different groups and topics differ.
std::string Membership::id_of(int32_t partition) const {
  return fmt::format("{}{}/{}", transactional_id_prefix(options_.group), options_.input, partition);
}

Result<std::string> Membership::transactional_id(Task& task) {
  const Instant deadline = runtime_.now() + options_.request_timeout;
  const std::string id = id_of(partitions_.front());
  while (!to_abort_.empty() && to_abort_.front() == partitions_.front())
    if (const Result<> woken = changed_.wait(task, deadline); !woken)
      return fail(woken.error().code, "the coordinator of transactional id " + id + " is silent");
  return id;
}

void Membership::run_aborts(Task& task) {
  client::Backoff pause = cluster_.backoff();
  while (!task.cancelled()) {
    if (to_abort_.empty()) {
      (void)changed_.wait(task);
      continue;
    }
    const uint64_t assignment = assignments_;
    const Result<> ended = abort_if_open(task, id_of(to_abort_.front()));
    if (assignment != assignments_) continue;
    // The pipe meets a missing right again with its own id, and reports it then.
    if (ended || ended.error().code == Errc::kNotFound || ended.error().code == Errc::kInvalid ||
        is_final(ended.error())) {
      to_abort_.pop_front();
      changed_.notify_all();
      pause.reset();
    } else {
      (void)runtime_.sleep_for(task, pause.next());
    }
  }
}

Result<> Membership::abort_if_open(Task& task, const std::string& id) {
  const uint64_t assignment = assignments_;
  const Instant deadline = runtime_.now() + options_.request_timeout;
  const client::TxnDescription found = TRY(client::TxnAdmin(cluster_).describe(task, id, deadline));
  if (found.state != "Ongoing" || assignment != assignments_) return {};
  runtime_.note(kNotePipeAbort, [&](Note& note) {
    note.says("aborts the transaction that a former owner of {} left open", id)
        .about(subject::transactional_id(id))
        .about(subject::group(options_.group));
  });
  client::TransactionalProducer successor(cluster_, {.id = id});
  const Result<> aborted = successor.init(task, deadline);
  successor.close(task);
  return aborted;
}

}  // namespace taffrail::pipe
