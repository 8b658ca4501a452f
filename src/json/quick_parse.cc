#include "json/quick_parse.h"

#include <algorithm>

#include "base/text/numbers.h"
#include "base/text/utf8.h"

namespace taffrail::json {
namespace {

// It does not recurse, and builds each value in its final place.
class QuickParser {
 public:
  QuickParser(std::string_view text, const Limits& limits)
      : at_(text.data()), end_(text.data() + text.size()), limits_(limits) {}

  bool read(Value& root) {
    Value* place = &root;
    for (size_t count = 1; place != nullptr && count <= limits_.values_max; ++count) {
      skip_spaces();
      const bool is_object = take('{');
      if (is_object || take('[')) {
        if (depth_ >= limits_.depth_max) return false;
        *place = is_object ? Value(Object()) : Value(Array());
        skip_spaces();
        if (!take(is_object ? '}' : ']')) {
          open(*place);
          place = next_place();
          continue;
        }
      } else if (!read_scalar(*place)) {
        return false;
      }
      for (skip_spaces(); depth_ > 0 && !take(','); skip_spaces())
        if (!close()) return false;
      if (depth_ == 0) return at_ == end_;
      place = next_place();
    }
    return false;
  }

 private:
  struct Level {
    Value* container = nullptr;  ///< Only the innermost container grows, so none of them moves.
    size_t last_size = 0;        ///< Neighbours tend to be alike, so this much is reserved.
  };

  bool take(char wanted) {
    if (at_ == end_ || *at_ != wanted) return false;
    ++at_;
    return true;
  }
  bool take(std::string_view word) {
    if (!std::string_view(at_, end_).starts_with(word)) return false;
    at_ += word.size();
    return true;
  }
  void skip_spaces() {
    while (at_ != end_ && (*at_ == ' ' || *at_ == '\n' || *at_ == '\r' || *at_ == '\t')) ++at_;
  }
  size_t take_digits() {
    const char* first = at_;
    while (at_ != end_ && *at_ >= '0' && *at_ <= '9') ++at_;
    return static_cast<size_t>(at_ - first);
  }

  void open(Value& container) {
    if (depth_ == levels_.size()) levels_.emplace_back();
    Level& level = levels_[depth_++];
    level.container = &container;
    const size_t expected = std::min<size_t>(level.last_size, 32);
    if (Object* members = container.object())
      members->reserve(expected);
    else
      container.array()->reserve(expected);
  }
  bool close() {
    Level& level = levels_[--depth_];
    const Object* members = level.container->object();
    level.last_size = members != nullptr ? members->size() : level.container->array()->size();
    return take(members != nullptr ? '}' : ']');
  }
  /// Adds a null to the innermost container, and reads its name if it needs one.
  Value* next_place() {
    Value& container = *levels_[depth_ - 1].container;
    if (Array* items = container.array()) return &items->emplace_back();
    Member& member = container.object()->emplace_back();
    skip_spaces();
    if (!take('"') || !read_string(member.first)) return nullptr;
    skip_spaces();
    return take(':') ? &member.second : nullptr;
  }

  bool read_scalar(Value& place) {
    if (take('"')) {
      place = std::string();
      return read_string(*place.string());
    }
    if (const bool is_true = take("true"); is_true || take("false")) {
      place = is_true;
      return true;
    }
    return take("null") || read_number(place);
  }

  // 200 digits and an exponent of two digits stay below 1.8e308.
  bool read_number(Value& place) {
    const char* first = at_;
    take('-');
    if (!take('0') && take_digits() == 0) return false;
    if (take('.') && take_digits() == 0) return false;
    if (take('e') || take('E')) {
      if (!take('+')) take('-');
      if (const size_t digits = take_digits(); digits == 0 || digits > 2) return false;
    }
    if (at_ - first > 200) return false;
    place = Number{std::string(first, at_)};
    return true;
  }

  bool read_string(std::string& out) {
    uint8_t all_bits = 0;
    const char* const begin = at_;
    for (;;) {
      const char* next = at_;
      for (; next != end_ && *next != '"' && *next != '\\' && static_cast<uint8_t>(*next) >= 0x20;
           ++next)
        all_bits |= static_cast<uint8_t>(*next);
      out.append(at_, static_cast<size_t>(next - at_));
      at_ = next;
      if (take('"')) break;
      if (!take('\\') || !read_escape(out)) return false;
    }
    if (out.size() > 64) out.shrink_to_fit();  // The registry keeps the texts of schemas.
    return all_bits < 0x80 || is_utf8({begin, at_});
  }

  bool read_escape(std::string& out) {
    constexpr std::string_view kLetters = "\"\\/bfnrt", kMeanings = "\"\\/\b\f\n\r\t";
    for (size_t i = 0; i < kLetters.size(); ++i)
      if (take(kLetters[i])) {
        out += kMeanings[i];
        return true;
      }
    uint32_t code = 0, low = 0;
    if (!read_code_unit(code) || (code & 0xfc00) == 0xdc00) return false;
    if ((code & 0xfc00) == 0xd800) {
      if (!take('\\') || !read_code_unit(low) || (low & 0xfc00) != 0xdc00) return false;
      code = 0x10000 + ((code & 0x3ff) << 10 | (low & 0x3ff));
    }
    append_utf8(out, code);
    return true;
  }

  bool read_code_unit(uint32_t& unit) {
    if (!take('u') || end_ - at_ < 4 || !read_number_into({at_, 4}, unit, 16)) return false;
    at_ += 4;
    return true;
  }

  const char* at_;
  const char* const end_;
  const Limits& limits_;
  std::vector<Level> levels_;
  size_t depth_ = 0;
};

}  // namespace

std::optional<Value> parse_quickly(std::string_view text, const Limits& limits) {
  Value root;
  if (!QuickParser(text, limits).read(root)) return std::nullopt;
  return root;
}

}  // namespace taffrail::json
