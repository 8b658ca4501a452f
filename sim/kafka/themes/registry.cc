#include "sim/kafka/themes/registry.h"

#include <algorithm>
#include <numeric>
#include <utility>

#include "runtime/note.h"
#include "sim/kafka/themes/sizes.h"
#include "sim/kafka/themes/steps.h"

namespace taffrail::sim {
namespace {

constexpr uint32_t kFirstRegistryFault = 8000;  // Above the ids of add_all_security().

class RegistryFaults {
 public:
  RegistryFaults(Scenario& scenario, Stream& draws)
      : s_(scenario), draws_(draws), gateways_(gateway_count(scenario)) {
    std::iota(gateways_.begin(), gateways_.end(), s_.brokers + s_.clients);
  }

  void strike_gateway() {
    using enum FaultKind;
    constexpr FaultKind kKinds[] = {kKill, kKill, kPause, kPause, kIsolate, kHold};
    Fault& fault = add(kKinds[draws_.draw(std::size(kKinds), "which fault")]);
    fault.nodes = {some_gateway()};
  }

  void strike_step() {
    using enum FaultKind;
    constexpr FaultKind kKinds[] = {kKill, kPause, kIsolate, kHold, kHold};
    std::vector<std::string_view> notes;
    for (const NoteKind* kind : NoteKind::all())
      if (is_step_of_registry(kind->name())) notes.push_back(kind->name());
    Fault& fault = add(kKinds[draws_.draw(std::size(kKinds), "which fault")]);
    const bool at_append = draws_.hits(1, 2, "at an append");
    const std::string_view drawn = notes[draws_.draw(notes.size(), "which step")];
    fault.when = Trigger{std::string(at_append ? "registry.append" : drawn)};
    // Brokers that validate records take some of these steps.
    fault.nodes.resize(s_.brokers);
    std::iota(fault.nodes.begin(), fault.nodes.end(), 0);
    fault.nodes.insert(fault.nodes.end(), gateways_.begin(), gateways_.end());
  }

  // A commit takes several round trips, and the fault may come after any of them.
  void strike_pipe() {
    constexpr const char* kSteps[] = {"pipe.commit", "pipe.commit", "pipe.commit",
                                      "pipe.rewind", "pipe.begin",  "pipe.abort"};
    strike_gateway();
    Fault& fault = s_.faults.back();
    fault.nodes = gateways_;
    fault.when = Trigger{kSteps[draws_.draw(std::size(kSteps), "which step")]};
    if (fault.kind != FaultKind::kHold)
      fault.when->delay = 100_us * (int64_t{1} << draws_.draw(10, "how much later"));
    // The commit succeeds, and the pipe gives up before it hears of that.
    Fault& silence = add(FaultKind::kOneWay);
    silence.duration = 2'200_ms;
    silence.nodes = {some_gateway()};
    silence.when = Trigger{"txn.prepare"};
  }

  // The batch is in the leader's log, and its response is lost.
  void lose_response() {
    Fault& fault = add(FaultKind::kConnReset);
    fault.duration = {};
    fault.nodes = {some_gateway()};
    fault.when = Trigger{"partition.append"};
  }

  void strike_leader() {
    constexpr FaultKind kKinds[] = {KafkaFault::kPauseLeader, KafkaFault::kPauseLeader,
                                    KafkaFault::kStallLeader, KafkaFault::kLend};
    add(kKinds[draws_.draw(std::size(kKinds), "which fault")]).amount = kOfSchemas;
  }

 private:
  uint32_t some_gateway() { return gateways_[draws_.draw(gateways_.size(), "which gateway")]; }

  // It lasts about as long as a request, an election, or several passes of compaction.
  Fault& add(FaultKind kind) {
    constexpr int64_t kMilliseconds[] = {10, 400, 1'700};
    const int64_t least = kMilliseconds[draws_.draw(3, "how long, roughly")];
    Fault fault{.id = next_id_++, .kind = kind};
    fault.duration = 1_ms * draws_.draw_between(least, 2 * least, "how long");
    fault.at = Instant{} + 1_ms * draws_.draw_between(2'000, s_.length.ms() - 500, "when");
    return s_.faults.emplace_back(std::move(fault));
  }

  Scenario& s_;
  Stream& draws_;
  std::vector<uint32_t> gateways_;
  uint32_t next_id_ = kFirstRegistryFault;
};

void draw_registry_settings(Scenario& s, Stream& draws) {
  const bool has_many = draws.hits(1, 6, "more than two gateways");
  s.stated["registry.gateways"] = has_many ? draws.draw_between(3, kGatewaysMax, "gateways") : 2;
  auto origin = static_cast<SchemasOrigin>(draws.draw(3, "the origin of the topic"));
  // A gateway gives the topic three replicas, which may not have a majority among those that heal.
  if (origin == SchemasOrigin::kMissing && s.run == RunKind::kLiveness)
    origin = SchemasOrigin::kCreated;
  s.stated["registry.topic"] = std::to_underlying(origin);
  s.stated["registry.segment_time"] = (1_ms * draws.draw_between(1, 300, "segment.ms")).ns;
  s.stated["registry.tombstone_time"] = (1_ms * draws.draw_between(0, 300, "tombstones stay")).ns;
  s.stated["registry.validation"] = draws.hits(1, 3, "a topic validates") ? 1 : 0;
  s.stated["registry.posts"] = draws.hits(1, 4, "records over HTTP") ? 1 : 0;
  // Their oracles need offsets that neither expire nor get lost.
  if (s.retention == Duration{} && s.run != RunKind::kAny)
    for (const char* name : {"registry.pipes", "registry.consumers"})
      if (draws.hits(1, 3, "it reads the feed")) s.stated[name] = 1;
  // The registry's topic needs the newest level, so its clients would wait for the whole upgrade.
  if (draws.hits(1, 4, "an upgrade stays")) return;
  s.stated.erase("upgrade.from_level");
  std::erase_if(s.faults, [](const Fault& fault) { return fault.kind == KafkaFault::kUpgrade; });
}

}  // namespace

uint32_t gateway_count(const Scenario& s) {
  const auto stated = s.stated.find("registry.gateways");
  return stated == s.stated.end() ? 0 : static_cast<uint32_t>(stated->second);
}

Scenario without_theme(Scenario s) { return s.within_promise ? Scenario::general(s.seed) : s; }

void add_registry(Scenario& s) {
  if (is_small(s)) s = s.stretched(2);
  std::erase_if(s.stated, [](const auto& setting) {
    return setting.first == "audit" || setting.first.starts_with("clients.");
  });
  Trace unused;
  Tape tape(s.seed, unused);
  Stream& draws = tape.stream({.kind = StreamKind::kKnobs, .name = "registry"});
  draw_registry_settings(s, draws);
  RegistryFaults faults(s, draws);
  const auto repeat = [&](int64_t least, int64_t most, void (RegistryFaults::*add)()) {
    for (int64_t left = draws.draw_between(least, most, "how many"); left > 0; --left)
      (faults.*add)();
  };
  repeat(1, 5, &RegistryFaults::strike_gateway);
  repeat(-2, 5, &RegistryFaults::lose_response);
  repeat(-1, 2, &RegistryFaults::strike_leader);
  if (s.stated.contains("registry.pipes")) repeat(1, 2, &RegistryFaults::strike_pipe);
  // These come last, because their draws change whenever the registry gets a new kind of note.
  repeat(0, 3, &RegistryFaults::strike_step);
  std::ranges::stable_sort(s.faults, {}, &Fault::at);
}

}  // namespace taffrail::sim
