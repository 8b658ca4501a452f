#include "sim/kafka/scenario.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/ids.h"
#include "base/nearest_name.h"
#include "base/plant.h"
#include "base/text/numbers.h"
#include "crypto/release.h"
#include "runtime/note.h"
#include "sim/kafka/model.h"
#include "sim/kafka/run/settings.h"
#include "sim/kafka/sites/theme.h"
#include "sim/kafka/themes/caching.h"
#include "sim/kafka/themes/clients.h"
#include "sim/kafka/themes/compounds.h"
#include "sim/kafka/themes/fragile.h"
#include "sim/kafka/themes/queues.h"
#include "sim/kafka/themes/registry.h"
#include "sim/kafka/themes/security.h"
#include "sim/kafka/themes/sizes.h"
#include "sim/kafka/themes/steps.h"
#include "sim/kafka/themes/themes.h"

namespace taffrail::sim {
namespace {

constexpr std::string_view kFirstLine = "taffrail scenario, format 2";
constexpr std::string_view kFirstLineOfFormat1 = "taffrail scenario, format 1";
constexpr std::string_view kToken = "TF1-";
// These marks follow the seed, one for each flag that the campaign was given.
constexpr char kLargeMark = 'l';
constexpr char kOrdinaryMark = 'o';
constexpr char kGroupMark = 'g';
constexpr char kTransactionsMark = 't';
constexpr char kCompactionMark = 'c';
constexpr char kSecureMark = 's';
constexpr char kRegistryMark = 'r';
constexpr char kCachingMark = 'w';
constexpr char kQueuesMark = 'q';
constexpr char kOperatorMark = 'a';
constexpr char kMirrorsMark = 'm';
constexpr char kTiersMark = 'b';
constexpr char kRelayMark = 'z';
constexpr char kStretchMark = 'x';

// The marks of the flags that make `s` of its seed's ordinary scenario, and its stretch.
std::pair<std::string, int64_t> marks_of(const Scenario& s) {
  if (has_mirrors(s)) return {{kMirrorsMark}, s.length.ns / mirror_scenario(s.seed).length.ns};
  if (s.stated.contains("tier.relay") && !s.stated.contains("end.relay_drill"))
    return {{kRelayMark}, s.length.ns / relay_scenario(s.seed).length.ns};
  if (has_tiers(s)) return {{kTiersMark}, s.length.ns / tier_scenario(s.seed).length.ns};
  const bool small = is_small(s.seed) && is_small(s);
  Scenario drawn = is_fragile(s) ? fragile_scenario(s.seed)
                   : small       ? small_scenario(s.seed)
                                 : large_scenario(s.seed);
  const bool had_theme = drawn.within_promise;
  if (gateway_count(s) > 0 || has_queues(s)) drawn = without_theme(std::move(drawn));
  std::string marks;
  if (s.members > 0 && drawn.members == 0) {
    marks += kGroupMark;
    drawn = Scenario::general(s.seed);
  } else if (is_small(s.seed) && !small) {
    marks += kLargeMark;
  }
  if (s.transactions > 0 && drawn.transactions == 0) marks += kTransactionsMark;
  if (s.compaction && !drawn.compaction) marks += kCompactionMark;
  if (has_secret(s) && !has_secret(drawn)) marks += kSecureMark;
  if (gateway_count(s) > 0) {
    marks += kRegistryMark;
    add_registry(drawn);
  }
  if (has_caching(s) && !has_caching(drawn)) marks += kCachingMark;
  if (has_queues(s) && (had_theme || !has_queues(drawn))) {
    marks += kQueuesMark;
    add_queues(drawn);
  }
  if (s.has(KafkaFault::kAdminister) && !is_fragile(s)) marks += kOperatorMark;
  return {marks, s.length.ns / drawn.length.ns};
}

// In half of all runs with a group its offsets are kept for a few seconds.
Duration drawn_retention(Tape& tape) {
  Stream& draws = tape.stream({.kind = StreamKind::kKnobs, .name = "retention"});
  const bool expires = draws.hits(1, 2, "offsets expire");
  const Duration retention = Duration::from_ms(draws.draw_between(1'000, 3'000, "kept for"));
  return expires ? retention : Duration{};
}

void draw_groups_and_transactions(Scenario& s, Tape& tape) {
  Stream& groups = tape.stream({.kind = StreamKind::kKnobs, .name = "group"});
  const bool grouped = groups.hits(1, 10, "a group");
  const auto members = static_cast<uint32_t>(groups.draw_between(2, 4, "members"));
  if (grouped) s.members = members;
  if (grouped) s.retention = drawn_retention(tape);
  Stream& programs = tape.stream({.kind = StreamKind::kKnobs, .name = "transactions"});
  if (programs.hits(1, 6, "transactions") && s.retention == Duration{})
    s.transactions = static_cast<uint32_t>(programs.draw_between(1, 3, "programs"));
}

}  // namespace

Scenario Scenario::from_seed(uint64_t seed) {
  if (is_fragile(seed)) return fragile_scenario(seed);
  if (is_mirrored(seed)) return mirror_scenario(seed);
  if (is_tiered(seed)) return tier_scenario(seed);
  Scenario s = ordinary_scenario(seed);
  // The registry's clients would replace the audited ones, or run beside expensive others.
  const bool is_plain = is_small(s) && s.stated.contains("states") &&
                        s.members + s.transactions == 0 && !has_drawn_groups(s);
  if (is_plain && mix64(seed, 65) % 10 == 0) add_registry(s);
  if (mix64(seed, 64) % kSeedsPerOperator == 0) add_operations(s);
  return s;
}

Scenario Scenario::general(uint64_t seed) {
  Scenario s{.seed = seed, .unstated = Unstated::kDrawn};
  Trace unused;
  Tape tape(seed, unused);
  Stream& draws = tape.stream({.kind = StreamKind::kKnobs, .name = "scenario"});
  s.brokers = draws.draw(4, "five brokers") == 3 ? 5 : 3;
  const uint64_t kind = draws.draw(10, "run kind");
  s.run = kind < 6 ? RunKind::kSurvivable : kind < 9 ? RunKind::kLiveness : RunKind::kAny;
  // In a third of all runs the cluster itself changes. Not if only a majority heals: moves to the
  // other brokers could not finish.
  Stream& changes = tape.stream({.kind = StreamKind::kKnobs, .name = "changes"});
  const bool changing = changes.hits(1, 2, "the cluster changes") && s.run != RunKind::kLiveness;
  const bool growing = changes.hits(1, 2, "brokers beyond the seeds");
  // In three runs of four there is a spare broker, so that replicas have somewhere to move.
  const bool spare = changes.hits(3, 4, "a broker to spare");
  if (changing && growing) s.seeds = 3;
  if (changing && (growing || spare)) s.brokers = std::max<uint32_t>(s.brokers, 4);
  // Most brokers of a larger cluster have no replica of a given partition, and some have no vote.
  Stream& size = tape.stream({.kind = StreamKind::kKnobs, .name = "cluster size"});
  if (size.hits(1, 4, "eight brokers") && s.brokers == 5 && s.run != RunKind::kLiveness)
    s.brokers = 8;
  Profile profile;
  profile.run = s.run;
  profile.servers = s.brokers;
  profile.clients = s.clients;
  profile.replicas = s.run == RunKind::kLiveness ? s.brokers : 3;
  profile.from =
      Instant{} + 2_s;  // The topic is there by then: it takes all its replicas to make one.
  profile.heal_at = Instant{} + s.length;
  profile.faults_max = 20;
  profile.damage = true;
  s.faults = expand(profile, tape);
  if (changing) add_changes(profile, static_cast<uint32_t>(s.partitions), tape, s.faults);
  draw_groups_and_transactions(s, tape);
  s.compaction =
      tape.stream({.kind = StreamKind::kKnobs, .name = "compaction"}).hits(1, 5, "compaction");
  // In a quarter of all runs brokers have two disks or three.
  Stream& disks = tape.stream({.kind = StreamKind::kKnobs, .name = "directories"});
  const bool several = disks.hits(1, 4, "several data directories");
  if (several) s.directories = 2 + static_cast<uint32_t>(disks.draw(2, "three of them"));
  s.other_shards =
      tape.stream({.kind = StreamKind::kKnobs, .name = "other shards"}).hits(1, 10, "other shards");
  // In half of the runs somebody administers the topic meanwhile. Where only a majority comes back,
  // no topic can be made.
  Stream& work = tape.stream({.kind = StreamKind::kKnobs, .name = "work"});
  s.settings = work.hits(1, 2, "settings change");
  s.other_topics = work.hits(1, 2, "other topics") && s.settings && s.run == RunKind::kSurvivable;
  s.bursts = work.hits(1, 2, "bursts");
  const bool snapshots = work.hits(2, 3, "metadata snapshots");
  const auto every = static_cast<uint32_t>(work.draw_between(2, 30, "entries between them"));
  if (snapshots) s.metadata_snapshot = every;
  s.deletes_records = work.hits(1, 3, "records are deleted") && s.settings;
  s.alters_topic = work.hits(1, 3, "the topic is altered") && s.settings;
  s.raw_clients = work.hits(1, 3, "strangers");
  // With little memory, responses wait for it and large requests wait for each other.
  Stream& memory = tape.stream({.kind = StreamKind::kKnobs, .name = "client memory"});
  const bool little = memory.hits(1, 4, "little memory for clients");
  const auto bits = memory.draw_between(14, 20, "how little");
  if (little) s.client_memory = 1u << bits;
  // In half of these all but every entry.
  if (work.hits(1, 2, "snapshots all the time") && snapshots) s.metadata_snapshot = 1 + every % 4;
  // In half of the runs that damage no disk topics have one replica, which commits by its own disk
  // alone, or two.
  Stream& copies = tape.stream({.kind = StreamKind::kKnobs, .name = "replicas"});
  const bool few = copies.hits(1, 2, "few replicas");
  const auto replicas = 1 + static_cast<uint32_t>(copies.draw(2, "two of them"));
  if (few && s.run == RunKind::kSurvivable &&
      std::ranges::none_of(s.faults, &Profile::damages, &Fault::kind))
    s.replicas = replicas;
  else if (copies.hits(1, 2, "five replicas") && s.brokers == 5 && !changing)
    s.replicas = 5;
  s.probes = work.hits(1, 3, "probes");
  add_aimed(profile, static_cast<uint32_t>(s.partitions), tape, s.faults);
  add_audited_clients(s);
  add_to_general(s, tape);
  add_queues_to_some(s);
  add_cooperation(s);
  return s;
}

bool Scenario::has(FaultKind kind) const {
  return std::ranges::count(faults, kind, &Fault::kind) > 0;
}

Scenario Scenario::with_group(uint64_t seed) {
  Scenario s = general(seed);
  if (s.members > 0) return s;
  const bool has_its_faults = has_drawn_groups(s);
  s.members = 3;
  Trace unused;
  Tape tape(seed, unused);
  s.retention = drawn_retention(tape);
  if (!has_its_faults) add_step_faults(s, StepsOf::kGroups);
  return s;
}

Scenario Scenario::with_transactions() const {
  Scenario s = *this;
  if (s.transactions > 0) return s;
  s.transactions = 3;
  // A theme fixes the order of its faults.
  if (!s.within_promise && !has_drawn_transactions(s)) add_step_faults(s, StepsOf::kTransactions);
  return s;
}

Scenario Scenario::stretched(uint32_t by) const {
  Scenario s = *this;
  s.length = length * by;
  for (Fault& fault : s.faults) fault.at = Instant{fault.at.ns * by};
  return s;
}

std::string Scenario::token() const {
  const Scenario usual = from_seed(seed);
  // Every run asks for its token, and the marks take several more draws.
  if (faults == usual.faults && stated == usual.stated && members == usual.members &&
      transactions == usual.transactions && compaction == usual.compaction)
    return fmt::format("{}{}", kToken, seed);
  auto [marks, by] = marks_of(*this);
  if (marks == marks_of(usual).first && is_fragile(*this) == is_fragile(seed))
    marks.clear();
  else if (marks.empty())
    marks = kOrdinaryMark;
  return fmt::format("{}{}{}{}", kToken, seed, marks,
                     by > 1 ? fmt::format("{}{}", kStretchMark, by) : "");
}

std::string Scenario::replay_command() const {
  std::string command = fmt::format("taffrail sim replay {}", token());
#ifdef TAFFRAIL_PLANTS
  if (!selected_plant().empty()) command += fmt::format(" --plant {}", selected_plant());
#endif
  // Another release may send other bytes, and so give another run.
  if (has_tls(*this) || has_secret(*this)) command += "  # with " + crypto::library_release();
  return command;
}

Result<Scenario> Scenario::from_token(std::string_view token) {
  std::string_view digits = token.starts_with(kToken) ? token.substr(kToken.size()) : token;
  const size_t mark = digits.find(kStretchMark);
  const auto by =
      mark == std::string_view::npos ? 1 : parse_number<uint64_t>(digits.substr(mark + 1));
  digits = digits.substr(0, mark);
  const bool has_marks = !parse_number<uint64_t>(digits);
  const bool has_one_mark = parse_number<uint64_t>(digits.substr(0, digits.size() - 1)).has_value();
  const bool mirrors = has_one_mark && digits.ends_with(kMirrorsMark);
  const bool tiers = has_one_mark && digits.ends_with(kTiersMark);
  const bool relays = has_one_mark && digits.ends_with(kRelayMark);
  if (mirrors || tiers || relays) digits.remove_suffix(1);
  const bool operates = digits.ends_with(kOperatorMark);
  if (operates) digits.remove_suffix(1);
  const bool queues = digits.ends_with(kQueuesMark);
  if (queues) digits.remove_suffix(1);
  const bool caches = digits.ends_with(kCachingMark);
  if (caches) digits.remove_suffix(1);
  const bool registers = digits.ends_with(kRegistryMark);
  if (registers) digits.remove_suffix(1);
  const bool secure = digits.ends_with(kSecureMark);
  if (secure) digits.remove_suffix(1);
  const bool compacts = digits.ends_with(kCompactionMark);
  if (compacts) digits.remove_suffix(1);
  const bool transacts = digits.ends_with(kTransactionsMark);
  if (transacts) digits.remove_suffix(1);
  const bool grouped = digits.ends_with(kGroupMark);
  const bool large = digits.ends_with(kLargeMark);
  const bool ordinary = digits.ends_with(kOrdinaryMark);
  if (grouped || large || ordinary) digits.remove_suffix(1);
  const auto seed = parse_number<uint64_t>(digits);
  if (!seed || !by || *by < 1 || *by > kStretchMax)
    return fail(Errc::kInvalid,
                fmt::format("\"{}\" is not a token like {}123 or {}123x60, nor a seed", token,
                            kToken, kToken));
  Scenario s = grouped     ? with_group(*seed)
               : mirrors   ? mirror_scenario(*seed)
               : tiers     ? tier_scenario(*seed)
               : relays    ? relay_scenario(*seed)
               : large     ? large_scenario(*seed)
               : has_marks ? ordinary_scenario(*seed)
                           : from_seed(*seed);
  if (registers || queues) s = without_theme(std::move(s));
  if (transacts) s = s.with_transactions();
  if (compacts) s.compaction = true;
  if (secure) add_all_security(s);
  if (registers) add_registry(s);
  if (caches) add_caching(s);
  if (queues) add_queues(s);
  if (operates) add_operations(s);
  return s.stretched(static_cast<uint32_t>(*by));
}

std::string Scenario::print() const {
  std::string out = fmt::format(
      "{}\nseed {}\nrun {}\nbrokers {}\nclients {}\nlength_ms {}\noperations {}\npartitions "
      "{}\nmembers {}\n",
      kFirstLine, seed, run_kind_name(run), brokers, clients, length.ms(), operations, partitions,
      members);
  if (transactions != 0) out += fmt::format("transactions {}\n", transactions);
  if (directories != 1) out += fmt::format("directories {}\n", directories);
  if (seeds != 0) out += fmt::format("seeds {}\n", seeds);
  if (replicas != 3) out += fmt::format("replicas {}\n", replicas);
  if (other_shards) out += "other_shards 1\n";
  if (metadata_snapshot != 0) out += fmt::format("metadata_snapshot {}\n", metadata_snapshot);
  if (settings) out += "settings 1\n";
  if (other_topics) out += "other_topics 1\n";
  if (deletes_records) out += "deletes_records 1\n";
  if (alters_topic) out += "alters_topic 1\n";
  if (compaction) out += "compaction 1\n";
  if (probes) out += "probes 1\n";
  if (bursts) out += "bursts 1\n";
  if (raw_clients) out += "strangers 1\n";
  if (client_memory > 0) out += fmt::format("client_memory {}\n", client_memory);
  if (retention != Duration{}) out += fmt::format("retention_ms {}\n", retention.ms());
  if (fleeting != Duration{}) out += fmt::format("fleeting_ms {}\n", fleeting.ms());
  if (recreation) out += "recreation 1\n";
  if (odd_batches) out += "odd_batches 1\n";
  if (idle_ids) out += "idle_ids 1\n";
  if (small_links) out += "small_links 1\n";
  if (link_rate != 0) out += fmt::format("link_rate {}\n", link_rate);
  if (shards != 0) out += fmt::format("shards {}\n", shards);
  if (leader_return != 0) out += fmt::format("leader_return_s {}\n", leader_return);
  if (within_promise) out += "within_promise 1\n";
  for (const auto& [name, value] : RunSettings(*this).changed())
    out += fmt::format("set {} {}\n", name, RunSetting::find(name)->print(value));
  out += print_faults(faults);
  for (const auto& [name, above] : expected) out += fmt::format("expect {}>{}\n", name, above);
  return out;
}

namespace {

struct ScenarioWord {
  std::string_view name;
  uint64_t least;
  uint64_t most;
  void (*set)(Scenario&, uint64_t);
};

constexpr uint64_t kDayMs = 86'400'000;
constexpr ScenarioWord kScenarioWords[] = {
    {"seed", 0, UINT64_MAX, [](Scenario& s, uint64_t n) { s.seed = n; }},
    {"brokers", 1, 100, [](Scenario& s, uint64_t n) { s.brokers = static_cast<uint32_t>(n); }},
    {"seeds", 0, 5, [](Scenario& s, uint64_t n) { s.seeds = static_cast<uint32_t>(n); }},
    {"directories", 1, kDirectoriesMax,
     [](Scenario& s, uint64_t n) { s.directories = static_cast<uint32_t>(n); }},
    {"clients", 1, 10, [](Scenario& s, uint64_t n) { s.clients = static_cast<uint32_t>(n); }},
    {"length_ms", 0, kDayMs,
     [](Scenario& s, uint64_t n) { s.length = Duration::from_ms(static_cast<int64_t>(n)); }},
    {"operations", 0, 10'000'000,
     [](Scenario& s, uint64_t n) { s.operations = static_cast<uint32_t>(n); }},
    {"partitions", 1, 1000, [](Scenario& s, uint64_t n) { s.partitions = static_cast<int>(n); }},
    {"replicas", 1, 5, [](Scenario& s, uint64_t n) { s.replicas = static_cast<uint32_t>(n); }},
    {"members", 0, 20, [](Scenario& s, uint64_t n) { s.members = static_cast<uint32_t>(n); }},
    {"transactions", 0, 20,
     [](Scenario& s, uint64_t n) { s.transactions = static_cast<uint32_t>(n); }},
    {"retention_ms", 0, kDayMs,
     [](Scenario& s, uint64_t n) { s.retention = Duration::from_ms(static_cast<int64_t>(n)); }},
    {"metadata_snapshot", 0, 1'000'000,
     [](Scenario& s, uint64_t n) { s.metadata_snapshot = static_cast<uint32_t>(n); }},
    {"client_memory", 0, UINT32_MAX,
     [](Scenario& s, uint64_t n) { s.client_memory = static_cast<uint32_t>(n); }},
    {"other_shards", 0, 1, [](Scenario& s, uint64_t n) { s.other_shards = n != 0; }},
    {"settings", 0, 1, [](Scenario& s, uint64_t n) { s.settings = n != 0; }},
    {"other_topics", 0, 1, [](Scenario& s, uint64_t n) { s.other_topics = n != 0; }},
    {"deletes_records", 0, 1, [](Scenario& s, uint64_t n) { s.deletes_records = n != 0; }},
    {"alters_topic", 0, 1, [](Scenario& s, uint64_t n) { s.alters_topic = n != 0; }},
    {"compaction", 0, 1, [](Scenario& s, uint64_t n) { s.compaction = n != 0; }},
    {"probes", 0, 1, [](Scenario& s, uint64_t n) { s.probes = n != 0; }},
    {"bursts", 0, 1, [](Scenario& s, uint64_t n) { s.bursts = n != 0; }},
    {"strangers", 0, 1, [](Scenario& s, uint64_t n) { s.raw_clients = n != 0; }},
    {"fleeting_ms", 0, kDayMs,
     [](Scenario& s, uint64_t n) { s.fleeting = Duration::from_ms(static_cast<int64_t>(n)); }},
    {"recreation", 0, 1, [](Scenario& s, uint64_t n) { s.recreation = n != 0; }},
    {"odd_batches", 0, 1, [](Scenario& s, uint64_t n) { s.odd_batches = n != 0; }},
    {"idle_ids", 0, 1, [](Scenario& s, uint64_t n) { s.idle_ids = n != 0; }},
    {"small_links", 0, 1, [](Scenario& s, uint64_t n) { s.small_links = n != 0; }},
    {"link_rate", 1'000'000, 1'000'000'000,
     [](Scenario& s, uint64_t n) { s.link_rate = static_cast<uint32_t>(n); }},
    {"shards", 0, 8, [](Scenario& s, uint64_t n) { s.shards = static_cast<uint32_t>(n); }},
    {"leader_return_s", 0, 3600,
     [](Scenario& s, uint64_t n) { s.leader_return = static_cast<uint32_t>(n); }},
    {"within_promise", 0, 1, [](Scenario& s, uint64_t n) { s.within_promise = n != 0; }},
    {"drawn_world", 0, 1, [](Scenario& s, uint64_t n) { s.drawn_world = n != 0; }},
};

// Client machines have no relevant disk and are not restarted.
bool strikes_only_brokers(FaultKind kind) {
  switch (kind) {
    case FaultKind::kKill:
    case FaultKind::kPowerCut:
    case FaultKind::kRestartStorm:
    case FaultKind::kFullStart:
    case FaultKind::kDiskSlow:
    case FaultKind::kDiskFull:
    case FaultKind::kStuckSync:
    case FaultKind::kHealCore:
      return true;
    default:
      return Profile::damages(kind) || is_of_model(kind);
  }
}

// Reads "NAME VALUE", and returns a warning as read_line() does.
Result<std::string> read_setting(std::string_view text, Scenario& s) {
  const size_t blank = std::min(text.find(' '), text.size());
  const RunSetting* row = RunSetting::find(text.substr(0, blank));
  if (row == nullptr) {
    std::vector<std::string> known;
    for (const RunSetting& other : RunSetting::all()) known.emplace_back(other.name);
    return fail(Errc::kInvalid,
                "there is no such setting" + hint_at_name(text.substr(0, blank), known));
  }
  const int64_t value = TRY(row->parse(text.substr(std::min(blank + 1, text.size()))));
  if (s.stated.insert_or_assign(std::string(row->name), value).second) return std::string();
  return fmt::format("{} is there twice; this line counts", row->name);
}

Result<std::string> read_expectation(std::string_view text, Scenario& s) {
  const size_t mark = text.rfind('>');
  const auto above =
      mark == std::string_view::npos ? std::nullopt : parse_number<uint64_t>(text.substr(mark + 1));
  if (!above || mark == 0)
    return fail(Errc::kInvalid, "an expectation is written as in \"expect repairs>0\"");
  const std::string name(text.substr(0, mark));
  std::vector<std::string> known;
  for (const DeclaredCounter& counter : KafkaModel().counters({})) known.push_back(counter.name);
  for (const NoteKind* kind : NoteKind::all()) known.emplace_back(kind->name());
  if (std::ranges::count(known, name) == 0)
    return fail(Errc::kInvalid, fmt::format("there is no counter, fault or kind of note \"{}\"{}",
                                            name, hint_at_name(name, known)));
  s.expected.push_back({name, *above});
  return std::string();
}

// Reads a line that is no fault. Returns a warning, empty if there is none: files that a release
// has run must go on running.
Result<std::string> read_line(std::string_view line, Scenario& s,
                              std::set<std::string_view>& seen) {
  const size_t blank = std::min(line.find(' '), line.size());
  const std::string_view word = line.substr(0, blank);
  const std::string_view rest = line.substr(std::min(blank + 1, line.size()));
  if (word == "set") return read_setting(rest, s);
  if (word == "expect") return read_expectation(rest, s);
  if (word == "drawn_world" && s.unstated == Scenario::Unstated::kDefault)
    return fail(Errc::kInvalid, "format 2 draws no settings: state them in \"set\" lines");
  const auto* known = std::ranges::find(kScenarioWords, word, &ScenarioWord::name);
  if (word != "run" && known == std::end(kScenarioWords))
    return fail(Errc::kInvalid, "there is no such line in a scenario");
  std::string twice;
  if (!seen.insert(word).second) twice = fmt::format("{} is there twice; this line counts", word);
  if (word == "run") {
    for (const RunKind kind : {RunKind::kSurvivable, RunKind::kAny, RunKind::kLiveness})
      if (rest == run_kind_name(kind)) {
        s.run = kind;
        return twice;
      }
    s.run = RunKind::kSurvivable;
    return "a run is survivable, any or liveness; survivable is used";
  }
  const auto value = parse_number<uint64_t>(rest);
  if (rest.empty()) return fail(Errc::kInvalid, "a number is missing");
  if (!value)
    return fail(Errc::kInvalid, fmt::format("\"{}\" is not a whole number from {} to {}", rest,
                                            known->least, known->most));
  // In a file of format 1, the machines after the fifth have always been clients.
  const bool has_old_limit = word == "brokers" && s.unstated != Scenario::Unstated::kDefault;
  const uint64_t most = has_old_limit ? kSmallClusterMax : known->most;
  const uint64_t used = std::clamp(*value, known->least, most);
  known->set(s, used);
  if (used == *value) return twice;
  return fmt::format("{} to {} are possible; {} is used", known->least, most, used);
}

// Why the fault does not fit the scenario; empty if it does.
std::string misplaced(const Fault& fault, const Scenario& s) {
  const uint32_t gateways = gateway_count(s);
  for (const uint32_t node : fault.nodes) {
    if (node >= s.brokers + s.clients + gateways)
      return fmt::format("there is no machine {}: there are {} brokers, and then {} clients{}",
                         node + 1, s.brokers, s.clients,
                         gateways > 0 ? fmt::format(" and {} gateways", gateways) : "");
    const bool is_gateway = node >= s.brokers + s.clients;
    if (is_gateway && (fault.kind == FaultKind::kKill || fault.kind == FaultKind::kRestartStorm))
      continue;
    if (node >= s.brokers && strikes_only_brokers(fault.kind))
      return fmt::format("machine {} is a {}'s, and {} is for brokers: 1 to {}", node + 1,
                         is_gateway ? "gateway" : "client", fault_kind_name(fault.kind), s.brokers);
  }
  if (std::string why = why_sites_ignore(fault, s); !why.empty()) return why;
  const bool configures = fault.kind == KafkaFault::kRetain || fault.kind == KafkaFault::kCompact;
  if (configures && s.fleeting == Duration{}) return "there is no such topic without fleeting_ms";
  if ((fault.kind == KafkaFault::kRecreate || fault.kind == KafkaFault::kWiden) && !s.recreation)
    return "there is no such topic without recreation";
  if (fault.kind == KafkaFault::kUpgrade && RunSettings(s).get("upgrade.from_level") < 0)
    return "no broker needs an upgrade without the setting upgrade.from_level";
  if (fault.kind == KafkaFault::kAdminister) return why_errand_is_limited(fault, s);
  if (fault.kind == KafkaFault::kOrphan && (s.idle_ids || s.transactions > 0))
    return "orphan does nothing in a run that has other transactional ids";
  if (fault.kind == KafkaFault::kStallLogins && fault.amount > kStalledMax)
    return fmt::format("at most {0} connections for each shard are possible; {0} are used",
                       kStalledMax);
  return why_no_effect(fault.kind, s);
}

// The number of machines in nodes= that the fault uses.
size_t nodes_used(const Fault& fault, const Scenario& s) {
  // With a machine that it cannot strike the whole fault is skipped, and misplaced() reports that.
  const uint32_t machines =
      s.brokers + (is_of_model(fault.kind) ? 0 : s.clients + gateway_count(s));
  if (std::ranges::any_of(fault.nodes, [&](uint32_t node) { return node >= machines; }))
    return fault.nodes.size();
  constexpr FaultKind kTakeLists[] = {FaultKind::kIsolate,  FaultKind::kSplit, FaultKind::kBridge,
                                      FaultKind::kHealCore, KafkaFault::kMove, KafkaFault::kElect,
                                      KafkaFault::kHarm,    KafkaFault::kRuin};
  const size_t needed = nodes_needed(fault.kind);
  // With when=, a fault on one machine strikes whichever of its nodes makes the note.
  if (std::ranges::count(kTakeLists, fault.kind) > 0 || (fault.when && needed == 1))
    return fault.nodes.size();
  return std::min(fault.nodes.size(), fault.when && needed > 0 ? needed - 1 : needed);
}

std::string surplus_of_nodes(const Fault& fault, size_t used) {
  const std::string_view name = fault_kind_name(fault.kind);
  if (used == 0) return fmt::format("{} takes no nodes=", name);
  return fmt::format("{}{} takes only {} in nodes=, so each further {} needs a fault of its own",
                     name, fault.when ? " with when=" : "",
                     used == 1 ? "one machine" : "two machines",
                     nodes_needed(fault.kind) == 1 ? "machine" : "link");
}

std::optional<Instant> time_of_last_heal(const Scenario& s) {
  std::optional<Instant> heal;
  for (const Fault& fault : s.faults)
    if (fault.heals()) heal = std::max(heal.value_or(fault.at), fault.at);
  return heal;
}

// Why the fault comes too late; empty if it does not.
std::string belated(const Fault& fault, const Scenario& s, std::optional<Instant> heal) {
  if (fault.heals() || fault.kind == FaultKind::kReseed) return {};
  if (fault.at > Instant{} + s.length)
    return fmt::format("the fault begins after the scenario's end at {}, and may never strike",
                       print_time(s.length));
  if (!heal || fault.at <= *heal) return {};
  return fmt::format("the fault begins after the heal at {}, when the cluster has to recover",
                     print_time(*heal - Instant{}));
}

}  // namespace

Result<Scenario> Scenario::parse(std::string_view text, std::vector<std::string>* warnings) {
  if (text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff"))
    return fail(Errc::kInvalid, "the scenario is UTF-16: save it as UTF-8");
  if (text.starts_with("\xef\xbb\xbf")) text.remove_prefix(3);
  Scenario s;
  std::set<std::string_view> seen;
  std::set<uint32_t> ids;
  // On the lines that they have in the file: parse_faults() tells mistakes by these.
  std::string faults;
  std::vector<std::pair<size_t, std::string_view>> places;
  bool first = true;
  const auto wrong = [](size_t at, std::string_view line, std::string_view why) {
    return fail(Errc::kInvalid, fmt::format("line {}, \"{}\": {}", at, line, why));
  };
  const auto warn = [&](size_t at, std::string_view line, std::string_view why) {
    if (warnings != nullptr && !why.empty())
      warnings->push_back(wrong(at, line, why).error().message);
  };
  for (size_t at = 1; !text.empty(); ++at) {
    const size_t end = std::min(text.find('\n'), text.size());
    std::string_view line = text.substr(0, end);
    text.remove_prefix(std::min(end + 1, text.size()));
    while (line.ends_with(' ') || line.ends_with('\t') || line.ends_with('\r'))
      line.remove_suffix(1);
    const bool is_fault = line.starts_with("fault ");
    if (is_fault && !first) faults += line;
    faults += '\n';
    if (line.empty() || line.starts_with('#')) continue;
    if (std::exchange(first, false)) {
      if (line == kFirstLine) s.unstated = Unstated::kDefault;
      if (line != kFirstLine && line != kFirstLineOfFormat1)
        return wrong(at, line, fmt::format("the first line is not \"{}\"", kFirstLine));
    } else if (is_fault) {
      places.emplace_back(at, line);
    } else {
      const Result<std::string> read = read_line(line, s, seen);
      if (!read && (line.contains(" #") || line.contains("\t#")))
        return wrong(at, line, "a comment needs a line of its own, which begins with #");
      if (!read) return wrong(at, line, read.error().message);
      warn(at, line, *read);
    }
  }
  if (first)
    return fail(Errc::kInvalid,
                fmt::format("the scenario is empty: its first line is \"{}\"", kFirstLine));
  if (s.run == RunKind::kLiveness && s.brokers > kSmallClusterMax)
    return fail(Errc::kInvalid, fmt::format("a liveness run has a replica on every broker, so it "
                                            "has at most {} brokers",
                                            kSmallClusterMax));
  // Parse faults last: the machines are known only now.
  s.faults = TRY(parse_faults(faults));
  const std::optional<Instant> heal = time_of_last_heal(s);
  for (size_t i = 0; i < s.faults.size(); ++i) {
    const auto& [at, line] = places[i];
    if (!ids.insert(s.faults[i].id).second) warn(at, line, "another fault has that number");
    Fault& fault = s.faults[i];
    if (const size_t used = nodes_used(fault, s); used < fault.nodes.size()) {
      if (s.unstated == Unstated::kDefault) return wrong(at, line, surplus_of_nodes(fault, used));
      warn(at, line, surplus_of_nodes(fault, used) + "; the surplus is ignored");
      fault.nodes.resize(used);  // print() writes format 2, which has to parse.
    }
    warn(at, line, misplaced(fault, s));
    warn(at, line, belated(fault, s, heal));
  }
  for (const auto& [name, value] : s.stated)
    if (warnings != nullptr && !RunSetting::find(name)->applies_to(s))
      warnings->push_back(fmt::format("the setting {} has no effect in this scenario", name));
  // Nothing has to come right where nothing heals, and then nothing would be judged.
  if (!heal)
    s.faults.push_back({.id = ids.empty() ? 1 : *ids.rbegin() + 1,
                        .kind = FaultKind::kHeal,
                        .at = Instant{} + s.length});
  return s;
}

}  // namespace taffrail::sim
