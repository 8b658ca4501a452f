#include "mirror/service.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>

#include "client/security.h"
#include "controller/configs/features.h"
#include "controller/mirror/decide.h"
#include "mirror/actions.h"
#include "mirror/copy/copier.h"
#include "mirror/replicas.h"
#include "mirror/rounds/rounds.h"

namespace taffrail::mirror {
namespace {

constexpr Duration kSurveyTimeMax = 2_s;

size_t count_partitions(const std::vector<const TopicRecord*>& topics) {
  size_t count = 0;
  for (const TopicRecord* topic : topics) count += topic->partitions.size();
  return count;
}

// Each login reads its token anew (KIP-368), and only shard 0 may read files.
std::shared_ptr<const client::ClientSecurity> with_tokens_from_first_shard(
    BrokerContext& broker, std::shared_ptr<const client::ClientSecurity> login) {
  if (!login || !login->bearer_token) return login;
  const auto relayed = std::make_shared<client::ClientSecurity>(*login);
  relayed->bearer_token = [&broker, login](Task& task) -> Result<std::string> {
    auto question = start_on_shard<Result<std::string>>(
        broker, ShardId(0), kRequests.fiber,
        [login](Task& t, BrokerContext&) { return login->bearer_token(t); });
    return TRY(question.wait(task));
  };
  return relayed;
}

}  // namespace

Result<> check_source_name(const std::string& name) {
  if (!bad_topic_name(name)) return {};
  return fail(Errc::kInvalid,
              "the name of a source may have only letters, digits, dots, underscores and hyphens");
}

Service::Service(BrokerContext& broker) : broker_(broker) {}
Service::~Service() = default;

void Service::set_sources(ReadSource read) { read_source_ = std::move(read); }

Result<client::ClusterOptions> Service::read_source(Task& task, const std::string& name) {
  TRY(check_source_name(name));
  if (broker_.runtime().shard() != ShardId(0)) {
    auto question = start_on_shard<Result<client::ClusterOptions>>(
        broker_, ShardId(0), kRequests.fiber,
        [name](Task& t, BrokerContext& first) { return of(first).read_source(t, name); });
    Result<client::ClusterOptions> options = TRY(question.wait(task));
    if (options)
      options->connection.security =
          with_tokens_from_first_shard(broker_, options->connection.security);
    return options;
  }
  if (read_source_) return read_source_(task, name);
  return fail(Errc::kNotFound,
              fmt::format("node {} has no setting mirror.sources_dir", broker_.id().value));
}

void Service::on_applied() {
  if (!is_registered_ || is_stopped_) return;
  if (!copier_) {
    if (broker_.controller().image().mirrors().empty()) return;
    copier_ = make_copier(*this);
    if (broker_.runtime().shard() == ShardId(0)) rounds_ = make_rounds(*this);
  }
  copier_->on_applied();
  if (rounds_) rounds_->on_applied();
}

void Service::on_leadership(Partition& partition) {
  if (copier_ && !is_stopped_) copier_->on_partition(partition.key());
}

void Service::stop(Task& task) {
  is_stopped_ = true;
  if (rounds_) rounds_->stop(task);
  if (copier_) copier_->stop(task);
}

std::map<std::string, MirrorFigures> Service::figures() const {
  if (!copier_ || is_stopped_) return {};
  std::map<std::string, MirrorFigures> all = copier_->figures();
  if (!rounds_ || broker_.controller().leader() != broker_.id()) return all;
  for (const auto& [name, record] : broker_.controller().image().mirrors()) {
    MirrorStatus status{record};
    rounds_->describe(status);
    all[name].round_age_ms = status.round_age_ms;
  }
  return all;
}

const MirrorRequests& Service::requests() const { return kRequests; }

MirrorReply Service::serve(Task& task, const MirrorRequest& request) {
  using enum MirrorRequest::Action;
  // An earlier release could not decode what this broker would send.
  if (request.action != kIdentify && request.action != kAccess)
    if (const auto early = refuse_early_mirror(broker_.controller().image()))
      return {early->error, early->message};
  // Every node gives the answer of version 0.5, so a command takes one way whomever it asks.
  if (request.action == kCompare)
    if (auto why = why_delivery_level_is_missing(broker_.controller().image(), "A comparison"))
      return {protocol::ErrorCode::kInvalidRequest, *std::move(why)};
  return kRequests.serve(task, broker_, request);
}

Result<Slice> Service::serve_peer(Task& task, ByteView body) {
  if (!is_registered_ || is_stopped_)
    return fail(Errc::kUnavailable, "this node is starting or stopping");
  return kRequests.serve_peer(task, broker_, body);
}

MirrorReply Service::ask(Task& task, BrokerId node, const MirrorRequest& request) {
  return kRequests.ask(task, broker_, node, request);
}

MirrorReply Service::survey(Task& task, const std::vector<TopicId>& topics, Instant deadline) {
  if (topics.empty()) return {};
  Runtime& runtime = broker_.runtime();
  const MirrorRequest request{MirrorRequest::Action::kReport, {}, topics};
  std::vector<MirrorPartition> found;
  std::set<BrokerId> brokers;
  const auto selected = selected_topics(broker_.controller().image(), request);
  found.reserve(count_partitions(selected));
  for (const TopicRecord* topic : selected)
    for (size_t p = 0; p < topic->partitions.size(); ++p) {
      found.push_back({.key = {topic->id, static_cast<int32_t>(p)}});
      for (const ReplicaId& replica : topic->partitions[p].everywhere())
        brokers.insert(replica.node);
    }
  std::vector<bool> is_settled(found.size());
  size_t unanswered = brokers.size();
  Event done;
  Scope asking;
  for (const BrokerId node : brokers)
    runtime.spawn(asking, "mirror/survey", [&, node](Task& t) {
      MirrorReply answer = ask(t, node, request);
      for (MirrorPartition& report : answer.partitions) {
        const auto known = std::ranges::lower_bound(found, report.key, {}, &MirrorPartition::key);
        if (known == found.end() || known->key != report.key || report.term < known->term) continue;
        // A deposed leader may answer before its successor.
        const Leadership* newest = broker_.leaders().find(report.key);
        if (newest == nullptr || report.term >= newest->epoch)
          is_settled[known - found.begin()] = true;
        *known = std::move(report);
      }
      if (--unanswered == 0 || std::ranges::count(is_settled, false) == 0) done.set();
    });
  if (!brokers.empty()) (void)done.wait(task, std::min(deadline, runtime.now() + kSurveyTimeMax));
  asking.cancel();
  asking.join(task);
  return {.partitions = std::move(found)};
}

}  // namespace taffrail::mirror
