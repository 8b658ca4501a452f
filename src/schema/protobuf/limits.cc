#include "schema/protobuf/limits.h"

#include <fmt/core.h>
#include <google/protobuf/descriptor.pb.h>
#include <google/protobuf/io/tokenizer.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>

#include <algorithm>
#include <map>
#include <set>

#include "schema/protobuf/library.h"
#include "schema/protobuf/wire.h"

namespace taffrail::schema::protobuf {
namespace {

Result<> spend(size_t& used, size_t more, size_t most, std::string_view what) {
  used += more;
  if (used <= most) return {};
  return fail(Errc::kTooLarge,
              fmt::format("the schema and its imports have more than {} {}", most, what));
}

std::unexpected<Error> no_editions(std::string_view place) {
  return fail(Errc::kUnsupported,
              fmt::format("{}Protobuf editions are not supported; use proto2 or proto3", place));
}

Result<> check_name(std::string_view name) {
  if (name.size() > kNameBytesMax)
    return fail(Errc::kTooLarge,
                fmt::format("the name {} has more than {} bytes", excerpt(name), kNameBytesMax));
  return {};
}

// The parser reports these errors again, with the others.
class IgnoredErrors final : public SyntaxErrors {
 public:
  void on_syntax_error(int, int, std::string_view) override { ++count; }
  size_t count = 0;
};

class SourceScan {
 public:
  SourceScan(size_t& tokens, size_t& bytes) : tokens_(tokens), bytes_(bytes) {}

  Result<> take(const pb::io::Tokenizer::Token& token, std::string_view previous) {
    const std::string& text = token.text;
    TRY(spend(tokens_, copies_, kTokensMax, "tokens"));
    TRY(spend(bytes_, (copies_ - 1) * text.size(), kTotalBytesMax, "bytes"));
    if (text != "." && previous != ".") name_.clear();
    if (text == "." || token.type == pb::io::Tokenizer::TYPE_IDENTIFIER)
      TRY(check_name(name_ += text));
    if (text == "extensions" && copies_ == 1 && !open_.contains('[')) ranges_ = 1;
    TRY(check_optional(text, previous));
    if (token.type != pb::io::Tokenizer::TYPE_SYMBOL) return {};
    // The parser copies the options of `extensions 1, 2, 3 [...]` to each range.
    if (text == "," && ranges_ > 0) ++ranges_;
    if (text == ";" && !open_.contains('[')) ranges_ = 0;
    if (text == "[" && ranges_ > 0 && copies_ == 1) copies_ = std::exchange(ranges_, 0);
    if (const size_t kind = kClosing.find(text[0]); kind != kClosing.npos) {
      if (!open_.ends_with(kOpening[kind]))
        return fail(Errc::kInvalid, fmt::format("this \"{}\" closes no bracket", text));
      open_.pop_back();
      if (!open_.contains('[')) copies_ = 1;
    } else if (kOpening.contains(text[0])) {
      open_ += text[0];
      optional_names_.resize(open_.size());
      optional_names_.emplace_back();
    }
    if (open_.size() <= kNestingMax) return {};
    return fail(Errc::kTooLarge, fmt::format("brackets are nested more than {} deep", kNestingMax));
  }

 private:
  static constexpr std::string_view kOpening = "{[(<";
  static constexpr std::string_view kClosing = "}])>";

  // The parser names a oneof after each optional field, and lengthens the name until it is unique.
  // For fields of one name, that takes cubic time.
  Result<> check_optional(const std::string& text, std::string_view previous) {
    if (previous == "{" || previous == "}" || previous == ";") is_optional_ = text == "optional";
    if (text != "=" || !std::exchange(is_optional_, false)) return {};
    if (optional_names_[open_.size()].emplace(previous).second) return {};
    return fail(Errc::kInvalid, fmt::format("\"{}\" is already defined", excerpt(previous)));
  }

  size_t& tokens_;
  size_t& bytes_;
  std::vector<std::set<std::string>> optional_names_{1};  ///< For each depth of brackets.
  bool is_optional_ = false;
  std::string open_;
  std::string name_;
  size_t ranges_ = 0;
  size_t copies_ = 1;
};

// A message of two bytes takes 250 when it is parsed, so it counts as several tokens.
Result<> count_fields(WireReader& reader, Slot range, const pb::Descriptor& type, size_t depth,
                      size_t& tokens) {
  if (depth > 2 * kNestingMax)
    return fail(Errc::kTooLarge,
                fmt::format("messages are nested more than {} deep", kMessageDepthMax));
  std::vector<Slot> slots;
  TRY(reader.split(range, slots));
  TRY(spend(tokens, slots.size() + 1, kTokensMax, "tokens"));
  for (const Slot& slot : slots) {
    const pb::FieldDescriptor* field = type.FindFieldByNumber(static_cast<int>(slot.number));
    if (field != nullptr && field->message_type() != nullptr && slot.wire == Wire::kSized)
      TRY(count_fields(reader, slot, *field->message_type(), depth + 1, tokens));
  }
  return {};
}

class DeclarationScan {
 public:
  DeclarationScan(size_t& types, size_t& declarations)
      : types_(types), declarations_(declarations) {}

