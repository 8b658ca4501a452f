// taffrail user add | passwd | rm | ls.
#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "base/base64.h"
#include "cli/access/every_broker.h"
#include "cli/access/grants.h"
#include "cli/access/login_file.h"
#include "cli/access/refusals.h"
#include "cli/commands.h"
#include "cli/completion.h"
#include "cli/input.h"
#include "cli/with_cluster.h"
#include "cli/words.h"
#include "client/access_admin.h"
#include "client/security.h"
#include "client/token_admin.h"
#include "runtime/entropy.h"
#include "security/identity.h"
#include "security/scram.h"

namespace taffrail::cli {
namespace {

using security::ScramHash;

constexpr ByteCount kPasswordMax = 4_KiB;
constexpr const char* kFileUsersHint =
    "`taffrail user ls` lists the stored users; a user of security.users_file or of a JAAS "
    "configuration is changed in that file, on every node";

struct SetPassword {
  std::string name;
  bool is_new = false;
  std::string password_file;  ///< "-": standard input.
  bool ask = false;
  std::string config_file;  ///< The client.properties to write.
  bool force = false;

  bool generates() const { return password_file.empty() && !ask; }
};

std::string bare_user_name(const std::string& typed) {
  return principal_of_user(typed).substr(security::kUserPrefix.size());
}

Result<> check_new_user_name(const std::string& name) {
  if (name == security::kWildcard || principal_of_user(name) == security::kAnonymous)
    return fail(
        Errc::kInvalid,
        fmt::format("{} has a special meaning in access rules, and cannot be a user", name));
  if (name.empty() || printable(name) != name || name.starts_with(' ') || name.ends_with(' ') ||
      name.starts_with(security::kUserPrefix))
    return fail(Errc::kInvalid, "a user's name must be printable UTF-8 without spaces at its ends");
  return {};
}

Result<std::string> choose_password(Task& task, Session& session, const SetPassword& options) {
  Host& host = session.host;
  if (options.generates())
    return taffrail::to_base64(session.runtime.entropy().bytes(24), Base64::kUrl);
  const bool from_input = options.password_file == "-";
  std::string password;
  if (options.ask || (from_input && host.is_terminal(Stream::kInput))) {
    if (!host.is_terminal(Stream::kInput))
      return fail(Errc::kInvalid, "--ask needs a terminal; --password-file - reads standard input");
    password = TRY(host.read_password(task, "New password: "));
    if (password != TRY(host.read_password(task, "The same again: ")))
      return fail(Errc::kInvalid, "the two passwords differ");
  } else {
    password = TRY(from_input ? PieceReader(host, kPasswordMax).rest(task)
                              : host.read_whole_file(task, options.password_file, kPasswordMax));
    password.erase(password.find_last_not_of("\r\n") + 1);
  }
  if (password.empty() || printable(password) != password || password.starts_with("\xef\xbb\xbf"))
    return fail(Errc::kInvalid,
                "a password must be one line of printable UTF-8, without a byte-order mark");
  return password;
}

/// A request changes one hash. The hash of the command's own login comes last, because a user may
/// be changing or removing itself.
std::array<ScramHash, 2> hashes_in_order(const client::Cluster& cluster) {
  const client::ClientSecurity* own = cluster.options().connection.security.get();
  if (own != nullptr && own->mechanism == security::Mechanism::kScramSha512)
    return {ScramHash::kSha256, ScramHash::kSha512};
  return {ScramHash::kSha512, ScramHash::kSha256};
}

Result<> store_password(Task& task, Session& session, client::Cluster& cluster,
                        const std::string& name, const std::string& password, Instant deadline) {
  bool is_partial = false;
  for (const ScramHash hash : hashes_in_order(cluster)) {
    const Result<> stored =
        client::AccessAdmin(cluster).change_passwords(task, name, {{hash, password}}, deadline);
    if (!stored && (is_partial || stored.error().code == Errc::kTimedOut ||
                    stored.error().code == Errc::kClosed))
      TRY(session.out.note(
          task, fmt::format("warning: the password may be set for only one of the two SCRAM "
                            "mechanisms; run `taffrail user passwd {}`",
                            shell_word(name))));
    TRY(stored);
    is_partial = true;
  }
  return {};
}

/// Logs in to each broker as the user, if the command's own listener takes passwords.
Result<> await_password(Task& task, Session& session, client::Cluster& cluster,
                        const std::vector<RegisteredBroker>& brokers, const SetPassword& options,
                        const std::string& password) {
  client::ConnectionOptions as_user = cluster.options().connection;
  const client::ClientSecurity* own = as_user.security.get();
  const bool can_log_in =
      own != nullptr && own->mechanism && own->mechanism != security::Mechanism::kOauthBearer;
  if (can_log_in)
    as_user.security = std::make_shared<client::ClientSecurity>(
        client::ClientSecurity{own->tls, own->mechanism, options.name, password});
  else if (!options.is_new)
    return session.out.note(
        task,
        "note: this command does not log in with a password, so it cannot check "
        "that every broker has the new one");
  const auto accepts = [&](Task& t, const client::BrokerView& broker,
                           Instant deadline) -> Result<bool> {
    // This check spares the audit log a failed login, and covers both hashes.
    if (options.is_new &&
        TRY(client::AccessAdmin(cluster).users(t, options.name, deadline, broker.id))[options.name]
                .size() < 2)
      return false;
    if (!can_log_in) return true;
    const auto connection =
        client::KafkaConnection::dial(t, session.runtime, broker.at, as_user, deadline);
    if (!connection && connection.error().code == Errc::kRefused) return false;
    TRY(connection)->close(t);
    return true;
  };
  return await_every_broker(task, session, brokers,
                            {accepts,
                             "does not accept the password. It has not applied the change, or its "
                             "security.users_file or JAAS configuration has a user of that name",
                             !options.is_new});
}

Result<ExitCode> set_password(Task& task, Session& session, const SetPassword& options) {
  const std::string& name = options.name;
  const std::string& path = options.config_file;
  if (!path.empty() && !options.force && TRY(session.host.path_exists(task, path))) {
    session.out.suggest("add --force to replace the file");
    return fail(Errc::kExists, path);
  }
  const std::string password = TRY(choose_password(task, session, options));
  return with_cluster(
      task, session, needs_on_cluster(security::Operation::kAlter),
      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        const std::string text =
            path.empty() ? ""
                         : TRY(login_file_text(task, session, cluster.options(), name, password));
        const bool exists =
            TRY(client::AccessAdmin(cluster).users(task, name, deadline)).contains(name);
        if (exists == options.is_new) {
          session.out.suggest(exists ? "`taffrail user passwd` changes a password"
                                     : kFileUsersHint);
          return fail(exists ? Errc::kExists : Errc::kNotFound, "stored user " + name);
        }
        const auto brokers = TRY(registered_brokers(task, cluster, deadline));
        TRY(store_password(task, session, cluster, name, password, deadline));
        const Result<> written =
            path.empty()
                ? Result<>()
                : session.host.write_private_file(
                      task, path, text, options.force ? IfExists::kReplace : IfExists::kFail);
        // A generated password exists nowhere else, so it is printed before anything can fail.
        const bool has_file = !path.empty() && written;
        Fields fields{{"user", name}};
        if (options.generates() && !has_file) fields.emplace_back("password", password);
        if (has_file) fields.emplace_back("config", path);
        TRY(session.out.fields(task, fields));
        if (!written) {
          session.out.suggest("`taffrail user passwd` can write the file, with a new password");
          return fail(Errc::kIo, "the password is set, but the file was not written: " +
                                     written.error().message);
        }
        TRY(await_password(task, session, cluster, brokers, options, password));
        if (!options.is_new)
          TRY(session.out.note(
              task, "note: open connections and delegation tokens of the user remain valid"));
        return ExitCode::kOk;
      });
}

/// The rules and tokens of a user outlive it. Failures are ignored: the cluster may use neither.
Result<> note_what_remains(Task& task, Session& session, client::Cluster& cluster,
                           const std::string& name) {
  const Instant deadline = session.runtime.now() + 2_s;
  const std::string principal = principal_of_user(name);
  const auto rules = client::AccessAdmin(cluster).rules(task, {.principal = principal}, deadline);
  if (rules && !rules->empty())
    TRY(session.out.note(task,
                         fmt::format("note: a later user of this name would get the {} of this "
                                     "one; see `taffrail acl ls {}`",
                                     count_of(rules->size(), "access rule"), shell_word(name))));
  const auto tokens = client::TokenAdmin(cluster).describe(task, {principal}, deadline);
  for (const client::IssuedToken& each : tokens.value_or(std::vector<client::IssuedToken>()))
    if (each.token.owner == principal)
      TRY(session.out.note(
          task, fmt::format("warning: the delegation token {} still logs in as this user; "
                            "`taffrail acl revoke {} --all` takes its rights away",
                            printable(each.token.id), shell_word(name))));
  return {};
}

Result<ExitCode> user_rm(Task& task, Session& session, const std::string& typed) {
  const std::string name = bare_user_name(typed);
  return with_cluster(
      task, session, needs_on_cluster(security::Operation::kAlter),
      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        client::AccessAdmin admin(cluster);
        const auto brokers = TRY(registered_brokers(task, cluster, deadline));
        // The controller decides whether a password exists. The list of one broker may be stale.
        bool existed = false;
        for (const ScramHash hash : hashes_in_order(cluster)) {
          const Result<> removed = admin.change_passwords(task, name, {{hash}}, deadline);
          if (!removed && removed.error().code != Errc::kNotFound)
            return std::unexpected(removed.error());
          existed = existed || removed.has_value();
        }
        if (existed) TRY(session.out.fields(task, {{"removed", name}}));
        const client::ClientSecurity* own = cluster.options().connection.security.get();
        const bool is_self = own != nullptr && own->user == name;
        const auto is_gone = [&](Task& t, const client::BrokerView& broker,
                                 Instant until) -> Result<bool> {
          const auto users = admin.users(t, name, until, broker.id);
          if (!users && is_self && users.error().code == Errc::kRefused) return true;
          return TRY(users).empty();
        };
        TRY(await_every_broker(task, session, brokers, {is_gone, "still has the user", true}));
        if (!existed) {
          session.out.suggest(kFileUsersHint);
          return fail(Errc::kNotFound, "stored user " + name);
        }
        if (!is_self) TRY(note_what_remains(task, session, cluster, name));
        return ExitCode::kOk;
      });
}

