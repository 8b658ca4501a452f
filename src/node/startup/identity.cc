#include "node/startup/identity.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/crc32c.h"
#include "base/text/numbers.h"
#include "settings/node_config.h"

namespace taffrail {
namespace {

constexpr std::string_view kFirstLine = "taffrail node, format 1";
// While its logs move: a program that does not know of that must not open any of them.
constexpr std::string_view kMovingLine = "taffrail node, format 2";
// Marks one of several data directories. An older program would miss the logs in the others.
constexpr std::string_view kDirectoriesLine = "taffrail node, format 3";
// The node has left its cluster: a program that does not know of that would let it join again.
constexpr std::string_view kLeftLine = "taffrail node, format 4";
// The cluster has an alias. A program that does not know of that would report another id.
constexpr std::string_view kAliasLine = "taffrail node, format 5";

std::string_view take_line(std::string_view& text) {
  const size_t end = text.find('\n');
  const std::string_view line = text.substr(0, end);
  text = end == std::string_view::npos ? std::string_view{} : text.substr(end + 1);
  return line;
}

Error damaged(std::string_view what) {
  return {
      Errc::kCorrupt,
      fmt::format("{}: {}. Restore the file from a backup. Or, if other brokers have replicas of "
                  "all its data, empty the data directory, and the node joins as a new broker",
                  kIdentityFile, what),
      Cause::kUnusableDirectory};
}

// `first` is the first line of the file `all`.
Result<> check_format(std::string_view first, std::string_view all) {
  for (const auto known : {kFirstLine, kMovingLine, kDirectoriesLine, kLeftLine, kAliasLine})
    if (first == known) return {};
  // Every format ends with its checksum: without that, a number in the first line proves nothing.
  const size_t end = all.rfind("checksum ");
  const bool whole =
      end != std::string_view::npos &&
      all.substr(end) == fmt::format("checksum {:08x}\n", crc32c(as_bytes(all.substr(0, end))));
  if (whole && first.starts_with("taffrail node, format "))
    return fail(Errc::kUnsupported,
                fmt::format("{} has the format \"{}\", and this version reads up to \"{}\". Start "
                            "the version that wrote the file, or a later version",
                            kIdentityFile, first.substr(0, 40), kAliasLine));
  return std::unexpected(damaged("its first line is not the header of a node's identity file"));
}

}  // namespace

std::vector<ReplicaId> NodeIdentity::founders() const {
  std::vector<ReplicaId> replicas;
  replicas.reserve(voters.size());
  for (const FoundingVoter& voter : voters) replicas.push_back(voter.replica);
  return replicas;
}

std::string NodeIdentity::encode() const {
  std::string out = fmt::format("{}\nnode {}\ndisk {}\ncluster {}\n",
                                left              ? kLeftLine
                                : !alias.empty()  ? kAliasLine
                                : directories > 1 ? kDirectoriesLine
                                : moving == 0     ? kFirstLine
                                                  : kMovingLine,
                                replica.node.value, replica.disk.text(), cluster.text());
  if (!alias.empty() && !left) out += fmt::format("alias {}\n", alias);
  if (directories > 1) out += fmt::format("directory {} of {}\n", directory + 1, directories);
  for (const DiskId& disk : more_disks) out += fmt::format("other {}\n", disk.text());
  if (shards != 1) out += fmt::format("shards {}\n", shards);
  if (moving != 0) out += fmt::format("moving {}\n", moving);
  for (const FoundingVoter& v : voters)
    out += fmt::format("voter {} {} {}\n", v.replica.node.value, v.replica.disk.text(),
                       v.internal.text());
  out += fmt::format("checksum {:08x}\n", crc32c(as_bytes(out)));
  return out;
}

Result<NodeIdentity> NodeIdentity::decode(std::string_view text) {
  const std::string_view all = text;
  const std::string_view first = take_line(text);
  TRY(check_format(first, all));
  NodeIdentity identity;
  identity.left = first == kLeftLine;
  while (!text.empty()) {
    const size_t at = all.size() - text.size();
    std::string_view line = take_line(text);
    const size_t space = line.find(' ');
    const std::string_view word = line.substr(0, space);
    const std::string_view rest =
        space == std::string_view::npos ? std::string_view{} : line.substr(space + 1);
    bool good = true;
    if (word == "node") {
      good = read_number_into(rest, identity.replica.node.value);
    } else if (word == "disk") {
      identity.replica.disk = Uuid::parse(rest);
      good = !identity.replica.disk.is_zero();
    } else if (word == "cluster") {
      identity.cluster = Uuid::parse(rest);
      good = rest.size() == 22;
    } else if (word == "alias") {
      identity.alias = rest;
      good = first == kAliasLine && is_cluster_alias(rest);
    } else if (word == "directory") {
      const size_t of = rest.find(" of ");
      int32_t which = 0;
      int32_t count = 0;
      good = of != std::string_view::npos && read_number_into(rest.substr(0, of), which) &&
             read_number_into(rest.substr(of + 4), count) && which >= 1 && which <= count &&
             count > 1 && count <= static_cast<int32_t>(kDirectoriesMax) && first != kFirstLine &&
             first != kMovingLine;
      identity.directory = static_cast<uint32_t>(which - 1);
      identity.directories = static_cast<uint32_t>(count);
    } else if (word == "other") {
      identity.more_disks.push_back(Uuid::parse(rest));
      good = !identity.more_disks.back().is_zero() && identity.directory == 0 &&
             identity.more_disks.size() < identity.directories;
    } else if (word == "shards") {
      int32_t count = 0;
      good = read_number_into(rest, count) && count > 0;
      identity.shards = static_cast<uint32_t>(count);
    } else if (word == "moving") {
      int32_t count = 0;
      good = read_number_into(rest, count) && count > 0 && first != kFirstLine;
      identity.moving = static_cast<uint32_t>(count);
    } else if (word == "voter") {
      const size_t second = rest.find(' ');
      const size_t third = second == std::string_view::npos ? second : rest.find(' ', second + 1);
      good = third != std::string_view::npos;
      if (good) {
        FoundingVoter voter;
        const auto endpoint = Endpoint::parse(rest.substr(third + 1));
        voter.replica.disk = Uuid::parse(rest.substr(second + 1, third - second - 1));
        good = read_number_into(rest.substr(0, second), voter.replica.node.value) && endpoint &&
               !voter.replica.disk.is_zero();
        if (good) {
          voter.internal = *endpoint;
          identity.voters.push_back(voter);
        }
      }
    } else if (word == "checksum") {
      if (rest != fmt::format("{:08x}", crc32c(as_bytes(all.substr(0, at)))))
        return std::unexpected(
            damaged(fmt::format("the checksum at byte {} does not match the file's contents", at)));
      if (!text.empty()) return std::unexpected(damaged("there is text after the checksum"));
      return identity;
    } else {
      good = false;
    }
    if (!good) return std::unexpected(damaged(fmt::format("the line at byte {} is invalid", at)));
  }
  return std::unexpected(damaged("it ends before its checksum"));
}

namespace {

// Reads one of the two files. Errors: kNotFound; kCorrupt; kIo.
Result<NodeIdentity> load_file(Task& task, Disk& disk, std::string_view file) {
  const Result<std::string> text = read_file(task, disk, file, 64_KiB);
  if (text) return NodeIdentity::decode(*text);
  if (text.error().code == Errc::kTooLarge) return std::unexpected(damaged(text.error().message));
  if (text.error().code == Errc::kIo) return fail(Errc::kIo, damaged(text.error().message));
  return std::unexpected(text.error());
}

// Rewrites a copy that is unreadable or holds an unfinished update. It must be right if the main
// file is ever damaged.
Result<> restore_copy(Task& task, Runtime& runtime, const NodeIdentity& identity) {
  const Result<NodeIdentity> copy = load_file(task, runtime.disk(), kIdentityCopyFile);
  if (copy && *copy == identity) return {};
  const Result<> written =
      replace_file(task, runtime.disk(), kIdentityCopyFile, as_bytes(identity.encode()));
  // The copy's resharding state is obsolete and must not be trusted later.
  if (!written && copy && copy->moving != identity.moving) return written;
  if (written && copy) return {};
  runtime.log().warn(
      "node", "{} {}; {}", kIdentityCopyFile,
      copy ? std::string("differs from the main file")
           : fmt::format("cannot be read ({})", copy.error().text()),
      written ? fmt::format("it is restored from {}", kIdentityFile)
              : fmt::format("it cannot be restored now ({}), and the next start will try again",
                            written.error().text()));
  return {};
}

}  // namespace

Result<NodeIdentity> load_identity(Task& task, Runtime& runtime, BrokerId id) {
  Disk& disk = runtime.disk();
  Result<NodeIdentity> identity = load_file(task, disk, kIdentityFile);
  if (!identity && (identity.error().code == Errc::kCorrupt || identity.error().code == Errc::kIo ||
                    identity.error().code == Errc::kNotFound)) {
    // One rotten page must not cost a broker: the copy holds the same identity, or the update in
    // progress.
    Result<NodeIdentity> copy = load_file(task, disk, kIdentityCopyFile);
    if (copy) {
      runtime.log().warn("node", "{} cannot be read ({}); it is restored from {}", kIdentityFile,
                         identity.error().text(), kIdentityCopyFile);
      TRY(replace_file(task, disk, kIdentityFile, as_bytes(copy->encode())));
      identity = std::move(copy);
    }
  } else if (identity) {
    TRY(restore_copy(task, runtime, *identity));
  }
  if (identity) {
    if (identity->directories != runtime.directory_count())
      return fail(
          Errc::kInvalid,
          fmt::format(
              "this is data directory {} of the {} that its node has, but the node was started "
              "with {}. Give it all its directories, in their original order. To change their "
              "number, decommission the broker, and start it with empty directories",
              identity->directory + 1, identity->directories, runtime.directory_count()));
    if (identity->directory != runtime.directory())
      return fail(Errc::kInvalid,
                  fmt::format("this is data directory {} of its node, but was given as number {}. "
                              "List the directories in their original order",
                              identity->directory + 1, runtime.directory() + 1));
    // Nothing was ever kept for its node, which may have been refused for its very id.
    if (identity->replica.node != id && identity->cluster.is_zero()) {
      identity->replica.node = id;
      TRY(save_identity(task, runtime, *identity));
    }
    if (identity->replica.node != id)
      return fail(Errc::kInvalid,
                  fmt::format("this data directory belongs to node {}, and node {} was started on "
                              "it. Correct node.id or the data directory",
                              identity->replica.node.value, id.value));
    // An earlier process may have been killed between the file's new name and its sync: a power cut
    // must not undo what is acted on.
    TRY(disk.sync_directory(task, ""));
    return identity;
  }
  if (identity.error().code != Errc::kNotFound) return identity;
  for (const std::string& name : TRY(disk.list(task, "")))
    if (name.starts_with("shard-") || name.starts_with("reshard-"))
      return std::unexpected(damaged(fmt::format("the file is missing, although {} exists", name)));
  NodeIdentity drawn;
  drawn.replica.node = id;
  drawn.directory = runtime.directory();
  drawn.directories = runtime.directory_count();
  drawn.shards = runtime.shard_count();
  drawn.replica.disk.high = runtime.random().next();
  drawn.replica.disk.low = runtime.random().next();
  TRY(save_identity(task, runtime, drawn));
  return drawn;
}

Error decommissioned(BrokerId id, const std::vector<std::string>& directories) {
  return {
      Errc::kFenced,
      fmt::format("broker {} was decommissioned; empty {} to let it join as a new broker", id.value,

                  directories.empty() ? "its data directory"
                                      : fmt::format("{}", fmt::join(directories, " and "))),
      Cause::kLeftCluster};
}

// Write the copy first: nothing acts on the change until the main file has it.
Result<> save_identity(Task& task, Runtime& runtime, const NodeIdentity& identity) {
  const std::string text = identity.encode();
  TRY(replace_file(task, runtime.disk(), kIdentityCopyFile, as_bytes(text)));
  return replace_file(task, runtime.disk(), kIdentityFile, as_bytes(text));
}

}  // namespace taffrail
