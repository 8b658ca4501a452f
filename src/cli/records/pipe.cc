// taffrail pipe IN OUT: filters and reshapes one topic into another, exactly once. The mechanism is
// in src/pipe; this file has the flags, the schemas, and what the user sees.
#include "pipe/pipe.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/nearest_name.h"
#include "base/printable.h"
#include "base/text/shell.h"
#include "base/text/strings.h"
#include "cli/access/refusals.h"
#include "cli/base/quantity.h"
#include "cli/commands.h"
#include "cli/completion.h"
#include "cli/node/until_stopped.h"
#include "cli/records/place.h"
#include "cli/schema/arguments.h"
#include "cli/schema/record_coding.h"
#include "cli/schema/schema_lookup.h"
#include "cli/waiting.h"
#include "cli/with_cluster.h"
#include "client/security.h"
#include "pipe/preview.h"

namespace taffrail::cli {
namespace {

struct PipeFlags {
  pipe::Options options;
  pipe::Shape shape;
  std::string from = "start";
  std::string codec = "none";
  std::string commit_interval = "100ms";
  int64_t session_timeout_s = 10;
  bool dry_run = false;
  bool no_decode = false;
  bool quiet = false;
  EncodeOptions encoding;
};

/// Checks what needs no broker, and completes `flags.options` and `flags.shape`.
Result<> finish_pipe_flags(PipeFlags& flags) {
  pipe::Options& options = flags.options;
  if (options.group.empty() && !flags.dry_run)
    return fail(Errc::kInvalid, "--group is required; it stores how far the pipe has read");
  TRY(pipe::check_distinct_topics(options));
  const Result<int64_t> interval_ms =
      parse_quantity(flags.commit_interval, BaseUnit::kMilliseconds);
  if (!interval_ms || *interval_ms < 1 || *interval_ms > 60'000)
    return fail(Errc::kInvalid, "--commit-interval must be a time from 1ms to 60s");
  options.commit_interval = Duration::from_ms(*interval_ms);
  options.session_timeout = Duration::from_ms(flags.session_timeout_s * 1000);
  options.codec = *codec_named(flags.codec);
  const EncodeOptions& encoding = flags.encoding;
  if (flags.dry_run &&
      (names_schema_file(encoding.key.schema) || names_schema_file(encoding.value.schema)))
    return fail(Errc::kInvalid,
                "--dry-run registers no schema, so name a subject instead of a file");
  return {};
}

Result<pipe::Options> options_of_pipe(Session& session, client::Cluster& cluster,
                                      const PipeFlags& flags) {
  pipe::Options options = flags.options;
  options.request_timeout = session.timeout();
  options.report = [&session](Task& task, const std::string& text) {
    (void)session.out.note(task, printable("note: " + text));
  };
  options.first_offset = [&cluster, place = TRY(parse_place(flags.from, "--from", session)),
                          timeout = options.request_timeout](
                             Task& task, const client::TopicPartition& at) -> Result<Offset> {
    client::Admin admin(cluster, protocol::IsolationLevel::kReadCommitted);
    const FoundPlace found =
        TRY(find_place(task, admin, at, place, cluster.runtime().now() + timeout));
    if (!found.moved) return found.offset;
    return fail(
        Errc::kOutOfRange,
        fmt::format("--from {} is out of range: {} begins at {} and ends at {}", place.value,
                    at.text(), found.range.begin.value, found.range.end.value));
  };
  return options;
}

query::Answer<pipe::Transform> transform_of_pipe(Session& session, client::Cluster& cluster,
                                                 const PipeFlags& flags,
                                                 const std::unique_ptr<RecordEncoder>& encoder) {
  pipe::Shape shape = flags.shape;
  const auto encode = [&encoder](query::Side side) {
    return [&encoder, side](std::string& json, const schema::Provenance& from) {
      return encoder->encode_side(side, json, from);
    };
  };
  if (!flags.encoding.key.schema.empty()) shape.encode_key = encode(query::Side::kKey);
  if (!flags.encoding.value.schema.empty()) shape.encode_value = encode(query::Side::kValue);
  shape.warn = [&session](Task& task, const std::string& text) {
    (void)session.out.note(task, printable("warning: " + text));
  };
  return pipe::compile_transform(
      session.runtime, make_schema_lookup(session, cluster, flags.encoding.registry), shape);
}

// It has several lines, which the message of an Error cannot have.
Result<ExitCode> report_mistake_in_sql(Task& task, Session& session, const pipe::Shape& shape,
                                       const query::Failure& failure) {
  const size_t index = failure.text_index;
  const std::string_view flag = index == 0 ? "--where" : index == 1 ? "--key" : "--value";
  const std::string& text = index == 0 ? shape.where : index == 1 ? shape.key : shape.value;
  TRY(session.out.note(task,
                       fmt::format("taffrail: {}: {}", flag, query::shown_in(failure, text))));
  return exit_code_of(failure.error);
}

Result<> print_dry_run(Task& task, Session& session, client::Cluster& cluster,
                       const pipe::Options& options, const PipeFlags& flags,
                       const pipe::Transform& transform) {
  const DecodeOptions decoding{.registry = flags.encoding.registry, .never = flags.no_decode};
  const auto decoder = make_record_decoder(session, cluster, decoding, nullptr);
  const size_t buffered_max = session.host.is_terminal(Stream::kOutput) ? 0 : 4096;
  std::string text;
  const auto shown = [](const std::optional<Decoded>& decoded,
                        const std::optional<std::string>& bytes) {
    return decoded ? decoded->json : printable(bytes.value_or(""));
  };
  const auto print = [&](Task& t, int32_t partition,
                         const client::ConsumedRecord& record) -> Result<> {
    const client::TopicPartition at{options.input, partition};
    const DecodedRecord decoded = decoder ? TRY(decoder->decode(t, at, record)) : DecodedRecord();
    if (session.out.json())
      text += record_as_json(at, record, decoded);
    else
      text += fmt::format("{}@{}\t{}\t{}\n", at.text(), record.offset.value,
                          shown(decoded.key, record.key), shown(decoded.value, record.value));
    if (text.size() <= buffered_max) return {};
    return session.out.raw(t, std::exchange(text, {}));
  };
  const Result<> done = pipe::preview(task, cluster, options, transform, print);
  TRY(session.out.raw(task, text));
  return done;
}

/// Prints a line from time to time, if the pipe has moved.
void report_pipe_progress(Task& task, Session& session, const pipe::Pipe& running) {
  const Duration interval = session.host.is_terminal(Stream::kError) ? 5_s : 60_s;
  for (int64_t before = 0; session.runtime.sleep_for(task, interval);) {
    const pipe::Counts counts = running.counts();
    if (counts.read == before) continue;
    const std::optional<int64_t> lag = running.lag();
    (void)session.out.note(
        task, fmt::format("read {} ({}/s), written {}, failed {}, lag {} in {}", counts.read,
                          (counts.read - before) * 1000 / interval.ms(), counts.written,
                          counts.failed, lag ? std::to_string(*lag) : "unknown",
                          count_of(running.partitions().size(), "partition")));
    before = counts.read;
  }
}

std::string pipe_waits_for(const client::Cluster& cluster, const pipe::Pipe& running,
                           const std::string& input) {
  std::string why = running.trouble();
  if (cluster.contact() != client::Contact::kConnected) why = "no broker responds";
  for (const int32_t partition : running.partitions())
    if (why.empty()) why = why_silent(cluster, {input, partition});
  return why.empty() ? why : printable("waiting: " + why);
}

void suggest_after_failed_record(Out& out, const pipe::Options& options, int32_t partition,
                                 Offset offset) {
  out.suggest(fmt::format(
      "the records before it are committed. {}To skip it, stop the group's pipes and run:\n    "
      "taffrail group seek {} --topic {} --partition {} --to {}",
      options.errors.empty() ? "With --errors TOPIC, such records go to that topic. " : "",
      shell_word(options.group), shell_word(options.input), partition, offset.value + 1));
}

Result<> run_pipe(Task& task, Session& session, client::Cluster& cluster,
                  const pipe::Options& options, pipe::Transform transform, bool quiet) {
  pipe::Pipe running(cluster, options, std::move(transform));
  Scope progress;
  if (!quiet)
    session.runtime.spawn(progress, "cli/pipe-progress",
                          [&](Task& t) { report_pipe_progress(t, session, running); });
  const Result<> done = until_stopped(
      task, session, [&](Task& t) { return running.run(t, session.stop); },
      [&] { return pipe_waits_for(cluster, running, options.input); });
  progress.cancel();
  progress.join(task);
  running.close(task);
  if (const auto& at = running.failed_record(); at && !done)
    suggest_after_failed_record(session.out, options, at->first, at->second);
  const pipe::Counts& counts = running.counts();
  if (!done && counts.read == 0) return done;
  const Result<> printed =
      session.out.json()
          ? session.out.fields(
                task,
                {{"read", counts.read}, {"written", counts.written}, {"failed", counts.failed}})
          : session.out.say(task, fmt::format("read {}, written {}, failed {}", counts.read,
                                              counts.written, counts.failed));
  return done ? printed : done;
}

/// The command that grants every right that the pipe needs.
std::string grant_for_pipe(const client::Cluster& cluster, const PipeFlags& flags) {
  const client::ClientSecurity* own = cluster.options().connection.security.get();
  // With a certificate or a token, only the broker knows the user's name.
  std::string user = own == nullptr                                  ? "ANONYMOUS"
                     : own->user.empty() || own->is_delegation_token ? "USER"
                                                                     : own->user;
  if (user.starts_with('-') || user.starts_with("User:")) user = "User:" + user;
  const std::string grant = "taffrail acl grant " + shell_word(user);
  const auto flag = [](std::string_view name, const std::string& value) -> std::string {
    if (value.empty()) return "";
    return fmt::format(" {}{}{}", name, value.starts_with('-') ? '=' : ' ', shell_word(value));
  };
  const pipe::Options& options = flags.options;
  std::string command = grant + flag("--consumer-of", options.input);
  if (!flags.dry_run)
    command += flag("--producer-of", options.output) + flag("--producer-of", options.errors) +
               flag("--txn", pipe::transactional_id_prefix(options.group) + "*");
  // Such a group would be read as a prefix, and --literal applies to a whole command.
  if (options.group.ends_with('*')) command += " && " + grant + " --literal";
  return command + flag("--group", options.group);
}

/// Suggests a topic with a similar name, for the first of the pipe's topics that does not exist.
void suggest_for_missing_topic(Task& task, Out& out, client::Cluster& cluster,
                               const pipe::Options& options) {
  const auto topics = cluster.list_topics(task, cluster.runtime().now() + options.request_timeout);
  if (!topics) return;
  std::vector<std::string> names;
  for (const client::TopicView& topic : *topics) names.push_back(topic.name);
  const auto exists = [&](const std::string& name) { return std::ranges::count(names, name) > 0; };
  const bool has_input = exists(options.input);
  const std::string& missing = !has_input                ? options.input
                               : !exists(options.output) ? options.output
                                                         : options.errors;
  // A pipe's topics differ from each other, so none of them was meant.
  std::erase_if(names, [&](const std::string& name) {
    return name == options.input || name == options.output || name == options.errors;
  });
  const std::string near = nearest_name(missing, names);
  const std::string question = near.empty() ? "" : fmt::format("did you mean {}? ", near);
  out.suggest(question + (has_input ? "`taffrail topic create` creates a topic; a pipe does not"
                                    : "`taffrail topic ls` lists the topics"));
}

// A mistake in the SQL or a missing topic is found before a schema is registered.
Result<ExitCode> pipe_in_cluster(Task& task, Session& session, client::Cluster& cluster,
                                 const PipeFlags& flags) {
  const pipe::Options options = TRY(options_of_pipe(session, cluster, flags));
  std::unique_ptr<RecordEncoder> encoder;
  auto transform = transform_of_pipe(session, cluster, flags, encoder);
  if (!transform) return report_mistake_in_sql(task, session, flags.shape, transform.error());
  const auto check_topics = [&]() -> Result<> {
    if (!flags.dry_run) return pipe::check_topics(task, cluster, options);
    const Instant deadline = session.runtime.now() + options.request_timeout;
    TRY(cluster.partition_count(task, options.input, deadline));
    return {};
  };
  const Result<> found = check_topics();
  if (!found && found.error().code == Errc::kNotFound)
    suggest_for_missing_topic(task, session.out, cluster, options);
  if (!found) return std::unexpected(found.error());
  if (flags.encoding.is_on())
    encoder = TRY(make_record_encoder(task, session, cluster, flags.encoding, options.output));
  if (flags.dry_run)
    TRY(print_dry_run(task, session, cluster, options, flags, *transform));
  else
    TRY(run_pipe(task, session, cluster, options, *std::move(transform), flags.quiet));
  return ExitCode::kOk;
}

Result<ExitCode> pipe_command(Task& task, Session& session, const PipeFlags& given) {
  query::MissingFields missing_fields;
  const auto note_missing_fields = [&](Task& t) {
    if (const std::string note = missing_fields.take_note(); !note.empty())
      (void)session.out.note(t, printable("note: " + note));
  };
  PipeFlags flags = given;
  flags.shape.missing_fields = &missing_fields;
  flags.shape.after_first_records = note_missing_fields;
  Result<ExitCode> done = with_cluster(task, session, [&](client::Cluster& cluster, Instant) {
    Result<ExitCode> code = pipe_in_cluster(task, session, cluster, flags);
    if (!code && refused_resource(code.error()))
      session.out.suggest("an administrator can grant all rights that this pipe needs with:\n    " +
                          grant_for_pipe(cluster, flags));
    return code;
  });
  note_missing_fields(task);
  return done;
}

}  // namespace

void add_pipe(Subcommand root) {
  const Subcommand c = root.add("pipe", "Filter and reshape one topic into another, exactly once");
  PipeFlags& f = c.runs(&pipe_command);
  pipe::Options& o = f.options;
  const std::string expression = "must be an SQL expression";
  c.option("IN", o.input, "The topic to read").required().completes(kTopicNames);
  c.option("OUT", o.output, "The topic to write").required().completes(kTopicNames);
  c.option("-g,--group", o.group,
           "The group that stores the pipe's offsets; its pipes share the partitions")
      .completes(kGroupNames);
  c.option("--where", f.shape.where,
           "Pass only the records for which this SQL condition holds, such as "
           "\"value->>'total' > 100\"")
      .not_empty(expression);
  c.option("--key", f.shape.key, "An SQL expression for the new key (default: unchanged)")
      .not_empty(expression);
  c.option("--value", f.shape.value, "An SQL expression for the new value (default: unchanged)")
      .not_empty(expression);
  c.option("--errors", o.errors, "Write records that fail to this topic, instead of stopping")
      .not_empty("must name a topic")
      .completes(kTopicNames);
  c.option("--from", f.from, "Where a group without offsets starts: " + std::string(kPositionHelp))
      .shows_default();
  c.flag("--resume-only", o.resume_only, "Refuse to start if the group has no offsets")
      .excludes("--from");
  c.flag("-e,--until-end", o.until_end, "Stop when the group has reached the current end");
  c.flag("--dry-run", f.dry_run, "Print the results up to the current end, and write nothing");
  c.flag("--no-decode", f.no_decode, "Print the bytes of results that have a schema")
      .needs("--dry-run");
  c.flag("--skip-deleted", o.skip_deleted,
         "Continue if records were deleted before they were read, instead of stopping");
  c.flag("--keep-partitions", o.keep_partitions,
         "Write each record to the partition with its input's number, instead of by its key");
  c.option("--instance", o.instance,
           "A name for this process that is unique in the group; with it, a restart after a crash "
           "resumes at once")
      .not_empty("must not be empty");
  c.option("--codec", f.codec, "Compression: none, gzip, snappy, lz4 or zstd")
      .one_of({"none", "gzip", "snappy", "lz4", "zstd"})
      .shows_default();
  c.option("--commit-interval", f.commit_interval, "How long a transaction collects records")
      .shows_default();
  c.option("--session-timeout", f.session_timeout_s,
           "Time until other pipes take over from a silent one, in seconds or with a unit (5m)")
      .seconds()
      .shows_default();
  c.flag("-q,--quiet", f.quiet, "Print no progress");
  add_encode_flags(c, f.encoding);
  c.after_parsing([&f](Parsed& parsed) -> Result<> {
    parsed.invocation.winds_down = !f.dry_run;
    parsed.invocation.stack_bytes = schema::kStackBytes;
    return finish_pipe_flags(f);
  });
}

}  // namespace taffrail::cli
