#include "sim/kafka/simpler.h"

#include <algorithm>
#include <iterator>

#include "sim/kafka/run/settings.h"
#include "sim/kafka/sites/theme.h"

namespace taffrail::sim {
namespace {

constexpr Duration kShortestRun = 2_s;

// The faults that begin later are dropped.
void end_run_at(Scenario& s, Duration length) {
  length = Duration::from_ms(std::max(length, kShortestRun).ms());
  if (length >= s.length) return;
  s.length = length;
  const Instant end = Instant{} + length;
  std::erase_if(s.faults, [&](const Fault& f) { return f.at >= end && !f.heals(); });
  for (Fault& fault : s.faults) fault.at = std::min(fault.at, end);
}

void end_run_after_last_fault(Scenario& s) {
  Instant last;
  for (const Fault& fault : s.faults)
    if (!fault.heals()) last = std::max(last, fault.at + fault.duration);
  end_run_at(s, last - Instant{} + 1_s);
}

// Halves the time between the start of the cluster and the first fault.
void begin_faults_earlier(Scenario& s) {
  const auto first = std::ranges::min_element(s.faults, {}, &Fault::at);
  if (first == s.faults.end()) return;
  const Duration lead = std::min(first->at - Instant{}, s.length) - kShortestRun;
  if (lead < 1_s) return;
  const Duration saved = Duration::from_ms(lead.ms() / 2);
  s.length = s.length - saved;
  for (Fault& fault : s.faults) fault.at = fault.at - saved;
}

// Removes a machine from all faults, and renumbers the later ones. False if a fault needs it.
bool remove_from_faults(std::vector<Fault>& faults, uint32_t machine) {
  std::vector<Fault> kept = faults;
  for (Fault& fault : kept) {
    const bool names_a_side = fault.kind == FaultKind::kSplit || fault.kind == FaultKind::kHealCore;
    if (std::erase(fault.nodes, machine) > 0 && (!names_a_side || fault.nodes.empty()))
      return false;
    for (uint32_t& node : fault.nodes) node -= node > machine ? 1 : 0;
  }
  faults = std::move(kept);
  return true;
}

// A smaller cluster survives less. If it could not survive the faults, it would fail by the same
// oracle without any bug.
bool stays_within_promise(const Scenario& fewer) {
  const bool is_on_all_brokers = fewer.run == RunKind::kLiveness || fewer.replicas > fewer.brokers;
  return fewer.brokers >= 3 && std::ranges::none_of(fewer.faults, [&](const Fault& f) {
           return f.kind == KafkaFault::kRetire || f.kind == KafkaFault::kAmbush ||
                  (f.kind == FaultKind::kHealCore && f.nodes.size() * 2 <= fewer.brokers) ||
                  (Profile::damages(f.kind) && is_on_all_brokers);
         });
}

template <uint32_t kBroker>
void remove_broker(Scenario& s) {
  Scenario fewer = s;
  if (kBroker >= fewer.brokers-- || kBroker < s.seeds || brokers_at_west(s) > 0) return;
  if (remove_from_faults(fewer.faults, kBroker) && stays_within_promise(fewer))
    s = std::move(fewer);
}

void remove_last_client(Scenario& s) {
  if (s.clients > 1 && remove_from_faults(s.faults, s.brokers + s.clients - 1)) --s.clients;
}

template <auto kPlain>
void simplify_harms(Scenario& s) {
  for (Fault& fault : s.faults)
    if (fault.kind == KafkaFault::kHarm) set_aim(fault, kPlain);
}

constexpr void (*kSimpler[])(Scenario&) = {
    [](Scenario& s) { s.probes = false; },
    [](Scenario& s) { s.members = 0, s.retention = {}; },
    [](Scenario& s) { s.transactions = 0; },
    [](Scenario& s) { s.transactions = std::min(s.transactions, 1u); },
    [](Scenario& s) { s.raw_clients = false; },
    [](Scenario& s) { s.compaction = false; },
    [](Scenario& s) { s.odd_batches = false; },
    [](Scenario& s) { s.idle_ids = false; },
    [](Scenario& s) { s.recreation = s.recreation && s.has(KafkaFault::kRecreate); },
    [](Scenario& s) {
      if (!s.has(KafkaFault::kRetain) && !s.has(KafkaFault::kCompact)) s.fleeting = {};
    },
    [](Scenario& s) { s.small_links = false; },
    simplify_harms<Aim::Then::kNothing>,
    simplify_harms<Aim::After::kNothing>,
    [](Scenario& s) { s.other_topics = false; },
    [](Scenario& s) { s.deletes_records = false; },
    [](Scenario& s) { s.alters_topic = false; },
    [](Scenario& s) { s.settings = false; },
    [](Scenario& s) { s.bursts = false; },
    [](Scenario& s) { s.other_shards = false; },
    [](Scenario& s) { s.directories = 1; },
    [](Scenario& s) { s.client_memory = 0; },
    [](Scenario& s) { s.metadata_snapshot = 0; },
    [](Scenario& s) { s.leader_return = 0; },
    [](Scenario& s) { s.partitions = 1; },
    [](Scenario& s) { s.operations -= s.operations / 2; },
    [](Scenario& s) { end_run_at(s, s.length / 2); },
    end_run_after_last_fault,
    begin_faults_earlier,
    remove_broker<4>,
    remove_broker<3>,
    remove_broker<2>,
    remove_broker<1>,
    remove_broker<0>,
    remove_last_client,
    [](Scenario& s) { s.stated.clear(); },
};

// The names of all settings, each after its family: "net.", "net.latency", "net.latency_jitter".
std::vector<std::string_view> families_and_settings() {
  std::vector<std::string_view> names;
  for (const RunSetting& row : RunSetting::all()) {
    const std::string_view family = row.name.substr(0, row.name.find('.') + 1);
    if (!family.empty() && std::ranges::count(names, family) == 0) names.push_back(family);
    names.push_back(row.name);
  }
  return names;
}

}  // namespace

bool simplify(Scenario& scenario, size_t number) {
  // A simplification must not draw other settings.
  scenario.stated = RunSettings(scenario).changed();
  scenario.unstated = Scenario::Unstated::kDefault;
  if (number < std::size(kSimpler)) {
    kSimpler[number](scenario);
    return true;
  }
  const std::vector<std::string_view> names = families_and_settings();
  if (number - std::size(kSimpler) >= names.size()) return false;
  const std::string_view name = names[number - std::size(kSimpler)];
  std::erase_if(scenario.stated, [&](const auto& setting) {
    return name.ends_with('.') ? setting.first.starts_with(name) : setting.first == name;
  });
  return true;
}

}  // namespace taffrail::sim
