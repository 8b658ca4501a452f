// The steps that restore what belongs to clients: rules, users, quotas, and groups. They only add,
// because the cluster may have clients of its own.
#include <fmt/core.h>

#include <algorithm>

#include "base/internal_topics.h"
#include "base/text/strings.h"
#include "controller/mirror/denials.h"
#include "group/mirror_mark.h"
#include "group/share/queues.h"
#include "group/table.h"
#include "mirror/rounds/access.h"
#include "mirror/rounds/reader.h"
#include "mirror/service.h"
#include "runtime/at_once.h"
#include "runtime/entropy.h"
#include "tier/restore/steps.h"

namespace taffrail::tier::restore {

struct SavedGroups {
  std::vector<std::vector<MirrorOffset>> offsets;  ///< For each partition that has any.
  std::multimap<std::string, group::ShareQueues> queues;
};

namespace {

using mirror::rounds::in_pieces;

constexpr size_t kRestoredItemsMax = 1000;
constexpr size_t kGroupTablesAtOnce = 16;

/// Offsets that a transaction had only staged at the cut do not become final.
Result<group::Table> replay_groups(Task& task, const BackupReader& backup,
                                   const TierPartition& of) {
  group::Table table;
  TRY(backup.read(task, of, of.start, [&](const Slice& batches) -> Result<> {
    for (BatchWalk walk(batches.view());;) {
      const std::optional<BatchView> batch = TRY(walk.next());
      if (!batch) return {};
      if (batch->record_count() > 0) TRY(table.apply(*batch));
    }
  }));
  return table;
}

/// Turns positions in the backup's topics into positions in their copies, and leaves out the rest.
std::vector<MirrorOffset> positions_in_copies(const BackupReader& backup,
                                              const std::vector<MirrorTopic>& topics,
                                              std::vector<MirrorOffset> positions) {
  std::map<TopicId, const MirrorTopic*> copies;
  for (const MirrorTopic& topic : topics) copies[topic.mirror.source_id] = &topic;
  std::erase_if(positions, [&](const MirrorOffset& one) {
    return !copies.contains(one.key.topic) || !backup.has(one.key) || one.offset < Offset(0);
  });
  for (MirrorOffset& one : positions) {
    const MirrorTopic& topic = *copies.at(one.key.topic);
    // An offset beyond the cut would skip records that are written after the restore.
    one.offset = std::min(one.offset, backup.entry(one.key).end);
    one.key.topic = topic.id;
    one.since = topic.mirror.since;
  }
  return positions;
}

Result<> check_answered(const mirror::SentOffsets& sent) {
  if (sent.unanswered.empty()) return {};
  return fail(Errc::kUnavailable, "no coordinator answers for group " + *sent.unanswered.begin());
}

}  // namespace

Result<> Steps::add_access(Task& task, const MirrorAccess& access) {
  if (!access.is_known) {
    remark("the backup has no users and rules, because its cluster may have lost some");
    return {};
  }
  for (const LogOutCommand& logout : missing_logouts(image(), access)) TRY(submit(task, logout));
  // A part of the rules must not allow what the whole denies.
  std::vector<security::Rule> rules = access.rules;
  std::ranges::stable_partition(rules, [](const security::Rule& rule) {
    return rule.permission == security::Permission::kDeny;
  });
  for (auto& piece : in_pieces(rules, kRestoredItemsMax))
    TRY(submit(task, CreateRulesCommand{std::move(piece)}));
  std::vector<AlterQuotasCommand::Entry> quotas;
  for (const SetQuotas& quota : access.quotas) {
    if (const auto own = image().settings().quotas.find(quota.entity);
        own != image().settings().quotas.end()) {
      if (own->second != quota.values) remark("quotas that are set here keep their values");
      continue;
    }
    AlterQuotasCommand::Entry& entry = quotas.emplace_back();
    entry.entity.assign(quota.entity.begin(), quota.entity.end());
    for (const auto& [name, value] : quota.values) entry.changes.push_back({name, value});
  }
  for (auto& piece : in_pieces(quotas, kRestoredItemsMax))
    TRY(submit(task, AlterQuotasCommand{std::move(piece)}));
  return add_users(task, access.users);
}

// The rules of this cluster are newer than those of its own backups.
std::vector<security::Rule> Steps::missing_denials(const MirrorAccess& access,
                                                   const std::vector<MirrorTopic>& topics) const {
  if (record_.topics.empty()) return {};  // All rules are restored.
  security::Rules saved;
  if (!record_.source.empty())
    for (const security::Rule& rule : access.rules) saved.add(rule);
  const security::Rules& own = image().rules();
  std::set<security::Rule> missing;
  for (const MirrorTopic& topic : topics)
    for (const security::Rules* rules : {&own, &std::as_const(saved)})
      find_missing_denials(*rules, own, topic.mirror.source_topic, topic.name, missing);
  return {missing.begin(), missing.end()};
}

void Steps::remark_on_rights(const MirrorAccess& access, const std::vector<MirrorTopic>& topics) {
  const auto& settings = broker_.config().security;
  if (settings.acls != security::AclMode::kEnforce && !access.rules.empty())
    remark("the backup has access rules, but this cluster does not enforce rules");
  if (settings.allow_without_rules && !record_.topics.empty() && !access.rules.empty())
    remark("allow.everyone.if.no.acl.found opens each copy that no rule covers");
  std::set<std::string> names;
  for (const security::Rule& rule : missing_denials(access, topics)) names.insert(rule.name);
  if (!names.empty())
    remark("topics that get the denials of their originals: " +
           joined_up_to(10, std::vector(names.begin(), names.end())));
}

Result<> Steps::add_denials(Task& task, const MirrorAccess& access,
                            const std::vector<MirrorTopic>& topics) {
  for (auto& piece : in_pieces(missing_denials(access, topics), kRestoredItemsMax))
    TRY(submit(task, CreateRulesCommand{std::move(piece)}));
  return {};
}

Result<> Steps::add_users(Task& task, const std::vector<SetCredential>& users) {
  if (users.empty()) return {};
  security::Users theirs;
  for (const SetCredential& one : users)
    if (one.keys) theirs[one.user][one.hash] = *one.keys;
  const security::Users& ours = image().accounts().users;
  const std::set<std::string> super_users = TRY(mirror::rounds::all_super_users(broker_));
  std::vector<std::string> kept;
  // A command can name a user only once.
  std::map<security::ScramHash, std::vector<SetCredential>> added;
  for (const auto& [name, all_keys] : theirs) {
    // An earlier attempt may have stored some of the user's keys.
    const bool is_ours = ours.contains(name)
                             ? std::ranges::count(all_keys, *ours.at(name).begin()) == 0
                             : super_users.contains(name);
    if (is_ours) kept.push_back(name);
    for (const auto& [hash, keys] : all_keys)
      if (!is_ours && !(ours.contains(name) && ours.at(name).contains(hash)))
        added[hash].push_back({name, hash, keys});
  }
  if (!kept.empty())
    remark("existing users and super users keep their passwords: " + joined_up_to(10, kept));
  for (const auto& [hash, changes] : added)
    for (auto& piece : in_pieces(changes, kRestoredItemsMax))
      TRY(submit(task,
                 AlterCredentialsCommand{std::move(piece), broker_.runtime().entropy().bytes(32)}));
  return {};
}

Result<> Steps::add_group_configs(Task& task, const std::vector<SetGroupConfigs>& groups) {
  constexpr int8_t kOfGroup = 32;
  const mirror::SentOffsets found = offset_sender().find_local_queues(task, groups);
  TRY(check_answered(found));
  std::set<std::string> local;
  for (const MirrorRemark& refusal : found.refusals) local.insert(refusal.subject);
  for (const SetGroupConfigs& one : groups) {
    if (const ConfigMap& own = image().settings().configs_of_group(one.group);
        !own.empty() || local.contains(one.group)) {
      if (own != one.configs) remark(fmt::format("group {} keeps its own configs", one.group));
      continue;
    }
    AlterConfigsCommand::Resource resource{kOfGroup, one.group, {}};
    for (const auto& [name, value] : one.configs)
      resource.changes.push_back({name, AlterConfigsCommand::Op::kSet, value});
    const Result<> set = submit(task, AlterConfigsCommand{{resource}});
    if (!set && set.error().code != Errc::kInvalid) return set;
    if (!set)
      remark(fmt::format("group {} lacks its configs: {}", one.group, set.error().detail()));
  }
  return {};
}

Result<> Steps::read_groups(Task& task, const BackupReader& backup,
                            const std::vector<MirrorTopic>& topics) {
  if (saved_groups != nullptr) return {};
  std::map<std::string, TopicId> old_ids;
  for (const TierTopic& topic : backup.manifest().topics) old_ids[topic.name] = topic.id;
  std::vector<const TierPartition*> tables;
  for (const TierPartition& of : backup.manifest().partitions)
    if (of.key.topic == old_ids[std::string(kOffsetsTopic)] && of.start < of.end)
      tables.push_back(&of);
  SavedGroups saved;
  const auto read = [&](Task& reader, const TierPartition* of) -> Result<> {
    const group::Table table = TRY(replay_groups(reader, backup, *of));
    std::vector<MirrorOffset> offsets;
    for (const auto& [name, stored] : table.groups())
      for (const auto& [at, value] : stored.offsets) {
        const TopicId id = value.topic_id.is_zero() ? old_ids[at.topic] : value.topic_id;
        offsets.push_back({name, false, {id, at.partition}, 0, value.offset, value.metadata});
      }
    saved.offsets.push_back(positions_in_copies(backup, topics, std::move(offsets)));
    for (const auto& [name, state] : table.shares())
      saved.queues.emplace(name, group::ShareQueues(state.queues));
    return {};
  };
  TRY(for_each_at_once(task, broker_.runtime(), "tier/groups", std::span(tables),
                       kGroupTablesAtOnce, read, BegunWork::kIsCancelled));
  saved_groups = std::make_shared<const SavedGroups>(std::move(saved));
  return {};
}

Result<> Steps::add_offsets(Task& task, const BackupReader& backup,
                            const std::vector<MirrorTopic>& topics) {
  TRY(read_groups(task, backup, topics));
  std::set<TopicId> ids;
  for (const MirrorTopic& topic : topics) ids.insert(topic.id);
  for (std::vector<MirrorOffset> offsets : saved_groups->offsets) {
    // A topic may have been deleted since an earlier attempt.
    std::erase_if(offsets, [&](const MirrorOffset& one) { return !ids.contains(one.key.topic); });
    TRY(commit(task, std::move(offsets)));
  }
  return {};
}

Result<> Steps::add_queues(Task& task, const BackupReader& backup,
                           const std::vector<MirrorTopic>& topics) {
  std::map<std::pair<std::string, PartitionKey>, Offset> starts;
  for (const TierQueueStart& queue : backup.manifest().queues)
    starts[{queue.group, queue.key}] = queue.start;
  // I-O3: a queue in a new partition, or in an awaited topic, may still have been opening at the
  // cut. It owes all the records there, whatever share.auto.offset.reset says.
  TRY(read_groups(task, backup, topics));
  for (const auto& [name, queues] : saved_groups->queues)
    for (const MirrorTopic& topic : topics) {
      const TopicId& id = topic.mirror.source_id;
      const bool is_awaited = queues.awaits({id, topic.mirror.source_topic, topic.partitions});
      if (!is_awaited && !queues.topics().contains(id)) continue;
      for (PartitionKey key{id, 0}; key.partition < topic.partitions; ++key.partition)
        if (is_awaited || queues.reads(key))
          starts.try_emplace({name, key}, backup.entry(key).start);
    }
  // `queue take` reads every topic in which its queue has a position, and would get each job twice.
  std::vector<MirrorOffset> wanted;
  std::vector<MirrorOffset> doubled;
  for (const auto& [queue, start] : starts)
    (image().find_partition(queue.second) == nullptr ? wanted : doubled)
        .push_back({queue.first, true, queue.second, 0, start});
  if (!positions_in_copies(backup, topics, std::move(doubled)).empty())
    remark("queues get no positions in the copy of a topic that still exists");
  TRY(commit(task, positions_in_copies(backup, topics, std::move(wanted))));
  return {};
}

mirror::OffsetSender Steps::offset_sender() const {
  return {.service = mirror::Service::of(broker_),
          .mirror = {},
          .round = group::round_of_restore(term_),
          .retries_until = soon()};
}

Result<> Steps::commit(Task& task, std::vector<MirrorOffset> offsets) {
  const mirror::SentOffsets sent = offset_sender().commit(task, std::move(offsets));
  for (const MirrorRemark& refusal : sent.refusals) remark(refusal.text);
  return check_answered(sent);
}

}  // namespace taffrail::tier::restore
