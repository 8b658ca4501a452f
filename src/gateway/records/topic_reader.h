// Reads a topic from a cursor on, and moves the cursor only past the records that were taken.
//
// Partitions take turns. A broker serves the first partition of a fetch that has records even if
// its batch is larger than every limit. So the partition that has waited longest stands first, and
// the cursor names it for the next request.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "client/metadata.h"
#include "gateway/records/cursor.h"
#include "gateway/route.h"

namespace taffrail::gateway {

/// For one fiber at a time.
class TopicReader {
 public:
  /// The offsets from `begin` up to, not including, `end` were deleted before they were read.
  struct Lost {
    int32_t partition = 0;
    Offset begin;
    Offset end;
  };
  struct Next {
    int32_t partition = 0;
    const client::ConsumedRecord& record;
  };

  /// `cluster` outlives it. A broker answers the requests of a connection in order, so with
  /// `follows`, which lets fetches wait for records, nobody else may use `cluster`.
  TopicReader(client::Cluster& cluster, std::string topic, Cursor cursor, bool committed_only,
              bool follows);
  /// close() first.
  ~TopicReader();
  void close(Task& task);

  /// Checks the cursor against the topic, and adds new partitions to it. Errors: 410 if the cursor
  /// is for another topic; 422 if there are too many partitions.
  Outcome<> adopt(const client::TopicView& topic);
  /// Drops the records that were not taken, and fetches again. Waits for every leader, or with
  /// `follows` for the first, until `deadline`. Errors, which are final: 40101, 40301, 40401, as
  /// adopt(); 416 for an offset beyond the end.
  Outcome<> fetch(Task& task, Instant deadline);
  /// The next fetched record, which is valid until take() or fetch().
  std::optional<Next> next() const;
  void take();

  Cursor cursor() const;
  /// Whether every partition was at its end when its leader last answered.
  bool is_at_end() const;
  /// Whether a partition that can be read has more records.
  bool has_more_at_once() const;
  std::vector<Lost> take_lost() { return std::exchange(lost_, {}); }
  /// Why the last fetch failed, by partition.
  std::map<int32_t, std::string> troubles() const;

 private:
  struct Place {
    Offset end = kNoOffset;
    uint64_t served_at = 0;  ///< In turns.
    bool fetching = false;
    std::string trouble;
    Instant resume_at;
  };
  struct Piece {
    size_t index = 0;
    std::vector<client::ConsumedRecord> records;
    size_t taken = 0;
    Offset next;
  };
  struct Exchange;

  std::vector<size_t> in_turn() const;
  Outcome<> refresh(Task& task);
  void send_fetches();
  void send_fetch(const std::shared_ptr<Exchange>& exchange);
  Outcome<> absorb(const Exchange& exchange, std::vector<size_t>& out_of_range);
  Outcome<> skip_deleted(Task& task, const std::vector<size_t>& indexes);
  void postpone(size_t index, std::string why);

  client::Cluster& cluster_;
  Runtime& runtime_;
  std::string topic_;
  Cursor cursor_;
  bool committed_only_;
  bool follows_;
  std::vector<Place> places_;  ///< Beside `cursor_.offsets`.
  uint64_t turn_ = 0;
  Instant refresh_at_;
  std::deque<Piece> pieces_;
  std::vector<Lost> lost_;
  std::set<BrokerId> asked_;
  std::vector<std::shared_ptr<Exchange>> answered_;
  WaitQueue answer_;
  Scope scope_;
};

}  // namespace taffrail::gateway
