#include "api/dispatch.h"

#include <fmt/core.h>

#include <algorithm>

#include "api/access/connections.h"
#include "api/access/login.h"
#include "api/access/quotas.h"
#include "api/api_versions.h"
#include "api/routing/pace.h"
#include "api/share/turns.h"
#include "api/table.h"
#include "base/check.h"
#include "net/memory_budget.h"
#include "protocol/api.h"
#include "protocol/frame.h"
#include "runtime/log.h"
#include "runtime/work_meter.h"

namespace taffrail {
namespace {

using handlers::Answer;
using handlers::AnyAnswer;
using handlers::ServedApi;
using Outcome = handlers::Outcome<AnyAnswer>;

const NoteKind kNoteDispatch("api.dispatch");
const NoteKind kNoteErrorResponse("api.error");

/// Idle clients send these all the time. A fetch has a note of its own when it returns records.
bool is_poll(protocol::ApiKey key) {
  using enum protocol::ApiKey;
  return key == kFetch || key == kShareFetch || key == kHeartbeat ||
         key == kConsumerGroupHeartbeat || key == kStreamsGroupHeartbeat;
}

/// A request, but for its body. The connection outlives it.
struct Call {
  const ServedApi& api;
  ConnectionInfo& connection;
  int32_t correlation_id = 0;
  int16_t version = 0;
  Instant began;
  ByteCount size = 0;
};

/// What a request used up.
struct Use {
  int64_t request_bytes = 0;
  Duration work;
};

/// What the budget counts for a request until it is answered: its size, and what its items take
/// beyond half of what every request may take uncounted (docs/internals/bounds.md).
ByteCount memory_held(const ServedApi& api, ByteCount size, size_t items) {
  if (api.waits == handlers::Waits::kInGroup) return 0;
  const ByteCount for_items = items * api.lists.item_bytes;
  return size + for_items - std::min(for_items, 8 * size + 512_KiB);
}

// A request must neither end the broker nor leave its client waiting. Apache Kafka also closes the
// connection, for instance if a message repeats a name and is then too long for a string.
std::string why_unanswered(const Error& error) {
  return fmt::format("the response could not be encoded: {}", error.text());
}

Begun answer_or_close(Result<AnswerBytes> encoded) {
  return encoded ? Begun::now(*std::move(encoded)) : Begun::close(why_unanswered(encoded.error()));
}

protocol::Pause pause_of(Task& task) {
  return [&task] { give_way(task); };
}

class Dispatcher final : public RequestHandler {
 public:
  explicit Dispatcher(BrokerContext& broker) : broker_(broker) {}
  Begun begin(Task& task, ConnectionInfo& connection, Slice frame) override;
  Duration turn_away_for(Task& task, ConnectionInfo& connection) override {
    return broker_.connections().admit(task, connection);
  }
  void end(const ConnectionInfo& connection) override {
    broker_.connections().release(connection);
    handlers::end_share_sessions(broker_, connection);
  }
  bool is_needed(Task& task, const ConnectionInfo& connection) override {
    return handlers::holds_share_locks(task, broker_, connection);
  }

 private:
  Begun run(Task& task, const Call& call, const Slice& body);
  Result<Outcome> handle(Task& task, const Call& call, const Slice& body,
                         protocol::ItemCount& items);
  Begun run_plainly(const Call& call, Outcome outcome);
  Outcome within_memory(const Call& call, const Slice& body, Outcome made);
  Begun run_with_quotas(const Call& call, const Use& begun, Outcome outcome);
  void charge(Task& task, const Call& call, const Use& used, Answer* answer);
  Result<AnswerBytes> encode(const Call& call, const Answer& answer, const protocol::Pause& pause);
  AnswerBytes encode_late(Task& task, const Call& call, const Answer& answer);

