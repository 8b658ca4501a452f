#include "cli/support/typed.h"

#include <fmt/core.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <utility>

#include "cli/app.h"

namespace taffrail::cli::test {

std::optional<std::string> TestHost::environment(const std::string& name) const {
  const auto found = set_variables.find(name);
  return found == set_variables.end() ? std::nullopt : std::optional(found->second);
}

std::vector<std::pair<std::string, std::string>> TestHost::variables(
    std::string_view prefix) const {
  std::vector<std::pair<std::string, std::string>> found;
  for (const auto& [name, value] : set_variables)
    if (name.starts_with(prefix)) found.emplace_back(name, value);
  return found;
}

Result<size_t> TestHost::read_input(Task&, MutableBytes into, Instant) {
  const size_t n = std::min(into.size(), input.size());
  std::copy_n(input.begin(), n, into.begin());
  input.erase(0, n);
  return n;
}

Result<std::string> TestHost::read_password(Task&, std::string_view prompt) {
  if (!on_terminal) return fail(Errc::kInvalid, "standard input is not a terminal");
  error += fmt::format("{}\n", prompt);
  const std::string line = input.substr(0, input.find('\n'));
  input.erase(0, line.size() + 1);
  return line;
}

Result<> TestHost::write(Task& task, Stream stream, std::string_view text) {
  if (stream != Stream::kOutput && before_next_note) std::exchange(before_next_note, {})(task);
  if (stream == Stream::kOutput && before_output) TRY(before_output(task));
  if (stream == Stream::kOutput && broken_output) return std::unexpected(*broken_output);
  (stream == Stream::kOutput ? output : error) += text;
  return {};
}

Result<std::unique_ptr<Process>> TestHost::start(Task&, const ProcessOptions&) {
  return fail(Errc::kNotFound, "there are no programs here");
}

Result<> TestHost::terminate(const Instance& instance) {
  terminated.push_back(instance.pid);
  return {};
}

Result<std::vector<std::string>> TestHost::list_directory(Task&, const std::string& path) {
  std::set<std::string> names;
  for (const auto& [file, bytes] : files)
    if (const size_t from = path.size() + 1; file.starts_with(path + "/"))
      names.insert(file.substr(from, file.find('/', from) - from));
  if (names.empty()) return fail(Errc::kNotFound, path);
  return std::vector<std::string>(names.begin(), names.end());
}

Result<> TestHost::make_directories(Task&, const std::string&) { return {}; }

Result<std::string> TestHost::make_temporary_directory(Task&, const std::string& prefix) {
  return "/tmp/" + prefix;
}

Result<> TestHost::remove_tree(Task&, const std::string&) { return {}; }

Result<bool> TestHost::path_exists(Task&, const std::string& path) { return files.contains(path); }

Result<std::string> TestHost::read_whole_file(Task&, const std::string& path, ByteCount limit) {
  const auto found = files.find(path);
  if (found == files.end()) return fail(Errc::kNotFound, path);
  if (found->second.size() > limit) return fail(Errc::kTooLarge, path);
  return found->second;
}

Result<> TestHost::write_file_atomically(Task&, const std::string& path, std::string_view bytes) {
  files[path] = bytes;
  return {};
}

Result<> TestHost::write_private_file(Task&, const std::string& path, std::string_view bytes,
                                      IfExists if_exists) {
  if (if_exists == IfExists::kFail && files.contains(path)) return fail(Errc::kExists, path);
  files[path] = bytes;
  private_files.insert(path);
  return {};
}

Result<> TestHost::make_private_directory(Task&, const std::string&) { return {}; }

bool TestHost::is_world_readable(Task&, const std::string& path) {
  return files.contains(path) && !private_files.contains(path);
}

std::string TestHost::format_time(WallTime time, Zone zone) const {
  int64_t ms = time.ms + (zone == Zone::kLocal ? ahead_of_utc_ms : 0);
  // Howard Hinnant's civil_from_days, for days after 1970.
  const int64_t z = ms / 86'400'000 + 719'468;
  ms %= 86'400'000;
  const int64_t era = z / 146'097;
  const int64_t doe = z - era * 146'097;
  const int64_t yoe = (doe - doe / 1460 + doe / 36'524 - doe / 146'096) / 365;
  const int64_t doy = doe - (365 * yoe + yoe / 4 - yoe / 100);
  const int64_t mp = (5 * doy + 2) / 153;
  const int64_t month = mp < 10 ? mp + 3 : mp - 9;
  return fmt::format("{:04}-{:02}-{:02} {:02}:{:02}:{:02}.{:03}{}",
                     yoe + era * 400 + (month <= 2 ? 1 : 0), month, doy - (153 * mp + 2) / 5 + 1,
                     ms / 3'600'000, ms / 60'000 % 60, ms / 1000 % 60, ms % 1000,
                     zone == Zone::kUtc ? "Z" : "");
}

namespace {

sim::ClusterOptions with_small_nodes(sim::ClusterOptions options) {
  options.config.storage.wal_segment_bytes = 4_MiB;
  options.config.storage.memory = 4_MiB;
  return options;
}

}  // namespace

Terminal::Terminal(uint64_t seed, uint32_t brokers, NodeConfig config)
    : Terminal(seed, [&](sim::World&) {
        return sim::ClusterOptions{.brokers = brokers, .config = std::move(config)};
      }) {}

Terminal::Terminal(uint64_t seed, const std::function<sim::ClusterOptions(sim::World&)>& options)
    : world(seed), cluster(world, with_small_nodes(options(world))) {
  EXPECT_TRUE(cluster.await_serving(300_s));
}

Said Terminal::type(const std::vector<std::string>& words, const std::string& input,
                    Duration limit) {
  auto parsed = parse_command_line(words);
  if (const auto* answer = std::get_if<Answer>(&parsed))
    return {answer->code, answer->out, answer->error};
  auto& invocation = std::get<Invocation>(parsed);
  if (invocation.global.bootstrap == GlobalOptions().bootstrap) {
    invocation.global.bootstrap.clear();
    for (const Endpoint& at : cluster.bootstrap().bootstrap)
      invocation.global.bootstrap += (invocation.global.bootstrap.empty() ? "" : ",") + at.text();
  }
  host.input = input;
  host.output.clear();
  host.error.clear();
  Said said;
  const bool ended = world.run_fiber(
      cluster.client(0),
      [&](Task& task, Runtime& runtime) {
        Event stop;
        Out out(host, invocation.global.format);
        Session session{runtime, host, stop, out, invocation.global};
        Scope command;
        bool done = false;
        WaitQueue ended_queue;
        runtime.spawn(command, "command", [&](Task& t) {
          const Result<ExitCode> code = invocation.body(t, session);
          said.code = code ? *code : exit_code_of(code.error());
          if (!code && code.error().code != Errc::kCancelled)
            host.error += error_text(code.error(), out.suggestion());
          done = true;
          ended_queue.notify_all();
        });
        Scope beside;
        if (meanwhile) runtime.spawn(beside, "meanwhile", [&](Task& t) { meanwhile(t, runtime); });
        const Instant give_up = runtime.now() + limit;
        while (!done && ended_queue.wait(task, give_up)) {
        }
        if (!done) {
          stop.set();
          if (!invocation.winds_down) command.cancel();
        }
        command.join(task);
        beside.cancel();
        beside.join(task);
      },
      limit + 60_s);
  EXPECT_TRUE(ended) << "a command does not end after Ctrl-C: " << testing::PrintToString(words);
  EXPECT_FALSE(world.failure()) << line_of(world.failure());
  said.out = host.output;
  said.error = host.error;
  return said;
}

Said Terminal::type_with_step(const std::vector<std::string>& words,
                              const std::function<void(Task&, client::Cluster&, Instant)>& step,
                              const std::string& input) {
  meanwhile = [&](Task&, Runtime& runtime) {
    host.before_next_note = [&](Task& task) {
      client::Cluster other(runtime, cluster.bootstrap());
      step(task, other, runtime.now() + 10_s);
      other.close(task);
      EXPECT_TRUE(runtime.sleep_for(task, 1_s));
    };
  };
  const Said said = type(words, input);
  meanwhile = nullptr;
  host.before_next_note = nullptr;
  return said;
}

std::string Terminal::ok(const std::vector<std::string>& words, const std::string& input) {
  const Said said = type(words, input);
  EXPECT_EQ(said.code, ExitCode::kOk) << testing::PrintToString(words) << said.out << said.error;
  return said.out;
}

}  // namespace taffrail::cli::test
