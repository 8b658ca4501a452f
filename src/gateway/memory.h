// Charges the memory whose size a caller decides to that caller's share of the gateway's budget.
#pragma once

#include <string_view>

#include "client/memory_charge.h"
#include "gateway/caller.h"
#include "runtime/runtime.h"

namespace taffrail::gateway {

/// It is valid while the caller lives.
client::MemoryAccount* memory_of(Caller& caller);
/// For an error with the cause kMemoryLimit: 413 if the memory can never suffice, or else 503.
Refusal refusal_of_shortage(const Error& error);
/// A request with several charges asks about their sum first, so that it does not wait for its own
/// memory. Errors: 413.
Outcome<> check_fits_share(Caller& caller, size_t bytes);
/// Resizes `charge`, and waits a few seconds for memory that is in use. The wait is short because
/// requests may wait for each other. Errors, which name the setting: as refusal_of_shortage().
Outcome<> reserve_memory(Task& task, Runtime& runtime, client::MemoryCharge& charge, size_t bytes);
/// Writes text that is charged to its caller, within 30 seconds. The server would count one large
/// write against its own limit, beyond which the requests of all users wait.
Result<> send_charged(Task& task, Runtime& runtime, http::BodyWriter& out, std::string_view text);
/// Streams a large body in that way, and keeps its charge until it is sent.
http::Response with_charge(Runtime& runtime, http::Response response, client::MemoryCharge charge);
/// About the most memory that `text` takes once it is parsed as JSON.
size_t parsed_bytes(std::string_view text);

}  // namespace taffrail::gateway
