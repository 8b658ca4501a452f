// taffrail mirror add | ls | show | diff | pause | resume | promote | unseal | rm.
#include <fmt/core.h>

#include <algorithm>

#include "admin/mirror/site.h"
#include "base/text/numbers.h"
#include "base/text/strings.h"
#include "cli/base/quantity.h"
#include "cli/client_options.h"
#include "cli/commands.h"
#include "cli/completion.h"
#include "cli/with_cluster.h"
#include "controller/mirror/filters.h"
#include "security/identity.h"

namespace taffrail::cli {
namespace {

using admin::if_known;
using admin::MirroredTopic;
using admin::MirrorProgress;

constexpr const char* kMirrorFromWords[] = {"start", "end", "fork"};

struct MirrorAdd {
  admin::RejoinOptions given;
  MirrorSpec spec;
  std::string from = "start";
  std::optional<std::string> retention;
  std::optional<std::string> rate;
  bool copies_access = false;
  bool omits_access = false;
  bool rejoins = false;
  admin::Accepted accepted;
};

struct MirrorRemove {
  std::string name;
  admin::Accepted accepted;
};

struct MirrorShow {
  std::string name;
  bool lists_partitions = false;
};

struct MirrorResume {
  admin::MirrorSelection which;
  bool accepts_gap = false;
  bool is_confirmed = false;
};

struct MirrorPromote {
  admin::PromotionOptions options;
  std::string source_config;
  bool cancels = false;
  bool is_confirmed = false;
};

Result<ExitCode> with_mirrors(Task& task, Session& session,
                              const std::function<Result<>(client::Cluster&, Instant)>& body) {
  return with_cluster(task, session,
                      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
                        // Without known brokers, with_cluster() would blame any refusal on a
                        // missing login.
                        TRY(cluster.refresh(task, {}, deadline));
                        TRY(body(cluster, deadline));
                        return ExitCode::kOk;
                      });
}

Result<> print_mirror_remarks(Task& task, Out& out, const std::vector<MirrorRemark>& remarks) {
  for (const MirrorRemark& remark : remarks) TRY(out.note(task, "note: " + printable(remark.text)));
  return {};
}

Result<> print_mirror_warnings(Task& task, Out& out, const std::vector<std::string>& warnings) {
  for (const std::string& text : warnings) TRY(out.note(task, "warning: " + printable(text)));
  return {};
}

Result<> print_changed_topics(Task& task, Out& out, const std::string& state,
                              const Result<std::vector<std::string>>& names) {
  if (!names) return std::unexpected(names.error());
  Table table{{"TOPIC", "STATE"}, {}};
  for (const std::string& name : *names) table.rows.push_back({name, state});
  return out.rows(task, table, "no topic follows the mirror");
}

/// The commands that save the records which only this cluster has, and then copy the topic anew.
std::string rescue_commands(const admin::RejoinedTopic& topic, const MirrorReply& other) {
  std::string prefix = "lost.";
  for (int n = 2; std::ranges::count(other.topics, prefix + topic.name, &MirrorTopic::name) > 0;
       ++n)
    prefix = fmt::format("lost{}.", n);
  const std::string removal = fmt::format("  taffrail topic rm {} --yes", topic.name);
  if (topic.name == security::kSchemasTopic)
    return "To save the schemas, and then copy them anew, run against this cluster:\n"
           "  taffrail sql 'SELECT * FROM _schemas' -o json > lost-schemas.json\n" +
           removal;
  return fmt::format(
      "To save the records of {0}, run against the other cluster:\n"
      "  taffrail mirror add rescue --source {1} --topics '{2}' --groups '' --from {3} "
      "--prefix {5} --retention own\n"
      "  taffrail mirror promote rescue --yes --timeout 10m\n"
      "  taffrail mirror rm rescue\n"
      "Once {5}{0} ends at the same offsets as {0} does here, run against this cluster to copy {0} "
      "anew:\n{4}",
      topic.name, is_alphanumeric(topic.source_file, "._-") ? topic.source_file : "SOURCE",
      joined(split_at(topic.name, "."), "\\."),
      kMirrorFromWords[static_cast<size_t>(topic.rescue_from)], removal, prefix);
}

/// The options as a command line has them.
std::string flags_of_mirror(const MirrorSpec& spec) {
  std::string text = fmt::format("--topics '{}' --groups '{}'", spec.topics, spec.groups);
  if (!spec.exclude.empty()) text += fmt::format(" --exclude '{}'", spec.exclude);
  if (spec.has_own_retention) text += " --retention own";
  if (spec.rate_bytes > 0) text += fmt::format(" --rate {}", spec.rate_bytes);
  return printable(spec.copies_access ? text + " --access" : text);
}

Result<> run_rejoin(Task& task, Out& out, client::Cluster& cluster,
                    const admin::RejoinOptions& options, Instant deadline) {
  const auto [spec, topics, warnings] = TRY(admin::rejoin_mirror(task, cluster, options, deadline));
  TRY(out.note(task, "note: the mirror's options are " + flags_of_mirror(spec)));
  TRY(print_mirror_warnings(task, out, warnings));
  if (options.is_dry_run) {
    std::vector<std::string> names;
    for (const admin::RejoinedTopic& topic : topics) names.push_back(topic.name);
    return print_changed_topics(task, out, "to be sealed", names);
  }
  const MirrorReply other = TRY(admin::MirrorSite(cluster, deadline).describe_source(task, spec));
  const auto own = TRY(admin::MirrorSite(cluster, deadline).list_topics(task));
  auto roles = admin::topics_by_id(
      admin::mirrored_topics(TRY(admin::MirrorSite(cluster, deadline).list(task))));
  Table table{{"TOPIC", "FOLLOWS", "REASON"}, {}};
  for (const admin::RejoinedTopic& topic : topics)
    table.rows.push_back({topic.name, topic.follows, text_or_null(topic.why_not)});
  TRY(out.rows(task, table, "the two clusters have no topic in common"));
  for (const admin::RejoinedTopic& topic : topics)
    if (!topic.follows) TRY(out.note(task, rescue_commands(topic, other)));
  std::string alone;
  for (const client::TopicView& topic : own)
    if (roles[topic.id].mirror.role == MirrorRole::kWritable && passes_filters(spec, topic.name) &&
        std::ranges::count(other.topics, topic.name, &MirrorTopic::name) == 0)
      append_item(alone, printable(topic.name));
  if (alone.empty()) return {};
  return out.note(
      task, "warning: the other cluster never got these topics, or has deleted them: " + alone +
                ". They stay writable here, and a switch back keeps them. Delete those that you do "
                "not need");
}

Result<ExitCode> mirror_add(Task& task, Session& session, const MirrorAdd& o) {
  return with_mirrors(task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<> {
    Out& out = session.out;
    if (o.rejoins) return run_rejoin(task, out, cluster, o.given, deadline);
    const MirrorReply found =
        TRY(o.given.is_dry_run ? admin::check_mirror(task, cluster, o.spec, deadline)
                               : admin::add_mirror(task, cluster, o.spec, deadline, o.accepted));
    Table table{{"KIND", "NAME", "PARTITIONS"}, {}};
    for (const MirrorTopic& topic : found.topics)
      table.rows.push_back({std::string("topic"), topic.name, int64_t{topic.partitions}});
    for (const std::string& group : found.groups)
      table.rows.push_back({std::string("group"), group, Value()});
    const bool is_refused = !admin::refuse_obstacles(found);
    TRY(out.rows(task, table, is_refused ? "" : "the source has no matching topic yet"));
    TRY(print_mirror_remarks(task, out, found.remarks));
    if (is_refused)
      return fail(Errc::kRefused, o.given.is_dry_run
                                      ? "the mirror cannot be added"
                                      : "the mirror was added, but lacks some topics");
    return out.say(task, fmt::format("mirror {} {} cluster {}", o.spec.name,
                                     o.given.is_dry_run ? "would follow" : "follows",
                                     printable(found.identity.cluster)));
  });
}

Fields fields_of_mirror(const MirrorRecord& record) {
  const MirrorSpec& spec = record.spec;
  return {{"source", spec.source},
          {"source cluster", record.source.cluster},
          {"topic pattern", text_or_null(spec.topics)},
          {"exclude", text_or_null(spec.exclude)},
          {"group pattern", text_or_null(spec.groups)},
          {"prefix", text_or_null(spec.prefix)},
          {"from", std::string(kMirrorFromWords[static_cast<size_t>(spec.from)])},
          {"retention", std::string(spec.has_own_retention ? "own" : "source")},
          {"access", spec.copies_access && !record.was_promoted},
          {"rate bytes", spec.rate_bytes > 0 ? Value(spec.rate_bytes) : Value()}};
}

Result<ExitCode> mirror_ls(Task& task, Session& session) {
  return with_mirrors(task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<> {
    const MirrorReply reply = TRY(admin::describe_mirrors(task, cluster, "", deadline));
    Table table{{"MIRROR", "STATE", "TOPICS", "PARTITIONS", "LAG", "LAG MS", "ROUND AGE MS"}, {}};
    for (const MirrorStatus& status : reply.mirrors) {
      const auto topics = admin::mirrored_topics(reply, status.record.spec.name);
      const MirrorProgress all = admin::mirror_progress(status, topics);
      table.rows.push_back({status.record.spec.name, all.word(),
                            static_cast<int64_t>(topics.size()), all.partitions,
                            value_or_null(all.lag), value_or_null(all.lag_ms),
                            value_or_null(if_known(status.round_age_ms))});
      if (!session.out.json()) continue;
      for (const auto& [name, value] : fields_of_mirror(status.record)) {
        if (table.rows.size() == 1) table.columns.push_back(name);
        table.rows.back().push_back(value);
      }
    }
    TRY(session.out.rows(task, table, "there are no mirrors"));
    std::string sealed;
    for (const MirrorTopic& topic : reply.topics)
      if (topic.mirror.role == MirrorRole::kSealed) append_item(sealed, printable(topic.name));
    return sealed.empty() ? Result<>() : session.out.note(task, "note: sealed topics: " + sealed);
  });
}

Table table_of_mirrored_topics(const MirrorReply& reply) {
  Table table{{"TOPIC", "STATE", "PARTITIONS", "LAG", "LAG MS", "REASON"}, {}};
  for (const MirroredTopic& topic : admin::mirrored_topics(reply)) {
    const MirrorProgress all = admin::mirror_progress(topic);
    table.rows.push_back({topic.name, all.word(), all.partitions, value_or_null(all.lag),
                          value_or_null(all.lag_ms), text_or_null(all.reason)});
  }
  return table;
}

Table table_of_mirrored_partitions(const MirrorReply& reply) {
  Table table{{"TOPIC", "PARTITION", "STATE", "START", "END", "SOURCE END", "FORK", "LAG", "LAG MS",
               "REASON"},
              {}};
  for (const MirroredTopic& topic : admin::mirrored_topics(reply))
    for (const MirrorPartition& p : topic.reports) {
      const MirrorProgress one = admin::mirror_progress(topic, p);
      const auto shown = [&](Offset offset) {
        return p.leader == kNoBroker ? Value() : value_or_null(if_known(offset.value));
      };
      table.rows.push_back({topic.name, int64_t{p.key.partition}, one.word(), shown(p.start),
                            shown(p.end), shown(p.source_end), shown(p.state.fork),
                            value_or_null(one.lag), value_or_null(one.lag_ms),
                            text_or_null(one.reason)});
    }
  return table;
}

Result<ExitCode> mirror_show(Task& task, Session& session, const MirrorShow& o) {
  return with_mirrors(task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<> {
    const MirrorReply reply = TRY(admin::describe_mirrors(task, cluster, o.name, deadline));
    const MirrorStatus& status = reply.mirrors.front();
    Fields fields = fields_of_mirror(status.record);
    fields.emplace_back("round age ms", value_or_null(if_known(status.round_age_ms)));
    TRY(session.out.say(task, render(fields, Format::kTable)));
    TRY(session.out.rows(
        task,
        o.lists_partitions ? table_of_mirrored_partitions(reply) : table_of_mirrored_topics(reply),
        "the mirror has no topic"));
    return print_mirror_remarks(task, session.out, status.remarks);
  });
}

Result<ExitCode> mirror_pause(Task& task, Session& session, const admin::MirrorSelection& which) {
  return with_mirrors(task, session, [&](client::Cluster& cluster, Instant deadline) {
    return print_changed_topics(task, session.out, "paused",
                                admin::pause_mirror(task, cluster, which, deadline));
  });
}

Result<ExitCode> mirror_resume(Task& task, Session& session, const MirrorResume& o) {
  return with_mirrors(task, session, [&](client::Cluster& cluster, Instant deadline) {
    return print_changed_topics(
        task, session.out, "resumed",
        admin::resume_mirror(task, cluster, o.which, o.accepts_gap, deadline));
  });
}

Result<ExitCode> mirror_unseal(Task& task, Session& session, const std::string& pattern) {
  return with_mirrors(task, session, [&](client::Cluster& cluster, Instant deadline) {
    return print_changed_topics(task, session.out, "writable",
                                admin::unseal_topics(task, cluster, pattern, deadline));
  });
}

Result<ExitCode> mirror_diff(Task& task, Session& session, const admin::MirrorSelection& which) {
  return with_mirrors(task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<> {
    constexpr const char* kEffects[] = {"warns", "waits", "refuses"};
    const auto differences = TRY(admin::compare_mirror(task, cluster, which, deadline));
    Table table{{"PROMOTION", "NAME", "DIFFERENCE"}, {}};
    for (const MirrorDifference& one : differences)
      table.rows.push_back({std::string(kEffects[static_cast<size_t>(one.effect)]),
                            text_or_null(one.name), one.text});
    TRY(session.out.rows(task, table, "the clusters do not differ"));
    if (admin::refuse_losses(differences, {}, "")) return {};
    return fail(Errc::kRefused, "a planned promotion or the mirror's removal would be refused");
  });
}

Result<ExitCode> mirror_rm(Task& task, Session& session, const MirrorRemove& o) {
  return with_mirrors(task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<> {
    const auto warnings = TRY(admin::remove_mirror(task, cluster, o.name, deadline, o.accepted));
    TRY(print_mirror_warnings(task, session.out, warnings));
    return session.out.fields(task, {{"removed", o.name}});
  });
}

/// The address comes from the file alone, because -b names the other cluster.
Result<client::ClusterOptions> source_config_options(Task& task, Session& session,
                                                     const std::string& path) {
  if (!TRY(session.host.path_exists(task, path)))
    return fail(Errc::kInvalid, fmt::format("--source-config: {} does not exist", path));
  GlobalOptions global = session.global;
  global.bootstrap.clear();
  global.bootstrap_is_default = true;
  Session of_source{session.runtime, session.host, session.stop, session.out, global};
  of_source.on_unreachable = [&session](Task& t, const Error& why) {
    (void)session.out.note(t, "waiting for the source: " + printable(why.text()));
  };
  Result<client::ClusterOptions> options = cluster_options_of_file(task, of_source, path);
  if (!options) return fail(options.error(), "--source-config " + path);
  return options;
}

Result<> run_promotion(Task& task, Out& out, client::Cluster& cluster,
                       admin::PromotionOptions options, Instant deadline) {
  bool has_begun = false;
  options.on_progress = [&](Task& t, const std::string& step) {
    has_begun = true;
    (void)out.note(t, printable(step));
  };
  const bool is_planned = !options.is_forced && !options.is_dry_run;
  if (is_planned && options.source == nullptr) deadline = deadline + options.standstill;
  const Result<admin::Promotion> done = admin::promote_mirror(task, cluster, options, deadline);
  if (!done && is_planned && has_begun)
    out.suggest(
        fmt::format("{}repeat the command, with a longer --timeout if necessary, or "
                    "replace --yes{} with --cancel; if the source is lost, use --force",
                    options.source != nullptr ? "sealed topics stay sealed: " : "",
                    options.reverse.empty() ? "" : " and --reverse"));
  if (!done) return std::unexpected(done.error());
  Table promoted{{"TOPIC", "STATE", "PARTITIONS"}, {}};
  for (const MirrorTopic& topic : done->after.topics)
    promoted.rows.push_back({topic.name, std::string("promoted"), int64_t{topic.partitions}});
  TRY(out.rows(task, options.is_dry_run ? table_of_mirrored_topics(done->before) : promoted));
  TRY(print_mirror_warnings(task, out, done->warnings));
  if (options.is_dry_run) return out.say(task, "nothing was promoted");
  if (!done->before.mirrors.front().record.spec.prefix.empty()) return {};
  return out.say(task, "restart the clients with this cluster's address");
}

Result<ExitCode> mirror_promote(Task& task, Session& session, const MirrorPromote& o) {
  admin::PromotionOptions options = o.options;
  std::optional<client::Cluster> source;
  if (!o.source_config.empty())
    options.source = &source.emplace(session.runtime,
                                     TRY(source_config_options(task, session, o.source_config)));
  const Result<ExitCode> code =
      with_mirrors(task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<> {
        if (!o.cancels) return run_promotion(task, session.out, cluster, options, deadline);
        TRY(print_changed_topics(
            task, session.out, "following",
            admin::cancel_promotion(task, cluster, options.which, options.source, deadline)));
        if (source) return session.out.say(task, "the source takes writes");
        return session.out.note(task,
                                "note: if the source was sealed, repeat this command with "
                                "--source-config to unseal it");
      });
  if (source) source->close(task);
  return code;
}

void declare_mirror_name(Subcommand c, std::string& name) {
  c.option("NAME", name, "The mirror").required().not_empty("the mirror needs a name");
}

void declare_mirror_selection(Subcommand c, admin::MirrorSelection& which) {
  declare_mirror_name(c, which.mirror);
  c.option("--topics", which.topics, "Only the copies whose names match this regular expression")
      .not_empty("leave --topics out to select all topics");
}

Flag declare_accepted(Subcommand c, admin::Accepted& accepted) {
  return c.option("--accept", accepted,
                  "Go on despite the difference that `mirror diff` gives this name; repeatable");
}

void declare_mirror_add(Subcommand c) {
  MirrorAdd& o = c.runs(&mirror_add);
  declare_mirror_name(c, o.given.name);
  c.option("--source", o.given.source,
           "Connect by the file SOURCE.properties in mirror.sources_dir (default: NAME)")
      .not_empty("the source needs a name");
  c.option("--topics", o.given.topics,
           "Copy the topics that match this regular expression (default: all)")
      .not_empty("leave --topics out to copy all topics");
  c.option("--exclude", o.given.exclude, "Leave out the topics that match this regular expression");
  c.option("--groups", o.given.groups,
           "Copy the offsets of the groups and queues that match (default: all; '' for none)");
  c.option("--prefix", o.spec.prefix, "Put this text before the names of the copies");
  c.option("--from", o.from, "Where the copies of existing topics begin")
      .one_of({"start", "end", "fork"})
      .shows_default();
  c.option("--retention", o.retention,
           "Delete records when the source does (the default), or by own configs")
      .one_of({"source", "own"});
  c.option("--rate", o.rate, "Most bytes for each broker and second, such as 100MiB (0: no limit)");
  c.flag("--access", o.copies_access, "Make users, rules and quotas equal to the source's")
      .excludes("--prefix");
  c.flag("--dry-run", o.given.is_dry_run, "Check the source, and list what would be copied");
  c.flag("--rejoin", o.rejoins, "On an old primary: end writes here, and follow the new primary")
      .excludes("--prefix")
      .excludes("--from");
  c.flag("--no-access", o.omits_access, "End --access, or do not inherit it with --rejoin")
      .excludes("--access");
  declare_accepted(c, o.accepted).needs("--access").excludes("--rejoin").excludes("--dry-run");
  c.after_parsing([&o](Parsed&) -> Result<> {
    admin::RejoinOptions& given = o.given;
    if (given.source.empty()) given.source = given.name;
    if (o.retention) given.has_own_retention = o.retention == "own";
    if (o.copies_access || o.omits_access) given.copies_access = o.copies_access;
    if (o.omits_access) o.accepted = {"rights"};
    if (o.rate)
      given.rate_bytes =
          parse_java_number<int64_t>(without_unit(*o.rate, BaseUnit::kBytes).value_or(""))
              .value_or(-1);
    o.spec = {.name = given.name,
              .source = given.source,
              .topics = given.topics.value_or(".*"),
              .exclude = given.exclude.value_or(""),
              .groups = given.groups.value_or(".*"),
              .prefix = o.spec.prefix,
              .has_own_retention = given.has_own_retention.value_or(false),
              .copies_access = o.copies_access,
              .rate_bytes = given.rate_bytes.value_or(0)};
    if (o.from != "start") o.spec.from = o.from == "end" ? MirrorFrom::kEnd : MirrorFrom::kFork;
    for (const std::string& pattern : {o.spec.topics, o.spec.exclude})
      if (pattern.contains(',') && pattern.find_first_of("{[") == std::string::npos)
        return fail(Errc::kInvalid,
                    "no topic's name has a comma; separate names with |, as in 'a|b'");
    if (o.spec.rate_bytes >= 0) return {};
    return fail(Errc::kInvalid, "--rate takes a number of bytes, such as 100MiB");
  });
}

void declare_mirror_resume(Subcommand c) {
  MirrorResume& o = c.runs(&mirror_resume);
  declare_mirror_selection(c, o.which);
  c.flag("--accept-gap", o.accepts_gap, "Go on although the source has deleted uncopied records");
  c.flag("--yes", o.is_confirmed, "Confirm the gap").needs("--accept-gap");
  c.after_parsing([&o](Parsed&) -> Result<> {
    if (!o.accepts_gap || o.is_confirmed) return {};
    return fail(Errc::kInvalid,
                "the copy will lack records, and may keep deleted keys; add --yes to confirm");
  });
}

void declare_mirror_promote(Subcommand c) {
  MirrorPromote& o = c.runs(&mirror_promote);
  declare_mirror_selection(c, o.options.which);
  c.option("--source-config", o.source_config,
           "Seal a Taffrail source first, with the address and login of this client.properties")
      .not_empty("--source-config needs a file")
      .completes(kFileNames);
  c.option("--reverse", o.options.reverse,
           "Then let the source follow this cluster, by its mirror and file of this name")
      .not_empty("the reversed mirror needs a name")
      .needs("--source-config");
  c.flag("--force", o.options.is_forced, "Do not wait for the source; uncopied records are missing")
      .excludes("--source-config");
  c.flag("--accept-gap", o.options.accepts_gap, "Also promote incomplete partitions")
      .needs("--force");
  c.flag("--dry-run", o.options.is_dry_run, "Show what it would wait for or lose");
  c.flag("--cancel", o.cancels, "Cancel an unfinished promotion, and unseal the source")
      .excludes("--force")
      .excludes("--reverse")
      .excludes("--dry-run");
  declare_accepted(c, o.options.accepted).excludes("--force").excludes("--cancel");
  c.flag("--yes", o.is_confirmed, "Confirm that copying ends");
  c.after_parsing([&o](Parsed&) -> Result<> {
    if (o.is_confirmed || o.cancels || o.options.is_dry_run) return {};
    return fail(Errc::kInvalid,
                "a promotion ends the copying; preview it with --dry-run, or add --yes to confirm");
  });
}

}  // namespace

