#include "cli/tier/files.h"

#include "cli/node/node_file.h"
#include "cli/security/sources.h"
#include "tier/service.h"

namespace taffrail::cli {

void resolve_tier_paths(TierConfig& config, const std::string& directory) {
  for (std::string* path : {&config.credentials_file, &config.trusted_file})
    if (!path->empty() && !path->starts_with('/')) path->insert(0, directory);
}

void set_tier_files(BrokerContext& first_shard, Host& host) {
  tier::Files files;
  files.read = [&host](Task& task, std::string path) -> Result<std::string> {
    if (path.empty()) path = TRY(find_system_authorities(task, host, "tier.trusted_file")).path;
    return host.read_whole_file(task, path, 4_MiB);
  };
  files.source = [&host, directory = first_shard.config().mirror.sources_dir](
                     Task& task, const std::string& name) -> Result<TierConfig> {
    if (directory.empty()) return fail(Errc::kNotFound, "mirror.sources_dir is not set");
    if (bad_topic_name(name))
      return fail(Errc::kInvalid, "a source's name has only letters, digits, '.', '_' and '-'");
    const std::string file = name + ".toml";
    const std::string text = TRY(host.read_whole_file(task, directory + "/" + file, 1_MiB));
    TierConfig config = TRY(parse_tier_file(text, file));
    resolve_tier_paths(config, directory + "/");
    return config;
  };
  tier::Service::of(first_shard).set_files(std::move(files));
}

}  // namespace taffrail::cli
