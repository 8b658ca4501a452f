// taffrail queue create | alter. `create` makes whatever is missing and moves no queue, so it can
// be repeated.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "admin/survey.h"
#include "base/text/strings.h"
#include "cli/access/refusals.h"
#include "cli/base/quantity.h"
#include "cli/completion.h"
#include "cli/queue/queue.h"
#include "cli/queue/setup.h"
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

Needs needs_for_configs(const std::string& name, const ConfigChanges& changes) {
  Needs needs = needs_on_groups(security::Operation::kAlterConfigs, {name});
  if (const std::string topic = dead_letters_of(changes); !topic.empty())
    needs = needs + needs_on_topics(security::Operation::kCreate, {topic}) +
            needs_on_topics(security::Operation::kWrite, {topic}) +
            needs_on_topics(security::Operation::kDescribeConfigs, {topic});
  return needs;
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
  const EarlierQueue earlier{queue.has_value(),
                             TRY(own_queue_configs(task, session, cluster, name))};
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

Result<ExitCode> create_queue(Task& task, Session& session, client::Cluster& cluster,
                              const QueueCreate& options, const ConfigChanges& given,
                              const Place& from) {
  const std::string& name = options.name;
  const std::set<std::string> named(options.topics.begin(), options.topics.end());
  const auto topics = named.empty() ? std::vector{name} : std::vector(named.begin(), named.end());
  TRY(admin::choose_current_broker(task, cluster, session.deadline()));
  const EarlierQueue earlier = TRY(find_earlier_queue(task, session, cluster, name, topics, given));
  const bool makes_topic = TRY(check_queue_topics(task, session, cluster, options));
  ConfigChanges configs = earlier.configs;
  if (!earlier.is_configured()) {
    const bool has_operations =
        TRY(client::QueueAdmin(cluster).has_operations(task, name, session.deadline()));
    configs = with_queue_defaults(given, name, earlier, has_operations);
    // This comes first, so that a value which the brokers refuse leaves no topic behind.
    TRY(apply_queue_changes(task, session, cluster, name, configs, topics));
  }
  if (makes_topic)
    TRY(create_queue_topic(task, session, cluster, name, options.partitions.value_or(-1)));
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
  Needs needs = needs_for_configs(options.name, changes);
  return with_cluster(
      task, session, needs, [&](client::Cluster& cluster, Instant) -> Result<ExitCode> {
        const admin::QueueReport queue = TRY(find_queue(task, session, cluster, options.name));
        needs = needs + needs_on_topics(security::Operation::kRead, queue.topics());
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
