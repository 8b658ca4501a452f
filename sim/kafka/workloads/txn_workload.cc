#include "sim/kafka/workloads/txn_workload.h"

#include "client/consumer/consumer.h"
#include "sim/kafka/checkers/txn_replicas.h"
#include "sim/kafka/streams.h"
#include "sim/kafka/wait.h"
#include "sim/kafka/workloads/client_notes.h"

namespace taffrail::sim {
namespace {

constexpr Duration kTxnTimeoutMax = 4_s;

// The workload's streams. Each program has two, from the last number on.
constexpr uint32_t kTxnSetupDraws = 0;
constexpr uint32_t kLateRequestDraws = 1;
constexpr uint32_t kFirstProgramDraws = 2;

TxnSession::Plan draw_plan(Stream& draws) {
  const uint64_t drawn = draws.draw(30, "plan");
  if (drawn < 21) return TxnSession::Plan::kCommit;
  if (drawn < 27) return TxnSession::Plan::kAbort;
  return drawn < 29 ? TxnSession::Plan::kDie : TxnSession::Plan::kCommitLate;
}

}  // namespace

TxnWorkload::TxnWorkload(SimCluster& cluster, TxnWorkloadOptions options)
    : cluster_(cluster), options_(std::move(options)) {
  history_.clock = [this] { return cluster_.world().now(); };
  Stream& setup = draws(kTxnSetupDraws);
  for (uint32_t i = 0; i < options_.programs; ++i) {
    const uint8_t version = setup.hits(1, 3, "version 1") ? 1 : 2;
    const Duration timeout =
        Duration::from_ms(setup.draw_between(500, kTxnTimeoutMax.ms(), "timeout"));
    programs_.push_back(
        {i, fmt::format("program-{}", i), version, timeout, options_.topic.partitions});
  }
}

Stream& TxnWorkload::draws(uint32_t which) {
  return cluster_.world().stream(StreamKind::kWorkload, kTransactionStream, which);
}

void TxnWorkload::spawn(std::string name, Client client) {
  const size_t machines = cluster_.client_count();
  const NodeId machine = cluster_.client(static_cast<uint32_t>(running_++ % machines));
  cluster_.world().spawn(machine, std::move(name),
                         [this, client = std::move(client)](Task& task, Runtime& runtime) {
                           client::Cluster view(runtime, cluster_.bootstrap());
                           client(task, view);
                           view.close(task);
                           --running_;
                         });
}

bool TxnWorkload::is_working(const Task& task) const {
  return !stop_ && !task.cancelled() && cluster_.world().now() < Instant{} + options_.length;
}

void TxnWorkload::pause(Task& task, client::Cluster& view, Stream& from, Duration most) {
  const int64_t stretch = std::max<int64_t>(options_.length.ms() / 10'000, 1);
  const Duration drawn = Duration::from_ms(from.draw_between(1, most.ms(), "pause") * stretch);
  const Duration left = Instant{} + options_.length - cluster_.world().now();
  (void)view.runtime().sleep_for(task, std::min(drawn, std::max(left, 1_ms)));
}

void TxnWorkload::start() {
  spawn("txn/setup", [this](Task& task, client::Cluster& view) {
    create_topics(task, view);
    if (created_) cluster_.world().after({}, [this] { start_clients(); });
  });
}

void TxnWorkload::create_topics(Task& task, client::Cluster& view) {
  Runtime& runtime = view.runtime();
  const auto has_coordinator = [&](protocol::CoordinatorType type) {
    const auto found = client::find_coordinator(task, view, "any", runtime.now() + 2_s, type);
    return found && found->error == protocol::ErrorCode::kNone;
  };
  while (!created_ && !stop_ && runtime.sleep_for(task, 100_ms)) {
    const auto made = client::Admin(view).create_topic(task, options_.topic, runtime.now() + 2_s);
    created_ = (made || made.error().code == Errc::kExists) &&
               has_coordinator(protocol::CoordinatorType::kTransaction) &&
               has_coordinator(protocol::CoordinatorType::kGroup);
  }
}

void TxnWorkload::start_clients() {
  for (TxnProgram& program : programs_)
    for (const bool is_rival : {false, true})
      spawn("txn/" + program.name, [this, &program, is_rival](Task& task, client::Cluster& view) {
        run_program(task, view, program, is_rival);
      });
  spawn("txn/late", [this](Task& task, client::Cluster& view) { run_late_requests(task, view); });
  spawn("txn/reader", [this](Task& task, client::Cluster& view) {
    read_output(
        task, view, [this](const client::Consumer&) { return stop_; },
        [this](int32_t partition, const TxnHistory::Output& output) {
          history_.read(partition, output);
        });
  });
}

// A rival starts now and then, as a second instance does whose supervisor took the first for dead.
void TxnWorkload::run_program(Task& task, client::Cluster& view, TxnProgram& program,
                              bool is_rival) {
  Stream& own = draws(kFirstProgramDraws + program.number * 2 + (is_rival ? 1 : 0));
  for (;;) {
    pause(task, view, own, is_rival ? 8_s : 400_ms);
    if (!is_working(task)) return;
    TxnSession session(view, program, history_, own);
    Result<> alive = session.open(task);
    while (alive && is_working(task)) {
      alive = session.transact(task, draw_plan(own));
      // Without a pause the next transaction meets the markers of this one.
      if (own.hits(1, 2, "a pause")) pause(task, view, own, 500_ms);
    }
    if (!alive)
      view.runtime().log().debug("workload", "{} ends: {}", program.name, alive.error().text());
    session.close(task);
  }
}

void TxnWorkload::run_late_requests(Task& task, client::Cluster& view) {
  Stream& own = draws(kLateRequestDraws);
  while (is_working(task)) {
    const TxnProgram& program = programs_[own.draw(programs_.size(), "which program")];
    if (send_late_request(task, view, program, own)) ++late_requests_;
    pause(task, view, own, 400_ms);
  }
}

void TxnWorkload::read_output(Task& task, client::Cluster& view,
                              const std::function<bool(const client::Consumer&)>& done,
                              const std::function<void(int32_t, const TxnHistory::Output&)>& take) {
  Runtime& runtime = view.runtime();
  client::Consumer consumer(view, {.isolation = protocol::IsolationLevel::kReadCommitted,
                                   .reset = client::ResetTo::kFail,
                                   .request_timeout = 2_s});
  for (int32_t p = 0; p < options_.topic.partitions; ++p)
    consumer.assign({kTxnOutputTopic, p}, client::StartAt::start());
  while (!done(consumer) && !task.cancelled()) {
    const auto polled = consumer.poll(task, runtime.now() + 500_ms);
    if (!polled) {
      (void)runtime.sleep_for(task, 100_ms);
      continue;
    }
    for (const client::Polled& some : *polled)
      for (const client::ConsumedRecord& record : some.records) {
        const TxnHistory::Output output = parse_output(record.value.value_or(""));
        note_output_read(runtime, some.from, record.offset, output);
        take(some.from.partition, output);
      }
  }
  consumer.close(task);
}

// Returns the group's offset afterwards.
Result<int64_t> TxnWorkload::commit_once_more(Task& task, client::Cluster& view,
                                              TxnProgram& program) {
  concluding_ = program.name;
  program.timeout = 60_s;  // The slowest worlds need more than was drawn.
  TxnSession session(view, program, history_, draws(kTxnSetupDraws));
  const auto commit = [&]() -> Result<int64_t> {
    const uint64_t before = history_.count(TxnHistory::Outcome::kCommitted);
    TRY(session.open(task));
    TRY(session.transact(task, TxnSession::Plan::kCommit));
    if (history_.count(TxnHistory::Outcome::kCommitted) == before)
      return fail(Errc::kRefused, program.name + " had to abort");
    return session.fetch_offset(task);
  };
  const Result<int64_t> offset = commit();
  session.close(task);
  return offset;
}

Result<> TxnWorkload::conclude(Task& task, client::Cluster& view) {
  Runtime& runtime = view.runtime();
  std::map<uint32_t, int64_t> offsets;
  for (TxnProgram& program : programs_)
    offsets[program.number] = TRY(commit_once_more(task, view, program));
  const Instant deadline = runtime.now() + 20_s;
  std::map<client::TopicPartition, Offset> ends;
  for (int32_t p = 0; p < options_.topic.partitions; ++p)
    ends[{kTxnOutputTopic, p}] =
        TRY(client::Admin(view).offsets(task, {kTxnOutputTopic, p}, deadline)).end;
  TxnHistory::Outputs outputs;
  const auto done = [&](const client::Consumer& consumer) {
    std::erase_if(ends,
                  [&](const auto& end) { return consumer.position(end.first) >= end.second; });
    return ends.empty() || runtime.now() >= deadline;
  };
  read_output(task, view, done, [&](int32_t partition, const TxnHistory::Output& output) {
    outputs[partition].push_back(output);
  });
  if (!ends.empty())
    return fail(Errc::kTimedOut, ends.begin()->first.text() + " cannot be read to its end");
  history_.conclude(std::move(outputs), std::move(offsets));
  return {};
}

std::optional<Violation> TxnWorkload::finish() {
  if (!created_ && options_.may_lack_brokers) return std::nullopt;
  const auto wait = [this](Duration usual) {
    return Wait(cluster_.world(), "transactions", usual);
  };
  if (auto stuck = wait(60_s).until([this] { return created_; },
                                    "the topics for transactions cannot be created"))
    return stuck;
  stop();
  const auto await_programs = [&](Duration usual) {
    return wait(usual).until([this] { return stopped(); },
                             "transactional programs do not come to an end");
  };
  if (auto stuck = await_programs(60_s)) return stuck;
  const auto open = [this]() -> std::optional<Missing> {
    return find_unfinished_transaction(cluster_);
  };
  if (auto stuck = wait(kTxnTimeoutMax + 15_s).until(open)) return stuck;
  // Each attempt is a new client, because the last may have asked a broker that is cut off for
  // good.
  for (int attempt = 0; attempt < 30 && !concluded_; ++attempt) {
    spawn("txn/last",
          [this](Task& task, client::Cluster& view) { concluded_ = conclude(task, view); });
    if (auto stuck = await_programs(600_s)) return stuck;
  }
  if (concluded_) return std::nullopt;
  return violated("liveness", "transactions do not work after healing: {}",
                  concluded_.error().text())
      .about(subject::group(concluding_))
      .about(subject::transactional_id(concluding_));
}

std::vector<Violation> TxnWorkload::judge() {
  std::vector<Violation> found = history_.check();
  for (Violation& one : check_transaction_replicas(cluster_)) found.push_back(std::move(one));
  return found;
}

void TxnWorkload::count(std::map<std::string, uint64_t>& reached) const {
  reached["transactions committed"] = history_.count(TxnHistory::Outcome::kCommitted);
  reached["transactions aborted"] = history_.count(TxnHistory::Outcome::kAborted);
  reached["transactions abandoned"] = history_.count(TxnHistory::Outcome::kOpen);
  reached["late transaction requests"] = late_requests_;
}

}  // namespace taffrail::sim
