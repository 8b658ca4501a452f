#include "sim/kafka/drills/loss_drills.h"

#include <algorithm>

#include "admin/undelete.h"
#include "api/trash.h"
#include "base/text/numbers.h"
#include "client/admin/cluster_admin.h"
#include "client/admin/queue_admin.h"
#include "controller/image/rewinds.h"
#include "node/shard/shard.h"
#include "partition/producers/producers.h"
#include "partition/queues/queues.h"
#include "protocol/messages/end_txn.h"
#include "record/builder.h"
#include "sim/kafka/checkers/inspect.h"
#include "sim/kafka/checkers/keyed_log.h"
#include "sim/kafka/checkers/stored_logs.h"
#include "sim/kafka/drills/drills.h"
#include "sim/kafka/drills/loss_drill_run.h"

namespace taffrail::sim {

void LossDrillRun::only_replica() {
  if (!create_topic()) return;
  for (int round = 0; round < 3; ++round) {
    const size_t earlier = written_.size();
    if (!write()) return;
    if (draws_.hits(1, 2, "a segment")) checkpoint();
    Written& victim = written_[earlier + draws_.draw(written_.size() - earlier, "victim")];
    victim.may_be_lost = draws_.hits(1, 2, "in the record");
    damage_everywhere(key_, victim.entry,
                      victim.may_be_lost ? Harm::kPayload : Harm::kOneBitOfHeader);
    if (round == 2 && draws_.hits(1, 3, "an undelete") && await_start() && trash_topic())
      return undelete(/*partial=*/true);
    if (!give_up_damage()) return;
  }
  if (draws_.hits(1, 2, "another start")) restart_all();
  if (settle()) judge_records();
}

// The hole ends where the checkpoint does, and its stand-ins get the later term of the next entry.
void LossDrillRun::lost_last_chunk() {
  if (!create_topic() || !write()) return;
  const size_t intact = draws_.hits(1, 2, "an intact chunk") ? written_.size() : 0;
  if (intact > 0) checkpoint();
  if (!write()) return;
  for (Written& written : std::span(written_).subspan(intact)) written.may_be_lost = true;
  checkpoint();
  const LogIndex last = last_entry(key_);
  restart_all();
  if (!await_start() || !write()) return;
  hide_chunk(0, last);
  restart_all();
  if (!give_up_damage()) return;
  restart_all();
  if (await_start() && write()) judge_records();
}

// In version 1 of the protocol, both transactions have the same epoch.
void LossDrillRun::lost_marker() {
  if (!create_topic() || !write()) return;
  transact(1, [this](Client& c, client::TransactionalProducer& producer) -> Result<> {
    TRY(producer.begin());
    TRY(send(c, producer, kUncommitted));
    const LogIndex marker = last_entry(key_) + 1;
    TRY(producer.abort(c.task, c.in(30_s)));
    world_.after(500_ms, [this, marker] { damage_everywhere(key_, marker, Harm::kPayload); });
    TRY(c.runtime.sleep_for(c.task, 1_s));
    TRY(producer.begin());
    TRY(send(c, producer, "committed"));
    return producer.commit(c.task, c.in(30_s));
  });
  judge_records();
}

// The chunk holds the end of one aborted transaction, and all of another. A replica may have saved
// its state before the chunk, within it, or after it.
void LossDrillRun::lost_chunk() {
  const auto leave_open = [this](Client& c, client::TransactionalProducer& producer) -> Result<> {
    TRY(producer.begin());
    return send(c, producer, kUncommitted);
  };
  if (!create_topic() || !write() || !transact(1, leave_open)) return;
  world_.run_for(500_ms);
  checkpoint();
  const LogIndex first = last_entry(key_) + 1;
  if (!write()) return;
  if (draws_.hits(2, 3, "a snapshot"))
    as_client([this](Client& c) -> Result<> {
      TRY(client::ClusterAdmin(c.view).trim(c.task, at_, Offset(1), c.in(30_s)));
      return c.runtime.sleep_for(c.task, 500_ms);
    });
  // Each new producer aborts the transaction of the one before it.
  transact(1, leave_open);
  transact(1, [](Client& c, auto&) { return c.runtime.sleep_for(c.task, 500_ms); });
  checkpoint();
  for (Written& written : written_) written.may_be_lost = true;
  transact(1, [this](Client& c, client::TransactionalProducer& producer) -> Result<> {
    TRY(producer.begin());
    TRY(send(c, producer, "committed"));
    TRY(producer.commit(c.task, c.in(30_s)));
    return c.runtime.sleep_for(c.task, 500_ms);
  });
  const uint32_t reader = any_broker();
  if (draws_.hits(1, 2, "a later state")) checkpoint(reader);
  if (look()) return;
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) hide_chunk(i, first);
  restart_all();
  if (give_up_damage() && move_to(reader)) judge_records();
}

