#include "cli/parser.h"

#include <fmt/core.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <list>
#include <set>

#include "cli/base/quantity.h"

namespace taffrail::cli {

struct CommandTree {
  using Step = std::function<Result<>(Parsed&)>;

  CLI::App app;
  std::string footer;
  Parsed parsed;
  std::list<std::pair<const CLI::App*, Step>> steps;
  std::list<std::pair<const CLI::Option*, std::string>> completions;
};

namespace {

/// CLI11 reads an empty word, as from an unset variable of a shell, as 0 or as "not given". That
/// would select partition 0, or all partitions, or all brokers.
void refuse_empty_numbers(CLI::App& app) {
  const CLI::Validator not_empty(
      [](const std::string& word) { return word.empty() ? "an empty word is not a number" : ""; },
      "");
  for (CLI::Option* option : app.get_options())
    if (option->get_expected_min() > 0 && option->get_type_name().contains("INT"))
      option->check(not_empty);
  for (CLI::App* command : app.get_subcommands(nullptr)) refuse_empty_numbers(*command);
}

/// CLI11 lists the options that one needs or excludes in the order of their addresses, which
/// differs between builds. This formatter lists them by name.
class SortingFormatter : public CLI::Formatter {
 public:
  std::string make_option_opts(const CLI::Option* option) const override {
    std::string text = CLI::Formatter::make_option_opts(option);
    text.resize(std::min({text.size(), text.find(" Needs:"), text.find(" Excludes:")}));
    return text + listed(" Needs:", option->get_needs()) +
           listed(" Excludes:", option->get_excludes());
  }

