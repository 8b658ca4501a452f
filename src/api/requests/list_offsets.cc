#include "protocol/messages/list_offsets.h"

#include "api/access/access.h"
#include "api/cached_records.h"
#include "api/common.h"
#include "api/routing/pace.h"
#include "api/tier/restoring.h"
#include "net/memory_budget.h"
#include "partition/tier/tiering.h"
#include "protocol/messages/mirror_tags.h"
#include "runtime/at_once.h"

namespace taffrail::handlers {

using protocol::ErrorCode;
using protocol::ListOffsetsTimestamp;

namespace {

const NoteKind kNoteListOffsets("api.list_offsets");

/// How long after its arrival a request may wait for other replicas.
constexpr Duration kListOffsetsWait = 2_s;

/// Searches in the bucket run so many at a time, and none begins later than this. Each takes up to
/// 10 s, and Java allows a request 30 s.
constexpr size_t kColdSearchesAtOnce = 32;
constexpr Duration kColdSearchesBeginWithin = 15_s;

/// The first version in which a negative timestamp has a meaning. No version knows the other
/// negative numbers.
int16_t first_version_of(int64_t timestamp) {
  switch (timestamp) {
    case ListOffsetsTimestamp::kLatest:
    case ListOffsetsTimestamp::kEarliest:
      return 1;
    case ListOffsetsTimestamp::kMaxTimestamp:
      return 7;
    case ListOffsetsTimestamp::kEarliestLocal:
      return 8;
    case ListOffsetsTimestamp::kLatestTiered:
      return 9;
    case ListOffsetsTimestamp::kEarliestPendingUpload:
      return 11;
    default:
      return INT16_MAX;
  }
}

bool searches(int64_t timestamp) {
  return timestamp >= 0 || timestamp == ListOffsetsTimestamp::kMaxTimestamp;
}

// Readers of a topic that checks offsets conclude from its end that a record does not exist. A
// deposed leader would report an end before records that its successor has acknowledged.
ErrorCode confirm_end(Task& task, BrokerContext& broker, Partition& replica,
                      const protocol::ListOffsetsRequest::Partition& asked, Instant arrived) {
  // A mirror needs only the records that were acknowledged before its request arrived (I-F5), so
  // one exchange of heartbeats confirms all its partitions.
  if (asked.unknown_tags.contains(protocol::kConfirmedEndTag)) {
    const auto doubt = replica.confirm_leads(task, arrived, arrived + kListOffsetsWait);
    return doubt ? error_of(*doubt) : ErrorCode::kNone;
  }
  if (!replica.config().check_offsets) return ErrorCode::kNone;
  const std::optional<Fault> fault = replica.confirm_leads(task, broker.runtime().now() + 2_s);
  return fault ? error_of(*fault) : ErrorCode::kNone;
}

ErrorCode offset_not_available(int16_t version) {
  return version < 5 ? ErrorCode::kLeaderNotAvailable : ErrorCode::kOffsetNotAvailable;
}

// The start of the log does not depend on the records that were acknowledged from memory.
std::expected<Partition*, ErrorCode> find_leader_with_cached(
    Task& task, BrokerContext& broker, int16_t version, const std::string& name,
    const protocol::ListOffsetsRequest::Partition& asked, const CachedRecords& cached,
    Instant deadline) {
  const auto leader = find_leader(broker, name, asked.partition_index, asked.current_leader_epoch);
  if (leader && is_being_restored(broker.controller().image().find_topic((*leader)->key().topic)))
    return std::unexpected(offset_not_available(version));
  if (!leader || (asked.timestamp != ListOffsetsTimestamp::kLatest && !searches(asked.timestamp)))
    return leader;
  if (cached.are_applied(**leader)) return leader;
  const std::optional<Fault> fault = (*leader)->wait_for_cached(task, deadline);
  if (!fault) return leader;
  return std::unexpected(fault->what == PartitionFault::kOffsetNotAvailable
                             ? offset_not_available(version)
                             : error_of(*fault));
}

void note_listed_offset(Runtime& runtime, const PartitionKey& key, const ReadView& view,
                        int64_t timestamp, bool committed_only, Offset offset) {
  runtime.note(kNoteListOffsets, [&](Note& note) {
    note.says(
            "reports offset {} of {} for timestamp {} ({}): log start {}, last stable offset {}, "
            "high watermark {}",
            offset.value, key.text(), timestamp,
            committed_only ? "read_committed" : "read_uncommitted", view.log_start.value,
            view.last_stable.value, view.high_watermark.value)
        .about(subject::offsets(key.text(), offset.value, offset.value));
  });
}

// Gives kNoOffset if the bucket has none of the partition's records, as Kafka does.
Offset offset_of_tier(const Partition& replica, int64_t timestamp) {
  const Offset local = replica.tiering().local_start();
  if (timestamp == ListOffsetsTimestamp::kEarliestLocal) return local;
  const Offset start = replica.view().log_start;
  const auto state = replica.tiering().applied();
  if (!state || state->uploaded_end() <= start || (!replica.config().is_tiered && local <= start))
    return kNoOffset;
  return state->uploaded_end() - (timestamp == ListOffsetsTimestamp::kLatestTiered ? 1 : 0);
}

void answer(Task& task, BrokerContext& broker, std::string_view principal,
            const MemoryBudget::Reader& reader, int16_t version, bool committed_only,
            const CachedRecords& cached, Instant arrived, const std::string& name,
            const protocol::ListOffsetsRequest::Partition& asked,
            protocol::ListOffsetsResponse::Partition& out) {
  out.partition_index = asked.partition_index;
  if (asked.timestamp < 0 && version < first_version_of(asked.timestamp)) {
    out.error_code = ErrorCode::kUnsupportedVersion;
    return;
  }
  // A search reads a batch.
  MemoryBudget::Reservation space;
  if (searches(asked.timestamp)) {
    Result<MemoryBudget::Reservation> later = broker.memory().reserve(
        task, MemoryBudget::records(1_MiB, reader), broker.runtime().now() + 10_s);
    if (!later) {
      out.error_code = ErrorCode::kRequestTimedOut;
      return;
    }
    space = *std::move(later);
  }
  const auto leader = find_leader_with_cached(task, broker, version, name, asked, cached,
                                              arrived + kListOffsetsWait);
  if (!leader) {
    out.error_code = leader.error();
    return;
  }
  Partition* replica = *leader;
  const ReadView view = replica->view();
  // Until the new leader has committed an entry of its own, its watermark may lie below what
  // clients saw, and deleted records may still be visible.
  const bool earliest = asked.timestamp == ListOffsetsTimestamp::kEarliest ||
                        asked.timestamp <= ListOffsetsTimestamp::kEarliestLocal;
  const Offset end = committed_only ? view.last_stable : view.high_watermark;
  if (earliest || committed_only ? !replica->log_start_is_current()
                                 : !replica->high_watermark_is_current()) {
    out.error_code = offset_not_available(version);
    return;
  }
  const PartitionKey key = replica->key();
  const auto report = [&](Offset offset, Term epoch) {
    out.offset = offset;
    if (version >= 4) out.leader_epoch = static_cast<int32_t>(epoch.value);
    note_listed_offset(broker.runtime(), key, view, asked.timestamp, committed_only, offset);
  };
  Faulty<Partition::TimedOffset> found;
  switch (asked.timestamp) {
    case ListOffsetsTimestamp::kLatest:
      out.error_code = confirm_end(task, broker, *replica, asked, arrived);
      if (out.error_code == ErrorCode::kNone) report(end, view.epoch);
      return;
    case ListOffsetsTimestamp::kEarliest:
      return report(view.log_start, replica->epoch_at(view.log_start));
    case ListOffsetsTimestamp::kEarliestLocal:
    case ListOffsetsTimestamp::kLatestTiered:
    case ListOffsetsTimestamp::kEarliestPendingUpload:
      if (const Offset at = offset_of_tier(*replica, asked.timestamp); at != kNoOffset)
        report(at, replica->epoch_at(at));
      return;
    case ListOffsetsTimestamp::kMaxTimestamp:
      found = replica->find_max_timestamp(task, principal);
      break;
    default:
      found = replica->find_by_time(task, asked.timestamp, principal);
      break;
  }
  if (!found) {
    out.error_code = error_of(found.error());
    return;
  }
  if (found->offset == kNoOffset || found->offset >= end) return;
  out.timestamp = found->timestamp;
  report(found->offset, found->epoch);
}

bool searches_in_bucket(BrokerContext& broker, const std::string& name,
                        const protocol::ListOffsetsRequest::Partition& asked) {
  if (!searches(asked.timestamp)) return false;
  const auto leader = find_leader(broker, name, asked.partition_index, asked.current_leader_epoch);
  return leader && (*leader)->tiering().has_cold_records();
}

}  // namespace

Outcome<protocol::ListOffsetsResponse> list_offsets(const Request& request,
                                                    protocol::ListOffsetsRequest message) {
  return Outcome<protocol::ListOffsetsResponse>::later(
      [&broker = request.broker, reader = request.connection.reader,
       principal =
           std::string(Access(request.broker, request.connection, "ListOffsets").principal()),
       version = request.version, message = std::move(message)](Task& task) {
        constexpr size_t kStepsPerSearch = 100;
        protocol::ListOffsetsResponse response;
        Pace pace(task);
        const Instant arrived = broker.runtime().now();
        const CachedRecords cached(broker, message.topics, pace);
        const auto answer_at = [&](Task& worker, size_t t, size_t p) {
          answer(worker, broker, principal, reader, version,
                 message.isolation_level == protocol::IsolationLevel::kReadCommitted, cached,
                 arrived, message.topics[t].name, message.topics[t].partitions[p],
                 response.topics[t].partitions[p]);
        };
        std::vector<std::pair<size_t, size_t>> cold;
        for (const auto& topic : message.topics) {
          auto& topic_out = response.topics.emplace_back();
          topic_out.name = topic.name;
          for (const auto& partition : topic.partitions) {
            pace.step(searches(partition.timestamp) ? kStepsPerSearch : 1);
            const std::pair place(response.topics.size() - 1, topic_out.partitions.size());
            auto& out = topic_out.partitions.emplace_back();
            if (!searches_in_bucket(broker, topic.name, partition)) {
              answer_at(task, place.first, place.second);
              continue;
            }
            out.partition_index = partition.partition_index;
            out.error_code = ErrorCode::kRequestTimedOut;
            cold.push_back(place);
          }
        }
        const auto search = [&](Task& worker, std::pair<size_t, size_t> place) -> Result<> {
          if (broker.runtime().now() >= arrived + kColdSearchesBeginWithin)
            return fail(Errc::kTimedOut);
          response.topics[place.first].partitions[place.second].error_code = ErrorCode::kNone;
          answer_at(worker, place.first, place.second);
          give_way(worker);
          return {};
        };
        if (!cold.empty())
          (void)for_each_at_once(task, broker.runtime(), "api/search", std::span(cold),
                                 kColdSearchesAtOnce, search, BegunWork::kIsCancelled);
        return response;
      });
}

}  // namespace taffrail::handlers
