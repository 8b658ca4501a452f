// The section "queues". A queue gets the defaults of `queue create`, and is never moved.
#include <fmt/core.h>

#include "admin/offset_reset.h"
#include "base/text/strings.h"
#include "cli/apply/configs.h"
#include "cli/apply/keeping.h"
#include "cli/queue/queue.h"
#include "cli/queue/setup.h"
#include "controller/configs/setting_keys.h"

namespace taffrail::cli::declared {
namespace {

struct QueueChange {
  std::string name;
  std::vector<std::string> topics = {};  ///< All that it will read.
  std::vector<std::string> added = {};   ///< Those that it begins to read at `from`.
  Place from = {};
  bool makes_topic = false;
  ConfigChanges configs = {};
  std::string dead_letters = {};
};

Result<> change_queue(Task& task, Plan& plan, const QueueChange& change) {
  Session& session = plan.session;
  client::Cluster& cluster = plan.cluster;
  if (change.makes_topic) TRY(create_queue_topic(task, session, cluster, change.name, -1));
  TRY(prepare_dead_letter_topic(task, session, cluster, change.dead_letters, change.topics));
  if (!change.configs.empty())
    TRY(apply_queue_changes(task, session, cluster, change.name, change.configs, change.topics));
  // A producer may already have written to a topic that this run has made.
  for (const std::string& topic : change.added)
    TRY(open_queue(task, session, cluster, change.name, {topic},
                   plan.new_topics.contains(topic) ? Place() : change.from));
  return note_unsafe_topics(task, session, cluster, change.added);
}

Result<bool> is_missing(Task& task, Plan& plan, const std::string& topic) {
  if (plan.new_topics.contains(topic)) return false;
  const auto found = plan.cluster.topic(task, topic, plan.session.deadline());
  if (found || found.error().code == Errc::kNotFound) return !found;
  return std::unexpected(found.error());
}

Result<> check_dead_letter_topic(Task& task, Plan& plan, const QueueChange& change) {
  if (change.dead_letters.empty() || !TRY(is_missing(task, plan, change.dead_letters))) return {};
  client::NewTopic topic =
      dead_letter_topic_for(task, plan.session, plan.cluster, change.dead_letters, change.topics);
  topic.validate_only = true;
  TRY(client::Admin(plan.cluster).create_topic(task, topic, plan.session.deadline()));
  return {};
}

/// Records may be history, or jobs that arrived before the queue, as after an interrupted run.
Result<> check_start_is_known(Task& task, Plan& plan, const YamlNode& entry,
                              const std::string& topic) {
  if (entry["from"] || plan.new_topics.contains(topic)) return {};
  admin::ResetRequest request{.group = entry.key, .to = {}, .is_queue = true};
  request.topics[topic];
  const auto partitions =
      TRY(entry.blame(admin::plan_reset(task, plan.cluster, request, plan.session.deadline())));
  for (const admin::OffsetChange& partition : partitions)
    if (partition.log.begin < partition.log.end)
      return entry.mistake(
          fmt::format("topic {} has records; add \"from: start\" to deliver them, or \"from: end\" "
                      "to skip them",
                      topic));
  return {};
}

Result<> plan_queue_topics(Task& task, Plan& plan, const YamlNode& entry, QueueChange& change) {
  const YamlNode& named = entry["topics"];
  if (!named && !change.topics.empty()) return {};
  const std::vector<std::string> wanted = named ? TRY(named.texts()) : std::vector{entry.key};
  for (const std::string& topic : wanted) {
    if (std::ranges::count(change.topics, topic) > 0) continue;
    change.topics.push_back(topic);
    change.added.push_back(topic);
    if (!TRY(entry.blame(is_missing(task, plan, topic)))) {
      TRY(check_start_is_known(task, plan, entry, topic));
      continue;
    }
    if (named) return named.mistake(fmt::format("topic {} neither exists nor is declared", topic));
    TRY(entry.blame(
        create_queue_topic(task, plan.session, plan.cluster, topic, -1, /*validate_only=*/true)));
    change.makes_topic = true;
    plan.new_topics.insert(topic);
  }
  return {};
}

Result<ConfigChanges> read_queue_entry(const YamlNode& entry) {
  TRY(entry.check_keys({"topics", "from", "configs"}));
  ConfigChanges given;
  for (const auto& [name, value] : TRY(read_configs(entry["configs"]))) {
    const YamlNode& config = entry["configs"][name];
    TRY(config.blame(check_queue_config_name(name)));
    if (!given.emplace(narrow_config(name), value).second)
      return config.mistake(fmt::format("{} is also given as {}", name, narrow_config(name)));
  }
  return given;
}

/// Dead letters of a topic that is missing from the list would wait for ever.
void extend_copied_topics(const ConfigChanges& present, const std::vector<std::string>& added,
                          ConfigChanges& wanted) {
  const auto stored = present.find(std::string(kCopiedTopicsConfig));
  std::string list = stored == present.end() ? "" : stored->second.value_or("");
  if (config_list(list).empty()) return;
  for (const std::string& topic : added)
    if (std::ranges::count(config_list(list), topic) == 0) append_item(list, topic, ",");
  wanted.try_emplace(stored->first, list);
}

Result<> plan_queue(Task& task, Plan& plan, const YamlNode& entry) {
  Session& session = plan.session;
  const std::string& name = entry.key;
  const ConfigChanges given = TRY(read_queue_entry(entry));
  QueueChange change{name};
  const std::string from = entry["from"] ? TRY(entry["from"].text()) : "start";
  change.from = TRY(entry["from"].blame(parse_place(from, "from", session)));
  const auto queue = admin::read_queue(task, plan.cluster, name, session.deadline());
  if (queue || queue.error().code != Errc::kNotFound)
    change.topics = TRY(entry.blame(queue)).topics();
  TRY(plan_queue_topics(task, plan, entry, change));

  const EarlierQueue earlier{
      queue.has_value(), TRY(entry.blame(own_queue_configs(task, session, plan.cluster, name)))};
  if (const std::string filter(kShareFilterConfig);
      !queue && earlier.configs.contains(filter) && !given.contains(filter))
    return entry.mistake(fmt::format(
        "{} was set for this name earlier, and would skip jobs; declare it, or reset it with null",
        filter));
  ConfigChanges wanted = given;
  extend_copied_topics(earlier.configs, change.added, wanted);
  if (!earlier.is_configured())
    wanted = with_queue_defaults(
        wanted, name, earlier,
        TRY(client::QueueAdmin(plan.cluster).has_operations(task, name, session.deadline())));
  change.dead_letters = dead_letters_of(wanted);
  if (const std::string copy(kDeadLetterCopyConfig);
      !change.dead_letters.empty() && !earlier.configs.contains(copy))
    wanted.try_emplace(copy, "true");
  change.configs = differences(wanted, earlier.configs);
  const bool lacks_letters = queue && queue->lacks_dead_letter_topic &&
                             !change.configs.contains(std::string(kDeadLetterTopicConfig)) &&
                             !plan.new_topics.contains(queue->dead_letter_topic());
  if (lacks_letters) change.dead_letters = queue->dead_letter_topic();
  if (change.configs.empty() && change.added.empty() && !lacks_letters) return {};
  TRY(validate(plan, entry, change.configs, [&](const ConfigChanges& part) {
    return apply_queue_changes(task, session, plan.cluster, name, part, change.topics,
                               /*validate_only=*/true);
  }));
  TRY(check_queue_keeps_data(task, plan, name, entry["configs"], change.configs));
  TRY(entry.blame(check_dead_letter_topic(task, plan, change)));

  std::string details = joined(change.added, ", ", [&](const std::string& topic) {
    return plan.new_topics.contains(topic) ? "reads the new topic " + topic
                                           : fmt::format("reads {} from {}", topic, from);
  });
  if (lacks_letters) append_item(details, "dead letters in the new topic " + change.dead_letters);
  if (!queue && !change.dead_letters.empty())
    append_item(details, "dead letters in " + change.dead_letters);
  if (const ConfigChanges shown = queue ? change.configs : differences(given, {}); !shown.empty())
    append_item(details, changes_text(shown, earlier.configs));
  plan.steps.push_back({&entry, queue ? "change" : "create", "queue", name, details,
                        [&plan, change](Task& t) { return change_queue(t, plan, change); }});
  return {};
}

}  // namespace

Result<> plan_queues(Task& task, Plan& plan, const YamlNode& section) {
  for (const YamlNode& entry : TRY(section.members())) TRY(plan_queue(task, plan, entry));
  return {};
}

Result<json::Value> export_queues(Task& task, Target& from) {
  json::Object queues;
  for (const auto& listed :
       TRY(client::GroupAdmin(from.cluster).list(task, from.session.deadline()))) {
    if (listed.type != "share") continue;
    const std::string& name = listed.group;
    const auto topics = TRY(find_queue(task, from.session, from.cluster, name)).topics();
    ConfigChanges configs = TRY(own_queue_configs(task, from.session, from.cluster, name));
    // A null keeps a copy of the queue from getting a default that the original lacks.
    for (const auto& [key, value] : with_queue_defaults({}, name, {}, /*has_operations=*/true))
      configs.try_emplace(key);
    queues.emplace_back(
        name, with_configs({{"topics", json::Array(topics.begin(), topics.end())}}, configs));
  }
  return queues;
}

}  // namespace taffrail::cli::declared
