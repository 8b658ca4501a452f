// A shard's uploader: one fiber looks at the partitions that are led here, and a few run their
// jobs.
#include <fmt/core.h>

#include <set>

#include "api/trash.h"
#include "base/internal_topics.h"
#include "controller/configs/config_layers.h"
#include "controller/configs/features.h"
#include "partition/tier/coverage.h"
#include "security/identity.h"
#include "tier/backup/steward.h"
#include "tier/upload/job.h"

namespace taffrail::tier {
namespace {

constexpr size_t kUploadWorkersMax = 16;
constexpr size_t kIdleChecksOfRoundMax = 8;

std::string describe_damage(const Partition& partition, const UploadJob& job) {
  const auto table = partition.tiering().applied();
  const Offset start = partition.view().log_start;
  const Offset local = partition.tiering().local_start();
  if (partition.log_start_is_current() && start < local &&
      !(table && table_covers(*table, start, local)))
    return fmt::format(
        "its leader has lost the table of the objects below offset {}: start its other replicas, "
        "or restore a backup under another name and then delete the records below that offset",
        local.value);
  if (job.damage().empty()) return {};
  return job.damage() +
         "; no local records are dropped until the object is put back or its records are deleted";
}

class Uploader final : public Part {
 public:
  explicit Uploader(Shard& shard) : context_{shard}, broker_(shard.broker()) {}

  void on_applied() override;
  void on_partition(Partition& partition) override;
  Result<TierReply> serve(Task& task, const TierRequest& request, Instant deadline) override;
  void report(TierReply& reply) const override;
  void count(TierFigures& figures) const override;
  void stop(Task& task) override;

 private:
  using Job = std::shared_ptr<UploadJob>;
  bool concerns(const Partition& partition) const;
  void consider(const Job& job, bool may_only_check = false);
  void work(Task& task);
  void run_rounds(Task& task);

