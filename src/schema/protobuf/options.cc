#include "schema/protobuf/options.h"

#include <fmt/core.h>
#include <google/protobuf/io/tokenizer.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>

#include <map>
#include <set>

#include "base/text/strings.h"
#include "base/text/utf8.h"
#include "schema/protobuf/builtin.h"
#include "schema/protobuf/library.h"
#include "schema/protobuf/limits.h"
#include "schema/protobuf/scalars.h"
#include "schema/protobuf/wire.h"
#include "schema/schema.h"

namespace taffrail::schema::protobuf {
namespace {

using pb::io::Tokenizer;

constexpr uint32_t kUninterpretedOption = 999;

std::unexpected<Error> option_too_deep() {
  return fail(Errc::kTooLarge, fmt::format("an option is nested more than {} deep", kNestingMax));
}

// Looks in the scopes around `scope`, from the innermost. A leading dot marks a full name.
const Field* find_extension(const Message& type, std::string_view scope, std::string_view name) {
  if (name.starts_with('.')) return type.named(fmt::format("[{}]", name.substr(1)));
  for (std::string key = fmt::format("[{}", scope);;) {
    const size_t dot = scope.rfind('.');
    scope = scope.substr(0, dot == scope.npos ? 0 : dot);
    key.resize(scope.empty() ? 1 : scope.size() + 2);
    const Field* field = type.named(key.append(name) += ']');
    if (field != nullptr || scope.empty()) return field;
  }
}

// In the text format, a group goes by the name of its type.
std::string_view text_name(const Field& field) {
  if (field.kind != Kind::kGroup || field.is_extension()) return field.name;
  const std::string_view type = field.message->full_name;
  return type.substr(type.rfind('.') + 1);
}

class OptionReader final : SyntaxErrors {
 public:
  OptionReader(const OptionOwner& owner, const OptionText& option, std::string& out)
      : owner_(owner),
        name_(option.name),
        input_(option.value.data(), static_cast<int>(option.value.size())),
        tokens_(&input_, this),
        out_(out) {
    tokens_.set_allow_f_after_float(true);
    tokens_.Next();
  }

  Result<> read() {
    if (name_.empty() || name_.size() > kNestingMax) return option_too_deep();
    const Field* field = nullptr;
    for (const Types* types : {&standard_types(), &owner_.types})
      if (const Message* type = types->find(owner_.options_type); type && field == nullptr)
        field = member(*type, name_[0]);
    if (field == nullptr || field->number == kUninterpretedOption)
      return fail(Errc::kInvalid, "it is unknown; import the file that declares it");
    TRY(path(*field, 1));
    if (failed_ || tokens_.current().type != Tokenizer::TYPE_END) return unexpected();
    return {};
  }

 private:
  void on_syntax_error(int, int, std::string_view) override { failed_ = true; }

  const std::string& token() { return tokens_.current().text; }
  bool take(std::string_view text) { return token() == text && (tokens_.Next(), true); }
  std::unexpected<Error> unexpected() {
    return fail(Errc::kInvalid,
                token().empty() ? "its value is incomplete" : "unexpected " + excerpt(token()));
  }

  const Field* member(const Message& type, std::string name) const {
    if (name.starts_with('('))
      return find_extension(type, owner_.full_name, name.substr(1, name.size() - 2));
    if (const Field* field = type.named(name)) return field;
    name = lower_case(name);
    const Field* group = type.named(name);
    return group != nullptr && group->kind == Kind::kGroup ? group : nullptr;
  }

  Result<const Field*> known_member(const Message& type, const std::string& name) const {
    if (const Field* field = member(type, name)) return field;
    return fail(Errc::kInvalid, fmt::format("{} has no field {}", type.full_name, excerpt(name)));
  }

  // `field` is what the first `parts` of the option's name lead to.
  Result<> path(const Field& field, size_t parts) {
    if (parts == name_.size()) return value_or_list(field, parts);
    if (field.message == nullptr)
      return fail(Errc::kInvalid, fmt::format("{} is not a message", field.name));
    const size_t begin = begin_nested(out_, field);
    TRY(path(*TRY(known_member(*field.message, name_[parts])), parts + 1));
    end_nested(out_, field, begin);
    return {};
  }

  Result<> value_or_list(const Field& field, size_t depth) {
    if (!field.is_repeated() || !take("[")) return value(field, depth);
    for (; !take("]"); take(",")) TRY(value(field, depth));
    return {};
  }

