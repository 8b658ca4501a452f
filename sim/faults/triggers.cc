// The faults that wait: for a note of a given kind, or for a fiber to hold.
#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "sim/faults/fault_notes.h"
#include "sim/faults/nemesis.h"

namespace taffrail::sim {
namespace {

uint64_t draw_turns(Stream& draws) {
  const uint64_t most = draws.hits(1, 2, "far into a procedure") ? 16 : 4;
  return draws.draw(most, "which of its turns");
}

}  // namespace

bool Trigger::matches(std::string_view kind) const {
  if (!note.ends_with('*')) return kind == note;
  if (note == "*") return !kind.starts_with("world.");
  return kind.starts_with(std::string_view(note).substr(0, note.size() - 1));
}

void Nemesis::await_note(const Fault& fault) {
  std::vector<bool> awaited(NoteKind::all().size());
  for (const NoteKind* kind : NoteKind::all())
    awaited[kind->slot()] = fault.when->matches(kind->name());
  CHECK(std::ranges::count(awaited, true) > 0,
        "a fault waits for a kind of note that the program has");
  note_waits_.push_back({fault, std::move(awaited), fault.when->count});
  if (std::exchange(hears_notes_, true)) return;
  earlier_on_note_ =
      std::exchange(world_.on_note, [this](const NoteKind& kind, NodeId node, Task* fiber) {
        if (earlier_on_note_) earlier_on_note_(kind, node, fiber);
        see_note(kind, node, fiber);
      });
}

void Nemesis::see_note(const NoteKind& kind, NodeId node, Task* fiber) {
  const auto awaits = [&](const NoteWait& wait) { return wait.awaited[kind.slot()]; };
  if (std::ranges::none_of(note_waits_, awaits)) return;
  const auto machine =
      static_cast<uint32_t>(std::ranges::find(machines_, node) - machines_.begin());
  std::vector<Fault> due;
  for (NoteWait& wait : note_waits_) {
    if (!awaits(wait) || !counts_for(wait.fault, machine, fiber)) continue;
    if (wait.fault.when->note.ends_with('*')) wait.awaited[kind.slot()] = false;
    if (--wait.notes_left == 0) due.push_back(wait.fault);
  }
  std::erase_if(note_waits_, [](const NoteWait& wait) { return wait.notes_left == 0; });
  // A hold makes a note itself, which comes back here.
  for (Fault& fault : due) trigger(std::move(fault), machine, fiber);
}

bool Nemesis::counts_for(const Fault& fault, uint32_t machine, const Task* fiber) const {
  if (machine >= machines_.size() || !is_up(machine)) return false;
  if (fault.kind == FaultKind::kHold && fiber == nullptr) return false;
  const bool named = std::ranges::count(fault.nodes, machine) > 0;
  const uint32_t needed = nodes_needed(fault.kind);
  if (needed == 1 && !fault.nodes.empty()) return named;
  return machine < options_.servers && !(needed > 1 && named);
}

void Nemesis::trigger(Fault fault, uint32_t machine, Task* fiber) {
  const Duration delay = std::exchange(fault.when, std::nullopt)->delay;
  const uint32_t needed = nodes_needed(fault.kind);
  if (needed == 1) fault.nodes.clear();
  if (needed > 0) fault.nodes.insert(fault.nodes.begin(), machine);
  if (fault.kind == FaultKind::kHold && delay == Duration{}) return hold(std::move(fault), *fiber);
  fault.at = world_.now() + delay;
  world_.at(fault.at, [this, fault, age = age_] {
    if (age != age_) return;
    if (on_trigger && !fault.waits()) on_trigger(fault);
    begin(fault);
  });
}

void Nemesis::watch_turns() {
  if (std::exchange(sees_turns_, true)) return;
  world_.on_turn = [this, other = world_.on_turn](NodeId node, Task& fiber) {
    if (other) other(node, fiber);
    if (!healed_ || !fiber_searches_.empty()) see_turn(node, fiber);
  };
}

// The draw counts names and not turns, so that the busiest fibers are not held every time. Without
// any recent turn, the next fiber is held.
void Nemesis::await_fiber(const Fault& fault) {
  watch_turns();
  std::vector<std::string_view> names;
  for (const auto& [name, last] : fiber_names_[machines_[fault.nodes[0]]])
    if (last + kRecentTurns >= world_.now()) names.push_back(name);
  if (names.empty()) names.emplace_back();
  Stream& draws = world_.stream(StreamKind::kFault, fault.id);
  const std::string_view name = names[draws.draw(names.size(), "which name of a fiber")];
  fiber_searches_.push_back({fault, std::string(name), draw_turns(draws)});
}

void Nemesis::see_turn(NodeId node, Task& fiber) {
  std::string_view name = fiber.name();
  name = name.substr(0, name.find_first_of("0123456789"));
  auto& names = fiber_names_[node];
  if (const auto known = names.find(name); known != names.end())
    known->second = world_.now();
  else
    names.emplace(name, world_.now());
  for (auto search = fiber_searches_.begin(); search != fiber_searches_.end(); ++search) {
    if (machines_[search->fault.nodes[0]] != node ||
        (search->name != name && !search->name.empty()) || search->turns_left-- > 0)
      continue;
    const Fault fault = search->fault;
    if (search->fault.amount-- > 0)
      search->turns_left = draw_turns(world_.stream(StreamKind::kFault, fault.id));
    else
      fiber_searches_.erase(search);
    return hold(fault, fiber);
  }
}

// A held fiber cannot be released early, so the hold is cut to end at the next heal.
void Nemesis::hold(Fault fault, Task& fiber) {
  fault.at = world_.now();
  for (const Fault& other : faults_)
    if (other.heals() && other.at >= fault.at)
      fault.duration = std::min(fault.duration, other.at - fault.at);
  const NodeId node = machines_[fault.nodes[0]];
  world_.hold(node, fiber, fault.duration);
  count(fault.kind, true);
  world_.trace().add(TraceKind::kFault, fault.id, static_cast<uint64_t>(fault.kind), 1);
  if (world_.trace().is_logging())
    world_.trace().log(-1, fmt::format("{} holds the fiber \"{}\"", fault.text(), fiber.name()));
  note_fault(world_, node, fault,
             fmt::format("has its fiber \"{}\" held in its next wait for {} ms", fiber.name(),
                         fault.duration.ms()));
  if (on_trigger) on_trigger(fault);
}

}  // namespace taffrail::sim
