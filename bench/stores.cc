#include "stores.h"

#include <fmt/core.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstring>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "net/s3/client.h"
#include "own_client.h"

namespace taffrail::bench {
namespace {

constexpr const char* kKeys = "aws_access_key_id = bench\naws_secret_access_key = bench-secret\n";

std::string header_of(const std::string& head, const std::string& name) {
  const char* line = ::strcasestr(head.c_str(), ("\n" + name + ": ").c_str());
  if (line == nullptr) return "";
  const char* value = line + name.size() + 3;
  return {value, std::strcspn(value, "\r")};
}

std::string response_of(int status, std::string_view body, const std::string& headers = "") {
  return fmt::format("HTTP/1.1 {} -\r\n{}Content-Length: {}\r\n\r\n{}", status, headers,
                     body.size(), body);
}

// With MSG_TRUNC the kernel discards the bytes without copying them.
bool receive_exactly(int socket, char* into, size_t size) {
  const int flags = MSG_WAITALL | (into == nullptr ? MSG_TRUNC : 0);
  return size == 0 || ::recv(socket, into, size, flags) == static_cast<ssize_t>(size);
}

}  // namespace

s3::Options store_options(const Setup& setup, uint16_t port) {
  const std::string file = setup.scratch + "/s3-keys";
  if (!std::filesystem::exists(file)) std::ofstream(file) << kKeys;
  std::filesystem::permissions(file, std::filesystem::perms::owner_read);
  return {.url = "s3://logs",
          .endpoint = fmt::format("http://127.0.0.1:{}", port),
          .region = "us-east-1",
          .path_style = true,
          .credentials_file = file,
          .read_file = [](Task&, const std::string&) -> Result<std::string> { return kKeys; }};
}

bool has_weed() {
  const char* path = std::getenv("PATH");
  std::istringstream directories(path == nullptr ? "" : path);
  for (std::string directory; std::getline(directories, directory, ':');)
    if (::access((directory + "/weed").c_str(), X_OK) == 0) return true;
  return false;
}

Weed::Weed(const Setup& setup) : directory_(setup.scratch + "/weed") {
  std::filesystem::create_directories(directory_);
  std::ofstream(directory_ + "/s3.json")
      << R"({"identities": [{"name": "bench", "actions": ["Admin", "Read", "Write", "List"],)"
         R"( "credentials": [{"accessKey": "bench", "secretKey": "bench-secret"}]}]})";
  std::vector<std::string> words{"weed",
                                 "-logtostderr",
                                 "server",
                                 "-master.peers=none",
                                 "-dir=" + directory_,
                                 "-ip=127.0.0.1",
                                 "-ip.bind=127.0.0.1",
                                 "-master.telemetry=false",
                                 "-master.volumeSizeLimitMB=4096",
                                 "-volume.max=100",
                                 "-s3",
                                 "-s3.config=" + directory_ + "/s3.json",
                                 "-s3.port.iceberg=0",
                                 "-s3.iam=false"};
  for (const std::string_view part : {"master", "volume", "filer", "s3"}) {
    words.push_back(fmt::format("-{}.port={}", part, part == "s3" ? port_ : free_port()));
    const uint16_t grpc = free_port();
    words.push_back(fmt::format("-{}.port.grpc={}", part, grpc));
    // No option places these.
    sockets_.push_back(fmt::format("/tmp/seaweedfs-{}-grpc-{}.sock", part, grpc));
  }
  for (const char* part : {"filer", "s3"})
    words.push_back(fmt::format("-{0}.localSocket={1}/{0}.sock", part, directory_));
  child_.emplace(words, directory_ + "/log.txt", /*pinned=*/false);
  const double started = now();
  // The first PUT creates the bucket. The Kafka client only lends its runtime.
  with_cluster({port_}, {}, [&](Task& task, client::Cluster& unused) {
    Runtime& runtime = unused.runtime();
    const auto bucket = or_die(s3::make_client(runtime, store_options(setup, port_)));
    or_die(bucket->checksum(task, runtime.now() + 90_s));
  });
  sleep_until(started + 17);  // Until then its master waits for further volume servers.
}

Weed::~Weed() {
  child_.reset();
  for (const std::string& socket : sockets_) ::unlink(socket.c_str());
  remove_tree(directory_);
}

Sink::Sink(std::string checksum) : checksum_(std::move(checksum)) {
  listener_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const sockaddr_in at{AF_INET, htons(port_), {htonl(INADDR_LOOPBACK)}, {}};
  if (::bind(listener_, reinterpret_cast<const sockaddr*>(&at), sizeof(at)) != 0 ||
      ::listen(listener_, 128) != 0)
    die("the store cannot listen");
  acceptor_ = std::thread([this] {
    std::vector<std::jthread> connections;
    for (int socket = 0; (socket = ::accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC)) >= 0;)
      connections.emplace_back([this, socket] {
        serve(socket);
        ::close(socket);
      });
  });
}

Sink::~Sink() {
  ::shutdown(listener_, SHUT_RDWR);
  acceptor_.join();
  ::close(listener_);
}

void Sink::serve(int socket) {
  for (;;) {
    std::string head(4096, '\0');
    if (::recv(socket, head.data(), head.size(), MSG_PEEK) <= 0) return;
    const size_t end = head.find("\r\n\r\n");
    // A client writes its head at once, and would repeat the request otherwise.
    if (end == head.npos || !receive_exactly(socket, nullptr, end + 4)) return;
    head.resize(end);
    const size_t size = std::strtoul(header_of(head, "content-length").c_str(), nullptr, 10);
    std::string tail(head.contains("/backups/") ? size : std::min<size_t>(size, 64 << 10), '\0');
    if (!receive_exactly(socket, nullptr, size - tail.size()) ||
        !receive_exactly(socket, tail.data(), tail.size()))
      return;
    received_bytes_ += size;
    const std::string response = respond(head, {size, std::move(tail), header_of(head, checksum_)});
    if (::send(socket, response.data(), response.size(), MSG_NOSIGNAL) != std::ssize(response))
      return;
  }
}

std::string Sink::respond(const std::string& head, Object body) {
  std::string method, path;
  std::istringstream(head) >> method >> path;
  if (path.contains('?'))
    return response_of(200,
                       "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>");
  const std::lock_guard lock(mutex_);
  const auto found = objects_.find(path);
  if (method == "PUT" && found != objects_.end() && !found->second.checksum.empty() &&
      found->second.checksum != body.checksum)
    return response_of(400, "<Error><Code>BadDigest</Code></Error>");
  if (method == "PUT") objects_[path] = std::move(body);
  if (method == "DELETE") objects_.erase(path);
  if (method != "GET") return response_of(200, "");
  if (found == objects_.end()) return response_of(404, "<Error><Code>NoSuchKey</Code></Error>");
  const auto& [size, tail, checksum] = found->second;
  const std::string range = header_of(head, "range").substr(std::strlen("bytes="));
  const size_t number = std::stoul(range.substr(range.find('-') + 1));
  const size_t first = range[0] == '-' ? size - std::min(number, size) : std::stoul(range);
  const size_t end = range[0] == '-' ? size : std::min(number + 1, size);
  if (size - first > tail.size()) die("a broker has read bytes that the store has discarded");
  return response_of(206, std::string_view(tail).substr(tail.size() - (size - first), end - first),
                     fmt::format("Content-Range: bytes {}-{}/{}\r\n", first, end - 1, size));
}

}  // namespace taffrail::bench
