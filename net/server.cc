#include "net/server.h"

#include <fmt/core.h>

#include <algorithm>
#include <deque>
#include <iterator>
#include <map>
#include <optional>

#include "base/check.h"
#include "base/plant.h"
#include "net/frame_buffer.h"

namespace taffrail {

namespace {

// The most bytes in one write, unless a single answer is larger: a peer has idle_max for each.
constexpr size_t kWriteMax = 4_MiB;
constexpr Duration kAcceptPause = 100_ms;
constexpr uint32_t kReadsPerTurn = 8;
// A request with this much buffered is large. It is read in steps of this size, since other fibers
// wait for each.
constexpr size_t kLowPriorityRead = 128_KiB;
constexpr size_t kLowPriorityWrite = 512_KiB;
constexpr size_t kKnownAfter = 8;          // Answers that a connection has taken.
constexpr ByteCount kFiberBytes = 12_KiB;  // Two or three pages of its stack.
// More than the kernel buffers: a peer that accepted this much is reading.
constexpr size_t kProven = 16_MiB;
// A connection is never closed for a parked request that holds no more than its fiber does.
constexpr ByteCount kParkedFree = kFiberBytes;

// One request that was begun, in its place among the others of its connection.
struct Slot {
  size_t request_size = 0;
  std::move_only_function<AnswerBytes(Task&)> finish;
  Slot* next_in_turn = nullptr;             // The same fiber finishes it next.
  Instant parked_since = Instant::never();  // See Begun::parks.
  bool done = false;
  AnswerBytes answer;
  size_t answer_size = 0;
};

// One client. Fibers: a reader for as long as the connection lives, which also ends it; one for
// each `finish`, or for all that go in turn; a writer for as long as there is something to write. A
// quiet connection holds one stack and no buffer.
class ServerConnection final : public MemoryBudget::Holder {
 public:
  ServerConnection(Runtime& runtime, RequestHandler& handler, const ServerOptions& options,
                   MovingConnection arrived, std::string name);

  // The reader, start to end. Afterwards no fiber of this connection lives.
  void run(Task& task);

  Instant waits_since() const override;
  void break_off(std::string why) override;

 private:
  std::string serve(Task& task, std::optional<LowPriority>& first_request);
  Result<> begin(Task& task, Slice frame, std::string& close_because);
  Result<size_t> read_more(Task& task);
  Result<> await_unmuted(Task& task);
  Result<> await_space(Task& task, size_t frame_size);
  void await_answers_sent(Task& task);
  void finish_from(Task& task, Slot* slot);
  void complete(Slot& slot, AnswerBytes answer);
  void start_writer();
  void write_answers(Task& task);
  AnswerBytes take_ready(size_t& size);
  Result<> send(Task& task, const AnswerBytes& answers);
  bool wants_to_move() const;
  void fail_writing(const Error& error);
  void account();
  Instant parked_since() const;
  bool is_known() const { return moves_ > 0 || answers_taken_ >= kKnownAfter; }
  void stand_back(Task& task, std::optional<LowPriority>& low_priority);

