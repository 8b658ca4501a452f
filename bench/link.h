// A connection to a broker on this machine, with or without TLS.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <string>

#include "base/bytes.h"

struct ssl_st;

namespace taffrail::bench {

/// A connected socket with the options that all clients here use, or -1. Waits at most `timeout_s`
/// for each answer.
int dial(uint16_t port, double timeout_s = 10);

/// From now on, links to `port` use TLS, or no longer do. They accept any certificate.
void use_tls_at(uint16_t port, bool tls);

class Link {
 public:
  /// As dial(), and completes the handshake.
  explicit Link(uint16_t port, double timeout_s = 10);
  ~Link();
  Link(const Link&) = delete;
  Link& operator=(const Link&) = delete;

  bool connected() const { return fd_ >= 0; }
  int fd() const { return fd_; }
  /// As send(2) and recv(2).
  ssize_t send(ByteView bytes);
  ssize_t receive(MutableBytes into);
  /// Whether receive() has bytes of which the socket no longer knows.
  bool has_buffered() const;

 private:
  ssize_t result_of(int returned) const;
  int fd_ = -1;
  ssl_st* tls_ = nullptr;
};

/// Writes a new key with a self-signed certificate to a PEM file.
void write_certificate(const std::string& path);

struct CipherCost {
  double encrypt = 0;
  double decrypt = 0;
};
/// The CPU seconds per GB that SSL_write and SSL_read take here, in memory, with the links' suite.
CipherCost measure_cipher(const std::string& certificate_path);

}  // namespace taffrail::bench
