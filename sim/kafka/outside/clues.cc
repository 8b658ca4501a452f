#include "sim/kafka/outside/clues.h"

namespace taffrail::sim::outside {
namespace {

// A retry may be batched with later records, so only the first record is compared.
std::optional<LedgerRecord> first_record_of(const Clue& write) {
  std::vector<LedgerRecord> records = records_of(*BatchView::of(write.piece->batch));
  return records.empty() ? std::nullopt : std::optional(std::move(records[0]));
}

bool has_same_content(const std::optional<LedgerRecord>& a, const LedgerRecord& b) {
  return a && a->key == b.key && a->value == b.value;
}

}  // namespace

Clues::Clues(Stage& stage) : stage_(stage) {
  for (const RequestPtr& request : stage.story.requests)
    for (const Piece& piece : request->pieces) {
      const Clue clue{request.get(), &piece};
      if (request->aim == Aim::kProduce) writes_.push_back(clue);
      if (request->aim == Aim::kCommit) commits_.push_back(clue);
      if (request->aim == Aim::kFetch && request->told != Instant::never())
        fetches_.push_back(clue);
    }
}

const Ledger* Clues::log_of(const TopicPartition& at) const {
  for (const Ledger* log : stage_.oracles.logs_of(at.topic))
    if (log->key.partition == at.partition) return log;
  return nullptr;
}

std::vector<Clue> Clues::writes_of(const Expectation& expectation, const IdCounts& ids) const {
  std::vector<Clue> candidates, found;
  std::vector<PlacedBatch> batches;
  for (const Clue& write : writes_) {
    if (write.piece->at.topic != expectation.topic) continue;
    candidates.push_back(write);
    batches.push_back({write.piece->at.partition, write.piece->batch});
  }
  const auto records = identify(stage_, expectation, batches);
  if (!records) return found;
  const std::string* chosen = nullptr;
  for (const RecordId& record : *records) {
    if (chosen == nullptr && ids.contains(record.id)) chosen = &record.id;
    if (chosen != nullptr && record.id == *chosen) found.push_back(candidates[record.batch]);
  }
  return found;
}

Clue Clues::fetch_before(uint64_t process, Instant time) const {
  Clue last;
  for (const Clue& fetch : fetches_)
    if (fetch->process == process && fetch->told <= time) last = fetch;
  return last;
}

Clue Clues::fetch_of(const Clue& commit) const {
  Clue last;
  for (const Clue& fetch : fetches_)
    if (commit && fetch->told <= commit->sent && fetch.piece->at == commit.piece->at &&
        fetch.piece->first < commit.piece->end)
      last = fetch;
  return last;
}

Clue Clues::commit_of(const Clue& fetch, Instant since) const {
  for (const Clue& commit : commits_)
    if (fetch && commit.was_accepted() && commit->process == fetch->process &&
        commit->sent >= since && commit.piece->at == fetch.piece->at &&
        commit.piece->end > fetch.piece->first)
      return commit;
  return {};
}

Clue Clues::last_commit(uint64_t process) const {
  Clue last;
  for (const Clue& commit : commits_)
    if (commit->process == process && commit.was_accepted()) last = commit;
  return last;
}

const Request* Clues::abort_since(Instant time) const {
  for (const RequestPtr& request : stage_.story.requests)
    if (request->aborts && request->sent >= time) return request.get();
  return nullptr;
}

const Seek* Clues::seek_since(const TopicPartition& at, Instant time) const {
  for (const Seek& seek : stage_.story.seeks)
    if (seek.at == at && seek.when >= time) return &seek;
  return nullptr;
}

const Strike* Clues::strike_of(Effect effect) const {
  for (const Strike& strike : stage_.story.strikes)
    if (strike.fault.effect == effect) return &strike;
  return nullptr;
}

Clue Clues::vanished_write() const {
  if (stage_.story.strikes.empty()) return {};
  for (const Clue& write : writes_) {
    const Ledger* log =
        write->acks >= 0 && write.was_accepted() ? log_of(write.piece->at) : nullptr;
    // Under `serve` the run may end before a write is replicated.
    if (log == nullptr || write->answered + 50_ms > stage_.now()) continue;
    const std::optional<LedgerRecord> sent = first_record_of(write);
    const Offset from =
        write->acks == 0 ? log->end_at(log->index_by(write->sent)) : write.piece->first;
    if (std::ranges::none_of(log->between(from, write->acks == 0 ? Offset(INT64_MAX) : from + 1),
                             [&](const LedgerRecord& one) { return has_same_content(sent, one); }))
      return write;
  }
  return {};
}

Clue Clues::retry_of(const Clue& write) const {
  const std::optional<LedgerRecord> sent = first_record_of(write);
  for (const Clue& later : writes_) {
    if (later->sent <= write->sent || !later.was_accepted() ||
        later.piece->at.topic != write.piece->at.topic)
      continue;
    for (const LedgerRecord& record : records_of(*BatchView::of(later.piece->batch)))
      if (has_same_content(sent, record)) return later;
  }
  return {};
}

Clue Clues::dropped_write() const {
  for (const Clue& write : writes_)
    if (write.piece->error == protocol::ErrorCode::kMessageTooLarge)
      return retry_of(write) ? Clue() : write;
  return {};
}

CluePair Clues::repeated_write() const {
  for (const Clue& write : writes_) {
    if (write->acks == 0 || write->told != Instant::never() || !write.was_accepted() ||
        BatchView::of(write.piece->batch)->has_producer())
      continue;
    if (const Clue retry = retry_of(write); retry && retry->process == write->process)
      return {write, retry};
  }
  return {};
}

CluePair Clues::overtaken_write() const {
  for (const Clue& write : writes_) {
    if (write->delivered != Instant::never()) continue;
    const Clue commit = last_commit(write->process);
    if (commit && commit->transactional_id.empty() && commit->sent > write->sent)
      return {write, commit};
  }
  return {};
}

CluePair Clues::redelivery() const {
  if (!stage_.spec.calm || stage_.story.strikes.empty()) return {};
  // The application is likeliest to have processed the input that it was sent first.
  CluePair best;
  OffsetMap reached;
  for (const Clue& again : fetches_) {
    const Piece& piece = *again.piece;
    const Offset before = std::exchange(reached[piece.at], piece.end);
    if (piece.first >= before || again->told < stage_.story.strikes[0].when ||
        !stage_.spec.calm->read.contains(piece.at.topic))
      continue;
    const Clue first = *std::ranges::find_if(fetches_, [&](const Clue& one) {
      return one.piece->at == piece.at && one.piece->end > piece.first;
    });
    if (!best || first->told < best.first->told) best = {first, again};
  }
  return best;
}

const Seek* Clues::skip() const {
  if (!stage_.spec.calm) return nullptr;
  std::set<std::pair<uint64_t, TopicPartition>> begun;
  OffsetMap starts;
  for (const Seek& seek : stage_.story.seeks) {
    if (std::ranges::count(stage_.spec.calm->committed, seek.at.topic) == 0) continue;
    Offset known = starts.try_emplace(seek.at, seek.to).first->second;
    for (const Clue& commit : commits_)
      if (commit.piece->at == seek.at && commit->delivered <= seek.when)
        known = std::max(known, commit.piece->end);
    if (!begun.emplace(seek.process, seek.at).second)
      for (const Clue& fetch : fetches_)
        if (fetch.piece->at == seek.at && fetch->told <= seek.when)
          known = std::max(known, fetch.piece->end);
    if (const Ledger* log = log_of(seek.at))
      for (const LedgerRecord& record : log->between(known, seek.to))
        if (log->is_committed(log->batches[record.batch])) return &seek;
  }
  return nullptr;
}

Clue Clues::aborted_read() const {
  for (const Clue& fetch : fetches_)
    if (const Ledger* log = fetch->reads_uncommitted ? log_of(fetch.piece->at) : nullptr)
      for (const LedgerRecord& record : log->between(fetch.piece->first, fetch.piece->end))
        if (const LedgerBatch& batch = log->batches[record.batch];
            batch.ended_by && !log->is_committed(batch))
          return fetch;
  return {};
}

}  // namespace taffrail::sim::outside
