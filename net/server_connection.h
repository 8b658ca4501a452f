// One client connection of a Server.
#pragma once

#include <list>
#include <memory>
#include <optional>
#include <string>

#include "net/admission.h"
#include "net/refusal_log.h"
#include "net/server.h"

namespace taffrail {

class TlsConnection;

// One client. Fibers: a reader for as long as the connection lives, which also ends it; one for
// each `finish`, or for all that go in turn; a writer for as long as there is something to write.
// The fiber that finishes the last request becomes the writer. A quiet connection holds one stack
// and no buffer.
class ServerConnection final : public MemoryBudget::Holder {
 public:
  ServerConnection(Runtime& runtime, RequestHandler& handler, const ServerOptions& options,
                   RefusalLog& refusals, MovingConnection arrived);

  // The reader, start to end. Afterwards no fiber of this connection lives.
  void run(Task& task);

  Instant waits_since() const override;
  void break_off(std::string why) override;
  // Closes the connection unless it has been admitted.
  void time_out();

 private:
  static constexpr size_t kKnownAfter = 8;  // Answers that a connection has taken.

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

  Result<> open_protected(Task& task);
  Result<> shake_hands(Task& task, ByteView first, Instant deadline);
  void follow_admission();
  void log_end(const std::string& why);
  std::string serve(Task& task, std::optional<LowPriority>& first_request);
  Result<> begin(Task& task, Slice&& frame, std::string& close_because);
  Result<size_t> read_more(Task& task);
  Result<> await_unmuted(Task& task);
  Result<> await_space(Task& task, size_t frame_size, bool is_alone);
  void await_answers_sent(Task& task);
  void finish_from(Task& task, Slot* slot);
  void complete(Slot& slot, AnswerBytes&& answer);
  bool begin_writing();
  void start_writer();
  void write_answers(Task& task);
  ByteCount take_ready();
  Slot& add_slot();
  Result<> send(Task& task);
  void release(ByteCount sent);
  void learn_pace(ByteCount sent);
  bool wants_to_move() const;
  void fail_writing(const Error& error);
  void account();
  Instant parked_since() const;
  bool is_known() const { return moves_ > 0 || answers_taken_ >= kKnownAfter; }
  void stand_back(Task& task, std::optional<LowPriority>& low_priority);

  Runtime& runtime_;
  RequestHandler& handler_;
  const ServerOptions& options_;
  RefusalLog& refusals_;
  std::unique_ptr<Connection> socket_;
  std::optional<Admission::Place> place_;  // Set until the connection is admitted.
  ConnectionInfo info_;
  FrameBuffer in_;
  uint32_t moves_;
  uint64_t streak_ = 0;  // The last so many requests were all for info_.works_on.
  bool moving_ = false;
  bool has_begun_ = false;  // A whole request has arrived.
  bool is_last_ = false;    // The handler has given its last response.
  uint32_t reads_ = 0;
  std::list<Slot> slots_;  // Begun and not yet taken by the writer, oldest first.
  // The next two keep a little memory for later requests, until the connection is quiet.
  std::list<Slot> spare_slots_;
  AnswerBytes sending_;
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

}  // namespace taffrail
