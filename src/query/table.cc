#include "query/table.h"

#include <fmt/core.h>
#include <sqlite3.h>

#include <algorithm>
#include <bit>
#include <list>

#include "query/functions.h"
#include "query/held_rows.h"

namespace taffrail::query {
namespace {

/// A longer IN list narrows only by its least and its greatest value.
constexpr size_t kListedSpansMax = 10'000;
/// A repeated scan of this many offsets or fewer may fetch them, instead of holding the topic.
constexpr int64_t kLookupOffsetsMax = 16;
/// Such a fetch costs about as much as reading this many records.
constexpr int64_t kRecordsPerLookup = 2000;

struct Condition {
  int column = 0;
  Numbers::Comparison comparison = Numbers::kEqual;
  bool is_list = false;
  bool is_hashed = false;  ///< An equality whose other side may change between runs.
};

/// One way to scan the table at one place in the statement, with what its runs have in common.
struct ScanPlan {
  std::vector<Condition> conditions;
  uint64_t used_columns = 0;
  int64_t runs = 0;
  Narrowing covered;
  std::shared_ptr<const HeldRows> held;
};

class VirtualTable;

struct TableCursor : sqlite3_vtab_cursor {
  TableCursor(VirtualTable& its_table, Decoding& decoding, std::string_view topic)
      : sqlite3_vtab_cursor{}, table(its_table), row(decoding, topic) {}

  VirtualTable& table;
  Row row;
  std::unique_ptr<Feed> feed;
  Chunk chunk;  ///< The records after the row.
  std::shared_ptr<const HeldRows> held;
  uint32_t held_row = HeldRows::kNone;
  uint64_t used_columns = 0;
  bool is_at_end = true;
};

std::optional<Numbers::Comparison> comparison_of(int op) {
  if (op == SQLITE_INDEX_CONSTRAINT_EQ || op == SQLITE_INDEX_CONSTRAINT_FUNCTION)
    return Numbers::kEqual;
  if (op == SQLITE_INDEX_CONSTRAINT_LT) return Numbers::kLess;
  if (op == SQLITE_INDEX_CONSTRAINT_LE) return Numbers::kAtMost;
  if (op == SQLITE_INDEX_CONSTRAINT_GT) return Numbers::kGreater;
  if (op == SQLITE_INDEX_CONSTRAINT_GE) return Numbers::kAtLeast;
  return std::nullopt;
}

// The estimated share of a scan that a condition leaves, in hundredths.
int64_t share_of(const Condition& condition) {
  if (condition.column > kTimestampColumn) return 100;
  if (condition.column == kPartitionColumn)
    return condition.comparison == Numbers::kEqual ? 30 : 70;
  if (condition.column == kOffsetColumn) return condition.comparison == Numbers::kEqual ? 1 : 40;
  return condition.comparison == Numbers::kLess || condition.comparison == Numbers::kAtMost ? 100
                                                                                            : 60;
}

std::string declaration_with(size_t field_count) {
  std::string text = "create table x(";
  for (int i = 0; i < kColumnCount; ++i) {
    const std::string_view type =
        i <= kTimestampColumn || (i >= kKeySchemaIdColumn && i < kKeyTypeColumn) ? "INTEGER"
        : i <= kHeadersColumn                                                    ? kJsonColumnType
        : i < kKeyFormatColumn                                                   ? "BLOB"
                                                                                 : "TEXT";
    text += fmt::format("\"{}\" {}{}", kColumnNames[i], type, i > kHeadersColumn ? " HIDDEN" : "");
    text += i == kValueColumn ? fmt::format(" COLLATE \"{}\",", kValueCollation) : ",";
  }
  for (size_t i = 0; i < field_count; ++i)
    text += fmt::format("\"{}\" BLOB HIDDEN,", field_column_name(i));
  text.back() = ')';
  return text;
}

class VirtualTable final : public Table {
 public:
  /// What SQLite knows of the table.
  struct Handle : sqlite3_vtab {
    VirtualTable* table;
  };

  VirtualTable(Decoding& decoding, Source& source, std::span<const Field> fields)
      : decoding_(decoding),
        guard_(decoding.engine.guard()),
        source_(source),
        fields_(fields),
        charge_(guard_) {}

  int connect(sqlite3* db, sqlite3_vtab** handle) {
    *handle = &handle_;
    return sqlite3_declare_vtab(db, declaration_with(fields_.size()).c_str());
  }

