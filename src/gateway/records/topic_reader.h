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
#include "record/compression.h"

namespace taffrail::client {
struct Fetched;
}

namespace taffrail::gateway {

/// Errors: 410 if `cursor` is for another topic; 422 if it would have too many partitions.
Outcome<> check_cursor(const Cursor& cursor, const client::TopicView& topic);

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
  /// `follows`, which lets fetches wait for records, nobody else may use `cluster`. `cursor` has
  /// passed check_cursor().
  TopicReader(client::Cluster& cluster, const client::TopicView& topic, Cursor cursor,
              bool committed_only, bool follows);
  /// close() first.
  ~TopicReader();
  void close(Task& task);

  /// From now on, reads only the offsets from `from` up to `until` of the cursor's partition at
  /// `index`. No fetched record may be left.
  void seek(size_t index, Offset from, Offset until);
  /// Drops the records that were not taken, and fetches again. Waits until `deadline` for every
  /// leader that has not missed a deadline before, or with `follows` for the first leader. Errors,
  /// which are final: 40101, 40301, 40401, as check_cursor(); 416 for an offset beyond the end.
  Outcome<> fetch(Task& task, Instant deadline);
  /// The next fetched record, which is valid until take() or fetch().
  std::optional<Next> next() const;
  client::ConsumedRecord take();

  Cursor cursor() const;
  /// Whether every partition was at its end when its leader last answered.
  bool is_at_end() const;
  /// Whether a partition that can be read has more records.
  bool has_more_at_once() const;
  /// The offsets up to the ends that the leaders have reported.
  int64_t remaining() const;
  std::vector<Lost> take_lost() { return std::exchange(lost_, {}); }
  /// Why the last fetch failed, by partition.
  std::map<int32_t, std::string> troubles() const;

 private:
  struct Place {
    Offset end = kNoOffset;
    Offset until{INT64_MAX};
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

  void adopt(const client::TopicView& topic);
  bool awaits_answers() const;
  std::vector<size_t> in_turn() const;
  Outcome<> refresh(Task& task);
  void send_fetches();
  void send_fetch(const std::shared_ptr<Exchange>& exchange);
  Outcome<> absorb(const Exchange& exchange, std::vector<size_t>& out_of_range);
  void keep(size_t index, client::Fetched fetched);
  Outcome<> place_unknown_ends(Task& task, std::vector<size_t>& indexes);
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
  std::set<BrokerId> silent_;
  std::vector<std::shared_ptr<Exchange>> answered_;
  CodecScratch scratch_;
  WaitQueue answer_;
  Scope scope_;
};

}  // namespace taffrail::gateway
