#include "sim/kafka/drills/drills.h"

#include <set>

#include "client/admin/cluster_admin.h"
#include "client/admin/group_admin.h"
#include "client/admin/queue_admin.h"
#include "client/coordinator_link.h"
#include "controller/controller.h"
#include "controller/image/rewinds.h"
#include "node/startup/lineage.h"
#include "protocol/messages/add_offsets_to_txn.h"
#include "protocol/messages/consumer_group_heartbeat.h"
#include "protocol/messages/init_producer_id.h"
#include "record/builder.h"
#include "sim/kafka/aimed/node_strikes.h"
#include "sim/kafka/drills/slow_readers.h"
#include "sim/kafka/workloads/client_activity.h"

namespace taffrail::sim {
namespace {

class DrillRun final : public ClientActivity {
 public:
  explicit DrillRun(SimCluster& cluster)
      : ClientActivity(cluster, 1, 86'400_s), draws_(world_.stream(StreamKind::kWorkload)) {}
  void restore(bool by_command);
  void empty_seeds();
  void reuse_name();

 private:
  struct Writer {
    ProducerId id = kNoProducer;
    int32_t sequence = 0;
  };

  template <class... Args>
  bool expect(bool holds, fmt::format_string<Args...> what, Args&&... args) {
    if (!holds)
      blame(violated("generations", "{}", fmt::format(what, std::forward<Args>(args)...)));
    return !look();
  }
  bool settle(const std::vector<NodeId>& who = {});
  void as_client(const std::function<Result<>(Client&)>& attempt);
  ProducerId init_producer(const std::optional<std::string>& transactional_id);
  template <class Request>
  typename Request::Response ask_coordinator(protocol::CoordinatorType type,
                                             const Request& request);
  protocol::ConsumerGroupHeartbeatResponse heartbeat(int32_t epoch);
  void write(Writer& writer);
  void copy_disks(NodeId from, NodeId to);
  std::vector<NodeId> stop_and_back_up();

  Partition& leader(const client::TopicPartition& of) const;
  void judge_survivors(int32_t member_epoch, std::pair<ProducerId, ProducerEpoch> producer);
  void recreate_while_paused(BrokerId keeper);
  void judge_generation(uint32_t missed, Term epoch_before);

  Stream& draws_;
  const client::TopicPartition place_{"drill", 0};
  const client::TopicPartition brief_{"brief", 0};
  std::set<std::pair<ProducerId, ProducerEpoch>> given_;
  std::pair<ProducerId, ProducerEpoch> last_given_;
};

bool DrillRun::settle(const std::vector<NodeId>& who) {
  const auto why = cluster_.await_settled(60_s, who);
  return expect(!why, "the cluster of a drill does not settle: {}", why.value_or(""));
}

void DrillRun::as_client(const std::function<Result<>(Client&)>& attempt) {
  if (look()) return;
  spawn("drill/client", [&](Client& c) {
    Result<> done = attempt(c);
    for (const Instant end = c.in(20_s); !done && c.runtime.now() < end && rest(c, 100_ms);)
      done = attempt(c);
    if (!done) expect(false, "a client of a drill fails: {}", done.error().text());
  });
  blame(await_clients());
}

ProducerId DrillRun::init_producer(const std::optional<std::string>& transactional_id) {
  protocol::InitProducerIdResponse told;
  as_client([&](Client& c) -> Result<> {
    protocol::InitProducerIdRequest request;
    request.transactional_id = transactional_id;
    request.transaction_timeout_ms = 60'000;
    if (transactional_id) {
      client::CoordinatorLink link(c.view, *transactional_id,
                                   protocol::CoordinatorType::kTransaction);
      const auto answer = link.ask(c.task, request, c.in(2_s), /*version_max=*/5);
      link.close(c.task);
      told = TRY(answer);
    } else {
      const Connection connection = TRY(connect(c, place_));
      told = TRY(connection->call(c.task, request, c.in(2_s)));
    }
    return told.error_code == protocol::ErrorCode::kNone ? Result<>() : fail(Errc::kUnavailable);
  });
  last_given_ = {told.producer_id, told.producer_epoch};
  expect(given_.insert(last_given_).second, "producer id {} is given out twice with epoch {}",
         told.producer_id.value, told.producer_epoch.value);
  return told.producer_id;
}

// The group and the transactional id are both named "drill".
template <class Request>
typename Request::Response DrillRun::ask_coordinator(protocol::CoordinatorType type,
                                                     const Request& request) {
  typename Request::Response told;
  as_client([&](Client& c) -> Result<> {
    client::CoordinatorLink link(c.view, "drill", type);
    const auto answer = link.ask(c.task, request, c.in(2_s));
    const bool has_moved = answer && link.moved(answer->error_code);
    link.close(c.task);
    told = TRY(answer);
    return has_moved ? fail(Errc::kUnavailable) : Result<>();
  });
  return told;
}

protocol::ConsumerGroupHeartbeatResponse DrillRun::heartbeat(int32_t epoch) {
  protocol::ConsumerGroupHeartbeatRequest beat;
  beat.group_id = beat.member_id = "drill";
  beat.member_epoch = epoch;
  beat.rebalance_timeout_ms = 60'000;
  beat.subscribed_topic_names = {place_.topic};
  beat.topic_partitions.emplace();
  return ask_coordinator(protocol::CoordinatorType::kGroup, beat);
}

Partition& DrillRun::leader(const client::TopicPartition& of) const {
  const PartitionKey key{id_of_topic(of.topic), 0};
  (void)world_.run_until([&] { return cluster_.leader_of(key).has_value(); }, 60_s);
  return *cluster_.node(cluster_.leader_of(key).value())->find_partition(key);
}

// A record is stored at the log's end, or refused. A refused producer starts anew.
void DrillRun::write(Writer& writer) {
  if (writer.id == kNoProducer) writer = {init_producer(std::nullopt)};
  if (look()) return;
  const Offset end = leader(place_).view().log_end;
  as_client([&](Client& c) -> Result<> {
    using enum protocol::ErrorCode;
    BatchBuilder builder({.producer_id = writer.id,
                          .producer_epoch = ProducerEpoch(0),
                          .base_sequence = Sequence(writer.sequence)});
    builder.add(c.runtime.wall_now().ms, "key", "value");
    const Connection connection = TRY(connect(c, place_));
    const auto answer =
        TRY(connection->call(c.task, produce_request(place_, builder.finish()), c.in(2_s), 12));
    const auto& told = answer.responses.at(0).partition_responses.at(0);
    if (told.error_code == kOutOfOrderSequenceNumber || told.error_code == kUnknownProducerId) {
      writer = {};
      return {};
    }
    if (told.error_code != kNone) return fail(Errc::kUnavailable);
    ++writer.sequence;
    expect(told.base_offset == end,
           "a record is acknowledged at offset {} of a log that ended at {}",
           told.base_offset.value, end.value);
    return {};
  });
}

void DrillRun::copy_disks(NodeId from, NodeId to) {
  for (uint32_t d = 0; d < world_.disk_count(from); ++d)
    world_.disk(to, d).image() = copy_of(world_.disk(from, d), draws_);
}

std::vector<NodeId> DrillRun::stop_and_back_up() {
  std::vector<NodeId> backups;
  for (uint32_t i = 0; i < 3; ++i) {
    const uint32_t disks = world_.disk_count(cluster_.broker(i));
    backups.push_back(world_.add_node({.shards = disks, .disks = disks}));
    world_.kill(cluster_.broker(i));
    copy_disks(cluster_.broker(i), backups[i]);
  }
  return backups;
}

void DrillRun::restore(bool by_command) {
  as_client([&](Client& c) {
    const bool made =
        create(c, {place_.topic, 1, 3}) && create(c, {brief_.topic, 1, 3, {{"retention.ms", "1"}}});
    return made ? Result<>() : fail(Errc::kUnavailable);
  });
  std::vector<Writer> writers(3);
  if (!settle()) return;
  write(writers[0]);
  if (by_command) init_producer("drill");
  const auto producer = last_given_;
  const int32_t member_epoch = by_command ? heartbeat(0).member_epoch : 0;
  if (!settle()) return;
  const std::string id = cluster_.node(0)->context().cluster_for_clients();
  const std::vector<NodeId> backups = stop_and_back_up();
  for (uint32_t i = 0; i < 3; ++i) world_.restart(cluster_.broker(i));
  if (!settle()) return;
  write(writers[0]);
  write(writers[1]);
  if (by_command) init_producer("drill");
  const Term epoch = leader(place_).epoch();

  const auto missed = static_cast<uint32_t>(by_command ? draws_.draw(3, "who misses it") : 3);
  std::vector<NodeId> restored;
  for (uint32_t i = 0; i < 3; ++i) {
    if (i == missed) continue;
    world_.kill(restored.emplace_back(cluster_.broker(i)));
    if (by_command) blame(run_restore_command(world_, backups[i], "drill", draws_));
    copy_disks(backups[i], cluster_.broker(i));
  }
  if (by_command) world_.kill(cluster_.broker(missed));
  for (const NodeId machine : restored) world_.restart(machine);
  if (by_command)
    world_.after(1_ms * draws_.draw_between(0, 1'000, "until it returns"),
                 [this, missed] { world_.restart(cluster_.broker(missed)); });
  if (!settle(restored)) return;
  if (by_command) judge_survivors(member_epoch, producer);
  for (int left = 8; left > 0; --left) write(writers[draws_.draw(3, "writer")]);
  if (by_command) judge_generation(missed, epoch);
  for (uint32_t i = 0; i < 3 && !look(); ++i)
    expect(cluster_.node(i)->context().cluster_for_clients() == id,
           "broker {} tells clients another cluster id after the restore", i + 1);
}

// The backup knows both clients, which may have read or written what is now lost.
void DrillRun::judge_survivors(int32_t member_epoch,
                               std::pair<ProducerId, ProducerEpoch> producer) {
  using enum protocol::ErrorCode;
  expect(heartbeat(member_epoch).error_code == kUnknownMemberId,
         "a member of a group outlives a restore");
  const protocol::AddOffsetsToTxnRequest add{"drill", producer.first, producer.second, "drill"};
  expect(ask_coordinator(protocol::CoordinatorType::kTransaction, add).error_code != kNone,
         "a transaction continues across a restore");
}

// The pause of retention may last for days, so it must hold up no request.
void DrillRun::recreate_while_paused(BrokerId keeper) {
  const client::TopicPartition at{"again", 0};
  client::NewTopic topic{.name = at.topic};
  topic.replicas.emplace_back().push_back(keeper);
  const auto create_and_commit = [&](Client& c) -> Result<> {
    if (!create(c, topic)) return fail(Errc::kUnavailable);
    return client::GroupAdmin(c.view).set_offsets(c.task, "readers", {{at, Offset(0)}}, c.in(2_s));
  };
  const auto gone = [](const Result<>& done) {
    return done || done.error().code == Errc::kNotFound ? Result<>() : done;
  };
  as_client(create_and_commit);
  as_client([&](Client& c) {
    return client::QueueAdmin(c.view).set_offsets(c.task, "workers", {{at, Offset(0)}}, c.in(2_s));
  });
  as_client([&](Client& c) {
    return gone(client::Admin(c.view).delete_topic(c.task, at.topic, c.in(2_s)));
  });
  if (draws_.hits(1, 2, "the topic returns")) as_client(create_and_commit);
  as_client([&](Client& c) {
    return gone(client::GroupAdmin(c.view).remove(c.task, "workers", c.in(2_s)));
  });
}

void DrillRun::judge_generation(uint32_t missed, Term epoch_before) {
  init_producer("drill");
  as_client([&](Client& c) -> Result<> {
    BatchBuilder builder;
    builder.add(c.runtime.wall_now().ms - 60'000, "key", "value");
    const Connection connection = TRY(connect(c, brief_));
    const auto answer =
        TRY(connection->call(c.task, produce_request(brief_, builder.finish()), c.in(2_s), 12));
    const auto code = answer.responses.at(0).partition_responses.at(0).error_code;
    return code == protocol::ErrorCode::kNone ? Result<>() : fail(Errc::kUnavailable);
  });
  world_.run_for(5_s);
  if (!expect(!cluster_.serving(missed), "broker {} has missed the restore, and serves",
              missed + 1))
    return;
  expect(cluster_.node((missed + 1) % 3)->context().notices().contains("former generation"),
         "no finding names broker {}, which has missed the restore", missed + 1);
  expect(leader(place_).epoch() > epoch_before, "the leader epoch {} is used again",
         leader(place_).epoch().value);
  expect(leader(brief_).view().log_start == Offset(0), "retention deletes after a restore");
  recreate_while_paused(id_of_broker((missed + 1) % 3));
  resume_retention(cluster_);
  world_.wipe(cluster_.broker(missed));
  world_.restart(cluster_.broker(missed));
  world_.run_for(3_s);
  if (settle()) expect(leader(brief_).view().log_start > Offset(0), "retention does not resume");
}

// A trim leaves the returning replica without the entries that could be compared.
void DrillRun::reuse_name() {
  as_client([&](Client& c) {
    return create(c, {place_.topic, 1, 3}) ? Result<>() : fail(Errc::kUnavailable);
  });
  if (!settle()) return;
  const PartitionKey key{id_of_topic(place_.topic), 0};
  const std::vector<NodeId> backups = stop_and_back_up();
  for (const NodeId backup : backups) blame(run_restore_command(world_, backup, "drill", draws_));
  const auto restore_and_write = [&](uint32_t left_out, int64_t records) {
    std::vector<NodeId> restored;
    for (uint32_t i = 0; i < 3; ++i)
      if (i != left_out) copy_disks(backups[i], restored.emplace_back(cluster_.broker(i)));
    for (const NodeId machine : restored) world_.restart(machine);
    settle(restored);
    for (Writer writer; records > 0 && !look(); --records) write(writer);
    return !look();
  };
  if (!restore_and_write(3, 12)) return;
  const Offset start(draws_.draw_between(0, 12, "start"));
  as_client([&](Client& c) -> Result<> {
    TRY(client::ClusterAdmin(c.view).trim(c.task, place_, start, c.in(2_s)));
    return c.runtime.sleep_for(c.task, 1_s);
  });
  for (uint32_t i = 0; i < 3; ++i) world_.kill(cluster_.broker(i));
  world_.run_for(30_s);
  const auto stale = static_cast<uint32_t>(draws_.draw(3, "who returns"));
  if (!restore_and_write(stale, draws_.draw_between(1, 6, "records"))) return;
  const EntryId acknowledged = leader(place_).log().last();
  // Without its lineage the node is not refused, and Raft alone has to notice.
  const bool remembers = draws_.hits(1, 2, "the lineage");
  if (!remembers)
    (void)world_.disk(cluster_.broker(stale))
        .image()
        .remove(std::string(kLineageFile), /*directory=*/false);
  world_.restart(cluster_.broker(stale));
  world_.run_for(8_s);
  const RaftGroup* replica = cluster_.replica(stale, key);
  expect(!remembers || (replica == nullptr && !cluster_.serving(stale)),
         "broker {} comes from an earlier restore, and is not refused", stale + 1);
  // A node that finds the number in its metadata is refused again, and follows nobody.
  if (replica == nullptr || replica->raft().term() < acknowledged.term) return;
  expect(!replica->quarantine().empty() ||
             replica->log().term_at(acknowledged.index) == acknowledged.term,
         "broker {} takes part with the log of an earlier restore", stale + 1);
}

void DrillRun::empty_seeds() {
  if (!settle()) return;
  const auto all_vote = [this] {
    for (uint32_t i = 0; i < 5; ++i)
      if (const Configuration& members = cluster_.replica(i, kMetadataPartition)->configuration();
          members.joint() || members.voters.size() < 5)
        return false;
    return true;
  };
  if (!expect(world_.run_until(all_vote, 60_s), "five brokers do not become voters")) return;
  world_.run_for(500_ms);
  const ClusterId generation = cluster_.node(0)->context().cluster();
  // Seeds that return together can agree before a survivor has dialled either of them.
  const Duration away = 1_ms * draws_.draw_between(1, 6'000, "until they return");
  const int64_t spread_ms = draws_.hits(3, 4, "together") ? 1 : 4'000;
  for (uint32_t i = 0; i < cluster_.seed_count(); ++i) {
    world_.wipe(cluster_.broker(i));
    world_.after(away + 1_ms * draws_.draw_between(0, spread_ms, "later"),
                 [this, i] { world_.restart(cluster_.broker(i)); });
  }
  expect(cluster_.await_serving(60_s), "seeds with new disks do not start");
  for (uint32_t i = 0; i < cluster_.seed_count() && !look(); ++i)
    expect(cluster_.node(i)->context().cluster() == generation,
           "broker {} has founded a second cluster with its new disk", i + 1);
}

}  // namespace

// Asks through the broker itself, so that it needs no rights and no client's connection.
void resume_retention(SimCluster& cluster) {
  for (uint32_t i = 0; i < cluster.broker_count(); ++i) {
    const Controller* controller = cluster.serving(i) ? cluster.node(i)->controller() : nullptr;
    if (controller == nullptr || !controller->is_leader() ||
        !is_retention_paused(controller->image()))
      continue;
    BrokerContext& broker = cluster.node(i)->context();
    broker.run("operator/resume", [&broker](Task& task) {
      AlterConfigsCommand command;
      command.resources.push_back(
          {4, "", {{std::string(kRetentionPausedConfig), AlterConfigsCommand::Op::kDelete, {}}}});
      (void)broker.controller().submit(task, command, broker.runtime().now() + 1_s);
    });
  }
}

std::optional<Violation> run_drill(Drill drill, World& world) {
  if (drill == Drill::kSlowReaders) return run_slow_readers(world);
  ClusterOptions options;
  options.brokers = drill == Drill::kEmptySeeds ? 5 : 3;
  options.seeds = drill == Drill::kEmptySeeds ? 2 : 3;
  options.config.data_dirs.resize(1 + world.stream(StreamKind::kKnobs, 1).draw(2, "directories"));
  options.config.storage.wal_segment_bytes = 256_KiB;
  options.config.storage.scale_down = 256;
  options.config.transactions.partitions = 1;
  options.config.groups.offsets_partitions = 1;
  options.config.housekeeping_interval = 500_ms;
  SimCluster cluster(world, options);
  DrillRun run(cluster);
  if (drill == Drill::kEmptySeeds)
    run.empty_seeds();
  else if (drill == Drill::kReusedName)
    run.reuse_name();
  else
    run.restore(drill == Drill::kRestore);
  return world.failure() ? world.failure() : run.look();
}

}  // namespace taffrail::sim
