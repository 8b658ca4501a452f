#include "sim/kafka/workloads/bookkeeper.h"

#include <algorithm>

#include "base/internal_topics.h"
#include "client/admin/cluster_admin.h"
#include "client/consumer/group_offsets.h"
#include "client/producer/transactional_producer.h"
#include "protocol/messages/offset_commit.h"
#include "record/batch.h"
#include "sim/kafka/checkers/loss_ledger.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/workloads/ledger_client.h"

namespace taffrail::sim {
namespace {

class Bookkeeper final : public LedgerClient {
 public:
  Bookkeeper(SimCluster& cluster, const LossLedger& ledger, int16_t replicas, Duration length)
      : LedgerClient(cluster, ledger, kName, kFirstBookkeeperStream, length), replicas_(replicas) {}

  void start() override {
    spawn("bookkeeper/worker", [this](Client& c) {
      while (rest(c, 100_ms)) (void)work(c, /*is_last=*/false);
    });
  }
  std::optional<Violation> finish() override {
    return finish_with([this](Client& c) { return work(c, /*is_last=*/true); },
                       [this](Client& c) { return check_all(c); });
  }

 private:
  static constexpr const char* kName = "bookkeeper";

  enum class Fate : uint8_t { kNotCommitted, kUnknown, kCommitted };
  struct Transaction {
    ProducerId producer;
    ProducerEpoch epoch;
    Fate fate = Fate::kNotCommitted;
    std::map<std::string, Offset> records = {};
    /// The losses of the coordinator's log before it began, and before the next one had ended.
    size_t losses_before = 0;
    std::optional<size_t> losses_after = {};
  };

  Result<> work(Client& c, bool is_last);
  Result<> take_step(Client& c, client::TransactionalProducer& producer,
                     client::CoordinatorLink& group);
  Result<> transact(Client& c, client::TransactionalProducer& producer);
  Result<> commit_offset(Client& c, client::CoordinatorLink& group);
  Result<> check_offset(Client& c, client::CoordinatorLink& group);
  Result<> check_all(Client& c);
  void check_records(const std::multimap<std::string, Offset>& read, Offset start);
  bool is_touched_by_loss(const Transaction& transaction) const;

