#include "sim/kafka/queues/queue_workload.h"

#include <algorithm>
#include <deque>

#include "client/admin/cluster_admin.h"
#include "client/admin/config_admin.h"
#include "client/producer/transactional_producer.h"
#include "protocol/messages/alter_share_group_offsets.h"
#include "protocol/messages/delete_groups.h"
#include "protocol/messages/delete_share_group_offsets.h"
#include "protocol/messages/describe_share_group_offsets.h"
#include "protocol/messages/share_group_heartbeat.h"
#include "record/builder.h"
#include "sim/kafka/checkers/facts.h"
#include "sim/kafka/queues/group_coordinator.h"
#include "sim/kafka/queues/queue_configs.h"
#include "sim/kafka/queues/queue_operator.h"
#include "sim/kafka/queues/queue_redrives.h"
#include "sim/kafka/queues/queue_rules.h"
#include "sim/kafka/queues/queue_watch.h"
#include "sim/kafka/queues/queue_worker.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/wait.h"
#include "sim/kafka/workloads/client_activity.h"

namespace taffrail::sim {
namespace {

const NoteKind kNoteClientReset("client.reset_group");
const NoteKind kNoteClientAlter("client.alter_queue");

// Changes one config, or none if it draws the present value.
queue::Config draw_changed_config(Stream& draws, queue::Config config) {
  const uint64_t which = draws.draw(8, "which config");
  if (which < 2)
    config.filter = config.filter.empty() || draws.hits(1, 4, "another filter")
                        ? filter_text(static_cast<QueueFilter>(1 + draws.draw(2, "which filter")))
                        : "";
  if (which == 2) config.orders_by_key = !config.orders_by_key;
  if (which == 3) config.delivery_limit = static_cast<int32_t>(draws.draw_between(2, 5, "limit"));
  if (which == 4 || which == 5)
    config.dead_letter_topic = config.dead_letter_topic.empty() ? kDeadJobsTopic : "";
  if (which == 6) set_backoff(config, 100_ms * draws.draw_between(0, 3, "back-off"));
  if (which == 7) config.read_committed = !config.read_committed;
  return config;
}

class QueueWorkload final : public ClientActivity {
 public:
  QueueWorkload(SimCluster& cluster, const AppliedLogs& applied, QueueOptions options);

  void start() override;
  std::optional<Violation> look() override;
  std::optional<Violation> finish() override;
  void stop() override {
    ClientActivity::stop();
    phase_ = Phase::kOver;
  }
  std::vector<Violation> judge() override;
  void count(std::map<std::string, uint64_t>& reached) const override;

 private:
  using ErrorCode = protocol::ErrorCode;
  using Outcome = QueueHistory::Outcome;
  enum class Phase : uint8_t { kTrouble, kDraining, kDeleting, kOver };
  /// A queue that delivers nothing for this long after the heal is stuck.
  static constexpr Duration kTimeout = 45_s;

  void add_crew(std::string group);
  void set_up(Client& c);
  bool await_topic(Client& c);
  client::ProducerOptions drawn_producer(Client& c) const;
  void send_jobs(Client& c, auto& producer);
  void write(Client& c);
  void write_transactions(Client& c);
  void work(Client& c, QueueCrew& crew);
  bool await_delivery(Client& c);
  void stay_away(Client& c);
  void change_configs(Client& c);
  void redrive_often(Client& c);
  void write_first_record(Client& c, int32_t partition);
  void grow(Client& c);
  void trim(Client& c);
  void cancel_often(Client& c);
  void purge_often(Client& c);
  void elect(Client& c);
  void reset_often(Client& c, QueueCrew& crew);
  bool reset(Client& c, QueueCrew& crew);
  ErrorCode send_reset(Client& c, Connection to, const std::string& group,
                       QueueHistory::Reset& how);
  void come_and_go(Client& c);
  bool delete_group(Client& c, const std::string& group);
  Result<Connection> connect_to_group(Client& c, const std::string& group);

  bool mend_dead_letter_topic(Client& c);
  bool redrive_finally(Client& c);
  void drain(Client& c);
  std::optional<std::string> why_not_drained(Client& c, QueueCrew& crew);
  bool may_stay_undrained(const QueueCrew& crew, Instant since) const;
  void remove_groups(Client& c);
  /// Between two calls of send_jobs(), which sends three records on average.
  Duration write_pause() const {
    return options_.length * (options_.transactions ? 4 : 2) / int64_t{options_.records};
  }

