// taffrail topic create | ls | show | rm | alter | grow | trim | raft.
#include <fmt/core.h>

#include <algorithm>

#include "admin/health/raft_state.h"
#include "admin/mirror/moved_groups.h"
#include "admin/queues.h"
#include "admin/retention_preview.h"
#include "admin/stalls.h"
#include "base/internal_topics.h"
#include "base/text/strings.h"
#include "cli/access/refusals.h"
#include "cli/cluster/compaction.h"
#include "cli/cluster/given_configs.h"
#include "cli/cluster/loss_question.h"
#include "cli/commands.h"
#include "cli/completion.h"
#include "cli/records/place.h"
#include "cli/tier/backups.h"
#include "cli/with_cluster.h"
#include "client/admin/cluster_admin.h"
#include "controller/balance/required_moves.h"
#include "controller/configs/setting_keys.h"
#include "partition/topic_config.h"
#include "security/identity.h"

namespace taffrail::cli {
namespace {

struct TopicCreate {
  std::string name;
  int32_t partitions = -1;
  int16_t replication_factor = -1;
  std::vector<std::string> configs;  ///< "key=value".
  bool if_not_exists = false;
};

struct TopicListing {
  bool internal = false;  ///< Include internal topics.
  bool names = false;     ///< Nothing but names, one a line: for scripts and completion.
};

struct TopicRemoval {
  std::vector<std::string> names;
  bool purge = false;
};

struct TopicAlter {
  std::string name;
  std::vector<std::string> set;     ///< "key=value".
  std::vector<std::string> remove;  ///< "key".
  int32_t partitions = 0;           ///< The new total; 0: as it is.
  bool yes = false;
  int16_t replicas = 0;  ///< 0: as it is.
};

struct TopicGrow {
  std::string name;
  int32_t partitions = 0;  ///< The new total.
};

struct TopicTrim {
  std::string name;
  std::optional<int32_t> partition;  ///< Absent: all.
  std::string before;                ///< A place (place.h).
};

struct TopicRaft {
  std::string name;
  int32_t partition = 0;
};

Value leader_of(const client::PartitionView& p) {
  return p.leader == kNoBroker ? Value() : Value(int64_t{p.leader.value});
}

/// The brokers' error, or a suggestion for the unknown config `name`, which may be empty.
Error with_config_meant(const Error& error, const std::string& name) {
  if (error.code != Errc::kInvalid || name.empty()) return error;
  return check_topic_config_name(name).error();
}

/// The first key of `changes` that is not a topic config; empty if there is none.
template <class Text>
std::string unknown_config(const std::map<std::string, Text>& changes) {
  for (const auto& [name, value] : changes)
    if (!check_topic_config_name(name)) return name;
  return "";
}

Result<> note_topic_configs(Task& task, Session& session, client::Cluster& cluster,
                            const std::string& topic, const ConfigChanges& changes,
                            Instant deadline) {
  TRY(note_idle_configs(task, session, changes));
  return note_retention_below_segment(task, session, changes, "", [&] {
    return client::Admin(cluster).describe_topic(task, topic, deadline);
  });
}

/// What is lost besides records if an internal topic is removed; empty for other topics.
std::string_view loss_with_topic(std::string_view name) {
  if (name == kOffsetsTopic)
    return "every consumer group and all committed offsets are lost, and consumers start again "
           "where auto.offset.reset puts them";
  if (name == kTransactionsTopic)
    return "every transactional id is lost, open transactions are aborted, and a transaction that "
           "is being committed may be committed only in part";
  if (name == security::kSchemasTopic)
    return "every registered schema is lost, and other schemas may then get their ids";
  return "";
}

/// The numbers are null for a user who may create the topic, but not describe it.
Result<ExitCode> show_existing_topic(Task& task, Session& session, client::Cluster& cluster,
                                     const std::string& name, Instant deadline) {
  const client::TopicView topic = cluster.topic(task, name, deadline).value_or(client::TopicView());
  const auto& all = topic.partitions;
  TRY(session.out.fields(
      task,
      {{"topic", name},
       {"id", topic.id.is_zero() ? Value() : Value(topic.id.text())},
       {"partitions", all.empty() ? Value() : Value(int64_t{std::ssize(all)})},
       {"replication factor", all.empty() ? Value() : Value(int64_t{std::ssize(all[0].replicas)})},
       {"created", false}}));
  TRY(session.out.note(
      task, fmt::format("topic {} already exists, and is left unchanged", printable(name))));
  return ExitCode::kOk;
}

Result<ExitCode> topic_create(Task& task, Session& session, const TopicCreate& options) {
  client::NewTopic topic{.name = options.name,
                         .partitions = options.partitions,
                         .replication_factor = options.replication_factor};
  const ConfigChanges configs = TRY(read_config_changes(options.configs));
  for (const auto& [key, value] : configs) topic.configs[key] = *value;
  return with_cluster(
      task, session, needs_on_topics(security::Operation::kCreate, {options.name}),
      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        const auto answer = client::Admin(cluster).create_topic(task, topic, deadline);
        if (!answer && answer.error().code == Errc::kExists && options.if_not_exists)
          return show_existing_topic(task, session, cluster, options.name, deadline);
        if (!answer)
          return std::unexpected(with_config_meant(answer.error(), unknown_config(topic.configs)));
        const client::CreatedTopic& made = *answer;
        Fields fields{{"topic", options.name},
                      {"id", made.id.is_zero() ? Value() : Value(made.id.text())},
                      {"partitions", int64_t{made.partitions}},
                      {"replication factor", int64_t{made.replication_factor}}};
        if (options.if_not_exists) fields.emplace_back("created", true);
        TRY(session.out.fields(task, fields));
        TRY(note_topic_configs(task, session, cluster, options.name, configs, deadline));
        TRY(note_two_replicas(task, session, options.name, made));
        return ExitCode::kOk;
      });
}

Result<ExitCode> topic_ls(Task& task, Session& session, const TopicListing& options) {
  return with_cluster(
      task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        Table table{{"TOPIC", "PARTITIONS", "REPLICAS", "WITHOUT LEADER"}, {}};
        for (const client::TopicView& topic : TRY(cluster.list_topics(task, deadline))) {
          if (topic.internal && !options.internal) continue;
          int64_t without = 0;
          size_t replicas = 0;
          for (const auto& p : topic.partitions) {
            if (p.leader == kNoBroker) ++without;
            replicas = std::max(replicas, p.replicas.size());
          }
          table.rows.push_back({topic.name, static_cast<int64_t>(topic.partitions.size()),
                                static_cast<int64_t>(replicas), without});
        }
        if (options.names) return list_names(task, session, table);
        TRY(session.out.rows(task, table,
                             "no topics yet; `taffrail topic create NAME` creates a topic"));
        return ExitCode::kOk;
      });
}

