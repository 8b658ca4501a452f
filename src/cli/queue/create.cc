// taffrail queue create | alter. `create` makes whatever is missing and moves no queue, so it can
// be repeated.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "admin/dead_letters.h"
#include "admin/offset_reset.h"
#include "base/text/strings.h"
#include "cli/access/refusals.h"
#include "cli/base/quantity.h"
#include "cli/cluster/given_configs.h"
#include "cli/completion.h"
#include "cli/queue/queue.h"
#include "cli/records/place.h"
#include "cli/words.h"
#include "client/admin/config_admin.h"
#include "controller/commands.h"
#include "controller/configs/group_configs.h"
#include "controller/configs/setting_keys.h"

namespace taffrail::cli {
namespace {

/// The flags that stand for configs of the group.
struct QueueFlags {
  std::string name;
  std::map<std::string, std::optional<std::string>> values;  ///< By the name of the config.
  bool orders_by_key = false;
  bool no_dead_letters = false;
  std::vector<std::string> set;     ///< "key=value".
  std::vector<std::string> remove;  ///< "key".
};

struct QueueCreate : QueueFlags {
  std::vector<std::string> topics;  ///< Empty: the topic of the queue's name.
  std::optional<int32_t> partitions;
  std::string from = "end";  ///< A place (place.h).
};

Result<> check_queue_config_name(const std::string& name) {
  std::vector<std::string> known;
  for (const TopicConfigKey& key : group_config_keys())
    if (!key.name.starts_with("consumer.") && !key.name.starts_with("streams."))
      known.emplace_back(key.name);
  if (std::ranges::count(known, name) > 0) return {};
  if (find_topic_config_key(name) != nullptr)
    return fail(Errc::kInvalid,
                fmt::format("{} is a config of topics; set it with `taffrail topic alter`", name));
  const auto longer = std::ranges::find_if(known, [&](const std::string& key) {
    return key.ends_with("." + name + ".ms") || key.ends_with("." + name);
  });
  return fail(Errc::kInvalid,
              fmt::format("queues have no config {}{}", name,
                          longer == known.end() ? did_you_mean(name, known)
                                                : "; did you mean " + *longer + "?"));
}

// As in every flag, a number without a unit means seconds. The config counts milliseconds.
Result<> read_queue_flag(std::string_view config, std::string& value) {
  const bool is_number = !value.empty() && value.find_first_not_of("0123456789.") == value.npos;
  if (config.ends_with(".ms"))
    value = std::to_string(
        TRY(parse_quantity(is_number ? value + "s" : value, BaseUnit::kMilliseconds)));
  if (config.ends_with(".limit") && (!is_number || value.contains('.')))
    return fail(Errc::kInvalid, fmt::format("\"{}\" is not a whole number", value));
  if (config == kShareFilterConfig && value.substr(0, value.find('=')).ends_with(' '))
    return fail(Errc::kInvalid, "write the filter without spaces around its =");
  return {};
}

Result<ConfigChanges> queue_changes(const QueueFlags& flags) {
  std::vector<std::string> set = flags.set;
  std::vector<std::string> remove = flags.remove;
  for (const auto& [name, value] : flags.values)
    if (value) set.push_back(name + "=" + *value);
  if (flags.orders_by_key) set.emplace_back("taffrail.share.order=key");
  if (flags.no_dead_letters) remove.emplace_back(kDeadLetterTopicConfig);
  std::set<std::string> names(remove.begin(), remove.end());
  for (const std::string& pair : set)
    if (const std::string name = pair.substr(0, pair.find('=')); !names.insert(name).second)
      return fail(Errc::kInvalid, fmt::format("the config {} is given twice", name));
  ConfigChanges changes = TRY(read_config_changes(set, remove));
  for (const auto& [name, value] : changes) TRY(check_queue_config_name(name));
  return changes;
}

/// The dead-letter topic that `changes` sets; empty if it sets none.
std::string dead_letters_of(const ConfigChanges& changes) {
  const auto found = changes.find(std::string(kDeadLetterTopicConfig));
  if (found == changes.end() || !found->second) return "";
  return std::string(dead_letter_topic_in(*found->second));
}

Needs needs_for_configs(const std::string& name, const ConfigChanges& changes) {
  Needs needs = needs_on_groups(security::Operation::kAlterConfigs, {name});
  if (const std::string topic = dead_letters_of(changes); !topic.empty())
    needs = needs + needs_on_topics(security::Operation::kCreate, {topic}) +
            needs_on_topics(security::Operation::kWrite, {topic}) +
            needs_on_topics(security::Operation::kRead, {"*"});
  return needs;
}

bool deletes_dead_letters(const client::ConfigEntry& config) {
  if (!config.value) return false;
  if (config.name == "cleanup.policy") return config.value->contains("compact");
  return (config.name == "retention.ms" || config.name == "retention.bytes") &&
         !config.value->starts_with('-');
}

// A letter is larger than its record by its headers, and may be compressed less well.
client::NewTopic dead_letter_topic_for(Task& task, Session& session, client::Cluster& cluster,
                                       const std::string& name,
                                       const std::vector<std::string>& topics) {
  client::NewTopic made{.name = name,
                        .partitions = 1,
                        .configs = {kDeadLetterConfigs.begin(), kDeadLetterConfigs.end()}};
  made.configs["compression.type"] = "producer";
  int64_t largest = 0;
  for (const std::string& topic : topics)
    if (const auto configs = client::Admin(cluster).describe_topic(task, topic, session.deadline()))
      for (const client::ConfigEntry& config : *configs)
        if (config.name == "max.message.bytes")
          largest = std::max(largest, config_number(config.value.value_or("0")));
  constexpr int64_t kMarginBytes = 1 << 20;
  if (largest > 0)
    made.configs["max.message.bytes"] =
        std::to_string(std::min(largest, INT32_MAX - kMarginBytes) + kMarginBytes);
  return made;
}

Result<> prepare_dead_letter_topic(Task& task, Session& session, client::Cluster& cluster,
                                   const std::string& name,
                                   const std::vector<std::string>& topics) {
  if (name.empty()) return {};
  const std::string enable(kDeadLetterEnableConfig);
  client::Admin admin(cluster);
  const auto existing = admin.describe_topic(task, name, session.deadline());
  if (existing) {
    for (const client::ConfigEntry& config : *existing)
      if (deletes_dead_letters(config))
        TRY(session.out.note(
            task, printable(fmt::format("warning: topic {} has {}={}, so it can delete dead "
                                        "letters that were not redriven",
                                        name, config.name, *config.value))));
    for (const client::ConfigEntry& config : *existing)
      if (config.name == enable && config.value == "true") return {};
    TRY(admin.alter_topic(task, name, {{enable, "true"}}, session.deadline()));
    return session.out.note(
        task, fmt::format("note: the existing topic {} now accepts dead letters", printable(name)));
  }
  if (existing.error().code != Errc::kNotFound) return std::unexpected(existing.error());
  const client::NewTopic topic = dead_letter_topic_for(task, session, cluster, name, topics);
  const client::CreatedTopic made = TRY(admin.create_topic(task, topic, session.deadline()));
  TRY(note_two_replicas(task, session, name, made));
  return admin::await_topic(task, cluster, name, session.deadline());
}

/// The config that can replace Kafka's config `name`, and has wider bounds; empty if there is none.
std::string wider_config(const std::string& name) {
  const std::string wider = "taffrail." + name;
  return find_setting(group_config_keys(), wider) == nullptr ? "" : wider;
}

// A value goes to Kafka's config if its bounds allow that, because Kafka's tools know only that.
Result<> store_queue_configs(Task& task, Session& session, client::Cluster& cluster,
                             const std::string& name, const ConfigChanges& changes) {
  const auto alter = [&](const ConfigChanges& to) {
    return client::ConfigAdmin(cluster).alter(task, {protocol::ConfigResourceType::kGroup, name},
                                              to, session.deadline());
  };
  ConfigChanges narrow = changes;
  ConfigChanges wide = changes;
  for (const auto& [key, value] : changes) {
    const std::string wider = wider_config(key);
    if (wider.empty() || changes.contains(wider)) continue;
    narrow[wider] = wide[wider] = std::nullopt;
    if (value && !check_config(*find_setting(group_config_keys(), key), *value))
      std::swap(wide[key], wide[wider]);
  }
  if (narrow == changes ||
      !TRY(client::QueueAdmin(cluster).has_operations(task, name, session.deadline())))
    return alter(changes);
  const Result<> altered = alter(narrow);
  return !altered && altered.error().cause == Cause::kConfigOutOfBounds ? alter(wide) : altered;
}

// Call it first, so that a value which the brokers refuse leaves no topic behind.
Result<> apply_queue_changes(Task& task, Session& session, client::Cluster& cluster,
                             const std::string& name, const ConfigChanges& changes,
                             const std::vector<std::string>& topics) {
  const std::string letters = dead_letters_of(changes);
  if (std::ranges::count(topics, letters) > 0)
    return fail(
        Errc::kInvalid,
        fmt::format("the queue reads topic {}, so its dead letters cannot go there", letters));
  const std::string progress = admin::DeadLetters{name, letters, {}}.progress_topic();
  if (!bad_topic_name(letters) && bad_topic_name(progress))
    return fail(Errc::kInvalid,
                "the name of the dead-letter topic is too long, because a redrive adds "
                "\".redriven\" to it; name a shorter one with --dead-letters");
  const Result<> altered = store_queue_configs(task, session, cluster, name, changes);
  if (!altered && altered.error().cause == Cause::kBadDeadLetterTopic)
    session.out.suggest("name another topic with --dead-letters, or give --no-dead-letters");
  return altered;
}

// Returns whether the topic of the queue's name has to be created.
Result<bool> check_queue_topics(Task& task, Session& session, client::Cluster& cluster,
                                const QueueCreate& options) {
  for (const std::string& topic : options.topics)
    TRY(cluster.topic(task, topic, session.deadline()));
  if (!options.topics.empty()) return false;
  const auto own = cluster.topic(task, options.name, session.deadline());
  if (!own && own.error().code == Errc::kNotFound) return true;
  if (!own && own.error().code == Errc::kInvalid)
    session.out.suggest("this name cannot be that of a topic; name the topic with --topic");
  const size_t count = TRY(own).partitions.size();
  if (options.partitions && std::cmp_not_equal(*options.partitions, count))
    return fail(Errc::kInvalid, fmt::format("topic {} exists with {}; leave --partitions out",
                                            options.name, count_of(count, "partition")));
  return false;
}

Texts texts_of_changes(const ConfigChanges& changes) {
  Texts texts;
  for (const auto& [name, value] : changes) texts[name] = value.value_or("(default)");
  return texts;
}

/// What `create` finds under the queue's name. Configs outlive their group and a failed `create`.
struct EarlierQueue {
  bool exists = false;
  ConfigChanges configs =
      {};  ///< Those that are set. A wider config has the name that it replaces.

