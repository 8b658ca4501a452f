#include "sim/kafka/sites/theme.h"

#include <algorithm>
#include <utility>

#include "sim/kafka/sites/table.h"
#include "sim/kafka/themes/caching.h"
#include "sim/kafka/themes/delays.h"
#include "sim/kafka/themes/fallbacks.h"
#include "sim/kafka/themes/fragile.h"
#include "sim/kafka/themes/script.h"
#include "sim/kafka/themes/security.h"
#include "sim/kafka/themes/sizes.h"

namespace taffrail::sim {
namespace {

using sites::Part;
using sites::Row;

constexpr const char* kFoundingNote = "node.enter_cluster";

int64_t stated_or_0(const Scenario& scenario, const char* setting) {
  const auto found = scenario.stated.find(setting);
  return found == scenario.stated.end() ? 0 : found->second;
}

bool is_gentle_to_sites(const Fault& fault) {
  if (!is_step(fault))
    return fault.kind == KafkaFault::kCutSites || fault.kind == KafkaFault::kBucket;
  return !sites::row_of(fault).may_crash;
}

class SiteDraws : public themes::Script {
 public:
  SiteDraws(Scenario& scenario, Tape& tape) : Script(scenario, tape, 5000), tape_(tape) {}

  void draw(bool with_mirror);

  bool must_relay = false;

 private:
  void draw_sizes(bool with_mirror);
  void draw_mirror();
  void draw_store();
  void add_relay();
  void let_tombstones_expire();
  bool fits(const Row& row) const;
  const Row* draw_row(bool is_chore);
  Fault& add_step(const Row& row);
  Fault& add_step(FaultKind kind, std::string_view what) {
    return add_step(sites::row_of(kind, what));
  }
  void add_chores(int64_t least, int64_t most);
  void add_story(const Row& row);
  void add_rewind();
  void add_round(bool is_first);
  void add_second_operator();
  void add_scarcity();
  void add_faults();
  void add_late_founder(Duration time);
  Instant some_time() { return from_ + ms(0, s.length.ms() - (from_ - Instant{}).ms() - 1); }
  Instant near_a_step();

