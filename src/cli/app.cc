#include "cli/app.h"

#include <fmt/core.h>

#include <memory>

#include "cli/commands.h"
#include "cli/completion.h"
#include "cli/kafka/scripts.h"
#include "cli/kafka/tools.h"
#include "cli/man_page.h"
#include "cli/node/up_control.h"
#include "cli/parser.h"
#include "cli/version.h"

namespace taffrail::cli {
namespace {

std::string version_line() {
  return fmt::format("taffrail {} ({})", program_version(), source_commit());
}

/// Makes `command` print the result of `text`, without starting a runtime.
void prints(Subcommand command, std::function<std::string(Format)> text) {
  command.after_parsing([text = std::move(text)](Parsed& parsed) -> Result<> {
    parsed.answer = Answer{text(parsed.invocation.global.format), ""};
    return {};
  });
}

void add_shared_flags(Subcommand root) {
  GlobalOptions& global = root.invocation().global;
  const auto format = std::make_shared<std::string>("table");
  const Flag bootstrap = root.option("-b,--bootstrap", global.bootstrap,
                                     "Brokers to connect to first: HOST[:PORT][,HOST[:PORT]...]")
                             .from_environment("TAFFRAIL_BOOTSTRAP")
                             .shows_default();
  root.option("--command-config", global.command_config,
              "A client.properties with the settings for TLS and the login")
      .from_environment("TAFFRAIL_COMMAND_CONFIG")
      .completes(kFileNames);
  root.option("-o,--output", *format, "Output format: table or json")
      .one_of({"table", "json"})
      .shows_default();
  root.option("--timeout", global.timeout_s,
              "How long to wait for brokers, in seconds or with a unit (5m)")
      .seconds()
      .shows_default();
  root.after_parsing([format, bootstrap](Parsed& parsed) -> Result<> {
    parsed.invocation.global.bootstrap_is_default = !bootstrap.given();
    parsed.invocation.global.format = *format == "json" ? Format::kJson : Format::kTable;
    return {};
  });
}

void add_completion(Subcommand root) {
  const Subcommand c = root.add("completion", "Print a tab-completion script for a shell");
  const auto shell = std::make_shared<std::string>();
  c.option("SHELL", *shell, "bash, zsh or fish").required().one_of({"bash", "zsh", "fish"});
  prints(c, [shell](Format) { return completion_script(*shell); });
}

void add_manual(Subcommand root) {
  prints(root.add("manual", "Print the man page: taffrail manual | man -l -"),
         [](Format) { return man_page(help_of_everything()); });
}

void add_version(Subcommand root) {
  prints(root.add("version", "Print the version"), [](Format format) {
    if (format != Format::kJson) return version_line() + "\n";
    return render(Fields{{"version", std::string(program_version())},
                         {"commit", std::string(source_commit())}},
                  format);
  });
}

/// In the order of the help.
constexpr void (*kSubcommands[])(Subcommand) = {
    add_up,         add_local,   add_serve,  add_gateway, add_produce, add_consume, add_sql,
    add_pipe,       add_topic,   add_trash,  add_schema,  add_group,   add_queue,   add_txn,
    add_user,       add_acl,     add_apply,  add_export,  add_cluster, add_mirror,  add_secure,
    add_backup,     add_restore, add_tier,   add_probe,   add_inspect, add_bench,   add_sim,
    add_completion, add_manual,  add_version};

std::unique_ptr<Parser> make_parser() {
  auto parser = std::make_unique<Parser>(
      "taffrail", "A distributed log that speaks the Kafka protocol.", version_line(),
      "Exit status: 0 done, 1 failed, 2 bad arguments, 3 bad configuration, 4 no broker responds, "
      "5 not allowed, 6 not found, 7 already exists, 8 timed out, 10 unhealthy, 20 to 26 "
      "simulation failed, 130 interrupted.");
  add_shared_flags(parser->root());
  for (const auto add : kSubcommands) add(parser->root());
  return parser;
}

/// Wraps `body` to report its outcome when it ends.
CommandBody with_verdict(CommandBody body) {
  return [body = std::move(body)](Task& task, Session& session) -> Result<ExitCode> {
    const Result<ExitCode> code = body(task, session);
    if (code) return code;
    const auto error = session.out.verdict_on(code.error());
    if (!error) return ExitCode::kOk;
    return std::unexpected(*error);
  };
}

}  // namespace

std::vector<std::string> words_of_program(std::vector<std::string> given) {
  if (given.empty()) return given;
  const std::string name = given.front().substr(given.front().rfind('/') + 1);
  if (is_kafka_tool(name))
    given.front() = name;
  else
    given.erase(given.begin());
  return given;
}

std::variant<Invocation, Answer> parse_command_line(const std::vector<std::string>& arguments) {
  if (!arguments.empty() && is_kafka_tool(arguments.front())) {
    const std::optional<ParsedScript> script = parse_kafka_script(arguments);
    auto parsed = script ? *script : parse_kafka_tool(arguments);
    if (auto* chosen = std::get_if<Invocation>(&parsed); chosen != nullptr && chosen->body)
      chosen->body = with_verdict(std::move(chosen->body));
    return parsed;
  }
  Parsed parsed = make_parser()->parse(arguments);
  if (parsed.answer) return *std::move(parsed.answer);
  Invocation& chosen = parsed.invocation;
  if (chosen.body) chosen.body = with_verdict(std::move(chosen.body));
  return std::move(chosen);
}

std::string completion_script(std::string_view shell) {
  return completion_script(shell, make_parser()->words());
}

std::string help_of_everything() { return make_parser()->all_help(); }

}  // namespace taffrail::cli
