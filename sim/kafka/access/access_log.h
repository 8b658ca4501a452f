// The rules, users and tokens of a run at every entry of group 0, as plain lists. They come from
// the committed records, and never from a broker's image, so an image that loses or keeps a rule by
// mistake contradicts them.
#pragma once

#include <map>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "security/acl.h"
#include "security/users.h"
#include "sim/kafka/cluster.h"

namespace taffrail::sim {

/// What holds from one entry of group 0 on, until the next state.
struct AccessState {
  LogIndex index;
  Instant since;  ///< When the first broker applied that entry.
  std::vector<security::Rule> rules;
  /// The salts of the stored users. Each password of a run has a salt of its own.
  std::map<std::string, std::map<security::ScramHash, std::string>> users;
  std::map<std::string, security::DelegationToken> tokens;
  std::set<std::string> topics;
  /// What suspends the use of resources without rules: the nodes that have registered a loss, and
  /// kNoBroker for a reported loss that the operator has not confirmed.
  std::set<BrokerId> losses;
  std::map<std::string, WallTime> logouts;  ///< By principal.
  bool has_level_5 = false;  ///< Below that level, a cluster may or may not be strict.
  bool is_lenient = false;   ///< taffrail.strict is false.

  bool is_strict() const { return has_level_5 && !is_lenient; }
  /// Zero if the principal has never been logged out.
  WallTime logout_of(const std::string& principal) const {
    return logouts.contains(principal) ? logouts.at(principal) : WallTime{};
  }
};

/// What a broker may have known while it handled a request.
struct AccessWindow {
  uint32_t broker = 0;
  uint64_t incarnation = 0;
  Instant sent;
  LogIndex first;  ///< All its shards had applied this entry when the request was sent.
  LogIndex last;   ///< No shard had applied a later entry when the response arrived.
  /// The bounds of its wall clock.
  WallTime earliest{INT64_MIN};
  WallTime latest{INT64_MAX};
};

class AccessLog {
 public:
  /// Takes SimCluster::on_start and on_metadata. If `clocks_jump`, windows do not bound the time.
  AccessLog(SimCluster& cluster, bool clocks_jump);
  ~AccessLog();
  AccessLog(const AccessLog&) = delete;
  AccessLog& operator=(const AccessLog&) = delete;

  /// Call these two before a request is sent, and after its response has arrived.
  AccessWindow open(uint32_t broker) const;
  void close(AccessWindow& window) const;
  /// By broker, the entry that AccessWindow::first would be now.
  const std::vector<LogIndex>& floors() const { return floors_; }
  LogIndex newest_index() const { return newest_; }

  /// The states at the entries `first` to `last`; at least one. They are valid until a wait.
  std::span<const AccessState> states(LogIndex first, LogIndex last) const;
  std::span<const AccessState> states(const AccessWindow& window) const {
    return states(window.first, window.last);
  }
  /// Empty for an id that no topic ever had.
  std::string topic_name(const TopicId& id) const;
  /// The id of the last topic of that name, even if it is deleted. Otherwise an id of no topic.
  TopicId topic_id(const std::string& name) const;
  /// The payloads of all commands.
  const std::map<LogIndex, Slice>& commands() const { return commands_; }

 private:
  void append(const Entry& entry);

  SimCluster& cluster_;
  const bool clocks_jump_;
  LogIndex newest_{0};
  std::vector<LogIndex> floors_;
  std::vector<AccessState> states_;
  std::map<TopicId, std::string> names_;
  std::map<std::string, TopicId> ids_;
  std::map<LogIndex, Slice> commands_;
};

}  // namespace taffrail::sim
