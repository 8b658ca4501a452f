#include "cli/run.h"

#include <fmt/core.h>

#include <cstdio>

#include "cli/app.h"
#include "cli/node/serve.h"
#include "node/shard/secondary_shard.h"
#include "posix/cpu_quota.h"
#include "posix/node.h"

namespace taffrail::cli {
namespace {

// Prints directly, because no runtime exists yet.
int print(const Answer& answer) {
  fmt::print("{}", answer.out);
  fmt::print(stderr, "{}", answer.error);
  return static_cast<int>(answer.code);
}

ExitCode report(Task& task, Session& session, const Error& error) {
  if (error.code == Errc::kCancelled) return ExitCode::kInterrupted;
  // If standard error is closed too, only the exit status reports the failure.
  (void)session.host.write(task, Stream::kError, error_text(error, session.out.suggestion()));
  return exit_code_of(error);
}

posix::NodeOptions world_for(const std::vector<std::string>& arguments,
                             const Invocation& invocation) {
  posix::NodeOptions options;
  options.data_dirs = {"/"};
  options.arguments = arguments;
  options.log.level = LogLevel::kWarn;
  if (invocation.logs_as_node) {
    options.log.level = invocation.log_level;
    options.log.node = *invocation.logs_as_node;
  }
  // Reading a node's configuration takes most of the usual stack.
  options.stack_bytes = std::max<ByteCount>(invocation.stack_bytes, 512_KiB);
  options.cancel_on_signal = !invocation.winds_down;
  options.outlives_interrupts = invocation.outlives_interrupts;
  options.handle_signals = !invocation.computes;
  return options;
}

int outcome(const Result<>& world, ExitCode code) {
  if (world) return static_cast<int>(code);
  return print({"", error_text(world.error()), ExitCode::kFailed});
}

int run_command(const std::vector<std::string>& arguments, const Invocation& invocation) {
  ExitCode code = ExitCode::kFailed;
  const Result<> world =
      posix::run_node(world_for(arguments, invocation), [&](Task& task, posix::Shard& shard) {
        Out out(shard.host, invocation.global.format);
        Session session{shard.runtime, shard.host, shard.stop, out, invocation.global};
        const Result<ExitCode> done = invocation.body(task, session);
        code = done ? *done : report(task, session, done.error());
      });
  return outcome(world, code);
}

int run_serve(const std::vector<std::string>& arguments, const Invocation& invocation) {
  // A first runtime only reads the configuration, which names the node's data directories.
  ExitCode code = ExitCode::kFailed;
  std::optional<NodePlan> plan;
  const Result<> asked =
      posix::run_node(world_for(arguments, invocation), [&](Task& task, posix::Shard& shard) {
        Out out(shard.host, invocation.global.format);
        Session session{shard.runtime, shard.host, shard.stop, out, invocation.global};
        auto read = invocation.configure_node(task, session);
        if (read)
          plan = *std::move(read);
        else
          code = read.error().code == Errc::kInvalid
                     ? (report(task, session, read.error()), ExitCode::kConfig)
                     : report(task, session, read.error());
      });
  if (!asked || !plan) return outcome(asked, code);

  const NodeConfig& config = plan->config;
  posix::NodeOptions options = world_for(arguments, invocation);
  options.stack_bytes = {};
  options.data_dirs = config.data_dirs;
  options.shards = config.shards;
  if (config.poll_us >= 0)
    options.poll_before_sleep = 1_us * config.poll_us;
  else if (posix::has_cores_to_spare())
    options.poll_before_sleep = 50_us;
  options.log.level = invocation.log_level;
  options.log.node = std::to_string(config.id.value);
  const auto shards = std::make_shared<NodeShards>();
  const Result<> served = posix::run_node(options, [&](Task& task, posix::Shard& shard) {
    if (shard.runtime.shard() != ShardId(0)) {
      SecondaryShard secondary(shard.runtime, config, shards);
      secondary.wait_released(task);
      return;
    }
    Out out(shard.host, invocation.global.format);
    Session session{shard.runtime, shard.host, shard.stop, out, invocation.global};
    const Result<> done = serve_node(task, session, *plan, shards, invocation.stop_with_input);
    code = done ? ExitCode::kOk : report(task, session, done.error());
    // A restart cannot fix an invalid configuration, a duplicate id or a decommissioned node.
    const auto is = [&](Errc what) { return !done && done.error().code == what; };
    if (is(Errc::kInvalid) || is(Errc::kExists) || is(Errc::kFenced)) code = ExitCode::kConfig;
  });
  return outcome(served, code);
}

}  // namespace

int run_main(const std::vector<std::string>& arguments) {
  const auto parsed = parse_command_line(arguments);
  if (const auto* answer = std::get_if<Answer>(&parsed)) return print(*answer);
  const auto& invocation = std::get<Invocation>(parsed);
  return invocation.configure_node ? run_serve(arguments, invocation)
                                   : run_command(arguments, invocation);
}

}  // namespace taffrail::cli
