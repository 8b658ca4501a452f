#include "mirror/rounds/access.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text/strings.h"
#include "client/admin/access_admin.h"
#include "client/admin/config_admin.h"
#include "consensus/driver/driver.h"
#include "controller/roles.h"

namespace taffrail::mirror::rounds {
namespace {

Result<MirrorAccess> read_rules_and_quotas(Task& task, BrokerContext& broker, Reader& reader) {
  client::Cluster& source = reader.cluster();
  if (reader.mirror().source.is_taffrail) {
    const MirrorRequest request{.action = MirrorRequest::Action::kAccess};
    MirrorReply reply = TRY(ask_source(task, source, request, reader.deadline()));
    if (!reply.access.is_known) return client::mismatched_response("DescribeCluster");
    return std::move(reply.access);
  }
  MirrorAccess access{.is_known = true};
  access.rules = TRY(client::AccessAdmin(source).rules(task, {}, reader.deadline()));
  auto entries = client::ConfigAdmin(source).quotas(task, {}, reader.deadline());
  // A managed service may keep its quotas and users to itself. Those of this cluster then stay.
  if (!entries && entries.error().code == Errc::kUnsupported) {
    access.quotas = describe_access(broker.controller().image()).quotas;
    return access;
  }
  if (!entries) return std::unexpected(entries.error());
  for (const auto& entry : *entries) {
    if (entry.values.empty()) continue;
    SetQuotas& quotas = access.quotas.emplace_back();
    for (const auto& part : entry.entity) quotas.entity[part.entity_type] = part.entity_name;
    for (const auto& limit : entry.values) quotas.values[limit.key] = limit.value;
  }
  return access;
}

security::Users comparable(security::Users users, const std::vector<std::string>& kept) {
  for (const std::string& name : kept) users.erase(name);
  return users;
}

}  // namespace

Result<std::set<std::string>> all_super_users(BrokerContext& broker) {
  RaftDriver* driver = broker.driver();
  const RaftGroup* metadata = driver == nullptr ? nullptr : driver->find(kMetadataPartition);
  if (metadata == nullptr) return fail(Errc::kNotLeader, "the metadata has another leader");
  const ClusterImage& image = broker.controller().image();
  for (const ReplicaId& voter : metadata->configuration().voters)
    if (image.find_broker(voter.node) == nullptr &&
        !image.settings().unregistered.contains(voter.node))
      return fail(Errc::kUnavailable,
                  fmt::format("node {} of this cluster must start first, because its super users "
                              "are not known yet",
                              voter.node.value));
  return registered_super_users(image);
}

Result<MirrorAccess> read_access(Task& task, BrokerContext& broker, Reader& reader,
                                 Remarks& remarks) {
  MirrorAccess access = TRY(read_rules_and_quotas(task, broker, reader));
  const std::set<std::string> kept = TRY(all_super_users(broker));
  access.kept_users.assign(kept.begin(), kept.end());
  if (access.has_keys) return access;
  auto users = client::AccessAdmin(reader.cluster()).users(task, {}, reader.deadline());
  if (!users && users.error().code == Errc::kUnsupported) return access;
  if (!users) return std::unexpected(users.error());
  access.users.clear();
  for (const auto& [name, hashes] : *users) {
    access.users.push_back({name});
    if (!broker.controller().image().accounts().users.contains(name) && !kept.contains(name))
      remarks.push_back({MirrorRemark::Kind::kMissingUser, name, -1,
                         fmt::format("Create the user {} in this cluster, because the source does "
                                     "not give out its keys.",
                                     name)});
  }
  return access;
}

MirrorAccess describe_access(const ClusterImage& image) {
  MirrorAccess access{.is_known = true, .has_keys = true, .rules = image.rules().matching({})};
  for (const auto& [entity, values] : image.settings().quotas)
    access.quotas.push_back({entity, values});
  for (const auto& [user, all_keys] : image.accounts().users)
    for (const auto& [hash, keys] : all_keys) access.users.push_back({user, hash, keys});
  for (const auto& [principal, time] : image.accounts().logouts)
    access.logouts.push_back({principal, time});
  return access;
}

AccessDifference compare_access(const ClusterImage& image, const MirrorAccess& source) {
  AccessDifference difference;
  const std::set<security::Rule> rules(source.rules.begin(), source.rules.end());
  for (const security::Rule& rule : image.rules().matching({}))
    if (!rules.contains(rule)) difference.surplus.push_back("the rule \"" + rule.text() + '"');
  std::map<QuotaEntity, QuotaValues> quotas;
  for (const SetQuotas& one : source.quotas) quotas[one.entity] = one.values;
  const auto part_text = [](const auto& part) {
    return part.first + " " + part.second.value_or("(default)");
  };
  for (const auto& [entity, values] : image.settings().quotas)
    if (!quotas.contains(entity))
      difference.surplus.push_back("the quotas of " + joined(entity, " and ", part_text));
  difference.exists = !difference.surplus.empty() || rules.size() != image.rules().size() ||
                      quotas != image.settings().quotas;
  if (!missing_logouts(image, source).empty()) difference.exists = true;
  if (!source.has_keys) return difference;
  security::Users theirs;
  for (const SetCredential& one : source.users)
    if (one.keys) theirs[one.user][one.hash] = *one.keys;
  const security::Users ours = comparable(image.accounts().users, source.kept_users);
  for (const auto& [name, hashes] : ours)
    if (!theirs.contains(name)) difference.surplus.push_back("the user " + name);
  if (ours != comparable(std::move(theirs), source.kept_users)) difference.exists = true;
  return difference;
}

}  // namespace taffrail::mirror::rounds
