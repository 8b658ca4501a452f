#include "query/result_cells.h"

#include <sqlite3.h>

#include "base/text/utf8.h"
#include "query/json_text.h"
#include "query/table.h"

namespace taffrail::query {

ResultCells::ResultCells(Engine& engine, sqlite3_stmt* statement, std::span<const Type> types)
    : engine_(engine) {
  const bool has_types = std::ssize(types) == sqlite3_column_count(statement);
  for (int i = 0; i < sqlite3_column_count(statement); ++i) {
    const char* given = sqlite3_column_name(statement, i);
    const std::string& name = names_.emplace_back(given == nullptr ? "" : given);
    const char* type = sqlite3_column_decltype(statement, i);
    engine_.guard().work(16 * name.size());
    Slot& slot = slots_.emplace_back();
    slot.is_record_part = type != nullptr && type == kJsonColumnType;
    slot.is_json_expression = has_types && types[slots_.size() - 1] == Type::kJson;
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