bool are_offsets_withheld(const Result<client::OffsetRange>& range) {
  return !range && client::kafka_code(range.error()) == protocol::ErrorCode::kOffsetNotAvailable;
}

// A new leader withholds its offsets for a moment, but a restore may do so for hours.
Result<client::OffsetRange> offsets_to_show(Task& task, client::Cluster& cluster,
                                            const client::TopicPartition& at, Instant deadline) {
  client::Admin admin(cluster);
  for (const Duration time : {2_s, 4_s}) {
    auto range = admin.offsets(task, at, std::min(deadline, cluster.runtime().now() + time));
    if (range || are_offsets_withheld(range)) return range;
  }
  return admin.offsets(task, at, deadline);
}

Result<ExitCode> topic_show(Task& task, Session& session, const std::string& name) {
  return with_cluster(
      task, session, needs_on_topics(security::Operation::kDescribe, {name}),
      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        client::Admin admin(cluster);
        const client::TopicView topic = TRY(cluster.topic(task, name, deadline));
        const std::string id = topic.id.is_zero() ? "-" : topic.id.text();
        // A broker may not let us see the configs, and the rest is worth showing.
        const auto configs = admin.describe_topic(task, name, deadline);
        if (!configs && configs.error().code == Errc::kCancelled)
          return std::unexpected(configs.error());
        Texts set;
        if (configs)
          for (const auto& config : *configs)
            if (config.is_set()) set[config.name] = config.value.value_or("");
        Table table{{"PARTITION", "LEADER", "EPOCH", "REPLICAS", "IN SYNC", "BEGIN", "END"}, {}};
        // JSON repeats in each row what the table prints once.
        if (session.out.json())
          for (const char* column : {"TOPIC", "ID", "CONFIGS"}) table.columns.emplace_back(column);
        bool is_withheld = false;
        for (const auto& p : topic.partitions) {
          client::OffsetRange range;
          if (p.leader != kNoBroker && !is_withheld) {
            auto asked = offsets_to_show(task, cluster, {name, p.index}, deadline);
            is_withheld = are_offsets_withheld(asked);
            if (asked)
              range = *asked;
            else if (asked.error().code == Errc::kCancelled)
              return std::unexpected(asked.error());
          }
          const auto shown = [](Offset o) { return o == kNoOffset ? Value() : Value(o.value); };
          auto& row = table.rows.emplace_back(std::vector<Value>{
              int64_t{p.index}, leader_of(p), int64_t{p.leader_epoch}, ids_of(p.replicas),
              ids_of(p.in_sync), shown(range.begin), shown(range.end)});
          if (session.out.json()) row.insert(row.end(), {name, id, configs ? Value(set) : Value()});
        }
        if (configs && is_compacted(*configs))
          TRY(add_compaction_columns(task, session, cluster, topic, deadline, table));
        TRY(session.out.say(task, fmt::format("topic {}  id {}", printable(name), id)));
        TRY(session.out.table(task, table));
        if (is_withheld)
          TRY(session.out.note(task,
                               "note: offsets are not available yet; `taffrail tier status` shows "
                               "whether the topic is being restored"));
        if (!configs)
          TRY(session.out.note(task,
                               "note: cannot read the topic's configs: " + configs.error().text()));
        for (const auto& [key, value] : set)
          TRY(session.out.say(task, fmt::format("  {}={}", key, printable(value))));
        return ExitCode::kOk;
      });
}

