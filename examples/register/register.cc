// The protocol has one request: "hold at least this number". The reply is the number that the
// replica holds. All access to clocks, disks and the network goes through the Runtime.
#include "register.h"

#include <algorithm>

#include "base/text/numbers.h"
#include "runtime/sync.h"

namespace example {
namespace {

constexpr uint16_t kPort = 7000;
constexpr Duration kTimeout = 500_ms;

const NoteKind kNoteStart("register.start");
const NoteKind kNoteAcknowledge("register.acknowledge");
const NoteKind kNoteSaved("register.saved");

Result<> send(Task& task, Connection& connection, int64_t value, Instant deadline) {
  return connection.write(task, Slice(fmt::format("{:019}", value)), deadline);
}

Result<int64_t> receive(Task& task, Connection& connection, Instant deadline) {
  uint8_t digits[19];
  for (MutableBytes rest = digits; !rest.empty();) {
    const size_t got = TRY(connection.read(task, rest, deadline));
    if (got == 0) return fail(Errc::kClosed);
    rest = rest.subspan(got);
  }
  return parse_number(as_text(digits)).value();
}

class Replica {
 public:
  explicit Replica(Runtime& runtime) : runtime_(runtime) {
    runtime.spawn(scope_, "listen", [this](Task& task) {
      if (const Result<> done = run(task); !done) runtime_.stop_node(done.error().text());
    });
  }

 private:
  Result<> run(Task& task) {
    const Result<std::string> stored = read_file(task, runtime_.disk(), "value", 1_KiB);
    if (!stored && stored.error().code != Errc::kNotFound) return std::unexpected(stored.error());
    value_ = stored ? parse_number(*stored).value() : 0;
    // After a crash of the process alone, the file may be in the page cache but not on the disk.
    TRY(runtime_.disk().sync_directory(task, ""));
    runtime_.note(kNoteStart, [&](Note& note) {
      note.says("starts with {} from its disk", value_).about({"number", "register", value_});
    });
    const std::unique_ptr<Listener> listener = TRY(runtime_.net().listen(task, {"0.0.0.0", kPort}));
    for (;;) {
      const std::shared_ptr<Connection> connection = TRY(listener->accept(task));
      runtime_.spawn(scope_, "serve", [this, connection](Task& t) { (void)serve(t, *connection); });
    }
  }

  Result<> serve(Task& task, Connection& connection) {
    const int64_t wanted = TRY(receive(task, connection, runtime_.now() + kTimeout));
    const Mutex::Lock lock = TRY(mutex_.lock(task));  // The file takes one change at a time.
    if (wanted <= value_) return send(task, connection, value_, runtime_.now() + kTimeout);
    value_ = wanted;
    acknowledge(task, connection);
    TRY(save(task));
    return {};
  }

  void acknowledge(Task& task, Connection& connection) {
    runtime_.note(kNoteAcknowledge,
                  [&](Note& note) { note.says("acknowledges {}", value_).about(number(value_)); });
    (void)send(task, connection, value_, runtime_.now() + kTimeout);  // The client may be gone.
  }

  Result<> save(Task& task) {
    const Result<> saved =
        replace_file(task, runtime_.disk(), "value", as_bytes(std::to_string(value_)));
    if (!saved) {
      runtime_.stop_node(saved.error().text());
      return saved;
    }
    runtime_.note(kNoteSaved, [&](Note& note) {
      note.says("has synced {} to its disk", value_).about(number(value_));
    });
    return {};
  }

  Runtime& runtime_;
  int64_t value_ = 0;
  Mutex mutex_;
  Scope scope_;
};

Result<int64_t> ask(Task& task, Runtime& runtime, const std::string& replica, int64_t value) {
  const Instant deadline = runtime.now() + kTimeout;
  const auto connection = TRY(runtime.net().connect(task, {replica, kPort}, deadline));
  TRY(send(task, *connection, value, deadline));
  return receive(task, *connection, deadline);
}

/// Sends `value` to all replicas, and returns the highest reply of the first majority.
Result<int64_t> ask_majority(Task& task, Runtime& runtime, const std::vector<std::string>& replicas,
                             int64_t value) {
  std::vector<int64_t> replies;
  Event majority;
  Scope scope;
  for (const std::string& replica : replicas)
    runtime.spawn(scope, "ask " + replica, [&](Task& own) {
      Result<int64_t> reply = ask(own, runtime, replica, value);
      while (!reply && runtime.sleep_for(own, 100_ms)) reply = ask(own, runtime, replica, value);
      if (reply) replies.push_back(*reply);
      if (replies.size() > replicas.size() / 2) majority.set();
    });
  const Result<> waited = majority.wait(task);
  scope.cancel();
  scope.join(task);
  if (!waited) return std::unexpected(waited.error());
  return std::ranges::max(replies);
}

}  // namespace

std::shared_ptr<void> start_replica(Runtime& runtime) { return std::make_shared<Replica>(runtime); }

Result<> write(Task& task, Runtime& runtime, const std::vector<std::string>& replicas,
               int64_t value) {
  TRY(ask_majority(task, runtime, replicas, value));
  return {};
}

Result<int64_t> read(Task& task, Runtime& runtime, const std::vector<std::string>& replicas) {
  const int64_t value = TRY(ask_majority(task, runtime, replicas, 0));
  // Perhaps only one replica has this number. No later read may return less.
  TRY(write(task, runtime, replicas, value));
  return value;
}

}  // namespace example