  Tape& tape_;
  uint32_t east_ = 0;
  uint32_t west_ = 0;
  Instant from_;
  Instant followed_from_;  ///< The steps of the second operator come later.
  bool follows_ = false;
  bool has_turned_ = false;
  std::vector<const Row*> enabled_;
};

// Each broker costs as much as in a run with one cluster, so most sites have one broker. A move
// needs a fourth broker, and an unclean election a fifth.
void SiteDraws::draw_sizes(bool with_mirror) {
  using Sizes = std::pair<uint32_t, uint32_t>;
  std::tie(east_, west_) =
      one_in(12)    ? one_of<Sizes>({{3, 3}, {1, with_mirror ? 4 : 3}, {4, 1}, {5, 1}})
      : with_mirror ? one_of<Sizes>({{1, 1}, {1, 1}, {1, 1}, {1, 1}, {1, 3}, {1, 3}, {3, 1}})
                    : one_of<Sizes>({{1, 1}, {1, 1}, {1, 1}, {3, 1}});
  if (must_relay && east_ < 3) std::tie(east_, west_) = Sizes(3, 1);
  s.brokers = east_ + west_;
  s.stated[with_mirror ? "mirror.brokers" : "tier.brokers"] = west_;
  s.partitions = one_of({1, 1, 2});
  s.operations = one_of({15U, 25U, 40U});
  s.transactions = one_in(with_mirror ? 2 : 3) ? 0 : 1;
  s.compaction = one_in(2);
  s.metadata_snapshot = one_of({0U, 0U, 10U});
  if (one_in(6)) s.stated["security.login"] = std::to_underlying(ClientLogin::kPlain);
  for (const char* name : {"end.drill", "end.trash_drill", "end.loss_drill", "end.two_histories"})
    s.stated[name] = 0;
  if (!must_relay) s.stated["end.relay_drill"] = 0;
}

void SiteDraws::let_tombstones_expire() {
  s.stated["mirror.tombstone_ms"] = ms(100, 1'000).ms();
  s.stated["clock.offset"] = (1_ms).ns;
  s.stated["clock.drift_ppm"] = 100;
}

void SiteDraws::draw_mirror() {
  s.stated["mirror.interval"] = ms(150, 600).ns;
  s.stated["mirror.own_retention"] = one_in(6);
  if (one_in(12)) s.stated["mirror.from_end"] = 1;
  if (one_in(s.stated.contains("mirror.from_end") ? 2 : 7)) s.stated["mirror.schemas"] = 1;
  if (one_in(8)) s.stated["mirror.rate_bytes"] = one_of({20'000, 100'000});
  if (one_in(4)) s.stated["mirror.memory_bytes"] = 1 << 16;
  if (s.compaction && one_in(2)) let_tombstones_expire();
  if (has_logins(s) && one_in(5)) s.stated["security.tls"] = s.stated["security.secret"] = 1;
  s.stated["broker.tombstone_retention_ms"] = 0;
  if (one_in(3)) s.stated[one_in(3) ? "mirror.buckets" : "mirror.backups"] = 1;
}

void SiteDraws::draw_store() {
  s.stated["tier.object_bytes"] = one_of({300, 1'000, 4'000});
  s.stated["tier.block_bytes"] = one_of({100, 500, 4'000});
  s.stated["tier.bundled_bytes"] = one_of({0, 1'500, 6'000, 40'000});
  s.stated["tier.page_keys"] = one_of({3, 10, 1'000, 1'000});
  if (one_in(4)) s.stated["tier.memory_bytes"] = one_of({2'000, 16'000});
  if (one_in(4)) s.stated["tier.credentials"] = one_of({1, 2, 3});
  for (const char* habit : {"tier.md5", "tier.encryption", "tier.write_once"})
    s.stated[habit] = one_in(5);
  if (!has_backups(s)) return;
  s.stated["tier.interval"] = ms(200, 700).ns;
  s.stated["tier.local_bytes"] = one_of({0, 1, 1, 1'000});
  if (one_in(8)) s.stated["tier.rate_bytes"] = 20'000;
  if (one_in(6)) s.stated["tier.retention_bytes"] = one_of({1'500, 4'000});
  if (one_in(8)) s.stated["tier.retention_ms"] = ms(700, 2'500).ms();
  // A run has to outlast the retention of its backups, which the slowest clock may decide.
  s.stated.try_emplace("clock.offset", one_of({1_ms, 1_ms, 50_ms, 1_s}).ns);
  s.stated["clock.drift_ppm"] = 100;
  // A removal waits out the clocks' offset for each page, and would fall behind the uploads.
  if (s.stated["clock.offset"] >= (1_s).ns)
    s.stated["tier.page_keys"] = std::max<int64_t>(s.stated["tier.page_keys"], 10);
  if (!has_tiers(s)) return;
  for (const char* name :
       {"tier.queue", "tier.schemas", "tier.bare_west", "tier.open_transaction", "tier.odd_lags"})
    s.stated[name] = one_in(5);
  s.stated["tier.quota"] = one_in(8);
  s.stated["tier.racks"] = s.brokers > 2 && one_in(2);
}

bool SiteDraws::fits(const Row& row) const {
  Fault step{.kind = row.kind};
  step.words[0] = sites::word_of(row);
  if (!can_act(step, s) || (row.needs_follower() && !follows_)) return false;
  return row.what != "lose_log" || (east_ >= 3 && !has_turned_);
}

const Row* SiteDraws::draw_row(bool is_chore) {
  std::vector<const Row*> tickets;
  for (const Row* row : enabled_)
    if ((row->part == Part::kChore) == is_chore && fits(*row))
      tickets.insert(tickets.end(), row->weight, row);
  // Without a mirror there are few events, and a loss would be every second one.
  if (!is_chore && !has_mirrors(s)) tickets.insert(tickets.end(), 10, nullptr);
  return tickets.empty() ? nullptr : tickets[draws.draw(tickets.size(), "which procedure")];
}

// The result is good until the next fault is added.
Fault& SiteDraws::add_step(const Row& row) {
  if (row.what == "tombstone" || row.what == "marker") let_tombstones_expire();
  if (row.what == "undelete") s.stated["trash.retention_ms"] = 86'400'000;
  // A queue stays opening meanwhile.
  if ((row.what == "jobs" || (row.what == "grow" && stated_or_0(s, "tier.queue"))) && one_in(2))
    add(FaultKind::kHold, ms(500, 1'500)).when = {"queue.send_order", has_mirrors(s) ? 2U : 1U};
  const bool is_timeout = row.part == Part::kTurn && row.what != "force";
  const int64_t longest = is_timeout ? row.longest_ms / one_of({1, 10, 50}) : row.longest_ms;
  Fault& step = add(row.kind, ms(is_timeout ? 1 : longest / 8, longest));
  step.amount = row.amounts[draws.draw(row.amounts.size(), "which amount")] - '0';
  step.words = {sites::word_of(row), 0, row.part == Part::kChore && one_in(3)};
  wait((row.part == Part::kEvent && has_mirrors(s) ? 1_s : step.duration) + ms(50, 400));
  return step;
}

void SiteDraws::add_chores(int64_t least, int64_t most) {
  if (has_logins(s) && follows_) {
    Fault& step = add_step(KafkaFault::kMirror, "access");
    if (has_tls(s)) step.amount = 1;
  }
  for (int64_t left = draws.draw_between(least, most, "chores"); left > 0; --left) {
    if (has_mirrors(s) && one_in(3)) add(KafkaFault::kCutSites, ms(200, 1'500));
    if (const Row* row = draw_row(/*is_chore=*/true)) add_step(*row);
  }
}

// In the second story a table is replaced and its backups expire. It returns while its objects are
// being removed.
void SiteDraws::add_rewind() {
  Fault& copy = add_step(KafkaFault::kTier, "copy_disks");
  if (!has_backups(s) || !one_in(3)) {
    add_chores(1, 2);
    wait(ms(0, 2'000));
    add_step(KafkaFault::kTier, "rewind");
    return;
  }
  const Duration expiry = Duration{s.stated.at("tier.interval")} * 8;
  const bool is_repeated = one_in(2);
  copy.duration = expiry + ms(1'500, 3'500) + (is_repeated ? 2_s : 0_s);
  add_step(KafkaFault::kTier, one_in(2) ? "disable" : "exclude").amount = 0;
  wait(expiry);
  Fault& rewind = add_step(KafkaFault::kTier, "rewind");
  rewind.amount = is_repeated ? 1 : 0;
  rewind.duration = rewind.duration + 1_s;
}

void SiteDraws::add_story(const Row& row) {
  if (row.kind == KafkaFault::kTier && row.what == "rewind") return add_rewind();
  const Instant began = now;
  const int64_t amount = add_step(row).amount;
  if (row.what == "lose_log" && amount == 2) {
    const char* note = one_in(3) ? "tier.copy_borrowed" : "tier.read_borrowed";
    Fault& hold = add(FaultKind::kHold, 3_s);
    hold.at = began;
    hold.when.emplace().note = note;
    wait(3_s);
  }
  if (row.part != Part::kTurn) return;
  has_turned_ = true;
  follows_ = row.what != "promote" && (row.what != "force" || !one_in(3));
  if (follows_ && row.what == "force") add_step(KafkaFault::kMirror, "rejoin");
}

void SiteDraws::add_round(bool is_first) {
  const FaultKind kind = has_mirrors(s) ? KafkaFault::kMirror : KafkaFault::kTier;
  add_chores(is_first && !has_mirrors(s) ? 1 : 0, is_first ? 3 : 1);
  if (is_first && (east_ == 4 || west_ == 4)) add_step(kind, "move").amount |= west_ == 4 ? 1 : 0;
  if (is_first && east_ == 5) {
    add_step(kind, "unclean");
    wait(1_s);  // The heal would start the missing replica.
  } else if (const Row* row = draw_row(/*is_chore=*/false)) {
    add_story(*row);
  }
}

Instant SiteDraws::near_a_step() {
  std::vector<Instant> times{followed_from_};
  for (const Fault& fault : s.faults)
    if (is_step(fault) && fault.at >= followed_from_) times.push_back(fault.at);
  const Instant at = times[draws.draw(times.size(), "beside which step")];
  return std::min(at + ms(0, one_of({5, 50, 500})), Instant{} + s.length - 1_ms);
}

void SiteDraws::add_second_operator() {
  follows_ = has_mirrors(s);
  for (int64_t left = draws.draw_between(0, 3, "steps of the second operator"); left > 0; --left)
    if (const Row* row = draw_row(/*is_chore=*/!one_in(4));
        row != nullptr && row != &sites::row_of(KafkaFault::kTier, "rewind")) {
      now = near_a_step();
      add_step(*row).words[1] = 1;
    }
}

// A procedure begins on a full disk, or over a slow link between the sites.
void SiteDraws::add_scarcity() {
  if (one_in(8)) s.stated["net.bytes_per_second"] = 1'000'000;
  now = near_a_step();
  if (one_in(5)) {
    const uint32_t full = broker();
    const Duration time = ms(100, 1'500);
    add(FaultKind::kDiskFull, {full}, time, one_of({0, 4'096, 65'536}));
  }
  now = near_a_step();
  if (!has_mirrors(s) || !one_in(4)) return;
  const Duration time = ms(300, 2'500);
  const int64_t factor = one_of({10, 100});
  for (uint32_t i = 0; i < east_ * west_; ++i)
    add(FaultKind::kLinkSlow, {i % east_, east_ + i / east_}, time, factor);
}

// These faults stay within the clusters' promises. Only the operators' steps lose records.
void SiteDraws::add_faults() {
  const auto may_lose = [](const Fault& fault) {
    return is_step(fault) && sites::row_of(fault).claims == sites::kEverything;
  };
  const Profile profile{.servers = s.brokers,
                        .clients = s.clients,
                        .from = from_,
                        .heal_at = Instant{} + s.length,
                        .faults_max = 5,
                        .damage = std::ranges::none_of(s.faults, may_lose)};
  for (const Fault& f : expand(profile, tape_)) {
    // A restored topic has no more replicas than it had at its source.
    const bool is_at_east = !f.nodes.empty() && f.nodes[0] < east_;
    const uint32_t replicas = has_backups(s) && (has_mirrors(s) || !is_at_east)
                                  ? std::min(east_, west_)
                                  : (is_at_east ? east_ : west_);
    if (Profile::damages(f.kind) && replicas < 3) continue;
    if (f.kind == FaultKind::kMisdirected || f.kind == FaultKind::kLostWrite) continue;
    // Whether a tombstone may have been missed is a matter of time.
    const bool is_of_clock = f.kind == FaultKind::kClockJump || f.kind == FaultKind::kClockDrift;
    if (is_of_clock && s.stated.contains("mirror.tombstone_ms")) continue;
    s.faults.push_back(f);
    now = std::max(f.at, some_time());
    if (f.kind == FaultKind::kClockJump && has_backups(s)) add(f.kind, f.nodes, {}, -f.amount);
  }
  std::vector<std::string_view> parts;
  if (has_mirrors(s)) parts.emplace_back("mirror.");
  if (has_store(s)) parts.emplace_back("tier.");
  add_delays(s, from_, parts);
  if (has_tiers(s)) add_fallback(s, from_);
  for (int64_t left = has_store(s) ? draws.draw_between(0, 3, "troubles") : 0; left > 0; --left) {
    now = some_time();
    Fault& fault = add(KafkaFault::kBucket, ms(50, one_of({500, 2'500})));
    fault.words[0] = static_cast<uint8_t>(draws.draw(7, "which trouble"));
  }
  now = some_time();
  if (one_in(5)) {
    const uint32_t stopped = broker();
    add(KafkaFault::kStop, {stopped}, ms(1, 1'000));
  }
  now = some_time();
  if (!has_mirrors(s) || !one_in(6)) return;
  const Duration time = ms(1, 1'000);
  add(KafkaFault::kLoseSite, {}, time, one_of({0, 1}));
}

// A topic that is created meanwhile has too few replicas to survive damage.
void SiteDraws::add_late_founder(Duration time) {
  std::erase_if(s.faults, [](const Fault& fault) { return Profile::damages(fault.kind); });
  s.faults.push_back({4999, FaultKind::kHold, Instant{}, time, {s.brokers - 2}});
  s.faults.back().when.emplace().note = kFoundingNote;
}

void SiteDraws::draw(bool with_mirror) {
  draw_sizes(with_mirror);
  if (with_mirror) draw_mirror();
  if (has_store(s)) draw_store();
  quicken(s, draws);
  // Each seed leaves some rows out, so that the others meet each other more often.
  for (const Row& row : sites::rows())
    if (row.part != Part::kNone && !one_in(3)) enabled_.push_back(&row);
  from_ = now = Instant{} + (s.brokers == 2 && !with_mirror ? 500_ms : 1'500_ms);
  wait(with_mirror ? ms(0, 600) : ms(600, 1'500));
  followed_from_ = now;
  if (with_mirror) {
    if (one_in(6)) add_step(KafkaFault::kMirror, "trim");
    if (has_store(s) && !one_in(4)) add_step(KafkaFault::kMirror, "tier").amount = 0;
    followed_from_ = add_step(KafkaFault::kMirror, "add").at;
    wait(300_ms);
    if (has_store(s) && one_in(2)) add_step(KafkaFault::kMirror, "tier").amount = 1;
  }
  follows_ = with_mirror;
  const int rounds = with_mirror ? one_of({1, 2, 2, 3}) : one_of({1, 1, 2, 3});
  for (int round = 0; round < rounds; ++round) add_round(round == 0);
  if (follows_ && one_in(has_backups(s) ? 4 : 12)) add_step(KafkaFault::kMirror, "abandon");
  if (!with_mirror) add_step(KafkaFault::kTier, "restore").amount = one_of({0, 0, 0, 1});
  s.length = now + 400_ms - Instant{};
  add_second_operator();
  add_scarcity();
  add_faults();
  if (!must_relay) add_caching_to_sites(s, draws, is_gentle_to_sites);
  if (west_ == 3 && with_mirror && has_tls(s) && one_in(2)) add_late_founder(ms(2'000, 3'000));
  if (west_ == 3 && !with_mirror && one_in(3)) {
    s.stated["security.login"] = std::to_underlying(ClientLogin::kPlain);
    add_late_founder(s.length);
  }
  if (!with_mirror && !must_relay && one_in(4)) s.stated["tier.cost"] = one_of({1, 2, 3, 4});
  add_relay();
  sort_by_time(s.faults);
}

// The relay's requests would spoil the count of `tier.cost`.
void SiteDraws::add_relay() {
  if (!has_store(s) || s.brokers < 3 || stated_or_0(s, "topic.write_caching") != 0 ||
      stated_or_0(s, "tier.cost") != 0 || (!must_relay && one_in(3)))
    return;
  s.stated["tier.relay"] = one_of({10, 10, 30, 100});
  now = some_time();
  if (one_in(3))
    add(KafkaFault::kBucket, ms(50, 1'000)).words[0] =
        std::to_underlying(ObjectStore::Trouble::kMeddle);
}

std::string why_step_is_idle(const Fault& step, const Scenario& scenario) {
  using enum sites::Needs;
  const Row& row = sites::row_of(step);
  if (!can_act(step, scenario))
    return fmt::format("this step needs the setting {}", row.needs == kLogins  ? "security.login"
                                                         : row.needs == kStore ? "mirror.buckets"
                                                                               : "mirror.backups");
  const auto follows = [&](FaultKind kind, std::string_view what) {
    return std::ranges::any_of(scenario.faults, [&](const Fault& other) {
      return other.kind == kind && sites::row_of(other).what == what && other.at <= step.at;
    });
  };
  if (row.needs_follower() && !follows(KafkaFault::kMirror, "add"))
    return "the operator skips this step, because no step `add` precedes it";
  if (row.what == "rejoin" && !follows(KafkaFault::kMirror, "force"))
    return "the operator skips this step, because no step `force` precedes it";
  if (step.kind == KafkaFault::kTier && row.what == "rewind" && !follows(step.kind, "copy_disks"))
    return "the operator skips this step, because no step `copy_disks` precedes it";
  if (step.amount < 0 || step.amount > 7) return "the amount of a step is from 0 to 7";
  if (step.duration > 60_s) return "the heal does not end a step, so the run will be slow";
  return {};
}

Scenario site_scenario(uint64_t seed, bool with_mirror, bool must_relay = false) {
  Scenario s{.seed = seed, .clients = 1, .unstated = Scenario::Unstated::kDrawn};
  Trace unused;
  Tape tape(seed, unused);
  SiteDraws draws(s, tape);
  draws.must_relay = must_relay;
  draws.draw(with_mirror);
  return s;
}

}  // namespace

bool is_mirrored(uint64_t seed) {
  return is_small(seed) && !is_fragile(seed) && mix64(seed, 114) % 14 < 3;
}

bool is_tiered(uint64_t seed) {
  return is_small(seed) && !is_fragile(seed) && !is_mirrored(seed) && mix64(seed, 171) % 11 < 2;
}

Scenario mirror_scenario(uint64_t seed) { return site_scenario(seed, /*with_mirror=*/true); }
Scenario tier_scenario(uint64_t seed) { return site_scenario(seed, /*with_mirror=*/false); }
Scenario relay_scenario(uint64_t seed) { return site_scenario(seed, false, /*must_relay=*/true); }

uint32_t brokers_at_west(const Scenario& scenario) {
  const int64_t west =
      stated_or_0(scenario, has_mirrors(scenario) ? "mirror.brokers" : "tier.brokers");
  return west < scenario.brokers ? static_cast<uint32_t>(west) : 0;
}

bool has_mirrors(const Scenario& scenario) {
  const int64_t west = stated_or_0(scenario, "mirror.brokers");
  return west > 0 && west < scenario.brokers;
}

bool has_tiers(const Scenario& scenario) {
  return !has_mirrors(scenario) && brokers_at_west(scenario) > 0;
}

bool has_backups(const Scenario& scenario) {
  return has_mirrors(scenario) ? stated_or_0(scenario, "mirror.backups") != 0 : has_tiers(scenario);
}

bool has_store(const Scenario& scenario) {
  return has_backups(scenario) ||
         (has_mirrors(scenario) && stated_or_0(scenario, "mirror.buckets") != 0);
}

bool has_late_founder(const Scenario& scenario) {
  return std::ranges::any_of(scenario.faults, [](const Fault& fault) {
    return fault.when && fault.when->note == kFoundingNote;
  });
}

bool can_act(const Fault& step, const Scenario& scenario) {
  using enum sites::Needs;
  const sites::Needs needs = sites::row_of(step).needs;
  if (step.kind == KafkaFault::kMirror && !has_mirrors(scenario)) return false;
  if (needs == kLogins) return has_logins(scenario);
  if (needs == kStore) return has_store(scenario);
  return needs == kBackups ? has_backups(scenario) : brokers_at_west(scenario) > 0;
}

std::string why_sites_ignore(const Fault& fault, const Scenario& scenario) {
  const bool needs_mirrors =
      fault.kind >= KafkaFault::kMirror && fault.kind <= KafkaFault::kLoseSite;
  if (needs_mirrors && !has_mirrors(scenario))
    return "there is no second cluster unless mirror.brokers is set, and is less than `brokers`";
  if ((is_step(fault) || fault.kind == KafkaFault::kBucket) && brokers_at_west(scenario) == 0)
    return "there is no object store, and no second cluster, unless tier.brokers is set, and is "
           "less than `brokers`";
  if (fault.kind == KafkaFault::kBucket && !has_store(scenario))
    return "there is no object store without the setting mirror.buckets";
  if (is_step(fault)) return why_step_is_idle(fault, scenario);
  if (brokers_at_west(scenario) == 0 || !is_of_model(fault.kind) || needs_mirrors ||
      fault.kind == KafkaFault::kBucket || fault.kind == KafkaFault::kStop ||
      fault.kind == KafkaFault::kStutter)
    return {};
  return has_mirrors(scenario) ? "this fault has no effect in a run with two clusters"
                               : "this fault has no effect in a run with an object store";
}

}  // namespace taffrail::sim
