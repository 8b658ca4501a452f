#include "cli/kafka_tools.h"

#include <fmt/core.h>
#include <re2/re2.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "base/plant.h"
#include "cli/words.h"

namespace taffrail::cli {
namespace {

std::array<const KafkaTool*, 5> kafka_tools() {
  return {&kafka_topics_tool(), &kafka_console_producer_tool(), &kafka_console_consumer_tool(),
          &kafka_consumer_groups_tool(), &kafka_configs_tool()};
}

std::string_view without_sh(std::string_view name) {
  return name.ends_with(".sh") ? name.substr(0, name.size() - 3) : name;
}

std::string options_text(const KafkaTool& tool) {
  std::string text = fmt::format("{:<40} Description\n{:<40} -----------\n", "Option", "------");
  for (const KafkaOption& option : tool.options)
    text += fmt::format("{:<40} {}\n",
                        fmt::format("--{}{}", option.name,
                                    option.takes == KafkaOption::kNothing ? ""
                                    : option.takes == KafkaOption::kValue ? " <value>"
                                                                          : " [value]"),
                        option.help);
  return text;
}

/// Our equivalent of another Kafka script; empty if there is none.
std::string_view instead_of(std::string_view script) {
  constexpr std::array<std::pair<std::string_view, std::string_view>, 7> kOthers{{
      {"kafka-server-start", "`taffrail serve --config server.properties` starts a broker"},
      {"kafka-server-stop", "SIGTERM, or Ctrl-C, stops `taffrail serve`"},
      {"kafka-storage", "nothing has to be formatted: `taffrail serve --config server.properties`"},
      {"kafka-reassign-partitions", "`taffrail topic move` gives a partition other replicas"},
      {"kafka-transactions", "`taffrail txn` lists, shows and aborts transactions"},
      {"kafka-leader-election", "`taffrail topic elect` hands a partition to its preferred leader"},
      {"kafka-delete-records", "`taffrail topic trim` removes the oldest records"},
  }};
  for (const auto& [name, instead] : kOthers)
    if (name == script) return instead;
  return "";
}

Answer refused(const KafkaTool& tool, const std::string& why) {
  return {"", why + "\n" + options_text(tool), ExitCode::kFailed};
}

}  // namespace

bool is_kafka_tool(std::string_view word) { return word.starts_with("kafka-"); }

std::variant<Invocation, Answer> parse_kafka_tool(const std::vector<std::string>& arguments) {
  const std::string name(without_sh(arguments.front()));
  const KafkaTool* tool = nullptr;
  std::vector<std::string> known;
  for (const KafkaTool* each : kafka_tools()) {
    known.emplace_back(each->name);
    if (each->name == name) tool = each;
  }
  if (const std::string_view instead = instead_of(name); !instead.empty())
    return Answer{"", fmt::format("taffrail: there is no {} here: {}\n", name, instead),
                  ExitCode::kUsage};
  if (tool == nullptr) {
    std::string all;
    for (const std::string& each : known) all += (all.empty() ? "" : ", ") + each;
    return Answer{"",
                  fmt::format("taffrail: {} is not among the tools that are served here: {}{}\n",
                              name, all, did_you_mean(name, known)),
                  ExitCode::kUsage};
  }
  const std::span<const std::string> words(arguments.begin() + 1, arguments.end());
  const auto parsed = KafkaArguments::parse(tool->options, words);
  if (!parsed) return refused(*tool, parsed.error().message);
  if (parsed->has("help"))
    return Answer{fmt::format("{}\n{}", tool->what, options_text(*tool)), "", ExitCode::kOk};
  if (parsed->has("version")) return parse_command_line({"--version"});
  const Result<> fits = tool->check(*parsed);
  if (!fits) return refused(*tool, fits.error().message);
  Invocation chosen;
  chosen.global.bootstrap =
      parsed->get("bootstrap-server", parsed->get("broker-list", chosen.global.bootstrap));
  chosen.global.timeout_s = 30;
  chosen.winds_down = tool->winds_down;
  chosen.body = [tool, given = *parsed](Task& task, Session& session) {
    return tool->run(task, session, given);
  };
  return chosen;
}

Result<KafkaArguments> KafkaArguments::parse(std::span<const KafkaOption> known,
                                             std::span<const std::string> words) {
  KafkaArguments out;
  for (size_t i = 0; i < words.size(); ++i) {
    const std::string& word = words[i];
    if (!word.starts_with("--"))
      return fail(Errc::kInvalid, fmt::format("{} is not a recognized option", word));
    const size_t equals = std::min(word.find('='), word.size());
    const std::string name = word.substr(2, equals - 2);
    const KafkaOption* option = nullptr;
    size_t matches = 0;
    for (const KafkaOption& each : known) {
      if (each.name == name) {
        option = &each;
        matches = 1;
        break;
      }
      if (name.empty() || !each.name.starts_with(name)) continue;
      option = &each;
      ++matches;
    }
    if (matches != 1) {
      std::vector<std::string> names;
      for (const KafkaOption& each : known) names.push_back(fmt::format("--{}", each.name));
      return fail(Errc::kInvalid, fmt::format("{} is not a recognized option{}", name,
                                              did_you_mean("--" + name, names)));
    }
    std::vector<std::string>& values = out.given_[std::string(option->name)];
    if (equals < word.size()) {
      values.push_back(word.substr(equals + 1));
    } else if (option->takes == KafkaOption::kValue) {
      if (i + 1 == words.size())
        return fail(Errc::kInvalid, fmt::format("Option {} requires an argument", option->name));
      values.push_back(words[++i]);
    } else if (option->takes == KafkaOption::kPerhapsValue && i + 1 < words.size() &&
               !words[i + 1].starts_with("-")) {
      values.push_back(words[++i]);
    }
  }
  return out;
}

std::string KafkaArguments::get(std::string_view name, std::string otherwise) const {
  const auto found = given_.find(name);
  return found == given_.end() || found->second.empty() ? otherwise : found->second.back();
}

std::vector<std::string> KafkaArguments::all(std::string_view name) const {
  const auto found = given_.find(name);
  return found == given_.end() ? std::vector<std::string>() : found->second;
}

Result<int64_t> KafkaArguments::number(std::string_view name, int64_t otherwise) const {
  if (!has(name)) return otherwise;
  const std::string text = get(name);
  int64_t value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc() || end != text.data() + text.size())
    return fail(Errc::kInvalid, fmt::format("Cannot parse argument '{}' of option {}", text, name));
  return value;
}

