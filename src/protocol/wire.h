// Where bytes go to and come from while a message is walked. The only file that knows how Kafka's
// primitive types look on the wire; walks.h knows how structs are made of them.
//
// Some walks inline all that they call (walks::kIsInlined), so rare steps are marked noinline.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/ids.h"
#include "base/result.h"
#include "base/varint.h"
#include "protocol/codec.h"
#include "protocol/limits.h"

namespace taffrail::protocol {

/// Strings are limited to this in both forms.
inline constexpr size_t kMaxString = INT16_MAX;

/// Collects bytes, or only counts them. Keeps the first error and goes on: the caller asks at the
/// end.
class Output {
 public:
  enum class Mode : uint8_t { kWrite, kCount };
  explicit Output(Mode mode = Mode::kWrite) : counting_(mode == Mode::kCount) {}

  /// `pause` outlives this.
  void pause_with(const Pause& pause) { pause_ = pause ? &pause : nullptr; }
  /// Notes that a struct is complete.
  void end_struct() {
    if (pause_ != nullptr && ++structs_ % kStructsPerTurn == 0) pause();
  }

  void u8(uint8_t v) { integer(v); }
  template <class T>
  void integer(T v) {
    if (staged_ > kStageBytes - sizeof(T)) [[unlikely]]
      spill();
    const T swapped = std::byteswap(v);
    std::memcpy(stage_.data() + std::exchange(staged_, staged_ + sizeof(T)), &swapped, sizeof(T));
  }
  void uvarint(uint64_t v) { write_uvarint(*this, v); }
  void raw(ByteView bytes);
  void uuid(const Uuid& id);
  void string(std::string_view text, bool compact);
  void null_string(bool compact);
  /// Length of bytes or records: uvarint n + 1, or int32.
  void length(size_t size, bool compact);
  void null_length(bool compact);
  void bytes(ByteView bytes, bool compact);
  void records(const Records& records, bool compact);

  [[gnu::noinline]] void fail(Errc code, std::string message);
  /// A field is null where the version has no null.
  [[gnu::noinline]] void fail_null(const char* name);
  /// A field is set that the version lacks.
  [[gnu::noinline]] void fail_absent(const char* name, int16_t version);
  const std::optional<Error>& error() const { return error_; }
  size_t size() const { return size_ + staged_; }
  bool counting() const { return counting_; }
  /// What was written. With `framed`, the first four bytes become the length of what follows them.
  Chain take(bool framed = false);
  AnswerBytes&& take_bytes(bool framed);

 private:
  static constexpr size_t kStructsPerTurn = 4096;
  static constexpr size_t kStageBytes = 512;
  [[gnu::noinline]] void pause();
  [[gnu::noinline]] void splice(const Slice& piece);
  [[gnu::noinline]] void spill();
  [[gnu::noinline]] void flush();
  [[gnu::noinline]] void fail_string(size_t size);
  [[gnu::noinline]] void fail_length(size_t size);

  // The output is `done_`, then `buffer_`, then `stage_`. A short message never needs `buffer_`.
  AnswerBytes done_;
  ByteWriter buffer_;
  std::array<uint8_t, kStageBytes> stage_;
  size_t staged_ = 0;
  size_t size_ = 0;  ///< Without the staged bytes.
  bool counting_;
  const Pause* pause_ = nullptr;
  size_t structs_ = 0;
  std::optional<Error> error_;
};

/// It replaces kDecodeBudgetFloor for responses. A partition without records takes ten times its
/// bytes in a ShareFetch response, which may name all 20,000 partitions of a session.
inline constexpr size_t kResponseBudgetFloor = 16 << 20;

/// Reads a frame that cannot be trusted. After the first failure everything reads as zero or empty;
/// each walk that it fails in adds its component of the path on the way out.
class Input {
 public:
  explicit Input(const Slice& frame, Origin origin = Origin::kNew);
  /// Applies the limits of a request, and counts its items into `items`, which outlives this.
  void limit_as_request(ItemCount& items) { items_ = &items; }
  /// Raises the budget's floor to kResponseBudgetFloor. Call before anything is read.
  void limit_as_response();

