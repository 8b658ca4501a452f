// Three simulated replicas of a mirrored partition, into which a test copies batches by hand.
#pragma once

#include <gtest/gtest.h>

#include "client/consumer/fetched.h"
#include "controller/configs/features.h"
#include "controller/mirror/messages.h"
#include "partition/mirror/mirroring.h"
#include "partition/support/partition_world.h"
#include "partition/support/transactional.h"

namespace taffrail::test {

class MirroredPartition : public testing::Test, public PartitionWorld {
 protected:
  using Kind = MirrorChange::Kind;
  using Refusal = std::optional<PartitionFault>;
  using enum PartitionFault;

  MirroredPartition() : PartitionWorld(7, {}, /*snapshot_entries=*/4) {
    coordinators.at_once = Joined{JoinVerdict::kJoined, 1, Term(1)};
    EXPECT_TRUE(world.run_until(
        [&] { return feature_level(image(), kFormatVersion) == kFormatLevelMax; }, 60_s));
  }

  static Refusal refusal(const std::optional<Fault>& fault) {
    return fault ? Refusal(fault->what) : std::nullopt;
  }
  static Slice at(int64_t offset, Slice batch = timed_batch(1000), int32_t epoch = 3) {
    set_base_offset(batch.mutable_view(), Offset(offset));
    set_leader_epoch(batch.mutable_view(), epoch);
    return batch;
  }
  static Slice empty(int32_t offsets) {
    return BatchBuilder({.last_offset_delta = offsets - 1}).finish();
  }

  const ClusterImage& image() { return cluster.node(*leader())->context().controller().image(); }
  Partition& led() { return *replica(*leader()); }
  Mirroring& mirroring() { return led().mirroring(); }
  MirrorState state() { return mirroring().applied(); }
  MirrorTicket ticket() { return mirroring().ticket().value_or(MirrorTicket{}); }
  int64_t end() { return led().view().log_end.value; }

