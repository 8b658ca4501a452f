// Rules for what a partition's log holds, and for when it deletes.
#include "sim/kafka/audit/items.h"

namespace taffrail::sim {
namespace {

// Returns why the partition had to refuse the batch.
std::optional<std::string> why_fenced(const LedgerProducer& known, const LedgerBatch& batch) {
  if (batch.epoch < known.epoch) return fmt::format("its epoch is {}", known.epoch.value);
  if (batch.marker) {
    if (batch.marker->coordinator_epoch >= known.coordinator_epoch) return std::nullopt;
    return fmt::format("its coordinator of epoch {} has replaced the marker's, of epoch {}",
                       known.coordinator_epoch, batch.marker->coordinator_epoch);
  }
  if (known.open != kNoOffset && (!batch.transactional || batch.epoch != known.epoch))
    return fmt::format("its transaction from offset {} is open", known.open.value);
  const Sequence expected = batch.epoch > known.epoch ? Sequence(0) : known.expected();
  if (batch.first == kNoSequence || batch.first == expected) return std::nullopt;
  return fmt::format("its next sequence is {}", expected.value);
}

Verdict check_sequences(const Ledger& log) {
  std::map<ProducerId, LedgerProducer> producers;
  for (const LedgerBatch& batch : log.batches) {
    if (batch.producer == kNoProducer) continue;
    const auto [known, fresh] = producers.try_emplace(batch.producer);
    const bool is_judged = !fresh && !known->second.is_unknown;
    if (const auto why = !is_judged ? std::nullopt : why_fenced(known->second, batch))
      return refuted(Rule::kNotRefused, log, batch,
                     fmt::format("holds a {} of producer {} with epoch {} and sequence {}",
                                 batch.marker ? "marker" : "batch", batch.producer.value,
                                 batch.epoch.value, batch.first.value),
                     *why)
          .about(subject::producer(batch.producer.value));
    known->second.add(batch);
    if (log.expires_after(batch, Ledger::kEnd)) producers.erase(known);
  }
  return std::nullopt;
}

// Returns the config of the topic that does not allow the record.
const char* broken_limit(const Evidence& evidence, const Ledger& log, const LedgerRecord& record) {
  const TopicConfig& config = log.config;
  const LedgerBatch& batch = log.batches[record.batch];
  const BatchView view = *BatchView::parse(batch.bytes);
  if (batch.marker) return nullptr;
  if (config.compacted && !record.key) return "cleanup.policy";
  if (batch.bytes.size() > static_cast<size_t>(config.max_message_bytes))
    return "max.message.bytes";
  if (config.compression >= 0 && view.codec() != static_cast<Codec>(config.compression))
    return "compression.type";
  if (view.timestamp_type() != config.timestamp_type) return "message.timestamp.type";
  if (config.timestamp_type == TimestampType::kLogAppendTime || record.timestamp < 0)
    return nullptr;
  const int64_t ahead_ms = record.timestamp - evidence.latest_wall_ms(batch.by);
  if (ahead_ms > config.timestamp_after_max_ms) return "message.timestamp.after.max.ms";
  // The batch was appended at most a minute before it was applied.
  if (-ahead_ms - evidence.clock_spread(batch.by).ms() - 60'000 > config.timestamp_before_max_ms)
    return "message.timestamp.before.max.ms";
  return nullptr;
}

Verdict check_limits(const Evidence& evidence, const Ledger& log) {
  for (const LedgerRecord& record : log.records)
    if (const char* config = broken_limit(evidence, log, record))
      return refuted(Rule::kNotRefused, log, log.batches[record.batch],
                     fmt::format("holds the record at offset {}", record.offset.value),
                     fmt::format("{} does not allow that record", config));
  return std::nullopt;
}

bool is_asked_for(const Evidence& evidence, const Ledger& log, const LedgerCommand& command) {
  for (const auto& call : evidence.calls<protocol::DeleteRecordsRequest>())
    for (const auto& item : items_of(call.request.topics))
      if (item.topic == log.topic && item.index == log.key.partition &&
          call.may_cause(command, false) &&
          (item.fields->offset == command.below || item.fields->offset == kNoOffset))
        return true;
  return false;
}

Verdict check_start(const Evidence& evidence, const Ledger& log, const LedgerCommand& command) {
  const auto wrong = [&](Rule rule, std::string why) {
    return refuted(rule, log, command, fmt::format("moves its start to {}", command.below.value),
                   std::move(why))
        .about(offsets_in(log, command.below - 1, command.below));
  };
  if (command.below > log.end_at(command.index))
    return wrong(Rule::kNotRefused, fmt::format("it ends at {}", log.end_at(command.index).value));
  // A command that leaves the start where it is deletes only the entries of queues.
  if (log.config_changed || command.below <= log.start_at(command.index - 1).most)
    return std::nullopt;
  if (log.config.compacted && !log.config.deleted)
    return wrong(Rule::kNotRefused, "its cleanup.policy is compact");
  if (is_asked_for(evidence, log, command)) return std::nullopt;
  if (const Offset stable = log.stable_at(command.index).most; stable < command.below)
    return wrong(Rule::kTooEarly, fmt::format("a transaction is open from {}", stable.value));
  if (log.config.retention_bytes >= 0) return std::nullopt;
  for (const LedgerRecord& record :
       log.between(log.start_at(command.index - 1).most, command.below)) {
    int64_t age_ms = evidence.agreed_wall_ms(command.by) - record.timestamp;
    if (const LedgerBatch& batch = log.batches[record.batch]; batch.is_undated)
      age_ms =
          std::max(age_ms, (command.by - batch.after + evidence.agreed_spread(command.by)).ms());
    if (log.must_stay(record, command.index) &&
        (log.config.retention_ms < 0 || age_ms < log.config.retention_ms))
      return wrong(Rule::kTooEarly,
                   fmt::format("nobody asked for that, the record at {} is at most {} ms old, and "
                               "retention.ms is {}",
                               record.offset.value, age_ms, log.config.retention_ms));
  }
  return std::nullopt;
}

// A tombstone's time begins when the pass that first keeps it ends. The new clean point then waits
// for the sync of its file and a read of the snapshot. Faults can make both long.
Verdict check_forgetting(const Evidence& evidence, const Ledger& log,
                         const LedgerCommand& command) {
  const LedgerRecord* newest = log.find(command.below - 1);
  if (newest == nullptr || log.config_changed) return std::nullopt;
  Instant since = log.batches[newest->batch].after;
  const auto pass =
      std::ranges::lower_bound(log.clean_points, command.below, {}, &Ledger::CleanPoint::offset);
  const Duration saving = (evidence.sync + evidence.removal + evidence.read) * 10 + 50_ms;
  if (pass != log.clean_points.end() && evidence.is_calm(since, pass->by))
    since = std::max(since, pass->after - saving);
  const Duration kept = command.by - since + evidence.agreed_spread(command.by);
  if (kept.ms() >= log.config.delete_retention_ms) return std::nullopt;
  return refuted(Rule::kTooEarly, log, command,
                 fmt::format("lets the tombstones below {} go", command.below.value),
                 fmt::format("they were compacted at most {} ms ago, and delete.retention.ms is {}",
                             kept.ms(), log.config.delete_retention_ms))
      .about(offsets_in(log, newest->offset, newest->offset));
}

Verdict check_expiry(const Evidence& evidence, const Ledger& log, const LedgerCommand& command) {
  // An old timestamp shortens the time to an eighth at most.
  const Duration least = at_least(evidence.config.producer_expiration / 8);
  const auto last = std::ranges::find(log.batches, command.newest, &Applied::index);
  const bool is_open = last != log.batches.end() && last->transactional;
  if (!is_open && command.by - Instant{} + evidence.agreed_spread(command.by) >= least)
    return std::nullopt;
  return refuted(Rule::kTooEarly, log, command,
                 fmt::format("forgets producer {}", command.producer.value),
                 is_open ? "its transaction is open"
                         : fmt::format("producer.id.expiration.ms is {}",
                                       evidence.config.producer_expiration.ms()))
      .about(subject::producer(command.producer.value));
}

Verdict check_clean_point(const Evidence& evidence, const Ledger& log,
                          const Ledger::CleanPoint& pass) {
  const LogIndex index = log.index_by(pass.by);
  const auto wrong = [&](Offset offset, std::string why) {
    return refuted(Rule::kTooEarly, log, {index, {}, pass.after, pass.by},
                   fmt::format("is compacted below offset {}", pass.offset.value), std::move(why))
        .about(offsets_in(log, offset, offset));
  };
  if (const Offset stable = log.stable_at(index).most; stable < pass.offset)
    return wrong(stable, fmt::format("its last stable offset is {}", stable.value));
  if (log.config_changed || log.config.min_compaction_lag_ms == 0) return std::nullopt;
  for (const LedgerRecord& record : log.between(log.start_at(index).most, pass.offset))
    if (const int64_t age_ms = evidence.agreed_wall_ms(pass.by) - record.timestamp;
        age_ms < log.config.min_compaction_lag_ms && !log.batches[record.batch].is_lost)
      return wrong(record.offset,
                   fmt::format("the record at {} is at most {} ms old, and "
                               "min.compaction.lag.ms is {}",
                               record.offset.value, age_ms, log.config.min_compaction_lag_ms));
  return std::nullopt;
}

Verdict check_log(const Evidence& evidence, const Ledger& log) {
  using Kind = LedgerCommand::Kind;
  for (const LedgerCommand& command : log.commands)
    if (Verdict wrong = command.is_lost                 ? std::nullopt
                        : command.kind == Kind::kStart  ? check_start(evidence, log, command)
                        : command.kind == Kind::kForget ? check_forgetting(evidence, log, command)
                                                        : check_expiry(evidence, log, command))
      return wrong;
  for (const Ledger::CleanPoint& pass : log.clean_points)
    if (Verdict wrong = check_clean_point(evidence, log, pass)) return wrong;
  if (Verdict wrong = check_sequences(log)) return wrong;
  return log.config_changed ? std::nullopt : check_limits(evidence, log);
}

}  // namespace

Verdict check_logs(const Evidence& evidence) {
  for (const auto& [key, log] : evidence.logs)
    if (Verdict wrong = log.topic.empty() ? std::nullopt : check_log(evidence, log)) return wrong;
  return std::nullopt;
}

}  // namespace taffrail::sim