  Runtime& runtime_;
  RequestHandler& handler_;
  const ServerOptions& options_;
  std::unique_ptr<Connection> socket_;
  ConnectionInfo info_;
  std::string name_;  // "net/PLAINTEXT/17".
  FrameBuffer in_;
  uint32_t moves_;
  uint64_t streak_ = 0;  // The last so many requests were all for info_.works_on.
  bool moving_ = false;
  uint32_t reads_ = 0;
  std::deque<Slot> slots_;        // Begun and not yet taken by the writer, oldest first.
  Slot* last_in_turn_ = nullptr;  // Null: no fiber is finishing requests in turn.
  size_t in_flight_ = 0;          // Begun and not yet answered: slots_, and what the writer holds.
  ByteCount in_flight_bytes_ = 0;
  ByteCount answers_bytes_ = 0;  // The share of in_flight_bytes_ in responses.
  ByteCount answered_ = 0;       // Bytes that writes took.
  size_t answers_taken_ = 0;
  bool writing_ = false;
  bool broken_ = false;  // Writing failed: nothing more is sent.
  bool waits_for_memory_ = false;
  std::string broken_because_;  // Empty: the peer's own doing, not worth a line.
  Instant active_{};            // When the last whole request came or answer went.
  Instant write_began_{};
  WaitQueue sent_;  // Something left the connection, or cannot.
  Scope scope_;
};

ServerConnection::ServerConnection(Runtime& runtime, RequestHandler& handler,
                                   const ServerOptions& options, MovingConnection arrived,
                                   std::string name)
    : runtime_(runtime),
      handler_(handler),
      options_(options),
      socket_(std::move(arrived.socket)),
      info_(std::move(arrived.info)),
      name_(std::move(name)),
      in_(std::move(arrived.received)),
      moves_(arrived.moves),
      active_(runtime.now()) {}

void ServerConnection::run(Task& task) {
  // Set up and tear down at low priority, so that a connection storm does not delay known clients.
  std::optional<LowPriority> low_priority(task);
  const Duration turned_away = moves_ > 0 ? Duration{} : handler_.turn_away_for(task, info_);
  std::string why;
  if (turned_away > Duration{}) {
    runtime_.log().debug("net", "{}: closing the connection of {} after {} ms", info_.listener,
                         info_.peer.text(), turned_away.ms());
    (void)runtime_.sleep_for(task, turned_away);
  } else {
    why = serve(task, low_priority);
  }
  if (broken_ && !broken_because_.empty()) why = broken_because_;
  // One line for each connection that we ended; a peer that left, or our own stop, is not news.
  if (!why.empty() && !task.cancelled()) {
    runtime_.log().warn("net", "{}: closed the connection of {} (client \"{}\"): {}",
                        info_.listener, info_.peer.text(), escaped(info_.client_id), why);
  }
  if (!moving_) socket_->close();
  scope_.cancel();
  scope_.join(task);
  if (options_.memory != nullptr) options_.memory->leave(*this);
  if (!moving_ || broken_ || task.cancelled()) return;
  socket_->detach();
  if (PLANT("N32 a connection that moves leaves behind what it had received"))
    in_ = FrameBuffer(options_.frame_size_max);
  const ShardId to = *info_.works_on;
  options_.move(
      to, {std::move(socket_), std::move(info_), std::move(in_), runtime_.shard(), moves_ + 1});
}

// An older request in flight may be a long poll, and a move would wait for its end.
bool ServerConnection::wants_to_move() const {
  return options_.move && !info_.stays && streak_ >= in_flight_ &&
         streak_ >= uint64_t{options_.move_after} << std::min(moves_, 32u);
}

// Charges this connection's memory to the budget. A small partial request and the first waiting
// fiber are free; further fibers count.
void ServerConnection::account() {
  if (options_.memory == nullptr) return;
  const ByteCount fibers = in_flight_ > 1 ? (in_flight_ - 1) * kFiberBytes : 0;
  options_.memory->hold(
      *this, in_flight_bytes_ + fibers + (in_.pending() > MemoryBudget::kFree ? in_.capacity() : 0),
      answers_bytes_, info_.takes_answers,
      parked_since() == Instant::never() ? 0 : in_flight_bytes_ + fibers);
}

// Answers keep their order, so all that is in flight stays while the oldest request is parked.
Instant ServerConnection::parked_since() const {
  return writing_ || slots_.empty() || slots_.front().done ? Instant::never()
                                                           : slots_.front().parked_since;
}

Instant ServerConnection::waits_since() const {
  const bool bug_n63 = PLANT("N63 new requests count as progress of a stalled reader");
  // New requests are no progress: the peer has not read its answers.
  if (writing_) return bug_n63 ? active_ : write_began_;
  const bool is_sending = in_.pending() > MemoryBudget::kFree && !waits_for_memory_;
  return std::min(is_sending ? active_ : Instant::never(),
                  in_flight_bytes_ > kParkedFree ? parked_since() : Instant::never());
}

// Why the connection ends; empty if that is the peer's doing.
std::string ServerConnection::serve(Task& task, std::optional<LowPriority>& first_request) {
  for (;;) {
    if (first_request && is_known()) first_request.reset();
    for (;;) {
      Result<std::optional<Slice>> frame = in_.next();
      if (!frame) {
        await_answers_sent(task);
        return frame.error().message;
      }
      if (!*frame) break;
      std::string close_because;
      if (!begin(task, std::move(**frame), close_because)) return {};
      if (!close_because.empty()) {
        await_answers_sent(task);
        return close_because;
      }
      if (!wants_to_move()) continue;
      if (PLANT("X19 a connection moves after one write, with answers still due")) {
        if (in_flight_ > 0 && !sent_.wait(task)) return {};
        moving_ = true;
        return {};
      }
      await_answers_sent(task);
      moving_ = in_flight_ == 0;
      if (moving_) return {};
    }
    // Yield, so that a pipelining client cannot hog the loop or delay ready responses. Most reads
    // wait, which yields anyway.
    if (++reads_ % kReadsPerTurn == 0) runtime_.scheduler().yield(task);
    // Read a large request piece by piece, at low priority.
    std::optional<LowPriority> low_priority;
    if (in_.pending() >= kLowPriorityRead) {
      low_priority.emplace(task);
      runtime_.scheduler().yield(task);
    }
    const Result<size_t> count = read_more(task);
    if (!count && count.error().code == Errc::kTimedOut)
      return fmt::format("idle for {} ms", options_.idle_max.ms());
    if (!count || *count == 0) return {};
    in_.filled(*count);
    account();
  }
}

// An error means that the connection has ended; the reason is logged elsewhere.
Result<> ServerConnection::begin(Task& task, Slice frame, std::string& close_because) {
  const size_t size = frame.size();
  TRY(await_unmuted(task));
  TRY(await_space(task, size));
  active_ = runtime_.now();
  const std::optional<ShardId> before = std::exchange(info_.works_on, std::nullopt);
  Begun begun = handler_.begin(task, info_, std::move(frame));
  if (info_.works_on != before) streak_ = 0;
  if (info_.works_on) ++streak_;
  // The handler may have waited: the connection may be over.
  if (task.cancelled()) return fail(Errc::kCancelled);
  if (broken_) return fail(Errc::kClosed);
  close_because = std::move(begun.close_because);
  if (!begun.answer && !begun.finish) return {};

  ++in_flight_;
  Slot& slot = slots_.emplace_back();
  slot.request_size = begun.holds.value_or(size);
  if (begun.parks) slot.parked_since = runtime_.now();
  in_flight_bytes_ += slot.request_size;
  account();
  if (options_.memory != nullptr) options_.memory->has_read(*this);
  if (begun.answer) {
    complete(slot, std::move(*begun.answer));
    return {};
  }
  // The slot stays where it is until it is done: a deque moves nothing when its ends do.
  slot.finish = std::move(begun.finish);
  if (Slot* earlier = begun.in_turn ? std::exchange(last_in_turn_, &slot) : nullptr)
    earlier->next_in_turn = &slot;
  else
    runtime_.spawn(scope_, name_ + "/finish",
                   [this, &slot](Task& inner) { finish_from(inner, &slot); });
  return {};
}

// A cancelled fiber still calls each `finish`, which may have work elsewhere to cancel.
void ServerConnection::finish_from(Task& task, Slot* slot) {
  for (; slot != nullptr; slot = slot->next_in_turn) {
    std::optional<LowPriority> low_priority;
    stand_back(task, low_priority);
    AnswerBytes answer = slot->finish(task);
    slot->finish = nullptr;
    if (last_in_turn_ == slot) last_in_turn_ = nullptr;
    if (task.cancelled()) continue;
    complete(*slot, std::move(answer));
    if (!info_.close_because.empty()) break_off(info_.close_because);
  }
}

// Runs the work of a client that is not known yet at low priority.
void ServerConnection::stand_back(Task& task, std::optional<LowPriority>& low_priority) {
  if (is_known()) return;
  low_priority.emplace(task);
  runtime_.scheduler().yield(task);
}

// The peer's next bytes. Errors: kTimedOut when idle for too long; kClosed, kCancelled.
Result<size_t> ServerConnection::read_more(Task& task) {
  for (;;) {
    if (MemoryBudget* memory = options_.memory;
        memory != nullptr && in_.pending() > MemoryBudget::kFree) {
      // Waiting for memory is not the peer's fault, so its timer restarts afterwards.
      while (!broken_ && !memory->has_space(*this)) {
        waits_for_memory_ = true;
        TRY(memory->wait(task, *this));
        active_ = runtime_.now();
      }
      waits_for_memory_ = false;
      if (broken_) return fail(Errc::kClosed);
    }
    const Instant now = runtime_.now();
    // A connection with a pending request is not idle: a long poll may last longer than idle_max.
    const Instant idle_at = (in_flight_ > 0 ? now : active_) + options_.idle_max;
    if (now >= idle_at) return fail(Errc::kTimedOut);
    const bool holds_memory = in_.capacity() > 0 && in_.pending() == 0;
    const Instant nap_at = now + options_.nap_after;
    const Instant deadline = holds_memory && nap_at < idle_at ? nap_at : idle_at;
    MutableBytes space = in_.space();
    if (in_.pending() >= kLowPriorityRead)
      space = space.first(std::min(space.size(), kLowPriorityRead));
    Result<size_t> count = socket_->read(task, space, deadline);
    if (count || count.error().code != Errc::kTimedOut) return count;
    in_.shrink();
  }
}

// Waits until the connection is unmuted. Incoming data backs up in the kernel, and then at the
// peer.
Result<> ServerConnection::await_unmuted(Task& task) {
  while (!broken_ && runtime_.now() < info_.muted_until) {
    const Result<> waited = sent_.wait(task, info_.muted_until);
    if (!waited && waited.error().code == Errc::kCancelled) return waited;
  }
  if (broken_) return fail(Errc::kClosed);
  return {};
}

// Waits until another request of this size may start. Any size may if none is in flight.
Result<> ServerConnection::await_space(Task& task, size_t frame_size) {
  while (!broken_ && in_flight_ > 0 &&
         (in_flight_ >= options_.in_flight_max ||
          in_flight_bytes_ + frame_size > options_.in_flight_bytes_max ||
          (options_.memory != nullptr && options_.memory->is_full()))) {
    TRY(sent_.wait(task));
  }
  if (broken_) return fail(Errc::kClosed);
  return {};
}

// Sends pending responses before closing, unless the peer is too slow.
void ServerConnection::await_answers_sent(Task& task) {
  const Instant deadline = runtime_.now() + options_.idle_max;
  while (!broken_ && in_flight_ > 0) {
    if (!sent_.wait(task, deadline)) return;
  }
}

void ServerConnection::complete(Slot& slot, AnswerBytes answer) {
  slot.answer = std::move(answer);
  slot.answer_size = slot.answer.size();
  slot.done = true;
  in_flight_bytes_ += slot.answer_size;
  answers_bytes_ += slot.answer_size;
  account();
  start_writer();
}

// A writer begins after all that is ready now has run: answers that become due in one round of the
// loop go out in one write.
void ServerConnection::start_writer() {
  if (writing_ || broken_ || slots_.empty() || !slots_.front().done) return;
  writing_ = true;
  write_began_ = runtime_.now();
  runtime_.spawn(scope_, name_ + "/writer", [this](Task& task) {
    std::optional<LowPriority> low_priority;
    stand_back(task, low_priority);
    write_answers(task);
  });
}

void ServerConnection::write_answers(Task& task) {
  while (!slots_.empty() && slots_.front().done) {
    size_t size = 0;
    const size_t slots_before = slots_.size();
    const AnswerBytes answers = take_ready(size);
    const size_t taken = slots_before - slots_.size();
    if (!answers.chain.empty()) {
      // A client that pipelines behind a large response is not latency-bound, and one that has
      // never read much may read nothing. Write to these piece by piece, at low priority.
      std::optional<LowPriority> low_priority;
      if (answers.size() >= kLowPriorityWrite && (in_flight_ > taken || !info_.takes_answers)) {
        low_priority.emplace(task);
        runtime_.scheduler().yield(task);
      }
      write_began_ = runtime_.now();
      const Result<> written = send(task, answers);
      if (!written) return fail_writing(written.error());
      answered_ += answers.size();
      info_.takes_answers = answered_ >= kProven;
    }
    in_flight_ -= taken;
    answers_taken_ += taken;
    in_flight_bytes_ -= size;
    answers_bytes_ -= answers.size();
    active_ = runtime_.now();
    account();
    sent_.notify_all();
  }
  writing_ = false;
  if (parked_since() != Instant::never()) account();
}

Result<> ServerConnection::send(Task& task, const AnswerBytes& answers) {
  const Instant deadline = runtime_.now() + options_.idle_max;
  const std::span<const Slice> chain = answers.chain;
  size_t sent = 0;
  for (const auto& [after, range] : answers.ranges) {
    if (sent < after) TRY(socket_->write(task, chain.subspan(sent, after - sent), deadline));
    sent = after;
    TRY(socket_->send_file(task, *range.file, range.position, range.size, deadline));
  }
  return sent < chain.size() ? socket_->write(task, chain.subspan(sent), deadline) : Result<>();
}

// The answers that are due, in order; `size` is what they and their requests count as in flight.
AnswerBytes ServerConnection::take_ready(size_t& size) {
  AnswerBytes answers;
  Chain& chain = answers.chain;
  size_t gathered = 0;
  while (!slots_.empty() && slots_.front().done) {
    Slot& slot = slots_.front();
    if (gathered > 0 && gathered + slot.answer_size > kWriteMax) break;
    gathered += slot.answer_size;
    size += slot.request_size + slot.answer_size;
    for (auto& [after, range] : slot.answer.ranges)
      answers.ranges.push_back({chain.size() + after, std::move(range)});
    const bool bug_n01 = PLANT("N01 answers that are due together go out newest first");
    const auto at = bug_n01 ? chain.begin() : chain.end();
    chain.insert(at, std::make_move_iterator(slot.answer.chain.begin()),
                 std::make_move_iterator(slot.answer.chain.end()));
    slots_.pop_front();
  }
  return answers;
}

void ServerConnection::fail_writing(const Error& error) {
  if (error.code == Errc::kIo || error.code == Errc::kOutOfRange) return break_off(error.text());
  break_off(
      error.code == Errc::kTimedOut
          ? fmt::format("the client has not read its response for {} ms", options_.idle_max.ms())
          : std::string{});
}

void ServerConnection::break_off(std::string why) {
  if (broken_) return;
  broken_ = true;
  broken_because_ = std::move(why);
  socket_->close();  // The reader's wait ends, and the reader ends the rest.
  sent_.notify_all();
  if (options_.memory != nullptr) options_.memory->nudge(*this);
}

}  // namespace

size_t chain_size(const Chain& chain) {
  size_t size = 0;
  for (const Slice& part : chain) size += part.size();
  return size;
}

size_t AnswerBytes::size() const {
  size_t size = chain_size(chain);
  for (const SplicedRange& spliced : ranges) size += spliced.range.size;
  return size;
}

Begun Begun::now(AnswerBytes answer) {
  Begun begun;
  begun.answer = std::move(answer);
  return begun;
}

Begun Begun::later(std::move_only_function<AnswerBytes(Task&)> finish) {
  Begun begun;
  begun.finish = std::move(finish);
  return begun;
}

Begun Begun::nothing() { return {}; }

Begun Begun::close(std::string why) {
  Begun begun;
  begun.close_because = std::move(why);
  return begun;
}

struct Server::State {
  Runtime& runtime;
  std::string name;
  RequestHandler& handler;
  ServerOptions options;
  std::unique_ptr<Listener> listener;
  uint64_t next_id = 1;
  std::map<uint64_t, std::unique_ptr<ServerConnection>> connections;
  Scope scope;

