// The release of the cryptographic library that this process has loaded.
#pragma once

#include <string>

namespace taffrail::crypto {

/// "OpenSSL 3.0.19". The call does not initialise the library.
std::string library_release();

}  // namespace taffrail::crypto
