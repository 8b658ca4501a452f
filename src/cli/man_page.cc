#include "cli/man_page.h"

#include <fmt/core.h>

#include "cli/version.h"

namespace taffrail::cli {
namespace {

constexpr ExitMeaning kExits[] = {
    {ExitCode::kOk, "The command succeeded, or the check passed."},
    {ExitCode::kFailed, "The command failed. The message gives the reason."},
    {ExitCode::kUsage, "The command line is invalid."},
    {ExitCode::kConfig, "The configuration is invalid."},
    {ExitCode::kCannotConnect, "No broker responds."},
    {ExitCode::kNotAllowed, "The request was refused."},
    {ExitCode::kNotFound, "There is no such topic, group, broker or file."},
    {ExitCode::kExists, "The topic or other object already exists."},
    {ExitCode::kTimedOut, "The command did not finish within --timeout."},
    {ExitCode::kUnhealthy,
     "The check found a problem, such as damaged data, missing brokers or an unfinished move."},
    {ExitCode::kViolated, "A simulated run violated an invariant or a promise: a bug was found."},
    {ExitCode::kNoProgress,
     "The application under test timed out, or had to be restarted too often."},
    {ExitCode::kNotDeterministic,
     "Even without faults, the tested application fails, writes nothing, or gives varying output."},
    {ExitCode::kCrashed,
     "The simulated brokers failed in an application's test: a bug in Taffrail."},
    {ExitCode::kHarness, "An application's test exceeded a limit, and has no verdict."},
    {ExitCode::kGoalMissed,
     "No simulated run failed, but some situations occurred too rarely, or faults never struck."},
    {ExitCode::kOtherBuild,
     "A result file or a journal of the simulator was written by another build."},
    {ExitCode::kInterrupted, "Interrupted."},
};

// Lines that begin with a dot or a quote are commands of troff, and '-' alone is a hyphen.
std::string troff(std::string_view text) {
  std::string out;
  for (const char c : text) {
    if ((c == '.' || c == '\'') && (out.empty() || out.back() == '\n')) out += "\\&";
    if (c == '\\')
      out += "\\e";
    else if (c == '-')
      out += "\\-";
    else
      out.push_back(c);
  }
  return out;
}

}  // namespace

std::span<const ExitMeaning> exit_meanings() { return kExits; }

std::string man_page(std::string_view help) {
  std::string out = fmt::format(
      ".TH TAFFRAIL 1 \"\" \"taffrail {}\" \"User Commands\"\n"
      ".SH NAME\n"
      "taffrail \\- a distributed log that speaks the Kafka protocol\n"
      ".SH SYNOPSIS\n"
      ".B taffrail\n"
      "[\\fIOPTIONS\\fR] \\fICOMMAND\\fR ...\n"
      ".SH DESCRIPTION\n"
      "One program holds the broker, its command line, and the simulator that tests it.\n"
      ".B taffrail up\n"
      "runs a cluster on this machine;\n"
      ".B taffrail serve\n"
      "runs one node of a cluster, as its configuration file says.\n"
      ".SH COMMANDS\n",
      troff(program_version()));
  // "## taffrail topic create", an empty line, and the help itself.
  constexpr std::string_view kTitle = "## ";
  for (size_t at = help.find(kTitle); at != std::string_view::npos;) {
    const size_t title_end = help.find('\n', at);
    const size_t next = help.find("\n## ", title_end);
    const std::string_view title = help.substr(at + kTitle.size(), title_end - at - kTitle.size());
    std::string_view body =
        help.substr(title_end, (next == std::string_view::npos ? help.size() : next) - title_end);
    while (body.starts_with('\n')) body.remove_prefix(1);
    while (body.ends_with('\n')) body.remove_suffix(1);
    out += fmt::format(".SS {}\n.nf\n{}\n.fi\n", troff(title), troff(body));
    at = next == std::string_view::npos ? next : next + 1;
  }
  out += ".SH EXIT STATUS\n";
  for (const ExitMeaning& exit : kExits)
    out += fmt::format(".TP\n.B {}\n{}\n", static_cast<int>(exit.code), troff(exit.meaning));
  out +=
      ".SH ENVIRONMENT\n.TP\n.B TAFFRAIL_BOOTSTRAP\nThe bootstrap brokers, if \\-b is not "
      "given.\n.TP\n.B NOTIFY_SOCKET\nThe socket on which a node reports that it is ready: see "
      "sd_notify(3).\n.SH FILES\n.TP\n.I /etc/taffrail/node.toml\nConfiguration of the node that "
      "taffrail.service runs.\n.B taffrail serve \\-\\-keys\nexplains its settings.\n";
  return out;
}

}  // namespace taffrail::cli
