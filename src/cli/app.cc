#include "cli/app.h"

#include <fmt/core.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <memory>
#include <set>

#include "cli/commands.h"
#include "cli/completion.h"
#include "cli/kafka/scripts.h"
#include "cli/kafka/tools.h"
#include "cli/man_page.h"
#include "cli/node_file.h"
#include "cli/place.h"
#include "cli/quantity.h"
#include "cli/record_format.h"
#include "cli/simulator.h"
#include "cli/txn.h"
#include "cli/version.h"
#include "cli/watch.h"
#include "settings/node_settings.h"

namespace taffrail::cli {
namespace {

constexpr const char* kConfigHelp = "KEY=VALUE, any number of times; units as in 7d and 1GiB";

LogLevel log_level_of(std::string_view name) {
  return name == "debug"   ? LogLevel::kDebug
         : name == "warn"  ? LogLevel::kWarn
         : name == "error" ? LogLevel::kError
                           : LogLevel::kInfo;
}

Value text_or_nothing(const std::string& text) { return text.empty() ? Value() : Value(text); }

Table table_of_settings() {
  Table table{{"KEY", "KAFKA", "TYPE", "RANGE", "DEFAULT", "MEANING"}, {}};
  for (const NodeSetting& key : node_settings())
    table.rows.push_back({key.key, text_or_nothing(key.kafka), key.kind, text_or_nothing(key.range),
                          text_or_nothing(key.standard), key.help});
  return table;
}

/// CLI11 reads an empty word, as from an unset variable of a shell, as 0 or as "not given". That
/// would select partition 0, or all partitions, or all brokers.
void refuse_empty_numbers(CLI::App& app) {
  const CLI::Validator not_empty(
      [](const std::string& word) { return word.empty() ? "an empty word is not a number" : ""; },
      "");
  for (CLI::Option* option : app.get_options())
    if (option->get_expected_min() > 0 && option->get_type_name().contains("INT"))
      option->check(not_empty);
  for (CLI::App* command : app.get_subcommands(nullptr)) refuse_empty_numbers(*command);
}

/// CLI11 lists the options that one needs or excludes in the order of their addresses, which
/// differs between builds. This formatter lists them by name.
class SortingFormatter : public CLI::Formatter {
 public:
  std::string make_option_opts(const CLI::Option* option) const override {
    std::string text = CLI::Formatter::make_option_opts(option);
    text.resize(std::min({text.size(), text.find(" Needs:"), text.find(" Excludes:")}));
    return text + listed(" Needs:", option->get_needs()) +
           listed(" Excludes:", option->get_excludes());
  }

