#include "sim/kafka/run/settings.h"

#include <fmt/core.h>

#include <algorithm>
#include <type_traits>

#include "base/check.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "sim/kafka/drills/stuck.h"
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

bool has_gateways(const Scenario& s) { return gateway_count(s) > 0; }
// A pipe or a consumer whose offsets have expired would rightly start over.
bool may_read_feed(const Scenario& s) { return has_gateways(s) && s.retention == Duration{}; }
bool damages_a_minority(const Scenario& s) { return s.run != RunKind::kAny; }
bool has_own_link_rate(const Scenario& s) { return s.link_rate == 0; }

// A retention of a second can be judged only where most clocks are right.
bool may_have_wrong_clocks(const Scenario& s) {
  return s.fleeting == Duration{} &&
         std::ranges::none_of(s.faults, changes_inherited, &Fault::kind);
}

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
constexpr std::string_view kKeySourceWords[] = {"file", "web-identity", "container", "instance"};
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
// `draw`.
constexpr RunSetting kRunSettings[] = {
    number_setting("storage.wal_segment_bytes", 1 << 19, 1 << 14, 1 << 24),
    number_setting("storage.wal_segments_kept", 4, 1, 64),
    number_setting("storage.flush_bytes", 1 << 16, 1 << 9, 1 << 24),
    number_setting("storage.segment_bytes", 1 << 20, 1 << 12, 1 << 30),
    number_setting("storage.memory_bytes", 1 << 26, 1 << 12, 1 << 30),
    // It divides the sizes from which batches go to data files, and the limits of queues.
    number_setting("storage.scale_down", 1, 1, 4096,
                   [](const Scenario& s) { return !s.small_links; }),
    time_setting("storage.scrub_round", 30_s, 1_s, 3600_s),
    // The run uses a longer timeout if three syncs and round trips of its world need that.
    time_setting("raft.election_timeout", 500_ms, 100_ms, 5_s),
    number_setting("raft.heartbeats_per_timeout", 4, 3, 20),
    number_setting("raft.append_entries", 1024, 1, 1024),
    number_setting("raft.snapshot_entries", 60, 2, 1'000'000),
    time_setting("broker.replica_lag", 10_s, 1_s, 60_s),
    time_setting("broker.housekeeping", 1_s, 100_ms, 10_s),
    number_setting("broker.requests_before_move", 64, 1, 1024),
    switch_setting("broker.pack_small_topics", nullptr, now_and_then<4, 1, 1>),
    number_setting("trash.retention_ms", 0, 0, 86'400'000, nullptr, draw_trash_retention),
    // For these limits, 0 leaves the broker's default.
    number_setting("limits.slow_disk_ms", 0, 0, 60'000),
    number_setting("limits.idle_ms", 0, 0, 600'000),
    number_setting("limits.producer_ms", 0, 0, 600'000, may_forget_producers),
    number_setting("limits.queue_memory_bytes", 0, 0, 1 << 30, has_queues),
    // The checks of sim/kafka/watches/state_watch.h run. The fault `administer` implies them.
    switch_setting("states"),

    number_setting("shards.n1", 1, 1, 8, has_own_shards<1>),
    number_setting("shards.n2", 1, 1, 8, has_own_shards<2>),
    number_setting("shards.n3", 1, 1, 8, has_own_shards<3>),
    number_setting("shards.n4", 1, 1, 8, has_own_shards<4>),
    number_setting("shards.n5", 1, 1, 8, has_own_shards<5>),
    time_setting("start.n1", {}, {}, 1_s, may_start_late<1>),
    time_setting("start.n2", {}, {}, 1_s, may_start_late<2>),
    time_setting("start.n3", {}, {}, 1_s, may_start_late<3>),
    time_setting("start.n4", {}, {}, 1_s, may_start_late<4>),
    time_setting("start.n5", {}, {}, 1_s, may_start_late<5>),

    // The topic is created without a replication factor.
    switch_setting("topic.default_replication",
                   [](const Scenario& s) {
                     return s.run != RunKind::kLiveness && s.replicas == 3 && s.seeds != 1;
                   }),
    number_setting("topic.min_insync_replicas", 1, 1, 3),
    number_setting("topic.retention_bytes", -1, -1, INT32_MAX),
    word_setting("topic.compression", kCodecWords),
    word_setting("topic.write_caching", kCachingWords),

    number_setting("group.offsets_partitions", 1, 1, 16, has_groups),
    time_setting("group.first_rebalance_delay", {}, {}, 3_s, has_groups),
    time_setting("group.commit_timeout", 5_s, 500_ms, 10_s, has_groups),
    time_setting("group.retention_check", 500_ms, 100_ms, 5_s,
                 [](const Scenario& s) { return has_groups(s) && s.retention > Duration{}; }),
    word_setting("group.protocol", kProtocolWords, has_groups),
    time_setting("group.assignment_interval", {}, {}, 1_s, has_groups),
    // No client counts with an offset, or asks every broker for it.
    switch_setting("group.no_counter", [](const Scenario& s) { return s.members > 0; }),
    // Commits are refused while one of the replicas is away.
    switch_setting(
        "group.needs_all_replicas",
        [](const Scenario& s) { return s.members > 0 && s.run == RunKind::kSurvivable; }),

    number_setting("txn.partitions", 1, 1, 16, has_transactions),
    number_setting("txn.first_epoch", 0, 0, 32'766, has_transactions),
    switch_setting("txn.ids_expire", has_transactions),
    switch_setting("txn.output_compressed", has_programs),
    switch_setting("txn.output_compacted", has_programs),

    // The audit judges the requests of all clients (sim/kafka/audit). The next five need it.
    switch_setting("audit"),
    switch_setting("clients.writes", may_commit_drawn),
    switch_setting("clients.members", may_commit_drawn),
    switch_setting("clients.pipeline", may_commit_drawn),
    switch_setting("clients.reads", is_audited),
    switch_setting("clients.versions", is_audited),
    // The drawn writers and readers take so many times as many steps.
    number_setting("clients.pace", 1, 1, 16, is_audited),
    // See Tape::form_habits().
    switch_setting("clients.habits"),
    // For these limits, 0 leaves the broker's default.
    number_setting("group.max_size", 0, 0, 100, has_only_drawn_members, now_and_then<5, 1, 3>),
    number_setting("group.metadata_bytes", 0, 0, 4096, has_only_drawn_members,
                   now_and_then<2, 10, 100>),
    word_setting("group.migration", kMigrationWords, has_only_drawn_members, now_and_then<3, 1, 3>),
    // The next two act on the coordinators' logs, and on compacted topics that do not set them.
    number_setting("broker.max_compaction_lag_ms", 0, 0, 60'000, has_groups,
                   now_and_then<2, 1'000, 1'500>),
    number_setting("broker.tombstone_retention_ms", 0, 0, 60'000, has_groups,
                   now_and_then<2, 1, 1'000>),
    // The final reader of `compaction` needs a whole partition in one response.
    number_setting(
        "broker.fetch_bytes", 0, 0, 1 << 20,
        [](const Scenario& s) { return is_audited(s) && !s.compaction; },
        now_and_then<6, 1'024, 8'192>),
    switch_setting("storage.no_data_files", is_audited, now_and_then<8, 1, 1>),

    // The client of sim/kafka/workloads/bookkeeper.h runs.
    switch_setting("clients.books", [](const Scenario& s) { return s.run != RunKind::kLiveness; }),
    // What the client of sim/kafka/workloads/clerk.h does with the topic of the queues' workers.
    word_setting("clients.clerk", kClerkWords,
                 [](const Scenario& s) { return has_bookkeeper(s) && !has_queues(s); }),
    // The plain writers send 20 times as many records, with acks=1, and may lose none.
    switch_setting("clients.acks_one", has_only_planned_changes),
    // The client of sim/kafka/drills/stuck.h runs.
    switch_setting("clients.stuck",
                   [](const Scenario& s) { return broker_that_goes(s) && !has_logins(s); }),
    // The files of so many brokers keep old records (sim/kafka/workloads/archivist.h).
    number_setting("archive.keepers", 0, 0, 100,
                   [](const Scenario& s) { return s.run == RunKind::kSurvivable; }),
    word_setting("archive.differs", kDiffersWords,
                 [](const Scenario& s) { return s.stated.contains("archive.keepers"); }),

    word_setting("security.tls", kTlsWords),
    switch_setting("security.secret"),
    // With any login, the rules are enforced.
    word_setting("security.login", kLoginWords),
    time_setting("security.session_max", {}, {}, 3600_s, has_logins),
    switch_setting("security.allow_without_rules", has_logins),
    switch_setting("clients.access", may_have_access_clients),

    number_setting("registry.gateways", 0, 0, kGatewaysMax),
    word_setting("registry.topic", kOriginWords, has_gateways),
    time_setting("registry.segment_time", 100_ms, 1_ms, 3600_s, has_gateways),
    time_setting("registry.tombstone_time", 100_ms, {}, 3600_s, has_gateways),
    switch_setting("registry.validation", has_gateways),
    switch_setting("registry.posts", has_gateways),
    switch_setting("registry.pipes", may_read_feed),
    switch_setting("registry.consumers", may_read_feed),

    // The workers of a share group (sim/kafka/queues). The other settings need at least one.
    number_setting("queues.workers", 0, 0, 16),
    number_setting("queues.partitions", 2, 1, 16, has_queues, evenly<1, 3>),
    number_setting("queues.records", 60, 1, 2'000, has_queues, evenly<30, 120>),
    word_setting("queues.start", kQueueStartWords, has_queues, draw_queue_start),
    time_setting("queues.lock", 1_s, 50_ms, 10_s, has_queues, draw_lock_time),
    number_setting("queues.deliveries", 5, 2, 10, has_queues, evenly<2, 5>),
    // For these four limits, 0 leaves the broker's default.
    number_setting("queues.locks", 0, 0, 10'000, has_queues, now_and_then<2, 1, 12>),
    number_setting("queues.waiting", 0, 0, 100'000, has_queues, now_and_then<3, 1, 8>),
    number_setting("queues.max_members", 0, 0, 100, has_queues, now_and_then<8, 1, 3>),
    number_setting("queues.max_sessions", 0, 0, 100, has_queues, now_and_then<8, 2, 3>),
    switch_setting("queues.transactions", has_queues),
    switch_setting("queues.read_committed", has_queues,
                   [](Stream& draws, const Scenario& s) -> int64_t {
                     return draws.hits(has_queue_transactions(s) ? 6 : 1, 8, "it is set");
                   }),
    switch_setting("queues.no_renewal", has_queues, now_and_then<10, 1, 1>),
    word_setting("queues.dead_letters", kDeadLetterWords, has_queues, now_and_then<2, 1, 3>),
    switch_setting("queues.strict_letters", has_queues, now_and_then<4, 1, 1>),
    switch_setting("queues.small_letters", has_queues, now_and_then<2, 1, 1>),
    number_setting("queues.backoff_ms", 0, 0, 3'000, has_queues, now_and_then<3, 20, 400>),
    number_setting("queues.delay_ms", 0, 0, 10'000, has_queues, now_and_then<5, 50, 1'000>),
    switch_setting("queues.headers", has_queues, now_and_then<4, 1, 1>),
    switch_setting("queues.key_order", has_queues, now_and_then<3, 1, 1>),
    word_setting("queues.filter", kQueueFilterWords, has_queues, now_and_then<6, 1, 2>),
    word_setting("queues.cleanup", kQueueCleanupWords, has_queues, now_and_then<2, 1, 5>),
    switch_setting("queues.growth", has_queues, now_and_then<4, 1, 1>),
    switch_setting("queues.absence", has_queues, now_and_then<5, 1, 1>),
    switch_setting("queues.resets", has_queues, now_and_then<3, 1, 1>),
    number_setting("queues.changes", 0, 0, 100, has_queues),
    number_setting("queues.redrivers", 0, 0, 4, has_queues),
    switch_setting("queues.scheduled", has_queues),
    switch_setting("queues.distant_jobs", has_queues),
    switch_setting("queues.cancels", has_queues),
    switch_setting("queues.purges", has_queues),
    switch_setting("queues.chosen_delays", has_queues),
    switch_setting("queues.run_once", has_queues),
    number_setting("streams.members", 0, 0, 16),
    switch_setting("streams.commits", has_streams_group),
    number_setting("streams.standbys", 0, 0, 2, has_streams_group, evenly<0, 2>),

    // So many of the last brokers form a second cluster (sim/kafka/mirror).
    number_setting("mirror.brokers", 0, 0, kSmallClusterMax, has_mirrors),
    time_setting("mirror.interval", 300_ms, 100_ms, 5_s, has_mirrors),
    switch_setting("mirror.own_retention", has_mirrors),
    switch_setting("mirror.from_end", has_mirrors),
    switch_setting("mirror.schemas", has_mirrors),
    switch_setting("mirror.buckets", has_mirrors),
    switch_setting("mirror.backups", has_mirrors),
    // For these limits, 0 leaves the default.
    number_setting("mirror.rate_bytes", 0, 0, 1 << 30, has_mirrors),
    number_setting("mirror.memory_bytes", 0, 0, 1 << 30, has_mirrors),
    number_setting("mirror.tombstone_ms", 0, 0, 60'000, has_mirrors),

    // So many of the last brokers restore the backups of the others (sim/kafka/tier).
    number_setting("tier.brokers", 0, 0, kSmallClusterMax, has_tiers),
    time_setting("tier.interval", 400_ms, 100_ms, 5_s, has_backups),
    number_setting("tier.object_bytes", 1'000, 1, 1 << 24, has_store),
    number_setting("tier.block_bytes", 500, 1, 1 << 20, has_store),
    number_setting("tier.page_keys", 1'000, 1, 1'000, has_store),
    word_setting("tier.credentials", kKeySourceWords, has_store),
    switch_setting("tier.md5", has_store),
    switch_setting("tier.queue", has_tiers),
    switch_setting("tier.schemas", has_tiers),
    switch_setting("tier.bare_west", has_tiers),
    switch_setting("tier.quota", has_tiers),
    switch_setting("tier.racks", has_tiers),
    // 0 leaves these limits unset.
    number_setting("tier.local_bytes", 0, 0, 1 << 30, has_backups),
    number_setting("tier.retention_bytes", 0, 0, 1 << 30, has_backups),
    number_setting("tier.retention_ms", 0, 0, 60'000, has_backups),
    number_setting("tier.rate_bytes", 0, 0, 1 << 30, has_backups),
    number_setting("tier.memory_bytes", 0, 0, 1 << 30, has_store),

    // The balancer runs (sim/kafka/drills/balancing.h).
    number_setting("controllers", 0, 0, 5, may_have_controllers),
    switch_setting("balance", may_balance),
    word_setting("balance.racks", kRackWords, balances),
    // See sim/kafka/drills/placement.h.
    switch_setting("placement.uneven_racks", [](const Scenario& s) { return !balances(s); }),
    number_setting("placement.pairs", 0, 0, 1000, may_balance),
    switch_setting("placement.factors", may_balance),
    switch_setting("placement.prompt_votes", may_balance),

    // The operator replaces a failed data directory before the cluster has healed.
    switch_setting("operator.replaces_disks_early",
                   [](const Scenario& s) { return s.directories > 1; }),
    // Some pauses of the clients end at about the same time as a timer of the brokers.
    switch_setting("clients.timers"),
    // The operator also takes the other remedies of the manual while faults still strike.
    switch_setting("operator.repairs_early"),
    // The brokers start with this limit on their level of formats; -1: they have none.
    number_setting("upgrade.from_level", -1, -1, 5, may_be_upgraded),
    // After the heal each replica leads in turn, and the operator follows the advice of health.
    switch_setting("end.rotation"),
    switch_setting("end.health", [](const Scenario& s) { return s.run != RunKind::kLiveness; }),
    switch_setting("end.quick_writers", nullptr,
                   [](Stream& draws, const Scenario&) -> int64_t {
                     return draws.hits(7, 8, "they are quick");
                   }),
    // After the verdict, a replica commits an altered entry. 1: of a partition; 2: of group 0.
    number_setting("end.two_histories", 0, 0, 2, damages_a_minority, now_and_then<12, 1, 2>),
    // A cluster of its own goes through this Drill (sim/kafka/drills/drills.h).
    number_setting("end.drill", 0, 0, 5, nullptr, now_and_then<32, 1, 5>),
    switch_setting("end.trash_drill", nullptr, now_and_then<40, 1, 1>),
    // Likewise, through this LossDrill (sim/kafka/drills/loss_drills.h).
    number_setting("end.loss_drill", 0, 0, 12, nullptr, now_and_then<12, 1, 12>),
    // After the heal all brokers lose power once more.
    switch_setting("end.power_cut", damages_a_minority),
    // At the end the logs of this broker lose their last entries, and another stays down; 0: none.
    number_setting("end.lost_majority", 0, 0, 3, may_lose_majority),
    // The broker that stays down is the first or the second after the damaged one.
    number_setting("end.lost_majority_away", 1, 1, 2, may_lose_majority),
};

// The settings of the world. `visit` gets the name, the field, its limits and `applies`.
template <class Visit>
void visit_knobs(Knobs& k, Visit visit) {
  visit("net.latency", k.net.latency.base, 1_us, 100_ms, has_own_link_rate);
  visit("net.latency_jitter", k.net.latency.jitter, 0_s, 100_ms, has_own_link_rate);
  visit("net.loopback", k.net.loopback.base, 1_us, 10_ms, nullptr);
  visit("net.loopback_jitter", k.net.loopback.jitter, 0_s, 10_ms, nullptr);
  visit("net.bytes_per_second", k.net.bytes_per_second, 1'000'000, 1LL << 40, has_own_link_rate);
  visit("net.window_bytes", k.net.window_bytes, 1024, 1 << 26, has_own_link_rate);
  visit("net.segment_bytes", k.net.segment_bytes, 64, 1 << 26, has_own_link_rate);
  visit("net.split_per_mille", k.net.split_per_mille, 0, 900, nullptr);
  visit("net.short_read_per_mille", k.net.short_read_per_mille, 0, 900, nullptr);
  visit("disk.read", k.disk.read.base, 1_us, 100_ms, nullptr);
  visit("disk.read_jitter", k.disk.read.jitter, 0_s, 100_ms, nullptr);
  visit("disk.write", k.disk.write.base, 1_us, 100_ms, nullptr);
  visit("disk.write_jitter", k.disk.write.jitter, 0_s, 100_ms, nullptr);
  visit("disk.sync", k.disk.sync.base, 1_us, 500_ms, nullptr);
  visit("disk.sync_jitter", k.disk.sync.jitter, 0_s, 500_ms, nullptr);
  visit("disk.names", k.disk.names.base, 1_us, 100_ms, nullptr);
  visit("disk.names_jitter", k.disk.names.jitter, 0_s, 100_ms, nullptr);
  visit("disk.removal", k.disk.removal.base, 1_us, 500_ms, nullptr);
  visit("disk.removal_jitter", k.disk.removal.jitter, 0_s, 500_ms, nullptr);
  visit("disk.bytes_per_second", k.disk.bytes_per_second, 1'000'000, 1LL << 40, nullptr);
  visit("disk.writeback_per_mille", k.disk.writeback_per_mille, 0, 1000, nullptr);
  visit("cpu.turn", k.cpu.slice.base, 100_ns, 1_ms, nullptr);
  visit("cpu.turn_jitter", k.cpu.slice.jitter, 0_s, 1_ms, nullptr);
  visit("cpu.post", k.cpu.post.base, 100_ns, 10_ms, nullptr);
  visit("cpu.post_jitter", k.cpu.post.jitter, 0_s, 10_ms, nullptr);
  visit("clock.drift_ppm", k.clock.drift_ppm_max, 0, 50'000, may_have_wrong_clocks);
  visit("clock.offset", k.clock.wall_offset_max, 0_s, 30_min, may_have_wrong_clocks);
  visit("fault_points", k.fault_points, 0, 1, nullptr);
}

int64_t knob_value(Duration time) { return time.ns; }
template <class Number>
int64_t knob_value(Number number) {
  return static_cast<int64_t>(number);
}

std::vector<RunSetting> list_settings() {
  std::vector<RunSetting> rows;
  Knobs defaults;
  visit_knobs(defaults, [&]<class Field>(std::string_view name, Field& field, auto least, auto most,
                                         Applies applies) {
    const auto unit =
        std::is_same_v<Field, Duration> ? RunSetting::Unit::kTime : RunSetting::Unit::kNumber;
    rows.push_back({name, unit, knob_value(field), knob_value(least), knob_value(most), applies});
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
