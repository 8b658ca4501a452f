#include "net/server_connection.h"

#include <fmt/core.h>

#include <algorithm>

#include "crypto/tls_session.h"
#include "net/tls.h"

namespace taffrail {
namespace {

const NoteKind kNoteHandshake("net.handshake");

// The most bytes in one write, unless a single answer is larger.
constexpr size_t kWriteMax = 4_MiB;
// A response gives its memory back in pieces of this size.
constexpr size_t kAnswerPiece = 1_MiB;
// A reader is slow if a write takes longer, and until it takes kFastBytes in that time.
constexpr Duration kSlowWrite = 1_s;
constexpr ByteCount kFastBytes = 16_MiB;
// Clients give a request up after about 30 s. A write that lasts as long counts as stalled.
constexpr Duration kWriteTimeout = 30_s;
constexpr uint32_t kReadsPerTurn = 8;
// A request with this much buffered is large. It is read in steps of this size, since other fibers
// wait for each.
constexpr size_t kLowPriorityRead = 128_KiB;
constexpr size_t kLowPriorityWrite = 512_KiB;
constexpr ByteCount kFiberBytes = 12_KiB;  // Two or three pages of its stack.
// More than the kernel buffers: a peer that accepted this much is reading.
constexpr size_t kProven = 16_MiB;
// A connection is never closed for a parked request that holds no more than its fiber does.
constexpr ByteCount kParkedFree = kFiberBytes;
// Slots that a busy connection keeps for reuse. Most clients have up to five requests in flight.
constexpr size_t kSparesMax = 8;

}  // namespace

ServerConnection::ServerConnection(Runtime& runtime, RequestHandler& handler,
                                   const ServerOptions& options, RefusalLog& refusals,
                                   MovingConnection arrived)
    : runtime_(runtime),
      handler_(handler),
      options_(options),
      refusals_(refusals),
      socket_(std::move(arrived.socket)),
      info_(std::move(arrived.info)),
      in_(std::move(arrived.received)),
      moves_(arrived.moves),
      active_(runtime.now()) {
  socket_->limit_stalls(options_.idle_max);
  if (info_.admitted) return;
  place_.emplace(*options_.admission, [this] {
    break_off("it stalled before its login while other connections were waiting");
  });
  in_.set_frame_size_max(std::min(options_.frame_size_max, options_.frame_size_before_login));
}

void ServerConnection::run(Task& task) {
  // Set up and tear down at low priority, so that a connection storm does not delay known clients.
  std::optional<LowPriority> low_priority(task);
  const Duration turned_away = moves_ > 0 ? Duration{} : handler_.turn_away_for(task, info_);
  std::string why = info_.close_because;
  if (turned_away > Duration{} || info_.exceeds_limit) {
    runtime_.log().debug("net", "{}: closing the connection of {} after {} ms", info_.listener,
                         info_.peer.text(), turned_away.ms());
    (void)runtime_.sleep_for(task, turned_away);
  } else if (const Result<> opened = place_ ? open_protected(task) : Result<>(); opened) {
    why = serve(task, low_priority);
  } else if (opened.error().code == Errc::kRefused) {
    why = opened.error().message;
  } else if (opened.error().code == Errc::kTimedOut) {
    time_out();
  }
  if (broken_ && !broken_because_.empty()) why = broken_because_;
  // A peer that left, or our own stop, is not news.
  if (!why.empty() && !task.cancelled()) log_end(why);
  if (auto* tls = dynamic_cast<TlsConnection*>(socket_.get()); tls && !moving_ && in_flight_ == 0)
    tls->announce_end(task);
  if (!moving_) socket_->close();
  scope_.cancel();
  scope_.join(task);
  if (options_.memory != nullptr) options_.memory->leave(*this);
  if (task.cancelled()) return;
  if (!moving_ || broken_) return handler_.end(info_);
  socket_->detach();
  const ShardId to = *info_.works_on;
  options_.move(
      to, {std::move(socket_), std::move(info_), std::move(in_), runtime_.shard(), moves_ + 1});
}

// Anybody can cause the end of a connection that has not logged in, that exceeds a limit, or that
// speaks TLS to a plain listener, and clients retry many times a second.
void ServerConnection::log_end(const std::string& why) {
  if (place_ || info_.exceeds_limit || (!has_begun_ && why == FrameBuffer::kSeemsTls))
    return refusals_.closed(info_.peer, why);
  runtime_.log().warn("net", "{}: closed the connection of {} (client \"{}\"): {}", info_.listener,
                      info_.peer.text(), escaped(info_.client_id), why);
}

// Waits for the first bytes, takes a place, and completes the TLS handshake if there is one.
// Errors: kRefused with the reason; as Connection::read.
Result<> ServerConnection::open_protected(Task& task) {
  const Instant deadline = active_ + options_.admit_within;
  const MutableBytes space = in_.space();
  const size_t count = TRY(socket_->read(task, space, deadline));
  if (count == 0) return fail(Errc::kClosed);
  TRY(place_->take(task, deadline));
  if (!options_.tls) {
    in_.filled(count);
    return {};
  }
  const Result<> done = shake_hands(task, space.first(count), deadline);
  Admission::Counts& counts = options_.admission->counts;
  ++(done ? counts.handshakes : counts.failed_handshakes);
  runtime_.note(kNoteHandshake, [&](Note& note) {
    note.says("{} the TLS handshake of {} on listener {}{}", done ? "completes" : "gives up",
              info_.peer.text(), info_.listener, done ? "" : ": " + done.error().text());
  });
  if (done && !options_.needs_login) info_.admitted = true;
  follow_admission();
  return done;
}

Result<> ServerConnection::shake_hands(Task& task, ByteView first, Instant deadline) {
  crypto::TlsContextPtr context = options_.tls();
  if (context == nullptr) return fail(Errc::kRefused, "this listener has no certificate");
  auto wrapped = std::make_unique<TlsConnection>(runtime_, std::move(socket_), std::move(context));
  TlsConnection& tls = *wrapped;
  socket_ = std::move(wrapped);
  tls.on_computing = [this](bool computing) { place_->set_working(computing); };
  const Result<> done = tls.accept(task, first, deadline);
  tls.on_computing = nullptr;
  if (!done) return done;
  if (const auto& peer = tls.session().peer_certificate())
    info_.certificate = ConnectionInfo::Certificate{peer->subject, peer->not_after};
  return {};
}

// Lifts the limits once the connection is admitted.
void ServerConnection::follow_admission() {
  if (!place_ || !info_.admitted) return;
  place_.reset();
  in_.set_frame_size_max(options_.frame_size_max);
}

void ServerConnection::time_out() {
  if (!place_ || broken_) return;
  ++options_.admission->counts.timeouts;
  break_off(fmt::format("it did not complete its {} within {} ms",
                        options_.needs_login ? "login" : "TLS handshake",
                        options_.admit_within.ms()));
}

// An older request in flight may be a long poll, and a move would wait for its end.
bool ServerConnection::wants_to_move() const {
  return options_.move && !info_.stays && !place_ && streak_ >= in_flight_ &&
         streak_ >= uint64_t{options_.move_after} << std::min(moves_, 32u);
}

// Charges this connection's memory to the budget. A small partial request and the first waiting
// fiber are free; further fibers count. Before admission the places bound the memory instead.
void ServerConnection::account() {
  if (options_.memory == nullptr || place_) return;
  const ByteCount fibers = in_flight_ > 1 ? (in_flight_ - 1) * kFiberBytes : 0;
  options_.memory->hold(
      *this, in_flight_bytes_ + fibers + (in_.pending() > MemoryBudget::kFree ? in_.capacity() : 0),
      answers_bytes_, info_.reader.kind(),
      parked_since() == Instant::never() ? 0 : in_flight_bytes_ + fibers);
}

// Answers keep their order, so all that is in flight stays while the oldest request is parked.
Instant ServerConnection::parked_since() const {
  return writing_ || slots_.empty() || slots_.front().done ? Instant::never()
                                                           : slots_.front().parked_since;
}

Instant ServerConnection::waits_since() const {
  // New requests are no progress: the peer has not read its answers.
  if (writing_) return std::min(socket_->stalled_since(), write_began_ + kWriteTimeout);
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
        if (place_ && frame.error().code == Errc::kTooLarge)
          return frame.error().message + " before a login";
        return frame.error().message;
      }
      if (!*frame) break;
      std::string close_because;
      if (!begin(task, std::move(**frame), close_because)) return {};
      if (!close_because.empty() || is_last_) {
        await_answers_sent(task);
        return close_because;
      }
      if (!wants_to_move()) continue;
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
Result<> ServerConnection::begin(Task& task, Slice&& frame, std::string& close_because) {
  const size_t size = frame.size();
  TRY(await_unmuted(task));
  TRY(await_space(task, size, in_flight_ > 0 && handler_.waits_for_earlier(frame)));
  active_ = runtime_.now();
  const std::optional<ShardId> before = std::exchange(info_.works_on, std::nullopt);
  has_begun_ = true;
  info_.depth = std::max(in_flight_ + 1, info_.depth - 1);
  if (place_) place_->set_working(true);
  Begun begun = handler_.begin(task, info_, std::move(frame));
  if (place_) place_->set_working(false);
  follow_admission();
  if (info_.works_on != before) streak_ = 0;
  if (info_.works_on) ++streak_;
  // The handler may have waited: the connection may be over.
  if (task.cancelled()) return fail(Errc::kCancelled);
  if (broken_) return fail(Errc::kClosed);
  if (!begun.close_because.empty()) close_because = std::move(begun.close_because);
  is_last_ = begun.is_last;
  if (!begun.answer && !begun.finish) return {};

  ++in_flight_;
  Slot& slot = add_slot();
  slot.request_size = begun.holds.value_or(size);
  slot.parked_since = begun.parks ? runtime_.now() : Instant::never();
  in_flight_bytes_ += slot.request_size;
  account();
  if (options_.memory != nullptr) options_.memory->has_read(*this);
  if (begun.answer) {
    complete(slot, std::move(*begun.answer));
    start_writer();
    return {};
  }
  slot.finish = std::move(begun.finish);
  if (Slot* earlier = begun.in_turn ? std::exchange(last_in_turn_, &slot) : nullptr)
    earlier->next_in_turn = &slot;
  else
    runtime_.spawn(scope_, "net/finish", [this, &slot](Task& inner) { finish_from(inner, &slot); });
  return {};
}

ServerConnection::Slot& ServerConnection::add_slot() {
  if (spare_slots_.empty()) return slots_.emplace_back();
  slots_.splice(slots_.end(), spare_slots_, spare_slots_.begin());
  Slot& slot = slots_.back();
  slot.next_in_turn = nullptr;
  slot.done = false;
  return slot;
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
    follow_admission();
    complete(*slot, std::move(answer));
    if (!info_.close_because.empty()) break_off(info_.close_because);
    // No later answer could share the write, so it need not wait for a fiber of its own.
    if (slot == &slots_.back() && begin_writing()) return write_answers(task);
    start_writer();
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
        memory != nullptr && !place_ && in_.pending() > MemoryBudget::kFree) {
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
    if (now >= idle_at) {
      if (in_.pending() > 0 || !handler_.is_needed(task, info_)) return fail(Errc::kTimedOut);
      active_ = runtime_.now();
      continue;
    }
    const bool holds_memory = (in_.capacity() > 0 || !spare_slots_.empty()) && in_.pending() == 0;
    const Instant nap_at = now + options_.nap_after;
    const Instant deadline = holds_memory && nap_at < idle_at ? nap_at : idle_at;
    MutableBytes space = in_.space();
    if (in_.pending() >= kLowPriorityRead)
      space = space.first(std::min(space.size(), kLowPriorityRead));
    Result<size_t> count = socket_->read(task, space, deadline);
    if (count || count.error().code != Errc::kTimedOut) return count;
    in_.shrink();
    spare_slots_.clear();
    if (!writing_) sending_ = {};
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

// Waits until another request of this size may start. Any size may if none is in flight. Before
// admission, requests run one at a time.
Result<> ServerConnection::await_space(Task& task, size_t frame_size, bool is_alone) {
  // Nobody reads meanwhile, so a long poll would otherwise hide for a day that its client has gone.
  const Instant alone_until = is_alone ? runtime_.now() + options_.idle_max : Instant::never();
  while (!broken_ && in_flight_ > 0 &&
         (is_alone || place_ || in_flight_ >= options_.in_flight_max ||
          in_flight_bytes_ + frame_size > options_.in_flight_bytes_max ||
          (options_.memory != nullptr && options_.memory->is_full()))) {
    if (sent_.wait(task, is_alone ? alone_until : Instant::never())) continue;
    if (task.cancelled()) return fail(Errc::kCancelled);
    is_alone = false;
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

void ServerConnection::complete(Slot& slot, AnswerBytes&& answer) {
  slot.answer = std::move(answer);
  slot.answer_size = slot.answer.size();
  slot.done = true;
  in_flight_bytes_ += slot.answer_size;
  answers_bytes_ += slot.answer_size;
  account();
}

// Returns true if an answer is due and nobody writes. write_answers() must then follow.
bool ServerConnection::begin_writing() {
  if (writing_ || broken_ || slots_.empty() || !slots_.front().done) return false;
  writing_ = true;
  write_began_ = runtime_.now();
  return true;
}

// A writer begins after all that is ready now has run: answers that become due in one round of the
// loop go out in one write.
void ServerConnection::start_writer() {
  if (!begin_writing()) return;
  runtime_.spawn(scope_, "net/writer", [this](Task& task) {
    std::optional<LowPriority> low_priority;
    stand_back(task, low_priority);
    write_answers(task);
  });
}

void ServerConnection::write_answers(Task& task) {
  while (!slots_.empty() && slots_.front().done) {
    const size_t slots_before = slots_.size();
    const ByteCount held = take_ready();
    const size_t size = sending_.size();
    const size_t taken = slots_before - slots_.size();
    if (size > 0) {
      // A client that pipelines behind a large response is not latency-bound, and one that has
      // never read much may read nothing. Write to these piece by piece, at low priority.
      std::optional<LowPriority> low_priority;
      if (size >= kLowPriorityWrite && (in_flight_ > taken || !info_.reader.takes_answers)) {
        low_priority.emplace(task);
        runtime_.scheduler().yield(task);
      }
      write_began_ = runtime_.now();
      const Result<> written = send(task);
      sending_.chain.clear();
      if (sending_.chain.capacity() > kSparesMax || !sending_.ranges.empty()) sending_ = {};
      if (!written) return fail_writing(written.error());
      learn_pace(size);
    }
    in_flight_ -= taken;
    answers_taken_ += taken;
    in_flight_bytes_ -= held - size;
    active_ = runtime_.now();
    account();
    sent_.notify_all();
  }
  writing_ = false;
  if (parked_since() != Instant::never()) account();
}

Result<> ServerConnection::send(Task& task) {
  size_t sent = 0;
  const auto write_before = [&](size_t end) -> Result<> {
    const std::span<Slice> chain = sending_.chain;
    while (sent < end) {
      const size_t first = sent;
      size_t size = chain[sent++].size();
      while (sent < end && size + chain[sent].size() <= kAnswerPiece) size += chain[sent++].size();
      const std::span<Slice> piece = chain.subspan(first, sent - first);
      TRY(socket_->write(task, piece));
      if (sent < chain.size()) std::ranges::fill(piece, Slice());
      release(size);
      if (sent < end) account();
    }
    return {};
  };
  for (const auto& [after, range] : sending_.ranges) {
    TRY(write_before(after));
    for (size_t at = 0; at < range.size; at += kAnswerPiece) {
      const size_t size = std::min<size_t>(kAnswerPiece, range.size - at);
      TRY(socket_->send_file(task, *range.file, range.position + at, size));
      release(size);
      account();
    }
  }
  return write_before(sending_.chain.size());
}

void ServerConnection::release(ByteCount sent) {
  in_flight_bytes_ -= sent;
  answers_bytes_ -= sent;
}

// The kernel takes some megabytes at once, so a quick write only doubles the estimate.
void ServerConnection::learn_pace(ByteCount sent) {
  answered_ += sent;
  MemoryBudget::Reader& reader = info_.reader;
  reader.takes_answers = answered_ >= kProven;
  const Duration took = runtime_.now() - write_began_;
  if (took > kSlowWrite)
    reader.slow_bytes = std::max(sent * kSlowWrite.ms() / took.ms(), MemoryBudget::kGrantMin);
  else if (took < kSlowWrite / 2 && sent * 2 > reader.slow_bytes)
    reader.slow_bytes *= 2;
  if (reader.slow_bytes >= kFastBytes) reader.slow_bytes = 0;
}

// Moves the answers that are due to `sending_`. Returns what they and their requests count as in
// flight.
ByteCount ServerConnection::take_ready() {
  SmallVector<Slice>& chain = sending_.chain;
  ByteCount held = 0;
  size_t gathered = 0;
  while (!slots_.empty() && slots_.front().done) {
    Slot& slot = slots_.front();
    if (gathered > 0 && gathered + slot.answer_size > kWriteMax) break;
    gathered += slot.answer_size;
    held += slot.request_size + slot.answer_size;
    AnswerBytes answer = std::move(slot.answer);
    for (auto& [after, range] : answer.ranges)
      sending_.ranges.push_back({chain.size() + after, std::move(range)});
    for (Slice& piece : answer.chain) chain.push_back(std::move(piece));
    if (spare_slots_.size() < kSparesMax)
      spare_slots_.splice(spare_slots_.begin(), slots_, slots_.begin());
    else
      slots_.pop_front();
  }
  return held;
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

}  // namespace taffrail
