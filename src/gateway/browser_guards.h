// A page of another site must not be able to use the gateway through a visitor's browser, which may
// hold a login or be able to reach a gateway that needs none.
#pragma once

#include <span>
#include <string>

#include "net/http/message.h"
#include "registry/refusal.h"

namespace taffrail::gateway {

/// `hosts` is GatewayOptions::hosts. Errors: 400 for an invalid Host; 403 for a name that is not
/// listed, a foreign Origin, or a request that the browser marks as coming from another site.
/// `is_page` says that the response is the same for everyone. A link on another site may open it.
registry::Outcome<> check_site(const http::Request& request, std::span<const std::string> hosts,
                               bool is_page);

}  // namespace taffrail::gateway