 private:
  static std::string listed(std::string label, const std::set<CLI::Option*>& options) {
    std::set<std::string> names;
    for (const CLI::Option* option : options) names.insert(option->get_name());
    for (const std::string& name : names) label += " " + name;
    return names.empty() ? "" : label;
  }
};

/// The tree of subcommands, and the flags that their callbacks fill. Lives while it parses; what is
/// chosen holds copies.
class Tree {
 public:
  Tree() : app_("A distributed log that speaks the Kafka protocol.", "taffrail") {
    app_.require_subcommand(1);
    app_.fallthrough();
    app_.set_help_flag("-h,--help", "Print this and exit");
    app_.set_version_flag("-V,--version",
                          fmt::format("taffrail {} ({})", program_version(), source_commit()),
                          "Print the version and exit");
    app_.formatter(std::make_shared<SortingFormatter>());
    app_.get_formatter()->column_width(34);
    app_.add_option("-b,--bootstrap", global_.bootstrap,
                    "Brokers to begin with, HOST[:PORT][,HOST[:PORT]...]")
        ->envname("TAFFRAIL_BOOTSTRAP")
        ->capture_default_str();
    app_.add_option("-o,--output", format_, "How results are printed: table or json")
        ->check(CLI::IsMember({"table", "json"}))
        ->capture_default_str();
    app_.add_option("--timeout", global_.timeout_s, "How long to wait for brokers: seconds, or 5m")
        ->transform(CLI::Validator(rewrite_as_seconds, ""))
        ->check(CLI::Range(int64_t{1}, int64_t{86'400}))
        ->capture_default_str();
    add_up();
    add_serve();
    add_produce();
    add_consume();
    add_topic();
    add_group();
    add_txn();
    add_cluster();
    add_probe();
    add_inspect();
    add_bench();
    add_sim();
    add_completion();
    add_manual();
    add_version();
    refuse_empty_numbers(app_);
    // Subcommands that are added later would have it below their help, too.
    app_.footer(
        "Exit status: 0 done, 1 failed, 2 bad arguments, 3 bad configuration, 4 no broker answers, "
        "5 not allowed, 6 not found, 7 exists, 8 timed out, 10 unhealthy, 20 to 26 of simulations, "
        "130 interrupted.");
  }

  CLI::App& app() { return app_; }
  GlobalOptions global() {
    global_.format = format_ == "json" ? Format::kJson : Format::kTable;
    return global_;
  }
  Invocation& chosen() { return chosen_; }
  std::optional<Answer>& answer() { return answer_; }

 private:
  template <class Options>
  void runs(CLI::App* command, std::shared_ptr<Options> options,
            Result<ExitCode> (*body)(Task&, Session&, const Options&)) {
    command->callback([this, options, body] {
      chosen_.body = [options, body](Task& task, Session& session) {
        return body(task, session, *options);
      };
    });
  }

  void add_up() {
    auto o = std::make_shared<Up>();
    CLI::App* c = app_.add_subcommand("up", "Run a cluster on this machine");
    c->add_option("--nodes", o->nodes, "How many nodes; default: as many as the data has, or 3");
    c->add_option("--data", o->data, "Directory of the cluster")->capture_default_str();
    c->add_flag("--ephemeral", o->ephemeral, "Keep the data in a directory that goes on exit")
        ->excludes("--data");
    c->add_option("--port", o->port,
                  "Of the first node, then counting up; default 9092; 0: any free ones");
    c->add_option("--ready-file", o->ready_file,
                  "Written when the cluster serves: one address a line");
    c->add_option("--shards", o->shards, "Threads of each node")
        ->check(CLI::Range(1, 1024))
        ->capture_default_str();
    runs(c, o, &up);
    c->callback([this, o] {
      chosen_.body = [o](Task& task, Session& session) { return up(task, session, *o); };
      chosen_.winds_down = true;
    });
  }

  void add_serve() {
    auto o = std::make_shared<Serve>();
    auto stop_with_input = std::make_shared<bool>(false);
    CLI::App* c = app_.add_subcommand("serve", "Run one node of a cluster");
    c->add_option("--config", o->config_file,
                  "Its configuration: a node.toml, or Kafka's server.properties; default: Kafka's "
                  "variables (KAFKA_NODE_ID, ...), or /etc/taffrail/node.toml");
    c->add_option("--set", o->set, "KEY=VALUE over the file: node.id=2")->allow_extra_args(false);
    c->add_flag(
        "--unclean", o->unclean,
        "Elect a metadata leader although data may be lost. Only if the others are gone for good");
    c->add_flag("--stop-with-input", *stop_with_input, "Stop when standard input ends");
    auto level = std::make_shared<std::string>("info");
    c->add_option("--log", *level, "The least that it logs")
        ->check(CLI::IsMember({"debug", "info", "warn", "error"}))
        ->capture_default_str();
    auto keys = std::make_shared<bool>(false);
    auto example = std::make_shared<bool>(false);
    auto check = std::make_shared<bool>(false);
    c->add_flag("--keys", *keys, "Print every setting of the file, and serve nothing");
    c->add_flag("--example", *example, "Print a file to start from, and serve nothing");
    c->add_flag("--check", *check, "Say what the file comes to, and serve nothing");
    c->callback([this, o, stop_with_input, level, keys, example, check] {
      if (*keys || *example) {
        answer_ = Answer{
            *keys ? render(table_of_settings(), global().format) : std::string(example_node_file()),
            "", ExitCode::kOk};
        return;
      }
      if (*check) {
        chosen_.body = [o](Task& task, Session& session) { return serve_check(task, session, *o); };
        return;
      }
      chosen_.configure_node = [o](Task& task, Session& session) {
        return serve_config(task, session, *o);
      };
      chosen_.stop_with_input = *stop_with_input;
      chosen_.log_level = log_level_of(*level);
      chosen_.winds_down = true;
    });
  }

  void add_probe() {
    auto address = std::make_shared<std::string>();
    CLI::App* c = app_.add_subcommand("probe", "Ask a node over HTTP whether it is ready");
    c->add_option("ADDRESS", *address,
                  "The node's http.bind. Default: that of /etc/taffrail/node.toml, or else "
                  "TAFFRAIL_HTTP, or else 127.0.0.1:9644");
    runs(c, address, &probe);
  }

  void add_produce() {
    auto o = std::make_shared<Produce>();
    CLI::App* c = app_.add_subcommand(
        "produce", "Write records: one, files, or one per line of standard input");
    c->add_option("TOPIC", o->topic, "Where to")->required();
    auto* files = c->add_option("FILE", o->files, "Each becomes one record; - is standard input");
    // Avoid std::optional options: CLI11 treats an empty string as absent.
    auto* value = c->add_option_function<std::string>(
        "-v,--value", [o](const std::string& text) { o->value = text; },
        "The record; without it lines are read");
    value->excludes(files);
    c->add_option_function<std::string>(
        "-k,--key", [o](const std::string& text) { o->key = text; },
        "Its key, or that of every line");
    c->add_option("-H,--header", o->headers, "NAME=VALUE, any number of times")
        ->allow_extra_args(false);
    c->add_option("-p,--partition", o->partition, "Default: by the key");
    auto* separator =
        c->add_option("-K,--key-separator", o->key_separator, "Lines are KEY, this (\\t), VALUE");
    c->add_option("-f,--format", o->format,
                  "What lines are, '%k %v\\n' say: %k key, %v value, %h headers (A=1,B=2), %p "
                  "partition, %d time; %v{hex} and %v{base64} for bytes")
        ->excludes(separator)
        ->excludes(value);
    c->add_option("-D,--delimiter", o->delimiter, "What ends a record of the input; default: \\n")
        ->excludes(value);
    c->add_flag("-Z,--tombstone", o->tombstone,
                "Empty values are null: with -k alone, the record that deletes a key");
    c->add_option("--acks", o->acks, "Who has to have it: all, 1 (the leader) or 0 (nobody)")
        ->capture_default_str();
    c->add_option("--codec", o->codec, "none, gzip, snappy, lz4 or zstd")->capture_default_str();
    c->add_option("--txn", o->txn, "Commit all records or none, under this transactional id")
        ->check([](const std::string& id) { return id.empty() ? "the id is empty" : ""; })
        ->excludes("--acks");
    c->add_option("--txn-timeout", o->txn_timeout_s,
                  "Time until brokers abort the transaction: seconds, or 5m")
        ->transform(CLI::Validator(rewrite_as_seconds, ""))
        ->check(CLI::Range(int64_t{1}, int64_t{86'400}))
        ->needs("--txn")
        ->capture_default_str();
    runs(c, o, &produce);
  }

  void add_consume() {
    auto o = std::make_shared<Consume>();
    CLI::App* c = app_.add_subcommand("consume", "Print records as they come");
    c->add_option("TOPIC", o->topics, "What to read")->required();
    auto* from = c->add_option("--from", o->from, std::string(kPlaces));
    from->capture_default_str();
    auto* to = c->add_option("--to", o->to, "Stop before this place; named as for --from");
    c->add_option("-p,--partition", o->partition, "Only this one");
    c->add_option("-n,--count", o->count, "Stop after so many records; 0: never")
        ->capture_default_str();
    c->add_flag("-e,--until-end", o->until_end, "Stop at what is the end now");
    c->add_flag("--read-committed", o->committed_only,
                "Leave out what transactions did not commit");
    auto* separator =
        c->add_option("-K,--key-separator", o->key_separator, "Print KEY, this (\\t), VALUE");
    auto* where =
        c->add_flag("-w,--where", o->where, "Print TOPIC-PARTITION@OFFSET and a tab before each");
    c->add_option("-f,--format", o->format,
                  "How to print each, '%k %v\\n' say: " + std::string(kFormatWords))
        ->excludes(separator)
        ->excludes(where);
    c->add_option("-g,--group", o->group,
                  "Share the partitions with others of this group, and commit what was printed")
        ->excludes("--partition")
        ->excludes(to);
    c->callback([this, o] {
      chosen_.body = [o](Task& task, Session& session) { return consume(task, session, *o); };
      // A member says goodbye.
      chosen_.winds_down = !o->group.empty();
    });
  }

  void add_group() {
    CLI::App* group =
        app_.add_subcommand("group", "Look at consumer groups, and move their offsets");
    group->require_subcommand(1);
    auto listing = std::make_shared<Listing>();
    CLI::App* ls = group->add_subcommand("ls", "List groups")->alias("list");
    ls->add_flag("--names", listing->names, "Only names, one a line");
    runs(ls, listing, &group_ls);
    auto shown = std::make_shared<std::string>();
    CLI::App* show =
        group->add_subcommand("show", "Show a group's members, and what each of them reads")
            ->alias("describe");
    show->add_option("NAME", *shown)->required();
    runs(show, shown, &group_show);
    auto behind = std::make_shared<std::string>();
    CLI::App* lag = group->add_subcommand("lag", "Show how far a group is behind");
    lag->add_option("NAME", *behind)->required();
    runs(lag, behind, &group_lag);

    auto s = std::make_shared<GroupSeek>();
    CLI::App* seek = group->add_subcommand("seek", "Set where a group without members reads on");
    seek->add_option("NAME", s->group)->required();
    auto* place = seek->add_option("--to", s->to, std::string(kPlaces));
    auto* other =
        seek->add_option("--to-group", s->to_group, "To where that group is")->excludes(place);
    seek->add_option("-t,--topic", s->topics,
                     "Any number of times; default: all that the group has committed")
        ->allow_extra_args(false);
    seek->add_option("-p,--partition", s->partition, "Only this one")->needs("--topic");
    seek->add_flag("--dry-run", s->dry_run, "Show what would be changed, and change nothing");
    seek->callback([this, s, place, other] {
      if (place->empty() && other->empty()) throw CLI::RequiredError("--to, or --to-group");
      chosen_.body = [s](Task& task, Session& session) { return group_seek(task, session, *s); };
    });

    auto names = std::make_shared<std::vector<std::string>>();
    auto yes = std::make_shared<bool>(false);
    CLI::App* rm = group->add_subcommand("rm", "Remove groups without members, with their offsets")
                       ->alias("delete")
                       ->alias("remove");
    rm->add_option("NAME", *names)->required();
    rm->add_flag("--yes", *yes, "Yes, for good");
    rm->callback([this, names, yes] {
      if (!*yes)
        throw CLI::RequiredError("--yes: the offsets of these groups go for good; that flag");
      chosen_.body = [names](Task& task, Session& session) {
        return group_rm(task, session, *names);
      };
    });
  }

  void add_txn() {
    CLI::App* txn = app_.add_subcommand("txn", "Look at transactions, and abort them");
    txn->require_subcommand(1);
    auto listing = std::make_shared<TxnListing>();
    CLI::App* ls = txn->add_subcommand("ls", "List transactional ids")->alias("list");
    ls->add_flag("--open", listing->only_open, "Only those with an open transaction");
    ls->add_flag("--names", listing->names, "Only ids, one a line");
    runs(ls, listing, &txn_ls);
    auto id = std::make_shared<std::string>();
    CLI::App* show =
        txn->add_subcommand("show", "Show an id's producer and partitions")->alias("describe");
    show->add_option("ID", *id)->required();
    runs(show, id, &txn_show);
    txn->add_subcommand("hanging", "Find open transactions that no coordinator will end")
        ->callback([this] { chosen_.body = &txn_hanging; });

    auto o = std::make_shared<TxnAbort>();
    CLI::App* abort = txn->add_subcommand("abort", "Abort an open transaction");
    auto* named = abort->add_option("ID", o->id, "Its transactional id; the producer is fenced");
    abort->add_option("--producer", o->producer, "The producer id of one that hangs")
        ->excludes(named);
    auto* yes = abort->add_flag("--yes")->description("Yes, for good");
    abort->callback([this, o, yes] {
      if (o->id.empty() && !o->producer) throw CLI::RequiredError("ID, or --producer");
      if (!yes->as<bool>())
        throw CLI::RequiredError("--yes: its records will never be committed; that flag");
      chosen_.body = [o](Task& task, Session& session) { return txn_abort(task, session, *o); };
    });
  }

  void add_topic() {
    CLI::App* topic = app_.add_subcommand("topic", "Create, list, show, change and remove topics");
    topic->require_subcommand(1);
    auto o = std::make_shared<TopicCreate>();
    CLI::App* create = topic->add_subcommand("create", "Create a topic");
    create->add_option("NAME", o->name)->required();
    create->add_option("-p,--partitions", o->partitions, "Default: the cluster's")
        ->check(CLI::Range(1, 1'000'000));
    create->add_option("-r,--replicas", o->replication_factor, "Default: the cluster's")
        ->check(CLI::Range(1, 1000));
    create->add_option("-C,--config", o->configs, kConfigHelp)->allow_extra_args(false);
    runs(create, o, &topic_create);

    auto listing = std::make_shared<Listing>();
    CLI::App* ls = topic->add_subcommand("ls", "List topics")->alias("list");
    ls->add_flag("--internal", listing->internal, "Also the cluster's own");
    ls->add_flag("--names", listing->names, "Only names, one a line");
    runs(ls, listing, &topic_ls);

    auto name = std::make_shared<std::string>();
    CLI::App* show =
        topic->add_subcommand("show", "Show partitions, offsets and configs of a topic")
            ->alias("describe");
    show->add_option("NAME", *name)->required();
    runs(show, name, &topic_show);

    auto names = std::make_shared<std::vector<std::string>>();
    auto yes = std::make_shared<bool>(false);
    CLI::App* rm = topic->add_subcommand("rm", "Remove topics and all their records")
                       ->alias("delete")
                       ->alias("remove");
    rm->add_option("NAME", *names)->required();
    rm->add_flag("--yes", *yes, "Yes, for good");
    rm->callback([this, names, yes] {
      for (const std::string& one : *names)
        if (const std::string_view loss = loss_with_topic(one); !*yes && !loss.empty())
          throw CLI::RequiredError(fmt::format("--yes: with {}, {}; that flag", one, loss));
      if (!*yes)
        throw CLI::RequiredError("--yes: the records of these topics go for good; that flag");
      chosen_.body = [names](Task& task, Session& session) {
        return topic_rm(task, session, *names);
      };
    });

    auto a = std::make_shared<TopicAlter>();
    CLI::App* alter = topic->add_subcommand("alter", "Change configs, or add partitions");
    alter->add_option("NAME", a->name)->required();
    alter->add_option("-C,--config", a->set, kConfigHelp)->allow_extra_args(false);
    alter->add_option("--default", a->remove, "KEY goes back to its default")
        ->allow_extra_args(false);
    alter->add_option("-p,--partitions", a->partitions, "The new number of them")
        ->check(CLI::Range(1, 1'000'000));
    runs(alter, a, &topic_alter);

    auto g = std::make_shared<TopicGrow>();
    CLI::App* grow = topic->add_subcommand("grow", "Add partitions");
    grow->add_option("NAME", g->name)->required();
    grow->add_option("PARTITIONS", g->partitions, "The new number of them")
        ->required()
        ->check(CLI::Range(1, 1'000'000));
    runs(grow, g, &topic_grow);

    auto trim = std::make_shared<TopicTrim>();
    auto sure = std::make_shared<bool>(false);
    CLI::App* cut = topic->add_subcommand("trim", "Remove the oldest records");
    cut->add_option("NAME", trim->name)->required();
    cut->add_option("--before", trim->before, std::string(kPlaces))->required();
    cut->add_option("-p,--partition", trim->partition, "Only this one");
    cut->add_flag("--yes", *sure, "Yes, for good");
    cut->callback([this, trim, sure] {
      if (!*sure) throw CLI::RequiredError("--yes: these records go for good; that flag");
      chosen_.body = [trim](Task& task, Session& session) {
        return topic_trim(task, session, *trim);
      };
    });

    auto m = std::make_shared<TopicMove>();
    CLI::App* move = topic->add_subcommand(
        "move", "Give a partition other replicas, and wait until it is there");
    move->add_option("NAME", m->name)->required();
    move->add_option("PARTITION", m->partition)->required();
    auto* to = move->add_option("BROKER", m->brokers, "The preferred leader first");
    auto* back =
        move->add_flag("--back", m->back, "To where it was before the move that is under way");
    back->excludes(to);
    move->add_flag("--yes", m->yes, "Do not ask before the number of replicas is reduced");
    move->callback([this, m] {
      if (!m->back && m->brokers.empty()) throw CLI::RequiredError("BROKER, or --back");
      chosen_.body = [m](Task& task, Session& session) { return topic_move(task, session, *m); };
    });

    auto e = std::make_shared<TopicElect>();
    CLI::App* elect = topic->add_subcommand(
        "elect", "Hand a partition to its preferred leader, or get it a leader again");
    CLI::Option* named = elect->add_option("NAME", e->name);
    named->needs(elect->add_option("PARTITION", e->partition));
    elect->add_flag("--all", e->all, "Every partition that needs it, of internal topics too")
        ->excludes(named);
    elect->add_flag(
        "--unclean", e->unclean,
        "Without a leader: go on without the records that only disks held that are gone");
    elect->callback([this, e] {
      if (!e->all && e->name.empty()) throw CLI::RequiredError("NAME PARTITION, or --all");
      chosen_.body = [e](Task& task, Session& session) { return topic_elect(task, session, *e); };
    });
  }

  void add_cluster() {
    CLI::App* cluster =
        app_.add_subcommand("cluster", "Look at the cluster, set its configs, and empty brokers");
    cluster->require_subcommand(1);
    CLI::App* show = cluster->add_subcommand("show", "Show its id, brokers and controller");
    show->callback([this] { chosen_.body = &cluster_show; });
    auto watch = std::make_shared<WatchHealth>();
    CLI::App* health = cluster->add_subcommand("health", "Say what is wrong, and why");
    health->add_flag("-w,--watch", watch->watch, "Go on, and say it again whenever it changes");
    health->add_flag("--exit-when-healthy", watch->until_healthy, "Go on until nothing is wrong");
    runs(health, watch, &watch_health);
    auto id = std::make_shared<int32_t>(0);
    CLI::App* safe =
        cluster->add_subcommand("safe-to-restart", "Say whether a broker can be away for a while");
    safe->add_option("BROKER", *id)->required();
    runs(safe, id, &cluster_safe_to_restart);

    auto set = std::make_shared<ClusterConfig>();
    CLI::App* config =
        cluster->add_subcommand("config", "Show and change what is set of brokers while they run");
    config->add_option("--broker", set->broker, "Of this one; default: of all");
    config->add_option("-C,--config", set->set, kConfigHelp)->allow_extra_args(false);
    config->add_option("--default", set->remove, "KEY goes back to its default")
        ->allow_extra_args(false);
    config->add_flag("--all", set->all, "Show also what nobody set");
    runs(config, set, &cluster_config);

    auto d = std::make_shared<Retire>();
    CLI::App* drain = cluster->add_subcommand(
        "drain", "Let others lead what a broker leads, and give it nothing new");
    drain->add_option("BROKER", d->broker)->required();
    drain->add_flag("--undo", d->undo, "It takes part again");
    runs(drain, d, &cluster_drain);
    auto r = std::make_shared<Retire>();
    CLI::App* decommission = cluster->add_subcommand(
        "decommission", "Move every replica away from a broker, which then leaves");
    decommission->add_option("BROKER", r->broker)->required();
    decommission->add_flag("--undo", r->undo, "It stays after all");
    runs(decommission, r, &cluster_decommission);
  }

  void add_inspect() {
    CLI::App* parent = app_.add_subcommand("inspect", "Look into a node's files, changing nothing");
    parent->require_subcommand(1);
    for (const auto& [name, help] : {std::pair{"wal", "Show a file of the write-ahead log"},
                                     std::pair{"segment", "Show a file of a partition"},
                                     std::pair{"data", "Show the runs of a data file"}}) {
      auto o = std::make_shared<Inspect>();
      CLI::App* c = parent->add_subcommand(name, help);
      c->add_option("FILE", o->file)->required();
      c->add_option("--rows", o->rows, "Show at most so many")->capture_default_str();
      runs(c, o, &inspect);
    }
  }

  void add_bench() {
    auto o = std::make_shared<Bench>();
    CLI::App* c =
        app_.add_subcommand("bench", "Measure this program beside what one core can do at most");
    c->add_option("WORKLOAD", o->workloads,
                  "prod-64k, lat-10k, ... or all; any other word lists them")
        ->required();
    c->add_option("--pairs", o->pairs, "Runs of each side")
        ->check(CLI::Range(1, 100))
        ->capture_default_str();
    c->add_option("--data", o->data,
                  "Directory on the disk to measure; default: the system's for temporary files");
    c->add_option("--beside", o->beside,
                  "HOST:PORT of an Apache Kafka on this machine, to compare with instead");
    runs(c, o, &bench);
  }

  void add_sim() {
    CLI::App* sim = app_.add_subcommand("sim", "Test clusters in a deterministic simulator");
    sim->require_subcommand(1);
    add_simulator_commands(*sim, chosen_);
  }

  void add_completion() {
    auto shell = std::make_shared<std::string>();
    CLI::App* c =
        app_.add_subcommand("completion", "Print a script that completes this command line");
    c->add_option("SHELL", *shell, "bash, zsh or fish")
        ->required()
        ->check(CLI::IsMember({"bash", "zsh", "fish"}));
    c->callback([this, shell] { answer_ = Answer{completion_script(*shell), "", ExitCode::kOk}; });
  }

  void add_manual() {
    CLI::App* c = app_.add_subcommand("manual", "Print the man page: taffrail manual | man -l -");
    c->callback([this] { answer_ = Answer{man_page(help_of_everything()), "", ExitCode::kOk}; });
  }

  void add_version() {
    CLI::App* c = app_.add_subcommand("version", "Print the version");
    c->callback([this] {
      const std::string text =
          format_ == "json" ? render(Fields{{"version", std::string(program_version())},
                                            {"commit", std::string(source_commit())}},
                                     Format::kJson)
                            : fmt::format("taffrail {} ({})\n", program_version(), source_commit());
      answer_ = Answer{text, "", ExitCode::kOk};
    });
  }

  CLI::App app_;
  GlobalOptions global_;
  std::string format_ = "table";
  Invocation chosen_;
  std::optional<Answer> answer_;
};

void collect_help(CLI::App& app, const std::string& above, std::string& out) {
  const std::string path = above.empty() ? app.get_name() : above + " " + app.get_name();
  out += fmt::format("## {}\n\n{}\n", path, app.help(above));
  for (CLI::App* sub : app.get_subcommands({})) collect_help(*sub, path, out);
}

/// What a shell can offer for values: words where an option takes nothing else, or names of things.
std::string values_for(const std::string& command, const CLI::Option& option) {
  const std::string type = option.get_type_name();
  const size_t open = type.find('{');
  const size_t close = type.find('}');
  if (open != std::string::npos && close != std::string::npos) {
    std::string words = type.substr(open + 1, close - open - 1);
    std::replace(words.begin(), words.end(), ',', ' ');
    return words;
  }
  const std::string name = option.get_name();
  if (name == "--codec") return "none gzip snappy lz4 zstd";
  if (name == "--acks") return "all 1 0";
  if (name == "--topic" || name == "TOPIC") return std::string(kTopicNames);
  if (name == "--group" || name == "--to-group") return std::string(kGroupNames);
  if (name == "NAME" && command.starts_with("taffrail topic ") && !command.ends_with(" create"))
    return std::string(kTopicNames);
  if (name == "NAME" && command.starts_with("taffrail group ")) return std::string(kGroupNames);
  const bool file = name == "FILE" || name == "SCENARIO" || name == "--data" ||
                    name == "--ready-file" || command + name == "taffrail serve--config";
  return std::string(file ? kFileNames : "");
}

CommandWords words_of(const CLI::App& app, const std::string& above = {}) {
  const std::string path = above.empty() ? app.get_name() : above + " " + app.get_name();
  CommandWords words{app.get_name(), app.get_description(), {}, {}, app.get_aliases(), {}};
  for (const CLI::Option* option : app.get_options()) {
    const bool takes_value = option->get_expected_min() > 0;
    const std::string values = takes_value ? values_for(path, *option) : "";
    if (option->get_positional() && words.values.empty()) words.values = values;
    for (const std::string& name : option->get_lnames())
      words.flags.push_back({"--" + name, option->get_description(), takes_value, values});
    for (const std::string& name : option->get_snames())
      words.flags.push_back({"-" + name, option->get_description(), takes_value, values});
  }
  for (const CLI::App* sub : app.get_subcommands([](const CLI::App*) { return true; }))
    words.commands.push_back(words_of(*sub, path));
  return words;
}

std::string help_of(CLI::App* app) {
  std::string above;
  for (CLI::App* at = app->get_parent(); at != nullptr; at = at->get_parent())
    above = at->get_name() + (above.empty() ? "" : " ") + above;
  return app->help(above);
}

/// "help topic create", "topic help": the command that is asked about; null if none is.
CLI::App* asked_about(CLI::App& root, const std::vector<std::string>& arguments) {
  CLI::App* at = &root;
  bool asked = false;
  for (const std::string& word : arguments) {
    const std::vector<CLI::App*> commands = at->get_subcommands({});
    if (word == "help" && !commands.empty()) {
      asked = true;
      continue;
    }
    const auto next = std::find_if(commands.begin(), commands.end(),
                                   [&](const CLI::App* c) { return c->check_name(word); });
    if (next == commands.end()) break;
    at = *next;
  }
  return asked ? at : nullptr;
}

Answer answer_to_mistake(const std::string& what) {
  return {
      "",
      fmt::format("taffrail: {}\n  next: taffrail --help, or --help behind a subcommand\n", what),
      ExitCode::kUsage};
}

/// Wraps `body` to report its outcome when it ends.
CommandBody with_verdict(CommandBody body) {
  return [body = std::move(body)](Task& task, Session& session) -> Result<ExitCode> {
    const Result<ExitCode> code = body(task, session);
    if (code) return code;
    const auto error = session.out.verdict_on(code.error());
    if (!error) return ExitCode::kOk;
    return std::unexpected(*error);
  };
}

}  // namespace

std::vector<std::string> words_of_program(std::vector<std::string> given) {
  if (given.empty()) return given;
  const std::string name = given.front().substr(given.front().rfind('/') + 1);
  if (is_kafka_tool(name))
    given.front() = name;
  else
    given.erase(given.begin());
  return given;
}

std::variant<Invocation, Answer> parse_command_line(const std::vector<std::string>& arguments) {
  if (!arguments.empty() && is_kafka_tool(arguments.front())) {
    const std::optional<ParsedScript> script = parse_kafka_script(arguments);
    auto parsed = script ? *script : parse_kafka_tool(arguments);
    if (auto* chosen = std::get_if<Invocation>(&parsed); chosen != nullptr && chosen->body)
      chosen->body = with_verdict(std::move(chosen->body));
    return parsed;
  }
  Tree tree;
  if (CLI::App* app = asked_about(tree.app(), arguments))
    return Answer{help_of(app), "", ExitCode::kOk};
  // CLI11 wants the last word first.
  std::vector<std::string> reversed(arguments.rbegin(), arguments.rend());
  // CLI11 reports help and mistakes alike by throwing; here is where that ends.
  try {
    tree.app().parse(std::move(reversed));
  } catch (const CLI::CallForHelp& e) {
    CLI::App* app = &tree.app();
    while (!app->get_subcommands().empty()) app = app->get_subcommands().front();
    return Answer{help_of(app), "", ExitCode::kOk};
  } catch (const CLI::CallForVersion& e) {
    return Answer{fmt::format("{}\n", e.what()), "", ExitCode::kOk};
  } catch (const CLI::ParseError& e) {
    const std::string mistyped = mistyped_word(words_of(tree.app()), arguments);
    return answer_to_mistake(mistyped.empty() ? e.what() : mistyped);
  }
  if (tree.answer()) return *std::move(tree.answer());
  tree.chosen().global = tree.global();
  if (tree.chosen().body) tree.chosen().body = with_verdict(std::move(tree.chosen().body));
  return std::move(tree.chosen());
}

std::string completion_script(std::string_view shell) {
  Tree tree;
  return completion_script(shell, words_of(tree.app()));
}

std::string help_of_everything() {
  Tree tree;
  std::string out;
  collect_help(tree.app(), "", out);
  return out;
}

}  // namespace taffrail::cli
