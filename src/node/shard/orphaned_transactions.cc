#include "node/shard/orphaned_transactions.h"

#include "base/internal_topics.h"
#include "controller/coordinator_partitions.h"
#include "coordinator/kinds.h"
#include "partition/mirror/mirroring.h"
#include "runtime/limit.h"
#include "runtime/remote.h"
#include "txn/service.h"

namespace taffrail {
namespace {

const NoteKind kNoteOrphan("txn.abort_orphan");
const NoteKind kNoteUnchecked("fallback.orphans");

constexpr Duration kUnfinishedTimeout = 2_s;
/// The timeout that clients give their transactions by default.
constexpr Duration kSuspectAfter = 60_s;

// Those of `producers` that have a transaction under way at this coordinator.
Result<Chain> list_unfinished(Task& task, BrokerContext& shard, const PartitionKey& key,
                              const std::set<ProducerId>& producers) {
  txn::Service* coordinator = shard.coordinators().find<txn::Service>(key);
  if (coordinator == nullptr || coordinator->refusal() != protocol::ErrorCode::kNone)
    return fail(Errc::kNotLeader);
  ByteWriter out;
  for (const auto& [id, known] : coordinator->table().all())
    if ((known.status == txn::Status::kOngoing || known.is_being_ended()) &&
        producers.contains(known.producer.producer))
      out.i64(known.producer.producer.value);
  if (!coordinator->confirm(task, shard.runtime().now() + kUnfinishedTimeout))
    return fail(Errc::kNotLeader);
  return Chain{Slice(out.view())};
}

Result<std::set<ProducerId>> read_producer_ids(ByteReader& in) {
  std::set<ProducerId> producers;
  while (in.ok() && in.left() > 0) producers.insert(ProducerId(in.i64()));
  if (!in.ok()) return fail(Errc::kCorrupt, "the list of producers is truncated");
  return producers;
}

}  // namespace

Result<Chain> OrphanedTransactions::serve(Task& task, BrokerContext& broker, const Slice& body) {
  ByteReader in(body);
  const PartitionKey key{Uuid{in.u64(), in.u64()}, in.i32()};
  const std::set<ProducerId> producers = TRY(read_producer_ids(in));
  Question<Result<Chain>> question(broker.runtime());
  broker.post(shard_of(key, broker.runtime().shape()),
              [key, producers, answer = question.answer()](BrokerContext& shard) {
                shard.run("txn/unfinished", [&shard, key, producers, answer](Task& t) {
                  answer.give(shard.runtime(), list_unfinished(t, shard, key, producers));
                });
              });
  return TRY(question.wait(task, broker.runtime().now() + kUnfinishedTimeout));
}

void OrphanedTransactions::run(Task& task) {
  Runtime& runtime = broker_.runtime();
  while (runtime.sleep_for(task, broker_.config().housekeeping_interval)) {
    const Result<> checked = check(task);
    if (checked) continue;
    runtime.log().debug("txn", "could not check for transactions without a coordinator: {}",
                        checked.error().text());
    runtime.note(kNoteUnchecked, [&](Note& note) {
      note.says("leaves old transactions open, because their coordinator has not answered: {}",
                checked.error().text());
    });
  }
}

TopicId OrphanedTransactions::state_topic() const {
  const TopicRecord* topic = broker_.controller().image().find_topic(kTransactionsTopic);
  return topic == nullptr ? TopicId{} : topic->id;
}

// Only a transaction that stays open for long is asked about. The question is repeated, because a
// coordinator that has lost entries may end the producer's transaction without this partition.
Result<> OrphanedTransactions::check(Task& task) {
  const auto before = std::exchange(seen_, {});
  const Instant now = broker_.runtime().now();
  std::map<Open, ProducerId> suspects;
  std::set<ProducerId> producers;
  for (const Partition* partition : broker_.partitions()) {
    if (!partition->is_leader() || !partition->producer_table().oldest_open()) continue;
    // The coordinators of a mirror's source end its transactions.
    if (partition->mirroring().has_foreign_producers()) continue;
    for (const auto& [producer, state] : partition->producer_table().applied()) {
      if (state.open == kNoOffset) continue;
      const Open open{partition->key(), state.open};
      const auto known = before.find(open);
      const Seen& seen = seen_[open] = known == before.end() ? Seen{now} : known->second;
      if (now - seen.since < drawn_limit(broker_.runtime(), "txn.suspects", kSuspectAfter, {}) ||
          (seen.vouched == state_topic() && now < seen.vouched_until))
        continue;
      suspects.emplace(open, producer);
      producers.insert(producer);
    }
  }
  if (suspects.empty()) return {};
  TRY(clearances_.obtain(task));
  const TopicId topic = state_topic();
  const std::set<ProducerId> unfinished = TRY(find_unfinished(task, topic, producers));
  for (const auto& [open, producer] : suspects) {
    if (unfinished.contains(producer))
      seen_[open] = {seen_[open].since, topic, now + kSuspectAfter};
    else
      abort(open, producer);
  }
  return {};
}

Result<std::set<ProducerId>> OrphanedTransactions::find_unfinished(
    Task& task, const TopicId& topic, const std::set<ProducerId>& producers) {
  const TopicRecord* record = broker_.controller().image().find_topic(topic);
  const int32_t count = record == nullptr ? 0 : coordinator_partitions(*record);
  std::set<ProducerId> unfinished;
  for (int32_t p = 0; p < count && unfinished != producers; ++p) {
    const Leadership* known = broker_.leaders().find({topic, p});
    if (known == nullptr || known->leader == kNoBroker) return fail(Errc::kNotLeader);
    ByteWriter out;
    out.u64(topic.high);
    out.u64(topic.low);
    out.i32(p);
    for (const ProducerId producer : producers) out.i64(producer.value);
    const Slice question(out.view());
    Slice answer;
    if (known->leader == broker_.id())
      answer = TRY(serve(task, broker_, question)).front();
    else
      answer = TRY(peers_.call(task, known->leader, kService, {question},
                               broker_.runtime().now() + kUnfinishedTimeout));
    ByteReader in(answer);
    unfinished.merge(TRY(read_producer_ids(in)));
  }
  return unfinished;
}

void OrphanedTransactions::abort(const Open& open, ProducerId producer) {
  Partition* partition = broker_.find_partition(open.first);
  if (partition == nullptr || !partition->is_leader()) return;
  const ProducerState* state = partition->producer_table().find(producer);
  if (state == nullptr || state->open != open.second) return;
  broker_.runtime().log().warn("txn",
                               "{}-{}: aborting the transaction that producer {} has had open "
                               "since offset {}, because no coordinator knows it",
                               partition->topic_name(), open.first.partition, producer.value,
                               open.second.value);
  broker_.runtime().note(kNoteOrphan, [&](Note& note) {
    note.says(
            "aborts the transaction of producer {}, epoch {}, open in {} since offset {}, because "
            "no coordinator knows it",
            producer.value, state->epoch.value, open.first.text(), open.second.value)
        .about(subject::producer(producer.value, state->epoch.value, state->epoch.value))
        .about(subject::offsets(open.first.text(), open.second.value, open.second.value));
  });
  partition->mark({.producer = producer,
                   .epoch = state->epoch,
                   .commit = false,
                   .version = 1,
                   .start = 0,
                   .coordinator = state->coordinator,
                   .leader = partition->epoch()},
                  [](Marked) {});
}

}  // namespace taffrail
