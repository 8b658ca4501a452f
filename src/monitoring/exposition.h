// Metrics as Prometheus reads them: its text format 0.0.4.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "base/units.h"

namespace taffrail::http {

/// A row of the table of metrics.
struct Metric {
  std::string_view name;
  std::string_view type;    ///< "counter", "gauge" or "histogram".
  std::string_view labels;  ///< For the manual: "api, error".
  std::string_view help;
};

using Labels = std::initializer_list<std::pair<std::string_view, std::string_view>>;

class Exposition {
 public:
  /// Begins a metric; its samples follow.
  void begin(const Metric& metric);
  /// Begins more samples of a metric, for add_printed() of the exposition that has begun it.
  void resume(const Metric& metric) { name_ = metric.name; }
  void add_printed(std::string_view samples) { text_ += samples; }
  void reserve_more(size_t bytes) { text_.reserve(text_.size() + bytes); }
  size_t size() const { return text_.size(); }
  void add(Labels labels, uint64_t value) { sample("", labels, {}, std::to_string(value)); }
  /// In seconds.
  void add(Labels labels, Duration value);
  /// `counts`: of each bound, and of what lies beyond the last.
  void add_histogram(Labels labels, std::span<const Duration> bounds,
                     std::span<const uint64_t> counts, Duration sum);
  std::string take() { return std::exchange(text_, {}); }

 private:
  void sample(std::string_view suffix, Labels labels, std::string_view bound,
              std::string_view value);
  std::string text_;
  std::string_view name_;
};

}  // namespace taffrail::http
