#include "cli/source_tree.h"

#include <fmt/core.h>

#include <utility>

namespace taffrail::cli {

Result<bool> has_companion(Task& task, Host& host, const std::string& folder,
                           const std::string& path) {
  if (!TRY(host.path_exists(task, folder + path))) return false;
  if (const std::string top = folder + path.substr(0, path.find('/')); host.is_planted(task, top))
    return fail(Errc::kRefused, fmt::format("{} is not run, because another user has put {} there",
                                            folder + path, top));
  return true;
}

Result<std::optional<std::string>> dev_script(Task& task, Host& host) {
  constexpr std::string_view kPlace = "/build/release/taffrail";
  const std::string self = host.executable();
  if (!self.ends_with(kPlace)) return std::nullopt;
  const std::string tree = self.substr(0, self.size() - kPlace.size() + 1);
  if (!TRY(has_companion(task, host, tree, "dev"))) return std::nullopt;
  return tree + "dev";
}

Result<> build_missing(Task& task, Host& host, const std::string& dev, std::string_view part,
                       const std::vector<std::string>& targets) {
  TRY(host.write(task, Stream::kError,
                 fmt::format("This build lacks {}. The whole program is built now, which takes "
                             "several minutes.\n",
                             part)));
  std::vector<std::string> command{dev, "build"};
  command.insert(command.end(), targets.begin(), targets.end());
  if (TRY(run_to_end(task, host, std::move(command))) != ExitCode::kOk)
    return fail(Errc::kUnsupported, fmt::format("{} could not be built", part));
  return {};
}

Result<ExitCode> run_to_end(Task& task, Host& host, std::vector<std::string> command) {
  const auto process = TRY(host.start(task, {.arguments = std::move(command), .own_group = false}));
  const Result<ProcessExit> ended = process->wait(task);
  if (!ended) {
    (void)process->send(Signal::kTerminate);
    return std::unexpected(ended.error());
  }
  return ended->signal == 0 ? static_cast<ExitCode>(ended->code) : ExitCode::kFailed;
}

}  // namespace taffrail::cli
