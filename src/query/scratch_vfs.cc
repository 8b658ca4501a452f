#include "query/scratch_vfs.h"

#include <lz4.h>
#include <sqlite3.h>

#include <algorithm>
#include <cstring>

#include "query/guard.h"

namespace taffrail::query {
namespace {

constexpr int kScratchPage = 4096;
constexpr int64_t kJulianMsOf1970 = 210'866'760'000'000;

struct ScratchPage {
  char* bytes;  ///< Null: all zero.
  int size;     ///< Less than kScratchPage if it is compressed.
};

/// SQLite allocates it. All its memory is SQLite's, so the guard counts and frees it.
struct ScratchFile : sqlite3_file {
  ScratchPage* pages;
  int64_t page_count;
  int64_t size;
  bool compresses;

  void load(int64_t index, char* into) const {
    const ScratchPage page = index < page_count ? pages[index] : ScratchPage{};
    if (page.bytes == nullptr)
      std::memset(into, 0, kScratchPage);
    else if (page.size == kScratchPage)
      std::memcpy(into, page.bytes, kScratchPage);
    else
      LZ4_decompress_safe(page.bytes, into, page.size, kScratchPage);
  }

  bool store(int64_t index, const char* from) {
    if (index >= page_count) {
      const int64_t count = index + index / 4 + 16;
      void* grown = sqlite3_realloc64(pages, static_cast<uint64_t>(count) * sizeof(ScratchPage));
      if (grown == nullptr) return false;
      pages = static_cast<ScratchPage*>(grown);
      std::fill(pages + std::exchange(page_count, count), pages + count, ScratchPage{});
    }
    char packed[kScratchPage - 1];
    const int packed_size =
        compresses ? LZ4_compress_default(from, packed, kScratchPage, sizeof packed) : 0;
    const int stored = packed_size > 0 ? packed_size : kScratchPage;
    void* bytes = sqlite3_realloc(pages[index].bytes, stored);
    if (bytes == nullptr) return false;
    std::memcpy(bytes, packed_size > 0 ? packed : from, static_cast<size_t>(stored));
    pages[index] = {static_cast<char*>(bytes), stored};
    return true;
  }
};

bool may_touch_page() {
  return Guard::current() == nullptr || Guard::current()->work(kScratchPage);
}

int read_scratch(sqlite3_file* base, void* into, int count, sqlite3_int64 at) {
  const auto& file = *static_cast<ScratchFile*>(base);
  char page[kScratchPage];
  for (int done = 0; done < count;) {
    if (!may_touch_page()) return SQLITE_IOERR_READ;
    const auto within = static_cast<int>((at + done) % kScratchPage);
    const int part = std::min(count - done, kScratchPage - within);
    file.load((at + done) / kScratchPage, page);
    std::copy_n(page + within, part, static_cast<char*>(into) + done);
    done += part;
  }
  if (at + count <= file.size) return SQLITE_OK;
  auto* bytes = static_cast<char*>(into);
  std::fill(bytes + std::max<int64_t>(file.size - at, 0), bytes + count, 0);
  return SQLITE_IOERR_SHORT_READ;
}

int write_scratch(sqlite3_file* base, const void* from, int count, sqlite3_int64 at) {
  auto& file = *static_cast<ScratchFile*>(base);
  char page[kScratchPage];
  for (int done = 0; done < count;) {
    const int64_t index = (at + done) / kScratchPage;
    const auto within = static_cast<int>((at + done) % kScratchPage);
    const int part = std::min(count - done, kScratchPage - within);
    if (part < kScratchPage) file.load(index, page);
    std::copy_n(static_cast<const char*>(from) + done, part, page + within);
    if (!may_touch_page() || !file.store(index, page)) return SQLITE_IOERR_WRITE;
    done += part;
  }
  file.size = std::max<int64_t>(file.size, at + count);
  return SQLITE_OK;
}

constexpr sqlite3_io_methods scratch_methods() {
  sqlite3_io_methods m{};
  m.iVersion = 1;
  m.xClose = [](sqlite3_file* base) {
    const auto& file = *static_cast<ScratchFile*>(base);
    for (int64_t i = 0; i < file.page_count; ++i) sqlite3_free(file.pages[i].bytes);
    sqlite3_free(file.pages);
    return SQLITE_OK;
  };
  m.xRead = read_scratch;
  m.xWrite = write_scratch;
  m.xTruncate = [](sqlite3_file* base, sqlite3_int64 size) {
    static_cast<ScratchFile*>(base)->size = size;
    return SQLITE_OK;
  };
  m.xFileSize = [](sqlite3_file* base, sqlite3_int64* size) {
    *size = static_cast<ScratchFile*>(base)->size;
    return SQLITE_OK;
  };
  m.xSync = m.xLock = m.xUnlock = [](sqlite3_file*, int) { return SQLITE_OK; };
  m.xCheckReservedLock = [](sqlite3_file*, int* is_locked) { return *is_locked = 0; };
  m.xFileControl = [](sqlite3_file*, int, void*) { return SQLITE_NOTFOUND; };
  m.xSectorSize = [](sqlite3_file*) { return kScratchPage; };
  m.xDeviceCharacteristics = [](sqlite3_file*) { return 0; };
  return m;
}
constexpr sqlite3_io_methods kScratchMethods = scratch_methods();

int open_scratch(sqlite3_vfs*, const char* name, sqlite3_file* base, int flags, int* flags_out) {
  auto& file = *static_cast<ScratchFile*>(base);
  file = {};
  if (name != nullptr) return SQLITE_CANTOPEN;
  file.pMethods = &kScratchMethods;
  // The pages of a B-tree are rewritten too often.
  file.compresses = (flags & SQLITE_OPEN_TRANSIENT_DB) == 0;
  if (flags_out != nullptr) *flags_out = flags;
  return SQLITE_OK;
}

sqlite3_vfs scratch_vfs{};

}  // namespace

bool install_scratch_vfs() {
  while (sqlite3_vfs* other = sqlite3_vfs_find(nullptr)) sqlite3_vfs_unregister(other);
  sqlite3_vfs& v = scratch_vfs;
  v.iVersion = 2;
  v.szOsFile = sizeof(ScratchFile);
  v.mxPathname = 64;
  v.zName = "scratch";
  v.xOpen = open_scratch;
  v.xDelete = [](sqlite3_vfs*, const char*, int) { return SQLITE_IOERR_DELETE; };
  v.xAccess = [](sqlite3_vfs*, const char*, int, int* exists) { return *exists = 0; };
  v.xFullPathname = [](sqlite3_vfs*, const char*, int, char*) { return SQLITE_CANTOPEN; };
  // SQLite's generator is one for the process, so random() and randomblob() do not use it.
  v.xRandomness = [](sqlite3_vfs*, int count, char* into) {
    std::fill_n(into, count, 0);
    return count;
  };
  v.xSleep = [](sqlite3_vfs*, int) { return 0; };
  v.xCurrentTimeInt64 = [](sqlite3_vfs*, sqlite3_int64* julian_ms) {
    if (Guard::current() == nullptr) return SQLITE_ERROR;
    *julian_ms = kJulianMsOf1970 + Guard::current()->started_at().ms;
    return SQLITE_OK;
  };
  return sqlite3_vfs_register(&v, 1) == SQLITE_OK;
}

}  // namespace taffrail::query
