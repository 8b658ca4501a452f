// Turns Avro's binary encoding into JSON in one pass. Every value adds to the output, so the limit
// of the output bounds the time, even for values that take no input.
#include <fmt/core.h>

#include <charconv>

#include "base/text/utf8.h"
#include "schema/avro/avro.h"
#include "schema/avro/decimals.h"
#include "schema/avro/reals.h"
#include "schema/labels.h"

namespace taffrail::schema::avro {
namespace {

/// Its functions return false after an error, because a Result for each value would be slow.
class Decoder {
 public:
  Decoder(std::string_view payload, Spelling spelling, std::string& out)
      : payload_(payload), spelling_(spelling), out_(out), out_end_(out.size() + kDecodedSizeMax) {}

  Result<> run(const Node& root) {
    const bool read = root.kind == Kind::kBytes ? write_bytes_of(root, payload_) : read_all(root);
    if (read && has_space(0)) return {};
    return fail(code_, fmt::format("{}, at byte {}: {}", path_.text(root), item_at_, problem_));
  }

  const Node& branch_of(const Node& root) {
    size_t position = 0;
    return read_position(root.branches.size(), "{}", position) ? *root.branches[position] : root;
  }

 private:
  [[gnu::cold]] bool refuse(std::string_view problem, Errc code = Errc::kCorrupt) {
    code_ = code;
    problem_ = problem;
    return false;
  }
  /// `problem` has {} in the place of the number.
  [[gnu::cold]] bool refuse(std::string_view problem, int64_t number, Errc code = Errc::kCorrupt) {
    return refuse(fmt::format(fmt::runtime(problem), number), code);
  }

  bool has_space(uint64_t bytes) {
    return (out_.size() <= out_end_ && bytes <= out_end_ - out_.size()) ||
           refuse("the record has more than {} bytes as JSON", kDecodedSizeMax, Errc::kTooLarge);
  }

  bool read_all(const Node& root) {
    if (!read_value(root, 0)) return false;
    item_at_ = at_;
    return at_ == payload_.size() ||
           refuse("the value ends before the record does, which has {} bytes",
                  static_cast<int64_t>(payload_.size()));
  }

  bool read_long(int64_t& value) {
    item_at_ = at_;
    uint64_t bits = 0;
    for (int shift = 0; at_ < payload_.size(); shift += 7) {
      const auto byte = static_cast<uint8_t>(payload_[at_++]);
      if (shift == 63 && byte > 1) return refuse("the number has more than 64 bits");
      bits |= uint64_t{byte & 0x7fu} << shift;
      if (byte < 0x80) {
        value = static_cast<int64_t>((bits >> 1) ^ (0 - (bits & 1)));
        return true;
      }
    }
    return refuse("the record ends too early");
  }

  bool read_fixed(uint64_t size, std::string_view& bytes) {
    item_at_ = at_;
    if (size > payload_.size() - at_)
      return refuse("the record ends within a value of {} bytes", static_cast<int64_t>(size));
    bytes = payload_.substr(at_, size);
    at_ += size;
    return true;
  }

  bool read_sized(std::string_view& bytes) {
    int64_t size = 0;
    if (!read_long(size)) return false;
    if (size < 0) return refuse("the length {} is negative", size);
    return read_fixed(static_cast<uint64_t>(size), bytes);
  }

  bool read_position(size_t count, std::string_view problem, size_t& position) {
    int64_t number = 0;
    if (!read_long(number)) return false;
    position = static_cast<size_t>(number);
    return position < count || refuse(problem, number);
  }

  bool read_string(std::string_view& text) {
    if (!read_sized(text) || !has_space(text.size())) return false;
    if (!is_utf8(text)) return refuse("the string is not UTF-8");
    json::write_string(out_, text);
    return true;
  }

