// A request that names very many partitions, or brings very many bytes, is handled as several
// shorter ones, and other fibers run between them. Its connection begins nothing else meanwhile, so
// the parts keep the request's place in the connection's order.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "api/routing/on_partitions.h"
#include "api/routing/pace.h"

namespace taffrail::handlers {

/// The steps that handling one partition of a request takes (see Pace).
size_t steps_of(const auto& partition) {
  constexpr size_t kBytesPerStep = 2048;
  if constexpr (requires { partition.records; })
    return 1 + partition.records.size_bytes() / kBytesPerStep;
  else
    return 1;
}

/// The answers to the parts of one request, and where their partitions belong in the whole.
template <class Response>
struct PartAnswers {
  Response whole;
  std::vector<std::pair<Outcome<Response>, std::vector<Place>>> parts;

  /// Nothing if no answer is due. Every part is finished even then.
  std::optional<Response> operator()(Task& task) {
    bool due = true;
    for (auto& [outcome, places] : parts) {
      std::optional<Response> answer =
          outcome.finish ? outcome.finish(task) : std::move(outcome.now);
      outcome.finish = nullptr;
      due = due && answer.has_value();
      if (due) join(*std::move(answer), places, whole);
      give_way(task);
    }
    if (!due) return std::nullopt;
    return std::move(whole);
  }
};

/// Calls `handle(Message&&) -> Outcome` for the whole message if it fits one turn, and else for
/// each part. The handler answers every partition, in the order of the request.
template <class Message, class Handle>
Outcome<typename Message::Response> in_parts(Task& task, Message&& message, Handle handle) {
  using Response = typename Message::Response;
  size_t steps = 0;
  for (const auto& topic : topics_of(message))
    for (const auto& partition : partitions_of(topic)) steps += steps_of(partition);
  if (steps <= Pace::kStepsPerTurn) return handle(std::move(message));

  auto topics = std::exchange(topics_of(message), {});
  PartAnswers<Response> answers;
  Piece<Message> part{message, {}, {}};
  std::string close_because;
  const auto handle_part = [&] {
    give_way(task);
    Piece<Message> full = std::exchange(part, {message, {}, {}});
    Outcome<Response> outcome = handle(std::move(full.message));
    if (close_because.empty()) close_because = outcome.close_because;
    answers.parts.emplace_back(std::move(outcome), std::move(full.places));
    steps = 0;
  };
  steps = 0;
  auto& topics_out = topics_of(answers.whole);
  topics_out.reserve(topics.size());
  for (size_t t = 0; t < topics.size(); ++t) {
    auto partitions = std::exchange(partitions_of(topics[t]), {});
    topics_out.push_back(head_of<std::remove_cvref_t<decltype(topics_out[0])>>(topics[t]));
    partitions_of(topics_out.back()).resize(partitions.size());
    for (size_t p = 0; p < partitions.size(); ++p) {
      if (steps >= Pace::kStepsPerTurn) handle_part();
      steps += steps_of(partitions[p]);
      if (part.last_topic != t) topics_of(part.message).push_back(topics[t]);
      part.last_topic = t;
      partitions_of(topics_of(part.message).back()).push_back(std::move(partitions[p]));
      part.places.push_back({t, p});
    }
  }
  handle_part();
  if (!close_because.empty()) return Outcome<Response>::close(std::move(close_because));
  return Outcome<Response>::later(std::move(answers));
}

/// As on_partitions(), for a handler that does not wait.
template <class Message>
Outcome<typename Message::Response> on_partitions_in_parts(Task& task, const Request& request,
                                                           Message message,
                                                           Handler<Message> handler) {
  return in_parts(task, std::move(message),
                  [&](Message part) { return on_partitions(request, std::move(part), handler); });
}

}  // namespace taffrail::handlers
