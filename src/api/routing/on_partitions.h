// Requests whose partitions live on several shards: split by shard, answered there by the very same
// handler, and joined again in the order of the request.
//
//   connection's shard          other shards
//     split ----- message ----->  handler, in the order of the connection's requests
//     own piece                   the rest in a fiber there
//     join <----- its answer ---
//
// Bytes travel as they are: a slice is counted across shards, and a produced batch is written to
// only by the shard of its partition.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <type_traits>
#include <vector>

#include "api/common.h"
#include "api/routing/other_shard.h"
#include "base/check.h"

namespace taffrail::handlers {

// Where messages keep their topics and partitions, by Kafka's names of the fields.

auto& topics_of(auto& message) {
  if constexpr (requires { message.topic_data; })
    return message.topic_data;
  else if constexpr (requires { message.responses; })
    return message.responses;
  else
    return message.topics;
}

auto& partitions_of(auto& topic) {
  if constexpr (requires { topic.partition_data; })
    return topic.partition_data;
  else if constexpr (requires { topic.partition_responses; })
    return topic.partition_responses;
  else if constexpr (requires { topic.partition_indexes; })
    return topic.partition_indexes;
  else
    return topic.partitions;
}

int32_t index_of(const auto& partition) {
  if constexpr (requires { partition.index; })
    return partition.index;
  else if constexpr (requires { partition.partition; })
    return partition.partition;
  else if constexpr (requires { partition.partition_index; })
    return partition.partition_index;
  else
    return partition;
}

auto& name_of(auto& topic) {
  if constexpr (requires { topic.name; })
    return topic.name;
  else if constexpr (requires { topic.topic_name; })
    return topic.topic_name;
  else
    return topic.topic;
}

/// A topic of an answer, but for its partitions.
template <class Topic>
Topic head_of(const auto& asked) {
  Topic topic;
  name_of(topic) = name_of(asked);
  if constexpr (requires { topic.topic_id = asked.topic_id; }) topic.topic_id = asked.topic_id;
  return topic;
}

/// Null if the topic does not exist.
const TopicRecord* record_of_topic(BrokerContext& broker, const auto& topic) {
  TopicId id;
  if constexpr (requires { topic.topic_id; }) id = topic.topic_id;
  return resolve_topic(broker, name_of(topic), id, !id.is_zero());
}

/// The shard that answers for a partition. Unknown partitions are answered locally, since any shard
/// gives the same error.
inline ShardId shard_of_partition(BrokerContext& broker, const TopicRecord* record,
                                  int32_t partition) {
  if (!has_partition(record, partition)) return broker.runtime().shard();
  return shard_of({record->id, partition}, broker.runtime().shape());
}

/// The shard that holds all partitions of a message; nothing if they are on several.
std::optional<ShardId> only_shard_of(BrokerContext& broker, const auto& message) {
  if (broker.runtime().shard_count() == 1) return ShardId(0);
  std::optional<ShardId> found;
  for (const auto& topic : topics_of(message)) {
    const TopicRecord* record = record_of_topic(broker, topic);
    for (const auto& partition : partitions_of(topic)) {
      const ShardId shard = shard_of_partition(broker, record, index_of(partition));
      if (found && *found != shard) return std::nullopt;
      found = shard;
    }
  }
  return found.value_or(broker.runtime().shard());
}

/// What a message may want besides being split.
template <class Message>
struct Splitting {
  /// Fits a piece to how many there are.
  void (*fit)(Message& piece, size_t pieces) = nullptr;
  /// The first answer nudges the others: together they have enough.
  bool first_is_enough = false;
};

/// Where a partition of a piece stood in the request.
struct Place {
  size_t topic = 0;
  size_t partition = 0;
};
template <class Message>
struct Piece {
  Message message;
  std::vector<Place> places;
  std::optional<size_t> last_topic;
};

template <class Message>
std::map<ShardId, Piece<Message>> split(BrokerContext& broker, Message& message,
                                        typename Message::Response& skeleton) {
  using Topic = std::remove_cvref_t<decltype(topics_of(skeleton)[0])>;
  auto topics = std::move(topics_of(message));
  topics_of(message).clear();
  std::map<ShardId, Piece<Message>> pieces;
  const size_t shards = broker.runtime().shard_count();
  topics_of(skeleton).reserve(topics.size());
  for (size_t t = 0; t < topics.size(); ++t) {
    auto partitions = std::move(partitions_of(topics[t]));
    partitions_of(topics[t]).clear();
    topics_of(skeleton).push_back(head_of<Topic>(topics[t]));
    partitions_of(topics_of(skeleton).back()).resize(partitions.size());
    const TopicRecord* record = record_of_topic(broker, topics[t]);
    const size_t even_share = (partitions.size() + shards - 1) / shards;
    for (size_t p = 0; p < partitions.size(); ++p) {
      const ShardId shard = shard_of_partition(broker, record, index_of(partitions[p]));
      auto [it, fresh] = pieces.try_emplace(shard);
      Piece<Message>& piece = it->second;
      if (fresh) {
        piece.message = message;
        piece.places.reserve(even_share);
      }
      if (piece.last_topic != t) {
        topics_of(piece.message).push_back(topics[t]);
        partitions_of(topics_of(piece.message).back()).reserve(even_share);
      }
      piece.last_topic = t;
      partitions_of(topics_of(piece.message).back()).push_back(std::move(partitions[p]));
      piece.places.push_back({t, p});
    }
  }
  return pieces;
}

template <class Response>
void join(Response&& piece, const std::vector<Place>& places, Response& whole) {
  size_t next = 0;
  for (auto& topic : topics_of(piece))
    for (auto& partition : partitions_of(topic)) {
      CHECK(next < places.size(), "a handler answers only the partitions that it was given");
      const Place& place = places[next++];
      partitions_of(topics_of(whole)[place.topic])[place.partition] = std::move(partition);
    }
  if constexpr (requires { whole.throttle_time_ms; })
    whole.throttle_time_ms = std::max(whole.throttle_time_ms, piece.throttle_time_ms);
  if constexpr (requires { whole.node_endpoints; })
    for (auto& node : piece.node_endpoints) {
      const auto same = [&](const auto& other) { return other.node_id == node.node_id; };
      if (std::none_of(whole.node_endpoints.begin(), whole.node_endpoints.end(), same))
        whole.node_endpoints.push_back(std::move(node));
    }
}

/// What a shard made of its piece.
template <class Response>
struct ShardAnswer {
  std::optional<Response> response;  ///< None: none is due.
  std::string close_because;
  Duration worked = {};  ///< Where quotas are counted.
};

/// All pieces of one request. Lives on the connection's shard for as long as the request does:
/// answers that arrive later are dropped.
template <class Message>
class Pieces {
 public:
  using Response = typename Message::Response;