  /// Each byte becomes the character with its number. Control characters are escaped.
  bool write_bytes(std::string_view bytes) {
    constexpr std::string_view kHex = "0123456789ABCDEF";
    out_ += '"';
    for (const char c : bytes) {
      const auto byte = static_cast<uint8_t>(c);
      if (byte >= 0xa0) {
        out_ += static_cast<char>(0xc0 | byte >> 6);
        out_ += static_cast<char>(0x80 | (byte & 0x3f));
      } else if (byte < 0x20 || byte >= 0x7f) {
        const char escape[] = {'\\', 'u', '0', '0', kHex[byte >> 4], kHex[byte & 15]};
        out_.append(escape, sizeof(escape));
      } else {
        if (c == '"' || c == '\\') out_ += '\\';
        out_ += c;
      }
      if (!has_space(0)) return false;
    }
    out_ += '"';
    return true;
  }

  bool write_bytes_of(const Node& type, std::string_view bytes) {
    const bool has_label = spelling_ == Spelling::kLabelled;
    const size_t start = out_.size();
    if (has_label) open_label(out_, type.notation);
    if (!type.decimal || spelling_ == Spelling::kStandard ||
        !write_decimal(out_, bytes, *type.decimal)) {
      out_.resize(start);
      if (has_label) open_label(out_, {Notation::kLatin1});
      if (!write_bytes(bytes)) return false;
    }
    if (has_label) out_ += ']';
    return true;
  }

  bool read_labelled(const Node& type, size_t depth) {
    open_label(out_, type.notation);
    spelling_ = Spelling::kPlain;
    const bool read = read_value(type, depth);
    spelling_ = Spelling::kLabelled;
    out_ += ']';
    return read;
  }

  bool read_integer(Kind kind) {
    int64_t number = 0;
    if (!read_long(number)) return false;
    if (kind == Kind::kInt && (number < INT32_MIN || number > INT32_MAX))
      return refuse("{} is out of range for an int", number);
    char digits[20];
    out_.append(digits,
                static_cast<size_t>(std::to_chars(digits, std::end(digits), number).ptr - digits));
    return true;
  }

  bool read_real(Kind kind) {
    std::string_view bytes;
    if (!read_fixed(kind == Kind::kFloat ? 4 : 8, bytes)) return false;
    uint64_t bits = 0;
    for (size_t i = 0; i < bytes.size(); ++i)
      bits |= uint64_t{static_cast<uint8_t>(bytes[i])} << (8 * i);
    write_real(out_, kind, bits);
    return true;
  }

  bool read_value(const Node& type, size_t depth) {
    if (!has_space(1)) return false;
    if (depth > kValueDepthMax)
      return refuse("the value is nested more than {} levels deep", kValueDepthMax,
                    Errc::kTooLarge);
    if (type.notation.has_meaning() && spelling_ == Spelling::kLabelled &&
        type.kind != Kind::kBytes && type.kind != Kind::kFixed)
      return read_labelled(type, depth);
    std::string_view bytes;
    size_t position = 0;
    switch (type.kind) {
      case Kind::kNull:
        out_ += "null";
        return true;
      case Kind::kBoolean:
        if (!read_fixed(1, bytes)) return false;
        if (const auto byte = static_cast<uint8_t>(bytes[0]); byte > 1)
          return refuse("a boolean is 0 or 1, not {}", byte);
        out_ += bytes[0] == 1 ? "true" : "false";
        return true;
      case Kind::kInt:
      case Kind::kLong:
        return read_integer(type.kind);
      case Kind::kFloat:
      case Kind::kDouble:
        return read_real(type.kind);
      case Kind::kBytes:
        return read_sized(bytes) && write_bytes_of(type, bytes);
      case Kind::kFixed:
        return read_fixed(type.size_bytes, bytes) && write_bytes_of(type, bytes);
      case Kind::kString:
        return read_string(bytes);
      case Kind::kEnum:
        if (!read_position(type.symbols.size(), "the enum has no symbol number {}", position))
          return false;
        out_.append(1, '"').append(type.symbols[position]).append(1, '"');
        return true;
      case Kind::kArray:
      case Kind::kMap:
        return read_blocks(type, depth);
      case Kind::kUnion:
        return read_position(type.branches.size(), "the union has no branch number {}", position) &&
               read_branch(type, *type.branches[position], depth);
      case Kind::kRecord:
        break;
    }
    return read_record(type, depth);
  }

