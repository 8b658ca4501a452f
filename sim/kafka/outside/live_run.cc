#include "sim/kafka/outside/live_run.h"

#include "sim/kafka/outside/run.h"

namespace taffrail::sim::outside {
namespace {

/// The world moves at most this far in one call of advance().
constexpr Duration kAdvanceMax = 250_ms;
/// The brokers refuse timestamps that are far ahead, so their wall clocks lag at most this much.
constexpr Duration kSkippedMax = 60_s;
/// Beyond this, the journal gets only the end of each process's output.
constexpr size_t kJournalledOutputBytesMax = 1_MiB;

class PacedRun final : public LiveRun {
  using Kind = JournalEntry::Kind;

 public:
  PacedRun(RunSpec spec, Writer journal)
      : journal_(std::move(journal)), run_(std::move(spec), {}) {}

  void advance(Instant now) override {
    const Duration passed = std::max(now - last_.value_or(now), Duration{});
    last_ = now;
    time_ = time_ + std::min(passed, kAdvanceMax);
    skipped_ = skipped_ + passed - std::min(passed, kAdvanceMax);
    run_.stage().world.run_due(run_.origin() + time_);
    if (time_ >= checked_ + kCheckpointInterval) write_hash(Kind::kCheckpoint);
    if (skipped_ >= kSkippedMax)
      report({Kind::kSkipped, 0, static_cast<uint32_t>(std::exchange(skipped_, {}).ms() / 1000)});
    if (journal_ && !run_.stage().spec.is_test && !run_.stage().oracles.is_checking()) {
      write_hash(Kind::kEnd, run_.stage().now());
      journal_ = nullptr;
    }
  }

  Duration idle_time() override {
    return std::clamp(run_.stage().world.engine().next_time() - (run_.origin() + time_), 1_ms,
                      50_ms);
  }
  std::vector<Order> take_orders() override { return std::exchange(run_.stage().orders, {}); }

  void opened(uint64_t connection, Entrance entrance, uint32_t broker) override {
    report({Kind::kOpened, connection,
            static_cast<uint32_t>(entrance) * kBrokers + broker % kBrokers});
  }
  void received(uint64_t connection, std::string_view bytes) override {
    if (!is_over()) report({Kind::kReceived, connection, 0, bytes});
  }
  void closed(uint64_t connection) override { report({Kind::kClosed, connection}); }

  void printed(uint64_t process, std::string_view bytes) override {
    printed_bytes_ += bytes.size();
    if (printed_bytes_ <= kJournalledOutputBytesMax)
      return report({Kind::kPrinted, process, 0, bytes});
    std::string& tail = tails_[process].append(bytes);
    tail.erase(0, tail.size() - std::min(tail.size(), kOutputTailBytes));
  }
  void exited(uint64_t process, int32_t status) override {
    report_tails();
    report({Kind::kExited, process, static_cast<uint32_t>(status)});
  }

  Result<uint32_t> arm(std::string_view line) override {
    TRY(parse_fault_line(line, !run_.stage().spec.command.empty()));
    return enter({Kind::kArm, 0, 0, line});
  }
  void heal() override { report({Kind::kHeal}); }
  const std::vector<FaultStatus>& faults() const override { return run_.faults().statuses(); }
  std::string progress() const override { return run_.director().progress(); }
  bool is_over() const override { return run_.stage().is_over(); }

  Outcome finish() override {
    report_tails();
    write_hash(Kind::kCheckpoint);
    Outcome outcome = run_.judge();
    const Stage& stage = run_.stage();
    Instant focus = stage.story.strikes.empty() ? stage.now() : stage.story.strikes[0].when;
    if (stage.world.failure()) focus = stage.world.failure()->at.value_or(stage.now());
    write_hash(Kind::kEnd, focus);
    return outcome;
  }

 private:
  Result<uint32_t> enter(JournalEntry entry) {
    entry.at = time_;
    if (journal_) journal_(journal_frame(entry));
    return run_.apply(entry);
  }
  void report(const JournalEntry& entry) { (void)enter(entry); }

  void report_tails() {
    for (const auto& [process, tail] : std::exchange(tails_, {}))
      report({Kind::kPrinted, process, 0, "\n(output is left out here)\n" + tail});
  }

  void write_hash(Kind kind, Instant focus = {}) {
    checked_ = time_;
    run_.stage().world.run_to(run_.origin() + time_);
    report({kind, static_cast<uint64_t>(focus.ns), 0, run_.stage().world.hash().text()});
  }

  Writer journal_;
  JournalledRun run_;
  std::optional<Instant> last_;  ///< The pump's clock at the last advance().
  Duration time_;                ///< Since the run's origin. The world's clock may be behind it.
  Duration checked_;
  Duration skipped_;
  size_t printed_bytes_ = 0;
  std::map<uint64_t, std::string> tails_;
};

}  // namespace

Result<std::unique_ptr<LiveRun>> LiveRun::start(RunSpec spec, Writer journal) {
  TRY(check_spec(spec));
  if (journal) journal(journal_head(spec));
  return std::make_unique<PacedRun>(std::move(spec), std::move(journal));
}

}  // namespace taffrail::sim::outside
