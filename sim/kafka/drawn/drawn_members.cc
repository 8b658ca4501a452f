// Members of a group that build their own requests and read no records. They fall silent, keep
// partitions too long, change subscriptions, and use identities that are not theirs.
#include "base/internal_topics.h"
#include "client/consumer/group_assignment.h"
#include "controller/controller.h"
#include "sim/kafka/drawn/drawn_activity.h"
#include "sim/kafka/streams.h"

namespace taffrail::sim {
namespace {

using protocol::ErrorCode;

constexpr const char* kDrawnGroup = "drawn-members";

class DrawnMembers final : public DrawnActivity {
 public:
  DrawnMembers(SimCluster& cluster, Audit& audit, const DrawnOptions& options, std::string topic)
      : DrawnActivity(cluster, audit, options, kFirstDrawnMemberStream), topic_(std::move(topic)) {}

  void start() override;

 private:
  struct Place {
    std::string id;
    std::optional<std::string> instance;
    int32_t epoch = -1;
  };
  /// What a member believes.
  struct Member {
    bool is_classic = true;
    Duration session;
    Duration rebalance;
    Place place = {};
    Place former = {};
    bool is_in = false;
    bool subscribes = true;
    std::vector<protocol::AssignedTopic> owned = {};
    std::vector<protocol::AssignedTopic> given = {};
    Instant keeps_until = {};  ///< It neither releases partitions nor joins again before then.
  };

  void step(Client& c, Member& member);
  Place claimed(Client& c, const Member& member);
  template <class Request>
  std::optional<typename Request::Response> tell(Client& c, const Request& request, int16_t oldest,
                                                 Duration wait = {}) {
    const uint32_t broker = coordinator_for(c, kDrawnGroup, protocol::CoordinatorType::kGroup);
    return ask(c, broker, request, version_from<Request>(c, oldest), wait);
  }
  std::vector<std::string> topics_of(const Member& member) const;
  int32_t partition_count() const;
  void join(Client& c, Member& member);
  void sync(Client& c, Member& member, const protocol::JoinGroupResponse& joined);
  void heartbeat(Client& c, Member& member);
  void consumer_heartbeat(Client& c, Member& member);
  void commit(Client& c, const Place& place);
  void commit_in_transaction(Client& c, const Place& place);
  void leave(Client& c, Member& member);
  void administer(Client& c);

