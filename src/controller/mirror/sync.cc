// Stores what a round has read. The ordinary commands decide on topics, configs and quotas, so a
// mirror is bound by the same limits as a client.
#include <fmt/core.h>

#include <algorithm>

#include "base/check.h"
#include "base/conditional_append.h"
#include "base/internal_topics.h"
#include "controller/configs/features.h"
#include "controller/configs/setting_keys.h"
#include "controller/image/rewinds.h"
#include "controller/mirror/decide.h"
#include "controller/mirror/filters.h"
#include "controller/tier/configs.h"
#include "security/identity.h"

namespace taffrail {

using protocol::ErrorCode;

namespace {

AlterConfigsCommand::Resource merging_configs(int8_t type, const std::string& name,
                                              const ConfigMap& configs) {
  AlterConfigsCommand::Resource resource{type, name, {}};
  for (const auto& [key, value] : configs)
    resource.changes.push_back({key, AlterConfigsCommand::Op::kSet, value});
  return resource;
}

ConfigMap configs_of_copy(std::string_view topic, ConfigMap configs) {
  if (topic == security::kSchemasTopic) configs.erase(std::string(kCheckOffsetsConfig));
  if (is_config_true(configs, kRetentionPausedConfig))
    configs.erase(std::string(kRetentionPausedConfig));
  return configs;
}

// A pause is stored whatever else is refused, and no topic limit applies to it. A forced promotion
// would otherwise delete the records that the source has kept (I-F2).
void store_copied_pause(ClusterImage& scratch, const TopicId& topic, const ConfigMap& given,
                        LogIndex index, Decision& out) {
  if (!is_config_true(given, kRetentionPausedConfig)) return;
  SetConfigs record{topic, scratch.find_topic(topic)->configs};
  record.configs[std::string(kRetentionPausedConfig)] = "true";
  CHECK(scratch.apply(record, index), "I-M2 what is decided applies");
  out.records.emplace_back(std::move(record));
}

Result<> equalise_rules(const ClusterImage& image, const MirrorAccess& access, Decision& out) {
  const std::set<security::Rule> wanted(access.rules.begin(), access.rules.end());
  for (security::Rule& rule : image.rules().matching({}))
    if (!wanted.contains(rule)) out.records.emplace_back(RemoveRule{std::move(rule)});
  for (const security::Rule& rule : wanted) {
    if (const auto why = why_invalid(rule))
      return fail(Errc::kInvalid, fmt::format("{}: {}", rule.text(), *why));
    if (!image.rules().contains(rule)) out.records.emplace_back(AddRule{rule});
  }
  return {};
}

Result<> equalise_quotas(const ClusterImage& image, const MirrorAccess& access, Decision& out) {
  AlterQuotasCommand all;
  std::set<QuotaEntity> wanted;
  const auto& stored = image.settings().quotas;
  for (const SetQuotas& quota : access.quotas) {
    if (quota.values.empty()) continue;
    wanted.insert(quota.entity);
    auto& entry = all.entries.emplace_back();
    entry.entity.assign(quota.entity.begin(), quota.entity.end());
    for (const auto& [key, value] : quota.values) entry.changes.push_back({key, value});
    const auto present = stored.find(quota.entity);
    if (present == stored.end() || present->second != quota.values) out.records.emplace_back(quota);
  }
  for (const auto& [entity, values] : stored)
    if (!wanted.contains(entity)) out.records.emplace_back(SetQuotas{entity, {}});
  const Decision checked = decide(image, all, {});
  for (const ItemReply& item : checked.reply.items)
    if (item.error != ErrorCode::kNone) return fail(Errc::kInvalid, item.message);
  return {};
}

void equalise_users(const ClusterImage& image, const MirrorAccess& access, Decision& out) {
  const security::Accounts& accounts = image.accounts();
  const std::set<std::string> kept(access.kept_users.begin(), access.kept_users.end());
  security::Users wanted;
  for (const SetCredential& one : access.users)
    if (one.keys && !kept.contains(one.user)) wanted[one.user][one.hash] = *one.keys;
  if (accounts.salt_key.empty() && !wanted.empty())
    out.records.emplace_back(SetSaltKey{access.salt_key});
  std::set<std::string> removed;
  for (auto& [user, all_keys] : wanted) {
    // Only the source's incarnation tells a new password from a new user with the same name.
    const std::optional<int64_t> known = accounts.incarnation_of(user);
    const int64_t incarnation = all_keys.begin()->second.incarnation;
    if (known && *known != incarnation) removed.insert(std::string(security::kUserPrefix) + user);
    for (auto& [hash, keys] : all_keys) {
      keys.incarnation = incarnation;
      if (!known || !accounts.users.at(user).contains(hash) ||
          accounts.users.at(user).at(hash) != keys)
        out.records.emplace_back(SetCredential{user, hash, keys});
    }
  }
  for (const auto& [user, all_keys] : accounts.users) {
    if (kept.contains(user)) continue;
    const auto stays = wanted.find(user);
    if (stays == wanted.end()) removed.insert(std::string(security::kUserPrefix) + user);
    for (const auto& [hash, keys] : all_keys)
      if (stays == wanted.end() || !stays->second.contains(hash))
        out.records.emplace_back(SetCredential{user, hash});
  }
  remove_tokens_of(image, removed, out);
}

// It is all or nothing, because a part of the rules may allow what the whole denies (I-F6).
Result<Decision> equalise_access(ClusterImage scratch, const MirrorAccess& access,
                                 const DecisionContext& context) {
  Decision out;
  TRY(equalise_rules(scratch, access, out));
  TRY(equalise_quotas(scratch, access, out));
  if (access.has_keys) equalise_users(scratch, access, out);
  for (const MetadataRecord& record : out.records)
    if (!scratch.apply(record, context.next_index))
      return fail(Errc::kInvalid, "The source has sent invalid keys for its users.");
  if (scratch.rules().size() > kRulesMax || scratch.rules().text_bytes() > kRulesTextMax ||
      scratch.accounts().users.size() > kUsersMax)
    return fail(Errc::kTooLarge,
                fmt::format("A cluster holds at most {} users, and {} ACLs with {} bytes of names.",
                            kUsersMax, kRulesMax, kRulesTextMax));
  return out;
}

}  // namespace

std::vector<LogOutCommand> missing_logouts(const ClusterImage& image, const MirrorAccess& access) {
  std::vector<LogOutCommand> missing;
  for (const LogOutCommand& logout : access.logouts)
    if (const auto own = image.accounts().logout_of(logout.principal); !own || *own < logout.now)
      missing.push_back(logout);
  return missing;
}

void MirrorDecision::leave_out(const std::string& name, Refusal why) {
  ItemReply& item = out_.reply.items.emplace_back();
  item.name = name;
  refuse(item, std::move(why));
}

std::vector<ItemReply> MirrorDecision::include(ClusterImage& scratch,
                                               const ControllerCommand& command) {
  Decision part = decide(scratch, command, context_);
  for (MetadataRecord& record : part.records) {
    CHECK(scratch.apply(record, context_.next_index), "I-M2 what is decided applies");
    out_.records.push_back(std::move(record));
  }
  for (const ItemReply& item : part.reply.items)
    if (item.error != ErrorCode::kNone) out_.reply.items.push_back(item);
  return std::move(part.reply.items);
}

// A topic and its role are in one entry, so no producer ever finds it writable.
void MirrorDecision::create_copies(ClusterImage& scratch) {
  const bool is_round = change_.kind == MirrorChange::Kind::kSync;
  CreateTopicsCommand command;
  std::vector<const MirrorTopic*> given;
  for (const MirrorTopic& topic : change_.topics) {
    if (is_round && !topic.id.is_zero()) continue;
    // The same request has created it, and the answer was lost.
    if (const TopicRecord* made = image_.find_topic(topic.name);
        !is_round && made != nullptr && follows(*made) && !topic.mirror.source_id.is_zero() &&
        made->mirror.source_id == topic.mirror.source_id &&
        made->mirror.source_cluster == topic.mirror.source_cluster)
      continue;
    if (mirror_.is_finished) {
      leave_out(topic.name, {ErrorCode::kPolicyViolation, "The mirror has been promoted."});
    } else if (is_internal_topic(topic.name)) {
      leave_out(topic.name, {ErrorCode::kPolicyViolation, "An internal topic cannot be a copy."});
    } else {
      command.topics.push_back(
          {.name = topic.name,
           .partition_count = topic.partitions,
           .replication_factor = topic.replicas,
           .configs = is_round ? configs_of_copy(topic.name, topic.configs) : topic.configs});
      given.push_back(&topic);
    }
  }
  const std::vector<ItemReply> items = include(scratch, command);
  for (size_t i = 0; i < items.size(); ++i) {
    if (items[i].error != ErrorCode::kNone) continue;
    out_.records.emplace_back(
        SetTopicMirror{items[i].topic, following(given[i]->mirror, serial_after(0))});
    if (is_round)
      store_copied_pause(scratch, items[i].topic, given[i]->configs, context_.next_index, out_);
    // Consumers of the earlier topic check their positions only at an epoch above all they know.
    if (!is_round)
      out_.records.emplace_back(SetFirstTerm{items[i].topic, 0, Term(narrow_floor(context_.now))});
  }
}

void MirrorDecision::update_copies(ClusterImage& scratch) {
  constexpr int8_t kOfTopic = 2;
  constexpr int8_t kOfGroup = 32;
  CreatePartitionsCommand growth;
  AlterConfigsCommand of_topics;
  for (const MirrorTopic& given : change_.topics) {
    if (given.id.is_zero()) continue;
    const TopicRecord* topic = image_.find_topic(given.id);
    if (topic == nullptr || !follows(*topic) || topic->mirror.since != given.mirror.since) {
      leave_out(topic == nullptr ? given.name : topic->name,
                {ErrorCode::kPolicyViolation, "The topic no longer follows the mirror."});
      continue;
    }
    // Both commands protect a following topic from clients. This record is not stored.
    (void)scratch.apply(SetTopicMirror{topic->id, {.serial = topic->mirror.serial + 1}},
                        context_.next_index);
    store_copied_pause(scratch, topic->id, given.configs, context_.next_index, out_);
    if (given.partitions > std::ssize(topic->partitions))
      growth.topics.push_back({topic->name, given.partitions, std::nullopt});
    const ConfigMap changes = with_fitting_local_retention(
        image_, topic->configs, configs_of_copy(topic->name, given.configs));
    of_topics.resources.push_back(merging_configs(kOfTopic, topic->name, changes));
  }
  include(scratch, growth);
  include(scratch, of_topics);
  AlterConfigsCommand of_groups;
  for (const SetGroupConfigs& group : change_.groups) {
    of_groups.resources.push_back(merging_configs(kOfGroup, group.group, group.configs));
    // A filter that the source has removed would otherwise go on skipping records here.
    auto& changes = of_groups.resources.back().changes;
    changes.insert(changes.begin(), {{}, AlterConfigsCommand::Op::kDeleteAll, {}});
  }
  include(scratch, of_groups);
}

MirrorDecision::Verdict MirrorDecision::create() {
  if (!change_.mirror.spec.name.empty())
    return Refusal{ErrorCode::kInvalidRequest, "A mirror creates its topics by itself."};
  ClusterImage scratch = image_;
  // An undelete needs unlimited retention, whatever its team may have. This record is not stored.
  ConfigMap unlimited = image_.cluster_configs();
  std::erase_if(unlimited, [](const auto& config) { return is_topic_limits_config(config.first); });
  (void)scratch.apply(SetConfigs{TopicId{}, std::move(unlimited)}, context_.next_index);
  // A super user may recover a topic under any name. The comparison reports a namesake.
  if (std::ranges::count(change_.topics, security::kSchemasTopic, &MirrorTopic::name) > 0 &&
      image_.find_topic(std::string(security::kSchemasTopic)) == nullptr)
    if (auto why = ReservedNames(image_).refusal(security::kSchemasTopic))
      return Refusal{ErrorCode::kPolicyViolation, *std::move(why)};
  release_reserved_names(scratch);
  create_copies(scratch);
  if (out_.reply.items.size() == 1) return std::nullopt;
  return Refusal{out_.reply.items[1].error, out_.reply.items[1].message};
}

MirrorDecision::Verdict MirrorDecision::sync() {
  // A deposed leader's round would put an older state of the source over a newer one.
  if (change_.round >> 32 != context_.quorum.epoch)
    return Refusal{ErrorCode::kNotController, "The round belongs to an earlier metadata leader."};
  if (change_.mirror.serial != mirror_.serial)
    return Refusal{ErrorCode::kInvalidUpdateVersion, "The mirror has changed during the round."};
  if (mirror_.is_paused) return Refusal{ErrorCode::kPolicyViolation, "The mirror is paused."};
  ClusterImage scratch = image_;
  release_reserved_names(scratch);
  create_copies(scratch);
  update_copies(scratch);
  if (change_.stranded && feature_level(image_, kFormatVersion) >= kDeliveryFormatLevel)
    out_.records.emplace_back(MirrorFindings{mirror_.spec.name, *change_.stranded});
  if (change_.ends_start) mirror_.has_begun = true;
  floors_.schema_id = std::max(floors_.schema_id, change_.first_schema_id);
  if (!change_.access.is_known || !mirror_.spec.copies_access || mirror_.was_promoted)
    return std::nullopt;
  for (const LogOutCommand& logout : missing_logouts(image_, change_.access))
    include(scratch, logout);
  if (Result<Decision> access = equalise_access(std::move(scratch), change_.access, context_))
    std::ranges::move(access->records, std::back_inserter(out_.records));
  else
    leave_out({}, {ErrorCode::kPolicyViolation, access.error().message});
  return std::nullopt;
}

}  // namespace taffrail
