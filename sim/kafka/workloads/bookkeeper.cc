#include "sim/kafka/workloads/bookkeeper.h"

#include <algorithm>

#include "client/admin/cluster_admin.h"
#include "client/consumer/group_offsets.h"
#include "client/producer/transactional_producer.h"
#include "protocol/messages/offset_commit.h"
#include "sim/kafka/checkers/loss_judge.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/workloads/ledger_client.h"

namespace taffrail::sim {
namespace {

class Bookkeeper final : public LedgerClient {
 public:
  Bookkeeper(SimCluster& cluster, const LossJudge& losses, int16_t replicas, Duration length)
      : LedgerClient(cluster, losses, kName, kFirstBookkeeperStream, length), replicas_(replicas) {}

  void start() override {
    spawn("bookkeeper/worker", [this](Client& c) {
      while (rest(c, 100_ms)) (void)work(c, /*is_last=*/false);
    });
  }
  std::optional<Violation> finish() override {
    return finish_with([this](Client& c) { return work(c, /*is_last=*/true); },
                       [this](Client& c) { return read_everything(c); });
  }

 private:
  static constexpr const char* kName = "bookkeeper";

  Result<> work(Client& c, bool is_last);
  Result<> take_step(Client& c, client::TransactionalProducer& producer,
                     client::CoordinatorLink& group);
  Result<> transact(Client& c, client::TransactionalProducer& producer);
  Result<> commit_offset(Client& c, client::CoordinatorLink& group);
  Result<> fetch_offset(Client& c, client::CoordinatorLink& group);
  Result<> read_everything(Client& c);

  const int16_t replicas_;
  const client::TopicPartition books_{kBooksTopic, 0};
  int64_t next_number_ = 1;
  int topics_ = 0;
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
  TRY(fetch_offset(c, group));
  if (losses_.count() > 0) ++reached_["steps judged after a loss"];
  client::Admin admin(c.view, protocol::IsolationLevel::kReadCommitted);
  if (c.draws.hits(1, 4, "a trim")) {
    const client::OffsetRange range = TRY(admin.offsets(c.task, books_, c.in(2_s)));
    const Offset before = std::min(range.end, range.begin + c.draws.draw_between(1, 4, "records"));
    TRY(client::ClusterAdmin(c.view).trim(c.task, books_, before, c.in(2_s)));
  }
  if (topics_ < 2 && c.draws.hits(1, 5, "another topic")) {
    const std::string name = fmt::format("annex-{}", next_number_++);
    TRY(admin.create_topic(c.task, {name, 1, replicas_}, c.in(2_s)));
    ++topics_;
  }
  return {};
}

Result<> Bookkeeper::transact(Client& c, client::TransactionalProducer& producer) {
  TRY(producer.begin());
  for (int64_t left = c.draws.draw_between(1, 2, "batches"); left > 0; --left) {
    const std::string text = text_of(next_number_++);
    const auto sent = TRY(producer.send(c.task, kBooksTopic, 0, {text, text}, 0, c.in(2_s)));
    TRY(sent.wait(c.task, c.in(3_s)));
  }
  if (c.draws.hits(1, 2, "an abort")) return producer.abort(c.task, c.in(2_s));
  return producer.commit(c.task, c.in(2_s));
}

Result<> Bookkeeper::commit_offset(Client& c, client::CoordinatorLink& group) {
  const int64_t number = next_number_++;
  protocol::OffsetCommitRequest request;
  request.group_id = kName;
  request.topics.emplace_back().name = kBooksTopic;
  request.topics[0].partitions.emplace_back().committed_offset = Offset(number);
  request.topics[0].partitions[0].committed_metadata = std::to_string(number);
  // Kafka's clients repeat a commit that slow disks have kept beyond offsets.commit.timeout.ms.
  for (int tries = 1;; ++tries) {
    const auto answer = TRY(group.ask(c.task, request, c.in(2_s), 7));
    const protocol::ErrorCode code = answer.topics.at(0).partitions.at(0).error_code;
    if (!group.moved(code) && code == protocol::ErrorCode::kNone) return {};
    if (code != protocol::ErrorCode::kCoordinatorNotAvailable || tries == 3)
      return fail(Errc::kUnavailable, fmt::format("OffsetCommit: {}", protocol::error_name(code)));
  }
}

Result<> Bookkeeper::fetch_offset(Client& c, client::CoordinatorLink& group) {
  const auto answer =
      TRY(group.ask(c.task, client::committed_question(kName, std::vector{books_}), c.in(2_s), 9));
  const auto& of_group = answer.groups.at(0);
  if (group.moved(of_group.error_code) || of_group.error_code != protocol::ErrorCode::kNone ||
      of_group.topics.at(0).partitions.at(0).error_code != protocol::ErrorCode::kNone)
    return fail(Errc::kUnavailable, "OffsetFetch is refused");
  return {};
}

Result<> Bookkeeper::read_everything(Client& c) {
  client::CoordinatorLink group(c.view, kName);
  const Result<> fetched = fetch_offset(c, group);
  group.close(c.task);
  TRY(fetched);
  return read_all(c, books_);
}

}  // namespace

std::unique_ptr<Activity> make_bookkeeper(SimCluster& cluster, const LossJudge& losses,
                                          int16_t replicas, Duration length) {
  return std::make_unique<Bookkeeper>(cluster, losses, replicas, length);
}

}  // namespace taffrail::sim
