// kafka-storage random-uuid | format | info.
#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "cli/kafka/directories.h"
#include "cli/kafka/formatted_users.h"
#include "cli/kafka/properties.h"
#include "cli/kafka/scripts.h"
#include "cli/node/serve.h"
#include "controller/configs/features.h"

namespace taffrail::cli {
namespace {

constexpr const char* kStorageUsage =
    "usage: kafka-storage random-uuid\n"
    "       kafka-storage info -c|--config FILE\n"
    "       kafka-storage format -c|--config FILE -t|--cluster-id ID [--ignore-formatted]\n"
    "                     [--standalone | --no-initial-controllers | --initial-controllers LIST]\n"
    "                     [--add-scram MECHANISM=[name=NAME,password=TEXT]]...\n"
    "                     [--feature NAME=LEVEL]...\n";

struct StorageOption {
  std::string_view name;
  char letter;
  bool takes_value;
  bool repeats = false;
};
/// `info` takes only the first.
constexpr auto kStorageOptions = std::to_array<StorageOption>({
    {"config", 'c', true},
    {"cluster-id", 't', true},
    {"ignore-formatted", 'g', false},
    {"standalone", 's', false},
    {"no-initial-controllers", 'N', false},
    {"initial-controllers", 'I', true},
    {"release-version", 'r', true},
    {"add-scram", 'S', true, true},
    {"feature", 'f', true, true},
});

/// The option that `word` names by its letter, its name, or a unique beginning of its name.
const StorageOption* find_storage_option(std::span<const StorageOption> known,
                                         std::string_view word) {
  const bool is_long = word.starts_with("--");
  if (word.size() < (is_long ? 3 : 2) || word.front() != '-') return nullptr;
  const auto matches = [&](const StorageOption& option) {
    return is_long ? option.name.starts_with(word.substr(2, word.find('=') - 2))
                   : option.letter == word[1];
  };
  return std::ranges::count_if(known, matches) == 1 ? &*std::ranges::find_if(known, matches)
                                                    : nullptr;
}

/// The options by their long names. The values of one that repeats are separated by zero bytes.
Result<Texts> read_storage_options(std::span<const StorageOption> known,
                                   std::span<const std::string> words) {
  Texts given;
  for (size_t i = 0; i < words.size(); ++i) {
    const std::string& word = words[i];
    const StorageOption* option = find_storage_option(known, word);
    // A value may follow in the same word: "--config=FILE", "-cFILE" or "-c=FILE".
    const size_t end = word.starts_with("--") ? std::min(word.find('='), word.size()) : 2;
    if (option == nullptr || (!option->takes_value && end < word.size()))
      return fail(Errc::kInvalid, fmt::format("unrecognized arguments: '{}'", word));
    const auto wrong = [&](std::string_view why) {
      return fail(Errc::kInvalid,
                  fmt::format("argument --{}/-{}: {}", option->name, option->letter, why));
    };
    std::string& all = given[std::string(option->name)];
    if (!option->takes_value) continue;
    std::string value;
    if (end < word.size())
      value = word.substr(end + (word[end] == '=' ? 1 : 0));
    else if (i + 1 < words.size() && find_storage_option(known, words[i + 1]) == nullptr)
      value = words[++i];
    if (value.empty()) return wrong("expected one argument");
    all = option->repeats && !all.empty() ? all + '\0' + value : value;
  }
  for (const StorageOption& option : known.first(std::min<size_t>(known.size(), 2)))
    if (!given.contains(std::string(option.name)))
      return fail(Errc::kInvalid,
                  fmt::format("argument --{}/-{} is required", option.name, option.letter));
  return given;
}

std::vector<std::string_view> repeated_values(const Texts& given, const std::string& name) {
  if (!given.contains(name)) return {};
  return split_at(given.at(name), std::string(1, '\0'));
}

/// Why a new cluster will not have `wanted`, which is NAME=LEVEL; empty if it will.
std::string check_first_feature(std::string_view wanted) {
  // This feature of Kafka has no counterpart, and so is off.
  constexpr Feature kEligibleLeaders{"eligible.leader.replicas.version", 0, 0, 0};
  const std::vector<std::string_view> sides = split_at(wanted, "=");
  const auto level = sides.size() == 2 ? parse_java_number(without_blanks(sides[1])) : std::nullopt;
  if (!level) return "write it as NAME=LEVEL";
  const std::string_view name = without_blanks(sides[0]);
  const Feature* feature = name == kEligibleLeaders.name ? &kEligibleLeaders : find_feature(name);
  if (feature == nullptr) return "Taffrail has no such feature; remove this option";
  // A cluster raises its format level by itself.
  const int16_t first = name == kFormatVersion ? feature->max : feature->at_first;
  if (*level == first) return {};
  return fmt::format("a new cluster has {}={}; remove this option", name, first);
}

Result<ExitCode> print_random_uuid(Task& task, Session& session, const Texts&) {
  std::string text = "-";
  // With a dash in front it would be taken for an option.
  while (text.starts_with('-')) {
    Uuid id;
    id.high = session.runtime.random().next();
    id.low = session.runtime.random().next();
    text = id.text();
  }
  TRY(session.out.raw(task, text + "\n"));
  return ExitCode::kOk;
}

/// Why the options about the first controllers do not fit the configuration; empty if they do.
std::string check_first_controllers(const Texts& given, const KafkaProperties& properties,
                                    const NodeConfig& node) {
  const size_t voters = kafka_list(text_of_property(properties, "controller.quorum.voters")).size();
  const auto listed = given.find("initial-controllers");
  const size_t chosen = given.count("standalone") + given.count("no-initial-controllers") +
                        given.count("initial-controllers");
  if (chosen > 1)
    return "Only one of --standalone, --initial-controllers and --no-initial-controllers may be "
           "given.";
  if (chosen == 0 && voters == 0 &&
      text_of_property(properties, "process.roles").contains("controller"))
    return "Because controller.quorum.voters is not set on this controller, you must specify one "
           "of the following: --standalone, --initial-controllers, or --no-initial-controllers.";
  if (given.contains("standalone") && voters > 1)
    return "--standalone cannot be used while controller.quorum.voters names other nodes.";
  const ListenerConfig& own = node.internal;
  if (given.contains("no-initial-controllers") && voters == 0 &&
      node.seeds == std::vector{own.advertised.host.empty() ? own.bind : own.advertised})
    return "This node would create a cluster of its own. Name a node of the cluster in "
           "controller.quorum.bootstrap.servers, or use --standalone.";
  if (listed == given.end()) return {};
  std::vector<Endpoint> founders;
  for (const std::string& one : kafka_list(listed->second)) {
    const size_t from = one.find('@') + 1;
    const auto at = Endpoint::parse(one.substr(from, one.rfind(':') - from));
    if (from == 0 || !at) return fmt::format("\"{}\" is not ID@HOST:PORT:DIRECTORY_ID.", one);
    founders.push_back(*at);
  }
  if (std::ranges::is_permutation(founders, node.seeds)) return {};
  return "The nodes in controller.quorum.bootstrap.servers create the cluster, so "
         "--initial-controllers must have the same addresses.";
}

Result<ExitCode> refuse_format(Task& task, Session& session, const std::string& why) {
  TRY(session.out.note(task, printable(why)));
  return ExitCode::kFailed;
}

Result<KafkaProperties> read_storage_config(Task& task, Session& session, const Texts& given) {
  const std::string& file = given.at("config");
  return parse_kafka_properties(TRY(session.host.read_whole_file(task, file, 1_MiB)), file);
}

Result<std::string> read_scram_options(Entropy& entropy, const Texts& given) {
  security::Users users;
  for (const std::string_view one : repeated_values(given, "add-scram"))
    TRY(add_scram_argument(entropy, one, users));
  return encode_formatted_users(users);
}

Result<ExitCode> format_directories(Task& task, Session& session, const Texts& given) {
  const Serve serve = serve_of_script(task, session.host, given.at("config"));
  const NodeConfig node = TRY(serve_config(task, session, serve)).config;
  const Result<std::string> users = read_scram_options(session.runtime.entropy(), given);
  if (!users) return refuse_format(task, session, "--add-scram: " + users.error().message);
  for (const std::string_view wanted : repeated_values(given, "feature"))
    if (const std::string why = check_first_feature(wanted); !why.empty())
      return refuse_format(task, session, fmt::format("--feature {}: {}", wanted, why));
  const DirectoryFormat format{.cluster = given.at("cluster-id"),
                               .node = std::to_string(node.id.value),
                               .standalone = given.contains("standalone"),
                               .users = *users};
  if (!is_cluster_alias(format.cluster))
    return refuse_format(task, session,
                         "A cluster id must be up to 255 ASCII characters without blanks.");
  std::vector<std::string> empty;
  for (const std::string& directory : node.data_dirs) {
    const std::optional<DirectoryFormat> found = TRY(read_format(task, session.host, directory));
    if (found && found->cluster != format.cluster)
      return refuse_format(
          task, session,
          fmt::format("Invalid cluster.id in: {}/meta.properties. Expected {}, but "
                      "read {}",
                      directory, format.cluster, found->cluster));
    if (!found && !has_run(task, session.host, {directory}))
      empty.push_back(directory);
    else if (!given.contains("ignore-formatted"))
      return refuse_format(task, session,
                           fmt::format("Log directory {} is already formatted. Use "
                                       "--ignore-formatted to ignore this directory and format the "
                                       "others.",
                                       directory));
  }
  if (!serve.config_file.empty()) {
    const KafkaProperties properties = TRY(read_storage_config(task, session, given));
    if (const std::string why = check_first_controllers(given, properties, node); !why.empty())
      return refuse_format(task, session, why);
  }
  if (given.contains("release-version"))
    TRY(session.out.note(
        task, "--release-version has no effect: Taffrail does not use Kafka's metadata format."));
  if (empty.empty())
    TRY(session.out.raw(task, "All of the log directories are already formatted.\n"));
  for (const std::string& directory : empty) {
    TRY(write_format(task, session.host, directory, format));
    TRY(session.out.raw(task, fmt::format("Formatting {} directory {}.\n",
                                          directory == node.data_dirs.front() ? "metadata" : "data",
                                          printable(directory))));
  }
  return ExitCode::kOk;
}

Result<ExitCode> print_directory_info(Task& task, Session& session, const Texts& given) {
  const Serve serve = serve_of_script(task, session.host, given.at("config"));
  const NodeConfig node = TRY(serve_config(task, session, serve)).config;
  std::vector<std::string> found;
  std::string metadata;
  std::string problems;
  for (const std::string& directory : node.data_dirs) {
    const std::string shown = printable(directory);
    const auto format = TRY(read_format(task, session.host, directory));
    const bool exists = format || TRY(session.host.path_exists(task, directory));
    if (exists) found.push_back(shown);
    if (format && metadata.empty())
      metadata = fmt::format("Found metadata: {{cluster.id={}, node.id={}}}\n\n",
                             printable(format->cluster), printable(format->node));
    if (!format && !has_run(task, session.host, {directory}))
      problems += fmt::format("  {} {}\n", shown, exists ? "is not formatted." : "does not exist");
  }
  std::string text;
  if (!found.empty())
    text = found.size() == 1 ? "Found log directory:\n" : "Found log directories:\n";
  for (const std::string& directory : found) text += fmt::format("  {}\n", directory);
  text += (found.empty() ? "" : "\n") + metadata;
  if (!problems.empty()) text += fmt::format("Found problems:\n{}\n", problems);
  TRY(session.out.raw(task, text));
  return problems.empty() ? ExitCode::kOk : ExitCode::kFailed;
}

Answer storage_mistake(const std::string& why) {
  return {"", fmt::format("{}kafka-storage: error: {}\n", kStorageUsage, printable(why)),
          ExitCode::kFailed};
}

}  // namespace

ParsedScript parse_kafka_storage(std::span<const std::string> words) {
  if (std::ranges::count(words, "-h") + std::ranges::count(words, "--help") > 0)
    return Answer{kStorageUsage, "", ExitCode::kOk};
  if (words.empty()) return storage_mistake("too few arguments");
  const std::string& command = words.front();
  if (command == "version-mapping" || command == "feature-dependencies")
    return storage_mistake(command +
                           " works on Kafka's metadata format, which Taffrail does not use");
  const auto run = command == "format"        ? &format_directories
                   : command == "info"        ? &print_directory_info
                   : command == "random-uuid" ? &print_random_uuid
                                              : nullptr;
  if (run == nullptr) return storage_mistake(fmt::format("invalid choice: '{}'", command));
  const size_t options = command == "format" ? kStorageOptions.size() : command == "info" ? 1 : 0;
  Result<Texts> given =
      read_storage_options(std::span(kStorageOptions).first(options), words.subspan(1));
  if (!given) return storage_mistake(given.error().message);
  Invocation chosen;
  chosen.body = [run, options = *std::move(given)](Task& task, Session& session) {
    return run(task, session, options);
  };
  return chosen;
}

}  // namespace taffrail::cli
