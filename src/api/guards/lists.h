// What guards share: taking refused items out of a request, and putting their errors into the
// response.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "api/guard.h"
#include "api/routing/on_partitions.h"

namespace taffrail::handlers {

using security::on_cluster;
using security::Operation;

/// The answer for a group on which the client lacks `operation`; nothing if it is permitted.
template <class Out>
std::optional<Out> refused_group(Guard& guard, Operation operation, const std::string& group) {
  const auto denial = guard.check(on_group_id(operation, group));
  if (!denial) return std::nullopt;
  Out out = guard.filled<Out>(*denial);
  out.group_id = group;
  return out;
}

/// The answers to the refused items of a list.
template <class Out>
class RefusedItems {
 public:
  /// Removes each item for which `refusal(item)` returns an answer.
  RefusedItems(auto& asked, const auto& refusal) {
    size_t kept = 0;
    for (size_t i = 0; i < asked.size(); ++i) {
      if (std::optional<Out> out = refusal(asked[i])) {
        answers_.push_back(*std::move(out));
        places_.push_back(i);
      } else if (kept++ != i) {
        asked[kept - 1] = std::move(asked[i]);
      }
    }
    while (asked.size() > kept) asked.pop_back();
  }

  bool empty() const { return answers_.empty(); }
  /// Inserts the answers at their places in the request, as far as `others` reaches.
  template <class List>
  void merge_into(List& others) {
    List all;
    all.reserve(others.size() + answers_.size());
    size_t next = 0;
    for (size_t i = 0; i < answers_.size(); ++i) {
      while (all.size() < places_[i] && next < others.size())
        all.push_back(std::move(others[next++]));
      all.push_back(std::move(answers_[i]));
    }
    while (next < others.size()) all.push_back(std::move(others[next++]));
    others = std::move(all);
  }

 private:
  std::vector<Out> answers_;
  std::vector<size_t> places_;
};

/// For a request whose items succeed or fail alone. The handler runs unless all are refused.
template <class Response, class List, class Out = typename List::value_type>
Ruling<Response> refuse_items(auto& asked, List Response::* list, const auto& refusal) {
  RefusedItems<Out> refused(asked, refusal);
  if (refused.empty()) return {};
  auto ruling = Ruling<Response>::editing(
      [list, refused = std::move(refused)](Pace&, Response& response) mutable {
        refused.merge_into(response.*list);
      });
  ruling.runs_handler = !asked.empty();
  return ruling;
}

/// Runs `change` on the response before the ruling's own edit.
template <class Response, class Change>
Ruling<Response> with_filter(Ruling<Response> ruling, Change change) {
  ruling.edit = [change = std::move(change), then = std::move(ruling.edit)](
                    Pace& pace, void* response) mutable {
    change(pace, *static_cast<Response*>(response));
    if (then) then(pace, response);
  };
  return ruling;
}

/// The answer for a topic, with the denial in each partition that was asked for.
template <class Out>
Out refused_topic(Guard& guard, const auto& asked, const Denial& denial) {
  Out topic = head_of<Out>(asked);
  partitions_of(topic).reserve(partitions_of(asked).size());
  for (const auto& partition : partitions_of(asked)) {
    auto& out = partitions_of(topic).emplace_back();
    if constexpr (requires { out.index; })
      out.index = index_of(partition);
    else if constexpr (requires { out.partition; })
      out.partition = index_of(partition);
    else
      out.partition_index = index_of(partition);
    guard.fill(out, denial);
  }
  return topic;
}

/// For a request that lists topics with their partitions. `check(topic)` may return a Denial.
template <class Response, class List, class Out = typename List::value_type>
Ruling<Response> refuse_topics(Guard& guard, auto& asked, List Response::* list,
                               const auto& check) {
  return refuse_items(asked, list, [&](const auto& topic) -> std::optional<Out> {
    const std::optional<Denial> denial = check(topic);
    if (!denial) return std::nullopt;
    return refused_topic<Out>(guard, topic, *denial);
  });
}

}  // namespace taffrail::handlers
