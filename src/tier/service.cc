#include "tier/service.h"

#include <fmt/core.h>

#include <algorithm>
#include <ranges>
#include <set>
#include <tuple>

#include "api/controller_reports.h"
#include "controller/configs/features.h"
#include "controller/image/rewinds.h"
#include "net/peer_channel.h"
#include "runtime/at_once.h"
#include "runtime/remote.h"
#include "tier/parts.h"

namespace taffrail::tier {
namespace {

using protocol::ErrorCode;
using RoutedAction = TierRequest::Action;

Duration time_for_request(const TierRequest& request) {
  return Duration::from_ms(std::clamp(request.timeout_ms, 1, 30'000));
}

/// An answer that is made at the request's deadline has this long for each hop.
Duration time_for_hop(const TierRequest& request) {
  return Duration::from_ms(std::clamp(request.timeout_ms / 8, 1, 250));
}

ErrorCode code_for_client(Errc code) {
  switch (code) {
    case Errc::kTimedOut:
      return ErrorCode::kRequestTimedOut;
    case Errc::kNotLeader:
      return ErrorCode::kNotController;
    case Errc::kNotFound:
      return ErrorCode::kResourceNotFound;
    case Errc::kUnsupported:
      return ErrorCode::kUnsupportedVersion;
    case Errc::kInvalid:
    case Errc::kRefused:
    case Errc::kExists:
    case Errc::kCorrupt:
    case Errc::kTooLarge:
      return ErrorCode::kInvalidRequest;
    default:
      return ErrorCode::kBrokerNotAvailable;
  }
}

TierReply reply_or_error(Result<TierReply> result) {
  if (result) return *std::move(result);
  const Error& error = result.error();
  return {code_for_client(error.code), error.message.empty() ? error.text() : error.message};
}

void join_replies(TierReply& all, TierReply one) {
  std::ranges::move(one.partitions, std::back_inserter(all.partitions));
  std::ranges::move(one.queues, std::back_inserter(all.queues));
  std::ranges::move(one.findings, std::back_inserter(all.findings));
  all.first_schema_id = std::max(all.first_schema_id, one.first_schema_id);
  all.hold_ms = std::max(all.hold_ms, one.hold_ms);
}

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
  TierReply serve(Task& task, const TierRequest& request) override;
  bool is_in_use() const override;
  std::optional<TierFigures> figures() const override;

  BrokerContext& broker() override { return broker_; }
  Buckets& buckets() override { return *buckets_; }
  Cold& cold() override { return *cold_; }
  Mutex& restore_gate() override { return restore_gate_; }
  const Files& files() override { return files_; }
  Result<std::shared_ptr<void>> reserve(Task& task, ByteCount bytes) override;
  TierReply ask_all(Task& task, const TierRequest& request) override;

 private:
  bool has_bucket() const { return !broker_.config().tier.url.empty(); }
  void make_parts();
  void start_parts();
  /// Runs `body` in a fiber of a shard. A shard that stops does not answer.
  template <class R>
  Question<R> start_on(ShardId to, std::function<R(Task&, ShardService&)> body);
  template <class T>
  Result<T> read_on_first(Task& task,
                          std::function<Result<T>(Task&, const std::string&)> Files::* reader,
                          const std::string& name);
  TierReply ask_node(Task& task, BrokerId node, const TierRequest& request);
  TierReply serve_on_shards(Task& task, const TierRequest& request);
  Result<TierReply> serve_here(Task& task, const TierRequest& request, Instant deadline);
  Part& part_for(RoutedAction action);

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
  std::vector<Part*> parts_;
};

template <class R>
Question<R> ShardService::start_on(ShardId to, std::function<R(Task&, ShardService&)> body) {
  Question<R> question(broker_.runtime());
  broker_.post(to, [body = std::move(body), answer = question.answer()](BrokerContext& shard) {
    shard.run("tier/request", [body, answer, &shard](Task& task) {
      R made = body(task, static_cast<ShardService&>(Service::of(shard)));
      answer.give(shard.runtime(), std::move(made));
    });
  });
  return question;
}

template <class T>
Result<T> ShardService::read_on_first(
    Task& task, std::function<Result<T>(Task&, const std::string&)> Files::* reader,
    const std::string& name) {
  auto question =
      start_on<Result<T>>(ShardId(0), [reader, name](Task& t, ShardService& first) -> Result<T> {
        if (const auto& read = first.node_files_.*reader) return read(t, name);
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
    // The name becomes part of a path.
    if (bad_topic_name(name))
      return fail(
          Errc::kInvalid,
          "the name of a source may have only letters, digits, dots, underscores and hyphens");
    return read_on_first(task, &Files::source, name);
  };
  buckets_ = make_buckets(*this);
  cold_ = make_cold(*this);
  uploader_ = make_uploader(*this);
  backups_ = make_backups(*this);
  restorer_ = make_restorer(*this);
  parts_ = {buckets_.get(), cold_.get(), uploader_.get(), backups_.get(), restorer_.get()};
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
             (has_bucket() && is_uploaded(image, each.second));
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
  BrokerId node = request.action < RoutedAction::kProbe ? broker_.controller().leader() : kNoBroker;
  if (request.action == RoutedAction::kVerify) {
    const Leadership* known =
        request.partitions.empty() ? nullptr : broker_.leaders().find(request.partitions[0].key);
    node = known == nullptr ? kNoBroker : known->leader;
  }
  return ask_node(task, node == kNoBroker ? broker_.id() : node, request);
}

TierReply ShardService::ask_node(Task& task, BrokerId node, const TierRequest& request) {
  if (node == broker_.id()) return serve_on_shards(task, request);
  const Chain body{Slice(as_bytes(encode_tier(request)))};
  const Instant deadline =
      broker_.runtime().now() + time_for_request(request) + time_for_hop(request) * 2;
  const Result<Slice> answer = broker_.channel().call(task, node, kPeerService, body, deadline);
  if (answer) return reply_or_error(decode_tier<TierReply>(*answer));
  return {ErrorCode::kBrokerNotAvailable,
          fmt::format("node {} does not answer: {}", node.value, answer.error().text())};
}

Result<Slice> ShardService::serve_peer(Task& task, ByteView body) {
  if (!is_registered_ || is_stopped_)
    return fail(Errc::kUnavailable, "this node is starting or stopping");
  const TierRequest request = TRY(decode_tier<TierRequest>(body));
  return Slice(as_bytes(encode_tier(serve_on_shards(task, request))));
}

// All work is done by fibers of the shards, which end before the parts stop.
TierReply ShardService::serve_on_shards(Task& task, const TierRequest& request) {
  Runtime& runtime = broker_.runtime();
  std::vector<ShardId> shards{ShardId(0)};
  if (request.action == RoutedAction::kVerify) {
    if (request.partitions.size() != 1 || request.partitions[0].key.partition < 0)
      return {ErrorCode::kInvalidRequest, "A verification must name one partition."};
    shards = {shard_of(request.partitions[0].key, runtime.shape())};
  } else if (request.action > RoutedAction::kProbe) {
    for (uint32_t i = 1; i < runtime.shard_count(); ++i) shards.push_back(ShardId(i));
  }
  const Instant deadline = runtime.now() + time_for_request(request);
  const auto shared = std::make_shared<const TierRequest>(request);
  std::vector<Question<TierReply>> questions;
  for (const ShardId shard : shards)
    questions.push_back(
        start_on<TierReply>(shard, [shared, deadline](Task& t, ShardService& there) {
          return reply_or_error(there.serve_here(t, *shared, deadline));
        }));
  TierReply all;
  for (Question<TierReply>& question : questions) {
    TierReply one = reply_or_error(question.wait(task, deadline + time_for_hop(request)));
    if (one.error != ErrorCode::kNone || questions.size() == 1) return one;
    join_replies(all, std::move(one));
  }
  return all;
}

Part& ShardService::part_for(RoutedAction action) {
  if (action == RoutedAction::kCheck || action == RoutedAction::kProbe) return *buckets_;
  if (action == RoutedAction::kReport || action == RoutedAction::kUpload) return *uploader_;
  if (action == RoutedAction::kVerify) return *cold_;
  return action == RoutedAction::kRestore ? *restorer_ : *backups_;
}

Result<TierReply> ShardService::serve_here(Task& task, const TierRequest& request,
                                           Instant deadline) {
  if (!is_registered_) return fail(Errc::kUnavailable, "this node is starting");
  start_parts();
  if (request.action < RoutedAction::kProbe && request.action != RoutedAction::kVerify) {
    // An empty change is answered once a majority has confirmed the leader, and this shard has
    // applied that leader's log.
    TRY(broker_.controller().submit(task, AlterConfigsCommand{}, deadline));
    if (broker_.controller().leader() != broker_.id())
      return fail(Errc::kNotLeader, "the metadata has another leader");
  }
  TierReply reply = TRY(part_for(request.action).serve(task, request, deadline));
  if (request.action == RoutedAction::kReport)
    for (const Part* part : parts_) part->report(reply);
  return reply;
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
    answers[node] = ask_node(t, node, own);
    return {};
  };
  (void)for_each_at_once(task, runtime, "tier/ask", std::span(live), live.size(), ask,
                         BegunWork::kIsCancelled);
  TierReply all;
  for (auto& [node, answer] : answers)
    if (answer.error == ErrorCode::kNone)
      join_replies(all, std::move(answer));
    else
      all.findings.push_back({is_probe ? "bucket unreachable" : "no answer",
                              fmt::format("node {}", node.value), answer.message, is_probe});
  drop_repeated_answers(all);
  return all;
}

}  // namespace

std::unique_ptr<Service> make_service(BrokerContext& broker) {
  return std::make_unique<ShardService>(broker);
}

}  // namespace taffrail::tier
