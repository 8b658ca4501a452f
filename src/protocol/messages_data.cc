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

#define TAFFRAIL_INLINED(M)                                 \
  template <>                                               \
  inline constexpr bool walks::kIsInlined<M> = true;        \
  template <>                                               \
  inline constexpr bool walks::kIsInlined<M::Topic> = true; \
  template <>                                               \
  inline constexpr bool walks::kIsInlined<M::Partition> = true
TAFFRAIL_INLINED(ProduceRequest);
TAFFRAIL_INLINED(ProduceResponse);
TAFFRAIL_INLINED(FetchRequest);
TAFFRAIL_INLINED(FetchResponse);
#undef TAFFRAIL_INLINED

TAFFRAIL_API(ProduceRequest);
TAFFRAIL_API(FetchRequest);
TAFFRAIL_API(ShareFetchRequest);
TAFFRAIL_API(ShareAcknowledgeRequest);
TAFFRAIL_API(ListOffsetsRequest);
TAFFRAIL_API(OffsetForLeaderEpochRequest);
TAFFRAIL_API(InitProducerIdRequest);

}  // namespace taffrail::protocol
