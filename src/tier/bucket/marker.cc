#include "tier/bucket/marker.h"

namespace taffrail::tier {
namespace {

Slice marker_bytes(const ArchiveRecord& archive) {
  return Slice(fmt::format("taffrail archive 1 {}\n", archive.name));
}

}  // namespace

Result<> write_marker(Task& task, s3::Bucket& bucket, const ArchiveRecord& archive,
                      Instant deadline) {
  return bucket.put(task, archive.name + "/marker", marker_bytes(archive), deadline);
}

Result<> check_marker(Task& task, s3::Bucket& bucket, const ArchiveRecord& archive,
                      Instant deadline) {
  const std::string key = archive.name + "/marker";
  Result<s3::Part> read = bucket.get(task, key, 0, 1_KiB, deadline);
  if (!read && read.error().code == Errc::kNotFound)
    return fail(Errc::kRefused,
                fmt::format("the bucket has no object {}, so it is not this cluster's bucket, or "
                            "it has lost objects. `taffrail tier claim` accepts a bucket that has "
                            "the newest backup, and `taffrail tier leave` gives the backups up",
                            key));
  if (TRY(read).bytes == marker_bytes(archive)) return {};
  return fail(
      Errc::kUnavailable,
      fmt::format("the object {} is damaged; delete it, and run `taffrail tier claim`", key));
}

}  // namespace taffrail::tier
