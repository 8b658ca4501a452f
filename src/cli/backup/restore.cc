// taffrail restore [FILE] --name NAME: puts a stopped node back to its backup, in a new generation
// of its cluster. All checks come before the first deletion, and the node does not start between
// that and the last write, so the command can be repeated after a crash.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "cli/backup/settings_files.h"
#include "cli/commands.h"
#include "cli/completion.h"
#include "cli/node/disk_path.h"
#include "cli/node/node_draft.h"
#include "cli/node/node_file.h"
#include "cli/node/serve.h"
#include "posix/owners.h"

namespace taffrail::cli {
namespace {

struct RestoreOptions {
  std::string file;
  std::string name;
  Serve serve;
  std::vector<std::string> moves;
  std::string authority;
  bool yes = false;
};

class Restore {
 public:
  Restore(Session& session, const RestoreOptions& options)
      : session_(session),
        disk_(session.runtime.disk()),
        options_(options),
        files_{session, options.serve.config_file, {}, {}, options.authority} {}
  Result<> run(Task& task);

 private:
  Result<> open_archive(Task& task);
  Result<NodeIdentity> check_fit(Task& task, const NodeConfig& config) const;
  Result<> lock_directories(Task& task);
  Result<Lineage> check(Task& task) const;
  Result<> unpack(Task& task, size_t number) const;
  Result<> finish(Task& task) const;

