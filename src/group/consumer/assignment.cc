// What the members of a consumer group are to have, and each one's next step towards it.
#include <algorithm>
#include <deque>

#include "base/check.h"
#include "group/consumer/group.h"

namespace taffrail::group {

const std::vector<std::string>& ConsumerGroup::matches_of(const std::string& expression) const {
  static const std::vector<std::string> kNone;
  const auto it = state_.regexes.find(expression);
  return it == state_.regexes.end() ? kNone : it->second.topics;
}

// Both lists are recorded in sorted order.
bool ConsumerGroup::reads(const std::string& member, const TopicId& topic) const {
  const auto found = topics_.find(topic);
  const auto& [names, expression] = subscriptions_.of(member);
  return found && (std::ranges::binary_search(names, found->name) ||
                   std::ranges::binary_search(matches_of(expression), found->name));
}

void ConsumerGroup::drop_unused(const std::string& expression, Effects& out) {
  if (subscriptions_.expressions().contains(expression)) return;
  matcher_.drop(expression);
  if (state_.regexes.contains(expression)) emit(RegexRecord{id_, expression, {}}, out);
}

// False if nothing is new.
bool ConsumerGroup::take_matches(WallTime wall, Effects& out) {
  bool news = false;
  for (auto& [expression, topics, version] : matcher_.take_turn(topics_)) {
    // The decision that brought the expression may have been undone.
    if (!subscriptions_.expressions().contains(expression)) continue;
    const bool is_same = state_.regexes.contains(expression) && matches_of(expression) == topics;
    if (is_same && state_.regexes.at(expression).version != kUnfinishedMatch) continue;
    emit(RegexRecord{id_, expression,
                     protocol::ConsumerGroupRegularExpressionValue{
                         std::move(topics), version, wall.ms, {}}},
         out);
    news = news || !is_same;
  }
  return news;
}

void ConsumerGroup::match(WallTime wall, Effects& out) {
  if (take_matches(wall, out)) renew_epoch(true, wall, out);
}

// `member` has just been heard from. Its subscription or the topics may have changed. Regular
// expressions are matched with its rights; without `may_describe` they wait for a heartbeat.
void ConsumerGroup::refresh(const std::string& member, bool resubscribed, const Call& call,
                            const TopicFilter* may_describe, Effects& out) {
  const std::string own = subscriptions_.of(member).expression;
  const bool fresh = may_describe != nullptr && !own.empty() && !state_.regexes.contains(own);
  if (fresh) matcher_.want(own, *may_describe);
  const bool look =
      may_describe != nullptr &&
      (matched_version_ < 0 || (matched_version_ != topics_.version() &&
                                call.now >= matched_ + options_.consumer_regex_interval));
  if (look) {
    for (const auto& [expression, members] : subscriptions_.expressions())
      matcher_.want(expression, *may_describe);
    matched_version_ = topics_.version();
    matched_ = call.now;
  }
  const bool matched = (fresh || look) && take_matches(call.wall, out);
  // An earlier release that coordinates next matches only the expressions that have a record.
  if (fresh && !state_.regexes.contains(own))
    emit(RegexRecord{id_, own,
                     protocol::ConsumerGroupRegularExpressionValue{
                         {}, kUnfinishedMatch, call.wall.ms, {}}},
         out);
  // Topics that are new to an expression are looked for again when that is due.
  if (state_.regexes.empty() || matched_version_ == topics_.version())
    seen_version_ = topics_.version();
  renew_epoch(resubscribed || matched, call.wall, out);
}

// The group epoch covers all inputs of an assignment: members, subscriptions and topic metadata.
void ConsumerGroup::renew_epoch(bool bump, WallTime wall, Effects& out) {
  // The epoch is about to become a generation, under which the members have yet to commit.
  if (state_.epoch && as_classic(wall)) return;
  const int64_t hash = subscriptions_.hash(topics_);
  if (state_.epoch && !bump && state_.epoch->metadata_hash == hash) return;
  // The first epoch is 1, before anybody reads anything.
  const bool first = !state_.epoch && !bump && hash == 0;
  protocol::ConsumerGroupMetadataValue value{first ? 1 : epoch() + 1, hash, {}};
  if (state_.members.empty()) set_empty_since(value.unknown_tags, wall.ms);
  emit(EpochRecord{id_, std::move(value)}, out);
}

std::string_view ConsumerGroup::preferred_assignor() const {
  std::map<std::string_view, size_t> votes;
  for (const auto& [id, member] : state_.members)
    if (const auto& wants = meta_of(id).server_assignor) ++votes[*wants];
  std::string_view best = kAssignors[0];
  size_t most = 0;
  for (const std::string_view assignor : kAssignors) {
    const auto it = votes.find(assignor);
    if (it == votes.end() || it->second <= most) continue;
    best = assignor;
    most = it->second;
  }
  return best;
}

void ConsumerGroup::assign_if_due(WallTime wall, Effects& out) {
  if (target_epoch() >= epoch()) return;
  // Members that come one after the other are to cost one assignment, not one each.
  const int64_t last = state_.target_epoch ? state_.target_epoch->assignment_timestamp : 0;
  const int64_t since = wall.ms - last;
  if (last != 0 && since >= 0 &&
      since < topics_.settings_of(id_)
                  .assignment_interval.value_or(options_.consumer_assignment_interval)
                  .ms())
    return;

  // Most members read the same: each subscription is looked up once.
  std::deque<std::pair<const Subscriptions::Subscription*, std::set<TopicId>>> looked_up;
  AssignorMembers members;
  AssignorTopics topics;
  for (const auto& [id, member] : state_.members) {
    const Subscriptions::Subscription& subscription = subscriptions_.of(id);
    auto known = std::ranges::find(looked_up, &subscription, [](auto& one) { return one.first; });
    if (known == looked_up.end()) {
      known = looked_up.insert(known, {&subscription, {}});
      for (const auto* names : {&subscription.names, &matches_of(subscription.expression)})
        for (const std::string& name : *names)
          if (const auto topic = topics_.find(name)) {
            known->second.insert(topic->id);
            topics[topic->id] = topic->partitions;
          }
    }
    members[id] = {meta_of(id).instance_id, &known->second,
                   member.target ? set_of(member.target->topic_partitions) : PartitionSet()};
  }
  for (auto& [id, set] : assign(preferred_assignor(), members, topics)) {
    CHECK(members.contains(id), "an assignor assigns to members only");
    const auto& target = state_.members.at(id).target;
    if (!target || set_of(target->topic_partitions) != set)
      emit(TargetRecord{id_, id,
                        protocol::ConsumerGroupTargetAssignmentMemberValue{list_of(set), {}}},
           out);
  }
  emit(
      TargetEpochRecord{id_,
                        protocol::ConsumerGroupTargetAssignmentMetadataValue{epoch(), wall.ms, {}}},
      out);
  CHECK(target_epoch() == epoch(), "the target is that of the group's epoch");
}

namespace {

/// Whether a member may still own any of `some`. Assumed if it did not report what it owns.
bool may_own(const std::optional<PartitionSet>& owned, const Held& some) {
  if (!owned) return !some.empty();
  for (const auto& [topic, partitions] : some) {
    const auto it = owned->find(topic);
    if (it == owned->end()) continue;
    for (const auto& [partition, epoch] : partitions)
      if (std::binary_search(it->second.begin(), it->second.end(), partition)) return true;
  }
  return false;
}

}  // namespace

// One step towards the target: revoke first, then assign partitions that others have released.
ConsumerGroup::Current ConsumerGroup::next_of(const std::string& member,
                                              const std::optional<PartitionSet>& owned) const {
  const Current& old = current_of(member);
  const Held assigned = held_of(old.assigned_partitions, std::max(old.member_epoch, 0));
  const auto& target = state_.members.at(member).target;
  Held wanted;
  for (const auto& topic :
       target ? target->topic_partitions : std::vector<protocol::AssignedTopic>())
    if (reads(member, topic.topic_id))
      for (const int32_t partition : topic.partitions)
        wanted[topic.topic_id][partition] = target_epoch();

  Held keep, revoke;
  for (const auto& [topic, partitions] : assigned) {
    for (const auto& [partition, since] : partitions) {
      const auto it = wanted.find(topic);
      const bool stays = it != wanted.end() && it->second.contains(partition);
      (stays ? keep : revoke)[topic][partition] = since;
    }
  }
  Current next;
  next.previous_member_epoch = old.member_epoch;
  if (!revoke.empty() && may_own(owned, revoke)) {
    next.member_epoch = old.member_epoch;
    next.state = kUnrevoked;
    next.assigned_partitions = list_of(keep);
    next.partitions_pending_revocation = list_of(revoke);
    return next;
  }
  bool unreleased = false;
  for (const auto& [topic, partitions] : wanted) {
    for (const auto& [partition, since] : partitions) {
      if (const auto it = keep.find(topic); it != keep.end() && it->second.contains(partition))
        continue;
      const std::string* holder = holder_of(topic, partition);
      if (holder != nullptr && *holder != member)
        unreleased = true;
      else
        keep[topic][partition] = since;
    }
  }
  next.member_epoch = target_epoch();
  next.state = unreleased ? kUnreleased : kStable;
  next.assigned_partitions = list_of(keep);
  return next;
}

// The target predates the subscription, so only unsubscribed topics are revoked.
ConsumerGroup::Current ConsumerGroup::without_unsubscribed(
    const std::string& member, const std::optional<PartitionSet>& owned) const {
  Current next = current_of(member);
  Held keep = held_of(next.assigned_partitions, std::max(next.member_epoch, 0));
  Held revoke;
  std::erase_if(keep, [&](const auto& topic) {
    if (reads(member, topic.first)) return false;
    revoke.insert(topic);
    return true;
  });
  if (revoke.empty()) return next;
  next.previous_member_epoch = next.member_epoch;
  next.assigned_partitions = list_of(keep);
  if (!may_own(owned, revoke)) return next;
  next.state = kUnrevoked;
  for (const auto& [topic, partitions] : held_of(next.partitions_pending_revocation, 0))
    revoke[topic].insert(partitions.begin(), partitions.end());
  next.partitions_pending_revocation = list_of(revoke);
  return next;
}

void ConsumerGroup::reconcile(const std::string& member, const std::optional<PartitionSet>& owned,
                              bool resubscribed, Instant now, Effects& out) {
  CHECK(state_.members.contains(member), "only members are given partitions");
  const Current& old = current_of(member);
  const bool at_target = old.state == kStable && old.member_epoch == target_epoch();
  const bool revoking =
      old.state == kUnrevoked && may_own(owned, held_of(old.partitions_pending_revocation, 0));
  if ((at_target || revoking) && !resubscribed) return;
  Current next =
      at_target || revoking ? without_unsubscribed(member, owned) : next_of(member, owned);
  if (next == old && state_.members.at(member).current) return;
  emit(CurrentRecord{id_, member, next}, out);
  if (next.state == kUnrevoked)
    revocation_ends_[member] = {next.member_epoch,
                                now + Duration::from_ms(meta_of(member).rebalance_timeout_ms)};
  else
    revocation_ends_.erase(member);
}

}  // namespace taffrail::group
