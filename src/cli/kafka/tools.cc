#include "cli/kafka/tools.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "base/text/strings.h"
#include "cli/client_options.h"
#include "cli/kafka/config_providers.h"
#include "cli/kafka/counterparts.h"
#include "cli/kafka/java_properties.h"
#include "cli/kafka/text.h"
#include "cli/kafka/tool.h"
#include "cli/with_cluster.h"
#include "cli/words.h"

namespace taffrail::cli {
namespace {

std::string_view without_sh(std::string_view name) {
  return name.ends_with(".sh") ? name.substr(0, name.size() - 3) : name;
}

std::string options_text(const KafkaTool& tool) {
  std::string text = fmt::format("{:<44} Description\n{:<44} -----------\n", "Option", "------");
  for (const KafkaOption& option : tool.options) {
    const std::string typed = fmt::format(
        "--{}{}{}", option.name, option.letter == 0 ? "" : fmt::format(", -{}", option.letter),
        option.takes == KafkaOption::kNothing        ? ""
        : option.takes == KafkaOption::kPerhapsValue ? " [value]"
                                                     : " <value>");
    text += fmt::format("{:<44} {}{}\n", typed,
                        option.treatment == Treatment::kActs       ? ""
                        : option.treatment == Treatment::kHarmless ? "No effect. "
                                                                   : "Not supported. ",
                        option.help);
  }
  return text;
}

Answer refused(const KafkaTool& tool, const std::string& why) {
  return {"", printable(why) + "\n" + options_text(tool), ExitCode::kFailed};
}

Result<ClientSettings> settings_of_tool(Task& task, Host& host, const KafkaTool& tool,
                                        const KafkaArguments& given) {
  // Only kafka-cluster means a file by --config.
  const KafkaArguments::Names files = {tool.has_commands ? "config" : "", "consumer.config",
                                       "producer.config", "command-config"};
  Properties properties = TRY(properties_from(
      task, host, given, files, {"consumer-property", "producer-property", "command-property"}));
  if (const std::string path = host.environment(kCommandConfigVariable).value_or("");
      !path.empty() && given.count(files) == 0)
    properties.merge(TRY(read_client_file(task, host, path)));
  if (!tool.client_id.empty()) properties.emplace("client.id", tool.client_id);
  for (const PropertyOption& each : tool.property_options) {
    if (!given.has(each.option)) continue;
    const std::string value = given.get(each.option);
    properties[std::string(each.property)] = value.empty() ? std::string(each.if_empty) : value;
  }
  TRY(resolve_client_references(task, host, properties));
  return client_settings(tool.client, properties);
}

Result<ExitCode> run_kafka_tool(Task& task, Session& session, const KafkaTool& tool,
                                const KafkaArguments& given,
                                const std::vector<std::string>& warnings) {
  const auto settings = settings_of_tool(task, session.host, tool, given);
  const bool typed = given.count({"bootstrap-server", "broker-list"}) > 0;
  const Result<client::ClusterOptions> options =
      !settings ? std::unexpected(settings.error())
                : cluster_options(task, session, *settings,
                                  typed || settings->bootstrap.empty() ? session.global.bootstrap
                                                                       : settings->bootstrap);
  if (!options) {
    if (options.error().code == Errc::kCancelled) return std::unexpected(options.error());
    TRY(session.out.note(task, printable(options.error().message)));
    return ExitCode::kFailed;
  }
  client::Cluster cluster(session.runtime, *options);
  const ToolRun run{session, given, *settings, cluster};
  for (const std::string& warning : warnings) TRY(run.warn(task, warning));
  TRY(run.warn_of_unused(task, "client", settings->without_effect));
  const Result<ExitCode> code = tool.run(task, run);
  suggest_next_step(session.out, cluster, code);
  cluster.close(task);
  return code;
}

}  // namespace

std::span<const KafkaTool* const> kafka_tools() {
  static const std::array all{&kafka_topics_tool(),           &kafka_console_producer_tool(),
                              &kafka_console_consumer_tool(), &kafka_consumer_groups_tool(),
                              &kafka_configs_tool(),          &kafka_get_offsets_tool(),
                              &kafka_cluster_tool(),          &kafka_broker_api_versions_tool(),
                              &kafka_metadata_quorum_tool(),  &kafka_acls_tool(),
                              &kafka_delegation_tokens_tool()};
  return all;
}

bool is_kafka_tool(std::string_view word) {
  return word.starts_with("kafka-") || !counterpart_of(without_sh(word)).empty();
}

std::variant<Invocation, Answer> parse_kafka_tool(const std::vector<std::string>& arguments) {
  const std::string name(without_sh(arguments.front()));
  const KafkaTool* tool = nullptr;
  std::vector<std::string> known;
  for (const KafkaTool* each : kafka_tools()) {
    known.emplace_back(each->name);
    if (each->name == name) tool = each;
  }
  if (const std::string_view instead = counterpart_of(name); !instead.empty())
    return Answer{"", fmt::format("taffrail: {} is not included: {}\n", name, instead),
                  ExitCode::kUsage};
  if (tool == nullptr)
    return Answer{"",
                  fmt::format("taffrail: {} is not among the supported tools: {}{}\n",
                              printable(name), joined(known, ", "), did_you_mean(name, known)),
                  ExitCode::kUsage};
  const std::span<const std::string> words(arguments.begin() + 1, arguments.end());
  auto given = KafkaArguments::parse(tool->options, words);
  if (!given) return refused(*tool, given.error().message);
  if (given->has("help"))
    return Answer{fmt::format("{}\n{}", tool->what, options_text(*tool)), "", ExitCode::kOk};
  if (given->has("version")) return parse_command_line({"--version"});
  const Result<bool> changes = tool->check(*given);
  if (!changes) return refused(*tool, changes.error().message);
  if (*changes && !given->objections().empty()) return refused(*tool, given->objections().front());

  std::vector<std::string> warnings = given->objections();
  warnings.insert(warnings.end(), given->remarks().begin(), given->remarks().end());
  for (size_t i = tool->has_commands ? 1 : 0; i < given->other_words().size(); ++i)
    warnings.push_back(
        fmt::format("'{}' belongs to no option and is ignored.", given->other_words()[i]));
  Invocation chosen;
  chosen.global.bootstrap =
      given->get("bootstrap-server", given->get("broker-list", chosen.global.bootstrap));
  chosen.winds_down = tool->winds_down;
  chosen.body = [tool, typed = *std::move(given), warnings](Task& task, Session& session) {
    return run_kafka_tool(task, session, *tool, typed, warnings);
  };
  return chosen;
}

Result<> ToolRun::warn(Task& task, std::string_view text) const {
  return session.out.note(task, "WARN " + printable(text));
}

Result<> ToolRun::warn_of_unused(Task& task, std::string_view part,
                                 const std::vector<std::string>& keys) const {
  if (keys.empty()) return {};
  return warn(
      task, fmt::format("These properties of the {} have no effect: {}", part, joined(keys, ", ")));
}

Result<Properties> properties_from(Task& task, Host& host, const KafkaArguments& given,
                                   KafkaArguments::Names files, KafkaArguments::Names pairs) {
  Properties all;
  for (const std::string_view option : files) {
    if (!given.has(option)) continue;
    const std::string path = given.get(option);
    const auto text = host.read_whole_file(task, path, 1_MiB);
    if (!text) return fail(text.error(), fmt::format("--{} cannot be read", option));
    for (auto& [key, value] : TRY(read_java_properties(*text, path))) all[key] = value;
  }
  for (auto& [key, value] : given.pairs(pairs)) all[key] = value;
  return all;
}

Result<std::vector<std::string>> kafka_principals(const KafkaArguments& given,
                                                  std::string_view option) {
  std::vector<std::string> all;
  for (const std::string& value : given.all(option)) {
    const std::string principal(trimmed(value));
    if (!principal.contains(':'))
      return fail(Errc::kInvalid,
                  "expected a string in format principalType:principalName but got " + principal);
    if (std::ranges::count(all, principal) == 0) all.push_back(principal);
  }
  return all;
}

std::string said_by_broker(const Error& error) {
  return printable(error.remote_code == 0 ? error.message : error.detail());
}

Result<ExitCode> reported_on_error(Task& task, const ToolRun& run, std::string_view prefix,
                                   const Result<>& done) {
  if (done) return ExitCode::kOk;
  const auto error = run.session.out.verdict_on(done.error());
  if (!error || error->code == Errc::kCancelled) return std::unexpected(done.error());
  TRY(run.session.out.note(task, fmt::format("{}{}", prefix, said_by_broker(*error))));
  return ExitCode::kFailed;
}

}  // namespace taffrail::cli
