// kafka-console-consumer: org.apache.kafka.tools.consumer.ConsoleConsumer of Kafka 4.4. Without a
// group it reads alone, where Kafka's joins a group with a random name.
#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "cli/kafka/formatter.h"
#include "cli/kafka/text.h"
#include "cli/kafka/tool.h"
#include "cli/node/until_stopped.h"
#include "cli/waiting.h"
#include "client/admin/group_admin.h"
#include "client/consumer/consumer_member.h"

namespace taffrail::cli {
namespace {

constexpr auto kConsumerOptions = std::to_array<KafkaOption>({
    kBootstrapOption,
    kCommandConfigOption,
    {"command-property", KafkaOption::kValues, "key=value: a property of the consumer."},
    {"consumer-property", KafkaOption::kValues, "Deprecated: use --command-property."},
    {"consumer.config", KafkaOption::kValue, "Deprecated: use --command-config."},
    {"enable-systest-events", KafkaOption::kNothing, "Print shutdown_complete at the end."},
    {"formatter", KafkaOption::kValue,
     "DefaultMessageFormatter, NoOpMessageFormatter or OffsetsMessageFormatter, each in "
     "org.apache.kafka.tools.consumer."},
    {"formatter-config", KafkaOption::kValue, "A file with properties of the formatter."},
    {"formatter-property", KafkaOption::kValues,
     "key=value: print.timestamp, print.key, print.offset, print.partition, print.headers, "
     "print.value, key.separator, line.separator, headers.separator, null.literal, "
     "key.deserializer, value.deserializer, headers.deserializer."},
    {"from-beginning", KafkaOption::kNothing,
     "Start with the earliest message if the consumer has no committed offset."},
    {"group", KafkaOption::kValue, "The consumer group id of the consumer."},
    kHelpOption,
    {"include", KafkaOption::kValue, "Regular expression of the topics to consume."},
    {"isolation-level", KafkaOption::kValue, "read_committed or read_uncommitted (default)."},
    {"key-deserializer", KafkaOption::kValue, "The same as --formatter-property key.deserializer."},
    {"max-messages", KafkaOption::kLong, "Exit after this many messages. Default: no limit."},
    {"offset", KafkaOption::kValue, "earliest, latest (default) or a number; with --partition."},
    {"partition", KafkaOption::kInt,
     "Consume only this partition, from its end unless --offset is set."},
    {"property", KafkaOption::kValues, "Deprecated: use --formatter-property."},
    {"skip-message-on-error", KafkaOption::kNothing, "Skip a message that cannot be formatted."},
    {"timeout-ms", KafkaOption::kLong, "Exit if no message arrives for this many milliseconds."},
    {"topic", KafkaOption::kValues, "The topic to consume on."},
    {"value-deserializer", KafkaOption::kValue,
     "The same as --formatter-property value.deserializer."},
    kVersionOption,
    // Options that older versions had, and scripts still have.
    kZooKeeperOption,
    {"whitelist", KafkaOption::kValue, "Deprecated: use --include."},
    {"new-consumer", KafkaOption::kNothing, "The new consumer is always used.",
     Treatment::kHarmless},
});

constexpr auto kConsumerPropertyOptions =
    std::to_array<PropertyOption>({{"group", "group.id"}, {"isolation-level", "isolation.level"}});

/// Where --offset says to begin; nothing if its value is none of the three kinds.
std::optional<client::StartAt> typed_offset(const KafkaArguments& given) {
  const std::string text = lower_case(given.get("offset"));
  if (text == "earliest") return client::StartAt::start();
  if (text == "latest") return client::StartAt::end();
  const auto number = parse_java_number(text);
  if (!number || *number < 0) return std::nullopt;
  return client::StartAt::offset(Offset(*number));
}

Result<bool> check_consumer(KafkaArguments& given) {
  if (given.count({"topic", "include", "whitelist"}) != 1)
    return fail(Errc::kInvalid,
                "Exactly one of the following arguments is required: [topic], [include]");
  if (given.has("offset") && !given.has("partition"))
    return fail(Errc::kInvalid, "The partition is required when offset is specified.");
  if (given.has("group") && given.has("partition"))
    return fail(Errc::kInvalid, "Options group and partition cannot be specified together.");
  if (given.has("offset") && !typed_offset(given))
    return fail(Errc::kInvalid, fmt::format("The provided offset value '{}' is incorrect. Valid "
                                            "values are 'earliest', 'latest', or a non-negative "
                                            "long.",
                                            given.get("offset")));
  if (given.number("partition", 0) < 0)
    return fail(Errc::kInvalid, "The partition must not be negative.");
  if (given.has("offset") && given.has("from-beginning"))
    given.object("Options from-beginning and offset cannot be specified together.");
  return false;
}

/// Prints records, and knows which of those that were fetched have not been printed.
class ConsolePrinter {
 public:
  ConsolePrinter(const ToolRun& run, MessageFormatter formatter)
      : run_(run),
        formatter_(std::move(formatter)),
        limit_(run.given.number("max-messages", -1)),
        last_(run.session.runtime.now()) {}

