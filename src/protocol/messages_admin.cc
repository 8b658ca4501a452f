// Topics and configs: the walks over these messages.
#include "protocol/messages/alter_configs.h"
#include "protocol/messages/alter_replica_log_dirs.h"
#include "protocol/messages/create_partitions.h"
#include "protocol/messages/create_topics.h"
#include "protocol/messages/delete_records.h"
#include "protocol/messages/delete_topics.h"
#include "protocol/messages/describe_configs.h"
#include "protocol/messages/describe_log_dirs.h"
#include "protocol/messages/describe_producers.h"
#include "protocol/messages/incremental_alter_configs.h"
#include "protocol/walks.h"

namespace taffrail::protocol {

TAFFRAIL_API(CreateTopicsRequest);
TAFFRAIL_API(DeleteTopicsRequest);
TAFFRAIL_API(AlterConfigsRequest);
TAFFRAIL_API(DeleteRecordsRequest);
TAFFRAIL_API(AlterReplicaLogDirsRequest);
TAFFRAIL_API(DescribeLogDirsRequest);
TAFFRAIL_API(DescribeProducersRequest);
TAFFRAIL_API(CreatePartitionsRequest);
TAFFRAIL_API(DescribeConfigsRequest);
TAFFRAIL_API(IncrementalAlterConfigsRequest);

}  // namespace taffrail::protocol
