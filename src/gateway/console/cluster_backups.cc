// The backups, and how much of each topic is in the bucket.
#include <algorithm>
#include <map>

#include "admin/tier/tiers.h"
#include "gateway/console/access.h"
#include "gateway/console/cluster_handlers.h"

namespace taffrail::gateway::console::cluster_api {
namespace {

constexpr size_t kTierFindingsMax = 10;

Outcome<TierReply> read_tier_status(Task& task, Call& call) {
  TRY(access::reach_brokers(task, call));
  Result<TierReply> reply =
      admin::ask_tiers(task, call.caller->cluster(), {TierRequest::Action::kStatus}, call.deadline);
  if (!reply && reply.error().code == Errc::kUnsupported) return TierReply();
  return needing_on_cluster(security::Operation::kDescribe, std::move(reply));
}

}  // namespace

Outcome<http::Response> get_backups(Task& task, Call& call) {
  const Paging paging = TRY(paging_of(call, {"-name"}));
  TierReply status = TRY(read_tier_status(task, call));
  std::erase_if(status.backups, [&](const BackupRecord& one) { return !paging.matches(one.id); });
  std::vector<SortKey> keys;
  for (const BackupRecord& backup : status.backups) keys.emplace_back(backup.id);
  json::Array items;
  for (const size_t index : paging.visible(keys)) {
    const BackupRecord& backup = status.backups[index];
    json::Object item;
    put(item, "name", backup.id);
    put(item, "time_ms", backup.time.ms);
    put(item, "whole", backup.is_whole);
    put(item, "kept", backup.is_kept);
    put(item, "reason", backup.trouble);
    items.emplace_back(std::move(item));
  }
  json::Array findings;
  std::ranges::stable_partition(status.findings, &TierFinding::is_problem);
  for (const TierFinding& finding : status.findings) {
    if (findings.size() == kTierFindingsMax) break;
    json::Object item;
    put(item, "what", finding.name);
    put(item, "where", finding.subject);
    put(item, "why", finding.text);
    put(item, "problem", finding.is_problem);
    findings.emplace_back(std::move(item));
  }
  json::Object page = page_of(std::move(items), keys.size());
  put(page, "bucket", status.archive.url);
  put(page, "findings", std::move(findings));
  put(page, "findings_total", static_cast<int64_t>(status.findings.size()));
  return call.reply(std::move(page));
}

Outcome<http::Response> get_uploads(Task& task, Call& call) {
  const Paging paging = TRY(paging_of(call, {"name"}));
  TierReply status = TRY(read_tier_status(task, call));
  struct Sum {
    int64_t uploaded_bytes = 0;
    int64_t waiting_bytes = 0;
    int64_t cold_offsets = 0;
    bool is_known = true;
  };
  std::map<TopicId, Sum> sums;
  for (const TierPartition& p : status.partitions) {
    Sum& sum = sums[p.key.topic];
    sum.uploaded_bytes += p.uploaded_bytes;
    sum.waiting_bytes += p.waiting_bytes;
    sum.cold_offsets += p.local_start - p.start;
    sum.is_known &= p.leader != kNoBroker;
  }
  std::erase_if(status.topics, [&](const TierTopic& one) { return !paging.matches(one.name); });
  std::vector<SortKey> keys;
  for (const TierTopic& topic : status.topics) keys.emplace_back(topic.name);
  json::Array items;
  for (const size_t index : paging.visible(keys)) {
    const Sum& sum = sums[status.topics[index].id];
    const auto known = [&](int64_t n) { return sum.is_known ? json::Value(n) : json::Value(); };
    json::Object item;
    put(item, "name", status.topics[index].name);
    put(item, "uploaded_bytes", known(sum.uploaded_bytes));
    put(item, "waiting_bytes", known(sum.waiting_bytes));
    put(item, "cold_offsets", known(sum.cold_offsets));
    items.emplace_back(std::move(item));
  }
  return call.reply(page_of(std::move(items), keys.size()));
}

}  // namespace taffrail::gateway::console::cluster_api
