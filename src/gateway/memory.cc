#include "gateway/memory.h"

#include <algorithm>

#include "client/metadata.h"
#include "gateway/records/brokers.h"
#include "json/json.h"

namespace taffrail::gateway {
namespace {

/// With a piece on each of its connections, a user stays below the limit of the server.
constexpr size_t kChargedPieceBytes = 96_KiB;

}  // namespace

client::MemoryAccount* memory_of(Caller& caller) { return caller.cluster().memory(); }

Refusal refusal_of_shortage(const Error& error) {
  return {error.code == Errc::kBusy ? 503 : 413, error.message};
}

Outcome<> check_fits_share(Caller& caller, size_t bytes) {
  return as_outcome(client::check_fits_alone(memory_of(caller), bytes), refusal_of_shortage);
}

Outcome<> reserve_memory(Task& task, Runtime& runtime, client::MemoryCharge& charge, size_t bytes) {
  constexpr Duration kMemoryWait = 5_s;
  return as_outcome(charge.resize(task, bytes, runtime.now() + kMemoryWait), refusal_of_shortage);
}

Result<> send_charged(Task& task, Runtime& runtime, http::BodyWriter& out, std::string_view text) {
  const Instant deadline = runtime.now() + 30_s;
  for (size_t at = 0; at < text.size(); at += kChargedPieceBytes) {
    if (runtime.now() > deadline) return fail(Errc::kTimedOut, "the client reads too slowly");
    TRY(out.write(task, text.substr(at, kChargedPieceBytes)));
  }
  return {};
}

http::Response with_charge(Runtime& runtime, http::Response response, client::MemoryCharge charge) {
  if (response.body.size() <= kChargedPieceBytes) return response;
  response.stream = [&runtime, text = std::exchange(response.body, {}),
                     held = std::make_shared<client::MemoryCharge>(std::move(charge))](
                        Task& task, http::BodyWriter& out) {
    return send_charged(task, runtime, out, text);
  };
  return response;
}

size_t parsed_bytes(std::string_view text) {
  constexpr size_t kBytesPerValue = 80;
  // Each value but the first follows one of these characters.
  const auto values = static_cast<size_t>(
      std::ranges::count_if(text, [](char c) { return c == ',' || c == '[' || c == '{'; }));
  return text.size() + std::min(values, json::Limits().values_max) * kBytesPerValue;
}

}  // namespace taffrail::gateway
