// Turns JSON into Avro's binary encoding.
//
// A union takes the branch that a label or "@type" names. Next its value is read in the standard
// spelling, {"branch": value}, so a standard value always keeps its meaning. Otherwise the branches
// are tried with the value itself, in the order of rank_of(). Two records that fit are an error.
#include <fmt/core.h>

#include <algorithm>

#include "base/text/numbers.h"
#include "base/text/utf8.h"
#include "schema/avro/avro.h"
#include "schema/avro/decimals.h"
#include "schema/avro/reals.h"
#include "schema/json_schema/decimal.h"
#include "schema/labels.h"

namespace taffrail::schema::avro {
namespace {

// Defaults can expand exponentially, and unions make the encoder try again. So the steps for one
// record are bounded in proportion to its input and output.
constexpr size_t kStepsAlwaysAllowed = 100'000;
constexpr size_t kStepsForInputValue = 256;
constexpr size_t kStepsForOutputByte = 8;
constexpr size_t kEncodingStepsMax = 32'000'000;
constexpr size_t kStepsOfRefusal = 16;
constexpr size_t kStepsOfChoice = 32;  // This bounds the memory too.
constexpr size_t kBytesInStep = 16;

/// Where a value comes from.
enum class Source : uint8_t {
  kUser,
  /// A default has no wrappers, takes the first branch that fits, and may have unknown fields.
  kDefault,
  /// The same, but of a string or a real number only the kind is checked, as Java does.
  kDefaultToCheck,
};

/// Whether `value` is the kind of JSON that the type is written as.
bool has_shape(Kind kind, const json::Value& value) {
  switch (kind) {
    case Kind::kNull:
      return value.is_null();
    case Kind::kBoolean:
      return value.boolean() != nullptr;
    case Kind::kInt:
    case Kind::kLong:
      return value.number() != nullptr;
    case Kind::kFloat:
    case Kind::kDouble:
      return value.number() != nullptr || (value.string() && is_non_finite(*value.string()));
    case Kind::kArray:
      return value.array() != nullptr;
    case Kind::kMap:
    case Kind::kRecord:
      return value.object() != nullptr;
    case Kind::kUnion:
      return true;
    default:
      return value.string() != nullptr;
  }
}

bool is_decimal_number(const Node& type, const json::Value& value, Source source) {
  return type.decimal && source == Source::kUser && value.number() != nullptr;
}

constexpr int kRanks = 5;
/// The branches that keep a value most exactly have the lowest rank. kRanks rules a branch out.
int rank_of(const Node& type, const json::Value& value, Source source, const Provenance& from) {
  const Kind kind = type.kind;
  if (source != Source::kUser) return has_shape(kind, value) ? 0 : kRanks;
  if (is_labelled(value, from)) {
    if (kind == Kind::kNull) return kRanks;
  } else if (!has_shape(kind, value) && !is_decimal_number(type, value, source)) {
    return type.notation.has_meaning() && !value.is_null() ? 4 : kRanks;
  }
  if (kind == Kind::kFloat) return 3;
  if (kind == Kind::kDouble) return 2;
  return kind == Kind::kBytes || kind == Kind::kFixed || kind == Kind::kMap ? 1 : 0;
}

/// As in Avro's resolution of schemas, the namespace need not match.
bool answers_to(const Node& type, std::string_view name) {
  return simple_name_of(type.name) == simple_name_of(name) ||
         std::ranges::count(type.aliases, name) > 0;
}

size_t steps_of_scalar(const json::Value& value) {
  const std::string* text = value.number() != nullptr ? &value.number()->text : value.string();
  return 1 + (text == nullptr ? 0 : text->size() / kBytesInStep);
}

/// The steps that reading `value` once takes.
size_t weight_of(const json::Value& value) {
  size_t weight = steps_of_scalar(value);
  if (const json::Array* items = value.array())
    for (const json::Value& item : *items) weight += weight_of(item);
  if (const json::Object* members = value.object())
    for (const auto& [name, member] : *members)
      weight += name.size() / kBytesInStep + weight_of(member);
  return weight;
}

/// Its functions return false after an error, because a Result for each value would be slow.
class Encoder {
 public:
  Encoder(size_t input_weight, const Provenance& from, std::string& out)
      : from_(from),
        out_(out),
        out_start_(out.size()),
        steps_allowed_(kStepsAlwaysAllowed + kStepsForInputValue * input_weight) {}

