// taffrail sim in the program of `./dev run`, which leaves the simulator out to start sooner. The
// command builds the whole program in this one's place, and passes its arguments on to that.
#include <string>
#include <utility>
#include <vector>

#include "cli/commands.h"

namespace taffrail::cli {
namespace {

using Words = std::vector<std::string>;

Result<ExitCode> run_to_end(Task& task, Host& host, Words command) {
  const auto process = TRY(host.start(task, {.arguments = std::move(command), .own_group = false}));
  const Result<ProcessExit> ended = process->wait(task);
  if (!ended) {
    (void)process->send(Signal::kTerminate);
    return std::unexpected(ended.error());
  }
  return ended->signal == 0 ? static_cast<ExitCode>(ended->code) : ExitCode::kFailed;
}

Result<ExitCode> build_and_simulate(Task& task, Session& session, const Words& words) {
  constexpr std::string_view kPlace = "build/release/taffrail";
  const std::string self = session.host.executable();
  const std::string dev = self.substr(0, self.rfind(kPlace)) + "dev";
  if (!self.ends_with(kPlace) || !TRY(session.host.path_exists(task, dev)))
    return fail(Errc::kUnsupported,
                "this program was built without the simulator; ./dev build taffrail includes it");
  TRY(session.host.write(task, Stream::kError,
                         "./dev run left the simulator out. The whole program is built now, "
                         "which takes several minutes.\n"));
  if (TRY(run_to_end(task, session.host, {dev, "build", "taffrail"})) != ExitCode::kOk)
    return fail(Errc::kUnsupported, "the simulator could not be built");
  const bool json = session.global.format == Format::kJson;
  Words command = json ? Words{self, "--output=json", "sim"} : Words{self, "sim"};
  command.insert(command.end(), words.begin(), words.end());
  return run_to_end(task, session.host, std::move(command));
}

}  // namespace

void add_sim(Subcommand root) {
  const Subcommand sim =
      root.add("sim", "Test clusters in a deterministic simulator, which is built at first use");
  sim.takes_all_words(sim.runs(&build_and_simulate));
}

}  // namespace taffrail::cli