  Pieces(const Request& request, Message& message, Handler<Message> handler,
         const Splitting<Message>& how);
  /// The answer as it goes to the client; nothing if none is due.
  std::optional<Response> wait(Task& task, ConnectionInfo& connection);
  /// Why the connection is to be closed before anybody waits; empty: it is not.
  const std::string& refused() const { return refused_; }

 private:
  struct Away {
    ShardId shard;
    JobId job;
    std::vector<Place> places;
    std::optional<ShardAnswer<Response>> answer;
  };
  void send(const Request& request, ShardId shard, Message&& message, std::vector<Place> places,
            Handler<Message> handler);
  void answer_here(const Request& request, Message&& message, Handler<Message> handler);
  void arrive(size_t which, ShardAnswer<Response>&& answer);
  void nudge_all();
  void cancel_all();
  std::optional<Response> join_all(ConnectionInfo& connection);

  BrokerContext& broker_;
  Response whole_;
  std::string refused_;
  std::vector<Away> away_;
  size_t missing_ = 0;
  const bool first_is_enough_;
  bool nudged_ = false;
  WaitQueue arrived_;
  Nudge own_nudge_;
  std::vector<Place> own_places_;
  typename Outcome<Response>::Later own_later_;
  std::optional<ShardAnswer<Response>> own_;
  Anchor<Pieces> anchor_{*this};
};

template <class Message>
Pieces<Message>::Pieces(const Request& request, Message& message, Handler<Message> handler,
                        const Splitting<Message>& how)
    : broker_(request.broker), first_is_enough_(how.first_is_enough) {
  std::map<ShardId, Piece<Message>> by_shard = split(broker_, message, whole_);
  if (how.fit != nullptr)
    for (auto& [shard, piece] : by_shard) how.fit(piece.message, by_shard.size());
  const ShardId here = broker_.runtime().shard();
  for (auto& [shard, piece] : by_shard)
    if (shard != here)
      send(request, shard, std::move(piece.message), std::move(piece.places), handler);
  if (const auto own = by_shard.find(here); own != by_shard.end()) {
    own_places_ = std::move(own->second.places);
    answer_here(request, std::move(own->second.message), handler);
  }
}

template <class Message>
void Pieces<Message>::send(const Request& request, ShardId shard, Message&& message,
                           std::vector<Place> places, Handler<Message> handler) {
  const ShardId here = broker_.runtime().shard();
  const JobId id = broker_.jobs().next_id();
  const size_t which = away_.size();
  away_.push_back({shard, id, std::move(places), {}});
  ++missing_;
  using Call = ShardCallOf<Message>;
  const auto reply = [to = anchor_.from(here), which](Runtime& there, ShardCallPtr call) {
    to.post(there, [which, call = std::move(call)](Pieces& pieces) {
      pieces.arrive(which, {Call::take_response(call.get()), call->close_because, call->worked});
    });
  };
  ask_other_shard(request, shard, id, Call::make(std::move(message), handler), reply);
}

template <class Message>
void Pieces<Message>::answer_here(const Request& request, Message&& message,
                                  Handler<Message> handler) {
  Request mine = request;
  mine.nudge = &own_nudge_;
  Outcome<Response> outcome = handler(mine, std::move(message));
  refused_ = std::move(outcome.close_because);
  if (auto& later = outcome.finish) {
    own_later_ = std::move(later);
    return;
  }
  own_.emplace();
  if (outcome.now) own_->response = std::move(*outcome.now);
}

template <class Message>
void Pieces<Message>::arrive(size_t which, ShardAnswer<Response>&& answer) {
  if (away_[which].answer) return;
  away_[which].answer.emplace(std::move(answer));
  CHECK(missing_ > 0, "every piece that was sent is counted");
  --missing_;
  nudge_all();
  arrived_.notify_all();
}

template <class Message>
void Pieces<Message>::nudge_all() {
  if (!first_is_enough_ || std::exchange(nudged_, true)) return;
  own_nudge_.give();
  for (const Away& piece : away_)
    if (!piece.answer)
      broker_.post(piece.shard, [id = piece.job](BrokerContext& there) { there.jobs().nudge(id); });
}

template <class Message>
void Pieces<Message>::cancel_all() {
  for (const Away& piece : away_)
    if (!piece.answer)
      broker_.post(piece.shard,
                   [id = piece.job](BrokerContext& there) { there.jobs().cancel(id); });
}

template <class Message>
std::optional<typename Message::Response> Pieces<Message>::wait(Task& task,
                                                                ConnectionInfo& connection) {
  if (own_later_) {
    own_ = ShardAnswer<Response>{own_later_(task), {}, {}};
    own_later_ = nullptr;
  }
  if (own_) nudge_all();
  while (missing_ > 0) {
    if (arrived_.wait(task)) continue;
    cancel_all();
    return std::nullopt;
  }
  return join_all(connection);
}

template <class Message>
std::optional<typename Message::Response> Pieces<Message>::join_all(ConnectionInfo& connection) {
  CHECK(missing_ == 0, "pieces are joined when all have arrived");
  std::string close_because;
  bool due = true;
  const auto take = [&](ShardAnswer<Response>& answer, const std::vector<Place>& places) {
    if (close_because.empty()) close_because = answer.close_because;
    connection.worked_elsewhere = connection.worked_elsewhere + answer.worked;
    if (!answer.response)
      due = false;
    else
      join(std::move(*answer.response), places, whole_);
  };
  if (own_) take(*own_, own_places_);
  for (Away& piece : away_) take(*piece.answer, piece.places);
  if (!close_because.empty()) connection.close_because = close_because;
  if (!due) return std::nullopt;
  return std::move(whole_);
}

/// Answers each partition on its shard, as `how` says.
template <class Message>
Outcome<typename Message::Response> in_pieces(const Request& request, Message&& message,
                                              Handler<Message> handler,
                                              const Splitting<Message>& how) {
  using Response = typename Message::Response;
  BrokerContext& broker = request.broker;
  if (only_shard_of(broker, message) == broker.runtime().shard())
    return handler(request, std::move(message));

  auto pieces = std::make_unique<Pieces<Message>>(request, message, handler, how);
  if (!pieces->refused().empty()) return Outcome<Response>::close(pieces->refused());
  return Outcome<Response>::later([pieces = std::move(pieces), &connection = request.connection](
                                      Task& task) { return pieces->wait(task, connection); });
}

/// Answers each partition on its shard.
template <class Message>
Outcome<typename Message::Response> on_partitions(const Request& request, Message message,
                                                  Handler<Message> handler) {
  return in_pieces(request, std::move(message), handler, {});
}

}  // namespace taffrail::handlers