  Result<> encode(const Node& root, const json::Value& value) {
    if (write_value(root, value, Source::kUser, 0) && charge(0)) return {};
    return error(root);
  }

  Result<> check_default(const Node& record, const Field& field) {
    out_.resize(out_start_);
    if (write_default(field, Source::kDefaultToCheck, 1)) return {};
    failure_.path.prepend_field(field.name);
    return error(record);
  }

 private:
  struct Failure {
    Errc code = Errc::kInvalid;
    std::string problem;
    Path path;
    bool in_default = false;
  };
  static constexpr uint32_t kNoBranch = UINT32_MAX;
  struct Choice {
    uint32_t position = kNoBranch;
    bool wrapped = false;
  };

  std::unexpected<Error> error(const Node& root) const {
    return fail(failure_.code,
                fmt::format("{}: {}{}", failure_.path.text(root),
                            failure_.in_default ? "the schema's default cannot be used: " : "",
                            failure_.problem));
  }

  /// `problem` may have {} in the place of `detail`.
  [[gnu::cold]] bool refuse(std::string_view problem, std::string_view detail = "",
                            Errc code = Errc::kInvalid) {
    steps_ += kStepsOfRefusal;
    failure_ = {code, fmt::format(fmt::runtime(problem), excerpt(detail)), {}, false};
    return false;
  }
  [[gnu::cold]] bool refuse_beyond(std::string_view problem, size_t limit) {
    return refuse(problem, std::to_string(limit), Errc::kTooLarge);
  }
  [[gnu::cold]] bool refuse_shape(const Node& type, const json::Value& value) {
    if (const json::Value* own = value.find(kTypeMember); own && type.kind == Kind::kUnion)
      return refuse("the union has no branch {}", own->text());
    return refuse(std::string(unlabelled(value, {.has_labels = true}).value->kind_name()) +
                      " does not fit the type {}",
                  describe(type));
  }
  [[gnu::cold]] bool failed_in_field(std::string_view name) {
    steps_ += kStepsOfRefusal;
    failure_.path.prepend_field(name);
    return false;
  }
  [[gnu::cold]] bool failed_in_item(std::string_view key) {
    steps_ += kStepsOfRefusal;
    failure_.path.prepend_item(key);
    return false;
  }

  bool charge(size_t steps) {
    steps_ += steps;
    const size_t written = out_.size() - out_start_;
    if (written > kDecodedSizeMax)
      return refuse_beyond("the record has more than {} bytes", kDecodedSizeMax);
    const size_t limit =
        std::min(steps_allowed_ + kStepsForOutputByte * written, kEncodingStepsMax);
    return steps_ <= limit ||
           refuse_beyond("choosing branches and filling in defaults takes more than {} steps",
                         limit);
  }

  void write_long(int64_t value) {
    uint64_t bits = (static_cast<uint64_t>(value) << 1) ^ static_cast<uint64_t>(value >> 63);
    for (; bits >= 0x80; bits >>= 7) out_ += static_cast<char>(bits | 0x80);
    out_ += static_cast<char>(bits);
  }
  void write_count(size_t count) { write_long(static_cast<int64_t>(count)); }

  bool write_string(const std::string& text) {
    if (!is_utf8(text)) return refuse("the string is not UTF-8");
    write_count(text.size());
    out_ += text;
    return true;
  }

