// kafka-console-consumer: org.apache.kafka.tools.consumer.ConsoleConsumer of Kafka 4.3 with its
// DefaultMessageFormatter.
#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "base/bytes.h"
#include "cli/commands.h"
#include "cli/kafka_tools.h"
#include "cli/waiting.h"
#include "client/consumer.h"
#include "client/group_member.h"

namespace taffrail::cli {
namespace {

constexpr std::array<KafkaOption, 26> kConsumerOptions{{
    {"bootstrap-server", KafkaOption::kValue, "REQUIRED: The server(s) to connect to."},
    {"command-config", KafkaOption::kValue, "Accepted; nothing in it is needed here."},
    {"command-property", KafkaOption::kValue, "key=value: auto.offset.reset and group.id act."},
    {"consumer-property", KafkaOption::kValue, "As --command-property, which replaced it."},
    {"consumer.config", KafkaOption::kValue, "As --command-config, which replaced it."},
    {"enable-systest-events", KafkaOption::kNothing, "Accepted."},
    {"formatter", KafkaOption::kValue, "Only the default one is served."},
    {"formatter-config", KafkaOption::kValue, "Not served: use --formatter-property."},
    {"formatter-property", KafkaOption::kValue,
     "key=value: print.timestamp, print.key, print.offset, print.partition, print.headers, "
     "print.value, key.separator, line.separator, headers.separator, null.literal, "
     "key.deserializer, value.deserializer."},
    {"from-beginning", KafkaOption::kNothing,
     "Start with the earliest message, if the consumer has no offset to go on from."},
    {"group", KafkaOption::kValue, "The consumer group id of the consumer."},
    {"help", KafkaOption::kNothing, "Print usage information."},
    {"include", KafkaOption::kValue, "Regular expression of the topics to consume."},
    {"isolation-level", KafkaOption::kValue, "read_committed or read_uncommitted (default)."},
    {"key-deserializer", KafkaOption::kValue, "As --formatter-property key.deserializer."},
    {"max-messages", KafkaOption::kValue, "Exit after so many messages; default: never."},
    {"offset", KafkaOption::kValue, "earliest, latest (default) or a number; with --partition."},
    {"partition", KafkaOption::kValue, "Only this partition, from its end unless --offset is set."},
    {"property", KafkaOption::kValue, "As --formatter-property, which replaced it."},
    {"skip-message-on-error", KafkaOption::kNothing, "Accepted."},
    {"timeout-ms", KafkaOption::kValue, "Exit if no message comes for so long."},
    {"topic", KafkaOption::kValue, "The topic to consume on."},
    {"value-deserializer", KafkaOption::kValue, "As --formatter-property value.deserializer."},
    {"version", KafkaOption::kNothing, "Display the version."},
    {"whitelist", KafkaOption::kValue, "As --include, which replaced it."},
    {"new-consumer", KafkaOption::kNothing, "Accepted."},
}};

Result<> check_consumer(const KafkaArguments& given) {
  const size_t topics = (given.has("topic") ? 1u : 0u) + (given.has("include") ? 1u : 0u) +
                        (given.has("whitelist") ? 1u : 0u);
  if (topics != 1)
    return fail(Errc::kInvalid,
                "Exactly one of the following arguments is required: [topic], [include]");
  if (given.has("offset") && !given.has("partition"))
    return fail(Errc::kInvalid, "The partition is required when offset is specified.");
  if (given.has("group") && given.has("partition"))
    return fail(Errc::kInvalid, "Options group and partition cannot be specified together.");
  if (given.has("formatter") && !given.get("formatter").ends_with("DefaultMessageFormatter"))
    return fail(Errc::kInvalid,
                fmt::format("--formatter {} is not served here", given.get("formatter")));
  if (given.has("formatter-config"))
    return fail(Errc::kInvalid, "--formatter-config is not served here");
  const std::string offset = given.get("offset", "latest");
  if (offset != "earliest" && offset != "latest" &&
      (offset.empty() || offset.find_first_not_of("0123456789") != std::string::npos))
    return fail(Errc::kInvalid, fmt::format("The provided offset value '{}' is incorrect. Valid "
                                            "values are 'earliest', 'latest', or a non-negative "
                                            "long.",
                                            offset));
  return {};
}

/// DefaultMessageFormatter.
class MessageFormatter {
 public:
  explicit MessageFormatter(const std::map<std::string, std::string>& properties)
      : properties_(properties) {}

