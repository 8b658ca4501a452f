// Kafka's shell tools, without a JVM: `kafka-topics` and its like take the options that those take
// and print what those print. Called by their names (a link to this program is enough, with or
// without ".sh"), or as the first word behind `taffrail`.
#pragma once

#include <map>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "cli/app.h"
#include "cli/command.h"
#include "client/metadata.h"

namespace taffrail::cli {

/// Whether `word` is the name of one of Kafka's tools, served here or not.
bool is_kafka_tool(std::string_view word);
/// `arguments` begin with the tool's name.
std::variant<Invocation, Answer> parse_kafka_tool(const std::vector<std::string>& arguments);

/// An option of such a tool, without its "--".
struct KafkaOption {
  enum Takes : uint8_t { kNothing, kValue, kPerhapsValue };
  std::string_view name;
  Takes takes = kNothing;
  std::string_view help;
};

/// What was typed behind a tool's name.
class KafkaArguments {
 public:
  /// "--name value", "--name=value", and the beginning of a name where only one begins so. Errors:
  /// kInvalid in the words of Kafka's tools.
  static Result<KafkaArguments> parse(std::span<const KafkaOption> known,
                                      std::span<const std::string> words);

  bool has(std::string_view name) const { return given_.contains(name); }
  /// The last one given; `otherwise` if there is none.
  std::string get(std::string_view name, std::string otherwise = {}) const;
  std::vector<std::string> all(std::string_view name) const;
  /// That option as a whole number. Errors: kInvalid.
  Result<int64_t> number(std::string_view name, int64_t otherwise) const;
  /// "a=1" of every option with one of these names. Errors: kInvalid.
  Result<std::map<std::string, std::string>> pairs(
      std::initializer_list<std::string_view> names) const;

 private:
  std::map<std::string, std::vector<std::string>, std::less<>> given_;
};

/// A tool: its options, what is wrong with them together, and what it does.
struct KafkaTool {
  std::string_view name;  ///< "kafka-topics".
  std::string_view what;  ///< One sentence.
  std::span<const KafkaOption> options;
  /// Errors: kInvalid, in the words of Kafka's tool.
  Result<> (*check)(const KafkaArguments& arguments);
  Result<ExitCode> (*run)(Task& task, Session& session, const KafkaArguments& arguments);
  bool winds_down = false;  ///< As Invocation::winds_down.
};
const KafkaTool& kafka_topics_tool();
const KafkaTool& kafka_console_producer_tool();
const KafkaTool& kafka_console_consumer_tool();
const KafkaTool& kafka_consumer_groups_tool();
const KafkaTool& kafka_configs_tool();

/// What the broker itself said, without the names that the client put before it.
std::string said_by_broker(const Error& error);
/// Whether `name` is matched by Kafka's filter of topics: names or expressions between commas.
/// An empty filter, as from an unset variable of a shell, matches nothing.
bool topic_matches(std::string_view filter, std::string_view name);

}  // namespace taffrail::cli
