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

/// Errors: kInvalid, naming what is wrong in `text`.
Result<RecordFormat> parse_record_format(std::string_view text);

/// Appends the record in `format`. Null fields are empty. `host` formats dates.
void print_record(const RecordFormat& format, const client::TopicPartition& at,
                  const client::ConsumedRecord& record, const Host& host, std::string& out);

/// One object and a line end. `headers` lists all headers in order. Bytes that are not UTF-8 are
/// also given in a field `..._base64`.
std::string record_as_json(const client::TopicPartition& at, const client::ConsumedRecord& record);

/// "a=1,b=2" as headers. Errors: kInvalid.
Result<std::vector<client::Header>> parse_headers(std::string_view text);

}  // namespace taffrail::cli
