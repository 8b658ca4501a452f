// What a gateway needs for single sign-on.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "security/config.h"

namespace taffrail::crypto {
class TlsContext;
}

namespace taffrail::gateway {

struct SsoOptions {
  struct Keys {
    std::string client_secret = {};                           ///< Empty for a public client.
    std::shared_ptr<const crypto::TlsContext> tls = nullptr;  ///< For https addresses.
  };
  security::SsoConfig config = {};
  /// What the files of `config` hold now. It is called for each request to the provider.
  std::function<Keys()> keys = nullptr;
};

}  // namespace taffrail::gateway
