#include "cli/node/node_draft.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "cli/kafka/directories.h"
#include "cli/kafka/image_variables.h"
#include "cli/node/node_file.h"
#include "cli/security/gateway_plan.h"
#include "cli/tier/files.h"

namespace taffrail::cli {
namespace {

bool sets_node_data(const Serve& options) {
  return std::ranges::any_of(options.set,
                             [](const auto& one) { return one.starts_with("node.data="); });
}

using DraftPtr = std::unique_ptr<NodeDraft>;

/// Adds a hint if the file was meant to be read as Kafka's.
Error explain_node_file_error(Error error, std::string_view text) {
  if (looks_like_kafka_file(text))
    error.message +=
        ". If this is Kafka's configuration, rename it: only a file that ends in "
        "\".properties\" is read as such";
  return error;
}

Result<DraftPtr> merge_node_sources(Task& task, Host& host, const Serve& options,
                                    const ImageFiles& mounted, PropertiesSyntax syntax) {
  auto draft = std::make_unique<NodeDraft>();
  std::string& file = draft->file;
  KafkaNode& kafka = draft->kafka;
  file = options.config_file.empty() ? mounted.properties : options.config_file;
  bool as_kafka = file.empty() || file.ends_with(".properties") || options.script_overrides;
  if (as_kafka)
    kafka = TRY(node_of_kafka(task, host, file, options.script_overrides, mounted, syntax));
  else if (std::string note = note_on_unread_variables(host); !note.empty())
    kafka.settings.notes.push_back(std::move(note));
  if (as_kafka && !kafka.is_whole && options.set.empty()) {
    if (!TRY(host.path_exists(task, kInstalledFile)))
      return fail(
          Errc::kInvalid,
          fmt::format("no configuration found: give a node.toml or Kafka's server.properties with "
                      "--config FILE, set Kafka's variables (KAFKA_NODE_ID, ...), or create {}",
                      kInstalledFile));
    file = kInstalledFile;
    as_kafka = false;
  }
  const std::string text = as_kafka ? "" : TRY(host.read_whole_file(task, file, 1_MiB));
  const std::string name = !file.empty() ? file : kafka.is_whole ? "KAFKA_..." : "command line";
  for (GivenSetting& each : gateway_settings_of_variables(host))
    kafka.settings.settings.push_back(std::move(each));
  Result<NodeConfig> parsed =
      parse_node_file(text, name, options.set, &draft->given, kafka.settings.settings);
  if (!parsed) return std::unexpected(explain_node_file_error(parsed.error(), text));
  draft->config = *std::move(parsed);
  // Beside the file, wherever the command was typed: a cluster's directory can be moved as a whole.
  // Kafka has them where the command was typed.
  draft->directory = as_kafka ? "" : file.substr(0, file.rfind('/') + 1);
  for (std::string& path : draft->config.data_dirs)
    if (!path.starts_with('/')) path.insert(0, draft->directory);
  if (std::string& path = draft->config.mirror.sources_dir; !path.empty() && !path.starts_with('/'))
    path.insert(0, draft->directory);
  resolve_tier_paths(draft->config.tier, draft->directory);
  draft->has_default_data =
      !sets_node_data(options) &&
      (kafka.is_whole ? !kafka.names_directories
                      : file == kInstalledFile &&
                            draft->config.data_dirs == std::vector<std::string>{kImageData});
  return draft;
}

Result<DraftPtr> draft_on_volumes(Task& task, Host& host, const Serve& options,
                                  const Volumes& volumes, const ImageFiles& mounted,
                                  PropertiesSyntax syntax) {
  DraftPtr draft = TRY(merge_node_sources(task, host, options, mounted, syntax));
  // Kafka's variables suggest a container too, although its image is not ours.
  if (!volumes.is_image() && !(draft->has_default_data && draft->file.empty())) return draft;
  std::vector<std::string>& directories = draft->config.data_dirs;
  KafkaSettings& said = draft->kafka.settings;
  const std::vector<std::string> named = directories;
  // Only Kafka's log.dirs yields, and not node.data.
  const bool may_move =
      draft->has_default_data ||
      (draft->kafka.is_whole && !sets_node_data(options) && volumes.misses_volume(named));
  if (std::string why = volumes.place_data(task, directories, may_move); !why.empty())
    said.objections.push_back(std::move(why));
  if (!draft->has_default_data && directories != named) {
    said.notes.push_back(fmt::format("{} is on no volume, so the data is kept in {}", named.front(),
                                     directories.front()));
    draft->marks.emplace_back(kReplacesLogDirsMark);
  }
  if (!has_run(task, host, directories))
    for (const std::string& place : volumes.places_of_nodes(task))
      if (has_mark(task, host, {place}, kReplacesLogDirsMark))
        said.objections.push_back(
            fmt::format("this node's data is in {0}, because log.dirs was on no volume. Set "
                        "log.dirs to {0}, or move the data to {1}",
                        place, directories.front()));
  for (const std::string& directory : directories)
    if (volumes.is_image() && directory.starts_with('/') && !volumes.is_mounted(directory))
      said.notes.push_back(directory + " is on no volume, so its data ends with the container");
  if (directories != data_directories_of({})) std::erase(said.notes, kDataInTmp);
  return draft;
}

/// Chooses how Kafka's variables are read (cli/kafka/image_variables.h).
Result<DraftPtr> draft_by_variables(Task& task, Host& host, const Serve& options,
                                    const Volumes& volumes, const ImageFiles& mounted) {
  const auto read = [&](PropertiesSyntax syntax) {
    return draft_on_volumes(task, host, options, volumes, mounted, syntax);
  };
  const std::string choice = host.environment(kVariablesSyntaxVariable).value_or("");
  if (choice == "literal") return read(PropertiesSyntax::kLegacy);
  if (!choice.empty() && choice != "image")
    return fail(Errc::kInvalid,
                fmt::format("{} must be image or literal", kVariablesSyntaxVariable));
  Result<DraftPtr> draft = read(PropertiesSyntax::kJava);
  if (draft && !(*draft)->kafka.reads_variables) return draft;
  if (draft) (*draft)->marks.emplace_back(kFollowsVariablesMark);
  const std::vector<std::string> ambiguous = find_ambiguous_variables(host.variables("KAFKA_"));
  if (ambiguous.empty()) return draft;
  Result<DraftPtr> old = read(PropertiesSyntax::kLegacy);
  if (!old || !has_run(task, host, (*old)->config.data_dirs)) return draft;
  const std::vector<std::string>& directories = (*old)->config.data_dirs;
  const bool is_stranded = draft && !has_run(task, host, (*draft)->config.data_dirs);
  if (!is_stranded &&
      (choice == "image" || has_mark(task, host, directories, kFollowsVariablesMark)))
    return draft;
  (*old)->kafka.settings.objections.push_back(fmt::format(
      "Kafka's images read {} differently from the version that created the data in {}. The node "
      "keeps its reading. Check its directories and passwords, and then set {} to image or literal",
      fmt::join(ambiguous, ", "), fmt::join(directories, ", "), kVariablesSyntaxVariable));
  return old;
}

/// `plain` is the node without the mounted files.
Result<DraftPtr> draft_with_image_files(Task& task, Host& host, const Serve& options,
                                        const Volumes& volumes, Result<DraftPtr> plain,
                                        bool is_forced) {
  const ImageFiles mounted = find_image_files(task, host, volumes, variables_define_broker(host));
  if (!options.config_file.empty()) {
    const auto text_in = [&](const std::string& path) {
      return host.read_whole_file(task, path, 1_MiB).value_or("");
    };
    if (plain && !mounted.properties.empty() &&
        text_in(mounted.properties) != text_in((*plain)->file))
      (*plain)->kafka.settings.objections.push_back(
          fmt::format("{} has no effect, because --config names another file: remove one of them, "
                      "or set {}=ignore",
                      mounted.properties, kMountedFilesVariable));
    else if (plain)
      (*plain)->marks.emplace_back(kFollowsFilesMark);
    return plain;
  }
  const bool has_data = plain && has_run(task, host, (*plain)->config.data_dirs);
  if (has_data && !is_forced && !mounted.paths.empty() &&
      !has_mark(task, host, (*plain)->config.data_dirs, kFollowsFilesMark)) {
    (*plain)->kafka.settings.objections.push_back(
        fmt::format("the settings in {} have no effect, because this node has so far run without "
                    "them. Check their retention, listeners and logins, and then set {}=use",
                    fmt::join(mounted.paths, ", "), kMountedFilesVariable));
    return plain;
  }
  DraftPtr draft = TRY(draft_by_variables(task, host, options, volumes, mounted));
  draft->marks.emplace_back(kFollowsFilesMark);
  KafkaSettings& said = draft->kafka.settings;
  said.notes.insert(said.notes.end(), mounted.notes.begin(), mounted.notes.end());
  said.objections.insert(said.objections.end(), mounted.objections.begin(),
                         mounted.objections.end());
  if (has_data && !has_run(task, host, draft->config.data_dirs)) {
    said.objections.push_back(
        fmt::format("the node keeps its data in {}, although {} puts it in {}. Correct log.dirs in "
                    "that file, or move the data while the node is stopped",
                    fmt::join((*plain)->config.data_dirs, ", "), draft->file,
                    fmt::join(draft->config.data_dirs, ", ")));
    draft->config.data_dirs = (*plain)->config.data_dirs;
  }
  return draft;
}

}  // namespace

Result<std::unique_ptr<NodeDraft>> draft_node(Task& task, Host& host, const Serve& options) {
  const Volumes volumes(task, host);
  const std::string choice = host.environment(kMountedFilesVariable).value_or("");
  if (!choice.empty() && choice != "use" && choice != "ignore")
    return fail(Errc::kInvalid, fmt::format("{} must be use or ignore", kMountedFilesVariable));
  Result<DraftPtr> plain = draft_by_variables(task, host, options, volumes, {});
  // Kafka's own scripts read only the file that they are given, in its images too.
  if (options.script_overrides || choice == "ignore" || (choice.empty() && !volumes.is_image()))
    return plain;
  return draft_with_image_files(task, host, options, volumes, std::move(plain), choice == "use");
}

}  // namespace taffrail::cli
