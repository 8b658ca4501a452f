#include "sim/kafka/audit/audit.h"

#include "partition/partition.h"
#include "sim/kafka/kafka_faults.h"
#include "sim/kafka/streams.h"
#include "storage/compaction/compacted_file.h"

namespace taffrail::sim {
namespace {

using protocol::ApiKey;

// The oldest versions that can say all that the real clients need.
constexpr std::pair<ApiKey, int16_t> kOldestVersions[] = {
    {ApiKey::kProduce, 12},      {ApiKey::kFetch, 11},
    {ApiKey::kListOffsets, 8},   {ApiKey::kFindCoordinator, 1},
    {ApiKey::kJoinGroup, 5},     {ApiKey::kSyncGroup, 3},
    {ApiKey::kHeartbeat, 3},     {ApiKey::kLeaveGroup, 3},
    {ApiKey::kDeleteRecords, 0}, {ApiKey::kConsumerGroupHeartbeat, 0},
};

// Leaves out the fields that a broker fills in later, and those that affect only acknowledgements.
TopicConfig as_set(TopicConfig config) {
  config.compaction_allowed = false;
  config.cleaner_backoff_ms = 0;
  config.cleaner_bytes_per_second = 0;
  config.min_insync_replicas = 1;
  config.write_caching = false;
  config.flush_ms = 0;
  return config;
}

// A leader that keeps its term through such a fault runs its timers and appends as usual.
bool spares_leaders(FaultKind kind) {
  constexpr FaultKind kKinds[] = {
      FaultKind::kKill,         FaultKind::kPowerCut, FaultKind::kPowerCutAll,
      FaultKind::kRestartStorm, FaultKind::kIsolate,  FaultKind::kSplit,
      FaultKind::kOneWay,       FaultKind::kBridge,   FaultKind::kConnReset,
      FaultKind::kHalfOpen,     FaultKind::kLinkSlow, FaultKind::kLookups,
      FaultKind::kHeal,         FaultKind::kHealCore};
  return std::ranges::count(kKinds, kind) > 0;
}

// How long a fault can delay work after its own end. A message or an operation of a disk keeps the
// speed with which it began, and lost bytes wait for their retransmission.
Duration aftermath(const Fault& fault, const Knobs& knobs) {
  const auto longest = [](const Delay& delay) { return delay.base + delay.jitter; };
  const int64_t factor = std::clamp<int64_t>(fault.amount, 1, 1'000'000);
  Duration lingers;
  if (fault.kind == FaultKind::kDiskSlow)
    lingers = std::min(std::max(longest(knobs.disk.sync), longest(knobs.disk.read)) * factor, 5_s);
  else if (fault.kind == FaultKind::kLinkSlow)
    lingers = longest(knobs.net.latency) * factor;
  return lingers + std::max(1_s, longest(knobs.net.retransmit));
}

Slice join_pieces(const std::vector<Slice>& pieces) {
  protocol::Records all;
  for (const Slice& piece : pieces) all.add(piece);
  return all.flat();
}

}  // namespace

/// Records the calls of one connection.
class Audit::Tap final : public client::WireObserver {
 public:
  Tap(std::shared_ptr<Audit*> audit, uint32_t broker, bool drawn)
      : audit_(std::move(audit)), broker_(broker), drawn_(drawn) {}

  void on_request(const std::vector<Slice>& pieces) override {
    if (*audit_ == nullptr) return;
    const Slice whole = join_pieces(pieces);
    const auto frame = protocol::decode_request_header(whole.sub(4, whole.size() - 4));
    if (!frame) return;
    std::apply([&](auto&... calls) { (record(calls, *frame), ...); },
               (*audit_)->evidence_.all_calls);
  }

  void on_response(const Slice& frame) override {
    if (*audit_ == nullptr) return;
    if (const auto waiting = awaited_.extract(ByteReader(frame).i32())) waiting.mapped()(frame);
    last_response_ = (*audit_)->cluster_.world().now();
  }

