// Goal: the manual's tables say what the code says. Method: a table between two comments of a page,
// "<!-- settings" and "<!-- /settings", is made anew from the code and compared.
// TAFFRAIL_REWRITE_DOCS=1 in the environment writes the tables into the pages.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include "api/table.h"
#include "cli/man_page.h"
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

/// The configs that have an effect. `above` is the heading of the column of broker-wide defaults,
/// which is left out if it is empty.
std::string configs(std::span<const TopicConfigKey> keys, std::string_view above) {
  const auto cell = [&](std::string_view text) {
    return above.empty() ? std::string() : fmt::format(" {} |", text);
  };
  std::string out =
      fmt::format("| config | type | default | allowed |{} meaning |\n|---|---|---|---|---|{}\n",
                  cell(above), above.empty() ? "" : "---|");
  for (const TopicConfigKey& key : keys)
    if (key.acts)
      out += fmt::format("| `{}` | {} | {} | {} |{} {} |\n", key.name, config_type_name(key.type),
                         key.default_value.empty() ? "(empty)" : code(key.default_value),
                         key.range(), cell(code(key.broker_synonym)), key.doc);
  return out;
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

TEST(Manual, ListsTheSettingsOfANode) {
  std::string table =
      "| setting | Kafka's name | type | range | default | meaning |\n|---|---|---|---|---|---|\n";
  for (const NodeSetting& key : node_settings())
    table += fmt::format("| `{}` | {} | {} | {} | {} | {} |\n", key.key, code(key.kafka), key.kind,
                         key.range, key.standard, key.help);
  expect_table("docs/reference/settings.md", "settings", table);
}

TEST(Manual, ListsTheConfigsOfTopicsBrokersAndGroups) {
  expect_table("docs/reference/settings.md", "topic configs",
               configs(topic_config_keys(), "default for all topics"));
  expect_table("docs/reference/settings.md", "broker configs", configs(broker_config_keys(), ""));
  expect_table("docs/reference/settings.md", "group configs",
               configs(group_config_keys(), "default for all groups"));
  expect_table("docs/reference/settings.md", "idle configs",
               idle_configs("Topics", topic_config_keys()) +
                   idle_configs("Brokers", broker_config_keys()) +
                   idle_configs("Groups", group_config_keys()));
}

TEST(Manual, ListsTheRequestsThatAreServed) {
  std::string table = "| request | key | versions |\n|---|---:|---|\n";
  std::map<protocol::ApiKey, std::string> rows;
  for (const handlers::ServedApi& served : handlers::served_apis()) {
    const protocol::ApiInfo& api = protocol::api_of(served.key);
    rows[api.key] = fmt::format("| {} | {} | {} to {} |\n", api.name, static_cast<int>(api.key),
                                api.advertised.min, api.advertised.max);
  }
  for (const auto& [key, row] : rows) table += row;
  expect_table("docs/reference/requests.md", "requests", table);
}

TEST(Manual, ListsTheMetrics) {
  std::string table = "| metric | type | labels | meaning |\n|---|---|---|---|\n";
  for (const http::Metric& metric : http::metrics())
    table += fmt::format("| `{}` | {} | {} | {} |\n", metric.name, metric.type, metric.labels,
                         metric.help);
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
