#include "sim/explore/run_summary.h"

#include <fmt/core.h>

#include <algorithm>
#include <nlohmann/json.hpp>

namespace taffrail::sim {
namespace {

// A line is written for every seed, so it is put together without a tree of JSON values.
void append_quoted(std::string& out, const std::string& text) {
  const auto plain = [](char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; };
  if (std::ranges::all_of(text, plain))
    out.append(1, '"').append(text).append(1, '"');
  else  // A violation may quote any bytes, and JSON has to be UTF-8.
    out += nlohmann::json(text).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

void append_counts(std::string& out, const std::map<std::string, uint64_t>& counts) {
  out += '{';
  for (const auto& [name, count] : counts) {
    if (out.back() != '{') out += ',';
    append_quoted(out, name);
    out.append(1, ':').append(std::to_string(count));
  }
  out += '}';
}

}  // namespace

std::string signature_of(const Violation& violation) {
  return violation.cause.empty() ? violation.invariant
                                 : fmt::format("{} ({})", violation.invariant, violation.cause);
}

RunSummary RunSummary::of(const Trial& trial, const RunResult& result) {
  RunSummary run = failed(trial, result.violation ? signature_of(*result.violation) : "",
                          line_of(result.violation));
  run.hash = result.hash.text();
  run.events = result.events;
  run.simulated = result.simulated;
  run.sent = result.sent;
  run.acked = result.acked;
  run.reached = result.reached;
  for (const NoteKind* kind : NoteKind::all())
    if (kind->slot() < result.noted.size() && result.noted[kind->slot()] > 0)
      run.noted.emplace_hint(run.noted.end(), kind->name(), result.noted[kind->slot()]);
  for (const Fault& fault : trial.faults())
    if (fault.when)
      run.struck[fmt::format("{} at {}", fault_kind_name(fault.kind), fault.when->note)] +=
          static_cast<uint64_t>(std::ranges::count(result.struck, fault.id));
  return run;
}

RunSummary RunSummary::failed(const Trial& trial, std::string signature, std::string violation) {
  RunSummary run;
  run.seed = trial.seed();
  run.replay = trial.replay_command();
  run.signature = std::move(signature);
  run.violation = std::move(violation);
  return run;
}

std::string RunSummary::print(const Model* model) const {
  std::string out = fmt::format("{{\"seed\":{},\"violation\":", seed);
  append_quoted(out, violation);
  append_quoted(out += ",\"signature\":", signature);
  if (model != nullptr)
    out += fmt::format(R"(,"class":"{}")",
                       violation.empty() ? "" : name_of(model->class_of(signature)));
  append_quoted(out += ",\"replay\":", replay);
  append_quoted(out += ",\"hash\":", hash);
  out += fmt::format(R"(,"events":{},"simulated_ns":{},"sent":{},"acknowledged":{})", events,
                     simulated.ns, sent, acked);
  append_counts(out += ",\"reached\":", reached);
  append_counts(out += ",\"noted\":", noted);
  append_counts(out += ",\"struck\":", struck);
  return out + "}\n";
}

std::optional<RunSummary> RunSummary::parse(std::string_view line) {
  if (!line.starts_with("{\"seed\":")) return std::nullopt;
  const auto json = nlohmann::json::parse(line, nullptr, /*allow_exceptions=*/false);
  if (json.is_discarded() || !json.contains("struck")) return std::nullopt;
  RunSummary run;
  json["seed"].get_to(run.seed);
  json["violation"].get_to(run.violation);
  json["signature"].get_to(run.signature);
  json["replay"].get_to(run.replay);
  json["hash"].get_to(run.hash);
  json["events"].get_to(run.events);
  json["simulated_ns"].get_to(run.simulated.ns);
  json["sent"].get_to(run.sent);
  json["acknowledged"].get_to(run.acked);
  json["reached"].get_to(run.reached);
  json["noted"].get_to(run.noted);
  json["struck"].get_to(run.struck);
  return run;
}

}  // namespace taffrail::sim
