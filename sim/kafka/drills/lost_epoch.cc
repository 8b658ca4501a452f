// The loss drill in which a coordinator of transactions gives out an epoch for a second time.
#include "base/internal_topics.h"
#include "client/admin/group_admin.h"
#include "record/builder.h"
#include "sim/kafka/drills/loss_drill_run.h"
#include "txn/records.h"

namespace taffrail::sim {

// The replicas go on by themselves, unless one of them stays away, or their log has a hole.
bool LossDrillRun::lose_entries(const PartitionKey& key, LogIndex first,
                                std::optional<uint32_t> absent) {
  const LogIndex last = last_entry(key);
  // An only replica keeps its end, and gets a hole, if the headers are intact.
  const Harm harm = draws_.hits(2, 3, "the headers") ? Harm::kHeader : Harm::kPayload;
  std::vector<uint32_t> holders;
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
    if (cluster_.replica(i, key) != nullptr) holders.push_back(i);
  for (const uint32_t i : holders) {
    world_.kill(cluster_.broker(i));
    for (LogIndex entry = last; entry >= first; entry = entry - 1) damage(i, key, entry, harm);
  }
  for (const uint32_t i : holders)
    if (i != absent) world_.restart(cluster_.broker(i));
  world_.run_for(5_s);
  const auto elect = [this](std::string_view topic) {
    const auto waits = [&, of = PartitionKey{id_of_topic(topic), 0}] {
      const std::optional<uint32_t> leader = cluster_.leader_of(of);
      return !leader || !cluster_.replica(*leader, of)->log().holes().empty();
    };
    const bool was_needed = waits();
    elect_while({std::string(topic), 0}, waits);
    return was_needed;
  };
  // A damaged header can leave the other logs of its disk in doubt too.
  elect(kOffsetsTopic);
  return elect(kTransactionsTopic);
}

bool LossDrillRun::appends_second_batch(Client& c, const client::TransactionalProducer& producer,
                                        uint8_t version) {
  BatchBuilder builder({.producer_id = producer.producer_id(),
                        .producer_epoch = producer.epoch(),
                        .base_sequence = Sequence(1),
                        .transactional = true});
  builder.add(c.runtime.wall_now().ms, "key", kUncommitted);
  protocol::ProduceRequest request = produce_request(at_, builder.finish());
  request.transactional_id = kName;
  const Result<Connection> connection = connect(c, at_);
  if (!connection) return false;
  const auto answer = (*connection)->call(c.task, request, c.in(5_s), version < 2 ? 11 : 12);
  return answer &&
         answer->responses.at(0).partition_responses.at(0).error_code == protocol::ErrorCode::kNone;
}

void LossDrillRun::judge_offset(const std::string& group, std::optional<Offset> expected) {
  as_client([&](Client& c) -> Result<> {
    const auto read = TRY(client::GroupAdmin(c.view).committed(c.task, group, c.in(30_s)));
    const auto found = read.find(at_);
    if (expected)
      expect(found != read.end() && found->second.offset == *expected, "lost-write",
             "the offset of a committed transaction is not stored");
    else
      expect(found == read.end(), "G1a", "an offset is stored that was never committed");
    return {};
  });
}

// The first producer leaves behind a batch, an offset, or only a permission to write. Its
// successors may fail, but no commit of theirs may lose a write or adopt one (I-T15).
void LossDrillRun::lost_epoch() {
  constexpr size_t kBatchBytesMax = 1'000;
  const uint8_t version = draws_.hits(1, 2, "version 1") ? 1 : 2;
  const uint8_t later_version = draws_.hits(1, 3, "another version") ? 3 - version : version;
  if (!transact(version, [](auto&...) { return Result<>(); }) || !settle()) return;
  const PartitionKey state{id_of_topic(std::string(kTransactionsTopic)), 0};
  const uint32_t coordinator = cluster_.leader_of(state).value();
  const uint32_t other = (coordinator + 1) % cluster_.broker_count();
  // With an only replica, the other brokers keep running, and so keep their permissions.
  const bool is_alone = draws_.hits(1, 2, "an only replica");
  if (is_alone)
    as_client([&](Client& c) {
      return client::Admin(c.view).move_partition(c.task, {std::string(kTransactionsTopic), 0},
                                                  std::vector{id_of_broker(coordinator)},
                                                  c.in(30_s));
    });
  if (!create_topic(other, "-1", {{"max.message.bytes", std::to_string(kBatchBytesMax)}})) return;
  const auto commit = [this](Client& c, client::TransactionalProducer& producer,
                             const std::string& group) -> Result<> {
    const size_t own = written_.size();
    TRY(producer.begin());
    TRY(send(c, producer, std::to_string(own)));
    written_[own].may_be_lost = true;
    TRY(producer.send_offsets(c.task, group, {}, {{at_, Offset(1)}}, c.in(30_s)));
    TRY(producer.commit(c.task, c.in(30_s)));
    written_[own].may_be_lost = false;
    return c.runtime.sleep_for(c.task, 500_ms);
  };
  // The topic of the offsets is created before the entries that are lost.
  as_client([this](Client& c) {
    return client::GroupAdmin(c.view).set_offsets(c.task, "earlier", {{at_, Offset(0)}},
                                                  c.in(30_s));
  });
  const LogIndex first = last_entry(state) + 1;
  const int64_t commits = draws_.hits(1, 2, "commits") ? draws_.draw_between(1, 3, "commits") : 0;
  const uint64_t left = draws_.draw(3, "what is left");
  txn::Identity forgotten;
  transact(version, [&](Client& c, client::TransactionalProducer& producer) -> Result<> {
    for (int64_t i = 0; i < commits; ++i) TRY(commit(c, producer, "earlier"));
    forgotten = {producer.producer_id(), producer.epoch()};
    TRY(producer.begin());
    if (left == 0) TRY(send(c, producer, kUncommitted));
    if (left == 1) TRY(producer.send_offsets(c.task, "left", {}, {{at_, Offset(1)}}, c.in(30_s)));
    if (left == 2) (void)send(c, producer, std::string(kBatchBytesMax, 'x'));
    return c.runtime.sleep_for(c.task, 500_ms);
  });
  if (look()) return;
  std::optional<uint32_t> absent;
  if (!is_alone && draws_.hits(1, 2, "an election")) absent = (other + 1) % cluster_.broker_count();
  const bool is_elected = lose_entries(state, first, absent);
  if (draws_.hits(1, 3, "a new leader")) {
    world_.restart(cluster_.broker(other));
    world_.run_for(5_s);
  }
  bool is_committed = false;
  for (int64_t starts = is_elected ? 1 : commits + 6; starts > 0 && !is_committed; --starts)
    transact(later_version, [&](Client& c, client::TransactionalProducer& producer) {
      const bool is_repeated = forgotten == txn::Identity{producer.producer_id(), producer.epoch()};
      if (is_repeated) ++reached_["epochs given out again"];
      const size_t before = written_.size();
      is_committed = commit(c, producer, "later").has_value();
      // The refusal of a duplicate may be temporary, and a client then takes the success of the
      // next batch for that of both.
      if (is_repeated && left == 0 && written_.size() == before)
        expect(!appends_second_batch(c, producer, later_version), "I-T15 a repeated epoch",
               "a batch is acknowledged behind one that was refused");
      return Result<>();
    });
  if (!expect(is_committed, "liveness", "the producers keep failing after the loss")) return;
  // Brokers abort within about two minutes what no coordinator knows.
  world_.run_for(150_s);
  judge_records();
  judge_offset("later", Offset(1));
  judge_offset("left", {});
}

}  // namespace taffrail::sim
