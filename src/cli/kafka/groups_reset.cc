// kafka-consumer-groups --reset-offsets, and the CSV that --export writes and --from-file reads.
#include <fmt/core.h>

#include <algorithm>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "cli/kafka/groups.h"
#include "cli/kafka/java_properties.h"
#include "cli/kafka/text.h"
#include "cli/records/place.h"

namespace taffrail::cli {
namespace {

using GroupOffsets = std::map<client::TopicPartition, Offset>;
using ResetPlan = std::map<std::string, GroupOffsets>;

/// Quoted where Kafka's writer quotes: long texts, and those with a character below the hyphen.
std::string csv_cell(std::string_view text) {
  const auto is_plain = [](char c) { return static_cast<uint8_t>(c) >= '-'; };
  if (text.size() <= 24 && std::ranges::all_of(text, is_plain)) return std::string(text);
  std::string quoted = "\"";
  for (const char c : text) quoted.append(c == '"' ? 2 : 1, c);
  return quoted + "\"";
}

/// The rows that are not empty. A cell in quotes may hold commas, line breaks and doubled quotes.
std::vector<std::vector<std::string>> csv_rows(std::string_view text) {
  std::vector<std::vector<std::string>> rows{{""}};
  bool quoted = false;
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (quoted && text.substr(i, 2) == "\"\"")
      rows.back().back() += text[i++];
    else if (c == '"')
      quoted = !quoted;
    else if (!quoted && c == ',')
      rows.back().emplace_back();
    else if (!quoted && (c == '\n' || c == '\r'))
      rows.push_back({""});
    else
      rows.back().back() += c;
  }
  std::erase_if(rows, [](const auto& row) { return row.size() == 1 && row[0].empty(); });
  return rows;
}

/// A row is GROUP,TOPIC,PARTITION,OFFSET. The group may be left out if the command names one.
Result<ResetPlan> plan_in_file(Task& task, const ToolRun& run) {
  const std::string path = run.given.get("from-file");
  const std::vector<std::string> groups = run.given.all("group");
  ResetPlan plan;
  for (auto row : csv_rows(TRY(run.session.host.read_whole_file(task, path, 64_MiB)))) {
    const std::string line = joined(row, ",");
    if (row.size() == 3 && groups.size() == 1) row.insert(row.begin(), groups[0]);
    const auto partition =
        row.size() == 4 ? parse_java_number<int32_t>(trimmed(row[2])) : std::nullopt;
    const auto offset = row.size() == 4 ? parse_java_number(trimmed(row[3])) : std::nullopt;
    if (!partition || !offset)
      return fail(Errc::kInvalid,
                  fmt::format("{}: '{}' is neither GROUP,TOPIC,PARTITION,OFFSET nor, with one "
                              "--group, TOPIC,PARTITION,OFFSET",
                              path, line));
    plan[row[0]][{row[1], *partition}] = Offset(*offset);
  }
  return plan;
}

Result<Place> place_for_reset(const ToolRun& run) {
  const KafkaArguments& given = run.given;
  if (given.has("to-earliest")) return Place{Place::kStart, 0};
  if (given.has("to-offset")) return Place{Place::kOffset, given.number("to-offset", 0)};
  if (given.has("to-datetime"))
    return Place{Place::kTime,
                 TRY(parse_time(given.get("to-datetime"), run.session.host, Zone::kUtc)).ms};
  if (!given.has("by-duration")) return Place{Place::kEnd, 0};
  const auto span = iso_duration(given.get("by-duration"));
  if (!span) return fail(Errc::kInvalid, "Text cannot be parsed to a Duration");
  return Place{Place::kTime, run.session.runtime.wall_now().ms - span->ms()};
}

/// Where the options say that each partition of a group is to go.
Result<std::map<client::TopicPartition, Place>> places_for(Task& task, const ToolRun& run,
                                                           const std::string& group) {
  const KafkaArguments& given = run.given;
  const auto committed =
      TRY(client::GroupAdmin(run.cluster).committed(task, group, run.deadline()));
  const Place place = TRY(place_for_reset(run));
  std::map<client::TopicPartition, Place> places;
  for (const std::string& topic : given.all("topic"))
    for (const auto& at : TRY(partitions_for(task, run, topic))) places[at] = place;
  if (given.has("all-topics"))
    for (const auto& [at, offset] : committed) places[at] = place;
  if (given.count({"to-current", "shift-by"}) == 0) return places;
  for (auto& [at, to] : places) {
    const auto current = committed.find(at);
    if (current == committed.end() && given.has("shift-by"))
      return fail(Errc::kInvalid, fmt::format("Cannot shift offset for partition {} since there "
                                              "is no current committed offset",
                                              at.text()));
    if (current == committed.end()) continue;
    const int64_t from = std::max<int64_t>(current->second.offset.value, 0);
    to = {Place::kOffset, from + std::min(given.number("shift-by", 0), INT64_MAX - from)};
  }
  return places;
}

Result<GroupOffsets> offsets_at(Task& task, const ToolRun& run,
                                const std::map<client::TopicPartition, Place>& places) {
  std::vector<std::string> missing;
  for (const auto& [at, place] : places)
    if (TRY(run.cluster.topic(task, at.topic, run.deadline())).find(at.partition) == nullptr)
      missing.push_back(at.text());
  if (!missing.empty())
    return fail(Errc::kNotFound,
                fmt::format("The partitions \"{}\" do not exist", joined(missing, ",")));
  client::Admin admin(run.cluster);
  GroupOffsets offsets;
  for (const auto& [at, place] : places) {
    const FoundPlace found = TRY(find_place(task, admin, at, place, run.deadline()));
    offsets[at] = found.offset;
    if (found.moved && run.given.has("to-current"))
      offsets[at] = Offset(place.value);
    else if (found.moved)
      TRY(run.warn(task, fmt::format("New offset ({}) is out of range for topic partition {}. "
                                     "Value will be set to {}",
                                     place.value, at.text(), found.offset.value)));
    else if (place.kind == Place::kTime && found.offset == found.range.end)
      TRY(run.session.out.note(task, fmt::format("\nWarn: Partition {} from topic {} is empty. "
                                                 "Falling back to latest known offset.",
                                                 at.partition, at.topic)));
  }
  return offsets;
}

/// The new offsets of one group; none, after a message, if it cannot be reset.
Result<GroupOffsets> plan_for_group(Task& task, const ToolRun& run, const std::string& name,
                                    const std::optional<ResetPlan>& file) {
  const auto group = client::GroupAdmin(run.cluster).describe(task, name, run.deadline());
  if (!group && group.error().code != Errc::kNotFound) return std::unexpected(group.error());
  if (group && !group->members.empty()) {
    TRY(print_group_error(task, run,
                          fmt::format("Assignments can only be reset if the group '{}' is "
                                      "inactive, but the current state is {}.",
                                      name, capitalized(group->state))));
    return GroupOffsets();
  }
  if (!file) return offsets_at(task, run, TRY(places_for(task, run, name)));
  if (!file->contains(name)) {
    TRY(print_group_error(task, run, fmt::format("No reset plan for group {} found.", name)));
    return GroupOffsets();
  }
  std::map<client::TopicPartition, Place> places;
  for (const auto& [at, offset] : file->at(name)) places[at] = {Place::kOffset, offset.value};
  return offsets_at(task, run, places);
}

Result<> print_reset(Task& task, const ToolRun& run, const ResetPlan& plan) {
  Columns columns({{"GROUP", 15}, {"TOPIC", 15}, {"PARTITION", 10}, {"NEW-OFFSET", 0}});
  const bool one_group = run.given.all("group").size() == 1 && !run.given.has("all-groups");
  // A file needs the names as they are, or they could not be read back.
  const bool shown = run.session.host.is_terminal(Stream::kOutput);
  std::string csv;
  for (const auto& [group, offsets] : plan)
    for (const auto& [at, offset] : offsets) {
      columns.add({group, at.topic, std::to_string(at.partition), std::to_string(offset.value)});
      if (!one_group) csv += csv_cell(shown ? printable(group) : group) + ",";
      csv += fmt::format("{},{},{}\n", csv_cell(at.topic), at.partition, offset.value);
    }
  if (run.given.has("export")) return run.print(task, csv + "\n");
  return run.print(task, plan.empty() ? "\n" : "\n" + columns.text());
}

}  // namespace

Result<> reset_offsets(Task& task, const ToolRun& run) {
  const KafkaArguments& given = run.given;
  if (given.count({"execute", "dry-run"}) == 0)
    TRY(run.session.out.note(
        task, "WARN: No action will be performed as the --execute option is missing."));
  std::optional<ResetPlan> file;
  if (given.has("from-file")) file = TRY(plan_in_file(task, run));
  if (file && given.has("topic"))
    TRY(run.warn(task, "--topic has no effect with --from-file: the file names the partitions."));
  // No group is changed before the plan stands for all.
  ResetPlan plan;
  for (const std::string& name : TRY(groups_for(task, run)))
    plan[name] = TRY(plan_for_group(task, run, name, file));
  for (const auto& [name, offsets] : plan)
    if (given.has("execute") && !offsets.empty())
      TRY(client::GroupAdmin(run.cluster).set_offsets(task, name, offsets, run.deadline()));
  return print_reset(task, run, plan);
}

}  // namespace taffrail::cli