 private:
  static std::string listed(std::string label, const std::set<CLI::Option*>& options) {
    std::set<std::string> names;
    for (const CLI::Option* option : options) names.insert(option->get_name());
    for (const std::string& name : names) label += " " + name;
    return names.empty() ? "" : label;
  }
};

void collect_help(CLI::App& app, const std::string& above, std::string& out) {
  const std::string path = above.empty() ? app.get_name() : above + " " + app.get_name();
  out += fmt::format("## {}\n\n{}\n", path, app.help(above));
  for (CLI::App* sub : app.get_subcommands({})) collect_help(*sub, path, out);
}

/// The values that a shell offers for an option.
std::string values_for(const CommandTree& tree, const CLI::Option& option) {
  for (const auto& [of, values] : tree.completions)
    if (of == &option) return values;
  const std::string type = option.get_type_name();
  const size_t open = type.find('{');
  const size_t close = type.find('}');
  if (open != std::string::npos && close != std::string::npos) {
    std::string words = type.substr(open + 1, close - open - 1);
    std::replace(words.begin(), words.end(), ',', ' ');
    return words;
  }
  const std::string name = option.get_name();
  return std::string(name == "FILE" || name == "SCENARIO" ? kFileNames : "");
}

CommandWords words_of(const CommandTree& tree, const CLI::App& app) {
  CommandWords words{app.get_name(), app.get_description(), {}, {}, app.get_aliases(), {}};
  for (const CLI::Option* option : app.get_options()) {
    const bool takes_value = option->get_expected_min() > 0;
    const std::string values = takes_value ? values_for(tree, *option) : "";
    if (option->get_positional() && words.values.empty()) words.values = values;
    for (const std::string& name : option->get_lnames())
      words.flags.push_back({"--" + name, option->get_description(), takes_value, values});
    for (const std::string& name : option->get_snames())
      words.flags.push_back({"-" + name, option->get_description(), takes_value, values});
  }
  for (const CLI::App* sub : app.get_subcommands([](const CLI::App*) { return true; }))
    words.commands.push_back(words_of(tree, *sub));
  return words;
}

std::string help_of(CLI::App* app) {
  std::string above;
  for (CLI::App* at = app->get_parent(); at != nullptr; at = at->get_parent())
    above = at->get_name() + (above.empty() ? "" : " ") + above;
  return app->help(above);
}

/// "help topic create", "topic help": the command whose help is wanted; null if no help is.
CLI::App* asked_about(CLI::App& root, const std::vector<std::string>& arguments) {
  CLI::App* at = &root;
  bool asked = false;
  for (const std::string& word : arguments) {
    const std::vector<CLI::App*> commands = at->get_subcommands({});
    if (word == "help" && !commands.empty()) {
      asked = true;
      continue;
    }
    const auto next = std::find_if(commands.begin(), commands.end(),
                                   [&](const CLI::App* c) { return c->check_name(word); });
    if (next == commands.end()) break;
    at = *next;
  }
  return asked ? at : nullptr;
}

Answer answer_to_mistake(const std::string& what) {
  return {
      "",
      fmt::format("taffrail: {}\n  next: taffrail --help, or --help after a subcommand\n", what),
      ExitCode::kUsage};
}

}  // namespace

Flag Flag::required() const { return {*tree_, *option_->required()}; }

Flag Flag::shows_default() const { return {*tree_, *option_->capture_default_str()}; }

Flag Flag::range(int64_t min, int64_t max) const {
  return {*tree_, *option_->check(CLI::Range(min, max))};
}

Flag Flag::seconds() const {
  option_->transform(CLI::Validator(rewrite_as_seconds, ""));
  return range(1, 86'400);
}

Flag Flag::one_of(std::vector<std::string> words) const {
  return {*tree_, *option_->check(CLI::IsMember(std::move(words)))};
}

Flag Flag::not_empty(std::string message) const {
  option_->check([message](const std::string& word) { return word.empty() ? message : ""; });
  return *this;
}

Flag Flag::from_environment(std::string variable) const {
  return {*tree_, *option_->envname(std::move(variable))};
}

Flag Flag::excludes(std::string other) const { return {*tree_, *option_->excludes(other)}; }

Flag Flag::needs(std::string other) const { return {*tree_, *option_->needs(other)}; }

Flag Flag::needs(Flag other) const { return {*tree_, *option_->needs(other.option_)}; }

Flag Flag::completes(std::string_view values) const {
  tree_->completions.emplace_back(option_, values);
  return *this;
}

bool Flag::given() const { return !option_->empty(); }

Subcommand Subcommand::add(std::string name, std::string help,
                           std::vector<std::string> aliases) const {
  CLI::App* added = app_->add_subcommand(std::move(name), std::move(help));
  for (std::string& alias : aliases) added->alias(std::move(alias));
  return {*tree_, *added};
}

Subcommand Subcommand::add_group(std::string name, std::string help) const {
  const Subcommand group = add(std::move(name), std::move(help));
  group.app_->require_subcommand(1);
  return group;
}

template <class T>
Flag Subcommand::option(std::string names, T& into, std::string help) const {
  CLI::Option* added = nullptr;
  if constexpr (std::is_same_v<T, std::optional<std::string>>) {
    // CLI11 itself would treat an empty string as absent.
    added = app_->add_option_function<std::string>(
        names, [&into](const std::string& text) { into = text; }, help);
  } else {
    added = app_->add_option(names, into, help);
  }
  if (!added->get_positional()) added->allow_extra_args(false);
  return {*tree_, *added};
}

template Flag Subcommand::option(std::string, int16_t&, std::string) const;
template Flag Subcommand::option(std::string, int32_t&, std::string) const;
template Flag Subcommand::option(std::string, int64_t&, std::string) const;
template Flag Subcommand::option(std::string, uint32_t&, std::string) const;
template Flag Subcommand::option(std::string, uint64_t&, std::string) const;
template Flag Subcommand::option(std::string, std::string&, std::string) const;
template Flag Subcommand::option(std::string, std::optional<uint16_t>&, std::string) const;
template Flag Subcommand::option(std::string, std::optional<int32_t>&, std::string) const;
template Flag Subcommand::option(std::string, std::optional<int64_t>&, std::string) const;
template Flag Subcommand::option(std::string, std::optional<std::string>&, std::string) const;
template Flag Subcommand::option(std::string, std::vector<int32_t>&, std::string) const;
template Flag Subcommand::option(std::string, std::vector<std::string>&, std::string) const;

Flag Subcommand::flag(std::string names, bool& into, std::string help) const {
  return {*tree_, *app_->add_flag(std::move(names), into, std::move(help))};
}

void Subcommand::takes_all_words(std::vector<std::string>& into) const {
  app_->prefix_command()->fallthrough(false)->set_help_flag();
  app_->callback([&into, app = app_] { into = app->remaining(); });
}

void Subcommand::runs(CommandBody body) const {
  after_parsing([body = std::move(body)](Parsed& parsed) -> Result<> {
    parsed.invocation.body = body;
    return {};
  });
}

void Subcommand::after_parsing(std::function<Result<>(Parsed&)> step) const {
  tree_->steps.emplace_back(app_, std::move(step));
}

void Subcommand::confirms(std::string help, std::function<std::string()> loss) const {
  const auto yes = std::make_shared<bool>(false);
  flag("--yes", *yes, std::move(help));
  after_parsing([yes, loss = std::move(loss)](Parsed&) -> Result<> {
    if (*yes) return {};
    return fail(Errc::kInvalid, loss() + "; add --yes to confirm");
  });
}

Invocation& Subcommand::invocation() const { return tree_->parsed.invocation; }

Parser::Parser(std::string name, std::string description, std::string version, std::string footer)
    : tree_(std::make_unique<CommandTree>()) {
  tree_->footer = std::move(footer);
  CLI::App& app = tree_->app;
  app.name(std::move(name));
  app.description(std::move(description));
  app.require_subcommand(1);
  app.fallthrough();
  app.set_help_flag("-h,--help", "Print this help and exit");
  app.set_version_flag("-V,--version", version, "Print the version and exit");
  app.formatter(std::make_shared<SortingFormatter>());
  app.get_formatter()->column_width(34);
}

Parser::~Parser() = default;

Subcommand Parser::root() { return {*tree_, tree_->app}; }

Parsed Parser::parse(const std::vector<std::string>& arguments) {
  CLI::App& root = tree_->app;
  // The footer is set last, because subcommands inherit the footer that exists when they are added.
  root.footer(tree_->footer);
  refuse_empty_numbers(root);
  if (CLI::App* app = asked_about(root, arguments)) return {{}, Answer{help_of(app), ""}};
  // CLI11 takes the last word first, and reports both help and mistakes by throwing.
  try {
    root.parse(std::vector<std::string>(arguments.rbegin(), arguments.rend()));
  } catch (const CLI::CallForHelp&) {
    CLI::App* app = &root;
    while (!app->get_subcommands().empty()) app = app->get_subcommands().front();
    return {{}, Answer{help_of(app), ""}};
  } catch (const CLI::CallForVersion& e) {
    return {{}, Answer{fmt::format("{}\n", e.what()), ""}};
  } catch (const CLI::ParseError& e) {
    std::string mistake = mistyped_word(words(), arguments);
    // CLI11 would blame the words after --.
    const bool has_extras = dynamic_cast<const CLI::ExtrasError*>(&e) != nullptr;
    if (mistake.empty() && has_extras && std::ranges::count(arguments, "--") > 0)
      mistake = "there are too many arguments; check that each word before -- belongs to an option";
    return {{}, answer_to_mistake(mistake.empty() ? e.what() : mistake)};
  }
  for (const auto& [app, step] : tree_->steps) {
    if (!app->parsed()) continue;
    if (const Result<> done = step(tree_->parsed); !done)
      return {{}, answer_to_mistake(printable(done.error().message))};
  }
  return std::move(tree_->parsed);
}

std::string Parser::all_help() {
  tree_->app.footer(tree_->footer);
  std::string out;
  collect_help(tree_->app, "", out);
  return out;
}

CommandWords Parser::words() { return words_of(*tree_, tree_->app); }

}  // namespace taffrail::cli
