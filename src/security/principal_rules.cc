#include "security/principal_rules.h"

#include <fmt/core.h>
#include <re2/re2.h>

#include <algorithm>
#include <optional>

#include "base/printable.h"

namespace taffrail::security {
namespace {

/// A part of a replacement: literal text, or the text of a group.
struct ReplacementPart {
  std::string literal;
  std::optional<size_t> group = {};
};

constexpr std::string_view kRuleSpace = " \t\r\n";

void skip_any_of(std::string_view& text, std::string_view characters) {
  text.remove_prefix(std::min(text.size(), text.find_first_not_of(characters)));
}

/// Takes the text before the next slash that is not escaped, and the slash.
Result<std::string_view> take_rule_part(std::string_view& text) {
  for (size_t i = 0; i < text.size(); i += text[i] == '\\' ? 2 : 1) {
    if (text[i] != '/') continue;
    const std::string_view part = text.substr(0, i);
    text.remove_prefix(i + 1);
    return part;
  }
  return fail(Errc::kInvalid,
              "a rule has the form RULE:pattern/replacement/, with L, U or nothing "
              "after the last slash");
}

/// RE2 accepts these constructs of Java, but gives them another meaning.
Result<> check_same_as_java(std::string_view pattern) {
  bool in_class = false;
  for (size_t i = 0; i < pattern.size(); i += pattern[i] == '\\' ? 2 : 1) {
    const std::string_view rest = pattern.substr(i);
    if (in_class && (rest.starts_with('[') || rest.starts_with("&&")))
      return fail(Errc::kInvalid, "nested and intersected character classes are not supported");
    if (rest.starts_with("\\v")) return fail(Errc::kInvalid, "\\v is not supported");
    if (!in_class && rest.starts_with("(?") &&
        rest.substr(0, rest.find_first_of(":)")).contains('U'))
      return fail(Errc::kInvalid, "the flag U is not supported");
    if (rest.starts_with('[') || rest.starts_with(']')) in_class = rest.starts_with('[');
  }
  return {};
}

// As in Java, a reference takes as many digits as still name a group. As in Kafka, a reference to a
// group that does not exist is literal text.
Result<std::vector<ReplacementPart>> parse_replacement(std::string_view text, size_t groups) {
  const auto digit_at = [&](size_t i) {
    return i < text.size() && text[i] >= '0' && text[i] <= '9';
  };
  std::vector<ReplacementPart> parts;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '$') {
      if (text[i] == '\\') ++i;  // take_rule_part() leaves no backslash at the end.
      parts.push_back({std::string(1, text[i])});
      continue;
    }
    if (!digit_at(i + 1))
      return fail(Errc::kInvalid, "in a replacement, the number of a group must follow $");
    auto group = static_cast<size_t>(text[i + 1] - '0');
    if (group > groups) {
      parts.push_back({"$"});
      continue;
    }
    for (++i; digit_at(i + 1); ++i) {
      const size_t longer = group * 10 + static_cast<size_t>(text[i + 1] - '0');
      if (longer > groups) break;
      group = longer;
    }
    parts.push_back({"", group});
  }
  return parts;
}

/// Java's String.replaceAll(), which also replaces an empty match at the end.
std::string replace_matches(const RE2& pattern, const std::vector<ReplacementPart>& replacement,
                            std::string_view subject) {
  const re2::StringPiece all(subject.data(), subject.size());
  std::vector<re2::StringPiece> groups(static_cast<size_t>(pattern.NumberOfCapturingGroups()) + 1);
  std::string out;
  size_t copied = 0;
  for (size_t from = 0; pattern.Match(all, from, all.size(), RE2::UNANCHORED, groups.data(),
                                      static_cast<int>(groups.size()));) {
    const auto begin = static_cast<size_t>(groups[0].data() - all.data());
    out += subject.substr(copied, begin - copied);
    for (const ReplacementPart& part : replacement)
      out += part.group ? std::string_view(groups[*part.group].data(), groups[*part.group].size())
                        : std::string_view(part.literal);
    from = copied = begin + groups[0].size();
    if (!groups[0].empty()) continue;
    std::string_view rest = subject.substr(from);
    if (rest.empty()) break;
    take_character(rest);
    from = subject.size() - rest.size();
  }
  out += subject.substr(copied);
  return out;
}

