// A client's request about mirrors (controller/mirror/messages.h). Its rights depend on its
// contents, so they are checked here and not by a guard.
#pragma once

#include <string>

#include "api/handler.h"

namespace taffrail::handlers {

/// Takes and returns the data of kMirrorTag. A refusal is an error in the reply.
std::string serve_mirror_request(Task& task, const Request& request, ByteView bytes);

}  // namespace taffrail::handlers
