#include "storage/recovery/merge_data.h"

#include <algorithm>

#include "storage/log/parts.h"
#include "storage/read_damaged.h"
#include "storage/store.h"

namespace taffrail {
namespace {

// Two names are of one file if a new link to the first shows in the second.
Result<bool> is_same_file(Task& task, Disk& disk, const std::string& path, File& other,
                          const std::string& probe) {
  const uint64_t before = TRY(other.link_count(task));
  const Result<> linked = disk.link(task, path, probe);
  if (!linked && linked.error().code != Errc::kUnsupported &&
      linked.error().code != Errc::kNotFound)
    return std::unexpected(linked.error());
  if (!linked) return false;
  const uint64_t after = TRY(other.link_count(task));
  TRY(disk.remove(task, probe));
  return after > before;
}

}  // namespace

Result<> merge_data_file(Task& task, Disk& disk, Store& store, uint64_t number,
                         const std::string& directory) {
  DataFiles& data = store.data_files();
  const std::string path = directory + "/" + data_file_name(number);
  if (!TRY(disk.exists(task, path))) return data.share(task, number, directory);
  const auto there = TRY(disk.open(task, path, OpenMode::kRead));
  if (TRY(is_same_file(task, disk, data.path_of(number), *there, path + ".probe"))) return {};

  const Slice ours = TRY(data.read(task, {number, 0, UINT32_MAX}));
  const uint64_t size = TRY(there->size(task));
  std::string merged(std::max<uint64_t>(size, ours.size()), '\0');
  TRY(read_damaged(task, *there, 0, {reinterpret_cast<uint8_t*>(merged.data()), size}));
  const auto take = [&](uint64_t position, uint64_t count) {
    if (position >= ours.size()) return;
    const std::string_view bytes = as_text(ours.view()).substr(position, count);
    merged.replace(position, bytes.size(), bytes);
  };
  // Holes are filled wherever possible, since a damaged segment may name places that nobody knows.
  for (uint64_t at = 0; at < ours.size(); at += kDataPage)
    if (std::string_view(merged).substr(at, kDataPage).find_first_not_of('\0') == std::string::npos)
      take(at, kDataPage);
  // No scrub has looked at these ranges in the other file.
  std::vector<DataPlace> places;
  for (const Log* log : store.logs()) store.parts_of(*log).tail.add_places_in(number, places);
  for (const DataPlace& place : places) take(place.position, place.size);
  return replace_file(task, disk, path, as_bytes(merged));
}

}  // namespace taffrail