Result<std::map<std::string, std::string>> KafkaArguments::pairs(
    std::initializer_list<std::string_view> names) const {
  std::map<std::string, std::string> out;
  for (const std::string_view name : names)
    for (const std::string& pair : all(name)) {
      const size_t equals = pair.find('=');
      if (equals == std::string::npos)
        return fail(Errc::kInvalid, fmt::format("Invalid argument '{}' of option {}: it takes "
                                                "key=value",
                                                pair, name));
      out[pair.substr(0, equals)] = pair.substr(equals + 1);
    }
  return out;
}

std::string said_by_broker(const Error& error) {
  // "TOPIC_ALREADY_EXISTS (36): topic t: Topic 't' already exists."
  std::string_view text = error.message;
  const size_t code = text.find("): ");
  if (code == std::string_view::npos || text.find(' ') > code) return error.message;
  text.remove_prefix(code + 3);
  const size_t about = text.find(": ");
  return std::string(about == std::string_view::npos ? text : text.substr(about + 2));
}

bool topic_matches(std::string_view filter, std::string_view name) {
  const bool bug_v04 = PLANT("V04 an empty name selects every topic");
  if (filter.empty()) return bug_v04;
  if (filter == name) return true;
  std::string expression(filter);
  std::erase_if(expression, [](char c) { return c == ' ' || c == '"' || c == '\''; });
  std::replace(expression.begin(), expression.end(), ',', '|');
  RE2::Options quiet;
  quiet.set_log_errors(false);
  const RE2 compiled(expression, quiet);
  return compiled.ok() && RE2::FullMatch(re2::StringPiece(name.data(), name.size()), compiled);
}

}  // namespace taffrail::cli