  // Every table reports the same cost for a full scan, and a cost for a lookup that grows with its
  // size. So the planner streams the larger side of a join, and holds the smaller.
  int plan(sqlite3_index_info& info) {
    ScanPlan plan;
    plan.used_columns = info.colUsed;
    int64_t cost = 1'000'000'000;
    bool is_hashed = false;
    for (int i = 0; i < info.nConstraint; ++i) {
      const std::optional<Condition> condition = condition_at(info, i);
      if (!condition) continue;
      plan.conditions.push_back(*condition);
      info.aConstraintUsage[i].argvIndex = static_cast<int>(plan.conditions.size());
      cost = cost * share_of(*condition) / 100;
      is_hashed = is_hashed || condition->is_hashed;
    }
    const int64_t bits = std::bit_width(static_cast<uint64_t>(source_.record_count()));
    if (is_hashed) cost = cost * std::min<int64_t>(bits * bits + 1, 1000) / 1200;
    // An OR must not become several scans if the first would never end.
    info.estimatedCost = static_cast<Real>(source_.may_be_held() ? cost + 10'000 : 1'000'000'000);
    info.estimatedRows = is_hashed ? 10 : 1'000'000;
    info.idxNum = static_cast<int>(plans_.size());
    if (!charge_.add(256 + 16 * plan.conditions.size())) return SQLITE_INTERRUPT;
    plans_.push_back(std::move(plan));
    return SQLITE_OK;
  }

  TableCursor& open() { return cursors_.emplace_back(*this, decoding_, source_.name()); }
  void close(TableCursor& cursor) {
    cursors_.remove_if([&](const TableCursor& each) { return &each == &cursor; });
  }

  bool filter(TableCursor& cursor, ScanPlan& plan, Engine::Arguments bounds) {
    cursor.feed = nullptr;
    cursor.chunk = {};
    cursor.held = nullptr;
    cursor.is_at_end = true;
    cursor.used_columns = plan.used_columns;
    Narrowing narrowing;
    std::optional<uint64_t> hash = 0;
    for (size_t i = 0; i < bounds.size(); ++i) {
      const Condition& condition = plan.conditions[i];
      if (condition.is_hashed && hash)
        hash = loose_hash(decoding_.engine, *hash, datum_of(bounds[i]));
      if (condition.column <= kTimestampColumn) narrow(narrowing, condition, bounds[i]);
    }
    if (guard_.failure() || !hash || narrowing.empty()) return !guard_.failure();
    if (plan.runs++ == 0) plan.covered = narrowing;
    if (plan.covered.widen_for(narrowing)) plan.held = nullptr;
    if (!plan.held && streams(plan, narrowing)) {
      cursor.feed = source_.open(narrowing);
      return advance(cursor);
    }
    if (!plan.held && !hold(cursor, plan)) return false;
    cursor.held = plan.held;
    cursor.held_row = cursor.held->first_with(*hash);
    cursor.is_at_end = cursor.held_row == HeldRows::kNone;
    return true;
  }

  bool advance(TableCursor& cursor) {
    if (cursor.held) {
      cursor.held_row = cursor.held->next_after(cursor.held_row);
      cursor.is_at_end = cursor.held_row == HeldRows::kNone;
      return true;
    }
    if (cursor.chunk.records.empty() && !fetch(cursor)) return false;
    cursor.is_at_end = cursor.chunk.records.empty();
    if (cursor.is_at_end) return true;
    const client::ConsumedRecord& record = cursor.chunk.records.front();
    cursor.chunk.records = cursor.chunk.records.subspan(1);
    cursor.row.reset(cursor.chunk.partition, record);
    ++decoding_.progress.records;
    decoding_.progress.bytes += static_cast<int64_t>((record.key ? record.key->size() : 0) +
                                                     (record.value ? record.value->size() : 0));
    return true;
  }

  bool column(TableCursor& cursor, sqlite3_context* context, int index) {
    const uint64_t bit = uint64_t{1} << index;
    if (!cursor.held)
      give(context, cell_of(cursor.row, index));
    else if ((cursor.used_columns & bit) != 0)
      give(context,
           cursor.held->cell(cursor.held_row, std::popcount(cursor.used_columns & (bit - 1))));
    else
      guard_.stop({Errc::kUnsupported, "SQLite reads a column that it has not announced"});
    return !guard_.failure();
  }