  const QueueOptions options_;
  QueueLogs logs_;
  QueueWatch watch_;
  QueueConfigWatch configs_;
  std::deque<QueueCrew> crews_;         ///< The first group is never reset.
  std::vector<std::string> to_delete_;  ///< These groups must leave nothing behind.
  Phase phase_ = Phase::kTrouble;
  uint64_t next_job_ = 0;
};

QueueWorkload::QueueWorkload(SimCluster& cluster, const AppliedLogs& applied, QueueOptions options)
    : ClientActivity(cluster, kFirstQueueStream, options.length),
      options_(std::move(options)),
      logs_(cluster, applied, options_),
      watch_(cluster, applied),
      configs_(cluster, applied, options_) {
  add_crew(kSteadyGroup);
  if (!options_.resets) return;
  add_crew(fmt::format("{}reset", kQueueGroupPrefix));
  to_delete_.push_back(crews_.back().history.group);
}

void QueueWorkload::add_crew(std::string group) {
  crews_.push_back({cluster_,
                    logs_,
                    watch_,
                    reached_,
                    {.group = std::move(group),
                     .topic = kJobsTopic,
                     .config = options_.config,
                     .keeps_unfinished = options_.cleanup == QueueCleanup::kRetain},
                    options_.chooses_delays});
}

void QueueWorkload::start() {
  spawn("queues/setup", [this](Client& c) { set_up(c); });
  // The first request for a coordinator creates its topic.
  spawn("queues/lookup", [this](Client& c) {
    while (rest(c, 50_ms) && !log_of_group(cluster_, ""))
      (void)client::find_coordinator(c.task, c.view, crews_[0].history.group, c.in(1_s));
  });
  spawn("queues/writer", [this](Client& c) { write(c); });
  if (options_.transactions) spawn("queues/writer", [this](Client& c) { write_transactions(c); });
  for (QueueCrew& crew : crews_)
    for (uint32_t i = 0; i < (&crew == &crews_[0] ? options_.workers : 2); ++i)
      spawn("queues/worker", [this, &crew](Client& c) { work(c, crew); });
  if (options_.has_absence) spawn("queues/absence", [this](Client& c) { stay_away(c); });
  if (options_.changes > 0) spawn("queues/configs", [this](Client& c) { change_configs(c); });
  for (uint32_t i = 0; i < options_.redrivers; ++i)
    spawn("queues/redriver", [this](Client& c) { redrive_often(c); });
  if (options_.cancels) spawn("queues/cancel", [this](Client& c) { cancel_often(c); });
  if (options_.purges) spawn("queues/purge", [this](Client& c) { purge_often(c); });
  if (options_.config.limits_records && !options_.config.orders_by_key && options_.changes == 0)
    spawn("queues/elect", [this](Client& c) { elect(c); });
  if (options_.grows) spawn("queues/grow", [this](Client& c) { grow(c); });
  if (options_.cleanup == QueueCleanup::kTrim) spawn("queues/trim", [this](Client& c) { trim(c); });
  if (!options_.resets) return;
  spawn("queues/reset", [this](Client& c) { reset_often(c, crews_[1]); });
  spawn("queues/brief", [this](Client& c) { come_and_go(c); });
}

// The topic is created last, so every broker that knows it has the configs of the groups.
void QueueWorkload::set_up(Client& c) {
  for (const QueueCrew& crew : crews_) {
    const client::ConfigResource group{protocol::ConfigResourceType::kGroup, crew.history.group};
    do {
      if (!rest(c, 30_ms)) return;
    } while (!client::ConfigAdmin(c.view).alter(c.task, group, share_group_configs(options_.config),
                                                c.in(2_s)));
  }
  const bool needs_letters = options_.has_dead_letter_topic() && !options_.late_dead_letter_topic;
  if (!needs_letters || create(c, dead_jobs_topic(options_))) (void)create(c, jobs_topic(options_));
}

bool QueueWorkload::await_topic(Client& c) {
  for (logs_.follow(); logs_.topic().is_zero(); logs_.follow())
    if (!rest(c, 50_ms)) return false;
  return true;
}

client::ProducerOptions QueueWorkload::drawn_producer(Client& c) const {
  client::ProducerOptions options;
  options.codec = static_cast<Codec>(c.draws.draw(5, "codec"));
  options.request_timeout = 2_s;
  options.delivery_timeout = 4_s;
  options.create_topics = false;
  return options;
}

void QueueWorkload::send_jobs(Client& c, auto& producer) {
  const auto partition =
      static_cast<int32_t>(c.draws.draw(static_cast<uint64_t>(logs_.partitions()), "partition"));
  if (const client::TopicView* known = c.view.find_topic(kJobsTopic);
      known != nullptr && known->find(partition) == nullptr)
    (void)c.view.refresh(c.task, {kJobsTopic}, c.in(1_s));
  for (int64_t left = c.draws.draw_between(1, 5, "records"); left > 0; --left) {
    const uint64_t number = next_job_++;
    if (!producer.send(c.task, kJobsTopic, partition,
                       draw_job(c.draws, options_, number, logs_.true_wall_ms()), number,
                       c.in(1_s)))
      return;
  }
}

void QueueWorkload::write(Client& c) {
  if (!await_topic(c)) return;
  client::Producer producer(c.view, drawn_producer(c));
  while (rest(c, write_pause())) send_jobs(c, producer);
  (void)producer.flush(c.task, c.in(5_s));
  producer.close(c.task);
}

void QueueWorkload::write_transactions(Client& c) {
  if (!await_topic(c)) return;
  client::TransactionalProducer producer(
      c.view, {.id = "queue-writer", .timeout = 3_s, .producer = drawn_producer(c)});
  for (bool ready = false; rest(c, write_pause() / 2);) {
    ready = (ready || producer.init(c.task, c.in(3_s))) && producer.begin();
    if (!ready) continue;
    do {
      send_jobs(c, producer);
    } while (rest(c, write_pause() / 2) && c.draws.hits(1, 2, "the transaction goes on"));
    const bool commits = c.draws.hits(3, 5, "it commits");
    ready = (commits && producer.commit(c.task, c.in(3_s))) || producer.abort(c.task, c.in(3_s));
  }
  producer.close(c.task);
}

void QueueWorkload::work(Client& c, QueueCrew& crew) {
  const auto goes_on = [this, &crew] {
    return phase_ == Phase::kTrouble && !crew.is_away && world_.now() < Instant{} + options_.length;
  };
  if (!await_topic(c)) return;
  while (rest(c, 60_ms))
    if (goes_on()) QueueWorker(crew, c.view, c.draws, /*is_calm=*/false).run(c.task, goes_on);
}

bool QueueWorkload::await_delivery(Client& c) {
  while (crews_[0].last_delivery == Instant{})
    if (!rest(c, 50_ms)) return false;
  return true;
}

// Records gather meanwhile, so that compaction and retention meet them before any worker does.
void QueueWorkload::stay_away(Client& c) {
  if (!await_delivery(c) || !rest(c, options_.length / 10)) return;
  crews_[0].is_away = true;
  (void)rest(c, options_.length / 4);
  crews_[0].is_away = false;
}

// The oracles learn from the metadata whether a request has acted.
void QueueWorkload::change_configs(Client& c) {
  queue::Config config = options_.config;
  bool obeys_headers = options_.obeys_headers;
  if (!await_delivery(c)) return;
  while (rest(c, options_.length / int64_t{options_.changes})) {
    const bool is_of_topic = c.draws.hits(1, 7, "the topic's config");
    world_.note(kNoteClientAlter, std::nullopt, [&](Note& note) {
      note.says("asks to change a config of {}", is_of_topic ? kJobsTopic : kSteadyGroup)
          .about(subject::group(kSteadyGroup));
    });
    if (is_of_topic) {
      obeys_headers = !obeys_headers;
      (void)client::Admin(c.view).alter_topic(
          c.task, kJobsTopic, {{kShareHeadersConfig, obeys_headers ? "true" : "false"}}, c.in(1_s));
      continue;
    }
    config = draw_changed_config(c.draws, std::move(config));
    configs_.expect(config);
    (void)client::ConfigAdmin(c.view).alter(c.task,
                                            {protocol::ConfigResourceType::kGroup, kSteadyGroup},
                                            share_group_configs(config), c.in(1_s));
  }
}

void QueueWorkload::redrive_often(Client& c) {
  if (!await_delivery(c)) return;
  // The topic is unknown while all brokers are down, so an earlier sight of it counts.
  bool has_seen = false;
  const auto may_be_open = [&] { return has_seen |= !id_of_topic(kTransactionsTopic).is_zero(); };
  while (rest(c, options_.length / 16)) {
    may_be_open();
    redrive_roughly(c.task, c.view, c.draws, reached_);
  }
  // Other oracles do not wait as long as the transaction of a killed redrive may stay open.
  const Instant limit = world_.now() + kTimeout;
  while (phase_ == Phase::kTrouble && world_.now() < limit && may_be_open() &&
         !end_redrives(c.task, c.view))
    if (!c.runtime.sleep_for(c.task, 200_ms)) return;
}

// The writer sees the first leader before any other client could, so that a record may be committed
// before the queue is open. It sends no record twice.
void QueueWorkload::write_first_record(Client& c, int32_t partition) {
  for (uint32_t broker = 0; broker < cluster_.broker_count(); ++broker) (void)connect(c, broker);
  while (rest(c, 1_ms)) {
    const std::optional<uint32_t> leader = cluster_.leader_of({logs_.topic(), partition});
    const auto connection = leader ? connect(c, *leader) : fail(Errc::kUnavailable);
    if (!connection) continue;
    BatchBuilder batch;
    batch.add(logs_.true_wall_ms(), "k0", std::to_string(next_job_++));
    (void)(*connection)
        ->call(c.task, produce_request({kJobsTopic, partition}, batch.finish()), c.in(1_s));
    return;
  }
}

// Without workers, the coordinator has to open the queues of the added partitions by itself.
void QueueWorkload::grow(Client& c) {
  if (!await_topic(c)) return;
  do {
    if (!rest(c, options_.has_absence ? 50_ms : options_.length / 4)) return;
  } while (options_.has_absence && !crews_[0].is_away);
  const auto count = options_.partitions + static_cast<int32_t>(c.draws.draw_between(1, 2, "by"));
  for (QueueCrew& crew : crews_)
    for (int32_t p = options_.partitions; p < count && crew.last_delivery > Instant{}; ++p)
      crew.history.added.insert(p);
  for (int32_t p = options_.partitions; p < count; ++p)
    spawn("queues/first-record", [this, p](Client& own) { write_first_record(own, p); });
  do {
    if (client::Admin(c.view).grow_topic(c.task, kJobsTopic, count, c.in(2_s)))
      ++reached_["queue topics grown"];
  } while (rest(c, 200_ms) && logs_.partitions() < count);
}

void QueueWorkload::cancel_often(Client& c) {
  if (!await_delivery(c)) return;
  while (rest(c, options_.length / 16)) {
    const auto p = static_cast<int32_t>(c.draws.draw_between(0, logs_.partitions() - 1, "where"));
    const Offset offset = logs_.end_of(p) - c.draws.draw_between(1, 8, "which job");
    if (offset >= Offset(0)) cancel_job(c.task, c.view, crews_[0], {p, offset});
  }
}

void QueueWorkload::purge_often(Client& c) {
  if (!await_delivery(c)) return;
  while (rest(c, options_.length / 8)) {
    const auto p = static_cast<int32_t>(c.draws.draw_between(0, logs_.partitions() - 1, "where"));
    const Offset end = logs_.end_of(p) - c.draws.draw_between(0, 8, "newer jobs");
    if (const auto connection = connect_to_group(c, kSteadyGroup))
      purge_jobs(c.task, **connection, crews_[0], {p, std::max(end, Offset(0))}, c.in(2_s));
  }
}

void QueueWorkload::elect(Client& c) {
  if (!await_delivery(c) || !rest(c, options_.length / 4)) return;
  const Term term = logs_.term_of(0);
  for (int asked = 0; asked < 40 && rest(c, 30_ms) && logs_.term_of(0) == term; ++asked)
    move_leader_gently(crews_[0], {logs_.topic(), 0});
}

void QueueWorkload::trim(Client& c) {
  if (!await_topic(c)) return;
  while (rest(c, options_.length / 8)) {
    const auto p = static_cast<int32_t>(c.draws.draw_between(0, logs_.partitions() - 1, "where"));
    const Offset before(c.draws.draw_between(0, logs_.end_of(p).value, "new start"));
    (void)client::ClusterAdmin(c.view).trim(c.task, {kJobsTopic, p}, before, c.in(2_s));
  }
}

Result<ClientActivity::Connection> QueueWorkload::connect_to_group(Client& c,
                                                                   const std::string& group) {
  const std::optional<uint32_t> broker = broker_of_group(cluster_, group);
  if (!broker) return fail(Errc::kUnavailable, "the group has no coordinator");
  return connect(c, *broker);
}

// The first attempts meet members that have not left yet, and must change nothing.
void QueueWorkload::reset_often(Client& c, QueueCrew& crew) {
  if (!await_topic(c)) return;
  while (rest(c, options_.length / 6)) {
    crew.is_away = true;
    for (int attempts = 0; attempts < 12 && !reset(c, crew) && rest(c, 100_ms);) ++attempts;
    crew.is_away = false;
  }
}

bool QueueWorkload::reset(Client& c, QueueCrew& crew) {
  const std::string& group = crew.history.group;
  const auto connection = connect_to_group(c, group);
  if (!connection) return false;
  QueueHistory::Reset& how = crew.history.resets.emplace_back(world_.now());
  const ErrorCode code = send_reset(c, *connection, group, how);
  if (code == ErrorCode::kNetworkException) return false;
  how.answered = world_.now();
  if (code == ErrorCode::kNonEmptyGroup || code == ErrorCode::kGroupIdNotFound)
    how.outcome = Outcome::kRefused;
  if (code != ErrorCode::kNone) return false;
  how.outcome = Outcome::kConfirmed;
  ++reached_["share groups reset"];
  world_.note(kNoteClientReset, std::nullopt, [&](Note& note) {
    note.says("is told that the offsets of group {} are {}", group,
              how.starts.empty() ? "deleted" : "altered")
        .about(subject::group(group));
  });
  return true;
}

// Returns the first error of the response, or kNetworkException if there is no response.
protocol::ErrorCode QueueWorkload::send_reset(Client& c, Connection to, const std::string& group,
                                              QueueHistory::Reset& how) {
  const uint64_t kind = c.draws.draw(4, "which reset");
  if (kind == 0) {
    const auto answer = to->call(c.task, protocol::DeleteGroupsRequest{{group}}, c.in(8_s));
    return answer && answer->results.size() == 1 ? answer->results[0].error_code
                                                 : ErrorCode::kNetworkException;
  }
  if (kind == 1) {
    const auto answer = to->call(
        c.task, protocol::DeleteShareGroupOffsetsRequest{group, {{kJobsTopic}}}, c.in(8_s));
    if (!answer) return ErrorCode::kNetworkException;
    return answer->responses.empty() ? answer->error_code : answer->responses[0].error_code;
  }
  protocol::AlterShareGroupOffsetsRequest request{group, {{kJobsTopic}}};
  for (int32_t p = 0; p < logs_.partitions(); ++p) {
    how.starts[p] = Offset(c.draws.draw_between(0, logs_.end_of(p).value, "new start"));
    request.topics[0].partitions.push_back({p, how.starts[p]});
  }
  const auto answer = to->call(c.task, request, c.in(8_s));
  if (!answer) return ErrorCode::kNetworkException;
  for (const auto& topic : answer->responses)
    for (const auto& partition : topic.partitions)
      if (partition.error_code != ErrorCode::kNone) return partition.error_code;
  return answer->error_code;
}

// Each group is deleted so soon that its orders to open the queues may still be on their way.
void QueueWorkload::come_and_go(Client& c) {
  constexpr size_t kGroupsMax = 12;
  while (to_delete_.size() < kGroupsMax && rest(c, options_.length / 12)) {
    const std::string group = fmt::format("{}brief-{}", kQueueGroupPrefix, to_delete_.size());
    const auto connection = connect_to_group(c, group);
    if (!connection) continue;
    to_delete_.push_back(group);
    protocol::ShareGroupHeartbeatRequest request{group, "brief"};
    request.subscribed_topic_names = {{kJobsTopic}};
    (void)(*connection)->call(c.task, request, c.in(2_s));
    if (c.draws.hits(1, 2, "the member stays a moment")) (void)rest(c, 30_ms);
    request = {group, "brief", request.kLeave};
    (void)(*connection)->call(c.task, request, c.in(2_s));
    if (delete_group(c, group)) ++reached_["share groups deleted"];
  }
}

bool QueueWorkload::delete_group(Client& c, const std::string& group) {
  const auto connection = connect_to_group(c, group);
  if (!connection) return false;
  const auto answer =
      (*connection)->call(c.task, protocol::DeleteGroupsRequest{{group}}, c.in(8_s));
  return answer && answer->results.size() == 1 && answer->results[0].error_code == ErrorCode::kNone;
}

// The ends are taken first, because a late write may still reach the log.
std::optional<std::string> QueueWorkload::why_not_drained(Client& c, QueueCrew& crew) {
  logs_.follow();
  std::map<int32_t, Offset> ends;
  for (int32_t p = 0; p < logs_.partitions(); ++p) ends[p] = logs_.end_of(p);
  const auto connection = connect_to_group(c, crew.history.group);
  if (!connection) return connection.error().text();
  protocol::DescribeShareGroupOffsetsRequest request{{{crew.history.group}}, true};
  const auto answer = (*connection)->call(c.task, request, c.in(10_s));
  if (!answer) return answer.error().text();
  std::map<int32_t, protocol::DescribeShareGroupOffsetsResponse::Partition> told;
  for (const auto& group : answer->groups)
    for (const auto& topic : group.topics)
      for (const auto& partition : topic.partitions) told[partition.partition_index] = partition;
  for (const auto& [p, end] : ends) {
    const auto& part = told[p];
    if (part.error_code == ErrorCode::kNone && part.lag == 0 && part.start_offset >= end) continue;
    const auto counts = part.queue.value_or(protocol::DescribeShareGroupOffsetsResponse::Queue());
    return fmt::format(
        "{}-{} starts at offset {} of {} with a lag of {}: {} locked, {} waiting, {} "
        "dying, error {} {}",
        kJobsTopic, p, part.start_offset.value, end.value, part.lag, counts.locked_records,
        counts.waiting_records, counts.dying_records, std::to_underlying(part.error_code),
        counts.stall_reason);
  }
  blame(configs_.check_now());
  for (const auto& [p, end] : ends)
    if (crew.history.group == kSteadyGroup && !configs_.is_current(p))
      return fmt::format("the log of {}-{} lacks the newest configs", kJobsTopic, p);
  crew.history.drained = std::move(ends);
  crew.history.drained_at = world_.now();
  return std::nullopt;
}

// A delivery time goes by the leader's clock, and after a failover so does a chosen delay. A
// session whose connection was lost in silence keeps its place until that connection is idle for
// too long.
bool QueueWorkload::may_stay_undrained(const QueueCrew& crew, Instant since) const {
  const bool has_wall_times =
      options_.obeys_headers || options_.chooses_delays || options_.changes > 0;
  return (has_wall_times && (options_.clocks_jump || logs_.clock_spread() > 5_s)) ||
         (options_.limits_sessions && crew.last_refused_session > since);
}

// Too few brokers may be left for a new topic.
bool QueueWorkload::mend_dead_letter_topic(Client& c) {
  if (!options_.has_dead_letter_topic()) return true;
  client::Admin admin(c.view);
  for (int attempts = 0; attempts < 20; ++attempts) {
    if (id_of_topic(kDeadJobsTopic).is_zero())
      (void)admin.create_topic(c.task, dead_jobs_topic(options_), c.in(5_s));
    else if (!options_.strict_dead_letter_topic ||
             admin.alter_topic(c.task, kDeadJobsTopic, {{"taffrail.check.offsets", "false"}},
                               c.in(5_s)))
      return true;
    if (!c.runtime.sleep_for(c.task, 500_ms)) break;
  }
  return false;
}

// Too few brokers may be left for the topics that the first redrive creates.
bool QueueWorkload::redrive_finally(Client& c) {
  if (options_.redrivers == 0 || !options_.has_dead_letter_topic()) return true;
  for (const Instant limit = world_.now() + kTimeout; phase_ == Phase::kDraining;) {
    const Instant began = world_.now();
    const Result<> done = redrive_calmly(c.task, c.view);
    if (done) crews_[0].history.last_redrive = began;
    if (done || id_of_topic(redrive_progress_topic()).is_zero() ||
        id_of_topic(kTransactionsTopic).is_zero())
      return true;
    if (world_.now() > limit)
      blame(violated("I-Q9 redriven once", "no redrive of group {} succeeds after the heal: {}",
                     kSteadyGroup, done.error().text())
                .about(subject::group(kSteadyGroup))
                .seen("administrator", "is told: " + done.error().text()));
    if (world_.now() > limit || !c.runtime.sleep_for(c.task, 500_ms)) break;
  }
  return false;
}

void QueueWorkload::drain(Client& c) {
  if (!mend_dead_letter_topic(c) || !redrive_finally(c)) return;
  const Instant began = world_.now();
  for (QueueCrew& crew : crews_) {
    // Each delivery restarts the first wait, so the second ends deliveries that finish nothing.
    Instant delivered = std::max(began, crew.last_delivery);
    std::optional<Wait> delivery(std::in_place, world_, "delivery", kTimeout, delivered);
    Wait all(world_, "queue", kTimeout * 10, began);
    while (const std::optional<std::string> why = why_not_drained(c, crew)) {
      if (options_.has_distant_jobs) cancel_distant_jobs(c.task, c.view, crew);
      if (crew.last_delivery > delivered)
        delivery.emplace(world_, "delivery", kTimeout, delivered = crew.last_delivery);
      const Instant now = world_.now();
      if (now - delivered > 3_s && may_stay_undrained(crew, now - 3_s)) break;
      const Violation left =
          as_late(violated("I-Q1 all finish", "group {} does not finish its records: {}",
                           crew.history.group, *why)
                      .about(subject::group(crew.history.group))
                      .about(subject::topic(kJobsTopic))
                      .seen("administrator", "is told that " + *why));
      for (Wait* wait : {&*delivery, &all})
        if (auto stuck = wait->see(left)) return blame(std::move(stuck));
      if (phase_ != Phase::kDraining || !c.runtime.sleep_for(c.task, 200_ms)) return;
    }
  }
}

// A group that a late heartbeat has created again is deleted again. If the coordinator no longer
// knows a group, the request does nothing.
void QueueWorkload::remove_groups(Client& c) {
  Wait wait(world_, "deleted queues", kTimeout);
  for (const std::string& group : to_delete_)
    while (std::optional<Violation> left = watch_.find_queue_of(group)) {
      if (auto stuck = wait.see(*std::move(left))) return blame(std::move(stuck));
      if (!delete_group(c, group) && !c.runtime.sleep_for(c.task, 300_ms)) return;
    }
}

std::optional<Violation> QueueWorkload::finish() {
  if (auto stuck = await_clients()) return stuck;
  logs_.follow();
  if (logs_.topic().is_zero() || !log_of_group(cluster_, "")) return look();
  phase_ = Phase::kDraining;
  for (QueueCrew& crew : crews_)
    spawn("queues/calm-worker", [this, &crew](Client& c) {
      QueueWorker(crew, c.view, c.draws, /*is_calm=*/true).run(c.task, [this, &crew] {
        return phase_ == Phase::kDraining && crew.history.drained.empty();
      });
    });
  spawn("queues/drain", [this](Client& c) {
    drain(c);
    phase_ = Phase::kDeleting;
    remove_groups(c);
  });
  // Each step of these clients has a limit.
  while (!stopped() && !look() && !world_.failure()) world_.run_for(50_ms);
  return look();
}

std::optional<Violation> QueueWorkload::look() {
  logs_.follow();
  for (const QueueCrew& crew : crews_) blame(crew.wrong);
  blame(watch_.check_now());
  blame(configs_.check_now());
  return ClientActivity::look();
}

std::vector<Violation> QueueWorkload::judge() {
  std::vector<Violation> found = ClientActivity::judge();
  for (QueueCrew& crew : crews_) {
    logs_.complete(crew.history);
    configs_.complete(crew.history);
    for (Violation& wrong : check_queue_history(crew.history)) found.push_back(std::move(wrong));
  }
  if (options_.redrivers > 0)
    if (auto wrong = check_redrives(crews_[0].history)) found.push_back(*std::move(wrong));
  return found;
}

void QueueWorkload::count(std::map<std::string, uint64_t>& reached) const {
  ClientActivity::count(reached);
  watch_.count(reached);
  reached["queue configs changed"] = configs_.changes();
  reached["dead letters refused"] = world_.noted(*NoteKind::find("queue.letters_failed"));
  reached["searches for parked jobs"] = world_.noted(*NoteKind::find("queue.search_parked"));
  reached["indexes of queues written"] = world_.noted(*NoteKind::find("queue.flush_index"));
  reached["censuses of queues"] = world_.noted(*NoteKind::find("queue.census"));
  for (const QueueCrew& crew : crews_) reached["queues drained"] += crew.history.drained.size();
}

}  // namespace

std::unique_ptr<Activity> make_queue_workload(SimCluster& cluster, const AppliedLogs& applied,
                                              QueueOptions options) {
  return std::make_unique<QueueWorkload>(cluster, applied, std::move(options));
}

}  // namespace taffrail::sim
