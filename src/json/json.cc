#include "json/json.h"

#include "base/text/numbers.h"
#include "base/text/utf8.h"

namespace taffrail::json {
namespace {

/// Collects small pieces on the stack, because each append to a string is a call.
class Writer {
 public:
  explicit Writer(std::string& out) : out_(out) {}
  void operator+=(char byte) {
    if (size_ == sizeof(buffer_)) flush();
    buffer_[size_++] = byte;
  }
  void operator+=(std::string_view text) {
    if (text.size() > sizeof(buffer_) - size_) flush();
    if (text.size() > sizeof(buffer_))
      out_ += text;
    else
      size_ += text.copy(buffer_ + size_, text.size());
  }
  void flush() { out_.append(buffer_, std::exchange(size_, 0)); }

 private:
  std::string& out_;
  size_t size_ = 0;
  char buffer_[512];
};

void write_escape(Writer& out, uint8_t byte) {
  constexpr std::string_view kShort = "\"\\\b\f\n\r\t";
  constexpr std::string_view kHex = "0123456789ABCDEF";
  out += '\\';
  if (const size_t i = kShort.find(static_cast<char>(byte)); i != std::string_view::npos) {
    out += "\"\\bfnrt"[i];
    return;
  }
  out += "u00";
  out += kHex[byte >> 4];
  out += kHex[byte & 15];
}

void write_quoted(Writer& out, std::string_view text) {
  out += '"';
  size_t copied = 0;
  for (size_t i = 0; i < text.size();) {
    const auto byte = static_cast<uint8_t>(text[i]);
    if (byte >= 0x20 && byte < 0x80 && byte != '"' && byte != '\\') {
      ++i;
      continue;
    }
    const size_t plain = byte >= 0x80 ? character_size(text.substr(i)) : 0;
    if (plain > 0) {
      i += plain;
      continue;
    }
    out += text.substr(copied, i - copied);
    if (byte < 0x80)
      write_escape(out, byte);
    else
      out += "\xef\xbf\xbd";
    copied = ++i;
  }
  out += text.substr(copied);
  out += '"';
}

/// `depth` is negative for text without spaces.
void write_value(Writer& out, const Value& value, int depth) {
  const int inner = depth < 0 ? depth : depth + 1;
  const auto break_line = [&](int at) {
    if (at >= 0) out += '\n';
    for (int i = 0; i < at; ++i) out += "  ";
  };
  if (const std::string* text = value.string()) {
    write_quoted(out, *text);
  } else if (const Number* number = value.number()) {
    out += number->text;
  } else if (const Array* items = value.array()) {
    out += '[';
    for (const Value& item : *items) {
      if (&item != items->data()) out += ',';
      break_line(inner);
      write_value(out, item, inner);
    }
    if (!items->empty()) break_line(depth);
    out += ']';
  } else if (const Object* members = value.object()) {
    out += '{';
    for (const Member& member : *members) {
      if (&member != members->data()) out += ',';
      break_line(inner);
      write_quoted(out, member.first);
      out += ':';
      if (depth >= 0) out += ' ';
      write_value(out, member.second, inner);
    }
    if (!members->empty()) break_line(depth);
    out += '}';
  } else {
    out += value.is_null() ? "null" : *value.boolean() ? "true" : "false";
  }
}

}  // namespace

void write_string(std::string& out, std::string_view text) {
  Writer writer(out);
  write_quoted(writer, text);
  writer.flush();
}

std::optional<int64_t> Value::integer() const {
  return number() != nullptr ? parse_number(number()->text) : std::nullopt;
}

const Value* Value::find(std::string_view name) const {
  if (const Object* members = object())
    for (auto it = members->rbegin(); it != members->rend(); ++it)
      if (it->first == name) return &it->second;
  return nullptr;
}

std::string_view Value::kind_name() const {
  constexpr std::string_view kNames[] = {"null",     "a boolean", "a number",
                                         "a string", "an array",  "an object"};
  return kNames[held_.index()];
}

void Value::write(std::string& out) const {
  Writer writer(out);
  write_value(writer, *this, -1);
  writer.flush();
}

std::string Value::text() const {
  std::string out;
  write(out);
  return out;
}

std::string Value::indented() const {
  std::string out;
  Writer writer(out);
  write_value(writer, *this, 0);
  writer.flush();
  return out;
}

bool Value::operator==(const Value& other) const { return held_ == other.held_; }

}  // namespace taffrail::json
