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
using Call = handlers::ApiCall;

const NoteKind kNoteDispatch("api.dispatch");
const NoteKind kNoteErrorResponse("api.error");

/// Idle clients send these all the time. A fetch has a note of its own when it returns records.
bool is_poll(protocol::ApiKey key) {
  using enum protocol::ApiKey;
  return key == kFetch || key == kShareFetch || key == kHeartbeat ||
         key == kConsumerGroupHeartbeat || key == kStreamsGroupHeartbeat;
}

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

MemoryBudget::Space memory_for(const Call& call, const Answer& answer,
                               const protocol::Pause& pause) {
  return MemoryBudget::for_metadata(answer.size_bytes(call.version, pause),
                                    call.connection->reader);
}

/// A request whose response needs a reservation (AnswerSize::kAsHeldHere).
struct LargeCall {
  Call call;
  Slice body;
  AnyAnswer answer;  ///< Null while it waits for memory.
  MemoryBudget::Space wanted = {};
  MemoryBudget::Reservation reserved = {};
};

class Dispatcher final : public RequestHandler {
 public:
  explicit Dispatcher(BrokerContext& broker) : broker_(broker), runtime_(broker.runtime()) {}
  Begun begin(Task& task, ConnectionInfo& connection, Slice frame) override;
  // An earlier fetch may still return records. If the next response then says that the log ends
  // before them, librdkafka takes that for a truncation, and drops all that it has prefetched.
  bool waits_for_earlier(ByteView frame) const override {
    const protocol::ApiKey key{ByteReader(frame).i16()};
    return key == protocol::ApiKey::kOffsetForLeaderEpoch || key == protocol::ApiKey::kListOffsets;
  }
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
  Begun run(Task& task, Call& call, const Slice& body, ByteCount frame_bytes);
  Result<AnyAnswer> handle(Task& task, const Call& call, const Slice& body,
                           protocol::ItemCount& items);
  Answer* wait_within_memory(Task& task, LargeCall& large);
  AnswerBytes finish(Task& task, const Call& call, bool has_work, const auto& wait);
  void charge(Task& task, const Call& call, Duration worked, Answer* answer);
  Result<AnswerBytes> encode(const Call& call, const Answer& answer, const protocol::Pause& pause);
  AnswerBytes encode_late(Task& task, const Call& call, const Answer& answer);

  BrokerContext& broker_;
  Runtime& runtime_;
};

Begun Dispatcher::begin(Task& task, ConnectionInfo& connection, Slice frame) {
  if (std::optional<Begun> taken = screen_request(task, broker_, connection, frame))
    return *std::move(taken);
  const ByteCount frame_bytes = frame.size();
  protocol::RequestHeaderView header;
  const Result<const protocol::ApiInfo*> decoded = protocol::take_request_header(frame, header);
  if (!decoded)
    return Begun::close(fmt::format("invalid request header: {}", decoded.error().text()));
  const protocol::ApiInfo& info = **decoded;
  const int16_t version = header.request_api_version;
  const int32_t correlation_id = header.correlation_id;
  if (const std::string_view id = header.client_id.value_or(""); id != connection.client_id)
    connection.client_id = id;
  const ServedApi* api = handlers::find_served(info.key);
  const bool in_range =
      version >= info.defined.min && version <= std::min(info.defined.max, info.advertised.max);
  if (info.key == protocol::ApiKey::kApiVersions && !in_range)
    return answer_or_close(handlers::answer_unknown_api_versions(correlation_id));
  if (api == nullptr || !in_range)
    return Begun::close(fmt::format("{} v{} is not supported", info.name, version));
  broker_.requests().add_request(info.key, frame_bytes);
  if (!is_poll(info.key))
    runtime_.note(kNoteDispatch, [&](Note& note) {
      note.says("receives {} v{} from client \"{}\" (correlation id {})", info.name, version,
                escaped(connection.client_id), correlation_id);
    });
  Call call{api, &connection, correlation_id, version, runtime_.now(), frame.size()};
  return run(task, call, frame, frame_bytes);
}

