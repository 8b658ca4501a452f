#include "sim/kafka/workloads/workload.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text/numbers.h"
#include "client/admin/admin.h"
#include "client/admin/cluster_admin.h"
#include "client/consumer/consumer.h"
#include "client/producer/producer.h"
#include "controller/controller.h"
#include "protocol/errors.h"
#include "protocol/messages/alter_client_quotas.h"
#include "protocol/messages/describe_client_quotas.h"
#include "sim/kafka/checkers/inspect.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/wait.h"
#include "sim/kafka/workloads/client_notes.h"

namespace taffrail::sim {
namespace {

constexpr uint64_t kNoId = UINT64_MAX;
constexpr uint32_t kBurst = 8;        // Records.
constexpr int64_t kQuickFactor = 16;  // Divides the pauses after `quick_from`.
constexpr Duration kUsualLastRead = 120_s;

/// A setting of a topic, and what it is to be from now on.
std::pair<const std::string, std::optional<std::string>> drawn_setting(Stream& draws) {
  const uint64_t which = draws.draw(6, "which setting");
  if (which == 0)
    return {"message.timestamp.type", draws.draw(2, "times") == 0 ? "CreateTime" : "LogAppendTime"};
  if (which == 1)
    return {"min.insync.replicas", std::to_string(draws.draw_between(1, 2, "in sync"))};
  if (which == 2)
    return {"retention.bytes",
            std::to_string(draws.draw(2, "keep all") == 0
                               ? -1
                               : draws.draw_between(5'000, 50'000, "retention"))};
  return {"compression.type", kTopicCodecs[draws.draw(kTopicCodecs.size(), "which codec")]};
}

/// Writes down what one client is told.
class Recorder final : public client::ClientObserver {
 public:
  Recorder(History& history, World& world, uint32_t who)
      : history_(history), world_(world), who_(who) {}

  void on_send(uint64_t id, const client::TopicPartition& to, const client::Record&) override {
    history_.sent(id, who_, {to.topic, to.partition});
  }
  void on_ack(uint64_t id, const client::TopicPartition& to, Offset offset) override {
    history_.settled(id, History::Outcome::kAcked, offset, world_.now());
    note_acknowledged(world_, who_, id, to, offset);
  }
  void on_fail(uint64_t id, const client::TopicPartition& to, const Error& why) override {
    if (client::kafka_code(why) == protocol::ErrorCode::kOutOfOrderSequenceNumber)
      history_.out_of_order(id);
    history_.settled(id, History::Outcome::kFailed, kNoOffset, world_.now());
    note_refused(world_, who_, id, to, why);
  }
  void on_unknown(uint64_t id, const client::TopicPartition&, const Error&) override {
    history_.settled(id, History::Outcome::kUnknown, kNoOffset, world_.now());
  }
  void on_poll(const client::TopicPartition& at, Offset from, Offset next,
               std::span<const client::ConsumedRecord> records, Offset high_watermark,
               Offset log_start) override {
    History::Poll poll{who_, {at.topic, at.partition}, from,      next,
                       {},   high_watermark,           log_start, world_.now()};
    for (const client::ConsumedRecord& record : records)
      poll.records.push_back({record.offset, id_of(record)});
    note_polled(world_, poll);
    history_.polled(std::move(poll));
  }
  void on_reset(const client::TopicPartition& at, Offset from, Offset, const Error&) override {
    history_.reset(who_, {at.topic, at.partition}, from);
  }

