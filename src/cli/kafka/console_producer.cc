// kafka-console-producer: org.apache.kafka.tools.ConsoleProducer of Kafka 4.4, whose lines are read
// as its LineMessageReader reads them.
#include <fmt/core.h>
#include <re2/re2.h>

#include <array>
#include <deque>

#include "cli/kafka/text.h"
#include "cli/kafka/tool.h"
#include "cli/records/input.h"
#include "cli/waiting.h"
#include "client/producer/producer.h"

namespace taffrail::cli {
namespace {

constexpr auto kProducerOptions = std::to_array<KafkaOption>({
    {"batch-size", KafkaOption::kInt, "Sets batch.size."},
    kBootstrapOption,
    kCommandConfigOption,
    {"command-property", KafkaOption::kValues, "key=value: a property of the producer."},
    {"compression-codec", KafkaOption::kPerhapsValue,
     "'none', 'gzip', 'snappy', 'lz4', or 'zstd'. Without a value: 'gzip'."},
    kHelpOption,
    {"line-reader", KafkaOption::kValue, "Only LineMessageReader, the default, is supported."},
    {"max-block-ms", KafkaOption::kLong, "Sets max.block.ms."},
    {"max-memory-bytes", KafkaOption::kLong, "Sets buffer.memory."},
    {"max-partition-memory-bytes", KafkaOption::kInt, "Deprecated: use --batch-size."},
    {"message-send-max-retries", KafkaOption::kInt, "Sets retries."},
    {"metadata-expiry-ms", KafkaOption::kLong, "Sets metadata.max.age.ms."},
    {"producer-property", KafkaOption::kValues, "Deprecated: use --command-property."},
    {"producer.config", KafkaOption::kValue, "Deprecated: use --command-config."},
    {"property", KafkaOption::kValues, "Deprecated: use --reader-property."},
    {"reader-config", KafkaOption::kValue, "A file with properties of the reader."},
    {"reader-property", KafkaOption::kValues,
     "key=value: parse.key, parse.headers, ignore.error, key.separator, headers.delimiter, "
     "headers.separator, headers.key.separator, null.marker."},
    {"request-required-acks", KafkaOption::kValue,
     "The required acks: -1 or all, 1, or 0. Default: -1."},
    {"request-timeout-ms", KafkaOption::kInt, "Sets request.timeout.ms."},
    {"retry-backoff-ms", KafkaOption::kLong, "Sets retry.backoff.ms."},
    {"socket-buffer-size", KafkaOption::kInt,
     "The operating system chooses the size of socket buffers.", Treatment::kHarmless},
    {"sync", KafkaOption::kNothing, "Wait for each message, and stop at the first that fails."},
    {"timeout", KafkaOption::kLong, "Sets linger.ms."},
    {"topic", KafkaOption::kValue, "REQUIRED: The topic name to produce messages to."},
    kVersionOption,
    // Options that older versions had, and scripts still have.
    {"broker-list", KafkaOption::kValue, "Deprecated: use --bootstrap-server."},
    {"key-serializer", KafkaOption::kValue, "Keys are sent as typed.", Treatment::kHarmless},
    {"value-serializer", KafkaOption::kValue, "Values are sent as typed.", Treatment::kHarmless},
    {"queue-size", KafkaOption::kValue, "Use --max-memory-bytes.", Treatment::kHarmless},
    {"queue-enqueuetimeout-ms", KafkaOption::kValue, "Use --max-block-ms.", Treatment::kHarmless},
});

constexpr auto kProducerPropertyOptions = std::to_array<PropertyOption>({
    {"batch-size", "batch.size"},
    {"compression-codec", "compression.type", "gzip"},
    {"max-block-ms", "max.block.ms"},
    {"max-memory-bytes", "buffer.memory"},
    {"max-partition-memory-bytes", "batch.size"},
    {"message-send-max-retries", "retries"},
    {"metadata-expiry-ms", "metadata.max.age.ms"},
    {"request-required-acks", "acks"},
    {"request-timeout-ms", "request.timeout.ms"},
    {"retry-backoff-ms", "retry.backoff.ms"},
    {"timeout", "linger.ms"},
});

Result<bool> check_producer(KafkaArguments& given) {
  TRY(given.require("topic"));
  if (given.has("line-reader") && !given.get("line-reader").ends_with("LineMessageReader"))
    return fail(Errc::kInvalid,
                fmt::format("--line-reader {} is not supported. Java classes cannot be loaded.",
                            given.get("line-reader")));
  return true;
}

/// How a line becomes a record: HEADERS, KEY and VALUE, the first two if they are asked for.
struct LineShape {
  bool key = false;
  bool headers = false;
  bool ignore_errors = false;
  std::string key_separator;
  std::string headers_delimiter;
  std::string headers_key_separator;
  std::unique_ptr<RE2> headers_separator;
  std::optional<std::string> null_marker;
};

/// Kafka takes the separator of headers for a regular expression. One that could separate nothing
/// as such, like "|" or ".", stands for itself.
std::unique_ptr<RE2> separator_of_headers(const std::string& text) {
  const bool plain = text.size() == 1 || fault_of_regex(text) || RE2::FullMatch("", text);
  return std::make_unique<RE2>(plain ? RE2::QuoteMeta(text) : text);
}

Result<LineShape> shape_of(PropertyReader& properties) {
  LineShape shape;
  shape.key = properties.flag("parse.key");
  shape.headers = properties.flag("parse.headers");
  shape.ignore_errors = properties.flag("ignore.error");
  shape.null_marker = properties.take("null.marker");
  const std::array<std::pair<std::string_view, std::string>, 4> marks{{
      {"key.separator", properties.take("key.separator").value_or("\t")},
      {"headers.delimiter", properties.take("headers.delimiter").value_or("\t")},
      {"headers.separator", properties.take("headers.separator").value_or(",")},
      {"headers.key.separator", properties.take("headers.key.separator").value_or(":")},
  }};
  const auto equal = [](std::string_view a, std::string_view b) {
    return fail(Errc::kInvalid, fmt::format("{} and {} may not be equal", a, b));
  };
  for (size_t i = 0; i < marks.size(); ++i) {
    if (!(i == 0 ? shape.key : shape.headers)) continue;
    if (marks[i].second.empty())
      return fail(Errc::kInvalid, fmt::format("{} may not be empty", marks[i].first));
    if (marks[i].second == shape.null_marker) return equal("null.marker", marks[i].first);
    for (size_t j = i + 1; i > 0 && j < marks.size(); ++j)
      if (marks[i].second == marks[j].second) return equal(marks[i].first, marks[j].first);
  }
  shape.key_separator = marks[0].second;
  shape.headers_delimiter = marks[1].second;
  shape.headers_separator = separator_of_headers(marks[2].second);
  shape.headers_key_separator = marks[3].second;
  return shape;
}

/// Takes what stands before `separator` off the front of `rest`; nothing if there is no separator.
std::optional<std::string> cut_before(std::string_view& rest, const std::string& separator) {
  const size_t at = rest.find(separator);
  if (at == std::string_view::npos) return std::nullopt;
  std::string piece(rest.substr(0, at));
  rest.remove_prefix(at + separator.size());
  return piece;
}

std::optional<std::string> unless_null(const LineShape& shape, std::string_view text) {
  return shape.null_marker == text ? std::nullopt : std::optional<std::string>(text);
}

Result<std::vector<client::Header>> headers_of_line(std::string text, const LineShape& shape,
                                                    uint64_t number) {
  std::vector<client::Header> headers;
  if (text.empty() || shape.null_marker == text) return headers;
  // A line holds no line break, so that can stand for the separator.
  RE2::GlobalReplace(&text, *shape.headers_separator, "\n");
  for (const std::string& pair : pieces_of(text, "\n")) {
    std::string_view value = pair;
    const auto name = cut_before(value, shape.headers_key_separator);
    if (!name && !shape.ignore_errors)
      return fail(Errc::kInvalid,
                  fmt::format("No header key separator found in pair '{}' on line number {}", pair,
                              number));
    if (name && name == shape.null_marker)
      return fail(Errc::kInvalid, fmt::format("Header keys should not be equal to the null marker "
                                              "'{}' as they can't be null",
                                              *name));
    headers.push_back({name.value_or(pair), name ? unless_null(shape, value) : std::nullopt});
  }
  return headers;
}

Result<client::Record> record_of(std::string_view line, const LineShape& shape, uint64_t number) {
  const auto lacks = [&](std::string_view what) {
    return fail(Errc::kInvalid,
                fmt::format("No {} found on line number {}: '{}'", what, number, line));
  };
  client::Record record;
  std::string_view rest = line;
  if (shape.headers) {
    const auto all = cut_before(rest, shape.headers_delimiter);
    if (!all && !shape.ignore_errors) return lacks("headers delimiter");
    record.headers = TRY(headers_of_line(all.value_or(""), shape, number));
  }
  if (shape.key) {
    const auto key = cut_before(rest, shape.key_separator);
    if (!key && !shape.ignore_errors) return lacks("key separator");
    if (key) record.key = unless_null(shape, *key);
  }
  record.value = unless_null(shape, rest);
  return record;
}

/// Sends records, and reports those that fail.
class ConsoleSender {
 public:
  ConsoleSender(const ToolRun& run, client::Producer& producer, std::string topic)
      : run_(run), producer_(producer), topic_(std::move(topic)), sync_(run.given.has("sync")) {}

