#include "admin/access/users.h"

#include <fmt/core.h>

#include <array>

#include "admin/access/grants.h"
#include "base/printable.h"
#include "base/text/shell.h"
#include "client/admin/access_admin.h"
#include "client/admin/token_admin.h"
#include "client/security.h"
#include "security/identity.h"

namespace taffrail::admin {
namespace {

/// A request changes one hash. The hash of the client's own login comes last, because a user may be
/// changing or removing itself.
std::array<security::ScramHash, 2> hashes_in_order(const client::Cluster& cluster) {
  using enum security::ScramHash;
  const client::ClientSecurity* own = cluster.options().connection.security.get();
  if (own != nullptr && own->mechanism == security::Mechanism::kScramSha512)
    return {kSha256, kSha512};
  return {kSha512, kSha256};
}

}  // namespace

std::string bare_user_name(const std::string& typed) {
  return principal_of_user(typed).substr(security::kUserPrefix.size());
}

Result<> check_new_user_name(const std::string& name) {
  if (name == security::kWildcard || principal_of_user(name) == security::kAnonymous)
    return fail(
        Errc::kInvalid,
        fmt::format("{} has a special meaning in access rules, and cannot be a user", name));
  if (name.starts_with(security::kUserPrefix))
    return fail(Errc::kInvalid, "write the user's name without \"User:\"");
  if (name.empty() || printable(name) != name || name.starts_with(' ') || name.ends_with(' '))
    return fail(Errc::kInvalid, "a user's name must be printable UTF-8 without spaces at its ends");
  return {};
}

Result<> check_new_password(const std::string& password) {
  if (password.size() > kPasswordMax)
    return fail(Errc::kInvalid, fmt::format("a password has at most {} bytes", kPasswordMax));
  if (password.empty() || printable(password) != password || password.starts_with("\xef\xbb\xbf"))
    return fail(Errc::kInvalid,
                "a password must be one line of printable UTF-8, without a byte-order mark");
  return {};
}

Result<> store_password(Task& task, client::Cluster& cluster, const NewPassword& change,
                        Instant deadline, bool& may_be_partial) {
  may_be_partial = false;
  for (const security::ScramHash hash : hashes_in_order(cluster)) {
    const Result<> stored = client::AccessAdmin(cluster).change_passwords(
        task, change.user, {{hash, change.password}}, deadline);
    may_be_partial = may_be_partial || stored || stored.error().code == Errc::kTimedOut ||
                     stored.error().code == Errc::kClosed;
    TRY(stored);
  }
  may_be_partial = false;
  return {};
}

std::optional<AwaitedChange> password_is_accepted(client::Cluster& cluster, NewPassword change) {
  client::ConnectionOptions as_user = cluster.options().connection;
  const client::ClientSecurity* own = as_user.security.get();
  const bool can_log_in =
      own != nullptr && own->mechanism && own->mechanism != security::Mechanism::kOauthBearer;
  if (!can_log_in && !change.is_new_user) return std::nullopt;
  if (can_log_in)
    as_user.security = std::make_shared<client::ClientSecurity>(
        client::ClientSecurity{own->tls, own->mechanism, change.user, change.password});
  as_user.salted_password = nullptr;  // It belongs to the client's own login.
  const auto accepts = [&cluster, change, as_user, can_log_in](Task& task,
                                                               const client::BrokerView& broker,
                                                               Instant deadline) -> Result<bool> {
    // This check spares the audit log a failed login, and covers both hashes.
    if (change.is_new_user &&
        TRY(client::AccessAdmin(cluster).users(task, change.user, deadline, broker.id))[change.user]
                .size() < 2)
      return false;
    if (!can_log_in) return true;
    const auto connection =
        client::KafkaConnection::dial(task, cluster.runtime(), broker.at, as_user, deadline);
    if (!connection && connection.error().code == Errc::kRefused) return false;
    TRY(connection)->close(task);
    return true;
  };
  return AwaitedChange{accepts,
                       "does not accept the password. It has not applied the change, or its "
                       "security.users_file or JAAS configuration has a user of that name",
                       !change.is_new_user};
}

Result<bool> remove_user(Task& task, client::Cluster& cluster, const std::string& name,
                         Instant deadline) {
  // The controller decides whether a password exists. The list of one broker may be stale.
  bool existed = false;
  for (const security::ScramHash hash : hashes_in_order(cluster)) {
    const Result<> removed =
        client::AccessAdmin(cluster).change_passwords(task, name, {{hash}}, deadline);
    if (!removed && removed.error().code != Errc::kNotFound)
      return std::unexpected(removed.error());
    existed = existed || removed.has_value();
  }
  return existed;
}

AwaitedChange user_is_removed(client::Cluster& cluster, std::string name) {
  return {[&cluster, name = std::move(name)](Task& task, const client::BrokerView& broker,
                                             Instant deadline) -> Result<bool> {
            const auto users = client::AccessAdmin(cluster).users(task, name, deadline, broker.id);
            if (!users && is_own_user(cluster, name) && users.error().code == Errc::kRefused)
              return true;
            return TRY(users).empty();
          },
          "still has the user", true};
}

Result<AwaitedChange> end_logins(Task& task, client::Cluster& cluster, const std::string& name,
                                 Instant deadline) {
  const WallTime time = TRY(client::AccessAdmin(cluster).log_out(task, name, deadline));
  return AwaitedChange{[&cluster, name, time](Task& asking, const client::BrokerView& broker,
                                              Instant until) -> Result<bool> {
                         return TRY(client::AccessAdmin(cluster).last_logout(asking, name, until,
                                                                             broker.id)) == time;
                       },
                       "still has the user's sessions", true};
}

bool is_own_user(const client::Cluster& cluster, const std::string& name) {
  const client::ClientSecurity* own = cluster.options().connection.security.get();
  return own != nullptr && own->user == name;
}

std::vector<std::string> notes_on_removal(Task& task, client::Cluster& cluster,
                                          const std::string& name) {
  std::vector<std::string> notes;
  const Instant deadline = cluster.runtime().now() + 2_s;
  const std::string principal = principal_of_user(name);
  const auto rules = client::AccessAdmin(cluster).rules(task, {.principal = principal}, deadline);
  if (rules && !rules->empty())
    notes.push_back(
        fmt::format("note: a later user of this name would get the {} access rule{} of this one; "
                    "see `taffrail acl ls {}`",
                    rules->size(), rules->size() == 1 ? "" : "s", shell_word(name)));
  const auto tokens = client::TokenAdmin(cluster).describe(task, {principal}, deadline);
  for (const client::IssuedToken& each : tokens.value_or(std::vector<client::IssuedToken>()))
    if (each.token.owner == principal)
      notes.push_back(
          fmt::format("warning: the delegation token {} still logs in as this user; "
                      "`taffrail acl revoke {} --all` takes its rights away",
                      printable(each.token.id), shell_word(name)));
  return notes;
}

}  // namespace taffrail::admin
