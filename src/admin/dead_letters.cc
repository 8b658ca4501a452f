#include "admin/dead_letters.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <set>
#include <span>

#include "admin/epoch_end.h"
#include "admin/inquiry.h"
#include "admin/scan.h"
#include "base/text/numbers.h"
#include "client/producer/transactional_producer.h"
#include "controller/commands.h"
#include "queue/headers.h"

namespace taffrail::admin {
namespace {

using client::ConsumedRecord;
using client::TopicPartition;

constexpr auto kOnlyCommitted = protocol::IsolationLevel::kReadCommitted;
constexpr size_t kRedriveLettersMax = 500;
constexpr size_t kRedriveBytesMax = 4 << 20;
/// A redrive that is killed holds the queue back for this long.
constexpr Duration kRedriveTimeout = 30_s;
/// How far a producer's clock may differ from its broker's.
constexpr int64_t kClockDifferenceMs = 1000;
/// A redrive goes on with the next of these if a copy is too large. Every consumer can read gzip.
constexpr std::array kRedriveCodecs{Codec::kNone, Codec::kGzip, Codec::kZstd};

constexpr const char* kProgressEpochHeader = "leader-epoch";

/// How far the letters of one partition are done.
struct LetterProgress {
  Offset next;
  int32_t epoch = -1;     ///< That of the letter before `next`. Version 0.4 did not store it.
  int64_t stored_ms = 0;  ///< By the clock of the redrive.
};

std::optional<int64_t> natural_number(std::string_view text) {
  const std::optional<int64_t> number = parse_number(text);
  return number >= 0 ? number : std::nullopt;
}

std::string progress_key(const DeadLetters& letters, const TopicId& topic, int32_t partition) {
  return fmt::format("{} {} {}", topic.text(), partition, letters.group);
}

int32_t epoch_of_progress(const ConsumedRecord& record) {
  for (const client::Header& h : record.headers)
    if (h.key == kProgressEpochHeader)
      return static_cast<int32_t>(
          std::min<int64_t>(natural_number(h.value.value_or("")).value_or(-1), INT32_MAX));
  return -1;
}

// A log that has lost its end gives the lost offsets to new letters, which have a higher epoch.
// Progress without an epoch gets that of the last letter which is older than it.
Result<Offset> first_pending_letter(Task& task, client::Cluster& cluster, const TopicPartition& at,
                                    LetterProgress done, Duration timeout) {
  const auto deadline = [&] { return cluster.runtime().now() + timeout; };
  if (done.epoch < 0) {
    const int64_t after_ms =
        std::clamp<int64_t>(done.stored_ms, 0, INT64_MAX / 2) + kClockDifferenceMs;
    const Offset newer = TRY(client::Admin(cluster).find_offset(task, at, after_ms, deadline()));
    if (newer == kNoOffset || newer >= done.next) return done.next;
    const auto older = TRY(record_at(task, cluster, at, newer - 1, timeout));
    if (!older) return newer;
    done.epoch = older->leader_epoch;
  }
  const Offset end = TRY(end_of_epoch(task, cluster, at, done.epoch, deadline()));
  return end == kNoOffset ? done.next : std::min(done.next, end);
}

// The offsets of the letters that exist now. With `progress_end`, the ranges begin where the
// records of the progress topic below that offset say.
Result<ScanRanges> letter_ranges(Task& task, client::Cluster& cluster, const DeadLetters& letters,
                                 const client::TopicView& topic, Offset progress_end) {
  client::Admin admin(cluster, kOnlyCommitted);
  ScanRanges ranges;
  std::map<std::string, LetterProgress> by_key;
  for (const client::PartitionView& p : topic.partitions) {
    const TopicPartition at{topic.name, p.index};
    ranges[at] = TRY(admin.offsets(task, at, cluster.runtime().now() + letters.timeout));
    by_key[progress_key(letters, topic.id, p.index)] = {ranges[at].begin};
  }
  TRY(scan(task, cluster, {{{letters.progress_topic(), 0}, {Offset(0), progress_end}}},
           kOnlyCommitted, letters.timeout,
           [&](Task&, const TopicPartition& at, ConsumedRecord& record) -> Result<ScanStep> {
             const auto progress = by_key.find(record.key.value_or(""));
             if (progress == by_key.end()) return ScanStep::kGoOn;
             const auto next = natural_number(record.value.value_or(""));
             if (!next)
               return fail(Errc::kInvalid, fmt::format("the value at offset {} of {} is no offset",
                                                       record.offset.value, at.text()));
             progress->second = {Offset(*next), epoch_of_progress(record), record.timestamp_ms};
             return ScanStep::kGoOn;
           }));
  for (auto& [at, range] : ranges) {
    const LetterProgress done = by_key.at(progress_key(letters, topic.id, at.partition));
    if (done.next <= range.begin) continue;
    const Offset first = TRY(first_pending_letter(task, cluster, at, done, letters.timeout));
    range.begin = std::max(range.begin, first);
  }
  return ranges;
}

// Whether a topic has refused a batch for its size or its content.
bool refuses_a_record(const Error& error) {
  // A topic with conditional appends refuses every copy with the same code.
  return error.code == Errc::kTooLarge ||
         (client::kafka_code(error) == protocol::ErrorCode::kInvalidRecord &&
          error.cause != Cause::kTransactionsRefused);
}

class Redrive {
 public:
  Redrive(client::Cluster& cluster, const DeadLetters& letters, const RedriveOptions& options,
          RedriveCounts& counts, Codec codec)
      : cluster_(cluster),
        letters_(letters),
        options_(options),
        counts_(counts),
        codec_(codec),
        producer_(cluster, {.id = letters.transactional_id(),
                            .timeout = kRedriveTimeout,
                            .producer = {.codec = codec, .linger = 1_ms, .create_topics = false}}) {
  }

