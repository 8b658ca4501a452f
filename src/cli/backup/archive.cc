#include "cli/backup/archive.h"

#include <fmt/core.h>

#include <algorithm>
#include <functional>
#include <numeric>

#include "base/crc32c.h"
#include "cli/kafka/image_files.h"
#include "cli/kafka/image_variables.h"
#include "cli/node/disk_path.h"
#include "cli/node/node_draft.h"
#include "cli/node/safeguards.h"
#include "node/startup/position.h"
#include "posix/output_path.h"
#include "storage/segment/data_format.h"

namespace taffrail::cli {
namespace {

// The fields of a header, as POSIX defines them for ustar.
constexpr size_t kTarBlock = 512;
constexpr size_t kTarNameMax = 100;
constexpr size_t kTarSizeAt = 124;
constexpr size_t kTarSumAt = 148;
constexpr size_t kTarMagicAt = 257;
constexpr size_t kTarPrefixAt = 345;
constexpr size_t kTarPrefixMax = 155;

constexpr std::string_view kSealMember = "taffrail-backup";
constexpr std::string_view kSealFormat = "format 1\n";
constexpr size_t kArchiveMembersMax = 10'000'000;

std::string seal_of(uint32_t checksum) {
  return fmt::format("{}checksum {:08x}\n", kSealFormat, checksum);
}

// Empty if the name does not fit, or would leave its directory.
std::string tar_header(const std::string& name, uint64_t size) {
  if (name.empty() || ("/" + name + "/").contains("/../") || ("/" + name).contains("//")) return {};
  std::string header(kTarBlock, '\0');
  const auto put = [&](size_t at, std::string_view text) { text.copy(&header[at], text.size()); };
  if (name.size() <= kTarNameMax) {
    put(0, name);
  } else {
    const size_t slash = name.find('/', name.size() - kTarNameMax - 1);
    if (slash > kTarPrefixMax || slash + 1 == name.size()) return {};
    put(kTarPrefixAt, name.substr(0, slash));
    put(0, name.substr(slash + 1));
  }
  put(100, name.ends_with('/') ? "0000700" : "0000600");
  put(108, "0000000");
  put(116, "0000000");
  if (size < uint64_t{1} << 33) {
    put(kTarSizeAt, fmt::format("{:011o}", size));
  } else {
    header[kTarSizeAt] = '\x80';  // The size is in binary, as GNU tar writes it.
    for (size_t i = 0; i < 8; ++i) header[kTarSizeAt + 11 - i] = static_cast<char>(size >> 8 * i);
  }
  put(136, "00000000001");
  put(kTarSumAt, "        ");
  put(156, name.ends_with('/') ? "5" : "0");
  put(kTarMagicAt, "ustar");
  put(263, "00");
  const ByteView bytes = as_bytes(header);
  put(kTarSumAt, fmt::format("{:06o}", std::accumulate(bytes.begin(), bytes.end(), 0U)) + '\0');
  return header;
}

Archive::Member tar_member(const std::string& header, uint64_t position) {
  const auto text = [&](size_t at, size_t most) {
    return header.substr(at, std::min(most, header.find('\0', at) - at));
  };
  const std::string prefix = text(kTarPrefixAt, kTarPrefixMax);
  Archive::Member member{prefix + (prefix.empty() ? "" : "/") + text(0, kTarNameMax), position};
  const bool is_binary = header[kTarSizeAt] == '\x80';
  for (const uint8_t digit : as_bytes(header).subspan(kTarSizeAt + (is_binary ? 1 : 0), 11))
    member.size = is_binary ? member.size << 8 | digit : member.size << 3 | (digit & 7U);
  return member;
}

Result<> read_in_pieces(Task& task, File& file, uint64_t from, uint64_t size,
                        const std::function<Result<>(ByteView)>& take) {
  std::vector<uint8_t> piece;
  for (uint64_t done = 0; done < size; done += piece.size()) {
    if (task.cancelled()) return fail(Errc::kCancelled);
    piece.resize(std::min<uint64_t>(size - done, 1_MiB));
    if (TRY(file.read_at(task, from + done, piece)) != piece.size())
      return fail(Errc::kCorrupt, "the file ends too early");
    TRY(take(piece));
  }
  return {};
}

Result<std::string> read_range(Task& task, File& file, uint64_t from, uint64_t size) {
  if (size > 16_MiB) return fail(Errc::kTooLarge, "a member is too large for its kind");
  std::string text;
  TRY(read_in_pieces(task, file, from, size, [&](ByteView piece) {
    text += as_text(piece);
    return Result<>();
  }));
  return text;
}

}  // namespace

bool is_node_data(std::string_view name) {
  return name.starts_with("shard-") || name.starts_with("reshard-") || name == kIdentityFile ||
         name == kIdentityCopyFile || name == kLineageFile || name == kPositionFile ||
         name == "meta.properties" || name == kFollowsFilesMark || name == kFollowsVariablesMark ||
         name == kSafeguardsFile || name == kReplacesLogDirsMark;
}

bool has_protected_listener(const NodeConfig& config) {
  return std::ranges::any_of(config.listeners, [](const auto& listener) {
    return listener.second.security.protocol != security::Protocol::kPlaintext;
  });
}

Result<> check_outside_data(const std::string& file, const NodeConfig& config) {
  const std::string real = TRY(posix::resolve_output_path(file));
  for (const std::string& directory : config.data_dirs) {
    const std::string lock = TRY(posix::resolve_output_path(directory + "/lock"));
    const std::string top = lock.substr(0, lock.rfind('/') + 1);
    if (real.starts_with(top) && is_node_data(real.substr(top.size())))
      return fail(
          Errc::kInvalid,
          fmt::format(
              "{} counts as the node's data, which a restore deletes: keep the archive outside {}",
              file, directory));
  }
  return {};
}

DataDirectory directory_at(Session& session, const std::string& path) {
  return {session.runtime.disk(), disk_path(session.host.current_directory(), path) + "/"};
}

Result<std::unique_ptr<DirectoryLock>> lock_stopped_node(Task& task,
                                                         const DataDirectory& directory) {
  auto lock = directory.disk.lock(task, directory.path("lock"));
  if (!lock && lock.error().code == Errc::kBusy)
    return fail(Errc::kBusy, fmt::format("/{} is in use: stop the node first", directory.prefix));
  return lock;
}

Result<> ArchiveWriter::append(Task& task, ByteView bytes) {
  if (bytes.empty()) return {};
  TRY(file_.write_at(task, size_, bytes));
  size_ += bytes.size();
  checksum_ = crc32c(bytes, checksum_);
  return {};
}

Result<> ArchiveWriter::pad(Task& task) {
  return append(task, std::vector<uint8_t>((kTarBlock - size_ % kTarBlock) % kTarBlock));
}

Result<> ArchiveWriter::begin(Task& task, const std::string& name, uint64_t size) {
  const std::string header = tar_header(name, size);
  if (header.empty())
    return fail(Errc::kInvalid, fmt::format("the name {} is too long for a backup", name));
  return append(task, as_bytes(header));
}

Result<> ArchiveWriter::add(Task& task, const std::string& name, std::string_view contents) {
  TRY(begin(task, name, contents.size()));
  TRY(append(task, as_bytes(contents)));
  return pad(task);
}

Result<> ArchiveWriter::add(Task& task, const std::string& name, File& contents) {
  const uint64_t size = TRY(contents.size(task));
  TRY(begin(task, name, size));
  TRY(read_in_pieces(task, contents, 0, size, [&](ByteView piece) { return append(task, piece); }));
  return pad(task);
}

Result<ByteCount> ArchiveWriter::finish(Task& task) {
  TRY(add(task, std::string(kSealMember), seal_of(checksum_)));
  TRY(append(task, std::vector<uint8_t>(2 * kTarBlock)));
  TRY(file_.sync(task));
  return size_;
}

Result<Archive> Archive::open(Task& task, std::unique_ptr<File> file) {
  Archive archive;
  archive.file_ = std::move(file);
  File& in = *archive.file_;
  const uint64_t end = TRY(in.size(task));
  uint32_t checksum = 0;
  for (uint64_t at = 0; archive.members_.size() < kArchiveMembersMax;) {
    const std::string header = TRY(read_range(task, in, at, kTarBlock));
    Member member = tar_member(header, at + kTarBlock);
    if (header != tar_header(member.name, member.size))
      return fail(Errc::kCorrupt,
                  at > 0 ? fmt::format("the header at byte {} is damaged", at)
                         : "`taffrail backup` has not written it. Unpack other archives into empty "
                           "data directories, and run `taffrail restore` without a file");
    if (member.size > end) return fail(Errc::kCorrupt, "the file ends too early");
    if (member.name == kSealMember) {
      const std::string seal = TRY(read_range(task, in, member.position, member.size));
      if (seal == seal_of(checksum)) return archive;
      if (seal.starts_with(kSealFormat)) return fail(Errc::kCorrupt, "its checksum does not match");
      return fail(Errc::kUnsupported, "it has a format that this version cannot read");
    }
    const uint64_t size = (member.size + 2 * kTarBlock - 1) / kTarBlock * kTarBlock;
    TRY(read_in_pieces(task, in, at, size, [&](ByteView piece) {
      checksum = crc32c(piece, checksum);
      return Result<>();
    }));
    at += size;
    archive.members_.push_back(std::move(member));
  }
  return fail(Errc::kCorrupt, "it has too many members");
}

Result<std::string> Archive::read(Task& task, std::string_view name) const {
  const auto member = std::ranges::find(members_, name, &Member::name);
  if (member == members_.end())
    return fail(Errc::kNotFound, fmt::format("the backup lacks {}", name));
  return read_range(task, *file_, member->position, member->size);
}

Result<> Archive::extract(Task& task, const Member& member, File& to, bool sparse) const {
  uint64_t at = 0;
  TRY(read_in_pieces(task, *file_, member.position, member.size, [&](ByteView piece) -> Result<> {
    // The last page is always written, because it gives the file its size.
    const auto is_hole = [&](size_t page) {
      return sparse && at + page + kDataPage < member.size &&
             std::ranges::all_of(piece.subspan(page, kDataPage), std::logical_not<>());
    };
    for (size_t from = 0; from < piece.size();) {
      size_t end = from;
      while (end < piece.size() && !is_hole(end))
        end = std::min<size_t>(end + kDataPage, piece.size());
      if (end > from) TRY(to.write_at(task, at + from, piece.subspan(from, end - from)));
      from = end + kDataPage;
    }
    at += piece.size();
    return {};
  }));
  return to.sync(task);
}

}  // namespace taffrail::cli
