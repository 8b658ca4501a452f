// How a partition with few new records gets into a backup without a request of its own. Its records
// from the end of its table to the cut become a part of a bundle. The table does not change, so the
// next backup bundles them again, until that has cost as much as an object would.
#include "runtime/entropy.h"
#include "tier/upload/job.h"

namespace taffrail::tier {
namespace {

const NoteKind kNotePutBundle("tier.put_bundle");

/// A partition gets an object of its own after so many bundles, however small its parts are.
constexpr ByteCount kBundlesInARowMax = 128;

}  // namespace

// --- A partition's part.

void UploadJob::choose_bundle(Partition& partition) {
  const ByteCount most = broker_.config().tier.bundled_bytes;
  const auto waiting =
      static_cast<ByteCount>(std::max<int64_t>(partition.tiering().waiting_bytes, 1));
  const bool holds_up_compaction = std::exchange(partition.tiering().holds_up_compaction, false);
  has_chosen_bundle_ =
      context_.may_bundle && !refusal_ && !holds_up_compaction && bundle_cost_ + waiting <= most;
  part_.reset();
}

// The first object of a generation is never bundled, so a backup's entry always has a table.
bool UploadJob::uses_bundle(const Partition& partition) const {
  const auto table = partition.tiering().applied();
  return has_chosen_bundle_ && !is_copy_stopped(partition) && may_upload(partition) && table &&
         !table->rows.empty() && table->uploaded_end() < cut_ && !needs_generation(partition) &&
         (!part_ ||
          (part_->generation == table->generation && part_->place.base <= table->uploaded_end()));
}

bool UploadJob::needs_bundle(const Partition& partition) const {
  return !part_ && uses_bundle(partition);
}

Result<UploadJob::Part> UploadJob::read_part(Task& task) {
  const Partition* partition = TRY(led());
  const TierConfig& config = broker_.config().tier;
  const auto own = partition->tiering().applied();
  const Offset from = own->uploaded_end();
  const Offset end = cut_;
  Part part{cut_number_, end, own->generation};
  if (end > partition->view().high_watermark) return fail(Errc::kBusy);
  const auto expected =
      static_cast<ByteCount>(std::max<int64_t>(partition->tiering().waiting_bytes, 0));
  ObjectWriter object(from, config.block_bytes, std::min(expected, config.bundled_bytes),
                      broker_.shard_clearances().stamp());
  TRY(read_log(task, object, end, config.bundled_bytes));
  // Deletion and compaction drop aborted ranges, and compaction may have removed a value.
  partition = TRY(led());
  if (object.end() != end || from < partition->tiering().local_start() ||
      from < partition->log().prefix_offset())
    return fail(Errc::kBusy);
  TierState table{.line = own->line, .generation = own->generation};
  part.bytes = object.finish(table, draw() | kTailBits, partition->producer_table().aborted());
  part.place.base = table.rows.back().base;
  if (part.place.base != from) return fail(Errc::kBusy);
  return part;
}

void UploadJob::set_part(int64_t cut, std::optional<Part> part) {
  if (cut != cut_number_ || (part && part->end != cut_)) return;
  has_chosen_bundle_ = part.has_value();
  part_ = std::move(part);
  if (!part_) return;
  bundled_end_ = cut_;
  bundled_bytes_ = part_->place.size_bytes;
  bundle_cost_ += std::max(static_cast<ByteCount>(bundled_bytes_),
                           broker_.config().tier.bundled_bytes / kBundlesInARowMax);
}

void UploadJob::offer_part(const Partition& partition, TierPartition& report) const {
  if (part_ && uses_bundle(partition)) report.part = part_->place;
}

void UploadJob::count_part(TierPartition& report) const {
  if (report.newest.random == 0 || bundled_end_ <= report.newest.end) return;
  report.newest.end = bundled_end_;
  const int64_t bytes = bundled_end_ < report.end
                            ? std::min(bundled_bytes_, report.waiting_bytes - 1)
                            : report.waiting_bytes;
  report.waiting_bytes -= std::max<int64_t>(bytes, 0);
  report.uploaded_bytes += std::max<int64_t>(bytes, 0);
}

// --- A shard's bundles.

void Bundler::add(std::shared_ptr<UploadJob> job) {
  if (scope_.cancelled() || std::exchange(job->is_bundling, true)) return;
  queue_.push_back(std::move(job));
  if (!std::exchange(is_running_, true))
    context_.shard.broker().runtime().spawn(scope_, "tier/bundle",
                                            [this](Task& task) { run(task); });
}

void Bundler::stop(Task& task) {
  scope_.cancel();
  scope_.join(task);
}

void Bundler::run(Task& task) {
  while (!queue_.empty() && !task.cancelled()) (void)fill_and_store(task);
  is_running_ = false;
}

// After any failure the partitions upload objects of their own, and report what hinders those.
Result<> Bundler::fill_and_store(Task& task) {
  BrokerContext& broker = context_.shard.broker();
  const TierConfig& config = broker.config().tier;
  const ByteCount most = std::max(config.object_bytes / 2, config.bundled_bytes);
  const std::shared_ptr<void> memory = TRY(context_.shard.reserve(task, 2 * most));
  const std::string archive = context_.archive;
  const std::string random = broker.runtime().entropy().bytes(8);
  const uint64_t bundle = ByteReader(as_bytes(random)).u64() | 1;
  std::vector<std::pair<std::shared_ptr<UploadJob>, UploadJob::Part>> parts;
  ByteWriter bytes;
  // A job that is alive still has the archive of this bundle.
  while (!queue_.empty() && bytes.size() < most && archive == context_.archive) {
    const std::shared_ptr<UploadJob> job = std::move(queue_.front());
    queue_.pop_front();
    const Result<Partition*> partition = job->led();
    const int64_t cut = job->cut_number();
    if (partition && job->needs_bundle(**partition)) {
      if (Result<UploadJob::Part> part = job->read_part(task)) {
        part->place = {bundle, static_cast<int64_t>(bytes.size()), std::ssize(part->bytes),
                       part->place.base};
        bytes.bytes(std::exchange(part->bytes, {}).view());
        parts.emplace_back(job, *std::move(part));
        continue;
      }
      job->set_part(cut, std::nullopt);
    }
    job->is_bundling = false;
  }
  if (parts.empty()) return {};
  const std::string key = bundle_key(archive, bundle);
  broker.runtime().note(kNotePutBundle, [&](Note& note) {
    note.says("uploads the new records of {} partitions as {}", parts.size(), key);
  });
  const Result<> stored = store(task, key, Slice(bytes.view()));
  for (const auto& [job, part] : parts) {
    job->set_part(part.cut, stored ? std::optional(part) : std::nullopt);
    job->is_bundling = false;
  }
  return stored;
}

Result<> Bundler::store(Task& task, const std::string& key, Slice bytes) {
  const ByteCount size = bytes.size();
  TRY(context_.pace(task, size));
  const Instant since = context_.shard.broker().runtime().now() - 60_s;
  const auto bucket = TRY(context_.shard.buckets().own(task, since, context_.deadline_of_put(0)));
  TRY(bucket->put(task, key, std::move(bytes), context_.deadline_of_put(size)));
  const s3::Part end = TRY(bucket->get(task, key, std::nullopt, 1, context_.deadline_of_put(0)));
  if (end.object_bytes != size) return fail(Errc::kCorrupt, key + " has another size");
  context_.uploaded_bytes += size;
  return {};
}

}  // namespace taffrail::tier
