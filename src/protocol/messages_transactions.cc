// Transactions: the walks over these messages.
#include "protocol/messages/add_offsets_to_txn.h"
#include "protocol/messages/add_partitions_to_txn.h"
#include "protocol/messages/describe_transactions.h"
#include "protocol/messages/end_txn.h"
#include "protocol/messages/list_transactions.h"
#include "protocol/messages/txn_offset_commit.h"
#include "protocol/messages/write_txn_markers.h"
#include "protocol/records/transaction_records.h"
#include "protocol/walks.h"

namespace taffrail::protocol {

TAFFRAIL_API(AddOffsetsToTxnRequest);
TAFFRAIL_API(AddPartitionsToTxnRequest);
TAFFRAIL_API(DescribeTransactionsRequest);
TAFFRAIL_API(EndTxnRequest);
TAFFRAIL_API(ListTransactionsRequest);
TAFFRAIL_API(TxnOffsetCommitRequest);
TAFFRAIL_API(WriteTxnMarkersRequest);

TAFFRAIL_MESSAGE(TransactionLogKey);
TAFFRAIL_MESSAGE(TransactionLogValue);

}  // namespace taffrail::protocol
