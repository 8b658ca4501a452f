// The settings of a run: the speeds of its world, the configuration of its brokers, and the options
// of its clients. A scenario file states a setting in a line `set NAME VALUE`.
//
// To add a setting, add a row to the table in settings.cc and read it by name where it acts.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "sim/kafka/scenario.h"
#include "sim/world/knobs.h"

namespace taffrail::sim {

/// So many brokers have settings of their own, and may found a cluster. Further brokers repeat
/// their settings in turn, and join.
inline constexpr uint32_t kSmallClusterMax = 5;

struct RunSetting {
  enum class Unit : uint8_t { kNumber, kTime, kWord };

  std::string_view name;
  Unit unit;
  int64_t by_default;  ///< A time is in nanoseconds, and a word is its index in `words`.
  int64_t least;
  int64_t most;
  /// Whether the setting has an effect in the scenario; null: always. If not, it has its default.
  bool (*applies)(const Scenario&) = nullptr;
  /// Draws the value for a scenario that comes from a seed, from a stream of this setting alone. If
  /// null, the value is drawn as in format 1, or has its default if format 1 did not know it.
  int64_t (*draw)(Stream&, const Scenario&) = nullptr;
  std::span<const std::string_view> words = {};
  /// Its sentences in docs/internals/simulator.md.
  std::string_view meaning = {};

  constexpr RunSetting means(std::string_view sentences) const {
    RunSetting row = *this;
    row.meaning = sentences;
    return row;
  }
  bool applies_to(const Scenario& scenario) const { return !applies || applies(scenario); }
  /// Errors: kInvalid, with the values that are possible.
  Result<int64_t> parse(std::string_view text) const;
  std::string print(int64_t value) const;

  static const std::vector<RunSetting>& all();
  /// Null if there is none.
  static const RunSetting* find(std::string_view name);
};

/// The value of every setting in one scenario, whether the scenario states it or leaves it open.
class RunSettings {
 public:
  explicit RunSettings(const Scenario& scenario);

  /// `name` must be in the table.
  template <class Number = int64_t>
  Number get(std::string_view name) const {
    return static_cast<Number>(values_[index_of(name)]);
  }
  Duration time(std::string_view name) const { return Duration{get(name)}; }
  bool on(std::string_view name) const { return get(name) != 0; }
  std::string word(std::string_view name) const { return RunSetting::find(name)->print(get(name)); }
  Knobs knobs() const;
  /// The settings that differ from their defaults.
  SettingValues changed() const;

 private:
  static size_t index_of(std::string_view name);
  std::vector<int64_t> values_;  // In the order of the table.
};

/// The values that a file of format 1 leaves to its seed (format_1.cc).
SettingValues draw_as_in_format_1(const Scenario& scenario);

}  // namespace taffrail::sim