  int64_t row_id(const TableCursor& cursor) const {
    if (cursor.held) return cursor.held->row_id(cursor.held_row);
    return source_.row_id(cursor.row.partition(), cursor.row.offset());
  }
  ScanPlan& plan_at(int index) { return plans_[static_cast<size_t>(index)]; }

 private:
  std::optional<Condition> condition_at(sqlite3_index_info& info, int i) const {
    const auto& given = info.aConstraint[i];
    const std::optional<Numbers::Comparison> comparison = comparison_of(given.op);
    // SQLite identifies the IN operators only among the first 32.
    if (given.usable == 0 || given.iColumn < 0 || !comparison || i >= 32) return std::nullopt;
    Condition condition{given.iColumn, *comparison, sqlite3_vtab_in(&info, i, -1) != 0};
    sqlite3_value* literal = nullptr;
    condition.is_hashed = *comparison == Numbers::kEqual && !condition.is_list &&
                          sqlite3_vtab_rhs_value(&info, i, &literal) != SQLITE_OK;
    if (condition.column > kTimestampColumn && !condition.is_hashed) return std::nullopt;
    // `(a, b) IN (SELECT ...)` looks like this too, and would scan once for each row of the
    // subquery, although the first scan never ends.
    if (condition.is_hashed && !source_.may_be_held()) return std::nullopt;
    if (condition.is_list) sqlite3_vtab_in(&info, i, 1);
    return condition;
  }

  Numbers::Span span_for(const Condition& condition, sqlite3_value* bound) {
    guard_.work(64);
    if (sqlite3_value_type(bound) != SQLITE_TEXT)
      return Numbers::satisfying(condition.comparison, datum_of(bound));
    // The comparison converts a text that looks like a number, and SQLite still needs the original.
    sqlite3_value* copy = sqlite3_value_dup(bound);
    if (copy == nullptr) return {};
    if (sqlite3_value_numeric_type(copy) == SQLITE_TEXT && condition.column == kTimestampColumn)
      decoding_.engine.reject(kTimestampBesideText);
    const Numbers::Span span = Numbers::satisfying(condition.comparison, datum_of(copy));
    sqlite3_value_free(copy);
    return span;
  }

  void narrow(Narrowing& narrowing, const Condition& condition, sqlite3_value* bound) {
    std::vector<Numbers::Span> spans;
    if (!condition.is_list) spans.push_back(span_for(condition, bound));
    sqlite3_value* item = nullptr;
    int code = condition.is_list ? sqlite3_vtab_in_first(bound, &item) : SQLITE_DONE;
    for (; code == SQLITE_OK && !guard_.failure(); code = sqlite3_vtab_in_next(bound, &item)) {
      spans.push_back(span_for(condition, item));
      if (spans.size() > kListedSpansMax)
        spans = {{std::ranges::min(spans, {}, &Numbers::Span::begin).begin,
                  std::ranges::max(spans, {}, &Numbers::Span::end).end}};
    }
    if (code != SQLITE_DONE) return;
    if (condition.column != kTimestampColumn) {
      (condition.column == kOffsetColumn ? narrowing.offsets : narrowing.partitions)
          .intersect(Numbers(std::move(spans)));
    } else if (!spans.empty()) {
      const int64_t least = std::ranges::min(spans, {}, &Numbers::Span::begin).begin;
      narrowing.since_ms = std::max(narrowing.since_ms, least);
    }
  }

  bool streams(const ScanPlan& plan, const Narrowing& narrowing) const {
    if (plan.runs == 1 || !source_.may_be_held()) return true;
    return narrowing.partitions.count() == 1 && narrowing.offsets.count() <= kLookupOffsetsMax &&
           plan.runs * kRecordsPerLookup < source_.record_count();
  }

  bool fetch(TableCursor& cursor) {
    const Result<Chunk> chunk = guard_.waiting([&](Task& task) { return cursor.feed->next(task); });
    if (!chunk) return guard_.stop(chunk.error());
    cursor.chunk = *chunk;
    return true;
  }

  Datum cell_of(Row& row, int index) const {
    if (index < kColumnCount) return row.column(index);
    return row.field(fields_[static_cast<size_t>(index - kColumnCount)]);
  }