  /// `create` always sets this config, and a worker that creates its group sets none.
  bool is_configured() const { return exists && configs.contains("share.isolation.level"); }
};

std::string narrow_config(const std::string& name) {
  const std::string rest = name.substr(name.find('.') + 1);
  return name.starts_with("taffrail.") && find_setting(group_config_keys(), rest) != nullptr ? rest
                                                                                             : name;
}

// Fails if the queue exists, and differs from the one that is asked for.
Result<EarlierQueue> find_earlier_queue(Task& task, Session& session, client::Cluster& cluster,
                                        const std::string& name,
                                        const std::vector<std::string>& topics,
                                        const ConfigChanges& given) {
  const auto queue = admin::read_queue(task, cluster, name, session.deadline());
  if (!queue && queue.error().code != Errc::kNotFound) {
    suggest_for_queue(session, queue.error());
    return std::unexpected(queue.error());
  }
  EarlierQueue earlier{queue.has_value()};
  for (const auto& config : TRY(client::ConfigAdmin(cluster).describe(
           task, {protocol::ConfigResourceType::kGroup, name}, session.deadline())))
    if (config.config_source == protocol::ConfigSource::kGroupConfig &&
        check_queue_config_name(config.name))
      earlier.configs[narrow_config(config.name)] = config.value;
  if (!queue) return earlier;
  const auto differs = [&](std::string_view how) {
    session.out.suggest(
        "`taffrail queue alter` changes its configs, and `taffrail queue seek` its topics");
    return fail(Errc::kExists, fmt::format("queue {} already exists, with {}", name, how));
  };
  const auto read = lasting_topics(session, *queue);
  if (!read) return fail(Errc::kExists, read.error().message);
  if (!read->empty() && std::ranges::find_first_of(topics, *read) == topics.end())
    return differs("other topics");
  for (const auto& [key, value] : given) {
    const auto set = earlier.configs.find(narrow_config(key));
    if (set == earlier.configs.end() ? value && earlier.is_configured() : set->second != value)
      return differs("another value of " + key);
  }
  return earlier;
}

ConfigChanges with_queue_defaults(ConfigChanges changes, const std::string& name,
                                  const EarlierQueue& earlier, bool has_operations) {
  if (earlier.exists)
    for (const auto& config : earlier.configs)
      if (wider_config(config.first).empty()) changes.insert(config);
  changes.try_emplace(std::string(kDeadLetterTopicConfig), "dlq." + name);
  if (!dead_letters_of(changes).empty())
    changes.try_emplace(std::string(kDeadLetterCopyConfig), "true");
  // Otherwise workers would get the aborted copies of an interrupted redrive.
  changes.try_emplace("share.isolation.level", "read_committed");
  if (!has_operations) return changes;
  changes.try_emplace("taffrail.share.acquire.mode", "record_limit");
  changes.try_emplace("taffrail.share.free.closes", "3");
  // Five attempts then span 75 seconds.
  int64_t backoff_ms = 5000;
  for (const ConfigChanges& set : {changes, earlier.configs})
    if (const auto most = set.find("taffrail.share.backoff.max.ms"); most != set.end())
      backoff_ms = std::min(backoff_ms, config_number(most->second.value_or("")));
  changes.try_emplace("taffrail.share.backoff.ms", std::to_string(backoff_ms));
  return changes;
}

Result<> create_queue_topic(Task& task, Session& session, client::Cluster& cluster,
                            const QueueCreate& options) {
  const client::NewTopic topic{.name = options.name,
                               .partitions = options.partitions.value_or(-1),
                               .configs = {{"cleanup.policy", "delete"},
                                           {"taffrail.share.headers", "true"},
                                           {"taffrail.share.retain", "true"}}};
  const client::CreatedTopic made =
      TRY(client::Admin(cluster).create_topic(task, topic, session.deadline()));
  TRY(note_two_replicas(task, session, options.name, made));
  return admin::await_topic(task, cluster, options.name, session.deadline());
}

// Returns the number of partitions.
Result<int64_t> open_queue(Task& task, Session& session, client::Cluster& cluster,
                           const std::string& name, const std::vector<std::string>& topics,
                           const Place& from) {
  admin::ResetRequest request{.group = name, .to = from, .is_queue = true};
  for (const std::string& topic : topics) request.topics[topic];
  const auto plan = TRY(admin::plan_reset(task, cluster, request, session.deadline()));
  std::map<client::TopicPartition, Offset> offsets;
  for (const auto& change : plan) {
    offsets[change.at] = change.to;
    if (change.asked)
      TRY(session.out.note(
          task, fmt::format("note: offset {} is out of range for {}; using {}", change.asked->value,
                            change.at.text(), change.to.value)));
  }
  // Older brokers would reset a queue that exists. An opening after this check is later than the
  // plan, which then skips no records.
  client::QueueAdmin queues(cluster);
  const bool completes = TRY(queues.has_operations(task, name, session.deadline()));
  const client::QueueStates before = TRY(queues.states(task, name, session.deadline()));
  auto wanted = offsets;
  if (!completes)
    std::erase_if(wanted, [&](const auto& one) { return before.contains(one.first); });
  const Result<> opened =
      wanted.empty() ? Result<>() : queues.complete(task, name, wanted, session.deadline());
  // The coordinator goes on opening the queue after it has responded.
  if (!opened && admin::is_temporary(opened.error()))
    session.out.suggest(queue_command("show", name) + " shows whether the queue has opened since");
  TRY(opened);
  const client::QueueStates after = TRY(queues.states(task, name, session.deadline()));
  for (const auto& [at, state] : before)
    if (request.topics.contains(at.topic)) offsets.try_emplace(at);
  offsets.merge(TRY(open_missed_partitions(task, session, cluster, name, topics, offsets)));
  bool is_elsewhere = false;
  bool skips = false;
  for (const auto& change : plan) {
    const auto now = after.find(change.at);
    is_elsewhere |= now != after.end() && now->second && now->second->start != change.to;
    skips |= !before.contains(change.at) && change.to > change.log.begin;
  }
  if (is_elsewhere)
    TRY(session.out.note(task, "note: the queue keeps the position that it had; " +
                                   queue_command("seek", name) + " changes it"));
  else if (skips && from.kind == Place::kEnd)
    TRY(session.out.note(task, "note: the queue begins after the existing records; " +
                                   queue_command("seek", name, "--to start") + " includes them"));
  return std::ssize(offsets);
}

Result<ExitCode> create_queue(Task& task, Session& session, client::Cluster& cluster,
                              const QueueCreate& options, const ConfigChanges& given,
                              const Place& from) {
  const std::string& name = options.name;
  const std::set<std::string> named(options.topics.begin(), options.topics.end());
  const auto topics = named.empty() ? std::vector{name} : std::vector(named.begin(), named.end());
  const EarlierQueue earlier = TRY(find_earlier_queue(task, session, cluster, name, topics, given));
  const bool makes_topic = TRY(check_queue_topics(task, session, cluster, options));
  ConfigChanges configs = earlier.configs;
  if (!earlier.is_configured()) {
    const bool has_operations =
        TRY(client::QueueAdmin(cluster).has_operations(task, name, session.deadline()));
    configs = with_queue_defaults(given, name, earlier, has_operations);
    TRY(apply_queue_changes(task, session, cluster, name, configs, topics));
  }
  if (makes_topic) TRY(create_queue_topic(task, session, cluster, options));
  const std::string letters = dead_letters_of(configs);
  TRY(prepare_dead_letter_topic(task, session, cluster, letters, topics));
  if (makes_topic && from.kind != Place::kStart && from.kind != Place::kEnd)
    TRY(session.out.note(task, "note: the topic is new, so the queue begins at its first record"));
  const int64_t partitions =
      TRY(open_queue(task, session, cluster, name, topics, makes_topic ? Place() : from));
  Fields fields{{"queue", name},
                {"topics", fmt::format("{}", fmt::join(topics, ","))},
                {"partitions", partitions},
                {"dead letters", text_or_null(letters)}};
  if (!given.empty()) fields.emplace_back("configs", texts_of_changes(given));
  TRY(session.out.fields(task, fields));
  TRY(note_unsafe_topics(task, session, cluster, topics));
  // An old filter would finish records unnoticed.
  for (const auto& [key, value] : earlier.configs)
    if (!configs.contains(key))
      TRY(session.out.note(
          task, printable(fmt::format("warning: {}={} was set for this name earlier; {} removes it",
                                      key, value.value_or(""),
                                      queue_command("alter", name, "--default " + key)))));
  return ExitCode::kOk;
}

Result<ExitCode> queue_create(Task& task, Session& session, const QueueCreate& options) {
  const Place from = TRY(parse_place(options.from, "--from", session));
  const ConfigChanges changes = TRY(queue_changes(options));
  if (const auto reset = changes.find("share.auto.offset.reset");
      reset != changes.end() && reset->second != "latest" && from.kind == Place::kEnd)
    return fail(Errc::kInvalid,
                "share.auto.offset.reset applies only to topics that workers add later; say "
                "where the queue begins with --from, as in --from start");
  Needs needs =
      needs_for_configs(options.name, with_queue_defaults(changes, options.name, {}, false)) +
      needs_on_groups(security::Operation::kRead, {options.name}) +
      needs_on_topics(security::Operation::kRead, options.topics);
  if (options.topics.empty())
    needs = needs + needs_on_topics(security::Operation::kCreate, {options.name}) +
            needs_on_topics(security::Operation::kRead, {options.name});
  return with_cluster(task, session, needs, [&](client::Cluster& cluster, Instant) {
    return create_queue(task, session, cluster, options, changes, from);
  });
}

Result<ExitCode> queue_alter(Task& task, Session& session, const QueueFlags& options) {
  ConfigChanges changes = TRY(queue_changes(options));
  return with_cluster(
      task, session, needs_for_configs(options.name, changes),
      [&](client::Cluster& cluster, Instant) -> Result<ExitCode> {
        const admin::QueueReport queue = TRY(find_queue(task, session, cluster, options.name));
        // Copying that was turned off stays off, because it shows values to other readers.
        const std::string copy(kDeadLetterCopyConfig);
        if (!dead_letters_of(changes).empty() && !changes.contains(copy)) {
          if (!queue.configs) return std::unexpected(queue.configs.error());
          const auto stored = queue.configs->find(copy);
          if (stored == queue.configs->end() || !stored->second.is_set) changes[copy] = "true";
        }
        TRY(apply_queue_changes(task, session, cluster, options.name, changes, queue.topics()));
        TRY(prepare_dead_letter_topic(task, session, cluster, dead_letters_of(changes),
                                      queue.topics()));
        TRY(session.out.fields(task,
                               {{"queue", options.name}, {"changed", texts_of_changes(changes)}}));
        const std::string old = queue.dead_letter_topic();
        if (!old.empty() && !queue.lacks_dead_letter_topic &&
            changes.contains(std::string(kDeadLetterTopicConfig)) &&
            dead_letters_of(changes) != old)
          TRY(session.out.note(task,
                               fmt::format("note: earlier dead letters stay in topic {}, where "
                                           "`queue dead` and `queue redrive` no longer look",
                                           printable(old))));
        return ExitCode::kOk;
      });
}

void add_queue_flags(Subcommand c, QueueFlags& o) {
  const auto add = [&](const char* flag, std::string_view config, std::string_view help) {
    std::optional<std::string>& value = o.values[std::string(config)];
    c.after_parsing([&value, flag, config](Parsed&) -> Result<> {
      const Result<> read = value ? read_queue_flag(config, *value) : Result<>();
      if (!read) return fail(read.error(), flag);
      return {};
    });
    return c.option(flag, value, fmt::format("{} ({})", help, config));
  };
  add("--attempts", "share.delivery.count.limit", "Give a record up after this many failures");
  add("--lock", "share.record.lock.duration.ms",
      "How long a worker may hold a record, in seconds or with a unit");
  add("--backoff", "taffrail.share.backoff.ms",
      "The first wait before a retry, in seconds or with a unit, as in 500ms");
  add("--delay", "taffrail.share.delay.ms",
      "The wait before the first delivery, in seconds or with a unit, as in 5m");
  add("--filter", kShareFilterConfig, "Deliver only matches of key=REGEX or header.NAME=REGEX");
  c.flag("--order-by-key", o.orders_by_key,
         "Deliver the records of a key one at a time, in order (taffrail.share.order)");
  add("--dead-letters", kDeadLetterTopicConfig,
      "Copy records that are given up to this topic, which is created if necessary")
      .completes(kTopicNames);
  c.flag("--no-dead-letters", o.no_dead_letters, "Skip records that are given up")
      .excludes("--dead-letters");
  c.option("-C,--config", o.set, kSetConfigHelp);
}

}  // namespace

void add_queue_create(Subcommand queue) {
  const Subcommand c =
      queue.add("create", "Create a queue, with its dead letters in the topic dlq.NAME");
  QueueCreate& o = c.runs(&queue_create);
  add_queue_name(c, o.name);
  c.option("-t,--topic", o.topics,
           "Read this existing topic. May be repeated (default: the topic NAME, which is created "
           "if necessary)")
      .completes(kTopicNames);
  c.option("-p,--partitions", o.partitions, "Partitions of a new topic (default: the cluster's)")
      .range(1, INT32_MAX)
      .excludes("--topic");
  c.option("--from", o.from, "Where to start: " + std::string(kPositionHelp)).shows_default();
  add_queue_flags(c, o);
}

void add_queue_alter(Subcommand queue) {
  const Subcommand c = queue.add("alter", "Change a queue's configs");
  QueueFlags& o = c.runs(&queue_alter);
  add_queue_name(c, o.name);
  add_queue_flags(c, o);
  c.option("--default", o.remove, kResetConfigHelp);
  c.after_parsing([&o](Parsed&) -> Result<> {
    if (const auto changes = queue_changes(o); !changes || !changes->empty()) return {};
    return fail(Errc::kInvalid,
                "nothing to change; a flag sets a config, and --default resets one, as in "
                "--default taffrail.share.order");
  });
}

}  // namespace taffrail::cli