  bool has_enough() const { return limit_ != -1 && processed_ >= limit_; }
  int64_t processed() const { return processed_; }
  /// Since when it has been waiting for a record. Time spent on the output does not count.
  Instant idle_since() const { return writing_ ? run_.session.runtime.now() : last_; }
  /// The first offset that was fetched and not printed, for each partition that has one.
  const std::map<client::TopicPartition, Offset>& unprinted() const { return unprinted_; }

  Result<> print(Task& task, const std::vector<client::Polled>& polled) {
    if (polled.empty()) return {};
    for (const client::Polled& part : polled) unprinted_.emplace(part.from, part.records[0].offset);
    writing_ = true;
    std::string text;
    std::map<client::TopicPartition, Offset> left;
    Result<> formatted;
    for (const client::Polled& part : polled)
      for (const auto& record : part.records) {
        const bool wanted = formatted && !has_enough();
        if (wanted) formatted = format(task, part.from, record, text);
        if (!wanted || !formatted) left.emplace(part.from, record.offset);
      }
    TRY(run_.print(task, text));
    unprinted_ = std::move(left);
    writing_ = false;
    last_ = run_.session.runtime.now();
    return formatted;
  }

 private:
  Result<> format(Task& task, const client::TopicPartition& from,
                  const client::ConsumedRecord& record, std::string& text) {
    ++processed_;
    const auto one = formatter_(from.partition, record);
    if (one) {
      text += *one;
      return {};
    }
    const std::string why =
        fmt::format("{} at offset {}: {}", from.text(), record.offset.value, one.error().message);
    if (!run_.given.has("skip-message-on-error")) return fail(Errc::kInvalid, why);
    return run_.warn(task, "Error processing message, skipping this message: " + why);
  }

  const ToolRun& run_;
  const MessageFormatter formatter_;
  const int64_t limit_;  ///< -1: none.
  int64_t processed_ = 0;
  Instant last_;
  bool writing_ = false;
  std::map<client::TopicPartition, Offset> unprinted_;
};

/// One run of the tool, from its first request until `stop` is set or enough has been printed.
class ConsoleReader {
 public:
  ConsoleReader(const ToolRun& run, ConsolePrinter& printer, const Event& stop)
      : run_(run),
        runtime_(run.session.runtime),
        printer_(printer),
        stop_(stop),
        options_(run.settings.member) {
    const std::string& reset = run.settings.reset;
    client::ConsumerOptions& consumer = options_.consumer;
    consumer.reset = run.given.has("from-beginning") || reset == "earliest"
                         ? client::ResetTo::kStart
                     : reset == "none"     ? client::ResetTo::kFail
                     : reset.contains(':') ? client::ResetTo::kTime
                                           : client::ResetTo::kEnd;
    if (const auto ago = iso_duration(reset.substr(reset.find(':') + 1)))
      consumer.reset_time = WallTime{std::max<int64_t>(runtime_.wall_now().ms - ago->ms(), 0)};
  }