  /// Errors: kUnsupported for a deserializer that is not served.
  Result<> print(const client::TopicPartition& at, const client::ConsumedRecord& record,
                 std::string& out) const {
    const std::string separator = text("key.separator", "\t");
    const size_t begin = out.size();
    const auto add = [&](const std::string& field) {
      if (out.size() > begin) out += separator;
      out += field;
    };
    if (flag("print.timestamp"))
      add(record.timestamp_ms < 0 ? "NO_TIMESTAMP"
                                  : fmt::format("CreateTime:{}", record.timestamp_ms));
    if (flag("print.partition")) add(fmt::format("Partition:{}", at.partition));
    if (flag("print.offset")) add(fmt::format("Offset:{}", record.offset.value));
    if (flag("print.delivery")) add("Delivery:NOT_PRESENT");
    if (flag("print.epoch")) add("Epoch:NOT_PRESENT");
    if (flag("print.headers")) add(headers(record));
    if (flag("print.key")) add(TRY(read(record.key, "key.deserializer")));
    if (flag("print.value", true)) add(TRY(read(record.value, "value.deserializer")));
    out += text("line.separator", "\n");
    return {};
  }

 private:
  std::string text(const char* name, std::string otherwise) const {
    const auto set = properties_.find(name);
    return set == properties_.end() ? otherwise : set->second;
  }
  bool flag(const char* name, bool otherwise = false) const {
    const auto set = properties_.find(name);
    return set == properties_.end() ? otherwise : set->second == "true";
  }

  std::string headers(const client::ConsumedRecord& record) const {
    if (record.headers.empty()) return "NO_HEADERS";
    std::string all;
    for (const client::Header& h : record.headers)
      all += fmt::format("{}{}:{}", all.empty() ? "" : text("headers.separator", ","), h.key,
                         h.value.value_or(text("null.literal", "null")));
    return all;
  }

  /// Decodes like the Kafka deserializer of that name, and prints the value as Java does.
  Result<std::string> read(const std::optional<std::string>& bytes, const char* property) const {
    if (!bytes) return text("null.literal", "null");
    const std::string whole = text(property, "StringDeserializer");
    const std::string kind = whole.substr(whole.rfind('.') + 1);
    const size_t size = kind == "LongDeserializer"      ? 8
                        : kind == "IntegerDeserializer" ? 4
                        : kind == "ShortDeserializer"   ? 2
                                                        : 0;
    if (size == 0) {
      if (kind == "StringDeserializer" || kind == "ByteArrayDeserializer") return *bytes;
      return fail(Errc::kUnsupported, fmt::format("{} {} is not served here", property, whole));
    }
    if (bytes->size() != size)
      return fail(Errc::kInvalid, fmt::format("Size of data received by {} is not {}", kind, size));
    uint64_t value = 0;
    for (const char c : *bytes) value = value << 8 | static_cast<uint8_t>(c);
    return std::to_string(size == 8   ? static_cast<int64_t>(value)
                          : size == 4 ? static_cast<int32_t>(value)
                                      : static_cast<int16_t>(value));
  }