// In ASCII and in Latin-1, the last bytes of a letter's two forms differ in one bit.
Result<std::string> with_case(std::string name, bool lower) {
  for (std::string_view rest = name; !rest.empty();) {
    const uint32_t character = take_character(rest).value_or(0);
    const uint32_t capital = lower ? character : character - 0x20;
    if ((capital >= 'A' && capital <= 'Z') ||
        (capital >= 0xC0 && capital <= 0xDE && capital != 0xD7))
      name[name.size() - rest.size() - 1] ^= 0x20;
  }
  const bool ascii = std::ranges::all_of(name, [](char c) { return (c & 0x80) == 0; });
  if (!ascii && RE2::PartialMatch(name, RE2(lower ? "[\\p{Lu}\\p{Lt}]" : "[\\p{Ll}\\p{Lt}]")))
    return fail(Errc::kRefused, fmt::format("ssl.principal.mapping.rules cannot change the case of "
                                            "all letters in \"{}\"",
                                            printable(name)));
  return name;
}

RE2::Options quiet_options() {
  RE2::Options options;
  options.set_log_errors(false);
  return options;
}

}  // namespace

struct PrincipalRules::Rule {
  explicit Rule(std::string_view text) : pattern(std::string(text), quiet_options()) {}

  /// Takes a rule, without "RULE:", off the front of `text`.
  static Result<std::shared_ptr<const Rule>> take(std::string_view& text) {
    const std::string_view source = TRY(take_rule_part(text));
    const std::string_view target = TRY(take_rule_part(text));
    TRY(check_same_as_java(source));
    auto rule = std::make_shared<Rule>(source);
    if (!rule->pattern.ok())
      return fail(Errc::kInvalid, "the pattern is not supported: " + rule->pattern.error());
    const auto groups = static_cast<size_t>(rule->pattern.NumberOfCapturingGroups());
    rule->replacement = TRY(parse_replacement(target, groups));
    if (text.starts_with('L') || text.starts_with('U')) {
      rule->to_lower = text.starts_with('L');
      text.remove_prefix(1);
    }
    return rule;
  }

  RE2 pattern;
  std::vector<ReplacementPart> replacement;
  std::optional<bool> to_lower;  ///< Nothing: the case is kept.
};

Result<PrincipalRules> PrincipalRules::parse(std::string_view text) {
  PrincipalRules parsed;
  for (skip_any_of(text, " \t\r\n,"); !text.empty(); skip_any_of(text, " \t\r\n,")) {
    const std::string place = fmt::format("rule {}", parsed.rules_.size() + 1);
    if (text.starts_with("DEFAULT")) {
      text.remove_prefix(7);
      parsed.rules_.emplace_back();
    } else if (text.starts_with("RULE:")) {
      text.remove_prefix(5);
      auto rule = Rule::take(text);
      if (!rule) return fail(rule.error(), place);
      parsed.rules_.push_back(*std::move(rule));
    } else {
      return fail(Errc::kInvalid, place + " is neither DEFAULT nor RULE:pattern/replacement/");
    }
    skip_any_of(text, kRuleSpace);
    if (!text.empty() && !text.starts_with(','))
      return fail(Errc::kInvalid, fmt::format("{} is followed by \"{}\" instead of a comma", place,
                                              printable(text)));
  }
  if (parsed.rules_.empty()) return fail(Errc::kInvalid, "there is no rule");
  return parsed;
}

Result<std::string> PrincipalRules::apply(std::string_view subject) const {
  for (const auto& rule : rules_) {
    if (rule && !RE2::FullMatch(std::string(subject), rule->pattern)) continue;
    if (subject.empty()) break;
    std::string name =
        rule ? replace_matches(rule->pattern, rule->replacement, subject) : std::string(subject);
    if (name.empty()) break;
    if (rule && rule->to_lower) return with_case(std::move(name), *rule->to_lower);
    return name;
  }
  return fail(Errc::kRefused,
              fmt::format("ssl.principal.mapping.rules gives no name for the subject \"{}\"",
                          printable(subject)));
}

}  // namespace taffrail::security
