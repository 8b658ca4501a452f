#include "sim/kafka/workloads/clerk.h"

#include <algorithm>

#include "base/internal_topics.h"
#include "client/admin/queue_admin.h"
#include "client/producer/producer.h"
#include "client/share/consumer.h"
#include "sim/kafka/audit/audit.h"
#include "sim/kafka/checkers/loss_judge.h"
#include "sim/kafka/queues/queue_options.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/workloads/ledger_client.h"

namespace taffrail::sim {
namespace {

class Clerk : public LedgerClient {
 public:
  Clerk(SimCluster& cluster, const LossJudge& losses, client::NewTopic topic, Duration length)
      : LedgerClient(cluster, losses, "clerk", kFirstClerkStream, length),
        topic_(std::move(topic)) {}

  void start() override {
    spawn("clerk/writer", [this](Client& c) {
      while (rest(c, 100_ms)) (void)write(c, /*is_last=*/false);
    });
  }

 protected:
  Result<> write(Client& c, bool is_last);

  const client::TopicPartition at_{kJobsTopic, 0};

 private:
  Result<> write_one(Client& c, client::Producer& producer);

  const client::NewTopic topic_;
  int64_t next_number_ = 0;
};

Result<> Clerk::write(Client& c, bool is_last) {
  TRY(ensure_topic(c, topic_));
  client::Producer producer(
      c.view,
      {.linger = {}, .request_timeout = 2_s, .delivery_timeout = 2_s, .create_topics = false});
  Result<> done;
  for (int step = 0; done && (is_last ? step < 4 : rest(c, 40_ms)); ++step)
    done = write_one(c, producer);
  producer.close(c.task);
  return done;
}

// A few keys change all the time. The others change rarely, so that compacted files keep them.
Result<> Clerk::write_one(Client& c, client::Producer& producer) {
  const uint64_t keys = c.draws.hits(1, 2, "a hot key") ? 2 : 30;
  const std::string key = std::to_string(c.draws.draw(keys, "key"));
  const auto sent =
      TRY(producer.send(c.task, at_.topic, 0, {key, text_of(next_number_++)}, 0, c.in(2_s)));
  TRY(sent.wait(c.task, c.in(3_s)));
  return {};
}

class TableClerk final : public Clerk {
 public:
  using Clerk::Clerk;
  std::optional<Violation> finish() override {
    if (losses_.has_lost(at_.topic)) ++reached_["tables judged after a loss"];
    return finish_with([this](Client& c) { return write(c, /*is_last=*/true); },
                       [this](Client& c) { return read_all(c, at_); });
  }
};

class QueueClerk final : public Clerk {
 public:
  QueueClerk(SimCluster& cluster, const LossJudge& losses, Audit& audit, client::NewTopic topic,
             Duration length)
      : Clerk(cluster, losses, std::move(topic), length), audit_(audit) {}
  void start() override {
    Clerk::start();
    spawn("clerk/worker", [this](Client& c) {
      while (rest(c, 100_ms)) (void)work(c, [&](int) { return rest(c, 60_ms); });
    });
  }
  std::optional<Violation> finish() override {
    return finish_with([this](Client& c) { return write(c, /*is_last=*/true); },
                       [this](Client& c) { return drain(c); });
  }

 private:
  Result<> work(Client& c, const std::function<bool(int)>& goes_on);
  Result<> take_jobs(Client& c, client::ShareConsumer& worker);
  void note_delivery(const client::ConsumedRecord& job);
  Result<> drain(Client& c);
  Result<client::QueueState> state(Client& c) const;
  Result<> reset(Client& c);