// The chunk holds the marker of one transaction, and the beginning of the producer's next one,
// which commits after the election. Guessed markers of two other producers take the lost offsets.
void LossDrillRun::lost_begin() {
  const auto as_others = [this](const Transactions& body) {
    return transact(1, body, "second") && transact(1, body, "third");
  };
  const auto leave_open = [this](Client& c, client::TransactionalProducer& producer) -> Result<> {
    TRY(producer.begin());
    return send(c, producer, kUncommitted);
  };
  if (!create_topic() || !write() || !as_others(leave_open)) return;
  const auto end_chunk = [this](Client& c) -> Result<> {
    TRY(c.runtime.sleep_for(c.task, 500_ms));
    for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
      world_.spawn(cluster_.broker(i), "drill/checkpoint", [this, i](Task& task, Runtime&) {
        (void)cluster_.node(i)->context().store()->checkpoint(task);
      });
    return c.runtime.sleep_for(c.task, 500_ms);
  };
  LogIndex marker;
  protocol::EndTxnRequest commit;
  transact(1, [&](Client& c, client::TransactionalProducer& producer) -> Result<> {
    TRY(producer.begin());
    TRY(send(c, producer, "earlier"));
    TRY(end_chunk(c));
    marker = last_entry(key_) + 1;
    TRY(producer.commit(c.task, c.in(30_s)));
    TRY(producer.begin());
    TRY(send(c, producer, "lost"));
    for (Written& written : std::span(written_).last(2)) written.may_be_lost = true;
    TRY(end_chunk(c));
    commit = {kName, producer.producer_id(), producer.epoch(), true};
    return send(c, producer, "committed");
  });
  if (!write()) return;
  checkpoint();
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) hide_chunk(i, marker);
  restart_all();
  if (!give_up_damage()) return;
  as_client([&](Client& c) -> Result<> {
    for (uint32_t tries = 0; tries < 100; ++tries) {
      const Connection connection = TRY(connect(c, tries % cluster_.broker_count()));
      const auto ended = TRY(connection->call(c.task, commit, c.in(30_s), 3));
      if (ended.error_code == protocol::ErrorCode::kNone) return {};
      TRY(c.runtime.sleep_for(c.task, 100_ms));
    }
    return fail(Errc::kUnavailable, "no broker commits the transaction");
  });
  if (as_others([](Client& c, auto&) { return c.runtime.sleep_for(c.task, 500_ms); }))
    judge_records();
}

// The start moves into a batch, which therefore stays in the log.
void LossDrillRun::lost_start() {
  if (!create_topic()) return;
  const LogIndex entry = last_entry(key_) + 1;
  as_client([this](Client& c) -> Result<> {
    BatchBuilder batch;
    for (int i = 0; i < 4; ++i) batch.add(1, "key", "lost");
    const Connection connection = TRY(connect(c, at_));
    TRY(connection->call(c.task, produce_request(at_, batch.finish()), c.in(30_s), 12));
    const Offset start(draws_.draw_between(1, 3, "start"));
    TRY(client::ClusterAdmin(c.view).trim(c.task, at_, start, c.in(30_s)));
    return c.runtime.sleep_for(c.task, 1_ms * draws_.draw_between(1, 600, "until the damage"));
  });
  damage_everywhere(key_, entry, Harm::kPayload);
  if (give_up_damage() && write()) judge_records();
}

