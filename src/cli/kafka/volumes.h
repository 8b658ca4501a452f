// Keeps the data of a container on the volume that was mounted for Kafka or one of its images.
#pragma once

#include <string>
#include <vector>

#include "runtime/host.h"

namespace taffrail::cli {

/// The mounts of this process. On an ordinary machine, Kafka's paths may belong to a real Kafka.
class Volumes {
 public:
  Volumes(Task& task, Host& host);

  /// Whether the process runs in the image that deploy/rootfs lays out.
  bool is_image() const { return is_image_; }
  /// Whether an absolute path lies on another mount than the root.
  bool is_mounted(const std::string& path) const { return find(path) != nullptr; }

  /// Whether `directories` name only a default of Kafka that is on no volume, while a volume is
  /// mounted at another such default. Many compose files copy the two from different examples.
  bool misses_volume(const std::vector<std::string>& directories) const;

  /// The default directories that hold the data of a node.
  std::vector<std::string> places_of_nodes(Task& task) const;

  /// Replaces `directories` by the directory on a volume if they are only a default. A directory
  /// that holds a node is always kept. Returns an objection if the choice is ambiguous, or a volume
  /// stays unused while the data may be lost with the container; otherwise an empty text.
  std::string place_data(Task& task, std::vector<std::string>& directories, bool is_default) const;

 private:
  struct Mount {
    std::string path;
    bool is_scratch = false;  ///< It is in memory, or ends with its pod.
    bool is_read_only = false;
    bool is_anonymous = false;  ///< The container's runtime made it, and removes it.
  };
  /// How clearly a mount is meant for the node's data, in ascending order.
  enum class Intent : uint8_t { kNone, kAnonymous, kDoubtful, kOwn, kKafka };

  const Mount* find(const std::string& path) const;
  Intent intent_for(const std::string& place) const;
  /// One default directory on each of the mounts with the clearest intent.
  std::vector<std::string> best_places() const;

  Host& host_;
  bool is_image_ = false;
  std::vector<Mount> mounts_;
};

/// Resolves "." and ".." without following links. The root becomes an empty text.
std::string without_dots(const std::string& absolute_path);

/// The data directory of the image's own node.toml, for which the image declares a volume.
inline constexpr const char* kImageData = "/var/lib/taffrail";

}  // namespace taffrail::cli
