#include "api/share/work.h"

#include <algorithm>
#include <map>

#include "api/access/access.h"
#include "api/access/login.h"
#include "api/access/quotas.h"
#include "api/common.h"
#include "api/routing/jobs.h"
#include "api/routing/pace.h"
#include "api/share/sessions.h"
#include "controller/configs/group_configs.h"
#include "runtime/work_meter.h"

namespace taffrail::handlers {
namespace {

using protocol::ErrorCode;
using protocol::ShareFetchResponse;

/// The pause between two rounds for ShareItem::asks_again doubles between these bounds.
constexpr Duration kShareRetryMin = 10_ms;
constexpr Duration kShareRetryMax = 320_ms;

bool has_records(const ShareItem& item) { return !item.out.acquired_records.empty(); }

/// Takes the records out of `items`, and has their shard release them.
void give_back_on(BrokerContext& broker, ShardId shard, const ShareMember& member,
                  ShareItems& items) {
  ShareItems taken;
  for (ShareItem& item : items) {
    if (!has_records(item)) continue;
    item.out.records = Slice();
    taken.push_back({.key = item.key, .acquired = item.acquired});
    taken.back().out.acquired_records.swap(item.out.acquired_records);
  }
  if (taken.empty()) return;
  broker.post(shard, [member, taken = std::move(taken)](BrokerContext& there) mutable {
    there.run("broker/share-give-back",
              [&there, member, its = std::move(taken)](Task& task) mutable {
                SharePiece(there, member, its).give_back(task);
              });
  });
}

/// Counts the items of a waiting fetch in the shard's budget. A request of a few bytes has an item
/// for each partition of its session, and its connection counts only the bytes.
class WaitingShareItems final : public MemoryBudget::Holder {
 public:
  WaitingShareItems(MemoryBudget& budget, size_t count, Instant since, FetchWatch& watch)
      : budget_(budget), since_(since), watch_(watch) {
    if (count <= ShareSessions::kOwnPartitions) return;
    const ByteCount bytes = count * sizeof(ShareItem);
    budget_.hold(*this, bytes, 0, MemoryBudget::kUnproven, /*parked=*/bytes);
    may_stay_ = !budget_.is_full();
  }
  ~WaitingShareItems() override { budget_.leave(*this); }

  bool may_stay() const { return may_stay_; }
  Instant waits_since() const override { return since_; }
  void break_off(std::string) override {
    may_stay_ = false;
    watch_.wake();
  }