  Result<> file(const pb::FileDescriptorProto& file) {
    const std::string& package = file.package();
    TRY(check_name(package));
    if (static_cast<size_t>(std::count(package.begin(), package.end(), '.')) >= kNestingMax)
      return fail(Errc::kTooLarge, fmt::format("the package has more than {} parts", kNestingMax));
    TRY(count(file.dependency_size() + file.public_dependency_size() +
              file.weak_dependency_size()));
    for (const auto& type : file.message_type()) TRY(message(package, type, 1));
    for (const auto& type : file.enum_type()) TRY(enumeration(package, type));
    for (const auto& extension : file.extension()) TRY(field(package, extension));
    for (const auto& service : file.service()) {
      const std::string name = TRY(declare(package, service.name()));
      for (const auto& method : service.method()) {
        TRY(declare(name, method.name()));
        TRY(check_name(method.input_type()));
        TRY(check_name(method.output_type()));
      }
    }
    return {};
  }

 private:
  using Ranges = std::multimap<int64_t, int64_t>;  ///< From the first number to the last.

  Result<> count(int more) {
    return spend(declarations_, static_cast<size_t>(more), kDeclarationsMax, "declarations");
  }

  Result<std::string> declare(std::string_view scope, const std::string& name) {
    TRY(count(1));
    std::string full_name = qualified(scope, name);
    TRY(check_name(full_name));
    if (pb::io::Tokenizer::IsIdentifier(name)) return full_name;
    return fail(Errc::kInvalid, fmt::format("\"{}\" is not a valid name", excerpt(full_name)));
  }

  Result<> field(std::string_view scope, const pb::FieldDescriptorProto& field) {
    TRY(declare(scope, field.name()));
    TRY(check_name(field.type_name()));
    TRY(check_name(field.json_name()));
    return check_name(field.extendee());
  }

  // The library would report every overlapping pair.
  Result<> check_ranges(std::string_view name, const Ranges& ranges, int64_t least, int64_t most) {
    if (ranges.size() > kRangesMax)
      return fail(Errc::kTooLarge, fmt::format("{} has more than {} reserved and extension ranges",
                                               name, kRangesMax));
    for (const auto& [first, last] : ranges) {
      if (first < least || last < first || last > most)
        return fail(Errc::kInvalid,
                    fmt::format("{}: the range {} to {} is empty, overlaps another range, or is "
                                "outside the valid numbers",
                                name, first, last));
      least = last + 1;
    }
    return count(static_cast<int>(ranges.size()));
  }

  Result<> enumeration(std::string_view scope, const pb::EnumDescriptorProto& type) {
    TRY(spend(types_, 1, kTypesMax, "messages and enums"));
    const std::string name = TRY(declare(scope, type.name()));
    for (const auto& value : type.value()) TRY(declare(scope, value.name()));
    TRY(count(type.reserved_name_size()));
    Ranges ranges;
    for (const auto& range : type.reserved_range()) ranges.emplace(range.start(), range.end());
    return check_ranges(name, ranges, INT32_MIN, INT32_MAX);
  }

  Result<> message(std::string_view scope, const pb::DescriptorProto& type, size_t depth) {
    if (depth > kMessageDepthMax)
      return fail(Errc::kTooLarge,
                  fmt::format("messages are nested more than {} deep", kMessageDepthMax));
    TRY(spend(types_, 1, kTypesMax, "messages and enums"));
    const std::string name = TRY(declare(scope, type.name()));
    for (const auto& member : type.field()) TRY(field(name, member));
    for (const auto& extension : type.extension()) TRY(field(name, extension));
    for (const auto& oneof : type.oneof_decl()) TRY(declare(name, oneof.name()));
    for (const auto& nested : type.nested_type()) TRY(message(name, nested, depth + 1));
    for (const auto& nested : type.enum_type()) TRY(enumeration(name, nested));
    TRY(count(type.reserved_name_size()));
    Ranges ranges;
    for (const auto& range : type.reserved_range())
      ranges.emplace(range.start(), int64_t{range.end()} - 1);
    for (const auto& range : type.extension_range())
      ranges.emplace(range.start(), int64_t{range.end()} - 1);
    return check_ranges(name, ranges, 1, pb::FieldDescriptor::kMaxNumber);
  }

  size_t& types_;
  size_t& declarations_;
};

}  // namespace

Result<> Budget::add_file(size_t size_bytes) {
  TRY(spend(files_, 1, kFilesMax, "files"));
  return spend(bytes_, size_bytes, kTotalBytesMax, "bytes");
}

Result<> Budget::check_source(std::string_view text) {
  pb::io::ArrayInputStream input(text.data(), static_cast<int>(text.size()));
  IgnoredErrors errors;
  pb::io::Tokenizer tokens(&input, &errors);
  SourceScan scan(tokens_, bytes_);
  for (bool first = true; tokens.Next(); first = false) {
    const auto& token = tokens.current();
    if (first && token.text == "edition")
      return no_editions(position_text(token.line, token.column));
    if (const auto taken = scan.take(token, tokens.previous().text); !taken)
      return fail(taken.error().code,
                  position_text(token.line, token.column) + taken.error().message);
  }
  return spend(tokens_, errors.count, kTokensMax, "tokens");
}

Result<> Budget::check_descriptor(std::string_view bytes) {
  WireReader reader(bytes);
  const auto counted =
      count_fields(reader, reader.whole(), *pb::FileDescriptorProto::descriptor(), 0, tokens_);
  if (counted || counted.error().code != Errc::kCorrupt) return counted;
  return fail(Errc::kInvalid, "the text is base64, but not a file's descriptor: " +  //
                                  counted.error().message);
}

Result<> Budget::check_declarations(const pb::FileDescriptorProto& file) {
  if (file.syntax() == "editions") return no_editions("");
  return DeclarationScan(types_, declarations_).file(file);
}

std::string position_text(int line, int column) {
  return line < 0 ? "" : fmt::format("line {}, column {}: ", line + 1, column + 1);
}

}  // namespace taffrail::schema::protobuf
