// The typed part of a row of table.cc: it decodes a request, guards it, and runs its handler.
#pragma once

#include <string_view>
#include <utility>

#include "api/guard.h"
#include "api/table.h"

namespace taffrail::handlers {

template <class Response>
class AnswerOf final : public Answer {
 public:
  /// Keeps the Outcome that `handle()` returns, without moving it.
  explicit AnswerOf(const auto& handle) : outcome_(handle()) {
    CHECK(!outcome_.now || !outcome_.finish, "a request is answered once");
    stage_ = outcome_.now ? Stage::kMade : outcome_.finish ? Stage::kPending : Stage::kNotDue;
  }
  const std::string& close_because() const { return outcome_.close_because; }

  Result<AnswerBytes> encode(int32_t correlation_id, int16_t version,
                             const protocol::Pause& pause) const override {
    return protocol::encode_answer(correlation_id, *outcome_.now, version, pause);
  }
  ByteCount size_bytes(int16_t version, const protocol::Pause& pause) const override {
    return protocol::answer_size(*outcome_.now, version, pause).value_or(0);
  }
  int32_t* throttle_time_ms() override {
    if constexpr (requires { outcome_.now->throttle_time_ms; })
      return &outcome_.now->throttle_time_ms;
    else
      return nullptr;
  }
  void count_errors(RequestMeter::Errors& into) const override {
    CountErrors{into}.add(*outcome_.now);
  }

 private:
  bool make(Task& task) override {
    // The response is built in the place of the empty optional, which saves a move. If a simulated
    // crash unwinds the fiber, that place must hold an empty optional again.
    struct Vacancy {
      std::optional<Response>* place;
      ~Vacancy() {
        if (place != nullptr) new (place) std::optional<Response>();
      }
    } vacancy{&outcome_.now};
    new (vacancy.place) std::optional<Response>(outcome_.finish(task));
    vacancy.place = nullptr;
    return outcome_.now.has_value();
  }
  void* response() override { return &*outcome_.now; }

  Outcome<Response> outcome_;
};

/// ServedApi::run for one type of message. `handle(Message&)` returns the handler's Outcome.
template <class Message>
Result<AnyAnswer> serve(Task& task, const Request& request, const Slice& body,
                        protocol::ItemCount& items,
                        Ruling<typename Message::Response> (*guard)(Guard&, Message&),
                        const auto& handle) {
  using Response = typename Message::Response;
  Message message;
  TRY(protocol::decode_request(body, request.version, items, message));
  // Decoding so many items was a turn's work.
  if (items.seen > 10 * Pace::kStepsPerTurn) give_way(task);
  AnyRuling ruling;
  if (Access(request.broker, request.connection, "").is_on()) {
    constexpr std::string_view kName = Message::kApi.name;
    Guard checks(task, request, kName.substr(0, kName.rfind("Request")));
    ruling = guard(checks, message);
  }
  // make_unique would compile one more unique_ptr for each API.
  auto* typed = new AnswerOf<Response>(
      [&] { return ruling.runs_handler ? handle(message) : Outcome<Response>(Response{}); });
  AnyAnswer answer(typed);
  const std::string& why =
      ruling.close_because.empty() ? typed->close_because() : ruling.close_because;
  if (!why.empty()) return fail(Errc::kRefused, why.c_str());
  if (ruling.edit) answer->edit_with(task, std::move(ruling.edit));
  return answer;
}

// Every record passes through these two, so they are compiled together with their handlers.
Serve serve_produce;
Serve serve_fetch;

}  // namespace taffrail::handlers
