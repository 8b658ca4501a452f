// What a coordinator of groups may know of the cluster: its topics, and what was set for a group.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/units.h"
#include "group/options.h"

namespace taffrail::group {

struct Topic {
  TopicId id;
  std::string name;
  int32_t partitions = 0;
  bool operator==(const Topic&) const = default;
};

/// Whether a client may describe the topic of that name. An empty function permits every topic.
using TopicFilter = std::function<bool(const std::string&)>;

/// One consumer group's overrides of the options.
struct Settings {
  std::optional<Duration> session_timeout = {};
  std::optional<Duration> heartbeat_interval = {};
  std::optional<Duration> assignment_interval = {};
};

/// A topic's last period of following a mirror (partition/mirror/role.h).
struct Following {
  int64_t since = 0;  ///< It identifies the period; 0: there was none.
  bool goes_on = false;
  WallTime promoted_at = {};
};

/// This broker's view of the topics. It may lag, but never goes back.
class Topics {
 public:
  virtual ~Topics() = default;
  /// Another one than before if anything below may have another answer than before.
  virtual int64_t version() const = 0;
  virtual std::optional<Topic> find(std::string_view name) const = 0;
  virtual std::optional<Topic> find(const TopicId& id) const = 0;
  /// All, sorted.
  virtual std::vector<std::string> names() const = 0;
  /// For each partition the racks that its replicas stand in, sorted and each one once.
  virtual std::vector<std::vector<std::string>> racks(const TopicId& id) const = 0;
  virtual Settings settings_of(std::string_view group) const = 0;
  /// The longest retention of offsets that any broker has. It overrides a shorter option.
  virtual Duration longest_offsets_retention() const { return {}; }
  /// The generation that the cluster's last restore began; zero if there was none.
  virtual ClusterId last_restore() const { return {}; }
  virtual Following following(const TopicId&) const { return {}; }
  /// Whether all brokers read the records and messages of format level 5.
  virtual bool has_operations_format() const { return true; }

  /// The options that act on `group`: `options`, overridden by the configs of the group and of the
  /// broker.
  virtual ShareOptions share_options(std::string_view group, const ShareOptions& options) const = 0;
  virtual StreamsOptions streams_options(std::string_view group,
                                         const StreamsOptions& options) const = 0;
};

}  // namespace taffrail::group