  int16_t choose_version(ApiKey key, int16_t highest) const override {
    if (*audit_ == nullptr) return highest;
    const auto drawn = (*audit_)->versions_.find(key);
    return drawn == (*audit_)->versions_.end() ? highest : std::min(highest, drawn->second);
  }

 private:
  template <class Request>
  void record(std::deque<Call<Request>>& calls, const protocol::RequestFrame& frame) {
    if (frame.api->key != Request::kApi.key) return;
    const int16_t version = frame.header.request_api_version;
    Result<Request> request = protocol::decode<Request>(frame.body, version);
    if (!request) return;
    Call<Request>& call = calls.emplace_back();
    call.request = *std::move(request);
    begin(call, version);
    awaited_[frame.header.correlation_id] = [this, &call](const Slice& response) {
      const auto header =
          protocol::decode_response_header(response, Request::kApi.key, call.version);
      if (!header) return;
      if (auto body = protocol::decode<typename Request::Response>(header->body, call.version)) {
        call.response = *std::move(body);
        end(call);
      }
    };
  }

  void begin(Exchange& call, int16_t version) const {
    Audit& audit = **audit_;
    audit.follow_logs();
    call.version = version;
    call.broker = broker_;
    call.shards = audit.cluster_.shards_of(broker_);
    call.drawn = drawn_;
    call.sent = audit.followed_;
    call.before = audit.standings(broker_);
  }

  void end(Exchange& call) const {
    Audit& audit = **audit_;
    audit.follow_logs();
    call.answered = audit.followed_;
    call.turn = std::max(call.sent, last_response_);
    call.after = audit.standings(broker_);
  }

