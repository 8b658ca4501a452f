// taffrail txn ls | show | hanging | abort.
#include <fmt/core.h>

#include "admin/survey.h"
#include "admin/transactions.h"
#include "admin/words.h"
#include "cli/access/refusals.h"
#include "cli/commands.h"
#include "cli/with_cluster.h"
#include "client/admin/txn_admin.h"

namespace taffrail::cli {
namespace {

struct TxnListing {
  bool only_open = false;
  bool names = false;  ///< Nothing but ids, one a line.
};

struct TxnAbort {
  std::string id;
  std::optional<int64_t> producer;  ///< Instead of an id: this producer's hanging transactions.
};

using client::OpenTxn;
using client::TxnAdmin;
using client::TxnDescription;

Value open_ms(const TxnDescription& t) { return t.open_for ? Value(t.open_for->ms()) : Value(); }

Table table_of(const std::vector<OpenTxn>& hanging) {
  Table table{{"TOPIC", "PARTITION", "FIRST OFFSET", "PRODUCER", "EPOCH"}, {}};
  for (const OpenTxn& t : hanging)
    table.rows.push_back({t.in.topic, int64_t{t.in.partition}, t.first.value, t.producer.value,
                          int64_t{t.epoch.value}});
  return table;
}

Result<ExitCode> abort_by_id(Task& task, Session& session, client::Cluster& cluster,
                             const std::string& id, Instant deadline) {
  const TxnDescription found = TRY(TxnAdmin(cluster).describe(task, id, deadline));
  TRY(admin::abort_by_fencing(task, cluster, found, deadline));
  TRY(session.out.fields(task, {{"fenced", id}, {"producer", found.producer.value}}));
  TRY(session.out.note(task, "the producer's open transaction is aborted"));
  return ExitCode::kOk;
}

Result<ExitCode> txn_ls(Task& task, Session& session, const TxnListing& options) {
  return with_cluster(
      task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        Table table{{"ID", "STATE", "PRODUCER", "OPEN MS", "COORDINATOR"}, {}};
        for (const auto& t : TRY(TxnAdmin(cluster).list(task, options.only_open, deadline)))
          table.rows.push_back(
              {t.id, t.state, t.producer.value, open_ms(t), int64_t{t.coordinator.value}});
        if (options.names) return list_names(task, session, table);
        TRY(session.out.rows(
            task, table,
            options.only_open
                ? "no transaction is open"
                : "no transactions yet; `taffrail produce TOPIC --txn ID` runs a transaction"));
        return ExitCode::kOk;
      });
}

Result<ExitCode> txn_show(Task& task, Session& session, const std::string& id) {
  return with_cluster(
      task, session, needs_on_txn(security::Operation::kDescribe, id),
      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        const TxnDescription t = TRY(TxnAdmin(cluster).describe(task, id, deadline));
        TRY(session.out.fields(task, {{"id", t.id},
                                      {"state", t.state},
                                      {"producer", t.producer.value},
                                      {"epoch", int64_t{t.epoch.value}},
                                      {"coordinator", int64_t{t.coordinator.value}},
                                      {"timeout ms", t.timeout.ms()},
                                      {"open ms", open_ms(t)},
                                      {"partitions", admin::partitions_text(t.partitions)}}));
        return ExitCode::kOk;
      });
}

/// Returns kUnhealthy if a transaction hangs.
Result<ExitCode> txn_hanging(Task& task, Session& session) {
  return with_cluster(
      task, session, [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        const std::vector<OpenTxn> hanging = TRY(TxnAdmin(cluster).hanging(task, deadline));
        TRY(session.out.rows(task, table_of(hanging)));
        TRY(session.out.note(
            task, hanging.empty() ? "no hanging transactions"
                                  : "abort each with `taffrail txn abort --producer PRODUCER`"));
        return hanging.empty() ? ExitCode::kOk : ExitCode::kUnhealthy;
      });
}

/// Errors: kNotFound if there is nothing to abort; kInvalid if it is being committed.
Result<ExitCode> txn_abort(Task& task, Session& session, const TxnAbort& options) {
  return with_cluster(
      task, session,
      options.producer ? needs_on_cluster(security::Operation::kAlter) +
                             needs_on_txn(security::Operation::kDescribe, "*")
                       : needs_on_txn(security::Operation::kWrite, options.id),
      [&](client::Cluster& cluster, Instant deadline) -> Result<ExitCode> {
        if (!options.producer) return abort_by_id(task, session, cluster, options.id, deadline);
        TRY(admin::choose_current_broker(task, cluster, deadline));
        TxnAdmin admin(cluster);
        std::vector<OpenTxn> hanging = TRY(admin.hanging(task, deadline));
        std::erase_if(hanging, [&](const auto& t) { return t.producer.value != options.producer; });
        if (hanging.empty())
          return fail(Errc::kNotFound,
                      fmt::format("producer {} has no hanging transaction; to abort a transaction "
                                  "that `taffrail txn ls` lists, give its transactional id",
                                  *options.producer));
        for (const OpenTxn& open : hanging) TRY(admin.abort_hanging(task, open, deadline));
        TRY(session.out.say(task, "aborted:"));
        TRY(session.out.table(task, table_of(hanging)));
        return ExitCode::kOk;
      });
}

}  // namespace

void add_txn(Subcommand root) {
  const Subcommand txn = root.add_group("txn", "Inspect and abort transactions");
  const Subcommand ls = txn.add("ls", "List transactional ids", {"list"});
  TxnListing& listing = ls.runs(&txn_ls);
  ls.flag("--open", listing.only_open, "List only ids that have an open transaction");
  ls.flag("--names", listing.names, "Print only the ids, one on each line");
  const Subcommand show = txn.add(
      "show", "Show the state, producer and partitions of a transactional id", {"describe"});
  show.option("ID", show.runs(&txn_show), "The transactional id").required();
  txn.add("hanging", "Find open transactions that no coordinator will end").runs(&txn_hanging);

  const Subcommand abort = txn.add("abort", "Abort an open transaction");
  TxnAbort& o = abort.runs(&txn_abort);
  abort.option("ID", o.id, "The transactional id. Its current producer is fenced");
  abort.option("--producer", o.producer, "Abort the hanging transactions of this producer id")
      .excludes("ID");
  abort.after_parsing([&o](Parsed&) -> Result<> {
    if (!o.id.empty() || o.producer) return {};
    return fail(Errc::kInvalid, "ID or --producer is required");
  });
  abort.confirms("Confirm that the transaction's records are discarded",
                 [] { return "the records of an aborted transaction can never be committed"; });
}

}  // namespace taffrail::cli
