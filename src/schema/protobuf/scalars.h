// Numbers, booleans, enums and times, between their bits on the wire and their forms in JSON.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "json/json.h"
#include "schema/protobuf/types.h"

namespace taffrail::schema::protobuf {

/// The value that a reader takes from `bits`. Signed kinds are extended to 64 bits, and
/// floating-point kinds keep their bits.
uint64_t scalar_value(Kind kind, uint64_t bits);
bool is_signed(Kind kind);

/// `field` is neither a text nor a message. For queries, a 64-bit integer is a number instead of a
/// string, and a whole float or double is still written as a fraction.
void append_scalar(std::string& out, const Field& field, uint64_t bits,
                   bool is_for_queries = false);
/// Numbers may be given as strings. Errors: kInvalid, also for a value that does not fit.
Result<uint64_t> scalar_bits(const Field& field, const json::Value& value);

/// The fields of a Timestamp or a Duration.
struct Seconds {
  int64_t seconds = 0;
  int32_t nanos = 0;
};
/// These return nothing for a value outside the type's range, or a text in another form.
std::optional<std::string> timestamp_text(Seconds time);
std::optional<std::string> duration_text(Seconds time);
std::optional<Seconds> parse_timestamp(std::string_view text);
std::optional<Seconds> parse_duration(std::string_view text);

}  // namespace taffrail::schema::protobuf