  Result<> read(Task& task) {
    filter_ = TRY(TopicFilter::of(run_.given.get("include", run_.given.get("whitelist"))));
    TRY(find_topics(task));
    if (options_.group.empty() || run_.given.has("partition")) {
      client::Consumer consumer(run_.cluster, options_.consumer);
      const Result<> done = read_alone(task, consumer);
      consumer.close(task);
      return done;
    }
    // A member subscribes once, so other topics or partitions take another member.
    while (goes_on()) {
      options_.topics.clear();
      for (const auto& [name, count] : topics_) options_.topics.push_back(name);
      if (options_.topics.empty()) {
        TRY(runtime_.sleep_for(task, kPoll));
        TRY(find_topics(task));
        continue;
      }
      TRY(check_committed(task));
      TRY(run_.settings.newer_protocol ? read_as<client::ConsumerMember>(task)
                                       : read_as<client::GroupMember>(task));
    }
    return {};
  }

 private:
  static constexpr Duration kPoll = 200_ms;
  static constexpr Duration kBetweenLooks = 5_s;
  static constexpr Duration kToCommit = 5_s;
  using Offsets = std::map<client::TopicPartition, Offset>;

  bool goes_on() const { return !printer_.has_enough() && !stop_.is_set(); }

  /// Finds the topics that are asked for, if a look is due. Returns whether they have changed.
  Result<bool> find_topics(Task& task) {
    if (runtime_.now() < next_look_) return false;
    const bool first = next_look_ == Instant();
    // The request may have to wait behind a long poll.
    const Instant soon = runtime_.now() + options_.consumer.wait_max + 2_s;
    const auto found = wanted_topics(task, first ? run_.deadline() : soon, first);
    const Duration pause = found && found->empty() ? 1_s : kBetweenLooks;
    next_look_ = runtime_.now() + std::min(pause, run_.cluster.options().metadata_age_max + kPoll);
    // Brokers that are away are waited out.
    if (!found && (first || found.error().code == Errc::kCancelled))
      return std::unexpected(found.error());
    if (!found || std::exchange(topics_, *found) == *found) return false;
    // What was written to a new partition before this look must not be skipped.
    if (client::ConsumerOptions& consumer = options_.consumer;
        !first && consumer.reset == client::ResetTo::kEnd) {
      consumer.reset = client::ResetTo::kTime;
      consumer.reset_time = begun_;
    }
    return true;
  }

  Result<std::map<std::string, size_t>> wanted_topics(Task& task, Instant deadline, bool first) {
    std::map<std::string, size_t> found;
    if (!run_.given.has("topic")) {
      for (const client::TopicView& topic : TRY(run_.cluster.list_topics(task, deadline)))
        if (!(topic.internal && run_.settings.excludes_internal) && filter_.matches(topic.name))
          found[topic.name] = topic.partitions.size();
      return found;
    }
    const std::vector<std::string> names = run_.given.all("topic");
    const bool create = run_.settings.reader_creates_topics;
    TRY(run_.cluster.refresh(task, names, deadline, create));
    for (const std::string& name : names) {
      const auto topic = run_.cluster.topic(task, name, runtime_.now() + 1_s, create);
      if (topic)
        found[name] = topic->partitions.size();
      else if (topic.error().code == Errc::kInvalid || topics_.contains(name))
        return std::unexpected(topic.error());
      else if (first)
        TRY(run_.warn(task, fmt::format("Waiting for topic {}, which does not exist.", name)));
    }
    return found;
  }

  /// With auto.offset.reset=none every partition needs a committed offset.
  Result<> check_committed(Task& task) {
    if (options_.consumer.reset != client::ResetTo::kFail) return {};
    std::map<client::TopicPartition, client::CommittedOffset> committed;
    if (!options_.group.empty())
      committed =
          TRY(client::GroupAdmin(run_.cluster).committed(task, options_.group, run_.deadline()));
    for (const auto& [name, count] : topics_)
      for (client::TopicPartition at{name, 0}; std::cmp_less(at.partition, count); ++at.partition)
        if (!committed.contains(at))
          return fail(Errc::kInvalid,
                      "Undefined offset with no reset policy for partition: " + at.text());
    return {};
  }

