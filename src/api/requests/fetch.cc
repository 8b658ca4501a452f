// Fetch: what is there is answered at once if it is enough; otherwise the request watches its
// partitions until it is, or until its time is over. Its session (fetch_sessions.h) completes the
// request before that, and shortens the answer. If any record is enough, the session does the
// waiting, and the fetch visits only the partitions that have changed.
//
// Where replica.selector.class says so, a leader sends a consumer that names its rack to a replica
// there, and replicas that do not lead answer consumers up to what they know to be committed
// (KIP-392).
#include "protocol/messages/fetch.h"

#include <algorithm>
#include <optional>
#include <set>

#include "api/access/access.h"
#include "api/access/quotas.h"
#include "api/common.h"
#include "api/fetch_sessions.h"
#include "api/routing/on_partitions.h"
#include "api/routing/pace.h"
#include "api/serve.h"
#include "api/session_watches.h"
#include "api/tier/restoring.h"
#include "base/check.h"
#include "base/internal_topics.h"
#include "net/memory_budget.h"
#include "partition/mirror/mirroring.h"
#include "partition/tier/cold.h"
#include "protocol/messages/tier_tags.h"
#include "storage/log/tail_cache.h"

namespace taffrail::handlers {

using protocol::ErrorCode;
using protocol::FetchRequest;
using protocol::FetchResponse;

namespace {

const NoteKind kNoteFetch("api.fetch");

constexpr ByteCount kBatchUsually = 1_MiB;  // About the default of max.message.bytes.
/// A fetch that has only records from the bucket to give waits so long for them, even if it asks
/// for less. Otherwise its client would ask again at once, or conclude that there are none.
constexpr Duration kLoadWait = 1_s;
constexpr std::string_view kSelectorConfig = "replica.selector.class";

/// One fetch and where it has got to.
class Fetch {
 public:
  Fetch(const Request& request, FetchRequest&& message)
      : broker_(request.broker),
        access_(request.broker, request.connection, "Fetch"),
        checks_rights_(access_.is_on()),
        listener_(request.connection.listener),
        version_(request.version),
        reader_(request.connection.reader),
        can_send_file_(request.connection.can_send_file),
        nudge_(request.nudge),
        message_(std::move(message)),
        limit_(limit_of(message_)),
        watch_(committed_only()) {
    if (is_round()) session_watch_ = broker_.session_watches().of(broker_, message_.session_id);
    if (nudge_ == nullptr) return;
    CHECK(nudge_->waiting == nullptr, "a nudge is for one fetch");
    nudge_->waiting = &watch_;
  }
  ~Fetch() {
    if (nudge_ != nullptr) nudge_->waiting = nullptr;
    Pace at_once;
    unwatch(at_once);
  }
  Fetch(const Fetch&) = delete;
  Fetch& operator=(const Fetch&) = delete;

  /// True if waiting cannot make the answer better: enough bytes, an error, nobody to wait for. It
  /// also estimates the size of the response, so call it between the last wait and the answer.
  bool is_enough(Pace& pace);
  /// The end of the wait, by the last is_enough(). A failed load is not reported at once, because
  /// clients repeat their fetch without a pause.
  Instant waits_until(Instant began, Instant asked) const {
    if (has_failed_load_) return std::min(asked, began + kLoadWait);
    return only_loads_ ? std::max(asked, began + kLoadWait) : asked;
  }
  /// Builds the response under a memory reservation that lasts as long as the response. Queues for
  /// memory unless some is free or the fetch is small. If none is granted by `deadline`, the
  /// response has no records and asks the client to retry later.
  FetchResponse answer_in_turn(Task& task, Pace& pace, Instant deadline);
  Result<> wait(Task& task, Instant deadline) { return watch_.wait(task, deadline); }
  /// False if a partition has no replica here. One that comes later would not end the wait.
  bool watch(Pace& pace);
  void unwatch(Pace& pace);
  const FetchRequest& message() const { return message_; }
  /// A round of fetch_changes() never waits.
  bool is_round() const { return message_.session_id != 0; }

