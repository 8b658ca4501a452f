// Transactions: the walks over these messages.
#include "protocol/add_offsets_to_txn.h"
#include "protocol/add_partitions_to_txn.h"
#include "protocol/describe_transactions.h"
#include "protocol/end_txn.h"
#include "protocol/list_transactions.h"
#include "protocol/transaction_records.h"
#include "protocol/txn_offset_commit.h"
#include "protocol/walks.h"
#include "protocol/write_txn_markers.h"

namespace taffrail::protocol {

TAFFRAIL_REQUEST(AddOffsetsToTxnRequest);
TAFFRAIL_RESPONSE(AddOffsetsToTxnResponse);

TAFFRAIL_REQUEST(AddPartitionsToTxnRequest);
TAFFRAIL_RESPONSE(AddPartitionsToTxnResponse);

TAFFRAIL_REQUEST(DescribeTransactionsRequest);
TAFFRAIL_RESPONSE(DescribeTransactionsResponse);

TAFFRAIL_REQUEST(EndTxnRequest);
TAFFRAIL_RESPONSE(EndTxnResponse);

TAFFRAIL_REQUEST(ListTransactionsRequest);
TAFFRAIL_RESPONSE(ListTransactionsResponse);

TAFFRAIL_REQUEST(TxnOffsetCommitRequest);
TAFFRAIL_RESPONSE(TxnOffsetCommitResponse);

TAFFRAIL_REQUEST(WriteTxnMarkersRequest);
TAFFRAIL_RESPONSE(WriteTxnMarkersResponse);

TAFFRAIL_MESSAGE(TransactionLogKey);
TAFFRAIL_MESSAGE(TransactionLogValue);

}  // namespace taffrail::protocol
