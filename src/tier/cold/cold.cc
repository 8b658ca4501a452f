// The part of a shard's service that reads objects: for partitions, and for `tier verify`.
#include "partition/tier/cold.h"

#include <fmt/core.h>

#include <algorithm>

#include "controller/configs/config_layers.h"
#include "record/batch.h"
#include "tier/cold/borrowed.h"
#include "tier/cold/cache.h"

namespace taffrail::tier {
namespace {

constexpr Duration kColdSearchTime = 10_s;
constexpr Duration kColdUpkeepPause = 1_s;
constexpr Duration kColdReviewPause = 5_s;
constexpr size_t kVerifyFindingsMax = 100;

struct ColdSearch {
  int64_t least_ms;
  Offset from;
  Offset end;
  Instant deadline;

  bool may_be_in(const auto& row_or_block) const {
    return row_or_block.newest_ms >= least_ms && row_or_block.end > from && row_or_block.base < end;
  }
};

class ShardCold final : public Cold {
 public:
  explicit ShardCold(Shard& shard)
      : broker_(shard.broker()),
        runtime_(broker_.runtime()),
        objects_(shard),
        cache_(shard, objects_),
        copier_(shard, objects_) {}

  void on_applied() override;
  Result<TierReply> serve(Task& task, const TierRequest& request, Instant deadline) override;
  void report(TierReply& reply) const override {
    objects_.report(reply);
    copier_.report(reply);
  }
  void count(TierFigures& figures) const override {
    objects_.count(figures);
    figures.memory_bytes += static_cast<int64_t>(cache_.used_bytes());
  }
  void stop(Task& task) override {
    scope_.cancel();
    scope_.join(task);
    copier_.stop(task);
    cache_.stop(task);
  }

  Load ask(Partition& partition, Offset from) override { return cache_.ask(partition, from); }
  bool has_damage(const Partition& partition) const override {
    return objects_.has_damage(partition.key());
  }
  Faulty<Batches> read(Task& task, Partition& partition, Offset from, ByteCount max,
                       Instant deadline) override {
    return cache_.read(task, partition, from, max, deadline);
  }
  Faulty<Slice> find_by_time(Task& task, Partition& partition, int64_t least_ms, Offset from,
                             Offset end) override;
  Faulty<std::vector<TierRow>> unfold(Task& task, Partition& partition, TierRow row,
                                      Instant deadline) override;

 private:
  Faulty<Slice> search_rows(Task& task, Partition& partition, const FooterSource& footers,
                            const std::vector<TierRow>& rows, const ColdSearch& search);
  Faulty<Slice> search_object(Task& task, Partition& partition, const Footer& footer,
                              const ColdSearch& search);
  Result<> verify_next(Task& task, const ColdTable& table, TierPartition& at, Duration time);
  void reread(Task& task, const DamageItem& item);

