#include "cli/kafka/arguments.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "cli/kafka/java_properties.h"
#include "cli/kafka/text.h"
#include "cli/words.h"

namespace taffrail::cli {
namespace {

bool looks_like_option(std::string_view word) { return word.starts_with('-') && word.size() > 1; }

Result<const KafkaOption*> kafka_option_named(std::span<const KafkaOption> known,
                                              const std::string& name) {
  std::vector<const KafkaOption*> begun;
  std::vector<std::string> names;
  for (const KafkaOption& each : known) {
    if (each.name == name || (name.size() == 1 && name[0] == each.letter)) return &each;
    if (!name.empty() && each.name.starts_with(name)) begun.push_back(&each);
    names.push_back(fmt::format("--{}", each.name));
  }
  // An option that does not act makes no abbreviation ambiguous.
  if (begun.size() > 1)
    std::erase_if(begun, [](const auto* each) { return each->treatment != Treatment::kActs; });
  if (begun.size() == 1) return begun.front();
  return fail(Errc::kInvalid, fmt::format("{} is not a recognized option{}", name,
                                          did_you_mean("--" + name, names)));
}

}  // namespace

std::optional<std::string> PropertyReader::take(const std::string& key) {
  auto taken = rest_.extract(key);
  return taken ? std::optional(std::move(taken.mapped())) : std::nullopt;
}

bool PropertyReader::flag(const std::string& key, bool otherwise) {
  const auto value = take(key);
  return value ? lower_case(trimmed(*value)) == "true" : otherwise;
}

std::vector<std::string> PropertyReader::rest() const {
  std::vector<std::string> keys;
  for (const auto& [key, value] : rest_) keys.push_back(key);
  return keys;
}

Result<KafkaArguments> KafkaArguments::parse(std::span<const KafkaOption> known,
                                             std::span<const std::string> words) {
  KafkaArguments out;
  bool ended = false;
  for (size_t i = 0; i < words.size(); ++i) {
    const std::string& word = words[i];
    if (ended || !looks_like_option(word)) {
      out.other_words_.push_back(word);
      continue;
    }
    ended = word == "--";
    if (ended) continue;
    const size_t dashes = word.starts_with("--") ? 2 : 1;
    const size_t equals = std::min(word.find('='), word.size());
    const KafkaOption& option =
        *TRY(kafka_option_named(known, word.substr(dashes, equals - dashes)));
    const bool more = i + 1 < words.size();
    std::string value;
    if (equals < word.size())
      value = word.substr(equals + 1);
    else if (option.takes == KafkaOption::kPerhapsValue)
      value = more && !looks_like_option(words[i + 1]) ? words[++i] : "";
    else if (option.takes != KafkaOption::kNothing && more)
      value = words[++i];
    else if (option.takes != KafkaOption::kNothing)
      return fail(Errc::kInvalid, fmt::format("Option {} requires an argument", option.name));
    TRY(out.take(option, std::move(value)));
  }
  return out;
}

Result<> KafkaArguments::take(const KafkaOption& option, std::string value) {
  const std::string_view name = option.name;
  if (option.treatment == Treatment::kRefused)
    return fail(Errc::kUnsupported, fmt::format("--{} is not supported. {}", name, option.help));
  if ((option.takes == KafkaOption::kInt && !parse_java_number<int32_t>(value)) ||
      (option.takes == KafkaOption::kLong && !parse_java_number(value)))
    return fail(Errc::kInvalid,
                fmt::format("Cannot parse argument '{}' of option {}", value, name));
  if (option.treatment == Treatment::kHarmless && !has(name))
    remarks_.push_back(fmt::format("--{} has no effect. {}", name, option.help));
  if (option.takes == KafkaOption::kNothing) {
    if (!value.empty())
      remarks_.push_back(fmt::format("--{} takes no value, so '{}' is ignored.", name, value));
  } else if (option.takes != KafkaOption::kValues && get(name, value) != value) {
    // A shell alias often holds a first address, which the typed one replaces.
    (name == "bootstrap-server" ? remarks_ : objections_)
        .push_back(fmt::format("Found multiple arguments for option {}, but you asked for only one",
                               name));
  }
  given_.push_back({name, std::move(value)});
  return {};
}

bool KafkaArguments::has(std::string_view name) const {
  return std::ranges::any_of(given_, [&](const Given& each) { return each.name == name; });
}

size_t KafkaArguments::count(Names names) const {
  return static_cast<size_t>(std::ranges::count_if(names, [&](auto name) { return has(name); }));
}

std::string KafkaArguments::get(std::string_view name, std::string otherwise) const {
  const std::vector<std::string> values = all(name);
  return values.empty() ? otherwise : values.back();
}

std::vector<std::string> KafkaArguments::all(std::string_view name) const {
  std::vector<std::string> values;
  for (const Given& each : given_)
    if (each.name == name) values.push_back(each.value);
  return values;
}

int64_t KafkaArguments::number(std::string_view name, int64_t otherwise) const {
  return parse_java_number(get(name)).value_or(otherwise);
}

Properties KafkaArguments::pairs(Names names) const {
  Properties out;
  for (const std::string_view name : names)
    for (const std::string& pair : all(name)) {
      const size_t equals = pair.find('=');
      out[pair.substr(0, equals)] = equals == std::string::npos ? "" : pair.substr(equals + 1);
    }
  return out;
}

Result<> KafkaArguments::require(std::string_view name) const {
  if (has(name)) return {};
  return fail(Errc::kInvalid, fmt::format("Missing required argument \"[{}]\"", name));
}

void KafkaArguments::exclude(std::string_view name, Names others) {
  for (const std::string_view other : others)
    if (other != name && has(name) && has(other))
      object(fmt::format("Option \"[{}]\" can't be used with option \"[{}]\"", name, other));
}

void KafkaArguments::only_with(std::string_view name, Names others) {
  if (has(name) && count(others) == 0)
    object(fmt::format("Option(s) [{}] are unavailable given other options on the command line",
                       name));
}

}  // namespace taffrail::cli