std::string trash_note(const std::string& name, int64_t kept_ms) {
  if (kept_ms == 0)
    return fmt::format("note: {} is not kept in a trash, and cannot be undeleted", name);
  return fmt::format(
      "note: `taffrail topic undelete {}` works for up to {}, while the disks are less than 75% "
      "full. To free the space now, find the id with `taffrail trash ls` and run `taffrail trash "
      "purge ID --yes`",
      name, admin::age_text(kept_ms));
}

Result<ExitCode> topic_rm(Task& task, Session& session, const TopicRemoval& options) {
  const std::vector<std::string>& names = options.names;
  return with_cluster(
      task, session, needs_on_topics(security::Operation::kDelete, names),
      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        TRY(cluster.connect_any(task, deadline));
        auto unfinished = admin::unfinished_by_topic(task, cluster, session.runtime.now() + 2_s);
        auto moved = admin::offsets_in_copies(task, cluster, names, session.runtime.now() + 2_s);
        deadline = session.deadline();
        for (const std::string& name : names) {
          const int64_t kept_ms =
              TRY(client::Admin(cluster).remove_topic(task, name, options.purge, deadline));
          TRY(session.out.fields(task, {{"removed", name}}));
          if (kept_ms > 0 || !options.purge) TRY(session.out.note(task, trash_note(name, kept_ms)));
          for (const auto& [group, count] : unfinished[name])
            TRY(session.out.note(
                task, printable(fmt::format(
                          "warning: queue {} had {} in topic {}", group,
                          count_of(static_cast<uint64_t>(count), "unfinished record"), name))));
          for (const std::string& text : moved[name])
            TRY(session.out.note(task, "warning: " + printable(text)));
          if (const std::string_view loss = loss_with_topic(name); !loss.empty())
            TRY(session.out.note(task,
                                 fmt::format("warning: with the removal of {}, {}", name, loss)));
        }
        TRY(note_backups_keep_records(task, session.out, cluster));
        return ExitCode::kOk;
      });
}

