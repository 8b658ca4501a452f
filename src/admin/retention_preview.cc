#include "admin/retention_preview.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <vector>

#include "admin/survey.h"
#include "admin/tier/tiers.h"
#include "base/printable.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "client/admin/config_admin.h"
#include "controller/configs/deletion_settings.h"
#include "controller/configs/setting_keys.h"
#include "controller/image/rewinds.h"

namespace taffrail::admin {
namespace {

constexpr Duration kPreviewCatchUpMax = 10_s;

using protocol::ConfigSource;

// The changes that concern retention, by the names of topic configs. Empty if one is invalid.
RetentionChanges changes_of_retention(const RetentionChanges& all, const std::string& prefix) {
  RetentionChanges changes;
  for (const char* name :
       {"cleanup.policy", "retention.bytes", "retention.ms", "remote.storage.enable",
        "taffrail.retention.paused", "taffrail.share.retain"}) {
    const auto change = all.find(prefix + name);
    if (change == all.end()) continue;
    if (change->second && !check_topic_config(name, *change->second)) return {};
    changes[name] = change->second;
  }
  return changes;
}

// Records of several topics.
class RecordTally {
 public:
  void add(const std::string& topic, int64_t records) {
    if (records <= 0) return;
    records_ += records;
    topics_.emplace_back(-records, topic);
  }
  bool empty() const { return topics_.empty(); }

  std::string text() {
    constexpr size_t kNamed = 5;
    const std::string count = count_of(records_, "record");
    if (topics_.size() == 1)
      return fmt::format("{} of topic {}", count, printable(topics_.front().second));
    std::ranges::sort(topics_);
    std::vector<std::string> largest;
    for (size_t i = 0; i < std::min(kNamed, topics_.size()); ++i)
      largest.push_back(fmt::format("{}: {}", printable(topics_[i].second), -topics_[i].first));
    return fmt::format("{} of {} topics ({}{})", count, topics_.size(), fmt::join(largest, ", "),
                       topics_.size() > kNamed ? ", ..." : "");
  }

 private:
  int64_t records_ = 0;
  std::vector<std::pair<int64_t, std::string>> topics_;  ///< With negated counts, for sorting.
};

class RetentionPreview {
 public:
  /// With `resumes`, nothing is deleted before the change.
  explicit RetentionPreview(Inquiry& inquiry, bool resumes = false)
      : inquiry_(inquiry), resumes_(resumes) {}

  /// With `are_inherited`, the topic's own configs override `changes`.
  Result<> add(Task& task, const client::TopicView& topic, const RetentionChanges& changes,
               bool are_inherited) {
    ConfigMap before;
    ConfigMap after;
    for (const SurveyedConfig& config : TRY(survey_topic_configs(task, inquiry_, topic.name))) {
      if (!config.value) continue;
      before[config.name] = after[config.name] = *config.value;
      const auto change = changes.find(config.name);
      const bool is_own = config.source == ConfigSource::kTopicConfig;
      if (change == changes.end() || (are_inherited && is_own)) continue;
      if (change->second)
        after[config.name] = *change->second;
      else if (is_own && config.inherited)
        after[config.name] = *config.inherited;
      else if (is_own)
        after.erase(config.name);
    }
    // Brokers list some configs only once they are set.
    for (const auto& [name, value] : changes)
      if (value) after.emplace(name, *value);
    TopicConfig present = TopicConfig::from(before);
    if (resumes_ && !topic.internal) present.deleted = present.compacted = false;
    TopicConfig wanted = TopicConfig::from(after);
    for (TopicConfig* config : {&present, &wanted})
      if (config->is_retention_paused) config->deleted = config->compacted = false;
    if (present.keeps_unfinished && !wanted.keeps_unfinished) present.retention_ms = -1;
    count(task, topic, present, wanted);
    return {};
  }

  void add_uncounted(const client::TopicView& topic) {
    uncounted_ += topic.partitions.size();
    losing_.insert(topic.id);
  }

  /// Its text is a part of the sentence, without the subject.
  void add_other(const PreviewedLoss& other) {
    if (!other.text.empty()) others_.push_back(other.text);
    losing_.insert(other.topics.begin(), other.topics.end());
  }

  PreviewedLoss loss() {
    std::vector<std::string> parts = others_;
    if (!deleted_.empty())
      parts.push_back(
          fmt::format("deletes {} {}", is_estimate_ ? "about" : "up to", deleted_.text()));
    if (!compacted_.empty())
      parts.push_back(fmt::format("keeps only the newest record of each key among up to {}",
                                  compacted_.text()));
    if (!bucket_topics_.empty())
      parts.push_back(fmt::format("may delete all records of {} that are only in the bucket",
                                  joined_up_to(5, bucket_topics_)));
    if (uncounted_ > 0)
      parts.push_back(fmt::format("may delete records in {} partition(s) that could not be counted",
                                  uncounted_));
    if (parts.empty()) return {};
    return {fmt::format("this change {}", fmt::join(parts, ", and ")), losing_};
  }

