// taffrail sim in the program of `./dev run`, which leaves the simulator out to start sooner. The
// command builds the whole program in this one's place, and passes its arguments on to that.
#include <string>
#include <utility>
#include <vector>

#include "cli/commands.h"
#include "cli/source_tree.h"

namespace taffrail::cli {
namespace {

using Words = std::vector<std::string>;

Result<ExitCode> build_and_simulate(Task& task, Session& session, const Words& words) {
  const std::string self = session.host.executable();
  const auto dev = TRY(dev_script(task, session.host));
  if (!dev)
    return fail(Errc::kUnsupported,
                "this program was built without the simulator; ./dev build taffrail includes it");
  TRY(build_missing(task, session.host, *dev, "the simulator", {"taffrail"}));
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