  /// The topics of a pattern may come and go.
  Result<> print_polled(Task& task, const Result<std::vector<client::Polled>>& polled) {
    if (polled) return printer_.print(task, *polled);
    if (polled.error().code == Errc::kNotFound && !run_.given.has("topic")) return {};
    return std::unexpected(polled.error());
  }

  Result<> read_alone(Task& task, client::Consumer& consumer) {
    const int64_t only = run_.given.number("partition", -1);
    const auto start = [&] {
      const bool no_reset = options_.consumer.reset == client::ResetTo::kFail;
      return typed_offset(run_.given)
          .value_or(no_reset ? client::StartAt::end() : options_.consumer.reset_start());
    };
    std::set<client::TopicPartition> assigned;
    for (bool changed = true; goes_on(); changed = TRY(find_topics(task))) {
      if (changed && only < 0) TRY(check_committed(task));
      for (const auto& [name, count] : topics_) {
        if (!changed) break;
        if (std::cmp_greater_equal(only, count))
          TRY(run_.warn(task, fmt::format("Topic {} has no partition {}.", name, only)));
        for (client::TopicPartition at{name, 0}; std::cmp_less(at.partition, count); ++at.partition)
          if ((only < 0 || at.partition == only) && assigned.insert(at).second)
            consumer.assign(at, start());
      }
      TRY(print_polled(task, consumer.poll(task, runtime_.now() + kPoll)));
    }
    return {};
  }

  /// Commits the position in every partition that the member owns, quiet ones too. Otherwise the
  /// next member would begin at their ends, and skip what was written meanwhile.
  template <class Member>
  Result<> commit_positions(Task& task, Member& member) {
    if (!run_.settings.commits) return {};
    Offsets moved;
    for (const client::TopicPartition& at : member.owned()) {
      const auto unprinted = printer_.unprinted().find(at);
      const Offset next =
          unprinted == printer_.unprinted().end() ? member.position(at) : unprinted->second;
      const auto known = committed_.find(at);
      if (next != kNoOffset && (known == committed_.end() || known->second != next))
        moved[at] = next;
    }
    TRY(member.commit(task, moved, runtime_.now() + kToCommit));
    for (const auto& [at, offset] : moved) committed_[at] = offset;
    return {};
  }

  template <class Member>
  Result<> poll_until_change(Task& task, Member& member) {
    Instant next_commit = runtime_.now() + run_.settings.commit_interval;
    while (goes_on() && !TRY(find_topics(task))) {
      TRY(print_polled(task, member.poll(task, runtime_.now() + kPoll)));
      if (runtime_.now() < next_commit) continue;
      // What fails here is committed with the next turn.
      (void)commit_positions(task, member);
      next_commit = runtime_.now() + run_.settings.commit_interval;
    }
    return {};
  }

  template <class Member>
  Result<> read_as(Task& task) {
    Member member(run_.cluster, options_);
    member.before_giving_back = [&](Task& t) {
      if (const Result<> done = commit_positions(t, member); !done)
        (void)run_.warn(t, "Offsets were not committed: " + done.error().message);
      committed_.clear();
    };
    const Result<> done = poll_until_change(task, member);
    to_the_end(task, runtime_, [&](Task& t) {
      std::exchange(member.before_giving_back, nullptr)(t);
      // A static member of a classic group keeps its place for its next start.
      if (!options_.instance || run_.settings.newer_protocol || goes_on())
        (void)member.leave(t, runtime_.now() + kToCommit);
    });
    member.close(task);
    return done;
  }

