// Goal: no task is ever active in two members of a streams group, no process has two copies of one,
// and once all is calm every task has its owner. Method: threads that join, leave, die, revoke
// late, replace static members and miss responses, drawn from a number, against a coordinator whose
// log is committed late, refused or lost, while topics and configs change.
#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "group/support/streams.h"

namespace taffrail::group::test {
namespace {

class StreamsStory {
 public:
  explicit StreamsStory(uint64_t seed) : bench_(seed, streams_options()), random_(seed + 1) {
    bench_.topics.streams = bench_.options.streams;
    if (seed % 2 == 0) bench_.topics.streams->assignment_interval = 1_s;
    if (seed % 3 == 0) bench_.topics.streams->initial_rebalance_delay = 3_s;
    resize_topics();
    for (size_t i = 0; i < 5; ++i) threads_.push_back(fresh_thread());
  }

  void run(int steps) {
    for (int i = 0; i < steps; ++i) {
      step();
      check();
    }
    calm_down();
    check_log();
  }

 private:
  struct Thread : StreamThread {
    Token waits_for = 0;
  };

  Thread fresh_thread() {
    Thread thread{{"m" + std::to_string(++started_), "p" + std::to_string(random_.below(3))}};
    thread.topology.push_back({.subtopology_id = "1", .source_topics = {"u"}});
    if (random_.chance(1, 2)) thread.instance = "of-" + thread.id;
    return thread;
  }

  void resize_topics() {
    partitions_ = 1 + static_cast<int32_t>(random_.below(6));
    for (const char* topic : {"t", "log", "u"}) bench_.topics.set(topic, partitions_);
  }

  // A thread has one request under way. If it gives that up, it reports its tasks again.
  void speak(Thread& thread) {
    if (thread.waits_for != 0) thread.reported.reset();
    thread.waits_for = bench_.streams_beat(thread.request());
  }
  void listen(Thread& thread) {
    if (!bench_.answered(thread.waits_for)) return;
    const ErrorCode code = thread.hear(bench_.get<StreamsBeatReply>(thread.waits_for));
    thread.waits_for = 0;
    RC_ASSERT(code != ErrorCode::kInvalidRequest);
  }

  void step() {
    Thread& thread = threads_[random_.below(threads_.size())];
    const uint64_t what = random_.below(100);
    if (what < 52) {
      if (thread.waits_for == 0 || random_.chance(1, 4)) speak(thread);
      if (random_.chance(9, 10)) listen(thread);
    } else if (what < 70) {
      thread.revoke();
    } else if (what < 73) {
      const bool leaves = random_.chance(2, 3);
      if (leaves) (void)thread.leave(bench_);
      const std::optional<std::string> instance = thread.instance;
      thread = fresh_thread();
      if (leaves && random_.chance(2, 3)) thread.instance = instance;
    } else if (what < 78) {
      const uint64_t most_ms = random_.chance(1, 4) ? 50'000 : 2'000;
      bench_.pass(Duration::from_ms(static_cast<int64_t>(random_.below(most_ms))));
    } else if (what < 80) {
      resize_topics();
      if (random_.chance(1, 4)) bench_.topics.drop("log");
      bench_.topics.streams->standby_replicas = static_cast<int32_t>(random_.below(3));
    } else if (what < 86) {
      commit_an_offset(thread);
    } else if (what < 91) {
      bench_.commit_all();
    } else if (what < 94) {
      bench_.commits_at_once = !bench_.commits_at_once;
    } else if (what < 97) {
      bench_.refuse_appends =
          random_.chance(2, 3) ? ErrorCode::kNone : ErrorCode::kCoordinatorNotAvailable;
    } else {
      bench_.fail_over();
    }
  }

  bool is_member(const Thread& thread) const {
    const StoredGroup* stored = bench_.table.find("g");
    return stored != nullptr && stored->streams.members.contains(thread.id);
  }