// The followers stop at the moment when the leader appends a transaction's batch.
bool LossDrillRun::leave_uncommitted_batch(uint32_t leader) {
  const LogIndex last = last_entry(key_);
  bool is_appended = false;
  cluster_.on_step = [&](const PartitionKey&, const RaftSent*) {
    if (last_entry(key_) <= last || std::exchange(is_appended, true)) return;
    for (uint32_t i = 0; i < cluster_.broker_count(); ++i)
      world_.after(i == leader ? 100_ms : Duration{},
                   [this, i] { world_.kill(cluster_.broker(i)); });
  };
  transact(2, [&](Client& c, client::TransactionalProducer& producer) -> Result<> {
    TRY(producer.begin());
    TRY(producer.send(c.task, at_.topic, 0, {"key", kUncommitted}, 0, c.in(30_s)));
    while (world_.up(cluster_.broker(leader))) TRY(c.runtime.sleep_for(c.task, 50_ms));
    return {};
  });
  cluster_.on_step = nullptr;
  return !look();
}

// Without an index, the damaged chunk hides its terms, so the former leader cannot learn what was
// committed.
void LossDrillRun::lagging_copy() {
  if (!create_topic() || !write()) return;
  checkpoint();
  const LogIndex first = last_entry(key_) + 1;
  if (!write() || !settle()) return;
  const uint32_t lagging = cluster_.leader_of(key_).value();
  const std::array others{(lagging + 1) % 3, (lagging + 2) % 3};
  if (!leave_uncommitted_batch(lagging)) return;
  for (const uint32_t i : others) world_.restart(cluster_.broker(i));
  const size_t copied = written_.size();
  // The next producer of the transactional id aborts the transaction.
  if (!settle(lagging) || !transact(2, [](auto&...) { return Result<>(); }) || !write()) return;
  for (Written& record : std::span(written_).subspan(copied)) record.may_be_lost = true;
  checkpoint();
  if (!write()) return;
  checkpoint();
  for (const uint32_t i : others) hide_chunk(i, first);
  restart_all();
  if (give_up_damage() && write()) judge_records();
}

