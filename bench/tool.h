// The commands that an operator would run during a workload.
#pragma once

#include <fstream>
#include <functional>
#include <sstream>

#include "target.h"

namespace taffrail::bench {

/// A program whose failure ends the benchmark.
class Tool {
 public:
  Tool(const Setup& setup, std::vector<std::string> words)
      : log_(setup.scratch + "/tool.txt"), child_(std::move(words), log_, /*pinned=*/false) {}

  bool runs() {
    if (child_.running() && child_.poll().value_or(0) != 0) give_up("a command has failed");
    return child_.running();
  }
  void await(const std::function<bool()>& is_done, double pause = 0.005) {
    for (const double until = now() + 600; runs(), !is_done(); sleep_until(now() + pause))
      if (now() > until) give_up("the work did not finish within ten minutes");
  }
  void finish() {
    await([this] { return !runs(); });
  }
  double cpu() const { return cpu_of(child_.pid()); }
  double rss_peak() const { return rss_peak_of(child_.pid()); }

 private:
  [[noreturn]] void give_up(const std::string& why) const {
    std::ostringstream output;
    output << std::ifstream(log_).rdbuf();
    die(why + ":\n" + output.str());
  }
  std::string log_;
  Child child_;
};

}  // namespace taffrail::bench
