#include "sim/kafka/outside/causes.h"

#include "sim/kafka/wait.h"

namespace taffrail::sim::outside {
namespace {

struct Diagnosis {
  const char* word;
  const char* finding;
  const char* remedy;
};

constexpr Diagnosis kCommitBeforeWrite{
    "commit-before-write", "The offset was committed before the output was acknowledged.",
    "Wait for the result of each write before you commit. Automatic commits do not wait."};
constexpr Diagnosis kCommitBeforeWork{
    "commit-before-work", "The offset was committed before the work on its records was finished.",
    "Commit an offset only after the effects of its records are stored."};
constexpr Diagnosis kCommitOnShutdown{
    "commit-on-shutdown",
    "After SIGTERM, the application committed records that it had not finished.",
    "At shutdown, finish and flush the records in hand, or commit only the finished ones."};
constexpr Diagnosis kCommitOutsideTransaction{
    "commit-outside-transaction",
    "The offset was committed outside the transaction, and the transaction was aborted.",
    "Send the offsets to the transaction, and turn automatic commits off."};
constexpr Diagnosis kIgnoredWriteError{
    "ignored-write-error", "A write failed, and the application went on as if it had succeeded.",
    "Check the result of each write. After an error, retry it or stop without a commit."};
constexpr Diagnosis kAbortWithoutRewind{
    "abort-without-rewind",
    "The transaction was aborted, but the application did not process its input again.",
    "After an abort, rewind the consumer to the committed offsets."};
constexpr Diagnosis kWeakAcks{
    "weak-acks", "With acks=1 or acks=0, a write counts as done before it is replicated.",
    "Set acks=all."};
constexpr Diagnosis kRetryWithoutIdempotence{
    "retry-without-idempotence",
    "The producer retried a write without idempotence, so the broker stored it twice.",
    "Set enable.idempotence=true."};
constexpr Diagnosis kRepeatedWrite{
    "repeated-write", "The application wrote a record again that was already stored.",
    "Leave retries to an idempotent producer, and find out after a restart what is stored."};
constexpr Diagnosis kRedelivery{
    "redelivery", "Input whose offset was not committed was delivered and processed again.",
    "Store the offsets in the same transaction as the results, or make the work idempotent."};
constexpr Diagnosis kSkippedInput{
    "skipped-input", "The consumer resumed beyond its committed offset, and skipped input.",
    "Set auto.offset.reset=earliest, and do not seek past unprocessed records."};
constexpr Diagnosis kReadUncommitted{"read-uncommitted",
                                     "The consumer read records of an aborted transaction.",
                                     "Set isolation.level=read_committed."};
constexpr Diagnosis kExitBeforeWrite{
    "exit-before-write", "The application ended before a write was acknowledged.",
    "Flush before you exit, and record progress only after the acknowledgement."};
constexpr Diagnosis kAnswerBeforeWrite{
    "answer-before-write", "The application answered --feed before its write was acknowledged.",
    "Wait for the result of each write before you answer the request that has caused it."};
constexpr Diagnosis kLostState{
    "lost-state", "After its restart the application wrote other records for the same input.",
    "Store its state together with the offsets. If the difference is harmless, use --id."};
constexpr Diagnosis kLostWorkOrState{
    "lost-state", "The totals are too low: state or unfinished work was lost with the process.",
    "Commit an offset only after all effects of its records are stored, also those in memory."};
constexpr Diagnosis kPositionBeforeWork{
    "position-before-work",
    "After its restart the application skipped input whose results it had not stored.",
    "Store a position, or a mark that a record is done, only with or after its results."};
constexpr Diagnosis kLostOrRepeated{
    "lost-or-repeated",
    "Either work or state was lost in the crash, or input that was delivered again counted twice.",
    "Print the results with --sink, which tells the two apart."};
constexpr Diagnosis kUnknownCause{
    "unknown", "The requests do not show the cause.",
    "The page of the run shows all requests beside the application's output."};

/// Each search returns null if it finds no cause, and adds steps only if it finds one.
class Detective {
 public:
  Detective(Stage& stage, const Processes& processes, std::vector<Step>& steps)
      : stage_(stage), processes_(processes), clues_(stage), steps_(steps) {}

  const Diagnosis* explain_loss(const Comparison& broken) {
    if (const Diagnosis* found = skipped_input()) return found;
    const std::vector<Clue> writes = clues_.writes_of(*broken.expectation, broken.missing);
    // If several records have this id, the last write may have been a good one.
    for (auto write = writes.rbegin(); write != writes.rend(); ++write)
      if (const Diagnosis* found = lost_write(*write)) return found;
    return lost_work();
  }