  bool write_latin1(std::string_view text) {
    for (size_t i = 0; i < text.size(); ++i) {
      const auto byte = static_cast<uint8_t>(text[i]);
      if (byte < 0x80)
        out_ += text[i];
      else if ((byte & 0xfe) == 0xc2 && i + 1 < text.size() && (text[i + 1] & 0xc0) == 0x80)
        out_ += static_cast<char>((byte << 6) | (text[++i] & 0x3f));
      else
        return refuse("bytes are written as the characters U+0000 to U+00FF, and no others");
    }
    return true;
  }

  bool check_precision(const Node& type, std::string_view bytes) {
    std::string digits;
    steps_ += std::min<size_t>(bytes.size(), 128) * 2;
    if (!write_decimal(digits, bytes, {}) ||
        digits.size() - (digits[0] == '-' ? 1 : 0) <= type.decimal->precision)
      return true;
    return refuse(
        "a string stands for the bytes of a decimal, and these exceed its precision of {}; write a "
        "number without quotes",
        std::to_string(type.decimal->precision));
  }

  bool write_bytes(const Node& type, const std::string& text, Source source, bool is_whole_record) {
    const auto size = character_count(text);
    if (type.kind == Kind::kBytes && !is_whole_record) write_count(size);
    const size_t start = out_.size();
    if (!write_latin1(text)) return false;
    if (type.decimal && source == Source::kUser &&
        !check_precision(type, std::string_view(out_).substr(start)))
      return false;
    return type.kind == Kind::kBytes || size == type.size_bytes ||
           refuse("the value must have exactly {} bytes", std::to_string(type.size_bytes));
  }

  /// Bytes that are the whole record have no length.
  bool write_decimal_number(const Node& type, const std::string& number, bool is_whole_record) {
    steps_ += type.decimal->precision;
    const Result<std::string> bytes = decimal_bytes(number, *type.decimal, type.size_bytes);
    if (!bytes) return refuse("the decimal {} " + bytes.error().message, number);
    if (type.kind == Kind::kBytes && !is_whole_record) write_count(bytes->size());
    out_ += *bytes;
    return true;
  }

  bool write_integer(Kind kind, const json::Value& value, Source source) {
    const std::string& text = value.number()->text;
    std::optional<int64_t> number = value.integer();
    if (!number && text.find_first_of(".eE") != std::string::npos) {
      // Java accepts 1.0 in a record, but not as a default.
      const auto exact = json_schema::Decimal::parse(text);
      if (source != Source::kUser || !exact.is_integer())
        return refuse("{} must be a whole number", text);
      number = parse_number(exact.text());
    }
    if (number && (kind == Kind::kLong || (*number >= INT32_MIN && *number <= INT32_MAX))) {
      write_long(*number);
      return true;
    }
    return refuse(
        kind == Kind::kInt ? "{} is out of range for an int" : "{} is out of range for a long",
        text);
  }

  bool write_bits(Kind kind, const json::Value& value) {
    const std::string& text = value.number() != nullptr ? value.number()->text : *value.string();
    const std::optional<uint64_t> bits = parse_real(text, kind);
    if (!bits) return refuse("{} is out of range for a " + std::string(word_of(kind)), text);
    for (int shift = 0; shift < (kind == Kind::kFloat ? 32 : 64); shift += 8)
      out_ += static_cast<char>(*bits >> shift);
    return true;
  }

  bool write_symbol(const Node& type, const std::string& symbol) {
    const std::optional<uint32_t> position = type.position_of(symbol);
    if (!position) return refuse("the enum has no symbol \"{}\"", symbol);
    write_count(*position);
    return true;
  }

  bool write_value(const Node& type, const json::Value& value, Source source, size_t depth) {
    if (source != Source::kUser || type.kind == Kind::kUnion ||
        !needs_fitting(value, type.notation, from_))
      return write_fitted(type, value, source, depth);
    return charge(weight_of(value)) && fit_and_write(type, value, depth);
  }

