#include "protocol/wire.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/base64.h"
#include "base/check.h"
#include "base/text/strings.h"
#include "base/text/utf8.h"

namespace taffrail::protocol {

// Output.

void Output::raw(ByteView bytes) {
  if (bytes.size() <= kStageBytes - staged_) {
    std::ranges::copy(bytes, stage_.data() + std::exchange(staged_, staged_ + bytes.size()));
    return;
  }
  spill();
  size_ += bytes.size();
  if (!counting_) buffer_.bytes(bytes);
}

void Output::spill() {
  if (!counting_) buffer_.bytes({stage_.data(), staged_});
  size_ += std::exchange(staged_, 0);
}

void Output::uuid(const Uuid& id) {
  integer(id.high);
  integer(id.low);
}

void Output::string(std::string_view text, bool compact) {
  if (text.size() > kMaxString) return fail_string(text.size());
  if (compact) {
    uvarint(text.size() + 1);
  } else {
    integer(static_cast<int16_t>(text.size()));
  }
  raw(as_bytes(text));
}

void Output::null_string(bool compact) {
  if (compact) return u8(0);
  integer(int16_t{-1});
}

void Output::length(size_t size, bool compact) {
  if (size > INT32_MAX - 1) return fail_length(size);
  if (compact) return uvarint(size + 1);
  integer(static_cast<int32_t>(size));
}

void Output::null_length(bool compact) {
  if (compact) return u8(0);
  integer(int32_t{-1});
}

void Output::bytes(ByteView bytes, bool compact) {
  length(bytes.size(), compact);
  raw(bytes);
}

void Output::records(const Records& records, bool compact) {
  length(records.size_bytes(), compact);
  records.for_each([&](const Slice& piece) { splice(piece); });
  for (const FileRange& range : records.ranges()) {
    size_ += range.size;
    if (counting_) continue;
    flush();
    done_.ranges.push_back({done_.chain.size(), range});
  }
}

void Output::splice(const Slice& piece) {
  if (counting_ || piece.size() < kSpliceFromBytes) return raw(piece);
  // The response's own bytes precede and follow the records.
  done_.chain.reserve(4);
  flush();
  size_ += piece.size();
  done_.chain.push_back(piece);
}

// Flushing keeps the buffer small, which would otherwise be copied whole in one turn.
void Output::pause() {
  flush();
  (*pause_)();
}

void Output::flush() {
  if (counting_ || buffer_.size() + staged_ == 0) return;
  done_.chain.push_back(Slice::make(buffer_.size() + staged_, [&](MutableBytes to) {
    std::copy_n(stage_.data(), staged_, std::ranges::copy(buffer_.view(), to.data()).out);
  }));
  size_ += std::exchange(staged_, 0);
  buffer_.clear();
}

void Output::fail(Errc code, std::string message) {
  if (!error_) error_ = Error{code, std::move(message)};
}

void Output::fail_string(size_t size) {
  fail(Errc::kTooLarge,
       fmt::format("a string has {} bytes, but the limit is {}", size, kMaxString));
}

void Output::fail_length(size_t size) {
  fail(Errc::kTooLarge, fmt::format("the length {} is too large for the protocol", size));
}

void Output::fail_null(const char* name) {
  fail(Errc::kInvalid, fmt::format("{} must not be null in this version", name));
}

void Output::fail_absent(const char* name, int16_t version) {
  fail(Errc::kUnsupported,
       fmt::format("{} is set, but version {} does not have this field", name, version));
}

Chain Output::take(bool framed) {
  AnswerBytes&& bytes = take_bytes(framed);
  return {
      {std::make_move_iterator(bytes.chain.begin()), std::make_move_iterator(bytes.chain.end())},
      size(),
      std::move(bytes.ranges)};
}

AnswerBytes&& Output::take_bytes(bool framed) {
  flush();
  if (framed) {
    // The first piece is not shared yet, because it never holds records.
    CHECK(!done_.chain.empty() && done_.chain[0].size() >= 4);
    const uint32_t length = __builtin_bswap32(static_cast<uint32_t>(size_ - 4));
    std::memcpy(done_.chain[0].mutable_view().data(), &length, 4);
  }
  return std::move(done_);
}

// Input.

Input::Input(const Slice& frame, Origin origin)
    : frame_(frame),
      end_(frame.size()),
      budget_(origin == Origin::kStored ? SIZE_MAX
                                        : frame.size() * kDecodeBudgetFactor + kDecodeBudgetFloor) {
}

void Input::limit_as_response() {
  budget_ = std::max(budget_, frame_.size() * kDecodeBudgetFactor + kResponseBudgetFloor);
}

uint32_t Input::uvarint() {
  const auto first = integer<uint8_t>();
  return first < 0x80 ? first : long_uvarint(first);
}

uint32_t Input::long_uvarint(uint8_t first) {
  uint32_t v = first & 0x7f;
  for (int i = 1; i < 5; ++i) {
    const auto b = integer<uint8_t>();
    v |= static_cast<uint32_t>(b & 0x7f) << (7 * i);
    if (b < 0x80) return v;
  }
  fail("a varint is longer than 5 bytes");
  return 0;
}

Uuid Input::uuid() {
  const auto high = integer<uint64_t>();
  const auto low = integer<uint64_t>();
  return {high, low};
}

int64_t Input::string_length(bool compact) {
  const int64_t size = compact ? int64_t{uvarint()} - 1 : integer<int16_t>();
  if (failed()) return 0;
  if (size > static_cast<int64_t>(kMaxString)) {
    fail_string(size);
    return 0;
  }
  if (size > static_cast<int64_t>(left())) ended_early(static_cast<size_t>(size));
  return failed() ? 0 : std::max<int64_t>(size, -1);
}

int64_t Input::length(bool compact) {
  const int64_t size = compact ? int64_t{uvarint()} - 1 : integer<int32_t>();
  if (!failed() && size > static_cast<int64_t>(left())) ended_early(static_cast<size_t>(size));
  return failed() ? 0 : std::max<int64_t>(size, -1);
}

int64_t Input::count(bool compact) {
  const int64_t count = compact ? int64_t{uvarint()} - 1 : integer<int32_t>();
  return failed() || !may_hold(count, 1) ? 0 : std::max<int64_t>(count, -1);
}

bool Input::may_hold(int64_t count, size_t min_size) {
  if (count <= static_cast<int64_t>(left() / std::max<size_t>(min_size, 1))) return true;
  fail_count(count);
  return false;
}

std::string_view Input::text(size_t size) {
  if (left() < size) {
    ended_early(size);
    return {};
  }
  const auto view = as_text(frame_.view().subspan(position_, size));
  position_ += size;
  return view;
}

Slice Input::slice(size_t size) {
  if (left() < size) {
    ended_early(size);
    return {};
  }
  Slice piece = frame_.sub(position_, size);
  position_ += size;
  return piece;
}

bool Input::charge(size_t bytes) {
  if (failed()) return false;
  if (bytes > budget_) {
    fail_budget();
    return false;
  }
  budget_ -= bytes;
  return true;
}

bool Input::add(size_t& sum, size_t more, size_t most, const char* what) {
  if (items_ == nullptr) return true;
  sum += more;
  if (sum <= most) return true;
  fail_limit(most, what);
  return false;
}

bool Input::add_items(size_t count) {
  return items_ == nullptr || add(items_->seen, count, items_->most, "items");
}

size_t Input::narrow(size_t size) {
  const size_t end = end_;
  if (left() < size) {
    ended_early(size);
  } else {
    end_ = position_ + size;
  }
  return end;
}

void Input::fail(std::string what, Errc code) {
  if (!error_) error_ = Error{code, fmt::format("{} (at byte {})", what, position_)};
}

void Input::fail_string(int64_t size) {
  fail(fmt::format("the message declares a string of {} bytes, but the limit is {}", size,
                   kMaxString));
}

void Input::fail_count(int64_t count) {
  fail(fmt::format("the message declares {} elements, but only {} bytes remain", count, left()));
}

void Input::fail_budget() {
  fail(fmt::format("the message has {} bytes, and would need more than {} times as much memory",
                   frame_.size(), kDecodeBudgetFactor),
       Errc::kTooLarge);
}

void Input::fail_limit(size_t most, const char* what) {
  fail(fmt::format("more than {} {} in one request", most, what), Errc::kTooLarge);
}

void Input::ended_early(size_t wanted) {
  fail(fmt::format("the field needs {} bytes, but only {} remain", wanted, left()));
}

void Input::fail_null() { fail("is null"); }

void Input::in_field(const char* name) {
  const bool joined = path_.empty() || path_.front() == '[';
  path_.insert(0, joined ? std::string(name) : std::string(name) + ".");
}

void Input::in_element(size_t index) {
  const bool joined = path_.empty() || path_.front() == '[';
  path_.insert(0, fmt::format("[{}]{}", index, joined ? "" : "."));
}

Error Input::error() const {
  CHECK(failed());
  if (path_.empty()) return *error_;
  return {error_->code, fmt::format("{}: {}", path_, error_->message)};
}

// Printer.

void Printer::comma() {
  if (!first_) out_ += ',';
  first_ = false;
}

void Printer::begin(char bracket) {
  out_ += bracket;
  first_ = true;
}

void Printer::end(char bracket) {
  out_ += bracket;
  first_ = false;
}

void Printer::add_name(std::string& to, std::string_view snake) {
  bool raise = false;
  for (const char c : snake) {
    if (c == '_') {
      raise = true;
      continue;
    }
    to += raise ? upper_case(c) : c;
    raise = false;
  }
}

void Printer::key(std::string_view snake, std::string_view suffix) {
  comma();
  out_ += '"';
  add_name(out_, snake);
  out_ += suffix;
  out_ += "\":";
}

void Printer::number(int64_t v) { out_ += fmt::format("{}", v); }
void Printer::number(double v) { out_ += fmt::format("{}", v); }

void Printer::text(std::string_view v) {
  out_ += '"';
  while (!v.empty()) {
    const size_t size = character_size(v);
    const char c = v[0];
    if (size == 0) {
      out_ += "\xef\xbf\xbd";  // U+FFFD: strings are a client's bytes and may be anything.
    } else if (c == '"' || c == '\\') {
      out_ += '\\';
      out_ += c;
    } else if (size == 1 && static_cast<uint8_t>(c) < 0x20) {
      out_ += fmt::format("\\u{:04x}", static_cast<unsigned>(c));
    } else {
      out_ += v.substr(0, size);
    }
    v.remove_prefix(std::max<size_t>(size, 1));
  }
  out_ += '"';
}

void Printer::base64(ByteView bytes) { out_ += '"' + to_base64(as_text(bytes)) + '"'; }
void Printer::uuid(const Uuid& id) { out_ += '"' + id.text() + '"'; }
void Printer::hex(ByteView bytes) { out_ += '"' + to_hex(bytes) + '"'; }

size_t Printer::push_field(std::string_view snake) {
  const size_t size = path_.size();
  if (!path_.empty()) path_ += '.';
  add_name(path_, snake);
  return size;
}

size_t Printer::push_element(size_t index) {
  const size_t size = path_.size();
  path_ += fmt::format("[{}]", index);
  return size;
}

void Printer::unknown(const UnknownTags& tags) {
  if (!tags.empty()) unknown_.push_back({path_, {tags.all().begin(), tags.all().end()}});
}

Printed Printer::take() { return {std::move(out_), std::move(unknown_)}; }

// Random values, and the Chain.

std::string random_text(Random& random) {
  std::string text(random.below(random.chance(1, 20) ? 300 : 12), '\0');
  for (char& c : text) c = static_cast<char>(random.between(' ', '~'));
  return text;
}

Slice random_slice(Random& random) {
  const size_t size = random.below(random.chance(1, 10) ? 3 * kSpliceFromBytes : 20);
  return Slice::make(size, [&](MutableBytes to) {
    for (uint8_t& b : to) b = static_cast<uint8_t>(random.next());
  });
}

UnknownTags random_tags(Random& random) {
  UnknownTags tags;
  if (!random.chance(1, 4)) return tags;
  // Numbers that neither Kafka's messages nor their extensions use.
  auto number = static_cast<uint32_t>(11'000 + random.below(1 << 20));
  for (uint64_t left = random.below(3); left > 0; --left) {
    tags.add(number, random_text(random));
    number += static_cast<uint32_t>(1 + random.below(100));
  }
  return tags;
}

Slice Chain::flat() const {
  if (pieces.size() == 1) return pieces[0];
  return Slice::make(size_bytes, [&](MutableBytes to) {
    for (const Slice& piece : pieces) {
      std::memcpy(to.data(), piece.data(), piece.size());
      to = to.subspan(piece.size());
    }
  });
}

}  // namespace taffrail::protocol
