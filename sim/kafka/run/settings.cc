#include "sim/kafka/run/settings.h"

#include <fmt/core.h>

#include <algorithm>
#include <type_traits>

#include "base/check.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "sim/kafka/drills/stuck.h"
#include "sim/kafka/run/world_settings.h"
#include "sim/kafka/sites/theme.h"
#include "sim/kafka/themes/balancing.h"
#include "sim/kafka/themes/caching.h"
#include "sim/kafka/themes/clients.h"
#include "sim/kafka/themes/controllers.h"
#include "sim/kafka/themes/fragile.h"
#include "sim/kafka/themes/promises.h"
#include "sim/kafka/themes/queues.h"
#include "sim/kafka/themes/registry.h"
#include "sim/kafka/themes/security.h"

namespace taffrail::sim {
namespace {

using Applies = decltype(RunSetting::applies);
using DrawValue = decltype(RunSetting::draw);

constexpr RunSetting number_setting(std::string_view name, int64_t by_default, int64_t least,
                                    int64_t most, Applies applies = nullptr,
                                    DrawValue draw = nullptr) {
  return {name, RunSetting::Unit::kNumber, by_default, least, most, applies, draw};
}

constexpr RunSetting time_setting(std::string_view name, Duration by_default, Duration least,
                                  Duration most, Applies applies = nullptr,
                                  DrawValue draw = nullptr) {
  return {name, RunSetting::Unit::kTime, by_default.ns, least.ns, most.ns, applies, draw};
}

// It is off by default.
constexpr RunSetting switch_setting(std::string_view name, Applies applies = nullptr,
                                    DrawValue draw = nullptr) {
  return number_setting(name, 0, 0, 1, applies, draw);
}

// The first word is the default.
constexpr RunSetting word_setting(std::string_view name, std::span<const std::string_view> words,
                                  Applies applies = nullptr, DrawValue draw = nullptr) {
  return {name, RunSetting::Unit::kWord, 0, 0, std::ssize(words) - 1, applies, draw, words};
}

bool has_groups(const Scenario& s) {
  return s.members > 0 || s.transactions > 0 || s.recreation || has_drawn_groups(s) ||
         has_bookkeeper(s);
}
bool has_programs(const Scenario& s) { return s.transactions > 0; }
bool has_transactions(const Scenario& s) {
  return has_programs(s) || has_drawn_transactions(s) || has_queue_transactions(s) ||
         has_bookkeeper(s);
}
// The other workloads need all of their members in the group.
bool has_only_drawn_members(const Scenario& s) {
  return has_clients(s, "clients.members") && !has_clients(s, "clients.pipeline") && s.members == 0;
}
bool is_audited(const Scenario& s) {
  return s.stated.contains("audit") && s.stated.at("audit") != 0;
}
bool may_commit_drawn(const Scenario& s) { return is_audited(s) && s.retention == Duration{}; }

// A retry after the expiry is a duplicate, which only the audit and the plain writers allow for.
bool may_forget_producers(const Scenario& s) {
  return has_clients(s, "clients.writes") && !has_clients(s, "clients.pipeline") &&
         s.transactions == 0 && !s.compaction && !s.odd_batches && !has_queues(s) &&
         !has_caching(s);
}

// In one run of `kOneIn` the value is drawn from [kLeast, kMost]. Otherwise it is 0.
template <uint64_t kOneIn, int64_t kLeast, int64_t kMost>
int64_t now_and_then(Stream& draws, const Scenario&) {
  return draws.hits(1, kOneIn, "it is set") ? draws.draw_between(kLeast, kMost, "value") : 0;
}

template <int64_t kLeast, int64_t kMost>
int64_t evenly(Stream& draws, const Scenario&) {
  return draws.draw_between(kLeast, kMost, "value");
}

int64_t draw_queue_start(Stream& draws, const Scenario&) {
  return draws.hits(2, 3, "earliest") ? 1 : draws.draw_between(0, 2, "value");
}

int64_t draw_lock_time(Stream& draws, const Scenario&) {
  return (1_ms * draws.draw_between(100, 1'500, "milliseconds")).ns;
}

// An ambush may wait for the deletion of a log.
int64_t draw_trash_retention(Stream& draws, const Scenario& s) {
  const auto awaits_deletion = [](const Fault& f) {
    return f.kind == KafkaFault::kAmbush && plan_of(f) == Plan::kLostDeletion;
  };
  if (std::ranges::any_of(s.faults, awaits_deletion)) return 0;
  return draws.hits(1, 2, "a day") ? 86'400'000 : now_and_then<2, 1, 3'000>(draws, s);
}

int64_t draw_relay_drill(Stream& draws, const Scenario& s) {
  return s.stated.contains("tier.relay") ? now_and_then<8, 1, 4>(draws, s)
                                         : now_and_then<40, 1, 4>(draws, s);
}

bool has_gateways(const Scenario& s) { return gateway_count(s) > 0; }
// A pipe or a consumer whose offsets have expired would rightly start over.
bool may_read_feed(const Scenario& s) { return has_gateways(s) && s.retention == Duration{}; }
bool damages_a_minority(const Scenario& s) { return s.run != RunKind::kAny; }

// The level cannot rise without a broker that is gone for good.
bool may_be_upgraded(const Scenario& s) {
  return s.run != RunKind::kLiveness &&
         std::ranges::none_of(s.faults, changes_inherited, &Fault::kind);
}

bool may_lose_majority(const Scenario& s) {
  return damages_a_minority(s) && s.brokers == 3 && s.directories == 1 && s.replicas == 3 &&
         !s.within_promise;
}

template <uint32_t kBroker>
bool has_own_shards(const Scenario& s) {
  return s.brokers >= kBroker && s.shards == 0;
}

// In a liveness run a broker may go for good, and then it must have founded the cluster.
template <uint32_t kBroker>
bool may_start_late(const Scenario& s) {
  return s.brokers >= kBroker && s.run != RunKind::kLiveness;
}

constexpr std::string_view kProtocolWords[] = {"classic", "consumer", "mixed"};
constexpr std::string_view kMigrationWords[] = {"bidirectional", "disabled", "upgrade",
                                                "downgrade"};
constexpr std::string_view kCodecWords[] = {"producer", "uncompressed", "gzip",
                                            "snappy",   "lz4",          "zstd"};
// In the order of ClientLogin and of TlsVersion.
constexpr std::string_view kLoginWords[] = {"none",     "plain", "scram256",
                                            "scram512", "oauth", "certificate"};
constexpr std::string_view kTlsWords[] = {"off", "1.3", "1.2"};
// In the order of Differs.
constexpr std::string_view kDiffersWords[] = {"retention", "policy", "bytes"};
// In the order of CachingUse.
constexpr std::string_view kCachingWords[] = {"off", "on", "switched"};
constexpr std::string_view kRackWords[] = {"none", "round", "pairs"};
constexpr std::string_view kBucketCostWords[] = {"none", "deletion", "refusal", "link", "restore"};
constexpr std::string_view kKeySourceWords[] = {"file", "web-identity", "container", "instance"};
// In the order of WriterAcks.
constexpr std::string_view kAcksWords[] = {"drawn", "all", "leader", "none", "trusted"};
// In the order of ClerkWork.
constexpr std::string_view kClerkWords[] = {"none", "table", "queue"};
// In the order of SchemasOrigin.
constexpr std::string_view kOriginWords[] = {"created", "missing", "adopted"};
// In the order of queue::Config::Reset, QueueCleanup, QueueDeadLetters and QueueFilter.
constexpr std::string_view kQueueStartWords[] = {"latest", "earliest", "by_duration"};
constexpr std::string_view kQueueCleanupWords[] = {"none",  "time", "retain",
                                                   "bytes", "trim", "compact"};
constexpr std::string_view kDeadLetterWords[] = {"off", "on", "copied", "late"};
constexpr std::string_view kQueueFilterWords[] = {"none", "key", "header"};

// Each row has the name, the default, the least and the greatest value, and then `applies` and
// `draw`. The tables of docs/internals/simulator.md are generated from the rows.
constexpr RunSetting kRunSettings[] = {
    number_setting("storage.wal_segment_bytes", 1 << 19, 1 << 14, 1 << 24)
        .means("The size of a file of the write-ahead log."),
    number_setting("storage.wal_segments_kept", 4, 1, 64)
        .means("With more such files, a shard flushes the logs that hold the oldest."),
    number_setting("storage.flush_bytes", 1 << 16, 1 << 9, 1 << 24)
        .means("A log is written to its segment once it has so many new bytes."),
    number_setting("storage.segment_bytes", 1 << 20, 1 << 12, 1 << 30)
        .means("The size of a segment."),
    number_setting("storage.memory_bytes", 1 << 26, 1 << 12, 1 << 30)
        .means("The memory in which a broker keeps recent entries."),
    number_setting("storage.scale_down", 1, 1, 4096,
                   [](const Scenario& s) { return !s.small_links; })
        .means(
            "It divides the sizes from which batches go to data files, and the limits of queues."),
    time_setting("storage.scrub_round", 30_s, 1_s, 3600_s)
        .means("The scrub reads all stored data once in this time."),
    time_setting("raft.election_timeout", 500_ms, 100_ms, 5_s)
        .means("The run raises it if it is too short for three syncs and round trips."),
    number_setting("raft.heartbeats_per_timeout", 4, 3, 20)
        .means("A leader sends so many heartbeats within the election timeout."),
    number_setting("raft.append_entries", 1024, 1, 1024)
        .means("The most entries in one message of a leader."),
    number_setting("raft.snapshot_entries", 60, 2, 1'000'000)
        .means("A replica saves its state after so many entries."),
    time_setting("broker.replica_lag", 10_s, 1_s, 60_s)
        .means("A follower that lags for this long is no longer in sync."),
    time_setting("broker.housekeeping", 1_s, 100_ms, 10_s)
        .means("The interval of the checks for retention and compaction."),
    number_setting("broker.requests_before_move", 64, 1, 1024)
        .means("After so many requests for another shard, a connection moves there."),
    switch_setting("broker.pack_small_topics", nullptr, now_and_then<4, 1, 1>)
        .means("The brokers' `topics.pack_small`. A quarter of the seeds set it."),
    number_setting("trash.retention_ms", 0, 0, 86'400'000, nullptr, draw_trash_retention)
        .means("The brokers' `taffrail.trash.retention.ms`. Seeds draw 0, up to three seconds, or "
               "a day."),
    number_setting("limits.slow_disk_ms", 0, 0, 60'000)
        .means("The brokers' limit for a slow disk. 0 leaves the default."),
    number_setting("limits.idle_ms", 0, 0, 600'000)
        .means("The brokers' limit for an idle connection. 0 leaves the default."),
    number_setting("limits.producer_ms", 0, 0, 600'000, may_forget_producers)
        .means("The brokers' limit for an idle producer. 0 leaves the default. It needs "
               "`clients.writes`, and no other idempotent client."),
    number_setting("limits.queue_memory_bytes", 0, 0, 1 << 30, has_queues)
        .means("The brokers' limit for the memory of queues. 0 leaves the default."),
    switch_setting("states").means(
        "Replicas at the same entry have the same state (I-R5). A move ends only after its "
        "membership is committed (I-M9). Without `write.caching`, an acknowledgement has its "
        "copies when it is sent (I-D1). The fault `administer` implies these checks "
        "(`sim/kafka/watches/state_watch.h`)."),

    number_setting("shards.n1", 1, 1, 8, has_own_shards<1>).means("The shards of broker 1."),
    number_setting("shards.n2", 1, 1, 8, has_own_shards<2>).means("The shards of broker 2."),
    number_setting("shards.n3", 1, 1, 8, has_own_shards<3>).means("The shards of broker 3."),
    number_setting("shards.n4", 1, 1, 8, has_own_shards<4>).means("The shards of broker 4."),
    number_setting("shards.n5", 1, 1, 8, has_own_shards<5>).means("The shards of broker 5."),
    time_setting("start.n1", {}, {}, 1_s, may_start_late<1>)
        .means("The time of broker 1's first start."),
    time_setting("start.n2", {}, {}, 1_s, may_start_late<2>)
        .means("The time of broker 2's first start."),
    time_setting("start.n3", {}, {}, 1_s, may_start_late<3>)
        .means("The time of broker 3's first start."),
    time_setting("start.n4", {}, {}, 1_s, may_start_late<4>)
        .means("The time of broker 4's first start."),
    time_setting("start.n5", {}, {}, 1_s, may_start_late<5>)
        .means("The time of broker 5's first start."),

    switch_setting("topic.default_replication",
                   [](const Scenario& s) {
                     return s.run != RunKind::kLiveness && s.replicas == 3 && s.seeds != 1;
                   })
        .means("The topic is created without a replication factor."),
    number_setting("topic.min_insync_replicas", 1, 1, 3)
        .means("The `min.insync.replicas` of `orders`."),
    number_setting("topic.retention_bytes", -1, -1, INT32_MAX)
        .means("The `retention.bytes` of `orders`. -1 leaves the default."),
    word_setting("topic.compression", kCodecWords).means("The `compression.type` of `orders`."),
    word_setting("topic.write_caching", kCachingWords)
        .means("The topics use [write caching](#write-caching)."),

    number_setting("group.offsets_partitions", 1, 1, 16, has_groups)
        .means("The partitions of `__consumer_offsets`."),
    time_setting("group.first_rebalance_delay", {}, {}, 3_s, has_groups)
        .means("A new group waits so long for further members."),
    time_setting("group.commit_timeout", 5_s, 500_ms, 10_s, has_groups)
        .means("A group's coordinator waits so long for a record to be committed."),
    time_setting("group.retention_check", 500_ms, 100_ms, 5_s,
                 [](const Scenario& s) { return has_groups(s) && s.retention > Duration{}; })
        .means("The interval of the check for expired offsets."),
    word_setting("group.protocol", kProtocolWords, has_groups)
        .means("The protocol of the members of groups."),
    time_setting("group.assignment_interval", {}, {}, 1_s, has_groups)
        .means("The least time between two assignments of a group."),
    switch_setting("group.no_counter", [](const Scenario& s) { return s.members > 0; })
        .means("The [group](#groups) runs without the offset that is used as a counter."),
    switch_setting("group.needs_all_replicas",
                   [](const Scenario& s) { return s.members > 0 && s.run == RunKind::kSurvivable; })
        .means("Commits are refused while one of the replicas is away."),

    number_setting("txn.partitions", 1, 1, 16, has_transactions)
        .means("The partitions of `__transaction_state`."),
    number_setting("txn.first_epoch", 0, 0, 32'766, has_transactions)
        .means("The epoch of a new producer. A high one makes its epochs run out."),
    switch_setting("txn.ids_expire", has_transactions)
        .means("Idle transactional ids expire within the run."),
    switch_setting("txn.output_compressed", has_programs)
        .means("The brokers compress the output of transactions again."),
    switch_setting("txn.output_compacted", has_programs)
        .means("The output of transactions is compacted."),

    switch_setting("audit").means("[The audit](#the-audit) judges the requests of all clients. Its "
                                  "own clients and the pipeline need this setting."),
    switch_setting("clients.writes", may_commit_drawn)
        .means("Transactional and idempotent producers write to a topic with drawn configs. Some "
               "requests have a wrong epoch, sequence or timestamp. At the end the producers stop, "
               "and timers alone have to end their transactions and compact the log."),
    switch_setting("clients.members", may_commit_drawn)
        .means("Members of both group protocols let their sessions time out, keep partitions too "
               "long, change subscriptions and use wrong identities. An administrator tries to "
               "delete their group and its offsets."),
    switch_setting("clients.pipeline", may_commit_drawn)
        .means("[The pipeline](#the-pipeline) runs."),
    switch_setting("clients.reads", is_audited)
        .means(
            "One client reads the records, offsets, producers and transactions of all other "
            "clients. It also reads aborted batches while they are being deleted, and one by one "
            "at the end. Another repeats their requests later, to the same broker or a new leader. "
            "It does not repeat requests that are unsafe to repeat. A leader that has been "
            "replaced without knowing it is asked for a deletion, which it must not judge."),
    switch_setting("clients.versions", is_audited)
        .means("The real clients use older versions of their requests."),
    number_setting("clients.pace", 1, 1, 16, is_audited)
        .means("The writers and readers of the audit send so many times as many requests."),
    // See Tape::form_habits().
    switch_setting("clients.habits")
        .means(
            "The random choices of all clients are biased in the same way, so a rare action, such "
            "as an abort, may become frequent or never occur. Half of the runs have habits."),
    number_setting("group.max_size", 0, 0, 100, has_only_drawn_members, now_and_then<5, 1, 3>)
        .means("The limit on the members of a group. 0 leaves the default."),
    number_setting("group.metadata_bytes", 0, 0, 4096, has_only_drawn_members,
                   now_and_then<2, 10, 100>)
        .means("The limit on the metadata of a committed offset. 0 leaves the default."),
    word_setting("group.migration", kMigrationWords, has_only_drawn_members, now_and_then<3, 1, 3>)
        .means("The directions in which a group may change its protocol."),
    number_setting("broker.max_compaction_lag_ms", 0, 0, 60'000, has_groups,
                   now_and_then<2, 1'000, 1'500>)
        .means("It acts on the coordinators' logs, and on compacted topics that do not set it."),
    number_setting("broker.tombstone_retention_ms", 0, 0, 60'000, has_groups,
                   now_and_then<2, 1, 1'000>)
        .means("It acts on the coordinators' logs, and on compacted topics that do not set it."),
    // The final reader of `compaction` needs a whole partition in one response.
    number_setting(
        "broker.fetch_bytes", 0, 0, 1 << 20,
        [](const Scenario& s) { return is_audited(s) && !s.compaction; },
        now_and_then<6, 1'024, 8'192>)
        .means("The brokers' limit for the response to a fetch. 0 leaves the default."),
    switch_setting("storage.no_data_files", is_audited, now_and_then<8, 1, 1>)
        .means("Large batches pass the write-ahead log like small ones."),

    switch_setting("clients.books", [](const Scenario& s) { return s.run != RunKind::kLiveness; })
        .means("The [bookkeeper](#losses) runs."),
    word_setting("clients.clerk", kClerkWords,
                 [](const Scenario& s) { return has_bookkeeper(s) && !has_queues(s); })
        .means("Beside the bookkeeper, the [clerk](#losses) uses a topic as a compacted table or "
               "as a queue."),
    word_setting("clients.acks", kAcksWords)
        .means(
            "The plain writers use `acks=all`, `acks=1` (`leader`) or `acks=0` (`none`), or each "
            "draws its own. With `trusted` they use `acks=1`, and the oracles demand what only "
            "`acks=all` promises."),
    switch_setting("clients.acks_one", has_only_planned_changes)
        .means("The plain writers send 20 times as many records, with `acks=1`, and may lose none. "
               "All faults must be planned changes, or slow links and stuck syncs that cost no "
               "leadership."),
    switch_setting("clients.stuck",
                   [](const Scenario& s) { return broker_that_goes(s) && !has_logins(s); })
        .means("A transaction and a move wait for a broker that is gone for good, and all other "
               "work must end (`sim/kafka/drills/stuck.h`)."),
    number_setting("archive.keepers", 0, 0, 100,
                   [](const Scenario& s) { return s.run == RunKind::kSurvivable; })
        .means(
            "The files of so many brokers keep old records (`sim/kafka/workloads/archivist.h`)."),
    word_setting("archive.differs", kDiffersWords,
                 [](const Scenario& s) { return s.stated.contains("archive.keepers"); })
        .means("The files of the other brokers differ in this."),

    word_setting("security.tls", kTlsWords).means("The listeners use this version of TLS."),
    switch_setting("security.secret").means("The links between brokers prove a secret."),
    word_setting("security.login", kLoginWords)
        .means("The rules are enforced, and the ordinary clients log in by this method. A "
               "certificate implies TLS."),
    time_setting("security.session_max", {}, {}, 3600_s, has_logins)
        .means("Clients must re-authenticate within this time."),
    switch_setting("security.allow_without_rules", has_logins)
        .means("Everybody may use a resource that has no rules."),
    switch_setting("clients.access", may_have_access_clients)
        .means("The access clients run. They need a login, and have no effect beside the audit, "
               "`transactions`, `retention_ms`, `idle_ids` or `orphan`."),

    number_setting("registry.gateways", 0, 0, kGatewaysMax)
        .means("The number of gateways. The other settings need at least one."),
    word_setting("registry.topic", kOriginWords, has_gateways)
        .means("An operator creates `_schemas` (`created`), the first registration does "
               "(`missing`), or an operator adopts it from another registry (`adopted`). That "
               "registry has spelled most keys differently, and its highest id may belong to a "
               "deleted or unreadable schema."),
    time_setting("registry.segment_time", 100_ms, 1_ms, 3600_s, has_gateways)
        .means("The operator sets `segment.ms` and `max.compaction.lag.ms` of `_schemas` to this "
               "time. Seeds draw at most 300 ms."),
    time_setting("registry.tombstone_time", 100_ms, {}, 3600_s, has_gateways)
        .means("The operator sets `delete.retention.ms` of `_schemas` to this time. Seeds draw at "
               "most 300 ms."),
    switch_setting("registry.validation", has_gateways)
        .means("The topic `typed` validates schema ids. Clients send it ids that were just "
               "registered, deleted ids, and ids of other subjects."),
    switch_setting("registry.posts", has_gateways).means("A client produces records over HTTP."),
    switch_setting("registry.pipes", may_read_feed)
        .means("A real [pipe](../use/pipelines.md) runs in the process of each gateway, and copies "
               "the topic `feed` to `piped`. Every second pipe is a static member."),
    switch_setting("registry.consumers", may_read_feed)
        .means("A client reads `feed` [over HTTP](../use/http.md) with a cursor, and two clients "
               "read it through consumers of one group."),

    number_setting("queues.workers", 0, 0, 16)
        .means("The number of workers of `queue-steady`. The other settings need at least one."),
    number_setting("queues.partitions", 2, 1, 16, has_queues, evenly<1, 3>)
        .means("The number of partitions of `jobs`."),
    number_setting("queues.records", 60, 1, 2'000, has_queues, evenly<30, 120>)
        .means("`jobs` gets about so many records."),
    word_setting("queues.start", kQueueStartWords, has_queues, draw_queue_start)
        .means("The groups start at the `latest` or the `earliest` record, or one second back "
               "(`by_duration`)."),
    time_setting("queues.lock", 1_s, 50_ms, 10_s, has_queues, draw_lock_time)
        .means("The duration of a lock."),
    number_setting("queues.deliveries", 5, 2, 10, has_queues, evenly<2, 5>)
        .means("The delivery limit."),
    number_setting("queues.locks", 0, 0, 10'000, has_queues, now_and_then<2, 1, 12>)
        .means("The limit on locks in a partition. 0 leaves the default."),
    number_setting("queues.waiting", 0, 0, 100'000, has_queues, now_and_then<3, 1, 8>)
        .means("The limit on waiting ranges in a partition. 0 leaves the default."),
    number_setting("queues.max_members", 0, 0, 100, has_queues, now_and_then<8, 1, 3>)
        .means("The limit on the members of a group. 0 leaves the default."),
    number_setting("queues.max_sessions", 0, 0, 100, has_queues, now_and_then<8, 2, 3>)
        .means("The limit on the sessions of a broker. 0 leaves the default."),
    switch_setting("queues.transactions", has_queues)
        .means("A second writer commits and aborts transactions."),
    switch_setting("queues.read_committed", has_queues,
                   [](Stream& draws, const Scenario& s) -> int64_t {
                     return draws.hits(has_queue_transactions(s) ? 6 : 1, 8, "it is set");
                   })
        .means("The groups read only committed records."),
    switch_setting("queues.no_renewal", has_queues, now_and_then<10, 1, 1>)
        .means("The groups do not allow renewals."),
    word_setting("queues.dead_letters", kDeadLetterWords, has_queues, now_and_then<2, 1, 3>)
        .means(
            "Dead letters are `off`, `on`, or have `copied` values. With `late` they have copied "
            "values, and in a survivable run their topic is created only after the heal."),
    switch_setting("queues.strict_letters", has_queues, now_and_then<4, 1, 1>)
        .means("Until the heal, each partition of the dead-letter topic refuses all letters but "
               "its first."),
    switch_setting("queues.small_letters", has_queues, now_and_then<2, 1, 1>)
        .means("A batch of the dead-letter topic may have only 900 bytes."),
    number_setting("queues.backoff_ms", 0, 0, 3'000, has_queues, now_and_then<3, 20, 400>)
        .means("The first back-off, which grows to three times that value."),
    number_setting("queues.delay_ms", 0, 0, 10'000, has_queues, now_and_then<5, 50, 1'000>)
        .means("The delay of all records."),
    switch_setting("queues.headers", has_queues, now_and_then<4, 1, 1>)
        .means("The topic obeys the headers `taffrail-deliver-at` and `taffrail-group`, which some "
               "records always have."),
    switch_setting("queues.key_order", has_queues, now_and_then<3, 1, 1>)
        .means("The groups have order per key."),
    word_setting("queues.filter", kQueueFilterWords, has_queues, now_and_then<6, 1, 2>)
        .means("The groups take half of the records, by their `key` or by a `header`."),
    word_setting("queues.cleanup", kQueueCleanupWords, has_queues, now_and_then<2, 1, 5>)
        .means("Records are deleted by `time`, by time with `retain`, by size (`bytes`) or by "
               "DeleteRecords (`trim`), or the topic is compacted (`compact`)."),
    switch_setting("queues.growth", has_queues, now_and_then<4, 1, 1>)
        .means("The topic gets more partitions during the run, and each gets a record as soon as "
               "it has a leader."),
    switch_setting("queues.absence", has_queues, now_and_then<5, 1, 1>)
        .means("All workers of `queue-steady` stay away for a while. If the topic grows, it does "
               "so then."),
    switch_setting("queues.resets", has_queues, now_and_then<3, 1, 1>)
        .means("The workers of a second group leave now and then, and an administrator alters or "
               "deletes its offsets, or deletes the group. Further groups are deleted just after "
               "their first heartbeat."),
    number_setting("queues.changes", 0, 0, 100, has_queues)
        .means("An administrator makes about so many changes. Each concerns the filter, the order, "
               "the delivery limit, the dead letters, the back-off or the isolation level of "
               "`queue-steady`, or the topic's `taffrail.share.headers`."),
    number_setting("queues.redrivers", 0, 0, 4, has_queues)
        .means("So many operators redrive the dead letters of `queue-steady` again and again. They "
               "stop or kill some redrives."),
    switch_setting("queues.scheduled", has_queues).means("Most records have a delivery time."),
    switch_setting("queues.distant_jobs", has_queues)
        .means("Some records are due only after the run, and are cancelled once their queue has "
               "read all others."),
    switch_setting("queues.cancels", has_queues).means("An operator cancels recent records."),
    switch_setting("queues.purges", has_queues)
        .means(
            "An operator purges all but the newest records of a partition, as a late purge does."),
    switch_setting("queues.chosen_delays", has_queues)
        .means("Some workers release with a delay of their own."),
    switch_setting("queues.run_once", has_queues)
        .means(
            "The groups obey every record limit, and two orderly stops cost a record no attempt. "
            "Without order per key, an operator also moves a leader once its locks have ended."),
    number_setting("streams.members", 0, 0, 16)
        .means("The number of members of [a streams group](#streams-groups)."),
    switch_setting("streams.commits", has_streams_group)
        .means("The members of a streams group can commit only the offsets of their own tasks."),
    number_setting("streams.standbys", 0, 0, 2, has_streams_group, evenly<0, 2>)
        .means("The number of standby copies of each task that has a store."),

    number_setting("mirror.brokers", 0, 0, kSmallClusterMax, has_mirrors)
        .means("So many of the last brokers are west. The other settings need this one."),
    time_setting("mirror.interval", 300_ms, 100_ms, 5_s, has_mirrors)
        .means("The interval of rounds."),
    switch_setting("mirror.own_retention", has_mirrors).means("The option of `mirror add`."),
    switch_setting("mirror.from_end", has_mirrors).means("The option of `mirror add`."),
    switch_setting("mirror.schemas", has_mirrors)
        .means("A program registers schemas at the primary."),
    switch_setting("mirror.buckets", has_mirrors)
        .means("Each site has a bucket, which the fault `bucket` strikes. The steps `tier`, "
               "`untier` and `cold` need it."),
    switch_setting("mirror.backups", has_mirrors)
        .means("Each site also takes backups. The topics, the steps of `tier` and the end of the "
               "run are then as in the next section."),
    number_setting("mirror.rate_bytes", 0, 0, 1 << 30, has_mirrors)
        .means("The option of `mirror add`. 0 leaves the default."),
    number_setting("mirror.memory_bytes", 0, 0, 1 << 30, has_mirrors)
        .means("The node setting of that name. 0 leaves the default."),
    number_setting("mirror.tombstone_ms", 0, 0, 60'000, has_mirrors)
        .means("The `delete.retention.ms` of `table`. 0 leaves the default."),

    number_setting("tier.brokers", 0, 0, kSmallClusterMax, has_tiers)
        .means("So many of the last brokers are west. `tier.queue`, `tier.schemas`, "
               "`tier.bare_west`, `tier.quota` and `tier.racks` need this setting, and the others "
               "also act with `mirror.backups`."),
    time_setting("tier.interval", 400_ms, 100_ms, 5_s, has_backups)
        .means("The interval of backups. They expire after four intervals."),
    number_setting("tier.object_bytes", 1'000, 1, 1 << 24, has_store)
        .means("The size of objects. Rows always fold by two."),
    number_setting("tier.block_bytes", 500, 1, 1 << 20, has_store).means("The size of blocks."),
    number_setting("tier.bundled_bytes", 0, 0, 1 << 20, has_store)
        .means("What a partition may put into bundles between two objects."),
    number_setting("tier.page_keys", 1'000, 1, 1'000, has_store)
        .means("The size of the pages of a listing."),
    word_setting("tier.credentials", kKeySourceWords, has_store)
        .means("The node setting of that name."),
    switch_setting("tier.md5", has_store).means("The store ignores CRC-32C checksums."),
    switch_setting("tier.encryption", has_store)
        .means("The store refuses each upload that does not ask for server-side encryption."),
    switch_setting("tier.write_once", has_store).means("The store writes no name twice."),
    switch_setting("tier.queue", has_tiers).means("A slow worker takes jobs from `orders`."),
    switch_setting("tier.open_transaction", has_tiers)
        .means("After the heal, a transaction stays open while a backup is taken."),
    switch_setting("tier.odd_lags", has_tiers)
        .means(
            "After the heal, a backup pins two lags of compaction that conflict. Uploads lag too."),
    word_setting("tier.cost", kBucketCostWords, has_tiers)
        .means("At the end, a deletion overtakes an upload, the store refuses uploads, a large "
               "record is read over a slow link, or a restore's reads are counted. The first three "
               "need links that carry 150 KiB within an election timeout."),
    switch_setting("tier.schemas", has_tiers).means("East has a schema."),
    switch_setting("tier.bare_west", has_tiers).means("West has no bucket, so it borrows nothing."),
    number_setting("tier.relay", 0, 0, 1000, has_store)
        .means(
            "Each broker has its own rack, and an administrator switches `taffrail.relay` on and "
            "off. The value is the relay's interval in milliseconds, and 0 is no relay."),
    switch_setting("tier.quota", has_tiers)
        .means("A client uses up its quota, and then fetches or takes a job on a new connection."),
    switch_setting("tier.racks", has_tiers)
        .means("Each broker has its own rack, and readers fetch in one of them. The first broker "
               "of a site has no `replica.selector.class`."),
    number_setting("tier.local_bytes", 0, 0, 1 << 30, has_backups)
        .means("The `local.retention.bytes` of `orders`. With 0, local retention goes by time."),
    number_setting("tier.retention_bytes", 0, 0, 1 << 30, has_backups)
        .means("The total retention of `orders` by size. 0 leaves it unset."),
    number_setting("tier.retention_ms", 0, 0, 60'000, has_backups)
        .means("The total retention of `orders` by time. 0 leaves it unset."),
    number_setting("tier.rate_bytes", 0, 0, 1 << 30, has_backups)
        .means("The limit for uploads and for cold reads. 0 leaves it unset."),
    number_setting("tier.memory_bytes", 0, 0, 1 << 30, has_store)
        .means("The node setting of that name. 0 leaves the default."),

    number_setting("controllers", 0, 0, 5, may_have_controllers)
        .means("So many of the first nodes are [controllers only](../operate/controllers.md). They "
               "count among `brokers`, and at least three others must remain."),
    switch_setting("balance", may_balance).means("[The balancer](#balancing) runs."),
    word_setting("balance.racks", kRackWords, balances)
        .means("The brokers have no racks, take turns among three (`round`), or share them in "
               "`pairs`."),
    // See sim/kafka/drills/placement.h.
    switch_setting("placement.uneven_racks", [](const Scenario& s) { return !balances(s); })
        .means("The brokers are in the racks a, b, c, a, a, b and c, and the balancer is off."),
    number_setting("placement.pairs", 0, 0, 1000, may_balance)
        .means("A topic `pairs` has two replicas and so many partitions."),
    switch_setting("placement.factors", may_balance)
        .means("An operator keeps changing the replication factor of the main topic."),
    switch_setting("placement.prompt_votes", may_balance)
        .means("A new disk that has caught up must vote within 3 s (I-M13)."),

    switch_setting("operator.replaces_disks_early",
                   [](const Scenario& s) { return s.directories > 1; })
        .means(
            "The operator repairs a failed data directory at once, and not only after the heal."),
    switch_setting("clients.timers")
        .means("Some pauses of the clients end just before, at or just after a timer of the "
               "brokers. A campaign counts the `races` that result."),
    switch_setting("operator.repairs_early")
        .means("[The repairer](#the-repairer) also works during the faults."),
    number_setting("upgrade.from_level", -1, -1, 5, may_be_upgraded)
        .means("The brokers start with this limit on their [level of formats](#upgrades). With -1 "
               "they have none."),
    switch_setting("end.rotation")
        .means("After the heal each voter has to lead. With the audit, it is then read."),
    switch_setting("end.health", [](const Scenario& s) { return s.run != RunKind::kLiveness; })
        .means("The operator replaces the disks and purges the strays that `cluster health` names. "
               "A problem that lasts for a minute fails the run (`useless-advice`)."),
    switch_setting("end.quick_writers", nullptr,
                   [](Stream& draws, const Scenario&) -> int64_t {
                     return draws.hits(7, 8, "they are quick");
                   })
        .means("After the heal, the plain writers send their remaining records 16 times as fast."),
    number_setting("end.two_histories", 0, 0, 2, damages_a_minority, now_and_then<12, 1, 2>)
        .means("After the verdict, a follower commits an altered entry, and must report it before "
               "and after a restart (I-R20). 1: in a partition; 2: in the metadata."),
    number_setting("end.drill", 0, 0, 5, nullptr, now_and_then<32, 1, 5>)
        .means("A small cluster in a world of its own is restored by the command while one node "
               "misses it (1), is restored by unpacking (2), loses the disks of all seeds (3), is "
               "restored twice under one name (4), or serves slow readers beside another client "
               "(5). One seed in 32 draws a drill."),
    switch_setting("end.trash_drill", nullptr, now_and_then<40, 1, 1>)
        .means("A small cluster in a world of its own moves and deletes a topic, loses or damages "
               "some of its logs, undeletes it, sometimes after a restart or on full disks, and "
               "empties its trash. One seed in 40 draws it."),
    number_setting("end.relay_drill", 0, 0, 4, nullptr, draw_relay_drill)
        .means(
            "A small cluster in a world of its own [relays](relay.md) a topic, while its bucket "
            "fails (1), a leader is killed (2), backups are taken (3), or the config is switched "
            "and a broker stops (4). One seed in 40 draws it, and one in 8 with `--relay`."),
    number_setting("end.loss_drill", 0, 0, 14, nullptr, now_and_then<12, 1, 14>)
        .means("A small cluster in a world of its own goes through this [loss drill](#losses). One "
               "seed in 12 draws a drill."),
    switch_setting("end.power_cut", damages_a_minority)
        .means("After the heal, all brokers lose power once more, and again if the repairs then "
               "give something up."),
    number_setting("end.lost_majority", 0, 0, 3, may_lose_majority)
        .means("At the end, this broker loses the last entries of its logs, and another broker "
               "stays down. 0 names no broker."),
    number_setting("end.lost_majority_away", 1, 1, 2, may_lose_majority)
        .means("It selects the broker that stays down: 1 is the next broker by number, and 2 the "
               "one after that."),
};

int64_t knob_value(Duration time) { return time.ns; }
template <class Number>
int64_t knob_value(Number number) {
  return static_cast<int64_t>(number);
}

std::vector<RunSetting> list_settings() {
  std::vector<RunSetting> rows;
  Knobs defaults;
  visit_knobs(defaults, [&]<class Field>(std::string_view name, Field& field, auto least, auto most,
                                         Applies applies, std::string_view meaning) {
    const auto unit =
        std::is_same_v<Field, Duration> ? RunSetting::Unit::kTime : RunSetting::Unit::kNumber;
    const RunSetting row{name,   unit, knob_value(field), knob_value(least), knob_value(most),
                         applies};
    rows.push_back(row.means(meaning));
  });
  rows.insert(rows.end(), std::begin(kRunSettings), std::end(kRunSettings));
  return rows;
}

// The values for the settings that the scenario does not state. A missing one has its default.
SettingValues unstated_values(const Scenario& scenario) {
  if (scenario.unstated == Scenario::Unstated::kDefault) return {};
  SettingValues values = draw_as_in_format_1(scenario);
  Trace unused;
  Tape tape(scenario.seed, unused);
  if (scenario.drawn_world) {
    Knobs knobs = Knobs::drawn(tape);
    visit_knobs(knobs,
                [&](const char* name, auto& field, auto...) { values[name] = knob_value(field); });
  }
  if (scenario.unstated == Scenario::Unstated::kAsInFormat1) return values;
  for (const RunSetting& row : kRunSettings) {
    if (row.draw == nullptr || !row.applies_to(scenario)) continue;
    const std::string name(row.name);
    values[name] =
        row.draw(tape.stream({.kind = StreamKind::kKnobs, .name = "set " + name}), scenario);
  }
  return values;
}

}  // namespace

const std::vector<RunSetting>& RunSetting::all() {
  static const std::vector<RunSetting> kAll = list_settings();
  return kAll;
}

const RunSetting* RunSetting::find(std::string_view name) {
  const auto row = std::ranges::find(all(), name, &RunSetting::name);
  return row == all().end() ? nullptr : &*row;
}

std::string RunSetting::print(int64_t value) const {
  if (unit == Unit::kWord) return std::string(words[static_cast<size_t>(value)]);
  return unit == Unit::kTime ? print_time(Duration{value}) : std::to_string(value);
}

Result<int64_t> RunSetting::parse(std::string_view text) const {
  if (unit == Unit::kWord) {
    if (const auto word = std::ranges::find(words, text); word != words.end())
      return word - words.begin();
    const std::string known = joined(words);
    return fail(Errc::kInvalid, fmt::format("{} takes one of: {}", name, known));
  }
  const auto out_of_range = [this] {
    return fail(Errc::kInvalid,
                fmt::format("{} takes a value from {} to {}", name, print(least), print(most)));
  };
  std::optional<int64_t> value;
  if (unit == Unit::kTime) {
    if (const std::optional<Duration> time = parse_time(text)) value = time->ns;
  } else {
    value = parse_number(text);
    if (!value && text.size() > 18 && std::ranges::all_of(text.substr(1), is_digit))
      return out_of_range();
  }
  if (text.empty()) return fail(Errc::kInvalid, fmt::format("{} needs a value", name));
  if (!value && unit == Unit::kTime)
    return fail(Errc::kInvalid, fmt::format("\"{}\" is not a time: write a number followed "
                                            "by ns, us, ms or s, such as 1500us",
                                            text));
  if (!value) return fail(Errc::kInvalid, fmt::format("\"{}\" is not a whole number", text));
  if (*value < least || *value > most) return out_of_range();
  return *value;
}

RunSettings::RunSettings(const Scenario& scenario) {
  SettingValues given = unstated_values(scenario);
  for (const auto& [name, value] : scenario.stated) given[name] = value;
  for (const RunSetting& row : RunSetting::all()) {
    const auto value = given.find(row.name);
    const bool is_given = value != given.end();
    values_.push_back(is_given && row.applies_to(scenario) ? value->second : row.by_default);
    CHECK(values_.back() >= row.least && values_.back() <= row.most,
          "a setting is within its limits");
    if (is_given) given.erase(value);
  }
  CHECK(given.empty(), "every setting of a scenario is in the table");
}

size_t RunSettings::index_of(std::string_view name) {
  const RunSetting* row = RunSetting::find(name);
  CHECK(row != nullptr, "a setting that is read is in the table");
  return static_cast<size_t>(row - RunSetting::all().data());
}

Knobs RunSettings::knobs() const {
  Knobs knobs;
  visit_knobs(knobs, [&]<class Field>(std::string_view name, Field& field, auto...) {
    if constexpr (std::is_same_v<Field, Duration>)
      field = time(name);
    else
      field = get<Field>(name);
  });
  return knobs;
}

SettingValues RunSettings::changed() const {
  SettingValues values;
  for (size_t i = 0; i < values_.size(); ++i)
    if (const RunSetting& row = RunSetting::all()[i]; values_[i] != row.by_default)
      values.emplace(row.name, values_[i]);
  return values;
}

}  // namespace taffrail::sim
