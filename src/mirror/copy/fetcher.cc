#include "mirror/copy/fetcher.h"

#include <fmt/core.h>

#include <algorithm>

#include "partition/producers/producers.h"
#include "partition/tier/cold.h"
#include "record/batch.h"
#include "runtime/at_once.h"
#include "runtime/limit.h"

namespace taffrail::mirror {
namespace {

const NoteKind kNoteCopyVerified("mirror.verify");
const NoteKind kNoteCopyCompared("mirror.compare");
const NoteKind kNoteCopyResumed("mirror.resume");

constexpr Duration kBusyReadTime = 30_s;
constexpr const char* kBeingCompared = "its records are being compared with the source's";

// A new partition waits behind a long poll, but the source looks at all partitions for each poll.
Duration long_poll_for(size_t partitions) {
  return std::clamp(200_us * static_cast<int64_t>(partitions), 500_ms, 2_s);
}

std::optional<BatchHeader> header_before(Task& task, const Partition& partition, Offset end) {
  if (end <= partition.view().log_start) return std::nullopt;
  const auto read = partition.log().read_batches(task, end - 1, end, 1);
  const auto batch = read && !read->empty() ? BatchView::of(read->front()) : std::nullopt;
  return batch ? std::optional(batch->header()) : std::nullopt;
}

// Another replica of the source may still have the original of a batch that was copied compacted.
bool holds_original(Task& task, const Partition& partition, const Mirroring::LastBatch& last) {
  if (!partition.config().compacted && last.base >= partition.mirroring().latest().gap_end)
    return true;
  const auto batch = header_before(task, partition, last.end);
  return batch && batch->crc == last.crc && !was_compacted(*batch);
}

// Skipped offsets are in the log as fillers before its start passes them.
Offset first_comparable(const Partition& partition) {
  return std::max(partition.view().log_start, partition.mirroring().latest().missed_end);
}

Result<LogExcerpt> read_own_log(Task& task, Partition* partition, Offset from, ByteCount max) {
  if (partition == nullptr) return fail(Errc::kNotLeader, "the partition's leader has changed");
  const auto held = partition->hold();
  const ReadView view = partition->view();
  from = std::max(from, view.log_start);
  LogExcerpt read{{}, {}, view.log_start, view.high_watermark};
  auto batches = partition->read(task, from, view, max, /*at_least_one=*/true);
  // Only their object knows which cold records are aborted.
  if (batches && is_cold(*partition, from))
    batches = partition->read_committed(task, from, view, max, /*at_least_one=*/true, read.aborted);
  else if (const auto last =
               batches && !batches->empty() ? BatchView::of(batches->back()) : std::nullopt)
    read.aborted = partition->producer_table().aborted().within(from, last->next_offset());
  if (!batches && ask_to_load(*partition, from) == ColdReads::Load::kPending)
    return fail(Errc::kBusy, "this broker's bucket has not answered yet");
  if (!batches) return fail(Errc::kUnavailable, "this broker could not read its copy");
  read.batches = *std::move(batches);
  return read;
}

std::unexpected<Error> stable_only_until(Offset end) {
  return fail(Errc::kUnavailable,
              fmt::format("the source's records are stable only up to offset {}", end.value));
}

// A comparison keeps its place while a read is busy. That wait is bounded, because the other long
// comparisons wait too (I-F7).
Comparison::Read with_bounded_wait(Runtime& runtime, Comparison::Read read) {
  return [&runtime, read = std::move(read), limit = Instant::never()](
             Task& task, Offset from) mutable -> Result<LogExcerpt> {
    Result<LogExcerpt> excerpt = read(task, from);
    const bool waits = !excerpt || (from >= excerpt->end && from < excerpt->high_watermark);
    limit = waits ? std::min(limit, runtime.now() + kBusyReadTime) : Instant::never();
    if (runtime.now() < limit) return excerpt;
    return excerpt ? stable_only_until(excerpt->end)
                   : fail(Errc::kUnavailable, excerpt.error().message);
  };
}

/// Splits the whole batches below `end` into pieces of one turn's work. Offsets lie outside the
/// CRC, and a wrong one would be taken for a gap, so they must be in order. Errors: kCorrupt.
Result<std::vector<Slice>> split_fetched(Slice records, Offset end, size_t batches_max) {
  std::vector<Slice> pieces;
  size_t size = 0;
  const auto cut = [&] {
    if (size > 0) pieces.push_back(records.sub(0, size));
    records.remove_prefix(std::exchange(size, 0));
  };
  Offset next;
  for (size_t count = 1; size < records.size(); ++count) {
    const Result<BatchView> batch = BatchView::parse(records.view().subspan(size));
    if (!batch && batch.error().code == Errc::kCorrupt) return std::unexpected(batch.error());
    // An old format is passed on, so that the partition stops there.
    if (!batch && batch.error().code == Errc::kUnsupported) size = records.size();
    if (!batch || batch->next_offset() > end) break;
    if (batch->base_offset() < std::exchange(next, batch->next_offset()))
      return fail(Errc::kCorrupt, "the offsets of the source's batches go backwards");
    size += batch->size_bytes();
    if (size >= 1_MiB || count % batches_max == 0) cut();
  }
  cut();
  return pieces;
}

// Whether the log is empty, and nothing shows that the source's earlier records are the ones that
// it had. It has deleted its last batch, or has skipped to what was then the source's start.
bool has_lost_sight_of_source(Partition& partition) {
  const MirrorState& state = partition.mirroring().latest();
  const ReadView view = partition.view();
  const std::vector<int64_t>& firsts = partition.mirroring().wanted().first_offsets;
  const auto index = static_cast<size_t>(partition.key().partition);
  const bool has_skipped = view.log_start == view.log_end && state.missed_end == view.log_end &&
                           (index >= firsts.size() || Offset(firsts[index]) < view.log_end);
  return !state.accepts_gap && (state.tail_end == view.log_end || has_skipped);
}

}  // namespace

Partition* PartitionCopy::find(BrokerContext& broker) const {
  Partition* partition = broker.find_partition(at.key);
  if (partition == nullptr || !partition->is_leader() || partition->epoch() != term) return nullptr;
  const TopicMirror& wanted = partition->mirroring().wanted();
  const bool goes_on = wanted.role == MirrorRole::kFollowing && wanted.since == since &&
                       wanted.resumed == resumed && wanted.is_paused == is_paused &&
                       partition->mirroring().latest().stop == stop;
  return goes_on ? partition : nullptr;
}

void PartitionCopy::set_stop(BrokerContext& broker, MirrorStop why, const std::string& text) const {
  if (const Partition* partition = find(broker))
    if (const auto ticket = partition->mirroring().ticket())
      (void)partition->mirroring().stop(*ticket, why, text);
}

Fetcher::Fetcher(BrokerContext& broker, FetchMemory& memory, Owner owner)
    : broker_(broker),
      runtime_(broker.runtime()),
      memory_(memory),
      owner_(std::move(owner)),
      heard_(runtime_.now()) {}

void Fetcher::add(const CopyPtr& copy) {
  copy->fetcher = this;
  copies_[copy->at.key] = copy;
  resting_.insert(copy->at.key);
  added_.notify_all();
}

void Fetcher::remove(PartitionCopy& copy) {
  rest(copy);
  copy.fetcher = nullptr;
  copy.is_verified = false;
  const PartitionKey key = copy.at.key;
  comparisons_.erase(key);
  resting_.erase(key);
  copies_.erase(key);
}

void Fetcher::give_back(CopyPtr copy, const std::string& why) {
  if (copy->fetcher != this) return;
  remove(*copy);
  copy->interruption.reset();
  owner_.take_back(copy, why);
}

void Fetcher::give_back_all(const std::string& why) {
  while (!copies_.empty()) {
    const CopyPtr copy = copies_.begin()->second;
    const auto found = comparisons_.find(copy->at.key);
    const bool is_running = found != comparisons_.end() && found->second == long_comparison_.lock();
    if (is_running) found->second->suspend();
    // An earlier interruption lasts until the source has answered about the partition.
    if (!copy->interruption && (is_running || copy->has_common_tail || copy->may_cross_gaps))
      copy->interruption = {
          copy->at.leader_epoch, std::max(heard_, paced_at_) + Interruption::kTimeMax,
          copy->has_common_tail, copy->may_cross_gaps, is_running ? found->second : nullptr};
    remove(*copy);
    owner_.take_back(copy, why);
  }
}

std::optional<Instant> Fetcher::level_at(const PartitionCopy& copy) const {
  if (!copy.level_at || copy.at.offset < copy.source_end || resting_.contains(copy.at.key))
    return copy.level_at;
  return std::max(*copy.level_at, fetched_at_);
}

Partition* Fetcher::find_ready(PartitionCopy& copy) {
  if (copy.fetcher != this) return nullptr;
  Partition* partition = copy.find(broker_);
  if (partition != nullptr && partition->mirroring().ticket()) return partition;
  rest(copy);
  return nullptr;
}

void Fetcher::rest(PartitionCopy& copy) {
  copy.level_at = level_at(copy);
  if (source_ != nullptr) source_->forget(copy.at);
  resting_.insert(copy.at.key);
}

void Fetcher::go_on(PartitionCopy& copy) {
  const Partition* partition = find_ready(copy);
  if (partition == nullptr || comparisons_.contains(copy.at.key)) return;
  copy.at.offset = std::max(copy.at.offset, partition->view().log_end);
  if (copy.at.offset >= copy.source_end) copy.may_cross_gaps = false;
  if (copy.goal != kNoOffset && copy.at.offset >= copy.goal) {
    copy.level_at = std::max(copy.level_at.value_or(copy.goal_at), copy.goal_at);
    copy.goal = kNoOffset;
  }
  if (!report_level(copy, *partition)) return rest(copy);
  if (!memory_.admits(copy.at.key) || !source_->seek(copy.at)) return rest(copy);
  resting_.erase(copy.at.key);
}

// I-F1: the partition may forget a transaction only if its records are replaced. If the source has
// given up just the marker, a copy of this log would lose them at the producer's next abort.
bool Fetcher::report_level(PartitionCopy& copy, const Partition& partition) {
  if (!copy.level) return true;
  const auto [start, stable] = *copy.level;
  Mirroring& mirroring = partition.mirroring();
  if (const Offset below = std::min(stable, mirroring.latest().gap_end); copy.checked_end < below) {
    const ReadView view = partition.view();
    if (view.high_watermark < view.log_end || !partition.leads_with_all_applied()) return false;
    const Offset from = std::max(start, first_comparable(partition));
    if (from < below && partition.producer_table().oldest_open().value_or(below) < below) {
      begin_comparison(copies_.at(copy.at.key), from, std::nullopt);
      return false;
    }
    copy.checked_end = below;
  }
  mirroring.note_level(*mirroring.ticket(), start, stable);
  copy.level.reset();
  return true;
}

void Fetcher::note_ends(PartitionCopy& copy, Offset start, Offset end) {
  copy.level_at = level_at(copy);
  copy.source_start = start;
  copy.source_end = std::max(end, Offset(0));
  if (copy.at.offset >= end) {
    copy.failures = 0;
    copy.trouble.clear();
  }
  if (copy.goal != kNoOffset && copy.goal < end) return;
  copy.goal = copy.source_end;
  copy.goal_at = heard_;
}

Result<> Fetcher::run(Task& task, RecordSource& source) {
  source_ = &source;
  Result<> going;
  while (going && !copies_.empty()) going = task.cancelled() ? fail(Errc::kCancelled) : step(task);
  source_ = nullptr;
  return going;
}

Result<> Fetcher::step(Task& task) {
  std::vector<Check> checks;
  const size_t resting = resting_.size();
  for (auto key = resting_.begin(); key != resting_.end();) {
    const CopyPtr& copy = copies_.at(*key++);
    if (comparisons_.contains(copy->at.key)) continue;
    if (copy->is_verified)
      go_on(*copy);
    else if (checks.size() < 1000 && find_ready(*copy) != nullptr)
      checks.push_back({copy});
  }
  if (!checks.empty()) TRY(verify(task, std::move(checks)));
  const bool has_compared = TRY(compare(task));
  const bool is_stuck = !has_compared && resting > 0 && resting_.size() >= resting;
  rest_time_ = is_stuck ? std::min(rest_time_ * 5 / 4, 500_ms) : 1_ms;
  if (resting_.size() == copies_.size()) {
    (void)added_.wait(task, runtime_.now() + rest_time_);
    return {};
  }
  const Duration wait = resting_.empty() ? long_poll_for(copies_.size()) : rest_time_;
  const Instant earliest_next = runtime_.now() + std::min(wait, 20_ms);
  const ByteCount bytes = TRY(fetch(task, wait));
  // A source that answers at once with nothing must not make this loop spin.
  return bytes == 0 ? runtime_.sleep_until(task, earliest_next) : pace(task, bytes);
}

Result<> Fetcher::pace(Task& task, ByteCount bytes) {
  TRY(owner_.pace(task, bytes));
  paced_at_ = runtime_.now();
  return {};
}

Result<> Fetcher::verify(Task& task, std::vector<Check> checks) {
  TRY(for_each_at_once(task, runtime_, "mirror/tail", std::span(checks), 4,
                       [this](Task& reader, Check& check) -> Result<> {
                         read_tail(reader, check);
                         return {};
                       }));
  std::erase_if(checks, [](const Check& check) { return !check.tail; });
  if (checks.empty()) return {};
  std::vector<CopiedTail> tails;
  for (const Check& check : checks) tails.push_back(*check.tail);
  const ByteCount max = TRY(memory_.reserve(task, std::min(4_MiB, memory_.fetch_max())));
  const auto verdicts = [&]() -> Result<std::vector<TailVerdict>> {
    TRY(find_witnesses(task, checks, max));
    return source_->verify(task, tails, max);
  }();
  memory_.release(max);
  if (!verdicts) return std::unexpected(verdicts.error());
  heard_ = runtime_.now();
  for (size_t i = 0; i < checks.size(); ++i) checks[i].verdict = (*verdicts)[i];
  return for_each_at_once(task, runtime_, "mirror/begin", std::span(checks), 64,
                          [this](Task& one, const Check& check) -> Result<> {
                            conclude(one, check, heard_ + 2_s);
                            return {};
                          });
}

Result<> Fetcher::find_witnesses(Task& task, std::vector<Check>& checks, ByteCount max) {
  std::vector<CopiedTail> tails;
  std::vector<std::pair<Check*, uint32_t>> asked;
  for (Check& check : checks) {
    const PartitionCopy& copy = *check.copy;
    if (!copy.interruption || !copy.witness) continue;
    tails.push_back({.at = copy.at, .batch_end = copy.witness->end});
    tails.back().at.offset = copy.witness->end;
    asked.emplace_back(&check, copy.witness->crc);
  }
  if (tails.empty()) return {};
  const std::vector<TailVerdict> verdicts = TRY(source_->verify(task, tails, max));
  for (size_t i = 0; i < asked.size(); ++i)
    asked[i].first->has_witness = verdicts[i].last_crc == asked[i].second;
  return {};
}

void Fetcher::read_tail(Task& task, Check& check) {
  Partition* partition = find_ready(*check.copy);
  if (partition == nullptr) return;
  const auto held = partition->hold();
  Mirroring& mirroring = partition->mirroring();
  const auto last = mirroring.last_batch(task, *mirroring.ticket());
  const bool is_original = last && *last && holds_original(task, *partition, **last);
  const Offset end = partition->view().log_end;
  if (!is_original || (*last)->end != end) check.last = header_before(task, *partition, end);
  if (find_ready(*check.copy) == nullptr) return;
  if (!last) return give_back(check.copy, last.error().message);
  const MirrorState& state = mirroring.latest();
  CopiedTail& tail = check.tail.emplace(CopiedTail{.at = check.copy->at});
  tail.at.offset = partition->view().log_end;
  const std::vector<int64_t>& firsts = mirroring.wanted().first_offsets;
  if (const auto index = static_cast<size_t>(tail.at.key.partition);
      tail.at.offset == Offset(0) && index < firsts.size())
    tail.first_wanted = Offset(firsts[index]);
  if (!*last && state.tail_end == end && state.tail_crc != 0)
    tail.batch_crc = static_cast<uint32_t>(state.tail_crc);
  if (!*last && !tail.batch_crc && tail.at.offset <= state.gap_end) return;
  tail.batch_end = *last ? (*last)->end : tail.at.offset;
  tail.batch_epoch = tail.batch_end > state.epoch_start ? state.source_epoch : state.previous_epoch;
  if (is_original) tail.batch_crc = (*last)->crc;
}

bool Fetcher::resume(const Check& check, const Partition& partition) {
  PartitionCopy& copy = *check.copy;
  const std::optional<Interruption> earlier = std::exchange(copy.interruption, std::nullopt);
  if (!earlier) return false;
  const bool has_same_leader =
      earlier->leader_epoch >= 0 && earlier->leader_epoch == copy.at.leader_epoch;
  const bool is_soon = heard_ <= earlier->expires;
  const bool has_same_records = copy.witness ? check.has_witness : !earlier->comparison;
  if (!has_same_leader || !is_soon || !has_same_records) {
    copy.witness.reset();
    return false;
  }
  runtime_.note(kNoteCopyResumed, [&](Note& note) {
    note.says("keeps its {} of {} across a reconnection in leader epoch {}",
              earlier->comparison ? "running comparison" : "proof", copy.at.key.text(),
              copy.at.leader_epoch)
        .about(subject::log(copy.at.key.text()));
  });
  copy.may_cross_gaps = earlier->may_cross_gaps;
  copy.has_common_tail =
      earlier->has_common_tail && copy.witness && copy.witness->end >= partition.view().log_end;
  if (!earlier->comparison) return false;
  // Only one comparison holds keys. The other one began at the reconnection, and begins again.
  std::erase_if(comparisons_,
                [this](const auto& one) { return one.second == long_comparison_.lock(); });
  auto [ours, theirs] = reads_of(check.copy, partition.view(), std::nullopt);
  earlier->comparison->resume(std::move(ours), std::move(theirs));
  long_comparison_ = comparisons_[copy.at.key] = earlier->comparison;
  copy.trouble = kBeingCompared;
  return true;
}

void Fetcher::conclude(Task& task, const Check& check, Instant deadline) {
  PartitionCopy& copy = *check.copy;
  const TailVerdict& verdict = check.verdict;
  Partition* partition = find_ready(copy);
  if (partition == nullptr || partition->view().log_end != check.tail->at.offset) return;
  if (verdict.error) return give_back(check.copy, verdict.error->message);
  if (!verdict.divergence.empty()) {
    copy.set_stop(broker_, MirrorStop::kDiverged, verdict.divergence);
    return give_back(check.copy, verdict.divergence);
  }
  if (resume(check, *partition)) return;
  // I-F1: a source that got older disks back repeats its epochs, so only a record is proof.
  const Offset end = check.tail->at.offset;
  const Offset start = std::max(verdict.start, first_comparable(*partition));
  const auto crc = check.last ? check.last->crc : check.tail->batch_crc;
  const bool is_proven = copy.has_common_tail || (crc && crc == verdict.last_crc);
  if (start < end && !is_proven)
    return begin_comparison(check.copy, start,
                            check.last ? Offset(check.last->base_offset) : end - 1);
  if (verdict.start < end && !is_proven && has_lost_sight_of_source(*partition)) {
    const std::string doubt = fmt::format(
        "the source has records at offsets {} to {} that cannot be compared with the empty copy. "
        "Do not accept the gap if the source has lost records or got older disks back, because "
        "that skips them",
        verdict.start.value, std::min(verdict.end, end).value - 1);
    copy.set_stop(broker_, MirrorStop::kMissedRecords, doubt);
    return give_back(check.copy, doubt);
  }
  runtime_.note(kNoteCopyVerified, [&](Note& note) {
    note.says("finds that the source continues {} at offset {}: it has {}..{} in leader epoch {}",
              copy.at.key.text(), check.tail->at.offset.value, verdict.start.value,
              verdict.end.value, copy.at.leader_epoch)
        .about(subject::log(copy.at.key.text()));
  });
  if (verdict.skip_to > partition->view().log_end) {
    const auto held = partition->hold();
    Mirroring& mirroring = partition->mirroring();
    if (const auto fault = mirroring.skip_to(task, *mirroring.ticket(), verdict.skip_to, deadline))
      return give_back(check.copy, fault->message);
    if (find_ready(copy) == nullptr || partition->view().log_end < verdict.skip_to) return;
  }
  copy.is_verified = true;
  copy.at.offset = verdict.read_from;
  note_ends(copy, verdict.start, verdict.end);
  go_on(copy);
}

void Fetcher::begin_comparison(const CopyPtr& copy, Offset start, std::optional<Offset> tail) {
  rest(*copy);
  const Partition& partition = *copy->find(broker_);
  const ReadView view = partition.view();
  // The caller comes here again.
  if (view.high_watermark < view.log_end || !partition.leads_with_all_applied()) return;
  Comparison::Plan plan{start, view.log_end, tail};
  plan.accepts_gap = partition.mirroring().latest().accepts_gap;
  plan.keys_max = drawn_limit<size_t>(runtime_, "mirror.piece_small", memory_.fetch_max() / 64, 8);
  for (const Partition::ProducerView& producer : partition.producers())
    if (producer.open != kNoOffset) plan.open[producer.id] = producer.open;
  auto [ours, theirs] = reads_of(copy, view, tail);
  comparisons_[copy->at.key] =
      std::make_shared<Comparison>(std::move(plan), std::move(ours), std::move(theirs));
  copy->trouble = kBeingCompared;
}

std::pair<Comparison::Read, Comparison::Read> Fetcher::reads_of(const CopyPtr& copy,
                                                                const ReadView& view,
                                                                std::optional<Offset> tail) {
  const auto size_at = [this, tail](Offset from) {
    return from == tail ? 1 : std::min(1_MiB, owner_.size_max(false));
  };
  const auto ours = [this, copy, size_at](Task& task, Offset from) {
    return read_own_log(task, copy->find(broker_), from, size_at(from));
  };
  const auto theirs = [this, copy, size_at, view](Task& task, Offset from) -> Result<LogExcerpt> {
    ReadPosition at = copy->at;
    at.offset = from;
    LogExcerpt read = TRY(source_->read_stable(task, at, size_at(from)));
    heard_ = runtime_.now();
    for (const Slice& bytes : read.batches) {
      compared_bytes_ += bytes.size();
      const auto batch = BatchView::of(bytes);
      if (batch->record_count() > 0 &&
          (!copy->witness || batch->next_offset() >= copy->witness->end))
        copy->witness = {batch->next_offset(), batch->crc()};
    }
    if (read.end >= view.last_stable) return read;
    return stable_only_until(read.end);
  };
  return {with_bounded_wait(runtime_, ours), with_bounded_wait(runtime_, theirs)};
}

Result<bool> Fetcher::compare(Task& task) {
  std::vector<std::pair<CopyPtr, std::shared_ptr<Comparison>>> due;
  for (const auto& [key, comparison] : comparisons_) {
    if (comparison->is_long() && long_comparison_.expired()) long_comparison_ = comparison;
    if (comparison->is_long() ? long_comparison_.lock() == comparison : due.size() < 8)
      due.emplace_back(copies_.at(key), comparison);
  }
  bool has_moved = false;
  for (auto& [copy, comparison] : due) {
    const auto found = comparison->step(task);
    if (!found && !source_->is_open()) return std::unexpected(found.error());
    if (!found && found.error().code == Errc::kBusy) continue;
    has_moved = true;
    if (!found) give_back(copy, found.error().message);
    if (!found || !*found || copy->fetcher != this) continue;
    const Comparison::Finding& finding = **found;
    const PartitionKey key = copy->at.key;
    runtime_.note(kNoteCopyCompared, [&](Note& note) {
      note.says("has compared {} with its source: {}", key.text(),
                finding.text.empty() ? "they agree" : finding.text)
          .about(subject::log(key.text()));
    });
    comparisons_.erase(key);
    if (finding.stop != MirrorStop::kNone) {
      copy->set_stop(broker_, finding.stop, finding.text);
      give_back(copy, finding.text);
      continue;
    }
    // I-F2: the source may have replaced the tail by a history whose last values have yet to come.
    if (!copy->is_verified && comparison->is_long()) {
      const Partition* partition = find_ready(*copy);
      if (partition == nullptr ||
          partition->mirroring().doubt_tail(*partition->mirroring().ticket()))
        continue;
    }
    copy->has_common_tail = true;
    if (comparison->is_long()) copy->may_cross_gaps = true;
    if (comparison->is_long()) copy->checked_end = comparison->end();
    copy->trouble.clear();
  }
  if (compared_bytes_ > 0) TRY(pace(task, std::exchange(compared_bytes_, 0)));
  return has_moved;
}

// The size grows while responses come quickly and leave records behind, so a long poll holds little
// memory, and a slow link does not run into the timeout.
Result<ByteCount> Fetcher::fetch(Task& task, Duration wait) {
  size_ = std::min(std::max(size_, owner_.size_max(true)), owner_.size_max(false));
  const ByteCount max =
      TRY(memory_.reserve(task, drawn_limit(runtime_, "mirror.fetch_small", size_, 1)));
  const Instant began = runtime_.now();
  Result<std::vector<FetchedRecords>> all = source_->fetch(task, max, wait);
  if (!all) {
    memory_.release(max);
    return std::unexpected(all.error());
  }
  heard_ = runtime_.now();
  ByteCount bytes = 0;
  std::vector<CopyPtr> served;
  for (FetchedRecords& fetched : *all) {
    bytes += fetched.records.size();
    const auto found = copies_.find(fetched.key);
    if (found == copies_.end() || !found->second->is_verified || comparisons_.contains(fetched.key))
      continue;
    append(task, served.emplace_back(found->second), fetched, began);
    if (served.size() % 64 == 0) give_way(task);
  }
  memory_.release(max);
  bool is_behind = false;
  for (const CopyPtr& copy : served) {
    go_on(*copy);
    is_behind = is_behind || copy->at.offset < copy->source_end;
  }
  fetched_at_ = heard_;
  if (heard_ - began > 3_s)
    size_ /= 2;
  else if (!is_behind)
    size_ = std::min(size_, 2 * bytes);
  else if (2 * bytes <= source_->efficient_size())
    size_ *= 2;
  return bytes;
}

void Fetcher::append(Task& task, const CopyPtr& copy, FetchedRecords& fetched, Instant asked) {
  if (fetched.error) return give_back(copy, fetched.error->message);
  note_ends(*copy, fetched.start, fetched.end);
  const bool has_batch = BatchView::of(fetched.records).has_value();
  const auto pieces = split_fetched(std::move(fetched.records), fetched.end,
                                    drawn_limit<size_t>(runtime_, "mirror.piece_small", 1024, 1));
  if (!pieces) return give_back(copy, pieces.error().message);
  Offset end = fetched.from;
  for (const Slice& piece : *pieces) {
    if (&piece != &pieces->front()) give_way(task);
    const Partition* partition = find_ready(*copy);
    if (partition == nullptr || partition->view().log_end > end) return;
    // I-F2: the partition judges a gap by its own config, which a round has yet to lower.
    if (fetched.delete_retention_ms.value_or(INT64_MAX) < partition->config().delete_retention_ms)
      return give_back(copy, "the source's lower delete.retention.ms has not been copied yet");
    // I-F2: the config may have been lower for a while, when nobody here could see it.
    const Offset start = std::max(fetched.start, first_comparable(*partition));
    // I-F1: the source may have given up a commit marker in the gap since the last comparison.
    std::set<Offset> aborts;
    if (fetched.stable != kNoOffset) aborts = partition->mirroring().aborts_across_gaps(piece);
    if (!std::ranges::includes(copy->doubted, aborts)) {
      copy->doubted = aborts;
      copy->may_cross_gaps = false;
    }
    if (start >= partition->view().log_end) copy->may_cross_gaps = true;
    if ((fetched.delete_retention_ms || !aborts.empty()) && !copy->may_cross_gaps)
      return begin_comparison(copy, start, std::nullopt);
    const auto fault = partition->mirroring().append(*partition->mirroring().ticket(), piece,
                                                     runtime_.now() - asked);
    if (partition->view().log_end > end) memory_.charge(*partition, piece.size());
    end = std::max(end, partition->view().log_end);
    if (fault && (fault->what != PartitionFault::kOverloaded || end == fetched.from))
      return give_back(copy, fault->message);
    if (fault) break;
  }
  if (end >= fetched.end) copy->level = {fetched.start, std::min(fetched.stable, fetched.end)};
  if (copy->witness && copy->witness->end < end) copy->witness.reset();
  if (end > fetched.from) {
    copy->failures = 0;
    copy->trouble.clear();
  } else if (has_batch && fetched.end > end) {
    give_back(copy, fmt::format("the source's batches do not continue offset {}", end.value));
  }
}

}  // namespace taffrail::mirror
