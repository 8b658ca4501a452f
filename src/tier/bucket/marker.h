// The object that identifies a cluster's bucket. An address does not: a store may create a missing
// bucket at the first PUT, and a name may come to lead elsewhere.
#pragma once

#include "controller/tier/archive.h"
#include "net/s3/bucket.h"

namespace taffrail::tier {

Result<> write_marker(Task& task, s3::Bucket& bucket, const ArchiveRecord& archive,
                      Instant deadline);
/// Errors: kRefused if the marker is missing, kUnavailable if it differs, and as Bucket::get().
Result<> check_marker(Task& task, s3::Bucket& bucket, const ArchiveRecord& archive,
                      Instant deadline);

}  // namespace taffrail::tier
