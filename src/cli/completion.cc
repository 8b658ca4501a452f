#include "cli/completion.h"

#include <fmt/core.h>

#include <algorithm>
#include <functional>

#include "base/text/strings.h"

namespace taffrail::cli {
namespace {

/// Calls `each` with every command and the words that lead to it, the root with "".
void walk(const CommandWords& at, const std::string& path,
          const std::function<void(const std::string&, const CommandWords&)>& each) {
  each(path, at);
  for (const CommandWords& sub : at.commands)
    walk(sub, path.empty() ? sub.name : path + " " + sub.name, each);
}

// In single quotes, where shells take nothing but the quote itself specially.
std::string shell_quoted(std::string_view text) {
  std::string out = "'";
  for (const char c : text) {
    if (c == '\'')
      out += "'\\''";
    else
      out.push_back(c);
  }
  return out + "'";
}

// zsh and fish split descriptions off at ':' and line ends.
std::string one_line(std::string_view text) {
  std::string out;
  for (const char c : text) out.push_back(c == ':' || c == '\n' ? ' ' : c);
  return out;
}

// Flags of commands above count too: they may stand anywhere.
std::vector<CommandWords::Flag> flags_for(const CommandWords& root, const CommandWords& at) {
  std::vector<CommandWords::Flag> flags = at.flags;
  if (&at != &root)
    for (const auto& flag : root.flags)
      if (flag.word != "-h" && flag.word != "--help") flags.push_back(flag);
  return flags;
}

/// 'topic ls'|'topic list': a command under all of its names.
std::string pattern_of(const std::string& path, const CommandWords& at) {
  std::string pattern = shell_quoted(path);
  for (const std::string& alias : at.aliases)
    pattern += "|" + shell_quoted(path.substr(0, path.size() - at.name.size()) + alias);
  return pattern;
}

/// The pattern of "what the command is, and the word before": flags of the root stand anywhere.
std::string behind(const CommandWords& root, const CommandWords& at, const std::string& path,
                   const CommandWords::Flag& flag) {
  return (&at == &root ? "*" : "") + shell_quoted(path + " " + flag.word);
}

std::string bash(const CommandWords& root) {
  std::string cases;
  std::string known;
  std::string values;
  walk(root, "", [&](const std::string& path, const CommandWords& at) {
    std::string commands;
    std::string flags;
    for (const CommandWords& sub : at.commands) append_item(commands, sub.name, " ");
    for (const auto& flag : flags_for(root, at)) append_item(flags, flag.word, " ");
    for (const auto& flag : at.flags)
      if (flag.takes_value)
        values += fmt::format("    {}) words={} ;;\n", behind(root, at, path, flag),
                              shell_quoted(flag.values));
    cases +=
        fmt::format("    {}) words={} flags={} ;;\n", shell_quoted(path),
                    shell_quoted(at.commands.empty() ? at.values : commands), shell_quoted(flags));
    if (!path.empty())
      known += fmt::format("      {}) path={} ;;\n", pattern_of(path, at), shell_quoted(path));
  });
  return fmt::format(
      "# bash completion for taffrail: source <(taffrail completion bash)\n"
      "_taffrail() {{\n"
      "  local cur=\"${{COMP_WORDS[COMP_CWORD]}}\" before=\"${{COMP_WORDS[COMP_CWORD-1]}}\"\n"
      "  local path='' next words='' flags='' at=() i\n"
      "  for ((i = 1; i < COMP_CWORD; ++i)); do\n"
      "    next=\"${{path:+$path }}${{COMP_WORDS[i]}}\"\n"
      "    case \"$next\" in\n"
      "{}"
      "    esac\n"
      "  done\n"
      "  case \"$path\" in\n"
      "{}"
      "  esac\n"
      "  [[ $cur == -* ]] && words=$flags\n"
      "  case \"$path $before\" in\n"
      "{}"
      "  esac\n"
      "  [[ $COMP_LINE =~ (-b|--bootstrap)[\\ =]+([^\\ ]+) ]] && at=(-b \"${{BASH_REMATCH[2]}}\")\n"
      "  case \"$words\" in\n"
      "    {}) words=$(\"${{COMP_WORDS[0]}}\" \"${{at[@]}}\" --timeout 1 topic ls --names "
      "2>/dev/null) ;;\n"
      "    {}) words=$(\"${{COMP_WORDS[0]}}\" \"${{at[@]}}\" --timeout 1 group ls --names "
      "2>/dev/null) ;;\n"
      "    {}) words=$(\"${{COMP_WORDS[0]}}\" \"${{at[@]}}\" --timeout 1 schema ls --names "
      "2>/dev/null) ;;\n"
      "    {}) words='' ;;\n"
      "    *) words=${{words// /$'\\n'}} ;;\n"
      "  esac\n"
      // Any client can name a group, and `compgen -W` would run the commands in such a name.
      "  COMPREPLY=()\n"
      "  while IFS= read -r next; do\n"
      "    if [[ $next && $next == \"$cur\"* ]]; then COMPREPLY+=(\"$(printf %q \"$next\")\"); fi\n"
      "  done <<<\"$words\"\n"
      "}}\n"
      "complete -o default -F _taffrail taffrail\n",
      known, cases, values, kTopicNames, kGroupNames, kSubjectNames, kFileNames);
}

/// How zsh completes such values; nothing for none.
std::string zsh_values(std::string_view values) {
  if (values == kTopicNames)
    return "compadd -- ${(f)\"$($words[1] --timeout 1 topic ls --names 2>/dev/null)\"}";
  if (values == kGroupNames)
    return "compadd -- ${(f)\"$($words[1] --timeout 1 group ls --names 2>/dev/null)\"}";
  // A file may stand in place of a subject, or after it.
  if (values == kSubjectNames)
    return "compadd -- ${(f)\"$($words[1] --timeout 1 schema ls --names 2>/dev/null)\"}; _files";
  if (values == kFileNames || values.empty()) return "_files";
  return fmt::format("compadd -- {}", values);
}

std::string zsh(const CommandWords& root) {
  std::string cases;
  std::string known;
  std::string values;
  walk(root, "", [&](const std::string& path, const CommandWords& at) {
    std::string commands;
    std::string flags;
    for (const CommandWords& sub : at.commands)
      commands += " " + shell_quoted(sub.name + ":" + one_line(sub.help));
    for (const auto& flag : flags_for(root, at))
      flags += " " + shell_quoted(flag.word + ":" + one_line(flag.help));
    for (const auto& flag : at.flags)
      if (flag.takes_value)
        values += fmt::format("    {}) {}; return ;;\n", behind(root, at, path, flag),
                              zsh_values(flag.values));
    cases += fmt::format("    {}) commands=({}) flags=({})", shell_quoted(path),
                         commands.empty() ? "" : commands.substr(1), flags.substr(1));
    if (at.commands.empty())
      cases +=
          fmt::format("\n      [[ $PREFIX != -* ]] && {{ {}; return }}", zsh_values(at.values));
    else if (!at.values.empty())
      cases += "; " + zsh_values(at.values);
    cases += " ;;\n";
    if (!path.empty())
      known += fmt::format("      {}) at={} ;;\n", pattern_of(path, at), shell_quoted(path));
  });
  return fmt::format(
      "#compdef taffrail\n"
      "# zsh completion for taffrail: taffrail completion zsh > \"${{fpath[1]}}/_taffrail\"\n"
      "_taffrail() {{\n"
      "  local at='' next i\n"
      "  local -a commands flags\n"
      "  for ((i = 2; i < CURRENT; ++i)); do\n"
      "    next=\"${{at:+$at }}${{words[i]}}\"\n"
      "    case \"$next\" in\n"
      "{}"
      "    esac\n"
      "  done\n"
      "  case \"$at ${{words[CURRENT-1]}}\" in\n"
      "{}"
      "  esac\n"
      "  case \"$at\" in\n"
      "{}"
      "  esac\n"
      "  if [[ $PREFIX == -* ]]; then _describe 'option' flags; else _describe 'command' commands; "
      "fi\n"
      "}}\n"
      // From a file of $fpath all of this is the function's body, at its first call.
      "if [[ $funcstack[1] == _taffrail ]]; then _taffrail \"$@\"\n"
      "else compdef _taffrail taffrail\n"
      "fi\n",
      known, values, cases);
}

/// What fish offers for such values, as arguments of `complete`.
std::string fish_values(std::string_view values) {
  if (values == kTopicNames) return " -x -a '(taffrail --timeout 1 topic ls --names 2>/dev/null)'";
  if (values == kGroupNames) return " -x -a '(taffrail --timeout 1 group ls --names 2>/dev/null)'";
  if (values == kSubjectNames)
    return " -r -F -a '(taffrail --timeout 1 schema ls --names 2>/dev/null)'";
  if (values == kFileNames) return " -r -F";
  if (values.empty()) return " -r";
  return " -x -a " + shell_quoted(values);
}

std::string fish(const CommandWords& root) {
  std::string out =
      "# fish completion for taffrail: taffrail completion fish | source\n"
      "function __taffrail_at\n"
      "  set -l path ''\n"
      "  for word in (commandline -opc)[2..-1]\n"
      "    set -l next (string trim \"$path $word\")\n"
      "    switch $next\n";
  walk(root, "", [&](const std::string& path, const CommandWords& at) {
    if (path.empty()) return;
    std::string names = pattern_of(path, at);
    std::replace(names.begin(), names.end(), '|', ' ');
    out += fmt::format("      case {}\n        set path {}\n", names, shell_quoted(path));
  });
  out +=
      "    end\n"
      "  end\n"
      "  test \"$path\" = \"$argv[1]\"\n"
      "end\n";
  walk(root, "", [&](const std::string& path, const CommandWords& at) {
    const std::string when = shell_quoted(fmt::format("__taffrail_at \"{}\"", path));
    for (const CommandWords& sub : at.commands)
      out += fmt::format("complete -c taffrail -f -n {} -a {} -d {}\n", when, sub.name,
                         shell_quoted(one_line(sub.help)));
    if (!at.values.empty())
      out += fmt::format("complete -c taffrail -n {}{}\n", when, fish_values(at.values));
    for (const auto& flag : at.flags) {
      const bool is_long = flag.word.starts_with("--");
      // Flags of the root may stand anywhere.
      const std::string condition = &at == &root ? "" : fmt::format(" -n {}", when);
      out += fmt::format("complete -c taffrail{} {} {}{} -d {}\n", condition, is_long ? "-l" : "-s",
                         flag.word.substr(is_long ? 2 : 1),
                         flag.takes_value ? fish_values(flag.values) : "",
                         shell_quoted(one_line(flag.help)));
    }
  });
  return out;
}

}  // namespace

std::string completion_script(std::string_view shell, const CommandWords& root) {
  if (shell == "bash") return bash(root);
  if (shell == "zsh") return zsh(root);
  if (shell == "fish") return fish(root);
  return "";
}

}  // namespace taffrail::cli