  Audit& audit_;
  std::set<std::string> delivered_;
  /// The jobs whose acceptance was confirmed, with the count of losses before that.
  std::map<std::string, uint64_t> finished_;
};

Result<> QueueClerk::work(Client& c, const std::function<bool(int)>& goes_on) {
  client::ShareConsumer worker(
      c.view, {.group = name_, .topics = {at_.topic}, .wait_max = 100_ms, .request_timeout = 2_s});
  Result<> done;
  for (int polls = 0; done && goes_on(polls); ++polls) done = take_jobs(c, worker);
  (void)worker.leave(c.task, c.in(1_s));
  worker.close(c.task);
  return done;
}

Result<> QueueClerk::take_jobs(Client& c, client::ShareConsumer& worker) {
  const std::vector<client::SharedRecords> parts = TRY(worker.poll(c.task, 50, c.in(300_ms)));
  for (const client::SharedRecords& part : parts) {
    for (const client::ConsumedRecord& job : part.records) note_delivery(job);
    const uint64_t lost = losses_.count();
    if (!worker.acknowledge(part, client::AcknowledgeType::kAccept)) continue;
    const auto results = TRY(worker.commit(c.task, c.in(2_s)));
    if (!results.contains(at_) || !results.at(at_)) continue;
    for (const client::ConsumedRecord& job : part.records) finished_[job.value.value_or("")] = lost;
  }
  return {};
}

// A coordinator that has lost its order opens the queue again, at a time that the clerk cannot see.
void QueueClerk::note_delivery(const client::ConsumedRecord& job) {
  const std::string value = job.value.value_or("");
  delivered_.insert(value);
  const auto finished = finished_.find(value);
  if (finished == finished_.end() || finished->second != losses_.count() ||
      losses_.has_lost(kOffsetsTopic))
    return;
  blame(violated("I-Q2 acceptance is final",
                 "{} at offset {} of {} was accepted, and is delivered again", value,
                 job.offset.value, at_.text())
            .about(subject::offsets(at_.text(), job.offset.value, job.offset.value)));
}

Result<client::QueueState> QueueClerk::state(Client& c) const {
  const client::QueueStates all = TRY(client::QueueAdmin(c.view).states(c.task, name_, c.in(8_s)));
  if (!all.contains(at_)) return fail(Errc::kNotFound, "the group has no queue");
  return all.at(at_);
}

Result<> QueueClerk::reset(Client& c) {
  if (!losses_.has_lost(at_.topic) && !losses_.has_lost(kOffsetsTopic))
    blame(violated("lost-queue",
                   "the queue of {} counts as lost, but all its entries are on a disk", at_.text())
              .about(subject::group(name_)));
  finished_.clear();
  ++reached_["lost queues reset"];
  return client::QueueAdmin(c.view).set_offsets(c.task, name_, {{at_, Offset(0)}}, c.in(8_s));
}

Result<> QueueClerk::drain(Client& c) {
  if (const auto before = state(c);
      before && before->counts && before->counts->stall_reason == "lost")
    TRY(reset(c));
  const Offset end = TRY(client::Admin(c.view).offsets(c.task, at_, c.in(2_s))).end;
  TRY(work(c, [](int polls) { return polls < 6; }));
  const client::QueueState after = TRY(state(c));
  if (after.lag != 0)
    return fail(Errc::kUnavailable, fmt::format("the queue has a lag of {}: {}",
                                                after.lag.value_or(-1), after.explanation));
  const Ledger* log = audit_.evidence().find({}, id_of_topic(at_.topic), 0);
  if (log == nullptr) return fail(Errc::kNotFound, "the topic is gone");
  for (const LedgerRecord& job : log->between(Offset(0), end))
    if (!log->batches[job.batch].is_lost && !delivered_.contains(job.value.value_or("")))
      blame(violated("I-Q1 all finish", "{} at offset {} of {} was never delivered",
                     job.value.value_or(""), job.offset.value, at_.text())
                .about(subject::offsets(at_.text(), job.offset.value, job.offset.value)));
  if (losses_.count() > 0) ++reached_["queues judged after a loss"];
  return {};
}

}  // namespace

std::unique_ptr<Activity> make_clerk(SimCluster& cluster, const LossJudge& losses, Audit& audit,
                                     ClerkWork work, int16_t replicas, Duration length) {
  client::NewTopic topic{kJobsTopic, 1, replicas};
  if (work == ClerkWork::kQueue)
    return std::make_unique<QueueClerk>(cluster, losses, audit, std::move(topic), length);
  topic.configs = {
      {"cleanup.policy", "compact"}, {"min.cleanable.dirty.ratio", "0.1"}, {"segment.ms", "100"}};
  return std::make_unique<TableClerk>(cluster, losses, std::move(topic), length);
}

}  // namespace taffrail::sim