  Result<> run(Task& task) {
    topic_ = TRY(cluster_.topic(task, letters_.topic, deadline()));
    TRY(prepare_progress_topic(task));
    TRY(producer_.init(task, deadline()));
    const Offset start =
        TRY(transact(task, {{{letters_.progress_topic(), 0}, {"start " + letters_.group, ""}}}));
    TRY(scan(task, cluster_, TRY(letter_ranges(task, cluster_, letters_, topic_, start)),
             kOnlyCommitted, letters_.timeout,
             [this](Task& t, const TopicPartition& at, ConsumedRecord& record) {
               return take(t, at, record);
             }));
    return commit(task);
  }

  // An open transaction would hold the queue back until its timeout.
  void close(Task& task) {
    if (producer_.in_transaction()) (void)producer_.abort(task, cluster_.runtime().now() + 2_s);
    producer_.close(task);
  }

 private:
  using Outgoing = std::pair<TopicPartition, client::Record>;
  /// The offsets after the letters that are done, by partition of the dead-letter topic.
  using Positions = std::map<int32_t, LetterProgress>;
  struct Copy {
    int32_t partition;  ///< Its letter's.
    Offset offset;      ///< Its letter's.
    int32_t epoch;      ///< Its letter's.
    Outgoing outgoing;
  };

  uint64_t taken() const { return static_cast<uint64_t>(counts_.redriven) + copies_.size(); }
  Instant deadline() const { return cluster_.runtime().now() + letters_.timeout; }

  Result<> prepare_progress_topic(Task& task) {
    const std::string name = letters_.progress_topic();
    client::Admin admin(cluster_);
    auto configs = admin.describe_topic(task, name, deadline());
    if (!configs && configs.error().code == Errc::kNotFound) {
      client::NewTopic topic{.name = name, .partitions = 1};
      topic.configs["cleanup.policy"] = "compact";
      if (const client::PartitionView* first = topic_.find(0))
        topic.replication_factor = static_cast<int16_t>(first->replicas.size());
      const auto made = admin.create_topic(task, topic, deadline());
      if (!made && made.error().code != Errc::kExists) return std::unexpected(made.error());
      TRY(await_topic(task, cluster_, name, deadline()));
      if (made) return {};
      configs = admin.describe_topic(task, name, deadline());
    }
    for (const client::ConfigEntry& config : TRY(configs))
      if (config.name == "cleanup.policy" && config.value == "compact") return {};
    return fail(Errc::kInvalid,
                fmt::format("topic {} must have cleanup.policy=compact, or else it could forget "
                            "which dead letters were sent back",
                            name));
  }

