// taffrail queue take NAME: joins a queue as a worker, and prints its records. A record is
// acknowledged only after it has been written, so a failure repeats records and loses none.
#include <fmt/core.h>

#include "base/text/quantity.h"
#include "base/text/strings.h"
#include "cli/access/refusals.h"
#include "cli/node/until_stopped.h"
#include "cli/queue/queue.h"
#include "cli/records/record_format.h"
#include "cli/schema/record_coding.h"
#include "client/share/consumer.h"

namespace taffrail::cli {
namespace {

struct QueueTake {
  std::string name;
  uint64_t count = 0;  ///< 0: no limit.
  int64_t idle_s = 0;  ///< 0: no limit.
  bool releases = false;
  std::string delay_text;
  std::optional<Duration> delay;
  bool rejects = false;
  std::string format;  ///< See record_format.h. Empty: a value on each line.
  DecodeOptions decoding;
};

class Taker {
 public:
  /// `format` is absent for JSON.
  Taker(Session& session, client::Cluster& cluster, const QueueTake& options,
        std::vector<std::string> topics, std::optional<RecordFormat> format)
      : session_(session),
        options_(options),
        format_(std::move(format)),
        is_terminal_(session.host.is_terminal(Stream::kOutput)),
        consumer_(cluster, {.group = options.name,
                            .topics = std::move(topics),
                            .limit = client::ShareLimit::kTotal}) {
    if (options.decoding.always || is_terminal_)
      decoder_ =
          make_record_decoder(session, cluster, options.decoding, format_ ? &*format_ : nullptr);
  }

  Result<> run(Task& task) {
    // A slow reader keeps this many records from the other workers.
    constexpr uint64_t kRecordsPerPoll = 100;
    Runtime& runtime = session_.runtime;
    if (options_.delay) TRY(consumer_.check_delay(task, *options_.delay, session_.deadline()));
    // A released record would come back at once and use up its attempts, so all records are held
    // until the end, which must come before their locks do.
    const int64_t idle_s = options_.idle_s == 0 && options_.releases ? 1 : options_.idle_s;
    const Instant joined_by = session_.deadline();
    std::optional<Instant> active_at;
    for (uint64_t left = options_.count == 0 ? UINT64_MAX : options_.count;
         left > 0 && !session_.stop.is_set();) {
      const auto limit = static_cast<int32_t>(std::min(left, kRecordsPerPoll));
      const auto polled = TRY(consumer_.poll(task, limit, runtime.now() + 300_ms));
      if (!polled.empty()) TRY(finish_all(task, polled));
      for (const client::SharedRecords& part : polled)
        left -= std::min<uint64_t>(left, part.records.size());
      TRY(confirm(task));
      if (!polled.empty() || (!active_at && !consumer_.assignment().empty()))
        active_at = runtime.now();
      if (idle_s == 0) continue;
      if (!active_at && runtime.now() >= joined_by)
        return fail(Errc::kTimedOut, fmt::format("queue {} assigned no partition", options_.name));
      was_idle_ = active_at && runtime.now() >= *active_at + Duration::from_ms(idle_s * 1000);
      if (was_idle_) break;
      if (held_since_ && runtime.now() >= *held_since_ + consumer_.lock_duration() / 2) break;
    }
    return {};
  }

  /// Also after an error. Ending the sessions releases the records that were not written.
  Result<> close(Task& task) {
    for (const client::SharedRecords& part : held_) {
      if (!options_.delay) {
        (void)consumer_.acknowledge(part, client::AcknowledgeType::kRelease);
        continue;
      }
      Result<> noted;
      for (auto record = part.records.begin(); noted && record != part.records.end(); ++record)
        noted = consumer_.release(task, part, record->offset, *options_.delay, session_.deadline());
      if (!noted) (void)warn(task, part.from, noted.error());
    }
    // A release in the request that closes a session may cost no attempt, and skip the back-off.
    const Result<> released = held_.empty() ? Result<>() : confirm(task);
    const Result<> left = consumer_.leave(task, session_.runtime.now() + 3_s);
    consumer_.close(task);
    TRY(released);
    return left;
  }

