// The subcommands. Each function declares one of them with its flags, and stands beside its body in
// the file of the same name. app.cc has their order.
#pragma once

#include "cli/subcommand.h"

namespace taffrail::cli {

void add_up(Subcommand root);
void add_serve(Subcommand root);
void add_gateway(Subcommand root);
void add_produce(Subcommand root);
void add_consume(Subcommand root);
void add_pipe(Subcommand root);
void add_topic(Subcommand root);
void add_trash(Subcommand root);
void add_sql(Subcommand root);
void add_schema(Subcommand root);
void add_group(Subcommand root);
void add_queue(Subcommand root);
void add_txn(Subcommand root);
void add_user(Subcommand root);
void add_acl(Subcommand root);
void add_apply(Subcommand root);
void add_export(Subcommand root);
void add_cluster(Subcommand root);
void add_secure(Subcommand root);
void add_backup(Subcommand root);
void add_mirror(Subcommand root);
void add_tier(Subcommand root);
void add_restore(Subcommand root);
void add_probe(Subcommand root);
void add_inspect(Subcommand root);
void add_bench(Subcommand root);
/// A program links either src/with_simulator.cc or src/without_simulator.cc, which define this.
void add_sim(Subcommand root);

/// `cluster health` and `cluster safe-to-restart`.
void add_cluster_health(Subcommand cluster);
void add_cluster_config(Subcommand cluster);
void add_cluster_balance(Subcommand cluster);
/// In schema/migration.cc: `schema adopt` and `schema import`.
void add_schema_migration(Subcommand group);
/// In trash.cc.
void add_topic_undelete(Subcommand topic);
/// In moves.cc: `topic move` and `topic elect`; `cluster drain` and `cluster decommission`.
void add_topic_moves(Subcommand topic);
void add_cluster_moves(Subcommand cluster);

}  // namespace taffrail::cli
