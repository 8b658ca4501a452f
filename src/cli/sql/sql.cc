// taffrail sql [QUERY]: runs one query on topics, or offers a prompt.
#include <fmt/core.h>

#include "cli/base/quantity.h"
#include "cli/commands.h"
#include "cli/completion.h"
#include "cli/records/input.h"
#include "cli/schema/address.h"
#include "cli/schema/schema_lookup.h"
#include "cli/sql/result_printer.h"
#include "cli/with_cluster.h"

namespace taffrail::cli {
namespace {

constexpr ByteCount kQueryFileMax = 1_MiB;
constexpr std::string_view kPromptHelp =
    R"(End a query with a semicolon. Ctrl-C ends a running query, and Ctrl-D leaves.

  .tables                list the topics
  .mode table|csv|json   choose the output format
  .follow on|off         let the next queries keep running on new records
  .help, .quit

Each topic is a table with the columns partition, offset, timestamp, key, value and headers.
`select *` leaves out raw_value, value_format, value_error and value_schema_id, and the key's too.
The functions of SQLite are joined by now(), ago('15m'), millis('2026-12-18 10:30'), iso_time(ms),
time_bucket('5m', ms), header(headers, 'name') and base64(bytes).

  select * from orders where timestamp > ago('5m') limit 10;
  select value->>'customer', count(*) from orders group by 1;
)";

struct Sql {
  std::optional<std::string> text;
  std::string file;
  std::string output;  ///< Empty: as the flag before the subcommand says.
  bool exact = false;
  bool follows = false;
  std::string registry;
  std::string time_limit;
  std::string memory_limit = "1GiB";
  query::Limits limits;
};

ResultFormat result_format(std::string_view name) {
  if (name == "csv") return ResultFormat::kCsv;
  return name == "json" ? ResultFormat::kJson : ResultFormat::kTable;
}

/// Runs `body` in a fiber of its own, which Ctrl-C cancels.
Result<> interruptibly(Task& task, Session& session, const std::function<Result<>(Task&)>& body) {
  Result<> done;
  Scope work;
  Scope watch;
  session.runtime.spawn(work, "cli/sql", [&](Task& own) { done = body(own); });
  session.runtime.spawn(watch, "cli/sql/interrupt", [&](Task& own) {
    if (session.stop.wait(own)) work.cancel();
  });
  work.join(task);
  watch.cancel();
  watch.join(task);
  return done;
}

class SqlShell {
 public:
  SqlShell(Session& session, client::Cluster& cluster, const Sql& options)
      : session_(session),
        cluster_(cluster),
        schemas_(make_schema_lookup(session, cluster, options.registry)),
        limits_(options.limits),
        format_(options.exact ? ResultFormat::kExactCsv : result_format(options.output)),
        follows_(options.follows) {
    limits_.broker_time_max = session.timeout();
    limits_.shares_loop = false;
  }

  /// A mistake that has a place is printed here, and gives its exit code.
  Result<ExitCode> run(Task& task, std::string_view text) {
    ResultPrinter printer(session_, format_, follows_);
    query::Answer<query::Progress> done;
    TRY(interruptibly(task, session_, [&](Task& own) -> Result<> {
      done =
          (follows_ ? query::follow : query::run)(own, cluster_, schemas_, text, limits_, printer);
      return {};
    }));
    TRY(printer.finish(task, done ? &*done : nullptr));
    if (done) return ExitCode::kOk;
    const Error& error = done.error().error;
    if (done.error().at) {
      TRY(session_.out.note(task, "taffrail: " + query::shown_in(done.error(), text)));
      return exit_code_of(error);
    }
    if (error.cause == Cause::kTimeLimit) session_.out.suggest("raise --time-limit");
    if (error.cause == Cause::kMemoryLimit)
      session_.out.suggest(
          "raise --memory-limit, or narrow the query by partition, offset or time");
    if (client::kafka_code(error) == protocol::ErrorCode::kTopicAuthorizationFailed)
      session_.out.suggest("a query needs the right Read on each of its topics");
    return std::unexpected(error);
  }

  Result<ExitCode> prompt(Task& task) {
    TRY(session_.out.note(task, "End a query with a semicolon. Type .help for help."));
    LineReader input(session_.host);
    std::string typed;
    for (;;) {
      // Each Ctrl-C sets the event, which cannot be cleared otherwise.
      std::destroy_at(&session_.stop);
      std::construct_at(&session_.stop);
      if (query::is_blank(typed)) typed.clear();
      TRY(session_.host.write(task, Stream::kError, typed.empty() ? "sql> " : "...> "));
      std::optional<std::string> line;
      const Result<> read = interruptibly(task, session_, [&](Task& own) -> Result<> {
        line = TRY(input.next(own));
        return {};
      });
      if (!read && !session_.stop.is_set()) return std::unexpected(read.error());
      if (!read || !line) TRY(session_.out.note(task, ""));
      if (read && (!line || (typed.empty() && is_farewell(*line)))) return ExitCode::kOk;
      if (read && typed.empty() && line->starts_with('.'))
        TRY(obey(task, *line));
      else if (read)
        TRY(run_finished(task, typed.append(*line).append("\n")));
      if (session_.stop.is_set()) typed.clear();
    }
  }

 private:
  static std::string_view trimmed_command(std::string_view line) {
    return line.substr(0, line.find_last_not_of(" \t\r;") + 1);
  }
  static bool is_farewell(std::string_view line) {
    line = trimmed_command(line);
    return line == ".quit" || line == ".exit" || line == "quit" || line == "exit" || line == "\\q";
  }