  UploadContext context_;
  BrokerContext& broker_;
  Bundler bundler_{context_};
  std::map<PartitionKey, Job> jobs_;
  std::deque<Job> queue_;
  std::vector<Job> running_;
  size_t workers_ = 0;
  bool is_started_ = false;
  bool has_new_metadata_ = false;
  Scope scope_;
};

void Uploader::on_applied() {
  if (broker_.config().tier.url.empty()) return;
  const ClusterImage& image = broker_.controller().image();
  const std::optional<ArchiveRecord> archive = archive_of(image);
  context_.archive = archive && archive->is_marked ? archive->name : "";
  context_.edition = backup::edition_of(image);
  const ConfigMap configs = acting_configs(image, broker_.id(), broker_.config().static_configs);
  const auto set = configs.find("remote.log.manager.copy.max.bytes.per.second");
  const int64_t all = set == configs.end() ? INT64_MAX : config_number(set->second);
  const int64_t rate = std::max<int64_t>(all / broker_.runtime().shard_count(), 1);
  if (std::exchange(context_.bytes_per_second, rate) != rate) context_.sends_from = {};
  context_.erases_within = backup::backup_retention(image) / 4;
  context_.may_bundle = feature_level(image, kFormatVersion) >= kDeliveryFormatLevel;
  context_.drops_for_moves = is_config_true(configs, "follower.fetch.last.tiered.offset.enable");
  has_new_metadata_ = true;
  if (!std::exchange(is_started_, true))
    broker_.runtime().spawn(scope_, "tier/uploader", [this](Task& task) { run_rounds(task); });
  if (!context_.drops_for_moves) return;
  for (const auto& [key, job] : jobs_)
    if (const PartitionRecord* record = image.find_partition(key); record && record->moving())
      consider(job);
}

// A new leader may have yet to apply its first table.
bool Uploader::concerns(const Partition& partition) const {
  const ClusterImage& image = broker_.controller().image();
  const TopicRecord* topic = image.find_topic(partition.key().topic);
  return partition.is_leader() && topic != nullptr &&
         (!partition.log_start_is_current() || partition.tiering().applied() ||
          is_uploaded(image, *topic));
}

void Uploader::on_partition(Partition& partition) {
  const PartitionKey key = partition.key();
  if (const auto old = jobs_.find(key); old != jobs_.end()) {
    if (old->second->led()) return;
    old->second->cancel();
    jobs_.erase(old);
  }
  if (!is_started_ || !concerns(partition)) return;
  jobs_[key] = std::make_shared<UploadJob>(context_, partition);
  partition.tiering().wake_uploader = [this, key] {
    if (const auto job = jobs_.find(key); job != jobs_.end()) consider(job->second);
  };
}

void Uploader::consider(const Job& job, bool may_only_check) {
  const Result<Partition*> partition = job->led();
  if (!partition || scope_.cancelled()) return;
  if (!job->is_due(**partition, may_only_check) || std::exchange(job->is_queued, true)) return;
  queue_.push_back(job);
  if (workers_ >= std::min(kUploadWorkersMax, running_.size() + queue_.size())) return;
  ++workers_;
  broker_.runtime().spawn(scope_, "tier/upload", [this](Task& task) { work(task); });
}

void Uploader::work(Task& task) {
  for (; !queue_.empty() && !task.cancelled(); give_way(task)) {
    const Job job = running_.emplace_back(std::move(queue_.front()));
    queue_.pop_front();
    job->run(task);
    std::erase(running_, job);
    job->is_queued = false;
    consider(job);
  }
  --workers_;
}

void Uploader::run_rounds(Task& task) {
  Runtime& runtime = broker_.runtime();
  while (runtime.sleep_for(task, context_.pause())) {
    if (std::exchange(has_new_metadata_, false))
      for (Partition* partition : broker_.partitions()) on_partition(*partition);
    context_.free_idle_buffers();
    if (jobs_.empty()) continue;
    // The trash empties itself from 75% on.
    const Result<DiskSpace> space = runtime.disk().space(task);
    context_.is_disk_short = space && space->free < (space->total - space->reserved) / 5 &&
                             broker_.trash().size_bytes() == 0;
    size_t seen = 0;
    for (auto next = jobs_.begin(); next != jobs_.end();) {
      const auto [key, job] = *next;
      if (const Result<Partition*> partition = job->led();
          partition && (job->is_queued || concerns(**partition))) {
        consider(job, running_.size() + queue_.size() < kIdleChecksOfRoundMax);
      } else {
        job->cancel();
        jobs_.erase(next);
      }
      if (++seen % 256 == 0) give_way(task);
      next = jobs_.upper_bound(key);
    }
  }
}

Result<TierReply> Uploader::serve(Task&, const TierRequest& request, Instant) {
  std::map<PartitionKey, const TierPartition*> named;
  for (const TierPartition& partition : request.partitions) named[partition.key] = &partition;
  const std::set<TopicId> topics(request.topics.begin(), request.topics.end());
  const bool uploads = request.action == TierRequest::Action::kUpload;
  TierReply reply;
  // I-O3: this node may not know yet of a new archive or edition. Version 0.5 names none.
  if (uploads && !request.name.empty() && request.name != context_.edition) return reply;
  for (Partition* partition : broker_.partitions()) {
    const PartitionKey& key = partition->key();
    if (((uploads || !named.empty()) && !named.contains(key)) ||
        (!topics.empty() && !topics.contains(key.topic)) || !partition->log_start_is_current() ||
        !concerns(*partition) || partition->tiering().is_unsure())
      continue;
    on_partition(*partition);
    const auto job = jobs_.find(key);
    if (job != jobs_.end() && uploads) job->second->want(*partition, request.cut, *named[key]);
    if (job != jobs_.end()) consider(job->second, uploads);
    TierPartition& out = reply.partitions.emplace_back(describe_partition(*partition));
    out.trouble = job != jobs_.end() ? job->second->trouble(*partition)
                                     : "its leader does not have the setting tier.url";
    if (job == jobs_.end()) continue;
    if (!uploads) {
      job->second->count_part(out);
      continue;
    }
    if (job->second->needs_bundle(*partition)) bundler_.add(job->second);
    job->second->offer_part(*partition, out);
    if (!out.is_bundled()) job->second->offer_tail(*partition, out);
    // A backup must not call itself whole on the word of a table whose objects may be gone.
    if (job->second->is_provisional(*partition))
      out.newest = {};
    else if (job->second->doubts_cold_records())
      reply.findings.push_back(
          {.name = "objects in doubt",
           .subject = fmt::format("{}-{}", partition->topic_name(), key.partition),
           .text = "it was reset to an earlier state, so its oldest objects may still be removed"});
  }
  return reply;
}

void Uploader::report(TierReply& reply) const {
  size_t behind = 0;
  size_t damaged = 0;
  for (const auto& [key, job] : jobs_) {
    const Partition* partition = job->led().value_or(nullptr);
    if (partition == nullptr) continue;
    const std::string damage = describe_damage(*partition, *job);
    if (!job->is_behind() && damage.empty()) continue;
    const std::string name = fmt::format("{}-{}", partition->topic_name(), key.partition);
    if (job->is_behind() && ++behind <= kFindingsOfShardMax)
      reply.findings.push_back(
          {"upload behind", name,
           fmt::format(
               "{}; until the upload, the records are in no backup and stay on the brokers' disks",
               job->trouble(*partition)),
           true});
    if (!damage.empty() && ++damaged <= kFindingsOfShardMax)
      reply.findings.push_back({"object damaged", name, damage, true});
  }
}

void Uploader::count(TierFigures& figures) const {
  figures.uploaded_bytes += context_.uploaded_bytes;
  for (const auto& [key, job] : jobs_) {
    const Partition* partition = job->led().value_or(nullptr);
    if (partition == nullptr) continue;
    TierPartition report = describe_partition(*partition);
    job->count_part(report);
    if (job->belongs_in_bucket()) figures.waiting_bytes += report.waiting_bytes;
    figures.partitions_behind += job->is_behind() ? 1 : 0;
    figures.damaged_objects += describe_damage(*partition, *job).empty() ? 0 : 1;
  }
}

void Uploader::stop(Task& task) {
  scope_.cancel();
  for (const Job& job : running_) job->cancel();
  bundler_.stop(task);
  scope_.join(task);
}

}  // namespace

std::unique_ptr<Part> make_uploader(Shard& shard) { return std::make_unique<Uploader>(shard); }

bool is_uploaded(const ClusterImage& image, const TopicRecord& topic) {
  if (topic.name == kTransactionsTopic) return false;
  const bool is_needed_by_all =
      topic.name == kOffsetsTopic || topic.name == security::kSchemasTopic;
  return (is_needed_by_all && image.archive_items().contains("archive")) ||
         is_config_true(topic.configs, "remote.storage.enable") ||
         is_config_true(
             topic.configs.contains(kBackupConfig) ? topic.configs : image.cluster_configs(),
             kBackupConfig);
}

TierPartition describe_partition(const Partition& partition) {
  const ReadView view = partition.view();
  const Tiering& tiering = partition.tiering();
  TierPartition out{.key = partition.key(),
                    .leader = partition.leader(),
                    .term = view.epoch,
                    .start = view.log_start,
                    .local_start = tiering.local_start(),
                    .last_stable = view.last_stable,
                    .end = view.high_watermark,
                    .uploaded_start = view.log_start,
                    .waiting_bytes = std::clamp<int64_t>(
                        tiering.waiting_bytes, 0, static_cast<int64_t>(partition.size_bytes()))};
  const auto table = tiering.applied();
  if (!table) return out;
  out.line = table->line;
  out.generation = table->generation;
  out.is_borrowing = std::max(table->copied_end, view.log_start) < table->borrowed_end;
  if (out.is_borrowing) {
    out.source = table->source;
    out.source_folder = table->source_folder;
  }
  if (table->rows.empty() || tiering.is_unsure()) return out;
  out.uploaded_start = table->rows.front().base;
  out.compacted_end = table->compacted_end;
  out.newest = table->rows.back().object;
  const auto live = std::ranges::upper_bound(table->rows, view.log_start, {}, &TierRow::end);
  out.uploaded_bytes =
      table->rows.back().bytes_through - (live == table->rows.begin() ? 0 : live[-1].bytes_through);
  return out;
}

}  // namespace taffrail::tier
