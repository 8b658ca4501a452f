// The routes for the cluster as a whole, its brokers and its topics.
#include "gateway/console/cluster_handlers.h"
#include "gateway/console/routes.h"

namespace taffrail::gateway::console {
namespace cluster_api {
namespace {

using enum Field::Kind;
using enum Field::Presence;

constexpr Field kHealthQuery[] = {kOffsetField, kLimitField};
constexpr Field kSampleQuery[] = {
    {"seconds", kInteger, "How long to measure, from 1 to 10. The default is 2."}};
constexpr Field kHistoryQuery[] = {
    {"minutes", kInteger, "How far to look back, from 1 to 10080. The default is 60."}};
constexpr Field kBrokersQuery[] = {
    {"search", kString, "Lists only the brokers whose address or rack contains this text."},
    sort_field("id (the default), leaders or replicas. A leading \"-\" reverses the order."),
    kOffsetField,
    kLimitField};
constexpr Field kConfigsQuery[] = {
    kSearchField, sort_field("name (the default) or source. A leading \"-\" reverses the order."),
    kOffsetField, kLimitField};
constexpr Field kReplicasQuery[] = {
    {"search", kString, "Lists only the partitions of topics whose name contains this text."},
    sort_field("topic (the default, with internal topics last) or size_bytes. A leading \"-\" "
               "reverses the order."),
    kOffsetField,
    kLimitField};
constexpr Field kTopicsQuery[] = {
    kSearchField,
    {"internal", kBoolean, "Also lists internal topics, and the topic of the schemas."},
    sort_field("name (the default), partitions, replication_factor, records, size_bytes, or health "
               "with the worst first. A leading \"-\" reverses the order."),
    kOffsetField,
    kLimitField};
constexpr Field kPartitionsQuery[] = {
    sort_field("partition (the default), leader, records, size_bytes, or health with the worst "
               "first. A leading \"-\" reverses the order."),
    kOffsetField, kLimitField};

constexpr Field kMovesQuery[] = {kOffsetField, kLimitField};
constexpr Field kByNameQuery[] = {kSearchField,
                                  sort_field("name. A leading \"-\" reverses the order."),
                                  kOffsetField, kLimitField};
constexpr Field kMirrorQuery[] = {
    {"search", kString, "Lists only the partitions of topics whose name contains this text."},
    sort_field("topic (the default), lag, or state with the worst first. A leading \"-\" reverses "
               "the order."),
    kOffsetField,
    kLimitField};
constexpr Field kQuotaBody[] = {
    {"entity", kObject, "Names by type: user, client-id or ip. Null stands for the default.",
     kRequired},
    {"limits", kObject,
     "Limits by Kafka's keys. A rate of bytes may have a unit, and null removes a limit.",
     kRequired}};

constexpr std::string_view kTopicIdHelp =
    "The id of the topic. The request is refused with 409 if the topic has another id.";
constexpr Field kCreateBody[] = {
    {"name", kString, "The name of the topic.", kRequired},
    {"partitions", kInteger, "By default, the brokers' topics.partitions."},
    {"replication_factor", kInteger, "By default, the brokers' topics.replicas."},
    {"configs", kObject, "Configs by name. Each value is a string."}};
constexpr Field kDeleteQuery[] = {{"topic_id", kString, kTopicIdHelp, kRequired}};
constexpr Field kGrowBody[] = {
    {"total", kInteger, "The number of partitions that the topic is to have.", kRequired},
    {"topic_id", kString, kTopicIdHelp}};
constexpr Field kConfigsBody[] = {
    {"configs", kObject, "Configs by name. A string sets a config, and null resets it.", kRequired},
    {"topic_id", kString, kTopicIdHelp}};
constexpr Field kCut[] = {
    {"partition", kInteger, "The number of the partition.", kRequired},
    {"before", kInteger, "The first offset that stays. It must not lie after the end.", kRequired}};
constexpr Field kTrimBody[] = {{"partitions", kArray, "Where to cut.", kRequired, kCut},
                               {"topic_id", kString, kTopicIdHelp, kRequired}};

// Every handler uses only the caller's own connections, so the brokers check the rights.
std::vector<Route> table() {
  const auto row = [](std::string_view method, std::string_view path,
                      Outcome<http::Response> (*handler)(Task&, Call&), std::string_view summary,
                      std::span<const Field> query = {}, std::span<const Field> body = {}) {
    return Route{method, path, Dialect::kOwn, Need::kBrokers, handler, summary, query, body};
  };
  // clang-format off
  return {
      row("GET", "/api/v1/cluster", get_overview,
          "Counts the brokers, topics, partitions, records and bytes, without internal topics."),
      row("GET", "/api/v1/cluster/health", get_health,
          "Lists the cluster's problems and their causes.", kHealthQuery),
      row("GET", "/api/v1/cluster/throughput", get_throughput,
          "Counts the records that are written during the next seconds.", kSampleQuery),
      row("GET", "/api/v1/cluster/throughput/history", get_throughput_history,
          "Counts the stored records by their timestamps, in equal steps.", kHistoryQuery),
      row("GET", "/api/v1/cluster/raft", get_metadata_raft,
          "Shows the Raft state of the cluster's metadata."),
      row("GET", "/api/v1/cluster/balance", get_balance,
          "Shows the balancer's state, and lists the running and waiting moves.", kMovesQuery),
      row("GET", "/api/v1/mirrors", get_mirrors,
          "Lists the mirrors, with their states and lag.", kByNameQuery),
      row("GET", "/api/v1/mirrors/{mirror}", get_mirror,
          "Shows a mirror, and lists its partitions.", kMirrorQuery),
      row("GET", "/api/v1/backups", get_backups,
          "Lists the backups, the newest first, with the findings about the bucket.", kByNameQuery),
      row("GET", "/api/v1/uploads", get_uploads,
          "Lists the topics that are uploaded to the bucket.", kByNameQuery),
      row("GET", "/api/v1/quotas", get_quotas,
          "Lists the quotas of users, client ids and addresses.", kByNameQuery),
      row("PATCH", "/api/v1/quotas", change_quota,
          "Sets and removes limits of a quota.", {}, kQuotaBody),
      row("GET", "/api/v1/brokers", get_brokers,
          "Lists the brokers, with their states, versions and disks.", kBrokersQuery),
      row("GET", "/api/v1/brokers/{broker}", get_broker,
          "Shows a broker."),
      row("PUT", "/api/v1/brokers/{broker}/drain", change_drain,
          "Begins to move a broker's leaderships to other brokers."),
      row("DELETE", "/api/v1/brokers/{broker}/drain", change_drain,
          "Lets a drained broker take leaderships again."),
      row("GET", "/api/v1/brokers/{broker}/configs", get_broker_configs,
          "Lists a broker's configs.", kConfigsQuery),
      row("GET", "/api/v1/brokers/{broker}/partitions", get_broker_partitions,
          "Lists the partitions that have a replica on a broker.", kReplicasQuery),
      row("GET", "/api/v1/topics", get_topics,
          "Lists the topics, with their sizes and health.", kTopicsQuery),
      row("POST", "/api/v1/topics", create_topic,
          "Creates a topic.", {}, kCreateBody),
      row("GET", "/api/v1/topics/{topic}", get_topic,
          "Shows a topic."),
      row("DELETE", "/api/v1/topics/{topic}", delete_topic,
          "Deletes a topic and all its records.", kDeleteQuery),
      row("GET", "/api/v1/topics/{topic}/partitions", get_topic_partitions,
          "Lists a topic's partitions, with their replicas, offsets and sizes.", kPartitionsQuery),
      row("POST", "/api/v1/topics/{topic}/partitions", add_partitions,
          "Adds partitions to a topic.", {}, kGrowBody),
      row("GET", "/api/v1/topics/{topic}/partitions/{partition}/raft", get_partition_raft,
          "Shows the Raft state of a partition."),
      row("GET", "/api/v1/topics/{topic}/configs", get_topic_configs,
          "Lists a topic's configs.", kConfigsQuery),
      row("PATCH", "/api/v1/topics/{topic}/configs", change_topic_configs,
          "Sets and resets configs of a topic.", {}, kConfigsBody),
      row("POST", "/api/v1/topics/{topic}/trim", trim_topic,
          "Deletes the records before an offset, and reports on each partition.", {}, kTrimBody),
  };
  // clang-format on
}

}  // namespace
}  // namespace cluster_api

std::vector<Route> cluster_routes() { return cluster_api::table(); }

}  // namespace taffrail::gateway::console