  template <class T>
  T integer() {
    if (end_ - position_ < sizeof(T)) {
      ended_early(sizeof(T));
      return 0;
    }
    std::make_unsigned_t<T> u;
    std::memcpy(&u, frame_.data() + position_, sizeof(T));
    position_ += sizeof(T);
    if constexpr (sizeof(T) == 2) u = __builtin_bswap16(u);
    if constexpr (sizeof(T) == 4) u = __builtin_bswap32(u);
    if constexpr (sizeof(T) == 8) u = __builtin_bswap64(u);
    return static_cast<T>(u);
  }
  uint32_t uvarint();
  Uuid uuid();
  /// Returns -1 for null, otherwise a length that fits the remaining bytes.
  int64_t string_length(bool compact);
  int64_t length(bool compact);
  /// -1 for null, else a count of elements that may be there if each takes one byte.
  int64_t count(bool compact);
  /// Whether so many elements of at least `min_size` bytes may be there; fails if not.
  bool may_hold(int64_t count, size_t min_size);
  std::string_view text(size_t size);
  Slice slice(size_t size);

  /// Books memory about to be set aside; false, and failed, past the budget.
  bool charge(size_t bytes);
  /// Each counts towards a limit of requests. Past it the input fails, and the result is false.
  bool add_items(size_t count);
  bool add_text(size_t size) { return add(text_, size, kRequestTextMax, "bytes of strings"); }
  bool add_blob(size_t size) { return add(blobs_, size, kRequestBlobsMax, "bytes of opaque data"); }
  /// Ends the input after `size` more bytes and returns the end so far, for restore_end().
  size_t narrow(size_t size);
  void restore_end(size_t end) { end_ = end; }

  size_t left() const { return failed() ? 0 : end_ - position_; }
  bool failed() const { return error_.has_value(); }
  [[gnu::noinline]] void fail(std::string what, Errc code = Errc::kCorrupt);
  [[gnu::noinline]] void fail_null();
  [[gnu::noinline]] void in_field(const char* name);
  [[gnu::noinline]] void in_element(size_t index);
  /// With the path in front of the message.
  [[gnu::noinline]] Error error() const;

 private:
  [[gnu::noinline]] void ended_early(size_t wanted);
  [[gnu::noinline]] uint32_t long_uvarint(uint8_t first);
  [[gnu::noinline]] void fail_string(int64_t size);
  [[gnu::noinline]] void fail_count(int64_t count);
  [[gnu::noinline]] void fail_budget();
  [[gnu::noinline]] void fail_limit(size_t most, const char* what);
  bool add(size_t& sum, size_t more, size_t most, const char* what);

  const Slice& frame_;
  size_t position_ = 0;
  size_t end_;
  size_t budget_;
  ItemCount* items_ = nullptr;  ///< Null unless this is a request.
  size_t text_ = 0;
  size_t blobs_ = 0;
  std::optional<Error> error_;
  std::string path_;
};

/// Writes JSON text, and collects unknown tags beside it.
class Printer {
 public:
  void begin(char bracket);
  void end(char bracket);
  /// Kafka's spelling of one of our field names: "topic_id" is "topicId".
  void key(std::string_view snake, std::string_view suffix = {});
  /// Before each element of an array.
  void element() { comma(); }
  void null() { out_ += "null"; }
  void boolean(bool v) { out_ += v ? "true" : "false"; }
  void number(int64_t v);
  void number(double v);
  void text(std::string_view v);
  void base64(ByteView bytes);
  void uuid(const Uuid& id);
  void hex(ByteView bytes);

  /// The path of the struct being printed; push returns what to restore.
  size_t push_field(std::string_view snake);
  size_t push_element(size_t index);
  void pop(size_t size) { path_.resize(size); }
  void unknown(const UnknownTags& tags);
  Printed take();

 private:
  void comma();
  void add_name(std::string& to, std::string_view snake);
  std::string out_;
  std::string path_;
  std::vector<Printed::Unknown> unknown_;
  bool first_ = true;
};

/// Small random values for generate().
std::string random_text(Random& random);
Slice random_slice(Random& random);
UnknownTags random_tags(Random& random);

}  // namespace taffrail::protocol
