// The procedures that change the users, rules and quotas which a mirror copies.
#include <algorithm>

#include "admin/access/every_broker.h"
#include "client/admin/access_admin.h"
#include "client/admin/config_admin.h"
#include "controller/configs/setting_keys.h"
#include "controller/controller.h"
#include "sim/kafka/mirror/mirroring.h"

namespace taffrail::sim::sites {
namespace {

constexpr const char* kLeaver = "leaver";

}  // namespace

Result<> Mirroring::change_access() {
  if (!has_logins(sites_.scenario)) return {};
  const std::string before = "User:" + desk_.last_user;
  const std::string user = desk_.last_user = fmt::format("u{}", ++desk_.names);
  client::AccessAdmin admin(c_.at(at_));
  return insist("change the rules", [&]() -> Result<> {
    TRY(admin.add_rules(c_.task,
                        {{.name = "kept", .principal = "User:" + user},
                         {.name = "brief", .principal = "User:" + user}},
                        soon()));
    TRY(admin.remove_rules(c_.task, {{.name = "brief", .principal = before}}, soon()));
    if (has_tls(sites_.scenario))
      TRY(admin.change_passwords(c_.task, user, {{.password = user}}, soon()));
    const client::ConfigAdmin::QuotaChange quota{{{"user", user}}, {{"producer_byte_rate", 1'000}}};
    return client::ConfigAdmin(c_.at(at_)).alter_quotas(c_.task, quota, soon());
  });
}

// After the rules, amount 1 replaces a user, 2 logs one out, 3 directs dead letters, and 4 lists
// the brokers of an older Kafka, as the commands for users and rules do.
Result<> Mirroring::administer() {
  const int64_t amount = step_.amount;
  TRY(change_access());
  if (!has_logins(sites_.scenario) || amount == 0) return {};
  if (amount == 1) return replace_user();
  if (amount == 2) {
    desk_.owed.logout = true;
    return insist("log a user out", [&] {
      return client::AccessAdmin(c_.at(at_)).log_out(c_.task, kLeaver, soon());
    });
  }
  client::ClusterOptions options = sites_.login(at_, kAppUser);
  if (amount != 3)
    options = TRY(
        sites_.cluster(at_).mirror_sources(0, fmt::format("{}{}", name_of(standby()), kAsKafka)));
  client::Cluster cluster(c_.runtime, options);
  const auto list = [&] { return admin::registered_brokers(c_.task, cluster, soon()); };
  Result<> done = amount == 3 ? direct_letters(cluster) : insist("list the brokers", list);
  cluster.close(c_.task);
  return done;
}

// The name is usually taken again before a round has seen it free.
Result<> Mirroring::replace_user() {
  if (!has_tls(sites_.scenario)) return {};
  const auto change = [&](const char* user, std::optional<std::string> password) {
    return insist("change a user", [&] {
      const Result<> done = client::AccessAdmin(c_.at(at_))
                                .change_passwords(c_.task, user, {{.password = password}}, soon());
      return !password && !done &&
                     client::kafka_code(done.error()) == protocol::ErrorCode::kResourceNotFound
                 ? Result<>()
                 : done;
    });
  };
  if (at_ == kEast) TRY(change(kLoneSuperUser, "of east"));
  TRY(change(kLeaver, "first"));
  TRY(c_.sleep(sites_.settings.time("mirror.interval") * 2));
  if (const Controller* copy = sites_.cluster(standby()).newest_controller())
    if (const auto incarnation = copy->image().accounts().incarnation_of(kLeaver))
      desk_.owed.removed_incarnations.push_back(*incarnation);
  TRY(change(kLeaver, std::nullopt));
  return change(kLeaver, "second");
}

// The tenant's broker has not heard that the letters are to have copies.
Result<> Mirroring::direct_letters(client::Cluster& tenant) {
  using enum security::Operation;
  const client::ConfigResource queue{protocol::ConfigResourceType::kGroup,
                                     fmt::format("mail{}", desk_.names)};
  const std::string app = fmt::format("User:{}", kAppUser);
  const std::vector<security::Rule> rules{
      {.type = security::ResourceType::kGroup,
       .name = queue.name,
       .principal = app,
       .operation = kAlterConfigs},
      {.name = "mail", .principal = app, .operation = kRead},
      {.name = "dlq.mail", .principal = app, .operation = kWrite}};
  const auto name_topic = [&](bool validate_only) {
    return client::ConfigAdmin(tenant).alter(
        c_.task, queue, {{std::string(kDeadLetterTopicConfig), "dlq.mail"}}, soon(), validate_only);
  };
  TRY(insist("admit a tenant", [&]() -> Result<> {
    TRY(client::AccessAdmin(c_.at(at_)).add_rules(c_.task, rules, soon()));
    return name_topic(/*validate_only=*/true);
  }));
  if (const auto used = tenant.connect_any(c_.task, c_.in(1_s)))
    sites_.world.after({}, [&both = sites_, site = at_, host = (*used)->peer().host] {
      both.seclude(site, host, 100_ms);
    });
  const std::map<std::string, std::optional<std::string>> copies{
      {std::string(kDeadLetterCopyConfig), "true"}, {std::string(kCopiedTopicsConfig), "mail"}};
  TRY(insist("ask for copies", [&] {
    return client::ConfigAdmin(c_.at(at_)).alter(c_.task, queue, copies, soon());
  }));
  (void)name_topic(/*validate_only=*/false);
  return insist("see that letters have copies", [&]() -> Result<> {
    const Controller* newest = sites_.cluster(at_).newest_controller();
    if (newest != nullptr &&
        newest->image().settings().configs_of_group(queue.name).contains(kDeadLetterCopyConfig))
      return {};
    return fail(Errc::kNotFound, "the acknowledged config is gone");
  });
}

// A session lasts as long as its user's incarnation does.
Result<> Mirroring::check_accounts() {
  if (!spec().copies_access) return {};
  const Controller* copy = sites_.cluster(standby()).newest_controller();
  if (copy == nullptr) return fail(Errc::kUnavailable);
  const security::Accounts& accounts = copy->image().accounts();
  if (at_ == kEast && accounts.users.contains(kLoneSuperUser))
    return fail(Errc::kExists, "a super user of the copy has the source's password");
  if (const auto now = accounts.incarnation_of(kLeaver);
      now && std::ranges::count(desk_.owed.removed_incarnations, *now) > 0)
    return fail(Errc::kExists, "the copy keeps the sessions of a removed user");
  if (desk_.owed.logout && accounts.logouts.empty())
    return fail(Errc::kNotFound, "the copy lacks a logout");
  return {};
}

// The login may describe topics and nothing else. What it cannot see must stay at the standby.
Result<> Mirroring::demote() {
  if (!has_logins(sites_.scenario)) return {};
  const security::Rule rule{.name = "*",
                            .principal = fmt::format("User:{}", kFileUser),
                            .operation = security::Operation::kDescribe};
  TRY(insist("grant a right",
             [&] { return client::AccessAdmin(c_.at(at_)).add_rules(c_.task, {rule}, soon()); }));
  const auto edit_file = [this](bool is_demoted) {
    sites_.is_demoted = is_demoted;
    sites_.world.after({}, [&both = sites_, site = standby()] { both.restart(site); });
  };
  edit_file(true);
  (void)add_topic();
  TRY(c_.sleep(step_.duration));
  edit_file(false);
  return {};
}

}  // namespace taffrail::sim::sites