  Result<ScanStep> take(Task& task, const TopicPartition& at, const ConsumedRecord& record) {
    if (stopped_.contains(at.partition)) return ScanStep::kEndPartition;
    if (std::optional<DeadLetter> letter = dead_letter_in(at, record, letters_.group)) {
      const std::string why_not = TRY(complete(task, *letter));
      if (why_not.empty())
        add_copy(*std::move(letter), record.leader_epoch);
      else if (!passes_over(at.partition, record.offset, why_not))
        return ScanStep::kEndPartition;
    }
    positions_[at.partition] = {record.offset + 1, record.leader_epoch};
    if (copies_.size() >= kRedriveLettersMax || bytes_ >= kRedriveBytesMax ||
        taken() >= options_.count_max)
      TRY(commit(task));
    const bool stops = options_.stop != nullptr && options_.stop->is_set();
    return stops || taken() >= options_.count_max ? ScanStep::kEnd : ScanStep::kGoOn;
  }

  // Counts a refused letter. Returns whether the later letters of its partition are sent back.
  bool passes_over(int32_t partition, Offset offset, std::string_view why) {
    if (options_.skips_refused)
      ++skipped_;
    else
      counts_.refusals.push_back(fmt::format("the dead letter at offset {} of {} {}", offset.value,
                                             TopicPartition{topic_.name, partition}.text(), why));
    return options_.skips_refused;
  }

  void add_copy(DeadLetter letter, int32_t epoch) {
    client::Record& copy = letter.copy;
    std::erase_if(copy.headers, [](const client::Header& h) {
      return h.key == queue::kGroupHeader || h.key == queue::kRedriveHeader;
    });
    copy.headers.push_back({std::string(queue::kGroupHeader), letters_.group});
    bytes_ += (copy.key ? copy.key->size() : 0) + (copy.value ? copy.value->size() : 0);
    for (const client::Header& h : copy.headers)
      bytes_ += h.key.size() + (h.value ? h.value->size() : 0);
    copies_.push_back(
        {letter.at.partition, letter.offset, epoch, {std::move(letter.source), std::move(copy)}});
  }

  // A refused letter may be skipped for good, so one broker that has missed the growth of a topic
  // must not decide. All letters are older than the first question, so that is asked once.
  Result<bool> partition_exists(Task& task, const TopicPartition& source) {
    if (source.partition < TRY(cluster_.partition_count(task, source.topic, deadline())))
      return true;
    if (!most_partitions_.contains(source.topic)) {
      const int64_t reported = most_partitions(task, cluster_, source.topic, deadline());
      TRY(cluster_.refresh(task, {source.topic}, deadline()));
      const int64_t refreshed = TRY(cluster_.partition_count(task, source.topic, deadline()));
      most_partitions_[source.topic] = std::max(reported, refreshed);
    }
    return source.partition < most_partitions_[source.topic];
  }

  // Brokers leave the topics that the caller may not describe out of the group's queues. The
  // letters of such a topic may be good, so they must not be refused.
  Result<> check_not_hidden(Task& task, const std::string& name) {
    if (name == last_visible_ || bad_topic_name(name)) return {};
    const auto topic = cluster_.topic(task, name, deadline());
    if (!topic && topic.error().code == Errc::kRefused)
      return fail(Errc::kRefused,
                  fmt::format("a dead letter names topic {}; the redrive needs Describe on that "
                              "topic to tell whether the queue reads it",
                              name));
    if (!topic && topic.error().code != Errc::kNotFound) return std::unexpected(topic.error());
    last_visible_ = name;
    return {};
  }

