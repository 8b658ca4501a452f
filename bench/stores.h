// The S3 servers of the tier workloads. Both listen on loopback, and have the bucket "logs".
#pragma once

#include <atomic>
#include <map>
#include <mutex>
#include <optional>
#include <thread>

#include "net/s3/options.h"
#include "target.h"

namespace taffrail::bench {

/// Also writes the file of credentials.
s3::Options store_options(const Setup& setup, uint16_t port);

/// Whether SeaweedFS's program is on the PATH.
bool has_weed();

class Weed {
 public:
  /// Returns once it stores objects.
  explicit Weed(const Setup& setup);
  ~Weed();
  uint16_t port() const { return port_; }
  double cpu() const { return cpu_of(child_->pid()); }

 private:
  std::string directory_;
  uint16_t port_ = free_port();
  std::vector<std::string> sockets_;
  std::optional<Child> child_;
};

/// A store that costs almost no CPU, as one on other machines would. It keeps backups and the last
/// 64 KiB of other objects, lists nothing, and checks no signature. It refuses a second PUT of a
/// key with another `checksum` header, so brokers choose that checksum.
class Sink {
 public:
  explicit Sink(std::string checksum = "x-amz-checksum-crc32c");
  /// Its clients must have ended.
  ~Sink();
  uint16_t port() const { return port_; }
  uint64_t received_bytes() const { return received_bytes_; }

 private:
  struct Object {
    size_t size = 0;
    std::string tail;
    std::string checksum;
  };
  void serve(int socket);
  std::string respond(const std::string& head, Object body);

  const std::string checksum_;
  const uint16_t port_ = free_port();
  int listener_ = -1;
  std::atomic<uint64_t> received_bytes_ = 0;
  std::mutex mutex_;
  std::map<std::string, Object> objects_;
  std::thread acceptor_;
};

}  // namespace taffrail::bench
