// taffrail produce TOPIC [-v VALUE | FILE...]. Without either: records from standard input, one per
// line or as --format has it.
#include <fmt/core.h>

#include <deque>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "cli/access/refusals.h"
#include "cli/commands.h"
#include "cli/completion.h"
#include "cli/records/input.h"
#include "cli/records/record_input.h"
#include "cli/schema/record_coding.h"
#include "cli/waiting.h"
#include "cli/with_cluster.h"
#include "cli/words.h"
#include "client/admin/txn_admin.h"
#include "client/producer/producer.h"
#include "client/producer/transactional_producer.h"
#include "queue/headers.h"

namespace taffrail::cli {
namespace {

struct Produce : InputOptions {
  std::string topic;
  std::optional<std::string> key;
  std::optional<std::string> value;  ///< If absent, records come from files or standard input.
  std::vector<std::string> headers;  ///< "name=value".
  std::optional<int32_t> partition;
  std::string acks = "all";
  std::string codec = "none";
  std::string txn;  ///< A transactional id; empty: no transaction.
  int64_t txn_timeout_s = 60;
  EncodeOptions encoding;

  /// Whether the options give a key and no source of a value.
  bool is_lone_tombstone() const {
    return tombstone && key && !value && files.empty() && format.empty() && key_separator.empty();
  }
};

/// With more unacknowledged records than this, the command waits for the oldest.
constexpr size_t kOutstandingMax = 10'000;
constexpr ByteCount kRecordMax = 64_MiB;
/// After this long without a response, the command reports what it is waiting for.
constexpr Duration kSilenceMax = 1_s;

Result<client::ProducerOptions> producer_options(const Produce& options) {
  client::ProducerOptions out;
  if (options.acks == "all" || options.acks == "-1")
    out.acks = -1;
  else if (options.acks == "1")
    out.acks = 1;
  else if (options.acks == "0")
    out.acks = 0;
  else
    return fail(Errc::kInvalid,
                fmt::format("--acks must be all, 1 or 0, not \"{}\"", options.acks));
  out.idempotent = out.acks == -1;
  const auto codec = codec_named(options.codec);
  if (!codec)
    return fail(
        Errc::kInvalid,
        fmt::format("--codec must be none, gzip, snappy, lz4 or zstd, not \"{}\"", options.codec));
  out.codec = *codec;
  return out;
}

/// The records sent and their outcomes.
class Deliveries {
 public:
  /// Also removes settled records from the front, so that memory stays bounded.
  Result<> add(Task& task, client::Delivery delivery, const InputRecord& of) {
    outstanding_.push_back({std::move(delivery), of.name, of.number});
    while (outstanding_.size() > kOutstandingMax ||
           (!outstanding_.empty() && outstanding_.front().delivery.settled()))
      TRY(take_first(task));
    return {};
  }
  /// Waits for all. Errors: kTimedOut, kCancelled; a failed record is not an error.
  Result<> finish(Task& task, Instant deadline = Instant::never()) {
    while (!outstanding_.empty()) TRY(take_first(task, deadline));
    return {};
  }

  uint64_t delivered() const { return delivered_; }
  bool all_well() const { return !first_failure_; }
  size_t outstanding() const { return outstanding_.size(); }
  /// The oldest pending record and its number; null if there is none.
  std::pair<const client::Delivery*, uint64_t> oldest() const {
    for (const Sent& sent : outstanding_)
      if (!sent.delivery.settled()) return {&sent.delivery, sent.number};
    return {nullptr, 0};
  }
  /// "line 11, line 40 to line 52": the records that were rejected or whose outcome is unknown.
  std::string failed_names() const {
    constexpr size_t kNamed = 20;
    std::string text;
    for (size_t i = 0; i < std::min(failed_.size(), kNamed); ++i) {
      const auto& [first, last, end] = failed_[i];
      text += fmt::format("{}{}{}", i == 0 ? "" : ", ", first, first == last ? "" : " to " + last);
    }
    return failed_.size() > kNamed ? text + ", and more" : text;
  }
  const std::optional<Error>& first_failure() const { return first_failure_; }
  bool may_be_there() const { return may_be_there_; }

 private:
  struct Sent {
    client::Delivery delivery;
    std::string name;
    uint64_t number;
  };
  /// A run of consecutive failed records.
  struct Failed {
    std::string first;
    std::string last;
    uint64_t last_number;
  };