  // Makes `letter.copy` the whole record. Returns why the letter is refused, or an empty text.
  Result<std::string> complete(Task& task, DeadLetter& letter) {
    const TopicPartition& source = letter.source;
    if (std::ranges::count(options_.sources, source.topic) == 0) {
      TRY(check_not_hidden(task, source.topic));
      return fmt::format("names topic {}, in which the group has no queue", source.topic);
    }
    if (!TRY(partition_exists(task, source)))
      return fmt::format("names partition {}, which does not exist", source.text());
    if (letter.is_complete) return "";
    const Offset offset = letter.source_offset;
    auto found = TRY(record_at(task, cluster_, source, offset, letters_.timeout));
    const std::string lacks =
        fmt::format("has no copy of the value, and offset {} of {}", offset.value, source.text());
    if (!found) return lacks + " has been deleted";
    // A letter names its topic only by name, and the topic may have been created again.
    if (std::max<int64_t>(found->timestamp_ms, 0) - kClockDifferenceMs > letter.timestamp_ms ||
        (letter.copy.key && letter.copy.key != found->key))
      return lacks + " holds a record with another key, or one that is newer than the letter";
    letter.copy = {std::move(found->key), std::move(found->value), std::move(found->headers)};
    return "";
  }

  Result<> commit(Task& task) {
    if (positions_.empty()) return {};
    const std::vector<Copy> copies = std::exchange(copies_, {});
    Positions positions = std::exchange(positions_, {});
    bytes_ = 0;
    if (TRY(commit_copies(task, copies, positions))) {
      // One letter must not hold back the others, so each gets a transaction of its own.
      for (const Copy& copy : copies) {
        if (stopped_.contains(copy.partition)) continue;
        const auto refusal = TRY(commit_copies(
            task, {&copy, 1}, {{copy.partition, LetterProgress{copy.offset + 1, copy.epoch}}}));
        if (!refusal || passes_over(copy.partition, copy.offset,
                                    fmt::format("is refused by topic {}: {}",
                                                copy.outgoing.first.topic, refusal->message)))
          continue;
        stopped_.insert(copy.partition);
        positions.erase(copy.partition);
      }
      if (!positions.empty()) TRY(commit_copies(task, {}, positions));
    }
    counts_.skipped += std::exchange(skipped_, 0);
    return {};
  }

  // If a topic refuses one of the copies, commits nothing and returns the refusal.
  Result<std::optional<Error>> commit_copies(Task& task, std::span<const Copy> copies,
                                             const Positions& positions) {
    std::vector<Outgoing> records;
    for (const Copy& copy : copies) {
      records.push_back(copy.outgoing);
      // The producer id can change between two transactions.
      records.back().second.headers.push_back(
          {std::string(queue::kRedriveHeader), std::to_string(producer_.producer_id().value)});
    }
    for (const auto& [partition, done] : positions) {
      records.push_back(
          {{letters_.progress_topic(), 0},
           {progress_key(letters_, topic_.id, partition), std::to_string(done.next.value)}});
      records.back().second.headers.push_back({kProgressEpochHeader, std::to_string(done.epoch)});
    }
    const Result<Offset> sent = transact(task, std::move(records));
    if (sent) {
      counts_.redriven += std::ssize(copies);
      return std::optional<Error>();
    }
    if (copies.empty() || !refuses_a_record(sent.error())) return std::unexpected(sent.error());
    TRY(producer_.abort(task, deadline()));
    if (sent.error().code == Errc::kTooLarge && codec_ != kRedriveCodecs.back())
      return std::unexpected(sent.error());
    return std::optional(sent.error());
  }

  // Commits `records` as one transaction, and returns the offset of the last one.
  Result<Offset> transact(Task& task, std::vector<Outgoing> records) {
    TRY(producer_.begin());
    const Instant by = deadline();
    std::vector<client::Delivery> deliveries;
    for (auto& [to, record] : records)
      deliveries.push_back(
          TRY(producer_.send(task, to.topic, to.partition, std::move(record), 0, by)));
    Offset last = kNoOffset;
    for (const client::Delivery& delivery : deliveries) last = TRY(delivery.wait(task, by));
    TRY(producer_.commit(task, deadline()));
    if (last == kNoOffset) return fail(Errc::kUnavailable, "the broker has reported no offset");
    return last;
  }