  Session& session_;
  Disk& disk_;
  const RestoreOptions& options_;
  SettingsFiles files_;
  std::optional<Archive> archive_;
  NodePlan plan_;
  std::vector<DataDirectory> directories_;
  std::vector<std::unique_ptr<DirectoryLock>> locks_;
};

Result<> Restore::open_archive(Task& task) {
  const std::string path = disk_path(session_.host.current_directory(), options_.file);
  Result<Archive> opened = Archive::open(task, TRY(disk_.open(task, path, OpenMode::kRead)));
  if (!opened) return fail(opened.error(), fmt::format("{} cannot be restored", options_.file));
  archive_ = *std::move(opened);
  if (archive_->read(task, kDamagedMember))
    TRY(session_.host.write(task, Stream::kError,
                            "warning: the node's data was damaged when this backup was taken. Only "
                            "other replicas can repair that\n"));
  files_.owner = TRY(archive_->read(task, kOwnerMember));
  for (const Archive::Member& member : archive_->members())
    if (member.name.starts_with(kNodeFileMember) && !files_.node_file.empty() &&
        member.name.ends_with(".properties") != files_.node_file.ends_with(".properties"))
      return fail(Errc::kInvalid, fmt::format("the backup is configured by a file {}: give "
                                              "--config with a path that has the same ending",
                                              member.name.substr(kNodeFileMember.size())));
  return {};
}

// Returns the identity in the backup, if that belongs to the node of `config`.
Result<NodeIdentity> Restore::check_fit(Task& task, const NodeConfig& config) const {
  const auto saved = [&](std::string_view name) {
    return archive_->read(task, data_member(0) + std::string(name)).value_or("");
  };
  Result<NodeIdentity> backup = NodeIdentity::decode(saved(kIdentityFile));
  if (!backup) backup = TRY(NodeIdentity::decode(saved(kIdentityCopyFile)));
  if (backup->replica.node != config.id || backup->directories != config.data_dirs.size())
    return fail(Errc::kInvalid,
                fmt::format("the backup is of node {} with {} data directories, but this is node "
                            "{} with {}. Give each node its own backup",
                            backup->replica.node.value, backup->directories, config.id.value,
                            config.data_dirs.size()));
  for (const std::string& path : config.data_dirs) {
    const Result<NodeIdentity> present = directory_at(session_, path).identity(task);
    if (!present || present->cluster.is_zero()) continue;
    const bool is_related = are_related(present->cluster, backup->cluster);
    if (!is_related || present->replica.node != config.id)
      return fail(Errc::kInvalid,
                  fmt::format("{} holds the data of another {} than the backup. Check the archive, "
                              "or empty the directory if its data is not needed",
                              path, is_related ? "node" : "cluster"));
  }
  return backup;
}

Result<> Restore::lock_directories(Task& task) {
  const std::string& first = plan_.config.data_dirs.front();
  for (const std::string& path : {first, fmt::format("{}/{}", first, kIdentityFile)})
    if (std::string owner = posix::owner_of(path); !owner.empty()) files_.owner = std::move(owner);
  for (const std::string& path : plan_.config.data_dirs) {
    const DataDirectory& directory = directories_.emplace_back(directory_at(session_, path));
    if (archive_) TRY(session_.host.make_private_directory(task, path));
    locks_.push_back(TRY(lock_stopped_node(task, directory)));
    TRY(posix::give_to("/" + directory.prefix, files_.owner));
    TRY(posix::give_to("/" + directory.path("lock"), files_.owner));
  }
  return {};
}

// Returns what the node has to remember: the backup's lineage, and that of the data it replaces.
Result<Lineage> Restore::check(Task& task) const {
  const NodeIdentity backup = TRY(check_fit(task, plan_.config));
  TRY(check_outside_data(options_.file, plan_.config));
  if (archive_->read(task, kProtectedMember) && !has_protected_listener(plan_.config))
    return fail(Errc::kInvalid,
                "the node of the backup had TLS or SASL, but this configuration would serve its "
                "data to everyone. Restore with the node's original file, mounts and variables");
  Lineage lineage = TRY(directories_.front().lineage(task));
  if (const auto present = directories_.front().identity(task); present && lineage.has_run())
    lineage.leave(present->cluster);
  const std::string saved =
      archive_->read(task, data_member(0) + std::string(kLineageFile)).value_or("");
  const Lineage older = Lineage::decode(as_bytes(saved)).value_or(Lineage());
  for (const ClusterId& former : older.former) lineage.leave(former);
  const auto led_to_backup = [&](const ClusterId& former) {
    return generation_after(former, options_.name) == backup.cluster;
  };
  if (lineage.has_left(generation_after(backup.cluster, options_.name)) ||
      std::ranges::any_of(lineage.former, led_to_backup))
    return std::unexpected(restore_name_is_used(options_.name));
  for (const std::string& path : plan_.config.data_dirs)
    if (!options_.yes && lineage.stage != Lineage::Stage::kRestoring &&
        std::ranges::any_of(TRY(session_.host.list_directory(task, path)), is_node_data))
      return fail(Errc::kExists,
                  fmt::format("{} holds a node's data, and a restore deletes everything that was "
                              "written since the backup. Add --yes to replace it",
                              path));
  lineage.stage = Lineage::Stage::kRestoring;
  return lineage;
}

Result<> Restore::unpack(Task& task, size_t number) const {
  const DataDirectory& directory = directories_[number];
  const auto is_replaced = [](std::string_view name) {
    return is_node_data(name) && name != kLineageFile;
  };
  const std::string top = parent_of_disk_path(directory.prefix);
  const std::vector<std::string> present = TRY(disk_.list(task, top));
  for (const std::string& name : present)
    if (is_replaced(name)) TRY(session_.host.remove_tree(task, "/" + directory.path(name)));
  std::vector<std::string> folders{top};
  const std::string prefix = data_member(number);
  for (const Archive::Member& member : archive_->members()) {
    if (!member.name.starts_with(prefix) || !is_replaced(member.name.substr(prefix.size())))
      continue;
    const std::string path = directory.path(member.name.substr(prefix.size()));
    if (path.ends_with('/')) {
      TRY(disk_.make_directory(task, folders.emplace_back(parent_of_disk_path(path))));
    } else {
      // The write-ahead log and the journal rely on blocks that are already written.
      const auto file = TRY(disk_.open(task, path, OpenMode::kCreate));
      const bool sparse = !member.name.contains("/wal/") && !member.name.contains("/promises-");
      TRY(archive_->extract(task, member, *file, sparse));
    }
    TRY(posix::give_to("/" + path, files_.owner));
  }
  for (const std::string& folder : folders) TRY(disk_.sync_directory(task, folder));
  // The directory may be new. Its parent need not be readable for the node's user.
  (void)disk_.sync_directory(task, parent_of_disk_path(top));
  return {};
}

Result<> Restore::finish(Task& task) const {
  const ClusterId generation = TRY(begin_generation(task, directories_, options_.name));
  TRY(posix::give_to("/" + directories_.front().path(kLineageFile), files_.owner));
  for (const DataDirectory& directory : directories_)
    for (const std::string_view name : {kIdentityFile, kIdentityCopyFile})
      TRY(posix::give_to("/" + directory.path(name), files_.owner));
  if (const ClusterId& set = plan_.config.generation; !set.is_zero() && set != generation) {
    std::string text = session_.host.read_whole_file(task, files_.node_file, 1_MiB).value_or("");
    const size_t at = text.find(set.text(), text.find("generation"));
    TRY(at == std::string::npos
            ? session_.out.note(task, "set cluster.generation to " + generation.text())
            : files_.write(task, files_.node_file,
                           text.replace(at, set.text().size(), generation.text())));
  }
  if (!archive_)
    TRY(session_.out.note(task, "no archive was given, so the directories keep the data they had"));
  TRY(session_.out.fields(task,
                          {{"node", int64_t{plan_.config.id.value}},
                           {"generation", generation.text()},
                           {"data", fmt::format("{}", fmt::join(plan_.config.data_dirs, ", "))}}));
  return session_.out.say(
      task,
      "next   restore the other nodes under the same name, and stop the consumers that use "
      "assign()\n"
      "then   start all nodes, and restart the clients\n"
      "then   check the retention of all topics, and run `taffrail cluster config --default "
      "taffrail.retention.paused`");
}

Result<> Restore::run(Task& task) {
  files_.moves = TRY(parse_moves(options_.moves));
  // On a new machine, the node's file does not exist until it is taken from the archive.
  const auto draft = draft_node(task, session_.host, options_.serve);
  if (draft)
    files_.node_file = (*draft)->file;
  else if (files_.node_file.empty() && options_.serve.set.empty() &&
           !variables_define_broker(session_.host))
    files_.node_file = kInstalledFile;
  if (!options_.file.empty()) {
    TRY(open_archive(task));
    // The keys of a wrong archive would stay, because only missing files are written.
    if (draft && session_.host.read_whole_file(task, (*draft)->file, 1_MiB).value_or("") !=
                     example_node_file())
      TRY(check_fit(task, (*draft)->config));
    TRY(files_.add_missing(task, *archive_));
  }
  plan_ = TRY(serve_config(task, session_, options_.serve));
  TRY(lock_directories(task));
  const Lineage lineage = TRY(archive_ ? check(task) : directories_.front().lineage(task));
  if (!archive_ && lineage.stage == Lineage::Stage::kRestoring)
    return fail(Errc::kInvalid, "a restore from a file was interrupted: repeat it with that file");
  TRY(files_.adapt(task, plan_));
  if (archive_) {
    TRY(directories_.front().save(task, lineage));
    TRY(posix::give_to("/" + directories_.front().path(kLineageFile), files_.owner));
    for (size_t i = 0; i < directories_.size(); ++i) TRY(unpack(task, i));
  }
  return finish(task);
}

Result<ExitCode> restore_node(Task& task, Session& session, const RestoreOptions& options) {
  TRY(Restore(session, options).run(task));
  return ExitCode::kOk;
}

}  // namespace

void add_restore(Subcommand root) {
  const Subcommand c = root.add("restore", "Put a stopped node back to its backup");
  RestoreOptions& o = c.runs(&restore_node);
  c.option("FILE", o.file,
           "The node's archive from `taffrail backup` (default: the data directories already hold "
           "the backup)")
      .not_empty("FILE needs a name")
      .completes(kFileNames);
  c.option("--name", o.name,
           "A name for this restore, such as the date and time. It is the same on every node, and "
           "is never used again")
      .required()
      .not_empty("--name needs a text");
  add_node_flags(c, o.serve);
  c.option("--move", o.moves,
           "OLD=NEW: replace a host, or a HOST:PORT, in the node's file and in client.properties. "
           "Give it once for each machine");
  c.option("--authority", o.authority,
           "The directory of `taffrail secure init`, to issue a certificate for the new address")
      .completes(kFileNames);
  c.flag("--yes", o.yes, "Delete the data that the node has now").needs("FILE");
}

}  // namespace taffrail::cli
