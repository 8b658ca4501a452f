#include "cli/outside/pump.h"

#include "base/text/strings.h"
#include "cli/outside/control.h"
#include "cli/outside/journal_files.h"
#include "cli/outside/programs.h"
#include "cli/outside/sockets.h"
#include "posix/output_path.h"

namespace taffrail::cli::outside {
namespace {

using sim::outside::kBrokers;
using sim::outside::Program;

/// After Ctrl-C, the command of `serve` has this time between SIGTERM and SIGKILL.
constexpr Duration kTimeToExit = 3_s;

class Pump final : public RunAccess {
 public:
  Pump(Session& session, const RunArguments& arguments, RunSpec spec, std::string directory)
      : session_(session),
        arguments_(arguments),
        spec_(std::move(spec)),
        directory_(std::move(directory)) {}

  Result<> start(Task& task);
  void keep_pace(Task& task, const bool& abandoned);
  void stop(Task& task);
  Result<PumpedRun> finish(Task& task);
  bool with_run(Task& task, const std::function<void(LiveRun&)>& use) override;

 private:
  Result<> listen(Task& task);
  Result<> announce(Task& task);
  void append_to_journal(std::string_view bytes);
  void carry_out(Task& task, const Order& order);
  ProcessOptions options_for(const Order& order) const;
  std::string brokers_at(const std::array<uint16_t, kBrokers>& ports) const;
  std::string scratch_directory() const { return directory_ + "/scratch"; }

  Session& session_;
  const RunArguments& arguments_;
  RunSpec spec_;
  const std::string directory_;
  std::vector<std::string> command_;
  std::string registry_url_;
  std::string control_url_;
  json::Value addresses_;

  std::unique_ptr<File> journal_;
  ByteCount journal_bytes_ = 0;
  Result<> journal_state_;

  std::unique_ptr<LiveRun> run_;
  Mutex turn_;  ///< It is held during each call of the run, which may wait for the journal.
  Task* caller_ = nullptr;  ///< The fiber that makes that call.
  bool serving_ = false;
  Instant due_;  ///< When the run has work again.
  WaitQueue due_changed_;

