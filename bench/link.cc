#include "link.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <ctime>
#include <filesystem>
#include <fstream>
#include <set>
#include <vector>

#include "crypto/certificates.h"
#include "machine.h"

namespace taffrail::bench {
namespace {

std::set<uint16_t> tls_ports;

// Every broker gets the same suite, because the client offers no other.
SSL_CTX* client_context() {
  static SSL_CTX* const context = [] {
    std::signal(SIGPIPE, SIG_IGN);  // OpenSSL writes without MSG_NOSIGNAL.
    SSL_CTX* made = SSL_CTX_new(TLS_client_method());
    SSL_CTX_set_min_proto_version(made, TLS1_3_VERSION);
    SSL_CTX_set_ciphersuites(made, "TLS_AES_128_GCM_SHA256");
    SSL_CTX_set_mode(made, SSL_MODE_ENABLE_PARTIAL_WRITE);
    SSL_CTX_set_read_ahead(made, 1);
    SSL_CTX_set_default_read_buffer_len(made, 128 * 1024);
    return made;
  }();
  return context;
}

}  // namespace

int dial(uint16_t port, double timeout_s) {
  const int fd = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd < 0) die("no sockets left");
  const int on = 1;
  ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
  // Use CUBIC for all peers, whatever the default: BBR halves throughput over loopback.
  ::setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, "cubic", 5);
  const auto seconds = static_cast<time_t>(timeout_s);
  const timeval timeout{seconds,
                        static_cast<suseconds_t>((timeout_s - static_cast<double>(seconds)) * 1e6)};
  ::setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout));
  sockaddr_in at{};
  at.sin_family = AF_INET;
  at.sin_port = htons(port);
  at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  if (::connect(fd, reinterpret_cast<sockaddr*>(&at), sizeof(at)) == 0) return fd;
  ::close(fd);
  return -1;
}

void use_tls_at(uint16_t port, bool tls) {
  if (tls)
    tls_ports.insert(port);
  else
    tls_ports.erase(port);
}

Link::Link(uint16_t port, double timeout_s) : fd_(dial(port, timeout_s)) {
  if (fd_ < 0 || !tls_ports.contains(port)) return;
  tls_ = SSL_new(client_context());
  SSL_set_fd(tls_, fd_);
  if (SSL_connect(tls_) == 1) return;
  ::close(fd_);
  fd_ = -1;
}

Link::~Link() {
  SSL_free(tls_);
  if (fd_ >= 0) ::close(fd_);
}

ssize_t Link::result_of(int returned) const {
  if (returned > 0) return returned;
  const int error = SSL_get_error(tls_, returned);
  errno = error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE ? EAGAIN : ECONNRESET;
  return -1;
}

ssize_t Link::send(ByteView bytes) {
  if (tls_ == nullptr) return ::send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
  return result_of(SSL_write(tls_, bytes.data(), static_cast<int>(bytes.size())));
}

ssize_t Link::receive(MutableBytes into) {
  if (tls_ == nullptr) return ::recv(fd_, into.data(), into.size(), 0);
  return result_of(SSL_read(tls_, into.data(), static_cast<int>(into.size())));
}

bool Link::has_buffered() const { return tls_ != nullptr && SSL_has_pending(tls_) == 1; }

void write_certificate(const std::string& path) {
  SeededEntropy entropy(1);  // The key protects nothing.
  const int64_t now_ms = static_cast<int64_t>(std::time(nullptr)) * 1000;
  const auto pair =
      crypto::make_authority(entropy, {"bench", {"127.0.0.1"}, {now_ms}, {now_ms + 86'400'000}});
  if (!pair) die("certificate: " + pair.error().text());
  std::ofstream(path) << pair->key_pem << pair->chain_pem;
  std::filesystem::permissions(path, std::filesystem::perms::owner_all);
}

CipherCost measure_cipher(const std::string& certificate_path) {
  constexpr int kPiece = 64 * 1024;
  constexpr int kPieces = 8192;
  SSL_CTX* context = SSL_CTX_new(TLS_server_method());
  SSL_CTX_use_certificate_chain_file(context, certificate_path.c_str());
  SSL_CTX_use_PrivateKey_file(context, certificate_path.c_str(), SSL_FILETYPE_PEM);
  SSL* server = SSL_new(context);
  SSL* client = SSL_new(client_context());
  BIO* server_end = nullptr;
  BIO* client_end = nullptr;
  BIO_new_bio_pair(&server_end, 2 * kPiece, &client_end, 2 * kPiece);
  SSL_set_bio(server, server_end, server_end);
  SSL_set_bio(client, client_end, client_end);
  for (int round = 0; SSL_connect(client) + SSL_accept(server) != 2; ++round)
    if (round == 10) die("no TLS handshake in memory");
  std::vector<uint8_t> bytes(kPiece);
  CipherCost cost;
  for (int i = 0; i < kPieces; ++i) {
    const double began = now();
    if (SSL_write(server, bytes.data(), kPiece) != kPiece) die("SSL_write");
    const double written = now();
    for (int got = 0, n = 0; got < kPiece; got += n)
      if (n = SSL_read(client, bytes.data() + got, kPiece - got); n <= 0) die("SSL_read");
    cost.encrypt += written - began;
    cost.decrypt += now() - written;
  }
  SSL_free(client);
  SSL_free(server);
  SSL_CTX_free(context);
  constexpr double kGB = kPiece * 1e-9 * kPieces;
  return {cost.encrypt / kGB, cost.decrypt / kGB};
}

}  // namespace taffrail::bench
