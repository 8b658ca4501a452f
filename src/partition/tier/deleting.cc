// What objects mean for deletion: local retention, total retention, and the waits for uploads.
#include "partition/partition_state.h"
#include "runtime/limit.h"

namespace taffrail {
namespace {

const NoteKind kNoteTierDrop("tier.drop");
const NoteKind kNoteTierDisable("tier.disable");

constexpr Duration kDeletionWaitMax = 10_s;
constexpr Duration kCompactionWaitMax = 60_min;

bool drops_locally(const TopicConfig& config) {
  return config.is_tiered && !config.is_copy_disabled && !config.compacted;
}

TopicConfig with_local_retention(TopicConfig config) {
  if (config.local_retention_ms != -2) config.retention_ms = config.local_retention_ms;
  if (config.local_retention_bytes != -2) config.retention_bytes = config.local_retention_bytes;
  return config;
}

}  // namespace

// --- Local retention.

Offset Tiering::expired_locally(WallTime time) const {
  if (!drops_locally(p_.config)) return {};
  return expired_by(with_local_retention(p_.config), time);
}

Offset Tiering::end_of_lag(WallTime time) const {
  const TopicConfig& config = p_.config;
  if (!config.is_tiered || config.copy_lag_ms == 0 || config.copy_lag_bytes == 0)
    return Offset(INT64_MAX);
  TopicConfig lag = with_local_retention(config);
  if (config.copy_lag_ms > 0) lag.retention_ms = config.copy_lag_ms;
  if (config.copy_lag_bytes > 0) lag.retention_bytes = config.copy_lag_bytes;
  return expired_by(lag, time);
}

Offset Tiering::expired_by(const TopicConfig& config, WallTime time) const {
  RetentionScan scan(config, p_.log.segment_bytes(), p_.log.committed_size_bytes(), time.ms);
  const auto time_of = [&](const LogPiece& piece) {
    if (piece.max_timestamp >= 0) return piece.max_timestamp;
    if (!state_ || state_->uploaded_end() < piece.next_offset) return time.ms;
    return std::ranges::lower_bound(state_->rows, piece.next_offset, {}, &TierRow::end)
        ->aged_from_ms;
  };
  bool goes_on = true;
  p_.log.for_pieces(
      [&](const LogPiece& piece) { return goes_on = scan.add(piece, time_of(piece)); });
  if (goes_on) scan.end();
  return scan.cut() ? scan.cut()->start : Offset(0);
}

std::optional<std::pair<Offset, LogIndex>> Tiering::droppable(Offset wanted) const {
  if (!drops_locally(p_.config) || !state_ || is_unsure() || state_->rows.empty() ||
      state_->rows.front().base > p_.log_start.visible() || p_.log_start.is_pending())
    return std::nullopt;
  Offset limit = std::min(wanted, state_->uploaded_end());
  limit = std::min(limit, p_.owner.view().last_stable);
  // A cut cannot tell which of the records before its log were parked.
  for (const auto& [group, queue] : p_.queues.table().queues())
    if (queue.parking.rule.from < queue.next) limit = std::min(limit, queue.parking.rule.from);
  // A mirror compares its last batch with the source's.
  if (p_.mirroring.role() == MirrorRole::kFollowing)
    limit = std::min(limit, p_.log.committed_offset() - 1);
  // The objects may hold values whose tombstones the compacted file of any replica has forgotten.
  const Offset least =
      std::max({local_start() + 1, p_.log.prefix_offset(), p_.compaction.forget_below()});
  std::optional<std::pair<Offset, LogIndex>> found;
  p_.log.for_pieces([&](const LogPiece& piece) {
    if (piece.next_offset > limit || piece.next_index - 1 > p_.applier.last().index) return false;
    if (piece.next_offset >= least) found = {piece.next_offset, piece.next_index};
    return true;
  });
  return found;
}

Result<> Tiering::drop(Task& task, Term term, Offset wanted, Instant deadline) {
  const auto edit = [&](TierState& state) -> Result<> {
    const auto to = droppable(wanted);
    if (!to) return {};
    // The log's beginning no longer shows the log start, and a replay without a snapshot needs it.
    PartitionCommand total;
    total.start = p_.log_start.visible();
    if (total.start > Offset(0)) TRY(p_.propose(total));
    p_.runtime.note(kNoteTierDrop, [&](Note& note) {
      note.says("proposes to keep {} below offset {} only in the bucket, which has it below {}",
                p_.key.text(), to->first.value, state.uploaded_end().value)
          .about(subject::offsets(p_.key.text(), local_start().value, to->first.value - 1));
    });
    std::tie(state.local_start, state.local_first) = *to;
    return {};
  };
  return change(task, term, edit, deadline);
}

// --- Total retention.

// A row that was folded after `unfolded_` was made may overlap the rows before it.
std::vector<TierRow> Tiering::refined_rows() const {
  std::vector<TierRow> rows;
  if (unfolded_in_ == std::pair(p_.term, state_->generation)) rows = unfolded_;
  for (const TierRow& row : state_->rows)
    if (rows.empty() || row.end > rows.back().end) rows.push_back(row);
  return rows;
}

std::vector<LogPiece> Tiering::retained_rows() const {
  std::vector<LogPiece> pieces;
  if (!state_ || !has_cold_records()) return pieces;
  int64_t bytes_before = 0;
  for (const TierRow& row : refined_rows()) {
    const auto size = static_cast<ByteCount>(row.bytes_through - bytes_before);
    bytes_before = row.bytes_through;
    if (row.end > p_.log_start.visible())
      pieces.push_back({{}, row.base, row.end, size, std::max<int64_t>(row.aged_from_ms, 0)});
  }
  return pieces;
}

void Tiering::prepare_retention(Task& task) {
  if (p_.log_start.hand_over_gap()) return;
  const auto is_disabled = [this] {
    if (!p_.owner.is_leader() || p_.config.is_tiered) return false;
    if (has_cold_records()) return p_.config.deletes_on_disable;
    // The command that moved the log's start may be lost with all snapshots. Once the topic is
    // tiered, the deleted records would pass for cold ones that the table lacks.
    return cold != nullptr && p_.log_start.requested().start < p_.log.start_offset() &&
           p_.owner.log_start_is_current();
  };
  PartitionCommand command;
  command.start = local_start();
  if (is_disabled() && p_.options.clearances->obtain_to_delete(task) && is_disabled() &&
      p_.propose(command))
    p_.runtime.note(kNoteTierDisable, [&](Note& note) {
      note.says("proposes to delete {} below offset {}, because it is not tiered", p_.key.text(),
                command.start.value)
          .about(subject::offsets(p_.key.text(), 0, command.start.value - 1));
    });
  if (cold == nullptr || (p_.config.retention_ms < 0 && p_.config.retention_bytes < 0)) return;
  // Without the bucket, retention goes by whole rows.
  const Instant deadline = p_.runtime.now() + 1_s;
  while (state_ && has_cold_records() && !is_unsure() && p_.owner.is_leader()) {
    const std::pair made_in(p_.term, state_->generation);
    const std::vector<TierRow> rows = refined_rows();
    const auto first = std::ranges::upper_bound(rows, p_.log_start.visible(), {}, &TierRow::end);
    if (first == rows.end() || first->level == 0) return;
    Faulty<std::vector<TierRow>> below = cold->unfold(task, p_.owner, *first, deadline);
    if (!below) return;
    // The row before them tells the size of the first.
    if (first != rows.begin() && first[-1].end == first->base)
      below->insert(below->begin(), first[-1]);
    unfolded_ = *std::move(below);
    unfolded_in_ = made_in;
    // Only rows that the table itself lacks are kept, so that their number stays bounded.
    for (auto row = first + 1; row != rows.end() && std::ranges::count(state_->rows, *row) == 0;
         ++row)
      unfolded_.push_back(*row);
  }
}

// --- Waiting for uploads. Each wait is bounded, so that a bucket that is away fills no disk.

void Tiering::keep_for_backup(Instant until) { kept_until_ = std::max(kept_until_, until); }

bool Tiering::delays_deletion(Offset start) {
  const Instant now = p_.runtime.now();
  if (now >= kept_until_ || !wake_uploader || (state_ && start <= state_->uploaded_end())) {
    deletion_waits_since_.reset();
    return false;
  }
  if (std::exchange(awaited_end_, start) != start) wake_uploader();
  if (!deletion_waits_since_) deletion_waits_since_ = now;
  return now < *deletion_waits_since_ + kDeletionWaitMax;
}

Offset Tiering::compactable_end() {
  const Offset uploaded = state_ ? state_->uploaded_end() : kNoOffset;
  const Offset all(INT64_MAX);
  if (uploaded < std::max(p_.log.prefix_offset(), p_.log.start_offset())) return all;
  if (uploaded >= p_.log.committed_offset()) return uploaded;
  if (!compaction_waits_since_) compaction_waits_since_ = p_.runtime.now();
  const Duration most =
      std::min(drawn_limit(p_.runtime, "tier.compaction_wait", kCompactionWaitMax, 1_s),
               Duration::from_ms(p_.config.max_compaction_lag_ms));
  return p_.runtime.now() < *compaction_waits_since_ + most ? uploaded : all;
}

}  // namespace taffrail
