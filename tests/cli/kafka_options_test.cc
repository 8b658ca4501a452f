// Goal: nothing that Kafka's tools can be told is dropped in silence. Method: every option and
// client property of Kafka 4.4 is looked up in our tables. golden/kafka_tools.txt lists them, and
// tests/conformance/command_lines holds that list to Kafka itself.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <fstream>

#include "cli/kafka/text.h"
#include "cli/kafka/tool.h"
#include "cli/kafka/tools.h"
#include "support/tree_paths.h"

namespace taffrail::cli {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

bool is_classified(const std::string& owner, const std::string& name) {
  for (const KafkaTool* tool : kafka_tools())
    if (tool->name == owner)
      return std::ranges::count(tool->options, name, &KafkaOption::name) == 1;
  const std::map<std::string, ClientKind> clients{
      {"admin", kAdminClient}, {"producer", kProducerClient}, {"consumer", kConsumerClient}};
  return clients.contains(owner) && find_client_property(clients.at(owner), name) != nullptr;
}

TEST(KafkaOptions, EveryOptionAndPropertyOfKafkaIsClassified) {
  std::ifstream list(tests::source_dir() + "/tests/cli/golden/kafka_tools.txt");
  size_t count = 0;
  for (std::string owner, name; list >> owner >> name; ++count)
    EXPECT_TRUE(is_classified(owner, name)) << owner << " " << name;
  EXPECT_GT(count, 400u);
}

TEST(KafkaOptions, AnOptionThatDoesNotActSaysSo) {
  for (const KafkaTool* tool : kafka_tools())
    for (const KafkaOption& option : tool->options) {
      std::vector<std::string> words{"--" + std::string(option.name)};
      if (option.takes != KafkaOption::kNothing) words.emplace_back("1");
      const auto given = KafkaArguments::parse(tool->options, words);
      ASSERT_EQ(given.has_value(), option.treatment != Treatment::kRefused) << words[0];
      if (!given) continue;
      EXPECT_EQ(given->remarks().size(), option.treatment == Treatment::kHarmless ? 1u : 0u);
    }
}

TEST(KafkaOptions, AreSpelledAsKafkasParserTakesThem) {
  const std::vector<std::string> words{"-topic=a=b", "stray",  "--partition", "-1",      "-crea",
                                       "--config",   "--list", "--",          "--delete"};
  const auto given = KafkaArguments::parse(kafka_topics_tool().options, words);
  ASSERT_TRUE(given);
  EXPECT_EQ(given->get("topic"), "a=b");
  EXPECT_EQ(given->number("partitions", 0), -1);
  EXPECT_EQ(given->get("config"), "--list");
  EXPECT_EQ(given->count({"create", "list", "delete"}), 1u);
  EXPECT_THAT(given->other_words(), ElementsAre("stray", "--delete"));
}

TEST(KafkaOptions, ACommandThatChangesSomethingDropsNothing) {
  const auto error_of = [](const std::vector<std::string>& words) {
    const auto parsed = parse_kafka_tool(words);
    return std::holds_alternative<Answer>(parsed) ? std::get<Answer>(parsed).error : "";
  };
  EXPECT_THAT(error_of({"kafka-topics", "--delete", "--topic", "a", "--topic", "b"}),
              HasSubstr("Found multiple arguments"));
  EXPECT_THAT(error_of({"kafka-topics", "--create", "--topic", "a", "--partitions", "4294967297"}),
              HasSubstr("Cannot parse argument"));
  EXPECT_THAT(error_of({"kafka-consumer-groups", "--delete", "--group", "g", "--topic", "t"}),
              HasSubstr("topic-specific"));
  EXPECT_THAT(error_of({"kafka-consumer-groups", "--delete", "--group", "g", "--dry-run"}),
              HasSubstr("[dry-run]"));
  EXPECT_EQ(error_of({"kafka-topics", "--list", "--if-exists"}), "");
}

TEST(KafkaClientProperties, ActOrAreNamedOrRefused) {
  const auto set = client_settings(
      kProducerClient, {{"acks", " 1 "}, {"linger.ms", "7"}, {"ssl.protocol", "x"}, {"ack", "0"}});
  ASSERT_TRUE(set);
  EXPECT_EQ(set->producer.acks, 1);
  EXPECT_FALSE(set->producer.idempotent);
  EXPECT_EQ(set->producer.linger, 7_ms);
  EXPECT_THAT(set->without_effect, ElementsAre("ack", "ssl.protocol"));
  EXPECT_TRUE(client_settings(kAdminClient, {{"security.protocol", "PLAINTEXT"}}));
  for (const Properties& bad :
       std::vector<Properties>{{{"transactional.id", "t"}},
                               {{"acks", "2"}},
                               {{"max.in.flight.requests.per.connection", "0"}},
                               {{"retries", "0"}, {"enable.idempotence", "true"}}})
    EXPECT_FALSE(client_settings(kProducerClient, bad)) << bad.begin()->first;
}

TEST(KafkaText, ReadsAndWritesAsJavaDoes) {
  EXPECT_EQ(iso_duration("P1DT2H3M4.5S"), Duration::from_ms(93'784'500));
  for (const char* bad : {"P", "PT", "P1M", "1H", "P99999999999D", "P999999D"})
    EXPECT_FALSE(iso_duration(bad)) << bad;
  EXPECT_EQ(java_text(75.0), "75.0");
  EXPECT_EQ(java_text(2e7), "2.0E7");
  EXPECT_EQ(java_text(-1.25e-4), "-1.25E-4");
  EXPECT_THAT(pieces_of(",a,,", ","), ElementsAre("", "a"));
}

}  // namespace
}  // namespace taffrail::cli