  Result<> value(const Field& field, size_t depth) {
    if (depth > kNestingMax) return option_too_deep();
    if (field.message != nullptr) return message(field, depth);
    if (field.is_text()) {
      if (tokens_.current().type != Tokenizer::TYPE_STRING) return unexpected();
      std::string text;
      for (; tokens_.current().type == Tokenizer::TYPE_STRING; tokens_.Next())
        Tokenizer::ParseStringAppend(token(), &text);
      append_sized(out_, field.number, text);
      return {};
    }
    const std::string sign = take("-") ? "-" : "";
    const uint64_t bits = TRY(scalar_bits(field, scalar(field, sign)));
    tokens_.Next();
    append_tag(out_, field.number, wire_of(field.kind));
    append_number(out_, wire_of(field.kind), bits);
    return {};
  }

  json::Value scalar(const Field& field, const std::string& sign) {
    std::string text = token();
    if (uint64_t number = 0; tokens_.current().type == Tokenizer::TYPE_INTEGER &&
                             Tokenizer::ParseInteger(text, UINT64_MAX, &number))
      text = std::to_string(number);
    if (tokens_.current().type == Tokenizer::TYPE_FLOAT && text.ends_with('f')) text.pop_back();
    if (field.kind == Kind::kBool && sign.empty()) {
      if (text == "true" || text == "True" || text == "t" || text == "1") return true;
      if (text == "false" || text == "False" || text == "f" || text == "0") return false;
    }
    if (field.kind != Kind::kEnum && text == "nan") return "NaN";
    if (field.kind != Kind::kEnum && (text == "inf" || text == "infinity")) text = "Infinity";
    return sign + text;
  }

  Result<> message(const Field& field, size_t depth) {
    const std::string_view close = take("{") ? "}" : take("<") ? ">" : "";
    if (close.empty()) return unexpected();
    const size_t begin = begin_nested(out_, field);
    while (!take(close)) {
      const Field& inner = *TRY(known_member(*field.message, TRY(field_name())));
      take(":");
      TRY(value_or_list(inner, depth + 1));
      if (!take(",")) take(";");
    }
    end_nested(out_, field, begin);
    return {};
  }

  Result<std::string> field_name() {
    const bool is_extension = take("[");
    std::string name;
    do {
      if (tokens_.current().type != Tokenizer::TYPE_IDENTIFIER) return unexpected();
      name = qualified(name, token());
      tokens_.Next();
    } while (is_extension && name.size() <= kNameBytesMax && take("."));
    if (is_extension && !take("]")) return unexpected();
    return is_extension ? "(" + name + ")" : name;
  }

  const OptionOwner& owner_;
  const std::vector<std::string>& name_;
  bool failed_ = false;
  pb::io::ArrayInputStream input_;
  Tokenizer tokens_;
  std::string& out_;
};

class OptionPrinter {
 public:
  OptionPrinter(const OptionOwner& owner, std::string_view bytes) : owner_(owner), reader_(bytes) {}

  Result<std::vector<std::string>> print() {
    std::vector<std::string> lines;
    const Message* own = owner_.types.find(owner_.options_type);
    const Fields fields = TRY(split({reader_.whole()}));
    for (const auto& [number, slots] : fields) {
      const Field* field = standard_types().find(owner_.options_type)->numbered(number);
      if (field == nullptr && own != nullptr) field = own->numbered(number);
      if (field == nullptr)
        return fail(Errc::kInvalid, fmt::format("no imported file declares option {}", number));
      const std::string name = field->is_extension() ? extension_name(*own, *field) : field->name;
      const auto texts = TRY(values(*field, slots, 1));
      for (const std::string& text : texts) lines.push_back(TRY(counted(name)) + " = " + text);
    }
    return lines;
  }

 private:
  using Slots = std::vector<Slot>;
  using Fields = std::map<uint32_t, Slots>;

  // Java's registry client recognises its own options only without a leading dot, so the dot is
  // written only if an enclosing scope could hide the name.
  std::string extension_name(const Message& type, const Field& field) const {
    const std::string name = field.name.substr(1, field.name.size() - 2);
    const bool is_hidden = owner_.full_name.contains("." + name.substr(0, name.find('.')) + ".") ||
                           find_extension(type, owner_.full_name, name) != &field;
    return fmt::format("({}{})", is_hidden ? "." : "", name);
  }

  // A few bytes can stand for a long name, so the text is limited while it grows.
  Result<std::string> counted(std::string_view text) {
    size_bytes_ += text.size();
    if (size_bytes_ <= kTextSizeMax) return std::string(text);
    return fail(Errc::kTooLarge, fmt::format("the options take more than {} bytes", kTextSizeMax));
  }

  Result<Fields> split(const Slots& parts) {
    Slots all;
    for (const Slot& part : parts) TRY(reader_.split(part, all));
    Fields fields;
    for (const Slot& slot : all) fields[slot.number].push_back(slot);
    return fields;
  }