  const std::map<std::string, std::string> properties_;
};

/// What a console consumer reads with, alone or in a group.
struct Reading {
  const MessageFormatter& formatter;
  uint64_t left = UINT64_MAX;
  Duration silence_max = {};  ///< Without a message; none: for ever.
  uint64_t processed = 0;
};

/// Polls with `poll` until enough was read, it was told to stop, or nothing comes any more.
template <class Poll, class Printed>
Result<> read_console(Task& task, Session& session, Reading& reading, Poll poll, Printed printed) {
  Instant last = session.runtime.now();
  while (reading.left > 0 && !session.stop.is_set()) {
    const std::vector<client::Polled> polled = TRY(poll(session.runtime.now() + 200_ms));
    std::string text;
    for (const client::Polled& part : polled)
      for (const auto& record : part.records) {
        if (reading.left == 0) break;
        TRY(reading.formatter.print(part.from, record, text));
        --reading.left;
        ++reading.processed;
        printed(part.from, record.offset + 1);
      }
    if (!text.empty()) {
      TRY(session.out.raw(task, text));
      last = session.runtime.now();
    } else if (reading.silence_max > Duration{} &&
               session.runtime.now() - last > reading.silence_max) {
      return session.out.note(task, "org.apache.kafka.common.errors.TimeoutException");
    }
  }
  return {};
}

Result<> read_console_alone(Task& task, Session& session, client::Cluster& cluster,
                            const KafkaArguments& given, const std::vector<std::string>& topics,
                            const client::ConsumerOptions& options, Reading& reading,
                            Instant deadline) {
  client::StartAt start =
      options.reset == client::ResetTo::kStart ? client::StartAt::start() : client::StartAt::end();
  const std::string offset = given.get("offset", "latest");
  if (offset == "earliest") start = client::StartAt::start();
  if (offset != "earliest" && offset != "latest")
    start = client::StartAt::offset(Offset(TRY(given.number("offset", 0))));
  const auto partition = static_cast<int32_t>(TRY(given.number("partition", -1)));
  client::Consumer consumer(cluster, options);
  Result<> read;
  for (const std::string& name : topics) {
    // A topic that is not there is waited for, and made where brokers make topics.
    const auto topic = cluster.topic(task, name, deadline, true);
    if (!topic) {
      read = std::unexpected(topic.error());
      break;
    }
    for (const auto& p : topic->partitions)
      if (partition < 0 || p.index == partition) consumer.assign({name, p.index}, start);
  }
  if (read)
    read = read_console(
        task, session, reading, [&](Instant until) { return consumer.poll(task, until); },
        [](const client::TopicPartition&, Offset) {});
  consumer.close(task);
  return read;
}

Result<> read_console_in_group(Task& task, Session& session, client::Cluster& cluster,
                               const std::string& group, const std::vector<std::string>& topics,
                               const client::ConsumerOptions& options, Reading& reading) {
  client::GroupMemberOptions member_options;
  member_options.group = group;
  member_options.topics = topics;
  member_options.consumer = options;
  client::GroupMember member(cluster, member_options);
  std::map<client::TopicPartition, Offset> printed;
  const auto commit = [&](Task& t) {
    if (!printed.empty()) (void)member.commit(t, printed, session.runtime.now() + 5_s);
    printed.clear();
  };
  member.before_giving_back = commit;
  const Result<> read = read_console(
      task, session, reading,
      [&](Instant until) {
        commit(task);
        return member.poll(task, until);
      },
      [&](const client::TopicPartition& at, Offset next) { printed[at] = next; });
  to_the_end(task, session.runtime, [&](Task& t) {
    commit(t);
    (void)member.leave(t, session.runtime.now() + 5_s);
  });
  member.close(task);
  return read;
}

Result<ExitCode> run_console_consumer(Task& task, Session& session, const KafkaArguments& given) {
  auto properties = TRY(given.pairs({"property", "formatter-property"}));
  for (const char* name : {"key-deserializer", "value-deserializer"})
    if (given.has(name))
      properties[name[0] == 'k' ? "key.deserializer" : "value.deserializer"] = given.get(name);
  auto consumer_properties = TRY(given.pairs({"consumer-property", "command-property"}));
  const MessageFormatter formatter(properties);
  Reading reading{formatter};
  if (given.has("max-messages"))
    reading.left =
        static_cast<uint64_t>(std::max<int64_t>(TRY(given.number("max-messages", 0)), 0));
  reading.silence_max = Duration::from_ms(TRY(given.number("timeout-ms", 0)));
  client::ConsumerOptions options;
  const bool from_start =
      given.has("from-beginning") || consumer_properties["auto.offset.reset"] == "earliest";
  options.reset = from_start ? client::ResetTo::kStart : client::ResetTo::kEnd;
  if (given.get("isolation-level") == "read_committed")
    options.isolation = protocol::IsolationLevel::kReadCommitted;
  const std::string group = given.get("group", consumer_properties["group.id"]);
  return with_cluster(
      task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        std::vector<std::string> topics = given.all("topic");
        if (topics.empty()) {
          const std::string filter = given.get("include", given.get("whitelist"));
          for (const client::TopicView& topic : TRY(cluster.list_topics(task, deadline)))
            if (!topic.internal && topic_matches(filter, topic.name)) topics.push_back(topic.name);
        }
        const Result<> read =
            group.empty() || given.has("partition")
                ? read_console_alone(task, session, cluster, given, topics, options, reading,
                                     deadline)
                : read_console_in_group(task, session, cluster, group, topics, options, reading);
        TRY(session.out.note(task,
                             fmt::format("Processed a total of {} messages", reading.processed)));
        if (!read) return std::unexpected(read.error());
        return session.stop.is_set() ? ExitCode::kInterrupted : ExitCode::kOk;
      });
}

}  // namespace

const KafkaTool& kafka_console_consumer_tool() {
  static const KafkaTool tool{
      "kafka-console-consumer",
      "This tool helps to read data from Kafka topics and outputs it to standard output.",
      kConsumerOptions,
      &check_consumer,
      &run_console_consumer,
      true};
  return tool;
}

}  // namespace taffrail::cli
