// Goal: what Kafka's quickstart types works, and prints what Kafka's own tools print. Method: a
// terminal in a simulated world; the texts are those of Apache Kafka 4.3.0, but for ids.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cli/support/typed.h"

namespace taffrail::cli::test {
namespace {

using testing::HasSubstr;
using testing::MatchesRegex;

TEST(KafkaTopics, CreatesListsDescribesAltersAndDeletes) {
  Terminal t(1);
  const std::string tool = "kafka-topics.sh";
  EXPECT_EQ(t.ok({tool, "--list", "--bootstrap-server", "n1:9092"}), "\n");
  EXPECT_EQ(t.ok({tool, "--create", "--topic", "quickstart-events"}),
            "Created topic quickstart-events.\n");
  const Said again = t.type({tool, "--create", "--topic", "quickstart-events"});
  EXPECT_EQ(again.code, ExitCode::kFailed);
  EXPECT_EQ(again.out,
            "Error while executing topic command : Topic 'quickstart-events' already exists.\n");
  EXPECT_EQ(t.ok({tool, "--create", "--topic", "quickstart-events", "--if-not-exists"}), "");
  EXPECT_THAT(t.ok({tool, "--create", "--topic", "a_c", "--partitions", "2",
                    "--replication-factor=1", "--config", "retention.ms=3600000"}),
              testing::EndsWith("Created topic a_c.\n"));
  EXPECT_EQ(t.ok({tool, "--list"}), "a_c\nquickstart-events\n");
  EXPECT_THAT(t.ok({tool, "--describe", "--topic", "a_c"}),
              MatchesRegex("Topic: a_c\tTopicId: [^ \t]+\tPartitionCount: 2\tReplicationFactor: "
                           "1\tConfigs: retention.ms=3600000\n"
                           "\tTopic: a_c\tPartition: 0\tLeader: 1\tReplicas: 1\tIsr: 1\tElr: "
                           "\tLastKnownElr: \n"
                           "\tTopic: a_c\tPartition: 1\tLeader: 1\tReplicas: 1\tIsr: 1\tElr: "
                           "\tLastKnownElr: \n"));
  EXPECT_EQ(t.ok({tool, "--alter", "--topic", "a_c", "--partitions", "3"}), "");
  EXPECT_THAT(t.ok({tool, "--describe", "--topic", "a_."}), HasSubstr("PartitionCount: 3"));
  EXPECT_EQ(t.ok({tool, "--delete", "--topic", "a_c"}), "");
  EXPECT_EQ(t.type({tool, "--delete", "--topic", "a_c"}).out,
            "Error while executing topic command : Topic 'a_c' does not exist as expected\n");
  EXPECT_EQ(t.ok({tool, "--delete", "--topic", "a_c", "--if-exists"}), "");
}

TEST(KafkaTools, RefuseWhatTheyDoNotKnowInKafkasWords) {
  Terminal t(2);
  const Said none = t.type({"kafka-topics"});
  EXPECT_EQ(none.code, ExitCode::kFailed);
  EXPECT_THAT(none.error, testing::StartsWith("Command must include exactly one action: --list, "
                                              "--describe, --create, --alter or --delete\nOption"));
  EXPECT_THAT(t.type({"kafka-topics", "--nonsense"}).error,
              testing::StartsWith("nonsense is not a recognized option"));
  EXPECT_THAT(t.type({"kafka-topics", "--lst"}).error, HasSubstr("did you mean --list?"));
  EXPECT_THAT(t.type({"kafka-console-consumer", "--topic", "t", "--offset", "3"}).error,
              testing::StartsWith("The partition is required when offset is specified."));
}

TEST(KafkaConsole, WritesAndReadsAsTheQuickstartDoes) {
  Terminal t(3);
  const std::string producer = "kafka-console-producer";
  const std::string consumer = "kafka-console-consumer";
  t.ok({"kafka-topics", "--create", "--topic", "q"});
  EXPECT_EQ(t.ok({producer, "--topic", "q", "--bootstrap-server", "n1:9092"}, "one\ntwo\n"), "");
  const Said elsewhere = t.type({producer, "--topic", "q", "--broker-list", "nowhere:9092"}, "x\n");
  EXPECT_EQ(elsewhere.code, ExitCode::kCannotConnect);
  t.ok({producer, "--topic", "q", "--reader-property", "parse.key=true", "--reader-property",
        "key.separator=:"},
       "k1:one\n");
  t.ok({producer, "--topic", "q", "--property", "parse.key=true", "--property",
        "parse.headers=true"},
       "h1:v1,h2:v2\tk\tval\n");
  const Said plain = t.type({consumer, "--topic", "q", "--from-beginning", "--max-messages", "4"});
  EXPECT_EQ(plain.out, "one\ntwo\none\nval\n");
  EXPECT_EQ(plain.error, "Processed a total of 4 messages\n");
  EXPECT_THAT(t.ok({consumer, "--topic", "q", "--partition", "0", "--offset", "1", "--max-messages",
                    "3", "--formatter-property", "print.key=true", "--formatter-property",
                    "print.timestamp=true", "--formatter-property", "print.partition=true",
                    "--formatter-property", "print.offset=true", "--formatter-property",
                    "print.headers=true"}),
              MatchesRegex("CreateTime:[0-9]+\tPartition:0\tOffset:1\tNO_HEADERS\tnull\ttwo\n"
                           "CreateTime:[0-9]+\tPartition:0\tOffset:2\tNO_HEADERS\tk1\tone\n"
                           "CreateTime:[0-9]+\tPartition:0\tOffset:3\th1:v1,h2:v2\tk\tval\n"));
  const Said bad = t.type({producer, "--topic", "q", "--reader-property", "parse.key=true"}, "x\n");
  EXPECT_EQ(bad.code, ExitCode::kFailed);
  EXPECT_THAT(bad.error, HasSubstr("No key separator found on line number 1: 'x'"));
}

TEST(KafkaConsole, ReadsTheCountsOfTheWordCountExample) {
  Terminal t(4);
  t.ok({"topic", "create", "counts"});
  t.ok({"produce", "counts", "-f", "%k %v{hex}"}, "kafka 0000000000000002\n");
  EXPECT_EQ(t.ok({"kafka-console-consumer", "--topic", "counts", "--from-beginning",
                  "--max-messages", "1", "--property", "print.key=true", "--property",
                  "value.deserializer=org.apache.kafka.common.serialization.LongDeserializer"}),
            "kafka\t2\n");
}

TEST(KafkaConsumerGroups, DescribesResetsAndDeletes) {
  Terminal t(5);
  const std::string tool = "kafka-consumer-groups";
  t.ok({"topic", "create", "quickstart-events"});
  t.ok({"produce", "quickstart-events"}, "1\n2\n3\n4\n5\n6\n7\n");
  t.ok({"kafka-console-consumer", "--topic", "quickstart-events", "--from-beginning",
        "--max-messages", "5", "--group", "g1"});
  EXPECT_EQ(t.ok({tool, "--list"}), "g1\n");
  EXPECT_EQ(t.ok({tool, "--list", "--state"}),
            "GROUP                     STATE               \n"
            "g1                        Empty               \n");
  const Said described = t.type({tool, "--describe", "--group", "g1"});
  EXPECT_EQ(described.out,
            "\nGROUP           TOPIC             PARTITION  CURRENT-OFFSET  LOG-END-OFFSET  LAG    "
            "         CONSUMER-ID     HOST            CLIENT-ID\n"
            "g1              quickstart-events 0          5               7               2      "
            "         -               -               -\n");
  EXPECT_EQ(described.error, "\nConsumer group 'g1' has no active members.\n");
  const std::string heading = "\nGROUP           TOPIC             PARTITION  NEW-OFFSET\n";
  EXPECT_EQ(t.ok({tool, "--reset-offsets", "--group", "g1", "--topic", "quickstart-events",
                  "--to-earliest", "--dry-run"}),
            heading + "g1              quickstart-events 0          0\n");
  EXPECT_EQ(t.ok({tool, "--reset-offsets", "--group", "g1", "--all-topics", "--shift-by", "-2",
                  "--execute"}),
            heading + "g1              quickstart-events 0          3\n");
  EXPECT_EQ(t.ok({tool, "--reset-offsets", "--group", "g1", "--topic", "quickstart-events:0",
                  "--by-duration", "PT1H30M", "--export", "--dry-run"}),
            "quickstart-events,0,0\n\n");
  EXPECT_EQ(t.ok({tool, "--delete-offsets", "--group", "g1", "--topic", "quickstart-events"}),
            "Request succeeded for deleting offsets from group g1.\n\n"
            "TOPIC             PARTITION  STATUS         \n"
            "quickstart-events 0          Successful     \n");
  t.ok({tool, "--reset-offsets", "--group", "g2", "--topic", "quickstart-events", "--to-latest",
        "--execute"});
  EXPECT_EQ(t.ok({tool, "--delete", "--group", "g2"}),
            "Deletion of requested consumer groups ('g2') was successful.\n");
  EXPECT_THAT(t.ok({tool, "--delete", "--group", "g2"}),
              HasSubstr("* Group 'g2' could not be deleted due to: "));
}

TEST(KafkaConfigs, SetsAndShowsConfigsAndQuotas) {
  Terminal t(6);
  const std::string tool = "kafka-configs";
  t.ok({"topic", "create", "a"});
  EXPECT_EQ(t.ok({tool, "--alter", "--entity-type", "topics", "--entity-name", "a", "--add-config",
                  "max.message.bytes=700000,cleanup.policy=[compact,delete]"}),
            "Completed updating config for topic a.\n");
  EXPECT_EQ(t.ok({tool, "--describe", "--topic", "a"}),
            "Dynamic configs for topic a are:\n"
            "  cleanup.policy=compact,delete sensitive=false "
            "synonyms={DYNAMIC_TOPIC_CONFIG:cleanup.policy=compact,delete, "
            "DEFAULT_CONFIG:log.cleanup.policy=delete}\n"
            "  max.message.bytes=700000 sensitive=false "
            "synonyms={DYNAMIC_TOPIC_CONFIG:max.message.bytes=700000, "
            "DEFAULT_CONFIG:message.max.bytes=1048588}\n");
  t.ok({tool, "--alter", "--topic", "a", "--delete-config", "max.message.bytes,cleanup.policy"});
  EXPECT_EQ(t.ok({tool, "--describe", "--topic", "a"}), "Dynamic configs for topic a are:\n");
  EXPECT_EQ(t.ok({tool, "--alter", "--entity-type", "brokers", "--entity-default", "--add-config",
                  "log.retention.ms=86400000"}),
            "Completed updating default config for brokers in the cluster.\n");
  EXPECT_THAT(t.ok({tool, "--describe", "--entity-type", "brokers"}),
              HasSubstr("Dynamic configs for broker 1 are:\nDefault configs for brokers in the "
                        "cluster are:\n  log.retention.ms=86400000 sensitive=false"));
  EXPECT_EQ(t.ok({tool, "--alter", "--entity-type", "users", "--entity-name", "u", "--entity-type",
                  "clients", "--entity-name", "c", "--add-config",
                  "request_percentage=75,producer_byte_rate=20000000"}),
            "Completed updating config for user u.\n");
  EXPECT_EQ(t.ok({tool, "--describe", "--user", "u", "--client", "c"}),
            "Quota configs for user-principal 'u', client-id 'c' are producer_byte_rate=2.0E7, "
            "request_percentage=75.0\n");
  EXPECT_THAT(t.type({tool, "--describe"}).error,
              testing::StartsWith("At least one entity type must be specified"));
}

TEST(KafkaTopics, PlacesReplicasByHand) {
  Terminal t(7, 3);
  t.ok({"kafka-topics", "--create", "--topic", "t", "--replica-assignment", "3:1"});
  t.ok({"kafka-topics", "--alter", "--topic", "t", "--partitions", "2", "--replica-assignment",
        "3:1, 2:3"});
  t.ok({"cluster", "health", "--exit-when-healthy"});
  EXPECT_THAT(t.ok({"kafka-topics", "--describe"}),
              testing::AllOf(HasSubstr("Replicas: 3,1\t"), HasSubstr("Replicas: 2,3\t")));
}

TEST(KafkaConsumerGroups, PutsBackWhatItExportedAndEscapesNames) {
  Terminal t(8);
  const std::string tool = "kafka-consumer-groups";
  const std::string group = "a,\"b\"\n\x1b[31m\xc2\x9b";
  t.ok({"topic", "create", "t"});
  t.ok({"produce", "t"}, "1\n2\n3\n");
  t.ok(
      {tool, "--reset-offsets", "--group", group, "--topic", "t", "--to-offset", "1", "--execute"});
  t.host.files["saved"] =
      t.ok({tool, "--reset-offsets", "--all-groups", "--all-topics", "--to-current", "--export"});
  t.ok({tool, "--reset-offsets", "--all-groups", "--all-topics", "--to-latest", "--execute"});
  const std::string shown = "a,\"b\"\\x0a\\x1b[31m\\xc2\\x9b";
  EXPECT_THAT(t.ok({tool, "--reset-offsets", "--all-groups", "--from-file", "saved", "--execute"}),
              HasSubstr(shown));
  EXPECT_EQ(t.ok({tool, "--list"}), shown + "\n");
  const Said described = t.type({tool, "--describe", "--all-groups"});
  EXPECT_THAT(described.out, HasSubstr(shown + " t               0          1 "));
  EXPECT_THAT(described.error, HasSubstr(shown));
}

TEST(KafkaTools, AnswerTheHealthChecksOfContainers) {
  Terminal t(9, 3);
  EXPECT_THAT(t.ok({"kafka-cluster", "cluster-id", "-b", "PLAINTEXT://n1:9092"}),
              MatchesRegex("Cluster ID: [-_A-Za-z0-9]{22}\n"));
  EXPECT_THAT(t.ok({"kafka-broker-api-versions"}),
              HasSubstr("n1:9092 (id: 1 rack: null isFenced: false) -> (\n\tProduce(0): 0 to "));
  t.host.files["c"] = "bootstrap.servers=nowhere:9092\ndefault.api.timeout.ms=2000";
  EXPECT_EQ(t.type({"kafka-cluster", "cluster-id", "-c", "c"}, "", 5_s).code, ExitCode::kFailed);
}

}  // namespace
}  // namespace taffrail::cli::test
