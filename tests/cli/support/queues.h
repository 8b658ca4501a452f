// Steps that the tests of queues share.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "cli/support/typed.h"

namespace taffrail::cli::test {

/// "job-0" and so on, one on each line.
inline std::string job_lines(int count) {
  std::string lines;
  for (int i = 0; i < count; ++i) lines += "job-" + std::to_string(i) + "\n";
  return lines;
}

/// Letters and digits that no codec makes much smaller.
inline std::string noisy_job(size_t size) {
  std::string text;
  for (uint64_t state = 1; text.size() < size;) {
    state = state * 6'364'136'223'846'793'005 + 1;
    text += "0123456789abcdefghijklmnopqrstuv"[state >> 59];
  }
  return text;
}

inline std::vector<std::string> in_any_order(std::string_view text) {
  std::vector<std::string> lines;
  for (size_t end = 0; (end = text.find('\n')) != std::string_view::npos;
       text.remove_prefix(end + 1))
    lines.emplace_back(text.substr(0, end));
  std::ranges::sort(lines);
  return lines;
}

/// Accepts and returns all records that `queue` has.
inline std::string take_all(Terminal& t, const std::string& queue) {
  return t.ok({"queue", "take", queue, "--idle", "3"});
}

/// Rejects `count` records, and gives their dead letters time to be committed.
inline void reject_jobs(Terminal& t, const std::string& queue, int count) {
  t.ok({"queue", "take", queue, "--reject", "-n", std::to_string(count)});
  t.world.run_for(3_s);
}

/// Runs `body` on the terminal's machine with a client of the cluster.
inline void as_queue_client(Terminal& t,
                            const std::function<void(Task&, Runtime&, client::Cluster&)>& body) {
  const auto run = [&](Task& task, Runtime& runtime) {
    client::Cluster cluster(runtime, t.cluster.bootstrap());
    body(task, runtime, cluster);
    cluster.close(task);
  };
  EXPECT_TRUE(t.world.run_fiber(t.cluster.client(0), run, 600_s));
}

}  // namespace taffrail::cli::test
