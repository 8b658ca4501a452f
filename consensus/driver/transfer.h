// The "transfer" service, which moves a leadership at an operator's request.
#pragma once

#include "consensus/driver/group.h"

namespace taffrail {

/// See RaftDriver::transfer_question().
Result<Chain> serve_transfer(Task& task, DriverState& driver, Slice body);

}  // namespace taffrail
