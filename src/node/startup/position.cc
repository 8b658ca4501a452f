#include "node/startup/position.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/crc32c.h"

namespace taffrail {
namespace {

constexpr uint8_t kPositionFormat = 1;

}  // namespace

uint64_t PositionFile::shown_to(BrokerId node) const {
  const auto known = shown.find(node);
  return std::max(shown_to_all, known == shown.end() ? 0 : known->second);
}

std::vector<SeenPosition> PositionFile::seen_of(BrokerId node) const {
  const auto known = peers.find(node);
  return known == peers.end() ? std::vector<SeenPosition>{} : known->second;
}

bool PositionFile::remember(BrokerId node, const SeenPosition& told) {
  constexpr size_t kDisksMax = 4;
  std::vector<SeenPosition>& all = peers[node];
  const auto seen = std::ranges::find(all, told.disk, &SeenPosition::disk);
  if (seen != all.end() && seen->position >= told.position) return false;
  if (seen != all.end()) all.erase(seen);
  if (all.size() >= kDisksMax) {
    all[0] = {kForgottenDisks, std::max(all[0].position, all[1].position)};
    all.erase(all.begin() + 1);
  }
  all.push_back(told);
  return true;
}

Slice PositionFile::encode() const {
  ByteWriter out;
  out.u8(kPositionFormat);
  out.u64(own);
  out.u8(lacks_logs ? 1 : 0);
  out.u8(has_gone_back ? 1 : 0);
  out.u64(inherited);
  out.u32(static_cast<uint32_t>(disks.size()));
  for (const auto& [disk, position] : disks) {
    out.u64(disk);
    out.u64(position);
  }
  out.u64(shown_to_all);
  out.u32(static_cast<uint32_t>(shown.size()));
  for (const auto& [node, position] : shown) {
    out.i32(node.value);
    out.u64(position);
  }
  for (const auto& [node, all] : peers)
    for (const SeenPosition& seen : all) {
      out.i32(node.value);
      out.u64(seen.disk);
      out.u64(seen.position);
    }
  out.u32(crc32c(out.view()));
  return Slice(out.view());
}

Result<PositionFile> PositionFile::decode(ByteView bytes) {
  if (bytes.size() < 5 || ByteReader(bytes.last(4)).u32() != crc32c(bytes.first(bytes.size() - 4)))
    return fail(Errc::kCorrupt, "its checksum does not match");
  ByteReader in(bytes.first(bytes.size() - 4));
  if (const uint8_t format = in.u8(); format != kPositionFormat)
    return fail(Errc::kUnsupported, fmt::format("{} has format {}, which this version cannot read",
                                                kPositionFile, format));
  PositionFile file{in.u64(), in.u8() != 0};
  file.has_gone_back = in.u8() != 0;
  file.inherited = in.u64();
  for (uint32_t left = in.u32(); left > 0 && in.ok(); --left) {
    const uint64_t disk = in.u64();
    file.disks[disk] = in.u64();
  }
  file.shown_to_all = in.u64();
  for (uint32_t left = in.u32(); left > 0 && in.ok(); --left) {
    const BrokerId node(in.i32());
    file.shown[node] = in.u64();
  }
  while (in.ok() && in.left() > 0) {
    const BrokerId node(in.i32());
    file.peers[node].push_back({in.u64(), in.u64()});
  }
  if (!in.done()) return fail(Errc::kCorrupt, "it is malformed");
  return file;
}

Result<PositionFile> PositionFile::load(Task& task, Runtime& runtime) {
  const Result<std::string> bytes = read_file(task, runtime.disk(), kPositionFile, 16_MiB);
  if (!bytes && bytes.error().code == Errc::kNotFound) return PositionFile{};
  if (task.cancelled()) return fail(Errc::kCancelled);
  Result<PositionFile> read = bytes ? decode(as_bytes(*bytes)) : std::unexpected(bytes.error());
  if (read || read.error().code == Errc::kUnsupported) return read;
  runtime.log().warn("node",
                     "{} cannot be read ({}), so this start cannot tell whether the data "
                     "directory is an old copy",
                     kPositionFile, read.error().text());
  // Positions grow far more slowly than this.
  const uint64_t beyond = static_cast<uint64_t>(std::max<int64_t>(runtime.wall_now().ms, 1)) << 10;
  return PositionFile{.own = beyond, .shown_to_all = beyond};
}

Result<> PositionFile::save(Task& task, Runtime& runtime) const {
  return replace_file(task, runtime.disk(), kPositionFile, encode().view());
}

}  // namespace taffrail