  BrokerContext& broker_;
  Runtime& runtime_;
  ColdObjects objects_;
  BlockCache cache_;
  BorrowedCopier copier_;
  Scope scope_;
};

void ShardCold::on_applied() {
  if (broker_.config().tier.url.empty()) return;
  const ConfigMap configs =
      acting_configs(broker_.controller().image(), broker_.id(), broker_.config().static_configs);
  const auto set = configs.find("remote.log.manager.fetch.max.bytes.per.second");
  const int64_t rate = set == configs.end() ? INT64_MAX : config_number(set->second);
  cache_.set_rate(static_cast<ByteCount>(std::max<int64_t>(rate / runtime_.shard_count(), 1)));
  if (!scope_.empty()) return;
  runtime_.spawn(scope_, "tier/cold", [this](Task& task) {
    const Duration pause = std::min(kColdUpkeepPause, broker_.config().housekeeping_interval);
    for (uint64_t round = 0; runtime_.sleep_for(task, pause); ++round) {
      cache_.expire();
      // A restore's item stays while it borrows, unless the metadata has lost it.
      const auto& items = broker_.controller().image().archive_items();
      if (round % 30 == 0 || items.lower_bound("restore/") != items.end()) copier_.look();
    }
  });
  runtime_.spawn(scope_, "tier/damage", [this](Task& task) {
    while (runtime_.sleep_for(task, kColdReviewPause))
      objects_.review(task, runtime_.now() + kColdSearchTime);
  });
  runtime_.spawn(scope_, "tier/damage-items", [this](Task& task) {
    while (runtime_.sleep_for(task, kColdUpkeepPause)) {
      objects_.record(task);
      for (const DamageItem& item : damage_items(broker_.controller().image())) reread(task, item);
    }
  });
}

Faulty<std::vector<TierRow>> ShardCold::unfold(Task& task, Partition& partition, TierRow row,
                                               Instant deadline) {
  const ColdTable table = cold_table_of(partition);
  if (!table.state || scope_.cancelled()) return std::unexpected(bucket_fault());
  auto rows = unfold_row(row, objects_.footers(task, table, deadline));
  if (!rows) return std::unexpected(bucket_fault());
  return *std::move(rows);
}

Faulty<Slice> ShardCold::find_by_time(Task& task, Partition& partition, int64_t least_ms,
                                      Offset from, Offset end) {
  const ColdTable table = cold_table_of(partition);
  // Offsets that the table lacks may hold the answer.
  if (!table.state || table.state->uploaded_end() < end || table.state->rows.front().base > from ||
      scope_.cancelled())
    return std::unexpected(bucket_fault());
  const Instant deadline = runtime_.now() + kColdSearchTime;
  return search_rows(task, partition, objects_.footers(task, table, deadline), table.state->rows,
                     {least_ms, from, end, deadline});
}

Faulty<Slice> ShardCold::search_rows(Task& task, Partition& partition, const FooterSource& footers,
                                     const std::vector<TierRow>& rows, const ColdSearch& search) {
  for (const TierRow& row : rows) {
    if (!search.may_be_in(row)) continue;
    Faulty<Slice> found = std::unexpected(bucket_fault());
    if (row.level > 0) {
      if (const auto below = unfold_row(row, footers))
        found = search_rows(task, partition, footers, *below, search);
    } else if (const auto footer = footers(row.object)) {
      found = search_object(task, partition, **footer, search);
    }
    if (!found || !found->empty()) return found;
  }
  return Slice();
}

Faulty<Slice> ShardCold::search_object(Task& task, Partition& partition, const Footer& footer,
                                       const ColdSearch& search) {
  for (const Block& block : footer.blocks) {
    if (!search.may_be_in(block)) continue;
    for (Offset next = std::max(block.base, search.from); next < std::min(block.end, search.end);) {
      const Batches one = TRY(cache_.read(task, partition, next, 1, search.deadline));
      const BatchView batch = *BatchView::of(one.batches.front());
      if (batch.max_timestamp() >= search.least_ms) return one.batches.front();
      next = batch.next_offset();
    }
  }
  return Slice();
}

// Moves `at` past the next object, or past all that damage hides, unless the bucket is in trouble.
Result<> ShardCold::verify_next(Task& task, const ColdTable& table, TierPartition& at,
                                Duration time) {
  for (std::vector<TierRow> rows = table.state->rows;;) {
    const auto row = std::ranges::upper_bound(rows, at.start, {}, &TierRow::end);
    if (row == rows.end() || row->base > at.start) {
      at.start = row == rows.end() ? at.end : row->base;
      return fail(Errc::kCorrupt, "the partition's table names no object for them");
    }
    if (row->level > 0) {
      auto below = unfold_row(*row, objects_.footers(task, table, runtime_.now() + time));
      if (!below && means_damage(below.error())) at.start = row->end;
      rows = TRY(std::move(below));
      continue;
    }
    const auto object = objects_.whole(task, table, row->object, time);
    if (const auto held = object ? object->footer.check_holds(at.start) : Result<>(); !held) {
      at.start = object->footer.first();
      return held;
    }
    if (object || means_damage(object.error())) at.start = row->end;
    if (!object) return std::unexpected(object.error());
    at.uploaded_bytes += static_cast<int64_t>(object->bytes.size());
    return {};
  }
}

// Narrows the item to its first bad object. A new leader thereby learns what the last one knew.
void ShardCold::reread(Task& task, const DamageItem& item) {
  Partition* partition = broker_.find_partition(item.key);
  if (item.is_mended() || partition == nullptr || !partition->is_leader() ||
      !partition->log_start_is_current() || partition->tiering().is_unsure() ||
      has_damage(*partition))
    return;
  const ColdTable table = cold_table_of(*partition);
  TierPartition at = describe_partition(*partition);
  at.end = std::min(item.end, std::max(at.newest.end, at.local_start));
  DamageItem rest = item;
  const Instant end = runtime_.now() + kColdReviewPause;
  rest.start = at.start = std::max(at.start, item.start);
  while (table.state && at.start < at.end && runtime_.now() < end &&
         verify_next(task, table, at, kColdSearchTime))
    rest.start = at.start;
  if (rest.start >= at.end) rest.start = rest.end;
  partition = broker_.find_partition(item.key);
  if (rest == item || partition == nullptr || partition->epoch() != at.term) return;
  // The table of a deposed leader may lack the object.
  if (const auto held = partition->hold(); partition->confirm_leads(task, runtime_.now() + 1_s))
    return;
  (void)change_damage(task, broker_, item, rest);
}

Result<TierReply> ShardCold::serve(Task& task, const TierRequest& request, Instant deadline) {
  const PartitionKey key = request.partitions.front().key;
  if (broker_.controller().image().find_partition(key) == nullptr)
    return TierReply{protocol::ErrorCode::kUnknownTopicOrPartition, "There is no such partition."};
  const Partition* partition = broker_.find_partition(key);
  if (partition == nullptr || !partition->leads_with_all_applied())
    return fail(Errc::kUnavailable, "the partition has no leader");
  const ColdTable table = cold_table_of(*partition);
  const std::string name = cold_subject(*partition);
  TierReply reply;
  TierPartition& at = reply.partitions.emplace_back(describe_partition(*partition));
  at.end = table.state ? std::max(table.state->uploaded_end(), at.local_start) : at.start;
  at.start = std::max(at.start, request.partitions.front().start);
  at.uploaded_bytes = 0;
  const Offset first = at.start;
  const Instant last_begin =
      runtime_.now() + Duration::from_ms((deadline - runtime_.now()).ms() / 4);
  while (at.start < at.end && reply.findings.size() < kVerifyFindingsMax &&
         (at.start == first || runtime_.now() < last_begin)) {
    const Offset from = at.start;
    const Result<> sound = verify_next(task, table, at, deadline - runtime_.now());
    if (sound) continue;
    // The object may have been deleted, replaced or copied here meanwhile.
    partition = broker_.find_partition(key);
    const auto now = partition == nullptr ? nullptr : partition->tiering().applied();
    if (!now || now->generation != table.state->generation ||
        now->copied_end != table.state->copied_end)
      at.start = from;
    if (at.start == first) return fail(Errc::kUnavailable, sound.error());
    if (at.start == from) break;
    if (at.start > partition->view().log_start)
      reply.findings.push_back({"object damaged", name,
                                fmt::format("offsets {} to {}: {}", from.value, at.start.value - 1,
                                            sound.error().message),
                                true});
  }
  objects_.record(task);
  return reply;
}

}  // namespace

std::unique_ptr<Cold> make_cold(Shard& shard) { return std::make_unique<ShardCold>(shard); }

}  // namespace taffrail::tier
