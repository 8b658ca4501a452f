// How every kind of coordinator is asked. A request is a method that takes a Callback as its last
// argument and does not wait. Handlers wait for the answer with api/routing/coordinators.h.
#pragma once

#include <cstdint>
#include <functional>

namespace taffrail::coordinator {

/// Receives the answer to a request, once the records that the answer depends on are committed or
/// the leadership has ended. It is called exactly once, on the coordinator's shard, and possibly
/// before the request's method returns. It must not append.
template <class Answer>
using Callback = std::function<void(Answer)>;

/// Identifies a request while it waits for its answer.
using Token = uint64_t;

}  // namespace taffrail::coordinator
