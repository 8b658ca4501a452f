#include "tier/service.h"

#include <fmt/core.h>

#include <algorithm>
#include <ranges>
#include <set>
#include <tuple>

#include "api/controller_reports.h"
#include "controller/configs/features.h"
#include "controller/image/rewinds.h"
#include "mirror/service.h"
#include "runtime/at_once.h"
#include "tier/actions.h"
#include "tier/parts.h"

namespace taffrail::tier {
namespace {

using protocol::ErrorCode;
using RoutedAction = TierRequest::Action;

// A deposed leader may answer beside its successor, and all shards of a node find the same outage.
void drop_repeated_answers(TierReply& all) {
  std::ranges::stable_sort(all.partitions, [](const TierPartition& a, const TierPartition& b) {
    return a.key != b.key ? a.key < b.key : a.term > b.term;
  });
  const auto repeated = std::ranges::unique(all.partitions, {}, &TierPartition::key);
  all.partitions.erase(repeated.begin(), repeated.end());
  std::set<std::tuple<std::string, std::string, std::string>> seen;
  std::erase_if(all.findings, [&](const TierFinding& finding) {
    return !seen.emplace(finding.name, finding.subject, finding.text).second;
  });
}

// The steps of a cut concern the leader that began it, but any later leader may upload.
TierRequest request_for_node(const ClusterImage& image, TierRequest request, BrokerId node) {
  std::erase_if(request.partitions, [&](const TierPartition& partition) {
    if (partition.leader == node) return false;
    if (partition.leader != kNoBroker && request.action != RoutedAction::kUpload) return true;
    const PartitionRecord* record = image.find_partition(partition.key);
    return record == nullptr ||
           std::ranges::count(record->everywhere(), node, &ReplicaId::node) == 0;
  });
  return request;
}

class ShardService final : public Service, public Shard {
 public:
  explicit ShardService(BrokerContext& broker) : broker_(broker) {}

  void set_files(Files files) override { node_files_ = std::move(files); }
  void set_registered() override { is_registered_ = true; }
  void attach(Partition& partition) override;
  void on_applied() override;
  void on_leadership(Partition& partition) override;
  void stop(Task& task) override;
  Result<Slice> serve_peer(Task& task, ByteView body) override;
  const TierRequests& requests() const override { return kRequests; }
  TierReply serve(Task& task, const TierRequest& request) override;
  bool is_in_use() const override;
  std::optional<TierFigures> figures() const override;

  BrokerContext& broker() override { return broker_; }
  Buckets& buckets() override { return *buckets_; }
  Cold& cold() override { return *cold_; }
  Part& uploader() override { return *uploader_; }
  Part& backups() override { return *backups_; }
  Part& restorer() override { return *restorer_; }
  Result<> start() override;
  void report(TierReply& reply) const override;
  Mutex& restore_gate() override { return restore_gate_; }
  const Files& files() override { return files_; }
  Result<std::shared_ptr<void>> reserve(Task& task, ByteCount bytes) override;
  TierReply ask_all(Task& task, const TierRequest& request) override;

 private:
  bool has_bucket() const { return !broker_.config().tier.url.empty(); }
  void make_parts();
  void start_parts();
  template <class T>
  Result<T> read_on_first(Task& task,
                          std::function<Result<T>(Task&, const std::string&)> Files::* reader,
                          const std::string& name);

  BrokerContext& broker_;
  Files node_files_;  ///< Only shard 0 has them.
  Files files_;
  bool is_registered_ = false;
  bool is_started_ = false;
  bool is_stopped_ = false;
  mutable std::optional<bool> has_concerned_topic_;  ///< It holds until the metadata changes.

  ByteCount reserved_bytes_ = 0;
  Mutex
      reserving_;  ///< It is held during the wait, so that small objects cannot starve large ones.
  WaitQueue released_;
  Mutex restore_gate_;

