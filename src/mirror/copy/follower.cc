#include "mirror/copy/follower.h"

#include <fmt/core.h>

#include <algorithm>

#include "mirror/copy/copier.h"
#include "runtime/remote.h"

namespace taffrail::mirror {
namespace {

/// For this long, every broker that answers must give a reason to stop.
constexpr Duration kSuspicionTime = 10_s;

/// These stops end by themselves if the pinned ids answer again.
bool seeks_source(const PartitionCopy& copy) {
  using enum MirrorStop;
  return !copy.is_paused && (copy.stop == kNone || copy.stop == kOtherCluster ||
                             copy.stop == kTopicDeleted || copy.stop == kTopicRecreated);
}

}  // namespace

SourceFollower::SourceFollower(Service& service, FetchMemory& memory, std::string mirror)
    : service_(service),
      broker_(service.broker()),
      runtime_(broker_.runtime()),
      memory_(memory),
      record_{.spec = {.name = std::move(mirror)}},
      next_broker_(runtime_.random().below(1024)) {
  runtime_.spawn(scope_, "mirror/search " + record().spec.name, [this](Task& task) { run(task); });
}

void SourceFollower::stop(Task& task) {
  scope_.cancel();
  scope_.join(task);
}

// The fibers may outlive the mirror by a moment.
const MirrorRecord& SourceFollower::record() {
  const MirrorRecord* stored = broker_.controller().image().find_mirror(record_.spec.name);
  if (stored != nullptr && *stored != record_) record_ = *stored;
  return record_;
}

bool SourceFollower::has(const CopyPtr& copy) const {
  const auto found = copies_.find(copy->at.key);
  return found != copies_.end() && found->second == copy;
}

void SourceFollower::put(PartitionCopy copy) {
  CopyPtr& slot = copies_[copy.at.key];
  if (slot && slot->fetcher != nullptr) slot->fetcher->remove(*slot);
  if (slot && slot->since == copy.since) {
    copy.source_start = slot->source_start;
    copy.source_end = slot->source_end;
    copy.began = slot->began;
    copy.level_at = slot->level_at;
  }
  copy.fetcher = nullptr;
  copy.is_verified = copy.has_common_tail = copy.may_cross_gaps = false;
  if (!copy.interruption) copy.witness.reset();
  copy.level.reset();
  slot = std::make_shared<PartitionCopy>(std::move(copy));
  seek_soon(*slot);
}

void SourceFollower::erase(const PartitionKey& key) {
  if (const auto gone = copies_.extract(key); gone && gone.mapped()->fetcher != nullptr)
    gone.mapped()->fetcher->remove(*gone.mapped());
}

void SourceFollower::take_back(const CopyPtr& copy, const std::string& why) {
  copy->trouble = why;
  ++copy->failures;
  put(*copy);
}

void SourceFollower::seek_soon(const PartitionCopy& copy) {
  if (!seeks_source(copy)) return;
  const Duration pause =
      copy.stop != MirrorStop::kNone ? 5_s : 16_ms * (int64_t{1} << std::min(copy.failures, 7));
  search_at_ = std::min(search_at_, runtime_.now() + pause);
  woken_.notify_all();
}

// A leader that was cut off or powered off reports no error, so the others are asked now and then.
void SourceFollower::run(Task& task) {
  for (Instant reviewed = runtime_.now(); !task.cancelled();) {
    (void)woken_.wait(task, std::min(search_at_, runtime_.now() + 1_s));
    const Instant now = runtime_.now();
    const bool has_silent = std::ranges::any_of(
        fetchers_, [&](const auto& entry) { return now - entry.second.heard() > 3_s; });
    const bool reviews = now - reviewed > (has_silent ? 3_s : 30_s);
    if (!reviews && now < search_at_) continue;
    if (reviews) reviewed = now;
    search_at_ = Instant::never();
    std::vector<Sought> sought;
    for (const auto& [key, copy] : copies_)
      if (seeks_source(*copy) && (reviews || copy->fetcher == nullptr)) sought.push_back({copy});
    if (!sought.empty()) search(task, sought);
    if (task.cancelled()) return;
    for (const Sought& one : sought) conclude(one);
  }
}

void SourceFollower::search(Task& task, std::vector<Sought>& sought) {
  const auto report = [&](const Error& error) {
    for (const Sought& one : sought)
      if (!one.is_settled && one.reason == MirrorStop::kNone && one.copy->fetcher == nullptr)
        one.copy->trouble = error.message.empty() ? error.text() : error.message;
  };
  const auto options = service_.read_source(task, std::string(record().spec.source));
  if (!options) return report(options.error());
  if (std::exchange(bootstrap_, options->bootstrap) != options->bootstrap) brokers_.clear();
  // The brokers that the first answer names are asked too.
  for (std::set<Endpoint> asked; !task.cancelled() && asked.size() < 256;) {
    std::set<Endpoint> left(bootstrap_.begin(), bootstrap_.end());
    for (const auto& [id, at] : brokers_) left.insert(at);
    for (const Endpoint& at : asked) left.erase(at);
    if (left.empty() || std::ranges::all_of(sought, &Sought::is_settled)) break;
    const Endpoint at =
        *std::next(left.begin(), static_cast<ptrdiff_t>(next_broker_ % left.size()));
    asked.insert(at);
    const Result<> heard = ask(task, at, options->connection, sought);
    if (heard) continue;
    if (heard.error().code == Errc::kFenced)
      for (Sought& one : sought) suspect(one, MirrorStop::kOtherCluster, heard.error().message);
    report(heard.error());
  }
  ++next_broker_;
}

Result<> SourceFollower::ask(Task& task, const Endpoint& at,
                             const client::ConnectionOptions& options,
                             std::vector<Sought>& sought) {
  const SourceIdentity pinned = record().source;
  const auto source = TRY(BrokerSource::open(task, runtime_, at, options, pinned));
  std::set<std::string> names;
  for (const Sought& one : sought)
    if (!one.is_settled) names.insert(one.copy->at.topic);
  auto described = source->describe(task, names);
  source->close(task);
  auto response = TRY(std::move(described));
  if (response.brokers.empty()) return fail(Errc::kUnavailable, at.text() + " knows no broker yet");
  brokers_.clear();
  for (const auto& one : response.brokers)
    brokers_[one.node_id] = {one.host, static_cast<uint16_t>(one.port)};
  std::map<std::string, const protocol::MetadataResponse::Topic*> topics;
  for (auto& topic : response.topics) {
    std::ranges::sort(topic.partitions, {},
                      &protocol::MetadataResponse::Partition::partition_index);
    topics[topic.name.value_or("")] = &topic;
  }
  for (Sought& one : sought)
    if (!one.is_settled) hear(one, topics[one.copy->at.topic]);
  return {};
}

void SourceFollower::hear(Sought& sought, const protocol::MetadataResponse::Topic* topic) {
  using protocol::ErrorCode;
  PartitionCopy& copy = *sought.copy;
  const ErrorCode code = topic == nullptr ? ErrorCode::kUnknownServerError : topic->error_code;
  if (code == ErrorCode::kUnknownTopicOrPartition)
    return suspect(sought, MirrorStop::kTopicDeleted, "the source has deleted the topic");
  if (code == ErrorCode::kNone && topic->topic_id != copy.at.id)
    return suspect(sought, MirrorStop::kTopicRecreated,
                   "the source has deleted the topic and created it again");
  // Only a source that has lost metadata has fewer partitions than it had.
  const auto index = static_cast<size_t>(copy.at.key.partition);
  if (code == ErrorCode::kNone && index >= topic->partitions.size())
    return suspect(sought, MirrorStop::kTopicDeleted, "the source has lost the partition");
  sought.is_settled = true;
  if (!has(sought.copy)) return;
  if (code == ErrorCode::kNone && copy.stop != MirrorStop::kNone)
    return copy.set_stop(broker_, MirrorStop::kNone, "");
  if (code != ErrorCode::kNone || !brokers_.contains(topic->partitions[index].leader_id)) {
    if (copy.fetcher != nullptr) return;
    copy.trouble = code == ErrorCode::kNone ? "the source's partition has no leader"
                                            : client::kafka_error(code, "Metadata").message;
    return;
  }
  const auto& partition = topic->partitions[index];
  if (copy.fetcher != nullptr) {
    if (partition.leader_epoch <= copy.at.leader_epoch) return;
    put(copy);
    sought.copy = copies_.at(copy.at.key);
  }
  sought.copy->at.leader_epoch = partition.leader_epoch;
  sought.copy->suspected_since.reset();
  fetcher_at(brokers_.at(partition.leader_id)).add(sought.copy);
}

// A partition that is being fetched has better evidence than any broker's metadata.
void SourceFollower::suspect(Sought& sought, MirrorStop reason, std::string text) {
  if (sought.copy->fetcher != nullptr || sought.copy->stop == reason) sought.is_settled = true;
  if (sought.is_settled) return;
  sought.reason = reason;
  sought.copy->trouble = std::move(text);
}

void SourceFollower::conclude(const Sought& sought) {
  PartitionCopy& copy = *sought.copy;
  if (!has(sought.copy) || copy.fetcher != nullptr) return;
  // A comparison that cannot go on any more need not hold its keys.
  if (copy.interruption && runtime_.now() > copy.interruption->expires)
    copy.interruption->comparison.reset();
  if (sought.is_settled || sought.reason == MirrorStop::kNone)
    copy.suspected_since.reset();
  else if (!copy.suspected_since)
    copy.suspected_since = runtime_.now();
  else if (runtime_.now() - *copy.suspected_since >= kSuspicionTime)
    copy.set_stop(broker_, sought.reason,
                  fmt::format("The source's brokers report that {}.", copy.trouble));
  ++copy.failures;
  seek_soon(copy);
}

Fetcher& SourceFollower::fetcher_at(const Endpoint& at) {
  if (const auto found = fetchers_.find(at); found != fetchers_.end()) return found->second;
  Fetcher::Owner owner{std::bind_front(&SourceFollower::take_back, this),
                       std::bind_front(&SourceFollower::size_max, this),
                       std::bind_front(&SourceFollower::pace, this)};
  Fetcher& fetcher = fetchers_.try_emplace(at, broker_, memory_, std::move(owner)).first->second;
  runtime_.spawn(scope_, "mirror/fetch " + at.text(), [this, at, &fetcher](Task& task) {
    const Result<> ran = run_fetcher(task, at, fetcher);
    fetcher.give_back_all(ran ? "" : ran.error().text());
    fetchers_.erase(at);
  });
  return fetcher;
}

Result<> SourceFollower::run_fetcher(Task& task, const Endpoint& at, Fetcher& fetcher) {
  const MirrorRecord mirror = record();
  const auto options = TRY(service_.read_source(task, mirror.spec.source));
  // The file's login is not for the brokers of the cluster that it named before.
  if (options.bootstrap != bootstrap_) return fail(Errc::kClosed, "the source's file has changed");
  const auto source =
      TRY(BrokerSource::open(task, runtime_, at, options.connection, mirror.source));
  const Result<> ran = fetcher.run(task, *source);
  source->close(task);
  return ran;
}

ByteCount SourceFollower::size_max(bool is_idle) {
  ByteCount size = memory_.fetch_max();
  // A connection reads a response of up to 1 MiB without a copy.
  if (is_idle)
    size = std::min(size / 4 / fetchers_.size() /
                        std::max<size_t>(broker_.controller().image().mirrors().size(), 1),
                    1_MiB - 16_KiB);
  if (const int64_t rate = record().spec.rate_bytes; rate > 0)
    size = std::min(size, static_cast<ByteCount>(rate) / 8);
  return std::max(size, 1_B);
}

Result<> SourceFollower::pace(Task& task, ByteCount bytes) {
  copied_bytes_ += bytes;
  const int64_t rate = record().spec.rate_bytes;
  if (rate <= 0) return {};
  Question<Duration> question(runtime_);
  broker_.post(ShardId(0), [answer = question.answer(), name = record_.spec.name, rate,
                            bytes](BrokerContext& first) {
    if (Copier* copier = Service::of(first).copier())
      answer.give(first.runtime(), copier->spend(name, rate, bytes));
  });
  const Duration pause = question.wait(task, runtime_.now() + 1_s).value_or(Duration());
  const Instant until = runtime_.now() + pause;
  while (runtime_.now() < until && record().spec.rate_bytes == rate)
    TRY(runtime_.sleep_until(task, std::min(until, runtime_.now() + 500_ms)));
  return {};
}

}  // namespace taffrail::mirror
