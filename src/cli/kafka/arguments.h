// The words behind the name of one of Kafka's tools, read as Kafka's parser (jopt-simple) reads
// them: "--name value", "--name=value", the same with one dash, and "--" to end the options. The
// beginning of a name is taken too if only one option begins so. Pure.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace taffrail::cli {

/// What becomes of an option or a property that is given.
enum class Treatment : uint8_t {
  kActs,
  kHarmless,  ///< It changes no result here. Standard error says so.
  kRefused,
};

struct KafkaOption {
  enum Takes : uint8_t { kNothing, kValue, kInt, kLong, kValues, kPerhapsValue };
  std::string_view name;  ///< Without dashes.
  Takes takes = kNothing;
  std::string_view help;  ///< What it does, or why it does nothing.
  Treatment treatment = Treatment::kActs;
  char letter = 0;  ///< Its short form, if it has one.
};

using Properties = std::map<std::string, std::string>;

/// Hands out properties, and knows which nobody has asked for.
class PropertyReader {
 public:
  explicit PropertyReader(Properties properties) : rest_(std::move(properties)) {}
  std::optional<std::string> take(const std::string& key);
  /// As in Kafka, every value but "true" is false.
  bool flag(const std::string& key, bool otherwise = false);
  std::vector<std::string> rest() const;

 private:
  Properties rest_;
};

class KafkaArguments {
 public:
  using Names = std::initializer_list<std::string_view>;
  struct Given {
    std::string_view name;
    std::string value;
  };

  /// `known` outlives the result. Errors: kInvalid in the words of Kafka's tools, for an unknown
  /// option, a missing value and a number that is none; kUnsupported for an option that is refused.
  static Result<KafkaArguments> parse(std::span<const KafkaOption> known,
                                      std::span<const std::string> words);

  bool has(std::string_view name) const;
  /// How many of these were given.
  size_t count(Names names) const;
  /// The last value given; `otherwise` if the option is absent.
  std::string get(std::string_view name, std::string otherwise = {}) const;
  std::vector<std::string> all(std::string_view name) const;
  /// The value of an option that takes kInt or kLong.
  int64_t number(std::string_view name, int64_t otherwise) const;
  /// "key=value" of every option with one of these names. A key alone has an empty value.
  Properties pairs(Names names) const;
  /// All options in the order in which they were typed.
  const std::vector<Given>& in_order() const { return given_; }
  /// The words that belong to no option.
  const std::vector<std::string>& other_words() const { return other_words_; }

  /// Errors: kInvalid if `name` is absent.
  Result<> require(std::string_view name) const;
  /// Records that a part of the line cannot act beside the rest. A command that changes something
  /// is then refused, and one that only reads goes on with a warning.
  void object(std::string why) { objections_.push_back(std::move(why)); }
  /// Objects if `name` was given with one of `others`.
  void exclude(std::string_view name, Names others);
  /// Objects if `name` was given with none of `others`.
  void only_with(std::string_view name, Names others);
  const std::vector<std::string>& objections() const { return objections_; }
  /// What was passed over, as Kafka's parser passes over it.
  const std::vector<std::string>& remarks() const { return remarks_; }

 private:
  Result<> take(const KafkaOption& option, std::string value);

  std::vector<Given> given_;
  std::vector<std::string> other_words_;
  std::vector<std::string> objections_;
  std::vector<std::string> remarks_;
};

}  // namespace taffrail::cli
