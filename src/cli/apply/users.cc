// The section "users". The file only says where a password is, and no message repeats a password.
#include "admin/access/users.h"

#include <fmt/core.h>

#include "base/text/strings.h"
#include "cli/access/every_broker.h"
#include "cli/apply/plan.h"
#include "cli/records/input.h"
#include "client/admin/access_admin.h"

namespace taffrail::cli::declared {
namespace {

/// Returns the node "env" or "file".
Result<const YamlNode*> password_source(const YamlNode& entry) {
  TRY(entry.check_keys({"password", "initial-password"}));
  if (entry.children.size() != 1)
    return entry.mistake("a user needs either password or initial-password");
  const YamlNode& password = entry.children.front();
  if (password.children.size() != 1 || (!password["env"] && !password["file"]))
    return password.mistake(
        "a password cannot stand in the file; write {env: VARIABLE} or {file: PATH}");
  TRY(password.children.front().text());
  return &password.children.front();
}

Result<std::string> read_password(Task& task, const Plan& plan, const YamlNode& source) {
  Host& host = plan.session.host;
  std::string password;
  if (source.key == "env") {
    password = host.environment(source.scalar).value_or("");
    if (password.empty())
      return source.mistake(fmt::format("the variable {} is not set", source.scalar));
  } else {
    const auto text = host.read_whole_file(task, plan.path_of(source.scalar), admin::kPasswordMax);
    if (!text) return source.mistake(text.error().text());
    password = text->substr(saved_as(*text).byte_order_mark ? 3 : 0);
  }
  password.erase(password.find_last_not_of("\r\n") + 1);
  TRY(source.blame(admin::check_new_password(password)));
  return password;
}

/// Brokers reveal no hashes, so only a login shows whether a user has a password.
Result<bool> has_password(Task& task, Plan& plan, const admin::NewPassword& change) {
  const auto accepted = admin::password_is_accepted(plan.cluster, change);
  if (!accepted) {
    TRY(plan.session.out.note(task, fmt::format("note: user {} keeps its password, which only a "
                                                "command that logs in with a password can "
                                                "compare; `taffrail user passwd` changes it",
                                                printable(change.user))));
    return true;
  }
  const auto connection = TRY(plan.cluster.connect_any(task, plan.session.deadline()));
  const Result<bool> has =
      accepted->is_applied(task, {kNoBroker, connection->peer(), {}}, plan.session.deadline());
  if (has || has.error().code != Errc::kClosed) return has;
  // One user must not hold up the whole file. A wrong password is refused even at the limit.
  TRY(plan.session.out.note(
      task, fmt::format("warning: user {} keeps its password, because the broker closed the login "
                        "that compares it; the user may be at its limit of connections",
                        printable(change.user))));
  return true;
}

Result<> store_user(Task& task, Plan& plan, const admin::NewPassword& change) {
  const Instant deadline = plan.session.deadline();
  const auto brokers = TRY(admin::registered_brokers(task, plan.cluster, deadline));
  // The hash that has_password() tries is stored last, so the next run notices a partial change.
  bool may_be_partial = false;
  TRY(admin::store_password(task, plan.cluster, change, deadline, may_be_partial));
  const auto accepted = admin::password_is_accepted(plan.cluster, change);
  return accepted ? await_every_broker(task, plan.session, brokers, *accepted) : Result<>();
}

}  // namespace

Result<> plan_users(Task& task, Plan& plan, const YamlNode& section) {
  const client::StoredUsers stored = TRY(
      section.blame(client::AccessAdmin(plan.cluster).users(task, {}, plan.session.deadline())));
  std::string unread;
  for (const YamlNode& entry : TRY(section.members())) {
    const YamlNode& source = *TRY(password_source(entry));
    const auto found = stored.find(entry.key);
    const bool is_new = found == stored.end();
    if (!is_new && entry["initial-password"]) continue;
    if (is_new) TRY(entry.blame(admin::check_new_user_name(entry.key)));
    const Result<std::string> password = read_password(task, plan, source);
    if (!password) {
      append_item(unread, password.error().message, "; ");
      continue;
    }
    const admin::NewPassword change{entry.key, *password, is_new};
    if (!is_new && found->second.size() > 1 && TRY(entry.blame(has_password(task, plan, change))))
      continue;
    plan.steps.push_back({&entry, is_new ? "create" : "change", "user", entry.key,
                          "password from " + source.scalar,
                          [&plan, change](Task& t) { return store_user(t, plan, change); }});
  }
  if (!unread.empty()) return fail(Errc::kInvalid, unread);
  // The command cannot log in again once its own password has changed.
  std::ranges::stable_partition(plan.steps, [&](const Step& step) {
    return step.kind != "user" || !admin::is_own_user(plan.cluster, step.name);
  });
  return {};
}

Result<json::Value> export_users(Task& task, Target& from) {
  json::Object users;
  std::set<std::string> variables;
  for (const auto& [name, hashes] :
       TRY(client::AccessAdmin(from.cluster).users(task, {}, from.session.deadline()))) {
    std::string variable = "PASSWORD_";
    for (const char c : name) variable += is_alphanumeric(c) ? upper_case(c) : '_';
    while (!variables.insert(variable).second) variable += '_';
    users.emplace_back(name, json::Object{{"initial-password", json::Object{{"env", variable}}}});
  }
  return users;
}

}  // namespace taffrail::cli::declared
