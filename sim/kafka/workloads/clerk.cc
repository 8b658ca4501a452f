#include "sim/kafka/workloads/clerk.h"

#include <algorithm>

#include "base/internal_topics.h"
#include "client/admin/queue_admin.h"
#include "client/producer/producer.h"
#include "client/share/consumer.h"
#include "sim/kafka/checkers/loss_ledger.h"
#include "sim/kafka/queues/queue_options.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/workloads/ledger_client.h"

namespace taffrail::sim {
namespace {

class Clerk : public LedgerClient {
 public:
  Clerk(SimCluster& cluster, const LossLedger& ledger, client::NewTopic topic, Duration length)
      : LedgerClient(cluster, ledger, "clerk", kFirstClerkStream, length),
        topic_(std::move(topic)) {}

  void start() override {
    spawn("clerk/writer", [this](Client& c) {
      while (rest(c, 100_ms)) (void)write(c, /*is_last=*/false);
    });
  }

 protected:
  struct Write {
    std::string key;
    Offset offset = kNoOffset;  ///< Known once it is acknowledged.
    bool is_acknowledged() const { return offset != kNoOffset; }
  };

  Result<> write(Client& c, bool is_last);
  bool is_lost(size_t number) const { return LedgerClient::is_lost(at_.topic, value_of(number)); }
  static std::string value_of(size_t number) { return text_of(static_cast<int64_t>(number)); }
  Subject place_of(const Write& write) const {
    return subject::offsets(at_.text(), write.offset.value, write.offset.value);
  }

  const client::TopicPartition at_{kJobsTopic, 0};
  std::vector<Write> writes_;  ///< By number.

 private:
  Result<> write_one(Client& c, client::Producer& producer);

  const client::NewTopic topic_;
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
  const size_t number = writes_.size();
  writes_.push_back({std::to_string(c.draws.draw(keys, "key"))});
  const auto sent = TRY(
      producer.send(c.task, at_.topic, 0, {writes_[number].key, value_of(number)}, 0, c.in(2_s)));
  const Offset offset = TRY(sent.wait(c.task, c.in(3_s)));
  writes_[number].offset = offset;
  return {};
}

class TableClerk final : public Clerk {
 public:
  using Clerk::Clerk;
  std::optional<Violation> finish() override {
    return finish_with([this](Client& c) { return write(c, /*is_last=*/true); },
                       [this](Client& c) { return check_table(c); });
  }

 private:
  Result<> check_table(Client& c);
  void check_key(size_t newest, const std::string& found);
};

Result<> TableClerk::check_table(Client& c) {
  const client::OffsetRange range = TRY(client::Admin(c.view).offsets(c.task, at_, c.in(2_s)));
  const std::vector<client::ConsumedRecord> records = TRY(read_all(c, at_, range));
  std::map<std::string, std::string> table;
  for (const client::ConsumedRecord& record : records)
    table[record.key.value_or("")] = record.value.value_or("");
  std::map<std::string, size_t> newest;
  for (size_t number = 0; number < writes_.size(); ++number)
    if (writes_[number].is_acknowledged()) newest[writes_[number].key] = number;
  for (const auto& [key, number] : newest) check_key(number, table[key]);
  if (!ledger_.lost_entries(at_.topic).empty()) ++reached_["tables judged after a loss"];
  return {};
}

// A write without a response may arrive after later ones. A lost write may have made compaction
// delete the key's earlier values.
void TableClerk::check_key(size_t newest, const std::string& found) {
  const Write& wanted = writes_[newest];
  for (size_t number = 0; number < writes_.size(); ++number) {
    const Write& write = writes_[number];
    const bool may_be_last =
        write.key == wanted.key && (number == newest || !write.is_acknowledged());
    if (may_be_last && (found == value_of(number) || is_lost(number))) return;
  }
  blame(violated("lost-write", "key {} of {} ends with \"{}\", but {} at offset {} is on a disk",
                 wanted.key, at_.text(), found, value_of(newest), wanted.offset.value)
            .about(place_of(wanted)));
}

class QueueClerk final : public Clerk {
 public:
  using Clerk::Clerk;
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

  std::set<std::string> delivered_;
  /// The jobs whose acceptance was confirmed, with the ledger's count of lost entries before that.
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
    const uint64_t lost = ledger_.lost_count();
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
  if (finished == finished_.end() || finished->second != ledger_.lost_count() ||
      ledger_.has_missed_any(kOffsetsTopic))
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
  if (!ledger_.has_missed_any(at_.topic) && !ledger_.has_missed_any(kOffsetsTopic))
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
  TRY(work(c, [](int polls) { return polls < 6; }));
  const client::QueueState after = TRY(state(c));
  if (after.lag != 0)
    return fail(Errc::kUnavailable, fmt::format("the queue has a lag of {}: {}",
                                                after.lag.value_or(-1), after.explanation));
  for (size_t number = 0; number < writes_.size(); ++number)
    if (writes_[number].is_acknowledged() && !delivered_.contains(value_of(number)) &&
        !is_lost(number))
      blame(violated("I-Q1 all finish",
                     "{} at offset {} of {} is on a disk, and was never delivered",
                     value_of(number), writes_[number].offset.value, at_.text())
                .about(place_of(writes_[number])));
  if (ledger_.lost_count() > 0) ++reached_["queues judged after a loss"];
  return {};
}

}  // namespace

std::unique_ptr<Activity> make_clerk(SimCluster& cluster, const LossLedger& ledger, ClerkWork work,
                                     int16_t replicas, Duration length) {
  client::NewTopic topic{kJobsTopic, 1, replicas};
  if (work == ClerkWork::kQueue)
    return std::make_unique<QueueClerk>(cluster, ledger, std::move(topic), length);
  topic.configs = {
      {"cleanup.policy", "compact"}, {"min.cleanable.dirty.ratio", "0.1"}, {"segment.ms", "100"}};
  return std::make_unique<TableClerk>(cluster, ledger, std::move(topic), length);
}

}  // namespace taffrail::sim
