// Finds the unknown word in a command line and suggests the intended one.
#include <fmt/core.h>

#include <algorithm>

#include "base/nearest_name.h"
#include "base/text/strings.h"
#include "cli/completion.h"
#include "cli/words.h"

namespace taffrail::cli {
namespace {

using WordFlag = CommandWords::Flag;

/// Flags of commands above may stand anywhere, too.
const WordFlag* find_flag(const std::vector<const CommandWords*>& path, std::string_view word) {
  for (const CommandWords* at : path)
    for (const WordFlag& flag : at->flags)
      if (flag.word == word) return &flag;
  return nullptr;
}

std::string unknown_flag(const std::vector<const CommandWords*>& path, std::string_view word) {
  std::vector<std::string> known;
  for (const CommandWords* at : path)
    for (const WordFlag& flag : at->flags)
      if (flag.word.starts_with("--")) known.push_back(flag.word);
  if (word == "--json") return "there is no option --json; did you mean -o json?";
  return fmt::format("there is no option {}{}", word, did_you_mean(word, known));
}

}  // namespace

const CommandWords* CommandWords::find(std::string_view command) const {
  for (const CommandWords& sub : commands)
    if (sub.name == command ||
        std::find(sub.aliases.begin(), sub.aliases.end(), command) != sub.aliases.end())
      return &sub;
  return nullptr;
}

std::string mistyped_word(const CommandWords& root, const std::vector<std::string>& arguments) {
  std::vector<const CommandWords*> path{&root};
  std::string typed = root.name;
  for (size_t i = 0; i < arguments.size(); ++i) {
    const std::string& word = arguments[i];
    if (word == "--") return "";
    if (word.size() > 1 && word[0] == '-') {
      const bool is_long = word[1] == '-';
      const std::string name = is_long ? word.substr(0, word.find('=')) : word.substr(0, 2);
      const WordFlag* flag = find_flag(path, name);
      if (flag == nullptr) return unknown_flag(path, name);
      if (flag->takes_value && word == name) ++i;
      continue;
    }
    const CommandWords& at = *path.back();
    if (at.commands.empty()) continue;
    const CommandWords* next = at.find(word);
    if (next == nullptr && !at.values.empty()) continue;
    if (next == nullptr) {
      std::vector<std::string> known;
      for (const CommandWords& sub : at.commands) {
        known.push_back(sub.name);
        known.insert(known.end(), sub.aliases.begin(), sub.aliases.end());
      }
      const std::string near = nearest_name(word, known);
      return fmt::format("there is no `{} {}`{}", typed, word,
                         near.empty() ? "" : fmt::format("; did you mean `{} {}`?", typed, near));
    }
    path.push_back(next);
    typed += " " + word;
  }
  const CommandWords& last = *path.back();
  if (last.commands.empty() || !last.values.empty()) return "";
  const std::string names = joined(last.commands, ", ", &CommandWords::name);
  return fmt::format("`{}` needs one of these subcommands: {}", typed, names);
}

}  // namespace taffrail::cli
