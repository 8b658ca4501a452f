// An S3 server on a simulated machine. It uses the real HTTP server, and checks signatures.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "sim/kafka/cluster.h"

namespace taffrail::sim {

class ObjectStore {
 public:
  /// With kMeddle, an object of the relay is missing, cut or another when it is read.
  enum class Trouble : uint8_t {
    kAway,
    kSlow,
    kThrottle,
    kErrors,
    kLostReplies,
    kLate,
    kGarble,
    kMeddle
  };
  enum class Checks : uint8_t { kCrc32c, kMd5, kNothing };
  struct Object {
    std::string bytes;
    WallTime modified;
  };

  /// Adds a machine to `world`, which outlives the store.
  explicit ObjectStore(World& world);
  ~ObjectStore();
  NodeId machine() const;
  /// Gives a cluster the bucket of this name, unless that is empty, and each bucket as a source of
  /// its own name. The sizes and the source of credentials in `options.config.tier` stay.
  void equip(ClusterOptions& options, const std::string& bucket);
  void suffer(Trouble trouble, Duration time);
  /// For `time`, a removal of this object times out. It lands within three seconds after that.
  void delay_removal(const std::string& key, Duration time);
  /// Whether a removal that has timed out is yet to land.
  bool has_late_removal() const;
  void heal();

  std::map<std::string, Object> objects;  ///< By "BUCKET/KEY".
  Checks checks = Checks::kCrc32c;
  /// The objects are those of another bucket, in which no late request to the first one lands.
  bool is_swapped = false;
  size_t page_keys = 1000;
  Duration latency;                       ///< Each request waits so long.
  int64_t download_bytes_per_second = 0;  ///< All GETs share it evenly. 0 is no limit.
  bool hides_absence = false;  ///< A missing object gets status 403, as for keys that may not list.
  bool refuses_overwrites = false;          ///< As under a retention lock.
  std::optional<std::string> refuses_puts;  ///< It applies to the keys that contain this text.
  std::string held;                         ///< This object, if any, cannot be deleted.
  std::string encryption;  ///< Each PUT has to ask for it. If it is empty, the header is ignored.
  uint64_t requests = 0;
  uint64_t received_bytes = 0;
  uint64_t refused_puts = 0;  ///< By `refuses_puts`.
  /// Those that a client has left although the limited link had brought 32 KiB in three seconds.
  uint64_t abandoned_downloads = 0;
  /// Called for each read of a source's object.
  std::function<void(const std::string& key, std::string_view range)> on_foreign_get;
  /// Called before the change takes effect.
  std::function<void(const std::string& key, const std::string& bytes)> on_put;
  std::function<void(const std::string& key)> on_delete;

 private:
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace taffrail::sim
