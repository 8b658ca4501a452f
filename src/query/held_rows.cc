#include "query/held_rows.h"

#include <sqlite3.h>

#include <algorithm>
#include <bit>
#include <charconv>
#include <cstring>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "query/functions.h"

namespace taffrail::query {
namespace {

constexpr size_t kHeldBlockBytes = 64_KiB;
/// Fixed, so that a simulated run is the same with every standard library.
constexpr size_t kHeldEntryBytes = 32;
/// SQLite converts a real to text with 15 digits.
constexpr int64_t kExactInText = 1'000'000'000'000'000;

uint64_t hash_folded(uint64_t hash, std::string_view text) {
  for (const char c : text) {
    // NOCASE compares no further.
    if (c == '\0') break;
    hash = (hash ^ static_cast<uint8_t>(lower_case(c))) * 0x100000001b3;
  }
  return mix64(hash, 0);
}

uint64_t hash_real(uint64_t hash, Real number) {
  char digits[40];
  sqlite3_snprintf(sizeof digits, digits, "%.15g", number == 0 ? Real(0) : number);
  return hash_folded(hash, digits);
}

uint64_t hash_integer(uint64_t hash, int64_t number) {
  if (number <= -kExactInText || number >= kExactInText)
    return hash_real(hash, static_cast<Real>(number));
  char digits[24];
  return hash_folded(hash, {digits, std::to_chars(digits, digits + sizeof digits, number).ptr});
}

}  // namespace

std::optional<uint64_t> loose_hash(Engine& engine, uint64_t hash, const Datum& datum) {
  if (datum.type == Datum::kNull) return std::nullopt;
  if (datum.type == Datum::kInteger) return hash_integer(hash, datum.integer);
  if (datum.type == Datum::kReal) return hash_real(hash, datum.real);
  engine.guard().work(datum.bytes.size());
  if (datum.type == Datum::kBlob) {
    for (const char c : datum.bytes) hash = (hash ^ static_cast<uint8_t>(c)) * 0x100000001b3;
    return mix64(hash, 1);
  }
  constexpr std::string_view kSpaces = " \t\n\v\f\r";
  std::string_view text = datum.bytes.substr(0, datum.bytes.find_last_not_of(kSpaces) + 1);
  text.remove_prefix(std::min(text.find_first_not_of(kSpaces), text.size()));
  if (const std::optional<bool> truth = truth_in_text(text))
    return hash_integer(hash, *truth ? 1 : 0);
  if (text.size() >= 5 && is_digit(text[0]) && (text[2] == ':' || text[4] == '-'))
    if (const Datum time = time_in_text(engine, text); time.is_number())
      return loose_hash(engine, hash, time);
  if (text.empty() || text.find_first_not_of("0123456789+-.eE") != std::string_view::npos)
    return hash_folded(hash, text);
  if (const std::optional<int64_t> number = parse_number(text)) return hash_integer(hash, *number);
  // Many names of versions and parts also consist of these characters.
  for (size_t i = 1; i < text.size(); ++i)
    if ((text[i] == '-' || text[i] == '+') && lower_case(text[i - 1]) != 'e')
      return hash_folded(hash, text);
  if (std::ranges::count(text, '.') > 1) return hash_folded(hash, text);
  return hash_real(hash, engine.real_of(text));
}

// A cell is its type, its subtype, and a word: the number, or the length of the bytes that follow.
void HeldRows::append(const Datum& datum) {
  const uint64_t word = datum.type == Datum::kInteger ? static_cast<uint64_t>(datum.integer)
                        : datum.type == Datum::kReal  ? std::bit_cast<uint64_t>(datum.real)
                                                      : datum.bytes.size();
  pending_ += static_cast<char>(datum.type);
  pending_ += static_cast<char>(datum.subtype == kJsonSubtype ? kJsonSubtype : 0);
  pending_.append(reinterpret_cast<const char*>(&word), sizeof word).append(datum.bytes);
}

Datum HeldRows::cell(uint32_t row, int index) const {
  for (const char* at = rows_[row].cells;; --index) {
    Datum datum{static_cast<Datum::Type>(at[0]), static_cast<uint8_t>(at[1])};
    uint64_t word = 0;
    std::memcpy(&word, at + 2, sizeof word);
    at += 2 + sizeof word;
    if (datum.type == Datum::kInteger)
      datum.integer = static_cast<int64_t>(word);
    else if (datum.type == Datum::kReal)
      datum.real = std::bit_cast<Real>(word);
    else
      datum.bytes = {at, word};
    if (index == 0) return datum;
    at += datum.bytes.size();
  }
}

bool HeldRows::finish_row(int64_t row_id, uint64_t hash) {
  if (blocks_.empty() || blocks_.back().size() + pending_.size() > kHeldBlockBytes) {
    const size_t size = std::max(kHeldBlockBytes, pending_.size());
    if (!charge_.add(size)) return false;
    blocks_.emplace_back().reserve(size);
  }
  if (rows_.size() == kNone) return guard_.stop({Errc::kTooLarge, "a join has too many rows"});
  std::string& block = blocks_.back();
  rows_.push_back({block.data() + block.size(), row_id, static_cast<uint32_t>(hash), kNone});
  block += pending_;
  const size_t size = pending_.size() + kHeldEntryBytes;
  pending_.clear();
  return charge_.add(kHeldEntryBytes) && guard_.work(size);
}

bool HeldRows::build_index() {
  buckets_.assign(std::bit_ceil(rows_.size() + 1), kNone);
  for (size_t i = rows_.size(); i-- > 0;) {
    uint32_t& bucket = buckets_[rows_[i].hash & (buckets_.size() - 1)];
    rows_[i].next = std::exchange(bucket, static_cast<uint32_t>(i));
    if (!guard_.work(kHeldEntryBytes)) return false;
  }
  return true;
}

uint32_t HeldRows::matching_from(uint32_t row, uint32_t hash) const {
  while (row != kNone && rows_[row].hash != hash) row = rows_[row].next;
  return row;
}

uint32_t HeldRows::first_with(uint64_t hash) const {
  const auto low = static_cast<uint32_t>(hash);
  return matching_from(buckets_[low & (buckets_.size() - 1)], low);
}

uint32_t HeldRows::next_after(uint32_t row) const {
  return matching_from(rows_[row].next, rows_[row].hash);
}

}  // namespace taffrail::query
