// A bucket that is reached over HTTP, by PUT, ranged GET, ListObjectsV2 and DELETE.
#pragma once

#include <memory>
#include <string>

#include "net/s3/bucket.h"
#include "net/s3/options.h"

namespace taffrail::s3 {

class Client : public Bucket {
 public:
  /// The checksum that the store enforces: "CRC-32C" or "MD5". The first call, or the first put(),
  /// tries right and wrong checksums on an object "probe-RANDOM". Errors: as put().
  virtual Result<std::string> checksum(Task& task, Instant deadline) = 0;
  /// As put(), for bytes that their reader authenticates. It spares the costly checksum MD5.
  virtual Result<> put_sealed(Task& task, const std::string& key, Slice bytes,
                              Instant deadline) = 0;
  /// Closes the connections that have not been used for a while. The client has no fiber.
  virtual void close_idle() = 0;
  /// Why requests fail; empty once one has succeeded.
  virtual const std::string& trouble() const = 0;
  virtual uint64_t failed_requests() const = 0;
};

/// It connects on demand. Errors: as locate().
Result<std::shared_ptr<Client>> make_client(Runtime& runtime, Options options);

}  // namespace taffrail::s3