 private:
  void count(Task& task, const client::TopicView& topic, const TopicConfig& before,
             const TopicConfig& after) {
    const auto tightens = [&](int64_t TopicConfig::* limit) {
      return after.deleted && after.*limit >= 0 &&
             (!before.deleted || before.*limit < 0 || after.*limit < before.*limit);
    };
    const int64_t now_ms = inquiry_.cluster().runtime().wall_now().ms;
    const bool by_age = tightens(&TopicConfig::retention_ms) && after.retention_ms < now_ms;
    const bool by_size = tightens(&TopicConfig::retention_bytes);
    const bool compacts = after.compacted && !before.compacted;
    const bool drops_cold = before.is_tiered && !after.is_tiered;
    // Sizes count only local records, and the local start may move until the change.
    if (drops_cold || (by_size && before.is_tiered)) {
      bucket_topics_.push_back(printable(topic.name));
      losing_.insert(topic.id);
    }
    if (!by_age && !by_size && !compacts) return;
    std::vector<SurveyedPartition> partitions;
    append_partitions(topic, partitions);
    add_offsets(task, inquiry_, partitions);
    if (by_size) add_sizes(task, inquiry_, partitions);
    std::vector<std::optional<FoundOffset>> young(partitions.size(), FoundOffset{0});
    // Records that expire while a person reads the answer must count too.
    if (by_age)
      young =
          survey_offsets(task, inquiry_, partitions, now_ms - after.retention_ms + kReadingTimeMs);
    int64_t deleted = 0;
    int64_t all = 0;
    for (size_t i = 0; i < partitions.size(); ++i) {
      const SurveyedPartition& p = partitions[i];
      if (p.begin && p.begin == p.end) continue;
      if (!p.begin || !p.end || !young[i] || (by_size && !p.size_bytes)) {
        ++uncounted_;
        losing_.insert(topic.id);
        continue;
      }
      const int64_t records = std::max<int64_t>(*p.end - *p.begin, 0);
      const int64_t old = young[i]->offset < 0
                              ? records
                              : std::clamp<int64_t>(young[i]->offset - *p.begin, 0, records);
      const int64_t excess =
          excess_records(records, p.size_bytes.value_or(0), after.retention_bytes);
      is_estimate_ |= excess > old;
      deleted += std::max(old, excess);
      all += records;
    }
    deleted_.add(topic.name, deleted);
    if (compacts) compacted_.add(topic.name, all - deleted);
    if ((compacts ? all : deleted) > 0) losing_.insert(topic.id);
  }

  // The estimate takes all records of a partition to have the same size.
  static int64_t excess_records(int64_t records, int64_t size_bytes, int64_t limit_bytes) {
    if (limit_bytes < 0 || size_bytes <= limit_bytes) return 0;
    return records - static_cast<int64_t>(__int128{records} * limit_bytes / size_bytes);
  }

  static constexpr int64_t kReadingTimeMs = 10'000;