  client::Cluster& cluster_;
  const DeadLetters& letters_;
  const RedriveOptions& options_;
  RedriveCounts& counts_;
  const Codec codec_;
  client::TransactionalProducer producer_;
  client::TopicView topic_;
  std::set<int32_t> stopped_;  ///< The partitions with a letter whose copy a topic has refused.
  std::map<std::string, int64_t> most_partitions_;
  std::string last_visible_;  ///< The last topic that has passed check_not_hidden().
  // The next transaction.
  std::vector<Copy> copies_;
  Positions positions_;
  size_t bytes_ = 0;
  int64_t skipped_ = 0;
};

bool is_taken_over(const Error& error) {
  return protocol::fences_producer(client::kafka_code(error));
}

}  // namespace

std::optional<DeadLetter> dead_letter_in(const TopicPartition& at, const ConsumedRecord& record,
                                         std::string_view group) {
  DeadLetter letter{at, record.offset, record.timestamp_ms, {}, kNoOffset};
  std::map<std::string_view, std::string_view> said;
  for (const client::Header& h : record.headers) {
    if (h.key.starts_with(queue::kDeadLetterPrefix) || h.key == queue::kOmittedHeader)
      said[h.key] = h.value ? std::string_view(*h.value) : "";
    else
      letter.copy.headers.push_back(h);
  }
  const auto partition = natural_number(said[queue::kDeadPartitionHeader]);
  const auto offset = natural_number(said[queue::kDeadOffsetHeader]);
  if (said[queue::kDeadGroupHeader] != group || !partition || *partition > INT32_MAX || !offset)
    return std::nullopt;
  letter.source = {std::string(said[queue::kDeadTopicHeader]), static_cast<int32_t>(*partition)};
  letter.source_offset = Offset(*offset);
  letter.deliveries = natural_number(said[queue::kDeadDeliveriesHeader]);
  letter.reason = said[queue::kDeadMessageHeader];
  letter.copy.key = record.key;
  letter.copy.value = record.value;
  // A letter for which copying was off looks like that of a record without any content.
  letter.is_complete = !said.contains(queue::kOmittedHeader) &&
                       (record.key || record.value || !letter.copy.headers.empty());
  return letter;
}

Result<> list_dead_letters(Task& task, client::Cluster& cluster, const DeadLetters& letters,
                           bool includes_redriven,
                           const std::function<Result<bool>(Task&, const DeadLetter&)>& visit) {
  const Instant deadline = cluster.runtime().now() + letters.timeout;
  const client::TopicView topic = TRY(cluster.topic(task, letters.topic, deadline));
  Offset progress_end(0);
  const auto progress = cluster.topic(task, letters.progress_topic(), deadline);
  if (!progress && progress.error().code != Errc::kNotFound)
    return std::unexpected(progress.error());
  client::Admin admin(cluster, kOnlyCommitted);
  if (progress) progress_end = TRY(admin.offsets(task, {progress->name, 0}, deadline)).end;
  const ScanRanges pending = TRY(letter_ranges(task, cluster, letters, topic, progress_end));
  return scan(
      task, cluster,
      includes_redriven ? TRY(letter_ranges(task, cluster, letters, topic, Offset(0))) : pending,
      kOnlyCommitted, letters.timeout,
      [&](Task& t, const TopicPartition& at, ConsumedRecord& record) -> Result<ScanStep> {
        auto letter = dead_letter_in(at, record, letters.group);
        if (letter) letter->is_pending = record.offset >= pending.at(at).begin;
        return !letter || TRY(visit(t, *letter)) ? ScanStep::kGoOn : ScanStep::kEnd;
      });
}

Result<> redrive(Task& task, client::Cluster& cluster, const DeadLetters& letters,
                 const RedriveOptions& options, RedriveCounts& counts) {
  Result<> done;
  for (const Codec codec : kRedriveCodecs) {
    // By rule 3, each pass reads the progress anew, and so meets the same refusals.
    counts.refusals.clear();
    Redrive pass(cluster, letters, options, counts, codec);
    done = pass.run(task);
    pass.close(task);
    if (done || done.error().code != Errc::kTooLarge) break;
  }
  if (done || !is_taken_over(done.error())) return done;
  return fail(
      Errc::kFenced,
      fmt::format("another redrive of queue {} has taken over, or a transaction took longer "
                  "than {} s",
                  letters.group, kRedriveTimeout.ms() / 1000));
}

}  // namespace taffrail::admin