 private:
  MemoryBudget& budget_;
  const Instant since_;
  FetchWatch& watch_;
  bool may_stay_ = true;
};

/// The leading shard's record of one piece that is away on its own shard. Only the leading shard
/// touches it.
struct ShareVisit {
  JobId job;
  std::optional<ShareLimits> left = {};
  std::optional<ShareItems> items = {};
  Duration worked = {};
  bool is_abandoned = false;  ///< Nobody takes the records that come back.
  WaitQueue changed = {};
};

/// The same piece on its own shard.
struct ShareErrand {
  std::shared_ptr<ShareVisit> visit;
  JobId job;
  ShareMember member;
  ShareItems items;
  std::optional<ShareLimits> limits;  ///< Without any, it only acknowledges.
  bool passes_limits_on = false;
  std::optional<SharePiece> piece = {};
};

// It answers even if it is cancelled, so that every acquired record is either delivered or
// released.
void run_share_errand(Task& task, BrokerContext& broker, ShareErrand& errand) {
  const ShardId leading = errand.job.first;
  std::optional<WorkMeter> meter;
  if (!broker.controller().image().settings().quotas.empty()) meter.emplace(broker.runtime(), task);
  if (errand.limits) {
    errand.piece->acknowledge();
    errand.piece->acquire(task, *errand.limits);
  }
  if (errand.passes_limits_on)
    broker.post(leading, [visit = errand.visit, left = errand.limits](BrokerContext&) {
      visit->left = left;
      visit->changed.notify_all();
    });
  errand.piece->await_commits(task);
  errand.piece.reset();
  broker.post(leading,
              [visit = errand.visit, from = broker.runtime().shard(),
               member = std::move(errand.member), items = std::move(errand.items),
               worked = meter ? meter->worked() : Duration{}](BrokerContext& back) mutable {
                if (visit->is_abandoned) return give_back_on(back, from, member, items);
                visit->items = std::move(items);
                visit->worked = worked;
                visit->changed.notify_all();
              });
}

void begin_share_errand(BrokerContext& broker, const std::shared_ptr<ShareErrand>& errand) {
  // A stopping shard need not answer: the connection is closing too.
  if (!broker.jobs().admit(errand->job)) return;
  errand->piece.emplace(broker, errand->member, errand->items);
  if (!errand->limits) errand->piece->acknowledge();
  broker.jobs().run(errand->job, "broker/share",
                    [&broker, errand](Task& task) { run_share_errand(task, broker, *errand); });
}

/// A wait for the queues of another shard. It lasts until the leading shard cancels its job.
struct ShareWatch {
  JobId job;
  ShareMember member;
  std::vector<PartitionKey> keys;
  std::shared_ptr<FetchWatch> leading;  ///< Only the leading shard touches it.
};

void watch_for_other_shard(const ShareWatch& asked, BrokerContext& broker) {
  if (!broker.jobs().admit(asked.job)) return;
  broker.jobs().run(asked.job, "broker/share-watch", [&broker, asked](Task& task) {
    FetchWatch watch;
    if (await_share_work(task, broker, asked.member, asked.keys, watch, Instant::never()))
      broker.post(asked.job.first, [leading = asked.leading](BrokerContext&) { leading->wake(); });
  });
}

/// One request's work, on the leading shard.
class ShareRounds {
 public:
  ShareRounds(const Request& request, std::string_view api, ShareWork work);
  std::optional<ShareFetchResponse> finish(Task& task);

 private:
  /// The items of one shard.
  struct Piece {
    ShardId shard;
    ShareItems items = {};
    std::shared_ptr<ShareVisit> visit = nullptr;  ///< While it is set, the items are away.
  };

  bool acquires() const { return limits_.left.records > 0; }
  ErrorCode refusal_of(const PartitionKey& key) const;
  void screen(Pace& pace, ShareItems& items);
  void divide(ShareItems items, uint64_t rotation);
  void send(Piece& piece, std::optional<ShareLimits> limits, bool passes_limits_on);
  void acknowledge_in(Piece& piece);
  Result<> acquire_in_turn(Task& task, bool is_last_round);
  Result<> end_round(Task& task);
  bool any_item(bool (*is)(const ShareItem&)) const;
  bool is_worth_waiting() const;
  Result<> wait_for_records(Task& task);
  bool has_lost_group() const;
  Result<> run_rounds(Task& task, Pace& pace);
  void abandon();
  ShareFetchResponse response(Pace& pace);

