#include "api/transaction_seal.h"

#include <fmt/core.h>

#include <set>

#include "base/internal_topics.h"
#include "base/key_bytes.h"
#include "base/text/strings.h"
#include "controller/coordinator_partitions.h"
#include "coordinator/kinds.h"
#include "partition/cleanup/clearance.h"
#include "runtime/remote.h"
#include "txn/service.h"

namespace taffrail::handlers {
namespace {

const NoteKind kNoteSeal("txn.seal");

constexpr Duration kSealLength = 60_s;
constexpr Duration kSealingMax = 20_s;
constexpr Duration kSealTimeout = 2_s;

// A deletion that has timed out may lie in the log of the metadata, and take effect whenever that
// has a majority again. So a seal ends only after a later question to the metadata was answered.
void lift_old_seals(Task& task, BrokerContext& shard, const PartitionKey& key) {
  while (shard.runtime().sleep_for(task, 1_s)) {
    const Instant asked = shard.runtime().now();
    const bool is_ruled_out = shard.shard_clearances().obtain(task) &&
                              shard.controller().image().find_topic(key.topic) != nullptr;
    txn::Service* coordinator = shard.coordinators().find<txn::Service>(key);
    if (coordinator != nullptr && is_ruled_out) coordinator->lift_seals_before(asked - kSealLength);
    if (coordinator == nullptr || !coordinator->is_sealed()) return;
  }
}

Result<Chain> seal_coordinator(Task& task, BrokerContext& shard, const PartitionKey& key,
                               uint64_t token, SealStep step) {
  txn::Service* coordinator = shard.coordinators().find<txn::Service>(key);
  if (coordinator == nullptr) return fail(Errc::kNotLeader, "one of its replicas is not open");
  const Instant now = shard.runtime().now();
  if (step == SealStep::kLift) {
    coordinator->lift_seal(token);
    return Chain{};
  }
  if (!coordinator->is_sealed())
    shard.run("txn/unseal", [&shard, key](Task& t) { lift_old_seals(t, shard, key); });
  const std::optional<std::string> open = coordinator->seal(token);
  // A coordinator that cannot read its log ends nothing, and the deletion is the way out.
  if (step != SealStep::kConfirm || !coordinator->trouble().empty()) return Chain{};
  if (coordinator->refusal() != protocol::ErrorCode::kNone)
    return fail(Errc::kNotLeader, "its coordinator is changing");
  if (open) return Chain{Slice(as_bytes(*open))};
  shard.runtime().note(kNoteSeal, [&](Note& note) {
    note.says("begins no transaction in {}, which is to be deleted", key.text())
        .about(subject::log(key.text()));
  });
  if (!coordinator->confirm(task, now + kSealTimeout))
    return fail(Errc::kNotLeader, "its coordinator is changing");
  return Chain{};
}

}  // namespace

Result<Chain> serve_seal(Task& task, BrokerContext& broker, const Slice& body) {
  ByteReader in(body);
  const PartitionKey key = read_key(in);
  const uint64_t token = in.u64();
  const auto step = static_cast<SealStep>(in.u8());
  if (!in.done() || key.partition < 0 || step > SealStep::kSeal)
    return fail(Errc::kCorrupt, "the seal is malformed");
  Question<Result<Chain>> question(broker.runtime());
  broker.post(shard_of(key, broker.runtime().shape()),
              [key, token, step, answer = question.answer()](BrokerContext& shard) {
                shard.run("txn/seal", [&shard, key, token, step, answer](Task& t) {
                  answer.give(shard.runtime(), seal_coordinator(t, shard, key, token, step));
                });
              });
  return TRY(question.wait(task, broker.runtime().now() + kSealTimeout));
}

TransactionSeal::TransactionSeal(BrokerContext& broker, const TopicRecord& topic)
    : broker_(broker), topic_(topic.id), token_(broker.runtime().random().next()) {
  for (int32_t partition = 0; partition < coordinator_partitions(topic); ++partition)
    replicas_.push_back(topic.partitions.at(partition).everywhere());
}

Result<Slice> TransactionSeal::ask(Task& task, BrokerId node, int32_t partition, SealStep step) {
  ByteWriter out;
  write_key(out, {topic_, partition});
  out.u64(token_);
  out.u8(static_cast<uint8_t>(step));
  const Slice question(out.view());
  if (node != broker_.id())
    return broker_.channel().call(task, node, kSealService, {question},
                                  broker_.runtime().now() + kSealTimeout);
  const Chain answer = TRY(serve_seal(task, broker_, question));
  return answer.empty() ? Slice() : answer.front();
}

// The leader comes last, so that any successor has the seal already.
Result<Slice> TransactionSeal::seal(Task& task, int32_t partition) {
  for (const ReplicaId& replica : replicas_.at(partition))
    TRY(ask(task, replica.node, partition, SealStep::kSeal));
  const Leadership* known = broker_.leaders().find({topic_, partition});
  if (known == nullptr || known->leader == kNoBroker)
    return fail(Errc::kNotLeader, "it has no leader");
  return ask(task, known->leader, partition, SealStep::kConfirm);
}

Result<> TransactionSeal::set(Task& task) {
  const Instant end = broker_.runtime().now() + kSealingMax;
  while (sealed_ < std::ssize(replicas_)) {
    const int32_t partition = sealed_++;
    Result<Slice> open = seal(task, partition);
    if (broker_.runtime().now() > end) open = fail(Errc::kTimedOut, "the coordinators are slow");
    if (open && open->empty()) continue;
    lift(task);
    if (open)
      return fail(Errc::kRefused,
                  fmt::format("{} cannot be deleted, because the transaction of {:.200} is "
                              "unfinished. Stop the transactional producers, and wait until "
                              "`taffrail txn ls` shows no open transaction, or end each with "
                              "`taffrail txn abort ID --yes`.",
                              kTransactionsTopic, escaped(as_text(*open))));
    return fail(Errc::kRefused,
                fmt::format("{} cannot be deleted, because its partition {} may have an unfinished "
                            "transaction: {}. Try again once `taffrail cluster health` passes, and "
                            "all brokers run version 0.6 or later.",
                            kTransactionsTopic, partition, open.error().text()));
  }
  return {};
}

void TransactionSeal::lift(Task& task) {
  // A node that does not answer is asked once, and its seals run out.
  std::set<BrokerId> silent;
  for (; sealed_ > 0; --sealed_)
    for (const ReplicaId& replica : replicas_.at(sealed_ - 1)) {
      if (silent.contains(replica.node)) continue;
      const Result<Slice> lifted = ask(task, replica.node, sealed_ - 1, SealStep::kLift);
      if (!lifted && lifted.error().code == Errc::kTimedOut) silent.insert(replica.node);
    }
}

}  // namespace taffrail::handlers
