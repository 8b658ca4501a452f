#include "runtime/disk.h"

#include <fmt/core.h>

namespace taffrail {

namespace {

Result<> write_whole_file(Task& task, Disk& disk, const std::string& path, ByteView bytes) {
  // A file left by an earlier crash can be overwritten.
  const auto file = TRY(disk.open(task, path, OpenMode::kOpenOrCreate));
  TRY(file->truncate(task, 0));
  TRY(file->write_at(task, 0, bytes));
  return file->sync(task);
}

}  // namespace

Result<> replace_file(Task& task, Disk& disk, std::string_view path, ByteView bytes) {
  const std::string temporary = fmt::format("{}.new", path);
  const Result<> written = write_whole_file(task, disk, temporary, bytes);
  // Do not leave a partial file on a full disk.
  if (!written && written.error().code == Errc::kNoSpace) (void)disk.remove(task, temporary);
  TRY(written);
  TRY(disk.rename(task, temporary, path));
  const size_t slash = path.rfind('/');
  TRY(disk.sync_directory(task, slash == std::string_view::npos ? "" : path.substr(0, slash)));
  return {};
}

Result<std::string> read_file(Task& task, Disk& disk, std::string_view path, ByteCount limit) {
  const auto file = TRY(disk.open(task, path, OpenMode::kRead));
  const uint64_t size = TRY(file->size(task));
  if (size > limit)
    return fail(Errc::kTooLarge,
                fmt::format("{} has {} bytes, but the limit is {}", path, size, limit));
  std::string out(size, '\0');
  const size_t got =
      TRY(file->read_at(task, 0, {reinterpret_cast<uint8_t*>(out.data()), out.size()}));
  out.resize(got);
  return out;
}

}  // namespace taffrail
