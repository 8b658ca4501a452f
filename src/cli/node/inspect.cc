// taffrail inspect wal | segment | data FILE. Opens nothing for writing: safe on a live directory.
// Exit status: kOk clean, kUnhealthy damage found.
#include "storage/recovery/inspect.h"

#include <fmt/core.h>

#include "cli/commands.h"
#include "cli/node/disk_path.h"

namespace taffrail::cli {
namespace {

struct Inspect {
  std::string file;
  uint64_t rows = 100;
};

std::string_view kind_name(EntryKind kind) {
  switch (kind) {
    case EntryKind::kNoop:
      return "noop";
    case EntryKind::kConfig:
      return "config";
    case EntryKind::kBatch:
      return "batch";
    case EntryKind::kCommand:
      return "command";
  }
  return "?";
}

Result<ExitCode> inspect(Task& task, Session& session, const Inspect& options) {
  if (!TRY(session.host.path_exists(task, options.file)))
    return fail(Errc::kNotFound, fmt::format("{}: no such file", options.file));
  const std::string path = disk_path(session.host.current_directory(), options.file);
  const InspectReport report =
      TRY(inspect_file(task, session.runtime.disk(), path, static_cast<size_t>(options.rows)));
  TRY(session.out.say(task,
                      fmt::format("{}: {}", printable(options.file), printable(report.format))));
  Table table{{"POSITION", "KIND", "LOG", "SEQUENCE", "INDEX", "TERM", "WHAT", "OFFSET", "BYTES",
               "DATA FILE", "DATA POSITION"},
              {}};
  for (const InspectRow& row : report.rows) {
    const bool entry = row.kind == "entry";
    const bool placed = row.place.file != 0;
    table.rows.push_back(
        {static_cast<int64_t>(row.position), row.kind, row.log ? Value(row.log->text()) : Value(),
         static_cast<int64_t>(row.sequence.value), row.meta.index.value, row.meta.term.value,
         entry ? Value(std::string(kind_name(row.meta.kind))) : Value(), row.meta.base_offset.value,
         static_cast<int64_t>(row.size_bytes),
         placed ? Value(data_file_name(row.place.file)) : Value(),
         placed ? Value(int64_t{row.place.position}) : Value()});
  }
  TRY(session.out.table(task, table));
  if (report.truncated)
    TRY(session.out.note(
        task,
        fmt::format("only the first {} rows are shown; --rows COUNT shows more", options.rows)));
  for (const Damage& damage : report.damage)
    TRY(session.out.note(task,
                         fmt::format("damage at {}: {}", damage.position, printable(damage.what))));
  return report.damage.empty() ? ExitCode::kOk : ExitCode::kUnhealthy;
}

}  // namespace

void add_inspect(Subcommand root) {
  const Subcommand parent =
      root.add_group("inspect", "Examine a node's files without changing them");
  for (const auto& [name, help] : {std::pair{"wal", "Show a file of the write-ahead log"},
                                   std::pair{"segment", "Show a segment file of a partition"},
                                   std::pair{"data", "Show the batches in a data file"}}) {
    const Subcommand c = parent.add(name, help);
    Inspect& o = c.runs(&inspect);
    c.option("FILE", o.file, "The file to examine").required();
    c.option("--rows", o.rows, "Maximum number of rows to show").shows_default();
  }
}

}  // namespace taffrail::cli