  [[gnu::noinline]] bool fit_and_write(const Node& type, const json::Value& value, size_t depth) {
    const auto made = fitted(value, type.notation, from_);
    if (!made) {
      refuse("");
      failure_.problem = made.error().message;
      return false;
    }
    if (!*made) return write_fitted(type, value, Source::kUser, depth);
    // The parts of the result must not be converted again, and their addresses do not last.
    const Provenance from = std::exchange(from_, {Provenance::kWritten});
    auto choices = std::exchange(choices_, {});
    const bool written = write_fitted(type, **made, Source::kUser, depth);
    from_ = from;
    choices_ = std::move(choices);
    return written;
  }

  bool write_fitted(const Node& type, const json::Value& value, Source source, size_t depth) {
    if (!charge(steps_of_scalar(value))) return false;
    if (depth > kValueDepthMax)
      return refuse_beyond("the value is nested more than {} levels deep", kValueDepthMax);
    if (is_decimal_number(type, value, source))
      return write_decimal_number(type, value.number()->text, depth == 0);
    if (type.decimal && source == Source::kUser && from_.kind != Provenance::kStandard)
      return refuse("a decimal is written as a number, without quotes");
    if (!has_shape(type.kind, value)) return refuse_shape(type, value);
    const bool shape_is_enough = source == Source::kDefaultToCheck;
    switch (type.kind) {
      case Kind::kNull:
        return true;
      case Kind::kBoolean:
        out_ += static_cast<char>(*value.boolean());
        return true;
      case Kind::kInt:
      case Kind::kLong:
        return write_integer(type.kind, value, source);
      case Kind::kFloat:
      case Kind::kDouble:
        return shape_is_enough || write_bits(type.kind, value);
      case Kind::kBytes:
      case Kind::kFixed:
        return shape_is_enough || write_bytes(type, *value.string(), source, depth == 0);
      case Kind::kString:
        return shape_is_enough || write_string(*value.string());
      case Kind::kEnum:
        return shape_is_enough || write_symbol(type, *value.string());
      case Kind::kArray:
        return write_array(*type.element, *value.array(), source, depth + 1);
      case Kind::kMap:
        return write_map(*type.element, *value.object(), source, depth + 1);
      case Kind::kUnion:
        return write_union(type, value, source, depth + 1);
      case Kind::kRecord:
        break;
    }
    const size_t first_slot = slots_.size();
    const bool written = write_record(type, *value.object(), source, depth + 1);
    slots_.resize(first_slot);
    return written;
  }

  bool write_array(const Node& type, const json::Array& items, Source source, size_t depth) {
    if (!items.empty()) write_count(items.size());
    for (size_t i = 0; i < items.size(); ++i)
      if (!write_value(type, items[i], source, depth)) return failed_in_item(std::to_string(i));
    write_count(0);
    return true;
  }

  bool write_map(const Node& type, std::span<const json::Member> members, Source source,
                 size_t depth) {
    if (!members.empty() && is_map_label(members[0].first, from_)) members = members.subspan(1);
    if (!members.empty()) write_count(members.size());
    for (const auto& [key, value] : members) {
      steps_ += key.size() / kBytesInStep;
      if (!write_string(key) || !write_value(type, value, source, depth))
        return failed_in_item(key);
    }
    write_count(0);
    return true;
  }

  std::optional<uint32_t> field_named(const Node& type, const std::string& name, Source source) {
    if (const auto position = type.position_of(name); position || source != Source::kUser)
      return position;
    for (uint32_t i = 0; i < type.fields.size(); ++i) {
      steps_ += 1 + type.fields[i].aliases.size();
      if (std::ranges::count(type.fields[i].aliases, name) > 0) return i;
    }
    return std::nullopt;
  }

