// The routes that write and read records: Confluent's REST Proxy, and our own reads.
#include "gateway/records/handlers.h"
#include "gateway/route.h"

namespace taffrail::gateway {
namespace record_fields {
namespace {

using enum Field::Kind;
using enum Field::Presence;

constexpr Field kV2Record[] = {
    {"key", kAny, "The key, in the format that the Content-Type names."},
    {"value", kAny, "The value, in the format that the Content-Type names."},
    {"partition", kInteger, "By default, the key decides."},
};
constexpr Field kV2Produce[] = {
    {"records", kArray, "The records to write.", kRequired, kV2Record},
    {"key_schema", kString, "The schema of the keys, which is registered as TOPIC-key."},
    {"key_schema_id", kInteger, "The id of the schema of the keys."},
    {"value_schema", kString, "The schema of the values, which is registered as TOPIC-value."},
    {"value_schema_id", kInteger, "The id of the schema of the values."},
};

constexpr Field kV3Data[] = {
    {"type", kString,
     "BINARY, STRING, JSON, AVRO, PROTOBUF or JSONSCHEMA. By default, the type of the schema."},
    {"data", kAny, "The key or value. BINARY is in base64."},
    {"subject", kString, "The subject of the schema."},
    {"subject_name_strategy", kString,
     "TOPIC_NAME (the default), RECORD_NAME or TOPIC_RECORD_NAME."},
    {"schema", kString, "A schema, which is registered."},
    {"schema_id", kInteger, "The id of a schema."},
    {"schema_version", kInteger, "A version of the subject. By default, the latest."},
};
constexpr Field kV3Header[] = {
    {"name", kString, "The name of the header.", kRequired},
    {"value", kString, "The value, in base64."},
};
constexpr Field kV3Record[] = {
    {"key", kObject, "The key.", kOptional, kV3Data},
    {"value", kObject, "The value.", kOptional, kV3Data},
    {"partition_id", kInteger, "By default, the key decides."},
    {"headers", kArray, "The headers.", kOptional, kV3Header},
    {"timestamp", kString, "A time such as 2026-12-18T10:30:00Z. By default, the present."},
    {"originalSize", kInteger, "Has no effect.", kNoEffect},
};

constexpr Field kRead[] = {
    {"from", kString,
     "start (the default), end, an offset, -N for the last N offsets, @TIME, or a cursor."},
    {"partition", kInteger, "Read only this partition."},
    {"partition_count", kInteger, "Read this many partitions, beginning with `partition`."},
    {"order", kString,
     "oldest (the default), or newest to read backwards, by default from the end."},
    {"search", kString,
     "Only records with this text in the key, the value or a header, in either ASCII case."},
    {"where", kString, "Only records that meet this condition in SQL."},
    {"limit", kInteger,
     "The most records to return. By default, 100 in a page and all in a stream."},
    {"follow", kBoolean, "If false, server-sent events carry one page and its progress."},
    {"preview", kInteger, "Send keys and values as strings that are cut after this many bytes."},
    {"format", kString, "auto (the default), json, text or base64."},
    {"isolation", kString, "read_committed (the default) or read_uncommitted."},
};

constexpr Field kCreate[] = {
    {"name", kString, "The name of the consumer. By default, the gateway chooses."},
    {"id", kString, "An older spelling of name."},
    {"format", kString, "binary (the default), json, avro, protobuf or jsonschema."},
    {"auto.offset.reset", kString,
     "Where to begin without a commit: latest (the default) or earliest."},
    {"auto.commit.enable", kAny, "true (the default) or false."},
    {"isolation.level", kString, "read_uncommitted (the default) or read_committed."},
    {"fetch.min.bytes", kAny, "The bytes for which a broker waits up to half a second."},
    {"consumer.request.timeout.ms", kAny, "How long a read waits for records. By default, 1000."},
};
constexpr Field kSubscribe[] = {
    {"topics", kArray, "The names of topics."},
    {"topic_pattern", kString, "A regular expression that matches whole names, in RE2's syntax."},
};
constexpr Field kTopic = {"topic", kString, "The name of the topic.", kRequired};
constexpr Field kIndex = {"partition", kInteger, "The number of the partition.", kRequired};
constexpr Field kUnusedMetadata = {"metadata", kString, "Has no effect.", kNoEffect};
constexpr Field kPartition[] = {kTopic, kIndex};
constexpr Field kPartitions[] = {{"partitions", kArray, "The partitions.", kRequired, kPartition}};
constexpr Field kSeekOffset[] = {
    kTopic, kIndex, {"offset", kInteger, "The next offset to read.", kRequired}, kUnusedMetadata};
constexpr Field kSeekTime[] = {
    kTopic,
    kIndex,
    {"timestamp", kString, "A time such as 2026-12-18T10:30:00Z.", kRequired},
    kUnusedMetadata};
constexpr Field kSeek[] = {
    {"offsets", kArray, "Positions by offset.", kOptional, kSeekOffset},
    {"timestamps", kArray, "Positions by time.", kOptional, kSeekTime},
};
constexpr Field kConsume[] = {
    {"timeout", kInteger, "The longest wait for records, in milliseconds."},
    {"max_bytes", kInteger,
     "The most bytes of keys and values. A larger first record is returned."},
};
constexpr Field kCommitOffset[] = {
    kTopic,
    kIndex,
    {"offset", kInteger, "The last offset that was processed. The next offset is stored.",
     kRequired},
    {"metadata", kString, "Text that is stored with the offset."},
};
constexpr Field kCommit[] = {
    {"offsets", kArray, "By default, all that was delivered.", kOptional, kCommitOffset}};
constexpr Field kCommitQuery[] = {
    {"async", kString, "Has no effect: a commit always waits.", kNoEffect}};

}  // namespace
}  // namespace record_fields

std::span<const Field> records::v3_record_fields() { return record_fields::kV3Record; }

namespace {

// Records are written and read on the caller's own connections, so the brokers decide. The handlers
// check the rights to schemas as the registry's routes do.
constexpr Need::Kind kCallersRights = Need::kBrokers;

std::vector<Route> routes_of_topics() {
  using namespace records;
  namespace f = record_fields;
  // clang-format off
  return {
      {"POST", "/topics/{topic}",
       Dialect::kProxyV2, kCallersRights, produce_to_topic,
       "Writes records.", {}, f::kV2Produce},
      {"POST", "/topics/{topic}/partitions/{partition}",
       Dialect::kProxyV2, kCallersRights, produce_to_partition,
       "Writes records to a partition.", {}, f::kV2Produce},
      {"POST", "/v3/clusters/{cluster_id}/topics/{topic}/records",
       Dialect::kProxyV3, kCallersRights, produce_stream,
       "Writes one record, or a stream of records, and reports on each.", {}, f::kV3Record, true},
      {"GET", "/api/v1/topics/{topic}/records",
       Dialect::kOwn, kCallersRights, read_topic,
       "Reads or searches a page of records, or follows a topic by server-sent events.", f::kRead},
      {"GET", "/topics",
       Dialect::kProxyV2, kCallersRights, list_topics,
       "Lists the topics."},
      {"GET", "/topics/{topic}",
       Dialect::kProxyV2, kCallersRights, get_topic,
       "Shows a topic's configs and partitions."},
      {"GET", "/topics/{topic}/partitions",
       Dialect::kProxyV2, kCallersRights, list_partitions,
       "Lists a topic's partitions."},
      {"GET", "/topics/{topic}/partitions/{partition}",
       Dialect::kProxyV2, kCallersRights, get_partition,
       "Shows a partition's replicas."},
      {"GET", "/topics/{topic}/partitions/{partition}/offsets",
       Dialect::kProxyV2, kCallersRights, get_offsets,
       "Shows where a partition begins and ends."},
      {"GET", "/brokers",
       Dialect::kProxyV2, kCallersRights, list_brokers,
       "Lists the ids of the brokers."},
      {"GET", "/v3/clusters",
       Dialect::kProxyV3, kCallersRights, list_clusters,
       "Lists the cluster, with its id."},
      {"GET", "/v3/clusters/{cluster_id}",
       Dialect::kProxyV3, kCallersRights, get_cluster,
       "Shows the cluster."},
  };
  // clang-format on
}

std::vector<Route> routes_of_consumers() {
  using namespace records;
  namespace f = record_fields;
  // clang-format off
  return {
      {"POST", "/consumers/{group}",
       Dialect::kProxyV2, kCallersRights, create_consumer,
       "Creates a consumer in this gateway.", {}, f::kCreate},
      {"DELETE", "/consumers/{group}/instances/{instance}",
       Dialect::kProxyV2, kCallersRights, delete_consumer,
       "Deletes a consumer."},
      {"POST", "/consumers/{group}/instances/{instance}/subscription",
       Dialect::kProxyV2, kCallersRights, subscribe,
       "Subscribes to topics.", {}, f::kSubscribe},
      {"GET", "/consumers/{group}/instances/{instance}/subscription",
       Dialect::kProxyV2, kCallersRights, get_subscription,
       "Lists the subscribed topics."},
      {"DELETE", "/consumers/{group}/instances/{instance}/subscription",
       Dialect::kProxyV2, kCallersRights, unsubscribe,
       "Ends a subscription or an assignment."},
      {"POST", "/consumers/{group}/instances/{instance}/assignments",
       Dialect::kProxyV2, kCallersRights, assign,
       "Assigns partitions by hand.", {}, f::kPartitions},
      {"GET", "/consumers/{group}/instances/{instance}/assignments",
       Dialect::kProxyV2, kCallersRights, get_assignments,
       "Lists the assigned partitions."},
      {"POST", "/consumers/{group}/instances/{instance}/positions",
       Dialect::kProxyV2, kCallersRights, seek,
       "Moves to offsets or times.", {}, f::kSeek},
      {"POST", "/consumers/{group}/instances/{instance}/positions/beginning",
       Dialect::kProxyV2, kCallersRights, seek_to_beginning,
       "Moves to the start of partitions.", {}, f::kPartitions},
      {"POST", "/consumers/{group}/instances/{instance}/positions/end",
       Dialect::kProxyV2, kCallersRights, seek_to_end,
       "Moves to the end of partitions.", {}, f::kPartitions},
      {"GET", "/consumers/{group}/instances/{instance}/records",
       Dialect::kProxyV2, kCallersRights, consume,
       "Reads the next records.", f::kConsume},
      {"POST", "/consumers/{group}/instances/{instance}/offsets",
       Dialect::kProxyV2, kCallersRights, commit,
       "Commits offsets.", f::kCommitQuery, f::kCommit},
      {"GET", "/consumers/{group}/instances/{instance}/offsets",
       Dialect::kProxyV2, kCallersRights, get_committed,
       "Shows the group's committed offsets.", {}, f::kPartitions},
  };
  // clang-format on
}

}  // namespace

std::vector<Route> record_routes() {
  std::vector<Route> table = routes_of_topics();
  for (const Route& route : routes_of_consumers()) table.push_back(route);
  return table;
}

}  // namespace taffrail::gateway
