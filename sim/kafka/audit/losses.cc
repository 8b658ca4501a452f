// What a loss does to the ledger of a partition. The rules of the audit see only the result.
#include <algorithm>
#include <utility>

#include "sim/kafka/audit/ledger.h"

namespace taffrail::sim {

void Ledger::lose(const Hole& hole) {
  if (hole.part == GivenUp::kState) return forget_up_to(hole.end - 1);
  const bool takes_offsets = hole.part == GivenUp::kRecords;
  if (takes_offsets || hole.part == GivenUp::kUnconfirmed) holes.push_back(hole);
  for (LedgerBatch& batch : batches) {
    const Offset ended_at = batch.ended_by ? batches[*batch.ended_by].base : Offset(INT64_MAX);
    if (takes_offsets) {
      batch.is_lost |= hole.holds(batch.base);
      batch.is_broken |= batch.transactional && (batch.is_lost || hole.holds(ended_at));
    } else if (batch.transactional && batch.producer == hole.producer && batch.base < hole.base &&
               hole.base <= ended_at) {
      batch.is_broken = batch.may_vanish = true;
      batch.may_appear |= hole.part == GivenUp::kUndecidedTransaction;
    }
    batch.is_forgotten |= batch.is_lost || batch.is_broken;
  }
  for (LedgerCommand& command : commands) {
    if (!hole.replaces(command.index)) continue;
    command.is_lost = true;
    const auto newest = std::ranges::find(batches, command.newest, &Applied::index);
    if (newest != batches.end()) newest->is_forgotten = true;
  }
}

void Ledger::forget_up_to(LogIndex last) {
  for (LedgerBatch& batch : batches) {
    if (batch.index > last) break;
    batch.is_forgotten = true;
    batch.is_broken |=
        batch.transactional && (!batch.ended_by || batches[*batch.ended_by].index > last);
  }
}

void Ledger::cut(LogIndex from, LogIndex prefix) {
  // A compaction has carried the commit out, so these records stay visible without its marker.
  for (LedgerBatch& batch : batches)
    batch.may_appear |= batch.index <= prefix && batch.transactional && is_committed(batch) &&
                        batches[*batch.ended_by].index >= from;
  const auto lost = std::ranges::lower_bound(batches, from, {}, &Applied::index);
  cut_off.insert(cut_off.end(), lost, batches.end());
  batches.erase(lost, batches.end());
  std::erase_if(entries, [&](const Applied& entry) { return entry.index >= from; });
  std::erase_if(records, [&](const LedgerRecord& one) { return one.batch >= batches.size(); });
  stand_ins_.erase(stand_ins_.lower_bound(from), stand_ins_.end());
  clean_points.clear();

  // A log start outlives the entry that set it, as far as the log reaches.
  const Offset end = end_at(kEnd);
  for (LedgerCommand& command : commands) {
    if (command.index < from) continue;
    command.is_lost = true;
    command.index = from - 1;
    command.below = std::min(command.below, end);
  }
  std::erase_if(commands, [&](const LedgerCommand& command) {
    return command.is_lost && command.kind == LedgerCommand::Kind::kExpire;
  });
  for (Hole& hole : holes) {
    hole.end = std::min(hole.end, from);
    hole.next = std::min(hole.next, end);
  }

  open_.clear();
  for (LedgerBatch& batch : batches) batch.ended_by.reset();
  for (LedgerRecord& record : records) record.replaced_at = Offset(INT64_MAX);
  for (size_t position = 0; position < batches.size(); ++position) link(position);
  forget_up_to(prefix);
}

bool Ledger::is_in_hole(Offset offset, std::optional<GivenUp> kind) const {
  return std::ranges::any_of(holes, [&](const Hole& hole) {
    return hole.holds(offset) && hole.part == kind.value_or(hole.part);
  });
}

bool Ledger::withdraw(Allowance allowance) {
  bool had_any = false;
  const auto clear = [&](bool& mark) { had_any |= std::exchange(mark, false); };
  for (LedgerBatch& batch : batches) {
    if (allowance == Allowance::kLostRecords) clear(batch.is_lost);
    if (allowance == Allowance::kProducers) clear(batch.is_forgotten);
    if (allowance == Allowance::kTransactions)
      for (bool* mark : {&batch.is_broken, &batch.may_vanish, &batch.may_appear}) clear(*mark);
  }
  if (allowance == Allowance::kLostRecords) had_any |= !std::exchange(holes, {}).empty();
  if (allowance == Allowance::kTransactions) had_any |= !std::exchange(cut_off, {}).empty();
  if (allowance == Allowance::kCommands)
    had_any |= std::erase_if(commands, [](const LedgerCommand& one) { return one.is_lost; }) > 0;
  return had_any;
}

}  // namespace taffrail::sim