// The broker keeps running, because a new leader restates its queues in any case.
void LossDrillRun::surviving_queue() {
  const uint32_t from = any_broker();
  if (!create_topic(from) || !write()) return;
  const LogIndex opening = last_entry(key_) + 1;
  as_client([this](Client& c) {
    return client::QueueAdmin(c.view).set_offsets(c.task, kName, {{at_, Offset(1)}}, c.in(30_s));
  });
  checkpoint();
  // These records push the queue's entry out of the broker's memory.
  if (!write(20'000)) return;
  checkpoint();
  damage(from, key_, opening, Harm::kPayload);
  const uint32_t to = (from + 1) % cluster_.broker_count();
  if (!give_up_damage() || !move_to(to) || !settle()) return;
  judge_records();
  const queue::Queue* kept = cluster_.node(to)->find_partition(key_)->queues().table().find(kName);
  expect(kept != nullptr && !kept->lost, "lost-queue", "a move loses a queue that had survived");
}

// Nothing is lost here. Only the leader's read for a follower meets the damage, and no segment
// names the entry yet.
void LossDrillRun::unflushed_damage() {
  if (!create_topic()) return;
  const uint32_t leader = cluster_.leader_of(key_).value();
  const NodeId lagging = cluster_.broker((leader + 1) % 3);
  world_.kill(lagging);
  if (!write() || !write(70'000)) return;
  for (const auto& [path, file] : world_.disk(cluster_.broker(leader)).image().files())
    if (path.contains("/data/")) DiskImage::rot(*file, 1, 1, draws_, 0, 1);
  world_.restart(lagging);
  if (await_start() && settle()) judge_records();
}

void LossDrillRun::lost_assignment() {
  const uint32_t keeper = any_broker();
  if (!create_topic((keeper + 1) % cluster_.broker_count())) return;
  const bool grows = draws_.hits(1, 2, "a new partition");
  at_.partition = key_.partition = grows ? 1 : 0;
  const auto grow = [&](Client& c) {
    return client::Admin(c.view).grow_topic(c.task, kName, 2, c.in(30_s),
                                            client::ReplicaLists{{id_of_broker(keeper)}});
  };
  const auto assign = [&] { return grows ? as_client(grow) : move_to(keeper); };
  world_.run_for(1_s);
  const LogIndex assignment = last_entry(kMetadataPartition) + 1;
  if (!assign() || !settle() || !write()) return;
  damage_everywhere(kMetadataPartition, assignment, Harm::kPayload);
  if (!await_start()) return;
  as_client([this](Client& c) {
    expect(!client::Admin(c.view).describe_topic(c.task, kName, c.in(1_s)),
           "I-A1 nothing without a right",
           "a topic is open to everyone, although the metadata may have lost its rules");
    return Result<>();
  });
  resume_retention(cluster_);
  world_.run_for(300_ms);
  if (!assign()) return;
  if (draws_.hits(1, 2, "another start")) world_.restart(cluster_.broker(keeper));
  if (!await_start()) return;
  expect(std::ranges::count(cluster_.node(keeper)->shards().front()->trash().strays(), key_) == 1,
         "I-M20 named deletion", "an assignment adopts or deletes an older stray");
}

// Both followers of the metadata still reach its leader, which holds the records.
void LossDrillRun::undecided_loss() {
  const uint32_t keeper = cluster_.leader_of(kMetadataPartition).value();
  const uint32_t harmed = (keeper + 1) % 3;
  const NodeId silent = cluster_.broker((keeper + 2) % 3);
  if (!create_topic(keeper, "1")) return;
  world_.run_for(1_s);
  world_.kill(cluster_.broker(harmed));
  damage(harmed, kMetadataPartition, last_entry(kMetadataPartition), Harm::kPayload);
  world_.net().block(silent.value, cluster_.broker(harmed).value);
  world_.restart(cluster_.broker(harmed));
  if (!await_start() || !write()) return;
  const auto deletes = [&] {
    const RaftGroup* replica = cluster_.replica(keeper, key_);
    return replica != nullptr && replica->log().start_offset() > Offset(0);
  };
  expect(!world_.run_until(deletes, 2_s), "early-delete",
         "retention deletes while a loss of metadata is undecided");
  world_.net().heal();
  expect(world_.run_until(deletes, 60_s), "liveness", "retention does not resume");
}

void LossDrillRun::left_out_replica() {
  if (!create_topic() || !write() || !settle()) return;
  checkpoint();
  const uint32_t left_out = cluster_.leader_of(key_).value();
  const uint32_t harmed = (left_out + 1) % 3;
  const uint32_t intact = (left_out + 2) % 3;
  const LogIndex first = last_entry(key_) + 1;
  const size_t shared = written_.size();
  world_.kill(cluster_.broker(intact));
  if (!write()) return;
  for (Written& record : std::span(written_).subspan(shared)) record.may_be_lost = true;
  world_.kill(cluster_.broker(harmed));
  checkpoint();
  world_.kill(cluster_.broker(left_out));
  damage(harmed, key_, first, Harm::kPayload);
  for (const uint32_t i : {harmed, intact}) world_.restart(cluster_.broker(i));
  elect_while(at_, [this] { return !cluster_.leader_of(key_); });
  for (int chunks = 0; chunks < 2; ++chunks) {
    if (!write()) return;
    checkpoint();
  }
  world_.kill(cluster_.broker(intact));
  hide_chunk(harmed, first);
  for (const uint32_t i : {harmed, left_out}) world_.restart(cluster_.broker(i));
  world_.run_for(6_s);
  world_.kill(cluster_.broker(left_out));
  world_.restart(cluster_.broker(intact));
  if (!settle(left_out)) return;
  const auto has_same_term = [&] {
    const RaftGroup* one = cluster_.replica(harmed, key_);
    const RaftGroup* other = cluster_.replica(intact, key_);
    return one != nullptr && other != nullptr &&
           one->log().term_at(first) == other->log().term_at(first);
  };
  expect(world_.run_until(has_same_term, 30_s), "lost-write",
         "a hole is not filled with the entries that it had");
  judge_records();
}

void LossDrillRun::late_copy() {
  constexpr uint32_t kLearner = 3;
  const bool loses_voters = draws_.hits(1, 2, "two empty disks");
  const bool is_gone = draws_.hits(1, 4, "the copy is gone");
  const uint32_t keeper = loses_voters ? kLearner : any_broker();
  world_.run_for(1_s);
  const LogIndex creation = last_entry(kMetadataPartition) + 1;
  if (!create_topic(keeper) || !write()) return;
  checkpoint();
  for (uint32_t i = 0; i <= kLearner; ++i) {
    world_.kill(cluster_.broker(i));
    cluster_.set_unclean(i, true);
    if (i == keeper) continue;
    damage(i, kMetadataPartition, creation, Harm::kPayload);
    if (loses_voters && i > 0) world_.wipe(cluster_.broker(i));
    world_.restart(cluster_.broker(i));
  }
  world_.run_for(1_s * draws_.draw_between(10, 18, "seconds"));
  if (is_gone) world_.wipe(cluster_.broker(keeper));
  world_.restart(cluster_.broker(keeper));
  if (!await_start() || is_gone) return;
  if (loses_voters) resume_retention(cluster_);
  world_.run_for(300_ms);
  if (expect(cluster_.node(0)->controller()->image().find_partition(key_) != nullptr, "lost-write",
             "a topic is given up, although a node held its entry"))
    judge_records();
}

// The lagging replica gives its entries, or its own file if it has compacted them by then.
void LossDrillRun::merged_file() {
  if (!create_compacted_topic()) return;
  if (draws_.hits(1, 2, "a transaction"))
    transact(2, [this](Client& c, client::TransactionalProducer& producer) -> Result<> {
      TRY(producer.begin());
      TRY(send(c, producer, kUncommitted));
      return producer.abort(c.task, c.in(30_s));
    });
  table_["key"] = std::nullopt;
  if (!put("deleted", "old") || !put("changed", "old") || !put(kRotting, "old")) return;
  const auto change = [this] { return put("changed", "new") && put("deleted", std::nullopt); };
  const bool has_all = drill_ == LossDrill::kMixedTrash && draws_.hits(1, 3, "it has all records");
  if (has_all && !change()) return;
  // An undelete can seldom use a log that has missed an election.
  const uint32_t lagging = drill_ == LossDrill::kMixedTrash ? 2 : any_broker();
  const std::array others{(lagging + 1) % 3, (lagging + 2) % 3};
  if (!settle()) return;
  world_.run_for(200_ms);
  const Term term = cluster_.replica(lagging, key_)->term();
  world_.kill(cluster_.broker(lagging));
  if ((!has_all && !change()) || !settle(lagging)) return;
  const Offset end = cluster_.replica(others[0], key_)->log().next_offset();
  const bool expires =
      drill_ == LossDrill::kMixedTrash || draws_.hits(1, 3, "the tombstone expires");
  if (!await_compaction(
          others, expires ? &CompactionState::forgotten_below : &CompactionState::next_offset, end))
    return;
  checkpoint();
  if (drill_ == LossDrill::kMixedTrash)
    return mixed_trash(others, has_all && cluster_.replica(others[0], key_)->term() == term);
  const bool is_forgotten =
      std::ranges::any_of(others, [&](uint32_t i) { return compaction(i).forgotten_below >= end; });
  const bool loses_files = draws_.hits(1, 4, "the files are missing");
  if (loses_files)
    for (const char* missed : {"changed", "deleted"}) table_.erase(missed);
  for (const uint32_t i : others) damage_compacted(i, loses_files);
  restart_all();
  if (!give_up_damage()) return;
  judge_table(is_forgotten);
  if (!loses_files && await_compaction(others, &CompactionState::forgotten_below, end))
    judge_table(is_forgotten);
}

// The lagging replica cannot apply its log, or has a shorter compacted file that is damaged too. It
// cannot catch up past the hole of the others.
void LossDrillRun::holes_and_files() {
  if (!create_compacted_topic() || !put("changed", "old")) return;
  const LogIndex outdated = last_entry(key_);
  const auto commit = [this](Client& c, client::TransactionalProducer& producer) -> Result<> {
    TRY(producer.begin());
    TRY(send(c, producer, kRotting));
    return producer.commit(c.task, c.in(30_s));
  };
  const bool transacts = draws_.hits(1, 2, "a transaction");
  const uint32_t lagging = any_broker();
  const std::array others{(lagging + 1) % 3, (lagging + 2) % 3};
  const bool has_file = draws_.hits(1, 3, "a shorter file");
  if (has_file && !await_compaction({lagging, others[0]}, &CompactionState::next_offset, Offset(1)))
    return;
  if (transacts) {
    table_["key"] = kRotting;
    transact(2, commit);
  } else {
    put(kRotting, "old");
  }
  if (!put("changed", "new") || !settle()) return;
  world_.run_for(200_ms);
  checkpoint(lagging);
  const LogIndex held = cluster_.replica(lagging, key_)->log().last_index();
  world_.kill(cluster_.broker(lagging));
  const Offset end = cluster_.replica(others[0], key_)->log().next_offset();
  if (!await_compaction(others, &CompactionState::next_offset, end) || !put("lost", "old")) return;
  table_.erase("lost");
  const LogIndex lost = last_entry(key_);
  if (!put("last", "old") || !settle(lagging)) return;
  checkpoint();
  for (const uint32_t i : others) {
    // A replica that ends before a compacted file cannot take over, and gives only plain batches.
    if (cluster_.replica(i, key_)->log().prefix().index > held) table_.erase("key");
    damage_compacted(i, /*removes=*/false);
    damage(i, key_, lost, Harm::kPayload);
  }
  if (has_file)
    damage_compacted(lagging, /*removes=*/false, "changed");
  else
    damage(lagging, key_, outdated, Harm::kPayload);
  restart_all();
  if (draws_.hits(1, 3, "a slow disk") && await_start())
    world_.disk(cluster_.broker(lagging)).stick_syncs(world_.now() + 6_s);
  if (give_up_damage()) judge_table(/*may_be_lost=*/false);
}

bool LossDrillRun::trash_topic() {
  return as_client([](Client& c) -> Result<> {
    client::Admin admin(c.view);
    // A topic with this config bypasses the trash.
    const std::string unlimited = std::to_string(INT64_MAX);
    TRY(admin.alter_topic(c.task, kName, {{"max.compaction.lag.ms", unlimited}}, c.in(30_s)));
    TRY(admin.delete_topic(c.task, kName, c.in(30_s)));
    return c.runtime.sleep_for(c.task, 1_s);
  });
}

void LossDrillRun::mixed_trash(std::array<uint32_t, 2> compacted, bool is_third_enough) {
  if (!trash_topic()) return;
  checkpoint();
  const uint64_t spared = draws_.hits(1, 2, "both files") ? 2 : draws_.draw(2, "the intact file");
  for (size_t i = 0; i < compacted.size(); ++i)
    if (i != spared) damage_compacted(compacted[i], /*removes=*/false);
  restart_all();
  if (!await_start() || !settle()) return;
  bool is_back = false;
  as_client([&](Client& c) -> Result<> {
    const auto done = admin::undelete(c.task, c.view, {.name = kName});
    is_back = done.has_value();
    const bool may_fail = spared == compacted.size() && !is_third_enough;
    if (done || (may_fail && done.error().code == Errc::kCorrupt)) return {};
    return std::unexpected(done.error());
  });
  ++reached_[is_back ? "undeletes around damage" : "undeletes refused for damage"];
  if (is_back) judge_table(/*may_be_lost=*/false);
}

void LossDrillRun::undelete(bool partial) {
  if (!await_start() || !settle()) return;
  const auto order = [partial](Client& c) -> Result<> {
    TRY(admin::undelete(c.task, c.view, {.name = kName, .partial = partial}));
    return {};
  };
  ++reached_[partial ? "undeletes across a gap" : "undeletes before a repair"];
  if (as_client(order)) judge_records();
}

// The first broker stops when another has given up the damage, and returns after the deletion.
void LossDrillRun::undelete_before_repair() {
  if (!await_start() || !scrub_finds_damage()) return;
  spawn("drill/order",
        [this](Client& c) { (void)client::Admin(c.view).elect_unclean(c.task, at_, c.in(5_s)); });
  const auto has_merged = [this] { return compaction(1).is_merged() || compaction(2).is_merged(); };
  const bool is_given_up = world_.run_until(has_merged, 5_s);
  world_.kill(cluster_.broker(0));
  blame(await_clients());
  if (!is_given_up || !trash_topic()) return;
  world_.restart(cluster_.broker(0));
  undelete(/*partial=*/false);
}

// A restore, an undelete and a mirror all replay the file, as this does.
void LossDrillRun::lost_commit() {
  if (!create_topic({}, "-1", {{"cleanup.policy", "compact"}, {"max.compaction.lag.ms", "2000"}}))
    return;
  transact(2, [this](Client& c, client::TransactionalProducer& producer) -> Result<> {
    TRY(producer.begin());
    TRY(send(c, producer, "committed"));
    return producer.commit(c.task, c.in(30_s));
  });
  world_.run_for(1_s);
  if (draws_.hits(1, 2, "a later record") && put("later", "new"))
    written_.push_back({"new", last_entry(key_)});
  world_.run_for(8_s);
  const bool is_trashed = draws_.hits(1, 3, "in the trash") && trash_topic();
  checkpoint();
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) damage_compacted(i, false, kKeyOfCommit);
  restart_all();
  if (is_trashed) return undelete(/*partial=*/true);
  if (draws_.hits(1, 2, "an undelete")) return undelete_before_repair();
  if (!give_up_damage()) return;
  judge_records();
  const uint32_t broker = any_broker();
  ProducerTable replayed;
  inspect_on(world_, cluster_.broker(broker), [&](Task& task, Runtime&) {
    Log& log = cluster_.node(broker)->find_partition(key_)->log();
    const auto entries = read_for_replay(task, log, log.committed());
    if (!expect(entries.has_value(), "unrepaired", "the log cannot be replayed")) return;
    for (const Entry& entry : *entries)
      replayed.apply(BatchView::parse(entry.payload).value(), entry.meta.id());
  });
  expect(!replayed.oldest_open(), "lost-write", "a copy of the log would abort a committed record");
}

bool LossDrillRun::change_metadata(std::vector<LogIndex>& changes) {
  return as_client([&](Client& c) -> Result<> {
    for (int64_t left = draws_.draw_between(2, 9, "changes"); left > 0; --left) {
      TRY(client::ClusterAdmin(c.view).alter_configs(
          c.task, std::nullopt, {{kRetention, std::to_string(changes.size() + 1)}}, c.in(30_s)));
      changes.push_back(last_entry(kMetadataPartition));
    }
    return c.runtime.sleep_for(c.task, 200_ms);
  });
}

void LossDrillRun::leave_uncommitted_changes(uint32_t leader) {
  world_.isolate(cluster_.broker(leader));
  BrokerContext& broker = cluster_.node(leader)->context();
  if (draws_.hits(1, 2, "an uncommitted deletion"))
    broker.run("drill/change", [&broker](Task& task) {
      (void)broker.controller().submit(task, DeleteTopicsCommand{{{kName, {}}}},
                                       broker.runtime().now() + 1_s);
    });
  for (int64_t left = draws_.draw_between(0, 8, "uncommitted changes"); left > 0; --left)
    broker.run("drill/change", [&broker, left](Task& task) {
      AlterConfigsCommand command;
      command.resources.push_back(
          {4,
           "",
           {{"log.retention.bytes", AlterConfigsCommand::Op::kSet, std::to_string(left << 30)}}});
      (void)broker.controller().submit(task, command, broker.runtime().now() + 1_s);
    });
  world_.run_for(100_ms);
}

// The learner stops first, and one voter next. Each log may overlap the one before it.
void LossDrillRun::older_metadata() {
  constexpr uint32_t kLearner = 3;
  std::vector<LogIndex> changes;
  if (!create_topic(0) || !write()) return;
  const uint32_t lagging = draws_.hits(1, 2, "the leader lags")
                               ? cluster_.leader_of(kMetadataPartition).value_or(0)
                               : static_cast<uint32_t>(draws_.draw(3, "broker"));
  std::optional<LogIndex> reach;
  size_t joined = 0;
  for (const uint32_t i : {kLearner, lagging, (lagging + 1) % 3, (lagging + 2) % 3}) {
    if (i != (lagging + 2) % 3 && !change_metadata(changes)) return;
    const LogIndex committed = cluster_.replica(i, kMetadataPartition)->log().last_index();
    if (i == lagging && cluster_.leader_of(kMetadataPartition) == i) leave_uncommitted_changes(i);
    world_.kill(cluster_.broker(i));
    cluster_.set_unclean(i, true);
    SimDisk& disk = world_.disk(cluster_.broker(i));
    const StoredLog log = read_stored_logs(disk.image())[kMetadataPartition];
    if (!reach || (log.state.value().prefix.index <= *reach && *reach < committed)) {
      reach = committed;
      ++joined;
    }
    if (log.snapshot && i != kLearner)
      disk.rot_at(log.snapshot->path, log.snapshot->position, 16, 1, draws_);
  }
  if (joined > 1) ++reached_["metadata joined from several logs"];
  world_.net().heal();
  restart_all();
  const Controller* first = nullptr;
  const auto is_recovered = [&] {
    for (uint32_t i = 0; i < kLearner; ++i) {
      first = cluster_.node(i) == nullptr ? nullptr : cluster_.node(i)->controller();
      if (first != nullptr && first->applied() >= changes.back()) return true;
    }
    return false;
  };
  if (!expect(world_.run_until(is_recovered, 90_s), "liveness", "the metadata stays damaged"))
    return;
  const ClusterImage& image = first->image();
  const auto found = image.cluster_configs().find(kRetention);
  const size_t kept =
      found == image.cluster_configs().end() ? 0 : parse_number<size_t>(found->second).value();
  expect(kept == changes.size() || changes[kept] > *reach, "lost-write",
         "a change of the metadata is given up, although the nodes held all entries up to it");
  expect(kept < changes.size() || *reach >= changes.back(), "G1a",
         "uncommitted entries of the metadata fill a gap");
  if (!expect(image.find_topic(kName) != nullptr, "early-delete",
              "a deletion that was never committed takes effect"))
    return;
  expect(kept == changes.size() || withholds_deletion(image), "early-delete",
         "metadata that has lost entries permits deletions");
  if (!await_start()) return;
  resume_retention(cluster_);
  world_.run_for(300_ms);
  if (settle()) judge_records();
}

void LossDrillRun::start() {
  if (!settle()) return;
  switch (drill_) {
    case LossDrill::kNone:
      return;
    case LossDrill::kOnlyReplica:
      return draws_.hits(1, 3, "the last chunk") ? lost_last_chunk() : only_replica();
    case LossDrill::kLostEnd:
      if (draws_.hits(1, 4, "a begin")) return lost_begin();
      if (draws_.hits(1, 2, "a chunk")) return lost_chunk();
      return draws_.hits(1, 2, "a marker") ? lost_marker() : lost_start();
    case LossDrill::kLaggingCopy:
      return lagging_copy();
    case LossDrill::kSurvivingQueue:
      return draws_.hits(1, 3, "a data file") ? unflushed_damage() : surviving_queue();
    case LossDrill::kLostAssignment:
      return lost_assignment();
    case LossDrill::kUndecidedLoss:
      return undecided_loss();
    case LossDrill::kLeftOutReplica:
      return left_out_replica();
    case LossDrill::kLateCopy:
      return late_copy();
    case LossDrill::kMergedFile:
    case LossDrill::kMixedTrash:
      return merged_file();
    case LossDrill::kLostCommit:
      return lost_commit();
    case LossDrill::kOlderMetadata:
      return older_metadata();
    case LossDrill::kLostEpoch:
      return lost_epoch();
    case LossDrill::kHolesAndFiles:
      return holes_and_files();
  }
}

namespace {

ClusterOptions options_of_loss_drill(LossDrill drill, Stream& draws) {
  ClusterOptions options;
  options.brokers = drill == LossDrill::kOnlyReplica ? 1 : 3;
  if (drill == LossDrill::kLateCopy || drill == LossDrill::kOlderMetadata)
    options.seeds = options.brokers++;
  NodeConfig& config = options.config;
  config.storage.wal_segment_bytes = 256_KiB;
  if (drill == LossDrill::kSurvivingQueue) config.storage.memory = 32_KiB;
  if (drill == LossDrill::kOlderMetadata) config.metadata_snapshot_entries = 4;
  if (draws.hits(1, 2, "snapshots")) config.snapshot_entries = 2;
  config.transactions.partitions = 1;
  config.groups.offsets_partitions = 1;
  config.housekeeping_interval = 500_ms;
  if (drill >= LossDrill::kLostCommit || drill == LossDrill::kOnlyReplica)
    config.security.super_users = {"User:ANONYMOUS"};
  config.security.acls = security::AclMode::kEnforce;
  config.security.allow_without_rules = true;
  return options;
}

}  // namespace

std::optional<Violation> run_loss_drill(LossDrill drill, World& world,
                                        std::map<std::string, uint64_t>& reached) {
  SimCluster cluster(world, options_of_loss_drill(drill, world.stream(StreamKind::kKnobs, 1)));
  LossDrillRun run(cluster, drill, reached);
  run.start();
  return world.failure() ? world.failure() : run.look();
}

}  // namespace taffrail::sim