  const ToolRun& run_;
  Runtime& runtime_;
  ConsolePrinter& printer_;
  const Event& stop_;
  client::GroupMemberOptions options_;
  TopicFilter filter_;
  std::map<std::string, size_t> topics_;  ///< With their numbers of partitions.
  Instant next_look_;
  const WallTime begun_ = runtime_.wall_now();
  Offsets committed_;
};

Result<MessageFormatter> console_formatter(Task& task, const ToolRun& run) {
  const KafkaArguments& given = run.given;
  Properties all = TRY(properties_from(task, run.session.host, given, {"formatter-config"}, {}));
  if (given.has("key-deserializer")) all["key.deserializer"] = given.get("key-deserializer");
  if (given.has("value-deserializer")) all["value.deserializer"] = given.get("value-deserializer");
  for (auto& [key, value] : given.pairs({"property", "formatter-property"})) all[key] = value;
  PropertyReader properties(std::move(all));
  const auto formatter =
      message_formatter(given.get("formatter", "DefaultMessageFormatter"), properties);
  if (formatter) TRY(run.warn_of_unused(task, "formatter", properties.rest()));
  return formatter;
}

/// Reads until Ctrl-C or --timeout-ms, each of which also ends a wait for the group.
Result<> read_until_idle(Task& task, const ToolRun& run, ConsolePrinter& printer) {
  Session& session = run.session;
  const int64_t timeout_ms = run.given.number("timeout-ms", -1);
  Event stop;
  bool timed_out = false;
  Scope scope;
  session.runtime.spawn(scope, "cli/idle", [&](Task& t) {
    while (!t.cancelled() && !timed_out && !session.stop.wait(t, session.runtime.now() + 100_ms))
      timed_out = timeout_ms >= 0 && !t.cancelled() &&
                  (session.runtime.now() - printer.idle_since()).ms() > timeout_ms;
    stop.set();
  });
  Session inner{session.runtime, session.host, stop, session.out, session.global};
  ConsoleReader reader(run, printer, stop);
  const Result<> done = until_stopped(
      task, inner, [&](Task& t) { return reader.read(t); }, [] { return std::string(); });
  scope.cancel();
  scope.join(task);
  if (timed_out && !printer.has_enough())
    TRY(session.out.note(task, "org.apache.kafka.common.errors.TimeoutException"));
  return done;
}

Result<ExitCode> run_console_consumer(Task& task, const ToolRun& run) {
  const KafkaArguments& given = run.given;
  const auto formatter = console_formatter(task, run);
  if (!formatter) return reported_on_error(task, run, "", std::unexpected(formatter.error()));
  const std::string& reset = run.settings.reset;
  if (given.has("from-beginning") && !reset.empty() && reset != "earliest")
    TRY(run.warn(task, fmt::format("--from-beginning overrides auto.offset.reset={}.", reset)));
  if (given.has("partition") && !run.settings.member.group.empty())
    TRY(run.warn(task, "group.id has no effect with --partition."));
  // --timeout-ms is about messages, not about brokers that cannot be reached.
  Result<> read = run.cluster.refresh(task, {}, run.deadline());
  ConsolePrinter printer(run, *formatter);
  if (read) read = read_until_idle(task, run, printer);
  TRY(run.session.out.note(task,
                           fmt::format("Processed a total of {} messages", printer.processed())));
  if (!read) return std::unexpected(read.error());
  if (given.has("enable-systest-events")) TRY(run.print(task, "shutdown_complete\n"));
  return run.session.stop.is_set() ? ExitCode::kInterrupted : ExitCode::kOk;
}

}  // namespace

const KafkaTool& kafka_console_consumer_tool() {
  static const KafkaTool tool{
      .name = "kafka-console-consumer",
      .what = "This tool helps to read data from Kafka topics and outputs it to standard output.",
      .options = kConsumerOptions,
      .check = &check_consumer,
      .run = &run_console_consumer,
      .client = kConsumerClient,
      .property_options = kConsumerPropertyOptions,
      .client_id = "console-consumer",
      .winds_down = true};
  return tool;
}

}  // namespace taffrail::cli
