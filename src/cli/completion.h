// Scripts that let a shell complete our command line, made from the tree of subcommands itself, so
// that they cannot fall behind it.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace taffrail::cli {

struct CommandWords {
  struct Flag {
    std::string word;  ///< "--config", "-C".
    std::string help;
    bool takes_value = false;
    std::string values = {};  ///< Words between blanks, or one of those below.
  };
  std::string name;
  std::string help;
  std::vector<Flag> flags;
  std::vector<CommandWords> commands;
  std::vector<std::string> aliases = {};  ///< Other names of the same command.
  std::string values = {};                ///< What may follow the command; as for a flag.

  /// By its name or another one; null if there is none.
  const CommandWords* find(std::string_view command) const;
};

/// Values that a shell has to look up.
inline constexpr std::string_view kTopicNames = "@topics";
inline constexpr std::string_view kGroupNames = "@groups";
inline constexpr std::string_view kSubjectNames = "@subjects";
inline constexpr std::string_view kFileNames = "@files";

/// What is wrong with a command line that does not parse, with the word that was meant:
/// "there is no `taffrail topic crate`; did you mean `taffrail topic create`?". Empty if each of
/// its words is known.
std::string mistyped_word(const CommandWords& root, const std::vector<std::string>& arguments);

/// For "bash", "zsh" or "fish"; empty for another shell.
std::string completion_script(std::string_view shell, const CommandWords& root);

}  // namespace taffrail::cli
