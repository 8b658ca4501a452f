// What an explanation knows about the kinds of notes. This header is not part of the library's
// interface.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

namespace taffrail::sim {

/// What a step does to the state of its subjects.
enum class StepEffect : uint8_t {
  kNone,      ///< It marks the end of a fault or of the run.
  kFault,     ///< The simulator strikes.
  kRelays,    ///< It passes on or repeats what another step decided.
  kReports,   ///< It reads the state, or answers a request.
  kChanges,   ///< It changes the state. This also holds for every kind that is not listed.
  kRebuilds,  ///< It replaces the state from a stored copy, or discards a part of it.
  kAlarms,    ///< It finds that something is wrong.
};
StepEffect effect_of_kind(std::string_view kind);

/// Whether all replicas must say the same sentence when they take this step at the same entry.
bool is_determined_by_log(std::string_view kind);

/// A step acts on the result of the last step of another kind that concerns the same thing.
struct StepInput {
  enum class From : uint8_t {
    kSameMachine,
    kAnyMachine,
    kAnySubject,  ///< The input is on the same machine, and concerns all of its logs.
  };
  std::string_view kinds;   ///< Separated by blanks.
  std::string_view inputs;  ///< Separated by blanks. Only the last note among them counts.
  From from = From::kSameMachine;
};
std::span<const StepInput> step_inputs();

/// Every kind that these tables name.
std::vector<std::string_view> explained_kinds();

/// The words of `text`, without the punctuation between them. They point into `text`.
std::vector<std::string_view> split_into_words(std::string_view text);

}  // namespace taffrail::sim