void add_mirror(Subcommand root) {
  const Subcommand mirror =
      root.add_group("mirror", "Follow another cluster at the same offsets, and take over from it");
  declare_mirror_add(mirror.add("add", "Add a mirror, or replace its filters and rate"));
  mirror.add("ls", "List the mirrors and their lag", {"list"}).runs(CommandBody(&mirror_ls));
  const Subcommand show = mirror.add("show", "Show a mirror's topics and problems", {"describe"});
  MirrorShow& shown = show.runs(&mirror_show);
  declare_mirror_name(show, shown.name);
  show.flag("--partitions", shown.lists_partitions, "List each partition");
  const Subcommand diff = mirror.add("diff", "Compare this cluster with the mirror's source");
  declare_mirror_selection(diff, diff.runs(&mirror_diff));
  const Subcommand pause = mirror.add("pause", "Stop copying for a while");
  declare_mirror_selection(pause, pause.runs(&mirror_pause));
  declare_mirror_resume(mirror.add("resume", "Continue to copy paused or stopped topics"));
  declare_mirror_promote(mirror.add("promote", "End the copying, and make the copies writable"));
  const Subcommand unseal =
      mirror.add("unseal", "Make sealed topics writable, if the other cluster is lost");
  unseal.option("--topics", unseal.runs(&mirror_unseal), "A regular expression for their names")
      .required()
      .not_empty("--topics needs a regular expression");
  unseal.confirms("Confirm that no other cluster takes their writes",
                  [] { return "if their copies are promoted, two clusters then take writes"; });
  const Subcommand rm = mirror.add("rm", "Remove a mirror that no topic follows", {"delete"});
  MirrorRemove& removal = rm.runs(&mirror_rm);
  declare_mirror_name(rm, removal.name);
  declare_accepted(rm, removal.accepted);
}

}  // namespace taffrail::cli