  size_t assigned() const { return consumer_.assignment().size(); }
  /// Whether run() has ended because no record came.
  bool was_idle() const { return was_idle_; }
  bool has_unconfirmed() const { return has_unconfirmed_; }

 private:
  // One write to a full pipe can outlast a lock, so another fiber renews the locks meanwhile.
  Result<> finish_all(Task& task, const std::vector<client::SharedRecords>& parts) {
    Scope scope;
    session_.runtime.spawn(scope, "cli/renew-locks", [this](Task& t) {
      while (session_.runtime.sleep_for(t, std::max(consumer_.lock_duration() / 4, 100_ms))) {
        consumer_.renew_all();
        if (!confirm(t)) return;
      }
    });
    Result<> done;
    for (auto part = parts.begin(); done && part != parts.end(); ++part) done = finish(task, *part);
    scope.cancel();
    scope.join(task);
    return done;
  }

  Result<> finish(Task& task, const client::SharedRecords& part) {
    using client::AcknowledgeType;
    // Each record is written by itself, because a failed write does not say how much got through.
    for (size_t i = 0; i < part.records.size(); ++i) {
      const Result<> written = session_.out.raw(task, TRY(text_of_record(task, part, i)));
      if (!written)
        session_.out.suggest(
            "repair the output first, because each record that was fetched and not written may "
            "have used up an attempt");
      TRY(written);
      if (options_.releases) continue;
      const Result<> noted = consumer_.acknowledge(
          part, part.records[i].offset,
          options_.rejects ? AcknowledgeType::kReject : AcknowledgeType::kAccept);
      // The later records of this part have lost their locks too.
      if (!noted) return warn(task, part.from, noted.error());
    }
    if (!options_.releases) return {};
    held_.push_back(part);
    if (!held_since_) held_since_ = session_.runtime.now();
    return {};
  }

  Result<> confirm(Task& task) {
    for (const auto& [at, result] : TRY(consumer_.commit(task, session_.deadline())))
      if (!result) TRY(warn(task, at, result.error()));
    return {};
  }

  Result<> warn(Task& task, const client::TopicPartition& at, const Error& error) {
    has_unconfirmed_ = true;
    return session_.out.note(
        task, printable(fmt::format("warning: printed records of {} may be delivered again: {}",
                                    at.text(), error.text())));
  }

  Result<std::string> text_of_record(Task& task, const client::SharedRecords& part, size_t index) {
    const client::ConsumedRecord& record = part.records[index];
    const DecodedRecord decoded =
        decoder_ == nullptr ? DecodedRecord() : TRY(decoder_->decode(task, part.from, record));
    if (!format_) {
      std::string line = record_as_json(part.from, record, decoded);
      line.insert(1, fmt::format(R"("delivery_count":{},)", part.delivery_counts[index]));
      return line;
    }
    std::string text;
    print_record(*format_, part.from, record, decoded, session_.host, is_terminal_, text);
    return text;
  }

