// The dead letters of a queue. A dying record is finished only when its letter is committed (I-Q5),
// however long that takes, so a failover or a lost response may double a letter. The record may be
// deleted or compacted meanwhile; its letter then has no copy, and says so.
//
// A record whose copy the topic cannot take stays dying, and so keeps its place in the log. Letters
// go on behind it, from LedQueue::letters_from. That pass ends as a failure, and after the pause
// the next one begins with the oldest record.
#include <fmt/core.h>

#include <algorithm>

#include "partition/queues/queue_leader.h"
#include "queue/dead_letters.h"
#include "queue/headers.h"

namespace taffrail {
namespace {

const NoteKind kNoteSendLetters("queue.send_letters");
const NoteKind kNoteLettersFailed("queue.letters_failed");
const NoteKind kNoteNoLetters("queue.no_letters");

constexpr Duration kLetterPauseMin = 100_ms;
constexpr Duration kLetterPauseMax = 5_s;

// The dying records from `from` on, as many as one batch can take.
std::vector<queue::Outcome> next_dying(const queue::Queue& queue, Offset from) {
  std::vector<queue::Outcome> dying;
  queue::Span rest{from, queue::kOffsetLimit};
  for (int64_t left = queue::DeadLetterBatch::kLettersMax; left > 0;) {
    auto range = queue.dying.first_in(rest);
    if (!range) break;
    range->span.end = range->span.first + std::min(left, range->span.size());
    dying.push_back({range->span, range->value});
    left -= range->span.size();
    rest.first = range->span.end;
  }
  return dying;
}

// Adds letters for the dying records in order, until all have one or the batch is full.
class LetterWriter {
 public:
  LetterWriter(PartitionState& partition, std::span<const queue::Outcome> dying,
               queue::DeadLetterBatch& letters)
      : p_(partition), rest_(dying), next_(dying.front().span.first), letters_(letters) {}

  /// Adds letters without a copy for the records below `end`.
  void add_below(Offset end, std::string_view omitted) {
    while (!rest_.empty() && next_ < end) step(letters_.add(next_, rest_.front().status, omitted));
  }

  /// Errors: kIo if the log cannot be read, kCancelled.
  Result<> add_copies(Task& task) {
    while (!rest_.empty()) {
      const ReadView view = p_.owner.view();
      if (next_ < view.log_start) {
        add_below(view.log_start, queue::kOmittedDeleted);
        continue;
      }
      const auto batches = p_.owner.read(task, next_, view, 1, /*at_least_one=*/true);
      if (!batches && next_ < p_.log_start.visible()) continue;
      const Result<BatchView> batch =
          batches && !batches->empty() ? BatchView::parse(batches->front()) : fail(Errc::kIo);
      if (!batch || batch->next_offset() <= next_)
        return fail(Errc::kIo, fmt::format("this broker could not read offset {}", next_.value));
      const Result<> copied =
          p_.unpack(task, p_.topic_name, *batch,
                    [&](const CodecLimits& limits) { return copy_from(*batch, limits); });
      if (task.cancelled()) return fail(Errc::kCancelled);
      if (!copied && copied.error().code == Errc::kTooLarge) {
        obstacle_ = copied.error().cause == Cause::kMemoryLimit
                        ? "raise the broker's limits.decompressed_bytes"
                        : fmt::format(
                              "raise max.message.bytes of topic {} above the decompressed size of "
                              "its batch",
                              p_.topic_name);
        break;
      }
      add_below(batch->next_offset(), copied ? queue::kOmittedDeleted : queue::kOmittedUnreadable);
    }
    return {};
  }

  /// The remedy if the next record is too large to be read; otherwise empty.
  const std::string& obstacle() const { return obstacle_; }

 private:
  void step(queue::DeadLetterBatch::Fit fit) {
    if (fit != queue::DeadLetterBatch::Fit::kAdded) return void(rest_ = {});
    if (++next_ < rest_.front().span.end) return;
    rest_ = rest_.subspan(1);
    if (!rest_.empty()) next_ = rest_.front().span.first;
  }

  // A second call for a batch goes on after the last record that was copied.
  Result<> copy_from(const BatchView& batch, const CodecLimits& limits) {
    RecordWalk records = TRY(RecordWalk::open(batch, limits));
    while (!rest_.empty() && next_ < batch.next_offset()) {
      const std::optional<RecordView> record = TRY(records.next());
      if (!record) break;
      add_below(record->offset, queue::kOmittedDeleted);
      if (rest_.empty() || record->offset != next_) continue;
      if (record->is_value_cut)
        return std::unexpected(Error{Errc::kTooLarge, "", Cause::kMemoryLimit});
      step(letters_.add_copy(*record, rest_.front().status));
    }
    return {};
  }

