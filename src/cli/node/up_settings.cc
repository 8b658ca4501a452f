#include "cli/node/up_settings.h"

#include <fmt/core.h>

#include <algorithm>

#include "cli/cluster/given_configs.h"
#include "cli/node/node_file.h"
#include "cli/with_cluster.h"
#include "client/admin/admin.h"

namespace taffrail::cli {
namespace {

/// What to use instead of a setting that `up` chooses itself; empty for any other setting.
std::string_view instead_of_up_setting(std::string_view key) {
  constexpr std::string_view kServe = "`taffrail serve`";
  constexpr std::pair<std::string_view, std::string_view> kChosen[] = {
      {"node.id", kServe},
      {"node.new", kServe},
      {"node.controller_only", kServe},
      {"node.data", "--data"},
      {"node.shards", "--shards"},
      {"cluster.seeds", "--nodes"},
      {"internal.bind", "--port"},
      {"gateway.bind", "--gateway-port"},
      {"gateway.console", "--no-console"},
      {"gateway.console_read_only", "--console-read-only"}};
  for (const auto& [chosen, instead] : kChosen)
    if (key == chosen) return instead;
  if (key.starts_with("listen.") && key.ends_with(".bind")) return "--port";
  if (key.starts_with("listen.") && key.ends_with(".protocol")) return "--secure";
  return key.ends_with(".advertise") ? kServe : "";
}

/// Whether a value means the same under Kafka's name of the setting.
bool has_kafkas_unit(const NodeSetting& setting) {
  if (!setting.type || setting.key.contains('<')) return false;
  return setting.kind != "ms" || setting.kafka.ends_with(".ms");
}

Result<> create_up_topic(Task& task, Session& session, client::Cluster& cluster,
                         const FirstTopic& topic) {
  client::NewTopic wanted{topic.name, topic.partitions, topic.replicas};
  if (!topic.cleanup_policy.empty()) wanted.configs["cleanup.policy"] = topic.cleanup_policy;
  const Instant deadline = session.deadline();
  const auto made = client::Admin(cluster).create_topic(task, wanted, deadline);
  if (!made && made.error().code == Errc::kExists)
    return session.out.note(
        task, fmt::format("topic {} already exists, and is left unchanged", topic.name));
  if (!made) return std::unexpected(made.error());
  // With `create`, the client waits for a broker that has not heard of the topic yet.
  for (int32_t i = 0; i < made->partitions; ++i)
    TRY(cluster.leader(task, {topic.name, i}, deadline, /*create=*/true));
  return note_two_replicas(task, session, topic.name, *made);
}

}  // namespace

Result<std::vector<std::string>> read_up_settings(std::vector<std::string> pairs,
                                                  bool has_gateway) {
  if (pairs.empty()) return pairs;
  const std::vector<NodeSetting>& all = node_settings();
  std::vector<std::string> checked;
  for (std::string& pair : pairs) {
    const std::string typed = pair.substr(0, pair.find('='));
    const auto same = std::ranges::find(all, typed, &NodeSetting::kafka);
    const bool is_kafkas = !typed.empty() && same != all.end() && has_kafkas_unit(*same);
    const std::string key = is_kafkas ? same->key : typed;
    if (const std::string_view instead = instead_of_up_setting(key); !instead.empty())
      return fail(Errc::kInvalid,
                  fmt::format("--set {}: `up` chooses this setting; use {}", typed, instead));
    if (!has_gateway && key.starts_with("gateway."))
      return fail(Errc::kInvalid, fmt::format("--set {} has no effect with --no-gateway", typed));
    pair.replace(0, typed.size(), key);
    if (!key.starts_with("listen.")) checked.push_back(pair);
  }
  TRY(parse_node_file(example_node_file(), "--set", checked));
  return pairs;
}

Result<std::vector<FirstTopic>> read_up_topics(const std::vector<std::string>& texts) {
  std::vector<FirstTopic> topics;
  for (const std::string& text : texts) {
    const auto read = parse_first_topics(text, "");
    if (!read || read->size() != 1)
      return fail(Errc::kInvalid,
                  fmt::format("--topic takes NAME[:PARTITIONS[:REPLICAS[:CLEANUP_POLICY]]], "
                              "not \"{}\"",
                              text));
    const FirstTopic& topic = read->front();
    if (std::ranges::count(topics, topic.name, &FirstTopic::name) > 0)
      return fail(Errc::kInvalid, fmt::format("--topic names {} twice", topic.name));
    topics.push_back(topic);
  }
  return topics;
}

Result<ExitCode> create_up_topics(Task& task, Session& session,
                                  const std::vector<FirstTopic>& topics) {
  return with_cluster(task, session, [&](client::Cluster& cluster, Instant) -> Result<ExitCode> {
    for (const FirstTopic& topic : topics) TRY(create_up_topic(task, session, cluster, topic));
    return ExitCode::kOk;
  });
}

}  // namespace taffrail::cli
