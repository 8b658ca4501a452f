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
