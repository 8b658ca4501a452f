// The requests that this broker serves: a row for each, in table.cc. Dispatch reads the rows;
// ApiVersions and the manual list them.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>

#include "api/access/quotas.h"
#include "api/handler.h"
#include "api/request_meter.h"
#include "api/routing/pace.h"
#include "protocol/api_key.h"
#include "protocol/limits.h"

namespace taffrail::handlers {

struct ServedApi;

/// A request, but for its body. The connection outlives it.
struct ApiCall {
  const ServedApi* api = nullptr;
  ConnectionInfo* connection = nullptr;
  int32_t correlation_id = 0;
  int16_t version = 0;
  Instant began;
  ByteCount body_bytes = 0;
  /// The work until the handler returned. It is measured only while a quota is set.
  std::optional<Duration> worked = {};
};

/// A handler's Outcome, whose message only its row knows. It is all that a waiting request keeps.
class Answer {
 public:
  using Edit = std::move_only_function<void(Pace&, void* response)>;

  virtual ~Answer() = default;
  bool is_pending() const { return stage_ == Stage::kPending; }
  bool is_made() const { return stage_ == Stage::kMade; }
  /// Applies a guard's change to the response, as soon as that is made.
  void edit_with(Task& task, Edit&& edit);
  /// Runs the work that the handler has left, if any. Returns is_made(); false means that no
  /// response is due. The captures of that work, such as reserved memory, live as long as this.
  bool wait(Task& task);

  // The next four require is_made().

  /// With length and header, ready to be sent. Errors: as protocol::encode.
  virtual Result<AnswerBytes> encode(int32_t correlation_id, int16_t version,
                                     const protocol::Pause& pause) const = 0;
  virtual ByteCount size_bytes(int16_t version, const protocol::Pause& pause) const = 0;
  /// Null for a message that has no such field.
  virtual int32_t* throttle_time_ms() = 0;
  virtual void count_errors(RequestMeter::Errors& into) const = 0;

  ApiCall call;  ///< Set by the dispatcher.

 protected:
  enum class Stage : uint8_t { kNotDue, kPending, kMade };
  Stage stage_ = Stage::kNotDue;

 private:
  virtual bool make(Task& task) = 0;
  virtual void* response() = 0;
  void apply_edit(Task& task);

  Edit edit_;
};
using AnyAnswer = std::unique_ptr<Answer>;

enum class AnswerSize : uint8_t {
  kAsAsked,  ///< In proportion to the request, or bounded by the handler.
  /// A few bytes may ask for all there is. The handler changes nothing: where there is no memory
  /// for its answer yet, it is asked again.
  kAsHeldHere,
};

/// How long the lists of a request may be (protocol::ItemCount), and what they cost.
struct Lists {
  size_t items_max;
  /// The memory that the handler takes for an item at most. As far as the request's size does not
  /// account for it, it is counted in the shard's budget.
  ByteCount item_bytes;
};
/// No client has a reason to send long lists.
inline constexpr Lists kShortLists{1000, 512};
/// Partitions, topics or groups, each of which is looked up and answered.
inline constexpr Lists kLongLists{120'000, 512};
/// The same, where each item becomes part of a command or a record.
inline constexpr Lists kLongChanges{120'000, 1536};

enum class Waits : uint8_t {
  kForWork,  ///< For disks and brokers, if at all.
  kAsAsked,  ///< For as long as the request says. See Begun::parks.
  /// For the other members of a group, which has taken over all that the request held.
  kInGroup,
};

/// Decodes and guards a request, takes it to the shards that it is for, and runs the handler there.
/// Other fibers may run during a long request. Errors: as protocol::decode_request; kRefused with
/// the reason for which the guard or the handler closes the connection.
using Serve = Result<AnyAnswer>(Task& task, const Request& request, const Slice& body,
                                protocol::ItemCount& items);

struct ServedApi {
  protocol::ApiKey key;
  Serve* run;
  Lists lists = kShortLists;
  AnswerSize answer = AnswerSize::kAsAsked;
  /// The quota charged for the request's bytes. Time is always charged, and handlers charge the
  /// records that they return.
  std::optional<QuotaKind> quota = {};
  bool in_turn = false;  ///< See Begun::in_turn.
  Waits waits = Waits::kForWork;
};

std::span<const ServedApi> served_apis();
/// Null for one that is not served.
const ServedApi* find_served(protocol::ApiKey key);

}  // namespace taffrail::handlers