  std::unique_ptr<Buckets> buckets_;
  std::unique_ptr<Cold> cold_;
  std::unique_ptr<Part> uploader_;
  std::unique_ptr<Part> backups_;
  std::unique_ptr<Part> restorer_;
  std::unique_ptr<Part> self_check_;
  std::unique_ptr<Part> relay_;
  std::vector<Part*> parts_;
};

template <class T>
Result<T> ShardService::read_on_first(
    Task& task, std::function<Result<T>(Task&, const std::string&)> Files::* reader,
    const std::string& name) {
  auto question = start_on_shard<Result<T>>(
      broker_, ShardId(0), kRequests.fiber,
      [reader, name](Task& t, BrokerContext& first) -> Result<T> {
        if (const auto& read = static_cast<ShardService&>(Service::of(first)).node_files_.*reader)
          return read(t, name);
        return fail(Errc::kInvalid, "this node cannot read files");
      });
  return TRY(question.wait(task, broker_.runtime().now() + 10_s));
}

void ShardService::make_parts() {
  if (!parts_.empty()) return;
  files_.read = [this](Task& task, const std::string& path) {
    return read_on_first(task, &Files::read, path);
  };
  files_.source = [this](Task& task, const std::string& name) -> Result<TierConfig> {
    TRY(mirror::check_source_name(name));
    return read_on_first(task, &Files::source, name);
  };
  buckets_ = make_buckets(*this);
  cold_ = make_cold(*this);
  uploader_ = make_uploader(*this);
  backups_ = make_backups(*this);
  restorer_ = make_restorer(*this);
  self_check_ = make_self_check(*this);
  relay_ = make_relay(*this);
  parts_ = {buckets_.get(),  cold_.get(),       uploader_.get(), backups_.get(),
            restorer_.get(), self_check_.get(), relay_.get()};
}

void ShardService::start_parts() {
  if (std::exchange(is_started_, true)) return;
  make_parts();
  on_applied();
  for (Partition* partition : broker_.partitions()) on_leadership(*partition);
}

void ShardService::attach(Partition& partition) {
  if (!has_bucket() || is_stopped_) return;
  make_parts();
  partition.tiering().cold = cold_.get();
}

void ShardService::on_applied() {
  has_concerned_topic_.reset();
  if (!is_registered_ || is_stopped_) return;
  if (is_started_)
    for (Part* part : parts_) part->on_applied();
  else if (has_bucket() || !broker_.controller().image().archive_items().empty())
    start_parts();
}

void ShardService::on_leadership(Partition& partition) {
  if (!is_started_ || is_stopped_) return;
  for (Part* part : parts_) part->on_partition(partition);
}

void ShardService::stop(Task& task) {
  is_stopped_ = true;
  for (Part* part : std::views::reverse(parts_)) part->stop(task);
}

bool ShardService::is_in_use() const {
  const ClusterImage& image = broker_.controller().image();
  if (!image.archive_items().empty()) return true;
  if (!has_concerned_topic_)
    has_concerned_topic_ = std::ranges::any_of(image.topics(), [&](const auto& each) {
      return each.second.configs.contains(kRetentionPausedConfig) ||
             is_config_true(each.second.configs, kRelayConfig) || is_uploaded(image, each.second);
    });
  return *has_concerned_topic_;
}

std::optional<TierFigures> ShardService::figures() const {
  if (!has_bucket() || !is_started_ || is_stopped_) return std::nullopt;
  TierFigures sum{.memory_bytes = static_cast<int64_t>(reserved_bytes_)};
  for (const Part* part : parts_) part->count(sum);
  return sum;
}

Result<std::shared_ptr<void>> ShardService::reserve(Task& task, ByteCount bytes) {
  const Mutex::Lock turn = TRY(reserving_.lock(task));
  while (reserved_bytes_ > 0 && reserved_bytes_ + bytes > broker_.config().tier.memory / 2)
    TRY(released_.wait(task));
  reserved_bytes_ += bytes;
  return std::shared_ptr<void>(this, [bytes](ShardService* self) {
    self->reserved_bytes_ -= bytes;
    self->released_.notify_all();
  });
}

TierReply ShardService::serve(Task& task, const TierRequest& request) {
  const ClusterImage& image = broker_.controller().image();
  // An earlier release could not decode what this broker would send.
  if (feature_level(image, kFormatVersion) < kOperationsFormatLevel)
    return {ErrorCode::kUnsupportedVersion,
            "Backups and tiered storage need taffrail.version 5, which the cluster reaches once "
            "every broker runs version 0.5 or later."};
  if (request.action >= RoutedAction::kVerifyBackup &&
      feature_level(image, kFormatVersion) < kDeliveryFormatLevel)
    return {ErrorCode::kUnsupportedVersion,
            "This command needs taffrail.version 6, which the cluster reaches once every broker "
            "runs version 0.6 or later."};
  return kRequests.serve(task, broker_, request);
}

Result<Slice> ShardService::serve_peer(Task& task, ByteView body) {
  if (!is_registered_ || is_stopped_)
    return fail(Errc::kUnavailable, "this node is starting or stopping");
  return kRequests.serve_peer(task, broker_, body);
}

Result<> ShardService::start() {
  if (!is_registered_ || is_stopped_)
    return fail(Errc::kUnavailable,
                is_stopped_ ? "this node is stopping" : "this node is starting");
  start_parts();
  return {};
}

void ShardService::report(TierReply& reply) const {
  for (const Part* part : parts_) part->report(reply);
}

TierReply ShardService::ask_all(Task& task, const TierRequest& request) {
  Runtime& runtime = broker_.runtime();
  const bool is_probe = request.action == RoutedAction::kProbe;
  const std::vector<BrokerId> live =
      runtime.shard() == ShardId(0) ? nodes_heard_by(broker_) : broker_.alive_brokers();
  std::map<BrokerId, TierReply> answers;
  // A check must not pass for a node that it has not reached.
  if (is_probe)
    for (const auto& [node, record] : broker_.controller().image().brokers())
      answers[node] = {ErrorCode::kBrokerNotAvailable, "the node is down, so it was not checked"};
  const auto ask = [&](Task& t, BrokerId node) -> Result<> {
    const TierRequest own = request_for_node(broker_.controller().image(), request, node);
    answers[node] = kRequests.ask(t, broker_, node, own);
    return {};
  };
  (void)for_each_at_once(task, runtime, "tier/ask", std::span(live), live.size(), ask,
                         BegunWork::kIsCancelled);
  TierReply all;
  for (auto& [node, answer] : answers)
    if (answer.error == ErrorCode::kNone)
      kRequests.join(all, std::move(answer));
    else
      all.findings.push_back({is_probe ? "bucket unreachable" : "no answer",
                              fmt::format("node {}", node.value), answer.message, is_probe});
  drop_repeated_answers(all);
  return all;
}

}  // namespace

Shard& Shard::of(BrokerContext& broker) { return static_cast<ShardService&>(Service::of(broker)); }

std::unique_ptr<Service> make_service(BrokerContext& broker) {
  return std::make_unique<ShardService>(broker);
}

}  // namespace taffrail::tier