  // The totals are too low. What the application has committed may have lived only in its memory.
  const Diagnosis* explain_low_totals(const Comparison& broken) {
    if (const Diagnosis* found = skipped_input()) return found;
    for (const Clue& write : {clues_.vanished_write(), clues_.overtaken_write().first})
      if (const Diagnosis* found = write ? lost_write(write) : nullptr) return found;
    const Diagnosis* found = lost_work();
    if (found != &kCommitBeforeWork) return found;
    return broken.expectation->is_sink() ? &kLostWorkOrState : &kLostState;
  }

  const Diagnosis* explain_repetition(const Comparison& broken) {
    if (const Diagnosis* found = retry(clues_.repeated_write())) return found;
    if (const Diagnosis* found = aborted_read()) return found;
    std::vector<Clue> writes = clues_.writes_of(*broken.expectation, broken.repeated);
    std::erase_if(writes, [](const Clue& one) { return one->delivered == Instant::never(); });
    if (writes.size() < 2) return redelivery();
    const Clue first = writes.front(), last = writes.back();
    const bool has_failed = first->told == Instant::never() || !first.was_accepted();
    if (has_failed && first->process == last->process &&
        !BatchView::of(first.piece->batch)->has_producer())
      return retry({first, last});
    answer(first);
    answer(last, '!');
    return redelivery() != nullptr ? &kRedelivery : &kRepeatedWrite;
  }

  // A wrong total, or a failed check, does not tell whether something was lost or repeated.
  const Diagnosis* guess(const Comparison* broken) {
    const bool is_too_high = broken != nullptr && broken->totals() > 0;
    if (broken != nullptr && broken->totals() < 0) return explain_low_totals(*broken);
    if (const Diagnosis* found = skipped_input()) return found;
    if (const Diagnosis* found = retry(clues_.repeated_write())) return found;
    if (const Diagnosis* found = aborted_read()) return found;
    for (const Clue& write : {clues_.vanished_write(), clues_.overtaken_write().first})
      if (const Diagnosis* found = write ? lost_write(write) : nullptr) return found;
    const Clue dropped = clues_.dropped_write();
    if (dropped && !was_replaced(dropped->process)) return lost_write(dropped);
    // Every crash repeats some input, so that alone is no evidence.
    if (redelivery() != nullptr) return is_too_high ? &kRedelivery : &kLostOrRepeated;
    const Diagnosis* found = is_too_high ? nullptr : lost_work();
    return found == &kCommitBeforeWork && broken != nullptr ? &kLostState : found;
  }

 private:
  bool was_replaced(uint64_t process) const { return process != processes_.application().id; }

  void add(Step step, char mark) {
    step.mark = mark;
    steps_.push_back(std::move(step));
  }
  void answer(const Clue& clue, char mark = ' ') {
    if (clue && clue->answered != Instant::never() && clue->acks != 0)
      add(step_of_answer(*clue.request, clue.piece), mark);
  }
  void exchange(const Clue& write, char mark) {
    add(step_of_sending(*write.request, write.piece), ' ');
    answer(write, mark);
  }
  void commit_and_resumption(const Clue& commit) {
    if (!commit) return;
    answer(commit, '!');
    if (const Seek* seek = clues_.seek_since(commit.piece->at, commit->answered))
      add(step_of_seek(*seek), '!');
  }

  const Diagnosis* lost_write(const Clue& write) {
    const bool is_transactional = BatchView::of(write.piece->batch)->is_transactional();
    if (write.was_accepted() && !is_transactional) {
      if (write->acks < 0 || !clues_.vanished_write()) return nullptr;
      exchange(write, '!');
      return &kWeakAcks;
    }
    exchange(write, write.was_accepted() ? ' ' : '!');
    Clue fetch = clues_.fetch_before(write->process, write->sent);
    const Request* abort = is_transactional ? clues_.abort_since(write->sent) : nullptr;
    if (abort != nullptr && clues_.commit_of(fetch, abort->sent)) return aborted(fetch, *abort);
    // A commit that predates the write may cover only the earlier records of the same fetch.
    Clue commit = clues_.commit_of(fetch, {});
    if (const Clue later = clues_.commit_of(fetch, write->sent);
        later && commit.piece->end < fetch.piece->end)
      commit = later;
    if (!commit) {
      commit = clues_.last_commit(write->process);
      if (commit) fetch = clues_.fetch_of(commit);
    }
    answer(fetch);
    commit_and_resumption(commit);
    if (commit && is_transactional && commit->transactional_id.empty())
      return &kCommitOutsideTransaction;
    if (!commit && stage_.spec.has_feed && stage_.spec.calm->read.empty())
      return &kAnswerBeforeWrite;
    if (!was_replaced(write->process)) return &kIgnoredWriteError;
    // Nothing was committed, so the successor has received the input again, and has skipped it.
    if (!commit && redelivery() != nullptr) return &kPositionBeforeWork;
    if (!commit) return write->told != Instant::never() ? &kIgnoredWriteError : &kExitBeforeWrite;
    if (commit->sent > write->told && !write.was_accepted()) return &kIgnoredWriteError;
    return commit->sent > processes_.child(write->process).terminated ? &kCommitOnShutdown
                                                                      : &kCommitBeforeWrite;
  }

