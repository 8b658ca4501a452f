// A simulated cluster that keeps pace with the real clock. The run decides everything, also when
// processes start and end. Its caller, the pump, owns the real sockets and processes: it reports
// what they do, and carries out the run's orders.
//
//   while (!run->is_over()) {
//     wait for an event, but at most run->idle_time();
//     run->advance(now);
//     report the events;
//     for (const Order& order : run->take_orders()) carry it out;
//   }
//   const Outcome outcome = run->finish();
#pragma once

#include <functional>
#include <memory>

#include "sim/kafka/outside/spec.h"

namespace taffrail::sim::outside {

/// The listener at which a connection has arrived.
enum class Entrance : uint8_t { kBroker, kSparedBroker, kRegistry };
/// The application is given RunSpec::ports, and the others RunSpec::spared_ports.
enum class Program : uint8_t { kApplication, kSetup, kFeed, kCheck, kSink };

struct Order {
  enum class Kind : uint8_t {
    kSend,   ///< Queue `bytes` for connection `id`. Ignore it if the connection is gone.
    kClose,  ///< Close connection `id` once its queue is sent. closed() may follow, but need not.
    kStart,  ///< Start `program` as process `id`. Two applications may run at once.
             ///< For a sink, `bytes` is its command, of which only standard output counts.
    // Signals for process `id` and its descendants. Ignore them if it has ended.
    kKill,       ///< SIGKILL. Keep reading its connections: the run waits until they are closed.
    kTerminate,  ///< SIGTERM.
    kPause,      ///< SIGSTOP.
    kResume,     ///< SIGCONT.
    kSay,        ///< `bytes` is a printable line for the user of `serve`: a fault or a limit.
  };
  Kind kind = Kind::kSend;
  uint64_t id = 0;
  std::string bytes = {};
  Program program = Program::kApplication;
};

/// No call waits, except within the journal's writer, and no call may begin during another.
class LiveRun {
 public:
  /// Appends bytes to the journal's file. It is called on the caller's own stack, before the event
  /// acts. It may wait.
  using Writer = std::function<void(std::string_view bytes)>;

  /// Returns once the brokers serve. `journal` may be null. Errors: those of check_spec().
  static Result<std::unique_ptr<LiveRun>> start(RunSpec spec, Writer journal);
  virtual ~LiveRun() = default;

  /// Runs the world up to `now` of any monotonic clock. If the pump has stalled, the world skips
  /// most of that time, so that no session expires whose heartbeats lie unread in a socket.
  virtual void advance(Instant now) = 0;
  /// When advance() has work again: between 1 ms and 50 ms.
  virtual Duration idle_time() = 0;
  virtual std::vector<Order> take_orders() = 0;

  /// The pump numbers the connections, and uses no number twice. `broker` counts from 0.
  virtual void opened(uint64_t connection, Entrance entrance, uint32_t broker) = 0;
  /// At most 1 MiB at a time. Bytes of a connection that the run has closed are dropped.
  virtual void received(uint64_t connection, std::string_view bytes) = 0;
  virtual void closed(uint64_t connection) = 0;
  /// A piece of a process's standard output or error. The run bounds what it keeps.
  virtual void printed(uint64_t process, std::string_view bytes) = 0;
  /// Call it once for each kStart, after killing what is left of the process's descendants.
  /// `status` is as a shell has it: 128 + N after signal N, and 127 if it could not be started.
  virtual void exited(uint64_t process, int32_t status) = 0;

  /// Arms a fault, and returns its number. A fault without `on=` strikes during the next calls of
  /// advance(). Errors: kInvalid with a message for the user; kTooLarge if too many are armed.
  virtual Result<uint32_t> arm(std::string_view line) = 0;
  /// Cancels the armed faults, ends those that last and the drawing of more, and starts all
  /// brokers.
  virtual void heal() = 0;
  /// Fault N is at index N - 1.
  virtual const std::vector<FaultStatus>& faults() const = 0;

  /// For a terminal: "24 of 40 records fed, 20 written".
  virtual std::string progress() const = 0;
  /// Processes may still run then, and the pump kills them.
  virtual bool is_over() const = 0;
  /// Judges the run, and ends the journal. It is the last call, and may come before is_over(). For
  /// `serve` the status is kOk, kBrokerBug, kNoVerdict or kNotStruck, however the application ends.
  virtual Outcome finish() = 0;
};

/// The kinds of faults and their words, as lines for --help.
std::string fault_help();

}  // namespace taffrail::sim::outside
