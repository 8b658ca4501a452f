// Queries in which each topic is a table. A query reads committed records up to the ends that its
// topics had at its start.
#pragma once

#include <vector>

#include "query/query.h"

namespace taffrail::client {
class Cluster;
}

namespace taffrail::query {

struct Progress {
  int64_t records = 0;    ///< Read so far.
  int64_t bytes = 0;      ///< Their keys and values.
  int64_t undecoded = 0;  ///< Records whose key or value was needed and does not decode.
  /// Names the first of those records, with the reason. It may hold any bytes.
  std::string first_undecoded = {};
  /// Likely mistakes that are no errors, and what the answer leaves out. The list only grows.
  std::vector<std::string> warnings = {};
  std::string waiting = {};  ///< What a followed query waits for.
  /// Names the fields that no record had. It is set at the end, or once while a query is followed,
  /// and may hold any bytes.
  std::string missing_fields = {};
};

/// Receives the result. An error of any of its functions ends the query, and is returned.
class Rows {
 public:
  virtual ~Rows() = default;
  /// Called once, before the first row.
  virtual Result<> columns(Task& task, std::span<const std::string> names) = 0;
  virtual Result<> row(Task& task, std::span<const Cell> cells) = 0;
  /// Called a few times a second while the query runs.
  virtual Result<> progress(Task&, const Progress&) { return {}; }
};

/// Runs one statement that only reads. It lets other fibers run, and ends if `task` is cancelled.
Answer<Progress> run(Task& task, client::Cluster& cluster, SchemaLookup schemas,
                     std::string_view sql, const Limits& limits, Rows& rows);
/// As run(), but it goes on with new records until its LIMIT or an error. Rows::progress() is also
/// called before each wait for records. It refuses a statement that is more than a filter on one
/// topic. Its fetches wait at the brokers, so nobody else may use `cluster`.
Answer<Progress> follow(Task& task, client::Cluster& cluster, SchemaLookup schemas,
                        std::string_view sql, const Limits& limits, Rows& rows);

/// The length of the first statement of `text` with its semicolon; nothing if it has no end yet.
std::optional<size_t> statement_length(std::string_view text);
/// Whether `text` has only spaces, comments and semicolons.
bool is_blank(std::string_view text);

}  // namespace taffrail::query
