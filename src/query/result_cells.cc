#include "query/result_cells.h"

#include <sqlite3.h>

#include <set>

#include "base/text/utf8.h"
#include "query/json_text.h"
#include "query/table.h"

namespace taffrail::query {
namespace {

// Whether an expression that ends with the token `last` gives JSON.
bool ends_with_json(const Tokens& tokens, size_t last) {
  if (tokens[last - 1].is("->")) return true;
  return tokens[last].is(")") &&
         tokens[tokens.partner(last) - 1].is_any(
             {"decimal_sum", "json", "json_array", "json_object", "json_group_array",
              "json_group_object", "json_set", "json_insert", "json_replace", "json_remove",
              "json_patch", "json_quote"});
}

}  // namespace

ResultCells::ResultCells(Engine& engine, sqlite3_stmt* statement, const Tokens& tokens)
    : engine_(engine) {
  std::set<std::string> json_aliases;
  for (size_t i = 0; i < tokens.size(); ++i)
    if (const Token alias = tokens[tokens[i + 1].is("as") ? i + 2 : i + 1];
        alias.is_name() && ends_with_json(tokens, i))
      json_aliases.insert(alias.unquoted());
  for (int i = 0; i < sqlite3_column_count(statement); ++i) {
    const char* given = sqlite3_column_name(statement, i);
    const std::string& name = names_.emplace_back(given == nullptr ? "" : given);
    const char* type = sqlite3_column_decltype(statement, i);
    // A column without an alias is named by its expression.
    const Tokens expression(name);
    engine_.guard().work(16 * name.size());
    Slot& slot = slots_.emplace_back();
    slot.is_record_part = type != nullptr && type == kJsonColumnType;
    slot.is_json_expression =
        json_aliases.contains(name) || ends_with_json(expression, expression.size() - 1);
  }
  cells_.resize(slots_.size());
}

Answer<std::span<const Cell>> ResultCells::read(sqlite3_stmt* statement) {
  for (size_t i = 0; i < slots_.size(); ++i) {
    const Datum datum = datum_of(sqlite3_column_value(statement, static_cast<int>(i)));
    Slot& slot = slots_[i];
    Cell& cell = cells_[i] = {Cell::kNull, datum.bytes};
    if (datum.type == Datum::kInteger) slot.digits = std::to_string(datum.integer);
    if (datum.type == Datum::kReal) slot.digits = engine_.digits_of(datum.real);
    if (datum.type == Datum::kInteger || datum.type == Datum::kReal)
      cell = {Cell::kNumber, slot.digits};
    if (datum.type == Datum::kBlob) cell.kind = Cell::kBlob;
    if (datum.type == Datum::kText) {
      const bool may_be_json = slot.is_json_expression || datum.subtype == kJsonSubtype ||
                               (slot.is_record_part && is_json_container(datum.bytes));
      cell.kind = may_be_json && !json_mistake(datum.bytes) ? Cell::kJson
                  : is_utf8(datum.bytes)                    ? Cell::kText
                                                            : Cell::kBlob;
    }
    // The receiver of the row works on these bytes too.
    engine_.guard().work(4 * datum.bytes.size() + 64);
  }
  if (engine_.guard().failure()) return engine_.failure();
  return cells_;
}

}  // namespace taffrail::query