  const std::string topic_;
  std::deque<Member> members_;
  int64_t counter_ = 0;
  bool uses_transactions_ = false;
};

void DrawnMembers::start() {
  Stream& draws = world_.stream(StreamKind::kWorkload, kFirstDrawnMemberStream - 1);
  const uint64_t protocols = draws.draw(5, "protocols");
  uses_transactions_ = draws.hits(1, 2, "transactions");
  const int64_t count = draws.draw_between(2, 4, "members");
  for (int64_t i = 0; i < count; ++i) {
    Member& member = members_.emplace_back();
    member.is_classic = protocols < 2 || (protocols == 4 && i % 2 == 0);
    member.session = Duration::from_ms(draws.draw_between(500, 900, "session timeout"));
    member.rebalance = Duration::from_ms(draws.draw_between(300, 1'000, "rebalance timeout"));
    if (draws.hits(2, 5, "static"))
      member.place.instance = fmt::format("instance-{}", draws.draw(3, "instance"));
    add_client("drawn/member",
               static_cast<uint32_t>(std::min<int64_t>(options_.length.ms() / 70, 200)),
               [this, &member](Client& c) { step(c, member); });
  }
  add_client("drawn/group-admin", options_.operations / 8, [this](Client& c) { administer(c); });
}

void DrawnMembers::step(Client& c, Member& member) {
  if (partition_count() == 0) return;
  const uint64_t drawn = member.is_in ? c.draws.draw(100, "step") : 0;
  if (drawn >= 97) return leave(c, member);
  if (drawn >= 91 && uses_transactions_) return commit_in_transaction(c, claimed(c, member));
  if (drawn >= 77) return commit(c, claimed(c, member));
  if (drawn >= 74) {
    const Duration session = member.is_classic
                                 ? member.session
                                 : audit_.evidence().config.groups.consumer_session_timeout;
    const bool is_close =
        !cluster_.client_timers.empty() && !c.draws.hits(1, 4, "far from the end");
    (void)c.runtime.sleep_for(c.task, is_close ? near_timer(c, session)
                                               : session * one_of(c, {80, 140}, "silence") / 100);
  } else if (drawn >= 70) {
    member.keeps_until = c.in(member.rebalance * 2);
  } else if (drawn >= 68 || (!member.subscribes && drawn >= 50)) {
    member.subscribes = !member.subscribes;
    member.is_in = !member.is_classic;
  }
  if (!member.is_classic) return consumer_heartbeat(c, member);
  member.is_in ? heartbeat(c, member) : join(c, member);
}

// One request in four has a place that is not the member's present one.
DrawnMembers::Place DrawnMembers::claimed(Client& c, const Member& member) {
  Place place = member.place;
  const Place& other = members_[c.draws.draw(members_.size(), "other member")].place;
  const uint64_t drawn = c.draws.draw(28, "place");
  if (drawn == 21) place.epoch = std::max(place.epoch - 1, 1);
  if (drawn == 22) place.epoch = std::max(place.epoch - 2, 1);
  if (drawn == 23) place.epoch += one_of(c, {1, 100}, "epochs ahead");
  if (drawn == 24 || drawn == 25) place = member.former.epoch > 0 ? member.former : place;
  if (drawn == 26) place.instance = other.instance;
  if (drawn == 27) place.id = "nobody";
  return place;
}

std::vector<std::string> DrawnMembers::topics_of(const Member& member) const {
  // Unequal subscriptions take another path through the assignors.
  if (member.subscribes && !member.is_classic && member.session.ms() % 3 == 0)
    return {topic_, std::string(kOffsetsTopic)};
  return {member.subscribes ? topic_ : "no-such-topic"};
}

int32_t DrawnMembers::partition_count() const {
  const Controller* controller = cluster_.newest_controller();
  const TopicRecord* topic =
      controller ? controller->image().find_topic(std::string_view(topic_)) : nullptr;
  return topic == nullptr ? 0 : static_cast<int32_t>(topic->partitions.size());
}

void DrawnMembers::join(Client& c, Member& member) {
  protocol::JoinGroupRequest request;
  request.group_id = kDrawnGroup;
  request.session_timeout_ms = static_cast<int32_t>(member.session.ms());
  if (c.draws.hits(1, 20, "a session that is not allowed"))
    request.session_timeout_ms = one_of(c, {1, INT32_MAX}, "session timeout");
  request.rebalance_timeout_ms = static_cast<int32_t>(member.rebalance.ms());
  request.member_id = member.place.id;
  request.group_instance_id = member.place.instance;
  request.protocol_type = c.draws.hits(1, 30, "another type") ? "connect" : "consumer";
  const Slice subscription = client::encode_subscription(topics_of(member));
  if (member.rebalance.ms() % 2 == 0) request.protocols.push_back({"sticky", subscription, {}});
  request.protocols.push_back({"range", subscription, {}});
  const auto response = tell(c, request, member.place.instance ? 5 : 1, 1'500_ms);
  if (!response) return;
  const ErrorCode code = response->error_code;
  if (code == ErrorCode::kUnknownMemberId || code == ErrorCode::kFencedInstanceId)
    member.place.id.clear();
  if (code == ErrorCode::kMemberIdRequired) member.place.id = response->member_id;
  if (code != ErrorCode::kNone) return;
  member.place = {response->member_id, member.place.instance, response->generation_id};
  if (c.draws.hits(1, 6, "a commit before the assignment")) commit(c, claimed(c, member));
  if (!c.draws.hits(1, 15, "it does not sync")) sync(c, member, *response);
}

void DrawnMembers::sync(Client& c, Member& member, const protocol::JoinGroupResponse& joined) {
  const Place place = c.draws.hits(1, 3, "any place") ? claimed(c, member) : member.place;
  protocol::SyncGroupRequest request{kDrawnGroup, place.epoch, place.id, place.instance};
  request.protocol_type = joined.protocol_type;
  request.protocol_name = joined.protocol_name;
  std::vector<client::GroupMemberView> views;
  for (const auto& one : joined.members)
    views.push_back({one.member_id, one.group_instance_id,
                     client::decode_subscription(one.metadata).value_or(topics_of(member))});
  for (const auto& [id, partitions] : client::assign_range(views, {{topic_, partition_count()}}))
    request.assignments.push_back({id, client::encode_assignment(partitions), {}});
  const auto response = tell(c, request, place.instance ? 3 : 0, 1_s);
  member.is_in = response && response->error_code == ErrorCode::kNone;
}

void DrawnMembers::heartbeat(Client& c, Member& member) {
  const Place place = claimed(c, member);
  const protocol::HeartbeatRequest request{kDrawnGroup, place.epoch, place.id, place.instance, {}};
  const auto response = tell(c, request, place.instance ? 3 : 0);
  if (!response || place.id != member.place.id || place.epoch != member.place.epoch ||
      place.instance != member.place.instance || response->error_code == ErrorCode::kNone ||
      protocol::is_retriable(response->error_code) || c.runtime.now() < member.keeps_until)
    return;
  member.former = member.place;
  member.is_in = false;
}

void DrawnMembers::consumer_heartbeat(Client& c, Member& member) {
  const bool joins = !member.is_in;
  if (joins && member.place.id.empty()) member.place.id = fmt::format("member-{}", ++counter_);
  if (c.runtime.now() >= member.keeps_until) member.owned = member.given;
  if (joins) member.owned = member.given = {};
  const Place place = joins ? Place{member.place.id, member.place.instance, 0} : claimed(c, member);
  protocol::ConsumerGroupHeartbeatRequest request{kDrawnGroup, place.id, place.epoch,
                                                  place.instance};
  const bool by_regex = member.subscribes && member.session.ms() % 4 == 0;
  if (joins || c.draws.hits(1, 2, "all fields")) {
    request.rebalance_timeout_ms = static_cast<int32_t>(member.rebalance.ms());
    request.subscribed_topic_names = by_regex ? std::vector<std::string>() : topics_of(member);
    if (member.session.ms() % 4 == 0) request.subscribed_topic_regex = by_regex ? topic_ + "$" : "";
    if (member.rebalance.ms() % 3 == 0) request.server_assignor = "range";
    if (c.draws.hits(1, 8, "a rack")) request.rack_id = "rack";
  }
  if (joins || c.draws.hits(3, 4, "it reports its partitions"))
    request.topic_partitions = member.owned;
  const auto response = tell(c, request, request.subscribed_topic_regex ? 1 : 0);
  if (!response || place.id != member.place.id || c.draws.hits(1, 10, "the response is lost"))
    return;
  if (response->error_code == ErrorCode::kNone) {
    if (response->member_epoch != member.place.epoch && member.is_in) member.former = member.place;
    member.place.epoch = response->member_epoch;
    member.is_in = true;
    if (response->assignment) member.given = response->assignment->topic_partitions;
  } else if (!protocol::is_retriable(response->error_code) && place.epoch == member.place.epoch &&
             place.instance == member.place.instance) {
    member.is_in = false;
  }
}

void DrawnMembers::commit(Client& c, const Place& place) {
  protocol::OffsetCommitRequest request{kDrawnGroup, place.epoch, place.id, place.instance};
  auto& topic = request.topics.emplace_back();
  topic.name = topic_;
  topic.topic_id = id_of_topic(topic_);
  const auto limit = static_cast<size_t>(audit_.evidence().config.groups.offset_metadata_max);
  do {
    auto& partition = topic.partitions.emplace_back();
    partition.partition_index = static_cast<int32_t>(c.draws.draw(partition_count(), "partition"));
    if (c.draws.hits(1, 15, "no such partition")) partition.partition_index = 99;
    partition.committed_offset = Offset(++counter_);
    partition.committed_leader_epoch = static_cast<int32_t>(c.draws.draw_between(-1, 3, "epoch"));
    partition.committed_metadata =
        std::string(one_of<size_t>(c, {0, 0, 0, 1, 2, 3, limit, limit + 1}, "metadata"), 'm');
  } while (c.draws.hits(1, 4, "another partition"));
  const bool is_old = c.draws.hits(1, 4, "an old version");
  (void)tell(c, request, !is_old ? 9 : place.instance ? 7 : 2);
}

// A member that has missed a rebalance must be fenced here too.
void DrawnMembers::commit_in_transaction(Client& c, const Place& place) {
  const std::string id = fmt::format("drawn-member-{}", ++counter_);
  const uint32_t broker = coordinator_for(c, id, protocol::CoordinatorType::kTransaction);
  protocol::InitProducerIdRequest init;
  init.transactional_id = id;
  init.transaction_timeout_ms = 1'000;
  const auto own = ask(c, broker, init, 4);
  if (!own || own->error_code != ErrorCode::kNone) return;
  protocol::TxnOffsetCommitRequest request{id, kDrawnGroup, own->producer_id, own->producer_epoch};
  request.generation_id = std::max(place.epoch - one_of(c, {0, 1}, "generations behind"), 1);
  request.member_id = place.id;
  request.group_instance_id = place.instance;
  request.topics.push_back({topic_, id_of_topic(topic_), {{0, Offset(++counter_), -1, ""}}});
  (void)tell(c, request, 5);
  (void)ask(c, broker, protocol::EndTxnRequest{id, own->producer_id, own->producer_epoch, true}, 5);
}

// A process that has left, or has died without a word, comes back as a new member.
void DrawnMembers::leave(Client& c, Member& member) {
  const Place place = claimed(c, member);
  const bool dies = c.draws.hits(1, 4, "it dies");
  if (!dies && member.is_classic) {
    protocol::LeaveGroupRequest request{kDrawnGroup};
    const bool is_old = !place.instance && c.draws.hits(1, 2, "an old version");
    if (is_old)
      request.member_id = place.id;
    else
      request.members.push_back({place.id, place.instance, "it leaves", {}});
    const uint32_t broker = coordinator_for(c, kDrawnGroup, protocol::CoordinatorType::kGroup);
    (void)ask(c, broker, request,
              version_from<decltype(request)>(c, is_old ? 0 : 3, is_old ? 2 : 5));
  } else if (!dies) {
    const bool returns = place.instance && c.draws.hits(3, 4, "it will be back");
    (void)tell(c,
               protocol::ConsumerGroupHeartbeatRequest{kDrawnGroup, place.id, returns ? -2 : -1,
                                                       place.instance},
               0);
  }
  member.former = member.place;
  member.place.id.clear();
  member.is_in = false;
}

void DrawnMembers::administer(Client& c) {
  if (partition_count() == 0) return;
  const uint64_t drawn = c.draws.draw(8, "request");
  if (drawn < 3) return commit(c, {});
  if (drawn < 5) {
    (void)tell(c, protocol::DeleteGroupsRequest{{kDrawnGroup}, {}}, 0);
  } else if (drawn < 7) {
    protocol::OffsetDeleteRequest request{kDrawnGroup};
    request.topics.push_back({topic_, {{0, {}}, {1, {}}}, {}});
    (void)tell(c, request, 0);
  } else {
    protocol::LeaveGroupRequest request{kDrawnGroup};
    request.members.push_back(
        {"", fmt::format("instance-{}", c.draws.draw(3, "instance")), {}, {}});
    (void)tell(c, request, 3);
  }
}

}  // namespace

std::unique_ptr<Activity> make_drawn_members(SimCluster& cluster, Audit& audit,
                                             const DrawnOptions& options, std::string topic) {
  return std::make_unique<DrawnMembers>(cluster, audit, options, std::move(topic));
}

}  // namespace taffrail::sim
