// Taffrail's own requests, about mirrors and about the bucket. Each has a table with one row for
// each action, which alone decides who may send the action, where it runs, and what is audited. An
// action without a row is refused.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "api/context.h"
#include "runtime/remote.h"

namespace taffrail {

class Access;

/// The clients that may send an action. The rights are those on the cluster.
enum class Sender : uint8_t {
  kAnyone,
  kDescribe,
  kDescribeAndConfigs,
  kAlter,
  kSuperUser,
  kBroker,  ///< No client may.
};

/// Where an action runs. A request from another broker always stays on the node that receives it.
enum class RunsOn : uint8_t {
  kAskedNode,        ///< On shard 0.
  kEveryShard,       ///< On all shards of the asked node at once.
  kAskedReplica,     ///< On the shard of the request's one partition.
  kPartitionLeader,  ///< The same, at that partition's leader if one is known.
  kMetadataLeader,   ///< On its shard 0, after a majority has confirmed that it leads.
};

struct PrivateRefusal {
  protocol::ErrorCode error;
  std::string message;
};

/// How the audit log and the refusal name what only a super user may do.
struct SuperUserAction {
  std::string_view name;
  std::string_view refusal;
};

/// Returns nothing if the client may send what needs `sender`. A missing right is audited.
std::optional<PrivateRefusal> refuse_sender(const Access& access, Sender sender,
                                            const SuperUserAction& what);
/// The error of a handler as a reply carries it. Clients repeat the request unless the code is
/// INVALID_REQUEST, RESOURCE_NOT_FOUND or UNSUPPORTED_VERSION.
PrivateRefusal refusal_for(const Error& error);

/// As handlers::await_current_image(), if this node leads the metadata before and after.
/// Errors: also kNotLeader.
Result<> confirm_metadata_leadership(Task& task, BrokerContext& broker, Instant deadline);

/// Calls a service of another node. Errors: kUnavailable, which names the node and the reason.
Result<Slice> call_node(Task& task, BrokerContext& broker, BrokerId node, const char* service,
                        const std::string& body, Instant deadline);

/// Runs `body` in a fiber of shard `to`, which ends before the shard's services stop. A shard that
/// is stopping does not answer.
template <class R>
Question<R> start_on_shard(BrokerContext& from, ShardId to, const char* fiber,
                           std::function<R(Task&, BrokerContext&)> body) {
  Question<R> question(from.runtime());
  from.post(to, [fiber, body = std::move(body), answer = question.answer()](BrokerContext& shard) {
    shard.run(fiber, [body, answer, &shard](Task& task) {
      R made = body(task, shard);
      answer.give(shard.runtime(), std::move(made));
    });
  });
  return question;
}

/// The table of one request, and the dispatcher that reads it. `Request` has the fields `action`,
/// `timeout_ms` and `partitions`, and `Reply` begins with an error code and a message.
template <class Request, class Reply>
struct PrivateRequests {
  struct Action {
    Request::Action action;
    const char* name;
    Sender sender;
    RunsOn place;
    /// Returns the line for the audit log, which is empty if nothing changes. It may be null.
    std::string (*audit)(const ClusterImage&, const Request&);
    Result<Reply> (*handler)(Task&, BrokerContext&, const Request&, Instant deadline);
  };

  const char* peer_service;
  const char* fiber;
  std::span<const Action> actions;
  std::string (*encode_request)(const Request&);
  Result<Request> (*decode_request)(ByteView);
  std::string (*encode_reply)(const Reply&);
  Result<Reply> (*decode_reply)(ByteView);
  void (*join)(Reply& all, Reply of_one_shard);

  /// Null if the action has no row.
  const Action* find(Request::Action action) const {
    const auto row = std::ranges::find(actions, action, &Action::action);
    return row == actions.end() ? nullptr : &*row;
  }

  /// Takes the request to its place. The caller has checked the rights. Errors are in the reply.
  Reply serve(Task& task, BrokerContext& broker, const Request& request) const {
    const Action* row = find(request.action);
    BrokerId node = kNoBroker;
    if (row != nullptr && row->place == RunsOn::kMetadataLeader)
      node = broker.controller().leader();
    if (row != nullptr && row->place == RunsOn::kPartitionLeader && !request.partitions.empty())
      if (const Leadership* known = broker.leaders().find(request.partitions.front().key))
        node = known->leader;
    return ask(task, broker, node == kNoBroker ? broker.id() : node, request);
  }

  /// Runs the request on `node`, which may be this one. Errors are in the reply.
  Reply ask(Task& task, BrokerContext& broker, BrokerId node, const Request& request) const {
    if (node == broker.id()) return serve_on_shards(task, broker, request);
    const Instant deadline = broker.runtime().now() + time_of(request) + hop_of(request) * 2;
    const Result<Slice> answer =
        call_node(task, broker, node, peer_service, encode_request(request), deadline);
    return reply_of(answer ? decode_reply(*answer) : std::unexpected(answer.error()));
  }

  /// Answers a call of `peer_service`, on shard 0. Errors: as `decode_request`.
  Result<Slice> serve_peer(Task& task, BrokerContext& broker, ByteView body) const {
    const Request request = TRY(decode_request(body));
    return Slice(as_bytes(encode_reply(serve_on_shards(task, broker, request))));
  }

 private:
  static Duration time_of(const Request& request) {
    return Duration::from_ms(std::clamp(request.timeout_ms, 1, 30'000));
  }
  /// An answer that is made at the request's deadline has this long for each hop.
  static Duration hop_of(const Request& request) {
    return Duration::from_ms(std::clamp(request.timeout_ms / 8, 1, 250));
  }
  static Reply reply_of(Result<Reply> result) {
    if (result) return *std::move(result);
    PrivateRefusal refusal = refusal_for(result.error());
    return {refusal.error, std::move(refusal.message)};
  }

  Reply serve_on_shards(Task& task, BrokerContext& broker, const Request& request) const {
    Runtime& runtime = broker.runtime();
    const Action* row = find(request.action);
    if (row == nullptr) return reply_of(fail(Errc::kInvalid, "the action is unknown"));
    std::vector<ShardId> shards{ShardId(0)};
    if (row->place == RunsOn::kAskedReplica || row->place == RunsOn::kPartitionLeader) {
      if (request.partitions.size() != 1 || request.partitions.front().key.partition < 0)
        return reply_of(fail(Errc::kInvalid, "the request must name one partition"));
      shards = {shard_of(request.partitions.front().key, runtime.shape())};
    } else if (row->place == RunsOn::kEveryShard) {
      for (uint32_t i = 1; i < runtime.shard_count(); ++i) shards.emplace_back(i);
    }
    const Instant deadline = runtime.now() + time_of(request);
    const auto run = [row, deadline, shared = std::make_shared<const Request>(request)](
                         Task& there, BrokerContext& shard) -> Result<Reply> {
      if (row->place == RunsOn::kMetadataLeader)
        TRY(confirm_metadata_leadership(there, shard, deadline));
      return row->handler(there, shard, *shared, deadline);
    };
    std::vector<Question<Reply>> questions;
    questions.reserve(shards.size());
    for (const ShardId shard : shards)
      questions.push_back(start_on_shard<Reply>(
          broker, shard, fiber,
          [run](Task& t, BrokerContext& at) { return reply_of(run(t, at)); }));
    Reply all;
    for (Question<Reply>& question : questions) {
      Reply one = reply_of(question.wait(task, deadline + hop_of(request)));
      if (one.error != protocol::ErrorCode::kNone || questions.size() == 1) return one;
      join(all, std::move(one));
    }
    return all;
  }
};

}  // namespace taffrail