Result<> change_replicas(Task& task, Session& session, client::Admin& admin,
                         const TopicAlter& options, Instant deadline) {
  const Result<> changed = admin.alter_topic(
      task, options.name, {{std::string(kReplicasConfig), std::to_string(options.replicas)}},
      deadline);
  if (!changed) return fail(changed.error(), "the number of replicas was not changed");
  if (options.replicas < 3)
    TRY(session.out.note(task,
                         "note: with fewer than 3 replicas, one stopped broker ends the reads and "
                         "writes of its partitions"));
  return session.out.note(task,
                          "note: the replicas change in the background; `taffrail cluster balance "
                          "--wait` shows the progress");
}

Result<ExitCode> topic_alter(Task& task, Session& session, const TopicAlter& options) {
  const ConfigChanges changes = TRY(read_config_changes(options.set, options.remove));
  if (changes.empty() && options.partitions == 0 && options.replicas == 0)
    return fail(
        Errc::kInvalid,
        "nothing to change: -C KEY=VALUE sets a config, --default KEY unsets it, "
        "--partitions COUNT adds partitions, --replicas COUNT changes the number of replicas");
  const std::string unknown = unknown_config(changes);
  Needs needs;
  if (!changes.empty()) needs = needs_on_topics(security::Operation::kAlterConfigs, {options.name});
  if (options.replicas > 0)
    needs = needs_on_topics(security::Operation::kAlterConfigs, {options.name}) +
            needs_on_cluster(security::Operation::kAlter);
  if (options.partitions > 0)
    needs = needs + needs_on_topics(security::Operation::kAlter, {options.name});
  return with_cluster(
      task, session, needs, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        client::Admin admin(cluster);
        // Brokers ignore the removal of an unknown config, so it is refused here.
        if (!unknown.empty() && !changes.at(unknown))
          return std::unexpected(with_config_meant({Errc::kInvalid, {}}, unknown));
        if (!changes.empty()) {
          TRY(cluster.connect_any(task, deadline));
          const auto loss = [&] {
            return admin::preview_topic_change(task, cluster, options.name, changes);
          };
          deadline = TRY(confirm_retention(task, session, loss, options.yes));
          const Result<> changed = admin.alter_topic(task, options.name, changes, deadline);
          if (!changed) return std::unexpected(with_config_meant(changed.error(), unknown));
        }
        if (options.replicas > 0) TRY(change_replicas(task, session, admin, options, deadline));
        if (options.partitions > 0)
          TRY(admin.grow_topic(task, options.name, options.partitions, deadline));
        TRY(session.out.fields(task, {{"changed", options.name}}));
        TRY(note_topic_configs(task, session, cluster, options.name, changes, deadline));
        return ExitCode::kOk;
      });
}

Result<ExitCode> topic_grow(Task& task, Session& session, const TopicGrow& options) {
  return with_cluster(
      task, session, needs_on_topics(security::Operation::kAlter, {options.name}),
      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        TRY(client::Admin(cluster).grow_topic(task, options.name, options.partitions, deadline));
        TRY(session.out.fields(
            task, {{"topic", options.name}, {"partitions", int64_t{options.partitions}}}));
        TRY(session.out.note(
            task, "note: from now on, a key may map to a different partition than before"));
        return ExitCode::kOk;
      });
}