  BrokerContext& broker_;
};

Begun Dispatcher::begin(Task& task, ConnectionInfo& connection, Slice frame) {
  if (std::optional<Begun> taken = screen_request(task, broker_, connection, frame))
    return *std::move(taken);
  Result<protocol::RequestFrame> decoded = protocol::decode_request_header(frame);
  if (!decoded)
    return Begun::close(fmt::format("invalid request header: {}", decoded.error().text()));
  const protocol::RequestFrame& request = *decoded;
  const protocol::ApiInfo& info = *request.api;
  const int16_t version = request.header.request_api_version;
  const int32_t correlation_id = request.header.correlation_id;
  connection.client_id = request.header.client_id.value_or("");
  const ServedApi* api = handlers::find_served(info.key);
  const bool in_range =
      version >= info.defined.min && version <= std::min(info.defined.max, info.advertised.max);
  if (info.key == protocol::ApiKey::kApiVersions && !in_range)
    return answer_or_close(handlers::answer_unknown_api_versions(correlation_id));
  if (api == nullptr || !in_range)
    return Begun::close(fmt::format("{} v{} is not supported", info.name, version));
  broker_.requests().add_request(info.key, frame.size());
  if (!is_poll(info.key))
    broker_.runtime().note(kNoteDispatch, [&](Note& note) {
      note.says("receives {} v{} from client \"{}\" (correlation id {})", info.name, version,
                escaped(connection.client_id), correlation_id);
    });
  return run(task,
             {*api, connection, correlation_id, version, broker_.runtime().now(), frame.size()},
             request.body);
}

Result<Outcome> Dispatcher::handle(Task& task, const Call& call, const Slice& body,
                                   protocol::ItemCount& items) {
  items = {.most = call.api.lists.items_max};
  return call.api.run(task, {broker_, call.connection, call.version}, body, items);
}

Begun Dispatcher::run(Task& task, const Call& call, const Slice& body) {
  const bool counted = !broker_.controller().image().settings().quotas.empty();
  std::optional<WorkMeter> meter;
  if (counted) meter.emplace(broker_.runtime(), task);
  protocol::ItemCount items;
  Result<Outcome> decided = handle(task, call, body, items);
  if (!decided)
    return Begun::close(fmt::format("{} v{} could not be decoded: {}",
                                    protocol::api_of(call.api.key).name, call.version,
                                    decided.error().text()));
  Outcome outcome = *std::move(decided);
  CHECK(!outcome.now || !outcome.finish, "a request is answered once");
  if (!outcome.close_because.empty()) return Begun::close(std::move(outcome.close_because));
  // The answer to a long request is encoded in turns of its own.
  if (outcome.now && items.seen > handlers::Pace::kStepsPerTurn)
    outcome =
        Outcome::later([made = std::move(outcome.now)](Task&) mutable { return std::move(made); });
  if (call.api.answer == handlers::AnswerSize::kAsHeldHere)
    outcome = within_memory(call, body, std::move(outcome));
  Begun begun = counted
                    ? run_with_quotas(call, {static_cast<int64_t>(body.size()), meter->worked()},
                                      std::move(outcome))
                    : run_plainly(call, std::move(outcome));
  if (!begun.finish) return begun;
  begun.holds = memory_held(call.api, call.size, items.seen);
  begun.parks = call.api.waits != handlers::Waits::kForWork;
  return begun;
}

Begun Dispatcher::run_plainly(const Call& call, Outcome outcome) {
  if (outcome.now) return answer_or_close(encode(call, **outcome.now, nullptr));
  if (!outcome.finish) return Begun::nothing();
  Begun begun = Begun::later([this, call, finish = std::move(outcome.finish)](Task& task) mutable {
    const std::optional<AnyAnswer> made = finish(task);
    return made ? encode_late(task, call, **made) : AnswerBytes{};
  });
  begun.in_turn = call.api.in_turn;
  return begun;
}

std::optional<AnyAnswer> wait_for(Task& task, Outcome& outcome) {
  if (auto& later = outcome.finish) return later(task);
  if (outcome.now) return std::move(*outcome.now);
  return std::nullopt;
}

// Ten thousand clients may ask and never read. A response that gets no memory is dropped, and
// rebuilt when there is some.
Outcome Dispatcher::within_memory(const Call& call, const Slice& body, Outcome made) {
  const auto memory_for = [call](const Answer& answer, const protocol::Pause& pause) {
    return MemoryBudget::for_metadata(answer.size_bytes(call.version, pause),
                                      call.connection.takes_answers);
  };
  std::optional<MemoryBudget::Space> wanted;
  if (made.now) {
    wanted = memory_for(**made.now, nullptr);
    // From now on it counts with its connection.
    if (wanted->most <= MemoryBudget::kFree || broker_.memory().try_reserve(*wanted)) return made;
    made = Outcome::none();
  }
  return Outcome::later(
      [this, call, memory_for, body, made = std::move(made), wanted,
       reserved = MemoryBudget::Reservation{}](Task& task) mutable -> std::optional<AnyAnswer> {
        MemoryBudget& memory = broker_.memory();
        if (!wanted) {
          std::optional<AnyAnswer> answer = wait_for(task, made);
          if (!answer) return answer;
          wanted = memory_for(**answer, pause_of(task));
          if (wanted->most <= MemoryBudget::kFree) return answer;
          if (auto now = memory.try_reserve(*wanted)) {
            reserved = *std::move(now);
            return answer;
          }
        }
        Result<MemoryBudget::Reservation> later =
            memory.reserve(task, *wanted, broker_.runtime().now() + MemoryBudget::kWaitMax);
        Result<Outcome> again = std::unexpected(Error{});
        protocol::ItemCount items;
        if (later) again = handle(task, call, body, items);
        if (!again) {
          call.connection.close_because = fmt::format(
              "no memory became available for a response of {} bytes (limits.memory_bytes)",
              wanted->most);
          return std::nullopt;
        }
        reserved = *std::move(later);
        return wait_for(task, *again);
      });
}

// A request's usage is known once it is answered. The response is sent at once with the throttle
// time (KIP-219), and the connection is muted for that long, whether or not the client complies.
Begun Dispatcher::run_with_quotas(const Call& call, const Use& begun, Outcome outcome) {
  return Begun::later([this, call, begun, outcome = std::move(outcome)](Task& task) mutable {
    std::optional<AnyAnswer> answer;
    Use used = begun;
    if (outcome.now) answer = std::move(*outcome.now);
    if (auto& later = outcome.finish) {
      WorkMeter meter(broker_.runtime(), task);
      answer = later(task);
      used.work = used.work + meter.worked();
    }
    if (task.cancelled()) return AnswerBytes{};
    charge(task, call, used, answer ? answer->get() : nullptr);
    return answer ? encode_late(task, call, **answer) : AnswerBytes{};
  });
}

/// `answer`: null if none is due.
void Dispatcher::charge(Task& task, const Call& call, const Use& used, Answer* answer) {
  int32_t* reported_ms = answer == nullptr ? nullptr : answer->throttle_time_ms();
  Duration throttle;
  if (reported_ms != nullptr) throttle = Duration::from_ms(*reported_ms);  // The handler's own.
  const auto use = [&](QuotaKind kind, int64_t amount) {
    const auto limit = find_quota(broker_.controller().image().settings(), kind, call.connection);
    if (limit) throttle = std::max(throttle, take_quota(task, broker_, *limit, {amount}).throttle);
  };
  if (call.api.quota == QuotaKind::kProduce) use(QuotaKind::kProduce, used.request_bytes);
  if (call.api.quota == QuotaKind::kFetch && answer != nullptr)
    use(QuotaKind::kFetch, static_cast<int64_t>(answer->size_bytes(call.version, pause_of(task))));
  const Duration elsewhere = std::exchange(call.connection.worked_elsewhere, Duration{});
  use(QuotaKind::kRequest, (used.work + elsewhere).ns);
  // Throttle times are whole milliseconds.
  if (throttle.ms() <= 0) return;
  Instant& muted_until = call.connection.muted_until;
  muted_until = std::max(muted_until, broker_.runtime().now() + throttle);
  if (reported_ms != nullptr)
    *reported_ms = static_cast<int32_t>(std::min<int64_t>(throttle.ms(), INT32_MAX));
}

Result<AnswerBytes> Dispatcher::encode(const Call& call, const Answer& answer,
                                       const protocol::Pause& pause) {
  AnswerBytes bytes = TRY(answer.encode(call.correlation_id, call.version, pause));
  RequestMeter& meter = broker_.requests();
  RequestMeter::Errors errors;
  answer.count_errors(errors);
  for (const auto& [code, count] : errors) meter.errors(call.api.key)[code] += count;
  if (!errors.empty())
    broker_.runtime().note(kNoteErrorResponse, [&](Note& note) {
      note.says("answers {} v{} of client \"{}\" (correlation id {}) with",
                protocol::api_of(call.api.key).name, call.version,
                escaped(call.connection.client_id), call.correlation_id);
      for (const auto& [code, count] : errors)
        note.text += fmt::format(" {}", protocol::error_name(code));
    });
  meter.add_answer(call.api.key, bytes.size(), broker_.runtime().now() - call.began);
  return bytes;
}

AnswerBytes Dispatcher::encode_late(Task& task, const Call& call, const Answer& answer) {
  // A client chooses how long its fetch waits, so the fetch could outlast the client's login.
  if (call.api.waits == handlers::Waits::kAsAsked) {
    if (const std::string why = why_login_lapsed(broker_, call.connection); !why.empty()) {
      call.connection.close_because = "the session has ended during a fetch: " + why;
      return {};
    }
  }
  Result<AnswerBytes> encoded = encode(call, answer, pause_of(task));
  if (encoded) return *std::move(encoded);
  call.connection.close_because = why_unanswered(encoded.error());
  return {};
}

}  // namespace

std::unique_ptr<RequestHandler> make_request_handler(BrokerContext& context) {
  return std::make_unique<Dispatcher>(context);
}

}  // namespace taffrail
