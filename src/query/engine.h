// A connection of SQLite that can only read, with our functions and under a guard. Except for its
// constructor and close(), everything needs a Guard::Inside.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "query/datum.h"
#include "query/guard.h"

struct sqlite3;
struct sqlite3_stmt;

namespace taffrail::query {

inline constexpr size_t kSqlSizeMax = 128_KiB;
/// Newer versions of SQLite keep the subtype of a function's result only with this flag.
inline constexpr int kGivesSubtype = 0x1000000;

class MissingFields;

class Engine {
 public:
  using Arguments = std::span<sqlite3_value* const>;
  using Function = void (*)(Engine&, sqlite3_context*, Arguments);

  Engine(Runtime& runtime, const Limits& limits);
  ~Engine() { close(); }
  Engine(const Engine&) = delete;
  Engine& operator=(const Engine&) = delete;

  Answer<> open();
  /// Finalizes every statement. The tables must still exist.
  void close();
  Guard& guard() { return guard_; }
  sqlite3* db() { return db_; }

  /// Failure::at is a place in `sql`.
  Answer<sqlite3_stmt*> prepare(const std::string& sql);
  /// Lets SQLite declare a virtual table, which it takes for a change of its schema.
  Answer<> connect_table(std::string_view name);
  /// Sets the length of the longest value, for a statement that is about to run.
  Answer<> limit_values_for(const std::string& sql);
  size_t value_size_max() const { return value_size_max_; }
  /// Whether there is a row.
  Answer<bool> step(sqlite3_stmt* statement);
  /// The error of the guard, or else of the last call.
  std::unexpected<Failure> failure();

  /// `name` is a literal. A `count` of -1 stands for any number of arguments.
  void define(const char* name, int count, Function function, bool is_deterministic = true);
  /// Evaluates an expression with SQLite's own functions, on a second connection. The arguments are
  /// ?1, ?2 and so on. The result is valid until the next call. After an error it is NULL, and the
  /// guard has stopped the query.
  Datum stock(const std::string& expression, std::span<const Datum> arguments);
  /// Calls a function that define() has replaced, with `first` in place of the first argument.
  Datum call_stock(std::string_view name, Arguments arguments, const Datum& first);
  /// Reads a number as SQLite reads a literal, which is not always the nearest real.
  Real real_of(std::string_view digits);
  /// A JSON number that stands for this real, with 15 digits if that is possible.
  std::string digits_of(Real number);
  /// The digits down to the microsecond, for a real that may be a time and need more than 15.
  std::optional<std::string> digits_of_time(const Datum& datum);

  /// Reports a result that is probably not what was meant. Each `text` is reported once.
  void warn(std::string_view text, const Datum& example = {});
  /// Like warn(), for a value that an expression cannot use. It also sets `fault`, if that is
  /// empty.
  void reject(std::string_view text, const Datum& example = {});
  const std::vector<std::string>& warnings() const { return warnings_; }

  /// What has gone wrong in an expression. The engine never clears it.
  std::string fault;
  /// The Sighting bits of each place where SQLite itself compares values (comparisons.h).
  std::vector<uint8_t> sightings;

  /// Called when a JSON function gets a text with kNotJsonSubtype.
  std::function<void()> on_not_json;
  /// If set, it learns of each member that a path looks up.
  MissingFields* missing_fields = nullptr;
  /// As in schema::Provenance. The engine never clears it.
  bool has_converted_times = false;
  /// Whether the JSON at hand has labels. Otherwise, whatever resembles one is data.
  bool reads_labels = false;
  /// Whether bytes have been written as {"base64": ...}. Until then, such an object is data.
  bool has_bytes_in_json = false;
  /// Whether an expression makes labels of its own, whatever the record has.
  bool adds_labels = false;
  /// Whether arithmetic on a converted time is reported, because nobody may look at its result.
  bool reports_time_arithmetic = false;
  /// For the result of a function.
  std::string scratch;

 private:
  struct Definition {
    Engine* engine;
    Function function;
  };
  static int authorize(void* self, int action, const char* first, const char* second, const char*,
                       const char*);
  Failure failure_of(sqlite3* db);
  std::string text_of_example(const Datum& example);
  Datum run_stock(sqlite3_stmt*& statement, std::string_view expression,
                  std::span<const Datum> arguments);

  Guard guard_;
  sqlite3* db_ = nullptr;
  sqlite3* stock_db_ = nullptr;
  std::map<std::string, sqlite3_stmt*> stock_statements_;
  sqlite3_stmt* real_statement_ = nullptr;
  std::deque<Definition> definitions_;
  size_t read_count_ = 0;
  std::set<std::string, std::less<>> warned_;
  std::vector<std::string> warnings_;
  bool is_connecting_ = false;
  size_t value_size_max_;
};

/// A mistake in the SQL.
std::unexpected<Failure> mistake(std::string message, std::optional<size_t> at = {});
/// Ends the query from within a function.
void refuse_call(Engine& engine, sqlite3_context* context, std::string message);

}  // namespace taffrail::query
