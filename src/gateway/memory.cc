#include "gateway/memory.h"

#include <algorithm>

#include "client/metadata.h"
#include "json/json.h"

namespace taffrail::gateway {

client::MemoryAccount* memory_of(Caller& caller) { return caller.cluster().memory(); }

Outcome<> reserve_memory(Task& task, Runtime& runtime, client::MemoryCharge& charge, size_t bytes) {
  constexpr Duration kMemoryWait = 5_s;
  const Result<> done = charge.resize(task, bytes, runtime.now() + kMemoryWait);
  if (done) return {};
  return refuse(done.error().code == Errc::kTooLarge ? 413 : 503, done.error().message);
}

size_t parsed_bytes(std::string_view text) {
  constexpr size_t kBytesPerValue = 80;
  // Each value but the first follows one of these characters.
  const auto values = static_cast<size_t>(
      std::ranges::count_if(text, [](char c) { return c == ',' || c == '[' || c == '{'; }));
  return text.size() + std::min(values, json::Limits().values_max) * kBytesPerValue;
}

}  // namespace taffrail::gateway
