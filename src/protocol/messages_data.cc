// Appending, reading and finding records: the walks over these messages.
#include "protocol/messages/fetch.h"
#include "protocol/messages/init_producer_id.h"
#include "protocol/messages/list_offsets.h"
#include "protocol/messages/offset_for_leader_epoch.h"
#include "protocol/messages/produce.h"
#include "protocol/messages/share_acknowledge.h"
#include "protocol/messages/share_fetch.h"
#include "protocol/walks.h"

namespace taffrail::protocol {

TAFFRAIL_REQUEST(ProduceRequest);
TAFFRAIL_RESPONSE(ProduceResponse);

TAFFRAIL_REQUEST(FetchRequest);
TAFFRAIL_RESPONSE(FetchResponse);

TAFFRAIL_REQUEST(ShareFetchRequest);
TAFFRAIL_RESPONSE(ShareFetchResponse);

TAFFRAIL_REQUEST(ShareAcknowledgeRequest);
TAFFRAIL_RESPONSE(ShareAcknowledgeResponse);

TAFFRAIL_REQUEST(ListOffsetsRequest);
TAFFRAIL_RESPONSE(ListOffsetsResponse);

TAFFRAIL_REQUEST(OffsetForLeaderEpochRequest);
TAFFRAIL_RESPONSE(OffsetForLeaderEpochResponse);

TAFFRAIL_REQUEST(InitProducerIdRequest);
TAFFRAIL_RESPONSE(InitProducerIdResponse);

}  // namespace taffrail::protocol
