#include "node/exchange/queue_requests.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "api/routing/coordinators.h"
#include "api/topic_checks.h"
#include "base/internal_topics.h"
#include "coordinator/kinds.h"
#include "group/service.h"
#include "partition/queues/queues.h"

namespace taffrail {
namespace {

constexpr Duration kQueueCommitTimeout = 4_s;

bool starts_by_policy(const QueueOrderMessage& message) {
  return !message.order.drops && message.order.start == group::QueueStart::kByPolicy;
}

QueueOrder order_for(Partition& partition, QueueHost& host, const QueueOrderMessage& message) {
  QueueOrder order{.kind = message.order.drops ? QueueOrder::Kind::kDrop : QueueOrder::Kind::kOpen,
                   .group = message.group,
                   .coordinator = message.coordinator,
                   .serial = message.order.serial,
                   .start = QueueOrder::Start::kEarliest,
                   .adopts = message.order.adopts};
  if (message.order.start == group::QueueStart::kAtOffset) {
    order.start = QueueOrder::Start::kOffset;
    order.at = message.order.offset.value;
  } else if (message.order.start == group::QueueStart::kPurge) {
    order.start = QueueOrder::Start::kPurge;
    order.at = message.order.offset.value;
  } else if (starts_by_policy(message)) {
    const queue::Config config = host.config_of(message.group);
    if (config.reset == queue::Config::Reset::kLatest) order.start = QueueOrder::Start::kLatest;
    if (config.reset == queue::Config::Reset::kByDuration) {
      order.start = QueueOrder::Start::kTime;
      order.at = partition.clearances().agreed_time().ms - config.reset_age.ms();
    }
  }
  return order;
}

QueueVerdict verdict_on(const QueueError& error) {
  const bool lasts = error.what == QueueFault::kTooMany || error.what == QueueFault::kInvalid;
  return {lasts ? QueueVerdict::Kind::kRefused : QueueVerdict::Kind::kRetry, error.message};
}

QueueVerdict verdict_on(const Fault& fault) {
  const bool has_moved =
      fault.what == PartitionFault::kNotLeader || fault.what == PartitionFault::kDeleted;
  return {has_moved ? QueueVerdict::Kind::kRetry : QueueVerdict::Kind::kRefused, fault.message};
}

QueueVerdict without_replica() {
  return {QueueVerdict::Kind::kRetry, "the broker has no replica of the partition"};
}

// The partition has no queue of the group.
std::optional<group::QueueReport> report_on_missing_queue(Task& task, BrokerContext& broker,
                                                          Partition& partition,
                                                          const QueueQuestion& question) {
  // A deposed leader may have missed the opening.
  if (partition.confirm_leads(task, broker.runtime().now() + 1_s)) return std::nullopt;
  if (partition.queues().describe(question.group)) return std::nullopt;
  group::QueueReport report;
  if (std::ranges::count(partition.queues().refused_groups(), question.group) > 0) {
    report.error_code = protocol::ErrorCode::kPolicyViolation;
    report.error_message = "the partition already serves as many share groups as it may";
  } else if (question.in_detail) {
    report.queue.emplace(protocol::DescribeShareGroupOffsetsResponse::Queue{}).stall_reason =
        queue::stall_name(queue::Stall::kLost);
  }
  return report;
}

}  // namespace

// A queue never goes back to the records that its opening has skipped, and its later leaders trust
// the configs that it was opened with. So an opening needs a clearance, like a deletion.
void obey_queue_orders(Task& task, BrokerContext& broker, QueueHost& host,
                       std::span<const QueueOrderMessage> orders,
                       const std::function<void(size_t, QueueVerdict)>& reply) {
  std::optional<bool> is_cleared;
  std::vector<std::pair<size_t, QueueTicket>> appended;
  for (size_t i = 0; i < orders.size(); ++i) {
    Partition* partition = broker.find_partition(orders[i].partition);
    if (partition != nullptr && partition->is_leader() && !orders[i].order.drops && !is_cleared) {
      is_cleared = partition->clearances().obtain(task).has_value();
      partition = broker.find_partition(orders[i].partition);
    }
    if (partition == nullptr) {
      reply(i, without_replica());
    } else if (!orders[i].order.drops && is_cleared != true) {
      reply(i,
            {QueueVerdict::Kind::kRetry, "the broker does not lead, or its metadata may be old"});
    } else if (const auto done =
                   partition->queues().order(task, order_for(*partition, host, orders[i]))) {
      appended.emplace_back(i, done->ticket);
    } else {
      reply(i, verdict_on(done.error()));
    }
  }
  const Instant deadline = broker.runtime().now() + kQueueCommitTimeout;
  for (const auto& [i, ticket] : appended) {
    Partition* partition = broker.find_partition(orders[i].partition);
    if (partition == nullptr) {
      reply(i, without_replica());
      continue;
    }
    const Queued<> committed = partition->queues().wait(task, ticket, deadline);
    reply(i,
          committed ? QueueVerdict{QueueVerdict::Kind::kCommitted} : verdict_on(committed.error()));
  }
}

std::optional<group::QueueReport> report_on_queue(Task& task, BrokerContext& broker,
                                                  const QueueQuestion& question) {
  Partition* partition = broker.find_partition(question.partition);
  if (partition == nullptr) return std::nullopt;
  const std::shared_ptr<void> held = partition->hold();
  const Queued<QueueDescription> found = partition->queues().describe(question.group);
  if (!found && found.error().what == QueueFault::kNotOpen)
    return report_on_missing_queue(task, broker, *partition, question);
  if (!found) return std::nullopt;
  group::QueueReport report{.leader_epoch = static_cast<int32_t>(partition->epoch().value)};
  if (found->stall != queue::Stall::kLost) {
    report.start_offset = found->start;
    report.lag = found->lag;
  }
  if (!question.in_detail) return report;
  auto& counts = report.queue.emplace(protocol::DescribeShareGroupOffsetsResponse::Queue{});
  counts.locked_records = found->locked;
  counts.waiting_records = found->waiting;
  counts.dying_records = found->dying;
  counts.new_records = found->lag - found->locked - found->waiting - found->dying;
  if (found->stall != queue::Stall::kNone) {
    counts.stall_reason = queue::stall_name(found->stall);
    report.error_message = found->why;
  }
  if (report.lag > 0)
    if (const auto age = partition->queues().oldest_age(task, question.group))
      counts.oldest_age_ms = age->ms();
  return report;
}

QueueVerdict append_dead_letters(Task& task, BrokerContext& broker,
                                 const DeadLettersMessage& letters) {
  Partition* partition = broker.find_partition(letters.partition);
  if (partition == nullptr) return without_replica();
  if (is_internal_topic(partition->topic_name()))
    return {QueueVerdict::Kind::kRefused, "an internal topic takes no dead letters"};
  if (broker.topic_checks().is_reported_deleted(letters.partition.topic))
    return {QueueVerdict::Kind::kRefused, "the topic was deleted"};
  const Instant deadline = broker.runtime().now() + kQueueCommitTimeout;
  // An append writes into the batch, and a sender on this broker still refers to it.
  auto begun = partition->begin_append(Slice(letters.batch.view()), Acks::kAll, true);
  if (const auto* pending = std::get_if<std::shared_ptr<PendingAppend>>(&begun)) {
    if (!(*pending)->done.wait(task, deadline))
      return {QueueVerdict::Kind::kRefused, "the batch was not checked within the timeout"};
    begun = Faulty<Appended>(*(*pending)->result);
    partition = broker.find_partition(letters.partition);
    if (partition == nullptr) return without_replica();
  }
  Faulty<Appended>& appended = std::get<Faulty<Appended>>(begun);
  if (!appended) return verdict_on(appended.error());
  appended->cacheable = false;
  const auto fault = partition->wait_acknowledged(task, *appended, Acks::kAll, deadline);
  return fault ? verdict_on(*fault) : QueueVerdict{QueueVerdict::Kind::kCommitted};
}

// The committed table decides, because a drop that is only appended may yet be undone.
std::vector<QueueVerdict> answer_censuses(Task& task, BrokerContext& broker,
                                          const PartitionKey& coordinator,
                                          std::span<const QueueCensus> censuses) {
  const auto for_all = [&](QueueVerdict verdict) { return std::vector(censuses.size(), verdict); };
  const QueueVerdict not_ready{QueueVerdict::Kind::kRetry, "its coordinator is not ready"};
  group::Service* service = broker.coordinators().find<group::Service>(coordinator);
  if (service == nullptr || service->coordinator() == nullptr) return for_all(not_ready);
  std::vector<QueueVerdict> verdicts = for_all({QueueVerdict::Kind::kCommitted});
  // A group may await a topic by its name, which this broker must therefore know.
  std::vector<group::Topic> topics(censuses.size());
  std::set<std::string> names;
  for (size_t i = 0; i < censuses.size(); ++i) {
    const TopicRecord* topic = broker.controller().image().find_topic(censuses[i].partition.topic);
    if (topic == nullptr)
      verdicts[i] = not_ready;
    else
      topics[i] = {topic->id, *names.insert(topic->name).first};
  }
  const auto is_asked = [&](const auto& topic) { return names.contains(topic.topic_name); };
  for (const auto& [id, state] : service->table().shares()) {
    if (!state.queues || (state.queues->awaited_topics.empty() &&
                          std::ranges::none_of(state.queues->initialized_topics, is_asked) &&
                          std::ranges::none_of(state.queues->initializing_topics, is_asked)))
      continue;
    const group::ShareQueues queues(state.queues);
    // A reset that is still on its way may need older records than the queue that it replaces.
    const auto orders = queues.orders();
    for (size_t i = 0; i < censuses.size(); ++i)
      if ((queues.reads(censuses[i].partition) || queues.awaits(topics[i])) &&
          (orders.contains(censuses[i].partition) ||
           std::ranges::count(censuses[i].groups, queue::group_hash(id)) == 0))
        verdicts[i] = {QueueVerdict::Kind::kRefused,
                       fmt::format("the queue of its group {} is not open, or is being reset; see "
                                   "`taffrail queue show`",
                                   escaped(id))};
  }
  // A deposed coordinator may have missed a group.
  return service->confirm(task, broker.runtime().now() + 1_s) ? verdicts : for_all(not_ready);
}

QueueVerdict mark_queue_used(Task& task, BrokerContext& broker, const QueueUse& use) {
  const QueueVerdict not_ready{QueueVerdict::Kind::kRetry, "its coordinator is not ready"};
  const auto find = [&] { return broker.coordinators().find<group::Service>(use.coordinator); };
  const TopicRecord* topic = broker.controller().image().find_topic(use.partition.topic);
  if (find() == nullptr || topic == nullptr || topic->mirror.since < use.mirror_since)
    return not_ready;
  const std::vector<group::QueueReset> mark{
      {.topic = {topic->id, topic->name, static_cast<int32_t>(topic->partitions.size())},
       .partition = use.partition.partition,
       .mode = group::QueueReset::Mode::kComplete,
       .mirror_since = use.mirror_since}};
  const Result<group::Answer> answer =
      handlers::ask_coordinator(*find(), &group::Service::reset_queues, int16_t{0}, use.group, mark)
          ->take(task, broker.runtime().now() + kQueueCommitTimeout);
  if (!answer || group::error_in(*answer) != protocol::ErrorCode::kNone) return not_ready;
  // A deposed coordinator may have a mark that its successor has removed.
  if (find() == nullptr || find()->coordinator() == nullptr ||
      !find()->confirm(task, broker.runtime().now() + 1_s))
    return not_ready;
  return {QueueVerdict::Kind::kCommitted};
}

}  // namespace taffrail
