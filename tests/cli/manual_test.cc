// Goal: the manual's tables say what the code says. Method: a table between two comments of a page,
// "<!-- settings" and "<!-- /settings", is made anew from the code and compared.
// TAFFRAIL_REWRITE_DOCS=1 in the environment writes the tables into the pages.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "api/table.h"
#include "cli/man_page.h"
#include "controller/configs/group_configs.h"
#include "controller/configs/setting_keys.h"
#include "monitoring/operations.h"
#include "protocol/api.h"
#include "settings/node_settings.h"
#include "support/generated_table.h"

namespace taffrail::cli {
namespace {

using tests::expect_table;

std::string code(std::string_view text) {
  return text.empty() ? std::string() : fmt::format("`{}`", text);
}

/// A sentence that lists `choices`, unless `meaning` names them all. `choices` may end in "or".
std::string unnamed_choices(std::string_view choices, std::string_view meaning) {
  std::string commas(choices);
  if (const size_t at = commas.find(" or "); at != std::string::npos) commas.replace(at, 4, ",");
  std::vector<std::string_view> words = config_list(commas);
  if (std::ranges::all_of(words, [&](auto word) { return meaning.contains(word); })) return "";
  const std::string_view last = words.back();
  words.pop_back();
  return words.empty() ? fmt::format(" The only value is {}.", last)
                       : fmt::format(" The values are {} and {}.", fmt::join(words, ", "), last);
}

/// A sentence about the values of a config, unless any plausible value of its type is allowed.
std::string allowed_values(const TopicConfigKey& key) {
  if (!key.choices.empty())
    return unnamed_choices(key.choices, fmt::format("{} {}", key.default_value, key.doc));
  if (key.max < kAnyRecordBytes) return fmt::format(" The range is {}.", key.range());
  if (key.max > INT32_MAX && key.max < INT64_MAX)
    return fmt::format(" The maximum is {}.", key.max);
  return key.min > 1 ? fmt::format(" The minimum is {}.", key.min) : "";
}

/// The group config whose default has this name in Kafka, or null.
const TopicConfigKey* group_config_with_default(std::string_view name) {
  const auto keys = group_config_keys();
  const auto it = std::ranges::find(keys, name, &TopicConfigKey::broker_synonym);
  return name.empty() || it == keys.end() ? nullptr : &*it;
}

/// Whether a broker config is one end of the range of a group config.
bool is_group_bound(const TopicConfigKey& key) {
  return bounds_group_configs(key.name) && key.type != ConfigType::kString;
}

/// The name that sets a config's default, and the node setting if it is one.
std::string name_of_default(const TopicConfigKey& key) {
  if (group_config_with_default(key.broker_synonym) == nullptr) return code(key.broker_synonym);
  const auto& settings = node_settings();
  const auto it = std::ranges::find(settings, key.broker_synonym, &NodeSetting::kafka);
  if (it == settings.end()) return code(key.broker_synonym);
  EXPECT_EQ(it->standard, key.default_value) << it->key << " needs a row of its own";
  return fmt::format("{} ({})", code(key.broker_synonym), code(it->key));
}

/// Configs that share their default and their meaning.
struct ConfigRow {
  std::string standard, meaning;
  std::vector<std::string> names, names_of_defaults;
};

/// The configs that have an effect. The defaults and bounds of group configs get no rows.
std::vector<ConfigRow> config_rows(std::span<const TopicConfigKey> keys) {
  std::vector<ConfigRow> rows;
  for (const TopicConfigKey& key : keys) {
    if (!key.acts || is_group_bound(key)) continue;
    if (const TopicConfigKey* of_group = group_config_with_default(key.name)) {
      EXPECT_EQ(key.default_value, of_group->default_value) << key.name;
      continue;
    }
    const std::string standard = key.default_value.empty() ? "(empty)" : code(key.default_value);
    const std::string meaning = std::string(key.doc) + allowed_values(key);
    auto row = std::ranges::find_if(rows, [&](const ConfigRow& one) {
      return one.standard == standard && one.meaning == meaning;
    });
    if (row == rows.end()) row = rows.insert(row, ConfigRow{standard, meaning, {}, {}});
    row->names.push_back(code(key.name));
    if (!key.broker_synonym.empty()) row->names_of_defaults.push_back(name_of_default(key));
  }
  return rows;
}

/// `above` is the heading of the column of broker-wide defaults, which is left out if it is empty.
std::string configs(std::span<const TopicConfigKey> keys, std::string_view above) {
  const auto cell = [&](std::string_view text) {
    return above.empty() ? std::string() : fmt::format(" {} |", text);
  };
  std::string out = fmt::format("| config | default |{} meaning |\n|---|---|---|{}\n", cell(above),
                                above.empty() ? "" : "---|");
  for (const ConfigRow& row : config_rows(keys))
    out +=
        fmt::format("| {} | {} |{} {} |\n", fmt::join(row.names, ", "), row.standard,
                    cell(fmt::format("{}", fmt::join(row.names_of_defaults, ", "))), row.meaning);
  return out;
}

/// A sentence that lists the broker configs which bound group configs, each with its own range.
std::string group_bounds() {
  std::vector<std::string> names;
  for (const TopicConfigKey& key : broker_config_keys()) {
    if (!is_group_bound(key)) continue;
    names.push_back(code(key.name));
    if (key.max != INT64_MAX) names.back() += fmt::format(" ({})", key.range());
  }
  return fmt::format("The bounds are {}.\n\n", fmt::join(names, ", "));
}

/// A paragraph with the names of the configs that have no effect.
std::string idle_configs(std::string_view of, std::span<const TopicConfigKey> keys) {
  std::vector<std::string> names;
  for (const TopicConfigKey& key : keys) {
    if (key.acts) continue;
    names.push_back(code(key.name));
    if (!key.broker_synonym.empty() && key.broker_synonym != key.name)
      names.back() += fmt::format(" ({})", code(key.broker_synonym));
  }
  return names.empty() ? "" : fmt::format("**{}:** {}.\n\n", of, fmt::join(names, ", "));
}

struct SettingsTable {
  std::string_view heading;
  std::vector<std::string_view> sections;  ///< Sections of the node's file.
};

/// The column of Kafka's names is left out if it would be empty.
std::string settings_table(const std::vector<const NodeSetting*>& keys) {
  const bool has_kafka = std::ranges::any_of(keys, [](auto* key) { return !key->kafka.empty(); });
  const auto cell = [&](std::string_view text) {
    return has_kafka ? fmt::format(" {} |", text) : std::string();
  };
  std::string out = fmt::format("| setting |{} default | meaning |\n|---|---|---|{}\n",
                                cell("Kafka's name"), has_kafka ? "---|" : "");
  for (const NodeSetting* key : keys) {
    const bool is_list = key->kind == "list";
    const bool has_choices = (is_list || key->kind == "text") && key->range.contains(" or ");
    out += fmt::format("| `{}`{} |{} {} | {}{} |\n", key->key, is_list ? " (list)" : "",
                       cell(code(key->kafka)), key->standard, key->help,
                       has_choices ? unnamed_choices(key->range, key->help) : "");
  }
  return out;
}

TEST(Manual, ListsTheSettingsOfANode) {
  const std::vector<SettingsTable> tables = {
      {"Nodes and listeners", {"node", "cluster", "internal", "listen", "http"}},
      {"Topics, groups and transactions", {"topics", "groups", "share", "streams", "transactions"}},
      {"Replication, storage and limits", {"raft", "storage", "limits", "mirror"}},
      {"Security", {"security", "oauth", "tokens", "tls"}},
      {"The gateway", {"gateway"}},
      {"The bucket", {"tier"}}};
  std::vector<std::vector<const NodeSetting*>> rows(tables.size());
  std::vector<std::string> of_listener;
  for (const NodeSetting& key : node_settings()) {
    if (group_config_with_default(key.kafka) != nullptr) continue;
    if (key.key.starts_with("listen.<NAME>.tls.")) {
      of_listener.push_back(code(key.key));
      if (!key.kafka.empty()) of_listener.back() += fmt::format(" ({})", code(key.kafka));
      continue;
    }
    const std::string_view section = std::string_view(key.key).substr(0, key.key.find('.'));
    const auto table = std::ranges::find_if(tables, [&](const SettingsTable& one) {
      return std::ranges::count(one.sections, section) > 0;
    });
    ASSERT_NE(table, tables.end()) << "no table has the section " << section;
    rows[static_cast<size_t>(table - tables.begin())].push_back(&key);
  }
  std::string text;
  for (size_t i = 0; i < tables.size(); ++i) {
    text += fmt::format("### {}\n\n{}\n", tables[i].heading, settings_table(rows[i]));
    if (tables[i].heading == "Security")
      text += fmt::format("These settings replace those of `[tls]` for one listener: {}.\n\n",
                          fmt::join(of_listener, ", "));
  }
  expect_table("docs/reference/settings.md", "settings", text);
}

TEST(Manual, ListsTheConfigsOfTopicsBrokersAndGroups) {
  expect_table("docs/reference/settings.md", "topic configs",
               configs(topic_config_keys(), "default for all topics"));
  expect_table("docs/reference/settings.md", "broker configs", configs(broker_config_keys(), ""));
  expect_table("docs/reference/settings.md", "group configs",
               configs(group_config_keys(), "default for all groups"));
  expect_table("docs/reference/settings.md", "group bounds", group_bounds());
  expect_table("docs/reference/settings.md", "idle configs",
               idle_configs("Topics", topic_config_keys()) +
                   idle_configs("Brokers", broker_config_keys()) +
                   idle_configs("Groups", group_config_keys()));
}

TEST(Manual, ListsTheRequestsThatAreServed) {
  std::string table = "| request | versions |\n|---|---|\n";
  std::map<protocol::ApiKey, std::string> rows;
  for (const handlers::ServedApi& served : handlers::served_apis()) {
    const protocol::ApiInfo& api = protocol::api_of(served.key);
    const int min = api.advertised.min, max = api.advertised.max;
    rows[api.key] = min == max ? fmt::format("| {} | {} |\n", api.name, min)
                               : fmt::format("| {} | {} to {} |\n", api.name, min, max);
  }
  for (const auto& [key, row] : rows) table += row;
  expect_table("docs/reference/requests.md", "requests", table);
}

TEST(Manual, ListsTheMetrics) {
  std::string table = "| metric | type (labels) | meaning |\n|---|---|---|\n";
  for (const http::Metric& metric : http::metrics()) {
    const std::string_view labels = metric.labels;
    table += fmt::format("| `{}` | {}{} | {} |\n", metric.name, metric.type,
                         labels.empty() ? "" : fmt::format(" ({})", labels), metric.help);
  }
  expect_table("docs/reference/metrics.md", "metrics", table);
}

TEST(Manual, ListsTheExitStatuses) {
  std::string table = "| status | meaning |\n|---:|---|\n";
  for (const ExitMeaning& exit : exit_meanings())
    table += fmt::format("| {} | {} |\n", static_cast<int>(exit.code), exit.meaning);
  expect_table("docs/reference/exit-statuses.md", "exit statuses", table);
}

}  // namespace
}  // namespace taffrail::cli
