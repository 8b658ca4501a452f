// A record as a row: its columns, which query.h describes. A key or a value is decoded when a
// column needs it, and only once.
#pragma once

#include <map>

#include "client/record.h"
#include "query/connect_json.h"
#include "query/database.h"
#include "query/engine.h"
#include "query/json_text.h"

namespace taffrail::query {

/// The columns of a key and of a value alternate.
enum Column : uint8_t {
  kPartitionColumn,
  kOffsetColumn,
  kTimestampColumn,
  kKeyColumn,
  kValueColumn,
  kHeadersColumn,
  kRawKeyColumn,
  kKeyFormatColumn = kRawKeyColumn + 2,
  kKeyErrorColumn = kKeyFormatColumn + 2,
  kKeyJsonColumn = kKeyErrorColumn + 2,
  kKeySchemaIdColumn = kKeyJsonColumn + 2,
  kKeyTypeColumn = kKeySchemaIdColumn + 2,
  /// The twins of key, value, key_json and value_json that keep their labels (carrying.h).
  kLabelledKeyColumn = kKeyTypeColumn + 2,
  kLabelledKeyJsonColumn = kLabelledKeyColumn + 2,
  kColumnCount = kLabelledKeyJsonColumn + 2,
};
inline constexpr std::string_view kColumnNames[kColumnCount] = {
    "partition",       "offset",      "timestamp",  "key",        "value",
    "headers",         "raw_key",     "raw_value",  "key_format", "value_format",
    "key_error",       "value_error", "key_json",   "value_json", "key_schema_id",
    "value_schema_id", "key_type",    "value_type", "^key",       "^value",
    "^key_json",       "^value_json"};

/// A further column that stands for an expression such as `value->>'customer'` (fields.h).
struct Field {
  Column source = kValueColumn;
  JsonPath path;
  bool operator==(const Field&) const = default;
};

class Row;

/// What the rows of a query share.
class Decoding {
 public:
  Decoding(Engine& engine, SchemaLookup lookup);

  /// Errors: kNotFound if the record is to count as undecoded. Any other has stopped the query.
  Result<const schema::Schema*> schema_with(const SchemaName& name);

  Engine& engine;
  Progress progress;
  /// Why the latest undecoded record counts as such.
  std::string undecoded;
  /// The row that was last given a record; null once it is destroyed.
  Row* current_row = nullptr;
  /// Whether a key whose schema is a number is given as text (comparisons.h), and may be sorted.
  bool has_text_keys = false;
  bool sorts_keys = false;

 private:
  friend class Row;
  SchemaLookup lookup_;
  ConnectJson connect_;
  std::map<SchemaName, Result<schema::SchemaPtr>> schemas_;
  size_t misses_ = 0;
  Instant forget_at_;
  /// The row that last gave SQLite a text that is not JSON.
  Row* text_row_ = nullptr;
};

class Row {
 public:
  /// `topic` is for messages. Both arguments outlive the row.
  Row(Decoding& decoding, std::string_view topic);
  ~Row();

  /// `record` must stay until the next call.
  void reset(int32_t partition, const client::ConsumedRecord& record);
  int32_t partition() const { return partition_; }
  Offset offset() const { return record_->offset; }

  // A result is valid until the next call. After an error, the guard has stopped the query.
  Datum column(int index);
  Datum field(const Field& field);
  /// Whether the key or the value has been decoded from Avro or Protobuf, and then its type.
  std::optional<std::string_view> binary_type(Side side) const;

 private:
  friend class Decoding;
  /// A key or a value.
  struct Part {
    bool is_known = false;
    Datum datum;  ///< With labels.
    bool has_schema = false;
    bool has_labels = false;
    std::string_view format;
    int32_t schema_id = 0;
    std::string error;
    std::string decoded;
    std::string unquoted;
    std::string type;
    std::string for_sql;  ///< `decoded` without labels; empty until it is needed.
  };

  const std::optional<std::string>& bytes_of(bool is_value) const;
  Part& part(bool is_value);
  void decode(Part& part, const Framed& framed);
  bool decode_connect(Part& part, std::string_view bytes);
  void count_decoding(Part& part);
  std::string_view json_for_sql(Part& part);
  Datum labelled_content(bool is_value);
  Datum content(bool is_value);
  Datum headers();
  void count_undecoded(bool is_value);
  void forget_text();

  Decoding& decoding_;
  std::string_view topic_;
  int32_t partition_ = 0;
  const client::ConsumedRecord* record_ = nullptr;
  Part parts_[2];
  bool text_is_value_ = false;
  std::string headers_;
  bool is_counted_ = false;
  Charge charge_;
};

}  // namespace taffrail::query