  // Only an error of the output ends the prompt.
  Result<> run_and_go_on(Task& task, std::string_view text) {
    const Result<ExitCode> code = run(task, text);
    if (code) return {};
    if (session_.out.verdict_on(code.error()) != code.error()) return std::unexpected(code.error());
    if (code.error().code == Errc::kCancelled) return session_.out.note(task, "\ncancelled");
    if (session_.out.suggestion().empty()) suggest_next_step(session_.out, cluster_, code);
    const std::string message = error_text(code.error(), session_.out.suggestion());
    session_.out.suggest("");
    return session_.host.write(task, Stream::kError, message);
  }

  // Takes the whole statements off the front of `typed`.
  Result<> run_finished(Task& task, std::string& typed) {
    while (const std::optional<size_t> length = query::statement_length(typed)) {
      const std::string text = typed.substr(0, *length);
      typed.erase(0, *length);
      if (!query::is_blank(text) && !session_.stop.is_set()) TRY(run_and_go_on(task, text));
    }
    return {};
  }

  Result<> obey(Task& task, std::string_view line) {
    line = trimmed_command(line);
    if (line == ".help") return session_.out.raw(task, kPromptHelp);
    if (line == ".tables" || line == ".topics") {
      const bool followed = std::exchange(follows_, false);
      const Result<> listed = run_and_go_on(task, "show topics");
      follows_ = followed;
      return listed;
    }
    if (line == ".follow on" || line == ".follow off")
      follows_ = line == ".follow on";
    else if (line == ".mode table" || line == ".mode csv" || line == ".mode json")
      format_ = result_format(line.substr(line.find(' ') + 1));
    else
      return session_.out.note(task, printable(line) + " is not a command; .help lists them");
    return {};
  }

  Session& session_;
  client::Cluster& cluster_;
  const query::SchemaLookup schemas_;
  query::Limits limits_;
  ResultFormat format_;
  bool follows_;
};

// Nothing: the user gets a prompt.
Result<std::optional<std::string>> query_text(Task& task, Session& session, const Sql& options) {
  if (options.text && *options.text != "-") return options.text;
  std::string text;
  if (!options.file.empty() && options.file != "-") {
    text = TRY(session.host.read_whole_file(task, options.file, kQueryFileMax));
  } else if (!options.text && options.file.empty() && session.host.is_terminal(Stream::kInput)) {
    return std::nullopt;
  } else {
    TRY(interruptibly(task, session, [&](Task& own) -> Result<> {
      text = TRY(PieceReader(session.host, kQueryFileMax).rest(own));
      return {};
    }));
  }
  const SavedAs saved = saved_as(text);
  if (saved.utf16) return fail(Errc::kInvalid, "the query is in UTF-16; save it as UTF-8");
  if (saved.byte_order_mark) text.erase(0, 3);
  return text;
}

Result<ExitCode> run_sql(Task& task, Session& session, const Sql& options) {
  if (options.exact && session.host.is_terminal(Stream::kOutput))
    return fail(Errc::kInvalid,
                "--exact writes any bytes, so its output must go to a file or a pipe");
  const std::optional<std::string> text = TRY(query_text(task, session, options));
  return with_cluster(task, session, [&](client::Cluster& cluster, Instant) {
    SqlShell shell(session, cluster, options);
    return text ? shell.run(task, *text) : shell.prompt(task);
  });
}

Result<int64_t> positive_limit(std::string_view flag, const std::string& text, BaseUnit unit) {
  if (!has_unit(text))
    return fail(Errc::kInvalid, fmt::format("{} needs a number with a unit, such as {}", flag,
                                            unit == BaseUnit::kBytes ? "512MiB" : "30s"));
  const Result<int64_t> amount = parse_quantity(text, unit);
  if (!amount) return fail(amount.error(), flag);
  if (*amount == 0) return fail(Errc::kInvalid, fmt::format("{} must be more than 0", flag));
  return amount;
}

}  // namespace

void add_sql(Subcommand root) {
  const Subcommand c = root.add("sql", "Query topics with SQL");
  Sql& o = c.runs(&run_sql);
  c.option("QUERY", o.text,
           "A SELECT statement in which each topic is a table (default: standard input, or a "
           "prompt on a terminal)");
  c.option("-f,--file", o.file, "Read the query from this file")
      .not_empty("must name a file")
      .excludes("QUERY")
      .completes(kFileNames);
  c.option("-o,--output", o.output,
           "Output format: table, csv, or json with an object on each line")
      .one_of({"table", "csv", "json"});
  c.flag(
      "--exact", o.exact,
      "With -o csv, write each cell's own bytes, although a spreadsheet may run them as a formula");
  c.flag("--follow", o.follows, "Keep a filter running on new records");
  const Flag time = c.option("--time-limit", o.time_limit,
                             "End a query after this time, such as 30s (default: no limit)");
  c.option("--memory-limit", o.memory_limit, "The memory for a query's sorting, grouping and joins")
      .shows_default();
  add_registry_flag(c, o.registry);
  c.after_parsing([&o, time](Parsed& parsed) -> Result<> {
    if (o.output.empty() && parsed.invocation.global.format == Format::kJson) o.output = "json";
    if (o.exact && o.output != "csv") return fail(Errc::kInvalid, "--exact needs -o csv");
    if (time.given())
      o.limits.time_max = Duration::from_ms(
          TRY(positive_limit("--time-limit", o.time_limit, BaseUnit::kMilliseconds)));
    o.limits.memory_max = static_cast<ByteCount>(
        TRY(positive_limit("--memory-limit", o.memory_limit, BaseUnit::kBytes)));
    parsed.invocation.stack_bytes = schema::kStackBytes;
    parsed.invocation.winds_down = true;
    parsed.invocation.outlives_interrupts = !o.text && o.file.empty();
    return {};
  });
}

}  // namespace taffrail::cli