  // I-G3: an offset is accepted only if no other member runs its task.
  void commit_an_offset(const Thread& thread) {
    const int32_t epoch = std::max(thread.epoch - static_cast<int32_t>(random_.below(3)), 0);
    const auto partition = static_cast<int32_t>(random_.below(6));
    const Token token = bench_.commit(committing("g", thread.id, epoch, 1, partition));
    bench_.commit_all();
    const ErrorCode error = bench_.get<OffsetsReply>(token).error;
    // In the last epoch that a member has heard, it is never refused a task that it runs.
    if (thread.waits_for == 0 && epoch == thread.epoch &&
        thread.owned.active.contains({"0", partition}))
      RC_ASSERT(error != ErrorCode::kStaleMemberEpoch);
    if (error != ErrorCode::kNone) return;
    for (const Thread& other : threads_)
      if (&other != &thread && is_member(other))
        RC_ASSERT(!other.owned.active.contains({"0", partition}));
  }

  // I-G9, by what the threads run; and I-G7.
  void check() {
    TaskSet active;
    std::set<std::pair<std::string, StreamsTask>> copies;
    for (const Thread& thread : threads_) {
      if (!is_member(thread)) continue;
      for (const StreamsTask& task : thread.owned.active) {
        const bool has_one_owner = active.insert(task).second;
        RC_ASSERT(has_one_owner);
      }
      for (const TaskSet* role : {&thread.owned.active, &thread.owned.standby}) {
        for (const StreamsTask& task : *role) {
          const bool is_once_in_its_process = copies.emplace(thread.process, task).second;
          RC_ASSERT(is_once_in_its_process);
        }
      }
    }
    const StoredGroup* stored = bench_.table.find("g");
    if (stored == nullptr) return;
    RC_ASSERT(stored->streams.epoch.value().epoch >= highest_);
    highest_ = stored->streams.epoch->epoch;
  }

  // The rounds outlast the sessions of threads that died, but no thread is expelled meanwhile.
  void calm_down() {
    bench_.refuse_appends = ErrorCode::kNone;
    bench_.commits_at_once = true;
    bench_.commit_all();
    resize_topics();
    for (int round = 0; round < 35; ++round) {
      for (Thread& thread : threads_) {
        thread.revoke();
        speak(thread);
        listen(thread);
        // A leave may have been lost, and then the instance id is taken until its session ends.
        const bool waits = round < 25 && thread.last.error_code == ErrorCode::kUnreleasedInstanceId;
        if (round >= 4 && !waits) RC_ASSERT(thread.last.error_code == ErrorCode::kNone);
        check();
      }
      bench_.pass(2_s);
    }
    const auto described = bench_.streams_describe("g");
    RC_ASSERT(described.group_state == "Stable");
    RC_ASSERT(described.members.size() == threads_.size());
    size_t active = 0;
    for (const Thread& thread : threads_) {
      const auto& member = bench_.table.find("g")->streams.members.at(thread.id);
      RC_ASSERT(roles_in(member.target.value()) == thread.owned);
      active += thread.owned.active.size();
    }
    RC_ASSERT(active == 2 * static_cast<size_t>(partitions_));
  }

  // I-G5, through the bytes of the records and of a snapshot.
  void check_log() {
    std::map<std::string, size_t> last;
    for (size_t i = 0; i < bench_.log.size(); ++i) last[to_hex(encode(bench_.log[i]).first)] = i;
    Table compacted;
    for (size_t i = 0; i < bench_.log.size(); ++i) {
      const auto [key, value] = encode(bench_.log[i]);
      if (last.at(to_hex(key)) != i && random_.chance(1, 2)) continue;
      const auto view = value ? std::optional<ByteView>(value->view()) : std::nullopt;
      compacted.apply(decode(key, view).value().value());
    }
    RC_ASSERT(compacted == bench_.table);
    RC_ASSERT(Table::load(bench_.table.save()).value() == bench_.table);
  }

  Bench bench_;
  CounterRandom random_;
  std::vector<Thread> threads_;
  int32_t partitions_ = 0;
  int started_ = 0;
  int32_t highest_ = 0;
};

RC_GTEST_PROP(StreamsStories, NoTaskIsActiveInTwoMembers, (uint64_t seed)) {
  StreamsStory(seed).run(400);
}

}  // namespace
}  // namespace taffrail::group::test
