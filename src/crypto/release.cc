#include "crypto/release.h"

#include <openssl/crypto.h>

namespace taffrail::crypto {

std::string library_release() {
  return std::string("OpenSSL ") + OpenSSL_version(OPENSSL_VERSION_STRING);
}

}  // namespace taffrail::crypto
