#include "sim/kafka/outside/sinks.h"

#include <fmt/core.h>

#include <string>
#include <string_view>
#include <vector>

#include "base/text/strings.h"

namespace taffrail::sim::outside {

void read_sinks(Task& task, Stage& stage, Processes& processes) {
  const RunSpec& spec = stage.spec;
  for (const Expectation& sink : spec.expectations) {
    if (!sink.is_sink() || stage.is_over()) continue;
    const Child& reader = processes.start(Program::kSink, sink.command);
    const std::string name = "--sink " + shown(sink.topic);
    if (!stage.await(task, spec.timeout, [&] { return reader.status.has_value(); }))
      return stage.end({Status::kUnended,
                        fmt::format("{} has not ended after {}", name, print_time(spec.timeout)),
                        "Make the command exit when it is done, or raise --timeout.", reader.id});
    if (reader.status != 0)
      return stage.end({spec.calm ? Status::kNoVerdict : Status::kUnusable,
                        fmt::format("{} has failed with status {}", name, *reader.status), "",
                        reader.id});
    std::vector<std::string>& rows = stage.sink_rows[sink.topic];
    for (const std::string_view line : split_at(reader.output, "\n"))
      if (!trimmed(line).empty()) rows.emplace_back(trimmed(line));
    stage.spend(Stage::Cost::kRecords, rows.size());
  }
}

}  // namespace taffrail::sim::outside
