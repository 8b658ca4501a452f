#include "sim/kafka/outside/sinks.h"

#include <fmt/core.h>

#include <string>
#include <string_view>
#include <vector>

#include "base/text/strings.h"
#include "sim/kafka/outside/promises.h"

namespace taffrail::sim::outside {
namespace {

void keep_rows(Stage& stage, const Expectation& sink, const Child& reader) {
  std::vector<std::string>& rows = stage.sink_rows[sink.topic];
  rows.clear();
  for (const std::string_view line : split_at(reader.output, "\n"))
    if (!without_blanks(line).empty()) rows.emplace_back(without_blanks(line));
  stage.spend(Stage::Cost::kRecords, rows.size());
}

}  // namespace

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
    keep_rows(stage, sink, reader);
  }
}

// The rows of an earlier run would hide any loss.
void refuse_filled_sinks(Task& task, Stage& stage, Processes& processes) {
  const RunSpec& spec = stage.spec;
  if (!spec.calm || spec.has_setup) return;
  for (const Expectation& sink : spec.expectations) {
    if (!sink.is_sink() || sink.command.contains("TAFFRAIL_SIM_DIR")) continue;
    const Child& reader = processes.start(Program::kSink, sink.command);
    if (stage.await(task, spec.timeout, [&] { return reader.status.has_value(); }) &&
        reader.status == 0)
      keep_rows(stage, sink, reader);
  }
  for (const Comparison& one : compare_output(stage).value_or(std::vector<Comparison>()))
    if (one.expectation->is_sink() && one.missing.empty())
      stage.end({Status::kUnusable,
                 fmt::format("--sink {} has its rows before the application starts",
                             shown(one.expectation->topic)),
                 "Empty it with --setup, so that each run starts alike."});
  stage.sink_rows.clear();
}

}  // namespace taffrail::sim::outside