Result<ExitCode> topic_trim(Task& task, Session& session, const TopicTrim& options) {
  const Place before = TRY(parse_place(options.before, "--before", session));
  return with_cluster(
      task, session, needs_on_topics(security::Operation::kDelete, {options.name}),
      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        const client::TopicView topic = TRY(cluster.topic(task, options.name, deadline));
        if (options.partition && topic.find(*options.partition) == nullptr)
          return fail(
              Errc::kNotFound, Cause::kUnknownPartition,
              fmt::format("topic {} has no partition {}", options.name, *options.partition));
        // Deletion is irreversible, so resolve all offsets first.
        client::Admin admin(cluster);
        std::vector<std::pair<client::TopicPartition, Offset>> cuts;
        int64_t furthest = 0;
        for (const auto& p : topic.partitions) {
          if (options.partition && p.index != *options.partition) continue;
          const client::TopicPartition at{options.name, p.index};
          const FoundPlace found = TRY(find_place(task, admin, at, before, deadline));
          furthest = std::max(furthest, found.range.end.value);
          cuts.emplace_back(at, found.offset);
        }
        if (before.kind == Place::kOffset && before.value > furthest)
          return fail(
              Errc::kInvalid,
              fmt::format("{} ends at offset {}, so offset {} does not exist and nothing was "
                          "removed; --before end removes all records",
                          options.partition ? cuts.front().first.text() : "topic " + options.name,
                          furthest, before.value));
        Table table{{"PARTITION", "BEGIN"}, {}};
        Result<> going;
        for (const auto& [at, offset] : cuts) {
          if (const auto* now = cluster.find_topic(options.name); !now || now->id != topic.id) {
            going =
                fail(Errc::kNotFound, fmt::format("topic {} was deleted meanwhile", options.name));
            break;
          }
          const auto begin = client::ClusterAdmin(cluster).trim(task, at, offset, deadline);
          if (!begin) {
            going = std::unexpected(begin.error());
            break;
          }
          table.rows.push_back({int64_t{at.partition}, begin->value});
        }
        if (!table.rows.empty()) TRY(session.out.table(task, table));
        TRY(going);
        TRY(note_backups_keep_records(task, session.out, cluster));
        return ExitCode::kOk;
      });
}

std::vector<Value> row_of_replica(const admin::RaftReplica& replica) {
  const auto own = [&](int64_t admin::RaftReplica::Own::* field) {
    return replica.own ? Value(*replica.own.*field) : Value();
  };
  return {int64_t{replica.broker.value},
          replica.own ? Value(replica.own->role) : Value(),
          replica.is_voter ? Value(std::string(*replica.is_voter ? "voter" : "learner")) : Value(),
          own(&admin::RaftReplica::Own::term),
          own(&admin::RaftReplica::Own::last_index),
          own(&admin::RaftReplica::Own::commit_index),
          value_or_null(replica.lag),
          text_or_null(replica.problem)};
}

Result<ExitCode> topic_raft(Task& task, Session& session, const TopicRaft& options) {
  return with_cluster(task, session,
                      needs_on_cluster(security::Operation::kDescribe) +
                          needs_on_topics(security::Operation::kDescribe, {options.name}),
                      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
                        // The inquiry has short timeouts of its own, so the cluster is awaited
                        // first.
                        TRY(cluster.refresh(task, {}, deadline));
                        admin::Inquiry inquiry(cluster);
                        const admin::RaftState state = TRY(
                            admin::raft_state(task, inquiry, {options.name, options.partition}));
                        Table table{{"BROKER", "ROLE", "MEMBERSHIP", "TERM", "LAST INDEX",
                                     "COMMIT INDEX", "LAG", "PROBLEM"},
                                    {}};
                        for (const admin::RaftReplica& replica : state.replicas)
                          table.rows.push_back(row_of_replica(replica));
                        TRY(session.out.table(task, table));
                        return ExitCode::kOk;
                      });
}

constexpr int64_t kTopicPartitionsMax = 1'000'000;

void add_topic_name(Subcommand c, std::string& name) {
  c.option("NAME", name, "The topic").required().completes(kTopicNames);
}

