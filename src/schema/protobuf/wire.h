// Protobuf's binary encoding, without regard to any schema.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "schema/protobuf/types.h"

namespace taffrail::schema::protobuf {

/// How deep the messages of a record may be nested. Google's libraries have the same limit.
inline constexpr size_t kRecordDepthMax = 100;
/// How many fields are read from one record. A packed list counts once.
inline constexpr size_t kRecordFieldsMax = 4'000'000;

enum class Wire : uint8_t { kVarint, kFixed64, kSized, kGroup, kGroupEnd, kFixed32 };
Wire wire_of(Kind kind);

/// One occurrence of a field. The range holds its value, without tag, length and end of group.
struct Slot {
  uint32_t number = 0;
  uint32_t begin = 0;
  uint32_t end = 0;
  Wire wire = Wire::kSized;
};

/// Whether a value of `field` can be encoded as `wire`, alone or in a packed list.
bool fits(const Field& field, Wire wire);

/// Reads the fields of a message, and of the messages in it. The bytes are fewer than 4 GiB.
class WireReader {
 public:
  explicit WireReader(std::string_view bytes) : bytes_(bytes) {}

  Slot whole() const { return {.end = static_cast<uint32_t>(bytes_.size())}; }
  /// Appends the fields of the message in `range`. Errors: kCorrupt with the byte; kTooLarge.
  Result<> split(Slot range, std::vector<Slot>& out);
  /// Takes a number off the front of `range`. Returns nothing if the range ends within the number.
  std::optional<uint64_t> take(Slot& range, Wire wire) const;
  /// The number in a slot that split() has found.
  uint64_t bits(Slot slot) const { return take(slot, slot.wire).value_or(0); }
  std::string_view text(Slot slot) const {
    return bytes_.substr(slot.begin, slot.end - slot.begin);
  }

 private:
  Result<Slot> take_field(Slot& range, size_t depth);

  std::string_view bytes_;
  size_t fields_read_ = 0;
};

void append_number(std::string& out, Wire wire, uint64_t bits);
void append_tag(std::string& out, uint32_t number, Wire wire);
void append_sized(std::string& out, uint32_t number, std::string_view bytes);
/// Begins a group, or a value whose length is not known yet. Pass the result to end_nested().
size_t begin_nested(std::string& out, const Field& field);
void end_nested(std::string& out, const Field& field, size_t begin);

}  // namespace taffrail::schema::protobuf
