#include "cli/kafka/image_table.h"

#include <array>

namespace taffrail::cli {
namespace {
namespace image_rows {

using enum ImageVariable::Kind;

constexpr auto kVariables = std::to_array<ImageVariable>({
    // The images of Apache and Confluent.
    {"CLUSTER_ID", kLiteral},
    {"KAFKA_SSL_KEYSTORE_FILENAME", kLiteral},
    {"KAFKA_SSL_KEYSTORE_CREDENTIALS", kLiteral},
    {"KAFKA_SSL_KEY_CREDENTIALS", kLiteral},
    {"KAFKA_SSL_TRUSTSTORE_FILENAME", kLiteral},
    {"KAFKA_SSL_TRUSTSTORE_CREDENTIALS", kLiteral},
    {"KAFKA_VERSION", kHarmless},
    {"KAFKA_JMX_HOSTNAME", kHarmless},
    {"KAFKA_JMX_PORT", kHarmless},
    {"KAFKA_LOG4J_LOGGERS", kHarmless},
    {"KAFKA_LOG4J_ROOT_LOGLEVEL", kHarmless},
    {"KAFKA_TOOLS_*", kHarmless},
    {"CONFLUENT_*", kHarmless},
    {"COMPONENT", kHarmless},
    {"ZOOKEEPER_SASL_ENABLED", kHarmless},
    {"KAFKA_CUB_*", kHarmless},

    // Bitnami's image.
    {"KAFKA_CLUSTER_ID", kProperty, "", true},
    {"KAFKA_KRAFT_CLUSTER_ID", kProperty, "", true},
    {"KAFKA_CFG_SASL_ENABLED_MECHANISMS", kProperty, "", true},
    {"KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS", kProperty, "", true},
    {"KAFKA_MOUNTED_CONF_DIR", kLiteral, "", true},
    {"KAFKA_INITIAL_CONTROLLERS", kLiteral, "", true},
    {"KAFKA_CLIENT_USERS", kLiteral, "", true},
    {"KAFKA_CLIENT_PASSWORDS", kLiteral, "", true},
    {"KAFKA_INTER_BROKER_USER", kLiteral, "", true},
    {"KAFKA_INTER_BROKER_PASSWORD", kLiteral, "", true},
    {"KAFKA_CONTROLLER_USER", kLiteral, "", true},
    {"KAFKA_CONTROLLER_PASSWORD", kLiteral, "", true},
    {"KAFKA_TLS_TYPE", kLiteral, "", true},
    {"KAFKA_TLS_TRUSTSTORE_FILE", kLiteral, "", true},
    {"KAFKA_TLS_CLIENT_AUTH", kLiteral, "", true},
    {"KAFKA_TLS_*", kLiteral},
    {"KAFKA_CERTIFICATE_PASSWORD", kPasted, "", true},
    {"KAFKA_BROKER_USER", kSynonym, "client.users"},
    {"KAFKA_BROKER_PASSWORD", kSynonym, "client.passwords"},
    {"KAFKA_CLIENT_USER", kSynonym, "client.users"},
    {"KAFKA_CLIENT_PASSWORD", kSynonym, "client.passwords"},
    {"KAFKA_LOGS_DIRS", kSynonym, "log.dirs"},
    {"KAFKA_SEGMENT_BYTES", kSynonym, "log.segment.bytes"},
    {"KAFKA_MAX_MESSAGE_BYTES", kSynonym, "message.max.bytes"},
    // These override their forms with CFG. So do some more, whose properties have no effect.
    {"KAFKA_ADVERTISED_LISTENERS", kSynonym, "advertised.listeners"},
    {"KAFKA_AUTO_CREATE_TOPICS_ENABLE", kSynonym, "auto.create.topics.enable"},
    {"KAFKA_BROKER_ID", kSynonym, "broker.id"},
    {"KAFKA_CONTROLLER_QUORUM_VOTERS", kSynonym, "controller.quorum.voters"},
    {"KAFKA_DEFAULT_REPLICATION_FACTOR", kSynonym, "default.replication.factor"},
    {"KAFKA_DELETE_TOPIC_ENABLE", kSynonym, "delete.topic.enable"},
    {"KAFKA_INTER_BROKER_LISTENER_NAME", kSynonym, "inter.broker.listener.name"},
    {"KAFKA_LISTENERS", kSynonym, "listeners"},
    {"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP", kSynonym, "listener.security.protocol.map"},
    {"KAFKA_LOG_DIRS", kSynonym, "log.dirs"},
    {"KAFKA_LOG_FLUSH_INTERVAL_MESSAGES", kSynonym, "log.flush.interval.messages"},
    {"KAFKA_LOG_FLUSH_INTERVAL_MS", kSynonym, "log.flush.interval.ms"},
    {"KAFKA_LOG_RETENTION_BYTES", kSynonym, "log.retention.bytes"},
    {"KAFKA_LOG_RETENTION_HOURS", kSynonym, "log.retention.hours"},
    {"KAFKA_LOG_SEGMENT_BYTES", kSynonym, "log.segment.bytes"},
    {"KAFKA_MESSAGE_MAX_BYTES", kSynonym, "message.max.bytes"},
    {"KAFKA_NODE_ID", kSynonym, "node.id"},
    {"KAFKA_NUM_PARTITIONS", kSynonym, "num.partitions"},
    {"KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR", kSynonym, "offsets.topic.replication.factor"},
    {"KAFKA_PROCESS_ROLES", kSynonym, "process.roles"},
    {"KAFKA_SOCKET_REQUEST_MAX_BYTES", kSynonym, "socket.request.max.bytes"},
    {"KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM", kSynonym,
     "ssl.endpoint.identification.algorithm"},
    {"KAFKA_TRANSACTION_STATE_LOG_MIN_ISR", kSynonym, "transaction.state.log.min.isr"},
    {"KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR", kSynonym,
     "transaction.state.log.replication.factor"},
    {"KAFKA_ZOOKEEPER_CONNECT", kSynonym, "zookeeper.connect"},
    {"ALLOW_PLAINTEXT_LISTENER", kHarmless},
    {"BITNAMI_*", kHarmless},
    {"KAFKA_ENABLE_KRAFT", kHarmless},
    {"KAFKA_KRAFT_VERSION*", kHarmless},
    {"KAFKA_SKIP_KRAFT_STORAGE_INIT*", kHarmless},
    {"KAFKA_KRAFT_BOOTSTRAP_SCRAM_USERS", kHarmless},
    {"KAFKA_HEAP_OPTS_FILE", kHarmless},
    // The script overwrites these.
    {"KAFKA_HOME", kHarmless},
    {"KAFKA_BASE_DIR", kHarmless},
    {"KAFKA_VOLUME_DIR", kHarmless},
    {"KAFKA_DATA_DIR", kHarmless},
    {"KAFKA_CONF_DIR", kHarmless},
    {"KAFKA_CONF_FILE", kHarmless},
    {"KAFKA_CERTS_DIR", kHarmless},
    {"KAFKA_INITSCRIPTS_DIR", kHarmless},
    {"KAFKA_DAEMON_*", kHarmless},
    // These only fill in sample files for clients, which are not written here.
    {"KAFKA_CLIENT_LISTENER*", kHarmless},
    {"KAFKA_CLIENT_SASL_MECHANISM", kHarmless},
    {"KAFKA_CFG_MAX_REQUEST_SIZE", kHarmless},
    {"KAFKA_CFG_MAX_PARTITION_FETCH_BYTES", kHarmless},
    {"KAFKA_NODE_ID_COMMAND", kRefused, "set KAFKA_NODE_ID"},
    {"KAFKA_BROKER_ID_COMMAND", kRefused, "set KAFKA_BROKER_ID"},
    {"BROKER_ID_COMMAND", kRefused, "set KAFKA_BROKER_ID"},
    {"KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND", kRefused, "set KAFKA_CONTROLLER_QUORUM_VOTERS"},
    {"KAFKA_OPTS_FILE", kRefused, "set KAFKA_OPTS"},
    {"JAVA_TOOL_OPTIONS_FILE", kRefused, "set JAVA_TOOL_OPTIONS"},

    // Wurstmeister's image. A value with _{HOSTNAME_COMMAND} or _{PORT_COMMAND} is refused.
    {"KAFKA_CREATE_TOPICS", kLiteral},
    {"KAFKA_CREATE_TOPICS_SEPARATOR", kLiteral},
    {"RACK_COMMAND", kRefused, "set KAFKA_BROKER_RACK"},
    {"CUSTOM_INIT_SCRIPT", kRefused,
     "mount the files that it writes, and create its users with kafka-configs"},

    // Java, and Kafka's own scripts.
    {"JAVA_TOOL_OPTIONS", kJava},
    {"JDK_JAVA_OPTIONS", kJava},
    {"KAFKA_HEAP_OPTS", kJava},
    {"KAFKA_JVM_PERFORMANCE_OPTS", kJava},
    {"KAFKA_GC_LOG_OPTS", kJava},
    {"KAFKA_JMX_OPTS", kJava},
    {"KAFKA_LOG4J_OPTS", kJava},
    {"KAFKA_OPTS", kJava},
    {"EXTRA_ARGS", kJava},
    {"_JAVA_OPTIONS", kJava},
    {"JMX_PORT", kHarmless},
    {"KAFKA_JMX_*", kHarmless},
    {"KAFKA_JVM_*", kHarmless},
    {"KAFKA_GC_*", kHarmless},
    {"KAFKA_LOG4J_*", kHarmless},
    {"KAFKA_DEBUG", kHarmless},
    {"KAFKA_USER*", kHarmless},

    // Kubernetes sets these for a service that is called kafka.
    {"KAFKA_PORT_*", kHarmless},
    {"KAFKA_SERVICE_*", kHarmless},

    // All nodes must read Taffrail's own secret alike, whatever version created them.
    {"KAFKA_INTERNAL_SECRET", kLiteral},
    {"KAFKA_CFG_INTERNAL_SECRET", kLiteral},
});

constexpr auto kPaths = std::to_array<ImagePath>({
    // Early versions of Bitnami's image called the directories "conf".
    {"/bitnami/kafka/config/server.properties", ImagePath::kReplacesVariables},
    {"/bitnami/kafka/conf/server.properties", ImagePath::kReplacesVariables},
    {"/opt/bitnami/kafka/config/server.properties", ImagePath::kBitnamiDefaults},
    {"/opt/bitnami/kafka/conf/server.properties", ImagePath::kBitnamiDefaults},
    {"/bitnami/kafka/config/kafka_jaas.conf", ImagePath::kJaas},
    {"/bitnami/kafka/conf/kafka_jaas.conf", ImagePath::kJaas},
    {"/opt/bitnami/kafka/config/kafka_jaas.conf", ImagePath::kJaas},
    {"/opt/bitnami/kafka/conf/kafka_jaas.conf", ImagePath::kJaas},
    {"/bitnami/kafka/config/certs", ImagePath::kCertificates},
    {"/opt/bitnami/kafka/config/certs", ImagePath::kCertificates},
    {"/bitnami/kafka/conf/certs", ImagePath::kCertificates},
    {"/opt/bitnami/kafka/conf/certs", ImagePath::kCertificates},
    {"/docker-entrypoint-initdb.d", ImagePath::kScripts},
    // Apache's image writes the second file from the first. Wurstmeister's edits it in place.
    {"/mnt/shared/config/server.properties", ImagePath::kApacheDefaults},
    {"/opt/kafka/config/server.properties", ImagePath::kApacheDefaults},
    {"/etc/kafka/docker/server.properties", ImagePath::kLastResort},
    {"/etc/kafka/kafka.properties", ImagePath::kLastResort},
    {"/etc/kafka/server.properties", ImagePath::kLastResort},
    {"/etc/confluent/docker/kafka.properties.template", ImagePath::kScript},
    {"/etc/confluent/docker/configure", ImagePath::kScript},
    {"/etc/confluent/docker/launch", ImagePath::kScript},
    {"/etc/confluent/docker/run", ImagePath::kScript},
    {"/etc/kafka/docker/configure", ImagePath::kScript},
    {"/etc/kafka/docker/launch", ImagePath::kScript},
    {"/etc/kafka/docker/run", ImagePath::kScript},
    {"/etc/kafka/docker/configureDefaults", ImagePath::kScript},
    {"/opt/bitnami/scripts/libkafka.sh", ImagePath::kScript},
    {"/opt/bitnami/scripts/kafka/setup.sh", ImagePath::kScript},
    {"/opt/bitnami/scripts/kafka/run.sh", ImagePath::kScript},
});

}  // namespace image_rows
}  // namespace

std::span<const ImageVariable> image_variables() { return image_rows::kVariables; }

const ImageVariable* find_image_variable(std::string_view name) {
  for (const ImageVariable& row : image_variables())
    if (row.name.ends_with('*') ? name.starts_with(row.name.substr(0, row.name.size() - 1))
                                : name == row.name)
      return &row;
  return nullptr;
}

std::span<const ImagePath> image_paths() { return image_rows::kPaths; }

std::vector<std::string> paths_of_images(ImagePath::Kind kind, const std::string& mounted) {
  std::vector<std::string> paths;
  for (const ImagePath& row : image_paths())
    if (row.kind == kind && paths.emplace_back(row.path).starts_with(kBitnamiMounted))
      paths.back().replace(0, kBitnamiMounted.size(), mounted);
  return paths;
}

}  // namespace taffrail::cli
