// What one of Kafka's tools consists of, and what it works with while it runs.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "cli/command.h"
#include "cli/kafka/arguments.h"
#include "cli/kafka/client_properties.h"
#include "client/metadata.h"

namespace taffrail::cli {

struct ToolRun {
  Session& session;
  const KafkaArguments& given;
  const ClientSettings& settings;
  client::Cluster& cluster;

  /// The deadline of a call that begins at this moment.
  Instant deadline() const { return session.runtime.now() + settings.api_timeout; }
  /// Writes to standard output. Names in `text` have been made printable().
  Result<> print(Task& task, std::string_view text) const { return session.out.raw(task, text); }
  /// Writes a line to standard error.
  Result<> warn(Task& task, std::string_view text) const;
  /// Names the properties of the `part` ("client") that have no effect, if there are any.
  Result<> warn_of_unused(Task& task, std::string_view part,
                          const std::vector<std::string>& keys) const;
};

/// An option that sets a property of the client, and wins over one that is given by name.
struct PropertyOption {
  std::string_view option;
  std::string_view property;
  std::string_view if_empty = {};
};

struct KafkaTool {
  std::string_view name;  ///< "kafka-topics".
  std::string_view what;  ///< One sentence.
  std::span<const KafkaOption> options;
  /// Finds what is wrong with the options together. Returns whether the command changes something
  /// (KafkaArguments::object). Errors: kInvalid, in the words of Kafka's tool.
  Result<bool> (*check)(KafkaArguments& given);
  Result<ExitCode> (*run)(Task& task, const ToolRun& run);
  ClientKind client = kAdminClient;
  std::span<const PropertyOption> property_options = {};
  std::string_view client_id = {};  ///< Unless a property names another; empty: the program's.
  bool has_commands = false;        ///< Its first word that is no option names a command.
  bool winds_down = false;          ///< As Invocation::winds_down.
};

const KafkaTool& kafka_topics_tool();
const KafkaTool& kafka_console_producer_tool();
const KafkaTool& kafka_console_consumer_tool();
const KafkaTool& kafka_consumer_groups_tool();
const KafkaTool& kafka_configs_tool();
const KafkaTool& kafka_get_offsets_tool();
const KafkaTool& kafka_cluster_tool();
const KafkaTool& kafka_broker_api_versions_tool();
const KafkaTool& kafka_metadata_quorum_tool();
const KafkaTool& kafka_acls_tool();
const KafkaTool& kafka_delegation_tokens_tool();
std::span<const KafkaTool* const> kafka_tools();

// The options that several tools have.
inline constexpr KafkaOption kBootstrapOption{
    "bootstrap-server", KafkaOption::kValue,
    "The server(s) to connect to. Default: 127.0.0.1:9092."};
inline constexpr KafkaOption kCommandConfigOption{"command-config", KafkaOption::kValue,
                                                  "A file with properties of the client."};
inline constexpr KafkaOption kHelpOption{"help", KafkaOption::kNothing, "Print usage information."};
inline constexpr KafkaOption kVersionOption{"version", KafkaOption::kNothing,
                                            "Display the version."};
inline constexpr KafkaOption kControllerOption{
    "bootstrap-controller", KafkaOption::kValue,
    "Brokers answer for the controllers: use --bootstrap-server.", Treatment::kRefused};
inline constexpr KafkaOption kZooKeeperOption{"zookeeper", KafkaOption::kValue,
                                              "Use --bootstrap-server.", Treatment::kRefused};

/// The properties in the files that the options `files` name, and above them those of the options
/// `pairs`. Errors: as Host::read_whole_file; kInvalid.
Result<Properties> properties_from(Task& task, Host& host, const KafkaArguments& given,
                                   KafkaArguments::Names files, KafkaArguments::Names pairs);

/// The distinct values of `option`. Errors: kInvalid if one is not of the form TYPE:NAME.
Result<std::vector<std::string>> kafka_principals(const KafkaArguments& given,
                                                  std::string_view option);

/// What the broker itself said, without the names that the client put before it, and printable.
std::string said_by_broker(const Error& error);
/// The status for `done`. A failure is written to standard error behind `prefix`.
Result<ExitCode> reported_on_error(Task& task, const ToolRun& run, std::string_view prefix,
                                   const Result<>& done);

}  // namespace taffrail::cli
