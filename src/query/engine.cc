#include "query/engine.h"

#include <fmt/core.h>
#include <sqlite3.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <list>

#include "base/printable.h"
#include "base/text/numbers.h"
#include "base/text/quantity.h"
#include "base/text/strings.h"
#include "base/text/utf8.h"
#include "query/database.h"
#include "query/functions.h"
#include "query/scratch_vfs.h"
#include "query/tokens.h"

namespace taffrail::query {
namespace {

constexpr int kOpsPerTick = 64;
/// The bytes that SQLite may compare or copy between two calls of its progress handler.
constexpr size_t kUninterruptedBytesMax = 512_MiB;
constexpr size_t kStockStatementsMax = 64;

bool start_sqlite() {
  static const bool started =
      Guard::install_allocator() && sqlite3_initialize() == SQLITE_OK && install_scratch_vfs();
  return started;
}

int open_connection(sqlite3*& db) {
  return sqlite3_open_v2(":memory:", &db, SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX, nullptr);
}

void close_connection(sqlite3*& db) {
  if (db == nullptr) return;
  while (sqlite3_stmt* statement = sqlite3_next_stmt(db, nullptr)) sqlite3_finalize(statement);
  sqlite3_close(std::exchange(db, nullptr));
}

bool is_forbidden_function(std::string_view name) {
  for (const std::string_view prefix : {"load_extension", "fts", "rtree", "geopoly", "sqlite_log",
                                        "snippet", "offsets", "match", "optimize", "highlight"})
    if (name.starts_with(prefix)) return true;
  return false;
}

void bind_datum(sqlite3_stmt* statement, int index, const Datum& datum) {
  const char* bytes = datum.bytes.empty() ? "" : datum.bytes.data();
  if (datum.type == Datum::kInteger) sqlite3_bind_int64(statement, index, datum.integer);
  if (datum.type == Datum::kReal) sqlite3_bind_double(statement, index, datum.real);
  if (datum.type == Datum::kText)
    sqlite3_bind_text64(statement, index, bytes, datum.bytes.size(), SQLITE_STATIC, SQLITE_UTF8);
  if (datum.type == Datum::kBlob)
    sqlite3_bind_blob64(statement, index, bytes, datum.bytes.size(), SQLITE_STATIC);
}

}  // namespace

std::unexpected<Failure> mistake(std::string message, std::optional<size_t> at) {
  return std::unexpected(Failure{{Errc::kInvalid, std::move(message)}, at});
}

void refuse_call(Engine& engine, sqlite3_context* context, std::string message) {
  engine.guard().stop({Errc::kInvalid, std::move(message)});
  sqlite3_result_error_code(context, SQLITE_INTERRUPT);
}

Engine::Engine(Runtime& runtime, const Limits& limits)
    : guard_(runtime, limits), value_size_max_(std::min(limits.memory_max / 4, 512_MiB)) {
  // What SQLite allocates at its start must belong to no guard.
  start_sqlite();
}

Answer<> Engine::open() {
  if (!start_sqlite()) guard_.stop({Errc::kUnsupported, "SQLite cannot be configured"});
  if (guard_.failure() || open_connection(db_) != SQLITE_OK) return failure();
  // The cache's size is also the size of a run, which is sorted in one step.
  if (sqlite3_exec(db_, "pragma temp_store = file; pragma cache_size = -1024", nullptr, nullptr,
                   nullptr) != SQLITE_OK)
    return failure();
  const char* kept[] = {"json_each", "json_tree", nullptr};
  sqlite3_drop_modules(db_, kept);
  sqlite3_db_config(db_, SQLITE_DBCONFIG_DEFENSIVE, 1, nullptr);
  for (const int option : {SQLITE_DBCONFIG_DQS_DML, SQLITE_DBCONFIG_ENABLE_LOAD_EXTENSION,
                           SQLITE_DBCONFIG_ENABLE_FTS3_TOKENIZER})
    sqlite3_db_config(db_, option, 0, nullptr);
  sqlite3_limit(db_, SQLITE_LIMIT_ATTACHED, 0);
  sqlite3_limit(db_, SQLITE_LIMIT_WORKER_THREADS, 0);
  sqlite3_limit(db_, SQLITE_LIMIT_EXPR_DEPTH, 500);
  sqlite3_limit(db_, SQLITE_LIMIT_COLUMN, 500);
  sqlite3_progress_handler(
      db_, kOpsPerTick, [](void* guard) { return static_cast<Guard*>(guard)->tick() ? 0 : 1; },
      &guard_);
  sqlite3_set_authorizer(db_, authorize, this);
  define_json_functions(*this);
  define_text_functions(*this);
  define_time_functions(*this);
  define_sum_functions(*this);
  define_number_functions(*this);
  define_comparing_functions(*this);
  TRY(connect_table("json_each"));
  return connect_table("json_tree");
}

void Engine::close() {
  if (guard_.was_abandoned()) return;
  close_connection(db_);
  close_connection(stock_db_);
}

int Engine::authorize(void* self, int action, const char* first, const char* second, const char*,
                      const char*) {
  Engine& engine = *static_cast<Engine*>(self);
  if (engine.is_connecting_ || action == SQLITE_SELECT || action == SQLITE_RECURSIVE)
    return SQLITE_OK;
  if (action == SQLITE_FUNCTION) return is_forbidden_function(second) ? SQLITE_DENY : SQLITE_OK;
  if (action != SQLITE_READ || first == nullptr || second == nullptr) return SQLITE_DENY;
  const std::string table = lower_case(first);
  if (table.starts_with("sqlite_") || table.starts_with("pragma_")) return SQLITE_DENY;
  // A short statement can expand to very many names.
  return ++engine.read_count_ > kSqlSizeMax ? SQLITE_DENY : SQLITE_OK;
}

Failure Engine::failure_of(sqlite3* db) {
  if (guard_.failure()) return {*guard_.failure()};
  if (sqlite3_errcode(db) == SQLITE_TOOBIG)
    return {{Errc::kTooLarge,
             fmt::format("a value or a row is longer than {}, which is the limit for this query",
                         size_text(value_size_max_)),
             Cause::kMemoryLimit}};
  if (sqlite3_errcode(db) == SQLITE_NOMEM)
    return {{Errc::kTooLarge, "the system has no memory left"}};
  return {{Errc::kInvalid, std::string(sqlite3_errmsg(db)).substr(0, 500)}};
}

std::unexpected<Failure> Engine::failure() { return std::unexpected(failure_of(db_)); }

Answer<sqlite3_stmt*> Engine::prepare(const std::string& sql) {
  sqlite3_stmt* statement = nullptr;
  const char* rest = nullptr;
  read_count_ = 0;
  const int code = sqlite3_prepare_v2(db_, sql.c_str(), -1, &statement, &rest);
  if (code != SQLITE_OK || guard_.failure()) {
    Failure failed = failure_of(db_);
    if (const int at = sqlite3_error_offset(db_); at >= 0 && !guard_.failure())
      failed.at = static_cast<size_t>(at);
    return std::unexpected(std::move(failed));
  }
  if (statement == nullptr || !is_blank(rest) || sqlite3_stmt_readonly(statement) == 0)
    return mistake("a query must be one SELECT statement");
  if (const char* name = sqlite3_bind_parameter_name(statement, 1);
      sqlite3_bind_parameter_count(statement) > 0)
    return mistake("a query cannot have parameters; write the value in its place",
                   std::min(sql.find(name == nullptr ? "?" : name), sql.size()));
  return statement;
}

Answer<> Engine::connect_table(std::string_view name) {
  is_connecting_ = true;
  const Answer<sqlite3_stmt*> statement = prepare("select 1 from " + quoted_name(name));
  is_connecting_ = false;
  sqlite3_finalize(TRY(statement));
  return {};
}

Answer<> Engine::limit_values_for(const std::string& sql) {
  if (guard_.limits().shares_loop) {
    sqlite3_stmt* program = TRY(prepare("explain " + sql));
    size_t ops = kOpsPerTick;
    bool is_constant = false;
    while (TRY(step(program))) {
      // A constant of an IN list is loaded, made a record and inserted. No long value takes part.
      const std::string_view op = text_of(sqlite3_column_value(program, 1));
      if (is_constant && op == "MakeRecord")
        --ops;
      else if (op != "IdxInsert")
        ++ops;
      is_constant = op == "Integer" || op == "Int64" || op == "String8";
      guard_.work(256);
    }
    sqlite3_finalize(program);
    value_size_max_ = std::min(value_size_max_, kUninterruptedBytesMax / ops);
  }
  for (sqlite3* db : {db_, stock_db_})
    if (db != nullptr) sqlite3_limit(db, SQLITE_LIMIT_LENGTH, static_cast<int>(value_size_max_));
  return {};
}

Answer<bool> Engine::step(sqlite3_stmt* statement) {
  const int code = sqlite3_step(statement);
  if ((code != SQLITE_ROW && code != SQLITE_DONE) || guard_.failure()) return failure();
  return code == SQLITE_ROW;
}

void Engine::define(const char* name, int count, Function function, bool is_deterministic) {
  const auto call = [](sqlite3_context* context, int given, sqlite3_value** values) {
    const auto& definition = *static_cast<Definition*>(sqlite3_user_data(context));
    const Arguments arguments(values, static_cast<size_t>(given));
    definition.function(*definition.engine, context, arguments);
    if (definition.engine->guard_.failure()) sqlite3_result_error_code(context, SQLITE_INTERRUPT);
  };
  const int flags =
      SQLITE_UTF8 | SQLITE_SUBTYPE | kGivesSubtype | (is_deterministic ? SQLITE_DETERMINISTIC : 0);
  if (sqlite3_create_function(db_, name, count, flags, &definitions_.emplace_back(this, function),
                              call, nullptr, nullptr) != SQLITE_OK)
    guard_.stop(failure_of(db_).error);
}

Datum Engine::run_stock(sqlite3_stmt*& statement, std::string_view expression,
                        std::span<const Datum> arguments) {
  if (guard_.failure()) return {};
  if (stock_db_ == nullptr) {
    if (open_connection(stock_db_) != SQLITE_OK) {
      guard_.stop(failure_of(stock_db_).error);
      close_connection(stock_db_);
      return {};
    }
    sqlite3_limit(stock_db_, SQLITE_LIMIT_LENGTH, static_cast<int>(value_size_max_));
  }
  if (statement == nullptr)
    sqlite3_prepare_v2(stock_db_, fmt::format("select {}", expression).c_str(), -1, &statement,
                       nullptr);
  if (statement != nullptr) {
    sqlite3_reset(statement);
    sqlite3_clear_bindings(statement);
    for (size_t i = 0; i < arguments.size(); ++i) {
      // SQLite would refuse to bind it, and go on with NULL.
      if (arguments[i].bytes.size() > value_size_max_)
        guard_.stop({Errc::kTooLarge, "a number is too long"});
      bind_datum(statement, static_cast<int>(i) + 1, arguments[i]);
      guard_.work(arguments[i].bytes.size());
    }
    if (sqlite3_step(statement) == SQLITE_ROW) return datum_of(sqlite3_column_value(statement, 0));
  }
  guard_.stop(failure_of(stock_db_).error);
  return {};
}

Datum Engine::stock(const std::string& expression, std::span<const Datum> arguments) {
  if (stock_statements_.size() > kStockStatementsMax) {
    for (const auto& [text, statement] : stock_statements_) sqlite3_finalize(statement);
    stock_statements_.clear();
  }
  return run_stock(stock_statements_[expression], expression, arguments);
}

Datum Engine::call_stock(std::string_view name, Arguments arguments, const Datum& first) {
  std::string expression = std::string(name) + "(";
  std::vector<Datum> data;
  std::list<std::string> texts;
  for (sqlite3_value* argument : arguments) {
    if (!data.empty()) expression += ',';
    data.push_back(data.empty() ? first : datum_of(argument));
    if (name.starts_with("json")) data.back() = without_infinity(data.back());
    if (name.starts_with("json") && data.back().type == Datum::kBlob) {
      has_bytes_in_json = true;
      append_bytes_as_json(texts.emplace_back(), data.back().bytes);
      data.back() = Datum::text(texts.back(), kJsonSubtype);
    } else if (const auto time = digits_of_time(data.back()); time && name.starts_with("json")) {
      data.back() = Datum::text(texts.emplace_back(*time), kJsonSubtype);
    }
    expression += data.size() > 1 && data.back().subtype == kJsonSubtype ? "json(?)" : "?";
  }
  return stock(expression + ")", data);
}

Real Engine::real_of(std::string_view digits) {
  // SQLite rounds twice, which cannot matter with a divisor of at most 1,000. So prices and times
  // need no statement.
  if (const size_t point = digits.find('.');
      digits.size() <= kRealDigits && point != std::string_view::npos &&
      digits.size() - point <= 4 && std::ranges::all_of(digits.substr(point + 1), is_digit))
    if (const std::optional<Real> number = parse_number<Real>(digits)) return *number;
  const Datum argument = Datum::text(digits);
  return run_stock(real_statement_, "cast(? as real)", {&argument, 1}).real;
}

std::string Engine::digits_of(Real number) {
  if (std::isinf(number)) return number < 0 ? "-9e999" : "9e999";
  char digits[40];
  char* const end = digits + sizeof digits;
  std::string text(
      digits, std::to_chars(digits, end, number, std::chars_format::general, int{kRealDigits}).ptr);
  // SQLite's reading is the nearest real or its neighbour.
  const Real nearest = parse_number<Real>(text).value_or(0);
  if (nearest != number && (std::nextafter(nearest, number) != number || real_of(text) != number))
    text.assign(digits, std::to_chars(digits, end, number).ptr);
  return text.find_first_of(".e") == std::string::npos ? text + ".0" : text;
}

std::optional<std::string> Engine::digits_of_time(const Datum& datum) {
  const Real size = std::abs(datum.real);
  if (!has_converted_times || size < 1e12 || size >= kYear10000Ms) return std::nullopt;
  return digits_of(std::round(datum.real * 1000) / 1000);
}

std::string Engine::text_of_example(const Datum& example) {
  return example.type == Datum::kInteger ? std::to_string(example.integer)
         : example.type == Datum::kReal  ? digits_of(example.real)
                                         : "'" + printable(shortened(example.bytes, 60)) + "'";
}

void Engine::warn(std::string_view text, const Datum& example) {
  if (warned_.contains(text)) return;
  std::string& warning = warnings_.emplace_back(*warned_.emplace(text).first);
  if (example.type != Datum::kNull) warning += "; the first case is " + text_of_example(example);
}

void Engine::reject(std::string_view text, const Datum& example) {
  warn(text, example);
  if (!fault.empty()) return;
  fault = text;
  if (example.type != Datum::kNull) fault += "; the value is " + text_of_example(example);
}

}  // namespace taffrail::query