  Sockets sockets_{session_.runtime, *this};
  Programs programs_{session_, *this};
  Control control_{session_.runtime, *this, addresses_};
};

Result<> Pump::start(Task& task) {
  // Clients that know the ports may connect at once, and wait for this lock.
  const Mutex::Lock lock = TRY(turn_.lock(task));
  caller_ = &task;
  command_ = TRY(command_of(session_.host, arguments_));
  TRY(listen(task));
  TRY(session_.host.make_directories(task, scratch_directory()));
  const bool is_named = !arguments_.journal.empty();
  if (is_named)
    TRY(session_.host.write_private_file(task, arguments_.journal, "", IfExists::kReplace));
  journal_ =
      TRY(open_regular_file(task, session_, is_named ? arguments_.journal : journal_in(directory_),
                            is_named ? OpenMode::kWrite : OpenMode::kCreate));
  spec_.wall_start = session_.runtime.wall_now();
  run_ = TRY(LiveRun::start(spec_, [this](std::string_view bytes) { append_to_journal(bytes); }));
  if (!spec_.is_test) TRY(announce(task));
  serving_ = true;
  return {};
}

Result<> Pump::listen(Task& task) {
  const auto at = [&](uint32_t index) {
    const auto first = static_cast<uint32_t>(arguments_.port);
    return Endpoint{spec_.host, static_cast<uint16_t>(first == 0 ? 0 : first + index)};
  };
  for (uint32_t i = 0; i < kBrokers; ++i)
    spec_.ports[i] = TRY(sockets_.listen(task, at(i), Entrance::kBroker, i));
  const uint16_t registry_port = TRY(sockets_.listen(task, at(kBrokers), Entrance::kRegistry, 0));
  const uint16_t control_port = TRY(control_.start(task, at(kBrokers + 1)));
  for (uint32_t i = 0; spec_.is_test && i < kBrokers; ++i)
    spec_.spared_ports[i] = TRY(sockets_.listen(task, {spec_.host, 0}, Entrance::kSparedBroker, i));
  registry_url_ = fmt::format("http://{}:{}", spec_.host, registry_port);
  control_url_ = fmt::format("http://{}:{}", spec_.host, control_port);
  addresses_ = json::Object{{"bootstrap_servers", brokers_at(spec_.ports)},
                            {"schema_registry", registry_url_},
                            {"control", control_url_}};
  return {};
}

Result<> Pump::announce(Task& task) {
  const std::string line = addresses_.text() + "\n";
  if (!arguments_.ready_file.empty())
    TRY(session_.host.write_file_atomically(task, arguments_.ready_file, line));
  if (session_.out.json()) return session_.out.raw(task, line);
  if (!command_.empty()) return {};
  return session_.out.say(
      task, fmt::format("A simulated cluster of three brokers is ready. In another terminal:\n\n"
                        "  export KAFKA_BOOTSTRAP_SERVERS={}\n"
                        "  export TAFFRAIL_BOOTSTRAP=$KAFKA_BOOTSTRAP_SERVERS\n"
                        "  export SCHEMA_REGISTRY_URL={}\n"
                        "  export {}={}\n"
                        "  taffrail sim fault 'lose_response on=produce#1'\n\n"
                        "Ctrl-C stops it.",
                        brokers_at(spec_.ports), registry_url_, kControlVariable, control_url_));
}

std::string Pump::brokers_at(const std::array<uint16_t, kBrokers>& ports) const {
  return taffrail::joined(ports, ",",
                          [&](uint16_t port) { return Endpoint{spec_.host, port}.text(); });
}

void Pump::append_to_journal(std::string_view bytes) {
  if (journal_state_)
    journal_state_ = journal_->write_at(*caller_, journal_bytes_, as_bytes(bytes));
  journal_bytes_ += bytes.size();
}

bool Pump::with_run(Task& task, const std::function<void(LiveRun&)>& use) {
  // Without this, a fiber that always has input would take the lock again before all others.
  task.scheduler().yield(task);
  const Result<Mutex::Lock> lock = turn_.lock(task);
  if (!lock || task.cancelled() || !serving_ || !journal_state_ || run_->is_over()) return false;
  caller_ = &task;
  run_->advance(session_.runtime.fine_now());
  const bool lasts = !run_->is_over();
  if (lasts) use(*run_);
  for (const Order& order : run_->take_orders()) carry_out(task, order);
  const Instant before = std::exchange(due_, session_.runtime.now() + run_->idle_time());
  if (due_ < before) due_changed_.notify_all();
  return lasts;
}

void Pump::carry_out(Task& task, const Order& order) {
  switch (order.kind) {
    case Order::Kind::kSend:
      return sockets_.send(order.id, order.bytes);
    case Order::Kind::kClose:
      return sockets_.close(order.id);
    case Order::Kind::kStart:
      if (!session_.stop.is_set()) programs_.start(task, order.id, options_for(order));
      return;
    case Order::Kind::kKill:
      return programs_.send(order.id, Signal::kKill);
    case Order::Kind::kTerminate:
      return programs_.send(order.id, Signal::kTerminate);
    case Order::Kind::kPause:
      return programs_.send(order.id, Signal::kPause);
    case Order::Kind::kResume:
      return programs_.send(order.id, Signal::kResume);
    case Order::Kind::kSay:
      if (!spec_.is_test) (void)session_.out.note(task, "taffrail: " + order.bytes);
      return;
  }
}

ProcessOptions Pump::options_for(const Order& order) const {
  const Program program = order.program;
  const bool is_spared = program != Program::kApplication;
  const std::string brokers = brokers_at(is_spared ? spec_.spared_ports : spec_.ports);
  ProcessOptions options{.arguments = command_, .output_to_us = spec_.is_test};
  if (is_spared)
    options.arguments = {"/bin/sh", "-c",
                         program == Program::kSetup  ? arguments_.setup
                         : program == Program::kFeed ? arguments_.feed
                                                     : arguments_.check};
  // Its warnings must not become rows, so they are shown only if it fails.
  if (program == Program::kSink)
    options.arguments = {
        "/bin/sh", "-c",
        R"(exec 3>&1; said=$({ /bin/sh -c "$0" 2>&1 >&3; echo " $?"; } | tail -c 4096); )"
        R"(status=${said##* }; [ "$status" = 0 ] || printf '%s\n' "${said% *}"; exit "$status")",
        order.bytes};
  for (std::string& word : options.arguments)
    word = taffrail::joined(split_at(word, "{brokers}"), brokers);
  // The variables of our own commands are replaced too, so that none leads to a real cluster.
  options.environment = {
      {"KAFKA_BOOTSTRAP_SERVERS", brokers}, {"SCHEMA_REGISTRY_URL", registry_url_},
      {kControlVariable, control_url_},     {"TAFFRAIL_SIM_DIR", scratch_directory()},
      {"TAFFRAIL_BOOTSTRAP", brokers},      {"TAFFRAIL_REGISTRY", registry_url_},
      {"TAFFRAIL_COMMAND_CONFIG", ""},      {kWorkerVariable, ""}};
  return options;
}

void Pump::keep_pace(Task& task, const bool& abandoned) {
  Instant next_progress = spec_.is_test ? session_.runtime.now() : Instant::never();
  std::optional<Instant> kill_at;
  while (!abandoned) {
    const Instant now = session_.runtime.now();
    if (session_.stop.is_set() && !kill_at) {
      if (spec_.is_test) return;
      kill_at = now + kTimeToExit;
      programs_.send_to_all(Signal::kTerminate);
    }
    if (kill_at && (now >= *kill_at || !programs_.any_runs())) return;
    std::optional<std::string> progress;
    const auto look = [&](LiveRun& run) {
      if (now >= next_progress) progress = run.progress();
    };
    if (!with_run(task, look)) return;
    if (progress) {
      next_progress = now + 500_ms;
      (void)session_.out.note(task, fmt::format("{}{}", kProgressMark, printable(*progress)));
    }
    while (due_changed_.wait(task, due_)) continue;
  }
}

void Pump::stop(Task& task) {
  serving_ = false;
  // A call that has begun may still start a process.
  const Result<Mutex::Lock> lock = turn_.lock(task);
  // Another cluster may have replaced the file.
  const std::string& ready_file = arguments_.ready_file;
  if (session_.host.read_whole_file(task, ready_file, 4_KiB).value_or("") ==
      addresses_.text() + "\n")
    (void)posix::withdraw_output(ready_file);
  programs_.stop(task);
  sockets_.stop(task);
  control_.stop(task);
}

Result<PumpedRun> Pump::finish(Task& task) {
  caller_ = &task;
  PumpedRun pumped{run_->finish(), programs_.last_status()};
  if (!journal_state_) return fail(journal_state_.error(), "the journal cannot be written");
  return pumped;
}

}  // namespace

Result<PumpedRun> pump_run(Task& task, Session& session, const RunArguments& arguments,
                           RunSpec spec, const std::string& directory, const bool& abandoned) {
  Pump pump(session, arguments, std::move(spec), directory);
  Result<> started = pump.start(task);
  if (started) pump.keep_pace(task, abandoned);
  pump.stop(task);
  TRY(started);
  return pump.finish(task);
}

}  // namespace taffrail::cli::outside