  const Diagnosis* aborted(const Clue& fetch, const Request& abort) {
    answer(fetch);
    add(step_of_sending(abort, nullptr), '!');
    answer(clues_.commit_of(fetch, abort.sent), '!');
    return &kAbortWithoutRewind;
  }

  const Diagnosis* lost_work() {
    if (const Diagnosis* found = unwritten()) return found;
    const std::vector<Strike>& strikes = stage_.story.strikes;
    const bool has_restarted = std::ranges::any_of(strikes, [this](const Strike& strike) {
      return strike.request && was_replaced(strike.request->process);
    });
    const Behaviour& calm = *stage_.spec.calm;
    if (!has_restarted || !calm.committed.empty()) return nullptr;
    if (!calm.read.empty()) return &kPositionBeforeWork;
    return stage_.spec.has_feed ? &kAnswerBeforeWrite : &kExitBeforeWrite;
  }

  // The missing records never reached the wire.
  const Diagnosis* unwritten() {
    for (const Strike& strike : stage_.story.strikes) {
      if (!strike.request || !was_replaced(strike.request->process)) continue;
      // It dies amid input that it has not committed, so an early commit is the less likely cause.
      if (strike.fault.effect == Effect::kCrashes && redelivery() != nullptr)
        return &kPositionBeforeWork;
      const Clue commit = clues_.last_commit(strike.request->process);
      if (!commit) continue;
      answer(clues_.fetch_of(commit));
      commit_and_resumption(commit);
      return commit->sent > processes_.child(commit->process).terminated ? &kCommitOnShutdown
                                                                         : &kCommitBeforeWork;
    }
    if (const Request* abort = clues_.abort_since({}))
      return aborted(clues_.fetch_before(abort->process, abort->sent), *abort);
    const Clue dropped = clues_.dropped_write();
    return dropped ? lost_write(dropped) : nullptr;
  }

  const Diagnosis* skipped_input() {
    const Seek* seek = clues_.skip();
    if (seek == nullptr) return nullptr;
    add(step_of_seek(*seek), '!');
    return &kSkippedInput;
  }

  const Diagnosis* retry(const CluePair& writes) {
    if (!writes) return nullptr;
    exchange(writes.first, '!');
    exchange(writes.second, '!');
    return &kRetryWithoutIdempotence;
  }

  const Diagnosis* redelivery() {
    const CluePair fetches = clues_.redelivery();
    answer(fetches.first, '!');
    answer(fetches.second, '!');
    return fetches ? &kRedelivery : nullptr;
  }

  const Diagnosis* aborted_read() {
    const Clue fetch = clues_.aborted_read();
    answer(fetch, '!');
    return fetch ? &kReadUncommitted : nullptr;
  }

  Stage& stage_;
  const Processes& processes_;
  const Clues clues_;
  std::vector<Step>& steps_;
};

}  // namespace

void explain_failure(Stage& stage, const Processes& processes, const Comparison* broken,
                     Outcome& outcome) {
  Detective detective(stage, processes, outcome.steps);
  const bool is_guess = broken == nullptr || !broken->unexpected.empty();
  const Diagnosis* found = is_guess                  ? detective.guess(broken)
                           : broken->missing.empty() ? detective.explain_repetition(*broken)
                                                     : detective.explain_loss(*broken);
  if (is_guess && found != nullptr && found != &kLostOrRepeated)
    outcome.conclusion.emplace_back("The requests suggest this cause, but do not prove it:");
  if (found == nullptr) found = &kUnknownCause;
  outcome.cause = found->word;
  outcome.conclusion.emplace_back(found->finding);
  outcome.conclusion.emplace_back(found->remedy);
}

std::vector<std::string> remark_on(const Clues& clues) {
  std::vector<std::string> remarks;
  const auto add = [&](const Clue& clue, std::string_view before, std::string_view after) {
    if (clue) remarks.push_back(fmt::format("{} {} {}", before, clue.piece->at.topic, after));
  };
  add(clues.repeated_write().first, "A batch without a producer id was stored in",
      "again after a lost response.");
  add(clues.vanished_write(), "A write to", "with acks=1 or acks=0 was lost.");
  add(clues.overtaken_write().first, "A commit overtook a write to",
      "that may belong to later input.");
  add(clues.aborted_read(), "A consumer of", "at read_uncommitted received aborted records.");
  if (const Seek* seek = clues.skip())
    remarks.push_back(fmt::format(
        "The application skipped records of {} that it had not committed.", seek->at.topic));
  return remarks;
}

}  // namespace taffrail::sim::outside