  Inquiry& inquiry_;
  bool resumes_;
  RecordTally deleted_;
  RecordTally compacted_;
  std::vector<std::string> bucket_topics_;
  std::vector<std::string> others_;
  std::set<TopicId> losing_;
  size_t uncounted_ = 0;
  bool is_estimate_ = false;
};

// A broker's own value once the layer `changed` has `value`. With kUnknown, no layer changes.
std::string own_value_after(const protocol::DescribeConfigsResponse::Config& config,
                            ConfigSource changed, const std::optional<std::string>& value) {
  // The sources of broker configs are numbered in their order of precedence.
  std::map<ConfigSource, std::string> layers;
  for (const auto& synonym : config.synonyms)
    if (synonym.name == config.name && synonym.value)
      layers.emplace(synonym.source, *synonym.value);
  layers.erase(changed);
  if (value && changed != ConfigSource::kUnknown) layers[changed] = *value;
  return layers.empty() ? std::string(find_topic_config_by_synonym(config.name)->default_value)
                        : layers.begin()->second;
}

// The values that topics inherit after the change. A broker that is down may keep more.
Result<RetentionChanges> inherited_after(Task& task, Inquiry& inquiry,
                                         std::optional<BrokerId> broker,
                                         const RetentionChanges& changes) {
  RetentionChanges inherited;
  Error last{Errc::kUnavailable, "no broker is alive"};
  const BrokerList brokers = TRY(survey_brokers(task, inquiry));
  for (const BrokerId id : brokers.alive()) {
    const auto configs =
        client::ConfigAdmin(inquiry.cluster())
            .describe(task, {protocol::ConfigResourceType::kBroker, std::to_string(id.value)},
                      inquiry.cluster().runtime().now() + 2_s);
    if (!configs) {
      last = configs.error();
      continue;
    }
    ConfigSource changed = ConfigSource::kDynamicDefaultBrokerConfig;
    if (broker)
      changed = broker == id ? ConfigSource::kDynamicBrokerConfig : ConfigSource::kUnknown;
    for (const auto& config : *configs)
      for (const auto& [name, value] : changes) {
        if (config.name != "log." + name) continue;
        const std::string own = own_value_after(config, changed, value);
        inherited[name] = keeping_both(config.name, own, inherited[name].value_or(own));
      }
  }
  if (inherited.empty()) return std::unexpected(last);
  return inherited;
}

Result<bool> resumes_retention(Task& task, client::Cluster& cluster,
                               const RetentionChanges& changes) {
  const auto change = changes.find(std::string(kRetentionPausedConfig));
  if (change == changes.end()) return false;
  const auto pauses = [](const std::string& name, const std::optional<std::string>& value) {
    return is_config_true({{name, value.value_or("")}}, kRetentionPausedConfig);
  };
  if (pauses(change->first, change->second)) return false;
  const auto configs = TRY(client::ConfigAdmin(cluster).describe(
      task, {protocol::ConfigResourceType::kBroker, ""}, cluster.runtime().now() + 5_s));
  return std::ranges::any_of(configs, [&](const auto& set) { return pauses(set.name, set.value); });
}

// The newest backup and the newest whole one never expire.
Result<PreviewedLoss> preview_backups(Task& task, client::Cluster& cluster,
                                      const RetentionChanges& changes) {
  const auto change = changes.find(std::string(kBackupRetentionConfig));
  if (change == changes.end()) return PreviewedLoss();
  const std::optional<int64_t> retention_ms = parse_number<int64_t>(
      trimmed(change->second ? std::string_view(*change->second)
                             : find_setting(broker_config_keys(), change->first)->default_value));
  if (retention_ms.value_or(0) <= 0) return PreviewedLoss();
  Runtime& runtime = cluster.runtime();
  std::vector<BackupRecord> all =
      TRY(ask_tiers(task, cluster, {TierRequest::Action::kBackups}, runtime.now() + 10_s)).backups;
  std::ranges::reverse(all);
  const auto whole = std::ranges::find_if(all, &BackupRecord::is_whole);
  const WallTime limit{runtime.wall_now().ms - *retention_ms};
  const auto count = std::ranges::count_if(all, [&](const BackupRecord& one) {
    return &one != all.data() && (whole == all.end() || &one != &*whole) && !one.is_kept &&
           std::max(one.time, one.claimed_at) < limit;
  });
  if (count == 0) return PreviewedLoss();
  return PreviewedLoss{fmt::format("deletes {}, and the records that no other backup has",
                                   count_of(count, "backup")),
                       {TopicId{}}};
}

}  // namespace

Result<PreviewedLoss> preview_topic_change(Task& task, client::Cluster& cluster,
                                           const std::string& topic,
                                           const RetentionChanges& changes) {
  const RetentionChanges relevant = changes_of_retention(changes, "");
  if (relevant.empty()) return PreviewedLoss();
  TRY(choose_current_broker(task, cluster, cluster.runtime().now() + kPreviewCatchUpMax));
  Inquiry inquiry(cluster);
  RetentionPreview preview(inquiry);
  const client::TopicView view = TRY(survey_topic(task, inquiry, topic));
  TRY(preview.add(task, view, relevant, /*are_inherited=*/false));
  return PreviewedLoss{preview.loss().text, {view.id}};
}

Result<PreviewedLoss> preview_broker_change(Task& task, client::Cluster& cluster,
                                            std::optional<BrokerId> broker,
                                            const RetentionChanges& changes) {
  const RetentionChanges relevant = changes_of_retention(changes, "log.");
  if (!relevant.empty() || changes.contains(std::string(kRetentionPausedConfig)))
    TRY(choose_current_broker(task, cluster, cluster.runtime().now() + kPreviewCatchUpMax));
  const bool resumes = !broker && TRY(resumes_retention(task, cluster, changes));
  Inquiry inquiry(cluster);
  RetentionPreview preview(inquiry, resumes);
  if (!broker) preview.add_other(TRY(preview_backups(task, cluster, changes)));
  if (relevant.empty() && !resumes) return preview.loss();
  RetentionChanges inherited;
  if (!relevant.empty()) inherited = TRY(inherited_after(task, inquiry, broker, relevant));
  for (const client::TopicView& topic : TRY(survey_topics(task, inquiry))) {
    const Result<> added = preview.add(task, topic, inherited, /*are_inherited=*/true);
    if (added || added.error().code == Errc::kNotFound) continue;
    if (added.error().code != Errc::kRefused) return std::unexpected(added.error());
    preview.add_uncounted(topic);
  }
  return preview.loss();
}

}  // namespace taffrail::admin