  PartitionState& p_;
  std::span<const queue::Outcome> rest_;
  Offset next_;
  queue::DeadLetterBatch& letters_;
  std::string obstacle_;
};

void pass_over_letter(LedQueue& led, Offset offset, std::string_view remedy) {
  if (led.letters_from == Offset(0))
    led.letters_error =
        fmt::format("the large record at offset {} has no letter yet, and others pass it; {}",
                    offset.value, remedy);
  led.letters_from = offset + 1;
}

void about_dying(Note& note, const PartitionState& s, const LedQueue& led, queue::Span span) {
  note.about(subject::group(led.group))
      .about(subject::offsets(s.key.text(), span.first.value, span.end.value - 1));
}

}  // namespace

void QueueLeader::begin_letters(const Led& led, Instant now) {
  if (led->writes_letters) return;
  if (led->decider.queue().dying.empty()) {
    led->letters_from = Offset(0);
    return led->letters_error.clear();
  }
  QueueBudget& budget = host_->budget;
  if (led->letters_due <= now && budget.letter_writers >= budget.letter_writers_max)
    led->letters_due = now + kLetterPauseMin;
  if (led->letters_due > now) return wake_by(led->letters_due);
  led->writes_letters = true;
  ++budget.letter_writers;
  const auto attempt = [this, self = shared_from_this(), led, &budget](Task& task) {
    const Result<> written = write_letters(task, led);
    --budget.letter_writers;
    led->writes_letters = false;
    if (led->is_closed) return;
    if (!written) {
      p_.runtime.note(kNoteLettersFailed, [&](Note& note) {
        note.says("could not write dead letters of {} for {}: {}", p_.key.text(),
                  escaped(led->group), written.error().text())
            .about(subject::group(led->group));
      });
      if (led->letters_pause < kLetterPauseMax && led->letters_pause * 2 >= kLetterPauseMax)
        p_.runtime.log().warn(
            "partition", "{}: could not write dead letters of the share group {}: {}; retrying",
            p_.name(), escaped(led->group), written.error().text());
    }
    if (!written) led->letters_from = Offset(0);
    if (led->letters_from > Offset(0)) {
      led->letters_due = p_.runtime.now() + kLetterPauseMin;
      return follow_up(led, conditions());
    }
    led->letters_error = written ? "" : written.error().text();
    led->letters_pause =
        written ? Duration{} : std::clamp(led->letters_pause * 2, kLetterPauseMin, kLetterPauseMax);
    // With all writers busy, the queues that poll for a place would never get one.
    const bool yields = written && budget.letter_writers + 1 >= budget.letter_writers_max;
    led->letters_due = p_.runtime.now() + (yields ? kLetterPauseMin : led->letters_pause);
    follow_up(led, conditions());
  };
  p_.runtime.spawn(p_.scope, "partition/dead-letters", attempt);
}

// Dead letters were switched off after these records began to die. They end as they would have
// without. This broker's metadata may be old, so that needs a clearance.
Result<> QueueLeader::end_without_letters(Task& task, const Led& led,
                                          std::span<const queue::Outcome> dying) {
  TRY(p_.options.clearances->obtain_to_delete(task));
  if (led->is_closed) return {};
  reconfigure(led);
  if (!led->decider.config().dead_letter_topic.empty()) return {};
  const queue::Span all{dying.front().span.first, dying.back().span.end};
  p_.runtime.note(kNoteNoLetters, [&](Note& note) {
    note.says("finishes dying records of {} without letters, because {} has no dead-letter topic",
              p_.key.text(), escaped(led->group));
    about_dying(note, p_, *led, all);
  });
  for (const queue::Outcome& one : dying) led->decider.finish_dying(one.span, /*has_letter=*/false);
  return {};
}

Result<> QueueLeader::write_letters(Task& task, const Led& led) {
  // A fetch that is still reading may have decisions that no round lists yet.
  follow_up(led, conditions());
  const std::vector<queue::Outcome> dying = next_dying(led->decider.queue(), led->letters_from);
  const auto end_pass = [&] {
    return led->letters_from == Offset(0) ? Result<>() : fail(Errc::kTooLarge, led->letters_error);
  };
  if (dying.empty()) return end_pass();
  const Offset end = dying.back().span.end;
  const bool has_more = led->decider.queue().dying.first_in({end, queue::kOffsetLimit}).has_value();
  // A record whose death is not committed may yet be delivered, and accepted, under another leader.
  if (!wait_for_round(task, ticket().round, Instant::never())) return fail(Errc::kNotLeader);
  if (led->is_closed) return {};
  const queue::Config config = led->decider.config();
  if (config.dead_letter_topic.empty()) return end_without_letters(task, led, dying);
  // The user who directed the copies has shown a right to read only the listed topics.
  if (const auto listed = config_list(config.copied_topics);
      config.copies_dead_records && !listed.empty() &&
      std::ranges::count(listed, p_.topic_name) == 0)
    return fail(Errc::kRefused, fmt::format("records of topic {} may not be copied; add it to the "
                                            "queue's config taffrail.share.copy.topics",
                                            p_.topic_name));

  queue::DeadLetterBatch letters({p_.topic_name, p_.key.partition, led->group,
                                  p_.options.clearances->agreed_time().ms,
                                  TRY(host_->dead_letter_bytes_max(config.dead_letter_topic))});
  LetterWriter writer(p_, dying, letters);
  if (config.copies_dead_records)
    TRY(writer.add_copies(task));
  else
    writer.add_below(queue::kOffsetLimit, {});
  if (led->is_closed) return {};
  const std::string raise_limit =
      fmt::format("raise the limit with `taffrail topic alter {} -C max.message.bytes=N`",
                  config.dead_letter_topic);
  if (letters.offsets().empty()) {
    pass_over_letter(*led, dying.front().span.first,
                     writer.obstacle().empty() ? raise_limit : writer.obstacle());
    return {};
  }
  p_.runtime.note(kNoteSendLetters, [&](Note& note) {
    note.says("sends dead letters of {} for {} to {}", p_.key.text(), escaped(led->group),
              config.dead_letter_topic);
    for (const queue::Span& span : letters.offsets()) about_dying(note, p_, *led, span);
  });
  const Result<> written = host_->write_dead_letters(
      task, {led->group, config.dead_letter_topic, p_.key, letters.finish()});
  if (led->is_closed) return {};
  // The topic may force a codec under which the letter is larger.
  if (!written && letters.is_compressed()) {
    pass_over_letter(*led, dying.front().span.first, written.error().text());
    return {};
  }
  TRY(written);
  for (const queue::Span& span : letters.offsets())
    led->decider.finish_dying(span, /*has_letter=*/true);
  return has_more || letters.offsets().back().end < end ? Result<>() : end_pass();
}

}  // namespace taffrail
