// taffrail user add | passwd | logout | rm | ls.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "admin/access/grants.h"
#include "admin/access/rules.h"
#include "admin/access/users.h"
#include "admin/survey.h"
#include "base/base64.h"
#include "base/text/shell.h"
#include "cli/access/every_broker.h"
#include "cli/access/login_file.h"
#include "cli/access/refusals.h"
#include "cli/commands.h"
#include "cli/completion.h"
#include "cli/records/input.h"
#include "cli/with_cluster.h"
#include "client/admin/access_admin.h"
#include "runtime/entropy.h"
#include "security/identity.h"
#include "security/scram.h"

namespace taffrail::cli {
namespace {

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

Result<std::string> choose_password(Task& task, Session& session, const SetPassword& options) {
  Host& host = session.host;
  if (options.generates()) return to_base64(session.runtime.entropy().bytes(24), Base64::kUrl);
  const bool from_input = options.password_file == "-";
  std::string password;
  if (options.ask || (from_input && host.is_terminal(Stream::kInput))) {
    if (!host.is_terminal(Stream::kInput))
      return fail(Errc::kInvalid, "--ask needs a terminal; --password-file - reads standard input");
    password = TRY(host.read_password(task, "New password: "));
    if (password != TRY(host.read_password(task, "The same again: ")))
      return fail(Errc::kInvalid, "the two passwords differ");
  } else {
    password =
        TRY(from_input ? PieceReader(host, admin::kPasswordMax).rest(task)
                       : host.read_whole_file(task, options.password_file, admin::kPasswordMax));
    password.erase(password.find_last_not_of("\r\n") + 1);
  }
  TRY(admin::check_new_password(password));
  return password;
}

Result<> store_or_warn(Task& task, Session& session, client::Cluster& cluster,
                       const admin::NewPassword& change, Instant deadline) {
  bool may_be_partial = false;
  const Result<> stored = admin::store_password(task, cluster, change, deadline, may_be_partial);
  if (may_be_partial)
    TRY(session.out.note(task,
                         fmt::format("warning: the password may be set for only one of the two "
                                     "SCRAM mechanisms; run `taffrail user passwd {}`",
                                     shell_word(change.user))));
  return stored;
}

Result<> await_password(Task& task, Session& session, client::Cluster& cluster,
                        const std::vector<admin::RegisteredBroker>& brokers,
                        const admin::NewPassword& change) {
  if (const auto accepted = admin::password_is_accepted(cluster, change))
    return await_every_broker(task, session, brokers, *accepted);
  return session.out.note(task,
                          "note: this command does not log in with a password, so it cannot check "
                          "that every broker has the new one");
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
        TRY(admin::choose_current_broker(task, cluster, deadline));
        const bool exists =
            TRY(client::AccessAdmin(cluster).users(task, name, deadline)).contains(name);
        if (exists == options.is_new) {
          session.out.suggest(exists ? "`taffrail user passwd` changes a password"
                                     : kFileUsersHint);
          return fail(exists ? Errc::kExists : Errc::kNotFound, "stored user " + name);
        }
        const auto brokers = TRY(admin::registered_brokers(task, cluster, deadline));
        const admin::NewPassword change{name, password, options.is_new};
        TRY(store_or_warn(task, session, cluster, change, deadline));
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
        TRY(await_password(task, session, cluster, brokers, change));
        if (!options.is_new)
          TRY(session.out.note(task,
                               "note: open connections and delegation tokens of the user remain "
                               "valid; `taffrail user logout` ends them"));
        return ExitCode::kOk;
      });
}

Result<ExitCode> user_rm(Task& task, Session& session, const std::string& typed) {
  const std::string name = admin::bare_user_name(typed);
  return with_cluster(
      task, session, needs_on_cluster(security::Operation::kAlter),
      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        const auto brokers = TRY(admin::registered_brokers(task, cluster, deadline));
        const bool existed = TRY(admin::remove_user(task, cluster, name, deadline));
        if (existed) TRY(session.out.fields(task, {{"removed", name}}));
        TRY(await_every_broker(task, session, brokers, admin::user_is_removed(cluster, name)));
        if (!existed) {
          session.out.suggest(kFileUsersHint);
          return fail(Errc::kNotFound, "stored user " + name);
        }
        if (!admin::is_own_user(cluster, name))
          for (const std::string& note : admin::notes_on_removal(task, cluster, name))
            TRY(session.out.note(task, note));
        return ExitCode::kOk;
      });
}

Result<ExitCode> user_logout(Task& task, Session& session, const std::string& typed) {
  if (typed.starts_with(security::kGroupPrefix))
    return fail(Errc::kInvalid, "a group cannot be logged out; name each of its users");
  const std::string name = admin::bare_user_name(typed);
  if (name.empty()) return fail(Errc::kInvalid, "NAME must name a user");
  return with_cluster(
      task, session, needs_on_cluster(security::Operation::kAlter),
      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        const auto brokers = TRY(admin::registered_brokers(task, cluster, deadline));
        const std::string principal = std::string(security::kUserPrefix) + name;
        if (const auto note = admin::note_on_unknown_user(task, cluster, principal))
          TRY(session.out.note(task, *note));
        const admin::AwaitedChange ended = TRY(admin::end_logins(task, cluster, name, deadline));
        TRY(session.out.fields(task, {{"logged out", name}}));
        TRY(await_every_broker(task, session, brokers, ended));
        TRY(session.out.note(task,
                             "note: a valid password or certificate, or a new token of the "
                             "issuer, can log in again"));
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
        TRY(session.out.rows(task, table,
                             "no stored users yet; `taffrail user add NAME` adds a user. The "
                             "users of security.users_file are not listed"));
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
    o.name = admin::bare_user_name(o.name);
    return admin::check_new_user_name(o.name);
  });
}

}  // namespace

void add_user(Subcommand root) {
  const Subcommand user = root.add_group("user", "Add, list and remove users");
  add_password_flags(
      user.add("add", "Add a user, by default with a generated password", {"create"}), true);
  add_password_flags(user.add("passwd", "Change a user's password, by default to a generated one"),
                     false);
  const Subcommand logout =
      user.add("logout", "End a user's connections, delegation tokens and OAuth tokens");
  logout.option("NAME", logout.runs(&user_logout), "The user").required();
  logout.confirms("Confirm that the user's clients are disconnected", [] {
    return "the user's clients are disconnected, and its tokens cannot be restored";
  });
  const Subcommand rm =
      user.add("rm", "Remove a user, and end its connections and delegation tokens", {"delete"});
  rm.option("NAME", rm.runs(&user_rm), "The user").required().not_empty("must name a user");
  rm.confirms("Confirm that the user's clients are disconnected", [] {
    return "the user's clients are disconnected, and its password cannot be restored";
  });
  const Subcommand ls = user.add("ls", "List the users that are stored in the cluster", {"list"});
  ls.flag("--names", ls.runs(&user_ls), "Print only the names, one on each line");
}

}  // namespace taffrail::cli
