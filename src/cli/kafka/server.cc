// kafka-server-start and kafka-server-stop.
#include <fmt/core.h>

#include "cli/kafka/properties.h"
#include "cli/kafka/scripts.h"
#include "cli/kafka/volumes.h"
#include "cli/node/safeguards.h"
#include "cli/node/serve.h"

namespace taffrail::cli {
namespace {

constexpr const char* kStartScript = "kafka-server-start";
constexpr const char* kStartUsage =
    "USAGE: kafka-server-start.sh [-daemon] server.properties [--override property=value]*\n";
constexpr const char* kStopUsage =
    "USAGE: kafka-server-stop.sh [--process-role=value | --node-id=value]\n";

bool names_script(const std::vector<std::string>& arguments, const std::string& script) {
  return !arguments.empty() && (arguments.front() == script || arguments.front() == script + ".sh");
}

struct ServerStart {
  bool daemon = false;
  Serve serve;
};

Result<ServerStart> read_start_arguments(std::span<const std::string> words) {
  ServerStart start;
  Texts& overrides = start.serve.script_overrides.emplace();
  start.daemon = !words.empty() && words.front() == "-daemon";
  if (start.daemon) words = words.subspan(1);
  if (words.empty() || words.front().empty() || words.front().starts_with('-'))
    return fail(Errc::kInvalid, "The properties file is missing.");
  start.serve.config_file = words.front();
  for (size_t i = 1; i < words.size(); ++i) {
    constexpr std::string_view kJoined = "--override=";
    const bool is_joined = words[i].starts_with(kJoined);
    if (!is_joined && (words[i] != "--override" || i + 1 == words.size()))
      return fail(Errc::kInvalid, fmt::format("Found non argument parameters: {}", words[i]));
    const std::string pair = is_joined ? words[i].substr(kJoined.size()) : words[++i];
    const size_t equals = pair.find('=');
    overrides[pair.substr(0, equals)] = equals == std::string::npos ? "" : pair.substr(equals + 1);
  }
  return start;
}

Result<NodePlan> plan_server_start(Task& task, Session& session, const Serve& typed) {
  if (!serve_of_script(task, session.host, typed.config_file).config_file.empty())
    return serve_config(task, session, typed);
  if (typed.script_overrides->empty()) return serve_config(task, session, {});
  return fail(Errc::kInvalid, fmt::format("--override needs a file, and {} does not exist: mount "
                                          "it, or give the properties as KAFKA_ variables",
                                          typed.config_file));
}

/// Starts the broker as a process that outlives this one. Its output goes where Kafka's would if
/// the script is run from the top of the installed tree.
Result<ExitCode> start_daemon(Task& task, Session& session, const Serve& serve) {
  // Nobody would see these errors in the daemon's file.
  const NodePlan plan = TRY(plan_server_start(task, session, serve));
  TRY(check_safeguards(task, session.host, plan));
  const std::string logs = session.host.environment("LOG_DIR").value_or("logs");
  TRY(session.host.make_directories(task, logs));
  ProcessOptions options{.arguments = {session.host.executable(), kStartScript, serve.config_file},
                         .output_file = logs + "/kafkaServer.out"};
  for (const auto& [key, value] : *serve.script_overrides)
    options.arguments.push_back(fmt::format("--override={}={}", key, value));
  TRY(session.host.start(task, options));
  return ExitCode::kOk;
}

ParsedScript parse_server_start(std::span<const std::string> words) {
  if (words.size() == 1 && words.front() == "--version") return parse_command_line({"--version"});
  if (words.size() == 1 && words.front() == "--help") return Answer{kStartUsage, "", ExitCode::kOk};
  const Result<ServerStart> start = read_start_arguments(words);
  if (!start)
    return Answer{"", fmt::format("{}\n{}", printable(start.error().message), kStartUsage),
                  ExitCode::kFailed};
  Invocation chosen;
  if (start->daemon) {
    chosen.body = [serve = start->serve](Task& task, Session& session) {
      return start_daemon(task, session, serve);
    };
    return chosen;
  }
  chosen.configure_node = [serve = start->serve](Task& task, Session& session) {
    return plan_server_start(task, session, serve);
  };
  chosen.winds_down = true;
  return chosen;
}

/// The value of a property of a running broker; empty if its file cannot be read any more.
std::string property_of_server(Task& task, Host& host, const Instance& server, const Serve& serve,
                               const std::string& key) {
  if (const auto it = serve.script_overrides->find(key); it != serve.script_overrides->end())
    return it->second;
  const std::string& file = serve.config_file;
  const auto text = host.read_whole_file(
      task, file.starts_with('/') ? file : server.directory + "/" + file, 1_MiB);
  const auto properties = parse_kafka_properties(text.value_or(""), file);
  return properties ? text_of_property(*properties, key) : "";
}

/// Signals the brokers that kafka-server-start has started from this program file, and no other
/// process. With a `key`, only those that have `value` for it. Like Kafka's script it does not
/// wait.
Result<ExitCode> stop_servers(Task& task, Session& session, const std::string& key,
                              const std::string& value) {
  bool found = false;
  for (const Instance& instance : session.host.other_instances(task)) {
    const std::vector<std::string> words = words_of_program(instance.arguments);
    if (!names_script(words, kStartScript)) continue;
    const Result<ServerStart> start = read_start_arguments(std::span(words).subspan(1));
    if (!start || start->daemon) continue;
    if (!key.empty() && kafka_list(value) != kafka_list(property_of_server(
                                                 task, session.host, instance, start->serve, key)))
      continue;
    TRY(session.host.terminate(instance));
    found = true;
  }
  if (found) return ExitCode::kOk;
  TRY(session.out.raw(task, "No kafka server to stop\n"));
  return ExitCode::kFailed;
}

ParsedScript parse_server_stop(std::span<const std::string> words) {
  std::string key;
  std::string value;
  for (const std::string& word : words) {
    if (word == "--help") return Answer{kStopUsage, "", ExitCode::kOk};
    const bool is_id = word.starts_with("--node-id=");
    // An empty value, as from an unset variable, must not select every broker.
    if ((!is_id && !word.starts_with("--process-role=")) || word.ends_with('='))
      return Answer{"", kStopUsage, ExitCode::kFailed};
    if (!is_id && key == "node.id") continue;  // The id has precedence, as in Kafka.
    key = is_id ? "node.id" : "process.roles";
    value = word.substr(word.find('=') + 1);
  }
  Invocation chosen;
  chosen.body = [key, value](Task& task, Session& session) {
    return stop_servers(task, session, key, value);
  };
  return chosen;
}

}  // namespace

Serve serve_of_script(Task& task, Host& host, const std::string& file) {
  const bool is_generated = file == "/etc/kafka/kafka.properties" ||
                            file == "/opt/bitnami/kafka/config/server.properties";
  if (is_generated && Volumes(task, host).is_image() &&
      !host.path_exists(task, file).value_or(true))
    return {};
  return {.config_file = file, .script_overrides = Texts()};
}

std::optional<ParsedScript> parse_kafka_script(const std::vector<std::string>& arguments) {
  if (arguments.empty()) return std::nullopt;
  const std::span<const std::string> words = std::span(arguments).subspan(1);
  if (names_script(arguments, kStartScript)) return parse_server_start(words);
  if (names_script(arguments, "kafka-server-stop")) return parse_server_stop(words);
  if (names_script(arguments, "kafka-storage")) return parse_kafka_storage(words);
  return std::nullopt;
}

}  // namespace taffrail::cli