  const int16_t replicas_;
  const client::TopicPartition books_{kBooksTopic, 0};
  int64_t next_number_ = 1;
  std::vector<Transaction> transactions_;
  std::map<int64_t, TopicId> commits_;  ///< The acknowledged offsets.
  std::vector<std::string> topics_;     ///< The acknowledged topics.
  Offset trimmed_;                      ///< The highest start that was requested.
};

Result<> Bookkeeper::work(Client& c, bool is_last) {
  TRY(ensure_topic(c, {kBooksTopic, 1, replicas_}));
  client::TransactionalOptions options{kName, 5_s};
  options.producer.linger = {};
  options.producer.request_timeout = options.producer.delivery_timeout = 2_s;
  options.producer.create_topics = false;
  client::TransactionalProducer producer(c.view, options);
  client::CoordinatorLink group(c.view, kName);
  Result<> done = producer.init(c.task, c.in(2_s));
  for (int step = 0; done && (is_last ? step < 4 : rest(c, 100_ms)); ++step)
    done = take_step(c, producer, group);
  producer.close(c.task);
  group.close(c.task);
  return done;
}

Result<> Bookkeeper::take_step(Client& c, client::TransactionalProducer& producer,
                               client::CoordinatorLink& group) {
  TRY(transact(c, producer));
  TRY(commit_offset(c, group));
  TRY(check_offset(c, group));
  if (ledger_.lost_count() > 0) ++reached_["steps judged after a loss"];
  client::Admin admin(c.view, protocol::IsolationLevel::kReadCommitted);
  if (c.draws.hits(1, 4, "a trim")) {
    const client::OffsetRange range = TRY(admin.offsets(c.task, books_, c.in(2_s)));
    const Offset before = std::min(range.end, range.begin + c.draws.draw_between(1, 4, "records"));
    trimmed_ = std::max(trimmed_, before);
    TRY(client::ClusterAdmin(c.view).trim(c.task, books_, before, c.in(2_s)));
  }
  if (topics_.size() < 2 && c.draws.hits(1, 5, "another topic")) {
    const std::string name = fmt::format("annex-{}", next_number_++);
    TRY(admin.create_topic(c.task, {name, 1, replicas_}, c.in(2_s)));
    topics_.push_back(name);
  }
  return {};
}

Result<> Bookkeeper::transact(Client& c, client::TransactionalProducer& producer) {
  TRY(producer.begin());
  Transaction& open =
      transactions_.emplace_back(Transaction{producer.producer_id(), producer.epoch()});
  open.losses_before = ledger_.lost_entries(kTransactionsTopic).size();
  for (int64_t left = c.draws.draw_between(1, 2, "batches"); left > 0; --left) {
    const std::string text = text_of(next_number_++);
    open.records[text] = kNoOffset;
    const auto sent = TRY(producer.send(c.task, kBooksTopic, 0, {text, text}, 0, c.in(2_s)));
    open.records[text] = TRY(sent.wait(c.task, c.in(3_s)));
  }
  // The partition has accepted this transaction, so the markers of the earlier ones are written.
  for (Transaction& earlier : transactions_)
    if (&earlier != &open && !earlier.losses_after)
      earlier.losses_after = ledger_.lost_entries(kTransactionsTopic).size();
  if (c.draws.hits(1, 2, "an abort")) return producer.abort(c.task, c.in(2_s));
  open.fate = Fate::kUnknown;
  TRY(producer.commit(c.task, c.in(2_s)));
  open.fate = Fate::kCommitted;
  return {};
}

Result<> Bookkeeper::commit_offset(Client& c, client::CoordinatorLink& group) {
  const int64_t number = next_number_++;
  const TopicId topic = id_of_topic(kBooksTopic);
  protocol::OffsetCommitRequest request;
  request.group_id = kName;
  request.topics.emplace_back().name = kBooksTopic;
  request.topics[0].partitions.emplace_back().committed_offset = Offset(number);
  request.topics[0].partitions[0].committed_metadata = text_of(number);
  const auto answer = TRY(group.ask(c.task, request, c.in(2_s), 7));
  const protocol::ErrorCode code = answer.topics.at(0).partitions.at(0).error_code;
  if (group.moved(code) || code != protocol::ErrorCode::kNone)
    return fail(Errc::kUnavailable, fmt::format("OffsetCommit: {}", protocol::error_name(code)));
  commits_[number] = topic;
  return {};
}

Result<> Bookkeeper::check_offset(Client& c, client::CoordinatorLink& group) {
  const auto answer =
      TRY(group.ask(c.task, client::committed_question(kName, std::vector{books_}), c.in(2_s), 9));
  const auto& of_group = answer.groups.at(0);
  if (group.moved(of_group.error_code) || of_group.error_code != protocol::ErrorCode::kNone ||
      of_group.topics.at(0).partitions.at(0).error_code != protocol::ErrorCode::kNone)
    return fail(Errc::kUnavailable, "OffsetFetch is refused");
  const int64_t told = of_group.topics[0].partitions[0].committed_offset.value;
  // A commit without a response may arrive after later ones.
  if (told > 0 && !commits_.contains(told)) return {};
  for (const auto& [number, topic] : commits_)
    if (number > told && topic == id_of_topic(kBooksTopic) &&
        !is_lost(kOffsetsTopic, text_of(number)))
      blame(violated("lost-commit",
                     "the commit of offset {} was acknowledged and is on a disk, but OffsetFetch "
                     "returns {}",
                     number, told)
                .about(subject::group(kName)));
  return {};
}

// A marker has the epoch after that of its transaction. A transaction that was open across a hole
// is aborted, and then it has lost a batch or its marker, because there is only one producer.
bool Bookkeeper::is_touched_by_loss(const Transaction& transaction) const {
  const auto is_its = [&](const Entry& entry) {
    if (entry.meta.kind != EntryKind::kBatch) return false;
    const BatchView batch = BatchView::parse(entry.payload).value();
    if (!batch.is_control())
      return std::ranges::any_of(transaction.records, [&](const auto& record) {
        return as_text(entry.payload.view()).contains(record.first);
      });
    return batch.producer_id() == transaction.producer &&
           batch.producer_epoch().value == transaction.epoch.value + 1;
  };
  return std::ranges::any_of(ledger_.lost_entries(kBooksTopic), is_its) ||
         transaction.losses_after.value_or(ledger_.lost_entries(kTransactionsTopic).size()) >
             transaction.losses_before;
}

void Bookkeeper::check_records(const std::multimap<std::string, Offset>& read, Offset start) {
  if (start > trimmed_)
    blame(violated("early-delete", "{} starts at offset {}, and was trimmed only to {}",
                   books_.text(), start.value, trimmed_.value));
  for (const Transaction& transaction : transactions_)
    for (const auto& [text, offset] : transaction.records) {
      const Subject place = subject::offsets(books_.text(), offset.value, offset.value);
      if (read.count(text) > 1)
        blame(violated("duplicate", "{} is in {} twice", text, books_.text()).about(place));
      if (transaction.fate == Fate::kNotCommitted && read.contains(text))
        blame(violated("G1a", "{} at offset {} of {} is delivered, and was never committed", text,
                       read.find(text)->second.value, books_.text())
                  .about(place));
      if (transaction.fate == Fate::kCommitted && offset >= start && !read.contains(text) &&
          !is_touched_by_loss(transaction))
        blame(violated("lost-write",
                       "{} was committed at offset {} of {} and is on a disk, but is not delivered",
                       text, offset.value, books_.text())
                  .about(place));
    }
}

Result<> Bookkeeper::check_all(Client& c) {
  client::CoordinatorLink group(c.view, kName);
  const Result<> fetched = check_offset(c, group);
  group.close(c.task);
  TRY(fetched);
  for (const std::string& name : topics_)
    if (!ledger_.is_forgotten(name))
      TRY(client::Admin(c.view).offsets(c.task, {name, 0}, c.in(2_s)));
  const client::OffsetRange range = TRY(client::Admin(c.view).offsets(c.task, books_, c.in(2_s)));
  const std::vector<client::ConsumedRecord> records = TRY(read_all(c, books_, range));
  std::multimap<std::string, Offset> read;
  for (const client::ConsumedRecord& record : records)
    read.emplace(record.value.value_or(""), record.offset);
  check_records(read, range.begin);
  return {};
}

}  // namespace

std::unique_ptr<Activity> make_bookkeeper(SimCluster& cluster, const LossLedger& ledger,
                                          int16_t replicas, Duration length) {
  return std::make_unique<Bookkeeper>(cluster, ledger, replicas, length);
}

}  // namespace taffrail::sim
