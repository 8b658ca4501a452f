#include "cli/kafka/image_files.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "base/text/strings.h"
#include "cli/kafka/java_properties.h"
#include "cli/node/node_file.h"

namespace taffrail::cli {
namespace {

class ImageSearch {
 public:
  ImageSearch(Task& task, Host& host, const Volumes& volumes)
      : task_(task), host_(host), volumes_(volumes) {}

  ImageFiles run(bool variables_name_broker) {
    read_variables();
    constexpr const char* kDirectory = "KAFKA_MOUNTED_CONF_DIR";
    const std::string directory =
        out_.variables.contains(kDirectory) ? out_.variables[kDirectory] : variable(kDirectory);
    if (!directory.empty()) out_.bitnami_directory = directory;
    find_properties(variables_name_broker);
    out_.jaas = first_of_bitnami("/kafka_jaas.conf");
    if (!variable("KAFKA_OPTS").contains(out_.jaas)) out_.paths.push_back(out_.jaas);
    find_scripts();
    return std::move(out_);
  }

 private:
  std::string variable(const std::string& name) const {
    return host_.environment(name).value_or("");
  }

  std::string first_present(std::initializer_list<std::string> paths) const {
    for (const std::string& path : paths)
      if (const auto text = host_.read_whole_file(task_, path, 1_MiB);
          text || (text.error().code != Errc::kNotFound &&
                   (volumes_.is_mounted(path) || host_.path_exists(task_, path).value_or(false))))
        return path;
    return {};
  }

  /// Early versions of that image called the directories "conf".
  std::string first_of_bitnami(const std::string& name) const {
    return first_present({out_.bitnami_directory + name, "/bitnami/kafka/conf" + name,
                          std::string(kBitnamiConfig) + name, "/opt/bitnami/kafka/conf" + name});
  }

  void read_variables() {
    for (const char* suffix :
         {"MOUNTED_CONF_DIR", "CLUSTER_ID", "KRAFT_CLUSTER_ID", "CFG_SASL_ENABLED_MECHANISMS",
          "CERTIFICATE_PASSWORD", "TLS_TRUSTSTORE_FILE", "TLS_TYPE", "TLS_CLIENT_AUTH",
          "CLIENT_USERS", "CLIENT_PASSWORDS"}) {
      const std::string name = std::string("KAFKA_") + suffix;
      const std::string path = variable(name + "_FILE");
      if (path.empty()) continue;
      out_.paths.push_back(path);
      if (const auto text = host_.read_whole_file(task_, path, 1_MiB))
        out_.variables[name] = trimmed(*text);
      else
        out_.objections.push_back(fmt::format("{}_FILE: {}", name, text.error().text()));
    }
    if (!variable("KAFKA_OPTS_FILE").empty())
      out_.objections.emplace_back("KAFKA_OPTS_FILE is not supported: set KAFKA_OPTS instead");
  }

  void find_properties(bool variables_name_broker) {
    const std::string of_bitnami = first_of_bitnami("/server.properties");
    // Apache's image writes the second file from the first. Wurstmeister's edits it in place.
    const std::string of_apache = first_present(
        {"/mnt/shared/config/server.properties", "/opt/kafka/config/server.properties"});
    std::vector<std::string> files;
    for (const std::string& path : {of_bitnami, of_apache})
      if (!path.empty()) files.push_back(path);
    // The images of Apache and Confluent do not read these if they have another configuration.
    const bool is_configured = variables_name_broker || !files.empty();
    for (const char* path : {"/etc/kafka/docker/server.properties", "/etc/kafka/kafka.properties",
                             "/etc/kafka/server.properties"}) {
      if (first_present({path}).empty()) continue;
      if (is_configured)
        out_.notes.push_back(
            fmt::format("{} is ignored, as in Kafka's images, because variables or another file "
                        "configure the node",
                        path));
      else
        files.emplace_back(path);
    }
    if (files.empty()) return;
    out_.properties = files.front();
    out_.hides_variables =
        !of_bitnami.empty() && !of_bitnami.starts_with("/opt/bitnami/kafka/conf");
    out_.paths.insert(out_.paths.end(), files.begin(), files.end());
    if (volumes_.is_mounted(kInstalledFile) && !first_present({kInstalledFile}).empty())
      files.emplace_back(kInstalledFile);
    if (files.size() > 1)
      out_.objections.push_back(fmt::format("{} each configure the node: mount only one of them",
                                            fmt::join(files, " and ")));
  }

  void find_scripts() {
    const std::string directory = "/docker-entrypoint-initdb.d";
    std::vector<std::string> scripts{first_present(
        {"/etc/confluent/docker/kafka.properties.template", "/etc/confluent/docker/configure",
         "/etc/confluent/docker/run", "/etc/kafka/docker/configure", "/etc/kafka/docker/run"})};
    for (const std::string& name :
         host_.list_directory(task_, directory).value_or(std::vector<std::string>()))
      if (name.ends_with(".sh")) scripts.push_back(directory + "/" + name);
    for (const std::string& script : scripts)
      if (!script.empty())
        out_.objections.push_back(
            fmt::format("{} has no effect, because this image runs no scripts or templates: put "
                        "its settings into variables or a server.properties, and remove it",
                        script));
  }

  Task& task_;
  Host& host_;
  const Volumes& volumes_;
  ImageFiles out_;
};

}  // namespace

ImageFiles find_image_files(Task& task, Host& host, const Volumes& volumes,
                            bool variables_name_broker) {
  return ImageSearch(task, host, volumes).run(variables_name_broker);
}

bool follows_image_files(Task& task, Host& host, const std::vector<std::string>& directories) {
  return std::ranges::any_of(directories, [&](const std::string& directory) {
    return host.path_exists(task, directory + "/" + kFollowsFilesMark).value_or(false);
  });
}

Result<> mark_as_following_image_files(Task& task, Host& host, const std::string& directory) {
  if (follows_image_files(task, host, {directory})) return {};
  return host.write_private_file(task, directory + "/" + kFollowsFilesMark, "", IfExists::kReplace);
}

}  // namespace taffrail::cli