  const std::shared_ptr<Audit*> audit_;
  const uint32_t broker_;
  const bool drawn_;
  Instant last_response_;
  std::map<int32_t, std::function<void(const Slice&)>> awaited_;  ///< By correlation id.
};

Audit::Audit(SimCluster& cluster, const AppliedLogs& applied, AuditOptions options)
    : cluster_(cluster), applied_(applied), options_(std::move(options)) {
  World& world = cluster.world();
  const Knobs& knobs = world.knobs();
  evidence_.config = options_.config;
  evidence_.round_trip = (knobs.net.latency.base + knobs.net.latency.jitter) * 2;
  evidence_.sync = knobs.disk.sync.base + knobs.disk.sync.jitter;
  evidence_.read = knobs.disk.read.base + knobs.disk.read.jitter;
  evidence_.removal = knobs.disk.removal.base + knobs.disk.removal.jitter;
  evidence_.window_bytes = knobs.net.window_bytes;
  evidence_.bytes_per_second = std::min(knobs.net.bytes_per_second, knobs.disk.bytes_per_second);
  Stream& draws = world.stream(StreamKind::kWorkload, kVersionStream);
  for (const auto& [key, oldest] : kOldestVersions)
    if (options_.draws_versions)
      versions_[key] = static_cast<int16_t>(
          draws.draw_between(oldest, protocol::api_of(key).advertised.max, "version"));
  cluster.observe_clients = [&cluster, audit = recording_](const Endpoint& peer,
                                                           const std::string& client_id) {
    std::unique_ptr<client::WireObserver> tap;
    for (uint32_t i = 0; *audit != nullptr && i < cluster.broker_count(); ++i)
      if (cluster.world().name(cluster.broker(i)) == peer.host)
        tap = std::make_unique<Tap>(audit, i, client_id == kDrawnClient);
    return tap;
  };
}

Audit::~Audit() { *recording_ = nullptr; }

void Audit::start() { watch_periodically(); }

void Audit::watch_periodically() {
  watch_replicas();
  follow_logs();
  cluster_.world().after(50_ms, [audit = recording_] {
    if (*audit != nullptr) (*audit)->watch_periodically();
  });
}

void Audit::follow_logs() {
  const Instant now = cluster_.world().now();
  if (applied_.size() != evidence_.logs.size()) watch_replicas();
  auto log = evidence_.logs.begin();
  for (const auto& [key, entries] : applied_) (log++)->second.extend(entries, followed_, now);
  followed_ = now;
}

// Notes the names, configs and clean points of the partitions, and the brokers' clocks.
void Audit::watch_replicas() {
  const Instant now = cluster_.world().now();
  for (const auto& [key, entries] : applied_) evidence_.logs[key].key = key;
  std::optional<Evidence::Clocks> clocks;
  if (!evidence_.clocks.empty()) clocks = evidence_.clocks.back();
  for (uint32_t i = 0; i < cluster_.broker_count(); ++i) {
    taffrail::Node* node = cluster_.node(i);
    if (node == nullptr) continue;
    const int64_t ahead_ms =
        cluster_.world().runtime(cluster_.broker(i)).wall_now().ms - now.ns / 1'000'000;
    clocks = {now, std::min(ahead_ms, clocks ? clocks->least_ms : ahead_ms),
              std::max(ahead_ms, clocks ? clocks->most_ms : ahead_ms)};
    most_ahead_ms_[i] = std::max(ahead_ms, most_ahead_ms_.try_emplace(i, ahead_ms).first->second);
    for (const Partition* replica : node->partitions()) {
      // A leader may append under one config long before the log's first entry is applied.
      const TopicConfig config = as_set(replica->config());
      auto& first = first_configs_.try_emplace(replica->key(), config).first->second;
      if (first != config) first.reset();
      const auto found = evidence_.logs.find(replica->key());
      if (found == evidence_.logs.end()) continue;
      Ledger& log = found->second;
      if (log.topic.empty()) {
        log.topic = replica->topic_name();
        log.config = config;
        log.config_changed = !log.batches.empty();  // Its keys were not followed from the start.
      }
      log.config_changed = log.config_changed || !first;
      const auto& file = replica->log().compacted();
      if (file &&
          (log.clean_points.empty() || log.clean_points.back().offset < file->state().next_offset))
        log.clean_points.push_back({file->state().next_offset, watched_[i], now});
    }
    if (cluster_.serving(i)) watched_[i] = now;
  }
  if (clocks) {
    // A cluster that grows from one node may have no second witness yet.
    std::vector<int64_t> sorted;
    for (const auto& [broker, ahead_ms] : most_ahead_ms_) sorted.push_back(ahead_ms);
    std::ranges::sort(sorted, std::greater());
    clocks->agreed_ms = sorted[cluster_.seed_count() > 1 && sorted.size() > 1 ? 1 : 0];
    evidence_.clocks.push_back(*clocks);
  }
}

std::vector<Standing> Audit::standings(uint32_t broker) const {
  std::vector<Standing> all;
  if (!cluster_.serving(broker)) return all;
  for (const Partition* replica : cluster_.node(broker)->partitions()) {
    const EntryId applied = replica->applied();
    all.push_back({replica->key(), replica->epoch(), applied.index,
                   replica->is_leader() && applied.term == replica->epoch(),
                   applied.index == replica->log().last_index()});
  }
  return all;
}

const Evidence& Audit::evidence() {
  if (*recording_ != nullptr) follow_logs();
  return evidence_;
}

std::optional<Violation> Audit::finish() {
  settled_ = cluster_.world().now();
  return std::nullopt;
}

bool Audit::has_damage() const {
  return options_.faults != nullptr &&
         std::ranges::any_of(*options_.faults, [](const Fault& fault) {
           return Profile::damages(fault.kind) || fault.kind == KafkaFault::kHarm ||
                  fault.kind == KafkaFault::kRuin;
         });
}

void Audit::find_periods() {
  evidence_.troubled.clear();
  evidence_.stalled.clear();
  const Period always{Instant{}, Instant::never()};
  if (options_.may_throttle) evidence_.troubled.push_back(always);
  if (options_.may_refuse_appends) evidence_.stalled.push_back(always);
  evidence_.troubled.push_back({Instant{} + options_.length, settled_});
  if (options_.faults == nullptr) return;
  for (const Fault& fault : *options_.faults) {
    const bool lasts = Profile::damages(fault.kind) || is_of_model(fault.kind) ||
                       fault.kind == FaultKind::kRestartStorm;
    const Instant over = fault.at + fault.duration + aftermath(fault, cluster_.world().knobs());
    const Period period{fault.at, lasts ? settled_ : over};
    (spares_leaders(fault.kind) ? evidence_.troubled : evidence_.stalled).push_back(period);
    // The first read of a bad page may come at any time, and is retried.
    if (fault.kind == FaultKind::kBadPage)
      evidence_.troubled.push_back({fault.at, Instant::never()});
  }
}

// An allowance is counted if the verdict depends on it.
void Audit::judge_branch() {
  constexpr std::pair<Allowance, const char*> kCounters[] = {
      {Allowance::kLostRecords, "excused: records in a hole"},
      {Allowance::kTransactions, "excused: a broken transaction"},
      {Allowance::kProducers, "excused: a forgotten producer"},
      {Allowance::kCommands, "excused: a lost deletion"}};
  watch_replicas();
  follow_logs();
  find_periods();
  if (options_.is_unreadable)
    for (auto& [key, log] : evidence_.logs)
      for (LedgerBatch& batch : log.batches)
        batch.is_undated = options_.is_unreadable(key, batch.index);
  if (found_.empty()) found_ = audit(evidence_);
  if (!found_.empty() || !counts_.contains("losses audited")) return;
  for (const auto& [allowance, counter] : kCounters) {
    if (counts_.contains(counter)) continue;
    auto kept = evidence_.logs;
    bool had_any = false;
    for (auto& [key, log] : evidence_.logs) had_any |= log.withdraw(allowance);
    if (had_any && !audit(evidence_).empty()) ++counts_[counter];
    for (auto& [key, log] : kept) evidence_.logs[key] = std::move(log);
  }
}

// A request that is under way may be answered from either branch, so its response is not judged.
void Audit::end_branch() {
  if (std::exchange(branched_, cluster_.world().now()) == cluster_.world().now()) return;
  judge_branch();
  ++counts_["losses audited"];
  const auto put_aside = [](auto& calls) {
    for (Exchange& call : calls) call.is_current = false;
  };
  std::apply([&](auto&... calls) { (put_aside(calls), ...); }, evidence_.all_calls);
}

void Audit::see_hole(const PartitionKey& key, const Hole& hole) {
  if (*recording_ == nullptr) return;
  follow_logs();
  ++counts_["losses audited"];
  evidence_.logs.at(key).lose(hole);
}

void Audit::see_cut(const PartitionKey& key, LogIndex from, LogIndex prefix) {
  if (*recording_ == nullptr) return;
  end_branch();
  if (evidence_.logs.contains(key)) evidence_.logs.at(key).cut(from, prefix);
}

void Audit::see_dropped(const TopicId& topic) {
  if (*recording_ == nullptr) return;
  end_branch();
  for (auto& [key, log] : evidence_.logs) {
    if (key.topic != topic) continue;
    log.cut(LogIndex(1), {});
    log.is_dropped = true;
  }
}

std::vector<Violation> Audit::judge() {
  if (*recording_ == nullptr) return {};
  judge_branch();
  *recording_ = nullptr;
  return found_;
}

void Audit::count(std::map<std::string, uint64_t>& reached) const {
  std::apply([&](const auto&... calls) { reached["requests audited"] = (calls.size() + ...); },
             evidence_.all_calls);
  reached.insert(counts_.begin(), counts_.end());
  if (!cluster_.client_timers.empty()) count_races(evidence_, reached);
}

}  // namespace taffrail::sim