 private:
  History& history_;
  World& world_;
  uint32_t who_;
};

}  // namespace

uint64_t id_of(const client::ConsumedRecord& record) {
  // "<id>" and padding after a blank: what was sent is checked byte for byte by its batch's CRC.
  return record.value ? leading_number<uint64_t>(*record.value).value_or(kNoId) : kNoId;
}

// Shared with the clients' fibers, which may outlive the workload in a world that is torn down.
struct Workload::Progress {
  bool created = false;
  uint32_t writers_left = 0;  ///< Includes administrators.
  uint32_t readers_left = 0;
  bool stop_readers = false;
};

Workload::Workload(SimCluster& cluster, WorkloadOptions options)
    : cluster_(cluster), options_(std::move(options)), progress_(std::make_shared<Progress>()) {
  for (const auto& [name, value] : options_.topic_configs) trims_.config_asked(name, value);
}
Workload::~Workload() = default;

bool Workload::topic_created() const { return progress_->created; }
bool Workload::writers_done() const { return progress_->created && progress_->writers_left == 0; }
bool Workload::readers_done() const { return progress_->readers_left == 0; }
void Workload::stop_readers() { progress_->stop_readers = true; }

void Workload::start() {
  World& world = cluster_.world();
  const NodeId machine = cluster_.client(0);
  Stream& draws = world.stream(StreamKind::kWorkload);
  const auto writers = static_cast<uint32_t>(draws.draw_between(1, 3, "writers"));
  progress_->writers_left = writers;
  progress_->readers_left = options_.readers;

  world.spawn(
      machine, "workload/admin", [this, progress = progress_](Task& task, Runtime& runtime) {
        client::Cluster view(runtime, cluster_.bootstrap());
        client::Admin admin(view);
        const int16_t factor =
            options_.default_replication ? int16_t{-1} : options_.replication_factor;
        client::NewTopic topic{options_.topic, options_.partitions, factor, options_.topic_configs};
        topic.configs["min.insync.replicas"] = std::to_string(options_.min_insync_replicas);
        for (;;) {
          const auto created = admin.create_topic(task, topic, runtime.now() + 5_s);
          if (created || created.error().code == Errc::kExists) break;
          if (!runtime.sleep_for(task, 100_ms)) break;
        }
        progress->created = true;
        view.close(task);
      });

  if (options_.changes_settings) {
    ++progress_->writers_left;
    administrate();
  }

  uint64_t next_id = 0;
  for (uint32_t w = 0; w < writers; ++w) {
    client::ProducerOptions options;
    const uint64_t kind = options_.acks == WriterAcks::kDrawn  ? draws.draw(10, "writer kind")
                          : options_.acks == WriterAcks::kAll  ? draws.draw(8, "writer kind")
                          : options_.acks == WriterAcks::kNone ? 8
                                                               : 9;
    options.idempotent = kind < 7 && options_.is_idempotent;
    options.acks = kind == 9 ? 1 : kind == 8 ? 0 : -1;
    options.codec = static_cast<Codec>(
        draws.draw(2, "compressed") == 0 ? 0 : draws.draw_between(1, 4, "codec"));
    options.linger = Duration::from_ms(static_cast<int64_t>(draws.draw(20, "linger")));
    // In bursts several batches are on their way at a time.
    const bool bursts =
        options_.bursts &&
        world.stream(StreamKind::kWorkload, kFirstWriterStream + w, 1).hits(1, 2, "in bursts");
    if (bursts) options.linger = Duration{};
    // One writer in four starts near the sequence wraparound.
    Stream& past = world.stream(StreamKind::kWorkload, kFirstWriterStream + w, 2);
    if (past.hits(1, 4, "a long past"))
      options.first_sequence =
          Sequence(INT32_MAX - static_cast<int32_t>(past.draw(20, "how long")));
    options.request_timeout = 2_s;
    options.delivery_timeout = options_.delivery_timeout;
    history_.writer(
        w, {options.acks == -1 || options_.acks == WriterAcks::kTrusted, options.idempotent});
    const uint32_t count = options_.operations / writers;
    const uint64_t first = next_id;
    next_id += count;
    const NodeId at = cluster_.client(w % cluster_.client_count());
    world.spawn(
        at, fmt::format("workload/writer-{}", w),
        [this, progress = progress_, w, options, bursts, count, first](Task& task,
                                                                       Runtime& runtime) {
          World& the_world = cluster_.world();
          Recorder recorder(history_, the_world, w);
          Stream& mine = the_world.stream(StreamKind::kWorkload, kFirstWriterStream + w);
          client::Cluster view(runtime, cluster_.bootstrap());
          {
            client::Producer producer(view, options, &recorder);
            while (!progress->created)
              if (!runtime.sleep_for(task, 20_ms)) break;
            const Duration pause = options_.spread / static_cast<int64_t>(std::max(count, 1u));
            for (uint32_t i = 0; i < count && !task.cancelled(); ++i) {
              const auto partition = static_cast<int32_t>(
                  mine.draw(static_cast<uint64_t>(options_.partitions), "partition"));
              const uint64_t size =
                  mine.draw(10, "large") == 0 ? mine.draw(20'000, "size") : mine.draw(200, "size");
              client::Record record;
              record.key = std::to_string(mine.draw(50, "key"));
              record.value = std::to_string(first + i) + " " + std::string(size, 'x');
              (void)producer.send(task, options_.topic, partition, std::move(record), first + i,
                                  runtime.now() + 5_s);
              auto wait =
                  static_cast<int64_t>(mine.draw(static_cast<uint64_t>(2 * pause.ns), "pause"));
              if (bursts) wait = i % kBurst == kBurst - 1 ? wait * kBurst : wait / 100;
              // A pause that reaches beyond that time is cut, too.
              if (const Instant now = the_world.now(); now + Duration{wait} > options_.quick_from)
                wait = std::max(options_.quick_from.ns - now.ns, wait / kQuickFactor);
              if (!runtime.sleep_for(task, Duration{wait})) break;
            }
            (void)producer.flush(task, runtime.now() + 120_s);
            producer.close(task);
          }
          view.close(task);
          --progress->writers_left;
        });
  }

  for (uint32_t r = 0; r < options_.readers; ++r) {
    world.spawn(machine, fmt::format("workload/reader-{}", r),
                [this, progress = progress_, r](Task& task, Runtime& runtime) {
                  Recorder recorder(history_, cluster_.world(), 100 + r);
                  client::Cluster view(runtime, cluster_.bootstrap());
                  while (!progress->created)
                    if (!runtime.sleep_for(task, 20_ms)) break;
                  {
                    client::ConsumerOptions options;
                    options.request_timeout = 2_s;
                    // Half of them are given little at a time.
                    Stream& limits =
                        cluster_.world().stream(StreamKind::kWorkload, kFirstReaderStream + r);
                    const bool little = limits.hits(1, 2, "little at a time");
                    const int64_t most = limits.draw_between(1, 30'000, "bytes of an answer");
                    if (little) options.max_bytes = static_cast<int32_t>(most);
                    if (little)
                      options.partition_max_bytes =
                          static_cast<int32_t>(limits.draw_between(1, most, "of a partition"));
                    client::Consumer consumer(view, options, &recorder);
                    for (int32_t p = 0; p < options_.partitions; ++p)
                      consumer.assign({options_.topic, p}, client::StartAt::start());
                    while (!progress->stop_readers && !task.cancelled()) {
                      const auto polled = consumer.poll(task, runtime.now() + 500_ms);
                      if (!polled && !runtime.sleep_for(task, 50_ms)) break;
                    }
                    consumer.close(task);
                  }
                  view.close(task);
                  --progress->readers_left;
                });
  }
}

// A quota for another client id each time: brokers that hear no answer ask again, so that of two
// values of one setting the earlier may well be written last.
void Workload::administrate() {
  World& world = cluster_.world();
  world.spawn(
      cluster_.last_client(), "workload/settings",
      [this, progress = progress_, settings = settings_](Task& task, Runtime& runtime) {
        Stream& draws = cluster_.world().stream(StreamKind::kWorkload, kAdminStream, 1);
        client::Cluster view(runtime, cluster_.bootstrap());
        client::Admin admin(view);
        while (!progress->created)
          if (!runtime.sleep_for(task, 20_ms)) break;
        const Instant end = runtime.now() + options_.spread;
        const int64_t pause = options_.spread.ms() / 20;
        bool aside = false;
        for (int i = 0;
             runtime.now() < end &&
             runtime.sleep_for(task, Duration::from_ms(draws.draw_between(1, 2 * pause, "pause")));
             ++i) {
          if (options_.other_topics && draws.hits(1, 8, "another topic")) {
            // One that is there already, or not any more, is as good.
            if (aside)
              (void)admin.delete_topic(task, "aside", runtime.now() + 2_s);
            else
              (void)admin.create_topic(task, {"aside", 2, options_.replication_factor},
                                       runtime.now() + 2_s);
            aside = !aside;
            continue;
          }
          if (options_.deletes_records && draws.hits(1, 4, "records go")) {
            const client::TopicPartition of{
                options_.topic, static_cast<int32_t>(draws.draw(
                                    static_cast<uint64_t>(options_.partitions), "of which"))};
            const auto range = admin.offsets(task, of, runtime.now() + 2_s);
            if (!range) continue;
            Offset before(draws.draw_between(range->begin.value, range->end.value, "before which"));
            // Records that were worked on are deleted again and again, without waiting for each.
            Scope purges;
            for (int64_t more = draws.draw_between(0, 9, "and more"); more >= 0; --more) {
              trims_.trim_asked(of.partition, before);
              runtime.spawn(purges, "workload/purge",
                            [this, &view, of, before, deadline = runtime.now() + 2_s](Task& purge) {
                              if (!client::ClusterAdmin(view).trim(purge, of, before, deadline))
                                return;
                              ++deletions_;
                              history_.deleted({of.topic, of.partition}, before);
                            });
              before = std::min(range->end, before + draws.draw_between(1, 20, "up to where then"));
              if (!runtime.sleep_for(task,
                                     Duration{draws.draw_between(0, 5'000'000, "until then")}))
                break;
            }
            purges.join(task);
            continue;
          }
          if (options_.alters_topic && draws.hits(1, 4, "another setting")) {
            const auto setting = drawn_setting(draws);
            trims_.config_asked(setting.first, *setting.second);
            (void)admin.alter_topic(task, options_.topic, {setting}, runtime.now() + 2_s);
            continue;
          }
          const std::string name = fmt::format("client-{}", i);
          protocol::AlterClientQuotasRequest request;
          request.entries.push_back(
              {{{"client-id", name, {}}}, {{"producer_byte_rate", 1e9, false, {}}}, {}});
          const Instant deadline = runtime.now() + 2_s;
          const auto connection = view.connect_any(task, deadline);
          if (!connection) continue;
          const auto answer = (*connection)->call(task, request, deadline);
          if (answer && answer->entries.size() == 1 &&
              answer->entries[0].error_code == protocol::ErrorCode::kNone)
            settings->insert(name);
        }
        view.close(task);
        --progress->writers_left;
      });
}

// I-M3.
Result<> Workload::check_settings(Task& task, client::Cluster& view, Instant deadline) {
  protocol::DescribeClientQuotasRequest request;
  request.components.push_back({"client-id", protocol::QuotaMatch::kAny, {}, {}});
  const auto connection = TRY(view.connect_any(task, deadline));
  // The run does not wait for brokers outside the healed core. While one of them is behind, the
  // answer may be its own, so the newest metadata counts too.
  std::set<std::string> there;
  const Controller* newest = cluster_.newest_controller();
  for (uint32_t i = 0; newest != nullptr && i < cluster_.broker_count(); ++i) {
    const Controller* its = cluster_.node(i) ? cluster_.node(i)->controller() : nullptr;
    if (its == nullptr || its->applied() >= newest->applied()) continue;
    for (const std::string& name : *settings_)
      if (newest->image().settings().quotas.contains(QuotaEntity{{"client-id", name}}))
        there.insert(name);
  }
  const auto answer = TRY(connection->call(task, request, deadline));
  if (!answer.entries)
    return fail(Errc::kUnavailable, fmt::format("error {}", static_cast<int>(answer.error_code)));
  for (const auto& entry : *answer.entries)
    for (const auto& entity : entry.entity) there.insert(entity.entity_name.value_or(""));
  lost_setting_.reset();
  for (const std::string& name : *settings_)
    if (!there.contains(name))
      lost_setting_ =
          violated("lost-setting", "the quota of {} was acknowledged, and is not there", name);
  return {};
}

void Workload::change(int32_t partition, const std::vector<uint32_t>& brokers,
                      std::function<void()> done) {
  cluster_.world().spawn(
      cluster_.last_client(), "workload/change",
      [this, partition, brokers, done = std::move(done)](Task& task, Runtime& runtime) {
        client::Cluster view(runtime, cluster_.bootstrap());
        client::Admin admin(view);
        const client::TopicPartition at{options_.topic, partition};
        std::vector<BrokerId> to;
        for (const uint32_t broker : brokers) to.push_back(BrokerId(static_cast<int32_t>(broker)));
        const Instant deadline = runtime.now() + 5_s;
        const Result<> asked = to.empty() ? admin.elect_preferred(task, at, deadline)
                                          : admin.move_partition(task, at, to, deadline);
        if (asked) done();
        view.close(task);
      });
}

void Workload::retire(uint32_t broker, int64_t how, std::function<void()> done) {
  cluster_.world().spawn(cluster_.last_client(), "workload/retire",
                         [this, broker, how, done = std::move(done)](Task& task, Runtime& runtime) {
                           client::Cluster view(runtime, cluster_.bootstrap());
                           client::ClusterAdmin admin(view);
                           std::optional<std::string> value;
                           if (how != 0) value = how == 1 ? "leaders" : "replicas";
                           const std::map<std::string, std::optional<std::string>> changes{
                               {"taffrail.retire", std::move(value)}};
                           if (admin.alter_configs(task, BrokerId(static_cast<int32_t>(broker)),
                                                   changes, runtime.now() + 5_s))
                             done();
                           view.close(task);
                         });
}

std::optional<Violation> Workload::read_partition(Task& task, client::Cluster& view,
                                                  int32_t partition) {
  Runtime& runtime = view.runtime();
  const client::TopicPartition at{options_.topic, partition};
  const std::string no_offsets = fmt::format("the offsets of {} cannot be read", at.text());
  Wait wait(cluster_.world(), "last read", kUsualLastRead);
  client::OffsetRange range;
  const auto ask = [&]() -> Result<> {
    range = TRY(client::Admin(view).offsets(task, at, runtime.now() + wait.timeout()));
    return {};
  };
  // A leader that is cut off may still be named by another that is.
  std::optional<Violation> stuck = Wait(wait).repeat(task, runtime, 500_ms, ask, no_offsets);
  if (stuck) return stuck;
  const Offset end = range.end;
  std::vector<History::Seen> records;
  client::Consumer consumer(view, {});
  consumer.assign(at, client::StartAt::offset(range.begin));
  while (consumer.position(at) < end && !stuck) {
    const auto polled = consumer.poll(task, runtime.now() + 1_s);
    const Offset next = consumer.position(at);
    const std::string where =
        fmt::format("reading {} stopped at {} of {}", at.text(), next.value, end.value);
    if (!polled) {
      stuck = violated("liveness", "{}: {}", where, polled.error().text());
      break;
    }
    for (const client::Polled& part : *polled)
      for (const client::ConsumedRecord& record : part.records)
        records.push_back({record.offset, id_of(record)});
    if (next < end) stuck = wait.see({where, static_cast<uint64_t>(end.value - next.value)});
  }
  consumer.close(task);
  if (stuck) return stuck;
  // Retention may have moved the start while it was read.
  if (const Result<> asked = ask(); !asked)
    return violated("liveness", "{}: {}", no_offsets, asked.error().text());
  std::erase_if(records, [&](const History::Seen& seen) { return seen.offset < range.begin; });
  history_.final_read({options_.topic, partition}, std::move(records), range.begin, end,
                      cluster_.world().now());
  return std::nullopt;
}

std::optional<Violation> Workload::read_finally() {
  World& world = cluster_.world();
  std::optional<Violation> stuck;
  inspect_on(world, cluster_.client(0), [&](Task& task, Runtime& runtime) {
    client::Cluster view(runtime, cluster_.bootstrap());
    Wait wait(world, "last read", kUsualLastRead);
    const auto ask = [&] { return check_settings(task, view, runtime.now() + wait.timeout()); };
    if (!settings_->empty())
      stuck = wait.repeat(task, runtime, 500_ms, ask, "the quotas cannot be read");
    for (int32_t p = 0; p < options_.partitions && !stuck; ++p)
      stuck = read_partition(task, view, p);
    view.close(task);
  });
  return world.failure() ? world.failure() : stuck;
}

}  // namespace taffrail::sim
