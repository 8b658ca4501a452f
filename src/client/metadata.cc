#include "client/metadata.h"

#include <fmt/core.h>

#include <algorithm>

#include "client/login.h"
#include "client/retry.h"
#include "protocol/messages/metadata.h"

namespace taffrail::client {
namespace {

using protocol::ErrorCode;

constexpr size_t kTopicsBeforeSweep = 1024;
constexpr uint64_t kRoundsPerSweep = 256;

Duration waiting_time(Runtime& runtime, Duration min, Duration max, int attempt) {
  const Duration full = std::min(max, min * (int64_t{1} << std::min(attempt, 20)));
  return {runtime.random().between(full.ns / 2, full.ns)};
}

TopicView view_of(const protocol::MetadataResponse::Topic& t) {
  TopicView view;
  view.name = t.name.value_or("");
  view.id = t.topic_id;
  view.internal = t.is_internal;
  view.error = t.error_code;
  for (const auto& p : t.partitions) {
    PartitionView& part = view.partitions.emplace_back();
    part.index = p.partition_index;
    part.leader = p.leader_id;
    part.leader_epoch = p.leader_epoch;
    part.error = p.error_code;
    part.replicas = p.replica_nodes;
    part.in_sync = p.isr_nodes;
    part.offline = p.offline_replicas;
  }
  std::ranges::sort(view.partitions, {}, &PartitionView::index);
  return view;
}

// Whether asking again may help, with or without auto-creation.
bool comes_by_waiting(ErrorCode error, bool create) {
  if (error == ErrorCode::kUnknownTopicOrPartition) return create;
  return protocol::is_retriable(error);
}

}  // namespace

const PartitionView* TopicView::find(int32_t partition) const {
  if (const auto at = static_cast<size_t>(partition);
      at < partitions.size() && partitions[at].index == partition)
    return &partitions[at];
  for (const PartitionView& p : partitions)
    if (p.index == partition) return &p;
  return nullptr;
}

Duration Backoff::next() { return waiting_time(runtime_, min_, max_, attempt_++); }

Cluster::Cluster(Runtime& runtime, ClusterOptions options)
    : runtime_(runtime), options_(std::move(options)) {
  if (options_.connection.security && !options_.connection.salted_password)
    options_.connection.salted_password = std::make_shared<SaltedPassword>();
}

Cluster::~Cluster() = default;

void Cluster::close(Task& task) {
  for (auto& [at, slot] : slots_) {
    if (!slot.connection) continue;
    slot.connection->close(task);
    slot.connection.reset();
  }
}

const TopicView* Cluster::find_topic(const std::string& name) const {
  const auto known = topics_.find(name);
  return known == topics_.end() ? nullptr : &known->second.view;
}

std::vector<Endpoint> Cluster::candidates() {
  std::vector<Endpoint> all;
  for (const auto& [id, broker] : brokers_) all.push_back(broker.at);
  for (const Endpoint& at : options_.bootstrap)
    if (std::find(all.begin(), all.end(), at) == all.end()) all.push_back(at);
  if (all.size() > 1) {
    const uint64_t first = runtime_.random().below(all.size());
    std::rotate(all.begin(), all.begin() + static_cast<std::ptrdiff_t>(first), all.end());
  }
  // One that is connected answers soonest, one that could not be reached lately may take as long
  // again to fail.
  const auto rank = [this](const Endpoint& at) {
    const auto slot = slots_.find(at);
    if (slot == slots_.end()) return 0;
    if (!slot->second.connection || !slot->second.connection->is_open())
      return slot->second.failures;
    return at == preferred_ ? -2 : -1;
  };
  std::multimap<int, Endpoint> by_rank;
  for (const Endpoint& at : all) by_rank.emplace(rank(at), at);
  std::vector<Endpoint> ordered;
  for (const auto& [of, at] : by_rank) ordered.push_back(at);
  return ordered;
}

Result<std::shared_ptr<KafkaConnection>> Cluster::connect_to(Task& task, const Endpoint& at,
                                                             Instant deadline, bool* silent) {
  Slot& slot = slots_[at];
  const auto lock = TRY(slot.dialing.lock(task, deadline));
  if (slot.connection && slot.connection->is_open()) return slot.connection;
  if (slot.connection) {
    slot.may_need_login = slot.connection->may_have_needed_login();
    slot.connection->close(task);
    slot.connection.reset();
  }
  if (slot.not_before > deadline)
    return fail(Errc::kTimedOut,
                fmt::format("the last connection to {} was refused or failed", at.text()));
  if (slot.not_before > runtime_.now()) TRY(runtime_.sleep_until(task, slot.not_before));
  auto dialled = KafkaConnection::dial(task, runtime_, at, options_.connection, deadline, silent);
  if (dialled && slot.may_need_login) {
    const Result<> open = check_that_no_login_is_needed(task, **dialled, deadline);
    if (!open) {
      (*dialled)->close(task);
      dialled = fail(open.error(), at.text());
    }
  }
  if (!dialled) {
    slot.not_before = runtime_.now() + waiting_time(runtime_, options_.backoff_min,
                                                    options_.backoff_max, slot.failures++);
    return dialled;
  }
  slot.failures = 0;
  slot.connection = *dialled;
  return dialled;
}

Result<std::shared_ptr<KafkaConnection>> Cluster::connect(Task& task, BrokerId broker,
                                                          Instant deadline) {
  const auto known = brokers_.find(broker);
  if (known == brokers_.end())
    return fail(Errc::kNotFound, fmt::format("broker {} is not known", broker.value));
  const Endpoint at = known->second.at;
  return connect_to(task, at, deadline);
}

namespace {
constexpr Duration kDialMin = 1_s;  // Time to dial one among several that are tried.
}  // namespace

Result<std::shared_ptr<KafkaConnection>> Cluster::connect_any(Task& task, Instant deadline) {
  Backoff pause = backoff();
  std::optional<Error> last;
  bool silent = false;
  for (;;) {
    const std::vector<Endpoint> all = candidates();
    std::optional<Error> rejection;
    for (size_t i = 0; i < all.size(); ++i) {
      // Split the time, so that a silent broker does not use it all.
      const Duration share =
          std::max((deadline - runtime_.now()) / static_cast<int64_t>(all.size() - i), kDialMin);
      const bool was_silent = silent;
      auto connected =
          connect_to(task, all[i], std::min(deadline, runtime_.now() + share), &silent);
      contact_ = connected ? Contact::kConnected : silent ? Contact::kSilent : Contact::kNone;
      if (connected) return connected;
      if (connected.error().code == Errc::kCancelled) return connected;
      if (connected.error().code == Errc::kRefused) rejection = connected.error();
      // The error of a silent broker explains more than the refusals of brokers that are down.
      // Any reason explains more than the time running out between two attempts.
      const bool out_of_time = last && !silent && connected.error().code == Errc::kTimedOut;
      if (!was_silent && !out_of_time) last = connected.error();
      if (runtime_.now() >= deadline) break;
    }
    if (rejection) {
      contact_ = Contact::kConnected;
      return std::unexpected(*std::move(rejection));
    }
    const bool closed = last->code == Errc::kClosed;
    const Instant next = runtime_.now() + pause.next();
    if (next >= deadline)
      return fail(Errc::kUnavailable,
                  "no broker can be reached: " + (closed ? last->message : last->text()));
    if (options_.on_unreachable && !std::exchange(reported_unreachable_, true))
      options_.on_unreachable(task, {closed ? Errc::kUnavailable : last->code, last->message});
    TRY(runtime_.sleep_until(task, next));
  }
}

Result<protocol::MetadataResponse> Cluster::ask(Task& task, const std::vector<std::string>* topics,
                                                bool create, Instant deadline) {
  protocol::MetadataRequest request;
  request.allow_auto_topic_creation = create;
  if (topics == nullptr) {
    request.topics.reset();
  } else {
    request.topics.emplace();
    for (const std::string& name : *topics) request.topics->emplace_back().name = name;
  }
  Backoff pause = backoff();
  for (;;) {
    const auto connection = TRY(connect_any(task, deadline));
    auto answer = connection->call(task, request, deadline);
    if (answer || !is_temporary(answer.error())) return answer;
    const Instant next = runtime_.now() + pause.next();
    if (next >= deadline) return answer;
    TRY(runtime_.sleep_until(task, next));
  }
}

void Cluster::keep(const protocol::MetadataResponse& answer) {
  // An empty list comes from a broker that does not know its cluster yet: keep the cached one.
  if (!answer.brokers.empty()) {
    std::map<BrokerId, BrokerView> brokers;
    for (const auto& b : answer.brokers) {
      const Endpoint at{b.host, static_cast<uint16_t>(b.port)};
      brokers[b.node_id] = {b.node_id, at, b.rack};
    }
    brokers_ = std::move(brokers);
  }
  // A gateway asks for the names that its callers choose, so those that failed must not pile up.
  if (topics_.size() > kTopicsBeforeSweep && round_ % kRoundsPerSweep == 0)
    std::erase_if(topics_, [](const auto& t) { return t.second.view.error != ErrorCode::kNone; });
  controller_ = answer.controller_id;
  if (answer.cluster_id) cluster_id_ = *answer.cluster_id;
}

TopicView Cluster::keep_topic(TopicView view) {
  Known& known = topics_[view.name];
  // Brokers learn at different times. One that lags must not send us back to a leader that a newer
  // epoch has replaced; a topic that was deleted and made again starts over.
  if (known.view.id == view.id) {
    for (PartitionView& p : view.partitions) {
      const PartitionView* old = known.view.find(p.index);
      if (old == nullptr || old->leader_epoch <= p.leader_epoch) continue;
      p.leader = old->leader;
      p.leader_epoch = old->leader_epoch;
      p.error = old->error;
    }
    // Nor does a topic ever lose partitions.
    if (!view.id.is_zero() && view.error == ErrorCode::kNone)
      for (size_t i = view.partitions.size(); i < known.view.partitions.size(); ++i)
        view.partitions.push_back(known.view.partitions[i]);
  }
  known = {view, runtime_.now(), round_, false};
  return view;
}

Result<> Cluster::refresh(Task& task, const std::vector<std::string>& topics, Instant deadline,
                          bool create) {
  const uint64_t asked_after = round_;
  const auto lock = TRY(refreshing_.lock(task, deadline));
  // Another fiber asked for the same while this one waited for its turn.
  const bool fresh =
      !topics.empty() && std::all_of(topics.begin(), topics.end(), [&](const auto& t) {
        const auto known = topics_.find(t);
        return known != topics_.end() && known->second.round > asked_after && !known->second.stale;
      });
  if (fresh) return {};
  const auto answer = TRY(ask(task, &topics, create, deadline));
  ++round_;
  keep(answer);
  for (const auto& t : answer.topics) keep_topic(view_of(t));
  return {};
}

Result<std::vector<TopicView>> Cluster::list_topics(Task& task, Instant deadline) {
  const auto answer = TRY(ask(task, nullptr, false, deadline));
  ++round_;
  keep(answer);
  std::vector<TopicView> all;
  for (const auto& t : answer.topics) all.push_back(keep_topic(view_of(t)));
  std::ranges::sort(all, {}, &TopicView::name);
  return all;
}

Result<> Cluster::know(Task& task, const std::string& name, Instant deadline, bool create) {
  Backoff pause = backoff();
  for (;;) {
    const auto known = topics_.find(name);
    const bool usable = known != topics_.end() && !known->second.stale &&
                        known->second.view.error == ErrorCode::kNone &&
                        runtime_.now() - known->second.at < options_.metadata_age_max;
    if (usable) return {};
    TRY(refresh(task, {name}, deadline, create));
    const TopicView* now = find_topic(name);
    if (now == nullptr)
      return fail(Errc::kNotFound, Cause::kUnknownTopic,
                  fmt::format("topic {} is missing from the Metadata response", name));
    if (now->error == ErrorCode::kNone) return {};
    const Error error = kafka_error(now->error, "topic " + name);
    const Instant next = runtime_.now() + pause.next();
    if (!comes_by_waiting(now->error, create) || next >= deadline) return std::unexpected(error);
    TRY(runtime_.sleep_until(task, next));
  }
}

Result<TopicView> Cluster::topic(Task& task, const std::string& name, Instant deadline,
                                 bool create) {
  TRY(know(task, name, deadline, create));
  return *find_topic(name);
}

Result<int32_t> Cluster::partition_count(Task& task, const std::string& name, Instant deadline,
                                         bool create) {
  TRY(know(task, name, deadline, create));
  return static_cast<int32_t>(find_topic(name)->partitions.size());
}

Result<LeaderView> Cluster::leader(Task& task, const TopicPartition& of, Instant deadline,
                                   bool create) {
  Backoff pause = backoff();
  for (;;) {
    TRY(know(task, of.topic, deadline, create));
    const TopicView& view = *find_topic(of.topic);  // Until the next wait.
    const PartitionView* partition = view.find(of.partition);
    if (partition == nullptr)
      return fail(Errc::kNotFound, Cause::kUnknownPartition,
                  fmt::format("topic {} has {} partitions, so partition {} does not exist",
                              of.topic, view.partitions.size(), of.partition));
    if (partition->leader != kNoBroker && brokers_.contains(partition->leader))
      return LeaderView{partition->leader, partition->leader_epoch, view.id};
    const int32_t epoch = partition->leader_epoch;
    const Instant next = runtime_.now() + pause.next();
    if (next >= deadline)
      return fail(Errc::kTimedOut, fmt::format("partition {} has no leader", of.text()));
    TRY(runtime_.sleep_until(task, next));
    forget_leader(of, epoch);
  }
}

void Cluster::forget_leader(const TopicPartition& of, int32_t epoch) {
  const auto known = topics_.find(of.topic);
  if (known == topics_.end()) return;
  const PartitionView* partition = known->second.view.find(of.partition);
  // The cache already has a newer epoch.
  if (partition != nullptr && partition->leader_epoch > epoch) return;
  known->second.stale = true;
}

bool Cluster::learn_leader(const TopicPartition& of, BrokerId leader, int32_t epoch) {
  const auto known = topics_.find(of.topic);
  if (known == topics_.end() || !brokers_.contains(leader)) return false;
  for (PartitionView& p : known->second.view.partitions) {
    if (p.index != of.partition) continue;
    if (p.leader_epoch >= epoch) return false;
    p.leader = leader;
    p.leader_epoch = epoch;
    return true;
  }
  return false;
}

void Cluster::learn_broker(BrokerId id, Endpoint at, std::optional<std::string> rack) {
  brokers_[id] = {id, std::move(at), std::move(rack)};
}

}  // namespace taffrail::client
