#include "sim/kafka/themes/delays.h"

#include <algorithm>

#include "runtime/note.h"
#include "sim/kafka/themes/fault_draws.h"

namespace taffrail::sim {
namespace {

constexpr uint32_t kFirstDelay = 9'800;

class DelayDraws : public FaultDraws {
 public:
  DelayDraws(Scenario& scenario, Instant from) : FaultDraws(scenario, kFirstDelay), from_(from) {}

  void add_stutter();
  void add_holds();
  void add_faults_at_notes(const std::vector<std::string_view>& parts);

 private:
  Duration left() const { return Instant{} + s_.length - from_; }
  Fault& add(FaultKind kind) {
    const Instant at = from_ + 1_us * draws_.draw_between(0, left().ns * 3 / 4'000, "when");
    const Duration length = near_a_timeout(set_, draws_);
    return s_.faults.emplace_back(Fault{next_id_++, kind, at, length});
  }

  const Instant from_;
  const RunSettings set_{s_};
};

// A mild fault that comes very often meets a short window sooner than a few hard ones do.
void DelayDraws::add_stutter() {
  constexpr int64_t kLongestMs[] = {10, 50, 150};
  const int64_t longest_ms = kLongestMs[draws_.draw(3, "how long")];
  if (draws_.hits(1, 3, "stutter"))
    s_.faults.push_back({next_id_++, KafkaFault::kStutter, from_, left(), {}, longest_ms});
}

void DelayDraws::add_holds() {
  for (int64_t count = draws_.draw_between(0, 4, "how many holds"); count > 0; --count) {
    Fault& hold = add(FaultKind::kHold);
    hold.nodes = {static_cast<uint32_t>(draws_.draw(s_.brokers, "which broker"))};
    if (draws_.hits(1, 2, "in later rounds too"))
      hold.amount = draws_.draw_between(1, 6, "how many more");
  }
}

// Every kind of note is awaited equally often, however often its step is taken.
void DelayDraws::add_faults_at_notes(const std::vector<std::string_view>& parts) {
  using enum FaultKind;
  constexpr FaultKind kStrikes[] = {kKill, kPowerCut, kIsolate, kPause, kHold, kHold};
  std::vector<std::string_view> notes;
  for (const NoteKind* kind : NoteKind::all())
    if (std::ranges::any_of(parts, [&](auto part) { return kind->name().starts_with(part); }))
      notes.push_back(kind->name());
  if (notes.empty()) return;
  for (int64_t count = draws_.draw_between(0, 4, "how many"); count > 0; --count) {
    Fault& fault = add(kStrikes[draws_.draw(std::size(kStrikes), "which fault")]);
    Trigger& when = fault.when.emplace();
    when.note = notes[draws_.draw(notes.size(), "which step")];
    if (draws_.hits(1, 3, "not the first note"))
      when.count = 2 + static_cast<uint32_t>(draws_.draw(4, "which note"));
    if (fault.kind == kIsolate) fault.amount = 1;
    if (fault.kind != kHold && draws_.hits(1, 2, "later"))
      when.delay = 1_ms * draws_.draw_between(1, 20, "how much later");
  }
}

}  // namespace

Duration near_a_timeout(const RunSettings& set, Stream& draws) {
  const Duration election = set.time("raft.election_timeout");
  const Duration commit =
      set.time("disk.sync") + set.time("disk.sync_jitter") + set.time("net.latency") * 4;
  const Duration timeouts[] = {commit,       election / 3,
                               election,     election * 2,
                               election * 2, std::min(set.time("broker.replica_lag"), 2_s)};
  const Duration timeout = timeouts[draws.draw(std::size(timeouts), "which timeout")];
  return timeout * 6 / 10 + 1_us * draws.draw_between(0, timeout.ns / 1'000, "how far from it");
}

void add_delays(Scenario& scenario, Instant from, const std::vector<std::string_view>& parts) {
  DelayDraws plan(scenario, from);
  plan.add_stutter();
  plan.add_holds();
  // These come last, because their draws change whenever the product gets a new kind of note.
  plan.add_faults_at_notes(parts);
}

}  // namespace taffrail::sim
