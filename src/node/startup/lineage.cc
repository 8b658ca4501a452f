#include "node/startup/lineage.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/crc32c.h"
#include "base/random.h"

namespace taffrail {
namespace {

constexpr uint8_t kLineageFormat = 1;
constexpr std::string_view kLineageCopyFile = "node.lineage.copy";

// Reads the identity of each directory, which is in the generation `from` or already in `to`.
Result<std::vector<NodeIdentity>> identities_of_one_node(
    Task& task, const std::vector<DataDirectory>& directories, const ClusterId& from,
    const ClusterId& to) {
  std::vector<NodeIdentity> all;
  for (const DataDirectory& directory : directories) {
    const Result<NodeIdentity> one = directory.identity(task);
    if (!one) return fail(one.error(), fmt::format("data directory {}", all.size() + 1));
    if (one->directory != all.size() || one->directories != directories.size() || one->left ||
        one->cluster.is_zero() || (one->cluster != from && one->cluster != to) ||
        (!all.empty() && one->replica.node != all.front().replica.node))
      return fail(Errc::kInvalid,
                  fmt::format("data directory {} does not hold its part of the backup of a "
                              "cluster's node. Give all directories, in their original order",
                              all.size() + 1));
    all.push_back(*one);
  }
  return all;
}

}  // namespace

bool Lineage::has_left(const ClusterId& generation) const {
  return std::ranges::count(former, generation) > 0;
}

void Lineage::leave(const ClusterId& generation) {
  if (!generation.is_zero() && !has_left(generation)) former.push_back(generation);
}

Slice Lineage::encode() const {
  ByteWriter out;
  out.u8(kLineageFormat);
  out.u8(static_cast<uint8_t>(stage));
  out.u8(may_have_lost ? 1 : 0);
  out.u8(was_harmed ? 1 : 0);
  for (const ClusterId& generation : former) {
    out.u64(generation.high);
    out.u64(generation.low);
  }
  if (restore_id != 0) out.i64(restore_id);
  out.u32(crc32c(out.view()));
  return Slice(out.view());
}

Result<Lineage> Lineage::decode(ByteView bytes) {
  if (bytes.size() < 5 || ByteReader(bytes.last(4)).u32() != crc32c(bytes.first(bytes.size() - 4)))
    return fail(Errc::kCorrupt, fmt::format("{}: its checksum does not match", kLineageFile));
  ByteReader in(bytes.first(bytes.size() - 4));
  if (const uint8_t format = in.u8(); format != kLineageFormat)
    return fail(Errc::kUnsupported, fmt::format("{} has format {}, which this version cannot read",
                                                kLineageFile, format));
  Lineage lineage;
  lineage.stage = static_cast<Stage>(in.u8());
  lineage.may_have_lost = in.u8() != 0;
  lineage.was_harmed = in.u8() != 0;
  while (in.ok() && in.left() > 8) lineage.former.push_back(Uuid{in.u64(), in.u64()});
  if (in.left() > 0) lineage.restore_id = in.i64();
  if (!in.done() || lineage.stage > Stage::kEntered)
    return fail(Errc::kCorrupt, fmt::format("{} is malformed", kLineageFile));
  return lineage;
}

// The first half stays, so that both ends of a refused link can tell why it was refused.
ClusterId generation_after(const ClusterId& generation, std::string_view name) {
  ClusterId next = generation;
  for (const uint8_t byte : as_bytes(name)) next.low = mix64(next.low, byte);
  next.low = mix64(next.low, 256);
  return next;
}

Result<NodeIdentity> DataDirectory::identity(Task& task) const {
  const auto read = [&](std::string_view name) -> Result<NodeIdentity> {
    return NodeIdentity::decode(TRY(read_file(task, disk, path(name), 64_KiB)));
  };
  const Result<NodeIdentity> first = read(kIdentityFile);
  if (first || first.error().code == Errc::kUnsupported) return first;
  const Result<NodeIdentity> copy = read(kIdentityCopyFile);
  return copy ? copy : first;
}

Result<Lineage> DataDirectory::lineage(Task& task) const {
  const Result<std::string> bytes = read_file(task, disk, path(kLineageFile), 1_MiB);
  if (!bytes && bytes.error().code == Errc::kNotFound) return Lineage{};
  if (bytes) {
    Result<Lineage> read = Lineage::decode(as_bytes(*bytes));
    if (read || read.error().code == Errc::kUnsupported) return read;
  } else if (!TRY(disk.exists(task, path(kLineageFile)))) {
    return Lineage{};
  }
  // The copy may be one step ahead, so it does not tell which duties have ended.
  const std::string copied = read_file(task, disk, path(kLineageCopyFile), 1_MiB).value_or("");
  const Lineage copy = Lineage::decode(as_bytes(copied)).value_or(Lineage());
  return Lineage{.may_have_lost = true, .former = copy.former, .restore_id = copy.restore_id};
}

Result<> DataDirectory::save(Task& task, const Lineage& lineage) const {
  if (lineage.restore_id != 0 || !lineage.former.empty())
    TRY(replace_file(task, disk, path(kLineageCopyFile), lineage.encode().view()));
  return replace_file(task, disk, path(kLineageFile), lineage.encode().view());
}

Error restore_name_is_used(std::string_view name) {
  return {Errc::kExists,
          fmt::format("the name {} was used for an earlier restore, whose history this node would "
                      "rejoin with older data. Restore every node under a new name",
                      name)};
}

Result<ClusterId> begin_generation(Task& task, const std::vector<DataDirectory>& directories,
                                   std::string_view name) {
  using Stage = Lineage::Stage;
  const DataDirectory& first = directories.front();
  Lineage lineage = TRY(first.lineage(task));
  const ClusterId present = TRY(first.identity(task)).cluster;
  ClusterId from = present;
  for (const ClusterId& former : lineage.former)
    if (generation_after(former, name) == present) from = former;
  const ClusterId to = generation_after(from, name);
  if (lineage.has_left(to) || (to == present && lineage.has_run()))
    return std::unexpected(restore_name_is_used(name));
  // A second step would lead to a generation that no other node computes.
  if (lineage.stage == Stage::kRestored && from == present && !lineage.has_left(present))
    return fail(Errc::kExists,
                "these directories were restored under another name, and have not run since. Use "
                "that name on every node, or put the backup into empty directories again");
  std::vector<NodeIdentity> identities = TRY(identities_of_one_node(task, directories, from, to));
  // A node does not start in a generation that it has left, so the first identity comes last.
  lineage.leave(from);
  lineage.stage = Stage::kRestored;
  lineage.restore_id = 0;
  TRY(first.save(task, lineage));
  identities.front().alias = identities.front().id_for_clients();
  for (size_t i = directories.size(); i-- > 0;) {
    identities[i].cluster = to;
    for (const std::string_view file : {kIdentityCopyFile, kIdentityFile})
      TRY(replace_file(task, directories[i].disk, directories[i].path(file),
                       as_bytes(identities[i].encode())));
  }
  return to;
}

}  // namespace taffrail
