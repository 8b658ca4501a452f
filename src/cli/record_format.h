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
  char what = 0;  ///< The letter behind '%'; 0: `literal`.
  Coding coding = kPlain;
  std::string literal;
};
using RecordFormat = std::vector<FormatPart>;

/// Errors: kInvalid, naming what is wrong in `text`.
Result<RecordFormat> parse_record_format(std::string_view text);

/// Appends the record as `format` has it. What is null is left out. `host` knows calendars.
void print_record(const RecordFormat& format, const client::TopicPartition& at,
                  const client::ConsumedRecord& record, const Host& host, std::string& out);

/// One object and a line end. `headers` has all of them in order, and what is no UTF-8 stands in
/// `..._base64` beside the text that can be shown of it.
std::string record_as_json(const client::TopicPartition& at, const client::ConsumedRecord& record);

/// "a=1,b=2" as headers. Errors: kInvalid.
Result<std::vector<client::Header>> parse_headers(std::string_view text);

}  // namespace taffrail::cli