  Session& session_;
  const QueueTake& options_;
  const std::optional<RecordFormat> format_;
  const bool is_terminal_;
  client::ShareConsumer consumer_;
  std::unique_ptr<RecordDecoder> decoder_;
  std::vector<client::SharedRecords> held_;  ///< With --release.
  std::optional<Instant> held_since_;
  bool has_unconfirmed_ = false;
  bool was_idle_ = false;
};

Result<ExitCode> queue_take(Task& task, Session& session, const QueueTake& options) {
  std::optional<RecordFormat> format;
  if (!options.format.empty() || !session.out.json())
    format = TRY(parse_record_format(options.format.empty() ? "%v\\n" : options.format));
  Needs needs = needs_on_groups(security::Operation::kRead, {options.name});
  return with_cluster(
      task, session, needs, [&](client::Cluster& cluster, Instant) -> Result<ExitCode> {
        std::optional<Taker> taker;
        const auto take = [&](Task& t) -> Result<> {
          const admin::QueueReport queue = TRY(find_queue(t, session, cluster, options.name));
          if (options.rejects && !queue.configs) {
            needs = needs + needs_on_groups(security::Operation::kDescribeConfigs, {options.name});
            return fail(queue.configs.error(),
                        "--reject cannot check that the queue keeps dead letters");
          }
          if (options.rejects && queue.dead_letter_topic().empty()) {
            session.out.suggest(
                queue_command("alter", options.name, "--dead-letters dlq." + options.name) +
                " turns them on");
            return fail(Errc::kInvalid,
                        fmt::format("queue {} keeps no dead letters, so --reject would discard "
                                    "its records",
                                    options.name));
          }
          const std::vector<std::string> topics = TRY(lasting_topics(session, queue));
          if (topics.empty()) {
            session.out.suggest(queue_command("seek", options.name, "--topic TOPIC --to start") +
                                " adds a topic");
            return fail(
                Errc::kInvalid,
                fmt::format(
                    "queue {} has no topics; they were deleted or removed, or you may not see them",
                    options.name));
          }
          needs = needs + needs_on_topics(security::Operation::kRead, topics);
          TRY(taker.emplace(session, cluster, options, topics, format).run(t));
          if (!taker->was_idle() || taker->assigned() >= queue.partitions.size()) return {};
          return session.out.note(
              t,
              fmt::format("note: this command was assigned {} of {}; other members have the rest",
                          taker->assigned(), count_of(queue.partitions.size(), "partition")));
        };
        const Result<> taken = until_stopped(task, session, take, [&] {
          return taker && taker->assigned() > 0 ? std::string()
                                                : "waiting for the queue to assign partitions";
        });
        const Result<> left = taker ? taker->close(task) : Result<>();
        TRY(taken);
        if (!left) return fail(left.error(), "the queue was not left in order");
        return taker && taker->has_unconfirmed() ? ExitCode::kFailed : ExitCode::kOk;
      });
}

}  // namespace

void add_queue_take(Subcommand queue) {
  const Subcommand c =
      queue.add("take", "Print a queue's records, and accept each once it is written");
  QueueTake& o = c.runs(&queue_take);
  add_queue_name(c, o.name);
  c.option("-n,--count", o.count, "Stop after this many records; 0 means no limit").shows_default();
  c.option("--idle", o.idle_s,
           "Stop when no record has arrived for this long, in seconds or with a unit (5m)")
      .seconds();
  c.flag("--release", o.releases,
         "Give the records back at the end. This uses up one attempt of each. Needs --count "
         "(default --idle: 1)");
  c.option("--delay", o.delay_text,
           "Keep released records back for this long (30s, 2h), in place of the queue's back-off")
      .not_empty("--delay needs a time, such as 30s")
      .needs("--release");
  c.flag("--reject", o.rejects, "Reject the records, which makes them dead letters. Needs --count")
      .excludes("--release");
  c.option("-f,--format", o.format,
           "Format of each record, such as '%k %v\\n': " + std::string(kFormatWords));
  add_decode_flags(c, o.decoding);
  c.after_parsing([&o](Parsed& parsed) -> Result<> {
    // After Ctrl-C the member still has to acknowledge what it has written.
    parsed.invocation.winds_down = true;
    if ((o.releases || o.rejects) && o.count == 0)
      return fail(Errc::kInvalid, "--release and --reject need --count");
    if (o.delay_text.empty()) return {};
    const Result<int64_t> delay_ms = parse_quantity(o.delay_text, BaseUnit::kMilliseconds);
    if (!delay_ms || *delay_ms > client::kReleaseDelayMax.ms())
      return fail(Errc::kInvalid, "--delay needs a time with a unit, from 0ms to 7d");
    o.delay = Duration::from_ms(*delay_ms);
    return {};
  });
}

}  // namespace taffrail::cli