 private:
  bool committed_only() const { return limit_ == ReadLimit::kStable; }
  struct Found {
    Partition* replica = nullptr;
    ErrorCode error = ErrorCode::kNone;
    PartitionKey key;
    bool follows = false;         ///< This replica serves the fetch as a follower.
    BrokerId nearer = kNoBroker;  ///< The leader's preferred read replica.
  };
  struct Readable {
    ByteCount about = 0;  ///< An estimate made without reading.
    ByteCount most = 0;   ///< The upper bound for the response.
  };
  FetchResponse answer(Task& task, Pace& pace, ByteCount most, bool at_least_one);
  FetchResponse ask_to_retry(Task& task, Pace& pace);
  Found find_confirmed(Task& task, const FetchRequest::Topic& topic,
                       const FetchRequest::Partition& partition);
  /// A refusal is audited only when the first partition of its topic is answered.
  Found find(const FetchRequest::Topic& topic, const FetchRequest::Partition& partition,
             bool answers = false);
  bool may_read(std::string_view topic, bool answers) const;
  ErrorCode code_of(const Fault& fault) const;
  bool may_read_anywhere() const;
  BrokerId nearer_replica(const Partition& leader, Offset from) const;
  ByteCount first_batch_max(const Found& found, const FetchRequest::Partition& asked) const;
  void answer_partition(Task& task, const FetchRequest::Topic& topic,
                        const FetchRequest::Partition& partition, FetchResponse::Partition& out,
                        ByteCount& left, FetchResponse& response);
  void note_records(const Found& found, Offset from, const FetchResponse::Partition& out,
                    const Slice* last_batch, Offset end) const;