Result<AnyAnswer> Dispatcher::handle(Task& task, const Call& call, const Slice& body,
                                     protocol::ItemCount& items) {
  items = {.most = call.api->lists.items_max};
  return call.api->run(task, {broker_, *call.connection, call.version}, body, items);
}

// `wait()` returns the answer once it is made, or null if none is due.
//
// A request's usage is known once it is answered. The response is sent at once with the throttle
// time (KIP-219), and the connection is muted for that long, whether or not the client complies.
AnswerBytes Dispatcher::finish(Task& task, const Call& call, bool has_work, const auto& wait) {
  std::optional<WorkMeter> meter;
  if (call.worked && has_work) meter.emplace(runtime_, task);
  Answer* answer = wait();
  if (call.worked) {
    const Duration worked = *call.worked + (meter ? meter->worked() : Duration{});
    meter.reset();
    if (task.cancelled()) return {};
    charge(task, call, worked, answer);
  }
  if (answer == nullptr) return {};
  return encode_late(task, call, *answer);
}

Begun Dispatcher::run(Task& task, Call& call, const Slice& body, ByteCount frame_bytes) {
  const ServedApi& api = *call.api;
  std::optional<WorkMeter> meter;
  if (!broker_.controller().image().settings().quotas.empty()) meter.emplace(runtime_, task);
  protocol::ItemCount items;
  Result<AnyAnswer> decided = handle(task, call, body, items);
  Begun begun;
  if (!decided) {
    begun.close_because =
        decided.error().code == Errc::kRefused
            ? decided.error().message
            : fmt::format("{} v{} could not be decoded: {}", protocol::api_of(api.key).name,
                          call.version, decided.error().text());
    return begun;
  }
  AnyAnswer& answer = *decided;
  // The answer to a long request is encoded in turns of its own.
  bool waits =
      answer->is_pending() || (answer->is_made() && items.seen > handlers::Pace::kStepsPerTurn);
  const bool is_large = api.answer == handlers::AnswerSize::kAsHeldHere;
  MemoryBudget::Space wanted = {};
  if (is_large && !waits && answer->is_made()) {
    wanted = memory_for(call, *answer, nullptr);
    // If it fits, it counts with its connection from now on.
    waits = wanted.most > MemoryBudget::kFree && !broker_.memory().try_reserve(wanted);
    if (waits) answer.reset();
  }
  if (meter) call.worked = meter->worked();

  if (is_large && waits) {
    begun.finish =
        [this, large = LargeCall{call, body, std::move(answer), wanted}](Task& finisher) mutable {
          return finish(finisher, large.call, /*has_work=*/true,
                        [&] { return wait_within_memory(finisher, large); });
        };
  } else if (waits || meter) {
    answer->call = call;
    // Two pointers fit into the function, which then allocates nothing.
    begun.finish = [this, kept = std::move(answer)](Task& finisher) {
      return finish(finisher, kept->call, kept->is_pending(),
                    [&] { return kept->wait(finisher) ? kept.get() : nullptr; });
    };
  } else {
    if (answer->is_made()) begun = answer_or_close(encode(call, *answer, nullptr));
    return begun;
  }
  begun.in_turn = api.in_turn && !meter;
  begun.holds = memory_held(api, frame_bytes, items.seen);
  begun.parks = api.waits != handlers::Waits::kForWork;
  return begun;
}

// Ten thousand clients may ask and never read. A response that gets no memory is dropped, and
// rebuilt when there is some.
Answer* Dispatcher::wait_within_memory(Task& task, LargeCall& large) {
  auto& [call, body, answer, wanted, reserved] = large;
  MemoryBudget& memory = broker_.memory();
  if (answer) {
    if (!answer->wait(task)) return nullptr;
    wanted = memory_for(call, *answer, pause_of(task));
    if (wanted.most <= MemoryBudget::kFree) return answer.get();
    if (auto now = memory.try_reserve(wanted)) {
      reserved = *std::move(now);
      return answer.get();
    }
    answer.reset();
  }
  Result<MemoryBudget::Reservation> later =
      memory.reserve(task, wanted, runtime_.now() + MemoryBudget::kWaitMax);
  protocol::ItemCount items;
  if (later) answer = handle(task, call, body, items).value_or(nullptr);
  if (!answer) {
    call.connection->close_because = fmt::format(
        "no memory became available for a response of {} bytes (limits.memory_bytes)", wanted.most);
    return nullptr;
  }
  reserved = *std::move(later);
  return answer->wait(task) ? answer.get() : nullptr;
}

