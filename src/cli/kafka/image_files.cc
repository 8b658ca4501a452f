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
    out_.jaas = first_present(paths(ImagePath::kJaas));
    if (!variable("KAFKA_OPTS").contains(out_.jaas)) out_.paths.push_back(out_.jaas);
    find_scripts();
    return std::move(out_);
  }

 private:
  std::string variable(const std::string& name) const {
    return host_.environment(name).value_or("");
  }

  std::vector<std::string> paths(ImagePath::Kind kind) const {
    return paths_of_images(kind, out_.bitnami_directory);
  }

  std::string text_in(const std::string& path) const {
    return host_.read_whole_file(task_, path, 1_MiB).value_or("");
  }

  std::string first_present(const std::vector<std::string>& candidates) const {
    for (const std::string& path : candidates)
      if (const auto text = host_.read_whole_file(task_, path, 1_MiB);
          text || (text.error().code != Errc::kNotFound &&
                   (volumes_.is_mounted(path) || host_.path_exists(task_, path).value_or(false))))
        return path;
    return {};
  }

  /// Whether the file is the sample that comes with the image, unchanged.
  bool is_sample(const std::string& path) const {
    const std::string sample = text_in("/usr/share/taffrail/server.properties");
    return !sample.empty() && !volumes_.is_mounted(path) && text_in(path) == sample;
  }

  void read_variables() {
    for (const ImageVariable& row : image_variables()) {
      const std::string name(row.name);
      const std::string path = variable(name + "_FILE");
      if (!row.has_file || path.empty()) continue;
      out_.paths.push_back(path);
      if (const auto text = host_.read_whole_file(task_, path, 1_MiB))
        out_.variables[name] = trimmed(*text);
      else
        out_.objections.push_back(fmt::format("{}_FILE: {}", name, text.error().text()));
    }
  }

  void find_properties(bool variables_name_broker) {
    std::string of_bitnami = first_present(paths(ImagePath::kReplacesVariables));
    out_.hides_variables = !of_bitnami.empty() && !of_bitnami.starts_with(kBitnamiConfig);
    if (of_bitnami.empty()) of_bitnami = first_present(paths(ImagePath::kBitnamiDefaults));
    const std::string of_apache = first_present(paths(ImagePath::kApacheDefaults));
    std::vector<std::string> files;
    for (const std::string& path : {of_bitnami, of_apache})
      if (!path.empty() && !is_sample(path)) files.push_back(path);
    // The images of Apache and Confluent do not read these if they have another configuration.
    const bool is_configured = variables_name_broker || !files.empty();
    for (const std::string& path : paths(ImagePath::kLastResort)) {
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
    out_.paths.insert(out_.paths.end(), files.begin(), files.end());
    if (volumes_.is_mounted(kInstalledFile) && !first_present({kInstalledFile}).empty())
      files.emplace_back(kInstalledFile);
    if (files.size() > 1)
      out_.objections.push_back(fmt::format("{} each configure the node: mount only one of them",
                                            fmt::join(files, " and ")));
  }

  void find_scripts() {
    std::vector<std::string> scripts = paths(ImagePath::kScript);
    std::erase_if(scripts, [&](const std::string& path) {
      return first_present({path}).empty() || text_in(path).contains("Taffrail");
    });
    for (const std::string& directory : paths(ImagePath::kScripts))
      for (const std::string& name :
           host_.list_directory(task_, directory).value_or(std::vector<std::string>()))
        if (name.ends_with(".sh")) scripts.push_back(directory + "/" + name);
    for (const std::string& script : scripts)
      out_.objections.push_back(
          fmt::format("{} has no effect, because mounted scripts and templates are not run: put "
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

std::string mounted_path_of(Task& task, Host& host, const ImageFiles& files,
                            const std::string& path) {
  const auto exists = [&](const std::string& one) {
    return host.path_exists(task, one).value_or(false);
  };
  using Copy = std::pair<std::string, std::string_view>;
  for (const auto& [from, to] : {Copy{files.bitnami_directory, kBitnamiConfig},
                                 Copy{"/opt/bitnami/kafka/conf", kBitnamiConfig},
                                 Copy{"/mnt/shared/config", "/opt/kafka/config"}})
    if (path.starts_with(to) && !exists(path) && exists(from + path.substr(to.size())))
      return from + path.substr(to.size());
  return path;
}

}  // namespace taffrail::cli
