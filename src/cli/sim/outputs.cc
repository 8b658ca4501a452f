#include "cli/sim/outputs.h"

#include <fmt/core.h>

#include "posix/output_path.h"

namespace taffrail::cli {

Result<> OutputFile::check_path() const {
  if (path.empty()) return {};
  const Result<std::string> resolved = posix::resolve_output_path(path);
  if (!resolved) return fail(resolved.error(), std::string(option));
  return {};
}

Result<> OutputFile::check_content(Task& task, Session& session, std::string_view kind,
                                   const std::function<bool(std::string_view)>& may_replace) const {
  TRY(check_path());
  if (path.empty() || !TRY(session.host.path_exists(task, path))) return {};
  const Result<std::string> text = session.host.read_whole_file(task, path, 512_MiB);
  if (!text && text.error().code != Errc::kTooLarge) return std::unexpected(text.error());
  if (text && (text->empty() || may_replace(*text))) return {};
  return fail(Errc::kInvalid,
              fmt::format("{} {} would overwrite a file that is not {}; remove the file, or choose "
                          "another name",
                          option, path, kind));
}

Result<> OutputFile::check_differs_from(const std::string& other, std::string_view what) const {
  if (path.empty() || other.empty()) return {};
  const Result<std::string> ours = posix::resolve_output_path(path);
  const Result<std::string> theirs = posix::resolve_output_path(other);
  if (!ours || !theirs || *ours != *theirs) return {};
  return fail(Errc::kInvalid, fmt::format("{} {} would overwrite {}", option, path, what));
}

}  // namespace taffrail::cli
