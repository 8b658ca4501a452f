// The table of the private request about mirrors.
#pragma once

#include "api/mirrors.h"
#include "api/routing/private_requests.h"
#include "controller/mirror/messages.h"

namespace taffrail::mirror {

extern const MirrorRequests kRequests;

}  // namespace taffrail::mirror
