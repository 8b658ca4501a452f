// Reports on transactions that keep what the responding brokers know, and aborts by an operator.
#pragma once

#include <vector>

#include "admin/inquiry.h"
#include "client/admin/txn_admin.h"

namespace taffrail::admin {

/// The transactional ids that this client may describe, sorted. Inquiry::missing names the gaps.
Result<std::vector<client::TxnDescription>> list_transactions(Task& task, Inquiry& inquiry,
                                                              bool only_open);

/// The transactions that are open in `partitions`, as their leaders know them. A leader that does
/// not respond, or that refuses because the right Read on a topic is missing, contributes nothing.
std::vector<client::OpenTxn> open_transactions(Task& task, Inquiry& inquiry,
                                               const LogRanges& partitions);

/// Takes the id over as a new producer would, so that the coordinator aborts in all partitions at
/// once. A transaction that its producer commits first stays committed. Errors: kNotFound if
/// `found` is not open; kInvalid if it is being committed; as TransactionalProducer::init().
Result<> abort_by_fencing(Task& task, client::Cluster& cluster, const client::TxnDescription& found,
                          Instant deadline);

/// Aborts `found` as its timeout would, by its producer's id and epoch. A later transaction is safe
/// unless its producer keeps the epoch, as clients before Kafka 4 do. The markers follow later.
/// Errors: kFenced if `found` has ended; after a temporary error it may still be aborted.
Result<> abort_by_epoch(Task& task, client::Cluster& cluster, const client::TxnDescription& found,
                        Instant deadline);

}  // namespace taffrail::admin