  bool hold(TableCursor& cursor, ScanPlan& plan) {
    const auto held = std::make_shared<HeldRows>(guard_);
    const int column_count = kColumnCount + static_cast<int>(fields_.size());
    cursor.feed = source_.open(plan.covered);
    while (advance(cursor) && !cursor.is_at_end) {
      std::optional<uint64_t> hash = 0;
      for (const Condition& condition : plan.conditions)
        if (condition.is_hashed && hash)
          hash = loose_hash(decoding_.engine, *hash, cell_of(cursor.row, condition.column));
      for (int i = 0; hash && i < column_count; ++i)
        if ((plan.used_columns >> i & 1) != 0) held->append(cell_of(cursor.row, i));
      if (!guard_.work(64) || (hash && !held->finish_row(row_id(cursor), *hash))) break;
    }
    cursor.feed = nullptr;
    if (guard_.failure() || !held->build_index()) return false;
    plan.held = held;
    return true;
  }

  Decoding& decoding_;
  Guard& guard_;
  Source& source_;
  const std::span<const Field> fields_;
  Charge charge_;
  Handle handle_{{}, this};
  std::deque<ScanPlan> plans_;
  std::list<TableCursor> cursors_;
};

TableCursor& cursor_of(sqlite3_vtab_cursor* base) { return *static_cast<TableCursor*>(base); }
VirtualTable& table_of(sqlite3_vtab* base) {
  return *static_cast<VirtualTable::Handle*>(base)->table;
}
int code_for(bool goes_on) { return goes_on ? SQLITE_OK : SQLITE_INTERRUPT; }

int find_join_hint(sqlite3_vtab*, int count, const char* name,
                   void (**function)(sqlite3_context*, int, sqlite3_value**), void**) {
  if (count != 2 || std::string_view(name) != kJoinHintFunction) return 0;
  *function = [](sqlite3_context* context, int, sqlite3_value**) {
    sqlite3_result_int(context, 1);
  };
  return SQLITE_INDEX_CONSTRAINT_FUNCTION;
}

// Without xCreate, a module is a table of its own name.
constexpr sqlite3_module table_module() {
  sqlite3_module m{};
  m.iVersion = 1;
  m.xConnect = [](sqlite3* db, void* table, int, const char* const*, sqlite3_vtab** handle,
                  char**) { return static_cast<VirtualTable*>(table)->connect(db, handle); };
  m.xDisconnect = [](sqlite3_vtab*) { return SQLITE_OK; };
  m.xBestIndex = [](sqlite3_vtab* t, sqlite3_index_info* info) { return table_of(t).plan(*info); };
  m.xOpen = [](sqlite3_vtab* t, sqlite3_vtab_cursor** cursor) {
    *cursor = &table_of(t).open();
    return SQLITE_OK;
  };
  m.xClose = [](sqlite3_vtab_cursor* c) {
    cursor_of(c).table.close(cursor_of(c));
    return SQLITE_OK;
  };
  m.xFilter = [](sqlite3_vtab_cursor* c, int plan, const char*, int count, sqlite3_value** bounds) {
    VirtualTable& table = cursor_of(c).table;
    return code_for(
        table.filter(cursor_of(c), table.plan_at(plan), {bounds, static_cast<size_t>(count)}));
  };
  m.xNext = [](sqlite3_vtab_cursor* c) {
    return code_for(cursor_of(c).table.advance(cursor_of(c)));
  };
  m.xEof = [](sqlite3_vtab_cursor* c) { return cursor_of(c).is_at_end ? 1 : 0; };
  m.xColumn = [](sqlite3_vtab_cursor* c, sqlite3_context* context, int index) {
    return code_for(cursor_of(c).table.column(cursor_of(c), context, index));
  };
  m.xRowid = [](sqlite3_vtab_cursor* c, sqlite3_int64* id) {
    *id = cursor_of(c).table.row_id(cursor_of(c));
    return SQLITE_OK;
  };
  m.xFindFunction = find_join_hint;
  return m;
}
constexpr sqlite3_module kTableModule = table_module();

}  // namespace

std::string field_column_name(size_t index) { return fmt::format("^{}", index); }

Answer<> Table::add(Decoding& decoding, Source& source, const std::string& name,
                    std::span<const Field> fields, std::unique_ptr<Table>& owner) {
  auto made = std::make_unique<VirtualTable>(decoding, source, fields);
  VirtualTable* table = made.get();
  owner = std::move(made);
  if (sqlite3_create_module(decoding.engine.db(), name.c_str(), &kTableModule, table) != SQLITE_OK)
    return decoding.engine.failure();
  return decoding.engine.connect_table(name);
}

}  // namespace taffrail::query
