// The routes for users. A password arrives only in a body, and no response or message repeats it.
#include <fmt/format.h>

#include <map>

#include "admin/access/users.h"
#include "admin/survey.h"
#include "client/admin/access_admin.h"
#include "client/admin/config_admin.h"
#include "gateway/console/access.h"
#include "gateway/console/paging.h"
#include "security/identity.h"
#include "security/scram.h"

namespace taffrail::gateway::console::access {
namespace {

const NoteKind kNoteUserChange("gateway.user_change");

using QuotaEntries = std::vector<client::ConfigAdmin::QuotaEntry>;

/// A name that a password, a rule, a quota or super.users mentions.
struct KnownUser {
  std::map<security::ScramHash, int32_t> passwords;
  int64_t rules = 0;
  std::vector<const client::ConfigAdmin::QuotaEntry*> quotas;
  bool is_super_user = false;
};

struct UserDirectory {
  Rulebook book;
  Result<QuotaEntries> quotas;
  KnownUser by_default;  ///< It has the quotas of users without their own.
  std::map<std::string, KnownUser> users;
};

Outcome<> read_directory(Task& task, Call& call, UserDirectory& into) {
  client::Cluster& cluster = call.caller->cluster();
  into.book = TRY(read_rulebook(task, call, Indexing::kNone));
  client::StoredUsers stored =
      TRY(or_refusal(client::AccessAdmin(cluster).users(task, {}, call.deadline)));
  into.quotas = client::ConfigAdmin(cluster).quotas(task, {}, cluster.runtime().now() + 2_s);
  size_t steps = 0;
  const auto user = [&](std::string_view name) -> KnownUser& {
    if (++steps % 4096 == 0) give_way(task);
    return into.users[std::string(name)];
  };
  const auto is_one_user = [](const std::string& principal) {
    return principal.starts_with(security::kUserPrefix) && principal != security::kEveryUser;
  };
  for (auto& [name, passwords] : stored) user(name).passwords = std::move(passwords);
  for (const security::Rule& rule : into.book.rules)
    if (is_one_user(rule.principal)) ++user(admin::bare_user_name(rule.principal)).rules;
  for (const std::string& principal : into.book.state.config.super_users)
    if (is_one_user(principal)) user(admin::bare_user_name(principal)).is_super_user = true;
  if (!into.quotas) return {};
  for (const auto& entry : *into.quotas)
    for (const auto& entity : entry.entity)
      if (entity.entity_type == "user")
        (entity.entity_name ? user(*entity.entity_name) : into.by_default).quotas.push_back(&entry);
  return {};
}

json::Value quotas_json(const UserDirectory& directory, const KnownUser& user) {
  if (!directory.quotas) return {};
  json::Array items;
  for (const auto* entry : user.quotas) {
    json::Value client_id;
    bool is_default_client = false;
    for (const auto& entity : entry->entity) {
      if (entity.entity_type != "client-id") continue;
      is_default_client = !entity.entity_name;
      if (entity.entity_name) client_id = *entity.entity_name;
    }
    json::Object limits;
    for (const auto& limit : entry->values)
      limits.emplace_back(limit.key,
                          json::parse(fmt::format("{}", limit.value)).value_or(json::Value()));
    items.emplace_back(json::Object{{"client_id", std::move(client_id)},
                                    {"each_client_id", is_default_client},
                                    {"limits", std::move(limits)}});
  }
  return items;
}

json::Object user_json(Call& call, const UserDirectory& directory, const std::string& name,
                       const KnownUser& user) {
  json::Array mechanisms;
  for (const auto& [hash, iterations] : user.passwords)
    mechanisms.emplace_back(
        json::Object{{"name", name_of(security::mechanism_of(hash))}, {"iterations", iterations}});
  const bool knows_settings = directory.book.state.settings_unknown.empty();
  return {{"name", name},
          {"stored", !user.passwords.empty()},
          {"mechanisms", std::move(mechanisms)},
          {"rules", user.rules},
          {"super_user", knows_settings ? json::Value(user.is_super_user) : json::Value()},
          {"quotas", quotas_json(directory, user)},
          {"is_caller", has_login(call) && name == call.caller->name()}};
}

http::Response reply_about_users(Call& call, const UserDirectory& directory, json::Object members) {
  json::Value why;
  if (!directory.quotas)
    why = directory.quotas.error().code == Errc::kRefused
              ? "reading them needs DescribeConfigs on the cluster"
              : directory.quotas.error().message;
  members.emplace_back("logins", has_login(call));
  members.emplace_back("rules_mode", directory.book.mode());
  members.emplace_back("default_quotas", quotas_json(directory, directory.by_default));
  members.emplace_back("quotas_unknown", std::move(why));
  return call.reply(std::move(members));
}

Outcome<http::Response> list_users(Task& task, Call& call) {
  const Paging paging = TRY(paging_of(call, {"name", "rules"}));
  UserDirectory directory;
  TRY(read_directory(task, call, directory));
  std::vector<const std::pair<const std::string, KnownUser>*> rows;
  std::vector<SortKey> keys;
  for (const auto& row : directory.users) {
    if (!paging.matches(row.first)) continue;
    rows.push_back(&row);
    keys.push_back(paging.column == "rules" ? SortKey(row.second.rules) : SortKey(row.first));
  }
  json::Array items;
  for (const size_t index : paging.visible(keys))
    items.emplace_back(user_json(call, directory, rows[index]->first, rows[index]->second));
  return reply_about_users(call, directory, page_of(std::move(items), rows.size()));
}

// Any name may log in by a file, a certificate or a token, so no name is unknown.
Outcome<http::Response> get_user(Task& task, Call& call) {
  const std::string& name = call.part("user");
  UserDirectory directory;
  TRY(read_directory(task, call, directory));
  return reply_about_users(call, directory,
                           user_json(call, directory, name, directory.users[name]));
}

std::unexpected<Refusal> refuse_unstored(const std::string& name) {
  return refuse(404, fmt::format("The cluster stores no user \"{}\". A user of security.users_file "
                                 "or of a JAAS configuration is changed in that file.",
                                 escaped(name)));
}

void note_user_change(Call& call, std::string_view action, const std::string& name) {
  call.services.runtime.note(kNoteUserChange, [&](Note& note) {
    note.says("{} \"{}\" for the caller \"{}\"", action, escaped(name),
              escaped(call.caller->name()));
  });
}

Outcome<http::Response> set_password(Task& task, Call& call, const std::string& name, bool is_new) {
  const admin::NewPassword change{name, *call.body.find("password")->string(), is_new};
  TRY(check_length("user's name", name));
  if (is_new) TRY(or_refusal(admin::check_new_user_name(name)));
  TRY(or_refusal(admin::check_new_password(change.password)));
  client::Cluster& cluster = call.caller->cluster();
  const auto brokers = TRY(reach_brokers(task, call));
  TRY(or_refusal(admin::choose_current_broker(task, cluster, call.deadline)));
  const bool exists =
      TRY(or_refusal(client::AccessAdmin(cluster).users(task, name, call.deadline))).contains(name);
  if (!exists && !is_new) return refuse_unstored(name);
  if (exists && is_new)
    return refuse(409, fmt::format("The user \"{}\" already exists.", escaped(name)));
  note_user_change(call, is_new ? "creates the user" : "changes the password of", name);
  bool may_be_partial = false;
  Outcome<> stored =
      or_refusal(admin::store_password(task, cluster, change, call.deadline, may_be_partial));
  if (may_be_partial)
    stored.error().message +=
        ". The password may be set for only one of the two SCRAM mechanisms. Set it again.";
  TRY(stored);
  std::vector<std::string> notes;
  json::Array unconfirmed;
  if (const auto accepted = admin::password_is_accepted(cluster, change))
    unconfirmed = TRY(await_brokers(task, call, brokers, *accepted));
  else
    notes.emplace_back(
        "note: the caller does not log in with a password, so the gateway cannot check that every "
        "broker has the new password");
  if (!is_new)
    notes.emplace_back("note: open connections and delegation tokens of the user remain valid");
  return call.reply(json::Object{
      {"name", name}, {"notes", notes_json(notes)}, {"unconfirmed", std::move(unconfirmed)}});
}

Outcome<http::Response> create_user(Task& task, Call& call) {
  return set_password(task, call, admin::bare_user_name(*call.body.find("name")->string()), true);
}

Outcome<http::Response> change_password(Task& task, Call& call) {
  return set_password(task, call, call.part("user"), false);
}

Outcome<http::Response> delete_user(Task& task, Call& call) {
  const std::string& name = call.part("user");
  TRY(check_length("user's name", name));
  client::Cluster& cluster = call.caller->cluster();
  const bool is_caller = admin::is_own_user(cluster, name);
  if (is_caller && !call.flag("force"))
    return refuse(kLocksCallerOut,
                  "You are logged in as this user. After the deletion you cannot log in again.");
  const auto brokers = TRY(reach_brokers(task, call));
  note_user_change(call, "deletes the user", name);
  if (!TRY(or_refusal(admin::remove_user(task, cluster, name, call.deadline))))
    return refuse_unstored(name);
  json::Array unconfirmed =
      TRY(await_brokers(task, call, brokers, admin::user_is_removed(cluster, name)));
  std::vector<std::string> notes;
  if (!is_caller) notes = admin::notes_on_removal(task, cluster, name);
  return call.reply(json::Object{
      {"name", name}, {"notes", notes_json(notes)}, {"unconfirmed", std::move(unconfirmed)}});
}

constexpr Field kUsersQuery[] = {kSearchField,
                                 sort_field("name or rules. A leading \"-\" reverses the order."),
                                 kOffsetField, kLimitField};
constexpr Field kPasswordField{"password", Field::kString,
                               "One line of printable text. Only salted hashes are stored.",
                               Field::kRequired};
constexpr Field kNewUserBody[] = {{"name", Field::kString, "The user's name.", Field::kRequired},
                                  kPasswordField};
constexpr Field kPasswordBody[] = {kPasswordField};
constexpr Field kDeleteUserQuery[] = {kForceField};

}  // namespace

std::vector<Route> user_routes() {
  const Dialect d = Dialect::kOwn;
  const Need describes(Need::kCluster, security::Operation::kDescribe);
  const Need alters(Need::kCluster, security::Operation::kAlter);
  const std::span<const Field> none;
  return {
      {"GET", "/api/v1/users", d, describes, list_users,
       "Lists the stored users, and the other users that rules, quotas or super.users name.",
       kUsersQuery},
      {"POST", "/api/v1/users", d, alters, create_user,
       "Stores a user, and names the brokers that have not confirmed it.", none, kNewUserBody},
      {"GET", "/api/v1/users/{user}", d, describes, get_user,
       "Returns a user's mechanisms and quotas, and counts its rules."},
      {"PUT", "/api/v1/users/{user}/password", d, alters, change_password,
       "Changes a stored user's password, and names the brokers that have not confirmed it.", none,
       kPasswordBody},
      {"DELETE", "/api/v1/users/{user}", d, alters, delete_user,
       "Deletes a stored user and ends its connections. Its rules and quotas remain.",
       kDeleteUserQuery},
  };
}

}  // namespace taffrail::gateway::console::access
