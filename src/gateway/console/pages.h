// The console's files, which are embedded in the program. They hold nothing of the cluster, so they
// need no login.
#pragma once

#include "net/http/message.h"

namespace taffrail::gateway::console {

/// Whether the path is under /console, or is "/" and a browser navigates to it.
bool asks_for_page(const http::Request& request);

/// Returns a file of /console/static/, a redirect to /console/, or for every other path the page
/// whose script shows the view of that path.
http::Response serve_page(const http::Request& request);

}  // namespace taffrail::gateway::console