  Result<std::string> scalar(const Field& field, uint64_t bits) {
    if (field.enumeration != nullptr && field.enumeration->is_null) return counted("NULL_VALUE");
    std::string text;
    append_scalar(text, field, bits);
    std::erase_if(text, [](char c) { return c == '"' || c == '+'; });  // Java refuses "1e+30".
    if (field.kind != Kind::kDouble && field.kind != Kind::kFloat) return counted(text);
    if (text == "NaN") return counted("nan");
    if (text.ends_with("Infinity")) return counted(text[0] == '-' ? "-inf" : "inf");
    return counted(text.find_first_of(".e") == text.npos ? text + ".0" : text);
  }

  Result<std::vector<std::string>> values(const Field& field, const Slots& slots, size_t depth) {
    const auto malformed = [&] {
      return fail(Errc::kInvalid, fmt::format("the option {} is malformed", field.name));
    };
    for (const Slot& slot : slots)
      if (!fits(field, slot.wire)) return malformed();
    std::vector<std::string> texts;
    if (!field.is_repeated() && field.message != nullptr) {
      texts.push_back(TRY(message(*field.message, slots, depth)));
      return texts;
    }
    if (!field.is_repeated() && slots.size() > 1)
      return fail(Errc::kInvalid, fmt::format("the option {} is set twice", field.name));
    for (Slot slot : slots) {
      if (field.message != nullptr) {
        texts.push_back(TRY(message(*field.message, {slot}, depth)));
      } else if (field.is_text()) {
        texts.push_back(TRY(counted(literal(reader_.text(slot)))));
      } else {
        while (slot.begin < slot.end) {
          const auto bits = reader_.take(slot, wire_of(field.kind));
          if (!bits) return malformed();
          texts.push_back(TRY(scalar(field, *bits)));
        }
      }
    }
    if (!field.is_map) return texts;
    const std::multiset<std::string> sorted(texts.begin(), texts.end());
    return std::vector<std::string>(sorted.begin(), sorted.end());
  }

  Result<std::string> message(const Message& type, const Slots& parts, size_t depth) {
    if (depth > kNestingMax) return option_too_deep();
    std::string text;
    const Fields fields = TRY(split(parts));
    for (const auto& [number, slots] : fields) {
      const Field* field = type.numbered(number);
      if (field == nullptr)
        return fail(Errc::kInvalid, fmt::format("an option sets field {} of {}, which is unknown",
                                                number, type.full_name));
      const auto texts = TRY(values(*field, slots, depth + 1));
      if (texts.empty()) continue;
      // protoc keeps or drops such a zero, depending on how the source spells the option.
      if (!field->has_presence && !field->is_repeated() &&
          (field->is_text() ? reader_.text(slots[0]).empty() : reader_.bits(slots[0]) == 0))
        continue;
      text.append(text.empty() ? "{ " : ", ").append(TRY(counted(text_name(*field))));
      text += field->is_repeated() ? ": [" : ": ";
      text += joined(texts);
      if (field->is_repeated()) text += ']';
    }
    return text.empty() ? "{}" : text + " }";
  }

  const OptionOwner& owner_;
  WireReader reader_;
  size_t size_bytes_ = 0;
};

}  // namespace

Result<> encode_option(const OptionOwner& owner, const OptionText& option, std::string& out) {
  const auto done = OptionReader(owner, option, out).read();
  if (done) return {};
  std::string name;
  for (const std::string& part : option.name) name.append(name.empty() ? "" : ".") += part;
  return fail(done.error(), "option " + excerpt(name));
}

Result<std::vector<std::string>> print_options(const OptionOwner& owner, std::string_view bytes) {
  auto lines = OptionPrinter(owner, bytes).print();
  if (lines) return lines;
  const Error& error = lines.error();
  return fail({error.code == Errc::kCorrupt ? Errc::kInvalid : error.code, error.message},
              owner.full_name.ends_with('.') ? "the file" : owner.full_name);
}

std::string literal(std::string_view bytes) {
  const bool is_text = is_utf8(bytes);
  std::string text = "\"";
  for (const char c : bytes) {
    const auto byte = static_cast<uint8_t>(c);
    if (c == '"' || c == '\\' || c == '\n')
      text.append("\\").push_back(c == '\n' ? 'n' : c);
    else if (byte < 0x20 || byte == 0x7f || (byte > 0x7f && !is_text))
      text += fmt::format("\\{:03o}", byte);
    else
      text += c;
  }
  return text + '"';
}

}  // namespace taffrail::schema::protobuf