  Result<> send(Task& task, client::Record record) {
    const ClientSettings& settings = run_.settings;
    if (settings.record_max && size_in_request(record) > *settings.record_max)
      return report(task, {Errc::kTooLarge, fmt::format("The message is larger than {}, which is "
                                                        "the value of max.request.size",
                                                        *settings.record_max)});
    const Instant deadline = run_.session.runtime.now() +
                             settings.block_max.value_or(settings.producer.delivery_timeout * 2);
    std::optional<int32_t> partition;
    if (settings.round_robin) {
      const int32_t count = TRY(run_.cluster.partition_count(task, topic_, deadline, true));
      partition = static_cast<int32_t>(turn_++ % std::max(count, 1));
    }
    sent_.push_back(TRY(producer_.send(task, topic_, partition, std::move(record), 0, deadline)));
    while (sent_.size() > 10'000 || (!sent_.empty() && (sync_ || sent_.front().settled())))
      TRY(settle_first(task));
    return {};
  }

  /// Whether every record was delivered.
  Result<bool> finish(Task& task) {
    TRY(producer_.flush(task));
    while (!sent_.empty()) TRY(settle_first(task));
    return all_well_;
  }

 private:
  static ByteCount size_in_request(const client::Record& record) {
    constexpr size_t kBatchAndRecordHeaders = 82;
    size_t size =
        kBatchAndRecordHeaders + record.key.value_or("").size() + record.value.value_or("").size();
    for (const client::Header& each : record.headers)
      size += each.key.size() + each.value.value_or("").size();
    return size;
  }

  Result<> settle_first(Task& task) {
    const Result<Offset> at = sent_.front().wait(task);
    if (!at && !sent_.front().settled()) return std::unexpected(at.error());
    sent_.pop_front();
    return at ? Result<>() : report(task, at.error());
  }

  Result<> report(Task& task, const Error& why) {
    if (sync_) return fail(Errc::kInvalid, why);
    all_well_ = false;
    return run_.session.out.note(
        task, printable(fmt::format("ERROR Error when sending message to topic {} with error: {}",
                                    topic_, why.message)));
  }

  const ToolRun& run_;
  client::Producer& producer_;
  const std::string topic_;
  const bool sync_;
  std::deque<client::Delivery> sent_;
  int64_t turn_ = 0;
  bool all_well_ = true;
};

Result<bool> send_console_lines(Task& task, const ToolRun& run, const LineShape& shape,
                                ConsoleSender& sender) {
  const bool prompt = run.session.host.is_terminal(Stream::kInput);
  PieceReader input(run.session.host);
  for (uint64_t number = 1;;) {
    if (prompt) TRY(run.print(task, ">"));
    const auto piece = TRY(input.next(task, "\n"));
    if (!piece) return sender.finish(task);
    // In Java a carriage return ends a line too, alone or before a line feed.
    std::string_view rest = *piece;
    do {
      const size_t end = std::min(rest.find('\r'), rest.size());
      TRY(sender.send(task, TRY(record_of(rest.substr(0, end), shape, number++))));
      rest.remove_prefix(std::min(end + 1, rest.size()));
    } while (!rest.empty());
  }
}

Result<ExitCode> run_console_producer(Task& task, const ToolRun& run) {
  const auto read = properties_from(task, run.session.host, run.given, {"reader-config"},
                                    {"property", "reader-property"});
  if (!read) return reported_on_error(task, run, "", std::unexpected(read.error()));
  PropertyReader properties(*read);
  const LineShape shape = TRY(shape_of(properties));
  TRY(run.warn_of_unused(task, "reader", properties.rest()));
  TRY(run.cluster.connect_any(task, run.deadline()));
  client::Producer producer(run.cluster, run.settings.producer);
  ConsoleSender sender(run, producer, run.given.get("topic"));
  const Result<bool> sent = send_console_lines(task, run, shape, sender);
  // A line that cannot be read ends the tool, not what was sent before it.
  Runtime& runtime = run.session.runtime;
  if (!sent)
    to_the_end(task, runtime, [&](Task& t) { (void)producer.flush(t, runtime.now() + 5_s); });
  producer.close(task);
  if (!sent) return std::unexpected(sent.error());
  return *sent ? ExitCode::kOk : ExitCode::kFailed;
}

}  // namespace

const KafkaTool& kafka_console_producer_tool() {
  static const KafkaTool tool{
      .name = "kafka-console-producer",
      .what = "This tool helps to read data from standard input and publish it to Kafka.",
      .options = kProducerOptions,
      .check = &check_producer,
      .run = &run_console_producer,
      .client = kProducerClient,
      .property_options = kProducerPropertyOptions,
      .client_id = "console-producer"};
  return tool;
}

}  // namespace taffrail::cli
