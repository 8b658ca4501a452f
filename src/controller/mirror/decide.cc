#include "controller/mirror/decide.h"

#include <fmt/core.h>

#include <algorithm>
#include <ranges>

#include "base/conditional_append.h"
#include "controller/configs/features.h"
#include "controller/image/rewinds.h"
#include "controller/mirror/filters.h"
#include "security/identity.h"

namespace taffrail {

using protocol::ErrorCode;

namespace {

using MirrorKind = MirrorChange::Kind;

constexpr size_t kMirrorsMax = 100;

Refusal invalid_mirror_change(std::string why) {
  return {ErrorCode::kInvalidRequest, std::move(why)};
}

Refusal wrong_role(const TopicRecord& topic, std::string_view why) {
  return {ErrorCode::kPolicyViolation, fmt::format("Topic {} {}.", topic.name, why)};
}

std::optional<Refusal> check_mirror_record(const MirrorRecord& given) {
  const MirrorSpec& spec = given.spec;
  if (bad_topic_name(spec.name) || bad_topic_name(spec.source))
    return invalid_mirror_change(
        "The names of a mirror and its source must have 1 to 249 letters, digits, dots, "
        "underscores or hyphens.");
  if (bad_topic_name(spec.prefix + "t") || spec.prefix.starts_with("__"))
    return invalid_mirror_change(
        "The prefix must be valid in a topic's name, and cannot begin with two underscores.");
  if (spec.rate_bytes < 0) return invalid_mirror_change("The rate cannot be negative.");
  if (given.source.cluster.empty() || given.source.cluster.size() > 255)
    return invalid_mirror_change("The source's cluster id must have 1 to 255 bytes.");
  if (spec.copies_access && !spec.prefix.empty())
    return invalid_mirror_change("A mirror with a prefix cannot copy users and rules.");
  return std::nullopt;
}

// A seal and an unseal may arrive in any order, long after their operator has given up. Each has
// the serial that the copy had, so the one that was decided later wins (I-F3).
std::optional<Refusal> order_seal(const TopicRecord& topic, const TopicMirror& given,
                                  const MirrorChange& change, TopicMirror& next) {
  if (topic.name.starts_with("__")) return wrong_role(topic, "is internal");
  if (next.role == MirrorRole::kFollowing) return wrong_role(topic, "follows a mirror itself");
  const bool seals = change.kind == MirrorKind::kSeal;
  const bool is_sealed = next.role == MirrorRole::kSealed;
  const bool is_same_copy = next.sealed_for == given.sealed_for;
  if (!change.is_forced) {
    if (!is_same_copy && is_sealed)
      return wrong_role(topic,
                        "is sealed for another copy. If that copy was deleted, run `taffrail "
                        "mirror unseal` against this topic's cluster");
    if (is_same_copy && seals && given.seal_token < next.seal_token)
      return wrong_role(topic, "was not sealed, because that promotion has ended");
    if (is_same_copy && !seals && is_sealed && given.seal_token <= next.seal_token)
      return wrong_role(topic, "is sealed for a later promotion");
  }
  next.role = seals ? MirrorRole::kSealed : MirrorRole::kWritable;
  next.seal_token = is_same_copy ? std::max(next.seal_token, given.seal_token) : given.seal_token;
  next.sealed_for = given.sealed_for;
  return std::nullopt;
}

// A producer of the source may outlive the switch, and both clusters count ids from the time.
void skip_producer_ids(const ClusterImage& image, const DecisionContext& context,
                       MirrorFloors& floors, int64_t used = 0) {
  constexpr int64_t kJumpMin = int64_t{1} << 40;
  const int64_t from = std::max({image.next_producer_id(), wide_floor(context.now), used});
  const int64_t jump = kJumpMin + static_cast<int64_t>(context.random->below(255 * kJumpMin));
  if (from < (int64_t{1} << 53) - jump) floors.producer_id = from + jump;
}

}  // namespace

MirrorDecision::MirrorDecision(const ClusterImage& image, const MirrorChange& change,
                               const DecisionContext& context)
    : image_(image),
      change_(change),
      context_(context),
      stored_(image.find_mirror(change.mirror.spec.name)),
      mirror_(stored_ == nullptr ? MirrorRecord{} : *stored_),
      floors_(image.mirror_floors()) {}

// The floor keeps serials above those in the logs after the metadata has gone back.
int64_t MirrorDecision::serial_after(int64_t serial) const {
  return std::max(serial + 1, wide_floor(context_.now));
}

bool MirrorDecision::follows(const TopicRecord& topic) const {
  return topic.mirror.role == MirrorRole::kFollowing &&
         topic.mirror.mirror == change_.mirror.spec.name;
}

size_t MirrorDecision::count_followers() const {
  size_t count = 0;
  for (const auto& [id, topic] : image_.topics()) count += follows(topic) ? 1 : 0;
  return count;
}

TopicMirror MirrorDecision::following(const TopicMirror& given, int64_t serial) const {
  return {.role = MirrorRole::kFollowing,
          .serial = serial,
          .since = serial,
          .mirror = mirror_.spec.name,
          .source_cluster = stored_ == nullptr ? given.source_cluster : mirror_.source.cluster,
          .source_topic = given.source_topic,
          .source_id = given.source_id,
          .first_offsets = given.first_offsets,
          .has_own_retention = stored_ == nullptr || mirror_.spec.has_own_retention,
          .is_paused = mirror_.is_paused};
}

MirrorDecision::Verdict MirrorDecision::add() {
  const MirrorSpec& spec = change_.mirror.spec;
  if (auto refusal = check_mirror_record(change_.mirror)) return refusal;
  if (stored_ == nullptr && image_.mirrors().size() >= kMirrorsMax)
    return Refusal{ErrorCode::kPolicyViolation,
                   fmt::format("A cluster has at most {} mirrors.", kMirrorsMax)};
  const bool is_new_source = mirror_.source != change_.mirror.source;
  // The old source's rules would undo what was revoked here, so only an operator who has seen the
  // present state begins to copy them again.
  const bool sets_access = change_.is_forced && change_.mirror.serial == mirror_.serial;
  const bool resumes_access = sets_access && spec.copies_access;
  const bool has_followers = count_followers() > 0;
  for (const auto& [name, other] : image_.mirrors())
    if (spec.copies_access && (resumes_access || !has_followers) && name != spec.name &&
        other.spec.copies_access && !other.was_promoted)
      return Refusal{ErrorCode::kPolicyViolation,
                     fmt::format("Mirror {} copies users and rules already.", name)};
  if (has_followers) {
    if (sets_access) mirror_.spec.copies_access = spec.copies_access;
    if (resumes_access) mirror_.was_promoted = false;
    mirror_.spec.topics = spec.topics;
    mirror_.spec.exclude = spec.exclude;
    mirror_.spec.groups = spec.groups;
    mirror_.spec.rate_bytes = spec.rate_bytes;
    if (mirror_.spec == spec && !is_new_source) return std::nullopt;
    return Refusal{
        ErrorCode::kPolicyViolation,
        fmt::format("Topics follow mirror {}, so only its filters and its rate can "
                    "change. Repeat its other options, or end --access with --no-access.",
                    spec.name)};
  }
  // Only the way back names topics, which it has sealed for this source.
  const bool has_sealed = std::ranges::any_of(change_.topics, [&](const MirrorTopic& given) {
    const TopicRecord* topic = image_.find_topic(given.id);
    return topic != nullptr && topic->mirror.role == MirrorRole::kSealed;
  });
  if (spec.copies_access && mirror_.was_promoted && !has_sealed)
    return Refusal{ErrorCode::kPolicyViolation,
                   fmt::format("Mirror {} was promoted. Remove it first if the source's users and "
                               "rules are to replace this cluster's again.",
                               spec.name)};
  mirror_ = {spec, change_.mirror.source, mirror_.serial};
  // The reversal of only some topics begins as a mirror does that has had a promotion.
  mirror_.was_promoted = has_sealed && change_.mirror.was_promoted;
  if (is_new_source) skip_producer_ids(image_, context_, floors_);
  return std::nullopt;
}

MirrorDecision::Verdict MirrorDecision::remove() {
  for (const auto& [id, topic] : image_.topics())
    if (follows(topic))
      return wrong_role(topic, "still follows the mirror. Promote or delete its topics first");
  out_.records.emplace_back(RemoveMirror{mirror_.spec.name});
  return std::nullopt;
}

// The change may have altered the topic's configs already.
void MirrorDecision::pause_retention(const TopicRecord& topic) {
  SetConfigs paused{topic.id, topic.configs};
  for (const MetadataRecord& record : out_.records | std::views::reverse | std::views::take(2))
    if (const auto* set = std::get_if<SetConfigs>(&record);
        set != nullptr && set->topic == topic.id)
      paused = *set;
  paused.configs[std::string(kRetentionPausedConfig)] = "true";
  out_.records.emplace_back(std::move(paused));
}

void MirrorDecision::set_schemas_writable(const TopicRecord& topic, bool is_writable) {
  if (topic.name != security::kSchemasTopic || stored_ == nullptr) return;
  ConfigMap configs = configs_of_schemas(topic, is_writable);
  if (configs != topic.configs) out_.records.emplace_back(SetConfigs{topic.id, std::move(configs)});
}

MirrorDecision::Verdict MirrorDecision::follow(const TopicRecord& topic, const TopicMirror& given,
                                               TopicMirror& next) {
  if (next.role != MirrorRole::kSealed) return wrong_role(topic, "is not sealed");
  if (bad_topic_name(given.source_topic) || given.first_offsets.size() != topic.partitions.size())
    return invalid_mirror_change(fmt::format(
        "Topic {} needs the name of its source, and one offset for each partition.", topic.name));
  next = following(given, serial_after(next.serial));
  // While the topic follows, this is the time at which its source took over from it.
  next.promoted_at.ms = std::max<int64_t>(given.promoted_at.ms, 0);
  // A late repetition of the seal must still fail when the topic is writable again.
  next.sealed_for = topic.mirror.sealed_for;
  next.seal_token = std::min(topic.mirror.seal_token, INT64_MAX - 1) + 1;
  mirror_.is_finished = false;
  set_schemas_writable(topic, false);
  return std::nullopt;
}

MirrorDecision::Verdict MirrorDecision::steer(const TopicRecord& topic, TopicMirror& next) {
  if (!follows(topic)) return wrong_role(topic, "does not follow this mirror");
  if (change_.kind == MirrorKind::kPause) {
    next.is_paused = true;
  } else if (change_.kind == MirrorKind::kResume) {
    next.is_paused = false;
    next.resumed = serial_after(next.serial);
    if (change_.accepts_gap) next.gap_accepted = next.resumed;
  } else if (change_.kind == MirrorKind::kBeginPromotion) {
    if (next.is_paused) return wrong_role(topic, "is paused");
    next.is_promoting = true;
  } else if (change_.kind == MirrorKind::kCancelPromotion) {
    next.is_promoting = false;
  } else {
    if (!next.is_promoting && !change_.is_forced) return wrong_role(topic, "is not being promoted");
    next.role = MirrorRole::kWritable;
    next.is_promoting = next.is_paused = false;
    next.promoted_at = context_.agreed_time;
    next.was_forced = change_.is_forced;
    set_schemas_writable(topic, true);
  }
  return std::nullopt;
}

MirrorDecision::Verdict MirrorDecision::change_role(const TopicRecord& topic,
                                                    const TopicMirror& given) {
  const MirrorKind kind = change_.kind;
  const bool is_seal = kind == MirrorKind::kSeal || kind == MirrorKind::kUnseal;
  const bool compares = !is_seal && kind != MirrorKind::kPause && kind != MirrorKind::kResume;
  // A promotion and its cancellation name the same serial, so only one of them succeeds (I-F3).
  if (compares && given.serial != topic.mirror.serial)
    return Refusal{ErrorCode::kInvalidUpdateVersion,
                   fmt::format("The role of topic {} has changed meanwhile.", topic.name)};
  TopicMirror next = topic.mirror;
  if (auto refusal = is_seal                       ? order_seal(topic, given, change_, next)
                     : kind == MirrorKind::kFollow ? follow(topic, given, next)
                                                   : steer(topic, next))
    return refusal;
  if (next == topic.mirror) return std::nullopt;
  next.serial = serial_after(topic.mirror.serial);
  out_.records.emplace_back(SetTopicMirror{topic.id, std::move(next)});
  return std::nullopt;
}

MirrorDecision::Verdict MirrorDecision::change_roles() {
  const MirrorKind kind = change_.kind;
  std::set<TopicId> seen;
  for (const MirrorTopic& given : change_.topics) {
    const TopicRecord* topic = image_.find_topic(given.id);
    if (topic == nullptr)
      return Refusal{ErrorCode::kUnknownTopicId,
                     fmt::format("No topic has the id {}.", given.id.text())};
    if (!seen.insert(given.id).second)
      return invalid_mirror_change(fmt::format("Topic {} is named twice.", topic->name));
    // The next round would end a pause that the sender has not seen (I-F2).
    if (kind == MirrorKind::kFollow && is_config_true(topic->configs, kRetentionPausedConfig) &&
        !is_config_true(given.configs, kRetentionPausedConfig))
      return wrong_role(*topic, "has had its retention paused meanwhile. Repeat the command");
    if (auto refusal = change_role(*topic, given.mirror)) return refusal;
    if (const auto pause = given.configs.find(kRetentionPausedConfig);
        kind == MirrorKind::kPromote && pause != given.configs.end() &&
        pause->second == kPauseOfSource)
      pause_retention(*topic);
  }
  if (seen.empty() && (kind == MirrorKind::kPause || kind == MirrorKind::kResume))
    for (const auto& [id, topic] : image_.topics())
      if (auto refusal = follows(topic) ? change_role(topic, {}) : std::nullopt) return refusal;
  if (kind == MirrorKind::kPause && seen.empty()) mirror_.is_paused = true;
  // Even a single topic needs rounds. The others stay paused by their own flags.
  if (kind == MirrorKind::kResume) mirror_.is_paused = false;
  if (kind == MirrorKind::kPromote) {
    if (!change_.only_keeps()) {
      mirror_.was_promoted = true;
      mirror_.is_finished = count_followers() == seen.size();
    }
    floors_.schema_id = std::max(floors_.schema_id, change_.first_schema_id);
  }
  return std::nullopt;
}

MirrorDecision::Verdict MirrorDecision::decide_kind() {
  using enum MirrorChange::Kind;
  const MirrorKind kind = change_.kind;
  const std::string& name = change_.mirror.spec.name;
  if (auto refusal = refuse_early_mirror(image_)) return refusal;
  for (const MirrorTopic& topic : change_.topics)
    if (std::ranges::any_of(topic.mirror.first_offsets, [](int64_t at) { return at < 0; }))
      return invalid_mirror_change("An offset cannot be negative.");
  if (kind == kAdd) return add();
  if (const auto used = change_.used_producer_ids())
    skip_producer_ids(image_, context_, floors_, *used);
  if (kind == kCreate) return create();
  if (kind == kSeal || kind == kUnseal || (kind == kPromote && name.empty())) return change_roles();
  if (stored_ == nullptr)
    return Refusal{ErrorCode::kResourceNotFound,
                   fmt::format("Mirror {} does not exist.", name.substr(0, 249))};
  return kind == kRemove ? remove() : kind == kSync ? sync() : change_roles();
}

Decision MirrorDecision::run() && {
  out_.reply.items.emplace_back();
  if (Verdict refusal = decide_kind()) {
    Decision refused;
    refuse(refused.reply.items.emplace_back(), *std::move(refusal));
    return refused;
  }
  if (!mirror_.spec.name.empty() && (stored_ == nullptr || mirror_ != *stored_)) {
    mirror_.serial = serial_after(mirror_.serial);
    out_.records.emplace_back(mirror_);
  }
  if (floors_ != image_.mirror_floors()) out_.records.emplace_back(floors_);
  return std::move(out_);
}

std::optional<Refusal> refuse_early_mirror(const ClusterImage& image) {
  if (feature_level(image, kFormatVersion) >= kOperationsFormatLevel) return std::nullopt;
  return Refusal{ErrorCode::kUnsupportedVersion,
                 "Mirrors and undeletes need taffrail.version 5, which the cluster reaches once "
                 "every broker runs version 0.5 or later."};
}

Decision decide_mirror(const ClusterImage& image, const MirrorCommand& command,
                       const DecisionContext& context) {
  const Result<MirrorChange> change = decode_mirror_change(command);
  if (change) return MirrorDecision(image, *change, context).run();
  Decision refused;
  refuse(refused.reply.items.emplace_back(), invalid_mirror_change(change.error().message));
  return refused;
}

}  // namespace taffrail
