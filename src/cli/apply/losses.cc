#include "cli/apply/losses.h"

#include <algorithm>

#include "base/text/strings.h"
#include "cli/queue/setup.h"
#include "controller/configs/deletion_settings.h"
#include "controller/configs/setting_keys.h"

namespace taffrail::cli::declared {
namespace {

constexpr Loss kLosses[] = {
    {.config = "cleanup.policy", .of = Loss::kRecords, .shortens_trash = true},
    {.config = "retention.ms", .of = Loss::kExpiredRecords, .shortens_trash = true},
    {"retention.bytes", Loss::kExpiredRecords},
    // A record with an old timestamp of its producer expires at once.
    {"message.timestamp.type", Loss::kExpiredRecords, "LogAppendTime", "CreateTime"},
    {"taffrail.share.retain", Loss::kExpiredRecords, "true", "false"},
    {"taffrail.retention.paused", Loss::kExpiredRecords, "true", "false"},
    {"remote.storage.enable", Loss::kRecords, "true", "false"},
    {"taffrail.backup", Loss::kRecords, "true", "false"},
    {"taffrail.backup.retention.ms", Loss::kRecords},
    {"delete.retention.ms", Loss::kCompactedRecords},
    {"min.compaction.lag.ms", Loss::kCompactedRecords},
    {"log.cleaner.threads", Loss::kCompactedRecords},
    {.config = "max.compaction.lag.ms", .of = Loss::kNoRecords, .shortens_trash = true},
    {.config = "file.delete.delay.ms", .of = Loss::kNoRecords, .shortens_trash = true},
    {.config = "taffrail.trash.retention.ms", .of = Loss::kNoRecords, .shortens_trash = true},
    // A queue skips the records that are addressed to another.
    {"taffrail.share.headers", Loss::kJobs, "false", "true"},
    {kShareFilterConfig, Loss::kJobs, ""},
    // Another topic may keep less, and a redrive reads only the present one.
    {kDeadLetterTopicConfig, Loss::kJobs, nullptr, ""},
    {kDeadLetterCopyConfig, Loss::kJobs, "true", "false"},
    // Jobs and dead letters that must wait can expire meanwhile.
    {"errors.deadletterqueue.group.enable", Loss::kJobs, "true", "false"},
    {kCopiedTopicsConfig, Loss::kJobs, ""},
    {"taffrail.share.delay.ms", Loss::kJobs},
    {"share.auto.offset.reset", Loss::kJobs, "earliest", "latest"},
    {"share.delivery.count.limit", Loss::kFailedJobs},
    {"share.record.lock.duration.ms", Loss::kFailedJobs},
    {"share.renew.acknowledge.enable", Loss::kFailedJobs, "true", "false"},
    {"taffrail.share.backoff.max.ms", Loss::kFailedJobs},
    {"taffrail.share.backoff.ms", Loss::kFailedJobs},
    {"taffrail.share.free.closes", Loss::kFailedJobs}};

}  // namespace

bool Loss::follows(std::string_view before, const std::optional<std::string>& after) const {
  const TopicConfigKey* key = find_topic_config_key(config);
  if (key == nullptr) key = find_setting(group_config_keys(), config);
  const bool is_inherited = key == nullptr || !key->broker_synonym.empty();
  const auto is = [](std::string_view value, const char* named) {
    return named != nullptr && equal_ignoring_case(without_blanks(value), named);
  };
  if (is(before, worst)) return false;
  if (config == "log.cleaner.threads") return config_number(before) == 0 && after != "0";
  if (!after && is_inherited) return true;
  const std::string_view value = after ? without_blanks(*after) : key->default_value;
  if (config == "taffrail.share.delay.ms") return config_number(value) > config_number(before);
  if (safest != nullptr || worst != nullptr)
    return value != without_blanks(before) && !is(value, safest);
  return keeping_both(key == nullptr ? config : key->broker_synonym, value, before) != value;
}

const Loss* find_loss(std::string_view config) {
  if (const TopicConfigKey* key = find_topic_config_by_synonym(config)) config = key->name;
  const std::string name = narrow_config(std::string(config));
  const auto* found = std::ranges::find(kLosses, std::string_view(name), &Loss::config);
  return found == std::end(kLosses) ? nullptr : found;
}

}  // namespace taffrail::cli::declared