/// `answer`: null if none is due.
void Dispatcher::charge(Task& task, const Call& call, Duration worked, Answer* answer) {
  int32_t* reported_ms = answer == nullptr ? nullptr : answer->throttle_time_ms();
  Duration throttle;
  if (reported_ms != nullptr) throttle = Duration::from_ms(*reported_ms);  // The handler's own.
  const auto use = [&](QuotaKind kind, int64_t amount) {
    const auto limit = find_quota(broker_.controller().image().settings(), kind, *call.connection);
    if (limit) throttle = std::max(throttle, take_quota(task, broker_, *limit, {amount}).throttle);
  };
  if (const auto kind = call.api->quota) use(*kind, static_cast<int64_t>(call.body_bytes));
  const Duration elsewhere = std::exchange(call.connection->worked_elsewhere, Duration{});
  use(QuotaKind::kRequest, (worked + elsewhere).ns);
  // Throttle times are whole milliseconds.
  if (throttle.ms() <= 0) return;
  Instant& muted_until = call.connection->muted_until;
  muted_until = std::max(muted_until, runtime_.now() + throttle);
  if (reported_ms != nullptr)
    *reported_ms = static_cast<int32_t>(std::min<int64_t>(throttle.ms(), INT32_MAX));
}

Result<AnswerBytes> Dispatcher::encode(const Call& call, const Answer& answer,
                                       const protocol::Pause& pause) {
  Result<AnswerBytes> bytes = answer.encode(call.correlation_id, call.version, pause);
  if (!bytes) return bytes;
  RequestMeter& meter = broker_.requests();
  RequestMeter::Errors errors;
  answer.count_errors(errors);
  for (const auto& [code, count] : errors) meter.errors(call.api->key)[code] += count;
  if (!errors.empty())
    runtime_.note(kNoteErrorResponse, [&](Note& note) {
      note.says("answers {} v{} of client \"{}\" (correlation id {}) with",
                protocol::api_of(call.api->key).name, call.version,
                escaped(call.connection->client_id), call.correlation_id);
      for (const auto& [code, count] : errors)
        note.text += fmt::format(" {}", protocol::error_name(code));
    });
  meter.add_answer(call.api->key, bytes->size(), runtime_.now() - call.began);
  return bytes;
}

AnswerBytes Dispatcher::encode_late(Task& task, const Call& call, const Answer& answer) {
  // A client chooses how long its fetch waits, so the fetch could outlast the client's login.
  if (call.api->waits == handlers::Waits::kAsAsked) {
    if (const std::string why = why_login_lapsed(broker_, *call.connection); !why.empty()) {
      call.connection->close_because = "the session has ended during a fetch: " + why;
      return {};
    }
  }
  Result<AnswerBytes> encoded = encode(call, answer, pause_of(task));
  if (encoded) return *std::move(encoded);
  call.connection->close_because = why_unanswered(encoded.error());
  return {};
}

}  // namespace

void Answer::edit_with(Task& task, Edit&& edit) {
  edit_ = std::move(edit);
  apply_edit(task);
}

bool Answer::wait(Task& task) {
  if (is_pending()) {
    stage_ = make(task) ? Stage::kMade : Stage::kNotDue;
    apply_edit(task);
  }
  return is_made();
}

void Answer::apply_edit(Task& task) {
  if (!edit_ || !is_made()) return;
  Pace pace(task);
  edit_(pace, response());
}

std::unique_ptr<RequestHandler> make_request_handler(BrokerContext& context) {
  return std::make_unique<Dispatcher>(context);
}

}  // namespace taffrail