  BrokerContext& broker_;
  ConnectionInfo& connection_;
  const Access access_;
  const ShardId here_;
  const ShareMember member_;
  const std::shared_ptr<const void> fetching_;
  ShareLimits limits_;
  Instant wait_until_;
  Duration retry_ = kShareRetryMin;
  std::vector<Piece> pieces_;  ///< In the order in which they may acquire.
  std::optional<SharePiece> own_;
};

ShareRounds::ShareRounds(const Request& request, std::string_view api, ShareWork work)
    : broker_(request.broker),
      connection_(request.connection),
      access_(broker_, connection_, api),
      here_(broker_.runtime().shard()),
      member_(std::move(work.member)),
      fetching_(std::move(work.fetching)),
      limits_(work.limits),
      wait_until_(work.wait_until) {
  limits_.reader = connection_.reader;
  Pace at_once;
  screen(at_once, work.items);
  divide(std::move(work.items), work.rotation);
  if (pieces_.size() == 1 && pieces_[0].shard != here_) connection_.works_on = pieces_[0].shard;
  if (!acquires())
    for (Piece& piece : pieces_) acknowledge_in(piece);
}

ErrorCode ShareRounds::refusal_of(const PartitionKey& key) const {
  const TopicRecord* topic = broker_.controller().image().find_topic(key.topic);
  if (topic == nullptr) return ErrorCode::kUnknownTopicId;
  if (access_.is_on() && !access_.permits(on_topic(security::Operation::kRead, topic->name)))
    return ErrorCode::kTopicAuthorizationFailed;
  return has_partition(topic, key.partition) ? ErrorCode::kNone
                                             : ErrorCode::kUnknownTopicOrPartition;
}

// A session's end needs no right to a topic: it releases only what the session has acquired.
void ShareRounds::screen(Pace& pace, ShareItems& items) {
  std::optional<TopicId> forbidden;  // A refusal is audited once for each topic.
  for (ShareItem& item : items) {
    pace.step();
    if (!item.fetches && item.acknowledgements.empty()) continue;
    const ErrorCode code =
        item.key.topic == forbidden ? ErrorCode::kTopicAuthorizationFailed : refusal_of(item.key);
    if (code == ErrorCode::kNone) continue;
    if (code == ErrorCode::kTopicAuthorizationFailed) forbidden = item.key.topic;
    if (std::exchange(item.fetches, false)) item.out.error_code = code;
    item.out.error_message.reset();
    item.asks_again = false;
    if (!item.acknowledgements.empty()) item.out.acknowledge_error_code = code;
    item.acknowledgements.clear();
  }
}

// Each partition is the first in turn, so that a full one cannot starve the others.
void ShareRounds::divide(ShareItems items, uint64_t rotation) {
  if (items.empty()) return;
  std::ranges::rotate(items, items.begin() + static_cast<ptrdiff_t>(rotation % items.size()));
  const NodeShape shape = broker_.runtime().shape();
  const auto shard_for = [&](const ShareItem& item) {
    return item.key.partition < 0 ? here_ : shard_of(item.key, shape);
  };
  const ShardId first = shard_for(items[0]);
  if (std::ranges::all_of(items, [&](const ShareItem& item) { return shard_for(item) == first; }))
    return pieces_.push_back({first, std::move(items)});
  for (ShareItem& item : items) {
    auto piece = std::ranges::find(pieces_, shard_for(item), &Piece::shard);
    if (piece == pieces_.end()) piece = pieces_.insert(piece, {shard_for(item)});
    piece->items.push_back(std::move(item));
  }
}

void ShareRounds::send(Piece& piece, std::optional<ShareLimits> limits, bool passes_limits_on) {
  const JobId job = broker_.jobs().next_id();
  piece.visit = std::make_shared<ShareVisit>(job);
  auto errand = std::make_shared<ShareErrand>(
      piece.visit, job, member_, std::exchange(piece.items, {}), limits, passes_limits_on);
  broker_.post(piece.shard, [errand = std::move(errand)](BrokerContext& there) {
    begin_share_errand(there, errand);
  });
}

void ShareRounds::acknowledge_in(Piece& piece) {
  const auto has_work = [](const ShareItem& item) {
    return item.ends_session || !item.acknowledgements.empty() || item.was_watched;
  };
  if (std::ranges::none_of(piece.items, has_work)) return;
  if (piece.shard != here_) return send(piece, std::nullopt, false);
  own_.emplace(broker_, member_, piece.items).acknowledge();
}

// Acknowledgements are carried out even if the task is cancelled meanwhile.
Result<> ShareRounds::acquire_in_turn(Task& task, bool is_last_round) {
  ShareLimits limits = limits_;
  // When all pieces together have enough, then one of them has its share.
  limits.min_bytes = is_last_round ? 0 : limits.min_bytes / std::max<size_t>(pieces_.size(), 1);
  for (Piece& piece : pieces_) {
    if (task.cancelled() || limits.is_used_up() ||
        std::ranges::none_of(piece.items, &ShareItem::fetches)) {
      acknowledge_in(piece);
    } else if (piece.shard == here_) {
      own_.emplace(broker_, member_, piece.items).acknowledge();
      own_->acquire(task, limits);
    } else {
      const bool others_follow = &piece != &pieces_.back();
      send(piece, limits, others_follow);
      ShareVisit& visit = *piece.visit;
      while (others_follow && !visit.left)
        if (!visit.changed.wait(task)) break;
      limits = visit.left.value_or(limits);
    }
  }
  if (task.cancelled()) return fail(Errc::kCancelled);
  return {};
}

Result<> ShareRounds::end_round(Task& task) {
  if (own_) own_->await_commits(task);
  for (Piece& piece : pieces_) {
    if (!piece.visit) continue;
    while (!piece.visit->items) TRY(piece.visit->changed.wait(task));
    connection_.worked_elsewhere = connection_.worked_elsewhere + piece.visit->worked;
    piece.items = *std::move(piece.visit->items);
    piece.visit = nullptr;
  }
  if (task.cancelled()) return fail(Errc::kCancelled);
  return {};
}

bool ShareRounds::any_item(bool (*is)(const ShareItem&)) const {
  return std::ranges::any_of(
      pieces_, [&](const Piece& piece) { return std::ranges::any_of(piece.items, is); });
}

// A client must hear of another leader at once. Other errors do not end the wait for the remaining
// partitions, because the client would ask again without a pause.
bool ShareRounds::is_worth_waiting() const {
  const auto is_news = [](const ShareItem& item) {
    return has_records(item) || item.out.error_code == ErrorCode::kNotLeaderOrFollower;
  };
  return !member_.life.expired() && !any_item(is_news) &&
         any_item([](const ShareItem& item) { return item.fetches; });
}

// A watch first looks whether its queues have work, so nothing since the round is missed.
Result<> ShareRounds::wait_for_records(Task& task) {
  Instant until = wait_until_;
  if (any_item([](const ShareItem& item) { return item.asks_again; })) {
    until = std::min(until, broker_.runtime().now() + retry_);
    retry_ = std::min(retry_ + retry_, kShareRetryMax);
  }
  const auto woken = std::make_shared<FetchWatch>();
  size_t count = 0;
  for (const Piece& piece : pieces_) count += piece.items.size();
  const WaitingShareItems counted(broker_.memory(), count, member_.arrived, *woken);
  if (!counted.may_stay()) {
    wait_until_ = broker_.runtime().now();
    return {};
  }
  std::vector<PartitionKey> own;
  std::vector<std::pair<ShardId, JobId>> jobs;
  for (Piece& piece : pieces_) {
    std::vector<PartitionKey> keys;
    for (ShareItem& item : piece.items) {
      item.was_watched = item.fetches && !item.asks_again;
      if (item.was_watched) keys.push_back(item.key);
    }
    if (piece.shard == here_) own = std::move(keys);
    if (piece.shard == here_ || keys.empty()) continue;
    const JobId job = jobs.emplace_back(piece.shard, broker_.jobs().next_id()).second;
    broker_.post(piece.shard, std::bind_front(watch_for_other_shard,
                                              ShareWatch{job, member_, std::move(keys), woken}));
  }
  (void)await_share_work(task, broker_, member_, own, *woken, until);
  for (const auto& [shard, job] : jobs)
    broker_.post(shard, [id = job](BrokerContext& there) { there.jobs().cancel(id); });
  if (!counted.may_stay()) wait_until_ = broker_.runtime().now();
  if (task.cancelled()) return fail(Errc::kCancelled);
  return {};
}

// The member's next request is refused, and audited.
bool ShareRounds::has_lost_group() const {
  return !why_login_lapsed(broker_, connection_).empty() ||
         (access_.is_on() &&
          !access_.shows(on_group_id(security::Operation::kRead, member_.group)));
}

Result<> ShareRounds::run_rounds(Task& task, Pace& pace) {
  if (!acquires()) return end_round(task);
  for (;;) {
    // Locks would run out while their holder is throttled for the records of other members.
    if (!take_fetch_quota(task, broker_, connection_, 0, /*strictly=*/true).is_granted)
      limits_.left.records = 0;
    const bool is_last = broker_.runtime().now() >= wait_until_;
    TRY(acquire_in_turn(task, is_last));
    TRY(end_round(task));
    if (is_last || !acquires() || !is_worth_waiting()) return {};
    own_.reset();
    TRY(wait_for_records(task));
    // Neither the wait nor the round need have let another fiber run.
    task.scheduler().yield(task);
    for (Piece& piece : pieces_) screen(pace, piece.items);
    if (has_lost_group()) limits_.left.records = 0;
  }
}

void ShareRounds::abandon() {
  for (Piece& piece : pieces_) {
    if (!piece.visit || piece.visit->items) {
      give_back_on(broker_, piece.shard, member_, piece.visit ? *piece.visit->items : piece.items);
      continue;
    }
    piece.visit->is_abandoned = true;
    broker_.post(piece.shard,
                 [id = piece.visit->job](BrokerContext& there) { there.jobs().cancel(id); });
  }
}

std::optional<ShareFetchResponse> ShareRounds::finish(Task& task) {
  Pace pace(task);
  const bool is_fetch = acquires();
  if (!run_rounds(task, pace)) {
    abandon();
    return std::nullopt;
  }
  // The session's end may have released its locks before this request acquired these.
  if (member_.life.expired()) abandon();
  ShareFetchResponse out = response(pace);
  if (!is_fetch) return out;
  ByteCount bytes = 0;
  for (const auto& topic : out.responses)
    for (const auto& partition : topic.partitions) bytes += partition.records.size_bytes();
  out.throttle_time_ms =
      take_fetch_quota(task, broker_, connection_, bytes, /*strictly=*/false).throttle_ms;
  return out;
}

ShareFetchResponse ShareRounds::response(Pace& pace) {
  std::vector<ShareItem*> answered;
  for (Piece& piece : pieces_)
    for (ShareItem& item : piece.items)
      if (item.is_listed || has_records(item) || item.out.error_code != ErrorCode::kNone)
        answered.push_back(&item);
  std::ranges::sort(answered, {}, &ShareItem::key);
  ShareFetchResponse out;
  out.acquisition_lock_timeout_ms = static_cast<int32_t>(
      queue_config(broker_.controller().image(), member_.group, broker_.config().groups.share.queue)
          .lock_duration.ms());
  for (ShareItem* item : answered) {
    pace.step();
    // franz-go follows a leader that is named with any error, so only this one names it.
    struct {
      ErrorCode error_code;
      protocol::ShareLeader& current_leader;
    } hint{item->out.error_code == ErrorCode::kNone ? item->out.acknowledge_error_code
                                                    : item->out.error_code,
           item->out.current_leader};
    name_leader(broker_, connection_.listener, item->key, hint, &out.node_endpoints);
    if (out.responses.empty() || out.responses.back().topic_id != item->key.topic)
      out.responses.push_back({item->key.topic});
    out.responses.back().partitions.push_back(std::move(item->out));
  }
  return out;
}

}  // namespace

Outcome<ShareFetchResponse>::Later do_share_work(const Request& request, std::string_view api,
                                                 ShareWork work) {
  return [rounds = std::make_unique<ShareRounds>(request, api, std::move(work))](Task& task) {
    return rounds->finish(task);
  };
}

void release_share_locks(BrokerContext& broker, const std::string& group, uint64_t owner,
                         const std::vector<PartitionKey>& partitions) {
  std::map<ShardId, std::vector<PartitionKey>> by_shard;
  for (const PartitionKey& key : partitions)
    if (key.partition >= 0) by_shard[shard_of(key, broker.runtime().shape())].push_back(key);
  for (auto& [shard, keys] : by_shard)
    broker.post(shard, [group, member = std::to_string(owner),
                        its = std::move(keys)](BrokerContext& there) {
      for (const PartitionKey& key : its)
        if (Partition* replica = there.find_partition(key))
          replica->queues().end_session(group, member, queue::SessionEnd::kDisconnected);
    });
}

}  // namespace taffrail::handlers