  bool read_branch(const Node& type, const Node& branch, size_t depth) {
    const bool is_standard = spelling_ == Spelling::kStandard;
    const bool is_object = branch.kind == Kind::kRecord || branch.kind == Kind::kMap;
    const bool is_wrapped =
        branch.kind != Kind::kNull &&
        (is_standard || (spelling_ == Spelling::kLabelled && type.value_count > 1 && !is_object &&
                         branch.kind != Kind::kArray));
    if (is_wrapped && is_standard) out_ += branch.wrapper;
    if (is_wrapped && !is_standard) open_branch_label(out_, branch.name);
    if (is_object && !is_standard) name_if_in_doubt(type, branch);
    if (!read_value(branch, depth + 1)) return false;
    if (is_wrapped) out_ += is_standard ? '}' : ']';
    return true;
  }

  /// An encoder could take an object for another record, or for {"branch": value}.
  void name_if_in_doubt(const Node& type, const Node& branch) {
    if (branch.kind == Kind::kMap) {
      if (spelling_ == Spelling::kLabelled) first_member_ = kMapMember;
    } else if (type.record_count > 1 ||
               (branch.fields.size() == 1 && type.position_of(branch.fields[0].name))) {
      json::write_string(first_member_, kTypeMember);
      json::write_string(first_member_ += ':', branch.name);
    }
  }

  void open(char bracket) {
    out_ += bracket;
    if (!first_member_.empty()) out_ += std::exchange(first_member_, {});
  }

  bool read_record(const Node& type, size_t depth) {
    open('{');
    for (const Field& field : type.fields) {
      if (out_.back() != '{') out_ += ',';
      out_ += '"';
      out_ += field.name;  // A valid name needs no escapes.
      out_ += "\":";
      if (!read_value(*field.type, depth + 1)) {
        path_.prepend_field(field.name);
        return false;
      }
    }
    out_ += '}';
    return true;
  }

  bool read_blocks(const Node& type, size_t depth) {
    const bool is_map = type.kind == Kind::kMap;
    open(is_map ? '{' : '[');
    for (uint64_t index = 0;;) {
      int64_t signed_count = 0, size = 0;
      if (!read_long(signed_count)) return false;
      if (signed_count == 0) break;
      // A negative count is followed by the block's size, which only serves to skip the block.
      if (signed_count < 0 && !read_long(size)) return false;
      if (size < 0) return refuse("the length {} is negative", size);
      auto count = static_cast<uint64_t>(signed_count);
      if (signed_count < 0) count = 0 - count;
      if (count > payload_.size() - at_ && !may_take_no_bytes(type))
        return refuse("the record is too short for a block with the count {}", signed_count);
      if (!has_space(count)) return false;
      for (; count > 0; --count, ++index) {
        if (is_map ? out_.back() != '{' : index > 0) out_ += ',';
        std::string_view key;
        if (is_map && !read_string(key)) return false;
        if (is_map) out_ += ':';
        if (!read_value(*type.element, depth + 1)) return failed_in_item(is_map, key, index);
      }
    }
    out_ += is_map ? '}' : ']';
    return true;
  }

  static bool may_take_no_bytes(const Node& collection) {
    const Kind kind = collection.element->kind;
    return collection.kind == Kind::kArray &&
           (kind == Kind::kNull || kind == Kind::kRecord || kind == Kind::kFixed);
  }

  [[gnu::cold]] bool failed_in_item(bool is_map, std::string_view key, uint64_t index) {
    path_.prepend_item(is_map ? std::string(key) : std::to_string(index));
    return false;
  }

  const std::string_view payload_;
  Spelling spelling_;
  std::string first_member_;  ///< For the object that is opened next.
  std::string& out_;
  const size_t out_end_;
  size_t at_ = 0;
  size_t item_at_ = 0;  ///< Where the last number or run of bytes began.
  Errc code_ = Errc::kCorrupt;
  std::string problem_;
  Path path_;
};

}  // namespace

Result<> decode_value(const Node& root, std::string_view payload, Spelling spelling,
                      std::string& out) {
  return Decoder(payload, spelling, out).run(root);
}

const Node& type_in(const Node& root, std::string_view payload) {
  std::string unused;
  return root.kind == Kind::kUnion ? Decoder(payload, Spelling::kPlain, unused).branch_of(root)
                                   : root;
}

}  // namespace taffrail::schema::avro
