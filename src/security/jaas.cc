#include "security/jaas.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text/strings.h"
#include "base/text/utf8.h"

namespace taffrail::security {
namespace {

/// Words, quoted strings and comments are those of Java's StreamTokenizer.
class JaasReader {
 public:
  /// `system` is null for a text that is no file.
  JaasReader(std::string_view text, const SystemProperties* system)
      : text_(text), system_(system) {}

  bool at_end() {
    skip_blanks();
    return at_ == text_.size();
  }

  bool take(char wanted) {
    if (at_end() || text_[at_] != wanted) return false;
    ++at_;
    return true;
  }

  /// A word, or a string in quotes.
  Result<std::string> read_text(std::string_view what) {
    if (take('"')) return read_quoted('"');
    if (take('\'')) return read_quoted('\'');
    const size_t start = at_;
    while (at_ < text_.size() && is_in_word(text_[at_])) ++at_;
    if (at_ == start) return expected(what);
    return std::string(text_.substr(start, at_ - start));
  }

  Result<JaasModule> read_module() {
    constexpr std::string_view kFlags = "required, requisite, sufficient or optional";
    JaasModule module;
    module.class_name = TRY(read_text("the class of a login module"));
    skip_blanks();
    const size_t flag_at = at_;
    std::string flag = lower_case(TRY(read_text(kFlags)));
    if (flag != "required" && flag != "requisite" && flag != "sufficient" && flag != "optional") {
      at_ = flag_at;
      return expected(kFlags);
    }
    while (!take(';')) {
      std::string name = TRY(read_text("an option or a semicolon"));
      if (!take('=')) return expected("an equals sign");
      std::string value = TRY(read_text("a value in quotes"));
      if (system_ != nullptr) TRY(expand(value));
      module.options[std::move(name)] = std::move(value);
    }
    return module;
  }

  std::unexpected<Error> expected(std::string_view what) const {
    if (text_.substr(at_).starts_with('#') && (at_ == 0 || is_blank(text_[at_ - 1])))
      return refuse("a comment must begin with //, not with #");
    return refuse(fmt::format("expected {}", what));
  }

  std::unexpected<Error> refuse(std::string_view why) const {
    const std::string_view before = text_.substr(0, at_);
    return fail(Errc::kInvalid,
                fmt::format("line {}, column {}: {}", std::ranges::count(before, '\n') + 1,
                            at_ - (before.rfind('\n') + 1) + 1, why));
  }

 private:
  Result<> expand(std::string& value) const {
    for (size_t at = value.find("${"); at != std::string::npos; at = value.find("${", at)) {
      const size_t end = value.find('}', at);
      if (end == std::string::npos) break;
      const auto found = system_->find(value.substr(at + 2, end - at - 2));
      if (found == system_->end())
        return refuse("${NAME} stands for a system property, so add -DNAME=VALUE to KAFKA_OPTS");
      value.replace(at, end + 1 - at, found->second);
      at += found->second.size();
    }
    return {};
  }

  static bool is_blank(char c) { return static_cast<unsigned char>(c) <= ' '; }

  static bool is_in_word(char c) {
    return is_alphanumeric(c) || static_cast<unsigned char>(c) > 127 ||
           std::string_view("._-$*").contains(c);
  }

  /// A comment without an end is left for the caller to refuse.
  void skip_blanks() {
    while (at_ < text_.size()) {
      const std::string_view rest = text_.substr(at_);
      if (is_blank(rest.front()))
        ++at_;
      else if (rest.starts_with("//"))
        at_ += std::min(rest.find_first_of("\r\n"), rest.size());
      else if (rest.starts_with("/*") && rest.find("*/", 2) != std::string_view::npos)
        at_ += rest.find("*/", 2) + 2;
      else
        return;
    }
  }

  Result<std::string> read_quoted(char quote) {
    std::string out;
    while (at_ < text_.size() && text_[at_] != '\n' && text_[at_] != '\r') {
      const char c = text_[at_++];
      if (c == quote) return out;
      if (c == '\\' && at_ < text_.size())
        read_escape(out);
      else
        out += c;
    }
    return expected("a closing quote");
  }

  void read_escape(std::string& out) {
    const auto is_octal = [&] {
      return at_ < text_.size() && text_[at_] >= '0' && text_[at_] < '8';
    };
    if (!is_octal()) {
      const char c = text_[at_++];
      const size_t known = std::string_view("abfnrtv").find(c);
      out += known == std::string_view::npos ? c : "\a\b\f\n\r\t\v"[known];
      return;
    }
    int code = 0;
    for (int left = text_[at_] <= '3' ? 3 : 2; left > 0 && is_octal(); --left)
      code = code * 8 + (text_[at_++] - '0');
    // The number is that of a character, which Kafka sends in UTF-8.
    append_utf8(out, static_cast<uint32_t>(code));
  }

  const std::string_view text_;
  const SystemProperties* const system_;
  size_t at_ = 0;
};

}  // namespace

Result<std::vector<JaasModule>> parse_jaas_config(std::string_view text) {
  JaasReader reader(text, nullptr);
  std::vector<JaasModule> modules;
  do {
    modules.push_back(TRY(reader.read_module()));
  } while (!reader.at_end());
  return modules;
}

Result<JaasFile> parse_jaas_file(std::string_view text, const SystemProperties& system) {
  JaasReader reader(text, &system);
  JaasFile file;
  while (!reader.at_end()) {
    const auto [section, is_new] = file.try_emplace(TRY(reader.read_text("the name of a section")));
    if (!is_new) return reader.refuse("an earlier section has the same name");
    if (!reader.take('{')) return reader.expected("an opening brace");
    while (!reader.take('}')) section->second.push_back(TRY(reader.read_module()));
    if (!reader.take(';')) return reader.expected("a semicolon");
  }
  return file;
}

}  // namespace taffrail::security