  void accept_all(Task& task);
  void take_in(std::unique_ptr<Connection> socket);
  void serve(MovingConnection arrived);
};

void Server::State::accept_all(Task& task) {
  // Accept at low priority, so that a burst of connections does not starve existing ones.
  const LowPriority low_priority(task);
  bool told = false;
  for (;;) {
    Result<std::unique_ptr<Connection>> socket = listener->accept(task);
    if (socket) {
      told = false;
      take_in(std::move(*socket));
      runtime.scheduler().yield(task);
      continue;
    }
    if (socket.error().code != Errc::kUnavailable) {
      if (!task.cancelled())
        runtime.log().error("net", "{}: stopped accepting connections: {}", name,
                            socket.error().text());
      return;
    }
    // Out of descriptors: others may close some.
    if (!told)
      runtime.log().warn("net", "{}: cannot accept a connection: {}", name, socket.error().text());
    told = true;
    if (!runtime.sleep_for(task, kAcceptPause)) return;
  }
}

void Server::State::take_in(std::unique_ptr<Connection> socket) {
  if (connections.size() >= options.connections_max) {
    runtime.log().debug("net", "{}: refused the connection of {}: the limit is {} connections",
                        name, socket->peer().text(), options.connections_max);
    return;  // Closes it.
  }
  ConnectionInfo info;
  info.listener = name;
  info.peer = socket->peer();
  serve({std::move(socket), std::move(info), FrameBuffer(options.frame_size_max), runtime.shard()});
}

void Server::State::serve(MovingConnection arrived) {
  const uint64_t id = next_id++;
  arrived.info.id = id;
  std::string fiber_name = fmt::format("net/{}/{}", name, id);
  auto owned =
      std::make_unique<ServerConnection>(runtime, handler, options, std::move(arrived), fiber_name);
  ServerConnection* connection = owned.get();
  connections.emplace(id, std::move(owned));
  runtime.spawn(scope, std::move(fiber_name), [this, id, connection](Task& task) {
    connection->run(task);
    if (!PLANT("N04 a closed connection is never removed")) connections.erase(id);
  });
}

Server::Server(Runtime& runtime, std::string listener_name, RequestHandler& handler,
               ServerOptions options)
    : state_(new State{runtime, std::move(listener_name), handler, options, {}, 1, {}, {}}) {}

Server::~Server() = default;

Result<> Server::start(Task& task, const Endpoint& at) {
  TRY(bind(task, at));
  accept_clients();
  return {};
}

Result<> Server::bind(Task& task, const Endpoint& at) {
  CHECK(state_->listener == nullptr, "a server starts once");
  state_->listener = TRY(state_->runtime.net().listen(task, at));
  state_->listener->leave_some_for_others();
  return {};
}

void Server::accept_clients() {
  state_->runtime.spawn(state_->scope, fmt::format("net/{}/accept", state_->name),
                        [state = state_.get()](Task& inner) { state->accept_all(inner); });
}

void Server::adopt(MovingConnection connection) {
  if (state_->scope.cancelled()) return;
  // Half of this shard's limit is kept for new connections, which come to each shard in turn.
  if (connection_count() >= state_->options.connections_max / 2 &&
      !std::exchange(connection.info.stays, true)) {
    const ShardId back = connection.from;
    return state_->options.move(back, std::move(connection));
  }
  connection.socket = state_->runtime.net().adopt(std::move(connection.socket));
  state_->serve(std::move(connection));
}

Endpoint Server::local() const {
  return state_->listener == nullptr ? Endpoint{} : state_->listener->local();
}

void Server::stop(Task& task) {
  if (state_->listener != nullptr) state_->listener->close();
  state_->scope.cancel();
  state_->scope.join(task);
}

size_t Server::connection_count() const { return state_->connections.size(); }

}  // namespace taffrail
