#include "cli/kafka/volumes.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>

#include "cli/kafka/directories.h"
#include "cli/kafka/text.h"

namespace taffrail::cli {
namespace {

constexpr auto kDefaultDataPlaces = std::to_array<const char*>({
    kImageData,
    "/var/lib/kafka/data",  // The images of Confluent and Apache.
    "/bitnami/kafka/data",
    "/kafka/kafka-logs",  // Wurstmeister's image appends the host's name, which does not last.
    "/tmp/kafka-logs",    // Kafka itself, and below it the files that it ships.
    "/tmp/kraft-combined-logs",
    "/tmp/kraft-broker-logs",
    "/tmp/kraft-controller-logs",
});

/// Docker, Podman and containerd name such a volume by 64 hexadecimal digits.
bool is_anonymous_volume(std::string_view source) {
  if (source.ends_with("/_data")) source.remove_suffix(6);
  const std::string_view name = source.substr(source.rfind('/') + 1);
  return name.size() == 64 && name.find_first_not_of("0123456789abcdef") == std::string_view::npos;
}

}  // namespace

std::string without_dots(const std::string& absolute_path) {
  std::string path;
  for (const std::string& part : pieces_of(absolute_path, "/"))
    if (part == "..")
      path.resize(path.empty() ? 0 : path.rfind('/'));
    else if (!part.empty() && part != ".")
      path += "/" + part;
  return path;
}

Volumes::Volumes(Task& task, Host& host)
    : host_(host), is_image_(host.path_exists(task, "/usr/share/taffrail/image").value_or(false)) {
  const std::string table = host.read_whole_file(task, "/proc/self/mountinfo", 16_MiB).value_or("");
  for (const std::string& line : pieces_of(table, "\n")) {
    // proc(5): the source, the mount point and the options are fields 4 to 6.
    std::vector<std::string> fields = pieces_of(line, " ");
    if (fields.size() < 6 || fields[4] == "/") continue;
    for (size_t at; (at = fields[4].find("\\040")) != std::string::npos;)
      fields[4].replace(at, 4, " ");
    const bool is_scratch =
        (fields[3] == "/" && line.contains(" - tmpfs ")) || fields[3].contains("~empty-dir/");
    mounts_.push_back(
        {fields[4], is_scratch, fields[5].starts_with("ro"), is_anonymous_volume(fields[3])});
  }
}

const Volumes::Mount* Volumes::find(const std::string& path) const {
  const Mount* nearest = nullptr;
  for (const Mount& mount : mounts_)
    if ((path + "/").starts_with(mount.path + "/") &&
        (nearest == nullptr || mount.path.size() >= nearest->path.size()))
      nearest = &mount;
  return nearest;
}

Volumes::Intent Volumes::intent_for(const std::string& place) const {
  const Mount* mount = find(place);
  // A read-only mount above the directory holds configuration files.
  if (mount == nullptr || (mount->is_read_only && mount->path != place)) return Intent::kNone;
  if (mount->is_anonymous) return place == kImageData ? Intent::kAnonymous : Intent::kNone;
  // A container with a read-only root gets these as scratch space.
  if (mount->path == "/tmp" || mount->path == "/var" || mount->path == "/var/lib")
    return is_image_ && !mount->is_scratch ? Intent::kDoubtful : Intent::kNone;
  if (const Mount* own = find(kImageData); mount->is_scratch && own != nullptr && !own->is_scratch)
    return Intent::kDoubtful;
  // The image's own volume ranks lower, because not every runtime shows that it is anonymous.
  return place == kImageData ? Intent::kOwn : Intent::kKafka;
}

std::vector<std::string> Volumes::best_places() const {
  Intent best = Intent::kAnonymous;
  for (const char* place : kDefaultDataPlaces) best = std::max(best, intent_for(place));
  std::vector<std::string> places;
  for (const char* place : kDefaultDataPlaces)
    if (intent_for(place) == best && (places.empty() || find(places.back()) != find(place)))
      places.emplace_back(place);
  return places;
}

bool Volumes::misses_volume(const std::vector<std::string>& directories) const {
  const std::vector<std::string> best = best_places();
  return directories.size() == 1 &&
         std::ranges::count(kDefaultDataPlaces, directories.front()) > 0 &&
         !is_mounted(directories.front()) && !best.empty() &&
         intent_for(best.front()) == Intent::kKafka;
}

std::vector<std::string> Volumes::places_of_nodes(Task& task) const {
  std::vector<std::string> places;
  for (const char* place : kDefaultDataPlaces)
    if ((is_image_ || intent_for(place) == Intent::kKafka) && has_run(task, host_, {place}))
      places.emplace_back(place);
  return places;
}

std::string Volumes::place_data(Task& task, std::vector<std::string>& directories,
                                bool is_default) const {
  const std::vector<std::string> best = best_places();
  if (is_default && !has_run(task, host_, directories)) {
    std::vector<std::string> choices = places_of_nodes(task);
    if (choices.empty()) choices = best;
    if (choices.size() > 1)
      return fmt::format(
          "the data could be kept in {}: mount only one of these volumes, or name the directory in "
          "log.dirs or node.data",
          fmt::join(choices, " or "));
    if (!choices.empty()) directories = choices;
  }
  if (best.empty() || intent_for(best.front()) == Intent::kAnonymous) return {};
  const Intent offered = intent_for(best.front());
  const auto lasting = std::ranges::find_if(
      best, [&](const std::string& place) { return !find(place)->is_scratch; });
  const std::string& volume = lasting == best.end() ? best.front() : *lasting;
  for (const std::string& directory : directories) {
    const Mount* mount = find(without_dots(
        directory.starts_with('/') ? directory : host_.current_directory() + "/" + directory));
    const bool is_on_no_volume = mount == nullptr || mount->is_anonymous;
    const bool is_passed_over =
        is_default        ? intent_for(directory) < offered
        : is_on_no_volume ? offered == Intent::kKafka
                          : mount->is_scratch && lasting != best.end() && offered >= Intent::kOwn;
    if (is_passed_over)
      return fmt::format(
          "the data directory {} may be lost with the container, because it is not on the volume "
          "at {}. Set log.dirs or node.data to {}, and move any existing data there while the node "
          "is stopped",
          directory, find(volume)->path, volume);
  }
  return {};
}

}  // namespace taffrail::cli
