// How a subcommand declares its flags, beside its body:
//
//   Subcommand c = topic.add("grow", "Add partitions to a topic");
//   TopicGrow& o = c.runs(&topic_grow);
//   c.option("NAME", o.name, "The topic").required();
//
// CLI11 does the parsing, and is slow to compile, so parser.cc includes it on behalf of all
// subcommands. Subcommand and Flag are handles, which are valid while the tree is being declared
// and parsed.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/app.h"
#include "cli/command.h"

namespace CLI {
class App;
class Option;
}  // namespace CLI

namespace taffrail::cli {

/// The outcome of parsing: a command to run, or else an answer to print at once.
struct Parsed {
  Invocation invocation;
  std::optional<Answer> answer;
};

struct CommandTree;

/// An option, a switch or a positional argument.
class Flag {
 public:
  Flag(CommandTree& tree, CLI::Option& option) : tree_(&tree), option_(&option) {}

  Flag required() const;
  /// Shows the variable's current value in the help.
  Flag shows_default() const;
  /// Both ends are included.
  Flag range(int64_t min, int64_t max) const;
  /// Takes 1 second to 1 day, as a number of seconds or with a unit ("5m").
  Flag seconds() const;
  Flag one_of(std::vector<std::string> words) const;
  /// Refuses an empty value with `message`.
  Flag not_empty(std::string message) const;
  Flag from_environment(std::string variable) const;
  /// `other` is the name of a flag that was declared before: "--data", or "FILE".
  Flag excludes(std::string other) const;
  Flag needs(std::string other) const;
  Flag needs(Flag other) const;
  /// The values that a shell offers: words between blanks, or kTopicNames and the like.
  Flag completes(std::string_view values) const;

  /// Whether the command line has this flag. Valid after parsing.
  bool given() const;

 private:
  CommandTree* tree_;
  CLI::Option* option_;
};

class Subcommand {
 public:
  Subcommand(CommandTree& tree, CLI::App& app) : tree_(&tree), app_(&app) {}

  /// The help lists subcommands and flags in the order in which they are added.
  Subcommand add(std::string name, std::string help, std::vector<std::string> aliases = {}) const;
  /// Adds a subcommand that only holds further subcommands, as `taffrail topic` does.
  Subcommand add_group(std::string name, std::string help) const;

  /// `names` is "-p,--partition", or "NAME" for a positional argument. A vector takes one value
  /// each time its option is given, or all remaining words if it is positional. parser.cc lists
  /// the supported types.
  template <class T>
  Flag option(std::string names, T& into, std::string help) const;
  /// An option without a value.
  Flag flag(std::string names, bool& into, std::string help) const;
  /// Stores all words that follow the subcommand's name, without parsing them.
  void takes_all_words(std::vector<std::string>& into) const;

  /// Sets the body that runs if this subcommand is typed, and returns the options that the body
  /// will get, for option() and flag() to fill. The body owns them.
  template <class Options>
  Options& runs(Result<ExitCode> (*body)(Task&, Session&, const Options&)) const {
    const auto options = std::make_shared<Options>();
    runs([options, body](Task& task, Session& session) { return body(task, session, *options); });
    return *options;
  }
  void runs(CommandBody body) const;
  /// Adds a step that follows parsing if this subcommand is typed. Steps run in the order of these
  /// calls and of runs(). An error is reported as a mistake in the command line.
  void after_parsing(std::function<Result<>(Parsed&)> step) const;
  /// Refuses the command line unless --yes is given. `loss` says what the command destroys.
  void confirms(std::string help, std::function<std::string()> loss) const;

  /// For subcommands that declare their flags with CLI11 itself.
  CLI::App& parser() const { return *app_; }
  Invocation& invocation() const;

 private:
  CommandTree* tree_;
  CLI::App* app_;
};

}  // namespace taffrail::cli
