// Decides which records a search returns, and lets other requests run meanwhile.
#pragma once

#include <memory>
#include <string>

#include "client/record.h"
#include "gateway/route.h"
#include "query/query.h"

namespace taffrail::query {
class Expressions;
}

namespace taffrail::gateway {

class Decoder;

/// A record must meet both parts. An empty part matches every record.
struct Search {
  std::string text;   ///< Is in the key, the value or a header, without regard to ASCII case.
  std::string where;  ///< A condition in SQL.
  bool is_set() const { return !text.empty() || !where.empty(); }
};

class RecordFilter {
 public:
  /// `runtime` and `decoder` outlive it.
  RecordFilter(Runtime& runtime, Decoder& decoder);
  ~RecordFilter();
  query::Answer<> compile(const Search& search);

  /// Errors: as refusal_of(Failure), naming the record.
  Outcome<bool> matches(Task& task, int32_t partition, const client::ConsumedRecord& record);
  /// Lets other fibers run, and returns true, if this fiber has worked for a few milliseconds.
  bool yield_if_due(Task& task);

  int64_t scanned() const { return scanned_; }
  /// The records whose key or value was needed, and does not decode.
  int64_t undecoded() const { return undecoded_; }
  std::span<const std::string> warnings() const;

 private:
  bool has_text(std::string_view bytes);
  bool has_text_decoded(Task& task, const client::ConsumedRecord& record, query::Side side,
                        bool& is_undecoded);
  bool has_text(Task& task, const client::ConsumedRecord& record, bool& is_undecoded);

  Runtime& runtime_;
  Decoder& decoder_;
  std::string text_;  ///< In lower case.
  std::unique_ptr<query::Expressions> condition_;
  std::string decoded_;
  std::string lowered_;
  int64_t scanned_ = 0;
  int64_t undecoded_ = 0;
  size_t bytes_since_yield_ = 0;
  Instant yielded_at_;
};

/// 400 for a mistake in the SQL, 408 at the limit of time, 413 at the limit of memory, and the
/// numbers of the brokers' errors.
Refusal refusal_of(const query::Failure& failure);
/// The JSON of that refusal, with the member "position" if the failure has a place in `sql`. The
/// position counts characters from 1, as PostgreSQL does.
std::string failure_as_json(const query::Failure& failure, std::string_view sql);

/// The member "warnings" with a comma before it; empty if there are none.
std::string warnings_as_json(std::span<const std::string> warnings);

}  // namespace taffrail::gateway