  Result<> take_first(Task& task, Instant deadline = Instant::never()) {
    const Sent& first = outstanding_.front();
    const Result<Offset> at = first.delivery.wait(task, deadline);
    if (!at && !first.delivery.settled()) return std::unexpected(at.error());
    if (at) {
      ++delivered_;
    } else {
      may_be_there_ = may_be_there_ || first.delivery.may_be_in_log();
      // A batch fails as a whole, and the error is to name the record that caused it.
      const bool is_cause = !first.delivery.failed_for_another();
      if (!first_failure_ || (is_cause && !names_cause_))
        first_failure_ = fail(at.error(), first.name).error();
      names_cause_ = names_cause_ || is_cause;
      if (failed_.empty() || failed_.back().last_number + 1 != first.number)
        failed_.push_back({first.name, first.name, first.number});
      else
        failed_.back() = {failed_.back().first, first.name, first.number};
    }
    outstanding_.pop_front();
    return {};
  }

  std::deque<Sent> outstanding_;
  uint64_t delivered_ = 0;
  std::vector<Failed> failed_;
  std::optional<Error> first_failure_;
  bool names_cause_ = false;
  bool may_be_there_ = false;
};

/// Sends until the input ends or a record fails. Records after a failure are not sent.
Result<> send_input(Task& task, const Produce& options, auto& producer, RecordInput& input,
                    Deliveries& deliveries) {
  while (deliveries.all_well()) {
    auto next = TRY(input.next(task));
    if (!next) break;
    const auto partition = next->partition ? next->partition : options.partition;
    auto sent = producer.send(task, options.topic, partition, std::move(next->record));
    if (!sent) return fail(sent.error(), next->name);
    TRY(deliveries.add(task, *std::move(sent), *next));
  }
  return deliveries.finish(task);
}

/// Why a record is delayed, with the broker's error message if there is one.
std::string why_waiting(Task& task, client::Cluster& cluster, const client::Delivery& delivery) {
  const client::TopicPartition to = delivery.to();
  const std::optional<Error> refused = delivery.last_error();
  (void)cluster.refresh(task, {to.topic}, cluster.runtime().now() + kSilenceMax);
  if (std::string why = why_silent(cluster, to); !why.empty()) return why;
  if (refused) return fmt::format("{} is refusing records: {}", to.text(), refused->message);
  return fmt::format("{} has not acknowledged the records yet (see `taffrail cluster health`)",
                     to.text());
}

/// Reports why the oldest record is delayed, and again when the reason changes.
void report_delays(Task& task, Session& session, client::Cluster& cluster,
                   const Deliveries& deliveries) {
  std::string reported;
  std::optional<uint64_t> seen;
  while (session.runtime.sleep_for(task, kSilenceMax)) {
    const auto [delivery, number] = deliveries.oldest();
    const bool waits = delivery != nullptr && seen == number;
    seen = delivery == nullptr ? std::nullopt : std::optional(number);
    if (!waits) continue;
    const client::Delivery held_up = *delivery;  // The list may change during the wait.
    std::string why = why_waiting(task, cluster, held_up);
    if (task.cancelled() || held_up.settled() || why == reported) continue;
    (void)session.out.note(task, why + "; still trying");
    reported = std::move(why);
  }
}

Result<ExitCode> send_all(Task& task, Session& session, const Produce& options,
                          client::Cluster& cluster, client::Producer& producer,
                          RecordInput& input) {
  Deliveries deliveries;
  Scope watcher;
  session.runtime.spawn(watcher, "produce/waits",
                        [&](Task& t) { report_delays(t, session, cluster, deliveries); });
  const Result<> sent = send_input(task, options, producer, input, deliveries);
  watcher.cancel();
  watcher.join(task);
  if (!sent) {
    // However the input ended, wait for the records already sent.
    to_the_end(task, session.runtime, [&](Task& t) {
      const Instant limit = session.runtime.now() + 5_s;
      if (producer.flush(t, limit)) (void)deliveries.finish(t, limit);
    });
  }
  std::string summary =
      fmt::format("{} delivered to {}", count_of(deliveries.delivered(), "record"), options.topic);
  if (deliveries.outstanding() > 0)
    summary += fmt::format(", {} still in flight", deliveries.outstanding());
  if (!deliveries.all_well())
    summary += fmt::format(
        "; {}: {}. {}",
        deliveries.may_be_there() ? "not confirmed, but possibly written" : "not delivered",
        deliveries.failed_names(), input.where_it_stopped());
  to_the_end(task, session.runtime, [&](Task& t) {
    (void)session.out.note(t, summary);
    for (const std::string& note : input.notes()) (void)session.out.note(t, "note: " + note);
  });
  if (!deliveries.all_well()) return std::unexpected(*deliveries.first_failure());
  if (!sent) return std::unexpected(sent.error());
  return ExitCode::kOk;
}

Result<ExitCode> send_one(Task& task, Session& session, const Produce& options,
                          client::Cluster& cluster, client::Producer& producer,
                          client::Record record, Instant deadline) {
  const auto delivery =
      TRY(producer.send(task, options.topic, options.partition, std::move(record), 0, deadline));
  // The producer gives up at the deadline, and says why a moment later.
  const Instant given_up = deadline + 2_s;
  auto offset = delivery.wait(task, std::min(session.runtime.now() + kSilenceMax, given_up));
  if (!offset && !delivery.settled() && offset.error().code == Errc::kTimedOut) {
    (void)cluster.refresh(task, {options.topic}, session.runtime.now() + kSilenceMax);
    const std::string why = why_silent(cluster, delivery.to());
    TRY(session.out.note(
        task, why.empty() ? fmt::format("{} has not acknowledged the record yet; trying for {} s",
                                        delivery.to().text(), session.global.timeout_s)
                          : fmt::format("{}; trying for {} s", why, session.global.timeout_s)));
    offset = delivery.wait(task, given_up);
  }
  if (!offset) {
    const std::string why = why_silent(cluster, delivery.to());
    if (offset.error().code == Errc::kTimedOut && !why.empty())
      return fail(Errc::kTimedOut, fmt::format("{}; the record was not acknowledged within {} s",
                                               why, session.global.timeout_s));
    return std::unexpected(offset.error());
  }
  TRY(session.out.fields(task,
                         {{"topic", options.topic},
                          {"partition", int64_t{delivery.to().partition}},
                          {"offset", *offset == kNoOffset ? Value() : Value(offset->value)}}));
  return ExitCode::kOk;
}

Result<client::Record> line_pattern_of(const Produce& options) {
  client::Record record;
  record.key = options.key;
  for (const std::string& pair : options.headers) {
    const size_t at = pair.find('=');
    if (at == std::string::npos || at == 0)
      return fail(Errc::kInvalid, fmt::format("-H takes NAME=VALUE, not \"{}\"", pair));
    record.headers.push_back({pair.substr(0, at), pair.substr(at + 1)});
  }
  return record;
}

/// As milliseconds, the times that draw a note would lie before 1973 or after the year 5000.
Result<> note_unit_of_schedule(Task& task, Session& session, const client::Record& record) {
  for (const auto& [name, value] : record.headers) {
    const int64_t time = parse_number(value.value_or("")).value_or(0);
    const bool is_early = time < 100'000'000'000;
    if (name != queue::kDeliverAtHeader || time <= 0 || (!is_early && time < 100'000'000'000'000))
      continue;
    TRY(session.out.note(task,
                         fmt::format("note: {} counts milliseconds since 1970, so a queue {}", name,
                                     is_early ? "delivers this at once" : "never delivers this")));
  }
  return {};
}

/// Returns a note if the topic does not exist, because its name is then often mistyped.
Result<std::string> warning_of_new_topic(Task& task, client::Cluster& cluster,
                                         const std::string& name, Instant deadline) {
  const auto found = cluster.partition_count(task, name, deadline);
  if (found || found.error().code != Errc::kNotFound) return std::string();
  std::vector<std::string> names;
  for (const client::TopicView& topic : TRY(cluster.list_topics(task, deadline)))
    if (!topic.internal) names.push_back(topic.name);
  return fmt::format("note: topic {} does not exist yet, so the cluster is asked to create it{}",
                     name, did_you_mean(name, names));
}

/// Either the single record of the command line, or an input of records.
struct RecordSource {
  client::Record one;
  std::unique_ptr<RecordInput> input;
};

Result<RecordSource> source_of(Task& task, Session& session, const Produce& options,
                               client::Cluster& cluster, Instant deadline) {
  client::Record pattern = TRY(line_pattern_of(options));
  TRY(note_unit_of_schedule(task, session, pattern));
  const std::string warning = TRY(warning_of_new_topic(task, cluster, options.topic, deadline));
  if (!warning.empty()) TRY(session.out.note(task, warning));
  std::unique_ptr<RecordEncoder> encoder;
  if (options.encoding.is_on())
    encoder = TRY(make_record_encoder(task, session, cluster, options.encoding, options.topic));
  if (options.value || options.is_lone_tombstone()) {
    if (!options.tombstone || (options.value && !options.value->empty()))
      pattern.value = options.value;
    if (encoder) TRY(encoder->encode(pattern));
    return RecordSource{std::move(pattern), nullptr};
  }
  auto input = TRY(make_record_input(task, session, options, std::move(pattern), kRecordMax));
  if (encoder) input = encoded_input(std::move(input), std::move(encoder));
  if (options.files.empty() && options.rows.empty() && session.host.is_terminal(Stream::kInput))
    TRY(session.out.note(task, "type one record per line; press Ctrl-D to finish"));
  return RecordSource{{}, std::move(input)};
}

/// Returns how many records the open transaction has, once every one is delivered.
Result<uint64_t> fill_transaction(Task& task, Session& session, const Produce& options,
                                  client::TransactionalProducer& producer,
                                  const RecordSource& source) {
  if (!source.input) {
    const auto delivery = TRY(producer.send(task, options.topic, options.partition, source.one));
    TRY(delivery.wait(task));
    return 1;
  }
  Deliveries deliveries;
  const Result<> sent = send_input(task, options, producer, *source.input, deliveries);
  if (!deliveries.all_well()) return std::unexpected(*deliveries.first_failure());
  TRY(sent);
  for (const std::string& note : source.input->notes())
    TRY(session.out.note(task, "note: " + note));
  return deliveries.delivered();
}

/// A commit is answered before its markers are written. The next command of a script expects to
/// read the records, so this waits for them.
void await_markers(Task& task, client::Cluster& cluster, const std::string& id, Instant deadline) {
  while (cluster.runtime().now() < deadline) {
    const auto now = client::TxnAdmin(cluster).describe(task, id, deadline);
    if (!now || now->state != "PrepareCommit" || !cluster.runtime().sleep_for(task, 10_ms)) return;
  }
}

Result<ExitCode> send_transaction(Task& task, Session& session, const Produce& options,
                                  client::Cluster& cluster, client::TransactionalProducer& producer,
                                  const RecordSource& source) {
  const Duration timeout = session.timeout();
  if (const Result<> ready = producer.init(task, session.runtime.now() + timeout); !ready)
    return fail(ready.error(),
                ready.error().code == Errc::kTimedOut
                    ? "cannot begin the transaction; brokers may be down or not yet upgraded"
                    : "cannot begin the transaction");
  TRY(producer.begin());
  const Result<uint64_t> count = fill_transaction(task, session, options, producer, source);
  if (!count) {
    to_the_end(task, session.runtime, [&](Task& t) {
      // If this fails too, the coordinator aborts at the timeout.
      (void)producer.abort(t, session.runtime.now() + 5_s);
      (void)session.out.note(t, "nothing was committed");
    });
    if (count.error().code == Errc::kFenced)
      return fail(count.error(),
                  "--txn-timeout has passed, or another producer took over the transactional id");
    return std::unexpected(count.error());
  }
  const Instant deadline = session.runtime.now() + timeout;
  if (const Result<> done = producer.commit(task, deadline); !done) {
    if (refused_resource(done.error())) return std::unexpected(done.error());
    if (done.error().code == Errc::kInvalid || done.error().code == Errc::kRefused)
      return fail(Errc::kFenced,
                  "nothing was committed: --txn-timeout has passed, or another producer took over "
                  "the transactional id: " +
                      done.error().message);
    return fail(done.error(),
                "the commit was not confirmed; `taffrail txn show` reports its outcome");
  }
  await_markers(task, cluster, options.txn, deadline);
  TRY(session.out.note(
      task, fmt::format("{} committed to {}", count_of(*count, "record"), options.topic)));
  return ExitCode::kOk;
}

Result<ExitCode> produce_with(Task& task, Session& session, const Produce& options,
                              client::Cluster& cluster, const client::ProducerOptions& producing,
                              Instant deadline) {
  // Connecting first reports an unreachable cluster at once, not after the delivery timeout.
  const auto broker = TRY(cluster.connect_any(task, deadline));
  RecordSource source = TRY(source_of(task, session, options, cluster, deadline));
  if (!options.txn.empty()) {
    const bool has_version_2 = broker->version_of(protocol::ApiKey::kEndTxn).value_or(5) >= 5;
    client::TransactionalProducer producer(
        cluster, {.id = options.txn,
                  .timeout = Duration::from_ms(options.txn_timeout_s * 1000),
                  .version = static_cast<uint8_t>(has_version_2 ? 2 : 1),
                  .producer = producing});
    const auto code = send_transaction(task, session, options, cluster, producer, source);
    producer.close(task);
    return code;
  }
  client::Producer producer(cluster, producing);
  const Result<ExitCode> code =
      source.input
          ? send_all(task, session, options, cluster, producer, *source.input)
          : send_one(task, session, options, cluster, producer, std::move(source.one), deadline);
  producer.close(task);
  return code;
}

Result<ExitCode> produce(Task& task, Session& session, const Produce& options) {
  client::ProducerOptions producer_opts = TRY(producer_options(options));
  if (options.value || options.is_lone_tombstone()) {
    producer_opts.linger = {};
    producer_opts.delivery_timeout = session.timeout();
  }
  Needs needs = needs_on_topics(security::Operation::kWrite, {options.topic});
  if (!options.txn.empty()) needs = needs + needs_on_txn(security::Operation::kWrite, options.txn);
  return with_cluster(task, session, needs, [&](client::Cluster& cluster, Instant deadline) {
    const auto code = produce_with(task, session, options, cluster, producer_opts, deadline);
    if (code || code.error().code != Errc::kRefused) return code;
    const auto found = cluster.partition_count(task, options.topic, session.runtime.now() + 2_s);
    if (!found && found.error().code == Errc::kNotFound)
      needs = needs + needs_on_topics(security::Operation::kCreate, {options.topic});
    return code;
  });
}

}  // namespace

void add_produce(Subcommand root) {
  const Subcommand c =
      root.add("produce", "Write records from an argument, files or standard input");
  Produce& o = c.runs(&produce);
  c.option("TOPIC", o.topic, "The topic to write to").required().completes(kTopicNames);
  c.option("FILE", o.files, "Send each file as one record; - is standard input");
  c.option("-v,--value", o.value,
           "Send one record with this value (default: a record for each line of standard input)")
      .excludes("FILE");
  c.option("-k,--key", o.key, "The key of every record");
  c.option("-H,--header", o.headers, "Add the header NAME=VALUE to every record. May be repeated");
  c.option("-p,--partition", o.partition, "The partition to write to (default: chosen by the key)");
  c.option("-K,--key-separator", o.key_separator,
           "Split each line into key and value at this separator, such as : or \\t");
  c.option("-f,--format", o.format,
           "Format of the input, such as '%k %v\\n': %k key, %v value, %h headers (A=1,B=2), %p "
           "partition, %d time; %v{hex} and %v{base64} decode bytes")
      .excludes("--key-separator")
      .excludes("--value");
  c.option("-D,--delimiter", o.delimiter, "The text that ends each input record (default: \\n)")
      .excludes("--value");
  c.flag("-Z,--tombstone", o.tombstone,
         "Send empty values as null. With only -k, send one tombstone, which deletes that key");
  const Flag rows = c.option("--rows", o.rows,
                             "Send each row of this file as a record in JSON. It has JSON lines, a "
                             "JSON array, or CSV with a header; - is standard input")
                        .not_empty("the name is empty")
                        .completes(kFileNames);
  for (const char* other :
       {"FILE", "--value", "--key-separator", "--format", "--delimiter", "--tombstone"})
    rows.excludes(other);
  c.option("--key-field", o.row_options.key_field, "The field of each row that is its key")
      .not_empty("the name is empty")
      .needs("--rows")
      .excludes("--key");
  c.option("--text-field", o.row_options.text_fields,
           "A column of CSV that stays text, although it has only numbers. May be repeated")
      .needs("--rows");
  c.option("--acks", o.acks, "Acknowledgements to wait for: all, 1 (the leader) or 0 (none)")
      .shows_default()
      .completes("all 1 0");
  c.option("--codec", o.codec, "Compression: none, gzip, snappy, lz4 or zstd")
      .shows_default()
      .completes("none gzip snappy lz4 zstd");
  c.option("--txn", o.txn, "Write all records in one transaction, with this transactional id")
      .not_empty("the id is empty")
      .excludes("--acks");
  c.option("--txn-timeout", o.txn_timeout_s,
           "Time until brokers abort the transaction, in seconds or with a unit (5m)")
      .seconds()
      .needs("--txn")
      .shows_default();
  add_encode_flags(c, o.encoding);
  c.after_parsing([&o](Parsed&) -> Result<> {
    // With -Z, an empty line is a tombstone.
    o.skips_blank_lines = !o.encoding.value.schema.empty() && !o.tombstone;
    return {};
  });
}

}  // namespace taffrail::cli
