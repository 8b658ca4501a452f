// The members of TlsContext, for tls_context.cc and tls_session.cc.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "crypto/library.h"
#include "crypto/tls_context.h"

struct ssl_ctx_st;
struct bio_method_st;

namespace taffrail::crypto {

class TlsContext {
 public:
  struct Secret {
    std::string id;
    std::string key;
  };

  explicit TlsContext(std::shared_ptr<Library> its_library);
  ~TlsContext();
  TlsContext(const TlsContext&) = delete;
  TlsContext& operator=(const TlsContext&) = delete;

  const std::shared_ptr<Library> library;
  ssl_ctx_st* const ssl;
  bio_method_st* const buffers;
  bool verify_host = false;
  std::vector<Secret> secrets;
};

/// The functions by which OpenSSL reads and writes the buffers of a TlsSession.
bio_method_st* make_buffer_method();

}  // namespace taffrail::crypto
