#include "cli/kafka/directories.h"

#include <fmt/core.h>

#include <algorithm>

#include "cli/kafka/formatted_users.h"
#include "cli/kafka/properties.h"
#include "node/startup/identity.h"

namespace taffrail::cli {
namespace {

constexpr std::string_view kOwnFormatVersion = "taffrail";

std::string format_file_of(const std::string& directory) { return directory + "/meta.properties"; }

/// A segment file of Kafka, relative to `directory`; empty if there is none. Formatting writes
/// only checkpoints, and a broker that has started has a segment of its metadata at least.
Result<std::string> find_kafka_segment(Task& task, Host& host, const std::string& directory) {
  const std::vector<std::string> names = TRY(host.list_directory(task, directory));
  for (const std::string& name : names) {
    if (!name.contains('-') || name.starts_with("shard-")) continue;  // It is no partition.
    const auto files = host.list_directory(task, directory + "/" + name);
    if (!files && files.error().code == Errc::kNotFound) continue;
    if (!files) return std::unexpected(files.error());
    for (const std::string& file : *files)
      if (file.ends_with(".log")) return name + "/" + file;
  }
  return std::string();
}

}  // namespace

Result<std::optional<DirectoryFormat>> read_format(Task& task, Host& host,
                                                   const std::string& directory) {
  const std::string file = format_file_of(directory);
  if (!TRY(host.path_exists(task, file))) return std::nullopt;
  const KafkaProperties read =
      TRY(parse_kafka_properties(TRY(host.read_whole_file(task, file, 1_MiB)), file));
  return DirectoryFormat{
      .cluster = text_of_property(read, "cluster.id"),
      .node = text_of_property(read, "node.id", text_of_property(read, "broker.id")),
      .standalone = text_of_property(read, "standalone") == "true",
      .by_kafka = text_of_property(read, "version") != kOwnFormatVersion,
      .users = text_of_property(read, "users")};
}

Result<> write_format(Task& task, Host& host, const std::string& directory,
                      const DirectoryFormat& format) {
  std::string cluster;
  for (const char c : format.cluster) cluster.append(c == '\\' ? 2 : 1, c);
  TRY(host.make_private_directory(task, directory));
  const std::string text = fmt::format(
      "# A data directory of Taffrail. Apache Kafka cannot use it.\n"
      "version={}\ncluster.id={}\nnode.id={}\n{}",
      kOwnFormatVersion, cluster, format.node, format.standalone ? "standalone=true\n" : "");
  const std::string file = format_file_of(directory);
  if (format.users.empty()) return host.write_file_atomically(task, file, text);
  return host.write_private_file(task, file, text + "users=" + format.users + "\n",
                                 IfExists::kReplace);
}

bool has_run(Task& task, Host& host, const std::vector<std::string>& directories) {
  for (const std::string& directory : directories)
    for (const std::string_view name : {kIdentityFile, kIdentityCopyFile}) {
      const std::string file = fmt::format("{}/{}", directory, name);
      if (!host.path_exists(task, file).value_or(false)) continue;
      // The node itself reports an identity that does not read.
      const auto identity =
          NodeIdentity::decode(host.read_whole_file(task, file, 1_MiB).value_or(""));
      if (!identity || !identity->cluster.is_zero()) return true;
    }
  return false;
}

bool has_mark(Task& task, Host& host, const std::vector<std::string>& directories,
              const std::string& mark) {
  return std::ranges::any_of(directories, [&](const std::string& directory) {
    return host.path_exists(task, directory + "/" + mark).value_or(false);
  });
}

Result<> write_mark(Task& task, Host& host, const std::string& directory, const std::string& mark) {
  if (has_mark(task, host, {directory}, mark)) return {};
  return host.write_private_file(task, directory + "/" + mark, "", IfExists::kReplace);
}

Result<> apply_formats(Task& task, Host& host, NodeConfig& config) {
  const bool is_new = !has_run(task, host, config.data_dirs);
  for (const std::string& directory : config.data_dirs) {
    if (has_run(task, host, {directory})) continue;
    const std::optional<DirectoryFormat> format = TRY(read_format(task, host, directory));
    if (!format) continue;
    if (const std::string segment = TRY(find_kafka_segment(task, host, directory));
        !segment.empty())
      return fail(Errc::kInvalid,
                  fmt::format("{} holds data of Apache Kafka ({}), which Taffrail cannot read: "
                              "choose an empty directory, and copy topics with `taffrail mirror`",
                              directory, segment));
    const auto mismatch = [&](const char* key, const std::string& found, const std::string& given) {
      return fail(Errc::kInvalid,
                  fmt::format("{} has {}={}, and this node has {}. Correct the configuration, or "
                              "remove that file",
                              format_file_of(directory), key, found, given));
    };
    if (const std::string id = std::to_string(config.id.value);
        !format->node.empty() && format->node != id)
      return mismatch("node.id", format->node, id);
    if (!is_new || format->cluster.empty()) continue;
    if (!is_cluster_alias(format->cluster))
      return fail(Errc::kInvalid,
                  fmt::format("{}: cluster.id must be up to 255 ASCII characters without blanks",
                              format_file_of(directory)));
    if (!config.cluster_alias.empty() && config.cluster_alias != format->cluster)
      return mismatch("cluster.id", format->cluster, config.cluster_alias);
    config.cluster_alias = format->cluster;
    const ListenerConfig& own = config.internal;
    const Endpoint& self = own.advertised.host.empty() ? own.bind : own.advertised;
    // One of several seeds founds nothing alone: its disk may be a replacement, and the others
    // down.
    if (format->standalone && std::ranges::count(config.seeds, self) == 0) config.seeds = {self};
  }
  return {};
}

Result<security::Users> read_formatted_users(Task& task, Host& host,
                                             const std::vector<std::string>& directories) {
  security::Users all;
  for (const std::string& directory : directories) {
    const auto format = read_format(task, host, directory).value_or(std::nullopt);
    Result<security::Users> users = decode_formatted_users(format ? format->users : "");
    if (!users) return fail(users.error(), format_file_of(directory) + ": users");
    all.merge(*users);
  }
  return all;
}

Result<> take_over_formats(Task& task, Host& host, const std::vector<std::string>& directories) {
  for (const std::string& directory : directories)
    if (const auto format = TRY(read_format(task, host, directory)); format && format->by_kafka)
      TRY(write_format(task, host, directory, *format));
  return {};
}

}  // namespace taffrail::cli