Result<ExitCode> user_ls(Task& task, Session& session, const bool& only_names) {
  return with_cluster(
      task, session, needs_on_cluster(security::Operation::kDescribe),
      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        Table table{{"USER", "MECHANISMS"}, {}};
        for (const auto& [name, hashes] :
             TRY(client::AccessAdmin(cluster).users(task, {}, deadline))) {
          std::vector<std::string_view> mechanisms;
          for (const auto& [hash, iterations] : hashes)
            mechanisms.push_back(name_of(mechanism_of(hash)));
          table.rows.push_back({name, fmt::format("{}", fmt::join(mechanisms, ","))});
        }
        if (only_names) return list_names(task, session, table);
        if (table.rows.empty())
          TRY(session.out.note(task,
                               "no stored users yet; `taffrail user add NAME` adds a user. The "
                               "users of security.users_file are not listed"));
        if (!table.rows.empty() || session.out.json()) TRY(session.out.table(task, table));
        return ExitCode::kOk;
      });
}

void add_password_flags(Subcommand c, bool is_new) {
  SetPassword& o = c.runs(&set_password);
  o.is_new = is_new;
  c.option("NAME", o.name, "The user").required();
  c.option("--password-file", o.password_file,
           "Read the password from this file, or with - from standard input")
      .not_empty("must name a file")
      .completes(kFileNames);
  c.flag("--ask", o.ask, "Ask for the password, without showing it").excludes("--password-file");
  c.option("--write-config", o.config_file,
           "Write a client.properties for the user, which only you can read")
      .not_empty("must name a file")
      .completes(kFileNames);
  c.flag("--force", o.force, "Replace the file of --write-config if it exists")
      .needs("--write-config");
  c.after_parsing([&o](Parsed&) -> Result<> {
    o.name = bare_user_name(o.name);
    return check_new_user_name(o.name);
  });
}

}  // namespace

void add_user(Subcommand root) {
  const Subcommand user = root.add_group("user", "Add, list and remove users");
  add_password_flags(
      user.add("add", "Add a user, by default with a generated password", {"create"}), true);
  add_password_flags(user.add("passwd", "Change a user's password, by default to a generated one"),
                     false);
  const Subcommand rm = user.add("rm", "Remove a user, and end its connections", {"delete"});
  rm.option("NAME", rm.runs(&user_rm), "The user").required().not_empty("must name a user");
  rm.confirms("Confirm that the user's clients are disconnected", [] {
    return "the user's clients are disconnected, and its password cannot be restored";
  });
  const Subcommand ls = user.add("ls", "List the users that are stored in the cluster", {"list"});
  ls.flag("--names", ls.runs(&user_ls), "Print only the names, one on each line");
}

}  // namespace taffrail::cli
