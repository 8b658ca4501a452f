// How records look as text: `-f '%k %v\n'` of consume and produce, and their JSON.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "client/record.h"
#include "runtime/host.h"

namespace taffrail::cli {

/// For the help of -f.
inline constexpr std::string_view kFormatWords =
    "%k key, %v value, %h headers, %t topic, %p partition, %o offset, %d time (ms since 1970), %K "
    "key size, %V value size; %v{hex} and %v{base64} encode bytes, %d{iso} prints a date; \\n, "
    "\\t, %%";

struct FormatPart {
  enum Coding : uint8_t { kPlain, kHex, kBase64, kIso };
  char what = 0;  ///< The letter after '%'; 0: `literal`.
  Coding coding = kPlain;
  std::string literal;
};
using RecordFormat = std::vector<FormatPart>;

/// A key or a value as one line of JSON.
struct Decoded {
  int32_t schema_id = 0;
  std::string json;
  std::string schema_guid = {};  ///< Set instead of the id if a header names the schema so.
};
/// The parts of a record that were decoded by their schemas.
struct DecodedRecord {
  std::optional<Decoded> key;
  std::optional<Decoded> value;
};

/// Errors: kInvalid, naming what is wrong in `text`.
Result<RecordFormat> parse_record_format(std::string_view text);

/// Appends the record in `format`. Null fields are empty. `host` formats dates. `decoded` stands
/// for a plain %k and %v; sizes, hex and base64 are those of the bytes. `is_for_terminal` escapes
/// the control characters of fields.
void print_record(const RecordFormat& format, const client::TopicPartition& at,
                  const client::ConsumedRecord& record, const DecodedRecord& decoded,
                  const Host& host, bool is_for_terminal, std::string& out);

/// One object and a line end. `headers` lists all headers in order. Bytes that are not UTF-8 are
/// also given in a field `..._base64`. A decoded key or value is JSON itself, beside a field
/// `..._schema_id`.
std::string record_as_json(const client::TopicPartition& at, const client::ConsumedRecord& record,
                           const DecodedRecord& decoded);

/// "a=1,b=2" as headers. Errors: kInvalid.
Result<std::vector<client::Header>> parse_headers(std::string_view text);

}  // namespace taffrail::cli