  /// The mirror's source has no file, so only the test copies.
  void change(Kind kind, Duration then = 500_ms) {
    const TopicRecord& topic = *image().find_topic(std::string_view("t"));
    MirrorChange asked{.kind = kind, .is_forced = true, .accepts_gap = accepts_gap};
    asked.mirror.spec = {.name = "east", .source = "east", .has_own_retention = own_retention};
    asked.mirror.source.cluster = "other";
    TopicMirror wanted = topic.mirror;
    wanted.source_topic = "t";
    wanted.source_id = Uuid{1, 2};
    wanted.first_offsets = {first_offset};
    if (kind != Kind::kAdd) asked.topics = {{"t", topic.id, 1, wanted}};
    on(*leader(), [&](Task& task, Runtime& runtime) {
      const auto done = cluster.node(*leader())->context().controller().submit(
          task, make_mirror_command(asked), runtime.now() + 10_s);
      ASSERT_TRUE(done) << done.error().text();
      EXPECT_EQ(done->items[0].error, protocol::ErrorCode::kNone) << done->items[0].message;
    });
    world.run_for(then);
  }
  void follow() {
    for (const Kind kind : {Kind::kAdd, Kind::kSeal, Kind::kFollow}) change(kind);
  }
  Refusal ask(const std::function<std::optional<Fault>(Task&, Instant)>& call) {
    Refusal result;
    on(*leader(),
       [&](Task& task, Runtime& runtime) { result = refusal(call(task, runtime.now() + 5_s)); });
    world.run_for(200_ms);
    return result;
  }
  Refusal copy(const std::vector<Slice>& batches, std::optional<MirrorTicket> given = {}) {
    ByteWriter out;
    for (const Slice& batch : batches) out.bytes(batch.view());
    return ask([&](Task&, Instant) {
      return mirroring().append(given.value_or(ticket()), Slice(out.view()));
    });
  }
  Refusal skip_to(int64_t to) {
    return ask([&](Task& task, Instant by) {
      return mirroring().skip_to(task, ticket(), Offset(to), by);
    });
  }
  void complete(int64_t from, int64_t to, std::optional<Offset> gap_end = {}) {
    const Mirroring::Round round{Offset(from), Offset(to), gap_end.value_or(state().gap_end),
                                 WallTime{wall_ms(*leader())}};
    EXPECT_FALSE(ask([&](Task&, Instant) { return mirroring().complete(ticket(), round); }));
  }
  Refusal delete_below(int64_t offset) {
    return ask([&](Task& task, Instant by) {
      const Faulty<Offset> start = led().delete_records(task, Offset(offset), by);
      return start ? std::nullopt : std::optional(start.error());
    });
  }
  Refusal produce(Slice batch) { return refusal(write(*leader(), std::move(batch))); }
  Refusal join(int64_t producer) {
    led().set_coordinators(&coordinators);
    return ask([&](Task&, Instant) {
      std::optional<Fault> result;
      led().join({"tx", ProducerId(producer), ProducerEpoch(0)}, [&](auto f) { result = f; });
      return result;
    });
  }
  void commit(int64_t producer) {
    const auto told = std::make_shared<std::optional<Marked>>();
    on(*leader(), [&](Task&, Runtime&) {
      led().mark({ProducerId(producer), ProducerEpoch(1), true, 2, 0, Term(1), {}},
                 [told](Marked marked) { *told = marked; });
    });
    world.run_for(200_ms);
    EXPECT_EQ(*told, Marked::kWritten);
  }
  /// The base offsets of the batches that one fetch gets.
  std::vector<int64_t> fetch(int64_t from, ByteCount max) {
    std::vector<int64_t> bases;
    on(*leader(), [&](Task& task, Runtime&) {
      const auto batches =
          mirroring().read_past_fillers(task, Offset(from), led().view(), max, true, nullptr);
      for (const Slice& batch : batches.value())
        bases.push_back(BatchView::of(batch)->base_offset().value);
    });
    return bases;
  }
  std::vector<int64_t> committed_records() {
    std::vector<int64_t> offsets;
    on(*leader(), [&](Task& task, Runtime&) {
      const ReadView view = led().view();
      std::vector<AbortedTransaction> told;
      const auto batches =
          mirroring().read_past_fillers(task, view.log_start, view, 1_MiB, true, &told);
      ByteWriter bytes;
      for (const Slice& batch : batches.value()) bytes.bytes(batch.view());
      std::vector<client::AbortedRange> aborted;
      for (const auto& [producer, first] : told) aborted.push_back({producer, first});
      const client::Fetched fetched = client::read_fetched(bytes.view(), {}, aborted).value();
      for (const auto& record : fetched.records) offsets.push_back(record.offset.value);
    });
    return offsets;
  }
  void cut_power() {
    for (uint32_t i = 0; i < 3; ++i) world.power_cut(cluster.broker(i));
    for (uint32_t i = 0; i < 3; ++i) world.restart(cluster.broker(i));
    settle();
    world.run_for(500_ms);
  }
  /// Only the leader learns of the role, and it dies before the others learn of the commit.
  void fail_over_while_becoming(MirrorRole role) {
    const uint32_t old = *leader();
    const LogIndex before = led().log().last_index();
    TopicMirror wanted = mirroring().wanted();
    wanted.role = role;
    ++wanted.serial;
    on(old, [&](Task&, Runtime&) { mirroring().set_wanted(wanted); });
    const auto has_entry = [&](uint32_t i) { return replica(i)->log().last_index() > before; };
    EXPECT_TRUE(world.run_until([&] { return has_entry(0) && has_entry(1) && has_entry(2); }, 1_s));
    world.kill(cluster.broker(old));
    await_leader_but(old);
    EXPECT_NE(state().role, role) << "the entry is applied already";
  }
  void compact(const std::string& delete_retention_ms) {
    set("cleanup.policy", "compact");
    set("max.compaction.lag.ms", "1");
    set("delete.retention.ms", delete_retention_ms);
  }

  bool own_retention = false;
  bool accepts_gap = false;
  int64_t first_offset = 0;
  CoordinatorsByHand coordinators;
};

}  // namespace taffrail::test