void add_topic_create(Subcommand topic) {
  const Subcommand c = topic.add("create", "Create a topic");
  TopicCreate& o = c.runs(&topic_create);
  c.option("NAME", o.name, "The name of the new topic").required();
  c.option("-p,--partitions", o.partitions,
           "Number of partitions (default: the brokers' topics.partitions)")
      .range(1, kTopicPartitionsMax);
  c.option("-r,--replicas", o.replication_factor,
           "Number of replicas of each partition (default: the brokers' topics.replicas)")
      .range(1, 1000);
  c.option("-C,--config", o.configs, kSetConfigHelp);
  c.flag("--if-not-exists", o.if_not_exists, "If the topic exists, leave it unchanged and succeed");
}

void add_topic_rm(Subcommand topic) {
  const Subcommand c = topic.add("rm", "Delete topics and all their records", {"delete", "remove"});
  TopicRemoval& o = c.runs(&topic_rm);
  std::vector<std::string>& names = o.names;
  c.option("NAME", names, "The topics to delete").required().completes(kTopicNames);
  c.flag("--purge", o.purge, "Bypass the trash, so that the topics cannot be undeleted");
  c.confirms("Confirm that the records are deleted", [&names]() -> std::string {
    for (const std::string& name : names)
      if (const std::string_view loss = loss_with_topic(name); !loss.empty())
        return fmt::format("with the removal of {}, {}", name, loss);
    return "this deletes all records of these topics";
  });
}

void add_topic_alter(Subcommand topic) {
  const Subcommand c =
      topic.add("alter", "Change a topic's configs or replicas, or add partitions");
  TopicAlter& o = c.runs(&topic_alter);
  add_topic_name(c, o.name);
  c.option("-C,--config", o.set, kSetConfigHelp);
  c.option("--default", o.remove, kResetConfigHelp);
  c.flag("--yes", o.yes, kRetentionYesHelp);
  c.option("-r,--replicas", o.replicas, "The new number of replicas of each partition")
      .range(1, 1000);
  c.option("-p,--partitions", o.partitions, "The new total number of partitions")
      .range(1, kTopicPartitionsMax);
}

void add_topic_grow(Subcommand topic) {
  const Subcommand c = topic.add("grow", "Add partitions to a topic");
  TopicGrow& o = c.runs(&topic_grow);
  add_topic_name(c, o.name);
  c.option("PARTITIONS", o.partitions, "The new total number of partitions")
      .required()
      .range(1, kTopicPartitionsMax);
}

void add_topic_trim(Subcommand topic) {
  const Subcommand c = topic.add("trim", "Delete the oldest records of a topic");
  TopicTrim& o = c.runs(&topic_trim);
  add_topic_name(c, o.name);
  c.option("--before", o.before,
           "Delete the records before this position: " + std::string(kPositionHelp))
      .required();
  c.option("-p,--partition", o.partition, "Trim only this partition");
  c.confirms("Confirm that the records are deleted permanently",
             [] { return "this permanently deletes records"; });
}

void add_topic_raft(Subcommand topic) {
  const Subcommand c = topic.add("raft", "Show the Raft state of a partition's replicas");
  TopicRaft& o = c.runs(&topic_raft);
  c.option("NAME", o.name, "The topic, or __cluster_metadata for the cluster's metadata")
      .required()
      .completes(kTopicNames);
  c.option("PARTITION", o.partition, "The partition (default: 0)");
}

}  // namespace

void add_topic(Subcommand root) {
  const Subcommand topic = root.add_group("topic", "Create, list, show, change and delete topics");
  add_topic_create(topic);
  const Subcommand ls = topic.add("ls", "List topics", {"list"});
  TopicListing& listing = ls.runs(&topic_ls);
  ls.flag("--internal", listing.internal, "Also list internal topics");
  ls.flag("--names", listing.names, "Print only the names, one on each line");
  const Subcommand show =
      topic.add("show", "Show the partitions, offsets and configs of a topic", {"describe"});
  add_topic_name(show, show.runs(&topic_show));
  add_topic_rm(topic);
  add_topic_undelete(topic);
  add_topic_alter(topic);
  add_topic_grow(topic);
  add_topic_trim(topic);
  add_topic_raft(topic);
  add_topic_moves(topic);
}

}  // namespace taffrail::cli
