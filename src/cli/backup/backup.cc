// taffrail backup FILE: everything that a stopped node needs to run again, in one archive.
// Exit status kUnhealthy: the archive is complete, but the node's data is damaged.
#include <fmt/core.h>

#include <set>

#include "base/printable.h"
#include "base/text/strings.h"
#include "cli/backup/archive.h"
#include "cli/commands.h"
#include "cli/completion.h"
#include "cli/node/disk_path.h"
#include "cli/node/node_draft.h"
#include "cli/node/serve.h"
#include "cli/security/sources.h"
#include "cli/tier/backups.h"
#include "posix/output_path.h"
#include "posix/owners.h"
#include "storage/recovery/reshard.h"
#include "storage/recovery/verify.h"

namespace taffrail::cli {
namespace {

struct Backup {
  std::string file;
  Serve serve;
};

Result<> archive_tree(Task& task, Session& session, ArchiveWriter& archive, const std::string& path,
                      const std::string& name) {
  const auto names = session.host.list_directory(task, "/" + path);
  if (!names && names.error().code != Errc::kNotFound) return std::unexpected(names.error());
  if (!names) {
    const auto file = TRY(session.runtime.disk().open(task, path, OpenMode::kRead));
    return archive.add(task, name, *file);
  }
  TRY(archive.add(task, name + "/", ""));
  for (const std::string& each : *names)
    TRY(archive_tree(task, session, archive, path + "/" + each, name + "/" + each));
  return {};
}

// The text is not parsed, because a name may also stand in a reference or a URL, and the files of a
// source with a mistake are needed too.
bool names_file(std::string_view text, std::string_view name) {
  const auto continues_name = [&](size_t at) {
    return at < text.size() && is_alphanumeric(text[at], ".-_/");
  };
  for (size_t at = text.find(name); at != std::string_view::npos; at = text.find(name, at + 1))
    if (at > 0 && (text[at - 1] == '/' || !continues_name(at - 1)) &&
        !continues_name(at + name.size()))
      return true;
  return false;
}

// The files through which the node reaches its bucket and its sources. A token is left out, because
// the platform issues it. The directory of the sources may also hold unrelated files.
Result<std::set<std::string>> find_remote_settings(Task& task, Host& host,
                                                   const NodeConfig& config) {
  std::set<std::string> paths{config.tier.trusted_file};
  if (config.tier.credentials == "file") paths.insert(config.tier.credentials_file);
  const std::string& folder = config.mirror.sources_dir;
  if (folder.empty() || !TRY(host.path_exists(task, folder))) return paths;
  const auto path_of = [&](const std::string& name) { return folder + "/" + name; };
  std::vector<std::string> names = TRY(host.list_directory(task, folder));
  std::erase_if(names, [&](const std::string& name) {
    return !host.path_exists(task, path_of(name)).value_or(true) ||
           host.list_directory(task, path_of(name)).has_value();
  });
  for (const std::string& source : names) {
    if (!source.ends_with(".properties") && !source.ends_with(".toml")) continue;
    const std::string text = TRY(host.read_whole_file(task, path_of(source), 1_MiB));
    for (const std::string& name : names)
      if (name == source || names_file(text, name)) paths.insert(path_of(name));
  }
  return paths;
}

// The node's file, the files that it names, and the login for commands if that lies beside it.
Result<> archive_settings(Task& task, Session& session, ArchiveWriter& archive, const Serve& serve,
                          const NodePlan& plan) {
  Host& host = session.host;
  std::string file = TRY(draft_node(task, host, serve))->file;
  std::set<std::string> named;
  if (const auto& sources = plan.credential_sources) {
    named = sources->files_with_secrets;
    for (const auto& some : {sources->secret_sources(), sources->public_sources()})
      for (const Source& source : some) named.insert(source.path);
    for (const auto& [listener, trusted] : sources->broker_authorities)
      named.insert({trusted.store.path, trusted.password.path});
  }
  named.merge(TRY(find_remote_settings(task, host, plan.config)));
  std::set<std::string> paths;
  for (const std::string& path : named)
    if (!path.empty() && TRY(host.path_exists(task, path)))
      paths.insert(disk_path(host.current_directory(), path));
  std::string folder;
  if (!file.empty()) {
    file = disk_path(host.current_directory(), file);
    folder = file.substr(0, file.rfind('/') + 1);
    paths.insert(file);
    if (TRY(host.path_exists(task, "/" + folder + "client.properties")))
      paths.insert(folder + "client.properties");
  }
  for (const std::string& path : paths) {
    const bool is_beside = !file.empty() && path.starts_with(folder);
    const std::string kind(path == file ? kNodeFileMember
                           : is_beside  ? kBesideMember
                                        : kElsewhereMember);
    const std::string text = TRY(host.read_whole_file(task, "/" + path, 16_MiB));
    TRY(archive.add(task, kind + path.substr(is_beside ? folder.size() : 0), text));
  }
  return {};
}

Result<ByteCount> write_backup(Task& task, Session& session, const std::string& path,
                               const Serve& serve, const NodePlan& plan, bool is_damaged) {
  TRY(session.host.write_private_file(task, "/" + path, "", IfExists::kReplace));
  const auto file = TRY(session.runtime.disk().open(task, path, OpenMode::kWrite));
  ArchiveWriter archive(*file);
  const std::vector<std::string>& paths = plan.config.data_dirs;
  TRY(archive.add(task, std::string(kOwnerMember),
                  posix::owner_of(fmt::format("{}/{}", paths.front(), kIdentityFile))));
  if (has_protected_listener(plan.config))
    TRY(archive.add(task, std::string(kProtectedMember), ""));
  if (is_damaged) TRY(archive.add(task, std::string(kDamagedMember), ""));
  TRY(archive_settings(task, session, archive, serve, plan));
  for (size_t i = 0; i < paths.size(); ++i) {
    const DataDirectory directory = directory_at(session, paths[i]);
    const std::vector<std::string> names = TRY(session.host.list_directory(task, paths[i]));
    for (const std::string& name : names)
      if (is_node_data(name))
        TRY(archive_tree(task, session, archive, directory.path(name), data_member(i) + name));
  }
  return archive.finish(task);
}

// An earlier archive may hold the only copy of what any node has lost since, and it can be restored
// only with those of the other nodes. No node can therefore tell that its archive is needless.
Result<> check_unused(Task& task, Disk& disk, const std::string& path) {
  if (!TRY(disk.exists(task, path))) return {};
  const auto file = TRY(disk.open(task, path, OpenMode::kRead));
  if (TRY(file->size(task)) == 0) return {};
  return fail(Errc::kExists, fmt::format("/{} exists, and a backup replaces no file: give another "
                                         "name, such as one with the date",
                                         printable(path)));
}

// Several nodes may be given the same name on a shared disk at once, and a rename would replace the
// archive of another. A lock file also works where the file system has no hard links.
Result<> publish_archive(Task& task, Disk& disk, const std::string& from, const std::string& to) {
  if (const auto lock = disk.open(task, to + ".lock", OpenMode::kCreate); !lock)
    return fail(
        lock.error(),
        fmt::format(
            "cannot create /{}.lock; if it exists, delete it unless another backup is running",
            printable(to)));
  Result<> done = check_unused(task, disk, to);
  if (done) done = disk.rename(task, from, to);
  (void)disk.remove(task, to + ".lock");
  return done;
}

// Prints the damage in one data directory, and returns whether there is any.
Result<bool> report_damage(Task& task, Session& session, const std::string& path) {
  const DataDirectory directory = directory_at(session, path);
  const NodeIdentity identity = TRY(directory.identity(task));
  std::vector<std::string> found;
  if (identity.moving != 0)
    found.push_back(path + " cannot be verified until a start has finished its change of shards");
  for (uint32_t shard = identity.directory; identity.moving == 0 && shard < identity.shards;
       shard += identity.directories) {
    StoreOptions store;
    store.directory = directory.path(shard_directory(shard));
    store.owner = {identity.replica.disk, shard};
    const auto verified = verify_store(task, session.runtime, store);
    if (task.cancelled()) return fail(Errc::kCancelled);
    if (verified)
      found.insert(found.end(), verified->begin(), verified->end());
    else
      found.push_back(verified.error().text());
  }
  for (std::string& damage : found) {
    // The paths of a Disk lack their first slash.
    if (const size_t at = damage.find(directory.prefix); at != std::string::npos)
      damage.insert(at, "/");
    TRY(session.host.write(task, Stream::kError, fmt::format("warning: {}\n", printable(damage))));
  }
  return !found.empty();
}

Result<ExitCode> back_up(Task& task, Session& session, const Backup& options) {
  // A mistyped subcommand is taken for FILE.
  session.out.suggest("for a running cluster, use `taffrail backup create|ls|keep|rm|restore`");
  const NodePlan plan = TRY(serve_config(task, session, options.serve));
  session.out.suggest("");
  std::vector<std::unique_ptr<DirectoryLock>> locks;
  ClusterId generation;
  for (const std::string& path : plan.config.data_dirs) {
    const DataDirectory directory = directory_at(session, path);
    const Result<NodeIdentity> identity = directory.identity(task);
    if (!identity) return fail(identity.error(), fmt::format("{} holds no node's data", path));
    if (locks.empty()) generation = identity->cluster;
    if (generation.is_zero() || identity->cluster != generation || identity->left ||
        identity->replica.node != plan.config.id || identity->directory != locks.size() ||
        identity->directories != plan.config.data_dirs.size() ||
        TRY(directory.lineage(task)).stage == Lineage::Stage::kRestoring)
      return fail(Errc::kInvalid, fmt::format("{} is not the complete data directory {} of node {} "
                                              "of a cluster, so a backup could not be restored",
                                              path, locks.size() + 1, plan.config.id.value));
    locks.push_back(TRY(lock_stopped_node(task, directory)));
  }
  Disk& disk = session.runtime.disk();
  const std::string path =
      disk_path(session.host.current_directory(), TRY(posix::resolve_output_path(options.file)));
  TRY(check_outside_data(options.file, plan.config));
  TRY(check_unused(task, disk, path));
  bool is_damaged = false;
  for (const std::string& directory : plan.config.data_dirs)
    is_damaged |= TRY(report_damage(task, session, directory));
  const std::string unfinished =
      fmt::format("{}.{}-{}.new", path, generation.text(), plan.config.id.value);
  Result<ByteCount> size = write_backup(task, session, unfinished, options.serve, plan, is_damaged);
  if (const Result<> named = size ? publish_archive(task, disk, unfinished, path) : Result<>();
      !named)
    size = std::unexpected(named.error());
  if (!size) {
    (void)disk.remove(task, unfinished);
    return std::unexpected(size.error());
  }

  TRY(disk.sync_directory(task, parent_of_disk_path(path)));
  TRY(session.out.fields(task, {{"node", int64_t{plan.config.id.value}},
                                {"generation", generation.text()},
                                {"file", options.file},
                                {"bytes", static_cast<int64_t>(*size)}}));
  TRY(session.out.say(task, "next   start no node until every node has its backup"));
  if (!is_damaged) return ExitCode::kOk;
  TRY(session.host.write(task, Stream::kError,
                         "warning: the backup holds damaged data, which only other replicas can "
                         "repair. Keep the earlier archives of all nodes\n"));
  return ExitCode::kUnhealthy;
}

}  // namespace

void add_backup(Subcommand root) {
  const Subcommand c =
      root.add("backup", "Back up a running cluster to its bucket, or a stopped node to a file");
  Backup& o = c.runs(&back_up);
  c.option("FILE", o.file, "A new archive for the data, settings and secrets of a stopped node")
      .completes(kFileNames);
  add_node_flags(c, o.serve);
  const auto is_live = std::make_shared<bool>(false);
  add_live_backups(c, [&o, is_live](Parsed&) -> Result<> {
    *is_live = true;
    if (o.file.empty() && o.serve.config_file.empty() && o.serve.set.empty()) return {};
    return fail(Errc::kInvalid, "a subcommand of `backup` takes no FILE, --config or --set");
  });
  c.after_parsing([&o, is_live](Parsed&) -> Result<> {
    if (*is_live || !o.file.empty()) return {};
    return fail(Errc::kInvalid,
                "FILE is required, or one of create, ls, keep, rm, verify and restore");
  });
}

}  // namespace taffrail::cli
