#include "sim/kafka/outside/oracles.h"

#include "base/internal_topics.h"
#include "base/text/strings.h"
#include "controller/controller.h"
#include "group/records.h"
#include "partition/partition.h"
#include "sim/kafka/topic_names.h"

namespace taffrail::sim::outside {

// A fault holds the responses behind its own, and clients may set quotas, so any may be late.
Oracles::Oracles(SimCluster& cluster, const NodeConfig& config)
    : cluster_(cluster),
      inside_(std::make_unique<WhiteBox>(cluster)),
      audit_(std::make_unique<Audit>(
          cluster, inside_->applied(),
          AuditOptions{.config = config, .faults = &stalls_, .may_throttle = true})) {
  audit_->start();
  look();
}

void Oracles::look() {
  if (!is_checking()) return;
  report(inside_->check_now());
  cluster_.world().after(50_ms, [this] { look(); });
}

void Oracles::report(std::optional<Violation> violation) {
  if (!violation) return;
  if (!violation->at) violation->at = cluster_.world().now();
  TopicNames(cluster_).replace_ids(*violation);
  cluster_.world().fail_run(*std::move(violation));
}

void Oracles::see_request(protocol::ApiKey key) {
  using enum protocol::ApiKey;
  const bool upsets_both = key == kDeleteTopics || key == kWriteTxnMarkers;
  upsets_transactions_ |= upsets_both;
  if (upsets_both || key == kCreatePartitions || key == kStreamsGroupHeartbeat ||
      key == kAlterConfigs || key == kIncrementalAlterConfigs)
    upsets_groups_.insert(protocol::api_of(key).name);
}

// The audit does not see the gateway's requests, so its commits would seem to have no cause.
void Oracles::see_http(std::string_view bytes) {
  if (bytes.contains("/consumers/") || bytes.contains("/api/"))
    upsets_groups_.insert("the gateway's consumers or console");
}

size_t Oracles::begin_stall() {
  constexpr Duration kYear = 525'600_min;
  stalls_.push_back({.kind = FaultKind::kPause, .at = cluster_.world().now(), .duration = kYear});
  return stalls_.size() - 1;
}

void Oracles::end_stall(size_t stall) {
  stalls_[stall].duration = cluster_.world().now() - stalls_[stall].at;
}

void Oracles::stop() {
  if (!is_checking()) return;
  report(inside_->check_now());
  if (!audit_->judge().empty()) {
    const Evidence& evidence = audit_->evidence();
    for (const auto check : {check_logs, check_writes, check_reads}) report(check(evidence));
    if (!upsets_transactions_) report(check_transactions(evidence));
    if (upsets_groups_.empty()) report(check_groups(evidence));
  }
  audit_.reset();
  inside_.reset();
  for (uint32_t i = 0; i < kBrokers; ++i)
    if (taffrail::Node* node = cluster_.node(i))
      for (Partition* partition : node->partitions()) partition->on_apply = nullptr;
}

std::vector<std::string> Oracles::remarks() const {
  if (upsets_groups_.empty()) return {};
  return {
      fmt::format("The brokers' handling of groups{} was not audited, because a client used {}.",
                  upsets_transactions_ ? " and transactions" : "", joined(upsets_groups_))};
}

std::vector<const Ledger*> Oracles::logs_of(std::string_view topic) {
  std::vector<const Ledger*> logs;
  if (!is_checking()) return logs;
  // A deleted topic may have had the same name.
  const Controller* controller = cluster_.newest_controller();
  for (const auto& [key, log] : audit_->evidence().logs)
    if (log.topic == topic &&
        (controller == nullptr || controller->image().find_topic(key.topic) != nullptr))
      logs.push_back(&log);
  return logs;
}

std::map<std::string, OffsetMap> Oracles::committed_offsets() {
  std::map<std::string, OffsetMap> offsets;
  for (const Ledger* log : logs_of(kOffsetsTopic))
    for (const LedgerRecord& record : log->records) {
      if (!record.key || !log->is_committed(log->batches[record.batch])) continue;
      std::optional<ByteView> value;
      if (record.value) value = as_bytes(*record.value);
      const auto decoded = group::decode(as_bytes(*record.key), value);
      if (!decoded || !*decoded) continue;
      if (const auto* stored = std::get_if<group::OffsetRecord>(&**decoded))
        offsets[stored->group][{stored->at.topic, stored->at.partition}] =
            stored->value ? stored->value->offset : Offset(0);
    }
  return offsets;
}

uint64_t Oracles::committed_records(std::string_view topic) {
  uint64_t count = 0;
  for (const Ledger* log : logs_of(topic))
    for (const LedgerBatch& batch : log->batches)
      if (log->is_committed(batch)) count += static_cast<uint64_t>(batch.next - batch.base);
  return count;
}

bool Oracles::has_open_transaction() {
  if (!is_checking()) return false;
  for (const auto& [key, log] : audit_->evidence().logs)
    if (log.stable_at(Ledger::kEnd).most < log.end_at(Ledger::kEnd)) return true;
  return false;
}

}  // namespace taffrail::sim::outside
