// sim test: reads the command line and the input files, and writes the reports.
#include <algorithm>
#include <map>

#include "base/text/strings.h"
#include "cli/outside/commands.h"
#include "cli/outside/test_runs.h"
#include "cli/records/file_rows.h"
#include "cli/records/saved_text.h"
#include "cli/schema/arguments.h"
#include "cli/schema/registry_client.h"
#include "cli/sim/outputs.h"
#include "cli/sim/results.h"
#include "posix/output_path.h"

namespace taffrail::cli::outside {
namespace {

using sim::outside::Expectation;

/// The results of all runs stay in memory.
constexpr uint64_t kSeedsMax = 100'000;

struct TestArguments : RunArguments {
  std::vector<std::string> inputs;
  std::vector<std::string> row_inputs;
  std::vector<std::string> input_keys;
  std::vector<std::string> input_schemas;
  std::vector<std::string> sinks;
  std::vector<std::string> expectations;
  std::vector<std::string> ids;
  std::string dead_letters;
  std::optional<std::string> seeds;
  std::string junit;
  int64_t timeout_s = 120;
  int64_t settle_s = 10;
  TestOptions options;
};

/// Splits "TOPIC=VALUE". `form` is that pattern in the words of `flag`.
Result<std::pair<std::string, std::string>> topic_and_value(std::string_view flag,
                                                            std::string_view form,
                                                            const std::string& text) {
  const size_t sign = text.find('=');
  if (sign == 0 || sign == std::string::npos || sign + 1 == text.size())
    return fail(Errc::kInvalid, fmt::format("{} {}: write it as {}", flag, for_shell(text), form));
  return std::pair(text.substr(0, sign), text.substr(sign + 1));
}

// A file is taken line by line, unless it is asked to have fields, or its lines cannot be records.
Result<sim::outside::InputTopic> read_input_file(Task& task, Session& session,
                                                 const std::string& topic, const std::string& file,
                                                 bool has_rows, const std::string& key_field) {
  const std::string bytes =
      TRY(session.host.read_whole_file(task, file, sim::outside::kSentBytesMax));
  if (!has_rows) {
    const std::string text = TRY(plain_lines(bytes));
    if (lower_case(file).ends_with(".csv"))
      TRY(session.out.note(task,
                           fmt::format("note: each line of {} is sent as it is; --input-rows {} "
                                       "sends its rows as JSON",
                                       printable(file), printable(topic))));
    if (!is_indented_json(text)) return sim::outside::parse_input(topic, text);
  }
  const std::unique_ptr<FileRows> rows = TRY(FileRows::open(bytes, {key_field}));
  for (const std::string& note : rows->notes())
    TRY(session.out.note(task, fmt::format("note: {}: {}", printable(file), note)));
  std::string lines;
  std::vector<std::string> keys;
  // Short cells under long names make the JSON many times as large as the file.
  for (std::optional<FileRow> row;
       lines.size() <= sim::outside::kSentBytesMax && (row = rows->next());) {
    lines.append(row->value) += '\n';
    if (row->key) keys.push_back(*std::move(row->key));
  }
  if (lines.size() > sim::outside::kSentBytesMax)
    return fail(Errc::kTooLarge, "as JSON, its rows have more bytes than a run may write");
  sim::outside::InputTopic input = TRY(sim::outside::parse_input(topic, lines));
  input.keys = std::move(keys);
  return input;
}

Result<> encode_input(Task& task, Session& session, const std::string& file,
                      sim::outside::InputTopic& input) {
  const registry::Definition definition = TRY(read_schema_file(task, session, file, {}));
  const schema::SchemaPtr parsed = TRY(schema::parse(definition.type, definition.text, {}));
  for (size_t i = 0; i < input.lines.size(); ++i) {
    const Result<json::Value> value = json::parse(input.lines[i]);
    if (!value)
      return fail(Errc::kInvalid, fmt::format("record {} of the input is not one JSON value: {}",
                                              i + 1, value.error().detail()));
    std::string bytes;
    if (const Result<> done =
            parsed->encode_from({schema::Provenance::kWritten}, *value, "", bytes);
        !done)
      return fail(done.error(), fmt::format("record {} of the input does not match it", i + 1));
    input.lines[i] = std::move(bytes);
  }
  input.schema = json::Value(schema_body(definition)).text();
  return {};
}

Result<std::vector<sim::outside::InputTopic>> read_inputs(Task& task, Session& session,
                                                          const TestArguments& arguments) {
  std::map<std::string, std::string> key_fields;
  for (const std::string& text : arguments.input_keys)
    if (!key_fields.insert(TRY(topic_and_value("--input-key", "TOPIC=FIELD", text))).second)
      return fail(Errc::kInvalid, "--input-key names a topic twice");
  for (const std::string& topic : arguments.row_inputs) key_fields.try_emplace(topic);
  std::vector<sim::outside::InputTopic> all;
  for (const std::string& text : arguments.inputs) {
    const auto [topic, file] = TRY(topic_and_value("--input", "TOPIC=FILE", text));
    const auto field = key_fields.extract(topic);
    auto input =
        read_input_file(task, session, topic, file, !field.empty(), field ? field.mapped() : "");
    if (!input) return fail(input.error(), "--input " + text);
    all.push_back(*std::move(input));
  }
  for (const std::string& text : arguments.input_schemas) {
    const auto [topic, file] = TRY(topic_and_value("--input-schema", "TOPIC=FILE", text));
    const auto input = std::ranges::find(all, topic, &sim::outside::InputTopic::topic);
    if (input == all.end()) return fail(Errc::kInvalid, "no --input names " + topic);
    if (!input->schema.empty()) return fail(Errc::kInvalid, "--input-schema names a topic twice");
    if (const Result<> encoded = encode_input(task, session, file, *input); !encoded)
      return fail(encoded.error(), "--input-schema " + text);
  }
  if (key_fields.empty()) return all;
  return fail(Errc::kInvalid, fmt::format("no --input names {}", key_fields.begin()->first));
}

Result<std::vector<Expectation>> read_expectations(const TestArguments& arguments) {
  std::vector<Expectation> all;
  for (const std::string& text : arguments.expectations) {
    const auto [topic, word] =
        TRY(topic_and_value("--expect", "TOPIC=PROMISE, such as invoices=at-least-once", text));
    const auto promise = sim::outside::parse_promise(word);
    if (!promise) return fail(promise.error(), "--expect " + text);
    all.push_back({topic, *promise});
  }
  const auto complete = [&](std::string_view flag, std::string_view form, const std::string& text,
                            std::string Expectation::* field) -> Result<> {
    const auto [topic, value] = TRY(topic_and_value(flag, form, text));
    const auto expected = std::ranges::find(all, topic, &Expectation::topic);
    if (expected == all.end())
      return fail(Errc::kInvalid, fmt::format("{} names {}, which no --expect names", flag, topic));
    if (!std::exchange((*expected).*field, value).empty())
      return fail(Errc::kInvalid, fmt::format("{} names {} twice", flag, topic));
    return {};
  };
  for (const std::string& text : arguments.ids)
    TRY(complete("--id", "TOPIC=EXPRESSION", text, &Expectation::id));
  for (const std::string& text : arguments.sinks)
    TRY(complete("--sink", "NAME=COMMAND", text, &Expectation::command));
  return all;
}

Result<RunSpec> spec_of_test(Task& task, Session& session, const TestArguments& arguments) {
  RunSpec spec = TRY(basic_spec(task, session, arguments));
  spec.is_test = true;
  spec.has_setup = !arguments.setup.empty();
  spec.has_feed = !arguments.feed.empty();
  spec.has_check = !arguments.check.empty();
  spec.dead_letters = arguments.dead_letters;
  spec.timeout = 1_s * arguments.timeout_s;
  spec.settle = 1_s * arguments.settle_s;
  spec.expectations = TRY(read_expectations(arguments));
  spec.inputs = TRY(read_inputs(task, session, arguments));
  TRY(check_spec(spec));
  return spec;
}

Result<ExitCode> test_application(Task& task, Session& session, const TestArguments& arguments) {
  if (is_worker(session.host)) return work(task, session, arguments);
  const OutputFile junit{"--junit", arguments.junit};
  if (const size_t slash = junit.path.rfind('/'); slash != std::string::npos && slash > 0)
    TRY(session.host.make_directories(task, junit.path.substr(0, slash)));
  TRY(junit.check_content(task, session, "the JUnit report of a test", is_junit_report));
  // After an error, CI must not publish the report of an earlier test.
  TRY(posix::withdraw_output(junit.path));
  Result<RunSpec> spec = spec_of_test(task, session, arguments);
  if (!spec) return refuse_arguments(task, session, spec.error());
  const std::string& journals = arguments.options.journals;
  if (TRY(session.host.path_exists(task, journals)) && !session.host.list_directory(task, journals))
    return fail(Errc::kInvalid,
                journals + " is not a readable directory; name another with --journals");

  const TestReport report = TRY(run_test(task, session, *std::move(spec), arguments.options));
  const Result<> printed =
      session.out.raw(task, session.out.json() ? report_as_json(report) : closing_lines(report));
  if (!junit.path.empty()) TRY(write_results(task, session, junit.path, report_as_junit(report)));
  // A closed output must not turn a failure into a success.
  if (!printed && printed.error().code != Errc::kClosed) return std::unexpected(printed.error());
  return report.status();
}

// A command that keeps its state elsewhere could let one run make up for the loss of another.
bool are_runs_apart(const TestArguments& arguments) {
  std::vector<std::string> commands = arguments.sinks;
  commands.insert(commands.end(), {arguments.setup, arguments.feed, arguments.check});
  return arguments.port == 0 && std::ranges::all_of(commands, [](const std::string& command) {
           return command.empty() || command.contains("TAFFRAIL_SIM_DIR");
         });
}

Result<> complete_arguments(TestArguments& arguments) {
  if (arguments.options.jobs == 0 && !are_runs_apart(arguments)) arguments.options.jobs = 1;
  arguments.options.names_own_directory =
      !arguments.sinks.empty() || !(arguments.setup + arguments.feed + arguments.check).empty();
  if (arguments.parsed_command.empty())
    return fail(Errc::kInvalid, "give the application's command after --");
  if (arguments.expectations.empty() && arguments.check.empty())
    return fail(Errc::kInvalid,
                "declare what the application promises, with --expect TOPIC=at-least-once or "
                "--check COMMAND");
  if (arguments.port != 0 && arguments.options.jobs > 1)
    return fail(Errc::kInvalid, "several --jobs cannot share one --port");
  if (!arguments.seeds) return {};
  const NumberRange seeds = TRY(parse_range("--seeds", *arguments.seeds));
  if (seeds.end - seeds.first > kSeedsMax)
    return fail(Errc::kInvalid, fmt::format("--seeds: give at most {} seeds", kSeedsMax));
  arguments.options.seeds = seeds;
  return {};
}

}  // namespace

void add_sim_test(Subcommand parent, const sim::Model& model) {
  const Subcommand c = parent.add(
      "test", "Run a Kafka application under faults, and report lost or doubled records");
  TestArguments& o = c.runs(&test_application);
  c.option("--input", o.inputs, "TOPIC=FILE: write each line of the file as a record (repeatable)");
  c.option("--input-rows", o.row_inputs,
           "TOPIC: write the rows of its file as JSON, like `produce --rows` (repeatable)");
  c.option("--input-key", o.input_keys,
           "TOPIC=FIELD: the same, and this field is the key (repeatable)");
  c.option("--input-schema", o.input_schemas,
           "TOPIC=FILE: register this schema, and encode the topic's input with it (repeatable)");
  c.option(
      "--sink", o.sinks,
      "NAME=COMMAND: the shell command prints results that are kept outside Kafka, one on each "
      "line, and --expect NAME=PROMISE judges them (repeatable)");
  c.option("--expect", o.expectations,
           "TOPIC=PROMISE: at-least-once, exactly-once or latest (repeatable)");
  c.option("--id", o.ids,
           "TOPIC=EXPRESSION: identify records by SQL such as \"value->>'order'\" (default: by key "
           "and value)");
  c.option("--dead-letters", o.dead_letters,
           "Create this topic, and let each further record in it excuse a missing one")
      .not_empty("the name is empty");
  const std::string is_empty = "the command is empty";
  c.option("--setup", o.setup, "A shell command to run before the application, in each run")
      .not_empty(is_empty);
  c.option("--feed", o.feed, "A shell command that writes input once the application fetches")
      .not_empty(is_empty);
  c.option("--check", o.check, "A shell command whose exit status judges each run")
      .not_empty(is_empty);
  add_run_arguments(c, o, model);
  c.option("--fault", o.faults,
           "Make only one run, with this fault; `sim fault --help` lists the kinds (repeatable)");
  c.option("--seeds", o.seeds,
           "Make a run with up to four faults for one seed, or for FIRST..END, excluding END")
      .excludes("--fault");
  c.option("--repeat", o.options.repeat, "Make each run with faults this many times")
      .range(1, 1000)
      .shows_default();
  c.option("--jobs", o.options.jobs,
           "Make this many runs at once (default: 4 if the runs share nothing, and otherwise 1)")
      .range(1, 64);
  c.flag("--keep-going", o.options.keep_going, "Continue after a failure");
  const Flag timeout =
      c.option("--timeout", o.timeout_s, "The limit of each run, in seconds or with a unit (5m)")
          .seconds()
          .shows_default();
  c.option("--settle", o.settle_s, "How long a run waits for missing output")
      .seconds()
      .shows_default();
  add_path_option(c, "--junit", o.junit, "Write a report in JUnit's XML to this file");
  add_path_option(c, "--journals", o.options.journals,
                  "Keep the journals of failed runs in this directory (default: taffrail-runs)");
  c.flag("--keep-journals", o.options.keep_journals, "Keep the journals of all runs");
  c.after_parsing([&o, timeout](Parsed& parsed) -> Result<> {
    if (!timeout.given() && parsed.invocation.global.timeout_s != GlobalOptions().timeout_s)
      return fail(Errc::kInvalid, "to limit the runs, put --timeout after `sim test`");
    parsed.invocation.stack_bytes = schema::kStackBytes;
    return complete_arguments(o);
  });
}

}  // namespace taffrail::cli::outside
