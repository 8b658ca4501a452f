#include "queue_workers.h"

#include <fmt/core.h>

#include <set>

#include "client/admin/queue_admin.h"
#include "own_client.h"
#include "protocol/messages/incremental_alter_configs.h"

namespace taffrail::bench {
namespace {

using client::AcknowledgeType;

/// Longer than a lock, after which the records of a lost session are delivered again.
constexpr double kStallMax = 60;
constexpr Duration kFetchWait = 500_ms;

}  // namespace

void alter_group(uint16_t port, const std::string& group, const Configs& configs,
                 protocol::AlterConfigOp operation) {
  protocol::IncrementalAlterConfigsRequest request;
  request.resources.push_back({protocol::ConfigResourceType::kGroup, group});
  for (const auto& [name, value] : configs) {
    request.resources[0].configs.push_back({name, operation});
    if (operation == protocol::AlterConfigOp::kSet)
      request.resources[0].configs.back().value = value;
  }
  std::string last = "no broker answered";
  for (const double until = now() + kStallMax; now() < until; sleep_until(now() + 0.05)) {
    const auto answer = Wire(port).ask(request, 1);
    if (!answer || answer->responses.size() != 1) continue;
    const auto& result = answer->responses[0];
    if (result.error_code == protocol::ErrorCode::kNone) return;
    last = fmt::format("{} {}", protocol::error_name(result.error_code),
                       result.error_message.value_or(""));
  }
  die(fmt::format("the configs of group {} could not be changed: {}", group, last));
}

QueueWorkers::QueueWorkers(client::Cluster& cluster, std::string topic, int32_t partitions,
                           Options options)
    : cluster_(cluster),
      topic_(std::move(topic)),
      options_(std::move(options)),
      delivered_(static_cast<size_t>(partitions)) {
  client::ShareConsumerOptions member{topic_, {topic_}, options_.limit, kFetchWait};
  member.on_acknowledged = [this](const client::Acknowledged& outcome) { count(outcome); };
  for (size_t i = 0; i < options_.count; ++i)
    members_.push_back(std::make_unique<client::ShareConsumer>(cluster_, member));
}

void QueueWorkers::join(Task& task) {
  resume();
  await(task, "every worker has an assignment", [this] {
    std::set<client::TopicPartition> assigned;
    for (const auto& member : members_) {
      const std::vector<client::TopicPartition> own = member->assignment();
      if (own.empty()) return false;
      assigned.insert(own.begin(), own.end());
    }
    return assigned.size() == delivered_.size();
  });
}

void QueueWorkers::resume() {
  is_running_ = true;
  for (const auto& member : members_)
    cluster_.runtime().spawn(scope_, "bench/worker",
                             [this, own = member.get()](Task& task) { work(task, *own); });
}

void QueueWorkers::stop(Task& task) {
  is_running_ = false;
  scope_.join(task);
}

void QueueWorkers::pause(Task& task) {
  stop(task);
  (void)cluster_.runtime().sleep_for(task, kFetchWait + 100_ms);
}

void QueueWorkers::work(Task& task, client::ShareConsumer& member) {
  Runtime& runtime = cluster_.runtime();
  while (is_running_) {
    const auto parts = member.poll(task, options_.records_max, runtime.now() + 100_ms);
    if (parts) {
      for (const client::SharedRecords& part : *parts) take(member, part);
      continue;
    }
    last_error_ = parts.error().text();
    (void)runtime.sleep_for(task, 100_ms);
  }
  (void)member.commit(task, runtime.now() + 10_s);  // count() gets the outcomes.
}

void QueueWorkers::take(client::ShareConsumer& member, const client::SharedRecords& part) {
  std::vector<bool>& delivered = delivered_.at(static_cast<size_t>(part.from.partition));
  const int64_t before = counts_.records;
  for (const client::ConsumedRecord& record : part.records) {
    const auto offset = static_cast<size_t>(record.offset.value);
    if (offset >= delivered.size()) delivered.resize(2 * offset + 1);
    if (!delivered[offset]) ++counts_.records;
    delivered[offset] = true;
    if (!options_.handle) continue;
    const bool is_done = options_.handle(part.from.partition, record);
    or_die(member.acknowledge(part, record.offset,
                              is_done ? AcknowledgeType::kAccept : AcknowledgeType::kRelease));
  }
  if (!options_.handle) or_die(member.acknowledge(part, AcknowledgeType::kAccept));
  counts_.deliveries += std::ssize(part.records);
  if (counts_.records != before) counts_.last_record_at = now();
}

void QueueWorkers::count(const client::Acknowledged& outcome) {
  if (!outcome.result) last_error_ = outcome.result.error().text();
  for (const protocol::AcknowledgementBatch& batch : outcome.batches)
    if (batch.acknowledge_types.front() == AcknowledgeType::kAccept)
      (outcome.result ? counts_.accepted : counts_.unconfirmed) +=
          batch.last_offset.value - batch.first_offset.value + 1;
}

void QueueWorkers::await(Task& task, const std::string& what,
                         const std::function<bool()>& is_done) {
  for (const double until = now() + kStallMax; !is_done();
       (void)cluster_.runtime().sleep_for(task, 5_ms))
    if (now() > until)
      die(fmt::format("gave up waiting until {}: {} records delivered, {} accepted; last error: {}",
                      what, counts_.records, counts_.accepted, last_error_));
}

void QueueWorkers::await_records(Task& task, int64_t records) {
  const std::string what = fmt::format("{} records are delivered", records);
  while (counts_.records < records)
    await(task, what, [this, before = counts_.records] { return counts_.records > before; });
}

void QueueWorkers::finish(Task& task, int64_t records) {
  await_records(task, records);
  await(task, "every delivery is acknowledged",
        [this] { return counts_.accepted + counts_.unconfirmed >= counts_.deliveries; });
  await_lag(task, 0);
  if (counts_.records != records)
    die(fmt::format("{} records were delivered, but {} produced", counts_.records, records));
  if (counts_.accepted > records)
    die(fmt::format("{} acceptances were confirmed for {} records", counts_.accepted, records));
}

void QueueWorkers::await_lag(Task& task, int64_t records) {
  Runtime& runtime = cluster_.runtime();
  std::string reported = "nothing";
  for (const double until = now() + kStallMax; now() < until;
       (void)runtime.sleep_for(task, 100_ms)) {
    const auto states = client::QueueAdmin(cluster_).states(task, topic_, runtime.now() + 10_s);
    if (!states) {
      reported = states.error().text();
      continue;
    }
    int64_t lag = 0;
    size_t known = 0;
    for (const auto& [at, state] : *states) {
      if (!state || !state->lag) continue;
      lag += *state->lag;
      ++known;
    }
    if (known == delivered_.size() && lag == records) return;
    reported = fmt::format("{} in {} partitions", lag, known);
  }
  die(fmt::format("{} records should be unfinished, but the brokers report {}", records, reported));
}

void QueueWorkers::leave(Task& task) {
  stop(task);
  Runtime& runtime = cluster_.runtime();
  for (const auto& member : members_)
    runtime.spawn(scope_, "bench/leaver", [&runtime, own = member.get()](Task& leaver) {
      // The session with a broker that was killed may end with an error. The callers check the lag.
      (void)own->leave(leaver, runtime.now() + 10_s);
      own->close(leaver);
    });
  scope_.join(task);
}

}  // namespace taffrail::bench