  bool write_record(const Node& type, const json::Object& members, Source source, size_t depth) {
    if (!charge(type.fields.size() / 4)) return false;
    const size_t first_slot = slots_.size();
    slots_.resize(first_slot + type.fields.size());
    for (size_t i = 0; i < members.size(); ++i) {
      const std::string& name = members[i].first;
      steps_ += 1 + name.size() / kBytesInStep;
      if (is_map_label(name, from_)) continue;
      if (const std::string* own = members[i].second.string(); own && name == kTypeMember) {
        if (!answers_to(type, *own))
          return refuse("a record of the type {} does not fit here", *own);
        continue;
      }
      const bool in_order = i < type.fields.size() && type.fields[i].name == name;
      const std::optional<uint32_t> position =
          in_order ? static_cast<uint32_t>(i) : field_named(type, name, source);
      if (!in_order && !charge(0)) return false;
      if (!position && source != Source::kUser) continue;
      if (!position) return refuse("the record has no field \"{}\"", name);
      const json::Value*& slot = slots_[first_slot + *position];
      if (slot != nullptr) return refuse("the field \"{}\" is given twice", name);
      slot = &members[i].second;
    }
    for (size_t i = 0; i < type.fields.size(); ++i) {
      const Field& field = type.fields[i];
      const json::Value* given = slots_[first_slot + i];
      if (!(given != nullptr ? write_value(*field.type, *given, source, depth)
                             : write_default(field, source, depth)))
        return failed_in_field(field.name);
    }
    return true;
  }

  bool write_default(const Field& field, Source source, size_t depth) {
    if (!field.default_value) return refuse("the field is missing, and has no default");
    if (write_value(*field.type, *field.default_value, std::max(source, Source::kDefault), depth))
      return true;
    failure_.in_default = true;
    return false;
  }

  bool write_choice(const Node& type, Choice choice, const json::Value& value, Source source,
                    size_t depth) {
    write_count(choice.position);
    return write_value(*type.branches[choice.position],
                       choice.wrapped ? value.object()->front().second : value, source, depth);
  }

  /// The branch that `value` names in the standard spelling, if it does.
  static Choice wrapped_choice(const Node& type, const json::Value& value, Source source) {
    if (source != Source::kUser || value.object() == nullptr || value.object()->size() != 1)
      return {};
    const std::optional<uint32_t> position = type.position_of(value.object()->front().first);
    if (!position || type.branches[*position]->kind == Kind::kNull) return {};
    return {*position, true};
  }

  /// The only branch for which `holds` is true, if there is exactly one.
  std::optional<uint32_t> only_branch(const Node& type, const auto& holds) {
    steps_ += type.branches.size();
    if (std::ranges::count_if(type.branches, holds) != 1) return std::nullopt;
    return static_cast<uint32_t>(std::ranges::find_if(type.branches, holds) -
                                 type.branches.begin());
  }

  /// The branch that follows from the type which `value` had before.
  std::optional<uint32_t> declared_branch(const Node& type, const json::Value& value,
                                          bool is_root) {
    const Unlabelled given = unlabelled(value, from_);
    std::string_view name = given.branch;
    if (const json::Object* members = value.object()) {
      steps_ += members->size() / 4;
      const json::Value* own = type.record_count > 0 ? value.find(kTypeMember) : nullptr;
      if (is_root && from_.kind == Provenance::kCopied) name = from_.type;
      if (own != nullptr && own->string() != nullptr) name = *own->string();
      if (!members->empty() && is_map_label(members->front().first, from_))
        name = word_of(Kind::kMap);
    }
    const auto means_the_same = [&](const Node* branch) {
      return branch->notation.meaning() == given.notation.meaning();
    };
    if (given.notation.has_meaning())
      if (const auto position = only_branch(type, means_the_same)) return position;
    if (name.empty()) return std::nullopt;
    if (const auto position = type.position_of(name)) return position;
    return only_branch(type, [&](const Node* branch) { return answers_to(*branch, name); });
  }