  BrokerContext& broker_;
  Access access_;
  bool checks_rights_;
  const std::string& listener_;
  int16_t version_;
  MemoryBudget::Reader reader_;
  bool can_send_file_;
  Nudge* nudge_;
  FetchRequest message_;
  ReadLimit limit_;
  FetchWatch watch_;
  std::set<PartitionKey> watched_;  ///< A request may name a partition many times.
  std::weak_ptr<SessionWatch> session_watch_;
  Readable readable_;
  std::optional<Instant> doubted_at_;  ///< When the first offset beyond a log's end was met.
  std::optional<size_t> unknown_;      ///< The unknown partitions, as the fetch began.
  bool only_loads_ = false;
  bool has_failed_load_ = false;
  bool at_least_one_ = true;
  ByteCount oversized_ = 0;   ///< The first batch needs a reservation of up to this size.
  bool has_records_ = false;  ///< Until set, a batch is returned even beyond all limits (KIP-74).
  MemoryBudget::Reservation space_;
};

// A replica id grants nothing: replicas do not use Fetch.
bool Fetch::may_read(std::string_view topic, bool answers) const {
  const security::Right right = on_topic(security::Operation::kRead, topic);
  return answers ? access_.permits(right) : access_.shows(right);
}

Fetch::Found Fetch::find(const FetchRequest::Topic& topic, const FetchRequest::Partition& partition,
                         bool answers) {
  Found found;
  const bool by_id = version_ >= 13;
  const TopicRecord* record = resolve_topic(broker_, topic.topic, topic.topic_id, by_id);
  if (checks_rights_ && (record != nullptr || !by_id) &&
      !may_read(by_id ? record->name : topic.topic, answers)) {
    found.error = ErrorCode::kTopicAuthorizationFailed;
    return found;
  }
  if (!has_partition(record, partition.partition)) {
    found.error = record == nullptr ? unknown_topic(by_id) : ErrorCode::kUnknownTopicOrPartition;
    return found;
  }
  // All clients retry after this error. It names no leader, so that they pause first.
  if (is_being_restored(record)) {
    found.error = ErrorCode::kNotLeaderOrFollower;
    return found;
  }
  found.key = {record->id, partition.partition};
  found.replica = broker_.find_partition(found.key);
  if (found.replica == nullptr) {
    found.error = ErrorCode::kNotLeaderOrFollower;
    return found;
  }
  const std::optional<Fault> fault = found.replica->check_leader(partition.current_leader_epoch);
  // A follower without a leader would not notice that it is stale.
  found.follows = fault && fault->what == PartitionFault::kNotLeader && may_read_anywhere() &&
                  found.replica->leader() != kNoBroker && found.replica->leader() != broker_.id();
  if (fault && !found.follows) found.error = code_of(*fault);
  if (!fault) found.nearer = nearer_replica(*found.replica, partition.fetch_offset);
  return found;
}

// A client that is told "out of range" gives its position up. A deposed leader would say so of
// records that its successor has acknowledged. One round of heartbeats confirms all partitions.
Fetch::Found Fetch::find_confirmed(Task& task, const FetchRequest::Topic& topic,
                                   const FetchRequest::Partition& partition) {
  Found found = find(topic, partition, /*answers=*/&partition == &topic.partitions.front());
  if (found.error != ErrorCode::kNone || found.follows ||
      partition.fetch_offset <= found.replica->log().next_offset())
    return found;
  if (!doubted_at_) doubted_at_ = broker_.runtime().now();
  if (found.replica->confirm_leads(task, *doubted_at_, *doubted_at_ + kConfirmWait))
    found.error = ErrorCode::kNotLeaderOrFollower;
  return found;
}

bool Fetch::may_read_anywhere() const {
  if (version_ < 11 || message_.replica_id != kNoBroker ||
      message_.replica_state.replica_id != kNoBroker)
    return false;
  const ClusterImage& image = broker_.controller().image();
  // A leader may send this client here although this broker has no selector, as during a roll.
  if (const BrokerRecord* own = image.find_broker(broker_.id());
      own != nullptr && !message_.rack_id.empty() && own->rack == message_.rack_id)
    return true;
  const auto is_set = [](const ConfigMap& configs) { return configs.contains(kSelectorConfig); };
  return is_set(image.settings().configs_of(broker_.id())) || is_set(image.cluster_configs()) ||
         is_set(broker_.config().static_configs);
}

// If several replicas are in the client's rack, partitions are spread over them.
BrokerId Fetch::nearer_replica(const Partition& leader, Offset from) const {
  if (message_.rack_id.empty() || !may_read_anywhere()) return kNoBroker;
  // Clients take only the leader's word that an offset is out of range. Sent to a follower, they
  // would come back and be sent there again.
  if (const ReadView view = leader.view(); from < view.log_start || from > view.log_end)
    return kNoBroker;
  const ClusterImage& image = broker_.controller().image();
  const std::vector<BrokerId> alive = broker_.alive_brokers();
  std::vector<BrokerId> near;
  for (const BrokerId id : leader.in_sync()) {
    const BrokerRecord* record = image.find_broker(id);
    if (record == nullptr || record->rack != message_.rack_id ||
        !record->listeners.contains(listener_) ||
        !std::binary_search(alive.begin(), alive.end(), id))
      continue;
    if (id == broker_.id()) return kNoBroker;
    near.push_back(id);
  }
  if (near.empty()) return kNoBroker;
  return near[static_cast<size_t>(leader.key().partition) % near.size()];
}

// Clients that send a version before 6 do not know KAFKA_STORAGE_ERROR, and would not retry.
ErrorCode Fetch::code_of(const Fault& fault) const {
  const ErrorCode code = error_of(fault);
  return code == ErrorCode::kKafkaStorageError && version_ < 6 ? ErrorCode::kNotLeaderOrFollower
                                                               : code;
}

bool Fetch::watch(Pace& pace) {
  for (const auto& topic : message_.topics)
    for (const auto& partition : topic.partitions) {
      pace.step();
      const Found found = find(topic, partition);
      if (is_unknown_to_fetch(found.error)) continue;
      if (found.replica == nullptr) return false;
      if (watched_.insert(found.key).second) found.replica->watch(watch_);
    }
  return true;
}

void Fetch::unwatch(Pace& pace) {
  for (const PartitionKey& key : watched_) {
    pace.step();
    if (Partition* replica = broker_.find_partition(key)) replica->unwatch(watch_);
  }
  watched_.clear();
}

bool Fetch::is_enough(Pace& pace) {
  bool has_news = false;
  bool loads = false;
  ByteCount bytes = 0;
  Readable sum;
  size_t unknown = 0;
  for (const auto& topic : message_.topics)
    for (const auto& partition : topic.partitions) {
      pace.step();
      const Found found = find(topic, partition);
      if (is_unknown_to_fetch(found.error)) {
        ++unknown;
        continue;
      }
      if (found.error != ErrorCode::kNone || found.nearer != kNoBroker) {
        has_news = true;
        continue;
      }
      const Offset from = partition.fetch_offset;
      if (const ByteCount there = found.replica->readable_bytes(from, limit_)) {
        bytes +=
            std::min(there, static_cast<ByteCount>(std::max(partition.partition_max_bytes, 1)));
        sum.about += there;
        sum.most += static_cast<ByteCount>(std::max(partition.partition_max_bytes, 0));
      } else {
        const ColdReads::Load load = ask_to_load(*found.replica, from);
        loads = loads || load == ColdReads::Load::kPending;
        has_failed_load_ = has_failed_load_ || load == ColdReads::Load::kFailed;
      }
      if (has_news || std::cmp_greater_equal(bytes, message_.min_bytes)) continue;
      const ReadView view = found.replica->view();
      has_news = from < view.log_start || (from > view.log_end && !found.follows);
    }
  if (!unknown_) unknown_ = unknown;
  has_news |= unknown != *unknown_;
  // The first batch comes whatever its size is.
  sum.most =
      std::max(kBatchUsually, std::min({sum.most, kFetchAnswerMax,
                                        static_cast<ByteCount>(std::max(message_.max_bytes, 0))}));
  readable_ = sum;
  only_loads_ = loads && bytes == 0;
  return has_news || (std::cmp_greater_equal(bytes, message_.min_bytes) && !only_loads_) ||
         (nudge_ != nullptr && nudge_->given);
}

// A response is charged for its size, but a small batch keeps alive a block that it shares with
// other partitions. Such batches are copied unless they fill a quarter of their block. The encoder
// copies the smallest ones anyway.
void copy_scattered(std::span<Slice> batches) {
  for (size_t from = 0, to = 0; from < batches.size(); from = to) {
    const void* block = batches[from].buffer_identity();
    size_t bytes = 0;
    for (; to < batches.size() && batches[to].buffer_identity() == block; ++to)
      bytes += batches[to].size();
    if (batches[from].pinned_size() <= 4 * bytes) continue;
    for (Slice& batch : batches.subspan(from, to - from))
      if (batch.size() >= protocol::kSpliceFromBytes && batch.size() <= TailCache::kPackedMax)
        batch = Slice(batch.view());
  }
}

// With `aborted`, only committed records are read.
Faulty<std::vector<Slice>> read_for_fetch(Task& task, Partition& replica, Offset from,
                                          const ReadView& view, ByteCount max, bool at_least_one,
                                          std::vector<AbortedTransaction>* aborted,
                                          LocatedBatches* in_files) {
  const bool is_remote = is_cold(replica, from);
  // The other partitions of the fetch must not wait for the bucket.
  if (is_remote) {
    const ColdReads::Load load = ask_to_load(replica, from);
    if (load == ColdReads::Load::kPending) return std::vector<Slice>{};
    if (load == ColdReads::Load::kFailed) return std::unexpected(bucket_fault());
  }
  if (Mirroring& mirroring = replica.mirroring(); is_remote || mirroring.may_have_fillers(from))
    return mirroring.read_past_fillers(task, from, view, max, at_least_one, aborted);
  if (aborted == nullptr) return replica.read(task, from, view, max, at_least_one, in_files);
  return replica.read_committed(task, from, view, max, at_least_one, *aborted, in_files);
}

// A fetch from a file has no batches in memory, so it passes where they end.
void Fetch::note_records(const Found& found, Offset from, const FetchResponse::Partition& out,
                         const Slice* last_batch, Offset end) const {
  broker_.runtime().note(kNoteFetch, [&](Note& note) {
    if (last_batch != nullptr)
      if (const Result<BatchView> last = BatchView::parse(*last_batch)) end = last->next_offset();
    const std::string id = found.key.text();
    note.says(
            "returns offsets {}..{} of {} as {} to a {} fetch: high watermark {}, last stable "
            "offset {}",
            from.value, end.value - 1, id, found.follows ? "a follower" : "the leader",
            committed_only() ? "read_committed" : "read_uncommitted", out.high_watermark.value,
            out.last_stable_offset.value)
        .about(subject::offsets(id, from.value, end.value - 1));
    if (const RaftGroup* group = found.replica->group();
        group != nullptr && found.replica->applied().index < group->commit())
      note.text += fmt::format("; entry {} is committed, and only entry {} is applied",
                               group->commit().value, found.replica->applied().index.value);
    if (!out.aborted_transactions) return;
    if (out.aborted_transactions->empty()) note.text += "; no transaction is listed as aborted";
    for (const auto& aborted : *out.aborted_transactions) {
      note.text += fmt::format("; producer {} aborted from offset {}", aborted.producer_id.value,
                               aborted.first_offset.value);
      note.about(subject::producer(aborted.producer_id.value));
    }
  });
}

// A coordinator's batches may exceed max.message.bytes.
ByteCount Fetch::first_batch_max(const Found& found, const FetchRequest::Partition& asked) const {
  const ByteCount most = is_internal_topic(found.replica->topic_name())
                             ? kFetchAnswerMax
                             : static_cast<ByteCount>(found.replica->config().max_message_bytes);
  if (most <= 2 * kBatchUsually) return most;
  return std::min(most, found.replica->readable_bytes(asked.fetch_offset, limit_));
}

void Fetch::answer_partition(Task& task, const FetchRequest::Topic& topic,
                             const FetchRequest::Partition& partition,
                             FetchResponse::Partition& out, ByteCount& left,
                             FetchResponse& response) {
  out.partition_index = partition.partition;
  out.high_watermark = kNoOffset;
  const Found found = find_confirmed(task, topic, partition);
  out.error_code = found.error;
  if (found.error != ErrorCode::kNone) {
    if (found.key != PartitionKey{} && version_ >= 12)
      name_leader(broker_, listener_, found.key, out,
                  version_ >= 16 ? &response.node_endpoints : nullptr);
    return;
  }
  // One view keeps this partition's fields consistent.
  const ReadView view = found.replica->view(limit_);
  if (found.nearer != kNoBroker) {
    out.preferred_read_replica = found.nearer;
    out.high_watermark = view.high_watermark;
    out.last_stable_offset = view.last_stable;
    out.log_start_offset = view.log_start;
    return;
  }
  // The leader may have exposed offsets that this follower does not have yet.
  if (found.follows && partition.fetch_offset > view.high_watermark) {
    out.error_code = ErrorCode::kOffsetNotAvailable;
    // Only the leader can say whether the offset is out of range. After this error alone,
    // librdkafka 2.0 would keep asking here for five minutes.
    if (partition.fetch_offset > view.log_end) out.preferred_read_replica = found.replica->leader();
    return;
  }
  if (is_at_end(partition.fetch_offset, view.high_watermark, view.last_stable, committed_only()))
    if (const std::shared_ptr<SessionWatch> watch = session_watch_.lock())
      watch->arm(*found.replica, version_ >= 13 ? std::string_view() : topic.topic,
                 committed_only());
  const ByteCount max =
      std::min(left, static_cast<ByteCount>(std::max(partition.partition_max_bytes, 0)));
  // The first batch comes whatever its size is, so a large one has to get its memory first.
  const bool is_first = at_least_one_ && !has_records_;
  const ByteCount unreserved = is_first && oversized_ == 0 ? first_batch_max(found, partition) : 0;
  const bool at_least_one = is_first && unreserved <= std::max(space_.bytes(), 2 * kBatchUsually);
  std::vector<AbortedTransaction> aborted;
  LocatedBatches in_files;
  Faulty<std::vector<Slice>> batches =
      read_for_fetch(task, *found.replica, partition.fetch_offset, view, max, at_least_one,
                     committed_only() ? &aborted : nullptr, can_send_file_ ? &in_files : nullptr);
  if (batches && batches->empty() && in_files.ranges.empty() && is_first && !at_least_one) {
    oversized_ = unreserved;
    at_least_one_ = false;
    left = 0;
  }
  if (committed_only()) out.aborted_transactions.emplace();
  if (!batches) {
    out.error_code = code_of(batches.error());
    if (out.error_code == ErrorCode::kOffsetOutOfRange) {
      out.high_watermark = view.high_watermark;
      out.log_start_offset = view.log_start;
    }
    return;
  }
  out.high_watermark = view.high_watermark;
  out.last_stable_offset = view.last_stable;
  out.log_start_offset = view.log_start;
  for (const AbortedTransaction& one : aborted)
    out.aborted_transactions->push_back({one.producer, one.first, {}});
  if (!batches->empty() || !in_files.ranges.empty())
    note_records(found, partition.fetch_offset, out, batches->empty() ? nullptr : &batches->back(),
                 in_files.next_offset);
  else if (message_.min_bytes == 0 && version_ >= 12 &&
           is_cold(*found.replica, partition.fetch_offset))
    out.unknown_tags.add(protocol::kLoadingTag, "");
  // A response with one batch keeps only one block alive.
  if (has_records_ || batches->size() > 1) copy_scattered(*batches);
  for (Slice& batch : *batches) out.records.add(std::move(batch));
  out.records.set_ranges(std::move(in_files.ranges));
  left -= std::min<ByteCount>(left, out.records.size_bytes());
  has_records_ = has_records_ || out.records.size_bytes() > 0;
}

FetchResponse Fetch::answer_in_turn(Task& task, Pace& pace, Instant deadline) {
  // Low priority: this may be one of ten thousand clients that never read.
  std::optional<LowPriority> low_priority;
  if (!reader_.takes_answers) low_priority.emplace(task);
  MemoryBudget& memory = broker_.memory();
  const Readable found = readable_;
  const MemoryBudget::Space wanted = MemoryBudget::records(found.most, reader_);
  std::optional<MemoryBudget::Reservation> space = memory.try_reserve_records(wanted, found.about);
  if (!space && found.about <= MemoryBudget::kFree) {
    FetchResponse little = answer(task, pace, MemoryBudget::kFree, false);
    if (has_records_ || found.about == 0) return little;
  }
  if (!space) {
    Result<MemoryBudget::Reservation> later = memory.reserve(task, wanted, deadline);
    if (!later) return ask_to_retry(task, pace);
    space = *std::move(later);
  }
  space_ = *std::move(space);
  FetchResponse response = answer(task, pace, space_.bytes(), true);
  if (oversized_ == 0) return response;
  space_ = {};
  Result<MemoryBudget::Reservation> more =
      memory.reserve(task, {oversized_, oversized_, reader_.kind()}, deadline);
  if (!more) return ask_to_retry(task, pace);
  space_ = *std::move(more);
  return answer(task, pace, wanted.least, true);
}

FetchResponse Fetch::ask_to_retry(Task& task, Pace& pace) {
  FetchResponse without = answer(task, pace, 0, false);
  without.throttle_time_ms = static_cast<int32_t>(MemoryBudget::kWaitMax.ms());
  return without;
}

FetchResponse Fetch::answer(Task& task, Pace& pace, ByteCount most, bool at_least_one) {
  FetchResponse response;
  at_least_one_ = at_least_one;
  ByteCount left =
      std::min({most, kFetchAnswerMax, static_cast<ByteCount>(std::max(message_.max_bytes, 0))});
  response.responses.reserve(message_.topics.size());
  for (const auto& topic : message_.topics) {
    FetchResponse::Topic& topic_out = response.responses.emplace_back();
    topic_out.topic = topic.topic;
    topic_out.topic_id = topic.topic_id;
    topic_out.partitions.reserve(topic.partitions.size());
    for (const auto& partition : topic.partitions) {
      answer_partition(task, topic, partition, topic_out.partitions.emplace_back(), left, response);
      const bool refused =
          topic_out.partitions.back().error_code == ErrorCode::kTopicAuthorizationFailed;
      pace.step(refused ? kStepsPerAuditLine : 1);
    }
  }
  return response;
}

/// A fetch of everything that is asked for, on this shard.
Outcome<FetchResponse> fetch_records(const Request& request, FetchRequest message) {
  BrokerContext& broker = request.broker;
  const Instant deadline = deadline_in(broker.runtime(), message.max_wait_ms);
  auto fetch = std::make_unique<Fetch>(request, std::move(message));
  return Outcome<FetchResponse>::later(
      [&broker, deadline, fetch = std::move(fetch)](Task& task) mutable {
        Pace pace(task);
        bool may_wait = !fetch->is_round();
        const Instant began = broker.runtime().now();
        const auto until = [&] { return fetch->waits_until(began, deadline); };
        while (!fetch->is_enough(pace) && may_wait && broker.runtime().now() < until()) {
          // Registered anew each time: replicas come and go while this waits. The second check
          // follows the registration, so what arrives between two turns is seen or ends the wait.
          may_wait = fetch->watch(pace) && !fetch->is_enough(pace) && fetch->wait(task, until());
          fetch->unwatch(pace);
        }
        return fetch->answer_in_turn(task, pace, broker.runtime().now() + MemoryBudget::kWaitMax);
      });
}

// A fetch that brings more than its client may have at once would silence it for longer than it
// need be (KIP-13). Returns whether the client has a quota.
bool fit_quota(const Request& request, FetchRequest& message) {
  const auto limit = find_quota(request.broker.controller().image().settings(), QuotaKind::kFetch,
                                request.connection);
  if (!limit) return false;
  message.max_bytes = static_cast<int32_t>(std::min<int64_t>(message.max_bytes, window_of(*limit)));
  message.min_bytes = std::min(message.min_bytes, message.max_bytes);
  return true;
}

// This precedes the session's end of the turn, so a partition without records keeps its place. A
// refused response has no partitions, as in Kafka, unless it opens a session.
void charge_records(Task& task, const Request& request, bool opens_session,
                    FetchResponse& response) {
  ByteCount bytes = 0;
  for (const auto& topic : response.responses)
    for (const auto& partition : topic.partitions) bytes += partition.records.size_bytes();
  const FetchGrant grant =
      take_fetch_quota(task, request.broker, request.connection, bytes, /*strictly=*/true);
  response.throttle_time_ms = std::max(response.throttle_time_ms, grant.throttle_ms);
  if (grant.is_granted) return;
  if (!opens_session) response.responses.clear();
  for (auto& topic : response.responses)
    for (auto& partition : topic.partitions) {
      partition.records = Slice();
      if (partition.aborted_transactions) partition.aborted_transactions->clear();
    }
}

// When all pieces together have enough, then one of them has its share.
void share_bytes(FetchRequest& piece, size_t pieces) {
  const auto count = static_cast<int64_t>(pieces);
  const auto share = [&](int64_t whole) {
    return static_cast<int32_t>((whole + count - 1) / count);
  };
  piece.min_bytes = share(std::max(piece.min_bytes, 0));
  piece.max_bytes =
      share(std::clamp<int64_t>(piece.max_bytes, 0, static_cast<int64_t>(kFetchAnswerMax)));
}

Outcome<FetchResponse> fetch_all(const Request& request, FetchRequest&& message) {
  const auto is_known = [&](const FetchRequest::Topic& topic) {
    const TopicRecord* record =
        resolve_topic(request.broker, topic.topic, topic.topic_id, request.version >= 13);
    return std::ranges::any_of(topic.partitions, [&](const FetchRequest::Partition& one) {
      return has_partition(record, one.partition);
    });
  };
  // A request may name any number of topics, and this search does not give way.
  if (!message.topics.empty() && message.topics.size() <= Pace::kStepsPerTurn &&
      std::ranges::none_of(message.topics, is_known))
    message.max_wait_ms = 0;
  return in_pieces(request, std::move(message), &fetch_records,
                   {.fit = share_bytes, .first_is_enough = true});
}

// Visits the ready partitions of a session in rounds, until one has records. `head` names none.
// `last` keeps the memory that is reserved for the response.
std::optional<FetchResponse> fetch_changes(Task& task, const Request& request,
                                           const FetchSessions::Turn& turn,
                                           const FetchRequest& head, Instant deadline,
                                           Outcome<FetchResponse>::Later& last) {
  BrokerContext& broker = request.broker;
  FetchSessions& sessions = broker.fetch_sessions();
  const auto finish = [&](Outcome<FetchResponse> outcome) {
    last = std::move(outcome.finish);
    return last ? last(task) : std::move(outcome.now);
  };
  for (;;) {
    FetchRequest round = head;
    round.session_id = turn.session;
    const int64_t rules = broker.controller().image().rules_revision();
    const FetchSessions::Stamp named = sessions.name_ready(turn, round, rules);
    const size_t steps = partitions_in(round);
    std::optional<FetchResponse> answer =
        steps == 0
            ? FetchResponse{}
            : finish(in_pieces(request, std::move(round), &fetch_records, {.fit = share_bytes}));
    if (!answer) return answer;
    Pace(task).step(steps);
    const FetchSessions::Verdict verdict = sessions.settle(turn, named, *answer);
    if (verdict == FetchSessions::Verdict::kAnswer) return answer;
    last = nullptr;
    const Duration left = deadline - broker.runtime().now();
    if (verdict == FetchSessions::Verdict::kUnclear) {
      FetchRequest whole = head;
      whole.max_wait_ms = static_cast<int32_t>(std::max<int64_t>((left + 999_us).ms(), 0));
      sessions.name_all(turn, whole);
      return finish(fetch_all(request, std::move(whole)));
    }
    if (head.min_bytes < 1 || left <= Duration{}) return answer;
    if (sessions.await_change(task, turn, named, deadline)) continue;
    // A right may have been revoked during the wait.
    if (task.cancelled() || rules == broker.controller().image().rules_revision()) return answer;
  }
}

Outcome<FetchResponse> fetch_in_turn(Task& task, const Request& request,
                                     const FetchSessions::Turn& turn, FetchRequest&& message) {
  if (turn.incremental && message.min_bytes <= 1) {
    const Instant deadline = deadline_in(request.broker.runtime(), message.max_wait_ms);
    return Outcome<FetchResponse>::later(
        [request, turn, deadline, head = std::move(message),
         last = Outcome<FetchResponse>::Later()](Task& finisher) mutable {
          return fetch_changes(finisher, request, turn, head, deadline, last);
        });
  }
  request.broker.fetch_sessions().name_all(turn, message);
  // A session goes through all its partitions at once, so a large one gets turns of its own.
  if (turn.session != 0) Pace(task).step(partitions_in(message));
  return fetch_all(request, std::move(message));
}

Outcome<FetchResponse> fetch(Task& task, const Request& request, FetchRequest& message) {
  if (const auto most = static_cast<int32_t>(request.broker.config().server.fetch_bytes_max);
      message.max_bytes > most) {
    message.max_bytes = most;
    message.min_bytes = std::min(message.min_bytes, most);
  }
  const bool has_quota = fit_quota(request, message);
  FetchSessions& sessions = request.broker.fetch_sessions();
  const FetchSessions::Turn turn =
      sessions.begin(message, request.version, request.broker.runtime().now(),
                     Access(request.broker, request.connection, "Fetch").principal());
  drop_useless_watches(request.broker);
  if (turn.refused != ErrorCode::kNone) {
    FetchResponse refused;
    refused.error_code = turn.refused;
    return refused;
  }
  Outcome<FetchResponse> outcome = fetch_in_turn(task, request, turn, std::move(message));
  if (has_quota && outcome.finish)
    outcome = Outcome<FetchResponse>::later(
        [request, opens_session = turn.session != 0 && !turn.incremental,
         whole = std::move(outcome.finish)](Task& finisher) mutable {
          std::optional<FetchResponse> answer = whole(finisher);
          if (answer) charge_records(finisher, request, opens_session, *answer);
          return answer;
        });
  if (turn.session == 0) return outcome;
  request.connection.stays = true;  // Its session is on this shard.
  if (outcome.now) sessions.finish(turn, *outcome.now);
  auto& later = outcome.finish;
  if (!later) return outcome;
  return Outcome<FetchResponse>::later(
      [&sessions, turn, whole = std::move(later)](Task& finisher) mutable {
        std::optional<FetchResponse> answer = whole(finisher);
        if (!answer) return answer;
        size_t steps = 0;
        for (const auto& topic : answer->responses) steps += topic.partitions.size();
        Pace(finisher).step(steps);
        sessions.finish(turn, *answer);
        return answer;
      });
}

}  // namespace

Ruling<FetchResponse> checked_by_handler(Guard& guard, FetchRequest& message);

Result<AnyAnswer> serve_fetch(Task& task, const Request& request, const Slice& body,
                              protocol::ItemCount& items) {
  return serve<FetchRequest>(task, request, body, items, checked_by_handler,
                             [&](FetchRequest& message) { return fetch(task, request, message); });
}

}  // namespace taffrail::handlers
