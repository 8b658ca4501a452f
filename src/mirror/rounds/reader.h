// What rounds ask a source. Every request is sent once, because a failed round is soon repeated. An
// error is always reported as one, and never as an empty list.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/admin/group_admin.h"
#include "mirror/copy/source.h"
#include "protocol/enums.h"

namespace taffrail::mirror::rounds {

using Remarks = std::vector<MirrorRemark>;
using Names = std::set<std::string>;

struct SourceTopic {
  TopicId id = {};
  std::optional<Error> error = {};
  std::vector<client::LeaderView> leaders = {};  ///< By partition.
  int32_t rights = -1;                           ///< security::Operations; negative if unknown.
  bool matches = false;                          ///< The filters include it.
  bool is_selected = false;                      ///< The mirror is to copy it.
  TopicMirror mirror = {};                       ///< Known after Reader::catch_up().
};

struct Listing {
  std::map<std::string, SourceTopic, std::less<>> topics = {};
  std::vector<BrokerId> brokers = {};
  /// Null unless the topic of that name has that id.
  const SourceTopic* find(std::string_view name, const TopicId& id) const;
};

struct SourceGroup {
  BrokerId coordinator = kNoBroker;
  bool is_queue = false;
  bool has_configs = false;  ///< Its type has configs.
  bool has_members = false;  ///< Known after Reader::describe_groups().
  Names topics = {};         ///< Those in which it has offsets, queues or assignments.
  client::GroupOffsetMap offsets = {};
  std::map<std::string, Error> errors = {};  ///< By topic; the empty name stands for all.

  bool has_offsets_in(const std::string& topic) const {
    const auto first = offsets.lower_bound({topic, 0});
    return first != offsets.end() && first->first.topic == topic;
  }
};
using SourceGroups = std::map<std::string, SourceGroup>;

using TopicOffsets = std::map<std::string, Result<std::vector<Offset>>>;
using SourceConfigs = std::map<std::string, Result<ConfigMap>>;

/// It serves one fiber at a time.
class Reader {
 public:
  enum class Bound : uint8_t { kStart, kLastStable, kEnd };

  explicit Reader(Service& service) : service_(service) {}

  /// Chooses the broker that is asked for topics and configs, and checks that it belongs to the
  /// mirror's source. Call it first. No later call waits beyond `limit`. Errors: kFenced for
  /// another cluster; as open_source().
  Result<> begin(Task& task, const MirrorRecord& mirror, Instant limit);
  /// The next begin() reads the source's file again.
  void close(Task& task);
  client::Cluster& cluster() { return *source_.cluster; }
  const MirrorRecord& mirror() const { return mirror_; }
  /// The deadline of a request that is sent now.
  Instant deadline() const;

  /// Waits until a Taffrail broker has all metadata that is committed now. Kafka has no such
  /// request, and neither has a login without Describe on the cluster.
  Result<> catch_up(Task& task);
  Result<Listing> list_topics(Task& task, bool with_rights = false);
  /// Asks the leaders that `listing` names, in their epochs. It has all `topics`.
  TopicOffsets read_offsets(Task& task, const Listing& listing, const Names& topics, Bound bound);
  /// The effective configs of topics, or those that are set for groups.
  Result<SourceConfigs> read_configs(Task& task, protocol::ConfigResourceType type,
                                     const Names& names);
  /// The source's floor of schema ids, as read_configs() last saw it.
  int32_t first_schema_id() const { return first_schema_id_; }

  /// Whether the source's brokers set allow.everyone.if.no.acl.found, as far as the login can see.
  bool may_allow_without_rules(Task& task, const Listing& listing);

  /// Fails if ListGroups may omit groups for this login, which it does without an error.
  Result<> check_sees_all_groups(Task& task, const Listing& listing);
  /// Adds the selected groups. After an error some may be missing.
  Result<> list_groups(Task& task, const Listing& listing, SourceGroups& groups);
  void describe_groups(Task& task, SourceGroups& groups);
  void read_commits(Task& task, SourceGroups& groups, bool require_stable);
  /// Reads the offsets of `groups`, of which only `is_queue` is set, and removes those that are not
  /// selected. If a group then lacks an offset in `topics` and has no error, the source has none.
  Result<> read_by_name(Task& task, SourceGroups& groups,
                        const std::map<std::string, TopicId>& topics);

 private:
  using AskGroups = std::function<Result<>(Task&, BrokerId, const std::vector<std::string>&)>;
  void ask_coordinators(Task& task, SourceGroups& groups, const AskGroups& ask);
  /// Sets the coordinators of `groups`, and returns whether any has changed.
  Result<bool> find_coordinators(Task& task, const Listing& listing, SourceGroups& groups);
  Result<> read_queues(Task& task, BrokerId broker, const std::vector<std::string>& names,
                       SourceGroups& groups);
  /// Runs `ask`, unless the broker has let a request time out since begin().
  Result<> ask_broker(BrokerId broker, const std::function<Result<>()>& ask);

  Service& service_;
  MirrorRecord mirror_;
  Instant limit_;
  Source source_;
  std::shared_ptr<client::KafkaConnection> chosen_;
  std::map<TopicId, TopicMirror> roles_;
  std::map<BrokerId, Error> silent_;
  int32_t first_schema_id_ = 0;
};

/// The mirror's pattern of groups. A group's name may have a line feed, which its dots match too.
inline std::string pattern_of_groups(const MirrorSpec& spec) {
  return spec.groups.empty() ? "" : "(?s)" + spec.groups;
}

/// Runs `body` for all brokers concurrently, and waits for all. Errors: kCancelled, and then it may
/// not have run for some.
Result<> for_each_broker(Task& task, Runtime& runtime, const std::vector<BrokerId>& brokers,
                         const std::function<void(Task&, BrokerId)>& body);

template <class Map>
std::vector<typename Map::key_type> keys_of(const Map& map) {
  std::vector<typename Map::key_type> keys;
  for (const auto& entry : map) keys.push_back(entry.first);
  return keys;
}

/// The items in lists of at most `size`.
template <class Items>
std::vector<std::vector<typename Items::value_type>> in_pieces(const Items& items, size_t size) {
  std::vector<std::vector<typename Items::value_type>> pieces;
  for (const auto& item : items) {
    if (pieces.empty() || pieces.back().size() >= size) pieces.emplace_back();
    pieces.back().push_back(item);
  }
  return pieces;
}

/// The remark that `what` cannot be read from the source.
MirrorRemark unread(const std::string& subject, std::string_view what, const Error& why);

}  // namespace taffrail::mirror::rounds