  /// Fails if a record after the one at `chosen` fits too.
  bool check_only_record(const Node& type, uint32_t chosen, const json::Value& value,
                         size_t depth) {
    const size_t end = out_.size();
    for (const Node* other : std::span(type.branches).subspan(chosen + 1)) {
      if (other->kind != Kind::kRecord) continue;
      if (write_value(*other, value, Source::kUser, depth))
        return refuse("the value fits both {}; name its type in the member \"@type\"",
                      type.branches[chosen]->name + " and " + other->name);
      if (failure_.code == Errc::kTooLarge) return false;
      out_.resize(end);
    }
    return true;
  }

  bool write_union(const Node& type, const json::Value& value, Source source, size_t depth) {
    if (source == Source::kUser && (value.object() != nullptr || value.array() != nullptr))
      if (const auto position = declared_branch(type, value, depth == 1))
        return write_choice(type, {*position, false}, value, source, depth);
    const std::pair key(type.id, &value);
    if (const auto known = choices_.find(key); known != choices_.end())
      return known->second.position == kNoBranch
                 ? refuse_shape(type, value)
                 : write_choice(type, known->second, value, source, depth);

    const size_t start = out_.size();
    size_t failures = 0;
    std::optional<Failure> first_failure;
    Choice chosen;
    // Returns whether the search is over, which it also is after a limit was reached.
    const auto attempt = [&](Choice choice) {
      if (write_choice(type, choice, value, source, depth)) chosen = choice;
      if (chosen.position != kNoBranch || failure_.code == Errc::kTooLarge) return true;
      out_.resize(start);
      if (failures++ == 0) first_failure = std::move(failure_);
      return false;
    };
    const Choice wrapped =
        from_.kind == Provenance::kCopied ? Choice() : wrapped_choice(type, value, source);
    bool over = wrapped.wrapped && attempt(wrapped);
    for (int rank = 0; !over && rank < (source == Source::kUser ? kRanks : 1); ++rank) {
      steps_ += type.branches.size() / 4;
      for (uint32_t i = 0; !over && i < type.branches.size(); ++i)
        if (rank_of(*type.branches[i], value, source, from_) == rank) over = attempt({i, false});
    }
    const bool has_rivals = source == Source::kUser && type.record_count > 1 && !chosen.wrapped &&
                            chosen.position != kNoBranch &&
                            type.branches[chosen.position]->kind == Kind::kRecord;
    if (has_rivals && !check_only_record(type, chosen.position, value, depth)) chosen = {};
    if ((failures > 0 || has_rivals) && (value.object() != nullptr || value.array() != nullptr)) {
      steps_ += kStepsOfChoice;
      choices_.emplace(key, chosen);
    }
    if (over) return chosen.position != kNoBranch;
    if (failures != 1 && !wrapped.wrapped) return refuse_shape(type, value);
    failure_ = *std::move(first_failure);
    return false;
  }

  Provenance from_;
  std::string& out_;
  const size_t out_start_;
  const size_t steps_allowed_;
  size_t steps_ = 0;
  Failure failure_;
  /// The given value of each field of the open records, or null.
  std::vector<const json::Value*> slots_;
  /// What a union chose for a value after a failed attempt. Without this, each attempt of an outer
  /// union would repeat the search, which is exponential. The map is never iterated.
  std::map<std::pair<uint32_t, const json::Value*>, Choice> choices_;
};

}  // namespace

Result<> encode_value(const Node& root, const json::Value& value, const Provenance& from,
                      std::string& out) {
  return Encoder(weight_of(value), from, out).encode(root, value);
}

Result<> check_field_defaults(const Types& types) {
  size_t weight = 0;
  for (const Node& node : types.nodes)
    for (const Field& field : node.fields)
      if (field.default_value) weight += weight_of(*field.default_value);
  std::string scratch;
  Encoder encoder(weight, {}, scratch);
  for (const Node& node : types.nodes)
    for (const Field& field : node.fields)
      if (field.default_value) TRY(encoder.check_default(node, field));
  return {};
}

}  // namespace taffrail::schema::avro
