// Goal: the tables of docs/internals say what the code says, and no format changes by accident.
// Method: each table is made anew from the lists of fields or the rows of the simulator, and
// compared with its page. TAFFRAIL_REWRITE_DOCS=1 in the environment writes it into the page.
#include <cxxabi.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>

#include "controller/field_lister.h"
#include "controller/mirror/layouts.h"
#include "controller/tier/layouts.h"
#include "mirror/actions.h"
#include "partition/mirror/state.h"
#include "sim/kafka/kafka_faults.h"
#include "sim/kafka/run/settings.h"
#include "support/generated_table.h"
#include "tier/actions.h"

namespace taffrail::internals {
namespace {

using tests::expect_table;
using Structures = std::vector<ListedFields>;

constexpr const char* kFormatsPage = "docs/internals/formats.md";
constexpr const char* kSimulatorPage = "docs/internals/simulator.md";

Structures shared_structures() {
  return {{"rule", FieldLister::list<security::Rule>(kRuleFields)},
          {"filter", FieldLister::list<security::RuleFilter>(kRuleFields)},
          {"deleted topic", FieldLister::list<DeletedTopic>(kDeletedTopicFields)}};
}

Structures mirror_state() {
  return {{"mirror state", FieldLister::list<MirrorState>(kMirrorStateFields)}};
}

Structures tier_structures() {
  return {{"request", FieldLister::list<TierRequest>(kTierRequestFields)},
          {"reply", FieldLister::list<TierReply>(kTierReplyFields)},
          {"archive", FieldLister::list<ArchiveRecord>(kArchiveRecordFields)},
          {"backup", FieldLister::list<BackupRecord>(kBackupRecordFields)},
          {"restore", FieldLister::list<RestoreRecord>(kRestoreRecordFields)},
          {"topic", FieldLister::list<TierTopic>(kTierTopicFields)},
          {"partition", FieldLister::list<TierPartition>(kTierPartitionFields)},
          {"part", FieldLister::list<BundlePart>(kBundlePartFields)},
          {"queue", FieldLister::list<TierQueueStart>(kTierQueueStartFields)},
          {"finding", FieldLister::list<TierFinding>(kTierFindingFields)}};
}

/// Replaces the fields of each structure in `known`, and of those that all tables share, by its
/// name. The longest go first, because they may contain others.
std::string abbreviated(std::string fields, Structures known, std::string_view except = {}) {
  for (const Structures& more : {shared_structures(), mirror_state()})
    known.insert(known.end(), more.begin(), more.end());
  std::ranges::stable_sort(known, std::greater(),
                           [](const ListedFields& one) { return one.fields.size(); });
  for (const auto& [name, text] : known) {
    if (name == except) continue;
    for (const std::string& found : {"(" + text + ")", text})
      for (size_t at = fields.find(found); at != std::string::npos; at = fields.find(found))
        fields.replace(at, found.size(), fmt::format("*{}*", name));
  }
  return fields;
}

void expect_structures(const std::string& name, const Structures& structures) {
  std::string table = "| structure | fields |\n|---|---|\n";
  for (const ListedFields& one : structures)
    table += fmt::format("| {} | {} |\n", one.name, abbreviated(one.fields, structures, one.name));
  expect_table(kFormatsPage, name, table);
}

/// The name of the type that a row reads, without its namespace and the suffix "Command".
template <class Any>
std::string name_of_type(const WireRow<Any>& row) {
  ByteReader nothing{ByteView()};
  const char* mangled =
      std::visit([](auto&& one) { return typeid(one).name(); }, row.read(nothing));
  char* demangled = abi::__cxa_demangle(mangled, nullptr, nullptr, nullptr);
  std::string name = demangled;
  std::free(demangled);
  name.erase(0, name.rfind(':') + 1);
  return name.substr(0, name.rfind("Command"));
}

TEST(Internals, ListTheLayoutsOfRecordsAndCommands) {
  std::map<int, std::string> records;
  for (const WireRow<MetadataRecord>& row : command_table().records())
    records[row.kind] =
        fmt::format("| {} | {} | {} | {} |\n", row.kind, row.format, name_of_type(row),
                    abbreviated(row.list(), list_mirror_fields()));
  std::string table = "| kind | format | record | body |\n|---|---|---|---|\n";
  for (const auto& [kind, row] : records) table += row;
  expect_table(kFormatsPage, "records", table);

  std::map<int, std::string> commands;
  for (const CommandRow& row : command_table().commands())
    commands[row.wire.kind] = fmt::format("| {} | {} | {} |\n", row.wire.kind,
                                          name_of_type(row.wire), abbreviated(row.wire.list(), {}));
  table = "| kind | command | fields |\n|---|---|---|\n";
  for (const auto& [kind, row] : commands) table += row;
  expect_table(kFormatsPage, "commands", table);
}

TEST(Internals, ListTheLayoutsOfMessages) {
  expect_structures("shared structures", shared_structures());
  expect_structures("mirror state", mirror_state());
  expect_structures("reply structures", list_reply_fields());
  expect_structures("trash structures", list_trash_fields());
  expect_structures("mirror structures", list_mirror_fields());
  expect_structures("bucket structures", tier_structures());
}

std::string table_of_actions(const auto& requests) {
  const std::map<Sender, const char*> senders{
      {Sender::kAnyone, "any client"},
      {Sender::kDescribe, "Describe on the cluster"},
      {Sender::kDescribeAndConfigs, "Describe and DescribeConfigs on the cluster"},
      {Sender::kAlter, "Alter on the cluster"},
      {Sender::kSuperUser, "a super user"},
      {Sender::kBroker, "a broker"}};
  const std::map<RunsOn, const char*> places{
      {RunsOn::kAskedNode, "the asked node"},
      {RunsOn::kEveryShard, "every shard of the asked node"},
      {RunsOn::kAskedReplica, "the asked node's replica of the partition"},
      {RunsOn::kPartitionLeader, "the partition's leader"},
      {RunsOn::kMetadataLeader, "the metadata's leader"}};
  std::string table = "| number | action | needs | runs on | audited |\n|---|---|---|---|---|\n";
  for (const auto& row : requests.actions)
    table += fmt::format("| {} | {} | {} | {} | {} |\n", static_cast<int>(row.action), row.name,
                         senders.at(row.sender), places.at(row.place), row.audit ? "yes" : "no");
  return table;
}

TEST(Internals, ListTheActionsOfPrivateRequests) {
  expect_table(kFormatsPage, "mirror actions", table_of_actions(mirror::kRequests));
  expect_table(kFormatsPage, "bucket actions", table_of_actions(tier::kRequests));
}

/// The name of the table that lists a setting.
std::string table_of(const sim::RunSetting& setting) {
  static const std::pair<std::string_view, const char*> kByPrefix[] = {
      {"queues.", "queue"},
      {"security.", "security"},
      {"clients.access", "security"},
      {"registry.", "registry"},
      {"mirror.", "mirror"},
      {"tier.", "tier"},
      {"clients.writes", "audit"},
      {"clients.members", "audit"},
      {"clients.reads", "audit"},
      {"clients.versions", "audit"},
      {"states", "check"},
      {"end.rotation", "check"},
      {"end.health", "check"},
      {"clients.stuck", "check"},
      {"streams.commits", "check"},
      {"net.", "world"},
      {"disk.", "world"},
      {"cpu.", "world"},
      {"clock.", "world"},
      {"fault_points", "world"}};
  for (const auto& [prefix, table] : kByPrefix)
    if (setting.name.starts_with(prefix)) return table;
  return "general";
}

TEST(Internals, ListTheSettingsOfSimulatedRuns) {
  std::map<std::string, std::string> tables;
  for (const sim::RunSetting& row : sim::RunSetting::all()) {
    EXPECT_FALSE(row.meaning.empty()) << row.name;
    const std::string values =
        row.words.empty() ? fmt::format("{} to {}", row.print(row.least), row.print(row.most))
                          : fmt::format("`{}`", fmt::join(row.words, "`, `"));
    tables[table_of(row)] += fmt::format("| `{}` | {} | {} | {} |\n", row.name, values,
                                         row.print(row.by_default), row.meaning);
  }
  for (const auto& [name, rows] : tables)
    expect_table(kSimulatorPage, name + " settings",
                 "| setting | values | default | meaning |\n|---|---|---|---|\n" + rows);
}

TEST(Internals, ListTheScriptedFaults) {
  std::string table = "| kind | what happens | amount |\n|---|---|---|\n";
  for (const sim::KafkaFaultRow& row : sim::kafka_fault_rows())
    if (!row.effect.empty())
      table += fmt::format("| `{}` | {} | {} |\n", row.syntax.name, row.effect, row.amount);
  expect_table(kSimulatorPage, "faults", table);
}

/// The words in backquotes in every column of the simulator's page that has this heading.
std::set<std::string> words_below(const std::string& heading) {
  std::set<std::string> words;
  std::istringstream lines(tests::read_page(kSimulatorPage));
  int column = -1;
  for (std::string line; std::getline(lines, line);) {
    if (!line.starts_with('|')) column = -1;
    std::istringstream cells(line);
    int index = 0;
    for (std::string cell; std::getline(cells, cell, '|'); ++index) {
      if (index == column) {
        std::istringstream parts(cell);
        for (std::string word; std::getline(parts, word, '`') && std::getline(parts, word, '`');)
          words.insert(word);
      } else if (cell == " `" + heading + "` ") {
        column = index;
      }
    }
  }
  return words;
}

TEST(Internals, NameTheAmbushesErrandsAndStepsThatThereAre) {
  for (const sim::KafkaFaultRow& row : sim::kafka_fault_rows())
    for (const sim::FaultWord& word : row.syntax.words) {
      if (word.key != "plan" && word.key != "what") continue;
      EXPECT_EQ(words_below(fmt::format("{} {}=", row.syntax.name, word.key)),
                std::set<std::string>(word.values.begin(), word.values.end()));
    }
}

}  // namespace
}  // namespace taffrail::internals
