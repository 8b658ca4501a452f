#include "cli/mirror/sources.h"

#include <fmt/core.h>

#include <map>
#include <memory>

#include "base/text/strings.h"
#include "cli/client_options.h"
#include "controller/commands.h"

namespace taffrail::cli {
namespace {

Result<client::ClusterOptions> read_mirror_source(Task& task, Session& session,
                                                  const std::string& path, std::string& notes) {
  if (!TRY(session.host.path_exists(task, path)))
    return fail(Errc::kNotFound, "mirror.sources_dir has no such file");
  // The next call would blame --command-config for a file that cannot be read.
  TRY(session.host.read_whole_file(task, path, 1_MiB));
  Properties properties = TRY(read_client_file(task, session.host, path));
  if (trimmed(properties["bootstrap.servers"]).empty() &&
      trimmed(properties["metadata.broker.list"]).empty())
    return fail(Errc::kInvalid, "bootstrap.servers is not set");
  Out out = Out(session.host, Format::kTable).collecting(notes);
  const GlobalOptions global{.bootstrap = "", .bootstrap_is_default = true};
  Session quiet{session.runtime, session.host, session.stop, out, global};
  client::ClusterOptions options = TRY(cluster_options_of_file(task, quiet, path));
  options.on_unreachable = nullptr;
  if (!properties.contains("client.id")) options.connection.client_id = "taffrail-mirror";
  return options;
}

}  // namespace

std::function<Result<client::ClusterOptions>(Task&, const std::string&)> mirror_source_reader(
    Session& session, std::string directory) {
  const auto logged = std::make_shared<std::map<std::string, std::string>>();
  return [&session, directory = std::move(directory), logged](
             Task& task, const std::string& name) -> Result<client::ClusterOptions> {
    if (directory.empty()) return fail(Errc::kNotFound, "mirror.sources_dir is not set");
    if (bad_topic_name(name))
      return fail(Errc::kInvalid, "a source's name has only letters, digits, '.', '_' and '-'");
    const std::string file = name + ".properties";
    std::string notes;
    auto options = read_mirror_source(task, session, directory + "/" + file, notes);
    if (!options) {
      Errc& code = options.error().code;
      if (code != Errc::kNotFound && code != Errc::kCancelled) code = Errc::kInvalid;
      return fail(options.error(), file);
    }
    if (std::exchange((*logged)[name], notes) != notes && !notes.empty())
      session.runtime.log().warn("mirror", "{}", trimmed(notes));
    return options;
  };
}

}  // namespace taffrail::cli
