#include "sim/explore/explain_links.h"

#include <algorithm>
#include <map>

#include "sim/explore/explain_rank.h"

namespace taffrail::sim {
namespace {

bool share_a_name(const LinkedNote& note, const LinkedNote& other) {
  return std::ranges::any_of(note.subjects(), [&](const Subject& subject) {
    return has_own_state(subject) && other.names(subject.name);
  });
}

// Two groups in one log are different things, and so are two logs of one producer.
bool concern_the_same(const LinkedNote& note, const LinkedNote& other) {
  const bool in_partitions =
      note.kind().starts_with("partition.") && other.kind().starts_with("partition.");
  const auto differs = [&](const Subject& own) {
    if (other.names(own.name)) return false;
    return own.kind == "log" || (own.kind == "entries" && in_partitions) ||
           (contains_word("group producer", own.kind) &&
            std::ranges::count(other.subjects(), own.kind, &Subject::kind) > 0);
  };
  return share_a_name(note, other) && std::ranges::none_of(note.subjects(), differs);
}

bool share(std::string_view kind, const LinkedNote& note, const LinkedNote& other) {
  return std::ranges::any_of(note.subjects(), [&](const Subject& subject) {
    return subject.kind == kind && other.meets(subject);
  });
}

bool ends_process(const LinkedNote& note) {
  return contains_word("world.kill world.power_cut world.stop", note.kind());
}

}  // namespace

bool has_own_state(const Subject& subject) {
  return subject.kind != "machine" && subject.kind != "client" && subject.kind != "file";
}

std::optional<int64_t> LinkedNote::value(std::string_view name) const {
  for (const auto& [its_name, number] : recorded.note.values)
    if (its_name == name) return number;
  return std::nullopt;
}

bool LinkedNote::meets(const Subject& subject) const {
  return std::ranges::any_of(subjects(), [&](const Subject& own) { return own.meets(subject); });
}

bool LinkedNote::names(const std::string& name) const {
  // A number in a sentence may mean anything.
  return std::ranges::count(subjects(), name, &Subject::name) > 0 ||
         (name.find_first_not_of("0123456789") != std::string::npos && contains_word(text(), name));
}

NoteLinks::NoteLinks(const Recording& recording, size_t end) : recording_(recording) {
  std::map<std::string_view, StepEffect> effects;
  for (size_t i = 0; i < end; ++i) {
    const RecordedNote& note = recording.notes[i];
    const auto [known, is_new] = effects.try_emplace(note.kind);
    if (is_new) known->second = effect_of_kind(note.kind);
    // Every replica begins with the empty state before entry 1.
    const bool is_empty = known->second == StepEffect::kRebuilds &&
                          std::ranges::any_of(note.note.subjects, [](const Subject& subject) {
                            return subject.kind == "entries" && subject.last == 0;
                          });
    notes_.push_back({note, i, is_empty ? StepEffect::kRelays : known->second});
  }
}

const LinkedNote* NoteLinks::last(size_t end, const Test& test) const {
  for (size_t i = end; i-- > 0;)
    if (test(notes_[i])) return &notes_[i];
  return nullptr;
}

int32_t NoteLinks::machine(std::string_view name) const {
  const auto at = std::ranges::find(recording_.machines, name);
  return at == recording_.machines.end() ? -1
                                         : static_cast<int32_t>(at - recording_.machines.begin());
}

bool NoteLinks::strikes(const LinkedNote& fault, int32_t node) const {
  // A power cut changes many files, and every run has a heal.
  if (fault.effect != StepEffect::kFault || contains_word("world.loss world.heal", fault.kind()))
    return false;
  return node < 0 || fault.node() == node || (fault.node() < 0 && fault.subjects().empty()) ||
         fault.meets(machine_subject(recording_.machines[static_cast<size_t>(node)]));
}

std::vector<const LinkedNote*> NoteLinks::causes(const LinkedNote& note) const {
  if (!note.is_step()) return {damaged_write(note)};
  std::vector<const LinkedNote*> found{damage(note), restart(note)};
  for (const StepInput& rule : step_inputs())
    if (contains_word(rule.kinds, note.kind())) found.push_back(input(note, rule));
  found.insert(found.end(), {earlier_in_fiber(note), sender(note), fault_of_leader(note)});
  return found;
}

const LinkedNote* NoteLinks::input(const LinkedNote& note, const StepInput& rule) const {
  // A batch without a producer does not depend on the batch before it.
  if (note.kind() == "partition.append" &&
      std::ranges::count(note.subjects(), "producer", &Subject::kind) == 0)
    return nullptr;
  const auto fits = [&](const LinkedNote& other) {
    return (rule.from == StepInput::From::kAnyMachine || other.node() == note.node()) &&
           contains_word(rule.inputs, other.kind()) &&
           (rule.from == StepInput::From::kAnySubject || concern_the_same(note, other));
  };
  const LinkedNote* of_entry = last(note.index, [&](const LinkedNote& other) {
    return fits(other) && share("entries", note, other);
  });
  return of_entry != nullptr ? of_entry : last(note.index, fits);
}

// A fiber does one job after another. A job has begun anew where a kind of step repeats, and a
// fiber that serves a connection begins one with each message.
const LinkedNote* NoteLinks::earlier_in_fiber(const LinkedNote& note) const {
  if (note.value("from") || note.effect == StepEffect::kRelays) return nullptr;
  const auto ends_job = [&](const LinkedNote& other) {
    return other.kind() == note.kind() || other.kind() == "api.dispatch" || ends_process(other);
  };
  const LinkedNote* found = last(note.index, [&](const LinkedNote& other) {
    if (other.node() != note.node()) return false;
    if (ends_process(other)) return true;
    if (other.recorded.fiber != note.recorded.fiber || other.recorded.shard != note.recorded.shard)
      return false;
    const bool at_once = other.recorded.at == note.recorded.at;
    const bool is_input = other.value("from")
                              ? at_once
                              : other.changes_state() && (at_once || !note.recorded.fiber.empty());
    // A coordinator's own note says more than that of the batch in which it stores the change.
    if (other.kind() == "partition.append" && !note.kind().starts_with("partition.")) return false;
    return ends_job(other) || (is_input && concern_the_same(note, other));
  });
  return found == nullptr || ends_job(*found) ? nullptr : found;
}

const LinkedNote* NoteLinks::sender(const LinkedNote& note) const {
  const std::optional<int64_t> from = note.value("from");
  if (!from) return nullptr;
  const int32_t node = machine(fmt::format("n{}", *from));
  return last(note.index, [&](const LinkedNote& other) {
    return other.node() == node && other.value("to") == note.node() + 1 &&
           other.value("message") == note.value("message") && share_a_name(note, other);
  });
}

// Only the first such step of a process is due to its start.
const LinkedNote* NoteLinks::restart(const LinkedNote& note) const {
  if (note.effect < StepEffect::kRebuilds) return nullptr;
  const LinkedNote* found = last(note.index, [&](const LinkedNote& other) {
    return other.node() == note.node() &&
           (ends_process(other) || (other.kind() == note.kind() && concern_the_same(note, other)));
  });
  return found != nullptr && ends_process(*found) ? found : nullptr;
}

// The fault names a file of the step, or a file in the folder of the step's log.
const LinkedNote* NoteLinks::damage(const LinkedNote& note) const {
  const bool reads_files = note.effect == StepEffect::kAlarms;
  return last(note.index, [&](const LinkedNote& fault) {
    if (fault.effect != StepEffect::kFault || fault.node() != note.node()) return false;
    if (!reads_files) return note.changes_state() && share("file", note, fault);
    return fault.kind() == "world.wipe" || share_a_name(note, fault) ||
           std::ranges::any_of(fault.subjects(), [&](const Subject& file) {
             return file.kind == "file" && note.names(file.name);
           });
  });
}

const LinkedNote* NoteLinks::damaged_write(const LinkedNote& fault) const {
  return last(fault.index, [&](const LinkedNote& other) {
    return other.node() == fault.node() && other.is_step() && share("file", fault, other);
  });
}

const LinkedNote* NoteLinks::fault_of_leader(const LinkedNote& note) const {
  if (contains_word("partition.unacknowledged coordinator.timeout", note.kind()))
    return last(note.index, [&](const LinkedNote& other) { return strikes(other, note.node()); });
  if (note.kind() != "raft.open_term") return nullptr;
  const LinkedNote* former = last(note.index, [&](const LinkedNote& other) {
    return other.kind() == note.kind() && share_a_name(note, other);
  });
  if (former == nullptr) return nullptr;
  return last(note.index, [&](const LinkedNote& other) {
    return other.index > former->index &&
           (strikes(other, former->node()) ||
            (other.kind() == "raft.transfer" && share_a_name(note, other)));
  });
}

}  // namespace taffrail::sim
